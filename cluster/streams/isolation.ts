// Cuts the pieces of a stream with transactions down to what a reader may see. PURE, without state.

import { offsetsOf } from '../machine/streams/record-batch.ts';
import { abortedIn, committedFilter, type Decided } from '../machine/streams/transactions/aborted.ts';
import type { StreamAnswer, StreamPiece } from './api.ts';

/** For `stable`. `decided`: by the same replica, when the read began. `from`: the offset at which it began. */
export function stablePart(piece: StreamPiece, from: number, { stable, aborted }: Decided): StreamPiece {
  const count = piece.records.findIndex(({ offset, message }) => offset + offsetsOf(message) > stable);
  const records = count < 0 ? piece.records : piece.records.slice(0, count);
  const next = count < 0 ? piece.next : Math.max(from, piece.records[count]!.offset);
  return { ...piece, records, next, aborted: records.length === 0 ? [] : abortedIn(aborted, records[0]!.offset, next) };
}

/** For `committed`, from an answer for `stable`. */
export function committedPart(answer: StreamAnswer): StreamAnswer {
  if (answer === null || answer.lostFrom !== undefined || answer.aborted === undefined) return answer;
  return { ...answer, records: answer.records.filter(committedFilter(answer.aborted)) };
}
