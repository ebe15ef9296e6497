// Finds or starts the Toxiproxy server for the links: the one at TOXIPROXY_URL, else a `toxiproxy-server` on the PATH, else the embedded one.
//
// State owned: the process of a server that was started here; it ends with `close` or with this process. A server that was already running keeps
// running: `Links` deletes its proxies.

import { type ChildProcess, fork } from 'node:child_process';
import { accessSync, constants } from 'node:fs';
import { delimiter, isAbsolute, join } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { Toxiproxy } from 'toxiproxy-node-client';

const startMillisecondsMax = 40_000;
const answerMillisecondsMax = 10_000;
const stopMillisecondsMax = 5_000;

export interface ToxiproxyOptions {
  /** `embedded`; `path`: the program on the PATH; a file: that program; a URL. Null: the first available one in the order above. */
  readonly use?: string | null;
  /** Replaces the process's environment. */
  readonly environment?: Readonly<Record<string, string | undefined>>;
}

export interface ToxiproxyHandle {
  /** How the Toxiproxy runs. `server`: it was running already; `path`: a program that was started; `embedded`: the server of this package. */
  readonly kind: 'server' | 'path' | 'embedded';
  readonly url: string;
  readonly version: string;
  readonly api: Toxiproxy;
  close(): Promise<void>;
}

/** The message of a server's process when it is ready, or has failed. */
export type ToxiproxyMessage = { readonly url: string } | { readonly error: string };

/** Rejects with the reason if the requested server is missing. */
export async function openToxiproxy(options: ToxiproxyOptions = {}): Promise<ToxiproxyHandle> {
  const environment = options.environment ?? process.env;
  const use = options.use || environment.TOXIPROXY_URL || null;
  if (use === 'embedded') return await openProcess(null);
  if (use === null || use === 'path') {
    const program = findProgram(environment.PATH ?? '');
    if (use === 'path' && program === null) throw new Error('there is no toxiproxy-server on the PATH');
    return await openProcess(program);
  }
  if (isAbsolute(use) || use.startsWith('.')) return await openProcess(use);
  if (use.includes(':')) return await openServer(use);
  throw new Error(
    `invalid value "${use}" for --toxiproxy or TOXIPROXY_URL. Use "embedded", "path" (toxiproxy-server on the PATH), the path of an executable, or a server URL`,
  );
}

async function openServer(address: string): Promise<ToxiproxyHandle> {
  const url = (address.includes('://') ? address : `http://${address}`).replace(/\/+$/, '');
  return { kind: 'server', url, ...(await connectTo(url)), close: async () => {} };
}

/** Starts a process with a Toxiproxy. `program` null: the embedded server. */
async function openProcess(program: string | null): Promise<ToxiproxyHandle> {
  const child = fork(fileURLToPath(new URL('main.js', import.meta.url)), program === null ? [] : [program], {
    // Do not pass on this process's own flags, such as a debugger's port or a test's loader.
    execArgv: [],
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  try {
    const url = await readyUrl(child);
    const { api, version } = await connectTo(url);
    return { kind: program === null ? 'embedded' : 'path', url, version, api, close: () => end(child) };
  } catch (error) {
    await end(child);
    throw error;
  }
}

async function connectTo(url: string): Promise<{ api: Toxiproxy; version: string }> {
  const api = new Toxiproxy(url);
  try {
    const answer = await within(answerMillisecondsMax, 'no response', api.getVersion());
    return { api, version: versionOf(answer) };
  } catch (error) {
    throw new Error(`no Toxiproxy server at ${url}: ${error instanceof Error ? error.message : error}`);
  }
}

/** Servers before 2.6 answer with the bare version, later ones with an object. */
function versionOf(answer: string): string {
  return /"version":\s*"([^"]*)"/.exec(answer)?.[1] ?? answer.trim();
}

async function readyUrl(child: ChildProcess): Promise<string> {
  const message = new Promise<string>((resolve, reject) => {
    child.once('message', (answer: ToxiproxyMessage) => {
      if ('url' in answer) resolve(answer.url);
      else reject(new Error(answer.error));
    });
    child.once('error', reject);
    child.once('exit', (code, signal) => reject(new Error(`the Toxiproxy process exited with ${signal ?? code}`)));
  });
  return await within(startMillisecondsMax, 'the Toxiproxy process was not ready', message);
}

async function end(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null || child.pid === undefined) return;
  const ended = new Promise((resolve) => child.once('exit', resolve));
  if (child.connected) child.disconnect();
  const timer = setTimeout(() => child.kill('SIGKILL'), stopMillisecondsMax);
  await ended;
  clearTimeout(timer);
}

/** Returns the first executable `toxiproxy-server`. */
function findProgram(path: string): string | null {
  for (const folder of path.split(delimiter)) {
    const file = join(folder, 'toxiproxy-server');
    try {
      accessSync(file, constants.X_OK);
      return file;
    } catch {
      // Try the next folder.
    }
  }
  return null;
}

async function within<T>(milliseconds: number, otherwise: string, promise: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`${otherwise} within ${milliseconds} ms`)), milliseconds);
  });
  try {
    return await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
  }
}
