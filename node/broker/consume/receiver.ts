// Receives messages of one queue for a time, for all requests of this node with the same count and time. To the queue's shard it is one consumer (a
// *receiver*, `cluster/machine/queue/receivers.ts`), which it grants as many receives as there are waiting requests.
//
//   request → waiting ──► got: the messages that came with one entry ──► read ──► answered with handles
//                 └─► answered with none: its wait is over, or its client hung up
//
// A receive that was granted for a request without an answer stays granted for the next one, so that clients that ask again and again write no
// entry each time. If messages come and no request waits, they return at once, as if never delivered, and the shard is granted less.
//
// State owned: the waiting requests, and those whose messages are being read. Invariants: each request is answered once, unless it gives up; each
// message is given to one request, or released.

import { type NewLease, type QueueRecord, ResultCode, SettleOperation, type Timer } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { bodyBytesOf, storedBytesOf } from '../../message/stored.ts';
import type { LeasedMessage, ReceiveRequest, Reply } from '../api.ts';
import type { BrokerContext } from '../context.ts';
import { shownMessage } from '../hidden-headers.ts';
import { notReceived } from '../topology/stream-refusals.ts';
import { noQueue, unavailable } from '../topology/topology.ts';
import { writeHandle } from './handles.ts';
import { ReadingLine } from './reading-line.ts';

/** A message that the shard has leased, by its place in the log. */
interface ReceivedLease {
  readonly entryIndex: number;
  readonly ordinal: number;
  readonly redelivered: boolean;
  readonly failures: number;
  readonly receives: number;
}

/** One request for messages. */
export interface Receive {
  readonly bytesMax: number;
  readonly reply: Reply<readonly LeasedMessage[]>;
  /** The leased messages; empty while the request waits. */
  readonly leases: ReceivedLease[];
  readonly messages: LeasedMessage[];
  /** Number of leases whose messages were read. */
  read: number;
  /** Bytes of the bodies that were read. */
  bytes: number;
  /** Ends the request's wait for messages. */
  timer: Timer | null;
  /** True once the request was answered, or its client gave up. */
  isOver: boolean;
}

export const newReceive = (bytesMax: number, reply: Reply<readonly LeasedMessage[]>): Receive => ({
  bytesMax,
  reply,
  leases: [],
  messages: [],
  read: 0,
  bytes: 0,
  timer: null,
  isOver: false,
});

/** A receiver without requests ends after this time. */
const idleMilliseconds = 5_000;

export class Receiver {
  readonly number: number;
  readonly queue: QueueRecord;
  /** Ordinal of the next lease that this node has not heard of. */
  nextLease = 1;
  /** True once this receiver takes no more requests. */
  isEnding = false;
  /** The receiver does not end while one of these is open. */
  readonly clients = new Set<NonNullable<ReceiveRequest['client']>>();
  readonly #broker: BrokerContext;
  readonly #perReceive: number;
  readonly #leaseMilliseconds: number;
  readonly #flags: number;
  /** Called when the shard does not know the receiver any more. */
  readonly #ended: () => void;
  /** Ordinals up to here were granted. */
  #grantedTo = 0;
  #isBegun = false;
  #isAttached = false;
  /** Number of requests so far. */
  #requests = 0;
  /** True while the timer of `#watchIdle` is set. */
  #isIdling = false;
  #waiting: Receive[] = [];
  /** Requests that got messages in this turn. */
  #got: Receive[] = [];
  /** The last request in `#got` takes leases up to this ordinal. */
  #gotTo = 0;
  /** Messages of this turn that no request waited for. */
  #unwanted: ReceivedLease[] = [];
  readonly #line = new ReadingLine<Receive>((receive) => this.#read(receive));
  #isLineDue = false;

  constructor(
    broker: BrokerContext,
    queue: QueueRecord,
    perReceive: number,
    leaseMilliseconds: number,
    flags: number,
    ended: () => void,
  ) {
    this.number = broker.newConsumerNumber();
    this.queue = queue;
    this.#broker = broker;
    this.#perReceive = perReceive;
    this.#leaseMilliseconds = leaseMilliseconds;
    this.#flags = flags;
    this.#ended = ended;
  }

  /** Adds a request. `waitMilliseconds` 0: it gets only messages that are ready now. */
  add(receive: Receive, waitMilliseconds: number): void {
    this.#waiting.push(receive);
    this.#requests++;
    if (this.#isBegun) this.#grant();
    else this.#attach();
    const endWait = (isKnown: boolean) => {
      if (receive.isOver || receive.leases.length > 0) return;
      if (isKnown) return this.#answer(receive);
      this.#forget(receive);
      receive.isOver = true;
      receive.reply({ ok: false, error: unavailable(this.queue) });
    };
    if (waitMilliseconds === 0) this.#pipe.whenUpToDate(this, (result) => endWait(result !== null));
    else receive.timer = this.#broker.clock.after(waitMilliseconds, () => endWait(!this.#pipe.isStalled));
  }

  /** The client of a request has hung up. */
  giveUp(receive: Receive): void {
    if (receive.isOver) return;
    receive.isOver = true;
    this.#forget(receive);
    // Such a client gives up for a pause, in which a death of this node must not make a message fail.
    if (this.clients.size > 0 && !this.isEnding) this.#tellGrant();
    this.#release(receive.leases);
  }

  // -- what the broker brings -----------------------------------------------------------------------------------------------------

  /** The shard has leased a message: an entry's messages up to the end of a receive go to one request. */
  leased({ leaseOrdinal, entryIndex, ordinal, redelivered, deliveryCount, acquiredCount }: NewLease): void {
    const lease = { entryIndex, ordinal, redelivered, failures: deliveryCount, receives: acquiredCount + 1 };
    this.nextLease = leaseOrdinal + 1;
    const current = this.#got.at(-1);
    if (current !== undefined && leaseOrdinal <= this.#gotTo && !current.isOver) {
      current.leases.push(lease);
      return;
    }
    const next = this.#waiting.shift();
    if (next === undefined) {
      this.#unwanted.push(lease);
      return;
    }
    next.leases.push(lease);
    this.#got.push(next);
    this.#gotTo = this.#heard * this.#perReceive;
  }

  /** The messages of this turn are complete: reads them. */
  turnEnded(): void {
    const [got, unwanted] = [this.#got, this.#unwanted];
    this.#got = [];
    this.#unwanted = [];
    if (unwanted.length > 0) {
      // The grant is lowered first, or the shard would lease the returned messages to this receiver again.
      this.#tellGrant();
      this.#release(unwanted);
    } else this.#grant();
    if (this.clients.size > 0) this.#line.advance(got);
    else for (const receive of got) this.#read(receive);
    this.#watchIdle();
  }

  /** This node has missed events: receives that were granted may have ended unheard, or the queue is deleted. */
  reconciled(isKnown: boolean): void {
    if (!this.#isAttached || this.isEnding) return;
    if (!isKnown) return this.cancelled();
    this.#grantedTo += Math.max(1, this.#waiting.length) * this.#perReceive;
    this.#credit();
  }

  /** The queue was deleted. */
  cancelled(): void {
    this.isEnding = true;
    this.#fail(noQueue(this.queue.vhost, this.queue.name));
    this.#ended();
  }

  /** Drops all requests, because the node's sessions have ended. */
  abandon(): void {
    this.isEnding = true;
    for (const receive of [...this.#waiting, ...this.#got, ...this.#line.clear()]) {
      receive.timer?.cancel();
      receive.isOver = true;
    }
    this.#waiting = [];
    this.#got = [];
  }

  // -- the shard --------------------------------------------------------------------------------------------------------------------

  get #pipe() {
    return this.#broker.cluster.pipe(this.queue.shard);
  }

  /** Number of receives that have ended, as far as this node knows. */
  get #heard(): number {
    return Math.ceil((this.nextLease - 1) / this.#perReceive);
  }

  #attach(): void {
    const { queue, number: consumer } = this;
    this.#isBegun = true;
    this.#grantedTo = this.#perReceive;
    const terms = { unsettledMax: this.#perReceive, grantedTo: this.#grantedTo, priority: 0, tag: '' };
    const leaseMilliseconds = this.#leaseMilliseconds;
    const command = { consumer, queue: queue.uid, ...terms, flags: this.#flags, leaseMilliseconds };
    this.#pipe.consume(this, command, (result) => {
      if (result?.code === ResultCode.ok) {
        this.#isAttached = true;
        this.#grant();
        return;
      }
      this.isEnding = true;
      this.#fail(this.#attachError(result?.code ?? null));
      // The result may be unknown: if the shard attaches the receiver after all, it must end there too.
      this.#pipe.cancel(this, consumer, 0, () => this.#ended());
    });
  }

  #attachError(code: ResultCode | null): BrokerError {
    const { vhost, name } = this.queue;
    if (code === ResultCode.noQueue) return noQueue(vhost, name);
    if (code === ResultCode.refused) return notReceived(this.queue);
    if (code === ResultCode.exclusive)
      return new BrokerError('access-refused', `queue '${name}' in vhost '${vhost}' in exclusive use`);
    return unavailable(this.queue);
  }

  /** Grants a receive for each waiting request, unless enough are granted. */
  #grant(): void {
    if ((this.#heard + this.#waiting.length) * this.#perReceive > this.#grantedTo) this.#tellGrant();
  }

  /** Grants just as many receives as there are waiting requests. */
  #tellGrant(): void {
    // The shard does not know the receiver yet.
    if (!this.#isAttached) return;
    this.#grantedTo = (this.#heard + this.#waiting.length) * this.#perReceive;
    this.#credit();
  }

  #credit(): void {
    this.#pipe.credit(this.number, this.#perReceive, this.#grantedTo);
  }

  #release(leases: readonly ReceivedLease[]): void {
    const { uid: queue } = this.queue;
    for (const { entryIndex: index, ordinal, receives } of leases) {
      const terms = { flags: 0, operation: SettleOperation.release, milliseconds: 0 };
      this.#pipe.received(this, { ...terms, queue, index, ordinal, receives }, null);
    }
  }

  /** Ends the receiver if no request comes for a while. */
  #watchIdle(): void {
    if (this.#isIdling || this.isEnding || this.#waiting.length > 0) return;
    this.#isIdling = true;
    const before = this.#requests;
    this.#broker.clock.after(idleMilliseconds, () => {
      this.#isIdling = false;
      for (const client of this.clients) if (!client.isOpen) this.clients.delete(client);
      if (this.#waiting.length > 0 || this.isEnding) return;
      if (this.#requests > before || this.clients.size > 0) return this.#watchIdle();
      this.isEnding = true;
      // Messages that are leased until then arrive and return before the shard forgets the receiver.
      this.#tellGrant();
      this.#pipe.whenApplied(this, () => this.#pipe.cancel(this, this.number, 0, () => this.#ended()));
    });
  }

  // -- requests ---------------------------------------------------------------------------------------------------------------------

  #forget(receive: Receive): void {
    receive.timer?.cancel();
    const at = this.#waiting.indexOf(receive);
    if (at >= 0) this.#waiting.splice(at, 1);
    this.#watchIdle();
    if (this.#isLineDue || this.#line.isEmpty) return;
    this.#isLineDue = true;
    this.#broker.clock.soon(() => {
      this.#isLineDue = false;
      this.#line.advance();
    });
  }

  #fail(error: BrokerError): void {
    for (const receive of this.#waiting.splice(0)) {
      receive.timer?.cancel();
      receive.isOver = true;
      receive.reply({ ok: false, error });
    }
  }

  #answer(receive: Receive): void {
    receive.isOver = true;
    this.#forget(receive);
    receive.reply({ ok: true, value: receive.messages });
  }

  /** Reads the messages of a request, entry by entry, and answers it. */
  #read(receive: Receive): void {
    const { leases } = receive;
    for (let isAnswered = true; isAnswered;) {
      if (receive.isOver) return;
      const isFull = receive.bytes >= receive.bytesMax;
      if (isFull || receive.read === leases.length) {
        this.#release(leases.slice(receive.read));
        return this.#answer(receive);
      }
      const { entryIndex } = leases[receive.read]!;
      let end = receive.read + 1;
      while (end < leases.length && leases[end]!.entryIndex === entryIndex) end++;
      const ordinals = leases.slice(receive.read, end).map(({ ordinal }) => ordinal);
      let isInCall = true;
      isAnswered = false;
      this.#broker.cluster.readMessages(
        this.queue.shard,
        entryIndex,
        ordinals,
        () => !receive.isOver,
        (views) => {
          if (receive.isOver) return;
          for (const view of views) this.#take(receive, view);
          isAnswered = true;
          if (!isInCall) this.#read(receive);
        },
      );
      isInCall = false;
    }
  }

  get #tag(): number {
    return this.#broker.cluster.queueTag(this.queue.uid);
  }

  /** Adds a message that was read; null: it was deleted meanwhile. */
  #take(receive: Receive, view: Parameters<typeof shownMessage>[0] | null): void {
    if (receive.bytes >= receive.bytesMax) return;
    const { entryIndex: index, ordinal, redelivered, failures, receives } = receive.leases[receive.read++]!;
    if (view === null) return;
    const message = shownMessage(view);
    const handle = writeHandle({ queue: this.#tag, index, ordinal, receives });
    receive.bytes += this.clients.size > 0 ? storedBytesOf(message) : bodyBytesOf(message);
    receive.messages.push({ handle, place: { index, ordinal }, message, redelivered, failures, receives });
  }
}
