// The parent of a node with several processes: it holds the ports for clients, starts the processes, and starts again what dies. It has no data, and is no
// member of the cluster.
//
//   the first process → the cluster allows further ones → these join → all serve → one is too many → it leaves, and its folder goes
//
// State owned: the child processes, and the ports for clients (`client-ports.ts`).
//
// Invariants:
// - A process with data is always started, also if the node needs fewer. A folder is removed only after its process has left the cluster.
// - No child outlives the parent for long: if it is killed, the processes see their IPC channels close, and stop.

import { type ChildProcess, fork } from 'node:child_process';
import { existsSync, readdirSync, renameSync, rmSync } from 'node:fs';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { processName } from '../../cluster/index.ts';
import { ExitCode } from '../base/exit-codes.ts';
import type { Log } from '../base/logger.ts';
import type { NodeConfig } from '../config/config.ts';
import { configOfProcess, folderOfProcess, processesFolder, secondClusterFile } from '../config/process-config.ts';
import type { KnownProcess, ProcessState } from '../observe/node-health.ts';
import { ClientPorts, type Taker } from './client-ports.ts';
import type { ToParent, ToProcess } from './messages.ts';
import { readOrder } from './orders.ts';

/** The program of a process. */
const program = fileURLToPath(new URL('../server/process-main.js', import.meta.url));

/** A process that lived longer did not die young. */
const youngMilliseconds = 10_000;
/** Added to the processes' own `stop.milliseconds` before they are killed. */
const stopSlackMilliseconds = 1_000;

/** The numbers of further processes that have data, ascending. */
export function processesWithData(dataFolder: string): number[] {
  const folder = join(dataFolder, processesFolder);
  if (!existsSync(folder)) return [];
  return readdirSync(folder)
    .filter((name) => /^[1-9][0-9]*$/.test(name) && existsSync(join(folder, name, 'identity')))
    .map(Number)
    .sort((a, b) => a - b);
}

const hasData = (dataFolder: string, process: number): boolean =>
  existsSync(join(folderOfProcess(dataFolder, process), 'identity'));

/** Ends the name of a folder whose process has left the cluster. */
const leftSuffix = '.left';

/**
 * Removes the folder of a further process that has left. The folder gets another name first: a node that died halfway would find an identity without a
 * store, which keeps a process from starting.
 */
function removeFolder(dataFolder: string, process: number): void {
  const folder = folderOfProcess(dataFolder, process);
  try {
    renameSync(folder, folder + leftSuffix);
  } catch {
    // The root of a disk of its own keeps its name, and can only be emptied.
    for (const name of readdirSync(folder)) rmSync(join(folder, name), { recursive: true, force: true });
  }
  removeLeftFolders(dataFolder);
}

/** Removes the folders whose removal has begun. */
function removeLeftFolders(dataFolder: string): void {
  const folder = join(dataFolder, processesFolder);
  if (!existsSync(folder)) return;
  for (const name of readdirSync(folder))
    if (name.endsWith(leftSuffix)) rmSync(join(folder, name), { recursive: true, force: true });
}

const forkProcess = (): ChildProcess => fork(program, [], { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });

/** Starts the node's processes. `done` resolves with the exit code once all have ended. `start`: starts a child process; tests replace it. */
export function startProcesses(
  config: NodeConfig,
  log: Log,
  start: () => ChildProcess = forkProcess,
): { readonly done: Promise<number>; stop(): void } {
  const parent = new Parent(config, log, start);
  parent.start();
  return { done: parent.done, stop: () => parent.stop() };
}

class Parent {
  readonly done: Promise<number>;
  readonly #config: NodeConfig;
  readonly #log: Log;
  readonly #startChild: () => ChildProcess;
  readonly #ports: ClientPorts;
  readonly #processes = new Map<number, NodeProcess>();
  #finish: (code: number) => void = () => {};
  #exitCode: number = ExitCode.clean;
  #isStopping = false;
  #killTimer: NodeJS.Timeout | null = null;

  constructor(config: NodeConfig, log: Log, startChild: () => ChildProcess) {
    this.#config = config;
    this.#log = log;
    this.#startChild = startChild;
    this.#ports = new ClientPorts(config.settings['process.handed.connections.max']);
    this.done = new Promise((resolve) => {
      this.#finish = resolve;
    });
  }

  start(): void {
    this.#tryToRemove(() => removeLeftFolders(this.#config.dataFolder));
    for (const number of [1, ...processesWithData(this.#config.dataFolder)]) this.#add(number);
    // A launcher's orders concern the whole node.
    process.on('message', (message) => {
      const order = readOrder(message);
      if (order === null) return;
      if ('kill' in order) return this.#killAll();
      for (const { child } of this.#processes.values()) child?.send(order);
    });
  }

  stop(): void {
    if (this.#isStopping) return;
    this.#isStopping = true;
    for (const one of this.#processes.values()) one.stop();
    this.#killTimer = setTimeout(() => {
      for (const { child } of this.#processes.values()) child?.kill('SIGKILL');
    }, this.#config.settings['stop.milliseconds'] + stopSlackMilliseconds);
    this.#finishIfAllEnded();
  }

  /** Ends the whole node, this process too, as a power cut does. */
  #killAll(): void {
    for (const { child } of this.#processes.values()) child?.kill('SIGKILL');
    process.kill(process.pid, 'SIGKILL');
  }

  #add(number: number): void {
    const { settings } = this.#config;
    const isFurther = number > 1;
    const count = Math.max(this.#config.processes, number);
    const one = new NodeProcess(
      {
        number,
        node: this.#config.name,
        config: configOfProcess(this.#config, number, count),
        restartMilliseconds: settings['process.restart.milliseconds'],
        restartMillisecondsMax: settings['process.restart.milliseconds.max'],
        isNew: isFurther && !hasData(this.#config.dataFolder, number),
        startChild: this.#startChild,
      },
      this.#log,
      {
        heard: (message) => this.#hear(one, message),
        ended: (code) => this.#ended(one, code),
      },
    );
    this.#processes.set(number, one);
    one.start();
  }

  #hear(one: NodeProcess, message: ToParent): void {
    switch (message.kind) {
      case 'listen':
        return void this.#ports.listen(one, message.listener, message.address);
      case 'close':
        return this.#ports.close(one, message.listener);
      case 'taken':
        return this.#ports.taken(message.connection);
      case 'ended':
        return this.#ports.ended(one, message.listener, message.count);
      case 'state':
        one.state = message.state;
        return this.#stateChanged();
      default:
        return message satisfies never;
    }
  }

  #stateChanged(): void {
    const { processes: wanted } = this.#config;
    if (!this.#isStopping) {
      const first = this.#processes.get(1);
      if (first?.state?.phase === 'running' && first.state.alone === null)
        for (let number = 2; number <= wanted; number++) if (!this.#processes.has(number)) this.#add(number);
      for (const one of this.#processes.values()) if (one.number > wanted) one.leave();
    }
    this.#tellAll();
  }

  #tellAll(): void {
    const processes: KnownProcess[] = [...this.#processes.values()].map(({ number, state, isNew }) => ({
      process: number,
      name: processName(this.#config.name, number),
      state,
      isNew,
    }));
    const message: ToProcess = { kind: 'processes', wanted: this.#config.processes, processes };
    for (const one of this.#processes.values()) one.send(message);
  }

  /** `code`: null if a signal has ended the process. */
  #ended(one: NodeProcess, code: number | null): void {
    this.#ports.remove(one);
    if (this.#processes.get(one.number) !== one) return;
    if (this.#isStopping) {
      if (code !== ExitCode.clean) this.#failed(ExitCode.failed);
      return this.#finishIfAllEnded();
    }
    if (code === ExitCode.left) {
      this.#processes.delete(one.number);
      if (one.number > 1) this.#removeFolder(one.number);
      else this.#nodeHasLeft();
      if (this.#processes.size === 0) return this.#finish(this.#exitCode);
      // The node may need the process again: its setting was lower only for a while.
      return this.#stateChanged();
    }
    const isSecondCluster = existsSync(join(this.#config.dataFolder, secondClusterFile));
    if (code === ExitCode.refused && one.number === 1 && (!one.hasServed || isSecondCluster)) {
      // The user has to fix this; a restart would not help.
      this.#failed(ExitCode.refused);
      return this.stop();
    }
    one.restart();
    this.#tellAll();
  }

  /** The first process has left the cluster, and the others leave with it. Those that have not joined yet never can, so they end now. */
  #nodeHasLeft(): void {
    this.#exitCode = ExitCode.left;
    for (const one of [...this.#processes.values()]) {
      if (hasData(this.#config.dataFolder, one.number)) continue;
      this.#processes.delete(one.number);
      one.stop();
    }
  }

  /** Removes the folder of a process that has left the cluster. Nothing in it is needed, and a later process of this number begins anew. */
  #removeFolder(number: number): void {
    this.#log.info({ process: number }, 'a process of this node has transferred its replicas and exited');
    this.#tryToRemove(() => removeFolder(this.#config.dataFolder, number));
  }

  /** A folder that cannot be removed must not end the other processes. */
  #tryToRemove(remove: () => void): void {
    try {
      remove();
    } catch (error) {
      this.#log.warn({ err: error }, 'cannot remove the directory of a process that has left the cluster');
    }
  }

  /** The first failure says why the node ends. */
  #failed(code: number): void {
    if (this.#exitCode === ExitCode.clean) this.#exitCode = code;
  }

  #finishIfAllEnded(): void {
    if ([...this.#processes.values()].some(({ child }) => child !== null)) return;
    if (this.#killTimer !== null) clearTimeout(this.#killTimer);
    this.#finish(this.#exitCode);
  }
}

interface ProcessOptions {
  readonly number: number;
  readonly node: string;
  readonly config: NodeConfig;
  readonly restartMilliseconds: number;
  readonly restartMillisecondsMax: number;
  readonly isNew: boolean;
  readonly startChild: () => ChildProcess;
}

interface ProcessEvents {
  heard(message: ToParent): void;
  ended(code: number | null): void;
}

/** One process of the node, through all its starts. */
class NodeProcess implements Taker {
  readonly number: number;
  child: ChildProcess | null = null;
  hasServed = false;
  readonly #options: ProcessOptions;
  readonly #log: Log;
  readonly #events: ProcessEvents;
  #state: ProcessState | null = null;
  #startedAt = 0;
  #wait: number;
  #timer: NodeJS.Timeout | null = null;
  #isLeaving = false;

  constructor(options: ProcessOptions, log: Log, events: ProcessEvents) {
    this.number = options.number;
    this.#options = options;
    this.#log = log;
    this.#events = events;
    this.#wait = options.restartMilliseconds;
  }

  get state(): ProcessState | null {
    return this.#state;
  }
  set state(state: ProcessState | null) {
    this.#state = state;
    if (state?.phase === 'running') this.hasServed = true;
  }
  get isServing(): boolean {
    return this.#state?.phase === 'running' && !this.#isLeaving;
  }
  get isNew(): boolean {
    return this.#options.isNew && !this.hasServed;
  }

  start(): void {
    const { number, node, config, startChild } = this.#options;
    const child = startChild();
    this.child = child;
    this.#startedAt = performance.now();
    this.#isLeaving = false;
    child.on('message', (message) => this.#events.heard(message as ToParent));
    const ended = (code: number | null, signal: NodeJS.Signals | null): void => {
      if (this.child !== child) return;
      this.child = null;
      this.#state = null;
      if (signal !== null || code !== ExitCode.clean)
        this.#log.warn({ process: number, pid: child.pid, code, signal }, 'a process of this node has exited');
      // Before the process has its own signal handlers, this signal ends it.
      this.#events.ended(signal === 'SIGTERM' ? ExitCode.clean : code);
    };
    child.on('exit', ended);
    child.on('error', (error) => {
      this.#log.error({ err: error, process: number }, 'a process of this node failed');
      // Without an id it has never begun, and there is no end to wait for.
      if (child.pid === undefined) ended(null, null);
    });
    this.send({ kind: 'start', process: number, node, config });
  }

  restart(): void {
    const isYoung = performance.now() - this.#startedAt < youngMilliseconds;
    const wait = isYoung ? this.#wait : this.#options.restartMilliseconds;
    this.#wait = Math.min(2 * wait, this.#options.restartMillisecondsMax);
    this.#timer = setTimeout(() => this.start(), wait);
  }

  stop(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.child?.kill('SIGTERM');
  }

  /** Ends the process for good, once it serves. */
  leave(): void {
    if (this.#isLeaving || !this.isServing) return;
    this.#isLeaving = true;
    this.send({ kind: 'leave' });
  }

  send(message: ToProcess, socket?: Socket): void {
    // If the process dies, `ended` follows, and the connection goes to another.
    if (this.child?.connected === true) this.child.send(message, socket, { keepOpen: true }, () => {});
  }
}
