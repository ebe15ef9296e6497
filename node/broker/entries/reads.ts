// What all of Redis's readers in this process share, so that many of them cost little and hold nobody up: the pieces that were read lately, the entries
// made of them, and a few reads of each stream at a time.
//
// State owned: these pieces, and the turns of the streams that are being read.
//
// Many readers can get one piece at once, so only a task of `FairShares` may look through its records.

import {
  type Clock,
  type Cluster,
  countWhile,
  isRecordBatch,
  type LostRecords,
  offsetsOf,
  type QueueRecord,
  type StreamAnswer,
  type StreamPiece,
  type StreamStart,
  Turns,
} from '../../../cluster/index.ts';
import type { BatchLimits } from '../../message/kafka-batch/batch.ts';
import { bodyBytesOf } from '../../message/stored.ts';
import type { StoredMessage } from '../../message/types.ts';
import { shownMessage } from '../hidden-headers.ts';
import { singles } from '../streams/singles.ts';
import type { Entry, Span } from './api.ts';
import { FairShares, type Outcome } from './fair-shares.ts';

interface Owner {
  readonly cluster: Cluster;
  readonly clock: Clock;
  readonly options: { readonly lists: { readonly deadlineMilliseconds: number }; readonly batchLimits: BatchLimits };
}

export interface Piece extends StreamPiece {
  readonly bytes: number;
  readonly hasBatches: boolean;
  /** Readers that wait for its unpacking. */
  waiting: number;
  /** The entries that were last made of it, for further readers of that span. */
  latest: { readonly span: Span; readonly slice: Slice; readonly bytes: number } | null;
}

export interface Slice {
  readonly entries: readonly Entry[];
  /** The offset to read next. */
  readonly next: number;
}

export interface SliceRequest {
  readonly queue: QueueRecord;
  readonly piece: Piece;
  readonly span: Span;
  /** The reader passes the entries on as they are, so that their encoding can be shared too. */
  readonly shares: boolean;
  isWanted(): boolean;
}

interface Kept {
  readonly uid: number;
  readonly from: number;
  readonly piece: Piece;
}

const readsAtOnceMax = 2;
const crowdMin = 128;
/** Room for two of the largest records. */
const keptBytesMax = 36 * 1024 * 1024;
const keptMilliseconds = 2_000;
/** What a piece may keep alive beside its records (`held-records.ts`). */
const pieceSlackBytes = 256 * 1024;
/** What a record keeps alive beside its bytes: its objects, and its entry. */
const recordSlackBytes = 256;
/** For `FairShares`. `sharedEntry`: an entry that another reader has made. The last two are guesses: a batch is unpacked whole, and only its time tells. */
const costs = { read: 32, entry: 1, sharedEntry: 1 / 8, byte: 1 / 1_024, unpacking: 250, packedByte: 1 / 16 };

export const bytesOf = ({ message }: { readonly message: StoredMessage }): number =>
  message.bodyStart - message.keyStart + bodyBytesOf(message);

export const sumOf = (records: readonly { readonly message: StoredMessage }[]): number =>
  records.reduce((sum, record) => sum + bytesOf(record), 0);

export class Reads {
  /** Reads that no node has answered in time. */
  timeouts = 0;
  readonly #owner: Owner;
  readonly #shares: FairShares;
  /** The newest one first. */
  #kept: Kept[] = [];
  readonly #reading = new TurnsByStream(readsAtOnceMax);
  /** Readers that wait for a piece, or for its entries. */
  #waiting = 0;
  /** Of the pieces that wait for their unpacking. */
  #packedBytes = 0;

  constructor(owner: Owner) {
    this.#owner = owner;
    this.#shares = new FairShares(owner);
  }

  /** So many readers wait that each should hold little. */
  get isCrowded(): boolean {
    return this.#waiting >= crowdMin;
  }

  /** As `Streams.readStream`, but the piece may begin earlier. Undefined: no node has answered in time, or it is no longer wanted. */
  async read(queue: QueueRecord, from: StreamStart, bytesMax: number, isWanted: () => boolean) {
    const { uid } = queue;
    const read = async () =>
      isWanted() ? (this.#find(uid, from) ?? this.#readStream(queue, from, bytesMax)) : undefined;
    return this.#find(uid, from) ?? this.#counted(this.#reading.run(uid, read));
  }

  /** Makes the first entries of the span that the piece has, in their turn. Undefined: they are no longer wanted. */
  async slice(request: SliceRequest): Promise<Slice | undefined> {
    const { queue, piece } = request;
    if (piece.records.length === 0) return { entries: [], next: piece.next };
    const first = piece.records[firstIn(piece, request.span[0])];
    const isPacked = first !== undefined && isRecordBatch(first.message);
    const task = (): Outcome<Slice | undefined> => {
      if (isPacked && --piece.waiting === 0) this.#packedBytes -= piece.bytes;
      if (!request.isWanted()) return { value: undefined, cost: 0 };
      const plain = isPacked ? this.#find(queue.uid, request.span[0], true) : piece;
      return plain === undefined ? this.#unpack(request) : sliceOf(plain, request);
    };
    if (isPacked && piece.waiting++ === 0) this.#packedBytes += piece.bytes;
    return this.#counted(this.#shares.run(lineOf(queue.uid, isPacked), estimate(request, isPacked), task));
  }

  #counted<T>(step: Promise<T>): Promise<T> {
    this.#waiting++;
    return step.finally(() => this.#waiting--);
  }

  #unpack(request: SliceRequest): Outcome<Slice> {
    const { queue, piece, span } = request;
    const { clock, options } = this.#owner;
    const began = clock.now();
    const terms = { queue: queue.name, limits: options.batchLimits, until: span[1] };
    const { records, next } = singles({ records: recordsIn(piece, span), next: piece.next }, span[0], terms).next()
      .value;
    const plain = this.#keep(queue.uid, span[0], { records, next: Math.min(next, span[1]) });
    return { milliseconds: clock.now() - began, ...sliceOf(plain, request) };
  }

  #find(uid: number, from: StreamStart, isPlain = false): Piece | undefined {
    if (typeof from !== 'number') return undefined;
    const fits = (kept: Kept) =>
      kept.uid === uid && kept.from <= from && from < kept.piece.next && !(isPlain && kept.piece.hasBatches);
    return this.#kept.find(fits)?.piece;
  }

  async #readStream(
    { shard, uid }: QueueRecord,
    from: StreamStart,
    bytesMax: number,
  ): Promise<Piece | LostRecords | null | undefined> {
    const { cluster, clock, options } = this.#owner;
    // Reads that run far ahead of the unpacking would fill the memory, so they then wait behind it.
    await this.#shares.run(lineOf(uid, this.#packedBytes > keptBytesMax), costs.read, () => ({
      value: null,
      cost: costs.read,
    }));
    const answer = await new Promise<StreamAnswer | undefined>((resolve) => {
      let isWanted = true;
      const timer = clock.after(options.lists.deadlineMilliseconds, () => {
        isWanted = false;
        this.timeouts++;
        resolve(undefined);
      });
      const done = (found: StreamAnswer) => {
        timer.cancel();
        resolve(found);
      };
      cluster.readStream(shard, uid, from, bytesMax, () => isWanted, done);
    });
    if (!answer || answer.lostFrom !== undefined) return answer;
    return answer.records.length > 0 && typeof from === 'number' ? this.#keep(uid, from, answer) : pieceOf(answer);
  }

  #keep(uid: number, from: number, read: StreamPiece): Piece {
    const piece = pieceOf(read);
    if (this.#kept.length === 0) this.#owner.clock.after(keptMilliseconds, () => (this.#kept = []));
    let bytes = 0;
    this.#kept = [{ uid, from, piece }, ...this.#kept].filter(
      (kept) => (bytes += heldBytesOf(kept.piece)) <= keptBytesMax || kept.piece === piece,
    );
    return piece;
  }
}

function pieceOf({ records, next }: StreamPiece): Piece {
  const hasBatches = records.some(({ message }) => isRecordBatch(message));
  return { records, next, bytes: sumOf(records), hasBatches, waiting: 0, latest: null };
}

const heldBytesOf = ({ records, bytes }: Piece): number => pieceSlackBytes + bytes + recordSlackBytes * records.length;

/** Takes all records of the piece for equally large. */
function estimate({ piece, span: [from, until] }: SliceRequest, isPacked: boolean): number {
  const [count, offsets] = [Math.min(until, piece.next) - from, piece.next - piece.records[0]!.offset];
  const unpacking = isPacked ? costs.unpacking + costs.packedByte * piece.bytes + costs.entry * offsets : 0;
  return costs.read + count * (costs.entry + (costs.byte * piece.bytes) / offsets) + unpacking;
}

/** A stream has a second line for its batches, so that its other reads do not wait for their unpacking. */
const lineOf = (uid: number, isPacked: boolean): number => 2 * uid + Number(isPacked);

/** The place of the record that has this offset, or of the next one. */
const firstIn = ({ records }: Piece, from: number): number =>
  countWhile(records.length, (at) => records[at]!.offset + offsetsOf(records[at]!.message) <= from);

function recordsIn(piece: Piece, [from, until]: Span): Piece['records'] {
  const end = countWhile(piece.records.length, (at) => piece.records[at]!.offset < until);
  return piece.records.slice(firstIn(piece, from), end);
}

/** The slice ends before the first batch. */
function sliceOf(piece: Piece, { span: [from, wanted], shares }: SliceRequest): Outcome<Slice> {
  const span: Span = [from, Math.min(wanted, piece.next)];
  const isMade = shares && piece.latest?.span[0] === span[0] && piece.latest.span[1] === span[1];
  const made = isMade ? piece.latest! : makeEntries(piece, span);
  if (shares) piece.latest = made;
  const entryCost = isMade ? costs.sharedEntry : costs.entry;
  return { value: made.slice, cost: costs.read + entryCost * made.slice.entries.length + costs.byte * made.bytes };
}

function makeEntries(piece: Piece, span: Span): NonNullable<Piece['latest']> {
  const entries: Entry[] = [];
  let next = span[1];
  for (const { offset, time, message } of recordsIn(piece, span)) {
    if (isRecordBatch(message)) {
      next = offset;
      break;
    }
    entries.push({ offset, time, message: shownMessage(message) });
  }
  return { span, slice: { entries, next }, bytes: sumOf(entries) };
}

/** Lets a few tasks of each stream run at a time. */
class TurnsByStream {
  readonly #max: number;
  readonly #streams = new Map<number, { readonly turns: Turns; tasks: number }>();

  constructor(max: number) {
    this.#max = max;
  }

  async run<T>(uid: number, task: () => Promise<T>): Promise<T> {
    const stream = this.#streams.get(uid) ?? { turns: new Turns(this.#max), tasks: 0 };
    this.#streams.set(uid, stream);
    stream.tasks++;
    try {
      return await stream.turns.run(task);
    } finally {
      if (--stream.tasks === 0) this.#streams.delete(uid);
    }
  }
}
