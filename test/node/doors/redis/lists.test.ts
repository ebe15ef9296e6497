// Lists with several clients and nodes. `interop/redis-twin.test.ts` has the replies to one client.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { answersToldMax } from '../../../../cluster/index.ts';
import { Lists } from '../../../../cluster/machine/lists/lists.ts';
import { SessionPubSub } from '../../../../node/broker/pubsub/session-pubsub.ts';
import { RedisWorld } from '../../../support/redis-world.ts';
import { encodeCommand } from '../../../support/resp.ts';

const numbers = (count: number) => Array.from({ length: count }, (_, at) => `${at}`);

describe('waiting clients', () => {
  it('are served in the order of their coming, after the push, and make no queue', async () => {
    const world = await RedisWorld.start();
    const waiting = [];
    for (const node of [2, 3, 1]) {
      waiting.push(world.connect(node).send('BLPOP other k 0', 'PING'));
      expect(await world.status('k')).toBeUndefined();
    }
    expect(await world.connect().all('LPUSH k a b c d', 'LRANGE k 0 -1')).toEqual([4, ['a']]);
    for (const [at, client] of waiting.entries()) expect(await client.take(2)).toEqual([['k', 'dcb'[at]], '+PONG']);
  });

  it('see nothing of a transaction before its end, and take by the order of their keys', async () => {
    const world = await RedisWorld.start();
    const waiting = world.connect(2).send('BLMPOP 0 3 a b c LEFT COUNT 5');
    await world.run();
    await world.connect().all('MULTI', 'RPUSH a gone', 'RPUSH c 3', 'RPUSH b 1 2', 'DEL a', 'EXEC');
    expect(await waiting.take()).toEqual([['b', ['1', '2']]]);
  });

  it('wake each other by moves, and keep their empty targets, or make them again', async () => {
    const world = await RedisWorld.start({ settings: { 'redis.list.idle.milliseconds': 1_000 } });
    const clients = ['BLMOVE a b LEFT LEFT 0', 'BRPOPLPUSH b c 0'].map((command, at) =>
      world.connect(at + 1).send(command),
    );
    await world.run(4_000);
    expect([await world.status('b'), await world.status('c')]).toMatchObject([{ ready: 0 }, { ready: 0 }]);
    const other = world.other();
    await other.ask((reply) => other.channel.deleteQueue('c', false, false, reply));
    await world.connect(3).ask('LPUSH a x');
    for (const client of clients) expect(await client.take()).toEqual(['x']);
    expect(await clients[0]!.all('EXISTS a b', 'LRANGE c 0 -1')).toEqual([0, ['x']]);
  });

  it('wait for their time, and for no more than their limit', async () => {
    const world = await RedisWorld.start({ nodes: 1, settings: { 'redis.waiting.max': 1 } });
    const first = world.connect().send('BRPOP k 1.5');
    await world.run(1_400);
    expect(await world.connect().all('BRPOP j 0', 'LPUSH j x', 'BRPOP j 0')).toEqual([
      expect.stringContaining('redis.waiting.max'),
      1,
      ['j', 'x'],
    ]);
    expect(first.replies).toEqual([]);
    await world.run(200);
    expect(first.replies).toEqual([null]);
  });

  it('of a suspected node count as work for each push that passes them', async () => {
    const world = await RedisWorld.start();
    const client = world.connect();
    await client.ask('LPUSH k x', 'RPOP k');
    for (let left = 3_000; left > 0; left--) world.connect(3).send('BRPOP k 0');
    await world.run(500);
    world.cluster.pause(3);
    await world.run(2_500);
    const spent = vi.spyOn(Lists.prototype, 'spend');
    onTestFinished(() => spent.mockRestore());
    expect(await client.ask(...Array(3).fill('LPUSH k x'))).toBe(3);
    expect(spent.mock.calls.reduce((sum, [work]) => sum + work, 0)).toBeGreaterThanOrEqual(3 * 3_000);
  });

  it('take nothing after they have hung up', async () => {
    const world = await RedisWorld.start();
    const gone = world.connect(2).send('BLMOVE k j LEFT LEFT 0', 'DEL k');
    await world.run();
    gone.close();
    await world.run();
    await world.connect().ask('LPUSH k x');
    expect(await world.status('k')).toMatchObject({ ready: 1, unsettled: 0 });
  });
});

describe('popped elements', () => {
  it.each(['hangs up', 'loses its node'])(
    'return to their places if their client reads nothing and %s',
    async (how) => {
      const world = await RedisWorld.start();
      const [client, other] = [world.connect(2), world.connect()];
      await client.all('RPUSH k a b c d e f', 'LPOP k');
      client.stopReading();
      client.send('LPOP k 2', 'RPOP k', 'RPOP k');
      expect(await world.status('k')).toMatchObject({ ready: 1, unsettled: 4 });
      if (how === 'hangs up') client.close();
      else world.kill(2);
      await world.run(how === 'hangs up' ? 100 : 30_000);
      expect(await other.all('LRANGE k 0 -1', 'LREM k 0 e')).toEqual([[...'bcdef'], 1]);
    },
  );

  it.each([
    ['reads them', ['b', 'c']],
    ['hangs up', ['a', 'b', 'c']],
  ])('wait out a command whose fate is unknown, until their client %s', async (how, left) => {
    const world = await RedisWorld.start();
    const client = world.connect();
    await client.ask('RPUSH k a b c');
    client.stopReading();
    client.send('LPOP k');
    await world.run();
    for (const node of [2, 3]) world.cluster.pause(node);
    client.send('LLEN k');
    await world.run(17_000);
    for (const node of [2, 3]) world.cluster.resume(node);
    await world.run(4_000);
    if (how === 'hangs up') client.close();
    else {
      client.readAgain();
      expect(await client.take(2)).toEqual(['a', expect.stringMatching(/^-LOADING/)]);
    }
    expect(await world.status('k')).toMatchObject({ unsettled: 0 });
    expect(await world.connect().ask('LRANGE k 0 -1')).toEqual(left);
  });

  it.each([
    [['LPOP k 9']],
    [['MULTI', ...Array(9).fill('LPOP k'), 'EXEC']],
    [['MULTI', 'LPOP k', 'LRANGE k 0 -1', 'EXEC']],
  ])('return together, wherever their reply is cut: %j', async (commands) => {
    const world = await RedisWorld.start({ nodes: 1, settings: { 'redis.write.buffer.bytes': 65_536 } });
    await world.connect().ask(['RPUSH', 'k', ...numbers(9).map((one) => `${one}`.padEnd(100_000))]);
    for (let sent = 1; sent < 9; sent++) {
      const client = world.connect();
      const { write } = client.socket;
      let large = 0;
      client.socket.write = (buffers, done) => {
        if (Buffer.concat(buffers).length > 100_000 && ++large > sent) client.stopReading();
        return write(buffers, done);
      };
      client.send(...commands);
      await world.until(() => large > sent);
      await world.run();
      client.close();
      expect(await world.status('k')).toMatchObject({ ready: 9, unsettled: 0 });
    }
  });

  it.each([
    ['hangs up', 1],
    ['stays', 0],
  ])('wait for the PUBLISH that ends their transaction, whose client %s', async (how, ready) => {
    const world = await RedisWorld.start();
    const client = world.connect();
    await client.ask('RPUSH k a');
    await world.connect(2).ask('SUBSCRIBE news');
    const { publish } = SessionPubSub.prototype;
    const late = vi.spyOn(SessionPubSub.prototype, 'publish').mockImplementation(function (
      this: SessionPubSub,
      ...given
    ) {
      world.cluster.clock.after(500, () => publish.apply(this, given));
    });
    onTestFinished(() => late.mockRestore());
    client.send('MULTI', 'LPOP k', 'PUBLISH news x', 'EXEC');
    expect(await world.status('k')).toMatchObject({ ready: 0, unsettled: 1 });
    if (how === 'hangs up') client.close();
    await world.run(1_000);
    expect(await world.status('k')).toMatchObject({ ready, unsettled: 0 });
  });

  it.each([
    ['has been given up', [1], 0, 3],
    ['finds its majority again', [2, 3], 1, 0],
  ])('are not sent by a node without a majority, which then %s', async (_, paused, replies, ready) => {
    const world = await RedisWorld.start();
    const client = world.connect();
    await client.ask(['RPUSH', 'k', ...Array(3).fill('x'.repeat(300_000))]);
    client.send('LPOP k 3').stopReading();
    await world.run();
    for (const node of paused) world.cluster.pause(node);
    await world.run(20_000);
    client.readAgain();
    await world.run();
    expect(client.replies).toHaveLength(0);
    for (const node of paused) world.cluster.resume(node);
    await world.run(5_000);
    expect(client.replies).toHaveLength(replies);
    expect(await world.status('k')).toMatchObject({ ready, unsettled: 0 });
  });

  const shapes = [
    'LPOP k',
    'LPOP k 2',
    'BLPOP k 0',
    'LRANGE other 0 -1',
    'MULTI,LPOP k,PUBLISH news x,EXEC',
    'MULTI,LPOP k,PUBLISH news x,LPOP k,PING,EXEC',
    'MULTI,LPOP k,LRANGE other 0 -1,EXEC',
    'MULTI,XRANGE s - +,XLEN s,EXEC',
  ];
  it.each(shapes)(
    'are final exactly if their whole reply was sent, after each write of %s and any other',
    async (first) => {
      const world = await RedisWorld.start({ nodes: 1, settings: { 'redis.write.buffer.bytes': 16_384 } });
      const [other, large] = [world.connect(), '.'.repeat(20_000)];
      await world.connect().ask('SUBSCRIBE news');
      await other.all(`RPUSH other ${large} ${large}`, `XADD s * a ${large}`);
      for (const second of shapes) {
        const commands = `${first},${second},${first}`.split(',');
        for (let writes = 0, isWhole = false; !isWhole; writes++) {
          await other.all('DEL k', ['RPUSH', 'k', ...Array(6).fill(`job${large}`)]);
          const client = world.connect();
          const { write } = client.socket;
          let left = writes;
          client.socket.write = (buffers, done) => {
            if (left-- === 0) client.stopReading();
            return write(buffers, done);
          };
          client.send(...commands);
          await world.run();
          client.close();
          const taken = client.raw.join().split('job').length - 1;
          expect(await world.status('k'), `${commands}: ${writes}`).toMatchObject({ ready: 6 - taken, unsettled: 0 });
          isWhole = left >= 0;
          if (isWhole) expect(client.replies).toHaveLength(commands.length);
        }
      }
    },
  );

  it('hold up no transaction that has more answers than a node is told', async () => {
    const world = await RedisWorld.start({ nodes: 1 });
    const client = world.connect();
    const exists = ['EXISTS', ...Array(answersToldMax + 1).fill('k')];
    expect(await client.ask('RPUSH k a b', 'MULTI', 'LPOP k', exists, 'EXEC')).toEqual(['a', answersToldMax + 1]);
    expect(await world.status('k')).toMatchObject({ ready: 1, unsettled: 0 });
  });

  it('wait for a busy worker for redis.worker.timeout.milliseconds, and other replies for the send timeout', async () => {
    const world = await RedisWorld.start({ nodes: 1, settings: { 'redis.worker.timeout.milliseconds': 90_000 } });
    await world.connect().ask('RPUSH k a');
    const clients = ['LPOP k', 'LLEN k'].map((command) => world.connect().send(command));
    for (const client of clients) client.stopReading();
    await world.run(89_000);
    expect(clients.map(({ isClosed }) => isClosed)).toEqual([false, true]);
    await world.run(2_000);
    expect(await world.status('k')).toMatchObject({ ready: 1, unsettled: 0 });
  });

  it.each(['redis.pipeline.bytes.max', 'redis.assembly.bytes.max'])(
    'wait only for the send timeout if the commands of their worker exceed %s',
    async (setting) => {
      const world = await RedisWorld.start({ nodes: 1, settings: { [setting]: 1024 * 1024 } });
      const [worker, other] = [world.connect(), world.connect()];
      const push = encodeCommand(['RPUSH', 'k', 'x'.repeat(600_000)]);
      await other.write(push, push).take(2);
      worker.send('LPOP k 2').stopReading();
      await world.run();
      worker.write(push, push, push);
      await world.run();
      other.write(push.subarray(0, 400_000), push.subarray(400_000));
      await world.run(31_000);
      expect([worker.isClosed, other.replies]).toEqual([true, [expect.any(Number)]]);
    },
  );

  it('return at once if only reads follow before their client hangs up', async () => {
    const world = await RedisWorld.start({ nodes: 1 });
    const client = world.connect();
    await client.ask(['RPUSH', 'k', ...numbers(9_000)]);
    client.send('LPOP k 9000', 'LLEN k').close();
    await world.run(500);
    expect(await world.status('k')).toMatchObject({ ready: 9_000 });
  });

  it.each(['QUIT', 'RESET', 'SELECT 1'])('stay popped if %s follows', async (command) => {
    const world = await RedisWorld.start();
    await world.change({ kind: 'setVhost', name: '1' });
    const client = world.connect();
    client.stopReading();
    client.send('RPUSH k a b', 'LPOP k', command);
    await world.run(300);
    client.readAgain();
    expect(await client.take(3)).toEqual([2, 'a', expect.stringMatching(/^\+/)]);
    expect(await world.status('k')).toMatchObject({ ready: 1, unsettled: 0 });
  });
});

describe('large requests', () => {
  it.each([1, 2, 3, 4])('work through node %i of four, one of which has no replica', async (node) => {
    const world = await RedisWorld.start({ nodes: 4 });
    const client = world.connect(node);
    const [many, tail] = [numbers(10_000), 'x'.repeat(600_000)];
    expect(await client.ask('MULTI', ['RPUSH', 'k', ...many], ['RPUSH', 'j', `a${tail}`, `b${tail}`], 'EXEC')).toEqual([
      10_000, 2,
    ]);
    expect(await client.all('LRANGE k 0 -1', 'RPOP k 20000', ['LREM', 'j', 0, `b${tail}`], 'LPOP j')).toEqual([
      many,
      many.toReversed(),
      1,
      `a${tail}`,
    ]);
    expect(await world.connect().ask('DBSIZE')).toBe(0);
  });

  it('are refused with the name of their limit', async () => {
    const settings = {
      'redis.reply.elements.max': 3,
      'redis.keys.max': 2,
      'redis.transaction.commands.max': 2,
      'redis.transaction.bytes.max': 4_000,
    };
    const client = (await RedisWorld.start({ nodes: 1, settings })).connect();
    await client.ask('RPUSH k a a a a');
    for (const command of ['LRANGE k 0 -1', 'LPOP k 4', 'LPOS k a COUNT 0'])
      expect(await client.ask(command)).toMatch('redis.reply.elements.max');
    expect(await client.ask('WATCH a b', 'DEL a b k')).toMatch('redis.transaction.commands.max');
    for (const command of ['BLPOP a b k 0', 'WATCH k']) expect(await client.ask(command)).toMatch('redis.keys.max');
    expect(await client.ask('MULTI', 'LPOP k', 'EXEC')).toBeNull();
    expect(await client.ask('MULTI', 'LPOP k', 'DEL j k')).toMatch('redis.transaction.commands.max');
    expect(await client.ask('EXEC')).toMatch(/^-EXECABORT/);
    expect(await client.ask('MULTI', ['LPUSH', 'k', 'x'.repeat(4_000)])).toMatch('redis.transaction.bytes.max');
    expect(await client.ask('EXEC', 'LLEN k')).toBe(4);
  });

  it('share a limit for the keys that they watch or wait for, which spares small ones', async () => {
    const world = await RedisWorld.start({ nodes: 1, settings: { 'redis.watched.keys.max': 30 } });
    const [first, second] = [world.connect(), world.connect()];
    const [watch, wait] = [
      ['WATCH', ...numbers(20)],
      ['BLPOP', ...numbers(20), 0],
    ];
    const refused = expect.stringContaining('redis.watched.keys.max');
    for (const command of [watch, wait]) {
      first.send('UNWATCH', command);
      await world.run();
      expect(await second.all(watch, wait, 'WATCH a b', 'UNWATCH')).toEqual([refused, refused, '+OK', '+OK']);
    }
    first.close();
    await world.run();
    expect(await second.all(watch, 'UNWATCH', watch, 'MULTI', 'EXEC', watch)).toEqual([
      '+OK',
      '+OK',
      '+OK',
      '+OK',
      [],
      '+OK',
    ]);
  });

  it('share entries with others, or are refused if they cannot', async () => {
    const client = (await RedisWorld.start({ nodes: 1 })).connect();
    await client.ask(['RPUSH', 'k', ...numbers(50_000)]);
    const searches = (count: number) => Array(count).fill('LPOS k 49999');
    expect(await client.all(...searches(100), 'RPUSH k x')).toEqual([...Array(100).fill(49_999), 50_001]);
    expect(await client.ask('MULTI', 'RPUSH k y', ...searches(1_400), 'EXEC')).toMatch('would take too long');
    const skips = Array(500).fill('LPOS k 0 RANK 50000');
    expect(await client.ask('MULTI', ...skips, 'EXEC')).toMatch('would take too long');
    expect(await client.ask('LLEN k')).toBe(50_001);
  });

  it('find all keys in steps', async () => {
    const client = (await RedisWorld.start({ nodes: 1 })).connect();
    await client.all(...numbers(1_100).map((key) => `LPUSH ${key} x`), 'LPOP 1099');
    const [cursor, first] = (await client.ask('SCAN 0')) as [string, string[]];
    expect(first).toEqual(numbers(1_000));
    expect(await client.all(`SCAN ${cursor} MATCH 109[7-9]`, 'DBSIZE')).toEqual([['0', ['1097', '1098']], 1_099]);
  });
});

describe('a watch', () => {
  it.each([
    [['LPUSH new x', 'LPOP new'], null],
    [['RPOPLPUSH k k'], null],
    [['LTRIM k 0 -1'], null],
    [['LRANGE k 0 -1', 'LREM k 0 none', 'LPOP new', 'DEL new'], [2]],
  ])('after %j of another client gives %j', async (commands, reply) => {
    const world = await RedisWorld.start();
    const client = world.connect();
    await client.all('LPUSH k a', 'WATCH k new');
    await world.connect(2).all(...commands);
    expect(await client.ask('MULTI', 'LPUSH k b', 'EXEC')).toEqual(reply);
  });
});

it('answers LOADING without a majority, and loses no element by a pop whose fate was unknown', async () => {
  const world = await RedisWorld.start();
  const client = world.connect();
  await client.ask('RPUSH k a b');
  for (const node of [2, 3]) world.kill(node);
  expect(await client.all('LPOP k', 'LLEN k')).toEqual(Array(2).fill(expect.stringMatching(/^-LOADING .*no quorum/)));
  await world.restart(2);
  await world.run(5_000);
  expect(await world.connect(2).ask('LRANGE k 0 -1')).toEqual(['a', 'b']);
});

it.each(['3236c446d3b876265fe40ac665cb6dc17e6242b0', 'b9af23c13eeefc2ae7a9375fe3d3645e2e9c9fc8'])(
  "Logstash's script %s takes a batch from the left, and replies with an empty array at the end",
  async (sha) => {
    const client = (await RedisWorld.start({ nodes: 1 })).connect();
    const take = (lastIndex: number) => `EVALSHA ${sha} 1 logs ${lastIndex}`;
    expect(await client.all(take(1), 'RPUSH logs a b c', take(-1), take(1), take(1), take(1))).toEqual([
      [],
      3,
      expect.stringMatching(/^-ERR .*at least 0/),
      ['a', 'b'],
      ['c'],
      [],
    ]);
  },
);
