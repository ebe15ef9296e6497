// Files that are written once, from start to end, and then read: snapshots, also half-received ones, and streams' segments. They are encrypted here, below the code that
// writes and reads them: that code sees plain bytes at plain offsets.
//
//   header (64) | frames: 64 KiB, encrypted, and a tag of 16 bytes; the last one may be shorter
//
//   header:  0 u32 magic 'WREF' | 4 u16 version | 6 u16 0 | 8 label (32) | 40 … 60 0 | 60 u32 checksum of the bytes before
//
// Each frame can be read alone. Its nonce is the offset of its end. Only the last frame may be written twice, once it has grown; then it has another end. If it has not
// grown, it has the same bytes, because bytes are only appended. So no nonce is used for different bytes (`file-cipher.ts`).
//
// State owned, while a file is written: the bytes of its last frame.

import { crc32 } from '../checksums/sums.ts';
import { isDamage } from '../log/errors.ts';
import { readBytes, syncFile, writeAll } from '../log/whole-files.ts';
import { type Allocate, type Disk, type DiskFile, withOpen } from '../ports.ts';
import type { Encryption } from './encryption.ts';
import { EncryptionError } from './errors.ts';
import { type FileCipher, labelBytes, tagBytes } from './file-cipher.ts';

const magic = 0x46455257;
const version = 1;
const headerBytes = 64;
const frameBytes = 64 * 1024;
const storedFrameBytes = frameBytes + tagBytes;

/**
 * The disk for files that are written once. New ones are encrypted if encryption is on; plain and encrypted ones are read alike. Files are opened to `create` or to read
 * them, never to change them.
 */
export function encryptedDisk(disk: Disk, encryption: Encryption | undefined): Disk {
  if (encryption === undefined) return disk;
  return withOpen(disk, async (path, mode) => {
    const file = await disk.open(path, mode);
    try {
      if (mode === 'create') {
        const cipher = encryption.create();
        return cipher === null ? file : await createEncrypted(file, cipher, path);
      }
      const label = await readLabel(file);
      return label === null ? file : new EncryptedFile(file, encryption.open(label, path), path, false);
    } catch (error) {
      await file.close().catch(() => {});
      throw error;
    }
  });
}

/** True for a file of `encryptedDisk` that is encrypted. */
export const isEncrypted = (file: DiskFile): boolean => file instanceof EncryptedFile;

async function createEncrypted(file: DiskFile, cipher: FileCipher, path: string): Promise<EncryptedFile> {
  const header = Buffer.alloc(headerBytes);
  header.writeUInt32LE(magic, 0);
  header.writeUInt16LE(version, 4);
  cipher.label.copy(header, 8);
  header.writeUInt32LE(crc32(header.subarray(0, 60)), 60);
  await writeAll(file, [header], 0);
  return new EncryptedFile(file, cipher, path, true);
}

/** Null: the file is plain, or so damaged that its readers will notice. */
async function readLabel(file: DiskFile): Promise<Buffer | null> {
  const header = await readBytes(file, 0, headerBytes).catch((error: Error) => {
    if (isDamage(error)) return nothing;
    throw error;
  });
  if (header.length < headerBytes || header.readUInt32LE(0) !== magic) return null;
  if (crc32(header.subarray(0, 60)) !== header.readUInt32LE(60)) return null;
  if (header.readUInt16LE(4) !== version)
    throw new EncryptionError('locked', 'a file was encrypted by a newer version of Warren: use that version');
  return header.subarray(8, 8 + labelBytes);
}

/** Bytes before encryption, of a file with this many. */
function plainSize(bytes: number): number {
  const frames = Math.max(0, bytes - headerBytes);
  const rest = frames % storedFrameBytes;
  return Math.floor(frames / storedFrameBytes) * frameBytes + Math.max(0, rest - tagBytes);
}

const placeOf = (frame: number): number => headerBytes + frame * storedFrameBytes;

type Done = (error: Error | null) => void;

class EncryptedFile implements DiskFile {
  readonly #file: DiskFile;
  readonly #cipher: FileCipher;
  readonly #path: string;
  /** False: the file is whole, and only read. */
  readonly #isNew: boolean;
  /** Plain bytes, with those that are still in memory. */
  #size: number;
  /** The beginning of the last frame, which is not full. */
  #rest: Buffer[] = [];
  #restBytes = 0;
  /** The file has the last frame as it is now. */
  #isWritten = true;
  /** Operations run one after the other while the file is written: two of them may write the last frame. */
  #turn: Promise<void> = Promise.resolve();

  constructor(file: DiskFile, cipher: FileCipher, path: string, isNew: boolean) {
    this.#isNew = isNew;
    this.#file = file;
    this.#cipher = cipher;
    this.#path = path;
    this.#size = plainSize(file.size);
  }

  get size(): number {
    return this.#size;
  }
  get isDirect(): boolean {
    return this.#file.isDirect === true;
  }

  write(buffers: readonly Uint8Array[], offset: number, done: Done): void {
    this.#inTurn(() => this.#append(buffers, offset), done);
  }

  writeDurably(buffers: readonly Uint8Array[], offset: number, done: Done): void {
    this.write(buffers, offset, (error) => (error === null ? this.sync(done) : done(error)));
  }

  sync(done: Done): void {
    this.#inTurn(async () => {
      await this.#flush();
      await syncFile(this.#file);
    }, done);
  }

  read(offset: number, length: number, done: (error: Error | null, bytes: Buffer) => void, allocate?: Allocate): void {
    let found: Buffer = nothing;
    const work = async () => {
      await this.#flush();
      found = await this.#read(offset, Math.min(offset + length, this.#size), allocate);
    };
    const ended = (error: Error | null) => done(error, found);
    // Many parts of a file that is only read may be read at once.
    if (this.#isNew) this.#inTurn(work, ended);
    else settle(work(), ended);
  }

  truncate(): Promise<void> {
    return Promise.reject(new Error('an encrypted file cannot be truncated'));
  }

  async close(): Promise<void> {
    try {
      await this.#turn;
      await this.#flush();
    } finally {
      await this.#file.close();
    }
  }

  async #append(buffers: readonly Uint8Array[], offset: number): Promise<void> {
    if (offset !== this.#size)
      throw new Error(`an encrypted file is append-only: expected offset ${this.#size}, got ${offset}`);
    const place = placeOf(Math.floor(offset / frameBytes));
    const frames: Buffer[] = [];
    for (const bytes of buffers) this.#take(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length), frames);
    if (frames.length > 0) await writeAll(this.#file, frames, place);
  }

  /** Adds bytes to the last frame, and encrypts it whenever it is full. */
  #take(bytes: Buffer, frames: Buffer[]): void {
    for (let from = 0; from < bytes.length;) {
      const part = bytes.subarray(from, from + frameBytes - this.#restBytes);
      from += part.length;
      this.#size += part.length;
      this.#restBytes += part.length;
      const isFull = this.#restBytes === frameBytes;
      // The caller may write into its memory again once it has its answer.
      this.#rest.push(isFull ? part : Buffer.from(part));
      if (isFull) {
        frames.push(...this.#cipher.seal(this.#size, this.#rest));
        this.#rest = [];
        this.#restBytes = 0;
      }
      this.#isWritten = isFull;
    }
  }

  /** Writes the last frame as it is now. */
  async #flush(): Promise<void> {
    if (this.#isWritten) return;
    await writeAll(this.#file, this.#cipher.seal(this.#size, this.#rest), placeOf(Math.floor(this.#size / frameBytes)));
    this.#isWritten = true;
  }

  async #read(from: number, to: number, allocate?: Allocate): Promise<Buffer> {
    if (to <= from) return nothing;
    const first = Math.floor(from / frameBytes);
    const last = Math.floor((to - 1) / frameBytes);
    const start = placeOf(first);
    const stored = await readBytes(this.#file, start, placeOf(last + 1) - start, allocate);
    let plainBytes = 0;
    for (let frame = first; frame <= last; frame++) {
      const at = placeOf(frame) - start;
      const end = Math.min((frame + 1) * frameBytes, this.#size);
      const piece = this.#cipher.open(end, stored.subarray(at, at + storedFrameBytes));
      if (piece === null)
        throw new EncryptionError('corrupt', `encrypted data is damaged (${this.#path} at ${placeOf(frame)})`);
      // Plain frames are shorter than stored ones, so this overwrites no frame that is still to be opened.
      plainBytes += piece.copy(stored, plainBytes);
    }
    return stored.subarray(0, plainBytes).subarray(from - first * frameBytes, to - first * frameBytes);
  }

  #inTurn(work: () => Promise<void>, done: Done): void {
    const turn = this.#turn.then(work);
    this.#turn = turn.catch(() => {});
    settle(turn, done);
  }
}

const nothing = Buffer.alloc(0);

/** An exception in `done` is a bug, and must not count as a failure of the work. */
function settle(work: Promise<void>, done: Done): void {
  work.then(
    () => done(null),
    (error: Error) => done(error),
  );
}
