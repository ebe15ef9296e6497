// Measures the load on this node's replicas: mostly small entries, whose senders wait for milliseconds, or mostly large ones, which are parts of
// large bodies. If both occur, the large ones pause in between, because small ones wait for the same processors and disks, here and on other nodes.
// Publishers of small messages count even if they publish seldom: fewer large batches are in flight then.
//
// PURE. State owned: entries applied since the last tick, and the remaining ticks in which small ones count. Invariant: with large bodies
// alone the node is never busy, although each body comes with a small acknowledgement.

/** Half the size of a part of a large body. */
const largeBytesMin = 128 * 1024;
/** A body of one part comes with its publish, its settlement and perhaps a credit. */
const smallPerLarge = 3;
/** Ticks for which the node stays busy, because some work comes in bursts. */
const lastingTicks = 4;
/** Ticks after a small message in which its publisher may publish another one: 10 s with the default length of a tick. */
const smallMessageTicks = 200;

export class Traffic {
  #small = 0;
  #large = 0;
  #ticksLeft = 0;
  #smallMessageTicksLeft = 0;

  /** True if more small entries are applied than those that come with large ones. */
  get isBusy(): boolean {
    return this.#ticksLeft > 0;
  }

  /** True if a small message was published lately, through any node. */
  get hasSmallMessages(): boolean {
    return this.#smallMessageTicksLeft > 0;
  }

  /** An entry of any group was applied. */
  applied(bytes: number, hasSmallMessage: boolean): void {
    if (hasSmallMessage) this.#smallMessageTicksLeft = smallMessageTicks;
    if (bytes < largeBytesMin) this.#small++;
    else this.#large++;
  }

  tick(): void {
    if (this.#smallMessageTicksLeft > 0) this.#smallMessageTicksLeft--;
    if (this.#small > smallPerLarge * this.#large) this.#ticksLeft = lastingTicks;
    else if (this.#ticksLeft > 0) this.#ticksLeft--;
    this.#small = this.#large = 0;
  }
}
