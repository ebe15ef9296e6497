// How a replica gets the records that it lacks, and what the keeper does when a task fails.

import { expect, it } from 'vitest';
import { Background } from '../../../cluster/background/background.ts';
import { defaultLimits } from '../../../cluster/options.ts';
import { Keeper, type KeeperContext } from '../../../cluster/streams/keeper.ts';
import { ReadBuffers } from '../../../cluster/streams/read-buffers.ts';
import { BlockWriter, type SegmentId } from '../../../cluster/streams/segment-format.ts';
import { StoredBlock } from '../../../cluster/streams/stored-block.ts';
import type { StreamReplica } from '../../../cluster/streams/stream-replica.ts';
import { createMemoryClock } from '../../support/memory-clock.ts';
import { createMemoryDisk } from '../../support/memory-disk.ts';

const timed = (clock = createMemoryClock()) => ({
  clock,
  background: new Background(clock, defaultLimits.background),
  links: defaultLimits.streams.links,
  keptRange: () => 0,
  disk: createMemoryDisk(),
  log: { fileKeys: () => [] },
});
/** Segments without encryption and links. */
const plain = { outdatedFiles: 0, hasLinks: () => false, linked: () => [], spentLinks: () => [] };

it.each([true, false])(
  'a range that is removed while other nodes are asked for it is not missing (they have it: %s)',
  async (has) => {
    const ranges = new Map([[4, { number: 4 }]]);
    const machine = {
      ranges,
      closed: [],
      isWaiting: () => false,
      offer: null,
      neededParts: ({ number }: { number: number }) => new Map([[number, {}]]),
    };
    const problems: unknown[] = [];
    let asked = 0;
    const context = {
      ...timed(),
      segments: { has: () => false, groups: () => [], setAside: () => [], ...plain },
      replicas: () => [{ group: { id: 3 }, machine }] as unknown as StreamReplica[],
      holders: () => [2],
      async holds() {
        asked++;
        ranges.clear();
        return has;
      },
      fatal: (error: Error) => problems.push(error),
      report: (_level: string, text: string) => problems.push(text),
    };
    new Keeper(context as unknown as KeeperContext).drive();
    await new Promise((resolve) => setImmediate(resolve));
    expect([asked, problems]).toEqual([1, []]);
  },
);

/** A keeper with a closed range in groups 3 and 4, and an obsolete segment. Writing the segment of group 3 throws. */
function failingKeeper(error: Error, { isWritten = true, firstRange = 0 } = {}) {
  const clock = createMemoryClock();
  const done: string[] = [];
  const obsolete = new Set([1]);
  const written = new Set<number>();
  const replicas = [3, 4].map((id) => {
    const closed = [{ number: 2, from: 1, parts: new Map(), range: { totalBytes: 1 } }];
    const ranges = Object.assign(new Map(), { last: 2 });
    const streams = () => [{ firstRange, compacted: { ranges: [] } }];
    const machine = { closed, ranges, streams, reserved: {}, copied: () => done.push(`copied ${id}`) && closed.pop() };
    const waits = { keptLog: { isFull: () => false }, isWaiting: (range: number) => closed[0]?.number === range };
    return { group: { id, copied() {} }, machine: { ...machine, ...waits } };
  });
  const segments = {
    ...{ has: ({ group }: SegmentId) => written.has(group), isRead: () => false, setAside: () => [], ...plain },
    ...{ groups: () => [4], ranges: () => obsolete },
    write: async ({ group }: SegmentId) => (group === 3 ? Promise.reject(error) : isWritten && written.add(group)),
    remove: async ({ range }: SegmentId) => obsolete.delete(range) && done.push(`removed ${range}`),
  };
  const log = {
    fileKeys: () => [],
    read: (...asked: unknown[]) => (asked[4] as (error: null, found: unknown[]) => void)(null, [{}]),
  };
  const context = {
    ...{ ...timed(clock), buffers: new ReadBuffers(0, true), log, segments, replicas: () => replicas },
    report: (_level: string, text: string) => done.push(text),
    failed: (work: string, _error: Error, { group }: SegmentId) => done.push(`${work} failed for ${group}`),
    fatal: () => done.push('fatal'),
  };
  const keeper = new Keeper(context as unknown as KeeperContext);
  return async (milliseconds: number) => {
    for (let left = milliseconds; left > 0; left -= 100) {
      keeper.drive();
      await clock.run(100);
    }
    return done.splice(0);
  };
}

it('a segment that cannot be written pauses its own copy, for longer each time, and no other task', async () => {
  const run = failingKeeper(new Error('odd records'));
  expect(await run(500)).toEqual(['removed 1', 'copying failed for 3', 'copied 4']);
  expect(await run(10_000)).toEqual(Array(3).fill('copying failed for 3'));
});

it('obsolete segments are removed while a full disk takes no copy', async () => {
  const run = failingKeeper(Object.assign(new Error('full'), { code: 'ENOSPC' }));
  expect(await run(500)).toEqual(['removed 1', 'not enough disk space to copy stream records']);
});

it('a disk that fails to write a segment ends the process', async () => {
  const run = failingKeeper(Object.assign(new Error('broken'), { code: 'EIO' }));
  expect((await run(500)).slice(0, 2)).toEqual(['removed 1', 'fatal']);
});

it('the log keeps a range whose segment is not there after its write', async () => {
  const run = failingKeeper(new Error('odd records'), { isWritten: false });
  expect(await run(500)).toEqual(['removed 1', 'copying failed for 3', 'copying failed for 4']);
});

it('a segment stays if a stream refers to it, though the table of ranges lacks it', async () => {
  const run = failingKeeper(new Error('odd records'), { firstRange: 1 });
  expect(await run(500)).toEqual(['removal failed for 4', 'copying failed for 3', 'copied 4']);
});

it.each([
  ['takes the place of the old one if it has the whole part', [0, 5], 'replaced'],
  ['is not written if it lacks the end of a part', [0], 'stream invariant broken: a rewritten part lacks records'],
  ['is written without a part that an earlier rewrite has left out', [], 'replaced'],
])('a rewritten segment %s', async (_, firsts, expected) => {
  const blocks = new BlockWriter(0);
  for (const first of firsts) {
    blocks.begin(7, first);
    for (let left = 5; left > 0; left--) blocks.add(viewOfMessage(), 0);
  }
  blocks.endBlock();
  const bytes = Buffer.concat(blocks.take());
  const range = { number: 1, live: 1, length: 2, totalBytes: 110 };
  const ranges = Object.assign(new Map([[1, range]]), { last: 1 });
  const neededParts = () => new Map([[7, { uid: 7, first: 0, count: 10, bytes: 10 }]]);
  const outcome = await new Promise((resolve) => {
    const segments = {
      ...{ has: () => true, groups: () => [], setAside: () => [], ...plain },
      async write(_id: SegmentId, fill: (filler: object) => Promise<void>) {
        await fill({ blocks: new BlockWriter(0) });
        resolve('replaced');
      },
      async eachBlock(_id: SegmentId, visit: (block: StoredBlock) => void) {
        for (const row of blocks.rows) visit(new StoredBlock(row, [bytes.subarray(row.place, row.place + row.bytes)]));
        return true;
      },
    };
    const replicas = () => [{ group: { id: 3 }, machine: { ranges, closed: [], neededParts } }];
    const failed = (_work: string, error: Error) => resolve(error.message);
    new Keeper({ ...timed(), segments, replicas, failed } as unknown as KeeperContext).drive();
  });
  expect(outcome).toBe(expected);
});

function viewOfMessage() {
  return { payload: Buffer.from('a'), flags: 0, keyStart: 0, propertiesStart: 0, bodyStart: 0, bodyEnd: 1, before: [] };
}
