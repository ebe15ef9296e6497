// One session's part in the local transactions of its connection (part 4 of the specification). A transaction holds publishes and settlements of any
// session until its discharge. PURE.
//
// State owned: the transactions that this session has declared, or added outcomes to. Invariants: a transaction that has lost any part rolls
// back. A rollback returns its messages as failed deliveries, because the client has settled them. If the result of a commit is unknown, the connection
// ends: no outcome says that.

import {
  accepted,
  composite,
  type Fault,
  invalidField,
  limitExceeded,
  notImplemented,
  ProtocolError,
  readComposite,
  rejected,
  released,
} from '../../../amqp-wire/amqp10-composites.ts';
import { BrokerError, InDoubtError } from '../../../base/errors.ts';
import type { BrokerChannel, PublishRequest } from '../../../broker/api.ts';
import type { Fields } from '../../../message/amqp10/fields.ts';
import type { ReceivedMessage } from '../../../message/amqp10/received.ts';
import { array, symbol, type Value } from '../../../message/amqp10/values.ts';
import type { LinkHost } from './hosts.ts';
import { type Arrival, Incoming } from './incoming.ts';
import type { Link } from './link.ts';
import type { HeldPublish, Participant, SessionOutcomes, Transaction } from './open-transactions.ts';
import { aged } from './traits.ts';

const capabilities = array(
  ['amqp:local-transactions', 'amqp:multi-txns-per-ssn', 'amqp:multi-ssns-per-txn'].map(symbol),
);
/** The credit of a coordinator's link, less its pending commits. */
const requestsMax = 16;
const requestBytesMax = 4096;
/** The longest range of deliveries that a disposition may repeat: each is looked up. */
const repeatedMax = 256;

export const withinTransaction = (id: string, outcome: Value): Value =>
  composite('transactional-state', Buffer.from(id, 'latin1'), outcome);

export class Transactions implements Participant {
  readonly declared = new Set<Transaction>();
  readonly joined = new Set<Transaction>();
  readonly #host: LinkHost;
  #hasDeclared = false;
  #committing = 0;
  #hasEnded = false;

  constructor(host: LinkHost) {
    this.#host = host;
  }

  get backend(): BrokerChannel | null {
    return this.#hasEnded ? null : this.#host.backend;
  }

  get #open(): ReadonlyMap<string, Transaction> {
    return this.#host.connection.transactions.byId;
  }

  /** A transaction counts for the session that has declared it. */
  facts() {
    const counts = { isTransactional: this.#hasDeclared, heldPublishes: 0, heldSettlements: 0 };
    for (const { publishes, outcomes } of this.declared) {
      counts.heldPublishes += publishes.length;
      for (const { settlements } of outcomes.values()) counts.heldSettlements += settlements.length;
    }
    return counts;
  }

  attachCoordinator(link: Link, attach: Fields): void {
    const free = () => Math.max(0, requestsMax - this.#committing);
    link.role = new Incoming(link, attach, {
      get credit() {
        return free();
      },
      bytesMax: requestBytesMax,
      take: (message, arrival) => this.#request(link, message, arrival),
      close: () => {
        for (const { id, coordinator } of this.declared) if (coordinator === link) rollBack(this.#take(id));
      },
    });
    link.accept(composite('coordinator', capabilities));
  }

  /** Returns the outcomes that this session has added to a transaction. Throws if the id is unknown. */
  outcomesIn(id: string): SessionOutcomes {
    return this.#host.connection.transactions.join(id, this);
  }

  publish(id: string, held: HeldPublish, bytes: number, values: number): void {
    const transaction = this.#host.connection.transactions.find(id);
    const error = this.#host.backend.checkPublication(held.request.publication);
    if (error !== null) throw error;
    const { connection } = this.#host;
    const { transactionValuesMax: max } = connection.options;
    if (connection.transactedValues + values > max)
      throw limitExceeded(
        `the messages in the connection's open transactions have too many properties and annotations. The limit is ${max} keys and values in total (amqp.transaction.values.max): commit more often`,
      );
    transaction.publishes.push(held);
    transaction.bytes += bytes;
    transaction.values += values;
    connection.transactedValues += values;
    connection.heldChanged(bytes);
  }

  /** The client settles the tags [from, to], of which `unsettled` are left. Any other must be this transaction's already, or its message may have returned. */
  claim(id: string, from: number, to: number, unsettled: readonly number[]): void {
    const own = this.#open.has(id) ? this.outcomesIn(id).tags : undefined;
    for (const tag of unsettled) own?.add(tag);
    const count = to - from + 1;
    if (unsettled.length === count) return;
    let known = 0;
    while (known < Math.min(count, repeatedMax) && own?.has(from + known)) known++;
    if (known < count)
      this.doom(
        'nothing was committed: the transaction tried to settle a delivery that had already been settled or requeued',
        id,
      );
  }

  /** A delivery has further frames to come, or no longer. */
  markUnfinished(arrival: Arrival, isUnfinished: boolean): void {
    const { unfinished } = this.#open.get(arrival.transaction!) ?? {};
    if (isUnfinished) unfinished?.add(arrival);
    else unfinished?.delete(arrival);
  }

  /** Forbids the commit of one transaction, or of all that this session has declared or added outcomes to. */
  doom(problem: string, id?: string): void {
    const concerned = id === undefined ? this.declared.union(this.joined) : [this.#open.get(id)];
    for (const transaction of concerned) if (transaction !== undefined) transaction.problem ??= problem;
  }

  /** The session ends, and its deliveries return to their queues. Its publishes stay in the transactions of other sessions. */
  close(): void {
    for (const transaction of this.joined) {
      const own = transaction.outcomes.get(this)!;
      transaction.problem ??= 'nothing was committed: a session with deliveries in the transaction has ended';
      transaction.outcomes.delete(this);
      returnDeliveries(this, own);
    }
    this.#hasEnded = true;
  }

  #request(link: Link, message: ReceivedMessage, { id, isSettled }: Arrival): void {
    if (isSettled) throw invalidField('a transfer to the transaction coordinator must be sent unsettled');
    const request = readComposite(message.value(), 'the body of a message to the coordinator');
    const answer = (outcome: Value) => this.#host.settle(id, id, outcome);
    if (request.kind === 'declare') return answer(this.#declare(link, request));
    if (request.kind !== 'discharge')
      throw invalidField(
        `a message to the transaction coordinator must have the type 'declare' or 'discharge', not '${request.kind}'`,
      );
    const fails = request.flag(1, 'fail');
    const transaction = this.#take(request.binary(0, 'txn-id')?.toString('latin1') ?? '');
    if (transaction.unfinished.size > 0)
      transaction.problem ??= 'nothing was committed: a message was not received completely';
    const end = (problem: string | null) => {
      if (fails || problem !== null) rollBack(transaction);
      else for (const { answers } of transaction.outcomes.values()) for (const settle of answers) settle();
      answer(problem === null ? accepted : rejected(new ProtocolError('transaction:rollback', problem)));
      link.role!.resume();
    };
    const problem = fails ? null : transaction.problem;
    if (fails || problem !== null) return end(problem);
    this.#committing++;
    const settlements = [...transaction.outcomes.values()].flatMap((own) => own.settlements);
    this.#host.backend.commit(this.#requestsOf(transaction), settlements, (outcome) => {
      this.#committing--;
      if (!outcome.ok && outcome.error instanceof InDoubtError) this.#host.connection.fail(inDoubt());
      else end(outcome.ok ? null : outcome.error.detail);
    });
  }

  /** JMS counts delay and time to live from the send, and the broker from the commit. */
  #requestsOf({ publishes }: Transaction): PublishRequest[] {
    const { connection } = this.#host;
    const now = connection.wall();
    return publishes.map(({ request, heldSince }) =>
      connection.isSole ? { ...request, traits: aged(request.traits, now - heldSince) } : request,
    );
  }

  #declare(coordinator: Link, request: Fields): Value {
    if (request.value(0) !== null)
      throw notImplemented('only local transactions are supported: remove the global-id from declare');
    const { transactionsMax } = this.#host.connection.options;
    if (this.declared.size >= transactionsMax)
      throw limitExceeded(
        `the session has reached its limit of ${transactionsMax} open transactions (amqp.transactions.max)`,
      );
    const transaction = this.#host.connection.transactions.declare(coordinator, this);
    this.#hasDeclared = true;
    return composite('declared', Buffer.from(transaction.id));
  }

  #take(id: string): Transaction {
    const { connection } = this.#host;
    const transaction = connection.transactions.remove(id);
    connection.transactedValues -= transaction.values;
    connection.heldChanged(-transaction.bytes);
    return transaction;
  }
}

function rollBack({ outcomes }: Transaction): void {
  for (const [session, own] of outcomes) returnDeliveries(session, own);
}

function returnDeliveries({ backend }: Participant, { settlements, answers }: SessionOutcomes): void {
  for (const { consumer, first, count } of settlements) backend?.settle('reject', consumer, first, count);
  for (const settle of answers) settle(released);
}

const inDoubt = (): Fault =>
  new BrokerError(
    'unavailable',
    'a queue is full or has no quorum, so the transaction may have been committed fully, partly or not at all',
  );
