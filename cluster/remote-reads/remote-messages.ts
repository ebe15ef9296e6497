// Asks other nodes for messages and the state of queues, in groups that cannot be read here.
//
// State owned: pending questions, and their open attempts, each with the part of its answer that has arrived. If a question is not answered in time, or the
// node asked cannot know, another node is asked too (`attempts.ts`). Before that, messages are looked for in the replica here: it may have caught up meanwhile,
// or be the last one left. So each question is answered in the end, unless the answer is no longer wanted.
//
// Invariant: `done` of a question is called at most once, and never before the call that asked has returned.

import type { QueueStatus } from '../machine/machine.ts';
import type { FeedOptions } from '../options.ts';
import { type Attempt, closeAttempt, nextSource } from './attempts.ts';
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
  readonly failed: (isGone: boolean) => void;
  readonly isWanted: () => boolean;
  /** Deadline; Infinity: as long as the answer is wanted. */
  readonly until: number;
}

interface Question {
  readonly terms: Terms;
  readonly open: SentAttempt[];
  /** The node that was asked last; 0: none. */
  source: number;
  /** Infinity while the replica here is read. */
  askAgainAt: number;
}

interface SentAttempt extends Attempt {
  readonly request: number;
  readonly question: Question;
  readonly gathered: GatheredMessages;
  nextFrame: number;
}

/** `isAnswered` false: no node has told whether there is such a queue. `term`: the term in which the answering node leads the group, or null. */
type TakeStatus = (status: QueueStatus | undefined, isAnswered: boolean, term: number | null) => void;

export class RemoteMessages {
  readonly #context: RemoteMessagesContext;
  readonly #questions = new Set<Question>();
  /** By their request numbers. */
  readonly #attempts = new Map<number, SentAttempt>();
  /** The latest messages that each node has sent. A node reads for the questions in their order. */
  readonly #progress = new Map<number, { readonly request: number; readonly at: number }>();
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

  status(group: number, uid: number, done: TakeStatus): void {
    this.#ask({
      group,
      messages: null,
      encode: (request) => encodeQuery({ what: 'status', request, group, uid }),
      answered: (_state, frame) => {
        const { status, term } = decodeStatus(frame);
        done(status, true, term);
      },
      failed: (isGone) => done(undefined, isGone, null),
      isWanted: () => true,
      until: this.#context.now() + this.#context.limits.statusMilliseconds,
    });
  }

  /** False if the frame is malformed. */
  answer(from: number, frame: Buffer): boolean {
    const head = decodeAnswerHead(frame);
    if (head === null) return false;
    const { request, number, state } = head;
    const now = this.#context.now();
    const isMessages = state === 'more' || state === 'last';
    if (isMessages) this.#progress.set(from, { request, at: now });
    const attempt = this.#attempts.get(request);
    if (attempt === undefined || attempt.node !== from) return true;
    const { question, gathered } = attempt;
    if (state === 'unavailable' || number !== attempt.nextFrame) {
      this.#giveUp(attempt);
      return true;
    }
    if (isMessages && !readAnswer(frame, gathered)) {
      this.#giveUp(attempt);
      return false;
    }
    attempt.nextFrame++;
    if (state === 'more') {
      attempt.heardAt = now;
      question.askAgainAt = Math.max(question.askAgainAt, now + this.#context.limits.queryMilliseconds);
      return true;
    }
    this.#end(question);
    if (question.terms.isWanted()) question.terms.answered(state, frame, gathered);
    return true;
  }

  /** Repeats questions that were not answered in time. */
  tick(): void {
    const now = this.#context.now();
    for (const question of [...this.#questions]) {
      const { terms } = question;
      const isGone = this.#context.isGone(terms.group);
      if (!terms.isWanted()) this.#end(question);
      else if (isGone || now >= terms.until) {
        if (this.#end(question)) terms.failed(isGone);
      } else if (now >= question.askAgainAt) this.#askAgain(question);
    }
  }

  /** Another node must answer the questions that the lost node was asked. */
  peerDown(node: number): void {
    this.#progress.delete(node);
    for (const attempt of this.#attempts.values()) if (attempt.node === node) this.#giveUp(attempt);
  }

  #giveUp(attempt: SentAttempt): void {
    const { question } = attempt;
    this.#attempts.delete(attempt.request);
    if (closeAttempt(question.open, attempt) && question.askAgainAt < Number.POSITIVE_INFINITY) question.askAgainAt = 0;
  }

  /** False if the question has ended before. */
  #end(question: Question): boolean {
    for (const { request } of question.open) this.#attempts.delete(request);
    return this.#questions.delete(question);
  }

  #ask(terms: Terms): void {
    const question = { terms, open: [], source: 0, askAgainAt: 0 };
    this.#questions.add(question);
    this.#send(question);
  }

  #askAgain(question: Question): void {
    const { group, messages, isWanted } = question.terms;
    if (messages === null) return this.#send(question);
    question.askAgainAt = Number.POSITIVE_INFINITY;
    this.#context.readHere(group, messages.entry, messages.ordinals, (views) => {
      if (views === null) this.#send(question);
      else if (this.#end(question) && isWanted()) messages.done(views);
    });
  }

  #send(question: Question): void {
    if (!this.#questions.has(question)) return;
    const { limits, sources, sendQuery } = this.#context;
    const { terms } = question;
    // A question for a state costs little and waits in no line, so earlier attempts do not delay the next one.
    const open = terms.messages === null ? [] : question.open;
    const now = this.#context.now();
    for (const attempt of open) {
      const progress = this.#progress.get(attempt.node);
      if (progress !== undefined && progress.request < attempt.request)
        attempt.heardAt = Math.max(attempt.heardAt, progress.at);
    }
    question.askAgainAt = now + (open.length > 0 ? limits.queryMilliseconds : limits.retryMilliseconds);
    const node = nextSource(sources(terms.group), question.source, open, now, limits.queryMilliseconds);
    if (node === 0) return;
    question.source = node;
    const request = ++this.#lastRequest;
    if (!sendQuery(node, terms.encode(request))) return;
    const attempt = { node, heardAt: now, request, question, gathered: { views: [], before: [] }, nextFrame: 0 };
    question.open.push(attempt);
    this.#attempts.set(request, attempt);
    question.askAgainAt = now + limits.queryMilliseconds;
  }
}
