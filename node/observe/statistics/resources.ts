// The machine's resources that this process uses, and their limits. Most of them come from /proc on Linux, and are left out on other systems.
//
// State owned: the last values read from /proc. They are read in the background.

import { readdir, readFile } from 'node:fs/promises';
import { availableParallelism, totalmem } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import type { MemoryFigures } from './counts.ts';

interface Look {
  readonly mem_used: number;
  readonly fd_used?: number;
  readonly fd_total?: number;
  /** Number of the user's threads. */
  readonly proc_used?: number;
  /** Maximum of threads that the user may have. */
  readonly proc_total?: number;
}

export class ResourceWatch {
  #look: Look = { mem_used: process.memoryUsage.rss() };
  /** Memory of the machine, or of the container that the process is in. */
  readonly memoryLimit: number;
  readonly processors = availableParallelism();

  constructor() {
    const limit = process.constrainedMemory?.() ?? 0;
    this.memoryLimit = limit > 0 ? Math.min(limit, totalmem()) : totalmem();
  }

  get look(): Look {
    return this.#look;
  }

  get memory(): MemoryFigures {
    const { used_heap_size, total_heap_size, external_memory } = getHeapStatistics();
    return { heapUsed: used_heap_size, heapTotal: total_heap_size, external: external_memory };
  }

  async refresh(): Promise<void> {
    const [files, limits, status] = await Promise.all([
      readdir('/proc/self/fd').catch(() => null),
      readFile('/proc/self/limits', 'utf8').catch(() => ''),
      readFile('/proc/self/status', 'utf8').catch(() => ''),
    ]);
    this.#look = {
      // The system may take milliseconds to count a large process' pages, so no request waits for that.
      mem_used: process.memoryUsage.rss(),
      // One of the open files is the listed folder itself.
      ...(files === null ? {} : { fd_used: files.length - 1 }),
      ...numberOf('fd_total', /^Max open files +([0-9]+)/m.exec(limits)),
      ...numberOf('proc_used', /^Threads:\s+([0-9]+)/m.exec(status)),
      ...(await processesMax(limits)),
    };
  }
}

/** Returns the limit of processes. Without a limit for the user, that of the system applies. */
async function processesMax(limits: string): Promise<Partial<Look>> {
  const own = numberOf('proc_total', /^Max processes +([0-9]+)/m.exec(limits));
  if (own.proc_total !== undefined) return own;
  return numberOf('proc_total', /^([0-9]+)/.exec(await readFile('/proc/sys/kernel/pid_max', 'utf8').catch(() => '')));
}

const numberOf = (name: keyof Look, found: RegExpExecArray | null): Partial<Look> =>
  found === null ? {} : { [name]: Number(found[1]) };
