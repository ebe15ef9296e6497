// The shared subscriptions of one connection. `$share/GROUP/FILTER` is a durable queue with a binding, and each member's connection is a consumer of it.
//
// The queue expires as late as the session of any member that it has had. It is deleted sooner when its last member unsubscribes. A lasting session
// remembers its membership by a binding with the whole filter (`session.ts`).
//
// PURE. State owned: the memberships, with their consumers.

import type { Reply } from '../../broker/api.ts';
import type { SubscriptionOptions } from '../../broker/mqtt-names.ts';
import { subscribersExchange } from '../../broker/names.ts';
import { keyOf } from '../../message/mqtt-topics.ts';
import { type Client, queueTerms } from './service.ts';
import { type Grant, grantFor } from './subscriptions.ts';
import { shareOf } from './topics.ts';

/** A group outlives its last connection this long at least, so that a worker can start again. */
const lingerMilliseconds = 5_000;
const attemptsMax = 3;

export interface Membership {
  readonly queue: string;
  /** The binding key of the group's queue. */
  readonly pattern: string;
  readonly consumer: number;
  grant: Grant;
}

export class Shares {
  /** By the whole filter. */
  readonly #all = new Map<string, Membership>();
  readonly #byConsumer = new Map<number, Membership>();
  readonly #client: Client;

  constructor(client: Client) {
    this.#client = client;
  }

  get size(): number {
    return this.#all.size;
  }

  has(filter: string): boolean {
    return this.#all.has(filter);
  }

  all(): Iterable<Membership> {
    return this.#all.values();
  }

  ofConsumer(consumer: number): Membership | undefined {
    return this.#byConsumer.get(consumer);
  }

  /** `filter`: a valid shared one. */
  join(filter: string, options: SubscriptionOptions, reply: Reply<void>, attempts = attemptsMax): void {
    const { channel, subscriber, terms } = this.#client;
    const { queue, filter: own } = shareOf(filter)!;
    const [pattern, grant] = [keyOf(own), grantFor(options)];
    const known = this.#all.get(filter);
    if (known !== undefined) {
      known.grant = grant;
      return reply({ ok: true, value: undefined });
    }
    const then =
      <T>(next: (value: T) => void): Reply<T> =>
      (outcome) => {
        if (!this.#client.isAlive) return;
        if (outcome.ok) return next(outcome.value);
        this.#end(filter, () => {
          // The queue was being deleted.
          if (outcome.error.code === 'not-found' && attempts > 1) this.join(filter, options, reply, attempts - 1);
          else reply(outcome);
        });
      };
    // An imported group has only its declared time, and may have members that are away.
    const isKnown = subscriber.hasQueue(queue);
    const least = isKnown && subscriber.isBound(keyOf(filter)) ? subscriber.expiryOf(queue) : 0;
    const lengthen = () =>
      this.lengthen(
        queue,
        Math.max(least, terms.expiryMilliseconds),
        then(() => reply({ ok: true, value: undefined })),
      );
    const bind = ({ consumer }: { readonly consumer: number }) => {
      const membership = { queue, pattern, consumer, grant };
      this.#all.set(filter, membership);
      this.#byConsumer.set(consumer, membership);
      const binding = { source: subscribersExchange, destination: { kind: 'queue', name: queue } as const };
      const check = () => then(lengthen)(subscriber.subscriptionsOf(queue));
      channel.bind({ ...binding, routingKey: pattern, arguments: {} }, then(check));
    };
    const refused = subscriber.readRefusal(pattern);
    if (refused !== null) return reply({ ok: false, error: refused });
    const request = {
      queue,
      tag: terms.clientId || queue,
      noAck: false,
      exclusive: false,
      prefetch: terms.inFlightMax,
      arguments: {},
    };
    const consume = () => channel.consume(request, then(bind));
    if (attempts === attemptsMax && isKnown) consume();
    else channel.declareQueue(queueTerms(queue, this.#client.service.options), then(consume));
  }

  /** `milliseconds`: the expiry of a member's session. */
  lengthen(queue: string, milliseconds: number, reply: Reply<void>): void {
    this.#client.subscriber.setExpiry(queue, Math.max(lingerMilliseconds, milliseconds), true, reply);
  }

  /** Call it after the session's own binding is gone. */
  leave(filter: string, done: () => void): void {
    const { channel, subscriber } = this.#client;
    const queue = this.#all.get(filter)?.queue;
    this.#end(filter, () => {
      if (!this.#client.isAlive) return;
      if (queue === undefined || subscriber.isBound(keyOf(filter))) return done();
      // The deletion is refused while other members are connected.
      channel.deleteQueue(queue, true, false, done);
    });
  }

  #end(filter: string, done: () => void): void {
    const membership = this.#all.get(filter);
    if (membership === undefined) return done();
    this.#all.delete(filter);
    this.#byConsumer.delete(membership.consumer);
    this.#client.subscriber.forget(membership.queue);
    this.#client.channel.cancel(membership.consumer, done);
  }
}
