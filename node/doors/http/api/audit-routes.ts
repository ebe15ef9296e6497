// The route of the audit log: one query for all nodes.

import type { Audit, AuditFilter, AuditLine } from '../../../access/audit.ts';
import { BrokerError } from '../../../base/errors.ts';
import { readTime, timesAllowed } from '../../../base/quantities.ts';
import type { Administration } from '../../../broker/admin/administration.ts';
import { AuditLog } from '../../../http-answers/index.ts';
import * as f from '../../http-kit/fields.ts';
import { ok, type Route, route } from '../../http-kit/routes.ts';
import { badRequest } from '../../http-kit/values.ts';
import type { Context } from './context.ts';
import { timeField } from './places.ts';

const question = 'audit';
const parameters = {
  ...{ user: f.optional(f.text), event: f.optional(f.text), vhost: f.optional(f.text), object: f.optional(f.text) },
  ...{ since: timeField, until: timeField, limit: f.optional(f.numeric(f.wholeNumber(1, 1_000)), 100) },
};

/** Answers the questions of other nodes. `audit`: null if this node keeps no log. */
export const answerAudits = (admin: Administration, audit: Audit | null): void =>
  admin.answer(question, async (filter) => (audit === null ? null : audit.read(filter as AuditFilter)));

export function auditRoutes(context: Context): Route[] {
  const { admin } = context;
  return [
    route(
      'GET',
      'audit',
      {
        about:
          'Lists audit log entries, newest first. Each entry has the user, the action, the client address and the result.',
        query: parameters,
        answers: { 200: AuditLog },
      },
      async ({ query }) => {
        const filter = readFilter(query);
        const { answers, missing } = await admin.ask(question, filter);
        const kept = answers.flatMap(({ value }) => (value === null ? [] : [value as readonly AuditLine[]]));
        if (kept.length === 0 && missing.length > 0) {
          const nodes = missing.map(({ node }) => node).join(', ');
          throw new BrokerError(
            'unavailable',
            `cannot read the audit log, because nodes that may have audit logging enabled are not responding (${nodes}): try again`,
          );
        }
        if (kept.length === 0)
          throw new BrokerError(
            'not-found',
            'the audit log is disabled on all nodes: set audit.bytes.max to at least 8MiB to enable it',
          );
        const entries = kept.flat().sort((a, b) => b.at - a.at);
        const items = entries.slice(0, filter.limit).map(({ at, remoteAddress, ...rest }) => ({
          time: new Date(at).toISOString(),
          ...rest,
          remote_address: remoteAddress,
        }));
        return ok({ items, missing_nodes: missing.map(({ node }) => node) });
      },
    ),
  ];
}

function readFilter(query: f.Values<typeof parameters>): AuditFilter {
  const text = (name: 'user' | 'event' | 'vhost' | 'object') =>
    query[name] === undefined ? {} : { [name]: query[name] };
  const time = (name: 'since' | 'until') => {
    const value = query[name];
    if (value === undefined) return {};
    const at = readTime(value, Date.now());
    if (typeof at !== 'number')
      throw badRequest(`${name} is '${value}', ${at === null ? `but must be ${timesAllowed}` : `and ${at}`}`);
    return { [name]: at };
  };
  return {
    limit: query.limit,
    ...text('user'),
    ...text('event'),
    ...text('vhost'),
    ...text('object'),
    ...time('since'),
    ...time('until'),
  };
}
