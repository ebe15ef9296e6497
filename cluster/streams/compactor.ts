// Compacts streams that this node's replicas lead: removes the records that later ones of the same key replace.
//
//   keys of the records since the last pass → the stream's ranges, from the first one on, each written anew without what goes → the pass is over
//
// The machine has the steps of each range (`../machine/streams/compaction.ts`). A range takes the place of others once all replicas that answer have copied
// it, and a majority has. So nothing depends on how this code reads and writes records.
//
// A pass ends before the first open transaction. It removes aborted records and markers, so a clean range needs no aborted rows.
//
// State owned: the running pass, one at a time, pauses after failures, and since when offered ranges wait for their copies. A pass that ends early has only removed what later
// records replace; another one begins anew.

import type { Background } from '../background/background.ts';
import type { LeaderBatches } from '../leading/leader-batches.ts';
import { assert } from '../machine/streams/assert.ts';
import type { CompactionCommand } from '../machine/streams/compaction.ts';
import { endOf, type FoundPart, type RangePart } from '../machine/streams/ranges.ts';
import { isMarker, offsetsOf } from '../machine/streams/record-batch.ts';
import type { Stream } from '../machine/streams/stream.ts';
import { abortedIn, committedFilter, type Decided } from '../machine/streams/transactions/aborted.ts';
import type { CompactionLimits, ReportEvent, ReportFailure } from '../options.ts';
import { type Clock, isDiskFailure, isWithoutRoom } from '../ports.ts';
import type { Replica } from '../replica/replica.ts';
import type { StreamRecord } from './api.ts';
import { LatestKeys } from './latest-keys.ts';
import type { KeyedRecord, RecordFormat } from './record-format.ts';
import { Rewriter } from './rewriter.ts';
import type { Segments } from './segments.ts';
import { Setbacks } from './setbacks.ts';
import type { StreamReplica } from './stream-replica.ts';

export interface CompactorContext {
  readonly limits: CompactionLimits;
  readonly clock: Clock;
  readonly segments: Segments;
  readonly background: Background;
  readonly format: RecordFormat;
  readonly batches: Pick<LeaderBatches, 'append'>;
  /** How long a closed range of the stream may wait for compaction, however little of the stream is new (`compaction-deadlines.ts`). */
  deadlineMilliseconds(uid: number): number;
  /** True if all voters that answer have all records up to this entry, and a majority has. */
  areCopied(group: Replica, index: number): boolean;
  /** True while a segment of this size must wait for room that is being freed. */
  isPackingFirst(bytes: number): Promise<boolean>;
  readonly report: ReportEvent;
  readonly failed: ReportFailure;
  fatal(error: Error): void;
}

/** Bytes of records read at a time. */
const readBytes = 256 * 1024;
/** A pass yields only while it has read this many offsets for each new one. So the next pass has half as much to do, however fast the stream grows. */
const leadMin = 4;
/** More than the dirty bytes of any stream. */
const overdueWeight = 2 ** 52;
const pollMilliseconds = 20;
const roomPollMilliseconds = 250;
/** Offsets from the first record of a range to its last one, which the machine counts in 32 bits. */
const rangeOffsetsMax = 2 ** 32 - 1;
/** How long an entry may take. */
const entryMilliseconds = 10_000;

/** The pass ends early: leadership, or a segment, is gone. */
class Interrupted extends Error {}

interface Pass {
  readonly replica: StreamReplica;
  readonly term: number;
  readonly uid: number;
  /** The stream's next offset when the pass began. */
  readonly next: number;
  /** The stream's transactions at that time. */
  readonly decided: Decided;
  /** Offsets that the pass has read beyond the end of the last one. It reads each of them twice. */
  dirtyRead: number;
}

/** As `Rewriter.add` takes them. */
type ReadRecords = (record: StreamRecord, isCommitted: boolean) => readonly KeyedRecord[] | null;

export class Compactor {
  readonly #context: CompactorContext;
  /** By group: the offered range, and until when its copies are awaited. */
  readonly #offers = new Map<number, { readonly number: number; readonly until: number }>();
  /** By the uid of the stream. */
  readonly #setbacks: Setbacks;
  #isBusy = false;
  #isStopped = false;
  #nextLook = 0;

  constructor(context: CompactorContext) {
    this.#context = context;
    this.#setbacks = new Setbacks(context.clock);
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Called every now and then. `led`: replicas of streams that lead their groups. */
  drive(led: readonly StreamReplica[]): void {
    for (const replica of led) this.#settle(replica);
    const { clock, limits } = this.#context;
    if (this.#isBusy || this.#isStopped || clock.now() < this.#nextLook) return;
    this.#nextLook = clock.now() + limits.lookMilliseconds;
    const pass = this.#choose(led);
    if (pass === null) return;
    this.#isBusy = true;
    this.#run(pass)
      .then(
        () => this.#setbacks.succeeded(`${pass.uid}`),
        (error: Error) => this.#failed(pass, error),
      )
      .finally(() => {
        this.#isBusy = false;
      });
  }

  #failed({ replica, uid }: Pass, error: Error): void {
    if (this.#isStopped || error instanceof Interrupted) return;
    const { report, failed, fatal } = this.#context;
    if (isWithoutRoom(error))
      return report('warn', 'not enough disk space to compact streams', { error: error.message });
    if (isDiskFailure(error)) return fatal(error);
    this.#setbacks.failed(`${uid}`);
    failed('compaction', error, { group: replica.group.id, stream: uid });
  }

  /** An offered range counts once it is copied, whichever leader has written it. If that takes too long, its only copy may be lost. */
  #settle({ group, machine }: StreamReplica): void {
    const { clock, limits, areCopied } = this.#context;
    const { offer } = machine;
    if (offer === null) return void this.#offers.delete(group.id);
    let known = this.#offers.get(group.id);
    if (known?.number !== offer.number) {
      known = { number: offer.number, until: clock.now() + limits.copyMilliseconds };
      this.#offers.set(group.id, known);
    }
    if (areCopied(group, offer.index)) this.#say(group, { kind: 'adopt', number: offer.number });
    else if (clock.now() >= known.until) this.#say(group, { kind: 'withdraw', number: offer.number });
  }

  #say(group: Replica, command: CompactionCommand): boolean {
    return this.#context.batches.append(group, (batch) => void batch.addCompaction(JSON.stringify(command)));
  }

  /** Chooses a stream that is overdue, or else the one with the most dirty bytes. */
  #choose(led: readonly StreamReplica[]): Pass | null {
    let best: Pass | null = null;
    let most = 0;
    for (const replica of led) {
      if (replica.machine.offer !== null) continue;
      const now = replica.group.stamp();
      for (const stream of replica.machine.streams()) {
        const dirty = this.#urgency(replica, stream, now);
        if (dirty <= most || this.#setbacks.isPaused(`${stream.uid}`)) continue;
        most = dirty;
        best = {
          replica,
          term: replica.group.raft.term,
          uid: stream.uid,
          next: stream.next,
          decided: stream.decided,
          dirtyRead: 0,
        };
      }
    }
    return best;
  }

  /** Returns the dirty bytes, or more for an overdue stream. 0: the stream is clean enough. */
  #urgency(replica: StreamReplica, stream: Stream, now: number): number {
    const { limits, compacted } = stream;
    if (limits.compaction === null || stream.isRestoring) return 0;
    let [all, dirty] = [0, 0];
    let isWhole = true;
    let dirtySince = Number.POSITIVE_INFINITY;
    for (const { range, part } of replica.machine.ranges.partsOf(stream)) {
      // A pass ends at records that are not here, which may be lost. It must not keep other streams from theirs.
      isWhole &&= this.#isHere(replica, range);
      if (!isWhole && endOf(part) <= compacted.end) return 0;
      all += part.bytes;
      const isDirty = isWhole && endOf(part) > compacted.end && endOf(part) <= stream.stable;
      if (!isDirty || part.lastTime + limits.compaction.after > now) continue;
      dirty += part.bytes;
      dirtySince = Math.min(dirtySince, part.lastTime);
    }
    // An overdue stream comes before all others, so that busy streams cannot starve it; the longer overdue, the sooner.
    const overdue = dirty > 0 ? now - dirtySince - this.#context.deadlineMilliseconds(stream.uid) : -1;
    if (overdue >= 0) return overdueWeight + overdue;
    if (dirty > 0 && dirty >= this.#context.limits.dirtyShare * all) return dirty;
    return compacted.hasTombstones && tombstonesTo(stream, now) > 0 ? 1 : 0;
  }

  // ---- one pass ----

  async #run(pass: Pass): Promise<void> {
    const { machine, group } = pass.replica;
    const { compacted } = this.#streamOf(pass);
    const keys = new LatestKeys(this.#context.limits.keyBytesMax);
    const end = await this.#gather(pass, compacted.end, keys);
    const goneTo = tombstonesTo(this.#streamOf(pass), group.stamp());
    // Kafka's clients read until they are behind the last offset. So the last record stays, until another pass finds later ones.
    const last = pass.decided.stable - 1;
    let [hasTombstones, hasUnreadable] = [false, false];
    const stays = ({ key, offset, isTombstone }: KeyedRecord): boolean => {
      if (key === null) return true;
      if (keys.isReplaced(key, offset)) return false;
      // Records that cannot be read may have the key that this one deletes.
      if (isTombstone && offset < goneTo && !hasUnreadable) return offset === last;
      hasTombstones ||= isTombstone;
      return true;
    };
    const read: ReadRecords = (record, isCommitted) => {
      if (!isCommitted) return record.offset === last && isMarker(record.message) ? null : [];
      const records = this.#context.format.read(record);
      hasUnreadable ||= records === null;
      return records;
    };
    for (let from = 0; from < end;) {
      const parts = this.#nextParts(pass, from);
      if (parts.length === 0) break;
      from = endOf(parts[parts.length - 1]!.part);
      await this.#replace(pass, parts, read, stays);
    }
    const stream = this.#streamOf(pass);
    const hasRemoved = goneTo > 0 && !hasUnreadable;
    this.#say(group, { kind: 'passed', stream: pass.uid, end, hasRemoved, hasTombstones, hasUnreadable });
    await this.#until(pass, () => stream.compacted.end >= end && machine.stream(pass.uid) === stream);
  }

  #streamOf({ replica: { group, machine }, term, uid }: Pass): Stream {
    const stream = machine.stream(uid);
    if (this.#isStopped || !group.leads || group.raft.term !== term || stream === undefined) throw new Interrupted();
    return stream;
  }

  /** Notes the latest offset of each key from `from` on. Returns how far that came. */
  async #gather(pass: Pass, from: number, keys: LatestKeys): Promise<number> {
    const { machine, group } = pass.replica;
    const stream = this.#streamOf(pass);
    let end = from;
    for (const { range, part } of [...machine.ranges.partsOf(stream)]) {
      if (endOf(part) <= end) continue;
      if (endOf(part) > pass.decided.stable) break;
      const after = stream.limits.compaction?.after ?? Number.POSITIVE_INFINITY;
      if (part.lastTime + after > group.stamp() || !this.#isHere(pass.replica, range)) break;
      let fullAt = -1;
      await this.#each(pass, { range, part }, Math.max(end, part.first), (record, isCommitted) => {
        if (!isCommitted) return true;
        for (const { key, offset } of this.#context.format.read(record) ?? [])
          if (fullAt < 0 && key !== null && offset >= end && !keys.add(key, offset)) fullAt = offset;
        return fullAt < 0;
      });
      if (fullAt >= 0) return fullAt;
      end = endOf(part);
    }
    return end;
  }

  /** True if the range is in a segment, and not only in the log. */
  #isHere({ group, machine }: StreamReplica, range: number): boolean {
    return !machine.isWaiting(range) && this.#context.segments.has({ group: group.id, range });
  }

  /** Consecutive parts from this offset on that fit into one range. */
  #nextParts(pass: Pass, from: number): FoundPart[] {
    const { rangeBytesMax, partsMax } = this.#context.limits;
    const parts: FoundPart[] = [];
    let bytes = 0;
    for (const found of pass.replica.machine.ranges.partsOf(this.#streamOf(pass))) {
      if (endOf(found.part) <= from) continue;
      if (endOf(found.part) > pass.decided.stable) break;
      bytes += found.part.bytes;
      const offsets = endOf(found.part) - (parts[0]?.part.first ?? found.part.first);
      const isFull = bytes > rangeBytesMax || parts.length === partsMax || offsets > rangeOffsetsMax;
      if (parts.length > 0 && isFull) break;
      if (!this.#isHere(pass.replica, found.range)) {
        // The pass must not leave out any records: tombstones go because those before them are gone.
        if (parts.length === 0) throw new Interrupted();
        break;
      }
      parts.push(found);
    }
    return parts;
  }

  async #replace(
    pass: Pass,
    parts: readonly FoundPart[],
    read: ReadRecords,
    stays: (record: KeyedRecord) => boolean,
  ): Promise<void> {
    const { segments, format } = this.#context;
    const { machine, group } = pass.replica;
    const bytes = parts.reduce((sum, { part }) => sum + part.bytes, 0);
    while (await this.#context.isPackingFirst(bytes)) await this.#pause(pass, roomPollMilliseconds);
    const number = await this.#reserve(pass);
    const id = { group: group.id, range: number };
    let removed = 0;
    let part: ReturnType<Rewriter['end']> = null;
    await segments.write(id, async (filler) => {
      const rewriter = new Rewriter(format, pass.uid, stays, filler);
      for (const old of parts)
        await this.#each(pass, old, old.part.first, (record, isCommitted) =>
          rewriter.add(record, read(record, isCommitted)),
        );
      part = rewriter.end();
      assert(part === null || isWithin(part, parts), 'a clean range has offsets outside of those that it replaces');
      removed = rewriter.removed;
    });
    const isKept = parts.every(({ range }) => machine.ranges.get(range)?.isClean === true) && parts.length === 1;
    if (isKept && removed === 0) return segments.remove(id);
    const replaced = parts.map(({ range }) => range);
    this.#say(group, { kind: 'offer', number, stream: pass.uid, replaced, part, removed });
    await this.#until(pass, () => machine.reserved.number !== number).catch((error: Error) => {
      // The machine ignores the offer for a deleted stream. The segment stays for as long as its number is the reserved one.
      if (machine.stream(pass.uid) === undefined) this.#say(group, { kind: 'reserve' });
      throw error;
    });
    await this.#until(pass, () => machine.offer?.number !== number, this.#context.limits.copyMilliseconds * 2);
    const stream = this.#streamOf(pass);
    // Retention may have removed one of the ranges meanwhile: then the machine has replaced none of them.
    const isDone = part === null ? !this.#hasPartIn(pass, replaced) : stream.compacted.ranges.includes(number);
    if (!isDone) throw new Interrupted();
  }

  /** Returns the number of a range that only this leader writes. */
  async #reserve(pass: Pass): Promise<number> {
    const { machine, group } = pass.replica;
    this.#streamOf(pass);
    const before = machine.ranges.last;
    this.#say(group, { kind: 'reserve' });
    await this.#until(pass, () => machine.reserved.term === pass.term && machine.reserved.number > before);
    return machine.reserved.number;
  }

  async #until(pass: Pass, isIt: () => boolean, milliseconds = entryMilliseconds): Promise<void> {
    const deadline = this.#context.clock.now() + milliseconds;
    while (!isIt()) {
      if (this.#context.clock.now() > deadline) throw new Interrupted();
      await this.#pause(pass, pollMilliseconds);
    }
    this.#streamOf(pass);
  }

  #pause(pass: Pass, milliseconds: number): Promise<void> {
    this.#streamOf(pass);
    return new Promise((resolve) => void this.#context.clock.after(milliseconds, resolve));
  }

  /** True if the stream still has a part in one of these ranges. A rewritten segment lacks the records of a part that was removed. */
  #hasPartIn(pass: Pass, ranges: readonly number[]): boolean {
    return [...pass.replica.machine.ranges.partsOf(this.#streamOf(pass))].some(({ range }) => ranges.includes(range));
  }

  /** Reads the stored records of a range. Ends early when `visit` returns false. */
  async #each(
    pass: Pass,
    { range, part }: FoundPart,
    first: number,
    visit: (record: StreamRecord, isCommitted: boolean) => boolean | Promise<void>,
  ): Promise<void> {
    const { background, segments } = this.#context;
    const work = background.begin();
    const id = { group: pass.replica.group.id, range };
    const isCommitted = committedFilter(abortedIn(pass.decided.aborted, part.first, endOf(part)));
    for (let next = first; ;) {
      const records = await segments.read(id, pass.uid, next, 0, readBytes);
      if (records === null) throw new Interrupted();
      const [last] = records.slice(-1);
      if (last === undefined)
        return assert(
          next === endOf(part) || !this.#hasPartIn(pass, [range]),
          'compaction has not read all records of a part',
        );
      for (const record of records) {
        const isWanted = visit(record, isCommitted(record));
        if (isWanted === false) return;
        if (isWanted !== true) await isWanted;
      }
      const end = last.offset + offsetsOf(last.message);
      const stream = this.#streamOf(pass);
      pass.dirtyRead += Math.max(0, end - Math.max(next, stream.compacted.end));
      next = end;
      await work.rest({ isUrgent: pass.dirtyRead < leadMin * (stream.next - pass.next) });
      this.#streamOf(pass);
    }
  }
}

const isWithin = (clean: Pick<RangePart, 'first' | 'count'>, replaced: readonly FoundPart[]): boolean =>
  clean.first >= replaced[0]!.part.first && endOf(clean) <= endOf(replaced.at(-1)!.part);

/** Tombstones before this offset can go: all readers that knew an earlier value had the time to see them. */
function tombstonesTo({ limits, compacted }: Stream, now: number): number {
  const { tombstonesEnd, tombstonesSince, keepsTombstones } = compacted;
  const isOver = limits.compaction !== null && tombstonesSince + limits.compaction.tombstones <= now;
  return isOver && !keepsTombstones ? tombstonesEnd : 0;
}
