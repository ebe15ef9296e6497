// The order in which passwords are compared with their hashes.
//
//   check ──► line of its user and network ──► the line's turn ──► comparison ──► wrong: the line pauses, longer each time
//
// A hash takes some 40 ms of processor time, so that guessing is slow. But after the death of a node hundreds of users log in at once, and attackers may send
// passwords too. So lines take turns, with one comparison at a time each: an attacker waits in his own line, and all others pass. A right password may have
// to wait, but is never refused.
//
// State owned: waiting checks; counts of wrong passwords. Invariants: at most `atOnce` slow comparisons run. After a wrong password, no comparison runs for as
// long as the last one took, so that guesses take at most half of a processor.

import type { Clock } from '../../cluster/index.ts';
import { clientKey, Refusals, refusalLimits } from './refusals.ts';

export interface CheckLimits {
  /** Slow comparisons that run at the same time. */
  readonly atOnce: number;
  /** The most checks that may wait in a line. */
  readonly lineLengthMax: number;
  /** Longest pause of a line after a wrong password. */
  readonly restMillisecondsMax: number;
}

export interface Check {
  readonly user: string;
  readonly remoteAddress: string;
  /** True if the comparison takes noticeable processor time. */
  readonly isSlow: boolean;
  compare(): Promise<boolean>;
}

interface Waiting extends Check {
  resolve(isRight: boolean): void;
  reject(error: unknown): void;
}

interface Line {
  readonly key: string;
  readonly waiting: Waiting[];
  isNewestNext: boolean;
}

/** Takes the oldest and the newest check in turns. So a right password does not wait behind a burst of wrong ones, and no check waits for ever. */
function takeNext(line: Line): Waiting {
  const next = line.isNewestNext ? line.waiting.pop() : line.waiting.shift();
  line.isNewestNext = !line.isNewestNext;
  return next!;
}

export class Checks {
  readonly #clock: Pick<Clock, 'now' | 'after'>;
  readonly #limits: CheckLimits;
  readonly #wrong: Refusals;
  /** Lines with a waiting or running check, and pausing lines, by user and network. */
  readonly #lines = new Map<string, Line>();
  /** The lines whose next check may run, in the order of their turns. */
  readonly #turns = new Set<Line>();
  #running = 0;

  constructor(clock: Pick<Clock, 'now' | 'after'>, limits: CheckLimits) {
    this.#clock = clock;
    this.#limits = limits;
    this.#wrong = new Refusals(clock, { ...refusalLimits, mostMilliseconds: limits.restMillisecondsMax });
  }

  /** Resolves with whether the password is right. Returns null if too many of this user and network wait already. */
  add(check: Check): Promise<boolean> | null {
    const key = clientKey(check.user, check.remoteAddress);
    let line = this.#lines.get(key);
    if (line === undefined) {
      line = { key, waiting: [], isNewestNext: false };
      this.#lines.set(key, line);
      this.#turns.add(line);
    }
    const { waiting } = line;
    if (waiting.length >= this.#limits.lineLengthMax) return null;
    const result = new Promise<boolean>((resolve, reject) => waiting.push({ ...check, resolve, reject }));
    this.#proceed();
    return result;
  }

  #proceed(): void {
    for (const line of this.#turns) {
      if (this.#running >= this.#limits.atOnce) return;
      this.#turns.delete(line);
      void this.#run(line, takeNext(line));
    }
  }

  async #run(line: Line, { user, remoteAddress, isSlow, compare, resolve, reject }: Waiting): Promise<void> {
    const begunAt = this.#clock.now();
    if (isSlow) this.#running++;
    let isRight = false;
    try {
      isRight = await compare();
      resolve(isRight);
    } catch (error) {
      reject(error);
    }
    const restMilliseconds = isRight ? 0 : this.#wrong.add(user, remoteAddress);
    if (isSlow)
      this.#after(isRight ? 0 : this.#clock.now() - begunAt, () => {
        this.#running--;
      });
    this.#after(restMilliseconds, () => {
      if (line.waiting.length > 0) this.#turns.add(line);
      else this.#lines.delete(line.key);
    });
  }

  #after(milliseconds: number, task: () => void): void {
    const run = () => {
      task();
      this.#proceed();
    };
    if (milliseconds === 0) run();
    else this.#clock.after(milliseconds, run);
  }
}
