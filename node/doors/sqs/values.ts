// Reads the parameters of a request to Amazon SQS. The older protocol sends all numbers as texts. PURE.

import { asText } from '../http-kit/values.ts';
import { invalid, missing } from './errors.ts';
import type { Input } from './protocol.ts';

export function textIn(input: Input, name: string): string {
  const text = textOrNone(input, name);
  if (text === null) throw missing(name);
  return text;
}

export function textOrNone(input: Input, name: string): string | null {
  const value = input[name];
  if (value === undefined || value === null) return null;
  if (typeof value !== 'string') throw invalid(`Value for parameter ${name} is invalid. Reason: Must be a string.`);
  return value;
}

export function numberIn(input: Input, name: string, least: number, most: number): number | null {
  const value = input[name];
  if (value === undefined || value === null || value === '') return null;
  const number = typeof value === 'string' && /^-?\d{1,15}$/.test(value) ? Number(value) : value;
  if (typeof number !== 'number' || !Number.isInteger(number) || number < least || number > most)
    throw invalid(
      `Value ${asText(value)} for parameter ${name} is invalid. Reason: Must be ${rangeOf(least, most)}, if provided.`,
    );
  return number;
}

/** Describes a range with Amazon's words, because some tools search for them. */
const rangeOf = (least: number, most: number): string =>
  least === 0 ? `>= 0 and <= ${most}` : `between ${least} and ${most}`;

export function textsIn(input: Input, name: string): readonly string[] {
  const value = input[name] ?? [];
  if (!Array.isArray(value) || !value.every((item) => typeof item === 'string'))
    throw invalid(`Value for parameter ${name} is invalid. Reason: Must be a list of strings.`);
  return value;
}

export function objectIn(input: Input, name: string): Input {
  const value = input[name] ?? {};
  if (typeof value !== 'object' || Array.isArray(value))
    throw invalid(`Value for parameter ${name} is invalid. Reason: Must be an object.`);
  return value as Input;
}

/** The entries of a batch, as objects. */
export function entriesIn(input: Input): readonly Input[] {
  const value = input.Entries ?? [];
  if (!Array.isArray(value) || !value.every((item) => typeof item === 'object' && item !== null))
    throw invalid('Value for parameter Entries is invalid. Reason: Must be a list of entries.');
  return value;
}
