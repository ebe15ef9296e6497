// A NestJS microservice over MQTT's transport as the device of `mqtt-devices.ts`. Argument: the folder with NestJS's packages. Decorators are called by
// hand: this is plain JavaScript.

import { createRequire } from 'node:module';
import { join } from 'node:path';
import process from 'node:process';

const require = createRequire(join(process.argv[2], 'package.json'));
require('reflect-metadata');
const { Controller, Module } = require('@nestjs/common');
const { NestFactory } = require('@nestjs/core');
const { ClientProxyFactory, Ctx, EventPattern, MqttRecordBuilder, Payload, Transport } =
  require('@nestjs/microservices');
const { concatMap, defer, retry, Subject } = require('rxjs');

const { NAME: name, PORT: port, MORTAL_PORT: mortalPort, FILTERS: filters } = process.env;
const terms = (clientId, at, more) => ({
  transport: Transport.MQTT,
  options: { url: `mqtt://127.0.0.1:${at}`, clientId, protocolVersion: 5, ...more },
});
const lasting = { clean: false, properties: { sessionExpiryInterval: 600 }, reconnectPeriod: 100 };
const returning = { ...lasting, reconnectOnConnackError: true, resubscribe: false };

const will = { topic: `wills/${name}`, payload: 'gone', qos: 2 };
await ClientProxyFactory.create(terms(`${name}-mortal`, mortalPort, { will, reconnectPeriod: 0 })).connect();
// Without this serializer the body would be wrapped in an object with its pattern.
const serializer = { serialize: ({ data }) => `${data.data}` };
const sender = ClientProxyFactory.create(terms(`${name}-sender`, port, { ...returning, serializer }));
await sender.connect();
// NestJS refuses an event while its client is not connected.
const send = ({ body, properties }) =>
  defer(() => sender.emit(`echo/${name}`, new MqttRecordBuilder(body).setQoS(2).setProperties(properties).build()));
const echoes = new Subject();
echoes.pipe(concatMap((echo) => send(echo).pipe(retry({ delay: 100 })))).subscribe();

class Device {
  echo(body, context) {
    process.stdout.write(`${context.getTopic()} ${body}\n`);
    echoes.next({ body, properties: context.getPacket().properties });
  }
}
Payload()(Device.prototype, 'echo', 0);
Ctx()(Device.prototype, 'echo', 1);
EventPattern(filters.split(' '))(Device.prototype, 'echo', Object.getOwnPropertyDescriptor(Device.prototype, 'echo'));
Controller()(Device);
class Application {}
Module({ controllers: [Device] })(Application);

const service = terms(name, port, { ...returning, subscribeOptions: { qos: 2 } });
await (await NestFactory.createMicroservice(Application, { ...service, logger: false })).listen();
