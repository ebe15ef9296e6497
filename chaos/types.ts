// The interfaces between the parts of the chaos suite: targets that get faults, scenarios that inject them, and the report of the results. Times of a
// run are milliseconds since its load began; nodes are numbered from 1.

import type { Counts, Violation } from '../test/history.ts';

// ---- targets

/** The faults that a target supports. A scenario that needs others is skipped, with the reason. */
export const abilities = [
  /** Kills, stops and starts processes. */
  'processes',
  /** Pauses processes: they keep their connections and do nothing. */
  'pause',
  /** Faults of links between nodes, separately for each direction. */
  'links',
  /** Faults of links between clients and nodes. */
  'clientLinks',
  /** Disks that are slow, failing or full. */
  'disk',
  /** Wall clocks that jump. */
  'clock',
  /** Nodes join and leave. */
  'membership',
  /** The nodes are in three zones, and say when any one zone may be lost. */
  'zones',
] as const;
export type Ability = (typeof abilities)[number];

/** `cut`: bytes vanish, connections stay open; `refused`: connections are closed, new ones refused. */
export type LinkFault =
  | { readonly kind: 'cut' }
  | { readonly kind: 'refused' }
  | { readonly kind: 'latency'; readonly milliseconds: number; readonly jitter: number }
  | { readonly kind: 'bandwidth'; readonly kilobytesPerSecond: number }
  | { readonly kind: 'slicer'; readonly bytes: number; readonly microseconds: number }
  /** Resets each connection after this time. */
  | { readonly kind: 'reset'; readonly milliseconds: number }
  /** Closes each connection after this many bytes. */
  | { readonly kind: 'limit'; readonly bytes: number }
  /** Delays each close by this time. */
  | { readonly kind: 'slowClose'; readonly milliseconds: number };

export type DiskFault =
  /** Delays each sync by this time. */
  | { readonly kind: 'slow'; readonly milliseconds: number }
  /** Fails syncs with EIO. */
  | { readonly kind: 'failing' }
  /** Answers no write. */
  | { readonly kind: 'hanging' }
  /** Reports a full file system, and fails writes with ENOSPC after this many further bytes; default 64 MiB. */
  | { readonly kind: 'full'; readonly bytesLeft?: number };

export interface TargetNode {
  readonly number: number;
  readonly name: string;
  /** The AMQP address for clients, which is that of a proxy if there is one. */
  readonly url: string;
  /** The AMQP address without a proxy; absent: it is not known. */
  readonly directUrl?: string;
  /** The node's HTTP port, for the client package; absent: the broker is not known to be Warren. */
  readonly http?: string;
  /** HOST:PORT for Kafka's clients; absent: there is none. */
  readonly kafka?: string;
  /** HOST:PORT for MQTT's clients; absent: there is none. */
  readonly mqtt?: string;
  /** HOST:PORT for STOMP clients; absent: there is none. */
  readonly stomp?: string;
}

/** A running cluster. Do not call methods for abilities that it lacks. */
export interface Target {
  readonly kind: 'local' | 'compose' | 'urls';
  readonly abilities: ReadonlySet<Ability>;
  /** The nodes that clients use. Nodes that join during a run get faults and questions like these, but no clients. */
  readonly nodes: readonly TargetNode[];
  /** Process ids of the running nodes on this machine; empty if they run elsewhere. */
  readonly pids: readonly number[];
  /** Describes the target for people and the report: broker and version, Node.js, Toxiproxy, platform. */
  describe(): Promise<Readonly<Record<string, string>>>;
  /** Returns the node that leads most groups, or the first if the target does not report leaders. Asks any node but `except`. */
  leader(except?: number): Promise<number>;
  /**
   * Returns the nodes that lead no group that all queues need, once the leaders are stable or after this time; all but the first if the target does
   * not report leaders.
   */
  followers(milliseconds: number): Promise<readonly number[]>;
  /** Resolves when every node that should run serves; rejects after this time with the reason. */
  waitReady(milliseconds: number): Promise<void>;
  /** Ends every fault, and starts stopped nodes. Resolves before the target is ready. */
  heal(): Promise<void>;
  /** Ends only what this target started. */
  close(): Promise<void>;

  kill(node: number): Promise<void>;
  /** Stops a node cleanly. */
  stop(node: number): Promise<void>;
  start(node: number): Promise<void>;
  isRunning(node: number): boolean;
  pause(node: number): Promise<void>;
  resume(node: number): Promise<void>;
  /** Sets the fault of what `from` sends to `to`, on the connections that `from` opened. Null: heals the link. */
  link(from: number, to: number, fault: LinkFault | null): Promise<void>;
  /** `toNode`: affects what clients send; otherwise what they receive. */
  clientLink(node: number, toNode: boolean, fault: LinkFault | null): Promise<void>;
  disk(node: number, fault: DiskFault | null): Promise<void>;
  /** Sets the offset of a node's wall clock; negative: behind. */
  clock(node: number, milliseconds: number): Promise<void>;
  /** Adds a node. Resolves with its number when it is a member. */
  join(): Promise<number>;
  /** Resolves when the node has left. */
  leave(node: number): Promise<void>;
  /** Returns the nodes of each zone, once the cluster reports no zone whose loss would stop a queue; rejects after this time. */
  zones(milliseconds: number): Promise<readonly (readonly number[])[]>;
}

// ---- scenarios

export interface Scenario {
  readonly name: string;
  /** One line for `--list`. */
  readonly says: string;
  readonly needs: readonly Ability[];
  /** A local cluster is started with at least this many nodes. */
  readonly nodesMin: number;
  /** Needs a node that leads none of the load's queues: `Stage.follower`. */
  readonly needsFollower?: boolean;
  /** Goal for the longest time without a confirm for a publisher; null: none. */
  readonly stallMillisecondsMax: number | null;
  /** Injects faults until `stage.isOver`. Remaining faults are healed afterwards. */
  run(stage: Stage): Promise<void>;
}

/** What a scenario works with. */
export interface Stage {
  readonly target: Target;
  /** Node numbers, including nodes that joined. */
  readonly nodes: readonly number[];
  /** The node that leads none of the load's queues, in a scenario that asks for one; 0: none. */
  readonly follower: number;
  /** Returns a seeded random integer below `bound`. */
  random(bound: number): number;
  /** Picks `count` distinct items; the seed decides which. */
  pick<T>(from: readonly T[], count: number): T[];
  /** The scenario's total time. */
  readonly milliseconds: number;
  /** The scenario's time is up. */
  readonly isOver: boolean;
  /** Ends early when the time is up or the run is interrupted. */
  sleep(milliseconds: number): Promise<void>;
  /** Waits between two faults until all nodes serve, and a little longer. */
  calm(): Promise<void>;
  /** Runs one fault, from begin to end, on the timeline. Always calls `end`. */
  fault(
    name: string,
    nodes: readonly number[],
    milliseconds: number,
    begin: () => Promise<void>,
    end: () => Promise<void>,
  ): Promise<void>;
  /** All clients drop their connections at once, and reconnect. */
  reconnectStorm(): Promise<void>;
  /** Adds a node to the target and to `nodes`. */
  join(): Promise<number>;
  leave(node: number): Promise<void>;
}

// ---- reports

export interface FaultSpan {
  readonly name: string;
  readonly nodes: readonly number[];
  readonly from: number;
  readonly to: number;
  /**
   * The longest time without a confirm that overlaps the fault or begins within the five seconds after it, of a client whose own node was healthy.
   */
  readonly stallMilliseconds: number;
}

/** Sums of one interval of the run. */
export interface Sample {
  /** End of the interval. */
  readonly at: number;
  readonly sent: number;
  readonly confirmed: number;
  readonly delivered: number;
  /** Messages confirmed and not delivered at the end of the interval. */
  readonly awaited: number;
}

export interface Latencies {
  readonly count: number;
  readonly p50: number;
  readonly p90: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
}

/** A time in which clients waited for confirms and none got one. */
export interface Stall {
  readonly from: number;
  readonly to: number;
}

/** `inconclusive`: the cluster did not recover, or too little happened to tell. */
export type Outcome = 'pass' | 'violation' | 'inconclusive' | 'skipped';

/** The machine's part in the longest stall. Null: this system does not report it. */
export interface MachinesPart {
  /** Longest time of the stall in which a node or the load waited for a processor. */
  readonly processorWaitMilliseconds: number | null;
  /** Processor time that the machine's host took meanwhile, over all processors. */
  readonly stolenMilliseconds: number | null;
  /** Longest pause of the whole machine during the stall. */
  readonly pauseMilliseconds: number | null;
  /** Longest sync of a few bytes beside the nodes' files during the stall. */
  readonly syncMilliseconds: number | null;
}

/** Messages of `--features pushes`. */
export interface PushCounts {
  readonly confirmed: number;
  /** Distinct messages that their target has taken. */
  readonly taken: number;
  readonly dead: number;
  /** Arrivals of a message after its first, at its target or in the dead-letter queue. */
  readonly repeats: number;
}

/** Messages of `--features remote`. */
export interface RemoteCounts {
  readonly arrived: number;
  readonly repeats: number;
  /** How often the second broker was killed. */
  readonly kills: number;
}

/** Publishes of `--features sns`. */
export interface SnsCounts {
  readonly answered: number;
  /** Publishes with status 503, or without a connection or an answer. */
  readonly unanswered: number;
  readonly unansweredStored: number;
  /** Messages in the subscribed queues. */
  readonly copies: number;
  readonly address: PushCounts;
}

/** The answer of `GET /api/message-balance`. */
export interface MessageBalance {
  readonly received: number;
  readonly present: number;
  readonly removed: Readonly<Record<string, number>>;
}

export interface ScenarioReport extends MachinesPart {
  readonly name: string;
  readonly says: string;
  readonly seed: number;
  /** ISO 8601. */
  readonly startedAt: string;
  readonly seconds: number;
  readonly outcome: Outcome;
  /** Why the scenario did not pass; '' if it did. */
  readonly reason: string;
  readonly counts: Counts | null;
  readonly pushes?: PushCounts | undefined;
  readonly sns?: SnsCounts | undefined;
  readonly remote?: RemoteCounts | undefined;
  /** Messages that have passed all shovels of `--features shovels`. */
  readonly shovelled?: number | undefined;
  /** The cluster's own count of its messages after the drain. Absent: the target does not report it. */
  readonly balance?: MessageBalance | undefined;
  /** The first violations. report.json has this field, so its name cannot change. */
  readonly faults: readonly Violation[];
  /** Number of all violations. */
  readonly violations: number;
  /** The faults of the cluster. */
  readonly spans: readonly FaultSpan[];
  readonly samples: readonly Sample[];
  /** Time from a publish to its confirm, in milliseconds. */
  readonly confirms: Latencies | null;
  /** Time from a publish to the message's first delivery, in milliseconds. */
  readonly deliveries: Latencies | null;
  /** Stalls longer than 100 ms, in order. */
  readonly stalls: readonly Stall[];
  readonly longestStallMilliseconds: number;
  readonly stallMillisecondsMax: number | null;
  readonly reconnects: number;
  /** Path of the ledger; null: none was written. */
  readonly ledger: string | null;
}

export interface ChaosReport {
  readonly warren: string;
  readonly startedAt: string;
  readonly seed: number;
  /** The command that repeats the run. */
  readonly replay: string;
  readonly target: string;
  /** The versions of the target's parts (`Target.describe`) and of this machine's system. */
  readonly versions: Readonly<Record<string, string>>;
  readonly outcome: Outcome;
  readonly scenarios: readonly ScenarioReport[];
  /** Names of scenarios that were skipped for lack of time. */
  readonly leftOut: readonly string[];
}

/** Receives the progress of a run. */
export interface Observer {
  scenarioBegins(scenario: Scenario, index: number, count: number): void;
  phase(name: 'starting' | 'warming up' | 'chaos' | 'healing' | 'draining' | 'judging'): void;
  sample(
    sample: Sample,
    totals: {
      readonly sent: number;
      readonly confirmed: number;
      readonly received: number;
      readonly reconnects: number;
    },
    leader: number,
  ): void;
  faultBegins(name: string, nodes: readonly number[], at: number): void;
  faultEnds(span: FaultSpan): void;
  scenarioEnds(report: ScenarioReport): void;
}
