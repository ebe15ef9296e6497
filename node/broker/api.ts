// The broker's interface for every door: AMQP, HTTP and other protocols. A door parses bytes, calls this interface, and writes bytes. The rules of
// queues, routing and permissions are behind it. Types only, and the only types of the broker that doors know.
//
//   login ──► principal ──► openSession (one per client connection) ──► openChannel (calls in order) ──► declare, publish, consume, get, settle
//
// A call with a `reply` is answered exactly once, at once or later; the other calls take effect in order. Messages: an AMQP 0-9-1 door passes
// properties on as bytes. Other doors write them as fields (`message/outgoing.ts`) and read them on demand (`message/stored.ts`). Doors that handle
// single requests, such as HTTP, use the promises of `client.ts`.

import type { Arguments, ArgumentValue, ExchangeType, MessageView, StreamStart } from '../../cluster/index.ts';
import type { AuditEntry } from '../access/audit-entry.ts';
import type { Grant, Principal, ScramChallenge, ScramDigest, ScramProof } from '../access/principal.ts';
import type { BrokerError } from '../base/errors.ts';
import type { Outcome, Reply } from '../base/outcome.ts';
import type { Publication, PublishRequest, StoredMessage, Traits } from '../message/types.ts';
import type { ForwardEvent, ForwardRequest, Routed } from './consume/api.ts';
import type { GroupStore } from './consumer-groups/api.ts';
import type { BrokerEntries } from './entries/api.ts';
import type { BrokerLists, ListEvents } from './lists/api.ts';
import type { FanOutRequest, TransactionRoutes } from './publish/api.ts';
import type { BrokerPubSub } from './pubsub/api.ts';
import type { MessageId, SearchRequest, SearchResult } from './search/api.ts';
import type { BrokerSubscriber, SubscribedKeys, SubscriberEvents } from './subscriptions/api.ts';
import type { BrokerTopics, TopicChange, TopicChanged } from './topics/api.ts';
import type { BrokerTransactions } from './transactions/api.ts';

export type {
  Arguments,
  ArgumentValue,
  AuditEntry,
  ExchangeType,
  Grant,
  Outcome,
  Principal,
  Publication,
  PublishRequest,
  Reply,
  ScramChallenge,
  ScramDigest,
  ScramProof,
  StoredMessage,
  StreamStart,
  Traits,
  TransactionRoutes,
};

/** A further condition for the logins of one client. */
export interface LoginGuard {
  /** Returns null if the client may be this user, whose proof was right. */
  refusal(principal: Principal, hasPassword: boolean): BrokerError | null;
}

export interface BrokerApi {
  readonly clusterId: string;
  /** The name of this process in the cluster. */
  readonly nodeName: string;
  /** False until the upgrade to this release is finished. */
  readonly hasTopicIds: boolean;
  readonly hasTransactions: boolean;
  /** Where consumer groups of Kafka's clients are kept. */
  readonly consumerGroups: GroupStore;
  /** Rises before a call changes what clients share: the commands for the cluster, and the tables of sessions and consumers. */
  readonly changes: number;
  /**
   * `password` null: none is needed, as a certificate has proven the identity. The remote address decides whether a loopback-only user may log in.
   * The reason of a refusal is for the log, not for the client. `isStaleEnough`: the users that this node knew last decide, if the metadata has no
   * majority. A login may wait for minutes while many others are checked; call the returned function when the client has gone: then `reply` is not
   * called.
   */
  login(
    user: string,
    password: string | null,
    remoteAddress: string,
    reply: Reply<Principal>,
    isStaleEnough?: boolean,
    guard?: LoginGuard,
  ): () => void;
  /**
   * Where the other nodes serve a scheme such as `amqps`, also those that are down, by the hosts that nodes use among each other. Empty if a client has
   * `called` this node by another host, as behind a balancer or mapped ports; null: whatever it has called.
   */
  otherNodes(scheme: string, called: string | null): readonly { readonly host: string; readonly port: number }[];
  /** Collects from all processes what the subscribers without a queue have subscribed to. */
  subscribedKeys(vhost: string, reply: (subscribed: SubscribedKeys) => void): void;
  /** True if the cluster has a user of this name. */
  hasUser(name: string): boolean;
  /** True if the virtual host exists and, unless `user` is null, that user may enter it. */
  hasVhost(name: string, user: Principal | null): boolean;
  /** Returns the name of a queue that holds a key of this numbered Redis database, or null. */
  queueOfDatabase(vhost: string, database: number): string | null;
  /** What a client needs to prove that it knows the password of this user. Unknown users get an answer too, so that nobody can search for names. */
  scramChallenge(user: string, digest: ScramDigest): ScramChallenge;
  /** Logs in a client that has proven so. Replies with the signature that proves the node to the client, too. */
  loginByProof(
    proof: ScramProof,
    remoteAddress: string,
    reply: Reply<{ principal: Principal; signature: Buffer }>,
  ): void;
  /** `not-allowed` (530) for a vhost that does not exist. */
  openSession(info: SessionInfo, events: SessionEvents): Outcome<BrokerSession>;
}

export interface SessionInfo {
  readonly principal: Principal;
  readonly vhost: string;
  /** The protocol's name for management tools and logs, for example `AMQP 0-9-1`. */
  readonly protocol: string;
  readonly remoteAddress: string;
  /** The client's properties as it sent them, for management tools and logs. */
  readonly clientProperties: Arguments;
  /** For a protocol whose topics are not routing keys: how the variables of topic permissions are filled in, and what a binding key lets the client read. */
  readonly topics?: { readonly clientId: string; keyOf(text: string): string; patternIn?(bindingKey: string): string };
  /** The client id of JMS. A binding with this value of `x-jms-no-local` does not take the session's messages. */
  readonly clientId?: string;
  /** The door calls `BrokerSubscriber.claim` before all else. The session may then open at a limit of connections, since it may replace another one. */
  readonly claimsName?: boolean;
  /** For a connection with several sessions: those with the same object count once for each user and virtual host. */
  readonly connection?: object;
  /**
   * AMQP 1.0: publishers are paused by withheld credit, and each publish has its own result. So nothing but publishes waits for a disk alarm, and a
   * failed publish drops no later one. A mandatory message counts as routed if a broadcast has reached a subscriber. A commit fails if it addresses a missing queue, unless the broker has named that.
   * The session opens once the upgrade to this release is finished.
   */
  readonly hasLinks?: boolean;
  /** The protocol does not order acknowledgements after earlier publishes, so they do not wait behind a publish that a disk alarm holds. */
  readonly acknowledgesEarly?: boolean;
  /** A push, a shovel or a link of federation has opened it. */
  readonly isOfBridge?: boolean;
}

export interface SessionEvents {
  /** Too many published bytes wait for the disks: stop reading the socket until `resume`. */
  pause(): void;
  resume(): void;
  /** Memory or disk alarm: asks publishers to stop (connection.blocked), if the client understands it. `isOfStreams`: publishers to queues go on. */
  blocked(reason: string, isOfStreams: boolean): void;
  unblocked(): void;
  /** The connection must end with 320, because the node stops or was fenced. The session sends connection.close and closes. */
  shutdown(error: BrokerError): void;
  /** Users, permissions or virtual hosts have changed. */
  accessChanged?(): void;
  /** Runs work for this session outside of the door's calls, and treats an exception like one of a call. The bulkhead adds this. */
  attempt?(work: () => void): void;
}

export interface BrokerSession {
  /** The client has logged in again, with a new token. Returns the reason of a refusal, or null. */
  renew(principal: Principal): BrokerError | null;
  /** Keeps `SessionInfo.clientId` from other sessions that call this, on all nodes, until the session closes. `resource-locked`: one has it. Once a session. */
  takeClientId(reply: Reply<void>): void;
  /** Requests to lists, entries and Redis's channels get this error from now on. Those that have begun still get their answers, unless they may wait. */
  refuseRequests(error: BrokerError): void;
  /** The client has hung up, and may connect again: the session no longer counts for the limits of its user and virtual host. */
  stopCounting(): void;
  /** Bytes have arrived and will be read now. Requests until the next call come from these or earlier bytes. */
  received(): void;
  /** How long the limits on rates forbid further publishes. */
  readonly waitMilliseconds?: number;
  /** How many messages of this size the limits on rates allow in a second. 0: the session pauses now, and `resume` follows. */
  creditByRates?(bytesEach: number): number;
  /** Other clients wait for this node: a client that sends much at once should pause now and then. */
  readonly isBusy: boolean;
  /** A disk alarm holds a publish, which is dropped if the session closes. A door puts off its client's requests, closing too, until `resume`. */
  readonly isStoppedByAlarm: boolean;
  /** False after `close`, and after this node's sessions have ended: then nothing may be published. */
  readonly isOpen: boolean;
  /** Streams as the topics of Kafka's clients. */
  readonly topics: BrokerTopics;
  readonly transactions: BrokerTransactions;
  /** Streams as Redis's clients know them. */
  readonly entries: BrokerEntries;
  openChannel(events: ChannelEvents): BrokerChannel;
  /** Once a session. Fails until the upgrade to this release is finished. */
  openSubscriber(events: SubscriberEvents): Outcome<BrokerSubscriber>;
  /** Once a session. */
  openLists(events: ListEvents): BrokerLists;
  /** Once a session. Fails as `openSubscriber`. From then on a disk alarm refuses the session's publishes, and does not hold them. */
  openPubSub(events: SubscriberEvents): Outcome<BrokerPubSub>;
  /**
   * Leases messages for a time, and not to this session: replies with the first ready ones, at most `count`, or with none after the wait. Returns a
   * function that gives up, for a client that hung up: then no reply follows, and its messages return as if never delivered.
   */
  receive(request: ReceiveRequest, reply: Reply<readonly LeasedMessage[]>): () => void;
  /** Reads records of a stream, which stay there: replies with at most `count`, or with none after the wait. Returns a function that gives up. */
  readRecords(request: ReadRequest, reply: Reply<ReadRecords>): () => void;
  /** Calls in one turn of the event loop, for one queue, cost one log entry together. */
  settleLease(lease: LeaseName, settlement: LeaseSettlement, reply: Reply<LeaseOutcome>): void;
  /** Makes a lease end this long from now; 0: it ends now, like one that expired. */
  extendLease(lease: LeaseName, milliseconds: number, reply: Reply<LeaseOutcome>): void;
  /** Extends a lease, and reads its message once more, for a client that lost the answer with it. */
  renewLease(lease: LeaseName, milliseconds: number, reply: Reply<RenewedLease | Exclude<LeaseOutcome, 'done'>>): void;
  /**
   * The connection has ended: closes its channels and deletes its exclusive queues. `done` is called when every node sees the result, or the result
   * is unknown. It is not called if this node's sessions ended.
   */
  close(done?: () => void): void;
}

export interface ChannelEvents {
  /** The publishes with tags [first, last] are on a majority's disks (`ok`), or were refused or have an unknown result (nack). */
  confirmed(first: number, last: number, ok: boolean): void;
  /** For a protocol without a nack: a queue in the memory of a node that has died fails no publish. */
  readonly acceptsEnd?: boolean | undefined;
  /** A queue is full, and has refused the publish. Comes before its nack; after a nack without this the result is unknown. */
  full?(tag: number): void;
  /**
   * A mandatory message has found no queue, after `publish` has returned. Comes before its confirm. `tag`: its publish's; 0 without confirms.
   * `wasRouted`: its queue was deleted while it was on its way.
   */
  returned(message: StoredMessage, tag: number, wasRouted: boolean): void;
  /** Where a message was stored whose publisher asked for it (`MessageWishes.tellsPlace`). Comes before its confirm. */
  placed?(tag: number, place: Place): void;
  /** A publish that was answered `routed` has failed; later ones were dropped. `tag`: its own, 0 without confirms. */
  publishFailed(error: BrokerError, tag: number): void;
  /**
   * Called only while `canDeliver`; for a consumer with acknowledgements also only while there is `room`. `deliveryCount`: encoded by
   * `deliveryCounts` (`properties.ts`), or 0 for queues without delivery counts. For a lasting consumer: a `LeaseMark`, or 0.
   */
  deliver(
    consumer: number,
    leaseOrdinal: number,
    message: StoredMessage,
    redelivered: boolean,
    deliveryCount: number,
  ): void;
  /** Decides when a read of messages begins, which calls `done` at its end. Absent: at once. */
  readonly readInTurn?: ((read: (done: () => void) => void) => void) | undefined;
  /** False while the socket's buffer is full; the channel then calls `deliveriesResumed`. */
  readonly canDeliver: boolean;
  /** Deliveries that the channel-wide limit still allows; infinite without a limit. After it was 0, the channel calls `deliveriesResumed`. */
  readonly room: number;
  /** Deliveries keep the properties of other protocols than AMQP 0-9-1 (`message/foreign.ts`). Absent: they are converted. `from queues`: records of streams are converted, so that they get their offset as a header. */
  readonly takesForeign?: boolean | 'from queues' | undefined;
  /** The largest properties that the client can take. Messages that are converted from another format keep to it. Absent: no limit. */
  readonly propertiesBytesMax?: number | undefined;
  /**
   * The consumer gets no further messages, because its queue was deleted. If there is a `reason`, the queue still exists, and the client can settle
   * what it has; the channel must close if the client cannot be told, or if records are lost.
   */
  cancelled(consumer: number, reason?: BrokerError): void;
}

/** A place in a shard's log: `index` of the entry, `ordinal` within it. Later messages of a queue have higher places. */
export interface Place {
  readonly index: number;
  readonly ordinal: number;
  /** The message repeats an earlier one, which has this place, and was not enqueued. */
  readonly isRepeat: boolean;
}

export interface ReceiveRequest {
  readonly queue: string;
  /** The most messages to receive, from 1 to `receivedMax` (`consume/timed-leases.ts`). */
  readonly count: number;
  /** Once the bodies have this size together, the messages after them return as if never delivered. */
  readonly bytesMax: number;
  /** Longest wait for the first message; 0: none. */
  readonly waitMilliseconds: number;
  /** How long the messages are leased: at least 1, and at most `leaseMillisecondsMax` (`consume/timed-leases.ts`). */
  readonly leaseMilliseconds: number;
  /** For a client that is there between its requests: until it closes, the queue counts it as a consumer, and does not expire. `bytesMax` counts properties too. */
  readonly client?: { readonly isOpen: boolean };
}
export interface ReadRequest {
  /** The name of the stream. */
  readonly queue: string;
  readonly from: StreamStart;
  /** From 1 on. */
  readonly count: number;
  /** Once bodies and properties have this size together, the next request gets the records after them. */
  readonly bytesMax: number;
  /** Longest wait for the first record; 0: none. */
  readonly waitMilliseconds: number;
  /** The most properties of one record from Kafka; its largest headers are left out. Absent: no limit. */
  readonly propertiesBytesMax?: number;
}
export interface ReadRecord {
  readonly offset: number;
  /** When it was stored, in milliseconds since 1970. */
  readonly time: number;
  readonly message: StoredMessage;
}
export interface ReadRecords {
  readonly records: readonly ReadRecord[];
  /** The offset to continue at. */
  readonly next: number;
}
/** A message leased for a time. Its lease belongs to no connection and no node: it outlives both. */
export interface LeasedMessage {
  /** Names this receive of this message: at most 64 characters of base64url. It is no secret: every user who may read the queue may settle it. */
  readonly handle: string;
  /** Where the message is stored, as its publisher was told. */
  readonly place: Pick<Place, 'index' | 'ordinal'>;
  readonly message: StoredMessage;
  readonly redelivered: boolean;
  /** Failed deliveries, expired leases included. */
  readonly failures: number;
  /** How often the message was received, this time included. */
  readonly receives: number;
}
export type RenewedLease = Pick<LeasedMessage, 'handle' | 'place' | 'message' | 'receives'>;
export interface LeaseName {
  readonly queue: string;
  /** The handle of a receive. The error is `precondition-failed` if it is malformed, or of another queue. */
  readonly handle: string;
  /** The handle of an earlier receive counts too, even if the message waits in its queue or was received again, as on Amazon's standard queues. */
  readonly isAnyReceive?: boolean;
}
/** `release`: as if never delivered, for a message of which the client has got nothing. `dead-lettered`: the caller has stored the message in a dead-letter queue. */
export type LeaseSettlement = Exclude<Settlement, 'decline' | 'abandon'> | 'release' | 'dead-lettered';
/**
 * `lost`: the lease has ended, and somebody else has the message or may get it. `gone`: the queue does not have the message any more, because it was
 * settled before, perhaps by this very request.
 */
export type LeaseOutcome = 'done' | 'lost' | 'gone';

/** Leases [first, first + count) of a consumer. */
export interface HeldSettlement {
  readonly settlement: Settlement;
  readonly consumer: number;
  readonly first: number;
  readonly count: number;
}

/** A leased message, and its publish to the queue that it moves to. */
export interface Move {
  readonly publish: PublishRequest;
  readonly consumer: number;
  readonly leaseOrdinal: number;
}
/**
 * `divided`: no single commit can move these messages together; a single message gets this only while a node runs an older release. For other
 * outcomes than `moved` nothing has happened. `gone`: the messages have left their queue.
 */
export type MoveOutcome = 'moved' | 'no queue' | 'full' | 'gone' | 'divided';

export interface ExchangeDeclaration {
  readonly name: string;
  readonly type: ExchangeType;
  readonly durable: boolean;
  readonly autoDelete: boolean;
  readonly internal: boolean;
  readonly arguments: Arguments;
}
export interface QueueDeclaration {
  /** The queue's name. Empty: the broker generates one (amq.gen-…). */
  readonly name: string;
  readonly durable: boolean;
  readonly exclusive: boolean;
  readonly autoDelete: boolean;
  readonly arguments: Arguments;
  /** True for a queue from a backup: its name may be one that a broker generated. */
  readonly isRestored?: boolean;
}
export interface QueueState {
  readonly name: string;
  readonly messages: number;
  readonly consumers: number;
}
export interface QueueDescription extends QueueDeclaration {
  readonly type: 'classic' | 'quorum' | 'stream';
  /** Names of nodes. Undefined: no leader is known. */
  readonly leader: string | undefined;
  readonly replicas: readonly string[];
}
export interface Binding {
  readonly source: string;
  readonly destination: { readonly kind: 'queue' | 'exchange'; readonly name: string };
  readonly routingKey: string;
  readonly arguments: Arguments;
  /** The SNS adapter sends this request: it has checked the subscription, and maintains the subscription's record. */
  readonly isSubscription?: boolean;
}
export interface ConsumeRequest {
  readonly queue: string;
  /** The consumer tag. Never empty: the door generates one if the client gave none. */
  readonly tag: string;
  readonly noAck: boolean;
  readonly exclusive: boolean;
  /** The consumer's limit of unsettled messages; 0: no limit. */
  readonly prefetch: number;
  readonly arguments: Arguments;
  /**
   * The consumer's unsettled messages do not return when it ends, also with its node. The queue's next lasting consumer gets them first, redelivered and
   * with the same lease ordinals; if the earlier one still exists, it is cancelled. Takes a subscriber's session, acknowledgements and a prefetch.
   */
  readonly isLasting?: boolean;
  /** For a queue that only implements a subscription: what the client has subscribed to. The consumer ends when its user may no longer read one of these. */
  readonly subscribesTo?: readonly Pick<Binding, 'source' | 'routingKey'>[];
  /** For a shovel: it replaces the queue's consumer with the same tag, and its end is no failed delivery. */
  readonly forwards?: boolean;
  /** For a named reader that may overlap with its successor: it never lowers the stream's place for its name. */
  readonly isOnward?: boolean;
  /** For a slow reader: the most records and headers of Kafka's batches that are unpacked ahead. */
  readonly itemsMax?: number;
  /** The consumer gets only what `credit` allows. A record of a stream has its offset as the lease ordinal, plus 1, and not as a header. */
  readonly isCredited?: boolean;
  /** Names something in the request that only a stream has. A queue refuses it before it has a consumer, whose end could delete the queue. */
  readonly streamFeature?: string | undefined;
  /**
   * The consumer of a queue gets copies of the ready messages, oldest first, up to the last one, and then nothing more. It holds no leases, and the queue
   * does not count it. Only with `isCredited`.
   */
  readonly isBrowser?: boolean;
  /** Only for a stream or a browser, which pass over the other messages. */
  readonly selects?: ((message: StoredMessage) => boolean) | undefined;
  /** For a consumer of a queue: a valid selector of JMS, which the queue's leader evaluates. Other messages stay in the queue. */
  readonly selector?: string | undefined;
}
export interface Consuming {
  readonly consumer: number;
  /** Longest time that the consumer may keep a message; 0: no limit. */
  readonly timeoutMilliseconds: number;
  /** The queue name that replies are sent to; only for a consumer of `directReplyTo` (`properties.ts`). */
  readonly replyTo?: string;
}
export interface Got {
  readonly consumer: number;
  readonly leaseOrdinal: number;
  readonly message: StoredMessage;
  /** The message with its hidden headers, for a move. No client may see it. Absent: it has none. */
  readonly whole?: MessageView | undefined;
  readonly redelivered: boolean;
  /** The counts that the client is told, encoded as for `deliver`. */
  readonly deliveryCount: number;
  /** Longest time that the client may keep the message; 0: no limit. */
  readonly timeoutMilliseconds: number;
  /** Messages that are still ready. */
  readonly remaining: number;
}
/** A waiting message of a queue. */
export interface Peeked {
  readonly message: StoredMessage;
  /** The redelivered flag that the next delivery will have. */
  readonly redelivered: boolean;
}
/** How fast a consumer works. */
export interface ConsumerFigures {
  /** Messages that the client has and did not settle. */
  readonly held: number;
  /** For a consumer of a queue: messages that are leased to it, and not delivered yet. */
  readonly waiting?: number;
  /** Acknowledgements a second, between the last two samples. */
  readonly ackRate: number;
  /** For a reader of a stream: it has acknowledged all records before this offset. Null: the stream has not told yet where it begins. */
  readonly acknowledgedTo?: number | null;
}
/** `decline` and `abandon`: the message is undeliverable to this consumer (`consume/undeliverable.ts`). `abandon` also counts as a failure. */
export type Settlement = 'accept' | 'requeue' | 'reject' | 'discard' | 'decline' | 'abandon';

export interface BrokerChannel {
  /** The user has the tag `impersonator` now, so its messages may carry any user id. */
  readonly mayImpersonate: boolean;
  declareExchange(declaration: ExchangeDeclaration, reply: Reply<void>): void;
  checkExchange(name: string, reply: Reply<void>): void;
  deleteExchange(name: string, ifUnused: boolean, reply: Reply<void>): void;
  declareQueue(declaration: QueueDeclaration, reply: Reply<QueueState>): void;
  /** A passive declaration. */
  checkQueue(name: string, reply: Reply<QueueState>): void;
  /** Checks no right: tell the client only after `checkQueue`, `declareQueue` or `consume`. Null: there is no such queue. */
  describeQueue(name: string): QueueDescription | null;
  /** By this node's metadata, which may be out of date. Checks no right. */
  hasQueue(name: string): boolean;
  /** For a message with a JMS group. Returns the step that turns on ordered groups for this queue, or null if none is needed or possible. */
  groupsPreparation(name: string): ((reply: Reply<void>) => void) | null;
  /** True if a queue is bound to `amq.topic` with exactly this key. Checks no permission. */
  isBound(key: string): boolean;
  /** Replies with the bindings to a queue, if the user may do this with it. `not-found`: there is no such queue. */
  bindingsOf(
    name: string,
    purpose: 'receive messages' | 'declare and delete queues',
    reply: Reply<readonly Binding[]>,
  ): void;
  deleteQueue(name: string, ifUnused: boolean, ifEmpty: boolean, reply: Reply<{ readonly messages: number }>): void;
  /** Unsettled messages stay, except with `takesReceived` those that are leased for a time. */
  purgeQueue(name: string, reply: Reply<{ readonly messages: number }>, takesReceived?: boolean): void;
  /**
   * Moves the ready messages of a queue to another one, at most `perSecond`; `to` null: each goes to the queue that it died in. Replies once that has
   * begun. The queue's status tells how far it is.
   */
  redriveQueue(name: string, to: string | null, perSecond: number, reply: Reply<void>): void;
  cancelRedrive(name: string, reply: Reply<void>): void;
  /** Reads the first ready messages, at most `count`, and stops after `bytesMax`. They stay in place and do not count as redelivered. */
  peekQueue(name: string, count: number, bytesMax: number, reply: Reply<readonly Peeked[]>): void;
  /** Does one step of a search in a queue or a topic. The messages stay as they are. */
  search(request: SearchRequest, reply: Reply<SearchResult>): void;
  /**
   * Shows `see` each of the messages that is ready in the queue, and replies after the last one. The user must have the rights to move them, and the
   * audit log gets an entry.
   */
  prepareMove(
    name: string,
    ids: readonly MessageId[],
    see: (id: MessageId, message: StoredMessage) => void,
    reply: Reply<void>,
  ): void;
  changeTopic(change: TopicChange, reply: Reply<TopicChanged>): void;
  bind(binding: Binding, reply: Reply<void>): void;
  unbind(binding: Binding, reply: Reply<void>): void;
  /** Fails as `bind` would, except for a missing queue, and binds nothing. */
  checkBinding(binding: Binding, reply: Reply<void>): void;
  /** Replies with the arguments of each binding that has the ends and the key of this one. Takes the rights to bind. */
  boundArguments(binding: Binding, reply: Reply<readonly Arguments[]>): void;
  /** As `checkPublication`, by fresh metadata; for the default exchange the queue must exist. `routingKey` null: each message brings its own. */
  checkTarget(exchange: string, routingKey: string | null, reply: Reply<void>): void;
  /**
   * Publishes a whole message. `confirmTag`: the publish sequence number on the channel, 0 without confirms. The caller may reuse the request, and
   * all its bytes except those of a body over 64 KiB, which must never change. Returns `routed`: a confirm or an event with the result will follow.
   * `unroutable`: no event follows; the channel returns a mandatory message and confirms it.
   */
  publish(request: PublishRequest, confirmTag: number): 'routed' | 'unroutable' | BrokerError;
  /** Returns the reason why this publication is impossible, or null: a transaction checks it before it holds a message. */
  checkPublication(publication: Publication): BrokerError | null;
  /** For a protocol whose transactions also route each message when it is published. The result serves one `commit`. */
  newTransactionRoutes(): TransactionRoutes;
  /**
   * Commits a transaction atomically. The requests and their bytes must never change. Mandatory messages without a queue come back by `returned`
   * before the reply. The reply comes when everything is on a majority's disks. With `SessionInfo.hasLinks` the settlements may be those of any channel of the session.
   */
  commit(
    publishes: readonly PublishRequest[],
    settlements: readonly HeldSettlement[],
    reply: Reply<void>,
    routes?: TransactionRoutes,
  ): void;
  /**
   * Moves messages of one queue to others, all or none: each is in one queue, whatever happens meanwhile. Replies when they have arrived, or wait for
   * a full queue of another shard. If a queue is deleted meanwhile, its messages return to where they were.
   */
  move(moves: readonly Move[], reply: Reply<MoveOutcome>): void;
  /** Finds the queues of a message for `forward`, if the user may publish it. The metadata must be fresh. */
  route(publication: Publication, properties: Buffer, traits: Traits | null): Routed | BrokerError;
  /**
   * Publishes messages, ends their leases and advances a cursor, all or nothing. Heeds neither alarms nor the limits of queues. Returns how many of them the
   * user's rate allows; for 0 no event follows.
   */
  forward(request: ForwardRequest, tell: (event: ForwardEvent) => void): number;
  /**
   * Publishes the copies of a message, all or none. Replies when they have arrived, or are on a majority's disks and wait for a shard that does not
   * answer. Heeds no limits of queues. For doors of requests, `since.notifications`.
   */
  fanOut(request: FanOutRequest, reply: Reply<void>): void;
  /** Replies with the consumer's number; deliveries start after the reply. */
  consume(request: ConsumeRequest, reply: Reply<Consuming>): void;
  /**
   * Allows `count` deliveries from now on, in place of the earlier credit and drain. With `drained` the consumer gets what is ready for it now, and
   * loses the rest: the call follows the last delivery, unless the consumer ends first.
   */
  credit(consumer: number, count: number, drained?: () => void): void;
  /** Deliveries end with the reply. Unsettled messages stay with the consumer until they are settled or the channel ends. */
  cancel(consumer: number, reply: Reply<void>): void;
  /** `chosen`: a message that `prepareMove` has shown, instead of the first one. Its return counts as no failed delivery. */
  get(queue: string, noAck: boolean, reply: Reply<Got | null>, chosen?: MessageId): void;
  /**
   * Settles leases [first, first + count) of a consumer. `reject` counts as a failed delivery and returns the message; `discard` removes it for good.
   */
  settle(settlement: Settlement, consumer: number, first: number, count: number): void;
  /** Returns how fast a consumer works. Null: its queue was deleted. */
  figuresOf(consumer: number): ConsumerFigures | null;
  /** Returns the lease ordinals of the consumer's messages that wait to be delivered again. */
  redeliveriesOf(consumer: number): readonly number[];
  /** Changes the prefetch of a queue's consumer that has one, on a channel without `limit`. The reader of a stream keeps its prefetch. */
  setPrefetch(consumer: number, prefetch: number): void;
  /** Limits the unsettled deliveries of the whole channel, existing consumers included; 0: no limit. */
  limit(unsettledMax: number): void;
  /** `canDeliver` is true again, or there is `room` again. */
  deliveriesResumed(): void;
  /**
   * Returns unsettled leases at once. `done` is called when they are back or the result is unknown, also if the connection has ended; it may not be
   * called at all.
   */
  close(done?: () => void): void;
}
