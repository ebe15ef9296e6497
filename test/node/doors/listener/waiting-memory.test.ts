// The memory of messages that wait for slow subscribers.

import { expect, test } from 'vitest';
import { WaitingMemory } from '../../../../node/doors/listener/waiting-memory.ts';

test('a large body counts once until its last subscriber has sent it, and hides no copied bytes', () => {
  const service = { waitingBytes: 0, lastBody: null };
  const message = {
    payload: Buffer.alloc(1e5),
    keyStart: 0,
    propertiesStart: 0,
    bodyStart: 0,
    bodyEnd: 1e5,
    before: [],
  };
  const [quick, slow] = [new WaitingMemory(service), new WaitingMemory(service)];
  const kilobytesAfter = (memory: WaitingMemory, bytes: number) => {
    memory.keepLast(bytes);
    return Math.floor(service.waitingBytes / 1000);
  };
  for (const memory of [quick, slow]) memory.add(101_000, message);
  slow.add(50_000, null);
  expect([101_000, 0].map((bytes) => kilobytesAfter(quick, bytes))).toEqual([101, 100]);
  expect([151_000, 60_000, 50_000, 0].map((bytes) => kilobytesAfter(slow, bytes))).toEqual([151, 150, 50, 0]);
  expect(service).toEqual({ waitingBytes: 0, lastBody: null });
});
