// The headers by which a publisher asks for more than storage: a delay, deduplication, a place in an ordered group. PURE.
//
// A header acts once. A consumer may publish the message again with all its headers, for a retry or for the next queue. So the stored message says
// what has been done:
//
//   x-delay: 5000            → x-delay: -5000, as with RabbitMQ's plugin for delayed messages; a negative delay is none
//   x-deduplication-id: a    → stays, and x-deduplicated: 1 comes with it: the message that is published with both has an id of its own

import type { ArgumentValue } from '../../cluster/index.ts';
import { BrokerError } from '../base/errors.ts';
import { jmsGroupHeader } from './jms.ts';
import { encodedHeader, longField, withHeaders, withMoreHeaders } from './properties.ts';
import type { MessageWishes } from './types.ts';

export const delayHeader = 'x-delay';
export const repeatHeader = 'x-deduplication-id';
export const groupHeader = 'x-group-id';
/** How many publishes the deduplication id has served. */
export const servedHeader = 'x-deduplicated';
const servedOnce = longField(servedHeader, 1);
export const wishHeaders = [delayHeader, repeatHeader, groupHeader, jmsGroupHeader, servedHeader];

/** Returns the value that names the ordered group. ActiveMQ's STOMP clients write `JMSXGroupID`. */
export function groupIn(headers: Readonly<Record<string, ArgumentValue | undefined>>): ArgumentValue | undefined {
  const ofJms = headers[jmsGroupHeader];
  return headers[groupHeader] ?? (typeof ofJms === 'string' ? ofJms : undefined);
}

/** A year. */
export const delayMillisecondsMax = 31_536_000_000;

/** Returns null if the headers ask for nothing. */
export function wishesIn(
  headers: Readonly<Record<string, ArgumentValue | undefined>>,
): MessageWishes | null | BrokerError {
  const asked = readDelay(headers[delayHeader]);
  if (asked instanceof BrokerError) return asked;
  const delay = Math.max(0, asked ?? 0);
  const delayProblem = asked === null ? notNumber(headers[delayHeader]!) : null;
  const repeat = readName(headers[repeatHeader], repeatHeader);
  if (repeat instanceof BrokerError) return repeat;
  const group = readName(groupIn(headers), groupHeader);
  if (group instanceof BrokerError) return group;
  if (delay === 0 && delayProblem === null && repeat === null && group === null) return null;
  return { delay, delayProblem, repeatId: repeat, repeatServed: readServed(headers), group, tellsPlace: false };
}

/** Returns the properties to store: they say which of these wishes the broker has fulfilled. `properties`: valid. */
export function withServed(properties: Buffer, { delay, repeatId, repeatServed }: MessageWishes): Buffer {
  // Most messages with wishes have an id and no delay, and no consumer has had them.
  if (delay === 0 && repeatId !== null && repeatServed === 0) return withMoreHeaders(properties, servedOnce);
  const [names, fields]: [string[], Buffer[]] = [[], []];
  if (delay > 0) {
    names.push(delayHeader);
    fields.push(negated(encodedHeader(properties, delayHeader), delay));
  }
  if (repeatId !== null && repeatServed >= 0) {
    names.push(servedHeader);
    fields.push(longField(servedHeader, repeatServed + 1));
  }
  return names.length === 0 ? properties : withHeaders(properties, names, fields);
}

/** Returns the field for a delay, negated. It keeps its type if that has a sign, since some clients insist on a type. */
function negated(field: Buffer | null, delay: number): Buffer {
  const typeAt = 1 + delayHeader.length;
  const type = field === null ? '' : String.fromCharCode(field[typeAt]!);
  if (type !== 'I' && type !== 's') return longField(delayHeader, -delay);
  const copy = Buffer.from(field!);
  if (type === 'I') copy.writeInt32BE(-delay, typeAt + 1);
  else copy.writeInt16BE(-delay, typeAt + 1);
  return copy;
}

/** The delay in milliseconds, which may be negative; null: not a number. */
function readDelay(value: ArgumentValue | undefined): number | null | BrokerError {
  if (value === undefined || value === null) return 0;
  const delay = numberIn(value);
  if (delay === null || delay <= delayMillisecondsMax) return delay;
  return refused(delayHeader, value, `must be at most one year (${delayMillisecondsMax} milliseconds)`);
}

const notNumber = (value: ArgumentValue): BrokerError =>
  refused(delayHeader, value, 'must be a whole number of milliseconds');

/** 0: the message does not have the header. Other programs may use the name for something else, which counts as 1. */
function readServed(headers: Readonly<Record<string, ArgumentValue | undefined>>): number {
  const served = headers[servedHeader];
  if (served === undefined) return 0;
  return typeof served === 'number' && Number.isSafeInteger(served) && served > 0 ? served : 1;
}

/** Some clients send numbers as doubles or texts. */
function numberIn(value: ArgumentValue): number | null {
  const plain = typeof value === 'object' && value !== null && 'double' in value ? value.double : value;
  const number = typeof plain === 'string' && /^-?\d{1,15}$/.test(plain) ? Number(plain) : plain;
  return typeof number === 'number' && Number.isFinite(number) ? Math.floor(number) : null;
}

function readName(value: ArgumentValue | undefined, header: string): string | null | BrokerError {
  if (value === undefined || value === null || value === '') return null;
  if (typeof value === 'number') return `${value}`;
  return typeof value === 'string' ? value : refused(header, value, 'must be a string');
}

const refused = (header: string, value: ArgumentValue, rule: string): BrokerError =>
  new BrokerError('precondition-failed', `header ${header} is ${JSON.stringify(value)}, but ${rule}`);
