// What a consumer was assigned, in the format that Kafka's consumers agree on: i16 version, topics with their partitions, bytes for the consumer. PURE.

import { Malformed, MessageReader } from '../wire/reader.ts';

/** Empty for members that are no consumers, such as those of Kafka Connect. */
export function readAssignment(bytes: Buffer): readonly (readonly [topic: string, partition: number])[] {
  const partitions: [string, number][] = [];
  try {
    const reader = new MessageReader(bytes, 0, 0);
    if (bytes.length === 0 || reader.int16() < 0) return [];
    for (let topics = reader.count(); topics > 0; topics--) {
      const topic = reader.sized(true)?.toString('utf8') ?? '';
      for (let count = reader.count(); count > 0; count--) partitions.push([topic, reader.int32()]);
    }
    return partitions;
  } catch (error) {
    if (error instanceof Malformed) return [];
    throw error;
  }
}
