// The subscriptions of one session, as its connection knows them. PURE.
//
// State owned: the QoS of each pattern; a matcher of them, which few sessions need.

import type { Matcher } from '../../../cluster/index.ts';
import { isHiddenFrom } from './topics.ts';

interface Subscription {
  readonly routingKey: string;
  readonly arguments: typeof noArguments;
  readonly qos: number;
}

const noArguments = {};

export class Subscriptions {
  readonly #all = new Map<string, Subscription>();
  readonly #newMatcher: () => Matcher<Subscription>;
  #withQos0 = 0;
  #matcher: Matcher<Subscription> | null = null;

  constructor(newMatcher: () => Matcher<Subscription>) {
    this.#newMatcher = newMatcher;
  }

  get size(): number {
    return this.#all.size;
  }

  get(pattern: string): number | undefined {
    return this.#all.get(pattern)?.qos;
  }

  /** Undefined ends the subscription. */
  set(pattern: string, qos: number | undefined): void {
    const before = this.#all.get(pattern);
    if (before !== undefined) this.#matcher?.remove(before);
    this.#withQos0 += Number(qos === 0) - Number(before?.qos === 0);
    if (qos === undefined) return void this.#all.delete(pattern);
    const subscription = { routingKey: pattern, arguments: noArguments, qos };
    this.#all.set(pattern, subscription);
    this.#matcher?.add(subscription);
  }

  /**
   * The QoS for a message from the session's queue. -1: only the binding of a wildcard has matched a topic with `$`. A message of a subscription that
   * has ended is still delivered.
   */
  qosOf(key: string): number {
    const isSpecial = key.startsWith('$');
    if (!isSpecial && this.#withQos0 === 0) return 1;
    if (this.#matcher === null) {
      this.#matcher = this.#newMatcher();
      for (const subscription of this.#all.values()) this.#matcher.add(subscription);
    }
    const found: Subscription[] = [];
    this.#matcher.match(key, () => noArguments, found);
    let qos = -1;
    for (const one of found) if (one.qos > qos && !isHiddenFrom(one.routingKey, key)) qos = one.qos;
    return qos < 0 && !isSpecial ? 1 : qos;
  }
}
