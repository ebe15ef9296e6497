// The typed-array structures of the shard machine, compared with plain arrays, at the sizes at which they grow and shrink.

import { describe, expect, it, vi } from 'vitest';
import { ByteReader, ByteWriter, type Steps } from '../../../../cluster/machine/bytes.ts';
import { type Image, Sections } from '../../../../cluster/machine/images.ts';
import { LiveCounts } from '../../../../cluster/machine/messages/live.ts';
import { type Element, Elements } from '../../../../cluster/machine/queue/elements.ts';
import { Expirations } from '../../../../cluster/machine/queue/expirations.ts';
import { ChunkPool, Fifo } from '../../../../cluster/machine/queue/fifo.ts';
import { Leases } from '../../../../cluster/machine/queue/leases.ts';
import { Repeats } from '../../../../cluster/machine/queue/repeats.ts';
import { Returned } from '../../../../cluster/machine/queue/returned.ts';
import { Schedule, type ScheduledRow } from '../../../../cluster/machine/queue/schedule.ts';
import { randomFrom } from './random.ts';

const large = 2 ** 40;

function writtenBytes(write: (writer: ByteWriter) => void): ByteReader {
  const writer = new ByteWriter(16);
  write(writer);
  return new ByteReader(Buffer.concat(writer.pieces()));
}

/** Writes the rest of an image, in small pieces. */
function finish(image: Image): Buffer {
  const writer = new ByteWriter(16);
  const pieces: Buffer[] = [];
  for (let more = true; more; pieces.push(...writer.pieces())) more = !image.write(writer, 1000);
  return Buffer.concat(pieces);
}

function taken(capture: (sections: Sections) => void): Sections {
  const sections = new Sections(new ByteWriter(16));
  capture(sections);
  sections.close();
  return sections;
}

const bytesOf = (capture: (sections: Sections) => void): Buffer => finish(taken(capture));

/** Runs all steps without a pause. */
function atOnce(steps: Steps<unknown>): void {
  while (steps.next().done !== true);
}

const written = (capture: (sections: Sections) => void): ByteReader => new ByteReader(bytesOf(capture));

/** An image to be written later, and its expected content. */
function image(of: { capture(sections: Sections): void }): { readonly image: Sections; readonly expected: Buffer } {
  return { expected: bytesOf((sections) => of.capture(sections)), image: taken((sections) => of.capture(sections)) };
}

/** Compares values in loops, where `expect` alone would take most of the time. */
function same(actual: unknown, expected: unknown): void {
  if (actual !== expected) expect(actual).toBe(expected);
}

describe('bytes', () => {
  it('are read as written, across the boundaries of pieces', () => {
    const reader = writtenBytes((writer) => {
      for (let i = 0; i < 20_000; i++) {
        writer.u8(i & 0xff);
        writer.u32(0xffff_ffff - i);
        writer.i32(-i);
        writer.u64(Number.MAX_SAFE_INTEGER - i);
        writer.reference(large + i, i & 0xffff, i);
      }
      writer.text('größer');
    });
    for (let i = 0; i < 20_000; i++) {
      same(reader.u8(), i & 0xff);
      same(reader.u32(), 0xffff_ffff - i);
      same(reader.i32(), 0 - i);
      same(reader.u64(), Number.MAX_SAFE_INTEGER - i);
      reader.reference();
      same(`${reader.index} ${reader.ordinal} ${reader.bytes}`, `${large + i} ${i & 0xffff} ${i}`);
    }
    expect(reader.text()).toBe('größer');
    expect(reader.atEnd).toBe(true);
    expect(() => reader.u8()).toThrow('too early');
  });
});

describe('fifo', () => {
  it('returns messages in order, over chunks of all sizes and large gaps of the index', () => {
    const fifo = new Fifo(new ChunkPool());
    const expected: number[] = [];
    let [pushed, read] = [0, 0];
    for (let round = 0; round < 6; round++) {
      for (let i = 0; i < 20_000; i++, pushed++) {
        // Every thousandth message is more than 32 bits of index away.
        const index = 1 + pushed + Math.floor(pushed / 1000) * 2 ** 33;
        fifo.push(index, pushed & 0xffff, pushed);
        expected.push(index, pushed & 0xffff, pushed);
      }
      for (let i = 0; i < 19_900 + 40 * round; i++) {
        for (const value of [fifo.index, fifo.ordinal, fifo.bytes]) same(value, expected[read++]);
        fifo.shift();
      }
      const left = expected.slice(read);
      expect(fifo.length).toBe(left.length / 3);
      expect(fifo.totalBytes).toBe(left.reduce((sum, value, i) => sum + (i % 3 === 2 ? value : 0), 0));
    }
  });

  it('is absorbed whole, and both continue', () => {
    const pool = new ChunkPool();
    const [one, two] = [new Fifo(pool), new Fifo(pool)];
    for (let i = 1; i <= 40; i++) one.push(100 + i, 0, 1);
    for (let i = 1; i <= 40; i++) two.push(i, 0, 1);
    one.absorb(two);
    two.push(7, 7, 7);
    expect([one.length, one.totalBytes, two.length, two.index, two.totalBytes]).toEqual([80, 80, 1, 7, 7]);
    const indices: number[] = [];
    for (; one.length > 0; one.shift()) indices.push(one.index);
    expect(indices.slice(38, 42)).toEqual([139, 140, 1, 2]);
    one.absorb(new Fifo(pool));
    one.push(3, 0, 1);
    expect([one.length, one.index]).toEqual([1, 3]);
  });

  it('gives up any message, while its images stay unchanged', () => {
    const random = randomFrom(5);
    const pool = new ChunkPool();
    pool.imaged = true;
    const fifo = new Fifo(pool);
    const held: number[] = [];
    const images: ReturnType<typeof image>[] = [];
    for (let round = 0, next = 2; round < 400; round++) {
      // Far indices begin chunks of their own.
      for (let count = random(round % 50 === 0 ? 2_000 : 8); count > 0; count--) {
        next += random(6) === 0 ? 2 ** 32 : 2;
        fifo.push(next, 1, 7);
        held.push(next);
      }
      for (let count = random(60); count > 0 && held.length > 0; count--) {
        if (random(40) === 0) images.push(image(fifo));
        const [index] = held.splice([0, held.length - 1, random(held.length)][random(3)]!, 1) as [number];
        same(fifo.remove(index, 0) + fifo.remove(index + 1, 1), -2);
        if (fifo.index === index && random(2) === 0) fifo.shift();
        else same(fifo.remove(index, 1), 7);
      }
      same([...fifo.places()].map(({ index }) => index).join(), held.join());
      same(fifo.totalBytes, 7 * held.length);
    }
    expect(images.length).toBeGreaterThan(100);
    for (const { image, expected } of images) {
      const writer = new ByteWriter(16);
      image.write(writer, Number.POSITIVE_INFINITY);
      expect(Buffer.concat(writer.pieces()).equals(expected)).toBe(true);
    }
  });

  it('images stay unchanged while everything is taken, absorbed and added, and can be read meanwhile', () => {
    const random = randomFrom(11);
    const pool = new ChunkPool();
    pool.imaged = true;
    const fifos = [0, 1, 2].map(() => ({ fifo: new Fifo(pool), held: [] as number[] }));
    const images: {
      readonly image: Sections;
      readonly expected: Buffer;
      readonly pieces: Buffer[];
      isRead: boolean;
    }[] = [];
    const goOn = (one: (typeof images)[number], bytesMax: number) => {
      const writer = new ByteWriter(16);
      one.isRead = one.image.write(writer, bytesMax);
      one.pieces.push(...writer.pieces());
    };
    for (let round = 0, next = 1; round < 800; round++) {
      const one = fifos[random(3)]!;
      const { fifo, held } = one;
      for (let count = random(random(4) === 0 ? 16_000 : 40); count > 0; count--) {
        fifo.push(next, 0, 1);
        held.push(next++);
      }
      for (let count = random(Math.min(held.length + 1, 8000)); count > 0; count--) {
        same(fifo.index, held.shift());
        fifo.shift();
      }
      const other = fifos[random(3)]!;
      if (random(8) === 0 && other !== one) {
        fifo.absorb(other.fifo);
        held.push(...other.held.splice(0));
      }
      if (random(4) === 0) images.push({ ...image(fifo), pieces: [], isRead: false });
      for (const unread of images) if (!unread.isRead && random(6) === 0) goOn(unread, 1 + random(20_000));
      if (random(20) === 0) {
        const copy = new Fifo(pool);
        atOnce(
          copy.restore(
            written((sections) => fifo.capture(sections)),
            new LiveCounts(),
          ),
        );
        for (const index of held) {
          same(copy.index, index);
          copy.shift();
        }
        same(copy.length, 0);
      }
    }
    expect(images.length).toBeGreaterThan(150);
    for (const one of images) {
      while (!one.isRead) goOn(one, 1000);
      expect(Buffer.concat(one.pieces).equals(one.expected)).toBe(true);
    }
  });
});

/** All unsettled leases, as [lease ordinal, index]. */
function unsettled(leases: Leases): [number, number][] {
  const all: [number, number][] = [];
  for (let more = leases.seek(0); more; more = leases.advance()) all.push([leases.leaseOrdinal, leases.index]);
  return all;
}

describe('leases', () => {
  it('stay small when one old lease is never settled', () => {
    const leases = new Leases();
    leases.push(large + 1, 5, 6, 7, 8);
    for (let i = 2; i <= 100_000; i++) {
      same(leases.push(i, 0, 0, 0, 0), i);
      same(leases.seek(i), true);
      same(leases.leaseOrdinal, i);
      leases.settle();
      same(leases.advance(), false);
      same(leases.slots <= 8, true);
    }
    expect(leases.seek(0)).toBe(true);
    expect([leases.leaseOrdinal, leases.index, leases.ordinal, leases.bytes]).toEqual([1, large + 1, 5, 6]);
    expect([leases.history, leases.standing, leases.unsettled]).toEqual([7, 8, 1]);
  });

  it('stay small when one of a hundred is never settled, and shrink when all are', () => {
    const leases = new Leases();
    for (let i = 1; i <= 100_000; i++) {
      leases.push(i, 0, 0, 0, 0);
      if (i <= 3000 || i % 100 === 0) continue;
      leases.seek(i - 2000);
      if (leases.leaseOrdinal === i - 2000) leases.settle();
    }
    expect(leases.slots).toBeLessThanOrEqual(4 * leases.unsettled + 1024);
    for (let more = leases.seek(0); more; more = leases.advance()) leases.settle();
    expect([leases.unsettled, leases.slots, leases.seek(0)]).toEqual([0, 0, false]);
    same(leases.push(7, 0, 0, 0, 0), 100_001);
    expect(unsettled(leases)).toEqual([[100_001, 7]]);
  });

  it('finds the first lease at or above any ordinal, with gaps anywhere', () => {
    const leases = new Leases();
    let held: number[] = [];
    for (let i = 1; i <= 3000; i++) {
      held.push(leases.push(i, 0, 0, 0, 0));
      // Settles seven of eight at some distance, so that gaps are compacted now and then.
      const old = i - 20;
      if (old > 0 && old % 8 !== 0) {
        leases.seek(old);
        leases.settle();
        held = held.filter((ordinal) => ordinal !== old);
      }
      for (const wanted of [0, Math.floor(i / 2), Math.floor(i / 3) * 2, i - 20, i, i + 1, i + 100]) {
        const found = leases.seek(wanted) ? leases.leaseOrdinal : undefined;
        same(
          found,
          held.find((ordinal) => ordinal >= wanted),
        );
      }
    }
    expect(leases.unsettled).toBe(held.length);
    const copy = new Leases();
    atOnce(
      copy.restore(
        written((sections) => leases.capture(sections)),
        new LiveCounts(),
      ),
    );
    expect([copy.next, copy.unsettled]).toEqual([leases.next, leases.unsettled]);
    expect(unsettled(copy)).toEqual(held.map((ordinal) => [ordinal, ordinal]));
  });

  it('behave like a map, with ranges settled anywhere, far ordinals, and unchanged images', () => {
    const random = randomFrom(7);
    let leases = new Leases();
    let held = new Map<number, number>();
    const images: { readonly image: Sections; readonly expected: Buffer }[] = [];
    for (let round = 0; round < 300; round++) {
      for (let count = random(4) === 0 ? random(12_000) : random(50); count > 0; count--)
        held.set(leases.push(large + round, 1, 2, 3, round), large + round);
      if (random(100) === 0) leases.next += 2 ** 33;
      const first = random(3) === 0 ? 0 : leases.next - random(20_000);
      const [end, step] = [first + random(random(5) === 0 ? 20_000 : 300), 1 + random(3)];
      for (let more = leases.seek(first, end), i = 0; more; more = leases.advance(), i++) {
        if (i % step > 0) continue;
        same(held.delete(leases.leaseOrdinal), true);
        leases.settle();
      }
      same(leases.unsettled, held.size);
      if (round % 10 > 0) continue;
      same(JSON.stringify(unsettled(leases)), JSON.stringify([...held]));
      if (random(2) === 0) images.push(image(leases));
      if (random(8) === 0) {
        const copy = new Leases();
        atOnce(copy.restore(new ByteReader(bytesOf((sections) => leases.capture(sections))), new LiveCounts()));
        leases = copy;
        held = new Map(held);
      }
    }
    expect(images.length).toBeGreaterThan(5);
    for (const { image: taken, expected } of images) expect(finish(taken).equals(expected)).toBe(true);
  });
});

describe('returned messages', () => {
  it('come out by (index, ordinal), in whatever order they were added', () => {
    const returned = new Returned();
    const expected: [number, number][] = [];
    for (let i = 0; i < 2000; i++) {
      const scattered = (i * 7919) % 2000;
      const index = Math.floor(scattered / 10) * 2 ** 31 + 1;
      returned.push(index, scattered % 10, i, i, i + 1);
      expected.push([index, scattered % 10]);
      if (i % 3 === 0) {
        expected.sort((a, b) => a[0] - b[0] || a[1] - b[1]);
        same(`${returned.index} ${returned.ordinal}`, expected.shift()!.join(' '));
        returned.shift();
      }
    }
    const copy = new Returned();
    atOnce(
      copy.restore(
        written((sections) => returned.capture(sections)),
        new LiveCounts(),
      ),
    );
    expected.sort((a, b) => a[0] - b[0] || a[1] - b[1]);
    for (const message of expected) {
      for (const from of [returned, copy]) {
        same(`${from.index} ${from.ordinal}`, message.join(' '));
        from.shift();
      }
      expect(copy.length).toBe(returned.length);
    }
  });

  it('behave like a sorted list, ascending, descending and scattered, with unchanged images', () => {
    const random = randomFrom(11);
    const returned = new Returned();
    let expected: number[] = [];
    const images: { readonly image: Sections; readonly expected: Buffer }[] = [];
    const free = Array.from({ length: 400_000 }, (_, i) => i);
    for (let round = 0; round < 120; round++) {
      const kind = random(4);
      const at = random(Math.max(1, free.length - 12_000));
      let chosen = free.splice(at, kind === 3 ? random(40) : random(12_000));
      if (kind === 1) chosen.reverse();
      else if (kind === 2)
        chosen = chosen
          .map((key) => ({ key, place: random(1e9) }))
          .sort((a, b) => a.place - b.place)
          .map(({ key }) => key);
      for (const key of chosen) returned.push(large + (key >> 4), key & 15, 3, key, key + 1);
      expected.push(...chosen);
      expected.sort((a, b) => a - b);
      for (let count = random(14_000); count > 0 && expected.length > 0; count--) {
        same(returned.history, expected.shift());
        same(returned.standing, returned.history + 1);
        returned.shift();
      }
      for (let count = random(100); count > 0 && expected.length > 0; count--) {
        const [key] = expected.splice(random(random(2) === 0 ? expected.length : Math.min(3, expected.length)), 1);
        const found = returned.find(large + (key! >> 4), key! & 15)!;
        same(found.history, key);
        returned.remove(found);
        same(returned.find(large + (key! >> 4), key! & 15), null);
      }
      same(returned.length, expected.length);
      same(returned.totalBytes, 3 * expected.length);
      if (round % 5 === 0) images.push(image(returned));
    }
    for (const key of expected) {
      same(returned.index * 16 + returned.ordinal, large * 16 + key);
      returned.shift();
    }
    expected = [];
    for (const { image: taken, expected: bytes } of images) expect(finish(taken).equals(bytes)).toBe(true);
  });
});

describe('live counts', () => {
  it('need memory only for pages with live entries, however far apart', () => {
    const live = new LiveCounts();
    for (let i = 0; i < 50; i++) live.add(1 + i * 1_000_000_007);
    live.add(1);
    expect(live.count(1)).toBe(2);
    expect([...live.list(0, Number.MAX_SAFE_INTEGER)]).toEqual(
      Array.from({ length: 50 }, (_, i) => 1 + i * 1_000_000_007),
    );
    expect(live.has(2, 1_000_000_007)).toBe(false);
    expect(live.has(2, 1_000_000_008)).toBe(true);
    live.remove(1);
    expect(live.has(0, 1)).toBe(true);
    live.remove(1);
    expect(live.has(0, 1)).toBe(false);
    for (let i = 1; i < 50; i++) live.remove(1 + i * 1_000_000_007);
    expect([...live.list(0, Number.MAX_SAFE_INTEGER)]).toEqual([]);
    expect(() => live.remove(1)).toThrow('no live message');
  });

  it('answer for any range', () => {
    const live = new LiveCounts();
    const entries = [1, 255, 256, 257, 511, 512, 1000, 5000];
    for (const index of entries) live.add(index);
    for (const first of [0, 1, 2, 256, 300, 1001])
      for (const last of [0, 1, 255, 512, 999, 1000, 4999, 6000]) {
        const within = entries.filter((index) => index >= first && index <= last);
        expect([...live.list(first, last)]).toEqual(within);
        expect(live.has(first, last)).toBe(within.length > 0);
      }
  });
});

describe('expirations', () => {
  it('copy a full chunk rarely when an old message leaves and comes again', () => {
    const expirations = new Expirations();
    for (let index = 1; index <= 4_096; index++) expirations.add(index, 0, 1);
    const copies = vi.spyOn(Uint32Array.prototype, 'set');
    for (let due = 2; due <= 20; due++) expirations.set(1, 0, due);
    const { length } = copies.mock.calls;
    copies.mockRestore();
    expect([length <= 4_096, expirations.due(1, 0), expirations.length]).toEqual([true, 20, 4_096]);
  });

  it('behave like a map, with removals at the front, behind a row that stays, and anywhere, and unchanged images', () => {
    const random = randomFrom(11);
    const expirations = new Expirations();
    const known = new Map<string, number>();
    const held: (readonly [index: number, ordinal: number])[] = [];
    const images: { readonly image: Sections; readonly expected: Buffer }[] = [];
    let [index, ordinal] = [2 ** 32 - 20, 0];
    const add = () => {
      if (random(3) === 0) [index, ordinal] = [index + 1 + random(3), 0];
      else ordinal++;
      const due = 2 ** 41 + random(1e9);
      expirations.add(index, ordinal, due);
      known.set(`${index}.${ordinal}`, due);
      held.push([index, ordinal]);
    };
    for (let round = 0; round < 200; round++) {
      for (let count = random(4) === 0 ? random(9_000) : random(100); count > 0; count--) add();
      const from = random(3) === 0 ? Math.min(1 + random(3), held.length) : 0;
      const gone = random(10) === 0 ? held.length : random(Math.min(held.length + 1, 6_000));
      const isSparse = random(4) === 0;
      if (round % 5 === 0) images.push(image(expirations));
      const leaving = isSparse ? held.filter(() => random(3) > 0) : held.slice(from, from + gone);
      for (const [i, o] of leaving) {
        if (!isSparse) same(expirations.due(i, o), known.get(`${i}.${o}`));
        expirations.remove(i, o);
        known.delete(`${i}.${o}`);
      }
      const left = held.filter(([i, o]) => known.has(`${i}.${o}`));
      held.splice(0, held.length, ...left);
      same(expirations.length, known.size);
      for (let probes = 20; probes > 0 && held.length > 0; probes--) {
        const [i, o] = held[random(held.length)]!;
        same(expirations.due(i, o), known.get(`${i}.${o}`));
        same(expirations.due(i, o + 1), known.get(`${i}.${o + 1}`) ?? Number.POSITIVE_INFINITY);
        expirations.remove(i - 1, 0xffff);
      }
      for (const [i, o] of leaving.slice(0, 20)) same(expirations.due(i, o), Number.POSITIVE_INFINITY);
    }
    const bytes = bytesOf((sections) => expirations.capture(sections));
    const copy = new Expirations();
    atOnce(copy.restore(new ByteReader(bytes)));
    expect(bytesOf((sections) => copy.capture(sections)).equals(bytes)).toBe(true);
    expect([copy.length, held.length]).toEqual([known.size, known.size]);
    for (const [i, o] of held) same(copy.due(i, o), known.get(`${i}.${o}`));
    for (const { image, expected } of images) expect(finish(image).equals(expected)).toBe(true);
  });
});

describe('deduplication ids', () => {
  const keyOf = (id: number): Buffer => {
    const key = Buffer.alloc(16);
    const random = randomFrom(id);
    for (let at = 0; at < 16; at += 4) key.writeUInt32LE(random(0x1_0000_0000), at);
    return key;
  };

  it('are found while they count, through growth, splits and removals', () => {
    const random = randomFrom(7);
    const window = 5_000;
    let repeats = new Repeats();
    const model = new Map<number, { readonly until: number; readonly index: number }>();
    let now = 1_000;
    for (let index = 1; index <= 60_000; index++) {
      if (random(50) === 0) now += random(300);
      repeats.forget(now, window);
      const id = random(30_000);
      const known = model.get(id);
      const isRepeat = known !== undefined && known.until > now;
      same(repeats.has(keyOf(id)), isRepeat);
      if (isRepeat) same(repeats.index, known.index);
      else {
        repeats.add(keyOf(id), large + index, index % 7, now);
        model.set(id, { until: Math.ceil(now / 1000) * 1000 + window, index: large + index });
      }
      if (index % 20_000 > 0) continue;
      const bytes = bytesOf((sections) => repeats.capture(sections));
      const copy = new Repeats();
      atOnce(copy.restore(new ByteReader(bytes)));
      same(copy.length, [...model.values()].filter(({ until }) => until > now).length);
      expect(bytesOf((sections) => copy.capture(sections)).equals(bytes)).toBe(true);
      const { image: later, expected } = image(repeats);
      for (let more = 0; more < 9_000; more++) repeats.add(keyOf(1e6 + index + more), index, 0, now);
      expect(finish(later).equals(expected)).toBe(true);
      repeats = copy;
    }
    repeats.forget(now + 2 * window, window);
    expect([repeats.length, repeats.has(keyOf(1))]).toEqual([0, false]);
  });
});

it('expirations can be set for messages between others', () => {
  const random = randomFrom(12);
  const expirations = new Expirations();
  const known = new Map<number, number>();
  const images: { readonly image: Sections; readonly expected: Buffer }[] = [];
  for (let step = 0; step < 40_000; step++) {
    const id = random(20_000);
    const [index, ordinal] = [large + Math.floor(id / 4), id % 4];
    if (step % 8_000 === 0) images.push(image(expirations));
    if (random(step < 20_000 ? 4 : 2) > 0) {
      const due = 2 ** 41 + random(1e9);
      expirations.set(index, ordinal, due);
      known.set(id, due);
    } else {
      expirations.remove(index, ordinal);
      known.delete(id);
    }
    same(expirations.due(index, ordinal), known.get(id) ?? Number.POSITIVE_INFINITY);
  }
  same(expirations.length, known.size);
  for (let id = 0; id < 20_000; id++)
    same(expirations.due(large + Math.floor(id / 4), id % 4), known.get(id) ?? Number.POSITIVE_INFINITY);
  const inOrder = new Expirations();
  for (const [id, due] of [...known].sort(([a], [b]) => a - b)) inOrder.add(large + Math.floor(id / 4), id % 4, due);
  const bytes = bytesOf((sections) => inOrder.capture(sections));
  expect(bytesOf((sections) => expirations.capture(sections)).equals(bytes)).toBe(true);
  for (const { image, expected } of images) expect(finish(image).equals(expected)).toBe(true);
});

describe('a schedule', () => {
  const inOrder = (a: ScheduledRow, b: ScheduledRow) => a.time - b.time || a.index - b.index || a.ordinal - b.ordinal;

  /** `toEqual` would take most of the time. */
  const textOf = (rows: Iterable<ScheduledRow>) => JSON.stringify([...rows]);

  it.each<[what: string, timeOf: (i: number, random: (bound: number) => number) => number]>([
    ['ascending', (i) => i],
    ['descending', (i) => 12_000 - i],
    ['random', (_, random) => random(10_000)],
    ['far apart', (_, random) => random(1_000) * 1e8],
  ])('keeps rows in order, whose times come %s', (_, timeOf) => {
    for (const hasHistories of [false, true]) {
      const random = randomFrom(3);
      const schedule = new Schedule(hasHistories);
      let rows: ScheduledRow[] = [];
      for (let i = 0; i < 12_000; i++) {
        const further = hasHistories ? { history: i, standing: i % 9 } : { history: 0, standing: 0 };
        const row = { time: 1e12 + timeOf(i, random), index: large + i, ordinal: i % 3, value: i, ...further };
        rows.push(row);
        schedule.push(row.time, row.index, row.ordinal, row.value, row.history, row.standing);
      }
      rows.sort(inOrder);
      same(textOf(schedule.rows()), textOf(rows));
      const middle = rows[5_432]!.time;
      const until = rows.filter(({ time }) => time <= middle).length;
      same(schedule.countUntil(middle), until);
      same(schedule.timeAfter(middle), rows[until]!.time);
      same(schedule.timeAfter(rows.at(-1)!.time), Number.POSITIVE_INFINITY);

      const { image: later, expected } = image(schedule);
      const chosen = rows.filter(() => random(4) > 0);
      for (const { time, index, ordinal } of chosen) same(schedule.remove(time, index, ordinal), true);
      same(schedule.remove(middle, 1, 1), false);
      const gone = new Set(chosen);
      rows = rows.filter((row) => !gone.has(row));
      for (const row of rows.splice(0, 500)) {
        same(schedule.time, row.time);
        same(textOf([schedule.first]), textOf([row]));
        same(schedule.index + schedule.ordinal + schedule.value, row.index + row.ordinal + row.value);
        schedule.shift();
      }
      same(textOf(schedule.rows()), textOf(rows));
      expect(finish(later).equals(expected)).toBe(true);

      const copy = new Schedule(hasHistories);
      const visited: ScheduledRow[] = [];
      const bytes = bytesOf((sections) => schedule.capture(sections));
      atOnce(copy.restore(new ByteReader(bytes), (row) => visited.push(row)));
      same(textOf(visited), textOf(rows));
      expect(bytesOf((sections) => copy.capture(sections)).equals(bytes)).toBe(true);
      for (const row of rows) same(schedule.remove(row.time, row.index, row.ordinal), true);
      same(schedule.time, Number.POSITIVE_INFINITY);
    }
  });

  it('can write only the references of its messages', () => {
    const schedule = new Schedule(false);
    schedule.push(5, large, 3, 77);
    const reader = written((sections) => schedule.captureReferences(sections));
    reader.reference();
    expect([reader.index, reader.ordinal, reader.bytes]).toEqual([large, 3, 77]);
  });
});

describe('the elements of a list', () => {
  it('take little memory when single ones are added to a long list and cut off', () => {
    const [list, element] = [
      new Elements(),
      { index: 1, ordinal: 0, bytes: 0, history: 0, standing: 0, hashLow: 1, hashHigh: 0 },
    ];
    for (let left = 5_000; left > 0; left--) list.add(element);
    const before = process.memoryUsage().arrayBuffers;
    const parts = Array.from({ length: 10_000 }, () => {
      list.add(element, true);
      return list.cut(true, 1);
    });
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(1_000 * parts.length);
  });

  it.each([
    ['one of 1,000', (at: number) => at % 1_000 === 0],
    ['257 and 1 of 1,024 in turn', (at: number) => at % 2_048 < 257 || at % 2_048 === 1_500],
  ])('stay in few chunks when removals leave %s', (_, stays) => {
    const list = new Elements();
    const positions = Array.from({ length: 100_000 }, (_, at) => at);
    for (const at of positions)
      list.add({ index: 1 + at, ordinal: 0, bytes: 0, history: 0, standing: 0, hashLow: 1, hashHigh: 0 });
    list.remove(
      positions.filter((at) => !stays(at)),
      () => {},
    );
    let chunks = 0;
    expect(
      Array.from(
        list.places(() => ++chunks > 0),
        ({ index }) => index - 1,
      ),
    ).toEqual(positions.filter(stays));
    expect(chunks).toBeLessThanOrEqual(1 + list.length / 256);
  });

  const random = randomFrom(23);
  const sideOf = (rows: Element[], fromFront: boolean) => (fromFront ? rows : rows.toReversed());
  const newRow = (hashLow = random(3)): Element => ({
    ...{ index: 1 + random(2) * large + random(3_000), ordinal: random(2) * 0xffff, bytes: random(3) },
    ...{ history: random(2 ** 32), standing: random(2 ** 32), hashLow, hashHigh: hashLow && random(2) },
  });

  function rowsOf(elements: Elements, fromFront = true, skip = 0, count = elements.length): Element[] {
    const rows: Element[] = [];
    elements.each(fromFront, skip, count, (row) => rows.push(row));
    return rows;
  }

  /** `expect` alone would take most of the time. */
  function same(actual: unknown, expected: unknown): void {
    if (JSON.stringify(actual) !== JSON.stringify(expected)) expect(actual).toEqual(expected);
  }

  function check(elements: Elements, rows: Element[]): void {
    same(rowsOf(elements), rows);
    const [bytes, unhashed] = [rows.reduce((sum, row) => sum + row.bytes, 0), rows.filter((row) => row.hashLow === 0)];
    expect([elements.length, elements.totalBytes, elements.unhashed]).toEqual([rows.length, bytes, unhashed.length]);
  }

  /** Makes the same change to both. */
  function change(elements: Elements, rows: Element[]): void {
    const [dice, atFront] = [rows.length === 0 ? 0 : random(8), random(2) === 0];
    const count = Math.min(rows.length, random(random(2) === 0 ? 5 : 2_500));
    if (dice < 3)
      for (const row of Array.from({ length: rows.length < 3_000 ? 1 + 2 * count + random(200) : 2 }, () => newRow())) {
        elements.add(row, atFront);
        rows[atFront ? 'unshift' : 'push'](row);
      }
    else if (dice === 3)
      for (let left = count; left > 0; left--) same(elements.take(atFront), atFront ? rows.shift() : rows.pop());
    else if (dice === 4) check(elements.cut(atFront, count), rows.splice(atFront ? 0 : rows.length - count, count));
    else if (dice === 5) {
      const [first, share] = [random(rows.length), [1, 9, 10][random(3)]!];
      const positions = [...rows.keys()].slice(first, first + count).filter(() => random(10) < share);
      const removed: Element[] = [];
      elements.remove(positions, (row) => removed.push(row));
      same(
        removed.reverse(),
        positions.reverse().flatMap((at) => rows.splice(at, 1)),
      );
    } else if (dice === 6) {
      const { index, ordinal } = rows[random(2 * rows.length)] ?? newRow();
      const at = rows.findIndex((row) => row.index === index && row.ordinal === ordinal);
      same(elements.pick(index, ordinal), at < 0 ? null : rows.splice(at, 1)[0]);
    } else {
      const wanted = rows.filter((row) => row.hashLow === 0 && row.bytes === 1).slice(0, count);
      elements.eachUnhashed(new Set([1]), (row) => {
        const twin = wanted.shift();
        if (twin === undefined) return false;
        same(row, twin);
        twin.hashLow = row.hashLow = random(3);
        if (row.hashLow > 0) twin.hashHigh = row.hashHigh = random(2);
        return true;
      });
      expect(wanted).toEqual([]);
    }
  }

  function look(elements: Elements, rows: Element[]): void {
    const [fromFront, skip, count] = [random(2) === 0, random(rows.length + 2), random(rows.length + 2)];
    const side = sideOf(rows, fromFront);
    same(rowsOf(elements, fromFront, skip, count), side.slice(skip, skip + count));
    const [found, foundMax, skipped] = [[] as number[], 1 + random(200), random(3)];
    const seen = elements.search(fromFront, [1, 2, 1], skipped, count, (distance) => found.push(distance) < foundMax);
    const matches = side
      .slice(0, count)
      .flatMap((row, at) => (row.bytes === 1 && row.hashLow === 2 && row.hashHigh === 1 ? at : []))
      .slice(skipped);
    same([found, seen - 1], [matches.slice(0, foundMax), matches[foundMax - 1] ?? Math.min(count, rows.length) - 1]);
    same(
      Array.from(elements.places(), ({ index }) => index),
      rows.map(({ index }) => index),
    );
  }

  it('sort returned messages by places that begin again, and their images do not change', () => {
    const [elements, behind] = [new Elements(), Array.from({ length: 1_500 }, () => newRow())];
    for (const row of behind) elements.add(row);
    const placeOf = (at: number) => ((2 ** 32 - 1_000 + at) % (2 ** 32 - 1)) + 1;
    const placed = Array.from({ length: 3_000 }, (_, at) => ({ ...newRow(0), hashHigh: placeOf(at) }));
    for (const left = [...placed]; left.length > 0;) {
      const pending = image(elements);
      for (let count = 0; count < 500; count++) elements.insert(left.splice(random(left.length), 1)[0]!);
      expect(finish(pending.image).equals(pending.expected)).toBe(true);
    }
    check(elements, [...placed, ...behind]);
    const pending = image(elements);
    elements.forgetPlaces();
    expect(finish(pending.image).equals(pending.expected)).toBe(true);
    check(elements, [...placed.map((row) => ({ ...row, hashHigh: 0 })), ...behind]);
  });

  it('behave like an array over several chunks, and their images do not change', () => {
    const [elements, rows] = [new Elements(), [] as Element[]];
    let [lengthMax, before, pending] = [0, [] as Element[], image(elements)];
    for (let step = 0; step < 150; step++) {
      change(elements, rows);
      lengthMax = Math.max(lengthMax, rows.length);
      if (random(4) > 0) continue;
      check(elements, rows);
      look(elements, rows);
      expect(finish(pending.image).equals(pending.expected)).toBe(true);
      const [restored, live] = [new Elements(), new LiveCounts()];
      atOnce(restored.restore(new ByteReader(pending.expected), live));
      check(restored, before);
      expect(live.sum(1, 3_000) + live.sum(large, large + 3_000)).toBe(before.length);
      [before, pending] = [rowsOf(elements), image(elements)];
    }
    expect(lengthMax).toBeGreaterThan(4_096);
  });
});

it('copies of one message keep their order through a snapshot, among returned and among scheduled ones', () => {
  const [returned, schedule] = [new Returned(), new Schedule(true)];
  for (const history of [1, 2, 3]) {
    returned.push(5, 0, 10, history, 0);
    schedule.push(100, 5, 0, 10, history);
  }
  const [otherReturned, otherSchedule] = [new Returned(), new Schedule(true)];
  atOnce(otherReturned.restore(new ByteReader(image(returned).expected), new LiveCounts()));
  atOnce(otherSchedule.restore(new ByteReader(image(schedule).expected), () => {}));
  expect(image(otherReturned).expected).toEqual(image(returned).expected);
  expect([...otherSchedule.rows()]).toEqual([...schedule.rows()]);
});
