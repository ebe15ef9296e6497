// Reads the records of one stream for one command of a session, a piece at a time. The offsets that it is given exist or were trimmed, though the
// replica that answers may not have them yet.
//
// State owned: the size of the records so far.

import type { EntryId, KnownTimes, QueueRecord, StreamStart, Turns } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { SessionContext } from '../context.ts';
import { recordsLost } from '../streams/lost.ts';
import type { Entry, EntryPiece, Span } from './api.ts';
import { bytesOf, type Piece, type Slice, type SliceRequest, sumOf } from './reads.ts';

type Entries = readonly Entry[];

const pieceBytesMin = 32 * 1024;
const pieceBytesMax = 256 * 1024;
/** Entries of one piece that is read backwards. */
const windowMax = 1_024;
/** A read for the times of records ends after so many bytes. */
const timedBytesMax = 16 * 1024 * 1024;
/** Times that a group gets beyond those it needs now, so that its next reads take one write each. With `redis.pending.reply.max` they fit into an operation. */
const timedAhead = 1_024;

const lengthOf = (spans: readonly Span[]): number => spans.reduce((sum, [first, next]) => sum + next - first, 0);

const late = ({ name }: QueueRecord): BrokerError =>
  new BrokerError(
    'unavailable',
    `timed out reading entries from stream '${name}': no node that stores them is responding`,
  );

export class Records {
  readonly #session: SessionContext;
  /** The session shares these turns among its streams, because a command can name many. */
  readonly #turns: Turns;
  readonly #queue: QueueRecord;
  /** Throws if the user may no longer read. */
  readonly #check: () => void;
  #recordBytes = 1_024;

  constructor(session: SessionContext, turns: Turns, queue: QueueRecord, check: () => void) {
    this.#session = session;
    this.#turns = turns;
    this.#queue = queue;
    this.#check = check;
  }

  forwards(spans: readonly Span[]): AsyncIterableIterator<EntryPiece> {
    let left = lengthOf(spans);
    let [at, from] = [0, spans[0]?.[0] ?? 0];
    return iterate(async () => {
      while (at < spans.length) {
        const next = spans[at]![1];
        const slice = await this.#firstSlice(from, next, { shares: true });
        const end = slice === null ? next : slice.entries.at(-1)!.offset + 1;
        left -= end - from;
        from = end < next ? end : (spans[++at]?.[0] ?? 0);
        if (slice !== null) return this.#pieceOf(slice.entries, left);
      }
      return null;
    });
  }

  backwards(spans: readonly Span[]): AsyncIterableIterator<EntryPiece> {
    let left = lengthOf(spans);
    let [at, end, window] = [0, spans[0]?.[1] ?? 0, 4];
    return iterate(async () => {
      while (at < spans.length) {
        const [first] = spans[at]!;
        const entries = await this.#firstOfWindow(Math.max(first, end - window), end);
        if (entries.length === 0) break;
        if (entries.at(-1)!.offset < end - 1) {
          window = Math.min(entries.length, window >> 1);
          continue;
        }
        left -= end - entries[0]!.offset;
        end = entries[0]!.offset > first ? entries[0]!.offset : (spans[++at]?.[1] ?? 0);
        window = Math.min(4 * window, windowMax, Math.ceil((pieceBytesMax * entries.length) / sumOf(entries)));
        return this.#pieceOf(entries.toReversed(), left);
      }
      return null;
    });
  }

  /** Stops early if the entries are too large for a piece. */
  async #firstOfWindow(first: number, next: number): Promise<Entries> {
    let entries: Entries = [];
    for await (const slice of this.#slices(first, next)) {
      entries = [...entries, ...slice];
      if (sumOf(entries) > 2 * pieceBytesMax) break;
    }
    return entries;
  }

  #pieceOf(entries: Entries, left: number): EntryPiece {
    return { entries, left, isCrowded: this.#session.broker.reads.isCrowded };
  }

  /** The offset of the first entry in the span that is not before the id; `next` if there is none. */
  async locate([time, offset]: EntryId, [first, next]: Span): Promise<number> {
    // Among the records of one time the offset decides.
    const named = offset >= first && offset < next ? await this.#firstIn(offset, offset + 1) : undefined;
    if (named?.time === time) return offset;
    const isBehind = named === undefined ? offset >= next : named.time > time;
    const from = { time: isBehind ? time + 1 : time };
    for (;;) {
      const piece = await this.#read(from, 1);
      const found = piece?.records[0]?.offset ?? piece?.next ?? next;
      // A replica that is behind ends too early. A record there tells, and is then waited for.
      const isKnown = piece?.records.length !== 0 || found >= next;
      if (isKnown || ((await this.#firstIn(found, next))?.time ?? from.time) >= from.time)
        return Math.max(first, Math.min(found, next));
    }
  }

  /** The times of `count` records and some more, from an offset on that exists. Fewer if they are large, or the stream ends. */
  async times(from: number, count: number, attempt: number): Promise<KnownTimes> {
    const runs: [end: number, time: number][] = [];
    let [first, next, bytes] = [-1, from, 0];
    // Other consumers may take the records meanwhile.
    const bytesMin = Math.min(timedBytesMax, pieceBytesMax * (2 ** attempt - 1));
    for await (const entries of this.#slices(from, from + count + timedAhead, true)) {
      for (const entry of entries) {
        if (first < 0) first = next = entry.offset;
        if (entry.offset !== next) return { from, first, runs };
        if (runs.at(-1)?.[1] === entry.time) runs.pop();
        runs.push([++next, entry.time]);
        bytes += bytesOf(entry);
      }
      if (bytes >= timedBytesMax || (next - first >= count && bytes >= bytesMin)) break;
    }
    return { from, first: Math.max(first, from), runs };
  }

  async #firstIn(first: number, next: number): Promise<Entry | undefined> {
    return (await this.#firstSlice(first, Math.min(next, first + 1)))?.entries[0];
  }

  /** Yields no empty slice. `mayEnd`: only the first offset is known to exist. */
  async *#slices(first: number, next: number, mayEnd = false): AsyncGenerator<Entries, void> {
    for (let from = first; ;) {
      const slice = await this.#firstSlice(from, next, { knownUntil: mayEnd ? first + 1 : next });
      if (slice === null) return;
      from = slice.next;
      yield slice.entries;
    }
  }

  /** Null: no entry is left in the span. `knownUntil`: offsets from this one on may not exist yet. `shares`: as in `SliceRequest`. */
  async #firstSlice(first: number, next: number, { knownUntil = next, shares = false } = {}): Promise<Slice | null> {
    const { reads } = this.#session.broker;
    const isWanted = () => this.#session.isOpen;
    for (let from = first; from < next;) {
      const bytes = reads.isCrowded ? 0 : (next - from) * this.#recordBytes;
      const piece = await this.#read(from, Math.min(pieceBytesMax, Math.max(pieceBytesMin, bytes)));
      if (piece === null || (piece.next === from && from >= knownUntil)) break;
      if (piece.next === from) await this.#awaitRecord(from);
      const request: SliceRequest = { queue: this.#queue, piece, span: [from, next], shares, isWanted };
      const slice = await this.#result(reads.slice(request));
      from = slice.next;
      if (slice.entries.length === 0) continue;
      this.#recordBytes = bytesOf(slice.entries.at(-1)!);
      return slice;
    }
    return null;
  }

  /** Null: the stream was deleted. */
  async #read(from: StreamStart, bytesMax: number): Promise<Piece | null> {
    const session = this.#session;
    const { clock, options, reads } = session.broker;
    const [until, timeouts] = [clock.now() + options.lists.deadlineMilliseconds, reads.timeouts];
    // A group may have given these entries out, so a reader outwaits any line that moves.
    const isWanted = () => session.isOpen && (clock.now() < until || reads.timeouts === timeouts);
    const answer = await this.#result(this.#turns.run(() => reads.read(this.#queue, from, bytesMax, isWanted)));
    if (answer?.lostFrom !== undefined) throw recordsLost(this.#queue, answer);
    return answer;
  }

  /** `step` resolves with undefined if it was given up. Never settled once the session has ended. */
  async #result<T>(step: Promise<T | undefined>): Promise<T> {
    const value = await step;
    if (!this.#session.isOpen) return new Promise(() => {});
    this.#check();
    if (value === undefined) throw late(this.#queue);
    return value;
  }

  #awaitRecord(offset: number): Promise<void> {
    const { cluster, clock, options } = this.#session.broker;
    const { shard, uid } = this.#queue;
    return new Promise((resolve, reject) => {
      const timer = clock.after(options.lists.deadlineMilliseconds, () => {
        stop();
        if (this.#session.isOpen) reject(late(this.#queue));
      });
      const stop = cluster.awaitStream(shard, uid, offset, () => {
        timer.cancel();
        resolve();
      });
    });
  }
}

/** `step` resolves with null at the end. A generator would keep its last piece in memory for as long as its client reads nothing. */
function iterate(step: () => Promise<EntryPiece | null>): AsyncIterableIterator<EntryPiece> {
  return {
    next: () => step().then((value) => (value === null ? { done: true, value: undefined } : { value })),
    [Symbol.asyncIterator]() {
      return this;
    },
  };
}
