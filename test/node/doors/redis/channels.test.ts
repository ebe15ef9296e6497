// Publish and subscribe: across nodes, beside lists and other protocols, with rights and limits, and with clients and nodes that are slow.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createPattern, defaultLimits, type Pattern } from '../../../../cluster/index.ts';
import { Rights } from '../../../../node/broker/rights.ts';
import { foreign } from '../../../support/door-world.ts';
import { MqttWorld } from '../../../support/mqtt-world.ts';
import { type RedisScript, RedisWorld, redisIn } from '../../../support/redis-world.ts';

const mib = 1024 * 1024;
const error = (text: string) => expect.stringMatching(`^-${text}`);
const numbers = (count: number) => Array.from({ length: count }, (_, at) => `${at}`);

async function subscriber(world: RedisWorld, node: number, ...commands: string[]): Promise<RedisScript> {
  const client = world.connect(node);
  expect(await client.all(...commands)).not.toContainEqual(error(''));
  return client;
}

/** The bodies that have come after a moment. */
async function heard(world: RedisWorld, client: RedisScript) {
  await world.run();
  return client.replies.splice(0).map((reply) => (Array.isArray(reply) ? reply.at(-1) : reply));
}

async function bind(world: RedisWorld, name: string, terms = {}) {
  const other = world.other();
  await other.declare(name, { arguments: terms });
  const binding = {
    source: 'amq.topic',
    destination: { kind: 'queue', name },
    routingKey: name,
    arguments: {},
  } as const;
  await other.ask((reply) => other.channel.bind(binding, reply));
}

describe('a message', () => {
  it('reaches names and patterns on all nodes in order, and shard channels apart', async () => {
    const world = await RedisWorld.start();
    const both = await subscriber(world, 2, 'PSUBSCRIBE a.*', 'SUBSCRIBE a.b');
    const literal = await subscriber(world, 3, 'SUBSCRIBE a.*', 'SUBSCRIBE #', 'SSUBSCRIBE a.b');
    const publishes = ['PUBLISH a.b 1', 'SPUBLISH a.b 2', 'PUBLISH a.b.c 3', 'PUBLISH a.* 4', 'PUBLISH b 5'];
    expect(await world.connect(1).all(...publishes)).toEqual([2, 1, 1, 2, 0]);
    await world.run();
    expect(both.replies).toEqual([
      ['message', 'a.b', '1'],
      ['pmessage', 'a.*', 'a.b', '1'],
      ['pmessage', 'a.*', 'a.b.c', '3'],
      ['pmessage', 'a.*', 'a.*', '4'],
    ]);
    expect(literal.replies).toEqual([
      ['smessage', 'a.b', '2'],
      ['message', 'a.*', '4'],
    ]);
  });

  it('from before a subscription does not come, and one from after it does', async () => {
    const world = await RedisWorld.start();
    await subscriber(world, 2, 'SUBSCRIBE other');
    const [publisher, client] = [world.connect(1), world.connect(2)];
    await publisher.ask('PUBLISH c early');
    client.send('HELLO 3', 'PUBLISH c own', 'SUBSCRIBE c', 'PUBLISH c late');
    expect((await heard(world, client)).slice(1).sort()).toEqual([0, 1, 1, 'late']);
  });

  it.each([1, 2])(
    'reaches a subscription that is not confirmed yet, also the first of its process: from node %i',
    async (node) => {
      const world = await RedisWorld.start();
      const publisher = await subscriber(world, node, 'PING');
      for (const body of ['first', 'second']) {
        const client = (await subscriber(world, 2, 'PING')).send('SUBSCRIBE c');
        await world.run(node === 1 ? 2 : 0);
        publisher.send(`PUBLISH c ${body}`);
        expect(await heard(world, client)).toEqual([1, body]);
      }
    },
  );

  it('is not overtaken after its reply, through any node', async () => {
    const world = await RedisWorld.start();
    const listener = await subscriber(world, 3, 'SUBSCRIBE c');
    const publishers = [1, 3, 2].map((node) => world.connect(node));
    for (const body of numbers(30)) await publishers[Number(body) % 3]!.ask(`PUBLISH c ${body}`);
    await publishers[0]!.ask('PUBLISH c last');
    expect(await heard(world, listener.send('UNSUBSCRIBE'))).toEqual([...numbers(30), 'last', 0]);
  });

  it('knows no databases', async () => {
    const world = await RedisWorld.start({ nodes: 1 });
    await world.change({ kind: 'setVhost', name: '1' });
    const before = await subscriber(world, 1, 'HELLO 3', 'SUBSCRIBE c', 'SELECT 1', 'LPUSH k x');
    const after = await subscriber(world, 1, 'SELECT 1', 'SUBSCRIBE c');
    const publisher = world.connect();
    expect(await publisher.all('SELECT 1', 'PUBLISH c a', 'SELECT 0', 'PUBLISH c b', 'LLEN k')).toEqual([
      '+OK',
      2,
      '+OK',
      2,
      0,
    ]);
    for (const client of [before, after]) expect(await heard(world, client)).toEqual(['a', 'b']);
    await world.change({ kind: 'setVhostLimit', vhost: '/', name: 'max-connections', value: 3 });
    expect(await before.all('SELECT 0', 'LLEN k', 'SELECT 1', 'LLEN k')).toEqual(['+OK', 0, '+OK', 1]);
    for (const client of [before, after, publisher]) client.close();
    await world.change({ kind: 'setVhostLimit', vhost: '/', name: 'max-connections', value: 1 });
    expect(await world.connect().ask('PUBLISH c x')).toBe(0);
  });

  it('goes to and comes from clients of MQTT', async () => {
    const world = await MqttWorld.start();
    const [device, client] = [await world.connect(1), await redisIn(world, 2)];
    await device.subscribe('home/#', 1);
    await device.subscribe('home/+', 1);
    expect((await client.all('HELLO 3', 'PUBLISH home.door open', 'PSUBSCRIBE garden*'))[1]).toBe(1);
    expect(await device.heard()).toEqual(['home/door open q1']);
    device.publish('garden/rain', 'yes');
    expect(await client.take()).toEqual([['pmessage', 'garden*', 'garden.rain', 'yes']]);
  });

  it('is in the bound queues when its publisher has the reply', async () => {
    const world = await RedisWorld.start();
    await bind(world, 'kept', { 'x-max-length': 1, 'x-overflow': 'reject-publish' });
    const [client, listener] = [world.connect(2), await subscriber(world, 2, 'SUBSCRIBE kept')];
    expect(await client.all('PUBLISH kept a', 'PUBLISH kept b', 'PUBLISH none c')).toEqual([
      2,
      error('OOM .* full'),
      0,
    ]);
    expect(await heard(world, listener)).toEqual(['a', 'b']);
    expect(await client.ask('LRANGE kept 0 -1')).toEqual(['a']);
    for (const node of [1, 3]) world.kill(node);
    expect(await client.all('PUBLISH kept d', 'PUBLISH kept e')).toEqual([error('LOADING'), error('LOADING')]);
  });

  it.each([
    [3, 100],
    [5, 100],
    [5, 20_000],
  ])('is not answered as sent by a minority of %i nodes, after %i ms', async (nodes, broadcastMilliseconds) => {
    const world = await RedisWorld.start({ nodes, broker: { broadcastMilliseconds } });
    await subscriber(world, nodes, 'SUBSCRIBE c');
    const [first, second] = [await subscriber(world, 1, 'PUBLISH c before'), await subscriber(world, 1, 'PING')];
    for (let one = 1; one < nodes / 2; one++)
      for (let other = nodes; other > nodes / 2; other--)
        world.cluster.network.partition(`n${one}`, `n${other}`, 'drop');
    first.send('PUBLISH c lost');
    await world.run(200);
    expect([await second.ask('PUBLISH c lost'), ...(await first.take())]).toEqual([error('LOADING'), error('LOADING')]);
  });

  it('is answered beside a node that stands still, although the way to the third one breaks once', async () => {
    const world = await RedisWorld.start();
    await subscriber(world, 3, 'SUBSCRIBE c');
    const client = await subscriber(world, 1, 'PING');
    world.cluster.pause(3);
    await client.ask('PUBLISH c first');
    await world.run(500);
    world.cluster.network.reset('n1', 'n2');
    for (const body of numbers(5)) expect(await client.ask(`PUBLISH c ${body}`)).toBe(0);
  });

  it('is published although its client has hung up', async () => {
    const world = await RedisWorld.start({ nodes: 1 });
    const listener = await subscriber(world, 1, 'SUBSCRIBE c');
    world
      .connect()
      .send('LPUSH k x', ...numbers(3_000).map((n) => `PUBLISH c ${n}`))
      .close();
    await world.run(1_000);
    expect(await heard(world, listener)).toEqual(numbers(3_000));
  });

  it('that is large is not overtaken after its reply', async () => {
    const world = await RedisWorld.start();
    const [early, late] = [await subscriber(world, 2, 'SUBSCRIBE c'), world.connect(2)];
    await world.connect(1).all(['PUBLISH', 'c', 'x'.repeat(4 * mib)], 'RESET', 'PUBLISH c small');
    await late.ask('SUBSCRIBE c');
    expect((await heard(world, early)).map((body) => `${body}`.length)).toEqual([4 * mib, 5]);
    expect(await heard(world, late)).toEqual([]);
  });

  it('takes none of the channels that max-channels counts', async () => {
    const world = await RedisWorld.start({ nodes: 1 });
    await world.change({ kind: 'setUser', name: 'guest', tags: [] });
    await world.change({ kind: 'setUserLimit', user: 'guest', name: 'max-channels', value: 0 });
    expect(await world.connect().all('PUBLISH c a', 'PUBLISH c b', 'PING')).toEqual([0, 0, '+PONG']);
  });

  it('waits for a rate limit, which holds no subscriber', async () => {
    const world = await RedisWorld.start({ nodes: 1 });
    await world.change({ kind: 'setVhostLimit', vhost: '/', name: 'max-messages-per-second', value: 10 });
    const client = world.connect().send(...numbers(40).map((n) => `PUBLISH c ${n}`));
    await world.run(1_000);
    expect(client.replies.length).toBeLessThan(25);
    const other = world.connect().send('PUBSUB NUMPAT', 'SUBSCRIBE other');
    await world.run(20);
    expect(other.replies).toEqual([0, ['subscribe', 'other', 1]]);
    expect(await client.take(40)).toEqual(Array(40).fill(0));
  });

  it('is refused during a disk alarm, and pops go on', async () => {
    const limits = { disk: { freeBytesMin: 4 * mib, reserveBytes: mib, checkMilliseconds: 100 } };
    const world = await RedisWorld.start({ nodes: 1, limits });
    const [client, listener] = [world.connect(), await subscriber(world, 1, 'SUBSCRIBE c')];
    await client.ask('LPUSH k x');
    const { disk } = world.cluster.node(1);
    disk.put('filler', Buffer.alloc(40 * mib));
    disk.capacity = disk.usedBytes() + 2 * mib;
    await world.until(() => world.cluster.node(1).cluster.alarm !== null);
    expect(await client.all('PUBLISH c a', 'RPOP k')).toEqual([error('OOM'), 'x']);
    expect(await heard(world, listener)).toEqual([]);
  });
});

describe('beside lists', () => {
  it('a message leaves after the push before it is stored, and replies keep their order', async () => {
    const world = await RedisWorld.start();
    const listener = await subscriber(world, 2, 'SUBSCRIBE a', 'SUBSCRIBE b');
    const client = world
      .connect(1)
      .send('RPUSH k x', 'PUBLISH a 1', 'RPUSH k y', 'LRANGE k 0 -1', 'PUBLISH b 2', 'PING');
    await listener.take();
    expect(await world.connect(3).ask('LINDEX k 0')).toBe('x');
    expect(await client.take(6)).toEqual([1, 1, 2, ['x', 'y'], 1, '+PONG']);
    expect(await client.all('LPUSH amq.a x', 'PUBLISH c 1', 'LPUSH amq.b x', 'PUBLISH d 1', 'LPUSH amq.c x')).toEqual([
      error('ERR.*amq.a'),
      0,
      error('ERR.*amq.b'),
      0,
      error('ERR.*amq.c'),
    ]);
  });

  it('a transaction publishes only if it is carried out', async () => {
    const world = await RedisWorld.start();
    const [client, listener] = [world.connect(1), await subscriber(world, 2, 'SUBSCRIBE c')];
    const transaction = (body: string) => ['MULTI', `PUBLISH c ${body}`, 'LPUSH k x', `PUBLISH c ${body}`, 'EXEC'];
    await client.ask('WATCH k');
    await world.connect(3).ask('LPUSH k other');
    expect(await client.ask(...transaction('watched'))).toBe(null);
    expect(await client.ask('MULTI', 'PUBLISH c refused', 'SUBSCRIBE c', 'EXEC')).toEqual(error('EXECABORT'));
    expect(await client.ask(...transaction('done'))).toEqual([1, 2, 1]);
    expect(await heard(world, listener)).toEqual(['done', 'done']);
  });

  it('a message in RESP3 comes during a wait, and never within a reply', async () => {
    const world = await RedisWorld.start({ settings: { 'redis.write.buffer.bytes': 16_384 } });
    const [client, publisher] = [await subscriber(world, 2, 'HELLO 3', 'SUBSCRIBE c'), world.connect(1)];
    client.send('BLPOP k 0');
    await publisher.ask('PUBLISH c waiting');
    expect(await heard(world, client)).toEqual(['waiting']);
    const values = numbers(100).map((n) => n.padEnd(1_000));
    await publisher.ask(['RPUSH', 'k', 'first', ...values]);
    await client.take();
    client.stopReading();
    client.send('MULTI', 'LRANGE k 0 -1', 'PUBLISH c own', 'LLEN k', 'EXEC', 'UNSUBSCRIBE');
    await world.run();
    await publisher.ask('PUBLISH c within');
    await world.run();
    client.readAgain();
    await world.run();
    expect(client.replies.slice(4, 6)).toEqual([
      [values, 1, 100],
      ['message', 'c', 'within'],
    ]);
    expect(client.replies.at(-1)).toEqual(['unsubscribe', 'c', 0]);
  });
});

describe('a subscriber', () => {
  it('in RESP2 may only subscribe and ping, also within a pipeline', async () => {
    const world = await RedisWorld.start({ nodes: 1 });
    const commands = [
      'SUBSCRIBE a a',
      'LPUSH k x',
      'PING',
      'UNSUBSCRIBE',
      'LLEN k',
      'SSUBSCRIBE a',
      'RESET',
      'PUBLISH a x',
    ];
    expect(
      await world
        .connect()
        .send(...commands)
        .take(9),
    ).toEqual([
      ['subscribe', 'a', 1],
      ['subscribe', 'a', 1],
      error("ERR Can't execute 'lpush'"),
      ['pong', ''],
      ['unsubscribe', 'a', 0],
      0,
      ['ssubscribe', 'a', 1],
      '+RESET',
      0,
    ]);
  });

  it.each(['a*bc', 'a*b*c', '*b?', 'a*[b]c*', 'ab*bc', '*c*c'])(
    'to %s gets what the same expression matches',
    async (glob) => {
      const world = await RedisWorld.start({ nodes: 1 });
      await subscriber(world, 1, `PSUBSCRIBE ${glob}`);
      const names = ['abc', 'abbc', 'ac', 'abcbc', 'abcc', 'bc', 'abcd', 'c'];
      const expression = new RegExp(`^${glob.replaceAll('*', '.*').replaceAll('?', '.')}$`);
      const counts = await world.connect().all(...names.map((name) => `PUBLISH ${name} x`));
      expect(counts).toEqual(names.map((name) => Number(expression.test(name))));
    },
  );

  it('makes a pipeline of changes without waiting for other nodes', async () => {
    const world = await RedisWorld.start();
    const client = await subscriber(world, 1, 'SUBSCRIBE first');
    const began = world.cluster.clock.now();
    const replies = await client.all(...numbers(500).flatMap((n) => [`SUBSCRIBE ${n}`, `UNSUBSCRIBE ${n}`]));
    expect(replies.at(-1)).toEqual(['unsubscribe', '499', 1]);
    expect(world.cluster.clock.now() - began).toBeLessThan(50);
  });

  it.each([1_000, 20_000])('that reads too slowly is disconnected, without a gap before: %i bytes', async (bytes) => {
    const settings = { 'redis.subscriber.bytes.max': 100_000, 'redis.write.buffer.bytes': 16_384 };
    const world = await RedisWorld.start({ nodes: 1, settings });
    const [slow, quick] = [await subscriber(world, 1, 'SUBSCRIBE c'), await subscriber(world, 1, 'SUBSCRIBE c')];
    const [publisher, bodies] = [world.connect(), numbers(200_000 / bytes).map((n) => n.padEnd(bytes))];
    slow.stopReading();
    for (const body of bodies) await publisher.ask(['PUBLISH', 'c', body]);
    expect(await heard(world, quick)).toEqual(bodies);
    expect(slow.isClosed).toBe(true);
    slow.readAgain();
    const got = await heard(world, slow);
    expect(got).toEqual([...bodies.slice(0, got.length - 1), error('OOM .*redis.subscriber.bytes.max')]);
  });

  it.each([
    [20, false],
    [50, true],
  ])('that pauses for minutes with %i messages is disconnected: %s', async (count, isClosed) => {
    const settings = { 'redis.subscriber.bytes.max': 100_000, 'redis.write.buffer.bytes': 16_384 };
    const world = await RedisWorld.start({ nodes: 1, settings });
    const client = await subscriber(world, 1, 'SUBSCRIBE c');
    client.stopReading();
    await world.connect().all(...Array(count).fill(['PUBLISH', 'c', 'x'.repeat(1_000)]));
    await world.run(70_000);
    expect(client.isClosed).toBe(isClosed);
  });

  it('that has missed messages, because its node stood still, is disconnected', async () => {
    const pipe = { ...defaultLimits.pipe, windowBytes: 65_536, batchBytesMax: 32_768 };
    const world = await RedisWorld.start({ limits: { pipe } });
    const [missing, whole] = [await subscriber(world, 3, 'SUBSCRIBE c'), await subscriber(world, 2, 'SUBSCRIBE c')];
    const publisher = world.connect(1);
    world.cluster.pause(3);
    await publisher.all(...Array(30).fill(['PUBLISH', 'c', 'x'.repeat(10_000)]));
    world.cluster.resume(3);
    await world.until(() => missing.isClosed);
    expect(missing.replies.length).toBeLessThan(30);
    expect(await heard(world, whole)).toHaveLength(30);
    const again = await subscriber(world, 3, 'SUBSCRIBE c');
    await world.run(2_000);
    expect([await publisher.ask('PUBLISH c on'), await heard(world, again)]).toEqual([2, ['on']]);
  });

  it.each(['dead letters', 'delayed messages'])('that has missed %s is disconnected', async (kind) => {
    const pipe = { ...defaultLimits.pipe, windowBytes: 65_536, batchBytesMax: 32_768 };
    const world = await RedisWorld.start({ limits: { pipe } });
    const other = world.other();
    const dying = { 'x-message-ttl': 2_000, 'x-dead-letter-exchange': 'amq.topic' };
    await other.declare('c', { arguments: dying });
    const later = {
      name: 'later',
      type: 'x-delayed-message',
      durable: true,
      autoDelete: false,
      internal: false,
    } as const;
    await other.ask((reply) =>
      other.channel.declareExchange({ ...later, arguments: { 'x-delayed-type': 'fanout' } }, reply),
    );
    const destination = { kind: 'exchange', name: 'amq.topic' } as const;
    await other.ask((reply) =>
      other.channel.bind({ source: 'later', destination, routingKey: '', arguments: {} }, reply),
    );
    const [missing, whole] = [await subscriber(world, 3, 'SUBSCRIBE c'), await subscriber(world, 2, 'SUBSCRIBE c')];
    for (let left = 30; left > 0; left--) {
      const body = 'x'.repeat(10_000);
      if (kind === 'dead letters') other.publish('c', body);
      else other.channel.publish(foreign('c', body, { headers: { 'x-delay': 2_000 } }, 'later'), 0);
      await world.run(20);
    }
    world.cluster.pause(3);
    await world.until(() => whole.replies.length >= 30);
    world.cluster.resume(3);
    await world.until(() => missing.isClosed);
    expect([missing.replies.length < 30, whole.isClosed]).toEqual([true, false]);
  });

  it.each(['UNSUBSCRIBE', 'RESET', 'QUIT', 'PUBLISH c own,UNSUBSCRIBE'])(
    'gets what its process has for it before %s',
    async (last) => {
      const world = await RedisWorld.start({ nodes: 1 });
      await world
        .connect()
        .send(['PSUBSCRIBE', ...numbers(5_000)])
        .take(5_000);
      const [client, other] = [await subscriber(world, 1, 'HELLO 3', 'SUBSCRIBE c'), world.other()];
      const { clock } = world.cluster;
      vi.spyOn(clock, 'nextTurn').mockImplementation((task) => void clock.after(10, task));
      for (const key of numbers(200)) other.channel.publish(foreign(`burst.${key}`, 'x'), 0);
      expect(await world.connect().ask('PUBLISH c answered')).toBe(1);
      for (const key of numbers(200)) other.channel.publish(foreign(`later.${key}`, 'x'), 0);
      client.send(...last.split(','));
      await world.run(500);
      const bodies = (await heard(world, client)).filter((body) => body === 'answered' || body === 'own');
      expect(bodies).toEqual(last.includes('own') ? ['answered', 'own'] : ['answered']);
    },
  );

  it('is disconnected if its process drops transient messages of other protocols', async () => {
    const world = await RedisWorld.start({ nodes: 1, broker: { broadcastBacklogMax: 10 } });
    const [client, other] = [await subscriber(world, 1, 'SUBSCRIBE c'), world.other()];
    for (const body of numbers(100)) other.channel.publish(foreign('c', body, { deliveryMode: 1 }), 0);
    await world.run();
    expect([client.isClosed, client.replies]).toEqual([true, []]);
  });

  it('that lags can unsubscribe, and frees the memory that all share', async () => {
    const settings = { 'redis.subscribers.bytes.max': 1_048_576, 'redis.write.buffer.bytes': 16_384 };
    const world = await RedisWorld.start({ nodes: 1, settings });
    const [client, publisher] = [world.connect(), world.connect()];
    const flood = (count: number) => publisher.all(...Array(count).fill(['PUBLISH', 'c', 'x'.repeat(10_000)]));
    for (let round = 0; round < 3; round++) {
      await client.ask('SUBSCRIBE c');
      client.stopReading();
      await flood(80);
      await world.run();
      client.send('UNSUBSCRIBE');
      await world.run();
      expect(await flood(1)).toEqual([0]);
      client.readAgain();
      expect(await heard(world, client)).toHaveLength(81);
    }
    await client.ask('SUBSCRIBE c');
    client.stopReading();
    await flood(120);
    await world.until(() => client.isClosed);
    expect(world.warnings.join()).toContain('redis.subscribers.bytes.max');
  });

  it('is refused beyond the limits, and keeps what it has', async () => {
    const settings = { 'redis.subscriptions.max': 20, 'redis.patterns.max': 4 };
    const world = await RedisWorld.start({ nodes: 1, settings });
    const [first, second] = [world.connect(), world.connect()];
    await first.send(['SUBSCRIBE', ...numbers(18)], 'PSUBSCRIBE *end*').take(19);
    expect(await first.all('SUBSCRIBE a b', 'PSUBSCRIBE ?', ['SUBSCRIBE', 'x'.repeat(256)], 'SUBSCRIBE a')).toEqual([
      error('ERR .*redis.subscriptions.max'),
      error('ERR .*redis.patterns.max'),
      error('ERR invalid channel'),
      ['subscribe', 'a', 20],
    ]);
    expect(await second.ask('PSUBSCRIBE *end*')).toEqual(['psubscribe', '*end*', 1]);
    await first.ask('PUNSUBSCRIBE');
    expect(await second.ask('PUNSUBSCRIBE', 'PSUBSCRIBE a*bcdef')).toEqual(['psubscribe', 'a*bcdef', 1]);
  });
});

describe('rights', () => {
  async function begin() {
    const world = await RedisWorld.start({ nodes: 1 });
    const who = { user: 'u', vhost: '/' };
    const allow = (read: string) => world.change({ kind: 'setPermission', ...who, configure: '.*', write: '.*', read });
    const allowTopics = (read: string) =>
      world.change({ kind: 'setTopicPermission', ...who, exchange: 'amq.topic', write: '^own', read });
    await world.change({ kind: 'setUser', name: 'u', tags: [] });
    await allow('.*');
    await allowTopics('^own');
    return { world, allow, allowTopics, client: await subscriber(world, 1, 'HELLO 3 AUTH u u') };
  }

  it('are checked for each channel, also behind a pattern and in lists of channels', async () => {
    const { world, allowTopics, client } = await begin();
    await subscriber(world, 1, 'SUBSCRIBE secret', 'SUBSCRIBE own');
    const refused = ['PUBLISH secret x', 'SUBSCRIBE own secret', 'SSUBSCRIBE secret', 'PUBSUB NUMSUB secret'];
    expect(await client.all(...refused)).toEqual(refused.map(() => error('NOPERM')));
    expect(await client.ask('MULTI', 'LPUSH k x', 'PUBLISH secret x', 'EXEC')).toEqual(error('EXECABORT'));
    expect(await client.all('PUBSUB CHANNELS', 'PSUBSCRIBE *')).toEqual([['own'], ['psubscribe', '*', 1]]);
    const publisher = world.connect();
    expect(await publisher.all('PUBLISH secret a', 'PUBLISH own b')).toEqual([1, 2]);
    expect(await heard(world, client)).toEqual(['b']);
    await allowTopics('^other');
    await publisher.ask('PUBLISH own c');
    expect(await heard(world, client)).toEqual([]);
  });

  it('are checked once for all patterns with the same rule', async () => {
    const { world, allowTopics } = await begin();
    await allowTopics('^own[.]');
    for (let count = 0; count < 20; count++) await subscriber(world, 1, 'AUTH u u', 'PSUBSCRIBE *');
    const checks = vi.spyOn(createPattern('^own[.]') as Pattern, 'matches');
    onTestFinished(() => checks.mockRestore());
    expect(await world.connect().all('PUBLISH other a', 'PUBLISH own. b')).toEqual([0, 20]);
    await world.run();
    // For the count, and for the delivery.
    expect(checks).toHaveBeenCalledTimes(4);
  });

  /** 60 subscribers of all channels, each with a filter as slow as a token's 1,500 scopes. Every second one may read `even`. */
  async function beginWithTokens(turnMilliseconds: number) {
    const world = await RedisWorld.start({ nodes: 1 });
    const { clock } = world.cluster;
    const publisher = await subscriber(world, 1, 'PUBLISH none x');
    const checksByTime = new Map<number, number>();
    const clients: RedisScript[] = [];
    const filters = vi.spyOn(Rights.prototype, 'readableKeys');
    onTestFinished(() => filters.mockRestore());
    for (let at = 0; at < 60; at++) {
      const matches = (key: string) => {
        checksByTime.set(clock.now(), (checksByTime.get(clock.now()) ?? 0) + 1);
        return key !== 'even' || at % 2 === 0;
      };
      filters.mockReturnValue({ matches, weight: 1_500 });
      clients.push(await subscriber(world, 1, 'PSUBSCRIBE *'));
    }
    vi.spyOn(clock, 'nextTurn').mockImplementation((task) => void clock.after(turnMilliseconds, task));
    return { world, publisher, clients, checksByTime };
  }

  it('of many tokens are checked over several turns, and messages keep their order', async () => {
    const { world, publisher, clients, checksByTime } = await beginWithTokens(1);
    const publishes = ['PUBLISH all 1', 'PUBLISH even 2', 'PUBLISH even 3', 'PUBLISH all 4'];
    expect(await publisher.all(...publishes)).toEqual([60, 30, 30, 60]);
    for (const [at, client] of clients.entries())
      expect(await heard(world, client)).toEqual(at % 2 === 0 ? [...'1234'] : [...'14']);
    expect(Math.max(...checksByTime.values())).toBeLessThan(30);
  });

  it('that take longer than a publisher waits give a lower count, and a message before UNSUBSCRIBE', async () => {
    const { world, publisher, clients } = await beginWithTokens(200);
    const count = await publisher.ask('PUBLISH all 1');
    expect(count).toBeGreaterThan(0);
    expect(count).toBeLessThan(60);
    const last = clients.at(-1)!.send('UNSUBSCRIBE', 'PUNSUBSCRIBE');
    await world.run(3_000);
    expect(await heard(world, last)).toEqual(['1', 1, 0]);
  });

  it.each(['SUBSCRIBE', 'PUBSUB CHANNELS'])('of many names are checked over several turns: %s', async (command) => {
    const { world, allowTopics, client } = await begin();
    const names = numbers(6_000).map((n) => `own${n}`);
    await allowTopics('^own[0-9]');
    await world
      .connect()
      .send(['SUBSCRIBE', ...names])
      .take(names.length);
    const { clock } = world.cluster;
    vi.spyOn(clock, 'nextTurn').mockImplementation((task) => void clock.after(1, task));
    const checks = new Map<number, number>();
    const matches = vi.spyOn(createPattern('^own[0-9]') as Pattern, 'matches').mockImplementation(() => {
      return checks.set(clock.now(), (checks.get(clock.now()) ?? 0) + 1).size > 0;
    });
    onTestFinished(() => matches.mockRestore());
    const replies = client.send(command === 'SUBSCRIBE' ? [command, ...names] : command).replies;
    await world.until(() => replies.flat().length >= names.length);
    expect(Math.max(...checks.values())).toBeLessThan(2_000);
  });

  it('that change are checked over several turns, in which no forbidden message comes', async () => {
    const { world, allowTopics, client } = await begin();
    const names = [...numbers(6_000).map((n) => `own${n}`), 'own'];
    await client.send(['SUBSCRIBE', ...names]).take(names.length);
    const { clock } = world.cluster;
    vi.spyOn(clock, 'nextTurn').mockImplementation((task) => void clock.after(100, task));
    await allowTopics('^own[1-9]|0$');
    for (const name of ['own', 'own1']) world.other().channel.publish(foreign(name, name), 0);
    expect([await heard(world, client), client.isClosed]).toEqual([['own1'], false]);
    await world.until(() => client.isClosed);
  });

  it.each(['SUBSCRIBE own', 'PSUBSCRIBE *'])('that are withdrawn end the connection: %s', async (command) => {
    const { world, allow, client } = await begin();
    await client.ask(command);
    await allow('');
    await world.until(() => client.isClosed);
    const again = world.connect();
    expect(await again.all('AUTH u u', command, 'PUBSUB NUMPAT')).toEqual(['+OK', error('NOPERM'), error('NOPERM')]);
  });

  it('of another user end the subscriptions, aloud', async () => {
    const { world } = await begin();
    const client = await subscriber(world, 1, 'HELLO 3', 'SUBSCRIBE secret', 'AUTH guest guest');
    expect(await client.send('AUTH u u').take(3)).toEqual(['+OK', error('ERR the subscriptions were canceled')]);
  });
});

describe('counts', () => {
  it('of PUBLISH follow subscriptions and their ends', async () => {
    const world = await RedisWorld.start();
    const [publisher, first] = [world.connect(1), await subscriber(world, 2, 'SUBSCRIBE other')];
    expect(await publisher.ask('PUBLISH c x')).toBe(0);
    await first.ask('SUBSCRIBE c');
    expect(await publisher.ask('PUBLISH c x')).toBe(1);
    await subscriber(world, 2, 'SUBSCRIBE c');
    expect(await publisher.ask('PUBLISH c x')).toBe(2);
    await first.send('UNSUBSCRIBE c').take(3);
    expect(await publisher.ask('PUBLISH c x')).toBe(1);
  });

  it('of PUBSUB are those of all nodes, for many long names too', async () => {
    const world = await RedisWorld.start({ limits: { questions: { ...defaultLimits.questions, pieceBytes: 4_096 } } });
    const names = numbers(300).map((n) => n.padEnd(255, '\x01'));
    for (const node of [2, 3])
      await world
        .connect(node)
        .send(['SUBSCRIBE', ...names.slice(node - 2)], 'PSUBSCRIBE p*', `SSUBSCRIBE s${node}`)
        .take(301);
    const client = world.connect(1);
    const counts = names.map((_, at) => (at === 0 ? 1 : 2));
    expect(await client.ask(['PUBSUB', 'NUMSUB', ...names])).toEqual(names.flatMap((name, at) => [name, counts[at]]));
    expect(await client.all(...names.map((name) => ['PUBLISH', name, 'x']))).toEqual(counts);
    expect(
      await client.all('PUBSUB NUMPAT', 'PUBSUB CHANNELS 299*', 'PUBSUB SHARDCHANNELS', 'PUBSUB SHARDNUMSUB s3'),
    ).toEqual([1, [names[299]], ['s2', 's3'], ['s3', 1]]);
  });

  it('leave out a node that has died, which holds up nobody', async () => {
    const world = await RedisWorld.start();
    const [stays, client] = [await subscriber(world, 2, 'SUBSCRIBE c'), world.connect(1)];
    await subscriber(world, 3, 'SUBSCRIBE c');
    world.cluster.kill(3);
    for (const body of numbers(50)) {
      expect(await client.ask(`PUBLISH c ${body}`)).toBe(1);
      await world.run(200);
    }
    expect(await client.ask('PUBSUB NUMSUB c')).toEqual(['c', 1]);
    expect(await heard(world, stays)).toEqual(numbers(50));
  });

  it('of PUBLISH include the subscribers of a node that answers late', async () => {
    const world = await RedisWorld.start({ broker: { broadcastMilliseconds: 100 } });
    const listener = await subscriber(world, 3, 'SUBSCRIBE c');
    const client = await subscriber(world, 1, 'PING');
    world.cluster.pause(3);
    client.send('PUBLISH c late');
    await world.run(900);
    expect(client.replies).toEqual([]);
    world.cluster.resume(3);
    expect([await client.take(), await heard(world, listener)]).toEqual([[1], ['late']]);
    expect(await client.ask('PUBLISH c x')).toBe(1);
  });

  it('of PUBLISH are whole if patterns make them take long', async () => {
    const world = await RedisWorld.start({ broker: { broadcastMilliseconds: 100 } });
    const patterns = numbers(3_000).map((n) => `${n}.*`);
    await world
      .connect(2)
      .send(['PSUBSCRIBE', ...patterns])
      .take(patterns.length);
    const { clock } = world.cluster;
    // Each turn of work takes a while.
    vi.spyOn(clock, 'nextTurn').mockImplementation((task) => void clock.after(10, task));
    const publishes = numbers(200).map((n) => `PUBLISH ${n}.a x`);
    expect(await world.connect(1).all(...publishes)).toEqual(publishes.map(() => 1));
  });

  it('of PUBSUB do not take a silent node for one without subscribers', async () => {
    const world = await RedisWorld.start({ settings: { 'question.milliseconds': 50 } });
    await subscriber(world, 3, 'SUBSCRIBE c');
    const client = await subscriber(world, 1, 'PING');
    world.cluster.pause(3);
    expect(await client.ask('PUBSUB NUMSUB c')).toEqual(error('LOADING'));
  });
});

it('a process whose subscribers have left stops getting the messages', async () => {
  const world = await RedisWorld.start({ nodes: 1, settings: { 'redis.patterns.max': 0 } });
  const route = () => world.cluster.node(1).cluster.metadata.route('/', 'amq.topic', 'c', () => ({}));
  expect(await world.connect().ask('PSUBSCRIBE *')).toEqual(error('ERR'));
  expect(route()?.broadcasts).toHaveLength(1);
  await world.until(() => route()?.broadcasts === undefined);
  const client = await subscriber(world, 1, 'SUBSCRIBE c');
  await world.run(30_000);
  world.other().channel.publish(foreign('c', 'still'), 0);
  expect(await heard(world, client)).toEqual(['still']);
});
