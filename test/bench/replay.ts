// Streams by AMQP, on any broker: publishing beside a queue, replaying, and what a steady replay costs the publisher of a queue.

import { Client } from './client.ts';
import { drive, prepareQueues, queueNames, removeQueues, runLoad } from './load.ts';
import type { Options } from './options.ts';
import { count, median, milliseconds, type ProgressLine, tableText } from './report.ts';
import { type Shape, shapes, type Target } from './suites.ts';
import { calmDisk, longSecondsMax, warmUp } from './warm-up.ts';

const stream = 'stream';
const recordsDefault = 150_000;
const prefetch = 1_000;
const steady = { recordBytes: 64 * 1024, records: 8_000, bytesPerSecond: 50e6, prefetch: 16, stepMilliseconds: 2 };
const confirms = 3_000;

const titles = {
  queue: 'publish 1 KiB to a queue, messages a second',
  stream: 'publish 1 KiB to a stream',
  replay: 'replay of 1 KiB records',
  alone: 'a queue at window 1: p99 in ms',
  beside: 'the same beside a replay of 64 KiB records',
  replayed: 'MB/s of that replay; 50 are asked for',
} as const;
type Figures = Readonly<Record<keyof typeof titles, number>>;

export type Replays = readonly { readonly name: string; readonly runs: readonly Figures[] }[];

export async function measureReplays(
  targets: readonly Target[],
  { messages, runs, warmUpSeconds }: Pick<Options, 'messages' | 'runs' | 'warmUpSeconds'>,
  progress: ProgressLine,
): Promise<Replays> {
  const sides = targets.map((target) => ({ ...target, runs: [] as Figures[], large: queueNames(1)[0]! }));
  try {
    for (const { name, urls, large } of sides) {
      progress.show(`replay · ${name} · large records`);
      await fill(urls, large, { bodyBytes: steady.recordBytes, messages: steady.records, window: 100 });
    }
    const runOnce = async ({ urls, large }: (typeof sides)[number]): Promise<Figures> => ({
      ...(await confirmTimes(urls, large)),
      ...(await rates(urls, messages ?? recordsDefault)),
    });
    for (const side of sides) {
      const cost = () => runOnce(side).then((run) => 1 / run.queue + 1 / run.stream + 1 / run.replay);
      await warmUp(`replay · ${side.name}`, progress, cost, warmUpSeconds ?? longSecondsMax);
    }
    for (let run = 1; run <= runs; run++)
      for (const side of sides) {
        progress.show(`replay · ${side.name} · run ${run}/${runs}`);
        side.runs.push(await runOnce(side));
      }
  } finally {
    for (const { urls, large } of sides) await removeQueues(await Client.connect(urls[0]!), [large], stream);
  }
  return sides;
}

/** Makes a stream, and publishes to it. Resolves with the records a second. */
async function fill(urls: readonly string[], name: string, shape: Partial<Shape>): Promise<number> {
  const setup = await Client.connect(urls[0]!);
  await prepareQueues(setup, [name], stream);
  await setup.close();
  await calmDisk();
  return (await drive({ ...shapes.publish, ...shape, urls, queueType: stream }, [name])).messagesPerSecond;
}

async function rates(urls: readonly string[], messages: number) {
  const queue = (await runLoad({ ...shapes.publish, urls, messages, queueType: 'quorum' })).messagesPerSecond;
  const [name] = queueNames(1) as [string];
  try {
    const published = await fill(urls, name, { messages });
    await calmDisk();
    return { queue, stream: published, replay: await replayAll(urls[0]!, name, messages) };
  } finally {
    await removeQueues(await Client.connect(urls[0]!), [name], stream);
  }
}

/** `large`: the stream to replay meanwhile. */
async function confirmTimes(urls: readonly string[], large: string) {
  const p99 = async () =>
    (await runLoad({ ...shapes.latency, urls, messages: confirms, queueType: 'quorum' })).confirmMilliseconds.p99;
  await calmDisk();
  const alone = await p99();
  const stop = await replaySteadily(urls[0]!, large);
  const beside = await p99();
  return { alone, beside, replayed: await stop() };
}

/** Records a second. */
async function replayAll(url: string, name: string, records: number): Promise<number> {
  const client = await Client.connect(url);
  const began = performance.now();
  let [last, settled] = [0, 0];
  await new Promise<void>((done, failed) => {
    client.onLost = failed;
    client.onDelivery = (tag) => {
      last = tag;
    };
    client.onTurn = () => {
      if (last > settled) client.settleUpTo(last);
      settled = last;
      if (last === records) done();
    };
    client.consume(name, prefetch, { 'x-stream-offset': 'first' }).catch(failed);
  });
  const seconds = (performance.now() - began) / 1000;
  await client.close();
  return records / seconds;
}

/** Begins a replay whose acknowledgements set its pace. The returned function ends it, and resolves with its MB/s. */
async function replaySteadily(url: string, name: string): Promise<() => Promise<number>> {
  const client = await Client.connect(url);
  const began = performance.now();
  const seconds = () => (performance.now() - began) / 1000;
  let [last, settled] = [0, 0];
  client.onDelivery = (tag) => {
    last = tag;
  };
  await client.consume(name, steady.prefetch, { 'x-stream-offset': 'first' });
  const pacing = setInterval(() => {
    const due = Math.min(last, Math.floor((seconds() * steady.bytesPerSecond) / steady.recordBytes));
    if (due > settled) client.settleUpTo(due);
    settled = Math.max(settled, due);
  }, steady.stepMilliseconds);
  return async () => {
    clearInterval(pacing);
    const megabytesPerSecond = (settled * steady.recordBytes) / 1e6 / seconds();
    await client.close();
    return megabytesPerSecond;
  };
}

export function replaysText(sides: Replays): string {
  const rows = (Object.keys(titles) as (keyof Figures)[]).map((figure) => {
    const format = figure === 'alone' || figure === 'beside' ? milliseconds : count;
    return [titles[figure], ...sides.map(({ runs }) => format(median(runs.map((run) => run[figure]))))];
  });
  return tableText(['work', ...sides.map(({ name }) => name)], rows);
}
