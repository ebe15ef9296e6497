// Answers requests for several operations, with an outcome for each, in order. Pure.

import { settleInTurns, type Turns } from '../../../base/turns.ts';
import { answerOf } from '../../http-kit/error-answers.ts';
import { ok } from '../../http-kit/routes.ts';

/**
 * Runs all operations at the same time. `name`: of the list in the answer. The status is 200 only if all succeeded, else that of the first failure: a
 * program that checks only the status must not miss a failure. `turns`: for operations whose start takes long.
 */
export async function answerAll<Name extends string, T, Result extends object>(
  name: Name,
  items: readonly T[],
  run: (item: T) => Promise<Result>,
  turns: Turns | null = null,
) {
  const errors: unknown[] = [];
  const failure = (error: unknown) => {
    errors.push(error);
    return answerOf(error);
  };
  const settled = await (turns === null ? Promise.allSettled(items.map(run)) : settleInTurns(items, run, turns));
  const failures = settled.map((one) => (one.status === 'rejected' ? failure(one.reason) : null));
  const rows = settled.map((one, at) =>
    one.status === 'fulfilled'
      ? { status: 200, ...one.value }
      : { status: failures[at]!.status, ...failures[at]!.body },
  );
  const list = { [name]: rows } as Record<Name, typeof rows>;
  const failed = failures.find((one) => one !== null);
  return failed === undefined ? ok(list) : { ...failed, errors, body: { ...failed.body, ...list } };
}
