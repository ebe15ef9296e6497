// Waits for a processor, attributed to the time in which they happened; and how leaders are found.

import { describe, expect, test } from 'vitest';
import { type ClusterView, followersOnceStable } from '../../chaos/ask.ts';
import { ProcessorWaits } from '../../chaos/processors.ts';
import { machinesPartOf } from '../../chaos/report/words.ts';
import { resultOf } from '../../chaos/view/words.ts';
import { madeUpScenario } from './made-up-report.ts';

/** Processes whose total wait the test sets. */
function world() {
  const sums = new Map<number, number>();
  const time = { now: 0 };
  const host = { stolen: Number.NaN };
  const waits = new ProcessorWaits(
    () => [...sums.keys()],
    () => time.now,
    (pid) => sums.get(pid) ?? null,
    () => host.stolen,
  );
  const look = (at: number, more: Readonly<Record<number, number>> = {}) => {
    time.now = at;
    for (const [pid, milliseconds] of Object.entries(more))
      sums.set(Number(pid), (sums.get(Number(pid)) ?? 0) + milliseconds);
    waits.sample();
  };
  return { waits, look, sums, host };
}

describe('the wait for a processor', () => {
  test('is the longest one of any process in that time, and at most as long as it', () => {
    const { waits, look } = world();
    look(0, { 7: 5000, 8: 100 });
    look(20, { 7: 10 });
    look(40, { 7: 15, 8: 12 });
    look(60, { 8: 18 });
    expect(waits.within(0, 60)).toBe(30);
    expect(waits.within(0, 35)).toBe(25);
    expect(waits.within(50, 60)).toBe(10);
    look(500);
    expect(waits.within(100, 500)).toBe(0);
  });

  test('is recorded at its end, and may have begun long before the last reading', () => {
    const { waits, look } = world();
    look(0, { 7: 0 });
    look(20);
    look(900, { 7: 800 });
    expect(waits.within(300, 400)).toBe(100);
    expect(waits.within(0, 90)).toBe(0);
  });

  test('is unknown where the system does not report it; a process that has ended has none', () => {
    const { waits, look, sums } = world();
    expect(waits.within(0, 10)).toBe(null);
    look(0);
    expect(waits.within(0, 10)).toBe(null);
    look(10, { 7: 3 });
    sums.delete(7);
    sums.set(8, 400);
    look(20);
    expect(waits.within(0, 20)).toBe(0);
  });

  test('of this process is read where the system reports it', () => {
    const waits = new ProcessorWaits(
      () => [process.pid],
      () => performance.now(),
    );
    waits.sample();
    waits.sample();
    const told = waits.within(0, performance.now());
    const stolen = waits.stolenWithin(0, performance.now());
    for (const figure of [told, stolen])
      if (process.platform === 'linux') expect(figure).toBeGreaterThanOrEqual(0);
      else expect(figure).toBe(null);
  });

  test('comes with the time that the host took, where the system reports it', () => {
    const { waits, look, host } = world();
    look(0);
    expect(waits.stolenWithin(0, 100)).toBe(null);
    host.stolen = 7_000;
    look(20);
    host.stolen += 30;
    look(40);
    host.stolen += 20;
    look(60);
    expect([waits.stolenWithin(0, 100), waits.stolenWithin(50, 100), waits.stolenWithin(0, 20)]).toEqual([50, 20, 0]);
    look(70_000);
    expect(waits.stolenWithin(0, 100)).toBe(0);
  });

  test('is shown with the stall that it is a part of', () => {
    const scenario = (
      wait: number | null,
      stolen: number | null = null,
      pause: number | null = null,
      sync: number | null = null,
    ) =>
      madeUpScenario('kill-one', 5, {
        longestStallMilliseconds: 192,
        processorWaitMilliseconds: wait,
        stolenMilliseconds: stolen,
        pauseMilliseconds: pause,
        syncMilliseconds: sync,
      });
    expect(resultOf(scenario(150))).toContain(
      'longest stall 192 ms (goal 300 ms, during that stall a node or client waited 150 ms for a CPU)',
    );
    expect(resultOf(scenario(3))).toContain('longest stall 192 ms (goal 300 ms)');
    expect([machinesPartOf(scenario(null)), machinesPartOf(scenario(9, 9, 9, 9))]).toEqual(['', '']);
    expect(machinesPartOf(scenario(38, 90))).toBe(
      'during that stall a node or client waited 38 ms for a CPU and CPU steal time was 90 ms',
    );
    expect(machinesPartOf(scenario(0, 0, 45, 140))).toBe(
      'during that stall the whole machine froze for 45 ms and a separate 512-byte test write waited 140 ms for the disk',
    );
  });
});

function viewOf(leaders: Readonly<Record<string, number>>): ClusterView {
  const groups = Object.entries(leaders).map(([name, leader]) => ({ name, leader, term: 1 }));
  const encryption = { isOn: false, filesLeft: 0 };
  return { node: 1, ready: true, nodes: [], zones: { losses: [] }, encryption, groups };
}

describe('followers', () => {
  test('are all nodes except the leader of the metadata, as soon as leaders are stable', async () => {
    let looks = 0;
    let stableSince = Infinity;
    // The first node to start leads everything, then hands over; for a moment there is no leader.
    const ask = async () => {
      if (++looks === 7) stableSince = performance.now();
      if (looks <= 2) return [];
      if (looks <= 4) return [viewOf({ meta: 1, 'shard-1': 1 })];
      return [viewOf(looks <= 6 ? { meta: 1, 'shard-1': 0 } : { meta: 2, 'shard-1': 1 })];
    };
    expect(await followersOnceStable([1, 2, 3], ask, 30_000)).toEqual([1, 3]);
    expect(performance.now() - stableSince).toBeGreaterThanOrEqual(2000);
  });

  test('are returned after the timeout although leaders keep changing', async () => {
    let looks = 0;
    const ask = async () => [viewOf({ meta: 3, 'shard-1': 1 + (looks++ % 3) })];
    expect(await followersOnceStable([1, 2, 3], ask, 500)).toEqual([1, 2]);
  });
});
