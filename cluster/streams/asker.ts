// Asks other nodes about streams, and gathers their answers.
//
// State owned: pending questions. A question without an answer in time goes to the next node with a replica, unless it is for one node alone. Each is answered once: with
// null if a node cannot tell, or if nobody wants the answer any more.

import type { FeedOptions } from '../options.ts';
import { decodeAnswer, encodeQuestion, type StreamQuestion } from './stream-wire.ts';

export interface AskerContext {
  readonly limits: FeedOptions;
  now(): number;
  /** Reachable nodes with a replica of the group, the preferred one first; never this node. */
  sources(group: number): readonly number[];
  send(node: number, frame: Buffer): boolean;
}

interface Pending {
  readonly group: number;
  readonly question: StreamQuestion;
  readonly done: (answer: Buffer | null) => void;
  readonly isWanted: () => boolean;
  /** A part of the answer has arrived. */
  readonly progressed?: (() => void) | undefined;
  /** Only this node is asked, once; 0: any. */
  readonly only: number;
  readonly milliseconds: number;
  asked: number;
  source: number;
  until: number;
  pieces: Buffer[];
}

export class Asker {
  readonly #context: AskerContext;
  readonly #pending = new Map<number, Pending>();
  #last = 0;

  constructor(context: AskerContext) {
    this.#context = context;
  }

  /**
   * Asks one node after the other until one can tell, or `isWanted` returns false. `milliseconds`: how long a node may take. Returns a function that gives the
   * question up.
   */
  ask(
    group: number,
    question: StreamQuestion,
    isWanted: () => boolean,
    done: (answer: Buffer) => void,
    milliseconds = this.#context.limits.queryMilliseconds,
  ): () => void {
    let isOver = false;
    const answered = (answer: Buffer | null) => {
      if (answer !== null && !isOver) done(answer);
    };
    const isOpen = () => !isOver && isWanted();
    const empty = { asked: 0, source: 0, until: 0, pieces: [] };
    this.#send({ group, question, done: answered, isWanted: isOpen, only: 0, milliseconds, ...empty });
    return () => {
      isOver = true;
    };
  }

  /** Asks one node. Null: it cannot tell, or does not answer in time. With `patience` it has time for as long as the answer is wanted. */
  askNode(
    only: number,
    group: number,
    question: StreamQuestion,
    patience?: Pick<Pending, 'isWanted' | 'progressed'>,
  ): Promise<Buffer | null> {
    const milliseconds = patience === undefined ? this.#context.limits.queryMilliseconds : Number.POSITIVE_INFINITY;
    return new Promise((done) => {
      const empty = { asked: 0, source: 0, until: 0, pieces: [] };
      this.#send({ group, question, done, isWanted: () => true, ...patience, only, milliseconds, ...empty });
    });
  }

  /** False if the frame is malformed. */
  answer(from: number, frame: Buffer): boolean {
    const answer = decodeAnswer(frame);
    if (answer === null) return false;
    const { request, number, state, bytes } = answer;
    const pending = this.#pending.get(request);
    if (pending === undefined || pending.source !== from) return true;
    if (state === 'unavailable' || number !== pending.pieces.length) {
      pending.until = 0;
      return true;
    }
    pending.pieces.push(bytes);
    if (state === 'more') {
      pending.until = this.#context.now() + pending.milliseconds;
      pending.progressed?.();
      return true;
    }
    this.#pending.delete(request);
    pending.done(pending.pieces.length === 1 ? bytes : Buffer.concat(pending.pieces));
    return true;
  }

  peerDown(node: number): void {
    for (const pending of this.#pending.values()) if (pending.source === node) pending.until = 0;
  }

  /** Asks other nodes what was not answered in time. */
  tick(): void {
    const now = this.#context.now();
    for (const [request, pending] of [...this.#pending]) {
      const isWanted = pending.isWanted();
      if (isWanted && now < pending.until) continue;
      this.#pending.delete(request);
      if (isWanted && pending.only === 0) this.#send(pending);
      else pending.done(null);
    }
  }

  #send(pending: Pending): void {
    const { limits, now, sources, send } = this.#context;
    const candidates = pending.only === 0 ? sources(pending.group) : [pending.only];
    const request = ++this.#last;
    this.#pending.set(request, pending);
    pending.pieces = [];
    pending.source = candidates[pending.asked++ % Math.max(1, candidates.length)] ?? 0;
    const isSent =
      pending.source !== 0 && send(pending.source, encodeQuestion(request, pending.group, pending.question));
    pending.until = now() + (isSent ? pending.milliseconds : limits.retryMilliseconds);
  }
}
