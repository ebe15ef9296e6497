// The program behind `startWarren` (`library/index.ts`): a launcher that gets its options as the first IPC message, and sends its output the same way.
// It stops the cluster at a signal, and when the channel closes.

import { fileURLToPath } from 'node:url';
import { environmentName } from '../config/variables.ts';
import type { LauncherMessage, StartOptions } from '../library/index.ts';
import { describeCluster } from './addresses.ts';
import { type Launch, launch } from './launch.ts';
import { parseLaunchFlags } from './options.ts';
import { launcherKeys } from './plan.ts';

let launched: Launch | null = null;
let lastSent: Promise<unknown> = Promise.resolve();

for (const event of ['SIGINT', 'SIGTERM', 'SIGHUP', 'disconnect'] as const)
  process.on(event, () => (launched === null ? process.exit(0) : launched.stop()));
process.once('message', async (options: StartOptions) => {
  // A caller that ended while this program was loading sends no further event.
  if (process.connected) process.exitCode = await run(options);
  // The last lines must leave before the process ends.
  await lastSent;
  process.exit();
});

function send(message: LauncherMessage): void {
  // The callback also takes the error of a closed channel.
  lastSent = new Promise((resolve) => process.send!(message, resolve));
}

const print = (line: string): void => send({ line });

function refuse(error: string): number {
  print(error);
  return 1;
}

async function run({ nodes = 1, port = 0, dataFolder, settings = {}, ...others }: StartOptions): Promise<number> {
  const [unknown] = Object.keys(others);
  if (unknown !== undefined)
    return refuse(
      `unknown option "${unknown}": the valid options are nodes, port, dataFolder, settings, log, timeoutMilliseconds`,
    );
  const decided = Object.keys(settings).find((key) => launcherKeys.includes(key));
  if (decided !== undefined)
    return refuse(
      `settings: ${decided} is set automatically for each node; use the options nodes, port, dataFolder and log instead`,
    );
  const data = dataFolder === undefined ? '--ephemeral' : `--data=${dataFolder}`;
  const parsed = parseLaunchFlags([`--nodes=${nodes}`, `--port=${port}`, data]);
  if (!parsed.ok) return refuse(parsed.error);
  const variables = Object.entries(settings).map(([key, value]) => [environmentName(key), String(value)]);
  launched = launch(parsed.options, {
    script: fileURLToPath(new URL('../main.js', import.meta.url)),
    environment: { ...process.env, ...Object.fromEntries(variables) },
    print,
    printError: print,
    isTerminal: false,
    colours: false,
    isHidden: true,
    onReady: (configs) => send({ ready: describeCluster(configs, true) }),
  });
  return launched.done;
}
