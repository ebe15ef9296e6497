// The local transactions of one session (part 4 of the specification). Each holds publishes and settlements until its discharge. PURE.
//
// State owned: the open transactions. Invariants: a transaction that has lost any part rolls back. A rollback returns its messages as failed deliveries,
// because the client has settled them. If the result of a commit is unknown, the connection ends: no outcome says that.

import { BrokerError, InDoubtError } from '../../../base/errors.ts';
import type { HeldSettlement, PublishRequest } from '../../../broker/api.ts';
import type { Fields } from '../../../message/amqp10/fields.ts';
import type { ReceivedMessage } from '../../../message/amqp10/received.ts';
import { array, symbol, type Value } from '../../../message/amqp10/values.ts';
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
} from './composites.ts';
import type { LinkHost } from './hosts.ts';
import { type Arrival, Incoming } from './incoming.ts';
import type { Link } from './link.ts';
import { aged } from './traits.ts';

const capabilities = array(['amqp:local-transactions', 'amqp:multi-txns-per-ssn'].map(symbol));
/** The credit of a coordinator's link, less its pending commits. */
const requestsMax = 16;
const requestBytesMax = 4096;
/** The longest range of deliveries that a disposition may repeat: each is looked up. */
const repeatedMax = 256;

interface HeldPublish {
  readonly request: PublishRequest;
  /** Milliseconds since 1970. */
  readonly heldSince: number;
}

interface Transaction {
  readonly coordinator: Link;
  readonly publishes: HeldPublish[];
  readonly settlements: HeldSettlement[];
  /** The deliveries of these settlements. */
  readonly tags: Set<number>;
  readonly unfinished: Set<Arrival>;
  /** Settle the deliveries that the client has left unsettled: with their outcome, or with the given one. */
  readonly answers: ((outcome?: Value) => void)[];
  bytes: number;
  values: number;
  /** Why it must roll back; null: it may commit. */
  problem: string | null;
}

export const withinTransaction = (id: string, outcome: Value): Value =>
  composite('transactional-state', Buffer.from(id, 'latin1'), outcome);

export class Transactions {
  readonly #host: LinkHost;
  readonly #channel: number;
  readonly #open = new Map<string, Transaction>();
  #declared = 0;
  #committing = 0;

  constructor(host: LinkHost, channel: number) {
    this.#host = host;
    this.#channel = channel;
  }

  facts() {
    const count = (part: 'publishes' | 'settlements') =>
      [...this.#open.values()].reduce((sum, one) => sum + one[part].length, 0);
    return {
      isTransactional: this.#declared > 0,
      heldPublishes: count('publishes'),
      heldSettlements: count('settlements'),
    };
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
        for (const [id, { coordinator }] of this.#open) if (coordinator === link) this.#rollBack(this.#take(id));
      },
    });
    link.accept(composite('coordinator', capabilities));
  }

  /** Throws if the id is unknown. */
  find(id: string): Transaction {
    const found = this.#open.get(id);
    if (found !== undefined) return found;
    throw new ProtocolError('transaction:unknown-id', 'the txn-id names no open transaction of this session');
  }

  publish(id: string, held: HeldPublish, bytes: number, values: number): void {
    const transaction = this.find(id);
    const error = this.#host.backend.checkPublication(held.request.publication);
    if (error !== null) throw error;
    const { connection } = this.#host;
    const { transactionValuesMax: max } = connection.options;
    if (connection.transactedValues + values > max)
      throw limitExceeded(
        `the connection's transactions would have over ${max} keys and values (amqp.transaction.values.max)`,
      );
    transaction.publishes.push(held);
    transaction.bytes += bytes;
    transaction.values += values;
    connection.transactedValues += values;
    connection.heldChanged(bytes);
  }

  /** The client settles the tags [from, to], of which `unsettled` are left. Any other must be this transaction's already, or its message may have returned. */
  claim(id: string, from: number, to: number, unsettled: readonly number[]): void {
    const own = this.#open.get(id)?.tags;
    for (const tag of unsettled) own?.add(tag);
    const count = to - from + 1;
    if (unsettled.length === count) return;
    let known = 0;
    while (known < Math.min(count, repeatedMax) && own?.has(from + known)) known++;
    if (known < count) this.doom('nothing was committed: a delivery was settled or returned before', id);
  }

  /** A delivery has further frames to come, or no longer. */
  markUnfinished(arrival: Arrival, isUnfinished: boolean): void {
    const { unfinished } = this.#open.get(arrival.transaction!) ?? {};
    if (isUnfinished) unfinished?.add(arrival);
    else unfinished?.delete(arrival);
  }

  /** Forbids the commit of one transaction of the connection, or of all that this session has open. */
  doom(problem: string, id?: string): void {
    const owner = id === undefined ? this.#channel : Number.parseInt(id, 10);
    if (owner !== this.#channel) return this.#host.connection.transactionsOf(owner)?.doom(problem, id);
    for (const [key, transaction] of this.#open) if (id === undefined || id === key) transaction.problem ??= problem;
  }

  #request(link: Link, message: ReceivedMessage, { id, isSettled }: Arrival): void {
    if (isSettled) throw invalidField('a transfer to the coordinator must not be settled');
    const request = readComposite(message.value(), 'the body of a message to the coordinator');
    const answer = (outcome: Value) => this.#host.settle(id, id, outcome);
    if (request.kind === 'declare') return answer(this.#declare(link, request));
    if (request.kind !== 'discharge')
      throw invalidField(`the coordinator takes declare and discharge, not ${request.kind}`);
    const fails = request.flag(1, 'fail');
    const transaction = this.#take(request.binary(0, 'txn-id')?.toString('latin1') ?? '');
    if (transaction.unfinished.size > 0)
      transaction.problem ??= 'nothing was committed: a message has not arrived in whole';
    const end = (problem: string | null) => {
      if (fails || problem !== null) this.#rollBack(transaction);
      else for (const settle of transaction.answers) settle();
      answer(problem === null ? accepted : rejected(new ProtocolError('transaction:rollback', problem)));
      link.role!.resume();
    };
    const problem = fails ? null : transaction.problem;
    if (fails || problem !== null) return end(problem);
    this.#committing++;
    this.#host.backend.commit(this.#requestsOf(transaction), transaction.settlements, (outcome) => {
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
      throw notImplemented('declare has a global-id, and there are only local transactions');
    const { transactionsMax } = this.#host.connection.options;
    if (this.#open.size >= transactionsMax)
      throw limitExceeded(`the session has ${transactionsMax} open transactions (amqp.transactions.max)`);
    const id = `${this.#channel}.${++this.#declared}`;
    this.#open.set(id, {
      coordinator,
      publishes: [],
      settlements: [],
      tags: new Set(),
      unfinished: new Set(),
      answers: [],
      bytes: 0,
      values: 0,
      problem: null,
    });
    return composite('declared', Buffer.from(id));
  }

  #take(id: string): Transaction {
    const transaction = this.find(id);
    this.#open.delete(id);
    this.#host.connection.transactedValues -= transaction.values;
    this.#host.connection.heldChanged(-transaction.bytes);
    return transaction;
  }

  #rollBack({ settlements, answers }: Transaction): void {
    for (const { consumer, first, count } of settlements) this.#host.backend.settle('reject', consumer, first, count);
    for (const settle of answers) settle(released);
  }
}

const inDoubt = (): Fault =>
  new BrokerError(
    'unavailable',
    'a transaction may have been committed in whole, in part or not at all: a queue is full or has no majority',
  );
