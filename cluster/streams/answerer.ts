// Sends answers about streams to other nodes, in frames, only as fast as their lanes take them: entries use the same lanes.
//
// State owned: frames that wait, by node. They are bounded, because a node that gets no answer asks another one.

import type { FeedOptions } from '../options.ts';
import { answerHead } from './stream-wire.ts';

export interface AnswererContext {
  readonly limits: FeedOptions;
  send(node: number, pieces: readonly Buffer[]): boolean;
  /** Bytes waiting to be sent to this node. */
  bufferedBytes(node: number): number;
}

/** Frames that may wait for a node; later answers are `unavailable`. */
const framesMax = 1_024;

export class Answerer {
  readonly #context: AnswererContext;
  readonly #waiting = new Map<number, Buffer[][]>();

  constructor(context: AnswererContext) {
    this.#context = context;
  }

  /** Null: this node cannot tell. */
  answer(node: number, request: number, pieces: readonly Buffer[] | null): void {
    let frames = this.#waiting.get(node);
    if (frames === undefined) this.#waiting.set(node, (frames = []));
    if (pieces === null || frames.length >= framesMax) frames.push([answerHead(request, 0, 'unavailable')]);
    else frames.push(...this.#frames(request, pieces));
    this.#pump(node, frames);
  }

  #frames(request: number, pieces: readonly Buffer[]): Buffer[][] {
    const { frameBytes } = this.#context.limits;
    const bodies: Buffer[][] = [[]];
    let left = frameBytes;
    for (const piece of pieces)
      for (let at = 0; at < piece.length;) {
        if (left === 0) {
          bodies.push([]);
          left = frameBytes;
        }
        const part = piece.subarray(at, at + left);
        bodies[bodies.length - 1]!.push(part);
        left -= part.length;
        at += part.length;
      }
    const last = bodies.length - 1;
    return bodies.map((body, number) => [answerHead(request, number, number === last ? 'last' : 'more'), ...body]);
  }

  tick(): void {
    for (const [node, frames] of this.#waiting) this.#pump(node, frames);
  }

  peerDown(node: number): void {
    this.#waiting.delete(node);
  }

  #pump(node: number, frames: Buffer[][]): void {
    const { limits, send, bufferedBytes } = this.#context;
    let sent = 0;
    while (sent < frames.length && bufferedBytes(node) <= limits.answerBytesMax && send(node, frames[sent]!)) sent++;
    frames.splice(0, sent);
    if (frames.length === 0) this.#waiting.delete(node);
  }
}
