// `/api/openapi` beside a running cluster: its answers have the fields that it names and no others, a generated client works, and Schemathesis finds no
// fault. `OPENAPI_EXAMPLES=100` lets Schemathesis search longer.

import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import amqp, { type ChannelModel } from 'amqplib';
import { type Consumer, Kafka, logLevel } from 'kafkajs';
import * as v from 'valibot';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import type { DescribedRoute } from '../../node/doors/http-kit/routes.ts';
import { useCluster } from '../e2e/support.ts';
import { allRoutes } from '../support/http-routes.ts';
import { isLong } from '../support/rounds.ts';
import { testSeed } from '../support/seed.ts';
import { cacheFolder, isMissing, source } from './programs.ts';

const kafkaPorts = await freePorts(3);
const cluster = useCluster({
  settings: { 'audit.bytes.max': '8MiB', 'kafka.group.delay.milliseconds': '0' },
  settingsOf: (node) => ({ 'kafka.port': `${kafkaPorts[node - 1]}` }),
});

async function ask(method: string, path: string, body?: unknown) {
  const response = await fetch(`${cluster().nodes[0]!.http}${path}`, {
    method,
    headers: { authorization: `Basic ${btoa('guest:guest')}` },
    body: body === undefined ? null : JSON.stringify(body),
  });
  const text = await response.text();
  return { status: response.status, body: text === '' ? undefined : JSON.parse(text) };
}

const rights = { configure: '.*', write: '.*', read: '.*' };
const policy = { pattern: '^orders$', definition: { 'max-length': 1000 } };
const deadLetters = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead' };
const known = { name: 'known', vhost: '/' };
/** One of each thing. */
const definitions = {
  vhosts: [{ name: '/', default_queue_type: 'quorum', limits: { 'max-queues': 100_000 } }],
  users: [
    { name: 'clerk', password: 'secret', tags: [], limits: { 'max-channels': 9 } },
    { name: 'idle', tags: [] },
  ],
  permissions: [{ user: 'clerk', vhost: '/', ...rights }],
  topic_permissions: [{ user: 'clerk', vhost: '/', exchange: 'hub', write: '.*', read: '.*' }],
  policies: [
    { ...known, ...policy },
    { ...known, name: 'federated', pattern: '^known$', definition: { 'federation-upstream': 'known' } },
  ],
  parameters: [
    { ...known, component: 'federation-upstream', value: { uri: 'amqp://127.0.0.1:1', user: 'clerk', paused: true } },
    { ...known, component: 'notes', value: { a: 1 } },
    { ...known, component: 'operator_policy', value: policy },
    {
      ...known,
      component: 'push',
      value: { queue: 'absent', url: 'http://127.0.0.1:1/', user: 'clerk', paused: true },
    },
    {
      ...known,
      component: 'shovel',
      value: { 'src-uri': 'amqp://', 'src-queue': 'absent', 'dest-uri': 'amqp://', user: 'clerk', paused: true },
    },
  ],
  global_parameters: [{ name: 'known', value: 1 }],
  exchanges: [{ ...known, name: 'hub', type: 'topic' }, known],
  queues: [
    { ...known, name: 'orders', arguments: deadLetters },
    ...['dead', 'known', 'busy', 'mqtt-subscription-meterqos1'].map((name) => ({ ...known, name })),
  ],
  topics: [{ ...known, name: 'events', partitions: 2, settings: { 'retention.ms': '86400000' } }],
  bindings: [
    ...['orders', 'known'].map((destination) => ({ destination, destination_type: 'queue' })),
    ...['known', 'hub'].map((destination) => ({ destination, destination_type: 'exchange' })),
  ].map((ends) => ({ vhost: '/', source: 'hub', routing_key: 'key', ...ends })),
};

/** The names in paths. */
const names: Record<string, string> = {
  ...{ vhost: '/', queue: 'orders', exchange: 'hub', source: 'hub', name: 'known', key: 'key', user: 'clerk' },
  ...{ policy: 'known', component: 'notes', topic: 'events', stream: 'parts', group: 'billing', id: 'none' },
  client: 'meter',
  backup: 'nightly',
  schema: '1',
  ...{ limit: 'max-connections', check: 'alarms', about: '1', within: '1', unit: 'days', pattern: 'o' },
};
const pathOf = (pattern: string, other: Readonly<Record<string, string>> = {}) =>
  pattern.replace(/:(\w+)/g, (_, name: string) => encodeURIComponent(other[name] ?? names[name]!));

let connection: ChannelModel;
let member: Consumer;
beforeAll(async () => {
  await vi.waitFor(
    async () => expect(await ask('POST', '/api/definitions', definitions)).toMatchObject({ status: 200 }),
    20_000,
  );
  await ask('POST', '/api/users/clerk/access-keys');
  const url = cluster().urls[1]!.replace(/\/\/(.*@)?/, '//clerk:secret@');
  connection = await amqp.connect(url, { clientProperties: { connection_name: 'shop' } });
  const channel = await connection.createConfirmChannel();
  const properties = { contentType: 'text/plain', headers: { a: [1] }, priority: 1, messageId: 'm', timestamp: 1 };
  for (const queue of [...Array(9).fill('orders'), 'events-0'])
    channel.sendToQueue(queue, Buffer.from('text'), properties);
  await channel.waitForConfirms();
  await ask('POST', '/api/queues/%2F/orders/get', { count: 3, ackmode: 'reject_requeue_false' });
  await channel.prefetch(1);
  await channel.consume('busy', () => {});
  await channel.consume('events-0', (message) => channel.ack(message!), { arguments: { 'x-stream-offset': 'first' } });
  member = new Kafka({ brokers: [`127.0.0.1:${kafkaPorts[0]}`], logLevel: logLevel.NOTHING }).consumer({
    groupId: 'billing',
    maxWaitTimeInMs: 100,
  });
  await member.subscribe({ topic: 'events', fromBeginning: true });
  await member.run({ eachMessage: async () => {} });
  for (const list of ['dead-letters', 'consumer-groups', 'federation-links/state/down'])
    await vi.waitUntil(async () => (await ask('GET', `/api/${list}`)).body.length > 0, 20_000);
  const [{ name, node }] = (await ask('GET', '/api/connections/username/clerk')).body;
  Object.assign(names, { connection: name, channel: `${name} (1)`, node });
});

describe('an answer has the fields of its schema, and no others', () => {
  afterAll(() => Promise.all([connection.close(), member.disconnect()]));

  async function expectDescribed({ method, description }: DescribedRoute, path: string, body?: unknown) {
    const answer = await ask(method, path, body);
    expect(answer.status, `${path}: ${JSON.stringify(answer.body)}`).toBeLessThan(300);
    const schema = description.answers[answer.status];
    // Parsing drops the fields that a schema does not name.
    expect(v.parse(schema === null ? v.undefined() : schema!, answer.body)).toEqual(answer.body);
    return answer.body;
  }
  const routeOf = (method: string, path: string) =>
    allRoutes.find((one) => one.method === method && one.path === path)!;

  const isEmpty = (path: string) => /deprecated|extensions/.test(path);
  // The metadata, pages and records of backups are bytes, without a schema.
  const apart = /^\/(metrics|cluster$)|redrive$|:backup\/(pages|records|metadata)$|restore\/metadata$/;
  const reads = allRoutes.filter(({ method, path }) => method === 'GET' && !apart.test(path));
  test.each(reads.map((route) => [route.path, route] as const))('GET %s', async (path, route) => {
    const body = await expectDescribed(route, pathOf(path) + (path.includes('mqtt-retained') ? '?topic=a/b' : ''));
    if (Array.isArray(body)) expect(body.length === 0).toBe(isEmpty(path));
    if (route.description.query?.page !== undefined) await expectDescribed(route, `${pathOf(path)}?page=1`);
  });

  const samples = 'lengths_age=60&lengths_incr=1&msg_rates_age=60&msg_rates_incr=1';
  test.each([
    ['/api/overview', samples, {}],
    ['/api/queues/:vhost/:queue', samples, { queue: 'busy' }],
    ['/api/queues/:vhost/:queue', samples, { queue: 'events-0' }],
    ['/api/queues/:vhost/:queue/messages', '', { queue: 'events-0' }],
    ['/api/exchanges/:vhost/:exchange', '', { exchange: 'events' }],
    ['/api/topics/:vhost/:topic', 'readers=true&history=true', {}],
  ])('GET %s?%s of %o', async (path, query, other) => {
    await expectDescribed(routeOf('GET', path), `${pathOf(path, other)}?${query}`);
  });

  test('of changes', async () => {
    const post = (path: string, body: unknown, other = {}, query = '') =>
      expectDescribed(routeOf('POST', path), `${pathOf(path, other)}${query}`, body);
    const queue = '/api/queues/:vhost/:queue';
    const message = { routing_key: 'key', payload: 'text' };
    await post(`${queue}/messages`, 'text');
    await post(`${queue}/messages`, { messages: [{ payload: 'text' }] }, {}, '?batch=true');
    await post(`${queue}/batch`, { messages: [{ payload: 'text' }] });
    for (const body of [message, { messages: [message] }]) await post('/api/exchanges/:vhost/:exchange/publish', body);
    const [{ handle }] = (await post(`${queue}/receive`, { wait_seconds: 10 })).messages;
    for (const step of ['extend', 'nack']) await post(`${queue}/${step}`, { handles: [handle] });
    expect(await post(`${queue}/get`, {})).toHaveLength(1);
    const [{ id }] = (await ask('GET', pathOf(`${queue}/find`, { queue: 'dead' }))).body.matches;
    await post(`${queue}/replay`, { ids: [id, '1-1-1'] }, { queue: 'dead' });
    await post(`${queue}/move`, {}, { queue: 'dead' });
    await post('/api/consumer-groups/:vhost/:group/offsets', { to: 'earliest', topic: 'events', dry_run: true });
    await post('/api/users/:user/access-keys', {});
    await post('/api/definitions/:vhost', { queues: [{ name: 'imported' }] });
    await ask('POST', pathOf(`${queue}/redrive`, { queue: 'dead' }));
    for (const path of [`${queue}/redrive`, queue])
      await expectDescribed(routeOf('GET', path), pathOf(path, { queue: 'dead' }));
  });
});

const programs = join(cacheFolder, 'python', 'bin');
const python = join(programs, 'python');
const imports = { command: python, args: ['-c', 'import schemathesis, openapi_python_client'] };

describe.skipIf(isMissing('Python', imports))('programs that read the document', () => {
  const folder = mkdtempSync(join(tmpdir(), 'warren-openapi-'));
  afterAll(() => rmSync(folder, { recursive: true }));
  const env = { ...process.env, PYTHONPATH: folder, PYTHONDONTWRITEBYTECODE: '1' };
  const run = (...args: string[]) => promisify(execFile)(python, args, { cwd: folder, env });

  test('a generated client publishes and receives', async () => {
    writeFileSync(join(folder, 'warren.json'), JSON.stringify((await ask('GET', '/api/openapi')).body));
    // The hooks only format the client.
    writeFileSync(join(folder, 'config.json'), '{"post_hooks": []}');
    const flags = ['--path=warren.json', '--config=config.json', '--meta=none', '--fail-on-warning'];
    await run('-m', 'openapi_python_client', 'generate', ...flags);
    const { stdout } = await run(source('python/generated_round.py'), ...cluster().nodes.map(({ http }) => http));
    expect(stdout.trim().split('\n')).toEqual([
      'declared 201',
      'published, repeat False',
      'published, repeat True',
      'batch 200 200',
      'received first {"n":2} third',
      'acknowledged 3',
      'left 0',
      'listed generated',
      "refused: no queue 'missing' in vhost '/'",
    ]);
  });

  const examples = Number(process.env.OPENAPI_EXAMPLES ?? 8);
  test.runIf(isLong)(
    'Schemathesis finds no status 500, and no answer that differs from the document',
    {
      timeout: Math.max(240_000, examples * 30_000),
    },
    async () => {
      const encoded = Object.fromEntries(
        Object.entries(names).map(([name, value]) => [name, encodeURIComponent(value)]),
      );
      const words = [cluster().nodes[0]!.http, `${examples}`, `${testSeed}`, JSON.stringify(encoded)];
      const { stdout } = await run(source('python/schemathesis_round.py'), ...words);
      const { operations, requests, successes } = JSON.parse(stdout);
      console.log(stdout);
      // Schemathesis leaves out the route of the document.
      expect(operations).toBe(allRoutes.length - 1);
      expect(successes).toBeGreaterThan(requests / 4);
    },
  );
});
