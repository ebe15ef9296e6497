// Asks other nodes for messages and the state of queues, in groups that cannot be read here.
//
// State owned: pending questions, each with the part of its answer that has arrived. If a question is not answered in time, or the node asked cannot
// know, another node is asked. Before that, messages are looked for in the replica here: it may have caught up meanwhile, or be the last one left. So
// each question is answered in the end, unless the answer is no longer wanted.
//
// A node answers in order, also questions that were repeated since. So a question that every source has let wait stays in line while the answers come
// nearer: else all answers of overloaded nodes would be too late, and the repeats would keep them overloaded.
//
// Invariant: `done` of a question is called at most once, and never before the call that asked has returned.

import type { QueueStatus } from '../machine/machine.ts';
import { type FeedOptions, queryMillisecondsAfter } from '../options.ts';
import {
  type AnswerState,
  decodeAnswerHead,
  decodeStatus,
  encodeQuery,
  type GatheredMessages,
  readAnswer,
} from './feed-wire.ts';
import type { MessageViews } from './messages.ts';

export interface RemoteMessagesContext {
  readonly limits: FeedOptions;
  now(): number;
  /** Reachable nodes with a replica of the group, the preferred one first; never this node. */
  sources(group: number): readonly number[];
  /** True if the group has ended on all nodes. */
  isGone(group: number): boolean;
  sendQuery(node: number, frame: Buffer): boolean;
  /** Reads messages of the replica here; null: it cannot know them, or there is none. */
  readHere(group: number, entry: number, ordinals: readonly number[], done: (views: MessageViews | null) => void): void;
}

interface WantedMessages {
  readonly entry: number;
  readonly ordinals: readonly number[];
  readonly done: (views: MessageViews) => void;
}

/** A question, and what to do with its answer. */
interface Terms {
  readonly group: number;
  /** The wanted messages; null: the question is about a queue's state. */
  readonly messages: WantedMessages | null;
  /** Encodes the question under a request number. */
  readonly encode: (request: number) => Buffer;
  readonly answered: (state: AnswerState, frame: Buffer, gathered: GatheredMessages) => void;
  /** The group has ended, or no node answered in time. */
  readonly failed: () => void;
  readonly isWanted: () => boolean;
  /** Deadline; Infinity: as long as the answer is wanted. */
  readonly until: number;
}

interface Question {
  readonly terms: Terms;
  /** Number of attempts; each goes to the next source. */
  asked: number;
  source: number;
  askAgainAt: number;
  /** Number of attempts that got no answer in time. */
  timeouts: number;
  /** True while this attempt waits for its turn at the source, beyond `askAgainAt`. */
  staysInLine: boolean;
  gathered: GatheredMessages;
  nextFrame: number;
}

export class RemoteMessages {
  readonly #context: RemoteMessagesContext;
  /** Questions by the request number of their last attempt: answers to earlier attempts are ignored. */
  readonly #questions = new Map<number, Question>();
  /** The latest frame that each node has answered with. */
  readonly #heard = new Map<number, { readonly request: number; readonly at: number }>();
  #lastRequest = 0;

  constructor(context: RemoteMessagesContext) {
    this.#context = context;
  }

  /** Messages of one entry, in the order asked for; perhaps fewer, at least one. All null if the group has ended. */
  read(
    group: number,
    entry: number,
    ordinals: readonly number[],
    isWanted: () => boolean,
    done: (views: MessageViews) => void,
  ): void {
    this.#ask({
      group,
      messages: { entry, ordinals, done },
      encode: (request) => encodeQuery({ what: 'messages', request, group, entry, ordinals }),
      answered: (_state, _frame, { views }) => done(views),
      failed: () => done(ordinals.map(() => null)),
      isWanted,
      until: Number.POSITIVE_INFINITY,
    });
  }

  /** `undefined`: there is no such queue, or no node answers. `term`: the term in which the answering node leads the group, or null. */
  status(group: number, uid: number, done: (status: QueueStatus | undefined, term: number | null) => void): void {
    this.#ask({
      group,
      messages: null,
      encode: (request) => encodeQuery({ what: 'status', request, group, uid }),
      answered: (_state, frame) => {
        const { status, term } = decodeStatus(frame);
        done(status, term);
      },
      failed: () => done(undefined, null),
      isWanted: () => true,
      until: this.#context.now() + this.#context.limits.statusMilliseconds,
    });
  }

  /** False if the frame is malformed. */
  answer(from: number, frame: Buffer): boolean {
    const head = decodeAnswerHead(frame);
    if (head === null) return false;
    const { request, number, state } = head;
    this.#heard.set(from, { request, at: this.#context.now() });
    const question = this.#questions.get(request);
    if (question === undefined || question.source !== from) return true;
    if (state === 'unavailable' || number !== question.nextFrame) {
      question.askAgainAt = 0;
      return true;
    }
    const isMessages = state === 'more' || state === 'last';
    if (isMessages && !readAnswer(frame, question.gathered)) {
      question.askAgainAt = 0;
      return false;
    }
    question.nextFrame++;
    if (state === 'more') {
      question.askAgainAt = this.#context.now() + this.#patience(question);
      return true;
    }
    this.#questions.delete(request);
    question.terms.answered(state, frame, question.gathered);
    return true;
  }

  /** Repeats questions that were not answered in time. */
  tick(): void {
    const now = this.#context.now();
    for (const [request, question] of [...this.#questions]) {
      if (!question.terms.isWanted()) this.#questions.delete(request);
      else if (now >= question.terms.until || this.#context.isGone(question.terms.group)) {
        this.#questions.delete(request);
        question.terms.failed();
      } else if (now >= question.askAgainAt) this.#due(request, question, now);
    }
  }

  #due(request: number, question: Question, now: number): void {
    // Otherwise the question was refused, its node was lost, or there was none to ask.
    if (question.askAgainAt > 0 && question.source !== 0) {
      const heard = this.#heard.get(question.source);
      const isComing = heard !== undefined && heard.request < request && now < heard.at + this.#patience(question);
      if (question.staysInLine && isComing) return;
      question.timeouts++;
    }
    this.#askAgain(request, question);
  }

  #patience({ timeouts }: Question): number {
    return queryMillisecondsAfter(timeouts, this.#context.limits);
  }

  /** Another node must answer the questions that the lost node was asked. */
  peerDown(node: number): void {
    for (const question of this.#questions.values()) if (question.source === node) question.askAgainAt = 0;
  }

  #ask(terms: Terms): void {
    const attempts = { asked: 0, source: 0, askAgainAt: 0, timeouts: 0, staysInLine: false };
    this.#send({ terms, ...attempts, gathered: { views: [], before: [] }, nextFrame: 0 });
  }

  #askAgain(request: number, question: Question): void {
    const { group, messages, isWanted } = question.terms;
    const ask = () => {
      // The group may have ended meanwhile.
      if (this.#questions.delete(request)) this.#send(question);
    };
    if (messages === null) return ask();
    question.source = 0;
    question.askAgainAt = Number.POSITIVE_INFINITY;
    this.#context.readHere(group, messages.entry, messages.ordinals, (views) => {
      if (views === null) ask();
      else if (this.#questions.delete(request) && isWanted()) messages.done(views);
    });
  }

  #send(question: Question): void {
    const { limits, now, sources, sendQuery } = this.#context;
    const candidates = sources(question.terms.group);
    const request = ++this.#lastRequest;
    this.#questions.set(request, question);
    question.gathered = { views: [], before: [] };
    question.nextFrame = 0;
    question.source = candidates[question.asked++ % Math.max(1, candidates.length)] ?? 0;
    const isSent = question.source !== 0 && sendQuery(question.source, question.terms.encode(request));
    if (!isSent) question.source = 0;
    question.staysInLine = question.timeouts >= candidates.length - 1;
    question.askAgainAt = now() + (isSent ? this.#patience(question) : limits.retryMilliseconds);
  }
}
