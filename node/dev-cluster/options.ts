// The command line of `warren start`, and the settings of each node that follow from it. Reads only the environment passed in, and whether the data
// folder is there; no side effects.

import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';
import type { NodeConfig } from '../config/config.ts';
import { environmentName, readConfig } from '../config/sources.ts';
import { findSharedAddresses, type ListenPort } from '../settings/ports.ts';
import { inHome } from '../settings/spec.ts';

export interface LaunchOptions {
  readonly nodesCount: number;
  /** The folder for the nodes' data; null: a temporary one, removed at the end. */
  readonly dataFolder: string | null;
  /** AMQP port of the first node; all other ports follow from it. */
  readonly port: number;
}

export type LaunchOptionsResult =
  | { readonly ok: true; readonly options: LaunchOptions }
  | { readonly ok: false; readonly error: string };

const nodesAllowed: readonly string[] = ['1', '3', '5'];
const nodesMax = 5;
export const httpPortOffset = 10_000;
export const peerPortOffset = 20_000;
/** The first node of a cluster on the usual ports has 9092. */
export const kafkaPortOffset = 9092 - 5672;
const portMax = 65535 - peerPortOffset - (nodesMax - 1);

export const launchHelp = `usage: warren start [--nodes 1|3|5] [--data DIR | --ephemeral] [--port PORT]
       npm start -- [the same]

Runs a whole cluster on this machine until Ctrl-C and restarts nodes that die.

  --nodes 1|3|5  how many nodes; default 3
  --data DIR     folder for the nodes' data; default ./data
  --ephemeral    keeps the data in a temporary folder, removed at the end
  --port PORT    AMQP port of the first node; default 5672. Node i takes PORT+i-1 for AMQP, PORT+${httpPortOffset}+i-1 for HTTP,
                 PORT+${peerPortOffset}+i-1 for its peers and PORT+${kafkaPortOffset}+i-1 for Kafka's clients, if these are free.

Keys, on a terminal: k kills the node that leads most shards (kill -9; it restarts), p cuts that node off from the others, r reconnects it,
q quits.

Set other settings of the nodes by WARREN_* environment variables: "warren node --help all" lists them. The terminal shows the nodes'
warnings and errors; WARREN_LOG_LEVEL=info shows more.`;

export function parseLaunchFlags(flags: readonly string[]): LaunchOptionsResult {
  const fail = (error: string): LaunchOptionsResult => ({ ok: false, error });
  let values: { nodes?: string; data?: string; port?: string; ephemeral?: boolean };
  try {
    values = parseArgs({
      args: [...flags],
      options: {
        nodes: { type: 'string' },
        data: { type: 'string' },
        port: { type: 'string' },
        ephemeral: { type: 'boolean' },
      },
    }).values;
  } catch (error) {
    return fail(`${(error as Error).message.split('. ', 1)[0]}: "warren start --help" lists the flags`);
  }
  const { nodes = '3', port = '5672', data, ephemeral = false } = values;
  if (!nodesAllowed.includes(nodes)) return fail(`--nodes = "${nodes}": must be one of ${nodesAllowed.join(', ')}`);
  if (!/^[0-9]{1,5}$/.test(port) || Number(port) < 1 || Number(port) > portMax) {
    return fail(`--port = "${port}": must be an integer from 1 to ${portMax}`);
  }
  if (data === '') return fail('--data = "": must be a path');
  if (ephemeral && data !== undefined) return fail('--ephemeral and --data: must not be given together');
  return {
    ok: true,
    options: { nodesCount: Number(nodes), port: Number(port), dataFolder: ephemeral ? null : folderOf(data) },
  };
}

/** An earlier version created a folder with the name `~`. If it exists, it is used, so that its data is not lost. */
const folderOf = (data = './data'): string => (existsSync(data) ? data : inHome(data));

/** A node to run: its settings, and the flags that produce them. */
export interface PlannedNode {
  readonly config: NodeConfig;
  readonly flags: readonly string[];
  /** The port for Kafka's clients, if the user has not chosen it: without it the node can start, too. */
  readonly optionalPort: ListenPort | null;
}

type Environment = Readonly<Record<string, string | undefined>>;
type Plan =
  | { readonly ok: true; readonly nodes: readonly PlannedNode[]; readonly environment: Environment }
  | { readonly ok: false; readonly error: string };

/** Returns the settings of every node. The user's environment counts too, except for settings that the launcher must decide. */
export function planNodes(options: LaunchOptions, dataFolder: string, secret: string, environment: Environment): Plan {
  const plan = planWith(options, dataFolder, secret, environment);
  if (plan.ok) return plan;
  // The user may have given one of these ports another use.
  const without = planWith(options, dataFolder, secret, withoutKafka(environment));
  return without.ok && environment.WARREN_KAFKA_PORT === undefined ? without : plan;
}

export const withoutKafka = (environment: Environment): Environment => ({ ...environment, WARREN_KAFKA_PORT: '0' });

function planWith(options: LaunchOptions, dataFolder: string, secret: string, environment: Environment): Plan {
  const numbers = Array.from({ length: options.nodesCount }, (_, at) => at + 1);
  const members = numbers.map((node) => `${node}=n${node}@127.0.0.1:${options.port + peerPortOffset + node - 1}`);
  // The secret is passed in the environment, because every user of the machine can read flags. By default the nodes log only warnings and errors: the
  // launcher itself reports which nodes run and which died.
  const own = (environment.WARREN_CLUSTER_SECRET_FILE ?? '') === '' ? { WARREN_CLUSTER_SECRET: secret } : {};
  const given = { ...own, WARREN_LOG_LEVEL: 'warn', ...environment };
  // The nodes share this machine's ports. TLS ports count down, because 5671 is just below the first AMQP port, 5672.
  const tlsPort = Number(environment.WARREN_AMQP_TLS_PORT ?? 0);
  const nodes: PlannedNode[] = [];
  for (const node of numbers) {
    const values = {
      'node.name': `n${node}`,
      'node.number': node,
      'cluster.nodes': members.join(','),
      'data.folder': dataFolder,
      'amqp.port': options.port + node - 1,
      ...(tlsPort > 0 ? { 'amqp.tls.port': tlsPort - node + 1 } : {}),
      'http.port': options.port + httpPortOffset + node - 1,
      'peer.host': '127.0.0.1',
      'peer.port': options.port + peerPortOffset + node - 1,
      'log.format': 'json',
      // The ports after a node's are those of its neighbours.
      ...(environment.WARREN_NODE_PROCESSES === undefined ? {} : { 'process.port.step': options.nodesCount }),
    };
    const flags = Object.entries(values).map(([key, value]) => `--${key}=${value}`);
    const chosen = readConfig({ flags, environment: given });
    if (!chosen.ok) return chosen;
    const isOptional = chosen.config.ports.some((port) => port.key === 'kafka.port' && port.isOptional === true);
    const { settings } = chosen.config;
    const kafkaPort = isOptional ? options.port + kafkaPortOffset : settings['kafka.port'];
    if (kafkaPort > 0) flags.push(`--kafka.port=${kafkaPort + node - 1}`);
    for (const key of ['kafka.outside.port', 'kafka.tls.port'] as const)
      if (environment[environmentName(key)] !== undefined && settings[key] > 0)
        flags.push(`--${key}=${settings[key] + node - 1}`);
    for (const key of ['kafka.address', 'kafka.outside.address', 'kafka.tls.address'] as const)
      if (settings[key] !== '')
        flags.push(`--${key}=${settings[key].replace(/\d+$/, (port) => `${+port + node - 1}`)}`);
    const read = readConfig({ flags, environment: given });
    if (!read.ok) return read;
    const optionalPort = isOptional ? read.config.ports.find(({ key }) => key === 'kafka.port')! : null;
    nodes.push({ config: read.config, flags, optionalPort });
  }
  const shared = findSharedPort(nodes);
  if (shared !== null) return { ok: false, error: shared };
  return { ok: true, nodes, environment: given };
}

/** Returns the problem if two nodes have the same port, or null. */
function findSharedPort(nodes: readonly PlannedNode[]): string | null {
  const owners = new Map(nodes.flatMap(({ config }) => config.ports.map((port) => [port, config.name] as const)));
  const [pair] = findSharedAddresses([...owners.keys()]);
  if (pair === undefined) return null;
  const [first, second] = pair.map((port) => `${port.key} of ${owners.get(port)}`);
  return `port ${pair[0].port} is ${first} and ${second}, which share this machine: choose another port for one of the settings`;
}
