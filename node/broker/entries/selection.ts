// Finds the offsets of the first or last entries of a range, without those that XDEL has removed. No state.

import type { EntryAnswers } from '../../../cluster/index.ts';
import type { EntryRequest, Selection, Span, StreamState } from './api.ts';

/** Runs of deleted entries that one request lists. */
const scannedRunsMax = 4_096;

/** The request with which `select` begins. */
export const selectionRequest = ({ bounds, count, isBackwards }: Selection): EntryRequest<'state'> => ({
  kind: 'state',
  bounds,
  scan: { count: Math.min(count, scannedRunsMax), isBackwards },
});

/** `state`: the answer to `selectionRequest`. `ask` gets further runs if these do not suffice. The spans are in the order of reading. */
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
