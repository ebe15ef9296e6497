// Stops reading from another broker while there is no memory for its messages.
//
// A long pause would hide heartbeats, and RabbitMQ ends a connection that is not read for 30 seconds. So after a while it reads on, and skips the
// messages. They stay unacknowledged, and come again on the next connection, once all before them have gone. Memory is then set aside for them.
//
// State owned: the skipped messages, the source's part of the budget, and the size of the body that is arriving. Once that is admitted it is read to its end, or sources would wait for each other's memory.

import { partBytesMax, type Timer } from '../../../cluster/index.ts';
import { budgetLookMilliseconds } from '../budget.ts';
import type { Obstacle } from '../status.ts';
import type { BareRun } from '../work.ts';
import type { Deliveries } from './deliveries.ts';
import { Skipped } from './skipped.ts';

/** One source takes this part of `bridges.bytes.max` at most, and one more message. */
const ownShare = 1 / 16;

/** This part of the free memory is set aside for a source's skipped messages, so some is left for the next source. */
const promisedShare = 1 / 8;

/** A pause lasts this part of `bridges.remote.timeout.milliseconds` at most. */
const pauseShare = 1 / 3;

/** The largest prefetch of AMQP. Only a broker that ignores it sends more. */
const notesMax = 0xffff;

const crowded: Obstacle = {
  state: 'blocked',
  reason: 'other messages from other brokers take the memory for its next one',
  hint: 'pause the shovels that are held up, or raise bridges.bytes.max',
};

export class Inflow {
  isPaused = false;
  /** This connection has brought a message that was not kept, so no later one may be. */
  hasSkipped = false;
  readonly #run: BareRun;
  readonly #intake: () => Deliveries;
  readonly #changed: () => void;
  #skipped = new Skipped();
  /** The messages that this connection has skipped. */
  #skips = 0;
  #promisedBytes = 0;
  /** The body of the first message, if the reserve has admitted it. */
  #reservedBytes = 0;
  #arrivingBytes = 0;
  #isAdmitted = false;
  #fullSince: number | null = null;
  #idleSince: number | null = null;
  #isOverdue = false;
  #isLeaving = false;
  #timer: Timer | null = null;
  #isOver = false;

  constructor(run: BareRun, intake: () => Deliveries, changed: () => void) {
    this.#run = run;
    this.#intake = intake;
    this.#changed = changed;
  }

  get obstacle(): Obstacle | null {
    return (this.isPaused || (this.hasSkipped && !this.#hasRoomForOne)) && this.#intake().pending.length === 0
      ? crowded
      : null;
  }

  /** The largest prefetch for a new consumer. */
  get fit(): number {
    const { pending, old } = this.#intake();
    return this.hasSkipped ? 1 : Math.max(1, this.#skipped.fit - (pending.length - old));
  }

  /** A connection gets its first consumer. */
  begin(): void {
    if (this.#skipped.isEmpty) return;
    const bytes = Math.floor(promisedShare * this.#run.budget.incoming.freeBytes);
    this.#skipped.plan(Math.max(partBytesMax, bytes));
    this.#promisedBytes = this.#intake().bytes + bytes;
    this.review();
  }

  /** A body of this size comes next. Returns whether it is kept. */
  expect(bodyBytes: number): boolean {
    if (this.#isOverdue || this.hasSkipped) this.#skip();
    const isKept = bodyBytes <= this.#run.node.options.messageBytesMax && !this.#isOver && !this.hasSkipped;
    this.#arrivingBytes = isKept ? bodyBytes : 0;
    this.#isAdmitted = false;
    return isKept;
  }

  arrived(): void {
    this.#arrivingBytes = 0;
    this.#isAdmitted = false;
  }

  /** The message that has arrived would have taken these bytes. */
  skipped(bytes: number): void {
    const { pending, old } = this.#intake();
    // These come again too, if the connection is lost before they are settled.
    if (this.#skips === 0)
      for (const [index, kept] of pending.slice(old).entries()) this.#skipped.note(index, kept.bytes);
    if (this.#skips < notesMax) this.#skipped.note(pending.length - old + this.#skips++, bytes);
  }

  /** `count`: those of the settled messages that this connection has brought. */
  settled(count: number): void {
    this.#skipped.settled(count);
    this.#reservedBytes = 0;
    this.#idleSince = null;
    this.review();
  }

  /** The connection has ended, and the intake knows it. */
  lost(): void {
    this.hasSkipped = this.#isLeaving = false;
    this.#skips = this.#promisedBytes = 0;
    this.#idleSince = null;
    this.arrived();
    this.review();
  }

  /** Messages have come or gone. */
  review(): void {
    const { node, session, after } = this.#run;
    if (this.#isOver || !session.isOpen) return;
    const [{ connection }, wasPaused] = [this.#intake(), this.isPaused];
    const [isFull, now] = [!this.#admit() && connection !== null, node.clock.now()];
    this.#fullSince = isFull ? (this.#fullSince ?? now) : null;
    this.#isOverdue = now - (this.#fullSince ?? now) >= this.#pauseMilliseconds;
    if (this.#isOverdue && this.#arrivingBytes > 0) this.#skip();
    this.isPaused = isFull && !this.#isOverdue && !this.hasSkipped;
    connection?.pause(this.isPaused);
    this.#timer?.cancel();
    const isWatching = isFull || this.hasSkipped || (connection !== null && !this.#skipped.isEmpty);
    this.#timer = isWatching ? after(budgetLookMilliseconds, () => this.#look()) : null;
    if (this.isPaused !== wasPaused) this.#changed();
  }

  /** No further body is kept. */
  end(): void {
    this.#isOver = true;
    this.#timer?.cancel();
  }

  get #hasRoomForOne(): boolean {
    return this.#run.budget.incoming.hasRoom || this.#run.budget.reserve.hasRoom;
  }

  get #pauseMilliseconds(): number {
    return pauseShare * this.#run.node.options.remoteMilliseconds;
  }

  /** Tells the budget what the source holds. Returns whether it may read on. */
  #admit(): boolean {
    const { node, budget, session } = this.#run;
    const { bytes } = this.#intake();
    if (this.hasSkipped || this.#skipped.isEmpty) this.#promisedBytes = 0;
    const hasRoom =
      bytes + this.#arrivingBytes <= Math.max(partBytesMax, this.#promisedBytes) ||
      (budget.incoming.hasRoom && bytes < ownShare * node.options.bytesMax);
    if (this.#arrivingBytes > 0 && !this.#isAdmitted) {
      const takesReserve = !hasRoom && bytes === 0 && budget.reserve.hasRoom;
      if (takesReserve) this.#reservedBytes = this.#arrivingBytes;
      this.#isAdmitted = hasRoom || takesReserve;
    }
    const held = bytes + (this.#isAdmitted ? this.#arrivingBytes : 0);
    this.#reservedBytes = Math.min(this.#reservedBytes, held);
    budget.reserve.hold(session, this.#reservedBytes);
    budget.incoming.hold(session, Math.max(held - this.#reservedBytes, this.#promisedBytes));
    return hasRoom || this.#isAdmitted;
  }

  #skip(): void {
    this.hasSkipped = true;
    this.#arrivingBytes = 0;
    this.#intake().connection?.dropBody();
  }

  #look(): void {
    const [{ connection, pending }, now] = [this.#intake(), this.#run.node.clock.now()];
    const isIdle = !this.hasSkipped && pending.length + this.#arrivingBytes === 0;
    this.#idleSince = isIdle ? (this.#idleSince ?? now) : null;
    // The skipped messages have expired, or gone to other consumers.
    if (now - (this.#idleSince ?? now) >= this.#pauseMilliseconds) this.#skipped = new Skipped();
    this.review();
    if (!this.hasSkipped || this.#isLeaving || pending.length > 0 || !this.#hasRoomForOne) return;
    this.#isLeaving = true;
    connection?.close();
  }
}
