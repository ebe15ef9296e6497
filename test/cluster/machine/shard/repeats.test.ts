// Deduplication ids of a queue: which publishes are repeats, for how long, and what a repeat does.

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { Repeats } from '../../../../cluster/machine/queue/repeats.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { shardVersions } from '../../../../cluster/machine/versions.ts';
import { randomFrom } from './random.ts';
import { type Command, consume, create, nodeOrigin, Script, settle } from './support.ts';

const me = nodeOrigin(1);
const publish = (id: number, queues: readonly number[] = [7]): Command => ({
  kind: 'publish',
  queues,
  bytes: 10,
  id,
  tellsPlace: true,
});

function begun(further = {}): Script {
  const script = new Script(undefined, ...shardVersions);
  script.version = 7;
  script.stamp = 1_000_000;
  script.changes(1, create(1, 7, false, further), create(1, 8));
  return script;
}
const ready = (script: Script, uid = 7) => script.machine.queueStatus(uid)?.ready;
const results = (lines: readonly string[]) => lines.filter((line) => line.startsWith('result'));

describe('a publish with the deduplication id of an earlier one', () => {
  it.each([
    [12, true, 1],
    [12, false, 0],
    [11, true, 0],
  ])(
    'after a purge in version %i that takes received messages (%s) leaves %i in the queue',
    (version, received, count) => {
      const script = begun();
      script.version = version;
      script.send(me, [publish(1), { kind: 'purge', queue: 7, received }]);
      script.roundTrip();
      script.send(me, [publish(1)]);
      expect(ready(script)).toBe(count);
    },
  );

  it('is answered with the place of that one, and not enqueued', () => {
    const script = begun();
    expect(results(script.send(me, [publish(1), publish(2), publish(1)]))).toEqual([
      `result 1/0: ${ResultCode.placed} 2 0`,
      `result 1/1: ${ResultCode.placed} 2 1`,
      `result 1/2: ${ResultCode.repeated} 2 0`,
    ]);
    expect(ready(script)).toBe(2);
    script.roundTrip();
    expect(results(script.send(nodeOrigin(2), [publish(1)]))).toEqual([]);
    expect(ready(script)).toBe(2);
  });

  it('is a repeat also when the first one was consumed, and in each queue by itself', () => {
    const script = begun();
    script.send(me, [publish(1), consume(1, 7)]);
    script.send(me, [], [settle('accept', 1, 1)]);
    expect(script.machine.queueStatus(7)).toMatchObject({ ready: 0, unsettled: 0 });
    expect(results(script.send(me, [publish(1, [7, 8])]))).toEqual([`result 3/0: ${ResultCode.placed} 4 0`]);
    expect([ready(script), ready(script, 8)]).toEqual([0, 1]);
    expect([...script.machine.liveEntries(1, script.index)]).toEqual([4]);
  });

  it.each([
    [{}, 300_000],
    [{ 'x-deduplication-window': 10_000 }, 10_000],
  ])('is a new message after the window: %o', (further, window) => {
    const script = begun(further);
    script.send(me, [publish(1)]);
    script.stamp += window - 1;
    script.send(me, [publish(1)]);
    expect(ready(script)).toBe(1);
    script.stamp += 1;
    script.send(me, [publish(1)]);
    expect(ready(script)).toBe(2);
  });

  it('is a new message if a full queue refused the first one', () => {
    const script = begun({ 'x-max-length': 1, 'x-overflow': 'reject-publish' });
    const heard = script.send(me, [publish(1), publish(2), publish(1), consume(1, 7)]);
    expect(results(heard).map((line) => Number(line.split(' ')[2]))).toEqual([
      ResultCode.placed,
      ResultCode.rejected,
      ResultCode.repeated,
    ]);
    script.send(me, [publish(2)]);
    expect(script.machine.queueStatus(7)).toMatchObject({ unsettled: 2 });
  });
});

it('a queue frees the memory of its ids once none counts', () => {
  const script = begun();
  const size = () => drain(script.machine.snapshot()).reduce((sum, { length }) => sum + length, 0);
  const before = size();
  script.send(me, [{ kind: 'publish', queues: [7], bytes: 0, id: 1 }, consume(1, 7)]);
  script.send(me, [{ kind: 'cancel', consumer: 1, returnLeases: false }], [settle('accept', 1, 1)]);
  expect(script.machine.due).toBe(1_300_000);
  script.tick(1_299_999);
  const during = size();
  script.tick(1_300_000);
  expect([script.machine.due, during - size()]).toEqual([Number.POSITIVE_INFINITY, 4 + 12 + 24 + 8]);
  expect(size()).toBeGreaterThanOrEqual(before);
});

it('a deduplication id takes at most 60 bytes of memory', () => {
  setFlagsFromString('--expose_gc');
  const collect = runInNewContext('gc') as () => void;
  const used = () => {
    // A collection frees array buffers in the background, and the next one waits for that.
    collect();
    collect();
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    return heapUsed + arrayBuffers;
  };
  const ids = 100_000;
  const key = Buffer.alloc(16);
  const random = randomFrom(1);
  const addAll = () => {
    const repeats = new Repeats();
    for (let i = 0; i < ids; i++) {
      for (let at = 0; at < key.length; at += 4) key.writeUInt32LE(random(2 ** 32), at);
      repeats.add(key, i, 0, i);
    }
    return repeats;
  };
  // The first run compiles the code, which takes memory too.
  addAll();
  const before = used();
  const repeats = addAll();
  const bytes = (used() - before) / ids;
  expect(repeats.length).toBe(ids);
  // An id has at least its hash and the place of its message.
  expect(bytes).toBeGreaterThan(24);
  expect(bytes).toBeLessThan(60);
});

it('earlier versions know no repeats', () => {
  const script = begun();
  const older = new Script(undefined, ...shardVersions);
  older.version = 6;
  older.changes(1, create(1, 7));
  for (const each of [script, older]) each.send(me, [publish(1), publish(1)]);
  expect([ready(script), ready(older)]).toEqual([1, 2]);
});
