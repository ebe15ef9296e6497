// How many processors this process may use: those of the machine, less the limits of its container or service. Only reads.

import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { posix } from 'node:path';

const root = '/sys/fs/cgroup';

type ReadText = (path: string) => string;

/** Returns whole processors, at least 1. Node.js' `availableParallelism` knows the limits of control groups only in its later versions. */
export function countProcessors(
  available: number = availableParallelism(),
  readText: ReadText = (path) => readFileSync(path, 'utf8'),
): number {
  const read = (path: string): string => {
    try {
      return readText(path);
    } catch {
      return '';
    }
  };
  return Math.max(1, Math.floor(Math.min(available, ...limitsOf(read))));
}

/** The limits of this process's control group and of all above it, in processors. */
function limitsOf(read: ReadText): number[] {
  const limits: number[] = [];
  // A line is `number:controllers:path`. The second version of control groups has a single line, `0::path`.
  for (const line of read('/proc/self/cgroup').split('\n')) {
    const [, controllers, path] = /^[0-9]+:([^:]*):(\/.*)$/.exec(line) ?? [];
    if (controllers === undefined || path === undefined) continue;
    const isSecond = controllers === '';
    if (!isSecond && !controllers.split(',').includes('cpu')) continue;
    // In a container the path may be that of the machine, which is not there: the container's own group is then the root.
    for (let at = posix.normalize(path); ; at = posix.dirname(at)) {
      const limit = isSecond ? secondLimit(read, root + at) : firstLimit(read, posix.join(root, 'cpu', at));
      if (limit !== null) limits.push(limit);
      if (at === '/') break;
    }
  }
  return limits;
}

/** `cpu.max` has quota and period in microseconds, or `max` for no limit. */
function secondLimit(read: ReadText, folder: string): number | null {
  const [, quota, period] = /^([0-9]+) ([0-9]+)/.exec(read(posix.join(folder, 'cpu.max'))) ?? [];
  return ratio(quota, period);
}

const firstLimit = (read: ReadText, folder: string): number | null =>
  ratio(read(posix.join(folder, 'cpu.cfs_quota_us')), read(posix.join(folder, 'cpu.cfs_period_us')));

/** Null: there is no limit. The first version writes -1 for that. */
function ratio(quota = '', period = ''): number | null {
  const limit = Number.parseInt(quota, 10) / Number.parseInt(period, 10);
  return limit > 0 && Number.isFinite(limit) ? limit : null;
}
