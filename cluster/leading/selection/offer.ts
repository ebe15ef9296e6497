// Shares out the matches of one queue's searches among their consumers, for one hand-over. PURE.
//
// An offer follows the rules of `machine/queue/hand-overs.ts`, so a hand-over has no effect only after a change, which leads to another offer. A match
// stays with its search until a later offer sees that it has left the queue.
//
// Order: consumers of a higher priority first, equal ones in turn. Each gets its matches by priority, then by place.
//
// The work of an offer is bounded. One that ends among matches that wait for their groups leaves less for the next (`held-groups.ts`).

import { creditOf, type Found, type HandOver, lookUp } from '../../machine/queue/hand-overs.ts';
import type { Consumer, Place, Queue } from '../../machine/queue/queue.ts';
import { HeldGroups } from './held-groups.ts';
import { aheadMin, type Match, type Search } from './search.ts';

/** Messages of one hand-over. */
const handedMax = 4_096;
/** Each replica repeats the work for the messages that are handed over. Within one search only look-ups count, so that it reaches its last match. */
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
  /** The work before `extend`. */
  #earlierWork = 0;
  #passingWork = 0;
  #lookUpWork = 0;
  /** The present search ends beyond this `#lookUpWork`. */
  #lookUpWorkMax = offerWorkMax;
  readonly #terms: OfferTerms;
  readonly #rows: number[][] = [];
  /** The ordinals of the handed messages, by their entries. */
  readonly #handed = new Map<number, Set<number>>();
  /** The groups that this offer gives to a consumer. */
  readonly #holders = new Map<number, Consumer>();
  #count = 0;
  readonly #searched = (rows: number) => void (this.#lookUpWork += rows / 2);

  constructor(terms: OfferTerms) {
    this.#terms = terms;
  }

  get work(): number {
    return this.#earlierWork + this.#passingWork + this.#lookUpWork;
  }

  /** Null: there is nothing to hand over. */
  get handOver(): HandOver | null {
    const { queue, asOf } = this.#terms;
    return this.#count === 0 ? null : { queue: queue.uid, asOf, to: this.#rows };
  }

  /** True if the rest must wait for the next offer. */
  get isFull(): boolean {
    return this.#count === handedMax || this.#passingWork + this.#lookUpWork > offerWorkMax;
  }

  /** Allows as much work again, for other searches. The bound on messages stays. */
  extend(): void {
    this.#earlierWork = this.work;
    this.#passingWork = this.#lookUpWork = 0;
  }

  /** Adds the matches of a search that has seen all latecomers. */
  add(search: Search): Outcome {
    const { horizon, asOf, queue, matchesMax } = this.#terms;
    // Priorities give each offer the same order. If earlier look-ups counted, one search would always be cut off.
    this.#lookUpWorkMax = offerWorkMax + (queue.prioritised > 0 ? this.#lookUpWork : 0);
    const { tracks, unseen, servedAt, pass } = search;
    this.#passingWork += 2;
    search.servedAt = 0;
    if (tracks.length === 0 && unseen < 0 && queue.leaving === null) search.emptyAt = asOf;
    const all = tracks.length === 0 || tracks[0]!.priority < unseen ? [] : this.#takersOf(search);
    const takers = this.#withoutReturning(all, servedAt);
    if (takers.length === 0) return 'idle';
    const isPassed = pass?.horizon === horizon && pass.matchesMax === matchesMax;
    const isExhausted = isPassed ? pass.isExhausted : this.#handMatches(search, [...takers]);
    if (this.#noteService(takers, isExhausted === true ? asOf : 0)) {
      search.servedAt = asOf;
      return 'served';
    }
    if (isExhausted === null || takers.length < all.length) return 'unfinished';
    if (this.#count === 0) search.pass = { horizon, matchesMax, isExhausted };
    return 'idle';
  }

  /** True if the takers that still have credit can get nothing more. Null if the offer ends before the last match. */
  #handMatches(search: Search, takers: Taker[]): boolean | null {
    const { unseen } = search;
    const held = new HeldGroups(takers.map(({ consumer }) => consumer));
    const handedBefore = this.#count;
    let passed = 0;
    for (const { priority, matches } of search.tracks)
      if (priority >= unseen) passed += this.#handTrack(matches, takers, held);
    search.tracks = search.tracks.filter(({ matches }) => matches.length > 0);
    const credit = takers.reduce((sum, taker) => sum + taker.credit, 0);
    // This offer gives these matches, or their groups, to other selectors. As many may come again, and the search must get past them to its own.
    const shared = passed - held.blocked - (this.#count - handedBefore);
    const wanted = passed + shared + Math.max(held.blocked, Math.min(credit, furtherMax)) + aheadMin;
    // An offer that ends early has not counted all waiting matches. If the search stopped for them, it would never reach lower priorities.
    search.wanted = this.#isSpent ? Math.max(search.wanted, wanted) : wanted;
    if (this.#isSpent || takers.length === 0) return null;
    // Matches that wait for their groups can fill a search's memory. It cannot go on then.
    return unseen < 0 || held.blocked >= this.#terms.matchesMax;
  }

  get #isSpent(): boolean {
    return this.#count === handedMax || this.#lookUpWork > this.#lookUpWorkMax;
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
    this.#passingWork += 2 * consumers.size;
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
  #handTrack(matches: Match[], takers: Taker[], held: HeldGroups): number {
    let [at, kept] = [0, 0];
    for (; at < matches.length && takers.length > 0 && !this.#isSpent; at++) {
      const match = matches[at]!;
      if (held.passes(match) || this.#hand(match, takers, held)) matches[kept++] = match;
    }
    this.#passingWork += 2 * at;
    matches.splice(kept, at - kept);
    return kept;
  }

  /** Gives the match to the next taker that may have it, if there is one. False if it has left the queue. */
  #hand(match: Match, takers: Taker[], held: HeldGroups): boolean {
    const { index, ordinal } = match;
    const { queue } = this.#terms;
    const found = lookUp(queue, match, this.#searched);
    this.#lookUpWork += lookUpWork + takers.length / 8;
    if (found === null) return false;
    const { claim } = found;
    if (claim !== null) match.group = claim.key;
    if (held.passes(match)) return true;
    if (claim !== null && (claim.isHeldUp || (claim.holder !== null && !held.takers.has(claim.holder)))) {
      held.hold(match, { watch: queue.selecting!.watchGroup(claim.key), holder: claim.isHeldUp ? null : claim.holder });
      return true;
    }
    const holder = claim && (claim.holder ?? this.#holders.get(claim.key));
    const at = holder ? takers.findIndex(({ consumer }) => consumer === holder) : 0;
    const handed = this.#handed.get(index) ?? new Set();
    if (at < 0 || handed.has(ordinal)) {
      if (claim !== null) held.hold(match, undefined);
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
    else held.takers.delete(consumer);
    return true;
  }
}
