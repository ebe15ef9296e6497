// Messages of a transaction for other shards keep their place among its messages, and the route that they had at the commit.

import { describe, expect, test, vi } from 'vitest';
import { machineVersions } from '../../../../cluster/machine/versions.ts';
import type { Method } from '../../../../node/amqp-wire/methods.ts';
import { carriedRoutes } from '../../../../node/broker/publish/home-commit.ts';
import { AmqpWorld, declareQueue, get, headers } from '../../../support/amqp-world.ts';
import { consume, publishFrames } from '../../doors/amqp/harness.ts';

const commit: Method = { kind: 'tx.commit' };
const committed = [{ kind: 'tx.commit-ok' }];
/** Until version 36 is in force, a relayed message waits for space in a full queue. */
const version35 = { shard: machineVersions.shard.slice(0, 35), metadata: machineVersions.metadata.slice(0, 35) };
const full = (length: number) => ({ 'x-max-length': length, 'x-overflow': 'reject-publish' });
const binding = (queue: string, exchange = 'amq.fanout', table = {}) => ({
  ...{ ticket: 0, queue, exchange, routingKey: '' },
  arguments: table,
});
const bind = (...given: Parameters<typeof binding>): Method => ({
  kind: 'queue.bind',
  ...binding(...given),
  nowait: false,
});

/** A transaction has begun in the shard of the queue `near`. That and `far`, of another shard, are bound to `amq.fanout`. */
async function begun({ near = {}, far = {}, versions = machineVersions } = {}) {
  const world = await AmqpWorld.start(3, 51, versions);
  const [client, other] = [world.connect(1), world.connect(2)];
  await client.send(declareQueue('near', near), bind('near'));
  await other.send(declareQueue('far', far), bind('far'));
  const shardOf = (name: string) => world.cluster.node(1).cluster.metadata.queue('/', name)!.shard;
  expect(shardOf('near')).not.toBe(shardOf('far'));
  await other.publish('', 'near', 'job');
  await client.send({ kind: 'tx.select' }, get('near', false), { kind: 'basic.ack', deliveryTag: 1, multiple: false });
  client.messages();
  const read = async (queue: string) => {
    await other.send({ ...consume(queue, queue), noAck: true } as Method);
    await world.run(5_000);
    return other.bodies();
  };
  return { world, client, other, read, home: shardOf('near') };
}

describe('a transaction with relayed messages', () => {
  test.each([[{}], [full(100)]])('keeps the order in each queue, with the arguments %j', async (terms) => {
    const { client, read } = await begun({ near: terms, far: terms });
    for (const [i, key] of ['', 'near', 'far', '', 'far', 'near'].entries())
      await client.publish(key === '' ? 'amq.fanout' : '', key, `${i}`);
    expect(await client.send(commit)).toEqual(committed);
    expect(await read('near')).toEqual(['0', '1', '3', '5']);
    expect(await read('far')).toEqual(['0', '2', '3', '4']);
  });

  test('keeps a message whose bindings go during the commit', async () => {
    const { world, client, other, read, home } = await begun();
    await client.publish('amq.fanout', '', 'kept', '0000', true);
    const pipe = world.cluster.node(1).cluster.pipe(home);
    // The message is routed now, and its entry is made after the unbinding.
    const later: Parameters<typeof pipe.commit>[] = [];
    const send = pipe.commit.bind(pipe);
    pipe.commit = (...given) => void later.push(given);
    await client.send(commit);
    for (const queue of ['near', 'far']) await other.send({ kind: 'queue.unbind', ...binding(queue) });
    send(...later[0]!);
    expect([await read('near'), await read('far'), client.methods()]).toEqual([['kept'], ['kept'], committed]);
  });

  test('routes by the headers as they were published', async () => {
    const { client, other, read } = await begun();
    await other.send(bind('far', 'amq.headers', { 'x-match': 'all-with-x', 'x-delay': 10 }));
    await client.publish('amq.headers', '', 'delayed', headers({ 'x-delay': 10 }));
    expect(await client.send(commit)).toEqual(committed);
    expect(await read('far')).toEqual(['delayed']);
  });

  test.each(['near', 'far'])('is rejected if the %s queue is full', async (queue) => {
    const { client, other, read } = await begun({ [queue]: full(1) });
    await other.publish('', queue, 'first');
    await client.publish('amq.fanout', '', 'rejected');
    const replyText = expect.stringContaining('nothing was committed: a queue is full');
    expect(await client.send(commit)).toMatchObject([{ replyCode: 406, replyText }]);
    expect([...(await read('near')), ...(await read('far'))]).toEqual(['job', 'first']);
  });

  test.each(['near', 'far'])(
    'gives all its messages at once to the %s queue, which has space for one',
    async (queue) => {
      const { client, other, read } = await begun({ [queue]: full(1) });
      for (const body of '12345') await client.publish('amq.fanout', '', body);
      expect(await client.send(commit)).toEqual(committed);
      expect(await other.send(declareQueue(queue, full(1)))).toMatchObject([{ messageCount: 5 }]);
      expect([await read('far'), await read('near')]).toEqual([[...'12345'], [...'12345']]);
    },
  );

  test('in version 35 keeps the copies that a full queue of its own shard refuses', async () => {
    const { client, other, read } = await begun({ near: full(2), versions: version35 });
    for (const body of '12345') await client.publish('amq.fanout', '', body);
    expect(await client.send(commit)).toEqual(committed);
    expect(await other.send(declareQueue('near', full(2)))).toMatchObject([{ messageCount: 2 }]);
    expect([await read('far'), await read('near')]).toEqual([[...'12345'], [...'12345']]);
  });

  test('in version 35 is answered at once if all its messages wait behind earlier ones', async () => {
    const { client, read } = await begun({ near: full(1), far: full(1), versions: version35 });
    for (const body of '123') {
      await client.publish('amq.fanout', '', body);
      expect(await client.send(commit)).toEqual(committed);
    }
    expect([await read('far'), await read('near')]).toEqual([[...'123'], [...'123']]);
  });

  test('keeps the deduplication id of a message whose queue has no space for it yet', async () => {
    const shard = machineVersions.shard.map((bounds) => ({ ...bounds, repeatsMax: 1 }));
    const far = { 'x-deduplication-window': 3_000 };
    const { world, client, read } = await begun({ far, versions: { ...machineVersions, shard } });
    for (const id of '122') {
      await client.publish('', 'near', 'makes its shard the home');
      await client.publish('', 'far', id, headers({ 'x-deduplication-id': id }));
      expect(await client.send(commit)).toEqual(committed);
    }
    await world.run(10_000);
    expect(await read('far')).toEqual(['1', '2']);
  });

  test('is refused if a relayed message takes the room for the deduplication id of a later one', async () => {
    const shard = machineVersions.shard.map((bounds) => ({ ...bounds, repeatsMax: 1 }));
    const { client, read } = await begun({ versions: { ...machineVersions, shard } });
    await client.publish('amq.fanout', '', '1', headers({ 'x-deduplication-id': '1' }));
    await client.publish('', 'near', '2', headers({ 'x-deduplication-id': '2' }));
    expect(await client.send(commit)).toMatchObject([{ replyCode: 406 }]);
    expect([await read('far'), await read('near')]).toEqual([[], ['job']]);
  });

  test.each(['near', 'far'])(
    'in version 35 holds nothing up for ever by a message that is larger than the %s queue',
    async (queue) => {
      const { client, read } = await begun({
        [queue]: { 'x-max-length-bytes': 5, 'x-overflow': 'reject-publish' },
        versions: version35,
      });
      for (const body of ['1', 'too large', '3']) {
        await client.publish('amq.fanout', '', body);
        expect(await client.send(commit)).toEqual(committed);
      }
      expect(await read(queue)).toEqual(['1', 'too large', '3']);
    },
  );

  test('in version 35 routes a waiting message by the delay that it was published with', async () => {
    const { client, other, read } = await begun({ far: full(1), versions: version35 });
    await other.send(bind('far', 'amq.headers', { 'x-match': 'all-with-x', 'x-delay': 10 }));
    await other.send(bind('near', 'amq.headers', { 'x-match': 'all-with-x', 'x-delay': -10 }));
    await other.publish('', 'far', 'first');
    await client.publish('amq.headers', '', 'delayed', headers({ 'x-delay': 10 }));
    await client.send(commit);
    expect([await read('far'), await read('near')]).toEqual([['first', 'delayed'], []]);
  });

  test('keeps its order if its messages alone fill the entry', async () => {
    const { client, read } = await begun();
    const bodies = Array.from({ length: 9_500 }, (_, i) => `${i}`);
    for (const [i, body] of bodies.entries())
      client.client.bytes(publishFrames(1, i % 2 === 0 ? 'amq.fanout' : '', 'near', Buffer.from(body)));
    await client.send(commit);
    expect(await read('near')).toEqual(bodies);
  });

  test('carries only the routes that fit into its entry', async () => {
    const { world, home } = await begun();
    const carries = (messages: number, queues: number) => {
      const shards = [{ shard: home + 1, queues: Array(queues).fill(7) }];
      return carriedRoutes(world.cluster.node(1).cluster, home, Array(messages).fill({ shards }), 768 * 1024) !== null;
    };
    expect([carries(190, 1_000), carries(200, 1_000), carries(1, 65_532), carries(1, 65_533)]).toEqual([
      true,
      false,
      true,
      false,
    ]);
  });

  test('names the shard that has no majority', async () => {
    const { world, client } = await begun();
    const { cluster } = world.cluster.node(1);
    const { shard } = cluster.metadata.queue('/', 'far')!;
    vi.spyOn(cluster.pipe(shard), 'isStalled', 'get').mockReturnValue(true);
    await client.publish('amq.fanout', '', '1');
    const replyText = expect.stringContaining(`shard ${shard} has no quorum`);
    expect(await client.send(commit)).toMatchObject([{ replyCode: 541, replyText }]);
  });

  test('arrives while machine version 16 is in force', async () => {
    const { shard, metadata } = machineVersions;
    const { client, read } = await begun({ versions: { shard: shard.slice(0, 16), metadata: metadata.slice(0, 16) } });
    await client.publish('', 'near', '1');
    await client.publish('amq.fanout', '', '2');
    expect(await client.send(commit)).toEqual(committed);
    expect([await read('far'), await read('near')]).toEqual([['2'], ['1', '2']]);
  });
});
