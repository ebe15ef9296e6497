// Data folders of this and earlier versions open unchanged, have their content, and can be used further.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { openEncryption } from '../../cluster/encryption/node-key.ts';
import { isStream, type MessageView } from '../../cluster/index.ts';
import { openLog } from '../../cluster/log/index.ts';
import type { MetadataMachine } from '../../cluster/machine/metadata.ts';
import type { QueueRecord } from '../../cluster/machine/metadata-types.ts';
import { secondLogMark } from '../../cluster/node-log.ts';
import { createClock, createDisk } from '../../cluster/os/index.ts';
import type { NodeConfig } from '../../node/config/config.ts';
import { openDataFolder, storeFolder } from '../../node/server/data-folder.ts';
import { machineOf } from '../support/machines.ts';
import { type Lease, MemoryCluster, type MemoryNode, statusOf } from '../support/memory-cluster.ts';
import { createMemoryRandom } from '../support/memory-random.ts';
import { consume, declareQueue, Publisher } from '../support/messages.ts';
import { MqttWorld } from '../support/mqtt-world.ts';
import { checkEntries, entriesSince } from './entries.ts';
import { goldenBytes, goldenConfig, readNode, writeDataFolder } from './folders.ts';
import { checkLists, listsSince } from './lists.ts';
import { loadCluster } from './memory-folders.ts';
import {
  bindings,
  bodies,
  clusterId,
  copiesSince,
  copyQueues,
  deletedQueue,
  encryptionOf,
  exchanges,
  expectsSince,
  format,
  goldenLimits,
  groupOf,
  joinQueues,
  joinsSince,
  laterBodies,
  laterQueues,
  laterSince,
  leasedHeld,
  nodes,
  noEncryption,
  openedAfter,
  openedLater,
  pickBodies,
  picksSince,
  repeatKey,
  routeBodies,
  routesSince,
  team,
  teamBodies,
  tenantsSince,
  tuned,
  type WorkQueue,
  workCount,
  workSince,
} from './scene.ts';
import { checkSessions, checkSessionsLater, mqtt, places, sessionsSince } from './sessions.ts';

/** `version` is the edition of the scene: the constants of `scene.ts` that end in `Since` refer to it. */
const goldens = [
  ...Array.from({ length: 17 }, (_, i) => ({
    name: `${i + 1}`,
    version: i + 1,
    encryptionOf: () => noEncryption,
    bytesMax: 300 * 1024,
  })),
  // Encrypted files cannot be compressed.
  { name: '0.3/queues', version: 17, encryptionOf, bytesMax: 1024 * 1024 },
];
type Golden = (typeof goldens)[number];

const folders: string[] = [];
afterEach(() => {
  for (const folder of folders.splice(0)) rmSync(folder, { recursive: true, force: true });
});

/** Returns the settings of a node with a copy of its folder on a real disk. */
function copied(name: string, node: number): NodeConfig {
  const parent = mkdtempSync(join(tmpdir(), 'warren-golden-'));
  folders.push(parent);
  const config = goldenConfig(node, parent);
  writeDataFolder(config.dataFolder, readNode(name, node));
  return config;
}

/** Starts a cluster on these folders, some time after they were written. */
async function opened(golden: Golden): Promise<MemoryCluster> {
  const cluster = new MemoryCluster(nodes, 7, goldenLimits);
  await cluster.start();
  await reopen(cluster, golden);
  return cluster;
}

async function reopen(cluster: MemoryCluster, { name, encryptionOf }: Golden): Promise<void> {
  loadCluster(cluster, name);
  cluster.encryptionOf = encryptionOf;
  await restartAt(cluster, openedAfter);
}

/** Ends all nodes and starts them again, with clocks that are ahead by this many milliseconds. */
async function restartAt(cluster: MemoryCluster, wallOffset: number): Promise<void> {
  for (const row of cluster.nodes) {
    if (row.alive) cluster.kill(row.node);
    row.wallOffset = wallOffset;
  }
  for (const row of cluster.nodes) await cluster.restart(row.node);
  expect(await cluster.until(() => cluster.nodes.every((row) => row.cluster.isReady), 20_000)).toBe(true);
}

async function bodyOf(cluster: MemoryCluster, { cluster: node }: MemoryNode, lease: Lease): Promise<string> {
  let view: MessageView | null | undefined;
  const isWanted = () => view === undefined;
  node.readMessages(lease.shard, lease.entryIndex, [lease.ordinal], isWanted, ([found]) => {
    view = found ?? null;
  });
  expect(await cluster.until(() => view !== undefined, 5_000)).toBe(true);
  const { payload, bodyStart, bodyEnd, before } = view!;
  return Buffer.concat([...(before ?? []), payload.subarray(bodyStart, bodyEnd)]).toString();
}

/** Returns all messages of a queue, in order, as a consumer of this node reads them. */
async function readAll(cluster: MemoryCluster, row: MemoryNode, queue: QueueRecord, consumer: number, count: number) {
  const leases = consume(row, queue, consumer);
  expect(await cluster.until(() => leases().length >= count, 10_000)).toBe(true);
  const found: { readonly body: string; readonly redelivered: boolean }[] = [];
  for (const lease of leases()) found.push({ body: await bodyOf(cluster, row, lease), redelivered: lease.redelivered });
  row.cluster.pipe(queue.shard).cancel(row, consumer, 1, null);
  return found;
}

/** Throws unless the team's virtual host has its user, rights, policy and messages. */
async function checkTeam(cluster: MemoryCluster): Promise<void> {
  const { vhost, limits, user, permission, topicPermission, policy, parameter, exchange } = team;
  const { metadata } = cluster.node(2).cluster;
  expect(metadata.machineVersion).toBeGreaterThanOrEqual(6);
  expect(metadata.vhost(vhost)).toMatchObject({ description: 'a team', defaultQueueType: 'quorum', limits });
  const { name, tags, hash, algorithm } = user;
  expect(metadata.access.user(name)).toMatchObject({ tags, password: { hash, algorithm } });
  expect(metadata.access.permission(name, vhost)).toMatchObject(permission);
  expect([...metadata.access.topicPermissions({ user: name })]).toMatchObject([topicPermission]);
  expect(metadata.policies.policy(vhost, policy.name, false)).toMatchObject(policy);
  expect(metadata.parameters.parameter(vhost, parameter.component, parameter.name)).toMatchObject(parameter);
  expect(metadata.exchange(vhost, exchange.name)?.type).toBe(exchange.type);
  const queue = metadata.queue(vhost, team.queue)!;
  expect(metadata.policies.appliedToQueue(queue.uid).definition).toEqual(policy.definition);
  const found = await readAll(cluster, cluster.node(3), queue, 99, teamBodies.length);
  expect(found.map(({ body }) => body)).toEqual(teamBodies);
}

/** Throws unless the waiting copy goes with its queue, instead of being routed again. */
async function checkCopies(cluster: MemoryCluster, queues: object): Promise<void> {
  const [open, full] = Object.keys(queues) as [string, string];
  const row = cluster.node(1);
  const queue = (name: string) => row.cluster.metadata.queue('/', name)!;
  const held = machineOf(row, 1).heldLetters;
  row.cluster.changeMetadata({ kind: 'deleteQueue', uid: queue(full).uid }, () => {});
  expect(await cluster.until(() => machineOf(row, 1).heldLetters < held, 40_000)).toBe(true);
  await cluster.clock.run(1_000);
  expect(statusOf(row, queue(open))?.ready).toBe(1);
}

const allOf = (name: string): string[] => Array.from({ length: workCount }, (_, i) => `${name} ${i + 1}`);

/** Throws unless messages are still grouped, known by their ids, delayed, retried, leased for a time, moved and kept for a full queue. */
async function checkWork(cluster: MemoryCluster): Promise<void> {
  const queue = (name: WorkQueue) => cluster.node(1).cluster.metadata.queue('/', name)!;
  const status = (name: WorkQueue) => statusOf(cluster.node(2), queue(name));
  const bodies = async (name: WorkQueue, consumer: number, count: number) =>
    (await readAll(cluster, cluster.node(2), queue(name), consumer, count)).map(({ body }) => body);

  expect(status('once')?.ready).toBe(1);
  const publisher = new Publisher();
  publisher.publish(cluster.node(3), queue('once'), 'a repeat', { extras: { repeatKey } });
  expect(await cluster.until(() => publisher.confirmedTags.size === 1, 5_000)).toBe(true);
  expect(await bodies('once', 200, 1)).toEqual(['once 1']);

  // A consumer that may hold one message gets the first group, and the other group is for others.
  const { uid, shard } = queue('grouped');
  const { cluster: node, feed } = cluster.node(3);
  const one = { consumer: 201, queue: uid, unsettledMax: 1, grantedTo: 1e9, priority: 0, flags: 0, tag: 'one' };
  node.pipe(shard).consume(cluster.node(3), one, () => {});
  expect(await cluster.until(() => feed.leases.some(({ consumer }) => consumer === 201), 5_000)).toBe(true);
  const others = allOf('grouped').filter((_, i) => groupOf(i + 1) !== groupOf(1));
  expect(await bodies('grouped', 202, others.length)).toEqual(others);
  node.pipe(shard).cancel(cluster.node(3), 201, 1, null);

  expect(await cluster.until(() => status('delayed')?.ready === workCount - 1, 5_000)).toBe(true);
  expect(status('delayed')?.delayed).toBe(1);
  expect(await bodies('delayed', 203, workCount - 1)).toEqual(allOf('delayed').slice(0, -1).reverse());
  expect(await cluster.until(() => status('retried')?.ready === workCount, 5_000)).toBe(true);
  const retried = await readAll(cluster, cluster.node(1), queue('retried'), 204, workCount);
  expect(retried).toEqual(allOf('retried').map((body) => ({ body, redelivered: true })));
  expect(await cluster.until(() => status('moved')?.ready === 2 * workCount, 10_000)).toBe(true);
  expect(await bodies('moved', 205, 2 * workCount)).toEqual([...allOf('moved'), ...allOf('moving')]);

  // Dead letters enter the full queue one after the other, as there is room.
  for (let n = 1; n <= workCount; n++) {
    expect(await cluster.until(() => status('full')?.ready === 1, 70_000)).toBe(true);
    expect(await bodies('full', 210 + n, 1)).toEqual([`stuck ${n}`]);
    // A purge spares the message while its reader holds it.
    expect(await cluster.until(() => status('full')?.unsettled === 0, 5_000)).toBe(true);
    node.pipe(queue('full').shard).purge(cluster.node(3), queue('full').uid, 0, () => {});
    expect(await cluster.until(() => status('full')?.ready === 0, 5_000)).toBe(true);
  }

  // Messages whose lease has ended come again; the others some days later.
  expect(await cluster.until(() => status('lent')?.ready === workCount / 2, 20_000)).toBe(true);
  expect(status('lent')?.unsettled).toBe(workCount / 2);
  await restartAt(cluster, openedLater);
  expect(await cluster.until(() => status('lent')?.ready === workCount, 20_000)).toBe(true);
  const lent = await readAll(cluster, cluster.node(1), queue('lent'), 206, workCount);
  expect(lent).toEqual(allOf('lent').map((body) => ({ body, redelivered: true })));
}

const halted = (cluster: MemoryCluster) =>
  cluster.nodes.flatMap((row) => row.cluster.status().groups.flatMap(({ halted: why }) => (why === null ? [] : [why])));

describe.each(goldens)('the golden cluster $name', (golden) => {
  const { version } = golden;

  it('is small, and has files of every kind', () => {
    expect(goldenBytes(golden.name)).toBeLessThan(golden.bytesMax);
    const names = format.nodes.flatMap(({ node }) => [...readNode(golden.name, node).keys()]);
    for (const kind of [
      /^identity$/,
      /^incarnation-/,
      /^store\/manifest/,
      /^store\/log\/.*\.kept$/,
      /^store\/snapshots\/[0-9]/,
    ])
      expect(names.filter((name) => kind.test(name)).length).toBeGreaterThan(0);
    expect(names.filter((name) => /^store\/log\/.*\.log$/.test(name)).length).toBeGreaterThan(2 * nodes);
  });

  it.each(format.nodes)('has a folder that node $name accepts, with an undamaged log', async ({ node, name, uuid }) => {
    const config = copied(golden.name, node);
    const path = config.dataFolder;
    const taken = openDataFolder(config);
    expect(taken).toMatchObject({ ok: true });
    if (taken.ok) expect(taken.folder.identity).toMatchObject({ name, node, committed: true, begun: true });
    const disk = createDisk(join(path, storeFolder));
    const encryption = await openEncryption(disk, createMemoryRandom(1), golden.encryptionOf(node));
    const options = { clusterId, nodeUuid: uuid, encryption, ...goldenLimits.log! };
    const { log, groups } = await openLog(disk, createClock(), options);
    const marks = version < expectsSince ? [] : [secondLogMark];
    expect(new Set(groups.map(({ group }) => group))).toEqual(new Set([0, 1, 2, 3, ...marks]));
    expect(groups.filter(({ repairTo }) => repairTo > 0)).toEqual([]);
    expect(groups.some(({ snapshot }) => snapshot.index > 0)).toBe(true);
    await log.close();
    expect(readFileSync(join(path, 'identity'), 'utf8')).toContain(clusterId);
  });

  it('has its content for every node, and can be used further', async () => {
    const cluster = await opened(golden);
    const { metadata } = cluster.node(1).cluster;
    for (const { name, type } of exchanges) expect(metadata.exchange('/', name)?.type).toBe(type);
    expect(metadata.queue('/', deletedQueue)).toBeUndefined();
    const routes = (key: string) =>
      metadata
        .route('/', 'events', key, () => ({}))!
        .shards.flatMap(({ queues }) => queues)
        .sort();
    const uid = (name: string) => metadata.queue('/', name)!.uid;
    expect(routes('plain.one')).toEqual([uid('plain'), uid('leased')].sort());
    expect(routes('other')).toEqual([uid('leased')]);
    for (const { source, queue, routingKey } of bindings) {
      const isBound = {
        vhost: '/',
        source,
        destination: { kind: 'queue', name: queue },
        routingKey,
        arguments: {},
      } as const;
      expect((metadata as MetadataMachine).isBound(isBound)).toBe(true);
    }

    const expected: Readonly<Record<string, readonly string[]>> = {
      ...bodies,
      ...(version < laterSince ? {} : laterBodies(version)),
      ...(version < picksSince ? {} : pickBodies),
      ...(version < routesSince ? {} : routeBodies),
    };
    for (const name of version < laterSince ? [] : Object.keys(laterQueues))
      expect(metadata.queue('/', name)!.arguments).toEqual(laterQueues[name as keyof typeof laterQueues]);
    for (const [i, [name, inOrder]] of Object.entries(expected).entries()) {
      const queue = metadata.queue('/', name)!;
      const count = inOrder.length;
      // Messages that a consumer held have returned.
      const isBack = (row: MemoryNode) =>
        statusOf(row, queue)?.ready === count && statusOf(row, queue)?.unsettled === 0;
      expect(await cluster.until(() => cluster.nodes.every(isBack), 10_000)).toBe(true);
      const row = cluster.node(1 + (i % nodes));
      const found = await readAll(cluster, row, queue, 100 + i, count);
      expect(found.map(({ body }) => body)).toEqual(inOrder);
      if (name === 'leased')
        expect(found.map(({ redelivered }) => redelivered)).toEqual(found.map((_, n) => n < leasedHeld));
    }

    if (version >= tenantsSince) await checkTeam(cluster);
    if (version >= workSince) await checkWork(cluster);
    if (version >= copiesSince) await checkCopies(cluster, copyQueues);
    if (version >= joinsSince) await checkCopies(cluster, joinQueues);
    if (version >= expectsSince)
      for (const row of cluster.nodes)
        expect(row.cluster.metadata.topics.find('/', tuned.name)?.settings).toEqual({ 'retention.ms': tuned.accepted });

    const publisher = new Publisher();
    const after = await declareQueue(cluster, 2, 'after');
    const stream = await declareQueue(cluster, 1, 'records', { 'x-queue-type': 'stream' });
    expect(isStream(cluster.node(1).cluster.metadata, stream.shard)).toBe(true);
    for (const queue of [after, stream, metadata.queue('/', 'plain')!])
      for (let n = 0; n < 100; n++) publisher.publish(cluster.node(3), queue, `later ${n}`);
    expect(await cluster.until(() => publisher.confirmedTags.size === 300, 10_000)).toBe(true);
    for (const row of cluster.nodes) {
      cluster.kill(row.node);
      await cluster.restart(row.node);
    }
    const isThere = (row: MemoryNode) =>
      statusOf(row, after)?.ready === 100 &&
      statusOf(row, stream)?.ready === 100 &&
      statusOf(row, metadata.queue('/', 'plain')!)?.ready === 100 + bodies.plain.length;
    expect(await cluster.until(() => cluster.nodes.every((row) => row.cluster.isReady && isThere(row)), 20_000)).toBe(
      true,
    );
    await cluster.clock.run(1_000);
    for (const shard of [1, 2, 3])
      expect(new Set(cluster.nodes.map((row) => machineOf(row, shard).stateHash())).size).toBe(1);
    expect(halted(cluster)).toEqual([]);
  });
});

it.each(goldens.filter(({ version }) => version >= sessionsSince))(
  'the golden cluster $name keeps its MQTT sessions and its Redis data',
  async (golden) => {
    const { version } = golden;
    const world = await MqttWorld.start({ nodes, seed: 7, limits: goldenLimits, mqtt });
    const openDoors = async () => {
      for (const node of [1, 2]) {
        world.kill(node);
        await world.restart(node);
      }
      await world.run(20_000);
    };
    await reopen(world.cluster, golden);
    await openDoors();
    for (const place of places) await checkSessions(world, place);
    for (const place of version < listsSince ? [] : places) await checkLists(world, place);
    for (const place of version < entriesSince ? [] : places) await checkEntries(world, place);
    await restartAt(world.cluster, openedLater);
    await openDoors();
    for (const place of places) await checkSessionsLater(world, place);
    expect(halted(world.cluster)).toEqual([]);
  },
);
