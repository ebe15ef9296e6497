// How long a topic keeps its records: in words, and as the fields of a form. Pure.

import type { Retention } from '../../../../http-answers/index.ts';
import { byteSize, counted, duration } from './format.ts';

export const millisecondsOf = { days: 86_400_000, hours: 3_600_000, minutes: 60_000, seconds: 1000 } as const;
type Unit = keyof typeof millisecondsOf;

const mebibyte = 1024 * 1024;

/** Returns an age as a number of the largest unit that divides it. */
function split(milliseconds: number): readonly [number: number, unit: Unit] {
  const units = Object.keys(millisecondsOf) as Unit[];
  const unit = units.find((one) => milliseconds % millisecondsOf[one] === 0) ?? 'seconds';
  return [milliseconds / millisecondsOf[unit], unit];
}

/** `7 days`, `36 hours, up to 1.0 GiB per partition`, `unlimited`. */
export function retentionText({ milliseconds, bytes, compacted }: Retention): string {
  const [number, unit] = split(milliseconds ?? 0);
  const limits = [
    compacted && 'latest record per key',
    milliseconds !== null &&
      (unit !== 'days' && number >= 1000 ? duration(milliseconds / 1000) : counted(number, unit.slice(0, -1))),
    bytes !== null && `up to ${byteSize(bytes)} per partition`,
  ];
  return limits.filter(Boolean).join(', ') || 'unlimited';
}

/** An empty `age` or `size` is no limit. `size`: MiB. */
export type RetentionForm = Readonly<Record<'age' | 'unit' | 'size', string>>;

export function formOf({ milliseconds, bytes }: Retention): RetentionForm {
  const [age, unit] = milliseconds === null ? ['', 'days'] : split(milliseconds);
  return { age: `${age}`, unit, size: bytes === null ? '' : `${Number((bytes / mebibyte).toPrecision(6))}` };
}

/** Returns the limits of a form. A field that is as `before` keeps its exact value. The error's text is for the user. */
export function readForm({ age, unit, size }: RetentionForm, before: Retention): Retention {
  const shown = formOf(before);
  return {
    milliseconds:
      age === shown.age && unit === shown.unit
        ? before.milliseconds
        : readLimit(age, millisecondsOf[unit as Unit], 'The retention time'),
    bytes: size === shown.size ? before.bytes : readLimit(size, mebibyte, 'The maximum size'),
    compacted: before.compacted,
  };
}

function readLimit(text: string, factor: number, what: string): number | null {
  if (text.trim() === '') return null;
  const limit = /^\d+(\.\d+)?$/.test(text.trim()) ? Math.round(Number(text) * factor) : 0;
  if (limit > 0 && Number.isSafeInteger(limit)) return limit;
  throw new Error(`${what} must be a number greater than 0, such as 7 or 1.5. Leave the field empty for no limit.`);
}

/** True if records may go that `before` has kept. */
export const keepsLess = (after: Retention, before: Retention): boolean =>
  (['milliseconds', 'bytes'] as const).some((limit) => (after[limit] ?? Infinity) < (before[limit] ?? Infinity));

/** Returns Kafka's settings for the limits that differ. A compacted topic follows limits only with the policy `delete`. */
export function settingsFor(after: Retention, before: Retention | null): Record<string, string | number> {
  const isLimited = after.milliseconds !== null || after.bytes !== null;
  const setsAll = before === null || after.compacted;
  return {
    ...(setsAll || after.milliseconds !== before.milliseconds ? { 'retention.ms': after.milliseconds ?? -1 } : {}),
    ...(setsAll || after.bytes !== before.bytes ? { 'retention.bytes': after.bytes ?? -1 } : {}),
    ...(after.compacted ? { 'cleanup.policy': isLimited ? 'compact,delete' : 'compact' } : {}),
  };
}
