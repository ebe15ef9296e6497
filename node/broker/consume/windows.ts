// Decides how many messages the consumers of one channel may be leased: by a window of their own, or by the room under a channel-wide limit.
//
// State owned: the channel's limit, the timer of leases that wait for room under it, and the timer of pausing consumers.
//
// A consumer without a limit is granted leases a window ahead of its socket. While other clients are busy, it pauses as long as its last deliveries
// took before the next grant, so a consumer that drains a backlog leaves half of the time to others.
//
// Under a channel-wide limit all consumers share the room. Each is granted all of it, because the next message may go to any of them. So together
// they may be leased more than there is room for, up to the limit for each. The excess waits, and returns to its place after `parkedMilliseconds`
// without room.
//
// Invariants: a grant is used once, and none is made without room, so a returned message is not leased here again and again. Grants from before the
// limit cannot be withdrawn; the consumer's own maximum is lowered instead until there is room. While there is room, each consumer has an unused
// grant, so that at least one message can come.

import type { Timer } from '../../../cluster/index.ts';
import type { ChannelEvents } from '../api.ts';
import type { BrokerContext, Consumer } from '../context.ts';
import { tellCredit } from './consumer.ts';
import { serveCredit } from './credits.ts';
import type { Delivering } from './delivering.ts';

export class Windows {
  readonly #broker: BrokerContext;
  readonly #events: ChannelEvents;
  readonly #delivering: Delivering;
  /** Called when further messages may be delivered. */
  readonly #resume: () => void;
  /** The channel-wide limit; 0: none. */
  limit = 0;
  #timer: Timer | null = null;
  #rest: Timer | null = null;

  constructor(broker: BrokerContext, events: ChannelEvents, delivering: Delivering, resume: () => void) {
    this.#broker = broker;
    this.#events = events;
    this.#delivering = delivering;
    this.#resume = resume;
  }

  /** Returns the limits that a new consumer is attached with. */
  first(noAck: boolean, prefetch: number): { readonly unsettledMax: number; readonly grantedTo: number } {
    if (noAck || this.limit === 0) return { unsettledMax: prefetch, grantedTo: this.#broker.options.consumerWindow };
    return { unsettledMax: this.#smallerLimit(prefetch), grantedTo: this.#free };
  }

  /** Grants the free room, if that is worth a command. */
  grant(consumer: Consumer): void {
    // The machine does not know this consumer yet, so it cannot be granted anything.
    if (consumer.getter || consumer.cancelling || !consumer.attached) return;
    if (consumer.credit !== null) serveCredit(this.#broker, consumer);
    else if (consumer.noAck || this.limit === 0) this.#grantWindow(consumer);
    else this.#grantRoom(consumer);
  }

  /** Call this after deliveries: returns messages that find no room in time. */
  watch(): void {
    if (this.#timer !== null || !this.#isOver) return;
    const { clock, options } = this.#broker;
    this.#timer = clock.after(options.parkedMilliseconds, () => {
      this.#timer = null;
      if (this.#isOver) this.#returnLeases();
    });
  }

  close(): void {
    this.#timer?.cancel();
    this.#rest?.cancel();
    this.#timer = this.#rest = null;
  }

  #smallerLimit(prefetch: number): number {
    return prefetch === 0 ? this.limit : Math.min(prefetch, this.limit);
  }

  /** Room under the limit that no waiting lease needs. */
  get #free(): number {
    const free = this.#events.room - this.#delivering.windowed;
    return Math.max(0, Math.min(free, this.#broker.options.consumerWindow));
  }

  get #isOver(): boolean {
    return this.limit > 0 && this.#delivering.windowed > 0 && this.#events.room === 0;
  }

  #grantWindow(consumer: Consumer): void {
    const { deliveredTo, grantedTo, prefetch } = consumer;
    const window = this.#broker.options.consumerWindow;
    if (grantedTo - deliveredTo > window / 2 && consumer.unsettledMax === prefetch) return;
    if (this.#startPause()) return;
    this.#tell(consumer, prefetch, deliveredTo + window);
  }

  /** Starts a pause if there was work since the last one and other clients are busy. */
  #startPause(): boolean {
    if (this.#rest !== null) return true;
    const { clock, cluster, options } = this.#broker;
    const milliseconds = Math.min(this.#delivering.worked, options.consumerRestMillisecondsMax);
    this.#delivering.worked = 0;
    if (milliseconds < 1 || !cluster.isBusy) return false;
    this.#rest = clock.after(milliseconds, () => {
      this.#rest = null;
      this.#resume();
    });
    return true;
  }

  #grantRoom(consumer: Consumer): void {
    const { nextLease, grantedTo, unsettledMax } = consumer;
    const max = this.#smallerLimit(consumer.prefetch);
    const free = this.#free;
    const leasedTo = Math.max(0, nextLease - 1);
    const isTooMuch = unsettledMax === 0 || unsettledMax > max;
    const isTooLittle = free > 0 && (unsettledMax < max || (grantedTo - leasedTo) * 2 <= free);
    if (isTooMuch || isTooLittle) this.#tell(consumer, max, leasedTo + free);
  }

  /** Returns leases in runs, to their places and uncounted: no client has seen them. */
  #returnLeases(): void {
    for (const [consumer, ranges] of this.#delivering.takeWindowed()) {
      const { nextLease, grantedTo, outstanding, unsettledMax, cancelling } = consumer;
      consumer.deliveredTo = nextLease - 1;
      // The machine counts from 1, because 0 means no limit: a consumer without messages may get one at a time until the old grants are used.
      if (!cancelling && grantedTo >= nextLease)
        this.#tell(consumer, Math.min(unsettledMax, Math.max(1, outstanding)), grantedTo);
      this.#delivering.release(consumer, ranges);
    }
    this.#resume();
  }

  #tell(consumer: Consumer, unsettledMax: number, grantedTo: number): void {
    consumer.unsettledMax = unsettledMax;
    consumer.grantedTo = Math.max(consumer.grantedTo, grantedTo);
    tellCredit(this.#broker, consumer);
  }
}
