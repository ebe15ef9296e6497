// Definitions on their way from a real RabbitMQ to Warren and back. The dead-letter rule is a policy there, and works here.

import { connect } from 'amqplib';
import { beforeAll, describe, expect, test } from 'vitest';
import { useCluster } from '../e2e/support.ts';
import { until } from './brokers.ts';
import { isRabbitMissing, useRabbit } from './rabbitmq.ts';

type Definitions = Readonly<Record<string, readonly { readonly [name: string]: unknown }[]>>;

async function ask(http: string, method: string, path: string, body?: object) {
  const response = await fetch(`${http}/api/${path}`, {
    method,
    headers: { authorization: `Basic ${btoa('guest:guest')}`, 'content-type': 'application/json' },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  const text = await response.text();
  expect([path, response.ok, response.ok ? '' : text]).toEqual([path, true, '']);
  return text === '' ? null : JSON.parse(text);
}

const everything = { configure: '.*', write: '.*', read: '.*' };
const durable = { durable: true, auto_delete: false };
const toFailed = { 'dead-letter-exchange': '', 'dead-letter-routing-key': 'failed' };
/** What an operator had set up, as calls of the management API. */
const setUp: readonly (readonly [path: string, body: object])[] = [
  ['vhosts/shop', {}],
  ['users/clerk', { password: 'c', tags: 'management' }],
  ['permissions/shop/clerk', everything],
  ['topic-permissions/shop/clerk', { exchange: 'events', write: '^order', read: '.*' }],
  ['vhost-limits/shop/max-queues', { value: 100 }],
  ['user-limits/clerk/max-channels', { value: 50 }],
  ['exchanges/shop/events', { type: 'topic', ...durable, arguments: { 'alternate-exchange': 'lost' } }],
  ['exchanges/shop/lost', { type: 'fanout', ...durable }],
  ['queues/shop/orders', { ...durable, arguments: { 'x-queue-type': 'quorum' } }],
  ['queues/shop/failed', { ...durable, arguments: { 'x-message-ttl': 86_400_000 } }],
  ['policies/shop/retry', { pattern: '^(?!amq\\.|failed).*', 'apply-to': 'queues', definition: toFailed }],
  ['operator-policies/shop/cap', { pattern: '.*', 'apply-to': 'queues', definition: { 'max-length': 1000 } }],
  ['global-parameters/owner', { value: { team: 'shop' } }],
];
const kinds = [
  'users',
  'vhosts',
  'permissions',
  'topic_permissions',
  'parameters',
  'policies',
  'queues',
  'exchanges',
  'bindings',
];

describe.skipIf(isRabbitMissing())('definitions of a running RabbitMQ', () => {
  const rabbit = useRabbit();
  const cluster = useCluster();
  let exported: Definitions;

  beforeAll(async () => {
    for (const [path, body] of setUp) await ask(rabbit(), 'PUT', path, body);
    await ask(rabbit(), 'POST', 'bindings/shop/e/events/q/orders', { routing_key: 'order.#', arguments: {} });
    exported = await ask(rabbit(), 'GET', 'definitions');
    await ask(cluster().nodes[0]!.http, 'POST', 'definitions', exported);
  });

  test('bring users with their passwords, and a policy that sends rejected messages on', async () => {
    const connection = await connect(`${cluster().urls[1]!.replace('guest:guest', 'clerk:c')}/shop`);
    const channel = await connection.createConfirmChannel();
    channel.publish('events', 'order.new', Buffer.from('rejected'));
    await channel.waitForConfirms();
    const message = await channel.get('orders');
    channel.nack(message as never, false, false);
    await until(async () => (await channel.checkQueue('failed')).messageCount === 1);
    await connection.close();
    expect(await ask(cluster().nodes[2]!.http, 'GET', 'queues/shop/orders')).toMatchObject({
      policy: 'retry',
      operator_policy: 'cap',
      effective_policy_definition: { ...toFailed, 'max-length': 1000 },
    });
  });

  test('are the same when they return to RabbitMQ', async () => {
    const returned: Definitions = await ask(cluster().nodes[2]!.http, 'GET', 'definitions');
    await ask(rabbit(), 'DELETE', 'vhosts/shop');
    await ask(rabbit(), 'DELETE', 'users/clerk');
    await ask(rabbit(), 'POST', 'definitions', returned);
    const again: Definitions = await ask(rabbit(), 'GET', 'definitions');
    for (const kind of kinds) {
      expect(exported[kind]!.length, kind).toBeGreaterThan(0);
      expect([kind, new Set(again[kind])]).toEqual([kind, new Set(exported[kind])]);
    }
  });

  test('are taken by RabbitMQ with all that only Warren makes', async () => {
    const { http } = cluster().nodes[0]!;
    const queue = { vhost: 'rich', ...durable };
    const source = { source: 'events', vhost: 'rich', destination_type: 'queue', routing_key: 'a' };
    await ask(http, 'POST', 'definitions', {
      vhosts: [{ name: 'rich', description: 'ü', tags: ['a'], default_queue_type: 'quorum' }],
      users: [{ name: 'warden', password: 'w', tags: 'monitoring' }],
      permissions: [{ user: 'warden', vhost: 'rich', ...everything }],
      policies: [{ vhost: 'rich', name: 'p', pattern: '^q', definition: { 'max-length': 9 }, priority: -1 }],
      exchanges: [{ ...queue, name: 'events', type: 'topic' }],
      queues: [
        { ...queue, name: 'amq.gen-q1', arguments: { 'x-max-length-bytes': 2 ** 63 } },
        { ...queue, name: 'listed', arguments: { list: [1, { a: 1.5 }], nothing: null } },
      ],
      bindings: [
        { ...source, destination: 'amq.gen-q1' },
        { ...source, destination: 'listed', arguments: { a: true } },
      ],
    });
    const backup = await ask(http, 'GET', 'definitions');
    await ask(rabbit(), 'POST', 'definitions', backup);
    const taken: Definitions = await ask(rabbit(), 'GET', 'definitions');
    expect(taken.queues).toContainEqual(expect.objectContaining({ vhost: 'rich', name: 'listed' }));
    expect(await ask(rabbit(), 'GET', 'vhosts/rich')).toMatchObject({ description: 'ü', tags: ['a'] });
    await ask(http, 'POST', 'definitions', taken);
  });
});
