// Writes lines to stdout or stderr without waiting for the reader: a full pipe or a held terminal must never block a process.
//
// State owned: lines that wait for room, up to a bound, and the number of lines dropped beyond it. Invariants: no call blocks. Lines keep their
// order. Where lines are missing, a line says how many. When the process ends, waiting lines get a moment to leave.

import { closeSync, constants, openSync, writeSync } from 'node:fs';

export interface OutputOptions {
  /** Bytes of lines that wait for room; further lines are dropped. */
  readonly waitingBytesMax: number;
  /** Returns the line that reports the number of missing lines, with its line break. */
  dropped(lines: number): string;
}

export interface Output {
  /** Writes a line, which has its end. */
  write(line: string): void;
}

/** Time between two checks for room. */
const lookMilliseconds = 20;
/** Time for the waiting lines when the process ends. */
const endMilliseconds = 200;

/** Opens stdout (`fd` 1) or stderr (2). */
export function openOutput(fd: 1 | 2, options: OutputOptions): Output {
  const output = new LineOutput(withoutWaiting(fd), options);
  process.on('exit', () => output.end());
  return output;
}

/** Opens the file so that a write returns "full" instead of blocking. */
function withoutWaiting(fd: 1 | 2): number {
  // Accessing the stream makes a pipe or socket non-blocking. A terminal blocks while it is held, unless it is opened separately.
  const { isTTY } = fd === 1 ? process.stdout : process.stderr;
  if (isTTY !== true) return fd;
  try {
    return openSync(`/proc/self/fd/${fd}`, constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY);
  } catch {
    return fd;
  }
}

class LineOutput implements Output {
  readonly #fd: number;
  readonly #options: OutputOptions;
  #waiting: Buffer[] = [];
  #waitingBytes = 0;
  #dropped = 0;
  #timer: NodeJS.Timeout | null = null;
  #isGone = false;

  constructor(fd: number, options: OutputOptions) {
    this.#fd = fd;
    this.#options = options;
  }

  write(line: string): void {
    if (this.#isGone) return;
    if (this.#waiting.length > 0) this.#flush();
    const bytes = Buffer.from(line);
    const isFull = this.#waiting.length > 0 && this.#waitingBytes + bytes.length > this.#options.waitingBytesMax;
    // Lines after a gap wait until the gap is reported.
    if (isFull || this.#dropped > 0) this.#dropped++;
    else this.#add(bytes);
    this.#flush();
  }

  #add(bytes: Buffer): void {
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
  }

  /** Writes as much as there is room for. */
  #flush(): void {
    while (this.#waiting.length > 0) {
      const first = this.#waiting[0]!;
      const written = this.#writeSome(first);
      if (written === 0) return this.#scheduleFlush();
      this.#waitingBytes -= written;
      if (written < first.length) this.#waiting[0] = first.subarray(written);
      else this.#waiting.shift();
      if (this.#waiting.length > 0 || this.#dropped === 0) continue;
      this.#add(Buffer.from(this.#options.dropped(this.#dropped)));
      this.#dropped = 0;
    }
  }

  #writeSome(bytes: Buffer): number {
    try {
      return writeSync(this.#fd, bytes);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return 0;
      // The reader has ended for good: drop all lines.
      this.#isGone = true;
      this.#waiting = [];
      return 0;
    }
  }

  #scheduleFlush(): void {
    if (this.#timer !== null || this.#isGone) return;
    this.#timer = setTimeout(() => {
      this.#timer = null;
      this.#flush();
    }, lookMilliseconds);
    this.#timer.unref();
  }

  end(): void {
    const until = performance.now() + endMilliseconds;
    for (this.#flush(); this.#waiting.length > 0 && performance.now() < until; this.#flush())
      pause(lookMilliseconds / 4);
    if (this.#fd > 2) closeSync(this.#fd);
  }
}

/** Blocks the process, which is ending anyway. */
function pause(milliseconds: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds);
}
