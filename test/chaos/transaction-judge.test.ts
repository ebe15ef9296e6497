// The judge of `--features transactions` passes a right output, and reports each kind of wrong one.

import { expect, test } from 'vitest';
import { type Fate, TransactionJudge } from '../../chaos/transaction-judge.ts';

/** Each transaction copies the inputs a and b. A read `a1` is the output for input a of transaction 1. */
function judged(fates: readonly Fate[], reads: string, readers = ['reader']): TransactionJudge {
  const judge = new TransactionJudge(readers);
  for (const input of 'ab') judge.stored(input);
  for (const [at, fate] of fates.entries()) {
    judge.began(`${at + 1}`, ['a', 'b']);
    judge.became(`${at + 1}`, fate);
  }
  for (const place of reads.match(/\S+/g) ?? [])
    judge.read('reader', { input: place[0]!, transaction: place[1]!, place });
  return judge;
}

function verdictOf(judge: TransactionJudge, open: readonly string[] = []): string {
  judge.finish(open);
  return judge.violations.map(({ kind, subject }) => `${kind} ${subject}`).join(', ');
}

test.each<[string, Fate[], string, string]>([
  ['a commit after an abort passes, also if it is read again', ['aborted', 'committed'], 'a2 b2 a2', ''],
  ['a commit without an answer may count or not', ['committing', 'committing'], 'a2 b2', ''],
  ['an input without output is lost', ['aborted'], '', 'lost a, lost b'],
  ['a confirmed commit without records is lost', ['committed', 'committed'], 'a2 b2', 'lost 1'],
  ['a second output is a duplicate', ['committed', 'committing'], 'a1 b1 a2 b2', 'duplicate a, duplicate b'],
  ['an aborted record must not be read', ['aborted', 'committed'], 'a1 a2 b2', 'uncommitted a'],
  ['a record of an open transaction must not be read', ['committed', 'open'], 'a1 b1 b2', 'uncommitted b'],
  ['a part of a transaction is torn', ['committing', 'committing'], 'a1 b2', 'torn 1, torn 2'],
  ['a record that no worker wrote is a phantom', ['committed'], 'a1 b1 c1 a7', 'phantom c, phantom a'],
])('%s', (_, fates, reads, verdict) => {
  expect(verdictOf(judged(fates, reads))).toBe(verdict);
});

test('each reader must find each input', () => {
  expect(verdictOf(judged(['committing'], 'a1 b1', ['reader', 'other']))).toBe('lost a, lost b');
});

test('a fenced producer must not commit', () => {
  const judge = judged(['aborted', 'committed'], 'a2 b2');
  judge.became('1', 'committed');
  expect(verdictOf(judge)).toBe('uncommitted 1');
});

test('an open transaction at rest is a leftover, and the records behind it do not count as lost', () => {
  expect(verdictOf(judged(['open', 'committed'], ''), ['output-0'])).toBe('leftover output-0');
});
