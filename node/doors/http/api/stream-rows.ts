// A stream and its readers, as the management API describes them. Pure.

import type { StreamStatus } from '../../../../cluster/index.ts';
import { behind, behindAtMost } from '../../../broker/consumer-groups/lags.ts';
import type { StreamGroup as GroupRecord } from '../../../broker/consumer-groups/questions.ts';
import { behindOf, type ReaderSum, recordsFrom } from '../../../broker/reader-sums.ts';
import type { Consumer, Queue, StreamGroup, StreamReader } from '../../../http-answers/index.ts';

/** The fields of a queue or stream that its shard knows. */
export type QueueState = Pick<Queue, 'state'> & Partial<Queue>;

/** Fields of a stream in lists. Times are milliseconds since 1970; null: the stream has no records. */
export function describeStream(status: StreamStatus | undefined, readers: ReaderSum | undefined): QueueState {
  if (status === undefined) return { state: 'down' };
  const { first, next, stable, last, bytes, firstTime, lastTime } = status;
  const records = next - first;
  return {
    state: 'running',
    messages: records,
    messages_ready: records,
    messages_unacknowledged: 0,
    message_bytes: bytes,
    consumers: readers?.count ?? 0,
    first_offset: first,
    next_offset: next,
    ...(stable !== undefined && { stable_offset: stable, last_offset: last }),
    first_time: firstTime,
    last_time: lastTime,
    behind: behindOf(status, readers),
  };
}

/**
 * The readers of a stream, the slowest one first: its consumers, and the readers with a name that are not connected now. `consumers`: as in lists of
 * consumers. `pushes`: by the names of their readers.
 */
export function describeReaders(
  status: StreamStatus,
  consumers: readonly Consumer[],
  pushes: ReadonlyMap<string, string>,
): readonly StreamReader[] {
  const reader = (name: string, place: number | null) => ({
    name,
    next_offset: place,
    behind: place === null ? null : recordsFrom(place, status),
  });
  const connected = consumers.map(
    ({ consumer_tag: tag, channel_details: channel, next_offset: place, ack_rate: rate }) => {
      const { connection_name: connection, number, user_provided_name: client = null, user, node } = channel;
      return { ...reader(tag, place ?? null), connection, channel: number, client, user, node, ack_rate: rate ?? null };
    },
  );
  const tags = new Set(consumers.map(({ consumer_tag: tag }) => tag));
  const away = Object.entries(status.places).flatMap(([name, place]) =>
    tags.has(name)
      ? []
      : [{ ...reader(name, place), connection: null, ...(pushes.has(name) && { push: pushes.get(name)! }) }],
  );
  return [...connected, ...away].sort(slowestFirst);
}

/** The consumer groups of Kafka's and Redis's clients in a stream, the slowest one first. */
export const describeGroups = (groups: readonly GroupRecord[], status?: StreamStatus): readonly StreamGroup[] =>
  [...describeKafkaGroups(groups), ...(status === undefined ? [] : describeRedisGroups(status))].sort(slowestFirst);

const describeRedisGroups = (status: StreamStatus): StreamGroup[] =>
  (status.redisGroups ?? []).map(({ name, next, consumers, pending }) => {
    const lag = recordsFrom(next, status);
    return { name, state: null, members: consumers, pending, next_offset: next, behind: lag, behind_max: lag };
  });

const describeKafkaGroups = (groups: readonly GroupRecord[]): StreamGroup[] =>
  groups.map(({ name, state, members, place }) => ({
    name,
    state,
    members,
    next_offset: place.offset,
    behind: behind(place),
    behind_max: behindAtMost(place),
  }));

const slowestFirst = (a: Pick<StreamReader, 'behind'>, b: Pick<StreamReader, 'behind'>): number =>
  (b.behind ?? -1) - (a.behind ?? -1);
