// Delivers a retained message that `warren migrate` has copied to the MQTT clients that subscribed before the copy. Otherwise they would keep an outdated
// value, or none. Imported subscriptions and AMQP queues are left out, because their messages are moved from RabbitMQ. Stateless.

import { Broadcast, type MetadataView } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { importOrigin } from '../../message/imported.ts';
import { readMqtt, storeMqtt } from '../../message/mqtt-properties.ts';
import { bodyOf } from '../../message/stored.ts';
import type { PublishRequest, Reply, StoredMessage } from '../api.ts';
import type { SessionContext } from '../context.ts';
import { isSessionQueue } from '../mqtt-imports.ts';
import { optionsOf } from '../mqtt-names.ts';
import { newMessage } from '../publish/publishing.ts';
import type { RetainedPage } from './api.ts';
import { routeOf } from './broadcasts.ts';

/** A publisher that overtakes this many corrections is busy, and its next message corrects the subscribers. */
const correctionsMax = 3;

/**
 * `readCurrent`: reads the topic's retained message. A client's newer message can overtake the copy between its storing and its delivery. The
 * subscribers then get that newer message again, so that they end up with the stored value.
 */
export function deliverImported(
  session: SessionContext,
  copy: PublishRequest,
  readCurrent: (reply: Reply<RetainedPage>) => void,
  reply: Reply<true>,
  corrections = 0,
): void {
  send(session, copy, (sent) => {
    if (!sent.ok) return reply(sent);
    if (!sent.value || corrections === correctionsMax) return reply({ ok: true, value: true });
    readCurrent((read) => {
      if (!read.ok) return reply(read);
      const current = withContent(copy, read.value.messages[0]);
      if (Buffer.concat(current.body).equals(Buffer.concat(copy.body))) reply({ ok: true, value: true });
      else deliverImported(session, current, readCurrent, reply, corrections + 1);
    });
  });
}

/** `stored` undefined: the retained message was deleted. */
function withContent(copy: PublishRequest, stored: StoredMessage | undefined): PublishRequest {
  if (stored === undefined) return { ...copy, body: [], bodyBytes: 0 };
  const { payload, propertiesStart, bodyStart } = stored;
  const properties = storeMqtt({ ...readMqtt(payload.subarray(propertiesStart, bodyStart)), origin: importOrigin });
  const body = bodyOf(stored);
  return { ...copy, properties, body: [body], bodyBytes: body.length, traits: null };
}

/** Replies false if the topic can have no subscriber. */
function send(session: SessionContext, request: PublishRequest, reply: Reply<boolean>): void {
  const { cluster } = session.broker;
  const { metadata } = cluster;
  const { shards, broadcasts = [] } = routeOf(session, request.publication.routingKey);
  const sessions = shards
    .map(({ shard, queues }) => ({ shard, queues: queues.filter((uid) => mayWantCopies(metadata, uid)) }))
    .filter(({ queues }) => queues.length > 0);
  const targets = [...sessions, ...broadcasts];
  const message = newMessage(request, metadata.machineVersion, 0);
  const copies = new Broadcast();
  for (const { shard, queues } of targets) {
    const pipe = cluster.pipe(shard);
    copies.send(pipe, session, queues, message);
    session.published(pipe);
  }
  copies.whenArrived((isComplete) => {
    if (isComplete) return reply({ ok: true, value: targets.length > 0 });
    // This is not `unavailable`, because retries for a full session would flood the other subscribers with duplicates.
    const text =
      'the retained message was stored, but did not reach all subscribers: check for MQTT sessions that are full or have no quorum, and run the command again';
    reply({ ok: false, error: new BrokerError('precondition-failed', text) });
  });
}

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
