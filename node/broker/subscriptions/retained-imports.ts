// Delivers a retained message that `warren migrate` has copied to the MQTT clients that subscribed before the copy. Otherwise they would keep an outdated
// value, or none. Imported subscriptions and AMQP queues are left out, because their messages are moved from RabbitMQ. Stateless.

import { Broadcast, type MetadataView } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { PublishRequest, Reply } from '../api.ts';
import type { SessionContext } from '../context.ts';
import { isSessionQueue } from '../mqtt-imports.ts';
import { optionsOf } from '../mqtt-names.ts';
import { newMessage } from '../publish/publishing.ts';
import { routeOf } from './broadcasts.ts';

/** True if the queue is a session with a subscription that may want copies. Its connection decides for each topic (`grantOfImported`). */
function mayWantCopies(metadata: MetadataView, uid: number): boolean {
  const queue = metadata.queueByUid(uid);
  if (queue === undefined || !isSessionQueue(queue.name)) return false;
  for (const binding of metadata.bindingsTo(queue.vhost, 'queue', queue.name)) {
    const { splitsDots, skipsRetained } = optionsOf(binding.arguments);
    if (!splitsDots && !skipsRetained) return true;
  }
  return false;
}

export function deliverImported(session: SessionContext, request: PublishRequest, reply: Reply<true>): void {
  const { cluster } = session.broker;
  const { metadata } = cluster;
  const { shards, broadcasts = [] } = routeOf(session, request.publication.routingKey);
  const sessions = shards
    .map(({ shard, queues }) => ({ shard, queues: queues.filter((uid) => mayWantCopies(metadata, uid)) }))
    .filter(({ queues }) => queues.length > 0);
  const message = newMessage(request, metadata.machineVersion, 0);
  const copies = new Broadcast();
  for (const { shard, queues } of [...sessions, ...broadcasts]) {
    const pipe = cluster.pipe(shard);
    copies.send(pipe, session, queues, message);
    session.published(pipe);
  }
  copies.whenArrived((isComplete) => {
    if (isComplete) return reply({ ok: true, value: true });
    // This is not `unavailable`, because retries for a full session would flood the other subscribers with duplicates.
    const text =
      'the retained message was stored, but did not reach all subscribers: check for MQTT sessions whose queues are full or have no quorum, and run the command again';
    reply({ ok: false, error: new BrokerError('precondition-failed', text) });
  });
}
