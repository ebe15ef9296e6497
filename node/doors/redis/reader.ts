// Reads commands from bytes, one at a time. What is not asked for stays as it came: a parsed command takes many times its bytes. PURE.
//
//   command   *COUNT CRLF, and for each argument $BYTES CRLF bytes CRLF   |   a line of words, which may be quoted (inline)
//
// State owned: the unread chunks, and the part of a command that has been read. Arguments are views of chunks, and never change.

import { Unfinished } from '../../message/unfinished.ts';
import { Refusal } from './errors.ts';

/** Memory of an argument, or of a chunk, beside its bytes. */
const objectBytes = 128;
const lineBytesMax = 64 * 1024;
const [star, dollar, lineFeed, carriageReturn, zero] = [0x2a, 0x24, 0x0a, 0x0d, 0x30];
const empty: Buffer = Buffer.alloc(0);

const broken = (what: string): Refusal => new Refusal(`ERR Protocol error: ${what}`);

export class CommandReader {
  /** Memory of the last command, or of the present one with the arguments that it has announced. */
  commandBytes = 0;
  readonly #chunks: Buffer[] = [];
  #chunksBytes = 0;
  #chunk = empty;
  #at = 0;
  /** The beginning of a line, or of an argument. */
  readonly #unfinished = new Unfinished();
  #line = empty;
  #lineStart = 0;
  #lineEnd = 0;
  /** The line is an inline command that was too large. */
  #isLineKept = false;
  #words: Buffer[] = [];
  #wordsBytes = 0;
  /** Arguments that are still to come. */
  #missing = 0;
  /** Bytes of the next argument; -1: its line comes first. */
  #length = -1;

  get unreadBytes(): number {
    return this.#chunksBytes + this.#chunk.length - this.#at + (this.#isLineKept ? this.#lineEnd - this.#lineStart : 0);
  }
  get heldBytes(): number {
    return this.unreadBytes + this.#unfinished.bytes + this.#wordsBytes;
  }

  push(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#chunksBytes += chunk.length + objectBytes;
  }

  /**
   * Returns the words of the next command, none for an empty one; null if bytes are missing. After `large` it can go on with a higher limit. Throws a
   * `Refusal` if the framing is broken.
   */
  next(bytesMax: number): Buffer[] | 'large' | null {
    if (this.#missing === 0) {
      if (!this.#isLineKept && !this.#readLine()) return null;
      if (this.#line[this.#lineStart] !== star) return this.#inline(bytesMax);
      const count = this.#number();
      if (!(count <= 0x7fff_ffff)) throw broken('invalid multibulk length');
      this.#missing = Math.max(0, count);
      this.commandBytes = objectBytes * (this.#missing + 1);
    }
    while (this.#missing > 0) {
      if (this.commandBytes > bytesMax) return 'large';
      if (!(this.#length < 0 ? this.#readLength() : this.#readArgument())) return null;
    }
    const words = this.#words;
    [this.#words, this.#wordsBytes] = [[], 0];
    return words;
  }

  #inline(bytesMax: number): Buffer[] | 'large' {
    const line = this.#line.subarray(this.#lineStart, this.#lineEnd);
    this.commandBytes = 2 * objectBytes + line.length;
    for (let at = 0; at < line.length; at++) if (line[at]! <= 0x20) this.commandBytes += objectBytes;
    this.#isLineKept = this.commandBytes > bytesMax;
    return this.#isLineKept ? 'large' : splitInline(line.toString('latin1'));
  }

  #readLength(): boolean {
    if (!this.#readLine()) return false;
    const first = this.#line[this.#lineStart]!;
    if (first !== dollar) throw broken(`expected '$', got '${String.fromCharCode(first)}'`);
    this.#length = this.#number();
    if (!(this.#length >= 0)) throw broken('invalid bulk length');
    this.commandBytes += this.#length;
    return true;
  }

  #readArgument(): boolean {
    const [unfinished, length] = [this.#unfinished, this.#length];
    let [source, start] = [this.#chunk, this.#at];
    if (unfinished.bytes === 0 && start + length + 2 <= source.length) this.#at += length + 2;
    else {
      while (unfinished.bytes < length + 2) {
        if (!this.#hasBytes()) return false;
        this.#keep(Math.min(this.#chunk.length, this.#at + length + 2 - unfinished.bytes), length + 2);
      }
      [source, start] = [unfinished.take(), 0];
    }
    // A client that counts characters in place of bytes would store a part of its value.
    if (source[start + length] !== carriageReturn || source[start + length + 1] !== lineFeed)
      throw broken('invalid CRLF in request');
    this.#words.push(source.subarray(start, start + length));
    this.#wordsBytes += length + objectBytes;
    this.#length = -1;
    this.#missing--;
    return true;
  }

  #readLine(): boolean {
    const unfinished = this.#unfinished;
    while (this.#hasBytes()) {
      const chunk = this.#chunk;
      let end = this.#at;
      while (end < chunk.length && chunk[end] !== lineFeed) end++;
      if (unfinished.bytes + end - this.#at > lineBytesMax) throw broken('too big inline request');
      if (end === chunk.length) {
        this.#keep(end, lineBytesMax);
        continue;
      }
      if (unfinished.bytes === 0) this.#setLine(chunk, this.#at, end);
      else {
        this.#keep(end, lineBytesMax);
        const line = unfinished.take();
        this.#setLine(line, 0, line.length);
      }
      this.#at = end + 1;
      return true;
    }
    return false;
  }

  #setLine(bytes: Buffer, start: number, end: number): void {
    this.#line = bytes;
    this.#lineStart = start;
    this.#lineEnd = end > start && bytes[end - 1] === carriageReturn ? end - 1 : end;
  }

  /** The number after the line's first byte; NaN if it is none. */
  #number(): number {
    const [line, end] = [this.#line, this.#lineEnd];
    const isNegative = line[this.#lineStart + 1] === 0x2d;
    const start = this.#lineStart + (isNegative ? 2 : 1);
    let value = start < end && end - start <= 18 ? 0 : Number.NaN;
    for (let at = start; at < end; at++) {
      const digit = line[at]! - zero;
      value = digit >= 0 && digit <= 9 ? 10 * value + digit : Number.NaN;
    }
    return isNegative ? -value : value;
  }

  #keep(end: number, bytesMax: number): void {
    this.#unfinished.add(this.#chunk.subarray(this.#at, end), bytesMax);
    this.#at = end;
  }

  #hasBytes(): boolean {
    if (this.#at < this.#chunk.length) return true;
    this.#chunk = this.#chunks.shift() ?? empty;
    this.#line = empty;
    this.#at = 0;
    if (this.#chunk !== empty) this.#chunksBytes -= this.#chunk.length + objectBytes;
    return this.#chunk !== empty;
  }
}

const escapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', b: '\b', a: '\x07' };

/** `line`: a character for each byte. */
function splitInline(line: string): Buffer[] {
  const words: Buffer[] = [];
  const word = /[ \t\r]+|([^ \t\r"']*)(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\'|\\(?!'))*)')?(?=[ \t\r]|$)/sy;
  while (word.lastIndex < line.length) {
    const [found, bare, double = '', single = ''] = word.exec(line) ?? [];
    if (found === undefined) throw broken('unbalanced quotes in request');
    const unescaped = double.replace(/\\(?:x([0-9a-fA-F]{2})|(.))/gs, (_, hex?: string, one = '') =>
      hex === undefined ? (escapes[one] ?? one) : String.fromCharCode(Number.parseInt(hex, 16)),
    );
    if (bare !== undefined) words.push(Buffer.from(bare + unescaped + single.replaceAll("\\'", "'"), 'latin1'));
  }
  return words;
}
