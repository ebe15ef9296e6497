// JMS over AMQP 1.0: client ids, destinations, priorities, groups, delays and browsers.

import { describe, expect, it } from 'vitest';
import { machineVersions, since } from '../../../../../cluster/machine/versions.ts';
import { composite } from '../../../../../node/amqp-wire/amqp10-composites.ts';
import {
  entriesOf,
  entryOf,
  itemsOf,
  numberOf,
  symbol,
  type Value,
} from '../../../../../node/message/amqp10/values.ts';
import { Amqp10World, bodies, type Script } from '../../../../support/amqp10-world.ts';
import { numbered, sole, sourceOf, transact } from '../../../../support/jms-script.ts';

const range = (count: number) => Array.from({ length: count }, (_, n) => n);
const dynamic = (capability: string) => composite('target', null, null, null, null, true, null, symbol(capability));

describe('a client id', () => {
  const inUse = "amqp:invalid-field: the client id 'a' is in use: close its connection, or choose another id";

  it.each([1, 2])('is refused at node %i while a connection has it', async (node) => {
    const world = await Amqp10World.start();
    const first = await world.connect(1, sole('a'));
    const second = await world.connect(node, sole('a'));
    const properties = second.last('open')!.map(9, '');
    expect([first.error, second.error]).toEqual([undefined, inUse]);
    expect(entryOf(properties, 'amqp:connection-establishment-failed')).toBe(true);
    expect((await world.connect(node, sole('a'))).error).toBe(inUse);
    first.close();
    await world.run();
    expect((await world.connect(node, sole('a'))).error).toBeUndefined();
  });

  it('goes to one of the clients that ask at the same time', async () => {
    const world = await Amqp10World.start();
    const clients = [3, 1, 2].map((node) => world.socket(node));
    for (const client of clients) client.greet(sole('a'));
    await world.run(1000);
    expect(clients.map(({ error }) => error).sort()).toEqual([inUse, inUse, undefined]);
  });

  it('does not stay with a dead node', async () => {
    const world = await Amqp10World.start();
    await world.connect(1, sole('a'));
    world.kill(1);
    await world.run(3000);
    expect((await world.connect(2, sole('a'))).error).toBeUndefined();
  });
});

it.each([
  ['auto', 'Node1', ['node2:5672', 'node3:5672']],
  ['auto', 'localhost', []],
  ['on', 'localhost', ['node2:5672', 'node3:5672']],
  ['off', 'node1', []],
] as const)(
  'with the failover list %s, a client that calls %s is told %j',
  async (failoverList, hostname, expected) => {
    const world = await Amqp10World.start({
      amqp: { failoverList },
      doorsOf: (node) => ({ amqp: `node${node}:5672` }),
    });
    await world.run(1000);
    const properties = (await world.connect(1, sole('a', hostname))).last('open')!.map(9, '');
    const placeOf = (entry: Value) => {
      const [host, port] = ['network-host', 'port'].map((name) => entryOf(entriesOf(entry)!, name));
      return `${host}:${numberOf(port)}`;
    };
    expect((itemsOf(entryOf(properties, 'failover-server-list')) ?? []).map(placeOf)).toEqual(expected);
  },
);

describe('a destination', () => {
  it('that is a queue is declared by its first message, which keeps its place before later frames', async () => {
    const world = await Amqp10World.start();
    const client = await world.connect(2);
    const link = await client.sender(composite('target'));
    for (const n of range(6)) link.send({ body: `${n}`, to: `queue://q${n % 2}` }, true);
    client.send('close');
    await world.until(() => client.error !== undefined);
    const reader = await world.connect(3);
    const [even, odd] = [await reader.receiver('/queues/q0'), await reader.receiver('/queues/q1')];
    expect([bodies(await even.drain()), bodies(await odd.drain())]).toEqual([
      ['0', '2', '4'],
      ['1', '3', '5'],
    ]);
  });

  it('that is a queue is declared within a transaction, and again after its deletion', async () => {
    const world = await Amqp10World.start();
    const client = await world.connect();
    const link = await client.sender('queue://q');
    await client.manage('DELETE /queues/q');
    const { within, commit } = await transact(client);
    expect([await link.publish('a', within), await commit(), await world.ready('q')]).toEqual([
      'accepted',
      'accepted',
      1,
    ]);
  });

  it('that the user may not declare rejects its message, and the link goes on', async () => {
    const world = await Amqp10World.start({ nodes: 1 });
    await world.change({ kind: 'setUser', name: 'u', tags: [] });
    await world.change({ kind: 'setPermission', user: 'u', vhost: '/', configure: '^own$', write: '.*', read: '.*' });
    const link = await (await world.connect(1, { user: 'u' })).sender(composite('target'));
    expect(await link.publish({ body: 'a', to: 'queue://other' })).toMatch(/^amqp:unauthorized-access/);
    expect(await link.publish({ body: 'a', to: 'queue://own' })).toBe('accepted');
    expect([await world.ready('other'), await world.ready('own')]).toEqual([null, 1]);
  });

  it('gets groups only from a user who may publish to it', async () => {
    const world = await Amqp10World.start({ nodes: 1 });
    await (await world.connect()).fill('q', []);
    await world.change({ kind: 'setUser', name: 'u', tags: [] });
    const { metadata } = world.cluster.node(1).cluster;
    for (const write of ['', '.*']) {
      await world.change({ kind: 'setPermission', user: 'u', vhost: '/', configure: '', write, read: '' });
      const link = await (await world.connect(1, { user: 'u' })).sender(composite('target'));
      await link.publish({ body: 'a', to: 'queue://q', group_id: 'g' });
      expect('x-message-groups' in metadata.ownArguments(metadata.queue('/', 'q')!.uid)!).toBe(write !== '');
    }
  });

  it('that is a topic takes a message without a subscriber; a temporary one reaches its own', async () => {
    const client = await (await Amqp10World.start({ nodes: 1 })).connect();
    const temporary = (await client.sender(dynamic('temporary-topic'))).terminus.text(0, '')!;
    const link = await client.sender(temporary);
    expect(await link.publish('unheard')).toBe('accepted');
    const subscriber = await client.receiver(temporary);
    await link.publish('heard');
    expect(bodies(await subscriber.drain())).toEqual(['heard']);
  });

  it('that is a temporary queue drops a reply once it is gone, and fails no commit', async () => {
    const world = await Amqp10World.start({ nodes: 1 });
    const [requester, worker] = [await world.connect(1, sole('requester')), await world.connect(1, sole('worker'))];
    const address = (await requester.sender(dynamic('temporary-queue'))).terminus.text(0, '')!;
    const [early, { within, commit }] = [await worker.sender(address), await transact(worker)];
    await early.publish('held', within);
    requester.close();
    await world.run();
    const late = await worker.sender(address);
    expect([await commit(), await early.publish('a'), await late.publish('b')]).toEqual(Array(3).fill('accepted'));
    expect([early.error, late.error, (await (await world.connect()).sender(address)).error]).toEqual([
      undefined,
      undefined,
      expect.stringMatching(/^amqp:not-found/),
    ]);
  });

  it('without a prefix is a queue or a topic by the annotation of its message', async () => {
    const world = await Amqp10World.start({ nodes: 1 });
    const client = await world.connect(1, sole('a'));
    const [subscriber, link] = [await client.receiver('topic://t'), await client.sender(composite('target'))];
    for (const kind of [0, 1])
      await link.publish({ body: `${kind}`, to: 't', message_annotations: { 'x-opt-jms-dest': kind } });
    expect([bodies(await (await client.receiver('/queues/t')).drain()), bodies(await subscriber.drain())]).toEqual([
      ['0'],
      ['1'],
    ]);
  });

  it('that is a bound virtual topic takes only the right to read', async () => {
    const world = await Amqp10World.start({ nodes: 1 });
    const address = 'queue://Consumer.a.VirtualTopic.t';
    await (await world.connect()).receiver(address);
    await world.change({ kind: 'setUser', name: 'u', tags: [] });
    await world.change({ kind: 'setPermission', user: 'u', vhost: '/', configure: '', write: '', read: '^Consumer' });
    expect((await (await world.connect(1, { user: 'u' })).receiver(address)).error).toBeUndefined();
  });

  it("has ActiveMQ's wildcard and virtual topics", async () => {
    const client = await (await Amqp10World.start({ nodes: 1 })).connect();
    const links = [
      await client.receiver('topic://VirtualTopic.>'),
      await client.receiver('queue://Consumer.a.VirtualTopic.t.u'),
    ];
    await (await client.sender('topic://VirtualTopic.t.u')).publish('a');
    for (const link of links) expect(bodies(await link.drain())).toEqual(['a']);
  });

  it.each([
    ['queue://q?consumer.exclusive=true', 'has options'],
    ['queue://a,b', 'lists several destinations'],
    ['queue://a::b', 'fully qualified queue name'],
    ['queue://a.>', 'contains a wildcard'],
    ['a::b', 'fully qualified queue name'],
    ['/queue/a,b', 'lists several destinations'],
    ['temp-queue://a', 'attach a dynamic link'],
    ['activemq.management', 'management messages'],
    ['topic://ActiveMQ.Advisory.Connection', 'advisory messages'],
  ])('%s is refused: %s', async (address, problem) => {
    const client = await (await Amqp10World.start({ nodes: 1 })).connect();
    for (const link of [await client.receiver(address), await client.sender(address)])
      expect(link.error).toContain(problem);
  });

  it('waits for the upgrade', async () => {
    const [shard, metadata] = [machineVersions.shard, machineVersions.metadata].map((all) =>
      all.slice(0, since.jms - 1),
    );
    const world = await Amqp10World.start({ nodes: 1, versions: { shard, metadata } as never });
    await world.run(2000);
    const client = await world.connect();
    const errors = [
      (await client.sender('queue://q')).error,
      (await client.receiver(sourceOf('/topic/t', { selector: 'n = 1' }))).error,
      (await client.manage('PUT /exchanges/x', { type: 'x-jms-topic' }))[1],
    ];
    for (const error of errors) expect(error).toMatch(/is available once every node runs this release/);
  });
});

describe('a queue of JMS', () => {
  async function filled(messages: readonly object[]) {
    const world = await Amqp10World.start();
    const client = await world.connect();
    const link = await client.sender('queue://q');
    for (const message of messages) await link.publish(message);
    return { world, client, link };
  }

  it('delivers by priority, where a group has the usual one and keeps its order', async () => {
    const priorities = [
      { priority: 1 },
      { priority: 0, group_id: 'g' },
      {},
      { priority: 9, group_id: 'g' },
      { priority: 9 },
      { priority: 5 },
    ];
    const { client } = await filled(priorities.map((more, n) => numbered(n, more)));
    expect(bodies(await (await client.receiver('queue://q')).drain())).toEqual(['4', '5', '1', '2', '3', '0']);
  });

  it.each([
    ['end', [1, undefined]],
    ['close', [1, undefined]],
    ['a crash', [2, 1]],
  ] as const)('counts the failures of a seen and a prefetched message after %s: %j', async (how, counts) => {
    const { world, client } = await filled([numbered(0), numbered(1)]);
    const worker = await world.connect(2, sole('worker'));
    const link = (await worker.receiver('queue://q')).give(10);
    await world.run();
    worker.settle(link.deliveries[0]!.id, composite('modified', true));
    await world.run();
    if (how === 'a crash') worker.close();
    else worker.send(how);
    await world.run();
    expect((await (await client.receiver('queue://q')).drain()).map((one) => one.delivery_count)).toEqual(counts);
  });

  it('moves a message that a client gives up to a default dead-letter queue, and keeps it there', async () => {
    const { world, client } = await filled([numbered(0), numbered(1)]);
    const giveUpFirst = async (address: string) => {
      const link = await client.receiver(address);
      const deliveries = await link.drain();
      client.settle(deliveries[0]!.id, composite('modified', true, true));
      await link.detach();
      await world.run(2_000);
      return bodies(deliveries);
    };
    const [first, second] = await giveUpFirst('queue://q');
    expect(bodies(await (await client.receiver('queue://q')).drain())).toEqual([second]);
    expect(await giveUpFirst('queue://q.DLQ')).toEqual([first]);
    expect(bodies(await (await client.receiver('queue://q.DLQ')).drain())).toEqual([first]);
  });

  it('gives a message that is undeliverable on one link to another link, after a delay', async () => {
    const { world, client } = await filled([numbered(0)]);
    const [older, newer] = [await client.receiver('queue://q'), await client.receiver('queue://q')];
    const declined = await older.drain();
    client.settle(declined[0]!.id, composite('modified', false, true));
    expect(await newer.drain()).toEqual([]);
    await world.run(1_500);
    expect(bodies(await newer.drain())).toEqual(bodies(declined));
  });

  it('gives a group to one consumer at a time', async () => {
    const { world, client } = await filled(['a', 'a', 'b'].map((group_id, n) => numbered(n, { group_id })));
    expect(bodies(await (await client.receiver('queue://q')).drain(1))).toEqual(['0']);
    expect(bodies(await (await (await world.connect(2)).receiver('queue://q')).drain())).toEqual(['2']);
  });

  it.each([{}, { 'x-queue-type': 'classic' }, { 'x-queue-type': 'quorum' }])(
    'can be declared again with %j',
    async (table) => {
      const { world } = await filled([numbered(0)]);
      expect(await world.other(2).declare('q', { arguments: table })).toMatchObject({ messages: 1 });
    },
  );

  it.each(['x-opt-delivery-time', 'x-opt-delivery-delay'])('delays a message by %s', async (name) => {
    const { world, link } = await filled([]);
    const value = 5000 + (name.endsWith('time') ? world.cluster.clock.wall() : 0);
    await link.publish({ body: 'a', message_annotations: { [name]: value } });
    await world.run(4500);
    expect(await world.ready('q')).toBe(0);
    await world.run(1000);
    expect(await world.ready('q')).toBe(1);
  });

  it('counts delay and time to live from the send, also in a transaction', async () => {
    const { world } = await filled([]);
    const client = await world.connect(2, sole('a'));
    const [link, { within, commit }] = [await client.sender('queue://q'), await transact(client)];
    const delayed = (n: number, delay: number) =>
      numbered(n, { message_annotations: { 'x-opt-delivery-time': world.cluster.clock.wall() + delay } });
    await link.publish(delayed(0, 3000), within);
    await link.publish(numbered(1, { ttl: 1000 }), within);
    await world.run(2000);
    await link.publish(delayed(2, 2000), within);
    await commit();
    await world.run(1200);
    const consumer = await client.receiver('queue://q');
    expect(bodies(await consumer.drain())).toEqual(['0']);
    await world.run(1000);
    expect(bodies(await consumer.drain())).toEqual(['2']);
  });

  it('keeps the order of equal delays, however long each message was on its way', async () => {
    const { world, client, link } = await filled([]);
    for (const [n, age] of [0, 20, 40].entries()) {
      const created = world.cluster.clock.wall() - age;
      link.send(
        numbered(n, {
          creation_time: new Date(created),
          message_annotations: { 'x-opt-delivery-time': created + 1000 },
        }),
      );
    }
    await world.run(2000);
    expect(bodies(await (await client.receiver('queue://q')).drain())).toEqual(['0', '1', '2']);
  });

  it("delays a message by Artemis's property", async () => {
    const { world, link } = await filled([]);
    await link.publish({
      body: 'a',
      application_properties: { _AMQ_SCHED_DELIVERY: world.cluster.clock.wall() + 1000 },
    });
    expect(await world.ready('q')).toBe(0);
    await world.run(1500);
    expect(await world.ready('q')).toBe(1);
  });

  it.each(['s', 's'.repeat(300)])(
    'gives its dead letter no expiry time, at which a client would drop it: %#',
    async (subject) => {
      const { world, client } = await filled([]);
      const fields = { subject, group_id: 'g', application_properties: { n: 1 } };
      const expiring = { body: 'a', ttl: 10, absolute_expiry_time: new Date(5), ...fields };
      await client.fill('first', [expiring], { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'q' });
      await world.run(1000);
      const [letter] = await (await client.receiver('queue://q')).drain();
      expect([letter!.absolute_expiry_time ?? null, letter]).toMatchObject([null, { body: 'a', ...fields }]);
    },
  );

  it('ignores noLocal, and says so', async () => {
    const { client } = await filled([numbered(0)]);
    const link = await client.receiver(sourceOf('queue://q', { noLocal: true }));
    expect([link.terminus.map(7, ''), bodies(await link.drain())]).toEqual([[], ['0']]);
  });

  it('counts the time to live of a delayed message from its send', async () => {
    const { world, link } = await filled([]);
    await link.publish({
      body: 'a',
      ttl: 3000,
      message_annotations: { 'x-opt-delivery-time': world.cluster.clock.wall() + 2000 },
    });
    await world.run(2400);
    expect(await world.ready('q')).toBe(1);
    await world.run(1500);
    expect(await world.ready('q')).toBe(0);
  });

  it.each([
    [{ message_annotations: { 'x-opt-delivery-time': 'soon' } }, /x-opt-delivery-time must be a number/],
    [{ message_annotations: { 'x-opt-delivery-delay': 1e12 } }, /more than one year/],
    [
      { application_properties: { AMQ_SCHEDULED_DELAY: 1 } },
      /ActiveMQ scheduler property AMQ_SCHEDULED_DELAY is not supported/,
    ],
    [{ application_properties: { AMQ_SCHEDULED_DELAY: 1, scheduledJobId: 'done' } }, /^accepted/],
  ])('answers the delay %j with %s', async (more, outcome) => {
    const { link } = await filled([]);
    expect(await link.publish({ body: 'a', ...more })).toMatch(outcome);
  });
});

describe('a browser', () => {
  async function scene(count: number, table = {}) {
    const world = await Amqp10World.start();
    const publisher = await world.connect(1);
    await publisher.fill(
      'q',
      range(count).map((n) => numbered(n)),
      table,
    );
    const client = await world.connect(2);
    const browse = (selector?: string, by: Script = client) =>
      by.receiver(sourceOf('queue://q', { browses: true, ...(selector && { selector }) }), { isSettled: true });
    return { world, publisher, client, browse };
  }

  it('gets each ready message once, by its credit, and changes nothing', async () => {
    const { client, browse } = await scene(2500);
    const link = await browse();
    const got = [...(await link.drain(1)), ...(await link.drain(1200)), ...(await link.drain(5000))];
    const all = range(2500).map(String);
    expect([bodies(got), await link.drain()]).toEqual([all, []]);
    const consumed = await (await client.receiver('q')).drain(5000);
    expect([bodies(consumed), consumed.some(({ first_acquirer: isFirst }) => !isFirst)]).toEqual([all, false]);
  });

  it('finds the one match behind several pages before its drain ends', async () => {
    const { browse } = await scene(2500);
    expect(bodies(await (await browse('n = 2499')).drain())).toEqual(['2499']);
  });

  it('passes over a message that has expired behind a live one', async () => {
    const { world, publisher, browse } = await scene(1);
    const expiring = (ttl: number) =>
      numbered(ttl, { ttl, absolute_expiry_time: new Date(world.cluster.clock.wall() + ttl) });
    await publisher.fill('q', [expiring(100), expiring(9000)]);
    await world.run(1000);
    expect(bodies(await (await browse()).drain())).toEqual(['0', '9000']);
  });

  it('counts as more links by the searches of its selector', async () => {
    const world = await Amqp10World.start({ nodes: 1, amqp: { linksMax: 20 } });
    const client = await world.connect();
    const source = sourceOf('queue://q', { browses: true, selector: Array(32).fill("a LIKE '%b%'").join(' OR ') });
    const [first, second] = [await client.receiver(source), await client.receiver(source)];
    await first.detach();
    expect([first.error, second.error, (await client.receiver(source)).error]).toEqual([
      '',
      expect.stringContaining('amqp.links.max'),
      undefined,
    ]);
  });

  it('pauses while its socket is full', async () => {
    const { world, publisher, client, browse } = await scene(0);
    await publisher.fill(
      'q',
      range(40).map(() => 'x'.repeat(90_000)),
    );
    const link = await browse();
    client.stopReading();
    link.give(100);
    await world.run(1000);
    expect(client.socket.bufferedBytes).toBeLessThan(1_500_000);
    client.readAgain();
    await world.until(() => link.deliveries.length === 40);
  });

  it('neither counts as a consumer nor ends an auto-delete queue', async () => {
    const { world, client } = await scene(0);
    await client.manage('PUT /queues/passing', { auto_delete: true });
    const link = await client.receiver(sourceOf('passing', { browses: true }));
    expect(await world.other().state('passing')).toMatchObject({ consumers: 0 });
    await link.detach();
    expect(await world.ready('passing')).toBe(0);
  });

  it('ends when its queue is deleted, or its right is withdrawn', async () => {
    const { world, publisher, browse } = await scene(3);
    const allow = (read: string) =>
      world.change({ kind: 'setPermission', user: 'u', vhost: '/', configure: '', write: '', read });
    await world.change({ kind: 'setUser', name: 'u', tags: [] });
    await allow('q');
    const [own, others] = [await browse(), await browse(undefined, await world.connect(3, { user: 'u' }))];
    await allow('');
    await world.run();
    expect([await others.give(5).heard(), others.error]).toEqual([
      [],
      expect.stringMatching(/^amqp:unauthorized-access/),
    ]);
    await publisher.manage('DELETE /queues/q');
    expect([await own.give(5).heard(), own.error]).toEqual([[], expect.stringMatching(/^amqp:resource-deleted/)]);
  });
});
