// One node of Apache Artemis on this machine, which syncs its journal before each confirm: a peer of the trial `amqp10`, and of the differential test.
//
// State owned: its process and its folder. The process ends when its input does, so it never outlives the benchmark.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { freePorts } from '../../chaos/free-ports.ts';
import { cacheFolder } from '../support/cache.ts';
import { root } from '../support/root.ts';

const jars = path.join(cacheFolder, 'artemis');

export interface Artemis {
  /** With its version and the type of its journal: ASYNCIO where the system has libaio, else NIO. */
  readonly name: string;
  readonly url: string;
  readonly pid: number;
}

/** Returns why Artemis cannot start here, or null. */
export const whyNoArtemis = (): string | null =>
  existsSync(jars) ? null : `its jars are not in ${jars}; .ci/toolchains installs them`;

/** With the prefix, the addresses of RabbitMQ and Warren name a queue. The default credit of 1,000 would halve the benchmark's window. */
const benchAcceptor = 'protocols=AMQP;anycastPrefix=/queues/;amqpCredits=4000;amqpLowCredits=2000';

/** Runs `work` beside a new Artemis. `acceptor`: the options of its one port. */
export async function withArtemis<T>(work: (artemis: Artemis) => Promise<T>, acceptor = benchAcceptor): Promise<T> {
  const [port] = await freePorts(1);
  const folder = mkdtempSync(path.join(tmpdir(), 'warren-artemis-'));
  const launcher = path.join(root, 'test/bench/Artemis.java');
  // The heap and the collector are those of an installed Artemis.
  const child = spawn('java', [
    '-Xmx2g',
    '-XX:+UseG1GC',
    '-cp',
    path.join(jars, '*'),
    launcher,
    `${port}`,
    folder,
    acceptor,
  ]);
  const ended = new Promise((resolve) => child.once('close', resolve));
  try {
    const [version, journal] = await untilReady(child);
    const name = `Artemis ${version}, one node, ${journal} journal`;
    return await work({ name, url: `amqp://127.0.0.1:${port}`, pid: child.pid! });
  } finally {
    child.kill('SIGKILL');
    await ended;
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Resolves with the words after `ready`. */
async function untilReady(child: ChildProcess): Promise<string[]> {
  let errors = '';
  child.stderr!.on('data', (chunk) => (errors += chunk));
  await once(child, 'spawn');
  for await (const line of createInterface({ input: child.stdout! }))
    if (line.startsWith('ready ')) return line.split(' ').slice(1);
  throw new Error(`Artemis has not started: ${errors.slice(-2_000)}`);
}
