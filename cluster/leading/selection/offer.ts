// Shares out the matches of one queue's searches among their consumers, for one hand-over. PURE.
//
// An offer follows the rules of `machine/queue/hand-overs.ts`, so a hand-over has no effect only after a change, which leads to another offer. A match
// stays with its search until a later offer sees that it has left the queue.
//
// Order: consumers of a higher priority first, equal ones in turn. Each gets its matches by priority, then by place.
//
// The work of an offer is bounded. To pass thousands of matches that wait for their groups, several offers continue one round (`Search.round`).

import { creditOf, type Found, type HandOver, lookUp } from '../../machine/queue/hand-overs.ts';
import type { Consumer, Place, Queue } from '../../machine/queue/queue.ts';
import { aheadMin, type Match, type Round, type Search, type Track } from './search.ts';

/** Messages of one hand-over. */
const handedMax = 4_096;
/** Each replica repeats the work for the messages that are handed over. */
const offerWorkMax = 150_000;
const lookUpWork = 30;
/** A search for consumers with credit goes on by this many matches at a time. */
const furtherMax = 1_024;

/** What the leader remembers of a consumer between offers. */
export interface Service {
  /** The entry after which it was last served, plus a fraction for its place in that offer. The consumer with the lowest value is next. */
  servedAt: number;
  /** The last entry after which the queue had nothing for the consumer. */
  emptyAt: number;
}

export interface OfferTerms {
  readonly queue: Queue;
  /** The last entry that was applied. */
  readonly asOf: number;
  /** As `Horizons.last`. */
  readonly horizon: Place;
  /** The most matches of one search. */
  readonly matchesMax: number;
  serviceOf(consumer: Consumer): Service;
  hasExpired(place: Place, found: Found): boolean;
}

interface Taker {
  readonly consumer: Consumer;
  credit: number;
  /** As in `HandOver.to`. */
  readonly row: number[];
}

/** `idle`: the search had nothing to do. `unfinished`: another offer may achieve more, even without a change. */
export type Outcome = 'idle' | 'served' | 'unfinished';

export class Offer {
  work = 0;
  readonly #terms: OfferTerms;
  readonly #rows: number[][] = [];
  /** The ordinals of the handed messages, by their entries. */
  readonly #handed = new Map<number, Set<number>>();
  /** The groups that this offer gives to a consumer. */
  readonly #holders = new Map<number, Consumer>();
  #count = 0;
  readonly #searched = (rows: number) => void (this.work += rows / 2);

  constructor(terms: OfferTerms) {
    this.#terms = terms;
  }

  /** Null: there is nothing to hand over. */
  get handOver(): HandOver | null {
    const { queue, asOf } = this.#terms;
    return this.#count === 0 ? null : { queue: queue.uid, asOf, to: this.#rows };
  }

  /** True if the rest must wait for the next offer. */
  get isFull(): boolean {
    return this.#count === handedMax || this.work > offerWorkMax;
  }

  /** Adds the matches of a search that has seen all latecomers. */
  add(search: Search): Outcome {
    const { horizon, asOf, queue } = this.#terms;
    this.work += 2;
    const { tracks, unseen } = search;
    if (tracks.length === 0 && unseen < 0 && queue.leaving === null) search.emptyAt = asOf;
    const { servedAt } = search;
    search.servedAt = 0;
    if (tracks.length === 0 || tracks[0]!.priority < unseen) return 'idle';
    const all = this.#takersOf(search);
    if (all.length === 0) {
      search.round = null;
      return 'idle';
    }
    const takers = this.#withoutReturning(all, servedAt);
    const round = this.#roundOf(search, takers);
    const isExhausted = this.#handMatches(search, round, [...takers]);
    round.takers = new Set(takers.filter(({ credit }) => credit > 0).map(({ consumer }) => consumer));
    if (this.#noteService(takers, isExhausted ? (round.horizon === horizon ? asOf : round.asOf) : 0)) {
      search.servedAt = asOf;
      return 'served';
    }
    if (takers.length < all.length) return 'unfinished';
    return search.round === null || (round.isAtEnd && round.horizon === horizon) ? 'idle' : 'unfinished';
  }

  /** Continues the search's round, or begins one. */
  #roundOf(search: Search, takers: readonly Taker[]): Round {
    const { horizon, asOf, queue } = this.#terms;
    const { round } = search;
    const isCurrent = round !== null && (!round.isAtEnd || round.horizon === horizon);
    if (isCurrent && takers.every(({ consumer }) => round.takers.has(consumer))) return round;
    const priority = queue.terms.rankUsual;
    search.round = { priority, asOf, horizon, takers: new Set(), passed: 0, heldUp: new Set(), isAtEnd: false };
    return search.round;
  }

  /** True if the takers that still have credit can get nothing more. */
  #handMatches(search: Search, round: Round, takers: Taker[]): boolean {
    const { unseen } = search;
    let passed = 0;
    round.isAtEnd = true;
    for (const track of search.tracks) {
      if (track.priority < unseen || !round.isAtEnd) break;
      passed += this.#handTrack(search, track, round, takers);
      round.isAtEnd = takers.length > 0 && !this.isFull;
    }
    search.tracks = search.tracks.filter(({ matches }) => matches.length > 0);
    const credit = takers.reduce((sum, taker) => sum + taker.credit, 0);
    const wanted = passed + Math.max(round.passed, Math.min(credit, furtherMax)) + aheadMin;
    // A full offer has not counted all waiting matches. If the search stopped for them, it would never reach lower priorities.
    search.wanted = this.isFull ? Math.max(search.wanted, wanted) : wanted;
    // Matches that wait for their groups can fill a search's memory. It cannot go on then.
    const isFilled = search.round === round && unseen <= round.priority && round.passed >= this.#terms.matchesMax;
    return round.isAtEnd && (unseen < 0 || isFilled);
  }

  /** Adds the rows of the takers. True if there are any. `emptyAt`: for the others; 0: more may come. */
  #noteService(takers: readonly Taker[], emptyAt: number): boolean {
    const { serviceOf, asOf } = this.#terms;
    const served = takers.filter(({ row }) => row.length > 2).sort((a, b) => a.row.length - b.row.length);
    for (const [at, { consumer, row }] of served.entries()) {
      this.#rows.push(row);
      serviceOf(consumer).servedAt = asOf + at / served.length;
    }
    for (const { consumer, row } of takers) if (emptyAt > 0 && row.length === 2) serviceOf(consumer).emptyAt = emptyAt;
    return served.length > 0;
  }

  /** The consumers with credit, in the order of service. */
  #takersOf({ consumers }: Search): Taker[] {
    const { serviceOf } = this.#terms;
    const takers: Taker[] = [];
    for (const consumer of consumers) {
      const credit = creditOf(consumer);
      if (credit > 0) takers.push({ consumer, credit, row: [consumer.owner.node, consumer.number] });
    }
    this.work += 2 * consumers.size;
    return takers.sort(
      ({ consumer: a }, { consumer: b }) => b.priority - a.priority || serviceOf(a).servedAt - serviceOf(b).servedAt,
    );
  }

  /**
   * A return during a hand-over voids it for all consumers of that selector. So that one of them cannot stop the others, it is left out of the next
   * offer, unless none of its priority would remain.
   */
  #withoutReturning(takers: Taker[], servedAt: number): Taker[] {
    if (servedAt === 0 || takers.length < 2) return takers;
    const rest = takers.filter(
      ({ consumer }) => consumer.changedAt <= servedAt || this.#terms.serviceOf(consumer).servedAt < servedAt,
    );
    return rest[0]?.consumer.priority === takers[0]!.consumer.priority ? rest : takers;
  }

  /** Drops the matches that have left the queue, as far as it looks. Returns how many others it has passed. */
  #handTrack(search: Search, { priority, matches }: Track, round: Round, takers: Taker[]): number {
    const hasGroups = priority === round.priority;
    const first = hasGroups ? round.passed : 0;
    let [at, kept] = [first, first];
    // Each search looks at one match at least, so that none starves.
    for (
      ;
      at < matches.length && takers.length > 0 && this.#count < handedMax && (at === first || !this.isFull);
      at++
    ) {
      const match = matches[at]!;
      this.work += 2;
      const count = this.#count;
      if (round.heldUp.has(match.group ?? 0) || this.#hand(match, takers, round.heldUp)) matches[kept++] = match;
      // This match is part of the hand-over, which may have no effect. So the next offer must not begin behind it. Urgent ones are before any round.
      const isHanded = this.#count > count || (matches[kept - 1] === match && match.group === undefined);
      if (isHanded && priority <= round.priority) search.round = null;
    }
    matches.splice(kept, at - kept);
    if (hasGroups) round.passed = kept;
    return kept;
  }

  /** Gives the match to the next taker that may have it, if there is one. False if it has left the queue. */
  #hand(match: Match, takers: Taker[], heldUp: Set<number>): boolean {
    const { index, ordinal } = match;
    const found = lookUp(this.#terms.queue, match, this.#searched);
    this.work += lookUpWork;
    if (found === null) return false;
    const { claim } = found;
    if (claim !== null) match.group = claim.key;
    // The machine cannot know that an earlier message of the group is a match too.
    if (claim !== null && heldUp.has(claim.key)) return true;
    const holder = claim && (claim.holder ?? this.#holders.get(claim.key));
    const at = holder ? takers.findIndex(({ consumer }) => consumer === holder) : 0;
    const handed = this.#handed.get(index) ?? new Set();
    this.work += takers.length / 8;
    if (at < 0 || claim?.isHeldUp || handed.has(ordinal)) {
      if (claim !== null) heldUp.add(claim.key);
      return true;
    }
    const taker = takers[at]!;
    const { consumer } = taker;
    taker.row.push(index, ordinal);
    this.#handed.set(index, handed.add(ordinal));
    this.#count++;
    if (claim !== null) this.#holders.set(claim.key, consumer);
    // The hand-over drops an expired message, which takes no credit.
    if (this.#terms.hasExpired(match, found)) return true;
    // The taker goes behind the others of its priority.
    takers.splice(at, 1);
    const last = takers.findLastIndex((other) => other.consumer.priority >= consumer.priority);
    if (--taker.credit > 0) takers.splice(last + 1, 0, taker);
    return true;
  }
}
