// Values of arguments: what each kind of argument allows, in RabbitMQ's error texts, which clients parse. PURE.

import { type ArgumentValue, parseMaxAge } from '../../../cluster/index.ts';

/** Returns the problem of a value, or null. */
export type ValueCheck = (value: ArgumentValue) => string | null;

/** What an argument allows. */
export interface ValueRule {
  readonly check: ValueCheck;
  /** What the argument allows, in words, for the errors of policies. */
  readonly allowed: string;
}

const priorityMax = 255;

/** The type of a value, as an Erlang broker names it. */
export function typeOf(value: ArgumentValue): string {
  if (value === null) return 'void';
  if (typeof value === 'boolean') return 'bool';
  if (typeof value === 'string') return 'longstr';
  if (typeof value === 'number') return Number.isInteger(value) ? 'signedint' : 'double';
  if ('double' in value) return 'double';
  if ('table' in value) return 'table';
  if ('bytes' in value) return 'binary';
  if ('timestamp' in value) return 'timestamp';
  if ('decimal' in value) return 'decimal';
  return 'int64' in value ? 'long' : 'array';
}

/** A value as shown in error texts. */
export function textOf(value: ArgumentValue): string {
  if (value === null) return 'undefined';
  if (typeof value !== 'object') return `${value}`;
  if ('double' in value) return value.double.toFixed(1);
  return 'int64' in value ? value.int64 : JSON.stringify(value);
}

const unacceptable = (value: ArgumentValue): string => `{unacceptable_type,${typeOf(value)}}`;

const isInt64 = (value: ArgumentValue): value is { readonly int64: string } =>
  typeof value === 'object' && value !== null && 'int64' in value;

export function checkInteger(value: ArgumentValue): string | null {
  return Number.isInteger(value) || isInt64(value) ? null : `"expected integer, got ${typeOf(value)}"`;
}

/** Accepts integers from 0 on. A 64-bit integer beyond the precision of a number means no limit. */
export function checkCount(value: ArgumentValue): string | null {
  const isNegative = isInt64(value) ? value.int64.startsWith('-') : (value as number) < 0;
  return checkInteger(value) ?? (isNegative ? `{value_negative,${textOf(value)}}` : null);
}

const checkSize: ValueCheck = (value) => checkCount(value) ?? (value === 0 ? '{value_zero,0}' : null);

/** RabbitMQ refuses more than ten years. Warren accepts every time that is a number. */
const checkTime: ValueCheck = (value) =>
  checkCount(value) ?? (isInt64(value) ? `{value_too_large,${value.int64}}` : null);

const checkPriorities: ValueCheck = (value) =>
  checkCount(value) ??
  (isInt64(value) || (value as number) > priorityMax ? `{max_value_exceeded,${textOf(value)}}` : null);

const fromZero = 'a non-negative integer';
const fromOne = 'a positive integer';

export const integer: ValueRule = { check: checkInteger, allowed: 'an integer' };
export const count: ValueRule = { check: checkCount, allowed: fromZero };
export const size: ValueRule = { check: checkSize, allowed: fromOne };
/** A time in milliseconds. */
export const time: ValueRule = { check: checkTime, allowed: fromZero };
export const positiveTime: ValueRule = { check: (value) => checkSize(value) ?? checkTime(value), allowed: fromOne };
export const priorities: ValueRule = { check: checkPriorities, allowed: `an integer from 0 to ${priorityMax}` };
export const text: ValueRule = {
  check: (value) => (typeof value === 'string' ? null : unacceptable(value)),
  allowed: 'text',
};
export const flag: ValueRule = {
  check: (value) => (typeof value === 'boolean' ? null : unacceptable(value)),
  allowed: 'true or false',
};

/** A time with its unit, such as `7D`. */
export const age: ValueRule = {
  check: (value) => {
    if (typeof value !== 'string') return unacceptable(value);
    return (parseMaxAge(value) ?? 0) > 0 ? null : 'invalid_max_age';
  },
  allowed: 'a number followed by a unit (Y, M, D, h, m or s), such as 7D',
};

/** Returns the rule for a text out of `values`. `error`: the error for another text. */
export function oneOf(values: readonly string[], error: (value: string) => string): ValueRule {
  const check: ValueCheck = (value) => {
    if (typeof value !== 'string') return unacceptable(value);
    return values.includes(value) ? null : error(value);
  };
  return { check, allowed: `one of ${values.join(', ')}` };
}
