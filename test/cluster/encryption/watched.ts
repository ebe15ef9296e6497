// Watches that no nonce is ever used for different bytes under one key.

import { createHash } from 'node:crypto';
import { expect } from 'vitest';
import type { Encryption } from '../../../cluster/encryption/encryption.ts';
import type { FileCipher } from '../../../cluster/encryption/file-cipher.ts';

/** The same encryption. Only ciphers of new files may encrypt, each place with the same bytes. */
export function watched(encryption: Encryption): Encryption {
  const [create, open] = [encryption.create.bind(encryption), encryption.open.bind(encryption)];
  encryption.create = () => {
    const cipher = create();
    if (cipher !== null) watch(cipher);
    return cipher;
  };
  encryption.open = (label, path) => {
    const cipher = open(label, path);
    cipher.seal = () => expect.fail(`an old file is written under its key (${path})`);
    return cipher;
  };
  return encryption;
}

function watch(cipher: FileCipher): void {
  const seal = cipher.seal.bind(cipher);
  const pieces = new Map<number, string>();
  cipher.seal = (place, piece) => {
    const hash = createHash('sha256');
    for (const bytes of piece) hash.update(bytes);
    const digest = hash.digest('hex');
    if ((pieces.get(place) ?? digest) !== digest) expect.fail(`the nonce ${place} is used for different bytes`);
    pieces.set(place, digest);
    return seal(place, piece);
  };
}
