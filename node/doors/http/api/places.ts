// Reads the place in a stream that a request names: an offset, a time or an age. Pure.

import { epochOf, readTime, timesAllowed } from '../../../base/quantities.ts';
import * as f from '../../http-kit/fields.ts';
import { badRequest } from '../../http-kit/values.ts';

/** A parameter for `readTime`. */
export const timeField = f.optional(f.about(f.text, 'A time in ISO 8601 format, or an age such as `2h`.'));

export type Place = number | { readonly time: number };

/** `what`: begins the error, such as `offset is 'soon'`. `words`: those that the route takes besides. */
export function readPlace(text: string, what: string, words: string): Place {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  const time = readTime(text, Date.now());
  if (typeof time === 'number') return { time };
  throw badRequest(`${what}, ${time === null ? `but must be ${words}, an offset, ${timesAllowed}` : `and ${time}`}`);
}

/** Says how to write the time that a number may stand for, as Kafka's tools print it or as a day such as 20300131. Null: it looks like none. */
export function timeHint(offset: number): string | null {
  const time = epochOf(offset);
  if (time !== null)
    return `If you meant the time ${new Date(time).toISOString()}, write it in this ISO 8601 format, or write @${offset} (@ marks a Unix timestamp)`;
  const day = /^(20\d\d)(\d\d)(\d\d)$/.exec(`${offset}`)?.slice(1).join('-');
  return day !== undefined && typeof readTime(day, 0) === 'number'
    ? `If you meant the date ${day}, write it with hyphens`
    : null;
}

/** Throws for an offset beyond `end` that looks like a time. Taken for an offset, it would skip all records. */
export function checkOffset(offset: number, end: number, what: string): void {
  const hint = offset > end ? timeHint(offset) : null;
  if (hint !== null) throw badRequest(`${what}, but no record has that offset. ${hint}`);
}
