// Measures how heavy work on one queue affects all others: steady streams to a dozen queues, to each through every node, while a large operation runs
// on another queue. Prints the streams' confirm times and, with an HTTP address, the longest pause of an event loop in the cluster.

import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { MachineWatch } from '../../chaos/machine-watch.ts';
import { stolenMilliseconds } from '../../chaos/processors.ts';
import { Client } from './client.ts';
import { readEventLoop, readHttpAddresses } from './cluster-view.ts';
import { type DisturbanceKind, prepare } from './disturbances.ts';
import { measureStall } from './failures.ts';
import { Histogram } from './histogram.ts';
import { Publisher, queueNames } from './load.ts';
import type { Options } from './options.ts';
import { milliseconds, type ProgressLine, tableText } from './report.ts';

const messagesDefault = 5_000_000;
const bodyBytes = 16;
/** Queues of the streams: enough for one in every shard. */
const streams = 12;
const ratePerSecond = 2_000;
const measuredMilliseconds = 8_000;
const pollMilliseconds = 1_000;
/** Effects of filling (snapshots, files) and of opening the streams are not measured; a node reports the longest delay of its last ten seconds. */
const calmMilliseconds = 15_000;
/** Streams are watched from this time before a scheduled operation. */
const beforeDueMilliseconds = 3_000;
/** This many messages expire at one moment, within the time that their publishing takes. */
const messagesPerDeadline = 50_000;
/**
 * Messages in each round of the warm-up. Operations that a node runs for the first time invalidate assumptions of its compiler, so other functions
 * are compiled again at their next use, on both processors for a tenth of a second. By the second round every operation has run before.
 */
const warmUpRounds = [20_000, 1_000_000];
const warmUpDueMilliseconds = 10_000;

export interface Stall {
  readonly name: string;
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
  /** Longest delay of any node's event loop; NaN: unknown. */
  readonly eventLoop: number;
  /** The part of the longest delay in which the delayed node ran; NaN: unknown. */
  readonly eventLoopOwn: number;
  /** Processor time taken by the machine's host, over all processors; NaN: unknown. */
  readonly stolen: number;
  /** Longest pause of the whole machine, which looks like the nodes' own work; NaN: unknown. */
  readonly pause: number;
  /** Longest sync of a few bytes on the disk of this machine's temporary files; NaN: unknown. */
  readonly sync: number;
  readonly note: string;
}

/** An operation on a queue, and the messages in it then. */
interface Trial {
  readonly name: string;
  /** Number of messages in the queue; 0: none. */
  readonly messages: number;
  /** The kind of operation, as in `--trials`. Expiring messages are due all at once, soon after the last one was published. */
  readonly kind: DisturbanceKind | 'nothing';
}

const trials = (messages: number): Trial[] => [
  { name: 'nothing', messages: 0, kind: 'nothing' },
  { name: 'purge', messages, kind: 'purge' },
  { name: 'consumer without a limit, then gone', messages, kind: 'consume' },
  { name: 'a message of 128 MiB', messages: 0, kind: 'large' },
  { name: 'all messages expire', messages, kind: 'expire' },
  { name: 'a full queue is deleted', messages, kind: 'remove' },
];

export async function measureStalls(options: Options, progress: ProgressLine): Promise<Stall[]> {
  const all = trials(options.messages ?? messagesDefault);
  for (const kind of options.trials)
    if (!all.some((trial) => trial.kind === kind)) throw new Error(`no trial "${kind}"; --help lists them`);
  const chosen = options.trials.length === 0 ? all : all.filter((trial) => options.trials.includes(trial.kind));
  const nodes = options.http === null ? [] : await readHttpAddresses(options.http);
  const stalls: Stall[] = [];
  const machine = new MachineWatch(tmpdir(), () => performance.now());
  progress.show('stalls · warming up');
  await measureStall({ ...streamOptions(options), seconds: 0 }, () => warmUp(options));
  for (const trial of chosen) {
    progress.show(`stalls · ${trial.name} · filling`);
    stalls.push(await measureOne(trial, options, nodes, machine, progress));
  }
  await machine.close();
  return stalls;
}

/** Runs the other trials with fewer messages. */
async function warmUp({ urls, queueType }: Options): Promise<void> {
  const setup = await Client.connect(urls[0]!);
  for (const messages of warmUpRounds)
    for (const kind of ['consume', 'purge', 'large', 'remove', 'expire'] as const) {
      const [queue] = queueNames(1) as [string];
      await setup.declareQueue(queue, { 'x-queue-type': queueType });
      const dueAt = kind === 'expire' ? Date.now() + warmUpDueMilliseconds : null;
      if (kind !== 'large') await fill(urls[0]!, queue, messages, dueAt);
      await (await prepare({ kind, queue, urls, milliseconds: 60_000, messages }))();
      setup.deleteQueue(queue);
    }
  await setup.close();
}

async function measureOne(
  trial: Trial,
  options: Options,
  nodes: readonly string[],
  machine: MachineWatch,
  progress: ProgressLine,
): Promise<Stall> {
  const { name, messages, kind } = trial;
  const { urls, queueType } = options;
  const [queue] = queueNames(1) as [string];
  const setup = await Client.connect(urls[0]!);
  await setup.declareQueue(queue, { 'x-queue-type': queueType });
  await setup.purgeQueue(queue);
  const dueAt = kind === 'expire' ? Date.now() + fillSeconds(messages) * 1000 + calmMilliseconds : null;
  if (messages > 0) await fill(urls[0]!, queue, messages, dueAt);
  const patience = 2 * fillSeconds(messages) * 1000;
  const disturb = kind === 'nothing' ? null : await prepare({ kind, queue, urls, messages, milliseconds: patience });
  if (dueAt !== null) await sleep(Math.max(0, dueAt - beforeDueMilliseconds - calmMilliseconds - Date.now()));
  let note = '';
  let eventLoop = nodes.length === 0 ? Number.NaN : 0;
  let eventLoopOwn = eventLoop;
  let stolen = Number.NaN;
  let pause = Number.NaN;
  let sync = Number.NaN;
  let over = false;
  const watch = async () => {
    while (!over) {
      for (const http of nodes) {
        const { eventLoopMilliseconds, eventLoopOwnMilliseconds } = await readEventLoop(http);
        eventLoop = Math.max(eventLoop, eventLoopMilliseconds);
        eventLoopOwn = Math.max(eventLoopOwn, eventLoopOwnMilliseconds ?? Number.NaN);
      }
      await sleep(pollMilliseconds);
    }
  };
  const during = async (forget: () => void) => {
    await sleep(calmMilliseconds);
    forget();
    const watched = watch();
    const started = performance.now();
    const stolenBefore = stolenMilliseconds();
    if (disturb !== null) note = await disturb();
    const seconds = (performance.now() - started) / 1000;
    await sleep(Math.max(2_000, measuredMilliseconds - 1000 * seconds));
    over = true;
    await watched;
    stolen = stolenMilliseconds() - stolenBefore;
    pause = machine.pauseWithin(started, performance.now()) ?? Number.NaN;
    sync = machine.syncWithin(started, performance.now()) ?? Number.NaN;
    note = `${note === '' ? '' : `${note}, `}${seconds.toFixed(1)} s`;
  };
  const result = await measureStall(
    {
      ...streamOptions(options),
      seconds: (calmMilliseconds + measuredMilliseconds) / 1000,
      onProgress: (left) => progress.show(`stalls · ${name} · ${left.toFixed(0)} s`),
    },
    during,
  );
  setup.deleteQueue(queue);
  await setup.close();
  const { p50, p99, max } = result.confirmMilliseconds!;
  return { name, p50, p99, max, eventLoop, eventLoopOwn, stolen, pause, sync, note };
}

const streamOptions = ({ urls, queueType }: Options) => ({
  urls,
  bodyBytes: 1024,
  queues: streams,
  queueType,
  rate: ratePerSecond,
});

/** Time to publish the messages, long enough that none expires before the last one is published. */
const fillSeconds = (messages: number): number => Math.ceil(messages / 40_000) + 5;

/** `dueAt`: the time when all of them expire, by this machine's wall clock; null: never. */
async function fill(url: string, queue: string, messages: number, dueAt: number | null): Promise<void> {
  const part = dueAt === null ? messages : messagesPerDeadline;
  for (let done = 0; done < messages; done += part) {
    const client = await Client.connect(url);
    await client.selectConfirms();
    const expiration = dueAt === null ? {} : { expiration: `${Math.max(1, dueAt - Date.now())}` };
    const options = { bodyBytes, window: 5_000, ...expiration };
    await new Publisher(client, queue, Math.min(part, messages - done), options, new Histogram()).run();
    await client.close();
  }
}

export function stallsText(stalls: readonly Stall[]): string {
  const rows = stalls.map(({ name, p50, p99, max, eventLoop, eventLoopOwn, stolen, pause, sync, note }) => [
    name,
    ...[p50, p99, max, eventLoop, eventLoopOwn, stolen, pause, sync].map((time) =>
      Number.isNaN(time) ? '' : milliseconds(time),
    ),
    note,
  ]);
  const header = ['meanwhile', 'confirm p50 ms', 'p99', 'max', 'event loop ms', 'own', 'stolen', 'pause', 'sync', ''];
  return tableText(header, rows);
}
