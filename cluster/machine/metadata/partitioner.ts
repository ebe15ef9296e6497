// Chooses the partition of a topic for a message that does not name a partition. PURE, without state.

import { argumentOf } from './arguments.ts';
import type { TopicState } from './topic-types.ts';
import { partitionName } from './topics.ts';
import type { ArgumentValue, HeaderLookup, QueueRecord } from './topology-types.ts';

/** The header that holds the key of a Kafka record in other protocols. */
export const keyHeader = 'x-kafka-key';

/** Returns the bytes that Kafka clients get for a header value or a key. */
export function kafkaBytesOf(value: ArgumentValue): Buffer | null {
  if (value === null) return null;
  if (typeof value === 'string') return Buffer.from(value);
  if (typeof value === 'object' && 'bytes' in value) return Buffer.from(value.bytes, 'base64');
  if (typeof value === 'object' && 'int64' in value) return Buffer.from(value.int64);
  if (typeof value === 'object' && 'double' in value) return Buffer.from(`${value.double}`);
  return Buffer.from(typeof value === 'object' ? JSON.stringify(value) : `${value}`);
}

/** Returns the partition that Kafka's default partitioner chooses for a key: MurmurHash2 with Kafka's seed, modulo the partition count. */
export function partitionOfKey(key: Buffer, count: number): number {
  const factor = 0x5bd1_e995;
  let hash = 0x9747_b28c ^ key.length;
  const whole = key.length - (key.length % 4);
  for (let at = 0; at < whole; at += 4) {
    const word = Math.imul(key.readInt32LE(at), factor);
    hash = Math.imul(hash, factor) ^ Math.imul(word ^ (word >>> 24), factor);
  }
  if (whole < key.length) hash = Math.imul(hash ^ key.readUIntLE(whole, key.length - whole), factor);
  hash = Math.imul(hash ^ (hash >>> 13), factor);
  return ((hash ^ (hash >>> 15)) & 0x7fff_ffff) % count;
}

/** Returns the partition for a message that matched no partition's binding, or undefined if the message is unroutable. */
export function choosePartition(
  { name, partitions }: TopicState,
  routingKey: string,
  headers: HeaderLookup,
): QueueRecord | undefined {
  // Kafka clients see only the partitions before a gap, and a key must have the same partition for every producer.
  const hasGap = partitions.at(-1)!.number >= partitions.length;
  const count = hasGap ? partitions.findIndex(({ number }, at) => number !== at) : partitions.length;
  const key = kafkaBytesOf(argumentOf(headers(), keyHeader) ?? null);
  // In a super stream with binding keys such as `eu` and `us`, the routing key `asia` belongs to none of the partitions.
  const isNumbered = partitions[0]!.stream.name === partitionName(name, '0');
  if (count === 0 || (key === null && !isNumbered)) return undefined;
  return partitions[partitionOfKey(key ?? Buffer.from(routingKey), count)]!.stream;
}
