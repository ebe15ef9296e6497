// The metadata in a backup: a list of rows, each with a record as the cluster stores it. Backups are stored data, so every later release reads these
// rows. Types only.

import type {
  Arguments,
  BindingRecord,
  ExchangeRecord,
  Hold,
  JsonObject,
  ParameterRecord,
  PermissionRecord,
  PolicyRecord,
  StreamTopic,
  TopicPermissionRecord,
  UserRecord,
  VhostRecord,
} from '../../cluster/index.ts';

interface Named {
  readonly vhost: string;
  readonly name: string;
}

/** For the attributes of an SQS queue: the virtual hosts that the accounts in its ARNs mean. Null: the queue's own. */
interface WithAccounts {
  readonly accounts?: Readonly<Record<string, string | null>> | undefined;
}

/** Tells the row's user from a later one of that name in the same cluster. */
interface OfUser {
  readonly userUid?: number | undefined;
}

/** A durable queue or stream. */
export interface QueueRow extends Named, WithAccounts {
  readonly kind: 'queue';
  /** 0: not known, in a backup of release 0.3. */
  readonly uid: number;
  readonly group: number;
  readonly autoDelete: boolean;
  readonly arguments: Arguments;
  /** The arguments that have replaced the declared ones. */
  readonly configured?: Arguments | undefined;
  /** As in the command `restoreQueue`. */
  readonly shardOffset?: number | undefined;
  /** For a stream: the topic that it is, or is a partition of. */
  readonly topic?: string | undefined;
  /** The restore that is filling it. */
  readonly hold?: Hold | undefined;
}

/** A push, a shovel or an upstream of federation. */
export interface BridgeRow extends Named, OfUser {
  readonly kind: 'bridge';
  readonly component: string;
  /** As it is stored, with its secrets. Null: the bridge was inactive, because its user was deleted or another cluster secret had sealed it. */
  readonly definition: JsonObject | null;
  /** The uid of the stream that a shovel reads in this cluster. */
  readonly sourceUid?: number | undefined;
  /** Where the shards keep a shovel's counters, by their roles. */
  readonly cursors?: Readonly<Record<string, { readonly name: string; readonly shard: number }>> | undefined;
  /** The values of these counters. */
  readonly positions?: Readonly<Record<string, number>> | undefined;
}

/** In the order in which a restore needs them. */
export type MetadataRow =
  | ({ readonly kind: 'vhost' } & Omit<VhostRecord, 'limits'>)
  /** A restore leaves out the password, the tags and the limits of the user who runs it. */
  | ({ readonly kind: 'user' } & Pick<UserRecord, 'name' | 'accessKeys'> & Partial<Omit<UserRecord, 'uid'>>)
  | ({ readonly kind: 'topicPermission' } & TopicPermissionRecord & OfUser)
  | ({ readonly kind: 'permission' } & PermissionRecord & OfUser)
  | ({ readonly kind: 'policy' } & Omit<PolicyRecord, 'version'>)
  | ({ readonly kind: 'exchange' } & Omit<ExchangeRecord, 'predeclared'>)
  | QueueRow
  | { readonly kind: 'uids'; readonly lastUid: number; readonly lastVhostUid: number }
  | ({ readonly kind: 'topic'; readonly vhost: string; readonly stream: string } & StreamTopic)
  | ({ readonly kind: 'binding' } & BindingRecord)
  | ({ readonly kind: 'parameter' } & ParameterRecord & WithAccounts)
  | BridgeRow
  | { readonly kind: 'limits'; readonly vhost: string; readonly limits: VhostRecord['limits'] };

/** Ends the hold of a queue. */
export interface ReleaseRow extends Named, Hold {
  readonly kind: 'release';
}

export type RowOf<Kind extends MetadataRow['kind']> = Extract<MetadataRow, { readonly kind: Kind }>;

/** One request of a restore. */
export interface MetadataBatch {
  /** For a full restore: `RunningRestore.began`. Its rows keep their uids, and replace users, policies and parameters. Those of other restores replace nothing. */
  readonly run?: number | undefined;
  readonly rows: readonly (MetadataRow | ReleaseRow)[];
}
