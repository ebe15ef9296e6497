// What members of a group subscribe to, and which topics that means. Members of one user with the same wish share a subscription: it is looked up with
// that user's rights, and stored once. PURE.

import { createHash } from 'node:crypto';

export interface Wish {
  /** A digest of `BrokerTopics.identity`. */
  readonly user: string;
  readonly names: readonly string[];
  /** A regular expression for whole names; '': none. */
  readonly pattern: string;
}

export type FoundTopic = readonly [id: number, name: string, partitions: number];

/** The topics of a wish, as they were at this `BrokerTopics.version`. */
export interface Lookup {
  readonly wish: Wish;
  readonly topics: readonly FoundTopic[];
  readonly version: string;
}

/** The version changes with every queue, so a busy cluster would cause a lookup in each heartbeat. */
const restMilliseconds = 1_000;

export const digestOf = (text: string): string => createHash('sha256').update(text).digest('base64');
export const keyOf = (wish: Wish): string => digestOf(JSON.stringify(wish));

export class Subscription {
  readonly wish: Wish;
  /** By id. */
  readonly topics: ReadonlyMap<number, FoundTopic>;
  readonly key: string;
  /** As it is stored. */
  readonly text: string;
  readonly wishBytes: number;
  readonly topicsBytes: number;
  #version = '';
  #lookedAt = Number.NEGATIVE_INFINITY;

  constructor({ wish, topics }: Pick<Lookup, 'wish' | 'topics'>) {
    this.wish = wish;
    this.topics = new Map(topics.map((topic) => [topic[0], topic]));
    this.key = keyOf(wish);
    this.text = JSON.stringify({ wish, topics });
    this.wishBytes = storedBytes(wish);
    this.topicsBytes = storedBytes(topics);
  }

  isStale(version: string, now: number): boolean {
    return version !== this.#version && now - this.#lookedAt >= restMilliseconds;
  }

  noteLookup(version: string, now: number): void {
    this.#version = version;
    this.#lookedAt = now;
  }
}

/** A row is JSON within the JSON of a command. */
export const storedBytes = (value: unknown): number => Buffer.byteLength(JSON.stringify(JSON.stringify(value)));

/** The partitions of each topic, by its id. A subscription may not have seen the latest ones yet. */
export function countsOf(subscriptions: Iterable<Subscription>): Map<number, number> {
  const counts = new Map<number, number>();
  for (const { topics } of subscriptions)
    for (const [id, , partitions] of topics.values()) counts.set(id, Math.max(partitions, counts.get(id) ?? 0));
  return counts;
}
