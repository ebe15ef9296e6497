// Limits the memory for unfinished messages of all connections: large messages that are still arriving, and open transactions.
//
//   above the limit ──► only one connection with a large message is read: it has the turn until its message is complete, then the next connection has it
//
// So large messages arrive one after another, and small ones are never delayed. A connection that has the turn and sends nothing would block all
// others, so it is closed.
//
// PURE. State owned: the bytes of all connections, the waiting connections, the one that has the turn. Invariants: below the limit no connection
// waits; above it one has the turn, if any needs it. The limit is exceeded at most by the bytes of that connection, and by `smallBytes` for each
// other one.

import type { Timer } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';

/** A connection with unfinished messages. */
export interface Sender {
  readonly heldBytes: number;
  /** False if the connection's socket is not read, for whatever reason. */
  readonly isRead: boolean;
  hold(isHeld: boolean): void;
  after(milliseconds: number, task: () => void): Timer;
  fail(error: BrokerError, method: 0): void;
}

/** Connections that hold fewer bytes never wait: that is one frame, in a buffer of up to twice its size. */
export const smallBytes = 256 * 1024;
/** While others wait, the connection whose turn it is must send `turnBytes` within this time, or it is closed. */
const turnMilliseconds = 5_000;
/** Bytes that a connection must send within `turnMilliseconds`. */
const turnBytes = 2 * 1024 * 1024;

export class Assembly {
  readonly #bytesMax: number;
  readonly #setting: string;
  #bytes = 0;
  #turn: Sender | null = null;
  readonly #waiting = new Set<Sender>();

  /** `setting`: where `bytesMax` comes from, for clients whose connection must end. */
  constructor(bytesMax: number, setting: string) {
    this.#bytesMax = bytesMax;
    this.#setting = setting;
  }

  /** A sender's `heldBytes` have changed by `change`. */
  changed(sender: Sender, change: number): void {
    this.#bytes += change;
    if (change > 0 && this.#bytes > this.#bytesMax) this.#restrain(sender);
    else if (change < 0 && (this.#turn !== null || this.#waiting.size > 0)) this.#relieve(sender);
  }

  /** True if connections wait for memory, and this one holds much of it. */
  isInTheWay(sender: Sender): boolean {
    return this.#waiting.size > 0 && sender.heldBytes > smallBytes;
  }

  #restrain(sender: Sender): void {
    if (sender.heldBytes <= smallBytes || sender === this.#turn || this.#waiting.has(sender)) return;
    if (this.#turn === null) return this.#give(sender);
    this.#waiting.add(sender);
    sender.hold(true);
  }

  #relieve(sender: Sender): void {
    if (sender.heldBytes <= smallBytes) {
      if (this.#turn === sender) this.#turn = null;
      if (this.#waiting.delete(sender)) sender.hold(false);
    }
    if (this.#bytes <= this.#bytesMax) {
      this.#turn = null;
      for (const waiting of this.#waiting) waiting.hold(false);
      this.#waiting.clear();
    } else if (this.#turn === null) {
      const [next] = this.#waiting;
      if (next === undefined) return;
      this.#waiting.delete(next);
      this.#give(next);
      next.hold(false);
    }
  }

  #give(sender: Sender): void {
    this.#turn = sender;
    this.#watch(sender, sender.heldBytes);
  }

  #watch(sender: Sender, bytesBefore: number): void {
    sender.after(turnMilliseconds, () => {
      if (this.#turn !== sender) return;
      const { heldBytes, isRead } = sender;
      if (!isRead || heldBytes - bytesBefore >= turnBytes || this.#waiting.size === 0)
        return this.#watch(sender, heldBytes);
      const text = `this connection sent a large message too slowly while other connections were waiting for memory: the node is buffering ${this.#bytes} bytes of incomplete messages, which exceeds ${this.#setting}`;
      sender.fail(new BrokerError('resource-error', text, 'connection'), 0);
    });
  }
}
