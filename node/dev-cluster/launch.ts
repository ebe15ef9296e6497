// `warren start`: a whole cluster on this machine, one process per node, for first steps, development and tests.
//
//   `prepare.ts` → start the nodes → wait for /health of all → "ready" → start again what dies → stop
//
// State owned: the child processes, the temporary folder of --ephemeral, and the note by which other commands find the cluster.
// Invariants: no child outlives `done`; if this process is killed, the children see their IPC channel close and stop by themselves.

import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { createInterface } from 'node:readline';
import { ExitCode } from '../base/exit-codes.ts';
import { createPrettifier } from '../base/logger.ts';
import { announceCluster } from '../base/started-clusters.ts';
import { printable, withoutHidden } from '../base/text.ts';
import type { NodeConfig } from '../config/config.ts';
import { askNode } from '../supervisor/ask.ts';
import type { Order } from '../supervisor/orders.ts';
import { findUnannounced, listenersOf } from './addresses.ts';
import { type KeyInput, type KeyTarget, keysHelp, LaunchKeys } from './keys.ts';
import type { LaunchOptions } from './options.ts';
import type { Environment, PlannedNode } from './plan.ts';
import { prepare, warrenCommand } from './prepare.ts';

/**
 * Garbage collection: a broker has a small heap and many buffers, and by default every 64 MiB of buffers may start a collection. Collect on one
 * thread, because the nodes of a cluster on few cores take each other's; in steps, because marking everything at once pauses a node for 25 to 50 ms;
 * and rarely, because V8 counts young buffers towards the limit that starts marking, and would start it for them alone. Measured against marking at
 * once, with three nodes on two cores: pauses of 4 instead of 38 ms, 9 instead of 16 us of processor for a message of 16 bytes, 27 instead of 31 for
 * 1 KiB.
 *
 * V8 copies the survivors of the young generation during a pause. Halves of 4 MiB instead of V8's 16 take a third of the time for each pause, and no
 * more in total: beside a consumer of a million messages 2.1 instead of 7.0 ms in the median, 12 instead of 33 for the 99th percentile.
 *
 * V8's pool has one compiler thread. With four in each node, twelve would compile at once while three event loops wait for two cores. After a narrow
 * link to a follower had opened, confirms paused for 104 ms with one thread and for 125 with four (means of 11 runs in turn).
 *
 * V8's budget for inlining stays as it is. Four times as much saves a fifth of the processor time for messages of 16 bytes, but code then compiles
 * for longer: after `kill -9` of a leader publishers waited 367 instead of 258 ms (medians of 4 runs in turn).
 */
const nodeFlags = ['--single-threaded-gc', '--heap-growing-percent=300', '--max-semi-space-size=4', '--v8-pool-size=1'];

export interface LaunchSurroundings {
  /** The script of a child: `node SCRIPT node FLAGS`. */
  readonly script: string;
  readonly environment: Environment;
  /** Prints one line, without its end, for the user. */
  readonly print: (line: string) => void;
  readonly printError: (line: string) => void;
  /** Formats the nodes' JSON log lines for people. */
  readonly isTerminal: boolean;
  readonly colours: boolean;
  /** Source of pressed keys; omitted or null: keys are ignored. */
  readonly keys?: KeyInput | null;
  /** Other commands do not find the cluster by themselves, so they cannot mistake it for the user's own. */
  readonly isHidden?: boolean;
  /** Called once, when every node serves clients and tells them the addresses of all nodes. */
  readonly onReady?: (nodes: readonly NodeConfig[]) => void;
  readonly times?: Partial<LaunchTimes>;
}

/** Times of the launcher, in milliseconds. */
export interface LaunchTimes {
  /** Wait before a dead node is restarted; doubles when it dies young, up to `restartMax`. */
  readonly restart: number;
  readonly restartMax: number;
  /** A node that lived longer than this did not die young. */
  readonly young: number;
  readonly healthPoll: number;
  /** Time after which the launcher prints why nodes are not ready. */
  readonly patience: number;
  /** Milliseconds added to the nodes' own `stop.milliseconds` before they are killed. */
  readonly stopSlack: number;
}

const defaultTimes: LaunchTimes = {
  restart: 1_000,
  restartMax: 10_000,
  young: 10_000,
  healthPoll: 50,
  patience: 10_000,
  stopSlack: 1_000,
};

export interface Launch {
  /** Resolves with the exit code. */
  readonly done: Promise<number>;
  /** Stops all nodes cleanly. May be called at any time, and repeatedly. */
  stop(): void;
}

/** One node and its current process. */
interface Member extends PlannedNode {
  readonly name: string;
  child: ChildProcess | null;
  startedAt: number;
  restartMilliseconds: number;
  timer: NodeJS.Timeout | null;
  healthy: boolean;
  everHealthy: boolean;
  /** The node's current process was told to cut itself off from the other nodes. */
  isolated: boolean;
  /** The node's own reasons why it is not healthy. */
  reasons: readonly string[];
  /** The last line on stderr of the current process. */
  lastError: string;
}

const logLineBytesMax = 64 * 1024;

export function launch(options: LaunchOptions, surroundings: LaunchSurroundings): Launch {
  const launcher = new Launcher(options, surroundings);
  return { done: launcher.run(), stop: () => launcher.stop() };
}

class Launcher {
  readonly #options: LaunchOptions;
  readonly #surroundings: LaunchSurroundings;
  readonly #times: LaunchTimes;
  readonly #begun = performance.now();
  #members: Member[] = [];
  #environment: Environment = {};
  #prettify: ((line: string) => string) | null = null;
  #ready = false;
  #stopping = false;
  #exitCode = 0;
  #keys: LaunchKeys | null = null;
  #patience: NodeJS.Timeout | null = null;
  #killTimer: NodeJS.Timeout | null = null;
  #finish: () => void = () => {};

  constructor(options: LaunchOptions, surroundings: LaunchSurroundings) {
    this.#options = options;
    this.#surroundings = surroundings;
    this.#times = { ...defaultTimes, ...surroundings.times };
  }

  async run(): Promise<number> {
    const temporary = this.#options.dataFolder === null ? mkdtempSync(join(tmpdir(), 'warren-')) : null;
    let withdraw: () => void = () => {};
    let releasePorts: (() => void) | undefined;
    try {
      const dataFolder = temporary ?? this.#options.dataFolder ?? '';
      const prepared = await prepare(this.#options, dataFolder, this.#surroundings.environment, () => this.#stopping);
      if (prepared === null) return 0;
      if (!prepared.ok) {
        this.#surroundings.printError(`warren: ${prepared.error}`);
        return 1;
      }
      releasePorts = prepared.release;
      for (const note of prepared.notes) this.#print(note);
      this.#environment = prepared.environment;
      this.#members = prepared.nodes.map((node) => createMember(node, this.#times.restart));
      if (this.#surroundings.isTerminal) this.#prettify = await createPrettifier(this.#surroundings.colours);
      if (this.#stopping) return 0;
      const finished = new Promise<void>((resolve) => {
        this.#finish = resolve;
      });
      for (const member of this.#members) this.#start(member);
      if (this.#surroundings.isHidden !== true)
        withdraw = announceCluster(this.#members.map(amqpAddress), this.#members.map(httpAddress));
      for (const member of this.#members) this.#print(describe(member));
      this.#patience = setTimeout(() => this.#printMissing(), this.#times.patience);
      await finished;
      return this.#exitCode;
    } finally {
      this.#keys?.end();
      withdraw();
      releasePorts?.();
      if (temporary !== null) rmSync(temporary, { recursive: true, force: true });
    }
  }

  stop(): void {
    if (this.#stopping) return;
    this.#stopping = true;
    this.#keys?.end();
    if (this.#patience !== null) clearTimeout(this.#patience);
    let boundMilliseconds = 0;
    for (const member of this.#members) {
      if (member.timer !== null) clearTimeout(member.timer);
      member.child?.kill('SIGTERM');
      boundMilliseconds = Math.max(boundMilliseconds, member.config.settings['stop.milliseconds']);
    }
    this.#killTimer = setTimeout(() => this.#kill(), boundMilliseconds + this.#times.stopSlack);
    this.#finishIfAllEnded();
  }

  #start(member: Member): void {
    const child = spawn(process.execPath, [...nodeFlags, this.#surroundings.script, 'node', ...member.flags], {
      env: this.#environment,
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    member.child = child;
    member.startedAt = performance.now();
    member.healthy = false;
    member.isolated = false;
    member.lastError = '';
    // `close` comes after the last line of a dead child was read.
    if (child.stdout !== null) createInterface({ input: child.stdout }).on('line', (line) => this.#log(member, line));
    if (child.stderr !== null) {
      createInterface({ input: child.stderr }).on('line', (line) => {
        member.lastError = line;
        this.#surroundings.printError(`${member.name}: ${printable(line)}`);
      });
    }
    let spawnError = '';
    child.on('error', (error) => {
      spawnError = error.message;
    });
    child.on('close', (code, signal) => {
      const how = signal !== null ? `signal ${signal}` : `exit code ${code}`;
      // Before the node's own signal handlers are installed, these signals end its process.
      const hadNotBegun = signal === 'SIGTERM' || signal === 'SIGINT';
      this.#ended(member, child, spawnError || how, hadNotBegun ? ExitCode.clean : code);
    });
    this.#poll(member, child);
  }

  #log(member: Member, line: string): void {
    const cut = line.length > logLineBytesMax ? `${line.slice(0, logLineBytesMax)}…` : line;
    this.#print(this.#prettify === null ? shownAsIs(cut) : `${member.name} ${this.#prettify(cut).trimEnd()}`);
  }

  /** Asks the node for its health until it is healthy, or has ended. */
  #poll(member: Member, child: ChildProcess): void {
    if (this.#stopping || member.child !== child) return;
    void this.#askWhyNotReady(member).then((reasons) => {
      if (this.#stopping || member.child !== child) return;
      if (reasons === null) {
        this.#healthy(member);
        return;
      }
      member.reasons = reasons;
      member.timer = setTimeout(() => this.#poll(member, child), this.#times.healthPoll);
    });
  }

  /** Returns null if the node is ready. */
  async #askWhyNotReady({ config }: Member): Promise<readonly string[] | null> {
    const answer = await askNode(config.settings, '/health');
    if (answer === null) return ['not responding'];
    if (answer.statusCode !== 200) return reasonsIn(answer.value);
    // A healthy node learns the addresses a moment later. A program connects at once, and `--port 0` may have moved the nodes since their last run.
    const needsAddresses = this.#options.port === 0 || this.#surroundings.onReady !== undefined;
    if (this.#ready || !needsAddresses) return null;
    const missing = await findUnannounced(config, this.#configs());
    return missing.length === 0 ? null : [`waiting for the addresses of ${missing.join(', ')}`];
  }

  #configs(): NodeConfig[] {
    return this.#members.map(({ config }) => config);
  }

  #healthy(member: Member): void {
    member.healthy = true;
    if (this.#ready) {
      this.#print(`${member.name} is back (pid ${member.child?.pid}, after ${seconds(member.startedAt)})`);
    }
    member.everHealthy = true;
    this.#readyIfAllHealthy();
  }

  #readyIfAllHealthy(): void {
    if (this.#ready || !this.#members.every((other) => other.healthy)) return;
    this.#ready = true;
    if (this.#patience !== null) clearTimeout(this.#patience);
    this.#printReady();
    this.#surroundings.onReady?.(this.#configs());
  }

  #ended(member: Member, child: ChildProcess, how: string, code: number | null): void {
    if (member.child !== child) return;
    if (member.timer !== null) clearTimeout(member.timer);
    member.child = null;
    member.healthy = false;
    member.reasons = ['not running'];
    if (this.#stopping) {
      if (code !== ExitCode.clean) {
        this.#exitCode = 1;
        this.#print(`${member.name} did not stop cleanly (${how})`);
      }
      this.#finishIfAllEnded();
      return;
    }
    if (code === ExitCode.left) {
      this.#print(`${member.name} has permanently left the cluster and will not be restarted (pid ${child.pid})`);
      this.#members = this.#members.filter((other) => other !== member);
      if (this.#members.length === 0) this.#finish();
      else this.#readyIfAllHealthy();
      return;
    }
    if (code === ExitCode.refused && !member.everHealthy) {
      // The user has to fix this; a restart would not help.
      const why = member.lastError === '' ? `${member.name} exited with code 1` : `${member.name} cannot start`;
      this.#surroundings.printError(`warren: ${why}; stopping all nodes`);
      this.#exitCode = 1;
      this.stop();
      return;
    }
    const lived = performance.now() - member.startedAt;
    const wait = lived > this.#times.young ? this.#times.restart : member.restartMilliseconds;
    member.restartMilliseconds = Math.min(wait * 2, this.#times.restartMax);
    const again = `restarting in ${wait / 1000} s`;
    this.#print(`${member.name} died (pid ${child.pid}, ${how}, after ${seconds(member.startedAt)}): ${again}`);
    member.timer = setTimeout(() => {
      this.#start(member);
      this.#print(`${member.name} restarted (pid ${member.child?.pid})`);
    }, wait);
  }

  #printReady(): void {
    const [first] = this.#members;
    if (first === undefined) return;
    const { settings, dataFolder } = first.config;
    const password = settings['default.password'] === 'guest' ? 'guest' : 'PASSWORD';
    const victim = this.#members.at(-1)?.config.dataFolder ?? dataFolder;
    this.#print(
      `ready  amqp://${settings['default.user']}:${password}@${amqpAddress(first)}  (${seconds(this.#begun)})`,
    );
    this.#print(
      `  http://${httpAddress(first)}/    opens the web UI; or run "${warrenCommand(this.#surroundings.environment)} status" in a terminal`,
    );
    if (this.#members.length > 1)
      this.#print(
        `  kill -9 $(cat ${shownPath(victim)}/pid)    kills a node; it restarts, and no confirmed message is lost`,
      );
    this.#print('  Ctrl-C    stops all nodes');
    const { keys } = this.#surroundings;
    if (keys === undefined || keys === null) return;
    this.#keys = new LaunchKeys(keys, this.#keyTarget());
    this.#print(`  ${keysHelp}`);
  }

  #keyTarget(): KeyTarget {
    const members = this.#members;
    const memberOf = (node: { readonly config: Member['config'] }) =>
      members.find((member) => member.config === node.config)!;
    return {
      nodesCount: members.length,
      running: () => members.filter((member) => member.child !== null),
      // By an order, because a node can have several processes, and a signal would end only their parent.
      kill: (node) => give(memberOf(node), { kill: true }),
      isolate: (node, on) => {
        const member = memberOf(node);
        member.isolated = on;
        give(member, { isolate: on });
      },
      stop: () => this.stop(),
      print: (line) => this.#print(line),
    };
  }

  #printMissing(): void {
    for (const member of this.#members) {
      if (!member.healthy) this.#print(`${member.name} is not ready yet: ${member.reasons.join('; ')}`);
    }
  }

  #kill(): void {
    for (const member of this.#members) {
      if (member.child === null) continue;
      this.#print(`${member.name} did not stop in time; killing it`);
      member.child.kill('SIGKILL');
    }
  }

  #finishIfAllEnded(): void {
    if (this.#members.some((member) => member.child !== null)) return;
    if (this.#killTimer !== null) clearTimeout(this.#killTimer);
    this.#finish();
  }

  #print(line: string): void {
    this.#surroundings.print(line);
  }
}

function createMember(node: PlannedNode, restartMilliseconds: number): Member {
  return {
    ...node,
    name: node.config.name,
    child: null,
    startedAt: 0,
    restartMilliseconds,
    timer: null,
    healthy: false,
    everHealthy: false,
    isolated: false,
    reasons: ['not responding'],
    lastError: '',
  };
}

function give({ child }: Member, order: Order): void {
  // The callback ignores errors: the process may have just died.
  if (child?.connected === true) child.send(order, () => {});
}

function reasonsIn(value: unknown): readonly string[] {
  const { reasons } = Object(value) as { reasons?: unknown };
  return Array.isArray(reasons) ? reasons.map(String) : [];
}

/** Returns a relative path if it is below the current folder. */
function shownPath(path: string): string {
  const short = relative('.', path);
  return short.startsWith('..') ? path : short;
}

/** Shows a log line, or other output of a crashing node. */
const shownAsIs = (line: string): string => (line.startsWith('{') ? withoutHidden(line) : printable(line));

const seconds = (since: number): string => `${((performance.now() - since) / 1000).toFixed(1)} s`;

const amqpAddress = ({ config }: Member): string => listenersOf(config).amqp!;
const httpAddress = ({ config }: Member): string => listenersOf(config).http!;

function describe(member: Member): string {
  const { peerListen, dataFolder } = member.config;
  const { amqp, http, ...others } = listenersOf(member.config);
  // Scripts read these two first.
  const doors = Object.entries({ amqp, http, ...others }).map(([scheme, address]) => `${scheme} ${address}`);
  const last = [`peers ${peerListen.host}:${peerListen.port}`, `data ${shownPath(dataFolder)}`];
  return [member.name, `pid ${member.child?.pid}`, ...doors, ...last].join('  ');
}
