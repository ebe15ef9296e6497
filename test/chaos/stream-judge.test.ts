// The check of what readers of a stream see finds each way to break the promise, and nothing else.

import { describe, expect, test } from 'vitest';
import { StreamJudge } from '../../chaos/stream-judge.ts';

/** Two publishers have sent three records each, and all are confirmed. */
function judge(): StreamJudge {
  const all = new StreamJudge('s');
  for (const id of ['a:0', 'b:0', 'a:1', 'b:1', 'a:2', 'b:2']) {
    all.sent(id);
    all.confirmed(id);
  }
  return all;
}

/** Returns the violations after two readers have seen these records. */
function kindsAfter(first: readonly string[], second: readonly string[] = first): string[] {
  const all = judge();
  for (const [name, ids] of [
    ['first', first],
    ['second', second],
  ] as const)
    ids.reduce((next, id, offset) => all.read(name, next, offset, id), 0);
  all.finish();
  return all.violations.map(({ kind, subject }) => `${kind} ${subject}`);
}

const whole = ['a:0', 'b:0', 'b:1', 'a:1', 'a:2', 'b:2'];

describe('the judge of a stream', () => {
  test('is content with every confirmed record, in the order of each publisher', () => {
    expect(kindsAfter(whole)).toEqual([]);
  });

  test.each([
    ['a lost record', whole.slice(0, 5), undefined, ['lost s: b:2']],
    ['a record twice', [...whole, 'a:0'], undefined, ['duplicate s: a:0']],
    ['a record that nobody sent', [...whole, 'c:0'], undefined, ['phantom s: c:0']],
    ['records out of order', ['a:1', 'a:0', 'a:2', 'b:0', 'b:1', 'b:2'], undefined, ['order s: a:0']],
    ['readers that differ', whole, ['a:0', 'b:1'], ['divergent s: b:1']],
  ])('finds %s', (_, first, second, expected) => {
    expect(kindsAfter(first, second)).toEqual(expected);
  });

  test('finds an offset that a reader missed, or got again', () => {
    const all = judge();
    expect(all.read('first', 0, 0, 'a:0')).toBe(1);
    expect(all.read('first', 1, 2, 'a:1')).toBe(3);
    expect(all.read('first', 3, 2, 'a:1')).toBe(3);
    expect(all.violations.map(({ kind }) => kind)).toEqual(['order', 'order']);
  });
});
