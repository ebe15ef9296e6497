// Forms of requests that `/api/openapi` does not show, and that released versions accept: each must stay accepted, with the same effect.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { HttpWorld } from '../../../../support/http-world.ts';

let world: HttpWorld;
const api = (method: string, path: string, body?: unknown) => world.ask(method, `../../${path}`, body);
beforeAll(async () => {
  world = await HttpWorld.start(1, 22);
  await world.addSqsUser('guest', [{ vhost: '/', configure: '.*', write: '.*', read: '.*' }]);
  await world.ask('PUT', 'orders', { durable: true });
});
afterAll(() => world.close());

/** Names that every object of JavaScript has. */
const inherited = JSON.parse('{"constructor": 1, "prototype": 2, "toString": 3}');

it.each([
  ['queues/%2F/texts', { durable: 'true', auto_delete: 'false' }, { durable: true, auto_delete: false }],
  ['queues/%2F/nulls', { durable: null, arguments: null, node: 'rabbit@a' }, { durable: false, arguments: {} }],
  ['queues/%2F/php', { durable: true, arguments: [] }, { arguments: {} }],
  ['queues/%2F/empty', undefined, { durable: false }],
  ['queues/%2F/inherited', { durable: true, arguments: inherited }, { arguments: inherited }],
  ['users/commas', { password: 'a', tags: 'monitoring, management,' }, { tags: ['monitoring', 'management'] }],
  ['users/hashless', { password_hash: null, hashing_algorithm: 5, tags: [] }, { password_hash: '' }],
  [
    'vhosts/nested',
    { tags: null, metadata: { description: 'a', tags: 'b,c' } },
    { description: 'a', tags: ['b', 'c'] },
  ],
  ['vhosts/older', { defaultqueuetype: 'rabbit_quorum_queue', tracing: 'no' }, { default_queue_type: 'quorum' }],
  ['global-parameters/nothing', { value: null }, { value: null }],
])('PUT %s takes %j', async (path, body, expected) => {
  expect((await api('PUT', path, body)).status).toBe(201);
  expect((await api('GET', path)).body).toMatchObject(expected);
});

it.each([
  ['GET', 'queues?page_size=all&sort_reverse=yes&disable_stats=true', undefined, 200],
  ['GET', 'queues?page=1.0&page_size=1e2', undefined, 200],
  ['GET', 'queues/%2F/orders?lengths_age=long', undefined, 200],
  ['GET', 'queues/%2F/orders/messages?wait_seconds=long&truncate=Infinity', undefined, 200],
  ['GET', 'queues/%2F/orders/find?since=&text=&cursor=', undefined, 200],
  ['POST', 'queues/%2F/orders/get', { count: '5', truncate: null, requeue: true }, 200],
  ['POST', 'queues/%2F/orders/move', { from_queue: null, reason: null }, 200],
  ['POST', 'queues/%2F/orders/receive', { wait_seconds: 0.0001, unknown: 1 }, 200],
  ['POST', 'queues/%2F/orders/messages?batch=true', { messages: [{ payload: null, properties: [] }], more: 1 }, 200],
  ['POST', 'exchanges/%2F//publish', { routing_key: '', payload: '', properties: { headers: [], type: null } }, 200],
  [
    'POST',
    'exchanges/%2F//publish',
    { messages: [{ routing_key: '', payload: '' }], payload: '', properties: 'none' },
    200,
  ],
  [
    'POST',
    'exchanges/%2F//publish',
    { messages: [{ routing_key: '', payload: 'a' }], routing_key: '', payload: 'b' },
    400,
  ],
  ['POST', 'bindings/%2F/e/amq.direct/q/orders', { routing_key: null, arguments: [] }, 201],
  ['PUT', 'exchanges/%2F/plain', { type: null, internal: 'false' }, 201],
  ['PUT', 'topics/%2F/counted', { partitions: '2', settings: { 'retention.ms': 1000 } }, 201],
  ['PUT', 'stream/super-streams/%2F/keyed', { 'binding-keys': 'a, b', arguments: null }, 201],
])('%s %s takes %j', async (method, path, body, status) => {
  expect(await api(method, path, body)).toMatchObject({ status });
});

it('a hash of null, which generated clients send beside a password, counts as none', async () => {
  expect((await api('PUT', 'users/generated', { password: 'a', password_hash: null, tags: [] })).status).toBe(201);
});

it('an empty list, which generated clients send for a field that is not set, hides no other field', async () => {
  await world.ask('PUT', 'generated', { durable: true });
  const published = await api('POST', 'exchanges/%2F//publish', {
    routing_key: 'generated',
    payload: 'kept',
    messages: [],
  });
  expect(published.body).toEqual({ routed: true });
  expect((await world.ask('POST', 'generated/get', {})).body).toMatchObject([{ payload: 'kept' }]);
  const declared = await api('PUT', 'stream/super-streams/%2F/two', { partitions: 2, 'binding-keys': [] });
  expect(declared.headers.get('x-added-partitions')).toBe('2');
});

it('creates a virtual host that is named after a number only while that Redis database has no keys', async () => {
  await world.ask('PUT', 'jobs@redis-db1', { durable: true });
  const rejected = await api('PUT', 'vhosts/1', {});
  expect([rejected.status, rejected.body.reason]).toEqual([400, expect.stringContaining("queue 'jobs@redis-db1'")]);
  expect((await api('PUT', 'vhosts/2', {})).status).toBe(201);
});
