// What a node reports of the cluster and its groups. Types only.

import type { EncryptionStatus } from './encryption/conversion.ts';
import type { DeadLetterCounts } from './leading/outbox-driver.ts';
import type { Durations } from './log/time-histogram.ts';
import type { Balance, Balances } from './machine/balance.ts';
import type { QueueStatus } from './machine/machine.ts';
import type { ZoneLoss } from './machine/metadata/zones.ts';
import type { MemberState } from './machine/metadata-types.ts';
import type { ExpiringQueue } from './machine/queue/disuse.ts';
import type { QueueLoss } from './machine/queue/ledger.ts';
import type { ShardTotals } from './machine/shard/shard.ts';
import type { StreamGap } from './streams/missing-ranges.ts';

export interface GroupStatus {
  readonly group: number;
  readonly name: string;
  readonly role: string;
  /** Node number of the leader; 0 if unknown. */
  readonly leader: number;
  readonly term: number;
  readonly commit: number;
  readonly applied: number;
  readonly lastIndex: number;
  readonly snapshotIndex: number;
  /** For each other replica, how many entries it lacks. Only the leader knows that. */
  readonly lag: readonly {
    readonly node: number;
    readonly match: number;
    readonly behind: number;
    /** The replica does not vote in the group. */
    readonly learns: boolean;
  }[];
  /** Why this replica halted; null if it works. */
  readonly halted: string | null;
  /**
   * The replica lacks something that it should have: it lost entries, and does not vote until it has them again; or records of streams are being copied from other
   * nodes.
   */
  readonly repairing: boolean;
  /** The replica has not yet applied what was committed while its node was down. The node's clients wait for that. */
  readonly catchingUp: boolean;
  /** The replica's files are damaged, or were damaged and it still lacks entries. */
  readonly damaged: boolean;
  /** Why a damaged replica is not being rebuilt yet; null if it is, or is not damaged. */
  readonly waitsFor: string | null;
  /** Other nodes that report their replica of this group as damaged or incomplete. */
  readonly damagedOn: readonly number[];
}

/** Measurements besides the status: sums since the start of the process, and present values. */
export interface ClusterMeasures {
  /** Elections this node started, and elections it won. */
  readonly elections: { readonly begun: number; readonly won: number };
  /** Time until writes were durable. */
  readonly writeTimes: Durations;
  /** Time until publishes were confirmed, measured for the first one of each batch. */
  readonly confirmTimes: Durations;
  /** Requests of this node's sessions that are not applied yet: their bytes, and the age of the oldest. */
  readonly unapplied: { readonly bytes: number; readonly milliseconds: number };
  readonly deadLetters: Readonly<DeadLetterCounts>;
  /** Numbers of each group's queues, as the replicas here know them; volatile groups are combined. */
  readonly queues: readonly {
    readonly group: string;
    readonly queues: number;
    readonly ready: number;
    readonly unsettled: number;
    /** Delayed messages that are not due yet. */
    readonly delayed: number;
    readonly departing: number;
    readonly consumers: number;
    readonly bytes: number;
    readonly lastValues: number;
  }[];
  /** The message balance of each group, as the replicas here know it; volatile groups are combined. Empty before machine version 36. */
  readonly balances: readonly (Balance & { readonly group: string })[];
  /** Streams by group. */
  readonly streams: readonly {
    readonly group: string;
    readonly streams: number;
    readonly records: number;
    readonly bytes: number;
  }[];
}

/** Queues of one group, for statistics. */
export interface OwnQueues {
  readonly group: number;
  /** True: the group's queues are streams, and `ready` counts their records. */
  readonly areStreams: boolean;
  /** Index of the last applied entry. */
  readonly applied: number;
  /** The stamp that an entry made now would get, in milliseconds since 1970. */
  readonly now: number;
  /** May be read over several turns: queues that are created or deleted meanwhile may be missing. */
  readonly queues: Iterable<QueueStatus>;
  /** Sums of the numbers of these queues. */
  totals(): ShardTotals;
  /** Index of the entry with the first ready message of a queue; 0 if there is none. */
  headOf(uid: number): number;
  readonly balances: Balances;
  /** Both are empty for streams: these do not expire, and no removal from a stream counts as a loss. */
  losses(): readonly QueueLoss[];
  expiring(): Iterable<ExpiringQueue>;
}

export interface ClusterStatus {
  readonly clusterName: string;
  readonly clusterId: string;
  readonly node: number;
  readonly name: string;
  readonly incarnation: number;
  readonly ready: boolean;
  /** This node leads nothing, for maintenance (`drain`). */
  readonly drained: boolean;
  /** True if this node runs alone, because all others are lost for good (`ClusterOptions.isRescue`). */
  readonly isRescue: boolean;
  /** The nodes of the cluster, by number. */
  readonly nodes: readonly {
    readonly node: number;
    readonly name: string;
    readonly state: MemberState;
    readonly up: boolean;
    readonly peer: string;
    readonly incarnation: number;
    readonly uuid: string;
    readonly pid: number;
    readonly amqp: string;
    readonly http: string;
    /** '': none, or not known yet. */
    readonly zone: string;
    /** Where clients find each door, by its scheme; empty until the node has described itself. */
    readonly doors: Readonly<Record<string, string>>;
    /** The number of the node's first process, which is this one if the node has one process. */
    readonly processOf: number;
    /** Why this node refuses the other one's certificate. Absent: it does not. */
    readonly certificateProblem?: string;
  }[];
  /** Nodes and processes that cannot leave now, because no other one can take their replicas. All by name. */
  readonly blockedLeaves: readonly {
    readonly name: string;
    readonly shards: number;
    /** These cannot be reached, or have low disks, and could take the replicas otherwise. */
    readonly down: readonly string[];
    readonly low: readonly string[];
  }[];
  readonly zones: {
    /** Zones whose loss would stop shards, or the metadata. */
    readonly losses: readonly ZoneLoss[];
    /** Why this node's own zone does not count yet; null: it does, or there is none. */
    readonly waitsFor: string | null;
    /** Nodes that get no new replicas, because their disks are low. */
    readonly low: readonly number[];
  };
  /** The nodes of each shard, and its target nodes; `target` is null if no move is in progress. */
  readonly placements: readonly {
    readonly group: number;
    readonly voters: readonly number[];
    readonly target: readonly number[] | null;
    /** Node number of the leader; 0 if unknown. */
    readonly leader: number;
  }[];
  /** The value in force: `setReplication` changes it. */
  readonly replication: number;
  /** The replicas that each shard should have. It has fewer after nodes have left, and until new ones have their copies. */
  readonly replicasWanted: number;
  /** This node's limit for the nodes that vote on the metadata. */
  readonly metadataVotersMax: number;
  readonly groups: readonly GroupStatus[];
  readonly log: {
    readonly files: number;
    readonly bytes: number;
    readonly cachedBytes: number;
    /** Live bytes in files behind the compaction points, as far as known. */
    readonly liveBytes: number;
    /** The upper bound for `bytes`. */
    readonly boundBytes: number;
    /** Bytes appended since the start of the process. */
    readonly appendedBytes: number;
    /** Bytes rewritten by compaction since the start of the process. */
    readonly rewrittenBytes: number;
    readonly syncs: number;
    /** Complete passes over all sealed files to find damage. */
    readonly scrubPasses: number;
    /** Bytes read to find damage in sealed files. */
    readonly scrubbedBytes: number;
    /** Damaged files that were set aside. They may be examined and deleted. */
    readonly setAside: readonly string[];
  };
  /** Whether messages are encrypted on the disk of this node. */
  readonly encryption: EncryptionStatus;
  readonly disk: {
    readonly room: 'ok' | 'low' | 'full';
    readonly free: number | null;
    readonly total: number | null;
    /** Below this many free bytes publishers are paused; null if not known yet. */
    readonly lowBytes: number | null;
  };
  /** Why publishers are paused; null if they are not. */
  readonly alarm: string | null;
  readonly streams: {
    /** Nodes whose disks are so full that streams with a replica there take no records. Publishers to queues do not wait yet. */
    readonly refusedBy: readonly number[];
    /** The largest stream with a replica on this node; null: there is none. */
    readonly largest: { readonly uid: number; readonly bytes: number } | null;
    /** Records that replicas on this node lack, and could not copy from other nodes: the first hundred gaps. */
    readonly gaps: readonly StreamGap[];
  };
}
