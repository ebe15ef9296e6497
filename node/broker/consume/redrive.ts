// Moves the messages of a dead-letter queue back to the queues that they died in, or to another one. The queue's shard does it, so no client or node needs
// to stay.

import { isInForce, notYetInForce, type QueueRecord, ResultCode } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { Reply } from '../api.ts';
import type { SessionContext } from '../context.ts';
import { streamRefusal } from '../topology/stream-refusals.ts';
import { noQueue, queueFor, unavailable } from '../topology/topology.ts';
import { mayBeApplied, nothingChanged } from '../unavailable.ts';
import { dropLimits, fits, readLoad } from './room.ts';

export function redriveQueue(
  session: SessionContext,
  name: string,
  to: string | null,
  perSecond: number,
  reply: Reply<void>,
): void {
  const { cluster } = session.broker;
  const { metadata } = cluster;
  const fail = (error: BrokerError) => reply({ ok: false, error });
  const queue = queueFor(session, 'move messages to other queues', name);
  if (queue instanceof BrokerError) return fail(queue);
  const unsuited = streamRefusal(metadata, queue, 'a redrive');
  if (unsuited !== null) return fail(unsuited);
  if (!isInForce('workFeatures', metadata.machineVersion))
    return fail(new BrokerError('precondition-failed', notYetInForce('workFeatures', 'a redrive', metadata)));
  const refused = session.rights.refusal('move messages to other queues', 'target', '');
  if (refused !== null) return fail(refused);
  if (to === name) return fail(new BrokerError('precondition-failed', `queue '${name}' is both source and target`));
  const begin = () => ask(session, queue, { queue: queue.uid, to, perSecond }, reply);
  if (to === null) return begin();
  const target = metadata.queue(session.vhost, to);
  if (target === undefined) return fail(noQueue(session.vhost, to));
  const limits = dropLimits(session.broker.cluster.metadata, target);
  if (limits === null) return begin();
  readLoad(session, queue, (added) =>
    readLoad(session, target, (present) => {
      if (added === undefined || present === undefined)
        return fail(unavailable(added === undefined ? queue : target, nothingChanged));
      if (fits(added, present, limits)) return begin();
      const reason = `the messages do not fit into queue '${to}', which would drop its oldest messages to make space: raise its length limit, or set its overflow to reject-publish`;
      fail(new BrokerError('precondition-failed', reason));
    }),
  );
}

export function cancelRedrive(session: SessionContext, name: string, reply: Reply<void>): void {
  const queue = queueFor(session, 'stop moving messages', name);
  if (queue instanceof BrokerError) return reply({ ok: false, error: queue });
  ask(session, queue, { queue: queue.uid }, reply);
}

function ask(
  session: SessionContext,
  queue: QueueRecord,
  request: { readonly queue: number; readonly to?: string | null; readonly perSecond?: number },
  reply: Reply<void>,
): void {
  session.broker.cluster.pipe(queue.shard).redrive(session, request, (result) => {
    if (result?.code === ResultCode.ok) reply({ ok: true, value: undefined });
    else reply({ ok: false, error: problemOf(queue, result?.code) });
  });
}

function problemOf(queue: QueueRecord, code: ResultCode | undefined): BrokerError {
  const { vhost, name } = queue;
  if (code === undefined) return unavailable(queue, mayBeApplied);
  if (code === ResultCode.noQueue) return noQueue(vhost, name);
  if (code === ResultCode.empty) return new BrokerError('not-found', `no redrive of queue '${name}' is running`);
  return new BrokerError('precondition-failed', `a redrive of queue '${name}' in vhost '${vhost}' is already running`);
}
