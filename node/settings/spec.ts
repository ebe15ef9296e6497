// The definition of a setting: its kind, default, bounds and meaning; how its text is read and written. Stateless.

import { homedir } from 'node:os';
import { readSize } from '../base/quantities.ts';

interface Documented {
  readonly doc: string;
  /** Operators often change the setting: the manual lists these first. */
  readonly isCommon?: true;
}
export type KeySpec = Documented &
  (
    | {
        readonly kind: 'text';
        readonly default: string;
        readonly pattern: RegExp;
        readonly allowed: string;
        /** The value is never printed. */
        readonly secret: boolean;
        /** Names a file or a folder: `~` at its start stands for the home folder. */
        readonly isPath: boolean;
      }
    | { readonly kind: 'integer'; readonly default: number; readonly min: number; readonly max: number }
    /** An integer with an optional unit (`readSize`). */
    | { readonly kind: 'bytes'; readonly default: number; readonly min: number; readonly max: number }
    | { readonly kind: 'choice'; readonly default: string; readonly choices: readonly string[] }
    /** Texts separated by commas. */
    | {
        readonly kind: 'list';
        readonly default: readonly string[];
        readonly pattern: Pick<RegExp, 'test'>;
        readonly allowed: string;
        readonly itemsMax: number;
      }
  );
/** Settings of one owner, by key. */
export type Table = Readonly<Record<string, KeySpec>>;

type ValueOf<S> = S extends { kind: 'integer' | 'bytes' }
  ? number
  : S extends { kind: 'list' }
    ? readonly string[]
    : S extends { kind: 'choice'; choices: readonly (infer C)[] }
      ? C
      : string;
/** One value per key of a table, each within its own bounds. */
export type Values<T> = { readonly [K in keyof T]: ValueOf<T[K]> };

export const KiB = 1024;
export const MiB = 1024 * KiB;
export const GiB = 1024 * MiB;

export const namePattern = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;
export const nameAllowed = 'up to 63 letters, digits, dots, dashes and underscores, starting with a letter or digit';
export const hostPattern = /^[A-Za-z0-9][A-Za-z0-9.:_-]*$|^::[0-9A-Fa-f:.]*$/;
export const hostAllowed = 'a host name or an IP address';
export const memberPattern =
  /^([1-9][0-9]?)=([A-Za-z0-9][A-Za-z0-9._-]{0,62})@(?:\[([0-9A-Fa-f:.]+)\]|([^[\]:@\s]+)):([0-9]{1,5})$/;
export const addressPattern = /^(?:\[([0-9A-Fa-f:.]+)\]|([^[\]:@\s]+)):([0-9]{1,5})$/;

export const text = (value: string, pattern: RegExp, allowed: string, doc: string) =>
  ({ kind: 'text', default: value, pattern, allowed, doc, secret: false, isPath: false }) as const;
export const path = (value: string, doc: string, pattern = /^[^\0]*$/) =>
  ({ kind: 'text', default: value, pattern, allowed: 'a path', doc, secret: false, isPath: true }) as const;
export const secret = (value: string, pattern: RegExp, allowed: string, doc: string) =>
  ({ kind: 'text', default: value, pattern, allowed, doc, secret: true, isPath: false }) as const;
export const integer = (value: number, min: number, max: number, doc: string) =>
  ({ kind: 'integer', default: value, min, max, doc }) as const;
export const bytes = (value: number, min: number, max: number, doc: string) =>
  ({ kind: 'bytes', default: value, min, max, doc }) as const;
export const choice = <const C extends string>(value: NoInfer<C>, choices: readonly C[], doc: string) =>
  ({ kind: 'choice', default: value, choices, doc }) as const;
export const list = (
  value: readonly string[],
  itemsMax: number,
  pattern: Pick<RegExp, 'test'>,
  allowed: string,
  doc: string,
) => ({ kind: 'list', default: value, pattern, allowed, itemsMax, doc }) as const;
/** Marks a setting that operators often change. */
export const common = <const S extends KeySpec>(spec: S) => ({ ...spec, isCommon: true }) as const;

/** Replaces `~` or `$HOME` at the start of a path, as a shell does; nothing else does that in files, variables and `--key=~/folder`. */
export const inHome = (path: string): string => path.replace(/^(~|\$HOME|\$\{HOME\})(?=\/|$)/, () => homedir());

export type Parsed<V> = { readonly ok: true; readonly value: V } | { readonly ok: false; readonly allowed: string };

/** Parses one value. The error text says what is allowed. */
export function parseBy(spec: KeySpec, value: string): Parsed<string | number | readonly string[]> {
  const allowed = allowedText(spec);
  switch (spec.kind) {
    case 'text':
      if (!spec.pattern.test(value)) return { ok: false, allowed };
      return { ok: true, value: spec.isPath ? inHome(value) : value };
    case 'choice': {
      const choice = spec.choices.find((known) => known.toLowerCase() === value.toLowerCase());
      return choice === undefined ? { ok: false, allowed } : { ok: true, value: choice };
    }
    case 'list': {
      const items = value === '' ? [] : value.split(',').map((item) => item.trim());
      const fine = items.length <= spec.itemsMax && items.every((item) => spec.pattern.test(item));
      return fine ? { ok: true, value: items } : { ok: false, allowed };
    }
    case 'integer':
    case 'bytes': {
      const number = spec.kind === 'bytes' ? readSize(value) : /^[0-9]{1,15}$/.test(value) ? Number(value) : null;
      const isAllowed = number !== null && number >= spec.min && number <= spec.max;
      return isAllowed ? { ok: true, value: number } : { ok: false, allowed };
    }
    default:
      return spec satisfies never;
  }
}

/** Describes the allowed values of a key. */
export function allowedText(spec: KeySpec): string {
  switch (spec.kind) {
    case 'text':
      return spec.allowed;
    case 'list':
      return `${spec.allowed}; up to ${spec.itemsMax} entries`;
    case 'choice':
      return `one of ${spec.choices.join(', ')}`;
    case 'integer':
      return `an integer from ${spec.min} to ${spec.max}`;
    case 'bytes':
      return `a size from ${bytesText(spec.min)} to ${bytesText(spec.max)}, in bytes or with a unit such as MiB`;
    default:
      return spec satisfies never;
  }
}

/** Formats a value as in a config file. */
export function textBy(spec: KeySpec, value: string | number | readonly string[]): string {
  if (spec.kind === 'text' && spec.secret && value !== spec.default) return '(hidden)';
  if (spec.kind === 'bytes') return bytesText(Number(value));
  return Array.isArray(value) ? value.join(',') : String(value);
}

function bytesText(value: number): string {
  for (const [suffix, unit] of [
    ['GiB', GiB],
    ['MiB', MiB],
    ['KiB', KiB],
  ] as const) {
    if (value >= unit && value % unit === 0) return `${value / unit}${suffix}`;
  }
  return String(value);
}

/** Addresses to listen on; none by default. */
export const hosts = (doc: string) => list([], 16, hostPattern, `${hostAllowed}, or several, separated by commas`, doc);
