// What the host needs from every replicated state machine, and what a machine reports to its own node.

import type { ResultCode } from './commands.ts';
import type { RedriveStatus } from './queue/redrive.ts';

/** A committed entry. `stamp`: milliseconds since 1970 by the leader's estimate, never decreasing within a group. */
export interface AppliedEntry {
  readonly index: number;
  readonly term: number;
  readonly stamp: number;
  readonly machineVersion: number;
  readonly payload: Buffer;
}

/** One node's incarnation as an origin of batches. */
export interface PipeId {
  readonly node: number;
  readonly incarnation: number;
}

/** Message (`entryIndex`, `ordinal`) was leased to a consumer, as that consumer's lease `leaseOrdinal`. */
export interface NewLease {
  readonly consumer: number;
  readonly leaseOrdinal: number;
  readonly entryIndex: number;
  readonly ordinal: number;
  /** The message was delivered before. */
  readonly redelivered: boolean;
  /** Number of failed deliveries. For a lasting consumer with `sessionBits`. */
  readonly deliveryCount: number;
  /** How often consumers had the message before. Counted since machine version 5; 0 in states of earlier ones. */
  readonly acquiredCount: number;
}

/** A lease object that is filled anew for each message. */
export type ReusedLease = { -readonly [Field in keyof NewLease]: NewLease[Field] };

export const blankLease = (): ReusedLease => ({
  consumer: 0,
  leaseOrdinal: 0,
  entryIndex: 0,
  ordinal: 0,
  redelivered: false,
  deliveryCount: 0,
  acquiredCount: 0,
});

/**
 * Receives the events of one pipe while entries are applied. Everything can be read again from the machine's state (`resume`), so a lost event does
 * no harm: the sink only saves the node from polling.
 */
export interface PipeSink {
  /** All commands of the pipe's batch `sequence` were applied. Results other than a plain ok were reported before. */
  batchApplied(sequence: number): void;
  result(sequence: number, ordinal: number, code: ResultCode, value: number, extra: number, text?: string): void;
  /** A message was leased. The caller reuses `lease` for the next message: copy what you keep. */
  lease(lease: NewLease): void;
  /** The consumer was removed without a request, because its queue was deleted. Its leases are gone. */
  consumerCancelled(consumer: number): void;
  /** A more urgent message waits, so the node should return the consumer's reserve. Not repeated by `resume`: a reserve lasts only milliseconds. */
  reserveRecalled(consumer: number): void;
  /** The pipe was fenced: its leases were returned, its later batches are refused. */
  fenced(): void;
}

/** A machine's state at one index, read piece by piece while further entries are applied. One at a time per machine. */
export interface SnapshotPieces {
  /** About `bytesMax` more bytes, at least some, which never change afterwards; null: that was all. The work per call is bounded. */
  next(bytesMax: number): Buffer | null;
  /** Ends the snapshot; `next` must not be called afterwards. Call this also after the last piece. */
  close(): void;
}

/** A state being restored. The machine keeps its old state until `finish`; to cancel, drop this object. */
export interface Restoring {
  /** Adds the next bytes of a snapshot, in order. They must never change. `isLast`: no more will follow; the last piece may be empty. */
  add(bytes: Buffer, isLast: boolean): void;
  /**
   * Does a bounded piece of work. False if it needs more bytes first, or nothing is left to do. Throws if the bytes are not a snapshot of a known
   * version.
   */
  step(): boolean;
  /** Gives the machine the new state, in constant time. Call it after the last bytes were added and `step` has returned false. */
  finish(): void;
}

/** All references to messages in a machine's state at one index, read piece by piece while further entries are applied. */
export interface References {
  /** About `bytesMax` more bytes, at least some: 12 per reference (`ByteWriter.reference`); null: that was all, or the rest was lost. */
  next(bytesMax: number): Buffer | null;
  /** True if reading ended early, so that references are missing. */
  readonly isLost: boolean;
  /** Ends the reading. Call this also after the last piece. */
  close(): void;
}

/** What a machine asks of its replica's log, if the log holds data that the machine's state refers to. Not part of the replicated state. */
export interface KeptLog {
  /**
   * Entries from this index on are live. As long as they are not too many, the log keeps them like those after a snapshot, so that followers can get them.
   */
  from(): number;
  /** Nothing more is to be applied for now: the replica must first copy what was applied. */
  isFull(): boolean;
  /** False while the replica copies something that a saved state would not lead to. */
  canSave(): boolean;
  /** The last snapshot is durable. */
  saved(): void;
}

/** A pure, deterministic state machine. `apply` never throws because of its input; a failed assertion is a bug and halts the replica. */
export interface Machine {
  readonly appliedIndex: number;
  /** The version of the state: the highest of all applied entries (`versions.ts`). */
  readonly version: number;
  /** The version of the metadata up to which the group has applied its rows (`MetadataView.changes`). */
  readonly metadataVersion: number;
  /** Messages that the last entry moved besides its own: assigned, returned, dropped. For sharing time between groups; not part of the state. */
  readonly work: number;
  /** Sets the sink for a node's pipe of this incarnation; null removes it. One sink per node. Not part of the replicated state. */
  watch(pipe: PipeId, sink: PipeSink | null): void;
  apply(entry: AppliedEntry): void;
  /**
   * Reports to the pipe's sink everything that the state still has: results, then leases with an ordinal at or above `nextLease(consumer)`, in order.
   */
  resume(pipe: PipeId, nextLease: (consumer: number) => number): void;
  /** Sequence of the last applied batch of this pipe; 0 if unknown. */
  lastSequence(pipe: PipeId): number;
  /** True if the pipe was fenced: none of its batches will be applied any more. */
  isFenced(pipe: PipeId): boolean;
  /** Begins a snapshot of the state as it is now. */
  snapshot(): SnapshotPieces;
  /** Begins to replace the state. */
  restoring(): Restoring;
  /** Replaces the state at once. For tests, and for states known to be small. */
  restore(bytes: Buffer): void;
  /** True if entries [first, last] have messages that may still be read. */
  hasLiveEntries(first: number, last: number): boolean;
  /**
   * Indices of entries in [first, last] with live messages, ascending. May be read over many turns, while entries are applied: an entry that dies
   * meanwhile may or may not be included, one that is live at the end is.
   */
  liveEntries(first: number, last: number): Iterable<number>;
  /** Number of references to messages in entries [first, last], as `references` would return them. */
  countLive(first: number, last: number): number;
  /** Begins to read all present references. Null while a snapshot is being taken. A snapshot that begins ends the reading. */
  references(): References | null;
  /** True if sessions of this node get events caused by others in this group. Otherwise only answers to its own batches matter to it. */
  concerns(node: number): boolean;
  /** The stamp at which an entry is needed because something is due; Infinity: never. Unfinished work is due at once (0). */
  readonly due: number;
  /** Absent: the log keeps messages by `hasLiveEntries`, and nothing else. */
  readonly keptLog?: KeptLog;
  /** A hash of the state, equal on all replicas at the same index. */
  stateHash(): number;
}

export interface QueueStatus {
  readonly uid: number;
  readonly ready: number;
  readonly unsettled: number;
  /** Unsettled messages of removed consumers that are being returned. */
  readonly returning: number;
  readonly consumers: number;
  readonly bytes: number;
  /** Delayed messages, neither ready nor unsettled. Absent: none. */
  readonly delayed?: number;
  /** Messages that have left for other queues and are not there yet, such as dead letters: in no other count, once for each target. Absent: none. */
  readonly departing?: number;
  /** The redrive of the queue's messages, running or the last one. Absent: there was none. */
  readonly redrive?: RedriveStatus;
  /** The consumer that gets all messages of a queue with a single active consumer. Absent: another kind of queue, or no consumers. */
  readonly active?: { readonly node: number; readonly consumer: number };
  /** The queue remembers so many deduplication ids that it may refuse some of those in the next entry. */
  readonly isShortOfIds?: boolean;
  /** The queue has consumers, and each has a negative priority, as the links of federated queues do, or a selector, which comes after them. */
  readonly hasOnlyFallbacks?: boolean;
  /** A consumer has a negative priority. */
  readonly hasFallback?: boolean;
  /** The queue has consumers and no ready message, and the next message would wait or go to a negative priority. */
  readonly isWithoutCredit?: boolean;
  /** The queue has consumers, and all have a selector. */
  readonly hasOnlySelecting?: boolean;
  /** Redis commands have used the queue as a list, or have polled it. */
  readonly isList?: boolean;
  /** The named readers whose offsets a stream keeps. Absent: none. */
  readonly namedReaders?: number;
  /** The queue is empty, takes no more messages, and waits for its deletion from the metadata. */
  readonly isSealed?: boolean;
  /** An auto-delete queue without consumers is counting down to its deletion (`queue/disuse.ts`). Since machine version 36. */
  readonly awaitsDeletion?: boolean;
}
