// Rebuilds a replica of this node from its peers: one that has halted, or whose state is no longer trusted.
//
// A replica whose files are found damaged, at the start or while reading, is rebuilt automatically.
//
//   close the old replica → erase its log, except its vote and how far it may have acknowledged → an empty replica → its leader sends everything
//
// State owned: which groups are being erased, and what damaged ones wait for. The new replica neither votes nor leads until it has again all that the
// old one may have acknowledged (`repairTo`), across restarts. Sessions do not read it until it has reached the state that they had seen.
//
// Invariant: a replica is never erased if it leads, or if no other node leads its group: its log may be the last one. The machine object is emptied
// and reused, because other parts hold it.

import type { SnapshotMeta } from '#raft-ts';
import { isLogClosed, unknownIndex } from '../log/index.ts';
import type { Log } from '../log/types.ts';
import { isVolatileGroup, metadataGroup } from '../machine/groups.ts';
import type { Machine } from '../machine/machine.ts';
import { drain } from '../machine/snapshot-pieces.ts';
import type { ReportEvent } from '../options.ts';
import type { NodeStatus } from '../peers/wire.ts';
import { emptyReplica, forgetReplica, Replica, type ReplicaHost } from './replica.ts';

export interface RebuildsContext {
  readonly node: number;
  readonly log: Log;
  /** Replicas by group. The rebuilt replica is entered here in place of the old one. */
  readonly groups: Map<number, Replica>;
  readonly groupHost: ReplicaHost;
  readonly report: ReportEvent;
  readonly fatal: (error: Error) => void;
  /** The node that leads a group; 0 if unknown. */
  leaderOf(group: number): number;
  reaches(node: number): boolean;
  /** True if the metadata here is current, so it knows where the replicas are. */
  isCurrent(): boolean;
  /** The nodes that have a replica of a group. */
  replicas(group: number): readonly number[];
  /** The last status of a node, if it was sent since this process began; else null. */
  statusOf(node: number): Pick<NodeStatus, 'led' | 'followed' | 'members'> | null;
  /** An empty machine for this group. */
  createMachine(group: number): Machine;
  /** The snapshot that a new replica of this group begins with. */
  beginning(group: number): SnapshotMeta;
}

export class Rebuilds {
  readonly #context: RebuildsContext;
  readonly #running = new Set<number>();
  /** Damaged replicas, and why each is not being rebuilt yet. */
  readonly #waiting = new Map<number, string>();

  constructor(context: RebuildsContext) {
    this.#context = context;
  }

  /** Called every now and then. Rebuilds damaged replicas as soon as the other nodes can supply everything. */
  tick(): void {
    for (const { id, isDamaged } of this.#context.groups.values()) {
      if (!isDamaged || this.#running.has(id)) continue;
      // `rebuild` never rejects.
      void this.rebuild(id).then((problem) => this.#reportProblem(id, problem));
    }
  }

  /** Why a damaged replica is not being rebuilt yet; null if it is, or is not damaged. */
  waitsFor(group: number): string | null {
    return this.#waiting.get(group) ?? null;
  }

  #reportProblem(group: number, problem: string | null): void {
    if (problem === null) return void this.#waiting.delete(group);
    if (this.#waiting.get(group) === problem) return;
    this.#waiting.set(group, problem);
    this.#context.report('warn', 'a damaged replica is waiting to be rebuilt', { group, reason: problem });
  }

  /** True while the old replica is being erased. */
  isRunning(group: number): boolean {
    return this.#running.has(group);
  }

  /** Resolves with null once the new replica has begun to catch up, else with the reason why it cannot. */
  async rebuild(id: number): Promise<string | null> {
    const others = this.#problem(id) ?? this.#others(id);
    if (typeof others === 'string') return others;
    const problem = this.#problemWith(id, others);
    if (problem !== null) return problem;
    const group = this.#context.groups.get(id)!;
    this.#running.add(id);
    try {
      await this.#replace(group, others);
      return null;
    } catch (error) {
      return `group ${id} could not be erased: ${error instanceof Error ? error.message : String(error)}`;
    } finally {
      this.#running.delete(id);
    }
  }

  /** The new replica has again all that the old one may have acknowledged: it votes from now on. */
  repaired({ id }: Replica): void {
    const { log, report, fatal } = this.#context;
    log.repaired(id).then(
      () => report('info', 'a replica was rebuilt', { group: id }),
      (error: Error) => {
        // This process is stopping; the next one detects the repaired replica again.
        if (!isLogClosed(error)) fatal(error);
      },
    );
  }

  #problem(id: number): string | null {
    const { node, groups, leaderOf, reaches } = this.#context;
    const group = groups.get(id);
    if (group === undefined) return `this node has no replica of group ${id}`;
    if (isVolatileGroup(id)) return `group ${id} has no other replica`;
    if (this.#running.has(id)) return `group ${id} is already being rebuilt`;
    if (group.halted === null && group.raft.role === 'leader') return `this node is the leader of group ${id}`;
    const leader = leaderOf(id);
    if (leader === 0 || leader === node) return `group ${id} has no known leader on another node`;
    return reaches(leader) ? null : `node ${leader}, the leader of group ${id}, cannot be reached`;
  }

  /**
   * The other nodes that have a replica of this group, or why they are not known. A halted replica of the metadata cannot tell its present members.
   * So the leader is asked, and each node that it names: one of these knows of any change that the leader has not heard of.
   */
  #others(id: number): readonly number[] | string {
    const { node, isCurrent, replicas, leaderOf, statusOf } = this.#context;
    if (id !== metadataGroup) {
      if (!isCurrent())
        return `the metadata on this node is out of date, so the node does not know which nodes have replicas of group ${id}`;
      return replicas(id).filter((other) => other !== node);
    }
    const leader = leaderOf(id);
    const others = new Set([leader]);
    for (const other of others)
      for (const member of statusOf(other)?.members ?? []) if (member !== node) others.add(member);
    const isTold = (statusOf(leader)?.members.length ?? 0) > 0;
    return isTold
      ? [...others]
      : `node ${leader}, the leader of group ${id} (the cluster metadata), has not yet reported the group's members`;
  }

  #problemWith(id: number, others: readonly number[]): string | null {
    const { groups, reaches } = this.#context;
    // Entries that only the leader and this replica have would be on one disk alone until they are sent again.
    const away = others.find((other) => !reaches(other));
    if (away !== undefined) return `node ${away}, which has another replica of Raft group ${id}, cannot be reached`;
    const isUnknown = groups.get(id)!.acknowledgedTo === unknownIndex;
    const silent = isUnknown ? others.find((other) => this.#termOf(other, id) === null) : undefined;
    return silent === undefined ? null : `node ${silent} has not yet reported the current term of group ${id}`;
  }

  #termOf(node: number, id: number): number | null {
    const status = this.#context.statusOf(node);
    return status?.led.get(id) ?? status?.followed.get(id) ?? null;
  }

  /**
   * Returns a term that this replica cannot have seen, for a replica that lost its terms. It heard of each term from another replica, which had made
   * the term durable before: so a term above all of theirs is new to it. In that term this replica has not voted, and it ignores leaders of the terms
   * that it forgot. Any leader elected in that term or later has all that this replica may have acknowledged, so it is whole again once it has an
   * entry of such a term.
   */
  #unseenTerm(id: number, known: number, others: readonly number[]): number {
    return 1 + Math.max(known, ...others.map((other) => this.#termOf(other, id) ?? 0));
  }

  async #replace(old: Replica, others: readonly number[]): Promise<void> {
    const { id, machine } = old;
    const { log, groups, groupHost, report } = this.#context;
    report('warn', 'rebuilding a replica', { group: id, applied: old.appliedIndex });
    // From here on the old replica sends nothing, and sessions read the group on another node.
    old.halt(new Error('the replica is being rebuilt'));
    const repairTo = old.acknowledgedTo;
    const known = old.raft.status();
    const isUnknown = repairTo === unknownIndex;
    const { term, vote } = isUnknown ? { term: this.#unseenTerm(id, known.term, others), vote: 0 } : known;
    await old.close();
    const snapshot = this.#context.beginning(id);
    await forgetReplica(log, id, { term, vote }, repairTo, snapshot);
    machine.restore(Buffer.concat(drain(this.#context.createMachine(id).snapshot())));
    // The leader of the unseen term itself was elected without this replica's vote, so it has all that this replica may have acknowledged before.
    const repairTerm = isUnknown ? term - 1 : term;
    const restored = { ...emptyReplica(snapshot), hardState: { term, vote, commit: 0 }, repairTo, repairTerm };
    const rebuilt = new Replica(id, machine, restored, groupHost, isUnknown ? unknownIndex : old.seenTo);
    groups.set(id, rebuilt);
    groupHost.dirty(rebuilt);
  }
}
