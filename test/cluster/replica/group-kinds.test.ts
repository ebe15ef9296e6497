// A salvage and a rebuild need an empty machine for a replica, whatever has become of the metadata since the replica began.

import { expect, onTestFinished, test, vi } from 'vitest';
import { drain } from '../../../cluster/machine/snapshot-pieces.ts';
import { StreamMachine } from '../../../cluster/machine/streams/stream-machine.ts';
import { Replicas } from '../../../cluster/replica/replicas.ts';
import { RedisWorld } from '../../support/redis-world.ts';

test('a node knows the kind of its replica while its metadata is empty for a rebuild', async () => {
  const created = vi.spyOn(Replicas.prototype, 'createMachine');
  onTestFinished(() => created.mockRestore());
  await (await RedisWorld.start({ nodes: 1 })).connect().ask('XADD s * a 1');
  const replicas = created.mock.contexts[0] as Replicas;
  const { shard } = replicas.metadata.queue('/', 's')!;
  replicas.metadata.restore(Buffer.concat(drain(replicas.createMachine(0).snapshot())));
  expect(replicas.createMachine(shard)).toBeInstanceOf(StreamMachine);
});
