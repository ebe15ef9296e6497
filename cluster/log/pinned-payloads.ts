// Tells where the payloads of entries are in the log's files, and keeps these files meanwhile, so that a segment can link to them.
//
// State owned: one pin on each of the files.

import { FileKind, recordHeaderBytes } from './codec.ts';
import { findRun, type GroupLog } from './group.ts';
import type { LogFile } from './log-file.ts';
import type { PinnedPayloads, SharedFile } from './types.ts';

/** A log that was lost begins its sequences again, with other salts. */
export const keyOf = ({ sequence, salt }: LogFile): string => `${sequence}-${salt}`;

/** The entries [first, last] must be committed: no truncation changes their runs. */
export function pinPayloads(group: GroupLog, first: number, last: number, fileBytesMax: number): PinnedPayloads {
  const isPlain = ({ kind, cipher, isDamaged }: LogFile) => kind === FileKind.log && cipher === null && !isDamaged;
  const runs = group.runs.filter((run) => run.last >= first && run.first <= last && isPlain(run.file));
  const files = new Map<LogFile, SharedFile>();
  for (const { file } of runs)
    files.set(file, {
      path: file.path,
      key: keyOf(file),
      bytes: Math.max(file.bytes, file.sealed ? 0 : fileBytesMax),
    });
  for (const file of files.keys()) file.pins++;
  const find = (index: number) => {
    const run = findRun(runs, index);
    return run && { file: files.get(run.file)!, place: run.offsets[run.slot(index)]! + recordHeaderBytes };
  };
  const [from, to] = [find(first), find(last)];
  const outsideBytes = (from?.place ?? 0) + (to === null ? 0 : to.file.bytes - to.place);
  return {
    spanBytes: [...files.values()].reduce((sum, { bytes }) => sum + bytes, 0) - outsideBytes,
    find,
    release(areLinked) {
      for (const file of files.keys()) {
        file.pins--;
        file.isLinked ||= areLinked;
      }
    },
  };
}
