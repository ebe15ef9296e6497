// Sends followers what they lack of a group's log: entries, and pieces of snapshots.
//
//   append → its entries are in the log's memory → sent at once
//                               on disk, or it is a learner's → read and sent in order, as fast as the pace allows
//            it has only a commit index that no client there waits for → sent with the next entries, or with the next tick
//
// State owned: appends that wait for the disk, for the pace or for a tick. Invariant: appends for one follower leave in the order in which the core
// made them, except for commit indices that a later one replaces.

import type { OutgoingMessage } from '#raft-ts';
import { isDamage } from '../log/index.ts';
import type { Log, LogEntry } from '../log/types.ts';
import type { Replica } from '../replica/replica.ts';
import type { Lane } from '../transport/types.ts';
import type { Pace } from './pace.ts';
import * as wire from './wire.ts';

type Append = Extract<OutgoingMessage, { kind: 'append' }>;
type SnapshotChunk = Extract<OutgoingMessage, { kind: 'snapshotChunk' }>;

export interface EntryMailContext {
  readonly log: Log;
  /** The groups that have a replica here. */
  readonly groups: ReadonlyMap<number, Replica>;
  /** Limits how fast learners get the entries that they lack. */
  readonly pace: Pace;
  /** False if there is no way to the node now, or the lane is full. */
  post(node: number, lane: Lane, kind: number, pieces: readonly Uint8Array[]): boolean;
}

export class EntryMail {
  readonly #context: EntryMailContext;
  /** Commit indices that can wait for the next tick: the newest per group and follower. */
  readonly #lazy = new Map<string, Append>();
  /** Appends per group and follower, while one of them is being read from disk or waits for the pace. */
  readonly #cold = new Map<string, ColdAppends>();
  /** Per group and follower: the chunk of a snapshot to send once the pace allows it. */
  readonly #chunks = new Map<string, SnapshotChunk>();

  constructor(context: EntryMailContext) {
    this.#context = context;
  }

  tick(): void {
    for (const message of this.#lazy.values()) this.#post(message, []);
    this.#lazy.clear();
  }

  /** The core repeats a request for a chunk that is not answered in time, also one that waits here: so the newest request counts. */
  sendChunk(message: SnapshotChunk): void {
    const key = `${message.group}/${message.to}`;
    const isWaiting = this.#chunks.has(key);
    this.#chunks.set(key, message);
    if (isWaiting) return;
    this.#context.pace.run(message.group, message.to, () => {
      const chunk = this.#chunks.get(key)!;
      this.#chunks.delete(key);
      this.#context.post(chunk.to, 'bulk', wire.FrameKind.snapshot, wire.encodeSnapshotChunk(chunk));
      return chunk.bytes.length;
    });
  }

  sendAppend(message: Append): void {
    const key = `${message.group}/${message.to}`;
    const queue = this.#cold.get(key);
    if (queue !== undefined) return queue.add(message);
    if (message.notice && this.#context.groups.get(message.group)?.isAwaited(message.to) !== true) {
      // No client on the follower's node waits for the commit index: it is sent with the next entries, or by the timer.
      this.#lazy.set(key, message);
      return;
    }
    this.#lazy.delete(key);
    const entries = this.#context.pace.isPaced(message.group, message.to)
      ? null
      : cachedEntries(this.#context.log, message);
    if (entries !== null) return this.#post(message, entries);
    const cold = new ColdAppends();
    cold.add(message);
    this.#cold.set(key, cold);
    this.#nextCold(key, cold, message);
  }

  /** The next entries for a learner may have to wait; later ones wait behind them. */
  #nextCold(key: string, cold: ColdAppends, { group, to }: Append): void {
    if (cold.isEmpty) this.#cold.delete(key);
    else
      this.#context.pace.run(group, to, () => {
        this.#readCold(key, cold, cold.take());
        return 0;
      });
  }

  #readCold(key: string, cold: ColdAppends, message: Append): void {
    const next = (entries: readonly LogEntry[] | null) => {
      if (entries !== null) this.#post(message, entries);
      this.#nextCold(key, cold, message);
    };
    // This append is of an earlier term, or its replica was dropped: it is not worth a read from the slow disk.
    const group = this.#context.groups.get(message.group);
    if (group === undefined || message.term < group.raft.term) return next(null);
    if (message.last < message.first) return next([]);
    // If the entries were compacted, the append counts as a lost message: the core notices and sends another one.
    this.#context.log.read(message.group, message.first, message.last, Number.MAX_SAFE_INTEGER, (error, entries) => {
      if (error !== null && isDamage(error)) group.halt(error);
      next(error === null ? entries : null);
    });
  }

  #post(message: Append, entries: readonly LogEntry[]): void {
    // The entries were truncated after this leader lost its term. The core requires that such an append is dropped.
    const last = entries[entries.length - 1];
    if (last !== undefined && last.term !== message.lastTerm) return;
    if (this.#context.pace.isPaced(message.group, message.to)) {
      let bytes = 0;
      for (const entry of entries) bytes += entry.bytes;
      this.#context.pace.spent(message.group, message.to, bytes);
    }
    if (this.#context.post(message.to, 'bulk', wire.FrameKind.append, wire.encodeAppend(message, entries)))
      this.#context.groups.get(message.group)?.commitSent(message.to, message.commit);
  }
}

/** The entries named by an append; null if some must be read from disk first. */
function cachedEntries(log: Log, message: Append): LogEntry[] | null {
  const entries: LogEntry[] = [];
  for (let index = message.first; index <= message.last; index++) {
    const entry = log.cached(message.group, index);
    if (entry === undefined) return null;
    entries.push(entry);
  }
  return entries;
}

/** Appends whose entries must be read from disk, in order. */
class ColdAppends {
  readonly #waiting: Append[] = [];

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  add(message: Append): void {
    const waiting = this.#waiting;
    const { first, last, notice } = message;
    // The core restarts at `first`, and repeats that with each heartbeat until it is answered: earlier appends from there on are obsolete.
    if (last >= first) while (waiting.length > 0 && waiting.at(-1)!.first >= first) waiting.pop();
    else if (notice && waiting.at(-1)?.notice === true) waiting.pop();
    waiting.push(message);
  }

  take(): Append {
    return this.#waiting.shift()!;
  }
}
