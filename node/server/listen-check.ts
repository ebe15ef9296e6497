// Checks the ports that a node's settings name, before anything is started: each address has one use, and is free. Binds each for a moment; stateless.

import { createServer, isIPv4, isIPv6, type Server } from 'node:net';
import type { ListenAddress } from '../../cluster/index.ts';
import { isMissingAddress } from '../base/errors.ts';
import type { Key, Settings } from '../settings/index.ts';

/** A port on which the node listens, as its settings say. */
export interface ListenPort {
  /** The setting with the port's number, such as `amqp.tls.port`. */
  readonly key: Key;
  /** The setting with the hosts to listen at. */
  readonly hostKey: Key;
  /** The port's number. 0: it is closed. */
  readonly port: number;
  readonly hosts: readonly string[];
  /** The node starts without this port if another program has it. A port that the user has set is never optional. */
  readonly isOptional?: boolean;
  /** Each process of the node has such a port for itself, because those that connect choose a process. Absent: the processes share the port. */
  readonly isPerProcess?: boolean;
  /** The process of the node that has this port for itself, from 2 on. Absent: it is the first one, or all share the port. */
  readonly process?: number;
}

type KeyOf<Value> = { [K in Key]: Settings[K] extends Value ? K : never }[Key];

/** Reads the port of a setting. It listens on the hosts of the first `hostKeys` that has any. */
export function readPort(
  settings: Settings,
  key: KeyOf<number>,
  ...hostKeys: readonly [...KeyOf<readonly string[]>[], KeyOf<readonly string[]>]
): ListenPort {
  const hostKey = hostKeys.find((one) => settings[one].length > 0) ?? hostKeys.at(-1)!;
  return { key, hostKey, port: settings[key], hosts: settings[hostKey] };
}

/** The port that a process of the node has for itself. `first`: that of the first process. */
export const portOfProcess = (first: number, step: number, process: number): number => first + step * (process - 1);

/** The ports that the further processes of the node have for themselves. `ports`: those of the first one. */
export function portsOfFurther(ports: readonly ListenPort[], step: number, processes: number): ListenPort[] {
  const further = Array.from({ length: processes - 1 }, (_, at) => at + 2);
  return ports
    .filter(({ isPerProcess = false, isOptional = false, port }) => isPerProcess && !isOptional && port !== 0)
    .flatMap((port) => further.map((process) => ({ ...port, process, port: portOfProcess(port.port, step, process) })));
}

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

/** The addresses to listen on. IPv6 includes IPv4 where possible, which would block an IPv4 address listed beside it, as in `0.0.0.0,::`. */
export function listenAddresses(hosts: readonly string[], port: number): ListenAddress[] {
  const hasOther = hosts.some((host) => !host.includes(':'));
  return hosts.map((host) => ({ host, port, ipv6Only: hasOther && host.includes(':') }));
}

/** Returns the pairs of ports that name the same address. Knows no names of machines: `findBusyAddress` finds two names of one address. */
export function findSharedAddresses(
  ports: readonly ListenPort[],
): (readonly [first: ListenPort, second: ListenPort])[] {
  const open = ports.filter(({ port }) => port !== 0);
  return open.flatMap((second, at) =>
    open.slice(0, at).flatMap((first) => (sharesAddress(first, second) ? [[first, second] as const] : [])),
  );
}

function sharesAddress(first: ListenPort, second: ListenPort): boolean {
  if (first.port !== second.port) return false;
  const others = listenAddresses(second.hosts, second.port);
  return listenAddresses(first.hosts, first.port).some((one) =>
    others.some(
      (other) => one.host.toLowerCase() === other.host.toLowerCase() || covers(one, other) || covers(other, one),
    ),
  );
}

/** Whether the first address is all addresses of a kind, and the second is one of them. */
const covers = ({ host, ipv6Only }: ListenAddress, other: ListenAddress): boolean =>
  host === '0.0.0.0' ? isIPv4(other.host) : host === '::' && (isIPv6(other.host) || (!ipv6Only && isIPv4(other.host)));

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
