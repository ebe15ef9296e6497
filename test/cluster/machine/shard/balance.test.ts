// The message balance of queues: each way of leaving counts under its own reason. `Script` also checks after every entry that the balance adds up.

import { describe, expect, it } from 'vitest';
import type { Balance } from '../../../../cluster/machine/balance.ts';
import { volatileGroupOf } from '../../../../cluster/machine/groups.ts';
import { ListEnd, type ListOperation } from '../../../../cluster/machine/lists/command.ts';
import type { Destination } from '../../../../cluster/machine/messages/outbox.ts';
import type { Arguments } from '../../../../cluster/machine/metadata-types.ts';
import { ShardMachine } from '../../../../cluster/machine/shard/shard.ts';
import { shardVersions, since } from '../../../../cluster/machine/versions.ts';
import { consume, create, forward, nodeOrigin, Script, settle } from './support.ts';

const me = nodeOrigin(1);

/** Queue 7 with these arguments, and the plain queue 8. */
function started(table: Arguments = {}, version: number = since.balances): Script {
  const script = new Script(undefined, ...shardVersions);
  Object.assign(script, { version, stamp: 1_000 });
  script.changes(8, create(7, 7, false, table), create(8, 8));
  return script;
}

const withoutZeros = ({ removed, ...rest }: Balance) =>
  Object.fromEntries(Object.entries({ ...rest, ...removed }).filter(([, count]) => count > 0));

/** Reads the balance of a queue after a snapshot was restored. */
function countsOf(script: Script, uid = 7) {
  script.roundTrip();
  return withoutZeros(script.machine.balanceOf(uid)!);
}

function route(script: Script, ...letters: Destination[][]): void {
  script.lead({ kind: 'route', json: JSON.stringify({ first: script.machine.lettersRouted, version: 0, letters }) });
}

describe('the balance of a queue', () => {
  it('counts acknowledged and rejected messages, and a requeued message stays present', () => {
    const script = started();
    script.publish(7, 6);
    script.send(me, [consume(1, 7)]);
    script.send(me, [], [settle('accept', 1, 1, 3), settle('discard', 1, 4, 2), settle('requeue', 1, 6)]);
    expect(countsOf(script)).toEqual({ received: 6, present: 1, acknowledged: 3, rejected: 2 });
  });

  it('counts a message that exceeds the delivery limit as rejected', () => {
    const script = started({ 'x-delivery-limit': 0 });
    script.publish(7, 1);
    script.send(me, [consume(1, 7)]);
    script.send(me, [], [settle('requeue', 1, 1, 1, true)]);
    expect(countsOf(script)).toEqual({ received: 1, rejected: 1 });
  });

  it('counts expired messages and those dropped at the length limit', () => {
    const script = started({ 'x-message-ttl': 500, 'x-max-length': 2 });
    script.publish(7, 5);
    script.tick(2_000);
    expect(countsOf(script)).toEqual({ received: 5, dropped_at_limit: 3, expired: 2 });
  });

  it('does not count a publish that got a nack, but counts a dead letter that the full queue destroys', () => {
    const script = started({ 'x-max-length': 1, 'x-overflow': 'reject-publish' });
    const transfer = { kind: 'transfer', source: 4, queues: [7], bytes: 1, parts: false } as const;
    script.publish(7, 3);
    script.send(me, [{ ...transfer, after: 0, row: 1, isKept: true }]);
    expect(countsOf(script)).toEqual({ received: 1, present: 1 });
    script.send(me, [{ ...transfer, after: 1, row: 2 }]);
    expect(countsOf(script)).toEqual({ received: 2, present: 1, dropped_at_limit: 1 });
  });

  it('counts a dead letter when it is routed, and as destroyed if no queue is bound for it', () => {
    const script = started({ 'x-max-length': 0, 'x-dead-letter-exchange': 'dlx' });
    script.publish(7, 3);
    expect(countsOf(script)).toEqual({ received: 3, present: 3 });
    route(script, [[4, [40, 41]]], [], []);
    expect(countsOf(script)).toEqual({ received: 3, dead_lettered: 1, dropped_at_limit: 2 });
  });

  it('counts messages that a shovel drops as rejected', () => {
    const script = started();
    script.publish(7, 4);
    script.send(me, [consume(1, 7, { shovel: 's', unsettledMax: 4, grantedTo: 4 })]);
    const leases = [
      [1, 2],
      [3, 2],
    ] as const;
    const passed = forward({ to: 4, consumer: 1, leases, runs: [[1, [[3, [8]]]]] });
    script.send(me, [passed, { kind: 'publish', queues: [1], bytes: 10 }]);
    expect(countsOf(script)).toEqual({ received: 4, moved: 1, rejected: 3 });
  });

  it('counts messages that a shovel or a redrive takes as moved', () => {
    const script = started();
    script.publish(7, 3);
    script.send(me, [consume(1, 7, { shovel: 's', unsettledMax: 1, grantedTo: 1 })]);
    const passed = forward({ to: 1, consumer: 1, leases: [[1, 1]], runs: [[1, [[3, [8]]]]] });
    script.send(me, [passed, { kind: 'publish', queues: [1], bytes: 10 }]);
    expect(countsOf(script, 8)).toEqual({ received: 1, present: 1 });
    script.send(me, [{ kind: 'redrive', request: { queue: 7, to: 'q8', perSecond: 1_000 } }]);
    script.tick(2_000);
    expect(countsOf(script)).toEqual({ received: 3, present: 2, moved: 1 });
    route(script, [[4, [40]]], []);
    script.lead({ kind: 'done', target: 4, row: 1 });
    expect(countsOf(script)).toEqual({ received: 3, present: 1, moved: 2 });
  });

  it('counts what Redis clients pop, move and trim', () => {
    const script = started();
    const run = (...operations: ListOperation[]) => {
      const command = { client: 1, vhost: '/', keys: ['q7', 'q8'], elementsMax: 9, waits: false, watches: false };
      const transactions = operations.map((operation) => [operation]);
      script.send(me, [{ kind: 'list', json: JSON.stringify({ ...command, hashes: [], transactions }) }]);
    };
    script.publish(7, 6);
    run(['pop', [0], ListEnd.left, 1], ['move', [0, 1], ListEnd.left, ListEnd.right], ['trim', [0], 3, -1]);
    script.send(me, [], [settle('accept', 1, 1, 99)]);
    expect(countsOf(script)).toEqual({ received: 6, present: 1, acknowledged: 1, moved: 1, removed_by_client: 3 });
    expect(countsOf(script, 8)).toEqual({ received: 1, present: 1 });
  });

  it('counts replaced and deleted retained messages', () => {
    const script = started();
    const value = (key: string, bytes: number) => ({ kind: 'value', queue: 7, key, bytes, valuesMax: 9 }) as const;
    script.send(me, [value('a', 1), value('a', 2), value('b', 1), value('b', 0)]);
    expect(countsOf(script)).toEqual({ received: 3, present: 1, compacted: 1, removed_by_client: 1 });
  });

  it('begins with the messages that are present when version 36 takes effect', () => {
    const script = started({ 'x-max-length': 4 }, since.balances - 1);
    script.publish(7, 9);
    expect([countsOf(script), script.machine.losses()]).toEqual([{ received: 4, present: 4 }, []]);
    script.version = since.balances;
    script.publish(7, 1);
    expect(countsOf(script)).toEqual({ received: 5, present: 4, dropped_at_limit: 1 });
  });
});

describe('the balance of a shard', () => {
  it('keeps the counts of deleted queues, with their unacknowledged, delayed and unrouted messages', () => {
    const script = started({ 'x-dead-letter-exchange': 'dlx' });
    script.publish(7, 2);
    script.send(me, [{ kind: 'purge', queue: 7 }, consume(1, 7, { unsettledMax: 1 })]);
    script.publish(7, 3);
    script.send(me, [{ kind: 'publish', queues: [7], bytes: 1, delay: 9_000 }], [settle('discard', 1, 1)]);
    script.changes(9, { kind: 'delete', version: 9, uid: 7 });
    script.roundTrip();
    route(script, []);
    expect(withoutZeros(script.machine.balance()!)).toEqual({
      received: 6,
      purged: 2,
      deleted_with_queue: 3,
      rejected: 1,
    });
  });

  it('counts the messages of a non-durable queue as lost with it', () => {
    const script = new Script(undefined, ...shardVersions);
    const machine = new ShardMachine(volatileGroupOf({ node: 1, incarnation: 1 }));
    Object.assign(script, { machine, version: since.balances });
    script.changes(7, create(7, 7));
    script.publish(7, 2);
    script.changes(8, { kind: 'delete', version: 8, uid: 7 });
    expect([withoutZeros(machine.balance()!), machine.losses()]).toEqual([
      { received: 2, lost_with_non_durable_queue: 2 },
      [],
    ]);
  });
});

describe('the recent losses of a shard', () => {
  const lossesOf = (script: Script) => {
    script.roundTrip();
    return script.machine
      .losses()
      .map(({ name, firstAt, lastAt, removed }) => [name, firstAt, lastAt, removed.dropped_at_limit]);
  };

  it('add up, and begin again after 15 minutes without a loss', () => {
    const script = started({ 'x-max-length': 0 });
    script.publish(7, 2);
    script.stamp = 5_000;
    script.publish(7, 1);
    expect(lossesOf(script)).toEqual([['q7', 1_000, 5_000, 3]]);
    script.stamp = 905_000;
    script.publish(7, 1);
    expect(lossesOf(script)).toEqual([['q7', 905_000, 905_000, 1]]);
  });

  it('name only the 16 queues with the latest losses', () => {
    const script = started();
    const uids = Array.from({ length: 40 }, (_, at) => 10 + at);
    script.changes(99, ...uids.map((uid) => create(uid, uid, false, { 'x-max-length': 0 })));
    const namesAfterLosses = (millisecondsApart: number) => {
      for (const uid of uids) {
        script.stamp += millisecondsApart;
        script.publish(uid, 1);
      }
      return lossesOf(script).map(([name]) => name);
    };
    expect(namesAfterLosses(0)).toEqual(uids.slice(0, 16).map((uid) => `q${uid}`));
    expect(namesAfterLosses(1)).toEqual(uids.slice(-16).map((uid) => `q${uid}`));
    expect(script.machine.balance()!.removed.dropped_at_limit).toBe(80);
  });
});
