// Builds each release from the git history, replays its golden data with its own state machines, and writes the result
// to `hashes/`. The files of earlier releases must come out unchanged.
//
//   npx tsc -b && node dist/test/golden/record-hashes.js

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type Release, releases } from '../e2e/released.ts';
import { machineClassesIn, withReleaseBuild } from './release-build.ts';
import { type CreateMachine, hashesPath, replayRelease } from './replay.ts';

const load = (file: string) => import(pathToFileURL(file).href);

async function machinesOf(dist: string): Promise<CreateMachine> {
  const modules = await Promise.all(machineClassesIn(dist).map(({ file }) => load(file)));
  const { MetadataMachine, ShardMachine, StreamMachine } = Object.assign({}, ...modules);
  const { shardVersions } = await load(join(dist, 'cluster/machine/versions.js'));
  return (machine) => {
    if (machine.kind === 'metadata') return new MetadataMachine(machine.options);
    if (machine.kind === 'queues') return new ShardMachine(machine.group);
    return new StreamMachine(machine.group, shardVersions.length, machine.bounds);
  };
}

for (const release of Object.keys(releases) as Release[]) {
  const hashes = await withReleaseBuild(release, async (dist) => replayRelease(release, await machinesOf(dist)));
  writeFileSync(hashesPath(release), hashes);
}
