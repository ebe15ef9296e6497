// Brings Kafka's transactions to their end, in the groups that this node leads. `../machine/streams/transactions/command.ts` has their path.
//
//   in a slot:         decided ──► a marker to each participant ──► done            open beyond its deadline ──► revoke
//   in a participant:  open long after its deadline ──► does its slot know it? ──► no: a marker that aborts it
//
// Each duty is read from applied state again until it is done, so the death of a leader leaves nothing undone. A slot loses a transaction only
// with its data, as in a rescue.
//
// State owned: which commands are in flight or confirmed, and the callers that wait for markers. All of it may be lost at any time.

import type { MetadataView } from '../machine/metadata-types.ts';
import type { TransactionAnswer, TransactionCommand } from '../machine/streams/transactions/command.ts';
import { type Marker, markerMessage } from '../machine/streams/transactions/marker.ts';
import type { OpenTransaction } from '../machine/streams/transactions/participant.ts';
import type { Transaction } from '../machine/streams/transactions/slot.ts';
import type { Pipe } from '../origin/pipe.ts';
import type { Clock } from '../ports.ts';
import type { StreamReplica } from './stream-replica.ts';

export interface DriverContext {
  readonly clock: Pick<Clock, 'now'>;
  readonly metadata: Pick<MetadataView, 'queueByUid'>;
  /** False only if the stream was deleted. */
  exists(uid: number): boolean;
  pipe(group: number): Pipe;
}

/** The markers of one transaction. */
interface Marking {
  /** Participants to which a marker must be sent. */
  readonly unsent: Set<number>;
  unconfirmed: number;
  readonly waiting: Set<() => void>;
}

/** Markers and revokes of one turn, in each group. */
const sentAtOnceMax = 2_048;
const orphanLookMilliseconds = 5_000;
const orphansAtOnceMax = 64;

export class TransactionDriver {
  readonly #context: DriverContext;
  readonly #markings = new WeakMap<Transaction, Marking>();
  /** Transactions with a command in flight for their slot. */
  readonly #asked = new WeakSet<Transaction | OpenTransaction>();
  #nextOrphanLook = 0;

  constructor(context: DriverContext) {
    this.#context = context;
  }

  /** Calls `done` once this node has marked a decided transaction everywhere. Returns a function that stops the waiting. */
  whenMarked(transaction: Transaction, done: () => void): () => void {
    const { unconfirmed, waiting } = this.#markingOf(transaction);
    if (unconfirmed === 0) done();
    else waiting.add(done);
    return () => waiting.delete(done);
  }

  /** Sends the markers that are due in a group which this node leads. */
  mark({ group, machine }: StreamReplica): void {
    let left = sentAtOnceMax;
    for (const [transaction, marker] of machine.transactions.ending) {
      const marking = this.#markingOf(transaction);
      if (marking.unconfirmed === 0) this.#finish(transaction, marking);
      for (const uid of marking.unsent) {
        const confirmed = (isMarked: boolean) => {
          if (!isMarked) marking.unsent.add(uid);
          else if (--marking.unconfirmed === 0) this.#finish(transaction, marking);
        };
        if (!this.#sendMarker(uid, marker, group.stamp(), confirmed)) continue;
        marking.unsent.delete(uid);
        if (--left === 0) return;
      }
    }
  }

  /** Called every now and then. */
  drive(led: readonly StreamReplica[]): void {
    for (const replica of led) {
      this.mark(replica);
      this.#revokeOverdue(replica);
    }
    const now = this.#context.clock.now();
    if (now < this.#nextOrphanLook) return;
    this.#nextOrphanLook = now + orphanLookMilliseconds;
    for (const replica of led) this.#abortOrphans(replica);
  }

  #markingOf(transaction: Transaction): Marking {
    let marking = this.#markings.get(transaction);
    if (marking === undefined) {
      marking = { unsent: new Set(transaction.streams), unconfirmed: transaction.streams.size, waiting: new Set() };
      this.#markings.set(transaction, marking);
    }
    return marking;
  }

  /** The producer's next command comes behind `done`, so its caller need not wait for that entry. */
  #finish(transaction: Transaction, { waiting }: Marking): void {
    this.#ask(transaction, { kind: 'done', id: transaction.id, number: transaction.number });
    for (const done of waiting) done();
    waiting.clear();
  }

  #revokeOverdue({ group, machine }: StreamReplica): void {
    const now = group.stamp();
    let left = sentAtOnceMax;
    for (const transaction of machine.transactions.open) {
      const { id, number, deadline } = transaction;
      if (deadline <= now && this.#ask(transaction, { kind: 'revoke', id, number }) && --left === 0) return;
    }
  }

  /** The marker does no harm if the real one has come meanwhile: a slot forgets a transaction only after all its markers. */
  #abortOrphans({ group, machine }: StreamReplica): void {
    const now = group.stamp();
    let left = orphansAtOnceMax;
    for (const { uid, participant } of machine.transactions.streams)
      for (const open of participant?.transactions() ?? []) {
        const { producer, number, slot, overdueAt } = open;
        if (overdueAt + orphanLookMilliseconds > now) continue;
        const abort = () => this.#sendMarker(uid, { ...open, commits: false }, now, () => {});
        const isSent = this.#context.exists(slot)
          ? this.#ask(open, { kind: 'find', producer, number }, (answer) => answer === 'invalid' && abort())
          : abort();
        if (isSent && --left === 0) return;
      }
  }

  /** Null: the stream is not known here, or its group does not answer. A pipe keeps all that it is given, so repeats would pile up. */
  #pipeTo(uid: number): Pipe | null {
    const record = this.#context.metadata.queueByUid(uid);
    const pipe = record === undefined ? null : this.#context.pipe(record.shard);
    return pipe === null || pipe.isStalled ? null : pipe;
  }

  /** False: nothing was sent, and `answered` is not called. */
  #ask(
    about: Transaction | OpenTransaction,
    command: TransactionCommand,
    answered?: (answer: TransactionAnswer | null) => void,
  ): boolean {
    const pipe = this.#asked.has(about) ? null : this.#pipeTo(about.slot);
    if (pipe === null) return false;
    this.#asked.add(about);
    pipe.transaction(this, about.slot, command, (answer) => {
      this.#asked.delete(about);
      answered?.(answer);
    });
    return true;
  }

  /** False: `confirmed` is not called. A deleted stream counts as marked. */
  #sendMarker(uid: number, marker: Marker, time: number, confirmed: (isMarked: boolean) => void): boolean {
    if (!this.#context.exists(uid)) {
      confirmed(true);
      return true;
    }
    const pipe = this.#pipeTo(uid);
    const target = {
      confirmed: (_first: number, _last: number, ok: boolean) => confirmed(ok),
      unroutable() {},
      passesFullDisk: true,
    };
    pipe?.publish(this, [uid], markerMessage(marker, time), target, 0);
    return pipe !== null;
  }
}
