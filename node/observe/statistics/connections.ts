// What doors report: their addresses, and counts of connections and their bytes since the process began. Messages are counted by the broker (`broker/tallies.ts`).
//
// PURE. State owned: the counts of one listener. The code that handles an event adds to its count directly.
// Invariant: counts never go down.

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
}

/** Adds up the counts of several listeners. */
export function sumCounters(all: Iterable<Counters>): Counters {
  const sum = new Counters();
  for (const one of all) for (const name of Object.keys(sum) as (keyof Counters)[]) sum[name] += one[name];
  return sum;
}

/** An address where clients can connect. */
export interface Endpoint {
  readonly protocol: string;
  readonly host: string;
  readonly port: number;
  readonly hasTls: boolean;
}

/** The clients of a listener at this moment, and what they did since the process began. */
export interface ListenerMeasures {
  readonly connections: number;
  readonly channels: number;
  /** Connections whose publishers are paused. */
  readonly held: number;
  readonly counters: Counters;
}
