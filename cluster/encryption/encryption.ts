// The key of a node, from which the keys of its files follow. How it is stored: `node-key.ts`.

import { hkdfSync } from 'node:crypto';
import type { Random } from '../ports.ts';
import { EncryptionError, lostKeyText } from './errors.ts';
import { FileCipher, labelBytes } from './file-cipher.ts';

export const nodeKeyBytes = 32;
const nameBytes = 8;

export class Encryption {
  /** False: new files are plain, and encrypted ones can still be read. */
  readonly isOn: boolean;
  readonly #key: Buffer;
  /** The beginning of every label under this key. */
  readonly #name: Buffer;
  readonly #random: Pick<Random, 'bytes'>;

  constructor(key: Buffer, isOn: boolean, random: Pick<Random, 'bytes'>) {
    this.isOn = isOn;
    this.#key = key;
    this.#name = nameOf(key);
    this.#random = random;
  }

  /** True for a file that is plain although new ones are encrypted, or the reverse: it is rewritten in the background. */
  isOutdated(isEncrypted: boolean): boolean {
    return isEncrypted !== this.isOn;
  }

  /** For a new file. Null: it is plain. */
  create(): FileCipher | null {
    if (!this.isOn) return null;
    return this.#cipherOf(Buffer.concat([this.#name, this.#random.bytes(labelBytes - nameBytes)]));
  }

  /** For a file with this label. Throws `locked` if it was encrypted under the key of another node. */
  open(label: Buffer, path: string): FileCipher {
    if (!label.subarray(0, nameBytes).equals(this.#name)) throw new EncryptionError('locked', lostKeyText(path));
    return this.#cipherOf(label);
  }

  #cipherOf(label: Buffer): FileCipher {
    return cipherOf(this.#key, label, 'warren file');
  }
}

/** Tells keys apart without revealing anything of them. */
export const nameOf = (key: Buffer): Buffer => derive(key, Buffer.alloc(0), 'warren name', nameBytes);

/** A cipher with a key that follows from this one and the label. `use`: other uses get other keys. */
export const cipherOf = (key: Buffer, label: Buffer, use: string): FileCipher =>
  new FileCipher(label, derive(key, label, use, nodeKeyBytes));

const derive = (key: Buffer, salt: Buffer, use: string, length: number): Buffer =>
  Buffer.from(hkdfSync('sha256', key, salt, use, length));
