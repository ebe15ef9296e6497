// Batches that are still open, in the order in which they will be sealed. PURE.

import { BatchBuilder } from '../machine/batch-builder.ts';
import { largeMessageBytes, partBytesMax } from '../machine/commands.ts';
import type { Awaited, Large } from './outcomes.ts';
import type { Source } from './pipe-types.ts';

/** An open batch: it gathers, and has no sequence yet. */
export interface OpenBatch extends Awaited {
  readonly builder: BatchBuilder;
  /** When the first publish of `runs` arrived. */
  publishedAt: number;
  large: Large[];
  /** Part of a large body. It is copied into the builder only when the batch is sealed, so that one turn copies few parts. */
  part: { readonly flags: number; readonly pieces: readonly Buffer[]; readonly bytes: number } | null;
  /** In the lane of large bodies: this batch is sealed once this many batches of the other lane were sealed. */
  after: number;
  /** The sources that have something in this batch; null if none. The first batch of the ordinary lane does not record them, because it is never held. */
  sources: Set<Source> | null;
}

export const openBatch = (builder: BatchBuilder): OpenBatch => ({
  builder,
  runs: [],
  publishedAt: 0,
  replies: [],
  large: noLarge,
  part: null,
  after: 0,
  sources: null,
});
/** True if the batch holds a part of a large body, or large messages only. */
export const isOfLargeMessages = ({ builder, part }: OpenBatch): boolean =>
  part !== null || builder.bytes >= largeMessageBytes * Math.max(1, builder.commandCount);
/** One list for all batches without large messages, which are most of them. It never changes. */
const noLarge: Large[] = [];

/** Open batches, in the order in which they will be sealed. */
export class Lane {
  /** Open batches, at least one. The first is sealed next; new content enters the last. */
  readonly open: OpenBatch[] = [openBatch(new BatchBuilder())];
  last = this.open[0]!;
  bytes = 0;
  /** Number of batches sealed from this lane. */
  sealed = 0;

  /** The last open batch is empty. */
  get endsEmpty(): boolean {
    return this.last.builder.isEmpty && this.last.part === null;
  }
  /** Number of batches sealed or open; an empty open batch does not count. */
  get batches(): number {
    return this.sealed + this.open.length - (this.endsEmpty ? 1 : 0);
  }
}

/** Splits a body into parts of `partBytesMax` bytes; the last one may be shorter. */
export function splitBody(body: readonly Buffer[], bodyBytes: number): Buffer[][] {
  const parts: Buffer[][] = [];
  let part: Buffer[] = [];
  let room = Math.min(partBytesMax, bodyBytes);
  for (const piece of body)
    for (let at = 0; at < piece.length;) {
      if (room === 0) {
        parts.push(part);
        part = [];
        room = partBytesMax;
      }
      const taken = piece.subarray(at, at + room);
      part.push(taken);
      at += taken.length;
      room -= taken.length;
    }
  parts.push(part);
  return parts;
}
