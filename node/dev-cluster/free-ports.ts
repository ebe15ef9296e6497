// `warren start --port 0`: chooses a free `--port`, and keeps other launchers from its ports.
//
// A node listens on its ports some time after the check, and not at all while it restarts. So the launcher binds the UDP port of each number for the
// whole run. Only one process can bind it, and the system releases it when that process ends.
//
// State owned: those UDP sockets.

import { randomInt } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { findBusyAddress } from '../server/listen-check.ts';
import type { ListenPort } from '../settings/ports.ts';
import type { Plan } from './plan.ts';

/**
 * The values of `--port` to choose from. All ports that follow from them lie below 32768, where systems assign no ports to outgoing connections.
 * None of them is a default port of a node, or a port that `fetch` refuses.
 */
const freePortChoices = { first: 10_100, last: 12_200, step: 10 };

type Reservation =
  | { readonly ok: true; readonly port: number; readonly release: () => void }
  | { readonly ok: false; readonly error: string };

/** Reserves the ports of a cluster. `planAt` returns the nodes for a value of `--port`; `preferred` is tried first. */
export async function reserveFreePorts(
  planAt: (port: number) => Plan,
  preferred: number | null,
  choices = freePortChoices,
): Promise<Reservation> {
  const { first, last, step } = choices;
  // Ports that the user has set are the same in every plan. The caller checks them, because no choice can make them free.
  const other = planAt(last + step);
  if (!other.ok) return other;
  const fixed = new Set(portsOf(other).map(nameOf));
  const count = (last - first) / step + 1;
  const offset = randomInt(count);
  const ports = Array.from({ length: count }, (_, at) => first + ((offset + at) % count) * step);
  for (const port of preferred === null ? ports : [preferred, ...ports]) {
    const plan = planAt(port);
    const release = plan.ok ? await reserve(portsOf(plan).filter((one) => !fixed.has(nameOf(one)))) : null;
    if (release !== null) return { ok: true, port, release };
  }
  return {
    ok: false,
    error: `--port 0: could not find enough free ports for the cluster (tried --port ${first} to ${last}); stop other clusters, or choose a port with --port PORT`,
  };
}

const portsOf = ({ nodes }: Extract<Plan, { ok: true }>): ListenPort[] =>
  nodes.flatMap(({ config }) => config.ports).filter(({ port }) => port !== 0);

const nameOf = ({ key, process = 1, port }: ListenPort): string => `${key} ${process} ${port}`;

/** Returns the function that releases the ports. Null: one of them is reserved or in use. */
async function reserve(ports: readonly ListenPort[]): Promise<(() => void) | null> {
  const sockets: Socket[] = [];
  const release = () => {
    for (const socket of sockets.splice(0)) socket.close();
  };
  let isFree = true;
  for (const { port } of ports) isFree &&= await bind(port, sockets);
  // The check listens for a moment, so it must not touch the ports of another launcher. Other errors, such as a wrong host, are the caller's to report.
  if (isFree && (await findBusyAddress({ ports }))?.code !== 'EADDRINUSE') return release;
  release();
  return null;
}

/** Adds a socket to `sockets`. False: another process has the port. Where UDP is forbidden, nothing is reserved and every port counts as free. */
function bind(port: number, sockets: Socket[]): Promise<boolean> {
  const socket = createSocket('udp4').unref();
  sockets.push(socket);
  return new Promise((resolve) => {
    socket.on('error', ({ code }: NodeJS.ErrnoException) => resolve(code !== 'EADDRINUSE'));
    socket.bind({ port, address: '127.0.0.1', exclusive: true }, () => resolve(true));
  });
}
