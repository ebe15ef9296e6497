// Shovels and federation as RabbitMQ's users define them: over AMQP 1.0 with RabbitMQ 4.2 and Artemis, to the own address, and over several hops.

import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'amqplib';
import rhea, { type Message } from 'rhea';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { askApi } from '../../chaos/ask.ts';
import { whyNoArtemis, withArtemis } from '../bench/artemis.ts';
import { useCluster } from '../e2e/support.ts';
import { RabbitCluster, startMillisecondsMax } from '../interop/rabbitmq-nodes.ts';
import { cacheFolder } from '../support/cache.ts';

const server = join(cacheFolder, 'rabbitmq', 'bin', 'rabbitmq-server');
const patience = { timeout: 30_000 };

type Broker = () => { readonly url: string; readonly http: string };

const cluster = useCluster({ settings: { 'bridges.allow': 'loopback' } });
const warren: Broker = () => cluster().nodes[0]!;

const numbers = (count: number) => Array.from({ length: count }, (_, at) => `${at}`);
const put = (broker: Broker, path: string, fields: object = {}) => askApi(broker().http, 'PUT', path, fields);
const get = async (broker: Broker, path: string) => JSON.parse(await askApi(broker().http, 'GET', path));
const shovel = (name: string, value: object) =>
  put(warren, `parameters/shovel/%2F/${name}`, { value: { 'reconnect-delay': 1, ...value } });
const control = (name: string, verb: string) => askApi(warren().http, 'POST', `shovels/vhost/%2F/${name}/${verb}`);
const expectShovel = (name: string, fields: object) =>
  expect.poll(() => get(warren, `shovels/vhost/%2F/${name}`), patience).toMatchObject(fields);
const link = (side: string, uri: string, address: string) => ({
  [`${side}-protocol`]: 'amqp10',
  [`${side}-uri`]: uri,
  [`${side}-address`]: address,
});
const local = (side: string, queue: string) => ({ [`${side}-uri`]: 'amqp://', [`${side}-queue`]: queue });

async function openQueue(broker: Broker, queue: string, table: object = {}, vhost = '%2F') {
  const connection = await connect(`${broker().url}/${vhost}`, { noDelay: true });
  onTestFinished(() => connection.close());
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue(queue, { arguments: table });
  return {
    channel,
    depth: async () => (await channel.checkQueue(queue)).messageCount,
    async publish(texts: readonly string[], exchange = '', key = queue) {
      for (const text of texts) channel.publish(exchange, key, Buffer.from(text), { persistent: true });
      await channel.waitForConfirms();
    },
    async consume() {
      const texts: string[] = [];
      await channel.consume(queue, (message) => texts.push(`${message!.content}`), { noAck: true });
      return texts;
    },
  };
}

function connectAmqp10(url: string) {
  const { hostname: host, port } = new URL(url);
  const connection = rhea
    .create_container()
    .connect({ host, port: Number(port), username: 'anonymous', reconnect: false });
  connection.on('disconnected', () => {});
  onTestFinished(() => connection.close());
  return connection;
}

async function sendAmqp10(url: string, address: string, message: Message): Promise<void> {
  const sender = connectAmqp10(url).open_sender(address);
  await once(sender, 'sendable');
  sender.send(message);
  await once(sender, 'accepted');
}

describe('the own address', () => {
  const own = (at: number, login = '') => `amqp://${login}localhost:${new URL(cluster().nodes[at]!.url).port}`;

  test('serves shovels of both protocols, at any node', async () => {
    const [first, , last] = await Promise.all(['a', 'b', 'c'].map((name) => openQueue(warren, `own-${name}`)));
    const texts = [...numbers(3_000), 'x'.repeat(5_000_000)];
    await first!.publish(texts);
    await shovel('own-091', { 'src-uri': own(0), 'src-queue': 'own-a', 'dest-uri': own(1), 'dest-queue': 'own-b' });
    await shovel('own-10', { ...link('src', own(2), '/queues/own-b'), ...link('dest', own(0), '/queues/own-c') });
    const arrived = await last!.consume();
    await expect.poll(() => arrived.length, patience).toBe(texts.length);
    expect(arrived.findIndex((text, at) => text !== texts[at])).toBe(-1);
  });

  test('checks passwords and permissions, and lets no policymaker in as guest', async () => {
    await put(warren, 'users/tenant', { password: 'secret', tags: 'policymaker' });
    await put(warren, 'permissions/%2F/tenant', { configure: '^mine', write: '.*', read: '^mine' });
    await (await openQueue(warren, 'private')).publish(['secret']);
    const mine = await openQueue(warren, 'mine');
    const ends = { ...local('dest', 'mine'), user: 'tenant' };
    for (const [at, login] of ['', 'tenant:wrong@', 'tenant:secret@'].entries()) {
      await shovel(`tenant-${at}`, { ...ends, 'src-uri': own(0, login), 'src-queue': 'private' });
      await shovel(`tenant10-${at}`, { ...ends, ...link('src', own(0, login), '/queues/private') });
      await expectShovel(`tenant-${at}`, { reason: expect.stringContaining('403') });
      await expectShovel(`tenant10-${at}`, { reason: expect.stringMatching(/rejected the login|unauthorized/) });
    }
    expect(await mine.depth()).toBe(0);
    for (const at of numbers(3)) for (const name of ['tenant', 'tenant10']) await control(`${name}-${at}`, 'pause');
  });

  test('is only the AMQP port', async () => {
    const uri = `amqp://localhost:${new URL(warren().http).port}`;
    await expect(shovel('http', { ...local('src', 'a'), 'dest-uri': uri })).rejects.toThrow('never allowed');
  });
});

describe.skipIf(!existsSync(server))('with RabbitMQ', () => {
  let other: RabbitCluster;
  const rabbit: Broker = () => other.nodes[0]!;
  beforeAll(async () => {
    other = new RabbitCluster(server);
    await other.start(1, ['rabbitmq_federation']);
  }, startMillisecondsMax + 5_000);
  afterAll(() => other?.stop());

  describe.each([
    ['to', warren, rabbit],
    ['from', rabbit, warren],
  ])('a shovel over AMQP 1.0 %s it', (direction, from, to) => {
    const start = (name: string, more = {}) =>
      shovel(name, {
        ...(from === rabbit ? link('src', rabbit().url, `/queues/${name}`) : local('src', name)),
        ...(to === rabbit ? link('dest', rabbit().url, `/queues/${name}`) : local('dest', name)),
        ...more,
      });

    test.each(['classic', 'quorum'])('empties a %s queue in order', async (type) => {
      const [name, table] = [`${direction}-${type}`, { 'x-queue-type': type }];
      const [source, target] = [await openQueue(from, name, table), await openQueue(to, name, table)];
      const texts = [...numbers(2_000), 'x'.repeat(3_000_000), 'last'];
      await source.publish(texts);
      await start(name, { 'src-prefetch-count': 300 });
      const arrived = await target.consume();
      await expect.poll(() => arrived.length, patience).toBe(texts.length);
      expect(arrived.findIndex((text, at) => text !== texts[at])).toBe(-1);
      await control(name, 'pause');
      await sleep(1_000);
      expect(await source.depth()).toBe(0);
    });

    test('keeps the sections of a message', async () => {
      const name = `${direction}-sections`;
      for (const broker of [from, to]) await openQueue(broker, name);
      const message = {
        body: { list: [1, 'two'] },
        subject: 'invoice',
        group_id: 'g',
        application_properties: { n: 1 },
      };
      await sendAmqp10(from().url, `/queues/${name}`, { ...message, durable: true });
      await start(name, { 'dest-add-forward-headers': true, 'dest-add-timestamp-header': true });
      const [{ message: got }] = await once(connectAmqp10(to().url).open_receiver(`/queues/${name}`), 'message');
      expect(got).toMatchObject({ ...message, durable: true });
      if (to !== rabbit) return;
      expect(got.message_annotations['x-opt-shovel-name']).toBe(name);
      expect(Math.abs(got.message_annotations['x-opt-shovelled-timestamp'] - Date.now())).toBeLessThan(60_000);
    });

    test('loses nothing at a full queue', async () => {
      const name = `${direction}-full`;
      const source = await openQueue(from, name);
      const target = await openQueue(to, name, { 'x-max-length': 3, 'x-overflow': 'reject-publish' });
      await source.publish(numbers(20));
      await start(name);
      await expectShovel(name, { reason: expect.any(String) });
      await control(name, 'pause');
      await expect
        .poll(async () => (await source.depth()) + (await target.depth()), patience)
        .toBeGreaterThanOrEqual(20);
      await control(name, 'resume');
      const arrived = await target.consume();
      await expect.poll(() => new Set(arrived).size, patience).toBe(20);
    });

    test('recognises a stream, and misses nothing in a pause', async () => {
      const name = `${direction}-stream`;
      const source = await openQueue(from, name, { 'x-queue-type': 'stream' });
      const arrived = await (await openQueue(to, name)).consume();
      await start(name);
      await expectShovel(name, { status: 'running' });
      await source.publish(['a']);
      await expect.poll(() => arrived, patience).toEqual(['a']);
      await control(name, 'pause');
      await source.publish(['b']);
      await control(name, 'resume');
      await expect.poll(() => arrived, patience).toEqual(['a', 'b']);
    });
  });

  test('a message that RabbitMQ cannot route waits', async () => {
    await (await openQueue(warren, 'lost')).publish(['a']);
    await shovel('lost', { ...local('src', 'lost'), ...link('dest', rabbit().url, '/exchanges/amq.direct/lost') });
    await expectShovel('lost', { reason: expect.stringContaining('released') });
    const target = await openQueue(rabbit, 'lost');
    await target.channel.bindQueue('lost', 'amq.direct', 'lost');
    await expect.poll(target.depth, patience).toBe(1);
  });

  test('a ring of federated exchanges through both brokers brings each message once to each', async () => {
    const stops = [warren, warren, rabbit, rabbit].map((broker, at) => ({ broker, vhost: `ring${at}` }));
    const queues: (Awaited<ReturnType<typeof openQueue>> & { arrived: string[] })[] = [];
    for (const { broker, vhost } of stops) {
      await put(broker, `vhosts/${vhost}`);
      await put(broker, `permissions/${vhost}/guest`, { configure: '.*', write: '.*', read: '.*' });
      const queue = await openQueue(broker, 'q', {}, vhost);
      await queue.channel.assertExchange('x', 'direct');
      await queue.channel.bindQueue('q', 'x', vhost);
      queues.push({ ...queue, arrived: await queue.consume() });
    }
    for (const [at, { broker, vhost }] of stops.entries()) {
      const before = stops.at(at - 1)!;
      const uri = `${before.broker === broker ? 'amqp://' : before.broker().url}/${before.vhost}`;
      await put(broker, `parameters/federation-upstream/${vhost}/up`, { value: { uri, 'reconnect-delay': 1 } });
      await put(broker, `parameters/federation-upstream-set/${vhost}/far`, {
        value: [{ upstream: 'up', 'max-hops': 9 }],
      });
      await put(broker, `policies/${vhost}/x`, { pattern: '^x$', definition: { 'federation-upstream-set': 'far' } });
    }
    const names = stops.map(({ vhost }) => vhost);
    const keysAt = async ({ broker, vhost }: (typeof stops)[number]): Promise<string[]> =>
      (await get(broker, `exchanges/${vhost}/x/bindings/source`)).map(
        (row: { routing_key: string }) => row.routing_key,
      );
    for (const stop of stops) await expect.poll(async () => (await keysAt(stop)).sort(), patience).toEqual(names);
    // With this key at every stop, only the check for loops ends a message's way.
    for (const { channel } of queues) await channel.bindQueue('q', 'x', 'all');
    for (const stop of stops) await expect.poll(async () => (await keysAt(stop)).length, patience).toBe(8);
    for (const [at, queue] of queues.entries())
      for (const key of [...names, 'all']) await queue.publish([`${key === 'all' ? key : 'one'} ${at}`], 'x', key);
    const expected = ['all', 'one'].flatMap((kind) => numbers(4).map((at) => `${kind} ${at}`));
    await expect.poll(() => queues.every(({ arrived }) => arrived.length >= 8), patience).toBe(true);
    await sleep(1_000);
    for (const { arrived } of queues) expect(arrived.sort()).toEqual(expected);
  });
});

test.skipIf(whyNoArtemis() !== null)(
  'shovels take messages to Artemis and back, and keep a subscription in a pause',
  () =>
    withArtemis(async ({ url }) => {
      const [source, target] = [await openQueue(warren, 'out'), await openQueue(warren, 'back')];
      const arrived = await target.consume();
      await shovel('back', { ...link('src', url, 'orders'), ...local('dest', 'back') });
      await expectShovel('back', { status: 'running' });
      await control('back', 'pause');
      await expectShovel('back', { status: 'paused' });
      const texts = [...numbers(1_500), 'x'.repeat(1_000_000)];
      await source.publish(texts);
      await shovel('out', { ...local('src', 'out'), ...link('dest', url, 'orders') });
      await expectShovel('out', { forwarded: texts.length });
      await control('back', 'resume');
      await expect.poll(() => arrived.length, patience).toBe(texts.length);
      expect(arrived.findIndex((text, at) => text !== texts[at])).toBe(-1);
    }),
);
