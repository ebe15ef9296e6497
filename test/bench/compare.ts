// The project's performance goals, line by line: measures Warren, RabbitMQ and the ceiling in turn on one machine, and tells for each goal whether it
// is met. Starts nothing. With --disrupt it kills and pauses processes of the given Warren cluster, and only those; the launcher of the cluster must
// restart them.

import process from 'node:process';
import { readCluster } from './cluster-view.ts';
import { measureMemory, measureStall, stallDefaults } from './failures.ts';
import { type Jobs, jobsPossible, measureJobs } from './jobs.ts';
import type { Options } from './options.ts';
import { productAt } from './products.ts';
import { count, median, milliseconds, type ProgressLine, tableText } from './report.ts';
import {
  followerRates,
  loadSuites,
  type Measurement,
  measure,
  medianOf,
  rateOf,
  type Shape,
  shapes,
  type Target,
  title,
} from './suites.ts';

/** A line of the table. `reached` is null if it could not be measured. */
export interface Verdict {
  readonly work: string;
  /** The goal that this work must reach; empty: none. */
  readonly promise: string;
  readonly found: string;
  readonly reached: boolean | null;
}

const followerShare = 0.7;
const killStallMillisecondsMax = 300;
const pauseStallMillisecondsMax = 2500;
/** Half of the slow worker's job. */
const waitMillisecondsMax = 100;
const memoryMegabytesMax = 300;
const memoryMessages = 1_000_000;
/** So many queues that every node leads some of them. */
const stallQueues = 24;

interface RateLine {
  readonly name: keyof typeof shapes;
  readonly timesRabbitmq: number;
  readonly ofCeiling: number;
}

const rateLines: readonly RateLine[] = [
  { name: 'throughput16', timesRabbitmq: 5, ofCeiling: 0.3 },
  { name: 'throughput1024', timesRabbitmq: 3, ofCeiling: 0.4 },
];

export async function compare(options: Options, progress: ProgressLine): Promise<Verdict[]> {
  const verdicts: Verdict[] = [];
  const warren: Target = { name: 'warren', urls: options.warren };
  const targets: Target[] = [{ name: 'warren', urls: options.warren.slice(0, 1) }];
  if (options.rabbitmq.length > 0) targets.push({ name: 'rabbitmq', urls: options.rabbitmq.slice(0, 1) });
  const ceiling: Target[] = options.ceiling === null ? [] : [{ name: 'ceiling', urls: [options.ceiling] }];
  const products = await Promise.all(targets.map(async ({ name, urls }) => `${name}: ${await productAt(urls[0]!)}`));
  verdicts.push({ work: 'products', promise: '', found: products.join(', '), reached: null });
  for (const line of rateLines) {
    const shape = scaled(shapes[line.name], options);
    const name = title(line.name, shape);
    const measurement = await measure(name, shape, [...targets, ...ceiling], options, progress);
    verdicts.push(rateVerdict(line, measurement));
    // Only the first line meets a cluster whose code may not be compiled yet.
    if (line === rateLines[0]) verdicts.push(coldVerdict(measurement));
  }
  const latency = scaled(shapes.latency, options);
  verdicts.push(latencyVerdict(await measure(title('latency', latency), latency, targets, options, progress)));
  const everyNode = [warren];
  if (options.rabbitmq.length > 0) everyNode.push({ name: 'rabbitmq', urls: options.rabbitmq });
  for (const name of [...loadSuites.workers!, ...loadSuites.large!]) {
    const shape = scaled(shapes[name], options);
    const sides = loadSuites.workers!.includes(name) ? everyNode : targets;
    verdicts.push(besideVerdict(await measure(title(name, shape), shape, sides, options, progress)));
  }
  verdicts.push(...jobVerdicts(await measureJobs(everyNode, options, progress)));
  verdicts.push(await followerVerdict(warren, options, progress));
  verdicts.push(...(await memoryVerdict(options, progress)));
  verdicts.push(...(await stallVerdicts(options, progress)));
  progress.clear();
  return verdicts;
}

export function verdictsText(verdicts: readonly Verdict[]): string {
  const word = ({ promise, reached }: Verdict) =>
    promise === '' ? '' : reached === null ? 'not measured' : reached ? 'reached' : 'MISSED';
  return tableText(
    ['work', 'promise', 'found', ''],
    verdicts.map((one) => [one.work, one.promise, one.found, word(one)]),
    'text',
  );
}

function scaled(shape: Shape, options: Options): Shape {
  return { ...shape, messages: options.messages ?? shape.messages };
}

function rateVerdict(line: RateLine, measurement: Measurement): Verdict {
  const rate = (name: string) => {
    const side = measurement.sides.find((one) => one.target.name === name);
    return side ? rateOf(side.runs) : null;
  };
  const [warren, rabbitmq, ceiling] = [rate('warren')!, rate('rabbitmq'), rate('ceiling')];
  const found = [`${count(warren)} msg/s`];
  if (rabbitmq !== null) found.push(`${(warren / rabbitmq).toFixed(1)} x rabbitmq (${count(rabbitmq)})`);
  if (ceiling !== null) found.push(`${(warren / ceiling).toFixed(2)} x ceiling (${count(ceiling)})`);
  const missed =
    (rabbitmq !== null && warren < line.timesRabbitmq * rabbitmq) ||
    (ceiling !== null && warren < line.ofCeiling * ceiling);
  return {
    work: measurement.title,
    promise: `${line.timesRabbitmq} x rabbitmq, ${line.ofCeiling.toFixed(2)} x ceiling`,
    found: found.join(', '),
    reached: missed ? false : rabbitmq === null || ceiling === null ? null : true,
  };
}

function coldVerdict({ sides }: Measurement): Verdict {
  const { messages } = sides[0]!.cold;
  const found = sides.map(({ target, cold }) => `${target.name} ${count(cold.messagesPerSecond)}`).join(', ');
  return { work: `  its first ${count(messages)} messages`, promise: '', found: `${found} msg/s`, reached: null };
}

/** The verdict for work without a goal of its own. */
function besideVerdict({ title: work, sides }: Measurement): Verdict {
  const [warren, rabbitmq] = sides.map((side) => rateOf(side.runs));
  const found = `${count(warren!)} msg/s`;
  const promise = 'at least rabbitmq';
  if (rabbitmq === undefined) return { work, promise, found, reached: null };
  const ratio = `${(warren! / rabbitmq).toFixed(1)} x rabbitmq (${count(rabbitmq)})`;
  return { work, promise, found: `${found}, ${ratio}`, reached: warren! >= rabbitmq };
}

function jobVerdicts(sides: readonly Jobs[]): Verdict[] {
  const rates = sides.map(({ rates: all }) => median(all));
  const waits = sides.map(({ waits: all }) => median(all));
  const list = (values: readonly string[]) => sides.map(({ target }, i) => `${target.name} ${values[i]}`).join(', ');
  return [
    {
      work: `10 workers of 5 ms a job, prefetch 1 (${count(jobsPossible)} a second are possible)`,
      promise: 'at least rabbitmq',
      found: `${list(rates.map(count))} jobs/s`,
      reached: rates.length < 2 ? null : rates[0]! >= rates[1]!,
    },
    {
      work: 'one of 10 workers takes 200 ms a job, prefetch 1: longest wait of a message while a worker is free',
      promise: `at most ${waitMillisecondsMax} ms`,
      found: `${list(waits.map(milliseconds))} ms`,
      reached: waits[0]! <= waitMillisecondsMax,
    },
  ];
}

function latencyVerdict(measurement: Measurement): Verdict {
  const medians = measurement.sides.map((side) => medianOf(side.runs, (run) => run.confirmMilliseconds.p50));
  return {
    work: `${measurement.title}: p50 of the confirm`,
    promise: "at most rabbitmq's",
    found: measurement.sides.map((side, i) => `${side.target.name} ${milliseconds(medians[i]!)} ms`).join(', '),
    reached: medians.length < 2 ? null : medians[0]! <= medians[1]!,
  };
}

async function followerVerdict(warren: Target, options: Options, progress: ProgressLine): Promise<Verdict> {
  const work = 'publish through a node that leads nothing of that queue';
  const promise = `${followerShare} x through the leader`;
  if (warren.urls.length < 2) return { work, promise, found: 'needs --warren for every node', reached: null };
  const rates = await followerRates(warren, scaled(shapes.publish, options), options, progress);
  const ratio = Math.min(...rates) / Math.max(...rates);
  const found = `${rates.map(count).join(', ')} msg/s: ${ratio.toFixed(2)} x`;
  return { work, promise, found, reached: ratio >= followerShare };
}

async function memoryVerdict(options: Options, progress: ProgressLine): Promise<Verdict[]> {
  const work = `${count(memoryMessages)} ready messages of 100 B: memory per node`;
  const promise = `at most ${memoryMegabytesMax} MB`;
  const pids = options.pids.length > 0 ? options.pids : await warrenProcesses(options.http);
  if (pids.length === 0) return [{ work, promise, found: 'needs --http or --pid', reached: null }];
  const shape = { messages: memoryMessages, bodyBytes: 100, queueType: options.queueType };
  const result = await measureMemory(options.warren[0]!, pids, shape, (done) =>
    progress.show(`memory · ${count(done)}`),
  );
  const after = result.processes.map((one) => one.after);
  const reached = Math.max(...after) <= memoryMegabytesMax;
  return [{ work, promise, found: `${after.map(count).join(', ')} MB`, reached }];
}

async function stallVerdicts(options: Options, progress: ProgressLine): Promise<Verdict[]> {
  const lines = [
    {
      work: 'kill -9 of a leader: longest stall through another node',
      limit: killStallMillisecondsMax,
      pauseSeconds: 0,
    },
    { work: 'a leader paused for 25 s: the same', limit: pauseStallMillisecondsMax, pauseSeconds: 25 },
  ];
  const verdicts: Verdict[] = [];
  for (const { work, limit, pauseSeconds } of lines) {
    const promise = `at most ${count(limit)} ms`;
    const { http } = options;
    if (!options.disrupt || http === null) {
      verdicts.push({ work, promise, found: 'needs --disrupt and --http', reached: null });
      continue;
    }
    const result = await measureStall(
      {
        urls: [options.warren[0]!],
        bodyBytes: 1024,
        queues: stallQueues,
        queueType: options.queueType,
        seconds: pauseSeconds + 12,
        rate: options.rate ?? stallDefaults.rate,
        onProgress: (left, gap) => progress.show(`${work} · ${left.toFixed(0)} s left · ${milliseconds(gap)} ms`),
      },
      () => harm(http, options.warren[0]!, pauseSeconds),
    );
    const found = `${count(result.longestGapMilliseconds)} ms, ${result.refused} refused, ${result.unanswered} unanswered`;
    verdicts.push({ work, promise, found, reached: result.longestGapMilliseconds <= limit });
  }
  return verdicts;
}

/** Kills or pauses the node that leads most groups, but never the one at `url`, through which the load publishes. */
async function harm(http: string, url: string, pauseSeconds: number): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, 3000));
  const nodes = await readCluster(http);
  const { port } = new URL(url);
  const victim = nodes
    .filter(({ amqp }) => !amqp.endsWith(`:${port}`))
    .reduce((a, b) => (a.leaderships >= b.leaderships ? a : b));
  if (pauseSeconds === 0) {
    process.kill(victim.pid, 'SIGKILL');
    return;
  }
  process.kill(victim.pid, 'SIGSTOP');
  try {
    await new Promise((resolve) => setTimeout(resolve, pauseSeconds * 1000));
  } finally {
    process.kill(victim.pid, 'SIGCONT');
  }
}

async function warrenProcesses(http: string | null): Promise<number[]> {
  return http === null ? [] : (await readCluster(http)).map((node) => node.pid);
}
