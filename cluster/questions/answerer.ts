// Answers questions of other nodes, and of this one: by name, with one function each.
//
// State owned: the functions; the questions of other nodes, and their answers until the asking node has received them or their time is over.
// Invariants: a question is passed to its function once, however often its frame arrives; everything stored is bounded. A question beyond a bound is
// dropped, and repeated a little later.

import type { QuestionOptions, ReportEvent, ReportFailure } from '../options.ts';
import type { Clock } from '../ports.ts';
import type { Lane } from '../transport/types.ts';
import { type Ask, encodePiece, type Next, type Outcome, type QuestionId } from './question-wire.ts';

/** Returns a value that JSON can carry, or a promise of one. `body` may come from a node of another version. */
export type AnswerQuestion = (body: unknown) => unknown;

export interface AnswererContext {
  readonly limits: QuestionOptions;
  readonly clock: Pick<Clock, 'now'>;
  readonly report: ReportEvent;
  readonly failed: ReportFailure;
  post(node: number, lane: Lane, pieces: readonly Uint8Array[]): boolean;
}

export interface Answer {
  readonly outcome: Outcome;
  /** The answer as JSON; empty unless `answered`. */
  readonly bytes: Buffer;
}

interface Kept {
  readonly until: number;
  /** The function's answer; null while it is running. */
  answer: Answer | null;
}

const nothing = Buffer.alloc(0);
const keyOf = ({ incarnation, number }: QuestionId): string => `${incarnation}/${number}`;

export class Answerer {
  readonly #context: AnswererContext;
  readonly #functions = new Map<string, AnswerQuestion>();
  /** Answers that are kept until the asking node has received them: by that node, then by question. */
  readonly #kept = new Map<number, Map<string, Kept>>();
  #keptBytes = 0;

  constructor(context: AnswererContext) {
    this.#context = context;
  }

  /** Answers questions of this name by `answer` from now on. */
  register(name: string, answer: AnswerQuestion): void {
    if (this.#functions.has(name)) throw new Error(`internal error: RPC ${name} already has a handler`);
    this.#functions.set(name, answer);
  }

  async answer(name: string, body: Buffer): Promise<Answer> {
    const { limits, report, failed } = this.#context;
    const answer = this.#functions.get(name);
    if (answer === undefined) return { outcome: 'unknown', bytes: nothing };
    try {
      const value = await answer(JSON.parse(body.toString('utf8')));
      const bytes = Buffer.from(JSON.stringify(value ?? null), 'utf8');
      if (bytes.length <= limits.answerBytesMax) return { outcome: 'answered', bytes };
      report('warn', "an internal RPC response is too large and was not sent ('question' is the request type)", {
        question: name,
        bytes: bytes.length,
      });
      return { outcome: 'tooLarge', bytes: nothing };
    } catch (error) {
      failed('questions', error, { question: name });
      return { outcome: 'failed', bytes: nothing };
    }
  }

  ask(from: number, ask: Ask): void {
    const { limits, clock } = this.#context;
    let questions = this.#kept.get(from);
    if (questions === undefined) this.#kept.set(from, (questions = new Map()));
    const key = keyOf(ask);
    const known = questions.get(key);
    if (known !== undefined) {
      if (known.answer !== null) this.#send(from, ask, known.answer, 0);
      return;
    }
    if (questions.size >= limits.questionsMax || this.#keptBytes >= limits.keptBytesMax) return;
    const kept: Kept = { until: clock.now() + ask.milliseconds, answer: null };
    questions.set(key, kept);
    void this.answer(ask.name, ask.body).then((answer) => {
      if (questions.get(key) !== kept) return;
      kept.answer = answer;
      this.#keptBytes += answer.bytes.length;
      this.#send(from, ask, answer, 0);
    });
  }

  next(from: number, next: Next): void {
    const key = keyOf(next);
    const answer = this.#kept.get(from)?.get(key)?.answer;
    if (answer !== undefined && answer !== null && next.offset < answer.bytes.length)
      this.#send(from, next, answer, next.offset);
    else this.#forget(from, key);
  }

  tick(): void {
    const now = this.#context.clock.now();
    for (const [from, questions] of this.#kept) {
      for (const [key, { until }] of questions) if (now >= until) this.#forget(from, key);
      if (questions.size === 0) this.#kept.delete(from);
    }
  }

  #forget(from: number, key: string): void {
    const questions = this.#kept.get(from);
    this.#keptBytes -= questions?.get(key)?.answer?.bytes.length ?? 0;
    questions?.delete(key);
  }

  /** If the lane is full, the asking node requests the piece again. */
  #send(to: number, { incarnation, number }: QuestionId, { outcome, bytes }: Answer, offset: number): void {
    const { post, limits } = this.#context;
    const piece = bytes.subarray(offset, offset + limits.pieceBytes);
    post(to, 'bulk', encodePiece({ incarnation, number, outcome, totalBytes: bytes.length, offset, bytes: piece }));
  }
}
