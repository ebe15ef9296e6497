// A client that survives every fault of the brokers: connects, opens sessions, and reconnects after a loss, to its own node or to the next one, as
// real clients do.
//
// State owned: its connection, and the timer of the next attempt. It must never reuse a session's name, by which the history distinguishes them.

import type { Cluster, MetadataCommand, MetadataView, Retention } from '../../cluster/index.ts';
import type { WatchedReplica } from '../../cluster/options.ts';
import type { Clock, Net, Random, Timer } from '../../cluster/ports.ts';
import type { BrokerApi } from '../../node/broker/api.ts';
import type { History } from '../history.ts';
import { ClientConnection } from './client.ts';
import type { NodeState } from './faults/target.ts';
import type { Invariants } from './invariants.ts';
import type { ProcessParts } from './machine.ts';
import { stretch } from './pace.ts';
import { Session, type SessionHandlers } from './session.ts';
import type { Trace } from './trace.ts';

export const amqpPort = 5672;
export const hostOf = (node: number): string => `n${node}`;

/** A write with popped elements of lists that has left a node. It need not have reached its client. */
export interface SentPop {
  readonly text: string;
  /** The incarnation that wrote it has died or was fenced. */
  hasSenderEnded(): boolean;
}

/** What clients need of the world. */
export interface ClientWorld {
  readonly clock: Clock;
  readonly history: History;
  readonly trace: Trace;
  /** For the checks at the end of a run. */
  readonly invariants: Pick<Invariants, 'newestMetadata' | 'shards'>;
  /** Separate random numbers: the choices of clients do not depend on those of nodes. */
  readonly random: Random;
  /** Nodes keep messages ready for quick consumers with a prefetch limit, and return those that the consumer has not seen. */
  readonly hasReserves: boolean;
  readonly sentPops: readonly SentPop[];
  /** Number of nodes that accept connections. */
  nodesToTry(): readonly number[];
  clientNet(name: string): Net;
  /** Asks a node to change the metadata, as its HTTP API would. Has no effect if the node does not serve; does not wait for the answer. */
  operate(node: number, command: (metadata: MetadataView) => MetadataCommand): void;
  /** Makes one request at a node, as a door for clients without a connection would. Has no effect if the node does not serve. */
  request(node: number, run: (broker: BrokerApi) => void): void;
  /** Calls the cluster's functions in the process of a node, as its broker would. False if the node does not serve. */
  inProcess(node: number, run: (cluster: Cluster) => void): boolean;
  /** Starts a further part in each process that serves, now or later. */
  inEachProcess(start: (parts: ProcessParts) => void): void;
  /** The limits that this node's replica of a stream applies. Null: it has no replica of the group. Undefined: the replica lacks the stream. */
  limitsAt(node: number, group: number, uid: number): Retention | null | undefined;
  /** The node that considers itself the leader of a group; null: none does. */
  leaderOf(group: number): number | null;
  state(node: number): NodeState;
  /** The replica of a group in the present process of a node. */
  replicaAt(node: number, group: number): WatchedReplica | undefined;
  /** Whether this node serves, and knows that the machine version is in force, by default the latest of the first start: before that, new features do nothing. */
  hasNewFeatures(node: number, version?: number): boolean;
}

export interface ActorOptions {
  /** The client uses only this node, as long as that exists; null: it tries another one after every failure. */
  readonly home: number | null;
  /** A new connection: opens sessions and continues the work. */
  opened(actor: Actor): void;
  /** Its sessions were notified before. */
  lost?(actor: Actor): void;
}

const reconnectMilliseconds = 100;
const heartbeatMilliseconds = 2_000;
const connectMilliseconds = 4_000;

export class Actor {
  readonly name: string;
  readonly #world: ClientWorld;
  readonly #options: ActorOptions;
  readonly #net: Net;
  #connection: ClientConnection | null = null;
  #node: number;
  #timer: Timer | null = null;
  #stopped = false;
  #sessions = 0;

  constructor(name: string, world: ClientWorld, options: ActorOptions) {
    this.name = name;
    this.#world = world;
    this.#options = options;
    this.#net = world.clientNet(name);
    const nodes = world.nodesToTry();
    this.#node = options.home ?? nodes[world.random.integer(nodes.length)]!;
    this.#connect();
  }

  get isOpen(): boolean {
    return this.#connection?.isOpen ?? false;
  }
  get isBlocked(): boolean {
    return this.#connection?.isBlocked ?? false;
  }
  get isStopped(): boolean {
    return this.#stopped;
  }
  get node(): number {
    return this.#node;
  }

  openSession(handlers: SessionHandlers = {}): Session {
    if (this.#connection === null || !this.#connection.isOpen) throw new Error(`${this.name} is not connected`);
    const { history, trace, hasReserves } = this.#world;
    const name = `${this.name}#${++this.#sessions}`;
    return new Session(
      name,
      this.#connection,
      { history, hasReserves },
      {
        ...handlers,
        ended: (code, text) => {
          trace.line(name, `ended: ${text}`);
          handlers.ended?.(code, text);
        },
      },
    );
  }

  /** Runs `task` unless the current connection has ended by then. */
  after(milliseconds: number, task: () => void): void {
    const connection = this.#connection;
    this.#world.clock.after(milliseconds, () => {
      if (this.#connection === connection && this.isOpen) task();
    });
  }

  /** Drops its connection without a close, like a killed process; then it reconnects. */
  drop(): void {
    this.#connection?.drop();
  }

  /** Closes in order, for good. Close its sessions first. */
  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#connection?.close();
  }

  #connect(): void {
    const { clock, trace } = this.#world;
    trace.line(this.name, `connects to n${this.#node}`);
    this.#connection = new ClientConnection(
      this.#net,
      clock,
      { host: hostOf(this.#node), port: amqpPort, node: this.#node },
      { heartbeatSeconds: (heartbeatMilliseconds / 1_000) * stretch, heartbeatMilliseconds, connectMilliseconds },
      {
        opened: () => {
          trace.line(this.name, 'connected');
          this.#options.opened(this);
        },
        closed: (reason) => this.#lost(reason),
      },
    );
  }

  #lost(reason: string): void {
    this.#world.trace.line(this.name, `connection ended: ${reason}`);
    this.#connection = null;
    this.#options.lost?.(this);
    if (this.#stopped) return;
    const { random, clock } = this.#world;
    const nodes = this.#world.nodesToTry();
    // A client whose node has left the cluster uses others as well.
    if (this.#options.home === null || !nodes.includes(this.#node)) this.#node = nodes[random.integer(nodes.length)]!;
    this.#timer = clock.after(reconnectMilliseconds + random.integer(400), () => this.#connect());
  }
}
