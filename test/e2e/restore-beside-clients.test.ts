// Restores during other activity in a cluster: publishers, delayed messages, shovels, changed users, and a second command.

import { truncateSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connectAsync } from 'mqtt';
import { expect, onTestFinished, test } from 'vitest';
import type { Site } from '../golden/backup-scene.ts';
import { askApi, drain } from '../interop/migration.ts';
import { startHttpProxy } from '../support/http-proxy.ts';
import { callSns } from '../support/sns-client.ts';
import { callApi, openChannel, openSqs, sns, startCluster } from './backup-clients.ts';
import { newFolder, numbers, publish, succeed, valuesOf, warren } from './backup-support.ts';

const all = { configure: '.*', write: '.*', read: '.*' };
const isLoad = (url: string) => url.startsWith('/api/restore/data');
const bodiesOf = async ({ amqp }: Site, queue: string) => (await drain(amqp, queue)).map(String);

/** Returns the address of a proxy that runs `act` once, before the first request that `matches`. */
function before(site: Site, matches: (url: string) => boolean, act: () => Promise<unknown>) {
  let acting: Promise<unknown> | undefined;
  return startHttpProxy(site.http, async (url) => {
    if (matches(url)) await (acting ??= act());
    return 'pass' as const;
  });
}

test('a stream gets the delayed messages that are due when they are restored', async () => {
  const [old, fresh, folder] = [await startCluster(1), await startCluster(1), newFolder()];
  const { channel, publish: send } = await openChannel(old);
  await publish(old.amqp, 'log', [], 'stream');
  await channel.assertExchange('timer', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } });
  await channel.bindQueue('log', 'timer', '');
  await send('timer', '', 'due', { headers: { 'x-delay': 5_000 } });
  expect(await succeed(old, `backup ${folder}`)).toMatchObject({ messages: 1 });
  // The restore continues only when the message has left the exchange.
  let hasLoaded = false;
  const isAfterLoad = (url: string) => {
    const isAfter = hasLoaded;
    hasLoaded ||= isLoad(url);
    return isAfter;
  };
  const late = await before(fresh, isAfterLoad, () => valuesOf(fresh, 'log', 'early', 1));
  await succeed(late, `restore ${folder}`);
  expect(await valuesOf(fresh, 'log', 'new', 1)).toEqual(['due']);
});

test('retained messages and SNS publishes are rejected while their queue is restored, and a finding names it', async () => {
  const [old, fresh, folder] = [await startCluster(1), await startCluster(1), newFolder()];
  const retain = async ({ mqtt }: Site, value: string) => {
    const client = await connectAsync(mqtt, { protocolVersion: 5, reconnectPeriod: 0 });
    onTestFinished(() => client.endAsync(true));
    const closed = new Promise((_, reject) => client.once('close', () => reject(new Error('closed'))));
    await Promise.race([client.publishAsync('lamp', value, { qos: 1, retain: true }), closed]);
  };
  await retain(old, 'old');
  await openSqs(old).call('CreateQueue', { QueueName: 'jobs' });
  const [TopicArn] = (await sns(old, 'CreateTopic', { Name: 'news' })).all('TopicArn');
  await sns(old, 'Subscribe', { TopicArn, Protocol: 'sqs', Endpoint: 'arn:aws:sqs:us-east-1:000000000000:jobs' });
  await sns(old, 'Publish', { TopicArn, Message: 'first' });
  await succeed(old, `backup ${folder}`);
  const seen: unknown[] = [];
  const proxy = await before(fresh, isLoad, async () => {
    seen.push(
      await retain(fresh, 'new').then(
        () => 'stored',
        () => 'rejected',
      ),
    );
    seen.push(`${(await callSns(fresh.http, 'Publish', { TopicArn, Message: 'early' })).all('Message')}`);
    const findings = async () => JSON.stringify(await callApi(fresh, 'GET', 'findings'));
    await expect.poll(findings).toContain("'jobs' in vhost '/'");
  });
  await succeed(proxy, `restore ${folder}`);
  expect(seen).toEqual(['rejected', expect.stringContaining("queue 'jobs' in vhost '/' is being restored")]);
  await retain(fresh, 'new');
  expect(await bodiesOf(fresh, 'jobs')).toEqual([expect.stringContaining('first')]);
});

test('a shovel waits until its stream is restored', async () => {
  const [site, folder] = [await startCluster(1), newFolder()];
  await publish(site.amqp, 'log', ['first'], 'stream');
  await succeed(site, `backup ${folder}`);
  await callApi(site, 'DELETE', 'queues/%2F/log');
  await publish(site.amqp, 'source', ['second']);
  const value = {
    'src-uri': 'amqp://',
    'dest-uri': 'amqp://',
    'src-queue': 'source',
    'dest-queue': 'log',
    'dest-predeclared': true,
  };
  const proxy = await before(site, isLoad, async () => {
    await callApi(site, 'PUT', 'parameters/shovel/%2F/feeder', { value });
    await expect.poll(async () => JSON.stringify(await callApi(site, 'GET', 'shovels'))).toContain('is being restored');
  });
  await succeed(proxy, `restore ${folder} --topic log`);
  expect(await valuesOf(site, 'log', 'new', 2)).toEqual(['first', 'second']);
});

test('dead letters wait until their queue and stream are restored, and do not delay other queues', async () => {
  const [site, folder] = [await startCluster(1), newFolder()];
  const { channel, publish: send } = await openChannel(site);
  await channel.assertQueue('source', { messageTtl: 0, deadLetterExchange: 'amq.fanout' });
  await channel.assertQueue('other');
  await channel.bindQueue('other', 'amq.fanout', '');
  await publish(site.amqp, 'log', ['first'], 'stream');
  await publish(site.amqp, 'dead', ['first']);
  await succeed(site, `backup ${folder}`);
  const letters = numbers(0, 1_500);
  const restore = async (flag: string, name: string, type?: 'stream') => {
    await channel.deleteQueue(name);
    await publish(site.amqp, name, [], type);
    await channel.bindQueue(name, 'amq.fanout', '');
    const proxy = await before(site, isLoad, async () => {
      await Promise.all(letters.map((body) => send('', 'source', body)));
      await expect.poll(() => channel.checkQueue('other')).toMatchObject({ messageCount: letters.length });
    });
    await succeed(proxy, `restore ${folder} ${flag} ${name}`);
    await channel.unbindQueue(name, 'amq.fanout', '');
    expect(await bodiesOf(site, 'other')).toEqual(letters);
  };
  await restore('--topic', 'log', 'stream');
  expect(await valuesOf(site, 'log', 'new', letters.length + 1)).toEqual(['first', ...letters]);
  await restore('--queue', 'dead');
  await expect.poll(() => channel.checkQueue('dead')).toMatchObject({ messageCount: letters.length + 1 });
  expect(await bodiesOf(site, 'dead')).toEqual(['first', ...letters]);
});

test('an idempotent producer that continued after the backup can write to the restored topic', async () => {
  const [site, folder] = [await startCluster(1), newFolder()];
  await succeed(site, 'topics create orders --partitions 1');
  const producer = site.kafka.producer({ idempotent: true });
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  const send = (value: string) => producer.send({ topic: 'orders', messages: [{ value }] });
  await send('saved');
  await succeed(site, `backup ${folder}`);
  await send('lost');
  await callApi(site, 'DELETE', 'topics/%2F/orders');
  await succeed(site, `restore ${folder} --topic orders`);
  for (const value of numbers(0, 2)) await send(value);
  expect(await valuesOf(site, 'orders', 'new', 3)).toEqual(['saved', '0', '1']);
});

test('the restore of a virtual host grants nothing that was revoked, and nothing to a later user of the same name', async () => {
  const [site, folder] = [await startCluster(1), newFolder()];
  const addUser = (name: string) => callApi(site, 'PUT', `users/${name}`, { password: 'a long password', tags: '' });
  await callApi(site, 'PUT', 'vhosts/shop');
  for (const name of ['clerk', 'replaced']) {
    await addUser(name);
    await callApi(site, 'PUT', `permissions/shop/${name}`, all);
  }
  const value = {
    'src-uri': 'amqp:///shop',
    'dest-uri': 'amqp:///shop',
    'src-queue': 'a',
    'dest-queue': 'b',
    user: 'replaced',
  };
  await callApi(site, 'PUT', 'parameters/shovel/shop/mover', { value });
  await succeed(site, `backup ${folder}`);
  await callApi(site, 'DELETE', 'permissions/shop/clerk');
  await callApi(site, 'DELETE', 'users/replaced');
  await addUser('replaced');
  const statusOf = async (user: string) => (await askApi(site.http, 'GET', `permissions/shop/${user}`)).status;
  const restore = async () => [
    (await warren(site, `restore ${folder} --vhost shop`)).code,
    await statusOf('clerk'),
    await statusOf('replaced'),
  ];
  expect(await restore()).toEqual([0, 404, 404]);
  await callApi(site, 'DELETE', 'vhosts/shop');
  expect(await restore()).toEqual([0, 200, 404]);
  expect(await callApi(site, 'GET', 'shovels/vhost/shop/mover')).toMatchObject({ paused: true });
});

test('a second command leaves no queue held after the first one has ended the restore', async () => {
  const [old, fresh, folder] = [await startCluster(1), await startCluster(1), newFolder()];
  const { QueueUrl } = await openSqs(old).call('CreateQueue', {
    QueueName: 'jobs.fifo',
    Attributes: { FifoQueue: 'true' },
  });
  const send = (site: Site, id: string) =>
    openSqs(site).call('SendMessage', { QueueUrl, MessageBody: id, MessageGroupId: 'g', MessageDeduplicationId: id });
  await send(old, 'consumed');
  await drain(old.amqp, 'jobs.fifo');
  await succeed(old, `backup ${folder}`);
  const slow = await before(
    fresh,
    (url) => url.includes('/steps'),
    () => succeed(fresh, `restore ${folder}`),
  );
  expect((await warren(slow, `restore ${folder}`)).errors).toContain('another command has ended this restore');
  for (const id of ['consumed', 'new']) await send(fresh, id);
  expect(await bodiesOf(fresh, 'jobs.fifo')).toEqual(['new']);
});

test('a deleted queue comes from the latest backup that has it, and its copy has no redrive policy', async () => {
  const [site, folder] = [await startCluster(1), newFolder()];
  const sqs = openSqs(site);
  const RedrivePolicy = JSON.stringify({
    deadLetterTargetArn: 'arn:aws:sqs:us-east-1:000000000000:dead',
    maxReceiveCount: 1,
  });
  await sqs.call('CreateQueue', { QueueName: 'dead' });
  const { QueueUrl } = await sqs.call('CreateQueue', { QueueName: 'jobs', Attributes: { RedrivePolicy } });
  await sqs.call('SetQueueAttributes', { QueueUrl, Attributes: { VisibilityTimeout: '600' } });
  const { id } = await succeed(site, `backup ${folder}`);
  await sqs.call('DeleteQueue', { QueueUrl });
  await succeed(site, `backup ${folder}`);
  expect(await succeed(site, `restore ${folder} --queue jobs --as copy`)).toMatchObject({ backup: id });
  const request = { QueueUrl: `${QueueUrl}`.replace(/jobs$/, 'copy'), AttributeNames: ['All'] };
  expect((await sqs.call('GetQueueAttributes', request)).Attributes).not.toHaveProperty('RedrivePolicy');
  expect(await callApi(site, 'GET', 'queues/%2F/copy')).not.toHaveProperty('arguments.x-sqs');
});

test.each(['', ' --vhost /', ' --queue jobs'])(
  'after a restore%s no old receipt handle or message id means another message',
  async (flags) => {
    const [old, fresh, folder] = [await startCluster(1), await startCluster(1), newFolder()];
    const { QueueUrl } = await openSqs(old).call('CreateQueue', { QueueName: 'jobs' });
    // An application that starts before the restore creates its queue with the same uid, and a later creation time.
    if (flags.includes('queue'))
      await sleep(1_000).then(() => openSqs(fresh).call('CreateQueue', { QueueName: 'jobs' }));
    await succeed(old, `backup ${folder}`);
    await succeed(fresh, `restore ${folder}${flags}`);
    const fill = async (site: Site) => {
      const [sqs, messages] = [openSqs(site), [] as { MessageId: string; ReceiptHandle: string }[]];
      for (const MessageBody of numbers(0, 10)) {
        await sqs.call('SendMessage', { QueueUrl, MessageBody });
        messages.push(...Object(await sqs.call('ReceiveMessage', { QueueUrl })).Messages);
      }
      return messages;
    };
    const [earlier, later] = [await fill(old), await fill(fresh)];
    expect(new Set([...earlier, ...later].map(({ MessageId }) => MessageId)).size).toBe(20);
    const remove = ({ ReceiptHandle }: (typeof later)[number]) =>
      openSqs(fresh).call('DeleteMessage', { QueueUrl, ReceiptHandle });
    await expect(remove(earlier[5]!)).rejects.toThrow('ReceiptHandleIsInvalid');
    await remove(later[5]!);
    await expect.poll(() => callApi(fresh, 'GET', 'queues/%2F/jobs')).toMatchObject({ messages: 9 });
  },
);

test('a policy that would remove restored messages stops the restore, also that of a copy', async () => {
  const [old, fresh, folder] = [await startCluster(1), await startCluster(1), newFolder()];
  await callApi(old, 'PUT', 'policies/%2F/brief', { pattern: '^jobs', definition: { 'message-ttl': 600_000 } });
  await publish(old.amqp, 'jobs', numbers(0, 20));
  await succeed(old, `backup ${folder} --queue jobs`);
  expect((await warren(old, `restore ${folder} --queue jobs --as jobs-old`)).errors).toContain(
    "policy 'brief' would set",
  );
  await succeed(old, `backup ${folder}`);
  await callApi(fresh, 'PUT', 'operator-policies/%2F/short', { pattern: '^jobs', definition: { 'max-length': 10 } });
  for (const flags of ['', ' --vhost /', ' --queue jobs'])
    expect((await warren(fresh, `restore ${folder}${flags}`)).errors).toContain(
      "policy 'short' would set max-length on queue 'jobs'",
    );
  await callApi(fresh, 'DELETE', 'operator-policies/%2F/short');
  await succeed(fresh, `restore ${folder}`);
  expect(await bodiesOf(fresh, 'jobs')).toEqual(numbers(0, 20));
});

test('verify finds damage in the backup of everything behind a later scoped one', async () => {
  const [site, folder] = [await startCluster(1), newFolder()];
  await publish(site.amqp, 'jobs', ['message']);
  const { id } = await succeed(site, `backup ${folder}`);
  await succeed(site, `backup ${folder} --queue jobs`);
  expect(await succeed(site, `backup verify ${folder}`)).toMatchObject({ id, others: [{ scope: { queue: 'jobs' } }] });
  truncateSync(join(folder, 'objects', `${id}.0`), 10);
  expect(await warren(site, `backup verify ${folder}`)).toMatchObject({
    code: 1,
    out: expect.stringContaining(`${id} is damaged`),
  });
});

test('a copy of a topic takes the records of a producer of the original', async () => {
  const [site, folder] = [await startCluster(1), newFolder()];
  await succeed(site, 'topics create orders --partitions 1');
  const producer = site.kafka.producer({ idempotent: true });
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  await producer.send({ topic: 'orders', messages: [{ value: 'old' }] });
  await succeed(site, `backup ${folder}`);
  await succeed(site, `restore ${folder} --topic orders --as copy`);
  expect(await producer.send({ topic: 'copy', messages: [{ value: 'new' }] })).toMatchObject([{ baseOffset: '1' }]);
});

test('an empty queue is held too, and a will outlasts the older retained message', async () => {
  const [old, fresh, folder] = [await startCluster(1), await startCluster(1), newFolder()];
  await publish(old.amqp, 'empty', []);
  const device = await connectAsync(old.mqtt);
  await device.publishAsync('status', 'online', { qos: 1, retain: true });
  await device.endAsync();
  await succeed(old, `backup ${folder}`);
  const nextStatus = async (act = () => {}) => {
    const watcher = await connectAsync(fresh.mqtt);
    const received = new Promise((done) => watcher.once('message', (_, payload) => done(`${payload}`)));
    await watcher.subscribeAsync('status');
    act();
    return received.finally(() => watcher.endAsync());
  };
  const seen: unknown[] = [];
  const proxy = await before(fresh, isLoad, async () => {
    seen.push(await publish(fresh.amqp, 'empty', ['early']).catch(String));
    const will = { topic: 'status', payload: Buffer.from('offline'), qos: 1, retain: true } as const;
    const dying = await connectAsync(fresh.mqtt, { will, reconnectPeriod: 0 });
    seen.push(await nextStatus(() => void dying.stream.destroy()));
  });
  await succeed(proxy, `restore ${folder}`);
  expect([...seen, await nextStatus()]).toEqual([expect.stringContaining('nacked'), 'offline', 'offline']);
  await publish(fresh.amqp, 'empty', ['late']);
});

test('a policy stops a restore only if its limit is below what was saved', async () => {
  const [site, folder] = [await startCluster(1), newFolder()];
  await publish(site.amqp, 'log', ['record'], 'stream');
  await publish(site.amqp, 'jobs', ['message']);
  await succeed(site, `backup ${folder}`);
  await callApi(site, 'PUT', 'policies/%2F/ample', { pattern: '^jobs', definition: { 'max-length': 1 } });
  await callApi(site, 'PUT', 'policies/%2F/young', { pattern: '^log', definition: { 'max-age': '1s' } });
  await succeed(site, `restore ${folder} --queue jobs --as jobs-old`);
  await sleep(1_000);
  expect((await warren(site, `restore ${folder} --topic log --as log-old`)).errors).toContain(
    "max-age on stream 'log-old', which could remove",
  );
});

test('the restore of a virtual host takes the latest backup, though a queue in it was being restored', async () => {
  const [site, folder] = [await startCluster(1), newFolder()];
  await publish(site.amqp, 'jobs', ['message']);
  await succeed(site, `backup ${folder}`);
  const broken = await startHttpProxy(site.http, (url) => (isLoad(url) ? { status: 400 } : 'pass'));
  await warren(broken, `restore ${folder} --queue jobs --as peek`);
  const { id } = JSON.parse((await warren(site, `backup ${folder} --json`)).out);
  await callApi(site, 'DELETE', 'vhosts/%2F');
  expect(await succeed(site, `restore ${folder} --vhost /`)).toMatchObject({ backup: id });
});
