// The interfaces between the parts of the broker: a channel's view of its session, a session's view of the broker. Types only, so that no file has to
// import its owner.

import type {
  Clock,
  Cluster,
  ConnectionId,
  GroupLimits,
  NewLease,
  Pipe,
  QueueRecord,
  Random,
  Route,
} from '../../cluster/index.ts';
import type { SettingsUserOptions } from '../access/logins.ts';
import type { BrokerError } from '../base/errors.ts';
import type { SharedTurns } from '../base/shared-turns.ts';
import type { BatchLimits } from '../message/kafka-batch/batch.ts';
import type {
  AuditEntry,
  LeasedMessage,
  Publication,
  ReceiveRequest,
  Reply,
  SessionInfo,
  Settlement,
  Traits,
} from './api.ts';
import type { ConnectionCounts } from './connection-counts.ts';
import type { BrowsingLine } from './consume/browsing-line.ts';
import type { Deliveries } from './consume/deliveries.ts';
import type { GroupStore } from './consumer-groups/api.ts';
import type { StreamCommits } from './entries/commits.ts';
import type { Lines } from './entries/lines.ts';
import type { Reads } from './entries/reads.ts';
import type { Retries } from './entries/retries.ts';
import type { Gate, Held } from './gate.ts';
import type { KeptPieces } from './kept-pieces.ts';
import type { BrokerLists, ListEvents } from './lists/api.ts';
import type { Links } from './lists/links.ts';
import type { Pacer } from './pacer.ts';
import type { PublishRates } from './publish/rates.ts';
import type { Tickets } from './publish/tickets.ts';
import type { Rights } from './rights.ts';
import type { ConsumerTally, RouteTally, Tallies } from './tallies.ts';
import type { ProducerIds } from './topics/producer-ids.ts';
import type { TopicTable } from './topics/table.ts';
import type { Removals } from './topology/removals.ts';
import type { BindingLimits, SelectiveBindings } from './topology/selective-bindings.ts';
import type { Traffic } from './traffic.ts';

export interface BrokerOptions extends SettingsUserOptions {
  /** Keeps an entry of the audit log. Absent: there is none. */
  readonly note?: ((entry: AuditEntry) => void) | undefined;
  /** Delays an answer while the audit log is far behind, so that clients cannot add entries faster than the disk takes them. */
  readonly whenAudited?: ((answer: () => void) => void) | undefined;
  /** Messages leased ahead to a consumer without a limit of its own, beyond those that its socket has taken. */
  readonly consumerWindow: number;
  /** Messages leased ahead to a quick consumer beyond its own limit, at most; 0: none. */
  readonly reserveMax: number;
  /** Messages leased beyond a consumer's limit return to their queue if it takes longer than this for its present one. Slower consumers get none. */
  readonly reserveMilliseconds: number;
  /** Longest wait of a purge or a get for messages in reserves. */
  readonly reserveWaitMilliseconds: number;
  /** While other clients are busy, deliveries to a consumer pause as long as the last ones took, at most this time. */
  readonly consumerRestMillisecondsMax: number;
  /** A message that exceeds the channel-wide limit returns to its queue after this time. */
  readonly parkedMilliseconds: number;
  /** After rejections, an empty result waits up to this time for dead letters in flight. */
  readonly lettersMilliseconds: number;
  /** Longest wait of a move or a fan-out for its messages to reach other shards. */
  readonly relayMilliseconds: number;
  /** Room for routes in the entry of a transaction, beside that for its messages. */
  readonly routesBytesMax: number;
  /** Bytes of the messages at which connections wait during disk alarms. */
  readonly alarmBytesMax: number;
  /** What is unpacked of Kafka's batches for readers of other protocols. */
  readonly batchLimits: BatchLimits;
  /** Largest arguments of a queue, exchange or binding. */
  readonly argumentsBytesMax: number;
  readonly selectorLimits: BindingLimits;
  /** Consumers with a selector on one queue. */
  readonly selectingMax: number;
  /** The selectors of the consumers of one virtual host in one shard. */
  readonly selectingBytesMax: number;
  /** Longest time that a consumer of a durable queue may keep a message, unless an argument sets another; 0: no limit. */
  readonly consumerTimeoutMilliseconds: number;
  /** Longest wait of a declaration for an earlier queue of that name to be deleted. */
  readonly removalMilliseconds: number;
  /** Longest wait of a declaration while a client of another node owns an exclusive queue of that name. */
  readonly lockedMilliseconds: number;
  /** Messages that wait for the subscribers of one virtual host, beyond which transient ones are dropped. */
  readonly broadcastBacklogMax: number;
  /** Longest wait of a new subscription for the broadcasts that are on their way. */
  readonly broadcastMilliseconds: number;
  /** For virtual hosts without a default type. Absent: classic. */
  readonly defaultQueueType?: 'classic' | 'quorum';
  /** Retained messages of one virtual host. */
  readonly retainedMax: number;
  /** Longest wait of a session for the end of another one with its name. */
  readonly takeoverMilliseconds: number;
  readonly lists: ListOptions;
  readonly pubSub: PubSubOptions;
}

export interface PubSubOptions {
  /** Subscriptions of Redis's clients in one virtual host. */
  readonly subscriptionsMax: number;
  /** The sum of `globWeight` of their distinct patterns. */
  readonly patternsMax: number;
  /** Longest wait for a process to tell its subscribers. */
  readonly questionMilliseconds: number;
}

export interface ListOptions {
  /** A queue that a push has made goes after it was empty for this time. */
  readonly idleMilliseconds: number;
  /** Longest time that a transaction is put off, for lists that are not ready. */
  readonly deadlineMilliseconds: number;
  /** Elements in the answers of one transaction. */
  readonly elementsMax: number;
  /** Lists that one session watches. */
  readonly keysMax: number;
  /** Lists that all sessions of this process watch or wait for. */
  readonly watchedMax: number;
  /** Sessions of this process that wait for an element. */
  readonly waitingMax: number;
  /** Room in an entry for transactions, without their values. */
  readonly commandBytesMax: number;
  /** A virtual host has this many locks at most. */
  readonly locksMax: number;
  readonly groupLimits: GroupLimits;
}

/** Leases messages for a time, for clients without a connection. `receivers.ts` implements it. */
export interface LeaseReceivers {
  /** Returns a function that gives up: no reply follows, and the messages return. */
  receive(queue: QueueRecord, request: ReceiveRequest, reply: Reply<readonly LeasedMessage[]>): () => void;
}

/** What this node knows of a worker with a prefetch, and the messages that wait until it has room. */
export interface Reserve {
  readonly waiting: Deliveries<Consumer>;
  /** Time of one job, smoothed: a longer job counts at once, shorter ones slowly. */
  jobMilliseconds: number;
  /** When the client last settled a message, or got one after it had none. */
  movedAt: number;
}

/** Leases messages ahead to quick workers. `reserves.ts` implements it. */
export interface WorkerReserves {
  /** Takes a new lease, unless the client has room for it: then this returns false. */
  keep(consumer: Consumer, lease: NewLease): boolean;
  /** The client has settled `count` messages, and gets the next ones. */
  settled(consumer: Consumer, count: number): void;
  /** Returns the consumer's reserve to the queue, in its place and uncounted, also what is still on its way. It stays empty until the next `settled`. */
  release(consumer: Consumer): void;
  /** Empties the reserve, whose leases the caller must return. Returns the ordinal of the first one; null: there is none. */
  take(consumer: Consumer): number | null;
}

export interface Credit {
  /** The deliveries that the client still allows. */
  count: number;
  drain: Drain | null;
  readonly delivering: {
    /** Forgets a consumer's leases that wait for the socket. Its `deliveredTo` must be beyond them. */
    dropWaiting(consumer: Consumer): void;
    /** Asks for the channel's `pump` at the end of this turn. */
    resumeSoon(): void;
  };
}

/** A client's request for all that is ready now (`credits.ts`). */
export interface Drain {
  drained(): void;
  /** Until then it waits for messages that are being returned, and for the search of a selector. */
  readonly deadline: number;
  stage: 'due' | 'asking' | 'empty';
  /** The consumer's `nextLease` after the last look at the queue. */
  lookedAt: number;
  /** The queue's ready messages at that look. */
  ready: number;
}

/** A consumer of a stream. */
export interface Reading {
  readonly tally: ConsumerTally;
  readonly queue: QueueRecord;
  /** Everything before this offset is acknowledged; null: the stream has not told yet where the reader begins. */
  readonly acknowledgedTo: number | null;
  /** The name under which the stream keeps its place; null: none. */
  readonly name: string | null;
}

/** The broker, as its sessions and channels see it. */
export interface BrokerContext {
  readonly cluster: Cluster;
  readonly options: BrokerOptions;
  readonly clock: Clock;
  readonly random: Random;
  /** True from the moment at which this process begins to disconnect its clients in order to stop. */
  readonly isStopping: boolean;
  /** This node's consumers by number. */
  readonly consumers: Map<number, Consumer>;
  /** This node's consumers of streams, which lease nothing. */
  readonly streamReaders: Set<Reading>;
  /** Shared by all readers that get single records of Kafka's batches. */
  readonly unpacking: Pacer;
  readonly readingTurns: SharedTurns;
  /** For the selectors of bindings. */
  readonly selectingTurns: SharedTurns;
  readonly keptPieces: KeptPieces;
  readonly browsingLine: BrowsingLine;
  readonly removals: Removals;
  readonly selectiveBindings: SelectiveBindings;
  readonly receivers: LeaseReceivers;
  readonly reserves: WorkerReserves;
  readonly tickets: Tickets;
  readonly links: Links;
  readonly lines: Lines;
  readonly reads: Reads;
  readonly retries: Retries;
  readonly streamCommits: StreamCommits;
  readonly tallies: Tallies;
  readonly counts: ConnectionCounts;
  readonly rates: PublishRates;
  readonly topics: TopicTable;
  readonly producerIds: ProducerIds;
  readonly consumerGroups: GroupStore;
  /** Bounded by `alarmBytesMax`. */
  bytesHeldByAlarms: number;
  newConsumerNumber(): number;
  /** Names an owner of exclusive queues. */
  newConnectionId(): ConnectionId;
  /** Asks for a flush at the end of this turn: the channel has deliveries or confirms to send. */
  channelDirty(channel: ChannelContext): void;
  /** The session has claimed its name: counts it, if it was opened beyond a limit of connections and there is room now. */
  admit(session: SessionContext, reply: Reply<void>): void;
  /** `lingers`: the session has publishes that wait for the metadata. */
  sessionClosed(session: SessionContext, lingers: boolean): void;
  stopCounting(session: SessionContext): void;
}

/** A session, as its channels see it. */
export interface SessionContext {
  openLists(events: ListEvents): BrokerLists;
  readonly broker: BrokerContext;
  readonly id: ConnectionId;
  readonly info: SessionInfo;
  readonly vhost: string;
  readonly vhostUid: number;
  readonly rights: Rights;
  readonly traffic: Traffic;
  readonly gate: Gate;
  readonly isOpen: boolean;
  /** Set by the first exclusive queue. */
  ownsQueues: boolean;
  /** The error of `refuseRequests`, or of a token that expired a second ago or more. The session can outlast its token after a standstill of the process, or a step of the clock. */
  lateRefusal(): BrokerError | null;
  /** Shuts the gate unless this node's metadata is fresh now. */
  received(): void;
  /** Holds an operation that needs the metadata, while the gate is shut. */
  hold(operation: Held): void;
  /** Runs work on what clients have sent or stored, outside of a call of the door: an exception ends this session, and not the process. */
  attempt(work: () => void): void;
  /** Milliseconds until the limits of the user and the virtual host allow the next publish; 0: now. */
  readonly waitMilliseconds: number;
  /** How long a publisher waits before it asks again: `waitMilliseconds`, or less, because the limits may change. */
  readonly restMilliseconds: number;
  /**
   * Counts what the client publishes against the limits. Beyond them the session pauses; a request by HTTP gets the error.
   * `passesGate`: the caller holds the publish while the gate is shut, so the publish can wait for a limit that other connections have used up.
   */
  spend(messages: number, bytes: number, passesGate?: boolean): BrokerError | null;
  /** True while the gate is shut because other connections have used up a rate limit. */
  readonly waitsForRate: boolean;
  /** The session has published something to `pipe`. */
  published(pipe: Pipe): void;
  /** True while a pipe that the session has published to is full. */
  readonly isCongested: boolean;
  /** Finds out whether a subscriber may get a broadcast. Publishers pause while many answers are pending. */
  askAudience(hubs: Route['shards'], routingKey: string, done: (mayBeHeard: boolean) => void): void;
  /**
   * Call it before `bytes` are published to these groups; null: go on. `held`: a disk alarm has shut the gate, and the publish must wait there. A pause after the publish would not stop
   * connections that publish once. Requests cannot wait, and get an error.
   */
  stopByAlarm(groups: readonly { readonly shard: number }[], bytes: number): 'held' | BrokerError | null;
  /** Call it before selectors are evaluated. True: they have used up this turn, so the gate is shut, and the publish must wait there. */
  waitsForTurn(): boolean;
  /** A publish waits for room, and is dropped if the connection ends. So later acknowledgements must wait behind it. */
  readonly isStoppedByAlarm: boolean;
  readonly channels: ReadonlySet<ChannelContext>;
  channelClosed(channel: ChannelContext): void;
}

/** A channel, as the broker and its consumers see it. */
export interface ChannelContext {
  /** The source of the channel's commands in pipes. */
  readonly session: object;
  readonly traffic: Traffic;
  pump(): void;
  /** `lease` is valid until the call returns. */
  leased(consumer: Consumer, lease: NewLease): void;
  /** Delivers the first lease of a consumer's reserve. */
  deliverFirst(reserve: Deliveries<Consumer>): void;
  /** A reserve of one of its consumers has returned to its queue. */
  reserveReturned(): void;
  consumerCancelled(consumer: Consumer): void;
}

/**
 * One consumer of this node, or the internal consumer that serves a channel's `get` calls on a queue (a getter). Plain state, owned by its channel.
 */
export interface Consumer {
  readonly number: number;
  readonly shard: number;
  readonly queue: number;
  /** The queue is deleted with its last consumer. */
  readonly autoDelete: boolean;
  /** Deliveries carry the number of failures, as those of quorum queues do. */
  readonly tellsFailures: boolean;
  readonly channel: ChannelContext;
  readonly noAck: boolean;
  /** The consumer's own limit of unsettled messages; 0: none. */
  prefetch: number;
  /** The limit that the machine knows: lower under a channel-wide limit. */
  unsettledMax: number;
  /** Messages that the machine may lease to the consumer beyond `unsettledMax`. */
  reserveMax: number;
  /** The messages that came beyond `unsettledMax`, and the consumer's pace; null: it has shown none yet. */
  reserve: Reserve | null;
  /** Null: the client gives no credit. */
  readonly credit: Credit | null;
  readonly getter: boolean;
  /** As `ConsumeRequest.isLasting`. The node returns none of its leases: it cannot know which of them an earlier connection has sent. */
  readonly isLasting: boolean;
  /** As `ConsumeRequest.forwards`. The shard ends its leases before this node knows, so the next ones are not for a reserve. */
  forwards: boolean;
  /** A consumer with a selector has no reserve. */
  readonly hasSelector: boolean;
  readonly tally: ConsumerTally;
  /** Lowest lease ordinal that has not arrived yet. */
  nextLease: number;
  /** Lease ordinals up to here were granted. */
  grantedTo: number;
  /** Highest lease ordinal that was written to the socket, or returned for lack of room: no lease up to it waits. */
  deliveredTo: number;
  /** For a consumer without acknowledgements: the first lease that was written to the socket and must be settled. */
  autoSettleFirst: number;
  /** Number of leases from `autoSettleFirst` on that must be settled. */
  autoSettleCount: number;
  /** Messages that wait for the socket. */
  lined: number;
  /** Messages delivered to the client and not settled. */
  outstanding: number;
  /** Messages accepted since the pipe's batch `acceptedIn` was opened: the machine may not know of these acknowledgements yet. */
  accepted: number;
  acceptedIn: number;
  /** True while a `get` of this getter is pending. */
  polling: boolean;
  /** The lease that a getter got, while the message is being read; 0: none. */
  unseen: number;
  /** The machine has confirmed the consumer. For a getter, which is created by its first message, this is never confirmed. */
  attached: boolean;
  /** The consumer's cancel is pending or done: leases that still arrive return at once. */
  cancelling: boolean;
  cancelled: boolean;
}

/** A channel, as the transaction that it commits sees it. */
export interface CommitContext extends ChannelContext {
  readonly session: SessionContext;
  readonly broker: BrokerContext;
  readonly isClosed: boolean;
  route(publication: Publication, properties: Buffer, traits: Traits | null): RouteTally | BrokerError;
  /** As `route`, before any selector. */
  wholeRoute(publication: Publication, properties: Buffer, traits: Traits | null): RouteTally | BrokerError;
  checkPublication(publication: Publication, moreKeys?: readonly string[]): BrokerError | null;
  countUnroutable(publication: Publication): void;
  returnUnroutable(publication: Publication, properties: Buffer, body: readonly Buffer[]): void;
  /** Returns the shard of a consumer's queue. Undefined: the queue was deleted. */
  shardOf(consumer: number): number | undefined;
  /** Does not wait behind a publish that an alarm holds. */
  settleNow(settlement: Settlement, consumer: number, first: number, count: number): void;
  /** Settles messages, and leaves a cancelled consumer in place: `endSettled` must follow once the commit was sent. */
  settleHeld(settlement: Settlement, consumer: number, first: number, count: number): void;
  /** Ends a cancelled consumer whose last message was settled. */
  endSettled(consumer: number): void;
}
