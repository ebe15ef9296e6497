// Entries of the audit log about what a session does, and what it is refused. Clients of all doors work by the channels and topics of a session, which
// call this, so that no door has to.

import type { BrokerError } from '../base/errors.ts';
import type { AuditEntry, Reply } from './api.ts';
import type { SessionContext } from './context.ts';

type Author = Pick<SessionContext, 'broker' | 'info'>;
type Deed = Omit<AuditEntry, 'user' | 'remoteAddress' | 'vhost'>;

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

/** The entry for something that a user lacks the right to do. `operation`: a name from `access/operations.ts`, or a request. */
export const refusalOf = (
  operation: string,
  object: string | undefined,
  { detail }: Pick<BrokerError, 'detail'>,
): Deed => ({
  event: 'refused',
  ...(object === undefined ? {} : { object }),
  result: detail,
  details: { operation },
  isFrequent: true,
});

const nameIn = (value: unknown): string =>
  typeof value === 'object' && value !== null && 'name' in value ? String(value.name) : '';
