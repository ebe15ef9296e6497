// The port `BlockStore` in files without a name, which end with their process. Blocks are encrypted and checked with a key that is only in memory.
//
// State owned: the files, their free slots, and each owner's blocks.
// Invariant: one operation runs at a time, so the logs keep their threads, and no slot is written while it is read.

import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import { promisify } from 'node:util';
import type { Disk, DiskFile } from '../../../cluster/index.ts';
import type { BlockStore, BridgeNode } from '../ports.ts';

export interface BlockLimits {
  readonly bytesMax: number;
  /** The free bytes of the disk at which its alarm begins. */
  alarmBytes(): number;
}

interface File {
  readonly handle: DiskFile;
  readonly free: number[];
}

interface Block {
  readonly file: File;
  readonly slot: number;
  readonly serial: number;
  readonly tag: string;
}

const name = 'spool';
const cipherName = 'aes-256-gcm';
const blockBytes = 128 * 1024;
const fileSlots = 512;
/** Many unwritten pages would delay the syncs of the logs. */
const unsyncedBlocksMax = 64;
/** An owner takes at most this many times the room that it leaves to the others. */
const ownFactor = 3;

export class BlockFiles implements BlockStore {
  readonly blockBytes = blockBytes;
  readonly #disk: Disk;
  readonly #limits: BlockLimits;
  readonly #log: BridgeNode['log'];
  readonly #key = randomBytes(32);
  readonly #rows = new Map<object, Block[]>();
  #files: File[] = [];
  #last = Promise.resolve();
  #serial = 0;
  #used = 0;
  /** What the setting and the disk allowed at the last look. */
  #slotsMax = 0;
  readonly #warned = new WeakSet<Block[]>();

  constructor(disk: Disk, limits: BlockLimits, log: BridgeNode['log']) {
    this.#disk = disk;
    this.#limits = limits;
    this.#log = log;
  }

  push(owner: object, block: Buffer, done: (isStored: boolean) => void): void {
    if (!this.#rows.has(owner)) this.#rows.set(owner, []);
    this.#serve(
      owner,
      (row) => this.#write(row, block),
      (stored) => done(stored !== null),
    );
  }

  shift(owner: object, done: (block: Buffer | null) => void): void {
    this.#serve(owner, (row) => this.#read(row.shift()!), done);
  }

  clear(owner: object): void {
    const row = this.#rows.get(owner);
    if (this.#rows.delete(owner)) this.#last = this.#last.then(() => this.#free(row!));
  }

  #serve<Result>(owner: object, work: (row: Block[]) => Promise<Result>, done: (result: Result | null) => void): void {
    const row = this.#rows.get(owner)!;
    const failed = ({ message }: Error) => {
      if (!this.#warned.has(row))
        this.#log.warn({ reason: message }, 'messages from another broker cannot wait on the disk');
      this.#warned.add(row);
      return null;
    };
    this.#last = this.#last.then(async () => {
      const result = this.#rows.get(owner) === row ? await work(row).catch(failed) : null;
      if (this.#rows.get(owner) === row) done(result);
    });
  }

  async #write(row: Block[], bytes: Buffer): Promise<void> {
    const serial = ++this.#serial;
    const isDue = serial % unsyncedBlocksMax === 0;
    const hasRoom = () => row.length < ownFactor * (this.#slotsMax - this.#used);
    if (isDue || row.length === 0 || !hasRoom()) await this.#measure();
    if (!hasRoom()) throw new Error('their room is used up: free the disk, or raise bridges.spool.bytes.max');
    const file = this.#files.find(({ free }) => free.length > 0) ?? (await this.#addFile());
    const cipher = createCipheriv(cipherName, this.#key, nonceOf(serial));
    const sealed = cipher.update(bytes);
    cipher.final();
    const block = { file, slot: file.free.pop()!, serial, tag: cipher.getAuthTag().toString('latin1') };
    this.#used++;
    try {
      await promisify(file.handle.write).call(file.handle, [sealed], block.slot * blockBytes);
      if (isDue) await promisify(file.handle.sync).call(file.handle);
    } catch (error) {
      await this.#free([block]);
      throw error;
    }
    row.push(block);
  }

  async #read(block: Block): Promise<Buffer> {
    const { file, slot, serial, tag } = block;
    const read = promisify(file.handle.read).call(file.handle, slot * blockBytes, blockBytes);
    const sealed = await read.finally(() => this.#free([block]));
    const decipher = createDecipheriv(cipherName, this.#key, nonceOf(serial)).setAuthTag(Buffer.from(tag, 'latin1'));
    const bytes = decipher.update(sealed);
    decipher.final();
    return bytes;
  }

  /** The files take at most half of the room that the disk would have above its alarm. */
  async #measure(): Promise<void> {
    const { free } = await this.#disk.space();
    const room = this.#files.reduce((sum, { handle }) => sum + handle.size, free - this.#limits.alarmBytes());
    this.#slotsMax = Math.floor(Math.min(this.#limits.bytesMax, room / 2) / blockBytes);
  }

  async #addFile(): Promise<File> {
    // A crash may have left the name.
    await this.#disk.remove(name).catch(() => {});
    const handle = await this.#disk.open(name, 'create');
    await this.#disk.remove(name).catch((error) => handle.close().then(() => Promise.reject(error)));
    const file = { handle, free: Array.from({ length: fileSlots }, (_, index) => fileSlots - 1 - index) };
    this.#files.push(file);
    return file;
  }

  async #free(blocks: readonly Block[]): Promise<void> {
    for (const { file, slot } of blocks) {
      this.#used--;
      if (file.free.push(slot) < fileSlots) continue;
      this.#files = this.#files.filter((other) => other !== file);
      await file.handle.close().catch(() => {});
    }
  }
}

function nonceOf(serial: number): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeDoubleBE(serial);
  return nonce;
}
