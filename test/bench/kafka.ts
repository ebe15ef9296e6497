// Warren beside three real brokers of Kafka, on one machine and with the same clients: Kafka's own tools for rates, kafkajs for the rest.
//
// Each side runs alone, one after the other, in every run anew. `flush.messages=1` makes Kafka sync each write, as Warren always does.

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import kafkajs, { type Kafka } from 'kafkajs';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster } from '../../chaos/local-cluster.ts';
import { checkJars, classPath, KafkaBrokers } from './kafka-brokers.ts';
import { processorMicroseconds } from './processor-time.ts';
import { count, median, milliseconds, type ProgressLine, tableText } from './report.ts';

const recordsDefault = 500_000;
/** Kafka's brokers reach their rate only after this many records. */
const warmUpRecords = 1_200_000;
const recordBytes = 1_024;
const secondsMax = 900;
const watchMilliseconds = 10_000;
const topicMillisecondsMax = 60_000;
const idle = { topics: 20, partitions: 50, groups: 20, members: 10 };
const kib = 1024;

interface Side {
  readonly name: string;
  readonly servers: readonly string[];
  /** By the number of the node, from 1. */
  readonly pids: readonly number[];
  /** Settings of its topics. */
  readonly topic: Readonly<Record<string, string>>;
}

/** What is measured of each side. Rates are records a second. */
const figures = {
  small: 'produce, batches of 16 KiB',
  memory: 'memory of a node meanwhile',
  large: 'produce, batches of 256 KiB',
  fetch: 'fetch, from the system’s cache',
  death: 'longest wait after kill -9 of the leader',
  idle: 'idle: 1,000 partitions, 200 consumers',
} as const;
type Figure = keyof typeof figures;
const units: Readonly<Record<Figure, (value: number) => string>> = {
  small: (value) => `${count(value)}/s`,
  memory: (value) => `${value.toFixed(0)} MB`,
  large: (value) => `${count(value)}/s`,
  fetch: (value) => `${count(value)}/s`,
  death: (value) => `${milliseconds(value)} ms`,
  idle: (value) => `${value.toFixed(1)} % of a core`,
};

export interface KafkaCosts {
  readonly records: number;
  readonly sides: readonly { readonly name: string; readonly runs: readonly Partial<Record<Figure, number>>[] }[];
}

export async function measureKafka(
  options: { readonly messages: number | null; readonly runs: number },
  progress: ProgressLine,
): Promise<KafkaCosts> {
  checkJars();
  const records = options.messages ?? recordsDefault;
  const warren: Partial<Record<Figure, number>>[] = [];
  const plain: Partial<Record<Figure, number>>[] = [];
  const synced: Partial<Record<Figure, number>>[] = [];
  for (let run = 1; run <= options.runs; run++) {
    const show = (text: string) => progress.show(`kafka · run ${run}/${options.runs} · ${text}`);
    const ports = await freePorts(12);
    const settingsOf = (node: number) => ({
      'kafka.port': `${ports[node - 1]}`,
      'kafka.address': `127.0.0.1:${ports[node - 1]}`,
    });
    const cluster = await LocalCluster.start({ ports: ports.slice(3), settingsOf });
    try {
      const servers = ports.slice(0, 3).map((port) => `127.0.0.1:${port}`);
      const side = { name: 'Warren', servers, pids: cluster.pids, topic: {} };
      await warmUp(side, show);
      warren.push(await measureSide(side, records, true, show));
    } finally {
      await cluster.stop('SIGKILL');
    }
    const brokers = await KafkaBrokers.start();
    try {
      const { servers, pids } = brokers;
      const synchronous = { 'flush.messages': '1' };
      await warmUp({ name: 'Kafka', servers, pids, topic: {} }, show);
      synced.push(
        await measureSide({ name: 'Kafka, synced', servers, pids, topic: synchronous }, records, false, show),
      );
      plain.push(await measureSide({ name: 'Kafka', servers, pids, topic: {} }, records, true, show));
    } finally {
      await brokers.stop();
    }
    progress.done(`kafka: run ${run} of ${options.runs} has ended`);
  }
  const sides = [
    { name: 'Warren', runs: warren },
    { name: 'Kafka as it comes', runs: plain },
    { name: 'Kafka, flush.messages=1', runs: synced },
  ];
  return { records, sides };
}

const clientOf = ({ servers }: Side) =>
  new kafkajs.Kafka({
    brokers: [...servers],
    logLevel: kafkajs.logLevel.NOTHING,
    retry: { retries: 1_000, initialRetryTime: 20, maxRetryTime: 100 },
  });

async function warmUp(side: Side, show: (text: string) => void): Promise<void> {
  show(`${side.name} · warm-up`);
  await createTopic(clientOf(side), 'warm-up', 6, side.topic);
  await producing(side.servers, 'warm-up', warmUpRecords, 16 * kib);
}

/** `isWhole`: also what does not depend on the settings of a topic. */
async function measureSide(
  side: Side,
  records: number,
  isWhole: boolean,
  show: (text: string) => void,
): Promise<Partial<Record<Figure, number>>> {
  const { name, servers, pids } = side;
  const client = clientOf(side);
  const topicOf = (work: string) => `${work}-${Object.keys(side.topic).length}`;
  const produce = async (work: string, amount: number, batchBytes: number) => {
    show(`${name} · ${work}`);
    await createTopic(client, topicOf(work), 6, side.topic);
    return producing(servers, topicOf(work), amount, batchBytes);
  };
  const small = await produce('small', records, 16 * kib);
  const memory = median(pids.map(residentMegabytes));
  const large = await produce('large', records, 256 * kib);
  if (!isWhole) return { small, large };
  show(`${name} · fetch`);
  const fetch = await fetching(servers, topicOf('large'), records);
  show(`${name} · idle`);
  const idlePercent = await idling(client, pids);
  show(`${name} · kill -9 of a leader`);
  const death = await killing(client, pids);
  return { small, memory, large, fetch, idle: idlePercent, death };
}

async function createTopic(
  client: Kafka,
  topic: string,
  numPartitions: number,
  settings: Side['topic'],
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

function residentMegabytes(pid: number): number {
  const [, kilobytes] = /VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? [];
  return Number(kilobytes) / kib;
}

export function kafkaText({ records, sides }: KafkaCosts): string {
  const names = Object.keys(figures) as Figure[];
  const rows = names.map((figure) => {
    const of = sides.map(({ runs }) => {
      const values = runs.flatMap((run) => run[figure] ?? []);
      return values.length === 0 ? '' : units[figure](median(values));
    });
    return [figures[figure], ...of];
  });
  const header = ['work', ...sides.map(({ name }) => name)];
  return `${count(records)} records of 1 KiB, acks=all, six partitions, three nodes each\n${tableText(header, rows)}`;
}
