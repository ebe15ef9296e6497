// Shovels and federation whose URI leads to their own cluster, and federation over several hops.

import { describe, expect, it, vi } from 'vitest';
import type { Arguments } from '../../../cluster/index.ts';
import { createWires } from '../../../node/bridges/outbound/wires.ts';
import { ownBrokerOpener } from '../../../node/server/own-broker.ts';
import { defaultSettings } from '../../../node/settings/index.ts';
import { strictBulkhead } from '../../support/bulkhead.ts';
import { numbers } from '../../support/push-world.ts';
import { directions, other, startRemote } from '../../support/remote-world.ts';
import { quietLog } from '../doors/amqp/harness.ts';

it('logs a bridge without a host in as its user, whichever field names the users of certificates', async () => {
  const world = await startRemote();
  const { clock, random } = world.memory;
  const broker = world.brokers[1]!;
  const login = vi.spyOn(broker, 'login');
  const node = { clock, random, broker, bulkhead: strictBulkhead(), log: quietLog };
  const open = ownBrokerOpener({ ...defaultSettings(), 'tls.login.name': 'dns' }, node);
  const wires = createWires(null as never, null as never, { isAt: async () => true, open });
  world.dial = (place, events) => wires.open(place, '/', events);
  await world.upstream({ uri: 'amqp:///elsewhere' });
  await world.policy('q');
  await world.until(() => login.mock.calls.length > 0);
  expect(login.mock.calls[0]!.slice(0, 2)).toEqual(['ann', null]);
});

describe('a shovel whose URI leads to its own cluster', () => {
  async function start() {
    const world = await startRemote();
    world.net.clusterId = world.brokers[1]!.clusterId;
    return Object.assign(world, { login: vi.spyOn(world.brokers[1]!, 'login') });
  }

  it('moves its messages within the process, also large ones', async () => {
    const world = await start();
    const bodies = [...numbers(50), 'x'.repeat(700_000), 'last'];
    await world.publish(bodies);
    await world.shovel(directions.between);
    expect(await world.bodies('far')).toEqual(bodies);
    expect([world.state('q'), world.net.sockets.size]).toEqual([{ ready: 0, unsettled: 0 }, 0]);
  });

  it.each(['src-uri', 'dest-uri'])('makes no copies if a binding leads back to its source, with %s', async (field) => {
    const world = await start();
    await world.exchange('loop');
    const client = world.client();
    const bindingOf = (name: string) =>
      ({ source: 'loop', destination: { kind: 'queue', name }, routingKey: '#', arguments: {} }) as const;
    await client.declare('far');
    for (const name of ['q', 'far']) await client.ask((reply) => client.channel.bind(bindingOf(name), reply));
    await world.publish(['a']);
    await world.shovel({ [field]: 'amqp://own.test', 'dest-queue': undefined, 'dest-exchange': 'loop' });
    await world.run(4_000);
    expect([world.state('far').ready, world.status()!.reason]).toEqual([
      0,
      expect.stringContaining('would be routed back'),
    ]);
    await client.ask((reply) => client.channel.unbind(bindingOf('q'), reply));
    await world.run(6_000);
    expect(await world.bodies('far')).toEqual(['a']);
  });

  it('needs the right password', async () => {
    const world = await start();
    await world.publish(['a']);
    await world.shovel({ 'src-uri': 'amqp://guest:wrong@other.test' });
    expect(await world.bodies('far')).toEqual([]);
    expect(world.status()!.reason).toContain('403');
  });

  it.each([
    [['policymaker'], 'bridge:0'],
    [['administrator'], '127.0.0.1:0'],
  ])('of a user with the tags %j logs in as guest from %s', async (tags, remoteAddress) => {
    const world = await start();
    await world.change({ kind: 'setUser', name: 'ann', tags });
    await world.shovel(directions.from);
    await world.run(1_000);
    expect(new Set(world.login.mock.calls.map((call) => call[2]))).toEqual(new Set([remoteAddress]));
  });

  const amqp10 = { 'src-protocol': 'amqp10', 'src-address': '/queues/q', 'src-queue': undefined } as const;

  it('does not become guest by an anonymous AMQP 1.0 login under the name of its own user', async () => {
    const world = await start();
    await world.change({ kind: 'setUser', name: 'ann', tags: ['policymaker'] });
    await world.shovel({ ...amqp10, 'src-uri': 'amqp://ann:any@other.test?sasl=anon' });
    await world.run(3_000);
    expect(world.login.mock.calls.at(-1)!.slice(0, 3)).toEqual(['guest', 'guest', 'bridge:0']);
  });

  it('notices by AMQP 1.0 that a proxy has led back to it', async () => {
    const world = await start();
    await world.publish(['a']);
    await world.shovel({ ...amqp10, 'src-uri': other });
    expect([await world.bodies('far'), world.net.sockets.size]).toEqual([['a'], 0]);
  });

  it('ignores the host with the protocol local', async () => {
    const world = await startRemote();
    await world.publish(['a']);
    await world.shovel({ ...directions.from, 'src-protocol': 'local' });
    expect([await world.bodies('far'), world.net.dialed]).toEqual([['a'], []]);
  });
});

describe('federation between virtual hosts', () => {
  /** Each virtual host has the exchange `x`, and the queue `q` that gets the key `k`. `links`: from, to and max-hops, such as `ab2`. */
  async function start(vhosts: string, links: string, table: Arguments = {}) {
    const world = await startRemote();
    for (const vhost of vhosts) {
      await world.change({ kind: 'setVhost', name: vhost });
      await world.permit({ vhost });
      await world.exchange('x', 'x-match' in table ? 'headers' : 'topic', {}, vhost);
      await world.client(vhost).declare('q');
      await world.policy('x', { 'federation-upstream-set': 'all' }, vhost);
    }
    for (const [from, to, hops] of links.split(' '))
      await world.upstream({ uri: `amqp:///${from}`, 'max-hops': Number(hops) }, from, to);
    const change = async (kind: 'bind' | 'unbind', vhost: string) => {
      const destination = { kind: 'queue', name: 'q' } as const;
      await world.change({ kind, vhost, source: 'x', destination, routingKey: 'k', arguments: table });
      await world.run(2_000);
    };
    const send = (vhost: string, headers = {}) => world.send('x', 'k', vhost, { headers }, vhost);
    const bound = (vhost: string) => [...world.cluster.metadata.bindingsFrom(vhost, 'x')].length;
    return { world, change, send, bound };
  }

  it.each([
    ['ab1 bc1 cd1', ['c']],
    ['ab1 bc1 cd2', ['b', 'c']],
    ['ab1 bc2 cd3', ['a', 'b', 'c']],
    ['ab3 bc1 cd3', ['b', 'c']],
  ])('with the links %s brings the messages of %j to the end of the chain', async (links, expected) => {
    const { world, change, send, bound } = await start('abcd', links);
    await change('bind', 'd');
    for (const vhost of 'abc') await send(vhost);
    expect((await world.bodies('q', 'd')).sort()).toEqual(expected);
    await change('unbind', 'd');
    expect([...'abcd'].map(bound)).toEqual([0, 0, 0, 0]);
  });

  it('brings each message once to each member of a ring', async () => {
    const { world, change, send, bound } = await start('abc', 'ab9 bc9 ca9');
    for (const vhost of 'abc') await change('bind', vhost);
    for (const vhost of 'abc') await send(vhost);
    for (const vhost of 'abc') expect((await world.bodies('q', vhost)).sort()).toEqual([...'abc']);
    for (const vhost of 'abc') await change('unbind', vhost);
    expect([...'abc'].map(bound)).toEqual([0, 0, 0]);
  });

  it('passes on a binding with all-with-x', async () => {
    const { world, change, send } = await start('abc', 'ab2 bc2', { 'x-match': 'all-with-x', 'x-kind': 'k', n: 1 });
    await change('bind', 'c');
    await send('a', { 'x-kind': 'k', n: 1 });
    await send('b', { n: 1 });
    expect(await world.bodies('q', 'c')).toEqual(['a']);
  });

  it("federates a queue, as far as the upstream's user may read it", async () => {
    const { world } = await start('ab', 'ab1');
    await world.permit({ vhost: 'a', read: '' });
    await world.policy('q', { 'federation-upstream': 'a' }, 'b');
    await world.send('', 'q', 'job', {}, 'a');
    const client = world.client('b');
    await client.consume('q', { noAck: true });
    await world.run(3_000);
    expect(client.bodies).toEqual([]);
    await world.permit({ vhost: 'a' });
    await world.until(() => client.bodies.length > 0);
    expect(client.bodies).toEqual(['job']);
  });

  it('does not feed an exchange from itself', async () => {
    const { world, change, send } = await start('a', 'aa1');
    await change('bind', 'a');
    await send('a');
    expect(await world.bodies('q', 'a')).toEqual(['a']);
    expect(world.bridges[1]!.statuses()[0]!.reason).toContain("points back to the federated exchange 'x' itself");
  });
});

it("a member of a set replaces its upstream's fields", async () => {
  const world = await startRemote();
  const set = (value: object) =>
    world.change({
      ...{ kind: 'setParameter', vhost: '/', component: 'federation-upstream-set', name: 'one' },
      value: [{ upstream: 'up', exchange: 'there', 'message-ttl': 60_000, ...value }],
    });
  await world.exchange('here');
  await world.bind('here', 'far', '#');
  await world.upstream({ uri: other, 'message-ttl': 1 });
  await set({});
  await world.policy('here', { 'federation-upstream-set': 'one' });
  expect(world.queue(world.ownQueues()[0]!)!.arguments['x-message-ttl']).toBe(60_000);
  const headers = { 'x-received-from': [{ table: { 'cluster-name': 'third', vhost: '/' } }] };
  await world.send('there', 'k', 'too far', { headers });
  await set({ 'max-hops': 2 });
  await world.run(2_000);
  await world.send('there', 'k', 'second hop', { headers });
  expect(await world.bodies('far')).toEqual(['second hop']);
});
