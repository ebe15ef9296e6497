// The snapshots of all groups: saved, loaded, sent as a stream, received and installed.
//
// State owned: for each group the task in progress; the readers of each snapshot file. A group's newest snapshot is recorded with the group.
// Invariants:
//   - one snapshot of a group is written or installed at a time, and a reset waits for its end;
//   - a snapshot counts once it is durable together with all entries that it covers; the older one is deleted only after the manifest names the new
//     one;
//   - a live entry named by a stream can be read until the stream is closed.

import type { SnapshotMeta } from '#raft-ts';
import type { Background } from '../background/background.ts';
import type { Clock, Disk, DiskFile } from '../ports.ts';
import { FileKind } from './codec.ts';
import { assert, isDamage, LogError } from './errors.ts';
import type { LogFolder } from './folder.ts';
import type { GroupLog } from './group.ts';
import type { KeptWriter } from './kept-writer.ts';
import type { Life } from './life.ts';
import type { ManifestKeeper } from './manifest-keeper.ts';
import type { Reads } from './reads.ts';
import type { Recorder } from './records.ts';
import { checkSnapshot, copySnapshotFile, snapshotPath, type TakeState, writeSnapshotFile } from './snapshot-file.ts';
import { SnapshotPins } from './snapshot-pins.ts';
import { LiveTable, type StreamHeader, StreamReader } from './snapshot-stream.ts';
import { Staging } from './staging.ts';
import type { PieceSource, SnapshotReader, SnapshotStaging, StateSink } from './types.ts';
import { nextTurn, removeIfPresent } from './whole-files.ts';

/** Entries looked up for a stream in one turn: about a millisecond. */
const liveEntriesPerTurn = 1_024;

/** Small snapshots are rewritten together, until this many bytes. */
const rewrittenBytesMin = 8 * 1024 * 1024;

export interface SnapshotsContext {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly background: Background;
  readonly life: Life;
  readonly folder: LogFolder;
  readonly manifest: ManifestKeeper;
  readonly records: Recorder;
  readonly reads: Reads;
  /** The log of a group that exists. */
  group(id: number): GroupLog;
}

export class Snapshots {
  readonly #context: SnapshotsContext;
  readonly #pins: SnapshotPins;
  readonly #turns = new Map<number, Promise<void>>();

  constructor(context: SnapshotsContext) {
    this.#context = context;
    this.#pins = new SnapshotPins(context.disk, context.folder.moveAside);
  }

  // ---- saved ----

  async save(id: number, meta: SnapshotMeta, pieces: PieceSource): Promise<void> {
    const { life } = this.#context;
    let open = true;
    const source: PieceSource = {
      next: (bytesMax) => {
        life.checkAlive();
        return pieces.next(bytesMax);
      },
      close: () => {
        if (open) pieces.close();
        open = false;
      },
    };
    try {
      life.checkOpen();
      const group = this.#context.group(id);
      assert(!group.isVolatile, `group ${id} is not volatile`);
      await life.track(this.#inTurn(id, () => this.#save(group, meta, source)));
    } finally {
      source.close();
    }
  }

  async #save(group: GroupLog, meta: SnapshotMeta, pieces: PieceSource): Promise<void> {
    const { clock, disk, life, manifest, records } = this.#context;
    const id = group.group;
    // After a failed write, memory may hold entries that are not durable.
    life.checkAlive();
    // A newer snapshot was saved or installed in the meantime, or the group was reset: this one is not needed.
    if (meta.index < group.snapshot.index || (meta.index === group.snapshot.index && group.snapshotStored)) return;
    if (group.hasEnded) return;
    assert(meta.index <= group.lastIndex, `snapshot of group ${id} at ${meta.index} is past its log`);
    const path = snapshotPath(id, meta.index, meta.term);
    await this.#pins.claim(path);
    await writeSnapshotFile(disk, id, meta, pieces, () => nextTurn(clock));
    life.checkAlive();
    // The entries that a snapshot covers must be durable before it counts, or a crash would leave a gap after it.
    if (group.durableIndex < meta.index) await life.flushed(records.writer);
    if (group.hasEnded) return removeIfPresent(disk, path);
    const old = group.snapshotStored ? group.snapshot : null;
    this.#noteReplaced(group);
    group.snapshot = meta;
    group.snapshotStored = true;
    group.isSnapshotOutdated = false;
    group.pressureToldAt = -1;
    group.settle();
    await manifest.save();
    if (old !== null) this.#removeSnapshot(id, old);
  }

  /** The group was reset. Resolves once earlier snapshot tasks of the group have ended and the reset is durable. */
  afterReset(before: GroupLog): Promise<void> {
    const { life, manifest, records } = this.#context;
    this.#noteReplaced(before);
    const forget = async () => {
      const { group, snapshot, snapshotStored } = before;
      await life.flushed(records.writer);
      await manifest.save();
      if (snapshotStored) this.#removeSnapshot(group, snapshot);
    };
    return life.track(this.#inTurn(before.group, forget));
  }

  /** The number of replaced snapshots from before encryption was turned on, or off, that are still on the disk. */
  get outdatedLeaving(): number {
    return this.#pins.outdated.size;
  }

  #noteReplaced({ group, snapshot, snapshotStored, isSnapshotOutdated }: GroupLog): void {
    if (snapshotStored && isSnapshotOutdated)
      this.#pins.outdated.add(snapshotPath(group, snapshot.index, snapshot.term));
  }

  #removeSnapshot(group: number, { index, term }: SnapshotMeta): void {
    this.#pins.removeWhenUnread(snapshotPath(group, index, term));
  }

  /**
   * Writes snapshots again that are from before encryption was turned on, or off: a large one, or several small ones. Rejects without disk room; then it may
   * be retried.
   */
  async rewriteOutdated(groups: Iterable<GroupLog>): Promise<void> {
    let bytes = 0;
    const rewrite = async (group: GroupLog) => {
      bytes += await this.#rewrite(group);
    };
    for (const group of groups) {
      if (!group.isSnapshotOutdated || group.hasEnded || group.damage.length > 0) continue;
      await this.#context.life.track(this.#inTurn(group.group, () => rewrite(group)));
      if (bytes >= rewrittenBytesMin) return;
    }
  }

  /** Returns the size of the file. */
  async #rewrite(group: GroupLog): Promise<number> {
    const { disk, life, background } = this.#context;
    // A newer one may have been saved in the meantime.
    if (!group.isSnapshotOutdated || group.hasEnded || !life.isOpen) return 0;
    const { index, term } = group.snapshot;
    let bytes = 0;
    const path = snapshotPath(group.group, index, term);
    await this.#pins.use(path, async () => {
      const old = await disk.open(path, 'read');
      bytes = old.size;
      try {
        await copySnapshotFile(disk, old, 0, old.size, path, background.begin());
      } catch (error) {
        // The scrub reports damage, and the replica is rebuilt.
        if (!isDamage(error)) throw error;
      } finally {
        await old.close();
      }
    });
    group.isSnapshotOutdated = false;
    return bytes;
  }

  // ---- read ----

  async load(id: number, into: StateSink): Promise<SnapshotMeta | null> {
    this.#context.life.checkOpen();
    const group = this.#context.group(id);
    const { snapshot: meta, snapshotStored } = group;
    if (!snapshotStored) return null;
    await this.check(group, this.#feeding(into));
    return meta;
  }

  /** Checks every byte of the group's newest snapshot, if it has one. */
  async check(
    { group, snapshot: { index, term }, snapshotStored }: GroupLog,
    take: TakeState,
    mode: 'read' | 'direct' = 'read',
  ): Promise<void> {
    if (!snapshotStored) return;
    const path = snapshotPath(group, index, term);
    await this.#pins.use(path, async () => {
      let handle: DiskFile | undefined;
      try {
        handle = await this.#context.disk.open(path, mode);
        await checkSnapshot(handle, 0, handle.size, path, take);
      } catch (error) {
        if (isDamage(error)) this.#pins.damaged(path);
        throw error;
      } finally {
        await handle?.close();
      }
    });
  }

  /** Passes the bytes of a state to `into` and lets it process them, one step per turn. */
  #feeding(into: StateSink): TakeState {
    return async (bytes, isLast) => {
      into.add(bytes, isLast);
      while (into.step()) await nextTurn(this.#context.clock);
    };
  }

  // ---- sent ----

  async openStream(id: number, live: Iterable<number>, liveAbove: number): Promise<SnapshotReader> {
    const { disk, life, reads } = this.#context;
    life.checkOpen();
    const group = this.#context.group(id);
    const meta = group.snapshot;
    if (!group.snapshotStored) throw new LogError('missing', `group ${id} has no snapshot`);
    const path = snapshotPath(id, meta.index, meta.term);
    this.#pins.pin(path);
    const entries = new LiveTable();
    const release = () => {
      entries.release();
      this.#pins.unpin(path);
    };
    try {
      await this.#findLive(group, meta.index, live, liveAbove, entries);
      const handle = await disk.open(path, 'read');
      return new StreamReader(id, meta, liveAbove, entries, handle, reads, release);
    } catch (error) {
      release();
      throw error;
    }
  }

  /** Looks up the live entries, a number per turn. Each is looked up in the turn in which it was named as live, so it cannot be deleted yet. */
  async #findLive(
    group: GroupLog,
    last: number,
    live: Iterable<number>,
    liveAbove: number,
    entries: LiveTable,
  ): Promise<void> {
    const { clock, life } = this.#context;
    let left = liveEntriesPerTurn;
    for (const index of live) {
      if (left-- === 0) {
        await nextTurn(clock);
        life.checkOpen();
        if (group.hasEnded) throw new LogError('stale', `group ${group.group} was reset`);
        left = liveEntriesPerTurn;
      }
      if (index <= liveAbove || index > last) continue;
      const run = group.find(index);
      if (run === null)
        throw new LogError(
          'missing',
          `live entry ${index} (a log entry whose data is still needed) is missing from this node's log of Raft group ${group.group}`,
        );
      entries.add(run, run.slot(index));
    }
  }

  // ---- installed ----

  async createStaging(id: number, meta: SnapshotMeta): Promise<SnapshotStaging> {
    const { disk, folder, life } = this.#context;
    life.checkOpen();
    const group = this.#context.group(id);
    const path = `${snapshotPath(id, meta.index, meta.term)}.staging`;
    await removeIfPresent(disk, path);
    const file = await disk.open(path, 'create');
    return new Staging(disk, id, meta, path, file, {
      keptWriter: () => folder.newKeptWriter(FileKind.kept),
      replica: () => group.replica,
      feeding: (into) => this.#feeding(into),
      check: (header) => this.#checkInstall(group, header),
      claim: (name) => this.#pins.claim(name),
      inTurn: (work) => life.track(this.#inTurn(id, work)),
      commit: (snapshot, liveAbove, kept) => this.#install(group, snapshot, liveAbove, kept),
      installed: (kept) => this.#unpinInstalled(kept),
    });
  }

  #checkInstall(group: GroupLog, { index, term, liveAbove }: StreamHeader): void {
    this.#context.life.checkOpen();
    if (group.hasEnded || group.snapshot.index >= index || group.installing)
      throw new LogError('stale', `group ${group.group} has a newer snapshot than the one at index ${index}`);
    if (group.termAt(index) !== term && liveAbove > group.lastIndex)
      throw new LogError(
        'invalid',
        `snapshot expects entries up to ${liveAbove}, but the log ends at ${group.lastIndex}`,
      );
  }

  /** The step from which the snapshot counts: a checkpoint record. Memory changes when the record is gathered, the manifest once it is durable. */
  async #install(group: GroupLog, meta: SnapshotMeta, liveAbove: number, kept: KeptWriter): Promise<void> {
    const { folder, life, manifest, records } = this.#context;
    const id = group.group;
    const old = group.snapshotStored ? group.snapshot : null;
    const truncateFrom = group.termAt(meta.index) === meta.term ? 0 : liveAbove + 1;
    this.#noteReplaced(group);
    group.installing = true;
    records.install(group, meta, truncateFrom, kept.files);
    group.isSnapshotOutdated = false;
    records.writer.mark(group);
    for (const file of kept.files) file.pins++;
    await life.flushed(records.writer);
    for (const file of kept.files) folder.add(file);
    group.installing = false;
    group.settle();
    await manifest.save();
    if (life.isOpen) records.writer.release();
    if (old !== null) this.#removeSnapshot(id, old);
    if (group.hasEnded) throw new LogError('stale', `group ${id} was reset`);
  }

  /**
   * The host's machine has the installed state from the end of this turn on. Until then `isLive` answers for the old state, so the files stay pinned.
   */
  #unpinInstalled(kept: KeptWriter): void {
    this.#context.clock.soon(() => {
      for (const file of kept.files) file.pins--;
    });
  }

  // ---- life ----

  /** Runs the snapshot tasks of a group one after the other. */
  #inTurn(group: number, work: () => Promise<void>): Promise<void> {
    const before = this.#turns.get(group) ?? Promise.resolve();
    const turn = before.catch(() => {}).then(work);
    this.#turns.set(group, turn);
    return turn;
  }

  /** Files that become obsolete from now on are removed at the next start. */
  close(): void {
    this.#pins.close();
  }
}
