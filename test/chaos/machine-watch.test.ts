// Delays by the machine: a disk that the shim slows down, and a paused process, which looks to its threads like a paused machine.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, expect, test, vi } from 'vitest';
import { MachineWatch } from '../../chaos/machine-watch.ts';
import { shimEnvironment, shimFlags } from '../../chaos/shim/send-orders.ts';

const folder = mkdtempSync(join(tmpdir(), 'warren-machine-watch-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const slowMilliseconds = 150;

/** Runs on a disk on which each sync takes this much longer. */
function watchOn(milliseconds: number): MachineWatch {
  const disk = { kind: 'slow', milliseconds } as const;
  const orders = { folder, disk, clockMilliseconds: 0, redirects: {} };
  const env = { ...process.env, ...shimEnvironment(orders) };
  return new MachineWatch(folder, () => performance.now(), { execArgv: shimFlags(), env });
}

test('a slow sync is reported, with only the part that belongs to the requested interval', async () => {
  const begun = performance.now();
  const machine = watchOn(slowMilliseconds);
  try {
    const longestSince = () => machine.syncWithin(begun, performance.now());
    await vi.waitFor(() => expect(longestSince()).toBeGreaterThanOrEqual(slowMilliseconds), 30_000);
    const told = performance.now();
    expect(machine.syncWithin(begun, told)).toBeLessThanOrEqual(told - begun);
    expect(machine.syncWithin(begun - 1000, begun - 1)).toBe(0);
    // A sync is longer than two of these slices: it fills one, and is reported with at most that length.
    const slice = slowMilliseconds / 3;
    const slices: number[] = [];
    for (let from = begun; from < told; from += slice) slices.push(machine.syncWithin(from, from + slice)!);
    expect(Math.max(...slices)).toBeCloseTo(slice);
    expect(readdirSync(folder)).toEqual([]);
  } finally {
    await machine.close();
  }
});

const stopsMax = 20;
/** One pause may fall between a sync and a sleep, and be in neither. */
const untoldMax = 1;

/** Answers a line with a time by the current time, and by the longest pause and sync since the given one. */
const program = `
  import { tmpdir } from 'node:os';
  import { MachineWatch } from ${JSON.stringify(new URL('../../dist/chaos/machine-watch.js', import.meta.url).href)};
  const machine = new MachineWatch(tmpdir(), () => performance.now());
  process.stdin.on('data', (line) => {
    const now = performance.now();
    console.log(JSON.stringify([now, machine.pauseWithin(Number(line), now), machine.syncWithin(Number(line), now)]));
  });
`;

test.skipIf(process.platform !== 'linux')(
  'a time in which nothing runs is told of, where the system lets it be known',
  async () => {
    const child = spawn(process.execPath, ['--input-type=module', '--eval', program], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const told = async (since: number): Promise<[now: number, pause: number, sync: number]> => {
      child.stdin.write(`${since}\n`);
      const [answer] = (await once(child.stdout, 'data')) as [Buffer];
      return JSON.parse(String(answer));
    };
    let longestStop = 0;
    /** Pauses the thread, and returns the kind of delay that it reports. It takes a pause that begins during a sync for a slow disk. */
    const stop = async (): Promise<'pause' | 'sync' | null> => {
      const [from] = await told(0);
      const begun = performance.now();
      child.kill('SIGSTOP');
      await sleep(400);
      child.kill('SIGCONT');
      longestStop = Math.max(longestStop, performance.now() - begun);
      for (const until = performance.now() + 5_000; performance.now() < until; await sleep(50)) {
        const [, pause, sync] = await told(from);
        if (pause > 300) return 'pause';
        if (sync > 300) return 'sync';
      }
      return null;
    };
    try {
      await vi.waitFor(async () => expect((await told(0))[1]).toBeGreaterThanOrEqual(0), 30_000);
      const kinds = [await stop()];
      while (kinds.at(-1) !== 'pause' && kinds.length < stopsMax) kinds.push(await stop());
      expect(kinds.at(-1)).toBe('pause');
      expect(kinds.filter((kind) => kind === null).length).toBeLessThanOrEqual(untoldMax);
      expect((await told(0))[1]).toBeLessThan(longestStop + 600);
    } finally {
      child.kill('SIGKILL');
    }
  },
);

test('without a writable folder the times are unknown', async () => {
  const machine = new MachineWatch(join(folder, 'nowhere'), () => performance.now());
  await sleep(500);
  expect([machine.syncWithin(0, 1e9), machine.pauseWithin(0, 1e9)]).toEqual([null, null]);
  await machine.close();
});
