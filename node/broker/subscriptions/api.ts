// The broker for protocols of publish and subscribe, such as MQTT. Types only. Their messages go through `amq.topic`, and their patterns are its
// binding keys.
//
//   a subscription that ends with its connection   `subscribe`: a broadcast
//   a subscription that outlives it                a queue, its bindings, and a lasting consumer (`ConsumeRequest.isLasting`)
//   the latest message of each key                 `retain`, `readRetained`
//   exactly once, across connections               `Traits.receipt` and `release` from the client, `answer` to it
//   a message for the end of a connection          `succeed`, `endWill`
//
// A subscriber misses no retained message if both sides keep an order. The publisher retains first, and publishes after the reply. The subscriber
// subscribes or binds first, and reads after the reply.
//
// The session ends by `SessionEvents.shutdown` if another one claims its name, if its user may no longer read a subscription, or if its broadcasts end.

import type { Arguments, Matcher, RoutingEntry } from '../../../cluster/index.ts';
import type { BrokerError } from '../../base/errors.ts';
import type { Outcome, Reply } from '../../base/outcome.ts';
import type { PublishRequest, StoredMessage } from '../../message/types.ts';

export interface SubscriberEvents {
  /** A message matches these patterns of the subscriber. Returns false if the door has dropped it, because the client is too slow. */
  broadcast(message: StoredMessage, patterns: readonly string[]): boolean;
}

/** A binding of a queue to `amq.topic`. */
export interface LastingSubscription {
  readonly pattern: string;
  readonly arguments: Arguments;
}

export interface RetainedPage {
  /** In any order. There may be none, also before the last page. */
  readonly messages: readonly StoredMessage[];
  /** Where the next page begins; null: this one is the last. */
  readonly next: string | null;
  /** As the `cutoff` of a later read, this number excludes the messages that were stored after this page was read. */
  readonly position: number;
}

export interface RetainedMark {
  /** The position of the marked pattern in the list that was searched. */
  readonly at: number;
  readonly cutoff: number;
}

export interface SubscribedKeys {
  /** Binding keys of `amq.topic`, possibly with duplicates. They can match more than the subscriptions do. */
  readonly keys: readonly string[];
  /** False if a process with subscribers has not answered. */
  readonly isComplete: boolean;
}

export interface BrokerEvent {
  /** Satisfies `isEventKey`. */
  readonly routingKey: string;
  /** Published as JSON. */
  readonly content: object;
}

export interface Will {
  /** Must never change. */
  readonly request: PublishRequest;
  readonly isRetained: boolean;
  /** How long the will waits if the node of its connection dies. */
  readonly delayMilliseconds: number;
}

export interface BrokerSubscriber {
  /**
   * Returns the error for `what` until the upgrade to this release is finished, then null. Until then there are no wills, receipts, answers, changes of
   * expiries, or properties in another format.
   */
  earlyRefusal(what: string): BrokerError | null;
  /**
   * Ends every other session of the virtual host that has claimed this name, on any node. The reply follows their ends, or a timeout. It is an error if
   * the session is still beyond a limit of connections (`SessionInfo.claimsName`). Once a session.
   */
  claim(name: string, reply: Reply<void>): void;
  /** In place of `claim`, for a client that has left: ends no session, but later claims end this one. */
  hold(name: string): void;
  /** True if this reason of a shutdown is another session's claim. That waits for the end of this session, whose last requests still count. */
  isTakeover(error: BrokerError): boolean;
  /**
   * Messages that are published after the reply, through any node, come by `broadcast`. Those from before the call do not, unless their node takes
   * longer than `broadcast.wait.milliseconds` to pass them on.
   */
  subscribe(pattern: string, reply: Reply<void>): void;
  unsubscribe(pattern: string): void;
  /** Call before `subscribe`. The session then stays open if its process falls behind and drops transient messages, as MQTT allows for QoS 0. */
  allowTransientLoss(): void;
  /** Returns an empty set of patterns that match as those of `amq.topic` do. */
  newMatcher<T extends RoutingEntry>(): Matcher<T>;
  hasQueue(queue: string): boolean;
  /** True for a list of Redis that goes when it is empty, if the user may prevent that by a declaration. */
  isPassing(queue: string): boolean;
  /** Milliseconds after which the queue is deleted if it is unused, by its arguments and policies; Infinity: never. */
  expiryOf(queue: string): number;
  /** Replaces the queue's `x-expires`. Every node knows that when it replies. `lengthens`: of all such calls for a queue the longest time stays. */
  setExpiry(queue: string, milliseconds: number, lengthens: boolean, reply: Reply<void>): void;
  /** Publishes an event in the broker's name, also while the session closes. `describe` is not called if nobody subscribes. */
  publishEvent(event: { readonly describe: () => BrokerEvent }): void;
  /** The name of this node, for events. */
  readonly nodeName: string;
  /** True if a queue has a binding with exactly this pattern. */
  isBound(pattern: string): boolean;
  /** False if no message with this routing key can reach anybody. */
  mayBeHeard(routingKey: string): boolean;
  /** Whether the session has published this message with its `Traits.receipt` before. */
  isRepeat(request: PublishRequest, reply: Reply<boolean>): void;
  /** Forgets numbers of `Traits.receipt`. Replies when that is on a majority's disks, and their messages are in all their queues. */
  release(consumer: number, numbers: readonly number[], reply: Reply<unknown>): void;
  /** As `release`, and forgets nothing. */
  whenArrived(consumer: number, numbers: readonly number[], reply: Reply<unknown>): void;
  /**
   * Stores a cutoff for `readRetained` under each pattern, with the session of a lasting consumer, until `unmark`. Does nothing before the upgrade to
   * this release is finished.
   */
  mark(consumer: number, patterns: readonly string[], cutoff: number, reply: Reply<unknown>): void;
  unmark(consumer: number, patterns: readonly string[], reply: Reply<unknown>): void;
  /** Finds the first pattern that is marked. Only checksums are stored, so two patterns can be confused. */
  findMark(consumer: number, patterns: readonly string[], reply: Reply<RetainedMark | null>): void;
  /** Marks leases of a lasting consumer as sent with a promise that its subscriptions will no longer show. Replies as `answer`. */
  pin(consumer: number, leaseOrdinals: readonly number[], reply: Reply<unknown>): void;
  /** Marks leases of a lasting consumer whose messages the client has. Replies when every successor will see that. */
  answer(consumer: number, leaseOrdinals: readonly number[], reply: Reply<unknown>): void;
  /**
   * Call it after `claim`. Publishes the will of an earlier connection with this name, or drops it if it is delayed and this connection `resumes` its
   * session. Replies when that has arrived, or after `takeover.milliseconds`, with whether the shard keeps `will`: during a disk alarm it does not.
   * The name '' is the connection's own.
   */
  succeed(name: string, resumes: boolean, will: Will | null, reply: Reply<boolean>): void;
  /** When the session closes, its will is published after so many milliseconds. Null, as before the first call: it is dropped. */
  endWill(delayMilliseconds: number | null): void;
  /** Returns why the user may not subscribe to this pattern, or null. */
  readRefusal(pattern: string): BrokerError | null;
  /** Returns why the user may not delete this queue, or null. */
  deletionRefusal(queue: string): BrokerError | null;
  /**
   * Returns the subscriptions of a queue that the session consumes. Fails unless the user may read the queue and each of them; from now on
   * a withdrawal of these rights ends the session, until `forget`.
   */
  subscriptionsOf(queue: string): Outcome<readonly LastingSubscription[]>;
  forget(queue: string): void;
  /** Returns why the user may not publish with this routing key, or null. */
  publishRefusal(routingKey: string): BrokerError | null;
  /**
   * Stores the message as the retained one of its routing key, and publishes nothing. An empty body deletes that. The request must never change.
   * Replies when it is on a majority's disks; `limit-reached`: there is no room for a further key. A will may exceed that limit, because no
   * client is left that could get the error.
   */
  retain(request: PublishRequest, isWill: boolean, reply: Reply<void>): void;
  /**
   * As `retain`, and also sends the message to existing MQTT subscribers (`retained-imports.ts`). Replies false, and does nothing, if a client has
   * deleted the key's message during the migration, or has stored it after `position` of a `RetainedPage`.
   */
  importRetained(request: PublishRequest, position: number, reply: Reply<boolean>): void;
  /** Makes the next `readRetained` see every message whose `retain` has been answered by now, on any node. */
  refreshRetained(): void;
  /** Reads a page of the retained messages that match; `from` is '' for the first one. `cutoff`: an earlier `position`, or `noCutoff`. One call at a time. */
  readRetained(pattern: string, from: string, cutoff: number, reply: Reply<RetainedPage>): void;
}
