// What the processes of a node take of its disk and memory: together as much as one alone.

import { expect, test } from 'vitest';
import { checkLimits, defaultLimits } from '../../cluster/options.ts';
import { limitsOfProcess } from '../../cluster/process-share.ts';

const mib = 1024 * 1024;

test('a node with one process has all of its machine', () => {
  expect(limitsOfProcess(defaultLimits, 1)).toBe(defaultLimits);
});

test('several processes keep no more log, cache and unconfirmed messages than one', () => {
  for (const processes of [2, 3, 8]) {
    const { log, pipe, streams, catchUpBytesPerSecond } = limitsOfProcess(defaultLimits, processes);
    const expectShare = (part: number, all: number) => {
      expect(part * processes).toBeGreaterThanOrEqual(all);
      expect(part * processes).toBeLessThan(all + processes);
    };
    expectShare(log.pressureBytes, defaultLimits.log.pressureBytes);
    expectShare(log.cacheBytesMax, defaultLimits.log.cacheBytesMax);
    expectShare(log.compactionSlackBytes, defaultLimits.log.compactionSlackBytes);
    expectShare(streams.log.pressureBytes, defaultLimits.streams.log.pressureBytes);
    expectShare(pipe.windowBytes, defaultLimits.pipe.windowBytes);
    expectShare(catchUpBytesPerSecond, defaultLimits.catchUpBytesPerSecond);
  }
});

test('limits stay valid for the most processes, and no log gets too little to work', () => {
  const limits = limitsOfProcess(defaultLimits, 64);
  expect(() => checkLimits(limits)).not.toThrow();
  expect(limits.log.pressureBytes).toBe(4 * mib);
  expect(limits.log.fileBytesMax).toBe(2 * mib);
});
