// Answers that wait for the socket until the end of the turn. PURE.

import type { Output } from '../listener/protocol.ts';

export class AnswerOutput implements Output {
  room = Number.POSITIVE_INFINITY;
  bytes = 0;
  readonly deliveryBytes = 0;
  #pieces: Buffer[] = [];

  get hasRoom(): boolean {
    return this.bytes < this.room;
  }
  add(pieces: readonly Buffer[]): void {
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
  release(): void {}
}
