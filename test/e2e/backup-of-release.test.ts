// A backup that release 0.3 has taken of odd definitions, which that release could not restore itself.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { openConnection } from '../../chaos/client.ts';
import { SqsClient } from '../bench/sqs-client.ts';
import { type Site, startSite } from '../golden/backup-scene.ts';
import { askApi, drain } from '../interop/migration.ts';
import { newFolder, publish, succeed, valuesOf } from './backup-support.ts';
import { buildReleased, isReleaseMissing, releases } from './released.ts';

const all = { configure: '.*', write: '.*', read: '.*' };

async function start(script?: string): Promise<Site> {
  const environment = { WARREN_CLUSTER_SECRET: 'a-secret-for-both-clusters' };
  const site = await startSite({
    nodes: 1,
    launchOf: () => ({ flags: [], environment, ...(script && { program: { node: process.execPath, script } }) }),
  });
  onTestFinished(() => site.cluster.stop('SIGKILL'));
  return site;
}

async function ask({ http }: Site, method: string, path: string, body?: object) {
  const { status, value } = await askApi(http, method, path, body);
  expect(status, `${path}: ${JSON.stringify(value)}`).toBeLessThan(300);
  return Object(value);
}

async function fill(site: Site): Promise<void> {
  const put = (path: string, body?: object) => ask(site, 'PUT', path, body);
  for (const vhost of ['gone', 'tenant']) await put(`vhosts/${vhost}`);
  await ask(site, 'DELETE', 'vhosts/gone');
  await put('users/tenant', { password: 'secret', tags: '' });
  await put('permissions/tenant/tenant', all);
  const connection = await openConnection(`${site.amqp}?frameMax=131072`, 10);
  const channel = await connection.createChannel();
  await channel.assertQueue('text', { deadLetterExchange: 'amq.direct', deadLetterRoutingKey: 'undefined' });
  await channel.assertQueue('large', { arguments: { note: '\u0001'.repeat(30_000) } });
  await channel.bindQueue('large', 'amq.headers', '', { present: null });
  await connection.close();
  await succeed(site, 'publish text message');
  await put('vhosts/%2F', { default_queue_type: 'quorum' });
  await put('policies/%2F/short', { pattern: '^text$', definition: { 'max-length': 9 } });
  await put('operator-policies/%2F/cap', { pattern: '^large$', definition: { 'max-length': 5 } });
  await put('vhost-limits/%2F/max-connections', { value: 100 });
  await site.kafka.admin().createTopics({ topics: [{ topic: 'kafka', numPartitions: 3 }] });
  await ask(site, 'DELETE', 'queues/%2F/kafka-1');
  const keyed = { vhost: '/', name: 'keyed', 'binding-keys': ['a', 'b'], settings: { 'retention.ms': '86400000' } };
  await ask(site, 'POST', 'definitions', { topics: [keyed] });
  await publish(site.amqp, 'plain', ['record'], 'stream');
  await put('topics/%2F/plain', { settings: { 'retention.bytes': '1000000' } });
  await put('exchanges/%2F/bound', { type: 'direct', durable: true, arguments: { 'x-super-stream': true } });
  await publish(site.amqp, 'bound-x', [], 'stream');
  await ask(site, 'POST', 'bindings/%2F/e/bound/q/bound-x', { arguments: { 'x-stream-partition-order': 0 } });
  const shovel = { 'src-uri': 'amqp://', 'dest-uri': 'amqp://', 'src-exchange': 'amq.fanout', 'dest-queue': 'moved' };
  await put('parameters/shovel/%2F/mover', { value: { ...shovel, paused: true } });
  await expect.poll(() => ask(site, 'GET', 'exchanges/%2F/amq.fanout/bindings/source')).toHaveLength(1);
  await ask(site, 'POST', 'exchanges/%2F/amq.fanout/publish', { routing_key: '', payload: 'waiting', properties: {} });
}

/** Without the fields that differ between releases and clusters. */
async function definitionsOf(site: Site) {
  const { rabbitmq_version: _, product_version: __, ...sections } = await ask(site, 'GET', 'definitions?secrets=true');
  sections.users = sections.users.filter(({ name }: { name: string }) => name !== 'guest');
  return Object.entries(sections).map(([name, items]) => [name, Array.isArray(items) ? new Set(items) : items]);
}

test.skipIf(isReleaseMissing(releases['0.3']))(
  'a backup of release 0.3 is restored with all its definitions and accounts',
  async () => {
    const [released, folder] = [buildReleased(newFolder(), releases['0.3']), newFolder()];
    const [old, fresh] = [await start(released), await start()];
    await fill(old);
    const key = await ask(old, 'POST', 'users/tenant/access-keys');
    const [before, after] = [old, fresh].map(({ http }) => new SqsClient(http, key)) as [SqsClient, SqsClient];
    onTestFinished(() => void [before.close(), after.close()]);
    const { QueueUrl } = await before.call('CreateQueue', { QueueName: 'jobs' });
    await promisify(execFile)(process.execPath, [released, 'backup', folder, '--http', old.http]);

    await succeed(fresh, `backup verify ${folder}`);
    await succeed(fresh, `restore ${folder}`);
    expect(await definitionsOf(fresh)).toEqual(await definitionsOf(old));
    const found = await after.call('GetQueueUrl', { QueueName: 'jobs' });
    expect([found.QueueUrl, QueueUrl].map((url) => new URL(`${url}`).pathname)).toEqual(
      Array(2).fill('/000000000003/jobs'),
    );
    expect(await valuesOf(fresh, 'plain', 'new', 1)).toEqual(['record']);
    expect(`${await drain(fresh.amqp, 'text')}`).toBe('message');
    await succeed(fresh, 'shovels resume mover');
    await expect.poll(async () => `${await drain(fresh.amqp, 'moved').catch(() => '')}`).toBe('waiting');
  },
  180_000,
);
