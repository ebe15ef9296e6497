// The keeper alone, for orders of events that the world of `lease-world.ts` rarely meets.

import { expect, test } from 'vitest';
import { LeaseKeeper } from '../../../cluster/metadata-lease/keeper.ts';

test('a request that waited since before a fence gets no lease by which it would confirm the fenced process', () => {
  // Node 1 leads. Processes 2 and 3 are of one node; 4 lags.
  const peers = [10, 10, 5].map((metadataApplied, place) => ({ node: 2 + place, incarnation: 1, metadataApplied }));
  const fenced = new Map<number, number>();
  const readIndexes = new Map<number, number>();
  let [now, applied, visible] = [0, 10, 0];
  const keeper: LeaseKeeper = new LeaseKeeper({
    node: 1,
    leaseMilliseconds: 2_500,
    contactMilliseconds: 500,
    now: () => now,
    fenced: () => fenced,
    nodeOf: (member) => (member === 3 ? 2 : member),
    peers: () => peers,
    leadingTerm: () => 1,
    applied: () => applied,
    visible: () => visible,
    readIndex: (context) => keeper.read(context, applied),
    grant: (node, { readIndex }) => readIndexes.set(node, readIndex),
    tell: (version) => (visible = version),
  });
  const pass = (milliseconds: number) => {
    now += milliseconds;
    keeper.moved();
  };
  pass(0);
  pass(3_000);
  for (const { node, metadataApplied } of peers)
    keeper.requested(node, { number: 1, incarnation: 1, applied: metadataApplied });
  applied = 11;
  fenced.set(2, 11);
  pass(10);
  pass(600);
  expect([visible, readIndexes.get(4)]).toEqual([10, undefined]);
  peers[2]!.metadataApplied = 10;
  pass(10);
  expect(readIndexes.get(4)).toBe(11);
});
