// The ledger: everything that the clients of a run saw, in an append-only file, and the check of such a file.
//
// A file of JSON lines. The first, `{"ledger":"warren 1",…}`, has the format and facts about the run. Each further line is an event of the history,
// in order, as `HistoryEvent` in `test/history.ts` defines it. The event at place p, counted from 0, is in line p + 2, and later lines refer to
// earlier events by their places. The last line, `{"kind":"closed","events":…}`, is written at the end of the run; an interrupted run has none, and
// may end with a torn line.
//
// State owned by a `Ledger`: the file, and appended lines that are not written yet. Appending is synchronous, never waits for the disk and never
// fails. `close` reports a disk that failed or lagged too far; the file is then incomplete. Invariants: one write in flight; lines are written in
// order; `close` resolves after the last line is synced.

import { closeSync, openSync, readSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { checkHistory, explain, type HistoryEvent } from '../test/history.ts';

const format = 'warren 1';
const syncMilliseconds = 200;
/** Waiting lines of this size are written at once; also the size of a read. */
const batchBytes = 1 << 20;
const pendingLengthMax = 256 << 20;

export interface LedgerSummary {
  readonly events: number;
  readonly bytes: number;
  /** Why the file is incomplete; null: it is complete. */
  readonly failure: string | null;
}

/** Facts about a run in the first line: scenario, seed, time. */
export type About = Readonly<Record<string, string | number>>;

/** Replaces an older file of that name. Rejects if the file cannot be created. */
export async function openLedger(path: string, about: About = {}): Promise<Ledger> {
  return new Ledger(await open(path, 'w'), about);
}

export class Ledger {
  readonly #file: FileHandle;
  readonly #timer: NodeJS.Timeout;
  /** Lines that wait for the next write. */
  #pending: string;
  #writing: Promise<void> | null = null;
  #events = 0;
  #isClosed = false;
  #bytes = 0;
  #failure: string | null = null;

  constructor(file: FileHandle, about: About) {
    this.#file = file;
    this.#pending = lineOf({ ...about, ledger: format });
    this.#timer = setInterval(() => this.#flush(), syncMilliseconds).unref();
  }

  /** Pass this to a `History` as its observer. */
  readonly append = (event: HistoryEvent): void => {
    if (this.#isClosed) return;
    this.#events++;
    if (this.#failure !== null) return;
    this.#pending += lineOf(event);
    if (this.#pending.length < batchBytes) return;
    this.#flush();
    if (this.#pending.length > pendingLengthMax)
      this.#fail(`the disk is too slow: ${this.#pending.length} bytes are waiting to be written`);
  };

  /** Resolves when everything is on the disk, or the disk has failed. Later events are dropped. */
  async close(): Promise<LedgerSummary> {
    clearInterval(this.#timer);
    this.#isClosed = true;
    if (this.#failure === null) this.#pending += lineOf({ kind: 'closed', events: this.#events });
    while (this.#writing !== null || this.#pending !== '') {
      this.#flush();
      await this.#writing;
    }
    await this.#file.close().catch((error: Error) => this.#fail(error.message));
    return { events: this.#events, bytes: this.#bytes, failure: this.#failure };
  }

  #flush(): void {
    if (this.#writing !== null || this.#pending === '') return;
    const batch = Buffer.from(this.#pending);
    this.#pending = '';
    this.#writing = this.#write(batch)
      .catch((error: Error) => this.#fail(error.message))
      .finally(() => {
        this.#writing = null;
      });
  }

  async #write(batch: Buffer): Promise<void> {
    await this.#file.appendFile(batch);
    await this.#file.datasync();
    this.#bytes += batch.length;
  }

  #fail(why: string): void {
    this.#failure ??= why;
    this.#pending = '';
  }
}

function lineOf(value: object): string {
  return `${JSON.stringify(value)}\n`;
}

// ---- reading and judging

export interface LedgerContent {
  readonly about: About;
  readonly events: HistoryEvent[];
  /** True if the run has ended and the ledger has all its events. */
  readonly isClosed: boolean;
  /** The last line is torn, as after a crash, and is skipped. */
  readonly isTorn: boolean;
}

/** Throws an error with one sentence if the file is not a ledger or a line is damaged; it names the line. Skips a torn last line. */
export function readLedger(path: string): HistoryEvent[] {
  return readContent(path).events;
}

/** Like `readLedger`, with the other facts of the file. */
export function readContent(path: string): LedgerContent {
  const events: HistoryEvent[] = [];
  let about: About | null = null;
  let isClosed = false;
  let number = 0;
  const isTorn = readLines(path, (line) => {
    number++;
    const value = parse(line);
    if (about === null) {
      if (value?.ledger !== format)
        throw new Error(`${path} is not a ledger, or has a format that this version cannot read`);
      about = value as About;
      return;
    }
    const damage = isClosed ? 'follows the closing line' : damageOf(value, events);
    if (damage !== null) throw new Error(`${path} is damaged: line ${number} ${damage}`);
    if (value!.kind === 'closed') isClosed = true;
    else events.push(value as HistoryEvent);
  });
  if (about === null) throw new Error(`${path} is empty, or its first line is truncated`);
  return { about, events, isClosed, isTorn };
}

/** Checks a file and prints the result. Returns the exit code: 0 clean, 1 a violation, 2 inconclusive. */
export function judgeLedger(path: string, say: (text: string) => void = console.log): 0 | 1 | 2 {
  let content: LedgerContent;
  try {
    content = readContent(path);
  } catch (error) {
    say(`cannot check the ledger (the client event log of a chaos run): ${(error as Error).message}`);
    return 2;
  }
  const { about, events, isClosed, isTorn } = content;
  // A missing message is lost only if the queues were drained.
  const drained = isClosed && events.some(({ kind }) => kind === 'left');
  const verdict = checkHistory(events, { drained });
  const words = Object.entries(about).flatMap(([key, value]) => (key === 'ledger' ? [] : [`${key} ${value}`]));
  say([path, ...words, `${events.length} events`].join(', '));
  if (isTorn) say('the last line is truncated and was ignored');
  say(explain(verdict));
  if (!verdict.ok) return 1;
  if (drained) return 0;
  say('inconclusive: the run ended before its queues were drained, so it cannot be checked for lost messages');
  return 2;
}

/** Passes on the whole lines. Returns whether a torn line follows. */
function readLines(path: string, onLine: (line: string) => void): boolean {
  const file = openSync(path, 'r');
  try {
    const chunk = Buffer.allocUnsafe(batchBytes);
    let rest = Buffer.alloc(0);
    for (let length = readSync(file, chunk); length > 0; length = readSync(file, chunk)) {
      const bytes = Buffer.concat([rest, chunk.subarray(0, length)]);
      let from = 0;
      for (let end = bytes.indexOf(0x0a); end >= 0; end = bytes.indexOf(0x0a, from)) {
        onLine(bytes.toString('utf8', from, end));
        from = end + 1;
      }
      rest = bytes.subarray(from);
    }
    return rest.length > 0;
  } finally {
    closeSync(file);
  }
}

type Line = Readonly<Record<string, unknown>>;

function parse(line: string): Line | null {
  try {
    const value: unknown = JSON.parse(line);
    return typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Line) : null;
  } catch {
    return null;
  }
}

/** Required fields of each kind of line, with their types. Numbers in `publish`, `invoke`, `deliver` and `change` are places. */
const fields: Readonly<Record<HistoryEvent['kind'], Readonly<Record<string, string>>>> = {
  open: { channel: 'string', node: 'number' },
  end: { channel: 'string', graceful: 'boolean' },
  invoke: { channel: 'string', operation: 'object' },
  answer: { invoke: 'number', answer: 'string' },
  publish: { id: 'string', channel: 'string', targets: 'object', mandatory: 'boolean', confirms: 'boolean' },
  returned: { publish: 'number' },
  outcome: { publish: 'number', outcome: 'string' },
  deliver: { id: 'string', queue: 'string', channel: 'string', consumer: 'string', redelivered: 'boolean' },
  settle: { deliver: 'number', settlement: 'string' },
  change: { deliver: 'number', change: 'string' },
  changed: { change: 'number', answer: 'string' },
  cancelled: { consumer: 'string' },
  nonsense: { channel: 'string', what: 'string' },
  calm: {},
  left: { queue: 'string', node: 'number' },
};
const places = ['publish', 'invoke', 'deliver', 'change'] as const;

function damageOf(line: Line | null, events: readonly HistoryEvent[]): string | null {
  if (line === null) return 'is not a JSON object';
  const { kind } = line;
  if (kind === 'closed')
    return line.events === events.length ? null : `reports ${line.events} events, but the file has ${events.length}`;
  if (typeof kind !== 'string' || !Object.hasOwn(fields, kind)) return 'has an unknown kind';
  const isEvent = `is an event of kind "${kind}"`;
  if (typeof line.at !== 'number') return `${isEvent} without a time`;
  for (const [name, type] of Object.entries(fields[kind as HistoryEvent['kind']])) {
    if (typeof line[name] !== type || line[name] === null) return `${isEvent} without a valid "${name}" field`;
  }
  for (const name of places) {
    const place = line[name];
    if (typeof place === 'number' && events[place]?.kind !== name)
      return `${isEvent} that does not refer to an earlier "${name}" event`;
  }
  return null;
}
