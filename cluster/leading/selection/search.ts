// What a leader knows of one selector on one queue: how far it has looked, and the matches that it has not handed over. PURE.
//
//   for each priority:   looked at: only the matches are kept   | cursor |   not looked at   | horizon |
//
// Invariant: a ready message that the selector matches is among the matches of its priority, or beyond the cursor, or among the latecomers from
// `lateAt` on. A match may have left the queue since.

import { countWhile } from '../../machine/bisection.ts';
import { type Consumer, isEarlier, type Place } from '../../machine/queue/queue.ts';
import type { GroupWatch } from '../../machine/queue/selecting.ts';
import type { Selector } from '../../options.ts';
import { beginning, type Horizons } from './horizons.ts';

/** Each search has its own object for a message: a block can depend on what else the selector matches. */
export interface Match extends Place {
  /** The hash of its group's name, once that is known. */
  group?: number;
  block?: Block | undefined;
}

/** Why a match has waited for its group. */
export interface Block {
  readonly watch: GroupWatch;
  /** The only consumer that may have the match; null: none may. */
  readonly holder: Consumer | null;
}

/** The matches of one priority. */
export interface Track {
  readonly priority: number;
  /** By ascending places. */
  readonly matches: Match[];
}

/** An offer has passed all matches of a search, and handed nothing. */
export interface Pass {
  readonly horizon: Place;
  readonly matchesMax: number;
  /** The consumers can get nothing until the queue changes. */
  readonly isExhausted: boolean;
}

/** Matches that a search finds before its consumers have wanted for them. */
export const aheadMin = 128;

export class Search {
  readonly text: string;
  /** The machine's set: it changes with each entry. */
  readonly consumers: ReadonlySet<Consumer>;
  /** Null until the first evaluation. */
  selector: Selector | null = null;
  /** The number of the next latecomer to look at. */
  lateAt: number;
  /** The search goes on while it has fewer matches. */
  wanted = aheadMin;
  /** A step has this search, and will move its cursor. */
  isInStep = false;
  /** The search's next message is not in memory, and no reader was free. */
  awaitsReader = false;
  /** Null once the search has found or seen more. */
  pass: Pass | null = null;
  /** The last entry after which the queue had nothing for any of its consumers. */
  emptyAt = 0;
  /** The `asOf` of the last offer, if that has served its consumers; otherwise 0. */
  servedAt = 0;
  /** Highest priority first. A priority without matches needs none. */
  tracks: Track[] = [];
  readonly #horizons: Horizons;
  /** By priority: the last place that was looked at. */
  readonly #cursors: Place[] = [];
  /** The cursors of all higher priorities are at their horizons. */
  #unseenMax: number;

  constructor(text: string, consumers: ReadonlySet<Consumer>, lateAt: number, horizons: Horizons) {
    this.text = text;
    this.consumers = consumers;
    this.lateAt = lateAt;
    this.#horizons = horizons;
    this.#unseenMax = horizons.highest;
  }

  /** The highest priority whose cursor is not at its horizon; -1: none. */
  get unseen(): number {
    let priority = this.#unseenMax;
    while (priority >= 0 && !isEarlier(this.cursorOf(priority), this.#horizons.of(priority))) priority--;
    return (this.#unseenMax = priority);
  }

  /** The horizon of this priority, or of lower ones, has moved. */
  noteUnseen(priority: number): void {
    this.#unseenMax = Math.max(this.#unseenMax, priority);
  }

  cursorOf(priority: number): Place {
    return this.#cursors[priority] ?? beginning;
  }

  moveCursor(priority: number, to: Place): void {
    this.#cursors[priority] = to;
    this.pass = null;
  }

  /** To add matches. */
  matchesOf(priority: number): Match[] {
    this.pass = null;
    const { tracks } = this;
    const at = countWhile(tracks.length, (i) => tracks[i]!.priority > priority);
    if (tracks[at]?.priority !== priority) tracks.splice(at, 0, { priority, matches: [] });
    return tracks[at]!.matches;
  }

  /** Adds a match before the cursor. With more than `matchesMax`, the last one is left to be found again. */
  insert(priority: number, { index, ordinal }: Place, matchesMax: number): void {
    const matches = this.matchesOf(priority);
    const match = { index, ordinal };
    const at = countWhile(matches.length, (i) => isEarlier(matches[i]!, match));
    if (at < matches.length && !isEarlier(match, matches[at]!)) return;
    matches.splice(at, 0, match);
    if (matches.length <= matchesMax) return;
    matches.pop();
    this.moveCursor(priority, matches.at(-1)!);
    this.noteUnseen(priority);
  }
}
