// The settings of each node of `warren start`. The nodes share this machine, so each gets ports of its own for every door in the list. Reads only the
// environment passed in; no side effects.

import { defaultSettings, type NodeConfig } from '../config/config.ts';
import { readConfig } from '../config/sources.ts';
import type { DoorPort } from '../doors/door.ts';
import { doorPorts } from '../doors/index.ts';
import type { Key } from '../settings/index.ts';
import { findSharedAddresses } from '../settings/ports.ts';
import { httpPortOffset, type LaunchOptions, peerPortOffset, usualPort } from './options.ts';

/** A node to run: its settings, and the flags that produce them. */
export interface PlannedNode {
  readonly config: NodeConfig;
  readonly flags: readonly string[];
}

export type Environment = Readonly<Record<string, string | undefined>>;

export type Plan =
  | {
      readonly ok: true;
      readonly nodes: readonly PlannedNode[];
      readonly environment: Environment;
      /** Settings of open ports that the user has not chosen, and without which the nodes can start. */
      readonly optional: readonly Key[];
    }
  | { readonly ok: false; readonly error: string };

/**
 * Returns the settings of every node. The user's environment counts too, except for settings that the launcher must decide. `closed`: optional ports
 * that no node opens.
 */
export function planNodes(
  options: LaunchOptions,
  dataFolder: string,
  secret: string,
  environment: Environment,
  closed: readonly Key[] = [],
): Plan {
  // The secret is passed in the environment, because every user of the machine can read flags. By default the nodes log only warnings and errors: the
  // launcher itself reports which nodes run and which died.
  const own = (environment.WARREN_CLUSTER_SECRET_FILE ?? '') === '' ? { WARREN_CLUSTER_SECRET: secret } : {};
  const given = { ...own, WARREN_LOG_LEVEL: 'warn', ...environment };
  const read = (node: number, ports: Values) => {
    const flags = Object.entries({ ...ownValues(options, dataFolder, given, node), ...ports }).map(
      ([key, value]) => `--${key}=${value}`,
    );
    const result = readConfig({ flags, environment: given });
    return result.ok ? { ...result, flags } : result;
  };
  const first = read(1, { 'amqp.port': options.port, 'http.port': options.port + httpPortOffset });
  if (!first.ok) return first;
  const ports = firstPorts(first.config, options.port - usualPort);
  const optional = ports.filter(({ isOptional = false }) => isOptional).map(({ key }) => key);
  // A developer's handlers run on this machine.
  const allowed = first.config.isAllowGiven ? {} : { 'bridges.allow': 'public,loopback' };

  const planWithout = (keys: readonly Key[]): Plan => {
    const nodes: PlannedNode[] = [];
    for (let node = 1; node <= options.nodesCount; node++) {
      const result = read(node, {
        ...allowed,
        ...portValues(ports, node),
        ...Object.fromEntries(keys.map((key) => [key, 0])),
      });
      if (!result.ok) return result;
      nodes.push({ config: result.config, flags: result.flags });
    }
    const error = findSharedPort(nodes);
    if (error !== null) return { ok: false, error };
    return { ok: true, nodes, environment: given, optional: optional.filter((key) => !keys.includes(key)) };
  };
  const whole = planWithout(closed);
  if (whole.ok) return whole;
  // The user may have given an optional port another use.
  const fewer = [...optional.map((key) => [...closed, key]), optional];
  return fewer.map(planWithout).find(({ ok }) => ok) ?? whole;
}

type Values = Readonly<Record<string, string | number>>;

/** The settings that the launcher decides, whatever the environment says. */
export const launcherKeys: readonly string[] = [
  'amqp.port',
  'http.port',
  // `ownValues` leaves out the settings that give way to these variables.
  ...Object.keys(
    ownValues(
      { nodesCount: 1, dataFolder: null, port: usualPort },
      '',
      { WARREN_NODE_PROCESSES: '1', WARREN_WEBSOCKET_HTTP_PROTOCOLS: '' },
      1,
    ),
  ),
];

/** The settings that the launcher decides, without the ports of doors. */
function ownValues(
  { nodesCount, port }: LaunchOptions,
  dataFolder: string,
  environment: Environment,
  node: number,
): Values {
  const peerPortOf = (number: number) => port + peerPortOffset + number - 1;
  const members = Array.from({ length: nodesCount }, (_, at) => `${at + 1}=n${at + 1}@127.0.0.1:${peerPortOf(at + 1)}`);
  return {
    'node.name': `n${node}`,
    'node.number': node,
    'cluster.nodes': members.join(','),
    'data.folder': dataFolder,
    'peer.host': '127.0.0.1',
    'peer.port': peerPortOf(node),
    'log.format': 'json',
    ...(environment.WARREN_WEBSOCKET_HTTP_PROTOCOLS === undefined ? { 'websocket.http.protocols': 'mqtt,stomp' } : {}),
    // The ports after a node's are those of its neighbours.
    ...(environment.WARREN_NODE_PROCESSES === undefined ? {} : { 'process.port.step': nodesCount }),
  };
}

/** The open ports of the first node. Those that are open by default move by `shift`, unless the user has chosen them. */
function firstPorts({ settings, ports: checked }: NodeConfig, shift: number): DoorPort[] {
  const usual = doorPorts(defaultSettings());
  return doorPorts(settings)
    .map((port) => {
      if (checked.some(({ key, isGiven }) => key === port.key && isGiven === true))
        return { ...port, isOptional: false };
      if (port.launched !== undefined) {
        const { usual: number, offset } = port.launched;
        return { ...port, port: shift === 0 ? number : usualPort + shift + offset, isOptional: true };
      }
      const byDefault = usual.find(({ key }) => key === port.key)!.port;
      return byDefault === 0 ? port : { ...port, port: byDefault + shift };
    })
    .filter(({ port }) => port !== 0);
}

/** The ports of a node, and the addresses that it tells its clients. */
function portValues(first: readonly DoorPort[], node: number): Values {
  return Object.fromEntries(
    first.flatMap(({ key, port, address = '', addressKey, countsDown = false }) => {
      const step = countsDown ? 1 - node : node - 1;
      const own: [Key, string | number][] = [[key, port + step]];
      if (addressKey !== undefined && address !== '')
        own.push([addressKey, address.replace(/\d+$/, (number) => `${Number(number) + step}`)]);
      return own;
    }),
  );
}

/** Returns the problem if two nodes have the same port, or null. */
function findSharedPort(nodes: readonly PlannedNode[]): string | null {
  const owners = new Map(nodes.flatMap(({ config }) => config.ports.map((port) => [port, config.name] as const)));
  const [pair] = findSharedAddresses([...owners.keys()]);
  if (pair === undefined) return null;
  const [first, second] = pair.map((port) => `${port.key} on ${owners.get(port)}`);
  return (
    `port ${pair[0].port} is used for both ${first} and ${second}, and the nodes share this machine: choose ` +
    'another port for one of the settings'
  );
}
