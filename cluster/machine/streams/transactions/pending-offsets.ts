// The offsets that open transactions have committed for the consumer groups of one slot. PURE.
//
// State owned: these offsets, in the order of their arrival.
//
// Invariant: of two offsets for one partition the later one wins, whichever transaction ends first.

import type { ByteReader, Steps } from '../../bytes.ts';
import type { Sections } from '../../images.ts';
import { captureRows, restoreRows } from './json-rows.ts';

export interface PendingOffset {
  readonly producer: string;
  readonly group: string;
  readonly stream: number;
  readonly offset: number;
  readonly note: string;
  readonly epoch: number;
}

/** An offset takes as much memory as several other rows. A snapshot has both texts with it, in up to six bytes a character. */
export const rowsOf = ({ group, note }: Pick<PendingOffset, 'group' | 'note'>): number =>
  4 + Math.floor((group.length + note.length) / 32);

export class PendingOffsets {
  /** The sum of `rowsOf`. */
  rows = 0;
  readonly #all = new Set<PendingOffset>();
  readonly #byProducer = new Map<string, Set<PendingOffset>>();
  /** By group, stream and producer. */
  readonly #byPlace = new Map<string, Map<number, Map<string, PendingOffset>>>();

  /** By the uid of the stream. Undefined: the group has none. */
  of(group: string): ReadonlyMap<number, unknown> | undefined {
    return this.#byPlace.get(group);
  }

  countOf(producer: string): number {
    return this.#byProducer.get(producer)?.size ?? 0;
  }

  find(producer: string, group: string, stream: number): PendingOffset | undefined {
    return this.#byPlace.get(group)?.get(stream)?.get(producer);
  }

  add(row: PendingOffset): void {
    const { producer, group, stream } = row;
    const earlier = this.find(producer, group, stream);
    if (earlier !== undefined) this.#remove(earlier);
    const streams = this.#byPlace.get(group) ?? new Map<number, Map<string, PendingOffset>>();
    this.#byPlace.set(group, streams.set(stream, (streams.get(stream) ?? new Map()).set(producer, row)));
    this.#byProducer.set(producer, (this.#byProducer.get(producer) ?? new Set()).add(row));
    this.#all.add(row);
    this.rows += rowsOf(row);
  }

  /** Drops the offsets for a partition: all of them, or those up to `last`. */
  drop(group: string, stream: number, last?: PendingOffset): void {
    for (const row of this.#byPlace.get(group)?.get(stream)?.values() ?? []) {
      this.#remove(row);
      if (row === last) return;
    }
  }

  /** The producer's transaction has ended. Returns the offsets that count from now on. */
  end(producer: string, commits: boolean): readonly PendingOffset[] {
    const own = [...(this.#byProducer.get(producer) ?? [])];
    for (const row of own)
      if (commits) this.drop(row.group, row.stream, row);
      else this.#remove(row);
    return commits ? own : [];
  }

  #remove(row: PendingOffset): void {
    const { producer, group, stream } = row;
    const [own, streams] = [this.#byProducer.get(producer)!, this.#byPlace.get(group)!];
    const rivals = streams.get(stream)!;
    if (rivals.delete(producer) && rivals.size === 0) streams.delete(stream);
    if (streams.size === 0) this.#byPlace.delete(group);
    if (own.delete(row) && own.size === 0) this.#byProducer.delete(producer);
    this.#all.delete(row);
    this.rows -= rowsOf(row);
  }

  capture(sections: Sections): void {
    captureRows(sections, this.#all);
  }

  restore(reader: ByteReader): Steps {
    return restoreRows<PendingOffset>(reader, (row) => this.add(row));
  }
}
