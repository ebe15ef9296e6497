// The ports that a node's settings name, their addresses, and which of them collide. Pure.

import { isIPv4, isIPv6 } from 'node:net';
import type { ListenAddress } from '../../cluster/index.ts';
import type { Key, Settings } from './index.ts';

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
  /** The user has set the port. */
  readonly isGiven?: boolean;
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
