// Sends copies of messages to the processes with subscribers, and reports when all copies have arrived. PURE.
//
// A copy for a process that has ended counts as arrived, because the subscribers of that process are disconnected.

import type { NewMessage } from '../machine/batch-builder.ts';
import type { Pipe } from './pipe.ts';
import type { ConfirmTarget, Source } from './pipe-types.ts';

export class Broadcast implements ConfirmTarget {
  readonly acceptsEnd = true;
  #sent = 0;
  #answered = 0;
  #isComplete = true;
  #done: ((isComplete: boolean) => void) | null = null;

  send(pipe: Pipe, source: Source, queues: readonly number[], message: NewMessage): void {
    if (pipe.isStalled) this.#isComplete = false;
    else pipe.broadcast(source, queues, message, this, ++this.#sent);
  }

  /** Call this once, after the last `send`. `done` may be called before this returns. `isComplete` is false if the fate of a copy is unknown. */
  whenArrived(done: (isComplete: boolean) => void): void {
    if (this.#answered === this.#sent) done(this.#isComplete);
    else this.#done = done;
  }

  confirmed(first: number, last: number, ok: boolean): void {
    this.#answered += last - first + 1;
    this.#isComplete &&= ok;
    if (this.#answered === this.#sent) this.#done?.(this.#isComplete);
  }

  /** The queue was deleted, which happens only without subscribers. */
  unroutable(): void {}
}
