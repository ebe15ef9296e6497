// Which outbox rows share a transfer, and which of them a result refuses.

import { expect, test } from 'vitest';
import { joinRows, refusedRows } from '../../../cluster/leading/joined-rows.ts';
import { ResultCode } from '../../../cluster/machine/commands.ts';
import { isKept } from '../../../cluster/machine/messages/letters.ts';

const kept = Array.from({ length: 32 }, (_, bit) => 2 ** bit).find(isKept)!;
const rowOf = (row: number, other = {}) => ({ row, index: 5, ordinal: 0, mark: kept, uids: [100 + row], ...other });

test('joins at most 32 rows, and reads a bit for each', () => {
  const transfers = joinRows(
    Array.from({ length: 34 }, (_, i) => rowOf(11 + i)),
    true,
  );
  expect(transfers).toMatchObject([
    { after: 10, row: 42 },
    { after: 42, row: 44, uids: [143, 144] },
  ]);
  expect(refusedRows(transfers[0]!, { code: ResultCode.rejected, value: 0xffff_fffe })).toEqual([11]);
  expect(refusedRows(transfers[0]!, { code: ResultCode.rejected, value: 0x7fff_ffff })).toEqual([42]);
  expect(refusedRows(transfers[0]!, { code: ResultCode.ok, value: 0 })).toEqual([]);
});

test.each([{ index: 6 }, { ordinal: 1 }, { mark: kept + 1 }, { uids: [101] }])('joins no row with %j', (other) => {
  expect(joinRows([rowOf(1), rowOf(2, other)], true)).toHaveLength(2);
});

test('joins no rows that are not kept, or whose target cannot take them', () => {
  expect(joinRows([rowOf(1, { mark: 0 }), rowOf(2, { mark: 0 })], true)).toHaveLength(2);
  expect(joinRows([rowOf(1), rowOf(2)], false)).toHaveLength(2);
});
