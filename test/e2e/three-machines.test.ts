// The manual's command for three machines, as it stands there. Three network namespaces are the machines; nothing leads out of them.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, expect, test } from 'vitest';
import { until } from '../interop/brokers.ts';

const root = fileURLToPath(new URL('../../', import.meta.url));
const machines = [1, 2, 3] as const;
const between = `warren-${process.pid}`;
const machine = (number: number) => `${between}-${number}`;
const folder = mkdtempSync(join(tmpdir(), 'warren-machines-'));
const nodes: ChildProcess[] = [];

const ip = (text: string) => execFileSync('ip', text.split(' '), { stdio: 'pipe' });

function connectMachines(): void {
  ip(`netns add ${between}`);
  ip(`-n ${between} link add switch type bridge`);
  ip(`-n ${between} link set switch up`);
  for (const number of machines) {
    ip(`netns add ${machine(number)}`);
    ip(`-n ${machine(number)} link set lo up`);
    ip(`link add own netns ${machine(number)} type veth peer name to${number} netns ${between}`);
    ip(`-n ${between} link set to${number} master switch up`);
    ip(`-n ${machine(number)} addr add 10.0.0.${number}/24 dev own`);
    ip(`-n ${machine(number)} link set own up`);
  }
}

/** Starts a shell command on a machine, in this checkout instead of an installed package. */
function run(number: number, command: string): ChildProcess {
  const text = command.replace('npx warren', `exec ${process.execPath} ${root}dist/node/main.js`);
  return spawn('ip', ['netns', 'exec', machine(number), 'bash', '-c', text], { stdio: ['ignore', 'pipe', 'pipe'] });
}

afterAll(async () => {
  await Promise.all(
    nodes.map((node) => {
      const ended = new Promise((resolve) => node.once('close', resolve));
      return node.kill() ? ended : null;
    }),
  );
  for (const name of [...machines.map(machine), between])
    try {
      ip(`netns delete ${name}`);
    } catch {
      // The network namespace was never made.
    }
  rmSync(folder, { recursive: true });
});

test('nodes on three machines form a cluster', async (context) => {
  try {
    connectMachines();
  } catch (error) {
    context.skip(`no network namespaces here: ${(error as Error).message.trim()}`);
  }
  const page = readFileSync(`${root}node/docs/operations/install.md`, 'utf8');
  const [, settings] = /^```ini\n(cluster\.nodes = [^`]*)```$/m.exec(page)!;
  const [command] = /^npx warren node --config \/etc\/warren\.conf --node\.name n1$/m.exec(page)!;
  const file = `${folder}/warren.conf`;
  writeFileSync(file, settings!.replace('/var/lib/warren', folder), { mode: 0o600 });
  const printed: string[] = [];
  for (const number of machines) {
    const node = run(number, command.replace('name n1', `name n${number}`).replace('/etc/warren.conf', file));
    for (const stream of [node.stdout!, node.stderr!]) stream.on('data', (text) => printed.push(String(text)));
    nodes.push(node);
  }
  context.onTestFailed(() => console.error(printed.join('')));
  await until(() => printed.join('').split('the node is accepting clients').length === 4, 60_000);

  const [, user] = /^default\.user = (\S+)/m.exec(settings!)!;
  const [, password] = /^default\.password = (\S+)/m.exec(settings!)!;
  const login = `--http 10.0.0.2:15672 --user ${user} --password ${password}`;
  const status = async () => {
    const asked = run(3, `npx warren status ${login}`);
    let out = '';
    asked.stdout!.on('data', (text) => (out += text));
    await new Promise((resolve) => asked.once('close', resolve));
    return out;
  };
  // A node accepts clients once it reaches a majority, which may be before it reaches all.
  await expect.poll(status).toContain('3 of 3 nodes up');
});
