// Permissions: each operation of the broker works with exactly its required permissions, and fails without any one of them.

import { beforeAll, describe, expect, it, vi } from 'vitest';
import { isInForce, ResultCode, type TenantCommand } from '../../../cluster/index.ts';
import { type OperationName, operations, type Thing } from '../../../node/access/operations.ts';
import type { BrokerChannel, Outcome, Principal } from '../../../node/broker/api.ts';
import type { Broker } from '../../../node/broker/broker.ts';
import { answerPeeks } from '../../../node/broker/consume/peek.ts';
import { Rights } from '../../../node/broker/rights.ts';
import { BrokerClient, createBroker } from '../../support/broker-client.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';

type Needs = { readonly configure?: string; readonly write?: string; readonly read?: string };

const queue = { durable: true, exclusive: false, autoDelete: false, arguments: {} };
const exchange = { type: 'topic', durable: true, autoDelete: false, internal: false, arguments: {} } as const;
const binding = { source: 'e', destination: { kind: 'queue', name: 'q' }, routingKey: 'k', arguments: {} } as const;
const between = { ...binding, destination: { kind: 'exchange', name: 'f' } } as const;
const request = { queue: 'q', tag: 't', noAck: false, exclusive: false, prefetch: 0, arguments: {} };

function publish(channel: BrokerChannel, name: string, reply: (outcome: Outcome<unknown>) => void): void {
  const key = Buffer.from([name.length, ...Buffer.from(name), 1, 0x6b]);
  const publication = { exchange: name, routingKey: 'k', key, mandatory: false, route: null };
  const message = { properties: Buffer.alloc(2), body: [Buffer.from('x')], bodyBytes: 1, traits: null };
  const result = channel.publish({ publication, ...message }, 1);
  reply(result instanceof Error ? { ok: false, error: result } : { ok: true, value: undefined });
}

/** Operations of `node/access/operations.ts` with the names of what they work with. In this order no operation disturbs the next one. */
const calls: readonly (readonly [
  string,
  { readonly [O in OperationName]?: { readonly [T in Thing]?: string } },
  (channel: BrokerChannel, reply: (outcome: Outcome<unknown>) => void) => void,
])[] = [
  [
    'declare a queue',
    { 'declare and delete queues': { queue: 'q' } },
    (channel, reply) => channel.declareQueue({ name: 'q', ...queue }, reply),
  ],
  [
    'declare a queue with a dead-letter exchange',
    {
      'declare and delete queues': { queue: 'new' },
      'declare a queue with a dead-letter exchange': { queue: 'new', target: 'dlx' },
    },
    (channel, reply) =>
      channel.declareQueue({ name: 'new', ...queue, arguments: { 'x-dead-letter-exchange': 'dlx' } }, reply),
  ],
  [
    'delete a queue',
    { 'declare and delete queues': { queue: 'gone' } },
    (channel, reply) => channel.deleteQueue('gone', false, false, reply),
  ],
  ['purge a queue', { 'delete waiting messages': { queue: 'q' } }, (channel, reply) => channel.purgeQueue('q', reply)],
  [
    'look at a queue',
    { 'look at waiting messages': { queue: 'q' } },
    (channel, reply) => channel.peekQueue('q', 1, 9, reply),
  ],
  ['get from a queue', { 'receive messages': { queue: 'q' } }, (channel, reply) => channel.get('q', true, reply)],
  ['consume from a queue', { 'receive messages': { queue: 'q' } }, (channel, reply) => channel.consume(request, reply)],
  [
    'move dead letters',
    { 'move messages to other queues': { queue: 'q', target: 'amq.default' } },
    (channel, reply) => channel.redriveQueue('q', null, 1, reply),
  ],
  [
    'declare an exchange',
    { 'declare and delete exchanges': { exchange: 'e' } },
    (channel, reply) => channel.declareExchange({ name: 'e', ...exchange }, reply),
  ],
  [
    'declare an exchange with an alternate one',
    {
      'declare and delete exchanges': { exchange: 'more' },
      'declare an exchange with an alternate exchange': { exchange: 'more', target: 'ae' },
    },
    (channel, reply) =>
      channel.declareExchange({ name: 'more', ...exchange, arguments: { 'alternate-exchange': 'ae' } }, reply),
  ],
  [
    'delete an exchange',
    { 'declare and delete exchanges': { exchange: 'gone' } },
    (channel, reply) => channel.deleteExchange('gone', false, reply),
  ],
  [
    'bind a queue',
    { 'bind and unbind': { destination: 'q', source: 'e' } },
    (channel, reply) => channel.bind(binding, reply),
  ],
  [
    'unbind a queue',
    { 'bind and unbind': { destination: 'q', source: 'e' } },
    (channel, reply) => channel.unbind(binding, reply),
  ],
  [
    'bind an exchange',
    { 'bind and unbind': { destination: 'f', source: 'e' } },
    (channel, reply) => channel.bind(between, reply),
  ],
  [
    'publish to an exchange',
    { 'publish messages': { exchange: 'e' } },
    (channel, reply) => publish(channel, 'e', reply),
  ],
  [
    'publish to the default exchange',
    { 'publish messages': { exchange: 'amq.default' } },
    (channel, reply) => publish(channel, '', reply),
  ],
];

/** The patterns that the table asks for. */
function needsOf(names: (typeof calls)[number][1]): Needs {
  const needs: Record<string, string> = {};
  for (const [operation, things] of Object.entries(names))
    for (const [thing, right] of Object.entries<string>(operations[operation as OperationName].on))
      needs[right] = things[thing as Thing]!.replaceAll('.', '\\.');
  return needs;
}

let cluster: MemoryCluster;
let broker: Broker;
let users = 0;

async function change(command: TenantCommand): Promise<void> {
  let code: number | undefined;
  cluster.node(1).cluster.changeMetadata(command, (result) => {
    code = result?.code ?? -1;
  });
  await cluster.until(() => code !== undefined, 5_000);
  expect(code).toBe(ResultCode.ok);
}

/** Creates a user with just these permissions. */
async function clientWith({ configure = '', write = '', read = '' }: Needs): Promise<BrokerClient> {
  const name = `user-${++users}`;
  const exact = (pattern: string) => (pattern === '' ? '' : `^${pattern}$`);
  await change({ kind: 'setUser', name, tags: [] });
  const patterns = { configure: exact(configure), write: exact(write), read: exact(read) };
  await change({ kind: 'setPermission', user: name, vhost: '/', ...patterns });
  const { uid } = cluster.node(1).cluster.metadata.access.user(name)!;
  const principal: Principal = { user: name, uid, tags: [] };
  return new BrokerClient(broker, cluster, principal);
}

const outcomeOf = (client: BrokerClient, run: (typeof calls)[number][2]): Promise<string> =>
  client
    .ask<unknown>((reply) => run(client.channel, reply))
    .then(
      () => 'done',
      (error) => error.code,
    );

beforeAll(async () => {
  cluster = new MemoryCluster(1, 77);
  await cluster.start();
  const { metadata } = cluster.node(1).cluster;
  expect(await cluster.until(() => isInForce('tenants', metadata.machineVersion), 10_000)).toBe(true);
  broker = createBroker(cluster.node(1), cluster);
  answerPeeks(cluster.node(1).cluster);
  const owner = new BrokerClient(broker, cluster);
  await owner.declare('q');
  for (const name of ['e', 'f'])
    await owner.ask<void>((reply) => owner.channel.declareExchange({ name, ...exchange }, reply));
});

describe.each(calls)('to %s', (_name, names, run) => {
  it('needs exactly the permissions of the table', async () => {
    const needs = needsOf(names);
    expect(Object.keys(needs)).not.toEqual([]);
    for (const right of Object.keys(needs)) {
      const less = Object.fromEntries(Object.entries(needs).filter(([name]) => name !== right));
      expect([right, await outcomeOf(await clientWith(less), run)]).toEqual([right, 'access-refused']);
    }
    expect(await outcomeOf(await clientWith(needs), run)).toBe('done');
  });
});

it('any permission on a queue or exchange allows a passive declaration, and one is required', async () => {
  for (const right of ['configure', 'write', 'read'] as const) {
    const client = await clientWith({ [right]: 'q' });
    expect(await outcomeOf(client, (channel, reply) => channel.checkQueue('q', reply))).toBe('done');
    expect(await outcomeOf(client, (channel, reply) => channel.checkExchange('e', reply))).toBe('access-refused');
  }
});

it('a routing key of a topic exchange can be refused alone, and a change clears cached decisions', async () => {
  const client = await clientWith({ write: 'e' });
  const user = `user-${users}`;
  const publishing = (channel: BrokerChannel, reply: (outcome: Outcome<unknown>) => void) =>
    publish(channel, 'e', reply);
  expect(await outcomeOf(client, publishing)).toBe('done');
  await change({ kind: 'setTopicPermission', user, vhost: '/', exchange: 'e', write: '^other', read: '' });
  expect(await outcomeOf(client, publishing)).toBe('access-refused');
  await change({ kind: 'setTopicPermission', user, vhost: '/', exchange: 'e', write: '^k$', read: '' });
  expect(await outcomeOf(client, publishing)).toBe('done');
  await change({ kind: 'clearPermission', user, vhost: '/' });
  expect(await outcomeOf(client, publishing)).toBe('access-refused');
});

it('a consumer ends with the permission to read its queue, and its client settles what it has', async () => {
  const owner = new BrokerClient(broker, cluster);
  for (const name of ['kept', 'lost']) await owner.declare(name);
  const client = await clientWith({ read: '(kept|lost)' });
  const user = `user-${users}`;
  const [kept, lost] = [await client.consume('kept'), await client.consume('lost')];
  owner.publish('lost', 'before');
  expect(await cluster.until(() => client.bodies.length === 1, 5_000)).toBe(true);

  await change({ kind: 'setPermission', user, vhost: '/', configure: 'x', write: '', read: '^(kept|lost)$' });
  await cluster.until(() => false, 200);
  expect(client.cancelled).toEqual([]);
  await change({ kind: 'setPermission', user, vhost: '/', configure: '', write: '', read: '^kept$' });
  expect(await cluster.until(() => client.cancelled.length > 0, 1_000)).toBe(true);
  for (const name of ['kept', 'lost']) owner.publish(name, 'after');
  expect(await cluster.until(() => client.bodies.length === 2, 5_000)).toBe(true);
  await cluster.until(() => false, 200);
  expect([client.cancelled, client.delivered.map(({ consumer }) => consumer)]).toEqual([[lost], [lost, kept]]);
  client.acceptAll();
  expect((await owner.get('lost'))!.remaining).toBe(0);
  await change({ kind: 'clearPermission', user, vhost: '/' });
  expect(await cluster.until(() => client.cancelled.includes(kept), 1_000)).toBe(true);
  expect(client.shutdowns).toBe(0);
});

it('a receive that waits is refused once its user may not read the queue any more', async () => {
  const client = await clientWith({ read: 'q' });
  const request = { queue: 'q', count: 1, bytesMax: 100, waitMilliseconds: 20_000, leaseMilliseconds: 1000 };
  await client.ask((reply) => client.channel.purgeQueue('q', reply));
  let outcome: Outcome<unknown> | undefined;
  client.connection.receive(request, (answer) => {
    outcome = answer;
  });
  await cluster.until(() => outcome !== undefined, 200);
  expect(outcome).toBeUndefined();
  await change({ kind: 'clearPermission', user: `user-${users}`, vhost: '/' });
  await cluster.until(() => outcome !== undefined, 1_000);
  expect(outcome).toMatchObject({ ok: false, error: { code: 'access-refused' } });
});

it('names in a topic pattern are taken literally', async () => {
  for (const [user, key, expected] of [
    ['k', 'k', 'done'],
    ['.*', 'k', 'access-refused'],
    ['$&', 'k', 'access-refused'],
  ] as const) {
    await change({ kind: 'setUser', name: user, tags: [] });
    await change({ kind: 'setPermission', user, vhost: '/', configure: '', write: '.*', read: '' });
    await change({ kind: 'setTopicPermission', user, vhost: '/', exchange: 'e', write: '^{username}$', read: '' });
    const { uid } = cluster.node(1).cluster.metadata.access.user(user)!;
    const client = new BrokerClient(broker, cluster, { user, uid, tags: [] });
    expect([user, key, await outcomeOf(client, (channel, reply) => publish(channel, 'e', reply))]).toEqual([
      user,
      key,
      expected,
    ]);
  }
});

it('a session ends with its user, and none opens without permissions in its virtual host', async () => {
  const client = await clientWith({ read: 'q' });
  const { metadata } = cluster.node(1).cluster;
  const user = metadata.access.user(`user-${users}`)!;
  await change({ kind: 'setVhost', name: 'elsewhere' });
  const principal = { user: user.name, uid: user.uid, tags: [] };
  expect(() => new BrokerClient(broker, cluster, principal, 'elsewhere')).toThrow(
    /access to vhost 'elsewhere' refused/,
  );
  expect(client.shutdowns).toBe(0);
  await change({ kind: 'deleteUser', uid: user.uid });
  expect(await cluster.until(() => client.shutdowns === 1, 1_000)).toBe(true);
});

it('a session from before the cluster had users belongs to the user of its name once there is one', async () => {
  const young = new MemoryCluster(1, 78);
  await young.start();
  const broker = createBroker(young.node(1), young);
  const { metadata } = young.node(1).cluster;
  const open = (user: string) => new BrokerClient(broker, young, { user, uid: null, tags: ['administrator'] });
  const [early, other] = [open('early'), open('never made')];
  const apply = (command: TenantCommand) =>
    new Promise((resolve) => young.node(1).cluster.changeMetadata(command, resolve));
  const canPublish = async (client: BrokerClient) =>
    (await client.ask<void>((reply) => publish(client.channel, '', reply as never)).catch(() => 'no')) !== 'no';
  expect(await young.until(() => isInForce('tenants', metadata.machineVersion), 10_000)).toBe(true);
  expect(await canPublish(early)).toBe(true);

  const nothing = { configure: '', write: '', read: '' };
  void apply({ kind: 'setUser', name: 'early', tags: [], permissions: [{ vhost: '/', ...nothing }] });
  expect(await young.until(() => metadata.access.user('early') !== undefined, 5_000)).toBe(true);
  const importing = open('early');
  expect([await canPublish(early), await canPublish(other)]).toEqual([false, true]);
  void apply({ kind: 'deleteUser', uid: metadata.access.user('early')!.uid });
  expect(await young.until(() => early.shutdowns === 1, 5_000)).toBe(true);
  expect([other.shutdowns, importing.shutdowns]).toEqual([0, 0]);
});

it('a session keeps no decision about a name that nothing can have, as such names could fill the heap', () => {
  const allows = vi.fn(() => true);
  const access = { version: 1, hadUsers: true, user: () => undefined, topicPermissionsOf: () => [] } as never;
  const rights = new Rights(() => access, { user: 'app', uid: 1, tags: [], grant: { allows } as never }, '/');
  const decisionsFor = (name: string) => {
    allows.mockClear();
    for (const _ of [1, 2]) expect(rights.refusal('declare and delete queues', 'queue', name)).toBeNull();
    return allows.mock.calls.length;
  };
  expect([decisionsFor('n'.repeat(255)), decisionsFor('n'.repeat(1_000))]).toEqual([1, 2]);
});
