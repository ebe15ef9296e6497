// Every limit and time of the cluster, with its default, and the events that it reports to its process. Sizes in bytes, times in milliseconds unless
// the name says ticks.

import type { Raft } from '#raft-ts';
import type { BackgroundLimits } from './background/background.ts';
import type { BackupLimits } from './backup/api.ts';
import type { EncryptionKeys } from './encryption/node-key.ts';
import type { Death, Note } from './leading/deaths.ts';
import type { EntryData, Log, LogOptions } from './log/types.ts';
import type { GroupKinds } from './machine/kinds.ts';
import type { Machine } from './machine/machine.ts';
import { replications } from './machine/metadata/members.ts';
import type { Arguments, NodeContact, Route } from './machine/metadata-types.ts';
import type { MachineVersions } from './machine/versions.ts';
import type { LeaseOptions } from './metadata-lease/holder.ts';
import type { PipeOptions } from './origin/pipe-types.ts';
import type { Address } from './ports.ts';
import type { RecordFormat } from './streams/record-format.ts';
import type { PeerAddress, TransportOptions } from './transport/types.ts';

export interface ClusterOptions {
  readonly clusterName: string;
  /** Identifies the cluster: equal on all its nodes, and different for every cluster. */
  readonly clusterId: string;
  readonly node: number;
  /** The member's name: of a node's further processes by `processName`. */
  readonly nodeName: string;
  readonly nodeUuid: string;
  readonly contact: NodeContact;
  /** The number of processes of this node, which share its disk and memory (`process-share.ts`). Default: 1. */
  readonly processes?: number;
  /** A name that the nodes of one rack or availability zone share. Default: none. */
  readonly zone?: string;
  /** Where clients reach this node: HOST:PORT by the name of the protocol. Default: none. */
  readonly doors?: Readonly<Record<string, string>>;
  /** Ascends at every start, and whenever this node was fenced. Durable before it is returned. */
  readonly nextIncarnation: () => Promise<number>;
  /**
   * The nodes that the cluster was formed with, ascending by number. The list is the same on every node for ever, also on nodes that joined later.
   * The addresses are this node's own settings, and take precedence over those in the metadata; port 0: none is set. `uuid`: from the format; absent:
   * known from the node's first opening.
   */
  readonly nodes: readonly (PeerAddress & { readonly uuid?: string })[];
  /** Further nodes to dial until the metadata has arrived and lists the nodes of the cluster. For a node that joined. Default: none. */
  readonly contacts?: readonly PeerAddress[];
  /** The address that this node reports to the others. Default: its address in `nodes`. */
  readonly address?: Address;
  /** For a further process: the address of its node's first process. It comes from the settings, so it takes precedence over the metadata. */
  readonly firstProcessAddress?: Address | undefined;
  /** The address on which this node listens for the others. */
  readonly peerListen: Address;
  readonly secret: string;
  /** Further values of the secret that other nodes may still have, or have already. */
  readonly otherSecrets?: readonly string[];
  /** Reads the headers from a message's encoded properties, because dead letters may go through a headers exchange. Default: none. */
  readonly readHeaders?: (properties: Buffer) => Arguments;
  /** Makes the properties of a dead letter. Default: unchanged. */
  readonly withDeath?: (properties: Buffer, death: Death) => Buffer;
  /** Makes the properties of a message that leaves a dead-letter queue again. Default: unchanged. */
  readonly withoutDeaths?: (properties: Buffer, noted: string, kept: Note) => Buffer;
  /** Returns a route without the selective queues that do not take a message with these properties. Default: all take it. */
  readonly selectRoute?: (route: Route, properties: Buffer) => Route;
  /** Evaluates the selectors of consumers. Default: they select nothing. */
  readonly selectors?: Selectors;
  /** Keys for messages on the disk. Default: none, and they are plain. */
  readonly encryption?: EncryptionKeys;
  /** The names of the security settings that are on at this node. This node lets no other node join without them. Default: none. */
  readonly protections?: readonly string[];
  /** Reads the keys of records. Without it, compacted streams keep all records. */
  readonly recordFormat?: RecordFormat;
  readonly limits: ClusterLimits;
  /** The kinds of groups that this code knows. Other values than the default are for tests. */
  readonly groupKinds?: GroupKinds;
  /** The machine versions that this code knows. Other values than the default are for tests. */
  readonly machineVersions?: MachineVersions;
  /** For tests: memory that a reader gives back is overwritten at once. */
  readonly overwritesBuffers?: boolean;
  /**
   * True if all other nodes are lost for good, and this one only serves its data to be saved. It then needs no majority, and does not connect to
   * other nodes. Default: false. Its data must never again be part of its cluster, which does not know the changes that this node made alone.
   */
  readonly isRescue?: boolean;
  /** False, for tests: this node behaves like a release without questions between nodes. */
  readonly answersQuestions?: boolean;
}

export type ReportEvent = (
  level: 'debug' | 'info' | 'warn' | 'error',
  event: string,
  details: Record<string, unknown>,
) => void;

export type ReportFailure = (work: string, error: unknown, details: Record<string, unknown>) => void;

/** This node has left the cluster for good. Passed to `fatal`. */
export class LeftClusterError extends Error {
  readonly code = 'left';
}

/** This node has lost its data and formed a new cluster alone, while its earlier cluster still exists. Passed to `fatal`. */
export class SecondClusterError extends Error {}

export interface HostEvents {
  /** Reports an event to the operator. */
  log: ReportEvent;
  /** The process must end: the disk failed, or this node must not be part of the cluster. */
  fatal(error: Error): void;
  /** An unexpected error has stopped background work, such as `compaction`. Nothing is half done, and the node goes on. */
  failed: ReportFailure;
  /**
   * For observers within the process, which must not change anything: called with the replicas once they are recovered. The map follows later
   * changes.
   */
  opened?(replicas: ReadonlyMap<number, WatchedReplica>, log: Pick<Log, 'cached'>): void;
}

export interface WatchedReplica {
  readonly id: number;
  readonly raft: Raft<EntryData>;
  readonly machine: Machine;
  readonly appliedIndex: number;
  /** This replica has acknowledged nothing beyond this index, not even before it was damaged. */
  readonly acknowledgedTo: number;
  /** Snapshots of a leader that this replica has begun to install. Each replaces its log. */
  readonly installations: number;
  readonly halted: Error | null;
}

/** Following a group on another node, and asking that node for messages. */
export interface FeedOptions {
  /** A feed without events sends a heartbeat this often. */
  readonly heartbeatMilliseconds: number;
  /** Without a frame for this long, another node is asked. */
  readonly silenceMilliseconds: number;
  /** If a batch waits this long while the feed's node applies nothing, another node is asked. */
  readonly lagMilliseconds: number;
  /** How long the serving replica may take to reach the state that the origin has seen. */
  readonly waitMilliseconds: number;
  /** Pause before a node is chosen again, after a refusal or if there was none. */
  readonly retryMilliseconds: number;
  /** For this long, a node that failed is asked only if there is no other. */
  readonly avoidMilliseconds: number;
  /** Size at which a frame of events or messages is sent. */
  readonly frameBytes: number;
  /** A question for messages or a queue's state is repeated after this time. */
  readonly queryMilliseconds: number;
  /** A question for a queue's state fails after this time. */
  readonly statusMilliseconds: number;
  /** Bytes of messages in one answer, beyond the first message; also the limit for bytes waiting on the way to the asking node. */
  readonly answerBytesMax: number;
  /** Maximum of questions of one node that wait here. */
  readonly questionsMax: number;
  /** Memory for entries that other nodes send ahead of leases. */
  readonly entriesBytesMax: number;
}

/** Messages sent from one group to another: dead letters. */
export interface OutboxOptions {
  /** Maximum of rows in flight from one group to another. */
  readonly rowsInFlightMax: number;
  /** Maximum bytes of rows in flight from one group to another. A single row may be larger. */
  readonly bytesInFlightMax: number;
  /** Maximum of dead letters that one entry routes. */
  readonly lettersPerRouteMax: number;
  /** An entry routes no further dead letter once those before it have this many target queues. */
  readonly queuesPerRouteMax: number;
}

/** A selector of a consumer. `Subject`: a message, decoded once for all selectors. */
export interface Selector<Subject = unknown> {
  /** The work of an evaluation is an eighth of this, plus `passes` times the bytes of the properties, in units of about 10 ns. */
  readonly weight: number;
  readonly passes: number;
  selects(subject: Subject): boolean;
}

/** No function here may throw: each later leader would meet the same message. */
export interface Selectors<Subject = unknown> {
  compile(text: string): Selector<Subject>;
  subjectOf(properties: Buffer): Subject;
}

/** What leaders spend on the selectors of consumers. */
export interface SelectionOptions {
  /** Matches that a process remembers ahead of its hand-overs. All selecting consumers share them. */
  readonly matchesMax: number;
  /** Work in one turn of the event loop, in units of about 10 ns. */
  readonly workPerTurn: number;
  /** Searches that may hold entries from the disk at the same time. */
  readonly readersMax: number;
}

/** Questions between nodes. */
export interface QuestionOptions {
  /** Maximum size of one answer. */
  readonly answerBytesMax: number;
  /** Bytes of an answer sent at a time; also the maximum size of a question. */
  readonly pieceBytes: number;
  /** Maximum of questions of one node that are answered here at a time. */
  readonly questionsMax: number;
  /** Maximum bytes of all answers that wait here until they are received. */
  readonly keptBytesMax: number;
  /** A frame without a reaction is sent again after this time. */
  readonly retryMilliseconds: number;
}

/** Limits for the free room on the disk. */
export interface DiskOptions {
  /** With less free disk space than this (or than a tenth of the disk, if that is less), publishers of the whole cluster are paused. */
  readonly freeBytesMin: number;
  /** With less free disk space than this (or than a fiftieth of the disk, if that is less), groups with a replica there take no messages. */
  readonly reserveBytes: number;
  readonly checkMilliseconds: number;
}

/** How large messages give way while the node is busy with small ones. */
export interface LargeOptions {
  /** Bytes of a large message read for a consumer at a time. */
  readonly bytesAtOnce: number;
  /** Pause after each `bytesAtOnce`; 0: none. */
  readonly restMilliseconds: number;
}

/** Groups of streams. */
export interface StreamLimits {
  /** The least number of groups that take new streams, for each node, once there are streams. */
  readonly groupsPerNode: number;
  /** A group with this many bytes of records takes no new streams. Groups are placed by how near they are to this. */
  readonly groupBytesMax: number;
  /** A group that takes this many bytes a second, as a mean over ten minutes, takes no new streams. */
  readonly groupBytesPerSecondMax: number;
  /** Reads of segments at a time. The process has few threads for files, and some must be free to write. */
  readonly readsMax: number;
  /** Memory that readers of segments have given back, and that is kept for the next reads; 0: none. */
  readonly spareBytesMax: number;
  /** A range whose records are limited by age is closed early, but not more often than this: limits count for closed ranges only. */
  readonly closeMilliseconds: number;
  /** A range with at least this many bytes of records is closed early if it keeps old files of the log in use. */
  readonly earlyCloseBytesMin: number;
  /** Any range is closed early once the log keeps this many bytes of requests with it: it keeps all entries since the range's first record. */
  readonly closeRequestBytes: number;
  /** Bytes per second of segments that are read to find damage early; 0: none. */
  readonly scrubBytesPerSecond: number;
  /** A node that leaves the cluster and is silent for so long has lost its disk: records that it alone may have count as lost. */
  readonly leftMilliseconds: number;
  readonly links: LinkLimits;
  readonly compaction: CompactionLimits;
  readonly search: SearchLimits;
  /** The log of streams is one of its own. */
  readonly log: ClusterLimits['log'];
}

/** Of segments that link to the log's files instead of copying records. */
export interface LinkLimits {
  /** A stream with fewer bytes in a range is copied; 0: all are. */
  readonly bytesMin: number;
  /** A range is copied if its log files were written more slowly. */
  readonly bytesPerSecondMin: number;
  /** A stream is copied if others' records between its own would add more than this share to the cost of reading it. */
  readonly seekShareMax: number;
  /** A range is copied if less than this share of its log files would be linked to. */
  readonly fileShareMin: number;
  /** Room of linked files that no segment needs: this share of the needed room, and `slackBytes`. Above it, the sparsest files are given up. */
  readonly wasteShareMax: number;
  readonly slackBytes: number;
  /** How often that room is counted. */
  readonly lookMilliseconds: number;
  /** With less free room on the disk, all ranges are copied. */
  readonly freeBytesMin: number;
}

/** Of searches by the records' own times. */
export interface SearchLimits {
  /** A search that takes longer ends without an answer. */
  readonly milliseconds: number;
  /** Searches of one session that run at a time. */
  readonly searchesMax: number;
  /** All searches together, and the indexing of segments, leave the event loop to others after this time. */
  readonly turnMilliseconds: number;
  /** The share of the time in which segments are indexed, while no search lacks their index; in (0, 1]. */
  readonly indexShare: number;
}

export interface CompactionLimits {
  /** How often a leader looks for a stream to compact. */
  readonly lookMilliseconds: number;
  /** A stream is compacted once this part of its records came since the last time. */
  readonly dirtyShare: number;
  /** Memory for the keys of one pass. With more keys a stream takes several passes. */
  readonly keyBytesMax: number;
  /** Ranges that are written again become one, up to this size. */
  readonly rangeBytesMax: number;
  readonly partsMax: number;
  /** A range that other replicas could not copy for this long is given up. */
  readonly copyMilliseconds: number;
}

export interface ClusterLimits {
  /** Number of Raft groups that hold queues. Fixed when the cluster is formed. */
  readonly shards: number;
  /** Number of replicas of each shard: 1, 3, 5 or 7; if there are fewer nodes, one on each. */
  readonly replication: number;
  /** The least number of shards for each process. More are made when processes join, and dropped, once empty, when they leave; never fewer than `shards`. */
  readonly shardsPerNode: number;
  /** The most members that vote on the metadata, one of each node at most; the others learn it. */
  readonly metadataVotersMax: number;
  readonly tickMilliseconds: number;
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** After a leader's connection broke, the next replica in line campaigns at once, and the others after this many ticks. */
  readonly hintDelayTicks: number;
  readonly appendBytesMax: number;
  readonly inflightBytesMax: number;
  readonly inflightMessagesMax: number;
  readonly uncommittedBytesMax: number;
  readonly snapshotChunkBytes: number;
  /**
   * Bytes per second that a new replica gets, on top of what its group writes meanwhile. A higher value completes it sooner, and leaves publishers
   * less of disks and network.
   */
  readonly catchUpBytesPerSecond: number;
  /** Bytes of entries that all groups together apply in one turn of the event loop. Each message counts 1 KiB more. */
  readonly applyBytesPerTurn: number;
  /**
   * Pause between two entries that continue the work of a larger one (messages that return, expire or are dropped, some thousands with each). In this
   * time the group's replicas leave the processors to others.
   */
  readonly workPauseMilliseconds: number;
  /** A group takes a snapshot after this many bytes or entries of log. */
  readonly snapshotEveryBytes: number;
  readonly snapshotEveryEntries: number;
  /** Maximum of batches that wait until their leader's metadata has caught up. */
  readonly parkedBatchesMax: number;
  readonly background: BackgroundLimits;
  readonly disk: DiskOptions;
  /** If a write takes longer than this, the node gives up its leaderships. */
  readonly diskStallMilliseconds: number;
  /** A node that is silent for this long gets no new messages until it is heard again. */
  readonly suspectMilliseconds: number;
  /** The metadata's leader fences a node that is silent for this long: its unsettled messages return. */
  readonly nodeDeadMilliseconds: number;
  /**
   * The metadata's leader also fences a node that is silent for this long while its machine refuses connections of two others: its process has died.
   */
  readonly nodeRefusedMilliseconds: number;
  readonly balanceMilliseconds: number;
  readonly handOverMilliseconds: number;
  /** A starting node serves no clients until its replicas have applied the entries committed without it, or until this time has passed. */
  readonly catchUpMilliseconds: number;
  /** A node is handed the groups that prefer it only after it has served for this long. */
  readonly leadAfterMilliseconds: number;
  /** Leases on the metadata. */
  readonly lease: LeaseOptions;
  readonly pipe: PipeOptions;
  readonly large: LargeOptions;
  readonly feed: FeedOptions;
  readonly outbox: OutboxOptions;
  readonly selection: SelectionOptions;
  readonly questions: QuestionOptions;
  readonly backup: BackupLimits;
  readonly streams: StreamLimits;
  readonly log: Pick<
    LogOptions,
    | 'fileBytesMax'
    | 'reusedFilesMax'
    | 'cacheBytesMax'
    | 'keptBytesMax'
    | 'pressureBytes'
    | 'spareBytes'
    | 'volatileWaitingBytesMax'
    | 'compactionBytesPerSecond'
    | 'compactionSlackBytes'
    | 'scrubBytesPerSecond'
  >;
  readonly transport: Pick<
    TransportOptions,
    'frameBytesMax' | 'handshakeMilliseconds' | 'redialMilliseconds' | 'redialMillisecondsMax'
  >;
}

const kib = 1024;
const mib = 1024 * kib;

const log: ClusterLimits['log'] = {
  fileBytesMax: 32 * mib,
  reusedFilesMax: 2,
  cacheBytesMax: 64 * mib,
  keptBytesMax: 16 * mib,
  pressureBytes: 256 * mib,
  spareBytes: 16 * mib,
  volatileWaitingBytesMax: 16 * mib,
  compactionBytesPerSecond: 32 * mib,
  compactionSlackBytes: 64 * mib,
  scrubBytesPerSecond: 4 * mib,
};

export const defaultLimits: ClusterLimits = {
  shards: 12,
  replication: 3,
  shardsPerNode: 2,
  metadataVotersMax: 7,
  tickMilliseconds: 50,
  electionTicks: 12,
  heartbeatTicks: 2,
  hintDelayTicks: 3,
  appendBytesMax: mib,
  inflightBytesMax: 16 * mib,
  inflightMessagesMax: 256,
  uncommittedBytesMax: 64 * mib,
  snapshotChunkBytes: 256 * kib,
  catchUpBytesPerSecond: 32 * mib,
  applyBytesPerTurn: 4 * mib,
  workPauseMilliseconds: 5,
  snapshotEveryBytes: 64 * mib,
  snapshotEveryEntries: 50_000,
  parkedBatchesMax: 1_000,
  background: { share: 0.2, restMillisecondsMax: 100 },
  disk: { freeBytesMin: 2048 * mib, reserveBytes: 256 * mib, checkMilliseconds: 1_000 },
  diskStallMilliseconds: 2_000,
  suspectMilliseconds: 1_000,
  nodeDeadMilliseconds: 5_000,
  nodeRefusedMilliseconds: 200,
  balanceMilliseconds: 250,
  handOverMilliseconds: 2_000,
  catchUpMilliseconds: 5_000,
  leadAfterMilliseconds: 3_000,
  lease: {
    milliseconds: 2_500,
    renewMilliseconds: 1_500,
    requestMilliseconds: 500,
    clockStepMilliseconds: 500,
    contactMilliseconds: 500,
  },
  pipe: {
    batchBytesMax: 256 * kib,
    batchesInFlightMax: 3,
    largeInFlightBytes: 4 * mib,
    windowBytes: 16 * mib,
    deadlineMilliseconds: 15_000,
    resendMilliseconds: 1_000,
    settleDelayMilliseconds: 5,
    partRestMillisecondsMax: 50,
    partsAtOnceMax: 4,
  },
  large: { bytesAtOnce: 512 * kib, restMilliseconds: 3 },
  feed: {
    heartbeatMilliseconds: 500,
    silenceMilliseconds: 1_500,
    lagMilliseconds: 1_000,
    waitMilliseconds: 1_000,
    retryMilliseconds: 100,
    avoidMilliseconds: 2_000,
    frameBytes: 256 * kib,
    queryMilliseconds: 2_000,
    statusMilliseconds: 10_000,
    answerBytesMax: 4 * mib,
    questionsMax: 1_024,
    entriesBytesMax: 8 * mib,
  },
  outbox: { rowsInFlightMax: 256, bytesInFlightMax: 256 * kib, lettersPerRouteMax: 256, queuesPerRouteMax: 16_384 },
  selection: { matchesMax: 4 * mib, workPerTurn: 100_000, readersMax: 4 },
  backup: { idleMilliseconds: 60_000, cutsMax: 4_096 },
  questions: {
    answerBytesMax: 4 * mib,
    pieceBytes: 64 * kib,
    questionsMax: 256,
    keptBytesMax: 32 * mib,
    retryMilliseconds: 500,
  },
  // Open ranges are in this log, up to 64 MiB for each group.
  streams: {
    groupsPerNode: 1,
    groupBytesMax: 64 * 1024 * mib,
    groupBytesPerSecondMax: 16 * mib,
    readsMax: 2,
    spareBytesMax: 80 * mib,
    closeMilliseconds: 600_000,
    earlyCloseBytesMin: 8 * mib,
    closeRequestBytes: 32 * mib,
    scrubBytesPerSecond: 2 * mib,
    leftMilliseconds: 600_000,
    links: {
      bytesMin: mib,
      bytesPerSecondMin: 16 * mib,
      seekShareMax: 0.25,
      fileShareMin: 0.1,
      wasteShareMax: 0.1,
      slackBytes: 256 * mib,
      lookMilliseconds: 1_000,
      freeBytesMin: 2048 * mib,
    },
    compaction: {
      lookMilliseconds: 10_000,
      dirtyShare: 0.5,
      keyBytesMax: 32 * mib,
      rangeBytesMax: 64 * mib,
      partsMax: 256,
      copyMilliseconds: 120_000,
    },
    search: { milliseconds: 20_000, searchesMax: 4, turnMilliseconds: 5, indexShare: 0.05 },
    log: { ...log, pressureBytes: 1024 * mib, scrubBytesPerSecond: 2 * mib },
  },
  log,
  transport: {
    frameBytesMax: 64 * mib,
    handshakeMilliseconds: 5_000,
    redialMilliseconds: 20,
    redialMillisecondsMax: 1_000,
  },
};

/** How long a node may route after another one has heard it: some heartbeats, however rare these are. */
export const contactMillisecondsOf = ({ lease, heartbeatTicks, tickMilliseconds }: ClusterLimits): number =>
  Math.max(lease.contactMilliseconds, 5 * heartbeatTicks * tickMilliseconds);

/** Throws an error that names the limits if some contradict each other. */
export function checkLimits(limits: ClusterLimits): void {
  const demand = (condition: boolean, sentence: string) => {
    if (!condition) throw new RangeError(sentence);
  };
  demand(limits.shards >= 1 && limits.shards <= 1024, 'shards must be between 1 and 1024');
  demand(replications.includes(limits.replication), 'replication must be 1, 3, 5 or 7');
  demand(limits.metadataVotersMax >= 1, 'metadataVotersMax must be at least 1');
  demand(limits.electionTicks >= 4 * limits.heartbeatTicks, 'electionTicks must be at least four times heartbeatTicks');
  demand(limits.inflightBytesMax >= limits.appendBytesMax, 'inflightBytesMax must be at least appendBytesMax');
  demand(
    limits.transport.frameBytesMax >= 2 * limits.appendBytesMax,
    'frameBytesMax must be at least twice appendBytesMax',
  );
  demand(
    limits.nodeDeadMilliseconds > limits.suspectMilliseconds,
    'nodeDeadMilliseconds must be more than suspectMilliseconds',
  );
  demand(
    limits.feed.silenceMilliseconds >= 2 * limits.feed.heartbeatMilliseconds,
    'silenceMilliseconds must be at least twice heartbeatMilliseconds',
  );
  demand(limits.disk.reserveBytes <= limits.disk.freeBytesMin, 'reserveBytes of the disk must be at most freeBytesMin');
  const { lease } = limits;
  demand(lease.milliseconds > lease.renewMilliseconds, 'lease.milliseconds must be more than lease.renewMilliseconds');
  demand(
    lease.renewMilliseconds >= 2 * lease.requestMilliseconds,
    'lease.renewMilliseconds must be at least twice lease.requestMilliseconds',
  );
  demand(limits.pipe.windowBytes >= 2 * limits.pipe.batchBytesMax, 'windowBytes must be at least twice batchBytesMax');
}
