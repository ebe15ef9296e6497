// Reads the values of headers. Throws an error that names the header. PURE, without state.

import type { BrokerError } from '../../base/errors.ts';
import { type Frame, type Headers, malformed, quoted } from './frames.ts';

/** The longest name of a queue, routing key, property or header. */
export const nameBytesMax = 255;

export const isShort = (text: string): boolean =>
  3 * text.length <= nameBytesMax || Buffer.byteLength(text) <= nameBytesMax;

/** `rule`: what the value must be. */
export const invalid = (name: string, value: string, rule: string): BrokerError =>
  malformed(`the header ${quoted(name)} is ${quoted(value)}, but ${rule}`);

export function required({ command, headers }: Frame, name: string): string {
  const value = headers.get(name);
  if (value === undefined) throw malformed(`${command} needs the header '${name}'`);
  return value;
}

/** For a value that names something. */
export function shortIn(headers: Headers, name: string): string | undefined {
  const value = headers.get(name);
  if (value === undefined || isShort(value)) return value;
  throw invalid(name, value, `cannot be longer than ${nameBytesMax} bytes`);
}

/** Python's clients write `True`. */
export function flagOf(value: string | undefined): boolean | undefined {
  const word = value?.trim().toLowerCase();
  return word === 'true' ? true : word === 'false' ? false : undefined;
}

export function flagIn(headers: Headers, name: string): boolean | undefined {
  const value = headers.get(name);
  const flag = flagOf(value);
  if (value === undefined || flag !== undefined) return flag;
  throw invalid(name, value, 'must be true or false');
}

export const integerOf = (value: string | undefined): number | undefined =>
  value !== undefined && /^ *-?\d{1,15} *$/.test(value) ? Number(value) : undefined;

export function integerIn(headers: Headers, name: string, least = Number.NEGATIVE_INFINITY): number | undefined {
  const value = headers.get(name);
  const number = integerOf(value);
  if (value === undefined || (number !== undefined && number >= least)) return number;
  throw invalid(name, value, `must be a whole number${Number.isFinite(least) ? ` of at least ${least}` : ''}`);
}
