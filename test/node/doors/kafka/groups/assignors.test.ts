// The assignors of the consumer protocol, on random groups.

import { expect, test } from 'vitest';
import { assignors } from '../../../../../node/doors/kafka/groups/consumer/assignors.ts';
import { byTopic, partitionOf, topicOf } from '../../../../../node/doors/kafka/groups/consumer/partitions.ts';
import { createMemoryRandom } from '../../../../support/memory-random.ts';

const [uniform, range] = [assignors.get('uniform')!, assignors.get('range')!];
const sorted = (numbers: readonly number[]) => [...numbers].sort((a, b) => a - b);
const allOf = (counts: ReadonlyMap<number, number>) =>
  [...counts].flatMap(([topic, length]) => Array.from({ length }, (_, number) => partitionOf(topic, number)));

/** Readers hold some partitions, also of topics that they do not want, or that are gone. */
function* groups(areAlike: boolean) {
  for (let seed = 1; seed <= 400; seed++) {
    const { integer } = createMemoryRandom(seed);
    const all = new Map(Array.from({ length: 1 + integer(6) }, (_, at) => [at + 1, 1 + integer(20)]));
    const readers = Array.from({ length: 1 + integer(9) }, () => ({
      topics: areAlike ? all : new Map([...all].filter(() => integer(2) === 0)),
      partitions: [] as number[],
    }));
    for (const one of [...allOf(all), partitionOf(1, 99), partitionOf(99, 0)])
      readers[integer(1 + integer(readers.length + 2))]?.partitions.push(one);
    yield { readers, counts: new Map(readers.flatMap(({ topics }) => [...topics])) };
  }
}

test.each([...assignors])('%s gives each partition to one of its readers, and keeps its own result', (_, assign) => {
  for (const { readers, counts } of [...groups(true), ...groups(false)]) {
    const shares = assign(readers, counts);
    expect(sorted(shares.flat())).toEqual(sorted(allOf(counts)));
    expect(shares.every((share, at) => share.every((one) => readers[at]!.topics.has(topicOf(one))))).toBe(true);
    const again = assign(
      readers.map((reader, at) => ({ ...reader, partitions: shares[at]! })),
      counts,
    );
    expect(again.map(sorted)).toEqual(shares.map(sorted));
  }
});

test('uniform leaves no partition with a reader if one with two fewer could take it', () => {
  for (const { readers, counts } of [...groups(true), ...groups(false)]) {
    const shares = uniform(readers, counts);
    const couldMove = (one: number, size: number) =>
      readers.some(({ topics }, at) => topics.has(topicOf(one)) && shares[at]!.length <= size - 2);
    expect(shares.flatMap((share) => share.filter((one) => couldMove(one, share.length)))).toEqual([]);
  }
});

test('uniform moves the fewest partitions between readers of the same topics', () => {
  for (const { readers, counts } of groups(true)) {
    const [all, shares] = [allOf(counts), uniform(readers, counts)];
    const kept = readers.flatMap(({ partitions }, at) => partitions.filter((one) => shares[at]!.includes(one)));
    const held = sorted(readers.map(({ partitions }) => partitions.filter((one) => all.includes(one)).length));
    const keepable = held.map((count, at) => Math.min(count, Math.floor((all.length + at) / readers.length)));
    expect(kept.length).toBe(keepable.reduce((sum, count) => sum + count));
  }
});

test.each([...assignors])('%s gives a second reader half of each topic', (_, assign) => {
  const half = [2, 3];
  const topics = new Map([1, 2].map((topic) => [topic, 4]));
  const readers = [allOf(topics), []].map((partitions) => ({ topics, partitions }));
  expect([...byTopic(assign(readers, topics)[1]!).values()]).toEqual([half, half]);
});

test('range gives the first readers what is left over', () => {
  const topics = new Map([[0, 5]]);
  expect(range(Array(3).fill({ topics, partitions: [] }), topics)).toEqual([[0, 1], [2, 3], [4]]);
});
