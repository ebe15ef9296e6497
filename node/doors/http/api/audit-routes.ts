// The route of the audit log: one query for all nodes.

import type { Audit, AuditFilter, AuditLine } from '../../../access/audit.ts';
import { BrokerError } from '../../../base/errors.ts';
import { readTime, timesAllowed } from '../../../base/quantities.ts';
import type { Administration } from '../../../broker/admin/administration.ts';
import { ok, type Route, route } from '../../http-kit/routes.ts';
import { badRequest } from '../../http-kit/values.ts';
import type { Context } from './context.ts';

const question = 'audit';
const limitMax = 1_000;

/** Answers the questions of other nodes. `audit`: null if this node keeps no log. */
export const answerAudits = (admin: Administration, audit: Audit | null): void =>
  admin.answer(question, async (filter) => (audit === null ? null : audit.read(filter as AuditFilter)));

export function auditRoutes(context: Context): Route[] {
  const { admin } = context;
  return [
    route(
      'GET',
      'audit',
      'who did what, from where, and with which result, latest first: `user`, `event`, `vhost`, `object`, `since`, `until`, `limit` choose entries',
      async ({ query }) => {
        const filter = readFilter(query);
        const { answers, missing } = await admin.ask(question, filter);
        const kept = answers.flatMap(({ value }) => (value === null ? [] : [value as readonly AuditLine[]]));
        if (kept.length === 0 && missing.length > 0) {
          const nodes = missing.map(({ node }) => node).join(', ');
          throw new BrokerError('unavailable', `nodes that may keep an audit log do not answer (${nodes}): try again`);
        }
        if (kept.length === 0)
          throw new BrokerError('not-found', 'no node keeps an audit log: audit.bytes.max turns it on');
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

function readFilter(query: URLSearchParams): AuditFilter {
  const text = (name: string) => (query.has(name) ? { [name]: query.get(name)! } : {});
  const time = (name: string) => {
    const value = query.get(name);
    if (value === null) return {};
    const at = readTime(value, Date.now());
    if (typeof at !== 'number') throw badRequest(`${name} is '${value}', and ${at ?? `not ${timesAllowed}`}`);
    return { [name]: at };
  };
  const limit = Number(query.get('limit') ?? 100);
  if (!Number.isInteger(limit) || limit < 1 || limit > limitMax)
    throw badRequest(`limit must be a number from 1 to ${limitMax}`);
  return {
    limit,
    ...text('user'),
    ...text('event'),
    ...text('vhost'),
    ...text('object'),
    ...time('since'),
    ...time('until'),
  };
}
