// Reads that bypass the system's cache (O_DIRECT): they return what is on the disk, and not what was once written to it.
//
// The system requires offsets, lengths and the buffer's address to be multiples of a block. Node.js does not expose addresses, so an aligned place
// within a buffer is found by trial.

import fs from 'node:fs';
import type { DiskFile } from '../ports.ts';

const blockBytes = 4096;
/** Bytes read at a time. */
const pieceBytes = 1024 * 1024;
/** Buffers begin at a multiple of this. */
const addressStep = 16;

/** Opens a file for reads past the system's cache; null if this system or file system has no such reads. */
export async function openDirect(file: string): Promise<DiskFile | null> {
  const { O_RDONLY, O_DIRECT } = fs.constants;
  if (process.platform !== 'linux' || O_DIRECT === undefined) return null;
  const handle = await fs.promises.open(file, O_RDONLY | O_DIRECT).catch((error: NodeJS.ErrnoException) => {
    if (isRefusal(error)) return null;
    throw error;
  });
  if (handle === null) return null;
  try {
    const { size } = await handle.stat();
    const buffer = await alignedBuffer(handle);
    if (buffer !== null) return new DirectFile(handle, size, buffer);
  } catch (error) {
    await handle.close();
    throw error;
  }
  await handle.close();
  return null;
}

const isRefusal = ({ code }: NodeJS.ErrnoException): boolean => code === 'EINVAL' || code === 'ENOTSUP';

/** A part of a larger buffer with an address that the system accepts. */
async function alignedBuffer(handle: fs.promises.FileHandle): Promise<Buffer | null> {
  const whole = Buffer.allocUnsafeSlow(pieceBytes + blockBytes);
  // Large buffers begin right after the header of their page.
  for (let tried = 0; tried < blockBytes; tried += addressStep) {
    const shift = (2 * blockBytes - addressStep - tried) % blockBytes;
    try {
      await handle.read(whole, shift, blockBytes, 0);
      return whole.subarray(shift, shift + pieceBytes);
    } catch (error) {
      if (!isRefusal(error as NodeJS.ErrnoException)) throw error;
    }
  }
  return null;
}

class DirectFile implements DiskFile {
  readonly isDirect = true;
  readonly size: number;
  readonly #handle: fs.promises.FileHandle;
  readonly #buffer: Buffer;
  /** One read at a time, because all reads share the buffer. */
  #reading: Promise<unknown> = Promise.resolve();

  constructor(handle: fs.promises.FileHandle, size: number, buffer: Buffer) {
    this.#handle = handle;
    this.size = size;
    this.#buffer = buffer;
  }

  read(offset: number, length: number, done: (error: Error | null, bytes: Buffer) => void): void {
    const read = this.#reading.then(() => this.#read(offset, Math.max(0, Math.min(length, this.size - offset))));
    this.#reading = read.catch(() => {});
    read.then(
      (bytes) => done(null, bytes),
      (error: Error) => done(error, Buffer.alloc(0)),
    );
  }

  async #read(offset: number, length: number): Promise<Buffer> {
    const bytes = Buffer.allocUnsafeSlow(length);
    for (let filled = 0; filled < length;) {
      const skipped = (offset + filled) % blockBytes;
      // Read no more than is asked for: the scrub reads many small records, far apart.
      const wanted = Math.min(pieceBytes, Math.ceil((skipped + length - filled) / blockBytes) * blockBytes);
      const { bytesRead } = await this.#handle.read(this.#buffer, 0, wanted, offset + filled - skipped);
      if (bytesRead <= skipped) return bytes.subarray(0, filled);
      filled += this.#buffer.copy(bytes, filled, skipped, bytesRead);
    }
    return bytes;
  }

  async close(): Promise<void> {
    await this.#reading;
    await this.#handle.close();
  }

  write = refuse;
  writeDurably = refuse;
  sync(done: (error: Error | null) => void): void {
    done(null);
  }
  truncate(): Promise<void> {
    return Promise.reject(readOnly());
  }
}

const readOnly = () => Object.assign(new Error('file is open read-only'), { code: 'EBADF' });

function refuse(_buffers: readonly Uint8Array[], _offset: number, done: (error: Error | null) => void): void {
  done(readOnly());
}
