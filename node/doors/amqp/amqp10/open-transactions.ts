// The open transactions of one connection. Any of its sessions may add to a transaction, whichever session has declared it. PURE.
//
// State owned: the transactions by their ids. `transactions.ts` changes their contents.

import { ProtocolError } from '../../../amqp-wire/amqp10-composites.ts';
import type { BrokerChannel, HeldSettlement, PublishRequest } from '../../../broker/api.ts';
import type { Value } from '../../../message/amqp10/values.ts';

export interface HeldPublish {
  readonly request: PublishRequest;
  /** Milliseconds since 1970. */
  readonly heldSince: number;
}

/** The outcomes that one session has added to a transaction. */
export interface SessionOutcomes {
  readonly settlements: HeldSettlement[];
  /** The deliveries of these settlements. */
  readonly tags: Set<number>;
  /** Settle the deliveries that the client has left unsettled: with their outcome, or with the given one. */
  readonly answers: ((outcome?: Value) => void)[];
}

/** A session that takes part in a transaction. */
export interface Participant {
  /** Null after the end of the session. */
  readonly backend: BrokerChannel | null;
  /** The open transactions that the session has declared. */
  readonly declared: Set<Transaction>;
  /** The open transactions that the session has added outcomes to. */
  readonly joined: Set<Transaction>;
}

export interface Transaction {
  readonly id: string;
  /** The link that has declared it. */
  readonly coordinator: object;
  readonly declaredBy: Participant;
  readonly publishes: HeldPublish[];
  readonly outcomes: Map<Participant, SessionOutcomes>;
  /** Transfers that have further frames to come. */
  readonly unfinished: Set<object>;
  bytes: number;
  values: number;
  /** Why it must roll back; null: it may commit. */
  problem: string | null;
}

export class OpenTransactions {
  readonly byId = new Map<string, Transaction>();
  #declared = 0;

  declare(coordinator: object, declaredBy: Participant): Transaction {
    const transaction: Transaction = {
      ...{ id: `${++this.#declared}`, coordinator, declaredBy },
      ...{ publishes: [], outcomes: new Map(), unfinished: new Set(), bytes: 0, values: 0, problem: null },
    };
    this.byId.set(transaction.id, transaction);
    declaredBy.declared.add(transaction);
    return transaction;
  }

  /** Returns the outcomes that a session has added to a transaction. Throws if the id is unknown. */
  join(id: string, session: Participant): SessionOutcomes {
    const transaction = this.find(id);
    session.joined.add(transaction);
    return transaction.outcomes.getOrInsertComputed(session, () => ({ settlements: [], tags: new Set(), answers: [] }));
  }

  /** Throws if the id is unknown. */
  remove(id: string): Transaction {
    const transaction = this.find(id);
    this.byId.delete(id);
    transaction.declaredBy.declared.delete(transaction);
    for (const session of transaction.outcomes.keys()) session.joined.delete(transaction);
    return transaction;
  }

  /** Throws if the id is unknown. */
  find(id: string): Transaction {
    const found = this.byId.get(id);
    if (found !== undefined) return found;
    throw new ProtocolError(
      'transaction:unknown-id',
      'the txn-id does not match an open transaction on this connection',
    );
  }
}
