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

export const launchHelp = `usage: warren start [--nodes 1|3|5] [--data DIR | --ephemeral] [--port PORT] [--json]
       npm start -- [the same]

Runs a whole cluster on this machine until Ctrl-C and restarts nodes that die.

  --nodes 1|3|5  how many nodes; default 3
  --data DIR     folder for the nodes' data; default ./data
  --ephemeral    keeps the data in a temporary folder, removed at the end
  --port PORT    AMQP port of the first node; default 5672. Node i takes PORT+i-1 for AMQP, PORT+${httpPortOffset}+i-1 for HTTP and
                 PORT+${peerPortOffset}+i-1 for its peers. The default ports of other protocols, such as 9092 for Kafka, move along with PORT.
                 MQTT begins at 1883, STOMP at 61613 and Redis at 6379; with another PORT at PORT+16000,
                 PORT+13000 and PORT+7000.
                 0 takes free ports: those of the data folder's last run, if they are free.
  --json         prints one line of JSON with the addresses when the cluster is ready, and all other lines to standard error

Keys, on a terminal: k kills the node that leads most shards (kill -9; it restarts), p cuts that node off from the others, r reconnects it,
q quits.

Set other settings of the nodes by WARREN_* environment variables: "warren node --help all" lists them. The terminal shows the nodes'
warnings and errors; WARREN_LOG_LEVEL=info shows more. A port set in this way is that of the first node; the others take the next ones.`;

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
    return fail(`${(error as Error).message.split('. ', 1)[0]}: "warren start --help" lists the flags`);
  }
  const { nodes = '3', port = `${usualPort}`, data, ephemeral = false, json = false } = values;
  if (!nodesAllowed.includes(nodes)) return fail(`--nodes = "${nodes}": must be one of ${nodesAllowed.join(', ')}`);
  if (!/^[0-9]{1,5}$/.test(port) || Number(port) > portMax) {
    return fail(`--port = "${port}": must be an integer from 1 to ${portMax}, or 0 for free ports`);
  }
  if (data === '') return fail('--data = "": must be a path');
  if (ephemeral && data !== undefined) return fail('--ephemeral and --data: must not be given together');
  return {
    ok: true,
    options: { nodesCount: Number(nodes), port: Number(port), dataFolder: ephemeral ? null : folderOf(data) },
    printsJson: json,
  };
}

/** An earlier version created a folder with the name `~`. If it exists, it is used, so that its data is not lost. */
const folderOf = (data = './data'): string => (existsSync(data) ? data : inHome(data));
