// Messages that are leased for a time: who gets them, when they return, and how they are settled by name.

import { describe, expect, it } from 'vitest';
import { ResultCode } from '../../../../cluster/machine/commands.ts';
import type { Arguments } from '../../../../cluster/machine/metadata-types.ts';
import { shardVersions } from '../../../../cluster/machine/versions.ts';
import { type Command, consume, create, nodeOrigin, Script, settle } from './support.ts';

const me = nodeOrigin(1);
const second = 1_000;

/** Queue 7, and node 1 as a receiver of `perReceive` messages for ten seconds at a time. */
function begun(further: Arguments = {}): Script {
  const script = new Script(undefined, ...shardVersions);
  script.version = 7;
  script.stamp = 100 * second;
  script.changes(1, create(1, 7, false, further), create(1, 8));
  return script;
}
const receiver = (receives: number, perReceive = 3, consumer = 1): Command =>
  consume(consumer, 7, { unsettledMax: perReceive, grantedTo: receives * perReceive, leaseMilliseconds: 10 * second });
const name = (index: number, ordinal: number, receives = 1) => ({ queue: 7, index, ordinal, receives });
const accept = (index: number, ordinal: number, receives = 1, isAny = false): Command => ({
  kind: 'received',
  operation: 'accept',
  ...name(index, ordinal, receives),
  isAny,
});
const extend = (index: number, ordinal: number, milliseconds: number, receives = 1, isAny = false): Command => ({
  kind: 'received',
  operation: 'extend',
  milliseconds,
  ...name(index, ordinal, receives),
  isAny,
});
const leases = (lines: readonly string[]) => lines.filter((line) => line.startsWith('lease'));
const codes = (lines: readonly string[]) =>
  lines.filter((line) => line.startsWith('result')).map((line) => Number(line.split(' ')[2]));
const status = (script: Script) => script.machine.queueStatus(7)!;

describe('a receiver', () => {
  it('gets whole receives, and one that got something ends with its entry', () => {
    const script = begun();
    expect(script.send(me, [receiver(2)])).toEqual(['applied 1']);
    expect(leases(script.publish(7, 1))).toEqual(['lease 1#1 = 3.0']);
    expect(leases(script.publish(7, 5))).toEqual(['lease 1#4 = 4.0', 'lease 1#5 = 4.1', 'lease 1#6 = 4.2']);
    expect(status(script)).toMatchObject({ ready: 2, unsettled: 4, consumers: 1 });
    const more: Command = { kind: 'credit', consumer: 1, unsettledMax: 3, grantedTo: 9 };
    expect(leases(script.send(me, [more]))).toEqual(['lease 1#7 = 4.3', 'lease 1#8 = 4.4']);
  });

  it.each([
    [7, ['2.0', '2.1', '2.2'], []],
    [8, ['2.0', '2.2', '2.4'], ['2.1', '2.3', '2.5']],
  ])('of a queue with groups fills a receive from one group, since machine version 8: %i', (version, first, next) => {
    const script = begun({ 'x-message-groups': true });
    script.version = version;
    script.send(
      nodeOrigin(2),
      [1, 2, 1, 2, 1, 2].map((group) => ({ kind: 'publish', queues: [7], bytes: 10, group })),
    );
    const places = (lines: readonly string[]) => leases(lines).map((line) => line.split(' = ')[1]);
    expect(places(script.send(me, [receiver(1)]))).toEqual(first);
    expect(places(script.send(me, [receiver(1, 3, 2)]))).toEqual(next);
  });

  it('can be granted less again', () => {
    const script = begun();
    script.send(me, [receiver(2), { kind: 'credit', consumer: 1, unsettledMax: 3, grantedTo: 0 }]);
    expect(leases(script.publish(7, 1))).toEqual([]);
    expect(status(script)).toMatchObject({ ready: 1, unsettled: 0 });
  });

  it('keeps a queue in use, and its end deletes no queue', () => {
    const script = begun();
    script.changes(2, create(2, 9, true));
    script.send(me, [{ ...receiver(1), queue: 9 } as Command]);
    expect(codes(script.send(me, [{ kind: 'remove', queue: 9, ifUnused: true, ifEmpty: false }]))).toEqual([
      ResultCode.inUse,
    ]);
    script.send(me, [{ kind: 'cancel', consumer: 1, returnLeases: true }]);
    expect(script.machine.pendingRemovals()).toEqual([]);
    script.send(me, [{ ...receiver(1, 3, 2), queue: 9 } as Command, consume(3, 9)]);
    script.send(me, [{ kind: 'cancel', consumer: 3, returnLeases: true }]);
    expect(script.machine.pendingRemovals()).toEqual([9]);
  });

  it('is refused on a queue with a single active consumer or an exclusive one, and before machine version 7 it is a consumer', () => {
    const single = begun({ 'x-single-active-consumer': true });
    expect(codes(single.send(me, [receiver(1)]))).toEqual([ResultCode.refused]);
    const script = begun();
    script.send(me, [consume(5, 7, { exclusive: true })]);
    expect(codes(script.send(me, [receiver(1)]))).toEqual([ResultCode.exclusive]);
    const older = new Script(undefined, ...shardVersions);
    older.version = 6;
    older.changes(1, create(1, 7));
    older.send(me, [receiver(1), accept(2, 0)]);
    older.publish(7, 1);
    older.send(me, [], [settle('accept', 1, 1)]);
    expect(older.machine.queueStatus(7)).toMatchObject({ ready: 0, unsettled: 0 });
  });
});

describe('a message leased for a time', () => {
  const received = (further: Arguments = {}) => {
    const script = begun(further);
    script.send(me, [receiver(1)]);
    script.publish(7, 2);
    return script;
  };

  it('stays leased when its receiver ends, and when the node of its receiver is gone', () => {
    const script = received();
    script.send(me, [{ kind: 'cancel', consumer: 1, returnLeases: true }]);
    script.changes(2, { kind: 'fence', version: 2, node: 1, incarnation: 1 });
    expect(status(script)).toMatchObject({ ready: 0, unsettled: 2, consumers: 0, bytes: 20 });
    expect([...script.machine.liveEntries(1, script.index)]).toEqual([3]);
    script.roundTrip();
    script.watch({ node: 2, incarnation: 1 });
    expect(codes(script.send(nodeOrigin(2), [accept(3, 0), accept(3, 1)]))).toEqual([]);
    expect(status(script)).toMatchObject({ ready: 0, unsettled: 0, bytes: 0 });
    expect([...script.machine.liveEntries(1, script.index)]).toEqual([]);
  });

  it('returns when its time is over, as a failed delivery', () => {
    const script = received();
    expect(script.machine.due).toBe(110 * second);
    script.tick(110 * second - 1);
    expect(status(script)).toMatchObject({ ready: 0, unsettled: 2 });
    script.tick(110 * second);
    expect(status(script)).toMatchObject({ ready: 2, unsettled: 0 });
    expect(script.machine.due).toBe(Number.POSITIVE_INFINITY);
    const again = script.send(me, [{ kind: 'credit', consumer: 1, unsettledMax: 3, grantedTo: 6 }]);
    expect(leases(again)).toEqual([
      'lease 1#4 = 3.0 redelivered count 1 of 1',
      'lease 1#5 = 3.1 redelivered count 1 of 1',
    ]);
  });

  it('is dropped when that happens too often', () => {
    const script = received({ 'x-delivery-limit': 0 });
    script.tick(110 * second);
    expect(status(script)).toMatchObject({ ready: 0, unsettled: 0, bytes: 0 });
  });

  it('can be extended, also in the last entry before it would return', () => {
    const script = received();
    script.stamp = 110 * second;
    script.send(me, [extend(3, 0, 5 * second)]);
    expect(status(script)).toMatchObject({ ready: 1, unsettled: 1 });
    expect(script.machine.due).toBe(115 * second);
    script.send(me, [extend(3, 0, 0)]);
    expect(status(script)).toMatchObject({ ready: 2, unsettled: 0 });
  });

  it('is settled once: later calls are told that it is gone, or that others may have it', () => {
    const script = received();
    expect(codes(script.send(me, [accept(3, 0), accept(3, 0), extend(3, 0, 1)]))).toEqual([
      ResultCode.gone,
      ResultCode.gone,
    ]);
    script.tick(110 * second);
    expect(codes(script.send(me, [accept(3, 1), extend(3, 1, 1)]))).toEqual([ResultCode.lost, ResultCode.lost]);
    script.send(me, [{ kind: 'credit', consumer: 1, unsettledMax: 3, grantedTo: 6 }]);
    expect(codes(script.send(me, [accept(3, 1), accept(3, 1, 2)]))).toEqual([ResultCode.lost]);
    expect(status(script)).toMatchObject({ ready: 0, unsettled: 0 });
  });

  it('can be lost to a consumer without a time', () => {
    const script = received();
    script.tick(110 * second);
    script.send(me, [consume(2, 7)]);
    expect(codes(script.send(me, [accept(3, 1)]))).toEqual([ResultCode.lost]);
  });

  it.each([{}, { 'x-max-priority': 5 }])(
    'may be settled and extended by an earlier name, if asked for: %o',
    (further) => {
      const script = begun(further);
      script.send(me, [receiver(1)]);
      script.send(nodeOrigin(2), Array(3).fill({ kind: 'publish', queues: [7], bytes: 10, priority: 3 }));
      script.tick(110 * second);
      expect(codes(script.send(me, [accept(3, 0, 1, true), extend(3, 1, 5 * second, 1, true)]))).toEqual([]);
      expect(status(script)).toMatchObject({ ready: 1, unsettled: 1, bytes: 20 });
      script.send(me, [{ kind: 'credit', consumer: 1, unsettledMax: 3, grantedTo: 6 }]);
      expect(codes(script.send(me, [accept(3, 2, 1, true), accept(3, 1, 1, true)]))).toEqual([]);
      expect(status(script)).toMatchObject({ ready: 0, unsettled: 0, bytes: 0 });
    },
  );

  it('returns as if never delivered, if its client got nothing', () => {
    const script = received();
    const release: Command = { kind: 'received', operation: 'release', ...name(3, 0), isAny: false };
    const credit: Command = { kind: 'credit', consumer: 1, unsettledMax: 3, grantedTo: 6 };
    expect(leases(script.send(me, [release, credit]))).toEqual(['lease 1#4 = 3.0']);
  });

  it.each([{}, { 'x-message-groups': true }])(
    'is dropped by a purge that asks for it, and no other lease is: %o',
    (further) => {
      const script = begun(further);
      script.send(me, [consume(2, 7, { unsettledMax: 1 }), receiver(1)]);
      const publish = (group: number): Command => ({ kind: 'publish', queues: [7], bytes: 10, group });
      script.send(nodeOrigin(2), [1, 2, 3, 4, 5].map(publish));
      expect(status(script)).toMatchObject({ ready: 1, unsettled: 4, bytes: 50 });
      expect(script.send(me, [{ kind: 'purge', queue: 7, received: true }])).toContain(
        `result 2/0: ${ResultCode.ok} 4 0`,
      );
      expect(status(script)).toMatchObject({ ready: 0, unsettled: 1, bytes: 10 });
      expect(script.machine.due).toBe(Number.POSITIVE_INFINITY);
    },
  );

  it('goes with its queue, and stays when the queue is purged', () => {
    const script = received();
    script.send(me, [{ kind: 'purge', queue: 7 }]);
    expect(status(script)).toMatchObject({ ready: 0, unsettled: 2 });
    script.changes(2, { kind: 'delete', version: 2, uid: 7 });
    expect([script.machine.due, [...script.machine.liveEntries(1, script.index)]]).toEqual([
      Number.POSITIVE_INFINITY,
      [],
    ]);
    expect(codes(script.send(me, [accept(3, 0)]))).toEqual([ResultCode.noQueue]);
  });
});

describe('after a change of the leader', () => {
  it('leases of earlier terms outlive its first entry by ten seconds, and new ones do not', () => {
    const script = begun();
    script.send(me, [receiver(2)]);
    script.publish(7, 1);
    script.term = 2;
    script.tick(130 * second);
    expect(status(script)).toMatchObject({ ready: 0, unsettled: 1 });
    expect(script.machine.due).toBe(140 * second);
    script.roundTrip();
    const short = consume(2, 7, { unsettledMax: 1, grantedTo: 1, leaseMilliseconds: second });
    script.send(me, [{ kind: 'cancel', consumer: 1, returnLeases: true }, short]);
    script.publish(7, 1);
    script.tick(132 * second);
    expect(status(script)).toMatchObject({ ready: 1, unsettled: 1 });
    script.tick(140 * second);
    expect(status(script)).toMatchObject({ ready: 2, unsettled: 0 });
  });
});

describe('a session that missed events', () => {
  it('learns which messages its receivers got, and not which others got or which were extended', () => {
    const script = begun();
    script.send(me, [receiver(1), receiver(2, 1, 2)]);
    script.send(nodeOrigin(2), [receiver(1, 1)]);
    script.publish(7, 6);
    const known = script.resume();
    expect(known).toHaveLength(5);
    script.roundTrip();
    expect(script.resume()).toEqual(known);
    expect(script.resume((consumer) => (consumer === 1 ? 3 : 99))).toEqual(known.slice(2, 3));
    const [, index, ordinal] = /= (\d+)\.(\d+)/.exec(known[0]!)!;
    script.send(me, [extend(Number(index), Number(ordinal), 20 * second)]);
    expect(script.resume()).toEqual(known.slice(1));
  });
});

it('many leases that end at once return in steps', () => {
  const script = begun();
  for (let i = 0; i < 2; i++) script.publish(7, 4_500);
  script.send(me, [receiver(1, 9_000), { kind: 'cancel', consumer: 1, returnLeases: false }]);
  expect(status(script)).toMatchObject({ ready: 0, unsettled: 9_000 });
  script.tick(110 * second);
  expect(status(script)).toMatchObject({ ready: 8_192, unsettled: 808 });
  expect(script.machine.due).toBeLessThanOrEqual(script.stamp);
  script.roundTrip();
  script.tick(110 * second + 1);
  expect(status(script)).toMatchObject({ ready: 8_704, unsettled: 296 });
  script.tick(110 * second + 2);
  expect(status(script)).toMatchObject({ ready: 9_000, unsettled: 0 });
});
