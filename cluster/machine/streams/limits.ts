// How long a stream keeps its records, from its arguments. PURE.

import type { Arguments } from '../metadata/topology-types.ts';
import { repeatWindowUsual } from '../queue/terms.ts';

export interface StreamLimits {
  /** Milliseconds; infinite: for ever. */
  readonly age: number;
  readonly bytes: number;
  /** Milliseconds for which a deduplication id counts. */
  readonly repeatWindow: number;
  /** Null: the stream is not compacted. */
  readonly compaction: CompactionTerms | null;
}

export interface CompactionTerms {
  /** Milliseconds for which a record stays though a later one of its key replaces it. */
  readonly after: number;
  /** Milliseconds for which readers can still see that a key was deleted. */
  readonly tombstones: number;
}

export const noLimits: StreamLimits = {
  age: Number.POSITIVE_INFINITY,
  bytes: Number.POSITIVE_INFINITY,
  repeatWindow: repeatWindowUsual,
  compaction: null,
};

const day = 24 * 3600 * 1000;
const unitMilliseconds: Readonly<Record<string, number>> = {
  Y: 365 * day,
  M: 30 * day,
  D: day,
  h: 3600 * 1000,
  m: 60 * 1000,
  s: 1000,
};

/** Milliseconds of an `x-max-age` such as `7D`; null if it is malformed. */
export function parseMaxAge(text: unknown): number | null {
  if (typeof text !== 'string') return null;
  const count = text.slice(0, -1);
  const unit = unitMilliseconds[text.slice(-1)];
  if (unit === undefined || !/^[0-9]{1,12}$/.test(count)) return null;
  return Math.min(Number(count) * unit, Number.MAX_SAFE_INTEGER);
}

/** Malformed limits count as none: declarations are checked before, and records are not removed by mistake. */
export function limitsOf(all: Arguments): StreamLimits {
  const count = (name: string): number | undefined => {
    const value = all[name];
    return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0 ? value : undefined;
  };
  const age = parseMaxAge(all['x-max-age']) ?? undefined;
  const bytes = count('x-max-length-bytes');
  const repeatWindow = count('x-deduplication-window') || undefined;
  const [after, tombstones] = [count('x-compact-after'), count('x-tombstone-age')];
  const compaction = after === undefined || tombstones === undefined ? null : { after, tombstones };
  // Most streams share one object.
  if (age === undefined && bytes === undefined && repeatWindow === undefined && compaction === null) return noLimits;
  return {
    age: age ?? noLimits.age,
    bytes: bytes ?? noLimits.bytes,
    repeatWindow: repeatWindow ?? noLimits.repeatWindow,
    compaction,
  };
}
