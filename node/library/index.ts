// What programs import from the package: `startWarren` runs a cluster for their tests.
//
// The launcher of `warren start` runs in a process of its own (`dev-cluster/launcher-main.ts`), and cleans up when its IPC channel closes. So nothing
// stays behind, however the caller ends. This file runs in the caller's process: it must never print, handle signals, or import other parts of Warren.

/// <reference lib="esnext.disposable" preserve="true" />

import { type ChildProcess, spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

export interface StartOptions {
  /** The number of nodes. Default: 1. */
  readonly nodes?: 1 | 3 | 5 | undefined;
  /** AMQP port of the first node, as for `warren start --port`. Default: 0, which selects free ports. */
  readonly port?: number | undefined;
  /** A directory for the nodes' data, which is kept when the cluster stops. Default: a temporary directory that `stop` deletes. */
  readonly dataFolder?: string | undefined;
  /** Settings for all nodes, such as `{ 'default.password': 'secret' }`. The caller's `WARREN_*` variables have no effect. */
  readonly settings?: Readonly<Record<string, string | number>> | undefined;
  /** Receives each line that `warren start` would print. */
  readonly log?: ((line: string) => void) | undefined;
  /** The startup timeout. Default: 60 000. */
  readonly timeoutMilliseconds?: number | undefined;
}

export interface ClusterAddresses {
  /** The first node's AMQP URL, with the first user's login and virtual host: `amqp://guest:guest@127.0.0.1:10100`. */
  readonly amqpUrl: string;
  /** The first node's URL for the HTTP API, the web UI and SQS: `http://127.0.0.1:20100`. */
  readonly httpUrl: string;
  /** Each node's HOST:PORT for Kafka clients. */
  readonly kafkaBrokers: string[];
  readonly nodes: readonly NodeAddresses[];
}

export interface NodeAddresses {
  readonly name: string;
  /** The node's data directory. The file `pid` in it contains the node's current process ID. */
  readonly dataFolder: string;
  /** HOST:PORT of each open port, by its scheme: `amqp`, `http`, `kafka`, `mqtt`, `stomp`, `redis`, `amqps`. */
  readonly addresses: Readonly<Record<string, string>>;
}

export interface Warren extends ClusterAddresses, AsyncDisposable {
  /** Resolves when all nodes have exited and temporary data is removed. May be called repeatedly. */
  stop(): Promise<void>;
}

/** What the launcher's process sends: a line of its output, or the addresses once the cluster is ready. */
export type LauncherMessage = { readonly line: string } | { readonly ready: ClusterAddresses };

const launcherProgram = fileURLToPath(new URL('../dev-cluster/launcher-main.js', import.meta.url));
/** Variables that are meant for the caller: `WARREN_URL` would be an unknown setting, and `NODE_OPTIONS` may load a debugger. */
const callersVariables = /^(WARREN_|RABBITMQ_|KAFKA_|NODE_OPTIONS$)/;
/** The error of a failed start has this many lines of the launcher's output. */
const errorLinesMax = 30;
const timerMillisecondsMax = 2 ** 31 - 1;

/**
 * Starts a cluster on this machine, and resolves when every node serves clients. If startup fails, rejects after all processes have exited. A running
 * cluster does not keep the caller's process alive, and stops when that process exits.
 */
export async function startWarren(options: StartOptions = {}): Promise<Warren> {
  const { log, timeoutMilliseconds = 60_000, ...forLauncher } = options;
  if (!(timeoutMilliseconds >= 1 && timeoutMilliseconds <= timerMillisecondsMax))
    throw new RangeError(`timeoutMilliseconds = ${timeoutMilliseconds}: must be from 1 to ${timerMillisecondsMax}`);
  const child = spawn(process.execPath, [launcherProgram], {
    env: Object.fromEntries(Object.entries(process.env).filter(([name]) => !callersVariables.test(name))),
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    // A signal to the caller's process group must not kill the launcher before it has cleaned up.
    detached: true,
  });
  const lines: string[] = [];
  const note = (line: string) => {
    if (lines.push(line) > errorLinesMax) lines.shift();
    log?.(line);
  };
  child.on('error', (error) => note(error.message));
  const ended = new Promise<void>((resolve) => child.once('close', () => resolve()));
  const stop = () => {
    for (const handle of handlesOf(child)) handle?.ref();
    child.kill('SIGTERM');
    return ended;
  };
  let timer: NodeJS.Timeout | undefined;
  const outcome = await new Promise<ClusterAddresses | string>((resolve) => {
    timer = setTimeout(
      resolve,
      timeoutMilliseconds,
      `was not ready after ${timeoutMilliseconds} ms (timeoutMilliseconds)`,
    );
    void ended.then(() => resolve('did not start'));
    if (child.pid === undefined) return;
    createInterface({ input: child.stderr! }).on('line', note);
    child.on('message', (message: LauncherMessage) =>
      'line' in message ? note(message.line) : resolve(message.ready),
    );
    child.send(forLauncher);
  }).finally(() => clearTimeout(timer));
  if (typeof outcome === 'string') {
    await stop();
    throw new Error([`Warren ${outcome}`, ...lines].join('\n  '));
  }
  for (const handle of handlesOf(child)) handle?.unref();
  return { ...outcome, stop, [Symbol.asyncDispose]: stop };
}

/** Returns what keeps the caller's event loop alive. */
const handlesOf = (child: ChildProcess) => [child, child.channel, child.stderr as Socket | null];
