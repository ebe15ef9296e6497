// ioredis or node-redis as a program of `redis-channels.test.ts`. NODE_PATH leads to their packages.

import { createRequire } from 'node:module';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';

const require = createRequire(import.meta.url);
const [name, url, survivor, victim] = process.argv.slice(2);
const [channel, pattern] = [`${name}.news`, `${name}.*`];

function openIoredis(url) {
  const { Redis } = require('ioredis');
  const client = new Redis(url, { retryStrategy: () => 200 }).on('error', console.error);
  return {
    publish: (body) => Promise.all([client.publish(channel, body), client.spublish(channel, body)]),
    subscribe(printer) {
      client.on('message', (_, body) => printer('name')(body));
      client.on('pmessage', (_, __, body) => printer('pattern')(body));
      client.on('smessage', (_, body) => printer('shard')(body));
      return Promise.all([client.subscribe(channel), client.psubscribe(pattern), client.ssubscribe(channel)]);
    },
  };
}

async function openNodeRedis(url) {
  const { createClient } = require('redis');
  const client = createClient({ url, socket: { reconnectStrategy: 200 } }).on('error', console.error);
  await client.connect();
  return {
    publish: (body) => client.multi().publish(channel, body).sPublish(channel, body).exec(),
    async subscribe(printer) {
      await client.subscribe(channel, printer('name'));
      await client.pSubscribe(pattern, printer('pattern'));
      await client.sSubscribe(channel, printer('shard'));
    },
  };
}

const open = name === 'ioredis' ? openIoredis : openNodeRedis;
const publisher = await open(url);
for (const [place, url] of Object.entries({ survivor, victim }))
  await (await open(url)).subscribe((way) => (body) => console.log(place, way, body));
for (let number = 0; ; number++) {
  if ((await publisher.publish(`${number}`)).includes(0)) console.log(`unheard ${number}`);
  await sleep(250);
}
