// Produce and fetch by Kafka's protocol with a client that costs little, so that the figures are those of the brokers also on a small machine.

import { Histogram } from './histogram.ts';
import { buildBatch, KafkaTopic, recordsPerBatch } from './kafka-topic.ts';
import { chosenTrials, type Options } from './options.ts';
import { type Usage, usageOf } from './process-usage.ts';
import { count, median, milliseconds, type ProgressLine, tableText } from './report.ts';
import { calmDisk, longSecondsMax, noWarmUp, warmUp } from './warm-up.ts';

/** A warm-up has three rounds or more, and Kafka's brokers reach their rate only after some 1.2 million records. */
const recordsDefault = 400_000;
const recordBytesDefault = 1024;
const partitions = 6;
const kib = 1024;

/** One side of a comparison: the brokers of a cluster. */
export interface KafkaTarget {
  readonly name: string;
  /** HOST:PORT of any broker. */
  readonly server: string;
  /** Empty: unknown. */
  readonly pids: readonly number[];
}

const works = {
  small: { title: 'produce, batches of 16 KiB', batchBytes: 16 * kib },
  large: { title: 'produce, batches of 256 KiB', batchBytes: 256 * kib },
  fetch: { title: 'fetch, from the system’s cache', batchBytes: 256 * kib },
} as const;
export type LeanWork = keyof typeof works;
export const leanWorks = Object.keys(works) as LeanWork[];

/** Bytes are those of the records' values. NaN: unknown, or not measured for this work. */
interface Run {
  readonly megabytesPerSecond: number;
  /** Milliseconds from a request to its confirm. */
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
  readonly processorMillisecondsPerMegabyte: number;
  readonly writtenPerByte: number;
  readonly residentMegabytes: number;
}

export interface LeanRates {
  readonly records: number;
  readonly recordBytes: number;
  readonly works: readonly {
    readonly work: LeanWork;
    readonly sides: readonly { readonly name: string; readonly runs: readonly Run[] }[];
  }[];
}

type LeanOptions = Pick<Options, 'messages' | 'size' | 'runs' | 'trials' | 'warmUpSeconds'>;
type Load = Pick<LeanRates, 'records' | 'recordBytes'>;

export async function measureLean(
  targets: readonly KafkaTarget[],
  options: LeanOptions,
  progress: ProgressLine,
): Promise<LeanRates> {
  const load = { records: options.messages ?? recordsDefault, recordBytes: options.size ?? recordBytesDefault };
  const measured = [];
  for (const work of chosenTrials(options.trials, leanWorks)) {
    const { title } = works[work];
    const sides = targets.map(({ name }) => ({ name, runs: [] as Run[] }));
    await withRunners(targets, work, load, async (runners) => {
      for (const [at, { name }] of sides.entries()) {
        const cost = async () => 1 / (await runners[at]!()).megabytesPerSecond;
        await warmUp(`${title} · ${name}`, progress, cost, options.warmUpSeconds ?? longSecondsMax);
      }
      for (let run = 1; run <= options.runs; run++)
        for (const [at, { name, runs }] of sides.entries()) {
          progress.show(`${title} · ${name} · run ${run}/${options.runs}`);
          await calmDisk();
          runs.push(await runners[at]!());
          progress.done(`${title}: ${name} ${runs.at(-1)!.megabytesPerSecond.toFixed(1)} MB/s`);
        }
    });
    measured.push({ work, sides });
  }
  return { ...load, works: measured };
}

/** Only the warm-up of these works, for other measurements. */
export async function warmByLean(
  targets: readonly KafkaTarget[],
  trials: readonly LeanWork[],
  options: LeanOptions,
  progress: ProgressLine,
): Promise<void> {
  if (options.warmUpSeconds === 0) progress.warn(noWarmUp);
  else await measureLean(targets, { ...options, trials, runs: 0 }, progress);
}

/** Calls `use` with a function for each target that does the work once. Each produce has a new topic; all fetches of a target read the same one. */
async function withRunners(
  targets: readonly KafkaTarget[],
  work: LeanWork,
  { records, recordBytes }: Load,
  use: (runners: readonly (() => Promise<Run>)[]) => Promise<void>,
): Promise<void> {
  const batch = buildBatch(recordsPerBatch(works[work].batchBytes, recordBytes), recordBytes);
  const producing = ({ server, pids }: KafkaTarget) =>
    KafkaTopic.with(server, partitions, async (topic) => {
      const waits = new Histogram();
      const usage = await usageOf(pids, () => topic.produce(batch, records, waits));
      const { p50, p99, max } = waits.percentiles()!;
      const bytes = usage.result * recordBytes;
      return { ...runOf(usage, bytes), p50, p99, max, writtenPerByte: usage.writtenBytes / bytes };
    });
  if (work !== 'fetch') return use(targets.map((target) => () => producing(target)));
  const fill = async (runners: readonly (() => Promise<Run>)[]): Promise<void> => {
    const target = targets[runners.length];
    if (target === undefined) return use(runners);
    await KafkaTopic.with(target.server, partitions, async (topic) => {
      await topic.produce(batch, records, new Histogram());
      const fetching = async () => {
        const usage = await usageOf(target.pids, () => topic.fetch());
        return runOf(usage, usage.result * recordBytes);
      };
      await fill([...runners, fetching]);
    });
  };
  return fill([]);
}

function runOf({ seconds, processorMilliseconds, residentMegabytes }: Usage, bytes: number): Run {
  const megabytes = bytes / 1e6;
  return {
    megabytesPerSecond: megabytes / seconds,
    p50: Number.NaN,
    p99: Number.NaN,
    max: Number.NaN,
    processorMillisecondsPerMegabyte: processorMilliseconds / megabytes,
    writtenPerByte: Number.NaN,
    residentMegabytes,
  };
}

const columns: readonly (readonly [title: string, figure: keyof Run, format: (value: number) => string])[] = [
  ['MB/s', 'megabytesPerSecond', (value) => value.toFixed(1)],
  ['p50 ms', 'p50', milliseconds],
  ['p99', 'p99', milliseconds],
  ['max', 'max', milliseconds],
  ['cpu ms/MB', 'processorMillisecondsPerMegabyte', (value) => value.toFixed(2)],
  ['written/byte', 'writtenPerByte', (value) => value.toFixed(2)],
  ['peak MB', 'residentMegabytes', count],
];

export function leanText({ records, recordBytes, works: measured }: LeanRates): string {
  const rows = measured.flatMap(({ work, sides }) =>
    sides.map(({ name, runs }, at) => [
      at === 0 ? works[work].title : '',
      name,
      ...columns.map(([, figure, format]) => {
        const value = median(runs.map((run) => run[figure]));
        return Number.isNaN(value) ? '' : format(value);
      }),
    ]),
  );
  return [
    `lean client: ${count(records)} records of ${count(recordBytes)} B, acks=all, ${partitions} partitions`,
    tableText(['work', 'broker', ...columns.map(([title]) => title)], rows),
    'medians; p50 to max: time to the confirm; cpu and written: all nodes together; peak: resident memory of the largest node',
  ].join('\n');
}
