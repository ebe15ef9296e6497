// Compaction: rewrites the files with the smallest live part, so that the live messages take little room and the old files can be deleted.
//
//   appraise all files (counts) ──► examine some (which messages are live) ──► write live messages to kept files, durable ──► in one step the
//   new files replace the old ones ──► manifest durable ──► the old files are deleted once they are no longer read
//
// State owned: the present round, its limits of work and bytes per second, and the result of the last appraisal.
//
// Invariants:
//   - one round at a time, and only on files behind the compaction points (`isBehind`): no entry that a follower may need whole is touched;
//   - a file is not replaced if its part of a group was reset, truncated or replaced by a snapshot meanwhile: the round is given up;
//   - the new files are durable before any record names them, and that record is durable before an old file is deleted. A crash at any point leaves
//     one set of files intact, and garbage that the next start removes;
//   - while there are files of which less than half is live, the files behind the compaction points hold at most 1.5 times their live bytes, plus the
//     slack; otherwise at most twice. So the disk holds at most twice the live bytes, and a constant (`boundBytes`).

import { atRate, type Background, type Work } from '../background/background.ts';
import { crc32 } from '../checksums/sums.ts';
import type { Clock } from '../ports.ts';
import { EntryKind, FileKind } from './codec.ts';
import { isBehind } from './collector.ts';
import { assert, isDamage, LogError } from './errors.ts';
import type { GroupLog } from './group.ts';
import type { KeptKind, KeptWriter } from './kept-writer.ts';
import { type LogFile, recordBytes } from './log-file.ts';
import type { RawEntry } from './payloads.ts';
import type { Location, Reads } from './reads.ts';
import { type Appraisal, appraise, Examination, type KeptEntry, type Steps } from './survey.ts';
import type { LiveEntries, Liveness, LogOptions } from './types.ts';
import { nextTurn } from './whole-files.ts';

/** A round takes no further file once the others have this many references. */
const referencesMax = 262_144;
/** Maximum of files in one round. */
const filesMax = 256;
/** Kept files smaller than this fraction (1/8) of a full file are merged once there are `smallFilesMax` of them. */
const smallPart = 8;
const smallFilesMax = 8;
/** A file is rewritten only if at most this part of it is live. */
const shareMax = 0.5;
/** Compaction begins once the files hold more than this many times their live bytes. */
const tolerance = 1.5;
/** Bytes of references examined in one step. */
const stepBytes = 64 * 1024;
/** Bytes of records read at a time, beyond the first entry. */
const readBytesMax = 512 * 1024;
/** Examining takes at most 1/50 of the processor's time; 1/10 while the bound is exceeded, or while plain files wait for encryption. */
const workShare = 50;
const urgentWorkShare = 10;
const urgentRate = 4;
/** Pause before a round is retried after an error of the disk, such as a full one. */
const fullDiskMilliseconds = 10_000;
/** The rate limit applies to steps of this many bytes. */
const rateStepBytes = 256 * 1024;
/** Full files that may exist at once because they are being written, prepared, sealed, snapshotted or removed. */
const filesOnTheirWay = 6;

export interface CompactorStore {
  readonly groups: ReadonlyMap<number, GroupLog>;
  readonly reads: Reads;
  files(): readonly LogFile[];
  /** The manifest covers log files up to this sequence. */
  coveredTo(): number;
  keptWriter(kind: KeptKind): KeptWriter;
  /** In one step, the new files, which are durable and hold the live messages of the old ones, replace them. Resolves once that is durable. */
  replace(old: ReadonlySet<LogFile>, kept: readonly LogFile[], live: LiveEntries): Promise<void>;
}

export class Compactor {
  readonly #store: CompactorStore;
  readonly #clock: Clock;
  readonly #background: Background;
  readonly #options: LogOptions;
  #isRunning = false;
  #stopped = false;
  /** No round begins before this time. */
  #pausedUntil = 0;
  /** Milliseconds spent examining in this round. */
  #worked = 0;
  /** When the present step began. */
  #stepBegan = 0;
  /** Bytes read and written that the rate limit has not accounted for yet. */
  #owed = 0;
  #isUrgent = false;
  /** Some files are from before encryption was turned on, or off. */
  #hasOutdated = false;
  /** The rewriting of the present round, or of the last one. */
  #work: Work | null = null;
  readonly #steps: Steps = { pause: () => this.#step(), isSound: () => this.#isSound() };
  /** Groups with entries in the files of this round, with their epochs when the round began. */
  readonly #concerned = new Map<GroupLog, number>();
  /** Files that could not be read. */
  readonly #unfit = new WeakSet<LogFile>();
  /** Live bytes in files behind the compaction points, as far as they are known. */
  liveBytes = 0;
  rewrittenBytes = 0;

  constructor(store: CompactorStore, clock: Clock, background: Background, options: LogOptions) {
    this.#background = background;
    this.#store = store;
    this.#clock = clock;
    this.#options = options;
  }

  /** Maximum of bytes on the disk: twice the live bytes, the log that is kept whole, the slack, and a few files being written, removed or reused. */
  get boundBytes(): number {
    const { pressureBytes, compactionSlackBytes, fileBytesMax, reusedFilesMax } = this.#options;
    const filesMax = filesOnTheirWay + reusedFilesMax;
    return 2 * this.liveBytes + pressureBytes + compactionSlackBytes + filesMax * fileBytesMax;
  }

  /** Ends the present round soon. */
  stop(): void {
    this.#stopped = true;
    this.#work?.wake();
  }

  /** Runs one round if it is due. Rejects with errors of the disk, and then pauses. */
  async run(live: Liveness): Promise<void> {
    if (this.#isRunning || this.#stopped || this.#clock.now() < this.#pausedUntil) return;
    this.#isRunning = true;
    this.#worked = 0;
    this.#stepBegan = this.#clock.now();
    let chosen: readonly LogFile[] = [];
    let rest = 0;
    try {
      chosen = this.#choose(await this.#appraise(live));
      for (const file of chosen) file.pins++;
      if (chosen.length > 0) await this.#round(chosen, live);
    } catch (error) {
      rest = fullDiskMilliseconds;
      throw error;
    } finally {
      for (const file of chosen) file.pins--;
      this.#isRunning = false;
      this.#concerned.clear();
      this.#endStep();
      const share = this.#isUrgent || this.#hasOutdated ? urgentWorkShare : workShare;
      this.#pausedUntil = this.#clock.now() + Math.max(rest, this.#worked * share);
    }
  }

  // ---- what is to be done ----

  async #appraise(live: Liveness): Promise<Appraisal[]> {
    const appraisals: Appraisal[] = [];
    const { groups } = this.#store;
    for (const file of [...this.#store.files()]) {
      if (!this.#isFit(file)) continue;
      appraisals.push(appraise(file, groups, live));
      await this.#step();
      if (this.#stopped) return [];
    }
    return appraisals;
  }

  /** The files to examine; none while their live part is large enough. A file that was never examined counts as dead here, so that it will be. */
  #choose(appraisals: readonly Appraisal[]): LogFile[] {
    let bytes = 0;
    let liveBytes = 0;
    let possibleBytes = 0;
    for (const appraisal of appraisals) {
      // A file without references is deleted without being rewritten.
      if (appraisal.references === 0 && appraisal.unknownBytes === 0) continue;
      bytes += appraisal.file.bytes;
      liveBytes += appraisal.liveBytes ?? appraisal.unknownBytes;
      possibleBytes += appraisal.liveBytes ?? appraisal.file.bytes;
    }
    this.liveBytes = liveBytes;
    const { compactionSlackBytes } = this.#options;
    this.#isUrgent = bytes > 2 * possibleBytes + compactionSlackBytes;
    this.#hasOutdated = appraisals.some(({ file }) => this.#isOutdated(file));
    const isTolerable = bytes <= tolerance * liveBytes + compactionSlackBytes;
    const wanted = appraisals.filter(
      ({ file, liveBytes: live, references, unknownBytes }) =>
        references + unknownBytes > 0 &&
        (this.#isOutdated(file) || (!isTolerable && (live === null || live <= shareMax * file.bytes))),
    );
    if (isTolerable && wanted.length === 0) return [];
    assert(
      wanted.length > 0 || bytes <= 2 * liveBytes + compactionSlackBytes,
      'the disk holds at most twice what lives',
    );
    wanted.sort((a, b) => likelyShare(a) - likelyShare(b));
    const isVolatile = wanted[0]?.file.kind === FileKind.volatile;
    const files: LogFile[] = [];
    let references = 0;
    for (const appraisal of [...this.#small(appraisals), ...wanted]) {
      const { file } = appraisal;
      const isOfRound = (file.kind === FileKind.volatile) === isVolatile && !files.includes(file);
      // The file is checked again: a read or an installation may have begun since the appraisal.
      if (!isOfRound || !this.#isFit(file)) continue;
      if (files.length === filesMax || (files.length > 0 && references + appraisal.references > referencesMax)) break;
      references += appraisal.references;
      files.push(file);
    }
    return wanted.length === 0 ? [] : files;
  }

  #isFit(file: LogFile): boolean {
    if (file.pins > 0 || this.#unfit.has(file)) return false;
    return isBehind(file, this.#store.groups, this.#store.coveredTo());
  }

  /** Rewritten even if all of it lives. */
  #isOutdated({ cipher }: LogFile): boolean {
    return this.#options.encryption?.isOutdated(cipher !== null) === true;
  }

  /** Small kept files left by earlier rounds, if there are many: they are merged. */
  #small(appraisals: readonly Appraisal[]): Appraisal[] {
    const small = appraisals.filter(({ file }) => this.#isSmall(file));
    return small.length >= smallFilesMax ? small : [];
  }

  #isSmall(file: LogFile): boolean {
    return file.kind === FileKind.kept && file.bytes < this.#options.fileBytesMax / smallPart;
  }

  // ---- one round ----

  async #round(files: readonly LogFile[], live: Liveness): Promise<void> {
    const { groups } = this.#store;
    for (const file of files)
      for (const id of file.index.groups.keys()) {
        const group = groups.get(id);
        if (group !== undefined) this.#concerned.set(group, group.epoch);
      }
    const examination = new Examination(files, live, this.#steps);
    if (!(await examination.run(groups, stepBytes)) || !this.#isSound()) return;
    const sparse = this.#sparsest(files, examination);
    if (sparse.size === 0) return;
    this.#endStep();
    this.#work = this.#background.begin();
    const [first] = sparse;
    const kept = this.#store.keptWriter(first!.kind === FileKind.volatile ? FileKind.volatile : FileKind.kept);
    let isDone = false;
    try {
      isDone = (await this.#rewrite(examination, sparse, kept, live)) && this.#isSound();
      if (!isDone) return;
      await kept.finish();
      isDone = this.#isSound();
      if (!isDone) return;
      this.rewrittenBytes += kept.bytes;
      for (const file of kept.files) file.live = appraiseWhole(file, groups, live);
      await this.#store.replace(sparse, kept.files, live);
    } finally {
      this.#stepBegan = this.#clock.now();
      if (!isDone) await kept.abort().catch(() => {});
    }
  }

  /** The examined files that are worth rewriting, up to the bytes that one round may write. */
  #sparsest(files: readonly LogFile[], { leaves }: Examination): Set<LogFile> {
    const share = (file: LogFile) => leaves.get(file)! / file.bytes;
    const isSmallOnes = files.filter((file) => this.#isSmall(file)).length >= smallFilesMax;
    const sparse = files.filter(
      (file) => share(file) <= shareMax || (isSmallOnes && this.#isSmall(file)) || this.#isOutdated(file),
    );
    sparse.sort((a, b) => share(a) - share(b));
    const chosen = new Set<LogFile>();
    let bytes = 0;
    for (const file of sparse) {
      bytes += leaves.get(file)!;
      if (chosen.size > 0 && bytes > 2 * this.#options.fileBytesMax) break;
      chosen.add(file);
    }
    return chosen;
  }

  async #rewrite(
    examination: Examination,
    files: ReadonlySet<LogFile>,
    kept: KeptWriter,
    live: Liveness,
  ): Promise<boolean> {
    for (const id of examination.groups()) {
      let gathered: KeptEntry[] = [];
      let bytes = 0;
      for (const entry of examination.kept(id, files)) {
        const length = recordBytes(entry.run, entry.slot);
        if (gathered.length > 0 && bytes + length > readBytesMax) {
          if (!(await this.#copy(id, gathered, bytes, kept, live)) || !this.#isSound()) return false;
          gathered = [];
          bytes = 0;
        }
        gathered.push(entry);
        bytes += length;
      }
      if (gathered.length > 0 && !(await this.#copy(id, gathered, bytes, kept, live))) return false;
      if (!this.#isSound()) return false;
    }
    return true;
  }

  /** False if the round must be given up. */
  async #copy(id: number, entries: KeptEntry[], bytes: number, kept: KeptWriter, live: Liveness): Promise<boolean> {
    const raw = await this.#read(id, entries);
    const group = this.#store.groups.get(id);
    if (raw === null || group === undefined || !this.#isSound()) return false;
    const before = kept.bytes;
    for (let i = 0; i < raw.length; i++) await kept.add(id, group.replica, reduce(raw[i]!, entries[i]!, live));
    await this.#spend(bytes + kept.bytes - before);
    return true;
  }

  /** Null if a record is damaged or unreadable. The scrub handles damage; this round's file is not tried again. */
  #read(id: number, entries: readonly KeptEntry[]): Promise<RawEntry[] | null> {
    const locations = entries.map((entry, place): Location => ({ ...entry, place }));
    const raw: RawEntry[] = new Array(entries.length);
    const take = (place: number, entry: RawEntry) => {
      raw[place] = entry;
    };
    return new Promise((resolve, reject) => {
      this.#store.reads.readAll(id, locations, take, (error) => {
        if (error === null) return resolve(raw);
        if (!isDamage(error)) return reject(error);
        const place = error instanceof LogError ? error.file : '';
        for (const { run } of entries) if (place === '' || run.file.path === place) this.#unfit.add(run.file);
        resolve(null);
      });
    });
  }

  /** True if all groups in the files are as they were when the round began, and the round need not stop. */
  #isSound(): boolean {
    if (this.#stopped) return false;
    for (const [group, epoch] of this.#concerned) {
      if (this.#store.groups.get(group.group) !== group || group.epoch !== epoch) return false;
      if (group.hasEnded || group.installing || group.damage.length > 0) return false;
    }
    return true;
  }

  // ---- time ----

  /** Pauses so that other work of this process gets its turn. */
  async #step(): Promise<void> {
    this.#endStep();
    await nextTurn(this.#clock);
    this.#stepBegan = this.#clock.now();
  }

  #endStep(): void {
    const now = this.#clock.now();
    this.#worked += now - this.#stepBegan;
    this.#stepBegan = now;
  }

  /** Waits long enough to keep these bytes within the rate limit, and to leave the disk to confirms. */
  async #spend(bytes: number): Promise<void> {
    this.#owed += bytes;
    if (this.#owed < rateStepBytes || this.#stopped) return;
    const isUrgent = this.#isUrgent;
    const milliseconds = atRate(this.#owed, this.#options.compactionBytesPerSecond * (isUrgent ? urgentRate : 1));
    this.#owed = 0;
    await this.#work!.rest({ milliseconds, isUrgent });
  }
}

/** The live part of a file as last examined, else an estimate by its number of references: a file of many small messages is examined late. */
function likelyShare({ file, liveBytes, references }: Appraisal): number {
  return (liveBytes ?? references * 1024) / file.bytes;
}

/** The appraisal of a file that was just written: all of it is live. */
function appraiseWhole(file: LogFile, groups: ReadonlyMap<number, GroupLog>, live: Liveness) {
  const { references, unknownBytes } = appraise(file, groups, live);
  return { references, bytes: file.bytes - unknownBytes };
}

function reduce(entry: RawEntry, { ordinals }: KeptEntry, live: Liveness): RawEntry {
  const { header, payload } = entry;
  const isData = header.entryKind === EntryKind.data || header.entryKind === EntryKind.remains;
  const remains = ordinals === null || !isData ? payload : live.remains(payload, ordinals);
  if (remains === payload) return entry;
  return {
    header: {
      ...header,
      entryKind: EntryKind.remains,
      payloadBytes: remains.length,
      payloadChecksum: crc32(remains),
    },
    payload: remains,
  };
}
