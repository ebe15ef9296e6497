// How a message of AMQP 1.0 looks to the broker and to other protocols, as in RabbitMQ. The manual has the table. PURE.

import { encodeProperties, type MessageProperties } from '../fields.ts';
import { queueAt } from './addresses.ts';
import { BodyKind, StoredSections } from './stored.ts';
import { isShort, secondsOf, tableOf, textOrBinary, urnOf } from './tables.ts';
import { type Entry, entriesOf, entryOf, isTyped, itemsOf, map, numberOf, textOf, type Value } from './values.ts';

/** The type of a message whose body is encoded sections. */
export const encodedType = 'amqp-1.0';
export const typeAnnotation = 'x-basic-type';
export const keysAnnotation = 'x-cc';
export const deathsAnnotation = 'x-opt-deaths';
/** The broker must be able to remove these headers, and application properties never change. */
const brokersHeaders = /^(B?CC$|x-warren-(deaths|keys)$)/;

export function propertiesOfSections(stored: Buffer): Buffer {
  const sections = new StoredSections(stored);
  const { durable, priority, ttl, bodyKind, properties } = sections;
  const [messageId, userId, , , replyTo, correlationId, contentType, contentEncoding, , created, groupId] = properties;
  const headers = headersOf(sections);
  const type = bodyKind === BodyKind.encoded ? encodedType : shortOf(headers.get(typeAnnotation));
  headers.delete(typeAnnotation);
  const idOf = (id: Value | undefined, header: string) => {
    const text = textOfId(id);
    if (text === undefined && id != null) headers.set(header, id);
    return text;
  };
  const address = textOf(replyTo);
  const fields = {
    contentType: shortOf(contentType),
    contentEncoding: shortOf(contentEncoding),
    deliveryMode: durable ? 2 : 1,
    priority: priority < 0 ? undefined : priority,
    correlationId: idOf(correlationId, 'x-correlation-id'),
    replyTo: address && shortOf(queueAt(address) ?? address),
    expiration: ttl < 0 ? undefined : `${ttl}`,
    messageId: idOf(messageId, 'x-message-id'),
    timestamp: isTyped(created) && created.type === 'timestamp' ? secondsOf(created.value) : undefined,
    type,
    userId: Buffer.isBuffer(userId) && userId.length > 0 ? shortOf(textOrBinary(userId)) : undefined,
    appId: shortOf(groupId),
  };
  return encodeProperties(fields as MessageProperties, headers.size === 0 ? undefined : tableOf(headers));
}

/** An annotation hides an application property of the same name. */
function headersOf({ applicationProperties, annotations }: StoredSections): Map<string, Value> {
  const headers = new Map<string, Value>();
  for (const [key, value] of applicationProperties) {
    const name = textOf(key);
    if (name !== undefined && !brokersHeaders.test(name)) headers.set(name, value);
  }
  for (const [key, value] of annotations) {
    const name = textOf(key);
    if (name === keysAnnotation) headers.set('CC', value);
    else if (name === deathsAnnotation) headers.set('x-death', deathsIn(value).map(deathTable));
    else if (name?.startsWith('x-')) headers.set(name, value);
  }
  return headers;
}

/** Skips items without these fields, which would grow a hundredfold. */
export const deathsIn = (value: Value): (readonly Entry[])[] =>
  (itemsOf(value) ?? [])
    .map((item) => entriesOf(item) ?? [])
    .filter((table) => ['queue', 'reason', 'count'].every((name) => entryOf(table, name) !== undefined));

function deathTable(death: readonly Entry[]): Value {
  const renamed = ([key, value]: Entry): Entry[] => {
    const name = textOf(key);
    if (name === 'ttl') return [['original-expiration', `${numberOf(value)}`]];
    return name === 'last-time' ? [] : [[name === 'first-time' ? 'time' : key, value]];
  };
  return map(death.flatMap(renamed));
}

function shortOf(value: Value | undefined): string | undefined {
  const text = textOf(value);
  return text !== undefined && isShort(text) ? text : undefined;
}

function textOfId(id: Value | undefined): string | undefined {
  if (isTyped(id) && id.type === 'uuid') return urnOf(id.value);
  return isTyped(id) && numberOf(id) !== undefined ? `${id.value}` : shortOf(id);
}
