// Decides which node should lead each group: spreads leaders over the nodes, names the successor of a dead leader, and hands leaderships over.
//
// A group prefers the first of its replicas. When a cluster starts, that node campaigns. When it returns later, it is handed the group after it has
// caught up and served for a while: a starting node is slow, and all publishers wait for the leader.
// When a leader's connection breaks, the next in line campaigns at once. A node that has only begun to serve is chosen only if no other can lead.
// A node that stops or leaves the cluster hands over what it leads. So does a node whose replica of the metadata halted: it could not tell its shards
// what the metadata says. A drained node hands over, too, and leads again when the drain ends.
//
// State owned: whether this node is drained or about to stop, since when it serves, counts of elections. Everything else is read from the cores and from
// `peers`. This file only asks cores to campaign, hand over or step down; the cores guarantee one leader per term, so a wrong guess here costs only
// time. Volatile groups are left out: they have one replica.

import { isVolatileGroup, metadataGroup } from '../machine/groups.ts';
import type { ClusterLimits, ReportEvent } from '../options.ts';
import type { Peers } from '../peers/peers.ts';
import type { Clock } from '../ports.ts';
import type { Replica } from '../replica/replica.ts';

export interface LeadershipContext {
  readonly node: number;
  readonly limits: ClusterLimits;
  readonly clock: Clock;
  readonly peers: Peers;
  readonly groups: ReadonlyMap<number, Replica>;
  readonly report: ReportEvent;
  /** The nodes that hold a group's replicas, the one that should lead it first. */
  replicas(group: number): readonly number[];
  /** True if the node is a member of the cluster and is not leaving. */
  stays(node: number): boolean;
  isUp(node: number): boolean;
  metadataVersion(): number;
  /** The core of this group has work. */
  dirty(group: Replica): void;
}

/** A node is handed a group only if it lacks at most this many entries of its log, and of the metadata. */
const lagEntriesMax = 64;
/** A leadership is handed over only to a node whose connection has held this long. */
const steadyMilliseconds = 1_000;
const handOverPollMilliseconds = 10;

export class Leadership {
  /** Elections this node started, and elections it won, since its process began. */
  readonly elections = { begun: 0, won: 0 };
  readonly #context: LeadershipContext;
  #leaving = false;
  /** For maintenance the node leads nothing, as long as other nodes can lead. */
  isDrained = false;
  /** Until this time (monotonic) the node takes no leadership that can wait. */
  #leadsFrom = Number.POSITIVE_INFINITY;

  constructor(context: LeadershipContext) {
    this.#context = context;
  }

  /** This node is about to stop, and takes no leadership any more. */
  get isLeaving(): boolean {
    return this.#leaving;
  }

  /** This node serves clients from now on. */
  serves(): void {
    this.#leadsFrom = this.#context.clock.now() + this.#context.limits.leadAfterMilliseconds;
  }

  /** This node has begun to serve only recently, or not yet, or it is drained: it should lead only what no other node can lead. */
  get isReluctant(): boolean {
    return this.isDrained || this.#context.clock.now() < this.#leadsFrom;
  }

  /** Counts elections, except those of volatile groups: their only replica elects itself. */
  roleChanged({ id, raft }: Replica): void {
    if (isVolatileGroup(id)) return;
    if (raft.role === 'candidate') this.elections.begun++;
    else if (raft.role === 'leader') this.elections.won++;
  }

  /**
   * When a cluster starts, each node campaigns for the groups that prefer it once a majority of their replicas answer, without waiting for the
   * election timeout.
   */
  campaignWithoutLeader(): void {
    this.#campaignWhere(({ raft }) => raft.leader === 0 && raft.role === 'follower');
  }

  #campaignWhere(isDue: (group: Replica) => boolean): void {
    const { node, peers, replicas } = this.#context;
    if (!this.#mayLead || this.isDrained) return;
    for (const group of this.#groups()) {
      if (!isDue(group)) continue;
      const holders = replicas(group.id);
      if (holders[0] !== node) continue;
      const answering = holders.filter((holder) => holder === node || peers.answers(holder)).length;
      if (2 * answering <= holders.length) continue;
      group.raft.campaign();
      this.#context.dirty(group);
    }
  }

  /** A broken connection hints that the leaders on that node have died: the next in line campaigns at once, the others a little later. */
  peerDown(peer: number): void {
    const { node, limits } = this.#context;
    for (const group of this.#groups()) {
      if (group.raft.leader !== peer) continue;
      // A node that must not lead gives the others the time of a whole election.
      if (!this.#mayLead) group.raft.leaderLost(limits.electionTicks);
      else group.raft.leaderLost(this.#nextInLine(group.id, peer) === node ? 0 : limits.hintDelayTicks);
      this.#context.dirty(group);
    }
  }

  /** Hands one group at a time to the node that should lead it, once that node has caught up and served for a while. */
  balance(): void {
    if (this.#leaving) return;
    if (this.#isMetadataHalted)
      return this.#leaveToOthers(
        "this node's replica of the cluster metadata has halted after an error; giving up leadership",
      );
    if (!this.#context.stays(this.#context.node)) return this.#leaveToOthers(null);
    if (this.isDrained) return this.#drain();
    // The first request for votes is lost on nodes that have no replica of a new group yet. Another winner would have to hand it over soon.
    this.#campaignWhere(({ raft }) => raft.term === 0 && raft.role === 'preCandidate');
    const { peers, replicas, limits } = this.#context;
    for (const group of this.#groups()) {
      if (!group.leads) continue;
      const preferred = replicas(group.id)[0]!;
      const peer = peers.get(preferred);
      if (peer === undefined || !this.#isFit(preferred) || !this.#hasServed(preferred)) continue;
      if (peer.upTicks * limits.tickMilliseconds < steadyMilliseconds) continue;
      if (peer.metadataApplied + lagEntriesMax < this.#context.metadataVersion()) continue;
      const status = group.raft.status();
      const row = status.progress.find(({ id }) => id === preferred);
      if (status.transferee !== 0 || row === undefined || !row.active || row.state !== 'replicate') continue;
      if (row.match + lagEntriesMax < status.lastIndex || !group.raft.transferLeadership(preferred)) continue;
      this.#context.report('info', 'leadership transferred', {
        group: group.id,
        to: preferred,
      });
      this.#context.dirty(group);
      return;
    }
  }

  /** Gives up all leaderships at once, so that followers elect leaders that can do what this node cannot. */
  resign(reason: string): void {
    for (const group of this.#groups()) {
      if (group.raft.role !== 'leader') continue;
      this.#context.report('error', reason, { group: group.id });
      group.raft.stepDown();
      this.#context.dirty(group);
    }
  }

  /**
   * Hands all leaderships over, as far as nodes that stay take them in time. `tell` first announces the stop to the other nodes: when all nodes stop
   * at once, each hears it before any leadership moves, so none hands a group to a node that is about to stop.
   */
  async handOver(tell: () => void): Promise<void> {
    const { clock, limits } = this.#context;
    const until = clock.now() + limits.handOverMilliseconds;
    this.#leaving = true;
    tell();
    let leading = 0;
    do {
      await new Promise<void>((resolve) => clock.after(handOverPollMilliseconds, resolve));
      leading = 0;
      for (const group of this.#groups()) {
        if (group.raft.role !== 'leader') continue;
        const target = this.#successor(group);
        if (target === 0) continue;
        leading++;
        group.raft.transferLeadership(target);
        this.#context.dirty(group);
      }
    } while (leading > 0 && clock.now() < until);
  }

  /** The groups with more than one replica whose replica here works. */
  *#groups(): Generator<Replica> {
    for (const group of this.#context.groups.values())
      if (group.halted === null && !isVolatileGroup(group.id)) yield group;
  }

  get #isMetadataHalted(): boolean {
    return !this.#context.groups.get(metadataGroup)!.isReadable;
  }

  get #mayLead(): boolean {
    return !this.#leaving && !this.#isMetadataHalted;
  }

  /** True if this peer may be handed a group. */
  #isFit(node: number): boolean {
    return this.#context.peers.mayLead(node) && this.#context.stays(node);
  }

  /** True if the node has served for a while. */
  #hasServed(node: number): boolean {
    const { node: self, peers } = this.#context;
    return node === self ? !this.isReluctant : peers.get(node)?.status?.starting === false;
  }

  /**
   * Hands each group led here to the node that has most of its log. If no node can take it: this node keeps leading, or, if its metadata halted
   * (`trouble`), steps down so that the others elect.
   */
  #leaveToOthers(trouble: string | null): void {
    for (const group of this.#groups()) {
      if (group.raft.role !== 'leader' || group.raft.status().transferee !== 0) continue;
      // This node has the only replica, so it continues with what it can still do.
      if (this.#context.replicas(group.id).length === 1) continue;
      if (trouble !== null) this.#context.report('error', trouble, { group: group.id });
      const target = this.#successor(group);
      const isTaken = target !== 0 && group.raft.transferLeadership(target);
      if (!isTaken && trouble !== null) group.raft.stepDown();
      this.#context.dirty(group);
    }
  }

  /** Hands each group led here to a node that has served for a while. The others wait for one: no client should notice a drain. */
  #drain(): void {
    for (const group of this.#groups()) {
      if (group.raft.role !== 'leader' || group.raft.status().transferee !== 0) continue;
      const target = this.#successor(group, false);
      if (target === 0 || !group.raft.transferLeadership(target)) continue;
      this.#context.report('info', 'leadership transferred', { group: group.id, to: target });
      this.#context.dirty(group);
    }
  }

  /**
   * The successor of a dead leader: one of the group's other replicas. Groups that prefer the same node have numbers about as far apart as there are
   * nodes, so this division spreads the groups of a dead node evenly.
   */
  #nextInLine(group: number, except: number): number {
    const { node, peers, replicas } = this.#context;
    const line = replicas(group).filter((other) => other !== except && (other === node || this.#isFit(other)));
    const served = line.filter((other) => this.#hasServed(other));
    const candidates = served.length > 0 ? served : line;
    return candidates[Math.floor(group / (peers.count + 1)) % candidates.length] ?? 0;
  }

  /**
   * The node to hand a group to, out of the connected nodes that stay: one that has served for a while and lacks little of the log, else the one that
   * has most of it; 0 if none. `isUrgent` false: only the former will do.
   */
  #successor(group: Replica, isUrgent = true): number {
    const { lastIndex, progress } = group.raft.status();
    const fit = progress.filter(
      ({ id, learner, active }) => !learner && active && this.#context.isUp(id) && this.#isFit(id),
    );
    const ready = fit.filter(({ id, match }) => this.#hasServed(id) && match + lagEntriesMax >= lastIndex);
    const candidates = ready.length > 0 || !isUrgent ? ready : fit;
    const most = Math.max(...candidates.map(({ match }) => match));
    return candidates.find(({ match }) => match === most)?.id ?? 0;
  }
}
