// The copies of Raft groups that this node keeps for backups.
//
//   reserve → copy the machine's state at the index of the cut → first read: restore the copy into a spare machine → pages and records → release
//
// The log and the segments keep every message that a copy refers to, whatever happens to the queue or stream afterwards.
//
// State owned: the copies. A copy is released when its backup ends or falls silent, or when it keeps space from a disk that fills up. The copy of a
// shard also frees the log with its last page.
//
// Invariant: a copy returns every message of its instant, or fails.

import type { Background } from '../background/background.ts';
import { nextTurn } from '../log/whole-files.ts';
import type { Machine } from '../machine/machine.ts';
import { StreamMachine } from '../machine/streams/stream-machine.ts';
import type { ClusterLimits } from '../options.ts';
import type { Clock } from '../ports.ts';
import type { Replica } from '../replica/replica.ts';
import type { CopyPermit } from '../replica/snapshots.ts';
import { BackupError } from './api.ts';
import { type Handoffs, handoffsOf } from './handoffs.ts';
import type { Indexes } from './instant.ts';

export interface CopiesContext {
  readonly limits: ClusterLimits;
  readonly clock: Clock;
  readonly background: Background;
  readonly groups: ReadonlyMap<number, Replica>;
  createMachine(group: number): Machine;
  /** True while the disk is near its alarm. */
  isShortOfRoom(): boolean;
  /** Bytes that the logs have taken. */
  written(): number;
}

export interface Copy {
  readonly replica: Replica;
  /** The log must keep the messages of the entries up to this index; 0: none. */
  keptTo: number;
  /** For a group of streams: the segments up to this range must stay as they are. */
  keptRange: number;
  readonly permit: CopyPermit;
  /** Null until the index of the cut is known. */
  taken: Promise<{ readonly pieces: Buffer[]; readonly handoffs: Handoffs } | null> | null;
}

/** This node's copies for one attempt to cut the cluster. */
export interface Kept {
  readonly backup: string;
  readonly coordinator: number;
  readonly copies: Map<number, Copy>;
  readonly writtenBefore: number;
  usedAt: number;
  /** Why the copies were released early. */
  problem: string | null;
}

/** Steps of restoring between two pauses: about two milliseconds. */
const restoreSteps = 8;

export class Copies {
  readonly #context: CopiesContext;
  readonly #kept = new Map<string, Kept>();

  constructor(context: CopiesContext) {
    this.#context = context;
  }

  keptTo(group: number): number {
    return this.#highest(group, 'keptTo');
  }

  keptRange(group: number): number {
    return this.#highest(group, 'keptRange');
  }

  #highest(group: number, field: 'keptTo' | 'keptRange'): number {
    let highest = 0;
    for (const { copies } of this.#kept.values()) highest = Math.max(highest, copies.get(group)?.[field] ?? 0);
    return highest;
  }

  async reserve(cut: string, backup: string, coordinator: number, groups: readonly number[]): Promise<void> {
    const { clock, limits, written } = this.#context;
    const count = [...this.#kept.values()].reduce((sum, { copies }) => sum + copies.size, groups.length);
    if (count > limits.backup.cutsMax)
      throw new BackupError(
        'unavailable',
        `each backup needs a point-in-time copy of every Raft group that it reads. With this backup, the node would hold ${count} copies, which exceeds backup.cuts.max: wait for other backups to finish, or raise the setting`,
      );
    const kept: Kept = {
      backup,
      coordinator,
      copies: new Map(),
      writtenBefore: written(),
      usedAt: clock.now(),
      problem: null,
    };
    this.#kept.set(cut, kept);
    for (const group of groups) {
      const replica = this.#context.groups.get(group);
      if (replica === undefined)
        throw new BackupError(
          'unavailable',
          `the backup was about to read a replica of Raft group ${group} that is no longer on this node. Try again`,
        );
      const permit = await replica.permitCopy();
      if (kept.problem !== null) return permit.cancel();
      kept.copies.set(group, { replica, keptTo: 0, keptRange: 0, permit, taken: null });
    }
  }

  /** Each replica is copied when it has applied the entry at its index. */
  begin(cut: string, indexes: Indexes): void {
    const { clock } = this.#context;
    for (const [group, index] of indexes) {
      const copy = this.#kept.get(cut)?.copies.get(group);
      if (copy === undefined || copy.taken !== null) continue;
      const { machine } = copy.replica;
      let handoffs: Handoffs;
      const onReached = () => {
        handoffs = handoffsOf(group, machine);
        copy.keptTo = index;
        if (machine instanceof StreamMachine) copy.keptRange = machine.ranges.last;
      };
      copy.taken = copy.permit
        .copyAt(index, onReached, () => nextTurn(clock))
        .then((pieces) => pieces && { pieces, handoffs });
    }
  }

  /** Resolves when all copies of the cut are complete. */
  handoffs(cut: string): Promise<Handoffs[]> {
    return Promise.all(Array.from(this.use(cut).copies.values(), async (copy) => (await takenOf(copy)).handoffs));
  }

  /** Throws if the cut was released. */
  use(cut: string): Kept {
    const kept = this.#kept.get(cut);
    if (kept === undefined || kept.problem !== null) {
      const unknown =
        'the node has discarded the snapshot that this backup was reading: either the node has restarted, or the backup was idle for longer than backup.idle.seconds';
      throw new BackupError('ended', kept?.problem ?? unknown);
    }
    kept.usedAt = this.#context.clock.now();
    return kept;
  }

  /** Restores a snapshot into a spare machine, and empties `pieces`. */
  async spareOf(group: number, pieces: Buffer[]): Promise<Machine> {
    const { background, createMachine } = this.#context;
    const machine = createMachine(group);
    const restoring = machine.restoring();
    const work = background.begin();
    for (let steps = 0; pieces.length > 0;) {
      restoring.add(pieces.shift()!, pieces.length === 0);
      while (restoring.step()) if (++steps % restoreSteps === 0) await work.rest();
    }
    restoring.finish();
    return machine;
  }

  /** `cut`: undefined for all cuts of the backup. */
  keep(backup: string, isKept: boolean, cut?: string): void {
    for (const [name, kept] of this.#kept) {
      if (kept.backup !== backup || name !== (cut ?? name)) continue;
      if (isKept) kept.usedAt = this.#context.clock.now();
      else this.#forget(name, kept, 'the backup has ended');
    }
  }

  /** Called every now and then. */
  drive(): void {
    const { clock, limits, isShortOfRoom, written } = this.#context;
    for (const [name, kept] of this.#kept) {
      const copies = [...kept.copies.values()];
      // A permit stops the replica's snapshots, so it must not wait long for a coordinator that has died.
      const isWaiting = copies.some(({ keptTo, taken }) => keptTo === 0 && taken === null);
      const idleMax = limits.backup.idleMilliseconds / (isWaiting ? 4 : 1);
      if (clock.now() - kept.usedAt > idleMax) this.#forget(name, kept, 'the backup was idle for too long');
      else if (
        copies.some(({ keptTo }) => keptTo > 0) &&
        isShortOfRoom() &&
        written() - kept.writtenBefore > limits.log.fileBytesMax
      )
        release(
          kept,
          'the backup was stopped, because the disk is nearly full. While a backup runs, the node cannot delete old data files to free space. Free some space or stop the publishers, and then start a new backup',
        );
    }
  }

  #forget(name: string, kept: Kept, problem: string): void {
    release(kept, problem);
    this.#kept.delete(name);
  }
}

export async function takenOf({ taken, replica }: Copy): Promise<NonNullable<Awaited<Copy['taken']>>> {
  const result = await taken;
  if (result === null)
    throw new BackupError('unavailable', `the replica of Raft group ${replica.id} is being replaced`);
  return result;
}

function release(kept: Kept, problem: string): void {
  kept.problem ??= problem;
  for (const { permit } of kept.copies.values()) permit.cancel();
  kept.copies.clear();
}
