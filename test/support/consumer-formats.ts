// What Kafka's consumers tell each other through their group, in version 0.

import { array, bytes, int16, int32, struct, type Type, text } from '../../node/doors/kafka/wire/types.ts';
import { MessageWriter } from '../../node/doors/kafka/wire/writer.ts';

const subscription = struct({ version: int16, topics: array(text), userData: bytes });
const assignment = struct({
  version: int16,
  assignedPartitions: array(struct({ topic: text, partitions: array(int32) })),
  userData: bytes,
});

export const subscriptionOf = (topics: readonly string[], data = ''): Buffer =>
  encode(subscription, { version: 0, topics, userData: Buffer.from(data) });

export const assignmentOf = (topic: string, ...partitions: readonly number[]): Buffer =>
  encode(assignment, { version: 0, assignedPartitions: [{ topic, partitions }], userData: Buffer.alloc(0) });

function encode<T>(type: Type<T>, value: T): Buffer {
  const writer = new MessageWriter(0, false);
  type.write(writer, value);
  // A message begins with its length.
  return Buffer.concat(writer.finish()).subarray(4);
}
