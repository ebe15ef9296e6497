// The features of machine version 26 in a golden store: a group of Kafka's consumer protocol in the middle of a hand-over. One member has a pattern and
// gives up a partition; the other is static, and away.

import { deepStrictEqual } from 'node:assert';
import { GroupMember } from '../support/group-member.ts';
import type { KafkaDoors } from '../support/kafka-doors.ts';
import { snapshotEveryEntries } from './feature-world.ts';
import type { Place } from './sessions.ts';

async function membersOf(kafka: KafkaDoors, name: string, staticId: string) {
  const coordinator = await kafka.coordinatorOf(name);
  const member = (memberId: string, terms: object) =>
    new GroupMember(kafka.connect(coordinator), { groupId: name, memberId, ...terms });
  return [
    member('giver', { subscribedTopicRegex: `${name}.*` }),
    member(staticId, { subscribedTopicNames: [name], instanceId: 'static' }),
  ] as const;
}

export async function writeGroup(kafka: KafkaDoors, place: Place): Promise<void> {
  const name = `${place}-payments`;
  await kafka.makeTopic(name, 2);
  await kafka.coordinatorOf(name);
  await kafka.world.run(2_000);
  const [giver, taker] = await membersOf(kafka, name, 'before');
  for (const member of [giver, taker, giver]) await member.beat();
  deepStrictEqual([giver.epoch, giver.partitions, (await taker.beat({ memberEpoch: -2 })).errorCode], [2, [0], 0]);
  if (place === 'snapshot') for (let left = snapshotEveryEntries; left > 0; left--) await giver.commit(name, 0, 1);
}

export async function checkGroup(kafka: KafkaDoors, place: Place): Promise<void> {
  const name = `${place}-payments`;
  const [giver, taker] = await membersOf(kafka, name, 'after');
  giver.epoch = 2;
  await giver.beat({ subscribedTopicRegex: null, topicPartitions: null });
  deepStrictEqual([(await taker.beat()).errorCode, giver.partitions, taker.partitions], [0, [0], []]);
  for (const member of [giver, taker]) await member.beat();
  deepStrictEqual(
    [taker.partitions, await giver.commit(name, 0, 1, 2), await giver.commit(name, 1, 1, 2)],
    [[1], 0, 113],
  );
}
