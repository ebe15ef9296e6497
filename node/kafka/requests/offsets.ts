// Finds offsets: the first and the next one, and the first record of a time.

import {
  isLost,
  type PartitionState,
  type ReadAnswer,
  type TopicPartition,
  type TopicRecord,
} from '../../broker/topics/api.ts';
import { BrokerError } from '../../errors.ts';
import { bodyOf } from '../../message/stored.ts';
import { highestTimeOf, StoredRecords } from '../../records/batch.ts';
import { recordOf } from '../../records/mapping.ts';
import type { Int64 } from '../../records/varints.ts';
import type { HandlerOf, KafkaClient } from '../client.ts';
import { codeOf, ErrorCode } from '../errors.ts';
import { noPause } from '../messages/api.ts';
import type { deleteRecords, listOffsets } from '../messages/records.ts';
import { mapTopics } from './lists.ts';

/** Times that stand for a place. */
const Place = { next: -1, first: -2, latestRecord: -3 } as const;
const pieceBytes = 256 * 1024;
const searchedBytesMax = 64 * 1024 * 1024;

interface Found {
  readonly offset: number;
  readonly time: Int64;
}
const none: Found = { offset: -1, time: -1 };

export const answerListOffsets: HandlerOf<typeof listOffsets> = async (client, { topics }) => {
  // One question for each group, however many partitions it has.
  const fresh = new Map<number, Promise<boolean>>();
  const whenUpToDate = (group: number): Promise<boolean> => {
    let asked = fresh.get(group);
    if (asked === undefined) {
      asked = new Promise((resolve) => client.topics.whenUpToDate(group, resolve));
      fresh.set(group, asked);
    }
    return asked;
  };
  const answers = mapTopics(client, topics, 'see', async ({ name, partitions }, topic) => {
    const found = partitions.map(async ({ partition, time }) => {
      const answer = (error: ErrorCode, { offset, time: at }: Found) => ({
        partition,
        error,
        offset,
        time: at,
        epoch: 0,
      });
      if (topic instanceof BrokerError) return answer(codeOf(topic), none);
      const place = topic.partitions[partition];
      if (place === undefined) return answer(ErrorCode.unknownTopicOrPartition, none);
      const isKnown = time === Place.first || (await whenUpToDate(place.group));
      const offset = isKnown ? await find(client, place, time) : null;
      return offset === null ? answer(ErrorCode.leaderNotAvailable, none) : answer(ErrorCode.none, offset);
    });
    return { name, partitions: await Promise.all(found) };
  });
  return { pause: noPause, topics: await answers };
};

export const answerDeleteRecords: HandlerOf<typeof deleteRecords> = async (client, { topics }) => {
  const remove = async (place: TopicPartition, offset: number) => {
    const isKnown = await new Promise<boolean>((resolve) => client.topics.whenUpToDate(place.group, resolve));
    const state = isKnown ? await stateOf(client, place) : null;
    if (state === null) return { first: -1, error: ErrorCode.requestTimedOut };
    const end = offset === Place.next ? state.next : offset;
    if (end < 0 || end > state.next) return { first: -1, error: ErrorCode.offsetOutOfRange };
    const isDone = await new Promise<boolean>((resolve) => client.topics.trim(place, end, resolve));
    if (!isDone) return { first: -1, error: ErrorCode.requestTimedOut };
    return { first: Math.max(end, state.first), error: ErrorCode.none };
  };
  const answers = mapTopics(client, topics, 'configure', async ({ name, partitions }, topic) => {
    const removed = partitions.map(async ({ partition, offset }) => {
      if (topic instanceof BrokerError) return { partition, first: -1, error: codeOf(topic) };
      const place = topic.partitions[partition];
      if (place === undefined) return { partition, first: -1, error: ErrorCode.unknownTopicOrPartition };
      return { partition, ...(await remove(place, offset)) };
    });
    return { name, partitions: await Promise.all(removed) };
  });
  return { pause: noPause, topics: await answers };
};

const stateOf = (client: KafkaClient, place: TopicPartition): Promise<PartitionState | null> =>
  new Promise((resolve) => client.topics.state(place, resolve));

/** Null: no node can tell at the moment. */
async function find(client: KafkaClient, place: TopicPartition, time: number): Promise<Found | null> {
  const state = await stateOf(client, place);
  if (state === null) return null;
  if (time === Place.first) return { offset: state.first, time: -1 };
  if (time === Place.next) return { offset: state.next, time: -1 };
  if (state.first === state.next) return none;
  if (time === Place.latestRecord) {
    const answer = await read(client, place, state.next - 1);
    if (isLost(answer)) return { offset: answer.lostFrom, time: -1 };
    let latest = none;
    await client.turns.map(answer ?? [], (record) => {
      for (const found of timesOf(client, record, time))
        if (found.offset >= state.first && found.time >= latest.time) latest = found;
    });
    return latest;
  }
  return findTime(client, place, time, state.first);
}

/**
 * The first record with this time or a later one. A record is stored after its producer has given it a time, so the search begins with what was stored then.
 * If it takes too long, because producers send old times, what was stored then is the answer. `kept`: records before this offset are deleted.
 */
async function findTime(client: KafkaClient, place: TopicPartition, time: number, kept: number): Promise<Found> {
  let first: Found | null = null;
  let searched = 0;
  const firstIn = (record: TopicRecord): Found | null => {
    for (const found of timesOf(client, record, time)) if (found.time >= time && found.offset >= kept) return found;
    return null;
  };
  for (let from: number | { readonly time: number } = { time }; ; ) {
    const records = await read(client, place, from);
    // A client that begins there hears of the loss.
    if (isLost(records)) return { offset: records.lostFrom, time: -1 };
    if (records === null || records.length === 0) return none;
    first ??= { offset: Math.max(kept, records[0]!.offset), time: records[0]!.time };
    for (const record of records) {
      const found = await client.turns.run(() => firstIn(record));
      if (found !== null) return found;
      searched += record.message.bodyEnd - record.message.propertiesStart;
    }
    if (searched > searchedBytesMax) return first;
    const last = records[records.length - 1]!;
    from = last.offset + last.count;
  }
}

const read = (client: KafkaClient, place: TopicPartition, from: number | { readonly time: number }) =>
  new Promise<ReadAnswer>((resolve) => {
    client.topics.read(place, from, pieceBytes, resolve);
  });

/** Offsets and times of a message or of the records of a batch. None, if all of them are earlier than `from`. */
function* timesOf(
  { options }: KafkaClient,
  { offset, isBatch, time, message }: TopicRecord,
  from: number,
): Generator<Found> {
  const { payload, propertiesStart } = message;
  if (!isBatch) yield { offset, time: recordOf(message, time).time };
  else if (highestTimeOf(payload, propertiesStart) >= from) {
    const stored = new StoredRecords(payload, propertiesStart, bodyOf(message), options.unpackedBytesMax);
    while (stored.next()) yield { offset: offset + stored.place, time: stored.time };
  }
}
