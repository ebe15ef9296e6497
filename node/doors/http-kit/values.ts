// Converts between JSON and the broker's values: names, bytes, patterns and tables of arguments. Pure.

import { type Arguments, type ArgumentValue, compilePattern, createPattern } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { patternSize, patternSizeProblem } from '../../base/pattern-size.ts';
import { isList, tableDepthMax } from '../../message/table.ts';
import { writtenInteger } from './exact-json.ts';

const shortStringBytesMax = 255;

export const badRequest = (detail: string): BrokerError => new BrokerError('precondition-failed', detail);

/** Refuses a value that other brokers accept and Warren does not support. An import can skip it on request. */
export class Unsupported extends BrokerError {
  constructor(detail: string) {
    super('precondition-failed', detail);
  }
}

export function throwIfAny(problem: BrokerError | null): void {
  if (problem !== null) throw problem;
}

/** An object in a request or an answer. */
export type Description = { readonly [name: string]: unknown };

export const isObject = (value: unknown): value is Description =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** PHP writes an empty object as an empty list. */
export const isNothing = (value: unknown): boolean =>
  value === undefined || value === null || (Array.isArray(value) && value.length === 0);

/** Converts any value of a request to text. A template throws for an object that has a field `toString`. */
export const asText = (value: unknown): string => (typeof value === 'object' ? JSON.stringify(value) : `${value}`);

/** Converts any value of a request to a number; NaN for objects and lists. */
export const asNumber = (value: unknown): number =>
  typeof value === 'object' && value !== null ? Number.NaN : Number(value);

/** Replaces lone surrogates, as encoding in UTF-8 does. JSON can have them, but no path and no other protocol can name them. */
export const wellFormed = (text: string): string => text.replace(/\p{Surrogate}/gu, '\ufffd');

/** Percent-encodes a stored name. Earlier releases have stored names with lone surrogates. */
export const encodeName = (name: string): string => encodeURIComponent(wellFormed(name));

/** AMQP encodes the length of names and routing keys in one byte. */
export const shortTextProblem = (text: string): string | null =>
  Buffer.byteLength(text) > shortStringBytesMax ? `is longer than ${shortStringBytesMax} bytes` : null;

export function shortText(value: unknown, what: string): string {
  const problem = typeof value === 'string' ? shortTextProblem(value) : 'must be a string';
  if (problem !== null) throw badRequest(`${what} ${problem}`);
  return wellFormed(value as string);
}

/** Reads bytes that a request gives as base64, with or without padding and line breaks. Node.js alone would skip what is no base64. */
export function readBase64(value: unknown, what: string): Buffer {
  const text = typeof value === 'string' ? withoutSpace(value).replace(/={1,2}$/, '') : null;
  const bytes = Buffer.from(text ?? '', 'base64');
  if (text === null || text.length % 4 === 1 || bytes.length !== Math.floor((text.length * 3) / 4))
    throw badRequest(`${what} is not valid base64`);
  return bytes;
}

/** `replace` would take seconds for millions of spaces. */
function withoutSpace(text: string): string {
  if (!/[\r\n\t ]/.test(text)) return text;
  const bytes = Buffer.from(text);
  let length = 0;
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at]!;
    if (byte !== 0x20 && byte !== 0x0a && byte !== 0x0d && byte !== 0x09) bytes[length++] = byte;
  }
  return bytes.toString('utf8', 0, length);
}

export interface PatternLimits {
  /** Largest `patternSize` of a pattern. */
  readonly patternSizeMax: number;
}

/** Larger patterns stay out of the cache until they are used: a refused import could fill it with gigabytes. */
const cachedSizeMax = 200;

/** Reads a valid pattern. */
export function patternText(value: string, what: string, { patternSizeMax }: PatternLimits): string {
  const compile = patternSize(value) > cachedSizeMax ? compilePattern : createPattern;
  const pattern = patternSizeProblem([value], patternSizeMax, 'http.pattern.size.max') ?? compile(value);
  if (typeof pattern === 'string') throw new Unsupported(`${what}: ${pattern}`);
  return value;
}

/** `what` names the table in errors. An omitted table is empty. */
export function readArguments(value: unknown, what: string, depth = 1): Arguments {
  if (isNothing(value)) return {};
  if (!isObject(value)) throw badRequest(`${what} must be an object`);
  const table: Record<string, ArgumentValue> = Object.create(null);
  for (const name of Object.keys(value))
    table[shortText(name, `a name in ${what}`)] = argumentAt(value, name, `${what}.${name}`, depth + 1);
  return table;
}

function argumentAt(holder: object, key: string | number, what: string, depth: number): ArgumentValue {
  const value: unknown = Reflect.get(holder, key);
  if (depth > tableDepthMax) throw badRequest(`${what} is nested too deeply`);
  if (Array.isArray(value)) return value.map((_, i) => argumentAt(value, i, `${what}[${i}]`, depth + 1));
  if (Number.isInteger(value) && !Number.isSafeInteger(value))
    return largeInteger(value as number, writtenInteger(holder, key), what);
  return isObject(value) ? { table: readArguments(value, what, depth) } : (value as ArgumentValue);
}

const int64Max = 2n ** 63n - 1n;

/** Reads an integer beyond 2^53. `value` is the nearest double, and `written` the integer in the request. */
function largeInteger(value: number, written: bigint | undefined, what: string): ArgumentValue {
  if (written !== undefined && BigInt.asIntN(64, written) === written) return { int64: `${written}` };
  if (written !== undefined && written !== BigInt(value) && `${written}` !== `${value}`)
    throw badRequest(`${what} does not fit a signed 64-bit integer: send ${written} as a string`);
  // A JavaScript client writes the largest 64-bit integer as the nearest double, which is greater by one.
  if (Math.abs(value) > Number(int64Max)) return value;
  const exact = BigInt(value);
  return { int64: `${exact > int64Max ? int64Max : exact}` };
}

/**
 * Converts to JSON, which cannot distinguish all types. A field without a value is "undefined", as in RabbitMQ, which refuses definitions with null.
 * Large integers are texts where people and programs read them, and numbers in definitions, where RabbitMQ needs these.
 */
export function argumentsAsJson(table: Arguments, use: 'shown' | 'defined' = 'defined'): Description {
  return Object.fromEntries(Object.entries(table).map(([name, value]) => [name, asJson(value, use)]));
}

function asJson(value: ArgumentValue, use: 'shown' | 'defined'): unknown {
  if (value === null) return 'undefined';
  if (typeof value !== 'object') return value;
  if (isList(value)) return value.map((item) => asJson(item, use));
  if ('table' in value) return argumentsAsJson(value.table, use);
  if ('int64' in value) return use === 'defined' ? Number(value.int64) : value.int64;
  if ('double' in value) return value.double;
  if ('timestamp' in value) return value.timestamp;
  if ('decimal' in value) return value.decimal[1] / 10 ** value.decimal[0];
  return Buffer.from(value.bytes, 'base64').toString('latin1');
}

/** Arguments of definitions, with the fields that have no value (see `argumentsAsJson`). */
export const restoredArguments = (given: Arguments): Arguments =>
  Object.fromEntries(Object.entries(given).map(([name, value]) => [name, restoredValue(value)]));

function restoredValue(value: ArgumentValue): ArgumentValue {
  if (value === 'undefined') return null;
  if (typeof value !== 'object' || value === null) return value;
  if (isList(value)) return value.map(restoredValue);
  return 'table' in value ? { table: restoredArguments(value.table) } : value;
}
