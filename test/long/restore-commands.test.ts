// `warren restore` against one node: single topics and queues, clients that come too early, interruptions, proxies.

import { setTimeout as sleep } from 'node:timers/promises';
import { AssignerProtocol } from 'kafkajs';
import { connectAsync } from 'mqtt';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { openConnection } from '../../chaos/client.ts';
import { joinGroup, leaveGroup } from '../../node/doors/kafka/schemas/groups.ts';
import { SqsClient } from '../bench/sqs-client.ts';
import { argumentsInForce, newFolder, numbers, publish, succeed, valuesOf, warren } from '../e2e/backup-support.ts';
import { type Site, startSite } from '../golden/backup-scene.ts';
import { askApi, drain } from '../interop/migration.ts';
import { type FateOf, startHttpProxy } from '../support/http-proxy.ts';
import { KafkaSpeaker } from '../support/kafka-world.ts';
import { connectRedis } from '../support/resp-socket.ts';

/** For a further variant of a case that CI runs. */

let site: Site;
const large = (from: number, end: number) => numbers(from, end).map((n) => n.padEnd(10_000));
const bodiesOf = async (queue: string) => (await drain(site.amqp, queue)).map(String);
const statusOf = async (queue: string) => (await askApi(site.http, 'GET', `queues/%2F/${queue}`)).status;

beforeAll(async () => {
  site = await startSite({ nodes: 1, settings: { 'redis.list.idle.milliseconds': '3000' } });
  await publish(site.amqp, 'events', large(0, 1_000), 'stream');
  await publish(site.amqp, 'orders', numbers(0, 100));
});
afterAll(() => site.cluster.stop('SIGKILL'));

const wayWith = (fateOf: FateOf, to = site) => startHttpProxy(to.http, fateOf);

const isLoad = (url: string) => url.startsWith('/api/restore/data');
/** In the restore of a part. The requests that read metadata have a query. */
const addsMetadata = (url: string) => url === '/api/restore/metadata';

/** Loses the answer to the second request with data, and refuses all later requests. */
function breakingWay() {
  let loads = 0;
  return wayWith((url) => (loads >= 2 ? 'refuse' : isLoad(url) && ++loads === 2 ? 'lose-answer' : 'pass'));
}

/** Holds one request at a time. */
function newStops() {
  let resume: (() => void) | null = null;
  return {
    stop: () => new Promise<'pass'>((done) => (resume = () => done('pass'))),
    stopped: () => expect.poll(() => resume, { timeout: 20_000 }).not.toBeNull(),
    go() {
      resume?.();
      resume = null;
    },
  };
}

test('a restore refuses a target with messages, and a repeated one adds none', async () => {
  const folder = newFolder();
  await succeed(site, `backup ${folder}`);
  const refusals = {
    '': 'a full restore requires an empty cluster',
    ' --queue orders': 'has messages',
    ' --topic events': 'has already been written to',
  };
  for (const [flags, reason] of Object.entries(refusals))
    expect(await warren(site, `restore ${folder}${flags}`)).toMatchObject({
      code: 1,
      errors: expect.stringContaining(reason),
    });
  for (const repeated of [false, true])
    expect(await succeed(site, `restore ${folder} --queue orders --as again`)).toMatchObject({ repeated });
  expect(await bodiesOf('again')).toEqual(numbers(0, 100));
  expect((await warren(site, `restore ${folder} --queue orders --as again`)).errors).toContain(
    "skipping 100 messages that an earlier restore already added to queue 'again'. At least 100 of them have left",
  );
  await succeed(site, 'topics create six --partitions 6');
  expect((await warren(site, `restore ${folder} --topic events --as six`)).errors).toContain(
    "topic 'six' already exists with settings that differ",
  );
});

test('a full restore into the cluster of its backup needs --force, and each one brings the messages', async () => {
  const folder = newFolder();
  const own = await startSite({ nodes: 1 });
  onTestFinished(() => own.cluster.stop('SIGKILL'));
  await publish(own.amqp, 'orders', numbers(0, 10));
  await succeed(own, `backup ${folder}`);
  await drain(own.amqp, 'orders');
  expect((await warren(own, `restore ${folder}`)).errors).toContain('the backup was taken from this cluster');
  for (let restores = 0; restores < 2; restores++) {
    await succeed(own, `restore ${folder} --force`);
    expect((await drain(own.amqp, 'orders')).map(String)).toEqual(numbers(0, 10));
  }
});

test('a group finds its offsets before the first record is restored, also long ones', async () => {
  const folder = newFolder();
  await succeed(site, 'topics create wide --partitions 50');
  await publish(site.amqp, 'wide-0', numbers(0, 10), 'stream');
  const offsets = numbers(0, 50).map((n) => ({
    stream: `wide-${n}`,
    offset: n === '0' ? 4 : 0,
    note: 'n'.repeat(4_000),
  }));
  for (const some of [offsets.slice(0, 25), offsets.slice(25)])
    await askApi(site.http, 'POST', 'restore/offsets', {
      vhost: '/',
      group: 'live',
      protocol_type: 'consumer',
      offsets: some,
    });
  await succeed(site, `backup ${folder}`);
  await askApi(site.http, 'DELETE', 'topics/%2F/wide');
  const admin = site.kafka.admin();
  onTestFinished(() => admin.disconnect());
  let found: unknown;
  const way = await wayWith(async (url) => {
    if (isLoad(url)) found ??= (await admin.fetchOffsets({ groupId: 'live' }))[0]?.partitions ?? [];
    return 'pass' as const;
  });
  expect(await succeed(way, `restore ${folder} --topic wide`)).toMatchObject({ repeated: false });
  expect(found).toHaveLength(50);
  expect(found).toContainEqual({ partition: 0, offset: '4', metadata: 'n'.repeat(4_000) });
  await askApi(site.http, 'DELETE', 'topics/%2F/wide');
});

test.each([
  ['before the restore', '/api/whoami'],
  ['between the topic and its offsets', '/api/restore/offsets'],
])('a group that has joined %s is named, and skips no record', async (_, moment) => {
  const [folder, groupId] = [newFolder(), 'early'];
  await publish(site.amqp, 'awaited', numbers(0, 10), 'stream');
  const offsets = [{ stream: 'awaited', offset: 4, note: '' }];
  await askApi(site.http, 'POST', 'restore/offsets', {
    vhost: '/',
    group: groupId,
    protocol_type: 'consumer',
    offsets,
  });
  await succeed(site, `backup ${folder}`);
  await askApi(site.http, 'DELETE', 'queues/%2F/awaited');
  onTestFinished(async () => void (await askApi(site.http, 'DELETE', 'queues/%2F/awaited')));
  // A consumer of kafkajs that waits for the stream can restart after its disconnect.
  const member = new KafkaSpeaker(site.kafkaPort);
  onTestFinished(() => member.end());
  const metadata = AssignerProtocol.MemberMetadata.encode({
    version: 0,
    topics: ['awaited'],
    userData: Buffer.alloc(0),
  });
  const terms = { groupInstanceId: null, reason: null, sessionTimeoutMs: 60_000, rebalanceTimeoutMs: 60_000 };
  const request = {
    groupId,
    memberId: '',
    ...terms,
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata }],
  };
  const join = () => member.ask(joinGroup, 3, request);
  let joined: ReturnType<typeof join> | undefined;
  const way = await wayWith(async (url) => {
    if (url === moment) await (joined ??= join());
    return 'pass' as const;
  });
  expect(await warren(way, `restore ${folder} --topic awaited`)).toMatchObject({
    code: 1,
    errors: expect.stringContaining("consumer group 'early' is reading topic 'awaited'"),
  });
  await member.ask(leaveGroup, 2, { groupId, memberId: (await joined)!.memberId, members: [] });
  await succeed(site, `restore ${folder} --topic awaited`);
  expect(await valuesOf(site, 'awaited', groupId, 6)).toEqual(numbers(4, 10));
});

test('a copy of a queue keeps its messages, and sends no dead letters', async () => {
  const folder = newFolder();
  const declared = { 'x-queue-type': 'classic', 'x-max-priority': 9 };
  const passing = {
    'x-max-length': 9,
    'x-message-ttl': 600_000,
    'x-expires': 600_000,
    'x-dead-letter-exchange': 'amq.direct',
  };
  await askApi(site.http, 'PUT', 'queues/%2F/retries', {
    durable: true,
    auto_delete: true,
    arguments: { ...declared, ...passing },
  });
  await succeed(site, `backup ${folder}`);
  await succeed(site, `restore ${folder} --queue retries --as inspected`);
  const { value } = await askApi(site.http, 'GET', 'queues/%2F/inspected');
  expect([value.arguments, value.auto_delete]).toEqual([declared, false]);
});

test('a slow full restore brings queues that expire, lists beyond a limit, and topics of a foreign virtual host', async () => {
  const folder = newFolder();
  const [old, fresh] = await Promise.all([startSite({ nodes: 1 }), startSite({ nodes: 1 })]);
  onTestFinished(async () => void (await Promise.all([old, fresh].map(({ cluster }) => cluster.stop('SIGKILL')))));
  await askApi(old.http, 'PUT', 'vhosts/shop');
  await askApi(old.http, 'PUT', 'permissions/shop/guest', { configure: '.*', write: '.*', read: '.*' });
  await succeed(old, 'topics create brief --vhost shop --max-age 1s');
  await publish(`${old.amqp}/shop`, 'brief-0', ['record'], 'stream');
  await askApi(old.http, 'DELETE', 'permissions/shop/guest');
  await publish(old.amqp, 'slow', ['last']);
  const lists = await connectRedis(old.redis);
  await lists.ask('RPUSH list element');
  lists.close();
  for (const name of ['jobs', 'empty'])
    await askApi(old.http, 'PUT', `queues/%2F/${name}`, { durable: true, arguments: { 'x-expires': 12_000 } });
  await succeed(old, 'publish jobs job');
  const timer = { type: 'x-delayed-message', durable: true, arguments: { 'x-delayed-type': 'fanout' } };
  await askApi(old.http, 'PUT', 'exchanges/%2F/timer', timer);
  await askApi(old.http, 'POST', 'bindings/%2F/e/timer/q/empty', {});
  const delayed = { routing_key: '', payload: 'due', properties: { headers: { 'x-delay': 12_000 } } };
  await askApi(old.http, 'POST', 'exchanges/%2F/timer/publish', delayed);
  await askApi(old.http, 'PUT', 'vhost-limits/%2F/max-queues', { value: 1 });
  await succeed(old, `backup ${folder}`);
  await sleep(1_000);
  const way = await wayWith((url) => sleep(isLoad(url) && url.includes('slow') ? 14_000 : 0, 'pass' as const), fresh);
  const findings = async () => JSON.stringify((await askApi(fresh.http, 'GET', 'findings')).value);
  await Promise.all([
    succeed(way, `restore ${folder} --max-age forever`),
    expect.poll(findings).toContain('restore-unfinished'),
  ]);
  await expect.poll(async () => `${await drain(fresh.amqp, 'empty')}`).toBe('due');
  expect((await Promise.all(['jobs', 'list'].map((queue) => drain(fresh.amqp, queue)))).map(String)).toEqual([
    'job',
    'element',
  ]);
  await askApi(fresh.http, 'PUT', 'permissions/shop/guest', { configure: '.*', write: '.*', read: '.*' });
  expect((await warren(fresh, 'topics show brief --vhost shop')).out).toContain('retention.ms=-1');
  await expect.poll(findings).not.toContain('restore-unfinished');
});

test('an interrupted restore continues, and its stream refuses publishers meanwhile', async () => {
  const folder = newFolder();
  await publish(site.amqp, 'backlog', large(0, 700));
  const { id } = await succeed(site, `backup ${folder}`);
  for (const flags of ['--queue backlog --as resumed', '--topic events --as continued']) {
    expect((await warren(await breakingWay(), `restore ${folder} ${flags} --patience 1`)).code).not.toBe(0);
    if (flags.includes('topic')) {
      await expect(publish(site.amqp, 'continued', ['early'], 'stream')).rejects.toThrow('nacked');
      expect(await succeed(site, 'streams show continued')).toMatchObject({ next_offset: expect.any(Number) });
      // A backup that lacks the stream must not displace one that is whole.
      expect((await warren(site, `backup ${folder}`)).code).toBe(1);
      expect(await succeed(site, `backup prune ${folder} --keep 1`)).toMatchObject({ removed: [] });
    }
    await succeed(site, `restore ${folder} ${flags} --backup ${id}`);
  }
  expect(await bodiesOf('resumed')).toEqual(large(0, 700));
  expect(await valuesOf(site, 'continued', 'new', 1_000)).toEqual(large(0, 1_000));
});

async function startOwn(): Promise<Site> {
  const own = await startSite({ nodes: 1 });
  onTestFinished(() => own.cluster.stop('SIGKILL'));
  return own;
}

test('a slow full restore brings the messages of a retry queue once, behind those of its target', async () => {
  const [folder, old, fresh] = [newFolder(), await startOwn(), await startOwn()];
  const retrying = { 'x-message-ttl': 6_000, 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'work' };
  await askApi(old.http, 'PUT', 'queues/%2F/retry', { durable: true, arguments: retrying });
  await askApi(old.http, 'PUT', 'policies/%2F/brief', { pattern: '^retry$', definition: { expires: 8_000 } });
  await publish(old.amqp, 'work', ['first']);
  await succeed(old, 'publish retry second');
  await succeed(old, `backup ${folder}`);
  let isBroken = false;
  const way = await wayWith(async (url) => {
    if (isLoad(url) && url.includes('queue=work')) await sleep(6_500);
    if (isBroken) return 'refuse';
    isBroken = isLoad(url) && url.includes('queue=retry');
    return 'pass';
  }, fresh);
  expect((await warren(way, `restore ${folder} --patience 1`)).code).not.toBe(0);
  expect((await warren(fresh, `restore ${folder} --queue work --as other`)).errors).toContain('a full restore into');
  await sleep(9_000);
  await succeed(fresh, `restore ${folder}`);
  await expect.poll(async () => (await askApi(fresh.http, 'GET', 'queues/%2F/retry')).status).toBe(404);
  expect((await drain(fresh.amqp, 'work')).map(String)).toEqual(['first', 'second']);
});

test('two full restores at once, and one that a proxy misleads, bring each message once', async () => {
  const [folder, old, fresh] = [newFolder(), await startOwn(), await startOwn()];
  await publish(old.amqp, 'backlog', large(0, 700));
  await succeed(old, `backup ${folder}`);
  let [begun, loads] = [0, 0];
  // Both commands have found the cluster empty before either begins. Each ends at a load that only the proxy has answered.
  const way = await wayWith(async (url) => {
    if (url === '/api/restore' && ++begun > 2) return sleep(500 * (begun - 2), 'pass');
    return isLoad(url) && ++loads > 3 ? { status: 200, body: '{"position":700}' } : 'pass';
  }, fresh);
  const ended = await Promise.all([0, 20].map((late) => sleep(late).then(() => warren(way, `restore ${folder}`))));
  expect(ended.map(({ code }) => code)).toEqual([1, 1]);
  const misleading = await wayWith((url) => (url === '/api/restore/run' ? { status: 404 } : 'pass'), fresh);
  expect((await warren(misleading, `restore ${folder}`)).code).toBe(1);
  const last = await Promise.all([0, 1].map(() => warren(fresh, `restore ${folder}`)));
  expect(last.map(({ code }) => code)).toContain(0);
  expect((await drain(fresh.amqp, 'backlog')).map((body) => `${body}`.trim())).toEqual(numbers(0, 700));
});

test('a list that was emptied during an interruption gets only the rest, and then goes when it is empty', async () => {
  const [folder, lists] = [newFolder(), await connectRedis(site.redis)];
  onTestFinished(() => lists.close());
  for (const n of numbers(0, 700)) await lists.ask(`RPUSH tasks ${n.padEnd(10_000, '_')}`);
  await succeed(site, `backup ${folder}`);
  await lists.ask('DEL tasks');
  const popAll = async () => [await lists.ask('LPOP tasks 700')].flat().map((one) => Number.parseInt(`${one}`, 10));
  expect((await warren(await breakingWay(), `restore ${folder} --queue tasks --patience 1`)).code).not.toBe(0);
  const early = await popAll();
  await sleep(5_000);
  await succeed(site, `restore ${folder} --queue tasks`);
  expect([...early, ...(await popAll())].map(String)).toEqual(numbers(0, 700));
  await expect.poll(() => statusOf('tasks')).toBe(404);
});

test.each([
  ['topic', 'kept-0', { partitions: 1, settings: { 'retention.ms': '-1' } }, { settings: { 'retention.ms': '60000' } }],
  ['topic', 'kept-0', { partitions: 1 }, { settings: { 'cleanup.policy': 'compact' } }],
  ['topic', 'kept-0', { partitions: 1 }, { partitions: 2 }],
  ['queue', 'kept', { durable: true }, { arguments: { 'x-max-length': 1 } }],
  ['queue', 'kept', { durable: true }, { arguments: { 'x-queue-type': 'jms' } }],
])('an empty %s (%s) is filled if it has %j, and not with %j', async (kind, queue, saved, other) => {
  const [folder, path] = [newFolder(), `${kind}s/%2F/kept`];
  const remove = async () => void (await askApi(site.http, 'DELETE', path));
  const make = (body: object) => remove().then(() => askApi(site.http, 'PUT', path, body));
  onTestFinished(remove);
  await make(saved);
  await succeed(site, `publish ${queue} message`);
  await succeed(site, `backup ${folder}`);
  await make({ ...saved, ...other });
  const line = `restore ${folder} --${kind} kept`;
  expect((await warren(site, line)).errors).toContain(`${kind} 'kept' already exists with settings that differ`);
  await make(saved);
  await succeed(site, line);
  await expect.poll(async () => (await askApi(site.http, 'GET', `queues/%2F/${queue}`)).value.messages).toBe(1);
});

test('a full restore names an empty topic with other settings, and leaves no run behind', async () => {
  const [folder, fresh] = [newFolder(), await startOwn()];
  await succeed(site, `backup ${folder}`);
  await askApi(fresh.http, 'PUT', 'topics/%2F/events', { partitions: 1 });
  expect((await warren(fresh, `restore ${folder}`)).errors).toContain(
    "topic 'events' already exists with settings that differ",
  );
  expect((await askApi(fresh.http, 'GET', 'restore/run')).value).toEqual({ running: null });
});

test('a queue of SQS gets the attributes that it had last, and an MQTT session its own expiry', async () => {
  const folder = newFolder();
  const sqs = new SqsClient(site.http, Object((await askApi(site.http, 'POST', 'users/guest/access-keys')).value));
  onTestFinished(() => sqs.close());
  const { QueueUrl } = await sqs.call('CreateQueue', { QueueName: 'changed' });
  const Attributes = { VisibilityTimeout: '600' };
  await sqs.call('SetQueueAttributes', { QueueUrl, Attributes });
  const properties = { sessionExpiryInterval: 777 };
  await (await connectAsync(site.mqtt, { clientId: 'd', clean: false, protocolVersion: 5, properties })).endAsync();
  await askApi(site.http, 'PUT', 'policies/%2F/short', { pattern: '^mqtt-', definition: { expires: 500_000 } });
  await succeed(site, `backup ${folder}`);
  for (const queue of ['changed', 'mqtt-subscription-dqos1']) {
    await askApi(site.http, 'DELETE', `queues/%2F/${queue}`);
    await succeed(site, `restore ${folder} --queue ${queue}`);
  }
  expect(await sqs.call('GetQueueAttributes', { QueueUrl, AttributeNames: ['All'] })).toMatchObject({ Attributes });
  expect(await argumentsInForce(site, 'mqtt-subscription-dqos1')).toMatchObject({ 'x-expires': 777_000 });
});

test('a list that is bound during its restore stays', async () => {
  const [folder, lists] = [newFolder(), await connectRedis(site.redis)];
  onTestFinished(() => lists.close());
  await lists.ask('RPUSH bound element');
  await succeed(site, `backup ${folder}`);
  await lists.ask('DEL bound');
  const way = await wayWith(async (url) => {
    if (isLoad(url)) await askApi(site.http, 'POST', 'bindings/%2F/e/amq.direct/q/bound', {});
    return 'pass' as const;
  });
  await succeed(way, `restore ${folder} --queue bound`);
  expect(`${await lists.ask('LPOP bound')}`).toBe('element');
  await sleep(5_000);
  expect(await statusOf('bound')).toBe(200);
});

test('a command that lags behind another one ends with that run', async () => {
  const [folder, old, fresh] = [newFolder(), await startOwn(), await startOwn()];
  await publish(old.amqp, 'once', ['message']);
  await succeed(old, `backup ${folder}`);
  let other: Promise<unknown> | undefined;
  const overtake = () =>
    succeed(fresh, `restore ${folder}`).then(() => askApi(fresh.http, 'DELETE', 'queues/%2F/once'));
  const way = await wayWith(async (url) => {
    if (url.includes('/steps')) await (other ??= overtake());
    return 'pass' as const;
  }, fresh);
  expect((await warren(way, `restore ${folder}`)).errors).toContain('another command has ended this restore');
  expect((await askApi(fresh.http, 'GET', 'queues/%2F/once')).status).toBe(404);
});

test('a reader of the empty stream is named, and with --force it gets the records', async () => {
  const folder = newFolder();
  await succeed(site, `backup ${folder}`);
  await publish(site.amqp, 'watched', [], 'stream');
  const connection = await openConnection(site.amqp, 10);
  onTestFinished(() => connection.close());
  const channel = await connection.createChannel();
  await channel.prefetch(1);
  let got = 0;
  await channel.consume('watched', () => got++, { arguments: { 'x-stream-offset': 'first' } });
  const line = `restore ${folder} --topic events --as watched`;
  expect((await warren(site, line)).errors).toContain("stream 'watched' has readers");
  await succeed(site, `${line} --force`);
  await expect.poll(() => got).toBe(1);
});

test("a group of Redis's clients that had read lost records gets the new ones at their offsets", async () => {
  const client = await connectRedis(site.redis);
  onTestFinished(() => client.close());
  for (const n of numbers(0, 4)) await client.ask(`XADD whole * n ${n}`);
  await publish(site.amqp, 'shorter', [], 'stream');
  const target = 'vhost=%2F&queue=shorter&series=1';
  const step = async (body: object) => (await askApi(site.http, 'POST', `restore/steps?${target}`, body)).value.state;
  const headers = { authorization: `Basic ${btoa('guest:guest')}`, 'content-type': 'application/octet-stream' };
  const ask = (route: string, query: object) =>
    fetch(`${site.http}/api/backups/x/${route}?${new URLSearchParams({ ...query })}`, { headers });
  const cut = Object((await askApi(site.http, 'POST', 'backups/x/cuts', {})).value);
  const rows = (await (await ask('metadata', cut.metadata)).text())
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  const { uid, group } = rows.find(({ kind, name }) => kind === 'queue' && name === 'whole');
  const part = cut.streams.find((one: { group: number }) => one.group === group);
  const records = await ask('records', { ...part, stream: uid, from: 0, end: 2 });
  await step({ kind: 'claim' });
  const body = await records.arrayBuffer();
  await fetch(`${site.http}/api/restore/data?${target}&after=0`, { method: 'POST', headers, body });
  const last = [Date.now() - 1, 3];
  await step({ kind: 'group', group: 'g', last, next: 4 });
  await step({ kind: 'pending', group: 'g', rows: [['c', last, 0, 1]] });
  await expect.poll(() => step({ kind: 'open', first: 0, next: 4, lastTime: last[0], last: null })).toBe('open');
  for (const n of ['a', 'b', 'c']) await client.ask(`XADD shorter * new ${n}`);
  expect(`${await client.ask('XPENDING shorter g - + 9')}`).toBe('');
  expect(`${await client.ask('XREADGROUP GROUP g c STREAMS shorter >')}`.match(/new,./g)).toEqual([
    'new,a',
    'new,b',
    'new,c',
  ]);
});

test('a later backup does not take the place of one whose restore of a queue has not ended', async () => {
  const folder = newFolder();
  await publish(site.amqp, 'halved', large(0, 700));
  const { id } = await succeed(site, `backup ${folder}`);
  await askApi(site.http, 'DELETE', 'queues/%2F/halved');
  const line = `restore ${folder} --queue halved`;
  expect((await warren(await breakingWay(), `${line} --patience 1`)).code).not.toBe(0);
  const early = await bodiesOf('halved');
  expect((await warren(site, `backup ${folder}`)).errors).toContain("the restore of queue 'halved' had not finished");
  const later = (await succeed(site, `backup list ${folder}`)).at(-1).id;
  const rival = await warren(site, `${line} --backup ${later}`);
  expect(rival).toMatchObject({ code: 1, errors: expect.stringContaining(`--backup ${id}`) });
  const published: string[] = [];
  const way = await wayWith(async (url) => {
    if (isLoad(url)) published.push(await publish(site.amqp, 'halved', ['early']).then(() => 'stored', String));
    return 'pass' as const;
  });
  expect(await succeed(way, line)).toMatchObject({ backup: id });
  expect(new Set(published)).toEqual(new Set([expect.stringContaining('nacked')]));
  expect([...early, ...(await bodiesOf('halved'))]).toEqual(large(0, 700));
  await succeed(site, `backup ${folder}`);
});

test.each([0, 4_000])(
  'of two backups that go into one queue, one is refused, also if it lags by %i ms',
  async (lag) => {
    const folders = [newFolder(), newFolder()];
    for (const folder of folders) await succeed(site, `backup ${folder}`);
    await publish(site.amqp, 'contested', []);
    onTestFinished(async () => void (await askApi(site.http, 'DELETE', 'queues/%2F/contested')));
    let imports = 0;
    // Both commands find the queue empty.
    const way = await wayWith((url) => {
      const isLate = isLoad(url) || (addsMetadata(url) && ++imports === 2);
      return sleep(isLate ? (isLoad(url) ? 1_500 : lag) : 0, 'pass' as const);
    });
    const ended = await Promise.all(folders.map((one) => warren(way, `restore ${one} --queue orders --as contested`)));
    expect(ended.map(({ code }) => code).sort()).toEqual([0, 1]);
    expect(await bodiesOf('contested')).toEqual(numbers(0, 100));
  },
);

test('a full restore is refused beside the unfinished restore of an emptied queue', async () => {
  const [folder, old, fresh] = [newFolder(), await startOwn(), await startOwn()];
  await publish(old.amqp, 'backlog', ['message']);
  await succeed(old, `backup ${folder}`);
  const way = await wayWith((url) => (isLoad(url) ? { status: 400 } : 'pass'), fresh);
  expect((await warren(way, `restore ${folder} --queue backlog`)).code).toBe(1);
  expect((await warren(fresh, `restore ${folder}`)).errors).toContain('is being restored');
});

test.each(['before', 'after'])('a full restore that is marked %s the mark of one queue fills it once', async (when) => {
  const [folder, old, fresh] = [newFolder(), await startOwn(), await startOwn()];
  await publish(old.amqp, 'backlog', numbers(0, 5));
  await succeed(old, `backup ${folder}`);
  // Each command has made its last check when the other one sets its mark.
  const [whole, single] = [newStops(), newStops()];
  let runs = 0;
  let definitions = 0;
  const wholeWay = await wayWith(
    (url) => (url === '/api/restore/run' && ++runs === 3 ? whole.stop() : isLoad(url) ? whole.stop() : 'pass'),
    fresh,
  );
  const singleWay = await wayWith(
    (url) => (addsMetadata(url) && ++definitions === 1 ? single.stop() : isLoad(url) ? single.stop() : 'pass'),
    fresh,
  );
  const lines = [`restore ${folder}`, `restore ${folder} --queue backlog`] as const;
  const ended = [warren(wholeWay, lines[0]), warren(singleWay, lines[1])];
  await Promise.all([whole.stopped(), single.stopped()]);
  const [first, second] = when === 'before' ? [0, 1] : [1, 0];
  const stops = [whole, single];
  stops[first]!.go();
  await stops[first]!.stopped();
  stops[second]!.go();
  await Promise.race([stops[second]!.stopped(), ended[second]]);
  for (const { go } of stops) go();
  expect([(await ended[first]!).code, (await ended[second]!).code]).toEqual([0, 1]);
  expect((await drain(fresh.amqp, 'backlog')).map(String)).toEqual(numbers(0, 5));
  // No mark stays.
  await succeed(fresh, `backup ${newFolder()}`);
});

test('a full restore does not need the cursors of the queues that it has noted as done', async () => {
  const [folder, old, fresh] = [newFolder(), await startOwn(), await startOwn()];
  await publish(old.amqp, 'early', ['first']);
  await askApi(old.http, 'PUT', 'queues/%2F/late', { durable: true, arguments: { 'x-dead-letter-exchange': '' } });
  await succeed(old, 'publish late second');
  await succeed(old, `backup ${folder}`);
  const breaking = await wayWith((url) => (isLoad(url) && url.includes('=late') ? { status: 400 } : 'pass'), fresh);
  expect((await warren(breaking, `restore ${folder}`)).code).toBe(1);
  const { running } = (await askApi(fresh.http, 'GET', 'restore/run')).value;
  for (const queuesDone of [1, 0]) await askApi(fresh.http, 'PUT', 'restore/run', { ...Object(running), queuesDone });
  const forgetful = await wayWith((url) => (url.includes('=early') ? { status: 400 } : 'pass'), fresh);
  await succeed(forgetful, `restore ${folder}`);
  expect([`${await drain(fresh.amqp, 'early')}`, `${await drain(fresh.amqp, 'late')}`]).toEqual(['first', 'second']);
});

test('what is deleted to start over in a full restore comes back with its settings and bindings', async () => {
  const [folder, old, fresh] = [newFolder(), await startOwn(), await startOwn()];
  await askApi(old.http, 'PUT', 'topics/%2F/ledger', { partitions: 2, settings: { 'retention.ms': '-1' } });
  await publish(old.amqp, 'ledger-1', ['record'], 'stream');
  await askApi(old.http, 'PUT', 'topics/%2F/single', { partitions: 1, settings: { 'cleanup.policy': 'compact' } });
  await publish(old.amqp, 'bound', ['record'], 'stream');
  await askApi(old.http, 'POST', 'bindings/%2F/e/amq.fanout/q/bound', {});
  const sqs = new SqsClient(old.http, Object((await askApi(old.http, 'POST', 'users/guest/access-keys')).value));
  onTestFinished(() => sqs.close());
  const { QueueUrl } = await sqs.call('CreateQueue', { QueueName: 'changed' });
  await sqs.call('SetQueueAttributes', { QueueUrl, Attributes: { VisibilityTimeout: '600' } });
  await succeed(old, `backup ${folder}`);
  const breaking = await wayWith((url) => (isLoad(url) ? { status: 400 } : 'pass'), fresh);
  expect((await warren(breaking, `restore ${folder}`)).code).toBe(1);
  for (const path of ['topics/%2F/ledger', 'queues/%2F/single-0', 'queues/%2F/bound', 'queues/%2F/changed'])
    expect((await askApi(fresh.http, 'DELETE', path)).status).toBe(204);
  // As after half of an import.
  await publish(fresh.amqp, 'bound', [], 'stream');
  await succeed(fresh, `restore ${folder}`);
  const shapeOf = async ({ http }: Site) => {
    const text = JSON.stringify((await askApi(http, 'GET', 'definitions/%2F')).value);
    const value = JSON.parse(text, (name, one) => (name === 'uid' ? undefined : one));
    return ['topics', 'exchanges', 'queues', 'bindings', 'parameters'].map((one) => new Set(value[one]));
  };
  expect(await shapeOf(fresh)).toEqual(await shapeOf(old));
  expect(await valuesOf(fresh, 'ledger', 'new', 1)).toEqual(['record']);
});

test('no command starts over after another one has ended the full restore', async () => {
  const [folder, old, fresh] = [newFolder(), await startOwn(), await startOwn()];
  await publish(old.amqp, 'once', ['message']);
  await succeed(old, `backup ${folder}`);
  const line = `restore ${folder}`;
  await warren(await wayWith((url) => (isLoad(url) ? { status: 400 } : 'pass'), fresh), line);
  let runs = 0;
  const lagging = await wayWith(async (url) => {
    if (url === '/api/restore/run' && ++runs === 2) await succeed(fresh, line).then(() => drain(fresh.amqp, 'once'));
    return 'pass' as const;
  }, fresh);
  expect((await warren(lagging, `${line} --force`)).errors).toContain('another command has ended this restore');
  expect((await warren(fresh, line)).errors).toContain('this backup has already been fully restored');
  expect(await drain(fresh.amqp, 'once')).toEqual([]);
  await succeed(fresh, `${line} --force`);
  expect(`${await drain(fresh.amqp, 'once')}`).toBe('message');
});

test('a command that lags behind another one leaves the offsets of an open topic alone', async () => {
  const [folder, admin] = [newFolder(), site.kafka.admin()];
  onTestFinished(() => admin.disconnect());
  const commit = (topic: string, offset: string) =>
    admin.setOffsets({ groupId: 'going', topic, partitions: [{ partition: 0, offset }] });
  await commit('events', '2');
  await succeed(site, `backup ${folder}`);
  const line = `restore ${folder} --topic events --as lagged`;
  let other: Promise<unknown> | undefined;
  const way = await wayWith(async (url) => {
    if (isLoad(url)) await (other ??= succeed(site, line).then(() => commit('lagged', '10')));
    return 'pass' as const;
  });
  await succeed(way, line);
  expect(await admin.fetchOffsets({ groupId: 'going', topics: ['lagged'] })).toMatchObject([
    { partitions: [{ offset: '10' }] },
  ]);
});

test.each(['', '--topic brief'])(
  'a repeated restore %s keeps the longer limit of a topic that is open already',
  async (flag) => {
    const [folder, old, fresh] = [newFolder(), await startOwn(), await startOwn()];
    await askApi(old.http, 'PUT', 'topics/%2F/brief', { partitions: 2, settings: { 'retention.ms': '3000' } });
    await publish(old.amqp, 'orders', ['message']);
    await publish(old.amqp, 'brief-0', ['record'], 'stream');
    await succeed(old, `backup ${folder}`);
    await sleep(3_000);
    const breaking = await wayWith((url) => (isLoad(url) && url.includes('=orders') ? { status: 400 } : 'pass'), fresh);
    const line = `restore ${folder} --max-age forever ${flag}`.trim();
    expect((await warren(breaking, line)).code).toBe(flag === '' ? 1 : 0);
    expect((await askApi(fresh.http, 'DELETE', 'queues/%2F/brief-1')).status).toBe(204);
    await succeed(fresh, line);
    const { topics } = (await askApi(fresh.http, 'GET', 'definitions')).value;
    expect(topics).toMatchObject([{ name: 'brief', settings: { 'retention.ms': '-1' } }]);
    expect(await fresh.kafka.admin().fetchTopicOffsets('brief')).toHaveLength(2);
    expect(await valuesOf(fresh, 'brief', 'new', 1)).toEqual(['record']);
  },
);

test('a full restore refuses a cluster whose only messages are delayed by an exchange', async () => {
  const [folder, own] = [newFolder(), await startOwn()];
  const connection = await openConnection(own.amqp, 10);
  const channel = await connection.createConfirmChannel();
  await channel.assertExchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } });
  channel.publish('later', '', Buffer.from('message'), { headers: { 'x-delay': 600_000 } });
  await channel.waitForConfirms();
  await connection.close();
  await succeed(own, `backup ${folder}`);
  expect((await warren(own, `restore ${folder} --force`)).errors).toContain('a delayed-message exchange has messages');
});

test('late requests of another command change neither a longer limit nor pending entries', async () => {
  const [folder, client] = [newFolder(), await connectRedis(site.redis)];
  onTestFinished(() => client.close());
  await askApi(site.http, 'PUT', 'topics/%2F/aging', { partitions: 2, settings: { 'retention.ms': '2000' } });
  await publish(site.amqp, 'aging-0', ['record'], 'stream');
  for (const line of ['XADD jobs * n 1', 'XGROUP CREATE jobs g 0', 'XREADGROUP GROUP g c STREAMS jobs >'])
    await client.ask(line);
  await succeed(site, `backup ${folder}`);
  await sleep(2_000);
  const line = `restore ${folder} --topic aging --as aged --max-age forever`;
  const lagging = await wayWith(async (url) => {
    if (addsMetadata(url)) await succeed(site, line);
    return 'pass' as const;
  });
  await succeed(lagging, line);
  const { topics } = (await askApi(site.http, 'GET', 'definitions')).value;
  expect(topics).toContainEqual(expect.objectContaining({ name: 'aged', settings: { 'retention.ms': '-1' } }));

  const [id] = `${await client.ask('XRANGE jobs - +')}`.split(',');
  const group = { kind: 'group', group: 'g', last: id!.split('-').map(Number), next: 1 };
  let isLoaded = false;
  const repeating = await wayWith(async (url) => {
    if (isLoaded && url.includes('/steps')) await askApi(site.http, 'POST', url.slice('/api/'.length), group);
    isLoaded ||= isLoad(url);
    return 'pass' as const;
  });
  await succeed(repeating, `restore ${folder} --topic jobs --as jobs-again`);
  expect(`${await client.ask('XPENDING jobs-again g - + 9')}`).toContain(id);
});

test('a restore that stops after its metadata continues with the longer limit', async () => {
  const [folder, old, fresh] = [newFolder(), await startOwn(), await startOwn()];
  await askApi(old.http, 'PUT', 'topics/%2F/brief', { partitions: 2, settings: { 'retention.ms': '3000' } });
  await publish(old.amqp, 'plain', [], 'stream');
  await askApi(old.http, 'PUT', 'topics/%2F/plain', { settings: { 'retention.ms': '3000' } });
  for (const stream of ['brief-0', 'plain']) await publish(old.amqp, stream, ['record'], 'stream');
  await succeed(old, `backup ${folder}`);
  await sleep(3_000);
  for (const topic of ['brief', 'plain']) {
    let isImported = false;
    const breaking = await wayWith((url) => {
      const fate = isImported ? { status: 400 } : 'pass';
      isImported ||= addsMetadata(url);
      return fate;
    }, fresh);
    const line = `restore ${folder} --topic ${topic} --max-age 30d`;
    expect((await warren(breaking, line)).code).toBe(1);
    await succeed(fresh, line);
    const { topics } = (await askApi(fresh.http, 'GET', 'definitions')).value;
    expect(topics).toContainEqual(expect.objectContaining({ name: topic, settings: { 'retention.ms': '2592000000' } }));
    expect(await valuesOf(fresh, topic, topic, 1)).toEqual(['record']);
  }
});

test('a partition that a client has declared again joins its topic, and a limit that passes during the load is raised', async () => {
  const folder = newFolder();
  // The record must still be within its limit when the second restore starts, also on a busy machine.
  await askApi(site.http, 'PUT', 'topics/%2F/slow', { partitions: 2, settings: { 'retention.ms': '20000' } });
  await publish(site.amqp, 'slow-0', ['record'], 'stream');
  const limitPassed = sleep(20_000, 'pass' as const);
  await succeed(site, `backup ${folder}`);
  const line = `restore ${folder} --topic slow --as slower --max-age forever`;
  expect((await warren(await wayWith((url) => (isLoad(url) ? { status: 400 } : 'pass')), line)).code).toBe(1);
  await askApi(site.http, 'DELETE', 'queues/%2F/slower-1');
  const table = { 'x-queue-type': 'stream', 'x-max-age': '20s' };
  await askApi(site.http, 'PUT', 'queues/%2F/slower-1', { durable: true, arguments: table });
  const { code, errors } = await warren(await wayWith((url) => (isLoad(url) ? limitPassed : 'pass')), line);
  expect(code, errors).toBe(0);
  const { topics } = (await askApi(site.http, 'GET', 'definitions')).value;
  expect(topics).toContainEqual(expect.objectContaining({ name: 'slower', settings: { 'retention.ms': '-1' } }));
  expect(await site.kafka.admin().fetchTopicOffsets('slower')).toHaveLength(2);
});

test('--max-age shortens no limit, and a single partition follows that of its topic', async () => {
  const [folder, old, fresh] = [newFolder(), await startOwn(), await startOwn()];
  const declare = (name: string, age?: string) =>
    askApi(old.http, 'PUT', `queues/%2F/${name}`, {
      durable: true,
      arguments: { 'x-queue-type': 'stream', 'x-max-age': age },
    });
  const superStream = { type: 'direct', durable: true, arguments: { 'x-super-stream': true } };
  await askApi(old.http, 'PUT', 'exchanges/%2F/mixed', superStream);
  await Promise.all([declare('mixed-0', '3s'), declare('mixed-1'), declare('mixed', '3s')]);
  for (const n of [0, 1])
    await askApi(old.http, 'POST', `bindings/%2F/e/mixed/q/mixed-${n}`, {
      routing_key: `${n}`,
      arguments: { 'x-stream-partition-order': n },
    });
  await askApi(old.http, 'PUT', 'topics/%2F/parts', { partitions: 2, settings: { 'retention.ms': '3000' } });
  for (const stream of ['mixed-0', 'mixed-1', 'mixed', 'parts-0', 'parts-1'])
    await succeed(old, `publish ${stream} record`);
  await succeed(old, `backup ${folder}`);
  await sleep(3_000);
  const { errors } = await warren(fresh, `restore ${folder} --max-age 1h`);
  expect(errors.match(/topic '\w+' will lose records/g)).toEqual(["topic 'mixed' will lose records"]);
  await askApi(fresh.http, 'DELETE', 'queues/%2F/parts-1');
  expect(await warren(fresh, `restore ${folder} --queue parts-1`)).toMatchObject({
    code: 0,
    errors: expect.not.stringContaining('will lose'),
  });
  const { queues } = (await askApi(fresh.http, 'GET', 'definitions')).value;
  const ages = Object(queues).map(({ name, arguments: table }: { name: string; arguments: Record<string, string> }) => [
    name,
    table['x-max-age'],
  ]);
  expect(Object.fromEntries(ages)).toEqual({ 'mixed-0': '3s', mixed: '3600s', 'parts-0': '3600s', 'parts-1': '3600s' });
  expect(await valuesOf(fresh, 'parts', 'new', 2)).toEqual(['record', 'record']);
});
