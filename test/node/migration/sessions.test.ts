// Which imported subscriptions `warren migrate` removes.

import { expect, it } from 'vitest';
import { CopyRecord } from '../../../node/migration/copy-record.ts';
import { compareSessions, unsubscribedAmong } from '../../../node/migration/sessions.ts';

const queue = { vhost: '/', name: 'mqtt-subscription-aqos1' };
const binding = (key: string, more = {}) => ({
  ...{ vhost: '/', source: 'amq.topic', destination: queue.name, routing_key: key, properties_key: key },
  arguments: { 'x-mqtt-split-dots': true, ...more },
});

it('removes what a device has unsubscribed in RabbitMQ, and keeps the bindings of a queue that was deleted there', async () => {
  const [kept, unsubscribed, ofQos0] = [binding('a'), binding('b'), binding('c', { 'x-mqtt-qos': 0 })];
  const here = { queues: [queue], bindings: [kept, unsubscribed, ofQos0, { ...binding('own'), arguments: {} }] };
  const record = new CopyRecord('', async () => {});
  const { ended } = await compareSessions([queue], { queues: [queue], bindings: [kept] }, here, async () => record);
  expect(unsubscribedAmong(ended, [queue])).toEqual([unsubscribed]);
  expect(unsubscribedAmong(ended, [])).toEqual([]);
});
