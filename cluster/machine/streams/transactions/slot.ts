// The transactional ids of one slot: who their producers are, and how their transactions end. `command.ts` has the path of a transaction. The
// numbers here are rules of machine version 25. PURE.
//
// State owned: the last step; a row for each id, the one that changed longest ago first; the transactions whose markers are not all written.
//
// Invariants: an id has one unfinished transaction at most. Its outcome is set once, and no command changes the id until it is done.

import type { ByteReader, Steps } from '../../bytes.ts';
import type { Sections } from '../../images.ts';
import {
  epochMax,
  type ProducerEpoch,
  type ProducerState,
  type TransactionAnswer,
  type TransactionCommand,
  type TransactionProblem,
} from './command.ts';
import { captureRows, restoreRows } from './json-rows.ts';
import type { Marker } from './marker.ts';

export interface TransactionalId extends ProducerState {
  readonly id: string;
  /** What the producer had before it raised its own epoch, and names if it repeats that request. */
  readonly previous: ProducerEpoch | null;
  /** The outcome of the latest transaction; null: it is open, or the producer has had none. */
  readonly commits: boolean | null;
  /** The latest transaction was aborted without its producer, which must begin another epoch. */
  readonly isRevoked: boolean;
  readonly changedAt: number;
}

/** One object stands for a transaction from its beginning until it is done, unless the state is restored. */
export interface Transaction extends ProducerEpoch {
  readonly id: string;
  readonly number: number;
  /** Uid of the slot. */
  readonly slot: number;
  readonly beganAt: number;
  readonly deadline: number;
  /** Uids of the participants. */
  readonly streams: Set<number>;
}

/** The unfinished transactions of all slots of a Raft group. They follow from the slots. */
export interface Unfinished {
  readonly open: Set<Transaction>;
  readonly ending: Map<Transaction, Marker>;
}

/** Steps keep up with the time, so that they also ascend after a slot has lost entries in a rescue. */
const stepsPerMillisecond = 100;
/** An unused id is forgotten after this time, as in Kafka. */
export const idleMilliseconds = 7 * 24 * 3600 * 1000;

const isSame = (a: ProducerEpoch | null, b: ProducerEpoch): boolean =>
  a?.producer === b.producer && a.epoch === b.epoch;
const epochOf = ({ producer, epoch }: ProducerEpoch): ProducerEpoch => ({ producer, epoch });
const nextEpoch = ({ producer, epoch }: ProducerEpoch, spare: string): ProducerEpoch =>
  epoch < epochMax ? { producer, epoch: epoch + 1 } : { producer: spare, epoch: 0 };

export class TransactionSlot {
  /** Participants of all unfinished transactions. */
  rows = 0;
  #step = 0;
  readonly #uid: number;
  readonly #unfinished: Unfinished;
  readonly #ids = new Map<string, TransactionalId>();
  /** By id. */
  readonly #transactions = new Map<string, Transaction>();

  constructor(uid: number, unfinished: Unfinished) {
    this.#uid = uid;
    this.#unfinished = unfinished;
  }

  get ids(): ReadonlyMap<string, TransactionalId> {
    return this.#ids;
  }
  get transactions(): ReadonlyMap<string, Transaction> {
    return this.#transactions;
  }

  init({ id, timeout, spare, held, idsMax }: TransactionCommand<'init'>, now: number): TransactionAnswer {
    const row = this.#ids.get(id);
    const begun = { id, timeout, isRevoked: false, changedAt: now };
    if (row === undefined) {
      if (this.#ids.size >= idsMax && !this.#forgetOldest()) return 'too-many-ids';
      return this.#store({ ...begun, producer: spare, epoch: 0, number: 0, step: 0, previous: null, commits: null });
    }
    const isRepeat = held !== undefined && isSame(row.previous, held);
    if (held !== undefined && !isRepeat && !isSame(row, held)) return 'fenced';
    if (this.#isEnding(row)) return 'busy';
    if (isRepeat) return row;
    const next = { ...row, ...begun, ...nextEpoch(row, spare), previous: held === undefined ? null : epochOf(held) };
    if (!this.#transactions.has(id)) return this.#store({ ...next, commits: null });
    // The new producer reads its group's offsets next, so it must wait for the markers.
    this.#store({ ...next, commits: false });
    return 'busy';
  }

  /** `hasRoom`: the Raft group can keep further rows. */
  add(command: TransactionCommand<'add'>, hasRoom: boolean, now: number): TransactionAnswer {
    const row = this.check(command);
    if (typeof row === 'string') return row;
    if (this.#isEnding(row)) return 'busy';
    const known = this.#transactions.get(row.id);
    const added = new Set(command.streams.filter((uid) => !known?.streams.has(uid)));
    if (command.streams.length === 0) return row;
    if (added.size > 0 && added.size + (known?.streams.size ?? 0) > command.streamsMax) return 'too-many-partitions';
    if (added.size > 0 && !hasRoom) return 'too-many-rows';
    this.#step = Math.max(this.#step + 1, now * stepsPerMillisecond);
    const { streams, number } = known ?? this.#begin(row, now);
    for (const uid of added) streams.add(uid);
    this.rows += added.size;
    return this.#store({ ...row, number, step: this.#step, commits: null, changedAt: now });
  }

  #begin({ id, producer, epoch, timeout }: TransactionalId, now: number): Transaction {
    const times = { beganAt: now, deadline: now + timeout };
    const transaction = {
      id,
      slot: this.#uid,
      producer,
      epoch,
      number: this.#step,
      ...times,
      streams: new Set<number>(),
    };
    this.#transactions.set(id, transaction);
    return transaction;
  }

  end(command: TransactionCommand<'end'>, now: number): TransactionAnswer {
    const { number, commits } = command;
    if (number === undefined) return this.#endEpoch(command, now);
    const row = this.check(command);
    if (typeof row === 'string') return row;
    if (row.number !== number) return 'not-coordinator';
    if (this.#isOpen(row)) return this.#store({ ...row, commits, changedAt: now });
    return row.commits === commits ? row : 'invalid';
  }

  /** An abort needs no transaction: its producer cannot know whether a request in flight has begun one. */
  #endEpoch(command: TransactionCommand<'end'>, now: number): TransactionAnswer {
    const { id, commits, spare } = command;
    const row = this.#ids.get(id);
    if (row === undefined) return 'unknown-producer';
    if (isSame(row.previous, command) && row.commits !== null && !row.isRevoked)
      return row.commits === commits ? row : 'invalid';
    if (!isSame(row, command) || (commits && row.isRevoked)) return problemOf(row, command);
    if (this.#isEnding(row)) return 'busy';
    if ((commits && !this.#isOpen(row)) || (row.epoch === epochMax && spare === undefined)) return 'invalid';
    const next = { ...nextEpoch(row, spare!), previous: epochOf(row) };
    return this.#store({ ...row, ...next, commits, isRevoked: false, changedAt: now });
  }

  revoke({ id, number }: TransactionCommand<'revoke'>, now: number): TransactionAnswer {
    const row = this.#ids.get(id);
    if (row?.number !== number || !this.#isOpen(row)) return 'invalid';
    return this.#store({ ...row, commits: false, isRevoked: true, changedAt: now });
  }

  done({ id, number }: TransactionCommand<'done'>): TransactionAnswer {
    const row = this.#ids.get(id);
    if (row?.number !== number || !this.#isEnding(row)) return 'invalid';
    this.#remove(this.#transactions.get(id)!);
    return row;
  }

  check(asked: Omit<TransactionCommand<'check'>, 'kind'>): TransactionalId | TransactionProblem {
    const row = this.#ids.get(asked.id);
    if (row === undefined) return 'unknown-producer';
    return isSame(row, asked) && !row.isRevoked ? row : problemOf(row, asked);
  }

  find({ producer, number }: TransactionCommand<'find'>): TransactionAnswer {
    for (const one of this.#transactions.values())
      if (one.producer === producer && one.number === number) return this.#ids.get(one.id)!;
    return 'invalid';
  }

  /** Forgets ids that were unused for long. Returns when that must be done again. */
  forgetIdle(now: number): number {
    for (const { id, changedAt } of this.#ids.values()) {
      if (changedAt + idleMilliseconds > now) return changedAt + idleMilliseconds;
      if (!this.#transactions.has(id)) this.#ids.delete(id);
    }
    return this.#ids.size > 0 ? now + idleMilliseconds : Number.POSITIVE_INFINITY;
  }

  /** The slot was deleted. */
  close(): void {
    for (const transaction of this.#transactions.values()) this.#remove(transaction);
  }

  #isOpen({ id, commits }: TransactionalId): boolean {
    return commits === null && this.#transactions.has(id);
  }
  #isEnding({ id, commits }: TransactionalId): boolean {
    return commits !== null && this.#transactions.has(id);
  }

  /** Flink takes a new id for each checkpoint. False: all ids have unfinished transactions. */
  #forgetOldest(): boolean {
    for (const id of this.#ids.keys()) if (!this.#transactions.has(id)) return this.#ids.delete(id);
    return false;
  }

  #store(row: TransactionalId): TransactionalId {
    this.#ids.delete(row.id);
    this.#ids.set(row.id, row);
    const transaction = this.#transactions.get(row.id);
    if (transaction === undefined) return row;
    const { open, ending } = this.#unfinished;
    open.delete(transaction);
    if (row.commits === null) open.add(transaction);
    else ending.set(transaction, { ...epochOf(transaction), slot: this.#uid, step: row.step, commits: row.commits });
    return row;
  }

  #remove(transaction: Transaction): void {
    this.#transactions.delete(transaction.id);
    this.#unfinished.open.delete(transaction);
    this.#unfinished.ending.delete(transaction);
    this.rows -= transaction.streams.size;
  }

  capture(sections: Sections): void {
    sections.bytes.u64(this.#step);
    const copies = Array.from(this.#transactions.values(), (one) => ({ ...one, streams: [...one.streams] }));
    captureRows(sections, copies);
    captureRows(sections, this.#ids.values());
  }

  *restore(reader: ByteReader): Steps {
    this.#step = reader.u64();
    yield* restoreRows<Transaction & { streams: number[] }>(reader, (one) => {
      this.#transactions.set(one.id, { ...one, streams: new Set(one.streams) });
      this.rows += one.streams.length;
    });
    yield* restoreRows<TransactionalId>(reader, (row) => this.#store(row));
  }
}

const problemOf = ({ producer, previous }: TransactionalId, asked: ProducerEpoch): TransactionProblem =>
  asked.producer === producer || asked.producer === previous?.producer ? 'fenced' : 'unknown-producer';
