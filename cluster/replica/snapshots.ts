// The snapshots of one replica: taken of its machine, read for followers that are too far behind, received and installed.
//
// State owned: the index of the newest snapshot, which of these tasks are running, the streams being sent and the one being received. The core
// decides when a snapshot is sent or received, and the log stores the bytes.
//
// Invariants: a snapshot covers only entries that are durable here; nothing is compacted while a snapshot is being taken or installed; all pieces of
// a stream belong to one snapshot. A machine that cannot give or take its state halts its group; a disk that fails ends the process.

import type { Raft, Ready, SnapshotMeta } from '#raft-ts';
import { LogError } from '../log/index.ts';
import type { EntryData, Log, PieceSource, SnapshotReader, SnapshotStaging, StateSink } from '../log/types.ts';
import { isVolatileGroup } from '../machine/groups.ts';
import type { Machine, Restoring } from '../machine/machine.ts';
import type { ClusterLimits } from '../options.ts';
import { isWithoutRoom } from '../ports.ts';

export interface SnapshotsHost {
  readonly group: number;
  readonly raft: Raft<EntryData>;
  readonly machine: Machine;
  readonly log: Log;
  readonly limits: ClusterLimits;
  appliedIndex(): number;
  isHalted(): boolean;
  halt(error: Error): void;
  /** The core has work for the end of the turn. */
  dirty(): void;
  saved(): void;
  /** Something failed that will be retried. */
  failed(error: Error): void;
  /** This state is about to replace the machine's, and the log. Rejects if that must wait. */
  beforeInstall(coming: Restoring): Promise<void>;
  /** The machine's state was replaced by the snapshot at this index. */
  restored(index: number): void;
  /** A snapshot is installed, and the core knows it. */
  installed(): void;
}

/** The right to copy the machine's state into memory. No snapshot is saved until the copy is complete or cancelled. */
export interface CopyPermit {
  /**
   * Copies the state as it is after the entry `index`, with a `pause` after each piece. `onReached` can read the machine in that state. Null: the replica
   * has passed that index or has closed, or the permit was cancelled.
   */
  copyAt(index: number, onReached: () => void, pause: () => Promise<void>): Promise<Buffer[] | null>;
  cancel(): void;
}

/** Bytes of a copy between two pauses. */
const copyPieceBytes = 128 * 1024;

interface Sending {
  readonly reader: Promise<SnapshotReader>;
  /** The follower has all entries up to this index. */
  readonly match: number;
  /** The first piece was read, so the core knows which snapshot is being sent. */
  isBegun: boolean;
}

export class Snapshots {
  /** Snapshots of a leader whose installation has begun. */
  installations = 0;
  readonly #host: SnapshotsHost;
  #index: number;
  /** Bytes of entries written since the last snapshot. */
  #bytes = 0;
  #wanted = false;
  #taking: Promise<void> | null = null;
  #staging: { readonly meta: SnapshotMeta; readonly staging: SnapshotStaging } | null = null;
  #opening: Promise<void> | null = null;
  #installing: Promise<void> | null = null;
  /** While leading: the open stream for each follower. It is kept until the follower no longer needs it, because a lost piece is read again. */
  readonly #sendings = new Map<number, Sending>();
  #closed = false;
  /** Cancels the latest `CopyPermit`. */
  #cancelCopy = ignore;
  /** The index at which a copy is due. `begin` is also called if the replica can no longer reach that index. */
  #dueCopy: { readonly index: number; begin(): void } | null = null;

  constructor(host: SnapshotsHost, index: number) {
    this.#host = host;
    this.#index = index;
  }

  /** Index of the newest snapshot; 0 if there is none. */
  get index(): number {
    return this.#index;
  }
  get isInstalling(): boolean {
    return this.#installing !== null;
  }

  /** Counts bytes written to the log. */
  written(bytes: number): void {
    this.#bytes += bytes;
  }

  /** Called after entries were applied or became durable. */
  takeIfDue(): void {
    const { limits } = this.#host;
    if (
      this.#bytes > limits.snapshotEveryBytes ||
      this.#host.appliedIndex() - this.#index > limits.snapshotEveryEntries
    )
      this.#wanted = true;
    if (this.#wanted) this.take();
  }

  /** Saves the machine's state, as soon as all entries that it contains are durable here. */
  take(): void {
    const { group, raft, log } = this.#host;
    if (isVolatileGroup(group)) return this.#forget();
    this.#wanted = true;
    if (this.#taking !== null || this.isInstalling || this.#closed || this.#host.isHalted()) return;
    const index = this.#host.appliedIndex();
    const term = raft.termAt(index);
    if (index <= this.#index || term === undefined) {
      this.#wanted = false;
      return;
    }
    const { keptLog } = this.#host.machine;
    if (raft.persistedIndex < index) return;
    if (keptLog?.canSave() === false) return;
    this.#wanted = false;
    const pieces = this.#pieces();
    if (pieces === null) return;
    this.#bytes = 0;
    const meta: SnapshotMeta = { index, term, configuration: raft.configurationAt(index) };
    this.#taking = log.saveSnapshot(group, meta, pieces).then(
      () => {
        this.#taking = null;
        this.#index = Math.max(this.#index, index);
        if (this.#closed) return;
        keptLog?.saved();
        raft.snapshotTaken(meta);
        this.compact();
        this.#host.dirty();
        this.#host.saved();
      },
      (error: Error) => {
        this.#taking = null;
        // Without disk room the snapshot is retried later, and a machine that failed has halted the group. Any other error comes from the disk.
        if (isWithoutRoom(error)) this.#host.failed(error);
        else if (!this.#host.isHalted()) log.onFatal(error);
      },
    );
  }

  /** Waits until no snapshot is being saved. */
  async permitCopy(): Promise<CopyPermit> {
    while (this.#taking !== null) await this.#taking;
    const { promise: ended, resolve: cancel } = Promise.withResolvers<void>();
    let isOver = false;
    let opened: PieceSource | null = null;
    this.#taking = ended.then(() => {
      isOver = true;
      opened?.close();
      this.#beginDueCopy();
      this.#taking = null;
      if (this.#wanted) this.take();
    });
    this.#cancelCopy = cancel;
    const isUsable = () => !isOver && !this.isInstalling && !this.#closed && !this.#host.isHalted();
    const read = async (index: number, onReached: () => void, pause: () => Promise<void>) => {
      const source = isUsable() && this.#host.appliedIndex() === index ? this.#pieces() : null;
      if (source === null) return null;
      opened = source;
      onReached();
      const pieces: Buffer[] = [];
      for (let piece = source.next(copyPieceBytes); piece !== null; piece = source.next(copyPieceBytes)) {
        pieces.push(piece);
        await pause();
        if (!isUsable()) return null;
      }
      return pieces;
    };
    return {
      cancel,
      copyAt: (index, onReached, pause) =>
        new Promise((resolve) => {
          // A machine that fails has halted the group.
          const begin = () =>
            resolve(
              read(index, onReached, pause)
                .catch(() => null)
                .finally(cancel),
            );
          if (isUsable() && this.#host.appliedIndex() < index) this.#dueCopy = { index, begin };
          else begin();
        }),
    };
  }

  /** The machine has applied this entry. */
  applied(index: number): void {
    if (this.#dueCopy?.index === index) this.#beginDueCopy();
  }

  #beginDueCopy(): void {
    const due = this.#dueCopy;
    this.#dueCopy = null;
    due?.begin();
  }

  /** A volatile group saves no snapshots: drops applied entries, except for live messages. */
  #forget(): void {
    const { group, raft, log } = this.#host;
    this.#wanted = false;
    this.#bytes = 0;
    const index = Math.min(this.#host.appliedIndex(), raft.persistedIndex);
    const term = raft.termAt(index);
    if (this.#closed || this.#host.isHalted() || index <= this.#index || term === undefined) return;
    log.volatileApplied(group, index);
    this.#index = index;
    raft.snapshotTaken({ index, term, configuration: raft.configurationAt(index) });
    raft.compacted(index);
  }

  /** The machine's state in pieces. A machine that cannot give it halts the group. */
  #pieces(): PieceSource | null {
    try {
      const pieces = this.#guarded(() => this.#host.machine.snapshot());
      return { next: (bytesMax) => this.#guarded(() => pieces.next(bytesMax)), close: () => pieces.close() };
    } catch {
      return null;
    }
  }

  /**
   * Drops whole entries as far as the log allows. Not while a snapshot is being taken or installed: the log would know of it before the core does.
   */
  compact(): void {
    if (isVolatileGroup(this.#host.group)) return this.#forget();
    this.#closeIdleReaders();
    if (this.#taking !== null || this.isInstalling || this.#closed) return;
    // Entries that a follower needs after its snapshot must not be dropped before the stream begins.
    for (const { isBegun } of this.#sendings.values()) if (!isBegun) return;
    const { group, raft, log, machine } = this.#host;
    raft.compacted(log.compactionPoint(group, machine.keptLog?.from()).index);
  }

  /** Cancels running tasks. Resolves once nothing touches the group's log any more. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#cancelCopy();
    for (const to of [...this.#sendings.keys()]) this.#closeReader(to);
    await this.#opening;
    const staging = this.#staging;
    this.#staging = null;
    await Promise.all([this.#taking, this.#installing]);
    await staging?.staging.abort();
  }

  // ---- sending ----

  /** While leading: reads one piece of the latest snapshot for a follower that is too far behind. */
  read({ to, match, offset, isFirst, bytesMax }: Ready<EntryData>['snapshotReads'][number]): void {
    const { raft } = this.#host;
    const before = this.#sendings.get(to);
    if (isFirst) {
      // With millions of live messages, opening the stream takes longer than the core waits: the repeated request changes nothing.
      if (before !== undefined && !before.isBegun && before.match === match) return;
      this.#open(to, match);
    }
    const sending = this.#sendings.get(to);
    if (sending === undefined) {
      // A new stream would not continue the old one, because fewer entries are live by now.
      raft.snapshotRead(to, null, offset, nothing, true);
      return this.#host.dirty();
    }
    const fail = (error: Error) => {
      if (this.#sendings.get(to) !== sending) return;
      this.#closeReader(to);
      this.#host.failed(error);
    };
    sending.reader.then((stream) => {
      if (this.#closed) return;
      stream.read(offset, bytesMax, (error, bytes, end) => {
        if (this.#closed || this.#sendings.get(to) !== sending) return;
        if (error !== null) return fail(error);
        sending.isBegun = true;
        raft.snapshotRead(to, stream.meta, offset, bytes, end);
        this.#host.dirty();
      });
    }, fail);
  }

  #open(to: number, match: number): void {
    const { group, machine, log } = this.#host;
    this.#closeReader(to);
    // All live entries up to the applied index: the log may already have a later snapshot than this replica knows, and sends that one.
    const live = machine.liveEntries(1, this.#host.appliedIndex());
    this.#sendings.set(to, { reader: log.openSnapshotStream(group, live, match), match, isBegun: false });
  }

  /** Closes streams without use, because each holds a snapshot file: the follower has died or caught up, or this replica no longer leads. */
  #closeIdleReaders(): void {
    if (this.#sendings.size === 0) return;
    const { progress } = this.#host.raft.status();
    for (const to of [...this.#sendings.keys()]) {
      const row = progress.find(({ id }) => id === to);
      if (row === undefined || !row.active || row.state !== 'snapshot') this.#closeReader(to);
    }
  }

  #closeReader(to: number): void {
    const sending = this.#sendings.get(to);
    this.#sendings.delete(to);
    sending?.reader.then((open) => open.close()).catch(ignore);
  }

  // ---- receiving ----

  /** While following: writes one piece; the last one installs the snapshot. */
  write(chunk: Ready<EntryData>['snapshotWrites'][number]): void {
    const { raft, group, log } = this.#host;
    const { snapshot: meta, offset, bytes, done } = chunk;
    const answer = (ok: boolean) => {
      if (this.#closed) return;
      raft.snapshotWritten(meta, offset, ok);
      this.#host.dirty();
    };
    const write = (staging: SnapshotStaging) =>
      staging.write(offset, bytes, (error) => {
        if (error !== null || !done) return answer(error === null);
        if (!this.#closed) this.#install(meta, staging, answer);
      });
    if (offset > 0) {
      if (this.#staging?.meta.index === meta.index) write(this.#staging.staging);
      else answer(false);
      return;
    }
    if (this.#opening !== null || this.isInstalling) return answer(false);
    const previous = this.#staging;
    this.#staging = null;
    const open = async () => {
      await previous?.staging.abort();
      return log.createSnapshotStaging(group, meta);
    };
    this.#opening = open().then(
      (staging) => {
        this.#opening = null;
        this.#staging = { meta, staging };
        if (!this.#closed) write(staging);
      },
      () => {
        this.#opening = null;
        answer(false);
      },
    );
  }

  #install(meta: SnapshotMeta, staging: SnapshotStaging, done: (ok: boolean) => void): void {
    this.#staging = null;
    this.#cancelCopy();
    const { machine } = this.#host;
    // The new state is built beside the machine's own, and replaces it once it is complete and durable.
    const restoring = machine.restoring();
    const into: StateSink = {
      add: (bytes, isLast) => this.#guarded(() => restoring.add(bytes, isLast)),
      step: () => this.#guarded(() => restoring.step()),
    };
    const before = async () => {
      // The saved state and the entries behind it stand still from here on.
      await this.#taking;
      await this.#host.beforeInstall(restoring);
    };
    this.installations++;
    this.#installing = staging.install(into, machine.keptLog === undefined ? undefined : before).then(
      () => {
        this.#installing = null;
        if (this.#closed) return;
        if (meta.index > this.#host.appliedIndex()) {
          restoring.finish();
          this.#host.restored(meta.index);
        }
        this.#index = meta.index;
        this.#bytes = 0;
        done(true);
        this.#host.raft.snapshotInstalled(meta);
        this.#host.installed();
      },
      (error: Error) => {
        this.#installing = null;
        // A stream that is damaged, too late or without disk room is requested again. A disk that fails has reported that itself.
        if (error instanceof LogError || isWithoutRoom(error)) return done(false);
        // A machine that cannot take the state has halted the group. Any other error comes from the disk.
        if (!this.#host.isHalted()) this.#host.log.onFatal(error);
      },
    );
  }

  /** Calls the machine, and halts the group if the machine fails. */
  #guarded<T>(act: () => T): T {
    try {
      return act();
    } catch (error) {
      this.#host.halt(error instanceof Error ? error : new Error(String(error)));
      throw error;
    }
  }
}

function ignore(): void {}

const nothing = new Uint8Array(0);
