// Finds offsets: the first and the next one, the first record of a time, and the one with the highest time.

import type { TimeAnswer } from '../../../../cluster/index.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { PartitionState, TopicPartition } from '../../../broker/topics/api.ts';
import type { Int64 } from '../../../message/kafka-batch/varints.ts';
import type { HandlerOf, KafkaClient } from '../client.ts';
import { codeOf, ErrorCode } from '../errors.ts';
import { noPause } from '../schemas/api.ts';
import { type deleteRecords, type listOffsets, readCommitted } from '../schemas/records.ts';
import { catchingUp } from './catching-up.ts';
import { mapTopics } from './lists.ts';

/** Times that stand for a place. */
const Place = { next: -1, first: -2, highestTime: -3 } as const;

interface Found {
  readonly offset: number;
  readonly time: Int64;
}
const none: Found = { offset: -1, time: -1 };

export const answerListOffsets: HandlerOf<typeof listOffsets> = async (client, { topics, isolationLevel }) => {
  const whenUpToDate = catchingUp(client);
  const answers = mapTopics(client, topics, 'see', async ({ name, partitions }, topic) => {
    const found = partitions.map(async ({ partitionIndex, timestamp }) => {
      const answer = (errorCode: ErrorCode, { offset, time: at }: Found) => ({
        partitionIndex,
        errorCode,
        offset,
        timestamp: at,
        leaderEpoch: offset < 0 ? -1 : 0,
      });
      if (topic instanceof BrokerError) return answer(codeOf(topic), none);
      // These times stand for places in Kafka's tiered storage.
      if (timestamp < Place.highestTime) return answer(ErrorCode.unsupportedVersion, none);
      const place = topic.partitions[partitionIndex];
      if (place === undefined) return answer(ErrorCode.unknownTopicOrPartition, none);
      const isKnown = timestamp === Place.first || (await whenUpToDate(place.group));
      const offset = isKnown ? await find(client, place, timestamp, isolationLevel === readCommitted) : null;
      return offset === null ? answer(ErrorCode.leaderNotAvailable, none) : answer(ErrorCode.none, offset);
    });
    return { name, partitions: await Promise.all(found) };
  });
  return { throttleTimeMs: noPause, topics: await answers };
};

export const answerDeleteRecords: HandlerOf<typeof deleteRecords> = async (client, { topics }) => {
  const remove = async (place: TopicPartition, offset: number) => {
    const isKnown = await new Promise<boolean>((resolve) => client.topics.whenUpToDate(place.group, resolve));
    const state = isKnown ? await stateOf(client, place) : null;
    if (state === null) return { lowWatermark: -1, errorCode: ErrorCode.requestTimedOut };
    const end = offset === Place.next ? state.next : offset;
    if (end < 0 || end > state.next) return { lowWatermark: -1, errorCode: ErrorCode.offsetOutOfRange };
    const isDone = await new Promise<boolean>((resolve) => client.topics.trim(place, end, resolve));
    if (!isDone) return { lowWatermark: -1, errorCode: ErrorCode.requestTimedOut };
    return { lowWatermark: Math.max(end, state.first), errorCode: ErrorCode.none };
  };
  const answers = mapTopics(client, topics, 'configure', async ({ name, partitions }, topic) => {
    const removed = partitions.map(async ({ partitionIndex, offset }) => {
      if (topic instanceof BrokerError) return { partitionIndex, lowWatermark: -1, errorCode: codeOf(topic) };
      const place = topic.partitions[partitionIndex];
      if (place === undefined)
        return { partitionIndex, lowWatermark: -1, errorCode: ErrorCode.unknownTopicOrPartition };
      // The latest record of each key is all that such a topic has.
      if (topic.settings['cleanup.policy']?.includes('delete') === false)
        return { partitionIndex, lowWatermark: -1, errorCode: ErrorCode.policyViolation };
      return { partitionIndex, ...(await remove(place, offset)) };
    });
    return { name, partitions: await Promise.all(removed) };
  });
  return { throttleTimeMs: noPause, topics: await answers };
};

const stateOf = (client: KafkaClient, place: TopicPartition): Promise<PartitionState | null> =>
  new Promise((resolve) => client.topics.state(place, resolve));

/** Null: no node can tell at the moment. */
async function find(
  client: KafkaClient,
  place: TopicPartition,
  time: number,
  isCommitted: boolean,
): Promise<Found | null> {
  const state = await stateOf(client, place);
  if (state === null) return null;
  if (time === Place.first) return { offset: state.first, time: -1 };
  const next = isCommitted ? (state.stable ?? state.next) : state.next;
  if (time === Place.next) return { offset: next, time: -1 };
  const target = time === Place.highestTime ? 'highest' : time;
  let forget = () => {};
  const found = await new Promise<TimeAnswer>((resolve) => {
    forget = client.onGone(client.topics.findTime(place, { ...state, next }, target, resolve));
  });
  forget();
  if (found === null) return null;
  if (found === 'none') return none;
  // A client that begins at lost records hears of the loss.
  return found.lostFrom === undefined ? found : { offset: found.lostFrom, time: -1 };
}
