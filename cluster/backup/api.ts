// What a backup and a restore ask of the cluster, through any node. Types, and their error.
//
// A *cut* is what one Raft group held at one moment, as frames (`frames.ts`). A node with a replica keeps it until it was read, page by page.

import type { RestoreAnswer, RestoreStep } from '../machine/streams/restoration.ts';

/** `unavailable`: the same request may succeed later. `ended`: the cut is gone. `invalid`: the request is wrong. */
export class BackupError extends Error {
  readonly code: 'unavailable' | 'ended' | 'invalid';

  constructor(code: BackupError['code'], message: string) {
    super(message);
    this.code = code;
  }
}

export interface BackupLimits {
  /** A node gives up the cuts of a backup that is silent for this long. No step of a backup may take longer. */
  readonly idleMilliseconds: number;
  /** Cuts that a node keeps at a time. */
  readonly cutsMax: number;
}

export interface CutRequest {
  /** Names the backup. */
  readonly backup: string;
  readonly group: number;
  /** `messages`: of a shard. `offsets`: the consumer groups that a group of streams keeps. `streams`: its streams, without their records. */
  readonly subject: 'messages' | 'offsets' | 'streams';
  /** For `streams`: the uid of the only one. */
  readonly stream?: number | undefined;
}

export interface CutHandle {
  /** The node that keeps the cut. */
  readonly node: number;
  readonly cut: string;
  /** The cut's moment, in milliseconds since 1970. */
  readonly time: number;
}

export interface RecordsRead {
  /** Whole records, in blocks as in a segment. */
  readonly blocks: readonly Buffer[];
  /** Where the next read begins. */
  readonly next: number;
  /** No node has the records up to `next`, and there are no blocks. */
  readonly isLost: boolean;
}

/** The last entry of a log. */
export type LogEnd = readonly [term: number, index: number];

/** All calls reject with a `BackupError`. */
export interface Backups {
  /** Where the log of each group ended when this node was rescued. Null: it is part of its cluster. */
  readonly rescuedLogs: ReadonlyMap<number, LogEnd> | null;
  /** Resolves once the metadata here has all that was confirmed before the call. */
  catchUp(): Promise<void>;
  /** The cut has all that its group had confirmed before the call. Null: the group is gone. */
  cut(request: CutRequest): Promise<CutHandle | null>;
  /** Pages count from 0. The next page can be read, or the last one again. An empty page ends the cut. */
  page(cut: Omit<CutHandle, 'time'>, page: number): Promise<Buffer>;
  /** Keeps the cuts of a backup on all nodes for `idleMilliseconds` more, or ends them. */
  keep(backup: string, isKept: boolean): Promise<void>;
  /** Some of the records [from, end) of a stream, also uncommitted ones. Null: the stream was deleted. */
  records(stream: number, from: number, end: number): Promise<RecordsRead | null>;
}

/** A series brings one queue or stream of one backup into this cluster (`RestoredHead`). */
export interface RestoreTarget {
  readonly series: number;
  readonly group: number;
  /** 0: the delayed messages that exchanges keep. */
  readonly uid: number;
  /** Uid of the virtual host. */
  readonly vhost: number;
}

/** All calls reject with a `BackupError`, and can be repeated. */
export interface Restores {
  /** The number of messages that a queue has taken of the series. */
  position(target: RestoreTarget): Promise<number>;
  /** Adds frames of messages to a queue, or blocks of records to a stream, as far as it lacks them. `after`: its position before them. Returns the one after them. */
  load(target: RestoreTarget, after: number, bytes: Buffer): Promise<number>;
  step(group: number, stream: number, step: RestoreStep): Promise<RestoreAnswer>;
}
