// NestJS microservices over Redis's transport as a program of `redis-channels.test.ts`. NODE_PATH leads to NestJS. Decorators are called
// by hand: this is plain JavaScript.

import { createRequire } from 'node:module';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';

const require = createRequire(import.meta.url);
require('reflect-metadata');
const { Controller, Module } = require('@nestjs/common');
const { NestFactory } = require('@nestjs/core');
const { ClientProxyFactory, EventPattern, MessagePattern, Transport } = require('@nestjs/microservices');
const { firstValueFrom } = require('rxjs');

const [name, url, survivor, victim] = process.argv.slice(2);

function terms(url, wildcards = false) {
  const { hostname: host, port, username, password } = new URL(url);
  const options = { host, port: Number(port), username, password, wildcards, retryAttempts: Infinity, retryDelay: 200 };
  return { transport: Transport.REDIS, options, logger: false };
}

async function serve(terms, decorate, handler) {
  class Handlers {
    handle(data) {
      return handler(data);
    }
  }
  decorate(Handlers.prototype, 'handle', Object.getOwnPropertyDescriptor(Handlers.prototype, 'handle'));
  Controller()(Handlers);
  class Application {}
  Module({ controllers: [Handlers] })(Application);
  await (await NestFactory.createMicroservice(Application, terms)).listen();
}

const printer = (label) => (number) => console.log(`${label} ${number}`);
await serve(terms(survivor), MessagePattern(`double.${name}`), (number) => 2 * number);
for (const [place, url] of Object.entries({ survivor, victim })) {
  await serve(terms(url), EventPattern(`${name}.news`), printer(`${place} name`));
  await serve(terms(url, true), EventPattern(`${name}.*`), printer(`${place} pattern`));
}

const client = ClientProxyFactory.create(terms(url));
await client.connect();
// NestJS does not wait for the confirmation of a subscription, and a request without a subscriber waits forever.
while ((await client.unwrap()[0].pubsub('NUMSUB', `double.${name}`))[1] === 0) await sleep(250);
for (let number = 0; ; number++) {
  await firstValueFrom(client.emit(`${name}.news`, number));
  printer('survivor reply')((await firstValueFrom(client.send(`double.${name}`, number))) / 2);
  await sleep(250);
}
