// The closed ranges that wait for their segments, oldest first, and how their copying keeps up with the ranges that fill behind them.
//
// With a second closed range a replica applies nothing until both are copied, and its publishers wait for seconds. So each waiting range has a progress: the part
// that is done of all copying up to its own end. By that and the fill of its replica's open range:
//
//   below `urgentFill`   the copying rests after each piece
//   above it             the copying does not rest
//   above `heldFill`     the replica applies no more until the next piece is copied: publishers wait for milliseconds many times
//
// State owned: the order of the waiting ranges, and how far each has come. Invariant: only a range that is being copied, or waits behind one, holds its replica.

import type { ClosedRecords } from '../machine/streams/open-range.ts';
import type { StreamReplica } from './stream-replica.ts';

/** Fills of the open range, by progress. */
const urgentFill = (progress: number): number => 0.05 + 0.45 * progress;
const heldFill = (progress: number): number => 0.3 + 0.65 * progress;

export interface Waiting {
  readonly replica: StreamReplica;
  readonly closed: ClosedRecords;
}

interface Row extends Waiting {
  readonly bytes: number;
  /** Bytes to copy up to this range's end, when it began to wait. */
  readonly way: number;
  /** The part of this range that is copied, in [0, 1]. */
  done: number;
}

export class Backlog {
  #rows: Row[] = [];

  get first(): Waiting | undefined {
    return this.#rows[0];
  }

  /** True if the copying is behind, and must not rest. */
  get isUrgent(): boolean {
    for (const [{ replica }, progress] of this.#progress())
      if (replica.machine.closed.length > 1 || replica.machine.fill > urgentFill(progress)) return true;
    return false;
  }

  /** Sets all ranges that can be copied now: one of each replica at most. Those that waited before keep their places. */
  set(all: readonly Waiting[]): void {
    const isIn = (list: readonly Waiting[], { closed }: Waiting) => list.some((other) => other.closed === closed);
    for (const row of this.#rows) if (!isIn(all, row)) hold(row.replica, Number.POSITIVE_INFINITY);
    this.#rows = this.#rows.filter((row) => isIn(all, row));
    for (const waiting of all) {
      if (isIn(this.#rows, waiting)) continue;
      const bytes = waiting.closed.range.totalBytes;
      const way = this.#rows.reduce((sum, row) => sum + leftOf(row), bytes);
      this.#rows.push({ ...waiting, bytes, way, done: 0 });
      this.#holdAll();
    }
  }

  /** This part of a range is copied. */
  advance(closed: ClosedRecords, done: number): void {
    const row = this.#rows.find((one) => one.closed === closed);
    if (row !== undefined) row.done = done;
    this.#holdAll();
  }

  #holdAll(): void {
    for (const [{ replica }, progress] of this.#progress()) hold(replica, heldFill(progress));
  }

  *#progress(): Generator<[Row, number]> {
    let left = 0;
    for (const row of this.#rows) {
      left += leftOf(row);
      yield [row, 1 - left / row.way];
    }
  }
}

const leftOf = ({ bytes, done }: Row): number => bytes * (1 - done);

function hold({ group, machine }: StreamReplica, fill: number): void {
  const wasHeld = machine.keptLog.isFull();
  machine.fillMax = fill;
  if (wasHeld) group.resume();
}
