// Reads the limits of users and virtual hosts from requests and definitions.

import { isInForce, type MetadataView, notYetInForce, rateLimits } from '../../../../cluster/index.ts';
import * as f from '../../http-kit/fields.ts';
import { badRequest } from '../../http-kit/values.ts';

const limitValue = f.about(f.wholeNumber(), 'The limit. A negative value means no limit.');
export const limitBody = f.object({ value: limitValue });

export function limitNamed<Name extends string>(known: readonly Name[], name: string): Name {
  const found = known.find((candidate) => candidate === name);
  if (found === undefined) throw badRequest(`unknown limit '${name}': the valid limits are ${known.join(', ')}`);
  return found;
}

/** The names of limits, for the manual. */
export const listed = (known: readonly string[]): string =>
  f.inWords(
    known.map((name) => `\`${name}\``),
    'or',
  );

/** `what`: where the value stands, for errors. */
export function readLimit<Name extends string>(
  metadata: MetadataView,
  known: readonly Name[],
  given: string,
  value: number,
  what: string,
): { readonly name: Name; readonly value: number } {
  const name = limitNamed(known, given);
  if (!rateLimits.some((rate) => rate === name)) return { name, value };
  if (!isInForce('rateLimits', metadata.machineVersion))
    throw badRequest(notYetInForce('rateLimits', `the limit ${name}`, metadata));
  if (value === 0) throw badRequest(`${what} must be 1 or more for ${name}, or negative for no limit`);
  return { name, value };
}

/** Reads an object with several limits. */
export function readLimits<Name extends string>(
  metadata: MetadataView,
  known: readonly Name[],
  given: unknown,
  what: string,
): { readonly name: Name; readonly value: number }[] {
  return Object.entries(f.check(f.table, given, what) ?? {}).map(([name, value]) =>
    readLimit(metadata, known, name, f.check(limitValue, value, `${what}.${name}`), `${what}.${name}`),
  );
}
