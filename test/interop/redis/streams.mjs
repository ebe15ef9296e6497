// ioredis or node-redis as a program of `redis-streams.test.ts`. NODE_PATH leads to their packages.

import { createRequire } from 'node:module';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';

const require = createRequire(import.meta.url);
const [name, url] = process.argv.slice(2);
const group = 'workers';
const failed = (error) => console.log(`failed ${error}`);

// Both give an entry as its id and the value of its field `job`.
function openIoredis(key) {
  const { Redis } = require('ioredis');
  const client = new Redis(url).on('error', failed);
  const entries = (rows) => rows?.map(([id, fields]) => [id, fields[1]]);
  const field = (row, wanted) => row[row.indexOf(wanted) + 1];
  return {
    create: () => client.xgroup('CREATE', key, group, '$', 'MKSTREAM'),
    add: (job) => client.xadd(key, 'MAXLEN', '~', 100_000, '*', 'job', job),
    read: async (consumer, block) =>
      entries((await client.xreadgroup('GROUP', group, consumer, 'BLOCK', block, 'STREAMS', key, '>'))?.[0][1]),
    claim: async (consumer) => entries((await client.xautoclaim(key, group, consumer, 0, 0))[1]),
    acknowledge: (ids) => client.xack(key, group, ...ids),
    pending: async () => [(await client.xpending(key, group))[0], (await client.xpending(key, group, '-', '+', 9))[0][1]],
    groups: async () => (await client.xinfo('GROUPS', key)).flatMap((row) => [field(row, 'name'), field(row, 'pending')]),
    consumers: async () => (await client.xinfo('CONSUMERS', key, group)).map((row) => field(row, 'name')),
    length: async () => field(await client.xinfo('STREAM', key), 'length'),
    range: async () => entries(await client.xrange(key, '-', '+')),
    tail: async () => entries((await client.xread('STREAMS', key, 0))[0][1]),
  };
}

async function openNodeRedis(key) {
  const client = await require('redis').createClient({ url }).on('error', failed).connect();
  const entries = (rows) => rows?.map(({ id, message }) => [id, message.job]);
  return {
    create: () => client.xGroupCreate(key, group, '$', { MKSTREAM: true }),
    add: (job) => client.xAdd(key, '*', { job }),
    read: async (consumer, BLOCK) =>
      entries((await client.xReadGroup(group, consumer, { key, id: '>' }, { BLOCK }))?.[0].messages),
    claim: async (consumer) => entries((await client.xAutoClaim(key, group, consumer, 0, '0')).messages),
    acknowledge: (ids) => client.xAck(key, group, ids),
    pending: async () => [
      (await client.xPending(key, group)).pending,
      (await client.xPendingRange(key, group, '-', '+', 9))[0].consumer,
    ],
    groups: async () => (await client.xInfoGroups(key)).flatMap((row) => [row.name, row.pending]),
    consumers: async () => (await client.xInfoConsumers(key, group)).map((row) => row.name),
    length: async () => (await client.xInfoStream(key)).length,
    range: async () => entries(await client.xRange(key, '-', '+')),
    tail: async () => entries((await client.xRead({ key, id: '0' }))[0].messages),
  };
}

async function repeat(step) {
  for (let turn = 0; ; turn++) await step(turn).catch((error) => sleep(100, failed(error)));
}

const open = name === 'ioredis' ? openIoredis : openNodeRedis;
const [round, producer, worker] = [await open(`${name}:round`), await open(name), await open(name)];
const say = (...words) => console.log(words.flat().join(' '));
await round.create();
const id = await round.add('paid');
say('read', (await round.read('first', 0))[0][1]);
say('pending', await round.pending());
say('claimed', (await round.claim('second'))[0][1]);
say('group', await round.groups());
say('consumers', await round.consumers());
say('length', await round.length());
say('range', (await round.range())[0][1]);
say('tail', (await round.tail())[0][1]);
say('acknowledged', await round.acknowledge([id]));
if ((await round.read('first', 10)) === undefined) say('timed out');

await worker.create();
void repeat(async () => {
  const claimed = await worker.claim('worker');
  const entries = claimed.length > 0 ? claimed : await worker.read('worker', 0);
  for (const [, job] of entries) say('got', job.replace('job-', ''));
  await worker.acknowledge(entries.map(([id]) => id));
});
await repeat(async (number) => {
  say(`pushed ${number}\nstored`, number, await producer.add(`job-${number}`));
  await sleep(200);
});
