// The operations of SNS that publish: each message goes to all subscriptions whose filter it passes, or to none. Stateless.

import { BrokerError } from '../../../base/errors.ts';
import { Filtered } from '../../../broker/notifications/filter-policy.ts';
import type { Copy } from '../../../broker/publish/api.ts';
import { limitsOf, roomIn } from '../../../broker/publish/room.ts';
import { fieldOf, parseJson, readArn } from '../../../broker/topology/redrive-policy.ts';
import { applyRetention } from '../apply-retention.ts';
import { eachOf, readBatch } from '../batches.ts';
import type { Caller } from '../context.ts';
import { SqsError } from '../errors.ts';
import { toHeaders } from '../message-attributes.ts';
import type { Output } from '../protocol.ts';
import type { SqsQueue } from '../queues.ts';
import type { SnsContext, SnsOperations } from './context.ts';
import { Copies } from './copies.ts';
import { declareOwnQueue } from './http-subscriptions.ts';
import { messageBytesMaxOf } from './message-size.ts';
import { type Notification, readNotification, textFor } from './notification.ts';
import { invalidParameter, toSnsError } from './protocol.ts';
import { updateRecord } from './subscription-records.ts';
import type { Audience, Subscription } from './subscriptions.ts';
import type { Topic } from './topics.ts';

export const publishOperations: SnsOperations = {
  async Publish(context, caller, input, named) {
    const topic = context.topics.get(named);
    const message = readNotification(topic, input);
    const bytesMax = messageBytesMaxOf(context, topic);
    if (message.bytes > bytesMax)
      throw invalidParameter(`Message too long: the topic's MaximumMessageSize is ${bytesMax} bytes`);
    const [send] = await prepare(context, caller, topic, [message]);
    return send!();
  },

  async PublishBatch(context, caller, input, named) {
    const topic = context.topics.get(named);
    const entries = readBatch({ Entries: input.PublishBatchRequestEntries }, 'Publish');
    const messages = entries.map((entry) => readNotification(topic, entry));
    const bytesMax = messageBytesMaxOf(context, topic);
    if (messages.reduce((sum, { bytes }) => sum + bytes, 0) > bytesMax)
      throw new SqsError(
        'BatchRequestTooLong',
        `The total size of the messages cannot exceed the topic's MaximumMessageSize of ${bytesMax} bytes.`,
      );
    const sends = await prepare(context, caller, topic, messages);
    return eachOf(entries, (entry) => sends[entries.indexOf(entry)]!(), toSnsError);
  },
};

/** Returns a function for each message that sends it. Calls in one turn keep their order. */
async function prepare(
  context: SnsContext,
  caller: Caller,
  topic: Topic,
  messages: readonly Notification[],
): Promise<readonly (() => Promise<Output>)[]> {
  if (context.subscriptions.of(topic).unrecorded.length > 0) await recordSubscriptions(context, caller, topic);
  const audience = context.subscriptions.of(topic);
  const copies: Copies[] = [];
  for (const message of messages) copies.push(await copiesOf(context, caller, topic, audience, message));
  const leftOut = await checkRoom(context, copies);
  const withRoom = (copy: Copy) => ({ ...copy, queues: copy.queues.filter((uid) => !leftOut.has(uid)) });
  return copies.map(({ all, receipt }, i) => async () => {
    const request = {
      exchange: topic.name,
      bytes: messages[i]!.bytes,
      isOrdered: topic.isFifo,
      copies: leftOut.size === 0 ? all : all.map(withRoom),
    };
    await context.clients.fanOut(caller.principal, topic.vhost, request, context.options.windowBytes);
    return receipt;
  });
}

/** Writes the missing records of a topic's subscriptions. Concurrent publishes share the work. */
function recordSubscriptions(context: SnsContext, caller: Caller, topic: Topic): Promise<unknown> {
  const { recording, subscriptions } = context;
  const key = `${topic.name} ${topic.vhost}`;
  if (!recording.has(key)) {
    const updates = subscriptions.of(topic).unrecorded.map((id) => updateRecord(context, caller, topic, id));
    // The bindings are enough to deliver this publish, and the next publish repeats a failed write.
    recording.set(
      key,
      Promise.allSettled(updates).then(() => recording.delete(key)),
    );
  }
  return recording.get(key)!;
}

async function copiesOf(
  context: SnsContext,
  caller: Caller,
  topic: Topic,
  { subscriptions, hasOthers }: Audience,
  message: Notification,
): Promise<Copies> {
  const { admin, queues, turns } = context;
  const copies = new Copies(topic, message, caller, context.wall(), topic.isFifo ? context.nextSequence() : undefined);
  const filtered = new Map<string, Filtered>();
  for (const subscription of subscriptions.values()) {
    if (subscription.isPending) continue;
    if (turns.isOver) await turns.next();
    const text = textFor(message, subscription.protocol);
    if (!filtered.has(text)) filtered.set(text, new Filtered(text, message.attributes));
    if (context.subscriptions.filterOf(subscription)?.matches(filtered.get(text)!) === false) continue;
    const signing = copies.sign(context, subscription);
    if (signing !== null) await signing;
    const find = () => queues.lookUp({ vhost: topic.vhost, name: subscription.queue });
    const isCurrent = () => context.subscriptions.of(topic).subscriptions.has(subscription.id);
    if (subscription.protocol !== 'sqs' && find() === null && isCurrent())
      await declareOwnQueue(context, caller, subscription);
    let queue = find();
    if (queue?.expiration !== undefined) {
      await applyRetention(context, queue.record);
      queue = find();
    }
    if (queue !== null) copies.add(subscription, queue);
    else if (subscription.protocol === 'sqs') {
      const deadLetters = deadLetterQueueOf(context, topic, subscription);
      if (deadLetters !== null) copies.add(subscription, deadLetters);
    }
  }
  if (hasOthers) {
    const served = new Set(
      Array.from(subscriptions.values(), ({ queue }) => admin.metadata.queue(topic.vhost, queue)?.uid),
    );
    const route = admin.metadata.route(topic.vhost, topic.name, '', () => toHeaders(message.attributes));
    if (route !== undefined) copies.addPlain(route, served);
  }
  return copies;
}

/** Returns the queue that gets a subscription's messages while its own queue is missing, or null. */
function deadLetterQueueOf({ queues }: SnsContext, { vhost }: Topic, { attributes }: Subscription): SqsQueue | null {
  const arn = fieldOf(parseJson(attributes.RedrivePolicy), 'deadLetterTargetArn');
  const name = typeof arn === 'string' ? readArn(arn)?.name : undefined;
  return name === undefined ? null : queues.lookUp({ vhost, name });
}

/** Rejects if a queue that refuses publishes at its limit has no room for a copy. Returns such queues that are exclusive, since no operator could unbind them. */
async function checkRoom({ admin }: SnsContext, copies: readonly Copies[]): Promise<ReadonlySet<number>> {
  const leftOut = new Set<number>();
  const looks = new Map<number, Promise<void>>();
  for (const { queues, head, tail } of copies.flatMap(({ all }) => all))
    for (const uid of queues) {
      const limits = looks.has(uid) ? null : limitsOf(admin.metadata, uid);
      if (limits === null) continue;
      const look = admin.latestQueueStatus(limits.queue).then((status) => {
        const room = status && roomIn(limits, status);
        if (room === undefined || (room.messages >= 1 && room.bytes >= head.length + tail.length)) return;
        if (limits.queue.exclusive !== null) leftOut.add(uid);
        else throw new BrokerError('resource-error', `nothing was published: queue '${limits.queue.name}' is full`);
      });
      looks.set(uid, look);
    }
  await Promise.all(looks.values());
  return leftOut;
}
