// Closed ranges that replicas of this node lack and could not copy from another one.
//
// State owned: when to look for each again, and which nodes may still have it. All is found again by asking.
//
// A range without such nodes is lost. It stays in the replicated state: a replica that returns with a sound segment of it ends the loss.

import type { RangePart } from '../machine/streams/ranges.ts';
import { endOf } from '../machine/streams/ranges.ts';
import type { StreamMachine } from '../machine/streams/stream-machine.ts';
import type { SegmentId } from './segment-format.ts';

/** Offsets [first, next) of a stream that cannot be read. */
export interface StreamGap {
  readonly uid: number;
  readonly first: number;
  readonly next: number;
  /** Nodes that do not answer, and may have the records. None: the records are lost. */
  readonly mayHave: readonly number[];
}

interface Missing extends SegmentId {
  readonly mayHave: readonly number[];
  readonly tryAt: number;
}

/** Pause before another attempt to find a range. */
const pauseMilliseconds = 5_000;

export class MissingRanges {
  readonly #missing = new Map<string, Missing>();

  /** Returns false if the same was known before. */
  add({ group, range }: SegmentId, mayHave: readonly number[], now: number): boolean {
    const before = this.#missing.get(keyOf({ group, range }));
    this.#missing.set(keyOf({ group, range }), { group, range, mayHave, tryAt: now + pauseMilliseconds });
    return before === undefined || (before.mayHave.length === 0) !== (mayHave.length === 0);
  }

  /** The range is here, or nobody needs it any more. */
  delete(id: SegmentId): void {
    this.#missing.delete(keyOf(id));
  }

  mayTry(id: SegmentId, now: number): boolean {
    return now >= (this.#missing.get(keyOf(id))?.tryAt ?? 0);
  }

  isLost(id: SegmentId): boolean {
    return this.#missing.get(keyOf(id))?.mayHave.length === 0;
  }

  /** What streams lack: `gapsMax` gaps at most. Adjacent ones are joined. `machineOf`: the machine of a replica here. */
  gaps(gapsMax: number, machineOf: (group: number) => StreamMachine | undefined): StreamGap[] {
    const gaps: StreamGap[] = [];
    const last = new Map<number, number>();
    const inOrder = [...this.#missing.values()].sort((a, b) => a.group - b.group || a.range - b.range);
    for (const missing of inOrder) {
      const machine = machineOf(missing.group);
      const range = machine?.ranges.get(missing.range);
      if (machine === undefined || range === undefined) {
        this.delete(missing);
        continue;
      }
      for (const part of machine.neededParts(range).values()) {
        const gap = gapOf(part, machine.stream(part.uid)!.first, missing.mayHave);
        const at = last.get(part.uid) ?? -1;
        const before = gaps[at];
        if (before?.next === gap.first && `${before.mayHave}` === `${gap.mayHave}`)
          gaps[at] = { ...before, next: gap.next };
        else if (gaps.length < gapsMax) last.set(part.uid, gaps.push(gap) - 1);
      }
    }
    return gaps;
  }
}

const keyOf = ({ group, range }: SegmentId): string => `${group}/${range}`;

const gapOf = (part: RangePart, first: number, mayHave: readonly number[]): StreamGap => ({
  uid: part.uid,
  first: Math.max(part.first, first),
  next: endOf(part),
  mayHave,
});
