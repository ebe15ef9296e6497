// The in-memory cluster that writes or opens the golden data of a feature scene.

import { RedisWorld } from '../support/redis-world.ts';
import { loadCluster } from './memory-folders.ts';
import { encryptionOf, goldenLimits, nodes, openedAfter } from './scene.ts';

export const snapshotEveryEntries = 100;

export const startFeatureWorld = (): Promise<RedisWorld> =>
  RedisWorld.start({ nodes, encryptionOf, limits: { ...goldenLimits, snapshotEveryEntries } });

export async function openFeatureWorld(name: string): Promise<RedisWorld> {
  const world = await startFeatureWorld();
  loadCluster(world.cluster, name);
  for (const row of world.cluster.nodes) row.wallOffset = openedAfter;
  await world.restart(...world.cluster.nodes.map(({ node }) => node));
  await world.run(5_000);
  return world;
}
