// Splits a client's bytes into packets. Names are those of the specification. PURE.
//
//   packet = type (4 bits) and flags (4 bits), remaining length (1 to 4 bytes of 7 bits each, lowest first), that many bytes

import { BrokerError } from '../../base/errors.ts';
import { Unfinished } from '../../message/unfinished.ts';
import { malformed } from './reasons.ts';

export const PacketType = {
  CONNECT: 1,
  CONNACK: 2,
  PUBLISH: 3,
  PUBACK: 4,
  PUBREC: 5,
  PUBREL: 6,
  PUBCOMP: 7,
  SUBSCRIBE: 8,
  SUBACK: 9,
  UNSUBSCRIBE: 10,
  UNSUBACK: 11,
  PINGREQ: 12,
  PINGRESP: 13,
  DISCONNECT: 14,
  AUTH: 15,
} as const;

export const nameOf = (type: number): string => Object.keys(PacketType)[type - 1] ?? `a packet of type ${type}`;

export const PublishFlag = { retain: 1, qos: 6, dup: 8 } as const;
export const remainingLengthMax = 268_435_455;

export interface PacketSink {
  /** `first`: type and flags. The packet's other bytes are bytes[start, end), and never change. */
  packet(first: number, bytes: Buffer, start: number, end: number): void;
}

/** Type and remaining length. */
export const headBytesMax = 5;

export class PacketReader {
  /** The largest remaining length, and the setting that it comes from. */
  limit: { readonly bytes: number; readonly setting: string };
  readonly #sink: PacketSink;
  readonly #held = new Unfinished();
  /** Bytes of the whole unfinished packet; 0: its length is unfinished too. */
  #wanted = 0;
  #isStopped = false;

  constructor(limit: PacketReader['limit'], sink: PacketSink) {
    this.limit = limit;
    this.#sink = sink;
  }

  /** Bytes of the unfinished packet. */
  get heldBytes(): number {
    return this.#held.bytes;
  }

  /** The chunk must never change. */
  push(chunk: Buffer): void {
    if (this.#isStopped) return;
    if (this.heldBytes === 0) return this.#split(chunk);
    const taken = Math.min(chunk.length, this.#wanted === 0 ? headBytesMax : this.#wanted - this.heldBytes);
    this.#hold(chunk.subarray(0, taken));
    if (this.heldBytes < this.#wanted) return;
    this.#wanted = 0;
    this.#split(this.#held.take());
    if (taken < chunk.length) this.push(chunk.subarray(taken));
  }

  stop(): void {
    this.#isStopped = true;
    this.#held.take();
  }

  #hold(piece: Buffer): void {
    this.#held.add(piece, this.#wanted);
  }

  #split(bytes: Buffer): void {
    for (let at = 0; at < bytes.length && !this.#isStopped;) {
      let start = at + 1;
      let length = 0;
      for (let byte = 0x80, shift = 0; byte >= 0x80; shift += 7) {
        if (shift === 28) throw malformed("the packet's remaining length field is longer than four bytes");
        if (start === bytes.length) return this.#hold(bytes.subarray(at));
        byte = bytes[start++]!;
        length |= (byte & 0x7f) << shift;
      }
      if (length > this.limit.bytes) {
        const { bytes: most, setting } = this.limit;
        const text = `${nameOf(bytes[at]! >> 4)} is ${length} bytes long, but the limit is ${most} (${setting})`;
        throw new BrokerError('content-too-large', text);
      }
      if (start + length > bytes.length) {
        this.#wanted = start + length - at;
        return this.#hold(bytes.subarray(at));
      }
      this.#sink.packet(bytes[at]!, bytes, start, start + length);
      at = start + length;
    }
  }
}

/** Throws unless the packet has the flags of its type. MQTT 3.1 sets DUP in any packet that is sent again. */
export function checkFlags(first: number, level: number): void {
  const type = first >> 4;
  const isRequest = type === PacketType.PUBREL || type === PacketType.SUBSCRIBE || type === PacketType.UNSUBSCRIBE;
  const flags = first & (level === 3 ? 0x07 : 0x0f);
  if (flags !== (isRequest ? 2 : 0)) throw malformed(`${nameOf(type)} has invalid flags (${flags})`);
}
