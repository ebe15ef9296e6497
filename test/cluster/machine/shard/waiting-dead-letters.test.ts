// At-least-once dead letters that wait for their target: only an explicit purge or deletion destroys them, and the balance counts that.

import { describe, expect, it } from 'vitest';
import type { Balance } from '../../../../cluster/machine/balance.ts';
import { BatchBuilder } from '../../../../cluster/machine/batch-builder.ts';
import { ResultCode, SettleOperation, settleDiverted } from '../../../../cluster/machine/commands.ts';
import type { Destination } from '../../../../cluster/machine/messages/outbox.ts';
import type { Arguments } from '../../../../cluster/machine/metadata-types.ts';
import { shardVersions, since } from '../../../../cluster/machine/versions.ts';
import { consume, create, nodeOrigin, Script, settle } from './support.ts';

const me = nodeOrigin(1);
const target: Destination[] = [[4, [40]]];
const cancel = { kind: 'cancel', consumer: 1, returnLeases: true } as const;

function route(script: Script, ...letters: Destination[][]): void {
  script.lead({ kind: 'route', json: JSON.stringify({ first: script.machine.lettersRouted, version: 0, letters }) });
}

/** Queue 7 has two dead letters: the first has no binding, and the target of the second is full. */
function withWaiting(further: Arguments = {}, autoDelete = false, version: number = since.balances): Script {
  const script = new Script({ node: 1, incarnation: 1 }, ...shardVersions);
  Object.assign(script, { version, stamp: 1_000 });
  const kept = { 'x-dead-letter-exchange': 'dlx', 'x-dead-letter-strategy': 'at-least-once' };
  script.changes(7, create(7, 7, autoDelete, { ...kept, 'x-overflow': 'reject-publish', ...further }));
  script.publish(7, 2);
  script.send(me, [consume(1, 7)]);
  script.send(me, [], [settle('discard', 1, 1, 2)]);
  route(script, [], target);
  script.lead({ kind: 'refused', target: 4, row: 1 }, { kind: 'done', target: 4, row: 1 });
  return script;
}

/** Both dead letters are retried at this time, and arrive. */
function deliver(script: Script, stamp: number): void {
  script.tick(stamp);
  route(script, [[4, [41]]], target);
  script.lead({ kind: 'done', target: 4, row: 3 });
}

/** A leader that appends no heartbeats would count as paused. */
function runUntil(script: Script, stamp: number): void {
  while (script.stamp < stamp) script.tick(script.stamp + 500);
}

const withoutZeros = ({ removed, ...rest }: Balance) =>
  Object.fromEntries(Object.entries({ ...rest, ...removed }).filter(([, count]) => count > 0));

/** Reads the balance of the shard after a snapshot was restored. */
function countsOf(script: Script) {
  script.roundTrip();
  return withoutZeros(script.machine.balance());
}

const exists = (script: Script) => script.machine.pendingRemovals().length === 0;

describe('waiting dead letters', () => {
  it('are present until their target has them', () => {
    const script = withWaiting();
    expect(countsOf(script)).toEqual({ received: 2, present: 2 });
    deliver(script, 9_000);
    expect(countsOf(script)).toEqual({ received: 2, dead_lettered: 2 });
  });

  it('count once for each target', () => {
    const script = withWaiting();
    script.tick(9_000);
    route(script, [[4, [41, 42]]], target);
    script.lead({ kind: 'refused', target: 4, row: 2 }, { kind: 'done', target: 4, row: 4 });
    expect(countsOf(script)).toEqual({ received: 3, present: 1, dead_lettered: 2 });
  });

  it('include messages for the default dead-letter queue of JMS', () => {
    const script = new Script(undefined, ...shardVersions);
    script.version = since.balances;
    script.changes(7, create(7, 7, true));
    script.publish(7, 1);
    script.send(me, [consume(1, 7)]);
    const builder = new BatchBuilder();
    builder.addSettle(SettleOperation.requeue, settleDiverted, 1, 1, 1);
    builder.addCancel(1, 0);
    script.applyPayload(builder.seal(me, 2, 0, 0));
    route(script, []);
    expect([exists(script), countsOf(script)]).toEqual([true, { received: 1, present: 1 }]);
  });

  it('are in the opening balance of version 36', () => {
    const script = withWaiting({}, false, since.balances - 1);
    script.version = since.balances;
    deliver(script, 9_000);
    expect(countsOf(script)).toEqual({ received: 2, dead_lettered: 2 });
  });

  it.each([
    ['x-expires', { 'x-expires': 3_000 }, false],
    ['auto-delete', {}, true],
  ])('delay the deletion of their queue by %s until they have arrived', (_, further, autoDelete) => {
    const script = withWaiting(further, autoDelete);
    script.send(me, [cancel]);
    runUntil(script, 60_000);
    script.roundTrip();
    expect(exists(script)).toBe(true);
    deliver(script, 61_000);
    expect(exists(script)).toBe(true);
    runUntil(script, 66_000);
    expect(exists(script)).toBe(false);
    expect(countsOf(script)).toEqual({ received: 2, dead_lettered: 2 });
  });

  it('do not keep their queue under the rules of version 35', () => {
    const script = withWaiting({}, true, since.balances - 1);
    script.send(me, [cancel]);
    expect(exists(script)).toBe(false);
  });

  it.each([
    ['an auto-delete queue gets a new consumer', {}, true, consume(2, 7)],
    ['an expired queue is read', { 'x-expires': 50_000 }, false, { kind: 'get', consumer: 2, queue: 7, noAck: true }],
  ] as const)('leave no deletion pending when %s', (_, further, autoDelete, use) => {
    const script = withWaiting(further, autoDelete);
    script.send(me, [cancel]);
    runUntil(script, 60_000);
    script.send(me, [use]);
    deliver(script, 61_000);
    runUntil(script, 99_000);
    expect(exists(script)).toBe(true);
  });

  it('make a deletion with if-empty fail, until a purge has counted them', () => {
    const script = withWaiting();
    const remove = { kind: 'remove', queue: 7, ifUnused: false, ifEmpty: true } as const;
    expect(script.send(me, [remove]).join()).toContain(`: ${ResultCode.notEmpty} 0 0`);
    expect(script.send(me, [{ kind: 'purge', queue: 7 }]).join()).toContain(`: ${ResultCode.ok} 2 0`);
    expect(countsOf(script)).toEqual({ received: 2, purged: 2 });
    script.send(me, [remove]);
    script.tick(9_000);
    expect([exists(script), script.machine.heldLetters]).toEqual([false, 0]);
    expect(countsOf(script)).toEqual({ received: 2, purged: 2 });
  });

  it('count as deleted with their queue if they have no target after an explicit deletion', () => {
    const script = withWaiting();
    script.changes(9, { kind: 'delete', version: 9, uid: 7 });
    script.tick(9_000);
    route(script, [], target);
    script.lead({ kind: 'done', target: 4, row: 2 });
    expect(countsOf(script)).toEqual({ received: 2, dead_lettered: 1, deleted_with_queue: 1 });
    expect(script.machine.losses()).toMatchObject([{ name: 'q7', removed: { deleted_with_queue: 1 } }]);
  });
});
