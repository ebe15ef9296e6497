// The memory that the records of a read keep alive while a slow reader holds them.

import { expect, test } from 'vitest';
import { defaultLimits } from '../../../cluster/index.ts';
import { ask, bodies, cluster, declare, publish, readAll, started, withStreams } from '../../support/stream-cluster.ts';

test.each([
  ['its cache', 64 * 1024 * 1024],
  ['the disk', 0],
])(
  'records of a quiet stream keep no entries of a busy one alive, when the log has them in %s',
  async (_, cacheBytesMax) => {
    const { streams } = defaultLimits;
    const versions = { ...withStreams, streams: { ...withStreams.streams, rangeBytesMax: 1e8 } };
    await started(
      1,
      1,
      { streams: { ...streams, groupsPerNode: 1, log: { ...streams.log, cacheBytesMax } } },
      versions,
    );
    const [busy, quiet] = [await declare(1, 'busy'), await declare(1, 'quiet')];
    for (let number = 1; number <= 50; number++) {
      // Messages of one turn share an entry.
      await Promise.all([publish(1, busy, 1, 4, 20_000), publish(1, quiet, number - 1, number)]);
      await cluster.clock.run(10);
    }
    const answer = await ask(1, quiet, 0, 20_000);
    const records = answer !== null && 'records' in answer ? answer.records : [];
    const alive = new Set(records.map(({ message }) => message.payload.buffer));
    expect(records.length).toBe(50);
    expect([...alive].reduce((sum, { byteLength }) => sum + byteLength, 0)).toBeLessThan(500_000);
    expect(await readAll(1, quiet)).toEqual(bodies(0, 50));
  },
);
