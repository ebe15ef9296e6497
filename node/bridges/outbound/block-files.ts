// The port `BlockStore` in files without a name, which end with their process. Blocks are encrypted and checked with a key that is only in memory.
//
// State owned: each owner's files. A file is written and read once, from its start, and then gives its room back.
// Invariants: an owner has one operation at a time. Only one file at a time is created, synced or closed, so the logs keep their threads.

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

interface Row {
  readonly files: File[];
  readonly lane: Lane;
  hasWarned: boolean;
}

/** Runs its tasks one after the other. */
type Lane = <Result>(task: () => Promise<Result>) => Promise<Result>;

function createLane(): Lane {
  let last: Promise<unknown> = Promise.resolve();
  return (task) => {
    const result = last.then(task);
    last = result.then(ignore, ignore);
    return result;
  };
}

const ignore = () => {};
/** So many blocks can be written in one turn of a busy event loop. */
const lanesMax = 16;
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
  readonly #rows = new Map<object, Row>();
  readonly #lanes = Array.from({ length: lanesMax }, createLane);
  readonly #slowly = createLane();
  #owners = 0;
  #serial = 0;
  #used = 0;
  /** What the setting and the disk allowed at the last look. */
  #blocksMax = 0;

  constructor(disk: Disk, limits: BlockLimits, log: BridgeNode['log']) {
    this.#disk = disk;
    this.#limits = limits;
    this.#log = log;
  }

  push(owner: object, block: Buffer, done: (isStored: boolean) => void): void {
    if (!this.#rows.has(owner))
      this.#rows.set(owner, { files: [], lane: this.#lanes[this.#owners++ % lanesMax]!, hasWarned: false });
    this.#serve(
      owner,
      (files) => this.#write(files, block),
      (stored) => done(stored !== null),
    );
  }

  shift(owner: object, done: (block: Buffer | null) => void): void {
    this.#serve(owner, (files) => this.#read(files), done);
  }

  clear(owner: object): void {
    const row = this.#rows.get(owner);
    if (this.#rows.delete(owner)) void row!.lane(() => this.#close(row!.files));
  }

  #serve<Result>(owner: object, work: (files: File[]) => Promise<Result>, done: (result: Result | null) => void): void {
    const row = this.#rows.get(owner)!;
    const failed = ({ message }: Error) => {
      if (!row.hasWarned) this.#log.warn({ reason: message }, 'cannot buffer messages from a remote broker on disk');
      row.hasWarned = true;
      return null;
    };
    const isWanted = () => this.#rows.get(owner) === row;
    void row
      .lane(async () => (isWanted() ? work(row.files).catch(failed) : null))
      .then((result) => isWanted() && done(result));
  }

  async #write(files: File[], bytes: Buffer): Promise<void> {
    const serial = ++this.#serial;
    const isDue = serial % unsyncedBlocksMax === 0;
    const own = files.reduce((sum, { blocks }) => sum + blocks.length, 0);
    const hasRoom = () => own < ownFactor * (this.#blocksMax - this.#used);
    if (isDue || own === 0 || !hasRoom()) await this.#measure();
    if (!hasRoom()) throw new Error('the disk buffer is full: free some disk space, or raise bridges.spool.bytes.max');
    if (
      files.length === 0 ||
      files.at(-1)!.blocks.length >= Math.min(fileSize.blocksMax, fileSize.share * this.#blocksMax)
    )
      files.push({ handle: await this.#slowly(() => this.#create()), blocks: [], taken: 0 });
    const { handle, blocks } = files.at(-1)!;
    const cipher = createCipheriv(cipherName, this.#key, nonceOf(serial));
    await promisify(handle.write).call(handle, [cipher.update(bytes)], blocks.length * blockBytes);
    if (isDue) await this.#slowly(() => promisify(handle.sync).call(handle));
    cipher.final();
    blocks.push({ serial, tag: cipher.getAuthTag().toString('latin1') });
    this.#used++;
  }

  async #read(files: File[]): Promise<Buffer> {
    const file = files[0]!;
    const { serial, tag } = file.blocks[file.taken]!;
    const sealed = await promisify(file.handle.read).call(file.handle, file.taken * blockBytes, blockBytes);
    if (++file.taken === file.blocks.length) await this.#close(files.splice(0, 1));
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
    await this.#disk.remove(name).catch(ignore);
    await (await this.#disk.open(name, 'create')).close();
    const handle = await this.#disk.open(name, 'write');
    await this.#disk.remove(name).catch((error) => handle.close().then(() => Promise.reject(error)));
    return handle;
  }

  async #close(files: readonly File[]): Promise<void> {
    for (const { handle, blocks } of files) {
      await this.#slowly(() => handle.close()).catch(ignore);
      this.#used -= blocks.length;
    }
  }
}

function nonceOf(serial: number): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeDoubleBE(serial);
  return nonce;
}
