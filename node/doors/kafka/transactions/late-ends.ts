// Keeps a delayed EndTxn from ending the next transaction. PURE.
//
// Before version 5 the request names no transaction. A client that gets no answer repeats it on a new connection and goes on, and the first one may
// still arrive. So EndTxn counts only on a connection that has added to the open transaction, or was accepted after this process first saw it.
//
// State owned: both facts, for each unfinished transaction that this process has seen.

import type { Transaction } from '../../../../cluster/index.ts';

interface Seen {
  /** Connections up to this one are older than the transaction may be. */
  readonly lastConnection: number;
  readonly adders: Set<number>;
}

export class LateEnds {
  readonly #seen = new WeakMap<Transaction, Seen>();
  #lastConnection = 0;

  /** Returns the number of a connection that was just accepted. */
  accept(): number {
    return ++this.#lastConnection;
  }

  added(transaction: Transaction, connection: number): void {
    const { lastConnection, adders } = this.#see(transaction);
    if (connection <= lastConnection) adders.add(connection);
  }

  mayEnd(transaction: Transaction, connection: number): boolean {
    const { lastConnection, adders } = this.#see(transaction);
    return connection > lastConnection || adders.has(connection);
  }

  #see(transaction: Transaction): Seen {
    const seen = this.#seen.get(transaction) ?? { lastConnection: this.#lastConnection, adders: new Set() };
    this.#seen.set(transaction, seen);
    return seen;
  }
}
