// A declaration is answered once no node can route without it: a client may declare on one node and publish through another at once.
//
// State owned: callers waiting for a version of the metadata, in order, and the highest version that a leader of the metadata has announced as
// visible (`keeper.ts` explains why that stays true). Each caller is answered once: true when every node of the cluster, connected or not, has
// applied its version, or when the version was announced; false when its time is over and the fate is unknown.
//
// The knowledge that a node has applied a version outlives its process: a later process gets no lease before it has applied that version again.

import type { Peers } from '../peers/peers.ts';
import type { Clock } from '../ports.ts';

interface Waiter {
  readonly version: number;
  readonly until: number;
  readonly done: (isVisible: boolean) => void;
}

export class Visibility {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #peers: Pick<Peers, 'all'>;
  readonly #waitMilliseconds: number;
  readonly #appliedHere: () => number;
  /** Waiters in the order of arrival, and so of their deadlines. The versions that they wait for rarely fall. */
  #waiters: Waiter[] = [];
  #said = 0;

  constructor(
    clock: Pick<Clock, 'now'>,
    peers: Pick<Peers, 'all'>,
    waitMilliseconds: number,
    appliedHere: () => number,
  ) {
    this.#clock = clock;
    this.#peers = peers;
    this.#waitMilliseconds = waitMilliseconds;
    this.#appliedHere = appliedHere;
  }

  /** The highest version announced as visible. */
  get said(): number {
    return this.#said;
  }

  /** Calls `done` once `version` is visible. This node has applied that version, or is applying it. */
  when(version: number, done: (isVisible: boolean) => void): void {
    if (version <= this.#visible()) return done(true);
    this.#waiters.push({ version, until: this.#clock.now() + this.#waitMilliseconds, done });
  }

  /** A leader of the metadata announced this version. */
  heard(version: number): void {
    if (version <= this.#said) return;
    this.#said = version;
    this.check();
  }

  /** Answers callers whose version is visible or whose time is over. Called when a node has applied more, and every now and then. */
  check(): void {
    if (this.#waiters.length === 0) return;
    const visible = this.#visible();
    const now = this.#clock.now();
    const done = this.#waiters.findIndex(({ version, until }) => version > visible && now < until);
    const ended = this.#waiters.splice(0, done < 0 ? this.#waiters.length : done);
    for (const waiter of ended) waiter.done(waiter.version <= visible);
  }
  #visible(): number {
    let everywhere = this.#appliedHere();
    for (const { metadataApplied } of this.#peers.all()) everywhere = Math.min(everywhere, metadataApplied);
    return Math.max(everywhere, this.#said);
  }
}
