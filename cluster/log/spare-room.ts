// Writes that the log cannot do without wait for room on a full disk, instead of ending the node.
//
//   no room ──► the spare file, real bytes beside the log, is emptied ──► retry ──► still no room: retry until there is
//
// With the room of the spare file a node can start on a full disk, and take the acknowledgements and snapshots that free the disk. Optional writes
// (snapshots, rewriting) use the plain disk and fail at once; the room of the spare file is available to them too.
//
// State owned: whether writes may wait. Invariants: a retried write writes all of its bytes again; no write waits during the start, or once the log
// closes.

import { type Clock, type Disk, type DiskFile, isWithoutRoom, withOpen } from '../ports.ts';
import { writeAll } from './whole-files.ts';

export const sparePath = 'spare';
/** Bytes written at a time, so that other writes do not wait long for the disk. */
const pieceBytes = 1024 * 1024;
const retryMilliseconds = 250;

type Done = (error: Error | null) => void;

export interface SpareFile {
  readonly path: string;
  /** The file takes at most this fraction (1/n) of the disk. */
  readonly part: number;
}

export class SpareRoom {
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #bytesMax: number;
  readonly #spare: SpareFile;
  #waits = false;
  #isGrowing = false;
  /** The spare file has its full size. */
  #isWhole = false;
  #givingUp: Promise<void> | null = null;
  /** The disk for writes that must succeed: they wait for room. */
  readonly patient: Disk;

  constructor(disk: Disk, clock: Clock, bytesMax: number, spare: SpareFile = { path: sparePath, part: 50 }) {
    this.#spare = spare;
    this.#disk = disk;
    this.#clock = clock;
    this.#bytesMax = bytesMax;
    this.patient = {
      ...withOpen(disk, async (path, mode) => {
        const file = await this.#retryUntilRoom(() => disk.open(path, mode));
        return mode === 'read' || mode === 'direct' ? file : this.#file(file);
      }),
      makeFolder: (path) => this.#retryUntilRoom(() => disk.makeFolder(path)),
      rename: (from, to) => this.#retryUntilRoom(() => disk.rename(from, to)),
    };
  }

  get isWhole(): boolean {
    return this.#isWhole;
  }

  /** From now on writes without room wait. */
  opened(): void {
    this.#waits = true;
  }

  /** Waiting writes fail, and no further write waits. */
  close(): void {
    this.#waits = false;
  }

  /** Empties the spare file, so that any write can use its room. */
  giveUp(): Promise<void> {
    this.#givingUp ??= this.#empty().finally(() => {
      this.#givingUp = null;
    });
    return this.#givingUp;
  }

  /** Truncates the file instead of removing it, because the room of a removed file is freed only bit by bit. */
  async #empty(): Promise<void> {
    this.#isWhole = false;
    const file = await this.#disk.open(this.#spare.path, 'write').catch(() => null);
    await file?.truncate(0).catch(() => {});
    await file?.close().catch(() => {});
  }

  /** Called while there is room: adds a piece to the spare file until it has its full size. True: it has grown. */
  async grow(): Promise<boolean> {
    if (this.#isWhole || this.#isGrowing || !this.#waits) return false;
    this.#isGrowing = true;
    try {
      const { total } = await this.#disk.space();
      const wanted = Math.min(this.#bytesMax, Math.floor(total / this.#spare.part));
      const file = await this.#disk
        .open(this.#spare.path, 'write')
        .catch(() => (wanted > 0 ? this.#disk.open(this.#spare.path, 'create') : null));
      if (file === null) return false;
      try {
        const { size } = file;
        const bytes = Math.min(pieceBytes, wanted - size);
        if (bytes > 0) await writeAll(file, [filling(bytes)], size);
        this.#isWhole = bytes <= 0;
        return bytes > 0;
      } finally {
        await file.close();
      }
    } catch {
      // Without the spare file the node works as before. This is retried later.
      return false;
    } finally {
      this.#isGrowing = false;
    }
  }

  #file(file: DiskFile): DiskFile {
    const write = (how: 'write' | 'writeDurably') => (buffers: readonly Uint8Array[], offset: number, done: Done) => {
      const attempt = (before: Error | null) =>
        file[how](buffers, offset, (error) => {
          const isFirst = before === null;
          // The identical error object means that an earlier sync failed, and retrying cannot help.
          if (error === before || !isWithoutRoom(error) || !(isFirst || this.#waits)) return done(error);
          this.#waitForRoom(isFirst, () => attempt(error));
        });
      attempt(null);
    };
    return {
      write: write('write'),
      writeDurably: write('writeDurably'),
      sync: (done) => file.sync(done),
      read: (offset, length, done) => file.read(offset, length, done),
      truncate: (length) => file.truncate(length),
      close: () => file.close(),
      get size() {
        return file.size;
      },
    };
  }

  async #retryUntilRoom<T>(operation: () => Promise<T>): Promise<T> {
    for (let isFirst = true; ; isFirst = false) {
      try {
        return await operation();
      } catch (error) {
        if (!isWithoutRoom(error) || !(isFirst || this.#waits)) throw error;
        await new Promise<void>((resolve) => this.#waitForRoom(isFirst, resolve));
      }
    }
  }

  /** First empties the spare file; after that, waits until others have freed room. */
  #waitForRoom(isFirst: boolean, next: () => void): void {
    if (isFirst) void this.giveUp().then(next);
    else this.#clock.after(retryMilliseconds, next);
  }
}

/** Pseudo-random bytes, which no file system can compress. Through a typed array, since Buffer's methods take four times as long. */
function filling(bytes: number): Uint8Array {
  const words = new Int32Array(Math.ceil(bytes / 4));
  let state = 0x9e37_79b9;
  for (let at = 0; at < words.length; at++) {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    words[at] = state;
  }
  return new Uint8Array(words.buffer, 0, bytes);
}
