// Golden clusters of three real nodes, which real clients filled with the scene of `backup-scene.ts`.
// `make-real-clusters.ts` writes the clusters, and `test/e2e/golden-clusters.test.ts` opens them.

import { LocalCluster, type LocalClusterOptions } from '../../chaos/local-cluster.ts';
import { type Facts, type Site, sceneSecret, startSite } from './backup-scene.ts';
import { type Files, writeDataFolder } from './folders.ts';
import { encryptionKey } from './scene.ts';

/** Small files keep the golden data small. */
export const plainSettings = {
  shards: '2',
  'log.file.bytes': '1MiB',
  'log.spare.bytes': '0',
  'log.reused.files': '0',
  'audit.bytes.max': '8MiB',
  'kafka.group.delay.milliseconds': '0',
};

/** Frequent snapshots and short ranges make the nodes write every kind of encrypted file. */
export const encryptedSettings = {
  ...plainSettings,
  'encryption.key': encryptionKey,
  'snapshot.every.entries': '100',
  'log.kept.bytes': '0',
  'streams.close.milliseconds': '1000',
  'streams.close.bytes.min': '1KiB',
};

export const secretEnvironment = { WARREN_CLUSTER_SECRET: sceneSecret };

/** The content of a golden cluster's `facts.json`. `savedAt` is in milliseconds since 1970. */
export type SavedFacts = Facts & { readonly savedAt: number };

/** Starts three nodes on copies of the given data folders. */
export function startSiteOn(folders: readonly Files[], options: LocalClusterOptions): Promise<Site> {
  return startSite(options, async (withPorts) => {
    const cluster = await LocalCluster.create(withPorts);
    for (const node of cluster.nodes) {
      writeDataFolder(node.folder, folders[node.number - 1]!);
      node.start();
    }
    await cluster.waitHealthy();
    return cluster;
  });
}
