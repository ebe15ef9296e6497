// An append-only stream for many groups: gathers records, writes and syncs them, and calls the callbacks; seals full files, and prepares the next
// one.
//
//   gather ──► write (one gathered write) ──► sync ──► done callbacks ──► [file full: footer, sync, sealed] ──► next gathered batch
//
// A node has one writer for durable groups and one for volatile ones. The volatile writer syncs nothing and writes no footers, so there "durable"
// means written. The two share no file: a plain write before a durable one would have to be synced with it, and a torn write in the middle of a file
// would look like damage.
//
// State owned: the batches that are not durable yet, the file being written, and the prepared one after it.
// Invariants:
//   - one batch is in flight at a time, and it is written only when everything before it is durable. So each record can name its batch's offset as
//     "synced before";
//   - a file is written to only when its name and header are durable and the file before it is sealed; one that overwrites an older file gets its name
//     only then (`reusable-files.ts`);
//   - plain payloads are never copied; the headers of a batch are in slabs of its own, which are reused once the batch is durable;
//   - after the first error nothing more is written, and no callback is called.

import { crc32 } from '../checksums/sums.ts';
import type { FileCipher } from '../encryption/file-cipher.ts';
import type { Clock, Disk, DiskFile } from '../ports.ts';
import {
  type EntryKind,
  encodeFileHeader,
  FileKind,
  fileHeaderBytes,
  type RecordKind,
  recordHeaderBytes,
  viewOf,
  writeRecordHeader,
} from './codec.ts';
import { logFolder } from './file-names.ts';
import type { GroupLog } from './group.ts';
import { LogFile, sealFile } from './log-file.ts';
import { sealBytes, sealPayload, storedBytes } from './payloads.ts';
import type { ReusableFiles } from './reusable-files.ts';
import { TimeHistogram } from './time-histogram.ts';
import { removeIfPresent, syncFile, writeAll } from './whole-files.ts';

const slabBytes = 64 * 1024;
const slabsKeptMax = 8;

/**
 * Zeros written after a batch that extends its file, so that the next batches only overwrite. If a sync must also make a new length or new blocks
 * durable, it waits for the file system's journal: on ext4, with 700 bytes at a time, 0.77 ms and two flushes instead of 0.28 ms and one.
 */
const room = Buffer.alloc(128 * 1024);
/** Larger batches get no zeros: writing them takes longer than the journal. */
const roomyBatchBytes = 64 * 1024;
/** Memory pages, and blocks of most file systems: to overwrite a part of one, the system must read it first. */
const blockBytes = 4096;

export interface Identity {
  readonly clusterId: string;
  readonly nodeUuid: string;
}

/** Identifies the log that a file belongs to. */
export interface FileOwner extends Identity {
  /** The last generation of the manifest whose copies are all durable. */
  generation(): number;
  /** For a new file; null: it is plain. */
  createCipher(): FileCipher | null;
}

export interface WriterEvents {
  /** A file is full, and the next one has no records yet. The returned value is passed to `sealed`. */
  rotating(file: LogFile): unknown;
  /** A file's footer is durable. */
  sealed(file: LogFile, captured: unknown): void;
  opened(file: LogFile): void;
  /** More batches are durable. Called before their callbacks. */
  durable(): void;
  failed(error: Error): void;
}

interface Slab {
  readonly bytes: Buffer;
  readonly view: DataView;
}

class Batch {
  readonly file: LogFile;
  readonly offset: number;
  readonly buffers: Uint8Array[] = [];
  readonly callbacks: (() => void)[] = [];
  readonly marks = new Map<GroupLog, { readonly index: number; readonly epoch: number }>();
  readonly slabs: Slab[] = [];
  slab: Slab | null = null;
  /** Headers in [sliceStart, slabEnd) of the slab are not in `buffers` yet. */
  sliceStart = 0;
  slabEnd = 0;
  bytes = 0;
  /** The last batch of its file; `footer` follows it unless the file is volatile. */
  isLast = false;
  footer: Buffer | null = null;
  captured: unknown = null;

  constructor(file: LogFile, offset: number) {
    this.file = file;
    this.offset = offset;
  }

  closeSlice(): void {
    if (this.slabEnd > this.sliceStart) this.buffers.push(this.slab!.bytes.subarray(this.sliceStart, this.slabEnd));
    this.sliceStart = this.slabEnd;
  }
}

export class Writer {
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #identity: FileOwner;
  readonly #kind: FileKind;
  readonly #fileBytesMax: number;
  /** Null: always creates new files. */
  readonly #reusable: ReusableFiles | null;
  readonly #nextSequence: () => number;
  readonly #events: WriterEvents;
  readonly #spareSlabs: Slab[] = [];
  #active!: LogFile;
  #next!: LogFile;
  /** Batches in order; the last one is gathering. */
  #queue: Batch[] = [];
  #busy = false;
  #writing = false;
  #failed = false;
  #stopped = false;
  #whenIdle: (() => void)[] = [];
  /** Files are prepared one after the other, so that only the last one can be unfinished after a crash. */
  #preparing: Promise<void> = Promise.resolve();
  /** Prepared files that overwrite older ones and have no name of their own yet. */
  readonly #unnamed = new Map<LogFile, { readonly path: string; readonly handle: DiskFile }>();
  #naming: Promise<void> = Promise.resolve();
  /** Bytes gathered and not written yet. */
  waitingBytes = 0;
  /** Bytes gathered since the start. */
  appendedBytes = 0;
  /** The end of the durable part of the file that is being written. */
  readonly durable = { sequence: 0, bytes: 0 };
  syncs = 0;
  lastSyncMilliseconds = 0;
  /** Time from the write of each batch until it was durable. */
  readonly writeTimes = new TimeHistogram();

  constructor(
    disk: Disk,
    clock: Clock,
    identity: FileOwner,
    kind: FileKind,
    fileBytesMax: number,
    reusable: ReusableFiles | null,
    nextSequence: () => number,
    events: WriterEvents,
  ) {
    this.#disk = disk;
    this.#clock = clock;
    this.#identity = identity;
    this.#kind = kind;
    this.#fileBytesMax = fileBytesMax;
    this.#reusable = reusable;
    this.#nextSequence = nextSequence;
    this.#events = events;
  }

  /** Creates the first file. `previous`: sequence of the last log file before it; 0 if none. */
  async start(previous: number): Promise<void> {
    const file = this.#newFile();
    await this.#create(file, previous);
    this.#begin(file);
  }

  /** Begins without waiting for the first file: records are gathered at once, and written when the file exists. */
  startVolatile(): void {
    this.#begin(this.#prepare(0));
  }

  #begin(file: LogFile): void {
    this.#active = file;
    this.#events.opened(file);
    this.#queue.push(new Batch(file, file.bytes));
    this.#next = this.#prepare(file.sequence);
  }

  get active(): LogFile {
    return this.#active;
  }
  get writeInFlight(): boolean {
    return this.#writing;
  }

  // ---- gathering ----

  /** Makes room for a record, by beginning the next file if this one is full. The record then belongs into `active`. */
  reserve(payloadBytes: number): void {
    const { bytes, isEmpty, cipher } = this.#active;
    const end = bytes + recordHeaderBytes + storedBytes(cipher, payloadBytes);
    if (!isEmpty && end > this.#fileBytesMax) this.rotate();
  }

  /** Adds one record to `active`, after a call of `reserve`. Returns its offset. */
  record(
    kind: RecordKind,
    entryKind: EntryKind,
    group: number,
    replica: number,
    index: number,
    term: number,
    previous: number,
    stamp: number,
    stateHash: number,
    machineVersion: number,
    payload: Buffer | null,
    checksum: number,
  ): number {
    const batch = this.#queue[this.#queue.length - 1]!;
    if (batch.slab === null || batch.slabEnd + recordHeaderBytes + sealBytes > slabBytes) this.#newSlab(batch);
    const { bytes, view } = batch.slab!;
    const file = this.#active;
    const offset = file.bytes;
    const length = payload === null ? 0 : payload.length;
    const { cipher } = file;
    const sealed = cipher === null || length === 0 ? null : sealPayload(cipher, payload!, checksum, offset);
    const stored = recordHeaderBytes + storedBytes(cipher, length);
    writeRecordHeader(
      bytes,
      view,
      batch.slabEnd,
      file.salt,
      kind,
      entryKind,
      group,
      replica,
      index,
      term,
      previous,
      stamp,
      stateHash,
      machineVersion,
      length,
      sealed === null ? checksum : 0,
      batch.offset,
    );
    batch.slabEnd += recordHeaderBytes;
    if (length > 0) {
      batch.closeSlice();
      batch.buffers.push(sealed === null ? payload! : sealed.payload);
      if (sealed !== null) {
        bytes.set(sealed.end, batch.slabEnd);
        batch.slabEnd += sealBytes;
      }
    }
    batch.bytes += stored;
    this.waitingBytes += stored;
    this.appendedBytes += stored;
    file.bytes = offset + stored;
    return offset;
  }

  /** Notes the present end of the group's log: it is durable once all records gathered so far are. */
  mark(group: GroupLog): void {
    const batch = this.#queue[this.#queue.length - 1]!;
    batch.marks.set(group, { index: group.lastIndex, epoch: group.epoch });
  }

  /** Calls `done` once everything gathered so far is durable. */
  notify(done: () => void): void {
    this.#queue[this.#queue.length - 1]!.callbacks.push(done);
  }

  /**
   * Ends the active file if its kept files take as much disk as a whole file. Otherwise a node that only receives snapshots would never seal a file,
   * and never release these.
   */
  release(): void {
    if (this.#failed || this.#active.committedBytes < this.#fileBytesMax) return;
    this.rotate();
    this.kick();
  }

  /** Ends the active file, which must not be empty, and begins the next one. */
  rotate(): void {
    const file = this.#active;
    const batch = this.#queue[this.#queue.length - 1]!;
    batch.isLast = true;
    if (this.#kind === FileKind.volatile) file.index.finish();
    else batch.footer = file.encodeFooter();
    batch.captured = this.#events.rotating(file);
    this.#begin(this.#next);
  }

  // ---- writing ----

  /** Starts a write if none is in flight and there is something to do. */
  kick(): void {
    if (this.#busy || this.#failed) return;
    const batch = this.#queue[0]!;
    // All files before this one are sealed.
    if (batch.file.handle === null) this.#name(batch.file);
    if (batch.bytes === 0 && batch.callbacks.length === 0 && !batch.isLast) {
      for (const waiter of this.#whenIdle.splice(0)) waiter();
      return;
    }
    if (batch.file.handle === null) return; // being prepared; kicks again when it is there
    this.#busy = true;
    this.#queue.shift();
    if (this.#queue.length === 0) this.#queue.push(new Batch(batch.file, batch.file.bytes));
    if (batch.bytes === 0) this.#clock.soon(() => this.#durable(batch));
    else this.#write(batch);
  }

  #write(batch: Batch): void {
    const handle = batch.file.handle!;
    const started = this.#clock.now();
    batch.closeSlice();
    this.#writing = true;
    const written = (error: Error | null) => {
      if (error !== null) return this.#fail(error);
      this.#writing = false;
      this.syncs++;
      this.lastSyncMilliseconds = this.#clock.now() - started;
      this.writeTimes.add(this.lastSyncMilliseconds);
      this.#durable(batch);
    };
    if (this.#kind === FileKind.volatile) return handle.write(batch.buffers, batch.offset, written);
    const end = batch.offset + batch.bytes;
    if (batch.bytes < roomyBatchBytes && end > handle.size) batch.buffers.push(room);
    else if (end > batch.file.ownBytes) {
      const blockEnd = Math.ceil(end / blockBytes) * blockBytes;
      if (blockEnd > end) batch.buffers.push(room.subarray(0, blockEnd - end));
      batch.file.ownBytes = blockEnd;
    }
    handle.writeDurably(batch.buffers, batch.offset, written);
  }

  #durable(batch: Batch): void {
    if (this.#failed) return;
    this.waitingBytes -= batch.bytes;
    // A batch without records proves nothing about its file: if that holds no record yet, its loss would not matter.
    if (batch.bytes > 0) {
      this.durable.sequence = batch.file.sequence;
      this.durable.bytes = batch.offset + batch.bytes;
    }
    for (const [group, mark] of batch.marks) {
      group.isDurable = true;
      group.replaced = null;
      if (group.epoch !== mark.epoch) continue;
      group.durableIndex = mark.index;
      group.durableEpoch = mark.epoch;
    }
    this.#events.durable();
    for (const slab of batch.slabs) if (this.#spareSlabs.length < slabsKeptMax) this.#spareSlabs.push(slab);
    for (let i = 0; i < batch.callbacks.length; i++) batch.callbacks[i]!();
    if (!batch.isLast) return this.#writeNext();
    const { file, footer } = batch;
    const sealed = () => {
      this.#events.sealed(file, batch.captured);
      this.#writeNext();
    };
    if (footer === null) {
      file.sealed = true;
      return sealed();
    }
    this.#writing = true;
    sealFile(file, file.handle!, footer).then(
      () => {
        this.#writing = false;
        this.syncs++;
        sealed();
      },
      (error: Error) => this.#fail(error),
    );
  }

  #writeNext(): void {
    this.#busy = false;
    this.kick();
  }

  #fail(error: Error): void {
    if (this.#failed) return;
    this.halt();
    this.#events.failed(error);
  }

  /** Stops at once, as after a write error. */
  halt(): void {
    this.#failed = true;
    for (const waiter of this.#whenIdle.splice(0)) waiter();
  }

  // ---- files ----

  #newFile(): LogFile {
    const sequence = this.#nextSequence();
    return newLogFile(this.#identity, sequence, this.#kind, this.#clock.wall());
  }

  #prepare(previous: number): LogFile {
    const file = this.#newFile();
    this.#preparing = this.#preparing
      .then(() => (this.#stopped || this.#failed ? undefined : this.#create(file, previous)))
      .then(
        () => this.kick(),
        (error: Error) => this.#fail(error),
      );
    return file;
  }

  async #create(file: LogFile, previous: number): Promise<void> {
    const path = this.#reusable?.take(file.salt) ?? null;
    const reused = path === null ? null : await overwriteLogFile(this.#disk, this.#identity, file, previous, path);
    if (reused !== null) return void this.#unnamed.set(file, { path: path!, handle: reused });
    const handle = await createLogFile(this.#disk, this.#identity, file, previous);
    if (this.#kind !== FileKind.volatile) await this.#disk.syncFolder(logFolder);
    file.handle = handle;
  }

  /** Gives a prepared file its name, if it has none. The file before it must be sealed. */
  #name(file: LogFile): void {
    const prepared = this.#unnamed.get(file);
    if (prepared === undefined || this.#stopped) return;
    this.#unnamed.delete(file);
    this.#naming = this.#disk
      .rename(prepared.path, file.path)
      .then(() => this.#disk.syncFolder(logFolder))
      .then(
        () => {
          file.handle = prepared.handle;
          this.kick();
        },
        (error: Error) => this.#fail(error),
      );
  }

  #newSlab(batch: Batch): void {
    batch.closeSlice();
    let slab = this.#spareSlabs.pop();
    if (slab === undefined) {
      const bytes = Buffer.allocUnsafeSlow(slabBytes);
      slab = { bytes, view: viewOf(bytes) };
    }
    batch.slabs.push(slab);
    batch.slab = slab;
    batch.sliceStart = 0;
    batch.slabEnd = 0;
  }

  /** Writes everything gathered and the footer of the open file; closes and removes empty files. */
  async close(): Promise<void> {
    if (this.#failed) return;
    if (!this.#active.isEmpty) this.rotate();
    await new Promise<void>((resolve) => {
      this.#whenIdle.push(resolve);
      this.kick();
    });
    this.#stopped = true;
    await this.#preparing;
    await this.#naming;
    if (this.#failed) return;
    for (const { path, handle } of this.#unnamed.values()) {
      await handle.close();
      await this.#disk.remove(path);
    }
    for (const file of [this.#next, this.#active]) {
      if (file.handle === null) continue;
      await file.handle.close();
      file.handle = null;
      await this.#disk.remove(file.path);
    }
  }
}

/** Every file has a different salt, even if it is created again after a crash lost it. */
export function newLogFile(owner: FileOwner, sequence: number, kind: FileKind, wall: number): LogFile {
  const salt = crc32(`${owner.clusterId}/${owner.nodeUuid}/${sequence}/${wall}`);
  const cipher = owner.createCipher();
  return new LogFile(sequence, kind, salt, fileHeaderBytes(owner) + (cipher?.label.length ?? 0), cipher);
}

/** Creates the file on the disk and syncs its header, unless it is volatile. Its name is durable only once the folder is synced. */
export async function createLogFile(disk: Disk, owner: FileOwner, file: LogFile, previous: number): Promise<DiskFile> {
  return writeHeader(await disk.open(file.path, 'create'), file, [headerOf(owner, file, previous)]);
}

/** Makes an obsolete file at `path` into this one, except for its name. Null if it cannot be used: then it is removed. */
async function overwriteLogFile(
  disk: Disk,
  owner: FileOwner,
  file: LogFile,
  previous: number,
  path: string,
): Promise<DiskFile | null> {
  const handle = await disk.open(path, 'overwrite').catch(() => null);
  if (handle === null) {
    await removeIfPresent(disk, path);
    return null;
  }
  const header = headerOf(owner, file, previous);
  file.ownBytes = Math.ceil(header.length / blockBytes) * blockBytes;
  return writeHeader(handle, file, [header, room.subarray(0, file.ownBytes - header.length)]);
}

function headerOf(owner: FileOwner, { kind, sequence, salt, cipher }: LogFile, previous: number): Buffer {
  const { clusterId, nodeUuid } = owner;
  const [generation, label] = [owner.generation(), cipher?.label ?? null];
  return encodeFileHeader({ clusterId, nodeUuid, kind, sequence, previous, salt, generation, label });
}

async function writeHeader(handle: DiskFile, file: LogFile, header: readonly Buffer[]): Promise<DiskFile> {
  try {
    await writeAll(handle, header, 0);
    if (file.kind !== FileKind.volatile) await syncFile(handle);
    return handle;
  } catch (error) {
    await handle.close().catch(() => {});
    throw error;
  }
}
