// What the commands for backups share: the store, the key, the progress on stderr, and the stop by a signal.

import process from 'node:process';
import { BackupProblem, type Reporter } from '../../backup/site.ts';
import { openStore } from '../../backup/stores/open.ts';
import { type ObjectStore, StoreError } from '../../backup/stores/store.ts';
import { keyAllowed, keyInFile } from '../../base/keys.ts';
import { printable } from '../../base/text.ts';
import type { Call } from '../command.ts';
import { CommandError, usageError } from '../errors.ts';
import { bytesText, counted, fitted } from '../format.ts';
import type { Printer } from '../printer.ts';
import { readFile } from '../secret.ts';
import type { Patience } from './http-site.ts';

export interface Session {
  readonly store: ObjectStore;
  readonly key: Buffer | null;
  readonly patience: Patience;
  readonly reporter: Reporter;
  /** Opens the store again, for the time after a stop. */
  reopen(signal: AbortSignal): ObjectStore;
}

const signals = ['SIGINT', 'SIGTERM'] as const;
/** An attempt at the store ends after this time without progress. */
const stallMillisecondsMax = 30_000;
/** With growing pauses, each further retry of the store takes about this long. */
const retryMilliseconds = 12_000;
const terminalMilliseconds = 200;
const logMilliseconds = 10_000;

/** `stopped`: the message after a signal. */
export async function inSession<T>(call: Call, stopped: string, run: (session: Session) => Promise<T>): Promise<T> {
  const { words, given, printer, environment } = call;
  const milliseconds = 1000 * given.whole('patience', 120, 1, 86_400, 'seconds');
  const key = readKey(given.text('key-file'));
  const stopping = new AbortController();
  const stop = () => stopping.abort(new CommandError(stopped));
  const progress = new Progress(printer);
  const onRetry = (problem: string) => progress.note(problem);
  const stores: ObjectStore[] = [];
  const reopen = (signal: AbortSignal) => {
    const settings = {
      endpoint: given.text('s3-endpoint'),
      addressing: given.text('s3-addressing'),
      onNotice: onRetry,
      timeoutMilliseconds: Math.min(stallMillisecondsMax, milliseconds),
      retriesMax: 1 + Math.ceil(milliseconds / retryMilliseconds),
    };
    stores.push(openStore(words[0]!, { environment, signal, onRetry, ...settings }));
    return stores.at(-1)!;
  };
  for (const signal of signals) process.once(signal, stop);
  try {
    const patience = {
      milliseconds,
      signal: stopping.signal,
      onRetry: (problem: string) => onRetry(`${problem}. Retrying`),
    };
    return await run({ store: reopen(stopping.signal), key, patience, reporter: progress, reopen });
  } catch (error) {
    throw error instanceof BackupProblem || error instanceof StoreError ? new CommandError(error.message) : error;
  } finally {
    progress.clear();
    for (const signal of signals) process.off(signal, stop);
    await Promise.all(stores.map((store) => store.close()));
  }
}

function readKey(path: string | undefined): Buffer | null {
  if (path === undefined) return null;
  const key = keyInFile(readFile('key-file', path));
  if (key === null) throw usageError(`--key-file ${path}: the file must contain ${keyAllowed}`);
  return key;
}

/** One line that changes on a terminal; elsewhere a line now and then. */
class Progress implements Reporter {
  readonly #printer: Printer;
  #stage = '';
  #count = '';
  #bytes = 0;
  #shownAt = performance.now();
  #lastNote = '';

  constructor(printer: Printer) {
    this.#printer = printer;
  }

  progress(stage: string, done: number, total: number): void {
    if (stage !== this.#stage) this.#bytes = 0;
    [this.#stage, this.#count] = [stage, `${counted(done)} of ${counted(total)}`];
    this.moved(0);
  }

  moved(bytes: number): void {
    this.#bytes += bytes;
    const printer = this.#printer;
    if (performance.now() - this.#shownAt < (printer.hasStatusLine ? terminalMilliseconds : logMilliseconds)) return;
    this.#shownAt = performance.now();
    const line = `${this.#stage}: ${this.#count}, ${bytesText(this.#bytes)}`;
    if (printer.hasStatusLine) printer.status(fitted(line, Math.min(printer.width, 80) - 1).trimEnd());
    else printer.note(line);
  }

  /** Requests that fail together say the same. */
  note(text: string): void {
    if (text === this.#lastNote) return;
    this.#lastNote = text;
    this.clear();
    this.#printer.note(`warren: ${printable(text)}`);
  }

  clear(): void {
    if (this.#printer.hasStatusLine) this.#printer.status('');
  }
}
