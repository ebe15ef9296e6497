// Reads the arguments of commands, and refuses them with Redis's texts. PURE, without state.

import type { End } from '../../broker/lists/api.ts';
import { compileGlob } from '../../message/glob.ts';
import { suffixOfQueue } from './databases.ts';
import { Refusal, syntaxError, Unsupported, wrongArity } from './errors.ts';

/** Without the name of the command. */
export type Words = readonly Buffer[];

/** Each subcommand with the least and the most arguments. */
export type Subcommands<Run> = Readonly<Record<string, readonly [number, number, Run]>>;

const nameBytesMax = 255;
/** A name with each byte escaped. */
const patternBytesMax = 512;
/** Beyond the length of any list. */
const countMax = 2 ** 48;

/** Cut, so that a long word costs no time, and an error can show it. */
export const textOf = (word: Buffer | undefined): string => word?.toString('utf8', 0, 128) ?? '';
export const optionOf = (word: Buffer | undefined): string => word?.toString('latin1', 0, 32).toUpperCase() ?? '';

/** Null: too long, or no UTF-8. */
function textIn(word: Buffer): string | null {
  if (word.length > nameBytesMax) return null;
  const name = word.toString('utf8');
  return !name.includes('\ufffd') || Buffer.from(name).equals(word) ? name : null;
}

/** The part of a client that decides which queue a key names. */
interface InDatabase {
  readonly login: { readonly keySuffix: string };
}

/** Returns the name of the queue, stream or lock that a key names in the client's database. */
export function keyOf(word: Buffer | undefined, { login: { keySuffix } }: InDatabase): string {
  const key = textIn(word!) ?? '';
  const bytesMax = nameBytesMax - keySuffix.length;
  // Other protocols, and imports, remove line breaks from names.
  if (word!.length > bytesMax || !/^[^\r\n]+$/.test(key))
    throw new Unsupported(
      `ERR invalid key '${textOf(word)}': a key is a queue name and must be 1 to ${bytesMax} bytes of UTF-8 without line breaks`,
    );
  if (key.includes('@') && suffixOfQueue(key) !== '')
    throw new Unsupported(
      `ERR invalid key '${textOf(word)}': the suffix '${suffixOfQueue(key)}' is reserved, because Warren uses it to record which database a key belongs to. Choose the database with SELECT, and omit the suffix`,
    );
  return key + keySuffix;
}

export function channelOf(word: Buffer): string {
  const channel = textIn(word);
  if (channel !== null) return channel;
  throw new Unsupported(
    `ERR invalid channel '${textOf(word)}': a channel name is a routing key and must be valid UTF-8 of at most ${nameBytesMax} bytes`,
  );
}

export function nameOf(word: Buffer | undefined, what: 'group' | 'consumer'): string {
  const name = textIn(word!);
  if (name !== null) return name;
  throw new Unsupported(
    `ERR invalid ${what} '${textOf(word)}': the name must be valid UTF-8 of at most ${nameBytesMax} bytes`,
  );
}

/** Returns one character for each byte. */
export function patternOf(word: Buffer): string {
  if (word.length > patternBytesMax)
    throw new Unsupported(`ERR a pattern cannot be longer than ${patternBytesMax} bytes`);
  return word.toString('latin1');
}

export function globOf(word: Buffer): (name: string) => boolean {
  const matches = compileGlob(Buffer.from(patternOf(word), 'latin1'));
  return (name) => matches(Buffer.from(name));
}

/** `words`: the subcommand and its arguments. */
export function subcommandOf<Run>(name: string, table: Subcommands<Run>, words: Words): Run {
  const option = optionOf(words[0]);
  if (!Object.hasOwn(table, option))
    throw new Refusal(
      `ERR unknown subcommand '${textOf(words[0])}'. Supported ${name} subcommands: ${Object.keys(table).join(', ')}`,
    );
  const [min, max, run] = table[option]!;
  if (words.length - 1 < min || words.length - 1 > max) throw wrongArity(`${name}|${option}`);
  return run;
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
