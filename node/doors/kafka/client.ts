// What the handlers of requests need of a client's connection.

import type { Clock, Timer } from '../../../cluster/index.ts';
import type { BrokerChannel, Reply } from '../../broker/api.ts';
import type { BrokerTopics } from '../../broker/topics/api.ts';
import type { BrokerTransactions, TransactionLimits } from '../../broker/transactions/api.ts';
import type { BatchLimits } from '../../message/kafka-batch/batch.ts';
import type { Assembly } from '../listener/assembly.ts';
import type { GroupLimits } from './groups/api.ts';
import type { Coordinator } from './groups/coordinator.ts';
import type { Api } from './schemas/api.ts';
import type { LateEnds } from './transactions/late-ends.ts';
import type { TransactionSteps } from './transactions/steps.ts';
import type { Turns } from './turns.ts';

/** All clients of a port are told where the nodes have the same port. */
export type DoorName = 'kafka' | 'kafka/outside' | 'kafkas';

export interface KafkaOptions extends BatchLimits {
  /** Largest request. */
  readonly requestBytesMax: number;
  /** Entries of all lists of a request together. */
  readonly requestItemsMax: number;
  /** Partitions that one request may create. */
  readonly requestPartitionsMax: number;
  /** Requests before the login. */
  readonly handshakeRequestsMax: number;
  /** Protocols that one member of a group may offer. */
  readonly groupProtocolsMax: number;
  /** Longest wait of a request for the coordinator of its group. */
  readonly coordinatorMilliseconds: number;
  /** Most records in one answer, except for a larger batch. */
  readonly fetchBytesMax: number;
  /** Partitions of topics whose client does not say how many. */
  readonly partitions: number;
  /** How long the topics that clients make keep their records, unless they have a setting; -1: for ever. */
  readonly retentionMilliseconds: number;
  readonly groups: GroupLimits;
  readonly transactions: TransactionLimits & { readonly millisecondsMax: number; readonly idBytesMax: number };
  readonly createsTopics: boolean;
  /** Whether clients may log in by the token of an OAuth 2 provider. */
  readonly takesTokens?: boolean;
  /** A request before the login may be larger by this much. */
  readonly tokenBytesMax?: number;
  /** Where clients find this node: HOST:PORT by the name of their door. Without a host it is the one that the client has reached. */
  readonly addresses: Readonly<Record<string, string>>;
  /** The port for clients outside of the nodes' network; 0: none. */
  readonly outsidePort: number;
}

/** What the clients of a door share. */
export interface KafkaService {
  readonly options: KafkaOptions;
  readonly coordinator: Coordinator;
  readonly assembly: Assembly;
  readonly lateEnds: LateEnds;
  /** Returns a text that nobody can guess. */
  unique(): string;
  /** Addresses that the log has reported. */
  readonly unreachable: Set<string>;
  readonly clock: Clock;
}

/** A client that has logged in. */
export interface KafkaClient {
  readonly options: KafkaOptions;
  /** The port by which the client came, as nodes name it to each other. */
  readonly door: DoorName;
  /** The address of this node that the client has reached, without its port. */
  readonly dialledHost: string;
  /** The client is on this node's machine. */
  readonly isLocal: boolean;
  readonly topics: BrokerTopics;
  readonly coordinator: Coordinator;
  readonly transactions: BrokerTransactions;
  readonly steps: TransactionSteps;
  readonly turns: Turns;
  readonly vhost: string;
  /** What the client calls itself, and where it is. */
  readonly clientId: string;
  readonly remoteHost: string;
  /** Changes topics as the client's user. Rejects with a `BrokerError`. */
  ask<T>(question: (channel: BrokerChannel, reply: Reply<T>) => void): Promise<T>;
  /** Milliseconds since 1970. */
  wall(): number;
  after(milliseconds: number, task: () => void): Timer;
  /** The client is told an address that only programs on that node's machine can reach. */
  reportUnreachable(node: number, address: string): void;
  /** The log gets the first such warning of each connection. */
  warnOnce(facts: Readonly<Record<string, string>>, text: string): void;
  /** Calls `task` if the client has gone, or goes before the returned function was called. */
  onGone(task: () => void): () => void;
}

/** Ends the connection: the client cannot be told otherwise. The text is for the log. */
export class EndConnection extends Error {}

/** Runs `task` once the socket has sent the answer to this request; never, if the connection ends before. */
export type WhenSent = (task: () => void) => void;

/** Answers the requests of one operation. Null: the client expects no answer. */
export type HandlerOf<A> =
  A extends Api<infer Request, infer Answer>
    ? (
        client: KafkaClient,
        request: Request,
        version: number,
        whenSent: WhenSent,
      ) => Promise<Answer | null> | Answer | null
    : never;
