// Reads the limits of users and virtual hosts from requests and definitions.

import { isInForce, type MetadataView, notYetInForce, rateLimits } from '../../../../cluster/index.ts';
import { badRequest, isNothing, isObject, wholeNumber } from '../../http-kit/values.ts';

export function limitNamed<Name extends string>(known: readonly Name[], name: string): Name {
  const found = known.find((candidate) => candidate === name);
  if (found === undefined) throw badRequest(`no limit is called '${name}'; there are ${known.join(', ')}`);
  return found;
}

/** The names of limits, for the manual. */
export const listed = (known: readonly string[]): string =>
  known
    .map((name) => `\`${name}\``)
    .join(', ')
    .replace(/, ([^,]*)$/, ' or $1');

/** `what`: where the value stands, for errors. */
export function readLimit<Name extends string>(
  metadata: MetadataView,
  known: readonly Name[],
  given: string,
  number: unknown,
  what: string,
): { readonly name: Name; readonly value: number } {
  const name = limitNamed(known, given);
  const value = wholeNumber(number, what);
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
  if (isNothing(given)) return [];
  if (!isObject(given)) throw badRequest(`${what} must be an object`);
  return Object.entries(given).map(([name, value]) => readLimit(metadata, known, name, value, `${what}.${name}`));
}
