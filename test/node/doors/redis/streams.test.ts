// Streams and their consumer groups, through Redis's door. `test/interop` compares each command with Redis.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { defaultLimits } from '../../../../cluster/index.ts';
import { streamBounds } from '../../../../cluster/machine/streams/bounds.ts';
import { Ranges } from '../../../../cluster/machine/streams/ranges.ts';
import { machineVersions, metadataVersions, shardVersions } from '../../../../cluster/machine/versions.ts';
import { BrokerError } from '../../../../node/base/errors.ts';
import type { ReadRecords } from '../../../../node/broker/api.ts';
import { readStored } from '../../../../node/message/stored.ts';
import { foreign } from '../../../support/door-world.ts';
import { type RedisScript, RedisWorld } from '../../../support/redis-world.ts';
import type { Reply } from '../../../support/resp.ts';

type Terms = NonNullable<Parameters<typeof RedisWorld.start>[0]>;
type Entries = [id: string, fields: string[] | null][];

/** Ranges close after a few entries, so that most are read from segments. */
const smallRanges = { versions: { ...machineVersions, streams: { ...streamBounds, rangeBytesMax: 2_048 } } };

async function begin(terms: Terms = {}) {
  const world = await RedisWorld.start(terms);
  await world.until(() =>
    world.cluster.nodes.every(({ cluster }) => cluster.metadata.machineVersion === shardVersions.length),
  );
  return { world, client: world.connect(terms.nodes ?? 2) };
}

/** Adds entries with the values 0, 1, 2 …, some of them at a time. Returns their ids. */
async function fill(client: RedisScript, count: number, atOnce = count, padding = ''): Promise<string[]> {
  const ids: string[] = [];
  while (ids.length < count) {
    const commands = Array.from(
      { length: Math.min(atOnce, count - ids.length) },
      (_, at) => `XADD s * n ${ids.length + at}${padding}`,
    );
    ids.push(...((await client.all(...commands)) as string[]));
  }
  return ids;
}

const idsOf = (entries: Reply | undefined) => (entries as Entries).map(([id]) => id);
/** The entries of the first stream in the reply to a read. */
const firstOf = (reply: Reply | undefined) => (reply === null ? [] : (reply as [string, Entries][])[0]![1]);
const halvesOf = (id: string) => id.split('-').map(Number) as [number, number];
const take = (group = 'g', consumer = 'c', options = '') =>
  `XREADGROUP GROUP ${group} ${consumer} ${options}STREAMS s >`;

describe('entries', () => {
  it('have ids of their time and offset, and keep the order and bytes of their fields', async () => {
    const { world, client } = await begin();
    const odd = Buffer.from([0xff, 0, 13, 10]);
    const ids = await client.all(
      'XADD s * a 1',
      'XADD s * b 1 a 2 b 3',
      ['XADD', 's', '*', odd, odd],
      ['XADD', 's', '*', '', ''],
    );
    expect(ids.map((id) => halvesOf(id as string)[1])).toEqual([0, 1, 2, 3]);
    expect(Math.abs(halvesOf(ids[0] as string)[0] - world.cluster.clock.wall())).toBeLessThan(1_000);
    const fields = [['a', '1'], ['b', '1', 'a', '2', 'b', '3'], Array(2).fill(odd.toString('latin1')), ['', '']];
    expect(await world.connect(3).ask('XRANGE s - +')).toEqual(ids.map((id, at) => [id, fields[at]]));
  });

  it.each([
    ['the log', {}],
    ['segments', smallRanges],
    ['other nodes', { ...smallRanges, nodes: 5 }],
  ])('are found by any bound in %s', async (_, terms: Terms) => {
    const { world, client } = await begin(terms);
    const all = await fill(client, 120, 3, '.'.repeat(40));
    await client.ask('XTRIM s MAXLEN 110');
    const ids = all.slice(10);
    const reader = terms.nodes === undefined ? client : world.connect(nodeWithoutReplica(world));
    const bounds = all.filter((_, at) => at % 7 === 0).map(halvesOf);
    for (const [time, offset] of bounds)
      for (const bound of [
        [time, offset],
        [time, 0],
        [time, 999],
        [time, offset + 1],
        [time + 1, offset],
        [time - 1, offset],
      ]) {
        const order = (id: string) => halvesOf(id)[0] - bound[0]! || halvesOf(id)[1] - bound[1]!;
        const id = bound.join('-');
        const [from, upTo, after] = await reader.all(
          `XRANGE s ${id} + COUNT 4`,
          `XREVRANGE s ${id} -`,
          `XREAD STREAMS s ${id}`,
        );
        expect(idsOf(from), id).toEqual(ids.filter((one) => order(one) >= 0).slice(0, 4));
        expect(idsOf(upTo), id).toEqual(ids.filter((one) => order(one) <= 0).reverse());
        expect(idsOf(firstOf(after)), id).toEqual(ids.filter((one) => order(one) > 0));
      }
  });

  it('are trimmed exactly by an id within a segment, and never too far with ~', async () => {
    const { client } = await begin(smallRanges);
    const ids = await fill(client, 120, 3, '.'.repeat(40));
    const rough = (await client.ask(`XTRIM s MINID ~ ${ids[50]}`)) as number;
    expect(rough).toBeGreaterThan(0);
    expect(rough).toBeLessThan(50);
    expect(await client.all(`XTRIM s MINID ${ids[50]}`, 'XLEN s')).toEqual([50 - rough, 70]);
    expect(await client.ask(`XADD s MINID ${ids[80]} * a 1`, 'XLEN s')).toBe(41);
  });

  it('are shared with other protocols, whose bodies are never taken for RESP unchecked', async () => {
    const { world, client } = await begin();
    await client.all('XADD s * data text', 'XADD s * a 1 b 2');
    const other = world.other();
    const contentType = 'application/x-redis-fields';
    const bodies = [
      '*2\r\n$1\r\na\r\n$1\r\nb\r\n',
      '*2\r\n$1\r\na\r\n',
      '*1\r\n$1\r\na\r\n',
      '*2\r\n$1\r\na\r\n$1\r\nb\r\n+OK\r\n',
      '*0\r\n',
      '*2\r\n$01\r\na\r\n$1\r\nb\r\n',
    ];
    other.publish('s', 'plain');
    for (const body of bodies) other.channel.publish(foreign('s', body, { contentType }, ''), 0);
    await world.run();
    const entries = (await client.ask('XRANGE s - +')) as Entries;
    expect(entries.slice(2).map(([, fields]) => fields)).toEqual([
      ['body', 'plain'],
      ['a', 'b'],
      ...bodies.slice(1).map((body) => ['body', body]),
    ]);
    const request = { queue: 's', from: 'first', count: 2, bytesMax: 1e6, waitMilliseconds: 0 } as const;
    const { records } = await other.ask<ReadRecords>((reply) => other.connection.readRecords(request, reply));
    expect(records.map(({ message }) => readStored(message))).toMatchObject([
      { routingKey: 's', properties: { headers: { 'x-redis-field': 'data' } }, body: Buffer.from('text') },
      { properties: { contentType }, body: Buffer.from('*4\r\n$1\r\na\r\n$1\r\n1\r\n$1\r\nb\r\n$1\r\n2\r\n') },
    ]);
  });

  it('of a long reply are read as fast as the client takes them, and no message comes between them', async () => {
    const { world, client } = await begin();
    const ids = await fill(client, 400, 50, '.'.repeat(20_000));
    await client.all('HELLO 3', 'SUBSCRIBE c');
    client.stopReading();
    client.send('XRANGE s - +', 'XREVRANGE s + -');
    await world.run(500);
    expect(client.socket.bufferedBytes).toBeLessThan(2 * 1024 * 1024);
    await world.connect().ask('PUBLISH c news');
    client.readAgain();
    const [forwards, message, backwards] = await client.take(3);
    expect([idsOf(forwards), message, idsOf(backwards)]).toEqual([ids, ['message', 'c', 'news'], ids.toReversed()]);
  });

  it('that are deleted in the middle of a long reply end its connection', async () => {
    const { world, client } = await begin();
    await fill(client, 400, 50, '.'.repeat(20_000));
    client.stopReading();
    client.send('XRANGE s - +');
    await world.run(500);
    await world.connect().ask('DEL s');
    await world.run(1_000);
    client.readAgain();
    await world.until(() => client.isClosed);
    expect(client.replies).toEqual([]);
    expect(world.warnings.join()).toContain('deleted before the reply');
  });

  it.each([take('g', 'c', 'NOACK '), 'XREVRANGE s + -'])(
    'reach the client of %s although they are trimmed meanwhile',
    async (read) => {
      const { world, client } = await begin({
        versions: { ...machineVersions, streams: { ...streamBounds, rangeBytesMax: 1e6 } },
      });
      await fill(client, 300, 50, '.'.repeat(20_000));
      await client.ask('XGROUP CREATE s g 0');
      client.stopReading();
      client.send(read);
      await world.run(500);
      expect(await world.connect().all('XTRIM s MAXLEN 1', 'XLEN s')).toEqual([299, 1]);
      await world.run(5_000);
      client.readAgain();
      const [reply] = await client.take();
      expect(read.startsWith('XREADGROUP') ? firstOf(reply) : reply).toHaveLength(300);
    },
  );

  it('that are trimmed leave their stream after a while, also if nothing else happens', async () => {
    const { world, client } = await begin(smallRanges);
    await fill(client, 90, 3, '.'.repeat(40));
    await client.ask('XTRIM s MAXLEN 50');
    await world.run(20_000);
    await client.ask('XTRIM s MAXLEN 5');
    await world.run(25_000);
    expect(await world.status('s')).toMatchObject({ ready: 50 });
    await world.run(35_000);
    expect(await world.status('s')).toMatchObject({ ready: 5 });
  });

  it('make their stream again beside a client that deletes it', async () => {
    const { world, client } = await begin();
    await fill(client, 1);
    world.connect(3).send(...Array(40).fill(['DEL s', 'LLEN k']).flat());
    const replies = await client.all(...Array(20).fill(['XADD s * a 1', 'XGROUP CREATE s g $ MKSTREAM']).flat());
    expect(replies.filter((reply) => !/^(\d+-\d+$|\+OK|-BUSYGROUP)/.test(reply as string))).toEqual([]);
  });

  it('that wait for slow clients have a common bound, at which the oldest reply goes', async () => {
    const { world, client } = await begin({ settings: { 'redis.replies.bytes.max': 5 * 1024 * 1024 } });
    const ids = await fill(client, 3, 1, '.'.repeat(2_000_000));
    const slow = [ids[0], ids[1], ids[1], ids[2]].map((id) => ({ id, reader: world.connect() }));
    const discards = slow.map(({ reader }) => (reader.socket.discard = vi.fn()));
    for (let times = 0; times < 3; times++) expect(await world.connect().ask('XRANGE s - +')).toHaveLength(3);
    for (const { id, reader } of slow) {
      reader.stopReading();
      reader.send(`XRANGE s ${id} ${id}`);
      await world.run();
    }
    await world.run(3_000);
    expect(slow.map(({ reader }) => reader.isClosed)).toEqual([true, false, false, false]);
    // A socket that is only closed keeps its bytes for a while.
    expect(discards.map(({ mock }) => mock.calls.length)).toEqual([1, 0, 0, 0]);
  });

  it('count for that bound until the socket of an ended connection has closed', async () => {
    const { world, client } = await begin({ settings: { 'redis.replies.bytes.max': 3 * 1024 * 1024 } });
    const [first, second] = await fill(client, 2, 1, '.'.repeat(2_000_000));
    const reader = world.connect();
    const { close, discard } = Object.assign(reader.socket, { close: vi.fn(), discard: vi.fn() });
    reader.stopReading();
    reader.send(`XRANGE s ${first} ${first}`);
    await world.run();
    [...world.listeners[1]!.clients].at(-1)!.close(new BrokerError('connection-forced', 'by an operator'));
    await world.until(() => close.mock.calls.length > 0);
    expect(discard).not.toHaveBeenCalled();
    await world.connect().ask(`XRANGE s ${second} ${second}`);
    expect(discard).toHaveBeenCalledOnce();
  });

  it('can have 16 MiB', async () => {
    const { client } = await begin();
    const large = Buffer.alloc(streamBounds.bodyBytesMax, 'x');
    const replies = await client.all(
      ['XADD', 's', 'MAXLEN', 1, '*', 'a', large],
      ['XADD', 's', '*', 'a', Buffer.concat([large, large.subarray(-1)])],
      'XLEN s',
    );
    expect(replies).toEqual([
      expect.stringMatching(/^\d+-0$/),
      expect.stringMatching(/^-ERR an entry cannot be larger than/),
      1,
    ]);
  });
});

function nodeWithoutReplica({ cluster }: RedisWorld): number {
  const { metadata } = cluster.node(1).cluster;
  const { voters } = metadata.placement(metadata.queue('/', 's')!.shard)!;
  return cluster.nodes.find(({ node }) => !voters.includes(node))!.node;
}

describe('a consumer group', () => {
  it.each([
    ['the log', {}],
    ['segments', smallRanges],
    ['other nodes', { ...smallRanges, nodes: 5 }],
  ])('gives each entry in %s to one consumer, and knows its id', async (_, terms: Terms) => {
    const { world, client } = await begin(terms);
    const ids = await fill(client, 200, 3, '.'.repeat(40));
    await client.ask(`XGROUP CREATE s g ${ids[9]}`);
    const workers = world.cluster.nodes.map(({ node }) => world.connect(node));
    const got: string[][] = workers.map(() => []);
    for (let round = 0; round < 12; round++) {
      for (const [at, worker] of workers.entries()) worker.send(take('g', `c${at}`, 'COUNT 7 '));
      for (const [at, worker] of workers.entries()) got[at]!.push(...idsOf(firstOf((await worker.take())[0])));
    }
    expect(got.flat().sort((a, b) => halvesOf(a)[1] - halvesOf(b)[1])).toEqual(ids.slice(10));
    for (const [at, own] of got.entries())
      expect(idsOf(await workers[at]!.ask(`XPENDING s g - + 999 c${at}`))).toEqual(own);
    const wrong = `${halvesOf(ids[10]!)[0] + 1}-10`;
    expect(await client.all(`XACK s g ${wrong} 0-10`, ['XACK', 's', 'g', ...ids], 'XPENDING s g')).toEqual([
      0,
      190,
      [0, null, null, null],
    ]);
  });

  it('keeps its place and its pending entries through the loss of each node', async () => {
    const { world, client } = await begin(smallRanges);
    await client.ask('XGROUP CREATE s g $ MKSTREAM');
    const ids = await fill(client, 90, 3, '.'.repeat(40));
    for (const node of [1, 2, 3]) {
      const worker = world.connect((node % 3) + 1);
      world.kill(node);
      expect(idsOf(firstOf(await worker.ask(take('g', 'c', 'COUNT 30 '))))).toEqual(
        ids.slice(30 * node - 30, 30 * node),
      );
      await world.restart(node);
    }
    expect(idsOf(firstOf(await world.connect().ask('XREADGROUP GROUP g c STREAMS s 0')))).toEqual(ids);
  });

  it('that begins at an id of the future skips the entries before it', async () => {
    const { world, client } = await begin(smallRanges);
    await client.ask(`XGROUP CREATE s g ${Math.floor(world.cluster.clock.wall()) + 5_000} MKSTREAM`);
    await fill(client, 90, 3, '.'.repeat(40));
    expect(await client.ask(take())).toBeNull();
    await world.run(6_000);
    const late = await fill(client, 2);
    expect(idsOf(firstOf(await client.ask(take())))).toEqual(late);
  });

  it('tells of pending entries that were trimmed', async () => {
    const { client } = await begin();
    const ids = await fill(client, 3);
    await client.all('XGROUP CREATE s g 0', take(), 'XTRIM s MAXLEN 1');
    const last = [ids[2], ['n', '2']];
    expect(firstOf(await client.ask('XREADGROUP GROUP g c STREAMS s 0'))).toEqual([
      [ids[0], null],
      [ids[1], null],
      last,
    ]);
    expect(await client.ask('XAUTOCLAIM s g d 0 0')).toEqual(['0-0', [last], ids.slice(0, 2)]);
  });

  it('lets another consumer claim only what is idle, and an entry that is not pending only by force', async () => {
    const { world, client } = await begin(smallRanges);
    const ids = await fill(client, 90, 3, '.'.repeat(40));
    await client.all('XGROUP CREATE s g 0', take('g', 'c', 'COUNT 1 '));
    const claim = `XCLAIM s g d 1000 ${ids[0]} ${ids[5]} 1-6 JUSTID`;
    expect(await client.ask(claim)).toEqual([]);
    await world.run(1_100);
    expect(await client.all(claim, `${claim} FORCE`)).toEqual([[ids[0]], [ids[5]]]);
  });

  it('refuses more than its limits, and replaces the consumer that was silent longest', async () => {
    const settings = {
      'redis.groups.max': 1,
      'redis.consumers.max': 2,
      'redis.pending.max': 3,
      'redis.pending.reply.max': 2,
    };
    const { client } = await begin({ settings });
    const ids = await fill(client, 5);
    await client.all('XGROUP CREATE s g 0', 'XGROUP CREATECONSUMER s g old', 'XGROUP CREATECONSUMER s g young');
    expect(await client.ask('XGROUP CREATE s h 0')).toMatch(/^-OOM .*redis.groups.max/);
    expect(idsOf(firstOf(await client.ask(take())))).toEqual(ids.slice(0, 2));
    expect(((await client.ask('XINFO CONSUMERS s g')) as string[][]).map((row) => row[1])).toEqual(['c', 'young']);
    expect(idsOf(firstOf(await client.ask(take('g', 'young'))))).toEqual([ids[2]]);
    expect(await client.all(take(), take('g', 'third'), 'XPENDING s g - + 9')).toEqual(
      ['-OOM .*redis.pending.max', '-OOM .*redis.consumers.max', '-ERR .*redis.pending.reply.max'].map((text) =>
        expect.stringMatching(text),
      ),
    );
    expect(idsOf(firstOf(await client.ask(take('g', 'c', 'NOACK '))))).toEqual(ids.slice(3));
  });

  it('is served beside clients whose commands fill each log entry', async () => {
    const { world, client } = await begin();
    await fill(client, 10_000, 1_000);
    await client.all('XGROUP CREATE s g 0', take(), 'XGROUP CREATE s small 0');
    const busy = Array.from({ length: 12 }, () =>
      world.connect().send(...Array(30).fill('XAUTOCLAIM s g d 999999 0 COUNT 9999')),
    );
    await world.until(() => busy[0]!.replies.length > 0);
    expect(firstOf(await world.connect().ask(take('small', 'c', 'COUNT 1 ')))).toHaveLength(1);
    expect(Math.max(...busy.map(({ replies }) => replies.length))).toBeLessThan(10);
    expect(await client.ask(`XREADGROUP GROUP g c STREAMS ${'s '.repeat(10)}${'0 '.repeat(10).trim()}`)).toMatch(
      /^-ERR .*too many duplicate stream keys/,
    );
  });

  it('gives no entry of one stream if another one of the command lacks the group', async () => {
    const { client } = await begin();
    await client.all('XADD s * a 1', 'XADD t * a 1', 'XGROUP CREATE s g 0');
    expect(await client.all('XREADGROUP GROUP g c STREAMS s t > >', 'XPENDING s g')).toEqual([
      expect.stringMatching(/^-NOGROUP .*'t'/),
      [0, null, null, null],
    ]);
  });
});

describe('a reader that waits', () => {
  it('gets the next entry, also of a stream that is made, or made again, meanwhile', async () => {
    const { world, client } = await begin();
    const writer = world.connect(3);
    for (const before of ['PING', 'PING', 'DEL s']) {
      client.send('XREAD BLOCK 0 STREAMS t s $ $');
      await world.run();
      const id = await writer.ask(before, 'XADD s * a 1');
      expect(await client.take()).toEqual([[['s', [[id, ['a', '1']]]]]]);
    }
    const start = world.cluster.clock.now();
    expect(await client.ask('XREAD BLOCK 2500 STREAMS s $')).toBeNull();
    expect(world.cluster.clock.now() - start).toBeCloseTo(2_500, -2.5);
  });

  it('in a group asks only when its turn has come, and a burst reaches all', async () => {
    const { world, client } = await begin();
    await client.ask('XGROUP CREATE s g $ MKSTREAM');
    const workers = Array.from({ length: 100 }, (_, at) =>
      world.connect().send(take('g', `c${at}`, 'COUNT 1 BLOCK 0 ')),
    );
    await world.run(300);
    await fill(client, 1);
    await world.run(100);
    const idle = ((await client.ask('XINFO CONSUMERS s g')) as number[][]).map((row) => row[5]!);
    expect(idle.filter((milliseconds) => milliseconds < 250).length).toBeLessThan(4);
    await fill(client, 99);
    await world.until(() => workers.every(({ replies }) => replies.length === 1), 500);
    expect(new Set(workers.flatMap(({ replies }) => idsOf(firstOf(replies[0])))).size).toBe(100);
  });

  it('takes no entry once it has hung up', async () => {
    const { world, client } = await begin();
    await client.ask('XGROUP CREATE s g $ MKSTREAM');
    const leaving = world.connect().send(take('g', 'gone', 'BLOCK 0 '), 'LPUSH after x');
    await world.run();
    leaving.close();
    await world.run();
    await fill(client, 1);
    await world.run(2_000);
    expect(await client.all('XPENDING s g', 'LLEN after')).toEqual([[0, null, null, null], 0]);
    expect(world.brokers[1]!.links.waiting).toBe(0);
  });

  it.each([
    ['XGROUP DESTROY s g', expect.stringMatching(/^-NOGROUP/)],
    ['DEL s', expect.stringMatching(/^-NOGROUP/)],
    ['XGROUP SETID s g 0', [['s', [[expect.any(String), ['n', expect.any(String)]]]]]],
  ])('notices %s', async (command, reply) => {
    const { world, client } = await begin();
    await fill(client, 5);
    await client.ask('XGROUP CREATE s g $');
    const workers = [1, 1, 1, 3].map((node) => world.connect(node).send(take('g', 'c', 'COUNT 1 BLOCK 0 ')));
    await world.run();
    await client.ask(command);
    await world.run(1_200);
    for (const { replies } of workers) expect(replies).toEqual([reply]);
  });

  it('holds back the commands behind it', async () => {
    const { world, client } = await begin();
    client.send('XREAD BLOCK 0 STREAMS s $', 'LPUSH k x', 'XADD t * a 1');
    await world.run(500);
    const other = world.connect();
    expect(await other.ask('EXISTS k t')).toBe(0);
    await other.ask('XADD s * a 1');
    expect((await client.take(3))[1]).toBe(1);
  });
});

describe('a transaction with streams', () => {
  it('of one stream is one log entry', async () => {
    const { client } = await begin();
    await fill(client, 1);
    const replies = (await client.ask(
      'MULTI',
      ...Array(50).fill('XADD s MAXLEN 40 * a 1'),
      'XLEN s',
      'EXEC',
    )) as string[];
    expect(replies.at(-1)).toBe(40);
    expect(new Set(replies.slice(0, -1).map((id) => halvesOf(id)[0])).size).toBe(1);
  });

  it('is carried out in order with locks and keys', async () => {
    const { client } = await begin();
    const [id] = await fill(client, 1);
    await client.all('XGROUP CREATE s g 0', take());
    const commands = [
      'SET k t NX',
      'XAUTOCLAIM s g d 0 0 JUSTID',
      'GET k',
      'DEL k s',
      'XLEN s',
      'XADD s * a 1',
      'TYPE s',
      'PING',
    ];
    expect(await client.ask('MULTI', ...commands, 'EXEC')).toEqual([
      '+OK',
      ['0-0', [id], []],
      't',
      2,
      0,
      expect.stringMatching(/-1$/),
      '+stream',
      '+PONG',
    ]);
    expect(await client.ask('MULTI', 'EXISTS s', 'DEL s', 'EXEC')).toEqual([1, 1]);
  });

  it('stops after an XADD that fails, so that nothing is acknowledged without its copy', async () => {
    const { world, client } = await begin();
    const [id] = await fill(client, 1);
    await world.other().declare('queue');
    await client.all('XGROUP CREATE s g 0', take(), 'SET k t NX');
    const replies = await client.all(
      'MULTI',
      'XADD queue * a 1',
      `XACK s g ${id}`,
      'DEL k',
      'XPENDING s g',
      'EXEC',
      'GET k',
    );
    expect(replies.slice(-2)).toEqual([Array(4).fill(expect.stringMatching(/^-WRONGTYPE .*'queue'/)), 't']);
    for (const add of ['XADD dead 1-1 a 1', `XADD ${'x'.repeat(256)} * a 1`])
      expect(await client.ask('MULTI', add, `XACK s g ${id}`, 'EXEC')).toMatch(/^-EXECABORT/);
    expect(await client.ask(`XACK s g ${id}`)).toBe(1);
  });

  it.each([
    [['MULTI', 'XADD s * a 1', 'LPUSH k x'], 'stream commands and list commands'],
    [['WATCH k', 'MULTI', 'XADD s * a 1'], 'WATCH'],
    [['MULTI', 'XADD s * a 1', 'XRANGE s - +', 'DEL s'], 'before they are read'],
    [['MULTI', 'XADD s * a 1', 'XREAD STREAMS s 0', 'XTRIM s MAXLEN 0'], 'before they are read'],
  ])('is refused as a whole: %j', async (commands, text) => {
    const { client } = await begin();
    expect(await client.ask(...commands, 'EXEC')).toMatch(new RegExp(`^-EXECABORT .*${text}`));
    expect(await client.ask('EXISTS s k')).toBe(0);
  });
});

it.each([
  ['many requests', Array(300).fill('XRANGE s 9999999999999 +')],
  ['long requests', Array(10).fill(`XACK s g${' 1-1'.repeat(1_000)}`)],
])('%s do not stay in the log because of one record', async (_, commands) => {
  const { world, client } = await begin({
    limits: { streams: { ...defaultLimits.streams, closeRequestBytes: 50_000 } },
  });
  await fill(client, 1);
  const closing = vi.spyOn(Ranges.prototype, 'add');
  onTestFinished(() => closing.mockRestore());
  const isClosed = () => closing.mock.calls.length > 0;
  await world.run(5_000);
  expect(isClosed()).toBe(false);
  await client.all(...commands);
  await world.until(isClosed);
  expect(await client.ask('XRANGE s - +')).toHaveLength(1);
});

it('keys are streams or lists, and say so', async () => {
  const { client } = await begin();
  await client.all('XADD s * a 1', 'LPUSH k x');
  const wrong = expect.stringMatching(/^-WRONGTYPE/);
  expect(
    await client.all(
      'LPUSH s x',
      'XADD k * a 1',
      'XLEN k',
      'TYPE s',
      'EXISTS s k s none',
      'DBSIZE',
      'SCAN 0 TYPE stream',
    ),
  ).toEqual([...[wrong, wrong, wrong, '+stream', 3, 2], ['0', ['s']]]);
  expect(await client.all('DEL s k s none', 'KEYS *', 'XADD s NOMKSTREAM * a 1', 'XADD s * a 1')).toEqual([
    2,
    [],
    null,
    expect.stringMatching(/-0$/),
  ]);
});

it('neither lists nor deletes the streams and topics of other protocols, nor lists queues that are no lists', async () => {
  const { world, client } = await begin();
  const other = world.other();
  await other.declare('events', { arguments: { 'x-queue-type': 'stream' } });
  await other.declare('ranked', { arguments: { 'x-max-priority': 5 } });
  other.publish('ranked', 'job');
  const topic = { kind: 'create', name: 'orders', partitions: 1, settings: {}, isOfKafka: true } as const;
  await other.ask((reply) => other.channel.changeTopic(topic, reply));
  await client.all('XADD own * a 1', 'XADD events * a 1', 'XADD orders-0 * a 1');
  const toTopic = expect.stringMatching(/^-WRONGTYPE .*'orders-0'/);
  expect(await client.all('XADD orders * a 1', 'XGROUP CREATE orders g 0 MKSTREAM')).toEqual([toTopic, toTopic]);
  expect(await client.all('KEYS *', 'SCAN 0', 'DBSIZE')).toEqual([['own'], ['0', ['own']], 1]);
  const notDeleted = (command: string) => expect.stringMatching(`^-ERR stream .* was not deleted: .*warren ${command}`);
  expect(await client.all('DEL events', 'UNLINK own orders-0', 'MULTI', 'DEL events', 'EXEC')).toEqual([
    notDeleted('streams delete events'),
    notDeleted('topics delete orders'),
    '+OK',
    notDeleted('streams delete events'),
    expect.stringMatching(/^-EXECABORT/),
  ]);
  expect(await client.all('XLEN events', 'XLEN orders-0', 'TYPE events')).toEqual([1, 1, '+stream']);
});

it('a node that has stood still lists the keys that were made meanwhile', async () => {
  const { world, client } = await begin();
  const late = world.connect(3);
  await late.ask('LPUSH earlier x');
  world.cluster.pause(3);
  expect(await client.ask('LPUSH later x')).toBe(1);
  late.socket.onData(Buffer.from('KEYS *\n'));
  world.cluster.resume(3);
  expect(await late.take()).toEqual([['earlier', 'later']]);
});

it('a user needs write to add, read to read, and configure to make, trim or delete', async () => {
  const { world, client } = await begin();
  await client.ask('XGROUP CREATE s g $ MKSTREAM');
  await world.change({ kind: 'setUser', name: 'u', tags: [] });
  const allow = (write: string, read: string) =>
    world.change({ kind: 'setPermission', user: 'u', vhost: '/', configure: '', write, read });
  await allow('.*', '');
  const user = world.connect();
  await user.ask('AUTH u u');
  const refused = (commands: string[]) => commands.map(() => expect.stringMatching(/^-NOPERM/));
  const reading = [
    'XRANGE s - +',
    'XREAD STREAMS s 0',
    take(),
    'XACK s g 0-1',
    'XINFO STREAM s',
    'XGROUP DESTROY s g',
    'XPENDING s g',
  ];
  expect(await user.all(...reading, 'XADD s * a 1')).toEqual([...refused(reading), expect.stringMatching(/-0$/)]);
  await allow('.*', '.*');
  const changing = [
    'XADD new * a 1',
    'XGROUP CREATE new g $ MKSTREAM',
    'XADD s MAXLEN 0 * a 1',
    'XTRIM s MAXLEN 0',
    'XTRIM s MINID 9',
    'DEL s',
    'SET k t NX',
  ];
  expect(await user.all(...changing, 'XLEN s')).toEqual([...refused(changing), 1]);
  user.send('XREAD BLOCK 0 STREAMS s $');
  await world.run();
  await allow('', 'other');
  expect(await user.take()).toEqual(refused(['XREAD']));
});

it('XADD is refused during a disk alarm and makes no stream, and consumers go on', async () => {
  const mib = 1024 * 1024;
  const { world, client } = await begin({
    nodes: 1,
    limits: { disk: { freeBytesMin: 4 * mib, reserveBytes: mib, checkMilliseconds: 100 } },
  });
  const ids = await fill(client, 1);
  const { disk, cluster } = world.cluster.node(1);
  disk.put('filler', Buffer.alloc(40 * mib));
  disk.capacity = disk.usedBytes() + 2 * mib;
  await world.until(() => cluster.alarm !== null);
  const full = expect.stringMatching(/^-OOM/);
  expect(await client.all('XADD s * a 1', 'XADD new * a 1', 'EXISTS new')).toEqual([full, full, 0]);
  expect(idsOf(firstOf(await client.ask('XGROUP CREATE s g 0', take())))).toEqual(ids);
});

it('without a majority, commands get LOADING', async () => {
  const { world, client } = await begin();
  await client.ask('XGROUP CREATE s g $ MKSTREAM');
  const waiting = world.connect(2).send(take('g', 'c', 'BLOCK 0 '));
  await world.run();
  for (const node of [1, 3]) world.kill(node);
  const loading = expect.stringMatching(/^-LOADING/);
  expect(await client.all('XADD s * a 1', 'XRANGE s - +')).toEqual([loading, loading]);
  expect(await waiting.take()).toEqual([loading]);
});

it('streams and locks wait for the end of an upgrade, and lists go on', async () => {
  const world = await RedisWorld.start({
    versions: { shard: shardVersions.slice(0, 23), metadata: metadataVersions.slice(0, 23) },
  });
  await world.until(() => world.cluster.node(1).cluster.metadata.machineVersion === 23);
  const early = expect.stringMatching(/^-LOADING .*every node runs this release/);
  expect(
    await world.connect().all('XADD s * a 1', 'SET l t NX', 'LPUSH k a b', 'TYPE k', 'EXISTS k s', 'DEL k'),
  ).toEqual([early, early, 2, '+list', 1, 1]);
});
