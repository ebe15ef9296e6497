// Kubernetes runs this in a node's container before it stops the node (`preStop`). Meanwhile the node continues.
//
// An update deletes one pod after the other, even while another node is down for a different reason. Of three nodes only one would be left, and could confirm
// nothing. So this command waits until the other nodes serve clients. At the end of the pod's grace period Kubernetes stops the node anyway.

import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { NodeConfig, Settings } from '../config/config.ts';
import { readConfig } from '../config/sources.ts';
import { askNode } from '../supervisor/ask.ts';

/** Within this time the pod's address leaves the service, and new clients go elsewhere. */
export const leaveMilliseconds = 3_000;
const lookMilliseconds = 1_000;

const isReady = async (settings: Settings, host: string): Promise<boolean> =>
  (await askNode(settings, '/health/ready', host))?.statusCode === 200;

/** Resolves once all other nodes serve clients. Also resolves if this node serves none, because the cluster may not have formed yet. */
export async function untilOthersServe(
  { node, nodes, settings }: Pick<NodeConfig, 'node' | 'nodes' | 'settings'>,
  pause = lookMilliseconds,
): Promise<void> {
  const others = nodes.filter((other) => other.node !== node);
  while (await isReady(settings, '127.0.0.1')) {
    const ready = await Promise.all(others.map(({ address }) => isReady(settings, address.host)));
    if (ready.every(Boolean)) return;
    await sleep(pause);
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const read = readConfig({ flags: [], environment: process.env });
  if (read.ok) await untilOthersServe(read.config);
  await sleep(leaveMilliseconds);
}
