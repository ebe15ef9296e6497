// The outcomes of the publishes and commands of one batch, and the callers to tell. PURE.
//
// Invariant: a confirm or reply is given once; `true` only after the batch was applied, or as `ConfirmTarget.acceptsEnd` says.

import { type Result, ResultCode } from '../machine/commands.ts';
import { type MessageView, viewMessage } from '../machine/message-view.ts';
import type { CommandReply, ConfirmTarget } from './pipe-types.ts';

/** Publishes of one target with consecutive tags and ordinals. */
export interface Run {
  readonly target: ConfirmTarget;
  readonly first: number;
  readonly ordinal: number;
  count: number;
}

/** A mandatory message sent in parts: the earlier pieces of its body, in case it must be returned. */
export interface Large {
  readonly ordinal: number;
  readonly before: readonly Buffer[];
}

/** The publishers and callers that wait for a batch. */
export interface Awaited {
  runs: Run[];
  replies: { readonly ordinal: number; readonly reply: CommandReply }[];
}

/** A sealed batch with its results, and the publishers and callers that wait for it. */
export interface Outcomes extends Awaited {
  readonly payload: Buffer;
  readonly large: readonly Large[];
  /** Results of the batch's commands, by ascending ordinal. Only results other than a plain ok are listed. */
  results: Omit<Result, 'sequence'>[];
}

/** Tells publishers and callers the outcome of an applied batch. */
export function finish(batch: Outcomes): void {
  const { results } = batch;
  for (const { ordinal, reply } of batch.replies) {
    const result = results[firstResult(results, ordinal)];
    reply(result?.ordinal === ordinal ? result : plainOk);
  }
  for (const run of batch.runs) {
    if (results.length === 0) run.target.confirmed(run.first, run.first + run.count - 1, true);
    else finishRun(batch, run);
  }
}
export const plainOk = { code: ResultCode.ok, value: 0, extra: 0 } as const;

function finishRun(batch: Outcomes, run: Run): void {
  const { results } = batch;
  const end = run.ordinal + run.count;
  let from = run.first;
  for (let at = firstResult(results, run.ordinal); at < results.length && results[at]!.ordinal < end; at++) {
    const result = results[at]!;
    const tag = run.first + (result.ordinal - run.ordinal);
    if (result.code === ResultCode.noQueue) run.target.unroutable(tag, messageOf(batch, result.ordinal));
    else {
      const isPlaced = result.code === ResultCode.placed || result.code === ResultCode.repeated;
      if (tag > from) run.target.confirmed(from, tag - 1, true);
      if (isPlaced) run.target.placed?.(tag, result.value, result.extra, result.code === ResultCode.repeated);
      else run.target.refused?.(tag, result.code);
      run.target.confirmed(tag, tag, isPlaced);
      from = tag + 1;
    }
  }
  const last = run.first + run.count - 1;
  if (last >= from) run.target.confirmed(from, last, true);
}

/** Index of the first result at or after an ordinal. Ordinals ascend. */
function firstResult(results: Outcomes['results'], ordinal: number): number {
  let low = 0;
  let high = results.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (results[middle]!.ordinal < ordinal) low = middle + 1;
    else high = middle;
  }
  return low;
}

function messageOf({ payload, large }: Outcomes, ordinal: number): MessageView {
  const view = viewMessage(payload, ordinal);
  const { before } = large.find((known) => known.ordinal === ordinal) ?? view;
  return before === view.before ? view : { ...view, before };
}

/** Tags and ordinals are mostly consecutive: then the last run just grows. */
export function addToRuns(runs: Run[], target: ConfirmTarget, tag: number, ordinal: number): void {
  const last = runs.length > 0 ? runs[runs.length - 1]! : null;
  const isNext =
    last !== null && last.target === target && last.first + last.count === tag && last.ordinal + last.count === ordinal;
  if (isNext) last.count++;
  else runs.push({ target, first: tag, ordinal, count: 1 });
}

/** Tells publishers and callers once that the fate of their requests is unknown. The batch itself is still sent and applied, unless `isGone`: its volatile group has ended. */
export function abandon(batch: Awaited, isGone = false): void {
  const { runs, replies } = batch;
  batch.runs = [];
  batch.replies = replies.flatMap(({ ordinal, reply: { late } }) => (late ? { ordinal, reply: onlyLate(late) } : []));
  for (const { target, first, count } of runs)
    target.confirmed(first, first + count - 1, isGone && target.acceptsEnd === true);
  for (const { reply } of replies) reply(null);
}

/** A reply that ignores further timeouts, and keeps waiting for the result. */
const onlyLate = (late: NonNullable<CommandReply['late']>): CommandReply =>
  Object.assign((result: Parameters<CommandReply>[0]) => void (result !== null && late(result)), { late });
