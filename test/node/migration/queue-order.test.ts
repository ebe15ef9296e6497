// The order in which queues are moved.

import { expect, it } from 'vitest';
import { Turns } from '../../../node/migration/queue-order.ts';

/** Returns the queue that comes first in each round, when a round has time for only one. Names in capitals are urgent. */
function firstsOf(names: string, rounds: number): string {
  const turns = new Turns();
  const queues = [...names].map((name) => ({ vhost: '/', name }));
  return Array.from({ length: rounds }, () => {
    const [first] = turns.begin(queues, ({ name }) => name === name.toUpperCase());
    turns.take(first!, 0);
    return first!.name;
  }).join('');
}

it('queues take turns', () => {
  expect(firstsOf('abc', 7)).toBe('abcabca');
  expect(firstsOf('ABC', 7)).toBe('ABCABCA');
});

it('an urgent queue comes first, but not for ever', () => {
  expect(firstsOf('aB', 24)).toMatch(/^B{10,}aB{10,}a/);
});
