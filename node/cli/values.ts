// Values in flags: NAME=VALUE, where a value may be JSON; ages and sizes for the limits of streams.

import { agesAllowed, maxAgeOf, readAge, readSize, sizesAllowed } from '../base/quantities.ts';
import { CommandError, usageError } from './errors.ts';
import type { Printer } from './printer.ts';

/** `orders=5` is a number, `x=true` a truth value, `x="5"` and anything that is no JSON is text. */
export function readPairs(flag: string, pairs: readonly string[]): Record<string, unknown> {
  const values: Record<string, unknown> = Object.create(null);
  for (const pair of pairs) {
    const equals = pair.indexOf('=');
    const [name, value] = [pair.slice(0, equals), pair.slice(equals + 1)];
    if (equals < 0 || name.trim() === '') throw usageError(`--${flag} "${pair}": must be NAME=VALUE`);
    // In "x-message-ttl = 60000" the spaces belong to neither.
    values[name.trim()] = jsonOrText(/\s$/.test(name) ? value.trim() : value);
  }
  return values;
}

/** Returns the value of a flag as the argument `x-max-age` takes it. */
export function readMaxAge(flag: string, text: string): string {
  if (/^[1-9]\d*[YMDhms]$/.test(text)) return text;
  const age = readAge(text);
  const argument = typeof age === 'number' ? maxAgeOf(text, age) : null;
  if (argument !== null) return argument;
  const problem =
    typeof age === 'number' ? 'expected a whole number of seconds, at least 1' : (age ?? `expected ${agesAllowed}`);
  throw new CommandError(`invalid --${flag} '${text}': ${problem}`);
}

export function readBytes(flag: string, text: string): number {
  // People write the largest number of 64 bits for "no limit".
  const bytes = /^\d{1,19}$/.test(text) ? Number(text) : readSize(text);
  if (bytes === null) throw new CommandError(`invalid --${flag} '${text}': expected ${sizesAllowed}`);
  return bytes;
}

/** Returns a place in a stream as it was typed. Says so if it is a time that the user may mean in the zone of this machine. */
export function placeText(text: string, printer: Pick<Printer, 'note'>): string {
  const isZoneless = /^\d{4}-\d\d-\d\d([ T][\d:.]+)?$/i.test(text);
  if (isZoneless && new Date().getTimezoneOffset() !== 0)
    printer.note(`'${text}' is interpreted as UTC. For another time zone, add an offset such as +01:00`);
  return text;
}

/** A number that JSON would change, such as an id of twenty digits or `1.10`, stays text. */
export function jsonOrText(text: string): unknown {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'number' && String(value) !== text.trim() ? text : value;
  } catch {
    return text;
  }
}
