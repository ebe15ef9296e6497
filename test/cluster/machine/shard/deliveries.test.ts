// Delivery rules of queues, one script each: limits of failures, a single active consumer, priorities.

import { describe, expect, it } from 'vitest';
import type { Arguments } from '../../../../cluster/machine/metadata-types.ts';
import {
  fifthStoreBounds,
  fourthStoreBounds,
  storeBounds,
  thirdStoreBounds,
} from '../../../../cluster/machine/queue/bounds.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { consume, create, idle, nodeOrigin, Script, settle } from './support.ts';

const me = nodeOrigin(1);

/** Queue 7 exists, with these arguments. */
function started(further: Arguments, bounds = fourthStoreBounds): Script {
  const script = new Script({ node: 1, incarnation: 1 }, storeBounds, bounds);
  script.version = 2;
  script.changes(7, create(7, 7, false, further));
  return script;
}
const status = (script: Script) => script.machine.queueStatus(7);
const leases = (lines: readonly string[]) => lines.filter((line) => line.startsWith('lease'));

describe('a queue with a delivery limit', () => {
  const twice = { 'x-delivery-limit': 2, 'x-dead-letter-exchange': 'dlx' };

  it('makes a message a dead letter after one failure more than the limit', () => {
    const script = started(twice);
    script.publish(7, 1);
    script.send(me, [consume(1, 7, { grantedTo: 9 })]);
    for (const lease of [1, 2]) {
      script.send(me, [], [settle('requeue', 1, lease, 1, true)]);
      expect(status(script)).toMatchObject({ ready: 0, unsettled: 1, bytes: 10 });
      script.roundTrip();
    }
    script.send(me, [], [settle('requeue', 1, 3, 1, true)]);
    expect(status(script)).toMatchObject({ ready: 0, unsettled: 0, bytes: 0 });
    expect(script.machine.letters(9)).toMatchObject([{ index: 2, ordinal: 0, reason: 'delivery_limit' }]);
    script.roundTrip();
  });

  it('does not count returns without a failure', () => {
    const script = started(twice);
    script.publish(7, 1);
    script.send(me, [consume(1, 7, { grantedTo: 99 })]);
    for (let lease = 1; lease <= 9; lease++) script.send(me, [], [settle('requeue', 1, lease)]);
    expect(status(script)).toMatchObject({ unsettled: 1 });
  });

  it('counts dead consumers, also those whose messages return in steps', () => {
    const script = started({ 'x-delivery-limit': 0 }, { ...fourthStoreBounds, returnsPerEntryMax: 2 });
    script.publish(7, 9);
    script.send(me, [consume(1, 7, { grantedTo: 9 })]);
    script.send(me, [{ kind: 'cancel', consumer: 1, returnLeases: true }]);
    for (let i = 0; i < 5; i++) script.lead();
    expect(status(script)).toMatchObject({ ready: 0, unsettled: 0, bytes: 0 });
    expect([...script.machine.liveEntries(1, 99)]).toEqual([]);
  });

  it('forgets the expiration of messages that it drops', () => {
    const [lasting, expiring] = [{}, { expiration: 60_000 }].map((life) => {
      const script = started({ 'x-delivery-limit': 0 }, { ...fourthStoreBounds, returnsPerEntryMax: 2 });
      const publish = { kind: 'publish', queues: [7], bytes: 10, ...life } as const;
      script.send(me, [publish, publish, publish, consume(1, 7, { grantedTo: 9 })]);
      script.send(me, [{ kind: 'cancel', consumer: 1, returnLeases: true }]);
      for (let i = 0; i < 3; i++) script.lead();
      expect(status(script)).toEqual(idle);
      // The queue is checked once more, when the messages would have expired.
      script.stamp += 60_000;
      script.lead();
      return Buffer.concat(drain(script.machine.snapshot())).length;
    });
    expect(expiring).toBe(lasting);
  });

  it('keeps everything in earlier versions', () => {
    const script = started({ 'x-delivery-limit': 0 }, thirdStoreBounds);
    script.publish(7, 1);
    script.send(me, [consume(1, 7, { grantedTo: 1 })]);
    script.send(me, [], [settle('requeue', 1, 1, 1, true)]);
    expect(status(script)).toMatchObject({ ready: 1 });
  });
});

describe('a queue with a single active consumer', () => {
  const single = { 'x-single-active-consumer': true };

  it('serves the first one, and the next one when that has ended', () => {
    const script = started(single);
    script.send(me, [consume(1, 7), consume(2, 7), consume(3, 7)]);
    const publish = { kind: 'publish', queues: [7], bytes: 10 } as const;
    expect(leases(script.send(me, [publish, publish]))).toEqual(['lease 1#1 = 3.0', 'lease 1#2 = 3.1']);
    script.roundTrip();
    expect(leases(script.send(me, [publish]))).toEqual(['lease 1#3 = 4.0']);
    // The messages of the cancelled consumer come first.
    expect(leases(script.send(me, [{ kind: 'cancel', consumer: 1, returnLeases: true }, publish]))).toEqual([
      'lease 2#1 = 3.0 redelivered count 1',
      'lease 2#2 = 3.1 redelivered count 1',
      'lease 2#3 = 4.0 redelivered count 1',
      'lease 2#4 = 5.1',
    ]);
  });

  it('waits for its active one, even if others have room', () => {
    const script = started(single);
    script.send(me, [consume(1, 7, { unsettledMax: 1 }), consume(2, 7)]);
    script.publish(7, 3);
    expect(status(script)).toMatchObject({ ready: 2, unsettled: 1 });
    script.roundTrip();
    expect(leases(script.send(me, [], [settle('accept', 1, 1)]))).toEqual(['lease 1#2 = 3.1']);
  });

  it('changes to one of a higher priority when no message is leased', () => {
    const script = started(single);
    script.send(me, [consume(1, 7)]);
    script.publish(7, 2);
    script.send(me, [consume(2, 7, { priority: 5 })]);
    script.publish(7, 1);
    expect(status(script)).toMatchObject({ ready: 1, unsettled: 2 });
    script.send(me, [], [settle('accept', 1, 1)]);
    script.roundTrip();
    expect(leases(script.send(me, [], [settle('accept', 1, 2)]))).toEqual(['lease 2#1 = 5.0']);
    script.send(me, [{ kind: 'cancel', consumer: 2, returnLeases: true }]);
    expect(status(script)).toMatchObject({ ready: 0, unsettled: 1 });
  });

  it('serves all of them in earlier versions', () => {
    const script = started(single, thirdStoreBounds);
    script.send(me, [consume(1, 7), consume(2, 7)]);
    script.publish(7, 2);
    expect(script.machine.pipesOf(1)).toMatchObject([{ leases: 2 }]);
    expect(leases(script.send(me, [], [settle('accept', 2, 1)]))).toEqual([]);
    expect(status(script)).toMatchObject({ unsettled: 1 });
  });
});

/** One message of each priority; null: without one. */
const publish = (...priorities: (number | null)[]) =>
  priorities.map((priority) => {
    const named = priority === null ? {} : { priority };
    return { kind: 'publish', queues: [7], bytes: 10, ...named } as const;
  });
const ordinals = (lines: readonly string[]) => leases(lines).map((line) => Number(/\.(\d+)/.exec(line)?.[1]));

describe('a queue with priorities', () => {
  it('hands out the highest first, and each in its order', () => {
    const script = started({ 'x-max-priority': 5 });
    script.send(me, publish(1, 5, 0, 9, 5, 1));
    expect(status(script)).toMatchObject({ ready: 6, bytes: 60 });
    script.roundTrip();
    expect(ordinals(script.send(me, [consume(1, 7)]))).toEqual([1, 3, 4, 0, 5, 2]);
  });

  it('puts returned messages before all others in version 4', () => {
    const script = started({ 'x-max-priority': 5 });
    script.send(me, publish(1, 2));
    script.send(me, [consume(1, 7, { grantedTo: 1 })]);
    script.send(me, publish(5), [settle('requeue', 1, 1)]);
    script.roundTrip();
    expect(leases(script.send(me, [consume(2, 7)]))).toEqual([
      'lease 2#1 = 2.1 redelivered',
      'lease 2#2 = 4.0',
      'lease 2#3 = 2.0',
    ]);
  });

  it('drops and expires its first ones, too', () => {
    const script = started({ 'x-max-priority': 5, 'x-max-length': 2 });
    script.send(me, publish(1, 5, 0));
    expect(status(script)).toMatchObject({ ready: 2 });
    script.send(me, [{ kind: 'publish', queues: [7], bytes: 10, priority: 3, expiration: 5 }]);
    expect(status(script)).toMatchObject({ ready: 2 });
    script.send(me, [{ kind: 'purge', queue: 7 }]);
    expect(status(script)).toMatchObject({ ready: 0, bytes: 0 });
    expect([...script.machine.liveEntries(1, 99)]).toEqual([]);
  });

  it('expires an older message of a lower priority when a get has taken the one before it', () => {
    const script = started({ 'x-max-priority': 5, 'x-message-ttl': 100 }, fifthStoreBounds);
    script.send(me, publish(0));
    script.stamp = 60;
    script.send(me, publish(5));
    script.send(me, [{ kind: 'get', consumer: 1, queue: 7, noAck: false }]);
    expect(status(script)).toMatchObject({ ready: 1, unsettled: 1 });
    expect(script.machine.due).toBe(100);
    script.tick(100);
    expect(status(script)).toMatchObject({ ready: 0, unsettled: 1 });
  });

  it('ignores them in earlier versions', () => {
    const script = started({ 'x-max-priority': 5 }, thirdStoreBounds);
    script.send(me, publish(0, 5));
    expect(ordinals(script.send(me, [consume(1, 7)]))).toEqual([0, 1]);
  });
});

describe('returned messages', () => {
  const ranked = (further: Arguments = { 'x-max-priority': 5 }, bounds = fifthStoreBounds) => started(further, bounds);

  it('wait behind more urgent ones, and before those of their own priority', () => {
    const script = ranked();
    script.send(me, publish(1, 1, 3, 1));
    script.send(me, [consume(1, 7, { grantedTo: 3 })]);
    // Ordinals 2, 0 and 1 are leased, and return in another order.
    script.send(me, publish(5, 1, 0), [settle('requeue', 1, 3), settle('requeue', 1, 1), settle('release', 1, 2)]);
    script.roundTrip();
    expect(leases(script.send(me, [consume(2, 7)]))).toEqual([
      'lease 2#1 = 4.0',
      'lease 2#2 = 2.2 redelivered of 1',
      'lease 2#3 = 2.0',
      'lease 2#4 = 2.1 redelivered of 1',
      'lease 2#5 = 2.3',
      'lease 2#6 = 4.1',
      'lease 2#7 = 4.2',
    ]);
  });

  it('keep their priority when their consumer ends, also when they return in steps', () => {
    const script = ranked({ 'x-max-priority': 5 }, { ...fifthStoreBounds, returnsPerEntryMax: 2 });
    script.send(me, publish(1, 2, 3, 4, 5));
    script.send(me, [consume(1, 7)]);
    script.send(me, [{ kind: 'cancel', consumer: 1, returnLeases: true }]);
    script.roundTrip();
    for (let entry = 0; entry < 3; entry++) script.lead();
    script.roundTrip();
    expect(ordinals(script.send(me, [consume(2, 7)]))).toEqual([4, 3, 2, 1, 0]);
  });

  it('are dropped and purged like others', () => {
    const script = ranked({ 'x-max-priority': 5, 'x-max-length': 3 });
    script.send(me, publish(1, 5, 3));
    script.send(me, [consume(1, 7, { grantedTo: 2 })]);
    script.send(me, publish(4, 2), [settle('requeue', 1, 1, 2)]);
    // Five messages are ready, and the first two of them exceed the limit.
    expect(status(script)).toMatchObject({ ready: 3, bytes: 30 });
    expect([...script.machine.liveEntries(1, 99)]).toEqual([2, 4]);
    script.send(me, [{ kind: 'purge', queue: 7 }]);
    expect(status(script)).toMatchObject({ ready: 0, bytes: 0 });
    expect([...script.machine.liveEntries(1, 99)]).toEqual([]);
  });
});

describe('a quorum queue without a maximum priority', () => {
  it('has priorities from 0 to 31, and 4 for messages without one', () => {
    const script = started({}, fifthStoreBounds);
    script.send(me, publish(null, 0, 4, 31, 3, 200, 5, null));
    expect(status(script)).toMatchObject({ ready: 8, bytes: 80 });
    script.roundTrip();
    expect(ordinals(script.send(me, [consume(1, 7)]))).toEqual([3, 5, 6, 0, 2, 7, 4, 1]);
    script.send(me, [], [settle('requeue', 1, 1, 8)]);
    script.send(me, publish(4, 6));
    script.roundTrip();
    script.send(me, [{ kind: 'cancel', consumer: 1, returnLeases: true }]);
    const [urgent, ...others] = leases(script.send(me, [consume(2, 7, { grantedTo: 3 })]));
    expect([urgent, others.length]).toEqual(['lease 2#1 = 2.3 redelivered count 1 of 2', 2]);
  });

  it('has none in version 4, and other queues never have', () => {
    const classic = { 'x-queue-type': 'classic' };
    for (const script of [started({}, fourthStoreBounds), started(classic, fifthStoreBounds)]) {
      script.send(me, publish(null, 0, 31));
      expect(ordinals(script.send(me, [consume(1, 7)]))).toEqual([0, 1, 2]);
    }
  });

  it('with a maximum priority gives messages without one the lowest', () => {
    const script = started({ 'x-max-priority': 9 }, fifthStoreBounds);
    script.send(me, publish(null, 0, 1, 31));
    expect(ordinals(script.send(me, [consume(1, 7)]))).toEqual([3, 2, 0, 1]);
  });
});

describe('the history of a message', () => {
  it('counts each consumer that had it, and failures separately', () => {
    const script = started({}, fifthStoreBounds);
    script.publish(7, 1);
    script.send(me, [consume(1, 7)]);
    const again = (...settles: Parameters<typeof settle>) => leases(script.send(me, [], [settle(...settles)]));
    expect(again('requeue', 1, 1)).toEqual(['lease 1#2 = 2.0 redelivered of 1']);
    expect(again('requeue', 1, 2, 1, true)).toEqual(['lease 1#3 = 2.0 redelivered count 1 of 2']);
    // The message was never shown to a client.
    expect(again('release', 1, 3)).toEqual(['lease 1#4 = 2.0 redelivered count 1 of 2']);
    script.roundTrip();
    expect(leases(script.resume())).toEqual(['lease 1#4 = 2.0 redelivered count 1 of 2']);
    script.send(me, [{ kind: 'cancel', consumer: 1, returnLeases: true }]);
    script.roundTrip();
    expect(leases(script.send(me, [consume(2, 7)]))).toEqual(['lease 2#1 = 2.0 redelivered count 2 of 3']);
  });
});
