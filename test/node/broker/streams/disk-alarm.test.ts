// Disk alarms, above all that for streams: publishers wait at their session's gate, so that nothing else waits behind their records.

import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { defaultLimits } from '../../../../cluster/index.ts';
import type { Broker } from '../../../../node/broker/broker.ts';
import { RequestClient } from '../../../../node/broker/client.ts';
import { BrokerClient, createBroker, textOf } from '../../../support/broker-client.ts';
import { bodies, cluster, declare, publish, readAll, started, within } from '../../../support/stream-cluster.ts';

afterEach(() => {
  for (const row of cluster.nodes) expect(row.fatal, `node ${row.node}`).toBeNull();
});

const mib = 1024 * 1024;
const reason = 'low on disk space for streams: node n2';
let broker: Broker;

async function start(streams = defaultLimits.streams) {
  await started(3, 9, { streams, disk: { freeBytesMin: 4 * mib, reserveBytes: mib, checkMilliseconds: 100 } });
  broker = createBroker(cluster.node(1), cluster, 1000, undefined, { alarmBytesMax: 100_000 });
  return declare(1, 's');
}

/** Streams stop at 8 MiB, and queues at 4. */
function leaveOnNode2(bytes: number): void {
  const { disk } = cluster.node(2);
  disk.put('filler', Buffer.alloc(40 * mib));
  disk.capacity = disk.usedBytes() + bytes;
}

function requestOf(queue: string, text: string) {
  const key = Buffer.from([0, queue.length, ...Buffer.from(queue)]);
  const publication = { exchange: '', routingKey: queue, key, mandatory: false, route: null };
  return { publication, properties: Buffer.alloc(2), body: [Buffer.from(text)], bodyBytes: text.length, traits: null };
}

async function raiseAlarm(): Promise<void> {
  leaveOnNode2(6 * mib);
  await within(() => cluster.node(1).cluster.status().streams.refusedBy.includes(2), 'the alarm');
}

test('records that are on their way hold up no reader of their node, and publishers resume by themselves', async () => {
  const stream = await start();
  const [publisher, other] = [new BrokerClient(broker, cluster), new BrokerClient(broker, cluster)];
  await other.declare('q');
  leaveOnNode2(6 * mib);
  let published = 0;
  for (; !publisher.paused && published < 1_000; published++) {
    publisher.publish('s', 'record');
    await cluster.clock.run(1);
  }
  let isUpToDate: boolean | undefined;
  other.connection.topics.whenUpToDate(stream.group, (answer) => {
    isUpToDate = answer;
  });
  other.publish('q', 'message');
  await cluster.clock.run(1_000);
  expect([isUpToDate, other.confirmed, other.paused]).toEqual([true, [1], false]);
  expect([publisher.paused, publisher.blocked, publisher.confirmed.length]).toEqual([true, reason, published - 1]);
  leaveOnNode2(20 * mib);
  await within(() => !publisher.paused && publisher.blocked === null, 'the publisher resumes');
  await within(() => publisher.confirmed.length === published, 'the last confirm');
  expect(await readAll(1, stream)).toHaveLength(published);
  const events = cluster.node(2).logs.flatMap(({ event }) => (/disk/.test(event) ? [event] : []));
  expect(events).toEqual([
    'disk space is too low for streams; stream publishers are blocked',
    'there is enough disk space for streams again',
  ]);
});

test('the alarm of a dead node does not pause publishers', async () => {
  await start();
  await raiseAlarm();
  const publisher = new BrokerClient(broker, cluster);
  publisher.publish('s', 'record');
  expect(publisher.paused).toBe(true);
  cluster.kill(2);
  await within(() => !publisher.paused, 'the publisher resumes');
});

test('a request is refused with the reason, and stores nothing', async () => {
  const stream = await start();
  await raiseAlarm();
  const principal = { user: 'guest', uid: null, tags: [] };
  const info = { principal, vhost: '/', protocol: 'HTTP', remoteAddress: '', clientProperties: {} };
  const client = new RequestClient(broker, info);
  const body = Buffer.from('record');
  const outcomes = Promise.allSettled([
    client.publish({ exchange: '', routingKey: 's', mandatory: true, properties: {}, body }),
    client.ask<void>((channel, reply) => channel.commit([requestOf('s', 'record')], [], reply)),
  ]);
  await cluster.clock.run(20_000);
  const refused = { status: 'rejected', reason: { detail: `publishing is blocked: ${reason}` } };
  expect(await outcomes).toMatchObject([refused, refused]);
  leaveOnNode2(20 * mib);
  await cluster.clock.run(2_000);
  expect(await readAll(1, stream)).toEqual([]);
});

describe.each([
  ['for streams', 's', 6 * mib],
  ['for queues', 'q', 3 * mib],
])('in the alarm %s', (_, target, free) => {
  let admin: BrokerClient;
  const sizeOf = async (name: string) => (await admin.state(name)).messages;
  const leave = (bytes: number) => {
    leaveOnNode2(bytes);
    return cluster.clock.run(1_000);
  };
  beforeEach(async () => {
    await start();
    admin = new BrokerClient(broker, cluster);
    await admin.declare('q');
  });

  test.each([1, 0])(
    'connections that publish once with tag %i, and go, store nothing and are not kept',
    async (tag) => {
      await leave(free);
      for (let number = 0; number < 3; number++) {
        const client = new BrokerClient(broker, cluster);
        client.channel.publish(requestOf(target, 'record'), tag);
        await cluster.clock.run(100);
        expect([client.confirmed, client.blocked]).toEqual([[], expect.stringContaining('low on disk space')]);
        client.close();
      }
      expect(broker.bytesHeldByAlarms).toBe(0);
      await leave(20 * mib);
      expect(await sizeOf(target)).toBe(0);
    },
  );

  test.each([true, false])('an acknowledgement waits behind a publish (the connection ends: %s)', async (ends) => {
    await admin.declare('jobs');
    admin.publish('jobs', 'job');
    const worker = new BrokerClient(broker, cluster);
    await worker.consume('jobs');
    await leave(free);
    worker.publish(target, 'result');
    worker.acceptAll();
    await cluster.clock.run(500);
    if (ends) worker.close();
    await leave(20 * mib);
    worker.close();
    await cluster.clock.run(500);
    expect([await sizeOf('jobs'), await sizeOf(target)]).toEqual(ends ? [1, 0] : [0, 1]);
  });

  test('a transaction acknowledges records of a stream if it is stored, also without its answer', async () => {
    await publish(1, await declare(1, 'jobs'), 0, 2);
    const read = async () => {
      const worker = new BrokerClient(broker, cluster);
      const terms = { 'x-stream-offset': 'first', 'x-stream-automatic-offset-tracking': true };
      const request = { queue: 'jobs', tag: 'worker', noAck: false, exclusive: false, prefetch: 9, arguments: terms };
      await worker.ask((reply) => worker.channel.consume(request, reply));
      await cluster.clock.run(500);
      return worker;
    };
    const work = async (milliseconds: number) => {
      const worker = await read();
      const { consumer, leaseOrdinal: first } = worker.delivered[0]!;
      worker.channel.commit(
        [requestOf(target, 'result')],
        [{ settlement: 'accept', consumer, first, count: 1 }],
        () => {},
      );
      if (milliseconds > 0) await cluster.clock.run(milliseconds);
      worker.close();
      await cluster.clock.run(3_000);
    };
    await work(0);
    await leave(free);
    await work(3_000);
    await leave(20 * mib);
    expect([(await read()).bodies, await sizeOf(target)]).toEqual([bodies(1, 2), 1]);
  });

  test('a publish that has waited for the lease is stored, because its acknowledgement has not waited', async () => {
    await leave(free);
    const client = new BrokerClient(broker, cluster);
    const lapse = vi.spyOn(cluster.node(1).cluster, 'isFresh', 'get').mockReturnValue(false);
    client.publish(target, 'result');
    lapse.mockRestore();
    broker.metadataFresh();
    client.close();
    await cluster.clock.run(500);
    expect(await sizeOf(target)).toBe(1);
  });

  test('publishes beyond the memory for waiting ones are refused', async () => {
    await leave(free);
    const clients = [1, 2, 3].map(() => new BrokerClient(broker, cluster));
    const answers = clients.map((client) => client.publish(target, 'x'.repeat(40_000)).answer);
    answers.push(clients[0]!.publish(target, 'x'.repeat(40_000)).answer);
    expect(answers).toMatchObject(['routed', 'routed', { code: 'resource-error' }, { code: 'resource-error' }]);
    await leave(20 * mib);
    expect([await sizeOf(target), broker.bytesHeldByAlarms]).toEqual([2, 0]);
  });
});

test('transactions, publishes and other requests of a connection wait in their order', async () => {
  const stream = await start();
  const client = new BrokerClient(broker, cluster);
  await client.declare('q');
  await raiseAlarm();
  const answers: unknown[] = [];
  client.channel.commit([requestOf('q', 'both'), requestOf('s', 'first')], [], ({ ok }) => answers.push(ok));
  client.publish('q', 'behind');
  client.channel.checkQueue('q', ({ ok }) => answers.push(ok));
  await cluster.clock.run(40_000);
  const waiting = (await new BrokerClient(broker, cluster).state('q')).messages;
  expect([answers, client.confirmed, client.blocked, waiting]).toEqual([[], [], reason, 0]);
  leaveOnNode2(20 * mib);
  await within(() => answers.length === 2 && !client.paused, 'the answers');
  expect([answers, await readAll(1, stream)]).toEqual([[true, true], ['first']]);
  expect([await client.get('q'), await client.get('q')].map((got) => textOf(got!.message))).toEqual(['both', 'behind']);
});

test('a transaction in two steps acknowledges, though a later publish has stopped its connection', async () => {
  await start();
  const [admin, worker] = [new BrokerClient(broker, cluster), new BrokerClient(broker, cluster)];
  const names = [...'abcdef'];
  for (const name of names) {
    await admin.declare(name);
    admin.publish(name, 'job');
    await worker.consume(name);
  }
  expect(new Set(names.map((name) => cluster.node(1).cluster.metadata.queue('/', name)!.shard)).size).toBe(2);
  await admin.declare('results');
  await raiseAlarm();
  const settlements = worker.delivered.map(({ consumer, leaseOrdinal: first }) => {
    return { settlement: 'accept', consumer, first, count: 1 } as const;
  });
  await worker.ask<void>((reply) => {
    worker.channel.commit([requestOf('results', 'result')], settlements, reply);
    worker.publish('s', 'record');
  });
  worker.close();
  await cluster.clock.run(500);
  for (const name of names) expect((await admin.state(name)).messages).toBe(0);
});

test('dead letters still reach a stream, since they would take the same room in their queue', async () => {
  const stream = await start();
  await raiseAlarm();
  const client = new BrokerClient(broker, cluster);
  const terms = { 'x-message-ttl': 1, 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 's' };
  await client.declare('q', { arguments: terms });
  client.publish('q', 'letter');
  await cluster.clock.run(3_000);
  expect(await readAll(1, stream)).toEqual(['letter']);
});

test('the log of streams gives up the files that it keeps for slow replicas', async () => {
  const { streams } = defaultLimits;
  const stream = await start({ ...streams, log: { ...streams.log, fileBytesMax: 200_000 } });
  await publish(1, stream, 0, 100, 40_000);
  await cluster.clock.run(3_000);
  leaveOnNode2(7 * mib);
  const isRefused = () => cluster.node(1).cluster.status().streams.refusedBy.includes(2);
  await within(isRefused, 'the alarm');
  await within(() => !isRefused(), 'the end of the alarm');
});
