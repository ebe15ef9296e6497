// After damage that may hide groups of the log, a replica of a group that may have been there must not vote as if it were new.

import { expect, test } from 'vitest';
import type { Log, RecoveredGroup } from '../../../cluster/log/types.ts';
import { LostGroups, lostGroupsMark } from '../../../cluster/replica/lost-groups.ts';

/** A log that records its calls, and has this mark. */
function setting(mark: Partial<RecoveredGroup> | undefined) {
  const calls: unknown[] = [];
  const log = {
    append: (writes: readonly { readonly group: number; readonly hardState: { readonly term: number } }[]) =>
      calls.push(['append', writes[0]!.group, writes[0]!.hardState.term]),
    resetGroup: async (group: number) => void calls.push(['reset', group]),
    repaired: async (group: number) => void calls.push(['repaired', group]),
  } as unknown as Log;
  const errors: Error[] = [];
  const lost = new LostGroups(log, 1, mark as RecoveredGroup | undefined, (error) => errors.push(error));
  return { lost, calls, errors };
}

const hardState = (term: number) => ({ term, vote: 0, commit: 0 });

test('a log without damage has lost no group', () => {
  const { lost, calls } = setting(undefined);
  lost.settle(40);
  expect([lost.mayInclude(1), calls]).toEqual([false, []]);
});

test.each([
  ['damaged', { damage: ['a file is missing'], repairTo: 0, hardState: hardState(0) }],
  ['still to be repaired', { damage: [], repairTo: 1, hardState: hardState(20) }],
])('while its mark is %s, a log may have lost any group; then those made before', async (_, mark) => {
  const { lost, calls, errors } = setting(mark);
  expect(lost.mayInclude(1_000)).toBe(true);
  lost.settle(40);
  expect([lost.mayInclude(40), lost.mayInclude(41)]).toEqual([true, false]);
  lost.settle(50);
  expect(lost.mayInclude(41), 'made after the damage').toBe(false);
  await new Promise(setImmediate);
  expect([calls, errors]).toEqual([
    [
      ['append', lostGroupsMark, 40],
      ['reset', lostGroupsMark],
      ['repaired', lostGroupsMark],
    ],
    [],
  ]);
});

test('the last number that may be lost counts after every later start', () => {
  const { lost, calls } = setting({ damage: [], repairTo: 0, hardState: hardState(40) });
  lost.settle(60);
  expect([lost.mayInclude(40), lost.mayInclude(41), calls]).toEqual([true, false, []]);
});
