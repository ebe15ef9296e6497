// Makes, changes and ends the bindings that subscribe queues. The broker checks the caller's rights for each. Stateless.
//
// A change binds before it unbinds, so no message falls between the two.

import { randomUUID } from 'node:crypto';
import type { BindingRecord } from '../../../../cluster/index.ts';
import { type Attributes, isRaw } from '../../../broker/notifications/subscription-terms.ts';
import { queueInArn } from '../../../broker/topology/redrive-policy.ts';
import { notesIn, snsArgument } from '../../../broker/topology/sns-topics.ts';
import type { Caller } from '../context.ts';
import type { SnsContext } from './context.ts';
import { invalidParameter } from './protocol.ts';
import { clearRecord, writeRecord } from './subscription-records.ts';
import { type QueueSubscription, subscriptionId } from './subscriptions.ts';
import type { Topic, TopicName } from './topics.ts';

/** Returns the name of the queue. Throws unless the caller may have the topic's messages put there. `field`: names the ARN in errors. */
export function queueFor(
  { admin, queues, rights }: SnsContext,
  { principal }: Caller,
  topic: Topic,
  arn: string,
  field: string,
): string {
  const named = queueInArn(admin.metadata, arn);
  if (named === null) throw invalidParameter(`${field}: the value must be the QueueArn attribute of a queue`);
  if (named.vhost !== topic.vhost)
    throw invalidParameter(
      `${field}: the queue and the topic are in different accounts (virtual hosts). Use a shovel to move messages between virtual hosts`,
    );
  rights.check(principal, 'write', named);
  const queue = queues.lookUp(named);
  if (queue === null) throw invalidParameter(`${field}: queue '${named.name}' does not exist. Create it first`);
  if (queue.isFifo && !topic.isFifo)
    throw invalidParameter(`${field}: FIFO SQS Queues can not be subscribed to standard SNS topics`);
  return named.name;
}

type Wanted = Pick<QueueSubscription, 'queue' | 'endpoint' | 'attributes' | 'revision'>;

async function bindQueue(
  context: SnsContext,
  caller: Caller,
  { vhost, name }: TopicName,
  wanted: Wanted,
): Promise<BindingRecord> {
  const { queue, endpoint, attributes, revision } = wanted;
  // A change may have to take its binding back, so no other request must have the same one.
  const notes = { revision, ...(revision > 0 && { change: randomUUID() }), endpoint, attributes };
  const takesAll = isRaw(attributes) && attributes.FilterPolicy === undefined;
  const binding: BindingRecord = {
    ...{ vhost, source: name, destination: { kind: 'queue', name: queue } },
    routingKey: takesAll ? '' : subscriptionId(name, 'queue', queue),
    arguments: { [snsArgument]: JSON.stringify(notes) },
  };
  await context.admin.as(caller, vhost, (client) =>
    client.ask<void>((channel, reply) => channel.bind({ ...binding, isSubscription: true }, reply)),
  );
  return binding;
}

/** Returns false if requests of the same moment have filled the topic. Of two for one queue, the first counts. */
export async function subscribeQueue(
  context: SnsContext,
  caller: Caller,
  topic: TopicName,
  wanted: Omit<Wanted, 'revision'>,
): Promise<boolean> {
  const own = await bindQueue(context, caller, topic, { ...wanted, revision: 0 });
  const isOwn = (binding: BindingRecord | null) => binding !== null && notesIn(binding) === notesIn(own);
  const all = [...context.subscriptions.of(topic).subscriptions.values()];
  const ofQueues = all.filter((one) => one.protocol === 'sqs');
  const at = ofQueues.findIndex(({ queue }) => queue === wanted.queue);
  // A change that builds on this binding removes it.
  if (ofQueues[at]?.revision !== 0) return true;
  const fits = at + all.length - ofQueues.length < context.options.subscriptionsMax;
  if (!fits || !isOwn(ofQueues[at].binding)) await unbindQueue(context, caller, topic, wanted, isOwn);
  return fits;
}

/** Returns false if another request has changed or ended the subscription meanwhile. */
export async function rebindQueue(
  context: SnsContext,
  caller: Caller,
  topic: TopicName,
  earlier: QueueSubscription,
  attributes: Attributes,
): Promise<boolean> {
  if (earlier.binding === null) {
    // Without a binding, no call to the broker checks this permission.
    context.rights.check(caller.principal, 'write', { vhost: topic.vhost, name: earlier.queue });
    return writeRecord(context, caller, topic, { ...earlier, attributes });
  }
  const own = await bindQueue(context, caller, topic, { ...earlier, attributes, revision: earlier.revision + 1 });
  const latest = context.subscriptions.of(topic).subscriptions.get(earlier.id);
  const isOwn = (binding: BindingRecord | null) => binding !== null && notesIn(binding) === notesIn(own);
  const counts = context.admin.metadata.isBound(earlier.binding) && latest?.protocol === 'sqs' && isOwn(latest.binding);
  await unbindQueue(context, caller, topic, earlier, (binding) => isOwn(binding) !== counts);
  return counts;
}

/** Ends the subscription of a queue, whether or not the queue exists. */
export async function unsubscribeQueue(
  context: SnsContext,
  caller: Caller,
  topic: TopicName,
  subscription: QueueSubscription,
): Promise<void> {
  context.rights.check(caller.principal, 'write', { vhost: topic.vhost, name: subscription.queue });
  await unbindQueue(context, caller, topic, subscription);
  await clearRecord(context, caller, topic, subscription.queue);
}

async function unbindQueue(
  { admin }: SnsContext,
  caller: Caller,
  { vhost, name }: TopicName,
  { queue }: Pick<QueueSubscription, 'queue'>,
  isMeant: (binding: BindingRecord) => boolean = () => true,
): Promise<void> {
  const bindings = [...admin.metadata.bindingsTo(vhost, 'queue', queue)].filter(
    (binding) => binding.source === name && notesIn(binding) !== null && isMeant(binding),
  );
  await admin.as(caller, vhost, async (client) => {
    for (const binding of bindings)
      await client.ask<void>((channel, reply) => channel.unbind({ ...binding, isSubscription: true }, reply));
  });
}
