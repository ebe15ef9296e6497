// Where clients find the nodes of `warren start`, for people and for programs. Stateless.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { NodeConfig } from '../config/config.ts';
import { doorAddresses, schemeOf } from '../doors/addresses.ts';
import { doorPorts } from '../doors/index.ts';
import type { ClusterAddresses } from '../library/index.ts';
import { passwordFile } from '../server/first-user.ts';
import { askNode, reachableHost } from '../supervisor/ask.ts';

/** Returns HOST:PORT of each open port of a node, by its scheme. */
export function listenersOf({ settings }: NodeConfig): Record<string, string> {
  const open = doorPorts(settings).filter(({ port }) => port !== 0);
  return Object.fromEntries(open.map((port) => [schemeOf(port), `${shownHost(port.hosts[0])}:${port.port}`]));
}

/** Describes a cluster for programs. Unless `showsPassword` is set, `amqpUrl` has no password but the one that everybody knows. */
export function describeCluster(configs: readonly NodeConfig[], showsPassword: boolean): ClusterAddresses {
  const nodes = configs.map((config) => ({
    name: config.name,
    dataFolder: config.dataFolder,
    addresses: listenersOf(config),
  }));
  const { 'default.user': user, 'default.password': password, 'default.vhost': vhost } = configs[0]!.settings;
  const isRandom = configs.some(({ dataFolder }) => existsSync(join(dataFolder, passwordFile)));
  const hasLogin = !isRandom && (showsPassword || password === 'guest');
  const login = hasLogin ? `${encodeURIComponent(user)}:${encodeURIComponent(password)}@` : '';
  const path = vhost === '/' ? '' : `/${encodeURIComponent(vhost)}`;
  return {
    amqpUrl: `amqp://${login}${nodes[0]!.addresses.amqp}${path}`,
    httpUrl: `http://${nodes[0]!.addresses.http}`,
    kafkaBrokers: nodes.flatMap(({ addresses }) => addresses.kafka ?? []),
    nodes,
  };
}

/** Returns the names of the nodes whose present addresses the asked node does not tell its clients yet. */
export async function findUnannounced(asked: NodeConfig, configs: readonly NodeConfig[]): Promise<string[]> {
  const answer = await askNode(asked.settings, '/cluster');
  const { nodes = [] } = Object(answer?.value) as { nodes?: readonly { name: string; doors?: object }[] };
  const isAnnounced = ({ name, settings, address }: NodeConfig) =>
    isDeepStrictEqual(
      nodes.find((node) => node.name === name)?.doors,
      doorAddresses(doorPorts(settings), address.host),
    );
  return configs.filter((config) => !isAnnounced(config)).map(({ name }) => name);
}

function shownHost(host: string | undefined): string {
  const reachable = reachableHost(host);
  return reachable.includes(':') ? `[${reachable}]` : reachable;
}
