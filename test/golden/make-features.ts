// Writes one golden cluster per feature scene. Each scene runs twice: the first result ends up in the snapshots, and
// the second only in the log. `features.test.ts` opens the clusters.

import type { RemoteBroker } from '../sim/remote/broker.ts';
import { type KafkaDoors, kafkaIn } from '../support/kafka-doors.ts';
import type { RedisWorld } from '../support/redis-world.ts';
import { writeMessages } from './amqp10-scene.ts';
import { startFeatureWorld } from './feature-world.ts';
import { writeGroup } from './groups-scene.ts';
import { writeJms } from './jms-scene.ts';
import { saveCluster } from './memory-folders.ts';
import { writeTopic } from './notifications-scene.ts';
import { writePush } from './pushes-scene.ts';
import { startRemote, writeRemoteBridges } from './remote-bridges-scene.ts';
import { writeRestores } from './restores-scene.ts';
import { writeSelections } from './selectors-scene.ts';
import { type Place, places } from './sessions.ts';
import { writeShovels } from './shovels-scene.ts';
import { writeTransactions } from './transactions-scene.ts';

export async function makeFeatures(release: string): Promise<void> {
  let remote: RemoteBroker | undefined;
  const scenes: Record<string, (world: RedisWorld, place: Place, kafka: KafkaDoors) => Promise<void>> = {
    amqp10: writeMessages,
    groups: (_world, place, kafka) => writeGroup(kafka, place),
    jms: writeJms,
    notifications: writeTopic,
    pushes: writePush,
    'remote-bridges': (world, place) => writeRemoteBridges(world, (remote ??= startRemote(world)), place),
    restores: writeRestores,
    selectors: writeSelections,
    shovels: writeShovels,
    transactions: (_world, place, kafka) => writeTransactions(kafka, place),
  };
  for (const [scene, write] of Object.entries(scenes)) {
    const world = await startFeatureWorld();
    const kafka = await kafkaIn(world);
    for (const place of places) await write(world, place, kafka);
    await world.run(1_000);
    for (const { node } of world.cluster.nodes) world.cluster.kill(node);
    saveCluster(world.cluster, `${release}/${scene}`);
  }
}
