// The values that filters compute with, and how filters read them from a message. PURE.

import { type Entry, isTyped, type Sections, type Value } from '../amqp10/values.ts';

export type Filter = (sections: Sections) => boolean;

/** An integer is a bigint, a finite float a number, and undefined is unknown. Texts are UTF-8, so they compare with binaries and UUIDs. */
export type Scalar = bigint | number | boolean | Buffer | undefined;

/** Null, decimals, NaN, infinities and compound values are unknown. */
export function scalarOf(value: Value | undefined): Scalar {
  if (typeof value === 'string') return Buffer.from(value);
  if (!isTyped(value)) return value === null || Array.isArray(value) ? undefined : value;
  if (value.type === 'symbol' || value.type === 'uuid') return scalarOf(value.value);
  if (value.type === 'float' || value.type === 'double') return Number.isFinite(value.value) ? value.value : undefined;
  return isNumber(value.value) ? BigInt(value.value) : undefined;
}

export const isNumber = (value: unknown): value is bigint | number =>
  typeof value === 'bigint' || typeof value === 'number';

export const isBytes = (value: Scalar): value is Buffer => typeof value === 'object';

/** Returns -1, 0 or 1; or NaN if the types have no common order. */
export function compare(left: Scalar, right: Scalar): number {
  if (isNumber(left) && isNumber(right)) return left < right ? -1 : left > right ? 1 : 0;
  return isBytes(left) && isBytes(right) ? left.compare(right) : Number.NaN;
}

export const isEqual = (left: Scalar, right: Scalar): boolean => left === right || compare(left, right) === 0;

/** Reads the named application properties in one pass. Leaves out unknown values other than null. If a key repeats, its first value counts. */
export function pickScalars(entries: readonly Entry[], names: ReadonlySet<string>): Map<string, Scalar> {
  const picked = new Map<string, Scalar>();
  for (const entry of entries) {
    const key = entry[0];
    if (typeof key !== 'string' || !names.has(key) || picked.has(key)) continue;
    const scalar = scalarOf(entry[1]);
    if (scalar !== undefined || entry[1] === null) picked.set(key, scalar);
  }
  return picked;
}
