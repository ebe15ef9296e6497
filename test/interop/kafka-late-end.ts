// A proxy in front of every node that delays the first EndTxn, as a network may. It cuts the client off, keeps the connection to the node, and delivers
// the request just before the client's first abort.

import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';
import { endTxn } from '../../node/doors/kafka/schemas/transactions.ts';

/** From this version on, the request has a byte for tagged fields after `committed`. */
const taggedSince = 3;

/** Listens until the test ends. Returns a list that gets the version of the delayed request once the node has dealt with it. */
export async function delayFirstEnd(
  ports: readonly number[],
  nodePorts: readonly number[],
): Promise<readonly number[]> {
  const delivered: number[] = [];
  let held: { request: Buffer; node: Socket } | null = null;

  async function relay(client: Socket, node: Socket): Promise<void> {
    for await (const request of requestsOf(client)) {
      if (request.readInt16BE(4) === endTxn.key) {
        if (held === null) {
          held = { request, node };
          return;
        }
        const version = request.readInt16BE(6);
        const aborts = request.at(version >= taggedSince ? -2 : -1) === 0;
        if (aborts && held.node.writable) {
          held.node.resume().write(held.request);
          await Promise.race([once(held.node, 'data'), once(held.node, 'close')]);
          held.node.destroy();
          delivered.push(version);
        }
      }
      node.write(request);
    }
    node.destroy();
  }

  for (const [at, port] of ports.entries()) {
    const server = createServer((client) => {
      const node = connect(nodePorts[at]!, '127.0.0.1');
      node.on('error', () => client.destroy()).pipe(client);
      relay(client, node).catch(() => node.destroy());
    });
    onTestFinished(() => void server.close());
    await once(server.listen(port, '127.0.0.1'), 'listening');
  }
  return delivered;
}

/** Yields each request with its length. Leaving the loop closes the socket. */
async function* requestsOf(socket: Socket): AsyncGenerator<Buffer> {
  let bytes = Buffer.alloc(0);
  for await (const chunk of socket) {
    bytes = Buffer.concat([bytes, chunk]);
    while (bytes.length >= 4 && bytes.length >= 4 + bytes.readUInt32BE(0)) {
      const end = 4 + bytes.readUInt32BE(0);
      yield bytes.subarray(0, end);
      bytes = bytes.subarray(end);
    }
  }
}
