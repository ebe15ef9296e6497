// The keys that encrypt a node's disk, or a backup, as people write and save them.

import { decodeText } from './text.ts';

const keyBytes = 32;

export const keyPattern = /^$|^[0-9A-Fa-f]{64}$|^[A-Za-z0-9+/_-]{43}=?$/;
export const keyAllowed =
  '32 random bytes as 64 hexadecimal digits or in base64, such as the output of "openssl rand -hex 32"';

/** The text of a key that was saved as bare bytes; null: it is none. */
export const bareKey = (content: Buffer): string | null =>
  content.length === keyBytes ? content.toString('hex') : null;

/** `text` must match `keyPattern`. Null: no key is given. */
export function readKey(text: string): Buffer | null {
  if (text === '') return null;
  // This also reads base64url.
  return Buffer.from(text, text.length === 2 * keyBytes ? 'hex' : 'base64');
}

/** Null: the file has no key. */
export function keyInFile(content: Buffer): Buffer | null {
  const decoded = decodeText(content);
  const text = decoded.ok && keyPattern.test(decoded.value.trim()) ? decoded.value.trim() : bareKey(content);
  return text === null ? null : readKey(text);
}
