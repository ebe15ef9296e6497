// Consumer groups that fall behind: which of them are a finding, and which partitions metrics show.

import { expect, test } from 'vitest';
import type { GroupLag } from '../../../../node/broker/consumer-groups/lags.ts';
import { GroupWatch } from '../../../../node/observe/statistics/consumer-group-watch.ts';

const interval = 5_000;
const limits = { queueMilliseconds: 30_000, queueMessages: 100, seriesMax: 3 };

function groupOf(
  name: string,
  members: number,
  lags: readonly number[],
  protocol: 'kafka' | 'amqp' = 'kafka',
): GroupLag {
  const member = { id: 'm', client: 'c', host: 'h', partitions: [] };
  const live = { state: 'Stable', members: Array.from({ length: members }, () => member) };
  const partitions = lags.map((lag, partition) => ({
    ...{ topic: 'orders', partition, stream: `orders-${partition}`, offset: 10, end: 10 + lag },
  }));
  return { vhost: '/', name, protocol, live: protocol === 'amqp' ? null : live, changedAt: 0, partitions };
}

async function* each(groups: readonly GroupLag[]) {
  yield* groups;
}

/** Samples groups at each interval; returns the findings of the last one. */
async function watch(samples: number, groupsAt: (sample: number) => readonly GroupLag[]) {
  const group = new GroupWatch(limits);
  for (let sample = 1; sample <= samples; sample++) await group.sample(each(groupsAt(sample)), sample * interval);
  return group.findings(samples * interval);
}

test('a group whose lag has grown for long is a finding, with the way out', async () => {
  const findings = await watch(20, (sample) => [
    groupOf('slow', 1, [sample * 50, 0]),
    groupOf('dead', 0, [sample * 50]),
    groupOf('reader', 0, [sample * 50], 'amqp'),
  ]);
  expect(findings).toMatchObject([
    {
      ...{ kind: 'group-falls-behind', object: { kind: 'group', name: 'slow', vhost: '/' } },
      text: 'Consumer group slow is falling behind on topic orders by 10 records per second',
      hint: 'make the consumers faster, or start more consumers',
    },
    { kind: 'group-without-members', hint: expect.stringContaining('warren groups delete dead') },
    { kind: 'group-falls-behind', object: { kind: 'queue', name: 'orders-0' } },
  ]);
  expect(findings[0]!.since).toBeLessThan(20 * interval - limits.queueMilliseconds);
});

test('a group that keeps up, catches up, has just begun or is hardly behind is none', async () => {
  const steady = await watch(20, (sample) => [
    groupOf('keeps up', 1, [sample % 2 === 0 ? 500 : 300]),
    groupOf('catches up', 1, [10_000 - sample * 100]),
    groupOf('hardly', 1, [sample]),
  ]);
  expect(steady).toEqual([]);
  expect(await watch(4, (sample) => [groupOf('new', 1, [sample * 1_000])])).toEqual([]);
});

test('metrics show the partitions that are furthest behind, up to their limit', async () => {
  const group = new GroupWatch(limits);
  await group.sample(each([groupOf('a', 1, [1, 9, 3]), groupOf('b', 1, [7])]), interval);
  expect(group.series().map(({ group: name, partition, lag }) => [name, partition, lag])).toEqual([
    ['a', 1, 9],
    ['b', 0, 7],
    ['a', 2, 3],
  ]);
});

test('removed records, and partitions without an offset, are no lag', async () => {
  const place = { topic: 'orders', stream: 'orders', first: 90, end: 100 };
  const partitions = [10, 95, null].map((offset, partition) => ({ ...place, partition, offset }));
  const watching = new GroupWatch(limits);
  await watching.sample(each([{ ...groupOf('late', 1, []), partitions }]), interval);
  expect(watching.series().map(({ lag }) => lag)).toEqual([10, 5]);
});

test('a group that waits behind an open transaction is not told to read faster', async () => {
  const findings = await watch(20, (sample) =>
    [10, 9].map((stable) => {
      const group = groupOf(`stable at ${stable}`, 1, [sample * 50]);
      return { ...group, partitions: group.partitions.map((place) => ({ ...place, stable })) };
    }),
  );
  expect(findings.map(({ cause }) => cause)).toEqual([
    'an open transaction is blocking 1000 records',
    'records are written faster than they are read. The lag is 1000 records',
  ]);
});
