// Checks that a subscriber without a persistent session gets every acknowledged message, or loses its connection. Pure.
//
// A subscription is owed the messages that were sent after it was confirmed. It has missed a message that was acknowledged before a later message was
// sent, if only the later message arrived. A subscription that is still connected at the end must have all acknowledged messages.
//
// State owned: the order of sends and acknowledgements, and the messages of each subscription. Messages are numbered from 0.

import type { Violation } from '../test/history/violations.ts';

/** The subscription of one connection. */
export interface Subscription {
  readonly client: string;
  /** The first message that was sent after the broker confirmed the subscription. */
  readonly first: number;
  readonly received: Set<number>;
  isConnected: boolean;
}

export class BroadcastJudge {
  /** In the order of their acknowledgements. */
  readonly acknowledged: number[] = [];
  readonly subscriptions: Subscription[] = [];
  /** For each message: the length of `acknowledged` when it was sent. */
  readonly #acknowledgedBefore: number[] = [];

  /** Returns the number of the new message. */
  send(): number {
    return this.#acknowledgedBefore.push(this.acknowledged.length) - 1;
  }

  subscribe(client: string): Subscription {
    const first = this.#acknowledgedBefore.length;
    const subscription = { client, first, received: new Set<number>(), isConnected: true };
    this.subscriptions.push(subscription);
    return subscription;
  }

  /** Every connected subscription has the last acknowledged message. */
  get hasArrived(): boolean {
    const last = this.acknowledged.at(-1) ?? -1;
    return this.subscriptions.every(
      ({ first, received, isConnected }) => !isConnected || last < first || received.has(last),
    );
  }

  /** Counts messages in transit as missed, so wait for them first. */
  violations(): Violation[] {
    return this.subscriptions.flatMap(({ client, first, received, isConnected }) => {
      let due = isConnected ? this.acknowledged.length : 0;
      for (const number of received) due = Math.max(due, this.#acknowledgedBefore[number] ?? 0);
      const missed = this.acknowledged.slice(0, due).filter((number) => number >= first && !received.has(number));
      if (missed.length === 0) return [];
      const text = `stayed connected and missed ${missed.length} acknowledged messages, starting with ${missed.slice(0, 5)}`;
      return { kind: 'lost', place: missed[0]!, subject: client, text };
    });
  }
}
