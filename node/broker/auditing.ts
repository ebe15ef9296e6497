// Entries of the audit log about what a session does, and what it is refused. Clients of all doors work by the channels and topics of a session, which
// call this, so that no door has to.

import type { Deed } from '../access/audit-entry.ts';
import type { Reply } from './api.ts';
import type { SessionContext } from './context.ts';

type Author = Pick<SessionContext, 'broker' | 'info'>;

export function note({ broker, info }: Author, deed: Deed): void {
  const { principal, remoteAddress, vhost } = info;
  broker.options.note?.({ user: principal.user, remoteAddress, vhost, ...deed });
}

/** Returns the reply that also makes an entry. `object`: the queue, exchange or topic; '' if the broker generates the name of a queue. */
export function noted<T>(
  session: Author,
  event: string,
  object: string,
  reply: Reply<T>,
  details?: { readonly [name: string]: unknown },
): Reply<T> {
  if (session.broker.options.note === undefined) return reply;
  return (outcome) => {
    note(session, {
      event,
      object: object === '' && outcome.ok ? nameIn(outcome.value) : object,
      result: outcome.ok ? 'ok' : outcome.error.detail,
      ...(details === undefined ? {} : { details }),
    });
    reply(outcome);
  };
}

const nameIn = (value: unknown): string =>
  typeof value === 'object' && value !== null && 'name' in value ? String(value.name) : '';
