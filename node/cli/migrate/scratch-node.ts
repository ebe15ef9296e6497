// Runs an empty node for the duration of one task: on free loopback ports, with a temporary folder.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { Api, readAddress } from '../api.ts';
import { CommandError } from '../errors.ts';

const program = fileURLToPath(new URL('../../main.js', import.meta.url));

/** Returns the environment without the variables that configure a node. */
export const withoutSettings = (environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv =>
  Object.fromEntries(Object.entries(environment).filter(([name]) => !/^(WARREN_|KAFKA_|RABBITMQ_DEFAULT_)/.test(name)));

export async function withScratchNode<Result>(task: (api: Api) => Promise<Result>): Promise<Result> {
  const flags = ['start', '--nodes', '1', '--ephemeral', '--port', '0', '--json'];
  const child = spawn(process.execPath, [program, ...flags], {
    env: withoutSettings(process.env),
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const [ended, log] = [once(child, 'close'), text(child.stderr)];
  let api: Api | undefined;
  try {
    const { value: line } = await createInterface(child.stdout)[Symbol.asyncIterator]().next();
    if (line === undefined)
      throw new CommandError(`cannot start a temporary node: ${await log}. Specify a cluster with --http`);
    api = new Api(
      readAddress(JSON.parse(line).nodes[0].addresses.http),
      { user: 'guest', password: 'guest' },
      undefined,
    );
    return await task(api);
  } finally {
    api?.close();
    child.kill('SIGINT');
    await ended;
  }
}
