// Kafka's errors for the problems of transactions.

import type { Problem } from '../../../broker/transactions/api.ts';
import type { KafkaClient } from '../client.ts';
import { ErrorCode } from '../errors.ts';
import type { Refusal } from '../refusals.ts';

const limit = ErrorCode.policyViolation;

const errors: Readonly<Record<Problem, readonly [ErrorCode, string]>> = {
  'unknown-producer': [ErrorCode.invalidProducerIdMapping, 'the producer id is not assigned to this transactional id'],
  fenced: [
    ErrorCode.invalidProducerEpoch,
    'this producer has been fenced. Possible causes: a newer producer has this transactional id, the transaction has timed out, or an administrator aborted the transaction',
  ],
  invalid: [ErrorCode.invalidTxnState, 'the partition is not part of an open transaction of this producer'],
  busy: [ErrorCode.concurrentTransactions, 'the previous transaction is still being completed'],
  'not-coordinator': [ErrorCode.notCoordinator, 'another node is the coordinator for this transactional id'],
  unavailable: [ErrorCode.coordinatorNotAvailable, "the transaction's replicas currently have no quorum"],
  'too-many-ids': [limit, 'too many transactions are open: raise kafka.transaction.ids.max'],
  'too-many-partitions': [limit, 'the transaction has too many partitions: raise kafka.transaction.partitions.max'],
  'too-many-rows': [
    limit,
    'Warren is tracking too many open and aborted transactions. An aborted transaction is tracked until its records are deleted: delete old records from topics with aborted transactions, or raise kafka.transaction.rows.max',
  ],
  'redis-groups': [
    limit,
    'a stream with Redis consumer groups does not support transactions: remove the groups with XGROUP DESTROY',
  ],
};

export const reportRefusal = (client: KafkaClient, id: string, reason: string): void =>
  client.warnOnce({ id, reason }, 'rejected a Kafka transaction');

/** Most answers have no place for the text, so the node's log gets that of a limit. `knowsFenced`: the request's version has error 90. */
export function refusalOf(client: KafkaClient, id: string, problem: Problem, knowsFenced = false): Refusal {
  const [errorCode, errorMessage] = errors[problem];
  if (errorCode === limit) reportRefusal(client, id, errorMessage);
  return { errorCode: problem === 'fenced' && knowsFenced ? ErrorCode.producerFenced : errorCode, errorMessage };
}

/** For records and offsets. `passing`: the error at which clients repeat this request. `knowsAbortable`: its version has error 120. */
export function writeRefusalOf(
  client: KafkaClient,
  id: string,
  problem: Problem,
  passing: ErrorCode,
  knowsAbortable: boolean,
): Refusal {
  const refusal = refusalOf(client, id, problem);
  if (problem === 'busy' || problem === 'unavailable') return { ...refusal, errorCode: passing };
  return problem === 'invalid' && knowsAbortable ? { ...refusal, errorCode: ErrorCode.transactionAbortable } : refusal;
}

/** Why the client cannot use this transactional id, or null. */
export function idRefusal(client: KafkaClient, id: string): Refusal | null {
  const { idBytesMax } = client.options.transactions;
  if (id === '' || Buffer.byteLength(id) > idBytesMax) {
    const errorMessage = `a transactional id must be 1 to ${idBytesMax} bytes long (kafka.transaction.id.bytes.max)`;
    reportRefusal(client, id.slice(0, idBytesMax), errorMessage);
    return { errorCode: ErrorCode.invalidRequest, errorMessage };
  }
  const refused = client.transactions.refusal(id);
  if (refused === null) return null;
  const hint =
    refused.code === 'precondition-failed'
      ? ''
      : 'to use a transactional id, the user needs the write permission for that id, which is checked as if it were an exchange name: ';
  return { errorCode: ErrorCode.transactionalIdAuthorizationFailed, errorMessage: hint + refused.detail };
}
