// The interface of workloads: clients that do one kind of work, each kind in a small file of `workloads/`.
//
// A workload runs from `start` until `stop`, whatever happens to the nodes; then it ends its clients in order. `session.ts` records everything that
// it does. It names the queues that must be empty at the end, so that missing messages are found.

import type { Random } from '../../cluster/ports.ts';
import { Actor, type ActorOptions, type ClientWorld } from './actor.ts';
import type { Until } from './drain.ts';

export interface RunningWorkload {
  /** Starts nothing new; pending operations may finish. */
  pause(): void;
  /** No operation is pending, as far as clients can know. */
  readonly isIdle: boolean;
  /** Ends its clients. */
  stop(): void;
  /** Durable queues that may hold messages now, to be drained. */
  queues(): readonly string[];
  /** Called after everything else has ended, while all nodes serve. Returns what is wrong, or null. */
  verify?(until: Until): Promise<string | null>;
}

/** A client of a workload, like `Publisher`, `Consumer` and `Visitor`. */
interface Client {
  pause(): void;
  stop(): void;
}

/** Creates a workload of these clients: it is idle when its publishers are. They end in this order, publishers first. */
export function running(
  context: WorkloadContext,
  publishers: readonly (Client & { readonly isIdle: boolean })[],
  others: readonly Client[],
  queues: () => readonly string[],
): RunningWorkload {
  const all = [...publishers, ...others];
  return {
    pause() {
      for (const one of all) one.pause();
    },
    get isIdle() {
      return publishers.every((one) => one.isIdle);
    },
    stop() {
      for (const one of all) one.stop();
      context.stopActors();
    },
    queues,
  };
}

export interface Workload {
  /** Also decides its random numbers, on which the seeds in `mutants/seeds.ts` depend. */
  readonly name: string;
  /** It relies on one node's answers being true through every node, which needs clocks that run at nearly the same rate. */
  readonly clocksAgree?: boolean;
  /** It expects messages after a time, by the clock of the history. */
  readonly timeIsSteady?: boolean;
  /** It has quick workers. Without such a workload nodes keep no reserves, so that consumers get first deliveries in order. */
  readonly needsReserves?: boolean;
  /** It has clients of Kafka. Without such a workload nodes lack their door. */
  readonly needsKafka?: boolean;
  /** It has STOMP clients. Without such a workload nodes have no STOMP listener. */
  readonly needsStomp?: boolean;
  start(context: WorkloadContext): RunningWorkload;
}

/** What one workload uses of the world. Its names begin with its own, so that workloads do not conflict. */
export class WorkloadContext {
  readonly world: ClientWorld;
  readonly name: string;
  /** Random numbers of this workload alone. */
  readonly random: Random;
  /** Started operations, for the totals. */
  operations = 0;
  readonly #actors: Actor[] = [];

  constructor(world: ClientWorld, name: string, random: Random) {
    this.world = world;
    this.name = name;
    this.random = random;
  }

  /** A client; `home` null: it uses any node. Omitted: three of four clients do. */
  actor(role: string, options: Omit<ActorOptions, 'home'> & { readonly home?: number | null }): Actor {
    const nodes = this.world.nodesToTry();
    const home = options.home ?? (this.oneIn(4) ? this.pick(nodes) : null);
    const actor = new Actor(`${this.name}-${role}${this.#actors.length + 1}`, this.world, { ...options, home });
    this.#actors.push(actor);
    return actor;
  }

  stopActors(): void {
    for (const actor of this.#actors) actor.stop();
  }

  /** Calls repeatedly, each time after the interval that `milliseconds` returns, until that is null. */
  repeat(milliseconds: () => number | null, task: () => void): void {
    const wait = milliseconds();
    if (wait === null) return;
    this.world.clock.after(wait, () => {
      task();
      this.repeat(milliseconds, task);
    });
  }

  between(least: number, most: number): number {
    return least + this.random.integer(most - least + 1);
  }
  oneIn(n: number): boolean {
    return this.random.integer(n) === 0;
  }
  pick<T>(from: readonly T[]): T {
    const picked = from[this.random.integer(from.length)];
    if (picked === undefined) throw new Error('nothing to pick from');
    return picked;
  }
}
