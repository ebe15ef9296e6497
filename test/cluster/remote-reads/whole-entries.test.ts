// Entries that another node sends ahead of leases, and the memory that they take.

import { expect, it } from 'vitest';
import { encodeEntry, ReceivedEntries } from '../../../cluster/remote-reads/whole-entries.ts';

const frameOf = (group: number, entry: number, payload: Buffer) => Buffer.concat(encodeEntry(group, entry, payload));

it('finds entries by group and index, and keeps the latest ones within its memory', () => {
  const entries = new ReceivedEntries(100);
  const payloads = [1, 2, 3].map((byte) => Buffer.alloc(40, byte));
  expect(entries.get(7, 1)).toBeNull();
  for (const [i, payload] of payloads.entries()) expect(entries.add(frameOf(7, 2 ** 40 + i, payload))).toBe(true);
  expect([0, 1, 2].map((i) => entries.get(7, 2 ** 40 + i))).toEqual([null, payloads[1], payloads[2]]);
  expect(entries.get(8, 2 ** 40 + 1)).toBeNull();
  // A repeated one counts once, and the one after it pushes out the oldest.
  entries.add(frameOf(7, 2 ** 40 + 1, payloads[1]!));
  entries.add(frameOf(8, 1, Buffer.alloc(20)));
  expect(entries.get(7, 2 ** 40 + 1)).toEqual(payloads[1]);
  entries.add(frameOf(8, 2, Buffer.alloc(1)));
  expect(entries.get(7, 2 ** 40 + 1)).toBeNull();
});

it('keeps nothing without memory for it, and refuses frames without an entry', () => {
  const entries = new ReceivedEntries(0);
  expect(entries.add(frameOf(1, 1, Buffer.alloc(1)))).toBe(true);
  expect(entries.get(1, 1)).toBeNull();
  expect(entries.add(frameOf(1, 1, Buffer.alloc(0)))).toBe(false);
});
