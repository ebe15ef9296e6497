// The commands for backups against one node: increments, damage, keys, proxies, S3.

import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Partitioners } from 'kafkajs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Site, startSite } from '../golden/backup-scene.ts';
import { askApi, drain } from '../interop/migration.ts';
import { type FateOf, startHttpProxy } from '../support/http-proxy.ts';
import { isLong } from '../support/rounds.ts';
import { startS3Proxy } from '../support/s3-proxy.ts';
import { isS3Missing, startS3 } from '../support/s3-server.ts';
import { newFolder, numbers, publish, succeed, valuesOf, warren } from './backup-support.ts';

let site: Site;
const large = (from: number, end: number) => numbers(from, end).map((n) => n.padEnd(10_000));
const bodiesOf = async (queue: string) => (await drain(site.amqp, queue)).map(String);
const statusOf = async (queue: string) => (await askApi(site.http, 'GET', `queues/%2F/${queue}`)).status;
const objectsIn = (folder: string) => readdirSync(join(folder, 'objects')).map((name) => join(folder, 'objects', name));

beforeAll(async () => {
  site = await startSite({ nodes: 1, settings: { 'streams.compaction.milliseconds': '1000' } });
  await publish(site.amqp, 'events', large(0, 1_000), 'stream');
  await publish(site.amqp, 'orders', numbers(0, 100));
});
afterAll(() => site.cluster.stop('SIGKILL'));

test('a later backup copies only new records, and is whole after the earlier one is pruned', async () => {
  const folder = newFolder();
  await publish(site.amqp, 'growing', large(0, 100), 'stream');
  const first = await succeed(site, `backup ${folder}`);
  await publish(site.amqp, 'growing', large(100, 110), 'stream');
  const second = await succeed(site, `backup ${folder}`);
  expect(second.new_bytes).toBeLessThan(first.new_bytes / 10);
  expect(await succeed(site, `backup prune ${folder} --keep 1`)).toMatchObject({
    removed: [first.id],
    kept: [second.id],
  });
  expect(await succeed(site, `backup verify ${folder}`)).toMatchObject({ id: second.id, damage: [] });
  await succeed(site, `restore ${folder} --topic growing --as grown`);
  expect(await valuesOf(site, 'grown', 'new', 110)).toEqual(large(0, 110));
  const full = await succeed(site, `backup ${folder} --full`);
  await succeed(site, `backup prune ${folder} --keep 1`);
  expect(objectsIn(folder).filter((path) => !path.includes(full.id))).toEqual([]);
  await askApi(site.http, 'DELETE', 'queues/%2F/grown');
});

test.runIf(isLong)('what compaction has removed between two backups does not return', async () => {
  const folder = newFolder();
  await askApi(site.http, 'PUT', 'topics/%2F/accounts', { settings: { 'cleanup.policy': 'compact' } });
  const producer = site.kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  const send = (key: string, value: string) => producer.send({ topic: 'accounts', messages: [{ key, value }] });
  await send('kept', 'kept');
  await send('changed', 'old');
  await succeed(site, `backup ${folder}`);
  await send('changed', 'new');
  // Only closed ranges are compacted.
  for (let mebibytes = 0; mebibytes < 70; mebibytes++) await send('filler', ' '.repeat(1024 * 1024));
  await producer.disconnect();
  const firstTwo = async (topic: string) => (await warren(site, `get ${topic} --offset first --count 2`)).out;
  await expect.poll(() => firstTwo('accounts')).toBe('kept\nnew\n');
  await succeed(site, `backup ${folder}`);
  await succeed(site, `restore ${folder} --topic accounts --as copy`);
  expect(await firstTwo('copy')).toBe('kept\nnew\n');
  expect(await succeed(site, 'get copy --offset 1 --count 1')).toMatchObject({ offset: 2, payload: 'new' });
  for (const topic of ['accounts', 'copy']) await askApi(site.http, 'DELETE', `topics/%2F/${topic}`);
});

test.each([
  [
    'does not match its checksum',
    (path: string) =>
      writeFileSync(path, readFileSync(path).fill(0, 5_000_000, 5_000_001).fill(1, 5_000_001, 5_000_002)),
  ],
  ['is truncated', (path: string) => writeFileSync(path, readFileSync(path).subarray(0, 5_000_000))],
  ['is missing', (path: string) => rmSync(path)],
])('an object that %s is named before anything changes', async (problem, damage) => {
  const folder = newFolder();
  await succeed(site, `backup ${folder}`);
  const [shared] = objectsIn(folder);
  await succeed(site, `backup ${folder}`);
  damage(shared!);
  const verified = await warren(site, `backup verify ${folder}`);
  expect([verified.code, verified.out]).toEqual([1, expect.stringMatching(`stream 'events': objects/.* ${problem}`)]);
  const restored = await warren(site, `restore ${folder} --topic events --as damaged`);
  expect([restored.code, restored.errors]).toEqual([1, expect.stringMatching(`nothing was changed.* ${problem}`)]);
  expect(await statusOf('damaged')).toBe(404);
});

test('an encrypted backup shows no message, and needs its key', async () => {
  const [folder, keys] = [newFolder(), newFolder()];
  for (const [at, name] of ['right', 'wrong'].entries()) writeFileSync(join(keys, name), `${`${at}a`.repeat(32)}\n`);
  await succeed(site, `backup ${folder} --key-file ${keys}/right`);
  for (const path of objectsIn(folder)) expect(readFileSync(path).includes(' '.repeat(20))).toBe(false);
  const restore = `restore ${folder} --queue orders --as secret`;
  expect((await warren(site, restore)).errors).toContain('is encrypted: specify its key file with --key-file');
  expect((await warren(site, `${restore} --key-file ${keys}/wrong`)).errors).toContain('with a different key');
  await succeed(site, `${restore} --key-file ${keys}/right`);
  expect(await bodiesOf('secret')).toEqual(numbers(0, 100));
});

test('a cluster that encrypts its disks is backed up plainly only on request', async () => {
  const environment = { WARREN_ENCRYPTION_KEY: '5c'.repeat(32) };
  const encrypted = await startSite({ nodes: 1, launchOf: () => ({ flags: [], environment }) });
  onTestFinished(() => encrypted.cluster.stop('SIGKILL'));
  const folder = newFolder();
  expect((await warren(encrypted, `backup ${folder}`)).errors).toContain('this cluster uses encryption at rest');
  expect(await succeed(encrypted, `backup ${folder} --plain`)).toMatchObject({ encrypted: false });
});

const wayWith = (fateOf: FateOf, to = site) => startHttpProxy(to.http, fateOf);

test.each([
  ['/records', { status: 404 }],
  ['/records', { status: 204 }],
  ['/records', 'cut'],
  ['/pages', { status: 200 }],
  ['/pages', 'cut'],
  ['/cuts', { status: 200 }],
  ['/cuts', 'cut'],
  ['/metadata', { status: 200 }],
] as const)('if a proxy answers %s with %j, there is no backup', async (route, fate) => {
  const folder = newFolder();
  const way = await wayWith((url) => (url.includes(route) ? fate : 'pass'));
  expect((await warren(way, `backup ${folder} --patience 1`)).code).not.toBe(0);
  expect(await succeed(site, `backup list ${folder}`)).toEqual([]);
});

test('a backup repeats its first request after a 503', async () => {
  let requests = 0;
  await succeed(await wayWith(() => (requests++ === 0 ? { status: 503 } : 'pass')), `backup ${newFolder()}`);
});

test.skipIf(isS3Missing())(
  'a backup goes to a server for S3 that fails and stalls, and comes back',
  async () => {
    const server = await startS3();
    onTestFinished(() => server.stop());
    await server.createBucket('backups');
    const proxy = await startS3Proxy(server.endpoint);
    onTestFinished(() => proxy.stop());
    const run = (line: string) =>
      succeed(site, `${line} --s3-endpoint ${proxy.endpoint} --patience 5`, server.environment);
    const faults = {
      PUT: ['stall-upload', undefined, 'lose-answer'],
      GET: [{ status: 503, code: 'SlowDown' }, undefined, undefined, 'cut-body'],
    } as const;
    const seen = { PUT: 0, GET: 0 };
    proxy.faultOf = ({ method }) => faults[method as 'PUT']?.[seen[method as 'PUT']++];
    await run('backup s3://backups/warren');
    await run('restore s3://backups/warren --topic events --as remote');
    expect([seen.PUT > faults.PUT.length, seen.GET > faults.GET.length]).toEqual([true, true]);
    expect(await valuesOf(site, 'remote', 'new', 1_000)).toEqual(large(0, 1_000));
  },
  120_000,
);
