// Errors for requests that no operation has answered, in the words of SQS: its SDKs try again after these, and report others as unknown.

import { randomUUID } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { SqsError } from './errors.ts';
import { writeAnyError } from './protocol.ts';

export function answerStarting(request: IncomingMessage, response: ServerResponse): void {
  const text = 'This node is starting and serves no clients yet. Try again.';
  answerError(request, response, new SqsError('ServiceUnavailable', text));
}

export function answerError(
  { method = 'GET', url = '/', headers }: IncomingMessage,
  response: ServerResponse,
  error: SqsError,
): void {
  const header = (name: string) => headers[name]?.toString();
  const answer = writeAnyError({ method, url, header, body: Buffer.alloc(0) }, error, randomUUID());
  response.writeHead(answer.status, { ...answer.headers, 'retry-after': '1', connection: 'close' });
  response.end(answer.body);
}
