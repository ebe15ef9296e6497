// How a message of another protocol looks to clients of AMQP 1.0, and how the broker's changes of headers reach a message of AMQP 1.0. PURE.

import { destinationTypeOf, destinationTypes, parseAddress } from '../addresses.ts';
import { ByteReader } from '../bytes.ts';
import { wishHeaders } from '../extras.ts';
import { readProperties } from '../fields.ts';
import { asAmqp } from '../foreign.ts';
import { expiryTimeOf, JmsAnnotation, jmsBodyTypes, jmsGroupHeader, millisecondsMin, stompBodyType } from '../jms.ts';
import { PropertyScan } from '../properties.ts';
import { skipValue } from '../table.ts';
import type { StoredMessage } from '../types.ts';
import { addressOfQueue, queuePrefix, topicPrefix } from './addresses.ts';
import { encodeValues } from './encoder.ts';
import { uintMax } from './fields.ts';
import { BodyKind, deliveryAnnotations, isAmqp10, Section, StoredSections, storeParts } from './stored.ts';
import { readField } from './tables.ts';
import { deathsAnnotation, deathsIn, encodedType, keysAnnotation, typeAnnotation } from './to-amqp091.ts';
import {
  array,
  described,
  type Entry,
  entryOf,
  itemsOf,
  map,
  numberOf,
  type Selected,
  symbol,
  symbolMap,
  textOf,
  timestamp,
  typeOf,
  uint,
  ulong,
  type Value,
} from './values.ts';

const empty = Buffer.alloc(0);
const scan = new PropertyScan();
const cachedBytesMax = 1024;

/** Remembers the last result of `make`: the messages of one publisher often have the same properties. */
function cached<T>(make: (properties: Buffer) => T): (stored: Buffer) => T {
  let last: { readonly stored: Buffer; readonly made: T } | null = null;
  return (stored) => {
    if (stored.length > cachedBytesMax) return make(asAmqp(stored));
    if (last === null || !last.stored.equals(stored)) {
      const copy = Buffer.from(stored);
      last = { stored: copy, made: make(asAmqp(copy)) };
    }
    return last.made;
  };
}
const convertedSections = cached((properties) => new StoredSections(convert(properties)));
const readSections = cached(read);

/** Returns the sections of a message of any protocol. Converted ones have no framing, and nobody has checked a body that they call `encoded`. */
export function sectionsOf({
  payload,
  propertiesStart,
  bodyStart,
}: Pick<StoredMessage, 'payload' | 'propertiesStart' | 'bodyStart'>): StoredSections {
  if (isAmqp10(payload, propertiesStart)) return new StoredSections(payload, propertiesStart, bodyStart);
  return convertedSections(payload.subarray(propertiesStart, bodyStart));
}

/**
 * Returns stored properties after a change of their headers, or the removal of their expiration. A message of AMQP 1.0 stays one, with other
 * annotations. Any other becomes one of AMQP 0-9-1.
 */
export function amend(stored: Buffer, change: (properties: Buffer) => Buffer): Buffer {
  const properties = asAmqp(stored);
  const changed = change(properties);
  if (!isAmqp10(stored)) return changed;
  const [before, after] = [fieldsIn(properties), fieldsIn(changed)];
  const expires = scan.expirationStart >= 0;
  const differs = (name: string) => isAnnotation(name) && !before.get(name)?.equals(after.get(name) ?? empty);
  const names = [...before.keys(), ...after.keys()].filter(differs);
  const parts = new StoredSections(stored).partsWithout(new Set([...names, ...names.map(annotationOf)]));
  const added = annotationsOf(valuesOf([...after].filter(([name]) => differs(name))));
  return storeParts({ ...parts, ttl: expires ? parts.ttl : -1, annotations: [...parts.annotations, ...added] });
}

/** Returns what selectors see of `sectionsOf`, without the detour through its encoding. `properties`: stored, of any protocol. */
export const selectedOf = (properties: Buffer): Selected =>
  isAmqp10(properties) ? new StoredSections(properties) : readSections(properties);

function convert(stored: Buffer): Buffer {
  const { properties, applicationProperties, headers, ...header } = read(stored);
  const bare = encodeValues([
    ...(properties.some((value) => value !== null) ? [described(Section.properties, properties)] : []),
    ...(applicationProperties.length > 0 ? [described(Section.applicationProperties, map(applicationProperties))] : []),
  ]);
  return storeParts({ ...header, annotations: annotationsOf(headers), bare, framing: empty, footer: empty });
}

/** Reads properties of AMQP 0-9-1. Those of a STOMP message are mapped to the JMS fields as in ActiveMQ. */
function read(properties: Buffer) {
  const fields = readProperties(properties);
  const { deliveryMode, priority = -1, expiration, type } = fields;
  const headers = valuesOf(fieldsIn(properties));
  // Encoded sections have their own body type.
  const bodyType = type === encodedType ? null : stompBodyType(fields);
  const isStomp = bodyType !== null;
  const takeJmsField = (name: string) => {
    const text = isStomp ? textOf(headers.get(name)) : undefined;
    if (text !== undefined) headers.delete(name);
    return text;
  };
  const [jmsType, jmsCorrelationId, jmsReplyTo, group] = jmsFieldHeaders.map(takeJmsField);
  const simple = [...headers].filter(
    ([name, value]) =>
      (!isAnnotation(name) || (isStomp && isOfApplication(name))) && !['list', 'map'].includes(typeOf(value)),
  );
  if (type !== undefined) headers.set(typeAnnotation, type);
  if (isStomp) headers.set(JmsAnnotation.bodyType, byte(jmsBodyTypes[bodyType]));
  const replyTo = fields.replyTo ?? jmsReplyTo;
  const reply = replyTo === undefined ? null : replyAddressOf(replyTo, isStomp);
  if (reply?.type != null) headers.set(JmsAnnotation.replyToType, byte(destinationTypes.indexOf(reply.type)));
  // A dead letter has lost its expiration, and must not expire in the client either.
  const expiryTime = isStomp && expiration !== undefined ? expiryTimeOf(headers.get('expires')) : null;
  const optional = <T>(value: T | undefined, make: (value: T) => Value) => (value === undefined ? null : make(value));
  const list = [
    optional(fields.messageId, idOf),
    optional(fields.userId, (user) => Buffer.from(user)),
    null,
    isStomp ? (type ?? jmsType ?? null) : null,
    reply?.address ?? null,
    optional(fields.correlationId ?? jmsCorrelationId, idOf),
    optional(fields.contentType, symbol),
    optional(fields.contentEncoding, symbol),
    optional(expiryTime ?? undefined, timestamp),
    optional(fields.timestamp, (time) => timestamp(isStomp && time >= millisecondsMin ? time : time * 1000)),
    group ?? fields.appId ?? null,
  ];
  return {
    durable: deliveryMode === 2,
    priority,
    ttl: expiration === undefined ? -1 : uintOf(Number(expiration)),
    bodyKind: type === encodedType ? BodyKind.encoded : BodyKind.plain,
    properties: list,
    applicationProperties: simple,
    headers,
  };
}

const jmsFieldHeaders = ['JMSType', 'JMSCorrelationID', 'JMSReplyTo', jmsGroupHeader];

/** JMS clients see no annotations. Headers that instruct the broker stay hidden, because a client that forwards the message would repeat their effect. */
const isOfApplication = (header: string): boolean => !header.startsWith('x-opt-') && !wishHeaders.includes(header);

const byte = (value: number): Value => ({ type: 'byte', value });

/** In AMQP 0-9-1 a reply address is the name of a queue. With a prefix, or in a STOMP message, it is a destination. */
function replyAddressOf(replyTo: string, isStomp: boolean) {
  const parsed = parseAddress(replyTo);
  const isName = typeof parsed === 'string' || (parsed.prefix === '' && (!isStomp || replyTo.startsWith('amq.')));
  if (isName) return { address: addressOfQueue(replyTo), type: null };
  const type = parsed.rest.startsWith('/') ? null : destinationTypeOf(parsed);
  if (type !== 'topic') return { address: type === null ? replyTo : queuePrefix + parsed.rest, type };
  // Nothing is decoded after `topic://`, and a leading slash there would begin another prefix.
  return { address: topicPrefix + (parsed.key!.startsWith('/') ? replyTo : parsed.key), type };
}

/** Returns the encoded value of each header. Leaves the result of its scan in `scan`. */
function fieldsIn(properties: Buffer): Map<string, Buffer> {
  const fields = new Map<string, Buffer>();
  if (!scan.scan(properties, 0, properties.length) || scan.headersStart < 0) return fields;
  for (const reader = new ByteReader(properties, scan.headersStart + 4, scan.headersEnd); !reader.isDone;) {
    const [name, start] = [reader.shortString(), reader.at];
    skipValue(reader);
    fields.set(name, properties.subarray(start, reader.at));
  }
  return fields;
}

const valuesOf = (fields: Iterable<[string, Buffer]>): Map<string, Value> =>
  new Map(Array.from(fields, ([name, field]) => [name, readField(new ByteReader(field))]));

const annotationOf = (header: string): string =>
  header === 'CC' ? keysAnnotation : header === 'x-death' ? deathsAnnotation : header;

const isAnnotation = (header: string): boolean => header.startsWith('x-') || header === 'CC';

/** Returns each encoded key with its value. */
function annotationsOf(headers: ReadonlyMap<string, Value>): Buffer[] {
  const annotations = new Map<string, Value>();
  for (const [name, value] of headers)
    if (isAnnotation(name))
      annotations.set(annotationOf(name), name === 'x-death' ? array(deathsIn(value).map(deathOf)) : value);
  for (const name of deliveryAnnotations) annotations.delete(name);
  return Array.from(annotations, ([name, value]) => encodeValues([symbol(name), value]));
}

/** `x-death` keeps only the time of the first death in a queue. */
function deathOf(table: readonly Entry[]): Value {
  const text = (name: string) => textOf(entryOf(table, name)) ?? '';
  const [time = null, expiration] = [entryOf(table, 'time'), text('original-expiration')];
  return symbolMap({
    ...(expiration !== '' && { ttl: uint(uintOf(Number(expiration))) }),
    queue: text('queue'),
    reason: symbol(text('reason')),
    count: ulong(uintOf(numberOf(entryOf(table, 'count')))),
    'first-time': time,
    'last-time': time,
    exchange: text('exchange'),
    'routing-keys': array((itemsOf(entryOf(table, 'routing-keys')) ?? []).filter((key) => typeof key === 'string')),
  });
}

const uintOf = (number = 0): number => Math.min(uintMax, Math.max(0, Math.trunc(number) || 0));

const idOf = (text: string): Value =>
  /^urn:uuid:[\da-f]{8}(-[\da-f]{4}){4}[\da-f]{8}$/.test(text)
    ? { type: 'uuid', value: Buffer.from(text.slice(9).replaceAll('-', ''), 'hex') }
    : text;
