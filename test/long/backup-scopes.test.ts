// Backups and restores of one virtual host, topic or queue, and the hold that protects a queue until its restore has ended.

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { callApi, openChannel, openRedis, openSqs, readBackup, startCluster } from '../e2e/backup-clients.ts';
import { newFolder, numbers, succeed, warren } from '../e2e/backup-support.ts';
import type { Site } from '../golden/backup-scene.ts';
import { askApi, drain } from '../interop/migration.ts';
import { startHttpProxy } from '../support/http-proxy.ts';

const day = 86_400_000;
const scopes = ['--vhost shop', '--topic events', '--queue orders', '--queue orders --vhost shop'];

const bodiesOf = async ({ amqp }: Site, vhost: string, queue: string) =>
  (await drain(`${new URL(`/${encodeURIComponent(vhost)}`, amqp)}`, queue)).map(String);
const statusOf = async ({ http }: Site, path: string) => (await askApi(http, 'GET', path)).status;
const failure = (text: string) => ({ code: 1, errors: expect.stringContaining(text) });

/** Two virtual hosts have objects of the same names. The messages in each `orders` name their virtual host. */
async function startTenants(): Promise<Site> {
  const site = await startCluster(1, { shards: '3' });
  await callApi(site, 'PUT', 'vhosts/shop', { description: 'the shop' });
  await callApi(site, 'PUT', 'users/clerk', { password: 'a long password', tags: '' });
  await callApi(site, 'PUT', 'permissions/shop/clerk', { configure: '', write: '.*', read: '.*' });
  for (const vhost of ['/', 'shop']) {
    const { channel, publish, close } = await openChannel(site, vhost);
    await callApi(site, 'PUT', `topics/${encodeURIComponent(vhost)}/events`, { partitions: 2 });
    for (const key of ['0', '1']) await publish('events', key, `event in ${vhost}`);
    for (const queue of ['orders', 'other']) {
      await channel.assertQueue(queue);
      await publish('', queue, `${queue} in ${vhost}`);
    }
    await channel.assertExchange('timer', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } });
    await channel.bindQueue('orders', 'timer', '');
    await publish('timer', '', 'tomorrow', { headers: { 'x-delay': day } });
    await close();
  }
  return site;
}

/** Runs a restore that loses its connection after `loads` requests with messages. The last of them is executed, but its response is lost. */
async function interruptAfter(site: Site, line: string, loads: number) {
  let seen = 0;
  const proxy = await startHttpProxy(site.http, (url) => {
    if (seen >= loads) return 'refuse';
    return url.startsWith('/api/restore/data') && ++seen === loads ? 'lose-answer' : 'pass';
  });
  expect((await warren(proxy, `${line} --patience 1`)).code).not.toBe(0);
  expect(seen).toBe(loads);
}

/** Runs a restore that loses its connection when all messages are loaded, just before it would release the queues. */
async function interruptBeforeRelease(site: Site, line: string) {
  let hasLoaded = false;
  const proxy = await startHttpProxy(site.http, (url) => {
    hasLoaded ||= url.startsWith('/api/restore/data');
    return hasLoaded && url.startsWith('/api/restore/metadata') ? 'refuse' : 'pass';
  });
  expect((await warren(proxy, `${line} --patience 1`)).code).not.toBe(0);
  expect(hasLoaded).toBe(true);
}

// ---- Scoped backups ----

test('a scoped backup contains only its scope', async () => {
  const [site, folder] = [await startTenants(), newFolder()];
  const contentsOf = async (scope: string) => {
    const { id } = await succeed(site, `backup ${folder} ${scope}`);
    expect(await succeed(site, `backup verify ${folder} --backup ${id}`)).toMatchObject({ damage: [], missing: [] });
    const { metadata, queues, streams, delayed } = await readBackup(folder, id);
    const vhosts = metadata.map((row) => (row.kind === 'vhost' ? row.name : 'vhost' in row ? row.vhost : row.kind));
    return {
      vhosts: [...new Set(vhosts)],
      declared: metadata.flatMap((row) => (row.kind === 'queue' || row.kind === 'exchange' ? row.name : [])).sort(),
      filled: [...queues, ...streams].map(({ vhost, name }) => `${vhost} ${name}`).sort(),
      delayed: delayed.map(({ vhost }) => vhost),
    };
  };
  expect(await contentsOf('--vhost shop')).toEqual({
    vhosts: ['shop'],
    declared: ['events', 'events-0', 'events-1', 'orders', 'other', 'timer'],
    filled: ['shop events-0', 'shop events-1', 'shop orders', 'shop other'],
    delayed: ['shop'],
  });
  expect(await contentsOf('--topic events')).toEqual({
    vhosts: ['/'],
    declared: ['events', 'events-0', 'events-1'],
    filled: ['/ events-0', '/ events-1'],
    delayed: [],
  });
  for (const vhost of ['/', 'shop']) {
    const expected = { vhosts: [vhost], declared: ['orders'], filled: [`${vhost} orders`], delayed: [] };
    expect(await contentsOf(`--queue orders --vhost ${vhost}`)).toEqual(expected);
  }
  // The latest backup has the queue of the other virtual host, so the restore must choose an earlier one.
  await succeed(site, `restore ${folder} --queue orders --as copy`);
  expect(await bodiesOf(site, '/', 'copy')).toEqual(['orders in /']);

  const unknown = {
    '--vhost shopp': "vhost 'shopp'",
    '--topic event': "topic 'event'",
    '--queue order': "queue 'order'",
    '--topic orders': "topic 'orders'",
    '--queue orders --vhost missing': "'missing'",
  };
  for (const [scope, name] of Object.entries(unknown))
    expect(await warren(site, `backup ${folder} ${scope}`), scope).toMatchObject(failure(name));
  expect(await succeed(site, `backup list ${folder}`)).toHaveLength(4);
});

test('scoped backups are pruned per scope, and do not reset the time of the last backup', async () => {
  const [site, folder] = [await startTenants(), newFolder()];
  const lastBackupTime = async () =>
    /^warren_backup_last_timestamp_seconds (.+)$/m.exec(await (await fetch(`${site.http}/metrics`)).text())?.[1];
  const full = await succeed(site, `backup ${folder}`);
  const seconds = `${Date.parse(full.began) / 1000}`;
  await expect.poll(lastBackupTime).toBe(seconds);
  const [earlier, later]: [string[], string[]] = [[], []];
  for (const ids of [earlier, later])
    for (const scope of scopes) ids.push((await succeed(site, `backup ${folder} ${scope}`)).id);
  expect(await lastBackupTime()).toBe(seconds);
  // The metric follows this parameter, possibly with a delay.
  expect((await callApi(site, 'GET', 'global-parameters/last_backup')).value.id).toBe(full.id);

  const { removed, kept } = await succeed(site, `backup prune ${folder} --keep 1`);
  expect(removed.toSorted()).toEqual(earlier.toSorted());
  expect(kept.toSorted()).toEqual([full.id, ...later].sort());
  for (const id of kept)
    expect(await succeed(site, `backup verify ${folder} --backup ${id}`)).toMatchObject({ damage: [], missing: [] });
});

test('a full restore never defaults to a scoped backup', async () => {
  const [site, folder, scopedOnly] = [await startTenants(), newFolder(), newFolder()];
  await succeed(site, `backup ${folder}`);
  await (await openChannel(site)).publish('', 'orders', 'after the full backup');
  for (const scope of [...scopes, '--vhost /'])
    for (const target of [folder, scopedOnly]) await succeed(site, `backup ${target} ${scope}`);
  const restored = await startCluster(1, { shards: '3' });
  expect(await warren(restored, `restore ${scopedOnly}`)).toMatchObject(failure('no backup of the entire cluster'));
  expect(await callApi(restored, 'GET', 'queues')).toEqual([]);
  await succeed(restored, `restore ${folder}`);
  for (const vhost of ['/', 'shop']) expect(await bodiesOf(restored, vhost, 'orders')).toEqual([`orders in ${vhost}`]);
  expect(await statusOf(restored, 'users/clerk')).toBe(200);
});

// ---- The restore of a virtual host ----

test.each([
  ['a full backup', '', 0],
  ['a backup of it, after an interruption', ' --vhost shop', 3],
])('a deleted virtual host is restored from %s', async (_, scope, loadsBeforeInterruption) => {
  const [site, folder] = [await startTenants(), newFolder()];
  const { channel, publish, close } = await openChannel(site, 'shop');
  const backlog = numbers(0, 1_000).map((n) => n.padEnd(10_000));
  for (const queue of ['backlog', 'archive', 'reminders']) await channel.assertQueue(queue);
  await Promise.all(backlog.map((body) => publish('', 'backlog', body)));
  const uri = 'amqp:///shop';
  const shovel = { 'src-uri': uri, 'src-queue': 'events-0', 'dest-uri': uri, 'dest-queue': 'archive' };
  const value = { ...shovel, 'src-consumer-args': { 'x-stream-offset': 'first' } };
  await callApi(site, 'PUT', 'parameters/shovel/shop/archiver', { value });
  await expect.poll(async () => (await channel.checkQueue('archive')).messageCount).toBe(1);
  await callApi(site, 'PUT', 'policies/shop/bounded', { pattern: '^orders$', definition: { 'max-length': 100 } });
  await callApi(site, 'PUT', 'vhost-limits/shop/max-queues', { value: 2 });
  await channel.assertExchange('soon', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } });
  await channel.bindQueue('reminders', 'soon', '');
  await publish('soon', '', 'by the exchange', { headers: { 'x-delay': 3_000 } });
  await publish('', 'reminders', 'by the queue', { headers: { 'x-delay': 3_000 } });
  await close();
  const definitions = await callApi(site, 'GET', 'definitions/shop');
  await succeed(site, `backup ${folder}${scope}`);
  const line = `restore ${folder} --vhost shop`;
  expect(await warren(site, line)).toMatchObject({
    code: 1,
    errors: expect.stringMatching(/has (messages|already been written to)/),
  });
  await callApi(site, 'DELETE', 'vhosts/shop');
  await callApi(site, 'DELETE', 'users/clerk');
  await callApi(site, 'DELETE', 'queues/%2F/other');

  if (loadsBeforeInterruption > 0) await interruptAfter(site, line, loadsBeforeInterruption);
  await succeed(site, line);
  const sorted = (all: Record<string, unknown>) =>
    Object.entries(all).map(([key, items]) => [
      key,
      [items]
        .flat()
        .map((item) => JSON.stringify(item))
        .sort(),
    ]);
  expect(sorted(await callApi(site, 'GET', 'definitions/shop'))).toEqual(sorted(definitions));
  expect(await callApi(site, 'GET', 'vhosts/shop')).toMatchObject({ description: 'the shop' });
  expect(await callApi(site, 'GET', 'vhost-limits/shop')).toMatchObject([{ value: { 'max-queues': 2 } }]);
  expect(await bodiesOf(site, 'shop', 'backlog')).toEqual(backlog);
  expect(await bodiesOf(site, 'shop', 'orders')).toEqual(['orders in shop']);
  // The shovel continues after the record that it had copied.
  const again = await openChannel(site, 'shop');
  await again.publish('events', '0', 'after the restore');
  const archived: string[] = [];
  await again.channel.consume('archive', (message) => archived.push(`${message!.content}`), { noAck: true });
  await expect.poll(() => archived.at(-1)).toBe('after the restore');
  expect(archived).toEqual(['event in shop', 'after the restore']);
  // Each virtual host keeps one message for tomorrow.
  await expect.poll(async () => (await callApi(site, 'GET', 'overview')).queue_totals.messages_delayed).toBe(2);
  await expect.poll(async () => (await again.channel.checkQueue('reminders')).messageCount).toBe(2);
  expect((await bodiesOf(site, 'shop', 'reminders')).sort()).toEqual(['by the exchange', 'by the queue']);
  // Nothing outside the virtual host came back, or came twice.
  expect([await statusOf(site, 'users/clerk'), await statusOf(site, 'queues/%2F/other')]).toEqual([404, 404]);
  expect(await bodiesOf(site, '/', 'orders')).toEqual(['orders in /']);
});

// ---- Holds ----

/** Backs up queues whose limits would act at once: a consumer has three unacknowledged messages of each, which a restore makes ready. */
async function backUpQueuesWithLimits(folder: string, extraArguments = {}) {
  const site = await startCluster(1, { shards: '3' });
  const { channel, publish } = await openChannel(site);
  const queues = {
    orders: {},
    expiring: { arguments: { 'x-message-ttl': 1_000 } },
    short: { arguments: { 'x-max-length': 1 } },
    unused: { arguments: { 'x-expires': 1_000 } },
    temporary: { autoDelete: true, arguments: {} },
  };
  for (const [name, options] of Object.entries(queues)) {
    await channel.assertQueue(name, { ...options, arguments: { ...Object(options).arguments, ...extraArguments } });
    const received: unknown[] = [];
    await channel.consume(name, (message) => received.push(message));
    for (const body of numbers(0, 3)) {
      await publish('', name, body);
      await expect.poll(() => received, { interval: 5 }).toHaveLength(Number(body) + 1);
    }
  }
  await (await openRedis(site)).ask('RPUSH list 0 1 2');
  await succeed(site, `backup ${folder}`);
  await site.cluster.stop('SIGKILL');
}

async function consumeAndDisconnect(site: Site, queue: string) {
  const { channel, close } = await openChannel(site);
  await channel.consume(queue, () => {});
  await close();
}

/** Returns null if the queue does not exist. */
async function countOf(site: Site, queue: string): Promise<unknown> {
  return (await askApi(site.http, 'GET', `queues/%2F/${queue}`)).value.messages ?? null;
}

test.each([
  ['a full restore', '', {}],
  ['the restore of a virtual host', ' --vhost /', {}],
  ['a full restore of queues with their own argument x-restoring', '', { 'x-restoring': 'by a client' }],
])('%s rejects publishers and suspends limits until it has ended', async (_, scope, extraArguments) => {
  const folder = newFolder();
  await backUpQueuesWithLimits(folder, extraArguments);
  const site = await startCluster(1, { shards: '3' });
  const line = `restore ${folder}${scope}`;
  const [{ publish }, redis, sqs] = [await openChannel(site), await openRedis(site), openSqs(site)];
  const publishAll = async () => {
    const outcomes = [];
    const QueueUrl = `${site.http}/000000000000/orders`;
    for (const send of [
      () => publish('', 'orders', 'AMQP'),
      () => sqs.call('SendMessage', { QueueUrl, MessageBody: 'SQS' }),
      () => redis.ask('RPUSH list Redis'),
    ])
      outcomes.push(
        await send().then(
          () => 'accepted',
          ({ message }: Error) => message,
        ),
      );
    return outcomes;
  };
  const counts = async () => {
    const queues = ['expiring', 'short', 'unused', 'temporary'];
    return Object.fromEntries(await Promise.all(queues.map(async (queue) => [queue, await countOf(site, queue)])));
  };

  await interruptBeforeRelease(site, line);
  expect(await publishAll()).toEqual(
    ['nacked', 'status 503', "list 'list'"].map((text) => expect.stringContaining(text)),
  );
  await consumeAndDisconnect(site, 'temporary');
  // Longer than the TTL and the expiry time.
  await sleep(2_000);
  expect(await counts()).toEqual({ expiring: 3, short: 3, unused: 3, temporary: 3 });

  await succeed(site, line);
  expect(await publishAll()).toEqual(['accepted', 'accepted', 'accepted']);
  expect(await bodiesOf(site, '/', 'orders')).toEqual([...numbers(0, 3), 'AMQP', 'SQS']);
  expect(await redis.ask('LRANGE list 0 -1')).toEqual([...numbers(0, 3), 'Redis']);
  await publish('', 'short', 'newest');
  await consumeAndDisconnect(site, 'temporary');
  await expect.poll(counts).toEqual({ expiring: 0, short: 1, unused: null, temporary: null });
});

test('a held auto-delete queue outlasts the cancellation of its last consumer', async () => {
  const folder = newFolder();
  await backUpQueuesWithLimits(folder);
  const site = await startCluster(1, { shards: '3' });
  const consumeAndCancel = async () => {
    const { channel, close } = await openChannel(site);
    await channel.cancel((await channel.consume('temporary', () => {})).consumerTag);
    await close();
  };
  await interruptBeforeRelease(site, `restore ${folder}`);
  await consumeAndCancel();
  expect(await countOf(site, 'temporary')).toBe(3);
  await succeed(site, `restore ${folder}`);
  await consumeAndCancel();
  await expect.poll(() => countOf(site, 'temporary')).toBeNull();
});
