// The work of the check for circles, with simulated bindings. Shovels read queue 1 and the own shovel queue 2; all others are subscriptions.

import { afterEach, expect, it, vi } from 'vitest';
import { courseOf } from '../../../../node/bridges/shovels/circles.ts';
import type { BareRun } from '../../../../node/bridges/work.ts';
import { Subject } from '../../../../node/message/filters/selector.ts';
import { composeMessage } from '../../../../node/message/outgoing.ts';
import type { PublishRequest } from '../../../../node/message/types.ts';

afterEach(() => void vi.restoreAllMocks());
const range = (count: number) => Array.from({ length: count }, (_, n) => n);
const tables = (count: number, more = '') => range(count).map((n) => ({ 'x-jms-selector': `n = ${n + 1}${more}` }));

/** Each shovel of queue 1 has its own key at one topic, where queue 2 has `bindings` selectors that do not take the message. */
function check({
  shovels = 20,
  subscriptions = 0,
  bindings = 1,
  more = '',
  text = '',
  queuesMax = 32_768,
  isCircle = true,
}) {
  const own = { vhost: '/', exchange: '', routingKey: 'far', changesProperties: false };
  const others = range(shovels).map((n) => ({ ...own, exchange: 't', routingKey: `k${n}` }));
  const selective = new Map([
    [2, tables(bindings, more)],
    ...range(subscriptions).map((n) => [n + 3, tables(1)] as const),
  ]);
  const route = vi.fn(() => ({ shards: [{ shard: 1, queues: [...selective.keys()] }], selective }));
  const run = {
    node: {
      options: { circleStepsMax: 256, circleQueuesMax: queuesMax },
      cluster: { metadata: { route } },
    },
    onwards: () => ({
      from: (uid: number) => (uid === 1 ? others : uid === 2 && isCircle ? [own] : []),
      mayBeFedBy: () => true,
    }),
  } as unknown as BareRun;
  const message = { ...own, mandatory: false, properties: { headers: { n: 0, text } }, body: Buffer.alloc(0) };
  const evaluations = vi.spyOn(Subject.prototype, 'relate').mock.calls;
  const course = courseOf(run, own, composeMessage(message, 'guest') as PublishRequest, {
    shards: [{ shard: 1, queues: [1] }],
  });
  return { course, evaluations: evaluations.length, lookUps: route.mock.calls.length };
}

it('evaluates only the selectors of queues that shovels read', () => {
  expect(check({ subscriptions: 100 })).toMatchObject({ course: 'open-for-this-message', evaluations: 20 });
});

it.each([
  ['they are many', { bindings: 1_000 }, 4_096],
  ['they search long texts', { more: " AND text LIKE '%a%'", bindings: 20, text: 'x'.repeat(40_000) }, 200],
  ['each step reads large properties', { text: 'x'.repeat(100_000) }, 10],
])('takes selectors for true once %s', (_, scene, evaluationsMax) => {
  const { course, evaluations } = check(scene);
  expect(course).toBe('round');
  expect(evaluations).toBeLessThanOrEqual(evaluationsMax);
});

it('gives no answer beyond its bound on queues', () => {
  const { course, lookUps } = check({ subscriptions: 100, queuesMax: 500, isCircle: false });
  expect([course, lookUps]).toEqual(['unknown', 5]);
});

it('gives no answer if it has found a circle by keys, and cannot follow all selectors', () => {
  expect(check({ bindings: 100, queuesMax: 500 }).course).toBe('unknown');
});
