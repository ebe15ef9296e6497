// Carries out the operations of Redis's clients on the streams of one Raft group, within its bounds. `command.ts` tells what nodes send and hear. Since
// machine version 24; the numbers here are its rules. PURE.
//
// State owned: the work of the present entry, and the weight of all consumer groups and deleted entries, which follows from the streams.

import type { StreamBounds } from '../bounds.ts';
import type { Ranges } from '../ranges.ts';
import type { Stream } from '../stream.ts';
import { hide } from '../trimming.ts';
import { type EntryAnswer, type EntryOperation, isPrompt } from './command.ts';
import { trimDeleted } from './deleting.ts';
import { carryOut } from './operations.ts';
import type { Run } from './run.ts';

/** Work is counted in pending entries that are changed or told: about a microsecond each. */
const workPerEntry = 16_384;
/** Room is left for operations that were put off, behind the largest new one. */
const workWithRetries = 4 * workPerEntry;
/** Half of the smallest frame between nodes. Only operations that change nothing can exceed it. */
const answerBytesMax = 2 * 1024 * 1024;
/** With this weight in all, streams and groups grow only while they are small. It takes some 200 MB. */
const weightMax = 4 * 1024 * 1024;

export class Entries {
  #weight = 0;
  #spent = 0;
  readonly #bounds: StreamBounds;

  constructor(bounds: StreamBounds) {
    this.#bounds = bounds;
  }

  /** An entry begins. */
  begin(): void {
    this.#spent = 0;
  }

  /** The present entry has done enough work. */
  get isTired(): boolean {
    return this.#spent >= workPerEntry;
  }

  /** Counts the groups and deleted entries of a stream that was restored, or with −1 deleted. */
  count({ redisGroups, deleted }: Stream, sign: 1 | -1): void {
    this.#weight += sign * (deleted?.runCount ?? 0);
    for (const { weight } of redisGroups?.values() ?? []) this.#weight += sign * weight;
  }

  /** Returns the JSON of the answer. */
  apply(stream: Stream, ranges: Ranges, operation: EntryOperation, now: number): string {
    const { isTired } = this;
    const hasRoom = operation.isRetried === true ? this.#spent < workWithRetries : !isTired;
    if (!hasRoom && !isPrompt(operation)) return textOf({ obstacle: 'again' });
    // DEL also applies to the streams that Redis clients cannot read.
    if (operation.kind === 'clear') return this.#clear(stream, now);
    // Offsets would not count the entries.
    if (stream.limits.compaction !== null || stream.compacted.ranges.length > 0)
      return textOf({ obstacle: 'compacted' });
    if (stream.isTransactional) return textOf({ obstacle: 'transactional' });
    if (stream.restored?.hasGaps) return textOf({ obstacle: 'compacted' });
    const run: Run = {
      stream,
      ranges,
      bounds: this.#bounds,
      now,
      isTired,
      isCrowded: this.#weight >= weightMax,
      work: 1,
    };
    const before = weightChangedBy(operation, stream);
    // Retention may have removed the entries before a deleted run.
    trimDeleted(run);
    const text = textOf(carryOut(run, operation));
    trimDeleted(run);
    this.#weight += weightChangedBy(operation, stream) - before;
    this.#spent += run.work + Math.floor(text.length / 64);
    return Buffer.byteLength(text) > answerBytesMax ? textOf({ obstacle: 'tooLong' }) : text;
  }

  #clear(stream: Stream, now: number): string {
    this.#spent += 1 + (stream.redisGroups?.size ?? 0);
    this.count(stream, -1);
    stream.redisGroups = stream.deleted = null;
    hide(stream, stream.next, now, this.#bounds);
    return textOf({ value: true });
  }
}

/** The weight of those parts of the stream that the operation can change. */
function weightChangedBy(operation: EntryOperation, { redisGroups, deleted }: Stream): number {
  let weight = deleted?.runCount ?? 0;
  if (operation.kind === 'acknowledgeAndDelete' && operation.references === 'delete')
    for (const group of redisGroups?.values() ?? []) weight += group.weight;
  else if ('group' in operation) weight += redisGroups?.get(operation.group)?.weight ?? 0;
  return weight;
}

const textOf = (answer: EntryAnswer): string => JSON.stringify(answer);
