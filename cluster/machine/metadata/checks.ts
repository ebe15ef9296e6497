// Checks for the fields of metadata commands, shared by all parsers.
//
// The bounds are constants, not options: every replica has to refuse the same commands.
//
// PURE.

import { nodeNumberMax } from '../groups.ts';
import { machineVersionMax } from '../versions.ts';
import { shareEmpty } from './arguments.ts';
import type { Arguments, ArgumentValue } from './topology-types.ts';

/** Bytes of a name or routing key: what an AMQP short string can hold. */
export const nameBytesMax = 255;
/** How deep tables and arrays may be nested. */
const argumentsDepthMax = 32;

export type Fields = { readonly [name: string]: unknown };

/** Returns the table itself, not a copy: `JSON.parse` created it for this command alone. */
export function parseArguments(value: unknown): Arguments | null {
  if (!isArguments(value, 1)) return null;
  return shareEmpty(value);
}

function isArguments(value: unknown, depth: number): value is Arguments {
  if (!isObject(value) || depth > argumentsDepthMax) return false;
  return Object.keys(value).every((name) => isName(name) && isArgumentValue(value[name], depth));
}

function isArgumentValue(value: unknown, depth: number): value is ArgumentValue {
  if (value === null || typeof value === 'boolean' || typeof value === 'string') return true;
  // `JSON.parse` reads 1e999 as Infinity.
  if (typeof value === 'number') return Number.isFinite(value);
  if (Array.isArray(value))
    return depth < argumentsDepthMax && value.every((element) => isArgumentValue(element, depth + 1));
  if (!isObject(value)) return false;
  const names = Object.keys(value);
  if (names.length !== 1) return false;
  switch (names[0]) {
    case 'int64':
      return typeof value.int64 === 'string' && /^-?\d{1,20}$/.test(value.int64);
    case 'bytes':
      return typeof value.bytes === 'string';
    case 'timestamp':
      return isNumber(value.timestamp);
    case 'decimal':
      return Array.isArray(value.decimal) && value.decimal.length === 2 && value.decimal.every(isNumber);
    case 'table':
      return isArguments(value.table, depth + 1);
    default:
      return false;
  }
}

export function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function isNumber(value: unknown): value is number {
  return typeof value === 'number' && Number.isFinite(value);
}

/** A whole number in [0, 2^53). */
export function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

/** A node number or uid: fits 32 bits. */
export function isNode(value: unknown): value is number {
  return isCount(value) && value <= 0xffff_ffff;
}

export function isNodes(value: unknown): value is number[] {
  return Array.isArray(value) && value.length >= 1 && value.length <= nodeNumberMax && value.every(isNode);
}

export function isVersion(value: unknown): value is number {
  return isCount(value) && value >= 1 && value <= machineVersionMax;
}

export function isName(value: unknown): value is string {
  // A string of n UTF-16 units has n to 3n bytes, so most names need no exact count.
  if (typeof value !== 'string' || value.length > nameBytesMax) return false;
  return value.length * 3 <= nameBytesMax || Buffer.byteLength(value, 'utf8') <= nameBytesMax;
}

export function isFullName(value: unknown): value is string {
  return isName(value) && value !== '';
}

export const isListOf = (value: unknown, isItem: (item: unknown) => boolean): value is readonly unknown[] =>
  Array.isArray(value) && value.every(isItem);

/** Null if the text is no object in JSON. */
export function parseObject(json: string): Fields | null {
  try {
    const value: unknown = JSON.parse(json);
    return isObject(value) ? value : null;
  } catch {
    return null;
  }
}
