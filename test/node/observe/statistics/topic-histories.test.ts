// The history of topics: sums over partitions and nodes, and its bounds.

import { expect, test } from 'vitest';
import type { MetadataView } from '../../../../cluster/index.ts';
import type { GroupLag } from '../../../../node/broker/consumer-groups/lags.ts';
import { queueCounts, type Sums } from '../../../../node/broker/tallies.ts';
import { historySamples } from '../../../../node/observe/statistics/histories.ts';
import { joinLine, TopicHistories, type TopicLine } from '../../../../node/observe/statistics/topic-histories.ts';

/** The streams 0 and 1 are the topic `orders`. */
const metadata = {
  queueByUid: (uid: number) => ({ vhost: '/', name: `orders-${uid}` }),
  topics: { retention: (uid: number) => (uid < 2 ? {} : undefined), partitionOf: () => ({ topic: 'orders' }) },
} as unknown as MetadataView;

const written: TopicLine = { kind: 'publish', vhost: '/', topic: 'orders' };
const lagOf = (name: string, protocol = 'kafka'): TopicLine => ({ ...written, kind: 'lag', protocol, name });
const writes = (id: number, rate: number) =>
  ({ id, rates: queueCounts.map((name) => (name === 'publish' ? rate : 0)) }) as unknown as Sums;

/** Each group has no offsets, so its lag is the sum of `ends`. */
async function sample(histories: TopicHistories, time: number, groups: Record<string, (number | null)[]>) {
  async function* each(): AsyncGenerator<GroupLag> {
    for (const [name, ends] of Object.entries(groups)) {
      const partitions = ends.map((end, partition) => ({ topic: 'orders', partition, stream: '', offset: null, end }));
      yield { vhost: '/', name, protocol: 'kafka', live: null, changedAt: 0, partitions };
    }
  }
  histories.sampleRates(time, [], metadata);
  const passed: string[] = [];
  for await (const { name } of histories.sampleLags(time, each())) passed.push(name);
  expect(passed).toEqual(Object.keys(groups));
}

test('the rate of a topic is the sum of its partitions, and 0 while it is idle', () => {
  const histories = new TopicHistories(10);
  histories.sampleRates(1, [writes(0, 5), writes(1, 7), writes(2, 100)], metadata);
  histories.sampleRates(2, [], metadata);
  expect(histories.get(written).join(' ')).toBe('1,12 2,0');
});

test('a lag has no sample while a partition does not answer', async () => {
  const histories = new TopicHistories(10);
  for (const [time, end] of [4, null, 6].entries()) await sample(histories, time, { billing: [1, end] });
  expect(histories.get(lagOf('billing')).join(' ')).toBe('0,5 2,7');
});

test('lines and samples are bounded, and a line that a user looks at replaces another', async () => {
  const histories = new TopicHistories(1);
  const groups = { first: [1], second: [2] };
  for (let time = 1; time <= 200; time++) await sample(histories, time, groups);
  expect(histories.get(lagOf('first'))).toHaveLength(historySamples);
  expect(histories.get(lagOf('second'))).toEqual([]);
  await sample(histories, 201, groups);
  expect(histories.get(lagOf('second'))).toEqual([[201, 2]]);
  expect(histories.get(lagOf('first'))).toEqual([]);
});

test('the line of a deleted group makes room for another', async () => {
  const histories = new TopicHistories(1);
  await sample(histories, 0, { deleted: [1] });
  for (let time = 1; time <= historySamples; time++) await sample(histories, time, { later: [2] });
  expect(histories.get(lagOf('later'))).toEqual([[historySamples, 2]]);
});

test('parts of nodes are added, except those of a consumer group and a sample that a node still lacks', () => {
  const nodes = [[1, 2, 3].map((time) => [time, 10] as const), [1, 2].map((time) => [time, 5] as const)];
  expect(joinLine(lagOf('reader', 'amqp'), nodes).join(' ')).toBe('1,15 2,15');
  expect(joinLine(lagOf('group'), nodes).join(' ')).toBe('1,10 2,10');
});
