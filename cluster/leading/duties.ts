// The duties of a leader. It tells the shards that it leads which rows the metadata has for them, and which nodes are silent. It tells the metadata
// which queues its shards have decided to delete, how far its shards have applied the metadata, and which nodes to fence.
//
// Each duty is read from replicated state again until it is done. So the death of a leader leaves nothing undone, and repeats do no harm: the target
// drops them.
//
// Silence: a node that is silent for a moment is suspected, and gets no new messages; after a longer silence the metadata's leader fences its
// incarnation. A leader counts silence from its election on, because before that it may have had no connection. If the leader is cut off meanwhile,
// the fence may come late: then it ends sessions without need, and does no other harm.
//
// A dead process is fenced without that wait, if its machine refuses connections (ECONNREFUSED) from two nodes, or if a later process with the same data
// has appeared. The processes of a node that fell silent are fenced by one entry. Everything else also happens to living nodes that are cut off, and is left to the timeout: connections that are reset or end (proxies
// do that), dials without an answer, hosts without a route, and names that do not resolve, as of a stopped or unready container. Only the time of the
// fence depends on this: fencing a living node ends its sessions.
//
// State owned: for each group led in this term, since when, up to which version its rows were appended, and which suspicions were reported to it; and
// pending requests to the metadata, so that none is sent twice. All of it may be lost at any time.
//
// Invariant: before a batch that names a version of the metadata, the shard's log has all rows up to that version, each once per term.

import type { BatchHeader } from '../machine/batch.ts';
import { isVolatileGroup, metadataGroup } from '../machine/groups.ts';
import { droppedRowsMax } from '../machine/messages/postponed.ts';
import type { MetadataCommand } from '../machine/metadata-types.ts';
import type { ShardMachine } from '../machine/shard/shard.ts';
import { isInForce } from '../machine/versions.ts';
import type { ClusterLimits } from '../options.ts';
import type { NodeMap } from '../peers/node-map.ts';
import type { Peers } from '../peers/peers.ts';
import type { Replica } from '../replica/replica.ts';
import type { LeaderBatches } from './leader-batches.ts';
import { type RaiserContext, VersionRaiser } from './version-raiser.ts';

export interface DutiesContext extends RaiserContext {
  /** This process. */
  readonly node: number;
  readonly nodes: NodeMap;
  readonly limits: ClusterLimits;
  /** The shards that have a replica here. */
  readonly shards: ReadonlyMap<number, ShardMachine>;
  readonly peers: Peers;
  readonly commands: LeaderBatches;
}

/** What this node has done as the leader of `term`. */
interface Led {
  readonly term: number;
  ticks: number;
  /** Metadata rows up to this version are appended. */
  version: number;
  /** The position in the delayed messages at which the last step of dropping began. The steps go from the end to the start. */
  droppedFrom: number;
  /** Suspicions that were appended to the shard's log; they may not be applied yet. */
  readonly reported: Map<number, { readonly incarnation: number; readonly isSuspected: boolean }>;
}

export class Duties {
  readonly #context: DutiesContext;
  readonly #groups: ReadonlyMap<number, Replica>;
  readonly #led = new Map<number, Led>();
  /** For each shard: the version that was reported to the metadata as applied. */
  readonly #reported = new Map<number, number>();
  /** Queues with a pending `deleteQueue` request. */
  readonly #removing = new Set<number>();
  /** Nodes with a pending `fenceNode` request. */
  readonly #fencing = new Set<number>();
  readonly #raiser: VersionRaiser;

  constructor(groups: ReadonlyMap<number, Replica>, context: DutiesContext) {
    this.#groups = groups;
    this.#context = context;
    this.#raiser = new VersionRaiser(context);
  }

  /** If the batch names a metadata version, all metadata rows up to that version must precede it in the shard's log. */
  prepare(group: Replica, header: BatchHeader): 'ready' | 'wait' {
    if (group.id === metadataGroup) return 'ready';
    if (header.metadataVersion > this.#context.metadata.appliedIndex || this.#isClosed(group)) return 'wait';
    return this.appendRows(group) ? 'ready' : 'wait';
  }

  /**
   * True if the group takes no batches any more, because it is being dropped. Metadata that is older than what an earlier leader acted by may not know
   * that yet. The first shards stay for ever.
   */
  #isClosed({ id, machine }: Replica): boolean {
    const { metadata } = this.#context;
    if (id <= metadata.firstShards || isVolatileGroup(id)) return false;
    return metadata.appliedIndex < machine.metadataVersion || metadata.placement(id)?.state === 'leaving';
  }

  /** The metadata has advanced: appends the new rows to shards led here, and retries the batches that waited for them. */
  metadataApplied(): void {
    for (const group of this.#ledShards()) {
      if (this.#isAwaited(group)) this.appendRows(group);
      group.retryWaiting();
    }
    // The version is raised at once when the last node has opened, because features of a later version are refused until then.
    if (this.#groups.get(metadataGroup)!.leads) this.#raiser.drive();
  }

  /**
   * True if the shard has rows to get other than new queues. New queues are appended before the first batch that may need them, or with the next
   * tick: an entry for each would delay the next declaration by a write.
   */
  #isAwaited(group: Replica): boolean {
    const { metadata } = this.#context;
    const changes = metadata.changes(group.id, this.#ledAs(group).version, metadata.appliedIndex);
    return changes.some(({ kind }) => kind !== 'create');
  }

  /** Appends the metadata's rows for a shard that this node leads. False if the shard could not take them now. */
  appendRows(group: Replica): boolean {
    return this.#appendRows(group, false);
  }

  /** Appends the metadata's rows to a shard. Records the metadata's version there even if there are no rows. */
  recordVersion(group: Replica): void {
    this.#appendRows(group, true);
  }

  #appendRows(group: Replica, isRecorded: boolean): boolean {
    if (group.id === metadataGroup) return true;
    const { metadata } = this.#context;
    const led = this.#ledAs(group);
    const upTo = metadata.appliedIndex;
    const isKnown = !isRecorded || upTo <= group.machine.metadataVersion;
    if (upTo <= led.version && isKnown) return true;
    const changes = metadata.changes(group.id, led.version, upTo);
    const json = JSON.stringify({ changes });
    if (changes.length > 0 || !isKnown) {
      const isAppended = this.#context.commands.append(group, (batch) => void batch.addChanges(upTo, json), upTo);
      if (!isAppended) return false;
    }
    led.version = upTo;
    return true;
  }

  /** Deletes queues that the shard has sealed, at once: clients may be waiting to reuse the name. */
  applied(group: Replica): void {
    const shard = this.#context.shards.get(group.id);
    if (shard?.hasPendingRemovals === true && group.leads && !this.#context.pipe.isStalled) this.#driveRemovals(shard);
  }

  /** Called every now and then: does the duties that were not possible before, or whose requests were lost. */
  drive(): void {
    for (const group of this.#ledShards()) {
      this.appendRows(group);
      group.retryWaiting();
    }
    // If the metadata does not answer, nothing is requested: the requests would pile up.
    if (this.#context.pipe.isStalled) return;
    for (const group of this.#ledShards()) {
      const shard = this.#context.shards.get(group.id);
      if (shard !== undefined) this.#driveRemovals(shard);
      this.#reportApplied(group);
    }
    if (this.#groups.get(metadataGroup)!.leads) this.#raiser.drive();
  }

  /** Every tick: counts how long groups are led, appends rows, and finds silent nodes. */
  tick(): void {
    for (const group of this.#groups.values()) if (group.leads) this.#ledAs(group).ticks++;
    for (const group of this.#ledShards()) {
      this.appendRows(group);
      this.#tellSuspicion(group);
      this.#dropPostponed(group);
    }
    const metadata = this.#groups.get(metadataGroup)!;
    if (metadata.leads && !this.#context.pipe.isStalled) this.#endDeadNodes(this.#ledAs(metadata));
  }

  *#ledShards(): Generator<Replica> {
    for (const group of this.#groups.values()) if (group.id !== metadataGroup && group.leads) yield group;
  }

  #ledAs(group: Replica): Led {
    const { term } = group.raft;
    const known = this.#led.get(group.id);
    if (known !== undefined && known.term === term) return known;
    // This leader's first entry is applied, and so are all rows that earlier leaders appended.
    const { metadataVersion: version } = group.machine;
    const led = { term, ticks: 0, version, droppedFrom: 0, reported: new Map() };
    this.#led.set(group.id, led);
    return led;
  }

  /** Tells a shard which nodes get no messages for now, and which get them again: once per change. */
  #tellSuspicion(group: Replica): void {
    const { metadata, limits, peers, commands } = this.#context;
    const shard = this.#context.shards.get(group.id);
    // Only queues give messages to nodes.
    if (shard === undefined) return;
    const led = this.#ledAs(group);
    const changes: { readonly node: number; readonly incarnation: number; readonly isSuspected: boolean }[] = [];
    for (const { node, incarnation, fencedTo } of metadata.nodes()) {
      if (peers.get(node) === undefined || fencedTo >= incarnation) continue;
      const reported = led.reported.get(node);
      const before =
        reported?.incarnation === incarnation ? reported.isSuspected : shard.isSuspected({ node, incarnation });
      const isSuspected = this.#silence(node, led) >= limits.suspectMilliseconds;
      if (isSuspected !== before) changes.push({ node, incarnation, isSuspected });
    }
    if (changes.length === 0) return;
    const isAppended = commands.append(group, (batch) => {
      for (const { node, incarnation, isSuspected } of changes) batch.addSuspect(node, incarnation, isSuspected);
    });
    if (isAppended) for (const change of changes) led.reported.set(change.node, change);
  }

  /** Takes one step in dropping the delayed messages of a deleted virtual host, which would otherwise fill the disk until they are due. */
  #dropPostponed(group: Replica): void {
    const { metadata, shards, commands } = this.#context;
    const postponed = shards.get(group.id)?.postponed;
    if (!postponed?.length || !isInForce('droppedPostponed', metadata.machineVersion)) return;
    const vhost = [...postponed.vhosts()].find((uid) => metadata.isVhostDeleted(uid));
    if (vhost === undefined) return;
    const led = this.#ledAs(group);
    const from = Math.max(0, Math.min(led.droppedFrom || postponed.length, postponed.length) - droppedRowsMax);
    if (commands.append(group, (batch) => void batch.addDropPostponed(vhost, from))) led.droppedFrom = from;
  }

  /** How long a node has been silent towards this leader, in milliseconds. */
  #silence(node: number, { ticks }: Led): number {
    const { peers, limits } = this.#context;
    return Math.min(peers.silentMilliseconds(node), ticks * limits.tickMilliseconds);
  }

  #driveRemovals(shard: ShardMachine): void {
    for (const uid of shard.pendingRemovals()) {
      if (this.#removing.has(uid) || this.#context.metadata.queueByUid(uid) === undefined) continue;
      this.#removing.add(uid);
      this.#ask({ kind: 'deleteQueue', uid }, () => this.#removing.delete(uid));
    }
  }

  /** Lets the metadata drop the rows that a group has applied. */
  #reportApplied({ id, machine }: Replica): void {
    const { metadata } = this.#context;
    const { metadataVersion: version } = machine;
    const known = this.#reported.get(id) ?? 0;
    if (version <= known || metadata.changes(id, 0, version).length === 0) return;
    this.#reported.set(id, version);
    this.#ask({ kind: 'shardApplied', shard: id, version }, (isKnown) => {
      if (!isKnown) this.#reported.delete(id);
    });
  }

  /** Fences nodes that have died, or have been silent for too long: their leases return, their later batches are refused. */
  #endDeadNodes(led: Led): void {
    const { metadata, nodes, peers, report } = this.#context;
    const { nodeDeadMilliseconds } = this.#context.limits;
    const open = [...metadata.nodes()].filter(
      ({ node, incarnation, fencedTo }) => peers.get(node) !== undefined && fencedTo < incarnation,
    );
    const isSilent = (node: number, milliseconds: number) => this.#silence(node, led) >= milliseconds;
    const silentNodes = new Set(
      open.filter(({ node }) => isSilent(node, nodeDeadMilliseconds)).map(({ node }) => nodes.of(node)),
    );
    for (const { node, incarnation } of open) {
      if (this.#fencing.has(node)) continue;
      const hasDied = this.#hasDied(node, incarnation);
      // The processes of a node fall silent together, but the last frame of each came at another time. One entry fences them all.
      if (!hasDied && !(silentNodes.has(nodes.of(node)) && isSilent(node, nodeDeadMilliseconds / 2))) continue;
      this.#fencing.add(node);
      const event = hasDied
        ? 'a node process has died; requeuing the unacked messages of its clients'
        : 'a node is unreachable; requeuing the unacked messages of its clients';
      report('warn', event, { peer: node, incarnation });
      this.#ask({ kind: 'fenceNode', node, incarnation }, () => this.#fencing.delete(node));
    }
  }

  #hasDied(node: number, incarnation: number): boolean {
    const { node: self, nodes, peers, limits } = this.#context;
    // A data folder is used by one process at a time: a later process means that this one has ended.
    if (peers.get(node)!.incarnation > incarnation) return true;
    const { nodeRefusedMilliseconds } = limits;
    return (
      peers.silentMilliseconds(node) >= nodeRefusedMilliseconds &&
      // A single node may be behind a firewall that refuses in the name of others, and so are all its processes.
      nodes.count(peers.witnessesOf(node, incarnation, nodeRefusedMilliseconds, self)) >= 2
    );
  }

  /** `replied(false)`: the fate of the request is unknown. */
  #ask(command: MetadataCommand, replied: (isKnown: boolean) => void): void {
    this.#context.pipe.metadata(JSON.stringify(command), (result) => replied(result !== null));
  }
}
