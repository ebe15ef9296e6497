// Several teams on one cluster: virtual hosts, users, permissions and policies by the calls of Terraform's provider and of rabbitmqadmin, each
// through another node; and what clients may do then.

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { promisify } from 'node:util';
import { type ChannelModel, connect, type GetMessage } from 'amqplib';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { useCluster } from '../e2e/support.ts';
import { routesOfApi } from '../support/http-routes.ts';
import { until } from './brokers.ts';

const cluster = useCluster();
const asUser = (user: string, password: string) => `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`;

async function ask(node: number, method: string, path: string, body?: object, who = asUser('guest', 'guest')) {
  const response = await fetch(`${cluster().nodes[node - 1]!.http}/api/${path}`, {
    method,
    headers: { authorization: who },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  const text = await response.text();
  return { status: response.status, body: text === '' ? null : JSON.parse(text) };
}

const urlFor = (node: number, user: string, password: string, vhost: string) => {
  const url = new URL(cluster().urls[node - 1]!);
  return `amqp://${user}:${password}@${url.host}/${encodeURIComponent(vhost)}`;
};

const codeOf = (work: Promise<unknown>) =>
  work.then(
    () => 0,
    (error) => error.code,
  );

const everything = { configure: '.*', write: '.*', read: '.*' };

describe('virtual hosts, users and rights', () => {
  test('accept every call of Terraform, through any node, while one of them is killed', async () => {
    const calls: readonly (readonly [path: string, body: object, expected: object])[] = [
      ['vhosts/shop', { description: 'the shop' }, { name: 'shop', description: 'the shop' }],
      ['users/clerk', { password: 'a', tags: 'management' }, { name: 'clerk', tags: ['management'] }],
      ['permissions/shop/clerk', everything, { user: 'clerk', vhost: 'shop', ...everything }],
      ['exchanges/shop/events', { type: 'topic', durable: true }, { name: 'events', type: 'topic' }],
      ['queues/shop/orders', { durable: true }, { name: 'orders', vhost: 'shop' }],
      [
        'policies/shop/retry',
        {
          pattern: '^orders$',
          'apply-to': 'queues',
          definition: { 'dead-letter-exchange': '', 'dead-letter-routing-key': 'failed' },
        },
        { name: 'retry', 'apply-to': 'queues' },
      ],
      ['operator-policies/shop/cap', { pattern: '.*', definition: { 'max-length': 1000 } }, { name: 'cap' }],
      ['parameters/stock/shop/depot', { value: { town: 'a' } }, { component: 'stock', value: { town: 'a' } }],
    ];
    for (const [i, [path, body, expected]] of calls.entries()) {
      expect([path, (await ask((i % 2) + 1, 'PUT', path, body)).status]).toEqual([path, 201]);
      expect((await ask(((i + 1) % 2) + 1, 'PUT', path, body)).status).toBe(204);
      expect((await ask(((i + 1) % 2) + 1, 'GET', path)).body).toMatchObject(expected);
      if (i === 3) cluster().nodes[2]!.kill();
    }
    expect((await ask(1, 'PUT', 'vhost-limits/shop/max-queues', { value: 3 })).status).toBe(204);
    expect((await ask(2, 'GET', 'vhost-limits/shop')).body).toEqual([{ vhost: 'shop', value: { 'max-queues': 3 } }]);
    const topic = { exchange: 'events', write: '^order\\.', read: '.*' };
    expect((await ask(1, 'PUT', 'topic-permissions/shop/clerk', topic)).status).toBe(201);
    expect((await ask(2, 'GET', 'topic-permissions/shop/clerk')).body).toEqual([
      { user: 'clerk', vhost: 'shop', ...topic },
    ]);
    expect((await ask(1, 'DELETE', 'topic-permissions/shop/clerk')).status).toBe(204);
    // Terraform reads the first item without asking whether there is one.
    expect((await ask(2, 'GET', 'topic-permissions/shop/clerk')).status).toBe(404);
    for (const [path] of [...calls].reverse()) {
      expect([path, (await ask(1, 'DELETE', path)).status]).toEqual([path, 204]);
      expect([path, (await ask(2, 'GET', path)).status]).toEqual([path, 404]);
    }
  });

  test('a PUT replaces a virtual host, and a user without a password can log in only by certificate', async () => {
    await ask(1, 'PUT', 'vhosts/brief', { description: 'old', tags: ['a'], default_queue_type: 'quorum' });
    await ask(2, 'PUT', 'vhosts/brief', {});
    expect((await ask(1, 'GET', 'vhosts/brief')).body).toMatchObject({
      description: '',
      tags: [],
      default_queue_type: 'quorum',
    });
    await ask(1, 'DELETE', 'vhosts/brief');
    for (const password of ['p', '']) await ask(1, 'PUT', 'users/machine', { password, tags: 'management' });
    for (const password of ['p', ''])
      expect((await ask(1, 'GET', 'whoami', undefined, asUser('machine', password))).status).toBe(401);
    await ask(1, 'DELETE', 'users/machine');
  });

  test('parameters that would have no effect are refused with the way out', async () => {
    for (const [component, reason] of [
      ['shovel', /value.src-uri is missing/],
      ['federation-upstream', /value.uri is missing/],
      ['federation', /Warren has no component federation: use/],
      ['vhost-limits', /vhost-limits\/VHOST\/LIMIT/],
      ['operator_policy', /operator-policies\/VHOST\/NAME/],
    ] as const) {
      const { status, body } = await ask(1, 'PUT', `parameters/${component}/%2F/x`, { value: {} });
      expect([status, body.reason]).toEqual([400, expect.stringMatching(reason)]);
    }
  });

  test('separate teams: each sees, uses and fills only its own objects', async () => {
    for (const team of ['red', 'blue']) {
      await ask(1, 'PUT', `vhosts/${team}`, {});
      await ask(1, 'PUT', `users/${team}`, { password: team, tags: 'management' });
      await ask(2, 'PUT', `permissions/${team}/${team}`, { ...everything, configure: '^mine' });
    }
    const red = await connect(urlFor(1, 'red', 'red', 'red'));
    const channel = await red.createConfirmChannel();
    await channel.assertQueue('mine');
    channel.sendToQueue('mine', Buffer.from('x'));
    await channel.waitForConfirms();
    expect((await ask(2, 'GET', 'queues', undefined, asUser('red', 'red'))).body).toHaveLength(1);
    expect((await ask(2, 'GET', 'queues', undefined, asUser('blue', 'blue'))).body).toEqual([]);
    expect((await ask(1, 'GET', 'users', undefined, asUser('red', 'red'))).status).toBe(401);
    await expect(connect(urlFor(2, 'blue', 'blue', 'red'))).rejects.toThrow();
    await expect(connect(urlFor(2, 'blue', 'red', 'blue'))).rejects.toThrow(/403/);
    const other = await red.createChannel();
    other.on('error', () => {});
    expect(await codeOf(other.assertQueue('theirs'))).toBe(403);
    await red.close();
  });

  test('disconnect their clients when the user or virtual host is deleted', async () => {
    await ask(1, 'PUT', 'vhosts/brief', {});
    for (const user of ['ann', 'bob']) {
      await ask(1, 'PUT', `users/${user}`, { password: 'p', tags: '' });
      await ask(1, 'PUT', `permissions/brief/${user}`, everything);
    }
    const ended: string[] = [];
    const open = async (user: string, node: number) => {
      const connection: ChannelModel = await connect(urlFor(node, user, 'p', 'brief'));
      connection.on('error', () => {});
      connection.on('close', () => ended.push(user));
    };
    await open('ann', 1);
    await open('bob', 2);
    await ask(1, 'DELETE', 'users/ann');
    await until(() => ended.length > 0);
    expect(ended).toEqual(['ann']);
    await ask(2, 'DELETE', 'vhosts/brief');
    await until(() => ended.length === 2);
    expect((await ask(1, 'PUT', 'vhosts/brief', {})).status).toBe(201);
  });
});

describe.each(['management', 'policymaker'])('a user with the tag %s and permissions in one virtual host', (tag) => {
  const clerk = asUser(`${tag}-clerk`, 'p');
  /** Values for the names in paths. */
  const names: Record<string, string> = {
    ...{
      vhost: 'hidden',
      queue: 'hidden-queue',
      exchange: 'hidden-exchange',
      user: 'hidden-user',
      policy: 'hidden-policy',
    },
    ...{
      source: 'hidden-exchange',
      key: '~',
      component: 'hidden-component',
      limit: 'max-queues',
      node: 'n1',
      hold: '1',
    },
    ...{ name: 'hidden-queue', check: 'alarms', about: '1', within: '1', unit: 'days', pattern: '.*' },
  };
  /** A body that fits every route. */
  const body = {
    ...{ pattern: '.*', definition: { 'max-length': 1 }, value: 1, durable: true, type: 'direct', routing_key: 'k' },
    ...{ payload: 'x', payload_encoding: 'string', properties: {}, count: 1, ackmode: 'ack_requeue_true' },
    ...{ encoding: 'auto', tags: 'administrator', password: 'p', ...everything, exchange: 'hidden-exchange' },
    ...{
      users: [{ name: 'intruder', password: 'p', tags: 'administrator' }],
      target: 'hidden-queue',
      to: 'hidden-queue',
    },
  };
  let connection: ChannelModel;

  beforeAll(async () => {
    await ask(1, 'PUT', 'vhosts/hidden', {});
    await ask(1, 'PUT', 'vhosts/open', {});
    await ask(1, 'PUT', 'users/hidden-user', { password: 'p', tags: '' });
    await ask(1, 'PUT', `users/${tag}-clerk`, { password: 'p', tags: tag });
    await ask(1, 'PUT', 'permissions/hidden/hidden-user', everything);
    await ask(1, 'PUT', `permissions/open/${tag}-clerk`, everything);
    await ask(1, 'PUT', 'exchanges/hidden/hidden-exchange', { type: 'direct', durable: true });
    await ask(1, 'PUT', 'queues/hidden/hidden-queue', { durable: true });
    await ask(1, 'POST', 'bindings/hidden/e/hidden-exchange/q/hidden-queue', {});
    await ask(1, 'PUT', 'policies/hidden/hidden-policy', { pattern: 'x', definition: { 'max-length': 9 } });
    await ask(1, 'PUT', 'operator-policies/hidden/hidden-policy', { pattern: 'x', definition: { 'max-length': 9 } });
    await ask(1, 'PUT', 'parameters/hidden-component/hidden/hidden-queue', { value: 1 });
    const value = { queue: 'absent', url: 'http://127.0.0.1:1/', paused: true };
    await ask(1, 'POST', 'definitions/hidden', { parameters: [{ component: 'push', name: 'hidden-queue', value }] });
    expect((await ask(1, 'GET', 'pushes/hidden')).body).toHaveLength(1);
    const shovel = {
      'src-uri': 'amqp:///hidden',
      'src-queue': 'hidden-queue',
      'dest-uri': 'amqp:///hidden',
      user: 'hidden-user',
      paused: true,
    };
    for (const vhost of ['hidden', 'open'])
      expect((await ask(1, 'PUT', `parameters/shovel/${vhost}/hidden-queue`, { value: shovel })).status).toBeLessThan(
        300,
      );
    await ask(1, 'PUT', 'vhost-limits/hidden/max-queues', { value: 9 });
    connection = await connect(urlFor(1, 'hidden-user', 'p', 'hidden'));
    await (await connection.createChannel()).consume('hidden-queue', () => {});
    await until(async () => (await ask(1, 'GET', 'channels')).body.length > 0);
    names.connection = (await ask(1, 'GET', 'vhosts/hidden/connections')).body[0].name;
    names.channel = (await ask(1, 'GET', 'vhosts/hidden/channels')).body[0].name;
  });
  afterAll(() => connection?.close());

  test('sees and changes nothing of others, by any route', async () => {
    const before = JSON.stringify((await ask(1, 'GET', 'definitions')).body);
    const wrong: string[] = [];
    for (const { method, words } of routesOfApi) {
      const path = words.map((word) => (word[0] === ':' ? encodeURIComponent(names[word.slice(1)]!) : word)).join('/');
      const { status, body: answer } = await ask(1, method, path, method === 'GET' ? undefined : body, clerk);
      const isRefused = words.includes(':vhost') ? status === 401 : [401, 403, 404].includes(status);
      const isHarmless = method === 'GET' && !words.includes(':vhost') && !JSON.stringify(answer).includes('hidden');
      if (!isRefused && !isHarmless) wrong.push(`${method} ${path}: ${status} ${JSON.stringify(answer)}`);
    }
    expect(wrong).toEqual([]);
    expect(JSON.stringify((await ask(1, 'GET', 'definitions')).body)).toBe(before);
  });
});

test('an exchange shows its policy, and sends what it cannot route to the alternate exchange of the policy', async () => {
  await ask(1, 'PUT', 'exchanges/%2F/front', { type: 'direct', durable: true });
  const spill = { pattern: '^front$', 'apply-to': 'exchanges', definition: { 'alternate-exchange': 'amq.fanout' } };
  await ask(1, 'PUT', 'policies/%2F/spill', spill);
  const shown = async () => (await ask(2, 'GET', 'exchanges/%2F/front')).body;
  await until(async () => (await shown()).policy === 'spill');
  expect((await shown()).effective_policy_definition).toEqual(spill.definition);
  await ask(2, 'PUT', 'queues/%2F/spilt', { durable: true });
  await ask(2, 'POST', 'bindings/%2F/e/amq.fanout/q/spilt', {});
  const message = { routing_key: 'nowhere', payload: 'x', properties: {} };
  expect((await ask(1, 'POST', 'exchanges/%2F/front/publish', message)).body).toEqual({ routed: true });
});

test('limits of a user count the connections of all nodes', async () => {
  await ask(1, 'PUT', 'users/busy', { password: 'p', tags: '' });
  await ask(1, 'PUT', 'permissions/%2F/busy', everything);
  await ask(1, 'PUT', 'user-limits/busy/max-connections', { value: 1 });
  const first = await connect(urlFor(1, 'busy', 'p', '/'));
  const isRefused = () =>
    connect(urlFor(2, 'busy', 'p', '/')).then(
      (connection) => connection.close().then(() => false),
      () => true,
    );
  await until(isRefused, 10_000);
  await first.close();
  await until(async () => !(await isRefused()), 10_000);
});

describe('definitions of RabbitMQ', () => {
  /** Definitions as RabbitMQ 3.10.8 exported them. The password of "shop" is x. */
  const exported = {
    rabbit_version: '3.10.8',
    rabbitmq_version: '3.10.8',
    users: [
      {
        name: 'shop',
        password_hash: 'lUxZUDa6VPGPcqYO8/6aoqnDwJ5VDf1cBnuPvMzii/D00H0K',
        hashing_algorithm: 'rabbit_password_hashing_sha256',
        tags: [],
        limits: {},
      },
    ],
    vhosts: [{ name: 'moved' }, { name: '/' }],
    permissions: [{ user: 'shop', vhost: 'moved', ...everything }],
    topic_permissions: [],
    parameters: [{ value: { 'max-queues': 10 }, vhost: 'moved', component: 'vhost-limits', name: 'limits' }],
    global_parameters: [{ name: 'internal_cluster_id', value: 'rabbitmq-cluster-id-3jXf6zNBKID6EY2KCokwNQ' }],
    policies: [
      {
        vhost: 'moved',
        name: 'dead letters',
        pattern: '^(?!amq\\.|failed).*',
        'apply-to': 'queues',
        definition: { 'dead-letter-exchange': '', 'dead-letter-routing-key': 'failed' },
        priority: 0,
      },
    ],
    queues: ['work', 'failed'].map((name) => ({
      name,
      vhost: 'moved',
      durable: true,
      auto_delete: false,
      arguments: {},
    })),
    exchanges: [],
    bindings: [],
  };

  test('import the users with their passwords, and a policy with working dead letters', async () => {
    expect((await ask(1, 'POST', 'definitions', exported)).status).toBe(200);
    const connection = await connect(urlFor(2, 'shop', 'x', 'moved'));
    const channel = await connection.createConfirmChannel();
    channel.sendToQueue('work', Buffer.from('rejected'));
    await channel.waitForConfirms();
    const message = await channel.get('work');
    channel.nack(message as never, false, false);
    await until(async () => (await channel.checkQueue('failed')).messageCount === 1);
    const letter = await channel.get('failed', { noAck: true });
    expect(`${(letter as GetMessage).content}`).toBe('rejected');
    expect((await ask(1, 'GET', 'queues/moved/work')).body).toMatchObject({ policy: 'dead letters' });
    await connection.close();
    const again = (await ask(2, 'GET', 'definitions')).body;
    for (const kind of ['users', 'policies', 'queues', 'permissions'] as const)
      expect(again[kind]).toEqual(expect.arrayContaining(exported[kind].map((item) => expect.objectContaining(item))));
    expect(JSON.stringify(again)).not.toMatch(/scram/);
    await ask(1, 'PUT', 'users/reader', { password: 'r', tags: 'monitoring' });
    const { http } = cluster().nodes[0]!;
    const headers = { authorization: `Basic ${Buffer.from('reader:r').toString('base64')}` };
    // Exported definitions have the hashes of all passwords, so a monitoring user may not read them.
    expect((await fetch(`${http}/api/definitions`, { headers })).status).toBe(401);
  });
});

test('definitions with a name or text that cannot be stored change nothing', async () => {
  const [long, definition] = ['x'.repeat(5_000), { 'max-length': 1 }];
  for (const wrong of [
    { vhosts: [{ name: '' }] },
    { vhosts: [{ name: 'b', description: long }] },
    { users: [{ name: '', tags: '' }] },
    { policies: [{ name: '', vhost: '/', pattern: 'a', definition }] },
    { policies: [{ name: 'p', vhost: '/', pattern: long, definition }] },
  ]) {
    const { status, body } = await ask(1, 'POST', 'definitions', {
      global_parameters: [{ name: 'a', value: 1 }],
      ...wrong,
    });
    expect([status, body.reason]).toEqual([
      400,
      expect.stringMatching(/^nothing was changed: .*\[0\]: a name is empty, /),
    ]);
    expect((await ask(1, 'GET', 'global-parameters/a')).status).toBe(404);
  }
  expect((await ask(1, 'PUT', 'vhosts/b', { description: long })).body.reason).toMatch(
    /a string is longer than 4096 bytes/,
  );
});

test('definitions may have more queues than their limit, and not more than a present one', async () => {
  const queues = ['a', 'b', 'c'].map((name) => ({
    name,
    vhost: 'full',
    durable: true,
    auto_delete: false,
    arguments: {},
  }));
  const limit = (value: number) => ({
    vhost: 'full',
    component: 'vhost-limits',
    name: 'limits',
    value: { 'max-queues': value },
  });
  const permissions = [{ user: 'guest', vhost: 'full', ...everything }];
  const full = { vhosts: [{ name: 'full' }], permissions, queues, parameters: [limit(2)] };
  for (let i = 0; i < 2; i++) expect((await ask(1, 'POST', 'definitions', full)).status).toBe(200);
  expect((await ask(2, 'GET', 'vhost-limits/full')).body[0].value).toEqual({ 'max-queues': 2 });
  expect((await ask(2, 'PUT', 'queues/full/d', {})).status).toBe(400);

  const more = { vhosts: [{ name: 'unmade' }], queues: [{ ...queues[0], name: 'd' }] };
  expect((await ask(1, 'POST', 'definitions', more)).body.reason).toBe(
    "nothing was changed: vhost 'full' would have 4 queues, but its max-queues limit is 2",
  );
  expect((await ask(1, 'GET', 'vhosts/unmade')).status).toBe(404);
  expect((await ask(1, 'POST', 'definitions', { ...more, parameters: [limit(4)] })).status).toBe(200);
});

const run = promisify(execFile);
const rabbitmqadmin = '/usr/bin/rabbitmqadmin';
test.skipIf(!existsSync(rabbitmqadmin) && process.env.CI === undefined)('rabbitmqadmin can do the same', async () => {
  const { port } = new URL(cluster().nodes[0]!.http);
  const admin = async (...words: string[]) => (await run(rabbitmqadmin, ['-P', port, ...words])).stdout;
  await admin('declare', 'vhost', 'name=cli');
  await admin('declare', 'user', 'name=carl', 'password=c', 'tags=management');
  await admin('declare', 'permission', 'vhost=cli', 'user=carl', 'configure=.*', 'write=.*', 'read=.*');
  await admin(
    'declare',
    'policy',
    '--vhost=cli',
    'name=p',
    'pattern=^a',
    'definition={"max-length":3}',
    'apply-to=queues',
  );
  await admin('-u', 'carl', '-p', 'c', '-V', 'cli', 'declare', 'queue', 'name=a1', 'durable=true');
  expect(await admin('list', 'users', 'name')).toContain('carl');
  expect(await admin('list', 'policies', 'vhost', 'name')).toMatch(/cli\s*\|\s*p/);
  expect((await ask(2, 'GET', 'queues/cli/a1')).body).toMatchObject({ policy: 'p' });
  await admin('delete', 'user', 'name=carl');
  await admin('delete', 'vhost', 'name=cli');
  expect((await ask(2, 'GET', 'vhosts/cli')).status).toBe(404);
});
