// What a command prints: tables and texts for people, JSON for programs.
//
// State owned: whether the reader of the output has ended, as `head` does. The command continues then, because it may have to return messages.

import type { Writable } from 'node:stream';
import { printable } from '../base/text.ts';
import { type Column, tableLines } from './table.ts';

export interface PrinterTarget {
  /** `isTTY`, `columns` and `rows` exist only for a terminal. */
  readonly out: Writable & { readonly isTTY?: boolean; readonly columns?: number; readonly rows?: number };
  readonly errors: Writable & { readonly isTTY?: boolean };
}

/** Texts contain names that other users have chosen, and a terminal would execute their control characters. The escapes are also valid in JSON. */
const printableLines = (text: string): string => text.split('\n').map(printable).join('\n');

export class Printer {
  readonly #target: PrinterTarget;
  #isReaderGone = false;

  constructor(target: PrinterTarget) {
    this.#target = target;
    target.out.on('error', () => {
      this.#isReaderGone = true;
    });
    target.errors.on('error', () => {});
  }

  get isTerminal(): boolean {
    return this.#target.out.isTTY === true;
  }
  get isReaderGone(): boolean {
    return this.#isReaderGone;
  }
  /** Columns of the terminal; infinite for a file or a pipe. */
  get width(): number {
    return this.isTerminal ? this.#target.out.columns || 80 : Number.POSITIVE_INFINITY;
  }

  /** Lines of the terminal. */
  get height(): number {
    return this.#target.out.rows || 24;
  }

  line(text = ''): void {
    if (!this.#isReaderGone) this.#target.out.write(`${printableLines(text)}\n`);
  }

  json(value: unknown): void {
    this.line(JSON.stringify(value, null, this.isTerminal ? 2 : 0));
  }

  /** `empty`: what is printed without rows. */
  table<T>(columns: readonly Column<T>[], rows: readonly T[], empty: string): void {
    if (rows.length === 0) this.line(empty);
    else for (const line of tableLines(columns, rows, this.width)) this.line(line);
  }

  /** Prints a line on stderr, apart from the result. */
  note(text: string): void {
    this.#target.errors.write(`${printableLines(text)}\n`);
  }

  get hasStatusLine(): boolean {
    return this.#target.errors.isTTY === true;
  }
  /** Replaces the last line of the terminal at stderr. */
  status(text: string): void {
    this.#target.errors.write(`\r\x1b[K${printable(text)}`);
  }

  /** Resolves when the reader's pipe, file or terminal has taken everything; with false if it takes nothing any more. */
  write(bytes: string | Uint8Array): Promise<boolean> {
    if (this.#isReaderGone) return Promise.resolve(false);
    return new Promise((resolve) =>
      this.#target.out.write(bytes, (error) => resolve(error === null || error === undefined)),
    );
  }
}
