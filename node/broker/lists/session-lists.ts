// The lists of one session: sends its transactions to their shards in rounds (`round.ts`), makes missing lists, and ends waits.
//
// One round is under way at a time, with as many transactions as wait for one shard. So a shard can stop anywhere in it, and none overtakes another.
//
// State owned: the transactions without an answer, the session's links, the lists that it watches, and the timer of its wait.

import { isInForce, isLockKind, type LearnedHash, letterVhostOf, type Timer } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { Reply } from '../api.ts';
import type { SessionContext } from '../context.ts';
import { whenFresh } from '../fresh.ts';
import { databaseShard } from '../topology/list-queues.ts';
import { mayBeApplied, shardUnavailable } from '../unavailable.ts';
import {
  type BrokerLists,
  KeyType,
  type ListEvents,
  type ListRequest,
  type ListTransaction,
  type NamesPage,
} from './api.ts';
import { ListCounts } from './counts.ts';
import { encode } from './encoding.ts';
import {
  type Anchor,
  apartFromLock,
  countUse,
  deleteStream,
  divide,
  dropIfIdle,
  isOfHeldLock,
  type Location,
  locate,
  makeList,
  namesOf,
  namesStream,
  notLockError,
  ownNamesOf,
  refusalOf,
} from './keys.ts';
import type { Link } from './link.ts';
import { ownKeysMax, timerMillisecondsMax, tooManyKeys, tooManyWait, type Waiter } from './links.ts';
import type { Poller } from './polls.ts';
import { Round, type RoundOwner, type Stop } from './round.ts';

/** Lists that one session makes at a time. */
const madeAtOnceMax = 64;
/** About the time of a commit. */
const retryMilliseconds = 5;

const takingStreams = new Set<ListRequest['kind']>(['type', 'delete', 'timeout', 'persist']);

interface Watches extends Anchor {
  readonly keys: Set<string>;
  /** One has failed, or the shard may have forgotten them. */
  isLost: boolean;
}

export class SessionLists implements BrokerLists, RoundOwner, Waiter {
  readonly session: SessionContext;
  readonly events: ListEvents;
  hasLeft = false;
  readonly #counts: ListCounts;
  readonly #links = new Map<number, Link>();
  /** Links whose state in the shard is unknown. Each closes once its popped elements are sent: they would return, and arrive all the same. */
  readonly #retired = new Set<Link>();
  #waiting: ListTransaction[] = [];
  #round: Round | null = null;
  /** A round, or what the next one needs, is under way. */
  #isBusy = false;
  #isProceeding = false;
  /** Transactions of the next round. Few after a stop, because their values may have to be sent again. */
  #roundMax = Number.POSITIVE_INFINITY;
  #hashes: readonly LearnedHash[] = [];
  /** When the first transaction fails, if it keeps being put off. */
  #retriesEnd: number | null = null;
  /** For a pop from several shards: its keys that had nothing, and the pop from the next one. */
  #tried = 0;
  #trial: { readonly request: ListRequest; isEmpty: boolean } | null = null;
  /** The present round looks for locks, and has found this one; and the last transaction for which there was none. */
  #probe: { lock: string | null } | null = null;
  #probed: ListTransaction | null = null;
  #poller: Poller | null = null;
  #watches: Watches | null = null;
  /** This session's part of `Links.watchedKeys`. */
  #watchedKeys = 0;
  /** The transaction whose time to wait runs, or is over. */
  #wait: { readonly transaction: ListTransaction; readonly turn: number; timer: Timer | null } | null = null;
  /** Set by `stopWaiting`. */
  #stopped: (() => void) | null = null;

  constructor(session: SessionContext, events: ListEvents) {
    this.session = session;
    this.events = events;
    this.#counts = new ListCounts(session);
  }

  run(transactions: readonly ListTransaction[]): void {
    this.#waiting = this.#waiting.concat(transactions);
    this.#proceed();
  }

  refusal(request: ListRequest): BrokerError | null {
    return refusalOf(this.session, request);
  }

  names(cursor: number, count: number, reply: Reply<NamesPage>): void {
    this.session.received();
    whenFresh(this.session, reply, () => reply({ ok: true, value: namesOf(this.session, cursor, count) }));
  }

  ownNames(reply: Reply<readonly string[]>): void {
    this.session.received();
    whenFresh(this.session, reply, () => reply({ ok: true, value: ownNamesOf(this.session) }));
  }

  resume(): void {
    this.#round?.pump();
  }

  endReply(): void {
    for (const link of this.#links.values()) link.endReply();
    for (const link of this.#retired) link.endReply();
  }

  cutReply(): void {
    for (const link of this.#openLinks()) link.cutReply();
  }

  takeWhenSent(): (() => void) | undefined {
    const links = this.#openLinks().filter((link) => link.beginWrite());
    if (links.length === 0) return undefined;
    return () => {
      if (this.hasLeft) return;
      for (const link of links) link.sent();
      this.#closeRetired();
    };
  }

  leave(): void {
    this.hasLeft = true;
    this.#interrupt();
    this.resume();
  }

  stopWaiting(stopped: () => void): void {
    this.#stopped = stopped;
    this.#interrupt();
  }

  /** Ends a wait that the user's rights, or the places of its queues, no longer allow. */
  review(): void {
    if (this.#poller !== null && this.refusal(this.#waiting[0]!.requests[0]!) !== null) return this.#interrupt();
    const round = this.#round;
    if (round === null || !round.command.waits) return;
    const location = locate(this.session, round.transactions.at(-1)!.requests, null);
    if (location instanceof BrokerError || location.shard !== round.link.shard) round.interrupt();
  }

  /** `done` is called when the unsent elements have returned, or that is unknown. */
  close(done: () => void): void {
    const { links } = this.session.broker;
    const open = this.#openLinks();
    let left = open.length + 1;
    const oneIsDone = () => void (--left === 0 && done());
    this.#wait?.timer?.cancel();
    links.endWait(this);
    if (this.#poller !== null && links.polls.delete(this.#poller))
      for (const key of this.#poller.keys) countUse(this.session, key);
    this.#countKeys();
    for (const link of open) links.close(link, this.session, oneIsDone);
    oneIsDone();
  }

  // -- the next round ---------------------------------------------------------------------------------------------------------------

  #proceed(): void {
    if (this.#isProceeding) return;
    this.#isProceeding = true;
    while (!this.#isBusy && this.#waiting.length > 0 && this.session.isOpen) {
      this.session.received();
      if (this.#isBarred(this.#waiting[0]!)) this.#stop();
      else if (this.session.gate.isShut) this.#awaitMetadata();
      else this.#begin(this.#waiting[0]!);
    }
    this.#isProceeding = false;
  }

  #isBarred({ waitMilliseconds }: ListTransaction): boolean {
    return this.#stopped !== null && waitMilliseconds !== undefined;
  }

  #stop(): void {
    this.#isBusy = true;
    this.#stopped!();
  }

  /** Nothing is sent until the returned function is called. If that gets an error, so many transactions fail. */
  #pause(failing = 1): (error?: BrokerError | null) => void {
    this.#isBusy = true;
    return (error) => {
      if (error) this.#fail(failing, error);
      this.#isBusy = false;
      this.#proceed();
    };
  }

  #awaitMetadata(): void {
    const goOn = this.#pause(Number.POSITIVE_INFINITY);
    whenFresh(this.session, (outcome) => goOn(outcome.ok ? null : outcome.error), goOn);
  }

  #isThrottled({ requests }: ListTransaction): boolean {
    return requests.some((request) => 'values' in request) && this.session.waitMilliseconds > 0;
  }

  #rest(milliseconds: number): void {
    const { session } = this;
    const goOn = this.#pause();
    session.broker.clock.after(milliseconds, () => session.attempt(goOn));
  }

  #begin(first: ListTransaction): void {
    const { requests, isDivisible } = first;
    if (requests[0]!.kind === 'unwatch') return this.#fail(1, null);
    const location = this.#keysRefusal(first) ?? locate(this.session, requests, this.#watches);
    if (!(location instanceof BrokerError)) {
      if (requests[0]!.kind === 'check' && this.#areWatchesLost()) this.#fail(1, null);
      else if (this.#isThrottled(first)) this.#rest(this.session.restMilliseconds);
      else if (location.unlocked.length > 0 && isDivisible === true) this.#replaceFirst(divide(this.session, requests));
      else if (location.unlocked.length > 0 && this.#probed !== first) this.#probeLocks(location.unlocked);
      else if (location.missing.length > 0) this.#makeLists(location);
      else if (this.session.broker.cluster.pipe(location.shard).isStalled)
        this.#fail(1, shardUnavailable(location.shard, mayBeApplied));
      else this.#send(location.shard, this.#nextTransactions(location.shard));
    } else if (location.code === 'wrong-type' && requests.every((one) => this.isOfStream(one)))
      this.#askStreams(requests);
    else if (
      isDivisible === true &&
      (location.code === 'cross-shard' ||
        (location.code === 'wrong-type' && requests.some((one) => this.isOfStream(one))))
    )
      this.#replaceFirst(divide(this.session, requests));
    else if (location.code === 'cross-shard' && requests[0]!.kind === 'pop' && requests[0]!.keys.length <= ownKeysMax)
      this.#tryNextList(first);
    else if (location.code === 'cross-shard' && requests[0]!.kind === 'move') {
      const goOn = this.#pause();
      dropIfIdle(this.session, requests[0]!.keys[1]!, (isGoing) => (isGoing ? this.#retry(goOn) : goOn(location)));
    } else this.#fail(1, location);
  }

  #replaceFirst(parts: readonly ListTransaction[]): void {
    this.#waiting = [...parts, ...this.#waiting.slice(1)];
  }

  /** The requests are of one kind. */
  #askStreams([first, ...others]: readonly ListRequest[]): void {
    if (first!.kind === 'type') return this.#fail(1, KeyType.stream);
    // A stream has no timeout.
    if (first!.kind !== 'delete') return this.#fail(1, 0);
    if (others.length > 0) this.#replaceFirst([{ requests: [first!] }, { requests: others, isDivisible: true }]);
    const goOn = this.#pause();
    deleteStream(this.session, first!.keys[0]!, (outcome) => {
      this.#fail(1, outcome.ok ? 1 : outcome.error);
      goOn();
    });
  }

  /** Looks for locks before a transaction goes to a shard that does not know them. */
  #probeLocks(keys: readonly string[]): void {
    const requests = keys.map((key) => ({ kind: 'type' as const, keys: [key] }));
    this.#probe = { lock: null };
    this.#send(databaseShard(this.session), [{ requests }]);
  }

  isOfStream({ kind, keys }: ListRequest): boolean {
    return takingStreams.has(kind) && namesStream(this.session, keys[0]!);
  }

  /** A pop from lists of several shards tries one list at a time, and all again once one has an element. */
  #tryNextList(pop: ListTransaction): void {
    const { broker, vhost } = this.session;
    const {
      requests: [request],
      waitMilliseconds,
    } = pop;
    if (waitMilliseconds !== undefined && this.#wait?.transaction !== pop) this.#startTimer(pop, waitMilliseconds);
    if (this.#tried === 0 || this.#retriesEnd !== null) for (const key of request!.keys) countUse(this.session, key);
    for (; this.#tried < request!.keys.length; this.#tried++) {
      const queue = broker.cluster.metadata.queue(vhost, request!.keys[this.#tried]!);
      if (queue === undefined) continue;
      this.#trial = { request: { ...request!, keys: [queue.name] }, isEmpty: false };
      return this.#send(queue.shard, [{ requests: [this.#trial.request] }]);
    }
    this.#tried = 0;
    if (waitMilliseconds === undefined || this.#isOver(pop)) this.#fail(1, null);
    else if (broker.links.waiting >= broker.options.lists.waitingMax)
      this.#fail(1, tooManyWait(this.session.broker.options.lists));
    else this.#beginPoll(request!);
  }

  #beginPoll({ keys }: ListRequest): void {
    const { session } = this;
    const { links } = session.broker;
    const goOn = this.#pause();
    const wake = () => {
      links.endWait(this);
      this.#poller = null;
      session.attempt(goOn);
    };
    links.beginWait(this);
    const use = (name: string) => countUse(session, name);
    links.polls.add((this.#poller = { turn: this.#wait!.turn, vhost: session.vhost, keys, use, wake }));
  }

  /** Ends the wait of the present pop or move. */
  #interrupt(): void {
    this.#round?.interrupt();
    if (this.#poller === null) return;
    this.session.broker.links.polls.delete(this.#poller);
    this.#poller.wake();
  }

  /** The first transaction, and those that can follow it in a round. One that begins or ends watches is the first and the last. */
  #nextTransactions(shard: number): ListTransaction[] {
    const waiting = this.#waiting;
    const isOfWatches = ({ requests: [request] }: ListTransaction) =>
      request!.kind === 'watch' || request!.kind === 'unwatch' || (this.#watches !== null && request!.kind === 'check');
    let count = 1;
    for (; count < Math.min(waiting.length, this.#roundMax); count++) {
      const [last, next] = [waiting[count - 1]!, waiting[count]!];
      if (last.waitMilliseconds !== undefined || isOfWatches(last) || isOfWatches(next)) break;
      if (this.#isThrottled(next) || this.#isBarred(next)) break;
      const location = this.#keysRefusal(next) ?? locate(this.session, next.requests, null);
      if (location instanceof BrokerError || location.shard !== shard) break;
      if (location.missing.length + location.unlocked.length > 0) break;
    }
    return waiting.slice(0, count);
  }

  /** Makes lists for the first transaction, and for those behind it that do not wait. */
  #makeLists({ shard, missing }: Location): void {
    const names = new Set(missing);
    for (const { requests, waitMilliseconds } of this.#waiting.slice(0, madeAtOnceMax)) {
      const location = locate(this.session, requests, null);
      if (waitMilliseconds !== undefined || location instanceof BrokerError || location.shard !== shard) break;
      if (location.unlocked.length > 0) break;
      for (const name of location.missing) names.add(name);
    }
    const goOn = this.#pause();
    let left = Math.min(names.size, madeAtOnceMax);
    let error: BrokerError | null = null;
    for (const name of [...names].slice(0, left)) {
      const made: Reply<unknown> = (outcome) => {
        const isThere = this.session.broker.cluster.metadata.queue(this.session.vhost, name) !== undefined;
        if (!outcome.ok && !isThere && missing.includes(name)) error = outcome.error;
        if (--left === 0) goOn(error ?? this.#lateness());
      };
      if (missing.includes(name) || this.session.rights.has('configure', 'queue', name))
        makeList(this.session, name, shard, made);
      else made({ ok: true, value: null });
    }
  }

  #send(shard: number, transactions: readonly ListTransaction[]): void {
    const { broker, vhostUid } = this.session;
    const vhost = letterVhostOf(vhostUid);
    const { elementsMax, commandBytesMax, waitingMax, locksMax } = broker.options.lists;
    const link = this.#links.get(shard) ?? broker.links.open(shard, () => this.session.attempt(() => this.resume()));
    this.#links.set(shard, link);
    const last = transactions.at(-1)!;
    const waits = last.waitMilliseconds !== undefined && !this.#isOver(last) && broker.links.waiting < waitingMax;
    const watches = this.#watches?.shard === shard;
    const command = {
      client: link.number,
      vhost,
      elementsMax,
      waits,
      watches,
      hashes: this.#hashes,
      ...encode(transactions, isInForce('entries', broker.cluster.metadata.machineVersion) ? locksMax : null),
    };
    const json = JSON.stringify(command);
    if (Buffer.byteLength(json) > commandBytesMax) {
      if (transactions.length > 1) return this.#send(shard, transactions.slice(0, transactions.length >> 1));
      const text = `nothing was changed: the keys and commands exceed ${commandBytesMax} bytes, not counting values. Send fewer keys or commands at a time`;
      this.#probe = null;
      return this.#fail(1, new BrokerError('content-too-large', text));
    }
    if (this.hasLeft) link.returnUnsent();
    link.settle(true);
    this.#isBusy = true;
    this.#round = new Round(this, link, transactions, command);
    this.#countKeys();
    if (waits) broker.links.beginWait(this);
    if (waits && this.#wait?.transaction !== last) this.#startTimer(last, last.waitMilliseconds!);
    this.#round.send(json);
  }

  #startTimer(transaction: ListTransaction, milliseconds: number, turn = this.session.broker.links.nextTurn()): void {
    const timer = this.session.broker.clock.after(Math.min(milliseconds, timerMillisecondsMax), () => {
      if (milliseconds > timerMillisecondsMax)
        return this.#startTimer(transaction, milliseconds - timerMillisecondsMax, turn);
      this.#wait = { transaction, turn, timer: null };
      this.#interrupt();
    });
    this.#wait = { transaction, turn, timer };
  }

  #isOver(transaction: ListTransaction): boolean {
    return this.hasLeft || (this.#wait?.transaction === transaction && this.#wait.timer === null);
  }

  // -- answers ----------------------------------------------------------------------------------------------------------------------

  answer(request: ListRequest, given: number | null | BrokerError, items: number, list: number): void {
    const { kind, keys } = request;
    if (!this.session.isOpen) return;
    if (this.#probe !== null) return void (given === KeyType.string && (this.#probe.lock = keys[0]!));
    const trial = this.#trial?.request === request ? this.#trial : null;
    if (trial !== null && given === null) return void (trial.isEmpty = true);
    const answer = (given ? null : this.#missingLockError(request)) ?? given ?? this.#waitRefusal(request);
    this.#counts.answered(request, answer, list);
    if (kind === 'watch') {
      const shard = this.#round?.link.shard ?? databaseShard(this.session);
      this.#watches ??= { shard, name: keys[0]!, keys: new Set(), isLost: false };
      // A client that has not waited for this answer relies on the watch.
      if (typeof answer === 'number') this.#watches.keys.add(keys[0]!);
      else this.#watches.isLost = true;
    } else if (keys.length === 0 && this.#watches !== null) this.#endWatches(this.#watches);
    this.events.answered(answer, items, trial === null ? list : this.#tried);
  }

  /** The error for a request that has found no lock of its own, under the name of another kind of key. */
  #missingLockError(request: ListRequest): BrokerError | null {
    const error = isLockKind(request.kind) ? notLockError(this.session, request.keys[0]!) : null;
    const isItsOwn = ({ requests }: ListTransaction) => requests[0] === request && isOfHeldLock(requests);
    return error !== null && this.#round?.transactions.some(isItsOwn) ? error : null;
  }

  /** The error for a request that has found nothing, and was not allowed to wait. */
  #waitRefusal(request: ListRequest): BrokerError | null {
    const last = this.#round?.transactions.at(-1);
    if (last?.requests[0] !== request || last.waitMilliseconds === undefined || this.#isOver(last)) return null;
    return tooManyWait(this.session.broker.options.lists);
  }

  ended(done: number, stop: Stop | null): void {
    const { broker } = this.session;
    const { link, transactions } = this.#round!;
    this.#round = null;
    broker.links.endWait(this);
    this.#countKeys();
    const lock = this.#probe?.lock ?? null;
    if (this.#probe !== null) this.#probed = done > 0 ? this.#waiting[0]! : null;
    else if (this.#trial?.isEmpty) this.#tried++;
    else this.#remove(done);
    this.#trial = this.#probe = null;
    if (done > 0 || stop?.kind !== 'again') this.#retriesEnd = null;
    this.#roundMax = stop === null || stop.kind === 'woken' ? 2 * this.#roundMax : Math.max(1, done);
    this.#hashes = stop?.kind === 'unhashed' ? stop.hashes : done > 0 ? [] : this.#hashes;
    const goOn = this.#pause(stop?.kind === 'unknown' ? transactions.length - done : 1);
    if (stop?.kind === 'unknown') {
      this.#retire(link);
      return goOn(stop.error ?? shardUnavailable(link.shard, mayBeApplied));
    }
    if (stop?.kind === 'woken' && this.#isOver(this.#waiting[0]!)) this.#fail(1, null);
    if (stop?.kind === 'again') this.#retry(goOn);
    else goOn(lock === null ? null : apartFromLock(lock));
  }

  #retry(goOn: (error?: BrokerError) => void): void {
    const error = this.#lateness();
    if (error === null) this.session.broker.clock.after(retryMilliseconds, () => this.session.attempt(goOn));
    else goOn(error);
  }

  /** The first transaction is put off. Returns an error once that has gone on for too long. */
  #lateness(): BrokerError | null {
    const { clock, options } = this.session.broker;
    this.#retriesEnd ??= clock.now() + options.lists.deadlineMilliseconds;
    if (clock.now() < this.#retriesEnd) return null;
    return new BrokerError(
      'unavailable',
      'timed out waiting for a list that this command uses, which may be in the middle of being created or deleted; nothing was changed, try again',
    );
  }

  /** Answers the first transactions without their shard. */
  #fail(count: number, answer: BrokerError | number | null): void {
    this.#hashes = [];
    this.#retriesEnd = null;
    for (const { requests } of this.#remove(count)) for (const request of requests) this.answer(request, answer, 0, 0);
  }

  #remove(count: number): ListTransaction[] {
    const removed = this.#waiting.splice(0, count);
    if (count > 0) this.#tried = 0;
    if (this.#wait !== null && removed.includes(this.#wait.transaction)) {
      this.#wait.timer?.cancel();
      this.#wait = null;
    }
    return removed;
  }

  #openLinks(): Link[] {
    return [...this.#links.values(), ...this.#retired];
  }

  #retire(link: Link): void {
    this.#links.delete(link.shard);
    this.#retired.add(link);
    if (this.#watches?.shard === link.shard) this.#watches.isLost = true;
    if (link.hasUnsent) link.interrupt(this.session, false, () => {});
    this.#closeRetired();
  }

  #closeRetired(): void {
    for (const link of this.#retired)
      if (!link.hasUnsent && this.#retired.delete(link)) this.session.broker.links.close(link, this.session, null);
  }

  // -- watches ----------------------------------------------------------------------------------------------------------------------

  #keysRefusal(transaction: ListTransaction): BrokerError | null {
    const added = this.#keysAddedBy(transaction);
    if (added === 0) return null;
    const { options, links } = this.session.broker;
    const { keysMax, watchedMax } = options.lists;
    if (transaction.requests[0]!.kind === 'watch' && this.#watchedKeys + added > keysMax)
      return new BrokerError('too-many-requests', `a connection can watch at most ${keysMax} keys (redis.keys.max)`);
    if (this.#watchedKeys + added <= ownKeysMax || links.watchedKeys + added <= watchedMax) return null;
    return tooManyKeys(options.lists);
  }

  #keysAddedBy({ requests, waitMilliseconds }: ListTransaction): number {
    if (waitMilliseconds !== undefined) return requests[0]!.keys.length;
    return requests[0]!.kind === 'watch' ? requests.filter(({ keys }) => !this.#watches?.keys.has(keys[0]!)).length : 0;
  }

  #countKeys(): void {
    const last = this.#round?.transactions.at(-1);
    const count = this.session.isOpen ? (this.#watches?.keys.size ?? 0) + (last ? this.#keysAddedBy(last) : 0) : 0;
    this.session.broker.links.watchedKeys += count - this.#watchedKeys;
    this.#watchedKeys = count;
  }

  /** A shard ends the watches itself at a `check`, and at the next command. Many keys must not wait for that. */
  #endWatches({ shard, keys }: Watches): void {
    if (this.#round === null && keys.size > ownKeysMax)
      this.#links.get(shard)?.interrupt(this.session, false, () => {});
    this.#watches = null;
    this.#countKeys();
  }

  /** Also true if a watched name has got a queue in another shard. */
  #areWatchesLost(): boolean {
    if (this.#watches === null) return false;
    const { shard, keys, isLost } = this.#watches;
    const { broker, vhost } = this.session;
    return isLost || [...keys].some((key) => (broker.cluster.metadata.queue(vhost, key)?.shard ?? shard) !== shard);
  }
}
