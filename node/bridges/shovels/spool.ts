// Bytes that wait in order: a few in memory, and further ones on the disk once their reader has fallen behind.
//
//   add ──► tail ──► unwritten blocks ──► (the disk) ──► head ──► read
//
// State owned: those bytes, and how many were read lately.

import type { Timer } from '../../../cluster/index.ts';
import type { BareRun } from '../work.ts';

export interface SpoolHost {
  /** Something else waits behind the next bytes. */
  isUrgent(): boolean;
  /** The spool may have bytes to read, or room. */
  changed(): void;
  /** Stored bytes are lost. */
  failed(): void;
}

const unwrittenBlocksMax = 2;
/** A reader keeps up if it takes more than the buffers of sockets hold, in a tenth of the time that RabbitMQ allows. */
const pace = { bytes: 8 * 1024 * 1024, milliseconds: 3_000 };
const empty: Buffer = Buffer.alloc(0);

export class Spool {
  readonly #run: BareRun;
  readonly #host: SpoolHost;
  readonly #unwritten: Buffer[] = [];
  /** Blocks that were written or read. New ones would live long enough to cost full garbage collections. */
  #spare: Buffer[] = [];
  #head = empty;
  /** The block that the head is in, unless that is from the disk. */
  #headBlock = empty;
  #tail = empty;
  #tailBytes = 0;
  /** Blocks on the disk, with the one that is being read. */
  #stored = 0;
  #isReading = false;
  #isWriting = false;
  #readBytes = 0;
  /** The disk has refused a block, and the timer has not ended since. */
  #isRefused = false;
  #timer: Timer | null = null;

  constructor(run: BareRun, host: SpoolHost) {
    this.#run = run;
    this.#host = host;
  }

  /** Further bytes should wait. */
  get isFull(): boolean {
    return this.#unwritten.length >= unwrittenBlocksMax;
  }

  add(bytes: Buffer): void {
    for (let at = 0; at < bytes.length;) {
      if (this.#tailBytes === 0) this.#tail = this.#spare.pop() ?? Buffer.allocUnsafe(this.#run.node.blocks.blockBytes);
      const copied = bytes.copy(this.#tail, this.#tailBytes, at);
      at += copied;
      this.#tailBytes += copied;
      if (this.#tailBytes === this.#tail.length) this.#unwritten.push(this.#takeTail());
    }
  }

  /** Fills `target` from `start` on, as far as it can now. Returns where it has stopped. */
  read(target: Buffer, start: number): number {
    let at = start;
    while (at < target.length && (this.#head.length > 0 || this.#advance())) {
      const copied = this.#head.copy(target, at);
      this.#head = copied < this.#head.length ? this.#head.subarray(copied) : empty;
      at += copied;
    }
    this.#readBytes += at - start;
    return at;
  }

  /** Must follow `add`, and a change of `isUrgent`. */
  makeRoom(): void {
    if (!this.isFull || this.#isWriting || this.#isRefused) return;
    if (this.#stored > 0 || this.#host.isUrgent()) this.#write();
    else if (this.#timer === null) this.#wait();
  }

  /** No call of the host follows. */
  close(): void {
    this.#timer?.cancel();
    this.#run.node.blocks.clear(this.#run.session);
  }

  #takeTail(): Buffer {
    const bytes = this.#tail.subarray(0, this.#tailBytes);
    this.#tail = empty;
    this.#tailBytes = 0;
    return bytes;
  }

  /** Returns whether the head has bytes again. */
  #advance(): boolean {
    if (this.#headBlock.length > 0 && this.#spare.length < unwrittenBlocksMax) this.#spare.push(this.#headBlock);
    this.#headBlock = empty;
    if (this.#stored > 0) this.#load();
    else if (!this.#isWriting) {
      this.#headBlock = this.#unwritten[0] ?? this.#tail;
      this.#head = this.#unwritten.shift() ?? this.#takeTail();
    }
    return this.#head.length > 0;
  }

  #load(): void {
    if (this.#isReading) return;
    const { node, session, compartment } = this.#run;
    this.#isReading = true;
    node.blocks.shift(session, (block) =>
      compartment.run(() => {
        if (block === null) return this.#host.failed();
        this.#isReading = false;
        this.#stored--;
        this.#head = block;
        this.#host.changed();
      }),
    );
  }

  #wait(): void {
    const { node, after } = this.#run;
    this.#readBytes = 0;
    this.#timer = after(Math.min(pace.milliseconds, node.options.remoteMilliseconds / 10), () => {
      this.#timer = null;
      this.#isRefused = false;
      if (this.isFull && this.#readBytes < pace.bytes) this.#write();
      else this.makeRoom();
    });
  }

  #write(): void {
    const { node, session, compartment } = this.#run;
    this.#timer?.cancel();
    this.#timer = null;
    this.#isWriting = true;
    node.blocks.push(session, this.#unwritten[0]!, (isStored) =>
      compartment.run(() => {
        this.#isWriting = false;
        this.#isRefused = !isStored;
        if (isStored) {
          this.#spare = this.#unwritten.splice(0, 1);
          this.#stored++;
          this.makeRoom();
        } else this.#wait();
        this.#host.changed();
      }),
    );
  }
}
