// The packets of MQTT 3.1.1: splits a client's bytes into them, and reads their fields. Names are those of the specification. PURE.
//
//   packet = type (4 bits) and flags (4 bits), remaining length (1 to 4 bytes of 7 bits each, lowest first), that many bytes
//   string = length (u16), UTF-8
//
// Functions that read fields throw a `BrokerError` for a malformed packet.

import { BrokerError } from '../../base/errors.ts';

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
} as const;

export const nameOf = (type: number): string => Object.keys(PacketType)[type - 1] ?? `a packet of type ${type}`;

export const PublishFlag = { retain: 1, qos: 6, dup: 8 } as const;
export const ConnectReturn = {
  accepted: 0,
  unacceptableVersion: 1,
  identifierRejected: 2,
  serverUnavailable: 3,
  badLogin: 4,
  notAuthorized: 5,
} as const;
/** The return code of SUBACK for a refused subscription. */
export const subscriptionFailure = 0x80;
export const remainingLengthMax = 268_435_455;

export const malformed = (text: string): BrokerError => new BrokerError('syntax-error', text);

export interface PacketSink {
  /** `first`: type and flags. The packet's other bytes are bytes[start, end), and never change. */
  packet(first: number, bytes: Buffer, start: number, end: number): void;
}

const empty: Buffer = Buffer.alloc(0);
/** Type and remaining length. */
const headBytesMax = 5;

export class PacketReader {
  /** The largest remaining length, and the setting that it comes from. */
  limit: { readonly bytes: number; readonly setting: string };
  /** Bytes of the unfinished packet. */
  heldBytes = 0;
  readonly #sink: PacketSink;
  /** Begins with the unfinished packet. Grows with what has arrived, and not with what its length promises. */
  #held = empty;
  /** Bytes of the whole unfinished packet; 0: its length is unfinished too. */
  #wanted = 0;
  #isStopped = false;

  constructor(limit: PacketReader['limit'], sink: PacketSink) {
    this.limit = limit;
    this.#sink = sink;
  }

  /** The chunk must never change. */
  push(chunk: Buffer): void {
    if (this.#isStopped) return;
    if (this.heldBytes === 0) return this.#split(chunk);
    const taken = Math.min(chunk.length, this.#wanted === 0 ? headBytesMax : this.#wanted - this.heldBytes);
    this.#hold(chunk.subarray(0, taken));
    if (this.heldBytes < this.#wanted) return;
    const held = this.#held.subarray(0, this.heldBytes);
    this.#forget();
    this.#split(held);
    if (taken < chunk.length) this.push(chunk.subarray(taken));
  }

  stop(): void {
    this.#isStopped = true;
    this.#forget();
  }

  #forget(): void {
    this.#held = empty;
    this.heldBytes = this.#wanted = 0;
  }

  #hold(piece: Buffer): void {
    const bytes = this.heldBytes + piece.length;
    if (bytes > this.#held.length) {
      const grown = Buffer.allocUnsafeSlow(Math.max(bytes, Math.min(this.#wanted, 2 * bytes)));
      this.#held.copy(grown, 0, 0, this.heldBytes);
      this.#held = grown;
    }
    piece.copy(this.#held, this.heldBytes);
    this.heldBytes = bytes;
  }

  #split(bytes: Buffer): void {
    for (let at = 0; at < bytes.length && !this.#isStopped; ) {
      let start = at + 1;
      let length = 0;
      for (let byte = 0x80, shift = 0; byte >= 0x80; shift += 7) {
        if (shift === 28) throw malformed('the remaining length of a packet has more than four bytes');
        if (start === bytes.length) return this.#hold(bytes.subarray(at));
        byte = bytes[start++]!;
        length |= (byte & 0x7f) << shift;
      }
      if (length > this.limit.bytes) {
        const { bytes: most, setting } = this.limit;
        const text = `${nameOf(bytes[at]! >> 4)} has ${length} bytes, and ${most} are allowed (${setting})`;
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

/** Characters for which receivers may close their connection (section 1.5.3). */
export const forbiddenCharacters = /[\p{Cc}\p{Noncharacter_Code_Point}]/u;

/** Decodes bytes[start, end). `what` names the field. */
export function readText(bytes: Buffer, start: number, end: number, what: string): string {
  const text = bytes.toString('utf8', start, end);
  if (text.includes('\ufffd') && !Buffer.from(text).equals(bytes.subarray(start, end)))
    throw malformed(`the ${what} is not valid UTF-8`);
  if (forbiddenCharacters.test(text)) throw malformed(`the ${what} has a control character`);
  return text;
}

/** The fields of one packet, from the first to the last. */
class Fields {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get isDone(): boolean {
    return this.#at === this.#bytes.length;
  }

  #take(length: number, what: string): number {
    if (this.#at + length > this.#bytes.length) throw malformed(`the packet ends within the ${what}`);
    this.#at += length;
    return this.#at - length;
  }
  u8(what: string): number {
    return this.#bytes[this.#take(1, what)]!;
  }
  u16(what: string): number {
    return this.#bytes.readUInt16BE(this.#take(2, what));
  }
  binary(what: string): Buffer {
    return this.#bytes.subarray(this.#take(this.u16(what), what), this.#at);
  }
  string(what: string): string {
    return readText(this.#bytes, this.#take(this.u16(what), what), this.#at, what);
  }
  packetId(): number {
    const id = this.u16('packet identifier');
    if (id === 0) throw malformed('the packet identifier is 0');
    return id;
  }
}

export interface Will {
  readonly topic: string;
  readonly message: Buffer;
  readonly qos: number;
  readonly retain: boolean;
}

export interface Connect {
  /** 3: MQTT 3.1, whose packets are the same. 4: MQTT 3.1.1. */
  readonly level: 3 | 4;
  readonly cleanSession: boolean;
  /** Seconds; 0: none. */
  readonly keepAlive: number;
  readonly clientId: string;
  readonly will: Will | null;
  readonly userName: string | null;
  readonly password: string | null;
}

const ConnectFlag = {
  reserved: 1,
  clean: 2,
  will: 4,
  willQos: 24,
  willRetain: 32,
  password: 64,
  userName: 128,
} as const;
const levels: Readonly<Record<string, 3 | 4>> = { MQIsdp: 3, MQTT: 4 };

/** Returns only the protocol level if that is not known. */
export function readConnect(bytes: Buffer): Connect | number {
  const fields = new Fields(bytes);
  const name = fields.string('protocol name');
  if (!Object.hasOwn(levels, name)) throw malformed('the protocol name is not MQTT');
  const level = fields.u8('protocol level');
  if (level !== levels[name]) return level;
  const flags = fields.u8('connect flags');
  const has = (flag: number) => (flags & flag) !== 0;
  const qos = (flags & ConnectFlag.willQos) >> 3;
  const isWillValid = has(ConnectFlag.will) ? qos < 3 : qos === 0 && !has(ConnectFlag.willRetain);
  if (has(ConnectFlag.reserved) || !isWillValid || (has(ConnectFlag.password) && !has(ConnectFlag.userName)))
    throw malformed(`the connect flags 0x${flags.toString(16)} are not valid`);
  const keepAlive = fields.u16('keep alive');
  const clientId = fields.string('client identifier');
  const retain = has(ConnectFlag.willRetain);
  const will = has(ConnectFlag.will)
    ? { topic: fields.string('will topic'), message: Buffer.from(fields.binary('will message')), qos, retain }
    : null;
  // In MQTT 3.1 the packet may end before fields that its flags announce.
  const comes = (flag: number) => has(flag) && (level > 3 || !fields.isDone);
  const userName = comes(ConnectFlag.userName) ? fields.string('user name') : null;
  const password = comes(ConnectFlag.password) ? fields.binary('password').toString('utf8') : null;
  if (!fields.isDone) throw malformed('CONNECT has bytes after its last field');
  return { level, cleanSession: has(ConnectFlag.clean), keepAlive, clientId, will, userName, password };
}

/** SUBSCRIBE, or UNSUBSCRIBE with `qos` 0. */
export interface Filters {
  readonly packetId: number;
  readonly filters: readonly { readonly filter: string; readonly qos: number }[];
}

export function readFilters(type: number, bytes: Buffer, filtersMax: number): Filters {
  const fields = new Fields(bytes);
  const packetId = fields.packetId();
  const filters: Filters['filters'][number][] = [];
  do {
    if (filters.length === filtersMax)
      throw new BrokerError('limit-reached', `${nameOf(type)} has over ${filtersMax} filters (mqtt.subscriptions.max)`);
    const filter = fields.string('topic filter');
    const qos = type === PacketType.SUBSCRIBE ? fields.u8('requested QoS') : 0;
    if (qos > 2) throw malformed(`the requested QoS is ${qos}`);
    filters.push({ filter, qos });
  } while (!fields.isDone);
  return { packetId, filters };
}

/** Reads a packet that has nothing but an identifier. */
export function readPacketId(type: number, bytes: Buffer, start: number, end: number): number {
  if (end - start !== 2) throw malformed(`${nameOf(type)} has ${end - start} bytes instead of 2`);
  return (bytes[start]! << 8) | bytes[start + 1]!;
}

/** Throws unless the packet has the flags of its type. MQTT 3.1 sets DUP in any packet that is sent again. */
export function checkFlags(first: number, level: number): void {
  const type = first >> 4;
  const isRequest = type === PacketType.PUBREL || type === PacketType.SUBSCRIBE || type === PacketType.UNSUBSCRIBE;
  const flags = first & (level === 3 ? 0x07 : 0x0f);
  if (flags !== (isRequest ? 2 : 0)) throw malformed(`${nameOf(type)} has the flags ${flags}`);
}
