// The port `BlockStore` in files without a name, which end with their process. Blocks are encrypted and checked with a key that is only in memory.
//
// State owned: each owner's files. A file is written and read once, from its start, and then gives its room back.
// Invariant: one operation runs at a time, so the logs keep their threads.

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
  readonly blocks: { readonly serial: number; readonly tag: string }[];
  /** The number of blocks that were read. */
  taken: number;
}

const name = 'spool';
const cipherName = 'aes-256-gcm';
const blockBytes = 128 * 1024;
/** A file has this part of the room, and at most so many blocks. */
const fileSize = { share: 1 / 64, blocksMax: 512 };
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
  readonly #rows = new Map<object, File[]>();
  #last = Promise.resolve();
  #serial = 0;
  #used = 0;
  /** What the setting and the disk allowed at the last look. */
  #blocksMax = 0;
  readonly #warned = new WeakSet<File[]>();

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
    this.#serve(owner, (row) => this.#read(row), done);
  }

  clear(owner: object): void {
    const row = this.#rows.get(owner);
    if (this.#rows.delete(owner)) this.#last = this.#last.then(() => this.#close(row!));
  }

  #serve<Result>(owner: object, work: (row: File[]) => Promise<Result>, done: (result: Result | null) => void): void {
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

  async #write(row: File[], bytes: Buffer): Promise<void> {
    const serial = ++this.#serial;
    const isDue = serial % unsyncedBlocksMax === 0;
    const own = row.reduce((sum, { blocks }) => sum + blocks.length, 0);
    const hasRoom = () => own < ownFactor * (this.#blocksMax - this.#used);
    if (isDue || own === 0 || !hasRoom()) await this.#measure();
    if (!hasRoom()) throw new Error('their room is used up: free the disk, or raise bridges.spool.bytes.max');
    if (row.length === 0 || row.at(-1)!.blocks.length >= Math.min(fileSize.blocksMax, fileSize.share * this.#blocksMax))
      row.push({ handle: await this.#create(), blocks: [], taken: 0 });
    const { handle, blocks } = row.at(-1)!;
    const cipher = createCipheriv(cipherName, this.#key, nonceOf(serial));
    await promisify(handle.write).call(handle, [cipher.update(bytes)], blocks.length * blockBytes);
    if (isDue) await promisify(handle.sync).call(handle);
    cipher.final();
    blocks.push({ serial, tag: cipher.getAuthTag().toString('latin1') });
    this.#used++;
  }

  async #read(row: File[]): Promise<Buffer> {
    const file = row[0]!;
    const { serial, tag } = file.blocks[file.taken]!;
    const sealed = await promisify(file.handle.read).call(file.handle, file.taken * blockBytes, blockBytes);
    if (++file.taken === file.blocks.length) await this.#close(row.splice(0, 1));
    const decipher = createDecipheriv(cipherName, this.#key, nonceOf(serial)).setAuthTag(Buffer.from(tag, 'latin1'));
    const bytes = decipher.update(sealed);
    decipher.final();
    return bytes;
  }

  /** The files take at most half of the room that the disk would have above its alarm. */
  async #measure(): Promise<void> {
    const { free } = await this.#disk.space();
    const room = free + this.#used * blockBytes - this.#limits.alarmBytes();
    this.#blocksMax = Math.floor(Math.min(this.#limits.bytesMax, room / 2) / blockBytes);
  }

  /** A crash may have left the name. A file that is opened for `write` takes one descriptor, and a new one two. */
  async #create(): Promise<DiskFile> {
    await this.#disk.remove(name).catch(() => {});
    await (await this.#disk.open(name, 'create')).close();
    const handle = await this.#disk.open(name, 'write');
    await this.#disk.remove(name).catch((error) => handle.close().then(() => Promise.reject(error)));
    return handle;
  }

  async #close(files: readonly File[]): Promise<void> {
    for (const { handle, blocks } of files) {
      await handle.close().catch(() => {});
      this.#used -= blocks.length;
    }
  }
}

function nonceOf(serial: number): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeDoubleBE(serial);
  return nonce;
}
