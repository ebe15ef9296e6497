// Types for topics: their records, their commands, and the read-only view.
//
//   a topic in partitions `orders`   the exchange `orders`, and the streams `orders-0`, `orders-1`, … that are bound to it
//   any other stream                 a plain topic: one partition, no exchange

import type { StreamLimits } from '../streams/limits.ts';
import type { PolicyMatch } from './tenant-types.ts';
import type { Arguments, QueueRecord } from './topology-types.ts';

/** Kafka's settings of a topic, by name. The machine follows a few (`topic-limits.ts`), and stores the others. */
export type TopicSettings = Readonly<Record<string, string>>;

/** What decides, with the policies, how long the streams of a topic keep their records. */
export interface TopicTerms {
  readonly settings: TopicSettings;
  /** What applies where neither a setting nor a policy does. Null: the arguments that each stream was declared with. */
  readonly defaults: TopicSettings | null;
}

export interface TopicRecord extends TopicTerms {
  /** From the uid counter, so it is never reused. A plain topic has the uid of its stream. 0: the cluster has no records yet. */
  readonly id: number;
  readonly name: string;
  readonly isPartitioned: boolean;
  /**
   * Present if the conversion found that the topic showed other limits than its streams had: the settings that it changed, if any. The next change of
   * settings removes the list.
   */
  readonly adjusted?: readonly string[];
}

export interface PartitionRecord {
  readonly number: number;
  readonly uid: number;
  /** True if the stream was made as this partition: it stays one without its binding. False: its binding makes it one. */
  readonly isOwn: boolean;
}

/** A topic as readers of the metadata see it. */
export interface TopicState extends TopicRecord {
  readonly vhost: string;
  /** Ascending, and never empty. A deleted stream leaves a gap in the numbers. */
  readonly partitions: readonly (PartitionRecord & { readonly stream: QueueRecord })[];
}

/** How long a stream keeps its records. */
export type Retention = Pick<StreamLimits, 'age' | 'bytes' | 'compaction'>;

/** Streams NAME-KEY that a command makes, and binds by their keys. */
interface NewPartitions {
  readonly partitions: readonly (readonly [number: number, key: string])[];
  /** What the streams are declared with. */
  readonly arguments: Arguments;
  /** The policies of each stream, and last those of the exchange. `cluster/` adds this field, its callers do not. */
  readonly policies?: readonly PolicyMatch[];
}

/** Each command takes effect as a whole, or not at all. A command with an id never meets a later topic of the same name. */
export type TopicCommand =
  | ({
      readonly kind: 'createTopic';
      readonly vhost: string;
      readonly vhostUid?: number;
      readonly name: string;
    } & TopicTerms &
      NewPartitions)
  | ({ readonly kind: 'growTopic'; readonly id: number } & NewPartitions)
  | {
      readonly kind: 'configureTopic';
      readonly id: number;
      /** Null removes a setting. */
      readonly changes: Readonly<Record<string, string | null>>;
      /** True: the settings that `changes` does not name are removed. */
      readonly replacesAll: boolean;
      /** The values from which `changes` were computed; null: the setting was absent. The command is refused if the topic has others. */
      readonly expects?: Readonly<Record<string, string | null>>;
      /** The version of the policies that the streams are matched with. An outdated one is refused. `cluster/` adds this field, its callers do not. */
      readonly policiesVersion?: number;
    }
  | { readonly kind: 'deleteTopic'; readonly id: number };

/** What this view shows stays the same until `MetadataView.topologyVersion` changes, except `retention`. */
export interface TopicsView {
  /** False until the first entry of machine version 14: topics are then read from their parts, and `TopicCommand` is refused. */
  readonly hasRecords: boolean;
  /** What counts for `topicBounds.topics`. */
  readonly count: number;
  /** A topic in partitions hides a plain one of its name, unless its first partition is missing. */
  find(vhost: string, name: string): TopicState | undefined;
  /** The topic in partitions of this name, also if it lacks partition 0 and so a plain stream hides it. */
  inPartitions(vhost: string, name: string): TopicState | undefined;
  withId(id: number): TopicState | undefined;
  /** The topic in partitions that has this stream. Undefined: the stream is a plain topic, or none. */
  partitionOf(uid: number): { readonly topic: string; readonly number: number } | undefined;
  /** The topics of a virtual host, hidden ones too. */
  all(vhost: string): Iterable<TopicState>;
  /** Up to `count` topics that have a gap in their partitions, or `adjusted` settings. */
  irregular(count: number): TopicState[];
  /** Without records, settings may allow less than the streams keep: returns the topic with those that the conversion would give it. */
  reconciled(topic: TopicState): TopicState;
  /** True if a stream of the topic has other limits than `reconciled` gives. Never with records. */
  hasDrifted(topic: TopicState): boolean;
  /** The limits that the stream's group applies. Undefined: there is no such stream. */
  retention(uid: number): Retention | undefined;
}
