// HTTP servers on loopback that stand in for S3 and for the services around it.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';
import type { StoreOptions } from '../../../../node/backup/stores/store.ts';
import { open } from './contract.ts';

export const environment = {
  AWS_ACCESS_KEY_ID: 'id',
  AWS_SECRET_ACCESS_KEY: 'the-secret',
  AWS_SESSION_TOKEN: 'the-token',
};

/** Starts a server that gives these responses in turn, and then repeats the last response. The server stops after the test. */
export async function serve(...answers: RequestListener[]) {
  const requests: IncomingMessage[] = [];
  const server = createServer((request, response) =>
    (answers[requests.push(request) - 1] ?? answers.at(-1)!)(request, response),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return { server, requests, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

/** Opens `s3://b/p` at a server that gives these responses. */
export async function openScripted(answers: RequestListener[], options: Partial<StoreOptions> = {}) {
  const { url, requests } = await serve(...answers);
  return { store: open('s3://b/p', { environment, endpoint: url, ...options }), requests };
}

export const answer =
  (status: number, body: string, headers = {}): RequestListener =>
  (_, response) =>
    response.writeHead(status, headers).end(body);

export const error = (status: number, code: string, more = '', headers = {}) =>
  answer(status, `<Error><Code>${code}</Code>${more}</Error>`, headers);

export const stored = answer(200, '', { etag: '"1"' });
