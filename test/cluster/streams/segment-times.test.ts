// The files with the times of segments under encryption, and how much of the event loop indexing and searching take.

import { expect, it } from 'vitest';
import { Encryption } from '../../../cluster/encryption/encryption.ts';
import { defaultLimits } from '../../../cluster/index.ts';
import type { StreamMachine } from '../../../cluster/machine/streams/stream-machine.ts';
import type { Clock } from '../../../cluster/ports.ts';
import { timesFolder } from '../../../cluster/streams/segment-times.ts';
import { Segments } from '../../../cluster/streams/segments.ts';
import type { StreamReplica } from '../../../cluster/streams/stream-replica.ts';
import { TimeIndex } from '../../../cluster/streams/time-index.ts';
import { TimeSearches } from '../../../cluster/streams/time-search.ts';
import { createMemoryClock } from '../../support/memory-clock.ts';
import { createMemoryDisk } from '../../support/memory-disk.ts';
import { createMemoryRandom } from '../../support/memory-random.ts';

const id = { group: 5, range: 1 };
const path = `${timesFolder}/5-1.times`;
const payload = Buffer.from([0, 0, 0, 0]);
const message = { payload, flags: 0, keyStart: 0, propertiesStart: 2, bodyStart: 4, bodyEnd: 4, before: [] };
const limits = defaultLimits.streams.search;
const fail = (error: unknown) => expect.unreachable(`${error}`);

const write = (segments: Segments, records: number) =>
  segments.write(id, async ({ blocks }) => {
    blocks.begin(1, 0);
    for (let left = records; left > 0; left--) blocks.add(message, 1);
  });

it('a file of times is encrypted when segments are, and goes when its segment is replaced', async () => {
  const [disk, clock] = [createMemoryDisk(), createMemoryClock()];
  const open = async (isOn: boolean | null) => {
    const encryption = isOn === null ? undefined : new Encryption(Buffer.alloc(32, 7), isOn, createMemoryRandom(7));
    const segments = new Segments({
      disk,
      encryption,
      clock,
      readsMax: 2,
      damaged: fail,
    });
    await segments.start();
    return segments;
  };
  await write(await open(null), 1);
  const seen: unknown[] = [];
  for (const isOn of [null, null, true, true, null, true, false]) {
    const segments = await open(isOn);
    let isMade = false;
    const highestTime = async () => {
      isMade = true;
      return 42;
    };
    await Promise.all([segments.findTimes(id, highestTime), clock.run(10)]);
    expect([...segments.timesOf(id)!.spans(1, 0)]).toEqual([{ first: 0, end: 1, highestTime: 42 }]);
    seen.push(`${disk.contents(path).includes('WTM1') ? 'plain' : 'encrypted'}, ${isMade ? 'made' : 'read'}`);
  }
  expect(seen).toEqual([
    ...['plain, made', 'plain, read', 'encrypted, made', 'encrypted, read'],
    ...['plain, made', 'encrypted, made', 'plain, made'],
  ]);
  const segments = await open(true);
  await write(segments, 2);
  expect([segments.timesOf(id), disk.paths().some((file) => file.path === path)]).toEqual([null, false]);
});

/** A clock, and a format that takes a millisecond of it for each record. `longestTurn`: the most records in one turn of the event loop. */
function slowWorld() {
  const memory = createMemoryClock();
  const counts = { records: 0, inTurn: 0, longestTurn: 0 };
  const inNewTurn = (task: () => void) => () => {
    counts.inTurn = 0;
    task();
  };
  const clock: Clock = {
    now: () => memory.now() + counts.records,
    wall: () => memory.wall(),
    soon: (task) => memory.soon(task),
    after: (milliseconds, task) => memory.after(milliseconds, inNewTurn(task)),
    nextTurn: (task) => memory.nextTurn(inNewTurn(task)),
  };
  const eachTime = () => {
    counts.records++;
    counts.longestTurn = Math.max(counts.longestTurn, ++counts.inTurn);
  };
  return { memory, counts, clock, format: { eachTime } };
}

it.each([
  ['a twentieth', false, 0.05],
  ['half, once a search lacks the index,', true, 0.5],
])('indexing takes %s of the time', async (_, isAsked, share) => {
  const { memory, counts, clock, format } = slowWorld();
  const segments = new Segments({ disk: createMemoryDisk(), clock, readsMax: 2, damaged: fail });
  await write(segments, 500);
  const machine = {
    ranges: { values: () => [{ number: 1 }], get: () => ({}) },
    stream: () => ({ first: 0 }),
    findOffset: () => ({ kind: 'segment', range: 1, part: { first: 0, count: 500 } }),
  } as unknown as StreamMachine;
  const replicas = () => [{ group: { id: 5 }, machine } as StreamReplica];
  const index = new TimeIndex({
    limits,
    clock,
    segments,
    format,
    replicas,
    log: { read: fail },
    waitMilliseconds: 1_000,
    machine: () => machine,
    failed: fail,
    fatal: fail,
  });
  if (isAsked)
    expect(await index.stretch({ group: 5, uid: 1, from: 0, next: 500, target: 7 })).toEqual({
      first: 0,
      end: 500,
      peak: null,
    });
  const began = clock.now();
  index.drive();
  expect(await memory.runUntil(() => segments.timesOf(id) !== null, 60_000)).toBe(true);
  expect(counts.records / (clock.now() - began)).toBeCloseTo(share, 1);
  expect(counts.longestTurn).toBeLessThanOrEqual(limits.turnMilliseconds + 1);
});

it('many searches together hold the event loop no longer than one, and only a few of an owner read at once', async () => {
  const { memory, counts, clock, format } = slowWorld();
  const records = Array.from({ length: 50 }, (_, offset) => ({ offset, time: 1, message }));
  let [reads, readsMax] = [0, 0];
  const searches = new TimeSearches({
    ...{ limits, clock, format, retryMilliseconds: 100 },
    stretch: async () => null,
    readStream(_group, _uid, _from, _bytesMax, _isWanted, done) {
      readsMax = Math.max(readsMax, ++reads);
      memory.after(1, () => {
        reads--;
        done({ records, next: 50 });
      });
    },
  });
  const owners = [{}, {}, {}];
  const question = { group: 5, uid: 1, first: 0, next: 50, target: 7 };
  const answers = Array.from({ length: 60 }, (_, at) => searches.find(owners[at % 3]!, question, () => true));
  await memory.run(5_000);
  expect(await Promise.all(answers)).toEqual(new Array(60).fill('none'));
  expect([counts.records, readsMax]).toEqual([60 * 50, 3 * limits.searchesMax]);
  expect(counts.longestTurn).toBeLessThanOrEqual(2 * limits.turnMilliseconds);
});

it('a search for the highest time asks again if the record with it was removed meanwhile', async () => {
  const clock = createMemoryClock();
  // The span with the time 9 is gone by the time that it is read.
  const peaks = [
    { first: 0, end: 1, highestTime: 9 },
    { first: 1, end: 2, highestTime: 8 },
  ];
  const searches = new TimeSearches({
    ...{ limits, clock, retryMilliseconds: 100 },
    format: { eachTime: ({ offset, time }, visit) => visit(offset, time) },
    stretch: async () => ({ first: 2, end: 3, peak: peaks.shift()! }),
    readStream(_group, _uid, from, _bytesMax, _isWanted, done) {
      const offset = Math.max(1, from as number);
      done({ records: [{ offset, time: 9 - offset, message }], next: offset + 1 });
    },
  });
  const answer = searches.find({}, { group: 5, uid: 1, first: 0, next: 3, target: 'highest' }, () => true);
  await clock.run(1_000);
  expect(await answer).toEqual({ offset: 1, time: 8 });
});
