// Warren beside three real brokers of Kafka, on one machine and with the same clients: Kafka's own tools and the lean client for rates, kafkajs for the rest.
//
// For rates both sides run all the time and take turns. `flush.messages=1` makes Kafka sync each write, as Warren always does.

import { execFile } from 'node:child_process';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import kafkajs, { type Kafka } from 'kafkajs';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster } from '../../chaos/local-cluster.ts';
import { checkJars, classPath, KafkaBrokers, kafkaProduct } from './kafka-brokers.ts';
import { JavaProducer, type TransactionWork } from './kafka-transactions.ts';
import { type KafkaTarget, type LeanRates, leanText, leanWorks, measureLean, warmByLean } from './lean.ts';
import { chosenTrials, type Options } from './options.ts';
import { residentMegabytes } from './process-usage.ts';
import { processorMicroseconds } from './processor-time.ts';
import { warrenProduct } from './products.ts';
import { count, median, milliseconds, type ProgressLine, tableText } from './report.ts';
import { kafkaSide, measureWarm, type SteadyWaits, steadyText } from './steady.ts';
import { calmDisk, warmUp } from './warm-up.ts';

const recordsDefault = 500_000;
/** The tools take paths that the lean client has not warmed: an idempotent producer, and a consumer group. So a shorter run comes first. */
const firstRunShare = 0.4;
const steadySecondsDefault = 15;
const transactionSecondsDefault = 4;
const trials = ['tools', 'lean', 'steady', 'synced', 'idle', 'death', 'transactions'] as const;
const rateTrials = ['tools', 'lean', 'steady'];
type Trial = (typeof trials)[number];
const recordBytes = 1_024;
const secondsMax = 900;
const watchMilliseconds = 10_000;
const topicMillisecondsMax = 60_000;
const idle = { topics: 20, partitions: 50, groups: 20, members: 10 };
const kib = 1024;

interface Side extends KafkaTarget {
  readonly servers: readonly string[];
  /** By the number of the node, from 1. */
  readonly pids: readonly number[];
  readonly stop: () => Promise<void>;
}
type TopicSettings = Readonly<Record<string, string>>;

/** What is measured of each side. Rates are records a second. */
const generalFigures = {
  small: 'produce, batches of 16 KiB',
  memory: 'memory of a node meanwhile',
  large: 'produce, batches of 256 KiB',
  fetch: 'fetch, from the system’s cache',
  death: 'longest wait after kill -9 of the leader',
  idle: 'idle: 1,000 partitions, 200 consumers',
} as const;
const transactionFigures = {
  serial: 'transactions of 10 records, one after the other',
  plain: 'records without transactions',
  periodic: 'records with a commit after each 100 ms',
  share: 'rate with transactions to the rate without',
  coordinator: 'longest transaction after kill -9 of the coordinator',
} as const;
const figures = { ...generalFigures, ...transactionFigures };
type Figure = keyof typeof figures;
const units: Readonly<Record<Figure, (value: number) => string>> = {
  small: (value) => `${count(value)}/s`,
  memory: (value) => `${value.toFixed(0)} MB`,
  large: (value) => `${count(value)}/s`,
  fetch: (value) => `${count(value)}/s`,
  death: (value) => `${milliseconds(value)} ms`,
  idle: (value) => `${value.toFixed(1)} % of a core`,
  serial: (value) => `${count(value)}/s`,
  plain: (value) => `${count(value)}/s`,
  periodic: (value) => `${count(value)}/s`,
  share: (value) => `${value.toFixed(2)} ×`,
  coordinator: (value) => `${milliseconds(value)} ms`,
};

type Figures = Partial<Record<Figure, number>>;

export interface KafkaCosts {
  readonly records: number;
  readonly sides: readonly { readonly name: string; readonly runs: readonly Figures[] }[];
  readonly lean: LeanRates | null;
  readonly steady: SteadyWaits | null;
}

export async function measureKafka(options: Options, progress: ProgressLine): Promise<KafkaCosts> {
  checkJars();
  const named = options.trials.flatMap((trial) => (trial === 'rates' ? rateTrials : trial));
  const chosen = chosenTrials(named, trials);
  const wants = (...some: Trial[]) => some.some((trial) => chosen.includes(trial));
  const records = options.messages ?? recordsDefault;
  const newRuns = () => Array.from({ length: options.runs }, (): Figures => ({}));
  const [warren, plain, synced] = [newRuns(), newRuns(), newRuns()];
  const leanOptions = { ...options, size: recordBytes, trials: [], seconds: options.seconds ?? steadySecondsDefault };
  let lean: LeanRates | null = null;
  let steady: SteadyWaits | null = null;
  if (wants('tools', 'lean', 'steady', 'synced'))
    await withSides([startWarren, startKafka], async (sides) => {
      if (wants('lean')) lean = await measureLean(sides, leanOptions, progress);
      else await warmByLean(sides, leanWorks, leanOptions, progress);
      if (wants('steady')) steady = await measureWarm(sides.map(kafkaSide), leanOptions, progress);
      const turns: Turn[] = [];
      if (wants('tools', 'synced')) turns.push({ side: sides[0]!, runs: warren }, { side: sides[1]!, runs: plain });
      if (wants('synced')) turns.push({ side: sides[1]!, runs: synced, settings: { 'flush.messages': '1' } });
      await measureByTools(turns, records, options, progress);
    });
  for (let run = 0; run < options.runs && wants('idle', 'death'); run++)
    for (const [at, start] of [startWarren, startKafka].entries())
      await withSides([start], async (sides) => {
        const [side, found] = [sides[0]!, [warren, plain][at]![run]!];
        await warmByLean(sides, ['small'], leanOptions, progress);
        progress.show(`kafka · ${side.name} · run ${run + 1}/${options.runs} · idle, and kill -9 of a leader`);
        if (wants('idle')) found.idle = await idling(clientOf(side), side.pids);
        if (wants('death')) found.death = await killing(clientOf(side), side.pids);
      });
  if (wants('transactions'))
    await withSides([startWarren, startKafka], (sides) => {
      const turns = [warren, plain].map((runs, at) => ({ side: sides[at]!, runs }));
      const producer = new JavaProducer();
      return measureTransactions(producer, turns, options, progress).finally(() => producer.stop());
    });
  const sides = [
    { name: warrenProduct, runs: warren },
    { name: `${kafkaProduct()} as it comes`, runs: plain },
    ...(wants('synced') ? [{ name: `${kafkaProduct()}, flush.messages=1`, runs: synced }] : []),
  ];
  return { records, sides, lean, steady };
}

async function withSides(
  starts: readonly (() => Promise<Side>)[],
  use: (sides: readonly Side[]) => Promise<void>,
): Promise<void> {
  const sides: Side[] = [];
  try {
    for (const start of starts) sides.push(await start());
    await use(sides);
  } finally {
    for (const side of sides) await side.stop();
  }
}

async function startWarren(): Promise<Side> {
  const ports = await freePorts(12);
  const servers = ports.slice(0, 3).map((port) => `127.0.0.1:${port}`);
  const settingsOf = (node: number) => ({ 'kafka.port': `${ports[node - 1]}`, 'kafka.address': servers[node - 1]! });
  const cluster = await LocalCluster.start({ ports: ports.slice(3), settingsOf });
  return { name: warrenProduct, server: servers[0]!, servers, pids: cluster.pids, stop: () => cluster.stop('SIGKILL') };
}

async function startKafka(): Promise<Side> {
  const name = kafkaProduct();
  // By default Kafka removes the files of a deleted topic after a minute, in the middle of the other side's run.
  const brokers = await KafkaBrokers.start(3, { 'log.segment.delete.delay.ms': 100 });
  const { servers, pids } = brokers;
  return { name, server: servers[0]!, servers, pids, stop: () => brokers.stop() };
}

const clientOf = ({ servers }: Side) =>
  new kafkajs.Kafka({
    brokers: [...servers],
    logLevel: kafkajs.logLevel.NOTHING,
    retry: { retries: 1_000, initialRetryTime: 20, maxRetryTime: 100 },
  });

/** A column of the table. */
interface Turn {
  readonly side: Side;
  readonly runs: readonly Figures[];
  /** Settings of its topics. With them only produce is measured: the rest does not depend on them. */
  readonly settings?: TopicSettings;
}

async function measureByTools(
  turns: readonly Turn[],
  records: number,
  options: Options,
  progress: ProgressLine,
): Promise<void> {
  for (let run = options.warmUpSeconds === 0 ? 1 : 0; run <= options.runs; run++)
    for (const [at, turn] of turns.entries()) {
      const label = `Kafka’s tools · ${turn.side.name} · ${run === 0 ? 'warming up' : `run ${run}/${options.runs}`}`;
      progress.show(label);
      const found = await runTools(turn, `${run}-${at}`, run === 0 ? Math.ceil(records * firstRunShare) : records);
      if (run > 0) Object.assign(turn.runs[run - 1]!, found);
      progress.done(`${label}: ${count(found.small!)} and ${count(found.large!)} records a second`);
    }
}

async function runTools({ side, settings }: Turn, suffix: string, records: number): Promise<Figures> {
  const client = clientOf(side);
  const topics = [`small-${suffix}`, `large-${suffix}`] as const;
  const produce = async (topic: string, batchBytes: number) => {
    await createTopic(client, topic, 6, settings ?? {});
    await calmDisk();
    return producing(side.servers, topic, records, batchBytes);
  };
  const small = await produce(topics[0], 16 * kib);
  const memory = median(side.pids.map(residentMegabytes));
  const large = await produce(topics[1], 256 * kib);
  const rest = settings ? {} : { memory, fetch: await fetching(side.servers, topics[1], records) };
  await deleteTopics(client, topics);
  return { small, large, ...rest };
}

/** Kills a node of each side at the end, once. */
async function measureTransactions(
  producer: JavaProducer,
  turns: readonly Turn[],
  options: Options,
  progress: ProgressLine,
): Promise<void> {
  let topics = 0;
  const measure = async (work: TransactionWork, side: Side) => {
    const topic = `transactions-${++topics}`;
    await createTopic(clientOf(side), topic, 3, {});
    await calmDisk();
    const found = await producer.measure(work, side, topic, options.seconds ?? transactionSecondsDefault);
    if (work !== 'coordinator') await deleteTopics(clientOf(side), [topic]);
    return found;
  };
  for (const { side } of turns)
    for (const work of ['periodic', 'serial'] as const) {
      const cost = async () => 1 / (await measure(work, side));
      await warmUp(`transactions · ${side.name} · ${work}`, progress, cost, options.warmUpSeconds ?? undefined);
    }
  for (let run = 0; run < options.runs; run++)
    for (const { side, runs } of turns) {
      const [label, found] = [`transactions · ${side.name} · run ${run + 1}/${options.runs}`, runs[run]!];
      progress.show(label);
      for (const work of ['serial', 'plain', 'periodic'] as const) found[work] = await measure(work, side);
      found.share = found.periodic! / found.plain!;
      progress.done(`${label}: ${units.serial(found.serial!)}, and ${units.share(found.share)} the records`);
    }
  for (const { side, runs } of turns) {
    progress.show(`transactions · ${side.name} · kill -9 of the coordinator`);
    runs[0]!.coordinator = await measure('coordinator', side);
  }
}

async function deleteTopics(client: Kafka, topics: readonly string[]): Promise<void> {
  const admin = client.admin();
  await admin.connect();
  await admin.deleteTopics({ topics: [...topics], timeout: topicMillisecondsMax });
  await admin.disconnect();
}

async function createTopic(
  client: Kafka,
  topic: string,
  numPartitions: number,
  settings: TopicSettings,
): Promise<void> {
  const admin = client.admin();
  await admin.connect();
  const configEntries = Object.entries(settings).map(([name, value]) => ({ name, value }));
  await admin.createTopics({
    waitForLeaders: false,
    topics: [{ topic, numPartitions, replicationFactor: 3, configEntries }],
  });
  // Brokers hear of a new topic one after the other.
  const deadline = performance.now() + topicMillisecondsMax;
  for (let isThere = false; !isThere; await sleep(100)) {
    const found = await admin.fetchTopicMetadata({ topics: [topic] }).catch(() => null);
    isThere = found?.topics[0]?.partitions.filter(({ leader }) => leader > 0).length === numPartitions;
    if (performance.now() > deadline) throw new Error(`topic ${topic} has no leaders`);
  }
  await admin.disconnect();
}

async function tool(name: string, args: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(
    'java',
    ['-Xmx512m', ...classPath, `org.apache.kafka.tools.${name}`, ...args],
    { timeout: secondsMax * 1000, maxBuffer: 16 * kib * kib },
  );
  return stdout;
}

/** Records a second. */
async function producing(
  servers: readonly string[],
  topic: string,
  records: number,
  batchBytes: number,
): Promise<number> {
  const settings = [`bootstrap.servers=${servers.join()}`, 'acks=all', `batch.size=${batchBytes}`, 'linger.ms=5'];
  const output = await tool('ProducerPerformance', [
    ...['--topic', topic, '--num-records', `${records}`, '--record-size', `${recordBytes}`, '--throughput', '-1'],
    ...['--command-property', ...settings],
  ]);
  const line = output.trim().split('\n').pop()!;
  const [, rate] = /([\d.]+) records\/sec/.exec(line) ?? [];
  if (rate === undefined || !line.startsWith(`${records} records sent`))
    throw new Error(`not all records were sent: ${line}`);
  return Number(rate);
}

/** Records a second, without the time until the group was formed. */
async function fetching(servers: readonly string[], topic: string, records: number): Promise<number> {
  const output = await tool('ConsumerPerformance', [
    ...['--bootstrap-server', servers.join(), '--topic', topic, '--num-records', `${records}`, '--timeout', '60000'],
  ]);
  const [head = '', line = ''] = output.trim().split('\n').slice(-2);
  const values = line.split(',').map((value) => value.trim());
  const column = (name: string) => Number(values[head.split(',').findIndex((title) => title.trim() === name)]);
  if (column('data.consumed.in.nMsg') < records) throw new Error(`not all records were read: ${output}`);
  return column('fetch.nMsg.sec');
}

/** Percent of a core that a node takes, the median of all. */
async function idling(client: Kafka, pids: readonly number[]): Promise<number> {
  const topics = Array.from({ length: idle.topics }, (_, number) => `idle-${number}`);
  for (const topic of topics) await createTopic(client, topic, idle.partitions, {});
  const consumers = Array.from({ length: idle.groups * idle.members }, (_, number) => ({
    consumer: client.consumer({ groupId: `idle-${number % idle.groups}` }),
    topic: topics[(number % idle.groups) % topics.length]!,
  }));
  await Promise.all(
    consumers.map(async ({ consumer, topic }) => {
      await consumer.connect();
      await consumer.subscribe({ topics: [topic] });
      await consumer.run({ eachMessage: async () => {} });
    }),
  );
  // The groups are formed by then.
  await sleep(watchMilliseconds);
  const before = pids.map((pid) => processorMicroseconds([pid]));
  await sleep(watchMilliseconds);
  const percents = pids.map((pid, at) => (processorMicroseconds([pid]) - before[at]!) / watchMilliseconds / 10);
  await Promise.all(consumers.map(({ consumer }) => consumer.disconnect()));
  return median(percents);
}

/** The longest time between two confirms of a producer, in milliseconds. The leader does not come back. */
async function killing(client: Kafka, pids: readonly number[]): Promise<number> {
  const topic = 'death';
  await createTopic(client, topic, 1, {});
  const producer = client.producer({ idempotent: true, maxInFlightRequests: 1 });
  await producer.connect();
  let isOver = false;
  let longest = 0;
  const sending = (async () => {
    for (let last = performance.now(); !isOver; last = performance.now()) {
      await producer.send({ topic, acks: -1, messages: [{ value: 'x' }] });
      longest = Math.max(longest, performance.now() - last);
    }
  })();
  await sleep(watchMilliseconds / 2);
  const admin = client.admin();
  await admin.connect();
  const { topics } = await admin.fetchTopicMetadata({ topics: [topic] });
  await admin.disconnect();
  longest = 0;
  process.kill(pids[topics[0]!.partitions[0]!.leader - 1]!, 'SIGKILL');
  await sleep(2 * watchMilliseconds);
  isOver = true;
  await sending;
  await producer.disconnect();
  return longest;
}

/** Null: none of these figures was measured. */
function figuresText(title: string, wanted: object, sides: KafkaCosts['sides']): string | null {
  const names = (Object.keys(wanted) as Figure[]).filter((figure) => figure in sides[0]!.runs[0]!);
  const rows = names.map((figure) => {
    const of = sides.map(({ runs }) => {
      const values = runs.flatMap((run) => run[figure] ?? []);
      return values.length === 0 ? '' : units[figure](median(values));
    });
    return [figures[figure], ...of];
  });
  const header = ['work', ...sides.map(({ name }) => name)];
  return rows.length === 0 ? null : `${title}\n${tableText(header, rows)}`;
}

export function kafkaText({ records, sides, lean, steady }: KafkaCosts): string {
  const byTools = `Kafka’s tools and kafkajs: ${count(records)} records of 1 KiB, acks=all, six partitions`;
  const byProducer = 'Kafka’s producer for Java: records of 1 KiB, three partitions';
  const parts = [
    'three nodes each',
    figuresText(byTools, generalFigures, sides),
    figuresText(byProducer, transactionFigures, sides.slice(0, 2)),
    lean && leanText(lean),
    steady && steadyText(steady),
  ];
  return parts.filter(Boolean).join('\n\n');
}
