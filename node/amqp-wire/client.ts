// What a client of AMQP 0-9-1 reads and writes. PURE.
//
// State owned: `ServerReader` has the message that has not arrived whole. Invariant: nothing is passed on after `broken`.

import { readU32, readU64, writeU32, writeU64 } from '../message/bytes.ts';
import type { PublishRequest, StoredMessage } from '../message/types.ts';
import {
  basicClass,
  contentHeaderFixedBytes,
  encodeFrame,
  FrameReader,
  FrameType,
  frameEnd,
  frameHeadBytes,
  frameOverheadBytes,
  protocolHeader,
  writeFrameHead,
} from './frames.ts';
import { encodeMethod, type Method, methodId, readMethod } from './methods.ts';

/** A message in a buffer of its own. Its properties are not checked. */
export interface Received extends StoredMessage {
  /** The delivery tag; 0: the server returns a publish. */
  readonly tag: number;
  readonly isRedelivered: boolean;
  /** As announced, also if the body was not kept. */
  readonly bodyBytes: number;
}

export interface ServerSink {
  /** A method without content. */
  method(method: Method): void;
  /** A body of this size comes next. False: it is read and not kept. */
  keeps(bodyBytes: number): boolean;
  /** A message has come up to its body. */
  begun?(head: Received): void;
  /** For a message whose body is not kept. Returns what gets the pieces of that body, which are valid during the call. */
  divert?(head: Received): ((piece: Buffer) => void) | undefined;
  message(message: Received): void;
  broken(reason: string): void;
}

export const closing = { replyCode: 200, replyText: '', classId: 0, methodId: 0 } as const;

export const methodFrame = (method: Method): Buffer =>
  encodeFrame(FrameType.method, method.kind.startsWith('connection.') ? 0 : 1, encodeMethod(method));

/** `name`: that of the connection in the server's list. */
export function login(name: string, user: string, password: string, mechanism = 'PLAIN'): Method {
  const table = {
    consumer_cancel_notify: true,
    'basic.nack': true,
    'connection.blocked': true,
    authentication_failure_close: true,
  };
  const clientProperties = { product: 'Warren', connection_name: name, capabilities: { table } };
  const response = Buffer.from(mechanism === 'PLAIN' ? `\0${user}\0${password}` : '');
  return { kind: 'connection.start-ok', clientProperties, mechanism, response, locale: 'en_US' };
}

const lastByte = Buffer.from([frameEnd]);

/** Adds the frames of a mandatory publish on channel 1. The body is not copied. */
export function addPublish(pieces: Buffer[], request: PublishRequest, frameBytesMax: number): void {
  const {
    publication: { key },
    properties,
    body,
    bodyBytes,
  } = request;
  const [methodBytes, headerBytes] = [7 + key.length, contentHeaderFixedBytes + properties.length];
  const head = Buffer.allocUnsafe(methodBytes + headerBytes + 2 * frameOverheadBytes);
  let at = writeU32(head, methodId.basicPublish, writeFrameHead(head, 0, FrameType.method, 1, methodBytes));
  at = head.writeUInt16BE(0, at);
  at += key.copy(head, at);
  head[at++] = 1;
  head[at++] = frameEnd;
  at = writeU32(head, basicClass << 16, writeFrameHead(head, at, FrameType.header, 1, headerBytes));
  at = writeU64(head, bodyBytes, at);
  head[at + properties.copy(head, at)] = frameEnd;
  pieces.push(head);
  const step = frameBytesMax - frameOverheadBytes;
  for (const part of body)
    for (let start = 0; start < part.length; start += step) {
      const piece = part.length <= step ? part : part.subarray(start, start + step);
      const frameHead = Buffer.allocUnsafe(frameHeadBytes);
      writeFrameHead(frameHead, 0, FrameType.body, 1, piece.length);
      pieces.push(frameHead, piece, lastByte);
    }
}

export const noPieces: readonly Buffer[] = [];

/** Reads what a server sends to a client with one channel. */
export class ServerReader {
  /** Frames of messages so far. */
  contentFrames = 0;
  /** Whole messages so far, and heartbeats between messages. */
  signs = 0;
  readonly #frames: FrameReader;
  readonly #sink: ServerSink;
  readonly #key = Buffer.alloc(512);
  #head: { readonly tag: number; readonly isRedelivered: boolean; readonly keyBytes: number } | null = null;
  #message: Received | null = null;
  #diverted: ((piece: Buffer) => void) | undefined;
  #missing = 0;
  /** Sizes of the largest whole message, and what is known of the latest one. A message with an invalid frame is larger than all. */
  #largestBytes = 0;
  #begunBytes = 0;

  constructor(frameBytesMax: number, sink: ServerSink) {
    this.#sink = sink;
    this.#frames = new FrameReader(frameBytesMax, {
      protocolHeader: () => {},
      frame: (type, channel, bytes, start, end) => this.#frame(type, channel, bytes, start, end),
      chunkDone: () => {},
      broken: ({ detail }) => {
        if (this.#head !== null) this.#begunBytes = Number.POSITIVE_INFINITY;
        sink.broken(`an invalid frame (${detail})`);
      },
    });
    // The reader expects what clients send first; servers send no header of their own.
    this.#frames.push(protocolHeader);
  }

  /** A message has begun that is larger than all before it. */
  get isWithinLargest(): boolean {
    return this.#begunBytes > this.#largestBytes && this.#head !== null;
  }

  push(chunk: Buffer): void {
    this.#frames.push(chunk);
    if (this.#head !== null) this.#begunBytes = Math.max(this.#begunBytes, this.#frames.heldBytes - frameHeadBytes);
  }

  stop(): void {
    this.#frames.stop();
    this.#message = null;
  }

  #frame(type: number, channel: number, bytes: Buffer, start: number, end: number): void {
    if (type === FrameType.heartbeat && this.#head === null) this.signs++;
    if (type === FrameType.heartbeat) return;
    const due =
      channel === 0 || this.#head === null
        ? FrameType.method
        : this.#message === null
          ? FrameType.header
          : FrameType.body;
    if (type !== due || channel > 1) return this.#break('an out-of-order frame');
    if (type === FrameType.method) return this.#method(channel, bytes, start, end);
    this.contentFrames++;
    if (type === FrameType.header) this.#header(bytes, start, end);
    else this.#body(bytes, start, end);
    const message = this.#message;
    if (message === null || this.#missing > 0 || this.#frames.isStopped) return;
    this.#head = this.#message = null;
    this.signs++;
    this.#largestBytes = Math.max(this.#largestBytes, this.#begunBytes);
    this.#sink.message(message);
  }

  #method(channel: number, bytes: Buffer, start: number, end: number): void {
    const id = channel === 0 || end - start < 4 ? 0 : readU32(bytes, start);
    const skip = (at: number) => at + 1 + (bytes[at] ?? 0);
    if (id !== methodId.basicDeliver && id !== methodId.basicGetOk && id !== methodId.basicReturn) {
      const method = readMethod(bytes, start, end);
      return typeof method === 'string' ? this.#break(`a method that is ${method}`) : this.#sink.method(method);
    }
    const isReturn = id === methodId.basicReturn;
    const tagAt = id === methodId.basicDeliver ? skip(start + 4) : start + 4;
    const keyAt = isReturn ? skip(start + 6) : tagAt + 9;
    const keyEnd = skip(skip(keyAt));
    if (keyEnd > end) return this.#break('a malformed method');
    const keyBytes = bytes.copy(this.#key, 0, keyAt, keyEnd);
    this.#head = {
      tag: isReturn ? 0 : readU64(bytes, tagAt),
      isRedelivered: !isReturn && bytes[tagAt + 8] === 1,
      keyBytes,
    };
  }

  #header(bytes: Buffer, start: number, end: number): void {
    if (end - start < contentHeaderFixedBytes + 2) return this.#break('a truncated content header');
    const { tag, isRedelivered, keyBytes } = this.#head!;
    const bodyBytes = (this.#missing = readU64(bytes, start + 4));
    this.#begunBytes = end - start + bodyBytes;
    const bodyStart = keyBytes + end - start - contentHeaderFixedBytes;
    const isKept = this.#sink.keeps(bodyBytes);
    const bodyEnd = bodyStart + (isKept ? bodyBytes : 0);
    const payload = Buffer.allocUnsafe(bodyEnd);
    this.#key.copy(payload, 0, 0, keyBytes);
    bytes.copy(payload, keyBytes, start + contentHeaderFixedBytes, end);
    this.#message = {
      tag,
      isRedelivered,
      bodyBytes,
      payload,
      keyStart: 0,
      propertiesStart: keyBytes,
      bodyStart,
      bodyEnd,
      before: noPieces,
    };
    this.#sink.begun?.(this.#message);
    this.#diverted = isKept ? undefined : this.#sink.divert?.(this.#message);
  }

  #body(bytes: Buffer, start: number, end: number): void {
    if (end - start > this.#missing) return this.#break('a body that is longer than its content header specifies');
    const { payload, bodyStart, bodyEnd } = this.#message!;
    if (bodyEnd > bodyStart) bytes.copy(payload, bodyEnd - this.#missing, start, end);
    else this.#diverted?.(bytes.subarray(start, end));
    this.#missing -= end - start;
  }

  #break(reason: string): void {
    this.stop();
    this.#sink.broken(reason);
  }
}
