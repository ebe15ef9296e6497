// One address in front of the nodes, as a load balancer gives it: each connection goes to the next node that accepts one, and ends with it. For
// clients that know a single address.
//
// State owned: the listening socket and its connections, until the tests of the file are done.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { afterAll, beforeAll } from 'vitest';

/** Returns the address, `host:port`. Call the result after the nodes have started; `targets`: their URLs. */
export function useBalancer(targets: () => readonly string[]): () => string {
  const sockets = new Set<Socket>();
  let next = 0;
  const server: Server = createServer((near) => {
    sockets.add(near);
    near.on('error', () => {}).on('close', () => sockets.delete(near));
    forward(near, targets().length);
  });
  const forward = (near: Socket, attempts: number) => {
    if (attempts === 0) return void near.destroy();
    const urls = targets();
    const { hostname, port } = new URL(urls[next++ % urls.length]!);
    const far = connect(Number(port), hostname);
    const refused = () => forward(near, attempts - 1);
    far.once('error', refused).once('connect', () => {
      far.off('error', refused).on('error', () => {});
      far.on('close', () => near.destroy());
      near.on('close', () => far.destroy());
      near.pipe(far).pipe(near);
    });
  };
  beforeAll(async () => {
    await once(server.listen(0, '127.0.0.1'), 'listening');
  });
  afterAll(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return () => `127.0.0.1:${(server.address() as AddressInfo).port}`;
}
