// Settings: encryption of everything on the disk that holds messages.

import type { EncryptionKeys } from '../../cluster/index.ts';
import { common, path, secret, type Table, type Values } from './spec.ts';

const keyPattern = /^$|^[0-9A-Fa-f]{64}$|^[A-Za-z0-9+/_-]{43}=?$/;
const keyAllowed = '32 random bytes as 64 hexadecimal digits or in base64, such as "openssl rand -hex 32" prints';

export const encryptionSettings = {
  'encryption.key': secret(
    '',
    keyPattern,
    keyAllowed,
    'key that encrypts messages on the disk of this node; empty: they are not encrypted',
  ),
  'encryption.key.file': common(path('', 'file with encryption.key')),
  'encryption.old.key': secret(
    '',
    keyPattern,
    keyAllowed,
    'the key before a change of encryption.key, for one start; alone: new files are plain, and the encrypted ones are decrypted',
  ),
  'encryption.old.key.file': path('', 'file with encryption.old.key'),
} as const satisfies Table;

export const encryptionKeys = (settings: Values<typeof encryptionSettings>): EncryptionKeys => ({
  key: readKey(settings['encryption.key']),
  oldKey: readKey(settings['encryption.old.key']),
});

const keyBytes = 32;

/** The text of a key that was saved as bare bytes; null: it is none. */
export const bareKey = (content: Buffer): string | null =>
  content.length === keyBytes ? content.toString('hex') : null;

/** Null: no key is given. */
function readKey(text: string): Buffer | null {
  if (text === '') return null;
  // This also reads base64url.
  return Buffer.from(text, text.length === 2 * keyBytes ? 'hex' : 'base64');
}
