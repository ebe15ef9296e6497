// Ordered groups of a queue: who gets which message, and what holds a group up.

import { describe, expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { shardVersions } from '../../../../cluster/machine/versions.ts';
import { type Command, consume, create, nodeOrigin, Script, settle } from './support.ts';

const me = nodeOrigin(1);

/** Publishes to these groups, in this order; 0: without a group. */
const publish = (...groups: readonly number[]): Command[] =>
  groups.map((group) => ({ kind: 'publish', queues: [7], bytes: 10, ...(group > 0 ? { group } : {}) }));

function begun(further = {}, version = 7): Script {
  const script = new Script(undefined, ...shardVersions);
  script.version = version;
  script.stamp = 1_000_000;
  script.changes(1, create(1, 7, false, { 'x-message-groups': true, ...further }));
  return script;
}

/** Which message each consumer was given, by the ordinals of the publishes in entry 2. */
const given = (lines: readonly string[]) =>
  lines.flatMap((line) => /^lease (\d+)#\d+ = \d+\.(\d+)/.exec(line)?.slice(1, 3).join(':') ?? []);

describe('a group', () => {
  it('belongs to the consumer that has a message of it; others get other groups', () => {
    const script = begun();
    script.send(me, publish(1, 1, 2, 1, 3, 0, 0));
    const two = { unsettledMax: 2 };
    expect(given(script.send(me, [consume(1, 7, two), consume(2, 7, two), consume(3, 7, two)]))).toEqual([
      ...['1:0', '1:1', '2:2', '2:4', '3:5', '3:6'],
    ]);
    expect(given(script.send(me, [], [settle('accept', 3, 1, 2)]))).toEqual([]);
    expect(given(script.send(me, [], [settle('accept', 1, 1)]))).toEqual(['1:3']);
    expect(script.machine.queueStatus(7)).toMatchObject({ ready: 0, unsettled: 4 });
  });

  it('is free for the next consumer when none of its messages is out', () => {
    const script = begun();
    script.send(me, publish(1, 1, 1));
    const one = { unsettledMax: 1 };
    expect(given(script.send(me, [consume(1, 7, one), consume(2, 7, one)]))).toEqual(['1:0']);
    expect(given(script.send(me, [], [settle('accept', 1, 1)]))).toEqual(['2:1']);
    script.roundTrip();
    expect(given(script.send(me, [], [settle('accept', 2, 1)]))).toEqual(['1:2']);
  });

  it('hands out nothing after a return until all later messages have left or returned', () => {
    const script = begun();
    script.send(me, publish(1, 1, 1, 1, 1));
    script.send(me, [consume(1, 7, { unsettledMax: 4 }), consume(2, 7)]);
    expect(given(script.send(me, [], [settle('requeue', 1, 2)]))).toEqual([]);
    expect(given(script.send(me, [], [settle('accept', 1, 3)]))).toEqual([]);
    script.roundTrip();
    expect(given(script.send(me, [], [settle('accept', 1, 4)]))).toEqual(['1:1', '1:4']);
  });

  it('goes on in order with another consumer when its own one dies', () => {
    const script = begun();
    script.send(me, publish(1, 1, 1, 1, 2));
    script.send(nodeOrigin(2), [consume(1, 7, { unsettledMax: 3 })]);
    expect(given(script.send(me, [consume(2, 7)]))).toEqual(['2:4']);
    const fence = { kind: 'fence', version: 2, node: 2, incarnation: 1 } as const;
    expect(given(script.changes(2, fence))).toEqual(['2:0', '2:1', '2:2', '2:3']);
  });

  it('takes a new message straight to its consumer, unless that has no room', () => {
    const script = begun();
    const two = { unsettledMax: 2 };
    const lines = script.send(me, [consume(1, 7, two), consume(2, 7, two), ...publish(1, 2, 1, 1, 2)]);
    expect(given(lines)).toEqual(['1:2', '2:3', '1:4', '2:6']);
    expect(script.machine.queueStatus(7)).toMatchObject({ ready: 1, unsettled: 4 });
  });
});

it('`get` takes the first message that no other consumer must have', () => {
  const script = begun();
  script.send(me, publish(1, 1, 2));
  const get = (consumer: number): Command => ({ kind: 'get', consumer, queue: 7, noAck: false });
  const results = (lines: readonly string[]) => lines.filter((line) => line.startsWith('result'));
  expect(given(script.send(me, [get(1), get(2)]))).toEqual(['1:0', '2:2']);
  expect(results(script.send(me, [get(2), get(3)]))).toEqual([
    `result 3/0: ${ResultCode.empty} 0 0`,
    `result 3/1: ${ResultCode.empty} 0 0`,
  ]);
  expect(given(script.send(me, [get(1)]))).toEqual(['1:1']);
});

it('one receive takes several messages of a group, and no other one gets more until these have left or returned', () => {
  const script = begun();
  script.send(me, publish(1, 1, 1, 1, 2));
  const receive = { unsettledMax: 3, leaseMilliseconds: 10_000 };
  const accept = (ordinal: number): Command => {
    return { kind: 'received', operation: 'accept', queue: 7, index: 2, ordinal, receives: 1, isAny: false };
  };
  expect(given(script.send(me, [consume(1, 7, { ...receive, grantedTo: 9 })]))).toEqual(['1:0', '1:1', '1:2', '1:4']);
  script.roundTrip();
  expect(given(script.send(me, [accept(0), accept(1), consume(2, 7)]))).toEqual([]);
  expect(given(script.tick(script.stamp + 10_000))).toEqual(['1:2', '2:4', '1:3']);
});

it('a message that waits for its time holds up those behind it, and no other group', () => {
  const script = begun({ 'x-delayed-retry-type': 'all', 'x-delayed-retry-min': 5_000 });
  const late = { kind: 'publish', queues: [7], bytes: 1, group: 1, delay: 3_000 } as const;
  expect(given(script.send(me, [consume(1, 7), ...publish(1), late, ...publish(1, 2)]))).toEqual(['1:1', '1:4']);
  expect(script.machine.queueStatus(7)).toMatchObject({ ready: 1, delayed: 1, unsettled: 2 });
  script.roundTrip();
  expect(given(script.tick(script.stamp + 3_000))).toEqual(['1:2', '1:3']);
  expect(given(script.send(me, publish(1), [settle('requeue', 1, 1), settle('accept', 1, 3, 2)]))).toEqual([]);
  expect(given(script.tick(script.stamp + 5_000))).toEqual(['1:1', '1:0']);
});

describe('a blocked group', () => {
  /** Consumer 1 has the first message of group 1, and no room for more; 2 waits. */
  function blocked(further = {}, more: readonly Command[] = publish(1, 1)): Script {
    const script = begun(further);
    script.send(me, [consume(1, 7, { unsettledMax: 1 }), consume(2, 7), ...publish(1)]);
    script.send(me, more);
    expect(script.machine.queueStatus(7)).toMatchObject({ ready: more.length, unsettled: 1 });
    return script;
  }

  it('holds up no other message', () => {
    const script = blocked();
    expect(given(script.send(me, publish(0, 2, 1, 3)))).toEqual(['2:0', '2:1', '2:3']);
    expect(script.machine.waitingMessages(7, 9).map(({ index }) => index)).toEqual([3, 3, 4]);
  });

  it('drops its first ready messages when the queue is too long', () => {
    const script = blocked({ 'x-max-length': 2 });
    expect(given(script.send(me, publish(1, 2)))).toEqual(['2:1']);
    expect(script.machine.waitingMessages(7, 9).map(({ index, ordinal }) => `${index}.${ordinal}`)).toEqual([
      ...['3.1', '4.0'],
    ]);
  });

  it('loses messages that expire, by the time of the queue or of the publisher', () => {
    const wishes = [30_000, 10_000, 20_000].map(
      (expiration): Command => ({ kind: 'publish', queues: [7], bytes: 1, group: 1, expiration }),
    );
    const left = (script: Script, after: number) => {
      script.tick(script.stamp + after);
      return script.machine.waitingMessages(7, 9).map(({ ordinal }) => ordinal);
    };
    const script = blocked({}, wishes);
    expect([left(script, 10_000), left(script, 9_999), left(script, 1)]).toEqual([[0, 2], [0, 2], [0]]);
    const other = blocked({ 'x-message-ttl': 15_000 }, wishes);
    expect([left(other, 14_999), left(other, 100)]).toEqual([[0, 2], []]);
  });

  it('is purged and keeps its consumer', () => {
    const script = blocked();
    const lines = script.send(me, [{ kind: 'purge', queue: 7 }, ...publish(1, 2)]);
    expect(lines).toContain(`result 3/0: ${ResultCode.ok} 2 0`);
    expect(given(lines)).toEqual(['2:2']);
    expect(script.machine.debt).toBe(0);
    script.roundTrip();
    expect(given(script.send(me, [], [settle('accept', 1, 1)]))).toEqual(['2:1']);
    expect([...script.machine.liveEntries(1, script.index)]).toEqual([4]);
  });

  it('goes on after a message that exceeds its delivery limit', () => {
    const script = blocked({ 'x-delivery-limit': 0 });
    expect(given(script.send(me, [], [settle('requeue', 1, 1, 1, true)]))).toEqual(['2:0', '2:1']);
  });
});

it.each([
  [35, ['1:0', '1:1', '1:2', '1:3']],
  [36, ['1:2', '1:0', '1:1', '1:3']],
])('in version %i, a quorum queue with groups orders two messages with a priority as %j', (version, expected) => {
  const script = begun({}, version);
  const high = publish(0, 1).map((command) => ({ ...command, priority: 9 }) as Command);
  script.send(me, [...publish(1, 0), ...high]);
  expect(given(script.send(me, [consume(1, 7)]))).toEqual(expected);
});

it.each([
  ['before version 7', {}, 6],
  ['with priorities', { 'x-max-priority': 3 }, 7],
  ['with a single active consumer', { 'x-single-active-consumer': true }, 7],
])('a queue has no groups %s', (_, further, version) => {
  const script = begun(further, version);
  script.send(me, publish(1, 1));
  const one = { unsettledMax: 1 };
  const lines = script.send(me, [consume(1, 7, one), consume(2, 7, one)]);
  expect(given(lines)).toEqual(version === 7 && 'x-single-active-consumer' in further ? ['1:0'] : ['1:0', '2:1']);
});

it('a queue whose groups are empty has the same snapshot as one that never had any', () => {
  const [script, other] = [begun(), begun()];
  script.send(me, [...publish(1, 2), consume(1, 7)]);
  script.send(me, [], [settle('accept', 1, 1, 2)]);
  other.send(me, [...publish(0, 0), consume(1, 7)]);
  other.send(me, [], [settle('accept', 1, 1, 2)]);
  const size = (each: Script) => Buffer.concat(drain(each.machine.snapshot())).length;
  expect(size(script)).toBe(size(other));
});
