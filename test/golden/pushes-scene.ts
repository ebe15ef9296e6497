// Sealed pushes, and their places in a stream. Later releases must open the seal, and find the place under the same name.

import { deepStrictEqual, strictEqual } from 'node:assert';
import type { MetadataCommand, StreamStatus } from '../../cluster/index.ts';
import { KeySealer } from '../../node/access/access-keys.ts';
import { pushComponent } from '../../node/base/bridge-components.ts';
import { type PushDefinition, readerOf, secretPushFields } from '../../node/bridges/pushes/definition.ts';
import { seal, unseal } from '../../node/bridges/sealed.ts';
import type { RedisWorld } from '../support/redis-world.ts';
import { snapshotEveryEntries } from './feature-world.ts';
import type { Place } from './sessions.ts';

const sealer = new KeySealer('the secret of the golden store');

const definitionOf = (place: Place): PushDefinition => ({
  ...{ queue: `${place}-events`, url: 'https://target.test/in?token=1', user: 'ann', format: 'lambda' },
  ...{ concurrency: 1, batch: 5, timeout: 2.5, rate: 0.5, 'retry-min': 0.1, 'retry-max': 9, paused: false },
  ...{ headers: { 'X-Token': '2' }, keys: [`whsec_${'abcd'.repeat(8)}`] },
  ...{ offset: 'next', tries: 3, 'dead-letter-queue': 'dead' },
  ...{ 'aws-region': 'eu-west-1', 'aws-access-key-id': 'ID', 'aws-secret-access-key': '3' },
});

export async function writePush(world: RedisWorld, place: Place): Promise<void> {
  const { cluster } = world.cluster.node(1);
  const change = async (command: MetadataCommand) => {
    let isDone = false;
    cluster.changeMetadata(command, () => (isDone = true));
    await world.until(() => isDone);
  };
  const definition = definitionOf(place);
  await world.connect().all(['XADD', definition.queue, '*', 'n', '1'], ['XADD', definition.queue, '*', 'n', '2']);
  const name = { vhost: '/', component: pushComponent, name: `${place}-push` };
  await change({ kind: 'setUser', name: 'ann', tags: [] });
  const userUid = cluster.metadata.access.user('ann')!.uid;
  await change(seal(sealer, name, { definition, userUid }, secretPushFields));
  const { shard, uid } = cluster.metadata.queue('/', definition.queue)!;
  cluster.storeStreamPlace(shard, uid, readerOf(name.name), 1);
  cluster.sendStreamPlaces();
  for (let value = 0; place === 'snapshot' && value < snapshotEveryEntries; value++)
    await change({ kind: 'setParameter', vhost: null, component: '', name: 'filler', value });
  await world.run(5_000);
}

export async function checkPush(world: RedisWorld, place: Place): Promise<void> {
  const { cluster } = world.cluster.node(1);
  const { metadata } = cluster;
  const [name, definition] = [`${place}-push`, definitionOf(place)];
  const userUid = metadata.access.user('ann')!.uid;
  deepStrictEqual(unseal(sealer, metadata.parameters.parameter('/', pushComponent, name)!), { definition, userUid });
  const { shard, uid } = metadata.queue('/', definition.queue)!;
  let status: StreamStatus | undefined;
  cluster.streamStatus(shard, uid, (found) => (status = found));
  await world.until(() => status !== undefined);
  strictEqual(status?.places[readerOf(name)], 1);
}
