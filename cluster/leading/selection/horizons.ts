// How far a search must look in each priority of one queue. PURE.
//
// The horizon of a priority moves only if that has a new message or a latecomer, so searches spend nothing on the other priorities. The usual one
// moves with each change: its messages are in too many kinds of lists to find its last one cheaply.
//
// Invariant: no ready message comes after the horizon of its priority.

import type { Place, Queue } from '../../machine/queue/queue.ts';
import type { Latecomer } from '../../machine/queue/selecting.ts';

/** Before all messages. */
export const beginning: Place = { index: 0, ordinal: 0 };

export class Horizons {
  /** The horizon of the whole queue. Each change of the queue makes a new object. */
  last = beginning;
  /** By priority. Those without messages have none. */
  #places: Place[] = [];

  of(priority: number): Place {
    return this.#places[priority] ?? beginning;
  }

  /** The highest priority that can have messages. */
  get highest(): number {
    return this.#places.length - 1;
  }

  /** Returns the highest priority whose horizon has moved. `applied`: the last entry. `latecomers`: since the last call; null: unknown. */
  follow({ ranks, terms }: Queue, applied: number, latecomers: readonly Latecomer[] | null): number {
    const moved = new Set([terms.rankUsual, ...(ranks?.priorities(latecomers ? this.last.index + 1 : 0) ?? [])]);
    for (const { priority } of latecomers ?? []) moved.add(priority);
    const places: Place[] = [];
    for (const priority of ranks?.priorities() ?? []) places[priority] = this.of(priority);
    this.last = { index: applied, ordinal: 0xffff };
    for (const priority of moved) places[priority] = this.last;
    this.#places = places;
    return Math.max(...moved);
  }
}
