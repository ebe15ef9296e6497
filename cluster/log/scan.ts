// Reads the records of an unsealed log file: the tail that a crash left.
//
// A record with a wrong checksum is a torn write or damage. The records after it decide, because each names the offset that was durable when it was
// written ("synced before"). Above every such offset, the bad bytes were never reported as durable: the file ends before them. Below one, they were:
// that is damage. If only a payload is bad, its group is known; after a bad header nothing can be read any more.
//
// This file only reads. Memory: one window of the file, or one record if that is larger.

import type { DiskFile } from '../ports.ts';
import {
  EntryKind,
  findRecordStart,
  type RecordHeader,
  RecordKind,
  readRecordHeader,
  recordHeaderBytes,
  viewOf,
} from './codec.ts';
import { decodeCheckpoint, decodeConfiguration } from './configuration.ts';
import { LogError } from './errors.ts';
import type { LogFile } from './log-file.ts';
import { openPayload, storedBytes } from './payloads.ts';
import { readBytes } from './whole-files.ts';

const windowBytes = 1024 * 1024;

/** What a scan finds out, in addition to the file's index that it fills. */
export interface Scanned {
  /** Groups with a damaged payload that was durable, each with a description of the damage. */
  readonly damaged: ReadonlyMap<number, string>;
  /** Start of damaged bytes that were durable and whose groups are unknown; -1 if none. */
  readonly hole: number;
  /** By the file's records, all bytes below this offset were durable. Bytes above it may be readable without being on the disk. */
  readonly syncedTo: number;
}

/**
 * Fills the file's index from its records, and sets its `bytes` to the end of the last one. `durableTo`: the bytes below this offset are known to
 * have been durable, whatever the file itself says. `searched`: the result of `findDurableTo` for the end of the records, if it is known.
 */
export async function scanRecords(
  handle: DiskFile,
  file: LogFile,
  durableTo: number,
  searched: number | null = null,
): Promise<Scanned> {
  const damaged = new Map<number, string>();
  let at = file.headerBytes;
  let window: Buffer = Buffer.alloc(0);
  let windowStart = at;
  /** Bytes [at, at + length) of the file, fewer at its end. */
  const bytesAt = async (offset: number, length: number): Promise<Buffer> => {
    if (offset < windowStart || offset + length > windowStart + window.length) {
      window = await readBytes(handle, offset, Math.max(length, windowBytes));
      windowStart = offset;
    }
    return window.subarray(offset - windowStart, Math.min(window.length, offset - windowStart + length));
  };
  const wasDurable = async (offset: number): Promise<boolean> => {
    if (offset < durableTo) return true;
    searched ??= await findDurableTo(handle, file, offset);
    return offset < searched;
  };
  let hole = -1;
  let syncedTo = file.headerBytes;
  for (;;) {
    const head = await bytesAt(at, recordHeaderBytes);
    const header = head.length === 0 ? null : readRecordHeader(head, viewOf(head), 0, file.salt);
    const bytes = recordHeaderBytes + storedBytes(file.cipher, header?.payloadBytes ?? 0);
    if (header === null || at + bytes > handle.size) {
      if (await wasDurable(at)) hole = at;
      break;
    }
    const stored = await bytesAt(at + recordHeaderBytes, bytes - recordHeaderBytes);
    const payload = openPayload(file.cipher, header, stored, at)?.payload ?? null;
    if (payload === null && !(await wasDurable(at))) break;
    const problem = indexRecord(file, header, payload, at);
    if (problem !== null) damaged.set(header.group, `${problem} (${file.path} at byte ${at})`);
    syncedTo = Math.max(syncedTo, header.syncedBefore);
    at += bytes;
  }
  file.bytes = at;
  return { damaged, hole, syncedTo };
}

/** The highest "synced before" offset in the intact records after `bad`; 0 if there is none. */
async function findDurableTo(handle: DiskFile, file: LogFile, bad: number): Promise<number> {
  let durableTo = 0;
  for (let start = bad; start < handle.size; start += windowBytes) {
    const bytes = await readBytes(handle, start, windowBytes + recordHeaderBytes);
    const view = viewOf(bytes);
    const end = Math.min(windowBytes, bytes.length - recordHeaderBytes + 1);
    for (let at = findRecordStart(bytes, 0, end); at >= 0; at = findRecordStart(bytes, at + 1, end)) {
      const header = readRecordHeader(bytes, view, at, file.salt);
      if (header !== null && header.syncedBefore > durableTo) durableTo = header.syncedBefore;
    }
  }
  return durableTo;
}

/** Adds one record to the index. `payload` is null if it is damaged. Returns a description of the damage, or null. */
function indexRecord(file: LogFile, header: RecordHeader, payload: Buffer | null, offset: number): string | null {
  try {
    noteRecord(file, header, payload, offset);
  } catch (error) {
    if (error instanceof LogError) return error.detail;
    throw error;
  }
  return payload === null ? 'a log record that was already flushed to disk is corrupt' : null;
}

function noteRecord(file: LogFile, header: RecordHeader, payload: Buffer | null, offset: number): void {
  const { index } = file;
  const { kind, group, replica } = header;
  switch (kind) {
    case RecordKind.entry:
    case RecordKind.kept: {
      const listed = kind === RecordKind.kept;
      const part = index.group(group, replica);
      if (part.runs.length > 0 && header.index <= part.last)
        throw new LogError('corrupt', `entry ${header.index} of group ${group} appears twice`, file.path, offset);
      index.add(group, replica, header.index, header.term, header.previous, offset, header.payloadBytes, listed);
      if (header.entryKind === EntryKind.configuration && payload !== null)
        part.configurations.set(header.index, decodeConfiguration(payload));
      return;
    }
    case RecordKind.hardState:
      index.group(group, replica).hardState = { term: header.term, vote: header.previous, commit: header.index };
      return;
    case RecordKind.truncation:
      return index.truncate(group, replica, header.index);
    case RecordKind.checkpoint: {
      if (payload === null) return;
      const checkpoint = decodeCheckpoint(payload);
      const position = { index: header.index, term: header.term, configuration: checkpoint.configuration };
      if (header.previous === 0) return index.create(group, replica, position);
      return index.install(group, replica, { ...position, keptFiles: checkpoint.keptFiles }, checkpoint.truncateFrom);
    }
    case RecordKind.reset: {
      if (payload === null) return;
      const reset = { configuration: decodeConfiguration(payload), keptFrom: header.term };
      return index.reset(group, replica, header.index, reset);
    }
    case RecordKind.repaired:
      index.group(group, replica).repairTo = 0;
      return;
    default:
      kind satisfies never;
  }
}
