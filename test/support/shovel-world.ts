// A cluster in memory whose nodes run shovels. The source is `q`; the queue `near` is in its shard, and `far` in another one.

import { type Arguments, isStream } from '../../cluster/index.ts';
import { seal, unseal } from '../../node/bridges/sealed.ts';
import {
  type ShovelDefinition,
  type StoredShovel,
  sealedShovelFields,
  storedShovel,
} from '../../node/bridges/shovels/definition.ts';
import type { MessageProperties } from '../../node/message/fields.ts';
import { composeMessage } from '../../node/message/outgoing.ts';
import { readStored } from '../../node/message/stored.ts';
import type { PublishRequest } from '../../node/message/types.ts';
import { PushWorld } from './push-world.ts';

export const stream = { 'x-queue-type': 'stream' };
export const fromFirst = { 'src-consumer-args': { 'x-stream-offset': 'first' } };

type Fields = { [Name in keyof ShovelDefinition]?: ShovelDefinition[Name] | undefined };

/** `targets`: the arguments of `near` and `far`. */
export async function startShovels(
  source: Arguments = {},
  targets: Arguments = {},
  options: Parameters<typeof PushWorld.start>[1] = {},
) {
  const world = await PushWorld.start(source, options);
  const shovels = Object.assign(world, helpersOf(world));
  await shovels.permit();
  const { metadata, node, incarnation } = world.cluster;
  const own = isStream(metadata, shovels.queue('q')!.shard) ? 1 : shovels.queue('q')!.shard;
  const queue = { vhost: '/', durable: true, autoDelete: false, exclusive: null, home: { node, incarnation } };
  for (const [name, shard] of Object.entries({ near: own, far: (own % 3) + 1 }))
    await world.change({ kind: 'declareQueue', ...queue, name, shard, arguments: targets });
  return shovels;
}

export type ShovelWorld = Awaited<ReturnType<typeof startShovels>>;

function helpersOf(world: PushWorld) {
  const queue = (name: string, vhost = '/') => world.cluster.metadata.queue(vhost, name);
  const parameter = (name = 'p') => world.cluster.metadata.parameters.parameter('/', 'shovel', name);
  const stored = (name = 'p') => {
    const found = parameter(name);
    return found === undefined ? null : unseal<StoredShovel>(world.sealer, found)!.definition;
  };
  const store = (definition: StoredShovel, name = 'p') => {
    const userUid = world.cluster.metadata.access.user('ann')!.uid;
    const where = { vhost: '/', component: 'shovel', name };
    return world.change(seal(world.sealer, where, { definition, userUid }, sealedShovelFields));
  };
  const state = (name: string) => {
    let found = { ready: Number.NaN, unsettled: Number.NaN };
    world.cluster.queueStatus(queue(name)!.shard, queue(name)!.uid, (status) => (found = status ?? found));
    return { ready: found.ready, unsettled: found.unsettled };
  };
  return {
    ...{ queue, parameter, stored, store, state },
    shovel(more: Fields = {}, name = 'p') {
      const ends = {
        ...(!('src-exchange' in more) && { 'src-queue': 'q' }),
        ...(!('dest-exchange' in more) && { 'dest-queue': 'far' }),
      };
      const definition = {
        'src-uri': 'amqp://',
        'dest-uri': 'amqp://',
        user: 'ann',
        ...ends,
        ...more,
      } as ShovelDefinition;
      return store(storedShovel(name, definition, stored(name), world.memory.random, world.cluster.metadata), name);
    },
    remove: (name = 'p') => world.change({ kind: 'clearParameter', vhost: '/', component: 'shovel', name }),
    permit: (more = {}) =>
      world.change({
        kind: 'setPermission',
        user: 'ann',
        vhost: '/',
        configure: '.*',
        read: '.*',
        write: '.*',
        ...more,
      }),
    bind: (source: string, name: string, routingKey = '', table: Arguments = {}) =>
      world.change({
        kind: 'bind',
        vhost: '/',
        source,
        destination: { kind: 'queue', name },
        routingKey,
        arguments: table,
      }),
    async send(exchange: string, routingKey: string, body: string, properties: MessageProperties = {}, vhost = '/') {
      const message = { exchange, routingKey, mandatory: false, properties, body: Buffer.from(body) };
      world.client(vhost).channel.publish(composeMessage(message, 'guest') as PublishRequest, 0);
      await world.run(50);
    },
    async take(name: string) {
      await world.until(() => state(name).ready > 0);
      return readStored((await world.client().get(name))!.message);
    },
    /** Takes all messages of a queue, after the shovels have had their time. */
    async bodies(name: string, vhost = '/') {
      await world.run(3_000);
      const client = world.client(vhost);
      await client.consume(name, { noAck: true });
      await world.run(500);
      client.close();
      return client.bodies;
    },
  };
}
