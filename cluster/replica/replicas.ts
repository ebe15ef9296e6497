// The replicas of this node: which groups it holds, from the start on and as the metadata changes.
//
//   start     the first shards that are in the log, and those that the cluster began with
//   later     further groups in the log, once the metadata here names their kind
//             the metadata places a group here → an empty replica, which its leader fills → vouched for: read like any other
//             the metadata places it elsewhere → its sessions read another replica, the log drops it except for term and vote
//             the metadata drops the group → its replica is erased, even if it leads
//
// State owned: the groups and machines on this node, including the volatile group of this incarnation; and the remains of former replicas.
//
// Invariants: a replica is dropped only if the metadata here is at least as new as any that this node ever had, and says that the group's move is
// complete, or that the group is dropped. So its leader no longer counts on it (`leading/members.ts`). The index up to which it may have acknowledged is
// kept as `repairTo`, with term and vote: if a replica returns here, it does not vote until it has all those entries again. A replica without any trace in the log is
// new, unless the log may have lost it (`lost-groups.ts`).

import { initialConfiguration, type Restored, type SnapshotMeta } from '#raft-ts';
import { isLogClosed, LogError, unknownIndex } from '../log/index.ts';
import type { RecoveredGroup } from '../log/types.ts';
import { firstMarkGroup, isVolatileGroup, metadataGroup, replicasOf, volatileGroupOf } from '../machine/groups.ts';
import { type GroupKind, groupKinds } from '../machine/kinds.ts';
import type { Machine } from '../machine/machine.ts';
import { queuesKind, streamsKind } from '../machine/metadata/group-table.ts';
import { MetadataMachine } from '../machine/metadata.ts';
import { ShardMachine } from '../machine/shard/shard.ts';
import { StreamMachine } from '../machine/streams/stream-machine.ts';
import { type MachineVersions, machineVersions } from '../machine/versions.ts';
import type { NodeLog } from '../node-log.ts';
import type { ClusterOptions, ReportEvent } from '../options.ts';
import { LostGroups, lostGroupsMark } from './lost-groups.ts';
import { emptyReplica, forgetReplica, Replica, type ReplicaHost } from './replica.ts';
import { restoreMachine } from './restore.ts';

export interface ReplicasContext {
  readonly options: ClusterOptions;
  readonly log: NodeLog;
  readonly report: ReportEvent;
  readonly fatal: (error: Error) => void;
  /** The last entry of this group before this node's rescue. Infinity: it is part of its cluster. */
  rescuedAt(group: number): number;
  /** True while this group is being rebuilt. */
  isRebuilding(group: number): boolean;
  /** A replica was added or removed: its sessions now read it here, or on another node. */
  changed(group: Replica): void;
}

/** The remains of a replica that was here. */
interface Former {
  readonly term: number;
  readonly vote: number;
  readonly repairTo: number;
}

export class Replicas {
  readonly metadata: MetadataMachine;
  readonly groups = new Map<number, Replica>();
  /** The machines of groups with queues. */
  readonly shards = new Map<number, ShardMachine>();
  /** The machines of groups with queues or streams. */
  readonly holders = new Map<number, ShardMachine | StreamMachine>();
  readonly #context: ReplicasContext;
  readonly #groupHost: ReplicaHost;
  readonly #former = new Map<number, Former>();
  /** Later groups in the log whose kind the metadata here does not name yet. */
  readonly #found = new Map<number, RecoveredGroup>();
  /** The kinds of later groups. A replica needs its kind also while the metadata here is being rebuilt, and after its group was dropped. */
  readonly #kinds = new Map<number, string | undefined>();
  readonly #lost: LostGroups;
  /** Replicas that the log of streams may have forgotten; null: that log is not open, or this process created it. */
  readonly #lostStreams: LostGroups | null;
  /** Groups that the log is erasing, or whose state is being loaded. */
  readonly #busy = new Set<number>();
  /** The metadata here is at least as new as any that earlier processes of this node had. */
  #isCurrent = false;

  constructor(
    context: ReplicasContext,
    groupHost: ReplicaHost,
    recovered: readonly RecoveredGroup[],
    recoveredStreams: readonly RecoveredGroup[],
  ) {
    this.#context = context;
    this.#groupHost = groupHost;
    this.metadata = this.#createMetadata();
    const found = new Map(recovered.map((group) => [group.group, group]));
    const { node, limits } = context.options;
    this.#lost = new LostGroups(context.log, node, found.get(lostGroupsMark), context.fatal);
    const { second } = context.log;
    const streamsMark = recoveredStreams.find(({ group }) => group === lostGroupsMark);
    this.#lostStreams = second && new LostGroups(second, node, streamsMark, context.fatal);
    this.#start(metadataGroup, this.metadata, found.get(metadataGroup));
    for (const [id, group] of found) if (id > limits.shards && id < firstMarkGroup) this.#found.set(id, group);
    for (const group of recoveredStreams) if (group.group < firstMarkGroup) this.#found.set(group.group, group);
    for (let id = 1; id <= limits.shards; id++) {
      const known = found.get(id);
      const isOriginal = this.#original(id).includes(node);
      if (isOriginal || (known !== undefined && !isEmpty(known))) this.#startShard(id, known, isOriginal);
      else if (known !== undefined) this.#former.set(id, formerOf(known));
    }
  }

  /** An empty machine for this group. */
  createMachine(id: number): Machine {
    if (id === metadataGroup) return this.#createMetadata();
    return this.#kindOf(id).create(id, this.#versions, this.#context.rescuedAt(id));
  }

  /** True if a group's machine here holds nothing, and owes nothing to other groups. */
  isSpent({ id, machine }: Replica): boolean {
    return this.#kindOf(id).isSpent(machine);
  }

  /** The snapshot that a replica without data begins with. It is the same on all nodes, including later ones, which do not vote by it. */
  beginning(id: number): SnapshotMeta {
    const voters = this.#original(id).sort((a, b) => a - b);
    return { index: 0, term: 0, configuration: initialConfiguration(voters) };
  }

  /** This node holds a lease on the metadata, so its copy is current. */
  metadataFresh(): void {
    this.#isCurrent = true;
    this.sync();
  }

  /** Called when the metadata has advanced or became current, and every now and then: adds, drops and vouches for replicas. */
  sync(): void {
    if (!this.groups.get(metadataGroup)!.isReadable) return;
    for (const [id, found] of this.#found) this.#openFound(id, found);
    if (!this.#isCurrent) return;
    this.#lost.settle(this.metadata.lastGroup);
    this.#lostStreams?.settle(this.metadata.lastGroup);
    const { node } = this.#context.options;
    for (const [id, { voters, target }] of this.metadata.placements()) {
      const group = this.groups.get(id);
      if (voters.includes(node) || target?.includes(node)) {
        if (group === undefined) this.#addReplica(id);
        else if (group.isLearning && (voters.includes(node) || group.leads)) group.vouch();
      } else if (group !== undefined && target === null) this.#drop(group);
    }
    for (const group of this.groups.values()) if (this.metadata.isDropped(group.id)) this.#drop(group);
  }

  /** The group of this incarnation's exclusive and non-durable queues. It begins empty, and this node is its only replica. */
  createVolatileGroup(incarnation: number): Replica {
    const { node } = this.#context.options;
    const id = volatileGroupOf({ node, incarnation });
    this.#context.log.createVolatileGroup(id, node);
    const machine = this.createMachine(id);
    const group = new Replica(id, machine, emptyReplica(this.beginning(id)), this.#groupHost);
    this.#enter(group);
    this.#groupHost.dirty(group);
    return group;
  }

  /** Null if there is none. */
  dropVolatileGroup(incarnation: number): Replica | null {
    const id = volatileGroupOf({ node: this.#context.options.node, incarnation });
    const group = this.groups.get(id);
    if (group === undefined) return null;
    this.groups.delete(id);
    this.shards.delete(id);
    this.holders.delete(id);
    void group.close();
    this.#context.log.dropVolatileGroup(id);
    return group;
  }

  #createMetadata(): MetadataMachine {
    const { nodes, limits } = this.#context.options;
    const original = nodes.map(({ node, name, uuid = '' }) => ({ node, name, uuid }));
    const { shards, replication } = limits;
    return new MetadataMachine({
      shards,
      initial: { nodes: original, replication },
      versions: this.#versions.metadata,
    });
  }

  #kindOf(id: number): GroupKind {
    const isFirst = id <= this.#context.options.limits.shards || isVolatileGroup(id);
    const name = isFirst ? queuesKind : (this.metadata.placement(id)?.kind ?? this.#kinds.get(id));
    if (!isFirst) this.#kinds.set(id, name);
    const kind = (this.#context.options.groupKinds ?? groupKinds)[name ?? ''];
    if (kind === undefined)
      throw new Error(
        name === undefined
          ? `cannot start a replica of Raft group ${id}, because the group is no longer in the cluster metadata`
          : `cannot start a replica of Raft group ${id}, because this release does not support groups of type '${name}'`,
      );
    return kind;
  }

  /** True if the log may have forgotten a replica of this group, one of the later ones. */
  #mayBeLost(id: number): boolean {
    const isStreams = this.metadata.placement(id)?.kind === streamsKind;
    return (isStreams ? this.#lostStreams?.mayInclude(id) : this.#lost.mayInclude(id)) === true;
  }

  get #versions(): MachineVersions {
    return this.#context.options.machineVersions ?? machineVersions;
  }

  /** The original nodes of a group, whichever nodes hold it now. */
  #original(id: number): number[] {
    const { node, nodes, limits } = this.#context.options;
    if (id > limits.shards && !isVolatileGroup(id)) return [...(this.metadata.placement(id)?.first ?? [node])];
    return replicasOf(
      id,
      nodes.map(({ node }) => node),
      limits.replication,
    );
  }

  // ---- adding replicas ----

  #startShard(id: number, found: RecoveredGroup | undefined, isOriginal: boolean): void {
    // A replica added later may not have caught up.
    const readableFrom = isOriginal ? (found?.repairTo ?? 0) : Number.POSITIVE_INFINITY;
    this.#start(id, this.createMachine(id), found, readableFrom);
  }

  #start(id: number, machine: Machine, found: RecoveredGroup | undefined, readableFrom = 0): void {
    const { log, options } = this.#context;
    const snapshot = this.beginning(id);
    if (found === undefined) log.createGroup(id, options.node, snapshot);
    const known = found ?? emptyReplica(snapshot);
    const restored = options.isRescue === true ? votingAlone(known, options.node) : known;
    this.#enter(new Replica(id, machine, restored, this.#groupHost, readableFrom));
  }

  #enter(group: Replica): void {
    this.groups.set(group.id, group);
    const { id, machine } = group;
    if (machine instanceof ShardMachine) this.shards.set(id, machine);
    if (machine instanceof ShardMachine || machine instanceof StreamMachine) this.holders.set(id, machine);
  }

  /** A later group in the log. The metadata here may be old: a group that it still names takes part, and is dropped once the metadata is current. */
  #openFound(id: number, found: RecoveredGroup): void {
    const { node } = this.#context.options;
    const record = this.metadata.placement(id);
    if (record === undefined) {
      if (!this.#isCurrent || !this.metadata.isDropped(id)) return;
      this.#found.delete(id);
      if (!isEmpty(found)) this.#erase(id, found.hardState, unknownIndex);
      return;
    }
    this.#found.delete(id);
    const isHere = record.voters.includes(node) || record.target?.includes(node) === true;
    if (isEmpty(found) && !isHere) this.#former.set(id, formerOf(found));
    else if (isUntouched(found) && this.#mayBeLost(id)) this.#beginAnew(id);
    else void this.#load(id, found);
  }

  async #load(id: number, found: RecoveredGroup): Promise<void> {
    const { log, changed } = this.#context;
    const { damage, snapshot } = found;
    const machine = this.createMachine(id);
    this.#busy.add(id);
    let problem: Error | null = null;
    if (damage.length > 0) problem = new LogError('corrupt', `the replica is damaged: ${damage.join('; ')}`);
    if (snapshot.index > 0) problem ??= await restoreMachine(log, id, machine, snapshot.index);
    this.#busy.delete(id);
    // This process is stopping.
    if (isLogClosed(problem)) return;
    this.#start(id, machine, found, Number.POSITIVE_INFINITY);
    const group = this.groups.get(id)!;
    if (problem !== null) group.halt(problem);
    changed(group);
    this.#groupHost.dirty(group);
  }

  #addReplica(id: number): void {
    if (this.#busy.has(id)) return;
    const isStreams = this.metadata.placement(id)?.kind === streamsKind;
    if (isStreams && !this.#context.log.putApart(id, () => this.sync())) return;
    const former = this.#former.get(id);
    this.#former.delete(id);
    if (former !== undefined) this.#begin(id, former);
    else if (id > this.#context.options.limits.shards && this.#mayBeLost(id)) this.#beginAnew(id);
    else {
      this.#context.log.createGroup(id, this.#context.options.node, this.beginning(id));
      this.#begin(id, { term: 0, vote: 0, repairTo: 0 });
    }
  }

  #begin(id: number, { term, vote, repairTo }: Former): Replica {
    const { report, changed } = this.#context;
    const restored = { ...emptyReplica(this.beginning(id)), hardState: { term, vote, commit: 0 }, repairTo };
    const group = new Replica(id, this.createMachine(id), restored, this.#groupHost, Number.POSITIVE_INFINITY);
    report('info', 'creating a replica on this node', { group: id });
    this.#enter(group);
    changed(group);
    this.#groupHost.dirty(group);
    return group;
  }

  /** The log may have lost a replica of this group: it is rebuilt like a damaged one. */
  #beginAnew(id: number): void {
    this.#context.log.createGroup(id, this.#context.options.node, this.beginning(id));
    const group = this.#begin(id, { term: 0, vote: 0, repairTo: unknownIndex });
    group.halt(
      new LogError('corrupt', "this node's Raft log was damaged, so this replica may lack data and must be rebuilt"),
    );
  }

  // ---- removing replicas ----

  #drop(group: Replica): void {
    const { id, raft } = group;
    const { isRebuilding, report, changed } = this.#context;
    const isDropped = this.metadata.isDropped(id);
    if ((raft.role === 'leader' && !isDropped) || isRebuilding(id) || isVolatileGroup(id)) return;
    const event = isDropped
      ? 'a Raft group was removed; deleting its replica'
      : 'a replica has moved to another node; deleting the local copy';
    report('info', event, { group: id });
    this.groups.delete(id);
    this.shards.delete(id);
    this.holders.delete(id);
    const { term, vote } = raft.status();
    const closed = group.close();
    changed(group);
    this.#erase(id, { term, vote }, group.acknowledgedTo, closed);
  }

  /** Erases a replica from the log, except for what it must remember if it returns. */
  #erase(id: number, state: Omit<Former, 'repairTo'>, acknowledgedTo: number, closed = Promise.resolve()): void {
    const { log, fatal } = this.#context;
    const { term, vote } = state;
    const beginning = this.beginning(id);
    this.#busy.add(id);
    const forget = async () => {
      await closed;
      await forgetReplica(log, id, { term, vote }, acknowledgedTo, beginning);
      if (!this.metadata.isDropped(id)) this.#former.set(id, { term, vote, repairTo: acknowledgedTo });
      this.#busy.delete(id);
      this.sync();
    };
    forget().catch((error: Error) => {
      // This process is stopping; the next one drops the replica again.
      if (!isLogClosed(error)) fatal(error);
    });
  }
}

const formerOf = ({ hardState: { term, vote }, repairTo }: RecoveredGroup): Former => ({ term, vote, repairTo });

/** Returns the replica with itself as the only voter. So all its entries count as committed, even those that may never have reached a majority. */
function votingAlone<R extends Restored>(replica: R, node: number): R {
  const { snapshot, entries } = replica;
  return {
    ...replica,
    snapshot: { ...snapshot, configuration: initialConfiguration([node]) },
    entries: entries.map(({ configuration: _, ...entry }) => entry),
  };
}

const isEmpty = ({ snapshot, entries, damage }: RecoveredGroup): boolean =>
  snapshot.index === 0 && entries.length === 0 && damage.length === 0;

/** Nothing shows that this replica ever took part. */
const isUntouched = (found: RecoveredGroup): boolean =>
  isEmpty(found) && found.hardState.term === 0 && found.repairTo === 0;
