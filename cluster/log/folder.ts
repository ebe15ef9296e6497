// The files of the log's folder: how they are added, which of them count, and how they are removed.
//
//   added:    by a writer: counts from its first record on  |  kept file: counts once a record or the manifest names it (`add`)
//   removed:  from memory ──► the records that make it obsolete are durably committed ──► from the manifest ──► from the disk, once it is no
//             longer read; a damaged file is set aside instead
//
// State owned: the files that count, the next sequence, descriptors of sealed files, files being removed, names of damaged files that were set aside.
// Invariants: a file that a durable manifest names, or that is being read, is never removed from the disk; a sequence is used once.

import type { Clock, Disk } from '../ports.ts';
import { FileKind } from './codec.ts';
import { findGarbage, findPressed, isPartOf, pressureHorizon } from './collector.ts';
import type { Captured } from './covered.ts';
import { listSetAside, setAside } from './damage.ts';
import type { GroupLog } from './group.ts';
import { type KeptKind, KeptWriter } from './kept-writer.ts';
import type { Life } from './life.ts';
import type { LogFile } from './log-file.ts';
import type { ManifestKeeper } from './manifest-keeper.ts';
import { OpenFiles } from './open-files.ts';
import { ReusableFiles } from './reusable-files.ts';
import type { LiveEntries, LogOptions } from './types.ts';
import { removeIfPresent } from './whole-files.ts';
import { Writer } from './writer.ts';

/** A group that still pins old files is told again after this many more files were sealed. */
const pressureRepeatFiles = 8;
/** Maximum of sealed files with an open descriptor. */
const openFilesMax = 64;

export interface FolderContext {
  readonly disk: Disk;
  /** The same disk, but a write without disk room waits for room. */
  readonly patientDisk: Disk;
  readonly clock: Clock;
  readonly options: LogOptions;
  readonly life: Life;
  readonly manifest: ManifestKeeper;
  readonly groups: ReadonlyMap<number, GroupLog>;
  /** Entries of this group after its snapshot keep old files in use. */
  pressed(group: number): void;
  /** Resolves once the log records durably that the groups' entries up to these indices are committed. */
  commit(applied: ReadonlyMap<GroupLog, number>): Promise<void>;
}

export class LogFolder {
  readonly #context: FolderContext;
  readonly openFiles: OpenFiles;
  readonly #reusable: ReusableFiles;
  /** All files that count, in the order of their sequences. */
  #files: LogFile[];
  #nextSequence: number;
  #sealedFiles = 0;
  /** Files that are obsolete but still being read. */
  readonly #leaving = new Set<LogFile>();
  /** All obsolete files that are still on the disk, also those whose removal has begun. */
  readonly #discarded = new Set<LogFile>();
  #collecting: Promise<void> = Promise.resolve();
  #isTight = false;
  #setAside: string[] = [];

  constructor(context: FolderContext, found: { readonly files: readonly LogFile[]; readonly nextSequence: number }) {
    this.#context = context;
    this.openFiles = new OpenFiles(context.disk, openFilesMax);
    const { reusedFilesMax, fileBytesMax, encryption } = context.options;
    this.#reusable = new ReusableFiles(context.disk, reusedFilesMax, fileBytesMax / 2, encryption?.isOn === true);
    this.#files = [...found.files].sort(bySequence);
    this.#nextSequence = found.nextSequence;
  }

  /** The files that count, in the order of their sequences. */
  get files(): readonly LogFile[] {
    return this.#files;
  }
  /** All sequences below this one are used. */
  get nextSequence(): number {
    return this.#nextSequence;
  }
  /** Damaged files that were set aside. */
  get setAside(): readonly string[] {
    return this.#setAside;
  }
  /** Sequence of the last log file; 0 if there is none. */
  get lastLogFile(): number {
    return this.#files.findLast((file) => file.kind === FileKind.log)?.sequence ?? 0;
  }

  /** Writes the first manifest of this run, and sets damaged files aside. */
  async begin(damaged: readonly string[]): Promise<void> {
    const { disk, manifest } = this.#context;
    const isManifest = (path: string) => !path.includes('/');
    // The manifest records the damage before the files that show it are moved. A damaged copy of the manifest is moved first, because it is about to
    // be replaced.
    for (const path of damaged) if (isManifest(path)) await this.moveAside(path);
    await manifest.write();
    for (const path of damaged) if (!isManifest(path)) await this.moveAside(path);
    this.#setAside = await listSetAside(disk);
  }

  // ---- adding files ----

  /** A sequence that no other file or reset has. */
  readonly takeSequence = (): number => this.#nextSequence++;

  /** A writer for one stream of files, durable or volatile. `durable` is called when more of it is durable. */
  newWriter(kind: typeof FileKind.log | typeof FileKind.volatile, durable: () => void): Writer {
    const { patientDisk, clock, options, life, manifest } = this.#context;
    const isLog = kind === FileKind.log;
    const reusable = isLog ? this.#reusable : null;
    return new Writer(patientDisk, clock, manifest.owner, kind, options.fileBytesMax, reusable, this.takeSequence, {
      rotating: (file) => (isLog ? manifest.capture(file.sequence) : null),
      sealed: (file, captured) => {
        if (isLog) this.#logSealed(file, captured as Captured);
        else this.openFiles.adopt(file);
      },
      opened: (file) => this.add(file),
      durable,
      failed: (error) => life.fail(error),
    });
  }

  #logSealed(file: LogFile, captured: Captured): void {
    this.#context.manifest.cover(captured);
    this.#sealedFiles++;
    this.openFiles.adopt(file);
    this.#tellPressed();
  }

  newKeptWriter(kind: KeptKind): KeptWriter {
    const { disk, clock, manifest, options: limits } = this.#context;
    return new KeptWriter(disk, clock, manifest.owner, limits.fileBytesMax, this.takeSequence, kind);
  }

  /** The file counts from now on. */
  add(file: LogFile): void {
    this.#files.push(file);
    this.#files.sort(bySequence);
  }

  // ---- removing files ----

  /** True while the disk has little room: then every file that can be deleted is. */
  get isTight(): boolean {
    return this.#isTight;
  }

  roomChanged(isEnough: boolean): void {
    this.#isTight = !isEnough;
    // Now, and not in `collect`, which may be waiting for a write that waits for this room.
    void this.#reusable.limit(isEnough ? this.#context.options.reusedFilesMax : 0);
  }

  /** Log files before this sequence exceed the budget for old files; 0 if there are none. */
  get pressureHorizon(): number {
    if (this.isTight) return this.lastLogFile;
    const { pressureBytes, encryption } = this.#context.options;
    const horizon = pressureHorizon(this.#files, pressureBytes);
    if (encryption === undefined) return horizon;
    // Files from before encryption was turned on go as if there were no room for them.
    const outdated = this.#files.findLast((file) => file.kind === FileKind.log && this.#isOutdated(file));
    return Math.max(horizon, (outdated?.sequence ?? -1) + 1);
  }

  /** The number of files on the disk from before encryption was turned on, or off. */
  get outdatedFiles(): number {
    return [...this.#files, ...this.#discarded].filter((file) => this.#isOutdated(file)).length;
  }

  #isOutdated({ cipher }: LogFile): boolean {
    return this.#context.options.encryption?.isOutdated(cipher !== null) === true;
  }

  /** Deletes files that are no longer needed. Calls run one after the other. */
  collect(live: LiveEntries): Promise<void> {
    this.#collecting = this.#collecting.then(() => this.#collect(live));
    return this.#context.life.track(this.#collecting);
  }

  async #collect(live: LiveEntries): Promise<void> {
    const { groups, life, manifest } = this.#context;
    if (!life.isOpen) return;
    this.#tellPressed();
    await this.removeLeaving();
    const garbage = findGarbage(this.#files, groups, manifest.coveredTo, live);
    if (garbage.length > 0) await this.#discard(garbage, live);
  }

  #tellPressed(): void {
    const { groups, pressed } = this.#context;
    const horizon = this.pressureHorizon;
    if (horizon === 0) return;
    const repeatFiles = this.isTight ? 1 : pressureRepeatFiles;
    for (const group of findPressed(groups.values(), horizon, this.#sealedFiles, repeatFiles)) pressed(group);
  }

  /** In one step, the new files, which are durable and hold the live messages of the old ones, replace them. Resolves once that is durable. */
  replace(old: ReadonlySet<LogFile>, kept: readonly LogFile[], live: LiveEntries): Promise<void> {
    for (const file of kept) {
      for (const part of file.index.groups.values()) this.#context.groups.get(part.group)!.kept.push(...part.runs);
      this.add(file);
    }
    return this.#discard([...old], live);
  }

  /** Removes files from memory, then from the manifest, then from the disk. Files that are still being read leave the disk later. */
  async #discard(files: readonly LogFile[], live: LiveEntries): Promise<void> {
    const { groups, manifest, commit } = this.#context;
    const applied = new Map<GroupLog, number>();
    for (const file of files)
      for (const part of file.index.groups.values()) {
        const group = groups.get(part.group);
        if (isPartOf(group, part, file) && !group.isVolatile) applied.set(group, live.applied(part.group));
      }
    for (const file of files) file.doomed = true;
    for (const file of files) this.#discarded.add(file);
    for (const group of groups.values()) group.forget((file) => file.doomed);
    this.#files = this.#files.filter((file) => !file.doomed);
    if (files.some((file) => file.kind !== FileKind.volatile)) {
      await commit(applied);
      await manifest.save();
    }
    for (const file of files) {
      if (file.pins > 0) this.#leaving.add(file);
      else await this.#remove(file);
    }
  }

  /** Deletes obsolete files that are no longer being read. */
  async removeLeaving(): Promise<void> {
    for (const file of [...this.#leaving])
      if (file.pins === 0 && !this.#context.life.isClosed) await this.#remove(file);
  }

  async #remove(file: LogFile): Promise<void> {
    this.#leaving.delete(file);
    await this.openFiles.close(file);
    if (file.isDamaged) await this.moveAside(file.path);
    else if (file.isLinked || !(await this.#reusable.keep(file))) await removeIfPresent(this.#context.disk, file.path);
    this.#discarded.delete(file);
  }

  /** Damaged files are not deleted, so that they can be examined. */
  readonly moveAside = async (path: string): Promise<void> => {
    const { disk, manifest } = this.#context;
    this.#setAside.push(await setAside(disk, path, manifest.lastGeneration));
  };

  /** No further file is added. */
  async close(): Promise<void> {
    await this.#reusable.limit(0);
    await this.openFiles.closeAll();
  }

  /** This volatile group has ended: nothing of it is needed. */
  forgetVolatile(group: number): void {
    for (const file of this.#files) if (file.kind === FileKind.volatile) file.index.groups.delete(group);
  }

  /** A file that cannot be deleted now is removed at the next start. */
  async removeVolatile(): Promise<void> {
    for (const file of this.#files) {
      if (file.kind !== FileKind.volatile) continue;
      await this.openFiles.close(file);
      await removeIfPresent(this.#context.disk, file.path).catch(() => {});
    }
  }
}

const bySequence = (a: LogFile, b: LogFile): number => a.sequence - b.sequence;
