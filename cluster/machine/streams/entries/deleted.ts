// The entries that XDEL has removed from the middle of a stream, as runs of offsets. Their records stay until all older ones are removed. Since
// state-machine version 36. PURE.
//
// Invariants: runs ascend and do not touch each other, and no chunk is empty. A chunk never changes, so a snapshot can share it. No result depends on how
// the runs are divided into chunks.

import { countWhile } from '../../bisection.ts';
import type { ByteReader, Steps } from '../../bytes.ts';
import { ListImage, type Sections } from '../../images.ts';
import type { EntryId, OffsetRun } from './command.ts';

interface Chunk {
  readonly runs: readonly OffsetRun[];
  /** The number of offsets in these runs. */
  readonly count: number;
}

const chunkRunsMax = 128;

const countIn = (runs: readonly OffsetRun[]): number => runs.reduce((sum, [first, next]) => sum + next - first, 0);
const chunkOf = (runs: readonly OffsetRun[]): Chunk => ({ runs, count: countIn(runs) });

export class DeletedEntries {
  /** The highest id that was ever deleted. */
  highest: EntryId = [0, 0];
  runCount = 0;
  /** The number of offsets in all runs. */
  count = 0;
  #chunks: Chunk[] = [];

  /** The run that contains the offset, or else the next one. */
  runFrom(offset: number): OffsetRun | undefined {
    const [chunk, at] = this.#find(offset);
    return this.#chunks[chunk]?.runs[at];
  }

  has(offset: number): boolean {
    return this.skip(offset) > offset;
  }

  /** The first offset from this one on that is not deleted. */
  skip(offset: number): number {
    const run = this.runFrom(offset);
    return run !== undefined && run[0] <= offset ? run[1] : offset;
  }

  /** The runs that end after the offset, ascending. */
  *runsFrom(offset: number): Generator<OffsetRun> {
    for (let [chunk, at] = this.#find(offset); chunk < this.#chunks.length; chunk++, at = 0)
      yield* this.#chunks[chunk]!.runs.slice(at);
  }

  /** The runs that begin before the offset, descending. */
  *runsBefore(offset: number): Generator<OffsetRun> {
    for (let [chunk] = this.#find(offset); chunk >= 0; chunk--)
      yield* this.#chunks[chunk]?.runs.filter(([first]) => first < offset).reverse() ?? [];
  }

  /** The number of deleted offsets from this one on. */
  countFrom(offset: number): number {
    const [chunk, at] = this.#find(offset);
    const runs = this.#chunks[chunk]?.runs.slice(at) ?? [];
    let count = countIn(runs) - Math.max(0, offset - (runs[0]?.[0] ?? offset));
    for (let later = chunk + 1; later < this.#chunks.length; later++) count += this.#chunks[later]!.count;
    return count;
  }

  /** None of the offsets [first, next) may be deleted yet. */
  add(first: number, next: number): void {
    const [before, after] = [this.runFrom(first - 1), this.runFrom(next)];
    const joined = [before?.[1] === first ? before : undefined, after?.[0] === next ? after : undefined];
    for (const run of joined) if (run !== undefined) this.#splice(run[0], 1);
    this.#splice(first, 0, [joined[0]?.[0] ?? first, joined[1]?.[1] ?? next]);
  }

  /** Forgets the runs that end at the offset or before it. */
  forgetBefore(offset: number): void {
    const [chunk, at] = this.#find(offset);
    for (const { runs, count } of this.#chunks.splice(0, chunk)) {
      this.runCount -= runs.length;
      this.count -= count;
    }
    if (at > 0) this.#splice(0, at);
  }

  capture(sections: Sections): void {
    for (const number of [...this.highest, this.runCount]) sections.bytes.u64(number);
    if (this.runCount === 0) return;
    sections.add(
      new ListImage([...this.#chunks], (writer, { runs }) => {
        for (const run of runs) for (const offset of run) writer.u64(offset);
      }),
    );
  }

  /** Restores into a new object. */
  *restore(reader: ByteReader): Steps {
    this.highest = [reader.u64(), reader.u64()];
    this.runCount = reader.u64();
    for (let left = this.runCount; left > 0; left -= chunkRunsMax) {
      if (reader.isTired) yield;
      const chunk = chunkOf(Array.from({ length: Math.min(left, chunkRunsMax) }, () => [reader.u64(), reader.u64()]));
      this.#chunks.push(chunk);
      this.count += chunk.count;
    }
  }

  /** The position of the first run that ends after the offset; behind the last chunk if there is none. */
  #find(offset: number): [chunk: number, at: number] {
    const chunk = countWhile(this.#chunks.length, (number) => this.#chunks[number]!.runs.at(-1)![1] <= offset);
    const runs = this.#chunks[chunk]?.runs ?? [];
    return [chunk, countWhile(runs.length, (at) => runs[at]![1] <= offset)];
  }

  /** Replaces runs of one chunk, beginning with the first one that ends after the offset. */
  #splice(offset: number, removedCount: number, ...added: OffsetRun[]): void {
    const [chunk, at] = this.#find(offset);
    const own = [...(this.#chunks[chunk]?.runs ?? [])];
    this.count += countIn(added) - countIn(own.splice(at, removedCount, ...added));
    this.runCount += added.length - removedCount;
    // Small chunks are joined, so that their number stays far below that of the runs.
    const previous = this.#chunks[chunk - 1]?.runs;
    const joins = previous !== undefined && previous.length + own.length <= chunkRunsMax / 2;
    const runs = joins ? [...previous, ...own] : own;
    const parts = runs.length > chunkRunsMax ? [runs.splice(0, chunkRunsMax / 2), runs] : [runs];
    this.#chunks.splice(
      chunk - Number(joins),
      1 + Number(joins),
      ...parts.filter(({ length }) => length > 0).map(chunkOf),
    );
  }
}
