// Carries out changes of membership: which nodes vote on the metadata, and where the shards' replicas are.
//
//   the metadata's leader   joining: learner → voter, if there are too few (`voters.ts`) → `memberJoined`;  leaving: emptied by plan → learner → `memberGone`
//                           every now and then: which groups to make, move and end (`plan`)
//   a group's leader        target: learners → caught up → voters (joint) → committed → `placed`;  new: `placed`;  leaving: owes nothing → `dropGroup`
//
// Duties are read from replicated state again until they are done: the next leader continues where the last one stopped, and repeats do no harm.
// State owned: pending requests to the metadata, the version at which each joining node was first seen, which groups teach learners, and the
// entry that the staying replicas of a shrinking group must have. All of it may be lost.
//
// Invariants that let a node drop a replica that the metadata no longer names:
//   - a shard's configurations follow the versions of the metadata. Before a leader changes a configuration, or reports that a shard is where it
//     should be, it writes the version that it acts by into the shard's log. A leader never acts by an earlier version than the log has, so no leader
//     returns to a target that was given up;
//   - a node becomes a learner only when its metadata has reached the target's version: from then on it drops nothing;
//   - `placed` is reported only for a committed configuration, and names the target's version.
//
// A group is dropped only when nothing can be lost with it: its leader has written the version of the closing into the log, after which no leader takes
// batches (`duties.ts`); then all entries are applied, and the machine holds and owes nothing.

import type { Configuration, RaftStatus } from '#raft-ts';
import { isVolatileGroup, metadataGroup } from '../machine/groups.ts';
import { isLowering } from '../machine/metadata/copies.ts';
import { nodesOf } from '../machine/metadata/processes.ts';
import { nextVoters } from '../machine/metadata/voters.ts';
import { zonesOf } from '../machine/metadata/zones.ts';
import type { GroupRecord, MemberRecord, MetadataCommand, MetadataView } from '../machine/metadata-types.ts';
import { isInForce } from '../machine/versions.ts';
import type { ClusterLimits, ReportEvent } from '../options.ts';
import type { Pipe } from '../origin/pipe.ts';
import type { Peers } from '../peers/peers.ts';
import type { Replica } from '../replica/replica.ts';

/** What to ask of the metadata now: which groups to make, move and end, and who should lead them. */
export type Plan = (view: MetadataView, alive: ReadonlySet<number>) => readonly MetadataCommand[];

export interface MembersContext {
  readonly node: number;
  readonly limits: Pick<ClusterLimits, 'nodeDeadMilliseconds' | 'metadataVotersMax'>;
  readonly metadata: MetadataView;
  readonly groups: ReadonlyMap<number, Replica>;
  readonly peers: Peers;
  /** This node's pipe to the metadata. */
  readonly pipe: Pipe;
  readonly plan: Plan;
  readonly report: ReportEvent;
  /** True if the machine of a group here holds nothing and owes nothing to others. */
  isSpent(group: Replica): boolean;
  /** True if the group may have these voters: all that the log alone does not bring them stays in as many copies. `needsAll`: each of them must have it. */
  mayChange(group: Replica, voters: readonly number[], needsAll: boolean): boolean;
  /** Writes the present version of the metadata into the log of a shard led here, after all metadata rows up to there. */
  recordVersion(group: Replica): void;
  /** These nodes are learners of a group that this node leads. */
  teach(group: number, learners: readonly number[]): void;
  /** The core of this group has work. */
  dirty(group: Replica): void;
}

export class Members {
  readonly #context: MembersContext;
  /** Pending requests to the metadata. */
  readonly #asked = new Set<string>();
  /** For each joining node: the metadata's version when this node first saw it as a learner. */
  readonly #noticed = new Map<number, number>();
  /** Groups whose learners get entries at a limited pace. */
  readonly #teaching = new Set<number>();
  /** For each move that lowers a group's replicas: the commit index when this node first looked. */
  readonly #commits = new WeakMap<GroupRecord, number>();

  constructor(context: MembersContext) {
    this.#context = context;
  }

  /** Called every now and then. */
  drive(): void {
    for (const group of this.#context.groups.values()) {
      if (isVolatileGroup(group.id)) continue;
      const status = group.leads ? group.raft.status() : null;
      this.#teach(group, status?.configuration.learners ?? []);
      // The core first finishes a hand-over or a configuration change that has begun.
      if (status === null || status.transferee !== 0 || status.configuration.outgoing.length > 0) continue;
      if (group.id === metadataGroup) this.#driveMetadata(group, status);
      else this.#driveGroup(group, status);
    }
  }

  // ---- the metadata

  #driveMetadata(group: Replica, status: RaftStatus): void {
    const { configuration } = status;
    const settled = settledConfiguration(group, configuration);
    const present: number[] = [];
    const others: number[] = [];
    for (const member of this.#context.metadata.members()) {
      if (member.state === 'gone') continue;
      if (this.#mayGoOnToVote(member, configuration)) present.push(member.node);
      else others.push(member.node);
    }
    const ready = others.filter((node) => this.#mayBeginToVote(node, configuration));
    const voters = this.#nextVoters(present, ready);
    if (settled !== null) this.#report(settled, voters, ready);
    // A new voter begins as soon as the core finds that it has caught up; the core needs its answer for that.
    const learnersOf = (voting: readonly number[]) =>
      [...present, ...others].filter((node) => !voting.includes(node)).sort((a, b) => a - b);
    if (voters.length > 0 && this.#change(group, status, voters, learnersOf(voters))) return;
    if (present.length > 0 && this.#change(group, status, present, learnersOf(present))) return;
    if (settled !== null) this.#planGroups();
  }

  #nextVoters(present: readonly number[], ready: readonly number[]): readonly number[] {
    const { metadata, limits, node } = this.#context;
    const votersMax = isInForce('groups', metadata.machineVersion)
      ? limits.metadataVotersMax
      : Number.POSITIVE_INFINITY;
    const zones = zonesOf(metadata);
    const isZoned = [...present, ...ready].every((member) => zones.has(member));
    return nextVoters({ present, ready, leader: node, votersMax, nodes: nodesOf(metadata), zones, isZoned });
  }

  /** Tells the metadata what its own configuration has achieved. `voters`: the next ones. */
  #report(settled: Configuration, voters: readonly number[], ready: readonly number[]): void {
    const { metadata } = this.#context;
    const isKnown =
      !isInForce('groups', metadata.machineVersion) || isSame(metadata.replicas(metadataGroup), settled.voters);
    if (!isKnown) this.#ask({ kind: 'metadataPlaced', voters: [...settled.voters].sort((a, b) => a - b) });
    for (const { node, state } of metadata.members()) {
      const isThere = settled.voters.includes(node) || (ready.includes(node) && !voters.includes(node));
      if (state === 'joining' && isThere) this.#ask({ kind: 'memberJoined', node });
      if (state === 'leaving' && isKnown && !settled.voters.includes(node) && !this.#holdsReplicas(node))
        this.#ask({ kind: 'memberGone', node });
    }
  }

  #mayGoOnToVote({ node, state }: MemberRecord, { voters }: Configuration): boolean {
    if (!voters.includes(node)) return false;
    // The leader first hands over its leadership, and a node that still holds replicas of shards must keep voting.
    return state !== 'leaving' || node === this.#context.node || this.#holdsReplicas(node);
  }

  /** True for a learner that knows itself as a node of the cluster, as all voters do. */
  #mayBeginToVote(node: number, { voters, learners }: Configuration): boolean {
    const { metadata, peers } = this.#context;
    if (metadata.member(node)?.state === 'leaving' || !learners.includes(node)) return false;
    const version = this.#noticed.get(node) ?? metadata.appliedIndex;
    this.#noticed.set(node, version);
    const knows = (other: number) => peers.answers(other) && peers.get(other)!.metadataApplied >= version;
    return knows(node) && voters.every((voter) => knows(voter) || !peers.answers(voter));
  }

  #holdsReplicas(node: number): boolean {
    for (const [, { voters, target }] of this.#context.metadata.placements())
      if (voters.includes(node) || target?.includes(node)) return true;
    return false;
  }

  #planGroups(): void {
    const { plan, metadata, report } = this.#context;
    for (const command of plan(metadata, this.alive())) {
      if (!this.#ask(command)) continue;
      const { kind, ...details } = command;
      report('info', reports.get(kind) ?? kind, shownAsText(details));
    }
  }

  /** This node, and the nodes heard lately. */
  alive(): Set<number> {
    const { node, peers, limits } = this.#context;
    const alive = new Set([node]);
    for (const peer of peers.all())
      if (peer.incarnation > 0 && peers.silentMilliseconds(peer.node) < limits.nodeDeadMilliseconds)
        alive.add(peer.node);
    return alive;
  }

  // ---- other groups

  #driveGroup(group: Replica, status: RaftStatus): void {
    const { metadata } = this.#context;
    const { configuration } = status;
    const record = metadata.placement(group.id);
    const { metadataVersion } = group.machine;
    // An earlier leader acted by later metadata, so the record known here may be outdated.
    if (record === undefined || metadata.appliedIndex < metadataVersion) return;
    const wanted = record.target ?? record.voters;
    const isThere = isSame(configuration.voters, wanted) && configuration.learners.length === 0;
    const isAtRest = record.target === null && (record.state === 'open' || record.state === 'sealed');
    if (isThere && isAtRest) return;
    // Recorded even if an earlier move has put the replicas in place: the next leader may know an earlier target, since given up, and must not follow
    // it.
    if (metadataVersion < record.version) return this.#context.recordVersion(group);
    if (isThere) {
      if (settledConfiguration(group, configuration) === null) return;
      if (record.target === null && record.state === 'leaving') this.#drop(group, record);
      else this.#ask({ kind: 'placed', group: group.id, voters: wanted, version: record.version });
      return;
    }
    const newcomers = wanted.filter((node) => !configuration.voters.includes(node));
    const learners = newcomers.filter(
      (node) => configuration.learners.includes(node) || this.#hasHeardOf(node, record),
    );
    const areLearning = newcomers.every((node) => configuration.learners.includes(node));
    // The plan cancels only a target within the voters when one of its nodes is down; waiting for another target could last for ever.
    const isWithin = wanted.every((node) => record.voters.includes(node));
    const lowers = isWithin && isLowering(metadata, configuration.voters, wanted);
    const haveLog = areLearning && (!lowers || this.#haveCaughtUp(status, record, wanted));
    const isSafe = haveLog && this.#context.mayChange(group, wanted, lowers);
    if (isSafe && this.#change(group, status, wanted, [])) return;
    this.#change(group, status, configuration.voters, learners);
  }

  /** True if all these replicas answer, and have what was committed when the move began. Raft alone would ask that of a majority of them. */
  #haveCaughtUp({ commit, progress }: RaftStatus, record: GroupRecord, nodes: readonly number[]): boolean {
    const needed = this.#commits.get(record) ?? commit;
    this.#commits.set(record, needed);
    const has = (node: number) => progress.some(({ id, active, match }) => id === node && active && match >= needed);
    return nodes.every((node) => node === this.#context.node || has(node));
  }

  /** This leader takes no more batches, so what its machine holds and owes can only get less. */
  #drop(group: Replica, { version }: GroupRecord): void {
    if (group.appliedIndex < group.raft.lastIndex || !this.#context.isSpent(group)) return;
    this.#ask({ kind: 'dropGroup', group: group.id, version });
  }

  /** True if the node knows that it is to hold this replica, and so keeps what it is sent. */
  #hasHeardOf(node: number, { version }: GroupRecord): boolean {
    const { peers, metadata } = this.#context;
    if (node === this.#context.node) return metadata.appliedIndex >= version;
    return (peers.get(node)?.metadataApplied ?? 0) >= version;
  }

  // ----

  /** Asks the core for a configuration. False if it is in force already, if most of its voters do not answer, or if the core refuses it now. */
  #change(group: Replica, status: RaftStatus, voters: readonly number[], learners: readonly number[]): boolean {
    const { configuration, progress } = status;
    const isSameVoters = isSame(configuration.voters, voters);
    if (isSameVoters && isSame(configuration.learners, learners)) return false;
    const answers = (node: number) =>
      node === this.#context.node || progress.some(({ id, active }) => id === node && active);
    if (!isSameVoters && 2 * voters.filter(answers).length <= voters.length) return false;
    const result = group.raft.proposeConfiguration(voters, learners);
    if (!result.ok) return false;
    this.#context.report('info', 'changing the members of a Raft group', {
      group: group.id,
      voters: voters.join(' '),
      learners: learners.join(' '),
    });
    this.#teach(group, learners);
    this.#context.dirty(group);
    return true;
  }

  #teach({ id }: Replica, all: readonly number[]): void {
    // Most members only learn the metadata. Once they have caught up, they are sent it as fast as the voters are.
    const isNew = (node: number) => this.#context.metadata.member(node)?.state === 'joining';
    const learners = id === metadataGroup ? all.filter(isNew) : all;
    if (learners.length === 0 && !this.#teaching.delete(id)) return;
    if (learners.length > 0) this.#teaching.add(id);
    this.#context.teach(id, learners);
  }

  /** False if the request is pending already, or the metadata does not answer. */
  #ask(command: MetadataCommand): boolean {
    const { pipe } = this.#context;
    const json = JSON.stringify(command);
    if (pipe.isStalled || this.#asked.has(json)) return false;
    this.#asked.add(json);
    pipe.metadata(json, () => this.#asked.delete(json));
    return true;
  }
}

/** What the log says about the commands of a plan. */
const reports: ReadonlyMap<string, string> = new Map([
  ['place', 'moving a shard (Raft group)'],
  ['makeGroups', 'creating shards'],
  [
    'sealGroup',
    'a shard (Raft group) no longer accepts new queues, but still serves its existing queues. This is normal when a shard is full, or when the cluster has more shards than it needs',
  ],
  ['unsealGroup', 'a shard (Raft group) accepts new queues again'],
  ['closeGroup', 'removing a shard (Raft group) that has no queues'],
  ['dropGroup', 'removing a new shard (Raft group) that failed to start'],
  ['leadGroups', 'rebalancing leaders'],
]);

const shownAsText = (details: object): Record<string, unknown> =>
  Object.fromEntries(
    Object.entries(details).map(([name, value]) => [name, typeof value === 'object' ? JSON.stringify(value) : value]),
  );

/** The configuration in force, if it is committed and no change has begun. */
function settledConfiguration(group: Replica, configuration: Configuration): Configuration | null {
  const committed = group.raft.configurationAt(group.raft.commit);
  const isCommitted = committed.outgoing.length === 0 && isSame(committed.voters, configuration.voters);
  return isCommitted && isSame(committed.learners, configuration.learners) ? configuration : null;
}

const isSame = (left: readonly number[], right: readonly number[]): boolean =>
  left.length === right.length && left.every((node) => right.includes(node));
