// Counts the records that retention has removed before a bridge read them.
//
// State owned: the offset that comes next, and the gaps of this turn of the event loop.

import type { BareRun, Run } from './work.ts';

/** Up to where the gaps of a stream are in a bridge's count, which outlives its works. */
const counted = new WeakMap<Run['progress'], { readonly uid: number; to: number }>();

export class Skips {
  readonly #run: Run;
  #expected = 0;
  #gaps: (readonly [from: number, to: number])[] = [];

  constructor(run: Run) {
    this.#run = run;
  }

  /** A reader begins here. In an emptied stream no record would show its gap, and it would store a place beyond that. */
  begin(offset: number): void {
    this.#expected = offset;
    this.#note(Number.POSITIVE_INFINITY);
  }

  read(offset: number): void {
    if (offset > this.#expected) this.#note(offset);
    this.#expected = Math.max(this.#expected, offset + 1);
  }

  #note(to: number): void {
    if (this.#gaps.push([this.#expected, to]) === 1) this.#run.node.clock.soon(() => this.#count());
  }

  /** Filters, compaction and transactions leave gaps too, but these lie after the stream's first offset. */
  #count(): void {
    const { node, queue, progress } = this.#run;
    const gaps = this.#gaps;
    this.#gaps = [];
    node.cluster.streamStatus(queue.shard, queue.uid, (status) => {
      if (counted.get(progress)?.uid !== queue.uid) counted.set(progress, { uid: queue.uid, to: 0 });
      const known = counted.get(progress)!;
      let skipped = 0;
      for (const [from, to] of gaps) {
        const end = Math.min(status?.first ?? 0, to);
        skipped += Math.max(0, end - Math.max(from, known.to));
        known.to = Math.max(known.to, end);
      }
      if (skipped > 0) countSkipped(this.#run, skipped, gaps[0]![0]);
    });
  }
}

/** Adds missed records to the bridge's status, which raises a finding. `from`: the first missed offset. */
export function countSkipped({ node, parameter, progress }: BareRun, skipped: number, from: number): void {
  progress.skipped += skipped;
  progress.skippedAt = node.clock.wall();
  const { vhost, component, name } = parameter;
  const text = `the stream's retention limit removed records before the ${component} could deliver them`;
  node.log.warn({ vhost, [component]: name, from, skipped }, text);
}
