// What bridges get from their process. All their I/O goes through these interfaces, so the simulator can replace it. Types only.

import type { Clock, Cluster, QueueRecord, Random } from '../../cluster/index.ts';
import type { KeySealer } from '../access/access-keys.ts';
import type { Bulkhead } from '../base/bulkhead.ts';
import type { Place } from '../base/hosts.ts';
import type { Log } from '../base/logger.ts';
import type { BrokerApi, LeasedMessage, LeaseName, Principal } from '../broker/api.ts';
import type { PublishRequest } from '../message/types.ts';

export interface BridgeNode {
  readonly cluster: Cluster;
  readonly broker: BrokerApi;
  readonly clock: Clock;
  readonly random: Random;
  readonly sealer: KeySealer;
  readonly bulkhead: Bulkhead;
  readonly log: Pick<Log, 'info' | 'warn'>;
  readonly requests: Requests;
  readonly wires: Wires;
  readonly blocks: BlockStore;
  readonly dialects: Dialects;
  readonly options: BridgeOptions;
  clusterName(): string;
}

/** `settings/bridges.ts` explains each. */
export interface BridgeOptions {
  readonly reviewMilliseconds: number;
  readonly stopMilliseconds: number;
  readonly handOverMilliseconds: number;
  readonly requestsMax: number;
  readonly bytesMax: number;
  readonly marginMilliseconds: number;
  readonly probeMillisecondsMax: number;
  readonly probeDepth: number;
  readonly retryAfterMillisecondsMax: number;
  readonly eventBytesMax: number;
  readonly propertiesBytesMax: number;
  readonly readsMax: number;
  readonly windowBytes: number;
  readonly patienceMilliseconds: number;
  readonly circleStepsMax: number;
  readonly circleQueuesMax: number;
  readonly linksMax: number;
  readonly remoteMilliseconds: number;
  readonly frameBytesMax: number;
  readonly messageBytesMax: number;
  readonly sectionsBytesMax: number;
  readonly valuesMax: number;
  readonly announcedName: string;
}

/** Names are in lower case. */
export type Headers = Readonly<Record<string, string>>;

export interface Post {
  readonly url: URL;
  /** Without `host`, `content-length`, `user-agent` and `via`, which the port adds. */
  readonly headers: Headers;
  readonly body: Buffer;
  /** For everything, from the lookup of the name to the end of the answer. */
  readonly timeoutMilliseconds: number;
  /** False: status and headers are the whole answer, whatever becomes of its body. */
  readonly needsBody: boolean;
}

/** `reason` is for users, and has nothing that the target has sent. */
export type Answer =
  /** `body` null: it was not needed, or is longer than the limit. */
  | { readonly kind: 'answered'; readonly status: number; readonly headers: Headers; readonly body: Buffer | null }
  /** The guard does not allow the address. */
  | { readonly kind: 'forbidden'; readonly reason: string }
  /** No connection was made, so the target has seen nothing. */
  | { readonly kind: 'unreached'; readonly reason: string }
  /** The target may have the request, but the time is over, the connection has ended, or the answer is no HTTP. */
  | { readonly kind: 'unanswered'; readonly reason: string };

export interface Requests {
  /** Calls `done` once, after it has returned. Returns a function that ends the request: then `done` is not called. */
  post(post: Post, done: (answer: Answer) => void): () => void;
}

/** What a URI asks of TLS. The files are named as the URI has them. */
export interface TlsWishes {
  readonly authorityFile: string | undefined;
  readonly certificateFile: string | undefined;
  readonly keyFile: string | undefined;
  readonly keyPassword: string | undefined;
  /** The name to send, and to expect in the certificate; undefined: the host. */
  readonly serverName: string | undefined;
  readonly verifies: boolean;
}

export interface WirePlace extends Place {
  readonly tls: TlsWishes | null;
  readonly own: OwnAccess;
}

/** How a bridge gets into this cluster's own AMQP service, if its URI leads there. */
export interface OwnAccess {
  /** True if the wire goes to this cluster whatever its host and port are. */
  readonly isCertain: boolean;
  /** The user who can log in without a password, by the mechanism EXTERNAL. */
  readonly provenUser: string | null;
  /** True if the bridge may log in as one of the `loopback.users`. */
  readonly isLocalClient: boolean;
}

export interface WireEvents {
  /** The bytes are valid until the call returns. */
  data(chunk: Buffer): void;
  /** The last event. `isForbidden`: the node's settings do not allow the connection. */
  closed(reason: string, isForbidden: boolean): void;
}

/** A stream of bytes to another broker. It has no deadlines. */
export interface Wire {
  /** True if the other end is this cluster's own AMQP service. Known when the first bytes arrive. */
  readonly isOwn?: boolean;
  readonly unsentBytes: number;
  /** May be called before the connection is made. The bytes must never change. */
  write(pieces: readonly Buffer[]): void;
  pause(isPaused: boolean): void;
  /** Ends it at once. No event follows. */
  close(): void;
}

export interface Wires {
  /** Events come after this call has returned. `vhost`: that of the definition. */
  open(place: WirePlace, vhost: string, events: WireEvents): Wire;
  /** True if the place is an AMQP port of this cluster, as far as that shows without a DNS lookup. Absent: no place is. */
  isOwnBroker?(place: WirePlace): boolean;
}

/** Temporary room on the disk: a row of blocks for each owner, who makes one `push` and one `shift` at a time. Callbacks come after their call has returned. */
export interface BlockStore {
  readonly blockBytes: number;
  /** The block may change after `done`. `isStored` false: there is no room for this owner, or the disk has failed. */
  push(owner: object, block: Buffer, done: (isStored: boolean) => void): void;
  /** Takes the oldest stored block. Null: it cannot be read. */
  shift(owner: object, done: (block: Buffer | null) => void): void;
  /** Frees the owner's blocks. No callback of an earlier call follows. */
  clear(owner: object): void;
}

export interface AwsKey {
  readonly region: string;
  readonly id: string;
  readonly secret: string;
}

/** The queue for messages that were received more often than `tries`. */
export interface DeadLetterRule {
  readonly vhost: string;
  readonly name: string;
  readonly tries: number;
}

/** How the protocol adapters show messages, so that a pushed or shovelled message looks like a received one. */
export interface Dialects {
  /** The encoded sections of an AMQP 1.0 delivery. */
  amqp10Sections(message: PublishRequest): Buffer[];
  /** The headers of a raw receive, and `content-encoding`. */
  rawHeaders(message: LeasedMessage): Headers;
  /** An item of `Records` in Lambda's event. */
  lambdaRecord(queue: QueueRecord, message: LeasedMessage, region?: string): { readonly messageId: string };
  /** The headers that sign a request to Lambda. */
  signForLambda(url: URL, headers: Headers, body: Buffer, key: AwsKey): Headers;
  /** Moves the messages that the queue's `RedrivePolicy` makes dead letters, and calls `accept` for each that has arrived. Null: there are none. */
  redrive(
    queue: QueueRecord,
    principal: Principal,
    messages: readonly LeasedMessage[],
    accept: (lease: LeaseName) => void,
    instead?: DeadLetterRule,
  ): { readonly dead: readonly LeasedMessage[]; readonly moved: Promise<void> } | null;
}
