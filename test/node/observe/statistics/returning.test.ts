// Queues whose messages are returned and delivered again without an end are found; retries and redeliveries that help are not.

import { describe, expect, it } from 'vitest';
import type { QueueRecord } from '../../../../cluster/index.ts';
import { queueCounts, type Sums } from '../../../../node/broker/tallies.ts';
import { Returning } from '../../../../node/observe/statistics/returning.ts';

type Rates = Partial<Record<(typeof queueCounts)[number], number>>;

const queueOf = (uid: number) => (uid === 1 ? ({ vhost: '/', name: 'orders' } as QueueRecord) : undefined);

/** Findings after samples of 5 s each, in which the clients of a queue did this much a second. */
function found(uid: number, ...samples: readonly Rates[]) {
  const returning = new Returning(30_000);
  let now = 0;
  for (const rates of samples) {
    now += 5_000;
    const sums = { id: uid, rates: queueCounts.map((count) => rates[count] ?? 0) } as unknown as Sums;
    returning.sample([sums], now, 5);
  }
  return returning.findings(now, queueOf);
}
const times = (count: number, rates: Rates) => new Array<Rates>(count).fill(rates);

describe('a queue whose messages come back', () => {
  const loop = { deliver: 140, redeliver: 140 };

  it('is named once that has lasted, with the time of its begin', () => {
    expect(found(1, ...times(5, loop))).toEqual([]);
    const [finding] = found(1, {}, ...times(6, loop));
    expect(finding).toMatchObject({ kind: 'queue-messages-return', object: { name: 'orders', vhost: '/' } });
    expect(finding!.since).toBe(5_000);
    expect(finding!.text).toBe('Queue orders is in a redelivery loop: it redelivers 140 messages per second');
  });

  it('is none while most of them are taken in the end, retries are rare, or the loop is over', () => {
    expect(found(1, ...times(9, { redeliver: 140, ack: 100 }))).toEqual([]);
    expect(found(1, ...times(9, { redeliver: 140, deliver_no_ack: 100 }))).toEqual([]);
    expect(found(1, ...times(9, { redeliver: 0.5 }))).toEqual([]);
    expect(found(1, ...times(9, loop), {})).toEqual([]);
    expect(found(2, ...times(9, loop)), 'deleted').toEqual([]);
  });
});
