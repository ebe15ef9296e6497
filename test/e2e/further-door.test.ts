// `warren start`, `doctor` and `status` know a protocol from the list of doors alone: three real nodes with the tests' door.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { httpPortOffset } from '../../node/dev-cluster/options.ts';
import { doorPorts } from '../../node/doors/index.ts';
import { defaultSettings } from '../../node/settings/index.ts';
import { runLine } from '../support/command-line.ts';
import { freeBasePort } from '../support/ports.ts';
import { root } from '../support/root.ts';

const names = ['n1', 'n2', 'n3'];
const lines: string[] = [];
let launcher: ChildProcess;
let port: number;
const linePortOf = (at: number) => port + 5 + at;

beforeAll(async () => {
  port = await freeBasePort();
  const door = pathToFileURL(join(root, 'dist/test/support/with-line-door.js'));
  launcher = spawn(process.execPath, [join(root, 'dist/node/main.js'), 'start', '--ephemeral', '--port', `${port}`], {
    env: { PATH: process.env.PATH, NODE_OPTIONS: `--import=${door}`, WARREN_LINES_PORT: `${linePortOf(0)}` },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  for await (const line of createInterface({ input: launcher.stdout! })) {
    lines.push(line);
    if (line.startsWith('ready')) return void launcher.stdout!.resume();
  }
  throw new Error(`the launcher ended: ${lines.join('\n')}`);
});

afterAll(async () => {
  if (launcher.kill()) await once(launcher, 'close');
});

const warren = async (words: string) =>
  (await runLine(words, { WARREN_CLI_HTTP: `127.0.0.1:${port + httpPortOffset}` })).out;

it.each(names)('the line of %s has the address at which the door answers', async (name) => {
  const line = lines.find((text) => text.startsWith(`${name}  pid`));
  const [, host, number] = / {2}lines (\S+):(\d+) {2}/.exec(line!) ?? [];
  expect([host, Number(number)]).toEqual(['127.0.0.1', linePortOf(names.indexOf(name))]);
  const socket = connect(Number(number), host).setEncoding('utf8');
  socket.write('login guest guest\n');
  expect(await once(socket, 'data')).toEqual(['ok\n']);
  socket.destroy();
});

it.each([
  ['status', (name: string, number: number) => `^${name} .* lines:${number}\\b`],
  ['cluster status', (name: string, number: number) => `^\\d +${name} .* 127.0.0.1:${number}( |$)`],
])('warren %s shows the port of the door for each node', async (words, rowOf) => {
  for (const [at, name] of names.entries())
    await expect.poll(() => warren(words)).toMatch(new RegExp(rowOf(name, linePortOf(at)), 'm'));
});

it('warren doctor tries the ports of all doors', async () => {
  const usual = doorPorts(defaultSettings()).filter((one) => one.port !== 0 || one.launched !== undefined).length;
  await expect
    .poll(() => warren('doctor'))
    .toContain(`all ${names.length * (usual + 1)} ports of the nodes are reachable`);
});
