// One session's client in the lists of one shard: takes its answers, reads their elements, and settles them (`machine/lists/answers.ts`).
//
//   lease ordinals:   settled | taken, not settled | arrived, not taken
//
// State owned: the answers that have arrived, one read, and which popped elements are not sent yet.
//
// Invariant: no popped element is accepted before its socket has sent it. It also waits for the rest of its reply, up to `answersToldMax` answers:
// clients discard a reply that is cut, but the shard tells further answers only when earlier ones are settled.

import {
  answersToldMax,
  type Cluster,
  type CommandReply,
  emptyListCommand,
  type ListNote,
  type MessageView,
  type MessageViews,
  type NewLease,
  type Pipe,
  PublishFlag,
  SettleOperation,
  viewMessage,
} from '../../../cluster/index.ts';

/** Entry, ordinal, number. */
const fields = 3;

export class Link {
  readonly shard: number;
  readonly number: number;
  /** Called when more can be taken. */
  readonly goOn: () => void;
  nextLease = 1;
  isClosed = false;
  readonly #cluster: Cluster;
  #answers: number[] = [];
  #at = 0;
  #nextTaken = 1;
  #nextSettled = 1;
  /** The last element that was taken. Notes keep nothing in the log, so they are settled only on the side. */
  #lastElement = 0;
  /** For each write of the socket that has not ended, and then for the next one: the first popped element that waits for it. */
  readonly #unsent: number[] = [];
  #isInNextWrite = false;
  /** The first popped element of the reply that is being taken; 0: none. */
  #firstOfReply = 0;
  /** The first popped element of a reply whose end is never sent. */
  #firstCut = Number.POSITIVE_INFINITY;
  /** The next elements, the last one first; null: they are being read. */
  #read: (MessageView | null)[] | null = [];

  constructor(cluster: Cluster, shard: number, number: number, goOn: () => void) {
    this.#cluster = cluster;
    this.shard = shard;
    this.number = number;
    this.goOn = goOn;
  }

  get pipe(): Pipe {
    return this.#cluster.pipe(this.shard);
  }

  /** Sends a command without transactions, which ends a wait. `watches`: as in `ListCommand`. */
  interrupt(source: object, watches: boolean, reply: CommandReply): void {
    this.pipe.list(source, JSON.stringify({ ...emptyListCommand, client: this.number, watches }), reply);
  }

  leased({ leaseOrdinal, entryIndex, ordinal, deliveryCount }: NewLease): void {
    if (leaseOrdinal < this.nextLease) return;
    this.nextLease = leaseOrdinal + 1;
    this.#answers.push(entryIndex, ordinal, deliveryCount);
  }

  get hasAnswer(): boolean {
    return this.#at < this.#answers.length;
  }

  // The next answer. There must be one.
  /** 0: it is a note. */
  get entry(): number {
    return this.#answers[this.#at]!;
  }
  get ordinal(): number {
    return this.#answers[this.#at + 1]!;
  }
  get note(): ListNote {
    return this.ordinal as ListNote;
  }
  get value(): number {
    return this.#answers[this.#at + 2]!;
  }

  /** The next answer, which is an element; undefined while it is being read. Null: the shard has given up this node. `shift` must follow a message. */
  message(): MessageView | null | undefined {
    if (this.#read?.length === 0) {
      const payload = this.#cluster.payload(this.shard, this.entry);
      const view = payload === null ? null : viewMessage(payload, this.ordinal);
      if (view !== null && (view.flags & PublishFlag.parts) === 0) return view;
      this.#beginRead();
    }
    return this.#read?.at(-1);
  }

  #beginRead(): void {
    const [answers, entry] = [this.#answers, this.entry];
    const ordinals: number[] = [];
    for (
      let at = this.#at;
      ordinals.length < answersToldMax / 2 && (answers[at] === entry || answers[at] === 0);
      at += fields
    )
      if (answers[at] === entry) ordinals.push(answers[at + 1]!);
    let isInCall = true;
    const done = (views: MessageViews) => {
      this.#read = views.toReversed();
      if (!isInCall) this.goOn();
    };
    this.#read = null;
    this.#cluster.readMessages(this.shard, entry, ordinals, () => !this.isClosed, done);
    isInCall = false;
  }

  shift(isPopped = false): void {
    if (this.entry > 0) {
      this.#lastElement = this.#nextTaken;
      this.#read?.pop();
    }
    if (isPopped) {
      this.#firstOfReply ||= this.#nextTaken;
      this.#awaitNextWrite();
    }
    this.#nextTaken++;
    this.#at += fields;
    if (this.hasAnswer && this.#at < fields * answersToldMax) return;
    this.#answers = this.#answers.slice(this.#at);
    this.#at = 0;
  }

  /** The reply with the last answers is whole. */
  endReply(): void {
    if (this.#firstOfReply > 0) this.#awaitNextWrite();
    this.#firstOfReply = 0;
  }

  cutReply(): void {
    if (this.#firstOfReply > 0) this.#firstCut = this.#firstOfReply;
  }

  #awaitNextWrite(): void {
    if (!this.#isInNextWrite) this.#unsent.push(this.#firstHeld);
    this.#isInNextWrite = true;
  }

  /** The first answer that must not be accepted, even if all writes have ended. */
  get #firstHeld(): number {
    const first = this.#firstOfReply;
    return first > 0 && this.#nextTaken - first < answersToldMax ? first : this.#nextTaken;
  }

  /** A write of the socket begins. True if popped elements wait for it: then call `sent` at its end. */
  beginWrite(): boolean {
    const hasPopped = this.#isInNextWrite;
    this.#isInNextWrite = false;
    return hasPopped;
  }

  get hasUnsent(): boolean {
    return this.#unsent.length > 0 || this.#firstOfReply > 0;
  }

  sent(): void {
    this.#unsent.shift();
    this.settle();
  }

  /** Accepts what was taken and need not return. `isOnTheSide`: a command follows, so it costs no entry. */
  settle(isOnTheSide = false): void {
    const isNeeded = this.#lastElement >= this.#nextSettled || this.nextLease - this.#nextSettled >= answersToldMax;
    const end = Math.min(this.#unsent[0] ?? this.#firstHeld, this.#firstCut);
    if (isOnTheSide || isNeeded) this.#settleBefore(end, SettleOperation.accept);
  }

  /** Returns the popped elements that were not sent. */
  returnUnsent(): void {
    this.settle(true);
    this.#unsent.length = this.#firstOfReply = 0;
    this.#firstCut = Number.POSITIVE_INFINITY;
    this.#isInNextWrite = false;
    this.#settleBefore(this.#nextTaken, SettleOperation.release);
  }

  #settleBefore(end: number, operation: SettleOperation): void {
    if (this.isClosed || end <= this.#nextSettled) return;
    this.pipe.settle(operation, 0, this.number, this.#nextSettled, end - this.#nextSettled, true);
    this.#nextSettled = end;
  }
}
