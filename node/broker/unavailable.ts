// Errors for clients while the metadata, or a queue, has no majority.

import { type CommandReply, type QueueRecord, ResultCode } from '../../cluster/index.ts';
import { BrokerError } from '../base/errors.ts';
import type { Reply } from '../base/outcome.ts';

/** Values for `effect`, which tells the client what became of a request for a change. Reads and logins have none. */
export const nothingChanged = '. Nothing was changed';
export const mayBeApplied = '. The request may or may not have been applied';

export const metadataUnavailable = (effect = '') =>
  new BrokerError('unavailable', `no quorum: this node cannot reach a majority of the cluster's nodes${effect}`);

/** `what`: a queue or a shard. */
export const noQuorum = (what: string, effect: string) =>
  new BrokerError('unavailable', `${what} has no quorum: a majority of its replicas cannot be reached${effect}`);

/** The error for a change that was proposed and not confirmed in time. */
export class OutcomeUnknown extends BrokerError {
  /** Called if this node learns later that the change was applied. */
  onApplied = (): void => {};

  constructor() {
    super(
      'unavailable',
      'outcome unknown: no quorum of nodes confirmed the change in time. The change may still be applied, so check before you retry',
    );
  }
}

/** Returns the callback for a proposed change. It passes the result to `known`, or fails `reply` with `OutcomeUnknown`. */
export function onResult(reply: Reply<never>, known: NonNullable<CommandReply['late']>): CommandReply {
  let error: OutcomeUnknown | undefined;
  const answer: CommandReply = (result) => {
    if (result !== null) return known(result);
    error = new OutcomeUnknown();
    reply({ ok: false, error });
  };
  const late: CommandReply['late'] = ({ code }) => {
    if (code === ResultCode.ok) error?.onApplied();
  };
  return Object.assign(answer, { late });
}

export const shardUnavailable = (shard: number, effect = '') => noQuorum(`shard ${shard}`, effect);

/** The error for a purge or a get that has waited too long for messages to come back to their queue. */
export const notReturned = ({ name, vhost }: QueueRecord) =>
  new BrokerError(
    'unavailable',
    `some messages of queue '${name}' in vhost '${vhost}' are reserved for consumers on a node that is not responding; nothing was changed, try again`,
  );

/** The error for a publish during an alarm, which makes publishers wait. */
export const alarmed = (alarm: string) => new BrokerError('resource-error', `publishing is blocked: ${alarm}`);

export const beingRestored = ({ name, vhost }: QueueRecord) =>
  new BrokerError(
    'unavailable',
    `queue '${name}' in vhost '${vhost}' is being restored: try again when the restore has finished`,
  );

/** The error for a publish without a result: the message may be stored all the same. */
export const notStored = () =>
  new BrokerError(
    'unavailable',
    'the message was not confirmed: its queue is full, is being restored, or has no quorum. The message may still have been stored',
  );

export const sessionLost = (): BrokerError =>
  new BrokerError('connection-forced', 'the session was deleted, or another connection has taken it over');
