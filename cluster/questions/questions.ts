// Lets nodes ask each other for what only one of them knows: its connections, its rates, its requests in flight.
//
// A question has a name and a JSON body. Each node asked returns JSON, or is listed with the reason why it did not. Questions are independent of the
// replicated state, and work without a majority.
//
// State owned: none; `asker.ts` and `answerer.ts` have it. This node answers its own questions through the same conversion to JSON, so that all
// answers look the same.

import type { QuestionOptions, ReportEvent, ReportFailure } from '../options.ts';
import type { Peers } from '../peers/peers.ts';
import { FrameKind } from '../peers/wire.ts';
import type { Clock } from '../ports.ts';
import type { Lane } from '../transport/types.ts';
import { Answerer, type AnswerQuestion } from './answerer.ts';
import { Asker, type MissingReason, type Reply } from './asker.ts';
import { decodeQuestion } from './question-wire.ts';

export interface AskOptions {
  /** Time limit for all answers together. */
  readonly milliseconds: number;
  /** The nodes to ask. Default: every node of the cluster, this one included. */
  readonly nodes?: readonly number[];
}

/** The answers, and the nodes that gave none. Both lists ascend by node, and each node that was asked is in one of them. */
export interface Answers {
  readonly answers: readonly { readonly node: number; readonly value: unknown }[];
  readonly missing: readonly { readonly node: number; readonly reason: MissingReason }[];
}

export interface QuestionsContext {
  readonly node: number;
  readonly incarnation: number;
  readonly limits: QuestionOptions;
  readonly clock: Clock;
  readonly peers: Peers;
  readonly report: ReportEvent;
  readonly failed: ReportFailure;
  /** False, for tests: frames of questions are not understood. */
  readonly isOn: boolean;
  /** The first node on the way to a node; 0 if there is no way. */
  via(node: number): number;
  post(node: number, lane: Lane, kind: number, pieces: readonly Uint8Array[]): boolean;
}

const nameBytesMax = 255;

export class Questions {
  readonly #context: QuestionsContext;
  readonly #asker: Asker;
  readonly #answerer: Answerer;

  constructor(context: QuestionsContext) {
    this.#context = context;
    const post = (node: number, lane: Lane, pieces: readonly Uint8Array[]) =>
      context.post(node, lane, FrameKind.question, pieces);
    this.#asker = new Asker({ ...context, post });
    this.#answerer = new Answerer({ ...context, post });
  }

  answer(name: string, answer: AnswerQuestion): void {
    this.#answerer.register(name, answer);
  }

  /** Throws a RangeError if the question itself is too large. */
  async ask(name: string, body: unknown, { milliseconds, nodes }: AskOptions): Promise<Answers> {
    const { node: self, clock, limits, peers } = this.#context;
    const bytes = Buffer.from(JSON.stringify(body ?? null), 'utf8');
    if (bytes.length > limits.pieceBytes)
      throw new RangeError(
        `the internal RPC request '${name}' is too large: ${bytes.length} bytes, and the limit is ${limits.pieceBytes}`,
      );
    if (Buffer.byteLength(name) > nameBytesMax)
      throw new RangeError(`the RPC name is longer than ${nameBytesMax} bytes`);
    const until = clock.now() + milliseconds;
    const all = new Set(nodes ?? [self, ...Array.from(peers.all(), ({ node }) => node)]);
    const replies = [...all]
      .sort((a, b) => a - b)
      .map(async (node) => {
        const reply = await new Promise<Reply>((done) => {
          if (node === self) this.#askSelf(name, bytes, milliseconds, done);
          else this.#asker.ask(node, name, bytes, until, done);
        });
        return { node, reply };
      });
    const answers: { node: number; value: unknown }[] = [];
    const missing: { node: number; reason: MissingReason }[] = [];
    for (const { node, reply } of await Promise.all(replies))
      if ('reason' in reply) missing.push({ node, reason: reply.reason });
      else answers.push({ node, value: reply.value });
    return { answers, missing };
  }

  /** Handles a frame of another node. Null if it is of another kind; false if it is malformed. */
  frame(from: number, kind: number, body: Buffer): boolean | null {
    if (kind !== FrameKind.question || !this.#context.isOn) return null;
    const frame = decodeQuestion(body);
    if (frame === null) return false;
    if (frame.step === 'ask') this.#answerer.ask(from, frame);
    else if (frame.step === 'next') this.#answerer.next(from, frame);
    else this.#asker.piece(from, frame);
    return true;
  }

  /** Call this with each tick, and when the way to a node has changed, so that a dead node is noticed at once. */
  tick(): void {
    this.#asker.tick();
    this.#answerer.tick();
  }

  #askSelf(name: string, body: Buffer, milliseconds: number, done: (reply: Reply) => void): void {
    const timer = this.#context.clock.after(milliseconds, () => done({ reason: 'slow' }));
    void this.#answerer.answer(name, body).then(({ outcome, bytes }) => {
      timer.cancel();
      if (outcome === 'answered') done({ value: JSON.parse(bytes.toString('utf8')) });
      else done({ reason: outcome === 'unknown' ? 'older' : outcome });
    });
  }
}
