// Federated queues and exchanges. The upstream's queue or exchange is one of another name in the same cluster.

import { describe, expect, it, vi } from 'vitest';
import { linksIn } from '../../../node/bridges/federation/links.ts';
import type { StoredMessage } from '../../../node/broker/api.ts';
import { ChannelKind } from '../../../node/broker/names.ts';
import { BrokerClient, textOf } from '../../support/broker-client.ts';
import { numbers } from '../../support/push-world.ts';
import { other, startRemote } from '../../support/remote-world.ts';

it.each([
  [other, 'from shop'],
  [`${other}/%2F`, 'from the default'],
])('reads the right virtual host of the upstream %s', async (uri, body) => {
  const world = await startRemote();
  await world.change({ kind: 'setVhost', name: 'shop' });
  await world.permit({ vhost: 'shop' });
  const client = world.client('shop');
  for (const name of ['q', 'federated']) await client.declare(name);
  client.publish('q', 'from shop');
  await world.publish(['from the default']);
  await world.upstream({ uri, queue: 'q' }, 'up', 'shop');
  await world.policy('federated', { 'federation-upstream': 'up' }, 'shop');
  await client.consume('federated', { noAck: true });
  await world.run(3_000);
  expect(client.bodies).toEqual([body]);
});

describe('a federated queue', () => {
  async function start() {
    const world = await startRemote();
    await world.upstream({ queue: 'q', 'prefetch-count': 10 });
    await world.policy('far');
    return world;
  }

  it('takes messages only while its consumers have none', async () => {
    const world = await start();
    await world.publish(numbers(200));
    await world.run(3_000);
    expect(world.state('q').ready).toBe(200);
    const slow = world.client();
    await slow.consume('far', { prefetch: 1 });
    await world.run(3_000);
    expect(slow.bodies).toEqual(['0']);
    expect(world.state('q').ready).toBeGreaterThanOrEqual(180);
    slow.close();
    await world.run(100);
    expect((await world.take('far')).properties.headers).toMatchObject({
      'x-original-routing-key': 'q',
      'x-received-from': [{ table: { uri: 'amqp://other.test', queue: 'q' } }],
    });
    const fast = world.client();
    await fast.consume('far', { noAck: true });
    await world.run(3_000);
    expect(fast.bodies).toEqual(numbers(199, 1));
  });

  it('takes no more than fits below a length limit with drop-head', async () => {
    const world = await startRemote({}, { 'x-max-length': 3 });
    await world.upstream({ queue: 'q', 'prefetch-count': 10 });
    await world.policy('far');
    await world.publish(numbers(30));
    const slow = world.client();
    await slow.consume('far', { prefetch: 1 });
    for (const _ of numbers(30)) {
      await world.run(1_000);
      const { consumer, leaseOrdinal } = slow.delivered.at(-1)!;
      slow.channel.settle('accept', consumer, leaseOrdinal, 1);
    }
    expect(slow.bodies).toEqual(numbers(30));
  });

  it("lets the upstream's consumers come first", async () => {
    const world = await start();
    const [there, here] = [world.client(), world.client()];
    await here.consume('far');
    await there.consume('q', { prefetch: 3 });
    await world.run(1_000);
    for (const body of numbers(5)) await world.send('', 'q', body);
    await world.run(1_000);
    expect([there.bodies, here.bodies]).toEqual([numbers(3), numbers(2, 3)]);
  });

  it('passes nothing back and forth with a queue whose upstream it is', async () => {
    const world = await start();
    await world.upstream({ queue: 'far' }, 'back');
    await world.policy('q', { 'federation-upstream': 'back' });
    const client = world.client();
    await client.consume('far');
    await world.run(2_000);
    client.close();
    await world.run(2_000);
    await world.publish(['a']);
    await world.run(2_000);
    expect(world.bridges[1]!.statuses().map(({ state, delivered }) => [state, delivered])).toEqual([
      ['running', 0],
      ['running', 0],
    ]);
  });

  it('takes nothing for consumers without credit, so two queues keep their messages and their order', async () => {
    const world = await start();
    await world.upstream({ queue: 'far' }, 'back');
    await world.policy('q', { 'federation-upstream': 'back' });
    const [there, here] = [world.client(), world.client()];
    await there.consume('q', { prefetch: 1 });
    await here.consume('far', { prefetch: 1 });
    for (const name of ['q', 'far']) await world.send('', name, 'job');
    await world.run(2_000);
    await world.publish(numbers(5));
    await world.run(2_000);
    expect([world.state('q').ready, ...world.bridges[1]!.statuses().map(({ delivered }) => delivered)]).toEqual([
      5, 0, 0,
    ]);
    for (const _ of numbers(5)) {
      const { consumer, leaseOrdinal } = here.delivered.at(-1)!;
      here.channel.settle('accept', consumer, leaseOrdinal, 1);
      await world.run(2_000);
    }
    expect(here.bodies).toEqual(['job', ...numbers(5)]);
  });

  it('takes messages for a consumer without credit if it is no upstream itself: that may ask only for moments', async () => {
    const world = await start();
    await world.client().consume('far', { prefetch: 1 });
    await world.send('', 'far', 'job');
    await world.run(2_000);
    await world.publish(numbers(5));
    await world.run(2_000);
    expect([world.state('q').ready, world.state('far').ready]).toEqual([0, 5]);
  });

  it('takes nothing for selecting consumers, and says so', async () => {
    const world = await start();
    await world.upstream({ queue: 'far' }, 'back');
    await world.policy('q', { 'federation-upstream': 'back' });
    const [there, here, plain] = [world.client(), world.client(), world.client()];
    await there.consume('q', { selector: 'n = 1' });
    await here.consume('far', { selector: 'n = 1' });
    await world.run(2_000);
    for (const n of [1, 2]) await world.send('', 'q', `${n}`, { headers: { n } });
    await world.run(2_000);
    const idle = { state: 'blocked', delivered: 0, reason: expect.stringContaining('use selectors') };
    expect([there.bodies, world.bridges[1]!.statuses()]).toMatchObject([['1'], [idle, idle]]);
    await plain.consume('far');
    await world.run(2_000);
    expect(plain.bodies).toEqual(['2']);
    expect(world.bridges[1]!.statuses().map(({ state, delivered }) => [state, delivered])).toEqual(
      expect.arrayContaining([
        ['running', 1],
        [expect.any(String), 0],
      ]),
    );
  });

  it('stops when its user may not write', async () => {
    const world = await start();
    await world.client().consume('far');
    await world.permit({ write: '' });
    await world.publish(['a']);
    await world.run(3_000);
    expect(world.state('q').ready).toBe(1);
    expect(world.bridges[1]!.statuses()[0]!.reason).toContain("does not have permission to write to 'amq.default'");
  });
});

describe('a federated exchange', () => {
  async function start(type: 'topic' | 'headers' = 'topic') {
    const world = await startRemote();
    await world.exchange('here', type);
    await world.upstream({ exchange: 'there' });
    await world.policy('here');
    const keys = (name = 'there') =>
      Array.from(world.cluster.metadata.bindingsFrom('/', name), ({ routingKey }) => routingKey).sort();
    const unbind = (routingKey: string) =>
      world.change({
        kind: 'unbind',
        vhost: '/',
        source: 'here',
        destination: { kind: 'queue', name: 'far' },
        routingKey,
        arguments: {},
      });
    return Object.assign(world, { keys, unbind });
  }

  it('follows its bindings, also through an outage', async () => {
    const world = await start();
    for (const key of ['a.*', 'b', 'c']) await world.bind('here', 'far', key);
    await world.run(500);
    await world.unbind('c');
    await world.run(500);
    expect(world.keys()).toEqual(['a.*', 'b']);
    world.net.down.add('other.test');
    world.net.cut();
    await world.unbind('b');
    await world.bind('here', 'far', 'd');
    for (const key of ['a.1', 'b', 'c']) await world.send('there', key, key);
    await world.send('there', 'x', 'copy', { headers: { CC: ['a.2'] } });
    await world.send('there', 'x', 'stale copy', { headers: { CC: ['b'] } });
    world.net.down.clear();
    expect(await world.bodies('far')).toEqual(['a.1', 'copy']);
    expect(world.keys()).toEqual(['a.*', 'd']);
    await world.change({ kind: 'clearPolicy', vhost: '/', name: 'here', isOperator: false });
    await world.run(1_000);
    expect([world.keys(), world.ownQueues(), world.net.sockets.size]).toEqual([[], [], 0]);
  });

  it('follows the subscribers that have no queue, also after a restart of the link', async () => {
    const world = await startRemote({}, {}, { nodes: 3 });
    const keys = () => Array.from(world.cluster.metadata.bindingsFrom('/', 'there'), (one) => one.routingKey).sort();
    await world.upstream({ exchange: 'there' });
    await world.policy('amq.topic');
    const got: string[] = [];
    const events = (name: string) => ({
      broadcast: (message: StoredMessage) => got.push(`${name} ${textOf(message)}`) > 0,
    });
    const [device, worker] = [2, 3].map((node) => new BrokerClient(world.brokers[node]!, world.memory));
    const [mqtt, redis] = [
      device!.connection.openSubscriber(events('mqtt')),
      worker!.connection.openPubSub(events('redis')),
    ];
    if (!mqtt.ok || !redis.ok) throw new Error('cannot subscribe');
    await device!.ask<void>((reply) => mqtt.value.subscribe('home.*', reply));
    for (const [kind, names] of [
      [ChannelKind.plain, ['jobs']],
      [ChannelKind.pattern, ['news.s*']],
    ] as const) {
      await worker!.ask<void>((reply) => redis.value.prepare(kind, names, reply));
      redis.value.subscribe(kind, names);
    }
    await world.run(2_000);
    // Until they answer requests, the nodes behave like those of an earlier release.
    expect(keys()).toEqual(['#']);
    for (const node of [1, 2, 3]) world.brokers[node]!.answerOthers();
    await world.run(2_000);
    expect(keys()).toEqual(['home.*', 'jobs', 'news.#']);
    const changes = vi.spyOn(world.cluster, 'changeMetadata');
    await world.upstream({ exchange: 'there', 'prefetch-count': 5 });
    await world.until(() => changes.mock.calls.some(([{ kind }]) => kind === 'deleteExchange'));
    for (const key of ['home.lamp', 'jobs', 'news.sport', 'news.art', 'other']) await world.send('there', key, key);
    await world.run(2_000);
    expect(got.sort()).toEqual(['mqtt home.lamp', 'redis jobs', 'redis news.sport']);
    worker!.close();
    await world.run(2_000);
    expect(keys()).toEqual(['home.*']);
    for (const key of numbers(1_000)) mqtt.value.subscribe(key, () => {});
    await world.run(2_000);
    expect(keys()).toEqual(['#']);
    await world.change({ kind: 'clearPolicy', vhost: '/', name: 'amq.topic', isOperator: false });
    await world.run(1_000);
    const polls = [1, 2, 3].map((node) => vi.spyOn(world.brokers[node]!, 'subscribedKeys'));
    await world.run(1_000);
    expect(polls.flatMap(({ mock }) => mock.calls)).toEqual([]);
  });

  it('matches headers', async () => {
    const world = await start('headers');
    await world.bind('here', 'far', '', { kind: 'a' });
    await world.bind('here', 'far', '', { 'x-match': 'all-with-x', 'x-kind': 'b' });
    await world.run(500);
    for (const [name, value] of [
      ['kind', 'a'],
      ['kind', 'c'],
      ['x-kind', 'b'],
    ] as const)
      await world.send('there', '', value, { headers: { [name]: value } });
    expect(await world.bodies('far')).toEqual(['a', 'b']);
  });

  it.each([
    [{ 'x-jms-selector': 'n = 1' }, ['1']],
    [{ rjms_erlang_selector: "{'=',{'ident',<<\"n\">>},1}." }, ['1']],
    [{ 'x-jms-no-local': 'client' }, ['0', '1']],
  ])('keeps %j to itself, also with a headers exchange behind it', async (table, expected) => {
    const world = await start();
    const destination = { kind: 'exchange', name: 'amq.match' } as const;
    await world.change({ kind: 'bind', vhost: '/', source: 'here', destination, routingKey: 'audit', arguments: {} });
    await world.bind('here', 'far', 'k', table);
    await world.run(500);
    for (const n of [0, 1]) await world.send('there', 'k', `${n}`, { headers: { n } });
    expect(await world.bodies('far')).toEqual(expected);
    expect(world.bridges[1]!.statuses()).toMatchObject([{ state: 'running' }]);
  });

  it('keeps a binding whose twin has its arguments in another order', async () => {
    const world = await start('headers');
    await world.bind('here', 'far', '', { a: '1', b: '2' });
    await world.bind('here', 'near', '', { b: '2', a: '1' });
    await world.run(500);
    const client = world.client();
    await client.ask((reply) => client.channel.deleteQueue('near', false, false, reply));
    await world.run(500);
    await world.send('there', '', 'a', { headers: { a: '1', b: '2' } });
    expect(await world.bodies('far')).toEqual(['a']);
  });

  it.each(['all', 'any'])('takes from the upstream only what matches %s of its headers', async (match) => {
    const world = await start('headers');
    await world.bind('here', 'far', '', { 'x-match': match, size: 2, kind: 'a' });
    await world.run(500);
    for (const size of [1, 2])
      await world.send('there', '', `${size}`, { headers: { size, kind: match === 'all' ? 'a' : 'b' } });
    expect(await world.bodies('far')).toEqual(['2']);
    expect(world.bridges[1]!.statuses()).toMatchObject([{ delivered: 1, dropped: 0 }]);
  });

  it('keeps its queue when a set names the same source in place of the upstream', async () => {
    const world = await start();
    const [before, value] = [world.ownQueues(), [{ upstream: 'up', exchange: 'there' }]];
    await world.change({ kind: 'setParameter', vhost: '/', component: 'federation-upstream-set', name: 'one', value });
    await world.policy('here', { 'federation-upstream-set': 'one' });
    await world.upstream({});
    await world.run(2_000);
    expect(world.ownQueues()).toEqual(before);
  });

  it('reads its bindings once for all links, and sends more of them than fit into a turn', async () => {
    const world = await start();
    for (const name of 'abc') await world.upstream({ exchange: name }, name);
    for (const key of numbers(300)) await world.bind('here', 'far', key);
    await world.policy('here', { 'federation-upstream-set': 'all' });
    await world.until(() => [...'abc'].every((name) => world.keys(name).length === 300));
    await world.run(1_000);
    const reads = vi.spyOn(world.cluster.metadata, 'bindingsFrom');
    await world.bind('amq.direct', 'near');
    await world.run(1_000);
    expect(reads.mock.calls).toEqual([['/', 'here']]);
  });

  it('replaces no bindings while another runner does', async () => {
    const world = await start();
    const rival = world.client();
    await rival.declare(`${world.ownQueues()[0]} lock`, { exclusive: true, durable: false });
    world.net.cut();
    await world.bind('here', 'far', 'a');
    await world.run(3_000);
    expect(world.keys()).toEqual([]);
    rival.close();
    await world.until(() => world.keys().length === 1);
  });

  it('binds an upstream exchange that was declared again', async () => {
    const world = await start();
    await world.bind('here', 'far', 'a');
    await world.run(500);
    const client = world.client();
    await client.ask((reply) => client.channel.deleteExchange('there', false, reply));
    await world.exchange('there');
    await world.run(11_000);
    expect(world.keys()).toEqual(['a']);
  });

  it('returns neither messages nor bindings to an exchange whose upstream it is', async () => {
    const world = await start();
    await world.upstream({ exchange: 'here' }, 'back');
    await world.policy('there', { 'federation-upstream': 'back' });
    await world.bind('here', 'far', '#');
    await world.bind('there', 'near', '*');
    await world.run(500);
    for (const name of ['here', 'there']) await world.send(name, 'key', name);
    for (const queue of ['far', 'near']) expect(await world.bodies(queue)).toEqual(['here', 'there']);
    await world.unbind('#');
    await world.run(500);
    expect([world.keys('here'), world.keys()]).toEqual([['*'], ['*']]);
  });
});

it('finds upstreams by sets and patterns, up to a limit', async () => {
  const world = await startRemote();
  for (const name of ['a', 'b']) await world.upstream({ paused: true }, name);
  const value = [{ upstream: 'b', queue: 'old' }, { upstream: 'none' }, null, { upstream: 'a', queue: 7 }];
  await world.change({ kind: 'setParameter', vhost: '/', component: 'federation-upstream-set', name: 'some', value });
  await world.policy('q', { 'federation-upstream-set': 'all' });
  await world.policy('near', { 'federation-upstream-set': 'some' });
  await world.policy('far', { 'federation-upstream-pattern': '^a' });
  const { links, hasMore } = linksIn(world.cluster.metadata, 4);
  expect(links.map(({ local, upstream, remote }) => `${local} ${upstream.name} ${remote}`)).toEqual([
    'q a q',
    'q b q',
    'near b old',
    'far a far',
  ]);
  expect([hasMore, linksIn(world.cluster.metadata, 3).hasMore, world.net.dialed]).toEqual([false, true, []]);
});

it('the limit of links takes neither the share of queues, nor the messages of an exchange', async () => {
  const world = await startRemote({}, {}, { linksMax: 2 });
  for (const name of ['older', 'here']) await world.exchange(name);
  await world.bind('here', 'near', '#');
  await world.upstream({ exchange: 'there', queue: 'q' });
  for (const name of ['far', 'here', 'older']) await world.policy(name);
  expect(linksIn(world.cluster.metadata, 2).links.map(({ local }) => local)).toEqual(['older', 'far']);
  await world.send('there', 'key', 'a');
  await world.change({ kind: 'clearPolicy', vhost: '/', name: 'older', isOperator: false });
  expect(await world.bodies('near')).toEqual(['a']);
});

it('a source that a set names in two ways has one link, and sets and patterns are bounded', async () => {
  const world = await startRemote();
  await world.upstream({ paused: true });
  const value = [{ upstream: 'up' }, { upstream: 'up', queue: 'q' }];
  await world.change({ kind: 'setParameter', vhost: '/', component: 'federation-upstream-set', name: 'twice', value });
  await world.policy('q', { 'federation-upstream-set': 'twice' });
  expect(linksIn(world.cluster.metadata, 99)).toMatchObject({ links: { length: 1 }, hasMore: false });
  for (const name of numbers(32)) {
    await world.client().declare(name);
    await world.policy(name, { 'federation-upstream-pattern': `up|${name}` });
  }
  expect(linksIn(world.cluster.metadata, 99)).toMatchObject({ links: { length: 32 }, hasMore: true });
});
