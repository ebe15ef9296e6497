// The answer of a node that serves no clients yet, in the words of SQS: its SDKs try again after this error, and report others as unknown.

import { randomUUID } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { SqsError } from './errors.ts';
import { writeAnyError } from './protocol.ts';

export function answerStarting(
  { method = 'GET', url = '/', headers }: IncomingMessage,
  response: ServerResponse,
): void {
  const header = (name: string) => headers[name]?.toString();
  const error = new SqsError('ServiceUnavailable', 'This node is starting and serves no clients yet. Try again.');
  const answer = writeAnyError({ method, url, header, body: Buffer.alloc(0) }, error, randomUUID());
  response.writeHead(answer.status, { ...answer.headers, 'retry-after': '1', connection: 'close' });
  response.end(answer.body);
}
