// Generates a cluster state from a seed, through every protocol, with unusual values that Warren accepts. No step may be rejected.
//
// The state does not change by itself afterwards: all timeouts are days long, and every bridge is paused or has nothing left to move.

import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { CompressionTypes, Partitioners } from 'kafkajs';
import { connectAsync } from 'mqtt';
import rhea from 'rhea';
import { expect, onTestFinished } from 'vitest';
import { findCoordinator } from '../../node/doors/kafka/schemas/connecting.ts';
import { offsetCommit } from '../../node/doors/kafka/schemas/groups.ts';
import type { AccessKey } from '../bench/sqs-client.ts';
import type { Site } from '../golden/backup-scene.ts';
import { createMemoryRandom } from '../support/memory-random.ts';
import {
  callApi,
  openAmqp10Sender,
  openChannel,
  openKafka,
  openRedis,
  openSqs,
  openStomp,
  pathOf,
  sns,
} from './backup-clients.ts';

type Table = Record<string, unknown>;

/** What clients know about a generated state. They use it to examine a cluster. */
export interface Generated {
  readonly vhosts: string[];
  readonly users: { readonly name: string; readonly password: string }[];
  readonly accessKeys: AccessKey[];
  /** AMQP declarations, which must still be accepted when a client repeats them. */
  readonly queues: { readonly vhost: string; readonly name: string; readonly options: Table }[];
  /** Messages that exercise the bindings. */
  readonly probes: {
    readonly vhost: string;
    readonly exchange: string;
    readonly key: string;
    readonly headers: Table;
  }[];
  readonly kafkaGroups: string[];
  readonly mqttSessions: string[];
  readonly redisKeys: { readonly vhost: string; readonly database: number; readonly key: string }[];
  /** Paths of queue URLs, which contain the account. */
  readonly sqsPaths: string[];
  readonly snsTopics: string[];
}

interface Context {
  readonly site: Site;
  readonly draw: Draw;
  readonly made: Generated;
}

const day = 86_400_000;

export const mqttSession = (clientId: string) =>
  ({
    clientId,
    clean: false,
    reconnectPeriod: 0,
    protocolVersion: 5,
    properties: { sessionExpiryInterval: 86_400 },
  }) as const;

/** The cluster needs the setting `bridges.allow=loopback`. */
export async function generateState(site: Site, seed: number): Promise<Generated> {
  const made: Generated = {
    ...{ vhosts: ['/'], users: [], accessKeys: [], queues: [], probes: [], kafkaGroups: [] },
    ...{ mqttSessions: [], redisKeys: [], sqsPaths: [], snsTopics: [] },
  };
  const context = { site, draw: new Draw(seed), made };
  await addVhosts(context);
  await addUsers(context);
  for (const vhost of made.vhosts) await addAmqpTopology(context, vhost);
  const steps = [addAmqp10, addStomp, addMqtt, addRedis, addSqsAndSns, addKafka, addRearrangedTopics, addBridges];
  for (const step of context.draw.shuffle([...steps, addPolicies, addHttpObjects])) await step(context);
  await changeVhosts(context);
  return made;
}

// ---- Random values ----

const oddTexts = ['undefined', 'null', '', '__proto__', 'constructor', 'a b', 'ü/ñ 🐇', '"\\', '%2F', '1e3', 'a\nb'];
const oddSuffixes = ['', '', '.x', '-0', ' ü🐇', '/a%2F', '"\\', '#*', ':undefined', 'n'.repeat(200)];

class Draw {
  readonly #random;
  #names = 0;

  constructor(seed: number) {
    this.#random = createMemoryRandom(seed);
  }

  /** Both bounds are inclusive. */
  between = (low: number, high: number): number => low + this.#random.integer(high - low + 1);
  flag = (): boolean => this.between(0, 1) === 1;
  pick = <T>(items: readonly T[]): T => items[this.#random.integer(items.length)]!;
  bytes = (length: number): Buffer => Buffer.from(this.#random.bytes(length));
  indexes = (low: number, high: number): number[] => Array.from({ length: this.between(low, high) }, (_, n) => n);
  /** Keeps each property with a probability of one third. */
  some = <T>(table: Record<string, T>) => Object.fromEntries(Object.entries(table).filter(() => !this.between(0, 2)));
  name = (prefix: string): string => `${prefix}${this.#names++}${this.pick(oddSuffixes)}`;
  body = (): Buffer => this.bytes(this.pick([0, 1, 20, 20, 20, 300, 70_000]));

  shuffle<T>(items: readonly T[]): T[] {
    const left = [...items];
    return items.map(() => left.splice(this.#random.integer(left.length), 1)[0]!);
  }

  /** Returns an AMQP field value in the notation of amqplib. */
  value(depth = 0): unknown {
    const scalars = [
      () => this.pick(oddTexts),
      () => this.bytes(this.between(0, 12)),
      () => ({ '!': 'int64', value: this.pick([2n ** 53n + 1n, 2n ** 63n - 1n, -(2n ** 63n), 7n]) }),
      () => ({ '!': 'timestamp', value: this.pick([0, 1_700_000_000]) }),
      () => ({ '!': 'decimal', value: { places: this.between(0, 9), digits: this.between(0, 1e9) } }),
      () => ({ '!': 'double', value: this.pick([2, 0.1, 1e300, -0, Number.POSITIVE_INFINITY]) }),
      () => ({ '!': 'float', value: 1.5 }),
      () => this.pick([0, -1, 255, 2 ** 31, true, false]),
      () => null,
      // These tables look like the JSON form of typed values.
      () => this.pick([{ bytes: 'AAEC' }, { int64: '5' }, { timestamp: 1 }, { table: {} }]),
    ];
    const nested = [() => this.indexes(0, 3).map(() => this.value(depth + 1)), () => this.table(depth + 1)];
    return this.pick(depth < 2 ? [...scalars, ...nested] : scalars)();
  }

  table(depth = 0): Table {
    const keys = ['a', 'b', '__proto__', 'constructor', 'toString', 'undefined', 'bytes', 'ü 🐇', '0'];
    const entries = this.indexes(1, 3).map(() => [this.pick(keys), this.value(depth)]);
    if (depth === 0 && this.between(0, 11) === 0) entries.push(['large', this.pick(['x', '\u0001']).repeat(8_000)]);
    return Object.fromEntries(entries);
  }

  json(): Table {
    const values = [null, 0.1, 2 ** 53, [[], {}], { bytes: 'AAEC' }, ...oddTexts];
    return Object.fromEntries(this.indexes(1, 3).map(() => [this.pick(oddTexts) || 'key', this.pick(values)]));
  }
}

// ---- Virtual hosts, users and policies ----

async function addVhosts({ site, draw, made }: Context) {
  for (const _ of draw.indexes(1, 2)) {
    // Deleted virtual hosts leave gaps between the SQS accounts.
    for (const index of draw.indexes(0, 2)) {
      await callApi(site, 'PUT', `vhosts/deleted${index}`, {});
      await callApi(site, 'PUT', `queues/deleted${index}/lost`, { durable: true });
      await callApi(site, 'DELETE', `vhosts/deleted${index}`);
    }
    const name = `tenant${made.vhosts.length}${draw.pick(['', ' ü', '/a', '%2F'])}`;
    const fields = { description: draw.pick(oddTexts), tags: ['blue', 'undefined'], default_queue_type: 'quorum' };
    await callApi(site, 'PUT', pathOf('vhosts', name), draw.some(fields));
    made.vhosts.push(name);
  }
}

/** Existing queues keep their type when the default changes, and stay when the limit drops below their number. */
async function changeVhosts({ site, draw, made }: Context) {
  for (const vhost of made.vhosts) {
    const type = draw.pick(['classic', 'quorum', 'stream']);
    await callApi(site, 'PUT', pathOf('vhosts', vhost), { default_queue_type: type, description: draw.pick(oddTexts) });
    const limits = { 'max-connections': 500, 'max-messages-per-second': 100_000, 'max-bytes-per-second': 1e9 };
    for (const [limit, value] of Object.entries({ ...draw.some(limits), ...(draw.flag() && { 'max-queues': 1 }) }))
      await callApi(site, 'PUT', pathOf('vhost-limits', vhost, limit), { value });
  }
}

async function addUsers({ site, draw, made }: Context) {
  for (const _ of draw.indexes(2, 3)) {
    const [name, password] = [draw.name('user').replace(':', '_'), `password ${draw.pick(oddTexts)}`];
    const tags = draw.pick(['management', 'administrator', 'monitoring,custom', 'policymaker']);
    await callApi(site, 'PUT', pathOf('users', name), { password, tags, ...draw.some({ scram: true }) });
    made.users.push({ name, password });
    const pattern = () => draw.pick(['.*', '', '^$', '^(a|ü)\\.', 'undefined']);
    for (const vhost of made.vhosts.filter((one) => one === '/' || draw.flag())) {
      const [write, read] = [pattern(), pattern()];
      await callApi(site, 'PUT', pathOf('permissions', vhost, name), { configure: pattern(), write, read });
      if (draw.flag())
        await callApi(site, 'PUT', pathOf('topic-permissions', vhost, name), { exchange: 'amq.topic', write, read });
    }
    for (const [limit, value] of Object.entries(draw.some({ 'max-connections': 50, 'max-channels': 0 })))
      await callApi(site, 'PUT', pathOf('user-limits', name, limit), { value });
    made.accessKeys.push(await callApi(site, 'POST', pathOf('users', name, 'access-keys')));
  }
  await callApi(site, 'PUT', 'users/no-password', { tags: '' });
}

async function addPolicies({ site, draw, made }: Context) {
  const limits = { 'max-length': 5_000, 'message-ttl': 30 * day, expires: 40 * day, 'delivery-limit': 9 };
  for (const vhost of made.vhosts) {
    const put = (kind: string, applyTo: string, definition: Table) =>
      callApi(site, 'PUT', pathOf(kind, vhost, draw.name('policy')), {
        pattern: draw.pick(['.*', '^queue', '[13579]', 'ü']),
        priority: draw.between(-1, 1),
        'apply-to': applyTo,
        definition,
      });
    await put('policies', 'queues', { 'max-length-bytes': 1e9, ...draw.some(limits) });
    if (draw.flag()) await put('policies', 'streams', { 'max-age': '30D' });
    if (draw.flag()) await put('policies', 'exchanges', { 'alternate-exchange': 'amq.fanout' });
    if (draw.flag()) await put('operator-policies', 'queues', { 'max-length': 4_000, ...draw.some(limits) });
  }
}

// ---- AMQP 0-9-1 ----

function queueArguments(draw: Draw, type: string | undefined): Table {
  const typed = { ...draw.table(), ...(type && { 'x-queue-type': type }) };
  if (type === 'stream') return { ...typed, ...draw.some({ 'x-max-age': '30D', 'x-max-length-bytes': 1e9 }) };
  const ordering = [{}, {}, { 'x-max-priority': draw.between(1, 255) }, { 'x-message-groups': true }];
  const limits = draw.some({
    'x-message-ttl': { '!': 'int64', value: BigInt(20 * day) },
    'x-expires': 20 * day,
    'x-max-length': draw.pick([3, 1_000]),
    'x-dead-letter-exchange': 'missing',
    'x-delivery-limit': 5,
    'x-deduplication-window': 600_000,
    // A restore uses this name for its hold.
    'x-restoring': draw.value(),
  });
  return { ...typed, ...(type !== 'jms' && draw.pick(ordering)), ...limits };
}

function messageOptions(draw: Draw): Table {
  const properties = draw.some({
    persistent: true,
    expiration: `${10 * day}`,
    contentType: draw.pick(oddTexts),
    messageId: draw.pick(oddTexts),
    correlationId: draw.pick(oddTexts),
    timestamp: 1_700_000_000,
    userId: 'guest',
  });
  const headers = { ...draw.table(), ...draw.some({ 'x-group-id': draw.pick(['a', 'b']), CC: ['nowhere'] }) };
  return { ...properties, ...(draw.flag() && { priority: draw.between(0, 40) }), headers };
}

async function addAmqpTopology(context: Context, vhost: string) {
  const { site, draw, made } = context;
  const { channel, publish, close } = await openChannel(site, vhost);
  const queues: string[] = [];
  for (const type of draw.shuffle([undefined, undefined, 'classic', 'quorum', 'jms', 'stream'])) {
    const name = draw.name('queue');
    const autoDelete = type === 'classic' && draw.flag();
    const options = { durable: true, autoDelete, arguments: queueArguments(draw, type) };
    await channel.assertQueue(name, options);
    made.queues.push({ vhost, name, options });
    queues.push(name);
    for (const _ of draw.indexes(0, 6)) await publish('', name, draw.body(), messageOptions(draw));
    if (type === 'stream' || draw.flag()) continue;
    await publish('', name, 'deduplicated', { headers: { 'x-deduplication-id': 'first' } });
    made.probes.push({ vhost, exchange: '', key: name, headers: { 'x-deduplication-id': 'first' } });
    await channel.get(name, { noAck: true });
    if (!('x-max-length' in options.arguments)) await publish('', name, 'delayed', { headers: { 'x-delay': day } });
  }
  // A deleted queue leaves a gap between the uids.
  await channel.deleteQueue((await channel.assertQueue(draw.name('deleted'))).queue);
  const types = ['direct', 'fanout', 'topic', 'headers', 'x-consistent-hash', 'x-modulus-hash', 'x-delayed-message'];
  const exchanges: string[] = [];
  for (const type of draw.shuffle([...types, 'x-jms-topic'])) {
    const exchange = draw.name('exchange');
    const isDelayed = type === 'x-delayed-message';
    const table = { ...draw.table(), ...(isDelayed && { 'x-delayed-type': draw.pick(['direct', 'topic']) }) };
    const flags = { durable: draw.between(0, 3) > 0, autoDelete: draw.flag() };
    await channel.assertExchange(exchange, type, { ...flags, arguments: table });
    for (const index of draw.indexes(type === 'headers' ? 4 : 1, 4)) {
      const key = type === 'x-consistent-hash' ? `${index + 1}` : draw.pick([...oddTexts, 'a.*', '#']);
      const headers = draw.table();
      const selector = type === 'x-jms-topic' && { rjms_erlang_selector: 'true.' };
      const matching = { ...headers, ...selector, ...draw.some({ 'x-match': 'any' }) };
      if (!selector && exchanges.length > 0 && !draw.between(0, 3))
        await channel.bindExchange(draw.pick(exchanges), exchange, key, matching);
      else await channel.bindQueue(draw.pick(queues), exchange, key, matching);
      made.probes.push({ vhost, exchange, key, headers });
    }
    if (isDelayed)
      for (const _ of draw.indexes(1, 3)) await publish(exchange, 'a', 'x', { headers: { 'x-delay': day } });
    exchanges.push(exchange);
  }
  await channel.assertExchange(draw.name('internal'), 'fanout', { internal: true, alternateExchange: exchanges[0]! });
  await close();
}

// ---- AMQP 1.0, STOMP, MQTT and HTTP ----

async function addAmqp10({ site, draw }: Context) {
  const type = draw.pick(['classic', 'quorum', 'jms', 'stream']);
  await callApi(site, 'PUT', 'queues/%2F/amqp10', { durable: true, arguments: { 'x-queue-type': type } });
  const send = openAmqp10Sender(site, 'amqp10');
  const bodies = [rhea.message.data_section(draw.bytes(30)), 'text', { map: [1, null] }, rhea.types.wrap_ulong(7)];
  for (const body of draw.shuffle(bodies))
    await send({
      body,
      message_id: draw.pick([7, 'undefined', draw.bytes(16)]),
      application_properties: { symbol: rhea.types.wrap_symbol('s'), time: new Date(1e12), bytes: draw.bytes(3) },
      message_annotations: { 'x-opt-note': draw.pick(oddTexts) },
      ...draw.some({ subject: 'ü', group_id: 'g' }),
    });
}

async function addStomp({ site, draw }: Context) {
  const { client, send } = await openStomp(site);
  const subscription = { destination: '/topic/news.#', id: 'reader', durable: 'true', 'auto-delete': 'false' };
  const headers = { ...subscription, ...draw.pick([{}, { selector: 'price > 1' }, { 'x-queue-name': 'stomp-news' }]) };
  await new Promise<void>((resolve, onError) =>
    client.sendFrame('SUBSCRIBE', headers, { onReceipt: () => resolve(), onError }).end(),
  );
  await new Promise<void>((resolve, onError) =>
    client.sendFrame('UNSUBSCRIBE', { id: 'reader' }, { onReceipt: () => resolve(), onError }).end(),
  );
  const declared = draw.some({ 'x-max-priority': '5', 'x-message-ttl': `${day}` });
  for (const index of draw.indexes(1, 4)) {
    await send({ destination: '/queue/stomp', ...declared, note: draw.pick(oddTexts) }, `frame ${index}`);
    await send({ destination: '/topic/news.today', price: `${index}` }, `news ${index}`);
  }
  await new Promise((resolve) => client.disconnect(resolve));
}

async function addMqtt({ site, draw, made }: Context) {
  for (const _ of draw.indexes(1, 2)) {
    const clientId = draw.name('device').slice(0, 40);
    const client = await connectAsync(site.mqtt, mqttSession(clientId));
    const properties = { subscriptionIdentifier: draw.between(1, 1_000) };
    const filter = draw.pick(['commands/#', 'commands/+', '+/valve']);
    await client.subscribeAsync(filter, {
      qos: draw.pick([1, 2] as const),
      nl: draw.flag(),
      rap: draw.flag(),
      properties,
    });
    await client.endAsync();
    made.mqttSessions.push(clientId);
  }
  const publisher = await connectAsync(site.mqtt, { protocolVersion: 5, reconnectPeriod: 0 });
  for (const index of draw.indexes(3, 5)) {
    const properties = { userProperties: { note: draw.pick(['undefined', 'ü']) }, correlationData: draw.bytes(4) };
    await publisher.publishAsync('commands/valve', draw.body(), { qos: draw.pick([1, 2] as const), properties });
    const topic = `state/${index}${draw.pick(['', '/a.b', '//', '/ü'])}`;
    await publisher.publishAsync(topic, draw.bytes(9), { qos: 1, retain: true, properties });
    // An empty payload deletes the retained message.
    if (index === 1) await publisher.publishAsync(topic, '', { qos: 1, retain: true });
  }
  await publisher.endAsync();
}

async function addHttpObjects({ site, draw, made }: Context) {
  const [vhost, name] = [draw.pick(made.vhosts), draw.name('http')];
  await callApi(site, 'PUT', pathOf('queues', vhost, name), { durable: true, arguments: draw.json() });
  await callApi(site, 'POST', pathOf('bindings', vhost, 'e', 'amq.match', 'q', name), { arguments: draw.json() });
  for (const payload of draw.shuffle(oddTexts).slice(0, 3))
    await callApi(site, 'POST', pathOf('exchanges', vhost, 'amq.default', 'publish'), {
      ...{ routing_key: name, payload, payload_encoding: 'string' },
      properties: { headers: draw.json() },
    });
  await callApi(site, 'PUT', pathOf('global-parameters', draw.name('note')), { value: draw.json() });
  await callApi(site, 'PUT', 'cluster-name', { name: draw.name('cluster').slice(0, 30) });
}

// ---- Redis ----

async function addRedis({ site, draw, made }: Context) {
  for (const vhost of ['/', made.vhosts[1]!]) {
    const { ask, close } = await openRedis(site, vhost);
    const database = draw.pick([0, 0, 3]);
    await ask(['SELECT', database]);
    const newKey = (prefix: string) => {
      made.redisKeys.push({ vhost, database, key: draw.name(prefix) });
      return made.redisKeys.at(-1)!.key;
    };
    for (const _ of draw.indexes(2, 3)) {
      const list = newKey('list');
      for (const _ of draw.indexes(2, 5))
        await ask([draw.pick(['LPUSH', 'RPUSH']), list, draw.bytes(draw.between(0, 9))]);
      if (draw.flag()) await ask([draw.pick(['LPOP', 'RPOP']), list]);
    }
    await ask(['EXPIRE', made.redisKeys.at(-1)!.key, 10.5 * 3_600]);
    const stream = newKey('entries');
    const ids: string[] = [];
    for (const _ of draw.indexes(4, 7))
      ids.push(`${await ask(['XADD', stream, '*', draw.pick(oddTexts), draw.bytes(5)])}`);
    if (draw.flag()) await ask(['XTRIM', stream, 'MAXLEN', draw.between(0, 3)]);
    await ask(['XGROUP', 'CREATE', stream, 'idle', '$']);
    await ask(['XGROUP', 'CREATE', stream, 'workers', '0']);
    for (const consumer of ['ann', '__proto__'])
      await ask(['XREADGROUP', 'GROUP', 'workers', consumer, 'COUNT', draw.between(1, 2), 'STREAMS', stream, '>']);
    await ask(['XACK', stream, 'workers', draw.pick(ids)]);
    await ask(['XDEL', stream, ids.at(-2)!]);
    await ask(['XGROUP', 'CREATE', newKey('entries'), 'early', '$', 'MKSTREAM']);
    close();
  }
}

// ---- SQS and SNS ----

async function addSqsAndSns({ site, draw, made }: Context) {
  const sqs = openSqs(site);
  const create = async (QueueName: string, Attributes: Table) => {
    const tags = { [draw.pick(['team', '__proto__'])]: draw.pick(['undefined', 'ü']) };
    const { QueueUrl } = await sqs.call('CreateQueue', { QueueName, Attributes, tags });
    made.sqsPaths.push(new URL(QueueUrl).pathname);
    const described = await sqs.call('GetQueueAttributes', { QueueUrl, AttributeNames: ['QueueArn'] });
    return { QueueUrl, arn: described.Attributes.QueueArn };
  };
  const failed = await create('sqs-failed', {});
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: failed.arn, maxReceiveCount: draw.between(2, 9) });
  const standard = await create('sqs-standard', { RedrivePolicy, ...draw.some({ VisibilityTimeout: '77' }) });
  const fifo = await create('sqs-ordered.fifo', { FifoQueue: 'true', ContentBasedDeduplication: 'true' });
  const Attributes = { MessageRetentionPeriod: `${draw.between(86_400, 900_000)}` };
  await sqs.call('SetQueueAttributes', { QueueUrl: draw.pick([standard, fifo]).QueueUrl, Attributes });
  await sqs.call('TagQueue', { QueueUrl: failed.QueueUrl, Tags: { later: 'null' } });
  const MessageAttributes = {
    kind: { DataType: 'String', StringValue: 'image' },
    size: { DataType: 'Number.int', StringValue: '9007199254740993' },
    raw: { DataType: 'Binary', BinaryValue: draw.bytes(4).toString('base64') },
  };
  for (const index of draw.indexes(2, 4)) {
    const message = { MessageBody: `job ${index} ü`, MessageAttributes };
    await sqs.call('SendMessage', { ...message, QueueUrl: standard.QueueUrl, ...draw.some({ DelaySeconds: 900 }) });
    await sqs.call('SendMessage', { ...message, QueueUrl: fifo.QueueUrl, MessageGroupId: draw.pick(['a', 'b']) });
  }
  const TopicArn = (await sns(site, 'CreateTopic', { Name: 'sns-uploads' })).one('TopicArn');
  await sns(site, 'SetTopicAttributes', { TopicArn, AttributeName: 'DisplayName', AttributeValue: 'undefined' });
  for (const { arn } of [failed, standard]) {
    const options = { RawMessageDelivery: 'true', ...draw.some({ FilterPolicy: '{"kind":["image"]}' }) };
    await sns(site, 'Subscribe', { TopicArn, Protocol: 'sqs', Endpoint: arn, Attributes: options });
  }
  await sns(site, 'Publish', { TopicArn, Message: 'upload', MessageAttributes });
  made.snsTopics.push(TopicArn);
  // Each tenant has a queue of the same name, so a URL with a wrong account would reach another tenant.
  for (const vhost of made.vhosts) {
    await callApi(site, 'PUT', pathOf('queues', vhost, 'sqs-tenant'), { durable: true });
    const message = { routing_key: 'sqs-tenant', payload: vhost, payload_encoding: 'string', properties: {} };
    await callApi(site, 'POST', pathOf('exchanges', vhost, 'amq.default', 'publish'), message);
  }
  const existing: string[] = [];
  for (let number = 0; number < 10; number++) {
    const account = `${number}`.padStart(12, '0');
    made.sqsPaths.push(`/${account}/sqs-tenant`);
    const QueueUrl = site.http + made.sqsPaths.at(-1);
    const described = await sqs
      .call('GetQueueAttributes', { QueueUrl, AttributeNames: ['QueueArn'] })
      .catch(() => null);
    if (described !== null) existing.push(described.Attributes.QueueArn);
  }
  expect(new Set(existing).size).toBe(made.vhosts.length);
  // This redrive policy names another virtual host by its account.
  const foreignPolicy = JSON.stringify({ deadLetterTargetArn: existing.at(-1), maxReceiveCount: 5 });
  await create('sqs-foreign', { RedrivePolicy: foreignPolicy });
}

// ---- Topics ----

/** `setOffsets` of kafkajs takes five seconds, and cannot set an offset's metadata. */
async function commitOffset(
  site: Site,
  groupId: string,
  name: string,
  committedOffset: number,
  committedMetadata: string,
) {
  const speaker = openKafka(site.kafkaPort);
  const partitions = [{ partitionIndex: 0, committedOffset, committedLeaderEpoch: -1, committedMetadata }];
  const request = {
    groupId,
    generationIdOrMemberEpoch: -1,
    memberId: '',
    groupInstanceId: null,
    retentionTimeMs: -1,
    topics: [{ name, partitions }],
  };
  const commit = async () => {
    await speaker.ask(findCoordinator, 3, { key: groupId, keyType: 0, coordinatorKeys: [] });
    return (await speaker.ask(offsetCommit, 8, request))!.topics[0]!.partitions[0]!.errorCode;
  };
  await expect.poll(commit).toBe(0);
}

async function addKafka({ site, draw, made }: Context) {
  const options = { createPartitioner: Partitioners.DefaultPartitioner };
  const [admin, producer] = [site.kafka.admin(), site.kafka.producer(options)];
  const transactional = site.kafka.producer({ ...options, transactionalId: 'till', idempotent: true });
  await Promise.all([admin.connect(), producer.connect(), transactional.connect()]);
  const settings = { 'retention.ms': '-1', 'max.message.bytes': '500000', 'cleanup.policy': 'compact,delete' };
  for (const topic of ['kafka-created', 'kafka-grown', '__proto__']) {
    const configEntries = Object.entries(draw.some(settings)).map(([name, value]) => ({ name, value }));
    let count = draw.between(1, 3);
    await admin.createTopics({ topics: [{ topic, numPartitions: count, configEntries }] });
    if (topic === 'kafka-grown') await admin.createPartitions({ topicPartitions: [{ topic, count: ++count }] });
    // kafkajs keeps topics in plain objects, so it cannot produce to this topic.
    if (topic === '__proto__') continue;
    for (const batch of draw.indexes(2, 4)) {
      const messages = draw.indexes(2, 4).map((index) => ({
        partition: batch === 0 ? 0 : draw.between(0, count - 1),
        key: `key ${batch} ${index}`,
        value: draw.pick([null, draw.bytes(20), 'undefined']),
        timestamp: `${1.8e12 - draw.between(0, 1e9)}`,
        headers: { raw: draw.bytes(3) },
      }));
      await producer.send({ topic, messages, compression: draw.pick([CompressionTypes.None, CompressionTypes.GZIP]) });
    }
    for (const outcome of draw.shuffle(['commit', 'abort'] as const)) {
      const transaction = await transactional.transaction();
      await transaction.send({ topic, messages: [{ partition: 0, key: outcome, value: outcome }] });
      await transaction[outcome]();
    }
    await admin.fetchTopicOffsets(topic);
    if (draw.flag()) await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: '1' }] });
    const groupId = draw.name('group');
    await commitOffset(site, groupId, topic, draw.between(1, 2), draw.pick(oddTexts));
    made.kafkaGroups.push(groupId);
  }
  await producer.send({ topic: 'kafka-automatic', messages: [{ value: 'creates the topic' }] });
  await Promise.all([admin.disconnect(), producer.disconnect(), transactional.disconnect()]);
}

async function addRearrangedTopics({ site, draw, made }: Context) {
  const vhost = draw.pick(made.vhosts);
  const { channel, publish, close } = await openChannel(site, vhost);
  const putTopic = (name: string, body: Table) => callApi(site, 'PUT', pathOf('topics', vhost, name), body);
  const settings = () => ({
    'retention.ms': `${draw.between(2, 30) * day}`,
    ...draw.some({ 'retention.bytes': '1000000000' }),
  });
  const declareStream = async (name: string) => {
    await channel.assertQueue(name, { arguments: { 'x-queue-type': 'stream', ...draw.some({ 'x-max-age': '9D' }) } });
    for (const _ of draw.indexes(0, 3)) await publish('', name, draw.body(), messageOptions(draw));
  };
  await declareStream('plain');
  await putTopic('plain', { settings: settings() });
  await channel.assertExchange('assembled', 'direct', { arguments: { 'x-super-stream': true } });
  for (const index of draw.shuffle(draw.indexes(2, 3))) {
    const [stream, key] = [`assembled-${draw.pick(['', 'eu'])}${index}`, draw.pick([`${index}`, `region ${index}`])];
    await declareStream(stream);
    await channel.bindQueue(stream, 'assembled', key, { 'x-stream-partition-order': index });
    made.probes.push({ vhost, exchange: 'assembled', key, headers: {} });
  }
  if (draw.flag()) await putTopic('assembled', { settings: settings() });
  for (const topic of ['gapped', 'unbound', 'dissolved']) {
    await putTopic(topic, { partitions: 3, ...(draw.flag() && { settings: settings() }) });
    for (const key of ['0', '1', '2']) await publish(topic, key, `record ${key}`);
  }
  await channel.deleteQueue(`gapped-${draw.between(0, 2)}`);
  const unbound = draw.between(0, 2);
  await channel.unbindQueue(`unbound-${unbound}`, 'unbound', `${unbound}`, { 'x-stream-partition-order': unbound });
  await channel.deleteExchange('dissolved');
  for (const exchange of ['gapped', 'unbound'])
    for (const key of ['0', '1', '2', 'by hash']) made.probes.push({ vhost, exchange, key, headers: {} });
  // A named reader stores its first offset before it consumes.
  await channel.prefetch(1);
  const tracking = { 'x-stream-offset': draw.pick(['first', 'next']), 'x-stream-automatic-offset-tracking': true };
  await channel.consume('dissolved-0', () => {}, { consumerTag: draw.name('reader'), arguments: tracking });
  await close();
}

// ---- Bridges ----

/** Returns the address of a loopback server that closes every connection. */
async function startDeadEnd(): Promise<string> {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function addBridges({ site, draw, made }: Context) {
  const deadEnd = await startDeadEnd();
  const vhost = draw.pick(made.vhosts);
  const { channel, publish, close } = await openChannel(site, vhost);
  const put = (component: string, value: Table, name = draw.name(component).slice(0, 40)) =>
    callApi(site, 'PUT', pathOf('parameters', component, vhost, name), { value });
  const uri = `amqp:///${encodeURIComponent(vhost)}`;
  const local = { 'src-uri': uri, 'dest-uri': uri, 'dest-queue': 'shovelled' };
  for (const queue of ['waiting', 'shovelled']) await channel.assertQueue(queue);
  await channel.assertQueue('feed', { arguments: { 'x-queue-type': 'stream' } });
  const records = draw.indexes(1, 4);
  for (const index of records) for (const queue of ['waiting', 'feed']) await publish('', queue, `message ${index}`);
  const fromStream = { ...local, 'src-queue': 'feed', 'src-consumer-args': { 'x-stream-offset': 'first' } };
  await put('shovel', fromStream, 'finished');
  await expect.poll(async () => (await channel.checkQueue('shovelled')).messageCount).toBe(records.length);
  await callApi(site, 'POST', pathOf('shovels', 'vhost', vhost, 'finished', 'pause'));
  const optional = { 'src-delete-after': 100, 'src-prefetch-count': 7, 'dest-add-forward-headers': true };
  await put('shovel', { ...local, 'src-queue': 'waiting', paused: true, ...draw.some(optional) });
  await put('shovel', { ...local, 'src-exchange': 'amq.direct', 'src-exchange-key': 'collected', paused: true });
  for (const _ of draw.indexes(0, 2)) await publish('amq.direct', 'collected', draw.bytes(8));
  const otherUri = `amqp:///${encodeURIComponent(made.vhosts.find((other) => other !== vhost)!)}`;
  await put('shovel', { ...local, 'src-queue': 'feed', 'dest-uri': otherUri, paused: true });
  const remote = `amqp://user:secret@${deadEnd}`;
  await put('shovel', { ...local, 'src-queue': 'waiting', 'dest-uri': remote, paused: true });
  await put('federation-upstream', { uri: remote, paused: true });
  const push = { url: `http://${deadEnd}/`, paused: true, headers: { authorization: 'Bearer undefined' } };
  for (const queue of ['waiting', 'feed']) await put('push', { ...push, queue, ...draw.some({ timeout: 5 }) });
  await close();
}
