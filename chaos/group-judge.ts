// Checks what the members of one consumer group see of a topic: no record is skipped, and no stored offset is forgotten. Pure.
//
// Records may come again after a rebalance: those that no member has committed, and what a member that was replaced still has in hand.
//
// State owned: by partition, the offset up to which records were seen without a gap, and the highest one that was committed.

import type { Violation, ViolationKind } from '../test/history/violations.ts';

const violationsMax = 100;

export class GroupJudge {
  readonly #topic: string;
  readonly #seen: number[];
  readonly #committed: number[];
  /** By member: for each partition that it was just given, the offset that had been committed by then. */
  readonly #given = new Map<string, Map<number, number>>();
  #reads = 0;
  readonly violations: Violation[] = [];

  constructor(topic: string, partitions: number) {
    this.#topic = topic;
    this.#seen = Array(partitions).fill(0);
    this.#committed = Array(partitions).fill(0);
  }

  /** True if the members have seen all records up to these offsets. */
  hasAll(ends: readonly number[]): boolean {
    return ends.every((end, partition) => this.#seen[partition]! >= end);
  }

  /** The member is about to ask where these partitions continue. */
  given(member: string, partitions: readonly number[]): void {
    this.#given.set(member, new Map(partitions.map((partition) => [partition, this.#committed[partition]!])));
  }

  read(member: string, partition: number, offset: number): void {
    this.#reads++;
    const given = this.#given.get(member);
    const committed = given?.get(partition);
    given?.delete(partition);
    const place = `${this.#topic}-${partition}`;
    if (committed !== undefined && offset < committed)
      this.#report(
        'back',
        place,
        `(a partition) was read again from offset ${offset} by the consumer "${member}", although its group had committed offset ${committed}`,
      );
    const seen = this.#seen[partition]!;
    if (offset > seen)
      this.#report(
        'lost',
        place,
        `(a partition) had records skipped: the consumer group should have read offset ${seen} next, but its member "${member}" got offset ${offset}`,
      );
    this.#seen[partition] = Math.max(seen, offset + 1);
  }

  /** The broker has confirmed the offset of the next record to read. */
  committed(partition: number, offset: number): void {
    this.#committed[partition] = Math.max(this.#committed[partition]!, offset);
  }

  #report(kind: ViolationKind, subject: string, text: string): void {
    if (this.violations.length < violationsMax) this.violations.push({ kind, place: this.#reads, subject, text });
  }
}
