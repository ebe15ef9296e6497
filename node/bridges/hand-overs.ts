// Lets the runner of a stream wait until the one on its former leader has ended. Otherwise a repeat could end after later records, in each drain.
// A process that does not answer holds up nobody.
//
// State owned: the runners that wait. Invariant: only a question that was asked after a runner began to wait lets it go on.

import type { Timer } from '../../cluster/index.ts';
import type { BridgeNode } from './ports.ts';

const question = 'working bridges';

interface Waiting {
  readonly id: string;
  readonly go: () => void;
}

export class HandOvers {
  readonly #node: BridgeNode;
  readonly #waiting = new Set<Waiting>();
  #isAsking = false;

  /** `inUse`: returns the ids of the bridges that work in this process. */
  constructor(node: BridgeNode, inUse: () => readonly string[]) {
    this.#node = node;
    node.cluster.answer(question, inUse);
  }

  wait(id: string, go: () => void): Timer {
    const waiting = { id, go };
    this.#waiting.add(waiting);
    this.#askAfter(0);
    return { cancel: () => void this.#waiting.delete(waiting) };
  }

  #askAfter(milliseconds: number): void {
    const { clock, bulkhead, options } = this.#node;
    if (this.#isAsking || this.#waiting.size === 0) return;
    this.#isAsking = true;
    clock.after(milliseconds, async () => {
      await this.#ask().catch((error) => bulkhead.caught('bridges', error));
      this.#isAsking = false;
      this.#askAfter(options.reviewMilliseconds);
    });
  }

  async #ask(): Promise<void> {
    const { cluster, options } = this.#node;
    const asking = [...this.#waiting];
    const members = Array.from(cluster.metadata.members(), ({ node }) => node);
    const nodes = members.filter((node) => node !== cluster.node && cluster.isUp(node));
    const { answers } = await cluster.ask(question, null, { nodes, milliseconds: options.handOverMilliseconds });
    const busy = new Set(answers.flatMap(({ value }) => value as string[]));
    for (const waiting of asking) if (!busy.has(waiting.id) && this.#waiting.delete(waiting)) waiting.go();
  }
}
