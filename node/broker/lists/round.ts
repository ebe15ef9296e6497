// One command to the lists of a shard: sends its values and transactions, and passes on their answers.
//
//   values, over several turns if they are many → the command → applied → answers, as fast as the socket takes them → `ended`
//
// State owned: how far the answers have come. Invariant: no answer is passed on before the whole command is known as applied.

import {
  type LearnedHash,
  type ListCommand,
  ListNote,
  lockLength,
  type NewMessage,
  ResultCode,
} from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { bodyBytesOf } from '../../message/stored.ts';
import type { SessionContext } from '../context.ts';
import { whenFresh } from '../fresh.ts';
import { KeyType, type ListEvents, type ListRequest, type ListTransaction } from './api.ts';
import { fingerprintOf, fingerprintOfStored, messagesOf } from './encoding.ts';
import { refusalOf, wrongType } from './keys.ts';
import type { Link } from './link.ts';

/** Why the further transactions of a round were not carried out. */
export type Stop =
  | { readonly kind: 'again' | 'woken' }
  /** `error`: for the client; absent: the shard does not answer. */
  | { readonly kind: 'unknown'; readonly error?: BrokerError }
  | { readonly kind: 'unhashed'; readonly hashes: LearnedHash[] };

export interface RoundOwner {
  readonly session: SessionContext;
  readonly events: ListEvents;
  answer(request: ListRequest, answer: number | null | BrokerError, items: number, list: number): void;
  /** So many transactions are answered. `stop` null: these were all. */
  ended(done: number, stop: Stop | null): void;
}

/** The token of a lock, while its notes arrive. */
interface Token {
  readonly bytes: Buffer;
  readonly length: number;
  at: number;
}

/** Values or answers of one turn, each counted with `itemBytes` beside its own. */
const bytesPerTurnMax = 4 * 1024 * 1024;
const itemBytes = 1024;
/** Between two checks whether this node still belongs to the majority. */
const staleMilliseconds = 20;

export class Round {
  readonly link: Link;
  readonly transactions: readonly ListTransaction[];
  readonly command: ListCommand;
  readonly #owner: RoundOwner;
  #stage: 'values' | 'sent' | 'applied' | 'ended' = 'values';
  #isInterrupted = false;
  #isResting = false;
  /** The user may have the elements that the wait has got. */
  #isAllowed = false;
  /** The next request to answer, by its transaction and its place there. */
  #done = 0;
  #at = 0;
  /** Items that follow the last note. */
  #items = 0;
  /** From the note `popped` to its last item: the place of its list; else -1. */
  #list = -1;
  #token: Token | null = null;
  /** The upper part of the next number. */
  #high = 0;
  #stop: Stop | null = null;
  /** The end of the wait was not applied in time. */
  #isLost = false;

  constructor(owner: RoundOwner, link: Link, transactions: readonly ListTransaction[], command: ListCommand) {
    this.#owner = owner;
    this.link = link;
    this.transactions = transactions;
    this.command = command;
  }

  /** `json`: of the command. */
  send(json: string, values: Iterator<NewMessage, undefined> = messagesOf(this.transactions)): void {
    const { session } = this.#owner;
    if (this.link.isClosed) return;
    const { pipe, number } = this.link;
    for (let bytes = 0, next = values.next(); !next.done; next = values.next()) {
      pipe.value(session, number, fingerprintOf(next.value.body[0]!), next.value);
      bytes += itemBytes + next.value.bodyBytes;
      if (bytes >= bytesPerTurnMax)
        return session.broker.clock.nextTurn(() => session.attempt(() => this.send(json, values)));
    }
    this.#stage = 'sent';
    pipe.list(session, json, (result) => {
      if (result?.code !== ResultCode.ok) return this.#end({ kind: 'unknown' });
      this.#stage = 'applied';
      session.broker.links.markDirty(this.link);
    });
    if (this.#isInterrupted) this.#sendInterruption();
  }

  /** Ends the wait of the last transaction. */
  interrupt(): void {
    if (this.#isInterrupted || !this.command.waits || this.link.isClosed) return;
    this.#isInterrupted = true;
    if (this.#stage !== 'values') this.#sendInterruption();
  }

  #sendInterruption(): void {
    this.link.interrupt(this.#owner.session, true, (result) => {
      this.#isLost = result === null;
      if (this.#isLost) this.link.goOn();
    });
  }

  /** Passes on the answers that have arrived. */
  pump(): void {
    const { link } = this;
    if (this.#stage !== 'applied' || this.#isResting) return;
    let isFresh = false;
    for (let bytes = 0; !link.isClosed && link.hasAnswer && this.#owner.events.canTake; bytes += itemBytes) {
      if (bytes >= bytesPerTurnMax) return this.#rest();
      if (this.#endsWait && !this.#checkRights()) return;
      // The others may have given up this node, and returned its popped elements.
      if (this.#list >= 0 && !(isFresh ||= this.#owner.session.broker.cluster.isFresh))
        return this.#rest(staleMilliseconds);
      const taken = this.#items > 0 ? this.#takeItem() : this.#takeNote();
      if (taken < 0) break;
      bytes += taken;
      if (this.#items === 0 && (this.#stop !== null || this.#done === this.transactions.length))
        return this.#end(this.#stop);
    }
    link.settle();
    const isWaiting = this.#done === this.transactions.length - 1 && this.#items === 0 && !link.hasAnswer;
    if (this.#isLost && isWaiting) this.#end({ kind: 'unknown' });
  }

  /** The next answer has the elements of the wait, and is not checked yet. */
  get #endsWait(): boolean {
    if (this.#isAllowed || !this.command.waits || this.#done < this.transactions.length - 1) return false;
    return this.#items === 0 && (this.link.note === ListNote.popped || this.link.note === ListNote.elements);
  }

  /** The user may have lost a right before the elements came, and a node that has stood still does not know that yet. True: the answer may go on at once. */
  #checkRights(): boolean {
    const { session } = this.#owner;
    let isInCall = true;
    const decide = (error: BrokerError | null) => {
      [this.#isResting, this.#isAllowed] = [false, error === null];
      if (error !== null) this.#end({ kind: 'unknown', error });
      else if (!isInCall) this.link.goOn();
    };
    this.#isResting = true;
    session.received();
    whenFresh(
      session,
      (outcome) => decide(outcome.ok ? null : outcome.error),
      () => decide(refusalOf(session, this.transactions.at(-1)!.requests[0]!)),
    );
    isInCall = false;
    return this.#isAllowed;
  }

  /** 0: until the next turn. */
  #rest(milliseconds = 0): void {
    const { clock } = this.#owner.session.broker;
    this.#isResting = true;
    this.link.settle();
    const resume = () => {
      this.#isResting = false;
      this.link.goOn();
    };
    if (milliseconds === 0) clock.nextTurn(resume);
    else clock.after(milliseconds, resume);
  }

  #end(stop: Stop | null): void {
    if (this.#stage === 'ended' || this.link.isClosed) return;
    this.#stage = 'ended';
    this.link.settle();
    this.#owner.ended(this.#done, stop);
  }

  /** Returns the item's bytes; -1 while it is being read. */
  #takeItem(): number {
    const { link } = this;
    const { entry, ordinal, value } = link;
    const message = entry === 0 ? null : link.message();
    // An element is gone only if the shard has given up this node, whose sessions then end.
    if (message === undefined || (message === null && entry > 0)) return -1;
    link.shift(this.#list >= 0);
    if (--this.#items === 0) this.#list = -1;
    if (this.#stop?.kind === 'unhashed') {
      const [, hashLow, hashHigh] = fingerprintOfStored(message!);
      this.#stop.hashes.push([entry, ordinal, hashLow, hashHigh]);
    } else this.#owner.events.item(message ?? value);
    return message === null ? 0 : bodyBytesOf(message);
  }

  #takeNote(): 0 {
    const { note, value } = this.link;
    const { keys, elementsMax } = this.command;
    const { requests } = this.transactions[this.#done]!;
    this.link.shift();
    if (this.#token !== null) this.#addToToken(this.#token, value);
    else if (note === ListNote.number) this.#answerNumber(requests[this.#at]!, value);
    else if (note === ListNote.high) this.#high = value * 2 ** 32;
    else if (note === ListNote.token) this.#addToToken({ bytes: Buffer.alloc(value + 3), length: value, at: 0 }, null);
    else if (note === ListNote.crowded) this.#answer(crowded(this.#owner.session.broker.options.lists.locksMax));
    else if (note === ListNote.isList) this.#answer(wrongType(requests[this.#at]!.keys[0]!, 'a list'));
    else if (note === ListNote.isLock) this.#answerAll(wrongType(keys[value]!, 'a lock'));
    else if (note === ListNote.popped) this.#list = value;
    else if (note === ListNote.elements || note === ListNote.positions) this.#answer((this.#items = value));
    else if (note === ListNote.empty) this.#answer(null);
    else if (note === ListNote.full)
      this.#answerAll(full(requests.length > 1 ? keys[value]! : requests[0]!.keys.at(-1)!));
    else if (note === ListNote.tooLong) this.#answerAll(tooLong(elementsMax));
    else if (note === ListNote.aborted) this.#answerAll(null);
    else if (note === ListNote.unfit) this.#answerAll(wrongType(keys[value]!, unfit));
    else if (note === ListNote.noEnds) this.#answerAll(noEnds(keys[value]!));
    else if (note === ListNote.trimsBack) this.#answerAll(trimsBack(keys[value]!));
    else if (note === ListNote.reversed) this.#answerAll(reversed(keys[value]!));
    else if (note === ListNote.tooMuch) this.#answerAll(new BrokerError('content-too-large', tooMuch));
    else if (note === ListNote.woken) this.#stop = { kind: 'woken' };
    else if (note === ListNote.unhashed) [this.#stop, this.#items] = [{ kind: 'unhashed', hashes: [] }, value];
    else this.#stop = { kind: 'again' };
    return 0;
  }

  #answerNumber({ kind }: ListRequest, value: number): void {
    this.#answer(kind === 'type' ? typeOf(value) : kind === 'timeout' ? this.#high + value : value);
  }

  #addToToken(token: Token, word: number | null): void {
    if (word !== null) token.at = token.bytes.writeUInt32LE(word, token.at);
    this.#token = token.at < token.length ? token : null;
    if (this.#token !== null) return;
    this.#answer(1, 1);
    this.#owner.events.item(token.bytes.subarray(0, token.length));
  }

  #answer(answer: number | null | BrokerError, items = this.#items): void {
    const { requests } = this.transactions[this.#done]!;
    const [request, list] = [requests[this.#at]!, Math.max(0, this.#list)];
    if (++this.#at === requests.length) [this.#done, this.#at] = [this.#done + 1, 0];
    if (this.#items === 0) this.#list = -1;
    this.#owner.answer(request, answer, items, list);
  }

  #answerAll(answer: null | BrokerError): void {
    do this.#answer(answer);
    while (this.#at > 0);
  }
}

const typeOf = (length: number): number =>
  length === lockLength ? KeyType.string : length > 0 ? KeyType.list : KeyType.none;

const crowded = (locksMax: number): BrokerError =>
  new BrokerError('limit-reached', `this database has reached the limit of ${locksMax} locks (redis.locks.max)`);

const unfit =
  'a queue that cannot be used as a list. Check the queue for x-message-groups, x-max-priority, a message TTL of 0, a single active consumer or an exclusive consumer';
const noEnds = (key: string): BrokerError =>
  new BrokerError(
    'precondition-failed',
    `cannot read or trim the right end of the list '${key}' yet: other protocols filled the list, so its order is undecided until the first Redis pop or push. Use the left end instead: for example, LRANGE key 0 9 reads the 10 oldest elements`,
  );
const trimsBack = (key: string): BrokerError =>
  new BrokerError(
    'precondition-failed',
    `LTRIM was rejected, because it could remove unread messages that other protocols have just added to the list '${key}'. Remove elements with LPOP or RPOP instead`,
  );
const reversed = (key: string): BrokerError =>
  new BrokerError(
    'precondition-failed',
    `nothing was removed, because the order of the list '${key}' was reversed after a client read it. Pop from the right to get the oldest elements, or repeat this command to get the newest`,
  );
const tooMuch =
  'the request would take too long, so nothing was changed. Send fewer LREM and LPOS commands per transaction. If even a single command fails, the list has too many requeued or high-priority messages: consume them over AMQP first';

const full = (key: string): BrokerError =>
  new BrokerError(
    'limit-reached',
    `the list '${key}' is full (max-length or max-length-bytes), or is being restored: nothing was changed`,
  );

const tooLong = (elementsMax: number): BrokerError =>
  new BrokerError(
    'content-too-large',
    `the reply would have too many elements: request fewer (redis.reply.elements.max is ${elementsMax}). If your request is already within that limit, Warren is busy with other large replies: try again later`,
  );
