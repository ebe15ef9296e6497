// Writes the deliveries of one session as transfer frames, as far as the client's window and the socket take them. PURE.
//
// State owned: the next delivery id and transfer id, the client's window, and the rest of one unfinished delivery. No other begins before that has ended.

import { codes } from '../../../amqp-wire/amqp10-composites.ts';
import { headBytes, writeHead } from '../../../amqp-wire/amqp10-frames.ts';
import { copyBytes, writeU32 } from '../../../message/bytes.ts';
import { referencedBytesMin } from '../../../message/stored.ts';
import type { OutputBuffer } from '../../listener/output-buffer.ts';

/** handle, delivery-id, delivery-tag, message-format, settled, more */
const template = Buffer.from([
  0,
  0x53,
  codes.transfer,
  0xc0,
  20,
  6,
  0x70,
  0,
  0,
  0,
  0,
  0x70,
  0,
  0,
  0,
  0,
  0xa0,
  4,
  0,
  0,
  0,
  0,
  0x43,
  0x42,
  0x42,
]);
const layout = { handle: 7, id: 12, tag: 18, settled: 23, more: 24 } as const;
const overheadBytes = headBytes + template.length;
const trueCode = 0x41;

/** The bytes of a message, as ranges of buffers that never change. */
export class Payload {
  bytes = 0;
  readonly ranges: { readonly source: Buffer; start: number; readonly end: number }[] = [];

  add(source: Buffer, start = 0, end = source.length): this {
    if (end > start) this.ranges.push({ source, start, end });
    this.bytes += end - start;
    return this;
  }
}

interface Delivery {
  readonly handle: number;
  readonly isSettled: boolean;
  readonly payload: Payload;
  /** The first range that is not written. */
  range: number;
  whenSent: (() => void) | null;
}

export class Transfers {
  /** Counts deliveries from 1, and does not wrap. The delivery id is one less. */
  nextTag = 1;
  nextId = 0;
  /** Frames that the client still takes. */
  #window: number;
  readonly #output: OutputBuffer;
  readonly #channel: number;
  readonly #payloadBytesMax: number;
  #unfinished: Delivery | null = null;

  constructor(output: OutputBuffer, channel: number, frameBytesMax: number, window: number) {
    this.#output = output;
    this.#channel = channel;
    this.#payloadBytesMax = frameBytesMax - overheadBytes;
    this.#window = window;
  }

  get canBegin(): boolean {
    return this.#unfinished === null && this.#window > 0 && this.#output.hasRoom;
  }

  /** Takes the fields of the client's flow frame. */
  setWindow(nextIncomingId: number, incomingWindow: number): void {
    this.#window = left(incomingWindow, nextIncomingId, this.nextId);
  }

  /** Call this only if `canBegin`. Returns the delivery's tag. */
  begin(handle: number, isSettled: boolean, payload: Payload): number {
    this.#unfinished = { handle, isSettled, payload, range: 0, whenSent: null };
    this.nextTag++;
    this.resume();
    return this.nextTag - 1;
  }

  resume(): void {
    while (this.#unfinished !== null && this.#window > 0 && this.#output.hasRoom) this.#writeFrame(this.#unfinished);
  }

  /** Calls `done` after the last frame of the link's deliveries, in place of an earlier call that still waits. */
  whenSent(handle: number, done: () => void): void {
    if (this.#unfinished?.handle === handle) this.#unfinished.whenSent = done;
    else done();
  }

  /** Drops the rest of a link's delivery. Returns true if there was one. */
  drop(handle: number): boolean {
    if (this.#unfinished?.handle !== handle) return false;
    this.#unfinished = null;
    return true;
  }

  #writeFrame(delivery: Delivery): void {
    const { payload } = delivery;
    const output = this.#output;
    const bytes = Math.min(payload.bytes, this.#payloadBytesMax);
    payload.bytes -= bytes;
    const frameAt = output.reserve(overheadBytes);
    const { buffer } = output;
    const at = writeHead(buffer, frameAt, overheadBytes + bytes, this.#channel);
    const id = (this.nextTag - 2) >>> 0;
    buffer.set(template, at);
    writeU32(buffer, delivery.handle, at + layout.handle);
    writeU32(buffer, id, at + layout.id);
    writeU32(buffer, id, at + layout.tag);
    if (delivery.isSettled) buffer[at + layout.settled] = trueCode;
    if (payload.bytes > 0) buffer[at + layout.more] = trueCode;
    for (let missing = bytes; missing > 0;) {
      const range = payload.ranges[delivery.range]!;
      const length = Math.min(missing, range.end - range.start);
      this.#write(range.source, range.start, (range.start += length));
      if (range.start === range.end) delivery.range++;
      missing -= length;
    }
    output.deliveryBytes += overheadBytes + bytes;
    this.#window--;
    this.nextId = (this.nextId + 1) >>> 0;
    if (payload.bytes > 0) return;
    this.#unfinished = null;
    delivery.whenSent?.();
  }

  #write(source: Buffer, start: number, end: number): void {
    const output = this.#output;
    if (end - start >= referencedBytesMin) return output.refer(source.subarray(start, end));
    const at = output.reserve(end - start);
    copyBytes(output.buffer, at, source, start, end);
  }
}

/** Returns what is left of a window or credit that the client gave when it had seen the serial number `seen`, and this node is at `sent`. */
export const left = (given: number, seen: number, sent: number): number =>
  Math.max(0, given - Math.max(0, (sent - seen) | 0));
