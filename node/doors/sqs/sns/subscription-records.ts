// Keeps a record of each queue subscription in a parameter, because the subscription's binding is deleted with its queue. Stateless.
//
//   binding and record   the binding decides, and the record is a copy of it
//   only the binding     an earlier release, an import or an interrupted request left it. The next publish writes the record
//   only the record      the queue was deleted. The subscription continues, and delivers to a new queue of the same name

import { isDeepStrictEqual } from 'node:util';
import { isInForce } from '../../../../cluster/index.ts';
import type { Author } from '../../../access/changes.ts';
import { subscriptionComponent, subscriptionRecordName } from '../../../broker/topology/sns-topics.ts';
import { isFound, untilDone } from './changes.ts';
import type { SnsContext } from './context.ts';
import type { QueueSubscription } from './subscriptions.ts';
import type { TopicName } from './topics.ts';

type Recorded = Pick<QueueSubscription, 'queue' | 'endpoint' | 'attributes'>;

const addressOf = ({ vhost, name }: TopicName, queue: string) => ({
  vhost,
  component: subscriptionComponent,
  name: subscriptionRecordName(name, queue),
});

const recordOf = (topic: TopicName, { queue, endpoint, attributes }: Recorded) => ({
  topic: topic.name,
  queue,
  endpoint,
  attributes,
});

function storedValue({ admin }: SnsContext, topic: TopicName, queue: string) {
  const { vhost, component, name } = addressOf(topic, queue);
  return admin.metadata.parameters.parameter(vhost, component, name)?.value;
}

/** Returns false if another request has changed the record in the meantime. */
export function writeRecord(context: SnsContext, by: Author, topic: TopicName, wanted: Recorded): Promise<boolean> {
  const expects = storedValue(context, topic, wanted.queue) ?? null;
  const value = recordOf(topic, wanted);
  return isFound(context.admin.change(by, { kind: 'setParameter', ...addressOf(topic, wanted.queue), value, expects }));
}

export async function clearRecord(context: SnsContext, by: Author, topic: TopicName, queue: string): Promise<void> {
  const expects = storedValue(context, topic, queue);
  if (expects !== undefined)
    await isFound(context.admin.change(by, { kind: 'clearParameter', ...addressOf(topic, queue), expects }));
}

/** Copies the binding of a subscription to its record, unless the two agree already. */
export async function updateRecord(context: SnsContext, by: Author, topic: TopicName, id: string): Promise<void> {
  const { admin, subscriptions } = context;
  if (!isInForce('subscriptionRecords', admin.metadata.machineVersion)) return;
  const bound = () => {
    const found = subscriptions.of(topic).subscriptions.get(id);
    return found?.protocol === 'sqs' && found.binding !== null ? found : null;
  };
  await untilDone(async () => {
    const wanted = bound();
    if (wanted === null) return true;
    if (isDeepStrictEqual(storedValue(context, topic, wanted.queue), recordOf(topic, wanted))) return true;
    const { uid } = admin.metadata.queue(topic.vhost, wanted.queue)!;
    await writeRecord(context, by, topic, wanted);
    // An `Unsubscribe` or `DeleteTopic` that removed the binding during the write may not have seen the record.
    if (bound() === null && admin.metadata.queueByUid(uid) !== undefined)
      await clearRecord(context, by, topic, wanted.queue);
    return false;
  });
}
