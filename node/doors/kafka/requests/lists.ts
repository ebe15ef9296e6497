// Works through the lists of a request, which may have thousands of entries.

import type { BrokerError } from '../../../base/errors.ts';
import type { BrokerTopics, Topic, TopicUse } from '../../../broker/topics/api.ts';
import type { KafkaClient } from '../client.ts';
import { resolveTopicId } from '../topic-ids.ts';

/** Calls `work` for each entry with the topic that it names, in turns. A topic is looked up once, because that takes a step for each of its partitions. */
export function mapTopics<Asked extends { readonly name: string }, T>(
  { topics, turns }: KafkaClient,
  entries: readonly Asked[],
  use: TopicUse,
  work: (asked: Asked, topic: Topic | BrokerError) => T | Promise<T>,
): Promise<T[]> {
  const find = findOnce(repeatsIn(entries), (name) => topics.find(name, use));
  return turns.map(entries, (asked) => work(asked, find(asked.name)));
}

/** Works as `mapTopics` for entries that name their topics by ids. Null: no topic has the id. */
export function mapTopicsById<Asked extends { readonly id?: string | undefined }, T>(
  { topics, turns }: KafkaClient,
  entries: readonly Asked[],
  use: TopicUse,
  work: (asked: Asked, topic: Topic | BrokerError | null) => T,
): Promise<T[]> {
  const find = findOnce(repeatsIn(entries.map(({ id = '' }) => ({ name: id }))), (id) => findById(topics, id, use));
  return turns.map(entries, (asked) => work(asked, find(asked.id ?? '')));
}

/** Null: no topic has the id. The text of an error names the topic, so the client must not get it. */
export function findById(topics: BrokerTopics, id: string, use: TopicUse): Topic | BrokerError | null {
  const named = resolveTopicId(topics, id);
  return named === null ? null : topics.find(named.name, use);
}

function findOnce<Found>(repeated: ReadonlySet<string>, find: (key: string) => Found): (key: string) => Found {
  const found = new Map<string, Found>();
  return (key) => {
    const topic = found.get(key) ?? find(key);
    if (repeated.has(key)) found.set(key, topic);
    return topic;
  };
}

/** The names that several entries have. */
export function repeatsIn(entries: readonly { readonly name: string }[]): ReadonlySet<string> {
  const [seen, repeated] = [new Set<string>(), new Set<string>()];
  for (const { name } of entries) (seen.has(name) ? repeated : seen).add(name);
  return repeated;
}
