// A cluster under load is backed up twice, destroyed and restored. The ledger is what the clients of each protocol were told.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Partitioners } from 'kafkajs';
import { connectAsync } from 'mqtt';
import rhea from 'rhea';
import stompit from 'stompit';
import { expect, onTestFinished, test } from 'vitest';
import { openConnection } from '../../chaos/client.ts';
import { SqsClient } from '../bench/sqs-client.ts';
import {
  expectScene,
  type Facts,
  fillScene,
  goldenLargeBytes,
  type Site,
  sceneSecret,
  startSite,
} from '../golden/backup-scene.ts';
import { askApi, drain } from '../interop/migration.ts';
import { connectRedis } from '../support/resp-socket.ts';
import { root } from '../support/root.ts';
import { isLong } from '../support/rounds.ts';
import { newFolder, numbers, succeed, valuesOf } from './backup-support.ts';

async function start(nodes: number, environment: Record<string, string>): Promise<Site> {
  const site = await startSite({ nodes, launchOf: () => ({ flags: [], environment }) });
  onTestFinished(() => site.cluster.stop('SIGKILL'));
  return site;
}

/** For each protocol a function that resolves once its message is confirmed. Each fills the queue, list or topic `by-DOOR`. */
async function openSenders({ amqp, http, kafka, mqtt, redis, stompPort, cluster }: Site, { key }: Facts) {
  const connection = await openConnection(amqp, 10);
  const channel = await connection.createConfirmChannel();
  for (const name of ['amqp', 'amqp10', 'mqtt', 'stomp', 'http', 'worked']) await channel.assertQueue(`by-${name}`);
  await channel.bindQueue('by-mqtt', 'amq.topic', 'load');
  const [admin, producer] = [kafka.admin(), kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })];
  await admin.createTopics({ topics: [{ topic: 'by-kafka' }] });
  await producer.connect();
  const sqs = new SqsClient(http, key);
  const { QueueUrl } = await sqs.call('CreateQueue', { QueueName: 'by-sqs' });
  const [device, lists] = await Promise.all([connectAsync(mqtt, { reconnectPeriod: 0 }), connectRedis(redis)]);
  const login = { username: 'guest', password: 'guest', reconnect: false };
  const other = rhea.create_container().connect({ host: '127.0.0.1', port: cluster.nodes[0]!.amqpPort, ...login });
  const link = other.open_sender('/queues/by-amqp10');
  const connectHeaders = { host: '/', login: 'guest', passcode: 'guest' };
  const stomp = await new Promise<stompit.Client>((resolve, reject) =>
    stompit.connect({ host: '127.0.0.1', port: stompPort, connectHeaders }, (error, client) =>
      error ? reject(error) : resolve(client),
    ),
  );
  const toQueue = (queue: string) => (body: string) =>
    new Promise((resolve, reject) =>
      channel.sendToQueue(queue, Buffer.from(body), {}, (error) => (error ? reject(error) : resolve(0))),
    );
  const senders: Record<string, (body: string) => Promise<unknown>> = {
    amqp: toQueue('by-amqp'),
    worked: toQueue('by-worked'),
    amqp10: (body) =>
      new Promise((resolve) =>
        link.once('accepted', resolve).send({ body: rhea.message.data_section(Buffer.from(body)) }),
      ),
    kafka: (value) => producer.send({ topic: 'by-kafka', messages: [{ value }] }),
    sqs: (MessageBody) => sqs.call('SendMessage', { QueueUrl, MessageBody }),
    mqtt: (body) => device.publishAsync('load', body, { qos: 1 }),
    stomp: (body) =>
      new Promise((resolve, onError) =>
        stomp.send({ destination: '/amq/queue/by-stomp' }, { onReceipt: () => resolve(0), onError }).end(body),
      ),
    redis: (body) => lists.ask(`RPUSH by-redis ${body}`),
    http: (payload) =>
      askApi(http, 'POST', 'exchanges/%2F/amq.default/publish', {
        routing_key: 'by-http',
        payload,
        payload_encoding: 'string',
        properties: {},
      }),
  };
  const close = async () => {
    for (const client of [sqs, lists, other]) client.close();
    await new Promise((resolve) => stomp.disconnect(resolve));
    await Promise.all([connection.close(), admin.disconnect(), producer.disconnect(), device.endAsync()]);
  };
  return { senders, channel, admin, close };
}

/** Publishes by every protocol. A consumer works on `by-worked`, and a group follows `by-kafka`. */
async function startLoad(site: Site, facts: Facts) {
  const { senders, channel, admin, close } = await openSenders(site, facts);
  const confirmed: Record<string, number> = Object.fromEntries(Object.keys(senders).map((protocol) => [protocol, 0]));
  const progress = { acknowledged: 0, committed: 0 };
  let isRunning = true;
  const repeat = async (step: () => Promise<unknown>, pause: number) => {
    for (; isRunning; await sleep(pause)) await step();
  };
  const loops = [
    ...Object.entries(senders).map(([protocol, send]) =>
      repeat(() => send(`${confirmed[protocol]}`).then(() => confirmed[protocol]!++), 5),
    ),
    repeat(async () => {
      const message = await channel.get('by-worked');
      if (message === false) return;
      channel.ack(message);
      progress.acknowledged++;
    }, 40),
    repeat(async () => {
      const offset = confirmed.kafka!;
      await admin.setOffsets({
        groupId: 'follower',
        topic: 'by-kafka',
        partitions: [{ partition: 0, offset: `${offset}` }],
      });
      progress.committed = offset;
    }, 0),
  ];
  const stop = async () => {
    isRunning = false;
    await Promise.all(loops);
    await close();
  };
  return { ledger: () => ({ confirmed: { ...confirmed }, ...progress }), stop };
}

test.runIf(isLong)(
  'five nodes under load are backed up twice, and three new ones have all that the clients of each protocol were told',
  async () => {
    const [folder, largeBytes] = [newFolder(), 20_000_000];
    const old = await start(5, { WARREN_CLUSTER_SECRET: sceneSecret });
    const { facts, end } = await fillScene(old, largeBytes);
    const load = await startLoad(old, facts);
    await expect
      .poll(() => Math.min(...Object.values(load.ledger().confirmed), load.ledger().committed))
      .toBeGreaterThan(10);
    await succeed(old, `backup ${folder}`);
    await sleep(500);
    const before = load.ledger();
    const { began } = await succeed(old, `backup ${folder}`);
    const after = load.ledger();
    const metrics = async () => (await fetch(`${old.cluster.nodes[4]!.http}/metrics`)).text();
    await expect.poll(metrics).toContain(`warren_backup_last_timestamp_seconds ${Date.parse(began) / 1000}\n`);
    await load.stop();
    await end();
    await old.cluster.stop('SIGKILL');

    const fresh = await start(3, { WARREN_CLUSTER_SECRET_PREVIOUS: sceneSecret });
    await succeed(fresh, `restore ${folder}`);
    await expectScene(fresh, facts, largeBytes);
    const admin = fresh.kafka.admin();
    const [records] = await admin.fetchTopicOffsets('by-kafka');
    const [group] = await admin.fetchOffsets({ groupId: 'follower', topics: ['by-kafka'] });
    await admin.disconnect();
    expect(Number(group!.partitions[0]!.offset)).toBeGreaterThanOrEqual(before.committed);
    expect(Number(group!.partitions[0]!.offset)).toBeLessThanOrEqual(Number(records!.high));
    const lists = await connectRedis(fresh.redis);
    for (const [protocol, confirmed] of Object.entries(before.confirmed)) {
      const found =
        protocol === 'kafka'
          ? await valuesOf(fresh, 'by-kafka', 'new', Number(records!.high))
          : protocol === 'redis'
            ? `${await lists.ask('LRANGE by-redis 0 -1')}`.split(',')
            : (await drain(fresh.amqp, `by-${protocol}`)).map(String);
      const first = protocol === 'worked' ? Number(found[0]) : 0;
      expect(found, protocol).toEqual(numbers(first, first + found.length));
      expect(first, protocol).toBeLessThanOrEqual(after.acknowledged);
      expect(first + found.length, protocol).toBeGreaterThanOrEqual(confirmed);
      expect(first + found.length, protocol).toBeLessThanOrEqual(after.confirmed[protocol]! + 1);
    }
    lists.close();
  },
  180_000,
);

test.each(['backups/1', '0.3/backup'])('the golden backup %s is restored', async (name) => {
  const golden = join(root, 'test/golden', name);
  const fresh = await start(1, { WARREN_CLUSTER_SECRET: sceneSecret });
  await succeed(fresh, `restore ${golden} --key-file ${join(golden, 'key')}`);
  await expectScene(fresh, JSON.parse(readFileSync(join(golden, 'facts.json'), 'utf8')), goldenLargeBytes);
});
