// The prepared transactions of a shard: settlements and messages that wait for the outcome of a two-phase commit (`../shard/two-phase.ts`). Since
// state-machine version 36. PURE.
//
//   prepared → committed: its settlements are applied, and its staged messages enter the outbox
//            → aborted:   its staged messages are released
//
// That work is done in bounded steps. A transaction is forgotten after the last step; in its home shard only once the participants know the outcome.
//
// Invariants:
//   - A consumer with prepared settlements keeps its leases until the outcome is applied, also if its client or its node is gone.
//   - A staged message is counted as live until it is in the outbox or released.

import { Removal } from '../balance.ts';
import type { ByteReader, Steps } from '../bytes.ts';
import { decodeRoute } from '../carried-route.ts';
import type { SettleOperation } from '../commands.ts';
import type { Sections } from '../images.ts';
import type { PipeId } from '../machine.ts';
import { Policy } from '../messages/letters.ts';
import { RowFifo } from '../messages/rows.ts';
import type { Ticket } from '../messages/tickets.ts';
import { letterVhostOf } from '../metadata/graph.ts';
import type { Consumers } from './consumers.ts';
import { dueTime } from './delays.ts';
import type { QueueHost } from './host.ts';
import type { Consumer, Queue } from './queue.ts';

/** Identifies a transaction in all shards. `ticket` is a number among the consumers of the node that commits it. */
export interface TransactionId extends PipeId {
  readonly ticket: number;
}

export interface PreparedSettlement {
  readonly operation: SettleOperation;
  readonly isFailed: boolean;
  first: number;
  count: number;
}

const states = ['prepared', 'committed', 'aborted'] as const;

export interface PreparedTransaction {
  readonly id: TransactionId;
  /** The shard that decides the outcome; 0: this one. */
  readonly home: number;
  /** Uid of the virtual host. */
  readonly vhost: number;
  state: (typeof states)[number];
  /** In the home shard: the other shards with prepared settlements, until all of them know of the commit. */
  participants: readonly number[];
  /** In the home shard: the entry of the commit, which is the key of its ticket. */
  committedAt: number;
  /** The uid of the queue whose messages the transaction moves; 0: it moves none. */
  movesFrom: number;
  /** True if a target that exists can reject a staged message for a while: a stream during its restore, or a queue without space for a deduplication id. */
  mayBeRejected: boolean;
  readonly settlements: Map<Consumer, PreparedSettlement[]>;
  /** The values of a row: the bytes of the body, the delay in two words, and the queue list of the publish. */
  readonly staged: RowFifo;
}

interface Host extends QueueHost {
  readonly consumers: Consumers;
  openQueue(uid: number): Queue | undefined;
  ticketDone(ticket: Ticket): void;
}

const keyOf = ({ node, incarnation, ticket }: TransactionId): string => `${node} ${incarnation} ${ticket}`;
const wordValues = 2 ** 32;
/** The values of a staged row before its queue list. */
const stagedHead = 3;

/** The policy of messages that were moved out of this queue. A message whose target is deleted before it arrives returns to the queue. */
export function movedFrom({ uid, vhost, name: queueName }: Queue): Policy {
  const policy = new Policy({ uid, vhost, queueName, exchange: '', routingKey: null, kind: 'moved' });
  // The policy is forgotten with the last message.
  policy.current = false;
  return policy;
}

export class PreparedTransactions {
  readonly #store: Host;
  /** In the order of their first `prepare` commands. */
  readonly #transactions = new Map<string, PreparedTransaction>();
  /** Settlements and copies of messages that the last entry has processed. */
  work = 0;

  constructor(store: Host) {
    this.#store = store;
  }

  get size(): number {
    return this.#transactions.size;
  }
  all(): Iterable<PreparedTransaction> {
    return this.#transactions.values();
  }
  get(id: TransactionId): PreparedTransaction | undefined {
    return this.#transactions.get(keyOf(id));
  }

  /** Returns the transaction, and creates it if this is its first command. */
  open(id: TransactionId, home: number, vhost: number, participants: readonly number[]): PreparedTransaction {
    const transaction = this.get(id) ?? {
      ...{ id, home, vhost, participants, state: 'prepared' as const, committedAt: 0, movesFrom: 0 },
      ...{ mayBeRejected: false, settlements: new Map(), staged: new RowFifo() },
    };
    this.#transactions.set(keyOf(id), transaction);
    return transaction;
  }

  addSettlement({ settlements }: PreparedTransaction, consumer: Consumer, settlement: PreparedSettlement): void {
    if (!settlements.has(consumer)) settlements.set(consumer, []);
    settlements.get(consumer)!.push(settlement);
    this.#store.fold(settlement.first + settlement.count);
  }

  /** `queues`: an encoded route, or a single 0 for a message that its exchange keeps for `delay` milliseconds. */
  stage(
    { staged }: PreparedTransaction,
    { index, ordinal, bytes, delay }: Record<'index' | 'ordinal' | 'bytes' | 'delay', number>,
    queues: readonly number[],
  ): void {
    this.#store.messages.retain(index, ordinal);
    staged.push(index, ordinal, [bytes, delay % wordValues, Math.floor(delay / wordValues), ...queues]);
    this.#store.fold(bytes);
  }

  /** True if the outcome of a transaction decides about some of the consumer's leases. */
  holds(consumer: Consumer): boolean {
    for (const { settlements } of this.#transactions.values()) if (settlements.has(consumer)) return true;
    return false;
  }

  /** The first outcome counts. */
  resolve(transaction: PreparedTransaction, isCommitted: boolean): void {
    if (transaction.state !== 'prepared') return;
    transaction.state = isCommitted ? 'committed' : 'aborted';
    this.#store.fold(transaction.id.ticket + Number(isCommitted));
    if (isCommitted) return;
    transaction.participants = [];
    for (const consumer of [...transaction.settlements.keys()]) this.#releaseConsumer(transaction, consumer);
  }

  /** The node's pipe has ended, so this shard will get no commit from it. Transactions with another home must wait for that shard's outcome. */
  endPipe(node: number): void {
    for (const transaction of this.#transactions.values())
      if (transaction.id.node === node && transaction.home === 0) this.resolve(transaction, false);
  }

  /** True if `workOff` has more to do. */
  get hasWork(): boolean {
    for (const { state, settlements, staged, participants } of this.#transactions.values())
      if (state !== 'prepared' && (participants.length === 0 || staged.length + settlements.size > 0)) return true;
    return false;
  }

  /** Applies the outcomes, as far as one entry may. `isGone`: whether a volatile group has ended. */
  workOff(isGone: (group: number) => boolean): void {
    this.work = 0;
    if (this.#transactions.size === 0) return;
    const store = this.#store;
    const max = store.allowed(store.bounds.debtPerEntryMax);
    for (const [key, transaction] of this.#transactions) {
      const { state, settlements, staged, participants, committedAt, movesFrom } = transaction;
      const removal = movesFrom === 0 ? Removal.acknowledged : Removal.moved;
      if (state === 'prepared') continue;
      for (const [consumer, list] of settlements) {
        while (list.length > 0 && !consumer.gone && this.work < max)
          this.#settleNext(consumer, list, max - this.work, removal);
        if (list.length === 0 || consumer.gone) this.#releaseConsumer(transaction, consumer);
      }
      while (staged.length > 0 && this.work < max) {
        if (state === 'committed') this.#sendNext(transaction, isGone);
        this.work += staged.values.length - stagedHead;
        store.messages.release(staged.index, staged.ordinal);
        staged.shift();
      }
      if (settlements.size + staged.length + participants.length > 0) continue;
      this.#transactions.delete(key);
      const ticket = store.messages.tickets.change(committedAt, -1);
      if (ticket !== null) store.ticketDone(ticket);
    }
  }

  /** The order of settlements does not matter, because a returned message goes back to its position. */
  #settleNext(consumer: Consumer, list: PreparedSettlement[], max: number, removal: Removal): void {
    const settlement = list.at(-1)!;
    const { operation, isFailed, first } = settlement;
    const count = Math.min(settlement.count, max);
    this.#store.consumers.settle(consumer, operation, isFailed, first, count, removal);
    settlement.first += count;
    settlement.count -= count;
    this.work += count;
    if (settlement.count === 0) list.pop();
  }

  #releaseConsumer({ settlements }: PreparedTransaction, consumer: Consumer): void {
    settlements.delete(consumer);
    this.#store.consumers.withdrawIfOrphaned(consumer);
  }

  /** Queues of this shard get their copies through the outbox too, because a queue keeps its messages in the order of their entries. */
  #sendNext(transaction: PreparedTransaction, isGone: (group: number) => boolean): void {
    const { staged, vhost, committedAt, movesFrom, mayBeRejected } = transaction;
    const { messages, now } = this.#store;
    const { index, ordinal, values } = staged;
    const [bytes, delay] = [values[0]!, values[1]! + values[2]! * wordValues];
    const route = decodeRoute(values.length - stagedHead, (i) => values[stagedHead + i]!)!;
    if (route.length === 0) return messages.postpone(dueTime(now, delay), index, ordinal, bytes, vhost);
    messages.tickets.extend(committedAt, index);
    const source = this.#store.openQueue(movesFrom);
    if (source !== undefined) {
      messages.retain(index, ordinal);
      return messages.letters.keep(movedFrom(source), index, ordinal, 'rejected', bytes);
    }
    const message = { index, ordinal, mark: messages.letters.relayedMark(letterVhostOf(vhost)), bytes };
    const targets = route.filter(([group]) => !isGone(group));
    // A kept message costs an outbox row for each queue, and only a rejection needs those rows. A message with one target is routed again if that queue was deleted.
    const uids = targets.flatMap(([, queues]) => queues);
    if (mayBeRejected || uids.length < 2 || uids.some((uid) => messages.kept.held.has(uid)))
      messages.kept.relay(message, targets, () => 'send');
    else messages.relayUnkept(message, targets);
  }

  captureReferences(sections: Sections): void {
    for (const { staged } of this.#transactions.values()) staged.captureReferences(sections);
  }

  capture(sections: Sections): void {
    sections.bytes.u32(this.#transactions.size);
    for (const transaction of this.#transactions.values()) {
      const { id, home, vhost, state, participants, committedAt, movesFrom, settlements, staged } = transaction;
      const { bytes } = sections;
      bytes.u8(Number(transaction.mayBeRejected));
      for (const value of [id.node, id.ticket, home, vhost, states.indexOf(state)]) bytes.u32(value);
      for (const value of [id.incarnation, committedAt, movesFrom]) bytes.u64(value);
      for (const value of [participants.length, ...participants]) bytes.u32(value);
      // Consumers that are gone have no effect any more.
      const rows = [...settlements].filter(([{ gone }]) => !gone);
      bytes.u32(rows.length);
      for (const [{ owner, number }, list] of rows) {
        for (const value of [owner.node, number, list.length]) bytes.u32(value);
        for (const { operation, isFailed, first, count } of list) {
          for (const value of [operation, Number(isFailed)]) bytes.u8(value);
          bytes.u64(first);
          bytes.u32(count);
        }
      }
      staged.capture(sections);
    }
  }

  /** Restores into an empty object, after the consumers. */
  *restore(reader: ByteReader): Steps {
    const { consumers, messages } = this.#store;
    for (let count = reader.u32(); count > 0; count--) {
      if (reader.isTired) yield;
      const mayBeRejected = reader.u8() === 1;
      const [node, ticket, home, vhost, state] = [reader.u32(), reader.u32(), reader.u32(), reader.u32(), reader.u32()];
      const [incarnation, committedAt, movesFrom] = [reader.u64(), reader.u64(), reader.u64()];
      const participants = Array.from({ length: reader.u32() }, () => reader.u32());
      const transaction = this.open({ node, incarnation, ticket }, home, vhost, participants);
      transaction.state = states[state]!;
      transaction.committedAt = committedAt;
      transaction.movesFrom = movesFrom;
      transaction.mayBeRejected = mayBeRejected;
      for (let rows = reader.u32(); rows > 0; rows--) {
        const consumer = consumers.owners.get(reader.u32())!.consumers.get(reader.u32())!;
        const list: PreparedSettlement[] = [];
        for (let left = reader.u32(); left > 0; left--) {
          if (reader.isTired) yield;
          const [operation, isFailed] = [reader.u8() as SettleOperation, reader.u8() === 1];
          list.push({ operation, isFailed, first: reader.u64(), count: reader.u32() });
        }
        transaction.settlements.set(consumer, list);
      }
      yield* transaction.staged.restore(reader, (index) => messages.live.add(index));
    }
  }
}
