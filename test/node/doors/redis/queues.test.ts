// Lists as queues of other protocols.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Expirations } from '../../../../cluster/machine/queue/expirations.ts';
import { foreign } from '../../../support/door-world.ts';
import { RedisWorld } from '../../../support/redis-world.ts';
import { StompWorld } from '../../../support/stomp-world.ts';

const beside = { 'x-redis-list': true };

async function begin(terms: Parameters<typeof RedisWorld.start>[0] = {}) {
  const world = await RedisWorld.start(terms);
  const other = world.other();
  const publish = async (queue: string, ...bodies: string[]) => {
    for (const body of bodies) other.publish(queue, body);
    await world.run();
  };
  const client = world.connect(terms.nodes ?? 2);
  /** A consumer of `k` takes 150 messages so quickly that it may get a reserve. */
  const consumeQuickly = async () => {
    await other.consume('k', { prefetch: 1 });
    for (let at = 0; at < 150; at++) {
      await world.until(() => other.delivered.length > at);
      const { consumer, leaseOrdinal } = other.delivered[at]!;
      other.channel.settle('accept', consumer, leaseOrdinal, 1);
    }
    await world.run(5);
  };
  /** Publishes to the list `k`, whose front is on the right, and lets a consumer get a reserve. */
  const leaseAhead = async (bodies: string[] = Array(300).fill('job')) => {
    await client.ask('LPUSH k x', 'RPOP k');
    await publish('k', ...bodies);
    await consumeQuickly();
    const [consumer] = world.brokers[1]!.consumers.values();
    expect(consumer!.nextLease - 1).toBeGreaterThan(other.delivered.length);
  };
  /** Declares lists, and binds them to `amq.fanout`. */
  const fanOut = async (names: string) => {
    for (const name of names) {
      await other.declare(name, { arguments: beside });
      const destination = { kind: 'queue', name } as const;
      await other.ask((reply) =>
        other.channel.bind({ source: 'amq.fanout', destination, routingKey: '', arguments: {} }, reply),
      );
    }
  };
  return { world, other, publish, client, consumeQuickly, leaseAhead, fanOut };
}

it('does not list or delete the subscriptions of other protocols', async () => {
  const { other, publish, client } = await begin({ nodes: 1 });
  const names = ['mqtt-subscription-sensorqos1', 'mqtt-share-workers', 'stomp-subscription-app.news', 'durable'];
  for (const name of [...names, 'jobs']) {
    await other.declare(name);
    await publish(name, 'm');
  }
  const destination = { kind: 'queue', name: 'durable' } as const;
  const binding = { source: 'amq.topic', destination, routingKey: 't', arguments: { 'x-jms-subscription': true } };
  await other.ask<void>((reply) => other.channel.bind(binding, reply));
  expect(await client.all('KEYS *', 'DBSIZE')).toEqual([['jobs'], 1]);
  for (const name of names)
    expect(await client.all(`DEL ${name}`, `LLEN ${name}`)).toEqual([expect.stringContaining('was not deleted'), 1]);
});

describe('a shared list', () => {
  it.each(['LPUSH', 'RPUSH'])('gives a consumer what %s has added, first in, first out', async (push) => {
    const { world, other, publish, client } = await begin();
    await client.ask(`${push} k a b`);
    await publish('k', 'c');
    expect(await client.ask(`${push} k d`)).toBe(4);
    await other.consume('k');
    await client.ask(`${push} k e`);
    await world.run();
    expect(other.bodies).toEqual([...'abcde']);
    other.close();
    await world.run();
    expect(await client.ask(`${push === 'LPUSH' ? 'RPOP' : 'LPOP'} k 9`)).toEqual([...'abcde']);
  });

  it('does not turn round when a consumer returns all of it', async () => {
    const { world, other, client } = await begin();
    await client.ask('LPUSH k a b c');
    await other.consume('k');
    other.close();
    await world.run();
    expect(await client.ask('LPOP k 3')).toEqual([...'cba']);
  });

  it.each(['LLEN k', 'LRANGE k 0 -1', 'LINDEX k -1', 'LPOS k a', 'LTRIM k 0 -1', 'LREM k 0 none'])(
    'gives a worker the same order after %s as without it',
    async (read) => {
      const { other, publish, client } = await begin({ nodes: 1 });
      await other.declare('k');
      for (const [commands, order] of [
        [['RPOP k 2'], 'ab'],
        [['LPOP k 2'], 'ab'],
        [['LPUSH k x', 'RPOP k 3'], 'bax'],
        [['RPOP k 2'], 'ab'],
        [['RPUSH k x', 'RPOP k 3'], 'xab'],
      ] as const) {
        await publish('k', 'a', 'b');
        expect(await client.ask(read, ...commands)).toEqual([...order]);
      }
    },
  );

  it.each([
    ['LINDEX k 0', 'LPOP k'],
    ['LRANGE k 0 0', 'LTRIM k 1 -1'],
  ])('shows by %s the element that %s then removes', async (read, removal) => {
    const { world, other, publish, client } = await begin({ nodes: 1 });
    await other.declare('k');
    await publish('k', 'a', 'b', 'c');
    expect([(await client.all(read, removal))[0]].flat()).toEqual(['a']);
    await other.consume('k');
    await world.run();
    expect(other.bodies).toEqual(['b', 'c']);
  });

  it.each(['LINDEX k -1', 'LRANGE k -2 -1', 'LTRIM k 0 -3', 'LTRIM k 0 -11', 'LTRIM k 0 1', 'LTRIM k -2 -1'])(
    'rejects %s until a pop or a push has decided the ends',
    async (command) => {
      const { other, publish, client } = await begin({ nodes: 1 });
      await other.declare('k');
      await publish('k', ...'abcd');
      const rejected = expect.stringMatching(/^-ERR cannot read or trim the right end of the list 'k' yet/);
      expect(await client.all('LRANGE k 0 -1', command, 'LRANGE k 0 -1')).toEqual([[...'abcd'], rejected, [...'abcd']]);
      expect(await client.all('RPOP k', 'LINDEX k -1', command)).toEqual([
        'a',
        'b',
        command === 'LTRIM k -2 -1' ? expect.stringMatching(/^-ERR .*unread/) : expect.not.stringMatching(/^-/),
      ]);
    },
  );

  it('keeps its ends after a batch worker has trimmed it', async () => {
    const { other, publish, client } = await begin({ nodes: 1 });
    await other.declare('k');
    await publish('k', ...'abcd');
    expect(await client.ask('LRANGE k 0 1', 'LTRIM k 2 -1', 'LPUSH k b', 'LRANGE k 0 1')).toEqual(['b', 'c']);
    await publish('k', 'e');
    expect(await client.ask('LTRIM k 2 -1', 'LRANGE k 0 -1')).toEqual(['d', 'e']);
  });

  it('shows on the left what LPOP removes, whichever end was the front before it was refilled', async () => {
    const { other, publish, client } = await begin({ nodes: 1 });
    await other.declare('k');
    await client.ask('LPUSH k a', 'RPOP k');
    await publish('k', ...'bcd');
    expect(await client.all('LINDEX k -1', 'LINDEX k 0', 'LPOP k')).toEqual([expect.stringMatching(/^-ERR/), 'b', 'b']);
  });

  it('lets a transaction push and then cut the right end', async () => {
    const { other, publish, client } = await begin({ nodes: 1 });
    await other.declare('k');
    await publish('k', ...'abc');
    expect(await client.ask('MULTI', 'LPUSH k x', 'LTRIM k 0 1', 'EXEC', 'LRANGE k 0 -1')).toEqual(['x', 'c']);
  });

  describe('that has been reversed', () => {
    const rejected = expect.stringMatching(/^-ERR LTRIM .*unread messages.*'k'/);

    it.each(['abcde', 'abc'])(
      "rejects a batch worker's LTRIM of %s after another worker's pop from the other end",
      async (all) => {
        const { other, publish, client } = await begin({ nodes: 1 });
        await other.declare('k');
        await publish('k', ...all);
        const replies = await client.all('LRANGE k 0 1', 'RPOP k', 'LTRIM k 2 -1', 'RPOP k 9');
        expect(replies).toEqual([[...'ab'], 'a', rejected, [...all.slice(1)]]);
      },
    );

    it.each([
      ['LPUSH k a', 'LRANGE k 0 9', 'LTRIM k 1 -1'],
      ['RPUSH k a', 'LRANGE k -9 -1', 'LTRIM k 0 -2'],
    ])('rejects an LTRIM of unread messages after %s to the empty list', async (push, read, trim) => {
      const { other, publish, client } = await begin({ nodes: 1 });
      await other.declare('k');
      expect(await client.ask(push, read)).toEqual(['a']);
      await publish('k', 'b');
      expect(await client.all(trim, 'LLEN k')).toEqual([rejected, 2]);
    });

    it.each([
      'MULTI;LRANGE k 0 1;RPOP k;LTRIM k 2 -1;EXEC',
      'LPUSH k x;MULTI;LINDEX k 0;LTRIM k 2 -1;EXEC',
      'MULTI;RPOP k 0;LTRIM k 0 1;EXEC',
    ])('rejects %s, which would remove unread messages', async (commands) => {
      const { other, publish, client } = await begin({ nodes: 1 });
      await other.declare('k');
      await publish('k', ...'abcde');
      expect(await client.ask(...commands.split(';'))).toMatch(/^-(ERR|EXECABORT)/);
      expect(await client.ask('LLEN k')).toBeGreaterThanOrEqual(5);
    });

    it.each([
      ['RPOP k', 'LPOP k 2', 'edcb'],
      ['RPOP k', 'LMOVE k k LEFT RIGHT', 'edcb'],
      ['RPUSH k x', 'LPOP k', 'edcbax'],
      ['LPUSH k x', 'BLPOP k 1', 'xedcba'],
    ])('after a read and %s rejects %s once, and removes nothing', async (reversal, pop, left) => {
      const { other, publish, client } = await begin({ nodes: 1 });
      await other.declare('k');
      await client.ask('LPUSH k z', 'RPOP k');
      await publish('k', ...'abcde');
      expect(await client.ask('LRANGE k 0 1')).toEqual([...'ab']);
      expect(await client.ask(reversal, pop)).toMatch(/^-ERR .*'k'.*reversed/);
      expect(await client.all('LRANGE k 0 -1', 'LPOP k')).toEqual([[...left], left[0]]);
    });

    it('rejects a transaction once that reverses the list after a read and then pops from the left', async () => {
      const { other, publish, client } = await begin({ nodes: 1 });
      await other.declare('k');
      await publish('k', ...'abc');
      const transaction = ['MULTI', 'RPOP k', 'LPOP k', 'EXEC'];
      expect(await client.ask('LINDEX k 0', ...transaction)).toMatch(/^-(ERR|EXECABORT).*reversed/);
      expect(await client.ask(...transaction)).toEqual([...'ac']);
    });

    it('forgets a read when the list has been empty', async () => {
      const { other, publish, client } = await begin({ nodes: 1 });
      await other.declare('k');
      await publish('k', ...'ab');
      expect(await client.ask('LINDEX k 0', 'RPOP k 2', 'LPUSH k c d', 'LPOP k 2')).toEqual([...'dc']);
      await publish('k', ...'ef');
      await client.ask('LINDEX k 0', 'RPOP k 2');
      await publish('k', ...'ghi');
      expect(await client.all('RPOP k', 'LPOP k')).toEqual([...'gi']);
    });

    it('lets a transaction remove what it has read', async () => {
      const { other, publish, client } = await begin({ nodes: 1 });
      await other.declare('k');
      await client.ask('LPUSH k a');
      await publish('k', ...'bc');
      expect(await client.ask('MULTI', 'LRANGE k 0 1', 'LTRIM k 2 -1', 'EXEC')).toEqual([[...'cb'], '+OK']);
      expect(await client.ask('LRANGE k 0 -1')).toEqual(['a']);
    });

    it.each(['RPOP k', 'LINDEX k 0'])('can be emptied by an LTRIM without a range after %s', async (first) => {
      const { other, publish, client } = await begin({ nodes: 1 });
      await other.declare('k');
      await publish('k', ...'abc');
      expect(await client.all(first, 'LTRIM k 1 0', 'LLEN k')).toEqual(['a', '+OK', 0]);
    });

    it('can be trimmed at its back again once only pushes have filled it', async () => {
      const { other, publish, client } = await begin({ nodes: 1 });
      await other.declare('k');
      await publish('k', 'a');
      expect(await client.ask('RPOP k', 'LPUSH k b c d', 'LTRIM k 1 -1', 'LRANGE k 0 -1')).toEqual([...'cb']);
    });
  });

  it('gives a batch worker every element once, whatever a monitor has read', async () => {
    const { other, publish, client } = await begin({ nodes: 1 });
    await other.declare('k');
    await publish('k', ...'abc');
    expect(await client.ask('LINDEX k -1', 'LRANGE k 0 1')).toEqual(['a', 'b']);
    await publish('k', 'd');
    expect(await client.ask('LTRIM k 2 -1', 'LRANGE k 0 -1')).toEqual(['c', 'd']);
  });

  it('keeps its ends while it has messages, and not a guess beyond that', async () => {
    const { other, publish, client } = await begin({ nodes: 1 });
    await client.ask('RPUSH k a');
    await publish('k', 'b', 'c');
    await other.get('k');
    expect(await client.ask('RPOP k')).toBe('c');
    await other.declare('j');
    await publish('j', 'a');
    await client.ask('LRANGE j 0 0', 'RPOP j');
    await publish('j', 'b', 'c');
    expect(await client.ask('LPUSH j d', 'RPOP j 3')).toEqual([...'bcd']);
  });

  it('wakes a client that has waited before the queue was declared, in any shard', async () => {
    const { world, other, publish, client } = await begin({ nodes: 1 });
    for (const name of 'abc') {
      client.send(`BRPOP ${name} 0`);
      await world.run();
      await other.declare(name);
      await publish(name, '1', '2', '3');
      expect(await client.take()).toEqual([[name, '1']]);
      expect(await client.all(`BRPOPLPUSH ${name} ${name}-working 0`, `LREM ${name}-working 1 2`)).toEqual(['2', 1]);
    }
    expect(await client.ask('MULTI', 'BRPOP a b c 0', 'EXEC')).toMatch(/^-CROSSSLOT .*x-redis-list/);
    expect(await client.all('DBSIZE', 'EXISTS a b c d', 'DEL a b c d', 'DBSIZE')).toEqual([3, 3, 3, 0]);
  });

  it('is popped among those of other shards, by the order of the keys', async () => {
    const { world, other, publish, client } = await begin({ nodes: 1 });
    for (const name of 'abc') await other.declare(name);
    const pop = 'BRPOP none a b c';
    expect(
      await client.all('LPUSH c 1', 'LPUSH b 2', `${pop} 0`, `${pop} 0`, `${pop} 0.3`, 'LMPOP 3 a b c LEFT'),
    ).toEqual([1, 1, ['b', '2'], ['c', '1'], null, null]);
    client.send(`${pop} 0`, 'LLEN b');
    await world.run(500);
    await publish('b', '3', '4');
    expect(await client.take(2)).toEqual([['b', '3'], 1]);
  });

  it('is awaited across shards without entries, and within the limits', async () => {
    const { world, other, client } = await begin({ nodes: 1, settings: { 'redis.waiting.max': 1 } });
    for (const name of 'abc') await other.declare(name);
    expect(await client.ask('BRPOP a b c a b c a b c 1')).toMatch(/^-CROSSSLOT/);
    client.send('BRPOP a b c 2');
    await world.run(300);
    const { cluster } = world.cluster.node(1);
    const batches = () => [1, 2, 3].map((shard) => cluster.pipe(shard).appliedSequence);
    const before = batches();
    await world.run(500);
    expect(batches()).toEqual(before);
    expect(await world.connect().ask('BRPOP a b c 1')).toMatch('redis.waiting.max');
    expect(await client.take()).toEqual([null]);
    expect(await world.connect().ask('BRPOP a b c 0.1')).toBeNull();
  });

  it('wakes one of the clients that wait across shards for each element, in their order', async () => {
    const { world, other, publish } = await begin({ nodes: 1 });
    for (const name of 'abc') await other.declare(name);
    const workers = [];
    while (workers.length < 20) {
      workers.push(world.connect().send('BRPOP a b c 0'));
      await world.run(20);
    }
    const { cluster } = world.cluster.node(1);
    const looks = vi.spyOn(cluster, 'queueStatus');
    const commands = [1, 2, 3].map((shard) => vi.spyOn(cluster.pipe(shard), 'list'));
    await publish('c', 'x', 'y');
    await world.run(900);
    expect(workers.map(({ replies }) => replies.length)).toEqual([1, 1, ...Array(18).fill(0)]);
    expect(commands.flatMap(({ mock }) => mock.calls)).toHaveLength(2 * 3);
    expect(looks.mock.calls.length).toBeLessThanOrEqual(11 * 3);
  });

  it('ends a wait across shards when its client hangs up or loses a right', async () => {
    const { world, other, client } = await begin({ nodes: 1 });
    const allow = (read: string) =>
      world.change({ kind: 'setPermission', user: 'ann', vhost: '/', configure: '', write: '', read });
    await world.change({ kind: 'setUser', name: 'ann', tags: [] });
    await allow('.*');
    for (const name of 'ab') await other.declare(name);
    const leaving = world.connect().send('BRPOP a b 0');
    client.send('AUTH ann ann', 'BRPOP a b 0');
    await world.run(500);
    leaving.close();
    await allow('a');
    expect(await client.take(2)).toEqual(['+OK', expect.stringMatching(/^-NOPERM/)]);
    expect(world.brokers[1]!.links.waiting).toBe(0);
  });

  it('stays in its shard once it has had an element', async () => {
    const { other, client } = await begin({ nodes: 1 });
    await client.ask('LPUSH high x', 'LPUSH low x', 'RPOP low');
    await other.declare('far');
    expect(await client.ask('RPOPLPUSH far low')).toMatch(/^-CROSSSLOT/);
    expect(await client.ask('RPOPLPUSH high low')).toBe('x');
  });

  it('forgets the guess of a read before a consumer gets messages', async () => {
    const { world, other, publish, client } = await begin({ nodes: 1 });
    await other.declare('k');
    await publish('k', 'a');
    await client.ask('LINDEX k 0', 'RPOP k');
    await other.consume('k');
    await publish('k', 'b', 'c');
    other.close();
    await world.run();
    expect(await client.ask('RPOP k 2')).toEqual(['b', 'c']);
  });

  it('keeps the target of a waiting move in its shard', async () => {
    const { world, other, client } = await begin({ nodes: 1 });
    for (const name of 'ab') await other.declare(name);
    world.connect().send('BRPOPLPUSH a working 0');
    await world.run();
    expect(await client.ask('BRPOPLPUSH b working 1')).toMatch(/^-CROSSSLOT/);
  });

  it('forgets the guess of a read before delayed messages come', async () => {
    const { world, other, publish, client } = await begin({ nodes: 1 });
    await other.declare('k');
    await publish('k', 'a');
    await client.ask('LINDEX k 0', 'RPOP k');
    for (const body of 'bc') other.channel.publish(foreign('k', body, { headers: { 'x-delay': 50 } }, ''), 0);
    await world.run(500);
    expect(await client.ask('RPOP k 2')).toEqual(['b', 'c']);
  });

  it('takes an empty target along to the shard in which its source is declared', async () => {
    const { world, other, publish, client } = await begin({ nodes: 1 });
    for (const name of 'abc') {
      client.send(`BRPOPLPUSH ${name} ${name}-working 0`);
      await world.run();
      await other.declare(name);
      await publish(name, '1');
      expect(await client.take()).toEqual(['1']);
    }
    expect(await client.all('RPOPLPUSH a b-working', 'RPOPLPUSH a c-working')).toContainEqual(
      expect.stringMatching(/^-CROSSSLOT/),
    );
    expect(await client.ask('EXISTS a-working b-working c-working')).toBe(3);
  });

  it.each([
    ['LLEN k', (length: unknown) => length, 0],
    ['LPUSH k x', (length: unknown) => length, 1],
    ['LRANGE k 0 -1', (all: unknown) => (all as unknown[]).length, 0],
    ['LREM k 0 job', (removed: unknown) => removed, 0],
  ])('has for %s what a quick consumer was leased ahead', async (command, count, added) => {
    const { other, client, leaseAhead } = await begin();
    await leaseAhead();
    const reply = await client.ask(command);
    expect(count(reply)).toBe(300 + added - other.delivered.length);
  });

  it.each([
    ['RPUSH k x', 155],
    ['RPUSH k x', 180],
    ['LMOVE j k RIGHT RIGHT', 155],
    ['LMOVE j k RIGHT RIGHT', 180],
  ])('keeps its order if %s adds at the front of a reserve, of %i elements in all', async (command, length) => {
    const { other, client, leaseAhead } = await begin();
    const elements = Array.from({ length }, (_, at) => `${at}`);
    await client.ask('LPUSH j x');
    await leaseAhead(elements);
    const popped = await client.ask(command, 'LPUSH k last', 'RPOP k 99');
    expect(popped).toEqual(['x', ...elements.slice(other.delivered.length), 'last']);
  });

  it('keeps an order of its own when a quick consumer becomes slow', async () => {
    const { world, other, client, consumeQuickly } = await begin();
    const elements = Array.from({ length: 170 }, (_, at) => `${at}`);
    await client.ask('LPUSH k last', ['RPUSH', 'k', ...elements.toReversed()]);
    await consumeQuickly();
    await world.run(1_000);
    expect(await client.ask('RPOP k 99')).toEqual([...elements.slice(other.delivered.length), 'last']);
  });

  it.each([1, 2, 3])('keeps an order of its own when %i consumers end behind a full socket', async (consumers) => {
    const { world, other, publish, client } = await begin();
    await client.ask('LPUSH j d e', 'LPUSH k c', 'RPUSH k b a', 'LMOVE j k LEFT LEFT', 'LMOVE j k LEFT LEFT');
    await publish('k', 'f');
    other.canDeliver = false;
    for (let left = consumers; left > 0; left--) await other.consume('k', { prefetch: Math.floor(9 / consumers) });
    await publish('k', 'g', 'h');
    other.close();
    await world.run();
    expect([other.bodies, await client.ask('RPOP k 9')]).toEqual([[], [...'abcedfgh']]);
  });

  it('ends a watch by a return, although a consumer takes another element', async () => {
    const { world, other, client } = await begin();
    await client.ask('LPUSH k a b c');
    await other.consume('k', { prefetch: 1 });
    await client.ask('WATCH k');
    await world.other().get('k');
    other.close();
    await world.run();
    expect(await client.ask('MULTI', 'EXEC')).toBeNull();
  });

  it('is in use while a pop across shards is put off at an earlier key', async () => {
    const { world, other, client, leaseAhead } = await begin();
    for (const name of ['a', 'b', 'c']) await other.declare(name);
    await other.declare('low', { arguments: { 'x-expires': 2_000 } });
    await client.ask('LPUSH low x');
    await leaseAhead();
    world.cluster.pause(1);
    expect(await client.ask('BRPOP a b c k low 0')).toEqual(['k', 'job']);
    expect(await client.ask('RPOP low')).toBe('x');
  });

  it('serves waiting moves in their order while a consumer of their target has a reserve', async () => {
    const { world, client, leaseAhead } = await begin();
    await client.ask('LPUSH j x', 'DEL j');
    const movers = [];
    for (const node of [3, 1, 2]) {
      movers.push(world.connect(node).send('BRPOPLPUSH j k 0'));
      await world.run();
    }
    await leaseAhead();
    const commands = [1, 3].flatMap((node) =>
      [1, 2, 3].map((shard) => vi.spyOn(world.cluster.node(node).cluster.pipe(shard), 'list')),
    );
    await client.ask('LPUSH j a b');
    await world.run(1_000);
    expect(movers.map(({ replies }) => replies)).toEqual([['a'], ['b'], []]);
    expect(commands.flatMap(({ mock }) => mock.calls)).toEqual([]);
  });

  it('shares entries with others while it is searched for bodies without a hash', async () => {
    const { world, other, publish, client } = await begin({ nodes: 1 });
    await other.declare('k', { arguments: beside });
    await client.ask(['LPUSH', 'k', ...Array(100_000).fill('x')], 'LPUSH j x');
    await publish('k', 'longer');
    const pipe = world.cluster.node(1).cluster.pipe(world.cluster.node(1).cluster.metadata.queue('/', 'k')!.shard);
    const commands = vi.spyOn(pipe, 'list');
    const transaction = ['MULTI', 'RPOPLPUSH k j', 'LREM j 1 x', 'EXEC'];
    expect(await client.ask(...Array(100).fill(transaction).flat())).toEqual(['x', 1]);
    expect(commands.mock.calls.length).toBeGreaterThanOrEqual(5);
  });

  it('finds published bodies, also many and large ones', async () => {
    const { other, publish, client } = await begin();
    const large = 'x'.repeat(300_000);
    await other.declare('k', { arguments: beside });
    await publish('k', ...Array.from({ length: 9_000 }, (_, at) => `${1_000 + at}`), `a${large}`, `b${large}`);
    expect(await client.all('LPOS k 9999', ['LPOS', 'k', `b${large}`])).toEqual([8_999, 9_001]);
    await publish('k', 'last');
    expect(await client.ask('LPOP k', 'MULTI', 'RPOPLPUSH k j', 'LREM j 0 last', 'EXEC')).toEqual(['last', 1]);
  });

  it.each(['publish', 'get', 'both'])('ends a watch by %s', async (change) => {
    const { other, publish, client } = await begin();
    await client.all('LPUSH k a b', 'WATCH k');
    if (change !== 'get') await publish('k', 'c');
    if (change !== 'publish') await other.get('k');
    expect(await client.ask('MULTI', 'EXEC')).toBeNull();
  });

  it.each([
    { durable: false },
    { exclusive: true },
    ...[
      { 'x-message-groups': true },
      { 'x-max-priority': 3 },
      { 'x-message-ttl': 0 },
      { 'x-single-active-consumer': true },
    ].map((table) => ({
      arguments: table,
    })),
  ])('is refused for a queue with %j', async (more) => {
    const { other, client } = await begin();
    await other.declare('k', more);
    const wrong = expect.stringMatching(/^-WRONGTYPE .*'k'/);
    expect(await client.all('LPUSH k a', 'BRPOP k 0', 'RPUSH j b', 'LPOP j')).toEqual([wrong, wrong, 1, 'b']);
  });
});

describe('the limits of a queue', () => {
  it('refuse a whole push, and leave a moved element where it is', async () => {
    const { other, client } = await begin();
    await other.declare('k', { arguments: { ...beside, 'x-max-length': 2, 'x-overflow': 'reject-publish' } });
    const full = expect.stringMatching(/^-OOM .*'k'/);
    expect(
      await client.all('RPUSH k a b c', 'RPUSH k d e', 'RPUSH j f', 'RPOPLPUSH j k', 'RPOPLPUSH k k', 'LPOP j'),
    ).toEqual([full, 2, 1, full, 'e', 'f']);
  });

  it.each([{ 'x-max-length': 2 }, { 'x-max-length-bytes': 2 }])(
    'refuse a whole transaction by %j, as that of replies does',
    async (limit) => {
      const { other, client } = await begin({ nodes: 1, settings: { 'redis.reply.elements.max': 3 } });
      await other.declare('k', { arguments: { ...beside, ...limit, 'x-overflow': 'reject-publish' } });
      await client.ask('RPUSH j a b c d');
      expect(await client.ask('MULTI', ...Array(3).fill('RPOPLPUSH j k'), 'EXEC')).toMatch(/^-OOM/);
      expect(await client.ask('MULTI', 'DEL j', 'RPUSH k a', 'RPUSH k b c', 'EXEC')).toMatch(/^-OOM .*'k'/);
      for (const read of ['LRANGE j 0 -1', 'LPOP j 9'])
        expect(await client.ask('MULTI', read, 'DEL j', 'EXEC')).toMatch('redis.reply.elements.max');
      expect(await client.ask('MULTI', 'RPUSH j long', 'RPUSH k a', 'RPUSH k b', 'LPOP k 9', 'EXEC')).toEqual([
        5,
        1,
        2,
        ['a', 'b'],
      ]);
    },
  );

  it.each([{}, { 'x-message-ttl': 5_000 }])('follow a change to %j also for moved elements', async (table) => {
    const { world, other, client } = await begin({ nodes: 1 });
    await other.declare('k', { arguments: { ...beside, 'x-message-ttl': 1_000 } });
    await client.ask('LPUSH j x');
    await client.ask('RPOPLPUSH j k');
    const { cluster } = world.cluster.node(1);
    cluster.changeMetadata(
      { kind: 'configureQueue', uid: cluster.metadata.queue('/', 'k')!.uid, arguments: table },
      () => {},
    );
    await world.run(3_000);
    expect(await client.ask('LLEN k')).toBe(1);
    await world.run(3_000);
    expect(await client.ask('LLEN k')).toBe('x-message-ttl' in table ? 0 : 1);
  });

  it('end the life of both copies of a message that moves have brought together', async () => {
    const { world, other, client, fanOut } = await begin({ nodes: 1 });
    await fanOut('ab');
    await other.declare('k', { arguments: { ...beside, 'x-message-ttl': 1_000 } });
    other.channel.publish(foreign('', 'twin', {}, 'amq.fanout'), 0);
    await world.run();
    expect(await client.ask('RPOPLPUSH a k', 'RPOPLPUSH b k', 'LPUSH k x')).toBe(3);
    await world.run(2_500);
    expect(await world.status('k')).toMatchObject({ ready: 0 });
  });

  it('do not give a moved element the expiration of its deleted copy', async () => {
    const { world, other, publish, client, fanOut } = await begin({ nodes: 1 });
    await fanOut('ak');
    await other.consume('k', { prefetch: 1 });
    await publish('k', 'held');
    other.channel.publish(foreign('', 'twin', { expiration: '1000' }, 'amq.fanout'), 0);
    await world.run();
    await client.ask('DEL k', 'RPOPLPUSH a k');
    await world.run(3_000);
    expect(await client.ask('LRANGE k 0 -1')).toEqual(['twin']);
  });

  it('do not make DEL go through the times of all held messages', async () => {
    const { world, other, client } = await begin({ nodes: 1 });
    await other.declare('k');
    await other.consume('k', { prefetch: 200 });
    for (let left = 200; left > 0; left--) other.channel.publish(foreign('k', 'x', { expiration: '3600000' }, ''), 0);
    await world.run();
    const lookups = vi.spyOn(Expirations.prototype, 'due');
    onTestFinished(() => lookups.mockRestore());
    expect(await client.ask('MULTI', ...Array(100).fill(['LPUSH k x', 'DEL k']).flat(), 'EXEC')).toHaveLength(200);
    expect(lookups.mock.calls.length).toBeLessThan(1_000);
  });

  it('drop nothing that a waiting client can take', async () => {
    const { world, other, publish, client } = await begin({ nodes: 1 });
    await other.declare('k', { arguments: { 'x-max-length': 1 } });
    for (const add of [() => client.ask('RPUSH k a b c d'), () => publish('k', ...'abcd')]) {
      const waiting = world.connect().send('BLMPOP 0 1 k LEFT COUNT 2');
      await world.run();
      await add();
      expect([await waiting.take(), await client.ask('LPOP k 9')]).toEqual([[['k', ['a', 'b']]], ['d']]);
    }
    await other.consume('k');
    await client.ask('RPUSH k a b c', 'LLEN k');
    expect(other.bodies).toEqual([...'abc']);
  });

  it('drop the oldest as dead letters, and count the time to live from a move', async () => {
    const { world, other, client } = await begin();
    const dying = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead' };
    await other.declare('dead');
    await other.declare('k', { arguments: { ...beside, ...dying, 'x-max-length': 2, 'x-message-ttl': 1_000 } });
    expect(await client.all('LPUSH j old', 'LPUSH k a b c', 'BRPOP dead 0')).toEqual([1, 2, ['dead', 'a']]);
    await world.run(3_000);
    await client.ask('RPOPLPUSH j k');
    await world.run(800);
    expect(await client.all('RPOP dead 9', 'LLEN k', 'BRPOP dead 1')).toEqual([['b', 'c'], 1, ['dead', 'old']]);
  });
});

describe.each([
  ['in one shard', { arguments: { ...beside, 'x-expires': 1_000 } }],
  ['in two shards', { arguments: { 'x-expires': 1_000 } }],
  ['with auto-delete in two shards', { arguments: { 'x-expires': 1_000 }, autoDelete: true }],
])('two queues that expire, %s', (_, terms) => {
  async function declare() {
    const begun = await begin({ nodes: 1 });
    for (const name of 'ab') await begun.other.declare(name, terms);
    return begun;
  }

  it.each(['times out', 'is hung up'])('are in use until a wait for them %s', async (how) => {
    const { world, client } = await declare();
    const waiting = world.connect().send(`BRPOP a b ${how === 'times out' ? 2.9 : 0}`);
    await world.run(2_900);
    if (how !== 'times out') waiting.close();
    await world.run(850);
    expect(await world.status('b')).toBeDefined();
    await client.ask('LPUSH b x');
    await world.run(1_000);
    expect(await world.status('b')).toBeUndefined();
  });

  it('are both used by each pop, though the first has elements', async () => {
    const { world, client } = await declare();
    await client.ask('LPUSH b x');
    for (const pause of [200, 900, 200, 900]) {
      expect(await client.ask('LPUSH a y', 'BRPOP a b 1')).toEqual(['a', 'y']);
      await world.run(pause);
    }
    expect(await client.ask('RPOP b')).toBe('x');
  });
});

describe('expired elements behind a fresh one', () => {
  /** From the left: fresh `a`, expired `x`, `y` and `z`. RPUSH has made the left end the front. */
  async function fill(expired = ['x', 'y', 'z']) {
    const begun = await begin({ nodes: 1 });
    const { world, other, client } = begun;
    const dying = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'dead', 'x-message-ttl': 2_000 };
    await other.declare('dead');
    await other.declare('k', { arguments: { ...beside, ...dying } });
    await client.ask(['RPUSH', 'k', ...expired]);
    await world.run(1_200);
    await client.ask('LPUSH k a');
    await world.run(1_000);
    return begun;
  }

  it.each([
    ['RPOP k', 'a'],
    ['LPOP k 2', ['a']],
    ['BRPOP k 0', ['k', 'a']],
    ['RPOPLPUSH k j', 'a'],
    ['LRANGE k 0 -1', ['a']],
    ['LINDEX k 1', null],
    ['MULTI;LPOP k;LPOP k;EXEC', ['a', null]],
    ['MULTI;LTRIM k 1 -1;LINDEX k 0;EXEC', ['+OK', null]],
    ['MULTI;LREM k 0 a;LPOP k;EXEC', [1, null]],
  ])('are dead-lettered instead of being returned by %s', async (commands, reply) => {
    const { world, client } = await fill();
    expect(await client.ask(...commands.split(';'))).toEqual(reply);
    await world.run();
    expect(await world.status('dead')).toMatchObject({ ready: 3 });
  });

  it('are not searched for again and again in a long reply', async () => {
    const { other, client } = await begin({ nodes: 1 });
    await other.declare('k', { arguments: { ...beside, 'x-message-ttl': 3_600_000 } });
    for (let part = 0; part < 4; part++) await client.ask(['RPUSH', 'k', ...Array(35_000).fill('x')]);
    expect(await client.ask('LRANGE k 0 -1')).toHaveLength(140_000);
  });

  it('are skipped also if there are more than one log entry may drop', async () => {
    const { world, client } = await fill(Array(40_000).fill('x'));
    expect(await client.ask('RPOP k')).toBe('a');
    expect(await world.status('k')).toMatchObject({ ready: 0 });
  });
});

it('the target of a waiting move does not expire', async () => {
  const { world, other, client } = await begin({ nodes: 1 });
  await other.declare('k', { arguments: { ...beside, 'x-expires': 1_000 } });
  client.send('LPUSH k x', 'BRPOPLPUSH j k 0');
  await world.run(3_000);
  expect(await world.status('k')).toMatchObject({ ready: 1 });
});

describe('the queue of an empty list', () => {
  const settings = { 'redis.list.idle.milliseconds': 1_000 };

  it('goes, unless another protocol has declared or bound it', async () => {
    const { world, other, client } = await begin({ settings });
    await client.all(
      ...['plain', 'declared', 'bound', 'full'].map((key) => `LPUSH ${key} x`),
      'DEL plain declared bound',
    );
    await other.declare('declared', { arguments: { 'x-queue-type': 'quorum' } });
    await other.declare('imported', { arguments: { ...beside, 'x-redis-idle': 1_000 } });
    const destination = { kind: 'queue', name: 'bound' } as const;
    await other.ask((reply) =>
      other.channel.bind({ source: 'amq.direct', destination, routingKey: '', arguments: {} }, reply),
    );
    await world.run(5_000);
    const names = Array.from(world.cluster.node(1).cluster.metadata.queues(), ({ name }) => name);
    expect(names.sort()).toEqual(['bound', 'declared', 'full', 'imported']);
  });

  it('stays if a declaration or a policy routes dead letters to it, whichever came first', async () => {
    const { world, other, publish, client } = await begin({ settings });
    const expiring = (target: string) => ({
      arguments: { 'x-message-ttl': 1, 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': target },
    });
    await other.declare('a', expiring('later'));
    const keys = ['earlier', 'later', 'by-policy', 'unused'];
    await client.all(...keys.flatMap((key) => [`LPUSH ${key} x`, `RPOP ${key}`]));
    await other.declare('b', expiring('earlier'));
    await other.declare('c', { arguments: { 'x-message-ttl': 1 } });
    const definition = { 'dead-letter-exchange': '', 'dead-letter-routing-key': 'by-policy' };
    await world.change({
      kind: 'setPolicy',
      vhost: '/',
      name: 'p',
      isOperator: false,
      pattern: '^c$',
      applyTo: 'all',
      priority: 0,
      definition,
    });
    await world.run(5_000);
    for (const source of 'abc') await publish(source, source);
    await world.run(2_000);
    expect(await client.all(...keys.map((key) => `RPOP ${key}`))).toEqual(['b', 'a', 'c', null]);
    expect(await world.status('unused')).toBeUndefined();
  });

  it('stays if dead letters keep the routing key by which their queue is bound', async () => {
    const { world, other, client } = await begin({ settings });
    await client.all('LPUSH retry x', 'RPOP retry');
    await other.declare('waiting', { arguments: { 'x-message-ttl': 1, 'x-dead-letter-exchange': '' } });
    const destination = { kind: 'queue', name: 'waiting' } as const;
    await other.ask((reply) =>
      other.channel.bind({ source: 'amq.direct', destination, routingKey: 'retry', arguments: {} }, reply),
    );
    await world.run(5_000);
    expect(await world.status('retry')).toMatchObject({ ready: 0 });
  });

  it('stays after a SEND of STOMP', async () => {
    const world = await StompWorld.start({ nodes: 1 });
    const lists = world.other().connection.openLists({ answered() {}, item() {}, canTake: true });
    lists.run([{ requests: [{ kind: 'move', keys: ['none', 'k'], end: 'left', to: 'left' }] }]);
    await world.run();
    const { metadata } = world.cluster.node(1).cluster;
    const terms = () => metadata.effectiveArguments(metadata.queue('/', 'k')!.uid);
    expect(terms()).toHaveProperty('x-redis-idle');
    await (await world.connect()).do('SEND', { destination: '/queue/k' });
    expect(terms()).not.toHaveProperty('x-redis-idle');
  });

  it('loses no push that comes while it is deleted', async () => {
    const { world, other, client } = await begin();
    for (let delay = 0; delay < 8; delay++) {
      await client.all('RPUSH k x', 'LPOP k');
      other.channel.deleteQueue('k', false, true, () => {});
      await world.run(delay);
      expect(await client.all('RPUSH k a', 'RPUSH j b', 'RPUSH k c')).toEqual([1, delay + 1, 2]);
      await world.run();
      expect(await client.ask('LPOP k 9')).toEqual(['a', 'c']);
    }
  });
});
