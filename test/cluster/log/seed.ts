// One random run of a log, by a seed: operations, and between its starts every way to end a process. Throws when a confirmed entry is missing, a
// dropped one is back, or a read returns other bytes. The bug museum uses it to find bugs in the log alone.

import { openLog } from '../../../cluster/log/index.ts';
import type { Store } from '../../../cluster/log/store.ts';
import type { LogOptions } from '../../../cluster/log/types.ts';
import { Run } from './run.ts';
import { turns } from './support.ts';

const processes = 6;
/** The last of this many seeds installs snapshots from other nodes, on a slow disk; the other seeds stay as they were before this feature. */
const installingSeeds = 4;
/** In one of this many seeds the system fails to write back the data of a dead process. */
const lostWriteBackSeeds = 5;
/** Turns of the microtask queue. */
const lateTurnsMax = 300;
const stepsMax = 60;
const failing = ['write', 'sync', 'rename', 'remove', 'syncFolder', 'open', 'truncate'] as const;

export async function runLogSeed(seed: number, open = openLog, changes: Partial<LogOptions> = {}): Promise<void> {
  const run = new Run(seed, open, changes);
  await run.open();
  run.isFaulty = true;
  const installs = seed % installingSeeds === installingSeeds - 1;
  for (let process = 0; process < processes; process++) {
    const isCalm = !plan(run);
    if (installs) run.lateWrites = run.random.integer(3) * run.random.integer(lateTurnsMax);
    await work(run, run.random.integer(stepsMax), installs);
    if (isCalm) {
      await run.installsEnded();
      await run.verifyVolatile();
      await run.verify();
    }
    if (run.random.integer(2) === 0) await turns(2);
    run.noteInstall();
    if (run.random.integer(3) === 0) {
      run.disk.kill(run.random);
      if (seed % lostWriteBackSeeds === 0) run.disk.failWriteBack();
    } else run.disk.crash(run.random);
    run.disk.calm();
    const damaged = (await run.open()).flatMap(({ group, damage }) => damage.map((what) => `group ${group}: ${what}`));
    // However the run ended, no disk has damaged anything durable.
    if (damaged.length > 0) throw new Error(`damage: ${damaged.join('; ')}`);
    (run.log as Store).check();
    await run.verify();
  }
}

/** Plans how this process ends; true: early. */
function plan({ random, disk }: Run): boolean {
  const choice = random.integer(6);
  if (choice === 0) disk.failNext(failing[random.integer(failing.length)]!, 'EIO', 1 + random.integer(3));
  else if (choice === 1) disk.capacity = disk.usedBytes() + random.integer(8000);
  else if (choice < 4) {
    let left = 1 + random.integer(200);
    const wanted = random.integer(2) === 0 ? 'before' : 'after';
    disk.watch = (_operation, _path, phase) => {
      if (phase === wanted && --left === 0) disk.halt();
    };
  }
  return choice < 4;
}

/** Some random steps, with time between them for the disk. Ends early with the log. */
async function work(run: Run, steps: number, installs: boolean): Promise<void> {
  for (let left = steps; left > 0 && run.failure === null; left--) {
    run.step();
    if (installs && run.random.integer(8) === 0) await run.install();
    for (let pause = run.random.integer(4) * run.random.integer(12); pause > 0; pause--) await Promise.resolve();
    if (run.random.integer(8) === 0) await turns(1);
    if (run.random.integer(30) === 0) await resetMeanwhile(run);
  }
}

/** Empties a group while files with some of its entries are rewritten. */
async function resetMeanwhile(run: Run): Promise<void> {
  run.collect();
  run.compact();
  for (let pause = run.random.integer(80); pause > 0; pause--) await Promise.resolve();
  run.reset();
}
