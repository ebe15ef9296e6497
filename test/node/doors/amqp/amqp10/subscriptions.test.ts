// Subscriptions of JMS: durable and shared ones, selectors and noLocal.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { composite } from '../../../../../node/amqp-wire/amqp10-composites.ts';
import { symbol, uint } from '../../../../../node/message/amqp10/values.ts';
import { Subject } from '../../../../../node/message/filters/selector.ts';
import { Amqp10World, bodies, type Script } from '../../../../support/amqp10-world.ts';
import { BrokerClient } from '../../../../support/broker-client.ts';
import { foreign, type Terms } from '../../../../support/door-world.ts';
import { numbered, sole, sourceOf, transact } from '../../../../support/jms-script.ts';
import { slowWork } from '../../../../support/slow-work.ts';

const topic = 'topic://t';
const queue = 'jms-durable.a%2Eb.n';
const shared = ['shared', 'global'];

async function scene(terms: Terms = {}) {
  const world = await Amqp10World.start(terms);
  const publisher = await world.connect(1, sole('publisher'));
  const sender = await publisher.sender(topic);
  const send = async (...numbers: number[]) => {
    for (const n of numbers) expect(await sender.publish(numbered(n))).toBe('accepted');
  };
  const connect = (node = 2, user = 'guest') => world.connect(node, { ...sole('a.b'), user });
  return { world, publisher, sender, send, connect };
}
const subscribe = (client: Script, terms: Parameters<typeof sourceOf>[1] = {}, name = 'n', address = topic) =>
  client.receiver(sourceOf(address, { durable: true, ...terms }), { name });

describe('a durable subscription', () => {
  it('keeps messages after a detach, and ends with a close', async () => {
    const { world, send, connect } = await scene();
    const client = await connect();
    await (await subscribe(client)).detach(false);
    await send(1);
    const link = await subscribe(client);
    expect([link.terminus.number(1, ''), bodies(await link.drain())]).toEqual([2, ['1']]);
    await link.detach();
    expect(await world.ready(queue)).toBeNull();
  });

  it('goes on at another node in order, when its own has died', async () => {
    const { world, send, connect } = await scene();
    const first = await subscribe(await connect(2));
    await send(1, 2);
    await first.drain(1);
    world.kill(2);
    const second = (await subscribe(await connect(3))).give(10);
    await world.until(() => second.deliveries.length === 2);
    expect(bodies(second.deliveries)).toEqual(['1', '2']);
  });

  it.each([
    [{ selector: 'n > 0' }, topic],
    [{ noLocal: true }, topic],
    [{}, 'topic://*'],
  ])('begins anew with %j at %s, unless it has a consumer', async (terms, address) => {
    const { send, connect } = await scene();
    const client = await connect();
    const first = await subscribe(client);
    await send(1);
    expect((await subscribe(client, terms, 'n', address)).error).toMatch(/^amqp:resource-locked: .* has consumers/);
    await first.detach(false);
    const second = await subscribe(client, terms, 'n', address);
    await send(2);
    expect(bodies(await second.drain())).toEqual(['2']);
  });

  it.each([true, false])(
    'ends, as a plain one does, when its topic permission is withdrawn (durable: %s)',
    async (durable) => {
      const { world, send, connect } = await scene();
      const user = { user: 'u', vhost: '/' };
      await world.change({ kind: 'setUser', name: 'u', tags: [] });
      await world.change({ kind: 'setPermission', ...user, configure: '.*', write: '.*', read: '.*' });
      const link = (await subscribe(await connect(2, 'u'), { durable })).give(10);
      await send(1);
      await world.until(() => link.deliveries.length === 1);
      await world.change({ kind: 'setTopicPermission', ...user, exchange: 'amq.topic', write: '', read: '^other$' });
      await send(2);
      await world.run();
      expect(bodies(link.deliveries)).toEqual(['1']);
      expect(link.error).toMatch(/^amqp:unauthorized-access: read access to topic 't'/);
    },
  );

  it('keeps its messages if an operator has bound its queue to more, or a new topic is forbidden', async () => {
    const { world, send, connect } = await scene();
    await world.change({ kind: 'setUser', name: 'u', tags: [] });
    await world.change({ kind: 'setPermission', user: 'u', vhost: '/', configure: '.*', write: '.*', read: '.*' });
    await world.change({
      kind: 'setTopicPermission',
      user: 'u',
      vhost: '/',
      exchange: 'amq.topic',
      write: '',
      read: '^t$',
    });
    const client = await connect(2, 'u');
    await (await subscribe(client)).detach(false);
    await send(1);
    const destination = { kind: 'queue', name: queue } as const;
    await world.change({
      kind: 'bind',
      vhost: '/',
      source: 'amq.topic',
      destination,
      routingKey: 'more',
      arguments: {},
    });
    for (const name of ['n', 'new'])
      expect((await subscribe(client, {}, name, 'topic://secret')).error).toMatch(/^amqp:unauthorized-access/);
    expect([bodies(await (await subscribe(client)).drain()), await world.ready('jms-durable.a%2Eb.new')]).toEqual([
      ['1'],
      null,
    ]);
  });

  it('is ended by a link without a source, which is refused if it is unknown or in use', async () => {
    const { world, connect } = await scene();
    const client = await connect();
    const find = (name: string) => client.receiver(null, { name, further: [...Array(5).fill(null), symbol('global')] });
    expect((await find('n|global')).error).toMatch(/^amqp:not-found/);
    const link = await subscribe(client, { capabilities: shared, selector: 'n = 1' }, 'n|global');
    expect((await find('n|global')).error).toMatch(/^amqp:resource-locked/);
    await link.detach(false);
    await (await subscribe(client, {}, 'own')).detach(false);
    expect((await client.receiver(null, { name: 'own|other' })).error).toMatch(/^amqp:not-found/);
    const found = await find('n|global');
    expect([found.terminus.text(0, ''), found.terminus.map(7, '').length]).toEqual([topic, 1]);
    await found.detach();
    expect(await world.ready('jms-durable..n')).toBeNull();
  });

  it('keeps its messages if its new selector is beyond the total', async () => {
    const selectorLimits = { bytesMax: 4096, depthMax: 8, totalBytesMax: 100 };
    const { send, connect } = await scene({ broker: { selectorLimits } });
    const client = await connect();
    await (await subscribe(client, { selector: 'n = 1' })).detach(false);
    await send(1);
    expect((await subscribe(client, { selector: 'n = 2' })).error).toContain('selector.total.bytes.max');
    expect(bodies(await (await subscribe(client, { selector: 'n = 1' })).drain())).toEqual(['1']);
  });

  it('tells a client that may not delete it, with the detach', async () => {
    const { world, connect } = await scene();
    await (await subscribe(await world.connect(1, { id: 'a.b' }))).detach(false);
    await world.change({ kind: 'setUser', name: 'u', tags: [] });
    await world.change({ kind: 'setPermission', user: 'u', vhost: '/', configure: '', write: '.*', read: '.*' });
    const link = await subscribe(await connect(2, 'u'));
    expect(link.error).toBeUndefined();
    await link.detach();
    expect([link.error, await world.ready(queue)]).toEqual([expect.stringMatching(/^amqp:unauthorized-access/), 0]);
  });

  it('can have a name that is too long for a queue', async () => {
    const { send, connect } = await scene();
    const client = await connect();
    const names = ['a', 'b'].map((last) => 'ü'.repeat(200) + last);
    for (const name of names) await (await subscribe(client, {}, name)).detach(false);
    await send(1);
    for (const name of names) expect(bodies(await (await subscribe(client, {}, name)).drain())).toEqual(['1']);
  });

  it('is either shared or not', async () => {
    const client = await (await scene()).connect();
    await (await subscribe(client)).detach(false);
    expect((await subscribe(client, { capabilities: ['shared'] })).error).toMatch(
      /is not shared\. .*: unsubscribe first/,
    );
  });
});

describe('a shared subscription', () => {
  it.each([true, false])('gives each message to one of its links; durable: %s', async (durable) => {
    const { world, send } = await scene();
    const name = `jms-${durable ? 'durable' : 'shared'}..n`;
    const links = [];
    for (const node of [2, 3])
      links.push(
        (
          await subscribe(
            await world.connect(node, sole(`${node}`)),
            { durable, capabilities: shared },
            `n|global${node}`,
          )
        ).give(2),
      );
    await send(1, 2, 3, 4);
    expect([await links[0]!.heard(), await links[1]!.heard()].flat().sort()).toEqual(['1', '2', '3', '4']);
    await links[0]!.detach();
    expect(await world.ready(name)).toBe(2);
    await links[1]!.detach(!durable);
    expect(await world.ready(name)).toBe(durable ? 4 : null);
  });

  it('that two clients make at once with different selectors has one of them', async () => {
    const { world, send } = await scene();
    const clients = [await world.connect(2), await world.connect(3)];
    for (const [n, client] of clients.entries())
      client.send(
        'attach',
        'n',
        uint(0),
        true,
        null,
        null,
        sourceOf(topic, { durable: true, capabilities: shared, selector: `n = ${n}` }),
      );
    await world.run(1000);
    await send(0, 1);
    expect([clients.filter((client) => client.last('detach')).length, await world.ready('jms-durable..n')]).toEqual([
      1, 1,
    ]);
  });

  it('takes a link that comes while its last one leaves', async () => {
    const { world, send } = await scene();
    const terms = { durable: false, capabilities: shared };
    const clients = [await world.connect(2), await world.connect(3)];
    let link = await subscribe(clients[0]!, terms);
    for (let round = 1; round < 8; round++) {
      const { handle } = link;
      world.cluster.clock.after(round - 1, () => clients[(round - 1) % 2]!.send('detach', handle, true));
      link = await subscribe(clients[round % 2]!, terms);
      await send(round);
      expect(bodies(await link.drain()).at(-1)).toBe(`${round}`);
    }
  });
});

it('the death of a plain subscriber with its node fails no send', async () => {
  const { world, send, connect } = await scene();
  await (await connect(3)).receiver(topic);
  world.kill(3);
  await send(1, 2);
});

describe('a selector', () => {
  it('decides what a subscription stores of sends, transactions, other protocols and dead letters', async () => {
    const { world, publisher, sender, send, connect } = await scene();
    const client = await connect();
    const links = [
      await subscribe(client, { selector: 'n % 2 = 0' }),
      await client.receiver(sourceOf(topic, { selector: 'n % 2 = 1' })),
    ];
    await send(0, 1);
    const { within, commit } = await transact(publisher);
    for (const n of [2, 3]) await sender.publish(numbered(n), within);
    await commit();
    for (const n of [4, 5]) world.other().channel.publish(foreign('t', `${n}`, { headers: { n } }), 0);
    const expiring = { 'x-message-ttl': 0, 'x-dead-letter-exchange': 'amq.topic', 'x-dead-letter-routing-key': 't' };
    await publisher.fill('q', [numbered(6), numbered(7)], expiring);
    await world.run(1000);
    expect(await world.ready(queue)).toBe(4);
    for (const [rest, link] of links.entries())
      expect((await link.drain()).map((one) => one.application_properties!.n)).toEqual(
        [0, 2, 4, 6].map((n) => n + rest),
      );
  });

  it('of one binding does not hide a message that another binding of the queue takes', async () => {
    const { world, publisher, send } = await scene();
    await publisher.fill('q');
    const bind = (key: string, table: object) =>
      publisher.manage('POST /bindings', {
        source: 'amq.topic',
        destination_queue: 'q',
        binding_key: key,
        arguments: table,
      });
    for (const n of [1, 2]) await bind('t', { 'x-jms-selector': `n = ${n}` });
    await send(1, 2, 3);
    expect(await world.ready('q')).toBe(2);
    await bind('#', {});
    await send(1, 3);
    expect(await world.ready('q')).toBe(4);
  });

  it.each([
    ['amq.topic', { 'x-jms-selector': 'n =' }, /invalid selector at character 4/],
    ['amq.topic', { 'x-jms-selector': 1 }, /must be a string/],
    ['amq.topic', { rjms_erlang_selector: '{' }, /invalid 'rjms_erlang_selector'/],
    [
      'amq.direct',
      { 'x-jms-selector': 'n = 1' },
      /only if you bind a queue to an exchange of type 'topic' or 'x-jms-topic'/,
    ],
  ])('at %s as %j is refused', async (source, table, error) => {
    const { publisher } = await scene({ nodes: 1 });
    await publisher.fill('q');
    const [, text] = await publisher.manage('POST /bindings', {
      source,
      destination_queue: 'q',
      binding_key: 't',
      arguments: table,
    });
    expect(text).toMatch(error);
  });

  it('beyond the total of its virtual host is refused, and so is a message that would take too long', async () => {
    const selectorLimits = { bytesMax: 65_536, depthMax: 8, totalBytesMax: 150_000 };
    const world = await Amqp10World.start({
      nodes: 1,
      broker: { selectorLimits, argumentsBytesMax: 100_000 },
      amqp: { selectorLimits },
    });
    const client = await world.connect();
    const errors = [];
    for (const letter of 'abc')
      errors.push((await client.receiver(sourceOf(topic, { selector: `n = '${letter.repeat(60_000)}'` }))).error);
    expect(errors).toEqual([undefined, undefined, expect.stringContaining('selector.total.bytes.max')]);
    const sender = await client.sender(topic);
    const outcomes = [];
    for (const bytes of [70_000, 72_000])
      outcomes.push(await sender.publish({ body: '', application_properties: { n: 'x'.repeat(bytes) } }));
    expect(outcomes).toEqual([
      'accepted',
      expect.stringContaining('the selectors of its subscribers can evaluate at most'),
    ]);
  });

  it('that is slow shares a time in each tick among the dead letters of all shards', async () => {
    const { world, publisher, connect } = await scene();
    const link = await subscribe(await connect(), { selector: 'n >= 0' });
    const expiring = { 'x-message-ttl': 2000, 'x-dead-letter-exchange': 'amq.topic', 'x-dead-letter-routing-key': 't' };
    for (let q = 0; q < 6; q++)
      await publisher.fill(
        `q${q}`,
        Array.from({ length: 5 }, (_, n) => numbered(n)),
        expiring,
      );
    const { clock } = world.cluster;
    const times: number[] = [];
    const [wall, scope] = [clock.wall.bind(clock), Subject.prototype];
    onTestFinished(() => void vi.restoreAllMocks());
    vi.spyOn(clock, 'wall').mockImplementation(() => wall() + 30 * times.length);
    vi.spyOn(scope, 'relate').mockImplementation(() => times.push(clock.now()) > 0);
    await world.run(8000);
    expect(await link.drain()).toHaveLength(30);
    // Each of the three nodes evaluates one message a tick.
    expect(Math.min(...times.slice(6).map((time, at) => time - times[at]!))).toBeGreaterThanOrEqual(50);
  });

  it('does not spare a commit that an alarm holds the check of rights', async () => {
    const { world, connect } = await scene({ nodes: 1 });
    await subscribe(await connect(1), { selector: 'n = 1' });
    const allow = (write: string) =>
      world.change({ kind: 'setPermission', user: 'u', vhost: '/', configure: '', write, read: '' });
    await world.change({ kind: 'setUser', name: 'u', tags: [] });
    await allow('.*');
    const { cluster } = world.cluster.node(1);
    const client = new BrokerClient(world.brokers[1]!, world.cluster, {
      user: 'u',
      uid: cluster.metadata.access.user('u')!.uid,
      tags: [],
    });
    const alarm = vi.spyOn(cluster, 'alarm', 'get').mockReturnValue('low on disk space');
    onTestFinished(() => alarm.mockRestore());
    const answers: boolean[] = [];
    client.channel.commit([foreign('t', '1', { headers: { n: 1 } })], [], ({ ok }) => answers.push(ok));
    await allow('');
    expect(answers).toEqual([]);
    alarm.mockRestore();
    world.brokers[1]!.congestionChanged();
    expect([await world.ready(queue), answers]).toEqual([0, [false]]);
  });

  it('is evaluated once for a message with many keys that match its binding', async () => {
    const { world, publisher } = await scene({ nodes: 1 });
    await publisher.receiver(sourceOf('topic://#', { selector: 'n = 1' }));
    const keys = Array.from({ length: 50 }, (_, n) => `key${n}`);
    const { selective } = world.cluster.node(1).cluster.metadata.route('/', 'amq.topic', 't', () => ({}), keys)!;
    expect([...selective!.values()].flat()).toHaveLength(1);
  });

  it('counts for that total while it is being bound, and no longer after its end', async () => {
    const selectorLimits = { bytesMax: 4096, depthMax: 8, totalBytesMax: 10 * 64 };
    const { world, connect } = await scene({ broker: { selectorLimits } });
    const client = await connect();
    const source = sourceOf(topic, { selector: 'n = 1' });
    for (let handle = 0; handle < 30; handle++)
      client.send('attach', `${handle}`, uint(handle), true, null, null, source);
    await world.run(1000);
    expect(client.frames.filter(({ kind }) => kind === 'detach')).toHaveLength(20);
    client.close();
    await world.run(1000);
    expect((await (await connect()).receiver(source)).error).toBeUndefined();
  });

  it.each(['sends', 'a transaction', 'a client that closes'])(
    'that is slow shares each turn, and keeps the order of %s',
    async (how) => {
      const { world, publisher, sender, connect } = await scene();
      const link = await subscribe(await connect(), { selector: 'n <> 3' });
      const transaction = how === 'a transaction' ? await transact(publisher) : null;
      const work = slowWork(world.cluster.clock, Subject.prototype, 'relate');
      const numbers = Array.from({ length: 30 }, (_, n) => n);
      for (const n of numbers) sender.send(numbered(n), how === 'a client that closes', transaction?.within);
      if (how === 'a client that closes') publisher.close();
      await transaction?.commit();
      await world.run(1000);
      expect(bodies(await link.drain())).toEqual(numbers.filter((n) => n !== 3).map(String));
      expect(work.mostInTurn).toBeLessThanOrEqual(4);
    },
  );
});

it('noLocal leaves out the messages of its client id, also from a later connection and a transaction', async () => {
  const { world, send, connect } = await scene();
  const first = await connect(2);
  await subscribe(first, { noLocal: true });
  first.close();
  await world.run();
  const second = await connect(3);
  const own = await second.sender(composite('target', topic));
  await own.publish('own');
  const { within, commit } = await transact(second);
  await own.publish('transacted', within);
  await commit();
  await send(1);
  expect(bodies(await (await subscribe(second, { noLocal: true })).drain())).toEqual(['1']);
});
