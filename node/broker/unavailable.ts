// Errors for clients while the metadata, or a queue, has no majority.

import { type CommandReply, type QueueRecord, ResultCode } from '../../cluster/index.ts';
import { BrokerError } from '../base/errors.ts';
import type { Reply } from '../base/outcome.ts';

export const metadataUnavailable = () =>
  new BrokerError('unavailable', 'the cluster has no majority of its nodes at the moment');

/** The error for a change that was proposed and not confirmed in time. */
export class OutcomeUnknown extends BrokerError {
  /** Called if this node learns later that the change was applied. */
  onApplied = (): void => {};

  constructor() {
    super(
      'unavailable',
      'outcome unknown: no majority of the nodes confirmed the change in time. It may still be applied, so check before you repeat it',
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

export const shardUnavailable = (shard: number) =>
  new BrokerError('unavailable', `shard ${shard} has no majority of its replicas at the moment`);

/** The error for a purge or a get that has waited too long for messages to come back to their queue. */
export const notReturned = ({ name, vhost }: QueueRecord) =>
  new BrokerError(
    'unavailable',
    `a node that does not answer holds messages of queue '${name}' in vhost '${vhost}'; nothing was done, try again`,
  );

/** The error for a publish during an alarm, which makes publishers wait. */
export const alarmed = (alarm: string) => new BrokerError('resource-error', `publishers have to wait: ${alarm}`);

export const beingRestored = ({ name, vhost }: QueueRecord) =>
  new BrokerError(
    'unavailable',
    `queue '${name}' in vhost '${vhost}' is being restored: try again when the restore has ended`,
  );

/** The error for a publish without a result: the message may be stored all the same. */
export const notStored = () =>
  new BrokerError(
    'unavailable',
    'the message was rejected: its queue is full, is being restored, or has no majority of its replicas at the moment',
  );

export const sessionLost = (): BrokerError =>
  new BrokerError('connection-forced', 'the session was deleted, or another connection has taken it over');
