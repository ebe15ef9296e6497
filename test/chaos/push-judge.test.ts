// The judge of `--features pushes` passes right arrivals, and reports each kind of wrong one.

import { expect, test } from 'vitest';
import { bodyOf } from '../../chaos/bodies.ts';
import { PushJudge } from '../../chaos/push-judge.ts';

const poison = bodyOf('m/0');
const healthy = bodyOf('m/1');
const unconfirmed = bodyOf('m/2');

function judged(taken: readonly Buffer[], dead: readonly Buffer[]): PushJudge {
  const judge = new PushJudge();
  for (const id of ['m/0', 'm/1', 'm/2']) judge.sent(id);
  for (const id of ['m/0', 'm/1']) judge.confirmed(id);
  for (const body of taken) judge.taken(body);
  for (const body of dead) judge.died(body);
  judge.finish();
  return judge;
}

test.each([
  ['a message without a confirm may be missing', [healthy], [poison], ''],
  ['a confirmed message must reach its target', [unconfirmed], [poison], 'lost m/1'],
  ['poison must reach the dead-letter queue', [healthy], [], 'lost m/0'],
  ['a healthy message must not become a dead letter', [], [poison, healthy], 'overcounted m/1'],
  ['a body must arrive whole', [healthy.subarray(0, -1)], [poison], 'corrupt m/1'],
  ['a pushed message must have been published', [healthy, bodyOf('m/3')], [poison], 'phantom m/3'],
])('%s', (_, taken, dead, verdict) => {
  const { violations } = judged(taken, dead);
  expect(violations.map(({ kind, subject }) => `${kind} ${subject}`).join()).toBe(verdict);
});

test('repeats are counted, and are no violation', () => {
  const { counts, violations } = judged([healthy, healthy, healthy, unconfirmed], [poison, poison]);
  expect({ ...counts, violations }).toEqual({ confirmed: 2, taken: 2, dead: 1, repeats: 3, violations: [] });
});
