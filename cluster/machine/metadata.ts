// The state machine of the metadata group: queues, exchanges, bindings, topics, virtual hosts, users, policies, the nodes with their incarnations, and the
// placement of shards. It also keeps rows: the changes that shards must apply.
//
// State owned: the topology (`metadata/topology.ts`), the nodes (`nodes.ts`), members and placements (`members.ts`), tenants (`tenants.ts`), topics (`topics.ts`),
// the rows for each shard and volatile group (`group-rows.ts`), the pipe table. The route cache and the topology's version are not replicated.
//
// An entry is one batch of `metadata` commands. Each command is executed as a whole or refused. Its result is kept for the node that sent it, unless
// it is a plain ok.
//
// Invariants:
// - `apply` never throws because of its input: it refuses malformed, unknown and impossible commands. An exception is a bug, and halts the replica.
// - Creating, configuring or deleting a queue adds a row for its group. Fencing an incarnation adds a row for every group. The version of a row is
// the
//   index of the entry. The rows of a volatile group are deleted when its incarnation ends.
// - Only open incarnations have volatile queues.
// - Equal entries give equal states: equal `stateHash`, equal snapshot bytes.
//
// PURE.

import { type BatchHeader, checkBatch, commandOffset, OriginKind, readBatchHeader } from './batch.ts';
import { ByteReader, foldHash, type Steps } from './bytes.ts';
import { CommandKind, ResultCode, readJson } from './commands.ts';
import { volatileGroupOf } from './groups.ts';
import type { AppliedEntry, Machine, PipeId, PipeSink, References, Restoring, SnapshotPieces } from './machine.ts';
import { shareEmpty } from './metadata/arguments.ts';
import {
  bindingRecord,
  bindingsOf,
  type ExchangeNode,
  isLive,
  isVolatile,
  letterVhostUid,
  live,
  type Vhost,
} from './metadata/graph.ts';
import { changeGroups, type GroupChange, syncShards } from './metadata/group-changes.ts';
import { GroupRows } from './metadata/group-rows.ts';
import { type MemberOutcome, streamsKind } from './metadata/group-table.ts';
import { textHash } from './metadata/hash.ts';
import { MemberTable, membersMax } from './metadata/members.ts';
import { NodeTable, nodeText } from './metadata/nodes.ts';
import { parseMetadataCommand } from './metadata/parse.ts';
import { MemberRefusal, Refusal } from './metadata/refusals.ts';
import { holdIn, isRestoreRunning } from './metadata/restore-hold.ts';
import { executeRestore } from './metadata/restores.ts';
import { Routes } from './metadata/routes.ts';
import { type MetadataHead, readSnapshot, type SnapshotBlock, writeSnapshot } from './metadata/snapshot.ts';
import { type Outcome, Tenants } from './metadata/tenants.ts';
import { settingsComponent } from './metadata/topic-parts.ts';
import { Topics } from './metadata/topics.ts';
import { Topology } from './metadata/topology.ts';
import type {
  AccessView,
  Arguments,
  BindingRecord,
  ExchangeRecord,
  GroupRecord,
  HeaderLookup,
  Hold,
  MemberRecord,
  MetadataCommand,
  MetadataView,
  NodeRecord,
  OriginalFormat,
  ParametersView,
  PoliciesView,
  QueueRecord,
  Route,
  ShardChange,
  TenantCommand,
  TopicsView,
  VhostRecord,
} from './metadata-types.ts';
import { PipeTable } from './pipes.ts';
import { restoreAtOnce, restoreInSteps } from './restoring.ts';
import { type MetadataRules, machineVersionMax, metadataVersions, rulesOf } from './versions.ts';
import { Watchers } from './watchers.ts';

export interface MetadataOptions {
  /** Number of shards; the same on all replicas. */
  readonly shards: number;
  /** What the cluster was formed with. It never changes, and is the same on all replicas. */
  readonly initial: OriginalFormat;
  /** The most queues in all cached routes. Each route counts as four more. When the cache is full, it is emptied. */
  readonly routeQueuesMax?: number;
  /** The rules of each machine version, from 1 on; the same on all replicas. Only tests replace the default. */
  readonly versions?: readonly MetadataRules[];
}

const routeQueuesMaxDefault = 262_144;
/** Bytes of a snapshot that one step restores. A step takes a few milliseconds. */
const restoreStepBytes = 16 * 1024;

const noReferences: References = { next: () => null, isLost: false, close() {} };

const done: Outcome = { code: ResultCode.ok, value: 0 };
const refused: Outcome = { code: ResultCode.refused, value: 0 };
const notFound: Outcome = { code: ResultCode.notFound, value: 0 };
/** Refuses a change, with its reason (`metadata/refusals.ts`). */
const refusedFor = (refusal: MemberRefusal | Refusal): Outcome => ({ code: ResultCode.refused, value: refusal });

export class MetadataMachine implements Machine, MetadataView {
  readonly #options: Required<MetadataOptions>;
  #topology: Topology;
  #tenants: Tenants;
  #topics: Topics;
  #routes: Routes;
  #nodes = new NodeTable();
  #members: MemberTable;
  #rows: GroupRows;
  #pipes = new PipeTable();
  /** Sum of the hashes of all node records. The topology and the rows have sums of their own. */
  #nodeSum = 0;
  #appliedIndex = 0;
  /** The highest machine version of all applied entries. `#machineVersion` is the one that leaders write now. */
  #version = 1;
  #rules: MetadataRules;
  #machineVersion = 1;
  lastUnsaltedUid: number | undefined;
  /** The last assigned uid before the last applied entry. Not part of the replicated state. */
  #uidBefore = 0;
  /** Number of malformed batches, shown in the status. Not part of the replicated state. */
  #malformed = 0;
  readonly #watchers = new Watchers();

  constructor(options: MetadataOptions) {
    const { shards, initial, routeQueuesMax = routeQueuesMaxDefault, versions = metadataVersions } = options;
    if (!Number.isInteger(shards) || shards < 1) throw new Error(`there must be at least one shard, not ${shards}`);
    this.#options = { shards, initial, routeQueuesMax, versions };
    this.#members = new MemberTable(initial, shards);
    this.#topology = new Topology(shards);
    this.#tenants = new Tenants(this.#topology);
    const { policies, parameters } = this.#tenants;
    const members = this.#members;
    const holdsStreams = (group: number) => members.groups.get(group)?.kind === streamsKind;
    this.#topics = new Topics({ topology: this.#topology, policies, parameters, holdsStreams });
    this.#rules = rulesOf(versions, this.#version, 'a new state');
    this.#routes = new Routes(this.#topology, this.#topics.table, routeQueuesMax);
    this.#rows = new GroupRows(shards, this.#tenants, this.#topics.table);
  }

  // ---- Machine ----

  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  get metadataVersion(): number {
    return this.#appliedIndex;
  }

  /** Always 0, because the metadata has no messages. */
  get work(): number {
    return 0;
  }
  get version(): number {
    return this.#version;
  }

  watch(pipe: PipeId, sink: PipeSink | null): void {
    this.#watchers.set(pipe, sink);
  }

  apply(entry: AppliedEntry): void {
    if (entry.index <= this.#appliedIndex)
      throw new Error(`entry ${entry.index} comes after ${this.#appliedIndex} was applied`);
    this.#setRules(Math.max(entry.machineVersion, this.#version), 'an entry');
    if (entry.machineVersion > this.#version) {
      // Only a new cluster has version 1, which gives out no handles.
      if (this.#rules.saltsHandles === true) this.lastUnsaltedUid ??= this.#version === 1 ? 0 : this.#topology.lastUid;
      this.#version = entry.machineVersion;
      if (this.#rules.dropsScramKeys === true) this.#tenants.access.dropScramKeys();
      this.#beginGroups();
    }
    this.#appliedIndex = entry.index;
    this.#rows.version = entry.index;
    if (this.#rules.hasTopics === true && !this.topics.hasRecords)
      this.#topics.convert(this.#rows, this.#rules.awaitsSweep === true);
    this.#topics.beginEntry();
    this.#uidBefore = this.#topology.lastUid;
    this.#applyPayload(entry.payload);
    const { debtItemsPerEntry, vhostItemsPerEntry = 0 } = this.#rules;
    if (this.#topology.hasDebt) this.#topology.workOff(debtItemsPerEntry, vhostItemsPerEntry, this.#rows.deleted);
    this.#tellFenced();
  }

  /** `what`: named in the error if this node does not know the version. */
  #setRules(version: number, what: string): void {
    this.#rules = rulesOf(this.#options.versions, version, what);
    this.#tenants.policies.delaysRetries = this.#rules.delaysRetries === true;
    this.#members.groups.allowsTwoReplicas = this.#rules.allowsTwoReplicas === true;
    this.#topology.configuresBases = this.#rules.configuresBases === true;
    this.#topology.heedsShards = this.#rules.heedsShards === true;
    this.#topology.groupsRedisStreams = this.#rules.groupsRedisStreams === true;
    this.#rows.closesHeldQueues = this.#rules.restoresRecords === true;
    this.#members.membersMax = this.#rules.membersMax ?? membersMax;
    this.#members.hasProcesses = this.#rules.hasProcesses === true;
  }

  /** The first entry of a version that makes groups gives each group a record. */
  #beginGroups(): void {
    const { groupKinds = null } = this.#rules;
    const { groups } = this.#members;
    if (groupKinds !== null && groups.kinds === null) this.#members.beginRecords();
    groups.kinds = groupKinds;
    if (groupKinds !== null) syncShards(groups, this.#topology);
  }

  #applyPayload(payload: Buffer): void {
    // Leaders check batches before they append them. If a malformed one is in the log all the same, every replica ignores it.
    if (checkBatch(payload) !== null) {
      this.#malformed++;
      return;
    }
    const header = readBatchHeader(payload);
    // This machine ignores the batches that leaders write themselves.
    if (header.kind !== OriginKind.node) return;
    if (this.#pipes.admit(header) === 'apply') this.#applyBatch(header, payload);
  }

  #applyBatch(header: BatchHeader, payload: Buffer): void {
    const sink = this.#watchers.sinkOf(header.id, header.incarnation);
    for (let ordinal = 0; ordinal < header.commandCount; ordinal++) {
      const { code, value } = this.#applyCommand(payload, commandOffset(payload, ordinal));
      // The command may have fenced the incarnation that sent it. Then the rest of the batch is void, and no session reads its results.
      if (this.#pipes.isEnded(header)) return;
      if (code === ResultCode.ok && value === 0) continue;
      this.#pipes.keep(header, ordinal, code, value, 0);
      sink?.result(header.sequence, ordinal, code, value, 0);
    }
    sink?.batchApplied(header.sequence);
  }

  #applyCommand(payload: Buffer, at: number): Outcome {
    if (payload[at] !== CommandKind.metadata) return refused;
    const hasGroups = this.#members.groups.kinds !== null;
    const [hasTopics, hasRestores] = [this.topics.hasRecords, this.#rules.restoresRecords];
    const command = parseMetadataCommand(readJson(payload, at), this.#hasTenants, hasGroups, hasTopics, hasRestores);
    if (command === null) return refused;
    const isPlaced = 'vhostUid' in command && command.vhostUid !== undefined;
    if (isPlaced && this.#topology.vhost(command.vhost)?.record.uid !== command.vhostUid) return notFound;
    return this.#execute(command);
  }

  get #hasTenants(): boolean {
    return this.#rules.vhostItemsPerEntry !== undefined;
  }

  #execute(command: MetadataCommand): Outcome {
    switch (command.kind) {
      case 'openNode': {
        if ((command.machineVersion ?? 1) < this.#machineVersion) return refusedFor(MemberRefusal.oldVersion);
        const problem = this.#members.openProblem(command);
        if (problem !== null) return refusedFor(problem);
        const change = this.#nodes.open(command);
        if (!change.ok)
          return refusedFor(change.reason === 'ended' ? MemberRefusal.newerProcess : MemberRefusal.otherData);
        this.#members.opened(command);
        this.#nodeChanged(change.before, change.after, change.fenceTo);
        return done;
      }
      case 'describeNode':
        if (!this.#nodes.isOpen(command.node, command.incarnation)) return refusedFor(MemberRefusal.newerProcess);
        this.#members.describe(command);
        return done;
      case 'fenceNode': {
        const change = this.#nodes.fence(command.node, command.incarnation);
        if (!change.ok) return notFound;
        this.#nodeChanged(change.before, change.after, change.fenceTo);
        return done;
      }
      case 'declareQueue': {
        const { node, incarnation } = command.home;
        if (isVolatile(command) && !this.#nodes.isOpen(node, incarnation)) return refused;
        const obstacle = (vhost: Vhost) => this.#tenants.obstacleTo(command, vhost);
        const { code, uid, created } = this.#topology.declareQueue(command, obstacle);
        if (created !== null) {
          if (command.policies !== undefined) this.#tenants.policies.assign(created, command.policies);
          this.#rows.created(created);
        }
        return { code, value: uid };
      }
      case 'configureQueue': {
        if (this.#topics.table.forbidsConfiguring(this.#topology.queueByUid(command.uid), this.machineVersion))
          return refusedFor(Refusal.topicHasRecord);
        const record = this.#topology.configureQueue(command.uid, command.arguments, command.lengthens);
        if (record === undefined) return notFound;
        if (record === null) return done;
        const queue = this.#topology.queueByUid(record.uid)!;
        const isBase = this.#topology.baseArguments(queue) !== record.arguments;
        this.#rows.configured(queue, isBase ? undefined : command.arguments);
        return done;
      }
      case 'deleteQueue': {
        const record = this.#topology.deleteQueue(command.uid);
        if (record !== undefined) this.#rows.deleted(record);
        return done;
      }
      case 'deleteExclusive':
        for (const record of this.#topology.deleteExclusive(command.owner)) this.#rows.deleted(record);
        return done;
      case 'declareExchange':
        return this.#tenants.declareExchange(command);
      case 'deleteExchange':
        return { code: this.#topology.deleteExchange(command), value: 0 };
      case 'bind':
        return this.#topics.bind(command, this.#rows);
      case 'unbind':
        return { code: this.#topology.unbind(command), value: 0 };
      case 'shardApplied':
        return this.#shardApplied(command.shard, command.version);
      case 'raiseVersion':
        return this.#raiseVersion(command.version);
      case 'joinNode':
        return outcomeOf(this.#members.join(command, this.#isUp));
      case 'leaveNode':
        return outcomeOf(this.#members.leave(command.node, this.#isUp));
      case 'setReplication':
        // An earlier release refuses the command as unknown, without a reason.
        if (this.#rules.changesReplication !== true) return refused;
        return outcomeOf(this.#members.setReplication(command.replication));
      case 'memberJoined':
        return outcomeOf(this.#members.joined(command.node));
      case 'memberGone':
        return this.#memberGone(command.node);
      case 'place':
        return outcomeOf(this.#members.groups.place(command, this.#appliedIndex));
      case 'placed':
      case 'makeGroups':
      case 'metadataPlaced':
      case 'leadGroups':
      case 'sealGroup':
      case 'unsealGroup':
      case 'closeGroup':
      case 'dropGroup':
        return this.#changeGroups(command);
      case 'createTopic':
      case 'growTopic':
      case 'configureTopic':
      case 'deleteTopic':
        return this.#topics.execute(command, this.#rows);
      case 'restoreVhost':
      case 'reserveUids':
      case 'restoreQueue':
      case 'restoreTopic':
      case 'restoreBinding':
      case 'holdQueue': {
        const parts = { topology: this.#topology, tenants: this.#tenants, topics: this.#topics, rows: this.#rows };
        return executeRestore(parts, command);
      }
      default:
        return this.#changeTenants(command);
    }
  }

  #changeTenants(command: TenantCommand): Outcome {
    if ('component' in command && command.vhost !== null && command.component === settingsComponent) {
      if (this.topics.hasRecords) return refusedFor(Refusal.topicHasRecord);
      this.#topology.touch();
    }
    const wasRestoring = isRestoreRunning(this.#tenants);
    const outcome = this.#tenants.execute(command, this.#appliedIndex, this.#rows.configured);
    if (isRestoreRunning(this.#tenants) !== wasRestoring) this.#rows.restoreChanged(this.#topology.queues());
    return outcome;
  }

  #changeGroups(command: GroupChange): Outcome {
    const parts = { groups: this.#members.groups, topology: this.#topology, rows: this.#rows, nodes: this.#nodes };
    return outcomeOf(changeGroups(parts, command, this.#appliedIndex));
  }

  /** Raises the machine version. Refused until every node knows the version, because an older node could not continue. */
  #raiseVersion(version: number): Outcome {
    if (version > this.knownVersion) return refused;
    this.#machineVersion = Math.max(this.#machineVersion, version);
    return done;
  }

  /** Updates the hash. `fenceTo`: also fences the node's incarnations up to this one in all groups and in this machine's pipes, and ends their queues. */
  #nodeChanged(before: NodeRecord | null, after: NodeRecord, fenceTo: number | null): void {
    if (before !== null) this.#nodeSum = (this.#nodeSum - textHash(nodeText(before))) >>> 0;
    this.#nodeSum = (this.#nodeSum + textHash(nodeText(after))) >>> 0;
    if (fenceTo === null) return;
    const { node } = after;
    this.#pipes.fence(node, fenceTo);
    if (before !== null) {
      // Only the latest incarnation can have queues: those of earlier ones ended with them.
      if (fenceTo < before.incarnation)
        throw new Error(`node ${node} ends up to ${fenceTo}, but not its latest incarnation`);
      const group = volatileGroupOf(before);
      this.#topology.endHome(group);
      this.#rows.byGroup.delete(group);
    }
    const row: ShardChange = { kind: 'fence', version: this.#appliedIndex, node, incarnation: fenceTo };
    for (const rows of this.#rows.byGroup.values()) rows.push(row);
  }

  /** Ends a membership, and fences the node's incarnations. The state `gone` keeps later incarnations from opening. */
  #memberGone(node: number): Outcome {
    const outcome = this.#members.gone(node);
    const record = this.#nodes.get(node);
    if (outcome.refusal === null && record !== undefined) {
      const change = this.#nodes.fence(node, record.incarnation);
      if (change.ok) this.#nodeChanged(change.before, change.after, change.fenceTo);
    }
    return outcomeOf(outcome);
  }

  /** True if the node's latest incarnation is not fenced. The process may still be dead, and not yet fenced. */
  readonly #isUp = (node: number): boolean => {
    const record = this.#nodes.get(node);
    return record !== undefined && record.incarnation > record.fencedTo;
  };

  #shardApplied(group: number, version: number): Outcome {
    const rows = this.#rows.byGroup.get(group);
    // A shard can only have applied rows that were committed before this entry.
    if (rows === undefined || version >= this.#appliedIndex) return refused;
    rows.prune(version);
    return done;
  }

  resume(pipe: PipeId, _nextLease: (consumer: number) => number): void {
    const sink = this.#watchers.sinkOf(pipe.node, pipe.incarnation);
    if (sink === null) return;
    this.#tellFenced();
    for (const { sequence, ordinal, code, value, extra } of this.#pipes.results(pipe))
      sink.result(sequence, ordinal, code, value, extra);
  }

  lastSequence(pipe: PipeId): number {
    return this.#pipes.lastSequence(pipe);
  }

  isFenced(pipe: PipeId): boolean {
    return this.#pipes.isFenced(pipe);
  }

  /** Copies only references, which takes a few milliseconds for 100,000 queues and as many bindings. */
  snapshot(): SnapshotPieces {
    const groups = Array.from(this.#rows.byGroup).sort(([left], [right]) => left - right);
    const { kinds, last } = this.#members.groups;
    const head: MetadataHead = {
      appliedIndex: this.#appliedIndex,
      version: this.#version,
      machineVersion: this.#machineVersion,
      shards: this.#options.shards,
      lastUid: this.#topology.lastUid,
      lastUnsaltedUid: this.lastUnsaltedUid,
      vhosts: this.#hasTenants ? [] : Array.from(this.vhosts()),
      nodes: Array.from(this.#nodes.values()),
      members: this.#members.state(),
      groups: groups.map(([group, { appliedTo }]) => ({ group, appliedTo })),
      pipes: this.#pipes.serialise().toString('base64'),
      stateHash: this.stateHash(),
      ...(this.#hasTenants ? { tenants: this.#tenants.head() } : {}),
    };
    // Spreading the values of a Map is five times as fast as a loop over them.
    const queues = [...this.#topology.queues()];
    const exchanges = this.#topology.exchangesInOrder();
    return writeSnapshot({
      head,
      placed: kinds === null ? null : { last, records: this.#members.groups.records() },
      vhosts: Array.from(this.#topology.vhosts.all(), (vhost) => {
        const { record, isLeaving } = vhost;
        return { vhost, record, isLeaving, exchanges: [...vhost.exchanges.values()] };
      }),
      queues,
      configured: [...this.#topology.configured].sort(([left], [right]) => left - right),
      bindings: exchanges.filter(({ outgoing }) => outgoing.size > 0).map(({ outgoing }) => [...outgoing.values()]),
      rows: groups.map(([group, rows]) => ({ group, rows: rows.all() })),
      applied: this.#topology.applied.capture(queues, exchanges),
      records: this.#tenants.capture(),
      topics: this.#topics.table.capture(),
    });
  }

  restoring(): Restoring {
    const reader = new ByteReader(null, restoreStepBytes);
    return restoreInSteps(reader, this.#restore(reader));
  }

  restore(bytes: Buffer): void {
    restoreAtOnce(this, bytes);
  }

  *#restore(reader: ByteReader): Steps<() => void> {
    const restored = new MetadataMachine(this.#options);
    let places: Places | null = null;
    let head: MetadataHead | null = null;
    yield* readSnapshot(reader, (block) => {
      if (block.kind === 'head') ({ head } = block);
      // Queues, bindings and applied policies refer to virtual hosts and exchanges by position, and come after them.
      const isByPlace = block.kind === 'queues' || block.kind === 'bindings' || block.kind === 'applied';
      if (isByPlace) places ??= restored.#places();
      restored.#load(block, places ?? noPlaces);
    });
    const { lastUid, stateHash, tenants } = head!;
    restored.#topology.restoreLastUid(lastUid);
    if (tenants !== undefined) restored.#tenants.restored(tenants);
    for (const [group, { id }] of restored.#topology.homes())
      if (!restored.#nodes.isOpen(id.node, id.incarnation)) restored.#topology.endHome(group);
    if (restored.stateHash() !== stateHash) throw new Error('the cluster metadata snapshot has a wrong checksum');
    // The old state stays in place until the new one is complete and checked.
    return () => this.#become(restored);
  }

  #places(): Places {
    return { vhosts: [...this.#topology.vhosts.all()], exchanges: this.#topology.exchangesInOrder() };
  }

  #become(restored: MetadataMachine): void {
    restored.#topology.skipVersionsTo(this.#topology.version + 1);
    this.#topology = restored.#topology;
    restored.#tenants.access.skipVersionsTo(this.#tenants.access.version + 1);
    this.#tenants = restored.#tenants;
    this.#topics = restored.#topics;
    this.#rules = restored.#rules;
    this.#routes = restored.#routes;
    this.#nodes = restored.#nodes;
    restored.#members.skipVersionsTo(this.#members.version + 1);
    this.#members = restored.#members;
    this.#rows = restored.#rows;
    this.#pipes = restored.#pipes;
    this.#nodeSum = restored.#nodeSum;
    this.#appliedIndex = restored.#appliedIndex;
    this.#version = restored.#version;
    this.#machineVersion = restored.#machineVersion;
    this.lastUnsaltedUid = restored.lastUnsaltedUid;
    this.#uidBefore = restored.#topology.lastUid;
  }

  #load(block: SnapshotBlock, { vhosts, exchanges }: Places): void {
    switch (block.kind) {
      case 'head':
        return this.#loadHead(block.head);
      case 'groups':
        this.#members.groups.restore(block.last, block.records);
        return syncShards(this.#members.groups, this.#topology);
      case 'vhost':
        this.#topology.restoreVhost(block.record, block.isLeaving);
        return;
      case 'exchanges':
        for (const exchange of block.exchanges) this.#topology.restoreExchange(exchange);
        return;
      case 'queues':
        for (const [i, queue] of block.queues.entries()) this.#topology.restoreQueue(queue, vhosts[block.vhosts[i]!]);
        return;
      case 'configured':
        for (const [uid, table] of block.configured) this.#topology.putConfigured(uid, shareEmpty(table));
        return;
      case 'bindings':
        for (const binding of block.bindings) this.#topology.restoreBinding(binding, exchanges);
        return;
      case 'rows': {
        const rows = this.#rows.of(block.group);
        for (const row of block.rows) rows.push(row);
        return;
      }
      case 'records':
        return this.#tenants.restore(block);
      case 'topics':
        return this.#topics.table.restore(block);
      case 'applied':
        for (const row of block.applied) this.#tenants.restoreApplied(row, exchanges);
        return;
      default:
        block satisfies never;
    }
  }

  #loadHead(head: MetadataHead): void {
    const { shards } = this.#options;
    if (head.shards !== shards)
      throw new Error(`the cluster metadata has ${head.shards} shards, but this node is configured for ${shards}`);
    rulesOf(this.#options.versions, Math.max(head.version, head.machineVersion), 'the snapshot');
    this.#version = head.version;
    this.#setRules(head.version, 'the snapshot');
    this.#members.groups.kinds = this.#rules.groupKinds ?? null;
    this.#topics.table.hasRecords = this.#rules.hasTopics === true;
    this.#machineVersion = head.machineVersion;
    this.lastUnsaltedUid = head.lastUnsaltedUid;
    this.#appliedIndex = head.appliedIndex;
    if (head.tenants !== undefined) this.#topology.forgetVhosts();
    for (const node of head.nodes) {
      this.#nodes.put(node);
      this.#nodeSum = (this.#nodeSum + textHash(nodeText(node))) >>> 0;
    }
    this.#members.restore(head.members);
    for (const { group, appliedTo } of head.groups) this.#rows.of(group).prune(appliedTo);
    this.#pipes.restore(Buffer.from(head.pipes, 'base64'));
  }

  /** The state contains everything that the entries of this group changed, so they are never read again. */
  hasLiveEntries(_first: number, _last: number): boolean {
    return false;
  }

  liveEntries(_first: number, _last: number): Iterable<number> {
    return [];
  }

  countLive(_first: number, _last: number): number {
    return 0;
  }

  references(): References {
    return noReferences;
  }

  /** Every node routes by the metadata. */
  concerns(_node: number): boolean {
    return true;
  }

  get due(): number {
    // The first entry of a version with topics converts them.
    const converts = !this.topics.hasRecords && this.#options.versions[this.#machineVersion - 1]?.hasTopics === true;
    return converts || this.#topology.hasDebt ? 0 : Number.POSITIVE_INFINITY;
  }

  stateHash(): number {
    let hash = foldHash(foldHash(0, this.#appliedIndex), this.#topology.lastUid);
    hash = foldHash(foldHash(hash, this.#version), this.#machineVersion);
    hash = foldHash(foldHash(foldHash(hash, this.#topology.sum), this.#nodeSum), this.#members.hash());
    hash = foldHash(foldHash(hash, this.#rows.hash()), this.#pipes.hash());
    if (this.#members.groups.kinds !== null) hash = foldHash(hash, this.#members.groups.hash());
    if (this.topics.hasRecords) hash = foldHash(hash, this.#topics.table.hash());
    if (this.lastUnsaltedUid !== undefined) hash = foldHash(hash, this.lastUnsaltedUid);
    return this.#hasTenants ? foldHash(hash, this.#tenants.hash()) : hash;
  }

  // ---- read by other parts ----

  get topologyVersion(): number {
    return this.#topology.version;
  }

  get machineVersion(): number {
    return this.#machineVersion;
  }

  /** The highest machine version that the latest incarnations of all nodes know; 0: a node has not opened one yet. */
  get knownVersion(): number {
    let known = machineVersionMax;
    for (const { node, state } of this.#members.values())
      if (state !== 'gone') known = Math.min(known, this.#nodes.get(node)?.machineVersion ?? 0);
    return known;
  }

  isVhostDeleted(uid: number): boolean {
    return uid > 0 && uid <= this.#topology.vhosts.lastUid && this.#topology.vhosts.withUid(uid) === undefined;
  }

  vhostExists(vhost: string): boolean {
    return this.#topology.vhost(vhost) !== undefined;
  }

  queue(vhost: string, name: string): QueueRecord | undefined {
    return live(this.#topology.vhost(vhost)?.queues.get(name))?.record;
  }

  queueByUid(uid: number): QueueRecord | undefined {
    return this.#topology.queueByUid(uid)?.record;
  }

  get lastUid(): number {
    return this.#topology.lastUid;
  }

  get lastVhostUid(): number {
    return this.#topology.vhosts.lastUid;
  }

  isJustMade(uid: number): boolean {
    return uid > this.#uidBefore && this.queueByUid(uid) !== undefined;
  }

  holdOf(uid: number): Hold | null {
    const table = this.#topology.configured.get(uid);
    const record = table && this.queueByUid(uid);
    return record === undefined ? null : holdIn(record, table);
  }

  *heldQueues(): Generator<QueueRecord> {
    for (const uid of this.#topology.configured.keys()) if (this.holdOf(uid) !== null) yield this.queueByUid(uid)!;
  }

  ownArguments(uid: number): Arguments | undefined {
    return this.#topology.effectiveArguments(uid);
  }

  effectiveArguments(uid: number): Arguments | undefined {
    const queue = this.#topology.queueByUid(uid);
    if (this.#topics.table.decidesLimits(queue))
      return this.#topics.table.limited(queue!, this.#tenants.policies.argumentsOf(queue!));
    const hasPolicies = queue !== undefined && queue.applied !== undefined;
    return hasPolicies ? this.#tenants.policies.argumentsOf(queue) : this.#topology.effectiveArguments(uid);
  }

  exchange(vhost: string, name: string): ExchangeRecord | undefined {
    return this.#topology.vhost(vhost)?.exchanges.get(name)?.record;
  }

  *vhosts(): Generator<string> {
    for (const { record } of this.#topology.vhosts.values()) yield record.name;
  }

  *vhostRecords(): Generator<VhostRecord> {
    for (const { record } of this.#topology.vhosts.values()) yield record;
  }

  vhost(name: string): VhostRecord | undefined {
    return this.#topology.vhost(name)?.record;
  }

  get topics(): TopicsView {
    return this.#topics.table;
  }

  get access(): AccessView {
    return this.#tenants.access;
  }

  get policies(): PoliciesView {
    return this.#tenants.policies;
  }

  get parameters(): ParametersView {
    return this.#tenants.parameters;
  }

  *queues(): Generator<QueueRecord> {
    for (const queue of this.#topology.queues()) if (live(queue) !== undefined) yield queue.record;
  }

  *exchanges(): Generator<ExchangeRecord> {
    for (const vhost of this.#topology.vhosts.values())
      for (const exchange of vhost.exchanges.values()) yield exchange.record;
  }

  *bindings(): Generator<BindingRecord> {
    for (const vhost of this.#topology.vhosts.values())
      for (const exchange of vhost.exchanges.values())
        for (const binding of exchange.outgoing.values()) if (isLive(binding)) yield bindingRecord(binding);
  }

  *bindingsFrom(vhost: string, exchange: string): Generator<BindingRecord> {
    const source = this.#topology.vhost(vhost)?.exchanges.get(exchange);
    for (const binding of source?.outgoing.values() ?? []) if (isLive(binding)) yield bindingRecord(binding);
  }

  *bindingsTo(vhost: string, kind: 'queue' | 'exchange', name: string): Generator<BindingRecord> {
    const found = this.#topology.vhost(vhost);
    const target = kind === 'queue' ? live(found?.queues.get(name)) : found?.exchanges.get(name);
    for (const binding of bindingsOf(target?.incoming)) yield bindingRecord(binding);
  }

  isBound(binding: BindingRecord): boolean {
    return this.#topology.isBound({ ...binding, arguments: shareEmpty(binding.arguments) });
  }
  hasPrefix(vhost: string, exchange: string, words: readonly string[]): boolean {
    return this.#topology.vhost(vhost)?.exchanges.get(exchange)?.matcher?.hasPrefix?.(words) === true;
  }
  hasPattern(vhost: string, exchange: string, pattern: string): boolean {
    return this.#topology.hasPattern(vhost, exchange, pattern);
  }
  nodes(): Iterable<NodeRecord> {
    return this.#nodes.values();
  }

  node(node: number): NodeRecord | undefined {
    return this.#nodes.get(node);
  }

  isOpen(node: number, incarnation: number): boolean {
    return this.#nodes.isOpen(node, incarnation);
  }

  get replication(): number {
    return this.#members.replication;
  }

  get allowsTwoReplicas(): boolean {
    return this.#options.versions[this.#machineVersion - 1]?.allowsTwoReplicas === true;
  }

  get original(): OriginalFormat {
    return this.#options.initial;
  }

  get membersVersion(): number {
    return this.#members.version;
  }

  members(): Iterable<MemberRecord> {
    return this.#members.values();
  }

  member(node: number): MemberRecord | undefined {
    return this.#members.get(node);
  }

  placement(group: number): GroupRecord | undefined {
    return this.#members.groups.get(group);
  }

  placements(): Iterable<readonly [group: number, record: GroupRecord]> {
    return this.#members.groups.entries();
  }

  get firstShards(): number {
    return this.#options.shards;
  }

  get lastGroup(): number {
    return this.#members.groups.last;
  }

  isDropped(group: number): boolean {
    return this.#members.groups.isDropped(group);
  }

  queuesIn(group: number): number {
    return this.#topology.queuesPerShard.get(group) ?? 0;
  }

  replicas(group: number): readonly number[] {
    return this.#members.replicas(group);
  }

  route(
    vhost: string,
    exchange: string,
    routingKey: string,
    headers: HeaderLookup,
    moreKeys: readonly string[] = [],
  ): Route | undefined {
    return this.#routes.route(this.#topology.vhost(vhost), exchange, routingKey, headers, moreKeys);
  }

  routeLetter(
    vhost: string,
    exchange: string,
    routingKey: string,
    headers: HeaderLookup,
    moreKeys: readonly string[] = [],
  ): Route | undefined {
    const found = this.#topology.vhosts.withUid(letterVhostUid(vhost));
    return this.#routes.routeLetter(found, exchange, routingKey, headers, moreKeys);
  }

  usesHeaders(vhost: string, exchange: string): boolean {
    return this.#routes.usesHeaders(vhost, exchange);
  }

  changes(group: number, after: number, upTo: number): ShardChange[] {
    return this.#rows.byGroup.get(group)?.between(after, upTo) ?? [];
  }

  /** The version up to which a shard or volatile group has reported its rows as applied; 0 if it has none. */
  shardAppliedTo(group: number): number {
    return this.#rows.byGroup.get(group)?.appliedTo ?? 0;
  }

  status(): {
    readonly queues: number;
    readonly bindings: number;
    readonly queuesPerShard: readonly number[];
    /** Number of rows by group: for every shard, and for volatile groups that have, or had, queues. */
    readonly rowsPerGroup: ReadonlyMap<number, number>;
    readonly routeQueuesKept: number;
    readonly pipeGaps: number;
    readonly malformed: number;
  } {
    return {
      queues: this.#topology.queueCount,
      bindings: this.#topology.bindingCount,
      queuesPerShard: [...this.#topology.queuesPerShard.values()],
      rowsPerGroup: new Map(Array.from(this.#rows.byGroup, ([group, rows]) => [group, rows.length])),
      routeQueuesKept: this.#routes.queuesKept,
      pipeGaps: this.#pipes.gaps,
      malformed: this.#malformed,
    };
  }

  #tellFenced(): void {
    this.#watchers.tellFenced((pipe) => this.#pipes.isFenced(pipe));
  }
}

/** Virtual hosts and exchanges, to which the rows of a snapshot refer by position. */
interface Places {
  readonly vhosts: readonly Vhost[];
  readonly exchanges: readonly ExchangeNode[];
}
const noPlaces: Places = { vhosts: [], exchanges: [] };

const outcomeOf = (outcome: MemberOutcome): Outcome =>
  outcome.refusal === null ? { code: ResultCode.ok, value: outcome.value } : refusedFor(outcome.refusal);
