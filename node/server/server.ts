// One node, from an open data folder to a clean stop: the order in which its parts start and stop.
//
//   start: HTTP → formed → cluster → AMQP and other connections
//   stop:  no more connections → leaderships go → clients go (320) → HTTP → cluster → folder
//
// State owned: the phase, and the parts. Signals and the end of the process belong to `run.ts`. Invariants: Connections are accepted only while the
// cluster part runs. The folder is released last, and only if everything before has ended by itself. `stop` may be called at any time, also during
// the start; only the first call has an effect.

import { setTimeout as sleep } from 'node:timers/promises';
import { Bulkhead } from '../base/bulkhead.ts';
import type { Log } from '../base/logger.ts';
import type { NodeConfig } from '../config/config.ts';
import type { DoorPort } from '../doors/door.ts';
import type { Management } from '../doors/http/management.ts';
import type { HttpAccess, HttpSources } from '../doors/http/sources.ts';
import { doors } from '../doors/index.ts';
import { healthOf, type Phase, readinessOf, type StatusView } from '../observe/health.ts';
import type { ProcessMetricsText } from '../observe/metrics/joined-metrics.ts';
import type { Finding } from '../observe/statistics/counts.ts';
import type { Measures } from '../observe/statistics/measures.ts';
import type { ParentLink } from '../supervisor/parent-link.ts';
import type { DataFolder } from './data-folder.ts';
import { OpenDoors } from './open-doors.ts';

/** The parts of a node, for starting and stopping. Each method is called at most once, in this order, except those that only read. */
export interface NodeParts {
  /** Resolves once the data folder belongs to a cluster. A new cluster is formed when all its nodes are there; without them this never resolves. */
  form(): Promise<void>;
  /** What `form` waits for, or null. */
  formingWith(): string | null;
  /** Ends `form`, which then never resolves. */
  stopForming(): void;
  /** Opens the log and recovers; local work only, so it always ends. */
  open(): Promise<void>;
  /** Connects to the peers. Resolves once clients can be served; without a majority never. */
  join(): Promise<void>;
  /** Lets clients connect. */
  listen(): Promise<void>;
  /** Available from the end of `open` on. */
  status(): StatusView;
  /** The cluster by nodes, as any process of this one knows it. Available from the end of `open` on, as is the next one. */
  view(): Promise<StatusView>;
  /** The metrics of the node's other processes. */
  metricsOfOthers(path: string, query: string): Promise<readonly ProcessMetricsText[]>;
  /** Available at any time. */
  measures(): Measures;
  /** What this node finds wrong with nodes, shards and disks; empty before the end of `open`. */
  findings(): readonly Finding[];
  /** Null before the end of `open`. */
  access(): HttpAccess | null;
  management(): Management | null;
  /** True: cuts the node off from the other nodes. Available from the end of `open` on. */
  isolate(on: boolean): void;
  /** Rebuilds this node's replica of a group. Returns null if that has started, or the reason of a refusal. Available from the end of `open` on. */
  rebuild(group: number): Promise<string | null>;
  /**
   * Removes a node from the cluster. Returns null if that has started, or the reason of a refusal. `isForced`: also if every message then has a
   * single copy. Available from the end of `open` on.
   */
  leave(node: number, isForced: boolean): Promise<string | null>;
  /** Removes this process from the cluster; otherwise like `leave`. */
  leaveSelf(): Promise<string | null>;
  /** Why the cluster does not let this node have further processes yet, or null. */
  alone(): string | null;
  /** Refuses new connections. */
  stopAccepting(): Promise<void> | void;
  /** Transfers this node's leaderships to other nodes; has a timeout of its own. */
  handOver(): Promise<void>;
  /** Closes every client connection with 320. */
  disconnectClients(): Promise<void>;
  /** Flushes and closes the log, closes the peer connections. */
  close(): Promise<void>;
}

export interface NodeContext {
  readonly config: NodeConfig;
  readonly folder: DataFolder;
  readonly log: Log;
  /** The process must end, for example because its disk failed. Does not return to useful work. */
  readonly fatal: (error: unknown) => void;
  /** The parent of the node's several processes, of which this is one. Absent or null: this process is the whole node. */
  readonly parent?: ParentLink | null;
}

/** Creates the parts of a node. `doors`: the doors for requests, which are open. */
export type CreateParts = (context: NodeContext, doors: OpenDoors, bulkhead: Bulkhead) => NodeParts;

export interface NodeServer {
  readonly phase: Phase;
  /** The ports for clients. Closed ones have the number 0. */
  readonly ports: readonly DoorPort[];
  /** True: cuts the node off from the other nodes until it is called with false; clients stay connected. No effect before the node has opened. */
  isolate(on: boolean): void;
  /** Rejects if a part cannot start; `stop` then cleans up. */
  start(): Promise<void>;
  /** Resolves with true if everything ended cleanly; false: some part failed, and the log says which. */
  stop(): Promise<boolean>;
}

export function createNodeServer(context: NodeContext, createParts: CreateParts): NodeServer {
  return new Server(context, createParts);
}

/** Wait before a process that was not allowed to leave the cluster asks again. */
const leaveMilliseconds = 2_000;
const notOpen = 'the node is starting or stopping';

class Server implements NodeServer {
  readonly #context: NodeContext;
  readonly #createParts: CreateParts;
  #phase: Phase = 'starting';
  readonly #doors: OpenDoors;
  readonly #bulkhead: Bulkhead;
  #parts: NodeParts | null = null;
  // The pending start. `stop` waits for it before it stops the parts; it does not wait for joining, which may take forever.
  #opening: Promise<void> | null = null;
  #opened = false;
  #listening: Promise<void> | null = null;
  #stopped: Promise<boolean> | null = null;
  #reporting: NodeJS.Timeout | null = null;
  #cannotLeave: string | null = null;

  constructor(context: NodeContext, createParts: CreateParts) {
    this.#context = context;
    const { settings, ports } = context.config;
    const optional = ports.filter(({ isOptional = false }) => isOptional).map(({ key }) => key);
    this.#doors = new OpenDoors(doors, settings, context.log, optional, context.parent?.listen);
    this.#bulkhead = new Bulkhead({ log: context.log, wall: Date.now, fatal: context.fatal });
    this.#createParts = createParts;
    const { parent = null, config } = context;
    if (parent === null) return;
    this.#reporting = setInterval(() => this.#report(), config.settings['process.report.milliseconds']);
    parent.onLeave(() => void this.#leave());
  }

  get phase(): Phase {
    return this.#phase;
  }
  get ports(): readonly DoorPort[] {
    return this.#doors.ports;
  }

  async start(): Promise<void> {
    this.#opening = this.#doors.openForRequests(this.#sources());
    await this.#opening;
    if (this.#isStopping()) return;
    const parts = this.#createParts(this.#context, this.#doors, this.#bulkhead);
    this.#parts = parts;
    await parts.form();
    if (this.#isStopping()) return;
    this.#opening = parts.open();
    await this.#opening;
    this.#opened = true;
    if (this.#isStopping()) return;
    await parts.join();
    if (this.#isStopping()) return;
    this.#listening = parts.listen();
    await this.#listening;
    if (!this.#isStopping()) this.#phase = 'running';
    this.#report();
  }

  /** Tells the other processes of the node how this one does. */
  #report(): void {
    const [phase, parts] = [this.#phase, this.#parts];
    const [status, formingWith] = [this.#opened ? (parts?.status() ?? null) : null, parts?.formingWith() ?? null];
    this.#context.parent?.report({
      phase,
      health: healthOf(phase, status, formingWith),
      readiness: readinessOf(phase, status, formingWith),
      alone: phase === 'running' ? parts!.alone() : "this node's first process is not serving clients yet",
      cannotLeave: this.#cannotLeave,
    });
  }

  /** Gives everything to other nodes for good. The process ends when the cluster has let it go. */
  async #leave(): Promise<void> {
    const { log } = this.#context;
    while (this.#phase === 'running') {
      const refused = await this.#parts!.leaveSelf();
      if (refused !== null && refused !== this.#cannotLeave)
        log.warn(
          { reason: refused },
          'the node has more processes than node.processes allows. This extra process will keep running until it can transfer its replicas',
        );
      this.#cannotLeave = refused;
      this.#report();
      if (refused === null)
        return log.info(
          'the node has more processes than node.processes allows, so this process will transfer its replicas and exit',
        );
      await sleep(leaveMilliseconds);
    }
  }

  isolate(on: boolean): void {
    if (this.#opened) this.#parts?.isolate(on);
  }

  stop(): Promise<boolean> {
    this.#phase = 'stopping';
    if (this.#reporting !== null) clearInterval(this.#reporting);
    this.#report();
    this.#stopped ??= this.#end();
    return this.#stopped;
  }

  /** A method, because the compiler does not see that the phase changes during an await. */
  #isStopping(): boolean {
    return this.#phase === 'stopping';
  }

  /** What the doors for requests tell and change. */
  #sources(): HttpSources {
    return {
      phase: () => this.#phase,
      status: () => (this.#opened ? (this.#parts?.status() ?? null) : null),
      rebuild: async (group) => (this.#opened ? this.#parts!.rebuild(group) : notOpen),
      leave: async (node, isForced) => (this.#opened ? this.#parts!.leave(node, isForced) : notOpen),
      measures: () => this.#parts?.measures() ?? null,
      findings: () => (this.#opened ? (this.#parts?.findings() ?? []) : []),
      access: () => (this.#opened ? (this.#parts?.access() ?? null) : null),
      management: () => (this.#phase === 'running' ? (this.#parts?.management() ?? null) : null),
      view: async () => (this.#opened ? (this.#parts?.view() ?? null) : null),
      process: () => ((this.#context.parent?.others().length ?? 0) > 0 ? this.#context.parent!.process : null),
      metricsOfOthers: async (path, query) => (this.#opened ? this.#parts!.metricsOfOthers(path, query) : []),
      others: () => this.#context.parent?.others() ?? [],
      formingWith: () => this.#parts?.formingWith() ?? null,
      failed: (path, error) => this.#bulkhead.caught('http', error, { path }),
    };
  }

  async #end(): Promise<boolean> {
    const { log, folder } = this.#context;
    let clean = true;
    const step = async (name: string, run: () => Promise<unknown> | unknown): Promise<void> => {
      try {
        await run();
      } catch (error) {
        clean = false;
        log.error({ err: error, step: name }, 'a shutdown step failed');
      }
    };
    this.#parts?.stopForming();
    await step('open', () => this.#opening);
    if (this.#listening !== null) await step('listen', () => this.#listening);
    const parts = this.#parts;
    if (parts !== null && this.#listening !== null) await step('stop accepting', () => parts.stopAccepting());
    if (parts !== null && this.#opened) await step('hand over', () => parts.handOver());
    if (parts !== null && this.#listening !== null) await step('disconnect clients', () => parts.disconnectClients());
    await step('close listeners', () => this.#doors.close());
    if (parts !== null && this.#opened) await step('close cluster', () => parts.close());
    if (clean) await step('release data directory', () => folder.release());
    this.#opened = false;
    return clean;
  }
}
