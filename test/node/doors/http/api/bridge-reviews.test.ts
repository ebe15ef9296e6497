// Many changes of bridges at once cause few reviews.

import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { BridgeReviews } from '../../../../../node/doors/http/api/bridge-reviews.ts';

it('lets the changes during one question share the next one', async () => {
  const answers: (() => void)[] = [];
  const reviews = new BridgeReviews({
    ask: () => new Promise((resolve) => answers.push(() => resolve({ answers: [], missing: [] }))),
  });
  let done = 0;
  for (let change = 0; change < 100; change++) {
    void reviews.ask().then(() => done++);
    await nextTurn();
  }
  const seen = [];
  for (const answer of answers) {
    answer();
    await nextTurn();
    seen.push(done);
  }
  expect(seen).toEqual([1, 100]);
});
