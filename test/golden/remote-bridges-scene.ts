// Paused shovels from a stream, a queue and an exchange of another broker, and a paused upstream with its policy. Each has brought three of eight messages.
// Later releases must find the cursors, and the queues at the other broker, under the same names.

import { deepStrictEqual, strictEqual } from 'node:assert';
import { isInForce } from '../../cluster/index.ts';
import { shovelComponent, upstreamComponent } from '../../node/base/bridge-components.ts';
import { sealedUpstreamFields } from '../../node/bridges/federation/definition.ts';
import { seal, unseal } from '../../node/bridges/sealed.ts';
import { sealedShovelFields, storedShovel } from '../../node/bridges/shovels/definition.ts';
import { RemoteBroker } from '../sim/remote/broker.ts';
import { RemoteWire } from '../sim/remote/wire.ts';
import type { DoorWorld } from '../support/door-world.ts';
import { numbers } from '../support/push-world.ts';
import { fromFirst } from '../support/shovel-world.ts';
import type { Place } from './sessions.ts';
import { causeSnapshots, drain, sealer, startBridges } from './shovels-scene.ts';

const uri = 'amqp://app:secret@other:5673/shop?heartbeat=20';
/** A bridge, its source and its destination are all called `PLACE-KIND`. */
const kinds = ['stream', 'queue', 'exchange', 'link'] as const;
type Kind = (typeof kinds)[number];

/** The cursors of the shovels from streams. */
export const streamCursors: Record<Place, string> = { snapshot: '2Abw50rHPeR8ADPX5QZ9', log: 'j9kDzQ/gkKQWD/LVJOr2' };

const ownQueues: Record<string, string> = {
  'snapshot-exchange': 'shovel: snapshot-exchange -> warren:d1dbf30ab0c57ac6',
  'log-exchange': 'shovel: log-exchange -> warren:600f355eb87b4114',
  'snapshot-link': 'federation: snapshot-link -> warren:ad1007db22ec9285',
  'log-link': 'federation: log-link -> warren:bf9de67016b41224',
};

/** Starts the bridges of all nodes, and the empty broker that they reach. */
export function startRemote(world: DoorWorld): RemoteBroker {
  const { clock, random } = world.cluster;
  const remote = new RemoteBroker(clock, random);
  startBridges(world, undefined, ({ host, port }, _vhost, events) => {
    strictEqual(`${host}:${port}`, 'other:5673');
    return new RemoteWire(remote, clock, events);
  });
  return remote;
}

export async function writeRemoteBridges(world: DoorWorld, remote: RemoteBroker, place: Place): Promise<void> {
  const { cluster } = world.cluster.node(1);
  if (place === 'snapshot') {
    await world.until(() => isInForce('remoteBridges', cluster.metadata.machineVersion));
    await world.change({ kind: 'setUser', name: 'ann', tags: [] });
    await world.change({ kind: 'setPermission', user: 'ann', vhost: '/', configure: '.*', read: '.*', write: '.*' });
  }
  await declareFederated(world, `${place}-link`);
  for (const kind of kinds) {
    const name = `${place}-${kind}`;
    const definition = definitionOf(world, kind, name);
    declareSource(remote, kind, name);
    await store(world, kind, name, definition);
    publish(remote, name, numbers(3));
    await world.run(500);
    await store(world, kind, name, { ...definition, paused: true });
  }
  if (place === 'snapshot') await causeSnapshots(world);
}

export async function checkRemoteBridges(world: DoorWorld, remote: RemoteBroker, place: Place): Promise<void> {
  const { cluster } = world.cluster.node(1);
  for (const kind of kinds) {
    const name = `${place}-${kind}`;
    const stored = () => cluster.metadata.parameters.parameter('/', componentOf(kind), name);
    declareSource(remote, kind, name);
    if (name in ownQueues) bindOwnQueue(remote, kind, name);
    publish(remote, name, kind === 'stream' ? numbers(8) : numbers(5, 3));
    await store(world, kind, name, { ...unseal<object>(sealer, stored()!)!.definition, paused: false });
    publish(remote, name, ['new']);
    await world.run(500);
    deepStrictEqual(await drain(world, name), kind === 'queue' ? numbers(6) : [...numbers(8), 'new']);
    strictEqual(stored() === undefined, kind === 'queue');
  }
  strictEqual(remote.problem, null);
}

function definitionOf({ cluster }: DoorWorld, kind: Kind, name: string): object {
  if (kind === 'link') return { uri, user: 'ann' };
  const source = {
    stream: { 'src-queue': name, ...fromFirst },
    queue: { 'src-queue': name, 'src-delete-after': 6 },
    exchange: { 'src-exchange': name, 'src-exchange-key': name },
  }[kind];
  const given = { ...source, 'src-uri': uri, 'dest-uri': 'amqp://', 'dest-queue': name, user: 'ann' };
  return storedShovel(name, given, null, cluster.random, cluster.node(1).cluster.metadata);
}

async function declareFederated(world: DoorWorld, name: string): Promise<void> {
  const { node, incarnation } = world.cluster.node(1).cluster;
  const common = { vhost: '/', arguments: {} };
  const declared = { ...common, name, durable: true, autoDelete: false };
  const policy = { vhost: '/', name, isOperator: false, pattern: `^${name}$`, priority: 0 };
  await world.change({ kind: 'declareExchange', ...declared, type: 'direct', internal: false });
  await world.change({ kind: 'declareQueue', ...declared, exclusive: null, home: { node, incarnation } });
  await world.change({ kind: 'bind', ...common, source: name, destination: { kind: 'queue', name }, routingKey: name });
  await world.change({
    kind: 'setPolicy',
    ...policy,
    applyTo: 'exchanges',
    definition: { 'federation-upstream': name },
  });
}

function declareSource(remote: RemoteBroker, kind: Kind, name: string): void {
  if (name in ownQueues) remote.exchanges.add(name);
  else remote.declare(name, kind === 'stream');
}

/** Restores what the bridge has left at the other broker. */
function bindOwnQueue(remote: RemoteBroker, kind: Kind, name: string): void {
  const queue = ownQueues[name]!;
  const destination = kind === 'link' ? `${queue} A` : queue;
  remote.declare(queue);
  if (kind === 'link') {
    remote.exchanges.add(destination);
    remote.setBinding({ source: destination, destination: queue, routingKey: '' }, true);
  }
  remote.setBinding({ source: name, destination, routingKey: name }, true);
}

const componentOf = (kind: Kind) => (kind === 'link' ? upstreamComponent : shovelComponent);

async function store(world: DoorWorld, kind: Kind, name: string, definition: object): Promise<void> {
  const userUid = world.cluster.node(1).cluster.metadata.access.user('ann')!.uid;
  const where = { vhost: '/', component: componentOf(kind), name };
  await world.change(
    seal(sealer, where, { definition, userUid }, kind === 'link' ? sealedUpstreamFields : sealedShovelFields),
  );
  await world.run(3_000);
}

function publish(remote: RemoteBroker, name: string, texts: readonly string[]): void {
  const key = { exchange: name in ownQueues ? name : '', routingKey: name };
  for (const text of texts) remote.publish({ ...key, properties: Buffer.alloc(2), body: Buffer.from(text) });
}
