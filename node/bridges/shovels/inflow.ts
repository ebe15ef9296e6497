// Stops reading from another broker while there is no memory for its messages.
//
// A long pause would hide heartbeats, and RabbitMQ ends a connection that is not read for 30 seconds. So after a while it reads on, and skips the
// messages. They stay unacknowledged, and come again on the next connection, once all before them have gone.
//
// State owned: whether messages are skipped, and the size of the body that is arriving. Once that is admitted it is read to its end, or sources would wait for each other's memory.

import { partBytesMax, type Timer } from '../../../cluster/index.ts';
import { budgetLookMilliseconds } from '../budget.ts';
import type { Obstacle } from '../status.ts';
import type { BareRun } from '../work.ts';
import type { Caution } from './caution.ts';
import type { Deliveries } from './deliveries.ts';

/** One source takes this part of `bridges.bytes.max` at most, and one more message. */
const ownShare = 1 / 16;

/** A pause lasts this part of `bridges.remote.timeout.milliseconds` at most. */
const pauseShare = 1 / 3;

const crowded: Obstacle = {
  state: 'blocked',
  reason: 'other messages from other brokers take the memory for its next one',
  hint: 'pause the shovels that are held up, or raise bridges.bytes.max',
};

export class Inflow {
  isPaused = false;
  /** This connection has brought a message that was not kept, so no later one may be. */
  hasSkipped = false;
  readonly #caution: Caution;
  readonly #run: BareRun;
  readonly #intake: () => Deliveries;
  readonly #changed: () => void;
  #arrivingBytes = 0;
  #isAdmitted = false;
  #fullSince: number | null = null;
  #isOverdue = false;
  #isLeaving = false;
  #timer: Timer | null = null;
  #isOver = false;

  constructor(run: BareRun, caution: Caution, intake: () => Deliveries, changed: () => void) {
    this.#run = run;
    this.#caution = caution;
    this.#intake = intake;
    this.#changed = changed;
  }

  get obstacle(): Obstacle | null {
    return (this.isPaused || (this.hasSkipped && !this.#run.budget.incoming.hasRoom)) &&
      this.#intake().pending.length === 0
      ? crowded
      : null;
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

  /** The connection has ended, and the intake knows it. */
  lost(): void {
    this.hasSkipped = this.#isLeaving = false;
    this.arrived();
    this.review();
  }

  /** Messages have come or gone. */
  review(): void {
    const { node, budget, session, after } = this.#run;
    if (this.#isOver || !session.isOpen) return;
    const [{ bytes, connection }, wasPaused] = [this.#intake(), this.isPaused];
    const hasRoom =
      bytes + this.#arrivingBytes <= partBytesMax ||
      (budget.incoming.hasRoom && bytes < ownShare * node.options.bytesMax);
    this.#isAdmitted ||= this.#arrivingBytes > 0 && hasRoom;
    budget.incoming.hold(session, bytes + (this.#isAdmitted ? this.#arrivingBytes : 0));
    const [isFull, now] = [!hasRoom && !this.#isAdmitted && connection !== null, node.clock.now()];
    this.#fullSince = isFull ? (this.#fullSince ?? now) : null;
    this.#isOverdue = now - (this.#fullSince ?? now) >= pauseShare * node.options.remoteMilliseconds;
    if (this.#isOverdue && this.#arrivingBytes > 0) this.#skip();
    this.isPaused = isFull && !this.#isOverdue && !this.hasSkipped;
    connection?.pause(this.isPaused);
    this.#timer?.cancel();
    this.#timer = isFull || this.hasSkipped ? after(budgetLookMilliseconds, () => this.#look()) : null;
    if (this.isPaused !== wasPaused) this.#changed();
  }

  /** No further body is kept. */
  end(): void {
    this.#isOver = true;
    this.#timer?.cancel();
  }

  #skip(): void {
    const { connection, pending } = this.#intake();
    this.#caution.takeSingly(this.hasSkipped ? 1 : pending.length + 1);
    this.hasSkipped = true;
    this.#arrivingBytes = 0;
    connection?.dropBody();
  }

  #look(): void {
    const { connection, pending } = this.#intake();
    this.review();
    if (!this.hasSkipped || this.#isLeaving || pending.length > 0 || !this.#run.budget.incoming.hasRoom) return;
    this.#isLeaving = true;
    connection?.close();
  }
}
