// The headers of SEND as the properties of a message, and those as the headers of MESSAGE. PURE, without state.
//
// A header that does not fit its property, such as a `timestamp` in words, stays a header. So subscribers by STOMP get it as it was sent.

import { isUtf8 } from 'node:buffer';
import { BrokerError } from '../../base/errors.ts';
import type { ArgumentValue } from '../../broker/api.ts';
import { delayHeader, repeatHeader } from '../../message/extras.ts';
import { type MessageProperties, propertyKinds } from '../../message/fields.ts';
import { type BodyType, expiryTimeOf, jmsGroupHeader, stompBodyType, stompMarks } from '../../message/jms.ts';
import { expirationMillisecondsMax } from '../../message/properties.ts';
import { replyToText } from './destinations.ts';
import { type Frame, type Headers, malformed, quoted } from './frames.ts';
import { flagOf, integerIn, integerOf, invalid, isShort, nameBytesMax, shortIn } from './headers.ts';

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
  ...['destination', 'receipt', 'transaction', 'content-length', 'destination-type', 'amq-msg-type'],
  ...['subscription', 'ack', 'redelivered'],
]);

/** The delivery times of ActiveMQ Classic and Artemis, in milliseconds since 1970. */
const timeHeaders = ['AMQ_SCHEDULED_TIME', '_AMQ_SCHED_DELIVERY'];

/** The headers that `propertiesOf` compares with the clock. */
export const hasTimes = (headers: Headers): boolean =>
  headers.has('expires') || timeHeaders.some((name) => headers.has(name));

/** As in ActiveMQ, a frame without `content-length` is a text. A JMS client could not read a text that is not UTF-8. */
export function bodyTypeOf({ headers, body }: Frame): BodyType {
  const stated = headers.get('amq-msg-type');
  if (stated !== undefined && stated !== 'text' && stated !== 'bytes')
    throw invalid('amq-msg-type', stated, 'must be text or bytes');
  const transformation = headers.get('transformation');
  if (transformation !== undefined && /^jms-(map|object)-/.test(transformation))
    throw invalid(
      'transformation',
      transformation,
      'Warren does not convert bodies: remove the header, and parse the text in the JMS consumer',
    );
  const isText = stated === undefined ? !headers.has('content-length') : stated === 'text';
  return isText && isUtf8(body) ? 'text' : 'bytes';
}

/** `now`: milliseconds since 1970. */
export function propertiesOf(given: Headers, bodyType: BodyType, now: number): MessageProperties {
  const headers = new Map(given);
  if (!headers.has('amqp-message-id') && headers.has('message-id'))
    headers.set('amqp-message-id', headers.get('message-id')!);
  headers.delete('message-id');
  // Artemis shows the group under this name, and so its clients may send it.
  if (headers.has('_AMQ_GROUP_ID') && !headers.has(jmsGroupHeader))
    headers.set(jmsGroupHeader, headers.get('_AMQ_GROUP_ID')!);
  const duplicateId = shortIn(headers, '_AMQ_DUPL_ID');
  if (duplicateId && !headers.has(repeatHeader)) headers.set(repeatHeader, duplicateId);
  const expires = expiryTimeOf(headers.get('expires'));
  if (expires !== null && !headers.has('expiration'))
    headers.set('expiration', `${Math.min(Math.max(0, expires - now), expirationMillisecondsMax)}`);
  // The broker acts on these two, so they cannot stay headers.
  for (const name of ['expiration', 'user-id']) shortIn(headers, name);
  const delay = takeDelay(headers, now);
  const properties: Record<string, unknown> = { clusterId: stompMarks[bodyType] };
  const table: Record<string, ArgumentValue> = Object.create(null);
  for (const [name, text] of headers) {
    if (frameHeaders.has(name)) continue;
    if (!isShort(name)) throw malformed(`the name of the header ${quoted(name)} is longer than ${nameBytesMax} bytes`);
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
      throw new BrokerError(
        'not-implemented',
        `the header '${name}' is not supported: a message can be delayed, but not scheduled repeatedly`,
      );
  const [delay, classicTime, artemisTime] = ['AMQ_SCHEDULED_DELAY', ...timeHeaders].map((name) => {
    const value = integerIn(headers, name, 0);
    headers.delete(name);
    return value;
  });
  return delay ?? (classicTime ?? artemisTime ?? 0) - now;
}

/** Leaves out tables, lists and bytes, which STOMP cannot write. */
export function headersOf(properties: MessageProperties): Headers {
  const headers: Headers = new Map();
  for (const [name, property] of propertyNames) {
    const value = properties[property];
    if (value === undefined) continue;
    if (property === 'replyTo') headers.set(name, isAsSent(properties) ? `${value}` : replyToText(`${value}`));
    else headers.set(name, `${property === 'deliveryMode' ? value === 2 : value}`);
  }
  for (const [name, value] of Object.entries(properties.headers ?? {})) {
    // Only the property `user-id` was checked against the publisher's login.
    if (headers.has(name) || frameHeaders.has(name) || ['', 'message-id', 'user-id'].includes(name)) continue;
    // These annotations must stay bytes, and a client that sends the message on would make them texts.
    const text = name.startsWith('x-opt-jms-') ? null : headerText(value);
    if (text !== null) headers.set(name, text);
  }
  return headers;
}

/** The reply address of a STOMP message is shown as it was sent, unless the broker has put the name of a temporary queue there. */
const isAsSent = (properties: MessageProperties): boolean =>
  stompBodyType(properties) !== null && !properties.replyTo!.startsWith('amq.');

function headerText(value: ArgumentValue): string | null {
  if (typeof value !== 'object') return `${value}`;
  if (value === null) return null;
  if ('double' in value) return `${value.double}`;
  if ('timestamp' in value) return `${value.timestamp}`;
  return 'int64' in value ? value.int64 : null;
}
