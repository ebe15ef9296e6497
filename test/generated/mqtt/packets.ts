// Generates the packets of MQTT's clients, field by field. `mqtt-packet` would refuse to write most odd values. Few client ids, topics and packet
// identifiers exist, so that packets meet what others have left.

import { PacketType } from '../../../node/doors/mqtt/packets.ts';
import { guest, type Login } from '../bench.ts';
import { type Dice, show } from '../dice.ts';

export type Name = keyof typeof PacketType;
export type Level = 3 | 4 | 5;

export interface Terms {
  readonly dice: Dice;
  readonly level: Level;
  /** The share of fields with a boundary value. */
  readonly oddness: number;
  /** Lists of filters and of user properties are as long as the default settings allow. */
  readonly isScaled?: boolean;
  /** Default: `guest`. */
  readonly login?: Login;
  /** Default: one that other connections use too. */
  readonly clientId?: string;
}

export interface Packet {
  readonly bytes: Buffer;
  readonly describe: () => string;
}

export const names = Object.keys(PacketType) as Name[];
export const acknowledgements = ['PUBACK', 'PUBREC', 'PUBREL', 'PUBCOMP'] as const;

const topics = ['a', 'a/b', 'a/b/c', 'a.b/*', '/', '$SYS/a'];
const filters = [...topics, '#', 'a/#', '+', '+/+', '$share/g/#', '$share/g/a/+', '$share/h/a'];
const oddFilters = ['a/#/b', 'a+', '$share', '$share/', '$share/g', '$share/g/', '$share//a', '$share/+/a'];
const longFilters = ['/'.repeat(255), `${'+/'.repeat(127)}#`, `$share/${'g'.repeat(240)}/#`, '$share/g/$share/g/#'];
const reasons = [0, 0x04, 0x10, 0x18, 0x19, 0x80, 0x92, 0xff];
const filtersMax = 1_000;
const userPropertiesMax = 9_000;

type Type = 'flag' | 'u16' | 'u32' | 'variable' | 'text' | 'topic' | 'method' | 'password' | 'pair';
const verdicts = [...acknowledgements, 'DISCONNECT', 'AUTH'] as const;
const messages = ['PUBLISH', 'will'] as const;

/** The identifier of each property, its type, and where a client may send it (MQTT 5, section 2.2.2.2). */
const properties: readonly (readonly [identifier: number, type: Type, places: readonly (Name | 'will')[]])[] = [
  [0x01, 'flag', messages],
  [0x02, 'u32', messages],
  [0x03, 'text', messages],
  [0x08, 'topic', messages],
  [0x09, 'text', messages],
  [0x0b, 'variable', ['SUBSCRIBE']],
  [0x11, 'u32', ['CONNECT', 'DISCONNECT']],
  [0x12, 'text', []],
  [0x13, 'u16', []],
  [0x15, 'method', ['CONNECT', 'AUTH']],
  [0x16, 'password', ['CONNECT', 'AUTH']],
  [0x17, 'flag', ['CONNECT']],
  [0x18, 'u32', ['will']],
  [0x19, 'flag', ['CONNECT']],
  [0x1f, 'text', verdicts],
  [0x21, 'u16', ['CONNECT']],
  [0x22, 'u16', ['CONNECT']],
  [0x23, 'u16', ['PUBLISH']],
  [0x24, 'flag', []],
  [0x26, 'pair', [...names, 'will']],
  [0x27, 'u32', ['CONNECT']],
];

function variable(value: number): Buffer {
  const rest = Math.floor(value / 128);
  return rest === 0 ? Buffer.of(value) : Buffer.concat([Buffer.of((value % 128) | 128), variable(rest)]);
}

export const packetOf = (first: number, body: Buffer): Buffer =>
  Buffer.concat([Buffer.of(first), variable(body.length), body]);

/** Writes fields, and keeps their values for a failure's message. */
class Writer {
  readonly values: unknown[] = [];
  readonly terms: Terms;
  #pieces: Buffer[] = [];

  constructor(terms: Terms) {
    this.terms = terms;
  }

  get bytes(): Buffer {
    return Buffer.concat(this.#pieces);
  }
  isOdd(): boolean {
    return this.terms.dice.chance(this.terms.oddness);
  }
  raw(bytes: Buffer, value: unknown = bytes): void {
    this.#pieces.push(bytes);
    this.values.push(value);
  }

  /** `bits`: 28 for a variable integer. */
  number(bits: 8 | 16 | 28 | 32, usual: readonly number[]): void {
    const { dice } = this.terms;
    const value = this.isOdd() ? Number(BigInt.asUintN(bits, dice.boundary(bits))) : dice.pick(usual);
    const bytes = bits === 28 ? variable(value) : Buffer.from(value.toString(16).padStart(bits / 4, '0'), 'hex');
    this.raw(bytes, value);
  }

  text(usual: readonly string[], odd: readonly string[] = []): void {
    const { dice } = this.terms;
    const oddOne = () => (odd.length > 0 && dice.chance(0.6) ? dice.pick(odd) : dice.oddText(0xffff));
    const value = this.isOdd() ? oddOne() : dice.pick(usual);
    const bytes = Buffer.from(value);
    this.raw(Buffer.concat([Buffer.of(bytes.length >> 8, bytes.length), bytes]), value);
  }

  properties(place: Name | 'will', authenticates = place === 'AUTH'): void {
    const { dice, level, isScaled } = this.terms;
    if (level < 5) return;
    // Authentication needs its method and its data together.
    const isWanted = (type: Type) => (type === 'method' || type === 'password' ? authenticates : dice.chance(0.5));
    const chosen = properties.filter(([, type, places]) => places.includes(place) && isWanted(type));
    if (this.isOdd()) chosen.splice(dice.below(chosen.length + 1), 0, dice.pick(properties));
    const outer = this.#pieces;
    this.#pieces = [];
    for (const [identifier, type] of chosen) {
      this.raw(Buffer.of(identifier), `0x${identifier.toString(16)}:`);
      this.#property(identifier, type);
    }
    if (isScaled) this.raw(Buffer.from('2600016b000176'.repeat(userPropertiesMax), 'hex'));
    const { bytes } = this;
    this.#pieces = [...outer, variable(bytes.length), bytes];
  }

  #property(identifier: number, type: Type): void {
    if (type === 'flag') this.number(8, [0, 1]);
    else if (type === 'u16') this.number(16, [1, 2, 16]);
    else if (type === 'u32') this.number(32, identifier === 0x27 ? [150, 300, 2 ** 20] : [0, 1, 60, 2 ** 32 - 1]);
    else if (type === 'variable') this.number(28, [1, 2, 2 ** 28 - 1]);
    else if (type === 'topic') this.text(topics, filters);
    else if (type === 'method') this.text(['OAUTH2-JWT']);
    else if (type === 'password') this.text([(this.terms.login ?? guest).password]);
    else for (let count = type === 'pair' ? 2 : 1; count > 0; count--) this.text(['text', '1', 'x-death', 'CC']);
  }
}

export function generate(name: Name, terms: Terms): Packet {
  const writer = new Writer(terms);
  const usualFlags = writeBody(name, writer);
  // Wrong flags end the connection, so they are rare.
  const flags = writer.isOdd() && terms.dice.chance(0.2) ? terms.dice.below(16) : usualFlags;
  const describe = () => `${name}/${flags} ${writer.values.slice(0, 40).map(show).join(' ')}`;
  return { bytes: packetOf((PacketType[name] << 4) | flags, writer.bytes), describe };
}

/** Returns the flags of the packet's first byte. */
function writeBody(name: Name, writer: Writer): number {
  const { dice, level } = writer.terms;
  if (name === 'CONNECT') writeConnect(writer);
  else if (name === 'PUBLISH') return writePublish(writer);
  else if (name === 'SUBSCRIBE' || name === 'UNSUBSCRIBE') writeFilters(name, writer);
  else if (name !== 'PINGREQ' && name !== 'PINGRESP') {
    if (name !== 'DISCONNECT' && name !== 'AUTH') writer.number(16, [1, 2, 3]);
    if (level === 5 && (name === 'AUTH' || dice.chance(0.6))) {
      writer.number(8, name === 'AUTH' ? [0x19] : reasons);
      writer.properties(name);
    }
  }
  return name === 'PUBREL' || name.endsWith('SUBSCRIBE') ? 2 : 0;
}

function writeConnect(writer: Writer): void {
  const { dice, level, login = guest, clientId } = writer.terms;
  const [hasWill, hasLogin] = [dice.chance(0.5), login !== guest || dice.chance(0.5)];
  const willFlags = hasWill ? 4 | (dice.below(3) << 3) | dice.pick([0, 32]) : 0;
  const isBridge = level < 5 && dice.chance(0.1);
  // The level stays as it is: the caller reads the answers by it.
  writer.raw(Buffer.from(level === 3 ? '\0\x06MQIsdp' : '\0\x04MQTT'), 'level');
  writer.raw(Buffer.of(level | (isBridge ? 0x80 : 0)));
  writer.number(8, [dice.pick([0, 0, 2]) | willFlags | (hasLogin ? 0xc0 : 0)]);
  writer.number(16, [0, 60]);
  // Refused logins are delayed by seconds, so they must be rare.
  writer.properties('CONNECT', hasLogin && dice.chance(0.5));
  writer.text(clientId === undefined ? ['one', 'two', 'three', 'a/b.c'] : [clientId], ['', 'i'.repeat(233)]);
  if (hasWill) {
    writer.properties('will');
    writer.text(topics, filters);
    writer.text(['gone', '']);
  }
  if (!hasLogin) return;
  writer.text([login.user, `/:${login.user}`], [':', 'nowhere:guest']);
  writer.text([login.password]);
}

function writePublish(writer: Writer): number {
  const { dice, level } = writer.terms;
  const qos = dice.below(3);
  // An empty topic needs a topic alias.
  writer.text(level === 5 && dice.chance(0.05) ? [''] : topics, [...filters, ...longFilters]);
  if (qos > 0) writer.number(16, [1, 2, 3]);
  writer.properties('PUBLISH');
  writer.raw(dice.bytes(writer.isOdd() ? dice.pick([127, 16_384, 70_000]) : dice.pick([0, 1, 10, 200])));
  return (qos << 1) | dice.pick([0, 0, 1]) | (qos > 0 ? dice.pick([0, 0, 8]) : 0);
}

function writeFilters(name: 'SUBSCRIBE' | 'UNSUBSCRIBE', writer: Writer): void {
  const { dice, level, isScaled } = writer.terms;
  writer.number(16, [1, 2, 3]);
  writer.properties(name);
  const count = isScaled ? filtersMax : writer.isOdd() ? dice.pick([0, 20]) : 1 + dice.below(3);
  const isDistinct = isScaled && dice.chance(0.7);
  for (let at = 0; at < count; at++) {
    const usual = isDistinct ? [`${at}/#`] : filters;
    writer.text(usual, [...oddFilters, ...longFilters]);
    if (name === 'UNSUBSCRIBE') continue;
    // No Local on a shared subscription is an error.
    const noLocal = !isScaled && dice.chance(0.1) ? 4 : 0;
    writer.number(8, [dice.below(3) | (level === 5 ? noLocal | dice.pick([0, 8]) | (dice.below(3) << 4) : 0)]);
  }
}
