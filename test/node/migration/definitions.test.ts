// The comparison of another broker's definitions with this cluster's.

import { describe, expect, it } from 'vitest';
import {
  differentDefinitions,
  missingDefinitions,
  warningsOf,
  withNewRoutes,
  withoutVanished,
  withRivalsPaused,
} from '../../../node/migration/definitions.ts';

const user = (name: string, hash: string, algorithm = 'sha256') => ({
  name,
  password_hash: hash,
  hashing_algorithm: algorithm,
  tags: [],
});
const queue = (declared: object) => ({ queues: [{ vhost: '/', name: 'q', durable: true, arguments: declared }] });

describe('definitions of another broker', () => {
  it('lack a binding that differs only in its arguments', () => {
    const [known, other] = [1, 2].map((a) => ({ vhost: '/', source: 'e', destination: 'q', arguments: { a } }));
    expect(missingDefinitions({ bindings: [known, other] }, { bindings: [known] }, '/')).toEqual({ bindings: [other] });
  });

  it('count a queue as vanished, but not if its virtual host is gone too: an import of it would fail', () => {
    const queues = ['/', 'old'].map((vhost) => ({ vhost, name: 'q' }));
    const imported = { vhosts: [{ name: '/' }, { name: 'old' }], queues };
    expect(withoutVanished(imported, { vhosts: [{ name: '/' }] }).queues).toEqual([{ vhost: 'old', name: 'q' }]);
  });

  it('differ in a password only if its hashes can be compared', () => {
    const there = { users: [user('clerk', 'a'), user('admin', 'a'), user('made here', 'a')] };
    const here = { users: [user('clerk', 'b'), user('admin', 'b'), user('made here', 'b', 'scrypt')] };
    expect(differentDefinitions(there, here, undefined, 'admin')).toEqual([
      "the 'users' entry with name 'clerk' has a different value for password_hash on Warren",
    ]);
  });

  it('differ in the default queue type of a virtual host, which is classic unless it is named', () => {
    const vhost = (fields: object) => ({ vhosts: [{ name: '/', ...fields }] });
    const differences = (there: object, here: object) => differentDefinitions(vhost(there), vhost(here), '/', '');
    expect(differences({ metadata: { default_queue_type: 'quorum' } }, {})).toEqual([
      "the 'vhosts' entry with name '/' has a different value for default_queue_type on Warren",
    ]);
    expect(differences({ metadata: { default_queue_type: 'quorum' } }, { default_queue_type: 'quorum' })).toEqual([]);
    for (const type of ['classic', 'undefined', 'rabbit_classic_queue'])
      expect(differences({ metadata: { default_queue_type: type } }, {})).toEqual([]);
  });

  it('differ in the arguments of a queue, but not in their order or the default type', () => {
    const there = queue({ a: 1, b: 2, 'x-queue-type': 'classic' });
    expect(differentDefinitions(there, queue({ b: 2, a: 1 }), undefined, '')).toEqual([]);
    expect(differentDefinitions(there, queue({ a: 1 }), undefined, '')).toHaveLength(1);
    expect(differentDefinitions(there, queue({ a: 1 }), 'other', '')).toEqual([]);
  });
});

it('the order of arguments, and limits that were cleared, are no difference', () => {
  const binding = { vhost: '/', source: 'e', destination_type: 'queue', destination: 'q', routing_key: '' };
  const limits = (value: object) => ({ vhost: '/', component: 'vhost-limits', name: 'limits', value });
  const there = (value: object) => ({
    bindings: [{ ...binding, arguments: { a: 1, b: 2 } }],
    parameters: [limits(value)],
  });
  const here = { bindings: [{ ...binding, arguments: { b: 2, a: 1 } }] };
  const counts = [{}, { 'max-queues': -1 }, { 'max-queues': 9 }].map(
    (value) => differentDefinitions(there(value), here, undefined, 'guest').length,
  );
  expect(counts).toEqual([0, 0, 1]);
});

const withShovel = (value: object) => ({ parameters: [{ vhost: '/', component: 'shovel', name: 's', value }] });

it('a shovel equals its copy here, unless it moves other messages', () => {
  const there = withShovel({ 'src-uri': ['amqp://a:b@'], 'src-queue': 'q', 'src-queue-args': [], 'delete-after': '5' });
  const copy = { 'src-uri': ['amqp://a@'], 'src-queue': 'q', 'delete-after': 5, user: 'a', paused: true };
  expect(differentDefinitions(there, withShovel(copy), undefined, '')).toEqual([]);
  expect(differentDefinitions(there, withShovel({ ...copy, 'src-queue': 'r' }), undefined, '')).toHaveLength(1);
});

it.each([
  ['shovel', 'src-uri'],
  ['shovel', 'dest-uri'],
  ['federation-upstream', 'uri'],
])('a %s with a host in its %s is imported paused, and equals that copy', (component, field) => {
  const having = (password: string, more = {}) => ({
    parameters: [
      {
        vhost: '/',
        component,
        name: 's',
        value: { [field]: [`amqps://a:${password}@far?password=${password}`], ...more },
      },
    ],
  });
  expect(withRivalsPaused(having('b'))).toEqual(having('b', { paused: true }));
  expect(warningsOf(having('b'), {}, undefined)[0]).toContain('is paused');
  expect(differentDefinitions(having('b'), having('(hidden)', { paused: true, user: 'u' }), undefined, '')).toEqual([]);
});

it('a shovel within the broker is imported paused only if it deletes itself', () => {
  const [endless, counting] = [{ 'src-delete-after': 'never' }, { 'delete-after': 'queue-length' }];
  expect(withRivalsPaused(withShovel(endless))).toEqual(withShovel(endless));
  expect(withRivalsPaused(withShovel(counting))).toEqual(withShovel({ ...counting, paused: true }));
});

it('warns of a shovel that can meet a message without a queue, and takes the remedy for no difference', () => {
  const warns = (value: object) => warningsOf(withShovel(value), {}, undefined).join().includes('dest-unroutable');
  expect([{ 'dest-exchange': 'x' }, { 'dest-queue': 'q' }].map(warns)).toEqual([true, false]);
  expect(differentDefinitions(withShovel({}), withShovel({ 'dest-unroutable': 'drop' }), undefined, '')).toEqual([]);
});

it('takes new sessions and bindings during a move, and leaves new policies and queues for the next round', () => {
  const queue = (name: string) => ({ vhost: '/', name });
  const binding = (destination: string) => ({
    vhost: '/',
    source: 'amq.topic',
    destination,
    destination_type: 'queue',
  });
  const [kept, all] = [
    ['old', 'mqtt-subscription-aqos1'],
    ['old', 'mqtt-subscription-aqos1', 'new'],
  ];
  const latest = { policies: [queue('limit')], queues: all.map(queue), bindings: all.map(binding) };
  expect(withNewRoutes({ policies: [], queues: [queue('old')] }, latest)).toEqual({
    policies: [],
    queues: kept.map(queue),
    bindings: kept.map(binding),
  });
});
