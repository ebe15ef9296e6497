// Rules that translate a key of rabbitmq.conf to settings of Warren. The tables in this folder consist of them. Stateless.

import { readSize } from '../../base/quantities.ts';
import type { Key } from '../../settings/index.ts';

/**
 * `sets`: the resulting settings, as text; none if Warren always behaves that way.
 * `unused`: why the key has no effect; the log says it once. Only for tuning, logging and capacity limits, which no working client depends on.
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

/** Sets a field of clients' certificates. `prefix`: what precedes RabbitMQ's keys for the subject alternative name. */
export const certificateField =
  (key: Key, prefix: string): Rule =>
  (value, others, rest) => {
    if (value !== 'subject_alternative_name' && value !== 'subject_alt_name')
      return word(key, { distinguished_name: 'subject', common_name: 'common-name' })(value, others, rest);
    const [type = 'dns', index = '0'] = ['type', 'index'].map((part) =>
      others.value(`${prefix}ssl_cert_login_san_${part}`),
    );
    return { sets: [[key, `${type}:${index}`]] };
  };

export const unused =
  (why: string): Rule =>
  () => ({ unused: why });

/** Accepts the values that describe what Warren always does. Other values have no effect, and `why` says the reason. */
export const usually =
  (usual: readonly string[], why: string): Rule =>
  (value) =>
    usual.includes(value) ? same : { unused: why };

/** For a key without which clients would fail, receive other messages, or get in where RabbitMQ keeps them out. */
export const unsupported =
  (wayOut: string): Rule =>
  () => ({ error: `is not supported: ${wayOut}` });

/** Accepts only the values that describe what Warren always does. Other values are `unsupported`. */
export const only =
  (safe: readonly string[], wayOut: string): Rule =>
  (value) =>
    safe.includes(value) ? same : { error: `must be ${safe.join(' or ')}: ${wayOut}` };

export const alternativeNameType = only(
  ['dns', 'email', 'uri'],
  'Warren supports only DNS names, email addresses and URIs as subject alternative names',
);

/** `enabled = false` turns an interceptor off. `overwrite = false` does not. */
export const interceptor: Rule = (value, others, rest) =>
  value === 'false' && rest.endsWith('.enabled')
    ? same
    : unsupported('Warren does not add headers to messages. Set the headers in your publishers, and remove this key')(
        value,
        others,
        rest,
      );
