// The real ports. In cluster/, only this folder uses the operating system.

import { randomBytes, randomFillSync } from 'node:crypto';
import type { Net, Ports, Random } from '../ports.ts';
import { createClock } from './clock.ts';
import { createDisk } from './disk.ts';
import { createNet } from './net.ts';

export { createClock } from './clock.ts';
export { createDisk } from './disk.ts';
export {
  certifiedName,
  createNet,
  formatAddress,
  netDefaults,
  type OsNet,
  progressOf,
  type ServerFront,
  type StartListening,
  startListening,
  type TlsIdentity,
} from './net.ts';
export { paceWrites } from './paced-writes.ts';
export { createPeerNet, type PeerNet, type PeerTls } from './peers.ts';

/** `net`: how nodes connect to each other; default: without TLS. */
export function createPorts(dataFolder: string, net: Net = createNet()): Ports {
  return { disk: createDisk(dataFolder), net, clock: createClock(), random: createRandom() };
}

export function createRandom(): Random {
  const pool = new Uint32Array(1024);
  let used = pool.length;
  return {
    integer(bound) {
      if (!Number.isInteger(bound) || bound < 1 || bound > 2 ** 32)
        throw new Error(`internal error: the random number bound ${bound} is out of range`);
      if (used === pool.length) {
        randomFillSync(pool);
        used = 0;
      }
      return Math.floor((pool[used++]! / 2 ** 32) * bound);
    },
    bytes: (length) => randomBytes(length),
  };
}
