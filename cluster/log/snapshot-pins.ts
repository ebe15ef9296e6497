// Counts the readers of snapshot files, and deletes replaced files once they have none. State owned: pins, and removals in progress.
//
// Invariants: a file with readers is not removed; a removal never deletes a newer file of the same name (a group that was reset can reach the same
// index again).

import type { Disk } from '../ports.ts';
import { removeIfPresent } from './whole-files.ts';

export class SnapshotPins {
  readonly #disk: Disk;
  readonly #pins = new Map<string, number>();
  /** Files to remove when their last pin ends. */
  readonly #unwanted = new Set<string>();
  /** Damaged files, which are set aside instead. */
  readonly #damaged = new Set<string>();
  readonly #moveAside: (path: string) => Promise<void>;
  readonly #removing = new Map<string, Promise<void>>();
  /** Replaced files from before encryption was turned on, or off, until they are removed. */
  readonly outdated = new Set<string>();
  #closed = false;

  constructor(disk: Disk, moveAside: (path: string) => Promise<void>) {
    this.#disk = disk;
    this.#moveAside = moveAside;
  }

  async use<T>(path: string, work: () => Promise<T>): Promise<T> {
    this.pin(path);
    try {
      return await work();
    } finally {
      this.unpin(path);
    }
  }

  pin(path: string): void {
    this.#pins.set(path, (this.#pins.get(path) ?? 0) + 1);
  }

  unpin(path: string): void {
    const left = this.#pins.get(path)! - 1;
    if (left > 0) return void this.#pins.set(path, left);
    this.#pins.delete(path);
    if (this.#unwanted.delete(path)) this.removeWhenUnread(path);
  }

  /** The file has damaged bytes, so it must not be deleted. */
  damaged(path: string): void {
    this.#damaged.add(path);
  }

  /** The file is obsolete: deletes it once it has no readers. If that fails, the next start removes it. */
  removeWhenUnread(path: string): void {
    if (this.#closed) return;
    if (this.#pins.has(path)) return void this.#unwanted.add(path);
    const removal = (this.#damaged.delete(path) ? this.#moveAside(path) : removeIfPresent(this.#disk, path))
      .catch(() => {})
      .finally(() => {
        this.#removing.delete(path);
        this.outdated.delete(path);
      });
    this.#removing.set(path, removal);
  }

  /** Frees this name for a new file. Readers of the old file have it open. */
  async claim(path: string): Promise<void> {
    if (this.#unwanted.delete(path)) this.outdated.delete(path);
    await this.#removing.get(path);
    if (this.#damaged.delete(path)) await this.#moveAside(path);
  }

  close(): void {
    this.#closed = true;
  }
}
