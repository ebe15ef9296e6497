// The batch: what one origin (a node's incarnation, or a group) asks of one group. It is the payload of one log entry.
//
//   header (56) | commands | ordinal table (u32 offset of each command) | settle section
//
//   settle record (24): u8 operation, u8 flags, u16 0, u32 consumer, u64 first lease ordinal, u32 count, u32 0
//
// Numbers are little-endian. The origin makes the bytes once, and they are the same on the wire, in every replica's log and in memory. The settle
// section is applied first, so that an acknowledgement never waits behind publishes. A command is identified by its ordinal, which is its place in
// the batch. A message is always identified by (entry index, ordinal), never by an offset.
//
// PURE. A batch is untrusted until `checkBatch` has returned null for it: leaders check before they append, machines before they apply.

import { dataViewOf, readU32, readU64 } from './bytes.ts';
import {
  CommandKind,
  commandBytes,
  largeMessageBytes,
  PublishFlag,
  publishLayout,
  settleRecordBytes,
  valueBytes,
} from './commands.ts';
import { encodeRemains, pieceOfBatch, pieceOfRemains, remainsCount, remainsOffset, remainsVersion } from './remains.ts';

export const batchVersion = 1;
export const batchHeaderBytes = 56;
export const commandsPerBatchMax = 65_535;
/** Maximum of leases in the settle section of a batch, which bounds the cost of applying an entry. */
export const settlesPerBatchMax = 131_072;

export const OriginKind = { node: 1, group: 2 } as const;
export type OriginKind = (typeof OriginKind)[keyof typeof OriginKind];

export interface Origin {
  readonly kind: OriginKind;
  /** Node number or group id. */
  readonly id: number;
  readonly incarnation: number;
}

export interface BatchHeader extends Origin {
  /** Per pipe (origin × target group), from 1, without gaps. */
  readonly sequence: number;
  /** The version (index) of the metadata that this batch was routed by. */
  readonly metadataVersion: number;
  /** The origin has received all results of batches up to this sequence. */
  readonly resultsAcknowledged: number;
  readonly commandCount: number;
  readonly tableOffset: number;
  readonly settleOffset: number;
  readonly settleCount: number;
}

/** Number of commands in a batch, without its settlements. */
export const commandCountOf = (payload: Buffer): number => payload.readUInt32LE(44);

/** The batch must be at least as long as its header. */
export function readBatchHeader(payload: Buffer): BatchHeader {
  const settleBytes = readU32(payload, 40);
  const commandCount = readU32(payload, 44);
  const tableOffset = readU32(payload, 48);
  return {
    kind: payload[1] as OriginKind,
    id: readU32(payload, 4),
    incarnation: readU64(payload, 8),
    sequence: readU64(payload, 16),
    metadataVersion: readU64(payload, 24),
    resultsAcknowledged: readU64(payload, 32),
    commandCount,
    tableOffset,
    settleOffset: tableOffset + 4 * commandCount,
    settleCount: settleBytes / settleRecordBytes,
  };
}

/** Only the first commands of a batch are searched for a small message, because a batch of large messages has few commands. */
const commandsLookedAt = 16;

/** True if the batch publishes a message below `largeMessageBytes`. */
export function hasSmallMessage(payload: Buffer): boolean {
  const count = Math.min(commandCountOf(payload), commandsLookedAt);
  for (let ordinal = 0; ordinal < count; ordinal++) {
    const start = commandOffset(payload, ordinal);
    const at = payload[start] === CommandKind.value ? start + valueBytes : start;
    if (payload[at] !== CommandKind.publish || (payload[at + publishLayout.flags]! & PublishFlag.parts) !== 0) continue;
    if (readU32(payload, at + publishLayout.bodyBytes) < largeMessageBytes) return true;
  }
  return false;
}

/** Offset of a command in its payload; -1 if the payload was reduced and no longer has it. */
export function commandOffset(payload: Buffer, ordinal: number): number {
  if (payload[0] === remainsVersion) return remainsOffset(payload, ordinal);
  return readU32(payload, readU32(payload, 48) + 4 * ordinal);
}

/** Offset of a command in its payload, for any ordinal: -1 if there is no such command. */
export function findCommand(payload: Buffer, ordinal: number): number {
  if (payload[0] !== remainsVersion && ordinal >= readU32(payload, 44)) return -1;
  return commandOffset(payload, ordinal);
}

/**
 * Reduces a payload to these live messages (ordinals, ascending). The payload must be a checked batch, or one that was reduced before. Returns the
 * payload itself if that would save less than an eighth.
 */
export function remainsOf(payload: Buffer, ordinals: Iterable<number>): Buffer {
  const isRemains = payload[0] === remainsVersion;
  const count = isRemains ? remainsCount(payload) : readU32(payload, 44);
  const tableOffset = readU32(payload, 48);
  const pieces = [];
  let bytes = 0;
  for (const ordinal of ordinals) {
    const piece = isRemains ? pieceOfRemains(payload, ordinal) : pieceOfBatch(payload, tableOffset, count, ordinal);
    if (piece === null) continue;
    pieces.push(piece);
    bytes += piece.to - piece.from;
  }
  return bytes > (payload.length * 7) / 8 ? payload : encodeRemains(payload, pieces);
}

/** Why a batch is malformed, or null. Linear in the number of commands; never throws. */
export function checkBatch(payload: Buffer): string | null {
  if (payload.length < batchHeaderBytes) return 'batch is shorter than its header';
  if (payload[0] !== batchVersion) return `batch version ${payload[0]} is not known`;
  if (payload[1] !== OriginKind.node && payload[1] !== OriginKind.group)
    return `origin kind ${payload[1]} is not known`;
  // The payload is read through a view, because its reads take a tenth of the time of Buffer's methods (measured).
  const view = dataViewOf(payload);
  for (let at = 8; at <= 32; at += 8)
    if (view.getUint32(at + 4, true) >= 0x20_0000) return 'number over 2^53 in the batch header';
  const settleBytes = view.getUint32(40, true);
  const count = view.getUint32(44, true);
  const tableOffset = view.getUint32(48, true);
  if (count > commandsPerBatchMax) return 'too many commands in a batch';
  if (settleBytes % settleRecordBytes !== 0) return 'settle section has a broken length';
  if (tableOffset + 4 * count + settleBytes !== payload.length) return 'batch sections do not add up to its length';
  let at = batchHeaderBytes;
  for (let ordinal = 0; ordinal < count; ordinal++) {
    if (view.getUint32(tableOffset + 4 * ordinal, true) !== at) return 'ordinal table does not match the commands';
    const bytes = at < tableOffset ? commandBytes(view, at, tableOffset) : -1;
    if (bytes < 0 || at + bytes > tableOffset) return `command ${ordinal} is malformed`;
    at += bytes;
  }
  if (at !== tableOffset) return 'bytes between commands and ordinal table';
  let settles = 0;
  for (let s = tableOffset + 4 * count; s < payload.length; s += settleRecordBytes) {
    const operation = view.getUint8(s);
    if (operation < 1 || operation > 4) return `settle operation ${operation} is not known`;
    if (view.getUint32(s + 12, true) >= 0x20_0000) return 'number over 2^53 in a settle record';
    settles += view.getUint32(s + 16, true);
  }
  if (settles > settlesPerBatchMax) return 'too many settlements in a batch';
  return null;
}
