// Remembers where the logs of a node ended before its rescue, because it adds entries of its own from then on. Of several nodes that are left, the one
// whose log was latest has all that any of them has confirmed. In the later entries no queue expires.
//
// State owned: the file `rescued`, a JSON array of [group, term, index]. The first start as a rescued node writes it, and nothing changes it.

import type { RecoveredGroup } from '../log/types.ts';
import { replaceFile, writeAllDurably } from '../log/whole-files.ts';
import type { Disk } from '../ports.ts';
import type { LogEnd } from './api.ts';

const path = 'rescued';

/** Returns the end of each log that had entries, by group. */
export async function noteRescuedLogs(disk: Disk, groups: readonly RecoveredGroup[]): Promise<Map<number, LogEnd>> {
  const found = groups.map(({ group, snapshot, entries }) => {
    const { term, index } = entries.findLast((entry) => entry.index > snapshot.index) ?? snapshot;
    return [group, term, index];
  });
  const known = await disk.readFile(path);
  const bytes = known ?? Buffer.from(JSON.stringify(found.filter(([, , index]) => index! > 0)));
  if (known === null) await replaceFile(disk, path, (file) => writeAllDurably(file, [bytes], 0));
  const rows: [number, ...LogEnd][] = JSON.parse(bytes.toString());
  return new Map(rows.map(([group, ...end]) => [group, end]));
}
