// Declarations whose queue may be about to be deleted. Each waits for the decision, then creates a new queue or uses the old one.
//
// A queue is deleted in steps: its shard seals it, or its owner's connection ends, or its node is fenced; then the metadata removes it. A client that
// was told of the first step may declare the queue again, at any node, before the last one.
//
// State owned: the waiting declarations, and one timer while there are any. Only this node's metadata decides that a queue is deleted; the state of
// other nodes only determines how long to wait.

import type { Clock, Cluster, ConnectionId, QueueRecord } from '../../../cluster/index.ts';

/** `late`: no decision within the longest wait. */
export type Decision = 'gone' | 'stays' | 'late';

export interface RemovalsContext {
  readonly cluster: Pick<Cluster, 'node' | 'metadata' | 'isInDoubt' | 'hasDoubts'>;
  readonly clock: Clock;
  /** Longest wait for a decision, in milliseconds. */
  readonly removalMilliseconds: number;
  /** Wait for the end of a connection to another living node, in milliseconds: its client may know of that end already. */
  readonly lockedMilliseconds: number;
  /** Whether a connection to this node is open. */
  isConnected(id: ConnectionId): boolean;
}

interface Waiting {
  readonly queue: QueueRecord;
  readonly isSealed: boolean;
  readonly until: number;
  /** Time since which the owner's node is known to live; null: it may be dead. */
  livesSince: number | null;
  readonly done: (decision: Decision) => void;
}

const lookMilliseconds = 10;

export class Removals {
  readonly #context: RemovalsContext;
  #waiting: Waiting[] = [];

  constructor(context: RemovalsContext) {
    this.#context = context;
  }

  /** Whether the queue is in the memory of a node that may have died, or is about to stop. */
  isInDoubt({ home }: QueueRecord): boolean {
    return home !== null && this.#context.cluster.isInDoubt(home);
  }

  /** Whether the queue is deleted already, or may be deleted with its node. */
  isGoing(queue: QueueRecord): boolean {
    return this.isInDoubt(queue) || this.#context.cluster.metadata.queueByUid(queue.uid) === undefined;
  }

  /**
   * A queue that is deleted with its last consumer may lose a consumer whose node may be dead. Calls `done` when the state of all nodes is clear, or
   * after a moment: the queue may have consumers on other nodes.
   */
  whenConsumersDecided(done: () => void): void {
    this.#waitWhile(() => this.#context.cluster.hasDoubts, done);
  }

  /** The queue's shard does not know it, so it was probably deleted. Calls `done` when this node's metadata agrees, or after a moment. */
  whenMissing({ uid }: QueueRecord, done: () => void): void {
    this.#waitWhile(() => this.#context.cluster.metadata.queueByUid(uid) !== undefined, done);
  }

  #waitWhile(isUndecided: () => boolean, done: () => void): void {
    const { clock, lockedMilliseconds } = this.#context;
    const until = clock.now() + lockedMilliseconds;
    const look = () => {
      if (isUndecided() && clock.now() < until) clock.after(lookMilliseconds, look);
      else done();
    };
    look();
  }

  /** Waits until it is decided whether a queue goes. `isSealed`: its shard has sealed the queue. `done` may run before this returns. */
  when(queue: QueueRecord, isSealed: boolean, done: (decision: Decision) => void): void {
    const until = this.#context.clock.now() + this.#context.removalMilliseconds;
    const waiting = { queue, isSealed, until, livesSince: null, done };
    const decision = this.#decide(waiting);
    if (decision !== null) return done(decision);
    if (this.#waiting.push(waiting) === 1) this.#scheduleCheck();
  }

  #scheduleCheck(): void {
    this.#context.clock.after(lookMilliseconds, () => {
      const waiting = this.#waiting;
      this.#waiting = [];
      for (const one of waiting) {
        const decision = this.#decide(one);
        if (decision === null) this.#waiting.push(one);
        else one.done(decision);
      }
      if (this.#waiting.length > 0) this.#scheduleCheck();
    });
  }

  #decide(waiting: Waiting): Decision | null {
    const { cluster, clock, lockedMilliseconds, isConnected } = this.#context;
    const { queue, isSealed, until } = waiting;
    const now = clock.now();
    if (cluster.metadata.queueByUid(queue.uid) === undefined) return 'gone';
    if (now >= until) return 'late';
    if (isSealed) return null;
    const { exclusive } = queue;
    if (this.isInDoubt(queue)) {
      waiting.livesSince = null;
      return null;
    }
    if (exclusive === null) return 'stays';
    if (exclusive.node === cluster.node) return isConnected(exclusive) ? 'stays' : null;
    waiting.livesSince ??= now;
    return now - waiting.livesSince >= lockedMilliseconds ? 'stays' : null;
  }
}
