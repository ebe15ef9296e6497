// Checks the output of workers that copy a topic in transactions: each input is in it once, and no reader sees a record that was not committed. Pure.
//
// State owned: the inputs, what became of each transaction, and where each reader has found each input.

import type { Violation, ViolationKind } from '../test/history/violations.ts';

/** `committing`: the commit was sent, and has no answer so far. `aborted`: by its worker, or by the worker's next producer. */
export type Fate = 'open' | 'committing' | 'committed' | 'aborted';

export interface Output {
  readonly input: string;
  readonly transaction: string;
  /** Partition and offset. */
  readonly place: string;
}

const violationsMax = 100;

export class TransactionJudge {
  readonly #inputs = new Set<string>();
  readonly #transactions = new Map<string, { fate: Fate; readonly inputs: readonly string[] }>();
  /** By reader, then by input. */
  readonly #found: ReadonlyMap<string, Map<string, Output>>;
  #reads = 0;
  readonly violations: Violation[] = [];

  /** Each of `readers` reads the committed records of the whole output. */
  constructor(readers: readonly string[]) {
    this.#found = new Map(readers.map((reader) => [reader, new Map()]));
  }

  /** The input was confirmed, or read from its topic. */
  stored(input: string): void {
    this.#inputs.add(input);
  }

  began(transaction: string, inputs: readonly string[]): void {
    this.#transactions.set(transaction, { fate: 'open', inputs });
  }

  became(transaction: string, fate: Fate): void {
    const known = this.#transactions.get(transaction)!;
    if (known.fate === 'aborted')
      this.#report('uncommitted', transaction, `(a transaction) should have aborted, but a fenced producer ${fate} it`);
    else known.fate = fate;
  }

  has(fate: Fate): boolean {
    return [...this.#transactions.values()].some((one) => one.fate === fate);
  }

  /** A reader may read the same place again. */
  read(reader: string, output: Output): void {
    this.#reads++;
    const { input, transaction, place } = output;
    const known = this.#transactions.get(transaction);
    const seen = `(a record) was read by the test consumer "${reader}" at ${place}`;
    if (!known?.inputs.includes(input))
      return this.#report('phantom', input, `${seen}, but no transactional producer wrote it`);
    if (known.fate === 'open' || known.fate === 'aborted')
      return this.#report('uncommitted', input, `${seen}, although its transaction "${transaction}" was ${known.fate}`);
    const found = this.#found.get(reader)!;
    const first = found.get(input) ?? output;
    found.set(input, first);
    if (first.place !== place) this.#report('duplicate', input, `${seen}, and also at ${first.place}`);
  }

  /** `open`: the partitions and nodes that still have an unfinished transaction. If there is none, all readers have read the whole output. */
  finish(open: readonly string[]): void {
    for (const subject of open)
      this.#report('leftover', subject, 'still has an unfinished transaction after the workload stopped');
    if (open.length > 0) return;
    for (const [reader, found] of this.#found) {
      for (const input of this.#inputs)
        if (!found.has(input))
          this.#report(
            'lost',
            input,
            `(a record) is in the input topic, but the test consumer "${reader}" found no copy in the output topic`,
          );
      for (const [name, { fate, inputs }] of this.#transactions) {
        const count = inputs.filter((input) => found.get(input)?.transaction === name).length;
        if (count < inputs.length && (count > 0 || fate === 'committed'))
          this.#report(
            count > 0 ? 'torn' : 'lost',
            name,
            `(a transaction) wrote ${inputs.length} records, but the test consumer "${reader}" found ${count}`,
          );
      }
    }
  }

  #report(kind: ViolationKind, subject: string, text: string): void {
    if (this.violations.length < violationsMax) this.violations.push({ kind, place: this.#reads, subject, text });
  }
}
