// Imports and exports of definitions by HTTP, on clusters in memory.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Answer, HttpWorld } from '../../../../support/http-world.ts';

let world: HttpWorld;
/** A new cluster, for backups. */
let other: HttpWorld;

async function start(seed: number, nodes = 1): Promise<HttpWorld> {
  const started = await HttpWorld.start(nodes, seed);
  const guest = { kind: 'setUser', name: 'guest', tags: ['administrator'] } as const;
  await new Promise((resolve) => started.cluster.node(1).cluster.changeMetadata(guest, resolve));
  return started;
}
beforeAll(async () => {
  [world, other] = [await start(36), await start(37)];
});
afterAll(() => Promise.all([world.close(), other.close()]));

const ask = (method: string, path: string, body?: unknown, at = world): Promise<Answer> =>
  at.ask(method, `../../${path}`, body);
const load = (definitions: unknown, path = 'definitions') => ask('POST', path, definitions);

/** The definition of something in the virtual host '/'. */
const found = async (kind: 'queues' | 'exchanges', name: string) =>
  (await ask('GET', 'definitions/%2F')).body[kind].find((one: { name: string }) => one.name === name);

const durable = { vhost: '/', durable: true, auto_delete: false, arguments: {} };
const all = { configure: '.*', write: '.*', read: '.*' };

describe('an import', () => {
  it('restores a subscription of JMS, unless its selector is wrong or it has another by now', async () => {
    const queues = [{ ...durable, name: 'jms-durable.c.n', arguments: { 'x-queue-type': 'jms' } }];
    const withSelector = (selector: string) => ({
      queues,
      bindings: [
        {
          vhost: '/',
          source: 'amq.topic',
          destination: queues[0]!.name,
          routing_key: 'jms',
          arguments: { 'x-jms-selector': selector, 'x-jms-subscription': true },
        },
      ],
    });
    expect((await load(withSelector('n ='))).body.reason).toMatch(/^nothing was changed: .*invalid selector/);
    const heavy = withSelector(Array(32).fill("a LIKE '%b%'").join(' OR '));
    for (const beyond of [
      withSelector(`${'NOT '.repeat(70)}n`),
      { queues, bindings: Array(80).fill(heavy.bindings[0]) },
    ])
      expect((await load(beyond)).body.reason).toMatch(/^nothing was changed: .*selector\.(depth|total\.bytes)\.max/);
    expect((await load(withSelector('n = 1'))).status).toBe(200);
    expect(await found('queues', queues[0]!.name)).toMatchObject({ arguments: queues[0]!.arguments });
    expect((await load(withSelector('n = 2'))).status).toBe(200);
    const { body } = await ask('GET', `queues/%2F/${queues[0]!.name}/bindings`);
    expect(body.flatMap((one: { arguments: Record<string, string> }) => one.arguments['x-jms-selector'] ?? [])).toEqual(
      ['n = 1'],
    );
  });

  it('beyond a limit of the cluster changes nothing, and names the limit', async () => {
    await ask('PUT', 'vhosts/many');
    const policies = Array.from({ length: 1100 }, (_, i) => ({
      name: `p${i}`,
      pattern: `^p${i}$`,
      definition: { 'max-length': 10 },
    }));
    const { status, body } = await load({ policies, queues: [{ name: 'orders', durable: true }] }, 'definitions/many');
    expect([status, body.reason]).toEqual([
      400,
      "nothing was changed: vhost 'many' would have 1100 policies, but the limit is 1024",
    ]);
    expect((await ask('GET', 'policies/many')).body).toEqual([]);
    expect((await ask('GET', 'queues/many')).body).toEqual([]);
    // Existing policies count once.
    expect((await load({ policies: policies.slice(0, 1000) }, 'definitions/many')).status).toBe(200);
    expect((await load({ policies: policies.slice(0, 1024) }, 'definitions/many')).status).toBe(200);
    const more = await load({ policies: policies.slice(1020, 1025) }, 'definitions/many');
    expect(more.body.reason).toMatch(/1025 policies/);
  });

  it('takes a file with unknown sections, and mentions them', async () => {
    const queues = [{ ...durable, name: 'noted' }];
    const { body } = await load({
      _comment: 'the shop',
      lavinmq_version: '2.4',
      extras: [1],
      product_name: 'R',
      queues,
    });
    expect(body.skipped).toEqual(
      ['_comment', 'lavinmq_version', 'extras'].map((name) => `section '${name}' is unknown`),
    );
    expect(await found('queues', 'noted')).toBeDefined();
  });

  it('refuses a file that has no definitions', async () => {
    const { status, body } = await load({ error: 'bad_request', reason: 'x' });
    expect([status, body.reason]).toEqual([400, expect.stringMatching(/no definitions were found: .* vhosts, users/)]);
  });

  it('refuses a misspelt section', async () => {
    const { body } = await load({
      users: [],
      queue: [{ ...durable, name: 'lost' }],
      Exchanges: [{ ...durable, name: 'lost' }],
    });
    expect(body.reason).toMatch(
      /section 'queue' is unknown: did you mean queues\?; section 'Exchanges' .* did you mean exchanges/,
    );
  });

  it.each([
    [
      'bindings',
      { source: 'amq.topic', destination: 'a', routingKey: 'a' },
      /bindings\[0\]: 'routingKey' .* did you mean routing_key/,
    ],
    ['queues', { name: 'a', argumets: { 'x-max-length': 1 } }, /queues\[0\]: 'argumets' .* did you mean arguments/],
    ['policies', { name: 'a', pattern: '', apply_to: 'queues' }, /policies\[0\]: 'apply_to' .* did you mean apply-to/],
  ])('refuses a misspelt field in %s', async (section, item, reason) => {
    expect((await load({ [section]: [{ vhost: '/', ...item }] })).body.reason).toMatch(reason);
  });

  it('takes the export of one virtual host of RabbitMQ 4', async () => {
    const about = { rabbitmq_definition_format: 'single_virtual_host', original_vhost_name: 'shop', explanation: 'x' };
    const metadata = { description: '', tags: [], default_queue_type: 'classic' };
    const queues = [{ name: 'orders', type: 'classic', durable: true, auto_delete: false, arguments: {} }];
    const file = { ...about, metadata, ...metadata, limits: [], queues, exchanges: [], bindings: [], policies: [] };
    expect((await load(file, 'definitions/%2F')).body).toMatchObject({ imported: { queues: 1 }, skipped: [] });
  });

  it('leaves a queue that differs as it is if that is asked for, and names the difference otherwise', async () => {
    const differing = (milliseconds: number) => ({
      ...durable,
      name: 'timed',
      arguments: { 'x-message-ttl': milliseconds },
    });
    await load({ queues: [differing(60_000)] });
    const exchanges = [{ ...durable, name: 'beside', type: 'topic' }];
    const bindings = [
      { source: 'beside', vhost: '/', destination: 'timed', destination_type: 'queue', routing_key: '#' },
    ];
    const edited = { queues: [differing(90_000)], exchanges, bindings };
    const refused = await load(edited);
    expect([refused.status, refused.body.reason]).toEqual([
      400,
      expect.stringMatching(
        /^nothing was changed: queues\[0\]: inequivalent arg 'x-message-ttl' .*\?skip=unsupported to skip these items and import the rest/,
      ),
    ]);
    expect(await found('exchanges', 'beside')).toBeUndefined();
    expect((await load(edited, 'definitions?skip=unsupported')).body).toMatchObject({
      imported: { queues: 0, exchanges: 1, bindings: 1 },
      skipped: [expect.stringMatching(/^queues\[0\]: inequivalent arg/)],
    });
    expect((await found('queues', 'timed')).arguments).toEqual({ 'x-message-ttl': 60_000 });
  });

  it('can do without a policy whose pattern only others take', async () => {
    const policies = [{ vhost: '/', name: 'behind', pattern: 'a(?<!b)$', definition: { 'max-length': 1 } }];
    const queues = [{ ...durable, name: 'ahead' }];
    expect((await load({ policies, queues })).body.reason).toMatch(
      /policies\[0\]\.pattern: .*\?skip=unsupported to skip these items and import the rest/,
    );
    expect((await load({ policies, queues }, 'definitions?skip=unsupported')).body.imported).toMatchObject({
      queues: 1,
    });
  });

  it('clears a password by an empty hash, and keeps it without one', async () => {
    const hashOf = async () => (await ask('GET', 'users/changing')).body.password_hash;
    await ask('PUT', 'users/changing', { password: 'x', tags: '' });
    const hash = await hashOf();
    expect(hash).not.toBe('');
    await load({ users: [{ name: 'changing', tags: 'monitoring' }] });
    expect(await hashOf()).toBe(hash);
    await load({ users: [{ name: 'changing', password_hash: '', tags: '' }] });
    expect(await hashOf()).toBe('');
  });

  it('makes queues and exchanges durable if a file does not say', async () => {
    await load({ queues: [{ name: 'plain', vhost: '/' }], exchanges: [{ name: 'plain', vhost: '/', type: 'fanout' }] });
    expect((await found('queues', 'plain')).durable).toBe(true);
    expect((await found('exchanges', 'plain')).durable).toBe(true);
  });

  it('leaves out what RabbitMQ keeps for itself, and bindings of queues that went with their connections', async () => {
    const binding = { source: 'amq.topic', vhost: '/', destination_type: 'queue', routing_key: 'a' };
    const definitions = {
      exchanges: [
        { ...durable, name: '', type: 'direct' },
        { ...durable, name: 'amq.direct', type: 'direct' },
        { ...durable, name: 'amq.rabbitmq.event', type: 'topic', internal: true },
      ],
      bindings: [{ ...binding, destination: 'amq.gen-gone' }],
    };
    expect((await load(definitions)).body).toMatchObject({
      imported: { exchanges: 0, bindings: 0 },
      skipped: [
        expect.stringMatching(/^exchanges\[2\]: 'amq\.rabbitmq\.event'/),
        expect.stringMatching(/^bindings\[0\]: /),
      ],
    });
    const typo = await load({ bindings: [{ ...binding, destination: 'ordres' }] });
    expect(typo.body.reason).toMatch(/bindings\[0\]: no queue 'ordres'/);
  });

  it('of RabbitMQ 3.5 to 4 takes their fields for virtual hosts and hashes', async () => {
    const vhosts = [
      { name: 'old' },
      {
        name: 'typed',
        limits: [],
        metadata: { description: 'd', tags: ['t'], default_queue_type: 'rabbit_quorum_queue' },
      },
      { name: 'undefined', default_queue_type: 'undefined', tracing: false },
      { name: 'streams', metadata: { default_queue_type: 'stream' } },
      { name: 'odd', default_queue_type: 'delayed' },
    ];
    // The hash is MD5, which old files do not name.
    const users = [{ name: 'old', password_hash: Buffer.alloc(20, 1).toString('base64'), tags: 'management' }];
    const refused = await load({ vhosts, users });
    expect(refused.body.reason).toMatch(/changed: vhosts\[4\]: default_queue_type cannot be delayed; use \?skip/);
    expect((await load({ vhosts, users }, 'definitions?skip=unsupported')).body.imported).toMatchObject({
      vhosts: 5,
      users: 1,
    });
    expect((await ask('GET', 'vhosts/typed')).body).toMatchObject({ description: 'd', default_queue_type: 'quorum' });
    expect((await ask('GET', 'users/old')).body.hashing_algorithm).toBe('rabbit_password_hashing_md5');
  });
});

it('an import that the loss of a majority interrupts says how far it came, and the same import completes it', async () => {
  const three = await start(38, 3);
  try {
    const queues = Array.from({ length: 1_000 }, (_, i) => ({ ...durable, name: `q${i}` }));
    const importing = ask('POST', 'definitions', { users: [{ name: 'clerk', tags: '' }], queues }, three);
    const { metadata } = three.cluster.node(1).cluster;
    while (metadata.queue('/', 'q0') === undefined) await new Promise((resolve) => setTimeout(resolve, 1));
    for (const node of [2, 3]) three.cluster.pause(node);
    const { status, body } = await importing;
    expect([status, body.reason]).toEqual([
      503,
      expect.stringMatching(
        /interrupted after \d+ of 1001 changes\. queues\[\d+\]: .*Import the same definitions again to complete the import/,
      ),
    ]);
    for (const node of [2, 3]) three.cluster.resume(node);
    let again = await ask('POST', 'definitions', { queues }, three);
    for (let tries = 0; again.status === 503 && tries < 100; tries++) {
      await new Promise((resolve) => setTimeout(resolve, 100));
      again = await ask('POST', 'definitions', { queues }, three);
    }
    expect([again.status, [...metadata.queues()].length]).toEqual([200, 1_000]);
  } finally {
    await three.close();
  }
});

describe('a backup', () => {
  it('of everything is taken by a new cluster, and makes the same of it', async () => {
    const largest = 9_223_372_036_854_775_807n;
    const made = await load({
      vhosts: [{ name: 'rich', description: 'ü "x"', tags: ['a'], default_queue_type: 'quorum' }],
      users: [{ name: 'clerk', password: 'c', tags: 'management,special', limits: { 'max-channels': 5 } }],
      permissions: [{ user: 'clerk', vhost: 'rich', ...all }],
      topic_permissions: [{ user: 'clerk', vhost: 'rich', exchange: 'events', write: '^a', read: '.*' }],
      parameters: [
        { vhost: 'rich', component: 'vhost-limits', name: 'limits', value: { 'max-queues': 50 } },
        { vhost: 'rich', component: 'custom', name: 'list', value: [1, { a: null }] },
        {
          vhost: 'rich',
          component: 'operator_policy',
          name: 'cap',
          value: { pattern: '.*', 'apply-to': 'queues', definition: { 'max-length': 9 }, priority: 2 },
        },
      ],
      global_parameters: [{ name: 'owner', value: { team: 'shop' } }],
      policies: [
        { vhost: 'rich', name: 'p', pattern: '^q', definition: { 'dead-letter-exchange': 'events' }, priority: -1 },
      ],
      queues: [
        { ...durable, vhost: 'rich', name: 'amq.gen-q1', arguments: { 'x-max-length-bytes': Number(largest) } },
        {
          ...durable,
          vhost: 'rich',
          name: 'q"2\u0001',
          arguments: { 'x-dead-letter-exchange': '', list: [1, { a: 1.5 }] },
        },
      ],
      exchanges: [
        {
          ...durable,
          vhost: 'rich',
          name: 'events',
          type: 'headers',
          arguments: { 'alternate-exchange': 'amq.fanout' },
        },
      ],
      bindings: [
        {
          source: 'events',
          vhost: 'rich',
          destination: 'amq.gen-q1',
          destination_type: 'queue',
          routing_key: '',
          arguments: { a: true, b: null, 'x-match': 'any' },
        },
        { source: 'events', vhost: 'rich', destination: 'amq.topic', destination_type: 'exchange', routing_key: 'é' },
      ],
    });
    expect(made).toMatchObject({ status: 200, body: { skipped: [] } });
    const exported = (await ask('GET', 'definitions')).body;
    expect(exported.queues.map(({ name }: { name: string }) => name)).toContain('amq.gen-q1');
    expect(exported.vhosts).toContainEqual({
      name: 'rich',
      description: 'ü "x"',
      tags: ['a'],
      default_queue_type: 'quorum',
      metadata: { description: 'ü "x"', tags: ['a'], default_queue_type: 'quorum' },
    });
    const restored = await ask('POST', 'definitions', exported, other);
    expect([restored.status, restored.body.skipped]).toEqual([200, []]);
    expect((await ask('GET', 'definitions', undefined, other)).body).toEqual(exported);
    // The definitions can be imported once more, over what is there.
    expect((await ask('POST', 'definitions', exported, other)).status).toBe(200);
    const record = other.cluster.node(1).cluster.metadata.queue('rich', 'amq.gen-q1');
    const [binding] = other.cluster.node(1).cluster.metadata.bindingsTo('rich', 'queue', 'amq.gen-q1');
    expect(binding?.arguments).toEqual({ a: true, b: null, 'x-match': 'any' });
    expect(record?.arguments).toEqual({ 'x-max-length-bytes': { int64: `${largest}` }, 'x-queue-type': 'quorum' });
  });

  it('of one virtual host can be restored into another', async () => {
    const exported = (await ask('GET', 'definitions/rich')).body;
    await ask('PUT', 'vhosts/copy');
    const restored = await load(exported, 'definitions/copy');
    expect([restored.status, restored.body.skipped]).toEqual([200, []]);
    expect((await ask('GET', 'definitions/copy')).body).toEqual(exported);
  });
});

it('an export has only those lists of Redis that stay, and these have no idle time', async () => {
  const lists = { 'x-redis-list': true, 'x-redis-idle': 60_000 };
  const { cluster } = world.cluster.node(1);
  const home = { node: cluster.node, incarnation: cluster.incarnation };
  for (const name of ['passing', 'kept']) {
    const queue = { vhost: '/', name, durable: true, autoDelete: false, exclusive: null, arguments: lists, home };
    await new Promise((resolve) => cluster.changeMetadata({ kind: 'declareQueue', ...queue }, resolve));
  }
  await ask('PUT', 'queues/%2F/kept', { durable: true });
  expect(await found('queues', 'passing')).toBeUndefined();
  expect((await found('queues', 'kept')).arguments).toEqual({ 'x-redis-list': true });
  expect((await ask('GET', 'queues/%2F/kept')).body.arguments).toEqual({ 'x-redis-list': true });
  expect((await ask('GET', 'queues/%2F/passing')).body.arguments).toEqual(lists);
});
