// How full the groups of streams are, by the bytes that they store and the bytes a second that they take. Leaders of groups know it; the metadata's leader
// asks them, and plans by it which groups take new streams, and where replicas go.
//
// State owned: the rate of each group led here, and the last answers. Answers of former leaders count until a new one answers: they are estimates.

import type { StreamMachine } from '../machine/streams/stream-machine.ts';
import type { StreamLimits } from '../options.ts';
import type { Replica } from '../replica/replica.ts';

export interface LoadsContext {
  readonly limits: Pick<StreamLimits, 'groupBytesMax' | 'groupBytesPerSecondMax'>;
  now(): number;
  /** Asks the leaders of these groups; `told` gets an answer of `encode`. */
  ask(groups: readonly number[], told: (answer: Buffer) => void): void;
}

interface Rate {
  readonly at: number;
  readonly written: number;
  readonly bytesPerSecond: number;
}

const lookMilliseconds = 10_000;
/** Rates are means over about this time: one burst must not move a group. */
const meanMilliseconds = 600_000;

export class Loads {
  readonly #context: LoadsContext;
  readonly #rates = new Map<number, Rate>();
  readonly #own = new Map<number, number>();
  /** By group, for the plans of this node. */
  readonly fullness = new Map<number, number>();
  #next = 0;

  constructor(context: LoadsContext) {
    this.#context = context;
  }

  /** `led`: groups of streams that this node leads. `asked`: all of them, if this node leads the metadata; else none. */
  drive(led: readonly { readonly group: Replica; readonly machine: StreamMachine }[], asked: readonly number[]): void {
    const now = this.#context.now();
    if (now < this.#next) return;
    this.#next = now + lookMilliseconds;
    const { groupBytesMax, groupBytesPerSecondMax } = this.#context.limits;
    this.#own.clear();
    for (const { group, machine } of led) {
      const rate = rateOf(this.#rates.get(group.id), group.writtenBytes, now);
      this.#rates.set(group.id, rate);
      const stored = machine.totals().bytes / groupBytesMax;
      this.#own.set(group.id, Math.max(stored, rate.bytesPerSecond / groupBytesPerSecondMax));
    }
    for (const id of this.#rates.keys()) if (!this.#own.has(id)) this.#rates.delete(id);
    for (const id of this.fullness.keys()) if (!asked.includes(id)) this.fullness.delete(id);
    if (asked.length === 0) return;
    for (const [group, fullness] of this.#own) this.fullness.set(group, fullness);
    const others = asked.filter((group) => !this.#own.has(group));
    if (others.length > 0) this.#context.ask(others, (answer) => this.#told(answer, others));
  }

  /** The fullness of the groups led here, for another node. */
  encode(): Buffer {
    return Buffer.from(JSON.stringify([...this.#own]));
  }

  #told(answer: Buffer, asked: readonly number[]): void {
    let rows: unknown;
    try {
      rows = JSON.parse(answer.toString('utf8'));
    } catch {
      return;
    }
    if (!Array.isArray(rows)) return;
    for (const row of rows) {
      const [group, fullness] = Array.isArray(row) ? row : [];
      if (asked.includes(group) && Number.isFinite(fullness)) this.fullness.set(group, fullness);
    }
  }
}

function rateOf(before: Rate | undefined, written: number, at: number): Rate {
  if (before === undefined || at <= before.at) return { at, written, bytesPerSecond: 0 };
  const passed = at - before.at;
  const present = (1000 * Math.max(0, written - before.written)) / passed;
  const share = 1 - Math.exp(-passed / meanMilliseconds);
  return { at, written, bytesPerSecond: before.bytesPerSecond + share * (present - before.bytesPerSecond) };
}
