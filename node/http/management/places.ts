// Reads the place in a stream that a request names: an offset, a time or an age. Pure.

import { epochOf, readTime, timesAllowed } from '../../quantities.ts';
import { badRequest } from './values.ts';

export type Place = number | { readonly time: number };

/** `what`: begins the error, such as `offset is 'soon'`. `words`: those that the route takes besides. */
export function readPlace(text: string, what: string, words: string): Place {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  const time = readTime(text, Date.now());
  if (typeof time === 'number') return { time };
  throw badRequest(`${what}, and ${time ?? `not ${words}, an offset, ${timesAllowed}`}`);
}

/** Throws for an offset beyond `end` that looks like a time, as Kafka's tools print it. Taken for an offset, it would skip all records. */
export function checkOffset(offset: number, end: number, what: string): void {
  const time = epochOf(offset);
  if (time === null || offset <= end) return;
  const shown = new Date(time).toISOString();
  throw badRequest(`${what}, and no record has such an offset. If it is the time ${shown}, write that, or @${offset}`);
}
