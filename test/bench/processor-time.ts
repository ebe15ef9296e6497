// The processor time that a broker's processes have used, from Linux's /proc. Unlike a rate it hardly depends on what else the machine does.

import { readFileSync } from 'node:fs';

/** Linux counts for programs in hundredths of a second, whatever its own clock does. */
const ticksPerSecond = 100;

/** Returns the sum of all threads of these processes. NaN: unknown, because one has ended, there is no /proc, or no process was given. */
export function processorMicroseconds(pids: readonly number[]): number {
  if (pids.length === 0) return Number.NaN;
  try {
    return pids.reduce((sum, pid) => sum + ticksOf(pid), 0) * (1e6 / ticksPerSecond);
  } catch {
    return Number.NaN;
  }
}

function ticksOf(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  // The name of the program, in parentheses, may contain spaces. After it come the fields from the third on; 14 and 15 are user and system time.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return Number(fields[11]) + Number(fields[12]);
}
