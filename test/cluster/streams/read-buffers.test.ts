// Memory for reads: who has a buffer, and how much is kept.

import { expect, test } from 'vitest';
import { ReadBuffers } from '../../../cluster/streams/read-buffers.ts';

const kib = 1024;

/** Lends and gives back buffers of these lengths. Returns their memory. */
function use(buffers: ReadBuffers, ...lengths: number[]): ArrayBufferLike[] {
  const loan = buffers.lend();
  const memory = lengths.map((length) => loan.allocate(length).buffer);
  loan.giveBack();
  return memory;
}

test('a buffer serves another read only after it was given back, and only one, even if it was given back twice', () => {
  const buffers = new ReadBuffers(1024 * kib, false);
  const first = buffers.lend();
  const { buffer } = first.allocate(64 * kib);
  expect(buffers.lend().allocate(64 * kib).buffer).not.toBe(buffer);
  first.giveBack();
  const again = buffers.lend().allocate(65 * kib);
  expect(again.buffer).toBe(buffer);
  expect(again.length).toBe(65 * kib);
  first.giveBack();
  expect(buffers.lend().allocate(64 * kib).buffer).not.toBe(buffer);
});

test('a read gets no buffer that is too small, or much too large', () => {
  const buffers = new ReadBuffers(1024 * kib, false);
  const [memory] = use(buffers, 200 * kib);
  for (const length of [300 * kib, 100 * kib]) expect(buffers.lend().allocate(length).buffer).not.toBe(memory);
});

test('spare buffers keep to their limit, and the oldest ones go first', () => {
  const buffers = new ReadBuffers(300 * kib, false);
  const memory = use(buffers, 128 * kib, 128 * kib, 128 * kib, 301 * kib, kib);
  expect(buffers.spareBytes).toBe(2 * 144 * kib);
  expect(use(buffers, 128 * kib, 128 * kib).map((one) => memory.indexOf(one))).toEqual([2, 1]);
  const none = new ReadBuffers(0, false);
  use(none, 128 * kib);
  expect(none.spareBytes).toBe(0);
});

test('buffers that no read needs between two trims are dropped', () => {
  const buffers = new ReadBuffers(1024 * kib, false);
  use(buffers, 64 * kib, 64 * kib, 64 * kib);
  const afterTrim = () => {
    buffers.trim();
    return buffers.spareBytes / (72 * kib);
  };
  expect(afterTrim()).toBe(3);
  use(buffers, 64 * kib);
  use(buffers, 64 * kib);
  expect([afterTrim(), afterTrim()]).toEqual([1, 0]);
});

test('in tests a buffer is overwritten when it is given back, even one that is not kept', () => {
  const loan = new ReadBuffers(0, true).lend();
  const buffer = loan.allocate(10).fill(1);
  loan.giveBack();
  expect(buffer.includes(1)).toBe(false);
});
