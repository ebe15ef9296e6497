// An HTTP server on loopback that subscribes to topics of SNS. It answers 500 to bodies that begin with "fail".
//
// State owned: the requests that it has got.

import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, vi } from 'vitest';

export interface Subscriber {
  /** With the port. */
  readonly host: string;
  /** Resolves with all requests for a path, once there are `count`. */
  requests(path: string, count: number): Promise<Received[]>;
}

interface Received {
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

/** One server for all tests of a file. */
export async function useSubscriber(): Promise<Subscriber> {
  const all: Received[] = [];
  const server = createServer((request, response) => {
    let body = '';
    request.setEncoding('utf8').on('data', (chunk) => (body += chunk));
    request.on('end', () => {
      all.push({ path: request.url!, headers: request.headers, body });
      response.writeHead(body.startsWith('fail') ? 500 : 200).end();
    });
  });
  afterAll(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    host: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    async requests(path, count) {
      const found = () => all.filter((one) => one.path === path);
      await vi.waitUntil(() => found().length >= count, 30_000);
      return found();
    },
  };
}
