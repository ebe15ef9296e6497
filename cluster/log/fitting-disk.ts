// Adapts the log's bounds to the size of its disk. By default a log keeps hundreds of MiB that it could do without (files being written or removed,
// entries for slow followers, dead messages not worth rewriting). On a small disk these alone would block publishers for ever.

import type { Disk } from '../ports.ts';
import type { LogOptions } from './types.ts';

const mib = 1024 * 1024;
/** A log file takes at most this fraction (1/n) of the disk. */
export const logFilePart = 32;
/** Each bound is at most this fraction (1/n) of the disk, and at least this many MiB. Together they take less than half of the disk. */
const parts = {
  fileBytesMax: [logFilePart, 1],
  keptBytesMax: [32, 1],
  pressureBytes: [8, 4],
  compactionSlackBytes: [16, 1],
} as const;
/** Files kept for reuse take at most this fraction (1/n) of the disk. */
const reusedPart = 16;

export async function fittingDisk(options: LogOptions, disk: Disk): Promise<LogOptions> {
  const space = await disk.space().catch(() => null);
  return space === null ? options : fittingBytes(options, space.total / (options.diskParts ?? 1));
}

export function fittingBytes(options: LogOptions, diskBytes: number): LogOptions {
  const fitting = { ...options };
  for (const name of ['fileBytesMax', 'keptBytesMax', 'pressureBytes', 'compactionSlackBytes'] as const) {
    const [part, least] = parts[name];
    fitting[name] = Math.min(options[name], Math.max(Math.floor(diskBytes / part), least * mib));
  }
  const reusedFilesMax = Math.floor(diskBytes / reusedPart / fitting.fileBytesMax);
  return { ...fitting, reusedFilesMax: Math.min(options.reusedFilesMax, reusedFilesMax) };
}
