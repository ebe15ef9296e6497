// Runs a command as people type it, `[SEED=N] npm run SCRIPT -- FLAGS`, so that the line which reports a failure also repeats it.
//
// State owned: the command's process group and temporary folder. No process outlives the call; the folder stays only after a failure.
// Only the last step of the script runs: the steps before it build, and builds must not run beside each other.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import process from 'node:process';
import { root } from '../support/root.ts';

export type CommandResult =
  | { readonly kind: 'passed'; readonly output: string }
  /** `folder` has the output, and the traces, reports and data folders that the command left. */
  | { readonly kind: 'failed'; readonly output: string; readonly reason: string; readonly folder: string }
  | { readonly kind: 'stopped' };

export interface CommandOptions {
  /** Stops the command. */
  readonly signal?: AbortSignal;
  /** The command fails as hanging after this time. */
  readonly millisecondsMax?: number;
  /** The folder with `package.json`; default: the repository. */
  readonly project?: string;
}

/** The slowest ordinary command takes about ten minutes on two cores. */
export const hangMilliseconds = 1_800_000;
/** Time between SIGTERM and SIGKILL. */
const endMilliseconds = 5_000;

/** Throws if the line has another form, or names no script of the project. */
export async function runCommand(line: string, options: CommandOptions = {}): Promise<CommandResult> {
  const { signal, millisecondsMax = hangMilliseconds, project = root } = options;
  const { seed, script, step, flags } = parseCommand(line, project);
  const folder = mkdtempSync(join(tmpdir(), 'warren-soak-'));
  const outputPath = join(folder, 'output.txt');
  const outputFile = openSync(outputPath, 'w');
  // Runs beside each other must not share the folder of their reports.
  if (script === 'chaos') flags.push('--out', folder);
  const PATH = `${join(project, 'node_modules', '.bin')}${delimiter}${process.env.PATH}`;
  const child = spawn('sh', ['-c', `exec ${step} "$@"`, script, ...flags], {
    cwd: project,
    env: { ...process.env, PATH, SEED: seed, TMPDIR: folder, NO_COLOR: '1' },
    stdio: ['ignore', outputFile, outputFile],
    detached: true,
  });
  closeSync(outputFile);
  const end = () => {
    child.kill('SIGTERM');
    setTimeout(() => child.kill('SIGKILL'), endMilliseconds).unref();
  };
  let hangs = false;
  const timer = setTimeout(() => {
    hangs = true;
    end();
  }, millisecondsMax);
  signal?.addEventListener('abort', end);
  const [code, signalName] = await once(child, 'exit').finally(() => {
    clearTimeout(timer);
    signal?.removeEventListener('abort', end);
  });
  killGroup(child.pid!);

  const output = readFileSync(outputPath, 'utf8');
  const isStopped = signal?.aborted === true && !hangs;
  if (!isStopped && (hangs || code !== 0)) {
    const ending = code === null ? `ended by ${signalName}` : `exit status ${code}`;
    return { kind: 'failed', output, reason: hangs ? `no end after ${millisecondsMax / 1000} s` : ending, folder };
  }
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  return isStopped ? { kind: 'stopped' } : { kind: 'passed', output };
}

/** Returns the last lines of a command's output, where it says what failed. */
export const lastLinesOf = (output: string): string[] => output.trimEnd().split('\n').slice(-25);

function parseCommand(line: string, project: string) {
  const [, seed, script, flags] = /^(?:SEED=(\d+) )?npm run (\S+) -- (.+)$/.exec(line) ?? [];
  if (script === undefined || flags === undefined)
    throw new Error(`"${line}" must have the form "[SEED=N] npm run SCRIPT -- FLAGS"`);
  const { scripts } = JSON.parse(readFileSync(join(project, 'package.json'), 'utf8'));
  const steps: string | undefined = scripts[script];
  if (steps === undefined) throw new Error(`"${line}": package.json has no script "${script}"`);
  return { seed, script, step: steps.replace(/^(.*&& )?(exec )?/, ''), flags: flags.trim().split(/ +/) };
}

function killGroup(leader: number): void {
  try {
    process.kill(-leader, 'SIGKILL');
  } catch (error) {
    // The usual case: the command has ended all its processes.
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}
