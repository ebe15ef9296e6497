// Answers questions of other nodes about the replicas here: messages, and the state of queues.
//
// State owned: for each asking node, its questions for messages in order and the remaining frames of the present answer. One question per node is answered at a
// time, and a frame is sent only when the lane has room. So large messages neither fill the memory nor delay entries for long. The state of a queue needs no disk, and
// does not wait for these.

import type { QueueStatus } from '../machine/machine.ts';
import type { FeedOptions } from '../options.ts';
import { decodeQuery, encodeAnswer, encodeStatus, encodeUnavailable, type Query } from './feed-wire.ts';
import type { MessageViews } from './messages.ts';

export interface AnswersContext {
  readonly limits: FeedOptions;
  /** Reads messages of an entry; null if this node cannot know them. */
  read(
    group: number,
    entry: number,
    ordinals: readonly number[],
    bytesMax: number,
    done: (views: MessageViews | null) => void,
  ): void;
  /**
   * Reads a queue's state. Null if this node cannot know it; `undefined` if there is no such queue. `term`: the term in which this node leads the
   * group, or null. `done` may be called before this returns.
   */
  status(
    asker: number,
    group: number,
    uid: number,
    done: (status: QueueStatus | undefined | null, term: number | null) => void,
  ): void;
  sendAnswer(node: number, pieces: readonly Buffer[]): boolean;
  /** Bytes waiting to be sent to this node. */
  bufferedBytes(node: number): number;
}

type MessagesQuery = Extract<Query, { what: 'messages' }>;

interface Asking {
  readonly questions: MessagesQuery[];
  /** Remaining frames of the present answer. */
  frames: Buffer[][];
  isReading: boolean;
}

export class Answers {
  readonly #context: AnswersContext;
  readonly #askings = new Map<number, Asking>();

  constructor(context: AnswersContext) {
    this.#context = context;
  }

  /** False if the frame is malformed. */
  query(from: number, frame: Buffer): boolean {
    const query = decodeQuery(frame);
    if (query === null) return false;
    const { limits, status, sendAnswer } = this.#context;
    const { request } = query;
    if (query.what === 'status') {
      // If there is no room for the answer, the asking node repeats its question.
      status(from, query.group, query.uid, (found, term) =>
        sendAnswer(from, found === null ? encodeUnavailable(request) : encodeStatus(request, found, term)),
      );
      return true;
    }
    let asking = this.#askings.get(from);
    if (asking === undefined) this.#askings.set(from, (asking = { questions: [], frames: [], isReading: false }));
    if (asking.questions.length < limits.questionsMax) asking.questions.push(query);
    else sendAnswer(from, encodeUnavailable(request));
    this.#pump(from, asking);
    return true;
  }

  /** Sends waiting answers, because lanes may have room again. */
  tick(): void {
    for (const [node, asking] of this.#askings) this.#pump(node, asking);
  }

  /** The asking node will ask another node, so its questions are dropped. */
  peerDown(node: number): void {
    this.#askings.delete(node);
  }

  #pump(node: number, asking: Asking): void {
    const { limits, sendAnswer, bufferedBytes } = this.#context;
    while (!asking.isReading) {
      while (asking.frames.length > 0) {
        if (bufferedBytes(node) > limits.answerBytesMax || !sendAnswer(node, asking.frames[0]!)) return;
        asking.frames.shift();
      }
      const query = asking.questions.shift();
      if (query === undefined) return;
      this.#answer(node, asking, query);
    }
  }

  #answer(node: number, asking: Asking, query: MessagesQuery): void {
    const { limits, read } = this.#context;
    const { request, group } = query;
    let isInCall = true;
    asking.isReading = true;
    read(group, query.entry, query.ordinals, limits.answerBytesMax, (views) => {
      asking.isReading = false;
      asking.frames = views === null ? [encodeUnavailable(request)] : encodeAnswer(request, views, limits.frameBytes);
      if (!isInCall && this.#askings.get(node) === asking) this.#pump(node, asking);
    });
    isInCall = false;
  }
}
