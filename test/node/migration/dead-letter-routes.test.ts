// What dead letters can pass in the other broker, and what could lose them here.

import { describe, expect, it } from 'vitest';
import { DeadLetterRoutes, type VhostLists } from '../../../node/migration/dead-letter-routes.ts';
import { findEndangered } from '../../../node/migration/policies.ts';

const vhost = '/';
const queue = (name: string, exchange?: string, key?: string) => ({
  vhost,
  name,
  arguments: { 'x-dead-letter-exchange': exchange, 'x-dead-letter-routing-key': key },
});
const exchange = (name: string, more: object = {}) => ({ vhost, name, type: 'direct', ...more });
const binding = (source: string, destination: string, type = 'queue') => ({
  source,
  destination,
  destination_type: type,
});
const policy = (name: string, priority: number, definition: Record<string, unknown>) => ({
  vhost,
  name,
  pattern: '.*',
  'apply-to': 'all',
  priority,
  definition,
});

const dead = exchange('dead', { policy: 'spill' });
const lists: VhostLists = {
  queues: [
    queue('a', 'dead'),
    queue('b', '', 'c'),
    queue('c', 'dead'),
    queue('d'),
    { ...queue('own'), exclusive: true },
  ],
  exchanges: [exchange(''), dead, exchange('spare'), exchange('next'), exchange('other')],
  bindings: [binding('dead', 'next', 'exchange'), binding('dead', 'own'), binding('spare', 'b'), binding('other', 'd')],
  policies: [policy('spill', 1, { 'alternate-exchange': 'spare' })],
};
const there = new DeadLetterRoutes(lists);

describe('dead letters', () => {
  it.each([
    [queue('a', 'dead'), 'b c own', 'dead next spare'],
    [queue('x', '', 'd'), 'd', ''],
    [queue('x', ''), 'a b c d own', ' dead next spare'],
    [queue('x', 'missing'), '', ''],
    [queue('x'), '', ''],
  ])('of %j reach the queues "%s" and the exchanges "%s"', (start, queues, exchanges) => {
    const names = (rows: Iterable<{ name: string }>) =>
      Array.from(rows, ({ name }) => name)
        .sort()
        .join(' ');
    const reached = there.reach([start]);
    expect([names(reached.queues), names(reached.exchanges)]).toEqual([queues, exchanges]);
  });

  it.each([
    [{}, null],
    [{ bindings: [binding('dead', 'next', 'exchange'), binding('dead', 'd')] }, null],
    [{ exchanges: [exchange('dead', { arguments: { 'alternate-exchange': 'spare' } })] }, null],
    [{ exchanges: [] }, 'that exchange exists only on the source broker'],
    [
      { exchanges: [{ ...dead, type: 'topic' }] },
      "that exchange has the type 'topic' on Warren, but the type 'direct' on the source broker",
    ],
    [{ exchanges: [{ ...dead, durable: false }] }, "'dead' is not durable on Warren, unlike on the source broker"],
    [{ exchanges: [{ ...dead, auto_delete: true }] }, "'dead' is auto-delete on Warren, unlike on the source broker"],
    [
      { exchanges: [exchange('dead')] },
      "that exchange's alternate-exchange is not set on Warren, but is set to 'spare' on the source broker",
    ],
    [{ bindings: [] }, "a binding from exchange 'dead' to 'next' is missing on Warren"],
  ])('with %j here: %s', (changes, expected) => {
    expect(there.differenceOf(dead, new DeadLetterRoutes({ ...lists, ...changes }))).toBe(expected);
  });
});

describe('a new policy', () => {
  const limit = { 'max-length': 1 };
  const letters = { 'dead-letter-exchange': 'x', 'dead-letter-routing-key': 'k' };
  it.each([
    ['with a limit', policy('new', 0, limit), { queues: [queue('d')] }, 'd'],
    ['with a delivery limit', policy('new', 0, { 'delivery-limit': 1 }), { queues: [queue('d')] }, 'd'],
    ['without a limit', policy('new', 0, {}), { queues: [queue('d')] }, undefined],
    ['with a first route for dead letters', policy('new', 0, letters), { queues: [queue('d')] }, undefined],
    ['with another route for dead letters', policy('new', 0, letters), { queues: [queue('a', 'dead')] }, 'a'],
    ['below the present one', policy('new', 0, limit), { queues: [{ ...queue('d'), policy: 'spill' }] }, undefined],
    ['that may displace one of a queue', policy('new', 1, {}), { queues: [{ ...queue('d'), policy: 'spill' }] }, 'd'],
    ['that may displace one of an exchange', policy('new', 1, {}), { exchanges: [dead] }, 'dead'],
    ['for an exchange without any', policy('new', 1, limit), { exchanges: [exchange('next')] }, undefined],
  ])('%s', (_, added, exposed, endangered) => {
    const found = findEndangered(added, false, { queues: [], exchanges: [], policies: there.policies, ...exposed });
    expect(found?.name).toBe(endangered);
  });
});
