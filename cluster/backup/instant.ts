// Finds an index in each Raft log such that the states at these indexes are the state of the whole cluster at one instant. No leader waits for another.
//
//   1. The coordinator asks each leader to limit its commit index to the last entry that it has.
//   2. Each leader keeps appending and replicating. It reports its last index again and again, and raises its limit with each reply.
//   3. When all leaders have begun, the coordinator stops accepting reports. That is the instant, and the last accepted indexes are the result.
//   4. The leaders remove their limits, and confirm that they have led all the time.
//
// Every entry up to the result was appended before the instant, and every later entry is committed after it. A client or another group can react only to
// a committed entry. So the result never contains an effect without its cause, such as an acknowledgement without the publish that preceded it.
//
// A commit waits for one round trip to the coordinator, which overlaps with the write to the disk. If a reply is late, the leader removes its limit,
// and the attempt fails.
//
// State owned: the attempts that this node coordinates, and those in which it leads groups.

import type { Clock } from '../ports.ts';
import type { Replica } from '../replica/replica.ts';
import { BackupError } from './api.ts';
import { type Call, type CallsContext, defineCall } from './calls.ts';

export interface InstantContext extends CallsContext {
  readonly node: number;
  readonly clock: Clock;
  readonly groups: ReadonlyMap<number, Replica>;
  /** The replica here, once it has all that its group has confirmed by now. Undefined: there is none, or that takes too long. */
  upToDate(group: number): Promise<Replica | undefined>;
  /** Called with the result before a replica here can apply a later entry: on the coordinator for all groups, on a leader for its own. */
  found(attempt: string, indexes: Indexes): void;
}

export type Indexes = readonly (readonly [group: number, index: number])[];

interface Begin {
  readonly attempt: string;
  readonly coordinator: number;
  readonly groups: readonly number[];
  /** How long a leader waits for a reply. */
  readonly milliseconds: number;
}

interface Report {
  readonly attempt: string;
  readonly indexes: Indexes;
}

interface Coordinated {
  readonly indexes: Map<number, number>;
  isPast: boolean;
}

const failed = (message: string) => new BackupError('unavailable', message);

export class Instants {
  readonly #context: InstantContext;
  readonly #coordinated = new Map<string, Coordinated>();
  /** By attempt: resolves with null once this node has confirmed its part, or with the reason why it could not. */
  readonly #led = new Map<string, Promise<string | null>>();
  /** A replica has only one limit. */
  #isLimiting = false;
  readonly #begin: Call<Begin, Indexes>;
  /** Returns the result once the instant has passed, and null until then. */
  readonly #report: Call<Report, Indexes | null>;
  readonly #confirm: Call<string, void>;

  constructor(context: InstantContext) {
    this.#context = context;
    this.#begin = defineCall(context, 'backup.limit', (request: Begin) => this.#limit(request));
    this.#report = defineCall(context, 'backup.report', (request: Report) => this.#accept(request));
    this.#confirm = defineCall(context, 'backup.confirm', async (attempt: string) => {
      const problem = await (this.#led.get(attempt) ?? 'the node has restarted');
      if (problem !== null) throw failed(problem);
    });
  }

  /** `leaders`: the groups by their leader. `milliseconds`: the longest time for which a silent coordinator can delay a commit. */
  async find(attempt: string, leaders: ReadonlyMap<number, readonly number[]>, milliseconds: number): Promise<void> {
    const { node: coordinator, found } = this.#context;
    const state: Coordinated = { indexes: new Map(), isPast: false };
    const onAll = (act: (node: number, groups: readonly number[]) => Promise<unknown>) =>
      Promise.all(Array.from(leaders, ([node, groups]) => act(node, groups)));
    this.#coordinated.set(attempt, state);
    try {
      await onAll(async (node, groups) => {
        const indexes = await this.#begin(node, { attempt, coordinator, groups, milliseconds }, milliseconds);
        raise(state.indexes, indexes);
      });
      state.isPast = true;
      found(attempt, [...state.indexes]);
      await onAll((node) => this.#confirm(node, attempt, confirmMilliseconds));
    } finally {
      this.#coordinated.delete(attempt);
    }
  }

  #accept({ attempt, indexes }: Report): Indexes | null {
    const state = this.#coordinated.get(attempt);
    if (state === undefined) throw failed('a Raft leader responded too late while the backup was starting. Try again');
    if (state.isPast) return indexes.map(([group]) => [group, state.indexes.get(group)!]);
    raise(state.indexes, indexes);
    return null;
  }

  #limit(request: Begin): Indexes {
    const { groups, clock } = this.#context;
    const lost = request.groups.find((group) => groups.get(group)?.leads !== true);
    if (lost !== undefined) throw failed(`the leader of Raft group ${lost} has just changed. Try again`);
    if (this.#isLimiting) throw failed('another backup is starting');
    const replicas = request.groups.map((group) => groups.get(group)!);
    const indexes = lastIndexes(replicas);
    setLimits(replicas, indexes);
    const led = this.#lead(request, replicas).then(
      () => null,
      (error: Error) => error.message,
    );
    this.#led.set(request.attempt, led);
    void led.then(() => clock.after(confirmMilliseconds, () => this.#led.delete(request.attempt)));
    return indexes;
  }

  async #lead({ attempt, coordinator, milliseconds }: Begin, replicas: readonly Replica[]): Promise<void> {
    const { clock, found, upToDate } = this.#context;
    const terms = replicas.map(({ raft }) => raft.term);
    this.#isLimiting = true;
    try {
      for (;;) {
        await new Promise<void>((resolve) => clock.after(reportMilliseconds, resolve));
        const indexes = lastIndexes(replicas);
        const result = await this.#report(coordinator, { attempt, indexes }, milliseconds);
        if (result !== null) {
          found(attempt, result);
          break;
        }
        setLimits(replicas, indexes);
      }
    } finally {
      this.#isLimiting = false;
      for (const replica of replicas) replica.limitCommit(Number.POSITIVE_INFINITY);
    }
    // Another leader would have committed without a limit. There was none if this leader can still commit in the same term.
    const current = await Promise.all(replicas.map(({ id }) => upToDate(id)));
    const changed = replicas.find((replica, at) => current[at] !== replica || replica.raft.term !== terms[at]);
    if (changed !== undefined) throw failed(`the leader of Raft group ${changed.id} has changed`);
  }
}

/** The pause between two reports of a leader. */
const reportMilliseconds = 1;
/** A leader needs one commit for its confirmation. */
const confirmMilliseconds = 10_000;

const lastIndexes = (replicas: readonly Replica[]): Indexes => replicas.map(({ id, raft }) => [id, raft.lastIndex]);

function setLimits(replicas: readonly Replica[], indexes: Indexes): void {
  for (const [at, replica] of replicas.entries()) replica.limitCommit(indexes[at]![1]);
}

/** A leader's first report can overtake its reply to the first request. */
function raise(known: Map<number, number>, indexes: Indexes): void {
  for (const [group, index] of indexes) known.set(group, Math.max(index, known.get(group) ?? 0));
}
