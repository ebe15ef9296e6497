// Traffic of each connection in bytes per second, for lists of connections. Sockets only count bytes, so a rate is the difference between two looks.
//
// State owned: the last look at each connection that was listed.

import type { ClientFacts } from '../../listener/client-socket.ts';

/** A rate is computed again only after this time. */
const lookMilliseconds = 5_000;

interface Look {
  readonly at: number;
  readonly received: number;
  readonly sent: number;
  readonly rates: { readonly recv_oct_details: { rate: number }; readonly send_oct_details: { rate: number } };
}

export class ByteRates {
  readonly #looks = new WeakMap<object, Look>();

  /** `client`: the same object at each call. `now`: milliseconds since 1970. The first call returns the mean rate since the connection was opened. */
  of(client: object, { connectedAt, receivedBytes, sentBytes }: ClientFacts, now: number): Look['rates'] {
    const last = this.#looks.get(client);
    if (last !== undefined && now >= last.at && now - last.at < lookMilliseconds) return last.rates;
    const { at, received, sent } = last ?? { at: connectedAt, received: 0, sent: 0 };
    const seconds = Math.max(1, (now - at) / 1000);
    const rateOf = (bytes: number) => ({ rate: Math.round((bytes / seconds) * 10) / 10 });
    const rates = { recv_oct_details: rateOf(receivedBytes - received), send_oct_details: rateOf(sentBytes - sent) };
    this.#looks.set(client, { at: now, received: receivedBytes, sent: sentBytes, rates });
    return rates;
  }
}
