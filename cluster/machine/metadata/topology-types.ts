// Types for queues, exchanges and bindings, for their commands, and for the rows that tell shards about changes.

import type { PipeId } from '../machine.ts';
import type { PolicyMatch } from './tenant-types.ts';

/**
 * A value of an AMQP table, as JSON. Integers beyond 2^53 are { int64: "…" }, byte strings are { bytes: base64 }. A whole number that a client sent
 * as a double is { double: … }, but only on the node that received it: commands have the plain number.
 */
export type ArgumentValue =
  | null
  | boolean
  | number
  | string
  | { readonly int64: string }
  | { readonly double: number }
  | { readonly bytes: string }
  | { readonly timestamp: number }
  | { readonly decimal: readonly [scale: number, value: number] }
  | readonly ArgumentValue[]
  | { readonly table: Arguments };
export type Arguments = { readonly [name: string]: ArgumentValue };

export type RoutingType =
  'direct' | 'fanout' | 'topic' | 'headers' | 'x-modulus-hash' | 'x-consistent-hash' | 'x-jms-topic';
/** An exchange of type `x-delayed-message` routes like one of the type that its argument `x-delayed-type` names. */
export type ExchangeType = RoutingType | 'x-delayed-message';

/** Identifies a connection in the whole cluster. Exclusive queues belong to a connection. */
export interface ConnectionId {
  readonly node: number;
  readonly incarnation: number;
  readonly connection: number;
}

/**
 * `vhostUid`: uid of the intended virtual host, so that the command never applies to a later one of the same name. Absent: any virtual host of that
 * name. `cluster/` adds this field, its callers do not.
 */
export type TopologyCommand =
  | {
      readonly kind: 'declareQueue';
      readonly vhost: string;
      readonly vhostUid?: number;
      readonly name: string;
      readonly durable: boolean;
      readonly autoDelete: boolean;
      readonly exclusive: ConnectionId | null;
      readonly arguments: Arguments;
      /** The declaring node's incarnation. Its end deletes exclusive and non-durable queues. The owner of an exclusive queue is a connection of it. */
      readonly home: PipeId;
      /** Shards that the declaring node leads: preferred as long as the queues stay evenly spread. */
      readonly near?: readonly number[];
      /** The shard for a durable queue, if that takes new queues. Since machine version 23. */
      readonly shard?: number;
      /** The policies that the node matched to the queue. Absent: the virtual host has no policies. `cluster/` adds this field, its callers do not. */
      readonly policies?: PolicyMatch;
    }
  /** Removes exactly this queue (not a later one of the same name) and its bindings. */
  | { readonly kind: 'deleteQueue'; readonly uid: number }
  /** Replaces the arguments that a queue's group applies. The declared ones stay in its record. */
  | {
      readonly kind: 'configureQueue';
      readonly uid: number;
      readonly arguments: Arguments;
      /** No effect if an earlier command has set an `x-expires` that is at least as late. Since machine version 22. */
      readonly lengthens?: boolean;
    }
  /** Deletes all exclusive queues of a connection. */
  | { readonly kind: 'deleteExclusive'; readonly owner: ConnectionId }
  | {
      readonly kind: 'declareExchange';
      readonly vhost: string;
      readonly vhostUid?: number;
      readonly name: string;
      readonly type: ExchangeType;
      readonly durable: boolean;
      readonly autoDelete: boolean;
      readonly internal: boolean;
      readonly arguments: Arguments;
      /** The policies that the node matched to the exchange, as in `declareQueue`. */
      readonly policies?: PolicyMatch;
    }
  | {
      readonly kind: 'deleteExchange';
      readonly vhost: string;
      readonly vhostUid?: number;
      readonly name: string;
      readonly ifUnused: boolean;
    }
  | {
      readonly kind: 'bind' | 'unbind';
      /** For a binding that makes a stream a partition, as in `configureTopic`. */
      readonly policiesVersion?: number;
      readonly vhost: string;
      readonly vhostUid?: number;
      readonly source: string;
      readonly destination: { readonly kind: 'queue' | 'exchange'; readonly name: string };
      readonly routingKey: string;
      readonly arguments: Arguments;
    }
  /** A shard or volatile group has applied all rows up to this version, so the metadata deletes them. */
  | { readonly kind: 'shardApplied'; readonly shard: number; readonly version: number };

/** A row: a change that a shard or volatile group must apply. `version`: index of the metadata entry that made the row. */
export type ShardChange =
  | {
      readonly kind: 'create';
      readonly version: number;
      readonly uid: number;
      /** The virtual host for `MetadataView.routeLetter`. When a dead letter is routed, the virtual host may be deleted. */
      readonly vhost: string;
      readonly name: string;
      readonly autoDelete: boolean;
      readonly arguments: Arguments;
    }
  /** Replaces all arguments that the group applies to the queue. They include its policies. */
  | { readonly kind: 'configure'; readonly version: number; readonly uid: number; readonly arguments: Arguments }
  | { readonly kind: 'delete'; readonly version: number; readonly uid: number }
  | { readonly kind: 'fence'; readonly version: number; readonly node: number; readonly incarnation: number };

export interface QueueRecord {
  /** The queue's uid, which is never reused. It fits 32 bits. */
  readonly uid: number;
  readonly vhost: string;
  readonly name: string;
  /** Number of the group that holds the queue: a shard, or the volatile group of its home. */
  readonly shard: number;
  /** The incarnation whose end deletes this exclusive or non-durable queue. Null: the queue is in a shard. */
  readonly home: PipeId | null;
  readonly durable: boolean;
  readonly autoDelete: boolean;
  readonly exclusive: ConnectionId | null;
  /** The arguments as declared. */
  readonly arguments: Arguments;
}

export interface ExchangeRecord {
  readonly vhost: string;
  readonly name: string;
  readonly type: ExchangeType;
  readonly durable: boolean;
  readonly autoDelete: boolean;
  readonly internal: boolean;
  readonly arguments: Arguments;
  /** Predeclared: cannot be deleted or redeclared differently. */
  readonly predeclared: boolean;
}

/** A binding in commands and in `MetadataView`. */
export interface BindingRecord {
  readonly vhost: string;
  readonly source: string;
  readonly destination: { readonly kind: 'queue' | 'exchange'; readonly name: string };
  readonly routingKey: string;
  readonly arguments: Arguments;
}

/** Where one publish goes: queues per shard. Immutable; valid while `metadata.topologyVersion` is unchanged. */
export interface Route {
  readonly shards: readonly { readonly shard: number; readonly queues: readonly number[] }[];
  /** Queues that get a copy which nobody waits for, and that are no part of the route (`own-queues.ts`). Absent: none. */
  readonly broadcasts?: Route['shards'];
  /** The queues of `shards` that only selective bindings lead to, with the arguments of these (`selective.ts`). Absent: none. */
  readonly selective?: ReadonlyMap<number, readonly Arguments[]>;
  /** Another message with the same routing key can have another route, so this route must not be cached. */
  readonly dependsOnHeaders?: true;
  /** Selective bindings have been evaluated, so the route is that of one message. */
  readonly isNarrowed?: true;
}

/** Decodes the headers of a message. Called only if an exchange routes by headers. */
export type HeaderLookup = () => Arguments;
