// Dead letters: from a queue through its dead-letter exchange to queues of the same and of other shards, each once, whichever nodes die meanwhile.

import { describe, expect, test } from 'vitest';
import { SettleOperation, settleFailed } from '../../cluster/index.ts';
import type { QueueRecord } from '../../cluster/machine/metadata-types.ts';
import { Pipe } from '../../cluster/origin/pipe.ts';
import { MemoryCluster, type MemoryNode, statusOf } from '../support/memory-cluster.ts';
import { consume, declareQueue, Publisher, type ReadMessage, readMessage } from '../support/messages.ts';
import { newMessage } from '../support/new-message.ts';

const dlx = 'graveyard';

const started = async (seed: number, limits = {}) => {
  const cluster = new MemoryCluster(3, seed, { shards: 3, ...limits });
  await cluster.start();
  return cluster;
};

/** Changes the metadata through a node, and waits for the answer. */
async function change(cluster: MemoryCluster, command: Parameters<MemoryNode['cluster']['changeMetadata']>[0]) {
  let code: number | null | undefined;
  cluster.node(1).cluster.changeMetadata(command, (result) => {
    code = result?.code ?? null;
  });
  await cluster.until(() => code !== undefined, 5_000);
  expect(code).toBe(0);
}

/** A fanout exchange for dead letters, and queues bound to it. */
async function graveyard(cluster: MemoryCluster, count: number): Promise<QueueRecord[]> {
  const flags = { durable: true, autoDelete: false, internal: false, arguments: {} };
  await change(cluster, { kind: 'declareExchange', vhost: '/', name: dlx, type: 'fanout', ...flags });
  const queues: QueueRecord[] = [];
  for (let i = 0; i < count; i++) {
    const queue = await declareQueue(cluster, 1 + (i % 3), `dead${i}`);
    const destination = { kind: 'queue', name: queue.name } as const;
    await change(cluster, { kind: 'bind', vhost: '/', source: dlx, destination, routingKey: '', arguments: {} });
    queues.push(queue);
  }
  return queues;
}

/** Discards the messages that this node gets from a queue, while `isGoing`. */
async function refuseAll(cluster: MemoryCluster, row: MemoryNode, queue: QueueRecord, consumer: number, count: number) {
  const leases = consume(row, queue, consumer);
  expect(await cluster.until(() => leases().length >= count, 10_000)).toBe(true);
  for (const { leaseOrdinal } of leases())
    row.cluster.pipe(queue.shard).settle(SettleOperation.discard, settleFailed, consumer, leaseOrdinal, 1);
}

/** Returns all messages of a queue, as a consumer of this node reads them. */
async function readAll(cluster: MemoryCluster, row: MemoryNode, queue: QueueRecord, consumer: number) {
  const leases = consume(row, queue, consumer);
  await cluster.clock.run(1_000);
  const messages: ReadMessage[] = [];
  for (const lease of leases()) messages.push(await readMessage(cluster, row, lease));
  return messages;
}

/** Every message is in its target queues, and nowhere else. */
const isSettled = (cluster: MemoryCluster, queues: readonly QueueRecord[], each: number) =>
  queues.every((queue) => {
    const status = cluster.nodes.filter((row) => row.alive).map((row) => statusOf(row, queue));
    return status.some((known) => known !== undefined && known.ready + known.unsettled === each);
  });

describe('dead letters', () => {
  test('reach the queues of all shards once, in order, with the name and key of the dead-letter exchange', async () => {
    const cluster = await started(80);
    const dead = await graveyard(cluster, 3);
    expect(new Set(dead.map(({ shard }) => shard)).size).toBe(3);
    const table = { 'x-dead-letter-exchange': dlx, 'x-dead-letter-routing-key': 'gone' };
    const source = await declareQueue(cluster, 2, 'source', table);
    const publisher = new Publisher();
    for (let i = 0; i < 100; i++) publisher.publish(cluster.node(2), source);
    await refuseAll(cluster, cluster.node(3), source, 7, 100);
    expect(await cluster.until(() => isSettled(cluster, dead, 100), 10_000)).toBe(true);
    for (const [i, queue] of dead.entries()) {
      const messages = await readAll(cluster, cluster.node(1), queue, 20 + i);
      expect(messages.map(({ body }) => Number(body))).toEqual(Array.from({ length: 100 }, (_, n) => n + 1));
      expect(new Set(messages.map(({ exchange, routingKey }) => `${exchange} ${routingKey}`))).toEqual(
        new Set([`${dlx} gone`]),
      );
    }
  });

  test('keep their key if the queue names none, and are dropped without a target', async () => {
    const cluster = await started(81);
    // The default exchange: back into the queue whose name is their key.
    const target = await declareQueue(cluster, 1, 'q');
    const source = await declareQueue(cluster, 2, 'source', { 'x-dead-letter-exchange': '' });
    const lost = await declareQueue(cluster, 3, 'lost', { 'x-dead-letter-exchange': 'nowhere' });
    const publisher = new Publisher();
    publisher.publish(cluster.node(2), source);
    publisher.publish(cluster.node(2), lost);
    await refuseAll(cluster, cluster.node(3), source, 7, 1);
    await refuseAll(cluster, cluster.node(3), lost, 8, 1);
    expect(await cluster.until(() => isSettled(cluster, [target], 1), 10_000)).toBe(true);
    expect(await readAll(cluster, cluster.node(1), target, 9)).toEqual([{ exchange: '', routingKey: 'q', body: '1' }]);
    await cluster.clock.run(500);
    expect(isSettled(cluster, [source, lost], 0)).toBe(true);
  });

  test('are routed by their headers through a headers exchange', async () => {
    const cluster = await started(82);
    const flags = { durable: true, autoDelete: false, internal: false, arguments: {} };
    await change(cluster, { kind: 'declareExchange', vhost: '/', name: dlx, type: 'headers', ...flags });
    const target = await declareQueue(cluster, 1, 'dead');
    const destination = { kind: 'queue', name: 'dead' } as const;
    const table = { 'x-match': 'all', colour: 'red' };
    await change(cluster, { kind: 'bind', vhost: '/', source: dlx, destination, routingKey: '', arguments: table });
    const source = await declareQueue(cluster, 2, 'source', { 'x-dead-letter-exchange': dlx });
    const publish = (body: string, colour: string) => {
      const message = newMessage(Buffer.from(body), { key: Buffer.alloc(2), properties: Buffer.from(colour) });
      cluster.node(2).cluster.pipe(source.shard).publish(cluster, [source.uid], message, null, 0);
    };
    publish('1', 'red');
    publish('2', 'blue');
    await refuseAll(cluster, cluster.node(3), source, 7, 2);
    expect(await cluster.until(() => isSettled(cluster, [target], 1), 5_000)).toBe(true);
    expect((await readAll(cluster, cluster.node(1), target, 9)).map(({ body }) => body)).toEqual(['1']);
  });

  test('arrive once each, in order, when the result of some is unknown', async () => {
    const { transfer } = Pipe.prototype;
    try {
      for (let seed = 84; seed < 86; seed++) {
        const cluster = await started(seed, {
          outbox: { rowsInFlightMax: 8, bytesInFlightMax: 4_096, lettersPerRouteMax: 20, queuesPerRouteMax: 7 },
        });
        const dead = await graveyard(cluster, 3);
        const source = await declareQueue(cluster, 2, 'source', { 'x-dead-letter-exchange': dlx });
        const publisher = new Publisher();
        for (let i = 0; i < 60; i++) publisher.publish(cluster.node(1), source);
        let faults = 0;
        Pipe.prototype.transfer = function (this: Pipe, row, reply) {
          const fate = faults < 60 ? cluster.random.integer(8) : 7;
          if (fate < 2) faults++;
          // The frame or its answer was lost; the result is known later, when others are in flight.
          if (fate !== 0) transfer.call(this, row, fate === 1 ? () => {} : reply);
          if (fate < 2) cluster.clock.after(cluster.random.integer(20), () => reply(null));
        };
        await refuseAll(cluster, cluster.node(1), source, 7, 60);
        expect(await cluster.until(() => isSettled(cluster, dead, 60), 20_000), `seed ${seed}`).toBe(true);
        Pipe.prototype.transfer = transfer;
        expect(faults, `seed ${seed}`).toBeGreaterThan(10);
        for (const [i, queue] of dead.entries()) {
          const bodies = (await readAll(cluster, cluster.node(1), queue, 20 + i)).map(({ body }) => Number(body));
          expect(bodies, `seed ${seed}`).toEqual(Array.from({ length: 60 }, (_, n) => n + 1));
        }
      }
    } finally {
      Pipe.prototype.transfer = transfer;
    }
  });

  test('arrive once each, whichever leaders of source and targets die meanwhile', async () => {
    for (let seed = 90; seed < 93; seed++) {
      const cluster = await started(seed, {
        outbox: { rowsInFlightMax: 8, bytesInFlightMax: 4_096, lettersPerRouteMax: 5, queuesPerRouteMax: 100 },
      });
      const dead = await graveyard(cluster, 3);
      const source = await declareQueue(cluster, 2, 'source', { 'x-dead-letter-exchange': dlx });
      const publisher = new Publisher();
      const count = 120;
      for (let i = 0; i < count; i++) publisher.publish(cluster.node(1), source);
      expect(await cluster.until(() => publisher.confirmedTags.size === count, 5_000)).toBe(true);
      // The consumer's node stays up; the others die in turns, leaders of source and targets among them.
      await refuseAll(cluster, cluster.node(1), source, 7, count);
      for (let round = 0; round < 4; round++) {
        await cluster.clock.run(cluster.random.integer(12));
        const victim = 2 + cluster.random.integer(2);
        if (round % 2 === 0) cluster.crash(victim);
        else cluster.kill(victim);
        await cluster.clock.run(200 + cluster.random.integer(800));
        await cluster.restart(victim);
      }
      expect(await cluster.until(() => isSettled(cluster, dead, count), 20_000), `seed ${seed}`).toBe(true);
      await cluster.clock.run(1_000);
      expect(isSettled(cluster, dead, count), `seed ${seed}`).toBe(true);
      for (const [i, queue] of dead.entries()) {
        const bodies = (await readAll(cluster, cluster.node(1), queue, 20 + i)).map(({ body }) => Number(body));
        expect(
          bodies.sort((a, b) => a - b),
          `seed ${seed}`,
        ).toEqual(Array.from({ length: count }, (_, n) => n + 1));
      }
    }
  });
});

test('a redrive returns dead letters to the queue that they died in, each once, though leaders die', async () => {
  const cluster = await started(87);
  const [dead] = await graveyard(cluster, 1);
  const source = await declareQueue(cluster, 2, 'source', { 'x-dead-letter-exchange': dlx });
  const publisher = new Publisher();
  for (let i = 0; i < 50; i++) publisher.publish(cluster.node(2), source);
  await refuseAll(cluster, cluster.node(3), source, 7, 50);
  expect(await cluster.until(() => isSettled(cluster, [dead!], 50), 10_000)).toBe(true);
  let code: number | null | undefined;
  cluster
    .node(1)
    .cluster.pipe(dead!.shard)
    .redrive(cluster, { queue: dead!.uid, to: 'source', perSecond: 100 }, (result) => {
      code = result?.code ?? null;
    });
  await cluster.clock.run(200);
  expect(code).toBe(0);
  for (const node of [1, 2]) {
    cluster.kill(node);
    await cluster.clock.run(300);
    await cluster.restart(node);
    expect(await cluster.until(() => cluster.node(node).cluster.isReady, 10_000)).toBe(true);
  }
  expect(await cluster.until(() => isSettled(cluster, [source], 50), 20_000)).toBe(true);
  expect(statusOf(cluster.node(3), dead!)).toMatchObject({ ready: 0, redrive: { state: 'done', moved: 50 } });
  // The consumer that refused the messages gets them again.
  const leases = cluster.node(3).feed.leases.filter((lease) => lease.shard === source.shard && lease.consumer === 7);
  const bodies: string[] = [];
  for (const lease of leases.slice(50)) {
    const read = await readMessage(cluster, cluster.node(3), lease);
    bodies.push(read.body);
  }
  expect(bodies.toSorted()).toEqual(Array.from({ length: 50 }, (_, i) => `${i + 1}`).toSorted());
});
