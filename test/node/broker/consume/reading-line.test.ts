// The turns in which the requests of a receiver read their messages.

import { expect, it } from 'vitest';
import { ReadingLine } from '../../../../node/broker/consume/reading-line.ts';

it('reads the requests of four entries together, and the next ones when all of these are over', () => {
  const requests = [1, 1, 2, 3, 4, 4, 5, 6].map((entryIndex) => ({ leases: [{ entryIndex }], isOver: false }));
  const begun: object[] = [];
  const line = new ReadingLine((request) => void begun.push(request));
  const counts = [0, 5, 6, 8].map((over) => {
    for (const request of requests.slice(0, over)) request.isOver = true;
    line.advance(over === 0 ? requests : []);
    return begun.length;
  });
  expect([counts, begun, line.isEmpty]).toEqual([[6, 6, 8, 8], requests, true]);
});
