// Empties a queue, at a cost that does not depend on how many messages are ready: their containers become debt. PURE.

import { hasLists, type StoreBounds } from './bounds.ts';
import type { Debt } from './debt.ts';
import { Expirations } from './expirations.ts';
import type { Queue } from './queue.ts';
import type { LeasedRow } from './timed-leases.ts';

/**
 * The expirations of up to this many unsettled messages are picked out of the list. With more, the whole list stays until no message is unsettled.
 */
const pickedMax = 4096;

/** Drops the ready and the delayed messages, and the last values. Unsettled ones stay. Returns the number of dropped messages. */
export function purge(queue: Queue, debt: Debt, bounds: StoreBounds): number {
  const { fifo, ranks, returned, delays, groups, lastValues } = queue;
  const count = queue.ready + (delays?.waiting ?? 0) + (lastValues?.size ?? 0);
  queue.bytes -= queue.readyBytes;
  // Messages are dropped in the order of delivery.
  ranks?.dropAbove(queue.terms.rankUsual, debt);
  if (returned !== null) debt.addReturned(returned);
  queue.returned = null;
  if (queue.list !== null) debt.addElements(queue.list);
  queue.list = null;
  debt.addFifo(fifo);
  for (const { index, ordinal, bytes } of lastValues?.rows() ?? []) fifo.push(index, ordinal, bytes);
  debt.addFifo(fifo);
  queue.lastValues = null;
  ranks?.dropAbove(-1, debt);
  queue.ranks = null;
  delays?.drop(debt);
  queue.delays = null;
  if (groups !== null) {
    queue.groups = queue.sealed ? null : groups.withoutReady();
    debt.addPurged(groups.purged);
    queue.selecting?.noteGroupsPurged();
  }
  if (queue.expirations !== null) pickExpirations(queue, queue.expirations, bounds);
  return count;
}

/** Keeps only the expirations of unsettled messages. */
function pickExpirations(queue: Queue, expirations: Expirations, bounds: StoreBounds): void {
  if (queue.unsettled === 0) queue.expirations = null;
  if (queue.unsettled === 0 || queue.unsettled > pickedMax || queue.leaving !== null) return;
  // A transaction can purge a list thousands of times. So the picking waits until it frees as much as it looks at.
  if (hasLists(bounds) && expirations.length <= 2 * (queue.unsettled + queue.attached.length)) return;
  const left: { readonly index: number; readonly ordinal: number; readonly due: number }[] = [];
  const pick = ({ index, ordinal }: Pick<LeasedRow, 'index' | 'ordinal'>) => {
    const due = expirations.due(index, ordinal);
    if (due < Number.POSITIVE_INFINITY) left.push({ index, ordinal, due });
  };
  for (const { leases } of queue.attached) for (let more = leases.seek(0); more; more = leases.advance()) pick(leases);
  for (const row of queue.timed?.messages() ?? []) pick(row);
  left.sort((a, b) => a.index - b.index || a.ordinal - b.ordinal);
  queue.expirations = left.length === 0 ? null : new Expirations();
  for (const { index, ordinal, due } of left) queue.expirations!.set(index, ordinal, due);
}
