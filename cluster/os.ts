// The real ports. In cluster/, only this file and `os-*.ts` use the operating system.

import { randomBytes, randomFillSync } from 'node:crypto';
import { createClock } from './os-clock.ts';
import { createDisk } from './os-disk.ts';
import { createNet } from './os-net.ts';
import type { Net, Ports, Random } from './ports.ts';

export { createClock } from './os-clock.ts';
export { createDisk } from './os-disk.ts';
export {
  createNet,
  type OsNet,
  type ServerFront,
  type StartListening,
  startListening,
  type TlsIdentity,
} from './os-net.ts';
export { createPeerNet, type PeerNet, type PeerTls } from './os-peers.ts';

/** `net`: how nodes connect to each other; default: without TLS. */
export function createPorts(dataFolder: string, net: Net = createNet()): Ports {
  return { disk: createDisk(dataFolder), net, clock: createClock(), random: createRandom() };
}

export function createRandom(): Random {
  const pool = new Uint32Array(1024);
  let used = pool.length;
  return {
    integer(bound) {
      if (!Number.isInteger(bound) || bound < 1 || bound > 2 ** 32) throw new Error(`bound ${bound} is out of range`);
      if (used === pool.length) {
        randomFillSync(pool);
        used = 0;
      }
      return Math.floor((pool[used++]! / 2 ** 32) * bound);
    },
    bytes: (length) => randomBytes(length),
  };
}
