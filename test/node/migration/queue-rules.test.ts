// What the other broker's list says about the limits of a queue.

import { describe, expect, it } from 'vitest';
import { deliveryLimitOf, isPolicyKnown, stricterSettingOf, triesMaxOf } from '../../../node/migration/queue-rules.ts';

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

describe('a queue is stricter here', () => {
  const refusing = { 'max-length': 5, overflow: 'reject-publish' };
  const letters = { 'dead-letter-exchange': 'x' };
  const safe = { ...letters, 'dead-letter-strategy': 'at-least-once', overflow: 'reject-publish' };
  const withPolicy = (definition: Record<string, unknown>) => ({ ...queue, effective_policy_definition: definition });
  it.each([
    [{}, {}, null],
    [{ 'max-length': 5 }, { 'max-length': 5 }, null],
    [{ 'max-length': 5 }, {}, null],
    [{}, refusing, null],
    [{ 'max-length': 9 }, { 'max-length': 5 }, 'max-length is 5 on Warren, but 9 on the source broker'],
    [{}, { 'max-length-bytes': 0 }, 'max-length-bytes is 0 on Warren, but not set on the source broker'],
    [{}, { ...refusing, 'message-ttl': 5 }, 'message-ttl is 5 on Warren, but not set on the source broker'],
    [{}, { expires: 5 }, 'expires is 5 on Warren, but not set on the source broker'],
    [
      refusing,
      { 'max-length': 5 },
      "overflow is set to 'drop-head' on Warren, but is set to 'reject-publish' on the source broker",
    ],
    [letters, {}, "dead-letter-exchange is not set on Warren, but is set to 'x' on the source broker"],
    [
      letters,
      { 'dead-letter-exchange': '' },
      "dead-letter-exchange is set to '' on Warren, but is set to 'x' on the source broker",
    ],
    [
      letters,
      { ...letters, 'dead-letter-routing-key': 'k' },
      "dead-letter-routing-key is set to 'k' on Warren, but is not set on the source broker",
    ],
    [letters, letters, null],
    [{ 'max-length': 5 }, { 'max-length': 5, overflow: 'drop-head' }, null],
    [safe, safe, null],
    [safe, letters, "dead-letter-strategy is not set on Warren, but is set to 'at-least-once' on the source broker"],
    [
      safe,
      { ...safe, overflow: 'drop-head' },
      "overflow is set to 'drop-head' on Warren, but is set to 'reject-publish' on the source broker",
    ],
    [{}, letters, null],
  ])('with %j there and %j here: %s', (there, here, expected) => {
    expect(stricterSettingOf(withPolicy(there), withPolicy(here))).toBe(expected);
  });

  it.each([
    ['quorum', 'max-length is 5 on Warren, but not set on the source broker'],
    ['classic', null],
  ])('where a policy that drops meets an argument that refuses, in a %s queue: %s', (type, expected) => {
    const there = { ...queue, type, arguments: { 'x-overflow': 'reject-publish' } };
    const here = { ...there, effective_policy_definition: { 'max-length': 5, overflow: 'drop-head' } };
    expect(stricterSettingOf(there, here)).toBe(expected);
  });

  it.each([
    [refusing, refusing, null],
    [{}, refusing, 'max-length is 5 on Warren, but not set on the source broker'],
    [
      { 'max-length': 5 },
      refusing,
      "overflow is set to 'reject-publish' on Warren, but is set to 'drop-head' on the source broker",
    ],
    [
      { ...refusing, overflow: 'reject-publish-dlx' },
      refusing,
      "overflow is set to 'reject-publish' on Warren, but is set to 'reject-publish-dlx' on the source broker",
    ],
  ])('for dead letters, with %j there and %j here: %s', (there, here, expected) => {
    expect(stricterSettingOf(withPolicy(there), withPolicy(here), true)).toBe(expected);
  });

  it('by the age of records, if it is a stream', () => {
    const [stream, aging] = [{ ...queue, type: 'stream' }, withPolicy({ 'max-age': '1s' })];
    expect(stricterSettingOf(stream, { ...aging, ...stream })).toBe(
      "max-age of stream 'q' is '1s' on Warren, but is different or not set on the source broker",
    );
    expect(stricterSettingOf(queue, aging)).toBeNull();
  });

  it('by an argument too', () => {
    expect(stricterSettingOf(queue, { ...queue, arguments: { 'x-max-length': 1 } })).toContain(
      'max-length is 1 on Warren',
    );
  });
});
