// Settles the deliveries of one channel: its client's acknowledgements and rejections become runs of leases.
//
// PURE. State owned: the delivery tags, the last run, and the open transaction. Invariants: a lease is settled exactly once, because a settlement takes its
// delivery tag. Settlements reach the broker in the order in which the client sent them: before any later call, and at the latest at the end of a chunk.

import type { Method } from '../../amqp-wire/methods.ts';
import { BrokerError } from '../../base/errors.ts';
import type { BrokerChannel, HeldSettlement, Settlement } from '../../broker/api.ts';
import { DeliveryTags } from '../listener/delivery-tags.ts';
import type { TopologyHost } from './topology.ts';
import type { Transaction } from './transaction.ts';

export class Settlements {
  readonly tags = new DeliveryTags();
  /** The tag of the next delivery. */
  nextTag = 1;
  /** Publishes and settlements that wait for tx.commit; null without tx.select. */
  transaction: Transaction | null = null;
  readonly #channel: TopologyHost;
  readonly #backend: BrokerChannel;
  /** The last run, not yet passed to the broker: leases [first, first + count) of a consumer. */
  #settlement: Settlement = 'accept';
  #consumer = 0;
  #first = 0;
  #count = 0;

  constructor(channel: TopologyHost, backend: BrokerChannel) {
    this.#channel = channel;
    this.#backend = backend;
  }

  /** Settles a delivery, or with `multiple` all up to it; tag 0: all. A transaction holds this until its commit. */
  settle(tag: number, multiple: boolean, settlement: Settlement): void {
    if (this.transaction !== null) {
      if (!this.transaction.settle(this.tags, tag, multiple, settlement)) this.#unknownTag(tag);
      return;
    }
    this.#settleNow(tag, multiple, settlement);
  }

  #settleNow(tag: number, multiple: boolean, settlement: Settlement): void {
    const tags = this.tags;
    if (!multiple) {
      if (tags.take(tag)) this.#addSettled(settlement);
      else this.#unknownTag(tag);
      return;
    }
    if (tag !== 0 && !tags.has(tag)) return this.#unknownTag(tag);
    // The broker may deliver these messages again at once; a later settlement must not include the new tags.
    const last = tag === 0 ? this.nextTag - 1 : tag;
    while (tags.oldest <= last) {
      tags.takeOldest();
      this.#addSettled(settlement);
    }
  }

  #unknownTag(tag: number): void {
    this.#channel.fail(new BrokerError('precondition-failed', `unknown delivery tag ${tag}`));
  }

  /** Adds the lease taken last to the current run. Passes the run on first if the lease does not continue it. */
  #addSettled(settlement: Settlement): void {
    const consumer = this.tags.takenConsumer;
    const ordinal = this.tags.takenOrdinal;
    if (consumer === 0) return;
    if (
      this.#count > 0 &&
      this.#settlement === settlement &&
      this.#consumer === consumer &&
      this.#first + this.#count === ordinal
    ) {
      this.#count++;
      return;
    }
    this.flush();
    this.#settlement = settlement;
    this.#consumer = consumer;
    this.#first = ordinal;
    this.#count = 1;
  }

  /** Passes the last settlements on to the broker. */
  flush(): void {
    const count = this.#count;
    if (count === 0) return;
    this.#count = 0;
    this.#backend.settle(this.#settlement, this.#consumer, this.#first, count);
  }

  recover(method: Extract<Method, { kind: 'basic.recover' | 'basic.recover-async' }>): void {
    if (!method.requeue) return this.#channel.fail(new BrokerError('not-implemented', 'requeue=false'));
    // A transaction keeps its settlements until the commit.
    for (const tag of this.tags.upTo(this.nextTag))
      if (this.transaction?.isSettled(tag) !== true) this.#settleNow(tag, false, 'requeue');
    this.flush();
    if (method.kind === 'basic.recover') this.#channel.send({ kind: 'basic.recover-ok' });
  }

  /** Takes the delivery tags that a transaction has settled. Returns their leases in runs. */
  take(settled: ReadonlyMap<number, Settlement>): HeldSettlement[] {
    const runs: HeldSettlement[] = [];
    for (const [tag, settlement] of settled) {
      if (!this.tags.take(tag)) throw new Error(`internal error: delivery ${tag} was settled twice`);
      this.tags.addTaken(runs, settlement);
    }
    return runs;
  }
}
