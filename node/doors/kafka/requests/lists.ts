// Works through the lists of a request, which may have thousands of entries.

import type { BrokerError } from '../../../base/errors.ts';
import type { BrokerTopics, Topic, TopicUse } from '../../../broker/topics/api.ts';
import type { KafkaClient } from '../client.ts';
import { resolveTopicId } from '../topic-ids.ts';

/** Kafka has two names for the field that names a topic. */
type Named = { readonly name: string } | { readonly topic: string };
export const nameOf = (asked: Named): string => ('name' in asked ? asked.name : asked.topic);
const idOf = (asked: { readonly topicId?: string | undefined }): string => asked.topicId ?? '';

/** Calls `work` for each entry with the topic that it names, in turns. A topic is looked up once, because that takes a step for each of its partitions. */
export function mapTopics<Asked extends Named, T>(
  { topics, turns }: KafkaClient,
  entries: readonly Asked[],
  use: TopicUse,
  work: (asked: Asked, topic: Topic | BrokerError) => T | Promise<T>,
): Promise<T[]> {
  const find = findOnce(repeatsIn(entries, nameOf), (name) => topics.find(name, use));
  return turns.map(entries, (asked) => work(asked, find(nameOf(asked))));
}

/** Works as `mapTopics` for entries that name their topics by ids. Null: no topic has the id. */
export function mapTopicsById<Asked extends { readonly topicId?: string | undefined }, T>(
  { topics, turns }: KafkaClient,
  entries: readonly Asked[],
  use: TopicUse,
  work: (asked: Asked, topic: Topic | BrokerError | null) => T,
): Promise<T[]> {
  const find = findOnce(repeatsIn(entries, idOf), (id) => findById(topics, id, use));
  return turns.map(entries, (asked) => work(asked, find(idOf(asked))));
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

/** The keys that several entries have. */
export function repeatsIn<Entry>(entries: readonly Entry[], keyOf: (entry: Entry) => string): ReadonlySet<string> {
  const [seen, repeated] = [new Set<string>(), new Set<string>()];
  for (const entry of entries) {
    const key = keyOf(entry);
    (seen.has(key) ? repeated : seen).add(key);
  }
  return repeated;
}
