// A Warren cluster of real processes on this machine, for fault injection: started, killed, paused and restarted through public interfaces only
// (command line, environment, signals, HTTP).
//
// State owned: the child processes, and a temporary folder with their data and output. Ends only processes that it started, and all of them, even
// when this process dies: the nodes hold an IPC channel and stop when it closes.

import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { askTrouble, askView, type ClusterView } from './ask.ts';
import { freePorts } from './free-ports.ts';

export type { ClusterView } from './ask.ts';

/** Flags for Node.js, the same as the `warren` command uses. */
const nodeFlags = ['--single-threaded-gc', '--heap-growing-percent=300', '--max-semi-space-size=4', '--v8-pool-size=1'];

export interface LocalClusterOptions {
  readonly nodes?: number;
  /** Settings of every node, by their keys: `{ 'node.dead.milliseconds': '3000' }`. */
  readonly settings?: Readonly<Record<string, string>>;
  /** `stop` does not reject because of internal errors: the caller looks at them itself. */
  readonly allowsInternalErrors?: boolean;
  /** Keeps the folder after `stop`. */
  readonly keep?: boolean;
  /** Three ports for each node: AMQP, HTTP, peers. Default: free ones. */
  readonly ports?: readonly number[];
  /** Settings of single nodes, which override those of all. */
  readonly settingsOf?: (node: number) => Readonly<Record<string, string>>;
  /** Called at every start of a node. */
  readonly launchOf?: (node: LocalNode) => Launch;
  /** The program to run. Default: this Node.js, and the compiled checkout. */
  readonly program?: Program;
}

/** The program of a node's process: a Node.js, and the `main.js` of a Warren. */
export interface Program {
  readonly node: string;
  readonly script: string;
}

/** Options for the start of a process, beside its settings. */
export interface Launch {
  readonly flags: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** The program to run. Default: that of the cluster. */
  readonly program?: Program;
}

const plainLaunch: Launch = { flags: [], environment: {} };

const startMillisecondsMax = 30_000;
const stopMillisecondsMax = 15_000;
/** A node on a busy machine may stand still for seconds. */
const viewMillisecondsMax = 30_000;

export class LocalCluster {
  readonly folder: string;
  readonly #nodes: LocalNode[];
  readonly #keep: boolean;
  readonly #allowsInternalErrors: boolean;
  readonly #common: Readonly<Record<string, string>>;
  readonly #launchOf: ((node: LocalNode) => Launch) | undefined;
  readonly #program: Program;
  readonly #onExit = () => this.#killAll();

  /** Resolves when every node is healthy. */
  static async start(options: LocalClusterOptions = {}): Promise<LocalCluster> {
    const cluster = await LocalCluster.create(options);
    try {
      for (const node of cluster.nodes) node.start();
      await cluster.waitHealthy();
    } catch (error) {
      const output = cluster.output();
      await cluster.stop();
      throw new Error(`the cluster did not start: ${error instanceof Error ? error.message : error}\n${output}`);
    }
    return cluster;
  }

  /** Prepares the cluster without starting a node. */
  static async create(options: LocalClusterOptions = {}): Promise<LocalCluster> {
    return new LocalCluster(options.ports ?? (await freePorts((options.nodes ?? 3) * 3)), options);
  }

  private constructor(ports: readonly number[], options: LocalClusterOptions) {
    this.folder = mkdtempSync(join(tmpdir(), 'warren-chaos-'));
    this.#keep = options.keep ?? false;
    this.#allowsInternalErrors = options.allowsInternalErrors ?? false;
    const count = ports.length / 3;
    const members = Array.from({ length: count }, (_, i) => `${i + 1}=n${i + 1}@127.0.0.1:${ports[3 * i + 2]}`);
    this.#common = {
      ...options.settings,
      'cluster.name': 'chaos',
      'cluster.secret': randomBytes(16).toString('hex'),
      'data.folder': this.folder,
    };
    this.#launchOf = options.launchOf;
    this.#program = options.program ?? { node: process.execPath, script: programPath() };
    this.#nodes = [];
    for (let i = 0; i < count; i++) {
      const settings = { 'cluster.nodes': members.join(','), ...options.settingsOf?.(i + 1) };
      this.add(i + 1, ports.slice(3 * i, 3 * i + 3), settings);
    }
    process.on('exit', this.#onExit);
  }

  get nodes(): readonly LocalNode[] {
    return this.#nodes;
  }

  /** Adds a node without starting it. `ports`: AMQP, HTTP, peers. */
  add(number: number, ports: readonly number[], settings: Readonly<Record<string, string>>): LocalNode {
    const [amqpPort, httpPort, peerPort] = [ports[0]!, ports[1]!, ports[2]!];
    const own = {
      'node.name': `n${number}`,
      'amqp.port': String(amqpPort),
      'http.port': String(httpPort),
      'peer.port': String(peerPort),
    };
    const all = { ...this.#common, ...own, ...settings };
    const node = new LocalNode(number, this.folder, ports, all, this.#program, this.#launchOf);
    this.#nodes.push(node);
    return node;
  }

  get urls(): string[] {
    return this.nodes.map((node) => node.url);
  }

  /** Process ids of the running nodes. */
  get pids(): number[] {
    return this.nodes.flatMap((node) => node.child?.pid ?? []);
  }

  /** Waits until GET /health of these nodes, or of all, answers ok. */
  async waitHealthy(nodes: readonly LocalNode[] = this.nodes, milliseconds = startMillisecondsMax): Promise<void> {
    const deadline = performance.now() + milliseconds;
    for (const node of nodes) {
      for (;;) {
        const trouble = await askTrouble(node.http);
        if (trouble === null) break;
        if (!node.isRunning) throw node.ended();
        if (performance.now() > deadline)
          throw new Error(`${node.name} is not healthy after ${milliseconds} ms: ${trouble}`);
        await sleep(50);
      }
    }
  }

  /** Returns the number of groups that each node leads, in the order of `nodes`, as `witness` reports it. */
  async leaderships(witness: LocalNode = this.nodes[0]!): Promise<number[]> {
    const { groups } = await witness.view();
    return this.nodes.map((node) => groups.filter((group) => group.leader === node.number).length);
  }

  /** Returns the node that leads most groups, but never `except`. */
  async leader(except?: LocalNode): Promise<LocalNode> {
    const counts = await this.leaderships(except);
    const candidates = this.nodes.filter((node) => node !== except);
    return candidates.reduce((a, b) => (counts[a.number - 1]! >= counts[b.number - 1]! ? a : b));
  }

  /** Returns the last lines of each node's output. */
  output(lines = 25): string {
    return this.nodes.map((node) => `--- ${node.name}\n${node.output(lines)}`).join('\n');
  }

  /**
   * Sends SIGTERM, then SIGKILL to processes that do not end, and deletes the folder. SIGKILL at once is only for nodes with one process: the processes
   * of a killed parent stop cleanly, and write into the folder meanwhile. Rejects if a node has logged an internal error.
   */
  async stop(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    await Promise.all(this.nodes.map((node) => (signal === 'SIGTERM' ? node.stop() : node.kill())));
    process.off('exit', this.#onExit);
    const errors = this.#allowsInternalErrors ? [] : this.internalErrors();
    if (!this.#keep) rmSync(this.folder, { recursive: true, force: true });
    if (errors.length > 0) throw new Error(errors.join('\n'));
  }

  /** Returns the first entry of each node's log about an exception that the node has survived. */
  internalErrors(): string[] {
    return this.nodes.flatMap((node) => {
      const [entry] = /^.*"msg":"internal error".*$/m.exec(node.output(Number.POSITIVE_INFINITY)) ?? [];
      return entry === undefined ? [] : [`${node.name} had an internal error: ${entry}`];
    });
  }

  #killAll(): void {
    for (const node of this.nodes) node.signal('SIGKILL');
  }
}

export class LocalNode {
  readonly number: number;
  readonly name: string;
  readonly url: string;
  readonly http: string;
  readonly amqpPort: number;
  readonly peerPort: number;
  /** The node's data folder. */
  readonly folder: string;
  readonly #settings: Readonly<Record<string, string>>;
  readonly #program: Program;
  readonly #launchOf: ((node: LocalNode) => Launch) | undefined;
  readonly #outputFile: string;
  #child: ChildProcess | null = null;
  #ended: Promise<void> = Promise.resolve();
  /** Exit code or signal of the last process. */
  lastExit: number | string | null = null;
  /** Called whenever a process ends. */
  onEnd: () => void = () => {};

  /** `folder`: the cluster's folder. `ports`: those for AMQP, HTTP and peers. */
  constructor(
    number: number,
    folder: string,
    ports: readonly number[],
    settings: Readonly<Record<string, string>>,
    program: Program,
    launchOf: ((node: LocalNode) => Launch) | undefined,
  ) {
    this.number = number;
    this.name = `n${number}`;
    this.amqpPort = ports[0]!;
    this.peerPort = ports[2]!;
    this.url = `amqp://guest:guest@127.0.0.1:${this.amqpPort}`;
    this.http = `http://127.0.0.1:${ports[1]!}`;
    this.folder = join(folder, this.name);
    this.#settings = settings;
    this.#program = program;
    this.#launchOf = launchOf;
    this.#outputFile = join(folder, `${this.name}.log`);
  }

  get isRunning(): boolean {
    return this.#child !== null;
  }

  /** The node's process; null: it does not run. */
  get child(): ChildProcess | null {
    return this.#child;
  }

  start(): void {
    if (this.#child) throw new Error(`${this.name} is already running`);
    const output = openSync(this.#outputFile, 'a');
    const { flags, environment, program = this.#program }: Launch = this.#launchOf?.(this) ?? plainLaunch;
    // Only one node of a machine gets Kafka's usual port. Earlier releases do not know the setting.
    const usual = program.script === programPath() ? { 'kafka.port': '0' } : {};
    // Tests have a bundle that starts faster (`test/bundle.ts`).
    const script = program.script === programPath() ? (process.env.TEST_BUNDLE ?? program.script) : program.script;
    const child = spawn(program.node, [...nodeFlags, ...flags, script, 'node'], {
      // The secret is random, so a single node need not wait for peers of an earlier cluster.
      env: { ...environmentOf({ ...usual, ...this.#settings }), _WARREN_SECRET_IS_NEW: '1', ...environment },
      stdio: ['ignore', output, output, 'ipc'],
    });
    closeSync(output);
    this.#child = child;
    this.#ended = new Promise((resolve) => {
      child.once('error', () => resolve());
      child.once('exit', (code, signal) => {
        this.lastExit = signal ?? code;
        this.#child = null;
        this.onEnd();
        resolve();
      });
    });
  }

  /** Returns false if the process has ended. */
  signal(signal: NodeJS.Signals): boolean {
    return this.#child?.kill(signal) ?? false;
  }

  /** Resolves when the process has ended. */
  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    this.signal(signal);
    await this.#ended;
  }

  pause(): void {
    this.signal('SIGSTOP');
  }

  resume(): void {
    this.signal('SIGCONT');
  }

  async stop(): Promise<void> {
    this.resume();
    this.signal('SIGTERM');
    const timer = setTimeout(() => this.signal('SIGKILL'), stopMillisecondsMax);
    await this.#ended;
    clearTimeout(timer);
  }

  async isHealthy(): Promise<boolean> {
    return (await askTrouble(this.http)) === null;
  }

  async view(): Promise<ClusterView> {
    if (!this.isRunning) throw this.ended();
    return askView(this.http, viewMillisecondsMax);
  }

  /** The error for a node that should run, with the reason that it gave. */
  ended(): Error {
    return new Error(`${this.name} exited with ${this.lastExit}:\n${this.output(2)}`);
  }

  output(lines = 25): string {
    if (!existsSync(this.#outputFile)) return '';
    return readFileSync(this.#outputFile, 'utf8').trimEnd().split('\n').slice(-lines).join('\n');
  }
}

/** Removes this process's own WARREN_ variables: a node refuses to start with unknown ones. */
function environmentOf(settings: Readonly<Record<string, string>>): NodeJS.ProcessEnv {
  const environment = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !name.startsWith('WARREN_') && !name.startsWith('VITEST')),
  );
  for (const [key, value] of Object.entries(settings)) {
    environment[`WARREN_${key.toUpperCase().replaceAll('.', '_')}`] = value;
  }
  return environment;
}

const programPath = (): string => join(packageFolder(), 'dist', 'node', 'main.js');

/** Finds this package, wherever this file was compiled to. */
export function packageFolder(): string {
  let folder = dirname(fileURLToPath(import.meta.url));
  while (!existsSync(join(folder, 'package.json'))) {
    if (folder === dirname(folder))
      throw new Error("cannot find Warren's package.json in any parent directory of the chaos suite");
    folder = dirname(folder);
  }
  return folder;
}
