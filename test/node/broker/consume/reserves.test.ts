// Reserves of quick workers, from the broker's calls to the machine: a worker that takes one message at a time does not wait for commits, and nobody
// else notices.

import { describe, expect, test } from 'vitest';
import { BrokerClient, createBroker, textOf } from '../../../support/broker-client.ts';
import { MemoryCluster, statusOf } from '../../../support/memory-cluster.ts';

const commitMilliseconds = 8;

/** A node with one queue of so many messages, whose commits take some `commitMilliseconds`. */
async function started(seed: number, messages: number, further = {}) {
  const cluster = new MemoryCluster(1, seed);
  await cluster.start();
  const broker = createBroker(cluster.node(1), cluster);
  const connect = () => new BrokerClient(broker, cluster);
  const publisher = connect();
  await publisher.declare('q', { arguments: { 'x-queue-type': 'quorum', ...further } });
  const publish = async (count: number) => {
    const before = publisher.confirmed.length;
    for (let i = 0; i < count; i++) publisher.publish('q', `m${before + i}`);
    await cluster.until(() => publisher.confirmed.length === before + count, 5_000);
  };
  await publish(messages);
  const milliseconds = commitMilliseconds / 2;
  cluster.node(1).disk.latency = {
    leastMilliseconds: milliseconds,
    mostMilliseconds: milliseconds,
    bytesPerMillisecond: Number.POSITIVE_INFINITY,
  };
  const status = () => statusOf(cluster.node(1), cluster.node(1).cluster.metadata.queue('/', 'q')!)!;
  return { cluster, connect, publish, status };
}
type World = Awaited<ReturnType<typeof started>>;

/** A client that accepts each message some time after it came. */
class Worker {
  readonly client: BrokerClient;
  /** The most messages that the worker had at a time. */
  most = 0;
  jobMilliseconds: number;
  readonly #world: World;
  readonly #since: number[] = [];
  #settled = 0;

  private constructor(world: World, jobMilliseconds: number) {
    this.#world = world;
    this.client = world.connect();
    this.jobMilliseconds = jobMilliseconds;
  }

  static async start(world: World, jobMilliseconds: number, prefetch = 1): Promise<Worker> {
    const worker = new Worker(world, jobMilliseconds);
    await worker.client.consume('q', { prefetch });
    return worker;
  }

  /** Messages that the worker has and has not settled. */
  get held(): string[] {
    return this.client.bodies.slice(this.#settled);
  }

  step(): void {
    const now = this.#world.cluster.clock.now();
    const { delivered } = this.client;
    while (this.#since.length < delivered.length) this.#since.push(now);
    this.most = Math.max(this.most, delivered.length - this.#settled);
    while (this.#settled < delivered.length && now - this.#since[this.#settled]! >= this.jobMilliseconds)
      this.settle('accept');
  }

  settle(settlement: 'accept' | 'requeue'): void {
    const { consumer, leaseOrdinal } = this.client.delivered[this.#settled++]!;
    this.client.channel.settle(settlement, consumer, leaseOrdinal, 1);
  }
}

async function run({ cluster }: World, workers: readonly Worker[], milliseconds: number): Promise<void> {
  for (let now = 0; now < milliseconds; now++) {
    for (const worker of workers) worker.step();
    await cluster.clock.run(1);
  }
}

const numbered = (count: number, first = 0) => Array.from({ length: count }, (_, i) => `m${first + i}`);
/** Lets time pass without work until all commits have ended. */
const settle = ({ cluster }: World) => cluster.clock.run(5 * commitMilliseconds);

const ends = {
  'is cancelled': async ({ client }: Worker) => client.channel.cancel(client.delivered[0]!.consumer, () => {}),
  'closes its channel': async ({ client }: Worker) => client.channel.close(),
  'loses its connection': async ({ client }: Worker) => client.close(),
};

describe('a worker with a prefetch of 1', () => {
  test('gets one message at a time, in order, and does not wait for commits if it is quick', async () => {
    const world = await started(90, 300);
    const worker = await Worker.start(world, 1);
    await run(world, [worker], 400);
    const { bodies, delivered } = worker.client;
    expect(bodies).toEqual(numbered(bodies.length));
    expect(worker.most).toBe(1);
    // One message for each commit would be 50.
    expect(bodies.length).toBeGreaterThan(150);
    expect(delivered.filter(({ redelivered, deliveryCount }) => redelivered || deliveryCount > 0)).toEqual([]);
  });

  test('has its reserve counted as ready, also while it becomes slower and the reserve shrinks', async () => {
    const world = await started(89, 1_000);
    const worker = await Worker.start(world, 1);
    await run(world, [worker], 300);
    worker.jobMilliseconds = 12;
    const counts = new Set<number>();
    for (let now = 0; now < 600; now++) {
      await run(world, [worker], 1);
      counts.add(world.status().unsettled);
    }
    // The shard replaces a settled message before it reads the smaller size.
    expect(Math.max(...counts)).toBeLessThanOrEqual(2);
  });

  test('has no reserve if its jobs take long', async () => {
    const world = await started(91, 20);
    const worker = await Worker.start(world, 50);
    await run(world, [worker], 400);
    await settle(world);
    const seen = worker.client.bodies.length;
    // The queue has leased what the worker has, and no more.
    expect(world.status().ready).toBe(20 - seen);
    expect(world.status().unsettled).toBe(worker.held.length);
    const other = await Worker.start(world, 0, 100);
    await settle(world);
    expect(other.client.bodies).toEqual(numbered(20 - seen, seen));
  });

  test('leaves its reserve to others as soon as a job takes long', async () => {
    const world = await started(92, 300);
    const worker = await Worker.start(world, 1);
    await run(world, [worker], 200);
    worker.jobMilliseconds = 1_000;
    const other = await Worker.start(world, 1, 1_000);
    await run(world, [worker, other], 150);
    await settle(world);
    const [late, seen] = [worker.held, worker.client.bodies.length];
    expect(late).toHaveLength(1);
    expect(worker.client.bodies).toEqual(numbered(seen));
    expect(other.client.bodies.toSorted()).toEqual(numbered(300 - seen, seen).toSorted());
    // Some come after later ones, and still no client has seen them before.
    const places = other.client.bodies.map((body) => Number(body.slice(1)));
    expect(places).not.toEqual(places.toSorted((a, b) => a - b));
    expect(other.client.delivered.filter(({ redelivered, deliveryCount }) => redelivered || deliveryCount > 0)).toEqual(
      [],
    );
    expect(world.status()).toMatchObject({ ready: 0, unsettled: 1 });
  });

  test('gets what it returns before the messages of its reserve', async () => {
    const world = await started(93, 300);
    const worker = await Worker.start(world, 1);
    await run(world, [worker], 200);
    worker.jobMilliseconds = 1_000;
    worker.step();
    while (worker.held.length === 0) await run(world, [worker], 1);
    const [message] = worker.held;
    worker.settle('requeue');
    await settle(world);
    expect(worker.held).toEqual([message]);
    expect(worker.client.delivered.at(-1)).toMatchObject({ redelivered: true });
    worker.jobMilliseconds = 1;
    await run(world, [worker], 1_000);
    const next = worker.client.bodies.indexOf(message!) + 2;
    expect(worker.client.bodies.slice(next)).toEqual(numbered(300 - next + 1, next - 1));
  });

  for (const [how, end] of Object.entries(ends))
    test(`returns its reserve uncounted when it ${how}`, async () => {
      const world = await started(94, 300);
      const worker = await Worker.start(world, 1);
      await run(world, [worker], 200);
      await end(worker);
      const seen = worker.client.bodies.length;
      const other = await Worker.start(world, 0, 1_000);
      await run(world, [other], 100);
      // The other worker may also get the message that the ended one had, as a failed delivery.
      const counted = other.client.delivered.filter(({ deliveryCount }) => deliveryCount > 0).map(({ body }) => body);
      expect(numbered(seen).slice(-1)).toEqual(expect.arrayContaining(counted));
      const others = other.client.bodies.filter((body) => !counted.includes(body));
      expect(others.toSorted()).toEqual(numbered(300 - seen, seen).toSorted());
    });

  for (const [how, end] of Object.entries(ends))
    test(`is followed in order by the next single active consumer when it ${how}`, async () => {
      const world = await started(97, 300, { 'x-single-active-consumer': true });
      const worker = await Worker.start(world, 1);
      const next = await Worker.start(world, 0, 1_000);
      await run(world, [worker], 200);
      const done = worker.client.bodies.length - (how === 'is cancelled' ? 0 : worker.held.length);
      await end(worker);
      await run(world, [next], 100);
      expect(next.client.bodies).toEqual(numbered(300 - done, done));
    });

  test.each([1, 1_000])(
    'gets nothing from its reserve after a purge, if its next job takes %i ms',
    async (milliseconds) => {
      const world = await started(98, 600);
      const worker = await Worker.start(world, 1);
      await run(world, [worker], 200);
      worker.jobMilliseconds = milliseconds;
      let [purged, seen] = [0, 0];
      world.connect().channel.purgeQueue('q', (outcome) => {
        [purged, seen] = [outcome.ok ? outcome.value.messages : -1, worker.client.bodies.length];
      });
      await run(world, [worker], 200);
      worker.jobMilliseconds = 1;
      await run(world, [worker], 200);
      expect(worker.client.bodies.length - seen).toBeLessThanOrEqual(1);
      expect(purged + worker.client.bodies.length).toBe(600);
    },
  );

  test('leaves its next message to a get', async () => {
    const world = await started(99, 600);
    const worker = await Worker.start(world, 1);
    await run(world, [worker], 200);
    const got = await world.connect().get('q');
    expect(textOf(got!.message)).toBe(`m${worker.client.bodies.length}`);
  });

  test('gets an urgent message next once it is confirmed', async () => {
    const world = await started(100, 600);
    const worker = await Worker.start(world, 1);
    await run(world, [worker], 200);
    const publisher = world.connect();
    publisher.publish('q', 'urgent', false, 9);
    while (publisher.confirmed.length === 0) await run(world, [worker], 1);
    const seen = worker.client.bodies.length;
    await run(world, [worker], 100);
    expect(worker.client.bodies.slice(seen, seen + 2)).toContain('urgent');
  });

  test('shares fairly with another one', async () => {
    const world = await started(95, 1_000);
    const workers = [await Worker.start(world, 1), await Worker.start(world, 1)];
    await run(world, workers, 500);
    const [first, second] = workers.map(({ client }) => client.bodies.length);
    expect(Math.abs(first! - second!)).toBeLessThan(first! / 4);
  });
});

test('what is in a reserve counts as ready', async () => {
  const world = await started(96, 300);
  const worker = await Worker.start(world, 1);
  await run(world, [worker], 200);
  const { ready, unsettled } = world.status();
  // Accepted messages count until their acknowledgement is committed.
  expect(unsettled).toBeLessThanOrEqual(1);
  expect(ready + unsettled).toBeGreaterThanOrEqual(300 - worker.client.bodies.length);
  await worker.client.declare('other');
});

test.each([
  ['has got nothing', false, 10],
  ['has accepted all', true, 0],
])(
  'the end of a consumer that %s does not overtake its settlements behind a large publish',
  async (_, isDelivered, left) => {
    for (const wait of [3, 4, 5, 6]) {
      const world = await started(1, 10, isDelivered ? {} : { 'x-delivery-limit': 0 });
      const [worker, other] = [world.connect(), world.connect()];
      const shardOf = (name: string) => world.cluster.node(1).cluster.metadata.queue('/', name)?.shard;
      let sink = '';
      while (shardOf(sink) !== shardOf('q')) await other.declare((sink += 's'));
      worker.canDeliver = isDelivered;
      await worker.consume('q', { prefetch: 10 });
      await settle(world);
      // Small publishes keep the places of the settlements' lane taken.
      for (let now = 0; now < 6 + wait; now++) {
        if (now === 6) worker.publish(sink, Buffer.alloc(300 * 1024));
        other.publish(sink, 'small');
        await world.cluster.clock.run(1);
      }
      worker.acceptAll();
      worker.channel.close();
      await world.cluster.clock.run(300);
      expect(world.status().ready, `after ${wait} ms`).toBe(left);
    }
  },
);
