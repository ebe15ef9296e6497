// Reads the words and flags of a command by its description. Pure.

import { parseArgs } from 'node:util';
import { nearest } from '../base/nearest.ts';
import { type Reading, readAge } from '../base/quantities.ts';
import type { Action, Command, Flag, Flags, Given } from './command.ts';
import { usageError } from './errors.ts';

export interface Parsed {
  readonly action: string;
  readonly words: readonly string[];
  readonly given: Given;
}

/** Flags of all commands that ask a node. */
export const nodeFlags: Flags = {
  http: {
    value: 'HOST:PORT',
    about: 'the HTTP address or URL of any node; default: the cluster running on this machine',
  },
  user: { value: 'NAME', about: 'the user to log in as; default: guest', short: 'u' },
  password: {
    value: 'TEXT',
    about: 'the password; other users of this machine can see it in the process list',
    short: 'p',
  },
  'password-file': { value: 'FILE', about: 'a file with the password on the first line' },
  'ca-file': {
    value: 'FILE',
    about: 'a file with the CA certificates to trust for HTTPS, if the node uses a private CA',
  },
};
const jsonFlag: Flags = { json: { about: 'prints the output as JSON' } };

/** Flags that all actions of a command have. */
export const commonFlags = ({ asksNode }: Command): Flags => ({
  ...(asksNode === true ? jsonFlag : {}),
  help: { about: 'shows this help', short: 'h' },
});

export const flagsOf = (command: Command, action: Action): Flags => ({
  ...action.flags,
  ...(command.asksNode === true ? nodeFlags : {}),
  ...commonFlags(command),
});

/** Bounds of the number of words: `QUEUE [BODY]` takes one or two. */
export function wordsAllowed({ words }: Action): readonly [min: number, max: number] {
  const all = words === '' ? [] : words.split(' ');
  const needed = all.filter((word) => !word.startsWith('['));
  return [needed.length, all.some((word) => word.includes('...')) ? Number.POSITIVE_INFINITY : all.length];
}

/** Throws a usage error. `name`: the command's. */
export function parseCall(name: string, command: Command, args: readonly string[]): Parsed {
  const help = `see "warren ${name} --help"`;
  const names = Object.keys(command.actions);
  // Flags may come before the action, and which flags there are depends on it.
  const all = Object.assign({}, ...Object.values(command.actions).map((action) => flagsOf(command, action))) as Flags;
  const { values, positionals } = read(args, all, help);
  const [first] = positionals;
  let action = names[0]!;
  let words = positionals;
  if (first !== undefined && (action !== '' || (first !== '' && names.includes(first)))) {
    if (!names.includes(first)) {
      const near = nearest(first, names);
      throw usageError(`${name}: unknown action "${first}": ${near === null ? help : `did you mean "${near}"?`}`);
    }
    action = first;
    words = positionals.slice(1);
  }
  const spec = command.actions[action]!;
  const flags = flagsOf(command, spec);
  const full = action === '' ? name : `${name} ${action}`;
  for (const flag of Object.keys(values))
    if (flags[flag] === undefined) throw usageError(`${full}: --${flag} is not valid for this action: ${help}`);
  for (const [flag, value] of Object.entries(values)) checkValue(flag, flags[flag]!, value);
  const [min, max] = wordsAllowed(spec);
  if (words.length < min) {
    const missing = spec.words.split(' ').filter((word) => !word.startsWith('['))[words.length];
    throw usageError(`${full}: ${missing} is missing: ${help}`);
  }
  if (words.length > max) throw usageError(`${full}: unexpected argument "${words[max]}": ${help}`);
  checkNames(full, spec, words);
  return { action, words, given: givenOf(values) };
}

/** Words of commands that are not names, so they may be empty: a message, patterns that match nothing, the routing key for an exchange. */
const mayBeEmpty = new Set(['KEY', '[KEY]', '[BODY]', 'PATTERN', 'CONFIGURE', 'WRITE', 'READ']);

/** Refuses empty names, as a shell gives them for unset variables. */
function checkNames(command: string, { words: spec }: Action, words: readonly string[]): void {
  const all = spec.split(' ');
  words.forEach((word, at) => {
    const name = all[Math.min(at, all.length - 1)]!;
    if (word === '' && !mayBeEmpty.has(name))
      throw usageError(
        `${command}: the argument ${name.replace(/[[\].]/g, '')} is an empty string. Check for an unset shell variable`,
      );
  });
}

type Values = Readonly<Record<string, string | boolean | (string | boolean)[] | undefined>>;

function read(args: readonly string[], flags: Flags, help: string): { values: Values; positionals: string[] } {
  const options = Object.fromEntries(
    Object.entries(flags).map(([name, { value, repeats = false, short }]) => [
      name,
      {
        type: value === undefined ? ('boolean' as const) : ('string' as const),
        multiple: repeats,
        ...(short === undefined ? {} : { short }),
      },
    ]),
  );
  try {
    return parseArgs({ args: withNegatives(args, flags), options, allowPositionals: true });
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException;
    const [, unknown] = /^Unknown option '(-[^']*)'/.exec(message) ?? [];
    const near = unknown === undefined ? null : nearest(unknown.replace(/^-+/, ''), Object.keys(flags));
    if (unknown !== undefined)
      throw usageError(`unknown flag ${unknown}: ${near === null ? help : `did you mean --${near}?`}`);
    if (code?.startsWith('ERR_PARSE_ARGS') !== true) throw error;
    throw usageError(`${message.split(/\.(?:\s|$)/, 1)[0]!.replaceAll('\n', ' ')}: ${help}`);
  }
}

/** Joins `--offset -1` into one word: `parseArgs` would take the value for a flag. */
function withNegatives(args: readonly string[], flags: Flags): string[] {
  const end = args.includes('--') ? args.indexOf('--') : args.length;
  const isJoined = (at: number) =>
    at > 0 &&
    at < end &&
    /^-\d/.test(args[at]!) &&
    args[at - 1]!.startsWith('--') &&
    flags[args[at - 1]!.slice(2)]?.value !== undefined;
  return args.flatMap((word, at) => (isJoined(at) ? [] : isJoined(at + 1) ? `${word}=${args[at + 1]}` : word));
}

/** What flags name, by the word for their values. An empty one is an unset variable, and not "all of them". */
const flagNames = new Set(['VHOST', 'QUEUE', 'EXCHANGE']);

function checkValue(name: string, { value: kind = '', choices }: Flag, value: unknown): void {
  if (flagNames.has(kind) && [value].flat().includes(''))
    throw usageError(`--${name} is empty. Check for an unset shell variable, or omit the flag to use its default`);
  for (const one of [value].flat())
    if (choices !== undefined && !choices.includes(one as string))
      throw usageError(`--${name} "${one}": must be one of ${choices.join(', ')}`);
}

function countIn(unit: 'seconds' | 'hours', text: string): Reading {
  const age = readAge(text);
  return typeof age === 'number' ? age / (unit === 'seconds' ? 1000 : 3_600_000) : age;
}

function givenOf(values: Values): Given {
  const text = (flag: string): string | undefined => {
    const value = [values[flag]].flat().at(-1);
    return typeof value === 'string' ? value : undefined;
  };
  return {
    has: (flag) => values[flag] !== undefined,
    text,
    all: (flag) => [values[flag] ?? []].flat().map(String),
    whole: (flag, usual, min, max, unit) => {
      const value = text(flag);
      if (value === undefined) return usual;
      const number = /^[0-9]{1,15}$/.test(value) ? Number(value) : unit === undefined ? null : countIn(unit, value);
      if (typeof number === 'string') throw usageError(`invalid --${flag} '${value}': ${number}`);
      if (number !== null && Number.isInteger(number) && number >= min && number <= max) return number;
      throw usageError(
        `--${flag} "${value}": must be a whole number from ${min} to ${max}${unit === undefined ? '' : `, in ${unit}`}`,
      );
    },
  };
}
