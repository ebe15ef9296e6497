// Types for the parts of one node that its host drives, and for the functions of the host that parts may call. `wiring.ts` creates the parts.

import type { Background } from '../background/background.ts';
import type { Backups, Restores } from '../backup/api.ts';
import type { Copies } from '../backup/copies.ts';
import type { DeadLetterLists } from '../leading/dead-letter-lists.ts';
import type { Duties } from '../leading/duties.ts';
import type { LeaderBatches } from '../leading/leader-batches.ts';
import type { Leadership } from '../leading/leadership.ts';
import type { Members } from '../leading/members.ts';
import type { OutboxDriver } from '../leading/outbox-driver.ts';
import type { PolicySweep } from '../leading/policy-sweep.ts';
import type { SelectionDriver } from '../leading/selection/selection-driver.ts';
import type { TransactionDriver } from '../leading/transaction-driver.ts';
import type { RecoveredGroup } from '../log/types.ts';
import type { MetadataLease } from '../metadata-lease/metadata-lease.ts';
import type { NodeLog } from '../node-log.ts';
import type { ClusterOptions, HostEvents } from '../options.ts';
import type { LocalOrigin } from '../origin/origin.ts';
import type { Room } from '../peers/disk-space.ts';
import type { Leaders } from '../peers/leaders.ts';
import type { Mail } from '../peers/mail.ts';
import type { Neighbours } from '../peers/neighbours.ts';
import type { NodeMap } from '../peers/node-map.ts';
import type { Peers } from '../peers/peers.ts';
import type { ClusterTime } from '../peers/time.ts';
import type { Ports } from '../ports.ts';
import type { Questions } from '../questions/questions.ts';
import type { Feeds } from '../remote-reads/feeds.ts';
import type { Rebuilds } from '../replica/rebuild.ts';
import type { Replica, Turn } from '../replica/replica.ts';
import type { Replicas } from '../replica/replicas.ts';
import type { FirstGroup } from '../streams/first-group.ts';
import type { Segments } from '../streams/segments.ts';
import type { StreamService } from '../streams/stream-service.ts';
import type { Transport, TransportEvents } from '../transport/types.ts';
import type { SelfDescription } from './self-description.ts';
import type { Traffic } from './traffic.ts';

/** What the parts of a node are made from. */
export interface HostContext {
  readonly options: ClusterOptions;
  readonly ports: Ports;
  readonly log: NodeLog;
  /** The segments of streams. */
  readonly segments: Segments;
  readonly background: Background;
  /** The groups found in the log at start. */
  readonly recovered: readonly RecoveredGroup[];
  /** The groups found in the log of streams. */
  readonly recoveredStreams: readonly RecoveredGroup[];
  readonly rescuedLogs: Backups['rescuedLogs'];
  readonly incarnation: number;
  readonly events: HostEvents;
  createTransport(events: TransportEvents): Transport;
}

/** The functions of the host that parts may call. */
export interface PartsHost {
  readonly turn: Turn;
  /** The group has work for the end of this turn. */
  dirty(group: Replica): void;
  /** The group's replica has left this node. */
  dropped(group: Replica): void;
  /** The parts have work for the end of this turn. */
  schedule(): void;
  /** Looks for log files to delete or rewrite: the messages that they were kept for may be gone. */
  collect(): void;
}

export interface Parts {
  /** The groups that have a replica here, and their machines. */
  readonly replicas: Replicas;
  /** The state of the other nodes. */
  readonly peers: Peers;
  /** The node that each process belongs to. */
  readonly nodes: NodeMap;
  /** Decides which other nodes to connect to. */
  readonly neighbours: Neighbours;
  /** Frames to and from other nodes. */
  readonly mail: Mail;
  /** The lease that lets this node route by its copy of the metadata. */
  readonly lease: MetadataLease;
  /** Groups that sessions read, from a replica here or on another node. */
  readonly feeds: Feeds;
  /** Questions that nodes ask one another by name. */
  readonly questions: Questions;
  /** Knows which node leads each group. */
  readonly leaders: Leaders;
  /** Decides which groups this node should lead. */
  readonly leadership: Leadership;
  /** The cluster's time, by which entries are stamped. */
  readonly time: ClusterTime;
  /** This node's batches and sessions. */
  readonly origin: LocalOrigin;
  /** Writes the batches that this node appends as a leader. */
  readonly batches: LeaderBatches;
  /** The duties of this node as a leader, to its groups and to other nodes. */
  readonly duties: Duties;
  readonly outbox: OutboxDriver;
  /** Finishes two-phase commits. */
  readonly transactions: TransactionDriver;
  /** Finds the messages of selecting consumers. */
  readonly selection: SelectionDriver;
  /** Applies changed policies to the queues that they match. */
  readonly policySweep: PolicySweep;
  readonly deadLetterLists: DeadLetterLists;
  readonly members: Members;
  readonly selfDescription: SelfDescription;
  readonly rebuilds: Rebuilds;
  /** Room left on the disks, here and on other nodes. */
  readonly room: Room;
  readonly traffic: Traffic;
  readonly streams: StreamService;
  readonly firstStreamGroups: FirstGroup;
  /** What this node keeps for running backups. */
  readonly copies: Copies;
  readonly backups: Backups;
  readonly restores: Restores;
}
