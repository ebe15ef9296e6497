// The fields of an entry as a message, and any message as an entry. The manual has the table.
//
// State owned: the properties that were last written, and last read; and the encodings of entries that are still in memory.

import { isUtf8 } from 'node:buffer';
import type { EntryId } from '../../../../cluster/index.ts';
import type { Entry, NewEntry } from '../../../broker/entries/api.ts';
import { encodeProperties } from '../../../message/fields.ts';
import { bodyBytesOf, bodyOf, detach, readStored, referencedBytesMin } from '../../../message/stored.ts';
import type { StoredMessage } from '../../../message/types.ts';
import type { Words } from '../words.ts';
import { idText } from './ids.ts';

const fieldHeader = 'x-redis-field';
const fieldsType = 'application/x-redis-fields';
const nameBytesMax = 255;
const ofFields = encodeProperties({ contentType: fieldsType, deliveryMode: 2 });
const lineEnd = Buffer.from('\r\n');

/** Most streams have one name, so the last one is kept in both directions. */
let written = { name: '', properties: propertiesOf('') };
let read: { readonly properties: Buffer; readonly head: Buffer; readonly hasFields: boolean } | null = null;
const encodings = new WeakMap<readonly Entry[], readonly Buffer[]>();

function propertiesOf(name: string): Buffer {
  return encodeProperties({ headers: { [fieldHeader]: name }, deliveryMode: 2 });
}

/** `fields`: names and values in turn. */
export function messageOf(fields: Words): Pick<NewEntry, 'properties' | 'body'> {
  if (fields.length > 2 || fields[0]!.length > nameBytesMax || !isUtf8(fields[0]!)) {
    const pieces = fields.flatMap((word) => [`$${word.length}\r\n`, word, lineEnd]);
    return { properties: ofFields, body: joined([`*${fields.length}\r\n`, ...pieces]) };
  }
  const name = fields[0]!.toString();
  if (name !== written.name) written = { name, properties: propertiesOf(name) };
  return { properties: written.properties, body: fields[1]! };
}

/** The entries in RESP, one after the other. All readers of one array share them. */
export function encodeEntries(entries: readonly Entry[]): readonly Buffer[] {
  const encoded = encodings.get(entries) ?? encode(entries);
  encodings.set(entries, encoded);
  return encoded;
}

/** A pending entry that has no fields any more, in this version of RESP. */
export function encodeRemoved(id: EntryId, version: number): Buffer {
  const text = idText(id);
  return Buffer.from(`*2\r\n$${text.length}\r\n${text}\r\n${version === 3 ? '_' : '*-1'}\r\n`);
}

/** Large bodies stay where they are; the rest is a copy that keeps nothing else in memory. */
function encode(entries: readonly Entry[]): Buffer[] {
  const encoded: Buffer[] = [];
  let small: (Buffer | string)[] = [];
  for (const { time, offset, message } of entries) {
    const id = idText([time, offset]);
    const { head, hasFields } = formOf(message);
    const bytes = bodyBytesOf(message);
    const isWhole = hasFields && areFields(bodyOf(message));
    small.push(`*2\r\n$${id.length}\r\n${id}\r\n`);
    if (!isWhole) small.push(head, `$${bytes}\r\n`);
    if (bytes < referencedBytesMin) small.push(bodyOf(message));
    else {
      const { before, payload, bodyStart, bodyEnd } = detach(message);
      encoded.push(joined(small), ...before, payload.subarray(bodyStart, bodyEnd));
      small = [];
    }
    if (!isWhole) small.push(lineEnd);
  }
  return [...encoded, joined(small)];
}

/** `head`: what comes before the body if that is the only value. */
function formOf(message: StoredMessage): NonNullable<typeof read> {
  const properties = message.payload.subarray(message.propertiesStart, message.bodyStart);
  if (read?.properties.equals(properties)) return read;
  const { contentType, headers } = readStored({ ...message, before: [] }).properties;
  const named = headers?.[fieldHeader];
  const name = Buffer.from(typeof named === 'string' ? named : 'body');
  const head = joined([`*2\r\n$${name.length}\r\n`, name, lineEnd]);
  return (read = { properties: Buffer.from(properties), head, hasFields: contentType === fieldsType });
}

/** A client of another protocol can publish any body with the content type. */
function areFields(body: Buffer): boolean {
  let at = 0;
  const numberAfter = (mark: number): number => {
    const start = at + 1;
    let value = 0;
    if (body[at] !== mark) return -1;
    for (at = start; at < start + 9 && body[at]! >= 0x30 && body[at]! <= 0x39; at++)
      value = 10 * value + body[at]! - 0x30;
    return at > start && (body[start] !== 0x30 || at === start + 1) && skipsLineEnd() ? value : -1;
  };
  const skipsLineEnd = () => body[at++] === 0x0d && body[at++] === 0x0a;
  const count = numberAfter(0x2a);
  for (let left = count; left > 0; left--) {
    const length = numberAfter(0x24);
    at += length;
    if (length < 0 || !skipsLineEnd()) return false;
  }
  return count > 0 && count % 2 === 0 && at === body.length;
}

/** Texts must be ASCII. */
function joined(pieces: readonly (Buffer | string)[]): Buffer {
  const bytes = Buffer.allocUnsafe(pieces.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const piece of pieces)
    if (typeof piece === 'string') for (let i = 0; i < piece.length; i++) bytes[at++] = piece.charCodeAt(i);
    else {
      bytes.set(piece, at);
      at += piece.length;
    }
  return bytes;
}
