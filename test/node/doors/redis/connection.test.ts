// Logins, rights, databases, framing and the end of a Redis connection.

import { describe, expect, it, vi } from 'vitest';
import { metadataVersions, shardVersions } from '../../../../cluster/machine/versions.ts';
import { BrokerError } from '../../../../node/base/errors.ts';
import { commandNames } from '../../../../node/doors/redis/commands.ts';
import { redisDoor } from '../../../../node/doors/redis/door.ts';
import { CommandReader } from '../../../../node/doors/redis/reader.ts';
import { RedisWorld } from '../../../support/redis-world.ts';
import { encodeCommand } from '../../../support/resp.ts';

const error = (word: string) => expect.stringMatching(`^-${word}`);

async function limited(configure: string, write: string, read: string) {
  const world = await RedisWorld.start({ nodes: 1 });
  const allow = (patterns: object) =>
    world.change({ kind: 'setPermission', user: 'u', vhost: '/', configure, write, read, ...patterns });
  await world.change({ kind: 'setUser', name: 'u', tags: [] });
  await allow({});
  await world.connect().all('LPUSH secret x', 'LPUSH own x');
  const client = world.connect();
  expect(await client.ask('AUTH u u')).toBe('+OK');
  return { world, client, allow };
}

describe('a login', () => {
  it('is needed after a wrong password, and where guests are not allowed', async () => {
    const open = await RedisWorld.start({ nodes: 1 });
    expect(await open.connect().all('PING', 'AUTH u wrong', 'LPUSH k x', 'AUTH guest', 'LLEN k')).toEqual([
      '+PONG',
      error('WRONGPASS'),
      error('NOAUTH'),
      '+OK',
      0,
    ]);
    const world = await RedisWorld.start({ nodes: 1, settings: { 'redis.anonymous': 'off' } });
    const replies = await world.connect().all('HELLO 3', 'MULTI', 'HELLO 3 AUTH default guest', 'RESET', 'PING');
    expect(replies).toEqual([
      error('NOAUTH'),
      error('NOAUTH'),
      expect.arrayContaining(['proto', 3]),
      '+RESET',
      error('NOAUTH'),
    ]);
    const [silent, large, many] = [
      world.connect(),
      world.connect().write(Buffer.from('*2\r\n$999999\r\n')),
      world.connect().send(...Array(99).fill('PING')),
    ];
    await world.run();
    expect([silent.isClosed, large.isClosed, many.isClosed]).toEqual([false, true, true]);
    await world.until(() => silent.isClosed);
  });

  it('is not needed by a guest who is silent for long, or begins with a large push', async () => {
    const world = await RedisWorld.start({ nodes: 1 });
    const silent = world.connect();
    expect(await world.connect().ask(['LPUSH', 'k', 'x'.repeat(200_000)])).toBe(1);
    await world.run(60_000);
    expect(await silent.ask('LLEN k')).toBe(1);
  });

  it('names a virtual host, as a database does', async () => {
    const { world, client, allow } = await limited('.*', '.*', '.*');
    await world.change({ kind: 'setVhost', name: '1' });
    const denied = world.connect();
    expect(await denied.all('AUTH u u', 'SELECT 1', 'LPUSH own stray')).toEqual([
      '+OK',
      error("ERR .*refused for user 'u'"),
    ]);
    expect(denied.isClosed).toBe(true);
    await allow({ vhost: '1' });
    expect(await client.all('SELECT 1', 'LPUSH own a b c', 'SELECT 0', 'LLEN own', 'AUTH 1:u u', 'LLEN own')).toEqual([
      '+OK',
      3,
      '+OK',
      1,
      '+OK',
      3,
    ]);
    await world.change({ kind: 'deleteUser', uid: world.cluster.node(1).cluster.metadata.access.user('u')!.uid });
    await world.until(() => client.isClosed);
  });
});

describe('rights', () => {
  it('are listed for each command', () => {
    const listed = Object.values(redisDoor.rights).flat();
    expect(listed.filter((name) => !name.includes(' ')).sort()).toEqual([...commandNames].sort());
  });

  it('are checked for each key', async () => {
    const { world, client } = await limited('^own', '^amq.default$', '^own');
    const commands =
      `LPOP secret,BRPOP own secret 0,LMPOP 2 own secret LEFT,RPOPLPUSH secret own,LRANGE secret 0 1,LINDEX secret 0,LPOS secret x,
      LREM secret 0 x,LTRIM secret 1 0,DEL own secret,LLEN secret,EXISTS secret,TYPE secret,WATCH secret,LPUSH new x,RPOPLPUSH own new`.split(
        /,\s*/,
      );
    expect(await client.all(...commands)).toEqual(commands.map(() => error('NOPERM')));
    expect(await client.all('MULTI', 'LPOP own', 'LPOP secret', 'EXEC', 'KEYS *')).toEqual([
      '+OK',
      '+QUEUED',
      error('NOPERM'),
      error('EXECABORT'),
      ['own'],
    ]);
    expect(await world.status('secret')).toMatchObject({ ready: 1 });
  });

  it.each([
    ['BRPOP k 0', 'clearPermission', ['job']],
    ['BRPOP k 0', 'deleteUser', ['job']],
    ['BLMOVE k working RIGHT LEFT 0', 'clearPermission', []],
  ] as const)('that are withdrawn while its node stands still give %s no job: %s', async (command, kind, left) => {
    // With this seed the node learns of the job first.
    const world = await RedisWorld.start({ seed: 2 });
    await world.change({ kind: 'setUser', name: 'u', tags: [] });
    await world.change({ kind: 'setPermission', user: 'u', vhost: '/', configure: '.*', write: '.*', read: '.*' });
    const [user, other] = [world.connect(2), world.connect(1)];
    await user.all('AUTH u u', 'LPUSH k x', 'LPOP k');
    user.send(command);
    await world.run(5_000);
    const { uid } = world.cluster.node(1).cluster.metadata.access.user('u')!;
    world.cluster.pause(2);
    await world.change(kind === 'deleteUser' ? { kind, uid } : { kind, user: 'u', vhost: '/' });
    await other.ask('LPUSH k job');
    world.cluster.resume(2);
    await world.run(1_000);
    expect(user.replies).toEqual([error('NOPERM')]);
    expect(await other.ask('LRANGE k 0 -1')).toEqual(left);
  });

  it('let a reader wait, until they are withdrawn', async () => {
    const { world, client, allow } = await limited('', '', '^own');
    expect(await client.all('LPUSH own x', 'RPOPLPUSH own own')).toEqual([error('NOPERM'), error('NOPERM')]);
    client.send('BRPOP own2 0');
    await world.run();
    expect(client.replies).toEqual([]);
    await allow({ read: '' });
    expect(await client.take()).toEqual([error('NOPERM')]);
  });
});

describe('a token', () => {
  async function begin() {
    const world = await RedisWorld.start();
    const { clock } = world.cluster;
    const yes = () => true;
    const allowsAll = { entersVhost: yes, allows: yes, allowsTopic: yes, topicKeys: () => null };
    const grant = { ...allowsAll, expiresAt: clock.wall() + 3_600_000 };
    world.grant = grant as never;
    const [user, other] = [world.connect(), world.connect(2)];
    await other.all('LPUSH other secret', 'LPUSH k x', 'LPOP k', 'XGROUP CREATE s g $ MKSTREAM');
    expect(await user.ask('AUTH token x')).toBe('+OK');
    // The session's timer does not notice this, as after a standstill or a step of the clock.
    const expire = (millisecondsAgo: number) => void (grant.expiresAt = clock.wall() - millisecondsAgo);
    return { world, user, other, expire };
  }
  const expired = error('NOPERM .*expired');

  it.each([
    [['BRPOP k 0', 'RPOP other', 'PUBLISH news x', 'PUBSUB CHANNELS'], 'LPUSH k secret', 1],
    [['XREADGROUP GROUP g c BLOCK 0 STREAMS s >'], 'XADD s * a secret', 0],
  ])('that has expired allows nothing, also before its session ends: %s', async (commands, change, left) => {
    const { world, user, other, expire } = await begin();
    user.send(...commands);
    await world.run();
    expire(1_000);
    await other.ask(change);
    await world.run();
    expect(user.replies).toEqual(commands.map(() => expired));
    expect(await other.all('LLEN k', 'LLEN other')).toEqual([left, 1]);
  });

  it('that has expired ends a subscriber at the first message that it misses', async () => {
    const { world, user, other, expire } = await begin();
    await user.ask('SUBSCRIBE news');
    expire(1_000);
    await other.ask('PUBLISH news secret');
    await world.run();
    expect([user.replies, user.isClosed]).toEqual([[], true]);
  });

  it('that has just expired lets a move and a transaction end', async () => {
    const { user, expire } = await begin();
    expire(0);
    const replies = await user.all('BLMOVE other k LEFT LEFT 0', 'MULTI', 'XADD s * a 1', 'XADD t * a 1', 'EXEC');
    expect([replies[0], replies[4]]).toEqual(['secret', [expect.stringMatching(/-0$/), expect.stringMatching(/-0$/)]]);
  });

  it('that expires while entries are read, which a group has given out, loses none', async () => {
    const { world, user, other, expire } = await begin();
    await other.ask('XADD s * a 1');
    const { reads } = world.brokers[1]!;
    const slice = reads.slice.bind(reads);
    reads.slice = (request) => {
      if (request.shares) expire(5_000);
      return slice(request);
    };
    expect(await user.ask('XREADGROUP GROUP g c NOACK STREAMS s >')).toEqual([
      ['s', [[expect.anything(), ['a', '1']]]],
    ]);
  });
});

describe('bytes', () => {
  it('give the same commands wherever they are cut', () => {
    const bytes = Buffer.concat([encodeCommand(['A', '', 'x\r\ny']), Buffer.from('\r\nb "c d"\n'), encodeCommand('E')]);
    for (let size = 1; size <= bytes.length; size++) {
      const [reader, commands] = [new CommandReader(), [] as string[]];
      for (let at = 0; at < bytes.length; at += size) {
        reader.push(bytes.subarray(at, at + size));
        for (let words = reader.next(1_000); words !== null; words = reader.next(1_000)) commands.push(`${words}`);
      }
      expect([commands, reader.heldBytes]).toEqual([['A,,x\r\ny', '', 'b,c d', 'E'], 0]);
    }
  });

  it.each([
    ['POST / HTTP/1.1\r\n', []],
    ['HEAD / HTTP/1.1\r\nHost: a\r\n', [error("ERR unknown command 'HEAD': Warren supports only")]],
    ['*3\r\n$5\r\nLPUSH\r\n$1\r\nk\r\n$1\r\nü\r\n', [error('ERR Protocol error')]],
    ['*2\r\n$99999999\r\n', [error('ERR .*redis.command.bytes.max')]],
  ])('%j end the connection, after the replies before them', async (text, replies) => {
    const world = await RedisWorld.start({ nodes: 1 });
    const client = world.connect().send('LPUSH k x').write(Buffer.from(text)).send('DEL k');
    expect(await client.take(9)).toEqual([1, ...replies]);
    expect(await world.status('k')).toMatchObject({ ready: 1 });
  });

  it.each(['', 'amq.x', 'x'.repeat(256), Buffer.from([0xff])])('%j are no key', async (key) => {
    const world = await RedisWorld.start({ nodes: 1 });
    expect(await world.connect().all(['LPUSH', key, 'x'], 'DBSIZE')).toEqual([error('ERR .*key'), 0]);
    expect(await world.connect().ask(['WATCH', 'k', key], 'MULTI', 'EXEC')).toBeNull();
  });
});

describe('the end', () => {
  it('of a client that has not waited leaves its pushes, and undoes its pops', async () => {
    const world = await RedisWorld.start();
    world
      .connect()
      .send('RPUSH k a b', 'LPOP k', ...Array(2_000).fill('RPUSH k x'), 'MULTI', 'DEL k')
      .close();
    await world.run(1_000);
    expect(await world.connect().all('LLEN k', 'LPOP k')).toEqual([2_002, 'a']);
  });

  it('of a node answers the commands that it has begun', async () => {
    const world = await RedisWorld.start();
    const [client, waiting] = [world.connect(), world.connect().send('BRPOP j 0')];
    await client.ask('RPUSH k a');
    client.socket.onData(Buffer.from('RPUSH k b\nLPOP k\n'));
    void world.listeners[1]!.close();
    expect(await world.status('k')).toMatchObject({ ready: 1, unsettled: 0 });
    expect([client.replies, client.isClosed, waiting.isClosed]).toEqual([[2, 'a'], true, true]);
  });

  it('of a connection whose pop stays unread comes after redis.drain.milliseconds, and returns the element', async () => {
    const world = await RedisWorld.start({ nodes: 1, settings: { 'redis.drain.milliseconds': 10_000 } });
    const client = world.connect();
    const close = vi.spyOn(client.socket, 'close');
    await client.ask('RPUSH k a');
    client.stopReading();
    client.send('LPOP k').write(Buffer.from('*x\r\n'));
    await world.run(9_000);
    expect(await world.status('k')).toMatchObject({ ready: 0, unsettled: 1 });
    await world.run(1_000);
    expect(await world.status('k')).toMatchObject({ ready: 1, unsettled: 0 });
    expect(close.mock.calls).toEqual([[0]]);
  });

  it.each([0, 1])('of a connection begins no command while its client reads late, in database %i', async (database) => {
    const world = await RedisWorld.start({ nodes: 1 });
    await world.change({ kind: 'setVhost', name: '1' });
    const [other, client] = [world.connect(), world.connect()];
    for (const one of [other, client]) await one.ask(`SELECT ${database}`, 'PUBLISH news x');
    const job = 'x'.repeat(2_000_000);
    await other.all(['RPUSH', 'k', job, job], 'XADD s * a 1', 'RPUSH j a');
    const further = ['XRANGE s - +', 'RPOP j', 'XADD s * a 2', 'PUBLISH news x', 'DEL s'];
    client.send('LPOP k 2', ...further).stopReading();
    await world.run();
    [...world.listeners[1]!.clients].at(-1)!.close(new BrokerError('connection-forced', 'by an operator'));
    await world.run(3_000);
    client.readAgain();
    const [popped, ...refused] = await client.take(1 + further.length);
    expect(popped).toHaveLength(2);
    expect(refused).toEqual(further.map(() => error('LOADING .*closing')));
    expect(await other.all('LLEN k', 'LLEN j', 'XLEN s')).toEqual([0, 1, 1]);
  });

  it.each([
    ['QUIT', false],
    ['RPUSH k a\n*x', false],
    ['RPUSH k a\nQUIT', true],
    ['RPUSH k a\nRPOPLPUSH k j\n*x', true],
    ['XADD s * a 1\nXRANGE s - +\n*x', true],
  ])('of a socket waits only for a client with a login and replies that it may miss: %j', async (lines, waits) => {
    const world = await RedisWorld.start({ nodes: 1 });
    const client = world.connect();
    const close = vi.spyOn(client.socket, 'close');
    client.write(Buffer.from(`${lines}\r\n`));
    await world.until(() => client.isClosed);
    expect(close.mock.calls[0]![0]! > 0).toBe(waits);
  });

  it('of a node waits amqp.close.milliseconds for a worker that does not read, and returns its element', async () => {
    const world = await RedisWorld.start({ nodes: 1 });
    const client = world.connect();
    client.send('RPUSH k a', 'LPOP k').stopReading();
    await world.run();
    void world.listeners[1]!.close();
    await world.run(2_900);
    expect(client.isClosed).toBe(false);
    await world.run(200);
    expect([client.isClosed, await world.status('k')]).toMatchObject([true, { ready: 1, unsettled: 0 }]);
  });

  it('of a node waits for no reader of a stream', async () => {
    const world = await RedisWorld.start();
    const reading = world.connect().send('XREAD BLOCK 0 STREAMS s $');
    await world.run();
    void world.listeners[1]!.close();
    await world.run();
    expect([reading.replies, reading.isClosed]).toEqual([[], true]);
  });

  it('of a node begins no blocking move behind the commands that it answers', async () => {
    const world = await RedisWorld.start();
    const [client, other] = [world.connect(), world.connect(2)];
    await client.all('LPUSH k a', 'LPUSH working b');
    // A WATCH is a round of its own.
    client.socket.onData(Buffer.from('WATCH k\nLLEN k\nBLMOVE k working RIGHT LEFT 0\n'));
    void world.listeners[1]!.close();
    await world.run();
    expect([client.replies, client.isClosed, await other.ask('LLEN k')]).toEqual([['+OK', 1], true, 1]);
  });

  it('of a node answers a blocking move that was carried out, and nothing behind one that waits', async () => {
    const world = await RedisWorld.start();
    const [busy, woken, waiting, other] = [world.connect(), world.connect(), world.connect(), world.connect(2)];
    const move = (key: string) => `BLMOVE ${key} ${key}.working RIGHT LEFT 0`;
    await busy.all('LPUSH a 1 2', 'LPUSH b 0', 'LPOP b', ...['a', 'b'].map((key) => `LPUSH ${key}.working 0`));
    woken.send(move('b'));
    waiting.send('LPUSH before x', move('c'), 'LPUSH behind x');
    await world.run();
    busy.socket.onData(Buffer.from(`LPUSH b 3\n${move('a')}\n${move('a')}\n`));
    void world.listeners[1]!.close();
    await world.run();
    expect([busy, woken, waiting].map(({ replies, isClosed }) => [replies, isClosed])).toEqual([
      [[1, '1'], true],
      [['3'], true],
      [[1], true],
    ]);
    expect(await other.all('LRANGE a 0 -1', 'LLEN a.working', 'LLEN b.working', 'LLEN behind')).toEqual([
      ['2'],
      2,
      2,
      0,
    ]);
  });
});

it('answers LOADING until all nodes know lists', async () => {
  const world = await RedisWorld.start({
    versions: { shard: shardVersions.slice(0, 22), metadata: metadataVersions.slice(0, 22) },
  });
  expect(await world.connect().ask('LPUSH k x')).toMatch(/^-LOADING .*every node runs this release/);
  await expect(world.other().declare('k', { arguments: { 'x-redis-list': true } })).rejects.toThrow(
    /x-redis-list.*every node runs this release/,
  );
});

it.each([
  ['a long key', ['LPUSH', 'k'.repeat(256), 'job']],
  ['a key with a line break', ['LPUSH', 'a\nb', 'job']],
  ['a long channel name', ['PUBLISH', 'c'.repeat(256), 'job']],
  ['a string value', ['SET', 'result', 'job']],
  ['a long lock token', ['SET', 'lock', 't'.repeat(256), 'NX', 'PX', '1000']],
  ['too many keys', ['LMPOP', '3', 'a', 'b', 'c', 'LEFT']],
])('aborts a transaction with %s, which Redis would accept, and keeps the job', async (_, command) => {
  const client = (await RedisWorld.start({ nodes: 1, settings: { 'redis.keys.max': 2 } })).connect();
  expect(await client.ask('RPUSH working job', 'MULTI', 'LREM working 1 job', command, 'EXEC')).toMatch(/^-EXECABORT/);
  expect(await client.ask('LLEN working')).toBe(1);
});

it.each(['\n', 'a\rb'])('refuses the key %j, which no other protocol could name', async (key) => {
  const client = (await RedisWorld.start({ nodes: 1 })).connect();
  expect(await client.ask(['LPUSH', key, 'x'])).toMatch(/^-ERR invalid key .*line breaks/);
});

it('tells a client that asks for all commands which part of COMMAND it has', async () => {
  expect(await (await RedisWorld.start({ nodes: 1 })).connect().ask('COMMAND')).toMatch(
    'Supported COMMAND subcommands: DOCS',
  );
});

it('keeps a rate limit for clients that connect for each push, and lets pops pass', async () => {
  const world = await RedisWorld.start({ nodes: 1 });
  await world.change({ kind: 'setVhostLimit', vhost: '/', name: 'max-messages-per-second', value: 10 });
  await world.connect().ask(['RPUSH', 'k', ...Array(40).fill('x')]);
  const late = world.connect().send('LPOP k', 'RPUSH k y');
  await world.run(1_000);
  expect(late.replies).toEqual(['x']);
  expect(await late.take(2)).toEqual(['x', 40]);
});

it.each(['CLIENT INFO', 'INFO', 'CONFIG GET *'])(
  'takes few %s in a transaction, whose replies are made at once',
  async (command) => {
    const world = await RedisWorld.start({ nodes: 1 });
    expect(await world.connect().ask('MULTI', ...Array(1_100).fill(command), 'EXEC')).toMatch(/^-EXECABORT/);
  },
);

it('splits a long inline command only after the login', async () => {
  const line = Buffer.from(`RPUSH k${' x'.repeat(5_000)}\n`);
  const world = await RedisWorld.start({ nodes: 1 });
  expect(await world.connect().write(line).take()).toEqual([5_000]);
  expect(await world.connect().send('AUTH wrong').write(line).send('PING').take(3)).toEqual([
    error('WRONGPASS'),
    error('NOAUTH'),
  ]);
});

describe('under a limit of connections', () => {
  async function allow(value: number) {
    const { world, client } = await limited('.*', '.*', '.*');
    await world.change({ kind: 'setVhost', name: '1' });
    await world.change({ kind: 'setPermission', user: 'u', vhost: '1', configure: '.*', write: '.*', read: '.*' });
    await world.change({ kind: 'setUserLimit', user: 'u', name: 'max-connections', value });
    return { world, client, logIn: () => world.connect().ask('AUTH u u') };
  }

  it('a connection counts once for its user, whichever databases it uses', async () => {
    const { world, client, logIn } = await allow(1);
    expect(await client.all('SELECT 1', 'PUBLISH c x', 'SELECT 0', 'SELECT 1')).toEqual(['+OK', 0, '+OK', '+OK']);
    await world.change({ kind: 'setUserLimit', user: 'u', name: 'max-connections', value: 2 });
    expect([await logIn(), await logIn()]).toEqual(['+OK', error('ERR .*limit')]);
    await client.ask('QUIT');
    expect([await logIn(), await logIn()]).toEqual(['+OK', error('ERR .*limit')]);
  });

  it('it keeps its place in a virtual host as another user, and gets none in a full one', async () => {
    const { world, client } = await allow(1);
    await world.change({ kind: 'setVhostLimit', vhost: '/', name: 'max-connections', value: 2 });
    await world.change({ kind: 'setVhostLimit', vhost: '1', name: 'max-connections', value: 0 });
    expect(await client.all('AUTH guest guest', 'AUTH u u')).toEqual(['+OK', '+OK']);
    expect(await client.all('SELECT 1', 'PING')).toEqual([error('ERR .*is reached$')]);
  });

  it('a client that has left keeps its place until its pushes are stored', async () => {
    const { world, client } = await allow(1);
    client.socket.onData(encodeCommand('RPUSH k a'));
    client.socket.onClose(null);
    expect(world.brokers[1]!.counts.refusal('u', '/')).not.toBeNull();
    expect(await world.status('k')).toMatchObject({ ready: 1 });
    expect(world.brokers[1]!.counts.refusal('u', '/')).toBeNull();
  });
});

it.each(['MULTI', 'WATCH k', 'SELECT 1'])(
  'carries out nothing behind a %s whose login has failed for the moment',
  async (first) => {
    const world = await RedisWorld.start({ nodes: 1 });
    vi.spyOn(world.brokers[1]!, 'login').mockImplementationOnce((_user, _password, _address, reply) => {
      reply({ ok: false, error: new BrokerError('unavailable', 'no majority') });
      return () => {};
    });
    expect(await world.connect().all(first, 'LPUSH k a', 'EXEC')).toEqual([]);
    expect(await world.connect().ask('LLEN k')).toBe(0);
  },
);
