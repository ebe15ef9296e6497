// Checks invariants across all replicas of all groups of a cluster, whatever happens to its nodes. Watches the production cores, machines and log of
// every living node, and remembers what the disks of dead ones must have. Throws an `InvariantError` at the first violation.
//
//   R1 one leader per term            R2 same index and term: same entry, same entry before it
//   R3 a new leader has all entries committed before             R4 one entry per index is ever applied
//   R5 terms and commit indices never decrease, even by restarts R6 committed entries are on a quorum's disks; durable ones stay
//   R7 replicas with the same applied index have the same state  R8 quorums of neighbouring configurations overlap
//   A3 an incarnation that the metadata ended is ended in every shard that has applied that version
//   B1 the log has the batches of a pipe in order, without a gap
//   records: a new voter of a group of streams has all records, in its log or in segments, and so has each voter that stays when the replication is
//   lowered; a replica whose log closed a range keeps the range when a snapshot replaces the log
//   balance: the messages that each queue, stream and group has received equal those present plus those removed; replicas have the same counts
//   deaths: a process that a node reports dead does not run
//   placement: a node drops no replica that the newest metadata places there, nor one that votes or learns; before a shard's voters become
//   a target of the metadata, its log has the version of that target; a node that has left does not vote on the metadata
//
// State owned: per group everything seen of it; per replica how far it was checked. Every call checks only changes since the last one. Call `check`
// often, and `ended` at the moment in which a process dies: its durable entries must be there again later. It must never change what it watches.

import { type Configuration, majority, type Raft } from 'raft-ts';
import type { Log } from '../../cluster/log/types.ts';
import { validateBalances } from '../../cluster/machine/balance.ts';
import { isVolatileGroup, metadataGroup } from '../../cluster/machine/groups.ts';
import { areApart, nodesOf } from '../../cluster/machine/metadata/processes.ts';
import type { MetadataMachine } from '../../cluster/machine/metadata.ts';
import type { GroupRecord } from '../../cluster/machine/metadata-types.ts';
import { ShardMachine } from '../../cluster/machine/shard/shard.ts';
import { StreamMachine } from '../../cluster/machine/streams/stream-machine.ts';
import type { WatchedReplica } from '../../cluster/options.ts';
import type { Marks } from './marks.ts';

export class InvariantError extends Error {
  readonly invariant: string;
  constructor(invariant: string, text: string) {
    super(text);
    this.invariant = invariant;
  }
}

function fail(invariant: string, text: string): never {
  throw new InvariantError(invariant, text);
}

/** How far one replica was checked. */
interface Watched {
  readonly node: number;
  readonly replica: WatchedReplica;
  /** Durable entries of the previous process, which this one must have. */
  readonly required: number;
  term: number;
  role: string;
  commit: number;
  applied: number;
  /** The log was checked up to here, where it has this term. */
  seen: number;
  seenTerm: number;
  /** The last entry with a configuration in its log, if it was not committed at the last check. */
  configuration: { readonly index: number; readonly term: number } | null;
  /** Its node does not have it any more. */
  isDropped: boolean;
}

/** The durable state of a dead process's replica. */
interface DurableState {
  readonly term: number;
  readonly index: number;
  readonly indexTerm: number;
  /** Its log had entries that were not durable yet. */
  readonly hadMore: boolean;
  readonly raft: Raft<unknown>;
}

interface EntrySeen {
  /** Hash of the content; -1: not seen. */
  content: number;
  previousTerm: number;
}

/** Everything seen of one group. */
interface GroupSeen {
  readonly id: number;
  readonly leaders: Map<number, number>;
  /** By index and term. */
  readonly entries: Map<number, EntrySeen>;
  /** By index: term and content of the applied entry. */
  readonly applied: Map<number, number>;
  readonly hashes: Map<number, number>;
  /** By index: the group's message balance as JSON. */
  readonly balances: Map<number, string>;
  /** Of a group of streams, by range: the entry that closed it. */
  readonly closers: Map<number, number>;
  commit: number;
  commitTerm: number;
  /** The term in which `commit` was known first, or a later one. */
  commitSeenIn: number;
  /** The configuration at `commit`. */
  configuration: Configuration | null;
  /** The highest commit that was found on a quorum's disks, and the configuration of that quorum. */
  furthest: { readonly commit: number; readonly configuration: Configuration } | null;
}

/** The state of a restarted replica, and what it must have. A damaged replica halts shortly after its recovery. */
interface Restart {
  readonly before: DurableState;
  readonly term: number;
  readonly lastIndex: number;
  /** The entry at its old durable end. */
  readonly found: number | undefined;
}

interface NodeSeen {
  readonly node: number;
  /** Checked with the next call. */
  readonly restarts: Map<WatchedReplica, Restart>;
  readonly replicas: ReadonlyMap<number, WatchedReplica>;
  readonly log: Pick<Log, 'cached'>;
  readonly watched: Map<number, Watched>;
}

const termsMax = 2 ** 20;
/** Before a snapshot there is nothing to check; entries older than this are not checked again. */
const lookBackMax = 10_000;
const manyEntries = 100;
const balanceCheckEntries = 4;

export class Invariants {
  readonly #marks: Marks;
  readonly #hasSegment: (node: number, group: number, range: number) => boolean;
  readonly #groups = new Map<number, GroupSeen>();
  readonly #nodes = new Map<number, NodeSeen>();
  /** Per node and group: durable states of ended processes. Includes lost machines: other replicas may still rely on their acknowledgements. */
  readonly #durable = new Map<number, Map<number, DurableState>>();
  /** Replicas of ended processes that had halted or were being repaired: they need not have their entries, but their acknowledgements counted. */
  readonly #exempt = new Map<number, Map<number, WatchedReplica>>();
  /** By node: incarnations that the metadata ended, and a version that includes it. */
  readonly #fences = new Map<number, { readonly incarnation: number; readonly version: number }>();
  /** By shard: the latest target that differs from its place, and whether the metadata reports the move as done. */
  readonly #moves = new Map<
    number,
    { readonly target: readonly number[]; readonly version: number; isOver: boolean }
  >();

  /** The number of queues in groups that take none, when they were last looked at. */
  readonly #sealed = new WeakMap<GroupRecord, number>();

  /** `hasSegment`: whether a node's disk has the records of a closed range. */
  constructor(marks: Marks, hasSegment: (node: number, group: number, range: number) => boolean = () => true) {
    this.#marks = marks;
    this.#hasSegment = hasSegment;
  }

  /** A process has recovered its replicas. */
  opened(node: number, replicas: ReadonlyMap<number, WatchedReplica>, log: Pick<Log, 'cached'>): void {
    const seen: NodeSeen = { node, replicas, log, watched: new Map(), restarts: new Map() };
    this.#nodes.set(node, seen);
    for (const replica of replicas.values()) if (!isVolatileGroup(replica.id)) this.#opened(seen, replica, false);
  }

  /** A replica of this process is seen first. Its state in the process before counts until then: later groups are opened once their kind is known. */
  #opened(seen: NodeSeen, replica: WatchedReplica, isLate: boolean): void {
    const before = this.#durable.get(seen.node)?.get(replica.id);
    this.#durable.get(seen.node)?.delete(replica.id);
    this.#exempt.get(seen.node)?.delete(replica.id);
    const { term, lastIndex } = replica.raft;
    // A later leader may have replaced its last entries before it was seen here.
    const isReplaced = before !== undefined && (replica.raft.termAt(lastIndex) ?? 0) > before.indexTerm;
    if (before !== undefined && !(isLate && isReplaced))
      seen.restarts.set(replica, { before, term, lastIndex, found: replica.raft.termAt(before.index) });
    this.#watch(seen, replica);
  }

  /** A process dies now; its disk stays. */
  ended(node: number): void {
    const seen = this.#nodes.get(node);
    if (seen === undefined) return;
    this.#checkNode(seen);
    this.#nodes.delete(node);
    // With those of later groups that this process has not opened.
    const states = this.#durable.get(node) ?? new Map<number, DurableState>();
    const exempt = this.#exempt.get(node) ?? new Map<number, WatchedReplica>();
    for (const [group, { replica }] of seen.watched) {
      const { raft } = replica;
      if (raft.status().configuration.outgoing.length > 0) this.#marks.hit('ended in a joint phase');
      // It has moved away. It must only keep term and vote, which `#watch` checks if it returns.
      if (seen.replicas.get(group) !== replica) continue;
      // A halted replica, or one in repair, guarantees nothing.
      if (replica.halted !== null || raft.status().repairing) {
        exempt.set(group, replica);
        continue;
      }
      const index = raft.persistedIndex;
      const indexTerm = raft.termAt(index) ?? -1;
      states.set(group, { term: durableTerm(raft, index), index, indexTerm, hadMore: raft.lastIndex > index, raft });
    }
    this.#durable.set(node, states);
    this.#exempt.set(node, exempt);
  }

  /** Checks all changes since the last call. */
  check(): void {
    for (const node of this.#nodes.values()) this.#checkNode(node);
    // After all replicas were checked: another one may have committed an entry that this one dropped.
    for (const { node, replicas, watched } of this.#nodes.values()) {
      for (const [group, one] of watched) {
        if (one.isDropped || replicas.has(group) || isVolatileGroup(group)) continue;
        one.isDropped = true;
        this.#checkDropped(node, group);
      }
    }
  }

  /** A node reports that a process has died. `running`: the current incarnation of that node; 0: none. */
  reportedDead(node: number, incarnation: number, running: number): void {
    if (incarnation === running)
      fail('deaths', `incarnation ${incarnation} of node ${node} is reported dead, but runs`);
  }

  /** Describes a group whose configuration does not have exactly these voters, or that is dropped and still has a replica; null: there is none. */
  unsettled(
    placeOf: (group: number) => { readonly voters: readonly number[]; readonly learners: readonly number[] },
  ): string | null {
    for (const { node, replicas } of this.#nodes.values()) {
      const metadata = replicas.get(metadataGroup)!.machine as MetadataMachine;
      for (const { id, raft } of replicas.values()) {
        if (metadata.isDropped(id)) return `node ${node} has a replica of group ${id}, which was dropped`;
        if (isVolatileGroup(id) || raft.role !== 'leader') continue;
        const { voters, outgoing, learners } = raft.status().configuration;
        const wanted = placeOf(id);
        if (!isSame(voters, wanted.voters) || outgoing.length > 0 || !isSame(learners, wanted.learners))
          return `group ${id} has voters ${voters} and learners ${learners} according to node ${node}, and should have ${wanted.voters} and ${wanted.learners}`;
      }
    }
    return null;
  }

  // ---- one replica ----

  #checkNode(node: NodeSeen): void {
    for (const [replica, restart] of node.restarts) this.#checkRestarted(node.node, replica, restart);
    node.restarts.clear();
    for (const replica of node.replicas.values()) {
      if (isVolatileGroup(replica.id)) continue;
      let watched = node.watched.get(replica.id);
      if (watched === undefined) {
        this.#opened(node, replica, true);
        watched = node.watched.get(replica.id)!;
      }
      // A replica that was rebuilt, or returned.
      if (watched.replica !== replica) watched = this.#watch(node, replica, watched);
      if (replica.halted === null) this.#checkReplica(node, watched);
    }
  }

  /** It must first get its entries as a learner, so an older decision cannot have dropped it. */
  #checkDropped(node: number, group: number): void {
    const metadata = this.newestMetadata()!;
    if (metadata.isDropped(group)) return this.#marks.hit('group dropped');
    const placement = metadata.placement(group);
    if (placement?.target === null && placement.voters.includes(node))
      fail(
        'placement',
        `node ${node} drops its replica of group ${group}, which the metadata places on ${placement.voters}`,
      );
    const { configuration = null } = this.#groups.get(group) ?? {};
    if (configuration === null) return;
    const { voters, outgoing, learners, learnersNext } = configuration;
    if ([...voters, ...outgoing, ...learners, ...learnersNext].includes(node))
      fail(
        'placement',
        `node ${node} drops its replica of group ${group}, but is in its configuration ${describe(configuration)} with learners ${learners}`,
      );
  }

  /** Undefined: no node runs. */
  newestMetadata(): MetadataMachine | undefined {
    let newest: MetadataMachine | undefined;
    for (const { replicas } of this.#nodes.values()) {
      const metadata = replicas.get(metadataGroup)?.machine as MetadataMachine | undefined;
      if (metadata !== undefined && metadata.appliedIndex >= (newest?.appliedIndex ?? 0)) newest = metadata;
    }
    return newest;
  }

  #watch(node: NodeSeen, replica: WatchedReplica, before?: Watched): Watched {
    const { raft } = replica;
    if (before !== undefined) this.#checkRebuilt(node.node, replica, before);
    const { machine } = replica;
    if (machine instanceof StreamMachine)
      machine.onClosed = (range) => void this.#group(replica.id).closers.set(range, machine.appliedIndex);
    const start = Math.max(raft.commit, raft.lastIndex - lookBackMax, 0);
    const watched: Watched = {
      node: node.node,
      replica,
      required: node.restarts.get(replica)?.before.index ?? 0,
      term: raft.term,
      role: '',
      commit: raft.commit,
      applied: replica.appliedIndex,
      seen: start,
      seenTerm: raft.termAt(start) ?? -1,
      configuration: null,
      isDropped: false,
    };
    node.watched.set(replica.id, watched);
    return watched;
  }

  /** Checks a replica that replaces one that was damaged or had moved away. */
  #checkRebuilt(node: number, { id, raft }: WatchedReplica, before: Watched): void {
    const name = nameOf(node, id);
    if (raft.term < before.term) fail('R5', `${name} was in term ${before.term} and was rebuilt in term ${raft.term}`);
    const had = Math.max(before.required, before.replica.raft.persistedIndex);
    // Its entries may be missing if a later leader did not have them.
    const isReplaced = (raft.termAt(raft.lastIndex) ?? 0) > before.replica.raft.term;
    if (!raft.status().repairing && raft.lastIndex < had && !isReplaced)
      fail(
        'R6',
        `${name} had durable entries up to ${had}, was rebuilt, and votes with entries up to ${raft.lastIndex}`,
      );
  }

  #checkReplica(node: NodeSeen, watched: Watched): void {
    const { replica } = watched;
    const { raft, appliedIndex } = replica;
    const isSame =
      raft.term === watched.term &&
      raft.role === watched.role &&
      raft.commit === watched.commit &&
      appliedIndex === watched.applied &&
      raft.lastIndex === watched.seen &&
      // A log that was cut, and grew to the same length, has another term there.
      raft.termAt(watched.seen) === watched.seenTerm;
    if (isSame) return;
    const group = this.#group(replica.id);
    const name = () => nameOf(watched.node, replica.id);
    if (raft.term < watched.term) fail('R5', `the term of ${name()} fell from ${watched.term} to ${raft.term}`);
    if (raft.commit < watched.commit)
      fail('R5', `the commit of ${name()} fell from ${watched.commit} to ${raft.commit}`);
    this.#checkRangesKept(watched, group);
    this.#checkLog(node, watched, group);
    if (raft.role === 'leader') this.#checkLeader(watched, group);
    if (raft.commit > group.commit) this.#checkCommit(watched, group);
    if (appliedIndex !== watched.applied) this.#checkApplied(node, watched, group);
    watched.term = raft.term;
    watched.role = raft.role;
    watched.commit = raft.commit;
    if (watched.configuration !== null && watched.configuration.index <= raft.commit) watched.configuration = null;
  }

  /** The replica has the ranges that were closed by entries which it had, and had not applied, at the last check. */
  #checkRangesKept({ node, replica, applied, seen, seenTerm }: Watched, group: GroupSeen): void {
    const { machine, raft } = replica;
    if (!(machine instanceof StreamMachine) || seen <= applied || raft.termAt(seen) !== undefined) return;
    // Entries that were never committed may be cut off.
    if ((group.applied.get(seen) ?? -1) % termsMax !== seenTerm) return;
    for (const { number } of machine.ranges.values()) {
      const closer = group.closers.get(number) ?? 0;
      if (closer <= applied || closer > seen) continue;
      this.#marks.hit('snapshot replaces a log with a range');
      if (!this.#hasSegment(node, group.id, number))
        fail('records', `${nameOf(node, group.id)} had range ${number} in its log, and has no segment of it`);
    }
  }

  /** R2, and R8 at the same time. */
  #checkLog(node: NodeSeen, watched: Watched, group: GroupSeen): void {
    const { raft } = watched.replica;
    let from = watched.seen;
    if (from > raft.lastIndex || raft.termAt(from) !== watched.seenTerm) {
      if (from > raft.lastIndex || raft.termAt(from) !== undefined) {
        this.#marks.hit('log truncated');
        if (watched.configuration !== null && !isAt(raft, watched.configuration.index, watched.configuration.term))
          this.#marks.hit('configuration cut off');
      }
      from = Math.min(raft.commit, raft.lastIndex);
    }
    from = Math.max(from, raft.lastIndex - lookBackMax);
    for (let index = from + 1; index <= raft.lastIndex; index++) {
      const term = raft.termAt(index);
      if (term === undefined) continue;
      const previousTerm = raft.termAt(index - 1) ?? -1;
      const entry = node.log.cached(group.id, index);
      const content = entry === undefined || entry.term !== term ? -1 : contentOf(entry);
      const isNew = !group.entries.has(index * termsMax + term);
      this.#checkEntry(watched, group, index, term, previousTerm, content);
      if (entry?.kind !== 'configuration' || entry.term !== term) continue;
      watched.configuration = { index, term };
      // The core does not know configurations from before a snapshot.
      if (describe(raft.configurationAt(index)) === describe(entry.configuration))
        this.#checkConfiguration(group, index, raft.configurationAt(index - 1), entry.configuration, isNew);
    }
    watched.seen = raft.lastIndex;
    watched.seenTerm = raft.termAt(raft.lastIndex) ?? -1;
  }

  #checkEntry(
    { node }: Watched,
    group: GroupSeen,
    index: number,
    term: number,
    previousTerm: number,
    content: number,
  ): void {
    const key = index * termsMax + term;
    const known = group.entries.get(key);
    if (known === undefined) {
      group.entries.set(key, { content, previousTerm });
      return;
    }
    if (previousTerm >= 0 && known.previousTerm >= 0 && known.previousTerm !== previousTerm)
      fail(
        'R2',
        `${nameOf(node, group.id)} has term ${previousTerm} before entry ${index}/${term}, another replica has ${known.previousTerm}`,
      );
    if (content >= 0 && known.content >= 0 && known.content !== content)
      fail('R2', `${nameOf(node, group.id)} differs from another replica in entry ${index}/${term}`);
    if (known.content < 0) known.content = content;
    if (known.previousTerm < 0) known.previousTerm = previousTerm;
  }

  /** `isNew`: no replica had the entry before. One that gets it later says nothing about the time of the change. */
  #checkConfiguration(
    group: GroupSeen,
    index: number,
    before: Configuration,
    after: Configuration,
    isNew: boolean,
  ): void {
    this.#marks.hit(after.outgoing.length > 0 ? 'joint phase begun' : 'configuration changed');
    if (!quorumsMeet(before, after))
      fail(
        'R8',
        `group ${group.id}: quorums of ${describe(before)} and ${describe(after)} (entry ${index}) do not overlap`,
      );
    for (const voter of isNew ? after.voters : [])
      if (![...before.voters, ...before.outgoing].includes(voter))
        this.#checkRecords(voter, group.id, 'begins to vote');
    if (isNew && after.voters.length < before.voters.length) this.#checkLowered(group.id, before.voters, after.voters);
  }

  /** A group that gives up replicas on nodes that stay in the cluster must keep only whole ones. */
  #checkLowered(group: number, before: readonly number[], after: readonly number[]): void {
    const metadata = this.newestMetadata();
    const stays = (node: number) => metadata?.member(node)?.state === 'member';
    if (group === metadataGroup || !before.every(stays) || !after.every((node) => before.includes(node))) return;
    this.#marks.hit('replicas lowered');
    for (const voter of after) this.#checkRecords(voter, group, `stays, as the voters go from ${before} to ${after},`);
  }

  /** The group's log does not bring a new voter the records of closed ranges: it must have copied them before. */
  #checkRecords(node: number, group: number, what: string): void {
    const replica = this.#nodes.get(node)?.replicas.get(group);
    if (replica === undefined || replica.halted !== null || !(replica.machine instanceof StreamMachine)) return;
    const { closed, ranges } = replica.machine;
    const inLog = closed[0]?.number ?? Number.POSITIVE_INFINITY;
    for (const { number } of ranges.values())
      if (number < inLog && !this.#hasSegment(node, group, number) && !this.#isOnlyOffered(group, number))
        fail('records', `${nameOf(node, group)} ${what} without the records of range ${number}`);
  }

  /** True if the ranges that this one is to replace still count at all replicas. */
  #isOnlyOffered(group: number, range: number): boolean {
    for (const { replicas } of this.#nodes.values()) {
      const machine = replicas.get(group)?.machine;
      if (
        machine instanceof StreamMachine &&
        machine.ranges.get(range) !== undefined &&
        machine.offer?.number !== range
      )
        return false;
    }
    return true;
  }

  /** R1 and R3. */
  #checkLeader(watched: Watched, group: GroupSeen): void {
    const { node, replica } = watched;
    const { raft } = replica;
    const { term } = raft;
    const leader = group.leaders.get(term);
    if (leader === node) return;
    if (leader !== undefined) fail('R1', `nodes ${leader} and ${node} lead term ${term} of group ${group.id}`);
    group.leaders.set(term, node);
    this.#marks.hit('leader elected');
    for (const other of this.#nodes.values()) {
      if (other.node !== node && other.replicas.get(group.id)?.raft.role === 'leader')
        this.#marks.hit('two leaders at once');
    }
    // A leader that was elected before that commit need not have it.
    if (group.commit === 0 || term <= group.commitSeenIn) return;
    const has = raft.termAt(group.commit);
    const isCovered = has === undefined && raft.lastIndex >= group.commit;
    if (has !== group.commitTerm && !isCovered)
      fail(
        'R3',
        `node ${node} leads term ${term} of group ${group.id} without the committed entry ${group.commit}/${group.commitTerm}`,
      );
  }

  /** R6: on the disks of a quorum of the configuration in force there, or of a current one, or of the one under which it was found committed. */
  #checkCommit(watched: Watched, group: GroupSeen): void {
    const { raft } = watched.replica;
    const { commit } = raft;
    const term = raft.termAt(commit);
    if (term === undefined) return;
    group.commit = commit;
    group.commitTerm = term;
    group.configuration = raft.configurationAt(commit);
    group.commitSeenIn = Math.max(group.commitSeenIn, raft.term);
    const durable = (node: number) => this.#isDurable(node, group.id, commit, term);
    const configurations = [raft.configurationAt(commit), raft.status().configuration];
    const found = (candidate: Configuration) => isQuorum(candidate, durable);
    const configuration = configurations.find(found) ?? this.#committedBy(group, commit).find(found);
    // The other nodes of a dropped group have erased their replicas.
    if (configuration === undefined && this.newestMetadata()?.isDropped(group.id) === true) return;
    if (configuration === undefined)
      fail(
        'R6',
        `${nameOf(watched.node, group.id)} reports entry ${commit}/${term} as committed, but it is durable only on ` +
          `[${configurations[0]!.voters.filter(durable)}] of ${describe(configurations[0]!)}`,
      );
    if (commit > (group.furthest?.commit ?? 0)) group.furthest = { commit, configuration };
    if (!configurations[0]!.voters.every(durable)) this.#marks.hit('commit without one replica');
  }

  /** Earlier entries are committed with a later one: also by a configuration that is in force there, and is not known everywhere yet. */
  #committedBy({ id, furthest }: GroupSeen, commit: number): Configuration[] {
    const configurations = furthest !== null && commit <= furthest.commit ? [furthest.configuration] : [];
    for (const { replicas } of this.#nodes.values()) {
      const raft = replicas.get(id)?.raft;
      if (raft !== undefined && raft.commit >= commit) configurations.push(raft.status().configuration);
    }
    return configurations;
  }

  #isDurable(node: number, group: number, index: number, term: number): boolean {
    const replica = this.#nodes.get(node)?.replicas.get(group) ?? this.#exempt.get(node)?.get(group);
    if (replica !== undefined) {
      const { raft, acknowledgedTo } = replica;
      // It may have acknowledged the entry, lost it, and wait to get it again: it does not help to elect a leader without it.
      if (raft.status().repairing && index <= acknowledgedTo) return true;
      return raft.persistedIndex >= index && isAt(raft, index, term);
    }
    const state = this.#durable.get(node)?.get(group);
    return state !== undefined && state.index >= index && isAt(state.raft, index, term);
  }

  /** R4 and R7. */
  #checkApplied(node: NodeSeen, watched: Watched, group: GroupSeen): void {
    const { replica } = watched;
    const { appliedIndex, raft, machine } = replica;
    const name = nameOf(watched.node, group.id);
    if (appliedIndex < watched.applied)
      fail('R5', `${name} had applied entry ${watched.applied}, and has now applied only ${appliedIndex}`);
    if (appliedIndex > raft.commit)
      fail('R6', `${name} applied entry ${appliedIndex}, but only ${raft.commit} is committed`);
    if (appliedIndex - watched.applied > manyEntries) this.#marks.hit('follower behind by many entries');
    if ((raft.termAt(watched.applied + 1) ?? -1) < 0 && appliedIndex > watched.applied + 1) {
      this.#marks.hit('snapshot installed');
      if ([...group.leaders.keys()].some((term) => term > watched.term))
        this.#marks.hit('snapshot installed while another leads');
    }
    for (let index = Math.max(watched.applied, appliedIndex - lookBackMax) + 1; index <= appliedIndex; index++) {
      const entry = node.log.cached(group.id, index);
      if (entry === undefined) continue;
      const value = contentOf(entry) * termsMax + entry.term;
      const known = group.applied.get(index);
      if (known === undefined) group.applied.set(index, value);
      else if (known !== value)
        fail('R4', `${name} applied another entry ${index} (term ${entry.term}) than another replica`);
    }
    watched.applied = appliedIndex;
    if (group.id === metadataGroup) this.#readMetadata(name, machine as MetadataMachine, group);
    else this.#checkShard(name, machine as ShardMachine | StreamMachine, group);
    if (machine.due === 0) this.#marks.hit('work left for later entries');
    const hash = machine.stateHash();
    const known = group.hashes.get(appliedIndex);
    if (known === undefined) group.hashes.set(appliedIndex, hash);
    else if (known !== hash) fail('R7', `${name} differs from another replica in its state at entry ${appliedIndex}`);
  }

  #readMetadata(name: string, metadata: MetadataMachine, { configuration }: GroupSeen): void {
    const voters = configuration === null ? [] : [...configuration.voters, ...configuration.outgoing];
    for (const { node, state } of metadata.members())
      if (state === 'gone' && voters.includes(node))
        fail(
          'placement',
          `${name} reports that node ${node} has left, but that node votes in ${describe(configuration!)}`,
        );
    for (const { node, fencedTo } of metadata.nodes())
      if (fencedTo > (this.#fences.get(node)?.incarnation ?? 0))
        this.#fences.set(node, { incarnation: fencedTo, version: metadata.appliedIndex });
    const nodes = nodesOf(metadata);
    for (const [group, record] of metadata.placements()) {
      const { voters, target, version, state } = record;
      if (!areApart(nodes, voters) || !areApart(nodes, target ?? []))
        fail('placement', `${name} has two replicas of group ${group} on one node: ${voters}, then ${target}`);
      if (state !== 'open') this.#checkSealed(name, record, metadata.queuesIn(group));
      const move = this.#moves.get(group);
      if (target !== null && !isSame(target, voters) && version > (move?.version ?? 0))
        this.#moves.set(group, { target, version, isOver: false });
      if (target === null && move !== undefined && version > move.version) move.isOver ||= isSame(voters, move.target);
    }
  }

  /** A record is a new object after each change, so as long as it is the same one, the group was sealed all the time. */
  #checkSealed(name: string, record: GroupRecord, queues: number): void {
    const before = this.#sealed.get(record) ?? queues;
    if (queues > before) fail('groups', `${name} puts a queue into group ${record.group}, which is ${record.state}`);
    this.#sealed.set(record, queues);
  }

  /** No other node has heard this process for a while. */
  cutOff(process: number, isRouting: boolean): void {
    if (isRouting) fail('A4', `node ${process} routes by its metadata, though no other node hears it`);
    this.#marks.hit('node without contact');
  }

  /** Dead letters that wait for their targets, and messages that wait for their time, by the replica that reports most. */
  waitingMessages(): number {
    return Math.max(0, ...this.shards().map((shard) => shard.heldLetters + shard.totals().delayed));
  }

  /** The machines of all running replicas that have queues. */
  shards(): ShardMachine[] {
    const replicas = [...this.#nodes.values()].flatMap((node) => [...node.replicas.values()]);
    return replicas.flatMap(({ machine }) => (machine instanceof ShardMachine ? machine : []));
  }

  #checkBalance(name: string, shard: ShardMachine | StreamMachine, { balances }: GroupSeen): void {
    // An error in the counters stays, so a check of every few entries finds it too.
    if (shard.appliedIndex % balanceCheckEntries !== 0) return;
    try {
      validateBalances(
        shard,
        Array.from(shard.queues(), ({ uid }) => uid),
      );
    } catch (error) {
      fail('balance', `${name}: ${(error as Error).message}`);
    }
    const counts = JSON.stringify(shard.balance());
    if ((balances.get(shard.appliedIndex) ?? counts) !== counts)
      fail('balance', `${name} differs from another replica in its message balance at entry ${shard.appliedIndex}`);
    balances.set(shard.appliedIndex, counts);
  }

  /** A3, B1, and that configurations follow the versions of the metadata. */
  #checkShard(name: string, shard: ShardMachine | StreamMachine, { id, commit, configuration }: GroupSeen): void {
    const { metadataVersion, refusals } = shard;
    if (shard instanceof ShardMachine && shard.heldLetters > 0) this.#marks.hit('dead letter held');
    this.#checkBalance(name, shard, this.#groups.get(id)!);
    if (refusals.gaps > 0) fail('B1', `${name} got a batch without the one before it`);
    for (const [node, { incarnation, version }] of this.#fences)
      if (version <= metadataVersion && !shard.isFenced({ node, incarnation }))
        fail(
          'A3',
          `${name} knows the metadata up to version ${metadataVersion}, but accepts batches of the fenced incarnation ${incarnation} of node ${node}`,
        );
    const move = this.#moves.get(id);
    // Until then an earlier move to the same nodes may have brought it there.
    if (move === undefined || !move.isOver || configuration === null || shard.appliedIndex < commit) return;
    const isMoved = configuration.outgoing.length === 0 && isSame(configuration.voters, move.target);
    if (isMoved && metadataVersion < move.version)
      fail(
        'placement',
        `${name} has moved to nodes ${move.target}, but its log lacks the metadata version ${move.version}`,
      );
  }

  // ---- restarts ----

  #checkRestarted(
    node: number,
    replica: WatchedReplica,
    { before, term: restartedIn, lastIndex, found }: Restart,
  ): void {
    const { term, index, indexTerm, hadMore } = before;
    // It reports that it lost entries, and will not vote before it has them again.
    if (replica.halted !== null || replica.raft.status().repairing) {
      this.#marks.hit('restart with damage');
      return;
    }
    const name = nameOf(node, replica.id);
    if (restartedIn < term) fail('R5', `${name} was in term ${term} and restarted in term ${restartedIn}`);
    if (index > 0) this.#marks.hit('restart with a log');
    if (lastIndex < index)
      fail('R6', `${name} had the durable entry ${index}/${indexTerm}, and restarted with entries up to ${lastIndex}`);
    if (found !== undefined && indexTerm >= 0 && found !== indexTerm)
      fail('R6', `${name} had the durable entry ${index}/${indexTerm}, and restarted with ${index}/${found}`);
    if (hadMore && lastIndex === index) this.#marks.hit('restart lost unsynced entries');
  }

  #group(id: number): GroupSeen {
    let group = this.#groups.get(id);
    if (group === undefined) {
      const fresh = {
        leaders: new Map(),
        entries: new Map(),
        applied: new Map(),
        hashes: new Map(),
        balances: new Map(),
        closers: new Map(),
      };
      group = { id, ...fresh, commit: 0, commitTerm: 0, commitSeenIn: 0, configuration: null, furthest: null };
      this.#groups.set(id, group);
    }
    return group;
  }
}

const nameOf = (node: number, group: number): string => `node ${node}'s replica of group ${group}`;

/** A term that it must know after a restart: it was leader in it, or has durable entries of it. */
function durableTerm(raft: Raft<unknown>, persisted: number): number {
  const ofLog = raft.termAt(persisted) ?? 0;
  return raft.role === 'leader' ? Math.max(raft.term, ofLog) : ofLog;
}

const isSame = (left: readonly number[], right: readonly number[]): boolean =>
  left.length === right.length && left.every((node) => right.includes(node));

/** The entry is in the log, or after its undamaged part. */
function isAt(raft: Raft<unknown>, index: number, term: number): boolean {
  const found = raft.termAt(index);
  return found === term || (found === undefined && raft.lastIndex >= index);
}

/** 32 bits of an entry's content; different kinds never collide. */
function contentOf(entry: NonNullable<ReturnType<Log['cached']>>): number {
  if (entry.kind === 'data') return entry.data.checksum;
  if (entry.kind === 'noop') return 1;
  const { voters, outgoing, learners, learnersNext } = entry.configuration;
  let hash = 7;
  for (const list of [voters, outgoing, learners, learnersNext]) {
    for (const id of list) hash = (Math.imul(hash, 31) + id) >>> 0;
    hash = (Math.imul(hash, 31) + 1013) >>> 0;
  }
  return hash;
}

function describe({ voters, outgoing }: Configuration): string {
  return outgoing.length === 0 ? `[${voters}]` : `[${voters} and ${outgoing}]`;
}

function isQuorum({ voters, outgoing }: Configuration, agrees: (id: number) => boolean): boolean {
  const isMajority = (half: readonly number[]) => half.filter(agrees).length >= majority(half.length);
  return isMajority(voters) && (outgoing.length === 0 || isMajority(outgoing));
}

/**
 * Whether every quorum of one shares a voter with every quorum of the other. Tries all ways to split the voters in two. Voters that are in the same halves
 * are alike, so only their numbers matter: 30 voters have 2^30 subsets.
 */
export function quorumsMeet(left: Configuration, right: Configuration): boolean {
  const halves = [left.voters, left.outgoing, right.voters, right.outgoing];
  const alike = new Map<string, number[]>();
  for (const id of new Set(halves.flat())) {
    const places = halves.map((half) => half.includes(id)).join();
    alike.set(places, [...(alike.get(places) ?? []), id]);
  }
  const split = ([ids, ...rest]: readonly (readonly number[])[], chosen: ReadonlySet<number>): boolean => {
    if (ids === undefined) return !(isQuorum(left, (id) => chosen.has(id)) && isQuorum(right, (id) => !chosen.has(id)));
    for (let count = 0; count <= ids.length; count++)
      if (!split(rest, new Set([...chosen, ...ids.slice(0, count)]))) return false;
    return true;
  };
  return split([...alike.values()], new Set());
}
