// Messages that wait for their time: delayed by their publisher, or returned to a queue that delays retries.

import { describe, expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import type { Arguments } from '../../../../cluster/machine/metadata-types.ts';
import { shardVersions } from '../../../../cluster/machine/versions.ts';
import { type Command, consume, create, nodeOrigin, Script, settle } from './support.ts';

const me = nodeOrigin(1);
const begin = 1_000_000;
const never = Number.POSITIVE_INFINITY;

function begun(further: Arguments = {}, version = 7): Script {
  const script = new Script(undefined, ...shardVersions);
  script.version = version;
  script.stamp = begin;
  script.changes(1, create(1, 7, false, further));
  return script;
}

type Options = Partial<Command & { kind: 'publish' }>;
const publish = (delay: number, options: Options = {}): Command => ({
  kind: 'publish',
  queues: [7],
  bytes: 10,
  delay,
  ...options,
});
const get: Command = { kind: 'get', consumer: 9, queue: 7, noAck: true };
const leases = (lines: readonly string[]) => lines.filter((line) => line.startsWith('lease'));
const messages = (lines: readonly string[]) => leases(lines).map((line) => line.split(' = ')[1]);
const status = (script: Script) => {
  const { ready = 0, unsettled = 0, delayed = 0, bytes = 0 } = script.machine.queueStatus(7) ?? {};
  return { ready, unsettled, delayed, bytes };
};

describe('a delayed message', () => {
  it('is delivered when it is due, not before, and later ones after it', () => {
    const script = begun();
    expect(leases(script.send(me, [consume(1, 7), publish(300), publish(100), publish(200), publish(100)]))).toEqual(
      [],
    );
    expect(status(script)).toEqual({ ready: 0, unsettled: 0, delayed: 4, bytes: 40 });
    expect(script.machine.due).toBe(begin + 100);
    script.roundTrip();
    expect(script.tick(begin + 99)).toEqual([]);
    expect(messages(script.tick(begin + 100))).toEqual(['2.2', '2.4']);
    expect(script.machine.due).toBe(begin + 200);
    expect(messages(script.tick(begin + 1_000))).toEqual(['2.3', '2.1']);
    expect([status(script), script.machine.due]).toEqual([{ ready: 0, unsettled: 4, delayed: 0, bytes: 40 }, never]);
    script.send(me, [], [settle('accept', 1, 1, 4)]);
    expect([status(script).bytes, script.machine.hasLiveEntries(1, 99)]).toEqual([0, false]);
  });

  it('takes the place of one that is published when it is due', () => {
    const script = begun();
    script.send(me, [publish(100), publish(200)]);
    script.publish(7, 1);
    script.stamp = begin + 100;
    script.publish(7, 1);
    script.tick(begin + 150);
    script.publish(7, 1);
    script.stamp = begin + 200;
    script.publish(7, 1);
    expect(script.machine.waitingMessages(7, 99).map(({ index, ordinal }) => `${index}.${ordinal}`)).toEqual([
      '3.0',
      '2.0',
      '4.0',
      '6.0',
      '2.1',
      '7.0',
    ]);
    script.roundTrip();
    expect(script.machine.headOf(7)).toBe(3);
    expect(messages(script.send(me, [consume(1, 7)]))).toEqual(['3.0', '2.0', '4.0', '6.0', '2.1', '7.0']);
  });

  it('is delivered by its priority, and redelivered before others', () => {
    const script = begun();
    script.send(me, [publish(100), publish(100, { priority: 9 }), publish(100, { priority: 1 }), publish(0)]);
    script.tick(begin + 100);
    expect(status(script)).toEqual({ ready: 4, unsettled: 0, delayed: 0, bytes: 40 });
    script.roundTrip();
    expect(leases(script.send(me, [consume(1, 7)]))).toEqual([
      'lease 1#1 = 2.1',
      'lease 1#2 = 2.3',
      'lease 1#3 = 2.0',
      'lease 1#4 = 2.2',
    ]);
    expect(leases(script.send(me, [], [settle('requeue', 1, 3)]))).toEqual(['lease 1#5 = 2.0 redelivered of 1']);
  });

  it('is in each of its queues, and is no repeat of itself', () => {
    const script = begun();
    script.changes(2, create(2, 8));
    script.send(me, [publish(100, { queues: [7, 8, 7], id: 1 }), publish(50, { id: 1 })]);
    expect(script.machine.queueStatus(8)).toMatchObject({ ready: 0, delayed: 1 });
    expect(status(script).delayed).toBe(1);
    script.tick(begin + 100);
    expect(status(script)).toMatchObject({ ready: 1, delayed: 0 });
  });

  it('is not found by a get, and keeps its queue from being deleted as an empty one', () => {
    const script = begun();
    script.send(me, [publish(100)]);
    const remove: Command = { kind: 'remove', queue: 7, ifUnused: false, ifEmpty: true };
    expect(script.send(me, [get, remove]).slice(0, 2)).toEqual([
      `result 2/0: ${ResultCode.empty} 0 0`,
      `result 2/1: ${ResultCode.notEmpty} 0 0`,
    ]);
    script.stamp = begin + 100;
    expect(messages(script.send(me, [get]))).toEqual(['2.0']);
    expect(script.machine.hasLiveEntries(1, 99)).toBe(false);
  });

  it('goes with a purge, and with its queue', () => {
    const script = begun();
    script.send(me, [publish(100), publish(200, { priority: 9 }), publish(300), publish(0)]);
    script.tick(begin + 100);
    expect(script.send(me, [{ kind: 'purge', queue: 7 }])[0]).toBe(`result 2/0: ${ResultCode.ok} 4 0`);
    expect([status(script), script.machine.hasLiveEntries(1, 99)]).toEqual([
      { ready: 0, unsettled: 0, delayed: 0, bytes: 0 },
      false,
    ]);
    script.send(me, [publish(100), publish(200, { priority: 9 })]);
    script.changes(2, { kind: 'delete', version: 2, uid: 7 });
    expect([script.machine.hasLiveEntries(1, 99), script.machine.due]).toEqual([false, never]);
  });

  it('counts towards the length of its queue', () => {
    const refusing = begun({ 'x-max-length': 2, 'x-overflow': 'reject-publish' });
    expect(refusing.send(me, [publish(100), publish(100), publish(0), publish(100)]).slice(0, 2)).toEqual([
      `result 1/2: ${ResultCode.rejected} 0 0`,
      `result 1/3: ${ResultCode.rejected} 0 0`,
    ]);
    const dropping = begun({ 'x-max-length': 2 });
    dropping.send(me, [publish(100), publish(0), publish(300), publish(200)]);
    // First the ready message went, then the one that was due next.
    expect(status(dropping)).toEqual({ ready: 0, unsettled: 0, delayed: 2, bytes: 20 });
    dropping.send(me, [consume(1, 7)]);
    expect(messages(dropping.tick(begin + 300))).toEqual(['2.3', '2.2']);
    const byBytes = begun({ 'x-max-length-bytes': 25 });
    byBytes.send(me, [publish(100), publish(100), publish(200)]);
    expect(status(byBytes)).toMatchObject({ delayed: 2, bytes: 20 });
  });

  it('is stored as any other before machine version 7', () => {
    const script = begun({}, 6);
    script.send(me, [publish(100)]);
    expect(status(script)).toEqual({ ready: 1, unsettled: 0, delayed: 0, bytes: 10 });
  });
});

describe('the time to live of a delayed message', () => {
  it.each([
    ['of the queue', { 'x-message-ttl': 50 }, {}],
    ['of the publisher', {}, { expiration: 50 }],
    ['of both', { 'x-message-ttl': 50 }, { expiration: 70 }],
    ['with a priority', { 'x-message-ttl': 50 }, { priority: 9 }],
  ])('counts from when it is due: %s', (_, further, options) => {
    const script = begun(further);
    script.send(me, [publish(1_000, options), publish(1_000, options)]);
    script.tick(begin + 1_000);
    expect(status(script).ready).toBe(2);
    script.roundTrip();
    expect(script.machine.due).toBe(begin + 1_050);
    // One message is leased in time, and returns in time.
    script.stamp = begin + 1_020;
    script.send(me, [consume(1, 7, { grantedTo: 1 })]);
    script.tick(begin + 1_049);
    expect(status(script)).toMatchObject({ ready: 1, unsettled: 1 });
    script.send(me, [], [settle('requeue', 1, 1)]);
    expect(status(script)).toMatchObject({ ready: 2, unsettled: 0 });
    script.roundTrip();
    script.tick(begin + 1_050);
    expect([status(script).ready, script.machine.due]).toEqual([0, never]);
    expect(script.machine.hasLiveEntries(1, 99)).toBe(false);
  });

  it('follows the queue while it waits', () => {
    const script = begun({ 'x-message-ttl': 50 });
    script.send(me, [publish(1_000)]);
    script.changes(2, { kind: 'configure', version: 2, uid: 7, arguments: { 'x-message-ttl': 500 } });
    script.tick(begin + 1_000);
    script.tick(begin + 1_499);
    expect(status(script).ready).toBe(1);
    script.tick(begin + 1_500);
    expect(status(script).ready).toBe(0);
  });

  it.each([{}, { priority: 9 }])('allows a consumer that waits to get it, however short and late: %o', (options) => {
    const script = begun({ 'x-message-ttl': 0 });
    const short: Options = { ...options, expiration: 0 };
    script.send(me, [publish(10, short), publish(10, short), consume(1, 7, { grantedTo: 1 })]);
    expect(leases(script.tick(begin + 40))).toHaveLength(1);
    expect(status(script)).toMatchObject({ ready: 1, unsettled: 1 });
    script.tick(begin + 41);
    expect(status(script)).toMatchObject({ ready: 0, unsettled: 1 });
  });
});

it('more messages than one entry may return become ready in steps', () => {
  const bounds = { ...shardVersions[6]!, duePerEntryMax: 4 };
  const script = new Script(undefined, bounds);
  script.stamp = begin;
  script.changes(1, create(1, 7));
  script.send(me, Array(8).fill(publish(10, { priority: 9 })));
  script.tick(begin + 10);
  expect([status(script), script.machine.due]).toEqual([{ ready: 3, unsettled: 0, delayed: 5, bytes: 80 }, 0]);
  script.roundTrip();
  script.lead();
  script.lead();
  expect([status(script).ready, script.machine.due]).toEqual([8, never]);
});

it('a queue remembers a bounded number of times at which messages became due', () => {
  const script = begun();
  script.send(
    me,
    Array.from({ length: 600 }, (_, i) => publish(1 + i)),
  );
  for (let i = 1; i <= 600; i++) {
    script.stamp = begin + i;
    script.publish(7, 1);
  }
  script.roundTrip();
  const order = script.machine.waitingMessages(7, 2_000);
  const delayed = order.filter(({ index }) => index === 2).map(({ ordinal }) => ordinal);
  expect(delayed).toEqual(Array.from({ length: 600 }, (_, i) => i));
  // Each delayed message comes at its place or a little later: the older it is, the less exactly.
  const behind = delayed.map((ordinal) => order.findIndex((m) => m.index === 2 && m.ordinal === ordinal) - 2 * ordinal);
  expect(Math.min(...behind)).toBe(0);
  expect(Math.max(...behind)).toBeLessThanOrEqual(8);
  expect(messages(script.send(me, [consume(1, 7)])).length).toBe(1_200);
});

describe('a queue that delays retries', () => {
  const retry = (type: string, further: Arguments = {}): Arguments => ({
    'x-delayed-retry-type': type,
    'x-delayed-retry-min': 100,
    ...further,
  });
  /** The delays of a message that fails, or is merely returned, again and again. */
  function delaysOf(further: Arguments, failed: boolean, times: number): number[] {
    const script = begun(further);
    script.send(me, [publish(0), consume(1, 7)]);
    return Array.from({ length: times }, (_, i) => {
      const from = script.stamp;
      const isAtOnce = leases(script.send(me, [], [settle('requeue', 1, i + 1, 1, failed)])).length > 0;
      if (isAtOnce) return 0;
      expect(status(script)).toEqual({ ready: 0, unsettled: 0, delayed: 1, bytes: 10 });
      script.roundTrip();
      const { due } = script.machine;
      expect(leases(script.tick(due - 1))).toEqual([]);
      expect(leases(script.tick(due))).toHaveLength(1);
      return due - from;
    });
  }

  it.each<[Arguments, boolean, number[]]>([
    [retry('all', { 'x-delayed-retry-max': 250 }), true, [100, 200, 250, 250]],
    // A return that is no failure is not counted.
    [retry('all', { 'x-delayed-retry-max': 250 }), false, [100, 100, 100]],
    [retry('all'), true, [100, 100]],
    [retry('failed'), true, [100]],
    [retry('failed'), false, [0, 0]],
    [retry('returned'), true, [0, 0]],
    [retry('returned'), false, [100]],
    [retry('disabled'), true, [0]],
    [{ 'x-delayed-retry-type': 'all' }, true, [0]],
    [retry('all', { 'x-delayed-retry-multiplier': 3, 'x-delayed-retry-max': 1_000 }), false, [100, 300, 900, 1_000]],
    [retry('all', { 'x-delayed-retry-multiplier': 2 }), true, [100, 200, 400, 800, 1_600]],
    [retry('all', { 'x-delayed-retry-multiplier': 1 }), true, [100, 100, 100]],
  ])('%j, failed: %j: %j', (further, failed, expected) => {
    expect(delaysOf(further, failed, expected.length)).toEqual(expected);
  });

  it('delays what a consumer had that went, and nothing that was never shown', () => {
    const script = begun(retry('failed'));
    script.send(me, [publish(0), publish(0), consume(1, 7, { grantedTo: 2 })]);
    script.send(me, [{ kind: 'cancel', consumer: 1, returnLeases: true }], [settle('release', 1, 2)]);
    expect(status(script)).toEqual({ ready: 1, unsettled: 0, delayed: 1, bytes: 20 });
  });

  it('returns what many leases held in steps', () => {
    const bounds = { ...shardVersions[6]!, returnsPerEntryMax: 2 };
    const script = new Script(undefined, bounds);
    script.changes(1, create(1, 7, false, retry('all')));
    script.send(me, [...Array(5).fill(publish(0)), consume(1, 7)]);
    script.send(me, [{ kind: 'cancel', consumer: 1, returnLeases: true }]);
    for (let i = 0; i < 3; i++) script.lead();
    expect(status(script)).toEqual({ ready: 0, unsettled: 0, delayed: 5, bytes: 50 });
  });

  it('still drops a message beyond its delivery limit, and one whose time to live is over', () => {
    const script = begun(retry('all', { 'x-delivery-limit': 1, 'x-message-ttl': 500 }));
    script.send(me, [publish(0), publish(0), consume(1, 7)]);
    script.send(me, [], [settle('requeue', 1, 1, 2, true)]);
    script.tick(begin + 100);
    script.send(me, [], [settle('requeue', 1, 3, 1, true)]);
    expect(status(script)).toEqual({ ready: 0, unsettled: 1, delayed: 0, bytes: 10 });
    script.stamp = begin + 450;
    script.send(me, [], [settle('requeue', 1, 4)]);
    expect(status(script).delayed).toBe(1);
    script.tick(begin + 550);
    expect([status(script).bytes, script.machine.due]).toEqual([0, never]);
  });

  it('has no effect before machine version 7', () => {
    const script = begun(retry('all'), 6);
    script.send(me, [publish(0), consume(1, 7)]);
    expect(leases(script.send(me, [], [settle('requeue', 1, 1)]))).toHaveLength(1);
  });
});
