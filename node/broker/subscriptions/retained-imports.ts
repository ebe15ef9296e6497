// Delivers a retained message that `warren migrate` has copied to the MQTT clients that subscribed before the copy. Otherwise they would keep an outdated
// value, or none. Imported sessions and other queues are left out, because their messages are moved with them. Stateless.

import { Broadcast, type MetadataView } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { PublishRequest, Reply } from '../api.ts';
import type { SessionContext } from '../context.ts';
import { isSessionQueue } from '../mqtt-imports.ts';
import { optionsOf } from '../mqtt-names.ts';
import { newMessage } from '../publish/publishing.ts';
import { routeOf } from './broadcasts.ts';

function isOwnSession(metadata: MetadataView, uid: number): boolean {
  const queue = metadata.queueByUid(uid);
  if (queue === undefined || !isSessionQueue(queue.name)) return false;
  for (const binding of metadata.bindingsTo(queue.vhost, 'queue', queue.name))
    if (optionsOf(binding.arguments).splitsDots) return false;
  return true;
}

export function deliverImported(session: SessionContext, request: PublishRequest, reply: Reply<void>): void {
  const { cluster } = session.broker;
  const { metadata } = cluster;
  const { shards, broadcasts = [] } = routeOf(session, request.publication.routingKey);
  const sessions = shards
    .map(({ shard, queues }) => ({ shard, queues: queues.filter((uid) => isOwnSession(metadata, uid)) }))
    .filter(({ queues }) => queues.length > 0);
  const message = newMessage(request, metadata.machineVersion, 0);
  const copies = new Broadcast();
  for (const { shard, queues } of [...sessions, ...broadcasts]) {
    const pipe = cluster.pipe(shard);
    copies.send(pipe, session, queues, message);
    session.published(pipe);
  }
  copies.whenArrived((isComplete) => {
    if (isComplete) return reply({ ok: true, value: undefined });
    // This is not `unavailable`, because retries for a full session would flood the other subscribers with duplicates.
    const text = 'the retained message was stored, but a subscribed MQTT session is full or unavailable';
    reply({ ok: false, error: new BrokerError('precondition-failed', text) });
  });
}
