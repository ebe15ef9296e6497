// Whether the state of a leader's replica is the latest. A deposed leader may not know its successor yet, and would report an old state.
//
//   asked → the leader, and a majority of the replicas with it, know of no later term: no other node has committed anything until now → answered
//
// The asking node counts as one of these replicas: it refuses an answer of a leader whose term is earlier than the one it knew when it asked. With
// three replicas, it and the leader are a majority, and the answer takes one round trip. Otherwise the leader first asks the others (ReadIndex).
//
// For a moment after such a round, questions on the leader's own node need no further round. The replicas that took part elect no other leader until
// they have missed theirs for three times as long, or until connections to it break, which ends that moment here as well.
//
// State owned: the pending reads of the cores here, and which groups were confirmed lately. Each read is answered once, with null if this replica
// does not lead or has halted.

import { majority } from '#raft-ts';
import type { ClusterLimits } from '../options.ts';
import type { Clock } from '../ports.ts';
import type { Replica } from '../replica/replica.ts';

export type StandingReplica = Pick<
  Replica,
  'id' | 'leads' | 'appliedIndex' | 'isReadable' | 'isDamaged' | 'isRepairing'
> & {
  readonly raft: Pick<Replica['raft'], 'term' | 'commit' | 'lastIndex' | 'readIndex' | 'configurationAt' | 'status'>;
};

export interface StandingContext {
  readonly node: number;
  readonly clock: Pick<Clock, 'now' | 'wall'>;
  readonly limits: Pick<ClusterLimits, 'electionTicks' | 'tickMilliseconds'>;
  readonly groups: ReadonlyMap<number, StandingReplica>;
  replicas(group: number): readonly number[];
  /** The group's core has work. */
  dirty(group: number): void;
}

/** For this part of an election timeout, a leader that a majority has confirmed needs no new confirmation. */
const confirmedPart = 1 / 3;

type Told = (term: number | null) => void;

interface Read {
  readonly group: number;
  readonly done: Told;
  /** When the read was asked for, by the monotonic clock. */
  readonly askedAt: number;
  /** When the read was asked for, by the wall clock: the other clock may have stopped meanwhile. */
  readonly askedWall: number;
  /** The index up to which the replica must have applied; null until the read's ReadIndex round has ended. */
  index: number | null;
}

interface Confirmed {
  readonly term: number;
  readonly askedAt: number;
  readonly askedWall: number;
}

export class Standing {
  readonly #context: StandingContext;
  /** Pending reads, by their ReadIndex context. */
  readonly #reads = new Map<number, Read>();
  /** For each group: the last round that a majority confirmed. */
  readonly #confirmed = new Map<number, Confirmed>();
  #nextContext = 1;

  constructor(context: StandingContext) {
    this.#context = context;
  }

  /** The latest term in which this node's replica may have voted; infinite if it may have forgotten one. */
  termKnown(id: number): number {
    const { node, groups, replicas } = this.#context;
    const group = groups.get(id);
    if (group === undefined) return replicas(id).includes(node) ? Number.POSITIVE_INFINITY : 0;
    return !group.isReadable || group.isDamaged || group.isRepairing ? Number.POSITIVE_INFINITY : group.raft.term;
  }

  /**
   * Calls `done` with the term in which the replica here leads, once it has applied all that was committed by now. Null if it does not lead, or that
   * cannot be known. `done` may be called before this returns. `asker`: the asking node, which checks the term itself.
   */
  ask(id: number, asker: number, done: Told): void {
    const group = this.#context.groups.get(id);
    if (group?.leads !== true) return done(null);
    const { clock, node } = this.#context;
    const { raft } = group;
    const isKnown = this.#isMajority(group, asker) || (asker === node && this.#isConfirmed(group));
    if (group.appliedIndex >= raft.commit && isKnown) return done(raft.term);
    const context = this.#nextContext++;
    this.#reads.set(context, { group: id, done, askedAt: clock.now(), askedWall: clock.wall(), index: null });
    raft.readIndex(context);
    this.#context.dirty(id);
  }

  /** ReadIndex rounds of a core have ended; the index is null if it no longer leads. */
  reads(group: number, reads: readonly { readonly context: number; readonly index: number | null }[]): void {
    for (const { context, index } of reads) {
      const read = this.#reads.get(context);
      if (read?.group !== group) continue;
      if (index === null) this.#end(context, read, null);
      else read.index = index;
    }
    this.applied(group);
  }

  /** Entries were applied. */
  applied(id: number): void {
    if (this.#reads.size === 0) return;
    const group = this.#context.groups.get(id);
    for (const [context, read] of this.#reads)
      if (read.group === id && read.index !== null && read.index <= (group?.appliedIndex ?? 0))
        this.#end(context, read, group!.leads ? group!.raft.term : null);
  }

  /** The replica halted, left this node, or has another state. */
  groupChanged(id: number): void {
    for (const [context, read] of this.#reads) if (read.group === id) this.#end(context, read, null);
  }

  /** The other nodes may now elect another leader. */
  peerDown(): void {
    this.#confirmed.clear();
  }

  #end(context: number, { group, done, askedAt, askedWall }: Read, term: number | null): void {
    this.#reads.delete(context);
    if (term === null) this.#confirmed.delete(group);
    else this.#confirmed.set(group, { term, askedAt, askedWall });
    done(term);
  }

  #isConfirmed({ id, raft }: StandingReplica): boolean {
    const confirmed = this.#confirmed.get(id);
    if (confirmed === undefined || confirmed.term !== raft.term) return false;
    const { clock, limits } = this.#context;
    const most = limits.electionTicks * limits.tickMilliseconds * confirmedPart;
    const passed = clock.now() - confirmed.askedAt;
    const passedWall = Math.abs(clock.wall() - confirmed.askedWall);
    // During a transfer of leadership, the new leader may be elected at any time.
    return Math.max(passed, passedWall) < most && raft.status().transferee === 0;
  }

  #isMajority({ raft }: StandingReplica, asker: number): boolean {
    const { voters, outgoing } = raft.configurationAt(raft.lastIndex);
    const agreed = voters.filter((voter) => voter === this.#context.node || voter === asker).length;
    return outgoing.length === 0 && agreed >= majority(voters.length);
  }
}
