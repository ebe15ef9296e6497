// The messages that another broker has delivered to a shovel, and that are not stored at their destination yet.
//
// State owned: those messages. Invariant: a delivery tag is acknowledged only on its own connection, and after all earlier ones are stored.

import type { PeerConnection } from '../remote/peer.ts';
import type { Intake, Pending } from './ends.ts';

export class Deliveries implements Intake {
  readonly pending: Pending[] = [];
  readonly isParked = false;
  readonly leaseholder = 0;
  sent = 0;
  isOpen = true;
  stored: number;
  bytes = 0;
  /** So many of the first messages, pending or still spooled, are of connections that have ended. */
  old = 0;
  /** Where the other pending messages come from. */
  connection: PeerConnection | null = null;
  /** The tag of a repeated record waits here until the old messages are stored. */
  #repeatedTag: number | null = null;
  readonly #settled: (count: number) => void;

  /** `settled`: is called before the broker is told, with the number of messages that it is told of. */
  constructor(stored: number, settled: (count: number) => void) {
    this.stored = stored;
    this.#settled = settled;
  }

  get position(): number {
    return this.stored;
  }

  /** The cursor's value after all pending messages. */
  get taken(): number {
    return this.pending.at(-1)?.position ?? this.stored;
  }

  add(message: Pending): void {
    this.pending.push(message);
    this.bytes += message.bytes;
  }

  /** The last record has come again. */
  repeated(tag: number): void {
    this.#repeatedTag = this.old > 0 ? tag : null;
    if (this.old === 0) this.connection!.acknowledge(tag, false);
  }

  settle(count: number): void {
    const fresh = Math.max(0, count - this.old);
    const connection = fresh === 0 ? null : this.connection;
    const last = this.#remove(0, count).at(-1)!;
    this.sent -= count;
    this.old -= count - fresh;
    this.stored = last.position;
    this.#settled(fresh);
    if (this.#repeatedTag !== null) this.repeated(this.#repeatedTag);
    connection?.acknowledge(last.leaseOrdinal, true);
  }

  /** A queue has taken all messages back: the first one stays, and shows when the destination takes messages again. A stream's records all stay. */
  lose(spooledRecords: number | null): void {
    this.connection = this.#repeatedTag = null;
    if (spooledRecords === null) this.#remove(Math.max(1, this.sent), this.pending.length);
    this.old = this.pending.length + (spooledRecords ?? 0);
  }

  /** Returns an intake with the same messages, for a cursor that has this value. */
  renew(stored: number, areOffsets: boolean): Deliveries {
    const next = new Deliveries(stored, this.#settled);
    next.connection = this.connection;
    next.old = this.old;
    next.#repeatedTag = this.#repeatedTag;
    for (const message of this.pending) next.add(areOffsets ? message : { ...message, position: next.taken + 1 });
    return next;
  }

  #remove(first: number, count: number): Pending[] {
    const removed = this.pending.splice(first, count);
    for (const { bytes } of removed) this.bytes -= bytes;
    return removed;
  }
}
