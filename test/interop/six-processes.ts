// The cluster on which the real clients of MQTT and STOMP lose their node.

import { expect, vi } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster } from '../../chaos/local-cluster.ts';
import { missingProcesses } from '../e2e/whole-nodes.ts';

type Settings = Readonly<Record<string, string>>;

/** Starts three nodes of two processes, and waits until their four shards are placed. */
export async function startSixProcesses(
  common: Settings,
  settingsOf: (node: number) => Settings,
): Promise<LocalCluster> {
  // AMQP, HTTP and peers of three nodes.
  const portsCount = 9;
  const ports = (await freePorts(2 * portsCount)).slice(0, portsCount);
  const processes = {
    'node.processes': '2',
    'process.port.step': `${portsCount}`,
    shards: '4',
    'shards.per.node': '0',
  };
  const cluster = await LocalCluster.start({ ports, settings: { ...processes, ...common }, settingsOf });
  try {
    const isWhole = async () => expect(await missingProcesses(cluster.nodes[0]!, 6)).toEqual([]);
    await vi.waitFor(isWhole, { timeout: 150_000, interval: 200 });
  } catch (error) {
    await cluster.stop();
    throw error;
  }
  return cluster;
}
