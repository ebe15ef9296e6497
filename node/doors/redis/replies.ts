// The calls of one connection that have no reply yet. Writes their replies in order, as the broker answers their requests. PURE.
//
// State owned: the calls, how far the first one is answered, and which of them have begun. Invariant: the first call waits for the broker, unless replies are being written.

import { BrokerError } from '../../base/errors.ts';
import type { ListEvents, ListRequest } from '../../broker/lists/api.ts';
import type { StoredMessage } from '../../message/types.ts';
import { errorText, Refusal } from './errors.ts';
import type { Call, Company } from './service.ts';
import type { ReplyWriter } from './writer.ts';

const lasting = new Set<ListRequest['kind']>([
  'push',
  'pushIfThere',
  'move',
  'trim',
  'remove',
  'delete',
  'expire',
  'persist',
  'lock',
  'unlock',
  'prolong',
]);

const ofChannels: Company = { name: 'PUBLISH', key: null };

export interface RepliesOwner {
  readonly writer: ReplyWriter;
  readonly canTake: boolean;
  /** The broker has answered a call. */
  replied(call: Call): void;
  /** A reply with popped elements is whole. */
  popped(): void;
  /** A call on streams has its reply, or is left out. */
  passed(call: Call): void;
  /** `canTake` was false because of a call that had begun. */
  drained(): void;
}

export class Replies implements ListEvents {
  /** Set when a popped element is written, until the socket has got the end of its reply. */
  hasPopped = false;
  /** The reply that is written in part has a popped element. */
  isInPop = false;
  /** Set by the first element that a pop or a move has taken. */
  hasTaken = false;
  /** Set while a call on streams waits for entries. */
  isParked = false;
  readonly #owner: RepliesOwner;
  #calls: Call[] = [];
  #first = 0;
  /** Of the first call: its answered requests, those with more than 0, an error of one, and the items that must follow. */
  #answered = 0;
  #positive = 0;
  #error: BrokerError | null = null;
  #items = 0;
  /** Calls before this one write nothing. */
  #silentUntil = 0;
  /** Calls before this one belong to the reply of a transaction. */
  #coveredUntil = 0;
  /** Calls before this one have begun. */
  #begunUntil = 0;
  readonly #unready = new Set<Call>();
  /** What the calls that have begun together have in common. */
  #company: Company = ofChannels;
  /** The first call has begun, and is not ready. */
  #isHeld = false;
  /** Answers that have come meanwhile. Only those without items can, because the others wait for `canTake`. */
  readonly #early: (number | null | BrokerError)[] = [];

  constructor(owner: RepliesOwner) {
    this.#owner = owner;
  }

  get isEmpty(): boolean {
    return this.#calls.length === 0;
  }
  get canTake(): boolean {
    return !this.#isHeld && this.#owner.canTake;
  }
  /** A reply is written in part. */
  get isInReply(): boolean {
    return this.#items > 0 || this.#first < this.#coveredUntil || this.#calls[this.#first]?.steps !== undefined;
  }
  /** The first call may be waiting for an element. */
  get isWaiting(): boolean {
    const call = this.#calls[this.#first];
    return call?.isOfStreams ? this.isParked : call?.waitMilliseconds !== undefined && this.#items === 0;
  }

  /** True if a call before the first wait has an effect that lasts without its client. */
  get hasChanges(): boolean {
    for (const { requests, waitMilliseconds, begin, onlyReads } of this.#calls.slice(this.#first)) {
      if (waitMilliseconds !== undefined) return false;
      if ((begin !== undefined && !onlyReads) || requests.some(({ kind }) => lasting.has(kind))) return true;
    }
    return false;
  }

  /** True if a call takes a job that does not return when its reply is lost. */
  get isTaking(): boolean {
    const isMove = ({ requests }: Call) => requests[0]?.kind === 'move';
    const isInTransaction = this.hasTaken && this.#first < this.#coveredUntil;
    const { takesEntries, steps } = this.#calls[this.#first] ?? {};
    return isInTransaction || takesEntries || steps !== undefined || this.#calls.findLastIndex(isMove) >= this.#first;
  }

  add(call: Call): void {
    if (this.#calls.push(call) === 1) this.#writeLocal();
    else if (this.#isHeld) this.#begin();
  }

  answered(answer: number | null | BrokerError, items: number, list: number): void {
    if (this.#isHeld) return void this.#early.push(answer);
    const call = this.#calls[this.#first]!;
    const { writer } = this.#owner;
    if (answer instanceof BrokerError) this.#error ??= answer;
    else if (answer) this.#positive++;
    if (++this.#answered < call.requests.length) return;
    const outcome = this.#error ?? (call.requests.length > 1 ? this.#positive : answer);
    if (this.#first >= this.#silentUntil) {
      if (!(outcome instanceof BrokerError)) call.reply(writer, outcome, list);
      else if (call.fail === undefined) writer.error(errorText(outcome));
      else call.fail(outcome);
    }
    if (call.covers !== undefined) {
      this.#coveredUntil = this.#first + 1 + call.covers;
      if (typeof outcome !== 'number') this.#silentUntil = this.#coveredUntil;
    }
    this.#items = items;
    if (items === 0) this.#next(call);
  }

  item(item: StoredMessage | number | Buffer): void {
    const call = this.#calls[this.#first]!;
    if (call.takeBytes !== undefined) call.takeBytes(item as Buffer);
    else if (typeof item === 'number' || Buffer.isBuffer(item)) this.#owner.writer.value(item);
    else this.#owner.writer.body(item);
    const { kind } = call.requests[0]!;
    if (kind === 'pop') this.hasPopped = this.isInPop = true;
    this.hasTaken ||= kind === 'pop' || kind === 'move';
    if (--this.#items === 0) this.#next(call);
  }

  #next(call: Call): void {
    this.#answered = this.#positive = 0;
    this.#error = null;
    this.#first++;
    this.#advance();
    this.#owner.replied(call);
  }

  /** Writes what follows an answered call, which can end its transaction. */
  #advance(): void {
    this.#writeLocal();
    if (!this.isInPop || this.#first < this.#coveredUntil) return;
    this.isInPop = false;
    this.#owner.popped();
  }

  #writeLocal(): void {
    const { writer } = this.#owner;
    for (; this.#first < this.#calls.length; this.#first++) {
      const call = this.#calls[this.#first]!;
      const error = this.#first < this.#begunUntil ? null : call.steps?.error;
      if (error) {
        if (this.#first >= this.#silentUntil) writer.error(errorText(error));
        if (call.isOfStreams) this.#owner.passed(call);
        continue;
      }
      if (call.requests.length > 0) return;
      if (call.begin !== undefined && this.#first >= this.#silentUntil) {
        this.#begin();
        if ((this.#isHeld = this.#unready.has(call))) return;
      }
      try {
        if (this.#first >= this.#silentUntil) call.reply(writer, null, 0);
      } catch (error) {
        if (!(error instanceof Refusal)) throw error;
        writer.error(error.message);
        if (call.covers !== undefined) this.#silentUntil = this.#first + 1 + call.covers;
      }
      if (call.isOfStreams) this.#owner.passed(call);
    }
    this.#calls = [];
    this.#first = this.#silentUntil = this.#coveredUntil = this.#begunUntil = 0;
  }

  /** Begins the first call, and those of its company that follow directly. */
  #begin(): void {
    this.#begunUntil = Math.max(this.#begunUntil, this.#first);
    while (this.#calls[this.#begunUntil]?.begin !== undefined) {
      const call = this.#calls[this.#begunUntil]!;
      const { name, key } = call.company ?? ofChannels;
      const isFirst = this.#begunUntil === this.#first;
      const common = {
        name: isFirst || name === this.#company.name ? name : null,
        key: isFirst || key === this.#company.key ? key : null,
      };
      if (!isFirst && ((common.name ?? common.key) === null || call.steps?.error)) return;
      this.#company = common;
      this.#begunUntil++;
      this.#unready.add(call);
      call.begin!(() => this.#ready(call));
    }
  }

  #ready(call: Call): void {
    this.#unready.delete(call);
    if (!this.#isHeld || call !== this.#calls[this.#first]) return;
    this.#isHeld = false;
    this.#advance();
    // Each may be held again, behind a further call.
    for (const answer of this.#early.splice(0)) this.answered(answer, 0, 0);
    this.#owner.replied(call);
    if (!this.#isHeld && !this.isEmpty) this.#owner.drained();
  }
}
