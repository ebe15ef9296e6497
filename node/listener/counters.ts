// Counts of what clients did since the process began.
//
// PURE. State owned: the counts of one listener. The code that handles an event adds to its count directly, because some events happen 100,000 times a
// second. Invariant: counts never go down.

import { sizeBounds } from '../message/sizes.ts';

export class Counters {
  connectionsOpened = 0;
  /** Closed connections that had been opened. */
  connectionsClosed = 0;
  channelsOpened = 0;
  /** Connections refused because of the connection limit, or because the server was closing. */
  connectionsRefused = 0;
  loginsRefused = 0;
  /** Bytes received on sockets. */
  receivedBytes = 0;
  /** Bytes sent on sockets. */
  sentBytes = 0;
  publishes = 0;
  /** Bytes of message bodies. */
  publishedBytes = 0;
  /** Published bodies by `sizeBounds`; the last number counts the larger ones. */
  readonly sizes: number[] = new Array(sizeBounds.length + 1).fill(0);
  /** Publishes on channels with confirms. */
  publishesToConfirm = 0;
  /** Publishes that were confirmed. */
  confirmed = 0;
  /** Publishes that were refused, or whose result is unknown. */
  refused = 0;
  returned = 0;
  /** Messages sent to consumers, and as answers to `get`. */
  deliveries = 0;
  redeliveries = 0;
  /** Deliveries that clients acknowledged; without those that need no acknowledgement. */
  readonly settled = { accept: 0, requeue: 0, reject: 0, discard: 0 };
}

type CountName = { [K in keyof Counters]: Counters[K] extends number ? K : never }[keyof Counters];

/** Adds up the counts of several listeners. */
export function sumCounters(all: Iterable<Counters>): Counters {
  const sum = new Counters();
  const names = Object.keys(sum).filter((name) => typeof sum[name as CountName] === 'number') as CountName[];
  for (const one of all) {
    for (const name of names) sum[name] += one[name];
    one.sizes.forEach((count, size) => {
      sum.sizes[size]! += count;
    });
    for (const kind of ['accept', 'requeue', 'reject', 'discard'] as const) sum.settled[kind] += one.settled[kind];
  }
  return sum;
}
