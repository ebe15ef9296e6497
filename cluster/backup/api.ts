// What a backup and a restore request from the cluster, through any node. Types, and their error.
//
// A *cut* is the state of all Raft groups at one instant (`instant.ts`). Nodes keep copies of that state until the backup has read them.

import type { MetadataView } from '../machine/metadata-types.ts';
import type { PublisherState, RestoreAnswer, RestoreStep } from '../machine/streams/restoration.ts';

/** `unavailable`: the same request may succeed later. `ended`: the cut is gone. `invalid`: the request is wrong. */
export class BackupError extends Error {
  readonly code: 'unavailable' | 'ended' | 'invalid';

  constructor(code: BackupError['code'], message: string) {
    super(message);
    this.code = code;
  }
}

export interface BackupLimits {
  /** A node releases the cut of a backup that is silent for this long. No step of a backup may take longer. */
  readonly idleMilliseconds: number;
  /** The number of copies of groups that a node keeps at a time. */
  readonly cutsMax: number;
}

/** The part of the cluster that a backup saves: a virtual host, or one topic or queue in it. */
export interface Scope {
  readonly vhost: string;
  readonly topic?: string | undefined;
  readonly queue?: string | undefined;
}

/** One group's part of a cut. */
export interface GroupCut {
  readonly cut: string;
  readonly group: number;
  /** The node that keeps the copy. */
  readonly node: number;
}

export interface Cut {
  /** The instant, in milliseconds since 1970. */
  readonly time: number;
  readonly metadata: GroupCut;
  readonly shards: readonly GroupCut[];
  readonly streams: readonly GroupCut[];
}

export interface RecordsRead {
  /** Complete records, in blocks as in a segment. */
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
  /** Cuts the cluster at an instant during the call. A rescued node leaves out the groups of which it has no working replica. */
  cut(backup: string, scope: Scope | null): Promise<Cut>;
  /** The metadata at the instant of a cut. */
  metadata(part: GroupCut): Promise<MetadataView>;
  /** Returns frames (`frames.ts`). Pages count from 0. The next page can be read, or the last one again. An empty page is the end. */
  page(part: GroupCut, page: number): Promise<Buffer>;
  /** Some of the records [from, end) that a stream had at the instant of a cut, also uncommitted ones. */
  records(part: GroupCut, stream: number, from: number, end: number): Promise<RecordsRead>;
  /** Keeps the cuts of a backup on all nodes for `idleMilliseconds` more, or releases them. */
  keep(backup: string, isKept: boolean): Promise<void>;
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
  /** Adds deduplication ids or a list timeout to a queue that the restore holds. */
  addState(target: RestoreTarget, state: PublisherState): Promise<void>;
  step(group: number, stream: number, step: RestoreStep): Promise<RestoreAnswer>;
}
