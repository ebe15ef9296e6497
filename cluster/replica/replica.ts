// One replica of one group on this node: its raft core, its machine, and the path between them.
//
//   offer → checked, in sequence → raft.propose → log → commit → machine.apply → sink
//
// State owned: the raft core, the machine, the applied index, and, while leading, the next sequence expected of each pipe. Snapshots are in
// `snapshots.ts`, hashes of earlier states in `state-hashes.ts`.
//
// A failed assertion, damage, or a state that differs from the leader's halts this group on this node and nothing else. A halted replica neither
// leads, votes nor answers, and can be rebuilt from its peers (`Host.rebuild`).
//
// Invariants: a batch is appended only if it is the next of its pipe; entries are applied in order, once; a halted replica sends nothing new.

import { createRaft, type IncomingMessage, type Raft, type Ready, type Restored, type SnapshotMeta } from '#raft-ts';
import { crc32 } from '../checksums/sums.ts';
import type { Traffic } from '../host/traffic.ts';
import { isDamage, unknownIndex } from '../log/index.ts';
import type { EntryData, GroupWrite, Log, LogEntry } from '../log/types.ts';
import {
  type BatchHeader,
  batchHeaderBytes,
  checkBatch,
  commandCountOf,
  hasSmallMessage,
  OriginKind,
  readBatchHeader,
} from '../machine/batch.ts';
import type { Machine, Restoring } from '../machine/machine.ts';
import type { ClusterLimits } from '../options.ts';
import type { BatchAnswer } from '../peers/wire.ts';
import { bytesWhileFullMax, messageBytesOf } from './needs-room.ts';
import { type CopyPermit, Snapshots } from './snapshots.ts';
import { StateHashes } from './state-hashes.ts';

/** Bytes read from the disk at a time, ahead of applying. */
const readAheadBytes = 512 * 1024;
/**
 * Cost of applying an entry, in bytes, on top of its own bytes. Each command adds `commandCost`: entries of small messages take their time by the
 * number of commands.
 */
const entryCost = 64;
const commandCost = 1024;
/** Cost of each message that the entry moves besides its own commands. */
const workCost = 256;

/** What all groups together may apply before the host pauses for sockets and timers. */
export interface Turn {
  /** Bytes of entries that the groups may still apply in this turn, counted with the costs above. */
  budget: number;
  /** The group that has used part of the budget and has more to apply; it comes last in the next turn. */
  usedUpBy: Replica | null;
}

export interface ReplicaHost {
  readonly node: number;
  readonly turn: Turn;
  readonly traffic: Pick<Traffic, 'applied'>;
  readonly log: Log;
  readonly limits: ClusterLimits;
  /**
   * Makes the clock of one log. The clock returns the stamp for an entry that follows one with the stamp `last`: milliseconds since 1970, never less
   * than `last`.
   */
  logClock(machine: Machine): (last: number) => number;
  random(bound: number): number;
  /** The machine version in force, by the metadata. */
  machineVersion(): number;
  /** The group has work for the end of this turn. */
  dirty(group: Replica): void;
  /** False if a node with a replica of this group has no disk room left for messages. */
  hasRoom(group: Replica): boolean;
  /** Called before a batch is appended: `ready` once all that it depends on is in this group's log. */
  prepare(group: Replica, header: BatchHeader): 'ready' | 'wait';
  answer(node: number, group: number, header: BatchHeader, answer: BatchAnswer, expected: number, leader: number): void;
  applied(group: Replica): void;
  /** The role, leader or term has changed. */
  roleChanged(group: Replica): void;
  /** This replica leads and has applied all that was ever confirmed. Called once per term, before waiting batches are taken. */
  leaderReady(group: Replica): void;
  /** Reads of this group have become safe, or have failed. */
  reads(group: Replica, reads: Ready<EntryData>['reads']): void;
  /** This replica has halted. It stays so until it is rebuilt. */
  halted(group: Replica, error: Error): void;
  /** Something failed that will be retried. */
  failed(group: Replica, error: Error): void;
  snapshotSaved(group: Replica): void;
  /** A snapshot with this state is about to replace a log that the machine keeps data in (`KeptLog`). Resolves once the log may go. */
  beforeInstall(group: Replica, coming: Restoring): Promise<void>;
  /** The machine's state was replaced by a snapshot: sessions reconcile with it. */
  installed(group: Replica): void;
  /** A rebuilt replica has again all that the earlier one may have acknowledged. */
  repaired(group: Replica): void;
}

/** A replica with an empty log that begins at this snapshot. */
export function emptyReplica(snapshot: SnapshotMeta): Restored {
  const { index, term } = snapshot;
  return { hardState: { term: 0, vote: 0, commit: 0 }, snapshot, compacted: { index, term }, entries: [] };
}

/**
 * Erases a closed replica from the log, except for its term and vote, which the core may have known but not written yet, and the index up to which it
 * may have acknowledged. The new replica begins with these. Resolves once that is durable. A replica that never had anything needs no erasing.
 */
export async function forgetReplica(
  log: Log,
  group: number,
  { term, vote }: { readonly term: number; readonly vote: number },
  acknowledgedTo: number,
  { configuration }: SnapshotMeta,
): Promise<void> {
  // The write is not awaited: the log keeps the order of its writes.
  log.append([{ group, truncateFrom: null, entries: [], hardState: { term, vote, commit: 0 } }], ignore);
  if (acknowledgedTo > 0) await log.resetGroup(group, acknowledgedTo, configuration);
}

interface Waiting {
  readonly payload: Buffer;
  readonly checksum: number;
  readonly header: BatchHeader;
  readonly from: number;
}

export class Replica {
  readonly id: number;
  readonly raft: Raft<EntryData>;
  readonly machine: Machine;
  readonly #host: ReplicaHost;
  readonly #clock: (last: number) => number;
  readonly #snapshots: Snapshots;
  readonly #hashes = new StateHashes();
  /** Index of the last entry applied to the machine. */
  #applied: number;
  /** Sessions have seen the state up to this index, so they must not read an older one. Infinity: the index is not known yet. */
  #readableFrom: number;
  #writtenBytes = 0;
  #halted: Error | null = null;
  /** The core failed, or this replica was replaced: the core is not called any more. */
  #closed = false;
  /** While leading: the next sequence expected of each node's newest incarnation, in the term `#expectedTerm`. */
  readonly #expected = new Map<number, { readonly incarnation: number; next: number; bytesWhileFull: number }>();
  #expectedTerm = 0;
  /** While leading: batches that wait for entries or metadata that they depend on, in order. `retryWaiting` is called when these may have arrived. */
  #waiting: Waiting[] = [];
  /** The last term in which `leaderReady` was called. */
  #readyTerm = 0;
  #lastStamp = 0;
  #reading: Promise<void> | null = null;
  /** This replica lost entries that it may have acknowledged, up to this index, and does not vote until it has them again. 0: it lost none. */
  #repairTo: number;
  /** While leading: the last entry that each node waits for. */
  readonly #awaited = new Map<number, number>();
  /** While leading: the last commit index that was sent to each node. */
  readonly #sentCommits = new Map<number, number>();
  #role = '';
  #leader = -1;
  #term = -1;

  /** `readableFrom`: sessions have seen the state up to this index, so they must not read an older one. */
  constructor(id: number, machine: Machine, restored: Restored, host: ReplicaHost, readableFrom = 0) {
    const { limits } = host;
    this.id = id;
    this.machine = machine;
    this.#host = host;
    this.#clock = host.logClock(machine);
    this.#applied = restored.snapshot.index;
    this.#readableFrom = readableFrom;
    this.raft = createRaft<EntryData>(
      {
        id: host.node,
        group: id,
        groupIncarnation: 1,
        electionTicks: limits.electionTicks,
        heartbeatTicks: limits.heartbeatTicks,
        appendBytesMax: limits.appendBytesMax,
        inflightBytesMax: limits.inflightBytesMax,
        inflightMessagesMax: limits.inflightMessagesMax,
        uncommittedBytesMax: limits.uncommittedBytesMax,
        snapshotChunkBytes: limits.snapshotChunkBytes,
        random: host.random,
      },
      restored,
    );
    this.#repairTo = restored.repairTo ?? 0;
    this.#snapshots = this.#createSnapshots(restored.snapshot.index);
  }

  get appliedIndex(): number {
    return this.#applied;
  }
  get halted(): Error | null {
    return this.#halted;
  }
  /** True if damaged or missing bytes halted this replica, not a bug: then it is rebuilt automatically. */
  get isDamaged(): boolean {
    return isDamage(this.#halted);
  }
  /** True while this replica lacks entries that it may have acknowledged. */
  get isRepairing(): boolean {
    return this.#repairTo > 0;
  }
  get snapshotIndex(): number {
    return this.#snapshots.index;
  }
  get leads(): boolean {
    return !this.#closed && this.#halted === null && this.raft.role === 'leader' && this.raft.leaderReady;
  }
  /** True if sessions may read the machine's state: the replica works, and is not behind what they have seen. */
  get isReadable(): boolean {
    return this.#halted === null && !this.#closed && this.#applied >= this.#readableFrom;
  }
  get installations(): number {
    return this.#snapshots.installations;
  }
  /** True if the replica has a leader and has applied all entries that it knows to be committed. */
  get hasCaughtUp(): boolean {
    return this.raft.leader !== 0 && this.#applied >= this.raft.leaderCommit && !this.#snapshots.isInstalling;
  }
  /** True for a replica that is new on this node. It may lack any entry, so sessions do not read it before `vouch`. */
  get isLearning(): boolean {
    return this.#readableFrom === Number.POSITIVE_INFINITY;
  }
  /** Bytes of entries written by this replica. */
  get writtenBytes(): number {
    return this.#writtenBytes;
  }
  /** Sessions here may have seen the state up to this index. */
  get seenTo(): number {
    return Math.max(this.#applied, this.#readableFrom);
  }
  /** This replica has acknowledged nothing beyond this index. */
  get acknowledgedTo(): number {
    return Math.max(this.raft.lastIndex, this.#repairTo);
  }

  /** The stamp for an entry made now. */
  stamp(): number {
    return this.#clock(this.#lastStamp);
  }

  /** The replica now counts as a member of its group: sessions may read it once it has applied the entries that it has. */
  vouch(): void {
    if (!this.isLearning) return;
    this.#readableFrom = this.acknowledgedTo;
    if (this.isReadable) this.#host.installed(this);
  }

  // ---- batches ----

  /** Takes a batch of a pipe for the log. Answers only if the batch is not appended. */
  offer(payload: Buffer, checksum: number, from: number): void {
    if (payload.length < batchHeaderBytes) return;
    if (from !== this.#host.node && crc32(payload) !== checksum) return; // treated as lost: the origin resends it
    const header = readBatchHeader(payload);
    // A leader's own commands never come this way, so such a batch counts as malformed.
    if (checkBatch(payload) !== null || header.kind !== OriginKind.node) {
      this.#refuse(header, from, 'refused');
      return;
    }
    if (this.#waiting.length === 0 && this.#tryAppend(payload, checksum, header, from)) return;
    if (this.#waiting.length < this.#host.limits.parkedBatchesMax)
      this.#waiting.push({ payload, checksum, header, from });
    else this.#refuse(header, from, 'full');
  }

  /** True if a node must be told of a commit at once, because it has publishers or consumers that wait for it. */
  isAwaited(node: number): boolean {
    if ((this.#awaited.get(node) ?? 0) > (this.#sentCommits.get(node) ?? 0)) return true;
    return this.machine.concerns(node);
  }

  /** The commit index has been sent to that node. */
  commitSent(node: number, commit: number): void {
    this.#sentCommits.set(node, commit);
  }

  /** Retries the waiting batches: what they depend on may have arrived. */
  retryWaiting(): void {
    const waiting = this.#waiting;
    if (waiting.length === 0) return;
    this.#waiting = [];
    let done = 0;
    while (done < waiting.length) {
      const { payload, checksum, header, from } = waiting[done]!;
      if (!this.#tryAppend(payload, checksum, header, from)) break;
      done++;
    }
    this.#waiting = waiting.slice(done);
  }

  /** Appends a batch of a pipe, or one made by the leader itself (`leader-batches.ts`). */
  propose(payload: Buffer, checksum: number): boolean {
    this.#lastStamp = this.stamp();
    const data: EntryData = {
      stamp: this.#lastStamp,
      // The metadata here may lag behind the version that earlier leaders wrote with.
      machineVersion: Math.max(this.#host.machineVersion(), this.machine.version),
      stateHash: this.#hashes.carriedBy(this.raft.lastIndex + 1),
      payload,
      checksum,
    };
    const result = this.raft.propose(data, payload.length);
    if (result.ok) this.#host.dirty(this);
    return result.ok;
  }

  /** False if the batch must wait, for the leader's first entry to be applied or for this node's metadata. */
  #tryAppend(payload: Buffer, checksum: number, header: BatchHeader, from: number): boolean {
    if (this.#halted !== null || this.raft.role !== 'leader') return this.#refuse(header, from, 'notLeader');
    if (!this.raft.leaderReady) return false;
    const pipe = { node: header.id, incarnation: header.incarnation };
    if (this.machine.isFenced(pipe)) return this.#refuse(header, from, 'fenced');
    if (this.#expectedTerm !== this.raft.term) {
      this.#expectedTerm = this.raft.term;
      this.#expected.clear();
    }
    let expected = this.#expected.get(header.id);
    // A node has one incarnation at a time: since a newer one has sent batches, this one has ended.
    if (expected !== undefined && header.incarnation < expected.incarnation)
      return this.#refuse(header, from, 'fenced');
    if (expected === undefined || expected.incarnation !== header.incarnation)
      expected = {
        incarnation: header.incarnation,
        next: this.machine.lastSequence(pipe) + 1,
        bytesWhileFull: 0,
      };
    if (header.sequence < expected.next) return true; // seen before
    if (header.sequence > expected.next) return this.#refuse(header, from, 'expected', expected.next);
    const bytesWhileFull = this.#host.hasRoom(this) ? 0 : expected.bytesWhileFull + messageBytesOf(payload);
    if (bytesWhileFull > bytesWhileFullMax(this.#host.limits.pipe)) return this.#refuse(header, from, 'full');
    if (this.#host.prepare(this, header) === 'wait') return false;
    if (!this.propose(payload, checksum))
      return this.#refuse(header, from, this.raft.role === 'leader' ? 'full' : 'notLeader');
    this.#awaited.set(header.id, this.raft.lastIndex);
    expected.next++;
    expected.bytesWhileFull = bytesWhileFull;
    this.#expected.set(header.id, expected);
    return true;
  }

  /** Always returns true: nothing is left to do here, the answer tells the origin how to continue. */
  #refuse(header: BatchHeader, from: number, answer: BatchAnswer, sequence = header.sequence): true {
    // A halted replica hears no messages, so the leader that it knows may be outdated.
    const leader = this.#halted === null ? this.raft.leader : 0;
    this.#host.answer(from, this.id, header, answer, sequence, leader);
    return true;
  }

  // ---- the core ----

  /** One tick of the host's timer. */
  tick(): void {
    if (this.#closed || this.#halted !== null) return;
    this.#guardCore(() => this.raft.tick());
    this.#host.dirty(this);
  }

  /** A message of another replica. The caller has marked this group dirty, so its answer leaves in this turn. */
  step(message: IncomingMessage<EntryData>): void {
    if (this.#closed || this.#halted !== null) return;
    this.#guardCore(() => this.raft.step(message));
  }

  hasReady(): boolean {
    return !this.#closed && this.raft.hasReady();
  }

  /** Takes the core's output and returns the write to gather. The host sends the messages after it has handed the write to the log. */
  takeReady(): { ready: Ready<EntryData>; write: GroupWrite | null } {
    const ready = this.#guardCore(() => this.raft.ready()) ?? nothingReady;
    const { write } = ready;
    const { role, leader, term } = this.raft;
    if (role !== this.#role || leader !== this.#leader || term !== this.#term) {
      this.#role = role;
      this.#leader = leader;
      this.#term = term;
      if (role !== 'leader') this.#waiting = [];
      this.#host.roleChanged(this);
    }
    if (write === null) return { ready, write: null };
    for (const entry of write.entries) {
      this.#snapshots.written(entry.bytes);
      this.#writtenBytes += entry.bytes;
      if (entry.kind === 'data' && entry.data.stamp > this.#lastStamp) this.#lastStamp = entry.data.stamp;
    }
    return {
      ready,
      write: {
        group: this.id,
        truncateFrom: write.truncateFrom,
        entries: write.entries,
        hardState: write.hardState,
      },
    };
  }

  /** Does the rest of a `Ready` after its write and messages: snapshots, reads, and applying. */
  finishReady(ready: Ready<EntryData>): void {
    if (this.#closed) return;
    for (const request of ready.snapshotReads) this.#snapshots.read(request);
    for (const chunk of ready.snapshotWrites) this.#snapshots.write(chunk);
    if (ready.reads.length > 0) this.#host.reads(this, ready.reads);
    this.apply();
    if (this.#repairTo > 0) this.#checkRepaired();
  }

  persisted(sequence: number): void {
    if (this.#closed) return;
    this.#guardCore(() => this.raft.persisted(sequence));
    // A halted candidate may still have won its election.
    if (this.#halted !== null && this.raft.role === 'leader') this.raft.stepDown();
    this.#host.dirty(this);
  }

  /** A core that failed is never called again: its state may be half changed. */
  #guardCore<T>(act: () => T): T | undefined {
    try {
      return act();
    } catch (error) {
      this.#closed = true;
      this.halt(asError(error));
      return undefined;
    }
  }

  #checkRepaired(): void {
    if (this.raft.status().repairing) return;
    this.#repairTo = 0;
    this.#host.repaired(this);
    // Only a repaired replica knows up to which index sessions may have seen the state.
    if (this.#readableFrom !== unknownIndex) return;
    this.#readableFrom = this.raft.commit;
    if (this.isReadable) this.#host.installed(this);
  }

  // ---- applying ----

  /** Applies committed entries within the turn's budget, and marks the group dirty while there are more. */
  apply(): void {
    if (this.#halted !== null || this.#closed || this.#reading !== null || this.#snapshots.isInstalling) return;
    const { log, turn, traffic } = this.#host;
    const commit = this.raft.commit;
    const before = this.#applied;
    while (this.#applied < commit && this.machine.keptLog?.isFull() !== true) {
      if (turn.budget <= 0) {
        if (this.#applied > before) turn.usedUpBy = this;
        this.#host.dirty(this);
        break;
      }
      const entry = log.cached(this.id, this.#applied + 1);
      if (entry === undefined) {
        this.#readAhead(commit);
        break;
      }
      turn.budget -= costOf(entry);
      if (!this.#applyEntry(entry)) return;
      turn.budget -= workCost * this.machine.work;
      traffic.applied(entry.bytes, entry.kind === 'data' && hasSmallMessage(entry.data.payload));
    }
    if (this.#applied > before) this.#afterApplying(before);
    this.#snapshots.takeIfDue();
  }

  #applyEntry(entry: LogEntry): boolean {
    const { machine } = this;
    try {
      if (entry.kind === 'data') {
        const { stamp, payload, machineVersion: version, stateHash } = entry.data;
        const contradiction = this.#hashes.contradiction(entry.index, stateHash);
        if (contradiction !== null) throw new Error(contradiction);
        machine.apply({ index: entry.index, term: entry.term, stamp, machineVersion: version, payload });
        // Entries that precede this process count too: if this replica leads later, its stamps continue from here.
        if (stamp > this.#lastStamp) this.#lastStamp = stamp;
      }
      this.#applied = entry.index;
      this.#hashes.applied(entry.index, machine);
      this.#snapshots.applied(entry.index);
      return true;
    } catch (error) {
      this.halt(asError(error));
      return false;
    }
  }

  /** This group's state here has a bug or damage: halts this replica. The node and its other groups continue. */
  halt(error: Error): void {
    if (this.#halted !== null) return;
    this.#halted = error;
    if (!this.#closed) this.#guardCore(() => this.raft.stepDown());
    this.#host.dirty(this);
    // The origins of waiting batches resend them to the next leader.
    for (const { header, from } of this.#waiting) this.#refuse(header, from, 'notLeader');
    this.#waiting = [];
    this.#host.halted(this, error);
  }

  /** The next entry is not in memory: reads some from the disk. */
  #readAhead(commit: number): void {
    const { log, limits } = this.#host;
    const first = this.#applied + 1;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#reading = promise;
    log.read(this.id, first, commit, Math.min(limits.applyBytesPerTurn, readAheadBytes), (error, entries) => {
      this.#reading = null;
      resolve();
      if (this.#closed || this.#halted !== null) return;
      // A snapshot has overtaken the read. The log drops the entries before the machine gets the new state. If the installation fails, `apply` reads them again.
      if (this.#applied >= first || this.#snapshots.isInstalling) return this.#host.dirty(this);
      if (error !== null) return this.halt(error);
      const before = this.#applied;
      for (const entry of entries) {
        if (this.machine.keptLog?.isFull() === true) break;
        if (!this.#applyEntry(entry)) return;
      }
      if (this.#applied === before) return;
      this.#afterApplying(before);
    });
  }

  /** The machine has applied entries since index `before`. */
  #afterApplying(before: number): void {
    this.raft.applied(this.#applied);
    if (this.leads && this.#readyTerm !== this.raft.term) {
      this.#readyTerm = this.raft.term;
      this.#host.leaderReady(this);
      this.retryWaiting();
    }
    if (before < this.#readableFrom && this.isReadable) this.#host.installed(this);
    this.#host.applied(this);
    this.#host.dirty(this);
  }

  // ---- snapshots ----

  /** What the machine wanted to be copied (`KeptLog`) is durable. */
  copied(): void {
    this.#snapshots.take();
    this.#host.dirty(this);
  }

  /** The machine may take entries again (`KeptLog.isFull`). */
  resume(): void {
    this.#host.dirty(this);
  }

  takeSnapshot(): void {
    this.#snapshots.take();
  }

  permitCopy(): Promise<CopyPermit> {
    return this.#snapshots.permitCopy();
  }

  /** As `Raft.limitCommit`. */
  limitCommit(index: number): void {
    if (this.#closed) return;
    this.#guardCore(() => this.raft.limitCommit(index));
    this.#host.dirty(this);
  }

  compact(): void {
    // Leaves a damaged group as it is: its compaction point in the log may differ from the core's, and its remaining bytes are kept.
    if (!this.#closed && !this.isDamaged) this.#snapshots.compact();
  }

  #createSnapshots(index: number): Snapshots {
    const { log, limits } = this.#host;
    const host = this.#host;
    return new Snapshots(
      {
        group: this.id,
        raft: this.raft,
        machine: this.machine,
        log,
        limits,
        appliedIndex: () => this.#applied,
        isHalted: () => this.#halted !== null,
        halt: (error) => this.halt(error),
        dirty: () => host.dirty(this),
        saved: () => host.snapshotSaved(this),
        failed: (error) => (isDamage(error) ? this.halt(error) : host.failed(this, error)),
        beforeInstall: (coming) => host.beforeInstall(this, coming),
        restored: (to) => {
          this.#applied = to;
          this.#hashes.clear();
          if (this.isReadable) host.installed(this);
        },
        installed: () => {
          host.applied(this);
          host.dirty(this);
        },
      },
      index,
    );
  }

  /** Closes this replica, which will be replaced. Resolves once it no longer touches the log. */
  async close(): Promise<void> {
    this.#closed = true;
    for (const { header, from } of this.#waiting) this.#refuse(header, from, 'notLeader');
    this.#waiting = [];
    await Promise.all([this.#reading, this.#snapshots.close()]);
  }
}

function costOf(entry: LogEntry): number {
  const commands = entry.kind === 'data' ? commandCountOf(entry.data.payload) : 0;
  return entry.bytes + entryCost + commandCost * commands;
}

const asError = (error: unknown): Error => (error instanceof Error ? error : new Error(String(error)));
function ignore(): void {}

const nothingReady: Ready<EntryData> = {
  write: null,
  messages: [],
  commit: 0,
  reads: [],
  snapshotReads: [],
  snapshotWrites: [],
};
