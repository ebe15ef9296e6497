// Answers for the errors of handlers. Pure.

import { BrokerError } from '../../base/errors.ts';
import type { Problem } from '../../http-answers/index.ts';
import type { Answer } from './routes.ts';

/** Statuses of requests that may succeed later. */
const temporary = [429, 503];
const retrySeconds = 1;

/** Clients in Go compare these words to learn that a thing is not there. `detail` says which thing. */
const notFound = { error: 'Object Not Found', reason: 'Not Found' };

/** Rethrows errors that are not answers. `method`: of the request. */
export function answerOf(error: unknown, method = 'POST'): Answer & { readonly body: Problem } {
  if (!(error instanceof BrokerError)) throw error;
  const { httpStatus: status, detail } = error;
  const headers = temporary.includes(status) ? { 'retry-after': `${retrySeconds}` } : {};
  // POST requests mostly come from programs that exchange messages. These read `reason`.
  if (status === 404 && method !== 'POST') return { status, headers, body: { ...notFound, detail } };
  return { status, headers, body: { error: wordOf(error), reason: detail } };
}

/** Returns RabbitMQ's word for the kind of an error. */
function wordOf({ httpStatus, code }: BrokerError): string {
  if (httpStatus === 400) return 'bad_request';
  if (httpStatus === 401) return code === 'not-authorised' ? 'not_authorised' : 'not_authorized';
  return code.replaceAll('-', '_');
}
