// Warren as users get it: packed, installed in an empty folder by npm, started by `npx warren start`.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import process from 'node:process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { connect } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { LocalCluster } from '../../chaos/local-cluster.ts';
import { runRollingKill } from '../../chaos/rolling-kill.ts';
import { expectClean } from '../e2e/support.ts';
import { isMissing } from '../interop/programs.ts';
import { freeBasePort } from '../support/ports.ts';
import { isLong } from '../support/rounds.ts';

const checkout = fileURLToPath(new URL('../..', import.meta.url));
const bytesMax = 7.5 * 2 ** 20;
// An install asks the registry, and one from a git URL also compiles.
vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });

let work: string;
let tarball: string;

/** Variables of the npm that started the tests belong to its project, not to another folder. The registry's address stays. */
const foreign = /^(WARREN_|VITEST|NODE_ENV$|npm_(?!config_(registry|cafile|userconfig|globalconfig|cache|.*proxy)$))/;

/** Returns the environment of a user, with this Node.js first on the path. */
function userEnvironment(): NodeJS.ProcessEnv {
  const kept = Object.entries(process.env).filter(([name]) => !foreign.test(name));
  return { ...Object.fromEntries(kept), PATH: `${dirname(process.execPath)}${delimiter}${process.env.PATH}` };
}

function run(folder: string, [command = '', ...args]: readonly string[]): string {
  const { status, stdout, stderr, error } = spawnSync(command, args, {
    cwd: folder,
    env: userEnvironment(),
    encoding: 'utf8',
  });
  if (status !== 0) throw new Error(`${command} ${args.join(' ')}: ${error?.message ?? ''}${stdout}${stderr}`);
  return stdout.trim();
}

/** Installs Warren in an empty folder, and returns that folder. */
function install(name: string, from: string): string {
  const folder = join(work, name);
  mkdirSync(folder);
  run(folder, ['npm', 'install', '--no-audit', '--no-fund', from]);
  return folder;
}

/** Runs `npx warren start` as at a terminal; `use` gets the URL that it prints. */
async function started(folder: string, use: (port: number) => Promise<void>): Promise<void> {
  const port = await freeBasePort();
  const child = spawn('npm', ['exec', 'warren', 'start', '--', '--ephemeral', '--port', String(port)], {
    cwd: folder,
    env: userEnvironment(),
    stdio: ['ignore', 'pipe', 'pipe'],
    // A process group of its own, which Ctrl-C would reach as a whole.
    detached: true,
  });
  const lines: string[] = [];
  const ended = new Promise<void>((resolve) => child.once('close', () => resolve()));
  const ready = new Promise<void>((resolve) => {
    for (const stream of [child.stdout, child.stderr])
      createInterface({ input: stream }).on('line', (line) => {
        lines.push(line);
        if (line.startsWith('ready  amqp://')) resolve();
      });
  });
  try {
    await Promise.race([ready, ended]);
    expect(lines.join('\n')).toContain(`ready  amqp://guest:guest@127.0.0.1:${port}`);
    await use(port);
    signalGroup(child, 'SIGINT');
    await ended;
    expect(lines.join('\n')).not.toContain('did not stop cleanly');
  } finally {
    signalGroup(child, 'SIGKILL');
  }
}

function signalGroup({ pid }: ChildProcess, signal: NodeJS.Signals): void {
  try {
    process.kill(-pid!, signal);
  } catch {
    // Every process of the group has ended.
  }
}

async function publishAndConsume(port: number): Promise<void> {
  const page = await fetch(`http://127.0.0.1:${port + 10_000}/`, { headers: { accept: 'text/html' } });
  const [style = ''] = /ui\/[^"]+\/style\.css/.exec(await page.text()) ?? [];
  expect((await fetch(new URL(style, page.url))).status).toBe(200);
  const near = await connect(`amqp://guest:guest@127.0.0.1:${port}`);
  const far = await connect(`amqp://guest:guest@127.0.0.1:${port + 2}`);
  const publisher = await near.createConfirmChannel();
  await publisher.assertQueue('first');
  const sent = Array.from({ length: 100 }, (_, at) => `message ${at}`);
  for (const body of sent) publisher.sendToQueue('first', Buffer.from(body), { persistent: true });
  await publisher.waitForConfirms();
  const consumer = await far.createChannel();
  const got: string[] = [];
  await new Promise<void>((resolve) => {
    void consumer.consume('first', (message) => {
      got.push(message!.content.toString());
      consumer.ack(message!);
      if (got.length === sent.length) resolve();
    });
  });
  expect(got).toEqual(sent);
  await Promise.all([near.close(), far.close()]);
}

const caller = `import { type StartOptions, startWarren } from 'warren';
// @ts-expect-error
const wrong: StartOptions = { nodes: 2 };
await using warren = await startWarren();
console.log((await fetch(warren.httpUrl + '/health')).status);
`;

/** Returns all files below a folder, by their relative paths. */
const filesIn = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((path) => statSync(join(folder, path)).isFile());

beforeAll(() => {
  work = mkdtempSync(join(tmpdir(), 'warren-package-'));
  tarball = join(work, run(checkout, ['npm', 'pack', '--silent', '--pack-destination', work]).split('\n').at(-1)!);
});
afterAll(() => rmSync(work, { recursive: true, force: true }));

let installed: string | undefined;
/** One installation for the tests that do not change it. */
const sharedFolder = () => (installed ??= install('shared', tarball));

describe('the packed tarball', () => {
  it('starts three nodes by `npx warren start`, which accept and deliver messages', async () => {
    await started(sharedFolder(), publishAndConsume);
  });

  // `e2e/kill.test.ts` does this with the checkout.
  it.runIf(isLong)('loses no confirmed message when nodes get kill -9', async () => {
    const script = join(sharedFolder(), 'node_modules/warren/dist/node/main.js');
    const cluster = await LocalCluster.start({ program: { node: process.execPath, script } });
    try {
      const report = await runRollingKill(cluster, { kills: 2, calmMilliseconds: 1000, downMilliseconds: 500 });
      expectClean(report, 500);
    } finally {
      await cluster.stop();
    }
  });
});

describe('the script `prepare` of a checkout', () => {
  it.each([
    ['exec', true, ''],
    ['exec', false, 'compiled'],
    ['ci', true, 'compiled'],
    ['pack', true, 'compiled'],
  ])('under npm %s, with a compiled program %s, prints "%s"', (command, isCompiled, printed) => {
    const folder = mkdtempSync(join(work, 'prepare-'));
    for (const path of ['node/requirements.js', ...(isCompiled ? ['dist/node/main.js'] : [])]) {
      mkdirSync(dirname(join(folder, path)), { recursive: true });
      writeFileSync(join(folder, path), '');
    }
    const { prepare } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8')).scripts;
    const script = `tsc() { echo compiled; }; export npm_command=${command}; ${prepare}`;
    expect(run(folder, ['sh', '-c', script])).toBe(printed);
  });
});

describe('the package', () => {
  it('has the files that a node needs, and few others', () => {
    const folder = sharedFolder();
    const files = filesIn(join(folder, 'node_modules/warren'));
    const program = /^(dist\/(node|cluster)|cluster\/raft-ts\/dist)\/.*\.js$/;
    const other = files.filter(
      (path) => !program.test(path) && !/^node\/docs\/([a-z]+\/)?[\w-]+\.(md|png)$/.test(path),
    );
    expect(other.sort()).toEqual([
      'LICENSE',
      'README.md',
      'dist/node/library/index.d.ts',
      'node/CHANGELOG.md',
      'node/doors/http/ui/static/icon.svg',
      'node/doors/http/ui/static/style.css',
      'node/requirements.js',
      'node/systemd/warren.service',
      'node/warren.js',
      'package.json',
    ]);
    const bytes = files.reduce((sum, path) => sum + statSync(join(folder, 'node_modules/warren', path)).size, 0);
    expect(bytes).toBeLessThan(bytesMax);
    // Packages for tests and tools are installed in the checkout only.
    for (const name of ['typescript', 'vitest', 'amqplib', 'raft-ts'])
      expect(existsSync(join(folder, 'node_modules', name)), name).toBe(false);
  });

  it('exports `startWarren` with its types, and keeps deep imports', () => {
    const folder = sharedFolder();
    writeFileSync(join(folder, 'caller.mts'), caller);
    const strict = ['--strict', '--module', 'nodenext', '--target', 'es2022', '--types', ''];
    run(folder, [join(checkout, 'node_modules/.bin/tsc'), ...strict, 'caller.mts']);
    expect(run(folder, ['node', 'caller.mjs'])).toBe('200');
    const deep = "console.log((await import('warren/dist/node/base/version.js')).readVersion())";
    expect(run(folder, ['node', '--input-type=module', '-e', deep])).toMatch(/^\d+\.\d+\.\d+$/);
  });

  it('has a client beside it, an own package that needs undici alone', () => {
    const pack = ['npm', 'pack', '--silent', '--workspace', 'warren-client', '--pack-destination', work];
    const folder = install('client', join(work, run(checkout, pack).split('\n').at(-1)!));
    const files = filesIn(join(folder, 'node_modules/warren-client'));
    const other = files.filter((path) => !/^dist\/[a-z]+(\.js|\.d\.ts)$/.test(path));
    expect(other.sort()).toEqual(['README.md', 'package.json']);
    expect(readdirSync(join(folder, 'node_modules')).filter((name) => !name.startsWith('.'))).toEqual([
      'undici',
      'warren-client',
    ]);
    const program =
      "import { WarrenClient } from 'warren-client'; await new WarrenClient({ urls: ['http://127.0.0.1:1'] }).close()";
    run(folder, ['node', '--input-type=module', '-e', program]);
  });

  it.runIf(isLong)('is the same from a git URL', async () => {
    const repository = join(work, 'warren.git');
    run(checkout, ['git', 'clone', '--quiet', '--bare', '.', repository]);
    const folder = install('git', `git+file://${repository}`);
    await started(folder, publishAndConsume);
  });

  const busybox = { command: 'busybox', args: ['true'] };
  it.skipIf(isMissing('busybox', busybox))('has a command that works in the shell of busybox, as on Alpine', () => {
    const folder = sharedFolder();
    const command = join(folder, 'node_modules/.bin/warren');
    expect(run(folder, ['busybox', 'sh', command, 'version'])).toMatch(/^\d+\.\d+\.\d+$/);
    expect(run(folder, [command, 'node', '--help'])).toContain('amqp.port = 5672');
  });
});
