// Limits how fast learners get the entries that they lack, so that publishers keep most of the disk and the network.
//
// A learner may get as many bytes as its group writes, and a share of a fixed number per second on top: so it catches up at any write rate. All learners
// that are being sent something share that number, because their groups share the disk and the network of this node. Senders call `run`;
// what exceeds the limit waits for a later tick, in order. A large piece is sent as soon as anything is allowed, and its excess delays the next ones.
//
// State owned: for each learner of a group, the bytes that it may get now, and the waiting sends. Other nodes are never limited.

export interface PaceContext {
  /** Bytes per second for all learners together, on top of the bytes that their groups write. */
  readonly bytesPerSecond: number;
  readonly tickMilliseconds: number;
  /** All bytes that this node has written for a group; never decreases. */
  writtenBytes(group: number): number;
}

interface Learner {
  readonly group: number;
  allowance: number;
  written: number;
  /** The learner was sent something since the last tick. */
  isBusy: boolean;
  /** A send is running: sends that it causes wait behind it. */
  isSending: boolean;
  /** Sends that wait for the pace, in order. Each function sends one message and returns its number of bytes. */
  readonly waiting: (() => number)[];
}

export class Pace {
  readonly #context: PaceContext;
  readonly #learners = new Map<string, Learner>();

  constructor(context: PaceContext) {
    this.#context = context;
  }

  /** Sets the complete list of this group's learners. */
  set(group: number, nodes: readonly number[]): void {
    for (const [key, learner] of this.#learners) {
      if (learner.group !== group || nodes.some((node) => keyOf(group, node) === key)) continue;
      this.#learners.delete(key);
      for (const send of learner.waiting) send();
    }
    for (const node of nodes) {
      const key = keyOf(group, node);
      if (this.#learners.has(key)) continue;
      const written = this.#context.writtenBytes(group);
      this.#learners.set(key, {
        group,
        allowance: this.#perTick,
        written,
        isBusy: false,
        isSending: false,
        waiting: [],
      });
    }
  }

  isPaced(group: number, node: number): boolean {
    return this.#learners.size > 0 && this.#learners.has(keyOf(group, node));
  }

  /** Runs `send` now, or when the learner may get more. `send` returns its number of bytes. */
  run(group: number, node: number, send: () => number): void {
    const learner = this.#learners.get(keyOf(group, node));
    if (learner === undefined) {
      send();
      return;
    }
    learner.waiting.push(send);
    sendWaiting(learner);
  }

  /** Counts bytes that were sent without `run`. */
  spent(group: number, node: number, bytes: number): void {
    const learner = this.#learners.get(keyOf(group, node));
    if (learner === undefined) return;
    learner.allowance -= bytes;
    learner.isBusy = true;
  }

  tick(): void {
    let busy = 0;
    for (const { isBusy, waiting } of this.#learners.values()) if (isBusy || waiting.length > 0) busy++;
    const share = this.#perTick / Math.max(1, busy);
    for (const learner of this.#learners.values()) {
      learner.isBusy = false;
      const written = this.#context.writtenBytes(learner.group);
      const more = share + Math.max(0, written - learner.written);
      learner.written = written;
      // Unused allowance is not saved up, so an idle time causes no burst.
      learner.allowance = Math.min(learner.allowance + more, more);
      sendWaiting(learner);
    }
  }

  get #perTick(): number {
    const { bytesPerSecond, tickMilliseconds } = this.#context;
    return (bytesPerSecond * tickMilliseconds) / 1000;
  }
}

/** Runs waiting sends in order, as far as the allowance goes. */
function sendWaiting(learner: Learner): void {
  if (learner.isSending) return;
  learner.isSending = true;
  while (learner.allowance > 0) {
    const send = learner.waiting.shift();
    if (send === undefined) break;
    const bytes = send();
    learner.allowance -= bytes;
    learner.isBusy = true;
  }
  learner.isSending = false;
}

const keyOf = (group: number, node: number): string => `${group}/${node}`;
