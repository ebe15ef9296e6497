// The open transactions of one connection. PURE.
//
// State owned: copies of their publishes, and their ACKs and NACKs. These messages stay unsettled until the commit, so ABORT has nothing to restore.

import { BrokerError } from '../../base/errors.ts';
import type { PublishRequest } from '../../broker/api.ts';
import type { Acknowledgement, Subscription } from './deliveries.ts';
import { invalid } from './headers.ts';

export interface Transaction {
  readonly publishes: PublishRequest[];
  readonly acknowledgements: Acknowledgement[];
  /** By subscription: how many messages the acknowledgements cover, and the highest tag among them. */
  readonly covered: Map<Subscription, { count: number; lastTag: number }>;
  heldBytes: number;
}

/** Memory beside the bytes of names and messages. */
const transactionBytes = 256;
const publishBytes = 1_024;
const acknowledgementBytes = 64;

export class Transactions {
  heldBytes = 0;
  readonly #bytesMax: number;
  readonly #open = new Map<string, Transaction>();
  /** The subscriptions whose `transacted` has changed since the last `takeChanged`. */
  readonly #changed = new Set<Subscription>();

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** For management tools. */
  get counts(): { isTransactional: boolean; heldPublishes: number; heldSettlements: number } {
    const counts = { isTransactional: this.#open.size > 0, heldPublishes: 0, heldSettlements: 0 };
    for (const { publishes, acknowledgements } of this.#open.values()) {
      counts.heldPublishes += publishes.length;
      counts.heldSettlements += acknowledgements.length;
    }
    return counts;
  }

  begin(name: string): void {
    if (this.#open.has(name)) throw invalid('transaction', name, 'that transaction is already open');
    const transaction = { publishes: [], acknowledgements: [], covered: new Map(), heldBytes: 0 };
    this.#count(transaction, transactionBytes + name.length);
    this.#open.set(name, transaction);
  }

  named(name: string): Transaction {
    const transaction = this.#open.get(name);
    if (transaction === undefined) throw invalid('transaction', name, 'no such transaction is open: send BEGIN first');
    return transaction;
  }

  /** The body is copied, because it would keep its whole chunk in memory. */
  publish(transaction: Transaction, request: PublishRequest): void {
    this.#count(transaction, publishBytes + request.properties.length + request.bodyBytes);
    transaction.publishes.push({ ...request, body: [Buffer.concat(request.body)] });
  }

  acknowledge(transaction: Transaction, acknowledgement: Acknowledgement): void {
    this.#count(transaction, acknowledgementBytes);
    transaction.acknowledgements.push(acknowledgement);
    const { subscription, tag } = acknowledgement;
    const covered = transaction.covered.getOrInsertComputed(subscription, () => ({ count: 0, lastTag: 0 }));
    const count = subscription.ack === 'client' ? subscription.unsettled!.upTo(tag, covered.lastTag + 1).length : 1;
    covered.count += count;
    covered.lastTag = Math.max(covered.lastTag, tag);
    subscription.transacted += count;
    this.#changed.add(subscription);
  }

  takeChanged(): Subscription[] {
    const changed = [...this.#changed];
    this.#changed.clear();
    return changed;
  }

  end(name: string): Transaction {
    const transaction = this.named(name);
    this.#open.delete(name);
    this.heldBytes -= transaction.heldBytes;
    for (const [subscription, { count }] of transaction.covered) {
      subscription.transacted -= count;
      this.#changed.add(subscription);
    }
    return transaction;
  }

  #count(transaction: Transaction, bytes: number): void {
    if (this.heldBytes + bytes > this.#bytesMax) {
      const text = `the open transactions exceed ${this.#bytesMax} bytes (stomp.transactions.bytes.max): commit sooner`;
      throw new BrokerError('resource-error', text);
    }
    transaction.heldBytes += bytes;
    this.heldBytes += bytes;
  }
}
