// Shovels and federation between Warren and a real RabbitMQ: the one that RABBITMQ_SERVER names, else 4.2 from `.ci/toolchains`, else Debian's.

import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { connect, type Message, type Options } from 'amqplib';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { askApi } from '../../chaos/ask.ts';
import { useCluster } from '../e2e/support.ts';
import { cacheFolder } from './programs.ts';
import { isRabbitMissing } from './rabbitmq.ts';
import { RabbitCluster, rabbitServer, startMillisecondsMax } from './rabbitmq-nodes.ts';

const newer = join(cacheFolder, 'rabbitmq', 'bin', 'rabbitmq-server');
const server = process.env.RABBITMQ_SERVER ?? (existsSync(newer) ? newer : rabbitServer);

type Broker = () => { readonly url: string; readonly http: string };

const numbers = (count: number, prefix = '') => Array.from({ length: count }, (_, at) => `${prefix}${at}`);
const textsOf = (messages: readonly Message[]) => messages.map(({ content }) => `${content}`);
const expectTexts = (messages: readonly Message[], texts: readonly string[]) =>
  expect.poll(() => textsOf(messages)).toEqual(texts);
const list = async (broker: Broker, path: string): Promise<Record<string, unknown>[]> =>
  JSON.parse(await askApi(broker().http, 'GET', path));
const put = (broker: Broker, path: string, fields: object) => askApi(broker().http, 'PUT', path, fields);
const boundKeys = async (broker: Broker, exchange: string) =>
  (await list(broker, 'bindings')).flatMap((row) => (row.source === exchange ? row.routing_key : [])).sort();

/** Connects, and declares the queue of a test. */
async function openQueue(broker: Broker, queue: string, table: object = {}) {
  const connection = await connect(broker().url, { noDelay: true });
  onTestFinished(() => connection.close());
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue(queue, { arguments: table });
  return {
    channel,
    status: () => channel.checkQueue(queue),
    async publish(texts: readonly string[], exchange = '', key = queue) {
      for (const text of texts) channel.publish(exchange, key, Buffer.from(text), { persistent: true });
      await channel.waitForConfirms();
    },
    async consume() {
      const messages: Message[] = [];
      await channel.consume(queue, (message) => messages.push(message!), { noAck: true, consumerTag: 'reader' });
      return messages;
    },
  };
}

describe.skipIf(!existsSync(server) && isRabbitMissing())('with RabbitMQ', () => {
  const cluster = useCluster({ settings: { 'bridges.allow': 'loopback' } });
  let other: RabbitCluster;
  const warren: Broker = () => cluster().nodes[0]!;
  const rabbit: Broker = () => other.nodes[0]!;

  beforeAll(async () => {
    other = new RabbitCluster(server);
    await other.start(1, ['rabbitmq_federation']);
    console.log(`RabbitMQ ${JSON.parse(await askApi(rabbit().http, 'GET', 'overview')).rabbitmq_version}`);
  }, startMillisecondsMax + 5_000);
  afterAll(() => other?.stop());

  /** By default the shovel connects the queues of its own name. */
  function defineShovel(name: string, from: Broker, fields: object = {}) {
    const value = {
      'src-uri': from === rabbit ? rabbit().url : 'amqp://',
      'dest-uri': from === rabbit ? 'amqp://' : rabbit().url,
      ...(!('src-exchange' in fields) && { 'src-queue': name }),
      ...(!('dest-exchange' in fields) && { 'dest-queue': name }),
      'reconnect-delay': 1,
    };
    return put(warren, `parameters/shovel/%2F/${name}`, { value: { ...value, ...fields } });
  }
  const deleteShovel = (name: string) => askApi(warren().http, 'DELETE', `parameters/shovel/%2F/${name}`);
  const expectReason = (name: string, reason: RegExp) =>
    expect.poll(async () => (await list(warren, 'shovels')).find((row) => row.name === name)?.reason).toMatch(reason);

  test.runIf(process.platform === 'linux')(
    'a shovel that is held up keeps messages on the disk, and returns none',
    async () => {
      const descriptors = cluster().pids.map((pid) => `/proc/${pid}/fd`);
      const hasSpool = () => spawnSync('ls', ['-l', ...descriptors]).stdout.includes('/spool (deleted)');
      const source = await openQueue(rabbit, 'spool', { 'x-queue-type': 'quorum', 'x-delivery-limit': 0 });
      const target = await openQueue(warren, 'spool', { 'x-max-length': 2, 'x-overflow': 'reject-publish' });
      const texts = numbers(30).map((number) => ''.padEnd(1_000_000, `${number} `));
      await source.publish(texts);
      await defineShovel('spool', rabbit);
      await expect.poll(hasSpool).toBe(true);
      const messages = await target.consume();
      await expect.poll(() => messages.length).toBe(texts.length);
      expect(textsOf(messages).findIndex((text, at) => text !== texts[at])).toBe(-1);
      await expect.poll(hasSpool).toBe(false);
      await deleteShovel('spool');
    },
  );

  describe.each([
    ['to', warren, rabbit],
    ['from', rabbit, warren],
  ])('a shovel %s it', (direction, from, to) => {
    async function openEnds(what: string, sourceTable = {}, targetTable = {}) {
      const name = `${direction}-${what}`;
      return { name, source: await openQueue(from, name, sourceTable), target: await openQueue(to, name, targetTable) };
    }

    test.each(['classic', 'quorum'])('empties a %s queue in order', async (type) => {
      const { name, source, target } = await openEnds(type, { 'x-queue-type': type }, { 'x-queue-type': type });
      await source.publish(numbers(500));
      await defineShovel(name, from, { 'src-prefetch-count': 50 });
      await expectTexts(await target.consume(), numbers(500));
      await deleteShovel(name);
      await expect.poll(source.status).toMatchObject({ messageCount: 0, consumerCount: 0 });
    });

    test('recognises a stream without x-stream-offset, and misses nothing in a pause', async () => {
      const { name, source, target } = await openEnds('unannounced', { 'x-queue-type': 'stream' });
      const messages = await target.consume();
      const expectStatus = (status: string) =>
        expect.poll(() => list(warren, 'shovels')).toContainEqual(expect.objectContaining({ name, status }));
      await defineShovel(name, from);
      await expectStatus('running');
      await defineShovel(name, from, { paused: true });
      await expectStatus('paused');
      await source.publish(numbers(3));
      await defineShovel(name, from);
      await expectTexts(messages, numbers(3));
    });

    test('resumes a stream after its last record', async () => {
      const { name, source, target } = await openEnds('stream', { 'x-queue-type': 'stream' });
      const fields = { 'src-consumer-args': { 'x-stream-offset': 'first' }, 'src-prefetch-count': 50 };
      const messages = await target.consume();
      await source.publish(numbers(200));
      await defineShovel(name, from, fields);
      await expectTexts(messages, numbers(200));
      await defineShovel(name, from, { ...fields, paused: true });
      await expect
        .poll(() => list(warren, 'shovels'))
        .toContainEqual(expect.objectContaining({ name, status: 'paused' }));
      await source.publish(['later']);
      await defineShovel(name, from, fields);
      await expectTexts(messages, [...numbers(200), 'later']);
    });

    test('reads an exchange, and removes its own queue at its deletion', async () => {
      const { name, source, target } = await openEnds('exchange');
      await source.channel.assertExchange(name, 'topic');
      await defineShovel(name, from, { 'src-exchange': name, 'src-exchange-key': 'a.*' });
      await expect.poll(() => boundKeys(from, name)).toEqual(['a.*']);
      for (const key of ['a.1', 'b.1', 'a.2']) await source.publish([key], name, key);
      await expectTexts(await target.consume(), ['a.1', 'a.2']);
      const { destination } = (await list(from, 'bindings')).find((row) => row.source === name)!;
      await deleteShovel(name);
      await expect.poll(async () => (await list(from, 'queues')).map((row) => row.name)).not.toContain(destination);
    });

    test('keeps a message that finds no queue, until one is bound', async () => {
      const { name, source, target } = await openEnds('returned');
      await source.publish(['kept']);
      await defineShovel(name, from, { 'dest-exchange': 'amq.direct' });
      await expectReason(name, /cannot route the next message/);
      await target.channel.bindQueue(name, 'amq.direct', name);
      await expectTexts(await target.consume(), ['kept']);
    });

    test('waits for room in a full queue', async () => {
      const { name, source, target } = await openEnds(
        'limit',
        {},
        { 'x-max-length': 5, 'x-overflow': 'reject-publish' },
      );
      await source.publish(numbers(10));
      await defineShovel(name, from);
      await expectReason(name, /full|rejected/);
      const messages = await target.consume();
      await expect.poll(() => textsOf(messages).sort()).toEqual(numbers(10));
    });

    test('reports a wrong password without showing it, and runs once it is right', async () => {
      const { name, source, target } = await openEnds('login');
      await put(rabbit, `users/${name}`, { password: 'another', tags: '' });
      await put(rabbit, `permissions/%2F/${name}`, { configure: '.*', write: '.*', read: '.*' });
      await source.publish(['kept']);
      const uri = rabbit().url.replace('guest:guest', `${name}:sesame`);
      await defineShovel(name, from, { [from === rabbit ? 'src-uri' : 'dest-uri']: uri });
      await expectReason(name, /ACCESS_REFUSED/);
      expect(JSON.stringify(await list(warren, 'shovels')) + cluster().output(1_000)).not.toContain('sesame');
      await put(rabbit, `users/${name}`, { password: 'sesame', tags: '' });
      await expectTexts(await target.consume(), ['kept']);
    });

    test('keeps a large body, an empty one, and all properties but the user', async () => {
      const { name, source, target } = await openEnds('whole');
      const headers = {
        text: 'é',
        long: 2 ** 40,
        real: 1.5,
        flag: true,
        bytes: Buffer.of(0, 255),
        list: [1, { a: null }],
      };
      const properties: Options.Publish = {
        ...{ contentType: 'a/b', contentEncoding: 'identity', deliveryMode: 2, priority: 3, correlationId: 'c' },
        ...{ replyTo: 'r', expiration: '600000', messageId: 'm', timestamp: 7, type: 't', appId: 'a' },
      };
      const bodies = [Buffer.from(numbers(700_000).join()), Buffer.alloc(0)];
      for (const body of bodies) source.channel.sendToQueue(name, body, { ...properties, headers, userId: 'guest' });
      await defineShovel(name, from);
      const messages = await target.consume();
      await expect.poll(() => messages.length).toBe(bodies.length);
      for (const [at, message] of messages.entries()) {
        expect(message.content.equals(bodies[at]!)).toBe(true);
        expect(message.properties).toEqual({ ...properties, headers: { ...headers, 'x-shovelled-hops': 1 } });
      }
    });
  });

  describe('federation', () => {
    async function federate(downstream: Broker, kind: 'queues' | 'exchanges', name: string) {
      const uri = (downstream === warren ? rabbit : warren)().url;
      await put(downstream, `parameters/federation-upstream/%2F/${name}`, { value: { uri, 'reconnect-delay': 1 } });
      const definition = { 'federation-upstream': name };
      await put(downstream, `policies/%2F/${name}`, { pattern: `^${name}$`, 'apply-to': kind, definition });
    }
    const openBoth = (name: string, table = {}) =>
      Promise.all([openQueue(warren, name, table), openQueue(rabbit, name, table)]);
    const originsOf = ({ properties }: Message): object[] => properties.headers?.['x-received-from'] ?? [];

    test.each(['classic', 'quorum'])('takes from a %s queue only while it has a consumer', async (type) => {
      const [ours, theirs] = await openBoth(type, { 'x-queue-type': type });
      await theirs.publish(numbers(100));
      await federate(warren, 'queues', type);
      await expect
        .poll(() => list(warren, 'federation-links'))
        .toContainEqual(expect.objectContaining({ queue: type, status: 'running' }));
      await expect.poll(theirs.status).toMatchObject({ messageCount: 100, consumerCount: 0 });
      const messages = await ours.consume();
      await expectTexts(messages, numbers(100));
      expect(originsOf(messages[0]!)).toMatchObject([{ queue: type, uri: expect.not.stringContaining('guest:guest') }]);
      await ours.channel.cancel('reader');
      await expect.poll(theirs.status).toMatchObject({ messageCount: 0, consumerCount: 0 });
    });

    test('gives the upstream exchange its bindings, and removes them with the link', async () => {
      const name = 'events';
      const [ours, theirs] = await openBoth(name);
      const messages = await ours.consume();
      await ours.channel.assertExchange(name, 'topic');
      await federate(warren, 'exchanges', name);
      for (const [pattern, texts] of Object.entries({ 'a.*': ['a.1'], 'b.*': ['a.1', 'b.1'] })) {
        await ours.channel.unbindQueue(name, name, 'a.*');
        await ours.channel.bindQueue(name, name, pattern);
        await expect.poll(() => boundKeys(rabbit, name)).toEqual([pattern]);
        for (const key of ['a.1', 'b.1']) await theirs.publish([key], name, key);
        await expectTexts(messages, texts);
      }
      expect(messages[0]!.fields).toMatchObject({ exchange: name, routingKey: 'a.1' });
      expect(originsOf(messages[0]!)).toMatchObject([{ exchange: name }]);
      await askApi(warren().http, 'DELETE', `policies/%2F/${name}`);
      await expect.poll(() => boundKeys(rabbit, name)).toEqual([]);
    });

    test('brings what a headers binding matches, whether its number is an integer or a double', async () => {
      const name = 'versions';
      const [ours, theirs] = await openBoth(name);
      const double = (value: number) => ({ '!': 'double', value });
      await ours.channel.assertExchange(name, 'headers');
      await ours.channel.bindQueue(name, name, '', { version: double(2), kinds: ['a'] });
      await federate(warren, 'exchanges', name);
      await expect
        .poll(() => list(warren, 'federation-links'))
        .toContainEqual(expect.objectContaining({ exchange: name, status: 'running' }));
      for (const [text, version] of Object.entries({ other: double(3), double: double(2), integer: 2 }))
        theirs.channel.publish(name, '', Buffer.from(text), { headers: { version, kinds: ['a'] } });
      await expectTexts(await ours.consume(), ['double', 'integer']);
      await ours.channel.unbindQueue(name, name, '', { version: 2, kinds: ['a'] });
      await expect.poll(() => boundKeys(rabbit, name)).toEqual([]);
    });

    test('brings what a headers binding matches by numbers of several types, or within a list', async () => {
      const name = 'sizes';
      const [ours, theirs] = await openBoth(name);
      const mixed = (height: number) => ({ width: 1, height: { '!': 'double', value: height } });
      await ours.channel.assertExchange(name, 'headers');
      for (const table of [mixed(2), { sizes: [1, 2] }]) await ours.channel.bindQueue(name, name, '', table);
      await federate(warren, 'exchanges', name);
      await expect
        .poll(() => list(warren, 'federation-links'))
        .toContainEqual(expect.objectContaining({ exchange: name, status: 'running' }));
      const sent = { higher: mixed(3), shorter: { sizes: [1] }, mixed: mixed(2), list: { sizes: [1, 2] } };
      for (const [text, headers] of Object.entries(sent))
        theirs.channel.publish(name, '', Buffer.from(text), { headers });
      await expectTexts(await ours.consume(), ['mixed', 'list']);
    });

    test('of queues in both directions moves each message once, to the consumer', async () => {
      const [ours, theirs] = await openBoth('jobs');
      for (const broker of [warren, rabbit]) await federate(broker, 'queues', 'jobs');
      for (const [near, far] of [
        [ours, theirs],
        [theirs, ours],
      ] as const) {
        await far.publish(numbers(100));
        const messages = await near.consume();
        await expectTexts(messages, numbers(100));
        expect(messages.map((message) => originsOf(message))).toMatchObject(messages.map(() => [{ 'visit-count': 1 }]));
        await near.channel.cancel('reader');
        // Neither link counts as a consumer for the other one.
        const idle = { messageCount: 0, consumerCount: 0 };
        await expect.poll(() => Promise.all([near.status(), far.status()])).toMatchObject([idle, idle]);
      }
    });

    test('of exchanges in both directions gives each side each message once', async () => {
      const name = 'news';
      const sides = await openBoth(name);
      for (const { channel } of sides) {
        await channel.assertExchange(name, 'topic');
        await channel.bindQueue(name, name, '#');
      }
      for (const broker of [warren, rabbit]) await federate(broker, 'exchanges', name);
      for (const broker of [warren, rabbit]) await expect.poll(() => boundKeys(broker, name)).toEqual(['#', '#']);
      const inboxes = await Promise.all(sides.map((side) => side.consume()));
      const sent: string[] = [];
      // Links keep the order, so an echo of one round would come before the messages of the next.
      for (const round of numbers(3)) {
        const batches = sides.map((_, at) => numbers(50, `${round}.${at}.`));
        sent.push(...batches.flat());
        await Promise.all(sides.map((side, at) => side.publish(batches[at]!, name)));
        for (const inbox of inboxes) await expect.poll(() => textsOf(inbox).sort()).toEqual(sent.sort());
      }
      for (const { channel } of sides) await channel.unbindQueue(name, name, '#');
      for (const broker of [warren, rabbit]) await expect.poll(() => boundKeys(broker, name)).toEqual([]);
    });
  });
});
