// Keeps the segments of this node's replicas: one for each closed range, with all records that are left.
//
//   closed here → copied from the log, or linked to its files → the state is saved, the log forgets
//   missing (a new replica, one that was behind, a damaged file) → copied from another replica, checked by the state's checksums; without one: lost
//   without records → removed          mostly removed records → rewritten          links that waste room → packed
//
// Publishers wait if copying from the log falls behind (`backlog.ts`), so it runs beside the other tasks.
//
// State owned: the running copy and the running other task, one of each for all groups, pauses after failures, and which segments were rewritten. All is found again from state and files.
//
// Invariant: the log forgets a range only after `copied`, which follows the segment's sync.

import { atRate, type Work } from '../background/background.ts';
import { isDamage, LogError } from '../log/index.ts';
import type { Log } from '../log/types.ts';
import { assert } from '../machine/streams/assert.ts';
import { endOf, type RangePart } from '../machine/streams/ranges.ts';
import type { StreamMachine } from '../machine/streams/stream-machine.ts';
import { isInForce } from '../machine/versions.ts';
import type { ReportEvent } from '../options.ts';
import { isDiskFailure, isWithoutRoom } from '../ports.ts';
import { Backlog, type Waiting } from './backlog.ts';
import { readEntries, writeRange } from './copier.ts';
import { LinkWaste, type LinkWasteContext } from './link-waste.ts';
import { type LinkingTask, planLinking } from './linking.ts';
import { MissingRanges, type StreamGap } from './missing-ranges.ts';
import { RangeCheck } from './range-check.ts';
import type { ReadBuffers } from './read-buffers.ts';
import { SegmentError, type SegmentId } from './segment-format.ts';
import { CannotLink } from './segment-links.ts';
import type { Segments } from './segments.ts';
import { Setbacks } from './setbacks.ts';
import type { StoredBlock } from './stored-block.ts';
import type { StreamReplica } from './stream-replica.ts';

export interface KeeperContext extends LinkWasteContext {
  readonly log: Pick<Log, 'read' | 'cachedPayload' | 'pinPayloads' | 'fileKeys'>;
  readonly segments: Segments;
  readonly buffers: ReadBuffers;
  readonly report: ReportEvent;
  /** Bytes per second that are copied from other nodes. */
  readonly repairBytesPerSecond: number;
  /** Bytes per second that are read to find damage early; 0: none. */
  readonly scrubBytesPerSecond: number;
  /** The replicas of this node that have their state. */
  replicas(): readonly StreamReplica[];
  /** True if this node has no replica of the group, and gets none. */
  isForeign(group: number): boolean;
  /** A backup needs the segments of the group up to this range as they are; 0: none. */
  keptRange(group: number): number;
  /** Other nodes that may have records of the group, the preferred one first; null: this node is not in touch with the cluster. */
  holders(group: number): readonly number[] | null;
  /** Asks whether a node has the segment of a range. Null: it does not answer, or cannot tell. `isChecked`: it reads the segment first. */
  holds(node: number, id: SegmentId, isChecked: boolean): Promise<boolean | null>;
  /** Bytes of another node's segment; null: it does not have it, or does not answer. */
  fetchBytes(node: number, group: number, range: number, at: number, length: number): Promise<Buffer | null>;
  damaged(group: number, error: Error): void;
  fatal(error: Error): void;
}

const pieceBytes = 1024 * 1024;
/** Pause of the search for segments to encrypt, while none can be rewritten. */
const restMilliseconds = 1_000;
/** About this part of a copy's time goes into reading the log. */
const readingShare = 0.25;
/** A segment is rewritten once less than this part of it is left. */
const leftMin = 0.5;

type TaskKind = 'copying' | 'repair' | 'removal' | 'rewriting' | 'measuring' | 'packing' | 'scrub';

interface Task {
  readonly work: TaskKind;
  /** Null: the task finds its segment itself. */
  readonly segment: SegmentId | null;
  run(): Promise<unknown>;
}

export class Keeper {
  readonly #context: KeeperContext;
  readonly #backlog = new Backlog();
  #copying: Work | null = null;
  #isBusy = false;
  #isStopped = false;
  readonly #setbacks: Setbacks;
  /** No segment is rewritten because of encryption before this time. */
  #rewriteFrom = 0;
  #isMeasuring = false;
  #isScrubbing = false;
  /** Number of segments that the scrub has begun to read. */
  #scrubbed = 0;
  /** Bytes of records that a segment had when it was rewritten, by its name. */
  readonly #rewritten = new Map<string, number>();
  readonly #missing = new MissingRanges();
  readonly #waste: LinkWaste;

  constructor(context: KeeperContext) {
    this.#context = context;
    this.#setbacks = new Setbacks(context.clock);
    this.#waste = new LinkWaste(context);
  }

  stop(): void {
    this.#isStopped = true;
    this.#waste.stop();
  }

  /** True if compaction must wait before it writes a segment of this size: the disk needs the room that linked files waste. */
  isPackingFirst(bytes: number): Promise<boolean> {
    return this.#waste.isPackingFirst(bytes);
  }

  /** True if all records of the group's closed ranges are here, in segments or in the log. Lost ones do not count: no node can have more. */
  isWhole({ group, machine }: StreamReplica): boolean {
    for (const id of this.#lacking(group.id, machine))
      if (!this.#missing.isLost(id) || id.range === machine.offer?.number) return false;
    return true;
  }

  /** True if no node has the range. */
  isLost(id: SegmentId): boolean {
    return this.#missing.isLost(id);
  }

  /** Records that this node's replicas lack and could not copy from other nodes: at most `gapsMax` gaps. */
  gaps(gapsMax: number): StreamGap[] {
    return this.#missing.gaps(gapsMax, (group) => this.#machineOf(group));
  }

  /** Whether this node has the segment of a range. Null: it cannot tell. `isChecked`: reads it first. */
  async holds(id: SegmentId, isChecked: boolean): Promise<boolean | null> {
    const machine = this.#machineOf(id.group);
    if (machine?.ranges.get(id.range) === undefined) return null;
    if (machine.isWaiting(id.range)) return null;
    const { segments } = this.#context;
    if (isChecked) await segments.eachBlock(id, (block) => block.check());
    return segments.has(id);
  }

  #machineOf(group: number): StreamMachine | undefined {
    return this.#context.replicas().find((replica) => replica.group.id === group)?.machine;
  }

  /** Reads one segment after the other, so that damage is found while other replicas are sound. */
  scrub(): void {
    const { segments, scrubBytesPerSecond, background } = this.#context;
    if (this.#isScrubbing || this.#isStopped || scrubBytesPerSecond === 0 || !this.#mayDo('scrub', null)) return;
    const all = [...segments.groups()].flatMap((group) =>
      Array.from(segments.ranges(group), (range) => ({ group, range })),
    );
    const next = all[this.#scrubbed++ % Math.max(1, all.length)];
    if (next === undefined) return;
    this.#isScrubbing = true;
    const work = background.begin();
    let owed = 0;
    const paced = async (block: StoredBlock) => {
      block.check();
      owed += block.row.bytes;
      if (owed < pieceBytes) return;
      const milliseconds = atRate(owed, scrubBytesPerSecond);
      owed = 0;
      await work.rest({ milliseconds });
      // The process is stopping, or the disk should be left to others.
      if (this.#isStopped) throw new Unavailable('stopped');
    };
    this.#run({ work: 'scrub', segment: null, run: () => segments.scrub(next, paced) }, () => {
      this.#isScrubbing = false;
    });
  }

  /** Does the next task, and those after it. Called every now and then, and whenever there may be one. */
  drive(): void {
    this.copy();
    this.#measure();
    if (this.#isBusy || this.#isStopped) return;
    const task = this.#next();
    if (task === null) return;
    this.#isBusy = true;
    this.#run(task, () => {
      this.#isBusy = false;
      this.drive();
    });
  }

  /** Copies the range that has waited longest, and those after it. Called whenever one may have closed. */
  copy(): void {
    if (this.#isStopped) return;
    const waiting: Waiting[] = [];
    for (const replica of this.#context.replicas()) {
      const [closed] = replica.machine.closed;
      if (closed !== undefined && this.#mayDo('copying', { group: replica.group.id, range: closed.number }))
        waiting.push({ replica, closed });
    }
    this.#backlog.set(waiting);
    const { first } = this.#backlog;
    if (this.#backlog.isUrgent) this.#copying?.wake();
    if (this.#copying !== null || first === undefined) return;
    const work = this.#context.background.begin();
    this.#copying = work;
    const segment = { group: first.replica.group.id, range: first.closed.number };
    this.#run({ work: 'copying', segment, run: () => this.#copy(first, work) }, () => {
      this.#copying = null;
      this.drive();
    });
  }

  /** Looks for waste in linked files beside the other tasks, so that linking ends in time also during a long repair. */
  #measure(): void {
    if (this.#isMeasuring || this.#isStopped || !this.#waste.isDue || !this.#mayDo('measuring', null)) return;
    this.#isMeasuring = true;
    this.#run({ work: 'measuring', segment: null, run: () => this.#waste.look() }, () => {
      this.#isMeasuring = false;
      if (this.#waste.hasWork) this.drive();
    });
  }

  #run(task: Task, done: () => void): void {
    task.run().then(
      () => {
        this.#setbacks.succeeded(nameOf(task.work, task.segment));
        done();
      },
      (error: Error) => {
        this.#failed(task, error);
        done();
      },
    );
  }

  /** A full disk pauses all work of a kind, so that removals can make room. An unexpected error pauses the work on its segment. */
  #failed({ work, segment }: Task, error: Error): void {
    if (this.#isStopped) return;
    const { report, failed, fatal } = this.#context;
    if (error instanceof StillShared) return this.#setbacks.postponed(nameOf(work, segment));
    if (isWithoutRoom(error)) report('warn', 'not enough disk space to copy stream records', { error: error.message });
    if (error instanceof LogError || error instanceof Unavailable || isWithoutRoom(error))
      return this.#setbacks.postponed(work);
    this.#setbacks.failed(nameOf(work, segment));
    if (isDiskFailure(error)) fatal(error);
    else failed(work, error, { ...segment });
  }

  #mayDo(work: TaskKind, segment: SegmentId | null): boolean {
    return !this.#setbacks.isPaused(work) && !this.#setbacks.isPaused(nameOf(work, segment));
  }

  #next(): Task | null {
    const replicas = this.#context.replicas();
    const { clock, holders } = this.#context;
    for (const { group, machine } of replicas)
      for (const id of this.#lacking(group.id, machine)) {
        if (!this.#missing.mayTry(id, clock.now()) || !this.#mayDo('repair', id)) continue;
        const others = holders(group.id);
        if (others === null) break;
        return { work: 'repair', segment: id, run: () => this.#repair(id, machine, others) };
      }
    return this.#obsolete(replicas) ?? this.#wasteful() ?? this.#sparse(replicas) ?? this.#outdated();
  }

  // ---- copied from the log ----

  async #copy(waiting: Waiting, work: Work): Promise<void> {
    const { segments, report } = this.#context;
    const { replica, closed } = waiting;
    const { group, machine } = replica;
    // An earlier process may have written it, and the log closes it again.
    if (!segments.has({ group: group.id, range: closed.number }))
      await this.#write(waiting, work).catch((error: Error) => {
        if (!(error instanceof CannotLink)) throw error;
        report(
          'info',
          'records of high-throughput streams are written to disk twice, because the file system does not support hard links',
          {
            error: error.message,
          },
        );
        return this.#write(waiting, work);
      });
    assert(segments.has({ group: group.id, range: closed.number }), 'the log would forget a range without a segment');
    machine.copied(closed.number);
    group.copied();
  }

  async #write({ replica: { group, machine }, closed }: Waiting, work: Work): Promise<void> {
    const { log, links, segments, buffers, damaged } = this.#context;
    const rest = (done: number) => {
      this.#backlog.advance(closed, done);
      // A process that stops has nobody to yield to.
      return work.rest({ isUrgent: this.#backlog.isUrgent || this.#isStopped });
    };
    const read = (done: number) => rest(readingShare * done);
    const written = (done: number) => rest(readingShare + (1 - readingShare) * done);
    const mayLink =
      isInForce('linkedSegments', machine.version) && segments.mayLink({ group: group.id, range: closed.number });
    const task: LinkingTask = { rest: () => rest(0), hasRoom: () => this.#waste.allowsLinks(task.rest) };
    const linking = mayLink ? await planLinking(log, group.id, closed, links, task) : null;
    try {
      const loan = buffers.lend();
      const payloads = await readEntries(log, group.id, closed, loan.allocate, read, linking).catch((error: Error) => {
        if (isDamage(error)) damaged(group.id, error);
        throw error instanceof LogError ? error : new Unavailable(error.message);
      });
      await writeRange(segments, group.id, closed, payloads, written, linking);
      loan.giveBack();
    } finally {
      linking?.release();
    }
  }

  // ---- copied from other nodes ----

  /** Closed ranges without a segment. */
  *#lacking(group: number, machine: StreamMachine): Generator<SegmentId> {
    const { segments } = this.#context;
    for (const { number } of machine.ranges.values())
      if (!segments.has({ group, range: number }) && !machine.isWaiting(number)) yield { group, range: number };
  }

  /** Copies a range from one of the nodes that may have it, or learns that none has it. */
  async #repair(id: SegmentId, machine: StreamMachine, holders: readonly number[]): Promise<void> {
    const { report, holds, clock } = this.#context;
    const isOffered = machine.offer?.number === id.range;
    if (isOffered && (await this.isPackingFirst(machine.ranges.get(id.range)!.totalBytes))) throw new StillShared();
    const answers = await Promise.all(holders.map((node) => holds(node, id, false)));
    const mayHave = holders.filter((_, at) => answers[at] === null);
    let problem = 'the other replicas are not responding';
    // Retention or compaction may remove the range at any time.
    const isGone = () => machine.ranges.get(id.range) === undefined;
    for (const node of holders.filter((_, at) => answers[at] === true)) {
      if (isGone()) break;
      const failure = await this.#repairFrom(node, id, machine);
      if (failure === null) {
        this.#missing.delete(id);
        // Compaction makes each replica copy ranges.
        if (machine.ranges.get(id.range)?.isClean === true) return;
        return report('info', 'stream records were copied from another node', { ...id, node });
      }
      if (isGone()) break;
      // The other node may notice only now that its segment is damaged.
      if ((await holds(node, id, true)) === false) continue;
      mayHave.push(node);
      problem = `copying from node ${node} failed: ${failure}`;
    }
    if (isGone()) return this.#missing.delete(id);
    // The ranges that an offered one is to replace have its records, too.
    if (machine.offer?.number === id.range) throw new Unavailable('the leader does not have the segment');
    if (!this.#missing.add(id, mayHave, clock.now())) return;
    // In the log, `range` is the number of the segment file, and `mayBeAt` lists the nodes that may have a copy.
    if (mayHave.length === 0) report('error', 'stream records are lost: no node has them', { ...id });
    else
      report('warn', 'a range of stream records is missing on this node and could not be copied from other nodes yet', {
        ...id,
        mayBeAt: mayHave.join(', '),
        problem,
      });
  }

  /** Null, or why this node's segment cannot be taken. */
  async #repairFrom(node: number, { group, range }: SegmentId, machine: StreamMachine): Promise<string | null> {
    const { segments, fetchBytes, background, repairBytesPerSecond } = this.#context;
    const work = background.begin();
    const check = new RangeCheck(machine.neededParts(machine.ranges.get(range)!));
    const next = async (at: number) => {
      const bytes = await fetchBytes(node, group, range, at, pieceBytes);
      if (bytes === null) throw new Unavailable(`node ${node} does not have the segment`);
      if (bytes.length > 0) await work.rest({ milliseconds: atRate(bytes.length, repairBytesPerSecond) });
      return bytes;
    };
    try {
      await segments.receive(
        { group, range },
        next,
        (block) => check.block(block),
        () => check.end(),
      );
      return null;
    } catch (error) {
      if (error instanceof Unavailable || error instanceof SegmentError) return error.message;
      throw error;
    }
  }

  // ---- removed and rewritten ----

  /** A segment that no state refers to. Ranges that the state here has not reached yet stay. */
  #obsolete(replicas: readonly StreamReplica[]): Task | null {
    const { segments, isForeign, keptRange } = this.#context;
    const isOver = ({ group, range }: SegmentId): boolean => {
      const replica = replicas.find((one) => one.group.id === group);
      if (replica === undefined) return isForeign(group);
      if (range <= keptRange(group)) return false;
      const { machine } = replica;
      const isComing = range > machine.ranges.last || mayBeOffered(replica, range) || machine.isWaiting(range);
      return !isComing && machine.ranges.get(range) === undefined;
    };
    for (const group of segments.groups())
      for (const range of segments.ranges(group)) {
        const id = { group, range };
        if (!segments.isRead(id) && isOver(id) && this.#mayDo('removal', id))
          return { work: 'removal', segment: id, run: () => this.#remove(id) };
      }
    for (const id of segments.setAside())
      if (isOver(id) && this.#mayDo('removal', id))
        return { work: 'removal', segment: id, run: () => segments.removeSetAside(id) };
    for (const id of segments.spentLinks())
      if (this.#mayDo('removal', id)) return { work: 'removal', segment: id, run: () => segments.removeLinks(id) };
    return null;
  }

  async #remove(id: SegmentId): Promise<void> {
    for (const { firstRange, compacted } of this.#machineOf(id.group)?.streams() ?? [])
      assert(firstRange !== id.range && !compacted.ranges.includes(id.range), 'a stream needs the segment to remove');
    await this.#context.segments.remove(id);
  }

  /** A segment that is mostly records of deleted streams, or that retention has removed. */
  #sparse(replicas: readonly StreamReplica[]): Task | null {
    const { segments, keptRange } = this.#context;
    for (const { group, machine } of replicas)
      for (const range of machine.ranges.values()) {
        const segment = { group: group.id, range: range.number };
        if (range.live === range.length || !segments.has(segment) || range.number <= keptRange(group.id)) continue;
        const name = `${group.id}/${range.number}`;
        const parts = machine.neededParts(range);
        const left = bytesOf(parts.values());
        const before = this.#rewritten.get(name) ?? range.totalBytes;
        if (left >= leftMin * before || !this.#mayDo('rewriting', segment)) continue;
        const run = async () => {
          await this.#rewrite(group.id, range.number, parts);
          this.#rewritten.set(name, left);
        };
        return { work: 'rewriting', segment, run };
      }
    return null;
  }

  /** A segment from before encryption was turned on, or off. All of them are written again, each followed by a pause for its bytes. */
  #outdated(): Task | null {
    const { segments, clock, repairBytesPerSecond } = this.#context;
    if (segments.outdatedFiles === 0 || clock.now() < this.#rewriteFrom || !this.#mayDo('rewriting', null)) return null;
    const run = async () => {
      const id = await segments.findOutdated((one) => this.#partsOf(one) !== undefined);
      const parts = id === null ? undefined : this.#partsOf(id);
      if (id === null || parts === undefined) {
        // The others are removed soon, or their replicas have no state yet.
        if (segments.outdatedFiles !== null) this.#rewriteFrom = clock.now() + restMilliseconds;
        return;
      }
      const bytes = bytesOf(parts.values());
      await this.#rewrite(id.group, id.range, parts);
      this.#rewritten.set(`${id.group}/${id.range}`, bytes);
      this.#rewriteFrom = clock.now() + atRate(bytes, repairBytesPerSecond);
    };
    return { work: 'rewriting', segment: null, run };
  }

  /** A linked log file of which too little is needed. */
  #wasteful(): Task | null {
    if (!this.#waste.hasWork || !this.#mayDo('packing', null)) return null;
    return { work: 'packing', segment: null, run: () => this.#waste.packNext() };
  }

  /** What the segment of a range must have. Undefined: no state here has the range, or a backup needs all of the segment. */
  #partsOf({ group, range }: SegmentId): ReadonlyMap<number, RangePart> | undefined {
    const machine = range <= this.#context.keptRange(group) ? undefined : this.#machineOf(group);
    const found = machine?.ranges.get(range);
    return found === undefined ? undefined : machine!.neededParts(found);
  }

  async #rewrite(group: number, range: number, parts: ReadonlyMap<number, RangePart>): Promise<void> {
    const { segments, background } = this.#context;
    const id = { group, range };
    if (!(await this.#waste.prepareRewriting(id, bytesOf(parts.values())))) throw new StillShared();
    const work = background.begin();
    await segments.write(id, async (filler) => {
      const ends = new Map<number, number>();
      const read = await segments.eachBlock(id, (block) => {
        if (!parts.has(block.row.uid)) return;
        const { row, bytes } = block.encode();
        filler.blocks.copy(row, bytes);
        ends.set(row.uid, endOf(row));
        if (filler.isFull) return filler.flush().then(() => work.rest());
      });
      if (read === null) throw new Unavailable('the segment is damaged');
      // After a restart the state may still have a part that an earlier rewrite has left out.
      for (const [uid, end] of ends) assert(end === endOf(parts.get(uid)!), 'a rewritten part lacks records');
    });
  }
}

const nameOf = (work: TaskKind, segment: SegmentId | null): string => `${work} ${segment?.group}/${segment?.range}`;

/** Only an entry of the same term can offer a reserved range. */
const mayBeOffered = ({ group, machine: { reserved } }: StreamReplica, range: number): boolean =>
  range === reserved.number && (group.raft.termAt(group.appliedIndex) ?? 0) <= reserved.term;

const bytesOf = (parts: Iterable<RangePart>): number => {
  let sum = 0;
  for (const { bytes } of parts) sum += bytes;
  return sum;
};

/** Not now, or not from this node: another attempt follows. */
class Unavailable extends Error {}
/** Writing this segment would free nothing yet, and room is short. Other segments need not wait. */
class StillShared extends Error {}
