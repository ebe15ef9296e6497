// Checks before anything is started that the ports of a node's settings are free. Binds each for a moment; stateless.

import { createServer, type Server } from 'node:net';
import type { ListenAddress } from '../../cluster/index.ts';
import { isMissingAddress } from '../base/errors.ts';
import type { Key } from '../settings/index.ts';
import { type ListenPort, listenAddresses } from '../settings/ports.ts';

export interface BusyAddress {
  readonly key: Key;
  readonly host: string;
  readonly port: number;
  /** EADDRINUSE, EACCES and the like. */
  readonly code: string;
  /** Another setting with the same port number, whose host may be the same address by another name; null: none. */
  readonly rival: Key | null;
  /** As in `ListenPort`. */
  readonly process?: number;
}

/**
 * Returns the first address of this node that cannot be listened on, or null. A host that the machine lacks counts only if no other is left. Optional
 * ports do not count.
 */
export async function findBusyAddress({
  ports,
}: {
  readonly ports: readonly ListenPort[];
}): Promise<BusyAddress | null> {
  // Servers that stay open until all ports were tried, so that no two ports can have the same address.
  const held: Server[] = [];
  try {
    for (const port of ports.filter(({ isOptional = false }) => !isOptional)) {
      const busy = await holdPort(port, held);
      if (busy === null) continue;
      const rival = ports.find((other) => other.key !== port.key && other.port === port.port)?.key ?? null;
      const of = port.process === undefined ? {} : { process: port.process };
      return { key: port.key, port: port.port, rival, ...of, ...busy };
    }
    return null;
  } finally {
    await Promise.all(held.map((server) => new Promise((resolve) => server.close(resolve))));
  }
}

/** Listens on all hosts of a port, and adds the servers to `held`. Returns the host that prevents the port's use, or null. */
export async function holdPort(
  { hosts, port }: ListenPort,
  held: Server[],
): Promise<Pick<BusyAddress, 'host' | 'code'> | null> {
  if (port === 0) return null;
  let missing: Pick<BusyAddress, 'host' | 'code'> | null = null;
  let free = 0;
  for (const address of listenAddresses(hosts, port)) {
    const result = await tryListen(address);
    if (!(result instanceof Error)) {
      held.push(result);
      free++;
      continue;
    }
    const busy = { host: address.host, code: (result as NodeJS.ErrnoException).code ?? result.message };
    if (!isMissingAddress(result)) return busy;
    missing = busy;
  }
  return free > 0 ? null : missing;
}

function tryListen(address: ListenAddress): Promise<Server | Error> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', resolve);
    // A peer that connects at this moment is disconnected and retries.
    server.on('connection', (socket) => socket.destroy());
    server.listen(address, () => resolve(server));
  });
}
