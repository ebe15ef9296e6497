// Builds a release in a temporary folder, for the scripts that run its code.

import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildReleased, type Release, releases } from '../e2e/released.ts';

/** Calls `use` with the folder of the compiled release, including its simulator, and deletes the folder afterwards. */
export async function withReleaseBuild<T>(release: Release, use: (dist: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), 'warren-release-'));
  try {
    buildReleased(folder, releases[release], ['test', 'chaos']);
    return await use(join(folder, 'dist'));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** The state-machine classes that a compiled release has, with their files. */
export const machineClassesIn = (dist: string) =>
  [
    { kind: 'metadata', name: 'MetadataMachine', file: 'metadata.js' },
    { kind: 'queues', name: 'ShardMachine', file: 'shard/shard.js' },
    // The path in the first release.
    { kind: 'queues', name: 'ShardMachine', file: 'shard.js' },
    { kind: 'streams', name: 'StreamMachine', file: 'streams/stream-machine.js' },
  ]
    .map((found) => ({ ...found, file: join(dist, 'cluster/machine', found.file) }))
    .filter(({ file }) => existsSync(file));
