// The workloads by name, and how each is measured: a warm-up until the cost of a message is steady, then several runs, alternating with the other
// side of a comparison, so that a machine whose speed drifts affects both equally. Read only the medians and their ratios.

import { Client } from './client.ts';
import type { Percentiles } from './histogram.ts';
import { drive, type LoadOptions, type LoadResult, prepareQueues, queueNames, removeQueues, runLoad } from './load.ts';
import type { Options } from './options.ts';
import { processorMicroseconds } from './processor-time.ts';
import { bytes, count, median, milliseconds, type ProgressLine, tableText } from './report.ts';
import { warmUp } from './warm-up.ts';

/** One side of a comparison: the nodes of a broker. */
export interface Target {
  readonly name: string;
  readonly urls: readonly string[];
  /** The broker's processes, to learn what a message costs them; omitted: unknown. */
  readonly pids?: readonly number[];
}

export type Shape = Omit<LoadOptions, 'urls' | 'onProgress' | 'queueType'>;

export interface Run extends LoadResult {
  /** Processor time of the target's processes for each message; NaN: unknown. */
  readonly microsecondsPerMessage: number;
}

/** One line of a table: a workload on each target. */
export interface Measurement {
  readonly title: string;
  readonly shape: Shape;
  readonly sides: readonly {
    readonly target: Target;
    /** The first messages, while the broker's code may not be compiled yet. */
    readonly cold: Run;
    readonly runs: readonly Run[];
  }[];
}

const prefetchDefault = 500;
const single: Shape = {
  bodyBytes: 1024,
  messages: 100_000,
  window: 2000,
  prefetch: prefetchDefault,
  publishers: 1,
  consumers: 1,
  queues: 1,
};
/** Workers that share a queue. */
const work: Shape = { ...single, bodyBytes: 100, window: 100 };
const large: Shape = { ...single, window: 100, prefetch: 100 };

export const shapes = {
  throughput16: { ...single, bodyBytes: 16, messages: 200_000 },
  throughput1024: single,
  publish: { ...single, consumers: 0 },
  latency: { ...single, consumers: 0, messages: 2000, window: 1 },
  fanin: { ...single, consumers: 0, publishers: 10, queues: 10, window: 200 },
  worker: { ...work, prefetch: 1, messages: 2_000 },
  workers: { ...work, consumers: 10, prefetch: 1, messages: 5_000 },
  workerAhead: { ...work, prefetch: 10, messages: 5_000 },
  workersAhead: { ...work, consumers: 10, prefetch: 10, messages: 10_000 },
  large64: { ...large, bodyBytes: 64 * 1024, messages: 3_000 },
  large1024: { ...large, bodyBytes: 1024 * 1024, messages: 250 },
  manyLarge1024: { ...large, bodyBytes: 1024 * 1024, messages: 1_000 },
} as const satisfies Record<string, Shape>;

export const loadSuites: Readonly<Record<string, readonly (keyof typeof shapes)[]>> = {
  throughput: ['throughput16', 'throughput1024'],
  publish: ['publish'],
  latency: ['latency'],
  fanin: ['fanin'],
  workers: ['worker', 'workers', 'workerAhead', 'workersAhead'],
  large: ['large64', 'large1024', 'manyLarge1024'],
};

const titles: Readonly<Record<keyof typeof shapes, string>> = {
  throughput16: 'publish + consume',
  throughput1024: 'publish + consume',
  publish: 'publish',
  latency: 'publish',
  fanin: 'fan-in',
  worker: 'publish + consume',
  workers: 'publish + consume',
  workerAhead: 'publish + consume',
  workersAhead: 'publish + consume',
  large64: 'publish + consume',
  large1024: 'publish + consume',
  manyLarge1024: 'publish + consume',
};

export function title(name: keyof typeof shapes, shape: Shape): string {
  const { bodyBytes, messages, window, prefetch, publishers, consumers, queues } = shape;
  const work = titles[name];
  if (loadSuites.workers!.includes(name))
    return `${work}, ${bytes(bodyBytes)}, ${consumers === 1 ? '1 worker' : `${consumers} workers`}, prefetch ${prefetch}`;
  if (loadSuites.large!.includes(name)) return `${work}, ${count(messages)} × ${bytes(bodyBytes)}, window ${window}`;
  const sides = publishers > 1 ? `, ${publishers} publishers, ${queues} queues` : '';
  return `${work}, ${bytes(bodyBytes)}, window ${window}${sides}`;
}

/** Returns the suite's workload with the values of the command line. */
export function adjusted(shape: Shape, options: Options): Shape {
  return {
    bodyBytes: options.size ?? shape.bodyBytes,
    messages: options.messages ?? shape.messages,
    window: options.window ?? shape.window,
    prefetch: options.prefetch ?? shape.prefetch,
    publishers: options.publishers ?? shape.publishers,
    consumers: options.consumers ?? shape.consumers,
    queues: options.queues ?? shape.queues,
  };
}

export async function measure(
  name: string,
  shape: Shape,
  targets: readonly Target[],
  options: Pick<Options, 'runs' | 'queueType'>,
  progress: ProgressLine,
): Promise<Measurement> {
  const sides = targets.map((target) => ({ target, colds: [] as Run[], runs: [] as Run[] }));
  const runOnce = async ({ urls, pids = [], name: broker }: Target, messages: number, label: string): Promise<Run> => {
    const onProgress = (done: number) =>
      progress.show(`${name} · ${broker} · ${label} · ${count(done)}/${count(messages)}`);
    const before = processorMicroseconds(pids);
    const result = await runLoad({ ...shape, messages, urls, queueType: options.queueType, onProgress });
    return { ...result, microsecondsPerMessage: (processorMicroseconds(pids) - before) / messages };
  };
  for (const { target, colds } of sides)
    await warmUp(`${name} · ${target.name}`, progress, async () => {
      const run = await runOnce(target, Math.ceil(shape.messages / 2), 'warming up');
      colds.push(run);
      return costOf(run);
    });
  for (let run = 1; run <= options.runs; run++)
    for (const { target, runs } of sides)
      runs.push(await runOnce(target, shape.messages, `run ${run}/${options.runs}`));
  progress.done(
    `${name}: ${sides.map(({ target, runs }) => `${target.name} ${count(rateOf(runs))}`).join(', ')} msg/s`,
  );
  return { title: name, shape, sides: sides.map(({ target, colds, runs }) => ({ target, cold: colds[0]!, runs })) };
}

/** The cost of a message: processor time if it is known, or else time. */
const costOf = ({ microsecondsPerMessage, messagesPerSecond }: Run): number =>
  Number.isNaN(microsecondsPerMessage) ? 1 / messagesPerSecond : microsecondsPerMessage;

/** Messages per second through each node in turn, for one queue that was declared through the first node. */
export async function followerRates(
  target: Target,
  shape: Shape,
  options: Pick<Options, 'runs' | 'queueType'>,
  progress: ProgressLine,
): Promise<number[]> {
  const rates = target.urls.map((): number[] => []);
  const queues = queueNames(1);
  const setup = await Client.connect(target.urls[0]!);
  await prepareQueues(setup, queues, options.queueType);
  const runOnce = async (i: number, label: string): Promise<number> => {
    progress.show(`one queue through each node · ${target.name} · node ${i + 1} · ${label}`);
    const load = { ...shape, queueType: options.queueType, urls: [target.urls[i]!] };
    const { messagesPerSecond } = await drive(load, queues);
    if (options.queueType !== 'stream') await setup.purgeQueue(queues[0]!);
    return messagesPerSecond;
  };
  for (const i of rates.keys())
    await warmUp(`${target.name} · node ${i + 1}`, progress, async () => 1 / (await runOnce(i, 'warming up')));
  for (let run = 1; run <= options.runs; run++)
    for (const [i, all] of rates.entries()) all.push(await runOnce(i, `run ${run}/${options.runs}`));
  await removeQueues(setup, queues, options.queueType);
  progress.clear();
  return rates.map(median);
}

export function medianOf(runs: readonly Run[], value: (run: Run) => number): number {
  return median(runs.map(value));
}

/**
 * Prints a line for each workload and target, and one for its first messages; `ratio`: the first target's median relative to that of the line's
 * target.
 */
export function measurementsText(measurements: readonly Measurement[]): string {
  const isCompared = measurements.some(({ sides }) => sides.length > 1);
  const isCostKnown = measurements.some(({ sides }) => sides.some(({ target }) => (target.pids ?? []).length > 0));
  const header = ['work', 'broker', 'msg/s', 'MB/s', 'p50 ms', 'p99', 'p99.9', 'max'];
  if (isCostKnown) header.push('cpu us/msg');
  if (isCompared) header.push('ratio');
  const figures = (runs: readonly Run[]) => {
    const { p50, p99, p999, max } = confirmTimes(runs);
    const cost = medianOf(runs, (run) => run.microsecondsPerMessage);
    return [
      count(rateOf(runs)),
      medianOf(runs, (run) => run.megabytesPerSecond).toFixed(1),
      ...[p50, p99, p999, max].map(milliseconds),
      ...(isCostKnown ? [Number.isNaN(cost) ? '' : cost.toFixed(1)] : []),
    ];
  };
  const rows = measurements.flatMap(({ title: work, sides }) => {
    const first = rateOf(sides[0]!.runs);
    const warm = sides.map(({ target, runs }, i) => [
      i === 0 ? work : '',
      target.name,
      ...figures(runs),
      ...(isCompared ? [i === 0 ? '' : `${(first / rateOf(runs)).toFixed(2)}x`] : []),
    ]);
    const cold = sides.map(({ target, cold: run }, i) => [
      i === 0 ? `  its first ${count(run.messages)} messages` : '',
      target.name,
      ...figures([run]),
      ...(isCompared ? [''] : []),
    ]);
    return [...warm, ...cold];
  });
  return tableText(header, rows);
}

function confirmTimes(runs: readonly Run[]): Percentiles {
  const of = (key: keyof Percentiles) => medianOf(runs, ({ confirmMilliseconds }) => confirmMilliseconds[key]);
  return { p50: of('p50'), p99: of('p99'), p999: of('p999'), max: of('max') };
}

export function rateOf(runs: readonly Run[]): number {
  return medianOf(runs, (run) => run.messagesPerSecond);
}

/** A healthy run has no refused or redelivered messages. */
export function oddities(measurements: readonly Measurement[]): string[] {
  return measurements.flatMap((one) =>
    one.sides.flatMap(({ target, runs }) => {
      const refused = runs.reduce((total, run) => total + run.refused, 0);
      const redelivered = runs.reduce((total, run) => total + run.redelivered, 0);
      if (refused + redelivered === 0) return [];
      return [`${one.title}, ${target.name}: ${count(refused)} refused, ${count(redelivered)} redelivered`];
    }),
  );
}
