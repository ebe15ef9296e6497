// The management API: the requests of tools, through any node, beside AMQP clients; and rabbit-hole, an independent client.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'amqplib';
import { beforeAll, describe, expect, test } from 'vitest';
import { useCluster } from '../e2e/support.ts';
import { until } from './brokers.ts';
import { cacheFolder, isMissing, source } from './programs.ts';

const cluster = useCluster({ settings: { 'http.body.bytes.max': '64KiB' } });
const guest = `Basic ${Buffer.from('guest:guest').toString('base64')}`;

interface Answer {
  readonly status: number;
  // biome-ignore lint/suspicious/noExplicitAny: whatever the API returns.
  readonly body: any;
}

/** Asks a node for JSON. `node`: its number, from 1 on. */
async function ask(node: number, method: string, path: string, body?: object | string, headers = {}): Promise<Answer> {
  const response = await fetch(`${cluster().nodes[node - 1]!.http}/api/${path}`, {
    method,
    headers: { authorization: guest, ...headers },
    ...(body === undefined ? {} : { body: typeof body === 'string' ? body : JSON.stringify(body) }),
  });
  const text = await response.text();
  return { status: response.status, body: text === '' ? null : JSON.parse(text) };
}

const durable = { durable: true };

test("definitions come back by the manual's commands", async () => {
  const manual = readFileSync(new URL('../../node/docs/operations/users.md', import.meta.url), 'utf8');
  const commands = [...manual.matchAll(/^curl .*\/api\/definitions.*$/gm)].map(([command]) => command);
  expect(commands).toHaveLength(2);
  const folder = mkdtempSync(join(tmpdir(), 'warren-definitions-'));
  /** Runs a command of the manual at a node of this cluster. */
  const run = (command: string, node: number) =>
    execFileSync('sh', ['-c', command.replace('http://127.0.0.1:15672', cluster().nodes[node]!.http)], { cwd: folder });
  await ask(1, 'PUT', 'vhosts/kept');
  await ask(1, 'PUT', 'users/keeper', { password: 'secret', tags: 'monitoring' });
  await ask(1, 'PUT', 'permissions/kept/keeper', { configure: '', write: '', read: '.*' });
  await ask(1, 'PUT', 'queues/kept/letters', { ...durable, arguments: { 'x-max-length': 7 } });
  run(commands[0]!, 0);
  expect([await ask(1, 'DELETE', 'vhosts/kept'), await ask(1, 'DELETE', 'users/keeper')]).toMatchObject([
    ...[{ status: 204 }, { status: 204 }],
  ]);
  run(commands[1]!, 1);
  rmSync(folder, { recursive: true });
  const queue = await fetch(`${cluster().nodes[2]!.http}/api/queues/kept/letters`, {
    headers: { authorization: `Basic ${Buffer.from('keeper:secret').toString('base64')}` },
  });
  expect(await queue.json()).toMatchObject({ name: 'letters', durable: true, arguments: { 'x-max-length': 7 } });
  await ask(1, 'DELETE', 'vhosts/kept');
  await ask(1, 'DELETE', 'users/keeper');
});

test('the name of the cluster can be changed, and every node and Prometheus show it', async () => {
  const { body: before } = await ask(1, 'GET', 'cluster-name');
  expect((await ask(1, 'PUT', 'cluster-name', { name: 'shop@eu' })).status).toBe(204);
  expect((await ask(2, 'GET', 'cluster-name')).body).toEqual({ name: 'shop@eu' });
  expect((await ask(3, 'GET', 'overview')).body.cluster_name).toBe('shop@eu');
  expect((await ask(3, 'GET', 'global-parameters')).body).toContainEqual({ name: 'cluster_name', value: 'shop@eu' });
  const metrics = await (await fetch(`${cluster().nodes[1]!.http}/metrics`)).text();
  expect(metrics).toContain('rabbitmq_cluster="shop@eu"');
  await ask(1, 'DELETE', 'global-parameters/cluster_name');
  expect((await ask(2, 'GET', 'cluster-name')).body).toEqual(before);
});

describe('the management API', () => {
  test('declares, binds, publishes and gets, each through another node, beside AMQP clients', async () => {
    expect(await ask(1, 'PUT', 'queues/%2F/orders', durable)).toEqual({ status: 201, body: null });
    expect((await ask(2, 'PUT', 'queues/%2F/orders', durable)).status).toBe(204);
    expect((await ask(3, 'PUT', 'exchanges/%2F/shop', { type: 'topic', ...durable })).status).toBe(201);
    expect((await ask(1, 'POST', 'bindings/%2F/e/shop/q/orders', { routing_key: 'order.*' })).status).toBe(201);
    const properties = { delivery_mode: 2, message_id: 'm1', headers: { retries: 3, list: ['a', { b: true }] } };
    const publish = (key: string, payload: string) =>
      ask(2, 'POST', 'exchanges/%2F/shop/publish', { properties, routing_key: key, payload });
    expect((await publish('order.paid', 'höflich')).body).toEqual({ routed: true });
    expect((await publish('nobody', 'x')).body).toEqual({ routed: false });

    const connection = await connect(cluster().urls[2]!);
    const channel = await connection.createChannel();
    const message = await channel.get('orders');
    expect(message && [message.content.toString(), message.properties.messageId, message.properties.headers]).toEqual([
      'höflich',
      'm1',
      { retries: 3, list: ['a', { b: true }] },
    ]);
    // The replica that answers may be a moment behind the node that the client uses.
    const shown = async (query = '') => (await ask(1, 'GET', `queues/%2F/orders${query}`)).body;
    await expect
      .poll(() => shown())
      .toMatchObject({
        messages: 1,
        messages_ready: 0,
        messages_unacknowledged: 1,
        members: ['n1', 'n2', 'n3'],
      });
    await connection.close();

    const got = await ask(3, 'POST', 'queues/%2F/orders/get', { count: 5, ackmode: 'ack_requeue_false' });
    expect(got.body).toEqual([
      {
        payload_bytes: 8,
        redelivered: true,
        exchange: 'shop',
        routing_key: 'order.paid',
        message_count: 0,
        properties,
        payload: 'höflich',
        payload_encoding: 'string',
      },
    ]);
    await expect.poll(() => shown('?columns=name,messages')).toEqual({ name: 'orders', messages: 0 });
  });

  test('reports the same RabbitMQ version to tools as to AMQP clients', async () => {
    const connection = await connect(cluster().urls[0]!);
    const { product, version } = connection.connection.serverProperties;
    await connection.close();
    const versions = { rabbitmq_version: version, product_name: product, product_version: version };
    expect((await ask(2, 'GET', 'overview')).body).toMatchObject({ management_version: version, ...versions });
    expect((await ask(3, 'GET', 'definitions')).body).toMatchObject(versions);
  });

  test('lists by page, order and pattern; refuses a pattern that would take forever, without delaying others', async () => {
    for (const name of ['page-1', 'page-2', 'page-3', `page-${'a'.repeat(40)}`])
      await ask(1, 'PUT', `queues/%2F/${name}`, durable);
    const { body } = await ask(
      2,
      'GET',
      'queues?page=2&page_size=1&name=%5Epage-%5Cd&use_regex=true&sort=name&sort_reverse=true&columns=name',
    );
    expect(body).toMatchObject({ items: [{ name: 'page-2' }], filtered_count: 3, page_count: 3 });
    const endless = encodeURIComponent('(a+)+b');
    const refused = await ask(2, 'GET', `queues?page=1&use_regex=true&name=${endless}`);
    expect([refused.status, refused.body.error]).toEqual([400, 'bad_request']);
  });

  test('imports a topology, reports unsupported items, and changes no existing object', async () => {
    const before = (await ask(1, 'GET', 'definitions')).body;
    const queue = {
      name: 'moved',
      vhost: '/',
      auto_delete: false,
      arguments: { 'x-queue-type': 'quorum' },
      ...durable,
    };
    const definitions = {
      rabbitmq_version: '3.13.7',
      // The password is still guest.
      users: [
        { name: 'guest', password_hash: 'mOGX/HEdI+avnkHjezZA3dk9Yx8AyYr22pOtoTn2mBlgwwRI', tags: 'administrator' },
      ],
      permissions: [{ user: 'guest', vhost: '/', configure: '.*', write: '.*', read: '.*' }],
      vhosts: [{ name: '/' }],
      global_parameters: [{ name: 'internal_cluster_id', value: 'x' }],
      policies: [],
      queues: [queue],
      exchanges: [
        { name: 'moving', vhost: '/', type: 'fanout', auto_delete: false, internal: false, arguments: {}, ...durable },
      ],
      bindings: [
        {
          source: 'moving',
          vhost: '/',
          destination: 'moved',
          destination_type: 'queue',
          routing_key: '',
          arguments: {},
        },
      ],
    };
    expect(await ask(2, 'POST', 'definitions', definitions)).toEqual({
      status: 200,
      body: {
        imported: { users: 1, permissions: 1, vhosts: 1, global_parameters: 1, exchanges: 1, queues: 1, bindings: 1 },
        skipped: [],
      },
    });
    const after = (await ask(3, 'GET', 'definitions')).body;
    for (const kind of ['queues', 'exchanges', 'bindings'] as const)
      expect(after[kind]).toEqual(expect.arrayContaining([...before[kind], ...definitions[kind]]));
  });

  test('changes nothing by an import with unsupported items, and imports the others on request', async () => {
    const binding = { source: 'amq.direct', vhost: '/', destination_type: 'queue', routing_key: 'k' };
    const document = {
      policies: [
        {
          vhost: '/',
          name: 'capped',
          pattern: '^taken$',
          definition: { 'shards-per-node': 2, 'max-length': 9 },
        },
        { vhost: '/', name: 'copied', pattern: '.*', definition: { 'routing-key': 'far' } },
      ],
      parameters: [{ vhost: '/', component: 'shovel', name: 'far', value: {} }],
      exchanges: [{ name: 'late', vhost: '/', type: 'x-recent-history', ...durable }],
      queues: [
        { name: 'taken', vhost: '/', ...durable },
        { name: 'history', vhost: '/', ...durable, arguments: { 'x-queue-type': 'rabbit_mqtt_qos0_queue' } },
      ],
      bindings: [
        { ...binding, destination: 'taken' },
        { ...binding, destination: 'history' },
      ],
    };
    const left = [
      'policies[0].definition: Warren does not support shards-per-node',
      'policies[1].definition: Warren does not support routing-key',
      expect.stringContaining('parameters[0].value.src-uri is missing'),
      expect.stringMatching(/^exchanges\[0\]: unknown exchange type 'x-recent-history'/),
      "queues[1]: unsupported queue type 'rabbit_mqtt_qos0_queue'",
      'bindings[1]: its source or destination cannot be imported',
    ];
    const refused = await ask(1, 'POST', 'definitions', document);
    expect([refused.status, refused.body.reason]).toEqual([
      400,
      expect.stringMatching(
        /^nothing was changed: policies\[0\].*; parameters\[0\].*; exchanges\[0\].*; use \?skip=unsupported to skip these items and import the rest/,
      ),
    ]);
    expect((await ask(1, 'GET', 'queues/%2F/taken')).status).toBe(404);
    expect(await ask(1, 'POST', 'definitions?skip=unsupported', document)).toEqual({
      status: 200,
      body: { imported: { policies: 1, exchanges: 0, queues: 1, bindings: 1 }, skipped: left },
    });
    expect((await ask(2, 'GET', 'queues/%2F/taken/bindings')).body).toHaveLength(2);
    expect((await ask(2, 'GET', 'policies/%2F/capped')).body.definition).toEqual({ 'max-length': 9 });
  });

  test('changes nothing by an import with any error, whatever may be skipped', async () => {
    const one = { vhost: '/', ...durable };
    const queues = [{ name: 'before', ...one }, 'text', { name: 'q', ...one, arguments: { 'x-max-length': 'a' } }];
    await ask(1, 'PUT', 'queues/%2F/other', { durable: false });
    const bindings = [{ source: 'amq.direct', destination: 'nowhere', vhost: '/' }];
    const document = { queues: [...queues, { name: 'other', ...one }, { name: 'x', vhost: 'none' }], bindings };
    const { status, body } = await ask(1, 'POST', 'definitions?skip=unsupported', document);
    expect([status, body.reason]).toEqual([
      400,
      expect.stringMatching(
        /^nothing was changed: queues\[1\]: must be an object; queues\[2\]: invalid arg.*; queues\[4\]: there is no vhost 'none'$/,
      ),
    ]);
    expect((await ask(1, 'POST', 'definitions', document)).body.reason).toMatch(
      /queues\[1\]: .*; queues\[4\]: .*; queues\[3\]: inequivalent arg 'durable'.*; bindings\[0\]: no queue 'nowhere' in vhost '\/'$/,
    );
    expect((await ask(1, 'GET', 'queues/%2F/before')).status).toBe(404);
  });

  test.each<[string, string, object | string | undefined, number, RegExp]>([
    ['GET', 'queues/%2F/none', undefined, 404, /no queue 'none' in vhost '\/'/],
    ['GET', 'nothing', undefined, 404, /no \/api\/nothing/],
    ['GET', 'queues/%', undefined, 400, /invalid percent-encoding/],
    ['POST', 'queues/%2F/orders', {}, 405, /GET, PUT, DELETE/],
    ['PUT', 'queues/%2F/x', 'no json', 400, /not valid JSON/],
    ['PUT', 'queues/%2F/x', '[]', 400, /must be an object/],
    ['PUT', 'queues/%2F/x', { durable: 'yes' }, 400, /queue\.durable must be true or false/],
    ['PUT', 'queues/none/x', {}, 404, /no vhost 'none'/],
    ['PUT', `queues/%2F/${'x'.repeat(256)}`, {}, 400, /longer than 255 bytes/],
    ['PUT', 'queues/%2F/x', { arguments: { 'x-max-length': 'a' } }, 400, /invalid arg 'x-max-length'/],
    ['PUT', 'exchanges/%2F/x', { type: 'odd' }, 400, /unknown exchange type 'odd'/],
    ['POST', 'exchanges/%2F/amq.default/publish', { payload: 'x' }, 400, /routing_key must be a string/],
    [
      'POST',
      'exchanges/%2F/amq.default/publish',
      { routing_key: 'x', payload: 'x', properties: { prio: 1 } },
      400,
      /unknown field prio/,
    ],
    ['POST', 'exchanges/%2F/none/publish', { routing_key: 'x', payload: 'x' }, 404, /no exchange 'none'/],
    ['POST', 'exchanges/%2F/amq.default/publish', { payload: 'x'.repeat(70_000) }, 413, /http\.body\.bytes\.max/],
    ['POST', 'queues/%2F/orders/get', { count: 0 }, 400, /count must be/],
    ['GET', 'health/checks/protocol-listener/mqtt', undefined, 503, /mqtt/],
    ['GET', 'health/checks/certificate-expiration/2/moons', undefined, 400, /2 weeks|2\/weeks/],
    ['GET', 'healthchecks/node/n9', undefined, 404, /no node 'n9'/],
  ])('%s %s: the error is named', async (method, path, body, status, reason) => {
    const answer = await ask(1, method, path, body);
    // For a thing that is not there `reason` has RabbitMQ's words, which clients in Go compare.
    const { detail, reason: told } = answer.body;
    expect([answer.status, detail ?? told]).toEqual([status, expect.stringMatching(reason)]);
  });

  test.each([
    'aliveness-test/%2F',
    'healthchecks/node',
    'healthchecks/node/rabbit@n2',
    'health/checks/alarms',
    'health/checks/local-alarms',
    'health/checks/virtual-hosts',
    'health/checks/is-in-service',
    'health/checks/ready-to-serve-clients',
    'health/checks/node-is-quorum-critical',
    'health/checks/node-is-mirror-sync-critical',
    'health/checks/below-node-connection-limit',
    'health/checks/reached-target-cluster-size',
    'health/checks/certificate-expiration/2/weeks',
    'health/checks/protocol-listener/amqp091',
    'health/checks/quorum-queues-without-elected-leaders/all-vhosts/pattern/.*',
    'health/checks/quorum-queues-without-elected-leaders/vhost/%2F/pattern/%5Eorders',
  ])('%s: all is well', async (path) => {
    await expect.poll(() => ask(1, 'GET', path)).toEqual({ status: 200, body: { status: 'ok' } });
  });

  test('tells where a message would go, also through other exchanges, and publishes nothing', async () => {
    for (const queue of ['paid', 'papers']) await ask(1, 'PUT', `queues/%2F/${queue}`, durable);
    await ask(1, 'PUT', 'exchanges/%2F/till', { type: 'topic', ...durable });
    await ask(1, 'PUT', 'exchanges/%2F/files', { type: 'headers', ...durable });
    await ask(1, 'POST', 'bindings/%2F/e/till/q/paid', { routing_key: '*.paid' });
    await ask(1, 'POST', 'bindings/%2F/e/till/e/files', { routing_key: '#' });
    const match = { 'x-match': 'all', type: 'invoice' };
    await ask(1, 'POST', 'bindings/%2F/e/files/q/papers', { arguments: match });
    const ends = async (query: string) => (await ask(2, 'GET', `exchanges/%2F/till/destinations?${query}`)).body;
    expect(await ends('routing_key=1.paid')).toEqual({ routed: true, queues: ['paid'] });
    expect(await ends('routing_key=other')).toEqual({ routed: false, queues: [] });
    expect(await ends(`routing_key=1.paid&headers=${encodeURIComponent('{"type":"invoice"}')}`)).toEqual({
      routed: true,
      queues: ['paid', 'papers'],
    });
    expect((await ends('headers=x')).reason).toContain('must be JSON');
    expect((await ask(1, 'GET', 'queues/%2F/paid')).body.messages).toBe(0);
  });

  test('tells tools its feature flags, logins, and itself by OpenAPI', async () => {
    const { body: flags } = await ask(1, 'GET', 'feature-flags');
    expect(flags.map(({ state }: { state: string }) => state)).toEqual(flags.map(() => 'enabled'));
    expect((await ask(1, 'PUT', `feature-flags/${flags[0].name}/enable`)).status).toBe(204);
    expect((await ask(1, 'PUT', 'feature-flags/other/enable')).status).toBe(404);
    expect((await ask(1, 'GET', 'extensions')).body).toEqual([]);
    const wrong = { authorization: `Basic ${Buffer.from('guest:wrong').toString('base64')}` };
    expect((await ask(2, 'GET', 'whoami', undefined, wrong)).status).toBe(401);
    await until(async () => {
      const { body } = await ask(1, 'GET', 'auth/attempts/rabbit@n2');
      return body.find((one: { protocol: string }) => one.protocol === 'http').auth_attempts_failed === 1;
    }, 10_000);
    const { paths } = (await ask(1, 'GET', 'openapi')).body;
    expect(paths['/api/queues/{vhost}/{queue}'].delete.parameters.map(({ name }: { name: string }) => name)).toEqual([
      'vhost',
      'queue',
      'if-empty',
      'if-unused',
    ]);
    expect(paths['/api/queues/{vhost}/{queue}/receive'].post.description).toBe(
      'Requires permissions in the virtual host.',
    );
    const ids = Object.values<object>(paths).flatMap((path) => Object.values(path).map((one) => one.operationId));
    expect(new Set(ids).size).toBe(ids.length);
  });

  test('refuses a request that is too large, and answers with whole messages up to about the limit', async () => {
    const pieces = new ReadableStream({
      start(controller) {
        for (let i = 0; i < 64; i++) controller.enqueue(new Uint8Array(64 * 1024));
        controller.close();
      },
    });
    const { http } = cluster().nodes[0]!;
    const endless = { method: 'PUT', headers: { authorization: guest }, body: pieces, duplex: 'half' } as const;
    expect((await fetch(`${http}/api/queues/%2F/x`, endless)).status).toBe(413);

    await ask(1, 'PUT', 'queues/%2F/large', durable);
    const connection = await connect(cluster().urls[0]!);
    const channel = await connection.createConfirmChannel();
    for (const kibibytes of [100, 40, 40, 40]) channel.sendToQueue('large', Buffer.alloc(kibibytes * 1024, 'x'));
    await channel.waitForConfirms();
    await connection.close();
    const get = async () => {
      const { body } = await ask(2, 'POST', 'queues/%2F/large/get', { count: 9, ackmode: 'ack_requeue_false' });
      return body.map((message: Answer['body']) => [message.payload_bytes / 1024, message.payload.length / 1024]);
    };
    expect([await get(), await get(), await get()]).toEqual([
      [[100, 100]],
      [
        [40, 40],
        [40, 40],
      ],
      [[40, 40]],
    ]);
  });

  test('shows messages through any node without taking them: depth, order and the redelivered flag stay', async () => {
    await ask(1, 'PUT', 'queues/%2F/looked-at', durable);
    const payloads = ['first', 'zweite ü', 'third'];
    for (const payload of payloads)
      await ask(1, 'POST', 'exchanges/%2F/amq.default/publish', { routing_key: 'looked-at', properties: {}, payload });
    const seen = async (node: number, query = '') =>
      (await ask(node, 'GET', `queues/%2F/looked-at/messages${query}`)).body;
    for (const node of [1, 2, 3, 1])
      expect(await seen(node)).toMatchObject(
        payloads.map((payload) => ({ payload, redelivered: false, routing_key: 'looked-at' })),
      );
    expect(await seen(2, '?count=1&truncate=2')).toMatchObject([{ payload: 'fi', payload_bytes: 5 }]);
    expect((await ask(1, 'GET', 'queues/%2F/looked-at/messages?count=0')).status).toBe(400);
    const got = await ask(2, 'POST', 'queues/%2F/looked-at/get', { count: 5, ackmode: 'ack_requeue_true' });
    expect(got.body).toMatchObject(payloads.map((payload) => ({ payload, redelivered: false })));
    expect(await seen(3)).toMatchObject(payloads.map((payload) => ({ payload, redelivered: true })));
    await ask(1, 'PUT', 'users/looker', { password: 'secret', tags: 'monitoring' });
    await ask(1, 'PUT', 'permissions/%2F/looker', { configure: '.*', write: '.*', read: '^other$' });
    const looker = { authorization: `Basic ${Buffer.from('looker:secret').toString('base64')}` };
    expect((await ask(1, 'GET', 'queues/%2F/looked-at/messages', undefined, looker)).status).toBe(403);
  });

  test('tells dead letters by queue and reason, and moves them back or elsewhere', async () => {
    await ask(1, 'PUT', 'exchanges/%2F/graves', { type: 'fanout', ...durable });
    for (const name of ['grave', 'mourner']) await ask(1, 'PUT', `queues/%2F/${name}`, durable);
    await ask(1, 'POST', 'bindings/%2F/e/graves/q/grave', {});
    await ask(1, 'PUT', 'queues/%2F/mortal', { ...durable, arguments: { 'x-dead-letter-exchange': 'graves' } });
    const properties = { delivery_mode: 2, message_id: 'm', headers: { list: ['a', { b: true }] } };
    const die = async (payload: string) => {
      await ask(1, 'POST', 'exchanges/%2F/amq.default/publish', { routing_key: 'mortal', properties, payload });
      await ask(2, 'POST', 'queues/%2F/mortal/get', { count: 1, ackmode: 'reject_requeue_false' });
    };
    const seen = async (count: number) => {
      let body: { messages: number }[] = [];
      await until(async () => {
        ({ body } = await ask(3, 'GET', 'dead-letters'));
        return body[0]?.messages === count;
      }, 20_000);
      return body;
    };
    const group = { vhost: '/', queue: 'grave', from_queue: 'mortal', reason: 'rejected', routing_key: 'mortal' };
    for (const payload of ['one', 'two']) await die(payload);
    expect(await seen(2)).toMatchObject([{ ...group, looked_at: 2 }]);
    await die('three');
    // The depths of queues are known a moment later, but this queue has no fewer messages than were read.
    expect(await seen(3)).toMatchObject([{ ...group, looked_at: 3, queue_messages: 3 }]);

    const move = (body: object) => ask(2, 'POST', 'queues/%2F/grave/move', body);
    expect((await move({ count: 5, reason: 'expired' })).body).toEqual({ moved: 0 });
    expect((await move({ from_queue: 'mortal', reason: 'rejected' })).body).toEqual({ moved: 1 });
    const [back] = (await ask(1, 'GET', 'queues/%2F/mortal/messages')).body;
    expect(back).toMatchObject({ payload: 'one', properties });
    expect((await move({ to: 'nowhere' })).status).toBe(404);
    expect((await move({ to: 'mourner', count: 9 })).body).toEqual({ moved: 2 });
    const moved = (await ask(1, 'GET', 'queues/%2F/mourner/messages')).body;
    expect(moved.map(({ payload }: { payload: string }) => payload)).toEqual(['two', 'three']);
    await ask(1, 'DELETE', 'queues/%2F/mortal');
    await ask(1, 'POST', 'queues/%2F/mourner/move', { to: 'grave', count: 1 });
    const orphaned = await move({});
    expect([orphaned.status, orphaned.body.reason]).toEqual([404, expect.stringContaining("no queue 'mortal'")]);
    expect((await ask(1, 'GET', 'queues/%2F/grave/messages')).body).toMatchObject([{ payload: 'two' }]);
  });

  test('refuses clients without the password, and changes by web pages', async () => {
    const wrong = { authorization: `Basic ${Buffer.from('guest:wrong').toString('base64')}` };
    expect((await ask(1, 'GET', 'overview', undefined, wrong)).status).toBe(401);
    expect((await ask(1, 'GET', 'overview', undefined, { authorization: 'Bearer x' })).status).toBe(401);
    expect((await ask(1, 'PUT', 'queues/%2F/x', {}, { origin: 'http://elsewhere' })).status).toBe(403);
    expect((await ask(1, 'GET', 'queues/%2F/x')).status).toBe(404);
  });

  /** Sends the path unchanged: `fetch` resolves `..`. */
  const askAsIs = (method: string, path: string, body = ''): Promise<[status: number | undefined, text: string]> =>
    new Promise((resolve, reject) => {
      const { port } = new URL(cluster().nodes[0]!.http);
      const options = { host: '127.0.0.1', port, method, path: `/api/${path}`, headers: { authorization: guest } };
      const asking = request(options, async (answer) => {
        let text = '';
        for await (const piece of answer.setEncoding('utf8')) text += piece;
        resolve([answer.statusCode, text]);
      });
      asking.on('error', reject).end(body);
    });

  test.each([
    'a/b',
    '.',
    '..',
    '%2F',
    'a%b',
    ' a b ',
    '😀',
    'ü'.repeat(127),
    'x'.repeat(255),
    'a?b#c&d=e+f',
    '~',
    'a~b',
    '\\',
    '"',
    'x\ny\r\n',
    '\u009b',
    '__proto__',
    'constructor',
    '<b>',
  ])('finds and deletes %j, created over AMQP, by every route', async (name) => {
    const connection = await connect(cluster().urls[0]!);
    const channel = await connection.createChannel();
    await channel.assertQueue(name, { arguments: { [name.slice(0, 99)]: name, 'x-null': null } });
    await channel.assertExchange(name, 'topic');
    await channel.bindQueue(name, name, name);
    await channel.bindQueue(name, name, '', { [name.slice(0, 99)]: name });
    await connection.close();
    const known = name.replace(/[\r\n]/g, '');
    const path = encodeURIComponent(name);
    const queue = JSON.parse((await askAsIs('GET', `queues/%2F/${path}`))[1]);
    expect([queue.name, queue.arguments['x-null']]).toEqual([known, 'undefined']);
    const bindings = JSON.parse((await askAsIs('GET', `exchanges/%2F/${path}/bindings/source`))[1]);
    expect(bindings).toHaveLength(2);
    for (const { properties_key: key } of bindings) {
      const binding = `bindings/%2F/e/${path}/q/${path}/${encodeURIComponent(key)}`;
      expect([(await askAsIs('GET', binding))[0], (await askAsIs('DELETE', binding))[0]]).toEqual([200, 204]);
    }
    const message = JSON.stringify({ routing_key: known, payload: 'x' });
    expect((await askAsIs('POST', 'exchanges/%2F/amq.default/publish', message))[1]).toBe('{"routed":true}');
    expect((await askAsIs('POST', `exchanges/%2F/${path}/publish`, message))[1]).toBe('{"routed":false}');
    const [got] = JSON.parse((await askAsIs('POST', `queues/%2F/${path}/get`, '{"ackmode":"ack_requeue_true"}'))[1]);
    expect(got.payload).toBe('x');
    for (const thing of [`queues/%2F/${path}/contents`, `queues/%2F/${path}`, `exchanges/%2F/${path}`])
      expect((await askAsIs('DELETE', thing))[0], thing).toBe(204);
    expect((await askAsIs('GET', `queues/%2F/${path}`))[0]).toBe(404);
  });

  const folder = source('go');
  const offline = { GOPROXY: 'off', GOFLAGS: '-mod=readonly' };
  const modules = { command: 'go', args: ['-C', folder, 'mod', 'download'], environment: offline };
  describe.skipIf(isMissing('Go', modules))('by rabbit-hole', () => {
    const program = join(cacheFolder, 'go-manage');
    beforeAll(() => {
      execFileSync('go', ['-C', folder, 'build', '-o', program, './manage'], { env: { ...process.env, ...offline } });
    }, 120_000);

    test('creates a queue, an exchange and a binding, finds them through another node, deletes them, and closes a client', async () => {
      const connection = await connect(cluster().urls[2]!);
      const closed = new Promise<Error>((resolve) => connection.on('close', resolve));
      const channel = await connection.createChannel();
      await channel.prefetch(5);
      await channel.assertQueue('held', { exclusive: true });
      await channel.consume('held', () => {}, { consumerTag: 'holder' });
      const addresses = cluster().nodes.map(({ http }) => http);
      const lines = execFileSync(program, [addresses[0]!, addresses[1]!], { encoding: 'utf8' }).trim().split('\n');
      expect(lines.map((line) => (line.startsWith('defined') ? 'defined' : line))).toEqual([
        'user guest',
        'node n1 true',
        'node n2 true',
        'node n3 true',
        'declare queue 201',
        'declare queue 204',
        'declare exchange 201',
        'bind 201',
        'queue hole/1 quorum true 5 0 3',
        'binding a.*/b',
        'defined',
        'unbind 204',
        'delete exchange 204',
        'purge 204',
        'delete queue 204',
        expect.stringMatching(/^then Error 404/),
        'connection n3 guest / AMQP 0-9-1 running 1 false',
        'channel 1 true 1 5',
        'consumer holder held 5',
        'close connection 204',
        'alarms ok',
      ]);
      expect((await closed).message).toContain('CONNECTION_FORCED - Closed via management plugin');
    });
  });
});

describe('a login of the web UI', () => {
  const signIn = (node: number, credentials: object, headers = {}) =>
    fetch(`${cluster().nodes[node - 1]!.http}/ui/session`, {
      method: 'POST',
      headers,
      body: JSON.stringify(credentials),
    });
  const guestLogin = { user: 'guest', password: 'guest' };
  const ownPage = (node: number) => ({ origin: cluster().nodes[node - 1]!.http });

  test('gives a cookie that every node accepts for reading, and for changes by its own pages only', async () => {
    const { status, headers } = await signIn(1, guestLogin, ownPage(1));
    expect([status, headers.get('set-cookie')]).toEqual([200, expect.stringMatching(/; HttpOnly; SameSite=Strict$/)]);
    const cookie = headers.get('set-cookie')!.split(';')[0]!;
    const change = (origin: object) =>
      ask(2, 'PUT', 'queues/%2F/by-page', durable, { authorization: '', cookie, ...origin });
    const own = { ...ownPage(2) };
    const visit = (path: string, more = {}) =>
      fetch(`${cluster().nodes[1]!.http}${path}`, { headers: { cookie, ...more } });
    expect((await visit('/api/overview')).status).toBe(200);
    expect((await change(ownPage(1))).status).toBe(403);
    expect((await change({})).status).toBe(403);
    expect((await change({ ...own, 'sec-fetch-site': 'same-site' })).status).toBe(403);
    expect((await visit('/api/queues/%2F/by-page')).status).toBe(404);
    expect((await change(own)).status).toBe(201);
    const signOut = await fetch(`${cluster().nodes[1]!.http}/ui/session`, {
      method: 'DELETE',
      headers: { cookie, ...own },
    });
    expect([signOut.status, signOut.headers.get('set-cookie')]).toEqual([204, expect.stringContaining('Max-Age=0')]);
    expect((await visit('/api/overview')).status).toBe(401);
    // The header would make the browser ask for a password itself.
    expect((await visit('/api/overview', { 'x-warren-ui': 'user' })).headers.has('www-authenticate')).toBe(false);
  });

  test('is refused with a wrong password, from pages of other sites, and for users without a tag', async () => {
    await ask(1, 'PUT', 'users/untagged', { password: 'secret', tags: '' });
    const statuses = [
      signIn(1, { user: 'guest', password: 'wrong' }),
      signIn(1, guestLogin, { origin: 'http://elsewhere.example' }),
      signIn(1, { user: 'untagged', password: 'secret' }),
      signIn(1, { user: 'guest' }),
    ].map(async (response) => (await response).status);
    expect(await Promise.all(statuses)).toEqual([401, 403, 403, 400]);
  });

  test('refuses guest under a host name that an attacker could point to this machine', async () => {
    const { port } = new URL(cluster().nodes[0]!.http);
    const status = await new Promise((resolve, reject) => {
      const headers = { host: `rebound.example:${port}`, origin: `http://rebound.example:${port}` };
      request({ host: '127.0.0.1', port, path: '/ui/session', method: 'POST', headers }, (response) =>
        resolve(response.resume().statusCode),
      )
        .on('error', reject)
        .end(JSON.stringify(guestLogin));
    });
    expect(status).toBe(403);
  });
});
