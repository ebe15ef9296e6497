// Where a reader begins: the argument `x-stream-offset`. PURE.

import { type ArgumentValue, parseMaxAge, type StreamStart } from '../../../cluster/index.ts';
import { millisecondsOf } from '../../message/kafka-batch/mapping.ts';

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
  if ('timestamp' in value) return { time: millisecondsOf(value.timestamp) };
  if ('int64' in value) return Math.min(Math.max(0, Number(value.int64)), Number.MAX_SAFE_INTEGER);
  return null;
}

function readAge(text: string, now: number): StreamStart | null {
  const age = parseMaxAge(text);
  return age === null ? null : { time: Math.max(0, now - age) };
}
