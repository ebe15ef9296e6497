// Random operations of the log on a faulty disk: an end at every operation, a full disk, failing operations, failing reads, damage at rest. Confirmed
// entries are there afterwards, or the next start reports their loss; no read returns wrong bytes.

import { describe, expect, it } from 'vitest';
import { openLog } from '../../../cluster/log/index.ts';
import type { Store } from '../../../cluster/log/store.ts';
import { damageFile, liveDamages, restDamages } from '../../support/disk/damage.ts';
import type { DiskOperation } from '../../support/memory-disk.ts';
import { testSeeds } from '../../support/seed.ts';
import { Run } from './run.ts';
import { clock, options, someEncrypted, turns } from './support.ts';

/** Some random steps, with time between them for the disk. Ends early with the log. */
async function work(run: Run, steps: number): Promise<void> {
  for (let left = steps; left > 0 && run.failure === null; left--) {
    run.step();
    for (let pause = run.random.integer(4) * run.random.integer(12); pause > 0; pause--) await Promise.resolve();
  }
}

async function withSeed(seed: number | string, body: () => Promise<void>): Promise<void> {
  try {
    await body();
  } catch (error) {
    throw new Error(`seed ${seed}`, { cause: error });
  }
}

/** The process has ended, by a fault or now; the machine may lose power too. Then everything must be there again. */
async function comeBack(run: Run): Promise<void> {
  if (run.random.integer(2) === 0) run.disk.kill(run.random);
  else run.disk.crash(run.random);
  run.disk.calm();
  await run.open();
  (run.log as Store).check();
  await run.verify();
}

/** Three times: random operations, then what `fails`, then everything must be there again. */
function threeLives(seed: number, fails: (run: Run) => Promise<void>): Promise<void> {
  return withSeed(seed, async () => {
    const run = new Run(seed, openLog, someEncrypted(seed));
    await run.open();
    run.isFaulty = true;
    for (let life = 0; life < 3; life++) {
      await work(run, run.random.integer(20));
      await fails(run);
      await comeBack(run);
    }
  });
}

describe('an end at the k-th operation', () => {
  it.each(['before', 'after'] as const)('%s it leaves what was confirmed', async (phase) => {
    const reached = new Set<DiskOperation>();
    for (let k = 1; k <= 160; k++)
      await withSeed(`${phase} ${k}`, async () => {
        const run = new Run(1000 + (k >> 3), openLog, someEncrypted(k));
        await run.open();
        run.isFaulty = true;
        let left = k;
        run.disk.watch = (operation, _path, now) => {
          if (now !== phase || --left > 0) return;
          reached.add(operation);
          run.disk.halt();
        };
        for (let rounds = 0; left > 0 && rounds < 20; rounds++) await work(run, 5);
        await turns(1);
        await comeBack(run);
        await work(run, 5);
        await comeBack(run);
      });
    const operations = ['write', 'sync', 'open', 'rename', 'remove', 'syncFolder', 'truncate'] as const;
    expect([...reached]).toEqual(expect.arrayContaining([...operations]));
  });
});

describe('a full disk', () => {
  it('loses no confirmed entry, and the log continues once there is room', async () => {
    let refused = 0;
    for (const seed of testSeeds(40))
      await threeLives(seed, async (run) => {
        run.disk.capacity = run.disk.usedBytes() + run.random.integer(4000);
        await work(run, 40);
        await turns(2);
        // Writes without room wait.
        expect(run.failure).toBeNull();
        // A start on a full disk may fail, but does no harm.
        run.disk.kill(run.random);
        const opened = await openLog(run.disk.mount(), clock, options(run.limits)).catch((error) => error);
        if (opened instanceof Error) refused++;
      });
    expect(refused).toBeGreaterThan(5);
  });
});

describe('a failing operation', () => {
  it('loses no confirmed entry, and entries that did not reach the disk do not count as durable', async () => {
    const ended = new Set<string>();
    for (const seed of testSeeds(80))
      await threeLives(seed, async (run) => {
        const operations = ['write', 'sync', 'rename', 'remove', 'syncFolder', 'open', 'truncate'] as const;
        const operation = operations[run.random.integer(operations.length)]!;
        run.disk.failNext(operation, 'EIO', 1 + run.random.integer(3));
        await work(run, 30);
        await turns(2);
        if (run.failure !== null) ended.add(operation);
      });
    expect([...ended].sort()).toEqual(expect.arrayContaining(['rename', 'sync', 'syncFolder', 'write']));
  });

  it('gives an error for unreadable entries, never other bytes', async () => {
    let failed = 0;
    for (const seed of testSeeds(30))
      await withSeed(seed, async () => {
        const run = new Run(seed, openLog, someEncrypted(seed));
        await run.open();
        run.isFaulty = true;
        await work(run, 40);
        await turns(2);
        run.disk.failNext('read', 'EIO', 1 + run.random.integer(4));
        await run.verify().catch((error: NodeJS.ErrnoException) => {
          if (error.code === undefined) throw error;
          failed++;
        });
        await comeBack(run);
      });
    expect(failed).toBeGreaterThan(5);
  });
});

describe('damage at rest', () => {
  /** In the newest files, a cut cannot be distinguished from the effect of a crash. */
  const newest = 3;

  it('is reported, or does no harm', async () => {
    const outcomes = { refused: 0, reported: 0, unread: 0, harmless: 0 };
    for (const seed of testSeeds(200))
      await withSeed(seed, async () => {
        const run = new Run(seed, openLog, someEncrypted(seed));
        await run.open();
        await work(run, 30 + run.random.integer(60));
        await turns(2);
        if (run.random.integer(2) === 0) await run.log.close();
        run.disk.crash(run.random);
        const sequence = (path: string) => Number.parseInt(path.slice(path.lastIndexOf('/') + 1), 10);
        const logs = run.disk
          .paths()
          .map(({ path }) => path)
          .filter((path) => path.endsWith('.log'))
          .sort((a, b) => sequence(b) - sequence(a));
        const paths = run.disk
          .paths()
          .filter(({ path, bytes }) => bytes > 0 && !logs.slice(0, newest).includes(path))
          .map(({ path }) => path);
        const path = paths[run.random.integer(paths.length)];
        if (path === undefined) return;
        const kinds = [...liveDamages, ...restDamages];
        const damage = kinds[run.random.integer(kinds.length)]!;
        damageFile(run.disk, path, damage, run.random);
        const outcome = await afterDamage(run).catch((error) => {
          throw new Error(`${damage} ${path}`, { cause: error });
        });
        outcomes[outcome]++;
      });
    expect(outcomes.reported).toBeGreaterThan(30);
    expect(outcomes.unread).toBeGreaterThan(5);
    expect(outcomes.harmless).toBeGreaterThan(10);
    expect(outcomes.refused).toBe(0);
  });

  async function afterDamage(run: Run): Promise<'refused' | 'reported' | 'unread' | 'harmless'> {
    let reported = false;
    try {
      reported = (await run.open()).some(({ damage }) => damage.length > 0);
    } catch (error) {
      if ((error as { code?: string }).code === undefined) throw error;
      return 'refused';
    }
    let unread = false;
    await run.verify((error) => {
      if ((error as { code?: string }).code === undefined) throw error;
      unread = true;
    });
    return reported ? 'reported' : unread ? 'unread' : 'harmless';
  }
});
