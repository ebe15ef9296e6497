// The subscriptions of one session, as its connection knows them, and what they make of a message. Shared ones are in `shares.ts`. PURE.
//
// State owned: the options of each pattern; a matcher of them, which few sessions need.

import type { Arguments, Matcher } from '../../../cluster/index.ts';
import { argumentsOf, type SubscriptionOptions } from '../../broker/mqtt-names.ts';
import { isHiddenFrom } from './topics.ts';

interface Subscription extends SubscriptionOptions {
  readonly routingKey: string;
  readonly arguments: Arguments;
}

const noArguments = {};

/** What all subscriptions that match a message ask together. */
export interface Grant {
  readonly qos: number;
  readonly retainAsPublished: boolean;
  readonly identifiers: readonly number[];
}

/** By QoS. */
export const plainGrants: readonly Grant[] = [0, 1, 2].map((qos) => ({
  qos,
  retainAsPublished: false,
  identifiers: [],
}));

const isPlain = ({ noLocal, retainAsPublished, subscriptionId }: SubscriptionOptions): boolean =>
  !noLocal && !retainAsPublished && subscriptionId === 0;

/** Returns the grant of one subscription. */
export function grantFor({ qos, retainAsPublished, subscriptionId }: SubscriptionOptions): Grant {
  if (!retainAsPublished && subscriptionId === 0) return plainGrants[qos]!;
  return { qos, retainAsPublished, identifiers: subscriptionId === 0 ? [] : [subscriptionId] };
}

const combinedGrant = (matching: readonly SubscriptionOptions[]): Grant => ({
  qos: matching.reduce((highest, { qos }) => Math.max(highest, qos), 0),
  retainAsPublished: matching.some(({ retainAsPublished }) => retainAsPublished),
  identifiers: [...new Set(matching.map(({ subscriptionId }) => subscriptionId))].filter((id) => id !== 0),
});

export class Subscriptions {
  readonly #all = new Map<string, Subscription>();
  readonly #newMatcher: () => Matcher<Subscription>;
  /** Subscriptions without further options, by their QoS. */
  readonly #plain = [0, 0, 0];
  #noLocal = 0;
  #matcher: Matcher<Subscription> | null = null;
  /** The subscriptions with QoS 2 from before the first of them lost that. */
  #earlier: Matcher<Subscription> | null = null;

  constructor(newMatcher: () => Matcher<Subscription>) {
    this.#newMatcher = newMatcher;
  }

  get size(): number {
    return this.#all.size;
  }

  /** The session's messages must tell who has published them. */
  get hasNoLocal(): boolean {
    return this.#noLocal > 0;
  }

  get(pattern: string): SubscriptionOptions | undefined {
    return this.#all.get(pattern);
  }

  /** Undefined ends the subscription. */
  set(pattern: string, options: SubscriptionOptions | undefined): void {
    const before = this.#all.get(pattern);
    if (before?.qos === 2 && options?.qos !== 2) this.#earlier ??= this.#matcherOf(({ qos }) => qos === 2);
    if (before !== undefined) {
      this.#matcher?.remove(before);
      this.#count(before, -1);
    }
    if (options === undefined) return void this.#all.delete(pattern);
    const subscription = {
      routingKey: pattern,
      arguments: options.splitsDots ? argumentsOf(options) : noArguments,
      ...options,
    };
    this.#all.set(pattern, subscription);
    this.#matcher?.add(subscription);
    this.#count(subscription, 1);
  }

  #matcherOf(isWanted: (subscription: Subscription) => boolean): Matcher<Subscription> {
    const matcher = this.#newMatcher();
    for (const subscription of this.#all.values()) if (isWanted(subscription)) matcher.add(subscription);
    return matcher;
  }

  /** True if this connection has lowered a subscription, and an earlier one may have sent such a message with QoS 2. */
  hadQos2(key: string): boolean {
    const found: Subscription[] = [];
    this.#earlier?.match(key, () => noArguments, found);
    return found.length > 0;
  }

  #count(options: SubscriptionOptions, change: number): void {
    if (isPlain(options)) this.#plain[options.qos]! += change;
    if (options.noLocal) this.#noLocal += change;
  }

  /** For a message that matches these patterns. Null: the client does not get it. `isOwn`: this session has published it. */
  grantOf(patterns: readonly string[], key: string, isOwn: boolean): Grant | null {
    const matching: Subscription[] = [];
    for (let i = 0; i < patterns.length; i++) {
      const one = this.#all.get(patterns[i]!);
      if (one === undefined || (isOwn && one.noLocal)) continue;
      // RabbitMQ also matches topics that begin with `$` against wildcards.
      if (one.splitsDots || !isHiddenFrom(one.routingKey, key)) matching.push(one);
    }
    if (matching.length === 0) return null;
    return matching.length === 1 ? grantFor(matching[0]!) : combinedGrant(matching);
  }

  /**
   * For a message from the session's queue. One whose subscription has ended is still delivered, and with QoS 2 if it may have been sent with that
   * before.
   */
  grantOfQueued(key: string, isOwn: boolean, redelivered: boolean): Grant | null {
    const isSpecial = key.startsWith('$');
    const usual = isSpecial || redelivered || this.size === 0 ? -1 : this.#plain.indexOf(this.size);
    if (usual >= 0) return plainGrants[usual]!;
    const found = this.#matching(key);
    if (found.length === 0 && !isSpecial && !isOwn) return plainGrants[redelivered ? 2 : 1]!;
    return this.grantOf(
      found.map(({ routingKey }) => routingKey),
      key,
      isOwn,
    );
  }

  /** For a retained message that `warren migrate` has copied. If an imported subscription matches, the original is moved with the session's queue. */
  grantOfImported(key: string): Grant | null {
    const found = this.#matching(key);
    if (found.some(({ splitsDots }) => splitsDots)) return null;
    const patterns = found.filter(({ skipsRetained }) => !skipsRetained).map(({ routingKey }) => routingKey);
    return this.grantOf(patterns, key, false);
  }

  #matching(key: string): Subscription[] {
    this.#matcher ??= this.#matcherOf(() => true);
    const found: Subscription[] = [];
    this.#matcher.match(key, () => noArguments, found);
    return found;
  }
}
