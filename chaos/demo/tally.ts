// Tracks the demo's messages by number: sent, confirmed, received; and the time that clients waited. Pure: times are arguments.
//
// A message counts once in each sum, however often it is sent or received. Memory: only messages that are not confirmed or not received, and numbers
// that arrived before a smaller one. Invariant: a message is lost if it was confirmed and has not arrived; while the demo runs, only overdue ones
// count.

/** Shorter waits are not stalls. */
const stallMillisecondsMin = 100;
/** Stalls of several queues that end within this time of each other count as one, with the longest wait. */
const sameStallMilliseconds = 1000;
const overdueMilliseconds = 30_000;

export interface Stall {
  readonly milliseconds: number;
  readonly endedAt: number;
}

export class Tally {
  readonly queues: number;
  sent = 0;
  confirmed = 0;
  received = 0;
  /** Deliveries of messages that had arrived before. */
  repeated = 0;
  lastStall: Stall | null = null;
  longestStallMilliseconds = 0;
  /** By queue: when each unconfirmed message was first sent, oldest first. */
  readonly #waiting: readonly Map<number, number>[];
  /** By queue: the time of the last confirm. */
  readonly #confirmedAt: number[];
  /** Messages that are confirmed and not received, with the time of the confirm; oldest first. */
  readonly #awaited = new Map<number, number>();
  /** The lowest number of a message that has not been received. */
  #receivedBelow = 0;
  /** Received messages with higher numbers than `#receivedBelow`. */
  readonly #receivedAbove = new Set<number>();

  constructor(queues: number) {
    this.queues = queues;
    this.#waiting = Array.from({ length: queues }, () => new Map());
    this.#confirmedAt = new Array<number>(queues).fill(0);
  }

  queueOf(message: number): number {
    return message % this.queues;
  }

  /** Returns the number of the new message. */
  send(now: number): number {
    const message = this.sent++;
    this.#waiting[this.queueOf(message)]!.set(message, now);
    return message;
  }

  confirm(message: number, now: number): void {
    const queue = this.queueOf(message);
    const waited = this.#waitOf(queue, now);
    if (!this.#waiting[queue]!.delete(message)) throw new Error(`message ${message} was already confirmed`);
    this.#confirmedAt[queue] = now;
    this.confirmed++;
    if (!this.#isReceived(message)) this.#awaited.set(message, now);
    if (waited >= stallMillisecondsMin) this.#endStall(waited, now);
  }

  receive(message: number): void {
    if (this.#isReceived(message)) {
      this.repeated++;
      return;
    }
    this.received++;
    this.#awaited.delete(message);
    this.#receivedAbove.add(message);
    while (this.#receivedAbove.delete(this.#receivedBelow)) this.#receivedBelow++;
  }

  /** Returns the unconfirmed messages, oldest first in each queue. */
  unconfirmed(): number[] {
    return this.#waiting.flatMap((waiting) => [...waiting.keys()]);
  }

  get unconfirmedCount(): number {
    return this.#waiting.reduce((sum, { size }) => sum + size, 0);
  }

  get awaitedCount(): number {
    return this.#awaited.size;
  }

  /** Returns how long a client has been waiting for a confirm, and for a confirmed message. */
  confirmWait(now: number): number {
    return Math.max(...this.#waiting.map((_, queue) => this.#waitOf(queue, now)));
  }
  receiveWait(now: number): number {
    const [oldest] = this.#awaited.values();
    return oldest === undefined ? 0 : now - oldest;
  }

  overdue(now: number): number {
    let count = 0;
    for (const confirmedAt of this.#awaited.values()) {
      if (now - confirmedAt < overdueMilliseconds) break;
      count++;
    }
    return count;
  }

  #waitOf(queue: number, now: number): number {
    const [oldest] = this.#waiting[queue]!.values();
    return oldest === undefined ? 0 : now - Math.max(oldest, this.#confirmedAt[queue]!);
  }

  #endStall(milliseconds: number, now: number): void {
    const last = this.lastStall;
    const isSame = last !== null && now - last.endedAt < sameStallMilliseconds;
    this.lastStall = { milliseconds: isSame ? Math.max(milliseconds, last.milliseconds) : milliseconds, endedAt: now };
    this.longestStallMilliseconds = Math.max(this.longestStallMilliseconds, milliseconds);
  }

  #isReceived(message: number): boolean {
    return message < this.#receivedBelow || this.#receivedAbove.has(message);
  }
}
