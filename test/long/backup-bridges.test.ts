// Shovels and pushes continue where they were, after a restore and after a rescue.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { openConnection } from '../../chaos/client.ts';
import { newFolder, numbers, publish, succeed, warren } from '../e2e/backup-support.ts';
import { type Site, startSite } from '../golden/backup-scene.ts';
import { askApi, drain } from '../interop/migration.ts';
import { type AccessKeyPair, signRequest } from '../support/sign-request.ts';

async function start(environment = () => ({})): Promise<Site> {
  const launchOf = () => ({ flags: [], environment: environment() });
  const site = await startSite({ nodes: 1, settings: { 'bridges.allow': 'loopback' }, launchOf });
  onTestFinished(() => site.cluster.stop('SIGKILL'));
  return site;
}

async function put({ http }: Site, path: string, body?: object): Promise<void> {
  expect((await askApi(http, 'PUT', path, body)).status, path).toBeLessThan(300);
}

const shovel = (site: Site, name: string, value: object, vhost = '%2F') =>
  put(site, `parameters/shovel/${vhost}/${name}`, { value: { 'src-uri': 'amqp://', 'dest-uri': 'amqp://', ...value } });

async function send({ amqp }: Site, exchange: string, key: string, bodies: readonly string[], headers = {}) {
  const connection = await openConnection(amqp, 10);
  const channel = await connection.createConfirmChannel();
  for (const body of bodies) channel.publish(exchange, key, Buffer.from(body), { headers });
  await channel.waitForConfirms();
  await connection.close();
}

async function expectBodies({ amqp }: Site, queue: string, bodies: readonly string[]) {
  const got: string[] = [];
  await expect
    .poll(async () => got.push(...(await drain(amqp, queue)).map(String)))
    .toBeGreaterThanOrEqual(bodies.length);
  expect(got, queue).toEqual(bodies);
}

/** Ends a node, and starts what a rescue leaves of it. `environment`: that of its starts. */
async function rescue({ cluster }: Site, environment: Record<string, string>): Promise<void> {
  await cluster.nodes[0]!.kill();
  environment.WARREN_CLUSTER_RESCUE = 'accept-loss';
  cluster.nodes[0]!.start();
  await cluster.waitHealthy();
}

test('after a restore each shovel gets its own messages, also those that became due meanwhile', async () => {
  const [old, fresh, far] = await Promise.all([start(), start(), start()]);
  for (const queue of ['due', 'a', 'b', 'moved', 'read']) await publish(old.amqp, queue, []);
  await put(old, 'vhosts/other');
  await put(old, 'permissions/other/guest', { configure: '.*', write: '.*', read: '.*' });
  await put(old, 'exchanges/%2F/timer', {
    type: 'x-delayed-message',
    durable: true,
    arguments: { 'x-delayed-type': 'fanout' },
  });
  await shovel(old, 'due', { 'src-exchange': 'timer', 'dest-queue': 'due' });
  const paused = (key: string, to = key) => ({
    'src-exchange': 'amq.direct',
    'src-exchange-key': key,
    'dest-queue': to,
    paused: true,
  });
  await shovel(old, 'same', paused('a'));
  await shovel(old, 'same', paused('b'), 'other');
  await shovel(old, 'moved', paused('before', 'a'));
  await publish(old.amqp, 'idle', []);
  await shovel(old, 'far', { 'src-uri': far.amqp, 'src-queue': 'idle', 'dest-queue': 'idle' });
  await publish(old.amqp, 'stream', ['too early'], 'stream');
  await shovel(old, 'read', { 'src-queue': 'stream', 'dest-queue': 'read', paused: true });
  await publish(old.amqp, 'stream', numbers(0, 3), 'stream');
  const ownQueues = async ({ http }: Site) =>
    (Object((await askApi(http, 'GET', 'bindings')).value) as { source: string; destination: string }[]).filter(
      ({ source, destination }) => source !== '' && destination.startsWith('amq.shovel.'),
    );
  await expect.poll(() => ownQueues(old)).toHaveLength(4);
  const leftover = (await ownQueues(old)).find(({ destination }) => destination.endsWith('.moved'))!.destination;
  for (const key of ['a', 'b', 'before']) await send(old, 'amq.direct', key, [key]);
  await shovel(old, 'moved', { ...paused('after', 'moved'), paused: false });
  await send(old, 'timer', '', numbers(0, 5), { 'x-delay': 10_000 });
  const folder = newFolder();
  expect(await succeed(old, `backup ${folder}`)).toMatchObject({ messages: 8 });
  await sleep(10_000);

  const { code, errors } = await warren(fresh, `restore ${folder}`);
  expect([code, errors]).toEqual([0, expect.stringContaining("shovel 'far' was restored as paused")]);
  expect((await askApi(fresh.http, 'GET', 'shovels/vhost/%2F/far')).value).toMatchObject({ paused: true });
  for (const words of ['same', 'same --vhost other', 'read']) await warren(fresh, `shovels resume ${words}`);
  await expectBodies(fresh, 'due', numbers(0, 5));
  await expectBodies(fresh, 'read', numbers(0, 3));
  for (const key of ['a', 'b']) await expectBodies(fresh, key, [key]);
  await expectBodies(fresh, leftover, ['before']);
});

test('after a rescue a shovel that was behind passes on each record of its stream once, and in order', async () => {
  const environment = {};
  const [old, fresh, far] = await Promise.all([start(() => environment), start(), start()]);
  await publish(old.amqp, 'stream', [], 'stream');
  await put(old, 'queues/%2F/full', {
    durable: true,
    arguments: { 'x-max-length': 10, 'x-overflow': 'reject-publish' },
  });
  await shovel(old, 'behind', { 'src-queue': 'stream', 'dest-queue': 'full' });
  await publish(old.amqp, 'stream', numbers(0, 30), 'stream');
  // The command must read this password.
  await shovel(old, 'far', { 'src-queue': 'full', 'dest-uri': far.amqp, 'dest-queue': 'far', paused: true });
  const places = async () => (await askApi(old.http, 'GET', 'queues/%2F/stream')).value.readers;
  await expect.poll(async () => JSON.stringify(await places())).toMatch(/\b10\b/);
  await rescue(old, environment);
  const folder = newFolder();
  await succeed(old, `backup ${folder}`);
  await succeed(fresh, `restore ${folder}`);
  const got: number[] = [];
  const take = async () => got.push(...(await drain(fresh.amqp, 'full')).map(Number));
  await expect.poll(take).toBeGreaterThanOrEqual(30);
  await publish(fresh.amqp, 'stream', ['30'], 'stream');
  await expect.poll(async () => take().then(() => got.at(-1))).toBe(30);
  expect(got.map(String)).toEqual(numbers(0, 31));
});

test.each(['restore', 'rescue'])('bridges from another broker get what came before the %s, once', async (way) => {
  const environment = {};
  const [old, between, fresh, far] = await Promise.all([start(() => environment), start(), start(), start()]);
  for (const stream of ['stream', 'quiet']) await publish(far.amqp, stream, [], 'stream');
  for (const site of [old, far]) await put(site, 'exchanges/%2F/shared', { type: 'fanout', durable: true });
  const queues = ['of-stream', 'of-detected', 'of-exchange', 'of-link'];
  for (const queue of [...queues, 'of-quiet']) await publish(old.amqp, queue, []);
  await askApi(old.http, 'POST', 'bindings/%2F/e/shared/q/of-link', { routing_key: '' });
  const from = { 'src-uri': far.amqp, 'src-consumer-args': { 'x-stream-offset': 'first' } };
  await shovel(old, 'stream', { ...from, 'src-queue': 'stream', 'dest-queue': 'of-stream' });
  // Without an offset, a shovel detects the stream. The quiet stream gets its first record after the backup.
  await shovel(old, 'detected', { 'src-uri': far.amqp, 'src-queue': 'stream', 'dest-queue': 'of-detected' });
  await shovel(old, 'quiet', { 'src-uri': far.amqp, 'src-queue': 'quiet', 'dest-queue': 'of-quiet' });
  await shovel(old, 'exchange', { 'src-uri': far.amqp, 'src-exchange': 'shared', 'dest-queue': 'of-exchange' });
  await put(old, 'parameters/federation-upstream/%2F/far', { value: { uri: far.amqp } });
  await put(old, 'policies/%2F/far', { pattern: '^shared$', definition: { 'federation-upstream': 'far' } });
  const farQueues = async () => JSON.stringify((await askApi(far.http, 'GET', 'queues?columns=name')).value);
  const isBound = async () => (await askApi(far.http, 'GET', 'exchanges/%2F/shared/bindings/source')).value;
  await expect.poll(isBound).toHaveLength(2);
  await expect.poll(async () => (await askApi(far.http, 'GET', 'consumers')).value).toHaveLength(5);
  const sendBoth = (bodies: string[]) =>
    Promise.all([send(far, 'shared', '', bodies), publish(far.amqp, 'stream', bodies, 'stream')]);
  await sendBoth(numbers(0, 5));
  for (const queue of queues) await expectBodies(old, queue, numbers(0, 5));
  const [before, folders] = [await farQueues(), [newFolder(), newFolder()]];
  if (way === 'rescue') {
    await expect
      .poll(async () => (await askApi(far.http, 'GET', 'overview')).value.queue_totals)
      .toMatchObject({
        messages_unacknowledged: 0,
      });
    await rescue(old, environment);
  }
  await succeed(old, `backup ${folders[0]}`);
  await old.cluster.stop('SIGKILL');
  await succeed(between, `restore ${folders[0]}`);
  await sendBoth(numbers(5, 10));
  await publish(far.amqp, 'quiet', ['first'], 'stream');

  // A cluster passes on what it has taken over, also through a changed definition.
  const { value } = Object((await askApi(between.http, 'GET', 'parameters/federation-upstream/%2F/far')).value);
  expect(Object.keys(value).sort()).toEqual(['paused', 'uri', 'user']);
  await put(between, 'parameters/federation-upstream/%2F/far', { value: { ...value, 'prefetch-count': 7 } });
  await succeed(between, `backup ${folders[1]}`);
  await succeed(fresh, `restore ${folders[1]}`);
  const resumes = ['stream', 'detected', 'quiet', 'exchange'].map((name) => `shovels resume ${name}`);
  for (const words of [...resumes, 'federation resume far'])
    expect(await warren(fresh, words)).toMatchObject({ code: 0 });
  for (const queue of queues) await expectBodies(fresh, queue, numbers(5, 10));
  await expectBodies(fresh, 'of-quiet', ['first']);
  await expect.poll(farQueues).toBe(before);
});

test('after a restore each HTTP subscription of SNS gets the messages that waited for it', async () => {
  const [old, fresh] = await Promise.all([start(), start()]);
  const key = (await askApi(old.http, 'POST', 'users/guest/access-keys')).value as unknown as AccessKeyPair;
  const call = async (fields: Record<string, string>) => {
    const body = `${new URLSearchParams({ Version: '2010-03-31', ...fields })}`;
    const signed = signRequest(key, new URL(old.http).host, body, Date.now(), 'sns');
    const headers = { ...signed, 'content-type': 'application/x-www-form-urlencoded' };
    const answer = await fetch(old.http, { method: 'POST', headers, body });
    expect(answer.status).toBe(200);
    return answer.text();
  };
  let [isUp, confirmed] = [false, 0];
  const got: string[] = [];
  const server = createServer(async (request, response) => {
    const { Token, TopicArn, Message } = JSON.parse(await text(request));
    if (Token !== undefined) await call({ Action: 'ConfirmSubscription', Token, TopicArn }).then(() => confirmed++);
    else if (isUp) got.push(`${request.url} ${Message}`);
    response.writeHead(isUp || Token !== undefined ? 200 : 503).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  const TopicArn = /<TopicArn>(.*?)</.exec(await call({ Action: 'CreateTopic', Name: 'news' }))![1]!;
  for (const [at, path] of ['one', 'two'].entries()) {
    const Endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}/${path}`;
    await call({ Action: 'Subscribe', TopicArn, Protocol: 'http', Endpoint });
    await expect.poll(() => confirmed).toBe(at + 1);
    await call({ Action: 'Publish', TopicArn, Message: `after ${path}` });
  }
  const folder = newFolder();
  await succeed(old, `backup ${folder}`);
  await old.cluster.stop('SIGKILL');
  isUp = true;
  await succeed(fresh, `restore ${folder}`);
  await expect.poll(() => got.toSorted()).toEqual(['/one after one', '/one after two', '/two after two']);
});
