// Entries of the audit log about what a session does, and what it is refused. Clients of all doors work by the channels and topics of a session, which
// call this, so that no door has to.

import type { Deed } from '../access/audit-entry.ts';
import type { Reply } from './api.ts';
import type { BrokerOptions, SessionContext } from './context.ts';
import { OutcomeUnknown } from './unavailable.ts';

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
  const add = (name: string, result: string) =>
    note(session, { event, object: name, result, ...(details === undefined ? {} : { details }) });
  return (outcome) => {
    if (outcome.ok) add(object === '' ? nameIn(outcome.value) : object, 'ok');
    else add(object, outcome.error.detail);
    if (!outcome.ok && outcome.error instanceof OutcomeUnknown) outcome.error.onApplied = () => add(object, 'ok');
    whenAudited(session.broker.options, () => reply(outcome));
  };
}

export const whenAudited = (options: BrokerOptions, answer: () => void): void =>
  options.whenAudited === undefined ? answer() : options.whenAudited(answer);

const nameIn = (value: unknown): string =>
  typeof value === 'object' && value !== null && 'name' in value ? String(value.name) : '';
