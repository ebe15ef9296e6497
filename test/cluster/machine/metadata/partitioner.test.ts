// Routing of messages that reach the exchange of a partitioned topic without naming a partition.

import { expect, it } from 'vitest';
import type { Arguments } from '../../../../cluster/machine/metadata-types.ts';
import { bind, declareExchange } from './support.ts';
import { createTopic, TopicBench } from './topics-support.ts';

/** MurmurHash2 values from Kafka's own tests: '21' is -973932308, 'foobar' is -790332482 and 'abc' is 479470107. */
const partitionOf = (hash: number, count: number) => (hash & 0x7fff_ffff) % count;

function begin(...topics: ReturnType<typeof createTopic>[]) {
  const bench = new TopicBench();
  bench.run(declareExchange('events', 'fanout'), ...topics, ...topics.map(({ name }) => bind('events', `>${name}`)));
  const { machine } = bench;
  const streamsFor = (exchange: string, routingKey: string, headers: Arguments = {}) =>
    machine
      .route('/', exchange, routingKey, () => headers)!
      .shards.flatMap(({ queues }) => queues.map((uid) => machine.queueByUid(uid)!.name));
  return { machine, streamsFor };
}

it.each([
  ['21', -973_932_308],
  [21, -973_932_308],
  ['foobar', -790_332_482],
  [{ bytes: Buffer.from('abc').toString('base64') }, 479_470_107],
])('stores a message with the key %j in the partition that a Kafka producer chooses', (key, hash) => {
  const { streamsFor } = begin(createTopic('t', 97));
  for (const exchange of ['events', 't'])
    expect(streamsFor(exchange, 'order.created', { 'x-kafka-key': key })).toEqual([`t-${partitionOf(hash, 97)}`]);
});

it('partitions a message without a key by its routing key', () => {
  const { streamsFor } = begin(createTopic('t', 7));
  expect(streamsFor('events', 'foobar')).toEqual([`t-${partitionOf(-790_332_482, 7)}`]);
  expect(streamsFor('events', '21')).toEqual([`t-${partitionOf(-973_932_308, 7)}`]);
});

it('keeps the route to a numbered partition cacheable, and partitions any other number by key', () => {
  const { machine, streamsFor } = begin(createTopic('t', 7));
  expect(streamsFor('t', '3', { 'x-kafka-key': 'abc' })).toEqual(['t-3']);
  expect(streamsFor('t', '21', { 'x-kafka-key': 'abc' })).toEqual([`t-${partitionOf(479_470_107, 7)}`]);
  expect(streamsFor('t', '21')).toEqual([`t-${partitionOf(-973_932_308, 7)}`]);
  expect(['3', 'abc'].map((key) => machine.route('/', 't', key, () => ({}))!.dependsOnHeaders)).toEqual([
    undefined,
    true,
  ]);
});

it('routes to named partitions only by name or by an explicit key', () => {
  const partitions = [
    [0, 'eu'],
    [1, 'us'],
  ] as const;
  const { streamsFor } = begin(createTopic('t', 2, {}, { partitions }));
  expect([streamsFor('events', 'us'), streamsFor('events', 'asia')]).toEqual([['t-us'], []]);
  expect(streamsFor('t', '', { 'x-kafka-key': 'abc' })).toEqual(['t-us']);
});
