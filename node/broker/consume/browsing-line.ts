// Lets a few browsers of a process read at a time. Each read holds an entry of a log, and a process can have a million browsers.
//
// State owned: the number of running steps, and the steps that wait.

const runningMax = 8;

export class BrowsingLine {
  readonly #waiting = new Set<() => Promise<void>>();
  #running = 0;

  /** A step must not reject. It waits once, however often it enters. */
  enter(step: () => Promise<void>): void {
    this.#waiting.add(step);
    this.#advance();
  }

  leave(step: () => Promise<void>): void {
    this.#waiting.delete(step);
  }

  #advance(): void {
    for (const step of this.#waiting) {
      if (this.#running === runningMax) return;
      this.#waiting.delete(step);
      this.#running++;
      void step().then(() => {
        this.#running--;
        this.#advance();
      });
    }
  }
}
