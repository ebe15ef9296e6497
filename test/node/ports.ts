// Free ports for tests that listen, below the range that the system assigns.

import { httpPortOffset, planNodes } from '../../node/launch/launch-options.ts';
import { findBusyAddress } from '../../node/process/listen-check.ts';

/** Test files that run at the same time use different ranges. All of them together end below the first port for Kafka's clients. */
const range = (Number(process.env.VITEST_POOL_ID ?? 0) % 8) * 400;

const bases = 40;
/** Avoids a second use in one process: an HTTP client may still hold a connection to the previous server. */
const given = new Set<number>();

/** Returns a base port for a launcher with `nodesCount` nodes, all of whose ports are free. */
export async function freeBasePort(nodesCount = 3): Promise<number> {
  for (;;) {
    const port = 2200 + range + Math.floor(Math.random() * bases) * 10;
    if (given.size < bases / 2 && given.has(port)) continue;
    const plan = planNodes({ nodesCount, dataFolder: '.', port }, '.', 'x'.repeat(16), {});
    if (!plan.ok) throw new Error(plan.error);
    const busy = await Promise.all(plan.nodes.map((node) => findBusyAddress(node.config)));
    if (!busy.every((address) => address === null)) continue;
    given.add(port);
    return port;
  }
}

/** Returns a free port for HTTP: above the AMQP ports, like a node’s own, and above those that `fetch` refuses (6000, 10080, …). */
export async function freeHttpPort(): Promise<number> {
  return (await freeBasePort(1)) + httpPortOffset + 1;
}
