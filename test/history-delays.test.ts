// The check of retries counts from the return that a delivery follows.

import { expect, test } from 'vitest';
import { checkDelays } from './history/delays.ts';

/** A message of a queue that waits 5 s is rejected, and delivered again, at these seconds. */
function violations(rejected: number, again: number): string[] {
  const declared = { kind: 'invoke', at: 0, operation: { kind: 'declare', queue: 'q', retryMilliseconds: 5_000 } };
  const events = Array.from({ length: 60 }, (_, second) => (second === 0 ? declared : { at: 1_000 * second }));
  const deliveries = [{ place: 2, settlement: 'reject', settled: rejected }, { place: again }];
  const message = { id: 'm', published: 1, delay: 0, attempts: 1, copies: [{ queue: 'q', deliveries }] };
  const found: string[] = [];
  checkDelays(events as never, { messages: new Map([['m', message]]) } as never, (kind) => void found.push(kind));
  return found;
}

test('a retry must wait', () => {
  expect([violations(10, 11), violations(10, 15)]).toEqual([['early'], []]);
});

test('a client that was cut off can reject a message that another one has got since', () => {
  expect(violations(50, 40)).toEqual([]);
});
