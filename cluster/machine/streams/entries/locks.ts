// Makes the transactions of Redis clients atomic, whatever their size and whichever groups hold their streams. Since state-machine version 36. PURE.
//
//   1. node → each group, in ascending order: `lock`, and `store` for the rest of a long text. The text holds the group's steps, divided into chunks.
//   2. node → the last group, which is the home: `run` with the first chunk. This entry decides the outcome.
//   3. node → each group: `run` with each further chunk. The last one releases the group's locks.
//
// The steps of a chunk are ordinary commands that follow their `run`, because a record must be in the entry that appends it. A transaction with one
// chunk stores no text, and its `lock` and `run` share an entry. If the node's pipe ends, the outcome is found as for queues
// (`../../shard/two-phase.ts`), and the group's leader runs the remaining chunks from the text.
//
// A lock excludes other transactions, and makes operations that read wait. Plain appends, acknowledgements, deletions and trims pass it,
// except for deletions from a stream with very many gaps.
//
// State owned: the transactions, and the streams that they have locked.

import type { ByteReader, ByteWriter, Steps } from '../../bytes.ts';
import { ResultCode } from '../../commands.ts';
import type { PipeId } from '../../machine.ts';
import { isCount, isListOf, isNode } from '../../metadata/checks.ts';
import type { TransactionId } from '../../queue/prepared.ts';
import { isNumbered, optional, parseByKind, shaped, type Test } from '../../shapes.ts';
import { idFields, type OutcomeCommand, outcomeShapes } from '../../shard/two-phase.ts';
import type { Stream } from '../stream.ts';
import { firstEntryOf } from '../trimming.ts';
import type { EntryKind, EntryOperation } from './command.ts';
import { tiredScanRuns, transactionRunsMax } from './deleting.ts';
import { timesFrom } from './ids.ts';

/** The transaction delivers entries of this consumer group, and has the times of the offsets [from, until). */
export type TimedGroup = readonly [stream: number, group: string, from: number, until: number];

/** A step lists at most `runsMax` runs of deleted entries of this stream, after earlier steps have deleted at most `deletions` entries there. */
export type PlannedScan = readonly [stream: number, runsMax: number, deletions: number];

/**
 * The result is `inUse` if another transaction has locked one of the streams or the scans do not fit into this entry, `noQueue` if a stream is missing,
 * `restoring` as for an operation, `lost` if a consumer group has moved beyond the known times or a stream in `unused` has been used, and `rejected` if
 * the scans could list more than `transactionRunsMax` runs.
 */
interface LockCommand extends TransactionId {
  readonly kind: 'lock';
  /** The group that decides the outcome; 0: this one. */
  readonly home: number;
  /** For the home: the other groups. */
  readonly participants: readonly number[];
  readonly streams: readonly number[];
  readonly timed: readonly TimedGroup[];
  /** New streams that the transaction's first commands treat as missing. They must never have had an entry, and must have no consumer group. */
  readonly unused: readonly number[];
  readonly scans?: readonly PlannedScan[];
  readonly chunks: number;
  readonly text: string;
}

interface StoreCommand extends TransactionId {
  readonly kind: 'store';
  readonly text: string;
}

/** The `following` commands are skipped, with the result `lost`, unless `position` is the number of chunks that have run. */
interface RunCommand extends TransactionId {
  readonly kind: 'run';
  readonly position: number;
  readonly following: number;
}

export type StreamLockCommand = LockCommand | StoreCommand | RunCommand | OutcomeCommand;

export interface LockingTransaction {
  readonly id: TransactionId;
  readonly home: number;
  /** In the home group: the other groups, until all of them know of the commit. */
  participants: readonly number[];
  state: 'prepared' | 'committed';
  /** Index of the entry with the `lock`. */
  readonly lockedAt: number;
  readonly streams: readonly number[];
  readonly chunks: number;
  /** The number of chunks that have run. */
  position: number;
  /** The pieces of the text, until the last chunk has run. */
  readonly pieces: string[];
}

const deletingKinds = new Set<EntryKind>(['delete', 'acknowledgeAndDelete']);
const passingKinds = new Set<EntryKind>(['trim', 'acknowledge', ...deletingKinds]);
/** With this many runs of deleted entries, deletions wait for a lock: the holder's scans would outgrow their answers. */
const passingRunsMax = 2 * transactionRunsMax;

const keyOf = ({ node, incarnation, ticket }: TransactionId): string => `${node} ${incarnation} ${ticket}`;

const isUsed = (stream: Stream | undefined): boolean =>
  stream !== undefined && (stream.next > 0 || stream.redisGroups !== null);

export class StreamLocks {
  readonly #streams: ReadonlyMap<number, Stream>;
  readonly #isTired: () => boolean;
  readonly #transactions = new Map<string, LockingTransaction>();
  /** By the uid of a stream. */
  readonly #holders = new Map<number, LockingTransaction>();

  /** `isTired`: whether the present entry has done enough work. */
  constructor(streams: ReadonlyMap<number, Stream>, isTired: () => boolean) {
    this.#streams = streams;
    this.#isTired = isTired;
  }

  get size(): number {
    return this.#transactions.size;
  }
  all(): Iterable<LockingTransaction> {
    return this.#transactions.values();
  }

  isLocked(stream: number): boolean {
    return this.#holders.has(stream);
  }

  /**
   * True if the operation must wait, because another group may already show a transaction that has not run here. A transaction that locked the stream
   * after the operation's first attempt cannot have been seen by its client, so a series of transactions does not starve a reader.
   */
  blocks(stream: number, { kind, blockedAt = Number.POSITIVE_INFINITY }: EntryOperation): boolean {
    const holder = this.#holders.get(stream);
    if (holder === undefined) return false;
    if (passingKinds.has(kind)) return deletingKinds.has(kind) && this.#runCountOf(stream) >= passingRunsMax;
    return holder.position > 0 || holder.lockedAt <= blockedAt;
  }

  /** `sender`: null for the group's leader. `isFenced`: whether the pipe of the transaction has ended. */
  apply(command: StreamLockCommand, sender: PipeId | null, index: number, isFenced: boolean): ResultCode {
    const transaction = this.#transactions.get(keyOf(command));
    switch (command.kind) {
      case 'lock': {
        const isOwn = sender?.node === command.node && sender.incarnation === command.incarnation;
        return isOwn && transaction === undefined ? this.#lock(command, index) : ResultCode.refused;
      }
      case 'store':
        if (transaction?.state !== 'prepared') return ResultCode.lost;
        transaction.pieces.push(command.text);
        return ResultCode.ok;
      case 'run':
        if (transaction?.position !== command.position || command.position === transaction.chunks)
          return ResultCode.lost;
        transaction.state = 'committed';
        if (++transaction.position === transaction.chunks) this.#unlock(transaction);
        break;
      case 'isAborted':
        return isFenced && transaction?.state !== 'committed' ? ResultCode.ok : ResultCode.inUse;
      case 'commit':
        if (transaction !== undefined) transaction.state = 'committed';
        break;
      case 'abort':
        if (transaction?.state === 'prepared') this.#abort(transaction);
        return ResultCode.ok;
      case 'informed':
        if (transaction?.state === 'committed') transaction.participants = [];
    }
    const isDone = transaction?.participants.length === 0 && transaction.position === transaction.chunks;
    if (isDone) this.#transactions.delete(keyOf(command));
    return ResultCode.ok;
  }

  /** The node's pipe has ended, so it can decide nothing here any more. */
  endPipe(node: number): void {
    for (const transaction of this.#transactions.values())
      if (transaction.id.node === node && transaction.home === 0 && transaction.state === 'prepared')
        this.#abort(transaction);
  }

  #lock(command: LockCommand, lockedAt: number): ResultCode {
    const { node, incarnation, ticket, home, participants, streams, chunks, text } = command;
    if (streams.some((uid) => !this.#streams.has(uid))) return ResultCode.noQueue;
    if (streams.some((uid) => this.#streams.get(uid)!.isRestoring)) return ResultCode.restoring;
    if (streams.some((uid) => this.isLocked(uid))) return ResultCode.inUse;
    if (command.timed.some((timed) => this.#lacksTimes(timed))) return ResultCode.lost;
    if (command.unused.some((uid) => isUsed(this.#streams.get(uid)))) return ResultCode.lost;
    let runs = 0;
    for (const [uid, runsMax, deletions] of command.scans ?? [])
      runs += Math.min(runsMax, this.#runCountOf(uid) + deletions);
    if (runs > transactionRunsMax) return ResultCode.rejected;
    if (runs > tiredScanRuns && this.#isTired()) return ResultCode.inUse;
    const id = { node, incarnation, ticket };
    this.#add({ id, home, participants, state: 'prepared', lockedAt, streams, chunks, position: 0, pieces: [text] });
    return ResultCode.ok;
  }

  #runCountOf(stream: number): number {
    return this.#streams.get(stream)?.deleted?.runCount ?? 0;
  }

  #lacksTimes([uid, name, from, until]: TimedGroup): boolean {
    const stream = this.#streams.get(uid);
    const group = stream?.redisGroups?.get(name);
    if (stream === undefined || group === undefined) return false;
    const next = Math.max(group.next, firstEntryOf(stream));
    return (
      next < stream.next && timesFrom(stream, { from, first: from, runs: [[until, 0]] }, next).next().done === true
    );
  }

  #add(transaction: LockingTransaction): void {
    this.#transactions.set(keyOf(transaction.id), transaction);
    if (transaction.position < transaction.chunks)
      for (const uid of transaction.streams) this.#holders.set(uid, transaction);
  }

  #unlock({ streams, pieces }: LockingTransaction): void {
    for (const uid of streams) this.#holders.delete(uid);
    pieces.length = 0;
  }

  #abort(transaction: LockingTransaction): void {
    this.#unlock(transaction);
    this.#transactions.delete(keyOf(transaction.id));
  }

  serialise(writer: ByteWriter): void {
    writer.u32(this.#transactions.size);
    for (const { pieces, ...fields } of this.#transactions.values()) {
      writer.text(JSON.stringify(fields));
      writer.u32(pieces.length);
      for (const piece of pieces) writer.text(piece);
    }
  }

  /** Restores into an empty object. */
  *restore(reader: ByteReader): Steps {
    for (let count = reader.u32(); count > 0; count--) {
      const fields: Omit<LockingTransaction, 'pieces'> = JSON.parse(yield* reader.longText());
      const pieces: string[] = [];
      for (let left = reader.u32(); left > 0; left--) {
        pieces.push(yield* reader.longText());
        yield;
      }
      this.#add({ ...fields, pieces });
    }
  }
}

const isText: Test = (value) => typeof value === 'string';
const areNumbered: Test = (value) => isListOf(value, isNumbered);
const isTimedGroup: Test = (value) =>
  Array.isArray(value) && isNumbered(value[0]) && isText(value[1]) && isCount(value[2]) && isCount(value[3]);
const isPlannedScan: Test = (value) => isListOf(value, isCount) && (value as unknown[]).length === 3;
const shapes: { readonly [Kind in StreamLockCommand['kind']]: Test } = {
  lock: shaped({
    ...idFields,
    home: isNode,
    participants: areNumbered,
    streams: areNumbered,
    timed: (value) => isListOf(value, isTimedGroup),
    unused: areNumbered,
    scans: optional((value) => isListOf(value, isPlannedScan)),
    chunks: isNumbered,
    text: isText,
  }),
  store: shaped({ ...idFields, text: isText }),
  run: shaped({ ...idFields, position: isCount, following: isNode }),
  ...outcomeShapes,
};

/** Null if the text is no command that this state machine knows. */
export const parseStreamLock = (json: string): StreamLockCommand | null => parseByKind(json, shapes);
