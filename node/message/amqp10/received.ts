// Checks a message that a client of AMQP 1.0 has sent, and divides it into stored sections and a body (`stored.ts`). PURE.
//
// Everything but the body is decoded here once, so no later reader can fail on it. Delivery annotations are for this node, and are dropped.

import { DecodeError, Decoder } from './decoder.ts';
import { Fields } from './fields.ts';
import {
  BodyKind,
  deliveryAnnotations,
  entriesWithout,
  type Parts,
  readSectionCode,
  Section,
  sectionNames,
} from './stored.ts';
import { type Entry, entriesOf, propertyNames, textOf, typeOf, type Value } from './values.ts';

const empty: Buffer = Buffer.alloc(0);
const none: readonly never[] = [];
const noProperties = new Fields('properties', []);
const renewed = new Set(deliveryAnnotations);
const nullCode = 0x40;
const isBinary = (code: number) => (code & ~0x10) === 0xa0;
const isString = (code: number) => (code & ~0x10) === 0xa1;
const isExtension = (key = '') => key.startsWith('x-') || key.includes('AMQ_SCHED');
const isBody = (section: number) => section >= Section.data && section <= Section.value;
const nameOf = (section: number) => sectionNames[section - Section.header]!.split(':')[1]!;

/** The constructor throws a `DecodeError` that names the section. All buffers refer to the source. */
export class ReceivedMessage implements Parts {
  durable = false;
  priority = -1;
  ttl = -1;
  bodyKind: number = BodyKind.plain;
  annotations: readonly Buffer[] = none;
  bare = empty;
  framing = empty;
  footer = empty;
  body: Buffer[] = [];
  bodyBytes = 0;
  properties = noProperties;
  /** The keys of annotations and application properties that begin with `x-`, or are for ActiveMQ's schedulers. */
  readonly extensions: string[] = [];

  /** Keys and values outside of the body. */
  readonly valueCount: number;
  readonly #valuesMax: number;

  /** The limits are for all but the body. */
  constructor(
    bytes: Buffer,
    start: number,
    end: number,
    { sectionsBytesMax, valuesMax }: Readonly<Record<'sectionsBytesMax' | 'valuesMax', number>>,
  ) {
    this.#valuesMax = valuesMax;
    const decoder = new Decoder(bytes, start, end, valuesMax);
    const framing: Buffer[] = [];
    for (let last = 0, left = sectionsBytesMax; decoder.at < end;) {
      const { at } = decoder;
      const section = readSectionCode(decoder);
      // rhea writes the footer before the body.
      const resumes = last === Section.footer && isBody(section) && this.body.length === 0;
      if (!resumes) checkOrder(section === Section.footer && this.footer !== empty ? section : last, section);
      last = section;
      const valueAt = decoder.at;
      try {
        decoder.skip();
        left -= (isBody(section) ? valueAt + sizeBytesMax : decoder.at) - at;
        if (left < 0)
          throw new DecodeError(
            `the message has more than ${sectionsBytesMax} bytes outside its body (amqp.sections.bytes.max)`,
          );
        if (isBody(section)) this.#takeBody(section, bytes, at, valueAt, decoder.at, framing);
        else this.#take(section, decoder, at, valueAt);
      } catch (error) {
        throw error instanceof DecodeError
          ? new DecodeError(`in the '${nameOf(section)}' section, ${error.message}`)
          : error;
      }
    }
    this.valueCount = valuesMax - decoder.itemsLeft;
    this.framing = framing.length > 1 ? Buffer.concat(framing) : (framing[0] ?? empty);
    if (framing.length > 1) this.bodyKind = BodyKind.joined;
    if (this.body.length > 1) this.body = [Buffer.concat(this.body)];
  }

  text(name: (typeof propertyNames)[number]): string | undefined {
    return this.properties.text(propertyNames.indexOf(name), name);
  }

  /** Decodes one of the message annotations. */
  annotation(name: string): Value | undefined {
    for (const entry of this.extensions.includes(name) ? this.annotations : none) {
      const decoder = new Decoder(entry);
      if (textOf(decoder.value()) === name) return decoder.value();
    }
    return undefined;
  }

  /** Decodes a body of one section. */
  value(): Value {
    const decoder = new Decoder(Buffer.concat([this.framing, ...this.body]), 0, undefined, this.#valuesMax);
    return decoder.end > 0 && readSectionCode(decoder) > 0 ? decoder.value() : null;
  }

  #takeBody(section: number, bytes: Buffer, at: number, valueAt: number, end: number, framing: Buffer[]): void {
    const code = bytes[valueAt]!;
    if (section === Section.data && !isBinary(code) && code !== nullCode)
      throw new DecodeError('the content must be a binary value');
    const isPlain = section !== Section.sequence && (isBinary(code) || isString(code) || code === nullCode);
    const bodyAt = isPlain ? valueAt + (code === nullCode ? 1 : code < 0xb0 ? 2 : sizeBytesMax) : at;
    if (isPlain) framing.push(bytes.subarray(at, bodyAt));
    else this.bodyKind = BodyKind.encoded;
    this.body.push(bytes.subarray(bodyAt, end));
    this.bodyBytes += end - bodyAt;
  }

  #take(section: number, decoder: Decoder, at: number, valueAt: number): void {
    const { bytes, at: end } = decoder;
    decoder.at = valueAt;
    const value = decoder.value();
    if (section === Section.header) {
      const header = new Fields('header', value);
      this.durable = header.flag(0, 'durable');
      this.priority = header.number(1, 'priority', 0xff) ?? -1;
      this.ttl = header.number(2, 'ttl') ?? -1;
      return;
    }
    if (section === Section.properties) this.properties = new Fields('properties', value);
    else for (const [key] of mapIn(value)) if (isExtension(textOf(key))) this.extensions.push(textOf(key)!);
    if (section === Section.footer) this.footer = bytes.subarray(at, end);
    else if (section >= Section.properties) this.bare = bytes.subarray(at - this.bare.length, end);
    else if (section === Section.annotations && value !== null)
      this.annotations = entriesWithout(new Decoder(bytes, valueAt + (bytes[valueAt] === 0xc1 ? 3 : 9), end), renewed);
  }
}

/** A format code and a size. */
const sizeBytesMax = 5;

function checkOrder(last: number, section: number): void {
  if (section < 0) throw new DecodeError('the message contains data that is not a valid section');
  const mayRepeat = section === Section.data || section === Section.sequence;
  if (section === last ? !mayRepeat : section < last || (isBody(section) && isBody(last)))
    throw new DecodeError(`the '${nameOf(section)}' section must not follow the '${nameOf(last)}' section`);
}

function mapIn(value: Value): readonly Entry[] {
  const entries = value === null ? none : entriesOf(value);
  if (entries === undefined) throw new DecodeError(`the content must be a map, but is of type ${typeOf(value)}`);
  return entries;
}
