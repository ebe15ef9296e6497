// What all of Redis's readers in this process share, so that many of them cost little memory and hold nobody up: the pieces that were read lately, a few
// reads of each stream at a time, the unpacking of Kafka's batches, and the bytes of a turn.
//
// State owned: these pieces, the turns of the streams that are being read, and the readers that wait for a later turn.

import {
  type Clock,
  type Cluster,
  isRecordBatch,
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
import { singles } from '../streams/singles.ts';
import type { Span } from './api.ts';

interface Owner {
  readonly cluster: Cluster;
  readonly clock: Clock;
  readonly options: { readonly lists: { readonly deadlineMilliseconds: number }; readonly batchLimits: BatchLimits };
}

interface Kept {
  readonly uid: number;
  readonly from: number;
  readonly piece: StreamPiece;
  readonly bytes: number;
  readonly hasBatches: boolean;
}

const readsAtOnceMax = 2;
/** Room for two of the largest records. */
const keptBytesMax = 36 * 1024 * 1024;
const keptMilliseconds = 2_000;
/** What a piece may keep alive beside its records (`held-records.ts`). */
const pieceSlackBytes = 256 * 1024;
/** Bytes that readers take in one turn. A read counts as `readBytes`, and a record as `recordBytes` more than its own. */
const bytesPerTurnMax = 4 * 1024 * 1024;
const readBytes = 32 * 1024;
const recordBytes = 512;
const searchedBytes = 64;
/** Unpacking goes on in the next turn after this time. Nothing tells before how long a batch takes. */
const unpackingMilliseconds = 5;

export const bytesOf = ({ message }: { readonly message: StoredMessage }): number =>
  message.bodyStart - message.keyStart + bodyBytesOf(message);

export const sumOf = (records: readonly { readonly message: StoredMessage }[]): number =>
  records.reduce((sum, record) => sum + bytesOf(record), 0);

const hasBatches = (records: StreamPiece['records']): boolean => records.some(({ message }) => isRecordBatch(message));

export class Reads {
  readonly #owner: Owner;
  /** The newest one first. */
  #kept: Kept[] = [];
  readonly #reading = new TurnsByStream(readsAtOnceMax);
  readonly #unpackingOfStreams = new TurnsByStream(1);
  readonly #unpacking = new Turns(1);
  #unpackingSpent = 0;
  /** Streams that pause after a long unpacking. */
  #resting = 0;
  #spent = 0;
  #waiting: { readonly bytes: number; readonly resolve: () => void }[] = [];

  constructor(owner: Owner) {
    this.#owner = owner;
  }

  /** As `Streams.readStream`, but the piece may begin earlier. Undefined: no node has answered in time, or it is no longer wanted. */
  async read(queue: QueueRecord, from: StreamStart, bytesMax: number, isWanted: () => boolean) {
    const { uid } = queue;
    const read = async () =>
      isWanted() ? (this.#find(uid, from)?.piece ?? this.#readStream(queue, from, bytesMax)) : undefined;
    return this.#find(uid, from)?.piece ?? this.#reading.run(uid, read);
  }

  /** Returns the piece, or if it has batches of Kafka in the span, their first records from there on as single ones. Undefined: no longer wanted. */
  unpack(
    { uid, name }: QueueRecord,
    piece: StreamPiece,
    [from, until]: Span,
    isWanted: () => boolean,
  ): StreamPiece | Promise<StreamPiece | undefined> {
    const { clock, options } = this.#owner;
    const records = piece.records.filter(({ offset, message }) => offset < until && offset + offsetsOf(message) > from);
    if (!hasBatches(records)) return { records, next: piece.next };
    let milliseconds = 0;
    const unpack = async () => {
      const began = clock.now();
      const terms = { queue: name, limits: options.batchLimits, until };
      const { value } = singles({ records, next: piece.next }, from, terms).next();
      const unpacked = { records: value.records, next: Math.min(value.next, until) };
      this.#keep(uid, from, unpacked);
      milliseconds = clock.now() - began;
      this.#unpackingSpent += milliseconds;
      if (this.#unpackingSpent < unpackingMilliseconds) return unpacked;
      this.#unpackingSpent = 0;
      await new Promise<void>((resolve) => clock.nextTurn(resolve));
      return unpacked;
    };
    // Each stream has one place in the common line, and after a long unpacking leaves the others as much time.
    return new Promise((resolve, reject) => {
      const inTurn = async () => {
        const shared = this.#find(uid, from);
        if (shared?.hasBatches === false) return resolve(shared.piece);
        resolve(isWanted() ? await this.#unpacking.run(unpack) : undefined);
        if (milliseconds < unpackingMilliseconds) return;
        await new Promise<void>((rested) => clock.after(milliseconds * ++this.#resting, rested));
        this.#resting--;
      };
      this.#unpackingOfStreams.run(uid, inTurn).catch(reject);
    });
  }

  /** Resolves in a turn that has room for these records. */
  pace(records: readonly { readonly message: StoredMessage }[]): Promise<void> | undefined {
    return this.#pace(readBytes + recordBytes * records.length + sumOf(records));
  }

  /** Resolves in a turn that has room to look through the piece. Many readers can get it at once, so this does not look at its records. */
  paceSearch({ records }: StreamPiece): Promise<void> | undefined {
    return records.length === 0 ? undefined : this.#pace(searchedBytes * records.length);
  }

  #pace(bytes: number): Promise<void> | undefined {
    if (this.#spent >= bytesPerTurnMax) return new Promise((resolve) => this.#waiting.push({ bytes, resolve }));
    this.#spend(bytes);
    return undefined;
  }

  #spend(bytes: number): void {
    if (this.#spent === 0) this.#owner.clock.nextTurn(() => this.#beginTurn());
    this.#spent += bytes;
  }

  #beginTurn(): void {
    let count = 0;
    for (this.#spent = 0; count < this.#waiting.length && this.#spent < bytesPerTurnMax; count++)
      this.#spend(this.#waiting[count]!.bytes);
    for (const { resolve } of this.#waiting.splice(0, count)) resolve();
  }

  #find(uid: number, from: StreamStart): Kept | undefined {
    if (typeof from !== 'number') return undefined;
    return this.#kept.find((kept) => kept.uid === uid && kept.from <= from && from < kept.piece.next);
  }

  async #readStream(
    { shard, uid }: QueueRecord,
    from: StreamStart,
    bytesMax: number,
  ): Promise<StreamAnswer | undefined> {
    const { cluster, clock, options } = this.#owner;
    await this.pace([]);
    const answer = await new Promise<StreamAnswer | undefined>((resolve) => {
      let isWanted = true;
      const timer = clock.after(options.lists.deadlineMilliseconds, () => {
        isWanted = false;
        resolve(undefined);
      });
      const done = (found: StreamAnswer) => {
        timer.cancel();
        resolve(found);
      };
      cluster.readStream(shard, uid, from, bytesMax, () => isWanted, done);
    });
    if (answer && answer.lostFrom === undefined && answer.records.length > 0 && typeof from === 'number')
      this.#keep(uid, from, answer);
    return answer;
  }

  #keep(uid: number, from: number, piece: StreamPiece): void {
    const kept = {
      uid,
      from,
      piece,
      bytes: pieceSlackBytes + sumOf(piece.records),
      hasBatches: hasBatches(piece.records),
    };
    if (this.#kept.length === 0) this.#owner.clock.after(keptMilliseconds, () => (this.#kept = []));
    let bytes = 0;
    this.#kept = [kept, ...this.#kept].filter((one) => (bytes += one.bytes) <= keptBytesMax || one === kept);
  }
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
