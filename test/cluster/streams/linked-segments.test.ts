// Segments of format 2, from the golden files: what they give to readers and to other nodes, and what damage does to them.

import { expect, it } from 'vitest';
import { Encryption } from '../../../cluster/encryption/encryption.ts';
import type { StreamRecord } from '../../../cluster/streams/api.ts';
import type { SegmentId } from '../../../cluster/streams/segment-format.ts';
import { Segments, segmentsFolder } from '../../../cluster/streams/segments.ts';
import { readFolder } from '../../golden/folders.ts';
import { busy, busyBytes, group, linksFolder, quiet, quietBytes } from '../../golden/links-scene.ts';
import { createMemoryClock } from '../../support/memory-clock.ts';
import { createMemoryDisk, type MemoryDisk } from '../../support/memory-disk.ts';
import { createMemoryRandom } from '../../support/memory-random.ts';
import { bodyOf } from '../../support/stream-cluster.ts';

const golden = readFolder(linksFolder);
const ids = [1, 2, 3].map((range) => ({ group, range }));
const first = ids[0]!;
const clock = { ...createMemoryClock(), now: () => 0, nextTurn: queueMicrotask };

async function opened(files = golden, encryption?: Encryption) {
  const disk = createMemoryDisk();
  for (const [name, bytes] of files) disk.put(`${segmentsFolder}/${name}`, bytes);
  const damaged: string[] = [];
  const segments = new Segments({
    disk,
    clock,
    readsMax: 2,
    damaged: (_id, { message }) => damaged.push(message),
    encryption,
  });
  await segments.start();
  return { disk, segments, damaged };
}

const plain = ({ offset, time, message: { before, payload, flags, keyStart, bodyStart, bodyEnd } }: StreamRecord) => ({
  ...{ offset, time, flags, head: payload.toString('hex', keyStart, bodyStart) },
  body: Buffer.concat([...before, payload.subarray(bodyStart, bodyEnd)]).toString('latin1'),
});
const recordsOf = async (segments: Segments, id: SegmentId, uid: number, from = 0) =>
  (await segments.read(id, uid, from, 0, 1e9))?.map(plain) ?? null;

it('have the records of both streams, from any offset on', async () => {
  const { segments } = await opened();
  for (const [uid, count, bytesOf] of [
    [busy, 271, busyBytes],
    [quiet, 6, () => quietBytes],
  ] as const) {
    const records = (await Promise.all(ids.map((id) => recordsOf(segments, id, uid)))).flat();
    const expected = Array.from({ length: count }, (_, at) => [at, bodyOf(at, bytesOf(at)).toString('latin1')]);
    expect(records.map((record) => [record!.offset, record!.body])).toEqual(expected);
  }
  expect(await recordsOf(segments, first, busy, 33)).toEqual((await recordsOf(segments, first, busy))!.slice(33));
});

it.each([777, 100_000, 1 << 20])(
  'reach another node in format 1, in pieces of %i bytes, also across a restart',
  async (length) => {
    let { segments: holder } = await opened();
    const { segments, disk } = await opened(new Map());
    let pieces = 0;
    const next = async (at: number) => {
      if (++pieces === 3) holder = (await opened()).segments;
      return (await holder.bytes(first, at, length))!;
    };
    await segments.receive(
      first,
      next,
      (block) => block.check(),
      () => {},
    );
    expect(disk.paths().map(({ path }) => disk.contents(path).readUInt16LE(4))).toEqual([1]);
    for (const uid of [busy, quiet])
      expect(await recordsOf(segments, first, uid)).toEqual(await recordsOf(holder, first, uid));
  },
);

it('read a large record once for all pieces that another node asks for', async () => {
  const { segments, disk } = await opened();
  let at = 0;
  for (let bytes = 1; bytes > 0; at += bytes) bytes = (await segments.bytes(first, at, 10_000))!.length;
  // The large record alone is 30 pieces.
  expect(at).toBeGreaterThan(370_000);
  expect(disk.counts.read).toBeLessThan(30);
});

it('never give other records because of a changed byte', async () => {
  const expected = await recordsOf((await opened()).segments, first, busy);
  const own = new Map([...golden].filter(([name]) => name.startsWith(`${group}-1.`)));
  const firstLink = [...own.keys()].find((name) => name.includes('.1.'))!;
  const record = own.get(firstLink)!.indexOf(bodyOf(3, 1_000));
  // The end of the record in parts, which is alone in its block.
  const lastLink = [...own.keys()].find((name) => name.includes('-1.3.'))!;
  const alone = own.get(lastLink)!.indexOf(bodyOf(70, 300_000).subarray(-37_856));
  expect(Math.min(record, alone)).toBeGreaterThan(40);
  const index = own.get(`${group}-1.range`)!.length;
  const places = [
    ...Array.from({ length: 60 }, (_, at) => [firstLink, record - 40 + at] as const),
    ...Array.from({ length: 60 }, (_, at) => [lastLink, alone - 40 + at] as const),
    ...Array.from({ length: 60 }, (_, at) => [`${group}-1.range`, index - 1 - 7 * at] as const),
  ];
  let found = 0;
  for (const [name, at] of places)
    for (const mask of [0x01, 0x80]) {
      const { disk, segments, damaged } = await opened(own);
      disk.corrupt(`${segmentsFolder}/${name}`, at, mask);
      const records = await recordsOf(segments, first, busy);
      if (records !== null) expect(records).toEqual(expected);
      found += damaged.length;
    }
  expect(found).toBeGreaterThan(280);
});

it('keep their links while they are set aside, or still read', async () => {
  const { disk, segments, damaged } = await opened();
  const [second, third] = [ids[1]!, ids[2]!];
  const link = disk.paths().find(({ path }) => path.includes(`${group}-1.1.`))!;
  disk.put(link.path, null);
  expect([await recordsOf(segments, first, busy), damaged]).toEqual([
    null,
    ['a log file that contains records of the segment is missing'],
  ]);
  await segments.eachBlock(second, async () => {
    await segments.write(second, async () => {});
    expect([...segments.spentLinks()]).toEqual([]);
  });
  await segments.remove(third);
  expect([...segments.spentLinks()]).toEqual([second, third]);
  await segments.removeSetAside(first);
  for (const id of [...segments.spentLinks()]) await segments.removeLinks(id);
  expect(disk.paths().map(({ path }) => path)).toEqual([`${segmentsFolder}/${group}-2.range`]);
});

it('count as not encrypted until their links are gone, and get no new ones', async () => {
  const encryption = new Encryption(Buffer.alloc(32, 7), true, createMemoryRandom(7));
  const { segments, disk } = await opened(golden, encryption);
  for (const id of ids) await segments.write(id, async () => {});
  expect(segments.outdatedFiles).toBe(3);
  const restarted = new Segments({
    disk,
    clock,
    encryption,
    readsMax: 2,
    damaged: () => {},
  });
  await restarted.start();
  expect([await restarted.findOutdated(() => true), restarted.outdatedFiles]).toEqual([null, 3]);
  for (const id of ids) await segments.removeLinks(id);
  expect([segments.outdatedFiles, segments.mayLink(first)]).toEqual([0, false]);
});

it('lose the links that a crash has left after they were rewritten', async () => {
  const { segments: earlier, disk } = await opened();
  await earlier.write(first, async () => {});
  const { segments } = await opened(
    new Map(disk.paths().map(({ path }) => [path.split('/').pop()!, disk.contents(path)])),
  );
  for (const id of ids) await segments.measureLinks(id);
  expect([...segments.spentLinks()]).toEqual([first]);
});

it('have their links after a power loss in the moment in which they get their name', async () => {
  const outcomes = new Set<string>();
  for (let seed = 1; seed <= 30; seed++) {
    const { segments, disk } = await opened(new Map());
    disk.put('streams/log/1.log', Buffer.alloc(10));
    await new Promise<void>((resolve) => {
      disk.watch = (operation, _path, phase) => {
        if (operation === 'rename' && phase === 'after') resolve(disk.crash(createMemoryRandom(seed)));
      };
      void segments.write(first, async () => {}, [{ path: 'log/1.log', key: '1-1', bytes: 10 }]);
    });
    const names = disk.paths().flatMap(({ path }) => /ranges\/.*\.(range|log)$/.exec(path)?.[1] ?? []);
    outcomes.add(names.sort().join(' '));
  }
  expect(outcomes).toEqual(new Set(['log', 'log range']));
});

it('give the same records while and after their links are packed, whenever the power fails', async () => {
  const expected = await recordsOf((await opened()).segments, first, busy);
  const namesOn = (disk: MemoryDisk) => disk.paths().flatMap(({ path }) => /3-1\.(\d\..*)/.exec(path)?.[1] ?? []);
  for (let step = 1, isDone = false; !isDone; step++) {
    const { segments, disk } = await opened();
    let left = step;
    await new Promise<void>((resolve) => {
      disk.watch = (operation) => void (operation !== 'read' && --left === 0 && resolve(disk.halt()));
      const packAll = async () => {
        for (const link of [1, 2, 3])
          await segments.pack([{ id: first, link }], async () =>
            expect(await recordsOf(segments, first, busy)).toEqual(expected),
          );
        isDone = true;
      };
      void packAll().then(resolve);
    });
    disk.watch = null;
    disk.crash(createMemoryRandom(step));
    const restarted = new Segments({ disk, clock, readsMax: 2, damaged: () => {} });
    await restarted.start();
    expect(await recordsOf(restarted, first, busy), `step ${step}`).toEqual(expected);
    expect(namesOn(disk)).toHaveLength(3);
    if (isDone) expect(namesOn(disk).sort()).toEqual(['1.packed', '2.packed', '3.packed']);
  }
});

it('never take the file of a link for an encrypted one, whatever it begins with', async () => {
  const encryption = new Encryption(Buffer.alloc(32, 7), true, createMemoryRandom(7));
  const { segments, disk } = await opened(golden, encryption);
  const other = { group, range: 9 };
  await segments.write(other, async () => {});
  const mark = disk.contents(`${segmentsFolder}/${group}-9.range`).subarray(0, 64);
  for (const { path } of disk.paths()) if (path.includes(`${group}-1.1.`)) disk.patch(path, 0, mark);
  expect(await recordsOf(segments, first, busy)).toEqual(await recordsOf((await opened()).segments, first, busy));
});
