// Finds the subscriptions of Redis's clients that a message matches: those to its channel, and then those to patterns, which it tries one by one.
//
// State owned: the subscriptions of one hub, by their kind and name.

import { encodeProperties } from '../../message/fields.ts';
import { compileGlob, type Glob, globWeight } from '../../message/glob.ts';
import type { StoredMessage } from '../api.ts';
import { ChannelKind } from '../names.ts';

/** The properties of the messages of shard channels. */
export const shardProperties = encodeProperties({ deliveryMode: 2, headers: { 'x-redis-shard': true } });

export const kindOf = ({ payload, propertiesStart, bodyStart }: StoredMessage): ChannelKind =>
  bodyStart - propertiesStart === shardProperties.length &&
  shardProperties.compare(payload, propertiesStart, bodyStart) === 0
    ? ChannelKind.shard
    : ChannelKind.plain;

/**
 * Returns a binding key that matches at least the channels of a subscription, which is given as its kind and name. Returns null for a shard channel, whose
 * messages stay in their cluster as in Redis, and for a pattern that is too long to match a routing key.
 */
export function bindingKeyOf(subscription: string): string | null {
  const name = subscription.slice(1);
  if (subscription[0] !== ChannelKind.pattern) return subscription[0] === ChannelKind.plain ? name : null;
  const wildcard = name.search(/[*?[\\]/);
  const bytes = wildcard < 0 ? name : `${name.slice(0, name.lastIndexOf('.', wildcard) + 1)}#`;
  const key = Buffer.from(bytes, 'latin1').toString();
  return Buffer.byteLength(key) <= 255 ? key : null;
}

/** The `routingKey` of a subscription is its kind and its name. */
export class ChannelMatcher<T extends { readonly routingKey: string }> {
  /** The number of subscriptions. */
  size = 0;
  /** The sum of `globWeight` of the distinct patterns. */
  weight = 0;
  readonly #all = new Map<string, Set<T>>();
  readonly #globs = new Map<Set<T>, Glob>();

  add(subscription: T): void {
    const key = subscription.routingKey;
    let same = this.#all.get(key);
    if (same === undefined) this.#all.set(key, (same = new Set()));
    same.add(subscription);
    this.size++;
    if (same.size > 1 || key[0] !== ChannelKind.pattern) return;
    this.#globs.set(same, compileGlob(Buffer.from(key.slice(1), 'latin1')));
    this.weight += globWeight(key);
  }

  remove(subscription: T): void {
    const key = subscription.routingKey;
    const same = this.#all.get(key)!;
    same.delete(subscription);
    this.size--;
    if (same.size > 0) return;
    this.#all.delete(key);
    if (this.#globs.delete(same)) this.weight -= globWeight(key);
  }

  match(kind: ChannelKind, channel: string, into: T[]): void {
    for (const subscription of this.#all.get(kind + channel) ?? []) into.push(subscription);
    if (kind === ChannelKind.shard || this.#globs.size === 0) return;
    const name = Buffer.from(channel);
    for (const [same, matches] of this.#globs)
      if (matches(name)) for (const subscription of same) into.push(subscription);
  }

  countOf(key: string): number {
    return this.#all.get(key)?.size ?? 0;
  }

  keys(): Iterable<string> {
    return this.#all.keys();
  }
}
