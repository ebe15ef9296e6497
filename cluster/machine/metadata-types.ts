// Types of the metadata group: its commands, its rows for the shards, and its read-only view. Each subject has its own file.
// Commands travel as JSON in a `metadata` command; unknown kinds are refused, unknown fields ignored.

import type { GroupCommand, GroupRecord } from './metadata/group-types.ts';
import type { MemberCommand, MemberRecord, NodeCommand, NodeRecord, OriginalFormat } from './metadata/member-types.ts';
import type { Hold, RestoreCommand } from './metadata/restore-commands.ts';
import type { TenantCommand, TenantsView } from './metadata/tenant-types.ts';
import type { TopicCommand, TopicsView } from './metadata/topic-types.ts';
import type {
  Arguments,
  BindingRecord,
  ExchangeRecord,
  HeaderLookup,
  QueueRecord,
  Route,
  ShardChange,
  TopologyCommand,
} from './metadata/topology-types.ts';

export type * from './metadata/group-types.ts';
export type * from './metadata/member-types.ts';
export type { Hold, RestoreCommand, StreamTopic } from './metadata/restore-commands.ts';
export type * from './metadata/tenant-types.ts';
export type * from './metadata/topic-types.ts';
export type * from './metadata/topology-types.ts';

export type MetadataCommand =
  TopologyCommand | NodeCommand | MemberCommand | GroupCommand | TenantCommand | TopicCommand | RestoreCommand;

/** Read-only view of a metadata machine's state, on the node's own replica. */
export interface MetadataView extends TenantsView {
  readonly appliedIndex: number;
  /** The machine version of the entries that leaders write. */
  readonly machineVersion: number;
  /** Changes whenever routing may have changed. */
  readonly topologyVersion: number;
  readonly topics: TopicsView;
  /** The last uids that were given to a queue or topic, and to a virtual host. */
  readonly lastUid: number;
  readonly lastVhostUid: number;
  /** The last uid that an earlier release gave out (`Cluster.queueTag`). Undefined until machine version 36 is in force. */
  readonly lastUnsaltedUid: number | undefined;
  vhostExists(vhost: string): boolean;
  isVhostDeleted(uid: number): boolean;
  vhosts(): Iterable<string>;
  queue(vhost: string, name: string): QueueRecord | undefined;
  queueByUid(uid: number): QueueRecord | undefined;
  /** True if the last applied entry created this queue. */
  isJustMade(uid: number): boolean;
  /** The arguments that the queue's group applies: the declared ones, changed by policies and by the settings of a stream's topic. */
  effectiveArguments(uid: number): Arguments | undefined;
  /** As `effectiveArguments`, without policies. */
  ownArguments(uid: number): Arguments | undefined;
  /** The restore that is filling this queue or stream, or null. */
  holdOf(uid: number): Hold | null;
  heldQueues(): Iterable<QueueRecord>;
  exchange(vhost: string, name: string): ExchangeRecord | undefined;
  queues(): Iterable<QueueRecord>;
  exchanges(): Iterable<ExchangeRecord>;
  /** All bindings by source exchange, without the implicit ones of the default exchange. */
  bindings(): Iterable<BindingRecord>;
  bindingsFrom(vhost: string, exchange: string): Iterable<BindingRecord>;
  bindingsTo(vhost: string, kind: 'queue' | 'exchange', name: string): Iterable<BindingRecord>;
  /** True if exactly this binding exists. Arguments are compared by value. */
  isBound(binding: BindingRecord): boolean;
  /** True if a client's queue is bound to this topic exchange with exactly this pattern, and any arguments. */
  hasPattern(vhost: string, exchange: string, pattern: string): boolean;
  /** True if a binding of this topic exchange may have a pattern that begins with these literal words. */
  hasPrefix(vhost: string, exchange: string, words: readonly string[]): boolean;
  nodes(): Iterable<NodeRecord>;
  /** True if this is the node's latest incarnation, and not fenced. */
  isOpen(node: number, incarnation: number): boolean;
  /**
   * Returns the queues of a message, each at most once. Undefined: no such exchange. An empty route: no queue matches. `exchange`: '' for the default
   * exchange. `moreKeys`: further routing keys; a binding matches if any key does.
   */
  route(
    vhost: string,
    exchange: string,
    routingKey: string,
    headers: HeaderLookup,
    moreKeys?: readonly string[],
  ): Route | undefined;
  /** Routes a dead letter. `vhost`: from the row of its queue (`ShardChange`), so that a later virtual host of the same name gets no dead letters. */
  routeLetter(
    vhost: string,
    exchange: string,
    routingKey: string,
    headers: HeaderLookup,
    moreKeys?: readonly string[],
  ): Route | undefined;
  /** True if routes through this exchange depend on headers. Such a route must not be cached by routing key. */
  usesHeaders(vhost: string, exchange: string): boolean;
  /** Wanted number of replicas of each shard. There are fewer if there are too few nodes. */
  readonly replication: number;
  /** True if a cluster of two nodes has two replicas of each shard, by the rules of `machineVersion`. */
  readonly allowsTwoReplicas: boolean;
  /** What the cluster was formed with. */
  readonly original: OriginalFormat;
  /** Changes whenever members or placements may have changed. */
  readonly membersVersion: number;
  /** All nodes that ever joined, by number, including those that have left. */
  members(): Iterable<MemberRecord>;
  member(node: number): MemberRecord | undefined;
  /** The record of a group that can be placed: neither the metadata nor a volatile group. Undefined: there is none, or not any more. */
  placement(group: number): GroupRecord | undefined;
  /** The records of all groups that can be placed, by number. */
  placements(): Iterable<readonly [group: number, record: GroupRecord]>;
  /** The number of shards with which the cluster was formed. These stay for ever. */
  readonly firstShards: number;
  /** The last group number that was given. */
  readonly lastGroup: number;
  /** True for a group that was dropped, by the metadata here. Its number is never given again. */
  isDropped(group: number): boolean;
  /** Number of queues in a group, including those that are being removed. */
  queuesIn(group: number): number;
  /**
   * The nodes that vote in a group, the preferred leader first. For a shard: the voters of its placement. For the metadata group: all members that have
   * joined. For a volatile group: its node. The result is valid until `membersVersion` changes.
   */
  replicas(group: number): readonly number[];
  /** Rows for a shard or volatile group with a version in (after, upTo], ascending. */
  changes(group: number, after: number, upTo: number): ShardChange[];
}
