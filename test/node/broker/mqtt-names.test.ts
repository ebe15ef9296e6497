// MQTT's sessions and subscriptions as names and arguments.

import { expect, test } from 'vitest';
import { argumentsOf, clientIdOf, optionsOf } from '../../../node/broker/mqtt-names.ts';
import { filterOf, keyOf } from '../../../node/message/mqtt-topics.ts';

test('only the queue of a session has a client id', () => {
  const queues = ['mqtt-subscription-a/qos1qos1', 'mqtt-subscription-qos1', 'mqtt-subscription-aqos0', 'ordersqos1'];
  expect(queues.map(clientIdOf)).toEqual(['a/qos1', null, null, null]);
});

test.each([
  ['home/+/#', 'home.*.#'],
  ['a.b/*/c.+', 'a/b.+.c/+'],
  ['$share/g/+', '$share.g.*'],
])('the filter %s has the binding key %s', (filter, key) => {
  expect([keyOf(filter), filterOf(key)]).toEqual([key, filter]);
});

test('a binding keeps the options of its subscription, and invalid arguments count as absent', () => {
  const usual = { qos: 1, noLocal: false, retainAsPublished: false, subscriptionId: 0 };
  const all = { qos: 2, noLocal: true, retainAsPublished: true, subscriptionId: 7 };
  expect(argumentsOf(usual)).toEqual({});
  expect(optionsOf(argumentsOf(all))).toEqual(all);
  for (const value of [2 ** 28, 1.5, -1, '2'])
    expect(optionsOf({ 'x-mqtt-qos': value, 'x-mqtt-no-local': value, 'x-mqtt-subscription-id': value })).toEqual(
      usual,
    );
});
