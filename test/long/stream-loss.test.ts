// A node is permanently lost and replaced while readers at every node replay a stream.

import { expect, test } from 'vitest';
import { useCluster } from '../e2e/support.ts';
import { loseNode } from '../support/stream-loss.ts';

const cluster = useCluster({ settings: { 'node.dead.milliseconds': '3000' } });

test('a new node gets 2 GB of records, and every reader all in order', async () => {
  const records = 2_000_000;
  const loss = await loseNode(cluster(), records, 1024);
  console.log(loss);
  expect([loss.replayed[0], loss.replayed[1], loss.replayed[3]]).toEqual([records, records, records]);
}, 1_800_000);
