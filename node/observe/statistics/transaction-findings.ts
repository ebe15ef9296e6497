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
      text: `The transaction of ${id} is still ${state}, and its producer cannot begin another`,
      cause: 'one of its partitions or consumer groups has not stored the outcome',
      hint: 'start the nodes that are down, and see the findings about shards. The transaction then ends by itself',
    };
  const left = count(Math.max(0, Math.ceil((deadline - now) / 1000)), 'second');
  return {
    ...common,
    severity: 'warning',
    kind: 'transaction-open',
    text: `The transaction of ${id} stays open, and readers of committed records wait behind it`,
    cause: `its producer has neither committed nor aborted; it times out in ${left}`,
    hint: 'check its producer, or restart it. If it is gone for good, `warren transactions abort` discards the records of the transaction',
  };
}
