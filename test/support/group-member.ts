// A member of a group with the consumer protocol, heartbeat by heartbeat. Like real clients it says only what has changed, and everything after an error.

import { ErrorCode } from '../../node/doors/kafka/errors.ts';
import { consumerGroupHeartbeat } from '../../node/doors/kafka/schemas/consumer-groups.ts';
import { offsetCommit } from '../../node/doors/kafka/schemas/groups.ts';
import type { ValueOf } from '../../node/doors/kafka/wire/types.ts';
import type { KafkaSpeaker } from './kafka-world.ts';

export type Heartbeat = ValueOf<(typeof consumerGroupHeartbeat)['request']>;

const unchanged = {
  ...{ rackId: null, rebalanceTimeoutMs: -1, serverAssignor: null, topicPartitions: null },
  ...{ subscribedTopicNames: null, subscribedTopicRegex: null },
};

export class GroupMember {
  speaker: KafkaSpeaker;
  epoch = 0;
  /** As it was last told. */
  assignment: NonNullable<Heartbeat['topicPartitions']> = [];
  readonly terms: Heartbeat;
  #says: 'all' | 'partitions' | 'nothing' = 'all';

  constructor(speaker: KafkaSpeaker, terms: Partial<Heartbeat> & Pick<Heartbeat, 'groupId' | 'memberId'>) {
    this.speaker = speaker;
    this.terms = { ...unchanged, memberEpoch: 0, instanceId: null, rebalanceTimeoutMs: 300_000, ...terms };
  }

  /** The numbers, topic after topic. */
  get partitions(): number[] {
    return this.assignment.flatMap(({ partitions }) => partitions);
  }

  /** Sends the next heartbeat, and forgets the answer. */
  async send(changes: Partial<Heartbeat> = {}) {
    const topicPartitions = this.#says === 'nothing' ? null : this.assignment;
    const request = { ...this.terms, ...(this.#says !== 'all' && unchanged), memberEpoch: this.epoch, topicPartitions };
    this.#says = 'all';
    return (await this.speaker.ask(consumerGroupHeartbeat, 1, { ...request, ...changes }))!;
  }

  async beat(changes: Partial<Heartbeat> = {}) {
    const answer = await this.send(changes);
    const { errorCode, memberEpoch, assignment } = answer;
    const isOut = errorCode === ErrorCode.unknownMemberId || errorCode === ErrorCode.fencedMemberEpoch;
    if (isOut || memberEpoch < 0) [this.epoch, this.assignment] = [0, []];
    else if (errorCode === ErrorCode.none) {
      [this.epoch, this.assignment] = [memberEpoch, assignment?.topicPartitions ?? this.assignment];
      this.#says = assignment === null ? 'nothing' : 'partitions';
    }
    return answer;
  }

  /** Returns the error. */
  async commit(name: string, partitionIndex: number, committedOffset: number, epoch = this.epoch): Promise<number> {
    const { groupId, memberId, instanceId: groupInstanceId } = this.terms;
    const partitions = [{ partitionIndex, committedOffset, committedLeaderEpoch: -1, committedMetadata: null }];
    const request = { groupId, memberId, groupInstanceId, generationIdOrMemberEpoch: epoch, retentionTimeMs: -1 };
    const answer = await this.speaker.ask(offsetCommit, 9, { ...request, topics: [{ name, partitions }] });
    return answer!.topics[0]!.partitions[0]!.errorCode;
  }
}
