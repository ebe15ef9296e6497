// What the broker uses of streams: `Cluster` has these functions. Types only.
//
// A stream is a queue record (`MetadataView.queue`) whose group is of kind `streams` (`isStream`). The argument alone does not tell: before machine
// version 10, `x-queue-type: stream` declared an ordinary queue, and such queues stay what they are.
//
//   declare   `changeMetadata({ kind: 'declareQueue', … })` with `x-queue-type: stream`, durable, not exclusive, not auto-delete. The first one of a
//             cluster may take a moment, because its group must form. Refused as `notYetInForce('streams', …)` says until every node knows streams.
//   limits    the arguments `x-max-age` (number and unit: Y, M, D, h, m, s) and `x-max-length-bytes`. They count from the time of a record here, not
//             from times that publishers send, and remove whole ranges: a little more than they allow may stay.
//   publish   `cluster.pipe(record.shard)`, as for any queue: routes name streams like queues, the same batch may hold both kinds of groups' messages
//             apart, and a confirm means the same. Records get their offsets when they are applied: from 0, without gaps. Dead letters, delayed
//             messages and transactions reach streams too. A record with a deduplication id
//             of the last `x-deduplication-window` is confirmed and not stored. Time to live, priority, delay and message groups have no effect there. With `tellsPlace`,
//             `placed` gets the offset as its index.
//   read      `readStream`, then `awaitStream` when it has returned the last record, then again. Reading changes nothing, and writes nothing.
//   delete    `changeMetadata({ kind: 'deleteQueue', uid })`. Streams know neither `remove`, `purge`, `consume`, `get` nor settlements: refused.
//
// `group` is the `shard` of the queue record. All of this works on every node, with or without a replica of the group.

import type { MessageView } from '../machine/message-view.ts';
import type { AbortedRow } from '../machine/streams/transactions/aborted.ts';

/**
 * Where to begin: an offset; the first record; the last record; after the last record; or the first record not older than a time (milliseconds since
 * 1970). If retention has removed the named record, reading begins with the first that is left. An offset beyond the end waits for that record.
 */
export type StreamStart = number | 'first' | 'last' | 'next' | { readonly time: number };

/**
 * What a reader sees of Kafka's transactions. `committed`: records up to the first open transaction, without markers and aborted ones. `stable`: up to
 * there with both, and `StreamPiece.aborted`. `all`: every record.
 */
export type Isolation = 'committed' | 'stable' | 'all';

export interface ReadManner {
  /** Absent: `committed`. */
  readonly isolation?: Isolation;
  /** The answer may have `giveBack`. */
  readonly borrows?: boolean;
}

/** A message, or a batch of Kafka's format with several offsets (`offsetsOf`). */
export interface StreamRecord {
  /** The first one of a batch, which may lie before the offset that was asked for. */
  readonly offset: number;
  /** When it was appended, in milliseconds since 1970, by the cluster's time. Never decreases within a stream. */
  readonly time: number;
  /** The message as it was published, as `readMessages` has it. Its bytes change only after `giveBack`; they keep up to some hundred KiB in memory while referenced. */
  readonly message: MessageView;
}

export interface StreamPiece {
  /**
   * By ascending offsets. Empty, if `next` was asked for: there is no record from there on yet. Empty otherwise: the reader continues at
   * `next`, which may lie within a batch.
   */
  readonly records: readonly StreamRecord[];
  /** The offset to read or wait for next. */
  readonly next: number;
  /** The aborted transactions that overlap the records, by their first offsets. Absent: the stream has no transactions. */
  readonly aborted?: readonly AbortedRow[];
  /**
   * Only for a reader that borrows: lets later reads overwrite the records. Call it once nothing can read their bytes any more, not even a socket. It is
   * harmless to call it twice, or never.
   */
  readonly giveBack?: () => void;
  readonly lostFrom?: undefined;
}

/** The next records are lost: no node has them. A reader must tell its client, and go on at `next` only if the client wants that. */
export interface LostRecords {
  /** Offset of the first record that was asked for and is lost. */
  readonly lostFrom: number;
  /** The offset after the lost records. */
  readonly next: number;
}

/** Null: the stream was deleted. */
export type StreamAnswer = StreamPiece | LostRecords | null;

export interface StreamStatus {
  readonly uid: number;
  /** Offset of the first record that is left; equal to `next` if there is none. */
  readonly first: number;
  /** The offset that the next record gets. */
  readonly next: number;
  /** Only for a stream with transactions: the first offset of an open one, or else `next`; and where a reader of the last record begins. */
  readonly stable?: number;
  readonly last?: number;
  /** A restore fills the stream, so its offsets are not final. */
  readonly isRestoring?: true;
  /** A transaction of a Redis client has locked the stream, so `next` can be in the middle of it. */
  readonly isLocked?: true;
  /** Bytes of its records: properties, bodies and a few bytes for each. */
  readonly bytes: number;
  /** Times of the first and the last record, in milliseconds since 1970; null if it has none. The first one may be that of an earlier record. */
  readonly firstTime: number | null;
  readonly lastTime: number | null;
  /** For each named reader: the offset after the last record that it has acknowledged. */
  readonly places: Readonly<Record<string, number>>;
  /** The consumer groups of Redis's clients. Absent: there are none. */
  readonly redisGroups?: readonly RedisGroupStatus[];
}

export interface RedisGroupStatus {
  readonly name: string;
  /** The offset of the next record that it gives to a consumer. */
  readonly next: number;
  readonly consumers: number;
  readonly pending: number;
}

/** The first record whose own time is this one or later, in milliseconds since 1970; or the first record with the highest time. */
export type TimeTarget = number | 'highest';

/** A search among the offsets [first, next) of a stream, as `streamStatus` has them. */
export interface TimeQuestion extends Pick<StreamStatus, 'uid' | 'first' | 'next'> {
  readonly group: number;
  readonly target: TimeTarget;
}

export interface TimedRecord {
  readonly offset: number;
  /** The record's own time (`RecordFormat.eachTime`). */
  readonly time: number | bigint;
  readonly lostFrom?: undefined;
}

/** `none`: there is no such record. Lost records may have had it. Null: the stream was deleted, or the search took too long; a later one gets further. */
export type TimeAnswer = TimedRecord | 'none' | LostRecords | null;

export interface Streams {
  /**
   * The state of a stream. Undefined: there is none, or no node answers in time. `done` may be called before this returns.
   * A stream that is being restored counts as silent, unless `seesRestoring`.
   */
  streamStatus(
    group: number,
    uid: number,
    done: (status: StreamStatus | undefined) => void,
    seesRestoring?: boolean,
  ): void;
  /**
   * Records from `from` on, until they have about `bytesMax` bytes together; at least one if there is one. The request is repeated until it is answered, or
   * `isWanted` returns false. `done` may be called before this returns, and is called once.
   */
  readStream(
    group: number,
    uid: number,
    from: StreamStart,
    bytesMax: number,
    isWanted: () => boolean,
    done: (answer: StreamAnswer) => void,
    manner?: ReadManner,
  ): void;
  /** Finds a record by its own time. A few searches of one `owner` run at a time, and each ends with null once `isWanted` returns false. */
  searchStream(owner: object, question: TimeQuestion, isWanted: () => boolean): Promise<TimeAnswer>;
  /**
   * Calls `readable` once, in a later turn, when the stream has a record at `from` or beyond, or was deleted; it may also be called without reason. So
   * read again, and wait again if there is nothing. Returns a function that stops the waiting.
   */
  awaitStream(group: number, uid: number, from: number, readable: () => void, isolation?: Isolation): () => void;
  /**
   * Stores that a named reader has acknowledged everything before offset `next`. Places of a reader that come faster than once a second are joined, and the last
   * one counts. A place never moves backwards by an older request. At most 255 bytes of name. To begin anew, a reader names an offset in `readStream`.
   * `flags`: of `PlaceFlag`.
   */
  storeStreamPlace(group: number, uid: number, name: string, next: number, flags?: number): void;
  /** Gives the places that wait to their pipes now. */
  sendStreamPlaces(): void;
}
