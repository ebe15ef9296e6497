// Format 1 of segments, byte for byte: files of released versions must be read for ever. And segments on a disk that fails, is damaged or loses power.

import { expect, it, vi } from 'vitest';
import { Encryption } from '../../../cluster/encryption/encryption.ts';
import type { StreamRecord } from '../../../cluster/index.ts';
import { BlockWriter, encodeEnd, encodeHeader, readBlock } from '../../../cluster/streams/segment-format.ts';
import { Segments, segmentsFolder } from '../../../cluster/streams/segments.ts';
import { createMemoryClock } from '../../support/memory-clock.ts';
import { createMemoryDisk } from '../../support/memory-disk.ts';
import { createMemoryRandom } from '../../support/memory-random.ts';

/** Exchange 'x', routing key 'k', no properties. */
const head = Buffer.from('01780 16b 0000'.replaceAll(' ', ''), 'hex');
const message = (text: string, before: readonly Buffer[] = []) => {
  const payload = Buffer.concat([Buffer.from('..'), head, Buffer.from(text), Buffer.from('..')]);
  const at = { keyStart: 2, propertiesStart: 6, bodyStart: 8, bodyEnd: payload.length - 2 };
  return { payload, flags: 1, ...at, before };
};
const textOf = ({ offset, time, message: { payload, bodyStart, bodyEnd, before } }: StreamRecord) =>
  `${offset}@${time} ${Buffer.concat([...before, payload.subarray(bodyStart, bodyEnd)])}`;

it('has the layout that is documented, with the head of a batch of Kafka', () => {
  const blocks = new BlockWriter(64);
  blocks.begin(7, 2 ** 33);
  blocks.add(message('abc'), 1_700_000_000_000);
  blocks.add(message('f', [Buffer.from('de')]), 1_700_000_000_005);
  blocks.endBlock();
  const block = Buffer.concat(blocks.take());
  expect(block.toString('hex').replace(/(.{64})/g, '$1\n')).toMatchInlineSnapshot(`
    "00000002000000000000006bffffffff40b836784d0000000000010000018bcf
    e568000000018bcfe56805ffffffffffffffffffffffffffff000000021d0000
    00000000000400010002000000000000000178016b00006162631d0000000500
    000004000100020000000200000064650178016b000066"
  `);
  expect(encodeHeader({ group: 18, range: 3 }).toString('hex')).toMatchInlineSnapshot(
    `"575345470100000012000000030000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000e1ce12b3"`,
  );
  expect(encodeEnd(blocks.rows, blocks.bytes, { group: 18, range: 3 }).toString('hex')).toMatchInlineSnapshot(
    `"070000000200000000000000020000000568e5cf8b0100004000000000000000770000004d7836b8b700000000000000010000008a48ddbb1200000003000000c1a43b5a57534547"`,
  );
  const records: StreamRecord[] = [];
  expect(readBlock(block, 0, 0, (record) => records.push(record))).toBe(block.length);
  expect(records.map(textOf)).toEqual(['8589934592@1700000000000 abc', '8589934593@1700000000005 def']);
  for (let at = 0; at < block.length; at++) {
    const damaged = Buffer.from(block);
    damaged[at]! ^= 0x10;
    // The epoch of a Kafka leader, which is not used here, and the first offset are outside of Kafka's checksum.
    const isOutside = at < 8 || (at >= 12 && at < 16);
    if (!isOutside) expect(() => readBlock(damaged, 0, 0, () => {}), `byte ${at}`).toThrow();
  }
});

it('is set aside when it is damaged, until a sound one takes its place; a lost file can be removed', async () => {
  const disk = createMemoryDisk();
  const damaged: string[] = [];
  const open = async () => {
    const segments = new Segments({
      disk: disk.mount(),
      clock: createMemoryClock(),
      readsMax: 2,
      damaged: (_, { message }) => damaged.push(message),
    });
    await segments.start();
    return segments;
  };
  const id = { group: 5, range: 1 };
  const write = (segments: Segments) =>
    segments.write(id, async ({ blocks }) => {
      blocks.begin(1, 0);
      blocks.add(message('abc'), 1);
    });
  const names = () => disk.paths().map(({ path }) => path.slice(segmentsFolder.length + 1));
  const first = await open();
  await write(first);
  disk.corrupt(`${segmentsFolder}/5-1.range`, 90);
  expect(await first.read(id, 1, 0, 0, 100)).toBeNull();
  expect(damaged).toHaveLength(1);
  expect(names()).toEqual(['5-1.range.damaged']);
  const second = await open();
  expect([second.has(id), ...second.setAside()]).toEqual([false, id]);
  await write(second);
  expect(names()).toEqual(['5-1.range']);
  disk.put(`${segmentsFolder}/5-1.range`, null);
  await second.remove(id);
  expect([second.has(id), ...second.setAside()]).toEqual([false]);
});

/** A disk with one small segment. `damaged`: the segments that were reported as such. */
async function oneSegment() {
  const disk = createMemoryDisk();
  const clock = createMemoryClock();
  const damaged: unknown[] = [];
  const segments = new Segments({ disk, clock, readsMax: 2, damaged: (id) => damaged.push(id) });
  const id = { group: 5, range: 1 };
  await segments.write(id, async ({ blocks }) => {
    blocks.begin(1, 0);
    blocks.add(message('abc'), 1);
  });
  return { disk, clock, segments, id, damaged };
}

it.each([
  [[900, 900], 1],
  [[300, 300, 300, 300], 3],
  [[2000, 900], 1],
  [[70, 2000, 900], 2],
])('gives a read of 1,000 kB from records of %j kB the first %i', async (sizes, count) => {
  const { segments } = await oneSegment();
  const id = { group: 5, range: 2 };
  await segments.write(id, async ({ blocks }) => {
    blocks.begin(1, 0);
    for (const size of sizes) blocks.add(message('x'.repeat(size * 1000)), 1);
  });
  expect(await segments.read(id, 1, 0, 0, 1_000_000).then((records) => records!.length)).toBe(count);
});

it('is removed only once the search for damage has read it', async () => {
  const { disk, clock, segments, id } = await oneSegment();
  let isThere = false;
  const scrubbing = segments.scrub(id, async () => {
    await segments.remove(id);
    isThere = segments.has(id);
  });
  await clock.run(10);
  await scrubbing;
  expect([isThere, disk.paths().length]).toEqual([true, 1]);
  await segments.remove(id);
  expect([segments.has(id), disk.paths().length]).toEqual([false, 0]);
});

it('counts as not encrypted until its file is deleted', async () => {
  const { disk, clock, id } = await oneSegment();
  const encryption = new Encryption(Buffer.alloc(32, 7), true, createMemoryRandom(7));
  const segments = new Segments({ disk, clock, encryption, readsMax: 2, damaged: () => {} });
  await segments.start();
  expect(await segments.findOutdated(() => true)).toMatchObject(id);
  const counts: (number | null)[] = [];
  const remove = disk.remove.bind(disk);
  disk.remove = (path) => {
    counts.push(segments.outdatedFiles);
    return remove(path);
  };
  await segments.remove(id);
  expect([...counts, segments.outdatedFiles]).toEqual([1, 0]);
});

it('counts as damaged if it cannot be opened past the cache, because its first block is unreadable', async () => {
  const { disk, clock, segments, id, damaged } = await oneSegment();
  // The file is open already, with its first block in the cache.
  await Promise.all([segments.eachBlock(id, () => {}), clock.run(10)]);
  disk.failNext('open', 'EIO');
  expect(await segments.scrub(id, () => {})).toBeNull();
  expect(damaged).toMatchObject([id]);
  expect(segments.has(id)).toBe(false);
});

it('counts as damaged if the disk cannot open it for a reader', async () => {
  const { disk, segments, id, damaged } = await oneSegment();
  disk.failNext('open', 'EIO');
  expect(await segments.read(id, 1, 0, 0, 1_000)).toBeNull();
  expect(damaged).toMatchObject([id]);
});

it('is closed again if its header cannot be read', async () => {
  const { disk, segments, id } = await oneSegment();
  disk.makeUnreadable(disk.paths()[0]!.path, 0, 1);
  const file = await disk.open(disk.paths()[0]!.path, 'read');
  const close = vi.spyOn(file, 'close');
  vi.spyOn(disk, 'open').mockResolvedValueOnce(file);
  expect(await segments.eachBlock(id, () => {})).toBeNull();
  expect(close).toHaveBeenCalledOnce();
});

it('survives a loss of power at any operation: a segment is there as a whole, or not at all', async () => {
  const random = createMemoryRandom(5);
  for (let stopAt = 1; stopAt < 30; stopAt++) {
    const disk = createMemoryDisk();
    const open = async () => {
      const segments = new Segments({ disk: disk.mount(), clock: createMemoryClock(), readsMax: 2, damaged: () => {} });
      await segments.start();
      return segments;
    };
    const first = await open();
    let left = stopAt;
    disk.watch = () => {
      if (--left === 0) disk.halt();
    };
    let isDurable = false;
    const writing = first.write({ group: 5, range: 1 }, async ({ blocks }) => {
      blocks.begin(1, 0);
      for (let i = 0; i < 500; i++) blocks.add(message(`record ${i}`), i);
    });
    void writing.then(() => {
      isDurable = true;
    });
    for (let turn = 0; turn < 200; turn++) await new Promise((resolve) => setImmediate(resolve));
    disk.crash(random);
    disk.calm();
    const second = await open();
    const records = await second.read({ group: 5, range: 1 }, 1, 498, 0, 100_000);
    if (isDurable || records !== null)
      expect(records?.map(textOf)).toEqual(['498@498 record 498', '499@499 record 499']);
    expect(disk.paths().filter(({ path }) => path.endsWith('.tmp'))).toEqual([]);
    if (records === null) expect(disk.paths().filter(({ path }) => path.startsWith(segmentsFolder))).toEqual([]);
  }
});
