// The headers of SEND as the properties of a message, and those as the headers of MESSAGE. PURE, without state.
//
// A header that does not fit its property, such as a `timestamp` in words, stays a header. So subscribers by STOMP get it as it was sent.

import { BrokerError } from '../../base/errors.ts';
import type { ArgumentValue } from '../../broker/api.ts';
import { delayHeader } from '../../message/extras.ts';
import { type MessageProperties, propertyKinds } from '../../message/fields.ts';
import { expirationMillisecondsMax } from '../../message/properties.ts';
import { replyToText } from './destinations.ts';
import { type Headers, malformed, quoted } from './frames.ts';
import { flagOf, integerIn, integerOf, isShort, nameBytesMax, shortIn } from './headers.ts';

const propertyNames = new Map<string, Exclude<keyof MessageProperties, 'headers'>>([
  ['content-type', 'contentType'],
  ['content-encoding', 'contentEncoding'],
  ['persistent', 'deliveryMode'],
  ['priority', 'priority'],
  ['correlation-id', 'correlationId'],
  ['reply-to', 'replyTo'],
  ['expiration', 'expiration'],
  ['amqp-message-id', 'messageId'],
  ['timestamp', 'timestamp'],
  ['type', 'type'],
  ['user-id', 'userId'],
  ['app-id', 'appId'],
]);

/** These headers belong to a frame, and not to its message. A client may send on a MESSAGE with all its headers. */
export const frameHeaders: ReadonlySet<string> = new Set([
  ...['destination', 'receipt', 'transaction', 'content-length'],
  ...['subscription', 'ack', 'redelivered'],
]);

/** The headers that `propertiesOf` compares with the clock. */
export const hasTimes = (headers: Headers): boolean => headers.has('expires') || headers.has('AMQ_SCHEDULED_TIME');

/** An `expires` before 1973 is the application's own header, such as a time in seconds. */
const expiresMin = 1e11;

/** `now`: milliseconds since 1970. */
export function propertiesOf(given: Headers, now: number): MessageProperties {
  const headers = new Map(given);
  if (!headers.has('amqp-message-id') && headers.has('message-id'))
    headers.set('amqp-message-id', headers.get('message-id')!);
  headers.delete('message-id');
  const expires = integerOf(headers.get('expires')) ?? 0;
  if (expires >= expiresMin && !headers.has('expiration'))
    headers.set('expiration', `${Math.min(Math.max(0, expires - now), expirationMillisecondsMax)}`);
  // The broker acts on these two, so they cannot stay headers.
  for (const name of ['expiration', 'user-id']) shortIn(headers, name);
  const delay = takeDelay(headers, now);
  const properties: Record<string, unknown> = {};
  const table: Record<string, ArgumentValue> = Object.create(null);
  for (const [name, text] of headers) {
    if (frameHeaders.has(name)) continue;
    if (!isShort(name)) throw malformed(`the name of the header ${quoted(name)} has over ${nameBytesMax} bytes`);
    const property = propertyNames.get(name);
    const value = property && propertyValue(property, text);
    if (value === undefined) table[name] = text;
    else properties[property!] = value;
  }
  if (delay > 0) table[delayHeader] = delay;
  return Object.keys(table).length === 0 ? properties : { ...properties, headers: table };
}

/** Returns undefined if the text does not fit. */
function propertyValue(property: keyof MessageProperties, text: string): string | number | undefined {
  if (property === 'deliveryMode') {
    const isPersistent = flagOf(text);
    return isPersistent === undefined ? undefined : 1 + Number(isPersistent);
  }
  if (propertyKinds[property] === 'text') return isShort(text) ? text : undefined;
  const number = integerOf(text) ?? -1;
  return number >= 0 && (property === 'timestamp' || number <= 0xff) ? number : undefined;
}

/** Removes the headers of ActiveMQ's scheduler, so that they act once. Returns their delay in milliseconds. */
function takeDelay(headers: Headers, now: number): number {
  for (const name of ['AMQ_SCHEDULED_REPEAT', 'AMQ_SCHEDULED_CRON'])
    if (!['', '0'].includes(headers.get(name) ?? ''))
      throw new BrokerError('not-implemented', `the header '${name}' is not available: a message is delayed only once`);
  const [delay, time] = ['AMQ_SCHEDULED_DELAY', 'AMQ_SCHEDULED_TIME'].map((name) => {
    const value = integerIn(headers, name, 0);
    headers.delete(name);
    return value;
  });
  return delay ?? (time ?? 0) - now;
}

/** Leaves out tables, lists and bytes, which STOMP cannot write. */
export function headersOf(properties: MessageProperties): Headers {
  const headers: Headers = new Map();
  for (const [name, property] of propertyNames) {
    const value = properties[property];
    if (value === undefined) continue;
    if (property === 'replyTo') headers.set(name, replyToText(`${value}`));
    else headers.set(name, `${property === 'deliveryMode' ? value === 2 : value}`);
  }
  for (const [name, value] of Object.entries(properties.headers ?? {})) {
    // Only the property `user-id` was checked against the publisher's login.
    if (headers.has(name) || frameHeaders.has(name) || ['', 'message-id', 'user-id'].includes(name)) continue;
    const text = headerText(value);
    if (text !== null) headers.set(name, text);
  }
  return headers;
}

function headerText(value: ArgumentValue): string | null {
  if (typeof value !== 'object') return `${value}`;
  if (value === null) return null;
  if ('double' in value) return `${value.double}`;
  if ('timestamp' in value) return `${value.timestamp}`;
  return 'int64' in value ? value.int64 : null;
}
