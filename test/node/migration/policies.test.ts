// Which limits apply to a queue for which the other broker's list has no effective definition.

import { describe, expect, it } from 'vitest';
import { withPolicies } from '../../../node/migration/policies.ts';
import { deliveryLimitOf, isPolicyKnown } from '../../../node/migration/queue-rules.ts';

const queue = { vhost: '/', name: 'jobs', type: 'quorum' };
const policy = (limit: number, more: object = {}) => ({
  vhost: '/',
  name: 'p',
  pattern: '^jobs',
  'apply-to': 'queues',
  priority: 0,
  definition: { 'delivery-limit': limit },
  ...more,
});

describe('the delivery limit of a queue without an effective definition', () => {
  it.each([
    ['comes from a matching operator policy', [policy(3)], 3],
    ['ignores other names', [policy(3, { pattern: '^mails' })], 20],
    ['ignores other virtual hosts', [policy(3, { vhost: 'other' })], 20],
    ['ignores other types', [policy(3, { 'apply-to': 'classic_queues' })], 20],
    ['follows the highest priority', [policy(3), policy(5, { priority: 1 })], 5],
    ['is the lowest one among equal priorities', [policy(-1), policy(3), policy(5)], 3],
    ['respects a pattern that only RabbitMQ can read', [policy(3, { pattern: '\\Ajobs' })], 3],
    ['is not hidden by an unreadable pattern', [policy(3), policy(5, { pattern: '\\Ax', priority: 1 })], 3],
  ])('%s', (_, operatorPolicies, limit) => {
    expect(deliveryLimitOf(withPolicies(queue, [], operatorPolicies))).toBe(limit);
  });

  it('comes from the named policy, and is unknown if the list lacks that policy', () => {
    expect(deliveryLimitOf(withPolicies({ ...queue, policy: 'p' }, [policy(2)], [policy(3)]))).toBe(2);
    expect(isPolicyKnown(withPolicies({ ...queue, policy: 'gone' }, [policy(2)], []))).toBe(false);
  });
});
