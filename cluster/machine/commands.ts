// The commands of a batch: their kinds, flags and results, and how to read each. PURE.
//
// Numbers are little-endian. Commands are only read from batches that `checkBatch` (`batch.ts`) has accepted.

import { readU64 } from './bytes.ts';
import { extraBytes } from './extras.ts';

/** Larger bodies are sent in `part` commands of at most this size. */
export const partBytesMax = 256 * 1024;
/** A body from this size on makes its message a large one: others wait noticeably while it is written. */
export const largeMessageBytes = 32 * 1024;

export const CommandKind = {
  publish: 1,
  /** A part of a large body. The parts of one message are consecutive in their pipe; its publish (`PublishFlag.parts`) has the last one. */
  part: 2,
  consume: 3,
  cancel: 4,
  credit: 5,
  get: 6,
  purge: 7,
  /** Checks the conditions and seals the queue. The leader then requests its deletion from the metadata. */
  remove: 8,
  /** Ordered changes from the metadata group (`ShardChange[]` as JSON). Only from origin kind `group`. */
  changes: 9,
  /** A metadata command (`MetadataCommand` as JSON). Only in the metadata group. */
  metadata: 10,
  /** The group's leader stops new leases for a node's incarnation, or resumes them. */
  suspect: 11,
  /** The group's leader reports that a target has applied the outbox rows up to a given one. */
  done: 12,
  /** The group's leader gives the targets of the oldest dead letters (`LetterRoutes` as JSON). They are sent only after this. */
  route: 13,
  /** A message from another group's outbox: the row's number, and a whole publish. Sent by the leader of that group. */
  transfer: 14,
  /** The group's leader reports that a target refused an outbox row of a kept dead letter. This precedes the `done` that covers the row. */
  refused: 15,
  /** Begins a transaction that happens as a whole or not at all: its settlements, and how many of the next commands belong to it. */
  commit: 16,
  /** Settles or extends the lease of a received message (`queue/receivers.ts`). Since machine version 7. */
  received: 17,
  /** Begins or cancels a redrive of a queue (`RedriveRequest` as JSON). Since machine version 7. */
  redrive: 18,
  /** Stores the place of a named reader of a stream. Only in stream groups. */
  place: 19,
  /** From the group's own leader: closes the open range of a stream group, if it has this number. */
  closeRange: 20,
  /** Changes a consumer group of Kafka's clients (`GroupCommand` as JSON). Only in stream groups. */
  consumerGroup: 21,
  /** Removes the records of a stream before an offset. Only in stream groups. */
  trim: 22,
  /** From the group's own leader: replaces ranges of a compacted stream (`CompactionCommand` as JSON). Only in stream groups. */
  compaction: 23,
  /** As `get`, for the ready message at a given place in the log, wherever it waits in its queue. Since machine version 15. */
  pick: 24,
  /** Changes a session of publish and subscribe (`SessionCommand` as JSON). Since machine version 22. */
  session: 25,
  /** A value for the next `list` command of a client: the client, the hash of the body, and a whole publish. Since machine version 23. */
  value: 26,
  /** Transactions on lists (`ListCommand` as JSON). Since machine version 23. */
  list: 27,
  /** An operation of Redis's clients on a stream (`EntryOperation` as JSON). Only in stream groups. Since machine version 24. */
  entries: 28,
  /** A step of one of Kafka's transactions (`TransactionCommand` as JSON). Only in stream groups. Since machine version 25. */
  transaction: 29,
  /** Passes on the publishes that follow it, for a shovel (`ForwardCommand` as JSON). Since machine version 28. */
  forward: 30,
  /** Gives the publishes that follow it to all their queues, for a topic of SNS (`FanOutCommand` as JSON). Since machine version 29. */
  fanOut: 31,
  /** As `consume`, with a selector (`SelectCommand` as JSON). Since machine version 33. */
  select: 32,
  /** The group's leader gives ready messages to selecting consumers (`HandOver` as JSON). Since machine version 33. */
  handOver: 33,
  /** A message or record of a backup: a `RestoredHead`, and a whole publish for one queue or stream. Since machine version 34. */
  restored: 34,
  /** A step of the restore of a stream (`RestoreStep` as JSON). Only in stream groups. Since machine version 34. */
  restoreStep: 35,
  /**
   * From the group's own leader: drops delayed messages of a deleted virtual host (`messages/postponed.ts`), with the layout of `done`. No other command
   * reaches these messages, because they belong to no queue. Since machine version 36.
   */
  dropPostponed: 36,
  /** A step of a two-phase commit (`TwoPhaseCommand` as JSON; in stream groups `StreamLockCommand`). Since machine version 36. */
  twoPhase: 37,
} as const;
export type CommandKind = (typeof CommandKind)[keyof typeof CommandKind];

export const SettleOperation = {
  /** Done: the message is deleted. */
  accept: 1,
  /** The message returns to its place in the queue. `settleFailed` counts it as a failed delivery. */
  requeue: 2,
  /** The message is rejected for good: it becomes a dead letter if its queue has a dead-letter exchange. */
  discard: 3,
  /** The message returns to its place as if it was never delivered: no count, no redelivered flag. */
  release: 4,
  /** Not stored in a log: a `requeue` with `settleDeferred` (`queue/undeliverable.ts`). */
  defer: 5,
  /** Not stored in a log: a `requeue` with `settleDiverted`. */
  divert: 6,
} as const;
export type SettleOperation = (typeof SettleOperation)[keyof typeof SettleOperation];
/** Settle flag: the consumer failed (basic.reject, or it died), and did not just return the message. */
export const settleFailed = 1;
/** With `requeue`: the message returns after a delay. Since machine version 36. */
export const settleDeferred = 4;
/** With `requeue`: the message goes to its queue's default dead-letter queue instead. Since machine version 36. */
export const settleDiverted = 8;
/**
 * With `release`: returns all of the consumer's leases from the first one on, also those that its node has not heard of yet, and ends its reserve.
 * The next lease gets the ordinal `restOrdinals` after the first one, so the node can tell it from those that have returned.
 */
export const settleRest = 2;
/** More leases than a consumer can have: a prefetch and a reserve of 65,535 each. */
export const restOrdinals = 0x4_0000;

/**
 * `parts`: earlier `part` commands hold the beginning of the body. `prioritised`: the publisher set a priority. `seconds`: the expiration is in
 * seconds. `hiddenKeys`, `notedDeaths`: some headers are for brokers only (`leading/deaths.ts`). `versions.ts` says from which version on each may be
 * sent.
 */
export const PublishFlag = {
  persistent: 1,
  mandatory: 2,
  expiration: 4,
  parts: 8,
  prioritised: 16,
  seconds: 32,
  hiddenKeys: 64,
  notedDeaths: 128,
} as const;
/** The publisher's time to live in milliseconds; -1 if none. Both arguments are as in the publish. */
export const lifetimeOf = (flags: number, expiration: number): number =>
  (flags & PublishFlag.expiration) === 0 ? -1 : expiration * ((flags & PublishFlag.seconds) === 0 ? 1 : 1000);
/** The publisher's priority, or -1. Nodes that do not know the flag send 0 for none. */
export const namedPriority = (flags: number, priority: number): number =>
  priority === 0 && (flags & PublishFlag.prioritised) === 0 ? -1 : priority;
/** `first`: the first part of a message. Waiting parts of another message are dropped. */
export const PartFlag = { first: 1 } as const;
export const SuspectFlag = { suspected: 1 } as const;
/**
 * `receives`: a receiver (`queue/receivers.ts`); its `unsettledMax` is the number of messages for a receive. Since machine version 7. `lasting`: the
 * consumer replaces the queue's earlier lasting one, and has its leases (`queue/consumers.ts`). Since machine version 21. `forwards`: the consumer
 * of a shovel, as described there. Since machine version 28. `pushes`: the receiver of a push (`queue/receivers.ts`). Since machine version 36.
 * `declares`: no consumer attaches, but the queue counts as used, and a pending auto-delete is cancelled. Since machine version 36.
 */
export const ConsumeFlag = {
  noAck: 1,
  exclusive: 2,
  receives: 4,
  lasting: 8,
  forwards: 16,
  pushes: 32,
  declares: 64,
} as const;
export const GetFlag = { noAck: 1 } as const;
/**
 * `failed`: as `settleFailed`. `any`: an earlier receive of the message counts too. `extends`: the lease ends later, and is not settled.
 * `deadLettered`: the accepted message is already stored in a dead-letter queue. This affects only the balance.
 */
export const ReceivedFlag = { failed: 1, any: 2, extends: 4, deadLettered: 8 } as const;
/**
 * `kept`: the source keeps the message if it is refused, so the target must remember the refusal. `forwarded`: no limit refuses it; since 28.
 * `committed`: no length limit refuses it; since 36.
 */
export const TransferFlag = { kept: 1, forwarded: 2, committed: 4 } as const;
/**
 * `moves`: the transaction moves messages out of the queue of its first settlement. A message without a queue to go to stays there, or returns. Since
 * machine version 8. `carriesRoutes`: relayed publishes stand among the others, and name their queues (`carried-route.ts`). Not for moves; since 17.
 * `prepared`: the commit also decides the prepared transaction with its ticket (`shard/two-phase.ts`); since 36.
 */
export const CommitFlag = { moves: 1, carriesRoutes: 2, prepared: 4 } as const;
/** `outage`: the node ends the consumer because it stops or has lost its quorum, so the client will come back. Since machine version 36. */
export const CancelFlag = { returnLeases: 1, outage: 2 } as const;
/** `received`: messages that are leased for a time are dropped too. Since machine version 7; from 12 on also the deduplication ids. */
export const PurgeFlag = { received: 1 } as const;
/** `first`: where the reader begins, unless it has a place. Since machine version 12. `onward`: a higher place stays; since version 27. `remove`: deletes the reader; since version 36. */
export const PlaceFlag = { first: 1, onward: 2, remove: 4 } as const;
/** `ifIdle`: only a list that has had no push or pop, and would go by itself if its time were over. Since machine version 23. */
export const RemoveFlag = {
  ifUnused: 1,
  ifEmpty: 2,
  ifIdle: 4,
  /** No client asked for the deletion, so the queue counts as in use while its messages wait for a target. Since machine version 36. */
  automatic: 8,
} as const;

/** The result of a command. Results other than a plain `ok` are stored in the machine until the origin acknowledges them. */
export const ResultCode = {
  /** `value` depends on the kind: purge and remove → messages, metadata → uid or 0. */
  ok: 0,
  /** The queue does not exist, or is being deleted. */
  noQueue: 1,
  /** Refused: another consumer is exclusive, or this one must be and there are others. */
  exclusive: 2,
  notEmpty: 3,
  inUse: 4,
  /** Get on an empty queue. */
  empty: 5,
  /** Get: `value` is the lease's ordinal, `extra` the messages still ready. */
  leased: 6,
  /** A queue refused the publish because of a limit. Its other queues have the message. Transfer: `value` has a bit for each row that was taken. */
  rejected: 7,
  /** This machine version does not know the command, or it is invalid here. */
  refused: 8,
  /** Metadata: the queue or exchange exists with other properties. */
  inequivalent: 9,
  /** Metadata: the named thing does not exist. */
  notFound: 10,
  /** Metadata: the queue belongs to another connection. */
  locked: 11,
  /** Get, purge: messages of a removed consumer are being returned, or messages are in reserves. Nothing has happened: retry later. */
  returning: 12,
  /**
   * Publish that asked for its place: the message has it. `value` is the index of its entry, `extra` its ordinal there. A confirm for its publisher.
   * A stream tells the offset, and since machine version 24 the time.
   */
  placed: 13,
  /**
   * Publish that asked for its place, but repeats an earlier message and was not enqueued: the place of the first message with its deduplication id.
   */
  repeated: 14,
  /**
   * Commit: a consumer of the transaction is gone, and its leases with it. Nothing has happened. Received message: this lease has ended, and the
   * queue may give the message to others.
   */
  lost: 15,
  /** Received message: the queue does not have it any more. */
  gone: 16,
  /** Batch for a stream: records of its producer are missing before it. Forward, restored message: the cursor has another value, which is `value`. */
  outOfOrder: 17,
  /** Batch for a stream: its producer has begun a later epoch. */
  oldEpoch: 18,
  /** Batch for a stream: its producer is new, and no place to remember it is free. */
  tooManyProducers: 19,
  /** `entries`, `transaction`, `restoreStep`: the result has the answer as its `text`. Since machine version 24. */
  answered: 20,
  /** Batch or offsets: they belong to no open transaction of their producer and epoch. Since machine version 25. */
  notOpen: 21,
  /** Batch, trim, `entries`: the stream is being restored. Nothing has happened. Since machine version 34. */
  restoring: 22,
} as const;
export type ResultCode = (typeof ResultCode)[keyof typeof ResultCode];

export interface Result {
  /** Sequence of the batch that the command was in. */
  readonly sequence: number;
  /** Ordinal of the command in its batch. */
  readonly ordinal: number;
  readonly code: ResultCode;
  readonly value: number;
  readonly extra: number;
  /** Only with `ResultCode.answered`. */
  readonly text?: string | undefined;
}

/** Field offsets within a publish command; queue uids (u32 each), key, properties and body follow in this order. */
export const publishLayout = {
  flags: 1,
  priority: 2,
  /** Which extras follow the body (`extras.ts`); 0 before machine version 7. */
  extras: 3,
  queueCount: 4,
  keyBytes: 6,
  propertiesBytes: 8,
  bodyBytes: 12,
  /** Milliseconds from the entry's stamp, or seconds if a flag says so; 0xffffffff: none. */
  expiration: 16,
  queues: 20,
} as const;

/** Offset of the publish, for a command at `at` that holds a message. */
export function publishOffset(payload: Buffer, at: number): number {
  const kind = payload[at];
  return kind === CommandKind.publish || !holdsMessage(kind) ? at : at + fixedBytes[kind as CommandKind];
}

export const holdsMessage = (kind: number | undefined): boolean =>
  kind === CommandKind.publish ||
  kind === CommandKind.transfer ||
  kind === CommandKind.value ||
  kind === CommandKind.restored;

/** Whether the body of the publish or transfer at `at` began in parts. Small commands of other clients can stand between those. */
export const hasParts = (payload: Buffer, at: number): boolean =>
  (payload[publishOffset(payload, at) + publishLayout.flags]! & PublishFlag.parts) !== 0;

/** Bytes of a transfer before its publish. */
export const transferBytes = 24;
/** Bytes of a value before its publish. */
export const valueBytes = 16;
/** Bytes of a restored message before its publish. */
export const restoredBytes = 40;

/** Bytes of a settlement, in a batch's settle section and in a `commit`. */
export const settleRecordBytes = 24;

/** Bytes of a `commit` before its settlements. */
export const commitBytes = 24;

/** Fixed bytes of each command; the variable part's length is inside. */
const fixedBytes: Record<CommandKind, number> = {
  1: publishLayout.queues,
  2: 8,
  3: 28,
  4: 8,
  5: 20,
  6: 12,
  7: 8,
  8: 8,
  9: 16,
  10: 8,
  11: 16,
  12: 16,
  13: 8,
  14: transferBytes,
  15: 16,
  16: commitBytes,
  17: 32,
  18: 8,
  19: 16,
  20: 8,
  21: 12,
  22: 16,
  23: 8,
  24: 24,
  25: 8,
  26: valueBytes,
  27: 8,
  28: 12,
  29: 12,
  30: 8,
  31: 8,
  32: 8,
  33: 8,
  34: restoredBytes,
  35: 12,
  36: 16,
  37: 8,
};
/** Bytes of a receiver's lease time, which follows its tag. */
const leaseBytes = 4;

/** Bytes of the command at `offset`; -1 if it is malformed or exceeds `end`. */
export function commandBytes(view: DataView, offset: number, end: number): number {
  const kind = view.getUint8(offset) as CommandKind;
  // Nearly all commands are publishes.
  if (kind === CommandKind.publish) return offset + publishLayout.queues > end ? -1 : publishBytes(view, offset);
  const fixed = fixedBytes[kind];
  if (fixed === undefined || offset + fixed > end) return -1;
  switch (kind) {
    case CommandKind.restored:
    case CommandKind.value:
    case CommandKind.transfer: {
      const at = offset + fixed;
      if (at + publishLayout.queues > end || view.getUint8(at) !== CommandKind.publish) return -1;
      const highWords = view.getUint32(offset + 12, true) | view.getUint32(offset + 20, true);
      if (kind === CommandKind.transfer && highWords >>> 0 >= 0x20_0000) return -1;
      const bytes = publishBytes(view, at);
      return bytes < 0 ? -1 : fixed + bytes;
    }
    case CommandKind.part:
      return fixed + view.getUint32(offset + 4, true);
    case CommandKind.consume:
      return (
        fixed + view.getUint8(offset + 2) + ((view.getUint8(offset + 1) & ConsumeFlag.receives) === 0 ? 0 : leaseBytes)
      );
    case CommandKind.place:
      return fixed + view.getUint8(offset + 1);
    case CommandKind.commit:
      return fixed + settleRecordBytes * view.getUint32(offset + 8, true);
    case CommandKind.changes:
      return fixed + view.getUint32(offset + 4, true);
    case CommandKind.compaction:
    case CommandKind.consumerGroup:
    case CommandKind.entries:
    case CommandKind.fanOut:
    case CommandKind.forward:
    case CommandKind.handOver:
    case CommandKind.list:
    case CommandKind.metadata:
    case CommandKind.redrive:
    case CommandKind.restoreStep:
    case CommandKind.route:
    case CommandKind.select:
    case CommandKind.session:
    case CommandKind.transaction:
    case CommandKind.twoPhase:
      return fixed + view.getUint32(offset + 4, true);
    default:
      return fixed;
  }
}

function publishBytes(view: DataView, at: number): number {
  const queues = view.getUint16(at + publishLayout.queueCount, true);
  const extras = view.getUint8(at + publishLayout.extras);
  const variable =
    view.getUint16(at + publishLayout.keyBytes, true) +
    view.getUint32(at + publishLayout.propertiesBytes, true) +
    view.getUint32(at + publishLayout.bodyBytes, true) +
    (extras === 0 ? 0 : extraBytes(extras));
  return queues === 0 ? -1 : publishLayout.queues + 4 * queues + variable;
}

export interface ConsumeCommand {
  /** The consumer's number, which the origin chooses. It is unique among the consumers of its pipe. */
  readonly consumer: number;
  readonly queue: number;
  /** Maximum of unsettled messages; 0: unlimited. */
  readonly unsettledMax: number;
  /** Leases up to this ordinal may be assigned. Raised by `credit` as the session's socket drains. */
  readonly grantedTo: number;
  readonly priority: number;
  readonly flags: number;
  /** The consumer tag, for people; at most 255 bytes. */
  readonly tag: string;
  /** How long a receiver's messages are leased. A receiver must have it, and no other consumer has it. */
  readonly leaseMilliseconds?: number;
}

/**
 * The answer is `rejected` if the queue has `consumersMax` selecting consumers, `inUse` if `bytesMax` leaves no room (`Selections.hasRoom`), and
 * `refused` if the queue has a single active consumer.
 */
export interface SelectCommand extends Omit<ConsumeCommand, 'leaseMilliseconds'> {
  readonly selector: string;
  readonly consumersMax: number;
  readonly bytesMax: number;
}

export function readConsume(payload: Buffer, at: number): ConsumeCommand {
  const tagBytes = payload[at + 2]!;
  return {
    flags: payload[at + 1]!,
    consumer: payload.readUInt32LE(at + 4),
    queue: payload.readUInt32LE(at + 8),
    unsettledMax: payload.readUInt32LE(at + 12),
    grantedTo: readU64(payload, at + 16),
    priority: payload.readInt32LE(at + 24),
    tag: payload.toString('utf8', at + 28, at + 28 + tagBytes),
  };
}
export function readLeaseMilliseconds(payload: Buffer, at: number): number {
  return payload.readUInt32LE(at + fixedBytes[CommandKind.consume] + payload[at + 2]!);
}
export interface ReceivedCommand {
  readonly flags: number;
  readonly operation: SettleOperation;
  readonly queue: number;
  readonly index: number;
  readonly ordinal: number;
  /** How often the message was received, the named receive included. */
  readonly receives: number;
  /** To extend the lease: it ends this long after the entry. 0: it ends now, like one that expired. */
  readonly milliseconds: number;
}
export const readReceived = (payload: Buffer, at: number): ReceivedCommand => ({
  flags: payload[at + 1]!,
  operation: payload[at + 2] as SettleOperation,
  queue: payload.readUInt32LE(at + 4),
  index: readU64(payload, at + 8),
  ordinal: payload.readUInt32LE(at + 16),
  receives: payload.readUInt32LE(at + 20),
  milliseconds: payload.readUInt32LE(at + 24),
});
export const readCancel = (payload: Buffer, at: number) => ({
  flags: payload[at + 1]!,
  consumer: payload.readUInt32LE(at + 4),
});
export const readCredit = (payload: Buffer, at: number) => ({
  reserveMax: payload.readUInt16LE(at + 2),
  consumer: payload.readUInt32LE(at + 4),
  unsettledMax: payload.readUInt32LE(at + 8),
  grantedTo: readU64(payload, at + 12),
});
export const readGet = (payload: Buffer, at: number) => ({
  flags: payload[at + 1]!,
  consumer: payload.readUInt32LE(at + 4),
  queue: payload.readUInt32LE(at + 8),
});
/** A `pick` begins like a `get`. */
export const readPicked = (payload: Buffer, at: number) => ({
  ordinal: payload.readUInt32LE(at + 12),
  index: readU64(payload, at + 16),
});
export interface CommitCommand {
  readonly flags: number;
  /** A number among the node's consumers, for the `Tickets` of relayed messages; 0: none are relayed. */
  readonly ticket: number;
  /** Uid of the virtual host in which the messages are relayed. */
  readonly vhost: number;
  /** Publishes that belong to the transaction: the next commands. `relayed` of them are for queues of other groups: the first ones, unless they carry routes. */
  readonly following: number;
  readonly relayed: number;
  /** Where the transaction's settlements begin. They are written as in the settle section. */
  readonly settlesAt: number;
  /** Where the transaction's settlements end. */
  readonly end: number;
}

export function readCommit(payload: Buffer, at: number): CommitCommand {
  const settlesAt = at + commitBytes;
  return {
    flags: payload[at + 1]!,
    ticket: payload.readUInt32LE(at + 4),
    vhost: payload.readUInt32LE(at + 20),
    following: payload.readUInt32LE(at + 12),
    relayed: payload.readUInt32LE(at + 16),
    settlesAt,
    end: settlesAt + settleRecordBytes * payload.readUInt32LE(at + 8),
  };
}

/** The JSON of a `redrive` command. */
export interface RedriveRequest {
  /** Uid of the queue. */
  readonly queue: number;
  /** The queue to move its messages to; null: each goes to where it died. Left out: cancels the redrive. */
  readonly to?: string | null;
  readonly perSecond?: number;
}

/** Reads a `purge` or `remove`. */
export const readQueueCommand = (payload: Buffer, at: number) => ({
  flags: payload[at + 1]!,
  queue: payload.readUInt32LE(at + 4),
});
/** The JSON text of a `changes`, `metadata` or `route` command. */
export function readJson(payload: Buffer, at: number): string {
  const start = at + fixedBytes[payload[at] as CommandKind];
  return payload.toString('utf8', start, start + payload.readUInt32LE(at + 4));
}
export const readChangesVersion = (payload: Buffer, at: number) => readU64(payload, at + 8);
/** The bytes in a `part` command, as a view of the payload. */
export function readPart(payload: Buffer, at: number) {
  const start = at + fixedBytes[CommandKind.part];
  return { flags: payload[at + 1]!, bytes: payload.subarray(start, start + payload.readUInt32LE(at + 4)) };
}
export const readSuspect = (payload: Buffer, at: number) => ({
  flags: payload[at + 1]!,
  node: payload.readUInt32LE(at + 4),
  incarnation: readU64(payload, at + 8),
});
export const readPlace = (payload: Buffer, at: number) => {
  const nameAt = at + fixedBytes[CommandKind.place];
  return {
    stream: payload.readUInt32LE(at + 4),
    flags: payload[at + 2]!,
    next: readU64(payload, at + 8),
    name: payload.toString('utf8', nameAt, nameAt + payload[at + 1]!),
  };
};
/** The stream of a `consumerGroup`, `entries`, `transaction` or `restoreStep` command. `readJson` reads the rest. */
export const readGroupStream = (payload: Buffer, at: number): number => payload.readUInt32LE(at + 8);
export const readTrim = (payload: Buffer, at: number) => ({
  stream: payload.readUInt32LE(at + 4),
  offset: readU64(payload, at + 8),
});
export const readCloseRange = (payload: Buffer, at: number): number => payload.readUInt32LE(at + 4);
/** Reads a `done` or `refused`. */
export const readRow = (payload: Buffer, at: number) => ({
  target: payload.readUInt32LE(at + 4),
  row: readU64(payload, at + 8),
});
/** `after`: the previous row for the same target. The publish is at `publishOffset`. */
export const readTransfer = (payload: Buffer, at: number) => ({
  flags: payload[at + 1]!,
  source: payload.readUInt32LE(at + 4),
  after: readU64(payload, at + 8),
  row: readU64(payload, at + 16),
});

/** What a restored message has besides its publish. */
export interface RestoredHead {
  /** Tells the restore of one queue or stream of one backup from all others. */
  readonly series: number;
  /** The message counts only at this position of its series: the messages that a queue has taken, or the next offset of a stream. */
  readonly after: number;
  /** The offset of a record; 0 in a queue. */
  readonly offset: number;
  /** When a record was stored, or a delayed message is due; 0: the message is ready. */
  readonly time: number;
  /** The next delivery has the redelivered flag. */
  readonly wasOut: boolean;
  /** The `frontEnd` of a list, and four times its `usualFrontEnd`; 0: the queue was never used as a list. */
  readonly ends: number;
}
export const readRestored = (payload: Buffer, at: number): RestoredHead => ({
  wasOut: payload[at + 1] === 1,
  ends: payload[at + 2]!,
  series: readU64(payload, at + 8),
  after: readU64(payload, at + 16),
  offset: readU64(payload, at + 24),
  time: readU64(payload, at + 32),
});
