// Lets a protocol take the connection of a request with an `Upgrade` header. All other requests with that header stay ordinary ones. Stateless.

import type { IncomingMessage, Server } from 'node:http';
import type { Socket } from 'node:net';
import { upgradedEvent } from '../../base/upgraded.ts';

export interface HttpUpgrades {
  claims(request: IncomingMessage): boolean;
  /**
   * Answers on the request's socket, and owns it from now on. `head`: the bytes behind the request. `protocol`: what the request's port serves.
   * `upgraded`: call it if the connection stays, so that it counts no more for `http.connections.max`.
   */
  take(request: IncomingMessage, head: Buffer, protocol: string, upgraded: () => void): void;
}

/** Takes a connection out of the counts of its server, and of the parent of several processes. */
export function stopCounting(server: Server, socket: Socket): void {
  server.maxConnections++;
  socket.once('close', () => server.maxConnections--);
  // The parent has sent the socket below TLS, which only this private field of Node.js names.
  const { _parent: below } = socket as { readonly _parent?: Socket | null };
  (below ?? socket).emit(upgradedEvent);
}
