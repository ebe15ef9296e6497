// `startWarren`, with real nodes.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'amqplib';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { type StartOptions, startWarren } from '../../node/library/index.ts';
import { livenessOf, processName } from '../../node/server/liveness.ts';

const library = new URL('../../dist/node/library/index.js', import.meta.url).href;

/** The temporary folder of the launchers. It stays empty unless they leave data, or a note for other commands. */
let temporary: string;
beforeEach(() => {
  temporary = mkdtempSync(join(tmpdir(), 'warren-library-'));
  vi.stubEnv('TMPDIR', temporary);
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(temporary, { recursive: true, force: true });
});

async function started(options: StartOptions) {
  const warren = await startWarren(options);
  onTestFinished(warren.stop);
  return warren;
}

/** Runs a program in a process group of its own. */
function runCaller(program: string) {
  const source = `import { startWarren } from '${library}'; ${program}`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', source], { detached: true });
  onTestFinished(() => void child.kill('SIGKILL'));
  const caller = { child, output: '', ended: once(child, 'close') };
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (caller.output += chunk));
  return caller;
}

const processIn = (dataFolder: string) => processName(Number(readFileSync(join(dataFolder, 'pid'), 'utf8')));

test('clusters that start together serve clients at once, and leave nothing after their stop', async () => {
  // The application's own variables are no settings.
  vi.stubEnv('WARREN_URL', 'amqp://elsewhere');
  vi.stubEnv('RABBITMQ_DEFAULT_USER', 'other');
  const settings = { 'default.user': 'shop', 'default.password': 'p@ss/word', 'default.vhost': 'a/b' };
  const clusters = await Promise.all([started({}), started({ nodes: 3, settings })]);
  expect(clusters.map(({ nodes }) => nodes.length)).toEqual([1, 3]);
  expect(clusters[0].amqpUrl).toMatch(/^amqp:\/\/guest:guest@127\.0\.0\.1:\d+$/);
  expect(clusters[1].amqpUrl).toMatch(/^amqp:\/\/shop:p%40ss%2Fword@127\.0\.0\.1:\d+\/a%2Fb$/);
  for (const { amqpUrl } of clusters) {
    const connection = await connect(amqpUrl);
    const channel = await connection.createConfirmChannel();
    await channel.assertQueue('orders');
    channel.sendToQueue('orders', Buffer.from('one'));
    await channel.waitForConfirms();
    expect((await channel.checkQueue('orders')).messageCount).toBe(1);
    await connection.close();
  }
  const processes = clusters.flatMap(({ nodes }) => nodes.map(({ dataFolder }) => processIn(dataFolder)));
  await Promise.all([clusters[0].stop(), clusters[1][Symbol.asyncDispose]()]);
  expect(processes.map(livenessOf)).toEqual(processes.map(() => 'ended'));
  expect(readdirSync(temporary)).toEqual([]);
});

test('a named data folder stays after the stop, and `log` gets the output', async () => {
  const lines: string[] = [];
  const warren = await started({ dataFolder: join(temporary, 'data'), log: (line) => lines.push(line) });
  await warren.stop();
  expect(existsSync(join(temporary, 'data/n1/identity'))).toBe(true);
  expect(lines).toContainEqual(expect.stringContaining(`ready  ${warren.amqpUrl}`));
});

test.each([
  [{ settings: { 'log.levl': 'info' } }, 'did you mean log.level?'],
  [{ settings: { 'amqp.port': 5672 } }, 'amqp.port is set automatically for each node; use the options'],
  [{ node: 3 }, 'unknown option "node"'],
  [{ timeoutMilliseconds: 0 }, 'timeoutMilliseconds = 0: must be from 1'],
  [{ timeoutMilliseconds: 1 }, 'was not ready after 1 ms (timeoutMilliseconds)'],
  // Only the node reads this file.
  [{ settings: { 'definitions.file': '/missing.json' } }, '/missing.json'],
])('a start with %o rejects with the cause, and leaves nothing', async (options, cause) => {
  await expect(started(options as StartOptions)).rejects.toThrow(cause);
  expect(readdirSync(temporary)).toEqual([]);
});

test("the cluster ends and removes its data when the caller's process group is killed", async () => {
  const caller = runCaller('console.log((await startWarren()).nodes[0].dataFolder); setInterval(() => {}, 1000);');
  await expect.poll(() => caller.output).toContain('\n');
  const node = processIn(caller.output.trim());
  expect(livenessOf(node)).toBe('running');
  process.kill(-caller.child.pid!, 'SIGKILL');
  await expect.poll(() => [livenessOf(node), readdirSync(temporary)]).toEqual(['ended', []]);
});

test('a caller that forgets the stop ends, with no output and no signal handler but its own', async () => {
  const caller = runCaller(`
    await startWarren({ settings: { 'log.level': 'info' } });
    console.log(process.eventNames().filter((name) => /^SIG/.test(String(name))));`);
  expect(await caller.ended).toEqual([0, null]);
  expect(caller.output).toBe('[]\n');
  await expect.poll(() => readdirSync(temporary)).toEqual([]);
});
