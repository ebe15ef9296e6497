// `npm run chaos` and `warren chaos`: parses the command line, runs scenarios on a target, shows the progress, writes the reports.
//
// State: only the process's signals and exit code. Ctrl-C ends the run in order, a second one at once.

import { randomInt } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { availableParallelism, loadavg } from 'node:os';
import { resolve } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { judgeLedger } from './ledger.ts';
import { type ChaosOptions, chaosHelp, parseChaosFlags, replayOf, seedMax, withoutPassword } from './options.ts';
import { overheadSeconds, planRun } from './plan.ts';
import { writeReports } from './report/index.ts';
import { abilityWords, counted, machinesPartOf, sumsOf } from './report/words.ts';
import { exitCodeOf, runChaos } from './run.ts';
import { scenarios } from './scenarios/index.ts';
import { openTarget } from './targets/index.ts';
import { warrenVersion } from './targets/options.ts';
import type { ChaosReport, ScenarioReport, Target } from './types.ts';
import { createView } from './view.ts';

const invalidFlagsCode = 64;
const secondSignalMilliseconds = 1500;

export interface ChaosIo {
  readonly out: NodeJS.WriteStream;
  readonly print: (line: string) => void;
  readonly printError: (line: string) => void;
  /** Opens the target; replaced in tests. */
  readonly open: (options: ChaosOptions, nodesMin: number) => Promise<Target>;
  /** Aborting this signal ends the run. */
  readonly signal: AbortSignal;
}

/** Returns the exit code of the process. */
export async function chaosMain(flags: readonly string[], io: ChaosIo): Promise<number> {
  const parsed = parseChaosFlags(flags);
  if (!parsed.ok) {
    io.printError(`warren: ${parsed.error}`);
    return invalidFlagsCode;
  }
  const { command } = parsed;
  switch (command.kind) {
    case 'help':
      io.print(chaosHelp);
      return 0;
    case 'list':
      io.print(listOf());
      return 0;
    case 'judge':
      return judgeLedger(command.ledger, io.print);
    case 'run':
      return run(command.options, io);
  }
}

async function run(options: ChaosOptions, io: ChaosIo): Promise<number> {
  const seed = options.seed ?? randomInt(seedMax);
  const ledgers = resolve(options.out);
  mkdirSync(ledgers, { recursive: true });
  const replay = replayOf(options, seed);
  const plan = planRun(options.scenarios, options.seconds);
  const count = plan.scenarios.length;
  const faults = `${plan.faultSeconds.toFixed(0)} s of faults per scenario`;
  const minutes = Math.ceil((count * (plan.faultSeconds + overheadSeconds)) / 60);
  io.print(`seed ${seed}; to repeat this run: ${replay}`);
  io.print(
    plan.leftOut.length === 0
      ? `${counted(count, 'scenario')}, ${faults}; about ${counted(minutes, 'minute')} in total`
      : `${count} of ${options.scenarios.length} scenarios can run within --duration (${options.seconds} s), ${faults}`,
  );
  const { target } = options;
  const about = {
    warren: warrenVersion(),
    replay,
    target: typeof target === 'string' ? target : target.map(withoutPassword).join(', '),
  };
  const { rate, features, strict, protocols, qos } = options;
  const view = createView(io.out, { plain: options.plain, seconds: plan.faultSeconds });
  const context = { open: (nodesMin: number) => io.open(options, nodesMin), observer: view, signal: io.signal };
  const name = `chaos-${Date.now().toString(36)}`;
  const time = { seconds: count * plan.faultSeconds, secondsMax: options.seconds };
  const ran = await runChaos(
    { scenarios: plan.scenarios, ...time, seed, rate, features, protocols, qos, strict, ledgers, run: name },
    about,
    context,
  );
  const report = { ...ran, leftOut: [...ran.leftOut, ...plan.leftOut.map((scenario) => scenario.name)] };
  view.close();
  for (const line of summaryOf(report, { load: loadavg()[0]!, processors: availableParallelism() })) io.print(line);
  const [page] = writeReports(report, options.out);
  io.print(`report: ${resolve(page!)}`);
  return exitCodeOf(report);
}

function listOf(): string {
  const width = Math.max(...scenarios.map(({ name }) => name.length)) + 2;
  return scenarios
    .map(({ name, says, needs, nodesMin, stallMillisecondsMax }) => {
      const actions = needs.map((need) => abilityWords[need]).join(' and to ');
      const notes = [
        ...(needs.length > 0 ? [`needs a --target that allows the test to ${actions}`] : []),
        ...(nodesMin > 1 ? [`at least ${nodesMin} nodes`] : []),
      ];
      if (stallMillisecondsMax !== null) notes.push(`goal: confirms stall for at most ${stallMillisecondsMax} ms`);
      return `${name.padEnd(width)}${says}${notes.length === 0 ? '' : `\n${' '.repeat(width)}(${notes.join('; ')})`}`;
    })
    .join('\n');
}

export interface Machine {
  /** Load average of the last minute. */
  readonly load: number;
  readonly processors: number;
}

/** Above this load for each processor, nodes wait for the machine. A run alone causes a load of one or two. */
const busyLoad = 2.5;

/** Returns the last lines of the output: the result and what to do next. */
export function summaryOf(report: ChaosReport, machine: Machine): string[] {
  const sum = (count: (one: ScenarioReport) => number) =>
    report.scenarios.reduce((total, one) => total + count(one), 0);
  const outcomes = (['pass', 'violation', 'inconclusive', 'skipped'] as const).flatMap((outcome) => {
    const count = sum((one) => (one.outcome === outcome ? 1 : 0));
    return count === 0 ? [] : [`${count} ${outcome}`];
  });
  const inconclusive = report.scenarios.filter(({ outcome }) => outcome === 'inconclusive');
  const missed = report.scenarios.filter(
    ({ longestStallMilliseconds: stall, stallMillisecondsMax: goal }) => goal !== null && stall > goal,
  );
  const { unchecked } = sumsOf(report.scenarios);
  const lines = [
    `${report.outcome}: ${outcomes.join(', ')}; ${sum(({ counts }) => counts?.confirmed ?? 0)} messages ` +
      `confirmed, ${sum(({ counts }) => counts?.delivered ?? 0)} received, ` +
      `${counted(
        sum(({ violations }) => violations),
        'violation',
      )}`,
    ...(unchecked === 0
      ? []
      : [`${unchecked} confirmed messages were not checked, because their queues were not drained`]),
    ...inconclusive.map(({ name, reason }) => `scenario "${name}" was inconclusive: ${reason.split('\n', 1)[0]}`),
    ...missed.map(
      (one) =>
        `in scenario "${one.name}", confirms stalled for ${Math.round(one.longestStallMilliseconds)} ms, longer than the goal of ${one.stallMillisecondsMax} ms` +
        (machinesPartOf(one) === '' ? '' : `; ${machinesPartOf(one)}`),
    ),
  ];
  const doubtful = [...new Set([...inconclusive, ...missed])].map(({ name }) => name).join(',');
  if (doubtful !== '' && machine.load > busyLoad * machine.processors)
    lines.push(
      `This machine is busy: the load average is ${machine.load.toFixed(0)} on ` +
        `${counted(machine.processors, 'CPU')}. High load alone can cause the results above. Run these scenarios ` +
        `again when the machine is idle: npm run chaos -- --scenario ${doubtful}`,
    );
  if (report.leftOut.length > 0) lines.push(`not run, because --duration was too short: ${report.leftOut.join(', ')}`);
  return lines;
}

/** Runs the suite with this process's terminal and signals. */
export async function chaosProgram(flags: readonly string[]): Promise<number> {
  const interrupted = new AbortController();
  let interruptedAt = 0;
  for (const signal of ['SIGINT', 'SIGTERM'] as const)
    process.on(signal, () => {
      // Ctrl-C may arrive twice, from the terminal and from npm. When the process exits, the targets end what they started.
      if (interrupted.signal.aborted && performance.now() - interruptedAt > secondSignalMilliseconds) process.exit(2);
      if (interrupted.signal.aborted) return;
      interruptedAt = performance.now();
      process.stderr.write('\nstopping after all faults are healed (press Ctrl-C again to exit immediately)\n');
      interrupted.abort();
    });
  return chaosMain(flags, {
    out: process.stdout,
    print: (line) => process.stdout.write(`${line}\n`),
    printError: (line) => process.stderr.write(`${line}\n`),
    open: ({ target, nodes, toxiproxy, protocols, features }, nodesMin) =>
      openTarget(target, { nodes: Math.max(nodes, nodesMin), toxiproxy, protocols, features }),
    signal: interrupted.signal,
  });
}

if (process.argv[1] !== undefined && resolve(process.argv[1]) === fileURLToPath(import.meta.url))
  process.exit(await chaosProgram(process.argv.slice(2)));
