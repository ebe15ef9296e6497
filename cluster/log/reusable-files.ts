// Removed log files that the writer overwrites instead of creating new ones: their blocks are allocated, so a write changes nothing but data.
//
//   obsolete log file ──► `reused-N.tmp` ──► header of the next file ──► the next file's own name, once the file before it is sealed (`writer.ts`)
//
// A reused file is longer than its records. Recovery, of every release, allows that for the last log file alone, and deletes files that end in `.tmp`.
// Hence the name in between.
//
// State owned: the paths of these files, with their old salts. Invariant: an old record never passes for one of the new file:
//   - a reused file holds the records of one file only, because each file is cut at its end when it is sealed;
//   - the new file has another salt than that one, and the checksum of the same bytes differs whenever the salt does.

import type { Disk } from '../ports.ts';
import { FileKind } from './codec.ts';
import { logFolder } from './file-names.ts';
import type { LogFile } from './log-file.ts';
import { removeIfPresent } from './whole-files.ts';

interface ReusableFile {
  readonly path: string;
  readonly salt: number;
}

export class ReusableFiles {
  readonly #disk: Disk;
  /** New files are encrypted: none of them takes the place of a plain one. */
  readonly #isEncrypted: boolean;
  #filesMax: number;
  /** Smaller files are not worth it. */
  readonly #bytesMin: number;
  readonly #files: ReusableFile[] = [];
  /** Files that are being renamed. */
  #coming = 0;

  constructor(disk: Disk, filesMax: number, bytesMin: number, isEncrypted: boolean) {
    this.#disk = disk;
    this.#isEncrypted = isEncrypted;
    this.#filesMax = filesMax;
    this.#bytesMin = bytesMin;
  }

  /** Keeps an obsolete file that nobody reads, under another name. False: the caller must remove it. */
  async keep(file: Pick<LogFile, 'kind' | 'path' | 'sequence' | 'salt' | 'bytes' | 'cipher'>): Promise<boolean> {
    const { kind, path, sequence, salt, bytes, cipher } = file;
    // Until a file is full, it has bytes of the older one behind its own.
    if (this.#isEncrypted && cipher === null) return false;
    if (kind === FileKind.volatile || bytes < this.#bytesMin) return false;
    if (this.#files.length + this.#coming >= this.#filesMax) return false;
    const kept = `${logFolder}/reused-${sequence}.tmp`;
    this.#coming++;
    try {
      await this.#disk.rename(path, kept);
    } catch {
      return false;
    } finally {
      this.#coming--;
    }
    this.#files.push({ path: kept, salt });
    await this.#removeSurplus();
    return true;
  }

  /** The path of a file for a new one with this salt; null if there is none. */
  take(salt: number): string | null {
    const place = this.#files.findIndex((file) => file.salt !== salt);
    return place < 0 ? null : this.#files.splice(place, 1)[0]!.path;
  }

  /** Removes the files beyond the new maximum. */
  limit(filesMax: number): Promise<void> {
    this.#filesMax = filesMax;
    return this.#removeSurplus();
  }

  /** A file that cannot be removed now is removed at the next start. */
  async #removeSurplus(): Promise<void> {
    for (const { path } of this.#files.splice(this.#filesMax)) await removeIfPresent(this.#disk, path).catch(() => {});
  }
}
