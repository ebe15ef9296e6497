// Evaluates selectors on a page of one queue's messages, over several turns if it must. PURE.
//
// One search owns the step. Other searches ride along if their next message is on the page, so that each message is read and decoded once. A rider
// leaves the step when it has enough matches, or would slow down the others.
//
// State owned: the page, its entries, and the place in it. Invariant: a search is in one step at most, and nothing else moves its cursors meanwhile.

import { isEarlier, type Place } from '../../machine/queue/queue.ts';
import type { Latecomer } from '../../machine/queue/selecting.ts';
import type { Selectors } from '../../options.ts';
import { viewIfMessage } from '../../remote-reads/messages.ts';
import type { Search } from './search.ts';

/** The work that is left in this turn, in units of about 10 ns. */
export interface Budget {
  left: number;
  /** Lowers `left` if the work so far has taken much longer than its estimate. */
  correct(): void;
}

/** Messages of one priority by ascending places, with the cursor after the last one; or latecomers, with the number of the first one. */
export type Page = {
  /** No more were there when the page was made. */
  readonly isLast: boolean;
} & (
  | { readonly kind: 'track'; readonly messages: readonly Place[]; readonly priority: number; readonly end: Place }
  | { readonly kind: 'late'; readonly messages: readonly Latecomer[]; readonly first: number }
);

export interface Member {
  readonly search: Search;
  /** The position of its first message on the page. */
  readonly from: number;
  /** How many more matches it takes. */
  wanted: number;
}

/** The work to decode a message is this, and `decodingPerByte`. */
const decodingWork = 200;
const decodingPerByte = 2;
const compilingPerByte = 20;
/** The most that a rider, and all of them, may add to the work for one message. */
const riderWorkMax = 2_000;
const ridersWorkMax = 200_000;
/** Cheap messages between two looks at the clock. */
const correctionInterval = 8;
/** A step ends after this much, so that it frees its reader for other searches. */
const stepWorkMax = 2_000_000;

export class Step {
  /** The entries of the page's messages; null: it has no live message any more. Absent: it is being read. */
  readonly payloads = new Map<number, Buffer | null>();
  /** Entries that are being read. */
  reading = 0;
  /** The step has one of the process's readers. */
  hasReader = false;
  /** An entry could not be read, so the step never runs. */
  hasFailed = false;
  readonly owner: Search;
  readonly #page: Page;
  /** The owner is the first. */
  #members: Member[];
  readonly #selectors: Selectors;
  readonly #matchesMax: number;
  #at = 0;
  #work: number;

  /** `before`: the owner's last step, if this one continues it. They share `stepWorkMax`. */
  constructor(page: Page, members: Member[], selectors: Selectors, matchesMax: number, before: Step | null) {
    this.#work = before === null ? 0 : before.#work;
    this.owner = members[0]!.search;
    this.#page = page;
    this.#members = members;
    this.#selectors = selectors;
    this.#matchesMax = matchesMax;
    for (const { search } of members) [search.isInStep, search.awaitsReader] = [true, false];
  }

  /** The owner has seen all of a last page, and has work left for another step. */
  get canContinue(): boolean {
    return this.#page.isLast && this.#at === this.#page.messages.length && this.#work < stepWorkMax;
  }

  /** Evaluates as many messages as the budget allows. True if the step has ended. */
  run(budget: Budget): boolean {
    const { messages } = this.#page;
    while (this.#at < messages.length && this.#work < stepWorkMax && this.#members[0]!.wanted > 0) {
      if (budget.left <= 0) return false;
      const work = this.#evaluate(messages[this.#at]!);
      this.#at++;
      this.#work += work;
      budget.left -= work;
      if (work > riderWorkMax || this.#at % correctionInterval === 0) budget.correct();
    }
    this.end();
    return true;
  }

  /** Ends the step at its present message. */
  end(): void {
    for (const member of this.#members) this.#leave(member);
    this.#members = [];
  }

  /** Returns the work. */
  #evaluate({ index, ordinal }: Place): number {
    const payload = this.payloads.get(index)!;
    const view = payload && viewIfMessage(payload, ordinal);
    // The message has left the queue since.
    if (view === null) return 1;
    const properties = view.payload.subarray(view.propertiesStart, view.bodyStart);
    const [page, members, match] = [this.#page, this.#members, { index, ordinal }];
    const priority = page.kind === 'track' ? page.priority : page.messages[this.#at]!.priority;
    let subject: unknown;
    let work = members.length;
    for (let at = 0; at < members.length; at++) {
      const member = members[at]!;
      const { search } = member;
      // The search finds a latecomer beyond its cursor later.
      if (member.from > this.#at || (page.kind === 'late' && isEarlier(search.cursorOf(priority), match))) continue;
      const cost = at > 0 && work > ridersWorkMax ? Number.POSITIVE_INFINITY : this.#costOf(search, properties);
      if (at > 0 && (member.wanted <= 0 || cost > riderWorkMax)) {
        this.#leave(member);
        members[at--] = members.at(-1)!;
        members.pop();
        continue;
      }
      work += cost;
      if (!search.selector!.selects((subject ??= this.#selectors.subjectOf(properties)))) continue;
      if (page.kind === 'late') search.insert(priority, match, this.#matchesMax);
      else {
        search.matchesOf(priority).push({ index, ordinal });
        member.wanted--;
      }
    }
    return subject === undefined ? work : work + decodingWork + decodingPerByte * properties.length;
  }

  /** The work of an evaluation. The first one compiles the selector. */
  #costOf(search: Search, { length }: Buffer): number {
    const compiling = search.selector === null ? compilingPerByte * search.text.length : 0;
    if (compiling > riderWorkMax && search !== this.owner) return compiling;
    const { weight, passes } = (search.selector ??= this.#selectors.compile(search.text));
    return compiling + weight / 8 + passes * length;
  }

  /** The member has seen all messages before the present one. */
  #leave({ search, from }: Member): void {
    const [page, at] = [this.#page, this.#at];
    search.isInStep = false;
    if (page.kind === 'late') search.lateAt = page.first + Math.max(from, at);
    else if (at === page.messages.length) search.moveCursor(page.priority, page.end);
    else if (at > from) search.moveCursor(page.priority, page.messages[at - 1]!);
  }
}
