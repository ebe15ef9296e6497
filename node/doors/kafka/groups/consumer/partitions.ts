// A topic's id and the number of a partition in one number, for sets and for storing. PURE.

const perTopic = 2 ** 20;

export const partitionOf = (topic: number, number: number): number => topic * perTopic + number;
export const topicOf = (partition: number): number => Math.floor(partition / perTopic);
export const numberOf = (partition: number): number => partition % perTopic;

/** The numbers of the partitions by the id of their topic, in ascending order. */
export function byTopic(partitions: Iterable<number>): Map<number, number[]> {
  const topics = new Map<number, number[]>();
  for (const partition of Float64Array.from(partitions).sort()) {
    const topic = topicOf(partition);
    if (!topics.has(topic)) topics.set(topic, []);
    topics.get(topic)!.push(numberOf(partition));
  }
  return topics;
}
