// The command `npm run soak`. See `usage`. State owned: the process's signals and exit code.

import { randomInt } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import process from 'node:process';
import { runCommand } from './command.ts';
import { type Options, parseOptions, usage } from './options.ts';
import { runSoak, type SoakOutcome } from './soak.ts';
import { createSuites } from './suites.ts';

const exitCodes: Record<SoakOutcome, number> = { clean: 0, failed: 1, inconclusive: 2 };
const invalidOptionsCode = 64;

async function main(args: readonly string[]): Promise<number> {
  let options: Options | null;
  try {
    options = parseOptions(
      args,
      createSuites((bound) => randomInt(bound)),
    );
  } catch (error) {
    console.error(`soak: ${(error as Error).message.split(/\.\s/, 1)[0]}; --help lists the options`);
    return invalidOptionsCode;
  }
  if (options !== null) return soak(options);
  console.log(usage);
  return 0;
}

async function soak({ minutes, jobs, suites }: Options): Promise<number> {
  const end = new AbortController();
  setMaxListeners(jobs, end.signal);
  // The commands have process groups of their own, which no signal of the terminal reaches.
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(name, () => end.abort());
  // The reader of the output has gone, as in `npm run soak | head`.
  process.stdout.on('error', () => end.abort());
  console.log(`soak of ${suites.map(({ name }) => name).join(', ')}: ${minutes} min, ${jobs} at a time`);
  const outcome = await runSoak({
    suites,
    jobs,
    milliseconds: minutes * 60_000,
    signal: end.signal,
    run: (command, signal) => runCommand(command, { signal }),
    now: () => performance.now(),
    print: (line) => console.log(line),
  });
  return exitCodes[outcome];
}

process.exitCode = await main(process.argv.slice(2));
