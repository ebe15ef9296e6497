// The leases for a time of one queue, compared with a plain map: found by message and by their ends, with images that stay unchanged.

import { expect, it } from 'vitest';
import { ByteReader, ByteWriter } from '../../../../cluster/machine/bytes.ts';
import { Sections } from '../../../../cluster/machine/images.ts';
import { LiveCounts } from '../../../../cluster/machine/messages/live.ts';
import { TimedLeases } from '../../../../cluster/machine/queue/timed-leases.ts';
import { randomFrom } from '../shard/random.ts';

/** Added to indices, so that they need more than 32 bits. */
const large = 0x12_3456_7890;
const newLeases = () => new TimedLeases(7);

/** Begins to write the leases, and returns a function that finishes. */
function capture(leases: TimedLeases): () => Buffer {
  const sections = new Sections(new ByteWriter(64));
  leases.capture(sections);
  sections.close();
  return () => {
    const writer = new ByteWriter(64);
    while (!sections.write(writer, writer.length + 1_000));
    return Buffer.concat(writer.pieces());
  };
}

function restored(bytes: Buffer): TimedLeases {
  const leases = newLeases();
  const steps = leases.restore(new ByteReader(bytes), new LiveCounts());
  while (steps.next().done !== true);
  return leases;
}

/** Compares values in loops, where `expect` alone would take most of the time. */
function same(actual: unknown, expected: unknown): void {
  if (actual !== expected) expect(actual).toBe(expected);
}

it('behave like a map, and a snapshot has their state at its start', () => {
  const random = randomFrom(5);
  const leases = newLeases();
  const known = new Map<number, { end: number; receiver: number }>();
  const images: { readonly finish: () => Buffer; readonly expected: Buffer }[] = [];
  let next = 0;
  for (let round = 0; round < 40; round++) {
    for (let count = random(400); count > 0; count--) {
      const key = next++;
      const [end, receiver] = [large + random(2_000), random(3)];
      const row = { index: large + (key >> 4), ordinal: key & 15, bytes: key, history: 2 * key, standing: 3 };
      leases.add(row, end, 1, receiver, large + key);
      known.set(key, { end, receiver });
    }
    for (let count = random(300); count > 0 && known.size > 0; count--) {
      const key = [...known.keys()][random(random(2) === 0 ? known.size : 1)]!;
      same(leases.find(large + (key >> 4), key & 15), true);
      same(leases.found.history, 2 * key);
      if (random(3) > 0) {
        leases.remove();
        known.delete(key);
        same(leases.find(large + (key >> 4), key & 15), false);
      } else {
        const end = large + random(4_000);
        leases.prolong(end, 2);
        known.set(key, { ...known.get(key)!, end });
      }
    }
    expect(leases.length).toBe(known.size);
    if (known.size === 0) continue;
    leases.due = Math.min(...Array.from(known.values(), ({ end }) => end));
    leases.validate();
    leases.findFirst();
    const first = known.get(leases.found.bytes)!;
    expect(first.end).toBe(leases.due);
    const taken = [...known].filter(([key, { receiver }]) => receiver === 1 && key > next / 2).map(([key]) => key);
    expect(leases.takenBy(1, large + Math.floor(next / 2) + 1).map(({ bytes }) => bytes)).toEqual(taken);
    if (round % 5 > 0) continue;
    const expected = capture(leases)();
    images.push({ finish: capture(leases), expected });
    const copy = restored(expected);
    copy.due = leases.due;
    copy.validate();
    expect(capture(copy)().equals(expected)).toBe(true);
  }
  for (const { finish, expected } of images) expect(finish().equals(expected)).toBe(true);
});
