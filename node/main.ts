#!/usr/bin/env node
// The `warren` command, behind `warren.js`. Runs a subcommand, and loads only the modules that it needs.

import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { CommandExit } from './base/exit-codes.ts';
import { nearest } from './base/nearest.ts';
import type { NodeConfig } from './config/config.ts';

async function main(command: string | undefined, flags: readonly string[]): Promise<void> {
  const wantsHelp = flags.includes('--help') || flags.includes('-h');
  switch (command) {
    case 'start': {
      if (wantsHelp) return console.log((await import('./dev-cluster/options.ts')).launchHelp);
      return start(flags);
    }
    case 'node': {
      if (wantsHelp) {
        const { nodeHelp } = await import('./config/sources.ts');
        return console.log(nodeHelp(flags.includes('all') ? 'all' : 'essential'));
      }
      const { runNode } = await import('./server/run.ts');
      // The parent of several processes does without the parts of a node.
      return runNode(flags, async () => (await import('./server/parts.ts')).createParts);
    }
    case 'chaos':
      return chaos(flags);
    case 'version':
      // Programs read a single line.
      if (flags.length === 0) console.log((await import('./base/version.ts')).readVersion());
      if (flags.length > 0 || process.stdout.isTTY) process.exitCode = await runOther(command, flags);
      return;
    case '--version':
    case '-v':
      return console.log((await import('./base/version.ts')).readVersion());
    case 'help':
      if (flags[0] !== undefined && flags[0] !== 'help') return main(flags[0], ['--help']);
      return console.log((await import('./cli/help.ts')).generalHelp());
    case undefined:
    case '--help':
    case '-h':
      return console.log((await import('./cli/help.ts')).generalHelp());
    default:
      process.exitCode = await runOther(command, flags);
  }
}

/** Runs a command that asks a node. */
async function runOther(name: string, flags: readonly string[]): Promise<number> {
  const { commands } = await import('./cli/commands.ts');
  const command = Object.hasOwn(commands, name) ? commands[name] : undefined;
  if (command?.load === undefined) {
    const near = nearest(name, Object.keys(commands));
    console.error(
      `warren: unknown command "${name}": ${near === null ? 'run "warren --help" to list the commands' : `did you mean "${near}"?`}`,
    );
    return CommandExit.usage;
  }
  if (flags.includes('--help') || flags.includes('-h')) {
    console.log((await import('./cli/help.ts')).commandHelp(name, command));
    return CommandExit.done;
  }
  return (await import('./cli/run.ts')).runCommand(name, command, flags);
}

/** The chaos suite is not part of a node, does not use its code, and is not in every package. */
async function chaos(flags: readonly string[]): Promise<void> {
  const suite = new URL('../chaos/main.js', import.meta.url);
  if (!existsSync(suite)) {
    console.error(
      'warren: this installation does not include the chaos suite. Run "npm run chaos" in a source checkout',
    );
    process.exitCode = 1;
    return;
  }
  const { chaosProgram } = (await import(suite.href)) as { chaosProgram(flags: readonly string[]): Promise<number> };
  process.exit(await chaosProgram(flags));
}

/** Output of the launcher that waits for its reader. The nodes must keep running even if nobody reads it. */
const waitingOutputBytesMax = 1024 * 1024;

async function start(flags: readonly string[]): Promise<void> {
  const [{ launch }, { parseLaunchFlags }, { terminalInput }, { describeCluster }, { openOutput }] = await Promise.all([
    import('./dev-cluster/launch.ts'),
    import('./dev-cluster/options.ts'),
    import('./dev-cluster/keys.ts'),
    import('./dev-cluster/addresses.ts'),
    import('./base/output.ts'),
  ]);
  const parsed = parseLaunchFlags(flags);
  if (!parsed.ok) {
    console.error(`warren: ${parsed.error}`);
    process.exitCode = 1;
    return;
  }
  // A reader that has ended (a closed terminal, `| head`) ends the printing, not the cluster.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
  const { options, printsJson } = parsed;
  const isTerminal = (printsJson ? process.stderr : process.stdout).isTTY === true;
  const waiting = {
    waitingBytesMax: waitingOutputBytesMax,
    dropped: (lines: number) =>
      `warren: ${lines} log ${lines === 1 ? 'line was' : 'lines were'} dropped, because the output was read too slowly\n`,
  };
  const [out, errors] = [openOutput(1, waiting), openOutput(2, waiting)];
  // A wrapper such as npx is another process, so a program needs this one's id for its signal.
  const onReady = (nodes: readonly NodeConfig[]) =>
    out.write(`${JSON.stringify({ pid: process.pid, ...describeCluster(nodes, false) })}\n`);
  const launched = launch(options, {
    script: fileURLToPath(import.meta.url),
    environment: process.env,
    print: (line) => (printsJson ? errors : out).write(`${line}\n`),
    printError: (line) => errors.write(`${line}\n`),
    isTerminal,
    colours: isTerminal && process.env.NO_COLOR === undefined,
    keys: isTerminal && !printsJson ? terminalInput() : null,
    ...(printsJson ? { onReady } : {}),
  });
  // Ctrl-C may arrive twice, from the terminal and from npm; `stop` accepts repeated calls.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => launched.stop());
  process.exit(await launched.done);
}

await main(process.argv[2], process.argv.slice(3));
