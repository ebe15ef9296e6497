// What an answer means for the messages of its request. No text of a verdict has anything that the target has written. PURE.

import { readRetryAfter } from '../../base/quantities.ts';
import type { Answer } from '../ports.ts';
import type { Composed } from './formats.ts';

export type Verdict = Judged | Outage;

/** The target has taken the messages, except those at the positions in `failed`. */
export interface Judged {
  readonly kind: 'judged';
  readonly text: string;
  readonly failed: ReadonlySet<number>;
}

/** The answer tells the state of the target. */
export interface Outage {
  readonly kind: 'outage';
  readonly text: string;
  readonly hint: string;
  /** A message can cause this too: by taking too long, by ending its handler, or by naming something that is not found. */
  readonly isDoubtful: boolean;
  /** The request has ended without an answer, perhaps after its whole time. */
  readonly isSilent: boolean;
  /** From `Retry-After`; 0: none. */
  readonly waitMilliseconds: number;
}

type Answered = Extract<Answer, { kind: 'answered' }>;

const none: ReadonlySet<number> = new Set();
const hints = {
  forbidden: 'change the URL, or add its address to bridges.allow on every node',
  lambda: "AWS Lambda did not run the function; check the function's state and configuration",
  unreached: 'start the HTTP endpoint, or correct the URL',
  unanswered:
    'if the request was sent, check the log of the HTTP endpoint, or give the push a longer timeout or a lower concurrency',
};

/** `now`: milliseconds since 1970. */
export function judge(answer: Answer, { post, ids }: Composed, now: number): Verdict {
  if (answer.kind !== 'answered') {
    const { kind, reason: text } = answer;
    const isSilent = kind === 'unanswered';
    return { kind: 'outage', text, hint: hints[kind], isDoubtful: isSilent, isSilent, waitMilliseconds: 0 };
  }
  const { status, headers } = answer;
  const text = `status ${status}`;
  const isLambdaOutage = post.needsBody && isRefusedByLambda(answer);
  const hint = outageHint(status) ?? (isLambdaOutage ? hints.lambda : null);
  if (hint !== null) {
    const wait = headers['retry-after'];
    const isDoubtful = status !== 429 && wait === undefined && !isLambdaOutage;
    return {
      kind: 'outage',
      text,
      hint,
      isDoubtful,
      isSilent: false,
      waitMilliseconds: readRetryAfter(wait?.trim() ?? '', now),
    };
  }
  if (status < 200 || status > 299) return { kind: 'judged', text, failed: new Set(ids.keys()) };
  const failed = post.needsBody ? failuresOfFunction(answer, ids) : none;
  if (typeof failed === 'string')
    return { kind: 'judged', text: `${text}, but ${failed}`, failed: new Set(ids.keys()) };
  return { kind: 'judged', text: failed.size === 0 ? text : `${text}, ${failed.size} of ${ids.length} failed`, failed };
}

/** The values of `x-amzn-ErrorType` that a message can cause. The last one is API Gateway's answer when the function has failed. */
const messageErrors =
  /^(RequestTooLarge|InvalidRequestContent|UnsupportedMediaType|RecursiveInvocation|BadRequest|InternalServerError)Exception\b/;

/** True if Lambda did not run the function for a reason of its own, such as a pending function (409) or a service failure (500). */
function isRefusedByLambda({ status, headers }: Answered): boolean {
  const type = headers['x-amzn-errortype'];
  return status >= 400 && type !== undefined && !messageErrors.test(type);
}

/** Null: the status is about the messages. */
function outageHint(status: number): string | null {
  if (status >= 300 && status <= 399) return 'pushes do not follow redirects: use the final URL';
  if ([401, 403, 407].includes(status)) return 'correct the credentials in the "keys" or "headers" field of the push';
  if ([404, 405, 410].includes(status))
    return 'correct the URL. After status 404, 405 or 410, Warren treats the whole HTTP endpoint as down. To reject a single message, the endpoint must respond with 400 or 500';
  if (status === 429) return 'lower the rate or the concurrency of the push';
  // From 520 on: Cloudflare's words for a server that it cannot reach.
  const isDown = [408, 502, 503, 504].includes(status) || (status >= 520 && status <= 530);
  return isDown ? 'check the log of the HTTP endpoint, or of the proxy in front of it' : null;
}

/** Returns the positions in `batchItemFailures`, or why all messages have failed. */
function failuresOfFunction({ headers, body }: Answered, ids: readonly string[]): ReadonlySet<number> | string {
  if (headers['x-amz-function-error'] !== undefined) return 'the function failed';
  if (body === null) return 'the response is larger than bridges.answer.bytes.max';
  const text = body.toString().trim();
  if (text === '') return none;
  let result: Record<string, unknown>;
  try {
    result = Object(JSON.parse(text));
  } catch {
    return 'the response body is invalid: the "lambda" format requires JSON or an empty body';
  }
  if (text.startsWith('"') && text.includes('itemIdentifier'))
    return 'the response body is encoded as JSON twice: the "lambda" format requires a JSON object, not a string';
  // Lambda's emulator sets no header.
  if (
    typeof result.errorType === 'string' ||
    (typeof result.errorMessage === 'string' && Object.keys(result).length === 1)
  )
    return 'the function failed';
  const named = fieldOf(result, 'batchItemFailures', 'BatchItemFailures') ?? [];
  if (!Array.isArray(named)) return 'batchItemFailures is not a list';
  const failedIds = new Set(named.map((item) => fieldOf(item, 'itemIdentifier', 'ItemIdentifier')));
  const known = new Set<unknown>(ids);
  if (![...failedIds].every((id) => known.has(id)))
    return 'batchItemFailures in the response lists an ID that was not in the batch';
  return new Set([...ids.keys()].filter((at) => failedIds.has(ids[at])));
}

/** Go and .NET write capitals unless they are told otherwise, and a list that is overlooked would lose its messages. */
const fieldOf = (value: unknown, name: string, capitalised: string): unknown =>
  Object(value)[name] ?? Object(value)[capitalised];
