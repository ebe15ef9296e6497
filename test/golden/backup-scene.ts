// The content of the golden backups and of the golden clusters of real nodes, written by real clients. `fillScene` puts it into a cluster, and
// `expectScene` finds it in a restored or reopened cluster. Nothing here expires, so a later release can check the same backup.

import { setTimeout as sleep } from 'node:timers/promises';
import { type ConsumeMessage, connect } from 'amqplib';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { connectAsync } from 'mqtt';
import rhea from 'rhea';
import { expect } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster, type LocalClusterOptions } from '../../chaos/local-cluster.ts';
import { type AccessKey, SqsClient } from '../bench/sqs-client.ts';
import { askApi } from '../interop/migration.ts';
import { connectRedis } from '../support/resp-socket.ts';

/** A cluster with the addresses of its first node. */
export interface Site {
  readonly cluster: LocalCluster;
  readonly amqp: string;
  readonly http: string;
  readonly kafka: Kafka;
  readonly mqtt: string;
  readonly redis: string;
  readonly kafkaPort: number;
  readonly stompPort: number;
}

/** What only the old cluster knows. */
export interface Facts {
  readonly key: AccessKey;
  readonly entryIds: readonly string[];
  /** When the delayed messages are due. */
  readonly due: number;
}

/** Seals the access keys of the scene. */
export const sceneSecret = 'the-secret-of-the-golden-backup';
export const goldenLargeBytes = 10_000;
/** The longest delay. */
const year = 31_536_000_000;

/** `launch` returns a running cluster with the given options. */
export async function startSite(
  { nodes = 3, ...options }: LocalClusterOptions = {},
  launch: (options: LocalClusterOptions) => Promise<LocalCluster> = LocalCluster.start,
): Promise<Site> {
  const ports = await freePorts(4 * nodes);
  const portsOf = (node: number) => ({
    'kafka.port': `${ports[4 * node - 4]}`,
    'mqtt.port': `${ports[4 * node - 3]}`,
    'redis.port': `${ports[4 * node - 2]}`,
    'stomp.port': `${ports[4 * node - 1]}`,
  });
  const cluster = await launch({ nodes, ...options, settingsOf: portsOf });
  const [{ url, http }] = cluster.nodes as [LocalCluster['nodes'][number]];
  const kafka = new Kafka({ brokers: [`127.0.0.1:${ports[0]}`], logLevel: logLevel.NOTHING });
  return {
    cluster,
    amqp: url,
    http,
    kafka,
    mqtt: `mqtt://guest:guest@127.0.0.1:${ports[1]}`,
    redis: `redis://127.0.0.1:${ports[2]}`,
    kafkaPort: ports[0]!,
    stompPort: ports[3]!,
  };
}

/** `largeBytes`: of one message. Returns a function that ends the clients, which hold messages and a transaction until then. */
export async function fillScene(site: Site, largeBytes: number): Promise<{ facts: Facts; end(): Promise<void> }> {
  const early = await fillEarlyFeatures(site, largeBytes);
  const late = await fillLateFeatures(site);
  return {
    facts: { ...early.facts, ...late.facts },
    end: async () => void (await Promise.all([early.end(), late.end()])),
  };
}

/** Writes the part of the scene that the state-machine version of release 0.2 supports. */
export async function fillEarlyFeatures(site: Site, largeBytes: number) {
  await askApi(site.http, 'PUT', 'users/clerk', { password: 'a long password', tags: 'management' });
  await askApi(site.http, 'PUT', 'permissions/%2F/clerk', { configure: '.*', write: '.*', read: '.*' });
  const key = (await askApi(site.http, 'POST', 'users/clerk/access-keys')).value as unknown as AccessKey;
  const end = await fillQueues(site, largeBytes);
  await fillLedger(site);
  await fillSqs(site, key);
  return { facts: { key, due: Date.now() + year }, end };
}

/** Writes the part of the scene that needs release 0.3. */
export async function fillLateFeatures(site: Site) {
  const end = await fillSales(site);
  await fillMqtt(site);
  return { facts: { entryIds: await fillRedis(site) }, end };
}

export async function expectScene(site: Site, facts: Facts, largeBytes: number): Promise<void> {
  await Promise.all([expectEarlyFeatures(site, facts, largeBytes), expectSales(site)]);
  await expectMqtt(site);
  await expectRedis(site, facts.entryIds);
}

export async function expectEarlyFeatures(site: Site, { key, due }: Facts, largeBytes: number): Promise<void> {
  await expectQueues(site, largeBytes, due);
  await expectLedger(site);
  await expectSqs(site, key);
}

// ---- AMQP ----

async function fillQueues({ amqp }: Site, largeBytes: number) {
  const connection = await connect(amqp);
  connection.on('error', () => {});
  const channel = await connection.createConfirmChannel();
  const send = (queue: string, body: string, options = {}) => channel.sendToQueue(queue, Buffer.from(body), options);
  const kept = { 'x-dead-letter-strategy': 'at-least-once', 'x-overflow': 'reject-publish' };
  const queues = {
    orders: {},
    ranked: { 'x-max-priority': 9 },
    later: {},
    large: {},
    full: { 'x-max-length': 1, 'x-overflow': 'reject-publish' },
    failing: { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'full', ...kept },
    events: { 'x-queue-type': 'stream' },
  };
  for (const [name, declared] of Object.entries(queues)) await channel.assertQueue(name, { arguments: declared });
  await channel.assertExchange('timer', 'x-delayed-message', { arguments: { 'x-delayed-type': 'direct' } });
  await channel.bindQueue('later', 'timer', 'k');
  for (let n = 0; n < 5; n++)
    send('orders', `order ${n}`, { headers: { n }, expiration: n === 4 ? `${10 * year}` : undefined });
  for (const priority of [1, 9, 5]) send('ranked', `priority ${priority}`, { priority });
  send('later', 'by the queue', { headers: { 'x-delay': year } });
  channel.publish('timer', 'k', Buffer.from('by the exchange'), { headers: { 'x-delay': year } });
  channel.sendToQueue('large', Buffer.alloc(largeBytes, 'large'));
  for (const body of ['first', 'second']) send('failing', body);
  for (let n = 0; n < 5; n++) send('events', `event ${n}`);
  await channel.waitForConfirms();
  const get = async (queue: string) => (await channel.get(queue)) || Promise.reject(new Error(`${queue} is empty`));
  const [done, returned] = [await get('orders'), await get('orders'), await get('orders')];
  channel.ack(done!);
  channel.nack(returned!);
  for (let n = 0; n < 2; n++) channel.nack(await get('failing'), false, false);
  await channel.prefetch(10);
  const read: ConsumeMessage[] = [];
  await channel.consume('events', (message) => read.push(message!), {
    consumerTag: 'auditor',
    arguments: { 'x-stream-offset': 'first', 'x-stream-automatic-offset-tracking': true },
  });
  while (read.length < 5) await sleep(20);
  for (const record of read.slice(0, 3)) channel.ack(record);
  // A reader's place is stored once a second.
  await sleep(1_500);
  return () => connection.close().catch(() => {});
}

async function expectQueues({ amqp, http, cluster }: Site, largeBytes: number, due: number) {
  const connection = await connect(amqp.replace('guest:guest', 'clerk:a%20long%20password'));
  const channel = await connection.createChannel();
  const take = async (queue: string, count: number) => {
    const taken: ConsumeMessage[] = [];
    const { consumerTag } = await channel.consume(queue, (message) => taken.push(message!), { noAck: true });
    await expect.poll(() => taken.length).toBe(count);
    await channel.cancel(consumerTag);
    return taken;
  };
  const orders = (await take('orders', 4)).map(({ content, fields, properties }) => [
    `${content}`,
    fields.redelivered,
    properties.headers!.n,
  ]);
  expect(orders).toEqual([
    ['order 1', true, 1],
    ['order 2', true, 2],
    ['order 3', false, 3],
    ['order 4', false, 4],
  ]);
  expect((await take('large', 1))[0]!.content.equals(Buffer.alloc(largeBytes, 'large'))).toBe(true);
  const letters = (await take('full', 2)).map(({ content, properties }) => [
    `${content}`,
    properties.headers!['x-first-death-queue'],
  ]);
  expect(letters).toEqual([
    ['first', 'failing'],
    ['second', 'failing'],
  ]);
  const isDue = Date.now() > due;
  await expect.poll(async () => (await channel.checkQueue('later')).messageCount).toBe(isDue ? 2 : 0);
  const totals = async () => (await askApi(http, 'GET', 'overview')).value.queue_totals;
  await expect.poll(totals).toMatchObject({ messages_delayed: isDue ? 0 : 2 });
  await channel.prefetch(10);
  const read: string[] = [];
  await channel.consume('events', (message) => read.push(`${message!.content}`), {
    consumerTag: 'auditor',
    arguments: { 'x-stream-offset': 'first', 'x-stream-automatic-offset-tracking': true },
  });
  await expect.poll(() => read).toEqual(['event 3', 'event 4']);
  await connection.close();
  const bodies: string[] = [];
  const other = rhea.create_container().connect({
    host: '127.0.0.1',
    port: cluster.nodes[0]!.amqpPort,
    username: 'guest',
    password: 'guest',
    reconnect: false,
  });
  other.open_receiver('/queues/ranked').on('message', ({ message }) => bodies.push(`${message.body.content}`));
  await expect.poll(() => bodies).toEqual(['priority 9', 'priority 5', 'priority 1']);
  other.close();
}

// ---- Kafka ----

const forEver = [{ name: 'retention.ms', value: '-1' }];

const producerOptions = { createPartitioner: Partitioners.DefaultPartitioner };

async function fillLedger({ kafka }: Site) {
  const [admin, plain] = [kafka.admin(), kafka.producer(producerOptions)];
  await Promise.all([admin.connect(), plain.connect()]);
  await admin.createTopics({ topics: [{ topic: 'ledger', numPartitions: 2, configEntries: forEver }] });
  for (const from of [0, 5]) {
    const messages = Array.from({ length: 5 }, (_, n) => ({
      partition: 0,
      key: `k${from + n}`,
      value: `${from + n}`,
      timestamp: `${1e12 + from + n}`,
    }));
    await plain.send({ topic: 'ledger', messages });
  }
  // kafkajs needs the topic's metadata first.
  await admin.fetchTopicOffsets('ledger');
  await admin.deleteTopicRecords({ topic: 'ledger', partitions: [{ partition: 0, offset: '2' }] });
  await admin.setOffsets({ groupId: 'books', topic: 'ledger', partitions: [{ partition: 0, offset: '7' }] });
  await Promise.all([admin.disconnect(), plain.disconnect()]);
}

async function fillSales({ kafka }: Site) {
  const [admin, plain] = [kafka.admin(), kafka.producer(producerOptions)];
  const transactional = kafka.producer({
    ...producerOptions,
    transactionalId: 'till',
    transactionTimeout: 600_000,
    maxInFlightRequests: 1,
    idempotent: true,
  });
  await Promise.all([admin.connect(), plain.connect(), transactional.connect()]);
  await admin.createTopics({ topics: [{ topic: 'sales', configEntries: forEver }] });
  for (const outcome of ['commit', 'abort', 'commit', 'open'] as const) {
    const transaction = await transactional.transaction();
    await transaction.send({ topic: 'sales', messages: [{ value: outcome }] });
    if (outcome !== 'open') await transaction[outcome]();
  }
  await plain.send({ topic: 'sales', messages: [{ value: 'behind the open one' }] });
  await Promise.all([admin.disconnect(), plain.disconnect()]);
  return () => transactional.disconnect();
}

/** Returns `count` records as offset, value and time. */
export async function readTopic(kafka: Kafka, topic: string, groupId: string, count: number): Promise<string[][]> {
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 100 });
  const records: string[][] = [];
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ message }) => void records.push([message.offset, `${message.value}`, message.timestamp]),
  });
  await expect.poll(() => records.length).toBeGreaterThanOrEqual(count);
  await consumer.disconnect();
  return records;
}

async function expectLedger({ kafka }: Site) {
  const [admin, producer] = [kafka.admin(), kafka.producer(producerOptions)];
  await Promise.all([admin.connect(), producer.connect()]);
  const ends = (await admin.fetchTopicOffsets('ledger'))
    .map(({ partition, low, high }) => [partition, low, high])
    .sort();
  expect(ends).toEqual([
    [0, '2', '10'],
    [1, '0', '0'],
  ]);
  expect(await admin.fetchTopicOffsetsByTimestamp('ledger', 1e12 + 6)).toContainEqual({ partition: 0, offset: '6' });
  expect(
    await producer.send({ topic: 'ledger', messages: [{ partition: 0, value: '10', timestamp: `${1e12 + 10}` }] }),
  ).toMatchObject([{ baseOffset: '10' }]);
  const ledger = await readTopic(kafka, 'ledger', 'books', 4);
  expect(ledger).toEqual([7, 8, 9, 10].map((n) => [`${n}`, `${n}`, `${1e12 + n}`]));
  await Promise.all([admin.disconnect(), producer.disconnect()]);
}

async function expectSales({ kafka }: Site) {
  const sales = await readTopic(kafka, 'sales', 'new', 3);
  expect(sales.map(([offset, value]) => [offset, value])).toEqual([
    ['0', 'commit'],
    ['4', 'commit'],
    ['7', 'behind the open one'],
  ]);
}

// ---- SQS ----

async function fillSqs({ http }: Site, key: AccessKey) {
  const sqs = new SqsClient(http, key);
  const { QueueUrl } = await sqs.call('CreateQueue', {
    QueueName: 'jobs.fifo',
    Attributes: { FifoQueue: 'true', ContentBasedDeduplication: 'true' },
  });
  for (const body of ['a1', 'a2', 'b1'])
    await sqs.call('SendMessage', { QueueUrl, MessageBody: body, MessageGroupId: body[0] });
  await sqs.call('ReceiveMessage', { QueueUrl, VisibilityTimeout: 3_600 });
  sqs.close();
}

async function expectSqs({ http }: Site, key: AccessKey) {
  const sqs = new SqsClient(http, key);
  const { QueueUrl } = await sqs.call('GetQueueUrl', { QueueName: 'jobs.fifo' });
  const receive = async () =>
    (await sqs.call('ReceiveMessage', { QueueUrl, VisibilityTimeout: 3_600 })).Messages?.[0]?.Body;
  // The second message of a group waits for the first one.
  expect([await receive(), await receive(), await receive()]).toEqual(['a1', 'b1', undefined]);
  sqs.close();
}

// ---- MQTT ----

const session = {
  clientId: 'meter',
  clean: false,
  protocolVersion: 5,
  properties: { sessionExpiryInterval: 0xffff_ffff },
} as const;

async function fillMqtt({ mqtt }: Site) {
  const subscriber = await connectAsync(mqtt, session);
  await subscriber.subscribeAsync('commands/#', { qos: 1 });
  await subscriber.endAsync();
  const publisher = await connectAsync(mqtt);
  await publisher.publishAsync('commands/valve', 'open', { qos: 1 });
  await publisher.publishAsync('state/valve', 'shut', { qos: 1, retain: true });
  await publisher.endAsync();
}

async function expectMqtt({ mqtt }: Site) {
  const got: string[] = [];
  const client = await connectAsync(mqtt, {
    ...session,
    customHandleAcks: (topic, payload, _packet, done) => done(0 * got.push(`${topic} ${payload}`)),
  });
  await client.subscribeAsync('state/#', { qos: 1 });
  await expect.poll(() => got.toSorted()).toEqual(['commands/valve open', 'state/valve shut']);
  await client.endAsync();
}

// ---- Redis ----

async function fillRedis({ redis }: Site): Promise<string[]> {
  const { ask, close } = await connectRedis(redis);
  for (const command of ['LPUSH tasks b a', 'RPUSH tasks c d']) await ask(command);
  const ids: string[] = [];
  for (let n = 0; n < 4; n++) ids.push(`${await ask(`XADD clicks * n ${n}`)}`);
  for (const command of [
    'XTRIM clicks MAXLEN 3',
    'XGROUP CREATE clicks counters 0',
    'XREADGROUP GROUP counters ann COUNT 2 STREAMS clicks >',
    `XACK clicks counters ${ids[1]}`,
  ])
    await ask(command);
  close();
  return ids;
}

async function expectRedis({ redis, http }: Site, ids: readonly string[]) {
  // A list that goes when it is empty is in no definitions.
  expect(JSON.stringify((await askApi(http, 'GET', 'definitions')).value)).not.toContain('"tasks"');
  const { ask, close } = await connectRedis(redis);
  const idsIn = async (command: string) => `${await ask(command)}`.match(/\d{13}-\d+/g);
  expect(`${await ask('RPOP tasks')} ${await ask('LRANGE tasks 0 -1')}`).toBe('d a,b,c');
  expect(await idsIn('XRANGE clicks - +')).toEqual(ids.slice(1));
  expect(await idsIn('XREADGROUP GROUP counters ann STREAMS clicks 0')).toEqual([ids[2]]);
  expect(await idsIn('XREADGROUP GROUP counters ann STREAMS clicks >')).toEqual([ids[3]]);
  close();
}
