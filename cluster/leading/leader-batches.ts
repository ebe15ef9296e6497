// Batches that a leader appends to its own group: rows of the metadata, suspicions, routes of dead letters, finished outbox rows, ends of nodes; and
// ticks, which carry only a stamp.
//
// A tick also lets a machine continue work that is too much for one entry (millions of messages that return, expire or are dropped). All replicas do
// that work at the same time, so there is a pause between ticks: other messages need the same processors.
//
// State owned: for each group, the number of its next such batch in this term, and whether it pauses. Nothing is remembered beyond the term: a batch
// stands where the leader appended it, and each command may be repeated without harm.
//
// Invariant: a batch is proposed only while this node leads the group, and commits only if that leadership was real.

import { crc32 } from '../checksums/sums.ts';
import { OriginKind } from '../machine/batch.ts';
import { BatchBuilder } from '../machine/batch-builder.ts';
import type { Clock } from '../ports.ts';
import type { Replica } from '../replica/replica.ts';

const bytesUsual = 4096;
/** An entry that did less work than this was cheap: the next tick follows without a pause. */
const pauseFromWork = 512;

export class LeaderBatches {
  readonly #clock: Clock;
  readonly #pauseMilliseconds: number;
  readonly #tickMilliseconds: number;
  readonly #pausing = new Set<Replica>();
  /** Groups with a timer for work that is due soon. */
  readonly #expecting = new Set<Replica>();
  readonly #next = new Map<number, { readonly term: number; sequence: number }>();
  /** The builder of the next batch; empty between calls. */
  readonly #builder = new BatchBuilder(bytesUsual);

  /** `tickMilliseconds`: between calls of `tick`. */
  constructor(clock: Clock, pauseMilliseconds: number, tickMilliseconds: number) {
    this.#clock = clock;
    this.#pauseMilliseconds = pauseMilliseconds;
    this.#tickMilliseconds = tickMilliseconds;
  }

  /** Appends one batch with what `add` puts into it. False if not possible now. `metadataVersion`: the version that the batch was made by. */
  append(group: Replica, add: (builder: BatchBuilder) => void, metadataVersion = 0): boolean {
    if (!group.leads) return false;
    const { term } = group.raft;
    let next = this.#next.get(group.id);
    if (next === undefined || next.term !== term) {
      next = { term, sequence: 1 };
      this.#next.set(group.id, next);
    }
    add(this.#builder);
    const origin = { kind: OriginKind.group, id: group.id, incarnation: term };
    // No pipe reads the results of these batches.
    const payload = this.#builder.seal(origin, next.sequence, metadataVersion, next.sequence - 1);
    if (!group.propose(payload, crc32(payload))) return false;
    next.sequence++;
    return true;
  }

  /** An entry was applied. Continues leftover work, at once or after a pause; work that is due at a later time is left to the timer. */
  applied(group: Replica): void {
    if (group.machine.due > 0 || this.#pausing.has(group)) return;
    if (group.machine.work < pauseFromWork) return this.#tickIfDue(group);
    this.#pausing.add(group);
    this.#clock.after(this.#pauseMilliseconds, () => {
      this.#pausing.delete(group);
      this.#tickIfDue(group);
    });
  }

  /**
   * Called regularly: appends a tick if work is due in the group. If more is due before the next call, a timer appends one in time: delayed messages
   * that are due together are then ready together.
   */
  tick(group: Replica): void {
    this.#tickIfDue(group);
    const wait = group.machine.due - group.stamp();
    if (!group.leads || wait <= 0 || wait >= this.#tickMilliseconds || this.#expecting.has(group)) return;
    this.#expecting.add(group);
    // One millisecond more, because timers and stamps are rounded.
    this.#clock.after(wait + 1, () => {
      this.#expecting.delete(group);
      this.#tickIfDue(group);
    });
  }

  /** Appends a tick if work is due in the group and no other entry in progress would carry the time. */
  #tickIfDue(group: Replica): void {
    if (!group.leads || group.raft.lastIndex > group.appliedIndex) return;
    if (group.machine.due <= group.stamp()) this.append(group, nothing);
  }
}

function nothing(): void {}
