// Creates a snapshot from another node, for a log with random operations (`run.ts`): the sender's state as a stream, and the receiver's side.
//
// The snapshot contradicts all entries of the receiver above `liveAbove`, like those of a deposed leader. Earlier writes may still be pending: the
// installation relies only on the log for the order. State owned: none. The sender is a log of its own, on a disk that is dropped with it.

import { openLog } from '../../../cluster/log/index.ts';
import type { Log, LogEntry, SnapshotStaging } from '../../../cluster/log/types.ts';
import { piecesOf } from '../../../cluster/machine/snapshot-pieces.ts';
import type { Clock } from '../../../cluster/ports.ts';
import { createMemoryDisk } from '../../support/memory-disk.ts';
import { append, configuration, drain, entry, installed, options, origin, write } from './support.ts';

export interface Sent {
  readonly group: number;
  readonly index: number;
  readonly term: number;
  /** Up to here the receiver has the sender's entries. */
  readonly liveAbove: number;
  /** Sizes of the entries after `liveAbove`, all of this term. */
  readonly lengths: readonly number[];
  /** Indices of the live entries after `liveAbove`. */
  readonly live: readonly number[];
}

/** Returns a stream with the sender's snapshot. */
export async function streamOf(sent: Sent, clock: Clock): Promise<Buffer> {
  const { group, index, term, liveAbove, lengths, live } = sent;
  const { log } = await openLog(createMemoryDisk().mount(), clock, options());
  log.createGroup(group, 1, origin);
  const before: LogEntry[] = Array.from({ length: liveAbove }, (_, i) => entry(group, i + 1, 1, 0));
  const behind = lengths.map((bytes, i) => entry(group, liveAbove + 1 + i, term, bytes));
  await append(log, write(group, { entries: [...before, ...behind] }));
  await log.saveSnapshot(group, { index, term, configuration }, piecesOf([Buffer.alloc(700, index)]));
  const reader = await log.openSnapshotStream(group, live, liveAbove);
  return drain(reader, 1 << 20);
}

/** Resolves when the snapshot is installed. */
export async function receive(log: Log, { group, index, term }: Sent, stream: Buffer): Promise<void> {
  const staging = await log.createSnapshotStaging(group, { index, term, configuration });
  const middle = stream.length >> 1;
  await written(staging, 0, stream.subarray(0, middle));
  await written(staging, middle, stream.subarray(middle));
  await installed(staging);
}

function written(staging: SnapshotStaging, offset: number, bytes: Buffer): Promise<void> {
  return new Promise((resolve, reject) =>
    staging.write(offset, bytes, (error) => (error === null ? resolve() : reject(error))),
  );
}
