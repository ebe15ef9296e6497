// Assembles the publishes of one channel: basic.publish, content header, body frames.
//
// PURE. State: the message being received, and values that repeat from publish to publish (publications, properties). Invariants: the pieces of the
// body add up to `bytesReceived`. Pieces are slices of the socket's chunk until `keep` copies them, so a message that is complete within its chunk is
// never copied here. Buffers for kept bytes grow with the bytes received, never with the announced size, and their bytes never change. A large body
// is passed on in such buffers only.

import { basicClass, contentHeaderFixedBytes, undecodable } from '../../amqp-wire/frames.ts';
import { BrokerError } from '../../base/errors.ts';
import { ByteReader, copyBytes, readU16, readU64, sameBytes } from '../../message/bytes.ts';
import { PropertyJudge } from '../../message/traits.ts';
import type { Publication, PublishRequest, Traits } from '../../message/types.ts';

/** Publications remembered per channel; a power of two. */
const publicationsMax = 64;
/** Bodies up to this size are passed on in a reused buffer, which is cheaper than a view of the chunk (measured). */
const smallBytesMax = 48;
/**
 * Smallest buffer for kept bytes. A buffer has room for the bytes to keep now, or for as many as are held already if these are more, but never for
 * more than the rest of the message.
 */
const keptBytesMin = 4 * 1024;
/** Largest buffer for kept bytes. */
const keptBytesMax = 1024 * 1024;
/** Larger bodies are passed on in buffers of their own. */
const ownedBytesMin = 64 * 1024;
/** Longer properties are not compared with the previous ones. */
const repeatedPropertiesBytesMax = 1024;

/** A publication with the payload that it was read from. */
interface Known {
  readonly payload: Buffer;
  readonly publication: Publication;
}

const Expecting = { method: 0, header: 1, body: 2 } as const;
type Expecting = (typeof Expecting)[keyof typeof Expecting];

const dueFrames = {
  [Expecting.method]: ['method frame', 'non method frame'],
  [Expecting.header]: [`content header for class ${basicClass}`, 'non content header frame'],
  [Expecting.body]: ['content body', 'non content body frame'],
} as const;

/** One buffer for each length, for bodies that the receiver copies before the call returns. */
const smallBuffers: Buffer[] = [];
for (let length = 0; length <= smallBytesMax; length++) smallBuffers.push(Buffer.allocUnsafeSlow(length));

const noBytes: Buffer = Buffer.alloc(0);
const noPieces: readonly Buffer[] = [];

/** Stands for the publication between two messages. */
const noPublication: Publication = { exchange: '', routingKey: '', key: noBytes, mandatory: false, route: null };

export class Content implements PublishRequest {
  publication: Publication = noPublication;
  /** The properties to pass on, mostly as received. */
  properties: Buffer = noBytes;
  traits: Traits | null = null;
  /** The pieces of the body. The arrays are reused for every message. */
  body: readonly Buffer[] = noPieces;
  bodyBytes = 0;
  /** Bytes of the unfinished message that outlive their chunk. */
  heldBytes = 0;
  /** Size of the buffers for the bytes that outlive their chunk: at most twice as much, except for small messages. */
  reservedBytes = 0;
  #expecting: Expecting = Expecting.method;
  #bytesReceived = 0;
  /** Nearly every body is one piece. Setting an array's length to 0 would free its memory, which costs more than all other work here. */
  readonly #onePiece: Buffer[] = [noBytes];
  /** The pieces of the body so far: first the kept ones, then views of the chunk. */
  #pieces: Buffer[] = [];
  /** How many of `#pieces` are kept. */
  #keptPieces = 0;
  /** The last buffer for kept bytes. */
  #room: Buffer = noBytes;
  /** Bytes used in `#room`. */
  #roomUsed = 0;
  #last: Known | null = null;
  #known: (Known | undefined)[] | null = null;
  /** The properties received last. */
  #received: Buffer = noBytes;
  /** The queue that `directReplyTo` stands for; null: the channel has no consumer for replies. */
  #replyTo: string | null = null;
  readonly #judge: PropertyJudge;
  readonly #user: string;
  readonly #messageBytesMax: number;

  constructor(user: string, messageBytesMax: number, mayImpersonate?: () => boolean) {
    this.#judge = new PropertyJudge(mayImpersonate);
    this.#user = user;
    this.#messageBytesMax = messageBytesMax;
  }

  /** A content header or a body frame must come next; no method is allowed. */
  get isUnfinished(): boolean {
    return this.#expecting !== Expecting.method;
  }

  /** All bytes are here: `publication`, `properties`, `body` and `bodyBytes` are the message until `reset`. */
  get isComplete(): boolean {
    return this.#expecting === Expecting.body && this.#bytesReceived === this.bodyBytes;
  }

  /** Returns the error for a frame of the wrong type. */
  unexpectedFrame(): BrokerError {
    const [due, got] = dueFrames[this.#expecting];
    return new BrokerError('unexpected-frame', `expected ${due}, got ${got} instead`);
  }

  /** Reads basic.publish from its whole payload. */
  begin(bytes: Buffer, start: number, end: number): BrokerError | null {
    const last = this.#last;
    if (last !== null && sameBytes(bytes, start, end, last.payload)) {
      this.publication = last.publication;
    } else {
      const found = this.#lookUp(bytes, start, end);
      if (found instanceof BrokerError) return found;
      this.#last = found;
      this.publication = found.publication;
    }
    this.#expecting = Expecting.header;
    return null;
  }

  #lookUp(bytes: Buffer, start: number, end: number): Known | BrokerError {
    let hash = end - start;
    for (let i = start + 4; i < end; i++) hash = (Math.imul(hash, 31) + bytes[i]!) | 0;
    hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b_3c6d);
    const slot = (hash >>> 16) & (publicationsMax - 1);
    const known = this.#known;
    if (known !== null) {
      const first = known[slot];
      if (first !== undefined && sameBytes(bytes, start, end, first.payload)) return first;
      const second = known[slot ^ 1];
      if (second !== undefined && sameBytes(bytes, start, end, second.payload)) return second;
      known[slot ^ 1] = first;
    }
    const found = readPublication(Buffer.from(bytes.subarray(start, end)));
    if (found instanceof BrokerError) return found;
    // A channel with a single target needs no table.
    if (this.#known === null && this.#last !== null)
      this.#known = new Array<Known | undefined>(publicationsMax).fill(undefined);
    if (this.#known !== null) this.#known[slot] = found;
    return found;
  }

  /** Reads a content header, which may complete the message. */
  header(bytes: Buffer, start: number, end: number): BrokerError | null {
    if (this.#expecting !== Expecting.header) return this.unexpectedFrame();
    if (end - start < contentHeaderFixedBytes + 2)
      return new BrokerError('syntax-error', 'content header is truncated');
    const classId = readU16(bytes, start);
    if (classId !== basicClass)
      return new BrokerError(
        'unexpected-frame',
        `expected content header for class ${basicClass}, got one for class ${classId} instead`,
      );
    const bodyBytes = readU64(bytes, start + 4);
    if (bodyBytes > this.#messageBytesMax)
      return new BrokerError(
        'precondition-failed',
        `message size ${bodyBytes} is larger than configured max size ${this.#messageBytesMax}`,
      );
    const error = this.#takeProperties(bytes, start + contentHeaderFixedBytes, end);
    if (error !== null) return error;
    this.bodyBytes = bodyBytes;
    this.#bytesReceived = 0;
    this.#expecting = Expecting.body;
    return null;
  }

  /** Sets the queue name that replaces the reply-to of later messages; null: such messages are refused. */
  set replyTo(name: string | null) {
    this.#replyTo = name;
    // The cached result may be wrong under the new name.
    this.#received = noBytes;
  }

  /** Properties nearly always equal the previous ones, or have their length. They are checked once and kept in a separate buffer. */
  #takeProperties(bytes: Buffer, start: number, end: number): BrokerError | null {
    if (sameBytes(bytes, start, end, this.#received)) return null;
    const length = end - start;
    const isReused = length === this.#received.length && length <= repeatedPropertiesBytesMax;
    const received = isReused ? this.#received : Buffer.allocUnsafe(length);
    this.#received = noBytes;
    copyBytes(received, 0, bytes, start, end);
    const judge = this.#judge;
    const error = judge.judge(received, this.#user, this.#replyTo);
    if (error !== null) return error;
    this.properties = judge.properties;
    this.traits = judge.traits;
    if (!judge.isOfOtherUser) this.#received = received;
    return null;
  }

  /** Reads a body frame, which may complete the message. */
  piece(bytes: Buffer, start: number, end: number): BrokerError | null {
    if (this.#expecting !== Expecting.body) return this.unexpectedFrame();
    const length = end - start;
    if (length > this.bodyBytes - this.#bytesReceived)
      return new BrokerError(
        'frame-error',
        `content body is longer than the ${this.bodyBytes} bytes specified in its header`,
      );
    if (length === 0) return null;
    this.#bytesReceived += length;
    if (length < this.bodyBytes) {
      this.#pieces.push(bytes.subarray(start, end));
      this.body = this.#pieces;
      if (this.bodyBytes > ownedBytesMin && this.#bytesReceived === this.bodyBytes) this.keep();
      return null;
    }
    let piece: Buffer;
    if (length <= smallBytesMax) {
      piece = smallBuffers[length]!;
      for (let i = 0; i < length; i++) piece[i] = bytes[start + i]!;
    } else {
      piece = bytes.subarray(start, end);
    }
    this.#onePiece[0] = piece;
    this.body = this.#onePiece;
    return null;
  }

  /** The chunk's bytes will be reused: copies the pieces of an unfinished message. */
  keep(): void {
    if (this.#bytesReceived === this.heldBytes || this.#expecting !== Expecting.body) return;
    const kept = this.#pieces.slice(0, this.#keptPieces);
    for (let i = this.#keptPieces; i < this.#pieces.length; i++) this.#copy(this.#pieces[i]!, kept);
    if (this.heldBytes !== this.#bytesReceived)
      throw new Error('internal error: the buffered parts of a message body do not add up to the bytes received');
    this.#pieces = kept;
    this.#keptPieces = kept.length;
    this.body = kept;
  }

  /** Appends to the kept bytes; earlier ones do not move. */
  #copy(piece: Buffer, kept: Buffer[]): void {
    for (let at = 0; at < piece.length;) {
      if (this.#roomUsed === this.#room.length) {
        const wanted = Math.max(keptBytesMin, piece.length - at, this.heldBytes);
        this.#room = Buffer.allocUnsafeSlow(Math.min(this.bodyBytes - this.heldBytes, wanted, keptBytesMax));
        this.reservedBytes += this.#room.length;
        this.#roomUsed = 0;
        kept.push(noBytes);
      }
      const copied = piece.copy(this.#room, this.#roomUsed, at);
      at += copied;
      this.#roomUsed += copied;
      this.heldBytes += copied;
      kept[kept.length - 1] = this.#room.subarray(0, this.#roomUsed);
    }
  }

  /** The message was passed on or dropped. */
  reset(): void {
    this.#expecting = Expecting.method;
    this.publication = noPublication;
    // A view must not keep its whole chunk in memory.
    if (this.bodyBytes > smallBytesMax) this.#onePiece[0] = noBytes;
    if (this.#pieces.length > 0) this.#pieces = [];
    this.body = noPieces;
    this.bodyBytes = 0;
    this.#bytesReceived = 0;
    if (this.heldBytes === 0) return;
    this.#keptPieces = 0;
    this.#room = noBytes;
    this.#roomUsed = 0;
    this.heldBytes = this.reservedBytes = 0;
  }
}

/** Reads a basic.publish from its payload, which the caller will not change. */
function readPublication(payload: Buffer): Known | BrokerError {
  const reader = new ByteReader(payload, 6);
  const exchange = reader.shortString();
  const routingKey = reader.shortString();
  const bits = reader.u8();
  if (!reader.isDone) return undecodable(payload, 4, payload.length);
  if ((bits & 2) !== 0) return new BrokerError('not-implemented', 'immediate=true');
  const key = payload.subarray(6, payload.length - 1);
  return { payload, publication: { exchange, routingKey, key, mandatory: (bits & 1) !== 0, route: null } };
}
