// `warren restore` of single partitions: they are declared as before, and get their limits from a topic's settings.

import { afterAll, beforeAll, expect, test } from 'vitest';
import { newFolder, publish, succeed, valuesOf, warren } from '../e2e/backup-support.ts';
import { type Site, startSite } from '../golden/backup-scene.ts';
import { askApi } from '../interop/migration.ts';
import { startHttpProxy } from '../support/http-proxy.ts';

let site: Site;
const day = 86_400_000;

beforeAll(async () => {
  site = await startSite({ nodes: 1 });
});
afterAll(() => site.cluster.stop('SIGKILL'));

/** Returns the folder of a backup in which the topic keeps 30 days, and each partition has one record. */
async function backUp(topic: string, partitions = 2): Promise<string> {
  const folder = newFolder();
  await succeed(site, `topics create ${topic} --partitions ${partitions} --max-age 30d`);
  for (let n = 0; n < partitions; n++) await publish(site.amqp, `${topic}-${n}`, ['record'], 'stream');
  await succeed(site, `backup ${folder}`);
  return folder;
}

const remove = (stream: string) => askApi(site.http, 'DELETE', `queues/%2F/${stream}`);
/** Throws if the stream refuses the declaration that it took before the backup. */
const declare = (stream: string) => publish(site.amqp, stream, [], 'stream');

async function ageOf(topic: string): Promise<number> {
  const resources = [{ type: 2, name: topic, configNames: ['retention.ms'] }];
  const answer = await site.kafka.admin().describeConfigs({ resources, includeSynonyms: false });
  return Number(answer.resources[0]!.configEntries[0]!.configValue);
}

test.for([
  ['same', 30 * day, 30 * day],
  ['shorter', day, day],
  ['removed', null, -1],
] as const)('a partition follows the limit that its topic has now: %s', async ([topic, setting, age]) => {
  const folder = await backUp(topic);
  await askApi(site.http, 'PUT', `topics/%2F/${topic}`, { settings: { 'retention.ms': setting } });
  for (const isDeclared of [false, true]) {
    await remove(`${topic}-1`);
    if (isDeclared) await declare(`${topic}-1`);
    await succeed(site, `restore ${folder} --queue ${topic}-1`);
    await declare(`${topic}-1`);
    expect(await ageOf(topic)).toBe(age);
  }
  expect(await valuesOf(site, topic, topic, 2)).toEqual(['record', 'record']);
});

test.for([1, 2])('the restore of a partition of %i continues after each of its requests', async (partitions) => {
  const topic = `cut${partitions}`;
  const line = `restore ${await backUp(topic, partitions)} --queue ${topic}-0 --max-age forever`;
  let [left, cuts] = [0, 0];
  const way = await startHttpProxy(site.http, () => (left-- > 0 ? 'pass' : { status: 400 }));
  for (let code = 1; code !== 0; left = ++cuts) {
    await remove(`${topic}-0`);
    ({ code } = await warren(way, line));
    await succeed(site, line);
    await declare(`${topic}-0`);
    const ends = await site.kafka.admin().fetchTopicOffsets(topic);
    expect([await ageOf(topic), ends.map(({ high }) => high)]).toEqual([30 * day, Array(partitions).fill('1')]);
  }
  expect(cuts).toBeGreaterThan(10);
});

test.for(['kafka', 'amqp'])('a partition brings no old limit into a topic that was made anew: %s', async (topic) => {
  const folder = newFolder();
  if (topic === 'kafka') await site.kafka.admin().createTopics({ topics: [{ topic, numPartitions: 3 }] });
  else await succeed(site, `streams declare ${topic} --partitions 3 --max-age 30D`);
  await succeed(site, `backup ${folder}`);
  await askApi(site.http, 'DELETE', `topics/%2F/${topic}`);
  await succeed(site, `topics create ${topic} --partitions 3`);
  for (const n of [0, 1, 2]) {
    if (n !== 1) await remove(`${topic}-${n}`);
    await succeed(site, `restore ${folder} --queue ${topic}-${n}`);
    await declare(`${topic}-${n}`);
    expect(await ageOf(topic)).toBe(-1);
  }
});

test('an empty partition that a client has bound again is filled', async () => {
  const folder = await backUp('bound');
  await remove('bound-1');
  await declare('bound-1');
  const binding = { routing_key: '1', arguments: { 'x-stream-partition-order': 1 } };
  await askApi(site.http, 'POST', 'bindings/%2F/e/bound/q/bound-1', binding);
  await succeed(site, `restore ${folder} --queue bound-1`);
  expect(await valuesOf(site, 'bound', 'bound', 2)).toEqual(['record', 'record']);
});

test("a partition without its topic, and a copy, keep the topic's settings", async () => {
  const folder = await backUp('single', 1);
  await remove('single-0');
  await succeed(site, `restore ${folder} --queue single-0`);
  await succeed(site, `restore ${folder} --queue single-0 --as copy`);
  for (const stream of ['single-0', 'copy']) await declare(stream);
  expect([await ageOf('single'), await ageOf('copy')]).toEqual([30 * day, 30 * day]);
  expect(await valuesOf(site, 'single', 'single', 1)).toEqual(['record']);
});

test('a partition that is deleted to start over is declared as before', async () => {
  const folder = await backUp('again');
  const line = `restore ${folder} --topic again --as other`;
  await succeed(site, line);
  for (const isDeclared of [false, true]) {
    await remove('other-1');
    if (isDeclared) await declare('other-1');
    await succeed(site, line);
    await declare('other-1');
    expect(await ageOf('other')).toBe(30 * day);
  }
  expect(await valuesOf(site, 'other', 'other', 2)).toEqual(['record', 'record']);
});

test("the restore of a partition names a group that reads the partition's topic", async () => {
  const folder = await backUp('read');
  await site.kafka.admin().setOffsets({ groupId: 'busy', topic: 'read', partitions: [{ partition: 1, offset: '1' }] });
  await succeed(site, `backup ${folder}`);
  const consumer = site.kafka.consumer({ groupId: 'busy', maxWaitTimeInMs: 100 });
  await remove('read-1');
  await consumer.subscribe({ topic: 'read' });
  await consumer.run({ eachMessage: async () => {} });
  const refused = await warren(site, `restore ${folder} --queue read-1`);
  await consumer.disconnect();
  expect(refused).toMatchObject({ code: 1, errors: expect.stringContaining("group 'busy' is reading topic 'read'") });
});

test("a plain stream with the name of a partition's topic does not count as that topic", async () => {
  const folder = await backUp('hidden', 1);
  await remove('hidden-0');
  await succeed(site, 'streams declare hidden --max-age 1h');
  await succeed(site, `restore ${folder} --queue hidden-0`);
  expect(await ageOf('hidden')).toBe(30 * day);
});

test('a refused restore suggests nothing that the command lacks', async () => {
  const folder = await backUp('late');
  await askApi(site.http, 'DELETE', 'topics/%2F/late');
  await succeed(site, `restore ${folder} --queue late-1`);
  await askApi(site.http, 'PUT', 'exchanges/%2F/other-late', { type: 'fanout' });
  const { code, errors } = await warren(site, `restore ${folder} --topic late --as other-late`);
  expect([code, errors]).toEqual([1, expect.stringContaining('other-late')]);
  expect(errors).not.toContain('?skip');
});
