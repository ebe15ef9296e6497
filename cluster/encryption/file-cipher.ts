// Encrypts one file, with AES-256-GCM and a key of its own.
//
// The key follows from the node's key and the file's label, which is stored in the file's header: 8 bytes that name the node's key, and 24 random ones.
//
// Proof that no nonce is used twice under a key with different bytes, which would reveal both:
//   - a label is drawn when a process creates a file, and only that process encrypts under it. Later ones read the file, copy its encrypted bytes as they are, and
//     write nothing but plain footers into it;
//   - the nonce is the place of a piece in its file, and the process encrypts each place once (log files: `log/payloads.ts`), or again only with the same bytes (files
//     written from start to end: `encrypted-file.ts`). A write that is retried writes the same encrypted bytes;
//   - another file that takes this one's room or name on the disk has another label.

import { createCipheriv, createDecipheriv } from 'node:crypto';

export const labelBytes = 32;
export const tagBytes = 16;
const algorithm = 'aes-256-gcm';
const nonceBytes = 12;

export class FileCipher {
  readonly label: Buffer;
  readonly #key: Buffer;
  readonly #nonce = Buffer.alloc(nonceBytes);

  constructor(label: Buffer, key: Buffer) {
    this.label = label;
    this.#key = key;
  }

  /** Encrypts a piece that consists of these buffers. Returns as many of the same lengths, and the tag. */
  seal(place: number, piece: readonly Uint8Array[]): Buffer[] {
    const cipher = createCipheriv(algorithm, this.#key, this.#nonceOf(place));
    const sealed = piece.map((bytes) => cipher.update(bytes));
    cipher.final();
    sealed.push(cipher.getAuthTag());
    return sealed;
  }

  /** Decrypts a piece with its tag. Null: these are not the bytes that were written at this place. */
  open(place: number, sealed: Buffer): Buffer | null {
    const end = sealed.length - tagBytes;
    if (end < 0) return null;
    const decipher = createDecipheriv(algorithm, this.#key, this.#nonceOf(place), { authTagLength: tagBytes });
    decipher.setAuthTag(sealed.subarray(end));
    const piece = decipher.update(sealed.subarray(0, end));
    try {
      decipher.final();
      return piece;
    } catch {
      return null;
    }
  }

  #nonceOf(place: number): Buffer {
    this.#nonce.writeUInt32BE(Math.floor(place / 0x1_0000_0000), 4);
    this.#nonce.writeUInt32BE(place >>> 0, 8);
    return this.#nonce;
  }
}
