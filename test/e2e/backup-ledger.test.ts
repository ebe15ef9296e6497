// Three nodes are backed up under load, destroyed and restored. Every workload sends the numbers from 0 on, one at a time, so a restored cluster must
// have a prefix of them: all that were confirmed before the backup began, and none that was sent after it ended.

import { setTimeout as sleep } from 'node:timers/promises';
import { AMQPClient } from '@cloudamqp/amqp-client';
import { Partitioners } from 'kafkajs';
import { connectAsync } from 'mqtt';
import rhea from 'rhea';
import { expect, onTestFinished, test } from 'vitest';
import { rowsOf } from '../../node/backup/scopes.ts';
import { initProducerId, produce } from '../../node/doors/kafka/schemas/records.ts';
import type { Site } from '../golden/backup-scene.ts';
import { drain } from '../interop/migration.ts';
import { rawBatch, rawRecord } from '../support/batches.ts';
import { rounds } from '../support/rounds.ts';
import {
  callApi,
  openAmqp10Sender,
  openChannel,
  openKafka,
  openRedis,
  openSqs,
  openStomp,
  readBackup,
  readCommitted,
  sns,
  startCluster,
} from './backup-clients.ts';
import { newFolder, numbers, succeed } from './backup-support.ts';

interface Workload {
  /** Resolves when the cluster has confirmed the number. */
  send(body: string): Promise<unknown>;
  /** Returns the numbers in each destination of a restored cluster. All destinations must have the same numbers. */
  read(restored: Site): Promise<string[][]>;
}

type Workloads = Record<string, Workload>;
type Counts = Record<string, number>;

const stream = { arguments: { 'x-queue-type': 'stream' } };
const producerOptions = { createPartitioner: Partitioners.DefaultPartitioner };
const fourQueues = (prefix: string) => numbers(0, 4).map((n) => `${prefix}-${n}`);
const ascending = (bodies: Iterable<string>) => [...bodies].sort((a, b) => Number(a) - Number(b));
const bodiesOf = async ({ amqp }: Site, queue: string) => (await drain(amqp, queue)).map(String);
const readQueues = (site: Site, ...queues: string[]) => Promise.all(queues.map((queue) => bodiesOf(site, queue)));
const recordsOf = (site: Site, topic: string, partition = 0) =>
  readCommitted(openKafka(site.kafkaPort), topic, partition);

/** Sends a last message along the same path as the numbers, and returns the bodies that reach the queue before it. */
async function readUntilSettled(site: Site, queue: string, exchange: string, key: string, options = {}) {
  const { channel, publish } = await openChannel(site);
  const bodies: string[] = [];
  await channel.consume(queue, (message) => bodies.push(`${message!.content}`), { noAck: true });
  // A delayed message that became due during the hold waits for a retry, possibly in another shard than the last message.
  const metrics = async () => (await fetch(`${site.http}/metrics`)).text();
  await expect.poll(metrics).not.toMatch(/^warren_messages_(delayed|departing)\S* [1-9]/m);
  await publish(exchange, key, 'last', options);
  await expect.poll(() => bodies.at(-1), { message: `the last message in ${queue}` }).toBe('last');
  return bodies.slice(0, -1);
}

async function plainPublishers(site: Site): Promise<Workloads> {
  const { channel, publish } = await openChannel(site);
  for (const name of ['amqp', 'amqp10', 'mqtt', 'stomp', 'http']) await channel.assertQueue(name);
  await channel.bindQueue('mqtt', 'amq.topic', 'load');
  await callApi(site, 'PUT', 'topics/%2F/kafka', { partitions: 1 });
  const [producer, sqs, sendAmqp10] = [
    site.kafka.producer(producerOptions),
    openSqs(site),
    openAmqp10Sender(site, 'amqp10'),
  ];
  const [device, redis, stomp] = await Promise.all([
    connectAsync(site.mqtt, { reconnectPeriod: 0 }),
    openRedis(site),
    openStomp(site),
  ]);
  await producer.connect();
  onTestFinished(async () => void (await Promise.all([producer.disconnect(), device.endAsync(true)])));
  const { QueueUrl } = await sqs.call('CreateQueue', { QueueName: 'sqs' });
  const toQueue = (queue: string, send: Workload['send']): Workload => ({ send, read: (to) => readQueues(to, queue) });
  const message = { routing_key: 'http', payload_encoding: 'string', properties: {} };
  return {
    amqp: toQueue('amqp', (body) => publish('', 'amqp', body)),
    amqp10: toQueue('amqp10', (body) => sendAmqp10({ body: rhea.message.data_section(Buffer.from(body)) })),
    mqtt: toQueue('mqtt', (body) => device.publishAsync('load', body, { qos: 1 })),
    stomp: toQueue('stomp', (body) => stomp.send({ destination: '/amq/queue/stomp' }, body)),
    sqs: toQueue('sqs', (MessageBody) => sqs.call('SendMessage', { QueueUrl, MessageBody })),
    http: toQueue('http', (payload) =>
      callApi(site, 'POST', 'exchanges/%2F/amq.default/publish', { ...message, payload }),
    ),
    kafka: {
      send: (value) => producer.send({ topic: 'kafka', messages: [{ value }] }),
      read: async (to) => [await recordsOf(to, 'kafka')],
    },
    'Redis list': {
      send: (body) => redis.ask(`RPUSH list ${body}`),
      read: async (to) => [(await (await openRedis(to)).ask('LRANGE list 0 -1')) as string[]],
    },
    'Redis stream': {
      send: (body) => redis.ask(`XADD entries * n ${body}`),
      async read(to) {
        const entries = (await (await openRedis(to)).ask('XRANGE entries - +')) as [string, string[]][];
        return [entries.map(([, fields]) => fields[1]!)];
      },
    },
  };
}

/** Transaction N writes N to three partitions, and commits the offset N + 1. */
async function kafkaTransactions(site: Site): Promise<Workloads> {
  const [topic, groupId, partitions] = ['payments', 'billing', [0, 1, 2]];
  await callApi(site, 'PUT', `topics/%2F/${topic}`, { partitions: partitions.length });
  const producer = site.kafka.producer({ ...producerOptions, transactionalId: 'billing', idempotent: true });
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  const workload: Workload = {
    async send(value) {
      const transaction = await producer.transaction();
      for (const partition of partitions) await transaction.send({ topic, messages: [{ partition, value }] });
      const offsets = [{ partition: 0, offset: `${Number(value) + 1}` }];
      await transaction.sendOffsets({ consumerGroupId: groupId, topics: [{ topic, partitions: offsets }] });
      await transaction.commit();
    },
    async read(to) {
      const admin = to.kafka.admin();
      const [offsets] = await admin.fetchOffsets({ groupId, topics: [topic] }).finally(() => admin.disconnect());
      const { offset } = offsets!.partitions.find(({ partition }) => partition === 0)!;
      const records = await Promise.all(partitions.map((partition) => recordsOf(to, topic, partition)));
      return [...records, numbers(0, Number(offset))];
    },
  };
  return { 'Kafka transactions': workload };
}

async function amqpTransactions(site: Site): Promise<Workloads> {
  const { channel: setup } = await openChannel(site);
  const queues = fourQueues('transaction');
  for (const queue of queues) await setup.assertQueue(queue);
  await setup.assertQueue('transaction-log', stream);
  // amqplib has no transactions.
  const connection = await new AMQPClient(site.amqp).connect();
  connection.onerror = () => {};
  const channel = await connection.channel();
  await channel.txSelect();
  const workload: Workload = {
    async send(body) {
      for (const queue of [...queues, 'transaction-log']) await channel.basicPublish('', queue, body);
      await channel.txCommit();
    },
    read: async (to) => [...(await readQueues(to, ...queues)), await recordsOf(to, 'transaction-log')],
  };
  return { 'AMQP transactions': workload };
}

/** Workloads in which Warren itself moves each message, exactly once. */
async function brokerMoves(site: Site): Promise<Workloads> {
  const { channel, publish } = await openChannel(site);
  const path = (exchange: string, key: string, target: string, options = {}): Workload => ({
    send: (body) => publish(exchange, key, body, options),
    read: async (to) => [ascending(await readUntilSettled(to, target, exchange, key, options))],
  });
  const workloads: Workloads = {};
  for (const strategy of ['at-most-once', 'at-least-once']) {
    const [source, target] = [`expiring-${strategy}`, `expired-${strategy}`];
    const routing = {
      'x-dead-letter-exchange': '',
      'x-dead-letter-routing-key': target,
      'x-dead-letter-strategy': strategy,
    };
    await channel.assertQueue(target);
    await channel.assertQueue(source, {
      arguments: { 'x-message-ttl': 30, 'x-overflow': 'reject-publish', ...routing },
    });
    workloads[`dead letters, ${strategy}`] = path('', source, target);
  }
  await channel.assertExchange('timer', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } });
  await channel.assertQueue('due');
  await channel.bindQueue('due', 'timer', '');
  workloads['exchange delays'] = path('timer', '', 'due', { headers: { 'x-delay': 100 } });
  for (const [source, options] of Object.entries({ queue: {}, stream })) {
    const [from, to] = [`source-${source}`, `shovelled-${source}`];
    await channel.assertQueue(from, options);
    await channel.assertQueue(to);
    const value = { 'src-uri': 'amqp://', 'src-queue': from, 'dest-uri': 'amqp://', 'dest-queue': to };
    await callApi(site, 'PUT', `parameters/shovel/%2F/${source}`, { value });
    workloads[`shovel from a ${source}`] = path('', from, to);
  }
  return workloads;
}

async function snsFanOut(site: Site): Promise<Workloads> {
  const [sqs, queues] = [openSqs(site), fourQueues('subscriber')];
  const TopicArn = (await sns(site, 'CreateTopic', { Name: 'news' })).one('TopicArn');
  for (const QueueName of queues) {
    await sqs.call('CreateQueue', { QueueName });
    const Endpoint = `arn:aws:sqs:us-east-1:000000000000:${QueueName}`;
    await sns(site, 'Subscribe', { TopicArn, Protocol: 'sqs', Endpoint, Attributes: { RawMessageDelivery: 'true' } });
  }
  const send = (Message: string) => sns(site, 'Publish', { TopicArn, Message });
  return { 'SNS fan-out': { send, read: (to) => readQueues(to, ...queues) } };
}

/** Workers move each job through four queues, and acknowledge it after the next queue has confirmed it. A job may be in two queues, never in none. */
async function clientWorkers(site: Site): Promise<Workloads> {
  const { channel, publish } = await openChannel(site);
  const queues = fourQueues('stage');
  for (const queue of queues) await channel.assertQueue(queue);
  for (const [index, next] of queues.slice(1).entries())
    await channel.consume(queues[index]!, (job) => {
      // The publish fails only when the cluster is destroyed.
      publish('', next, job!.content)
        .then(() => channel.ack(job!))
        .catch(() => {});
    });
  const workload: Workload = {
    send: (body) => publish('', queues[0]!, body),
    read: async (to) => [ascending(new Set((await readQueues(to, ...queues)).flat()))],
  };
  return { 'client workers': workload };
}

function startLoad(workloads: Workloads) {
  const confirmed: Counts = Object.fromEntries(Object.keys(workloads).map((name) => [name, 0]));
  let isRunning = true;
  const ended = Promise.allSettled(
    Object.entries(workloads).map(async ([name, { send }]) => {
      for (; isRunning; await sleep(2)) {
        await send(`${confirmed[name]}`);
        confirmed[name]!++;
      }
    }),
  );
  onTestFinished(() => void (isRunning = false));
  return {
    confirmed: (): Counts => ({ ...confirmed }),
    async stop() {
      isRunning = false;
      expect((await ended).filter(({ status }) => status === 'rejected')).toEqual([]);
    },
  };
}

async function expectLedger(restored: Site, workloads: Workloads, before: Counts, after: Counts) {
  for (const [name, { read }] of Object.entries(workloads)) {
    const destinations = await read(restored);
    const count = destinations[0]!.length;
    for (const [index, found] of destinations.entries())
      expect.soft(found, `${name}, destination ${index}`).toEqual(numbers(0, count));
    expect.soft(count, name).toBeGreaterThanOrEqual(before[name]!);
    expect.soft(count, name).toBeLessThanOrEqual(after[name]! + 1);
  }
}

/** Without this spread, the workloads would not cross Raft groups, and any backup would pass. */
async function expectSeveralGroups(folder: string) {
  const queues = rowsOf((await readBackup(folder)).metadata, 'queue');
  const names = [
    /^payments-/,
    /^transaction-\d/,
    /^subscriber-/,
    /^stage-/,
    /^expir.*most/,
    /^expir.*least/,
    /-queue$/,
  ];
  for (const pattern of names) {
    const groups = new Set(queues.filter(({ name }) => pattern.test(name)).map(({ group }) => group));
    expect(groups.size, `Raft groups of ${pattern}`).toBeGreaterThan(1);
  }
}

test('backups under load restore every confirmed message, atomic transactions and each move exactly once', async () => {
  const original = await startCluster(3);
  const workloads: Workloads = {};
  for (const create of [plainPublishers, kafkaTransactions, amqpTransactions, brokerMoves, snsFanOut, clientWorkers])
    Object.assign(workloads, await create(original));
  const [load, folder] = [startLoad(workloads), newFolder()];
  const backups: { id: string; before: Counts; after: Counts }[] = [];
  // Each backup catches other work in flight.
  while (backups.length < rounds(3, 15)) {
    const earlier = load.confirmed();
    const stalled = () => Object.keys(workloads).filter((name) => load.confirmed()[name]! < earlier[name]! + 3);
    await expect.poll(stalled).toEqual([]);
    const before = load.confirmed();
    const { id } = await succeed(original.cluster.nodes[backups.length % 3]!, `backup ${folder}`);
    backups.push({ id, before, after: load.confirmed() });
  }
  await load.stop();
  await original.cluster.stop('SIGKILL');
  await expectSeveralGroups(folder);

  for (const [index, { id, before, after }] of backups.entries()) {
    const restored = await startCluster(index === 0 ? 3 : 1);
    await succeed(restored, `restore ${folder} --backup ${id}`);
    await expectLedger(restored, workloads, before, after);
    await restored.cluster.stop('SIGKILL');
  }
}, 600_000);

test('a restored cluster stores a repeated deduplication id or idempotent Kafka batch once', async () => {
  const [original, folder] = [await startCluster(1), newFolder()];
  const newProducerId = async (site: Site) => {
    const request = { transactionalId: null, transactionTimeoutMs: 60_000, producerId: -1n, producerEpoch: -1 };
    return (await openKafka(site.kafkaPort).ask(initProducerId, 4, request))!.producerId;
  };
  /** Sends the same id by each protocol, and the first batch of a Kafka producer. */
  const send = async (site: Site, id: string, producer: bigint) => {
    const { publish } = await openChannel(site);
    for (const queue of ['orders', 'emptied']) await publish('', queue, id, { headers: { 'x-deduplication-id': id } });
    const QueueUrl = `${site.http}/000000000000/jobs.fifo`;
    await openSqs(site).call('SendMessage', {
      QueueUrl,
      MessageBody: id,
      MessageGroupId: 'g',
      MessageDeduplicationId: id,
    });
    const records = rawBatch(rawRecord({ value: id }), 1, { producer, time: Date.now() });
    const topicData = [{ name: 'events', partitionData: [{ index: 0, records }] }];
    const response = await openKafka(site.kafkaPort).ask(produce, 11, {
      transactionalId: null,
      acks: -1,
      timeoutMs: 10_000,
      topicData,
    });
    const { errorCode, baseOffset } = response!.responses[0]!.partitionResponses[0]!;
    return { errorCode, baseOffset: Number(baseOffset) };
  };
  for (const queue of ['orders', 'emptied']) await callApi(original, 'PUT', `queues/%2F/${queue}`, { durable: true });
  await callApi(original, 'PUT', 'topics/%2F/events', { partitions: 1 });
  await openSqs(original).call('CreateQueue', { QueueName: 'jobs.fifo', Attributes: { FifoQueue: 'true' } });
  const producer = await newProducerId(original);
  expect(await send(original, 'first', producer)).toEqual({ errorCode: 0, baseOffset: 0 });
  expect(await bodiesOf(original, 'emptied')).toEqual(['first']);
  await succeed(original, `backup ${folder}`);
  await original.cluster.stop('SIGKILL');

  const restored = await startCluster(1);
  await succeed(restored, `restore ${folder}`);
  expect(await send(restored, 'first', producer)).toEqual({ errorCode: 0, baseOffset: 0 });
  // If a new producer got the id of the old one, its first batch would be dropped as a duplicate.
  expect(await send(restored, 'second', await newProducerId(restored))).toEqual({ errorCode: 0, baseOffset: 1 });
  const both = ['first', 'second'];
  expect(await readQueues(restored, 'orders', 'jobs.fifo', 'emptied')).toEqual([both, both, ['second']]);
  expect(await recordsOf(restored, 'events')).toEqual(both);
});
