// The memory of messages that wait for slow subscribers.

import { expect, test } from 'vitest';
import { WaitingMemory } from '../../../../node/doors/listener/waiting-memory.ts';

test('the whole buffer of a large body counts once until its last subscriber has sent it, and hides no copied bytes', () => {
  const service = { waitingBytes: 0, waitingBuffers: new Map() };
  const payload = Buffer.alloc(300_000).subarray(0, 200_000);
  const message = { payload, keyStart: 0, propertiesStart: 0, bodyStart: 0, bodyEnd: 100_000, before: [] };
  const [quick, slow] = [new WaitingMemory(service), new WaitingMemory(service)];
  const kilobytesAfter = (memory: WaitingMemory, bytes: number) => {
    memory.keepLast(bytes);
    return Math.floor(service.waitingBytes / 1000);
  };
  for (const memory of [quick, slow]) memory.add(101_000, message);
  slow.add(50_000, { ...message, bodyEnd: 1 });
  expect([101_000, 0].map((bytes) => kilobytesAfter(quick, bytes))).toEqual([301, 300]);
  expect([151_000, 60_000, 50_000, 0].map((bytes) => kilobytesAfter(slow, bytes))).toEqual([351, 350, 50, 0]);
  expect(service).toEqual({ waitingBytes: 0, waitingBuffers: new Map() });
});
