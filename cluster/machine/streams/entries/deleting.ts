// XDEL and XACKDEL, and what their deleted entries mean for other operations. The numbers here are rules of state-machine version 36. PURE, without state.
//
// Deleted entries at the beginning of a stream are trimmed, which later frees their records. So a queue whose workers delete every entry keeps only the
// runs between its unfinished entries.

import type { Stream } from '../stream.ts';
import { firstEntryOf, hide } from '../trimming.ts';
import {
  compareIds,
  DeletionResult,
  type Deletions,
  type EntryAnswer,
  type EntryId,
  type EntryOperation,
  type FoundPlace,
  type Obstacle,
  type OffsetRun,
} from './command.ts';
import { DeletedEntries } from './deleted.ts';
import type { RedisGroup } from './group.ts';
import type { Run } from './run.ts';

/** With this many runs, a stream accepts no deletion that starts a further run. The lower limit applies while the Raft group is crowded. */
export const deletedRunsMax = 262_144;
const crowdedRunsMax = 256;
/** Runs that a scan adds because it may begin before the entries that the node wants. */
const inexactScanRuns = 1_024;
/** Runs of a scan in an entry that has done enough. The node requests the rest. */
export const tiredScanRuns = 128;
/** Runs that the complete scans of one transaction may list together. */
export const transactionRunsMax = 32_768;

/** True if the entry was trimmed or deleted. */
export const isRemoved = (stream: Stream, offset: number): boolean =>
  offset < firstEntryOf(stream) || stream.deleted?.has(offset) === true;

/** Call `trimDeleted` first. */
export const lengthOf = (stream: Stream): number => stream.next - firstEntryOf(stream) - (stream.deleted?.count ?? 0);

/** Trims the deleted entries at the beginning. Afterwards the first entry exists, and every run lies behind it. */
export function trimDeleted({ stream, now, bounds }: Run): void {
  if (stream.deleted === null) return;
  hide(stream, stream.deleted.skip(firstEntryOf(stream)), now, bounds);
  stream.deleted.forgetBefore(firstEntryOf(stream));
}

/** The offset behind `count` entries, or `until` if that is lower. The entry at `from` must not be deleted. */
export function offsetAfter(stream: Stream, from: number, count: number, until: number): number {
  let offset = from + count;
  for (const [first, next] of stream.deleted?.runsFrom(from) ?? []) {
    if (first >= Math.min(offset, until)) break;
    offset += next - first;
  }
  return Math.min(offset, until);
}

export function deleteEntries(run: Run, { stream: uid, ids }: EntryOperation<'delete'>): EntryAnswer<'delete'> {
  // The node has read the ids in an earlier stream of this name.
  if (uid !== run.stream.uid) return { value: 0 };
  return fullnessOf(run, ids) ?? { value: ids.filter((id) => deleteEntry(run, id)).length };
}

export function acknowledgeAndDelete(
  run: Run,
  group: RedisGroup | undefined,
  { ids, references }: EntryOperation<'acknowledgeAndDelete'>,
): EntryAnswer<'acknowledgeAndDelete'> {
  const groups = references === 'keep' ? [] : [...(run.stream.redisGroups?.values() ?? [])];
  const isNeeded = (id: EntryId) => groups.some(({ last, pending }) => compareIds(id, last) > 0 || pending.get(id));
  const acknowledge = (id: EntryId): DeletionResult => {
    run.work += 1 + groups.length;
    if (!group?.settle(id)) return DeletionResult.notPending;
    if (references === 'wait' && isNeeded(id)) return DeletionResult.stillNeeded;
    for (const other of groups) other.settle(id);
    deleteEntry(run, id);
    return DeletionResult.deleted;
  };
  return (
    fullnessOf(
      run,
      ids.filter((id) => group?.pending.get(id)),
    ) ?? { value: ids.map(acknowledge) }
  );
}

/** False if the entry was removed before. */
function deleteEntry(run: Run, id: EntryId): boolean {
  const [{ stream }, [, offset]] = [run, id];
  run.work += 4;
  if (offset >= stream.next || isRemoved(stream, offset)) return false;
  const deleted = (stream.deleted ??= new DeletedEntries());
  deleted.add(offset, offset + 1);
  if (compareIds(id, deleted.highest) > 0) deleted.highest = id;
  return true;
}

/** A full stream still accepts deletions next to earlier ones, because only these can reduce its runs. */
function fullnessOf({ stream, isCrowded }: Run, ids: readonly EntryId[]): Obstacle | null {
  const runCount = stream.deleted?.runCount ?? 0;
  if (runCount < (isCrowded ? crowdedRunsMax : deletedRunsMax)) return null;
  const startsRun = ([, offset]: EntryId) => [-1, 0, 1].every((step) => !isRemoved(stream, offset + step));
  return ids.some(startsRun) ? { obstacle: 'full', of: runCount < deletedRunsMax ? 'all' : 'deleted' } : null;
}

function runsToList(run: Run, { count, isComplete }: NonNullable<EntryOperation<'state'>['scan']>, isExact: boolean) {
  if (isComplete === true) return isExact ? count : deletedRunsMax;
  return run.isTired ? Math.min(count, tiredScanRuns) : count + (isExact ? 0 : inexactScanRuns);
}

export function describeDeletions(
  run: Run,
  scan: EntryOperation<'state'>['scan'],
  places: readonly FoundPlace[],
): Deletions {
  const { stream } = run;
  const deleted = stream.deleted!;
  const lastRun = deleted.runFrom(stream.next - 1);
  const totals = { count: deleted.count, highest: deleted.highest, end: lastRun?.[0] ?? stream.next };
  if (scan === undefined) return totals;
  const { offset, isExact } = places[Number(scan.isBackwards)] ?? { offset: stream.next, isExact: true };
  const start = scan.offset ?? (isExact || !scan.isBackwards ? offset : stream.next);
  const count = runsToList(run, scan, isExact);
  // An inexact offset is never too high.
  const [first, next] = [places[0]?.offset ?? 0, places[1]?.isExact ? places[1].offset : stream.next];
  const runs: OffsetRun[] = [];
  let beyond: OffsetRun | undefined;
  for (const one of scan.isBackwards ? deleted.runsBefore(start) : deleted.runsFrom(start)) {
    if (runs.length === count || (scan.isBackwards ? one[1] <= first : one[0] >= next)) {
      beyond = one;
      break;
    }
    runs.push(one);
  }
  const window = scan.isBackwards
    ? { first: beyond?.[1] ?? 0, next: start, runs: runs.reverse() }
    : { first: start, next: beyond?.[0] ?? stream.next, runs };
  return { ...totals, window };
}
