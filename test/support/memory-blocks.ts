// The port `BlockStore` in memory, with faults.

import type { Clock } from '../../cluster/index.ts';
import type { BlockStore } from '../../node/bridges/ports.ts';

export class MemoryBlocks implements BlockStore {
  readonly blockBytes: number;
  pushes = 0;
  fails = (_operation: 'push' | 'shift') => false;
  readonly #clock: Clock;
  readonly #rows = new Map<object, Buffer[]>();

  constructor(clock: Clock, blockBytes = 128 * 1024) {
    this.#clock = clock;
    this.blockBytes = blockBytes;
  }

  get bytes(): number {
    return [...this.#rows.values()].flat().length * this.blockBytes;
  }

  push(owner: object, block: Buffer, done: (isStored: boolean) => void): void {
    if (!this.#rows.has(owner)) this.#rows.set(owner, []);
    this.pushes++;
    this.#later(owner, (row) => done(!this.fails('push') && row.push(Buffer.from(block)) > 0));
  }

  shift(owner: object, done: (block: Buffer | null) => void): void {
    this.#later(owner, (row) => done(this.fails('shift') ? null : row.shift()!));
  }

  clear(owner: object): void {
    this.#rows.delete(owner);
  }

  #later(owner: object, task: (row: Buffer[]) => void): void {
    const row = this.#rows.get(owner)!;
    this.#clock.after(1, () => this.#rows.get(owner) === row && task(row));
  }
}
