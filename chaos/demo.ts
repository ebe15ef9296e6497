// `npm run demo`: runs a producer and a consumer on a running cluster, and shows live counts of sent, confirmed, received and lost messages while the
// user kills nodes.
//
// State owned: three queues of the demo, deleted at the end. Ctrl-C stops the producer, waits until every message has arrived, and prints the sums.

import { resolve } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { findStartedClusters } from '../node/base/started-clusters.ts';
import { leaveConnection, openConnection } from './client.ts';
import { Consumer, Producer } from './demo/clients.ts';
import { DemoScreen } from './demo/screen.ts';
import { Tally } from './demo/tally.ts';
import type { ViewStream } from './view/types.ts';

/** Each queue is declared through another node, so that each node leads one. */
const queuesCount = 3;
const rateDefault = 500;
const rateMax = 20_000;
const secondsMax = 7 * 24 * 3600;
const tickMilliseconds = 100;
/** Timeout for the messages in flight at the end. */
const finishMillisecondsMax = 30_000;
const heartbeatSeconds = 2;
const invalidFlagsCode = 64;
const secondSignalMilliseconds = 500;
const addressesDefault = [5672, 5673, 5674].map((port) => `127.0.0.1:${port}`);
const urlExample = 'amqp://guest:guest@127.0.0.1:5672';

export const demoHelp = `usage: npm run demo -- [--url URL]... [--rate N] [--seconds S] [--plain]

Runs a producer and a consumer against a running cluster, and counts the sent, confirmed, received and lost messages.
Start a cluster in another terminal with "npm start". In that terminal, press k to kill the leader, p to cut it off
from the other nodes, and r to reconnect it. No confirmed message should be lost.

  --url URL    a node, as amqp://user:password@host:port; may be repeated; default: the nodes that "npm start" is
               running on this machine
  --rate N     messages per second; default: ${rateDefault}
  --seconds S  exits after this time; default: runs until you press Ctrl-C
  --plain      prints plain lines instead of the live view

Exit status: 0 no message was lost; 1 a message was lost; 2 no broker responded, or no message was confirmed; 64 invalid flags.`;

export interface DemoOptions {
  readonly urls: readonly string[];
  readonly rate: number;
  /** Duration of the demo; null: it runs until it is interrupted. */
  readonly seconds: number | null;
  readonly plain: boolean;
}

export interface DemoIo {
  readonly out: ViewStream;
  /** Aborting this signal ends the demo. */
  readonly signal: AbortSignal;
}

/** Returns the URLs of the cluster that was started last on this machine, with the user and password from the environment. */
export function localUrls(
  environment: Readonly<Record<string, string | undefined>>,
  addresses: readonly string[] = findStartedClusters()[0]?.amqp ?? addressesDefault,
): string[] {
  const user = encodeURIComponent(environment.WARREN_DEFAULT_USER ?? 'guest');
  const password = encodeURIComponent(environment.WARREN_DEFAULT_PASSWORD ?? 'guest');
  return addresses.map((address) => `amqp://${user}:${password}@${address}`);
}

/** Returns null for --help. Throws an error with one sentence for invalid flags. `urls`: the default nodes. */
export function parseDemoFlags(
  flags: readonly string[],
  urls: () => readonly string[] = () => localUrls(process.env),
): DemoOptions | null {
  const { values } = parseArgs({
    args: [...flags],
    options: {
      url: { type: 'string', multiple: true },
      rate: { type: 'string', default: String(rateDefault) },
      seconds: { type: 'string' },
      plain: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.help) return null;
  for (const url of values.url ?? [])
    if (!URL.canParse(url) || !/^amqps?:$/.test(new URL(url).protocol))
      throw new Error(`--url = "${url}": must be an AMQP URL such as ${urlExample}`);
  const whole = (name: string, text: string, max: number) => {
    if (!/^[0-9]{1,9}$/.test(text) || Number(text) < 1 || Number(text) > max)
      throw new Error(`--${name} = "${text}": must be an integer from 1 to ${max}`);
    return Number(text);
  };
  return {
    urls: values.url ?? urls(),
    rate: whole('rate', values.rate, rateMax),
    seconds: values.seconds === undefined ? null : whole('seconds', values.seconds, secondsMax),
    plain: values.plain,
  };
}

/** Returns the exit code. */
export async function runDemo(options: DemoOptions, { out, signal }: DemoIo): Promise<number> {
  const queues = Array.from({ length: queuesCount }, (_, i) => `demo-${Date.now().toString(36)}-${i + 1}`);
  const failures = await declare(options.urls, queues);
  if (failures !== null) {
    out.write(
      `${failures}\nStart a cluster in another terminal with "npm start", or specify the nodes of a running cluster: --url ${urlExample}\n`,
    );
    return 2;
  }
  const tally = new Tally(queuesCount);
  const traffic = { urls: options.urls, queues, tally };
  const consumer = new Consumer(traffic);
  const producer = new Producer(traffic, options.rate);
  const screen = new DemoScreen(out, { tally, producer, consumer, ...options });
  const until = performance.now() + (options.seconds ?? Number.POSITIVE_INFINITY) * 1000;
  while (!signal.aborted && performance.now() < until) {
    await sleep(tickMilliseconds);
    screen.draw('');
  }
  producer.finish();
  const deadline = performance.now() + finishMillisecondsMax;
  while (tally.unconfirmedCount + tally.awaitedCount > 0 && performance.now() < deadline) {
    await sleep(tickMilliseconds);
    screen.draw('stopping: waiting for messages in flight');
  }
  const isConnected = producer.node.isConnected && consumer.node.isConnected;
  await Promise.all([producer.stop(), consumer.stop()]);
  screen.end(isConnected);
  await remove(options.urls, queues);
  if (tally.awaitedCount === 0) return tally.confirmed > 0 ? 0 : 2;
  return isConnected ? 1 : 2;
}

/** Returns null if all queues exist, or which nodes did not answer and why. */
async function declare(urls: readonly string[], queues: readonly string[]): Promise<string | null> {
  const failures = new Map<string, string>();
  for (const [i, queue] of queues.entries()) {
    let isDeclared = false;
    for (let attempt = 0; attempt < urls.length && !isDeclared; attempt++) {
      const url = urls[(i + attempt) % urls.length]!;
      if (failures.has(url)) continue;
      try {
        await withChannel(url, (channel) => channel.assertQueue(queue, { durable: true, arguments: quorum }));
        isDeclared = true;
      } catch (error) {
        failures.set(url, reasonOf(error));
      }
    }
    if (!isDeclared)
      return ['No broker responded:', ...[...failures].map(([url, why]) => `  ${new URL(url).host}: ${why}`)].join(
        '\n',
      );
  }
  return null;
}

const quorum = { 'x-queue-type': 'quorum' };

/** An error of several attempts has an empty message; take its code. */
function reasonOf(error: unknown): string {
  const { message, code } = error as { message?: string; code?: string };
  return message || code || 'no response';
}

/** Deletes the demo's own queues through any node that answers. */
async function remove(urls: readonly string[], queues: readonly string[]): Promise<void> {
  for (const url of urls) {
    try {
      await withChannel(url, (channel) => Promise.all(queues.map((queue) => channel.deleteQueue(queue))));
      return;
    } catch {
      // Try the next node.
    }
  }
}

type Channel = Awaited<ReturnType<Awaited<ReturnType<typeof openConnection>>['createChannel']>>;

async function withChannel(url: string, use: (channel: Channel) => Promise<unknown>): Promise<void> {
  const connection = await openConnection(url, heartbeatSeconds);
  try {
    const channel = await connection.createChannel();
    channel.on('error', () => {});
    await use(channel);
  } finally {
    await leaveConnection(connection);
  }
}

async function program(flags: readonly string[]): Promise<number> {
  let options: DemoOptions | null;
  try {
    options = parseDemoFlags(flags);
  } catch (error) {
    process.stderr.write(`warren: ${(error as Error).message.split('. ', 1)[0]}\n\n${demoHelp}\n`);
    return invalidFlagsCode;
  }
  if (options === null) {
    process.stdout.write(`${demoHelp}\n`);
    return 0;
  }
  const interrupted = new AbortController();
  let interruptedAt = 0;
  for (const signal of ['SIGINT', 'SIGTERM'] as const)
    process.on(signal, () => {
      // Ctrl-C may arrive twice, from the terminal and from npm.
      if (interrupted.signal.aborted && performance.now() - interruptedAt > secondSignalMilliseconds) process.exit(2);
      if (interrupted.signal.aborted) return;
      interruptedAt = performance.now();
      interrupted.abort();
    });
  return runDemo(options, { out: process.stdout, signal: interrupted.signal });
}

if (process.argv[1] !== undefined && resolve(process.argv[1]) === fileURLToPath(import.meta.url))
  process.exit(await program(process.argv.slice(2)));
