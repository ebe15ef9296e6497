// What all Redis connections of a process share, and what commands are made of. Types only.

import type { BrokerError } from '../../base/errors.ts';
import type { BrokerEntries, Plan, Steps } from '../../broker/entries/api.ts';
import type { BrokerLists, ListTransaction } from '../../broker/lists/api.ts';
import type { ChannelKind } from '../../broker/names.ts';
import type { BrokerPubSub } from '../../broker/pubsub/api.ts';
import type { Assembly } from '../listener/assembly.ts';
import type { BacklogService } from '../listener/backlog.ts';
import type { NamelessOptions } from '../listener/credentials.ts';
import type { ListenerOptions, SocketHost } from '../listener/protocol.ts';
import type { WaitingService } from '../listener/waiting-memory.ts';
import type { ReplyMemory } from './reply-memory.ts';
import type { Subcommands, Words } from './words.ts';
import type { ReplyWriter } from './writer.ts';

/** `settings/redis.ts` says what each means. */
export interface RedisOptions extends ListenerOptions, NamelessOptions {
  readonly vhost: string;
  /** Stands for Redis's user `default`, unless there is one of that name. */
  readonly defaultUser: string;
  /** A command before the login, which may hold a token. */
  readonly loginBytesMax: number;
  readonly commandBytesMax: number;
  readonly keysMax: number;
  readonly pendingReplyMax: number;
  /** Ids in one request that searches all consumer groups. */
  readonly idsInAllGroupsMax: number;
  readonly entryBytesMax: number;
  /** The token of a lock has this many bytes at most. */
  readonly tokenBytesMax: number;
  readonly transactionCommandsMax: number;
  readonly transactionBytesMax: number;
  readonly pipelineCommandsMax: number;
  readonly pipelineBytesMax: number;
  readonly assemblyBytesMax: number;
  readonly subscriberBytesMax: number;
  readonly subscribersBytesMax: number;
  readonly repliesBytesMax: number;
  /** Commands that are read ahead of a client that reads its replies; as many are carried out at a time. */
  readonly backlogBytesMax: number;
  /** Longest time that a connection whose socket has closed works on its last commands. */
  readonly lingerMilliseconds: number;
  readonly drainMilliseconds: number;
  readonly workerTimeoutMilliseconds: number;
}

export interface RedisService extends BacklogService, WaitingService {
  readonly options: RedisOptions;
  readonly assembly: Assembly;
  readonly replyMemory: ReplyMemory;
  lastId: number;
  /** Milliseconds since 1970. */
  wall(): number;
}

/** Calls begin together if all have the same name, or all the same key. Null is never the same. */
export interface Company {
  readonly name: string | null;
  readonly key: string | null;
}

/** A command whose arguments were read. */
export interface Call extends ListTransaction {
  /**
   * Writes the reply when its turn has come, up to the items of its request. `answer`: that of the last request. With several requests it is the number
   * of those that have answered more than 0. Without requests it may throw a `Refusal`.
   */
  reply(writer: ReplyWriter, answer: number | null, list: number): void;
  /** Absent: the error is the reply. */
  readonly fail?: (error: BrokerError) => void;
  /** Gets the token with which its request is answered. Absent: the token is written. */
  readonly takeBytes?: (bytes: Buffer) => void;
  /** So many of the next calls write nothing, if this one gets no number or throws a `Refusal`. */
  readonly covers?: number;
  /**
   * For a call without requests. Begins its work once the earlier calls have their replies, or are in its `company` and have begun. Its reply
   * waits for `ready`.
   */
  begin?(ready: () => void): void;
  /** Absent: that of the calls on channels. */
  readonly company?: Company;
  /** The requests of later calls wait for its reply. */
  readonly isOfStreams?: true;
  /** The keys of its streams. */
  readonly streams?: readonly string[];
  /** The key of the stream that the call creates if it is missing. */
  readonly creates?: string | undefined;
  /** The requests that the call will make in a transaction. */
  readonly plan?: Plan;
  /** Set in a transaction with streams. */
  readonly steps?: Steps;
  /** The streams whose entries it reads, and those whose entries it removes altogether. */
  readonly reads?: readonly string[];
  readonly empties?: readonly string[];
  /** The call has no effect but its reply. */
  readonly onlyReads?: boolean;
  /** The call takes entries from a group, which other consumers then do not get. */
  readonly takesEntries?: boolean;
  /** Returns why the user may not make such a call, or null. */
  refusal?(): BrokerError | null;
}

/** A connection, as its commands see it. */
export interface Client {
  readonly service: RedisService;
  readonly host: SocketHost;
  readonly writer: ReplyWriter;
  readonly id: number;
  /** What the client has told of itself. */
  readonly about: { name: string; product: string; version: string };
  readonly login: ClientLogin;
  /** Null before the first `listen`. */
  readonly subscriptions: ClientSubscriptions | null;
  /** The client has subscriptions and speaks RESP2, in which it cannot tell most replies from messages. */
  readonly isSubscriberOnly: boolean;
  listen(): ClientSubscriptions;
  /** Asks lists for a command that runs alone. */
  ask(calls: readonly Call[]): void;
  /** Calls `done` once the socket has room. One call at a time. */
  whenWritable(done: () => void): void;
  /** The socket has closed, and the last commands are carried out. */
  readonly hasLeft: boolean;
  /** The client has closed its socket, or the sending half: TCP does not tell which. */
  readonly hasHungUp: boolean;
  /** A call has written a part of its reply. It must reset this. */
  isWriting: boolean;
  beginWriting(): ReplyWriter;
  /** Writes entries in RESP, whose memory counts until they are sent. */
  writeEntries(encoded: readonly Buffer[]): void;
  /** Ends the connection, because such a reply cannot be completed. */
  breakOff(reason: string): void;
  /** The first call waits for entries, and has got none: the connection may end meanwhile. */
  setParked(isParked: boolean): void;
  reset(): void;
  quit(): void;
  /** Replies with the error, and closes the connection. */
  fail(error: BrokerError): void;
}

export interface ClientSubscriptions {
  readonly names: Readonly<Record<ChannelKind, Set<string>>>;
  readonly size: number;
  /** Writes the messages that have come in the middle of a reply. */
  release(): void;
}

/** Gets the text of an error, or null. */
export type Done = (error: string | null) => void;

export interface ClientLogin {
  readonly user: string;
  readonly database: number;
  /** Follows each key in the names of the database's queues (`databases.ts`). */
  readonly keySuffix: string;
  /** Null before the login. */
  readonly lists: BrokerLists | null;
  /** After the login. */
  readonly entries: BrokerEntries;
  /** Null before `openPubSub`. */
  readonly pubSub: BrokerPubSub | null;
  /** After the login. May throw a `Refusal`. */
  openPubSub(): BrokerPubSub;
  byPassword(name: string, password: string, done: Done): void;
  /** Logs in without a name, unless the client has logged in. */
  ensure(done: Done): void;
  /** Returns false if there is no such database, and an error if the user may not enter it. */
  select(database: number): boolean | BrokerError;
}

/** `arity`: the number of words with the name, or if negative their minimum. A command throws a `Refusal` for bad arguments. */
export type Command = {
  readonly arity: number;
  readonly needsNoLogin?: true;
  readonly changesSubscriptions?: true;
  readonly subcommands?: Subcommands<unknown>;
  /** The reply takes as much time or memory as those of so many usual commands. */
  readonly weight?: number;
} & (
  | { call(words: Words, client: Client): Call }
  /** Runs after all earlier replies, before all later commands, and in no transaction. It writes its reply, unless it gives `done` an error. */
  | { alone(words: Words, client: Client, done: Done): void }
);
