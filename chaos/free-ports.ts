// Ports for servers that start later, or start again: no other caller on this machine gets the same ones meanwhile.
//
// A TCP port that is free now may be chosen by another run before its node has bound it, or while that node is killed. So ports are reserved in blocks,
// each by a UDP socket on its first port.
//
// State owned: those sockets. The system closes them when this process ends, however it ends.

import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import net from 'node:net';

export const portsPerBlock = 10;
/** The first port to try, below those that systems use for outgoing connections: a restarting node must find its port free. */
const firstPort = 12_000;
const lastPort = 31_000;
const attemptsMax = 50;

/** Finds consecutive free ports, and reserves them for as long as this process runs. */
export async function freePorts(count: number): Promise<number[]> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const first = blockOf(randomInt(firstPort, lastPort - count));
    const ports = Array.from({ length: count }, (_, i) => first + i);
    if (await reservePorts(ports)) return ports;
  }
  throw new Error(`cannot find ${count} consecutive free ports between ${firstPort} and ${lastPort}`);
}

/** Reserves the blocks of these ports for as long as this process runs. False, and nothing is reserved, if a block is reserved or a port is in use. */
export async function reservePorts(ports: readonly number[]): Promise<boolean> {
  const releases = await Promise.all([...new Set(ports.map(blockOf))].map(hold));
  // Only the holder of a block may probe its ports, because a probe takes a port for a moment.
  if (!releases.includes(null) && (await Promise.all(ports.map(isFree))).every(Boolean)) return true;
  await Promise.all(releases.map((release) => release?.()));
  return false;
}

const blockOf = (port: number): number => port - (port % portsPerBlock);

/** Returns the function that releases the block; null if it is reserved already. */
function hold(block: number): Promise<(() => Promise<void>) | null> {
  const socket = createSocket('udp4').unref();
  const release = () => new Promise<void>((resolve) => socket.close(resolve));
  return new Promise((resolve) => {
    // Where UDP is not allowed, ports are only probed.
    socket.once('error', ({ code }: NodeJS.ErrnoException) =>
      socket.close(() => resolve(code === 'EADDRINUSE' ? null : async () => {})),
    );
    socket.bind(block, '127.0.0.1', () => resolve(release));
  });
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = net.createServer();
    server.once('error', () => resolve(false));
    server.listen(port, () => server.close(() => resolve(true)));
  });
}
