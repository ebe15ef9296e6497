// Gives a starting node a low priority. It compiles for a second of processor time, which affects no other node where each has a machine of its own.
// On few cores the others would wait for it, and the stall would be attributed to the fault.

import type { ChildProcess } from 'node:child_process';
import { readdirSync } from 'node:fs';
import os from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';

const { PRIORITY_BELOW_NORMAL: low, PRIORITY_NORMAL: normal } = os.constants.priority;
const pollMilliseconds = 100;
/** After a node serves again, it compiles its code for about this long. */
const settledMilliseconds = 2_000;
/** On a busy machine a process with a low priority gets so little time that it would never serve. */
const lowMillisecondsMax = 5_000;

/** A process that may not raise priorities must not lower any. */
export const mayChangePriorities = (() => {
  if (os.platform() !== 'linux') return false;
  const own = os.getPriority();
  return set(0, own - 1) && set(0, own);
})();

/** Lowers the priority of a process that has just started, and resolves when it is normal again. */
export async function lowerWhileStarting(child: ChildProcess, serves: () => Promise<boolean>): Promise<void> {
  if (!mayChangePriorities) return;
  const pid = child.pid!;
  const isRunning = () => child.exitCode === null && child.signalCode === null;
  const until = performance.now() + lowMillisecondsMax;
  const left = () => until - performance.now();
  set(pid, low);
  while (isRunning() && left() > settledMilliseconds && !(await serves())) await sleep(pollMilliseconds);
  await sleep(Math.max(0, Math.min(settledMilliseconds, left())));
  // Each thread has a priority of its own.
  if (isRunning()) for (const thread of threadsOf(pid)) set(thread, normal);
}

function threadsOf(pid: number): number[] {
  try {
    return readdirSync(`/proc/${pid}/task`).map(Number);
  } catch {
    return []; // the process has ended
  }
}

/** Returns false if the change is not allowed, or the process has ended. */
function set(pid: number, priority: number): boolean {
  try {
    os.setPriority(pid, priority);
    return true;
  } catch {
    return false;
  }
}
