// How the sections of an AMQP 1.0 message are stored in place of its properties (`foreign.ts`). PURE.
//
//   the head of `foreign.ts` | u8 `BodyKind` and `Bit` | u8 priority | u32 ttl | u32 count of annotations | 3 × u32 start of the last three parts
//     | keys and values of the annotations | properties and application-properties | framing | footer
//
// The stored body is plain bytes, for readers of all protocols. The *framing* is what stood before them: descriptor, constructor and size of each body
// section. Everything from the properties on keeps its bytes.

import { copyBytes, readU32, writeU32 } from '../bytes.ts';
import { Decoder } from './decoder.ts';
import {
  type Entry,
  entriesOf,
  itemsOf,
  numberOf,
  propertyNames,
  type Sections,
  textOf,
  type Value,
} from './values.ts';

export const Section = {
  header: 0x70,
  deliveryAnnotations: 0x71,
  annotations: 0x72,
  properties: 0x73,
  applicationProperties: 0x74,
  data: 0x75,
  sequence: 0x76,
  value: 0x77,
  footer: 0x78,
} as const;
/** In the order of their codes. */
export const sectionNames = [
  'amqp:header:list',
  'amqp:delivery-annotations:map',
  'amqp:message-annotations:map',
  'amqp:properties:list',
  'amqp:application-properties:map',
  'amqp:data:binary',
  'amqp:amqp-sequence:list',
  'amqp:amqp-value:*',
  'amqp:footer:map',
];

export const BodyKind = {
  /** One data section, a value that is a string, a binary or null, or no section. */
  plain: 0,
  /** Several data sections. */
  joined: 1,
  /** Other sections: the body has them whole, and there is no framing. */
  encoded: 2,
} as const;

/** Each delivery gets these anew. */
export const deliveryAnnotations = ['x-exchange', 'x-routing-key', 'x-stream-offset', 'x-delivery-count'] as const;

const Bit = { kind: 3, prioritised: 4, expires: 8 } as const;
const format = 2;
const [list8, list32, nullValue] = [0xc0, 0xd0, Buffer.of(0x40)];
/** The longest name of a section, encoded. */
const descriptorBytesMax = 40;
const layout = { bits: 4, priority: 5, ttl: 6, count: 10, starts: 14, annotations: 26 } as const;

export interface Parts extends Pick<Sections, 'durable' | 'priority' | 'ttl'> {
  readonly bodyKind: number;
  /** Each is a key and its value. */
  readonly annotations: readonly Buffer[];
  readonly bare: Buffer;
  readonly framing: Buffer;
  readonly footer: Buffer;
}

/** `start`: where the stored properties of any protocol begin. */
export const isAmqp10 = (bytes: Buffer, start = 0): boolean =>
  (bytes[start + 1]! & 1) !== 0 && bytes[start + 3] === format;

export function storeParts({ durable, priority, ttl, bodyKind, annotations, bare, framing, footer }: Parts): Buffer {
  const bareAt = annotations.reduce<number>((sum, { length }) => sum + length, layout.annotations);
  const bytes = Buffer.allocUnsafe(bareAt + bare.length + framing.length + footer.length);
  writeU32(bytes, 0x1001_0000 | (durable ? 0x200 : 0x100) | format, 0);
  bytes[layout.bits] = bodyKind | (priority < 0 ? 0 : Bit.prioritised) | (ttl < 0 ? 0 : Bit.expires);
  bytes[layout.priority] = priority;
  writeU32(bytes, ttl, layout.ttl);
  writeU32(bytes, annotations.length, layout.count);
  let at: number = layout.annotations;
  for (const entry of annotations) at = copyBytes(bytes, at, entry, 0, entry.length);
  let startAt: number = layout.starts;
  for (const part of [bare, framing, footer]) {
    startAt = writeU32(bytes, at, startAt);
    at = copyBytes(bytes, at, part, 0, part.length);
  }
  return bytes;
}

/** Reads the descriptor of a section, and returns its code; -1: there is none. */
export function readSectionCode(decoder: Decoder): number {
  if (decoder.code() !== 0) return -1;
  const { end } = decoder;
  decoder.end = Math.min(end, decoder.at + descriptorBytesMax);
  const descriptor = decoder.value();
  decoder.end = end;
  const code = numberOf(descriptor) ?? Section.header + sectionNames.indexOf(textOf(descriptor) ?? '');
  return sectionNames[code - Section.header] === undefined ? -1 : code;
}

/** Stored sections in bytes[start, end). Lists and maps are decoded at their first use. */
export class StoredSections implements Sections {
  readonly bytes: Buffer;
  readonly durable: boolean;
  readonly priority: number;
  readonly ttl: number;
  readonly bodyKind: number;
  readonly annotationCount: number;
  readonly annotationsAt: number;
  readonly bareAt: number;
  readonly framingAt: number;
  readonly footerAt: number;
  readonly end: number;
  #annotations: Entry[] | undefined;
  #properties: readonly Value[] | undefined;
  #applicationProperties: readonly Entry[] | undefined;

  constructor(bytes: Buffer, start = 0, end = bytes.length) {
    const bits = bytes[start + layout.bits]!;
    this.bytes = bytes;
    this.durable = bytes[start + 2] === 2;
    this.priority = (bits & Bit.prioritised) === 0 ? -1 : bytes[start + layout.priority]!;
    this.ttl = (bits & Bit.expires) === 0 ? -1 : readU32(bytes, start + layout.ttl);
    this.bodyKind = bits & Bit.kind;
    this.annotationCount = readU32(bytes, start + layout.count);
    this.annotationsAt = start + layout.annotations;
    this.bareAt = start + readU32(bytes, start + layout.starts);
    this.framingAt = start + readU32(bytes, start + layout.starts + 4);
    this.footerAt = start + readU32(bytes, start + layout.starts + 8);
    this.end = end;
  }

  get annotations(): readonly Entry[] {
    if (this.#annotations !== undefined) return this.#annotations;
    const decoder = new Decoder(this.bytes, this.annotationsAt, this.bareAt);
    return (this.#annotations = Array.from({ length: this.annotationCount }, () => [decoder.value(), decoder.value()]));
  }
  get properties(): readonly Value[] {
    return (this.#properties ??= itemsOf(this.#section(Section.properties)) ?? []);
  }
  get applicationProperties(): readonly Entry[] {
    return (this.#applicationProperties ??= entriesOf(this.#section(Section.applicationProperties)) ?? []);
  }

  /** Returns the parts, without the annotations of these names. */
  partsWithout(names: ReadonlySet<string | undefined>): Parts {
    const { bytes, durable, priority, ttl, bodyKind, bareAt, framingAt, footerAt, end } = this;
    const annotations = entriesWithout(new Decoder(bytes, this.annotationsAt, bareAt), names);
    const [bare, framing] = [bytes.subarray(bareAt, framingAt), bytes.subarray(framingAt, footerAt)];
    return { durable, priority, ttl, bodyKind, annotations, bare, framing, footer: bytes.subarray(footerAt, end) };
  }

  #section(code: number): Value {
    for (const decoder = new Decoder(this.bytes, this.bareAt, this.framingAt); decoder.at < decoder.end; decoder.skip())
      if (readSectionCode(decoder) === code) return decoder.value();
    return null;
  }
}

/** Returns stored properties of any protocol without an absolute-expiry-time. All other fields keep their bytes. */
export function withoutExpiryTime(stored: Buffer): Buffer {
  const sections = isAmqp10(stored) ? new StoredSections(stored) : null;
  const place = propertyNames.indexOf('absolute-expiry-time');
  if (sections === null || (sections.properties[place] ?? null) === null) return stored;
  const parts = sections.partsWithout(new Set());
  const decoder = new Decoder(parts.bare);
  readSectionCode(decoder);
  const code = decoder.code();
  if (code !== list8 && code !== list32) return stored;
  const [sizeAt, width] = [decoder.at, code === list8 ? 1 : 4];
  decoder.at += 2 * width;
  for (let field = 0; field < place; field++) decoder.skip();
  const { at } = decoder;
  decoder.skip();
  const bare = Buffer.concat([parts.bare.subarray(0, at), nullValue, parts.bare.subarray(decoder.at)]);
  bare.writeUIntBE(bare.readUIntBE(sizeAt, width) - (parts.bare.length - bare.length), sizeAt, width);
  return storeParts({ ...parts, bare });
}

/** Returns the bytes of each key with its value, up to the decoder's end. */
export function entriesWithout(decoder: Decoder, names: ReadonlySet<string | undefined>): Buffer[] {
  const entries: Buffer[] = [];
  while (decoder.at < decoder.end) {
    const { at } = decoder;
    const name = textOf(decoder.value());
    decoder.skip();
    if (!names.has(name)) entries.push(decoder.bytes.subarray(at, decoder.at));
  }
  return entries;
}
