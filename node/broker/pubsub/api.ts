// Publish and subscribe for Redis's clients. Types only.
//
// The name of a channel is a routing key of `amq.topic`, and a subscription is a broadcast (`subscriptions/api.ts`). Shard channels are names of their
// own among Redis's clients; other protocols hear both kinds.
//
// The session ends by `SessionEvents.shutdown` if its user may no longer read a subscription, or if its broadcasts end.

import type { BrokerError } from '../../base/errors.ts';
import type { Reply } from '../../base/outcome.ts';
import type { ChannelKind } from '../names.ts';

/** `SubscriberEvents.broadcast` names each subscription by its kind and its name, joined. A pattern has one character for each byte. */
export interface BrokerPubSub {
  /** Returns why the user may not publish to this channel, or null. */
  publishRefusal(channel: string): BrokerError | null;
  /**
   * Messages leave in the order of the calls. Replies, not always in that order, when the processes with subscribers have the message, and bound queues
   * have it on a majority's disks: with the number of these queues and of the subscriptions of all protocols. The body must never change.
   */
  publish(kind: ChannelKind, channel: string, body: Buffer, reply: Reply<number>): void;
  /** Call `subscribe` with the same array after the reply, which mostly comes at once. Publishers of all processes wait for a hub that opens. */
  prepare(kind: ChannelKind, names: readonly string[], reply: Reply<void>): void;
  /** Subscribes to all of these names, or returns why it does to none. They get what is published from now on, through any node. */
  subscribe(kind: ChannelKind, names: readonly string[]): BrokerError | null;
  /** Calls `done` once the session has all messages that have reached its process: their publishers may have their replies. */
  whenDelivered(done: () => void): void;
  unsubscribe(kind: ChannelKind, name: string): void;
  /** Asks all processes for the number of subscribers of each name. */
  count(kind: ChannelKind, names: readonly string[], reply: Reply<readonly number[]>): void;
  /** Asks all processes for the names that have subscribers, match the pattern, and may be read by the user. */
  list(kind: ChannelKind, pattern: string | null, reply: Reply<readonly string[]>): void;
}
