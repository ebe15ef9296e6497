// Golden stores of one node with what clients of Kafka or bridges have written, as a node leaves them that is killed. Each feature is there twice, as in `sessions.ts`.

import { join } from 'node:path';
import { type KafkaDoors, kafkaIn } from '../support/kafka-doors.ts';
import { RedisWorld } from '../support/redis-world.ts';
import { root } from '../support/root.ts';
import { readFolder, writeFolder } from './folders.ts';
import { goldenLimits, openedAfter } from './scene.ts';
import { type Place, places } from './sessions.ts';

export const snapshotEveryEntries = 100;

const folderOf = (name: string) => join(root, 'test/golden/streams', name);
const startWorld = () => RedisWorld.start({ nodes: 1, limits: { ...goldenLimits, snapshotEveryEntries } });

export async function makeStore(
  name: string,
  write: (kafka: KafkaDoors, place: Place, world: RedisWorld) => Promise<void>,
): Promise<void> {
  const world = await startWorld();
  const kafka = await kafkaIn(world);
  for (const place of places) await write(kafka, place, world);
  await world.run(1_000);
  world.cluster.kill(1);
  const { disk } = world.cluster.node(1);
  writeFolder(folderOf(name), new Map(disk.paths().map(({ path }) => [path, disk.contents(path)])));
}

export async function openStore(name: string, snapshotFolder = 'streams/snapshots/') {
  const [files, world] = [readFolder(folderOf(name)), await startWorld()];
  const snapshots = Buffer.concat(
    [...files].flatMap(([path, bytes]) => (path.startsWith(snapshotFolder) ? [bytes] : [])),
  );
  world.kill(1);
  const row = Object.assign(world.cluster.node(1), { incarnation: 10_000, wallOffset: openedAfter });
  for (const { path } of row.disk.paths()) row.disk.put(path, null);
  for (const [path, bytes] of files) row.disk.put(path, bytes);
  await world.restart(1);
  await world.run(5_000);
  return { kafka: await kafkaIn(world), files, snapshots, world };
}
