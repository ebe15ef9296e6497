// Finds the offsets of the first or last entries of a range, without those that XDEL has removed. No state.

import { deletedRunsMax, type EntryAnswers, type PlannedScan, type QueueRecord } from '../../../cluster/index.ts';
import type { EntryRequest, Selection, Span, StreamState } from './api.ts';
import type { Job } from './rounds.ts';

/** Runs of deleted entries that one request lists. */
const scannedRunsMax = 4_096;

/** The request with which `select` begins. */
export const selectionRequest = ({ bounds, count, isBackwards }: Selection): EntryRequest<'state'> => ({
  kind: 'state',
  bounds,
  scan: { count: Math.min(count, scannedRunsMax), isBackwards },
});

/** Replaces `selectionRequest` in a transaction. Its answer must be complete, because later steps can remove what a further request would list. */
export const plannedSelectionRequest = ({ bounds, count, isBackwards }: Selection): EntryRequest<'state'> => ({
  kind: 'state',
  bounds,
  // Without a bound the selection begins at the end of the stream.
  scan: { count: bounds.length === 0 ? 0 : Math.min(count, deletedRunsMax), isBackwards, isComplete: true },
});

/** Returns how many runs each `plannedSelectionRequest` of a transaction can list, so that the lock can reject the transaction before any change. */
export function planScans(streams: ReadonlyMap<Job, QueueRecord | null>): Map<Job, PlannedScan> {
  const scans = new Map<Job, PlannedScan>();
  const deletions = new Map<number, number>();
  for (const [job, stream] of streams) {
    const { operation } = job;
    if (stream === null || operation === undefined) continue;
    const deleted = deletions.get(stream.uid) ?? 0;
    if (operation.kind === 'delete' || operation.kind === 'acknowledgeAndDelete')
      deletions.set(stream.uid, deleted + operation.ids.length);
    if (operation.kind !== 'state' || operation.scan === undefined) continue;
    const { count, isBackwards } = operation.scan;
    // The state machine may not know the offset of any other id, and then lists more runs than `count`.
    const [time = 0] = operation.bounds[Number(isBackwards)] ?? [];
    const isAtEnd = time === 0 || time === Number.MAX_SAFE_INTEGER;
    scans.set(job, [stream.uid, isAtEnd ? count : deletedRunsMax, deleted]);
  }
  return scans;
}

/** `state`: the answer to one of the requests above. `ask` gets further runs if these do not suffice. The spans are in the order of reading. */
export async function selectSpans(
  selection: Selection,
  state: StreamState,
  ask: (request: EntryRequest<'state'>) => Promise<EntryAnswers['state'] | null>,
): Promise<Span[]> {
  const { isBackwards } = selection;
  const spans: Span[] = [];
  let [first = state.next, next = state.next] = state.offsets;
  let [left, { deleted }] = [selection.count, state];
  while (left > 0 && first < next) {
    const window = deleted?.window ?? { first, next, runs: [] };
    const edge = isBackwards ? next - 1 : first;
    if (edge < window.first || edge >= window.next) {
      const scan = { count: Math.min(left, scannedRunsMax), isBackwards, offset: isBackwards ? next : first };
      const later = await ask({ kind: 'state', bounds: [], scan });
      if (later === null) break;
      [first, deleted] = [Math.max(first, later.first), later.deleted];
      continue;
    }
    const known: Span = [Math.max(first, window.first), Math.min(next, window.next)];
    const remaining = spansWithout(known, window.runs);
    for (const [from, until] of isBackwards ? remaining.reverse() : remaining) {
      const count = Math.min(left, until - from);
      if (count > 0) spans.push(isBackwards ? [until - count, until] : [from, from + count]);
      left -= count;
    }
    if (isBackwards) next = known[0];
    else first = known[1];
  }
  return spans;
}

function spansWithout([first, next]: Span, runs: readonly Span[]): Span[] {
  const spans: Span[] = [];
  let from = first;
  for (const [runFirst, runNext] of [...runs, [next, next] as const]) {
    if (from < Math.min(runFirst, next)) spans.push([from, Math.min(runFirst, next)]);
    from = Math.max(from, runNext);
  }
  return spans;
}
