// The frames of AMQP 1.0 (section 2.3 of the specification), and the protocol headers between them. PURE.
//
//   frame = u32 size, u8 offset of the body in words, u8 type, u16 channel, performative, payload        header = "AMQP", 0 or 3 for SASL, 1, 0, 0
//
// State owned: the first bytes of an unfinished frame, and the bytes that arrive during a pause.

import { BrokerError } from '../base/errors.ts';
import { encodeValues } from '../message/amqp10/encoder.ts';
import type { Value } from '../message/amqp10/values.ts';
import { readU16, readU32, writeU32 } from '../message/bytes.ts';
import { Unfinished } from '../message/unfinished.ts';
import { codes, composite, type Kind } from './amqp10-composites.ts';

export const headBytes = 8;
export const frameBytesMin = 512;
export const amqpHeader = Buffer.from('AMQP\x00\x01\x00\x00');
export const saslHeader = Buffer.from('AMQP\x03\x01\x00\x00');
const protocolIdAt = 4;
export const emptyFrame = Buffer.from([0, 0, 0, headBytes, 2, 0, 0, 0]);

/** True for version 1.0.0 with any protocol id, also one that the port does not serve, such as that of TLS. */
export const isAmqp10Header = (bytes: Buffer): boolean =>
  amqpHeader.every((byte, at) => at === protocolIdAt || bytes[at] === byte);

/** Returns the offset of the performative. */
export function writeHead(target: Buffer, at: number, frameBytes: number, channel: number, type = 0): number {
  return writeU32(target, 0x0200_0000 | (type << 16) | channel, writeU32(target, frameBytes, at));
}

export function encodeFrame(channel: number, kind: Kind, fields: Value[]): Buffer {
  const frame = Buffer.concat([emptyFrame, encodeValues([composite(kind, ...fields)])]);
  writeHead(frame, 0, frame.length, channel, codes[kind] >= codes['sasl-mechanisms'] ? 1 : 0);
  return frame;
}

export interface FrameSink {
  /** The next eight bytes are a protocol header. */
  readonly awaitsHeader: boolean;
  /** The reader keeps all bytes until a later `push`. */
  readonly isPaused: boolean;
  readonly readBytesMax: number;
  header(bytes: Buffer): void;
  /** The body, bytes[start, end), is not empty, and is valid during the call. */
  frame(channel: number, bytes: Buffer, start: number, end: number): void;
}

export class FrameReader {
  readonly #sink: FrameSink;
  readonly #held = new Unfinished();
  /** So many held bytes make a head or a frame. */
  #neededBytes = 0;

  constructor(sink: FrameSink) {
    this.#sink = sink;
  }

  /** Throws for a wrong size. After any exception the reader has lost its place. */
  push(chunk: Buffer): void {
    const held = this.#held;
    let at = 0;
    while (held.bytes > 0) {
      const missing = this.#sink.isPaused ? Number.POSITIVE_INFINITY : Math.max(0, this.#neededBytes - held.bytes);
      held.add(chunk.subarray(at, at + missing), held.bytes + missing);
      at += missing;
      if (at > chunk.length) return;
      this.#read(held.take(), 0);
    }
    this.#read(chunk, at);
  }

  #read(bytes: Buffer, start: number): void {
    const sink = this.#sink;
    for (let at = start; at < bytes.length;) {
      const isFrame = bytes.length - at >= headBytes && !sink.isPaused && !sink.awaitsHeader;
      const size = isFrame ? this.#sizeAt(bytes, at) : headBytes;
      if (sink.isPaused || at + size > bytes.length) {
        this.#neededBytes = size;
        return this.#held.add(bytes.subarray(at), size);
      }
      const bodyAt = at + 4 * bytes[at + 4]!;
      if (!isFrame) sink.header(bytes.subarray(at, at + size));
      else if (bodyAt < at + size) sink.frame(readU16(bytes, at + 6), bytes, bodyAt, at + size);
      at += size;
    }
  }

  #sizeAt(bytes: Buffer, at: number): number {
    const [size, offset, max] = [readU32(bytes, at), 4 * bytes[at + 4]!, this.#sink.readBytesMax];
    if (size > max)
      throw new BrokerError('frame-error', `the frame size of ${size} bytes exceeds the max-frame-size of ${max}`);
    if (offset < headBytes || offset > size)
      throw new BrokerError(
        'frame-error',
        `the data offset (doff) points to byte ${offset}, which is invalid for a frame of ${size} bytes`,
      );
    return size;
  }
}
