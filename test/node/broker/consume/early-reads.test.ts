// Messages of a reserve that are not in memory are read together, before their turn.

import { expect, test } from 'vitest';
import type { Cluster, MessageViews } from '../../../../cluster/index.ts';
import { EarlyReads } from '../../../../node/broker/consume/early-reads.ts';

type View = NonNullable<MessageViews[number]>;

function setUp() {
  const reads: {
    readonly entry: number;
    readonly ordinals: readonly number[];
    readonly done: (views: MessageViews) => void;
  }[] = [];
  let resumed = 0;
  const cluster = {
    // Entry 1 is in memory.
    payload: (_shard: number, entry: number) => (entry === 1 ? Buffer.alloc(1) : null),
    readMessages: (_shard, entry, ordinals, _isWanted, done) => void reads.push({ entry, ordinals, done }),
  } as Pick<Cluster, 'payload' | 'readMessages'>;
  const early = new EarlyReads(cluster, () => resumed++);
  return { early, reads, resumed: () => resumed };
}
const view = (bytes: number) => ({ keyStart: 0, bodyEnd: bytes, before: [] }) as unknown as View;

test('reads the messages of one entry together, and leaves alone what is in memory', () => {
  const { early, reads, resumed } = setUp();
  early.want(1, 1, 0);
  for (const ordinal of [4, 5, 7]) early.want(1, 2, ordinal);
  early.want(1, 3, 0);
  expect(reads).toEqual([]);
  early.begin();
  expect(reads.map(({ entry, ordinals }) => [entry, ordinals])).toEqual([
    [2, [4, 5, 7]],
    [3, [0]],
  ]);
  expect([early.has(1, 1, 0), early.has(1, 2, 5), early.take(1, 2, 5)]).toEqual([false, true, undefined]);

  // One message was deleted, and the answer lacks the last one.
  reads[0]!.done([view(10), null]);
  expect(resumed()).toBe(1);
  expect([early.take(1, 2, 4), early.take(1, 2, 5)]).toEqual([view(10), null]);
  expect([early.has(1, 2, 4), early.has(1, 2, 7)]).toEqual([false, false]);
});

test('reads no more while large messages wait, and forgets those that have returned', () => {
  const { early, reads, resumed } = setUp();
  early.want(1, 2, 0);
  early.begin();
  reads[0]!.done([view(2 * 1024 * 1024)]);
  early.want(1, 3, 0);
  early.begin();
  expect(reads).toHaveLength(1);
  early.take(1, 2, 0);
  early.want(1, 4, 0);
  early.begin();
  expect(reads).toHaveLength(2);
  early.clear();
  reads[1]!.done([view(1)]);
  expect([early.has(1, 4, 0), resumed()]).toEqual([false, 1]);
});
