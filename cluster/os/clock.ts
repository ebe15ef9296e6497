// Node.js' clocks, timers and event loop as `Clock`.
//
// State owned: the tasks waiting for the end of this turn or of the next one.

import type { Clock, Timer } from '../ports.ts';

export function createClock(): Clock {
  return {
    now: () => performance.now(),
    wall: () => Date.now(),
    after: (milliseconds, task) => new OsTimer(milliseconds, task),
    ...createTurnEnd(),
  };
}

/** Tasks may add tasks. After this many rounds in one turn the sockets come first again. */
const roundsPerTurn = 4;

/**
 * Runs tasks in the check phase, when everything that this turn's poll found readable was read. Tasks added by `soon` run in the same turn. So what a
 * host's flush passes to transport and sessions is sent in that turn, not in the next one.
 */
function createTurnEnd(): Pick<Clock, 'soon' | 'nextTurn'> {
  let tasks: (() => void)[] = [];
  let later: (() => void)[] = [];
  let planned = false;
  const plan = () => {
    if (planned) return;
    planned = true;
    setImmediate(run);
  };
  const run = () => {
    for (const task of later) tasks.push(task);
    later = [];
    try {
      for (let round = 0; round < roundsPerTurn && tasks.length > 0; round++) {
        const now = tasks;
        tasks = [];
        for (let i = 0; i < now.length; i++) now[i]!();
      }
    } finally {
      planned = false;
      if (tasks.length > 0 || later.length > 0) plan();
    }
  };
  return {
    soon(task) {
      tasks.push(task);
      plan();
    },
    nextTurn(task) {
      later.push(task);
      plan();
    },
  };
}

/** The longest time that setTimeout accepts; with a longer one it fires at once. */
const timeoutMillisecondsMax = 2 ** 31 - 1;

class OsTimer implements Timer {
  readonly #due: number;
  readonly #task: () => void;
  #timeout: NodeJS.Timeout;

  constructor(milliseconds: number, task: () => void) {
    this.#due = performance.now() + milliseconds;
    this.#task = task;
    this.#timeout = this.#arm(milliseconds);
  }

  cancel(): void {
    clearTimeout(this.#timeout);
  }

  #arm(milliseconds: number): NodeJS.Timeout {
    return setTimeout(this.#fire, Math.min(Math.ceil(milliseconds), timeoutMillisecondsMax));
  }

  /** The event loop counts whole milliseconds, and may fire a fraction too early. */
  #fire = (): void => {
    const rest = this.#due - performance.now();
    if (rest > 0) this.#timeout = this.#arm(rest);
    else this.#task();
  };
}
