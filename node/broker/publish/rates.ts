// Limits how many messages, and bytes, a user or a virtual host publishes in a second through all nodes together.
//
//   every second: this node's share = the limit without what other nodes use, and at least an equal part. It moves there by half, so that shares settle
//   publishes ──► taken from the share; in debt ──► the session pauses, or refuses, until the share has grown over the debt
//
// State owned: a share for each limit, and what other nodes used in the last second. Without limits nothing is counted and no node is asked.

import type { Clock, Cluster } from '../../../cluster/index.ts';

const question = 'publish-rates';
const roundMilliseconds = 1_000;

/** What a limit counts, by its name. */
const units = { 'max-messages-per-second': 'messages', 'max-bytes-per-second': 'bytes' } as const;
type RateLimit = keyof typeof units;

/** This node's part of one limit. PURE. Saves up for one second at most. */
export class RateShare {
  /** Whose limit it is, for messages. */
  readonly owner: string;
  readonly unit: 'messages' | 'bytes';
  limit: number;
  #perSecond: number;
  #left: number;
  #refilledAt: number;
  #used = 0;
  #roundSince: number;
  /** Used a second in the last whole round. */
  lastUsed = 0;
  /** Size of the publishes that wait for this share after their connections have closed. */
  orphanedBytes = 0;

  constructor(owner: string, unit: 'messages' | 'bytes', limit: number, nodes: number, now: number) {
    this.owner = owner;
    this.unit = unit;
    this.limit = limit;
    this.#perSecond = limit / nodes;
    this.#left = this.#most;
    this.#refilledAt = now;
    this.#roundSince = now;
  }

  /** A share of less than one message a second must still save up for one. */
  get #most(): number {
    return Math.max(1, this.#perSecond);
  }

  #refill(now: number): void {
    const before = this.#left;
    this.#left = Math.min(this.#most, before + ((now - this.#refilledAt) * this.#perSecond) / 1_000);
    this.#refilledAt = now;
    // A debt is used while it is paid back, so a burst does not look like a pause to other nodes.
    this.#used += Math.max(0, this.#left - before);
  }

  spend(amount: number, now: number): void {
    this.#refill(now);
    this.#left -= amount;
  }

  /** Milliseconds until the next publish; 0: now. */
  waitAt(now: number): number {
    this.#refill(now);
    return this.#left >= 1 ? 0 : Math.ceil(((1 - this.#left) / this.#perSecond) * 1_000);
  }

  /** Returns how many messages of this size a second allows, at least one. */
  messagesPerSecond(bytesEach: number): number {
    return Math.ceil(this.#most / (this.unit === 'bytes' ? bytesEach : 1));
  }

  /** Ends a round. `others`: what the other nodes used a second in theirs. */
  share(others: number, nodes: number, now: number): void {
    this.#refill(now);
    this.lastUsed = (this.#used * 1_000) / Math.max(1, now - this.#roundSince);
    this.#used = 0;
    this.#roundSince = now;
    const wanted = Math.max(this.limit - others, this.limit / nodes);
    this.#perSecond = (this.#perSecond + wanted) / 2;
  }
}

type Told = readonly (readonly [key: string, used: number])[];

const noShares: readonly RateShare[] = [];

export class PublishRates {
  readonly #cluster: Cluster;
  readonly #clock: Clock;
  #shares = new Map<string, RateShare>();
  #isAsking = false;

  constructor(cluster: Cluster, clock: Clock) {
    this.#cluster = cluster;
    this.#clock = clock;
  }

  /** Answers the questions of other nodes from now on. */
  answerOthers(): void {
    this.#cluster.answer(question, (): Told => Array.from(this.#shares, ([key, { lastUsed }]) => [key, lastUsed]));
  }

  /** Returns the shares that a client's publishes are taken from. Valid until `followLimits`. */
  sharesOf(user: string, vhost: string): readonly RateShare[] {
    if (this.#shares.size === 0) return noShares;
    const keys = Object.values(units).flatMap((unit) => [keyOf('user', user, unit), keyOf('vhost', vhost, unit)]);
    return keys.flatMap((key) => this.#shares.get(key) ?? []);
  }

  /** Call this when users or virtual hosts may have changed. */
  followLimits(): void {
    const { metadata } = this.#cluster;
    const before = this.#shares;
    this.#shares = new Map();
    for (const { name, limits } of metadata.access.users()) this.#follow('user', name, limits, before);
    for (const { name, limits } of metadata.vhostRecords()) this.#follow('vhost', name, limits, before);
    if (!this.#isAsking && this.#shares.size > 0) void this.#askOthers();
  }

  #follow(
    kind: 'user' | 'vhost',
    name: string,
    limits: { readonly [limit in RateLimit]?: number },
    before: ReadonlyMap<string, RateShare>,
  ): void {
    for (const [limit, unit] of Object.entries(units) as [RateLimit, RateShare['unit']][]) {
      const value = limits[limit] ?? -1;
      if (value <= 0) continue;
      const key = keyOf(kind, name, unit);
      const known = before.get(key);
      const owner = kind === 'user' ? `user '${name}'` : `vhost '${name}'`;
      const isSame = known?.limit === value;
      this.#shares.set(key, isSame ? known : new RateShare(owner, unit, value, this.#nodes, this.#clock.now()));
    }
  }

  get #nodes(): number {
    return Math.max(1, [...this.#cluster.metadata.members()].filter(({ state }) => state !== 'gone').length);
  }

  async #askOthers(): Promise<void> {
    this.#isAsking = true;
    const { answers } = await this.#cluster.ask(question, null, { milliseconds: roundMilliseconds });
    const used = new Map<string, number>();
    for (const { node, value } of answers)
      if (node !== this.#cluster.node)
        for (const [key, amount] of value as Told) used.set(key, (used.get(key) ?? 0) + amount);
    const now = this.#clock.now();
    for (const [key, share] of this.#shares) share.share(used.get(key) ?? 0, this.#nodes, now);
    this.#clock.after(roundMilliseconds, () => {
      if (this.#shares.size > 0) void this.#askOthers();
      else this.#isAsking = false;
    });
  }
}

const keyOf = (kind: 'user' | 'vhost', name: string, unit: string): string => `${kind} ${unit} ${name}`;
