// Topics: streams as Kafka's clients know them, for the door that speaks their protocol. Types only.
//
//   a stream in partitions `orders` (the exchange `orders` with the streams `orders-0`, `orders-1`, …)   a topic with these partitions
//   any other stream                                                                                    a topic with one partition
//
// Every node serves every partition: it passes batches on to the leader, and reads from its own replica or another node. Clients save a hop if they ask the
// leader, whom `TopicPartition.leader` names.

import type {
  AbortedRow,
  Arguments,
  Isolation,
  LostRecords,
  TimeAnswer,
  TimeTarget,
  TopicSettings,
} from '../../../cluster/index.ts';
import type { BrokerError } from '../../base/errors.ts';
import type { StoredMessage } from '../../message/types.ts';

export interface TopicPartition {
  /** From 0. */
  readonly number: number;
  /** The name of the stream. */
  readonly stream: string;
  /** Uid of the stream, and the group that it is in. */
  readonly uid: number;
  readonly group: number;
  /** The node that clients should ask. While there is no leader, another node with a replica. */
  readonly leader: number;
  readonly replicas: readonly number[];
  /** Replicas on nodes that are up. */
  readonly inSync: readonly number[];
}

export type TopicOutline = Pick<Topic, 'id'> & { readonly partitions: number };

export interface Topic {
  /** Never that of an earlier topic. 0: the cluster has no ids of topics before every node runs this release. */
  readonly id: number;
  readonly name: string;
  /** False for a single stream: partitions cannot be added to it. */
  readonly isPartitioned: boolean;
  /** Never empty; `partitions[i].number` is `i`. */
  readonly partitions: readonly TopicPartition[];
  /** The settings that the topic was given. `BrokerTopics.settings` has the values that apply. */
  readonly settings: TopicSettings;
}

export type { TopicSettings };

export interface NewTopic {
  readonly name: string;
  /** The number of partitions, or the keys that name and bind their streams. */
  readonly partitions: number | readonly string[];
  readonly settings: TopicSettings;
  /** True: Kafka's defaults apply, or else `defaults`. False: the topic keeps records as its streams are declared, by default for ever. */
  readonly isOfKafka: boolean;
  readonly defaults?: TopicSettings;
  /** What the streams are declared with. */
  readonly arguments?: Arguments;
}

/** Each change takes the right to configure the topic and all its streams. With `isTrial` it is only checked. */
export type TopicChange = { readonly name: string; readonly isTrial?: boolean } & (
  | ({ readonly kind: 'create' } & NewTopic)
  /** Makes the topic, or adds the partitions and bindings that it lacks. An existing topic keeps its settings. `keepsUnbound`: its partitions are not bound again. */
  | ({ readonly kind: 'declare'; readonly keepsUnbound?: boolean } & NewTopic)
  | { readonly kind: 'grow'; readonly count: number }
  | {
      readonly kind: 'configure';
      /** Null removes a setting. */
      readonly changes: Readonly<Record<string, string | null>>;
      /** Changes of lists, by setting. Each applies to the value that the topic has when the change takes effect. */
      readonly edits?: Readonly<Record<string, ListEdit>>;
      /** True: the settings that `changes` does not name are removed. */
      readonly replacesAll?: boolean;
      /** Which of two topics with one name is meant: the plain stream, or the one in partitions. Absent: the one that is not hidden. */
      readonly isPlain?: boolean;
    }
  /** With `id`, a later topic of this name is not found. */
  | { readonly kind: 'delete'; readonly id?: number }
);

export interface ListEdit {
  readonly operation: 'append' | 'subtract';
  /** With commas between them. */
  readonly items: string;
}

export interface TopicChanged {
  readonly isNew: boolean;
  /** Partitions that the change has made. */
  readonly added: number;
}

export interface ShownSetting {
  readonly name: string;
  readonly kind: 'boolean' | 'text' | 'int' | 'long' | 'double' | 'list';
  /** The value that applies. */
  readonly value: string;
  /** The value that the topic was given, which a policy may shorten; null: none. */
  readonly own: string | null;
}

/** What a topic asks of the batches of Kafka's producers. */
export interface BatchRules {
  readonly bytesMax: number;
  readonly needsKeys: boolean;
  /** The node's time replaces that of the records. */
  readonly hasAppendTime: boolean;
  /** How many milliseconds the time of a record may lie before and after that of the node. */
  readonly beforeMax: number;
  readonly afterMax: number;
}

/** A node that serves clients. */
export interface TopicNode {
  readonly node: number;
  /** False: the node was reachable until a few seconds ago. */
  readonly isUp: boolean;
  /** The rack or availability zone; '': none. */
  readonly zone: string;
  /** Where clients reach the node: HOST:PORT by the name of the protocol. */
  readonly doors: Readonly<Record<string, string>>;
}

/** What a client wants to do with a topic: its user needs the right to. `see`: any right is enough. */
export type TopicUse = 'see' | 'write' | 'read' | 'configure';

/** What a read finds. Null: the stream was deleted. */
export type ReadAnswer = readonly TopicRecord[] | LostRecords | null;
/** What comes with the records of a read, as in `StreamPiece`. */
export interface ReadExtras {
  readonly giveBack?: () => void;
  readonly aborted?: readonly AbortedRow[];
}
export const isLost = (answer: ReadAnswer): answer is LostRecords => answer !== null && 'lostFrom' in answer;

/**
 * The outcome of a batch. `out-of-order`: earlier records of its producer are missing. `old-epoch`: the producer has begun again since. `no-room`, `no-majority`:
 * the batch was not stored, and a later attempt may succeed. `unknown`: it may be stored all the same. `not-open`: it is in no open transaction, and must be.
 */
export type Appended =
  | { readonly kind: 'stored'; readonly offset: number }
  | {
      readonly kind:
        | 'out-of-order'
        | 'old-epoch'
        | 'not-open'
        | 'too-many-producers'
        | 'no-room'
        | 'rate-limit'
        | 'no-majority'
        | 'unknown'
        | 'refused'
        | 'gone';
    };

export interface PartitionState {
  /** Offset of the first record that is left, and of the next one to come. */
  readonly first: number;
  readonly next: number;
  /** No record before this offset is in an open transaction. Absent: `next`. */
  readonly stable?: number;
  readonly bytes: number;
}

/** A message, or a batch of Kafka's format, which takes several offsets and whose properties are its head. */
export interface TopicRecord {
  readonly offset: number;
  /** Offsets that it takes. */
  readonly count: number;
  /** When it was stored, in milliseconds since 1970. */
  readonly time: number;
  readonly isBatch: boolean;
  readonly message: StoredMessage;
}

export interface BrokerTopics {
  readonly clusterId: string;
  /** Sessions with the same one have the same rights. */
  readonly identity: string;
  /** Changes when topics or permissions may have changed. */
  readonly version: string;
  /** False until the upgrade to this release is finished. Until then topics have no ids, and keep no `defaults` but Kafka's. */
  readonly hasRecords: boolean;
  /** Replicas of each partition of a new topic. */
  readonly replicas: number;
  /** Partitions that a topic can be made with, or grow to. */
  readonly partitionsMax: number;
  /** This node, and the nodes that clients can reach. */
  readonly node: number;
  nodes(): readonly TopicNode[];
  /** The number of nodes in the cluster, up or not. */
  countNodes(): number;
  /** True if a node or process of the cluster has this id, up or not. */
  hasNode(node: number): boolean;
  /** All topics of the virtual host that the user may see, by name. */
  all(): readonly Topic[];
  /** The names of all topics of the virtual host, also of those that the user may not see. */
  names(): readonly string[];
  /** Takes no step for each partition, unlike `find`. Null: the topic is missing, or the user may not see it. */
  outline(name: string): TopicOutline | null;
  /** `not-found`, or `access-refused`. A user without any right on the name learns nothing of it. */
  find(name: string, use: TopicUse): Topic | BrokerError;
  /** The name of the topic with this id in the virtual host, or null. Only `find` says whether the user may learn it. */
  nameOf(id: number): string | null;
  /** True if `find` would allow this use. The question counts as no refusal. */
  allows(topic: Topic, use: TopicUse): boolean;
  /** Why the user may no longer read a topic that `find` has returned, or null. */
  readRefusal(topic: Topic): BrokerError | null;
  /** The topic and partition of a stream; null: the user may not see it, or it is none. */
  placeOf(uid: number): { readonly topic: string; readonly partition: number } | null;
  /** Why the user may not be in a consumer group, or null: it takes the right to read the group's name. */
  groupRefusal(name: string): BrokerError | null;
  /** The same question for lists, where a group that is left out is no refusal. */
  seesGroup(name: string): boolean;
  /** The user has changed this group: the audit log gets an entry. */
  noteGroup(event: 'deleteGroup' | 'resetGroup', name: string): void;
  /**
   * Stores a checked batch of this many records. Batches of one session are stored in the order of the calls. Its bytes must never change. `reply` is called once, unless the session
   * ends. `isUnacknowledged`: the producer waits for no answer, so the batch waits here for a rate limit, also if its connection ends meanwhile.
   */
  append(
    partition: TopicPartition,
    batch: Buffer,
    records: number,
    reply: (outcome: Appended) => void,
    isUnacknowledged?: boolean,
  ): void;
  /** Milliseconds that a producer should wait before its next batch, because of the limits of its user or virtual host; 0: none. */
  readonly waitMilliseconds: number;
  /** Removes the records before an offset. False: it is not known whether they are removed. */
  trim(partition: TopicPartition, offset: number, reply: (isDone: boolean) => void): void;
  /** Null: the stream was deleted, or no node answers in time. */
  state(partition: TopicPartition, reply: (state: PartitionState | null) => void): void;
  /** Calls `done` once `state` has everything that was confirmed before this call. False: that takes too long. */
  whenUpToDate(group: number, done: (isUpToDate: boolean) => void): void;
  /** Finds a record by its own time, among those that `state` has named. Returns a function that gives up: the search then ends early, with null. */
  findTime(
    partition: TopicPartition,
    state: PartitionState,
    target: TimeTarget,
    reply: (answer: TimeAnswer) => void,
  ): () => void;
  /**
   * Reads records from an offset on, until they have about `bytesMax` bytes; at least one if there is one. Returns a function that gives up.
   */
  read(
    partition: TopicPartition,
    from: number,
    bytesMax: number,
    isolation: Isolation,
    reply: (answer: ReadAnswer, extras?: ReadExtras) => void,
  ): () => void;
  /** Counts records that the client gets. A door may read the same ones several times before it answers. */
  delivered(partition: TopicPartition, records: number): void;
  /** Calls `readable` once when there may be a record at this offset. Returns a function that stops the waiting. */
  wait(partition: TopicPartition, from: number, isolation: Isolation, readable: () => void): () => void;
  batchRules(topic: Topic): BatchRules;
  /** All of Kafka's settings of a topic. */
  settings(topic: Topic): readonly ShownSetting[];
  /** All settings of a topic that a client of Kafka would make with these settings, as far as no policy changes them. */
  newSettings(wanted: Pick<NewTopic, 'settings' | 'defaults'>): readonly ShownSetting[];
  /** Returns an id for an idempotent producer, unique in the cluster for ever. */
  newProducer(): bigint;
}
