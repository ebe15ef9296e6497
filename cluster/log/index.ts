// The log: one append-only store for all groups of a node. `types.ts` has its promises, `codec.ts` the layout of its bytes.
//
//   store.ts        connects the parts                    recovery.ts, scan.ts, damage.ts             opening, after a crash or damage
//   records.ts      turns writes into records             folder.ts                                   the files: added, counted, removed
//   writer.ts       gather, write, sync, rotate           collector.ts                                which files can be deleted
//   group.ts        one group: where its entries are      manifest-keeper.ts, covered.ts              what the manifest contains, and when
//   reads.ts        reading back, checked                 compactor.ts, survey.ts                     rewriting files with a small live part
//   cache.ts        which entry leaves memory next        snapshots.ts, staging.ts, snapshot-*.ts     saved, sent, installed
//   life.ts         open, closed or failed                kept-writer.ts                              live entries, in separate files
//   spare-room.ts   room for writes on a full disk        fitting-disk.ts                             smaller bounds for a small disk
//   scrub.ts        finds damage early                    volatile-groups.ts                          groups that are never synced
//   reusable-files.ts   obsolete files for new ones       pinned-payloads.ts                          files that segments share
//   time-histogram.ts   how long writes take              rewriting.ts                                bytes readable at a start, but not on the disk

import type { Clock, Disk } from '../ports.ts';
import { fittingDisk } from './fitting-disk.ts';
import { describeGroup, recover } from './recovery.ts';
import { SpareRoom } from './spare-room.ts';
import { Store } from './store.ts';
import type { Log, LogOptions, RecoveredGroup } from './types.ts';
import { removeIfPresent } from './whole-files.ts';

export { isDamage, isLogClosed, LogError, type LogErrorCode } from './errors.ts';
export type * from './types.ts';
export { unknownIndex } from './types.ts';

/**
 * Opens the log below `disk`, and creates it if there is none. Damage is reported per group (`RecoveredGroup.damage`). Throws LogError `foreign`,
 * `version`, or `corrupt` if the manifest is lost; then nothing on the disk was changed.
 */
export async function openLog(
  disk: Disk,
  clock: Clock,
  given: LogOptions,
): Promise<{ log: Log; groups: RecoveredGroup[] }> {
  const spare = new SpareRoom(disk, clock, given.spareBytes);
  const recovered = await recover(spare.patient, given);
  const options = await fittingDisk(given, disk);
  const groups = [...recovered.groups.values()].map(describeGroup);
  const log = new Store(disk, spare, clock, options, recovered);
  await log.start(recovered.damage.files);
  for (const path of recovered.garbage) await removeIfPresent(disk, path);
  spare.opened();
  return { log, groups };
}
