// Where a reader begins: the argument `x-stream-offset`, and the same as text in requests by HTTP. PURE.

import { type ArgumentValue, parseMaxAge, type StreamStart } from '../../../cluster/index.ts';

export const offsetArgument = 'x-stream-offset';
/** What the argument allows, for errors. */
export const offsetsAllowed = 'first, last, next, an offset, a timestamp, or an age such as 1h or 7D';

const names: readonly unknown[] = ['first', 'last', 'next'];

/** Returns null for a value that names no place. `now`: milliseconds since 1970, for ages. */
export function readOffset(value: ArgumentValue, now: number): StreamStart | null {
  if (typeof value === 'string') return names.includes(value) ? (value as StreamStart) : readAge(value, now);
  // A negative offset is before the first record, as in RabbitMQ.
  if (typeof value === 'number') return Number.isSafeInteger(value) ? Math.max(0, value) : null;
  if (typeof value !== 'object' || value === null) return null;
  // Some clients in Python send texts as bytes, which RabbitMQ takes.
  if ('bytes' in value) return readOffset(Buffer.from(value.bytes, 'base64').toString(), now);
  if ('timestamp' in value) return { time: value.timestamp * 1000 };
  if ('int64' in value) return Math.min(Math.max(0, Number(value.int64)), Number.MAX_SAFE_INTEGER);
  return null;
}

/** What a text allows, for errors. */
export const offsetTextsAllowed =
  'first, last, next, an offset, a time such as 2030-01-31T12:00Z, or an age such as 1h or 7D';

/** Reads a place from a text, which may also be an offset or a time. A time without a zone is UTC. */
export function readOffsetText(text: string, now: number): StreamStart | null {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  if (/^\d{4}-\d\d-\d\d/.test(text)) {
    const time = Date.parse(/T[^Z+-]*$/.test(text) ? `${text}Z` : text);
    return Number.isNaN(time) ? null : { time };
  }
  return readOffset(text, now);
}

function readAge(text: string, now: number): StreamStart | null {
  const age = parseMaxAge(text);
  return age === null ? null : { time: Math.max(0, now - age) };
}
