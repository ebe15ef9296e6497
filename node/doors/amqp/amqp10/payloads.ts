// Makes the sections of a delivery from a stored message of any protocol. PURE.
//
//   header, with the counts of this delivery | annotations: exchange, routing key, offset or returns, the stored ones | the rest as it was published

import type { StoredMessage } from '../../../broker/api.ts';
import { DecodeError, Decoder } from '../../../message/amqp10/decoder.ts';
import { encodeValues } from '../../../message/amqp10/encoder.ts';
import { sectionsOf } from '../../../message/amqp10/from-amqp091.ts';
import {
  BodyKind,
  deliveryAnnotations,
  isAmqp10,
  readSectionCode,
  Section,
  type StoredSections,
} from '../../../message/amqp10/stored.ts';
import { symbol } from '../../../message/amqp10/values.ts';
import { copyBytes, writeU32, writeU64 } from '../../../message/bytes.ts';
import { failuresIn, returnsIn } from '../../../message/properties.ts';
import { bodyBytesOf, bodyOf, detach } from '../../../message/stored.ts';
import { Payload } from './transfers.ts';

const [exchangeKey, routingKeyKey, offsetKey, returnsKey] = deliveryAnnotations.map((name) =>
  encodeValues([symbol(name)]),
) as [Buffer, Buffer, Buffer, Buffer];
const Code = {
  null: 0x40,
  true: 0x41,
  false: 0x42,
  ubyte: 0x50,
  uint: 0x70,
  long: 0x81,
  str8: 0xa1,
  vbin32: 0xb0,
  list8: 0xc0,
  map32: 0xd1,
} as const;
/** The header and the new annotations, without exchange and routing key. */
const headBytesMax = 96;
const encodedSectionsMax = 1024;

/** `counts`: as in `ChannelEvents.deliver`. `offset`: of a record in its stream; -1 for a queue. */
export function payloadOf(stored: StoredMessage, isRedelivered: boolean, counts: number, offset: number): Payload {
  const message = detach(stored);
  const sections = sectionsOf(message);
  const { bytes, annotationsAt, framingAt, footerAt, end, bodyKind } = sections;
  const head = Buffer.allocUnsafe(headBytesMax + message.propertiesStart - message.keyStart);
  const headEnd = writeAnnotations(
    head,
    writeHeader(head, sections, isRedelivered, failuresIn(counts)),
    message,
    sections,
    offset,
    returnsIn(counts),
  );
  const payload = new Payload().add(head, 0, headEnd);
  if (bodyKind === BodyKind.joined)
    addDataSections(payload.add(bytes, annotationsAt, framingAt), sections, bodyOf(message));
  else {
    payload.add(bytes, annotationsAt, footerAt);
    const isFramed =
      isAmqp10(message.payload, message.propertiesStart) ||
      (bodyKind === BodyKind.encoded && areBodySections(bodyOf(message)));
    if (!isFramed) payload.add(dataFraming(bodyBytesOf(message)));
    for (const piece of message.before) payload.add(piece);
    payload.add(message.payload, message.bodyStart, message.bodyEnd);
  }
  return payload.add(bytes, footerAt, end);
}

/** Writes a section's descriptor and format code. */
const writeSection = (target: Buffer, at: number, section: number, code: number): number =>
  writeU32(target, 0x0053_0000 | (section << 8) | code, at);

function writeHeader(
  head: Buffer,
  { durable, priority, ttl }: StoredSections,
  isRedelivered: boolean,
  failures: number,
): number {
  const sizeAt = writeSection(head, 0, Section.header, Code.list8);
  let at = sizeAt + 2;
  head[at++] = durable ? Code.true : Code.false;
  head[at++] = priority < 0 ? Code.null : Code.ubyte;
  if (priority >= 0) head[at++] = priority;
  head[at++] = ttl < 0 ? Code.null : Code.uint;
  if (ttl >= 0) at = writeU32(head, ttl, at);
  head[at++] = isRedelivered ? Code.false : Code.true;
  head[at++] = failures === 0 ? Code.null : Code.uint;
  if (failures > 0) at = writeU32(head, failures, at);
  head[sizeAt] = at - sizeAt - 1;
  head[sizeAt + 1] = 5;
  return at;
}

/** Writes the section up to the stored annotations. A short string of AMQP 0-9-1 is a `str8` without its format code. */
function writeAnnotations(
  head: Buffer,
  start: number,
  { payload, keyStart, propertiesStart }: StoredMessage,
  sections: StoredSections,
  offset: number,
  returns: number,
): number {
  const sizeAt = writeSection(head, start, Section.annotations, Code.map32);
  const keyAt = keyStart + 1 + payload[keyStart]!;
  let at = writeU32(head, 2 * (sections.annotationCount + (offset < 0 && returns === 0 ? 2 : 3)), sizeAt + 4);
  at = copyBytes(head, writeKey(head, at, exchangeKey, Code.str8), payload, keyStart, keyAt);
  at = copyBytes(head, writeKey(head, at, routingKeyKey, Code.str8), payload, keyAt, propertiesStart);
  if (offset >= 0) at = writeU64(head, offset, writeKey(head, at, offsetKey, Code.long));
  else if (returns > 0) at = writeU64(head, returns, writeKey(head, at, returnsKey, Code.long));
  writeU32(head, at - sizeAt - 4 + sections.bareAt - sections.annotationsAt, sizeAt);
  return at;
}

/** Writes a key, and the format code of its value. */
function writeKey(head: Buffer, at: number, key: Buffer, code: number): number {
  head.set(key, at);
  head[at + key.length] = code;
  return at + key.length + 1;
}

function dataFraming(bodyBytes: number): Buffer {
  const framing = Buffer.allocUnsafe(8);
  writeU32(framing, bodyBytes, writeSection(framing, 0, Section.data, Code.vbin32));
  return framing;
}

function addDataSections(payload: Payload, { bytes, framingAt, footerAt }: StoredSections, body: Buffer): void {
  for (let decoder = new Decoder(bytes, framingAt, footerAt), bodyAt = 0; decoder.at < footerAt;) {
    const { at } = decoder;
    readSectionCode(decoder);
    const code = decoder.code();
    const length = code === Code.null ? 0 : decoder.size(code);
    payload.add(bytes, at, decoder.at).add(body, bodyAt, (bodyAt += length));
  }
}

/** Any publisher can give its message the type of encoded sections. */
function areBodySections(body: Buffer): boolean {
  const decoder = new Decoder(body);
  try {
    for (let left = encodedSectionsMax; left > 0 && readSectionCode(decoder) >= Section.data; left--) {
      decoder.skip();
      if (decoder.at === body.length) return true;
    }
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
  }
  return false;
}
