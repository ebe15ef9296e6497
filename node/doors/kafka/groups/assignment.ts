// What a consumer subscribes to and what it was assigned, in the formats that Kafka's consumers agree on. PURE.
//
//   subscription    i16 version, topics, and more that changes from join to join, such as the partitions that the consumer owns
//   assignment      i16 version, topics with their partitions, bytes for the consumer

import { Malformed, MessageReader } from '../wire/reader.ts';

/** The protocol type of groups whose members use these formats. */
export const ofConsumers = 'consumer';

/** An assignment of nothing: i16 version, i32 topics, i32 bytes for the consumer. */
export const noPartitions = Buffer.from([0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);

/** Empty for members that are no consumers, such as those of Kafka Connect. */
export function readAssignment(bytes: Buffer): readonly (readonly [topic: string, partition: number])[] {
  const partitions: [string, number][] = [];
  const isWhole = readTopics(bytes, (topic, reader) => {
    for (let count = reader.count(); count > 0; count--) partitions.push([topic, reader.int32()]);
  });
  return isWhole ? partitions : [];
}

/** Null: the bytes are no subscription. */
export function readSubscription(bytes: Buffer): ReadonlySet<string> | null {
  const topics = new Set<string>();
  return readTopics(bytes, (topic) => topics.add(topic)) ? topics : null;
}

/** True if both name the same topics, or neither is a subscription. */
export function isSameSubscription(first: Buffer, second: Buffer): boolean {
  const [a, b] = [readSubscription(first), readSubscription(second)];
  return a === null || b === null ? a === b : a.size === b.size && [...a].every((topic) => b.has(topic));
}

/** `take` reads what follows the name of each topic. False: the bytes have another format. */
function readTopics(bytes: Buffer, take: (topic: string, reader: MessageReader) => void): boolean {
  try {
    const reader = new MessageReader(bytes, 0, 0);
    if (bytes.length === 0 || reader.int16() < 0) return false;
    for (let topics = reader.count(); topics > 0; topics--) take(reader.text() ?? '', reader);
    return true;
  } catch (error) {
    if (error instanceof Malformed) return false;
    throw error;
  }
}
