// Reads data that no client reads: all entries in sealed files and all snapshots, again and again, slowly. So damage is found while the other
// replicas are intact, and not when the data is needed.
//
// The scrub reads the disk itself, past the system's cache, where the file system allows that (`DirectFiles`): the cache may be intact and the disk
// damaged.
//
// State owned: the position of this pass, and the bytes that may be read until the next `step`. Volatile files are skipped, because they end with the
// process. The scrub changes nothing, and reads one piece at a time.

import type { Disk, DiskFile } from '../ports.ts';
import { isDamage, LogError } from './errors.ts';
import type { GroupLog } from './group.ts';
import type { LogFile, Run } from './log-file.ts';
import type { Location, Reads } from './reads.ts';

/** Bytes read at once, unless one entry is larger. */
const pieceBytes = 512 * 1024;
/** Steps from the beginning of a pass to the next one, at least: an idle node would read its few megabytes every other second. */
const passStepsMin = 10;

export interface ScrubContext {
  readonly reads: Reads;
  readonly groups: ReadonlyMap<number, GroupLog>;
  /** Sealed, synced files that are not about to be removed, ascending. */
  files(): readonly LogFile[];
  /** Checks the stored snapshot of a group, if it has one. `read` is called and awaited for every piece. */
  checkSnapshot(group: GroupLog, read: (bytes: number) => Promise<void>): Promise<void>;
  /** Damage in data that this group still needs. */
  damaged(group: number, error: Error): void;
}

export class Scrub {
  readonly #context: ScrubContext;
  #budget = 0;
  #steps = 0;
  #resume: (() => void) | null = null;
  #running = false;
  #stopped = false;
  /** Complete passes since the start. */
  passes = 0;
  /** Bytes read since the start. */
  bytes = 0;

  constructor(context: ScrubContext) {
    this.#context = context;
  }

  /** Allows about this many more bytes to be read. */
  step(bytes: number): void {
    if (bytes <= 0 || this.#stopped) return;
    this.#steps++;
    this.#budget = Math.min(bytes, this.#budget + bytes);
    if (!this.#running) {
      this.#running = true;
      void this.#run();
    }
    if (this.#budget <= 0) return;
    const resume = this.#resume;
    this.#resume = null;
    resume?.();
  }

  /** Stops after the present piece. */
  stop(): void {
    this.#stopped = true;
    this.#resume?.();
  }

  async #run(): Promise<void> {
    while (!this.#stopped) {
      const nextPass = this.#steps + passStepsMin;
      await this.#pass();
      this.passes++;
      do {
        this.#budget = 0;
        await this.#spend(0);
      } while (this.#steps < nextPass && !this.#stopped);
    }
  }

  async #pass(): Promise<void> {
    for (let after = 0; !this.#stopped;) {
      const file = this.#context.files().find(({ sequence }) => sequence > after);
      if (file === undefined) break;
      after = file.sequence;
      for (const part of file.index.groups.values()) {
        const group = this.#context.groups.get(part.group);
        if (group === undefined || group.replica !== part.replica || group.damage.length > 0) continue;
        for (const run of [...part.runs]) await this.#checkRun(group, run);
      }
    }
    for (const group of [...this.#context.groups.values()]) {
      if (this.#stopped || group.isVolatile || group.damage.length > 0) continue;
      await this.#guard(group, () => this.#context.checkSnapshot(group, (bytes) => this.#readOn(bytes)));
    }
  }

  async #checkRun(group: GroupLog, run: Run): Promise<void> {
    for (let slot = 0; slot < run.count && !this.#stopped && !run.file.doomed;) {
      const locations: Location[] = [];
      let bytes = 0;
      for (; slot < run.count && (bytes === 0 || bytes + run.lengths[slot]! <= pieceBytes); slot++) {
        bytes += run.lengths[slot]!;
        locations.push({ place: 0, index: run.indexAt(slot), run, slot });
      }
      const isWanted = () => locations.some(({ index }) => group.find(index) === run);
      if (isWanted()) await this.#guard(group, () => this.#read(group, locations), isWanted);
      await this.#spend(bytes);
    }
  }

  #read(group: GroupLog, locations: readonly Location[]): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#context.reads.readAll(group.group, locations, ignore, (error) =>
        error === null ? resolve() : reject(error),
      );
    });
  }

  /** Reports only damage. Other errors occur because the log is closing. */
  async #guard(group: GroupLog, work: () => Promise<void>, isWanted = () => true): Promise<void> {
    try {
      await work();
    } catch (error) {
      const counts = !this.#stopped && !group.hasEnded && isWanted();
      if (counts && isDamage(error)) this.#context.damaged(group.group, error as Error);
    }
  }

  async #readOn(bytes: number): Promise<void> {
    await this.#spend(bytes);
    if (this.#stopped) throw new LogError('closed', 'the log is closed');
  }

  /** Resolves once these bytes fit the budget. */
  async #spend(bytes: number): Promise<void> {
    this.bytes += bytes;
    this.#budget -= bytes;
    if (this.#budget > 0 || this.#stopped) return;
    await new Promise<void>((resolve) => {
      this.#resume = resolve;
    });
  }
}

/** Opens the log file that the scrub reads, past the system's cache. */
export class DirectFiles {
  readonly #disk: Disk;
  #file: LogFile | null = null;
  #opening: Promise<DiskFile> | null = null;
  /** Whether files are read past the system's cache; null until a file was read. */
  isDirect: boolean | null = null;

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** Opens the file if needed. The caller must keep it pinned until the read is done. */
  acquire(file: LogFile, done: (error: Error | null, handle: DiskFile | null) => void): void {
    if (this.#file !== file) {
      this.close();
      this.#file = file;
      this.#opening = this.#disk.open(file.path, 'direct');
    }
    this.#opening!.then(
      (handle) => {
        this.isDirect = handle.isDirect === true;
        done(null, handle);
      },
      (error: Error) => {
        this.close();
        done(error, null);
      },
    );
  }

  close(): void {
    // The scrub has read the file: an error while closing tells nothing about its bytes.
    this.#opening?.then((handle) => handle.close()).catch(ignore);
    this.#opening = null;
    this.#file = null;
  }
}

function ignore(): void {}
