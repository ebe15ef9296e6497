// Stored log entries must keep their effect: this checkout replays the golden data of each release to exactly the state
// that the release's own code reached. If this test fails, fix the code. `README.md` explains the recorded hashes.

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { MetadataMachine } from '../../cluster/machine/metadata.ts';
import { ShardMachine } from '../../cluster/machine/shard/shard.ts';
import { streamBounds } from '../../cluster/machine/streams/bounds.ts';
import { StreamMachine } from '../../cluster/machine/streams/stream-machine.ts';
import { shardVersions } from '../../cluster/machine/versions.ts';
import { type Release, releases } from '../e2e/released.ts';
import { type CreateMachine, hashesPath, replayRelease } from './replay.ts';

const create: CreateMachine = (machine) => {
  if (machine.kind === 'metadata') return new MetadataMachine(machine.options);
  if (machine.kind === 'queues') return new ShardMachine(machine.group);
  // The simulator ran with small limits for streams. An older release did not have all of today's limits.
  return new StreamMachine(machine.group, shardVersions.length, { ...streamBounds, ...machine.bounds });
};

test.each(Object.keys(releases) as Release[])(
  'the data of release %s replays to the recorded state',
  async (release) => {
    const recorded = readFileSync(hashesPath(release), 'utf8');
    expect(recorded).toContain('group=0');
    expect(await replayRelease(release, create)).toBe(recorded);
  },
);
