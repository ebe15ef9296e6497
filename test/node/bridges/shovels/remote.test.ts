// Shovels with an end at another broker.

import { describe, expect, it, vi } from 'vitest';
import { crc32 } from '../../../../cluster/index.ts';
import type { Received } from '../../../../node/amqp-wire/client.ts';
import { RemotePlace } from '../../../../node/bridges/shovels/remote-place.ts';
import { encodeProperties } from '../../../../node/message/fields.ts';
import { numbers } from '../../../support/push-world.ts';
import { directions, other, startRemote } from '../../../support/remote-world.ts';
import { fromFirst, stream } from '../../../support/shovel-world.ts';

const full = (length: number) => ({ 'x-max-length': length, 'x-overflow': 'reject-publish' });
const unique = (bodies: string[]) => [...new Set(bodies)];
const empty = { ready: 0, unsettled: 0 };

describe.each(Object.entries(directions))('%s other brokers', (_, ends) => {
  it('passes on all sizes in order, and declares the destination', async () => {
    const world = await startRemote();
    const bodies = [...numbers(1_500), '', 'x'.repeat(700_000), 'last'];
    await world.publish(bodies);
    await world.shovel({ ...ends, 'dest-queue': 'new' });
    expect(await world.bodies('new')).toEqual(bodies);
    expect(world.state('q')).toEqual(empty);
    expect(world.status()).toMatchObject({ state: 'running', delivered: bodies.length, inFlight: 0 });
    await world.remove();
    await world.run(500);
    expect(world.net.sockets.size).toBe(0);
  });

  it.each([{}, stream])('loses nothing of %o with its connections', async (source) => {
    const world = await startRemote(source);
    await world.publish(numbers(600));
    await world.shovel({ ...ends, 'src-prefetch-count': 10, ...(source === stream && fromFirst) });
    for (const count of [50, 200, 400]) {
      await world.until(() => world.state('far').ready > count);
      world.net.cut();
    }
    const bodies = await world.bodies('far');
    expect(unique(bodies)).toEqual(numbers(600));
    expect(bodies.length).toBeLessThanOrEqual(660);
  });

  it.each([{}, stream])('doubles nothing of %o by a pause', async (source) => {
    const world = await startRemote(source);
    await world.publish(numbers(900));
    await world.shovel({ ...ends, 'src-prefetch-count': 5, ...(source === stream && fromFirst) });
    await world.until(() => world.state('far').ready > 20);
    await world.store({ ...world.stored()!, paused: true });
    await world.run(1_000);
    expect(world.state('far').ready).toBeLessThan(900);
    await world.store({ ...world.stored()!, paused: false });
    expect(await world.bodies('far')).toEqual(numbers(900));
  });

  it('keeps a message without a queue, and doubles none of those behind it', async () => {
    const world = await startRemote();
    for (const key of 'ab') await world.bind('amq.topic', 'q', key);
    await world.bind('amq.direct', 'far', 'a');
    for (const [at, key] of [...'aaaabaaa'].entries()) await world.send('amq.topic', key, `${at}`);
    await world.shovel({ ...ends, 'dest-exchange': 'amq.direct' });
    await world.run(20_000);
    expect(world.status()!.reason).toMatch(/cannot route the next message.* 'b'/);
    await world.bind('amq.direct', 'far', 'b');
    await world.run(5_000);
    expect((await world.bodies('far')).sort()).toEqual(numbers(8));
    expect(world.status()!.state).toBe('running');
  });

  it('drops and counts such a message if its definition says so', async () => {
    const world = await startRemote();
    await world.publish(numbers(9));
    await world.shovel({ ...ends, 'dest-exchange': 'amq.direct', 'dest-unroutable': 'drop' });
    await world.until(() => world.depth === 0);
    expect(world.status()).toMatchObject({ dropped: 9, delivered: 0 });
  });

  it('uses up no delivery limit while its destination is full and connections end', async () => {
    const table = { 'x-queue-type': 'quorum', 'x-delivery-limit': 2 };
    const world = await startRemote(table, full(3));
    await world.publish(numbers(20));
    await world.shovel({ ...ends, 'src-queue-args': table });
    for (let round = 0; round < 6; round++) {
      await world.run(6_000);
      world.net.cut();
    }
    await world.run(12_000);
    expect(world.status()!.reason).toMatch(/is full|rejected the next message/);
    const client = world.client();
    await client.consume('far', { noAck: true });
    await world.until(() => unique(client.bodies).length === 20);
  });

  it.each([7, 'queue-length'] as const)('ends after %s', async (limit) => {
    const world = await startRemote();
    await world.publish(numbers(30));
    await world.shovel({ ...ends, 'src-delete-after': limit, 'src-prefetch-count': 4 });
    await world.until(() => world.parameter() === undefined);
    const count = limit === 7 ? 7 : 30;
    expect(await world.bodies('far')).toEqual(numbers(count));
    expect(await world.bodies('q')).toEqual(numbers(30 - count, count));
  });

  it('declares a deleted destination again', async () => {
    const world = await startRemote();
    await world.shovel(ends);
    await world.run(500);
    const client = world.client();
    await client.ask((reply) => client.channel.deleteQueue('far', false, false, reply));
    await world.publish(['a']);
    expect(await world.bodies('far')).toEqual(['a']);
  });

  it('removes the user id, routes by no CC, and counts hops', async () => {
    const world = await startRemote();
    await world.publish(['a'], { userId: 'guest', appId: 'shop', headers: { CC: ['near'], own: 1 } });
    await world.shovel(ends);
    const { properties } = await world.take('far');
    expect(properties).toEqual({ appId: 'shop', headers: expect.objectContaining({ own: 1, 'x-shovelled-hops': 1 }) });
    expect(await world.bodies('near')).toEqual(['a']);
  });

  it('stops a message that goes round', async () => {
    const world = await startRemote();
    await world.publish(['a']);
    await world.shovel({ ...ends, 'dest-queue': 'q', 'max-hops': 5 });
    await world.run(5_000);
    expect(world.status()).toMatchObject({
      delivered: 5,
      reason: expect.stringContaining('hop count between brokers has reached 5'),
    });
    expect(world.depth).toBe(1);
  });

  it('leaves a silent broker', async () => {
    const world = await startRemote();
    await world.shovel(ends);
    await world.run(500);
    world.net.isSilent = true;
    await world.publish(['a']);
    await world.until(() => world.status()!.reason === `${other} is not responding`);
    expect(world.depth).toBe(1);
    world.net.isSilent = false;
    await world.until(() => world.depth === 0);
    expect(unique(await world.bodies('far'))).toEqual(['a']);
  });
});

it('gives its messages back during an outage, and tries each URI', async () => {
  const world = await startRemote();
  world.net.down.add('a.test').add('b.test');
  await world.publish(numbers(50));
  await world.shovel({ 'dest-uri': ['amqp://a.test', 'amqp://b.test'] });
  await world.run(30_000);
  expect(world.status()).toMatchObject({ state: 'down', reason: expect.stringContaining('is gone') });
  expect(world.state('q').ready).toBeGreaterThanOrEqual(49);
  expect(world.net.dialed.length).toBeLessThan(25);
  world.net.down.delete('b.test');
  await world.run(10_000);
  expect(await world.bodies('far')).toEqual(numbers(50));
});

it.each([
  ['amqp://guest:wrong-secret@other.test', /^amqp:..other.test returned the error 403/],
  [`${other}/none`, /returned the error 530/],
  [`${other}?auth_mechanism=external`, /does not support EXTERNAL authentication/],
  ['BROKER_URI', /placeholder/],
])('tells why %s does not work', async (uri, reason) => {
  const world = await startRemote();
  await world.shovel({ 'src-uri': uri });
  await world.run(5_000);
  expect(world.status()!.reason).toMatch(reason);
});

it("writes to another client's exclusive queue", async () => {
  const world = await startRemote();
  const client = world.client();
  await client.declare('own', { exclusive: true });
  await client.consume('own');
  await world.publish(['a']);
  await world.shovel({ ...directions.to, 'dest-queue': 'own', 'dest-predeclared': true });
  await world.run(2_000);
  expect(client.bodies).toEqual(['a']);
});

it.each(['impersonator', 'administrator'])(
  "takes another broker's user ids only with a tag such as %s",
  async (tag) => {
    const world = await startRemote();
    await world.publish(['a'], { userId: 'guest' });
    await world.shovel({ ...directions.from, 'trust-user-id': true });
    expect(await world.bodies('far')).toEqual([]);
    await world.change({ kind: 'setUser', name: 'ann', tags: [tag] });
    expect((await world.take('far')).properties.userId).toBe('guest');
  },
);

it('holds a message that is too large, without another connection', async () => {
  const world = await startRemote({}, {}, { messageBytesMax: 1_000 });
  await world.publish(['a', 'x'.repeat(1_001), 'b']);
  await world.shovel(directions.from);
  expect(await world.bodies('far')).toEqual(['a']);
  expect([world.status()!.reason, world.depth, world.net.dialed.length]).toEqual([
    'the next message is too large (1001 bytes)',
    2,
    1,
  ]);
});

it.each([0, 1])(
  'unbinds its queue at another broker when it is deleted, and keeps it with %i messages',
  async (left) => {
    const world = await startRemote({}, full(1));
    await world.shovel({ ...directions.from, 'src-exchange': 'amq.topic', 'src-exchange-key': '#' });
    await world.run(500);
    await world.store({ ...world.stored()!, paused: true });
    await world.run(500);
    for (const body of numbers(1 + left)) await world.send('amq.topic', 'key', body);
    await world.store({ ...world.stored()!, paused: false });
    await world.run(500);
    await world.remove();
    expect(await world.bodies('far')).toEqual(['0']);
    expect(world.ownQueues().map((name) => world.state(name).ready)).toEqual(left === 0 ? [] : [1]);
    expect([...world.cluster.metadata.bindingsFrom('/', 'amq.topic')]).toEqual([]);
  },
);

it('a shovel between other brokers stops when its user has lost its virtual host', async () => {
  const world = await startRemote();
  await world.shovel(directions.between);
  await world.run(500);
  await world.change({ kind: 'clearPermission', user: 'ann', vhost: '/' });
  await world.run(200);
  await world.publish(['a']);
  expect(await world.bodies('far')).toEqual([]);
});

it('passes on no user id after the loss of its tag, even before the next review', async () => {
  const world = await startRemote({}, {}, { reviewMilliseconds: 5_000 });
  await world.change({ kind: 'setUser', name: 'ann', tags: ['impersonator'] });
  await world.shovel({ ...directions.from, 'trust-user-id': true });
  await world.until(() => world.status()?.state === 'running');
  await world.change({ kind: 'setUser', name: 'ann', tags: [] });
  await world.publish(['a'], { userId: 'guest' });
  expect(await world.bodies('far')).toEqual([]);
});

it('reads a stream that was declared again from its beginning', async () => {
  const long = (count: number, from = 0) => numbers(count, from).map((number) => number.padStart(5_000));
  const world = await startRemote(stream);
  await world.publish(long(5));
  await world.shovel({ ...directions.from, ...fromFirst });
  expect(await world.bodies('far')).toEqual(long(5));
  await world.store({ ...world.stored()!, paused: true });
  await world.run(500);
  const client = world.client();
  await client.ask((reply) => client.channel.deleteQueue('q', false, false, reply));
  await client.declare('q', { arguments: stream });
  await world.publish(long(2, 10));
  await world.store({ ...world.stored()!, paused: false });
  await world.until(() => world.status()!.reason === 'the source stream has no records at or after offset 4');
  await world.publish(long(6, 12));
  expect(await world.bodies('far')).toEqual(long(8, 10));
  expect(world.status()!.state).toBe('running');
});

describe('a stream that the definition does not announce', () => {
  async function whilePaused(world: Awaited<ReturnType<typeof startRemote>>, bodies: readonly string[]) {
    await world.store({ ...world.stored()!, paused: true });
    await world.run(1_000);
    await world.publish(bodies);
    await world.store({ ...world.stored()!, paused: false });
  }

  it.each([{}, { 'src-consumer-args': { 'x-stream-offset': 'next' } }])(
    'loses no record in a pause: %j',
    async (more) => {
      const world = await startRemote(stream);
      await world.publish(['earlier']);
      await world.run(2_000);
      await world.shovel({ ...directions.from, ...more });
      await world.run(2_000);
      await whilePaused(world, ['before the first record']);
      expect(await world.bodies('far')).toEqual(['before the first record']);
      await whilePaused(world, numbers(3));
      expect(await world.bodies('far')).toEqual(numbers(3));
      expect(world.status()).toMatchObject({ state: 'running', skipped: 0 });
    },
  );

  it('blocks a shovel with src-delete-after', async () => {
    const world = await startRemote(stream);
    await world.shovel({ ...directions.from, 'src-delete-after': 5 });
    await world.run(2_000);
    expect(world.status()).toMatchObject({ state: 'blocked', reason: expect.stringContaining('src-delete-after') });
  });
});

it("counts the records that the source's retention has removed", () => {
  const gaps: number[][] = [];
  const place = new RemotePlace((...gap) => gaps.push(gap));
  const read = (offset: number) => {
    const payload = encodeProperties({ headers: { 'x-stream-offset': offset } });
    return place.read({ payload, propertiesStart: 0, bodyStart: payload.length } as Received);
  };
  place.resume({ 'x-stream-offset': 'first' }, 0);
  for (const offset of [7, 8, 10, 511]) read(offset);
  place.resume({}, place.latest);
  expect([read(511), gaps]).toEqual(['known', [[500, 11]]]);
  place.resume({}, place.latest);
  read(514);
  expect(gaps.at(-1)).toEqual([2, 512]);
});

it('tells records with equal bodies apart by their properties, and knows a stored place without those', () => {
  const read = (place: RemotePlace, messageId: string) => {
    const properties = encodeProperties({ headers: { 'x-stream-offset': 4 }, messageId });
    const payload = Buffer.concat([properties, Buffer.from('tick')]);
    return place.read({ payload, propertiesStart: 0, bodyStart: properties.length } as Received);
  };
  const resume = (position: unknown, messageId: string) => {
    const place = new RemotePlace();
    place.resume({}, position as number);
    return read(place, messageId);
  };
  const [position, ofBody] = [read(new RemotePlace(), 'a'), 5 * 4_096 + (crc32('tick') % 4_096)];
  expect([resume(position, 'a'), resume(position, 'b'), resume(ofBody, 'a')]).toEqual(['known', 'foreign', 'known']);
});

describe('while the consumer of a dead connection holds messages', () => {
  it('an own queue is not deleted', async () => {
    const world = await startRemote();
    await world.shovel({ ...directions.from, 'src-exchange': 'amq.fanout' });
    await world.run(500);
    await world.client().consume(world.ownQueues()[0]!);
    for (const body of numbers(2)) await world.send('amq.fanout', '', body);
    await world.remove();
    await world.run(1_000);
    expect(world.ownQueues().map((name) => world.state(name).unsettled)).toEqual([1]);
  });

  it('queue-length does not end', async () => {
    const world = await startRemote({}, full(1));
    await world.publish(numbers(9));
    await world.shovel({ ...directions.from, 'src-delete-after': 'queue-length', 'src-prefetch-count': 1 });
    await world.run(500);
    const [dead, client] = [world.client(), world.client()];
    await dead.consume('q');
    await client.consume('far', { noAck: true });
    await world.run(25_000);
    dead.close();
    await world.until(() => world.parameter() === undefined);
    expect(client.bodies).toEqual(numbers(9));
  });
});

it('adds the count of hops to a message without headers, between its other properties', async () => {
  const world = await startRemote();
  const given = { contentType: 'text/plain', deliveryMode: 2, appId: 'shop' };
  await world.publish(['a'], given);
  await world.shovel(directions.to);
  expect((await world.take('far')).properties).toEqual({ ...given, headers: { 'x-shovelled-hops': 1 } });
});

it.each([{}, directions.from])('yields to the event loop after each slow route by headers: %j', async (direction) => {
  const world = await startRemote();
  await world.bind('amq.headers', 'far');
  for (const source of ['q', 'near']) await world.publish(numbers(10), {}, source);
  const { cluster, clock } = world.brokers[1]!;
  const [now, route] = [clock.now.bind(clock), cluster.metadata.route.bind(cluster.metadata)];
  let [routed, inTurn, mostInTurn] = [0, 0, 0];
  vi.spyOn(clock, 'now').mockImplementation(() => now() + 30 * routed);
  vi.spyOn(cluster.metadata, 'route').mockImplementation((vhost, exchange, ...rest) => {
    if (exchange === 'amq.headers') {
      routed++;
      if (inTurn++ === 0) clock.nextTurn(() => (inTurn = 0));
      mostInTurn = Math.max(mostInTurn, inTurn);
    }
    return route(vhost, exchange, ...rest);
  });
  for (const source of ['q', 'near'])
    await world.shovel({ ...direction, 'src-queue': source, 'dest-exchange': 'amq.headers' }, source);
  expect([(await world.bodies('far')).length, mostInTurn]).toEqual([20, 1]);
});
