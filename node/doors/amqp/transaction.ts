// What a transactional channel holds until the commit: publishes and settlements.
//
// PURE. State owned: copies of the publishes, their routes, and the delivery tags to settle, with their settlement. Invariant: a tag is here at most once, and
// stays unsettled in its channel. So a rollback has nothing to restore, and the channel's prefetch counts the tag until the commit.

import type { BrokerError } from '../../base/errors.ts';
import type { BrokerChannel, PublishRequest, Settlement, TransactionRoutes } from '../../broker/api.ts';
import type { DeliveryTags } from '../listener/delivery-tags.ts';

/** Approximate memory of a held publish beside its bytes. */
const publishBytes = 256;
/** Approximate memory of a held settlement. */
const settlementBytes = 64;

export class Transaction {
  #publishes: PublishRequest[] = [];
  readonly #settled = new Map<number, Settlement>();
  readonly #backend: BrokerChannel;
  #routes: TransactionRoutes;
  #bytes = 0;

  constructor(backend: BrokerChannel) {
    this.#backend = backend;
    this.#routes = backend.newTransactionRoutes();
  }

  get heldBytes(): number {
    return this.#bytes + this.#routes.bytes;
  }
  get publishCount(): number {
    return this.#publishes.length;
  }
  get settlementCount(): number {
    return this.#settled.size;
  }

  /** Copies the request, which its channel reuses. Returns the reason if the message cannot be published. */
  publish({ publication, properties, body, bodyBytes, traits }: PublishRequest): BrokerError | null {
    const kept = { publication, properties: Buffer.from(properties), body: [Buffer.concat(body)], bodyBytes, traits };
    const error = this.#routes.remember(kept);
    if (error !== null) return error;
    this.#publishes.push(kept);
    this.#bytes += publishBytes + properties.length + bodyBytes;
    return null;
  }

  /** Returns false if no such tag is unsettled. */
  settle(tags: DeliveryTags, tag: number, multiple: boolean, settlement: Settlement): boolean {
    if (tag !== 0 || !multiple) {
      if (!tags.has(tag) || this.#settled.has(tag)) return false;
      if (!multiple) this.#add(tag, settlement);
    }
    if (!multiple) return true;
    const last = tag === 0 ? Number.POSITIVE_INFINITY : tag;
    for (const each of tags.upTo(last)) if (!this.#settled.has(each)) this.#add(each, settlement);
    return true;
  }

  isSettled(tag: number): boolean {
    return this.#settled.has(tag);
  }

  #add(tag: number, settlement: Settlement): void {
    this.#settled.set(tag, settlement);
    this.#bytes += settlementBytes;
  }

  /** Returns everything held and forgets it. */
  take(): {
    readonly publishes: readonly PublishRequest[];
    readonly routes: TransactionRoutes;
    readonly settled: ReadonlyMap<number, Settlement>;
  } {
    const taken = { publishes: this.#publishes, routes: this.#routes, settled: new Map(this.#settled) };
    this.#publishes = [];
    this.#settled.clear();
    this.#bytes = 0;
    this.#routes = this.#backend.newTransactionRoutes();
    return taken;
  }
}
