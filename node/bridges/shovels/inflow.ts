// Stops reading from another broker while there is no memory for its messages.
//
// State owned: the size of the body that is arriving. Once that is admitted it is read to its end, or sources would wait for each other's memory.

import { partBytesMax, type Timer } from '../../../cluster/index.ts';
import { budgetLookMilliseconds } from '../budget.ts';
import type { Obstacle } from '../status.ts';
import type { BareRun } from '../work.ts';
import type { Deliveries } from './deliveries.ts';

/** One source takes this part of `bridges.bytes.max` at most, and one more message. */
const ownShare = 1 / 16;

const crowded: Obstacle = {
  state: 'blocked',
  reason: 'other messages from other brokers take the memory for its next one',
  hint: 'pause the shovels that are held up, or raise bridges.bytes.max',
};

export class Inflow {
  isPaused = false;
  readonly #run: BareRun;
  readonly #intake: () => Deliveries;
  readonly #changed: () => void;
  #arrivingBytes = 0;
  #isAdmitted = false;
  #timer: Timer | null = null;
  #isOver = false;

  constructor(run: BareRun, intake: () => Deliveries, changed: () => void) {
    this.#run = run;
    this.#intake = intake;
    this.#changed = changed;
  }

  get obstacle(): Obstacle | null {
    return this.isPaused && this.#intake().pending.length === 0 ? crowded : null;
  }

  /** A body of this size comes next; 0: none. Returns whether it is kept. */
  expect(bodyBytes: number): boolean {
    const isKept = bodyBytes <= this.#run.node.options.messageBytesMax && !this.#isOver;
    this.#arrivingBytes = isKept ? bodyBytes : 0;
    this.#isAdmitted = false;
    return isKept;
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
    this.isPaused = !hasRoom && !this.#isAdmitted && connection !== null;
    connection?.pause(this.isPaused);
    this.#timer?.cancel();
    this.#timer = this.isPaused ? after(budgetLookMilliseconds, () => this.review()) : null;
    if (this.isPaused !== wasPaused) this.#changed();
  }

  /** No further body is kept. */
  end(): void {
    this.#isOver = true;
    this.#timer?.cancel();
  }
}
