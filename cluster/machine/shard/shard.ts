// The state machine of one shard: all queues of one Raft group. PURE and deterministic: the same entries give the same state on every replica,
// whichever snapshots were restored or sinks were set in between.
//
// The machine reads batches, admits them by their pipes, and applies their commands to the queue store:
//
//   entry -> what its stamp makes due -> checkBatch
//     of a node:    -> PipeTable.admit -> settle section -> commands in order (`node-commands.ts`) -> results, batchApplied
//     of the leader -> commands in order (`leader-commands.ts`); none at all: a tick
//   -> a piece of the work that is left
//
// State owned: pipes (`pipes.ts`), queues (`queue/store.ts`), the applied version of the metadata, counters of refusals, the state hash. The content
// of an entry never makes it throw: a malformed batch is counted and has no effect. It throws if one of its own invariants is broken, or if an entry
// requires an unknown machine version: then this replica must halt rather than diverge.

import { type Balance, openingBalance, validateBalances } from '../balance.ts';
import {
  type BatchHeader,
  checkBatch,
  commandOffset,
  commandsPerBatchMax,
  OriginKind,
  readBatchHeader,
} from '../batch.ts';
import { ByteReader, ByteWriter, dataViewOf, foldHash, type Steps } from '../bytes.ts';
import {
  CommandKind,
  PublishFlag,
  publishLayout,
  ResultCode,
  readCommit,
  SettleOperation,
  settleFailed,
  settleRecordBytes,
  settleRest,
} from '../commands.ts';
import { isVolatileGroup } from '../groups.ts';
import type {
  AppliedEntry,
  Machine,
  PipeId,
  PipeSink,
  QueueStatus,
  References,
  Restoring,
  SnapshotPieces,
} from '../machine.ts';
import type { DeferredRows } from '../messages/deferred.ts';
import type { Letter, LetterPolicy, LetterReason, Letters } from '../messages/letters.ts';
import type { Inbox, OutboxView } from '../messages/outbox.ts';
import type { PartPlace } from '../messages/parts.ts';
import type { Postponed } from '../messages/postponed.ts';
import { isOwnQueue } from '../own-queues.ts';
import { PipeTable } from '../pipes.ts';
import type { StoreBounds } from '../queue/bounds.ts';
import type { ExpiringQueue } from '../queue/disuse.ts';
import { repeatsMaxOf } from '../queue/features.ts';
import type { WaitingMessage } from '../queue/fifo.ts';
import type { Found } from '../queue/hand-overs.ts';
import type { LastValuePage } from '../queue/last-values.ts';
import type { QueueLoss } from '../queue/ledger.ts';
import type { PreparedTransactions } from '../queue/prepared.ts';
import type { Consumer, Place, Queue } from '../queue/queue.ts';
import type { Redrive, RedriveStatus } from '../queue/redrive.ts';
import { StoreReferences } from '../queue/references.ts';
import type { Selections } from '../queue/selections.ts';
import { restoreStore, StoreSnapshot } from '../queue/snapshot.ts';
import { QueueStore } from '../queue/store.ts';
import type { QueueTotals } from '../queue/totals.ts';
import { operationOf } from '../queue/undeliverable.ts';
import { validateQueues } from '../queue/validate.ts';
import { type WaitingPage, waitingPage } from '../queue/waiting-pages.ts';
import type { Will } from '../queue/wills.ts';
import { restoreAtOnce, restoreInSteps } from '../restoring.ts';
import { rulesOf, shardVersions } from '../versions.ts';
import { Watchers } from '../watchers.ts';
import { applyCommit, type Committed, relay, relayByRoute } from './commits.ts';
import { contentsOf, type OtherGroups, type ShardContents } from './contents.ts';
import { applyFanOut } from './fan-outs.ts';
import { applyForward } from './forwards.ts';
import { isGone, LeaderCommands } from './leader-commands.ts';
import { applyNodeCommand } from './node-commands.ts';
import { enqueueMessage } from './publishes.ts';
import { applyTwoPhase } from './two-phase.ts';

const snapshotMagic = 0x52534857;
const snapshotVersion = 2;
/** Bytes restored per step: a fraction of a millisecond. */
const restoreStepBytes = 16 * 1024;

/** `delayed` includes the messages that exchanges keep. */
export interface ShardTotals extends QueueTotals {
  /** Messages that have left a queue and are in no other one yet, also if their queue was deleted. */
  readonly departing: number;
}

/** An open incarnation of a node, as this shard knows it. */
export interface PipeStatus {
  readonly incarnation: number;
  readonly lastSequence: number;
  readonly consumers: number;
  readonly leases: number;
  /** Number of results that the origin has not acknowledged. */
  readonly results: number;
}

export class ShardMachine implements Machine {
  readonly shard: number;
  #appliedIndex = 0;
  readonly #leader = new LeaderCommands();
  #malformed = 0;
  #hash = 0;
  #pipes: PipeTable;
  /** The rules of each machine version, from version 1 on. */
  readonly #versions: readonly StoreBounds[];
  #version = 1;
  #store: QueueStore;
  readonly #watchers = new Watchers();

  /** `versions` is for tests: replicas with different rules behave differently. `rescuedAt`: the last entry before this replica went on alone. */
  constructor(shard: number, versions: readonly StoreBounds[] = shardVersions, rescuedAt?: number) {
    this.shard = shard;
    this.#versions = versions;
    this.#store = new QueueStore(versions[0]!, rescuedAt, !isVolatileGroup(shard));
    this.#pipes = pipesOf(this.#store);
  }

  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  get version(): number {
    return this.#version;
  }

  /** The highest applied version of `changes`. */
  get metadataVersion(): number {
    return this.#leader.metadataVersion;
  }

  /** Input without effect: malformed batches, batches whose predecessor was missing, and malformed commands of a leader. */
  get refusals(): { readonly malformed: number; readonly gaps: number; readonly ignored: number } {
    return { malformed: this.#malformed, gaps: this.#pipes.gaps, ignored: this.#leader.ignored };
  }

  /** Number of dropped messages that are not released yet. */
  get debt(): number {
    return this.#store.debt.length;
  }

  watch(pipe: PipeId, sink: PipeSink | null): void {
    this.#watchers.set(pipe, sink);
    this.#tellOwners();
  }

  apply(entry: AppliedEntry): void {
    const { index, payload } = entry;
    if (index <= this.#appliedIndex) throw new Error(`entry ${index} was applied before`);
    if (entry.machineVersion > this.#version) this.#raiseTo(entry.machineVersion, index);
    this.#appliedIndex = index;
    this.#store.begin(entry);
    if (checkBatch(payload) === null) this.#applyBatch(index, payload);
    else this.#malformed++;
    this.#store.prepared.workOff(this.isGone);
    this.#store.workOff();
    this.#hash = foldHash(foldHash(this.#hash, index), this.#store.takeFold());
  }

  resume(pipe: PipeId, nextLease: (consumer: number) => number): void {
    const sink = this.#sinkOf(pipe.node, pipe.incarnation);
    if (sink === null) return;
    this.#tellFenced();
    for (const { sequence, ordinal, code, value, extra } of this.#pipes.results(pipe))
      sink.result(sequence, ordinal, code, value, extra);
    const owner = this.#store.consumers.owners.get(pipe.node);
    if (owner === undefined || owner.incarnation !== pipe.incarnation) return;
    for (const consumer of [...owner.consumers.values()].sort((a, b) => a.number - b.number)) {
      const { leases, number } = consumer;
      for (let more = leases.seek(nextLease(number)); more; more = leases.advance()) {
        const { leaseOrdinal, index, ordinal, history, standing } = leases;
        this.#store.assignment.tellLease(sink, number, leaseOrdinal, index, ordinal, history, standing);
      }
    }
    for (const { number, answers } of this.#store.lists.clients.of(pipe.node)) answers.tellFrom(nextLease(number));
    this.#store.receivers.resume(owner, nextLease, ({ number }, taken, { index, ordinal, history, standing }) =>
      this.#store.assignment.tellLease(sink, number, taken, index, ordinal, history, standing),
    );
  }

  lastSequence(pipe: PipeId): number {
    return this.#pipes.lastSequence(pipe);
  }

  isFenced(pipe: PipeId): boolean {
    return this.#pipes.isFenced(pipe);
  }

  /**
   * True if this consumer of the pipe still exists. After a snapshot was installed, a session learns by this that a consumer whose `consume` was
   * applied has been removed since. Consumers of `get` commands count too; cancelled ones count until their last lease is settled;
   * so do the tickets of transactions.
   */
  hasConsumer(pipe: PipeId, consumer: number): boolean {
    const owner = this.#store.consumers.owners.get(pipe.node);
    if (owner === undefined || owner.incarnation !== pipe.incarnation) return false;
    return owner.consumers.has(consumer) || this.#store.messages.tickets.has(pipe.node, consumer);
  }

  /** All consumers of the pipe, in any order. */
  consumersOf(pipe: PipeId): number[] {
    const owner = this.#store.consumers.owners.get(pipe.node);
    if (owner === undefined || owner.incarnation !== pipe.incarnation) return [];
    return [...owner.consumers.keys(), ...this.#store.messages.tickets.of(pipe.node)];
  }

  queueStatus(uid: number): QueueStatus | undefined {
    const queue = this.#store.queues.get(uid);
    return queue === undefined ? undefined : statusOf(queue, this.#store);
  }

  /** Without the broker's own queues. */
  *queues(): Generator<QueueStatus> {
    for (const queue of this.#store.queues.values()) if (!isOwnQueue(queue.name)) yield statusOf(queue, this.#store);
  }

  /** The sums of all queues' numbers. Costs as much as queues have changed since the last call. */
  totals(): ShardTotals {
    const { letters, postponed } = this.#store.messages;
    const queues = this.#store.totals.read();
    return { ...queues, delayed: queues.delayed + postponed.length, departing: letters.departing };
  }

  balanceOf(uid: number): Balance | null {
    const queue = this.#store.queues.get(uid);
    return queue === undefined ? null : this.#counted(this.#store.ledger.balanceOf(queue));
  }

  balance(): Balance {
    return this.#counted(this.#store.ledger.total());
  }

  #counted(balance: Balance): Balance {
    return this.#store.bounds.countsMessages ? balance : openingBalance(balance.present);
  }

  /** The queues that destroyed unconsumed messages most recently. */
  losses(): QueueLoss[] {
    return this.#store.bounds.countsMessages ? this.#store.ledger.losses() : [];
  }

  expiring(): Iterable<ExpiringQueue> {
    return this.#store.disuse.expiring();
  }

  /** Index of the entry with which the first ready message arrived, or became due; 0 if there is none. */
  headOf(uid: number): number {
    const queue = this.#store.queues.get(uid);
    if (queue === undefined || queue.ready === 0) return 0;
    const { front, delays } = queue;
    return front === delays ? delays.entry : front.index;
  }

  /** The first ready messages, at most `max`. They stay in the queue. */
  waitingMessages(uid: number, max: number): WaitingMessage[] {
    const found: WaitingMessage[] = [];
    const queue = this.#store.queues.get(uid);
    if (queue === undefined) return found;
    for (const message of queue.waitingMessages()) {
      if (found.length >= max) break;
      found.push(message);
    }
    return found;
  }

  /** The first `count` ready messages after a place in the log. Null if there is no such queue. */
  waitingPage(uid: number, after: Place, count: number): WaitingPage | null {
    const queue = this.#store.queues.get(uid);
    return queue === undefined ? null : waitingPage(queue, after, count);
  }

  /** As `LastValues.page`. */
  lastValues(uid: number, pattern: string, from: string, bytesMax: number): LastValuePage {
    const page = this.#store.queues.get(uid)?.lastValues?.page(pattern, from, bytesMax) ?? { values: [], next: null };
    return { ...page, appliedIndex: this.#appliedIndex };
  }

  wills(uid: number): readonly Will[] {
    return this.#store.queues.get(uid)?.wills?.rows() ?? [];
  }

  /** All messages, for a backup. Only for a copy of a replica's machine: reading changes the state. */
  contents(others: OtherGroups): ShardContents {
    return contentsOf(this.#store, this.isGone, others);
  }

  /** The earlier parts of a message, in order; empty for a message without parts. */
  partsOf(index: number, ordinal: number): readonly PartPlace[] {
    return this.#store.messages.parts.of(index, ordinal);
  }

  /** The oldest dead letters, beginning with number `lettersRouted`. The leader must route them. */
  letters(max: number): Letter[] {
    return this.#store.messages.letters.list(max);
  }

  /** The dead-letter policy for an outbox row with this mark. */
  letterTerms(mark: number): LetterPolicy {
    return this.#store.messages.letters.terms(mark);
  }

  /** Why the message of this mark left its queue. */
  letterReason(mark: number): LetterReason {
    return this.#store.messages.letters.reason(mark);
  }

  /** Number of dead letters routed so far. */
  get lettersRouted(): number {
    return this.#store.messages.letters.routed;
  }

  /** The version of the metadata by which dead letters were routed. Only a leader with at least this version may send them. */
  get lettersRoutedBy(): number {
    return this.#store.messages.letters.routedBy;
  }

  /** Dead letters that wait because their target is full or missing. */
  get heldLetters(): number {
    return this.#store.messages.kept.held.length;
  }

  /** Rows that wait for the end of a restore. The leader must resume them. */
  get deferred(): Pick<DeferredRows, 'isEmpty' | 'targets'> {
    return this.#store.messages.deferred;
  }

  /** Messages owed to other groups, and how far each group has applied them. The leader must send them. */
  get outbox(): OutboxView {
    return this.#store.messages.outbox;
  }

  get inbox(): Pick<Inbox, 'taken'> {
    return this.#store.messages.inbox;
  }

  /** The delayed messages that exchanges keep. The leader must drop those of deleted virtual hosts. */
  get postponed(): Pick<Postponed, 'length' | 'vhosts'> {
    return this.#store.messages.postponed;
  }

  /** The transactions of two-phase commits. The leader must finish them. */
  get prepared(): Pick<PreparedTransactions, 'size' | 'all'> {
    return this.#store.prepared;
  }

  /** True for a volatile group whose incarnation has ended. */
  readonly isGone = (group: number): boolean => isGone(this.#pipes, group);

  /** The queues with selecting consumers. The leader must find their messages. It only reads the queues. */
  get selections(): Selections {
    return this.#store.selections;
  }

  /** True if a hand-over would drop this message. */
  hasExpired(queue: Queue, place: Place, { standing, dueAt }: Found): boolean {
    return this.#store.expiry.hasExpired(queue, place, standing, dueAt);
  }

  /** A consumer of a node's open incarnation, for reading. */
  consumer(node: number, number: number): Consumer | undefined {
    return this.#store.consumers.owners.get(node)?.consumers.get(number);
  }

  /** True if the pipe's consumers get no messages until the leader clears the suspicion. */
  isSuspected(pipe: PipeId): boolean {
    return this.#store.consumers.suspicions.has(pipe.node, pipe.incarnation);
  }

  get hasPendingRemovals(): boolean {
    return this.#store.pendingRemovals.size > 0;
  }

  /** Sealed queues that wait for their deletion from the metadata, ascending. The leader must request it. */
  pendingRemovals(): number[] {
    return [...this.#store.pendingRemovals].sort((a, b) => a - b);
  }

  /** The open incarnation of a node, if this shard knows one. */
  pipesOf(node: number): PipeStatus[] {
    const statuses: PipeStatus[] = [];
    for (const { origin, lastSequence, results } of this.#pipes.open()) {
      if (origin.kind !== OriginKind.node || origin.id !== node) continue;
      const consumers = this.#store.consumers.owners.get(node)?.consumers ?? new Map<number, Consumer>();
      let leases = 0;
      for (const consumer of consumers.values()) leases += consumer.leases.unsettled;
      statuses.push({ incarnation: origin.incarnation, lastSequence, consumers: consumers.size, leases, results });
    }
    return statuses;
  }

  snapshot(): SnapshotPieces {
    const writer = new ByteWriter();
    writer.u32(snapshotMagic);
    writer.u32(snapshotVersion);
    writer.u32(this.#version);
    writer.u32(this.shard);
    writer.u64(this.#appliedIndex);
    writer.u64(this.#leader.metadataVersion);
    writer.u64(this.#leader.ignored);
    writer.u64(this.#malformed);
    writer.u32(this.#hash);
    const pipes = this.#pipes.serialise();
    writer.u32(pipes.length);
    writer.bytes(pipes);
    return new StoreSnapshot(this.#store, Buffer.concat(writer.pieces()));
  }

  restoring(): Restoring {
    const reader = new ByteReader(null, restoreStepBytes);
    return restoreInSteps(reader, this.#restore(reader));
  }

  restore(bytes: Buffer): void {
    restoreAtOnce(this, bytes);
  }

  *#restore(reader: ByteReader): Steps<() => void> {
    if (reader.u32() !== snapshotMagic) throw new Error("the shard's snapshot has an invalid header");
    const format = reader.u32();
    if (format !== snapshotVersion)
      throw new Error(`the shard's snapshot has format version ${format}, which this node cannot read`);
    const version = reader.u32();
    const bounds = rulesOf(this.#versions, version, 'the snapshot');
    const shard = reader.u32();
    if (shard !== this.shard) throw new Error(`the snapshot belongs to shard ${shard}, not to shard ${this.shard}`);
    const [appliedIndex, metadataVersion, ignored] = [reader.u64(), reader.u64(), reader.u64()];
    const [malformed, hash] = [reader.u64(), reader.u32()];
    const store = new QueueStore(bounds, this.#store.rescuedAt, !isVolatileGroup(shard));
    const pipes = pipesOf(store);
    const pipesBytes = reader.u32();
    yield* reader.until(pipesBytes);
    pipes.restore(reader.take(pipesBytes));
    // Sinks are looked up at the end, because they may change meanwhile.
    yield* restoreStore(reader, store);
    yield* reader.end();
    return () => {
      this.#appliedIndex = appliedIndex;
      this.#leader.metadataVersion = metadataVersion;
      this.#leader.ignored = ignored;
      this.#malformed = malformed;
      this.#hash = hash;
      this.#version = version;
      this.#pipes = pipes;
      this.#store = store;
      this.#tellOwners();
    };
  }

  hasLiveEntries(first: number, last: number): boolean {
    return this.#store.messages.live.has(first, last);
  }

  liveEntries(first: number, last: number): Iterable<number> {
    return this.#store.messages.live.list(first, last);
  }

  countLive(first: number, last: number): number {
    return this.#store.messages.live.sum(first, last);
  }

  references(): References | null {
    return this.#store.isCaptured ? null : new StoreReferences(this.#store);
  }

  /** True if the node has consumers here. */
  concerns(node: number): boolean {
    const { consumers, messages, lists } = this.#store;
    if (lists.clients.hasAny(node)) return true;
    return (consumers.owners.get(node)?.consumers.size ?? 0) > 0 || messages.tickets.of(node).next().done !== true;
  }

  get work(): number {
    return this.#store.work;
  }

  get due(): number {
    const { hasWork, expiry, receivers, messages, disuse } = this.#store;
    return hasWork ? 0 : Math.min(expiry.due, receivers.due, messages.due, disuse.heartbeatDue);
  }

  stateHash(): number {
    return this.#hash;
  }

  /** Throws if an invariant of the state is broken. Linear in the state; for tests. */
  validate(): void {
    validateQueues(this.#store);
    validateBalances(this, this.#store.queues.keys());
  }

  /** Raises the state's version: all later entries are applied by its rules, even if they name an older version. */
  #raiseTo(version: number, index: number): void {
    const { countsMessages } = this.#store.bounds;
    this.#store.bounds = rulesOf(this.#versions, version, 'an entry');
    if (this.#store.bounds.countsMessages && !countsMessages) this.#store.ledger.begin(index);
    this.#version = version;
  }

  #tellOwners(): void {
    for (const owner of this.#store.consumers.owners.values()) owner.sink = this.#sinkOf(owner.node, owner.incarnation);
  }

  #sinkOf(node: number, incarnation: number): PipeSink | null {
    return this.#watchers.sinkOf(node, incarnation);
  }

  #tellFenced(): void {
    this.#watchers.tellFenced((pipe) => this.#pipes.isFenced(pipe));
  }

  #applyBatch(index: number, payload: Buffer): void {
    const header = readBatchHeader(payload);
    if (header.kind === OriginKind.group) this.#applyLeaderBatch(header, payload);
    else {
      const admission = this.#pipes.admit(header);
      this.#hash = foldHash(this.#hash, admission === 'apply' ? 1 : 0);
      if (admission === 'apply') this.#applyNodeBatch(header, index, payload);
    }
  }

  /** Leader batches are applied in the order of the log. A settle section in one is ignored. */
  #applyLeaderBatch(header: BatchHeader, payload: Buffer): void {
    this.#store.assignment.assign();
    for (let ordinal = 0; ordinal < header.commandCount; ordinal++) {
      this.#leader.apply(this.#store, this.#pipes, payload, commandOffset(payload, ordinal));
      this.#tellFenced();
      this.#store.assignment.assign();
    }
  }

  #applyNodeBatch(header: BatchHeader, index: number, payload: Buffer): void {
    const store = this.#store;
    // Admitting the first batch of an incarnation may have ended an older one.
    store.assignment.assign();
    this.#tellFenced();
    const sink = this.#sinkOf(header.id, header.incarnation);
    const view = dataViewOf(payload);
    if (header.settleCount > 0) {
      this.#applySettles(header, view);
      store.assignment.assign();
    }
    let committed: Committed | null = null;
    for (let ordinal = 0; ordinal < header.commandCount; ordinal++) {
      const at = view.getUint32(header.tableOffset + 4 * ordinal, true);
      if (committed !== null) {
        const hasRoute = committed.routes.has(ordinal);
        store.arrivals.takesAll = ordinal <= committed.last && !hasRoute;
        if (hasRoute || ordinal <= committed.lastRelayed) {
          const command = { store, header, index, payload, view, ordinal, at, sink, value: 0, extra: 0 };
          if (hasRoute) relayByRoute(command, committed, this.shard, this.#pipes);
          else relay(command, committed);
          continue;
        }
      }
      // A plain publish is the most frequent command by far.
      if (isPlainPublish(view, at)) {
        const code = enqueueMessage(store, view, at, index, ordinal, 0);
        if (code !== ResultCode.ok) this.#result(header, ordinal, code, 0, 0, sink);
      } else if (view.getUint8(at) === CommandKind.commit && store.bounds.hasWorkFeatures) {
        const command = { store, header, index, payload, view, ordinal, at, sink, value: 0, extra: 0 };
        committed = applyCommit(command, readCommit(payload, at));
        if (committed.code !== ResultCode.ok) this.#result(header, ordinal, committed.code, 0, 0, sink);
        else store.assignment.assign();
        if (committed.isSkipped) ordinal = committed.last;
      } else if (compoundCommand(payload[at], store.bounds) !== null) {
        const apply = compoundCommand(payload[at], store.bounds)!;
        const command = { store, header, index, payload, view, ordinal, at, sink, value: 0, extra: 0 };
        const { code, last } = apply(command, this.shard, this.#pipes);
        if (code !== ResultCode.ok) this.#result(header, ordinal, code, command.value, 0, sink);
        ordinal = last;
      } else {
        this.#applyCommand(header, index, payload, view, ordinal, at, sink);
        store.assignment.assign();
      }
    }
    store.arrivals.takesAll = false;
    sink?.batchApplied(header.sequence);
  }

  #applySettles(header: BatchHeader, view: DataView): void {
    const owner = this.#store.consumers.owners.get(header.id);
    if (owner === undefined) return;
    let consumer: Consumer | undefined;
    const end = header.settleOffset + header.settleCount * settleRecordBytes;
    for (let at = header.settleOffset; at < end; at += settleRecordBytes) {
      const number = view.getUint32(at + 4, true);
      if (consumer === undefined || consumer.number !== number || consumer.gone) consumer = owner.consumers.get(number);
      const flags = view.getUint8(at + 1);
      const operation = operationOf(view.getUint8(at) as SettleOperation, flags, this.#store.bounds);
      const first = view.getUint32(at + 8, true) + view.getUint32(at + 12, true) * 0x1_0000_0000;
      if (consumer === undefined) {
        const client = this.#store.lists.clients.find(header.id, number);
        const end = first + view.getUint32(at + 16, true);
        if (client !== undefined) this.#store.lists.settle(client, end, operation === SettleOperation.accept);
        continue;
      }
      if ((flags & settleRest) !== 0 && operation === SettleOperation.release && this.#store.bounds.fillsReserves) {
        this.#store.consumers.returnRest(consumer, first);
        continue;
      }
      const failed = (flags & settleFailed) !== 0;
      this.#store.consumers.settle(consumer, operation, failed, first, view.getUint32(at + 16, true));
    }
  }

  /** Stores and reports the result, unless it is a plain ok. */
  #applyCommand(
    header: BatchHeader,
    index: number,
    payload: Buffer,
    view: DataView,
    ordinal: number,
    at: number,
    sink: PipeSink | null,
  ): void {
    const command = { store: this.#store, header, index, payload, view, ordinal, at, sink, value: 0, extra: 0 };
    const code = applyNodeCommand(command);
    const kind = payload[at] as CommandKind;
    if (code === ResultCode.ok && kind !== CommandKind.purge && kind !== CommandKind.remove) return;
    this.#result(header, ordinal, code, command.value, command.extra, sink);
  }

  /** Stores a result and reports it. */
  #result(
    header: BatchHeader,
    ordinal: number,
    code: ResultCode,
    value: number,
    extra: number,
    sink: PipeSink | null,
  ): void {
    this.#pipes.keep(header, ordinal, code, value, extra);
    this.#hash = foldHash(foldHash(this.#hash, code), value);
    sink?.result(header.sequence, ordinal, code, value, extra);
  }
}

const isPlainPublish = (view: DataView, at: number): boolean =>
  view.getUint8(at) === CommandKind.publish &&
  (view.getUint8(at + publishLayout.flags) & PublishFlag.parts) === 0 &&
  view.getUint8(at + publishLayout.extras) === 0;

/** The function for a command that owns the publishes after it; null for any other command. */
function compoundCommand(kind: number | undefined, bounds: StoreBounds): typeof applyForward | null {
  if (kind === CommandKind.forward && bounds.hasForwards) return applyForward;
  if (kind === CommandKind.fanOut && bounds.hasFanOuts) return applyFanOut;
  return kind === CommandKind.twoPhase && bounds.hasTwoPhaseCommits ? applyTwoPhase : null;
}

const pipesOf = (store: QueueStore): PipeTable =>
  new PipeTable((origin) => store.endPipe(origin.id, origin.incarnation));

function statusOf(queue: Queue, store: QueueStore): QueueStatus {
  const { letters } = store.messages;
  const { uid, ready, unsettled, reserved, returning, delays, redrive, consumers, bytes, sealed } = queue;
  const delayed = delays?.waiting ?? 0;
  const departing = letters.departing === 0 ? 0 : letters.departingFrom(uid);
  // No spreading: long lists ask for every queue, and it takes ten times as long.
  const status: { -readonly [K in keyof QueueStatus]: QueueStatus[K] } = {
    uid,
    ready: ready + reserved + (queue.lastValues?.size ?? 0),
    unsettled: unsettled - reserved,
    returning,
    consumers,
    bytes,
  };
  if (delayed > 0) status.delayed = delayed;
  if (departing > 0) status.departing = departing;
  if (redrive !== null) status.redrive = statusOfRedrive(redrive, letters);
  if (queue.repeats !== null && queue.repeats.length > repeatsMaxOf(store) - commandsPerBatchMax)
    status.isShortOfIds = true;
  if (sealed) status.isSealed = true;
  if (queue.frontEnd + queue.usualFrontEnd > 0 || queue.isPolled) status.isList = true;
  if (queue.autoDelete && store.bounds.survivesOutages && Number.isFinite(store.disuse.deletionDue(queue)))
    status.awaitsDeletion = true;
  if (queue.hasFallback) status.hasFallback = true;
  if (queue.hasOnlyFallbacks) status.hasOnlyFallbacks = true;
  if (ready === 0 && consumers > 0 && (queue.nextWaiting()?.priority ?? -1) < 0) status.isWithoutCredit = true;
  if (queue.selecting?.consumers === queue.consumers) status.hasOnlySelecting = true;
  const active = queue.terms.singleActive ? (queue.single ?? queue.nextWaiting() ?? queue.attached[0]) : undefined;
  if (active !== undefined) status.active = { node: active.owner.node, consumer: active.number };
  return status;
}

function statusOfRedrive({ status, policy }: Redrive, letters: Letters): RedriveStatus {
  const departing = letters.keptBy(policy.id);
  return departing === 0 ? status : { ...status, departing };
}
