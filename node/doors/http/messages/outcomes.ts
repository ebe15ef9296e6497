// Answers requests for several operations, with an outcome for each, in order. Pure.

import { settleInTurns, type Turns } from '../../../base/turns.ts';
import { answerOf } from '../../http-kit/error-answers.ts';
import { type Answer, ok } from '../../http-kit/routes.ts';
import type { Description } from '../../http-kit/values.ts';

/**
 * Runs all operations at the same time. `name`: of the list in the answer. The status is 200 only if all succeeded, else that of the first failure: a
 * program that checks only the status must not miss a failure. `turns`: for operations whose start takes long.
 */
export async function answerAll<T>(
  name: string,
  items: readonly T[],
  run: (item: T) => Promise<Description>,
  turns: Turns | null = null,
): Promise<Answer> {
  const errors: unknown[] = [];
  const failure = (error: unknown) => {
    errors.push(error);
    return answerOf(error);
  };
  const settled = await (turns === null ? Promise.allSettled(items.map(run)) : settleInTurns(items, run, turns));
  const outcomes = settled.map((one) => (one.status === 'fulfilled' ? ok(one.value) : failure(one.reason)));
  const rows = outcomes.map(({ status, body }) => ({ status, ...(body as Description) }));
  const failed = outcomes.find(({ status }) => status !== 200);
  if (failed === undefined) return ok({ [name]: rows });
  return { ...failed, errors, body: { ...(failed.body as Description), [name]: rows } };
}
