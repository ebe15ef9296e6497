// Rules that translate a key of rabbitmq.conf to settings of Warren. The tables in this folder consist of them. Stateless.

import { readSize } from '../../base/quantities.ts';
import type { Key } from '../../settings/index.ts';

/**
 * `sets`: the resulting settings, as text; none if Warren always behaves that way. `unused`: why the key has no effect; the log says it once.
 * `error`: why the value is wrong, or why a node must not start without the key's effect, and what to do.
 */
export type Reading =
  { readonly sets: readonly (readonly [Key, string])[] } | { readonly unused: string } | { readonly error: string };

/** The other keys and settings, for rules that depend on them. */
export interface Others {
  /** The value of another key of the file. */
  readonly value: (key: string) => string | undefined;
  /** The values of all keys that begin with this text. */
  readonly family: (beginning: string) => readonly string[];
  /** The value of a setting that is given under Warren's own name. */
  readonly given: (key: Key) => string | undefined;
  /** The name that RabbitMQ would have here: NAME@HOST. */
  readonly nodeName: string;
}

/** `rest`: the end of the key, if its name in the table ends with a dot. */
export type Rule = (value: string, others: Others, rest: string) => Reading;
/** Rules by key. A name that ends with a dot matches all keys that begin with it and have no rule of their own. */
export type Rules = Readonly<Record<string, Rule>>;

export const same: Reading = { sets: [] };

export const to =
  (key: Key): Rule =>
  (value) => ({ sets: [[key, value]] });

/** Sets `key` to the text that `words` has for the value. */
export const word =
  (key: Key, words: Readonly<Record<string, string>>): Rule =>
  (value) =>
    Object.hasOwn(words, value)
      ? { sets: [[key, words[value]!]] }
      : { error: `must be one of ${Object.keys(words).join(', ')}` };

/** Sets a limit. `without`: values that mean no limit in RabbitMQ. `none`: the text for no limit in Warren. */
export const limit =
  (key: Key, none: string, without: readonly string[] = ['infinity']): Rule =>
  (value) => ({ sets: [[key, without.includes(value) ? none : value]] });

/** Sets a size in bytes. `min`: smaller sizes are raised to it. */
export const size =
  (key: Key, min = 0): Rule =>
  (value) => {
    const bytes = readSize(value);
    return bytes === null
      ? { error: 'must be a size such as 2GB, 500MiB or 50000' }
      : { sets: [[key, `${Math.max(bytes, min)}`]] };
  };

export const unused =
  (why: string): Rule =>
  () => ({ unused: why });

/** Accepts the values that describe what Warren always does. Other values have no effect, and `why` says the reason. */
export const usually =
  (usual: readonly string[], why: string): Rule =>
  (value) =>
    usual.includes(value) ? same : { unused: why };

/** Accepts only the values that describe what Warren always does. With another value, RabbitMQ would refuse clients that Warren lets in. */
export const only =
  (safe: readonly string[], wayOut: string): Rule =>
  (value) =>
    safe.includes(value) ? same : { error: `must be ${safe.join(' or ')}: ${wayOut}` };
