// Tells a search by time which records it need not read. In the background it gives each segment of this node its times (`segment-times.ts`): from their file,
// or by reading all records.
//
// State owned: the running task, one at a time, pauses after failures, and the groups in which a search has met a segment without times.
//
// Invariant: records whose times are not known are never skipped. So the index decides how long a search takes, and never what it finds.

import { endOf } from '../machine/streams/ranges.ts';
import type { StreamMachine } from '../machine/streams/stream-machine.ts';
import type { ReportFailure, SearchLimits } from '../options.ts';
import { type Clock, isDiskFailure, isWithoutRoom } from '../ports.ts';
import type { StreamRecord, TimeTarget } from './api.ts';
import type { StreamReplica } from './keeper.ts';
import type { RecordFormat } from './record-format.ts';
import { readBlock, type SegmentId } from './segment-format.ts';
import type { Span } from './segment-times.ts';
import type { Segments } from './segments.ts';
import { Setbacks } from './setbacks.ts';

export interface TimeIndexContext {
  readonly limits: SearchLimits;
  readonly clock: Clock;
  readonly segments: Segments;
  readonly format: Pick<RecordFormat, 'eachTime'>;
  /** The replicas of this node that have their state. */
  replicas(): readonly StreamReplica[];
  /** The machine of a readable replica here. */
  machine(group: number): StreamMachine | undefined;
  readonly failed: ReportFailure;
  fatal(error: Error): void;
}

/** Asks what a search must read next, from an offset on. Nodes send it to each other as JSON. */
export interface StretchQuestion {
  readonly group: number;
  readonly uid: number;
  readonly from: number;
  readonly target: TimeTarget;
}

/** The offsets [first, end) that a search must read next. The records that it skips are earlier than the time that it seeks. */
export interface Stretch {
  readonly first: number;
  readonly end: number;
  /** The first of the skipped spans with the highest time. */
  readonly peak: Span | null;
}

/** Parts of ranges that one answer skips. */
const skippedPartsMax = 1_024;
const restMillisecondsMax = 1_000;
/** The share of the time for indexing, while searches lack the index. */
const urgentShare = 0.5;

/** The node stops, or the range was removed. */
class Interrupted extends Error {}

export class TimeIndex {
  readonly #context: TimeIndexContext;
  readonly #setbacks: Setbacks;
  readonly #urgent = new Set<number>();
  #isBusy = false;
  #isStopped = false;
  /** When the last rest ended. */
  #workingSince = 0;

  constructor(context: TimeIndexContext) {
    this.#context = context;
    this.#setbacks = new Setbacks(context.clock);
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Null: this node has no readable replica with the stream. */
  stretch({ group, uid, from, target }: StretchQuestion): Stretch | null {
    const machine = this.#context.machine(group);
    const stream = machine?.stream(uid);
    if (machine === undefined || stream === undefined) return null;
    let first = Math.max(from, stream.first);
    let peak: Span | null = null;
    for (let parts = 0; parts < skippedPartsMax; parts++) {
      const place = machine.findOffset(stream, first);
      // This replica may be behind the one that the search has its end from.
      if (place === undefined) return { first, end: Number.MAX_SAFE_INTEGER, peak };
      const times =
        place.kind === 'segment' ? this.#context.segments.timesOf({ group, range: place.range }) : undefined;
      if (times === null) this.#urgent.add(group);
      for (const span of times?.spans(uid, first) ?? []) {
        // The highest time of a span may be that of a record before `first`.
        const mustRead = target === 'highest' ? span.first < first : span.highestTime >= target;
        if (mustRead) return { first, end: span.end, peak };
        if (peak === null || span.highestTime > peak.highestTime) peak = span;
        first = span.end;
      }
      if (first < endOf(place.part)) return { first, end: endOf(place.part), peak };
    }
    return { first, end: first, peak };
  }

  /** Indexes the next segment, and those after it. Called every now and then. */
  drive(): void {
    if (this.#isBusy || this.#isStopped) return;
    this.#isBusy = true;
    void this.#run().finally(() => {
      this.#isBusy = false;
    });
  }

  async #run(): Promise<void> {
    const { clock, segments } = this.#context;
    this.#workingSince = clock.now();
    for (let id = this.#next(); id !== null && !this.#isStopped; id = this.#next()) {
      const segment = id;
      await segments
        .findTimes(segment, (block) => this.#highestTime(segment, block))
        .then(
          () => this.#setbacks.succeeded(nameOf(segment)),
          (error: Error) => this.#failed(segment, error),
        );
    }
  }

  #next(): SegmentId | null {
    const { replicas, segments } = this.#context;
    const rankOf = ({ group }: StreamReplica) => (this.#urgent.has(group.id) ? 0 : 1);
    for (const { group, machine } of replicas().toSorted((a, b) => rankOf(a) - rankOf(b))) {
      for (const { number } of machine.ranges.values()) {
        const id = { group: group.id, range: number };
        if (segments.timesOf(id) === null && !this.#setbacks.isPaused(nameOf(id))) return id;
      }
      this.#urgent.delete(group.id);
    }
    return null;
  }

  /** On a full disk the times stay in memory, and the next start finds them again. */
  #failed(id: SegmentId, error: Error): void {
    if (this.#isStopped || error instanceof Interrupted) return;
    this.#setbacks.failed(nameOf(id));
    if (isDiskFailure(error)) this.#context.fatal(error);
    else if (!isWithoutRoom(error)) this.#context.failed('indexing', error, { ...id });
  }

  async #highestTime(id: SegmentId, block: Buffer): Promise<number> {
    const { clock, format, limits } = this.#context;
    const records: StreamRecord[] = [];
    readBlock(block, 0, 0, (record) => records.push(record));
    let highest = Number.NEGATIVE_INFINITY;
    const note = (_offset: number, time: number | bigint) => {
      highest = Math.max(highest, Number(time));
    };
    for (const record of records) {
      format.eachTime(record, note);
      if (clock.now() - this.#workingSince >= limits.turnMilliseconds) await this.#rest(id);
    }
    return highest;
  }

  /** The time since the last rest includes the turns of clients, so a busy node indexes less. */
  async #rest({ group, range }: SegmentId): Promise<void> {
    const { clock, limits, replicas } = this.#context;
    const share = Math.max(limits.indexShare, this.#urgent.has(group) ? urgentShare : 0);
    const milliseconds = Math.min(restMillisecondsMax, (clock.now() - this.#workingSince) * (1 / share - 1));
    await new Promise<void>((resolve) => void clock.after(milliseconds, resolve));
    this.#workingSince = clock.now();
    const machine = replicas().find((replica) => replica.group.id === group)?.machine;
    // A segment is not removed while it is read.
    if (this.#isStopped || machine?.ranges.get(range) === undefined) throw new Interrupted();
  }
}

const nameOf = ({ group, range }: SegmentId): string => `${group}/${range}`;
