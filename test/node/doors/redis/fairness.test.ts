// As in Redis, the consumer that has waited longest gets the next element or entry.

import { expect, it, vi } from 'vitest';
import { RedisWorld } from '../../../support/redis-world.ts';

/** Lets one client for each node in `nodes` begin to wait, adds one job at a time, and returns the clients' indexes in the order of service. */
async function servedOrder(world: RedisWorld, nodes: number[], wait: (at: number) => string, add: string) {
  const waiters = nodes.map((node) => world.connect(node));
  for (const [at, waiter] of waiters.entries()) {
    waiter.send(wait(at));
    await world.run(750);
  }
  const [producer, order] = [world.connect(), [] as number[]];
  for (const _ of waiters) {
    await producer.ask(add);
    await world.until(() => waiters.some(({ replies }) => replies.length > 0));
    order.push(waiters.findIndex(({ replies }) => replies.splice(0).length > 0));
  }
  return order;
}

it.each(['BLPOP jobs 0', 'BRPOP other jobs 0', 'BLMOVE jobs working LEFT RIGHT 0', 'BLMPOP 0 1 jobs LEFT'])(
  '%s serves the clients of all nodes in order',
  async (wait) => {
    expect(await servedOrder(await RedisWorld.start(), [3, 1, 2, 3], () => wait, 'RPUSH jobs x')).toEqual([0, 1, 2, 3]);
  },
);

it('XREADGROUP serves the consumers of one process in order, however long they wait', async () => {
  const world = await RedisWorld.start();
  await world.connect().ask('XGROUP CREATE s g $ MKSTREAM');
  const wait = (at: number) => `XREADGROUP GROUP g worker${at} COUNT 1 BLOCK 0 STREAMS s >`;
  expect(await servedOrder(world, [2, 2, 2, 2], wait, 'XADD s * job x')).toEqual([0, 1, 2, 3]);
});

it('XREADGROUP serves the first consumer also while its process checks the group', async () => {
  const world = await RedisWorld.start();
  const [producer, first, second] = [world.connect(), world.connect(2), world.connect(2)];
  await producer.ask('XGROUP CREATE s g $ MKSTREAM');
  // The process checks the group one second after the first consumer has begun to wait.
  for (let delay = 998; delay < 1_010; delay += 2) {
    first.send('XREADGROUP GROUP g first BLOCK 0 STREAMS s >');
    await world.run(100);
    second.send('XREADGROUP GROUP g second BLOCK 0 STREAMS s >');
    await world.run(delay - 100);
    await producer.ask('XADD s * job x');
    await world.run(50);
    expect([first.replies.splice(0).length, second.replies.length], `after ${delay} ms`).toEqual([1, 0]);
    await producer.ask('XADD s * job y');
    await second.take();
    await world.run(1_100);
  }
});

it('a pop from lists of several shards keeps its turn when it is woken in vain', async () => {
  const world = await RedisWorld.start({ nodes: 1 });
  const { cluster } = world.cluster.node(1);
  for (const name of ['a', 'b']) await world.other().declare(name);
  expect(cluster.metadata.queue('/', 'a')!.shard).not.toBe(cluster.metadata.queue('/', 'b')!.shard);
  const [first, second] = [world.connect(), world.connect()];
  for (const waiter of [first, second]) {
    waiter.send('BLPOP a b 0');
    await world.run(150);
  }
  // The next poll sees an element that another client takes first.
  vi.spyOn(cluster, 'queueStatus').mockImplementationOnce((_shard, _uid, done) => done({ ready: 1 } as never));
  await world.run(300);
  await world.connect().ask('RPUSH a job');
  await world.run(300);
  expect([first.replies, second.replies]).toEqual([[['a', 'job']], []]);
});
