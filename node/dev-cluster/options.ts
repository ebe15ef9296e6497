// The command line of `warren start`. Reads only whether the data folder is there; no side effects.

import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { inHome } from '../settings/spec.ts';

export interface LaunchOptions {
  readonly nodesCount: number;
  /** The folder for the nodes' data; null: a temporary one, removed at the end. */
  readonly dataFolder: string | null;
  /** AMQP port of the first node; all other ports follow from it. 0: the launcher chooses free ports. */
  readonly port: number;
}

export type LaunchOptionsResult =
  | { readonly ok: true; readonly options: LaunchOptions; readonly printsJson: boolean }
  | { readonly ok: false; readonly error: string };

const nodesAllowed: readonly string[] = ['1', '3', '5'];
const nodesMax = 5;
/** The default of `--port`. With it, the first node has the default ports of all doors. */
export const usualPort = 5672;
export const httpPortOffset = 10_000;
export const peerPortOffset = 20_000;
const portMax = 65535 - peerPortOffset - (nodesMax - 1);

// The "adjacent ports" count up from node to node, except that the TLS ports of AMQP, HTTP and Prometheus count down.
export const launchHelp = `usage: warren start [--nodes 1|3|5] [--data DIR | --ephemeral] [--port PORT] [--json]
       npm start -- [FLAGS]

Runs a complete cluster on this machine until you press Ctrl-C. Nodes that crash are restarted.

  --nodes 1|3|5  the number of nodes; default: 3
  --data DIR     the data directory; default: ./data
  --ephemeral    stores the data in a temporary directory that is deleted on exit
  --port PORT    the AMQP port of the first node; default: 5672. The first node's other ports depend on PORT:
                                   by default   if you change PORT
                   HTTP            ${usualPort + httpPortOffset}        PORT+${httpPortOffset}
                   between nodes   ${usualPort + peerPortOffset}        PORT+${peerPortOffset}
                   Kafka           9092         PORT+3420
                   MQTT            1883         PORT+16000
                   STOMP           61613        PORT+13000
                   Redis           6379         PORT+7000
                 The second node adds 1 to each of these ports, the third node adds 2, and so on.
                 --port 0 picks free ports, and prefers the ports last used with this data directory.
  --json         prints the addresses as one line of JSON when the cluster is ready; other output goes to standard error

In a terminal, press k to kill the node that leads the most Raft groups (kill -9; the node restarts), p to cut that node
off from the other nodes, r to reconnect it, and q to quit.

Use WARREN_* environment variables for other node settings; "warren node --help all" lists them. If you set a port this
way, the first node uses that port, and the other nodes use adjacent ports.
The nodes log only warnings and errors; set WARREN_LOG_LEVEL=info to see more.`;

export function parseLaunchFlags(flags: readonly string[]): LaunchOptionsResult {
  const fail = (error: string): LaunchOptionsResult => ({ ok: false, error });
  let values: { nodes?: string; data?: string; port?: string; ephemeral?: boolean; json?: boolean };
  try {
    values = parseArgs({
      args: [...flags],
      options: {
        nodes: { type: 'string' },
        data: { type: 'string' },
        port: { type: 'string' },
        ephemeral: { type: 'boolean' },
        json: { type: 'boolean' },
      },
    }).values;
  } catch (error) {
    return fail(`${(error as Error).message.split('. ', 1)[0]}: see "warren start --help"`);
  }
  const { nodes = '3', port = `${usualPort}`, data, ephemeral = false, json = false } = values;
  if (!nodesAllowed.includes(nodes)) return fail(`--nodes = "${nodes}": must be one of ${nodesAllowed.join(', ')}`);
  if (!/^[0-9]{1,5}$/.test(port) || Number(port) > portMax) {
    return fail(`--port = "${port}": must be an integer from 1 to ${portMax}, or 0 for free ports`);
  }
  if (data === '') return fail('--data = "": must be a path');
  if (ephemeral && data !== undefined) return fail('--ephemeral and --data cannot be used together');
  return {
    ok: true,
    options: { nodesCount: Number(nodes), port: Number(port), dataFolder: ephemeral ? null : folderOf(data) },
    printsJson: json,
  };
}

/** An earlier version created a folder with the name `~`. If it exists, it is used, so that its data is not lost. */
const folderOf = (data = './data'): string => (existsSync(data) ? data : inHome(data));
