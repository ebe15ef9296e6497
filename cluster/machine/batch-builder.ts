// Gathers commands and settlements, and seals them as a batch (`batch.ts` has its layout). PURE.

import { batchHeaderBytes, batchVersion, type Origin } from './batch.ts';
import { dataViewOf, writeU64 } from './bytes.ts';
import {
  CommandKind,
  type ConsumeCommand,
  commitBytes,
  largeMessageBytes,
  publishLayout,
  type ReceivedCommand,
  type RestoredHead,
  restoredBytes,
  type SettleOperation,
  SuspectFlag,
  settleRecordBytes,
  TransferFlag,
  transferBytes,
  valueBytes,
} from './commands.ts';
import { type Extras, extraBytes, extraFlagsOf, writeExtras } from './extras.ts';
import type { Fingerprint } from './queue/elements.ts';

/** A message that is about to be stored. */
export interface NewMessage {
  /** Bits of `PublishFlag`. */
  readonly flags: number;
  readonly priority: number;
  /** The message's time to live, as in `publishLayout`. */
  readonly expiration: number;
  /** Exchange and routing key, as the AMQP short strings that were received. */
  readonly key: Buffer;
  readonly properties: Buffer;
  /** The body's pieces, in order. */
  readonly body: readonly Buffer[];
  readonly bodyBytes: number;
  readonly extras: Extras | null;
}

/** The rows (after, number] of the outbox of the group `source`: one, or several that are joined (`shard/transfers.ts`). */
export interface TransferRow extends Omit<NewMessage, 'bodyBytes'> {
  readonly source: number;
  readonly after: number;
  readonly number: number;
  /** The source keeps the message if the target refuses it. */
  readonly isKept: boolean;
  readonly isForwarded?: boolean;
  readonly isCommitted?: boolean;
  readonly queues: readonly number[];
}

/** Settles leases [first, first + count) of a consumer. */
export interface SettleRecord {
  readonly operation: SettleOperation;
  readonly flags: number;
  readonly consumer: number;
  readonly first: number;
  readonly count: number;
}

/** A transaction's commit, with the fields that `readCommit` returns. */
export interface Commit {
  readonly flags: number;
  readonly ticket: number;
  readonly vhost: number;
  readonly settles: readonly SettleRecord[];
  readonly following: number;
  readonly relayed: number;
}

export const bytesOf = (pieces: readonly Buffer[]): number => pieces.reduce((sum, { length }) => sum + length, 0);

/** If a huge message made the buffer larger than this, it is not reused. */
const keptBytesMax = 1024 * 1024;
/** A buffer of which at most this fraction (1/n) is unused belongs to its batch, instead of being copied. */
const unusedPart = 8;
/** Batches up to this size share a slab. */
const carvedBytesMax = 8 * 1024;
const sealedSlabBytes = 64 * 1024;
const startBytesUsual = 64 * 1024;
/** A publish must name a queue. */
const noQueue = [0];
const noBytes: Buffer = Buffer.alloc(0);
const noView = dataViewOf(noBytes);

/** A little more than a batch of this size needs, because the next one may have longer keys or more settlements. */
const roomFor = (bytes: number): number => bytes + Math.ceil(bytes / (2 * unusedPart));

/**
 * Gathers the open batch of one pipe in one growing buffer. After `seal` the builder is empty again, and the sealed bytes never change. Every `add`
 * method returns the ordinal of its command.
 */
export class BatchBuilder {
  #bytes = noBytes;
  /** A view of `#bytes`: its writes take a tenth of the time of Buffer's methods (measured). */
  #view = noView;
  #end = batchHeaderBytes;
  #offsets = new Uint32Array(256);
  #count = 0;
  #settle = Buffer.allocUnsafe(24 * 64);
  #settleEnd = 0;
  #settles = 0;
  #sealed = Buffer.alloc(0);
  #sealedEnd = 0;
  readonly #startBytes: number;
  /** Size of the next buffer, unless its first command needs more. */
  #nextBytes: number;

  constructor(startBytes = startBytesUsual) {
    this.#startBytes = startBytes;
    this.#nextBytes = startBytes;
  }

  /** An empty builder with room for one more batch like this one. */
  another(): BatchBuilder {
    return new BatchBuilder(this.#isOfLarge ? roomFor(this.bytes) : startBytesUsual);
  }

  /** The batch holds large messages or a part of one, and hardly anything else. */
  get #isOfLarge(): boolean {
    return this.#count > 0 && this.bytes >= largeMessageBytes * this.#count;
  }

  get isEmpty(): boolean {
    return this.#count === 0 && this.#settleEnd === 0;
  }
  get commandCount(): number {
    return this.#count;
  }
  /** Number of leases in the settle section. */
  get settles(): number {
    return this.#settles;
  }
  /** Size of the batch if it were sealed now. */
  get bytes(): number {
    return this.#end + 4 * this.#count + this.#settleEnd;
  }

  addPublish(queues: readonly number[], message: NewMessage): number {
    const { key, properties, bodyBytes, extras } = message;
    const extraFlags = extras === null ? 0 : extraFlagsOf(extras);
    const variable = 4 * queues.length + key.length + properties.length + bodyBytes + extraBytes(extraFlags);
    const at = this.#begin(CommandKind.publish, publishLayout.queues + variable);
    this.#putPublish(at, queues, message, bodyBytes);
    return this.#count - 1;
  }

  /** `flags`: `PartFlag`. `body`: pieces with at most `partBytesMax` bytes together. */
  addPart(flags: number, body: readonly Buffer[], bodyBytes: number): number {
    const at = this.#begin(CommandKind.part, 8 + bodyBytes);
    this.#bytes[at + 1] = flags;
    this.#view.setUint32(at + 4, bodyBytes, true);
    let end = at + 8;
    for (let i = 0; i < body.length; i++) end = copyInto(this.#bytes, end, body[i]!);
    return this.#count - 1;
  }

  /** Adds a row of another group's outbox. */
  addTransfer(row: TransferRow): number {
    const { source, after, number, isKept, queues, key, properties, body, extras } = row;
    const bodyBytes = bytesOf(body);
    const extraFlags = extras === null ? 0 : extraFlagsOf(extras);
    const variable = 4 * queues.length + key.length + properties.length + bodyBytes + extraBytes(extraFlags);
    const at = this.#begin(CommandKind.transfer, transferBytes + publishLayout.queues + variable);
    if (isKept)
      this.#bytes[at + 1] =
        TransferFlag.kept |
        (row.isForwarded ? TransferFlag.forwarded : 0) |
        (row.isCommitted ? TransferFlag.committed : 0);
    this.#bytes.writeUInt32LE(source, at + 4);
    writeU64(this.#bytes, after, at + 8);
    writeU64(this.#bytes, number, at + 16);
    const publishAt = at + transferBytes;
    this.#view.setUint32(publishAt, CommandKind.publish, true);
    this.#putPublish(publishAt, queues, row, bodyBytes);
    return this.#count - 1;
  }

  /** Adds a value for a client of lists. The message has no extras. */
  addValue(client: number, [, hashLow, hashHigh]: Fingerprint, message: NewMessage): number {
    const { key, properties, bodyBytes } = message;
    const at = this.#begin(
      CommandKind.value,
      valueBytes + publishLayout.queues + 4 + key.length + properties.length + bodyBytes,
    );
    this.#view.setUint32(at + 4, client, true);
    this.#view.setUint32(at + 8, hashLow, true);
    this.#view.setUint32(at + 12, hashHigh, true);
    this.#view.setUint32(at + valueBytes, CommandKind.publish, true);
    this.#putPublish(at + valueBytes, noQueue, message, bodyBytes);
    return this.#count - 1;
  }

  addRestored(queue: number, head: RestoredHead, message: NewMessage): number {
    const { key, properties, bodyBytes, extras } = message;
    const variable =
      4 + key.length + properties.length + bodyBytes + extraBytes(extras === null ? 0 : extraFlagsOf(extras));
    const at = this.#begin(CommandKind.restored, restoredBytes + publishLayout.queues + variable);
    const bytes = this.#bytes;
    bytes[at + 1] = head.wasOut ? 1 : 0;
    bytes[at + 2] = head.ends;
    this.#view.setUint32(at + 4, 0, true);
    writeU64(bytes, head.series, at + 8);
    writeU64(bytes, head.after, at + 16);
    writeU64(bytes, head.offset, at + 24);
    writeU64(bytes, head.time, at + 32);
    this.#view.setUint32(at + restoredBytes, CommandKind.publish, true);
    this.#putPublish(at + restoredBytes, [queue], message, bodyBytes);
    return this.#count - 1;
  }

  /** Writes everything except the kind, which is written already. */
  #putPublish(
    at: number,
    queues: readonly number[],
    { flags, priority, expiration, key, properties, body, extras }: Omit<NewMessage, 'bodyBytes'>,
    bodyBytes: number,
  ): void {
    const bytes = this.#bytes;
    const view = this.#view;
    bytes[at + 1] = flags;
    bytes[at + 2] = priority;
    view.setUint16(at + publishLayout.queueCount, queues.length, true);
    view.setUint16(at + publishLayout.keyBytes, key.length, true);
    view.setUint32(at + publishLayout.propertiesBytes, properties.length, true);
    view.setUint32(at + publishLayout.bodyBytes, bodyBytes, true);
    view.setUint32(at + publishLayout.expiration, expiration, true);
    let end = at + publishLayout.queues;
    for (let i = 0; i < queues.length; i++, end += 4) view.setUint32(end, queues[i]!, true);
    end = copyInto(bytes, end, key);
    end = copyInto(bytes, end, properties);
    for (let i = 0; i < body.length; i++) end = copyInto(bytes, end, body[i]!);
    if (extras === null) return;
    bytes[at + publishLayout.extras] = extraFlagsOf(extras);
    writeExtras(bytes, end, extras);
  }

  addConsume(command: ConsumeCommand): number {
    const tag = Buffer.from(command.tag, 'utf8').subarray(0, 255);
    const { leaseMilliseconds } = command;
    const at = this.#begin(CommandKind.consume, 28 + tag.length + (leaseMilliseconds === undefined ? 0 : 4));
    const bytes = this.#bytes;
    bytes[at + 1] = command.flags;
    bytes[at + 2] = tag.length;
    bytes.writeUInt32LE(command.consumer, at + 4);
    bytes.writeUInt32LE(command.queue, at + 8);
    bytes.writeUInt32LE(command.unsettledMax, at + 12);
    writeU64(bytes, command.grantedTo, at + 16);
    bytes.writeInt32LE(command.priority, at + 24);
    tag.copy(bytes, at + 28);
    if (leaseMilliseconds !== undefined) bytes.writeUInt32LE(leaseMilliseconds, at + 28 + tag.length);
    return this.#count - 1;
  }

  addCancel(consumer: number, flags: number): number {
    return this.#small(CommandKind.cancel, 8, flags, consumer, 0);
  }
  addGet(consumer: number, queue: number, flags: number): number {
    return this.#small(CommandKind.get, 12, flags, consumer, queue);
  }
  addPick(consumer: number, queue: number, index: number, ordinal: number): number {
    const at = this.#begin(CommandKind.pick, 24);
    this.#bytes.writeUInt32LE(consumer, at + 4);
    this.#bytes.writeUInt32LE(queue, at + 8);
    this.#bytes.writeUInt32LE(ordinal, at + 12);
    writeU64(this.#bytes, index, at + 16);
    return this.#count - 1;
  }
  addReceived(command: ReceivedCommand): number {
    const at = this.#begin(CommandKind.received, 32);
    const bytes = this.#bytes;
    bytes[at + 1] = command.flags;
    bytes[at + 2] = command.operation;
    bytes.writeUInt32LE(command.queue, at + 4);
    writeU64(bytes, command.index, at + 8);
    bytes.writeUInt32LE(command.ordinal, at + 16);
    bytes.writeUInt32LE(command.receives, at + 20);
    bytes.writeUInt32LE(command.milliseconds, at + 24);
    bytes.writeUInt32LE(0, at + 28);
    return this.#count - 1;
  }
  addPurge(queue: number, flags: number): number {
    return this.#small(CommandKind.purge, 8, flags, queue, 0);
  }
  addRemove(queue: number, flags: number): number {
    return this.#small(CommandKind.remove, 8, flags, queue, 0);
  }
  /** `reserveMax`: at most 65,535. */
  addCredit(consumer: number, unsettledMax: number, grantedTo: number, reserveMax = 0): number {
    const at = this.#begin(CommandKind.credit, 20);
    this.#bytes.writeUInt16LE(reserveMax, at + 2);
    this.#bytes.writeUInt32LE(consumer, at + 4);
    this.#bytes.writeUInt32LE(unsettledMax, at + 8);
    writeU64(this.#bytes, grantedTo, at + 12);
    return this.#count - 1;
  }
  addSuspect(node: number, incarnation: number, suspected: boolean): number {
    const at = this.#begin(CommandKind.suspect, 16);
    this.#bytes[at + 1] = suspected ? SuspectFlag.suspected : 0;
    this.#bytes.writeUInt32LE(node, at + 4);
    writeU64(this.#bytes, incarnation, at + 8);
    return this.#count - 1;
  }
  addDone(target: number, row: number): number {
    return this.#row(CommandKind.done, target, row);
  }
  addRefused(target: number, row: number): number {
    return this.#row(CommandKind.refused, target, row);
  }
  addDropPostponed(vhost: number, from: number): number {
    return this.#row(CommandKind.dropPostponed, vhost, from);
  }
  #row(kind: CommandKind, target: number, row: number): number {
    const at = this.#begin(kind, 16);
    this.#bytes.writeUInt32LE(target, at + 4);
    writeU64(this.#bytes, row, at + 8);
    return this.#count - 1;
  }
  /** `name`: at most 255 bytes. */
  addPlace(stream: number, name: Buffer, next: number, flags = 0): number {
    const at = this.#begin(CommandKind.place, 16 + name.length);
    this.#bytes[at + 1] = name.length;
    this.#bytes[at + 2] = flags;
    this.#bytes.writeUInt32LE(stream, at + 4);
    writeU64(this.#bytes, next, at + 8);
    name.copy(this.#bytes, at + 16);
    return this.#count - 1;
  }
  addTrim(stream: number, offset: number): number {
    const at = this.#begin(CommandKind.trim, 16);
    this.#bytes.writeUInt32LE(stream, at + 4);
    writeU64(this.#bytes, offset, at + 8);
    return this.#count - 1;
  }
  addCloseRange(number: number): number {
    return this.#small(CommandKind.closeRange, 8, 0, number, 0);
  }
  /** `json`: a `GroupCommand` for the groups that this stream keeps. */
  addConsumerGroup(stream: number, json: string): number {
    return this.#jsonOfStream(CommandKind.consumerGroup, stream, json);
  }
  /** `json`: an `EntryOperation`. */
  addEntries(stream: number, json: string): number {
    return this.#jsonOfStream(CommandKind.entries, stream, json);
  }
  /** `json`: a `TransactionCommand`. */
  addTransaction(stream: number, json: string): number {
    return this.#jsonOfStream(CommandKind.transaction, stream, json);
  }
  /** `json`: a `RestoreStep`. */
  addRestoreStep(stream: number, json: string): number {
    return this.#jsonOfStream(CommandKind.restoreStep, stream, json);
  }
  #jsonOfStream(kind: CommandKind, stream: number, json: string): number {
    const ordinal = this.#json(kind, 12, json);
    this.#bytes.writeUInt32LE(stream, this.#offsets[ordinal]! + 8);
    return ordinal;
  }
  /** `json`: a `CompactionCommand`. */
  addCompaction(json: string): number {
    return this.#json(CommandKind.compaction, 8, json);
  }
  /** `json`: a `SelectCommand`. */
  addSelect(json: string): number {
    return this.#json(CommandKind.select, 8, json);
  }
  /** `json`: a `HandOver`. */
  addHandOver(json: string): number {
    return this.#json(CommandKind.handOver, 8, json);
  }
  addRoute(json: string): number {
    return this.#json(CommandKind.route, 8, json);
  }
  /** `json`: a `RedriveRequest`. */
  addRedrive(json: string): number {
    return this.#json(CommandKind.redrive, 8, json);
  }
  /** `json`: a `SessionCommand`. */
  addSession(json: string): number {
    return this.#json(CommandKind.session, 8, json);
  }
  /** `json`: a `ForwardCommand`. */
  addForward(json: string): number {
    return this.#json(CommandKind.forward, 8, json);
  }
  /** `json`: a `FanOutCommand`. */
  addFanOut(json: string): number {
    return this.#json(CommandKind.fanOut, 8, json);
  }
  /** `json`: a `TwoPhaseCommand`. */
  addTwoPhase(json: string): number {
    return this.#json(CommandKind.twoPhase, 8, json);
  }
  /** `json`: a `ListCommand`. */
  addList(json: string): number {
    return this.#json(CommandKind.list, 8, json);
  }
  addMetadata(json: string): number {
    return this.#json(CommandKind.metadata, 8, json);
  }
  /** `version`: the changes are complete for this shard up to this version of the metadata. */
  addChanges(version: number, json: string): number {
    const ordinal = this.#json(CommandKind.changes, 16, json);
    writeU64(this.#bytes, version, this.#offsets[ordinal]! + 8);
    return ordinal;
  }

  addSettle(operation: SettleOperation, flags: number, consumer: number, first: number, count: number): void {
    if (this.#settleEnd + settleRecordBytes > this.#settle.length)
      this.#settle = Buffer.concat([this.#settle, this.#settle]);
    putSettle(this.#settle, this.#settleEnd, { operation, flags, consumer, first, count });
    this.#settleEnd += settleRecordBytes;
    this.#settles += count;
  }

  /** Begins a transaction: the next `following` commands must be its publishes, the first `relayed` of them for other groups. */
  addCommit({ flags, ticket, vhost, settles, following, relayed }: Commit): number {
    const at = this.#begin(CommandKind.commit, commitBytes + settleRecordBytes * settles.length);
    const bytes = this.#bytes;
    bytes[at + 1] = flags;
    bytes.writeUInt32LE(ticket, at + 4);
    bytes.writeUInt32LE(settles.length, at + 8);
    bytes.writeUInt32LE(following, at + 12);
    bytes.writeUInt32LE(relayed, at + 16);
    bytes.writeUInt32LE(vhost, at + 20);
    for (const [i, settle] of settles.entries()) putSettle(bytes, at + commitBytes + i * settleRecordBytes, settle);
    return this.#count - 1;
  }

  /** Seals the batch and returns its bytes, which never change. */
  seal(origin: Origin, sequence: number, metadataVersion: number, resultsAcknowledged: number): Buffer {
    const tableOffset = this.#end;
    const total = this.bytes;
    this.#reserve(total - this.#end);
    const bytes = this.#bytes;
    bytes[0] = batchVersion;
    bytes[1] = origin.kind;
    bytes[2] = 0;
    bytes[3] = 0;
    bytes.writeUInt32LE(origin.id, 4);
    writeU64(bytes, origin.incarnation, 8);
    writeU64(bytes, sequence, 16);
    writeU64(bytes, metadataVersion, 24);
    writeU64(bytes, resultsAcknowledged, 32);
    bytes.writeUInt32LE(this.#settleEnd, 40);
    bytes.writeUInt32LE(this.#count, 44);
    bytes.writeUInt32LE(tableOffset, 48);
    bytes.writeUInt32LE(0, 52);
    let at = tableOffset;
    for (let i = 0; i < this.#count; i++, at += 4) this.#view.setUint32(at, this.#offsets[i]!, true);
    this.#settle.copy(bytes, at, 0, this.#settleEnd);
    const sealed = this.#isOfLarge ? this.#handOver(total) : this.#copy(total);
    this.#end = batchHeaderBytes;
    this.#count = 0;
    this.#settleEnd = 0;
    this.#settles = 0;
    return sealed;
  }

  /**
   * Copies the batch to a buffer of the exact size. The gathering buffer is reused, at the size that batches need, and all memory that the garbage
   * collector must track belongs to entries. (With small messages, handing over the buffer itself cost more in collections than this copy.)
   */
  #copy(total: number): Buffer {
    const sealed = this.#carve(total);
    this.#bytes.copy(sealed, 0, 0, total);
    if (this.#bytes.length > keptBytesMax) this.#renew(this.#startBytes);
    return sealed;
  }

  /** Large messages stay where they are, if they fill the buffer. The next buffer has the size for another batch like this one. */
  #handOver(total: number): Buffer {
    const bytes = this.#bytes;
    const isFilled = (bytes.length - total) * unusedPart <= bytes.length;
    const sealed = isFilled ? bytes.subarray(0, total) : Buffer.from(bytes.subarray(0, total));
    this.#renew(Math.min(roomFor(total), keptBytesMax));
    return sealed;
  }

  /** The next command gets a new buffer. */
  #renew(bytes: number): void {
    this.#bytes = noBytes;
    this.#view = noView;
    this.#nextBytes = bytes;
  }

  /** Small batches share a slab, which saves one object per entry in memory. */
  #carve(length: number): Buffer {
    if (length > carvedBytesMax) return Buffer.allocUnsafeSlow(length);
    if (this.#sealedEnd + length > this.#sealed.length) {
      this.#sealed = Buffer.allocUnsafeSlow(sealedSlabBytes);
      this.#sealedEnd = 0;
    }
    this.#sealedEnd += length;
    return this.#sealed.subarray(this.#sealedEnd - length, this.#sealedEnd);
  }

  #begin(kind: CommandKind, length: number): number {
    if (this.#count === this.#offsets.length) {
      const larger = new Uint32Array(this.#offsets.length * 2);
      larger.set(this.#offsets);
      this.#offsets = larger;
    }
    this.#reserve(length);
    const at = this.#end;
    this.#view.setUint32(at, kind, true); // the kind, and three bytes of flags as zeros
    this.#offsets[this.#count++] = at;
    this.#end = at + length;
    return at;
  }

  #small(kind: CommandKind, length: number, flags: number, first: number, second: number): number {
    const at = this.#begin(kind, length);
    this.#bytes[at + 1] = flags;
    this.#bytes.writeUInt32LE(first, at + 4);
    if (length > 8) this.#bytes.writeUInt32LE(second, at + 8);
    return this.#count - 1;
  }

  #json(kind: CommandKind, fixed: number, json: string): number {
    const text = Buffer.from(json, 'utf8');
    const at = this.#begin(kind, fixed + text.length);
    this.#bytes.writeUInt32LE(text.length, at + 4);
    text.copy(this.#bytes, at + fixed);
    return this.#count - 1;
  }

  #reserve(length: number): void {
    if (this.#end + length <= this.#bytes.length) return;
    // With room for what `seal` adds, so that it does not need a larger buffer.
    const needed = this.#end + length + 4 * (this.#count + 1) + this.#settleEnd;
    const larger = Buffer.allocUnsafeSlow(Math.max(this.#bytes.length * 2, this.#nextBytes, needed));
    this.#bytes.copy(larger, 0, 0, this.#end);
    this.#bytes = larger;
    this.#view = dataViewOf(larger);
  }
}

function putSettle(bytes: Buffer, at: number, { operation, flags, consumer, first, count }: SettleRecord): void {
  bytes[at] = operation;
  bytes[at + 1] = flags;
  bytes[at + 2] = 0;
  bytes[at + 3] = 0;
  bytes.writeUInt32LE(consumer, at + 4);
  writeU64(bytes, first, at + 8);
  bytes.writeUInt32LE(count, at + 16);
  bytes.writeUInt32LE(0, at + 20);
}

/** Short pieces are copied by a loop, which is faster than a call into native code (measured under 48 bytes). */
function copyInto(target: Buffer, at: number, source: Buffer): number {
  const length = source.length;
  if (length > 48) target.set(source, at);
  else for (let i = 0; i < length; i++) target[at + i] = source[i]!;
  return at + length;
}
