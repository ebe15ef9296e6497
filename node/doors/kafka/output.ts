// Answers that wait for the socket until the end of the turn. PURE.

import type { Output } from '../listener/protocol.ts';

export class AnswerOutput implements Output {
  room = Number.POSITIVE_INFINITY;
  bytes = 0;
  readonly deliveryBytes = 0;
  #pieces: Buffer[] = [];
  #whenSent: (() => void)[] = [];

  get hasRoom(): boolean {
    return this.bytes < this.room;
  }
  /** `whenSent`: tasks for the time when the socket has sent these pieces. */
  add(pieces: readonly Buffer[], whenSent: readonly (() => void)[]): void {
    for (const task of whenSent) this.#whenSent.push(task);
    for (const piece of pieces) {
      this.#pieces.push(piece);
      this.bytes += piece.length;
    }
  }
  take(): Buffer[] {
    const taken = this.#pieces;
    this.#pieces = [];
    this.bytes = 0;
    return taken;
  }
  takeWhenSent(): (() => void) | undefined {
    if (this.#whenSent.length === 0) return undefined;
    const tasks = this.#whenSent.splice(0);
    return () => {
      for (const task of tasks) task();
    };
  }
  release(): void {}
}
