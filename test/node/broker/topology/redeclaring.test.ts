// A declared queue exists for every client at once, even if an earlier one of its name is just being deleted: for each kind of queue, each way to
// delete it, and each place of the next client.

import { describe, expect, test } from 'vitest';
import type { Broker } from '../../../../node/broker/broker.ts';
import { BrokerClient, createBroker } from '../../../support/broker-client.ts';
import { MemoryCluster } from '../../../support/memory-cluster.ts';

interface Declaration {
  readonly durable?: boolean;
  readonly exclusive?: boolean;
  readonly autoDelete?: boolean;
}
const kinds: Readonly<Record<string, Declaration>> = {
  durable: {},
  volatile: { durable: false },
  exclusive: { durable: false, exclusive: true },
  'auto-delete': { autoDelete: true },
  'volatile auto-delete': { durable: false, autoDelete: true },
  'exclusive auto-delete': { durable: false, exclusive: true, autoDelete: true },
};

/** Places of the next client, if the first one was at node 1. */
const places: Readonly<Record<string, number>> = { 'the same node': 1, 'another node': 2 };
const isExclusive = (kind: string) => kinds[kind]!.exclusive === true;
const goesWithConsumer = (kind: string) => kinds[kind]!.autoDelete === true;

/** One queue, with a client at node 1 that consumes from it. */
interface Stage {
  readonly cluster: MemoryCluster;
  readonly owner: BrokerClient;
  readonly consumer: number;
  readonly name: string;
}

/** What happens to a queue before it is declared again. The tests wait only for answers to clients, not for the end of an operation. */
interface Ending {
  /** Events that affect all queues at once. */
  readonly toNode?: (cluster: MemoryCluster, owners: readonly BrokerClient[]) => Promise<void>;
  readonly toQueue?: (stage: Stage) => Promise<void> | void;
  /** Tells which kinds of queues are affected. Other kinds stay with their owner, which is alive. */
  readonly concerns?: (kind: string) => boolean;
}
const endings: Readonly<Record<string, Ending>> = {
  'its node is killed': {
    toNode: async (cluster) => {
      cluster.kill(1);
    },
  },
  'its node stops': {
    toNode: async (cluster, owners) => {
      const { cluster: stopping } = cluster.node(1);
      void stopping.handOver();
      await cluster.clock.run(20);
      for (const owner of owners) owner.close();
      await cluster.clock.run(5);
      void stopping.stop();
      await cluster.clock.run(5);
      cluster.kill(1);
    },
  },
  'its last consumer has been cancelled': {
    toQueue: ({ owner, consumer }) => owner.ask<void>((reply) => owner.channel.cancel(consumer, reply)),
    concerns: (kind) => goesWithConsumer(kind) || !isExclusive(kind),
  },
  'its connection ends': { toQueue: ({ owner }) => owner.close() },
  'its connection has been closed': {
    toQueue: async ({ cluster, owner }) => {
      let isClosed = false;
      owner.connection.close(() => {
        isClosed = true;
      });
      expect(await cluster.until(() => isClosed, 1_000)).toBe(true);
    },
  },
  'it is being deleted': {
    toQueue: ({ owner, name }) => owner.channel.deleteQueue(name, false, false, () => {}),
    concerns: (kind) => !isExclusive(kind),
  },
};

/** Uses a queue in every way directly after its declaration. */
async function use(cluster: MemoryCluster, next: BrokerClient, other: BrokerClient, name: string, kind: string) {
  const published = other.publish(name, 'through another node', true);
  expect(published.answer).toBe('routed');
  if (!isExclusive(kind)) await other.state(name);
  const binding = {
    source: 'amq.fanout',
    destination: { kind: 'queue', name },
    routingKey: '',
    arguments: {},
  } as const;
  await next.ask<void>((reply) => next.channel.bind(binding, reply));
  await next.consume(name);
  expect(await cluster.until(() => next.bodies.length === 1, 2_000)).toBe(true);
  expect(other.returned).toEqual([]);
}

const rows = Object.keys(endings).flatMap((ending) =>
  Object.keys(places)
    .filter((place) => endings[ending]!.toNode === undefined || place !== 'the same node')
    .map((place) => [ending, place] as const),
);

describe('a redeclared queue exists at every node', () => {
  test.each(rows)('when %s, and the next client is at %s', async (ending, place) => {
    const { toNode, toQueue, concerns = () => true } = endings[ending]!;
    const cluster = new MemoryCluster(3, 500);
    await cluster.start();
    await cluster.clock.run(1_500);
    const brokers: Broker[] = cluster.nodes.map((row) => createBroker(row, cluster));
    const connect = (node: number) => new BrokerClient(brokers[node - 1]!, cluster);
    const stages: (Stage & { readonly kind: string })[] = [];
    for (const kind of Object.keys(kinds).filter(concerns)) {
      const owner = connect(1);
      await owner.declare(kind, kinds[kind]);
      stages.push({ cluster, owner, consumer: await owner.consume(kind), name: kind, kind });
    }
    await toNode?.(
      cluster,
      stages.map(({ owner }) => owner),
    );
    for (const stage of stages) await toQueue?.(stage);
    // The time that the next client needs to connect.
    await cluster.clock.run(2);
    const begun = cluster.clock.now();
    const problems: string[] = [];
    const asked = stages.map(({ kind, name }) => {
      const next = connect(places[place]!);
      const row = { kind, name, next, milliseconds: -1 };
      const declaration = { name, durable: true, exclusive: false, autoDelete: false, arguments: {}, ...kinds[kind] };
      next.channel.declareQueue(declaration, (outcome) => {
        row.milliseconds = cluster.clock.now() - begun;
        if (!outcome.ok) problems.push(`${kind}: ${outcome.error.message}`);
      });
      return row;
    });
    await cluster.until(() => asked.every(({ milliseconds }) => milliseconds >= 0), 10_000);
    for (const { kind, name, next, milliseconds } of asked) {
      if (milliseconds < 0 || milliseconds > 1_000) problems.push(`${kind}: declared after ${milliseconds} ms`);
      try {
        await use(cluster, next, connect(3), name, kind);
      } catch (error) {
        problems.push(`${kind}: ${(error as Error).message}`);
      }
    }
    expect(problems).toEqual([]);
  });
});
