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

function resumeAt(script: Script, stamp: number): void {
  script.term++;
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

  it('does not count the downtime of its shard towards these five minutes', () => {
    const script = started(autoDelete, table);
    fence(script);
    script.tick(start + 2 * minute);
    resumeAt(script, start + 62 * minute);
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
  it('stops while the shard is down, and then continues', () => {
    const script = started(false, { 'x-expires': 30 * minute });
    script.send(nodeOrigin(1), [cancel()]);
    expect(deletedAt(script, start + 20 * minute)).toBeNull();
    resumeAt(script, start + 120 * minute);
    expect(deletedAt(script)).toBe(start + 130 * minute);
  });

  it('is the only reason for which an idle shard appends entries', () => {
    expect([started(true).machine.due, started(false, { 'x-expires': 9 * minute }).machine.due]).toEqual([
      Infinity,
      start + minute,
    ]);
  });
});
