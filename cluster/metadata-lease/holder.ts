// This node's lease on the metadata. While the node holds one it may route by its own copy, because that copy has every declaration that was answered
// on any node.
//
//   request sent → granted (a quorum has since confirmed the leader) → read index applied here: lease held → renewed, or lost
//
// State owned: the lease held, and the requests that may still become one, in the order of sending.
//
// Invariants: a lease counts from the *sending* of its request, so it ends here before it ends for the leader that granted it. It counts only once
// this node has applied its read index. A request belongs to this process: answers to an earlier process are ignored. If the wall clock and the
// monotonic clock disagree about the time since the request, the machine slept with its monotonic clock stopped (a suspended VM): then the lease and
// all earlier requests are void.
//
// Once the cluster's machine version requires contact, a lease counts only while another node hears this one (`contact.ts`), and the metadata
// here has this node's incarnation as open. Otherwise the lease is lost; it counts again when both hold before the lease has ended.

import type { Clock } from '../ports.ts';
import type { LeaseGrant, LeaseRequest } from './lease-wire.ts';

export interface LeaseOptions {
  /** How long a lease lasts. Longer than an election of the metadata's leader, and about the longest wait of a declaration while a node hangs. */
  readonly milliseconds: number;
  /** A lease with less time left than this is renewed. */
  readonly renewMilliseconds: number;
  /** Time between two requests. */
  readonly requestMilliseconds: number;
  /** How far wall and monotonic clock may disagree about a lease's age. */
  readonly clockStepMilliseconds: number;
  /** A node stops routing this long after another node has last heard it. The same on all nodes. */
  readonly contactMilliseconds: number;
}

/** Largest difference in rate between two sound clocks, as a part of the time. The leader that grants a lease counts it longer by this part. */
export const clockRateMargin = 0.01;

export interface LeaseHolderHost {
  readonly clock: Pick<Clock, 'now' | 'wall'>;
  readonly options: LeaseOptions;
  /** The incarnation of this process. */
  readonly incarnation: number;
  /** `overdue` is called once this node has had no lease for longer than this. */
  readonly overdueMilliseconds: number;
  /** The version of this node's metadata; null if the replica halted. */
  applied(): number | null;
  /** True if another node still hears this one and its incarnation is open, or if contact is not required. */
  isInContact(): boolean;
  /** Sends a request to the metadata's leader. False if there is no known leader, or no way to it now. */
  ask(request: LeaseRequest): boolean;
  gained(): void;
  lost(): void;
  /** This node has had no lease for too long. Called with every tick until it has one again. */
  overdue(): void;
}

interface Asked {
  readonly number: number;
  readonly sentAt: number;
  readonly sentWall: number;
  /** The read index once granted, null before. The lease is valid when this index is applied here. */
  readIndex: number | null;
}

export class LeaseHolder {
  readonly #host: LeaseHolderHost;
  #asked: Asked[] = [];
  #lease: Asked | null = null;
  #nextNumber = 1;
  /** The next request is sent at this time or later. */
  #askAgainAt = Number.NEGATIVE_INFINITY;
  /** Since when this node may not route; null while it may. */
  #lostAt: number | null;

  constructor(host: LeaseHolderHost) {
    this.#host = host;
    this.#lostAt = host.clock.now();
  }

  /** True if this node may route by its metadata now. */
  get isFresh(): boolean {
    if (this.#lease === null) return false;
    if (!this.#isValid(this.#lease)) {
      this.#dropLease();
      return false;
    }
    if (this.#host.isInContact()) return true;
    this.#markLost();
    return false;
  }

  /** True if this node holds a lease, with or without contact: then it has applied all that was committed before the lease was requested. */
  get hasLease(): boolean {
    return this.#lease !== null && this.#isValid(this.#lease);
  }

  /** Call this when contact may be back: the lease may count again. */
  contacted(): void {
    if (this.#lostAt === null || !this.isFresh) return;
    this.#lostAt = null;
    this.#host.gained();
  }

  /** Called every now and then. */
  tick(): void {
    const { clock, overdueMilliseconds } = this.#host;
    if (this.#host.applied() === null) this.drop();
    else this.#askIfDue();
    if (!this.isFresh && clock.now() - this.#lostAt! > overdueMilliseconds) this.#host.overdue();
  }

  /** The metadata's leader has changed, or can be reached again: earlier requests may be lost. */
  leaderChanged(): void {
    this.#askAgainAt = Number.NEGATIVE_INFINITY;
    if (this.#host.applied() !== null) this.#askIfDue();
  }

  granted({ number, incarnation, readIndex }: LeaseGrant): void {
    const asked = this.#asked.find((request) => request.number === number);
    if (asked === undefined || incarnation !== this.#host.incarnation) return;
    asked.readIndex = readIndex;
    this.moved();
  }

  /** This node's metadata has advanced: the newest granted request whose read index is applied becomes the lease. */
  moved(): void {
    if (this.#asked.length === 0) return;
    const applied = this.#host.applied();
    if (applied === null) return;
    const at = this.#asked.findLastIndex(({ readIndex }) => readIndex !== null && readIndex <= applied);
    if (at < 0) return;
    const lease = this.#asked[at]!;
    this.#asked.splice(0, at + 1);
    if (!this.#isValid(lease)) return;
    this.#lease = lease;
    this.contacted();
  }

  /** This incarnation ended, or the metadata's replica halted: the lease and all requests are void. */
  drop(): void {
    this.#asked = [];
    this.#askAgainAt = Number.NEGATIVE_INFINITY;
    if (this.#lease !== null) this.#dropLease();
  }

  #dropLease(): void {
    this.#lease = null;
    this.#askAgainAt = Number.NEGATIVE_INFINITY;
    this.#markLost();
  }

  #markLost(): void {
    if (this.#lostAt !== null) return;
    this.#lostAt = this.#host.clock.now();
    this.#host.lost();
  }

  #askIfDue(): void {
    const { clock, options, incarnation } = this.#host;
    const now = clock.now();
    if (now < this.#askAgainAt) return;
    const left = this.#lease === null ? 0 : this.#lease.sentAt + options.milliseconds - now;
    if (left >= options.renewMilliseconds) return;
    this.#asked = this.#asked.filter((request) => this.#isValid(request));
    const number = this.#nextNumber++;
    // The request is recorded before it is sent, because the lease counts from then.
    this.#asked.push({ number, sentAt: now, sentWall: clock.wall(), readIndex: null });
    if (this.#host.ask({ number, incarnation, applied: this.#host.applied()! }))
      this.#askAgainAt = now + options.requestMilliseconds;
    else this.#asked = this.#asked.filter((request) => request.number !== number);
  }

  #isValid({ sentAt, sentWall }: Asked): boolean {
    const { clock, options } = this.#host;
    const passed = clock.now() - sentAt;
    const passedWall = clock.wall() - sentWall;
    // The longer of the two times counts, so a short sleep does not prolong the lease.
    if (Math.max(passed, passedWall) >= options.milliseconds) return false;
    return Math.abs(passedWall - passed) <= options.clockStepMilliseconds + passed * clockRateMargin;
  }
}
