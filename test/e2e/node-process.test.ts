// The compiled `warren` command as a process: exit codes, signals, the data folder's rules, and the end of the launcher. One node, no clients.

import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { readConfig } from '../../node/config/sources.ts';
import { openDataFolder } from '../../node/server/data-folder.ts';
import { type ProcessName, processName } from '../../node/server/liveness.ts';
import { isMissing } from '../interop/programs.ts';
import { freeBasePort } from '../support/ports.ts';

const main = fileURLToPath(new URL('../../dist/node/main.js', import.meta.url));

/** A process and its output so far. */
interface Run {
  readonly child: ChildProcess;
  output: string;
  errors: string;
  /** Exit code, or the signal that ended it. */
  readonly end: Promise<number | string>;
}

let root: string;
let port: number;
let runs: Run[];

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'warren-test-'));
  port = await freeBasePort();
  runs = [];
});
afterEach(async () => {
  for (const run of runs) run.child.kill('SIGKILL');
  await Promise.all(runs.map((run) => run.end));
  rmSync(root, { recursive: true, force: true });
});

/** The nodes must not get the settings of the user who runs the tests. */
const environment = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('WARREN_')));

/** `options`: another environment, or another user, which only root may choose. */
function warren(args: string[], channel: 'ipc' | 'ignore' = 'ignore', options: SpawnOptions = {}): Run {
  const stdio = ['ignore', 'pipe', 'pipe', channel] as const;
  const child = spawn(process.execPath, [main, ...args], { env: environment, stdio: [...stdio], ...options });
  // After `disconnect()` on this side a child never emits `close`, which otherwise comes after its output was read.
  const end = once(child, channel === 'ipc' ? 'exit' : 'close').then(([code, signal]) => signal ?? code);
  const run: Run = { child, output: '', errors: '', end };
  child.stdout?.on('data', (chunk) => (run.output += chunk));
  child.stderr?.on('data', (chunk) => (run.errors += chunk));
  runs.push(run);
  return run;
}

const nodeFlags = (): string[] => [
  'node',
  `--data.folder=${root}`,
  `--amqp.port=${port}`,
  `--http.port=${port + 10_000}`,
  `--peer.port=${port + 20_000}`,
];

const startFlags = (): string[] => ['start', '--nodes=1', `--data=${root}`, `--port=${port}`];

async function healthy(httpPort = port + 10_000): Promise<boolean> {
  try {
    return (await fetch(`http://127.0.0.1:${httpPort}/health`)).ok;
  } catch {
    return false;
  }
}

/** Fails at once with the node's output if it has ended. */
async function untilHealthy(run: Run): Promise<void> {
  const until = performance.now() + 20_000;
  while (!(await healthy())) {
    if (run.child.exitCode !== null || run.child.signalCode !== null || performance.now() > until)
      expect.fail(`not healthy; it wrote:\n${run.output}${run.errors}`);
    await sleep(50);
  }
}
const files = () => readdirSync(root, { recursive: true, encoding: 'utf8' }).sort();
const pidFile = () => join(root, 'n1', 'pid');

describe('warren node', () => {
  it('runs until SIGTERM, with its pid in the data folder, and continues with its data at the next start', async () => {
    const first = warren(nodeFlags());
    await untilHealthy(first);
    expect(readFileSync(pidFile(), 'utf8')).toBe(`${first.child.pid}\n`);
    const status = (await (await fetch(`http://127.0.0.1:${port + 10_000}/cluster`)).json()) as {
      groups: { name: string }[];
    };
    expect(status.groups[0]?.name).toBe('meta');
    for (const line of first.output.trim().split('\n')) expect(JSON.parse(line)).toMatchObject({ node: 'n1' });

    // A second node on the same folder, also with other ports; and one on the same ports, also with another folder.
    const second = warren([
      ...nodeFlags(),
      `--amqp.port=${port + 1}`,
      `--http.port=${port + 10_001}`,
      `--peer.port=${port + 20_001}`,
    ]);
    expect(await second.end).toBe(1);
    expect(second.errors).toContain(`in use by process ${first.child.pid}`);
    const third = warren([...nodeFlags(), `--data.folder=${join(root, 'other')}`]);
    expect(await third.end).toBe(1);
    expect(third.errors).toContain(`amqp.port = ${port}: cannot listen on 127.0.0.1 port ${port} (EADDRINUSE)`);
    expect(existsSync(join(root, 'other'))).toBe(false);

    first.child.kill('SIGTERM');
    first.child.kill('SIGINT');
    expect(await first.end).toBe(0);
    expect(existsSync(pidFile())).toBe(false);

    const again = warren(nodeFlags());
    await untilHealthy(again);
    again.child.kill('SIGKILL');
    expect(await again.end).toBe('SIGKILL');
    expect(existsSync(pidFile())).toBe(true);
    const last = warren(nodeFlags());
    await untilHealthy(last);
    last.child.kill('SIGINT');
    expect(await last.end).toBe(0);
    expect(readdirSync(join(root, 'n1')).filter((name) => name.startsWith('incarnation'))).toHaveLength(1);
  });

  it('refuses a folder whose `processes` cannot be listed with one line, as warren start does', async () => {
    const first = warren(startFlags());
    await untilHealthy(first);
    first.child.kill('SIGTERM');
    expect(await first.end).toBe(0);
    writeFileSync(join(root, 'n1', 'processes'), '');
    for (const flags of [nodeFlags(), startFlags()]) {
      const run = warren(flags);
      expect(await run.end).toBe(1);
      expect(run.errors).toMatch(/^warren: data directory .*n1\/processes cannot be read \(ENOTDIR\).*\n$/);
    }
  });

  const nobody = 65_534;
  const asNobody = { uid: nobody, gid: nobody };
  it.runIf(process.getuid?.() === 0)(
    'refuses the folder of another user before it changes anything, and continues once that is put right',
    async () => {
      const asRoot = warren(nodeFlags());
      await untilHealthy(asRoot);
      asRoot.child.kill('SIGTERM');
      expect(await asRoot.end).toBe(0);
      const folder = join(root, 'n1');
      const before = files();

      const closed = warren(nodeFlags(), 'ignore', asNobody);
      expect(await closed.end).toBe(1);
      expect(closed.errors).toContain(`has no permission to enter ${root}`);
      chmodSync(root, 0o755);
      const refused = warren(nodeFlags(), 'ignore', asNobody);
      expect(await refused.end).toBe(1);
      expect(refused.errors).toContain(
        `user nobody, and the operating system does not let it read and write ${folder} (owner root`,
      );
      expect(refused.errors).toContain(`chown -R ${nobody}:${nobody} ${folder}\n`);
      // The folder is right, and a file within it is not: as after a single start as root.
      chownSync(folder, nobody, nobody);
      const single = warren(nodeFlags(), 'ignore', asNobody);
      expect(await single.end).toBe(1);
      expect(single.errors).toMatch(/n1\/(identity|incarnation-\d+|store) \(owner root/);
      expect(files()).toEqual(before);

      for (const path of files()) chownSync(join(root, path), nobody, nobody);
      const again = warren(nodeFlags(), 'ignore', asNobody);
      await untilHealthy(again);
      again.child.kill('SIGTERM');
      expect(await again.end).toBe(0);
    },
  );

  it.each([
    [['--colour', 'red'], 'unknown key "colour" (flag --colour)'],
    [['--log.level', 'loud'], 'log.level = "loud" (flag --log.level): must be one of'],
    [['--config', '/nowhere/x'], 'config file /nowhere/x: cannot be read (ENOENT)'],
  ])('refuses %o with one line, and changes nothing', async (flags, message) => {
    const run = warren([...nodeFlags(), ...flags]);
    expect(await run.end).toBe(1);
    expect(run.errors).toContain(`warren: ${message}`);
    expect(run.errors.trim().split('\n')).toHaveLength(1);
    expect(run.output).toBe('');
    expect(readdirSync(root)).toEqual([]);
  });

  it('may be started again while its machine does not have the address yet', async () => {
    const run = warren([...nodeFlags(), '--amqp.host', '203.0.113.7']);
    expect(await run.end).toBe(70);
    expect(run.errors).toContain('(EADDRNOTAVAIL): this machine does not have that address yet');
    expect(readdirSync(root)).toEqual([]);
  });

  it('stops cleanly when its launcher ends, and ignores Ctrl-C while that runs', async () => {
    const run = warren(nodeFlags(), 'ipc');
    await untilHealthy(run);
    run.child.kill('SIGINT');
    // The output of a node whose launcher was killed has no reader.
    run.child.stdout?.destroy();
    run.child.stderr?.destroy();
    expect(await healthy()).toBe(true);
    run.child.disconnect();
    expect(await run.end).toBe(0);
    expect(existsSync(pidFile())).toBe(false);
  });

  it('stops, with all its processes, if its launcher has ended while it started', async () => {
    const run = warren([...nodeFlags(), '--node.processes=2', '--cluster.secret=for-several-processes'], 'ipc');
    run.child.disconnect();
    expect(await run.end).toBe(0);
    expect(await healthy()).toBe(false);
  });
});

/**
 * A process as Linux shows a killed one while one of its threads waits for the disk: the first thread is a zombie, and the port is still open. The
 * last thread ends when the input is closed.
 */
const halfEnded = `
import ctypes, os, socket, sys, threading
server = socket.create_server(('127.0.0.1', int(sys.argv[1])))
threading.Thread(target=lambda: (sys.stdin.read(), os._exit(0))).start()
ctypes.CDLL(None).pthread_exit(None)
`;

describe.skipIf(
  process.platform !== 'linux' ||
    isMissing('a half-ended process', { command: 'python3', args: ['-c', 'import ctypes'] }),
)('a start while a thread of the killed node waits for the disk', () => {
  let killed: ChildProcess;
  const peerPort = () => port + 20_000;
  const format = { clusterId: 'c'.repeat(32), nodes: [{ node: 1, name: 'n1', uuid: 'u'.repeat(32) }] };

  function take(dataFolder: string, owner: ProcessName) {
    const read = readConfig({ flags: nodeFlags().slice(1), environment: {} });
    if (!read.ok) expect.fail(read.error);
    const opened = openDataFolder({ ...read.config, dataFolder }, owner);
    return opened.ok ? opened.folder : expect.fail(opened.error);
  }

  /** Makes the half-ended process a part of the node's last run. */
  async function leave(part: 'whole node' | 'second process' | 'parent'): Promise<void> {
    killed = spawn('python3', ['-c', halfEnded, `${peerPort()}`], { stdio: ['pipe', 'inherit', 'inherit'] });
    await once(killed, 'spawn');
    const [self, ended] = [processName(killed.pid!), { pid: process.pid, start: 'an ended process' }];
    if (part === 'whole node') take(join(root, 'n1'), self);
    else if (part === 'parent') take(join(root, 'n1'), { ...ended, parent: self });
    else {
      take(join(root, 'n1'), ended).prepare(format);
      take(join(root, 'n1', 'processes', '2'), { ...self, parent: ended }).prepare(format);
    }
    await expect.poll(() => readFileSync(`/proc/${killed.pid}/stat`, 'latin1')).toMatch(/\) Z /);
  }
  afterEach(() => void killed.kill('SIGKILL'));

  it.each(['node', 'start'])('warren %s waits for that thread, and then runs', async (command) => {
    await leave('whole node');
    const run = warren(command === 'node' ? nodeFlags() : startFlags());
    expect(await Promise.race([run.end, sleep(1_500, 'waits')]), run.errors).toBe('waits');
    killed.stdin!.end();
    await untilHealthy(run);
  });

  it('warren start gives up after the time for a stop', async () => {
    await leave('whole node');
    const short = { WARREN_STOP_MILLISECONDS: '200', WARREN_HAND_OVER_MILLISECONDS: '100' };
    const run = warren(startFlags(), 'ignore', { env: { ...environment, ...short } });
    expect(await run.end).toBe(1);
    expect(run.errors).toContain(`in use by process ${killed.pid}, which is shutting down`);
  });

  it.each(['whole node', 'second process', 'parent'] as const)(
    'changes nothing while the %s is there, also with other ports, and may be repeated',
    async (part) => {
      await leave(part);
      const before = files();
      const run = warren([
        ...nodeFlags(),
        `--peer.port=${peerPort() + 1}`,
        '--stop.milliseconds=200',
        '--hand.over.milliseconds=100',
      ]);
      await expect.poll(() => run.errors + run.output).not.toBe('');
      expect(run.errors).toContain(`in use by process ${killed.pid}, which is shutting down`);
      expect(await run.end).toBe(70);
      expect(files()).toEqual(before);
    },
  );
});

describe('warren start', () => {
  it('stops its nodes, even when it is killed', async () => {
    const args = ['start', '--nodes', '1', '--data', root, '--port', String(port)];
    const clean = warren(args);
    await expect.poll(() => clean.output, { timeout: 20_000 }).toContain(`ready  amqp://guest:guest@127.0.0.1:${port}`);
    clean.child.kill('SIGINT');
    clean.child.kill('SIGTERM');
    expect(await clean.end).toBe(0);
    expect(existsSync(pidFile())).toBe(false);

    const killed = warren(args);
    await expect.poll(() => killed.output, { timeout: 20_000 }).toContain('ready');
    killed.child.kill('SIGKILL');
    await expect.poll(() => existsSync(pidFile()), { timeout: 15_000 }).toBe(false);
    expect(await healthy()).toBe(false);
  });
});
