// The configuration of each process of a node, derived from that of the node. PURE.
//
// The first process has the node's name, folder and number. Process 2 of `n1` is the member `n1/2` of the cluster, which it joins by the first one, and
// its folder is `processes/2` within the node's. Processes share the ports for clients, except where a protocol's clients choose the process that they
// connect to.

import { join } from 'node:path';
import { processName } from '../../cluster/index.ts';
import { isWildcardHost } from '../base/hosts.ts';
import { doorPorts } from '../doors/index.ts';
import type { Settings } from '../settings/index.ts';
import { portOfProcess } from '../settings/ports.ts';
import type { NodeConfig } from './config.ts';

/** The folder of a node's further processes, within that of the node. */
export const processesFolder = 'processes';

/** The file that marks the data folder of a second cluster (`server/data-folder.ts`). It stops all processes of the node. */
export const secondClusterFile = 'second-cluster';

export const folderOfProcess = (dataFolder: string, process: number): string =>
  process === 1 ? dataFolder : join(dataFolder, processesFolder, `${process}`);

/** The configuration of a process, from 1 on. `processes`: how many share the node's disk and memory. */
export function configOfProcess(config: NodeConfig, process: number, processes: number): NodeConfig {
  const { name, dataFolder, peerListen, address } = config;
  const { settings } = config;
  if (process === 1) return { ...config, processes };
  const peerPort = portOfProcess(peerListen.port, settings['process.port.step'], process);
  const first = { host: callable(peerListen.host), port: peerListen.port };
  return {
    ...config,
    processes,
    settings: {
      ...settings,
      ...doorSettings(settings, process),
      'node.name': processName(name, process),
      'node.number': 0,
      'cluster.nodes': [],
      // One process of the node is enough to import the definitions.
      'definitions.file': '',
    },
    node: 0,
    name: processName(name, process),
    nodes: [],
    join: { contacts: [first], replaces: null },
    address: { host: address.host, port: address.port + peerPort - peerListen.port },
    firstProcessAddress: address,
    peerListen: { host: peerListen.host, port: peerPort },
    dataFolder: folderOfProcess(dataFolder, process),
  };
}

/** The settings of a process's own ports, and of the addresses where clients find them: an address may be translated on its way, so it is shifted. */
function doorSettings(settings: Settings, process: number): Partial<Settings> {
  const shift = portOfProcess(0, settings['process.port.step'], process);
  const changed = doorPorts(settings).flatMap(({ key, port, address = '', isPerProcess = false }) =>
    isPerProcess && port !== 0
      ? [
          [key, port + shift],
          [key.replace(/port$/, 'address'), address.replace(/[0-9]+$/, (first) => `${Number(first) + shift}`)],
        ]
      : [],
  );
  return Object.fromEntries(changed) as Partial<Settings>;
}

/** An address of this machine for a host that a process listens on. */
function callable(host: string): string {
  if (!isWildcardHost(host)) return host;
  return host === '::' ? '::1' : '127.0.0.1';
}
