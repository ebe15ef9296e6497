// The aborted transactions of a stream, and which records they hide. PURE, without state.

import { countWhile } from '../../bisection.ts';
import type { MessageView } from '../../message-view.ts';
import { attributesOf, batchAttribute, isMarker, producerAt } from '../record-batch.ts';

/** The producer's transactional batches from offset `first` up to the marker are aborted. `stable`: no transaction that ends later begins before it. */
export type AbortedRow = readonly [producer: string, first: number, marker: number, stable: number];

/** What readers must know of a stream's transactions at one moment. It stays true for all records before `stable`. */
export interface Decided {
  /** No record before this offset is in an open transaction. */
  readonly stable: number;
  /** By their markers. */
  readonly aborted: readonly AbortedRow[];
}

/** The number of rows whose markers lie before an offset. */
export const countBefore = (rows: readonly AbortedRow[], offset: number): number =>
  countWhile(rows.length, (at) => rows[at]![2] < offset);

/** The rows that overlap the offsets [from, to), by their first offsets. */
export function abortedIn(rows: readonly AbortedRow[], from: number, to: number): AbortedRow[] {
  const found: AbortedRow[] = [];
  for (let at = countBefore(rows, from); at < rows.length; at++) {
    const row = rows[at]!;
    if (row[1] < to) found.push(row);
    if (row[3] >= to) break;
  }
  return found.sort((a, b) => a[1] - b[1]);
}

/** Returns a test for stable records, which markers and aborted batches fail. `rows`: from `abortedIn`. The offsets of the records must ascend. */
export function committedFilter(
  rows: readonly AbortedRow[],
): (record: { readonly offset: number; readonly message: MessageView }) => boolean {
  const markers = new Map<string, number>();
  let at = 0;
  return ({ offset, message }) => {
    if ((attributesOf(message) & batchAttribute.transactional) === 0) return true;
    if (isMarker(message)) return false;
    for (; at < rows.length && rows[at]![1] <= offset; at++) markers.set(rows[at]![0], rows[at]![2]);
    return (markers.get(producerAt(message.payload, message.propertiesStart)) ?? -1) < offset;
  };
}
