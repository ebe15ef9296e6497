// Adds members with the consumer protocol to a scene with an empty group, and takes them through some steps.

import { expect, vi } from 'vitest';
import { consumerGroupDescribe } from '../../../node/doors/kafka/schemas/consumer-groups.ts';
import { GroupMember, type Heartbeat } from '../../support/group-member.ts';
import { type Scene, speak } from './scene.ts';

/** The operations that exist for this protocol alone. */
export const forMembers = /^ConsumerGroup/;

type Step = readonly [member: 'ann' | 'bob', changes?: Partial<Heartbeat>];

const alone: readonly Step[] = [['ann'], ['ann']];
const revoking: readonly Step[] = [...alone, ['bob'], ['ann']];
const shared: readonly Step[] = [...revoking, ['ann'], ['bob']];
const asStatic: Step = ['ann', { instanceId: 'desk' }];

/** Each step is a heartbeat. Ann joins in epoch 2, Bob joins in 3, and Ann gets 4 after he has left. */
export const groupStates = {
  unused: [],
  alone,
  joined: [...alone, ['bob']],
  revoking,
  released: [...revoking, ['ann']],
  shared,
  regained: [...shared, ['bob', { memberEpoch: -1 }], ['ann']],
  left: [...alone, ['ann', { memberEpoch: -1 }]],
  static: [asStatic],
  away: [asStatic, ['ann', { instanceId: 'desk', memberEpoch: -2 }]],
  replaced: [asStatic, ['ann', { instanceId: 'desk', memberEpoch: -2 }], ['bob', { instanceId: 'desk' }]],
  pattern: [['ann', { subscribedTopicNames: [] }]],
} satisfies Record<string, readonly Step[]>;
export type GroupState = keyof typeof groupStates;

/** Ann becomes the scene's member, with the last epoch that she had. */
export const withMembers = (scene: Scene, state: GroupState): Promise<Scene> =>
  speak(scene.port, async (speaker) => {
    const subscribedTopicRegex = state === 'pattern' ? `.${scene.topics[0]!.slice(1)}` : null;
    const terms = { groupId: scene.group, subscribedTopicNames: scene.topics, subscribedTopicRegex };
    const create = (memberId: string) => new GroupMember(speaker, { ...terms, memberId });
    const members = { ann: create('ann'), bob: create('bob') };
    let generation = 1;
    for (const [name, changes] of groupStates[state] as readonly Step[]) {
      expect(await members[name].beat(changes), `${name} in ${state}`).toMatchObject({ errorCode: 0 });
      // Kafka looks a pattern up in the background.
      if (state === 'pattern') await awaitPartitions(members.ann);
      generation = members.ann.epoch || generation;
    }
    return { ...scene, member: 'ann', generation };
  });

export const awaitPartitions = (member: GroupMember) =>
  vi.waitUntil(() => member.beat().then(() => member.partitions.length > 0), 30_000);

export const describeGroup = ({ port, group }: Pick<Scene, 'port' | 'group'>) =>
  speak(port, async (speaker) => {
    const asked = { groupIds: [group], includeAuthorizedOperations: false };
    return (await speaker.ask(consumerGroupDescribe, 1, asked))!.groups[0]!;
  });
