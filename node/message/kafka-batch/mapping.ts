// How records of Kafka's clients look to clients of AMQP and HTTP, and the other way round. The manual has the table. PURE.
//
//   key            header `x-kafka-key`: text, or bytes if it is no UTF-8
//   value          body; without a value: empty, with the header `x-kafka-null: true`
//   headers        headers; those with the name of a property, such as `content-type`, are that property
//   time           property `timestamp`, in seconds, and header `timestamp_in_ms`, as RabbitMQ writes both
//
// Headers that a reader's frames cannot hold are left out, the largest first, and `x-kafka-problem` names them.

import { type Arguments, type ArgumentValue, kafkaBytesOf, keyHeader } from '../../../cluster/index.ts';
import { encodeProperties, type MessageProperties, propertyKinds, readProperties } from '../fields.ts';
import { asAmqp } from '../foreign.ts';
import { bodyOf } from '../stored.ts';
import { cutText, encodeShortString, encodeTable } from '../table.ts';
import type { StoredMessage } from '../types.ts';
import type { KafkaRecord } from './batch.ts';

const nullHeader = 'x-kafka-null';
export const timeHeader = 'timestamp_in_ms';
/** Tells a reader what it does not get of a record. */
export const problemHeader = 'x-kafka-problem';
const ownHeaders: ReadonlySet<string> = new Set([keyHeader, nullHeader, timeHeader]);
const ownBytesMax = 1_024;
/** Bytes of the header with the offset, which a reader gets besides. */
const offsetBytes = 29;
/** Bytes of that header and `problemHeader` together. */
const addedBytesMax = offsetBytes + 280;
const millisecondsMax = Number.MAX_SAFE_INTEGER;
const shortBytesMax = 255;

type TextProperty = {
  [K in keyof typeof propertyKinds]: (typeof propertyKinds)[K] extends 'text' ? K : never;
}[keyof typeof propertyKinds];
/** Properties that only AMQP gives a meaning to. */
const notCarried: readonly string[] = ['expiration', 'userId', 'clusterId', 'replyTo'];
const carried = (Object.keys(propertyKinds) as (keyof typeof propertyKinds)[]).filter(
  (name): name is TextProperty => propertyKinds[name] === 'text' && !notCarried.includes(name),
);
/** `content-type` and the like, by the name of the field. */
const headerOf = new Map(carried.map((name) => [name, name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)]));
const propertyOf = new Map(Array.from(headerOf, ([name, header]) => [header, name]));

/** `queue`: the name of the stream, which stands for the routing key. `bytesMax`: of the properties that the reader can take. */
export function messageOf(
  { time, key, value, headers }: KafkaRecord,
  queue: string,
  bytesMax = Number.POSITIVE_INFINITY,
): StoredMessage {
  // Without a prototype, so that `__proto__` is a name like any other.
  const table: Record<string, ArgumentValue> = Object.create(null);
  const properties: Record<string, string> = {};
  // A longer value is left out whatever it is, so its rest needs no conversion.
  const shown = (bytes: Buffer) => textOf(bytes.length > bytesMax ? bytes.subarray(0, bytesMax + 1) : bytes);
  for (const [name, bytes] of headers) {
    const text = bytes === null ? null : shown(bytes);
    const property = propertyOf.get(name);
    if (property !== undefined && typeof text === 'string' && bytes!.length <= shortBytesMax)
      properties[property] = text;
    else table[name] = text;
  }
  if (key !== null) table[keyHeader] = shown(key);
  if (value === null) table[nullHeader] = true;
  const hasTime = typeof time === 'number' && time >= 0;
  if (time >= 0) table[timeHeader] = hasTime ? time : { int64: `${time}` };
  const given: MessageProperties = {
    ...properties,
    ...(Object.keys(table).length === 0 ? {} : { headers: table }),
    ...(hasTime ? { timestamp: Math.floor(time / 1000) } : {}),
    deliveryMode: 2,
  };
  const head = Buffer.concat([noExchange, encodeShortString(queue)]);
  let encoded = encodeProperties(given);
  if (encoded.length + offsetBytes > bytesMax)
    encoded = encodeProperties({ ...given, headers: withoutLargest(table, encoded.length + addedBytesMax - bytesMax) });
  const body = value ?? nothing;
  const payload = Buffer.concat([head, encoded, body]);
  const bodyStart = head.length + encoded.length;
  const propertiesStart = head.length;
  return { payload, keyStart: 0, propertiesStart, bodyStart, bodyEnd: payload.length, before: [] };
}
const noExchange = encodeShortString('');
const nothing = Buffer.alloc(0);

/** Leaves out headers until `excess` bytes are saved. */
function withoutLargest(table: Arguments, excess: number): Arguments {
  const fields = Object.entries(table).map((field) => ({
    field,
    bytes: encodeTable({ [field[0]]: field[1] }).length - 4,
  }));
  // Among small headers, the producer's go before those with the record's key and time.
  const rankOf = ({ field: [name], bytes }: (typeof fields)[number]) =>
    ownHeaders.has(name) && bytes <= ownBytesMax ? 0 : bytes;
  fields.sort((a, b) => rankOf(b) - rankOf(a));
  let omitted = 0;
  for (let saved = 0; saved < excess && omitted < fields.length; omitted++) saved += fields[omitted]!.bytes;
  const names = fields.slice(0, omitted).map(({ field: [name] }) => name);
  const problem = `${cutText(`headers omitted because they exceed frame_max: ${names.join(', ')}`, shortBytesMax)}`;
  return Object.fromEntries([...fields.slice(omitted).map(({ field }) => field), [problemHeader, problem]]);
}

/** `storedAt`: the time of a message that has none itself. */
export function recordOf(message: StoredMessage, storedAt: number): KafkaRecord {
  const { payload, propertiesStart, bodyStart } = message;
  const {
    headers: table = {},
    timestamp,
    ...others
  } = readProperties(asAmqp(payload.subarray(propertiesStart, bodyStart)));
  const { [keyHeader]: key, [nullHeader]: isNull, [timeHeader]: exactTime, ...further } = table;
  const headers: [string, Buffer | null][] = [];
  for (const [name, header] of headerOf) {
    const text = others[name];
    if (text !== undefined) headers.push([header, Buffer.from(text)]);
  }
  for (const [name, value] of Object.entries(further as Arguments)) headers.push([name, kafkaBytesOf(value)]);
  const time = timestamp === undefined ? storedAt : millisecondsOf(timestamp);
  return {
    time: typeof exactTime === 'number' && Number.isSafeInteger(exactTime) ? exactTime : time,
    key: key === undefined ? null : kafkaBytesOf(key),
    value: isNull === true ? null : bodyOf(message),
    headers,
  };
}

/**
 * Converts a timestamp of AMQP, which has seconds. Many programs send milliseconds, microseconds or nanoseconds: a value counts as one of these if that
 * gives a time between 2001 and 2103. As seconds it would lie beyond the year 30,000.
 */
export function millisecondsOf(timestamp: number): number {
  const meant = [timestamp, timestamp / 1e3, timestamp / 1e6].find((time) => time >= 1e12 && time < 4.2e12);
  return Math.min(Math.floor(meant ?? timestamp * 1000), millisecondsMax);
}

function textOf(bytes: Buffer): ArgumentValue {
  const text = bytes.toString('utf8');
  return text.includes('\ufffd') && !Buffer.from(text).equals(bytes) ? { bytes: bytes.toString('base64') } : text;
}
