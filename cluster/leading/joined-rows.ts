// Joins the outbox rows of a kept message, so that one transfer carries its body to many queues (`machine/shard/transfers.ts`). PURE.

import { ResultCode } from '../machine/commands.ts';
import { isKept } from '../machine/messages/letters.ts';
import { type OutboxRow, rowsJoinedMax } from '../machine/messages/outbox.ts';

/** The rows (after, row] of one transfer. */
export interface JoinedRows extends OutboxRow {
  readonly after: number;
}

/** Returns the transfers for consecutive rows: one for each row unless `mayJoin`. */
export function joinRows(rows: readonly OutboxRow[], mayJoin: boolean): JoinedRows[] {
  const transfers: (JoinedRows & { row: number; readonly uids: number[] })[] = [];
  for (const next of rows) {
    const last = transfers.at(-1);
    const { row, index, ordinal, mark, uids } = next;
    if (mayJoin && last !== undefined && continues(last, next)) {
      last.row = row;
      last.uids.push(uids[0]!);
    } else transfers.push({ after: row - 1, row, index, ordinal, mark, uids: [...uids] });
  }
  return transfers;
}

/** A queue takes the message of one transfer only once, so a second row for it begins a new transfer. */
const continues = (last: JoinedRows, { index, ordinal, mark, uids }: OutboxRow): boolean =>
  isKept(mark) &&
  index === last.index &&
  ordinal === last.ordinal &&
  mark === last.mark &&
  last.uids.length < rowsJoinedMax &&
  !last.uids.includes(uids[0]!);

/** The numbers of the rows that their queues did not take, by the result of their transfer. */
export function refusedRows(
  { after, row }: JoinedRows,
  { code, value }: { code: ResultCode; value: number },
): number[] {
  if (code === ResultCode.ok) return [];
  const taken = code === ResultCode.rejected ? value : 0;
  return Array.from({ length: row - after }, (_, i) => after + 1 + i).filter((_, i) => ((taken >>> i) & 1) === 0);
}
