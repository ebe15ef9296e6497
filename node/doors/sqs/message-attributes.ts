// The attributes of messages as Amazon SQS has them: rules, checksums, and how they are stored as headers, where clients of other protocols see them.
// PURE.
//
//   String → a text header   Number → the same, with its type noted   Binary → a header with bytes
//   `x-sqs-types` notes the types that a header does not tell: Number, and types with a label such as `String.url`; and which headers `x-…` are
//   attributes, as brokers and AMQP clients add others
//   `x-sqs-attributes` has the attributes whose names are headers with a meaning to brokers, such as `x-delay`: as headers they would act
//
// Names come from users and may be any, `__proto__` and `constructor` included: no object with a prototype is asked for them.

import { createHash } from 'node:crypto';
import type { Arguments, ArgumentValue } from '../../../cluster/index.ts';
import { wishHeaders } from '../../message/extras.ts';
import { invalid } from './errors.ts';
import type { Input } from './protocol.ts';

export interface MessageAttribute {
  readonly DataType: string;
  readonly StringValue?: string;
  /** Base64. */
  readonly BinaryValue?: string;
}
export type MessageAttributes = { readonly [name: string]: MessageAttribute };

/** Characters that cannot be written as XML. */
export const forbidden = /[^\t\n\r\u0020-\uD7FF\uE000-\uFFFD\u{10000}-\u{10FFFF}]/u;
const attributesMax = 10;
const namePattern = /^(?!AWS\.|Amazon\.)[A-Za-z0-9_.-]{1,256}$/i;
const typesHeader = 'x-sqs-types';
const attributesHeader = 'x-sqs-attributes';
/** When SQS took the message, in milliseconds since 1970. */
export const sentHeader = 'x-sqs-sent';
/** Headers that brokers act on, write or hide. */
const brokerHeader =
  /^(CC|BCC|x-(delay|deduplicat.*|group-id|delivery-count|acquired-count|(first-|last-)?death.*|sqs-.*|warren-.*))$/;
const headerNameBytesMax = 255;

export function readMessageAttributes(given: Input): MessageAttributes {
  const names = Object.keys(given);
  if (names.length > attributesMax)
    throw invalid(`Number of message attributes [${names.length}] exceeds the allowed maximum [10].`);
  return Object.fromEntries(names.map((name) => [name, readAttribute(name, given[name])]));
}

/** The errors have the words of the service, by which some tools recognise them. */
export function readAttribute(name: string, given: unknown): MessageAttribute {
  if (!/^[A-Za-z0-9_.-]*$/.test(name))
    throw invalid(
      `The message attribute name '${name}' is invalid. Attribute name can contain A-Z, a-z, 0-9, underscore (_), hyphen (-), and period (.) characters.`,
    );
  const refuse = (reason: string) => invalid(`The message attribute '${name}' ${reason}.`);
  if (!namePattern.test(name))
    throw refuse('must have a name of 1 to 256 characters that does not begin with AWS or Amazon');
  if (typeof given !== 'object' || given === null) throw refuse('must be an object');
  const { DataType, StringValue, BinaryValue } = given as { readonly [field: string]: unknown };
  if (typeof DataType !== 'string' || DataType === '') throw refuse('must contain non-empty message attribute type');
  const [kind = ''] = DataType.split('.');
  if (!['String', 'Number', 'Binary'].includes(kind))
    throw refuse(
      'has an invalid message attribute type, the set of supported type prefixes is Binary, Number, and String',
    );
  const value = kind === 'Binary' ? BinaryValue : StringValue;
  if (typeof value !== 'string' || value === '')
    throw invalid(`Message (user) attribute '${name}' must contain a non-empty value of type '${kind}'.`);
  if (kind === 'Binary') return { DataType, BinaryValue: value };
  if (forbidden.test(value)) throw refuse('contains characters that are not allowed');
  if (kind === 'Number' && !Number.isFinite(Number(value))) throw refuse(`must be a number, not '${value}'`);
  return { DataType, StringValue: value };
}

/** Bytes that count toward the size of a message. */
export const attributeBytes = (attributes: MessageAttributes): number =>
  Object.entries(attributes).reduce(
    (sum, [name, attribute]) => sum + Buffer.byteLength(name) + attribute.DataType.length + bytesIn(attribute).length,
    0,
  );

const bytesIn = ({ StringValue, BinaryValue }: MessageAttribute): Buffer =>
  BinaryValue === undefined ? Buffer.from(StringValue!, 'utf8') : Buffer.from(BinaryValue, 'base64');

export const md5 = (data: string | Buffer): string => createHash('md5').update(data).digest('hex');

/** SDKs compute the same sum, and refuse an answer with another one. */
export function attributesMd5(attributes: MessageAttributes): string {
  const pieces: Buffer[] = [];
  const add = (bytes: Buffer) => {
    const length = Buffer.alloc(4);
    length.writeUInt32BE(bytes.length);
    pieces.push(length, bytes);
  };
  for (const name of Object.keys(attributes).sort()) {
    const attribute = attributes[name]!;
    add(Buffer.from(name));
    add(Buffer.from(attribute.DataType));
    pieces.push(Buffer.of(attribute.BinaryValue === undefined ? 1 : 2));
    add(bytesIn(attribute));
  }
  return md5(Buffer.concat(pieces));
}

export function toHeaders(attributes: MessageAttributes): Arguments {
  const headers: [string, ArgumentValue][] = [];
  const types: [string, string][] = [];
  const apart: [string, MessageAttribute][] = [];
  for (const [name, attribute] of Object.entries(attributes)) {
    const { DataType, StringValue, BinaryValue } = attribute;
    if (brokerHeader.test(name) || wishHeaders.includes(name) || name.length > headerNameBytesMax)
      apart.push([name, attribute]);
    else {
      headers.push([name, BinaryValue === undefined ? StringValue! : { bytes: BinaryValue }]);
      const isTold = (DataType === 'String' || DataType === 'Binary') && !name.startsWith('x-');
      if (!isTold) types.push([name, DataType]);
    }
  }
  if (types.length > 0) headers.push([typesHeader, JSON.stringify(Object.fromEntries(types))]);
  if (apart.length > 0) headers.push([attributesHeader, JSON.stringify(Object.fromEntries(apart))]);
  return Object.fromEntries(headers);
}

/** The headers of any message as attributes; those of brokers, and those of types that SQS does not have, are left out. */
export function fromHeaders(headers: Arguments): MessageAttributes {
  const types = new Map(Object.entries(objectIn(headers[typesHeader])));
  const attributes: [string, MessageAttribute][] = [];
  for (const [name, value] of Object.entries(headers)) {
    if (brokerHeader.test(name) || (name.startsWith('x-') && !types.has(name)) || !namePattern.test(name)) continue;
    const attribute = attributeOf(value, types.get(name));
    if (attribute !== null) attributes.push([name, attribute]);
  }
  for (const entry of Object.entries(objectIn(headers[attributesHeader])))
    if (isAttribute(entry)) attributes.push(entry);
  return Object.fromEntries(attributes.slice(0, attributesMax));
}

/** False for what an AMQP client may have put into the header. */
function isAttribute(entry: [string, unknown]): entry is [string, MessageAttribute] {
  const { DataType, StringValue, BinaryValue } = Object(entry[1]) as { readonly [field: string]: unknown };
  const values = [StringValue, BinaryValue].filter((value) => value !== undefined);
  return typeof DataType === 'string' && values.length === 1 && typeof values[0] === 'string';
}

/** `type`: as noted. Null: SQS has no such values. */
function attributeOf(value: ArgumentValue, type: unknown): MessageAttribute | null {
  const noted = typeof type === 'string' ? type : null;
  if (typeof value === 'string') return value === '' ? null : { DataType: noted ?? 'String', StringValue: value };
  if (typeof value === 'number') return { DataType: 'Number', StringValue: `${value}` };
  if (typeof value !== 'object' || value === null) return null;
  if ('bytes' in value) return value.bytes === '' ? null : { DataType: noted ?? 'Binary', BinaryValue: value.bytes };
  if ('double' in value) return { DataType: 'Number', StringValue: `${value.double}` };
  return 'int64' in value ? { DataType: 'Number', StringValue: value.int64 } : null;
}

/** An object in a header's JSON; {} if there is none. */
function objectIn(value: ArgumentValue | undefined): object {
  if (typeof value !== 'string') return {};
  try {
    return Object(JSON.parse(value));
  } catch {
    return {};
  }
}

/** Returns the wanted attributes: by name, by a prefix with `.*`, or all. */
export function wantedOf(attributes: MessageAttributes, names: readonly string[]): MessageAttributes {
  const isWanted = (name: string) =>
    names.some(
      (wanted) =>
        wanted === 'All' ||
        wanted === '.*' ||
        wanted === '*' ||
        wanted === name ||
        (wanted.endsWith('.*') && name.startsWith(wanted.slice(0, -2))),
    );
  return Object.fromEntries(Object.entries(attributes).filter(([name]) => isWanted(name)));
}
