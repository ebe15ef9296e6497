// The check of AMQP transactions accepts one that was applied completely or not at all, and reports every part of one.

import { expect, test } from 'vitest';
import { CommitJudge } from '../../chaos/commit-judge.ts';

/** One transaction has acknowledged `a` and `b`, and published `x` and `y`. A second one, if any, has taken the same inputs and published `z`. */
function kindsOf(isConfirmed: boolean, left: string): string[] {
  const judge = new CommitJudge();
  for (const id of 'ab') judge.delivered.add(id);
  judge.begin('first', ['a', 'b'], ['x', 'y']).isConfirmed = isConfirmed;
  judge.begin('second', ['a', 'b'], ['z']);
  return [...new Set(judge.violations([...left]).map(({ kind }) => kind))];
}

test.each([
  ['confirmed and applied', true, 'xy', []],
  ['unanswered and applied', false, 'xy', []],
  ['unanswered and not applied', false, 'ab', []],
  ['unanswered, and replaced by another one', false, 'z', []],
  ['confirmed and not applied', true, 'ab', ['lost', 'torn']],
  ['applied without one publish', false, 'x', ['torn']],
  ['applied without one acknowledgement', true, 'xyb', ['torn']],
  ['applied without its publishes', false, '', ['torn']],
  ['applied beside another one with the same inputs', true, 'xyz', ['torn']],
  ['applied with a publish twice', true, 'xyy', ['duplicate']],
])('a transaction that is %s', (_, isConfirmed, left, kinds) => expect(kindsOf(isConfirmed, left)).toEqual(kinds));
