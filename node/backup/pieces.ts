// Packs the bytes of a backup into objects, and reads them back. Each piece is checked and encrypted alone, so a restore reads only what it needs.
//
//   object:           pieces, one after the other
//   encrypted piece:  salt (16) | bytes, by AES-256-GCM with a key from the salt | tag (16)
//
// State owned, while writing: the object that fills, and the one that is being stored.

import { createCipheriv, createDecipheriv, createHash, hkdfSync, randomBytes } from 'node:crypto';
import { ahead, BackupProblem } from './site.ts';
import type { ObjectStore } from './stores/store.ts';

/** `sha256`: of the stored bytes, in base64. */
export type Piece = readonly [object: string, start: number, length: number, sha256: string];
/** Bytes of any length. */
export type Blob = readonly Piece[];

export const objectsFolder = 'objects';
/** An object is stored once it has this size, and no piece is larger. */
const objectBytes = 16 * 1024 * 1024;
const saltBytes = 16;
const tagBytes = 16;
/** Each piece has a key of its own, so the nonce can be the same. */
const nonce = Buffer.alloc(12);

const derive = (key: Buffer, salt: Uint8Array, use: string): Buffer =>
  Buffer.from(hkdfSync('sha256', key, salt, `warren backup ${use}`, 32));
const hashOf = (parts: readonly Buffer[]): string =>
  parts.reduce((hash, part) => hash.update(part), createHash('sha256')).digest('base64');

/** Tells keys apart, and nothing about them. Null: no encryption. */
export const keyIdOf = (key: Buffer | null): string | null =>
  key && derive(key, Buffer.alloc(0), 'key id').toString('hex', 0, 8);

export const storedBytesOf = (blob: Blob): number => blob.reduce((sum, [, , length]) => sum + length, 0);

export class PieceWriter {
  /** The objects that were begun, by their names below `objectsFolder`. */
  readonly objects: string[] = [];
  bytes = 0;
  readonly #store: ObjectStore;
  readonly #key: Buffer | null;
  readonly #backup: string;
  readonly #onAdded: (bytes: number) => void;
  #parts: Buffer[] = [];
  #filled = 0;
  #storing: Promise<void> = Promise.resolve();

  constructor(store: ObjectStore, key: Buffer | null, backup: string, onAdded: (bytes: number) => void) {
    this.#onAdded = onAdded;
    this.#store = store;
    this.#key = key;
    this.#backup = backup;
  }

  /** The bytes must not change afterwards. They are in the store only after `flush`. */
  async add(bytes: Buffer): Promise<Blob> {
    const blob: Piece[] = [];
    for (let at = 0; at < bytes.length; at += objectBytes) {
      const parts = seal(bytes.subarray(at, at + objectBytes), this.#key);
      const length = parts.reduce((sum, part) => sum + part.length, 0);
      if (this.#filled === 0) this.objects.push(`${this.#backup}.${this.objects.length}`);
      blob.push([this.objects.at(-1)!, this.#filled, length, hashOf(parts)]);
      this.#parts.push(...parts);
      this.#filled += length;
      this.bytes += length;
      this.#onAdded(length);
      // One object fills while another one is stored.
      if (this.#filled >= objectBytes) await this.#beginStoring();
    }
    return blob;
  }

  async flush(): Promise<void> {
    if (this.#filled > 0) await this.#beginStoring();
    await this.#storing;
  }

  /** Resolves once the objects before this one are stored. */
  #beginStoring(): Promise<void> {
    const [name, parts, earlier] = [this.objects.at(-1)!, this.#parts, this.#storing];
    [this.#parts, this.#filled] = [[], 0];
    this.#storing = ahead(earlier.then(() => this.#store.put(`${objectsFolder}/${name}`, parts)));
    return earlier;
  }
}

function seal(bytes: Buffer, key: Buffer | null): Buffer[] {
  if (key === null) return [bytes];
  const salt = randomBytes(saltBytes);
  const cipher = createCipheriv('aes-256-gcm', derive(key, salt, 'piece'), nonce);
  return [salt, cipher.update(bytes), cipher.final(), cipher.getAuthTag()];
}

/** A piece is missing, or not as it was written. */
export class Damage extends BackupProblem {}

/** `bytes`: what the store has from the start of the piece on; null: no such object. Returns the stored bytes of the piece. */
export function checkPiece(bytes: Buffer | null, [object, , length, sha256]: Piece): Buffer {
  const name = `${objectsFolder}/${object}`;
  if (bytes === null) throw new Damage(`${name} is missing`);
  if (bytes.length < length) throw new Damage(`${name} is truncated`);
  if (hashOf([bytes.subarray(0, length)]) !== sha256) throw new Damage(`${name} does not match its checksum`);
  return bytes.subarray(0, length);
}

export async function readBlob(store: ObjectStore, key: Buffer | null, blob: Blob): Promise<Buffer> {
  const parts: Buffer[] = [];
  for (const piece of blob) {
    const [object, start, length] = piece;
    const stored = checkPiece(await store.get(`${objectsFolder}/${object}`, { start, length }), piece);
    parts.push(key === null ? stored : unseal(stored, key, piece));
  }
  return parts.length === 1 ? parts[0]! : Buffer.concat(parts);
}

function unseal(stored: Buffer, key: Buffer, [object]: Piece): Buffer {
  try {
    const decipher = createDecipheriv('aes-256-gcm', derive(key, stored.subarray(0, saltBytes), 'piece'), nonce, {
      authTagLength: tagBytes,
    });
    const bytes = decipher.setAuthTag(stored.subarray(-tagBytes)).update(stored.subarray(saltBytes, -tagBytes));
    decipher.final();
    return bytes;
  } catch {
    throw new Damage(`${objectsFolder}/${object} was not encrypted with this key`);
  }
}
