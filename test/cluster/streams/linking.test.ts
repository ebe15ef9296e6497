// Busy streams stay in the log's files, by hard links: on whole nodes in one process, across restarts, damage, deletions, and disks that make no links.

import { afterEach, expect, test } from 'vitest';
import { defaultLimits, type RecordFormat } from '../../../cluster/index.ts';
import { since } from '../../../cluster/machine/versions.ts';
import type { LinkLimits } from '../../../cluster/options.ts';
import { segmentsFolder } from '../../../cluster/streams/segments.ts';
import { diskError } from '../../support/memory-disk.ts';
import {
  bodies,
  cluster,
  create,
  declare,
  publish,
  readAll,
  segmentsOn,
  within,
  withStreams,
} from '../../support/stream-cluster.ts';

afterEach(() => {
  for (const row of cluster.nodes) expect(row.fatal, `node ${row.node}`).toBeNull();
});

const rangeBytesMax = 400_000;
const fileBytesMax = 200_000;
const recordBytes = 20_000;
const versions = { ...withStreams, streams: { ...withStreams.streams, rangeBytesMax } };

/** Each record has a key of its own, so compaction writes all of them again. */
const recordFormat: RecordFormat = {
  read: ({ offset, message: { bodyStart, bodyEnd } }) => [
    { offset, key: `${offset}`, isTombstone: false, content: null, bytes: bodyEnd - bodyStart },
  ],
  join: () => expect.unreachable('there are no batches'),
  eachTime: ({ offset, time }, visit) => visit(offset, time),
};
const compactedAfter = (milliseconds: number) => ({ 'x-compact-after': milliseconds, 'x-tombstone-age': 0 });

function start(
  nodes: number,
  { groupsPerNode = 1, links = {} as Partial<LinkLimits>, known = versions, seed = 1 } = {},
) {
  const { streams } = defaultLimits;
  const log = { ...streams.log, fileBytesMax, keptBytesMax: 0, cacheBytesMax: 50_000, spareBytes: 1024 };
  const linking = {
    ...streams.links,
    bytesMin: 50_000,
    bytesPerSecondMin: 0,
    slackBytes: 2 * fileBytesMax,
    freeBytesMin: 2_000_000,
    ...links,
  };
  const compaction = { ...streams.compaction, rangeBytesMax };
  create(nodes, seed, { streams: { ...streams, groupsPerNode, log, links: linking, compaction } }, known);
  cluster.properties = { recordFormat };
  return cluster.start();
}

const filesOn = (node: number, ending: string) => segmentsOn(node).filter(({ path }) => path.endsWith(ending));
const copiedBytes = (node: number) => filesOn(node, '.range').reduce((sum, { bytes }) => sum + bytes, 0);
const eventsOf = (node: number, text: RegExp) => cluster.node(node).logs.filter(({ event }) => text.test(event));

async function restartAll(): Promise<void> {
  for (const { node } of cluster.nodes) cluster.crash(node);
  for (const { node } of cluster.nodes) await cluster.restart(node);
  await within(() => cluster.nodes.every((row) => row.cluster.isReady), 'the cluster is back');
}

async function remove({ uid }: { uid: number }): Promise<void> {
  void cluster.node(1).cluster.changeMetadata({ kind: 'deleteQueue', uid }, () => {});
  await cluster.clock.run(2_000);
}

/** Each of the streams gets `each` records in turn, until all have `records`. */
async function alternate(
  streams: readonly { group: number; uid: number }[],
  records: number,
  each: number,
  bytes = recordBytes,
) {
  for (let next = 0; next < records; next += each)
    for (const stream of streams) await publish(1, stream, next, next + each, bytes);
  await cluster.clock.run(1_000);
}

test('a busy stream is written once, and a quiet one beside it is copied', async () => {
  await start(1);
  const [busy, quiet] = [await declare(1, 'busy'), await declare(1, 'quiet')];
  for (let round = 0; round < 20; round++) {
    await publish(1, busy, 10 * round, 10 * round + 10, recordBytes);
    await publish(1, quiet, round, round + 1);
  }
  await restartAll();
  expect(filesOn(1, '.range').length).toBeGreaterThanOrEqual(8);
  expect(copiedBytes(1)).toBeLessThan(20_000);
  expect(await readAll(1, busy)).toEqual(bodies(0, 200, recordBytes));
  for (const { path } of filesOn(1, '.log')) cluster.node(1).disk.makeUnreadable(path, 0, 1_000);
  expect(await readAll(1, quiet)).toEqual(bodies(0, 20));
});

test('records in parts are linked too', async () => {
  // Parts are larger than the files here, and leave others nearly empty.
  await start(1, { links: { slackBytes: 1e9 } });
  const stream = await declare(1, 's');
  await alternate([stream], 5, 1, 550_000);
  await restartAll();
  expect([filesOn(1, '.range').length, copiedBytes(1) < 2_000]).toEqual([5, true]);
  expect(await readAll(1, stream)).toEqual(bodies(0, 5, 550_000));
});

test('the log overwrites no linked file, also none that an earlier process has linked', async () => {
  await start(1);
  const stream = await declare(1, 's');
  for (let round = 0; round < 6; round++) {
    await publish(1, stream, 25 * round, 25 * round + 25, recordBytes);
    await cluster.clock.run(200);
    await restartAll();
  }
  await cluster.clock.run(3_000);
  await publish(1, stream, 150, 250, recordBytes);
  expect(await readAll(1, stream)).toEqual(bodies(0, 250, recordBytes));
  expect(filesOn(1, '.log').length).toBeGreaterThan(6);
  expect(eventsOf(1, /damaged/)).toEqual([]);
});

test.each([
  ['small batches that alternate', () => start(1), 1],
  ['all streams if links are turned off', () => start(1, { links: { bytesMin: 0 } }), 20],
  ['all streams while the log is slow', () => start(1, { links: { bytesPerSecondMin: 1e10 } }), 20],
  ['all streams while the disk has little room', () => start(1, { links: { freeBytesMin: 2 ** 41 } }), 20],
  [
    'all streams until the upgrade is final',
    () => {
      const before = <T>(list: readonly T[]) => list.slice(0, since.linkedSegments - 1);
      return start(1, { known: { ...versions, shard: before(versions.shard), metadata: before(versions.metadata) } });
    },
    20,
  ],
])('copies %s', async (_, begin, each) => {
  await begin();
  await alternate([await declare(1, 'a'), await declare(1, 'b')], 40, each);
  expect(copiedBytes(1)).toBeGreaterThan(3 * rangeBytesMax);
  expect(filesOn(1, '.log')).toEqual([]);
});

test('a file system without links gets copies, and one line in the log', async () => {
  await start(1);
  const { disk } = cluster.node(1);
  disk.fault = (operation, path) => (operation === 'link' ? diskError('EPERM', path) : null);
  const stream = await declare(1, 's');
  await alternate([stream], 70, 10);
  expect(copiedBytes(1)).toBeGreaterThan(3 * rangeBytesMax);
  expect([disk.counts.link, eventsOf(1, /does not support hard links/).length]).toEqual([1, 1]);
  expect(await readAll(1, stream)).toEqual(bodies(0, 70, recordBytes));
});

test.each(['damaged', 'missing'])(
  'a %s log file is replaced by records from the links of another node',
  async (fault) => {
    await start(3);
    const stream = await declare(1, 's');
    await alternate([stream], 100, 10);
    await cluster.clock.run(3_000);
    const { path, bytes } = filesOn(2, '.log')[0]!;
    const { disk } = cluster.node(2);
    if (fault === 'damaged') disk.corrupt(path, bytes >> 1);
    else disk.put(path, null);
    await restartAll();
    expect(await readAll(2, stream)).toEqual(bodies(0, 100, recordBytes));
    await within(() => eventsOf(2, /copied from another node$/).some(({ details }) => 'node' in details), 'the repair');
    await cluster.clock.run(2_000);
    expect(segmentsOn(2).filter((file) => file.path.startsWith(path.slice(0, path.indexOf('.') + 1)))).toEqual([
      { path: expect.stringMatching(/\.range$/), bytes: expect.toSatisfy((size) => size > rangeBytesMax) },
    ]);
    expect(copiedBytes(1) + copiedBytes(3)).toBeLessThan(20_000);
  },
);

test('files that alternate between two groups are not rewritten until one of them is gone', async () => {
  await start(1, { groupsPerNode: 2, links: { seekShareMax: 2 } });
  const [gone, kept] = [await declare(1, 'gone'), await declare(1, 'kept')];
  await alternate([gone, kept], 200, 2);
  await cluster.clock.run(5_000);
  expect(copiedBytes(1)).toBeLessThan(40_000);
  await remove(gone);
  await restartAll();
  await cluster.clock.run(5_000);
  expect(cluster.node(1).disk.usedBytes()).toBeLessThan(1.1 * 200 * recordBytes + 6 * fileBytesMax);
  expect(await readAll(1, kept)).toEqual(bodies(0, 200, recordBytes));
  await remove(kept);
  await within(() => segmentsOn(1).length === 0, 'no file is left');
});

test.each([
  ['by its slack', 2 * fileBytesMax, Number.POSITIVE_INFINITY],
  ['by the free room', 1e9, 14_000_000],
])(
  'retention beside a stream that keeps its records leaves waste that is bounded %s',
  async (_, slackBytes, capacity) => {
    await start(1, { groupsPerNode: 2, links: { slackBytes } });
    const [kept, short] = [await declare(1, 'kept'), await declare(1, 'short', { 'x-max-length-bytes': 500_000 })];
    const { disk } = cluster.node(1);
    disk.capacity = capacity;
    let peak = 0;
    for (let round = 0; round < 50; round++) {
      await publish(1, kept, round, round + 1, 70_000);
      await publish(1, short, 5 * round, 5 * round + 5, 70_000);
      await cluster.clock.run(500);
      peak = Math.max(peak, disk.usedBytes());
    }
    // Of 21 MB that were published, 4 are kept.
    expect([disk.counts.link > 20, peak < 10_000_000]).toEqual([true, true]);
    expect(await readAll(1, kept)).toEqual(bodies(0, 50, 70_000));
  },
);

test.each([2, 6])('a deletion frees files of %i groups though another program has filled the disk', async (groups) => {
  await start(1, { groupsPerNode: groups, links: { seekShareMax: 2, freeBytesMin: 1e9 } });
  const streams: { group: number; uid: number }[] = [];
  for (let number = 0; number < groups; number++) streams.push(await declare(1, `s${number}`));
  await alternate(streams, 120, 1);
  const { disk } = cluster.node(1);
  const before = disk.usedBytes();
  disk.capacity = before + 10_000;
  await cluster.clock.run(5_000);
  await remove(streams.pop()!);
  await cluster.clock.run(10_000);
  // The log still has the files of the last range.
  expect(before - disk.usedBytes()).toBeGreaterThan(100 * recordBytes);
  for (const stream of streams) expect(await readAll(1, stream)).toEqual(bodies(0, 120, recordBytes));
  expect(disk.contents('streams/spare-for-links').length, 'the spare file is back').toBeGreaterThan(0.8 * fileBytesMax);
});

test.each([1, 2])(
  'on a full disk a deletion frees the segments that it leaves sparse, in %i groups',
  async (groups) => {
    await start(1, { groupsPerNode: groups, links: { seekShareMax: 4, freeBytesMin: 1e9 } });
    const streams: { group: number; uid: number }[] = [];
    for (let number = 0; number < 2 * groups; number++) streams.push(await declare(1, `s${number}`));
    const gone = [...new Map(streams.map((stream) => [stream.group, stream])).values()];
    for (let round = 0; round < 40; round++)
      for (const stream of streams) {
        const each = gone.includes(stream) ? 3 : 2;
        await publish(1, stream, each * round, each * round + each, recordBytes);
      }
    await cluster.clock.run(3_000);
    expect([gone.length, copiedBytes(1) < 40_000]).toEqual([groups, true]);
    const { disk } = cluster.node(1);
    const before = disk.usedBytes();
    disk.capacity = before + 10_000;
    await cluster.clock.run(5_000);
    for (const stream of gone) await remove(stream);
    await cluster.clock.run(10_000);
    expect(before - disk.usedBytes()).toBeGreaterThan(groups * 80 * recordBytes);
    for (const stream of streams)
      if (!gone.includes(stream)) expect(await readAll(1, stream)).toEqual(bodies(0, 80, recordBytes));
  },
);

test('a sparse segment with files of its own is rewritten also without room to pack them', async () => {
  await start(1, { links: { seekShareMax: 4, bytesMin: 10_000 } });
  const [gone, kept] = [await declare(1, 'gone'), await declare(1, 'kept')];
  for (let round = 0; round < 20; round++) {
    await publish(1, gone, 9 * round, 9 * round + 9, recordBytes);
    await publish(1, kept, round, round + 1, recordBytes);
  }
  const { disk } = cluster.node(1);
  disk.capacity = disk.usedBytes() + 10_000;
  await cluster.clock.run(5_000);
  expect(disk.contents('streams/spare-for-links').length).toBe(0);
  const before = disk.usedBytes();
  disk.capacity = before + fileBytesMax / 2;
  await remove(gone);
  await cluster.clock.run(10_000);
  expect(before - disk.usedBytes()).toBeGreaterThan(120 * recordBytes);
  expect(await readAll(1, kept)).toEqual(bodies(0, 20, recordBytes));
});

test('a message for several streams is linked for one at most, so deleting some of them frees room', async () => {
  await start(1, { links: { bytesMin: 10_000, seekShareMax: 4 } });
  const streams = [await declare(1, 'a'), await declare(1, 'b'), await declare(1, 'c')];
  const all = { group: streams[0]!.group, uid: streams.map(({ uid }) => uid) };
  for (let number = 0; number < 120; number += 10) {
    await publish(1, all, number, number + 1, recordBytes);
    await publish(1, streams[0]!, number + 1, number + 10, recordBytes);
  }
  await cluster.clock.run(3_000);
  // The last range is still open.
  expect(copiedBytes(1) / recordBytes).toSatisfy((records) => records >= 2 * 10 && records < 2 * 13);
  const before = cluster.node(1).disk.usedBytes();
  await remove(streams[0]!);
  await cluster.clock.run(10_000);
  expect(before - cluster.node(1).disk.usedBytes()).toBeGreaterThan(80 * recordBytes);
  const shared = bodies(0, 120, recordBytes).filter((_, number) => number % 10 === 0);
  for (const stream of streams.slice(1)) expect(await readAll(1, stream)).toEqual(shared);
});

test.each(['measuring', 'packing'])('a segment whose %s fails keeps only its own files', async (work) => {
  await start(1, { groupsPerNode: 2, links: { seekShareMax: 2 } });
  const [gone, kept] = [await declare(1, 'gone'), await declare(1, 'kept')];
  await alternate([gone, kept], 200, 2);
  const { disk } = cluster.node(1);
  const isRefused = (path: string) =>
    work === 'measuring' ? path.endsWith(`/${kept.group}-1.range`) : /-[1-3]\.\d+\.packed/.test(path);
  disk.fault = (operation, path) => (operation === 'open' && isRefused(path) ? diskError('EACCES', path) : null);
  const failed = new Set<string>();
  cluster.onFailed = (one) => void failed.add(one);
  await restartAll();
  await cluster.clock.run(40_000);
  const before = disk.usedBytes();
  await remove(gone);
  await cluster.clock.run(10_000);
  expect(before - disk.usedBytes()).toBeGreaterThan(100 * recordBytes);
  expect(failed).toContain(work);
  disk.fault = null;
  await cluster.clock.run(70_000);
  expect(before - disk.usedBytes()).toBeGreaterThan(160 * recordBytes);
});

test.each([1, 2])('files that stream %i cannot give up take no room from packing the others', async (refused) => {
  await start(1, { groupsPerNode: 3, links: { seekShareMax: 2 } });
  const streams = [await declare(1, 'gone'), await declare(1, 'a'), await declare(1, 'b')];
  await alternate(streams, 160, 2);
  const { disk } = cluster.node(1);
  const isRefused = new RegExp(`/${streams[refused]!.group}-[1-4]\\.\\d+\\.packed`);
  disk.fault = (operation, path) => (operation === 'open' && isRefused.test(path) ? diskError('EACCES', path) : null);
  cluster.onFailed = () => {};
  const before = disk.usedBytes();
  disk.capacity = before + 10_000;
  await remove(streams[0]!);
  await cluster.clock.run(10_000);
  expect(before - disk.usedBytes()).toBeGreaterThan(50 * recordBytes);
  for (const stream of streams.slice(1)) expect(await readAll(1, stream)).toEqual(bodies(0, 160, recordBytes));
});

test('a packed file that cannot get its name is removed', async () => {
  await start(1, { groupsPerNode: 2, links: { seekShareMax: 2 } });
  const [gone, kept] = [await declare(1, 'gone'), await declare(1, 'kept')];
  await alternate([gone, kept], 60, 2);
  const { disk } = cluster.node(1);
  disk.fault = (operation, path) => (operation === 'rename' && /packed/.test(path) ? diskError('EACCES', path) : null);
  const failed = new Set<string>();
  cluster.onFailed = (work) => void failed.add(work);
  await remove(gone);
  await remove(kept);
  expect([[...failed], segmentsOn(1)]).toEqual([['packing'], []]);
});

test.each([/\.packed/, /\.range$/])('no further range is linked while waste cannot be freed: %s', async (refused) => {
  await start(1, { groupsPerNode: 2, links: { seekShareMax: 2 } });
  const [gone, kept] = [await declare(1, 'gone'), await declare(1, 'kept')];
  await alternate([gone, kept], 100, 2);
  const { disk } = cluster.node(1);
  disk.fault = (operation, path) => (operation === 'open' && refused.test(path) ? diskError('EACCES', path) : null);
  cluster.onFailed = () => {};
  await restartAll();
  await remove(gone);
  await cluster.clock.run(40_000);
  const links = disk.counts.link;
  await publish(1, kept, 100, 160, recordBytes);
  await cluster.clock.run(1_000);
  expect([disk.counts.link, copiedBytes(1) > 2 * rangeBytesMax]).toEqual([links, true]);
});

test('compaction of a stream that shares its files does not outrun packing, on any replica', async () => {
  // With many segments looks are rare.
  await start(3, { links: { seekShareMax: 2, lookMilliseconds: 15_000 } });
  const [compacted, kept] = [await declare(1, 'compacted', compactedAfter(12_000)), await declare(1, 'kept')];
  await alternate([compacted, kept], 200, 2);
  await cluster.clock.run(3_000);
  const disks = cluster.nodes.map(({ disk }) => disk);
  const before = disks.map((disk) => disk.usedBytes());
  const peaks = [...before];
  for (const [at, disk] of disks.entries()) {
    // The alarm begins at a fifth of the disk.
    disk.capacity = Math.round((before[at]! + 2_000_000) / 0.8);
    disk.watch = () => void (peaks[at] = Math.max(peaks[at]!, disk.usedBytes()));
  }
  await cluster.clock.run(30_000);
  for (const [at, peak] of peaks.entries()) expect(peak - before[at]!).toBeLessThan(2_000_000);
  expect(copiedBytes(1)).toBeGreaterThan(170 * recordBytes);
  for (const stream of [compacted, kept]) expect(await readAll(2, stream)).toEqual(bodies(0, 200, recordBytes));
});

test('repair and removal do not wait for the packing that compaction waits for', async () => {
  await start(3, { links: { seekShareMax: 2, slackBytes: 1e9 } });
  const [gone, kept] = [await declare(1, 'gone'), await declare(1, 'kept')];
  const compacted = await declare(1, 'compacted', compactedAfter(8_000));
  await publish(1, compacted, 0, 25, recordBytes);
  await alternate([gone, kept], 100, 2);
  await remove(gone);
  const leader = cluster.leaderOf(compacted.group)!.node;
  const { disk } = cluster.node(leader);
  const ofGroup = ({ group }: { group: number }) =>
    filesOn(leader, '.range').filter(({ path }) => path.includes(`/${group}-`));
  const slowDown = () => Object.assign(disk, { lag: (operation: string) => (operation === 'syncFolder' ? 1_000 : 0) });
  slowDown().capacity = 40_000_000;
  disk.put('other', Buffer.alloc(0.85 * disk.capacity - disk.usedBytes()));
  await cluster.clock.run(8_000);
  await remove(compacted);
  await within(() => ofGroup(compacted).length === 0, 'the removal', 1_000);
  disk.lag = null;
  cluster.kill(leader);
  disk.put(ofGroup(kept)[0]!.path, null);
  await cluster.restart(leader);
  slowDown();
  await within(() => eventsOf(leader, /^stream records .* from another node$/).length > 0, 'the repair', 4_000);
  expect(filesOn(leader, '.log').length, 'packing has not ended').toBeGreaterThan(6);
});

test('compaction does not wait for packing that finds no room', async () => {
  await start(1, { groupsPerNode: 3, links: { seekShareMax: 2 } });
  const [gone, kept] = [await declare(1, 'gone'), await declare(1, 'kept')];
  await publish(1, await declare(1, 'compacted', compactedAfter(8_000)), 0, 25, recordBytes);
  await alternate([gone, kept], 60, 2);
  const { disk } = cluster.node(1);
  disk.fault = (operation, path) => (operation === 'write' && /packed/.test(path) ? diskError('ENOSPC', path) : null);
  disk.capacity = Math.round(disk.usedBytes() / 0.8);
  await remove(gone);
  expect(copiedBytes(1)).toBeLessThan(recordBytes);
  await within(() => copiedBytes(1) > 15 * recordBytes, 'the clean range');
  expect(eventsOf(1, /not enough disk space to copy/)).not.toEqual([]);
});

test('a leader that dies before it offers a clean range keeps no segment of it', async () => {
  await start(3, { links: { bytesMin: 0 } });
  const stream = await declare(1, 's', compactedAfter(0));
  await alternate([stream], 25, 5);
  const leader = cluster.leaderOf(stream.group)!;
  const { disk } = cluster.node(leader.node);
  let isWritten = false;
  disk.watch = (operation, path, phase) => {
    if (operation !== 'rename' || phase !== 'after' || !path.includes('.range') || isWritten) return;
    isWritten = true;
    cluster.kill(leader.node);
  };
  await within(() => isWritten, 'the clean range');
  await within(() => cluster.leaderOf(stream.group) !== undefined, 'another leader');
  await cluster.restart(leader.node);
  await within(() => cluster.node(leader.node).cluster.isReady, 'the node is back');
  await remove(stream);
  await within(() => cluster.nodes.every(({ node }) => segmentsOn(node).length === 0), 'no file is left');
});

test('a busy stream is linked though its range began with single small records', async () => {
  await start(1, { links: { seekShareMax: 1 } });
  const stream = await declare(1, 's');
  await alternate([stream], 100, 1, 10);
  await publish(1, stream, 100, 125, recordBytes);
  await within(() => filesOn(1, '.range').length > 0, 'the segment');
  expect(copiedBytes(1)).toBeLessThan(20_000);
});

test('a power loss at any step of linking and rewriting loses no record, and leaves no link behind', async () => {
  for (let step = 1; ; step++) {
    await start(1, { seed: step });
    const [kept, gone] = [await declare(1, 'kept'), await declare(1, 'gone')];
    const { disk } = cluster.node(1);
    await publish(1, kept, 0, 5, recordBytes);
    await publish(1, gone, 0, 14, recordBytes);
    let left = step;
    disk.watch = (operation, path, phase) => {
      if (operation !== 'read' && path.startsWith(segmentsFolder) && phase === 'after' && --left === 0) disk.halt();
    };
    await publish(1, gone, 14, 15, recordBytes);
    await cluster.clock.run(300);
    await remove(gone);
    const wasReached = left <= 0;
    disk.watch = null;
    await restartAll();
    await remove(gone);
    await cluster.clock.run(2_000);
    expect(await readAll(1, kept), `step ${step}`).toEqual(bodies(0, 5, recordBytes));
    expect(
      segmentsOn(1).map(({ path }) => path.split('.').pop()),
      `step ${step}`,
    ).toEqual(['range']);
    expect(eventsOf(1, /damaged|lost/)).toEqual([]);
    if (wasReached) continue;
    expect([disk.counts.link > 0, step > 20]).toEqual([true, true]);
    break;
  }
}, 60_000);

test('a segment whose write has failed after it got its name does not outlive its links', async () => {
  await start(1);
  const stream = await declare(1, 's');
  const { disk } = cluster.node(1);
  let failures = 0;
  disk.fault = (operation, path) => {
    const isNamed = operation === 'syncFolder' && path === segmentsFolder && filesOn(1, '.range').length > 0;
    if (isNamed && failures++ === 0) return diskError('ENOSPC', path);
    return operation === 'open' && path.endsWith('.range.tmp') && failures > 0 ? diskError('ENOSPC', path) : null;
  };
  await publish(1, stream, 0, 20, recordBytes);
  await within(() => failures > 0 && filesOn(1, '.log').length === 0, 'the links are removed');
  cluster.kill(1);
  disk.fault = null;
  await restartAll();
  await cluster.clock.run(2_000);
  expect(await readAll(1, stream)).toEqual(bodies(0, 20, recordBytes));
});

test('turning on encryption takes little room, and leaves no plain record', async () => {
  await start(1, { groupsPerNode: 3, links: { seekShareMax: 2 } });
  const streams = [await declare(1, 'a'), await declare(1, 'b'), await declare(1, 'c')];
  await alternate(streams, 150, 1);
  const { disk } = cluster.node(1);
  disk.capacity = Math.round(1.3 * disk.usedBytes());
  cluster.encryptionOf = () => ({ key: Buffer.alloc(32, 7), oldKey: null });
  await restartAll();
  await cluster.clock.run(30_000);
  expect(disk.paths().filter(({ path }) => disk.contents(path).includes('17.17.17.'))).toEqual([]);
  expect(eventsOf(1, /not enough disk space/)).toEqual([]);
  for (const stream of streams) expect(await readAll(1, stream)).toEqual(bodies(0, 150, recordBytes));
});

test('waste does not keep publishers waiting at the alarm for streams', async () => {
  await start(1, { groupsPerNode: 2, links: { seekShareMax: 2, slackBytes: 1e9 } });
  const [gone, kept] = [await declare(1, 'gone'), await declare(1, 'kept')];
  await alternate([gone, kept], 80, 2);
  const { disk } = cluster.node(1);
  // The alarm begins at a fifth of the disk. The deletion frees less than a quarter of that, and only by packing.
  disk.capacity = 40_000_000;
  disk.put('other', Buffer.alloc(disk.capacity - disk.usedBytes() - 7_900_000));
  await cluster.clock.run(3_000);
  const isAlarmed = () => cluster.node(1).cluster.streamsAlarm(kept.group) !== null;
  expect(isAlarmed()).toBe(true);
  await remove(gone);
  await within(() => !isAlarmed(), 'the end of the alarm');
});
