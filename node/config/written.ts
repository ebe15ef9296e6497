// Reads a value as users write it: in quotes, followed by a comment, or with the line end of the file that it was copied from. Stateless.
//
// A secret stays exactly as written if that may be intended, because nobody would notice that a changed one is in force. The log warns about unusual characters.

import { withoutLineEnd } from '../base/text.ts';
import { type Key, type KeySpec, keys, parseValue } from '../settings/index.ts';

export interface Written {
  readonly value: string;
  /** A warning about an unusual secret, as the end of a sentence; or null. */
  readonly surprise: string | null;
}

/**
 * Secrets whose quotes belong to the value: the nodes of a running cluster have agreed on them, and a restarted node without them would be a
 * stranger.
 */
const quotedSecrets: ReadonlySet<Key> = new Set(['cluster.secret']);

/** `isLine`: from a config file, where # begins a comment. From flags and variables a shell has already taken comments and quotes. */
export function readWritten(key: Key, text: string, isLine: boolean): Written {
  const whole = withoutLineEnd(text);
  const spec: KeySpec = keys[key];
  if (spec.kind === 'text' && spec.secret) return readSecret(key, whole, isLine, whole !== text);
  const inner = unquoted(whole);
  if (inner !== null) return { value: inner, surprise: null };
  const hasComment = isLine || !parseValue(key, whole).ok;
  const bare = hasComment ? withoutComment(whole).trim() : whole;
  const items = spec.kind === 'list' ? bare.split(',').map((item) => unquoted(item.trim()) ?? item) : [bare];
  return { value: items.join(','), surprise: null };
}

function readSecret(key: Key, whole: string, isLine: boolean, hadLineEnd: boolean): Written {
  if (unquoted(whole) !== null)
    return isLine && !quotedSecrets.has(key)
      ? { value: unquoted(whole)!, surprise: null }
      : { value: whole, surprise: 'Warren treats the quotes as part of the value' };
  if (/\s#|^#\s/.test(whole))
    return parseValue(key, whole).ok
      ? {
          value: whole,
          surprise: 'Warren treats the # and the text after it as part of the value. Put comments on a separate line',
        }
      : { value: withoutComment(whole), surprise: null };
  return { value: whole, surprise: hadLineEnd ? 'the trailing newline was removed from the secret' : null };
}

const withoutComment = (text: string): string => text.replace(/(^|\s+)#.*$/s, '');

/** Returns the text between two quotes, after which a comment may follow. Null: the value is not in quotes, or has further ones of that kind. */
const unquoted = (text: string): string | null => /^(["'])((?:(?!\1).)*)\1(?:\s+#.*)?$/s.exec(text)?.[2] ?? null;

/** True if the text is a template such as `${PASSWORD}` that no tool has replaced. It must not be used as a secret, because many people can read it. */
export const isTemplate = (text: string): boolean => /^\$(\(\w+\)|\{\w+\})$/.test(text);
