// What the other broker's list says about the delivery limit of a queue.

import { describe, expect, it } from 'vitest';
import { deliveryLimitOf, isPolicyKnown, triesMaxOf } from '../../../node/migration/queue-rules.ts';

const queue = { vhost: '/', name: 'q', type: 'quorum' };

describe('the delivery limit of a queue', () => {
  it.each([
    [undefined, undefined, 20],
    [7, 5, 5],
    [0, undefined, 0],
    [-1, undefined, Number.POSITIVE_INFINITY],
    [-1, 5, 5],
  ])('with the argument %s and the policy %s is %s', (argument, policy, limit) => {
    const settings = {
      arguments: { 'x-delivery-limit': argument },
      effective_policy_definition: { 'delivery-limit': policy },
    };
    expect(deliveryLimitOf({ ...queue, ...settings })).toBe(limit);
  });

  it('is unknown while the list names a policy without its definition', () => {
    expect(isPolicyKnown({ ...queue, operator_policy: 'p' })).toBe(false);
    expect(isPolicyKnown({ ...queue, policy: null })).toBe(true);
  });

  it('allows tries for half of its failures', () => {
    expect([0, 1, 2, 3, 4, 5, 20].map(triesMaxOf)).toEqual([0, 1, 1, 2, 2, 3, 10]);
  });
});
