// Which node leads each group, including groups without a replica here.
//
//   a volatile group: the node that it belongs to
//   a replica here: its core knows. Until it does, and for other groups: the node that claims the leadership with the highest term
//   no claim: the batch is sent to one of the replicas. It answers who leads, and that counts until a later claim
//
// State owned: these answers, and for each group with batches to send, the last target. A wrong guess costs only a round trip, because only the
// leader takes batches.
//
// Invariant: `learned` is called if a group had no target before, or if its leader can now be reached another way.

import { isVolatileGroup, nodeNumberMax, nodeOfVolatileGroup } from '../machine/groups.ts';
import type { Peers } from './peers.ts';

export interface LeadersContext {
  readonly node: number;
  readonly peers: Peers;
  /** The nodes that hold a group's replicas. */
  replicas(group: number): readonly number[];
  /** The leader and term that this node's replica knows; null if there is no replica, or it halted. */
  local(group: number): { readonly leader: number; readonly term: number } | null;
  /** The first node on the way to a node; 0 if there is no way. */
  via(node: number): number;
  /** The batches for this group should be sent again. False if there is no pipe to the group. */
  learned(group: number): boolean;
}

/**
 * What a replica answered about its group's leader. It counts until a node claims the leadership with a term above `term`. If `leader` is 0, the node
 * that claimed it no longer leads; that counts only until the next tick, because the answer may be older than the claim: they arrive on different
 * connections.
 */
interface Hint {
  readonly leader: number;
  readonly term: number;
}

const noTerm = -1;

export class Leaders {
  readonly #context: LeadersContext;
  readonly #hints = new Map<number, Hint>();
  /** Number of replicas of a group that were asked. */
  readonly #asked = new Map<number, number>();
  /** For each group: the last target and the way to it, as one number. */
  readonly #lastTargets = new Map<number, number>();
  /**
   * Groups whose pipe was told by an answer in this tick. At most once per tick, because two nodes that name each other would make it send for ever.
   */
  readonly #wokenByAnswer = new Set<number>();

  constructor(context: LeadersContext) {
    this.#context = context;
  }

  /** The leader as far as this node knows; 0 if unknown. */
  leaderOf(group: number): number {
    if (isVolatileGroup(group)) return nodeOfVolatileGroup(group);
    const local = this.#context.local(group);
    if (local !== null && local.leader !== 0) return local.leader;
    const claim = this.#claim(group, local?.term ?? 0);
    const hint = this.#hints.get(group);
    if (local === null && hint !== undefined && claim.term <= hint.term) return hint.leader;
    return claim.leader;
  }

  /** The node to send a batch to: the leader, or a replica that may know it. 0: none now, and `learned` will be called. */
  targetOf(group: number): number {
    const target = this.#target(group);
    this.#lastTargets.set(group, this.#keyOf(target));
    return target;
  }

  /** This node's replica has told its pipe of a new leader. */
  noted(group: number): void {
    if (this.#lastTargets.has(group)) this.targetOf(group);
  }

  /** Another node refused a batch because it does not lead the group. `leader`: the one that does; 0 if it does not know. */
  answered(from: number, group: number, leader: number): void {
    if (isVolatileGroup(group) || this.#context.local(group) !== null) return;
    const believed = this.leaderOf(group);
    if (believed !== 0 && believed !== from) return;
    const isNews = leader !== 0 && leader !== from && leader !== this.#context.node;
    if (isNews || believed === from)
      this.#hints.set(group, { leader: isNews ? leader : 0, term: this.#claim(group, 0).term });
    if (!isNews) this.#asked.set(group, (this.#asked.get(group) ?? 0) + 1);
    if (!isNews || this.#wokenByAnswer.has(group)) return;
    this.#wokenByAnswer.add(group);
    this.#refresh(group);
  }

  /** Called when a node has reported something new, or can be reached another way. */
  refresh(): void {
    for (const group of this.#lastTargets.keys()) this.#refresh(group);
  }

  tick(): void {
    this.#wokenByAnswer.clear();
    for (const [group, { leader }] of this.#hints) {
      if (leader !== 0) continue;
      this.#hints.delete(group);
      if (this.#lastTargets.has(group)) this.#refresh(group);
    }
  }

  #refresh(group: number): void {
    const before = this.#lastTargets.get(group);
    const target = this.#target(group);
    const key = this.#keyOf(target);
    if (key === before) return;
    this.#lastTargets.set(group, key);
    if (target !== 0 && !this.#context.learned(group)) this.#lastTargets.delete(group);
  }

  #target(group: number): number {
    const { node, via, local } = this.#context;
    const leader = this.leaderOf(group);
    if (leader === node || (leader !== 0 && via(leader) !== 0)) return leader;
    if (isVolatileGroup(group) || local(group) !== null) return 0;
    const replicas = this.#context.replicas(group);
    const first = this.#asked.get(group) ?? 0;
    for (let i = 0; i < replicas.length; i++) {
      const replica = replicas[(first + i) % replicas.length]!;
      if (replica !== node && via(replica) !== 0) return replica;
    }
    return 0;
  }

  #keyOf(target: number): number {
    return target === 0 ? 0 : target * (nodeNumberMax + 1) + this.#context.via(target);
  }

  /** The highest claim by a reachable node, with at least the term `termMin`. */
  #claim(group: number, termMin: number): { readonly leader: number; readonly term: number } {
    let leader = 0;
    let term = noTerm;
    for (const { node, status } of this.#context.peers.all()) {
      const claimed = status?.led.get(group) ?? noTerm;
      if (claimed <= term || claimed < termMin || this.#context.via(node) === 0) continue;
      leader = node;
      term = claimed;
    }
    return { leader, term };
  }
}
