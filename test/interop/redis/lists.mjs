// ioredis or node-redis as a program of `redis.test.ts`. NODE_PATH leads to their packages.

import { createRequire } from 'node:module';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';

const require = createRequire(import.meta.url);
const [name, url] = process.argv.slice(2);
const binary = Buffer.from('00ff0d0a', 'hex');
const failed = (error) => console.log(`failed ${error}`);

function openIoredis() {
  const { Redis } = require('ioredis');
  const client = new Redis(url).on('error', failed);
  return {
    commit: async () => (await client.multi().lpush(name, binary).rpopBuffer(name).exec())[1][1],
    push: (value) => client.lpush(name, value),
    pop: async (seconds) => (await client.brpop(name, seconds))?.[1],
  };
}

async function openNodeRedis() {
  const { createClient, RESP_TYPES } = require('redis');
  const commandOptions = { typeMapping: { [RESP_TYPES.BLOB_STRING]: Buffer } };
  const client = await createClient({ url, commandOptions }).on('error', failed).connect();
  return {
    commit: async () => (await client.multi().rPush(name, binary).lPop(name).exec())[1],
    push: (value) => client.rPush(name, value),
    pop: async (seconds) => (await client.blPop(name, seconds))?.element,
  };
}

async function repeat(step) {
  for (let turn = 0; ; turn++) await step(turn).catch((error) => sleep(100, failed(error)));
}

const open = name === 'ioredis' ? openIoredis : openNodeRedis;
const [producer, worker] = [await open(), await open()];
console.log(`committed ${(await producer.commit()).toString('hex')}`);
if ((await worker.pop(0.01)) === undefined) console.log('timed out');

void repeat(async () => console.log(`got ${await worker.pop(0)}`));
await repeat(async (number) => {
  await producer.push(`${number}`);
  console.log(`pushed ${number}`);
  await sleep(100);
});
