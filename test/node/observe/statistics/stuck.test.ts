// Messages that have left a queue and arrive nowhere, such as dead letters for a full queue.

import { expect, it } from 'vitest';
import type { OwnQueues, QueueRecord } from '../../../../cluster/index.ts';
import { Turns } from '../../../../node/base/turns.ts';
import { Depths } from '../../../../node/observe/statistics/depths.ts';
import { findingOfStuck, isStuck } from '../../../../node/observe/statistics/findings.ts';

it('are stuck since the last one of them arrived', async () => {
  let [sample, departing] = [0, 0];
  const status = () => ({ uid: 7, ready: 0, unsettled: 0, returning: 0, departing, consumers: 0, bytes: 0 });
  const own = () =>
    ({
      group: 1,
      applied: sample,
      now: sample * 1_000,
      queues: [status()],
      totals: () => ({ delayed: 0, departing }),
      headOf: () => 0,
    }) as unknown as OwnQueues;
  const depths = new Depths({ ownQueues: () => [own()], entryTime: () => {} }, new Turns(1_000));
  const since: (number | undefined)[] = [];
  for (departing of [5, 5, 9, 6, 6, 6, 0]) {
    sample++;
    await depths.walk(sample, 1);
    since.push(depths.get(7)?.stuckSince);
  }
  expect(since).toEqual([1_000, 1_000, 1_000, 4_000, 4_000, 4_000, 0]);
});

it('are a finding that names their queue and the way out', () => {
  const limits = { queueMilliseconds: 60_000, queueMessages: 1_000 };
  const depth = { departing: 1_500, stuckSince: 10_000 } as Parameters<typeof findingOfStuck>[1];
  expect([isStuck(depth, 69_999, limits), isStuck(depth, 70_000, limits), isStuck({}, 70_000, limits)]).toEqual([
    false,
    true,
    false,
  ]);
  expect(findingOfStuck({ vhost: '/', name: 'work' } as QueueRecord, depth)).toMatchObject({
    text: '1500 dead-lettered or moved messages from queue work cannot be delivered to the target queue',
    hint: expect.stringContaining('free up space'),
  });
});
