// Free ports for tests that listen, below the range that the system assigns.

import { portsPerBlock, reservePorts } from '../../chaos/free-ports.ts';
import { httpPortOffset, peerPortOffset, usualPort } from '../../node/dev-cluster/options.ts';

/** With these base ports no node takes a port of a cluster with the default settings, such as 5672 for Kafka's clients. */
const firstBase = 2600;
const lastBase = 5600;
const kafkaPortOffset = 9092 - usualPort;
export const mqttPortOffset = 16_000;
export const stompPortOffset = 13_000;
export const redisPortOffset = 7_000;
const offsets = [0, kafkaPortOffset, redisPortOffset, mqttPortOffset, stompPortOffset, httpPortOffset, peerPortOffset];

/** Returns a base port for a launcher with up to ten nodes. All of their ports are free, and no other test gets them while this process runs. */
export async function freeBasePort(): Promise<number> {
  for (let base = firstBase; base < lastBase; base += portsPerBlock) {
    const ports = offsets.flatMap((offset) => Array.from({ length: portsPerBlock }, (_, i) => base + offset + i));
    if (await reservePorts(ports)) return base;
  }
  throw new Error(`no free base port between ${firstBase} and ${lastBase}`);
}

/** Returns a free port for HTTP: above the AMQP ports, like a node’s own, and above those that `fetch` refuses (6000, 10080, …). */
export async function freeHttpPort(): Promise<number> {
  return (await freeBasePort()) + httpPortOffset + 1;
}
