// The state machine of a group of streams. PURE and deterministic: the same entries give the same state on every replica.
//
//   entry -> checkBatch
//     of a node:    -> PipeTable.admit -> its publishes, parts, places, steps of transactions and operations of Redis's clients, in order -> results, batchApplied
//     of the leader -> changes of the metadata, a range to close; none at all: a tick
//   -> the open range is closed if it is full -> retention
//
// Records stay in the log until their range is closed and this replica has copied it into a segment (`../../streams/`). So the log must keep whole entries, and
// the state is saved only when no closed range waits to be copied (`keptLog`): after a restart, the entries behind the saved state close the later ranges again.
//
// State owned: pipes, streams, the open range, closed ranges, those that take their place in compacted streams, bodies in parts, which rows of other groups' outboxes were taken, the applied version of the
// metadata. Not part of it: closed ranges to be copied, and from where on the log must keep entries.

import { type Balance, openingBalance, Removal } from '../balance.ts';
import { type BatchHeader, checkBatch, commandCountOf, commandOffset, OriginKind, readBatchHeader } from '../batch.ts';
import { ByteReader, ByteWriter, dataViewOf, foldHash, type Steps } from '../bytes.ts';
import {
  CommandKind,
  commandBytes,
  hasParts,
  PartFlag,
  PublishFlag,
  publishLayout,
  publishOffset,
  type RestoredHead,
  ResultCode,
  readCloseRange,
  readCommit,
  readGroupStream,
  readJson,
  readPart,
  readPlace,
  readRestored,
  readTransfer,
  readTrim,
  TransferFlag,
} from '../commands.ts';
import { noExtras, readExtras } from '../extras.ts';
import { isEndedVolatileGroup } from '../groups.ts';
import type {
  AppliedEntry,
  KeptLog,
  Machine,
  PipeId,
  PipeSink,
  QueueStatus,
  References,
  Restoring,
  SnapshotPieces,
} from '../machine.ts';
import type { Inbox, Refusal } from '../messages/outbox.ts';
import type { PartPlace } from '../messages/parts.ts';
import type { ShardChange } from '../metadata-types.ts';
import { heldSeriesOf, heldTerm } from '../queue/terms.ts';
import { restoreAtOnce, restoreInSteps } from '../restoring.ts';
import { eachChange } from '../shard/changes.ts';
import type { ShardTotals } from '../shard/shard.ts';
import { isInForce } from '../versions.ts';
import { Watchers } from '../watchers.ts';
import { assert } from './assert.ts';
import { type Placed, placeBatch } from './batches.ts';
import { type StreamBounds, streamBounds } from './bounds.ts';
import { applyCompaction, forgetCompacted, type Offer, parseCompaction } from './compaction.ts';
import { ConsumerGroups, parseGroupCommand } from './consumer-groups.ts';
import { parseEntryOperation } from './entries/command.ts';
import { parseStreamLock, type StreamLocks } from './entries/locks.ts';
import { limitsOf } from './limits.ts';
import { applyPlace } from './named-readers.ts';
import type { ClosedRecords, LogRange, PlacedHead } from './open-range.ts';
import type { BodyStart } from './parts.ts';
import type { ClosedRange, RangePart, Ranges } from './ranges.ts';
import { batchHeadBytes, batchKeyBytes, readClaim } from './record-batch.ts';
import { applyRestoreStep, parseRestoreStep, placeRestored } from './restoration.ts';
import { restoreTables, snapshotOf } from './snapshot.ts';
import { State } from './state.ts';
import { type OpenPart, Stream } from './stream.ts';
import { parseTransactionCommand } from './transactions/command.ts';
import type { Marker } from './transactions/marker.ts';
import type { Transactions } from './transactions/transactions.ts';

const snapshotMagic = 0x54535257;
const snapshotVersion = 1;
/** Bytes restored per step: a fraction of a millisecond. */
const restoreStepBytes = 16 * 1024;
/** With this many closed ranges to copy, nothing more is applied until all are copied: they take memory, and the state cannot be saved. */
const waitingMax = 2;
/** About what a log entry with one short request takes. */
const entryBytes = 256;

/** Where the records from an offset on are: in the log, or in the segment of a range. */
export type RecordPlace =
  | { readonly kind: 'log'; readonly range: LogRange; readonly part: OpenPart }
  | { readonly kind: 'segment'; readonly range: number; readonly part: RangePart };

/** A state that is being restored. Ask it only after its last step. */
export interface StreamsRestoring extends Restoring {
  /** The parts that the segment of a range must have by this state, by uid. None if the state lacks the range. */
  neededParts(range: number): Map<number, RangePart>;
}

export class StreamMachine implements Machine {
  readonly group: number;
  readonly #bounds: StreamBounds;
  /** The latest machine version that this code knows. */
  readonly #knownVersion: number;
  #appliedIndex = 0;
  #version = 1;
  #metadataVersion = 0;
  #now = 0;
  /** Of the entry that is being applied. */
  #term = 0;
  #hash = 0;
  #work = 0;
  #malformed = 0;
  #state: State;
  readonly #watchers = new Watchers();
  /** Closed ranges that are not copied yet, oldest first. */
  readonly #closed: ClosedRecords[] = [];
  #isFull = false;
  /** Bytes of the operations on entries and transactions since the first record of the open range, as far as this process has applied them. */
  #operationBytes = 0;
  /** While a closed range waits, nothing is applied beyond this `fill`. The replica sets it as its copying goes on. */
  fillMax = Number.POSITIVE_INFINITY;
  /** The log must keep entries from here on: for the state that was saved last, and for the one that is being saved. */
  #keptFrom = 0;
  #savingFrom = 0;
  /** Called with the number of a range while the entry that closes it is applied. For the simulator's invariants. */
  onClosed: (range: number) => void = () => {};

  constructor(group: number, knownVersion: number, bounds: StreamBounds = streamBounds) {
    this.group = group;
    this.#knownVersion = knownVersion;
    this.#bounds = bounds;
    this.#state = new State(bounds);
  }

  get appliedIndex(): number {
    return this.#appliedIndex;
  }
  get version(): number {
    return this.#version;
  }
  get metadataVersion(): number {
    return this.#metadataVersion;
  }
  get work(): number {
    return this.#work;
  }

  /** Input without effect: malformed batches and commands, and batches whose predecessor was missing. */
  get refusals(): { readonly malformed: number; readonly gaps: number } {
    return { malformed: this.#malformed, gaps: this.#state.pipes.gaps };
  }

  watch(pipe: PipeId, sink: PipeSink | null): void {
    this.#watchers.set(pipe, sink);
  }

  apply(entry: AppliedEntry): void {
    const { index, payload, stamp, machineVersion } = entry;
    if (index <= this.#appliedIndex) throw new Error(`entry ${index} was applied before`);
    if (machineVersion > this.#knownVersion)
      throw new Error(
        `an entry needs a newer release of Warren (state-machine version ${machineVersion}; this node supports up to ${this.#knownVersion}): upgrade this node first`,
      );
    if (!this.#hasBalances && isInForce('balances', machineVersion)) this.#state.beginBalances();
    this.#version = Math.max(this.#version, machineVersion);
    this.#appliedIndex = index;
    this.#term = entry.term;
    this.#now = Math.max(this.#now, stamp);
    const { range, retention, streams, ranges, entries } = this.#state;
    entries.begin();
    if (range.isFull(this.#bounds, this.#now)) this.#closeRange();
    if (checkBatch(payload) === null) this.#applyBatch(index, payload);
    else this.#malformed++;
    range.endEntry(payload);
    if (range.isFull(this.#bounds, this.#now)) this.#closeRange();
    this.#work = retention.work(streams.values(), ranges, this.#now, this.#bounds);
    this.#fold(index);
    this.#fold(this.#work);
  }

  resume(pipe: PipeId, _nextLease: (consumer: number) => number): void {
    const sink = this.#watchers.sinkOf(pipe.node, pipe.incarnation);
    if (sink === null) return;
    this.#tellFenced();
    for (const { sequence, ordinal, code, value, extra, text } of this.#state.pipes.results(pipe))
      sink.result(sequence, ordinal, code, value, extra, text);
  }

  lastSequence(pipe: PipeId): number {
    return this.#state.pipes.lastSequence(pipe);
  }
  isFenced(pipe: PipeId): boolean {
    return this.#state.pipes.isFenced(pipe);
  }

  // ---- streams, as readers see them ----

  stream(uid: number): Stream | undefined {
    return this.#state.streams.get(uid);
  }
  streams(): Iterable<Stream> {
    return this.#state.streams.values();
  }
  get ranges(): Ranges {
    return this.#state.ranges;
  }
  get transactions(): Pick<Transactions, 'open' | 'ending' | 'streams'> {
    return this.#state.transactions;
  }

  get inbox(): Pick<Inbox, 'taken'> {
    return this.#state.inbox;
  }

  /** Commits a Kafka transaction in a stream that has not got its marker yet. Only for a copy of a replica's machine. */
  anticipate(uid: number, marker: Marker): void {
    const stream = this.#state.streams.get(uid);
    if (stream !== undefined) this.#state.transactions.mark(stream, marker, this.#now);
  }

  /** The transactions of Redis clients that hold locks. The leader must finish them if their node does not. */
  get prepared(): Pick<StreamLocks, 'size' | 'all' | 'isLocked'> {
    return this.#state.locks;
  }

  /** Where the record with this offset is, or the first one after it. Undefined: the stream has none from there on. */
  findOffset(stream: Stream, offset: number): RecordPlace | undefined {
    if (offset >= stream.next) return undefined;
    const { open } = stream;
    const closed = open !== null && offset >= open.first ? undefined : this.#state.ranges.findOffset(stream, offset);
    // Compaction may have removed all records between the closed ranges and the open one.
    if (closed !== undefined || open === null) return this.#placeOf(stream, closed);
    return { kind: 'log', range: this.#openRange, part: open };
  }

  /** Where the first record not older than `time` is. */
  findTime(stream: Stream, time: number): RecordPlace | undefined {
    const found = this.#placeOf(stream, this.#state.ranges.findTime(stream, time));
    const { open } = stream;
    if (found !== undefined || open === null || open.lastTime < time) return found;
    return { kind: 'log', range: this.#openRange, part: open };
  }

  #placeOf({ uid }: Stream, found: { readonly range: number; readonly part: RangePart } | undefined) {
    if (found === undefined) return undefined;
    const range = this.#closed.find(({ number }) => number === found.range);
    const part = range?.parts.get(uid);
    return range === undefined || part === undefined || part.isRestored
      ? { kind: 'segment' as const, ...found }
      : { kind: 'log' as const, range, part };
  }

  get #openRange(): LogRange {
    const { range, parts, ranges } = this.#state;
    const { from, firstEntry, firstTime } = range;
    return { number: ranges.last + 1, from, firstEntry, firstTime, joined: parts.joined };
  }

  /** The earlier parts of a large record that is in the log. */
  partsOf(index: number, ordinal: number): readonly PartPlace[] {
    const tables = [this.#state.parts.joined, ...this.#closed.map(({ joined }) => joined)];
    for (const joined of tables) {
      const start = joined.get(index)?.get(ordinal);
      if (start !== undefined) return start.places;
    }
    return [];
  }

  /** Streams that were awaited (`Stream.isAwaited`) and have new records since the last call, or were deleted. */
  takeAwaited(): readonly Stream[] {
    const { range } = this.#state;
    const { awaited } = range;
    if (awaited.length > 0) range.awaited = [];
    return awaited;
  }

  /** A stream as a queue, whose messages are always ready. */
  queueStatus(uid: number): QueueStatus | undefined {
    const stream = this.#state.streams.get(uid);
    return stream === undefined ? undefined : asQueue(stream);
  }
  *queues(): Generator<QueueStatus> {
    for (const stream of this.#state.streams.values()) yield asQueue(stream);
  }
  headOf(_uid: number): number {
    return 0;
  }
  totals(): ShardTotals {
    let [queues, ready, bytes] = [0, 0, 0];
    for (const stream of this.#state.streams.values()) {
      queues++;
      ready += stream.next - stream.first;
      bytes += stream.bytes;
    }
    return { queues, ready, bytes, unsettled: 0, returning: 0, delayed: 0, departing: 0, lastValues: 0, consumers: 0 };
  }

  get #hasBalances(): boolean {
    return isInForce('balances', this.#version);
  }
  balanceOf(uid: number): Balance | null {
    const stream = this.#state.streams.get(uid);
    if (stream === undefined) return null;
    return this.#hasBalances ? stream.ledger.balance(stream) : openingBalance(stream.next - stream.first);
  }
  balance(): Balance {
    return this.#hasBalances ? this.#state.balance() : openingBalance(this.totals().ready);
  }

  /** The parts of a closed range that its segment must have, by uid. */
  neededParts(range: ClosedRange): Map<number, RangePart> {
    return this.#state.neededParts(range);
  }

  /** Number of the open range, when its first record came, and the bytes of its records; null: it has none. */
  get openSince(): { readonly number: number; readonly time: number; readonly bytes: number } | null {
    const { range, ranges } = this.#state;
    return range.from === 0 ? null : { number: ranges.last + 1, time: range.firstTime, bytes: range.bytes };
  }

  /** About how many bytes the log keeps with the open range, beside its records. */
  get requestBytes(): number {
    const { from } = this.#state.range;
    return from === 0 ? 0 : entryBytes * (this.#appliedIndex - from) + this.#operationBytes;
  }

  /** The range that replicas copy, to take the place of others; null: none. */
  get offer(): Offer | null {
    return this.#state.rewriting.offer;
  }
  /** The entry that offered a range last, which may count by now; 0: none. A replica that has applied less does not know that it needs the range. */
  get offeredAt(): number {
    return this.#state.rewriting.offeredAt;
  }
  /** The term and the number of the range that its leader may write. */
  get reserved(): { readonly term: number; readonly number: number } {
    const { term, reserved } = this.#state.rewriting;
    return { term, number: reserved };
  }

  /** The lowest limit by age of all streams; infinite: there is none. */
  get shortestAge(): number {
    let shortest = Number.POSITIVE_INFINITY;
    for (const { limits } of this.#state.streams.values()) shortest = Math.min(shortest, limits.age);
    return shortest;
  }

  // ---- what this replica must copy ----

  /** Closed ranges whose records are only in the log, oldest first. */
  get closed(): readonly ClosedRecords[] {
    return this.#closed;
  }

  /** True if the range is one of `closed`. */
  isWaiting(range: number): boolean {
    return this.#closed.some(({ number }) => number === range);
  }

  /** How near the open range is to closing by its size, from 0 to 1. */
  get fill(): number {
    return this.#state.range.fill(this.#bounds);
  }

  /** The range's records are durable elsewhere. */
  copied(number: number): void {
    const at = this.#closed.findIndex((range) => range.number === number);
    if (at >= 0) this.#closed.splice(at, 1);
    if (this.#closed.length === 0) this.#isFull = false;
  }

  readonly keptLog: KeptLog = {
    from: () => this.#keptFrom,
    isFull: () => this.#isFull || (this.#closed.length > 0 && this.fill >= this.fillMax),
    canSave: () => this.#closed.length === 0,
    saved: () => {
      this.#keptFrom = this.#savingFrom;
    },
  };

  /** The first entry that the present state refers to. */
  get #neededFrom(): number {
    const { range, parts } = this.#state;
    const open = range.from === 0 ? this.#appliedIndex + 1 : range.from;
    return Math.min(open, parts.waitingFrom, this.#closed[0]?.from ?? open);
  }

  hasLiveEntries(_first: number, last: number): boolean {
    return last >= this.#keptFrom;
  }
  *liveEntries(first: number, last: number): Generator<number> {
    for (let index = Math.max(first, this.#keptFrom); index <= last; index++) yield index;
  }
  /** Entries that are needed are kept whole. */
  countLive(_first: number, last: number): number {
    return last >= this.#keptFrom ? Number.POSITIVE_INFINITY : 0;
  }
  references(): References {
    return noReferences;
  }

  /** Readers on every node wait for records. */
  concerns(_node: number): boolean {
    return true;
  }
  get due(): number {
    return this.#state.retention.due;
  }
  stateHash(): number {
    return this.#hash;
  }

  // ---- snapshots ----

  snapshot(): SnapshotPieces {
    this.#savingFrom = this.#neededFrom;
    assert(this.#savingFrom >= this.#keptFrom, 'the log may have forgotten entries that the state refers to');
    const { pipes, inbox, parts, retention, rewriting, streams, range, ranges } = this.#state;
    const writer = new ByteWriter();
    for (const value of [snapshotMagic, snapshotVersion, this.#version, this.group, this.#hash]) writer.u32(value);
    for (const value of [this.#appliedIndex, this.#metadataVersion, this.#now, this.#malformed]) writer.u64(value);
    const table = pipes.serialise();
    writer.u32(table.length);
    writer.bytes(table);
    inbox.serialise(writer, true);
    parts.serialise(writer);
    retention.serialise(writer);
    rewriting.serialise(writer, this.#hasBalances);
    if (this.#hasBalances) this.#state.serialiseDeleted(writer);
    if (isInForce('twoPhaseCommits', this.#version)) this.#state.locks.serialise(writer);
    return snapshotOf(writer, streams, range, ranges, this.#version);
  }

  restoring(): StreamsRestoring {
    const reader = new ByteReader(null, restoreStepBytes);
    const state = new State(this.#bounds);
    const neededParts = (range: number) => state.neededParts(state.ranges.get(range));
    return { ...restoreInSteps(reader, this.#restore(reader, state)), neededParts };
  }
  restore(bytes: Buffer): void {
    restoreAtOnce(this, bytes);
  }

  *#restore(reader: ByteReader, state: State): Steps<() => void> {
    if (reader.u32() !== snapshotMagic) throw new Error('the snapshot of this Raft group has an invalid header');
    const format = reader.u32();
    if (format !== snapshotVersion)
      throw new Error(`the snapshot of this Raft group has format version ${format}, which this node cannot read`);
    const [version, group, hash] = [reader.u32(), reader.u32(), reader.u32()];
    if (version > this.#knownVersion)
      throw new Error(
        `the snapshot needs a newer release of Warren (state-machine version ${version}; this node supports up to ${this.#knownVersion}): upgrade this node first`,
      );
    if (group !== this.group) throw new Error(`the snapshot belongs to Raft group ${group}, not to ${this.group}`);
    const [appliedIndex, metadataVersion, now, malformed] = [reader.u64(), reader.u64(), reader.u64(), reader.u64()];
    const pipesBytes = reader.u32();
    yield* reader.until(pipesBytes);
    state.pipes.restore(reader.take(pipesBytes));
    yield* state.inbox.restore(reader, true);
    state.parts.restore(reader);
    state.retention.restore(reader);
    state.rewriting.restore(reader, isInForce('balances', version));
    if (isInForce('balances', version)) state.restoreDeleted(reader);
    if (isInForce('twoPhaseCommits', version)) yield* state.locks.restore(reader);
    yield* restoreTables(reader, state, version);
    state.producerPlaces.restored(state.streams.values());
    for (const stream of state.streams.values()) state.entries.count(stream, 1);
    yield* reader.end();
    return () => {
      this.#state = state;
      [this.#version, this.#hash, this.#appliedIndex] = [version, hash, appliedIndex];
      [this.#metadataVersion, this.#now, this.#malformed] = [metadataVersion, now, malformed];
      // The ranges that were to be copied here have their segments by now (`../../streams/salvage.ts`).
      this.#closed.length = 0;
      this.#isFull = false;
      this.#keptFrom = this.#savingFrom = this.#neededFrom;
    };
  }

  // ---- entries ----

  #fold(value: number): void {
    this.#hash = foldHash(this.#hash, value);
  }

  #tellFenced(): void {
    this.#watchers.tellFenced((pipe) => this.#state.pipes.isFenced(pipe));
  }

  #closeRange(): void {
    const { range, parts, ranges, retention, streams } = this.#state;
    const number = ranges.last + 1;
    this.#operationBytes = 0;
    const closed = range.close(number, parts.close());
    if (closed === null) return;
    assert(closed.from >= this.#keptFrom, 'the log may have forgotten records of the range that closes');
    ranges.add(closed.range);
    // Nothing is left of streams that were trimmed up to their end.
    for (const uid of closed.parts.keys()) {
      const stream = streams.get(uid)!;
      if (stream.first === stream.next) ranges.dropOldest(stream, Removal.removed_by_client);
    }
    retention.begin();
    this.#fold(number);
    this.#closed.push(closed);
    if (this.#closed.length >= waitingMax) this.#isFull = true;
    this.onClosed(number);
  }

  #applyBatch(index: number, payload: Buffer): void {
    const header = readBatchHeader(payload);
    if (header.kind === OriginKind.group) {
      for (let ordinal = 0; ordinal < header.commandCount; ordinal++)
        this.#applyLeaderCommand(header, index, payload, commandOffset(payload, ordinal));
      return this.#tellFenced();
    }
    const admission = this.#state.pipes.admit(header);
    this.#fold(admission === 'apply' ? 1 : 0);
    // Admitting the first batch of an incarnation may have ended an older one.
    this.#tellFenced();
    if (admission === 'apply') this.#applyNodeBatch(header, index, payload);
  }

  #applyLeaderCommand({ incarnation: term }: BatchHeader, index: number, payload: Buffer, at: number): void {
    if (payload[at] === CommandKind.closeRange) {
      if (readCloseRange(payload, at) === this.openSince?.number) this.#closeRange();
      return;
    }
    if (payload[at] === CommandKind.compaction) {
      const command = parseCompaction(readJson(payload, at), this.#bounds.replacedPerEntryMax);
      if (command === null) this.#malformed++;
      else applyCompaction(this.#state, command, { term, index, now: this.#now });
      this.#fold(index);
      return;
    }
    if (payload[at] === CommandKind.twoPhase) this.#applyLock(null, index, payload, at);
    if (payload[at] !== CommandKind.changes) return;
    const version = eachChange(payload, at, this.#metadataVersion, (change) => this.#change(change));
    if (version === null) this.#malformed++;
    else this.#metadataVersion = version;
    this.#fold(this.#metadataVersion);
  }

  #change(change: ShardChange): void {
    const { pipes, inbox, streams, range, ranges, retention } = this.#state;
    if (change.kind === 'fence') {
      const { node, incarnation } = change;
      pipes.fence(node, incarnation);
      for (const source of inbox.known()) if (isEndedVolatileGroup(source, node, incarnation)) inbox.end(source);
      return;
    }
    const { uid } = change;
    const stream = streams.get(uid);
    if (change.kind === 'delete') {
      if (stream === undefined) return;
      streams.delete(uid);
      this.#state.countDeleted(stream);
      this.#state.producerPlaces.deleted(stream);
      this.#state.entries.count(stream, -1);
      this.#state.transactions.deleted(stream);
      range.forget(stream);
      ranges.dropAll(stream);
      forgetCompacted(this.#state, uid);
      if (stream.isAwaited) range.awaited.push(stream);
    } else if (stream !== undefined) stream.limits = limitsOf(change.arguments);
    else if (change.kind === 'create') {
      const created = new Stream(uid, limitsOf(change.arguments));
      const series = heldSeriesOf(change.arguments[heldTerm]);
      if (series !== undefined) created.restored = { series, isOpen: false, hasGaps: false };
      streams.set(uid, created);
    }
    if (change.kind === 'configure') retention.begin();
  }

  #applyNodeBatch(header: BatchHeader, index: number, payload: Buffer): void {
    const sink = this.#watchers.sinkOf(header.id, header.incarnation);
    const view = dataViewOf(payload);
    const batch: NodeBatch = { node: header.id, incarnation: header.incarnation, index, payload, view, runEnd: -1 };
    for (let ordinal = 0; ordinal < header.commandCount; ordinal++) {
      const at = view.getUint32(header.tableOffset + 4 * ordinal, true);
      const result = this.#applyNodeCommand(batch, ordinal, at);
      if (typeof result === 'string') {
        this.#state.pipes.keep(header, ordinal, ResultCode.answered, 0, 0, result);
        sink?.result(header.sequence, ordinal, ResultCode.answered, 0, 0, result);
        this.#fold(result.length);
      } else if (result !== ResultCode.ok) {
        const [code, offset] = typeof result === 'number' ? [result, 0] : [codeOf(result), result.offset];
        // An operation that a lock has stopped names this entry in its next attempts.
        const value = code === ResultCode.inUse && view.getUint8(at) === CommandKind.entries ? index : offset;
        const time = code === ResultCode.placed && isInForce('entries', this.#version) ? this.#now : 0;
        this.#state.pipes.keep(header, ordinal, code, value, time);
        sink?.result(header.sequence, ordinal, code, value, time);
        this.#fold(code);
      }
      if (result === ResultCode.lost && ordinal < batch.runEnd) ordinal = this.#skipRun(batch, ordinal);
      if (view.getUint8(at) !== CommandKind.commit) continue;
      // The next publishes belong to the transaction, which streams refuse as a whole.
      ordinal += readCommit(payload, at).following;
      this.#state.range.refusals++;
    }
    sink?.batchApplied(header.sequence);
  }

  /** Skips the steps behind the `run` command with this ordinal, and returns the ordinal of the last one. */
  #skipRun({ node, payload, runEnd }: NodeBatch, ordinal: number): number {
    const first = ordinal + 1 < commandCountOf(payload) ? commandOffset(payload, ordinal + 1) : -1;
    if (payload[first] === CommandKind.publish && hasParts(payload, first)) this.#state.parts.drop(node);
    this.#state.range.refusals++;
    return runEnd;
  }

  /** `batch`: null for a command of the leader. */
  #applyLock(batch: NodeBatch | null, index: number, payload: Buffer, at: number, ordinal = 0): ResultCode {
    const { locks, pipes, range } = this.#state;
    const command = isInForce('twoPhaseCommits', this.#version) ? parseStreamLock(readJson(payload, at)) : null;
    if (command === null) return ResultCode.refused;
    if (range.from > 0) this.#operationBytes += commandBytes(dataViewOf(payload), at, payload.length);
    if (command.kind === 'run' && batch !== null) batch.runEnd = ordinal + command.following;
    const code = locks.apply(command, batch, index, pipes.isFenced(command));
    this.#fold(locks.size);
    return code;
  }

  /** A text is the JSON of an answer. */
  #applyNodeCommand(batch: NodeBatch, ordinal: number, at: number): ResultCode | Placed | string {
    const { node, index, payload, view } = batch;
    const { parts, ranges, streams, transactions } = this.#state;
    switch (view.getUint8(at) as CommandKind) {
      case CommandKind.publish:
        return this.#publish(batch, ordinal, at);
      case CommandKind.transfer:
        return this.#transfer(batch, ordinal, at);
      case CommandKind.restored:
        if (!isInForce('restores', this.#version)) return ResultCode.refused;
        return this.#publish(batch, ordinal, publishOffset(payload, at), readRestored(payload, at));
      case CommandKind.restoreStep: {
        const stream = streams.get(readGroupStream(payload, at));
        const step = isInForce('restores', this.#version) ? parseRestoreStep(readJson(payload, at)) : null;
        const isTooNew =
          (step?.kind === 'ids' || step?.kind === 'producers' || step?.kind === 'deleted') &&
          !isInForce('exactRestores', this.#version);
        if (step === null || step.kind === 'timeout' || isTooNew) return ResultCode.refused;
        return stream === undefined
          ? ResultCode.noQueue
          : JSON.stringify(applyRestoreStep(this.#state, stream, step, this.#now, this.#version));
      }
      case CommandKind.part: {
        const { flags, bytes } = readPart(payload, at);
        parts.add(
          node,
          (flags & PartFlag.first) !== 0,
          { index, ordinal },
          bytes,
          bytes.byteOffset - payload.byteOffset,
        );
        return ResultCode.ok;
      }
      case CommandKind.place: {
        const { stream: uid, name, next, flags } = readPlace(payload, at);
        const stream = streams.get(uid);
        if (stream !== undefined) applyPlace(stream, name, next, flags, this.#version, this.#bounds.placesMax);
        return ResultCode.ok;
      }
      case CommandKind.trim: {
        const { stream: uid, offset } = readTrim(payload, at);
        const stream = streams.get(uid);
        if (stream === undefined) return ResultCode.noQueue;
        if (stream.isRestoring) return ResultCode.restoring;
        ranges.trim(stream, Math.min(offset, stream.next));
        return ResultCode.ok;
      }
      case CommandKind.consumerGroup: {
        const stream = streams.get(readGroupStream(payload, at));
        const command = parseGroupCommand(readJson(payload, at), this.#version);
        if (command === null) return ResultCode.refused;
        if (stream === undefined) return ResultCode.noQueue;
        const refusal = transactions.offsetsRefusal(stream, command);
        if (refusal !== ResultCode.ok) return refusal;
        stream.groups ??= new ConsumerGroups();
        const code = stream.groups.apply(command, this.#now, this.#version);
        this.#fold(stream.groups.size);
        return code;
      }
      case CommandKind.entries: {
        const stream = streams.get(readGroupStream(payload, at));
        const operation = isInForce('entries', this.#version)
          ? parseEntryOperation(readJson(payload, at), this.#version)
          : null;
        if (operation === null) return ResultCode.refused;
        if (this.#state.range.from > 0) this.#operationBytes += commandBytes(view, at, payload.length);
        if (stream === undefined) return ResultCode.noQueue;
        if (stream.isRestoring) return ResultCode.restoring;
        if (ordinal > batch.runEnd && this.#state.locks.blocks(stream.uid, operation)) return ResultCode.inUse;
        const { trimmed } = stream;
        const answer = this.#state.entries.apply(stream, ranges, operation, this.#now);
        if (trimmed === null && stream.trimmed !== null) this.#state.retention.begin();
        return answer;
      }
      case CommandKind.transaction: {
        const stream = streams.get(readGroupStream(payload, at));
        const command = isInForce('transactions', this.#version)
          ? parseTransactionCommand(readJson(payload, at))
          : null;
        if (command === null) return ResultCode.refused;
        if (this.#state.range.from > 0) this.#operationBytes += commandBytes(view, at, payload.length);
        if (stream === undefined) return ResultCode.noQueue;
        return JSON.stringify(transactions.apply(stream, command, this.#term, this.#now));
      }
      case CommandKind.twoPhase:
        return this.#applyLock(batch, index, payload, at, ordinal);
      case CommandKind.cancel:
        // A node writes this entry to learn that it is up to date (`Pipe.whenUpToDate`).
        return ResultCode.ok;
      default:
        return ResultCode.refused;
    }
  }

  /** A message from another group's outbox, each taken once. */
  #transfer(batch: NodeBatch, ordinal: number, at: number): ResultCode {
    const { inbox, parts, range } = this.#state;
    const { flags, source, after, row } = readTransfer(batch.payload, at);
    const isKept = (flags & TransferFlag.kept) !== 0;
    const verdict = inbox.judge(source, after, row);
    // Only a kept message survives a rejection. So another row stays in the outbox until its streams are restored.
    if (verdict !== 'apply' || (!isKept && this.#namesRestoring(batch, publishOffset(batch.payload, at)))) {
      if (hasParts(batch.payload, at) || !isInForce('sparedParts', this.#version)) parts.drop(batch.node);
      range.refusals++;
      return verdict === 'repeat' ? (inbox.refusalOf(source, row) ?? ResultCode.ok) : ResultCode.refused;
    }
    const result = this.#publish(batch, ordinal, publishOffset(batch.payload, at));
    const code = typeof result === 'number' ? result : ResultCode.ok;
    if (code === ResultCode.refused) return code;
    inbox.take(source, row, isKept && code !== ResultCode.ok ? (code as Refusal) : null);
    this.#fold(row);
    return isKept ? code : ResultCode.ok;
  }

  #namesRestoring({ view }: NodeBatch, at: number): boolean {
    if (!isInForce('exactRestores', this.#version)) return false;
    for (let i = view.getUint16(at + publishLayout.queueCount, true) - 1; i >= 0; i--)
      if (this.#state.streams.get(view.getUint32(at + publishLayout.queues + 4 * i, true))?.isRestoring) return true;
    return false;
  }

  /** Appends the message of the publish at `at` to its streams. */
  #publish(
    { node, index, payload, view }: NodeBatch,
    ordinal: number,
    at: number,
    restored?: RestoredHead,
  ): ResultCode | Placed {
    const { parts, streams, range, retention } = this.#state;
    const flags = view.getUint8(at + publishLayout.flags);
    let start: BodyStart | null = null;
    if ((flags & PublishFlag.parts) !== 0) {
      start = parts.take(node) ?? null;
      if (start === null) {
        range.refusals++;
        return ResultCode.refused;
      }
    }
    const keyBytes = view.getUint16(at + publishLayout.keyBytes, true);
    const propertiesBytes = view.getUint32(at + publishLayout.propertiesBytes, true);
    const first = at + publishLayout.queues;
    const from = first + 4 * view.getUint16(at + publishLayout.queueCount, true);
    const bodyBytes = view.getUint32(at + publishLayout.bodyBytes, true);
    const to = from + keyBytes + propertiesBytes + bodyBytes;
    const { bytes: beforeBytes, sum: beforeSum } = start ?? noStart;
    if (beforeBytes + bodyBytes > this.#bounds.bodyBytesMax) {
      range.refusals++;
      return ResultCode.rejected;
    }
    const length = commandBytes(view, at, payload.length);
    const head = { flags, keyBytes, propertiesBytes, beforeBytes, beforeSum, time: this.#now, at, length };
    const content = payload.subarray(from, to);
    if (restored !== undefined) {
      const uid = from === first + 4 ? view.getUint32(first, true) : 0;
      const code = placeRestored(this.#state, streams.get(uid), restored, { index, ordinal }, head, content, start);
      if (code === ResultCode.ok) this.#fold(streams.get(uid)!.open!.sum);
      else range.refusals++;
      return code;
    }
    const extraFlags = view.getUint8(at + publishLayout.extras);
    const extras = extraFlags === 0 ? noExtras : readExtras(payload, to, extraFlags);
    const { repeatKey } = extras;
    if (keyBytes === batchKeyBytes)
      return this.#appendBatch(view.getUint32(first, true), index, ordinal, head, content, start);
    let [isKnown, isTaken, isRefused] = [false, false, false];
    let placed: Placed = { offset: 0, isRepeat: false };
    for (let uidAt = first; uidAt < from; uidAt += 4) {
      const stream = streams.get(view.getUint32(uidAt, true));
      if (stream === undefined) continue;
      isKnown = true;
      const earlier = repeatKey === null ? -1 : stream.repeated(repeatKey, this.#now);
      if (earlier >= 0 || stream.isRestoring || (repeatKey !== null && stream.hasAllRepeats)) {
        range.refusals++;
        if (earlier < 0) isRefused = true;
        else if (!isTaken) placed = { offset: earlier, isRepeat: true };
        continue;
      }
      range.append(stream, index, ordinal, head, content, start);
      this.#fold(stream.open!.sum);
      if (!isTaken) placed = { offset: stream.next - 1, isRepeat: false };
      isTaken = true;
      if (repeatKey === null) continue;
      if (stream.repeats === null) retention.begin();
      stream.remember(repeatKey, this.#now);
    }
    if (isTaken && start !== null) parts.join(index, ordinal, start);
    if (isRefused) return ResultCode.rejected;
    if (!isKnown) return ResultCode.noQueue;
    return extras.tellsPlace ? placed : ResultCode.ok;
  }

  /** Appends a batch of Kafka's format to a stream, unless the stream has it already. Its producer is told the first offset. */
  #appendBatch(
    uid: number,
    index: number,
    ordinal: number,
    head: PlacedHead,
    content: Buffer,
    start: BodyStart | null,
  ): ResultCode | Placed {
    const { parts, streams, range } = this.#state;
    const stream = streams.get(uid);
    if (stream === undefined) return ResultCode.noQueue;
    const claim =
      head.propertiesBytes === batchHeadBytes
        ? readClaim(content, batchKeyBytes, head.beforeBytes + content.length)
        : null;
    const result =
      claim === null ? ResultCode.refused : placeBatch(this.#state, stream, claim, content, this.#version, this.#now);
    if (typeof result === 'number' || result.isRepeat) {
      range.refusals++;
      return result;
    }
    range.append(stream, index, ordinal, head, content, start, claim!.records);
    this.#fold(stream.open!.sum);
    if (start !== null) parts.join(index, ordinal, start);
    return result;
  }
}

interface NodeBatch extends PipeId {
  readonly index: number;
  readonly payload: Buffer;
  readonly view: DataView;
  /** Ordinal of the last step of the latest `run` command. */
  runEnd: number;
}

const asQueue = ({ uid, first, next, bytes, readerCount }: Stream): QueueStatus => ({
  uid,
  ready: next - first,
  unsettled: 0,
  returning: 0,
  consumers: 0,
  bytes,
  ...(readerCount > 0 && { namedReaders: readerCount }),
});

const codeOf = ({ isRepeat }: Placed): ResultCode => (isRepeat ? ResultCode.repeated : ResultCode.placed);

const noStart = { bytes: 0, sum: 0 };
const noReferences: References = { next: () => null, isLost: false, close() {} };
