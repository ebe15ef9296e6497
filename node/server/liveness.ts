// Whether another process of this machine still runs. Stateless.
//
// A killed process has ended only when all its threads have. A thread that waits for the disk cannot be interrupted: until the disk answers, the
// thread keeps the process's ports open, and its write may still arrive. Linux shows such a process as a zombie already.

import { readFileSync } from 'node:fs';

/** Identifies a process, so that a later one with the same process id is told apart. `start` is null where the system does not report it. */
export interface ProcessName {
  readonly pid: number;
  readonly start: string | null;
  /** The parent that has started it as one of several processes of a node, and without which it stops. */
  readonly parent?: ProcessName;
}

/** `ending`: the process was killed or is exiting, and still has its files and ports. Only systems with /proc report that. */
export type Liveness = 'running' | 'ending' | 'ended';

export function processName(pid: number): ProcessName {
  return { pid, start: readStat(pid)?.start ?? null };
}

export function livenessOf({ pid, start }: ProcessName): Liveness {
  // Read first: a process that is gone before the signal must not count as one without /proc.
  const stat = readStat(pid);
  try {
    process.kill(pid, 0);
  } catch (error) {
    // EPERM: the process lives and belongs to another user.
    if ((error as NodeJS.ErrnoException).code !== 'EPERM') return 'ended';
  }
  const isSame = start === null || stat === null ? pid !== process.pid : stat.start === start;
  return isSame ? (stat?.liveness ?? 'running') : 'ended';
}

/** Numbers of the fields of /proc/PID/stat, as in proc(5). */
const Field = { state: 3, flags: 9, num_threads: 20, starttime: 22, signal: 31 } as const;
/** PF_EXITING and PF_SIGNALED among the kernel's flags of a thread. */
const exitingFlags = 0x4 | 0x400;
/** SIGKILL, number 9, among the pending signals. */
const killPending = 1 << 8;

interface Stat {
  /** The boot id and the start time. */
  readonly start: string;
  readonly liveness: Liveness;
}

/** Reads the line of /proc/PID/stat, which describes the first thread of the process. */
export function parseStat(line: string, boot: string): Stat {
  // The program's name is in parentheses and may contain anything, also parentheses.
  const fields = line.slice(line.lastIndexOf(')') + 2).split(' ');
  const field = (name: keyof typeof Field) => fields[Field[name] - Field.state];
  const start = `${boot}/${field('starttime')}`;
  if (field('state') === 'Z' || field('state') === 'X')
    return { start, liveness: Number(field('num_threads')) > 1 ? 'ending' : 'ended' };
  const isEnding = (Number(field('flags')) & exitingFlags) !== 0 || (Number(field('signal')) & killPending) !== 0;
  return { start, liveness: isEnding ? 'ending' : 'running' };
}

/** Null without /proc, or without an entry there. */
function readStat(pid: number): Stat | null {
  try {
    const boot = readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim();
    return parseStat(readFileSync(`/proc/${pid}/stat`, 'latin1'), boot);
  } catch {
    return null;
  }
}
