// Commands run as their line says, their failures are reported, and they leave neither processes nor files.

import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { runCommand } from './command.ts';

const project = mkdtempSync(join(tmpdir(), 'warren-command-'));
afterAll(() => rmSync(project, { recursive: true, force: true }));

const programs = {
  show: 'console.log(JSON.stringify({ seed: process.env.SEED, flags: process.argv.slice(2), folder: process.env.TMPDIR }))',
  fail: "console.error('it broke'); process.exit(Number(process.argv[2]))",
  // Starts a process that writes to a file while it lives, and ignores SIGTERM unless the first flag is "gentle".
  wait: `if (process.argv[2] !== 'gentle') process.on('SIGTERM', () => {});
    const beat = "setInterval(() => require('node:fs').appendFileSync(process.argv[1], '.'), 10)";
    require('node:child_process').spawn(process.execPath, ['-e', beat, process.argv[3]]);`,
};
for (const [name, text] of Object.entries(programs)) writeFileSync(join(project, `${name}.cjs`), text);
const scripts = {
  show: 'exit 9 && exit 9 && node show.cjs',
  chaos: 'exit 9 && exec node show.cjs',
  fail: 'node fail.cjs',
  wait: 'node wait.cjs',
};
writeFileSync(join(project, 'package.json'), JSON.stringify({ scripts }));

async function shown(line: string) {
  const result = await runCommand(line, { project });
  if (result.kind !== 'passed') throw new Error(JSON.stringify(result));
  return JSON.parse(result.output);
}

async function failure(line: string, millisecondsMax = 60_000) {
  const result = await runCommand(line, { project, millisecondsMax });
  if (result.kind !== 'failed') throw new Error(JSON.stringify(result));
  const kept = readFileSync(join(result.folder, 'output.txt'), 'utf8');
  rmSync(result.folder, { recursive: true });
  return { ...result, kept };
}

it('runs the last step of the script with the seed and the flags, in a temporary folder that it removes', async () => {
  const { folder, ...rest } = await shown('SEED=7 npm run show -- --one  two $HOME');
  expect(rest).toEqual({ seed: '7', flags: ['--one', 'two', '$HOME'] });
  expect(folder).toContain('warren-soak-');
  expect(existsSync(folder)).toBe(false);
});

it('gives a run of chaos its own folder for reports', async () => {
  const { flags, folder } = await shown('npm run chaos -- --seed 1');
  expect(flags).toEqual(['--seed', '1', '--out', folder]);
});

it.each([1, 2])('reports exit status %i as a failure, and keeps the output', async (code) => {
  const expected = { reason: `exit status ${code}`, output: 'it broke\n', kept: 'it broke\n' };
  expect(await failure(`npm run fail -- ${code}`)).toMatchObject(expected);
});

it('reports a command that does not end as a failure', async () => {
  const { reason } = await failure(`npm run wait -- gentle ${join(project, 'hangs')}`, 500);
  expect(reason).toBe('no end after 0.5 s');
});

it('stops a command that ignores SIGTERM, and the processes that it started', async () => {
  const beats = join(project, 'beats');
  const stop = new AbortController();
  const result = runCommand(`npm run wait -- stubborn ${beats}`, { project, signal: stop.signal });
  await expect.poll(() => existsSync(beats), { timeout: 60_000 }).toBe(true);
  stop.abort();
  expect(await result).toEqual({ kind: 'stopped' });
  const pause = () => new Promise((resolve) => setTimeout(resolve, 300));
  await pause();
  rmSync(beats);
  await pause();
  expect(existsSync(beats)).toBe(false);
});

it.each([
  ['node show.cjs', 'must have the form'],
  ['npm run show --seed 1', 'must have the form'],
  ['npm run other -- --seed 1', 'has no script "other"'],
])('refuses the line %j', (line, text) => expect(runCommand(line, { project })).rejects.toThrow(text));
