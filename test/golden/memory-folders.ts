// Saves the disks of an in-memory cluster as golden data folders, and loads such folders into a cluster.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openDataFolder, storeFolder } from '../../node/server/data-folder.ts';
import type { MemoryCluster } from '../support/memory-cluster.ts';
import type { MemoryDisk } from '../support/memory-disk.ts';
import { type Files, goldenConfig, readDataFolder, readNode, writeNode } from './folders.ts';
import { format } from './scene.ts';

/** Higher than every incarnation in the golden folders. */
const laterIncarnation = 10_000;

/** Writes one folder per node. The nodes must have stopped. */
export function saveCluster(cluster: MemoryCluster, name: string): void {
  for (const { node, disk } of cluster.nodes) {
    const store = disk.paths().map(({ path }) => [join(storeFolder, path), disk.contents(path)] as const);
    writeNode(name, node, new Map([...identityFiles(node), ...store]));
  }
}

/** Kills all nodes and replaces their disks. The caller restarts the nodes. */
export function loadCluster(cluster: MemoryCluster, name: string): void {
  for (const row of cluster.nodes) {
    cluster.kill(row.node);
    loadStore(row.disk, readNode(name, row.node));
    row.incarnation = laterIncarnation;
  }
}

/** Replaces the content of a disk with the store of a data folder. */
export function loadStore(disk: MemoryDisk, files: Files): void {
  for (const { path } of disk.paths()) disk.put(path, null);
  for (const [path, bytes] of files)
    if (path.startsWith(`${storeFolder}/`)) disk.put(path.slice(storeFolder.length + 1), bytes);
}

/** An in-memory node has only a store. This returns the files that a real node keeps beside its store. */
function identityFiles(node: number): Files {
  const parent = mkdtempSync(join(tmpdir(), 'warren-golden-'));
  try {
    const config = goldenConfig(node, parent);
    const opened = openDataFolder(config);
    if (!opened.ok) throw new Error(opened.error);
    const { folder } = opened;
    folder.prepare(format);
    folder.commit(format);
    folder.begin();
    folder.release();
    return readDataFolder(config.dataFolder);
  } finally {
    rmSync(parent, { recursive: true, force: true });
  }
}
