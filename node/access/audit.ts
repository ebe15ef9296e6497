// The audit log: who did what, from where, and with which result. JSON lines in files of the data folder; any node answers for all (`GET /api/audit`).
//
//   note ──► lines that wait ──► one write at a time, durable at its end ──► the newest file; full: the next one, and the oldest goes
//
// A slow disk delays clients (`whenCaughtUp`), and loses no line. A disk that fails writes delays no client, because consumers must be able to empty a
// full one: lines then wait in memory for a retry, and only those beyond `waitingBytesMax` are dropped and counted.
//
// State owned: the files, and the lines and clients that wait. Invariants: a line is written once. No line is longer than `lineBytesMax`, so that
// no client can fill the log, or an answer, with a few entries.

import { mkdirSync, readdirSync, statSync, unlinkSync } from 'node:fs';
import { type FileHandle, open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Log } from '../base/logger.ts';
import type { AuditEntry } from './audit-entry.ts';

export interface AuditOptions {
  readonly folder: string;
  readonly bytesMax: number;
  readonly days: number;
}

/** An entry with its time, in milliseconds since 1970, and the name of its node. */
export interface AuditLine extends Omit<AuditEntry, 'isFrequent'> {
  readonly at: number;
  readonly node: string;
}

/** Absent fields match everything. */
export interface AuditFilter {
  readonly user?: string;
  readonly event?: string;
  readonly vhost?: string;
  readonly object?: string;
  /** Milliseconds since 1970. */
  readonly since?: number;
  readonly until?: number;
  readonly limit: number;
}

const fileBytesMax = 2 * 1024 * 1024;
/** Clients are delayed while more than this waits for the disk. */
const backlogBytes = 1024 * 1024;
const waitingBytesMax = 8 * 1024 * 1024;
const retryMilliseconds = 1_000;
/** The longest answer, 1,000 lines, must fit into one answer between nodes. */
const lineBytesMax = 4_000;
/** Texts of a line that is too long are cut to this many characters. */
const textLengthMax = 150;
/** A frequent entry is written once in this time. */
const repeatMilliseconds = 60_000;
const repeatsMax = 10_000;
/** Refusals of one user in that time. One request can name thousands of topics. */
const refusalsMax = 100;
const furtherRefusals = 'further denied requests from this user are not logged for up to a minute';
const fileMilliseconds = 60_000;
const dayMilliseconds = 86_400_000;
const filePattern = /^([0-9]{13,})\.jsonl$/;

export class Audit {
  readonly #options: AuditOptions;
  readonly #node: string;
  readonly #wall: () => number;
  readonly #log: Pick<Log, 'error'>;
  /** Includes the lines of the write in progress. */
  readonly #waiting: string[] = [];
  #waitingBytes = 0;
  #dropped = 0;
  #writing: Promise<void> | null = null;
  /** Called when the lines of this moment are written, or their write has failed. */
  readonly #readers: (() => void)[] = [];
  readonly #delayed: (() => void)[] = [];
  #retry: NodeJS.Timeout | undefined;
  #file: { readonly handle: FileHandle; readonly at: number; bytes: number } | null = null;
  #hasFailed = false;
  /** Frequent entries that were written since `#repeatsSince`. */
  readonly #repeats = new Set<string>();
  #repeatsSince = 0;
  /** The refusals among them, by user. */
  readonly #refusals = new Map<string, number>();

  constructor(options: AuditOptions, node: string, wall: () => number, log: Pick<Log, 'error'>) {
    this.#options = options;
    this.#node = node;
    this.#wall = wall;
    this.#log = log;
    mkdirSync(options.folder, { recursive: true, mode: 0o700 });
  }

  readonly note = ({ isFrequent = false, ...entry }: AuditEntry): void => {
    const kept = isFrequent ? this.#thinned(entry) : entry;
    if (kept === null) return;
    if (this.#hasFailed && this.#waitingBytes > waitingBytesMax) {
      this.#dropped++;
      return;
    }
    const line = this.#lineOf(kept);
    this.#waiting.push(line);
    this.#waitingBytes += line.length;
    if (!this.#hasFailed) this.#startWriting();
  };

  /** Runs the task at once, unless the disk is far behind. Tasks run in their order. */
  readonly whenCaughtUp = (task: () => void): void => {
    if (this.#isBehind || this.#delayed.length > 0) this.#delayed.push(task);
    else task();
  };

  get #isBehind(): boolean {
    return this.#waitingBytes > backlogBytes && !this.#hasFailed;
  }

  #lineOf(entry: AuditEntry): string {
    return `${lineOf({ at: this.#wall(), node: this.#node, ...entry })}\n`;
  }

  #startWriting(): void {
    if (this.#waiting.length > 0) this.#writing ??= this.#write();
  }

  /** Returns what is written for a frequent entry; null: nothing. */
  #thinned(entry: AuditEntry): AuditEntry | null {
    const now = this.#wall();
    if (Math.abs(now - this.#repeatsSince) >= repeatMilliseconds || this.#repeats.size >= repeatsMax) {
      this.#repeats.clear();
      this.#refusals.clear();
      this.#repeatsSince = now;
    }
    const { event, user, remoteAddress } = entry;
    const refusals = event === 'refused' ? (this.#refusals.get(user) ?? 0) : 0;
    if (refusals > refusalsMax) return null;
    // Each connection has another port.
    const key = JSON.stringify({ ...entry, remoteAddress: remoteAddress.replace(/:\d+$/, '') }, cut);
    if (this.#repeats.has(key)) return null;
    this.#repeats.add(key);
    if (event === 'refused') this.#refusals.set(user, refusals + 1);
    return refusals < refusalsMax ? entry : { event, user, remoteAddress, result: furtherRefusals };
  }

  /** Waits for the lines of this moment only: on a busy node there are always others. */
  #flushed(): Promise<void> {
    this.#startWriting();
    return this.#writing === null ? Promise.resolve() : new Promise((resolve) => this.#readers.push(resolve));
  }

  /** Resolves when everything is on the disk. */
  async close(): Promise<void> {
    this.#startWriting();
    await this.#writing;
    clearTimeout(this.#retry);
    await this.#file?.handle.close();
    this.#file = null;
  }

  async #write(): Promise<void> {
    // Lines of this turn are written together.
    await null;
    while (this.#waiting.length > 0 || this.#dropped > 0) {
      const [count, bytes, dropped] = [this.#waiting.length, this.#waitingBytes, this.#dropped];
      const readers = this.#readers.splice(0);
      const lost = { event: 'entriesLost', user: '', remoteAddress: '', result: `${dropped} entries were dropped` };
      const isWritten = await this.#append(this.#waiting.join('') + (dropped > 0 ? this.#lineOf(lost) : ''));
      if (isWritten) {
        this.#waiting.splice(0, count);
        this.#waitingBytes -= bytes;
        this.#dropped -= dropped;
      }
      for (const done of readers) done();
      // A task may add entries, so the backlog is checked before each one.
      while (this.#delayed.length > 0 && !this.#isBehind) this.#delayed.shift()!();
      if (!isWritten) break;
    }
    this.#writing = null;
    clearTimeout(this.#retry);
    if (this.#hasFailed) this.#retry = setTimeout(() => this.#startWriting(), retryMilliseconds).unref();
    for (const done of this.#readers.splice(0)) done();
  }

  async #append(text: string): Promise<boolean> {
    try {
      const bytes = Buffer.from(text);
      // A write that failed may have left some of its lines, which are written again now.
      if (this.#hasFailed) await this.#file?.handle.truncate(this.#file.bytes);
      const file = await this.#fileFor(bytes.length);
      await file.handle.appendFile(bytes);
      await file.handle.datasync();
      file.bytes += bytes.length;
      this.#hasFailed = false;
    } catch (error) {
      if (!this.#hasFailed) this.#log.error({ err: error }, 'the audit log cannot be written');
      this.#hasFailed = true;
    }
    return !this.#hasFailed;
  }

  async #fileFor(bytes: number) {
    const now = this.#wall();
    const known = this.#file;
    const isFull = known !== null && known.bytes > 0 && known.bytes + bytes > fileBytesMax;
    if (known !== null && !isFull && now - known.at < dayMilliseconds) return known;
    this.#file = null;
    await known?.handle.close();
    this.#deleteOld(now);
    // Names grow, even if the clock was set back.
    const at = Math.max(now, (this.#files().at(-1)?.at ?? 0) + 1);
    const handle = await open(join(this.#options.folder, `${at}.jsonl`), 'a', 0o600);
    this.#file = { handle, at, bytes: 0 };
    return this.#file;
  }

  /** The files, the oldest first. */
  #files(): { readonly path: string; readonly at: number }[] {
    const found = readdirSync(this.#options.folder).flatMap((name) => {
      const [, at] = filePattern.exec(name) ?? [];
      return at === undefined ? [] : [{ path: join(this.#options.folder, name), at: Number(at) }];
    });
    return found.sort((a, b) => a.at - b.at);
  }

  /** Makes room for one more file. */
  #deleteOld(now: number): void {
    const { bytesMax, days } = this.#options;
    const files = this.#files().map((file) => {
      const { size, mtimeMs } = statSync(file.path);
      return { ...file, bytes: size, writtenAt: mtimeMs };
    });
    let bytes = files.reduce((sum, file) => sum + file.bytes, fileBytesMax);
    for (const file of files) {
      if (bytes <= bytesMax && now - file.writtenAt <= days * dayMilliseconds) return;
      unlinkSync(file.path);
      bytes -= file.bytes;
    }
  }

  /** Returns the latest matching entries, the latest first. */
  async read(filter: AuditFilter): Promise<AuditLine[]> {
    await this.#flushed();
    const found: AuditLine[] = [];
    const { since = 0, until = Number.POSITIVE_INFINITY, limit } = filter;
    const files = this.#files().reverse();
    for (const [index, { path, at }] of files.entries()) {
      const endsAt = index === 0 ? Number.POSITIVE_INFINITY : files[index - 1]!.at;
      if (endsAt < since || found.length >= limit) break;
      // An entry has its time a moment before its file.
      if (at - fileMilliseconds > until) continue;
      const text = await readFile(path, 'utf8').catch(() => '');
      for (const line of text.split('\n').reverse()) {
        const entry = parse(line);
        if (entry !== null && entry.at >= since && entry.at <= until && isWanted(entry, filter)) found.push(entry);
        if (found.length >= limit) break;
      }
    }
    return found;
  }
}

const isWanted = (entry: AuditLine, filter: AuditFilter): boolean =>
  (['user', 'event', 'vhost', 'object'] as const).every(
    (key) => filter[key] === undefined || filter[key] === entry[key],
  );

const cut = (_name: string, value: unknown): unknown =>
  typeof value === 'string' && value.length > textLengthMax ? `${value.slice(0, textLengthMax)}…` : value;

function lineOf(entry: AuditLine): string {
  const fits = (line: string) => Buffer.byteLength(line) <= lineBytesMax;
  const whole = JSON.stringify(entry);
  if (fits(whole)) return whole;
  const shorter = JSON.stringify(entry, cut);
  return fits(shorter) ? shorter : JSON.stringify({ ...entry, details: { omitted: 'too long' } }, cut);
}

/** Null: an empty line, or the part of one that the machine did not finish. */
function parse(line: string): AuditLine | null {
  try {
    if (line === '') return null;
    const entry = JSON.parse(line) as AuditLine;
    // Earlier releases wrote lines of any length.
    return Buffer.byteLength(line) > lineBytesMax ? (JSON.parse(lineOf(entry)) as AuditLine) : entry;
  } catch {
    return null;
  }
}
