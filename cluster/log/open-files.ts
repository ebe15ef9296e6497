// The descriptors of log files. State owned: which sealed files are open.
//
// Invariants: a pinned file is not removed; at most `openFilesMax` sealed files have a descriptor, unless more are being read; the file being written
// keeps its own.

import type { Disk, DiskFile } from '../ports.ts';
import type { LogFile } from './log-file.ts';

/** Opens sealed files when they are read, and closes the least recently used ones. */
export class OpenFiles {
  readonly #disk: Disk;
  readonly #openMax: number;
  /** Open files in the order of their use, the latest last. */
  readonly #open = new Map<LogFile, DiskFile>();
  readonly #opening = new Map<LogFile, ((error: Error | null, handle: DiskFile | null) => void)[]>();

  constructor(disk: Disk, openMax: number) {
    this.#disk = disk;
    this.#openMax = openMax;
  }

  /** Takes over the descriptor of a file that was just sealed. */
  adopt(file: LogFile): void {
    if (file.handle === null) return;
    this.#open.set(file, file.handle);
    this.#shrink();
  }

  /** Opens the file if needed. The caller must keep it pinned until the read is done. */
  acquire(file: LogFile, done: (error: Error | null, handle: DiskFile | null) => void): void {
    if (file.handle !== null) {
      if (this.#open.delete(file)) this.#open.set(file, file.handle);
      return done(null, file.handle);
    }
    const waiting = this.#opening.get(file);
    if (waiting !== undefined) return void waiting.push(done);
    const waiters = [done];
    this.#opening.set(file, waiters);
    this.#disk.open(file.path, 'read').then(
      (handle) => {
        this.#opening.delete(file);
        file.handle = handle;
        this.adopt(file);
        for (const waiter of waiters) waiter(null, handle);
      },
      (error: Error) => {
        this.#opening.delete(file);
        for (const waiter of waiters) waiter(error, null);
      },
    );
  }

  async close(file: LogFile): Promise<void> {
    this.#open.delete(file);
    const { handle } = file;
    file.handle = null;
    await handle?.close();
  }

  async closeAll(): Promise<void> {
    for (const file of [...this.#open.keys()]) await this.close(file);
  }

  #shrink(): void {
    if (this.#open.size <= this.#openMax) return;
    for (const file of this.#open.keys()) {
      if (file.pins > 0) continue;
      // The file has no readers, and an error while closing tells nothing about its bytes.
      this.close(file).catch(() => {});
      if (this.#open.size <= this.#openMax) return;
    }
  }
}
