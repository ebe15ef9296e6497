// The searches of one queue: follows its changes, and decides which search looks at which messages next. PURE.
//
//   what has changed ──► steps: a page of latecomers or of one priority, read and evaluated (`step.ts`) ──► matches ──► an offer (`offer.ts`)
//
// State owned: a search for each selector, the latecomers that not all have seen, and the steps that have not ended. All of it can be lost: the next
// leader begins at the front of the queue.
//
// Invariant: a search sees all latecomers, and all messages of higher priorities, before any of its matches is offered.

import { countWhile } from '../../machine/bisection.ts';
import type { HandOver } from '../../machine/queue/hand-overs.ts';
import { type Consumer, isEarlier, type Queue } from '../../machine/queue/queue.ts';
import { type Latecomer, latecomersMax, type Selecting } from '../../machine/queue/selecting.ts';
import { waitingPage } from '../../machine/queue/waiting-pages.ts';
import type { Selectors } from '../../options.ts';
import { Horizons } from './horizons.ts';
import { Offer, type OfferTerms, type Service } from './offer.ts';
import { Search } from './search.ts';
import { type Budget, type Member, type Page, Step } from './step.ts';

const pageMax = 1_024;
/** Entries that one step reads from the disk, all at once. */
const readsMax = 16;
/** A search rides along until it has this many more matches than it wants. So searches that are consumed at the same rate stay together. */
const riddenMax = 2_048;

export interface SearchHost {
  readonly selectors: Selectors;
  readonly budget: Budget;
  /** The most matches of one search. */
  matchesMax(): number;
  /** The payload of an entry, if it is in memory. */
  cached(entry: number): Buffer | null;
  /** Null: the entry has no live message. Undefined: that is not known. */
  read(entry: number, done: (payload: Buffer | null | undefined) => void): void;
  /** True if a reader is kept for this call of `advance`. Otherwise `wake` follows once one is. */
  requestReader(): boolean;
  /** A step uses the kept reader, until `returnReader`. */
  useReader(): void;
  returnReader(): void;
  hasExpired: OfferTerms['hasExpired'];
  /** Asks for `advance`. */
  wake(): void;
}

export class Searches {
  readonly selecting: Selecting<Consumer>;
  readonly #queue: Queue;
  readonly #host: SearchHost;
  /** By the machine's sets of consumers, in the order in which they begin steps. */
  readonly #searches = new Map<ReadonlySet<Consumer>, Search>();
  /** The searches in the order in which they are served. */
  readonly #line = new Set<Search>();
  readonly #services = new WeakMap<Consumer, Service>();
  readonly #steps = new Set<Step>();
  readonly #horizons = new Horizons();
  #late: Latecomer[] = [];
  /** The number of the first of `#late`. */
  #lateFirst = 0;
  #matchesMax = 0;

  /** The queue must have selecting consumers. */
  constructor(queue: Queue, host: SearchHost) {
    this.selecting = queue.selecting!;
    this.#queue = queue;
    this.#host = host;
  }

  /** Call this first, and before all else once the queue has changed. `applied`: the last entry. */
  follow(applied: number): void {
    const latecomers = this.selecting.takeLatecomers();
    const moved = this.#horizons.follow(this.#queue, applied, latecomers);
    if (latecomers === null) this.close();
    else if (latecomers.length > 0) this.#late = this.#late.concat(latecomers);
    const end = this.#lateEnd;
    let first = end;
    for (const search of this.#line) {
      search.noteUnseen(moved);
      // A search that is far behind begins again.
      if (search.consumers.size > 0 && end - search.lateAt <= latecomersMax) first = Math.min(first, search.lateAt);
      else if (this.#line.delete(search)) this.#searches.delete(search.consumers);
    }
    if (first > this.#lateFirst) this.#late = this.#late.slice(first - this.#lateFirst);
    this.#lateFirst = first;
    const { bySelector } = this.selecting;
    if (bySelector.size > this.#line.size)
      for (const [text, consumers] of bySelector) {
        if (this.#searches.has(consumers)) continue;
        const search = new Search(text, consumers, end, this.#horizons);
        this.#searches.set(consumers, search);
        this.#line.add(search);
      }
    this.#host.budget.left -= 2 * this.#line.size;
  }

  /** Searches as far as the budget allows. True if more can be done at once. */
  advance(): boolean {
    const { budget } = this.#host;
    this.#matchesMax = this.#host.matchesMax();
    for (const step of [...this.#steps]) if (!this.#run(step)) return true;
    // A search that has begun a step moves to the end, so the loop meets it again.
    for (const [consumers, search] of this.#searches) {
      const need = this.#needOf(search);
      if (need === null) continue;
      if (budget.left <= 0) return true;
      const step = this.#begin(search, need, null);
      if (step === null) continue;
      this.#searches.delete(consumers);
      this.#searches.set(consumers, search);
      if (!this.#run(step)) return true;
    }
    return false;
  }

  /** Decides a hand-over by the present state. `hasMore`: without one, `advance` and another offer can achieve more. */
  offer(asOf: number): { readonly handOver: HandOver | null; readonly hasMore: boolean } {
    const [queue, horizon, matchesMax] = [this.#queue, this.#horizons.last, this.#matchesMax];
    const { hasExpired, budget } = this.#host;
    const serviceOf = (consumer: Consumer) => this.#serviceOf(consumer);
    const offer = new Offer({ queue, asOf, horizon, matchesMax, serviceOf, hasExpired });
    const [passed, served]: [Search[], Search[]] = [[], []];
    let hasMore = false;
    const add = (line: Iterable<Search>) => {
      for (const search of line) {
        if (offer.isFull) break;
        const outcome = search.lateAt === this.#lateEnd ? offer.add(search) : 'idle';
        (outcome === 'served' ? served : passed).push(search);
        hasMore ||= outcome === 'unfinished' || this.#needOf(search) !== null;
      }
    };
    add(queue.prioritised > 0 ? byPriority([...this.#line]) : this.#line);
    // Higher priorities can fill every offer, so the searches that have waited longest follow, and get what the others have left.
    if (queue.prioritised > 0 && offer.isFull) {
      const reached = new Set([...passed, ...served]);
      offer.extend();
      add([...this.#line].filter((search) => !reached.has(search)));
    }
    // The next offer begins with the searches that this one has not reached, and ends with those that it has served.
    for (const search of offer.isFull ? [...passed, ...served] : served)
      if (this.#line.delete(search)) this.#line.add(search);
    budget.left -= offer.work;
    return { handOver: offer.handOver, hasMore: hasMore || offer.isFull };
  }

  /** The last entry after which the queue had nothing for the consumer. */
  emptyAt(consumer: Consumer): number {
    const search = this.#searches.get(this.selecting.bySelector.get(consumer.selector!)!);
    return Math.max(search?.emptyAt ?? 0, this.#serviceOf(consumer).emptyAt);
  }

  #serviceOf(consumer: Consumer): Service {
    let service = this.#services.get(consumer);
    if (service === undefined) this.#services.set(consumer, (service = { servedAt: 0, emptyAt: 0 }));
    return service;
  }

  /** Ends the steps with a failed read, so that `advance` begins them again. True if there were any. */
  endFailedSteps(): boolean {
    const failed = [...this.#steps].filter(({ hasFailed }) => hasFailed);
    for (const step of failed) {
      step.end();
      this.#end(step);
    }
    return failed.length > 0;
  }

  /** Forgets all searches. */
  close(): void {
    for (const step of this.#steps) this.#end(step);
    this.#searches.clear();
    this.#line.clear();
  }

  get #lateEnd(): number {
    return this.#lateFirst + this.#late.length;
  }

  /** What the search must look at next: latecomers, or the messages of a priority. Null: nothing now. */
  #needOf(search: Search): 'late' | number | null {
    if (search.isInStep) return null;
    const need = search.lateAt < this.#lateEnd ? 'late' : this.#priorityFor(search);
    return need !== null && search.awaitsReader && !this.#host.requestReader() ? null : need;
  }

  #priorityFor(search: Search): number | null {
    const { unseen } = search;
    return unseen >= 0 && this.#wantedIn(search, unseen, 0) > 0 ? unseen : null;
  }

  /** How many more matches of this priority the search takes, if it may have `extra` more than it wants. */
  #wantedIn(search: Search, priority: number, extra: number): number {
    let wanted = Math.min(this.#matchesMax, search.wanted + extra);
    for (const track of search.tracks) if (track.priority >= priority) wanted -= track.matches.length;
    return wanted;
  }

  /** Begins a step, and its reads. Null if its first message needs a reader, and none is free. */
  #begin(search: Search, need: 'late' | number, before: Step | null): Step | null {
    const host = this.#host;
    const whole = this.#pageFor(search, need);
    const payloads = new Map<number, Buffer | null>();
    let [length, reads] = [0, 0];
    for (const { index } of whole.messages) {
      if (!payloads.has(index)) {
        const payload = host.cached(index);
        if (payload === null && (reads === readsMax || (reads === 0 && (length > 0 || !host.requestReader())))) break;
        if (payload === null) reads++;
        payloads.set(index, payload);
      }
      length++;
    }
    host.budget.left -= 100 + 4 * whole.messages.length + 2 * this.#searches.size;
    search.awaitsReader = length === 0 && whole.messages.length > 0;
    if (search.awaitsReader) return null;
    const page = length === whole.messages.length ? whole : cutPage(whole, length);
    const step = new Step(page, this.#membersFor(search, page), host.selectors, this.#matchesMax, before);
    this.#steps.add(step);
    step.hasReader = reads > 0;
    if (reads > 0) host.useReader();
    step.reading = reads;
    for (const [index, payload] of payloads)
      if (payload === null) host.read(index, (read) => this.#noteRead(step, index, read));
      else step.payloads.set(index, payload);
    return step;
  }

  #pageFor(search: Search, need: 'late' | number): Page {
    if (need === 'late') {
      const from = search.lateAt - this.#lateFirst;
      const messages = this.#late.slice(from, from + pageMax);
      return { kind: 'late', messages, first: search.lateAt, isLast: messages.length < pageMax };
    }
    const { messages } = waitingPage(this.#queue, search.cursorOf(need), pageMax, need);
    const isLast = messages.length < pageMax;
    return { kind: 'track', messages, priority: need, end: isLast ? this.#horizons.last : messages.at(-1)!, isLast };
  }

  /** The owner, and the searches whose next message is on the page. Those that have seen all of it move to its end at once. */
  #membersFor(owner: Search, page: Page): Member[] {
    const { messages } = page;
    const members: Member[] = [];
    for (const search of [owner, ...this.#line]) {
      if (search.isInStep || (search === owner && members.length > 0)) continue;
      if (page.kind === 'late') {
        const from = search.lateAt - page.first;
        if (from >= 0 && from < messages.length) members.push({ search, from, wanted: 1 });
        continue;
      }
      const [start, cursor] = [owner.cursorOf(page.priority), search.cursorOf(page.priority)];
      if (isEarlier(cursor, start) || !isEarlier(cursor, page.end)) continue;
      const from = cursor === start ? 0 : countWhile(messages.length, (at) => !isEarlier(cursor, messages[at]!));
      if (from === messages.length && search !== owner) search.moveCursor(page.priority, page.end);
      else members.push({ search, from, wanted: this.#wantedIn(search, page.priority, riddenMax) });
    }
    return members;
  }

  #noteRead(step: Step, index: number, payload: Buffer | null | undefined): void {
    if (!this.#steps.has(step)) return;
    // A new owner cannot read while it is behind what the sessions of its process have seen.
    if (payload === undefined) {
      step.hasFailed = true;
      return;
    }
    step.payloads.set(index, payload);
    if (--step.reading === 0) this.#host.wake();
  }

  /**
   * Runs the step unless it is reading. Its owner then goes on with what has arrived meanwhile, and with lower priorities. Otherwise steady arrivals
   * would keep it behind whenever an offer is made. False if the budget ends before that.
   */
  #run(first: Step): boolean {
    for (let step: Step | null = first; step?.reading === 0;) {
      if (!step.run(this.#host.budget)) return false;
      this.#end(step);
      step = this.#continue(step);
    }
    return true;
  }

  #continue(step: Step): Step | null {
    const need = step.canContinue && this.#line.has(step.owner) ? this.#needOf(step.owner) : null;
    return need === null ? null : this.#begin(step.owner, need, step);
  }

  #end(step: Step): void {
    if (this.#steps.delete(step) && step.hasReader) this.#host.returnReader();
  }
}

function cutPage(page: Page, length: number): Page {
  if (page.kind === 'late') return { ...page, messages: page.messages.slice(0, length), isLast: false };
  return { ...page, messages: page.messages.slice(0, length), end: page.messages[length - 1]!, isLast: false };
}

/** Sorts by the highest consumer with credit. Equal searches keep their order. */
function byPriority(line: Search[]): Search[] {
  const highest = new Map(line.map((search) => [search, highestPriority(search)]));
  return line.sort((a, b) => highest.get(b)! - highest.get(a)!);
}

function highestPriority({ consumers }: Search): number {
  let highest = Number.NEGATIVE_INFINITY;
  for (const { priority, hasCredit } of consumers) if (hasCredit) highest = Math.max(highest, priority);
  return highest;
}
