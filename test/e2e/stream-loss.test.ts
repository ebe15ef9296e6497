// A node is lost for good and replaced while readers at every node replay a stream. `test/long/stream-loss.test.ts` does the same with 2 GB.

import { expect, test } from 'vitest';
import { loseNode } from '../support/stream-loss.ts';
import { useCluster } from './support.ts';

const cluster = useCluster({ settings: { 'node.dead.milliseconds': '3000' } });

test('a new node gets all records of a stream, and every reader all in order', async () => {
  // Two closed ranges of 64 MiB, and a part of the next one.
  const records = 20_000;
  const { replayed } = await loseNode(cluster(), records, 8 * 1024);
  expect([replayed[0], replayed[1], replayed[3]]).toEqual([records, records, records]);
}, 300_000);
