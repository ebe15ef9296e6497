// Frames: the units of all bytes on a connection.
//
//   protocol header = "AMQP" 0 0 9 1, once, from the client
//   frame = u8 type, u16 channel, u32 payload bytes, payload, 0xCE
//   type 1: method   2: content header   3: content body   8: heartbeat
//
// PURE. `FrameReader` owns at most one unfinished frame, in a buffer that grows with the bytes received. It passes whole frames on as ranges of their
// chunk; `chunkDone` says that the chunk's bytes will be reused. Invariants: every byte is read once and held at most once, so 1-byte chunks cost
// linear time. The same bytes give the same calls of `frame` and `broken` however they are split into chunks. Nothing is passed on after `stop` or
// `broken`.

import { BrokerError } from '../base/errors.ts';
import { readU32, writeU32 } from '../message/bytes.ts';

export const FrameType = { method: 1, header: 2, body: 3, heartbeat: 8 } as const;

export const frameEnd = 0xce;
export const frameHeadBytes = 7;
/** Bytes of a frame beside its payload. */
export const frameOverheadBytes = 8;
/** The frame size that every peer must accept. */
export const frameBytesMin = 4096;
/** Bytes of a content header before its properties: class, weight, body size. */
export const contentHeaderFixedBytes = 12;
/** The only class with content. */
export const basicClass = 60;

export const protocolHeader: Buffer = Buffer.from([0x41, 0x4d, 0x51, 0x50, 0, 0, 9, 1]);
/** Some clients start 0-9-1 with the header of 0-9; RabbitMQ accepts it too. */
const olderProtocolHeader: Buffer = Buffer.from([0x41, 0x4d, 0x51, 0x50, 1, 1, 0, 9]);
export const heartbeatFrame: Buffer = Buffer.from([FrameType.heartbeat, 0, 0, 0, 0, 0, 0, frameEnd]);

export interface FrameSink {
  /** The first eight bytes have arrived. False: they were no supported protocol header, and reading stops; `received` then has all bytes so far. */
  protocolHeader(matches: boolean, received: Buffer): void;
  /** A whole frame. Its payload, bytes[start, end), is valid until the next `chunkDone`. */
  frame(type: number, channel: number, bytes: Buffer, start: number, end: number): void;
  chunkDone(): void;
  /** The bytes are not valid frames; reading stops. */
  broken(error: BrokerError): void;
}

/** Writes the head of a frame; returns the offset of its payload. */
export function writeFrameHead(
  target: Buffer,
  at: number,
  type: number,
  channel: number,
  payloadBytes: number,
): number {
  target[at] = type;
  target[at + 1] = channel >>> 8;
  target[at + 2] = channel;
  return writeU32(target, payloadBytes, at + 3);
}

/** A larger buffer for unfinished frames is freed once it is empty. */
const heldBytesKept = 4096;

/** Encodes a whole frame. Slow: for rare frames. */
export function encodeFrame(type: number, channel: number, payload: Buffer): Buffer {
  const frame = Buffer.allocUnsafe(payload.length + frameOverheadBytes);
  payload.copy(frame, writeFrameHead(frame, 0, type, channel, payload.length));
  frame[frame.length - 1] = frameEnd;
  return frame;
}

export class FrameReader {
  /** The largest accepted payload. */
  payloadBytesMax: number;
  /** A method on channel 0 may have this payload, even beyond `payloadBytesMax`: a client cannot split a method with a token. */
  secretBytesMax = 0;
  readonly #sink: FrameSink;
  #held: Buffer = Buffer.alloc(0);
  #heldBytes = 0;
  #headerPending = true;
  #stopped = false;

  constructor(payloadBytesMax: number, sink: FrameSink) {
    this.payloadBytesMax = payloadBytesMax;
    this.#sink = sink;
  }

  get isStopped(): boolean {
    return this.#stopped;
  }

  /** Bytes of the frame that has not arrived whole. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  stop(): void {
    this.#stopped = true;
    this.#held = Buffer.alloc(0);
    this.#heldBytes = 0;
  }

  push(chunk: Buffer): void {
    if (this.#stopped) return;
    let at = this.#finishHeld(chunk);
    if (at < chunk.length && !this.#stopped) at = this.#passWholeFrames(chunk, at);
    // The frames passed on may lie in the buffer of the held frame. The receiver must be done with them before that buffer holds the rest of the
    // chunk.
    this.#sink.chunkDone();
    if (at < chunk.length && !this.#stopped) this.#hold(chunk, at, chunk.length);
    else if (this.#heldBytes === 0 && this.#held.length > heldBytesKept) this.#held = Buffer.alloc(0);
  }

  /** Completes the held frame or the protocol header from the chunk. Returns the offset of the first unused byte. */
  #finishHeld(chunk: Buffer): number {
    let at = 0;
    if (this.#headerPending) {
      at = this.#hold(chunk, 0, Math.min(chunk.length, protocolHeader.length - this.#heldBytes));
      if (this.#heldBytes < protocolHeader.length) return at;
      const header = this.#held.subarray(0, protocolHeader.length);
      const matches = header.equals(protocolHeader) || header.equals(olderProtocolHeader);
      this.#heldBytes = 0;
      this.#headerPending = false;
      if (!matches) this.stop();
      this.#sink.protocolHeader(matches, matches ? header : Buffer.concat([header, chunk.subarray(at)]));
      return at;
    }
    if (this.#heldBytes === 0) return 0;
    if (this.#heldBytes < frameHeadBytes) {
      at = this.#hold(chunk, 0, Math.min(chunk.length, frameHeadBytes - this.#heldBytes));
      if (this.#heldBytes < frameHeadBytes) return at;
      if (!this.#checkHead(this.#held, 0)) return at;
    }
    const total = readU32(this.#held, 3) + frameOverheadBytes;
    at = this.#hold(chunk, at, Math.min(chunk.length, at + total - this.#heldBytes));
    if (this.#heldBytes < total) return at;
    this.#heldBytes = 0;
    this.#deliver(this.#held, 0, total);
    return at;
  }

  /** Passes on all whole frames of chunk[at, …). Returns the offset of the unfinished rest, whose head is checked if it is complete. */
  #passWholeFrames(chunk: Buffer, at: number): number {
    const length = chunk.length;
    while (at + frameHeadBytes <= length) {
      if (!this.#checkHead(chunk, at)) return length;
      const total = readU32(chunk, at + 3) + frameOverheadBytes;
      if (total > length - at) return at;
      this.#deliver(chunk, at, total);
      if (this.#stopped) return length;
      at += total;
    }
    return at;
  }

  #deliver(bytes: Buffer, at: number, total: number): void {
    const end = at + total - 1;
    if (bytes[end] !== frameEnd) {
      this.#break(bytes, at, end, `{invalid_frame_end_marker,${bytes[end]}}`);
      return;
    }
    this.#sink.frame(bytes[at]!, (bytes[at + 1]! << 8) | bytes[at + 2]!, bytes, at + frameHeadBytes, end);
  }

  #checkHead(bytes: Buffer, at: number): boolean {
    const type = bytes[at]!;
    if (type > FrameType.body && type !== FrameType.heartbeat) this.#break(bytes, at, at, 'unknown frame type');
    else if (type === 0) this.#break(bytes, at, at, 'unknown frame type');
    else {
      const size = readU32(bytes, at + 3);
      if (size <= this.payloadBytesMax) return true;
      if (size <= this.secretBytesMax && type === FrameType.method && bytes.readUInt16BE(at + 1) === 0) return true;
      this.#break(bytes, at, at, `frame too large, ${size} bytes of payload, the limit is ${this.payloadBytesMax}`);
    }
    return false;
  }

  #break(bytes: Buffer, at: number, end: number, reason: string): void {
    const type = bytes[at]!;
    const payload = end > at ? `, ${describePayload(bytes, at + frameHeadBytes, end)}` : '';
    this.stop();
    this.#sink.broken(new BrokerError('frame-error', `type ${type}${payload}: ${reason}`));
  }

  /** Appends chunk[start, end) to the held bytes; returns `end`. */
  #hold(chunk: Buffer, start: number, end: number): number {
    const needed = this.#heldBytes + end - start;
    if (needed > this.#held.length) {
      const grown = Buffer.allocUnsafeSlow(Math.max(needed, 2 * this.#held.length, 64));
      this.#held.copy(grown, 0, 0, this.#heldBytes);
      this.#held = grown;
    }
    chunk.copy(this.#held, this.#heldBytes, start, end);
    this.#heldBytes = needed;
    return end;
  }
}

/** Returns the error for a method with invalid arguments in bytes[start, end). */
export function undecodable(bytes: Buffer, start: number, end: number): BrokerError {
  const shown = [...bytes.subarray(start, Math.min(end, start + 16))].join(',');
  return new BrokerError('frame-error', `cannot decode <<${shown}${end - start > 16 ? ',...' : ''}>>`);
}

/** Returns the first bytes of a payload for an error text. */
export function describePayload(bytes: Buffer, start: number, end: number): string {
  const shown = [...bytes.subarray(start, Math.min(end, start + 16))].join(',');
  return `${end - start <= 16 ? 'all' : 'first 16'} octets = <<${shown}>>`;
}
