// The manual's rescue: what is left of a cluster gives its messages, streams and offsets to a new one.

import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { connectAsync } from 'mqtt';
import rhea from 'rhea';
import { expect, onTestFinished, test } from 'vitest';
import { openConnection } from '../../chaos/client.ts';
import type { LocalClusterOptions } from '../../chaos/local-cluster.ts';
import { argumentsInForce, newFolder, numbers, publish, succeed, valuesOf, warren } from '../e2e/backup-support.ts';
import { type Site, startSite } from '../golden/backup-scene.ts';
import { askApi, drain, startMigrate } from '../interop/migration.ts';
import { runLine } from '../support/command-line.ts';
import { startHttpProxy } from '../support/http-proxy.ts';
import { type AccessKeyPair, signRequest } from '../support/sign-request.ts';

/** For a further variant of a case that CI runs. */

type Node = Site['cluster']['nodes'][number];

async function start(options: LocalClusterOptions) {
  let environment = {};
  const site = await startSite({ ...options, launchOf: () => ({ flags: [], environment }) });
  onTestFinished(() => site.cluster.stop('SIGKILL'));
  const rescue = async (...nodes: Node[]) => {
    environment = { WARREN_CLUSTER_RESCUE: 'accept-loss' };
    for (const node of nodes) node.start();
    await site.cluster.waitHealthy(nodes);
  };
  return { ...site, nodes: site.cluster.nodes as Node[], rescue };
}

/** Each of three nodes has the only copy of one group of streams. Just after a start the first groups can all go to one node, and move later. */
async function startUnreplicated(settings = {}) {
  const site = await start({ settings: { ...settings, replication: '1' } });
  await publish(site.amqp, 'first', [], 'stream');
  await askApi(site.http, 'DELETE', 'queues/%2F/first');
  const holders = async () => {
    const { placements } = await succeed(site, 'cluster');
    const last: { voters: number[]; target: number[] | null }[] = placements.slice(-3);
    return last.map(({ voters, target }) => (target === null ? `${voters}` : 'moving')).sort();
  };
  await expect.poll(holders, { timeout: 60_000 }).toEqual(['1', '2', '3']);
  return site;
}

test('a backup has the queues, topics and offsets of a node that was not the first of its cluster', async () => {
  const [old, fresh] = await Promise.all([start({}), start({ nodes: 1 })]);
  const [first, survivor, third] = old.nodes as [Node, Node, Node];
  const [admin, producer] = [
    old.kafka.admin(),
    old.kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner }),
  ];
  await Promise.all([admin.connect(), producer.connect()]);
  await admin.createTopics({ topics: [{ topic: 'ledger' }] });
  await producer.send({ topic: 'ledger', messages: numbers(0, 100).map((value) => ({ value })) });
  await admin.setOffsets({ groupId: 'books', topic: 'ledger', partitions: [{ partition: 0, offset: '40' }] });
  await Promise.all([admin.disconnect(), producer.disconnect()]);
  // Without the third node, each confirm needs the survivor's disk.
  await third.kill();
  await publish(survivor.url, 'orders', numbers(0, 50));
  await publish(survivor.url, 'events', numbers(0, 5), 'stream');
  await Promise.all([first.kill(), survivor.kill()]);

  await old.rescue(survivor);
  const folder = newFolder();
  await succeed(survivor, `backup ${folder}`);
  await succeed(fresh, `restore ${folder}`);
  expect((await drain(fresh.amqp, 'orders')).map(String)).toEqual(numbers(0, 50));
  expect(await valuesOf(fresh, 'ledger', 'books', 60)).toEqual(numbers(40, 100));
  expect(await valuesOf(fresh, 'events', 'new', 5)).toEqual(numbers(0, 5));
});

test('a rescued node keeps records that have grown too old meanwhile', async () => {
  const old = await start({
    nodes: 1,
    settings: { 'streams.close.milliseconds': '1000', 'streams.close.bytes.min': '1KiB' },
  });
  const fresh = await start({ nodes: 1 });
  await askApi(old.http, 'PUT', 'topics/%2F/brief', { settings: { 'retention.ms': '10000' } });
  const bodies = numbers(0, 300).map((n) => n.padEnd(1000));
  await publish(old.amqp, 'brief-0', bodies, 'stream');
  await old.nodes[0]!.kill();
  await sleep(10_000);
  await old.rescue(old.nodes[0]!);
  await sleep(2_000);
  const folder = newFolder();
  expect(await runLine(`backup ${folder} --http ${old.http}`, {})).toMatchObject({ code: 0 });
  expect(await runLine(`restore ${folder} --max-age forever --http ${fresh.http}`, {})).toMatchObject({ code: 0 });
  expect(await valuesOf(fresh, 'brief', 'new', 300)).toEqual(bodies);
});

test('a rescued node keeps queues and MQTT sessions that expire, and a backup has their last expiry', async () => {
  const old = await start({ nodes: 1, settings: { 'mqtt.session.expiry.seconds': '600' } });
  const fresh = await start({ nodes: 1 });
  const properties = { sessionExpiryInterval: 5 };
  const session = await connectAsync(old.mqtt, { clientId: 'd', clean: false, protocolVersion: 5, properties });
  await session.endAsync();
  const queues = ['brief', 'mqtt-subscription-dqos1'];
  await askApi(old.http, 'PUT', 'queues/%2F/brief', { durable: true, arguments: { 'x-expires': 5_000 } });
  for (const queue of queues) await succeed(old, `publish ${queue} kept`);
  await old.nodes[0]!.kill();
  await sleep(5_000);
  await old.rescue(old.nodes[0]!);
  await sleep(1_000);
  // A replay of the log comes to the same state.
  await old.nodes[0]!.kill();
  await old.rescue(old.nodes[0]!);
  const folder = newFolder();
  await succeed(old, `backup ${folder}`);
  await succeed(fresh, `restore ${folder}`);
  for (const queue of queues) {
    expect([await argumentsInForce(fresh, queue), `${await drain(fresh.amqp, queue)}`]).toMatchObject([
      { 'x-expires': 5_000 },
      'kept',
    ]);
  }
});

test('of several nodes that are left, each queue and stream comes once, from the latest copy', async () => {
  const [old, fresh] = await Promise.all([start({}), start({ nodes: 1 })]);
  const [stale, latest, lost] = old.nodes as [Node, Node, Node];
  const fill = async (bodies: string[]) => {
    await publish(latest.url, 'orders', bodies);
    await publish(latest.url, 'events', bodies, 'stream');
  };
  await fill(numbers(0, 10));
  await stale.kill();
  await fill(numbers(10, 20));
  await publish(latest.url, 'younger', ['one']);
  await Promise.all([latest.kill(), lost.kill()]);
  // Each start as a rescued node makes the terms of its logs higher.
  for (let starts = 0; starts < 3; starts++) {
    await old.rescue(stale);
    await stale.kill();
  }
  await old.rescue(stale, latest);
  const folder = newFolder();
  expect(await runLine(`backup ${folder} --http ${stale.http} --survivors ${latest.http}`, {})).toMatchObject({
    code: 0,
  });
  expect(await runLine(`restore ${folder} --http ${fresh.http}`, {})).toMatchObject({ code: 0 });
  expect((await drain(fresh.amqp, 'orders')).map(String)).toEqual(numbers(0, 20));
  expect((await drain(fresh.amqp, 'younger')).map(String)).toEqual(['one']);
  expect(await valuesOf(fresh, 'events', 'new', 20)).toEqual(numbers(0, 20));
});

test('a backup names the queues and streams of which a rescued node has no copy', async () => {
  const [old, fresh] = await Promise.all([startUnreplicated(), start({ nodes: 1 })]);
  const names = numbers(0, 6).map((n) => `q${n}`);
  for (const [at, name] of names.entries()) await publish(old.nodes[at % 3]!.url, name, [name]);
  for (const name of names) await publish(old.amqp, `${name}-log`, [name], 'stream');
  await askApi(old.http, 'PUT', 'exchanges/%2F/later', {
    type: 'x-delayed-message',
    durable: true,
    arguments: { 'x-delayed-type': 'fanout' },
  });
  await Promise.all(old.nodes.map((node) => node.kill()));
  await old.rescue(old.nodes[0]!);
  const folder = newFolder();
  const { code, errors } = await runLine(`backup ${folder} --http ${old.http}`, {});
  expect(code).toBe(1);
  expect(await runLine(`restore ${folder} --http ${fresh.http}`, {})).toMatchObject({ code: 0 });
  const lost = names.filter((name) => errors.includes(`no node has a replica of queue '${name}'`));
  expect(lost.length).toBeGreaterThan(0);
  expect(lost.length).toBeLessThan(names.length);
  for (const name of names) {
    expect((await drain(fresh.amqp, name)).map(String)).toEqual(lost.includes(name) ? [] : [name]);
    const records = await fresh.kafka.admin().fetchTopicOffsets(`${name}-log`);
    expect(records[0]!.high).toBe(errors.includes(`no node has a replica of stream '${name}-log'`) ? '0' : '1');
  }
});

test('a rescued node keeps dead letters in their shard, and a backup has them', async () => {
  const [old, fresh] = await Promise.all([start({ nodes: 1 }), start({ nodes: 1 })]);
  await publish(old.amqp, 'work', []);
  const retrying = { 'x-message-ttl': 3_000, 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'work' };
  await askApi(old.http, 'PUT', 'queues/%2F/retry', { durable: true, arguments: retrying });
  await succeed(old, 'publish retry letter');
  await old.nodes[0]!.kill();
  await old.rescue(old.nodes[0]!);
  const count = async (queue: string) => (await askApi(old.http, 'GET', `queues/%2F/${queue}`)).value.messages_ready;
  await expect.poll(() => count('retry')).toBe(0);
  const folder = newFolder();
  await succeed(old, `backup ${folder}`);
  await succeed(fresh, `restore ${folder}`);
  expect([await count('work'), `${await drain(fresh.amqp, 'work')}`]).toEqual([0, 'letter']);
});

test('a rescued node rejects the clients of every protocol, so its messages stay as they are', async () => {
  const [old, fresh] = await Promise.all([start({ nodes: 1 }), start({ nodes: 1 })]);
  await publish(old.amqp, 'orders', ['kept']);
  const key = (await askApi(old.http, 'POST', 'users/guest/access-keys')).value as unknown as AccessKeyPair;
  await old.nodes[0]!.kill();
  await old.rescue(old.nodes[0]!);
  const reason = 'runs with cluster.rescue';

  await expect(openConnection(old.amqp, 10)).rejects.toThrow();
  const amqp10 = rhea.create_container().connect({
    host: '127.0.0.1',
    port: Number(new URL(old.amqp).port),
    username: 'guest',
    password: 'guest',
    reconnect: false,
  });
  amqp10.on('disconnected', () => {});
  const [{ error }] = await once(amqp10, 'connection_error');
  expect(error.description).toContain(reason);
  await expect(connectAsync(old.mqtt, { protocolVersion: 5, reconnectPeriod: 0 })).rejects.toThrow(
    'Server unavailable',
  );
  const brokers = [`127.0.0.1:${old.kafkaPort}`];
  const admin = new Kafka({ brokers, logLevel: logLevel.NOTHING, retry: { retries: 0 } }).admin();
  await expect(admin.connect().then(() => admin.listTopics())).rejects.toThrow();
  await admin.disconnect();
  for (const [port, request] of [
    [old.stompPort, 'CONNECT\naccept-version:1.2\nlogin:guest\npasscode:guest\n\n\0'],
    [Number(new URL(old.redis).port), 'AUTH guest guest\r\n'],
  ] as const) {
    const socket = connect(port, '127.0.0.1');
    socket.write(request);
    expect(`${await once(socket, 'data')}`).toContain(reason);
    socket.destroy();
  }

  for (const [method, path, body] of [
    ['POST', 'exchanges/%2F/amq.default/publish', { routing_key: 'orders', payload: 'late', properties: {} }],
    ['POST', 'queues/%2F/orders/messages', {}],
    ['POST', 'queues/%2F/orders/get', { count: 1, ackmode: 'ack_requeue_false', encoding: 'auto' }],
    ['POST', 'queues/%2F/orders/receive', {}],
    ['DELETE', 'queues/%2F/orders/contents', undefined],
    ['DELETE', 'queues/%2F/orders', undefined],
  ] as const) {
    const { status, value } = await askApi(old.http, method, path, body);
    expect([status, JSON.stringify(value)], path).toEqual([503, expect.stringContaining(reason)]);
  }
  for (const Action of ['SendMessage', 'ReceiveMessage']) {
    const fields = { Action, QueueUrl: `${old.http}/000000000000/orders`, MessageBody: 'late', Version: '2012-11-05' };
    const body = `${new URLSearchParams(fields)}`;
    const signed = signRequest(key, new URL(old.http).host, body, Date.now(), 'sqs');
    const headers = { ...signed, 'content-type': 'application/x-www-form-urlencoded' };
    expect(await (await fetch(old.http, { method: 'POST', headers, body })).text(), Action).toContain(reason);
  }

  const folder = newFolder();
  await succeed(old, `backup ${folder}`);
  await succeed(fresh, `restore ${folder}`);
  expect(`${await drain(fresh.amqp, 'orders')}`).toBe('kept');
});

test('a backup names what it takes from an older copy because the latest one is damaged', async () => {
  const old = await start({});
  const [latest, stale, lost] = old.nodes as [Node, Node, Node];
  await publish(latest.url, 'events', ['early'], 'stream');
  const isEverywhere = async () => (await askApi(stale.http, 'GET', 'queues/%2F/events')).value.messages;
  await expect.poll(isEverywhere).toBe(1);
  await stale.kill();
  for (const body of ['damaged record', 'later', 'last']) await publish(latest.url, 'events', [body], 'stream');
  await Promise.all([latest.kill(), lost.kill()]);
  const log = join(latest.folder, 'store/streams/log');
  for (const path of readdirSync(log).map((name) => join(log, name)))
    writeFileSync(path, readFileSync(path, 'latin1').replace('damaged record', 'DAMAGED record'), 'latin1');
  await old.rescue(stale);
  latest.start();
  await expect.poll(async () => (await askApi(latest.http, 'PUT', 'backups/x')).status).toBe(200);
  expect(await warren(latest, `backup ${newFolder()} --survivors ${stale.http} --patience 5`)).toMatchObject({
    code: 1,
    errors: expect.stringContaining("stream 'events' may be missing its latest changes"),
  });
});

test("a backup names the shovels whose offsets in another broker's stream are lost", async () => {
  const settings = { 'bridges.allow': 'loopback' };
  const [old, fresh] = await Promise.all([startUnreplicated(settings), start({ nodes: 1, settings })]);
  const far = { 'src-uri': fresh.amqp, 'src-queue': 'log', 'src-consumer-args': { 'x-stream-offset': 'next' } };
  const value = { ...far, 'dest-uri': 'amqp://', 'dest-exchange': 'amq.direct', paused: true };
  for (const n of numbers(0, 12)) await askApi(old.http, 'PUT', `parameters/shovel/%2F/s${n}`, { value });
  await Promise.all(old.nodes.map((node) => node.kill()));
  await old.rescue(old.nodes[0]!);
  const lost = expect.stringContaining("no node has the offset of shovel 's");
  expect(await warren(old, `backup ${newFolder()}`)).toMatchObject({ code: 1, errors: lost });
});

test('migrate rejects a rescued node before it changes anything, and names the commands that work', async () => {
  const [old, fresh] = await Promise.all([start({ nodes: 1 }), start({ nodes: 1 })]);
  await publish(old.amqp, 'orders', ['once']);
  await old.nodes[0]!.kill();
  await old.rescue(old.nodes[0]!);
  const definitions = async () => (await askApi(fresh.http, 'GET', 'definitions')).value;
  const before = await definitions();
  const { code, errors } = await startMigrate(old.http, fresh.http, ['--once']).ended;
  expect([code, await definitions()]).toEqual([1, before]);
  const commands = /'warren (backup DIR [^']+)', then 'warren (restore DIR [^']+)'/.exec(errors);
  expect(commands, errors).not.toBeNull();
  const folder = newFolder();
  for (const command of commands!.slice(1))
    expect(await runLine(command.replace('DIR', folder), {})).toMatchObject({ code: 0 });
  expect(`${await drain(fresh.amqp, 'orders')}`).toBe('once');
});

test.each([
  [' --queue orders', 'nothing'],
  ['', 'restore/data'],
  ['', 'global-parameters'],
])('a repeated restore%s of a rescued node adds no duplicates after %s has failed', async (flags, rejected) => {
  const [old, fresh] = await Promise.all([start({ nodes: 1 }), start({ nodes: 1 })]);
  await publish(old.amqp, 'orders', ['once']);
  await old.nodes[0]!.kill();
  await old.rescue(old.nodes[0]!);
  const folder = newFolder();
  await succeed(old, `backup ${folder}`);
  const way = await startHttpProxy(fresh.http, (url) => (url.includes(rejected) ? { status: 400 } : 'pass'));
  expect((await warren(way, `restore ${folder}${flags}`)).code === 0).toBe(rejected === 'nothing');
  await succeed(fresh, `restore ${folder}${flags}`);
  expect(`${await drain(fresh.amqp, 'orders')}`).toBe('once');
});

test('a backup keeps the dead letters for lost streams, and names open transactions', async () => {
  const [old, fresh] = await Promise.all([startUnreplicated(), start({ nodes: 1 })]);
  const names = numbers(0, 6);
  const keeping = {
    'x-dead-letter-exchange': 'amq.fanout',
    'x-dead-letter-strategy': 'at-least-once',
    'x-overflow': 'reject-publish',
  };
  for (const n of names) await publish(old.nodes[Number(n) % 3]!.url, `log${n}`, [], 'stream');
  const producer = old.kafka.producer({ transactionalId: 'open', createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  const transaction = await producer.transaction();
  // Enough partitions for one in each group.
  await askApi(old.http, 'PUT', 'topics/%2F/ledger', { partitions: 24 });
  const messages = numbers(0, 24).map((n) => ({ partition: Number(n), value: 'open' }));
  await transaction.send({ topic: 'ledger', messages });
  await producer.disconnect();
  for (const n of names) {
    const table = {
      ...keeping,
      'x-queue-type': 'quorum',
      'x-message-ttl': 5_000,
    };
    await askApi(old.http, 'POST', `bindings/%2F/e/amq.fanout/q/log${n}`, {});
    await askApi(old.http, 'PUT', `queues/%2F/wait${n}`, { durable: true, arguments: table });
  }
  for (const n of names) await succeed(old, `publish wait${n} letter`);
  await Promise.all(old.nodes.map((node) => node.kill()));
  await old.rescue(old.nodes[0]!);
  const hasReady = async () =>
    Object((await askApi(old.http, 'GET', 'queues')).value).some(
      ({ name, messages_ready: ready }: { name: string; messages_ready?: number }) =>
        name.startsWith('wait') && ready !== 0 && ready !== undefined,
    );
  await expect.poll(hasReady, { timeout: 10_000 }).toBe(true);
  await expect.poll(hasReady, { timeout: 40_000 }).toBe(false);
  const folder = newFolder();
  const { errors } = await warren(old, `backup ${folder}`);
  expect(errors).toMatch(/open transactions in stream 'ledger-\d+' are not in the backup/);
  const kept = names.filter((n) => !errors.includes(`a replica of queue 'wait${n}'`));
  expect(kept).not.toEqual([]);
  expect(errors).toContain("no node has a replica of stream 'log");
  await succeed(fresh, `restore ${folder}`);
  for (const n of names)
    expect(await valuesOf(fresh, `log${n}`, `new${n}`, kept.length)).toEqual(kept.map(() => 'letter'));
});

test('exchanges that are not durable come along, and with them their delayed messages', async () => {
  const [old, restored, fresh] = await Promise.all([start({ nodes: 1 }), start({ nodes: 1 }), start({ nodes: 1 })]);
  await publish(old.amqp, 'due', []);
  const later = { type: 'x-delayed-message', durable: false, arguments: { 'x-delayed-type': 'fanout' } };
  await askApi(old.http, 'PUT', 'exchanges/%2F/later', later);
  await askApi(old.http, 'PUT', 'exchanges/%2F/hub', { type: 'fanout', durable: false });
  await askApi(old.http, 'POST', 'bindings/%2F/e/later/e/hub', {});
  await askApi(old.http, 'POST', 'bindings/%2F/e/hub/q/due', {});
  for (const delay of [8_000, 600_000]) {
    const message = { routing_key: '', payload: `${delay}`, properties: { headers: { 'x-delay': delay } } };
    await askApi(old.http, 'POST', 'exchanges/%2F/later/publish', message);
  }
  const folder = newFolder();
  await succeed(old, `backup ${folder}`);
  await succeed(restored, `restore ${folder}`);
  await expect.poll(async () => `${await drain(restored.amqp, 'due')}`).toBe('8000');
  const migrated = await start({ nodes: 1 });
  const named = { code: 1, out: expect.stringMatching(/not migrated: delayed messages in exchange 'later' /) };
  expect(await startMigrate(old.http, migrated.http, ['--once', '--timeout', '2'], 1).ended).toMatchObject(named);
  await old.nodes[0]!.kill();
  await old.rescue(old.nodes[0]!);
  await succeed(old, `backup ${folder}`);
  await succeed(fresh, `restore ${folder}`);
  const delayed = async () => Object((await askApi(fresh.http, 'GET', 'overview')).value.queue_totals).messages_delayed;
  await expect.poll(delayed).toBe(1);
  expect((await askApi(fresh.http, 'GET', 'exchanges/%2F/hub')).value).toMatchObject({ durable: false });
});

test('a backup names the dead letters that a node has routed by outdated bindings', async () => {
  const [old, fresh] = await Promise.all([startUnreplicated(), start({ nodes: 1 })]);
  const [stale, latest, lost] = old.nodes as [Node, Node, Node];
  const bind = async (queue: string) => {
    await askApi(latest.http, 'PUT', `queues/%2F/${queue}`, { durable: true });
    await askApi(latest.http, 'POST', `bindings/%2F/e/amq.fanout/q/${queue}`, {});
  };
  await bind('first');
  const retrying = { 'x-message-ttl': 4_000, 'x-dead-letter-exchange': 'amq.fanout' };
  await askApi(stale.http, 'PUT', 'queues/%2F/retry', { durable: true, arguments: retrying });
  await succeed(stale, 'publish retry letter');
  await stale.kill();
  await askApi(latest.http, 'DELETE', 'bindings/%2F/e/amq.fanout/q/first/~');
  await Promise.all([latest.kill(), lost.kill()]);
  await old.rescue(stale, latest);
  await expect.poll(async () => (await askApi(stale.http, 'GET', 'queues/%2F/retry')).value.messages_ready).toBe(0);
  const { code, errors } = await warren(latest, `backup ${newFolder()} --survivors ${stale.http}`);
  expect([code, errors]).toEqual([1, expect.stringMatching(/routed them with outdated bindings.*: 1\b/)]);
  const folder = newFolder();
  expect((await warren(stale, `backup ${folder}`)).errors).not.toContain('outdated bindings');
  await succeed(fresh, `restore ${folder} --queue first --as found`);
  expect(`${await drain(fresh.amqp, 'found')}`).toBe('letter');
});

test('a backup is not whole if it takes an older copy because the latest one is not given', async () => {
  const old = await start({});
  const [stale, latest, lost] = old.nodes as [Node, Node, Node];
  await publish(stale.url, 'events', ['early'], 'stream');
  await expect.poll(async () => (await askApi(stale.http, 'GET', 'queues/%2F/events')).value.messages).toBe(1);
  await stale.kill();
  await publish(latest.url, 'events', ['late'], 'stream');
  await Promise.all([latest.kill(), lost.kill()]);
  await old.rescue(stale, latest);
  const way = await startHttpProxy(latest.http, (url) => (url.includes('/cuts') ? { status: 400 } : 'pass'));
  expect(await warren(stale, `backup ${newFolder()} --survivors ${way.http}`)).toMatchObject({
    code: 1,
    errors: expect.stringMatching(
      /stream 'events' may be missing its latest changes, because .* did not provide its replica/,
    ),
  });
});

test('a redrive stands still on a rescued node', async () => {
  const [old, fresh] = await Promise.all([start({ nodes: 1 }), start({ nodes: 1 })]);
  await publish(old.amqp, 'failed', numbers(0, 200));
  await publish(old.amqp, 'work', []);
  await succeed(old, 'redrive start failed --to work --per-second 10');
  await old.nodes[0]!.kill();
  await old.rescue(old.nodes[0]!);
  const waiting = async () => (await askApi(old.http, 'GET', 'queues/%2F/failed')).value.messages_ready;
  await expect.poll(waiting).toBeGreaterThan(100);
  const before = await waiting();
  await sleep(2_000);
  const folder = newFolder();
  await succeed(old, `backup ${folder}`);
  await succeed(fresh, `restore ${folder}`);
  const [moved, left] = [await drain(fresh.amqp, 'work'), await drain(fresh.amqp, 'failed')];
  expect([left.length, [...moved, ...left].map(String)]).toEqual([before, numbers(0, 200)]);
});

test('a backup names what an earlier backup has beyond the survivor', async () => {
  const old = await start({});
  const [stale, latest, lost] = old.nodes as [Node, Node, Node];
  await publish(stale.url, 'events', ['early'], 'stream');
  await expect.poll(async () => (await askApi(stale.http, 'GET', 'queues/%2F/events')).value.messages).toBe(1);
  await stale.kill();
  await publish(latest.url, 'events', ['late'], 'stream');
  await publish(latest.url, 'young', ['late'], 'stream');
  await publish(latest.url, 'orders', ['late']);
  const folder = newFolder();
  const { id } = await succeed(latest, `backup ${folder}`);
  await Promise.all([latest.kill(), lost.kill()]);
  await old.rescue(stale);
  for (const line of [`backup ${folder}`, `backup ${folder} --full`]) {
    const { code, errors } = await warren(stale, line);
    expect(code).toBe(1);
    expect(errors).toContain(`'events' from offset 1 onward, but the earlier backup ${id} has records up to offset 1`);
    for (const what of ["stream 'young'", "queue 'orders'"])
      expect(errors).toContain(`do not have ${what}, but the earlier backup ${id} does`);
  }
});

test('a backup does not name what was deleted before a queue that the survivor knows', async () => {
  const [old, folder] = [await start({ nodes: 1 }), newFolder()];
  await publish(old.amqp, 'gone', ['early'], 'stream');
  await publish(old.amqp, 'kept', ['early']);
  await succeed(old, `backup ${folder}`);
  await askApi(old.http, 'DELETE', 'queues/%2F/gone');
  await old.nodes[0]!.kill();
  await old.rescue(old.nodes[0]!);
  expect((await warren(old, `backup ${folder}`)).code).toBe(0);
});

test('a backup names the queues that are younger than the only copy of their shard', async () => {
  const old = await start({ nodes: 5 });
  const [stale, latest] = old.nodes as [Node, Node];
  await stale.kill();
  const names = numbers(0, 20).map((n) => `q${n}`);
  for (const [at, name] of names.entries()) await publish(old.nodes[1 + (at % 4)]!.url, name, [name]);
  await Promise.all(old.nodes.slice(1).map((node) => node.kill()));
  await old.rescue(stale, latest);
  const [folder, fresh] = [newFolder(), await start({ nodes: 1 })];
  const { errors } = await warren(latest, `backup ${folder} --survivors ${stale.http}`);
  expect(errors).toContain('did not have the queue yet');
  await succeed(fresh, `restore ${folder}`);
  for (const name of names)
    expect(`${await drain(fresh.amqp, name)}`).toBe(errors.includes(`queue '${name}'`) ? '' : name);
});
