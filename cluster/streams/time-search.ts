// Finds a record by its own time, on any node. The times of a stream's records come in any order.
//
//   ask a replica what to read next (`time-index.ts`) → read that, like any reader → again, until the record is found or the stream ends
//
// A search reads all records if no replica answers that question, as one of an earlier release does not.
//
// State owned: the searches of each owner, of which a few run at a time, and how long all searches have worked in this turn of the event loop.

import { nextTurn } from '../log/whole-files.ts';
import type { SearchLimits } from '../options.ts';
import type { Clock, Timer } from '../ports.ts';
import type { StreamAnswer, StreamRecord, Streams, TimeAnswer, TimedRecord, TimeQuestion } from './api.ts';
import type { RecordFormat } from './record-format.ts';
import type { Stretch, StretchQuestion } from './time-index.ts';
import { Turns } from './turns.ts';

export interface TimeSearchContext extends Pick<Streams, 'readStream'> {
  readonly limits: SearchLimits;
  readonly retryMilliseconds: number;
  readonly clock: Clock;
  readonly format: Pick<RecordFormat, 'eachTime'>;
  /** Null: no replica can tell. */
  stretch(question: StretchQuestion): Promise<Stretch | null>;
}

/** Bytes of records read at a time. */
const readBytes = 256 * 1024;
/** The time of a record without one. Earlier times are never the highest. */
const noTime = -1;

export class TimeSearches {
  readonly #context: TimeSearchContext;
  readonly #owners = new WeakMap<object, Turns>();
  readonly #steps = new Turns(1);
  #workedMilliseconds = 0;

  constructor(context: TimeSearchContext) {
    this.#context = context;
  }

  find(owner: object, question: TimeQuestion, isWanted: () => boolean): Promise<TimeAnswer> {
    const { clock, limits } = this.#context;
    const deadline = clock.now() + limits.milliseconds;
    const isOpen = () => clock.now() < deadline && isWanted();
    const turns = this.#owners.get(owner) ?? new Turns(limits.searchesMax);
    this.#owners.set(owner, turns);
    return turns.run(() => new Search(this.#context, question, isOpen, (work) => this.#step(work)).run());
  }

  /** Runs `work`, which returns within a turn. All searches together leave the event loop to others after `turnMilliseconds`. */
  #step<T>(work: () => T): Promise<T> {
    const { clock, limits } = this.#context;
    return this.#steps.run(async () => {
      if (this.#workedMilliseconds >= limits.turnMilliseconds) {
        this.#workedMilliseconds = 0;
        await nextTurn(clock);
      }
      const began = clock.now();
      const result = work();
      this.#workedMilliseconds += clock.now() - began;
      return result;
    });
  }
}

class Search {
  readonly #context: TimeSearchContext;
  readonly #question: TimeQuestion;
  readonly #isOpen: () => boolean;
  readonly #step: <T>(work: () => T) => Promise<T>;
  /** The best record so far. */
  #found: TimedRecord | null = null;

  constructor(
    context: TimeSearchContext,
    question: TimeQuestion,
    isOpen: () => boolean,
    step: <T>(work: () => T) => Promise<T>,
  ) {
    this.#context = context;
    this.#question = question;
    this.#isOpen = isOpen;
    this.#step = step;
  }

  async run(): Promise<TimeAnswer> {
    const { group, uid, target, first, next } = this.#question;
    for (let from = first; from < next;) {
      if (!this.#isOpen()) return null;
      const { asked } = await this.#step(() => ({ asked: this.#context.stretch({ group, uid, from, next, target }) }));
      const stretch = (await asked) ?? { first: from, end: next, peak: null };
      const { peak } = stretch;
      if (target === 'highest' && peak !== null && this.#isBeyondFound(peak.highestTime)) {
        const ended = await this.#scan(peak.first, peak.end);
        if (ended !== undefined) return ended;
        // The record was removed meanwhile, so another skipped span may have the highest time.
        if (this.#isBeyondFound(peak.highestTime)) {
          await this.#pause();
          continue;
        }
      }
      const ended = await this.#scan(stretch.first, Math.min(stretch.end, next));
      if (ended !== undefined) return ended;
      from = stretch.end;
    }
    return this.#found ?? 'none';
  }

  #isBeyondFound(time: number): boolean {
    return this.#found === null ? time >= noTime : time > Number(this.#found.time);
  }

  /** Looks at the records with the offsets [first, end). Undefined: the search continues. */
  async #scan(first: number, end: number): Promise<TimeAnswer | undefined> {
    for (let from = first; from < end;) {
      // A stretch in the log is one row, and a larger read would take the entries of many.
      const piece = await this.#read(from, from === first ? 1 : readBytes);
      if (piece === null || piece.lostFrom !== undefined) return piece;
      const records = piece.records.filter(({ offset }) => offset < end);
      for (let at = 0; at < records.length;) {
        if (!this.#isOpen()) return null;
        at = await this.#step(() => this.#look(records, at, from));
        if (this.#found !== null && this.#question.target !== 'highest') return this.#found;
      }
      // The replica that has answered is behind.
      if (piece.next <= from) await this.#pause();
      from = Math.max(from, piece.next);
    }
    return undefined;
  }

  /** Looks at the records from index `at` on, for one turn, but not at offsets before `from`. Returns the index of the next record. */
  #look(records: readonly StreamRecord[], at: number, from: number): number {
    const { clock, format, limits } = this.#context;
    const { target } = this.#question;
    const note = (offset: number, time: number | bigint) => {
      if (offset >= from && this.#isBetter(offset, time)) this.#found = { offset, time };
    };
    const until = clock.now() + limits.turnMilliseconds;
    let next = at;
    do format.eachTime(records[next++]!, note);
    while (next < records.length && (this.#found === null || target === 'highest') && clock.now() < until);
    return next;
  }

  #isBetter(offset: number, time: number | bigint): boolean {
    const { target } = this.#question;
    const found = this.#found;
    if (target !== 'highest') return found === null && time >= target;
    return found === null ? time >= noTime : time > found.time || (time === found.time && offset < found.offset);
  }

  /** Null: the stream was deleted, or the search is over. */
  #read(from: number, bytesMax: number): Promise<StreamAnswer> {
    const { clock, readStream, retryMilliseconds } = this.#context;
    const { group, uid } = this.#question;
    let timer: Timer | undefined;
    return new Promise<StreamAnswer>((resolve, reject) => {
      // A read that is no longer wanted gets no answer.
      const watch = () => {
        if (this.#isOpen()) timer = clock.after(retryMilliseconds, watch);
        else resolve(null);
      };
      watch();
      this.#step(() => readStream(group, uid, from, bytesMax, this.#isOpen, resolve, { isolation: 'all' })).catch(
        reject,
      );
    }).finally(() => timer?.cancel());
  }

  #pause(): Promise<void> {
    const { clock, retryMilliseconds } = this.#context;
    return new Promise((resolve) => void clock.after(retryMilliseconds, resolve));
  }
}
