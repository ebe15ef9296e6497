// One group's log in memory: where its entries are, its control state, and its share of the cache of recent entries.
//
// Invariants (checked by `check`):
//   - entries after `compacted` up to `lastIndex` follow each other without a gap, in `runs`; behind it there may be gaps;
//   - an entry that is not durable is in the cache; the cache holds consecutive indices up to `lastIndex`;
//   - `compacted.index` <= `snapshot.index`, and never moves back; terms never fall along the log.
// A volatile group has no snapshots: `compacted` is what its machine has applied, and durable means written.

import type { HardState, SnapshotMeta } from '#raft-ts';
import { CachedEntries } from './cached-entries.ts';
import { assert } from './errors.ts';
import { type LogFile, type Reset, type Run, recordBytes, truncateRuns } from './log-file.ts';
import type { Truncation } from './manifest.ts';
import type { LogEntry } from './types.ts';

/** Bytes added to the payload of each cached entry, so that empty entries are bounded too. */
export const entryOverheadBytes = 128;

const noHardState: HardState = { term: 0, vote: 0, commit: 0 };

export class GroupLog {
  readonly group: number;
  readonly replica: number;
  readonly isVolatile: boolean;
  hardState: HardState = noHardState;
  snapshot: SnapshotMeta;
  snapshotStored = false;
  /** The snapshot file is from before encryption was turned on, or off. */
  isSnapshotOutdated = false;
  compacted: { readonly index: number; readonly term: number };
  /** Entries up to this index may have been acknowledged and are lost; 0 if none. */
  repairTo = 0;
  /** Damage found in this group's log; empty if it is sound. A damaged log is neither read, written nor removed until it is reset. */
  damage: readonly string[] = [];
  /** The sequence of the last reset; 0 if none. Kept files with a lower sequence are from before it. */
  keptFrom = 0;
  /** Position and index both ascend: a later truncation to a lower index replaces an earlier one. */
  truncations: Truncation[] = [];
  /** Runs of entries in log files, ascending, without dropped entries. */
  runs: Run[] = [];
  /** Runs of entries in kept files: live entries behind the compaction point that came with a snapshot. Always committed, never truncated. */
  kept: Run[] = [];
  lastIndex: number;
  lastTerm: number;
  /** Entries up to this index are durable. After a truncation it lags until the next write is done. */
  durableIndex: number;
  /** Counts truncations: a write gathered before a truncation says nothing about the entries after it. */
  epoch = 0;
  /** The last durable truncation. While it lags behind `epoch`, dropped entries may come back after a crash. */
  durableEpoch = 0;
  /** The number of files sealed when `onPressure` was last called; -1 if not called since the last snapshot. */
  pressureToldAt = -1;
  /** Bytes of this group in the cache. */
  cachedBytes = 0;
  /** The cached entries, which end at `lastIndex`. */
  readonly #cached: CachedEntries;

  /** What the manifest may record: an installed snapshot counts only once its record is durable. */
  stable: {
    readonly snapshot: SnapshotMeta;
    readonly snapshotStored: boolean;
    readonly compacted: { readonly index: number; readonly term: number };
    readonly keptFrom: number;
  };
  /** The record of the group's creation or reset is durable. */
  isDurable = false;
  /**
   * This group's log before its reset, or of its earlier replica here. The manifest records the newest durable one of these until this log is
   * durable.
   */
  replaced: GroupLog | null = null;
  /** The record of an installed snapshot is written but not durable yet. */
  installing = false;
  /** This log was replaced, or the group has left this node. */
  hasEnded = false;

  constructor(group: number, replica: number, snapshot: SnapshotMeta, isVolatile = false) {
    this.group = group;
    this.replica = replica;
    this.isVolatile = isVolatile;
    this.snapshot = snapshot;
    this.compacted = { index: snapshot.index, term: snapshot.term };
    this.lastIndex = snapshot.index;
    this.lastTerm = snapshot.term;
    this.durableIndex = snapshot.index;
    this.#cached = new CachedEntries(snapshot.index + 1);
    this.stable = { snapshot, snapshotStored: false, compacted: this.compacted, keptFrom: 0 };
  }

  /** Lets the manifest record the present state. */
  settle(): void {
    if (this.installing) return;
    const { snapshot, snapshotStored, compacted, keptFrom } = this;
    this.stable = { snapshot, snapshotStored, compacted, keptFrom };
  }

  // ---- where entries are ----

  /** The run that holds `index`, or null. Log files are searched before kept files. */
  find(index: number): Run | null {
    return findRun(this.runs, index) ?? this.kept.find((run) => run.slot(index) >= 0) ?? null;
  }

  /** Returns an entry's term; undefined if the entry is not in the log. The compaction point itself counts as in it. */
  termAt(index: number): number | undefined {
    if (index === this.lastIndex) return this.lastTerm;
    if (index === this.compacted.index) return this.compacted.term;
    return findRun(this.runs, index)?.term;
  }

  /** Records an entry that was added to its file; `run` comes from the file's index. */
  appended(entry: LogEntry, run: Run): void {
    if (run.count === 1) this.runs.push(run);
    this.lastIndex = entry.index;
    this.lastTerm = entry.term;
    this.#cache(entry);
  }

  /** Drops entries from `from` on. `position`: sequence of the file that holds the truncation record. */
  truncate(from: number, position: number): void {
    assert(from <= this.lastIndex, `truncation of group ${this.group} to ${from} is past its end`);
    assert(from > this.compacted.index, `truncation of group ${this.group} to ${from} cuts what is compacted`);
    this.dropFrom(from, position);
    this.lastTerm = this.termAt(from - 1) ?? this.compacted.term;
    this.lastIndex = from - 1;
  }

  /** The part of `truncate` that an installed snapshot needs too: it may reach behind the compaction point. */
  dropFrom(from: number, position: number): void {
    this.#uncacheFrom(from);
    this.kill(from, position);
    this.epoch++;
    this.durableIndex = Math.min(this.durableIndex, from - 1);
  }

  /** Drops entries of earlier files from `from` on. While the log is being opened, this is all that a truncation does. */
  kill(from: number, position: number): void {
    truncateRuns(this.runs, from);
    noteTruncation(this.truncations, position, from);
  }

  /** The group's log restarts after an installed snapshot. `dropFrom` 0: the entries continue the snapshot, so they stay. */
  installed(snapshot: SnapshotMeta, dropFrom: number, position: number, kept: readonly Run[]): void {
    if (dropFrom > 0) {
      this.#uncacheFrom(this.#cached.first);
      this.dropFrom(dropFrom, position);
      this.lastIndex = snapshot.index;
      this.lastTerm = snapshot.term;
      this.#cached.restart(snapshot.index + 1);
    }
    this.snapshot = snapshot;
    this.snapshotStored = true;
    this.compacted = { index: snapshot.index, term: snapshot.term };
    this.pressureToldAt = -1;
    // The latest runs come first: if two installations brought the same entry, it is read from the file that stays longer.
    this.kept.unshift(...kept);
  }

  /** Restarts with nothing but term and vote. A truncation has dropped the earlier entries. */
  restart({ configuration, keptFrom }: Reset): void {
    this.snapshot = { index: 0, term: 0, configuration };
    this.snapshotStored = false;
    this.compacted = { index: 0, term: 0 };
    this.hardState = { ...this.hardState, commit: 0 };
    this.keptFrom = Math.max(this.keptFrom, keptFrom);
  }

  /** Takes the place of `before`, which is no longer read. */
  replace(before: GroupLog): void {
    this.replaced = before;
    before.end();
  }

  /** Makes pending reads find nothing. */
  end(): void {
    this.hasEnded = true;
    this.epoch++;
    this.runs = [];
    this.kept = [];
  }

  /** The machine of a volatile group has applied all entries up to this index. */
  volatileApplied(index: number): void {
    const term = this.termAt(index);
    assert(term !== undefined && index >= this.compacted.index, `group ${this.group} has applied ${index}`);
    this.compacted = { index, term };
  }

  /** Drops the entries of files that are being deleted. */
  forget(isDoomed: (file: LogFile) => boolean): void {
    if (this.runs.some((run) => isDoomed(run.file))) this.runs = this.runs.filter((run) => !isDoomed(run.file));
    if (this.kept.some((run) => isDoomed(run.file))) this.kept = this.kept.filter((run) => !isDoomed(run.file));
  }

  /**
   * The highest index such that the whole entries after it take at most `bytesMax` bytes, or are from `keptFrom` on, and all in files from `oldest` on.
   */
  compactionTarget(
    bytesMax: number,
    oldest: number,
    keptFrom: number,
  ): { readonly index: number; readonly term: number } {
    const { snapshot, compacted, runs } = this;
    let bytes = 0;
    for (let i = runs.length - 1; i >= 0; i--) {
      const run = runs[i]!;
      if (run.first > snapshot.index) continue;
      if (run.last <= compacted.index) break;
      for (let index = Math.min(run.last, snapshot.index); index >= run.first; index--) {
        if (index <= compacted.index) return compacted;
        bytes += recordBytes(run, index - run.first);
        const isFit = run.file.sequence >= oldest && (bytes <= bytesMax || index >= keptFrom);
        if (!isFit) return { index, term: run.term };
      }
    }
    return compacted;
  }

  // ---- cache ----

  isCached(index: number): boolean {
    return index >= this.#cached.first && index <= this.#cached.last;
  }
  cached(index: number): LogEntry | undefined {
    return this.#cached.get(index);
  }
  cachedPayload(index: number): Buffer | undefined {
    return this.#cached.payload(index);
  }

  /** Begins with an empty cache: the next entry added follows `lastIndex`. */
  beginCache(): void {
    this.#cached.restart(this.lastIndex + 1);
  }

  #cache(entry: LogEntry): void {
    this.#cached.push(entry);
    this.cachedBytes += entry.bytes + entryOverheadBytes;
  }

  /** True if the oldest cached entry may leave memory. */
  get canEvict(): boolean {
    const { first, last } = this.#cached;
    return first <= this.durableIndex && first <= last;
  }
  get isCacheEmpty(): boolean {
    return this.#cached.first > this.#cached.last;
  }

  /** Removes the oldest entry from memory and returns its bytes. */
  evict(): number {
    const bytes = this.#cached.bytes(this.#cached.first) + entryOverheadBytes;
    this.#cached.shift();
    this.cachedBytes -= bytes;
    return bytes;
  }

  /** Removes the entries from `from` on from memory. The next one added is `from`, or a later one set by `restart`. */
  #uncacheFrom(from: number): void {
    const cached = this.#cached;
    while (cached.last >= from && cached.last >= cached.first) {
      this.cachedBytes -= cached.bytes(cached.last) + entryOverheadBytes;
      cached.pop();
    }
    if (cached.last < cached.first) cached.restart(from);
  }

  /** Throws if the entries do not form one chain from the compaction point to the end. */
  check(): void {
    const broken = this.damage.length > 0 ? null : this.findBreak();
    assert(broken === null, `group ${this.group}: ${broken}`);
  }

  /** Where the chain from the compaction point to the end is broken; null if it is not. */
  findBreak(): string | null {
    let previousIndex = this.compacted.index;
    let previousTerm = this.compacted.term;
    for (const run of this.runs) {
      if (run.last <= this.compacted.index) continue;
      if (run.first > previousIndex) {
        if (run.first !== previousIndex + 1) return `entry ${previousIndex + 1} is missing`;
        if (run.previousTerm !== previousTerm) return `entry ${run.first} does not follow the one before it`;
      } else if (previousIndex !== this.compacted.index || run.term !== previousTerm)
        return `entry ${previousIndex} has term ${run.term}, not ${previousTerm}`;
      if (run.term < previousTerm) return `term decreases at entry ${run.first}`;
      previousIndex = run.last;
      previousTerm = run.term;
    }
    if (previousIndex !== this.lastIndex) return `log ends at ${previousIndex}, not ${this.lastIndex}`;
    return previousTerm === this.lastTerm ? null : `last term is ${previousTerm}, not ${this.lastTerm}`;
  }
}

export function noteTruncation(truncations: Truncation[], position: number, from: number): void {
  while (truncations.length > 0 && truncations[truncations.length - 1]!.from >= from) truncations.pop();
  truncations.push({ position, from });
}

export function findRun(runs: readonly Run[], index: number): Run | null {
  let low = 0;
  let high = runs.length - 1;
  while (low <= high) {
    const middle = (low + high) >> 1;
    const run = runs[middle]!;
    if (index < run.first) high = middle - 1;
    else if (index > run.last) low = middle + 1;
    else return run.slot(index) < 0 ? null : run;
  }
  return null;
}
