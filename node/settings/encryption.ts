// Settings: encryption of everything on the disk that holds messages.

import type { EncryptionKeys } from '../../cluster/index.ts';
import { keyAllowed, keyPattern, readKey } from '../base/keys.ts';
import { path, secret, type Table, type Values } from './spec.ts';

export const encryptionSettings = {
  'encryption.key': secret(
    '',
    keyPattern,
    keyAllowed,
    "The key that encrypts messages on this node's disk. If empty, messages are stored unencrypted.",
  ),
  'encryption.key.file': path('', 'A file that contains the value of encryption.key.'),
  'encryption.old.key': secret(
    '',
    keyPattern,
    keyAllowed,
    'The previous encryption key. To change the key, start the node with the new key in encryption.key and the previous key in this setting. To turn encryption off, set this and leave encryption.key empty: the node then decrypts its existing files and writes new files unencrypted.',
  ),
  'encryption.old.key.file': path('', 'A file that contains the value of encryption.old.key.'),
} as const satisfies Table;

export const encryptionKeys = (settings: Values<typeof encryptionSettings>): EncryptionKeys => ({
  key: readKey(settings['encryption.key']),
  oldKey: readKey(settings['encryption.old.key']),
});
