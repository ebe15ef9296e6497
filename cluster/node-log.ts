// The log of a node, and a second one for streams, in a folder of its own. Both look like one: each group is in one of them for ever.
//
// Streams write much more than queues. In one log they would push queues' messages out of memory, and their writes would delay queues' confirms. The second log is
// opened with the first group of streams.
//
// State owned: which groups are in the second log. A mark in the first one says that there is a second: if that is lost, its replicas are rebuilt (`replica/lost-groups.ts`).

import type { Configuration, SnapshotMeta } from '#raft-ts';
import { initialConfiguration } from '#raft-ts';
import { openLog, unknownIndex } from './log/index.ts';
import { manifestCopyPath, manifestPath } from './log/manifest.ts';
import type {
  GroupWrite,
  LiveEntries,
  Liveness,
  Log,
  LogEntry,
  LogOptions,
  PieceSource,
  PinnedPayloads,
  RecoveredGroup,
  SnapshotReader,
  SnapshotStaging,
  StateSink,
} from './log/types.ts';
import type { Clock, Disk } from './ports.ts';
import { lostGroupsMark } from './replica/lost-groups.ts';

export const streamsFolder = 'streams';
/** The group in the first log that says that there is a second. No node runs it. */
export const secondLogMark = lostGroupsMark + 1;

export interface NodeLogOptions {
  readonly node: number;
  readonly main: LogOptions;
  readonly streams: LogOptions;
}

export interface OpenedNodeLog {
  readonly log: NodeLog;
  /** The groups found in each log. */
  readonly groups: readonly RecoveredGroup[];
  readonly streamGroups: readonly RecoveredGroup[];
}

export async function openNodeLog(disk: Disk, clock: Clock, options: NodeLogOptions): Promise<OpenedNodeLog> {
  const main = await openLog(disk, clock, options.main);
  const openSecond = () => openLog(within(disk, streamsFolder), clock, options.streams);
  const mark = main.groups.find(({ group }) => group === secondLogMark);
  const copies = [manifestPath, manifestCopyPath].map((path) => disk.readFile(`${streamsFolder}/${path}`));
  const isThere = (await Promise.all(copies)).some((manifest) => manifest !== null);
  const log = new NodeLog(main.log, options.node, openSecond);
  const groups = main.groups.filter(({ group }) => group !== secondLogMark);
  if (mark === undefined && !isThere) return { log, groups, streamGroups: [] };
  const isLost = mark !== undefined && (!isThere || mark.hardState.term % 2 === 0);
  return { log, groups, streamGroups: await log.open(mark?.hardState.term ?? 0, isLost) };
}

/** Makes the term of the mark in the first log durable: odd if the second log is there, even if it was lost. */
function writeMark(log: Log, node: number, term: number): Promise<void> {
  const group = secondLogMark;
  log.createGroup(group, node, { index: 0, term: 0, configuration: initialConfiguration([node]) });
  const hardState = { term, vote: 0, commit: 0 };
  return new Promise((done) => log.append([{ group, truncateFrom: null, entries: [], hardState }], done));
}

export class NodeLog implements Log {
  onPressure: (group: number) => void = () => {};
  onDamage: (group: number, error: Error) => void = () => {};
  onFatal: (error: Error) => void = () => {};
  readonly #main: Log;
  readonly #node: number;
  readonly #openSecond: () => Promise<{ readonly log: Log; readonly groups: RecoveredGroup[] }>;
  readonly #inSecond = new Set<number>();
  #second: Log | null = null;
  #opening: Promise<unknown> | null = null;
  /** For the second log. */
  #isEnough = true;

  constructor(
    main: Log,
    node: number,
    openSecond: () => Promise<{ readonly log: Log; readonly groups: RecoveredGroup[] }>,
  ) {
    this.#main = main;
    this.#node = node;
    this.#openSecond = openSecond;
    this.#listen(main);
  }

  #listen(log: Log): void {
    log.onPressure = (group) => this.onPressure(group);
    log.onDamage = (group, error) => this.onDamage(group, error);
    log.onFatal = (error) => this.onFatal(error);
  }

  // ---- the second log ----

  /** The second log; null: it is not open. */
  get second(): Log | null {
    return this.#second;
  }
  /** True if the group is in the second log. Its writes are not given together with those of other groups. */
  isApart(group: number): boolean {
    return this.#second !== null && this.#inSecond.has(group);
  }

  /**
   * Opens the second log, and creates it if there is none. `term`: of the mark in the first log; 0: it has none. `isLost`: there was a second log, so any group may have
   * had a replica in it. Returns the groups in it.
   */
  async open(term = 0, isLost = false): Promise<RecoveredGroup[]> {
    // In this order: a crash in between finds the loss again.
    const lostTerm = isLost && term % 2 === 1 ? term + 1 : term;
    if (isLost) await writeMark(this.#main, this.#node, lostTerm);
    let { log, groups } = await this.#openSecond();
    this.#listen(log);
    if (isLost) {
      const configuration = initialConfiguration([this.#node]);
      log.createGroup(lostGroupsMark, this.#node, { index: 0, term: 0, configuration });
      await log.resetGroup(lostGroupsMark, unknownIndex, configuration);
      groups = [...groups.filter(({ group }) => group !== lostGroupsMark), lostMark(this.#node)];
    }
    if (lostTerm % 2 === 0) await writeMark(this.#main, this.#node, lostTerm + 1);
    for (const { group } of groups) if (group !== lostGroupsMark) this.#inSecond.add(group);
    log.roomChanged(this.#isEnough);
    this.#second = log;
    return groups;
  }

  /** From now on this new group is in the second log. False: that must open first; `opened` is called then. */
  putApart(group: number, opened: () => void): boolean {
    if (this.#second !== null) {
      this.#inSecond.add(group);
      return true;
    }
    this.#opening ??= this.open().catch((error: Error) => this.onFatal(error));
    void this.#opening.then(() => this.#second !== null && opened());
    return false;
  }

  #of(group: number): Log {
    return this.#second !== null && this.#inSecond.has(group) ? this.#second : this.#main;
  }

  #both<T>(act: (log: Log) => T): T[] {
    return this.#second === null ? [act(this.#main)] : [act(this.#main), act(this.#second)];
  }

  // ---- one group ----

  createGroup(group: number, replica: number, snapshot: SnapshotMeta): void {
    this.#of(group).createGroup(group, replica, snapshot);
  }
  createVolatileGroup(group: number, replica: number): void {
    this.#main.createVolatileGroup(group, replica);
  }
  volatileApplied(group: number, index: number): void {
    this.#main.volatileApplied(group, index);
  }
  dropVolatileGroup(group: number): void {
    this.#main.dropVolatileGroup(group);
  }
  resetGroup(group: number, repairTo: number, configuration: Configuration): Promise<void> {
    return this.#of(group).resetGroup(group, repairTo, configuration);
  }
  repaired(group: number): Promise<void> {
    return this.#of(group).repaired(group);
  }
  /** All writes must be for one of the logs. */
  append(writes: readonly GroupWrite[], done: () => void): void {
    const [first] = writes;
    (first === undefined ? this.#main : this.#of(first.group)).append(writes, done);
  }
  cached(group: number, index: number): LogEntry | undefined {
    return this.#of(group).cached(group, index);
  }
  cachedPayload(group: number, index: number): Buffer | undefined {
    return this.#of(group).cachedPayload(group, index);
  }
  read(
    group: number,
    first: number,
    last: number,
    bytesMax: number,
    done: (error: Error | null, entries: LogEntry[]) => void,
  ): void {
    this.#of(group).read(group, first, last, bytesMax, done);
  }
  readLive(group: number, index: number, done: (error: Error | null, entry: LogEntry | null) => void): void {
    this.#of(group).readLive(group, index, done);
  }
  pinPayloads(group: number, first: number, last: number): Promise<PinnedPayloads> {
    return this.#of(group).pinPayloads(group, first, last);
  }
  has(group: number, index: number): boolean {
    return this.#of(group).has(group, index);
  }
  saveSnapshot(group: number, meta: SnapshotMeta, pieces: PieceSource): Promise<void> {
    return this.#of(group).saveSnapshot(group, meta, pieces);
  }
  loadSnapshot(group: number, into: StateSink): Promise<SnapshotMeta | null> {
    return this.#of(group).loadSnapshot(group, into);
  }
  openSnapshotStream(group: number, live: Iterable<number>, liveAbove: number): Promise<SnapshotReader> {
    return this.#of(group).openSnapshotStream(group, live, liveAbove);
  }
  createSnapshotStaging(group: number, meta: SnapshotMeta): Promise<SnapshotStaging> {
    return this.#of(group).createSnapshotStaging(group, meta);
  }
  compactionPoint(group: number, keptFrom?: number): { index: number; term: number } {
    return this.#of(group).compactionPoint(group, keptFrom);
  }

  // ---- all groups ----

  async collect(live: LiveEntries): Promise<void> {
    await Promise.all(this.#both((log) => log.collect(live)));
  }
  async compact(live: Liveness): Promise<void> {
    await Promise.all(this.#both((log) => log.compact(live)));
  }
  fileKeys(): string[] {
    return this.#both((log) => log.fileKeys()).flat();
  }
  scrub(): void {
    this.#both((log) => log.scrub());
  }
  /** The alarm for streams comes first, and their log must not keep it on by files that nobody needs. */
  roomChanged(isEnough: boolean, isEnoughForStreams = true): void {
    this.#isEnough = isEnough && isEnoughForStreams;
    this.#main.roomChanged(isEnough);
    this.#second?.roomChanged(this.#isEnough);
  }
  get appendedBytes(): number {
    return this.#main.appendedBytes + (this.#second?.appendedBytes ?? 0);
  }

  /** Sums over both logs; times and the state of writes are those of the first. */
  status(): ReturnType<Log['status']> {
    const main = this.#main.status();
    const second = this.#second?.status();
    if (second === undefined) return main;
    return {
      ...main,
      files: main.files + second.files,
      bytes: main.bytes + second.bytes,
      cachedBytes: main.cachedBytes + second.cachedBytes,
      liveBytes: main.liveBytes + second.liveBytes,
      boundBytes: main.boundBytes + second.boundBytes,
      appendedBytes: main.appendedBytes + second.appendedBytes,
      rewrittenBytes: main.rewrittenBytes + second.rewrittenBytes,
      scrubbedBytes: main.scrubbedBytes + second.scrubbedBytes,
      setAside: [...main.setAside, ...second.setAside.map((path) => `${streamsFolder}/${path}`)],
      outdatedFiles: main.outdatedFiles + second.outdatedFiles,
      syncs: main.syncs + second.syncs,
    };
  }

  async close(): Promise<void> {
    await this.#opening;
    await Promise.all(this.#both((log) => log.close()));
  }
}

/** Stands for all groups of streams. */
const lostMark = (node: number): RecoveredGroup => ({
  group: lostGroupsMark,
  replica: node,
  hardState: { term: 0, vote: 0, commit: 0 },
  snapshot: { index: 0, term: 0, configuration: initialConfiguration([node]) },
  compacted: { index: 0, term: 0 },
  repairTo: unknownIndex,
  entries: [],
  damage: [],
});

/** The part of a disk below a folder. */
export function within(disk: Disk, folder: string): Disk {
  const inside = (path: string) => (path === '' ? folder : `${folder}/${path}`);
  return {
    makeFolder: async (path) => {
      await disk.makeFolder(inside(path));
      if (path === '') await disk.syncFolder('');
    },
    list: (path) => disk.list(inside(path)),
    open: (path, mode) => disk.open(inside(path), mode),
    readFile: (path) => disk.readFile(inside(path)),
    rename: (from, to) => disk.rename(inside(from), inside(to)),
    link: (from, to) => disk.link(inside(from), inside(to)),
    remove: (path) => disk.remove(inside(path)),
    syncFolder: (path) => disk.syncFolder(inside(path)),
    space: () => disk.space(),
  };
}
