// Findings about Kafka's transactions that are open or ending for long. Pure.

import type { Unfinished } from '../../broker/transactions/unfinished.ts';
import type { Finding } from './counts.ts';
import { count } from './findings.ts';

/** Findings of one process. One dead application may leave thousands of transactions. */
const findingsMax = 10;

/** `all`: the oldest one first. `milliseconds`: how long a transaction must keep its state. */
export const findingsOfTransactions = (all: readonly Unfinished[], now: number, milliseconds: number): Finding[] =>
  all
    .filter(({ since }) => now - since >= milliseconds)
    .slice(0, findingsMax)
    .map((one) => findingOf(one, now));

function findingOf({ vhost, state, since, transaction: { id, deadline } }: Unfinished, now: number): Finding {
  const common = { object: { kind: 'transaction', name: id, vhost }, since } as const;
  if (state !== 'open')
    return {
      ...common,
      severity: 'warning',
      kind: 'transaction-not-ending',
      text: `The transaction of producer ${id} is still ${state}, so the producer cannot begin a new transaction`,
      cause: 'a partition or consumer group in the transaction has not recorded the commit or abort yet',
      hint: 'start any nodes that are down, and run `warren status` to check for quorum problems. The transaction then completes automatically',
    };
  const left = count(Math.max(0, Math.ceil((deadline - now) / 1000)), 'second');
  return {
    ...common,
    severity: 'warning',
    kind: 'transaction-open',
    text: `The transaction of producer ${id} is still open and is blocking read_committed consumers`,
    cause: `the producer has neither committed nor aborted. The transaction times out in ${left}`,
    hint: 'check or restart the producer. If the producer will not return, run `warren transactions abort` to discard the records in the transaction',
  };
}
