// Gives a starting node a low priority. It compiles for a second of processor time, which affects no other node where each has a machine of its own.
// On few cores the others would wait for it, and the stall would be attributed to the fault.

import { readdirSync } from 'node:fs';
import os from 'node:os';

const { PRIORITY_BELOW_NORMAL: low, PRIORITY_NORMAL: normal } = os.constants.priority;

/** A process that may not raise priorities must not lower any. */
const mayRestore = (() => {
  if (os.platform() !== 'linux') return false;
  const own = os.getPriority();
  return set(0, own - 1) && set(0, own);
})();

/**
 * Lowers the priority of a process that has just started. The returned function restores it for all its threads, which have priorities of their own.
 */
export function lowerPriority(pid: number): () => void {
  if (!mayRestore) return () => {};
  set(pid, low);
  return () => {
    for (const thread of threadsOf(pid)) set(thread, normal);
  };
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
