// The unsettled deliveries of one session: settles them by the client's dispositions, at the end of their link, or when they are overdue. PURE.
//
// State owned: their tags, and the settlements of the present chunk of bytes, which reach the broker as runs.

import { composite, type Fault, invalidField, type Kind, readComposite } from '../../../amqp-wire/amqp10-composites.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { Consuming, HeldSettlement, Settlement } from '../../../broker/api.ts';
import type { Fields } from '../../../message/amqp10/fields.ts';
import { uint, type Value } from '../../../message/amqp10/values.ts';
import { DeliveryTags } from '../../listener/delivery-tags.ts';
import { type LeaseRun, Overdue } from '../../listener/overdue.ts';
import type { LinkHost } from './hosts.ts';
import { transactionOf } from './incoming.ts';
import type { Transactions } from './transactions.ts';

export class Deliveries {
  readonly tags = new DeliveryTags();
  readonly #host: LinkHost;
  readonly #transactions: Transactions;
  readonly #endLink: (consumer: number, fault: Fault) => void;
  #runs: HeldSettlement[] = [];
  #overdue: Overdue | null = null;

  constructor(host: LinkHost, transactions: Transactions, endLink: (consumer: number, fault: Fault) => void) {
    this.#host = host;
    this.#transactions = transactions;
    this.#endLink = endLink;
  }

  watch({ consumer, timeoutMilliseconds }: Consuming): void {
    if (timeoutMilliseconds === 0) return;
    const { connection, transfers } = this.#host;
    this.#overdue ??= new Overdue(
      connection,
      this.tags,
      () => transfers.nextTag,
      (...late) => this.#timedOut(...late),
    );
    this.#overdue.watch(consumer, timeoutMilliseconds, false);
  }

  disposition(fields: Fields): void {
    const first = fields.required(1, 'first');
    const last = fields.number(2, 'last') ?? first;
    const isSettled = fields.flag(3, 'settled');
    const state = stateOf(fields.value(4));
    const id = state && transactionOf(state);
    const outcome = id === null ? state : stateOf(state!.value(1));
    const settlement = settlementOf(outcome) ?? (isSettled ? 'requeue' : null);
    if (settlement === null) return;
    const { nextTag } = this.#host.transfers;
    const from = nextTag - ((nextTag - 1 - first) >>> 0);
    const to = from + Math.max(0, (last - first) | 0);
    const tags = this.tags.upTo(to, from);
    if (id !== null) this.#transactions.claim(id, from, to, tags);
    if (tags.length === 0) return;
    const transaction = id === null ? null : this.#transactions.outcomesIn(id);
    this.#take(tags, settlement, transaction?.settlements ?? this.#runs);
    if (isSettled) return;
    const { kind } = outcome!;
    const answer = (told = composite(kind as Kind)) =>
      this.#host.send('disposition', false, uint(first), uint(last), true, told);
    if (transaction === null) answer();
    else transaction.answers.push(answer);
  }

  /** Passes the collected settlements on. */
  flush(): void {
    const runs = this.#runs;
    if (runs.length === 0) return;
    this.#runs = [];
    for (const { settlement, consumer, first, count } of runs)
      this.#host.backend.settle(settlement, consumer, first, count);
  }

  /** Returns the unsettled deliveries of a cancelled consumer. `isForced`: as in `Role.leave`. */
  returnAll(consumer: number, tags: readonly number[], isForced: boolean): void {
    if (isForced && tags.length > 0)
      this.#transactions.doom('nothing was committed: a consumer link was detached while it had unsettled messages');
    this.#overdue?.leave(consumer);
    this.#take(tags, 'requeue', this.#runs);
    this.flush();
  }

  close(): void {
    this.flush();
    this.#overdue?.close();
  }

  #take(tags: readonly number[], settlement: Settlement, runs: HeldSettlement[]): void {
    for (const tag of tags) {
      this.tags.take(tag);
      this.tags.addTaken(runs, settlement);
    }
  }

  #timedOut(consumer: number, runs: readonly LeaseRun[], milliseconds: number): void {
    const text = `a delivery was not settled within ${milliseconds} ms (the limit is set by x-consumer-timeout or consumer.timeout.milliseconds)`;
    for (const run of runs) this.#runs.push({ settlement: 'requeue', consumer, ...run });
    this.#endLink(consumer, new BrokerError('precondition-failed', text));
    this.flush();
  }
}

const stateOf = (value: Value): Fields | null =>
  value === null ? null : readComposite(value, 'the state in the disposition frame');

/** Null: the state is no outcome yet. */
function settlementOf(state: Fields | null): Settlement | null {
  if (state === null || state.kind === 'received') return null;
  if (state.kind === 'accepted') return 'accept';
  if (state.kind === 'released') return 'requeue';
  if (state.kind === 'rejected') return 'discard';
  if (state.kind !== 'modified')
    throw invalidField(
      `the state in the disposition frame is '${state.kind}', but must be an outcome such as 'accepted' or 'rejected'`,
    );
  const isFailed = state.flag(0, 'delivery-failed');
  if (state.flag(1, 'undeliverable-here')) return isFailed ? 'abandon' : 'decline';
  return isFailed ? 'reject' : 'requeue';
}
