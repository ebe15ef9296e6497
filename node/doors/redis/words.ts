// Reads the arguments of commands, and refuses them with Redis's texts. PURE, without state.

import type { End } from '../../broker/lists/api.ts';
import { Refusal, syntaxError } from './errors.ts';

/** Without the name of the command. */
export type Words = readonly Buffer[];

const nameBytesMax = 255;
/** Beyond the length of any list. */
const countMax = 2 ** 48;

/** Cut, so that a long word costs no time, and an error can show it. */
export const textOf = (word: Buffer | undefined): string => word?.toString('utf8', 0, 128) ?? '';
export const optionOf = (word: Buffer | undefined): string => word?.toString('latin1', 0, 32).toUpperCase() ?? '';

export function keyOf(word: Buffer | undefined): string {
  const key = word!.length <= nameBytesMax ? word!.toString('utf8') : '';
  // Other protocols, and imports, remove line breaks from names.
  if (/^[^\r\n]+$/.test(key) && (!key.includes('\ufffd') || Buffer.from(key).equals(word!))) return key;
  throw new Refusal(
    `ERR invalid key '${textOf(word)}': a key is the name of a queue, 1 to ${nameBytesMax} bytes of UTF-8 without line breaks`,
  );
}

export function integerOf(
  word: Buffer | undefined,
  problem = 'value is not an integer or out of range',
  min = -countMax,
): number {
  const text = optionOf(word);
  const isInteger =
    /^(0|-?[1-9]\d*)$/.test(text) && (text.length < 19 || BigInt.asIntN(64, BigInt(text)) === BigInt(text));
  const value = Math.max(-countMax, Math.min(countMax, Number(text)));
  if (!isInteger || value < min) throw new Refusal(`ERR ${problem}`);
  return value;
}

export function endOf(word: Buffer | undefined): End {
  const end = optionOf(word);
  if (end !== 'LEFT' && end !== 'RIGHT') throw syntaxError();
  return end === 'LEFT' ? 'left' : 'right';
}

/** Returns milliseconds. */
export function timeoutOf(word: Buffer | undefined): number {
  const text = textOf(word);
  if (!/^([+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?|0x[\da-f]+)$/i.test(text))
    throw new Refusal('ERR timeout is not a float or out of range');
  const milliseconds = Math.ceil(Number(text) * 1000);
  if (milliseconds < 0) throw new Refusal('ERR timeout is negative');
  if (milliseconds >= 2 ** 63) throw new Refusal('ERR timeout is out of range');
  return milliseconds || Number.POSITIVE_INFINITY;
}

/** Gives each option's value to the function of its name. */
export function readOptions(words: Words, readers: Readonly<Record<string, (value: Buffer) => unknown>>): void {
  for (let at = 0; at < words.length; at += 2) {
    const name = optionOf(words[at]);
    if (!Object.hasOwn(readers, name) || at + 1 === words.length) throw syntaxError();
    readers[name]!(words[at + 1]!);
  }
}
