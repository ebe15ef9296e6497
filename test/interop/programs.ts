// Clients in other languages: programs that are started with the URLs of the nodes, and checked by the lines that they print.
//
// The whole sequence, the same in every language (`roundLines`): an exchange, a quorum queue with a dead-letter exchange, confirms, a return,
// consuming at another node, a requeued and a rejected message, and a new connection after `kill -9` of the own node. A program prints `kill N` to
// kill its N-th node (from 1), `start N` to restart it, and reads the line `done` after each.
//
// State owned: the running programs, and the nodes that they asked to be killed; both are restored after each run. RabbitMQ's nodes belong to the
// user: there a proxy in front of the node is killed instead.

import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterEach, expect } from 'vitest';
import type { LocalCluster, LocalClusterOptions } from '../../chaos/local-cluster.ts';
import { useCluster } from '../e2e/support.ts';
import { cacheFolder } from '../support/cache.ts';
import { root } from '../support/root.ts';
import { isForeign, uniqueName, until } from './brokers.ts';

/** A program's time until it asks for the next kill or start of a node, or ends. The time that the harness takes for that is not the program's. */
const stepMillisecondsMax = 90_000;
/** By default RabbitMQ's management API has port 15672, and AMQP 5672. */
const managementPortDistance = 10_000;

export { cacheFolder };

/** Returns the file or folder of that name beside the tests with other clients. */
export const source = (name: string): string => join(root, 'test/interop', name);

/** Returns the first block of code in this language from a page of the manual, after the heading if one is given. */
export function manualExample(page: string, language: string, heading = ''): string {
  const text = readFileSync(join(root, 'node/docs', page), 'utf8');
  return new RegExp(`\`\`\`${language}\n([^]+?)\`\`\``).exec(text.slice(text.indexOf(`${heading}\n`)))![1]!;
}

/** The lines that every language's program of the whole sequence prints. */
export const roundLines: readonly string[] = [
  'declared',
  'confirmed 100',
  'returned 312 NO_ROUTE',
  'consumed 100 in order',
  'redelivered',
  'dead-lettered rejected',
  'reconnected',
  'survived 40',
  'deleted',
];

export interface Command {
  readonly command: string;
  readonly args: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
}

/** The Python into which `.ci/toolchains` installs the clients. */
export const python = (...args: string[]): Command => ({ command: join(cacheFolder, 'python', 'bin', 'python'), args });

const offline = { GOPROXY: 'off', GOFLAGS: '-mod=readonly' };
export const go = (...args: string[]) => ({ command: 'go', args: ['-C', source('go'), ...args], environment: offline });

/** Builds the program in this folder of `go/`. */
export function buildGo(name: string): Command {
  const program = join(cacheFolder, `go-${name}`);
  execFileSync('go', go('build', '-o', program, `./${name}`).args, { env: { ...process.env, ...offline } });
  return { command: program, args: [] };
}

/** For `describe.skipIf`: whether this cannot run here, with a message. CI skips nothing, so it spares the check: the test itself fails there. */
export function isMissing(name: string, { command, args, environment }: Command): boolean {
  if (process.env.CI) return false;
  const { status, error, stderr } = spawnSync(command, args, {
    encoding: 'utf8',
    timeout: 60_000,
    env: { ...process.env, ...environment },
  });
  if (status === 0) return false;
  const reason = `${name}: \`${command} ${args.join(' ')}\` failed (${error?.message ?? stderr.trim().slice(-300)}); .ci/toolchains installs it`;
  console.log(`skipped, ${reason}`);
  return true;
}

export interface Program {
  /** Lines printed so far, without those for the harness. */
  readonly lines: readonly string[];
  readonly isRunning: boolean;
  /** Resolves when the program prints a line that contains this text; fails if it ends before. */
  wrote(text: string): Promise<void>;
  /** Resolves with all lines when the program has ended by itself with exit code 0. */
  finished(): Promise<readonly string[]>;
  /** The command, its lines and its last errors. */
  report(): string;
  endInput(): void;
  /** Sends SIGKILL; resolves when the program has ended. */
  kill(): Promise<void>;
}

export const linesAfter = ({ lines }: Program, prefix: string): string[] =>
  lines.filter((line) => line.startsWith(prefix)).map((line) => line.slice(prefix.length));

export interface Harness {
  readonly urls: readonly string[];
  /** Addresses of the management API, one for each node. */
  readonly http: readonly string[];
  /** All that the nodes have logged; empty for RabbitMQ's. */
  logs(): string;
  start(command: Command): Program;
  /** Kills the node of this index by `kill -9`; it is restarted after the test. */
  kill(index: number): Promise<void>;
  /** Restarts the killed nodes. */
  repair(): Promise<void>;
  /** Runs the command with two further arguments, the URLs (comma separated) and a unique name, and checks the whole sequence. */
  round(command: Command): Promise<void>;
}

/** One cluster for the programs of a test file. Call the result after it has started. */
export function useHarness(options: LocalClusterOptions = {}): () => Harness {
  const nodes = isForeign ? useForeignNodes() : useOwnNodes(options);
  const children = new Set<ChildProcess>();
  afterEach(async () => {
    for (const child of children) child.kill('SIGKILL');
    children.clear();
    await nodes.repair();
  });
  const start = (command: Command) => startProgram(command, nodes, children);
  const round = async (command: Command) => {
    mkdirSync(cacheFolder, { recursive: true });
    const program = start({ ...command, args: [...command.args, nodes.urls().join(','), uniqueName('round')] });
    expect(await program.finished()).toEqual(roundLines);
  };
  return () => ({
    urls: nodes.urls(),
    http: nodes.http(),
    logs: nodes.logs,
    start,
    kill: nodes.kill,
    repair: nodes.repair,
    round,
  });
}

interface Nodes {
  urls(): readonly string[];
  http(): readonly string[];
  logs(): string;
  kill(index: number): Promise<void>;
  /** Restarts all nodes. */
  repair(): Promise<void>;
}

function useOwnNodes(options: LocalClusterOptions): Nodes {
  const cluster: () => LocalCluster = useCluster(options);
  return {
    urls: () => cluster().urls,
    http: () => cluster().nodes.map((node) => node.http),
    logs: () => cluster().output(Number.POSITIVE_INFINITY),
    kill: (index) => cluster().nodes[index]!.kill('SIGKILL'),
    async repair() {
      for (const node of cluster().nodes) if (!node.isRunning) node.start();
      await cluster().waitHealthy();
    },
  };
}

function useForeignNodes(): Nodes {
  const targets = (process.env.TEST_URLS ?? '').split(',').map((url) => new URL(url));
  const ports = targets.map(() => 0);
  const open: { server: Server; sockets: Set<Socket> }[] = [];
  const listen = async (index: number) => {
    const sockets = new Set<Socket>();
    const server = createServer((near) => {
      const far = connect(Number(targets[index]!.port), targets[index]!.hostname);
      for (const socket of [near, far]) {
        sockets.add(socket);
        socket.on('error', () => {}).on('close', () => [near, far].map((each) => each.destroy()));
      }
      near.pipe(far).pipe(near);
    });
    await once(server.listen(ports[index], '127.0.0.1'), 'listening');
    ports[index] = (server.address() as { port: number }).port;
    open[index] = { server, sockets };
  };
  const ready = Promise.all(targets.map((_, index) => listen(index)));
  return {
    urls: () => targets.map(({ username, password }, i) => `amqp://${username}:${password}@127.0.0.1:${ports[i]}`),
    http: () => targets.map(({ hostname, port }) => `http://${hostname}:${Number(port) + managementPortDistance}`),
    logs: () => '',
    async kill(index) {
      await ready;
      open[index]!.server.close();
      for (const socket of open[index]!.sockets) socket.destroy();
    },
    async repair() {
      await ready;
      for (const [index, { server }] of open.entries()) if (!server.listening) await listen(index);
    },
  };
}

const asksNothing = () => Promise.reject(new Error('this program must not kill or start a node'));
/** The nodes of a program that leaves them to its test. */
export const untouchedNodes = { kill: asksNothing, repair: asksNothing };

export function startProgram(
  { command, args, environment }: Command,
  nodes: Pick<Nodes, 'kill' | 'repair'>,
  children: Set<ChildProcess>,
  stepMilliseconds = stepMillisecondsMax,
): Program {
  const child = spawn(command, args, { stdio: 'pipe', env: { ...process.env, ...environment } });
  children.add(child);
  const lines: string[] = [];
  let errors = '';
  let ending: number | NodeJS.Signals | Error | null = null;
  const began = performance.now();
  const seconds = () => Math.round((performance.now() - began) / 1_000);
  /** The kills and starts that the program has asked for, with their times. */
  const steps: string[] = [];
  let deadline = 0;
  createInterface({ input: child.stdout }).on('line', async (line) => {
    const asked = /^(kill|start) (\d)$/.exec(line);
    if (!asked) return void lines.push(line);
    const from = seconds();
    deadline = Number.POSITIVE_INFINITY;
    const done = asked[1] === 'kill' ? nodes.kill(Number(asked[2]) - 1) : nodes.repair();
    await done.catch((error) => (ending = error));
    steps.push(`${line} (${from} to ${seconds()} s)`);
    deadline = performance.now() + stepMilliseconds;
    if (ending === null) child.stdin.write('done\n');
  });
  child.stderr.on('data', (chunk) => (errors += chunk));
  child.stdin.on('error', () => {});
  child.once('error', (error) => (ending = error));
  child.once('close', (code, signal) => (ending = code ?? signal));
  const told = () => {
    const times = [...steps, `now ${seconds()} s`].join(', ');
    return [`${command} ${args.join(' ')}: ${ending ?? 'runs'}`, times, ...lines, errors.slice(-4000)].join('\n');
  };
  const wait = async (condition: () => boolean) => {
    deadline = Math.max(deadline, performance.now() + stepMilliseconds);
    await until(() => condition() || performance.now() > deadline, Number.POSITIVE_INFINITY);
    if (!condition()) expect.fail(`not done in time: ${told()}`);
  };
  return {
    lines,
    get isRunning() {
      return ending === null;
    },
    async wrote(text) {
      const has = () => lines.some((line) => line.includes(text));
      await wait(() => has() || ending !== null);
      if (!has()) expect.fail(`ended without "${text}": ${told()}`);
    },
    async finished() {
      await wait(() => ending !== null);
      if (ending !== 0) expect.fail(`failed: ${told()}`);
      return lines;
    },
    report: told,
    endInput: () => void child.stdin.end(),
    async kill() {
      child.kill('SIGKILL');
      await wait(() => ending !== null);
    },
  };
}
