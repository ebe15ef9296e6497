// Entries of the audit log about queues, exchanges, bindings and topics. Clients of all doors change these by the channels and topics of a session, which
// call this, so that no door has to.

import type { Reply } from './api.ts';
import type { SessionContext } from './context.ts';

/** Returns the reply that also makes an entry. `object`: the queue, exchange or topic; '' if the broker generates the name of a queue. */
export function noted<T>(
  { broker, info }: Pick<SessionContext, 'broker' | 'info'>,
  event: string,
  object: string,
  reply: Reply<T>,
  details?: { readonly [name: string]: unknown },
): Reply<T> {
  const { note } = broker.options;
  if (note === undefined) return reply;
  return (outcome) => {
    const { principal, remoteAddress, vhost } = info;
    note({
      event,
      user: principal.user,
      remoteAddress,
      vhost,
      object: object === '' && outcome.ok ? nameIn(outcome.value) : object,
      result: outcome.ok ? 'ok' : outcome.error.detail,
      ...(details === undefined ? {} : { details }),
    });
    reply(outcome);
  };
}

const nameIn = (value: unknown): string =>
  typeof value === 'object' && value !== null && 'name' in value ? String(value.name) : '';
