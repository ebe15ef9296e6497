// The batches of SQS and SNS: their entries, and an outcome for each. Stateless.

import { BrokerError } from '../../base/errors.ts';
import { SqsError, toSqsError } from './errors.ts';
import type { Input, Output } from './protocol.ts';
import { entriesIn, textIn } from './values.ts';

const batchMax = 10;
const idPattern = /^[A-Za-z0-9_-]{1,80}$/;

export function readBatch(input: Input, kind: string): readonly Input[] {
  const entries = entriesIn(input);
  if (entries.length === 0)
    throw new SqsError('EmptyBatchRequest', `There should be at least one ${kind}BatchRequestEntry in the request.`);
  if (entries.length > batchMax)
    throw new SqsError(
      'TooManyEntriesInBatchRequest',
      `Maximum number of entries per request are ${batchMax}. You have sent ${entries.length}.`,
    );
  const ids = entries.map((entry) => textIn(entry, 'Id'));
  if (!ids.every((id) => idPattern.test(id)))
    throw new SqsError(
      'InvalidBatchEntryId',
      'A batch entry id can only contain alphanumeric characters, hyphens and underscores. It can be at most 80 letters long.',
    );
  const repeated = ids.find((id, i) => ids.indexOf(id) < i);
  if (repeated !== undefined) throw new SqsError('BatchEntryIdsNotDistinct', `Id ${repeated} repeated.`);
  return entries;
}

/** Runs a batch. Each entry has an outcome of its own; all begin together, and so share log entries. */
export async function eachOf(
  entries: readonly Input[],
  act: (entry: Input) => Promise<Output>,
  translate: (error: SqsError | BrokerError) => Pick<SqsError, 'isSenders' | 'code' | 'message'> = toSqsError,
): Promise<Output> {
  const [Successful, Failed]: [Output[], Output[]] = [[], []];
  const outcomes = await Promise.allSettled(entries.map(async (entry) => act(entry)));
  for (const [i, outcome] of outcomes.entries()) {
    const Id = entries[i]!.Id;
    if (outcome.status === 'fulfilled') Successful.push({ Id, ...outcome.value });
    else {
      const { reason } = outcome;
      if (!(reason instanceof SqsError || reason instanceof BrokerError)) throw reason;
      const error = translate(reason);
      Failed.push({ Id, SenderFault: error.isSenders, Code: error.code, Message: error.message });
    }
  }
  return { Successful, Failed };
}
