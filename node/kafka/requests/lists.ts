// Works through the lists of a request, which may have thousands of entries.

import type { Topic, TopicUse } from '../../broker/topics/api.ts';
import type { BrokerError } from '../../errors.ts';
import type { KafkaClient } from '../client.ts';

/** Calls `work` for each entry with the topic that it names, in turns. A topic is looked up once, because that takes a step for each of its partitions. */
export function mapTopics<Asked extends { readonly name: string }, T>(
  { topics, turns }: KafkaClient,
  entries: readonly Asked[],
  use: TopicUse,
  work: (asked: Asked, topic: Topic | BrokerError) => T | Promise<T>,
): Promise<T[]> {
  const repeated = repeatsIn(entries);
  const found = new Map<string, Topic | BrokerError>();
  return turns.map(entries, (asked) => {
    const topic = found.get(asked.name) ?? topics.find(asked.name, use);
    if (repeated.has(asked.name)) found.set(asked.name, topic);
    return work(asked, topic);
  });
}

/** The names that several entries have. */
export function repeatsIn(entries: readonly { readonly name: string }[]): ReadonlySet<string> {
  const [seen, repeated] = [new Set<string>(), new Set<string>()];
  for (const { name } of entries) (seen.has(name) ? repeated : seen).add(name);
  return repeated;
}
