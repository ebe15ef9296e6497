// Holds a connection's operations while this node may not rely on its metadata, a disk alarm stops its publishes, or selectors have used up the turn.
//
//   open → shut, by a chunk of bytes that came while there was no lease, or by such a publish → opened again: what waited is done, in order
//
// The gate checks the lease when bytes arrive, before they are parsed, and not when their messages are routed. The client sent these bytes before
// that moment. So no declaration that was answered later can precede them, however long this process is then suspended.
//
// State owned: the held operations. They are bounded because the socket is not read meanwhile: the rest of one chunk, and what channels had waiting
// behind replies. Publishes without confirms outlive their connection here, as they would have if they had been routed at once,
// unless an alarm holds them.

/** One operation, with copies of everything it needs. */
export interface Held {
  run(): void;
  /** The operation has waited too long. Returns true if it was answered and needs no run. */
  refuse(): boolean;
}

export class Gate {
  /** True while publishes must wait. A plain field, because every publish reads it. */
  isShut = false;
  /** What has waited is being done. No alarm may stop it: acknowledgements do not wait for the lease, and may have overtaken it. */
  isOpening = false;
  #held: Held[] = [];

  get isEmpty(): boolean {
    return this.#held.length === 0;
  }

  hold(operation: Held): void {
    this.#held.push(operation);
  }

  /** Operations requested from now on run at once: none of the same client can still be held here. */
  open(): void {
    if (this.isOpening) return;
    this.isShut = false;
    const held = this.#held;
    let done = 0;
    this.#held = [];
    this.isOpening = true;
    try {
      while (done < held.length && !this.isShut) held[done++]!.run();
    } finally {
      this.isOpening = false;
      // The operation that has shut the gate is held again, and stays the first.
      this.#held = this.#held.concat(held.slice(done));
    }
  }

  refuse(): void {
    const held = this.#held;
    this.#held = [];
    const kept = held.filter((operation) => !operation.refuse());
    // An answer may have closed the connection; no new operation follows the ones kept.
    this.#held = [...kept, ...this.#held];
  }

  clear(): void {
    this.#held = [];
  }
}
