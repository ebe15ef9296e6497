// The suite `redis`: lists, channels and streams at any servers of Redis's protocol, in turns. Without --url the first sides are the nodes of a cluster that the suite starts.

import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster } from '../../chaos/local-cluster.ts';
import { encodeCommand, type Word } from '../support/resp.ts';
import { connectRedis, type RedisSocket } from '../support/resp-socket.ts';
import { chosenTrials, type Options } from './options.ts';
import { unnamedProduct, warrenProduct } from './products.ts';
import { bytes, count, median, milliseconds, type ProgressLine, tableText } from './report.ts';
import { warmUp } from './warm-up.ts';

/** The suite touches no other keys. */
const key = `bench-${randomUUID()}`;
/** A list keeps its name for a while after its last element. */
const streamKey = `${key}-stream`;
/** After this time a BRPOP counts as waiting. */
const settleMilliseconds = 10;

interface Side {
  readonly name: string;
  readonly url: string;
}

interface Trial {
  readonly titles: readonly string[];
  readonly unit: 'a second' | 'ms';
  /** Returns a figure for each title. */
  run(url: string, socket: RedisSocket): Promise<number[]>;
}

export interface RedisLine {
  readonly title: string;
  readonly unit: Trial['unit'];
  readonly sides: readonly { readonly name: string; readonly runs: number[] }[];
}

export async function measureRedis(options: Options, progress: ProgressLine): Promise<RedisLine[]> {
  const trials = trialsOf(options);
  const names = chosenTrials(options.trials, Object.keys(trials));
  const others = givenSides(options.against, options.againstProduct);
  const ports = await freePorts(3);
  const settingsOf = (node: number) => ({ 'redis.port': `${ports[node - 1]}` });
  const cluster = options.hasOwnUrls ? null : await LocalCluster.start({ settingsOf });
  try {
    // One of the nodes leads the list, and is faster than the others.
    const own = ports.map((port, at) => ({
      name: `${warrenProduct}, node ${at + 1} of 3`,
      url: `redis://127.0.0.1:${port}`,
    }));
    const sides = [...(cluster === null ? givenSides(options.urls, options.product) : own), ...others];
    for (const { url } of sides) await awaitLists(url);
    const lines: RedisLine[] = [];
    for (const name of names) lines.push(...(await measure(trials[name]!, sides, options, progress)));
    return lines;
  } finally {
    await cluster?.stop('SIGKILL');
  }
}

export function redisText(lines: readonly RedisLine[]): string {
  const rows = lines.flatMap(({ title, unit, sides }) =>
    sides.map(({ name, runs }, at) => [
      ...[at === 0 ? `${title}, ${unit}` : '', name],
      ...[median(runs), Math.min(...runs), Math.max(...runs)].map(unit === 'ms' ? milliseconds : count),
      at === 0 ? '' : `${(median(sides[0]!.runs) / median(runs)).toFixed(2)}x`,
    ]),
  );
  return tableText(['work', 'server', 'median', 'least', 'most', 'first / this'], rows);
}

function givenSides(urls: readonly string[], product: string | null): Side[] {
  if (!urls.every((url) => url.startsWith('redis://') && URL.canParse(url)))
    throw new Error('the suite redis needs --url and --against as redis://user:password@host:port');
  return urls.map((url) => ({ name: `${product ?? unnamedProduct} at ${new URL(url).host}`, url }));
}

/** A new cluster answers LOADING until its newest machine version is in force. */
async function awaitLists(url: string): Promise<void> {
  const socket = await connectRedis(url);
  const ask = (attempts: number): Promise<unknown> =>
    socket
      .ask(['LLEN', key])
      .catch((error) => (attempts === 0 ? Promise.reject(error) : sleep(200, attempts - 1).then(ask)));
  await ask(25).finally(socket.close);
}

function trialsOf({ size, messages, window, publishers, consumers }: Options): Record<string, Trial> {
  const push = ['LPUSH', key, 'x'.repeat(size ?? 1_024)];
  const [sized, depth] = [bytes(push[2]!.length), window ?? 100];
  const load = ['-n', `${messages ?? 100_000}`, '-P', `${depth}`, '-c', `${publishers ?? 1}`];
  const add = ['XADD', streamKey, '*', 'data', push[2]!];
  const publish = ['PUBLISH', key, push[2]!];
  const copies = (subscribers: number, usual: number): Trial => ({
    titles: [`copies of PUBLISH, ${sized}, ${count(depth)} in a pipeline, to ${count(subscribers)}`],
    unit: 'a second',
    run: async (url) => [await fanOut(url, publish, subscribers, depth, Math.ceil((messages ?? usual) / depth))],
  });
  return {
    pipeline: {
      titles: ['LPUSH', 'RPOP'].map((name) => `${name}, ${sized}, ${count(depth)} in a pipeline`),
      unit: 'a second',
      run: async (url) => [
        await benchmark(url, 'rps', [...load, ...push]),
        await benchmark(url, 'rps', [...load, 'RPOP', key]),
      ],
    },
    single: {
      titles: [`LPUSH, ${sized}, one at a time`],
      unit: 'ms',
      run: async (url) => [await benchmark(url, 'p50_latency_ms', ['-n', `${messages ?? 2_000}`, '-c', '1', ...push])],
    },
    wake: {
      titles: [`from LPUSH to a waiting BRPOP, ${sized}`],
      unit: 'ms',
      run: async (url, socket) => [
        await wake(
          url,
          (worker) => worker.ask(['BRPOP', key, 0]),
          () => socket.ask(push),
          messages ?? 500,
        ),
      ],
    },
    stream: {
      titles: [
        `XADD, ${sized}, ${count(depth)} in a pipeline`,
        `entries of XREADGROUP and XACK, ${count(depth)} at a time`,
      ],
      unit: 'a second',
      run: async (url, socket) => [await benchmark(url, 'rps', [...load, ...add]), await work(socket, depth)],
    },
    entry: {
      titles: [`from XADD to a waiting XREADGROUP, ${sized}`],
      unit: 'ms',
      async run(url, socket) {
        await socket.ask(['XGROUP', 'CREATE', streamKey, 'bench', '$', 'MKSTREAM']);
        return [
          await wake(
            url,
            (worker) => worker.ask(take('BLOCK', 0)),
            () => socket.ask(add),
            messages ?? 500,
          ),
        ];
      },
    },
    publish: copies(1, 100_000),
    fanout: copies(consumers ?? 100, 5_000),
    notify: {
      titles: [`from PUBLISH to a subscriber, ${sized}`],
      unit: 'ms',
      async run(url, socket) {
        let subscribed: Promise<unknown> | undefined;
        const hear = async (client: RedisSocket) => {
          await (subscribed ??= client.ask(['SUBSCRIBE', key]));
          await client.skip(messageBytes(publish));
        };
        return [await wake(url, hear, () => subscribed!.then(() => socket.ask(publish)), messages ?? 500)];
      },
    },
  };
}

async function measure(
  { titles, unit, run }: Trial,
  sides: readonly Side[],
  options: Options,
  progress: ProgressLine,
): Promise<RedisLine[]> {
  const runAt = async (url: string) => {
    const socket = await connectRedis(url);
    return run(url, socket).finally(() => socket.ask(['DEL', key, streamKey]).finally(socket.close));
  };
  for (const { name, url } of sides) {
    const cost = () => runAt(url).then(([figure]) => (unit === 'ms' ? figure! : 1 / figure!));
    await warmUp(`${titles[0]} · ${name}`, progress, cost, options.warmUpSeconds ?? undefined);
  }
  const lines = titles.map((title) => ({
    title,
    unit,
    sides: sides.map(({ name }) => ({ name, runs: [] as number[] })),
  }));
  for (let turn = 1; turn <= options.runs; turn++)
    for (const [side, { name, url }] of sides.entries()) {
      progress.show(`${titles[0]} · ${name} · run ${turn}/${options.runs}`);
      for (const [line, figure] of (await runAt(url)).entries()) lines[line]!.sides[side]!.runs.push(figure);
    }
  return lines;
}

/** Returns one column of redis-benchmark's result. That program fails at the first reply that is an error. */
async function benchmark(url: string, column: string, args: readonly string[]): Promise<number> {
  const server = new URL('/', url);
  if (server.password !== '') server.username ||= 'default';
  const { stdout } = await promisify(execFile)('redis-benchmark', ['-u', server.href, '--csv', ...args]).catch(
    ({ code, stderr }) => {
      throw new Error(
        `redis-benchmark ${code === 'ENOENT' ? 'is missing; Debian has it in redis-tools' : `has failed: ${stderr}`}`,
      );
    },
  );
  const [header, row] = stdout
    .replaceAll('"', '')
    .split('\n')
    .map((line) => line.split(','));
  const figure = Number(row?.[header!.indexOf(column)]);
  if (!(figure > 0)) throw new Error(`redis-benchmark has told no ${column}; --n may be too small`);
  return figure;
}

const take = (...options: readonly Word[]) => [
  'XREADGROUP',
  'GROUP',
  'bench',
  'worker',
  ...options,
  'STREAMS',
  streamKey,
  '>',
];

/** Reads and acknowledges the whole stream. Returns the entries a second. */
async function work(socket: RedisSocket, atOnce: number): Promise<number> {
  await socket.ask(['XGROUP', 'CREATE', streamKey, 'bench', 0]);
  const began = performance.now();
  for (let done = 0; ;) {
    const streams = (await socket.ask(take('COUNT', atOnce))) as [string, [id: string][]][] | null;
    if (streams === null) return (1_000 * done) / (performance.now() - began);
    done += (await socket.ask(['XACK', streamKey, 'bench', ...streams[0]![1].map(([id]) => id)])) as number;
  }
}

/** Returns the median, in milliseconds. */
async function wake(
  url: string,
  wait: (worker: RedisSocket) => Promise<unknown>,
  push: () => Promise<unknown>,
  times: number,
): Promise<number> {
  const worker = await connectRedis(url);
  const timedPush = async () => {
    await sleep(settleMilliseconds);
    const sent = performance.now();
    await push();
    return sent;
  };
  const timedPop = () => wait(worker).then(() => performance.now());
  const waits: number[] = [];
  try {
    while (waits.length < times) {
      const [arrived, sent] = await Promise.all([timedPop(), timedPush()]);
      waits.push(arrived - sent);
    }
  } finally {
    worker.close();
  }
  return median(waits);
}

const messageBytes = (publish: readonly string[]): number => encodeCommand(['message', ...publish.slice(1)]).length;

/** Returns the copies a second, until the last subscriber has all. */
async function fanOut(
  url: string,
  publish: readonly string[],
  subscribers: number,
  depth: number,
  rounds: number,
): Promise<number> {
  const clients = await Promise.all(Array.from({ length: subscribers }, () => connectRedis(url)));
  try {
    await Promise.all(clients.map((client) => client.ask(['SUBSCRIBE', key])));
    const [messages, began] = [depth * rounds, performance.now()];
    await Promise.all([
      benchmark(url, 'rps', ['-n', `${messages}`, '-P', `${depth}`, '-c', '1', ...publish]),
      ...clients.map((client) => client.skip(messages * messageBytes(publish))),
    ]);
    return (1_000 * messages * subscribers) / (performance.now() - began);
  } finally {
    for (const client of clients) client.close();
  }
}
