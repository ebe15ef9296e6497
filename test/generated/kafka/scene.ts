// Makes what generated requests of Kafka name: topics with records, and a consumer group with one member and an offset.

import { expect, vi } from 'vitest';
import { findCoordinator, metadata } from '../../../node/doors/kafka/schemas/connecting.ts';
import { joinGroup, offsetCommit, syncGroup } from '../../../node/doors/kafka/schemas/groups.ts';
import { produce } from '../../../node/doors/kafka/schemas/records.ts';
import { createTopics, deleteTopics } from '../../../node/doors/kafka/schemas/topics.ts';
import { rawBatch, threeRecords } from '../../support/batches.ts';
import { KafkaSpeaker } from '../../support/kafka-world.ts';
import type { Bench } from '../bench.ts';
import type { Known } from './requests.ts';

export interface Scene extends Known {
  /** The port of the group's coordinator. */
  readonly port: number;
}

/** Only Kafka minds it: with 0 it makes no topic. */
const timeout = 30_000;
let groups = 0;

/** `hasMember` false: the group is empty. `rebalance`: the member's timeout, in milliseconds. */
export const setScene = (
  bench: Pick<Bench, 'kafkaPort'>,
  name: string,
  partitions: number,
  hasMember: boolean,
  batch = rawBatch(threeRecords(), 3),
  rebalance = 0,
  protocolType = 'consumer',
): Promise<Scene> =>
  insist(bench.kafkaPort, async (speaker) => {
    const topics = [{ name, numPartitions: partitions, replicationFactor: -1, assignments: [], configs: [] }];
    await speaker.ask(createTopics, 2, { topics, timeoutMs: timeout, validateOnly: false });
    const records = [{ name, partitionData: [{ index: 0, records: batch }] }];
    const stored = await speaker.ask(produce, 3, {
      transactionalId: null,
      acks: -1,
      timeoutMs: timeout,
      topicData: records,
    });
    expect(stored!.responses[0]!.partitionResponses[0]).toMatchObject({ errorCode: 0 });
    const group = `group-${++groups}`;
    const { port, errorCode } = (await speaker.ask(findCoordinator, 0, {
      key: group,
      keyType: 0,
      coordinatorKeys: [],
    }))!;
    expect(errorCode).toBe(0);
    const joined = await speak(port, (coordinator) =>
      fillGroup(coordinator, group, name, hasMember, rebalance, protocolType),
    );
    const asks = {
      allowAutoTopicCreation: false,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    };
    const { topicId } = (await speaker.ask(metadata, 12, { topics: [{ name }], ...asks }))!.topics[0]!;
    return { topics: [name], id: topicId, group, port, ...joined };
  });

async function fillGroup(
  speaker: KafkaSpeaker,
  group: string,
  topic: string,
  hasMember: boolean,
  rebalance: number,
  protocolType: string,
) {
  const outsider = { groupId: group, memberId: '', groupInstanceId: null };
  const topics = [
    {
      name: topic,
      partitions: [
        { partitionIndex: 0, committedOffset: 1, committedLeaderEpoch: -1, committedMetadata: 'n'.repeat(4096) },
      ],
    },
  ];
  const committed = await speaker.ask(offsetCommit, 2, {
    ...outsider,
    generationIdOrMemberEpoch: -1,
    retentionTimeMs: -1,
    topics,
  });
  expect(committed!.topics[0]!.partitions[0]).toMatchObject({ errorCode: 0 });
  if (!hasMember) return { member: '', generation: -1 };
  const wishes = {
    reason: null,
    protocolType,
    protocols: [{ name: 'range', metadata: Buffer.alloc(10_000) }],
  };
  const { memberId, generationId } = (await speaker.ask(joinGroup, 1, {
    ...outsider,
    ...wishes,
    sessionTimeoutMs: 60_000,
    rebalanceTimeoutMs: rebalance,
  }))!;
  const own = { ...outsider, memberId, generationId, protocolType: null, protocolName: null };
  expect(await speaker.ask(syncGroup, 0, { ...own, assignments: [] })).toMatchObject({ errorCode: 0 });
  return { member: memberId, generation: generationId };
}

/** Deletes the topics whose names begin so. */
export const deleteAll = (bench: Bench, prefix: string): Promise<void> =>
  insist(bench.kafkaPort, async (speaker) => {
    const all = {
      topics: null,
      allowAutoTopicCreation: false,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    };
    const names = (await speaker.ask(metadata, 1, all))!.topics
      .map(({ name }) => name!)
      .filter((name) => name.startsWith(prefix));
    const { responses } = (await speaker.ask(deleteTopics, 1, { topicNames: names, topics: [], timeoutMs: 0 }))!;
    expect(responses.filter(({ errorCode }) => errorCode !== 0)).toEqual([]);
  });

/** Retries, because an election may be in progress. */
const insist = <T>(port: number, task: (speaker: KafkaSpeaker) => Promise<T>): Promise<T> =>
  vi.waitFor(() => speak(port, task), { timeout: 60_000 });

export function speak<T>(port: number, task: (speaker: KafkaSpeaker) => Promise<T>): Promise<T> {
  const speaker = new KafkaSpeaker(port);
  return task(speaker).finally(() => speaker.end());
}
