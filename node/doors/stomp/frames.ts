// Splits a client's bytes into frames, and reads their headers. PURE.
//
//   frame = command EOL *(name ":" value EOL) EOL body NUL *EOL        EOL = [CR] LF
//
// The body of SEND has `content-length` bytes, or ends at the first NUL. Other frames always end there: clients put all headers of a MESSAGE into
// its ACK. Of several headers with one name the first counts.
//
// State owned: the unfinished frame. Invariants: each byte is searched once, however the frame is cut. No frame follows one with a problem.

import { isUtf8 } from 'node:buffer';
import { BrokerError } from '../../base/errors.ts';
import { Unfinished } from '../../message/unfinished.ts';
import type { StompOptions } from './options.ts';

export const versions = ['1.2', '1.1', '1.0'] as const;
export type Version = (typeof versions)[number];

const commands = [
  'SEND',
  'ACK',
  'NACK',
  'SUBSCRIBE',
  'UNSUBSCRIBE',
  'BEGIN',
  'COMMIT',
  'ABORT',
  'DISCONNECT',
  'CONNECT',
  'STOMP',
] as const;

export type Headers = Map<string, string>;

export interface Frame {
  /** Null: the frame has a problem before its headers. */
  command: (typeof commands)[number] | null;
  readonly headers: Headers;
  /** Never changes. */
  body: Buffer;
  /** The memory of the frame. */
  heldBytes: number;
  /** Why the frame must be refused. */
  problem: BrokerError | null;
}

const NUL = 0;
const LF = 10;
const CR = 13;
const colon = 58;
const nothing: Buffer = Buffer.alloc(0);
/** Memory of a frame, and of a header, beside their bytes. */
const frameBytes = 256;
const headerBytes = 64;
const unescaped: Readonly<Record<string, string>> = { '\\n': '\n', '\\r': '\r', '\\c': ':', '\\\\': '\\' };

export const malformed = (text: string): BrokerError => new BrokerError('syntax-error', text);
/** A client's text, for an error. */
export const quoted = (text: string): string => `'${text.length > 80 ? `${text.slice(0, 80)}...` : text}'`;

export class FrameReader {
  /** Null before CONNECT. */
  version: Version | null = null;
  readonly #options: StompOptions;
  readonly #take: (frame: Frame) => void;
  readonly #held = new Unfinished();
  /** Null until its headers are whole. */
  #frame: Frame | null = null;
  /** The frame's `content-length`; -1: it has none. */
  #length = -1;
  #isLineEmpty = false;
  #isStopped = false;

  constructor(options: StompOptions, take: (frame: Frame) => void) {
    this.#options = options;
    this.#take = take;
  }

  get heldBytes(): number {
    return this.#held.bytes + (this.#frame?.heldBytes ?? 0);
  }

  /** The chunk must never change. */
  push(chunk: Buffer): void {
    for (let at = 0; at < chunk.length && !this.#isStopped;)
      at = this.#frame === null ? this.#readHead(chunk, at) : this.#readBody(this.#frame, chunk, at);
  }

  stop(): void {
    this.#isStopped = true;
    this.#frame = null;
    this.#held.take();
  }

  /** Returns where to continue, as `#readBody` does. */
  #readHead(chunk: Buffer, from: number): number {
    let start = from;
    // Heart-beats, and a NUL too many.
    if (this.#held.bytes === 0) while (chunk[start] === LF || chunk[start] === CR || chunk[start] === NUL) start++;
    if (start === chunk.length) return start;
    let end = start;
    let isLineEmpty = this.#isLineEmpty;
    for (; end < chunk.length; end++) {
      const byte = chunk[end]!;
      if (byte === NUL || (byte === LF && isLineEmpty)) break;
      if (byte !== CR) isLineEmpty = byte === LF;
    }
    this.#isLineEmpty = isLineEmpty;
    const most = this.version === null ? this.#options.connectBytesMax : this.#options.headersBytesMax;
    if (this.#held.bytes + end - start > most)
      return this.#refuse(newFrame(), tooLarge("the frame's headers are", most, 'headers'));
    if (end === chunk.length) {
      this.#held.add(chunk.subarray(start), most);
      return end;
    }
    const frame = readHead(this.#whole(chunk.subarray(start, end)), this.version, this.#options.headersMax);
    if (frame.problem !== null) return this.#refuse(frame, frame.problem);
    if (chunk[end] === NUL)
      return this.#refuse(frame, malformed(`${frame.command} has no empty line after its headers`));
    const length = frame.command === 'SEND' ? frame.headers.get('content-length') : undefined;
    if (length !== undefined && !/^ *\d+ *$/.test(length))
      return this.#refuse(
        frame,
        malformed(`the header 'content-length' is ${quoted(length)}, but must be a number of bytes`),
      );
    this.#length = length === undefined ? -1 : Number(length);
    if (this.#length > this.#bodyBytesMax) return this.#refuseBody(frame);
    this.#frame = frame;
    return end + 1;
  }

  #readBody(frame: Frame, chunk: Buffer, start: number): number {
    const held = this.#held;
    const found = this.#length < 0 ? chunk.indexOf(NUL, start) : start + this.#length - held.bytes;
    const end = found < 0 ? chunk.length : Math.min(found, chunk.length);
    if (held.bytes + end - start > this.#bodyBytesMax) return this.#refuseBody(frame);
    if (end === chunk.length) {
      held.add(chunk.subarray(start), this.#length < 0 ? this.#bodyBytesMax : this.#length);
      return end;
    }
    if (chunk[end] !== NUL) {
      const text =
        "the body is longer than the 'content-length' header specifies: the header counts bytes, not characters";
      return this.#refuse(frame, malformed(text));
    }
    frame.body = this.#whole(chunk.subarray(start, end));
    frame.heldBytes += frame.body.length;
    this.#frame = null;
    this.#take(frame);
    return end + 1;
  }

  /** Returns the held bytes with their last piece. */
  #whole(last: Buffer): Buffer {
    if (this.#held.bytes === 0) return last;
    this.#held.add(last, 0);
    return this.#held.take();
  }

  get #bodyBytesMax(): number {
    return this.version === null ? this.#options.connectBytesMax : this.#options.bodyBytesMax;
  }

  #refuseBody(frame: Frame): number {
    const setting = this.version === null ? 'headers' : 'body';
    return this.#refuse(frame, tooLarge(`the body of ${frame.command} is`, this.#bodyBytesMax, setting));
  }

  #refuse(frame: Frame, problem: BrokerError): number {
    frame.problem = problem;
    this.stop();
    this.#take(frame);
    return 0;
  }
}

const newFrame = (): Frame => ({
  command: null,
  headers: new Map(),
  body: nothing,
  heldBytes: frameBytes,
  problem: null,
});

const tooLarge = (what: string, most: number, setting: 'headers' | 'body'): BrokerError =>
  new BrokerError('content-too-large', `${what} larger than ${most} bytes (stomp.${setting}.bytes.max)`);

/** Reads on after a bad header: the ERROR needs the header `receipt`. Each text is read by itself, so that it does not keep the others in memory. */
function readHead(head: Buffer, version: Version | null, headersMax: number): Frame {
  const frame = newFrame();
  const { headers } = frame;
  for (let start = 0, next = 0, count = 0; next < head.length; start = next) {
    let split = -1;
    for (; next < head.length && head[next] !== LF; next++) if (split < 0 && head[next] === colon) split = next;
    const end = head[next - 1] === CR ? next - 1 : next;
    next++;
    if (start === 0) {
      const word = head.toString('utf8', 0, end);
      frame.command = commands.find((command) => command === word) ?? null;
      if (frame.command === null) frame.problem = malformed(`${quoted(word)} is not a STOMP client command`);
    } else if (end > start && ++count > headersMax) {
      frame.problem ??= new BrokerError(
        'content-too-large',
        `a frame has more than ${headersMax} headers (stomp.headers.max)`,
      );
      break;
    } else if (split > start) {
      const name = textOf(frame, head.toString('utf8', start, split), version);
      const value = textOf(frame, head.toString('utf8', split + 1, end), version, name);
      if (!headers.has(name)) headers.set(name, version === '1.0' ? value.trim() : value);
      if ((name.includes('\ufffd') || value.includes('\ufffd')) && !isUtf8(head.subarray(start, end)))
        frame.problem ??= malformed(`the header ${quoted(name)} is not valid UTF-8`);
    } else if (end > start)
      frame.problem ??= malformed(
        `the header ${quoted(head.toString('utf8', start, end))} must have the form NAME:VALUE`,
      );
  }
  frame.heldBytes += head.length + headers.size * headerBytes;
  return frame;
}

/** Clients disagree about escapes in the frame STOMP, so an unknown one is none there. */
function textOf(frame: Frame, text: string, version: Version | null, name = text): string {
  if (!text.includes('\\') || version === '1.0' || frame.command === 'CONNECT') return text;
  return text.replace(/\\.?/gs, (sequence) => {
    const character = unescaped[sequence];
    if (character === undefined && frame.command !== 'STOMP')
      frame.problem ??= malformed(
        `the header ${quoted(name)} contains the unknown escape sequence ${sequence}: escape a backslash by doubling it`,
      );
    return character ?? sequence;
  });
}
