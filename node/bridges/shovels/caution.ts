// How many messages a shovel risks at another broker. Each one that it holds when a connection ends has a failed delivery there, and enough of those drop it.
//
// Caution has a price: messages that stay at the source can expire or change their order. So it is due only near the delivery limit. Then after a lost
// connection the prefetch begins at one, and doubles as messages are settled, so a message is at risk only shortly before its turn. If connections
// end before their first message, or within their largest one, the time between tries grows without a practical bound. PURE.
//
// State owned: the prefetch, the failed deliveries, and the connections in a row that ended in this way.

import type { Received } from '../../amqp-wire/client.ts';
import { PropertyScan } from '../../message/properties.ts';
import { isAmqp10Received } from '../remote/amqp10-receiver.ts';
import type { Feed } from './feed.ts';
import { readHeader } from './headers.ts';

/** That of RabbitMQ 4's quorum queues. AMQP cannot ask for a limit. */
const usualLimit = 20;
/** With their rests, so many tries last for hours. */
const spareDeliveries = 10;
const freeTries = 3;
const restMilliseconds = { min: 1_000, factor: 3, max: 2 ** 30 };

const scan = new PropertyScan();

/** The counts cover one connection. `failures` is the highest of its messages; `lastFailed` is the number of the last message with any. */
const noCounts = () => ({ begun: 0, settled: 0, failures: 0, lastFailed: 0 });

export class Caution {
  prefetch: number;
  readonly #prefetchMax: number;
  /** Null: it is not known. */
  readonly #deliveryLimit: number | null;
  #counts = noCounts();
  /** The most failed deliveries that a message may have had when the last connection had ended. */
  #failures = 0;
  #vainTries = 0;
  #hadMessages = false;
  /** Whether the last message that came again had a count. Null: none has come again. */
  #isCounting: boolean | null = null;

  constructor(prefetchMax: number, deliveryLimit: Feed['deliveryLimit']) {
    this.prefetch = this.#prefetchMax = prefetchMax;
    this.#deliveryLimit = typeof deliveryLimit === 'number' ? deliveryLimit : null;
  }

  /** The source counts failed deliveries, and its limit may be lower than the usual one. */
  get mayBeDue(): boolean {
    return this.#failures > 0 && this.#deliveryLimit === null && this.#isCounting === true;
  }

  get isDue(): boolean {
    const limit = this.#deliveryLimit ?? usualLimit;
    return limit >= 0 && this.#failures > 0 && limit - this.#failures <= Math.min(spareDeliveries, limit / 2);
  }

  /** The properties of a message have come. */
  begun(head: Received): void {
    const counts = this.#counts;
    const failures = head.isRedelivered ? this.#failuresOf(head) : 0;
    counts.begun++;
    if (head.isRedelivered) this.#isCounting = failures !== null;
    if (failures !== null && failures > 0) {
      counts.failures = Math.max(counts.failures, failures);
      counts.lastFailed = counts.begun;
    } else {
      // Returned messages come first, so none is left at the source.
      this.prefetch = this.#prefetchMax;
    }
  }

  settled(count: number): void {
    this.#counts.settled += count;
    while (this.#counts.settled >= this.prefetch && this.prefetch < this.#prefetchMax)
      this.prefetch = Math.min(2 * this.prefetch, this.#prefetchMax);
  }

  /** The next message may not be able to move. */
  probe(): void {
    this.prefetch = 1;
  }

  /** The source has no ready message. Returns false if a consumer may be that of the last connection, and hold the failed ones. */
  foundEmpty(consumers: number): boolean {
    if (consumers > 0 && this.#hadMessages) return false;
    this.#vainTries = this.#failures = 0;
    this.prefetch = this.#prefetchMax;
    return true;
  }

  /** A connection with a consumer has ended; `inVain`: before its first message, or within its largest one. Returns the milliseconds until the next consumer. */
  lost(inVain: boolean): number {
    const { min, factor, max } = restMilliseconds;
    const { begun, settled, failures, lastFailed } = this.#counts;
    const areFailedGone = begun > lastFailed && settled >= lastFailed;
    // A try in vain may have failed for messages whose counts never came.
    const before = Math.max(areFailedGone ? 0 : failures, inVain ? this.#failures : 0);
    this.#counts = noCounts();
    this.#hadMessages = begun > 0;
    this.#failures = this.#isCounting === false ? 0 : before + 1;
    this.#vainTries = inVain ? this.#vainTries + 1 : 0;
    if (!this.isDue) this.#vainTries = Math.min(this.#vainTries, freeTries);
    this.prefetch = this.isDue ? 1 : this.#prefetchMax;
    return this.#vainTries <= freeTries ? 0 : Math.min(max, min * factor ** (this.#vainTries - freeTries - 1));
  }

  /** Null: the source counts none. A classic queue of Warren can have a limit, and shows no counts. */
  #failuresOf(head: Received): number | null {
    if (isAmqp10Received(head)) return head.failures;
    const { payload, propertiesStart, bodyStart } = head;
    const isValid = scan.scan(payload, propertiesStart, bodyStart);
    const count = isValid && readHeader(payload.subarray(propertiesStart, bodyStart), 'x-delivery-count');
    if (typeof count === 'number') return count;
    return this.#deliveryLimit === null ? null : this.#failures;
  }
}
