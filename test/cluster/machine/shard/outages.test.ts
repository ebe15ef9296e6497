// An outage does not count as clients that left: durable queues with auto-delete or `x-expires` wait for their consumers.

import { describe, expect, it } from 'vitest';
import { volatileGroupOf } from '../../../../cluster/machine/groups.ts';
import type { Arguments } from '../../../../cluster/machine/metadata-types.ts';
import { ShardMachine } from '../../../../cluster/machine/shard/shard.ts';
import { shardVersions } from '../../../../cluster/machine/versions.ts';
import { consume, create, nodeOrigin, Script } from './support.ts';

const minute = 60_000;
const start = 1_000;
const cancel = (isOutage = false) => ({ kind: 'cancel', consumer: 1, returnLeases: true, isOutage }) as const;

/** Queue 7 has three messages and a consumer on node 1. */
function started(autoDelete: boolean, table: Arguments = {}, machine?: ShardMachine): Script {
  const script = new Script(undefined, ...shardVersions);
  Object.assign(script, { version: shardVersions.length, stamp: start }, machine && { machine });
  script.changes(7, create(7, 7, autoDelete, table));
  script.publish(7, 3);
  script.send(nodeOrigin(1), [consume(1, 7)]);
  return script;
}

const fence = (script: Script) => script.changes(8, { kind: 'fence', version: 8, node: 1, incarnation: 1 });

/** Appends the ticks that a leader would, each after a restore from a snapshot. Returns the stamp at which the queue is deleted. */
function deletedAt(script: Script, until = 1_000 * minute): number | null {
  for (;;) {
    script.roundTrip();
    if (script.machine.hasPendingRemovals) return script.stamp;
    if (script.machine.due > until) return null;
    script.tick(Math.max(script.stamp, script.machine.due));
  }
}

/** Keeps the shard up until this stamp, at which the queue must still exist. */
function runUntil(script: Script, stamp: number): void {
  expect(deletedAt(script, stamp)).toBeNull();
  script.tick(stamp);
}

/** How many terms pass during each kind of outage. */
const outages = [
  ['an election', 1],
  ['a pause of all nodes', 0],
] as const;

function resumeAt(script: Script, stamp: number, terms: number): void {
  script.term += terms;
  script.tick(stamp);
}

describe.each([
  ['an auto-delete queue', true, {}, 0],
  ['a queue with x-expires', false, { 'x-expires': 2_000 }, 2_000],
])('%s', (_name, autoDelete, table, usualDelay) => {
  it('is deleted as usual after its client has cancelled', () => {
    const script = started(autoDelete, table);
    script.send(nodeOrigin(1), [cancel()]);
    expect(deletedAt(script)).toBe(start + usualDelay);
  });

  it.each([
    ['is fenced', fence],
    ['restarts', (script: Script) => script.send(nodeOrigin(1, 2), [])],
    ['stops', (script: Script) => script.send(nodeOrigin(1), [cancel(true)])],
  ])('keeps its messages for five minutes if the node of its consumer %s', (_what, fail) => {
    const script = started(autoDelete, table);
    fail(script);
    expect(script.machine.queueStatus(7)).toMatchObject({ ready: 3, consumers: 0 });
    expect(deletedAt(script)).toBe(start + 5 * minute);
  });

  it.each(outages)('does not count %s towards these five minutes', (_outage, terms) => {
    const script = started(autoDelete, table);
    fence(script);
    runUntil(script, start + 2 * minute);
    resumeAt(script, start + 62 * minute, terms);
    expect(deletedAt(script)).toBe(start + 65 * minute);
  });

  it('stays when a consumer returns, and is deleted as usual when that consumer cancels', () => {
    const script = started(autoDelete, table);
    fence(script);
    script.send(nodeOrigin(2), [consume(1, 7)]);
    script.tick(start + minute);
    script.send(nodeOrigin(2), [cancel()]);
    expect(deletedAt(script)).toBe(start + minute + usualDelay);
  });

  it('gets no grace period if it is not durable', () => {
    const script = started(autoDelete, table, new ShardMachine(volatileGroupOf({ node: 3, incarnation: 1 })));
    fence(script);
    expect(deletedAt(script)).toBe(start + usualDelay);
  });
});

describe('x-expires', () => {
  function unused(expires: number): Script {
    const script = started(false, { 'x-expires': expires });
    script.send(nodeOrigin(1), [cancel()]);
    return script;
  }

  describe.each(outages)('stops during %s', (_outage, terms) => {
    it.each([
      [30 * minute, 20 * minute, 100 * minute],
      [5_000, 100, 8_000],
      // These outages end before the queue would have expired.
      [5_000, 100, 4_800],
      [minute, 1_000, 10_000],
    ])('%i ms, of which %i ms have passed, for %i ms', (expires, passed, outage) => {
      const script = unused(expires);
      runUntil(script, start + passed);
      resumeAt(script, start + passed + outage, terms);
      expect(deletedAt(script)).toBe(start + expires + outage);
    });
  });

  it('stops during an election that is shorter than the heartbeat interval', () => {
    const script = unused(30 * minute);
    resumeAt(script, start + 300, 1);
    expect(deletedAt(script)).toBe(start + 30 * minute + 300);
  });

  it('continues if every heartbeat is slightly late', () => {
    const script = unused(5_000);
    while (!script.machine.hasPendingRemovals && script.stamp < minute) script.tick(script.machine.due + 400);
    expect(script.stamp).toBe(start + 5_400);
  });

  it.each([
    [1_000, 2],
    [5_000, 10],
    [minute, 15],
    [60 * minute, 60],
  ])('of %i ms costs an idle shard %i entries', (expires, entries) => {
    const script = unused(expires);
    const before = script.index;
    expect([deletedAt(script), script.index - before]).toEqual([start + expires, entries]);
  });

  it('costs no entries while the queue has a consumer', () => {
    const script = unused(9 * minute);
    script.send(nodeOrigin(1), [consume(2, 7)]);
    script.tick(start + 9 * minute);
    expect(script.machine.due).toBe(Infinity);
    script.roundTrip();
    expect([script.machine.due, started(true).machine.due]).toEqual([Infinity, Infinity]);
  });
});
