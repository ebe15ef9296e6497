// Paused shovels from a queue, a stream and an exchange. Each has passed on three of eight messages, to a queue in every shard. Later releases must
// replay the forwards, and find the cursors and the own queue under the same names.

import { deepStrictEqual, fail, strictEqual } from 'node:assert';
import { isInForce } from '../../cluster/index.ts';
import { KeySealer } from '../../node/access/access-keys.ts';
import { shovelComponent } from '../../node/base/bridge-components.ts';
import { Bridges } from '../../node/bridges/bridges.ts';
import type { Requests, Wires } from '../../node/bridges/ports.ts';
import { seal, unseal } from '../../node/bridges/sealed.ts';
import { Cursor } from '../../node/bridges/shovels/cursor.ts';
import {
  consumerOf,
  type StoredShovel,
  sealedShovelFields,
  shovelTerms,
  storedShovel,
} from '../../node/bridges/shovels/definition.ts';
import type { Run } from '../../node/bridges/work.ts';
import { SharedClients } from '../../node/broker/shared-clients.ts';
import { createDialects } from '../../node/doors/dialects.ts';
import { bridgeOptions } from '../../node/settings/bridges.ts';
import { defaultSettings } from '../../node/settings/index.ts';
import { strictBulkhead } from '../support/bulkhead.ts';
import { type DoorWorld, foreign } from '../support/door-world.ts';
import { MemoryBlocks } from '../support/memory-blocks.ts';
import { numbers } from '../support/push-world.ts';
import { fromFirst, stream } from '../support/shovel-world.ts';
import { snapshotEveryEntries } from './feature-world.ts';
import type { Place } from './sessions.ts';

export const sealer = new KeySealer('the secret of the golden store');
const shards = [1, 2, 3];

/** By the name of the shovel, which is also the name or the binding key of its source. */
const sourcesOf = (place: Place) => ({
  [`${place}-queue`]: { 'src-queue': `${place}-queue`, 'src-delete-after': 6 },
  [`${place}-stream`]: { 'src-queue': `${place}-stream`, 'src-queue-args': stream, ...fromFirst },
  [`${place}-exchange`]: { 'src-exchange': 'amq.topic', 'src-exchange-key': `${place}-exchange` },
});

export async function writeShovels(world: DoorWorld, place: Place): Promise<void> {
  const { cluster } = world.cluster.node(1);
  if (place === 'snapshot') {
    await world.until(() => isInForce('shovels', cluster.metadata.machineVersion));
    await world.change({ kind: 'setUser', name: 'ann', tags: [] });
    await world.change({ kind: 'setPermission', user: 'ann', vhost: '/', configure: '.*', read: '.*', write: '.*' });
    startBridges(world);
  }
  await declareTargets(world, place);
  for (const [name, source] of Object.entries(sourcesOf(place))) {
    const ends = {
      'src-uri': 'amqp://',
      'dest-uri': 'amqp://',
      'dest-exchange': 'amq.direct',
      'dest-exchange-key': place,
    };
    const definition = storedShovel(
      name,
      { ...source, ...ends, user: 'ann' },
      null,
      world.cluster.random,
      cluster.metadata,
    );
    await store(world, name, definition);
    await publish(world, name, numbers(3));
    await store(world, name, { ...definition, paused: true });
    await publish(world, name, numbers(5, 3));
  }
  // With the reader moved back, only the cursor prevents a repeat.
  const source = cluster.metadata.queue('/', `${place}-stream`)!;
  cluster.storeStreamPlace(source.shard, source.uid, consumerOf(source, '/'), 1);
  cluster.sendStreamPlaces();
  if (place === 'snapshot') await causeSnapshots(world);
}

export async function checkShovels(world: DoorWorld, place: Place): Promise<void> {
  const names = Object.keys(sourcesOf(place));
  const bodies = (name: string, count: number, from = 0) => numbers(count, from).map((number) => `${name} ${number}`);
  const expected = names.flatMap((name) => bodies(name, 3));
  for (const name of names) {
    await store(world, name, { ...definitionOf(world, name), paused: false });
    expected.push(...bodies(name, name === `${place}-queue` ? 3 : 5, 3));
  }
  await publish(world, `${place}-exchange`, ['new']);
  for (const shard of shards)
    deepStrictEqual(await drain(world, `${place}-${shard}`), [...expected, `${place}-exchange new`]);
  deepStrictEqual(await drain(world, `${place}-queue`), bodies(`${place}-queue`, 2, 6));
  strictEqual(parameterOf(world, `${place}-queue`), undefined);
}

/** The names that this release gives the cursors. */
export function cursorsOf(world: DoorWorld, place: Place): string[] {
  const { cluster } = world.cluster.node(1);
  return Object.keys(sourcesOf(place)).map((name) => {
    const terms = shovelTerms(definitionOf(world, name));
    const queue = cluster.metadata.queue('/', terms.source.name);
    return new Cursor({ node: { cluster }, parameter: parameterOf(world, name) } as Run, queue!.uid, false, 1).name;
  });
}

export function startBridges(
  world: DoorWorld,
  post: Requests['post'] = () => fail('a shovel sends no request'),
  open: Wires['open'] = () => fail('no bridge has a remote end'),
): void {
  const { clock, random, nodes } = world.cluster;
  for (const { node, cluster } of nodes) {
    const broker = world.brokers[node]!;
    const clients = new SharedClients(broker, cluster, clock, { waitMilliseconds: 1_000 });
    new Bridges({
      ...{ cluster, broker, clock, random, sealer, bulkhead: strictBulkhead(), log: { info() {}, warn() {} } },
      requests: { post },
      wires: { open },
      blocks: new MemoryBlocks(clock),
      dialects: createDialects(cluster, { clients, wall: () => clock.wall() }),
      clusterName: () => 'golden',
      options: bridgeOptions(defaultSettings()),
    }).start();
  }
}

/** A queue in every shard, bound to `amq.direct` by this key. */
async function declareTargets(world: DoorWorld, routingKey: string): Promise<void> {
  const { node, incarnation } = world.cluster.node(1).cluster;
  const flags = { durable: true, autoDelete: false, exclusive: null, home: { node, incarnation } };
  for (const shard of shards) {
    const [name, common] = [`${routingKey}-${shard}`, { vhost: '/', arguments: {} }];
    await world.change({ kind: 'declareQueue', ...common, ...flags, name, shard });
    await world.change({
      kind: 'bind',
      ...common,
      source: 'amq.direct',
      destination: { kind: 'queue', name },
      routingKey,
    });
  }
}

export async function causeSnapshots(world: DoorWorld): Promise<void> {
  await declareTargets(world, 'filler');
  const { channel } = world.other();
  for (let value = 0; value < snapshotEveryEntries; value++) {
    channel.publish(foreign('filler', '', {}, 'amq.direct'), 0);
    await world.change({ kind: 'setParameter', vhost: null, component: '', name: 'filler', value });
  }
}

const parameterOf = (world: DoorWorld, name: string) =>
  world.cluster.node(1).cluster.metadata.parameters.parameter('/', shovelComponent, name);
const definitionOf = (world: DoorWorld, name: string) =>
  unseal<StoredShovel>(sealer, parameterOf(world, name)!)!.definition;

async function store(world: DoorWorld, name: string, definition: StoredShovel): Promise<void> {
  const userUid = world.cluster.node(1).cluster.metadata.access.user('ann')!.uid;
  const where = { vhost: '/', component: shovelComponent, name };
  await world.change(seal(sealer, where, { definition, userUid }, sealedShovelFields));
  await world.run(3_000);
}

async function publish(world: DoorWorld, name: string, texts: readonly string[]): Promise<void> {
  const [{ channel }, exchange] = [world.other(), definitionOf(world, name)['src-exchange'] ?? ''];
  for (const text of texts) channel.publish(foreign(name, `${name} ${text}`, {}, exchange), 0);
  await world.run(500);
}

export async function drain(world: DoorWorld, queue: string): Promise<string[]> {
  const client = world.other();
  await client.consume(queue, { noAck: true });
  await world.run();
  client.close();
  return client.bodies;
}
