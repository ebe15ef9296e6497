// The fields of packets, and MQTT 5's properties. Names are those of the specification. PURE.
//
//   string = length (u16), UTF-8      variable integer = 1 to 4 bytes of 7 bits each, lowest first
//   properties = their length (variable integer), and for each its identifier (u8) and its value
//
// Reading throws a `BrokerError` for a malformed packet.

import { BrokerError } from '../../base/errors.ts';
import { PassedOn } from '../../message/mqtt-properties.ts';
import { forbiddenCharacters, wildcards } from '../../message/mqtt-topics.ts';
import { malformed, protocolError } from './reasons.ts';

/** Decodes bytes[start, end). `what` names the field. */
export function readText(bytes: Buffer, start: number, end: number, what: string): string {
  const text = bytes.toString('utf8', start, end);
  if (text.includes('\ufffd') && !Buffer.from(text).equals(bytes.subarray(start, end)))
    throw malformed(`the ${what} is not valid UTF-8`);
  if (forbiddenCharacters.test(text)) throw malformed(`the ${what} contains a control character`);
  return text;
}

export const variableBytes = (value: number): number =>
  value < 0x80 ? 1 : value < 0x4000 ? 2 : value < 0x20_0000 ? 3 : 4;

/** Returns the offset after the variable integer. */
export function writeVariable(buffer: Buffer, at: number, value: number): number {
  for (; value >= 0x80; value >>>= 7) buffer[at++] = value | 0x80;
  buffer[at] = value;
  return at + 1;
}

/** The identifier of each property, its type, and for numbers whether 0 is an error. */
const table = {
  payloadFormat: [PassedOn.payloadFormat, 'flag'],
  messageExpiry: [0x02, 'u32'],
  contentType: [PassedOn.contentType, 'string'],
  responseTopic: [PassedOn.responseTopic, 'string'],
  correlationData: [PassedOn.correlationData, 'binary'],
  subscriptionIdentifier: [0x0b, 'variable', 'positive'],
  sessionExpiry: [0x11, 'u32'],
  assignedClientIdentifier: [0x12, 'string'],
  serverKeepAlive: [0x13, 'u16'],
  authenticationMethod: [0x15, 'string'],
  authenticationData: [0x16, 'binary'],
  requestProblemInformation: [0x17, 'flag'],
  willDelay: [0x18, 'u32'],
  requestResponseInformation: [0x19, 'flag'],
  reasonString: [0x1f, 'string'],
  receiveMaximum: [0x21, 'u16', 'positive'],
  topicAliasMaximum: [0x22, 'u16'],
  topicAlias: [0x23, 'u16'],
  maximumPacketSize: [0x27, 'u32', 'positive'],
} as const;

export type PropertyName = keyof typeof table;
type ValueOf<Type> = Type extends 'string' ? string : Type extends 'binary' ? Buffer : number;
export type Properties = { readonly [Name in PropertyName]?: ValueOf<(typeof table)[Name][1]> | undefined };

export interface ReadProperties extends Properties {
  /** The properties that subscribers get, as they came. */
  readonly passedOn: Buffer;
}

/** Also the properties of a packet before MQTT 5. */
export const nothing: Buffer = Buffer.alloc(0);
export const noProperties: ReadProperties = { passedOn: nothing };

const names = new Map(
  Object.entries(table).map(([name, [identifier]]) => [identifier as number, name as PropertyName]),
);
const passedOn: ReadonlySet<number> = new Set(Object.values(PassedOn));
const spoken = (name: string): string => name.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);

/** The fields of one packet, from the first to the last. */
export class Fields {
  at: number;
  readonly #bytes: Buffer;
  #end: number;

  constructor(bytes: Buffer, start = 0, end = bytes.length) {
    this.#bytes = bytes;
    this.at = start;
    this.#end = end;
  }

  get isDone(): boolean {
    return this.at === this.#end;
  }

  #take(length: number, what: string): number {
    if (this.at + length > this.#end) throw malformed(`the packet is truncated in the ${spoken(what)}`);
    this.at += length;
    return this.at - length;
  }
  u8(what: string): number {
    return this.#bytes[this.#take(1, what)]!;
  }
  flag(what: string): number {
    const value = this.u8(what);
    if (value > 1) throw protocolError(`the ${spoken(what)} is ${value} instead of 0 or 1`);
    return value;
  }
  u16(what: string): number {
    return this.#bytes.readUInt16BE(this.#take(2, what));
  }
  u32(what: string): number {
    return this.#bytes.readUInt32BE(this.#take(4, what));
  }
  variable(what: string): number {
    let value = 0;
    for (let byte = 0x80, shift = 0; byte >= 0x80; shift += 7) {
      if (shift === 28) throw malformed(`the ${spoken(what)} is longer than four bytes`);
      byte = this.u8(what);
      value |= (byte & 0x7f) << shift;
    }
    return value;
  }
  binary(what: string): Buffer {
    return this.#bytes.subarray(this.#take(this.u16(what), what), this.at);
  }
  string(what: string): string {
    return readText(this.#bytes, this.#take(this.u16(what), what), this.at, what);
  }
  packetId(): number {
    const id = this.u16('packet identifier');
    if (id === 0) throw malformed('the packet identifier is 0');
    return id;
  }

  /** `allowed`: besides user properties. */
  properties(allowed: readonly PropertyName[], bytesMax: number): ReadProperties {
    const length = this.variable('property length');
    if (length === 0) return noProperties;
    if (length > bytesMax) {
      const text = `the properties are ${length} bytes long, but the limit is ${bytesMax} (mqtt.properties.bytes.max)`;
      throw new BrokerError('content-too-large', text);
    }
    const [start, end] = [this.#take(length, 'properties'), this.#end];
    [this.at, this.#end] = [start, this.at];
    const found: Record<string, unknown> = {};
    const pieces: Buffer[] = [];
    let from = start;
    while (!this.isDone) {
      const { at } = this;
      const identifier = this.u8('properties');
      if (identifier === PassedOn.user) for (const what of ['user property name', 'user property']) this.string(what);
      else this.#property(identifier, allowed, found);
      if (passedOn.has(identifier)) continue;
      pieces.push(this.#bytes.subarray(from, at));
      from = this.at;
    }
    const last = this.#bytes.subarray(from, this.at);
    found.passedOn = pieces.length === 0 ? last : Buffer.concat([...pieces, last]);
    this.#end = end;
    return found as unknown as ReadProperties;
  }

  #property(identifier: number, allowed: readonly PropertyName[], found: Record<string, unknown>): void {
    const name = names.get(identifier);
    if (name === undefined || !allowed.includes(name))
      throw malformed(`the property 0x${identifier.toString(16)} is not allowed in this packet`);
    if (name in found) throw protocolError(`the ${spoken(name)} appears more than once`);
    const [, type, range] = table[name];
    const value = this[type](name);
    if (range === 'positive' && value === 0) throw protocolError(`the ${spoken(name)} must not be 0`);
    if (name === 'responseTopic' && (value === '' || wildcards.test(value as string)))
      throw protocolError('the response topic is empty or contains a wildcard');
    found[name] = value;
  }
}

export function encodeProperty<Name extends PropertyName>(name: Name, value: NonNullable<Properties[Name]>): Buffer {
  const [identifier, type] = table[name];
  if (typeof value !== 'number') {
    const bytes = Buffer.from(value as string | Buffer);
    return Buffer.concat([Buffer.of(identifier, bytes.length >> 8, bytes.length & 0xff), bytes]);
  }
  const length = type === 'variable' ? variableBytes(value) : type === 'u32' ? 4 : type === 'u16' ? 2 : 1;
  const bytes = Buffer.allocUnsafe(1 + length);
  bytes[0] = identifier;
  if (type === 'variable') writeVariable(bytes, 1, value);
  else bytes.writeUIntBE(value, 1, length);
  return bytes;
}

/** Returns the properties with their length before them. */
export function joinProperties(pieces: readonly Buffer[]): Buffer {
  const length = pieces.reduce((sum, piece) => sum + piece.length, 0);
  const bytes = Buffer.allocUnsafe(variableBytes(length) + length);
  let at = writeVariable(bytes, 0, length);
  for (const piece of pieces) at += piece.copy(bytes, at);
  return bytes;
}

export const encodeProperties = (properties: Properties): Buffer =>
  joinProperties(
    Object.entries(properties).flatMap(([name, value]) =>
      value === undefined ? [] : [encodeProperty(name as PropertyName, value)],
    ),
  );
