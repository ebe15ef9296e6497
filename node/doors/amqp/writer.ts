// Encodes outgoing frames directly into the connection's output.
//
// PURE. Large pieces of stored bodies, which never change, are inserted without a copy.
// Invariants: no body frame is larger than `frameBytesMax` (a content header cannot be split; its publisher's limit bounds it). No other frame of the
// same channel comes between the frames of one message.

import {
  basicClass,
  contentHeaderFixedBytes,
  FrameType,
  frameBytesMin,
  frameEnd,
  frameHeadBytes,
  frameOverheadBytes,
  heartbeatFrame,
  writeFrameHead,
} from '../../amqp-wire/frames.ts';
import { encodeMethod, type Method, methodId } from '../../amqp-wire/methods.ts';
import type { StoredMessage } from '../../broker/api.ts';
import { copyBytes, writeU32, writeU64 } from '../../message/bytes.ts';
import { referencedBytesMin } from '../../message/stored.ts';
import { OutputBuffer } from '../listener/output-buffer.ts';

export class FrameWriter {
  /** The negotiated frame size, including the overhead. */
  frameBytesMax = frameBytesMin;
  readonly output: OutputBuffer;

  /** `onFirst` is called at the first write after the output was taken. */
  constructor(onFirst: () => void) {
    this.output = new OutputBuffer(onFirst);
  }

  method(channel: number, method: Method): void {
    const payload = encodeMethod(method);
    let at = this.output.reserve(payload.length + frameOverheadBytes);
    const { buffer } = this.output;
    at = writeFrameHead(buffer, at, FrameType.method, channel, payload.length);
    buffer[copyBytes(buffer, at, payload, 0, payload.length)] = frameEnd;
  }

  heartbeat(): void {
    this.raw(heartbeatFrame);
  }

  /** Writes whole frames, or bytes that are not frames. */
  raw(bytes: Buffer): void {
    const at = this.output.reserve(bytes.length);
    copyBytes(this.output.buffer, at, bytes, 0, bytes.length);
  }

  /** Writes a publisher confirm: basic.ack or, with `negative`, basic.nack (requeue=false). */
  confirm(channel: number, tag: number, multiple: boolean, negative: boolean): void {
    let at = this.output.reserve(13 + frameOverheadBytes);
    const { buffer } = this.output;
    at = writeFrameHead(buffer, at, FrameType.method, channel, 13);
    at = writeU32(buffer, negative ? methodId.basicNack : methodId.basicAck, at);
    at = writeU64(buffer, tag, at);
    buffer[at++] = multiple ? 1 : 0;
    buffer[at] = frameEnd;
  }

  /** Writes basic.deliver and its content. `consumerTag`: as a short string. */
  deliver(
    channel: number,
    consumerTag: Buffer,
    deliveryTag: number,
    redelivered: boolean,
    message: StoredMessage,
    properties: Buffer | null,
  ): void {
    const before = this.output.bytes;
    const { payload, keyStart, propertiesStart } = message;
    const keyBytes = propertiesStart - keyStart;
    const methodBytes = 4 + consumerTag.length + 9 + keyBytes;
    let at = this.output.reserve(methodBytes + frameOverheadBytes);
    const { buffer } = this.output;
    at = writeFrameHead(buffer, at, FrameType.method, channel, methodBytes);
    at = writeU32(buffer, methodId.basicDeliver, at);
    at = copyBytes(buffer, at, consumerTag, 0, consumerTag.length);
    at = writeU64(buffer, deliveryTag, at);
    buffer[at++] = redelivered ? 1 : 0;
    at = copyBytes(buffer, at, payload, keyStart, propertiesStart);
    buffer[at] = frameEnd;
    this.#storedContent(channel, message, properties);
    this.output.deliveryBytes += this.output.bytes - before;
  }

  /** Writes basic.get-ok and its content. */
  getOk(
    channel: number,
    deliveryTag: number,
    redelivered: boolean,
    remaining: number,
    message: StoredMessage,
    properties: Buffer | null,
  ): void {
    const { payload, keyStart, propertiesStart } = message;
    const methodBytes = 17 + propertiesStart - keyStart;
    let at = this.output.reserve(methodBytes + frameOverheadBytes);
    const { buffer } = this.output;
    at = writeFrameHead(buffer, at, FrameType.method, channel, methodBytes);
    at = writeU32(buffer, methodId.basicGetOk, at);
    at = writeU64(buffer, deliveryTag, at);
    buffer[at++] = redelivered ? 1 : 0;
    at = copyBytes(buffer, at, payload, keyStart, propertiesStart);
    buffer[writeU32(buffer, remaining, at)] = frameEnd;
    this.#storedContent(channel, message, properties);
  }

  /** Writes basic.return (312) and its content. `key`: exchange and routing key as short strings. */
  returned(channel: number, key: Buffer, properties: Buffer, body: readonly Buffer[], bodyBytes: number): void {
    const methodBytes = 4 + 2 + noRoute.length + key.length;
    let at = this.output.reserve(methodBytes + frameOverheadBytes);
    const { buffer } = this.output;
    at = writeFrameHead(buffer, at, FrameType.method, channel, methodBytes);
    at = writeU32(buffer, methodId.basicReturn, at);
    buffer[at++] = 312 >>> 8;
    buffer[at++] = 312 & 0xff;
    at = copyBytes(buffer, at, noRoute, 0, noRoute.length);
    buffer[copyBytes(buffer, at, key, 0, key.length)] = frameEnd;
    this.#contentHeader(channel, properties, 0, properties.length, bodyBytes);
    // One frame per piece of the socket's chunks: AMQP allows any split, as long as no frame is too large.
    for (const piece of body) this.#body(channel, piece, 0, piece.length);
  }

  #storedContent(channel: number, message: StoredMessage, properties: Buffer | null): void {
    const { payload, propertiesStart, bodyStart, bodyEnd, before } = message;
    let bodyBytes = bodyEnd - bodyStart;
    for (let i = 0; i < before.length; i++) bodyBytes += before[i]!.length;
    if (properties === null) this.#contentHeader(channel, payload, propertiesStart, bodyStart, bodyBytes);
    else this.#contentHeader(channel, properties, 0, properties.length, bodyBytes);
    for (let i = 0; i < before.length; i++) this.#storedBody(channel, before[i]!, 0, before[i]!.length);
    this.#storedBody(channel, payload, bodyStart, bodyEnd);
  }

  /** Writes frame heads between pieces that are not copied: copying a message of 128 MiB would block a turn. */
  #storedBody(channel: number, source: Buffer, start: number, end: number): void {
    if (end - start < referencedBytesMin) return this.#body(channel, source, start, end);
    const payloadBytesMax = this.frameBytesMax - frameOverheadBytes;
    for (let at = start; at < end; at += payloadBytesMax) {
      const length = Math.min(end - at, payloadBytesMax);
      // Reserve first: this may start a new buffer.
      const headAt = this.output.reserve(frameHeadBytes);
      writeFrameHead(this.output.buffer, headAt, FrameType.body, channel, length);
      this.output.refer(source.subarray(at, at + length));
      const endAt = this.output.reserve(1);
      this.output.buffer[endAt] = frameEnd;
    }
  }

  #contentHeader(channel: number, source: Buffer, start: number, end: number, bodyBytes: number): void {
    const payloadBytes = contentHeaderFixedBytes + end - start;
    let at = this.output.reserve(payloadBytes + frameOverheadBytes);
    const { buffer } = this.output;
    at = writeFrameHead(buffer, at, FrameType.header, channel, payloadBytes);
    at = writeU32(buffer, basicClass << 16, at);
    at = writeU64(buffer, bodyBytes, at);
    buffer[copyBytes(buffer, at, source, start, end)] = frameEnd;
  }

  #body(channel: number, source: Buffer, start: number, end: number): void {
    const payloadBytesMax = this.frameBytesMax - frameOverheadBytes;
    while (start < end) {
      const length = Math.min(end - start, payloadBytesMax);
      let at = this.output.reserve(length + frameOverheadBytes);
      const { buffer } = this.output;
      at = writeFrameHead(buffer, at, FrameType.body, channel, length);
      buffer[copyBytes(buffer, at, source, start, start + length)] = frameEnd;
      start += length;
    }
  }
}

const noRoute = Buffer.concat([Buffer.from([8]), Buffer.from('NO_ROUTE')]);
