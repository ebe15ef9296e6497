// Types of the API's answers, with only the fields that pages use. Values that a node may not know are optional, and shown as a dash.

import type { Known } from './format.ts';

export interface Details {
  readonly rate?: Known<number>;
  readonly samples?: readonly { readonly sample: number; readonly timestamp: number }[];
}

export type Stats = { readonly [name: string]: unknown } | undefined;

export interface Overview {
  /** Streams among the queues of `object_totals`. */
  readonly stream_count?: number;
  readonly object_totals?: Readonly<Record<string, Known<number>>>;
  readonly queue_totals?: {
    readonly messages?: Known<number>;
    readonly messages_ready?: Known<number>;
    readonly messages_unacknowledged?: Known<number>;
    readonly messages_ready_details?: Details;
    readonly messages_unacknowledged_details?: Details;
  };
  readonly message_stats?: Stats;
}

export interface Page<Row> {
  readonly filtered_count: number;
  readonly items: readonly Row[];
  readonly page: number;
  readonly page_count: number;
  readonly page_size: number;
  readonly total_count: number;
}

export interface Queue {
  readonly name: string;
  readonly vhost: string;
  readonly type?: string;
  readonly durable?: boolean;
  readonly auto_delete?: boolean;
  readonly exclusive?: boolean;
  readonly state?: string;
  readonly messages?: Known<number>;
  readonly messages_ready?: Known<number>;
  readonly messages_unacknowledged?: Known<number>;
  readonly messages_delayed?: Known<number>;
  readonly messages_ready_details?: Details;
  readonly messages_unacknowledged_details?: Details;
  readonly message_bytes?: Known<number>;
  readonly message_stats?: Stats;
  readonly consumers?: Known<number>;
  readonly oldest_message_seconds?: Known<number>;
  readonly leader?: Known<string>;
  readonly node?: Known<string>;
  readonly members?: readonly string[];
  readonly online?: readonly string[];
  readonly arguments?: Readonly<Record<string, unknown>>;
  readonly policy?: Known<string>;
  readonly operator_policy?: Known<string>;
  /** Only a stream has a topic, a partition number, and limits of retention. */
  readonly topic?: string;
  readonly partition?: number;
  readonly retention?: Retention;
  readonly effective_policy_definition?: Known<Readonly<Record<string, unknown>>>;
  readonly consumer_details?: readonly Consumer[];
  /** Offset of a stream's oldest record. `first_time`: when that was stored, in milliseconds since 1970. `next_offset`: what the next record gets. */
  readonly first_offset?: Known<number>;
  readonly next_offset?: Known<number>;
  readonly first_time?: Known<number>;
  /** The readers of a stream, the slowest one first. */
  readonly readers?: readonly Reader[];
  readonly groups?: readonly StreamGroup[];
  /** The present redrive, or the last one. */
  readonly redrive?: Redrive;
}

/** Null: no limit. */
export interface Retention {
  readonly milliseconds: number | null;
  readonly bytes: number | null;
  readonly compacted: boolean;
}

export interface StreamGroup {
  readonly name: string;
  readonly state: string;
  readonly members: number;
  /** Null, as `behind`: the group has committed no offset here. */
  readonly next_offset: number | null;
  readonly behind: number | null;
  /** The lag if the group begins at the first record where it has no offset. */
  readonly behind_max: number | null;
}

export interface ListedTopic {
  readonly name: string;
  readonly vhost: string;
  readonly partitions: number;
  readonly plain: boolean;
  readonly settings: Readonly<Record<string, string>>;
  readonly retention: Retention;
  /** Null, as `bytes`: a partition does not answer. */
  readonly records: number | null;
  readonly bytes: number | null;
  readonly publish_rate: number;
  readonly read_rate: number;
}

/** Oldest first. */
export type Samples = readonly (readonly [at: number, value: number])[];

export interface Topic extends ListedTopic {
  readonly first_time: number | null;
  readonly streams: readonly Queue[];
  /** The slowest one first. */
  readonly readers: readonly TopicReader[];
  readonly readers_complete: boolean;
  /** `lag_max` is that of `reader`. */
  readonly history: Readonly<Record<'publish_rate' | 'read_rate' | 'lag_max', Samples>> & {
    readonly reader: string | null;
  };
}

export interface TopicReader {
  readonly protocol: 'kafka' | 'amqp';
  readonly name: string;
  /** Only a consumer group has a state and members. */
  readonly state?: string;
  readonly members?: number;
  /** Only a reader by AMQP has a connection, which is null while it is away. */
  readonly connection?: string | null;
  readonly client?: string | null;
  readonly lag: number | null;
  readonly lag_max: number | null;
  /** The record that it reads next where its lag is greatest. */
  readonly furthest: { readonly partition: number; readonly offset: number } | null;
}

export interface Redrive {
  readonly state: 'running' | 'done' | 'cancelled' | 'failed';
  readonly total: number;
  readonly moved: number;
  /** Moved messages that have not reached their queue yet. */
  readonly on_their_way?: number;
  /** The queue to which the messages go. Null: each goes back to the queue that it came from. */
  readonly to: string | null;
}

export interface Reader {
  /** The consumer tag. */
  readonly name: string;
  /** Null: the reader is not connected. The stream keeps its place. */
  readonly connection: string | null;
  readonly channel?: number;
  /** The name that the client has given to its connection. */
  readonly client?: Known<string>;
  readonly user?: string;
  readonly node?: string;
  /** Records that it has not acknowledged. */
  readonly behind: Known<number>;
  /** Acknowledgements a second. */
  readonly ack_rate?: Known<number>;
}

export interface Consumer {
  readonly consumer_tag: string;
  readonly prefetch_count?: Known<number>;
  readonly active?: boolean;
  readonly messages_unacknowledged?: Known<number>;
  /** Acknowledgements a second. */
  readonly ack_rate?: Known<number>;
  readonly queue?: { readonly name: string; readonly vhost: string };
  readonly channel_details?: {
    readonly name?: string;
    readonly connection_name?: string;
    readonly user_provided_name?: string;
    readonly node?: string;
    readonly peer_host?: string;
    readonly peer_port?: number;
    readonly user?: string;
  };
}

export interface Exchange {
  readonly name: string;
  readonly vhost: string;
  readonly type: string;
  readonly durable: boolean;
  readonly auto_delete: boolean;
  readonly internal: boolean;
  /** The topic whose partitions are bound to this exchange. */
  readonly topic?: string;
  readonly arguments: Readonly<Record<string, unknown>>;
  readonly message_stats?: Stats;
}

export interface Binding {
  readonly source: string;
  readonly vhost: string;
  readonly destination: string;
  readonly destination_type: 'queue' | 'exchange';
  readonly routing_key: string;
  readonly arguments: Readonly<Record<string, unknown>>;
  readonly properties_key: string;
}

export interface ClusterNode {
  readonly name: string;
  readonly running: boolean;
  readonly disk_free?: Known<number>;
  readonly disk_free_alarm?: boolean;
  readonly mem_used?: Known<number>;
  /** Milliseconds. */
  readonly uptime?: Known<number>;
  readonly sockets_used?: Known<number>;
  readonly listeners: readonly { readonly protocol: string; readonly ip_address: string; readonly port: number }[];
}

/** The answer of `GET /cluster`. */
export interface ClusterView {
  readonly node: number;
  readonly name: string;
  readonly alarm: string | null;
  readonly nodes: readonly {
    readonly node: number;
    readonly name: string;
    readonly state: string;
    readonly up: boolean;
    readonly peer: string;
    readonly http: string;
    readonly amqp: string;
    /** Absent: the node has one. */
    readonly processes?: readonly { readonly name: string; readonly up: boolean }[];
  }[];
  readonly placements: readonly {
    readonly group: number;
    readonly voters: readonly number[];
    readonly target: readonly number[] | null;
    readonly leader: number;
  }[];
}

export interface Finding {
  readonly severity: 'critical' | 'warning';
  readonly kind: string;
  readonly object: {
    readonly kind: string;
    readonly name: string;
    readonly vhost?: string;
    readonly node?: string;
    readonly topic?: string;
  };
  /** Milliseconds since 1970. */
  readonly since: number;
  readonly text: string;
  readonly cause: string;
  readonly hint: string;
}
