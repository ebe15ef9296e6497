// Stores, tells and deletes the offsets of consumer groups. Only the coordinator changes them, but any node tells them.

import { BrokerError } from '../../../base/errors.ts';
import type { CommittedOffsets, GroupOffsets, OffsetsTransaction } from '../../../broker/consumer-groups/api.ts';
import { EndConnection, type HandlerOf, type KafkaClient } from '../client.ts';
import { codeOf, ErrorCode } from '../errors.ts';
import { ofConsumers } from '../groups/assignment.ts';
import { partitionOf } from '../groups/consumer/partitions.ts';
import { offsetsOf } from '../groups/coordinator.ts';
import { noPause } from '../schemas/api.ts';
import type { offsetCommit, offsetDelete, offsetFetch } from '../schemas/groups.ts';
import type { txnOffsetCommit } from '../schemas/transactions.ts';
import type { ValueOf } from '../wire/types.ts';
import { awaitNextLook, errorOf, groupFor, isMissing, memberNameOf } from './groups.ts';
import { mapTopics } from './lists.ts';

const noteLengthMax = 4096;

type Commit = Omit<ValueOf<(typeof txnOffsetCommit)['request']>, 'transactionalId' | 'producerId' | 'producerEpoch'>;

export const answerOffsetCommit: HandlerOf<typeof offsetCommit> = (client, request) => commitOffsets(client, request);

/** Null: the group's slot does not have the transaction open. */
export async function commitOffsets(client: KafkaClient, request: Commit, transaction?: OffsetsTransaction) {
  const { groupId: name, generationIdOrMemberEpoch: generation, topics } = request;
  // Other requests must not change the group between the check of the member and its commit.
  const named = await mapTopics(client, topics, 'read', (_, topic) =>
    topic instanceof BrokerError ? codeOf(topic) : topic,
  );
  const found = await groupFor(client, name);
  const partitions = () =>
    named.flatMap((topic, at) =>
      typeof topic === 'number' ? [] : topics[at]!.partitions.map((one) => partitionOf(topic.id, one.partitionIndex)),
    );
  const committer = { ...memberNameOf(request), generation, isTransactional: transaction !== undefined, partitions };
  const problem = typeof found === 'number' ? found : found.group.commitProblem(committer);
  const { keepsDetails } = client.coordinator;
  const offsets: CommittedOffsets[number][] = [];
  const answers = topics.map((asked, at) => {
    const topic = named[at]!;
    const partitions = asked.partitions.map((committed) => {
      const { partitionIndex, committedOffset: offset, committedLeaderEpoch: epoch } = committed;
      const place = typeof topic === 'number' ? undefined : topic.partitions[partitionIndex];
      const note = committed.committedMetadata ?? '';
      let error: ErrorCode = problem;
      if (typeof topic === 'number') error = topic;
      else if (place === undefined || (offset < 0 && !keepsDetails)) error = ErrorCode.unknownTopicOrPartition;
      else if (!Number.isSafeInteger(offset)) error = ErrorCode.offsetOutOfRange;
      else if (note.length > noteLengthMax) error = ErrorCode.offsetMetadataTooLarge;
      else if (problem === ErrorCode.none)
        // Negative offsets, which kafkajs commits, and leader epochs are stored and returned unchanged.
        offsets.push(keepsDetails ? [place.uid, offset, note, epoch] : [place.uid, offset, note]);
      return { partitionIndex, errorCode: error };
    });
    return { name: asked.name, partitions };
  });
  if (typeof found === 'number' || offsets.length === 0) return { throttleTimeMs: noPause, topics: answers };
  const outcome = await client.coordinator.commit(found, name, offsets, transaction);
  if (outcome === 'not-open') return null;
  const error = errorOf[outcome];
  const whole = (one: { readonly partitionIndex: number; readonly errorCode: ErrorCode }) =>
    one.errorCode === ErrorCode.none ? { ...one, errorCode: error } : one;
  return {
    throttleTimeMs: noPause,
    topics: answers.map((topic) => ({ ...topic, partitions: topic.partitions.map(whole) })),
  };
}

export const answerOffsetFetch: HandlerOf<typeof offsetFetch> = async (client, request, version) => {
  const asked = version < 8 ? [{ groupId: request.groupId, topics: request.topics }] : request.groups;
  const groups = await client.turns.map(asked, async ({ groupId, topics }): Promise<FetchedGroup> => {
    const found = await groupFor(client, groupId, { isFresh: true });
    return { group: groupId, topics, offsets: typeof found === 'number' ? found : offsetsOf(found) };
  });
  await askCoordinators(client, groups);
  const answers = await client.turns.map(groups, (group) => describeOffsets(client, group, request.requireStable));
  return {
    throttleTimeMs: noPause,
    topics: answers[0]?.topics ?? [],
    errorCode: answers[0]?.errorCode ?? ErrorCode.none,
    groups: answers,
  };
};

interface FetchedGroup {
  readonly group: string;
  /** Null: all. */
  readonly topics: readonly { readonly name: string; readonly partitionIndexes: readonly number[] }[] | null;
  offsets: GroupOffsets | ErrorCode;
}

/**
 * Fills in the offsets of groups that this node does not coordinate: librdkafka does not ask again after an error that names the coordinator, and its consumer
 * stands still. A request has one question in flight, so that a long list leaves room for the questions of others.
 */
async function askCoordinators(client: KafkaClient, groups: readonly FetchedGroup[]): Promise<void> {
  const { coordinatorMilliseconds: milliseconds } = client.options;
  let isLate = false;
  const giveUp = () => {
    isLate = true;
  };
  const [timer, stopListening] = [client.after(milliseconds, giveUp), client.onGone(giveUp)];
  try {
    for (const one of groups) {
      if (one.offsets !== ErrorCode.notCoordinator && one.offsets !== ErrorCode.coordinatorNotAvailable) continue;
      const ask = () => client.coordinator.askOffsets(client.vhost, one.group, milliseconds);
      let offsets = await ask();
      for (; offsets === null && !isLate; offsets = await ask()) await awaitNextLook(client);
      // All clients ask again on a new connection.
      if (offsets === null)
        throw new EndConnection('no coordinator responded to an offset request within kafka.coordinator.milliseconds');
      one.offsets = offsets;
      // The rest of a long list keeps its errors.
      if (isLate) return;
    }
  } finally {
    timer.cancel();
    stopListening();
  }
}

async function describeOffsets(client: KafkaClient, { group, topics, offsets }: FetchedGroup, mustBeStable: boolean) {
  const [error, stored] = typeof offsets === 'number' ? [offsets, null] : [ErrorCode.none, offsets];
  const committed = (uid: number | undefined, partitionIndex: number) => {
    const found = (uid === undefined ? undefined : stored?.get(uid)) ?? {};
    const isUnstable = mustBeStable && found.isPending === true;
    const { offset = -1, epoch = -1, note = '' } = isUnstable ? {} : found;
    const errorCode = isUnstable ? ErrorCode.unstableOffsetCommit : error;
    return { partitionIndex, committedOffset: offset, committedLeaderEpoch: epoch, metadata: note, errorCode };
  };
  if (topics !== null) {
    const named = await mapTopics(client, topics, 'see', ({ name, partitionIndexes }, topic) => {
      const places = topic instanceof BrokerError ? [] : topic.partitions;
      return { name, partitions: partitionIndexes.map((number) => committed(places[number]?.uid, number)) };
    });
    return { groupId: group, errorCode: error, topics: named };
  }
  const all = new Map<string, ReturnType<typeof committed>[]>();
  for (const [uid, { offset }] of stored ?? []) {
    const place = client.topics.placeOf(uid);
    if (place === null || offset === undefined) continue;
    const partitions = all.get(place.topic) ?? [];
    partitions.push(committed(uid, place.partition));
    all.set(place.topic, partitions);
  }
  return { groupId: group, errorCode: error, topics: Array.from(all, ([name, partitions]) => ({ name, partitions })) };
}

export const answerOffsetDelete: HandlerOf<typeof offsetDelete> = async (client, { groupId: name, topics }) => {
  const named = await mapTopics(client, topics, 'read', (_, topic) =>
    topic instanceof BrokerError ? codeOf(topic) : topic,
  );
  const refuse = (error: ErrorCode) => ({ errorCode: error, throttleTimeMs: noPause, topics: [] });
  const found = await groupFor(client, name, { isFresh: true });
  if (typeof found === 'number') return refuse(found);
  const { group, stored } = found;
  if (isMissing(found)) return refuse(ErrorCode.groupIdNotFound);
  if (group.phase !== 'Empty' && group.protocolType !== ofConsumers) return refuse(ErrorCode.nonEmptyGroup);
  const subscribed = group.subscribedTopics();
  const streams = new Set<number>();
  const answers = topics.map((asked, at) => {
    const topic = named[at]!;
    const partitions = asked.partitions.map((partitionIndex) => {
      if (typeof topic === 'number') return { partitionIndex, errorCode: topic };
      const place = topic.partitions[partitionIndex];
      if (place === undefined) return { partitionIndex, errorCode: ErrorCode.unknownTopicOrPartition };
      if (subscribed === null || subscribed.has(asked.name))
        return { partitionIndex, errorCode: ErrorCode.groupSubscribedToTopic };
      streams.add(place.uid);
      return { partitionIndex, errorCode: ErrorCode.none };
    });
    return { name: asked.name, partitions };
  });
  const hasNothing = stored === undefined || streams.size === 0;
  const error = hasNothing ? ErrorCode.none : errorOf[await client.coordinator.drop(found, name, [...streams])];
  return error === ErrorCode.none ? { errorCode: error, throttleTimeMs: noPause, topics: answers } : refuse(error);
};
