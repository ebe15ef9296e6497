// What changes of topics cost, and how long they hold up other clients: on three nodes of its own, each with a publisher that waits for every confirm.

import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import kafkajs, { type Admin } from 'kafkajs';
import { openConnection } from '../../chaos/client.ts';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster } from '../../chaos/local-cluster.ts';
import type { Options } from './options.ts';
import { median, milliseconds, type ProgressLine, tableText } from './report.ts';

const widePartitions = 1_000;
const topicsDefault = 10_000;
const topicsAtOnce = 500;
/** The groups of streams apply a change after its answer. */
const afterMilliseconds = 500;
const timeout = 60_000;

export interface TopicCost {
  readonly title: string;
  /** Medians, in milliseconds: of the work, and of the longest confirm of another client meanwhile. */
  readonly took: number;
  readonly held: number;
}

export async function measureTopics(
  { messages, runs }: Pick<Options, 'messages' | 'runs'>,
  progress: ProgressLine,
): Promise<TopicCost[]> {
  process.env.KAFKAJS_NO_PARTITIONER_WARNING = '1';
  const ports = await freePorts(12);
  const cluster = await LocalCluster.start({
    ports: ports.slice(3),
    settingsOf: (node) => ({ 'kafka.port': `${ports[node - 1]}` }),
  });
  try {
    const brokers = ports.slice(0, 3).map((port) => `127.0.0.1:${port}`);
    const admin = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING, requestTimeout: timeout }).admin();
    const publishers = await startPublishers(cluster.urls);
    const samples = new Map<string, { took: number[]; held: number[] }>();
    const measure = async (title: string, work: () => Promise<unknown>) => {
      progress.show(`topics · ${title}`);
      const began = performance.now();
      publishers.longest = 0;
      await work();
      const { took, held } = samples.get(title) ?? samples.set(title, { took: [], held: [] }).get(title)!;
      took.push(performance.now() - began);
      await sleep(afterMilliseconds);
      held.push(publishers.longest);
    };
    await create(admin, ['first'], 1);
    for (let run = 0; run < runs; run++) {
      await measure('nothing', async () => {});
      await measure('make a topic of 1,000 partitions', () => create(admin, ['wide'], widePartitions));
      const resources = [{ type: kafkajs.ConfigResourceTypes.TOPIC, name: 'wide', configEntries: [] }];
      await measure('change its retention', () => admin.alterConfigs({ resources, validateOnly: false }));
      await measure('delete it', () => admin.deleteTopics({ topics: ['wide'], timeout }));
    }
    const names = Array.from({ length: messages ?? topicsDefault }, (_, number) => `topic-${number}`);
    await measure(`make ${names.length} topics with settings, ${topicsAtOnce} in a request`, async () => {
      for (let at = 0; at < names.length; at += topicsAtOnce)
        await create(admin, names.slice(at, at + topicsAtOnce), 1);
    });
    for (let run = 0; run < runs; run++) await measure('list them by Metadata', () => admin.listTopics());
    await Promise.all([publishers.stop(), admin.disconnect()]);
    return Array.from(samples, ([title, { took, held }]) => ({ title, took: median(took), held: median(held) }));
  } finally {
    await cluster.stop('SIGKILL');
  }
}

function create(admin: Admin, names: readonly string[], numPartitions: number): Promise<boolean> {
  const configEntries = [{ name: 'retention.ms', value: '-1' }];
  const topics = names.map((topic) => ({ topic, numPartitions, configEntries }));
  return admin.createTopics({ topics, waitForLeaders: false, timeout });
}

async function startPublishers(urls: readonly string[]) {
  let isStopped = false;
  const running = await Promise.all(
    urls.map(async (url, at) => {
      const connection = await openConnection(url, 10);
      const channel = await connection.createConfirmChannel();
      const { queue } = await channel.assertQueue(`beside-${at}`, { maxLength: 100 });
      const publish = async () => {
        while (!isStopped) {
          const began = performance.now();
          channel.sendToQueue(queue, Buffer.from('x'));
          await channel.waitForConfirms();
          publishers.longest = Math.max(publishers.longest, performance.now() - began);
          await sleep(2);
        }
        await connection.close();
      };
      return publish;
    }),
  );
  const publishers = {
    longest: 0,
    async stop() {
      isStopped = true;
      await Promise.all(ended);
    },
  };
  const ended = running.map((publish) => publish());
  return publishers;
}

export const topicsText = (costs: readonly TopicCost[]): string =>
  tableText(
    ['work', 'takes', 'longest confirm of others'],
    costs.map(({ title, took, held }) => [title, milliseconds(took), milliseconds(held)]),
  );
