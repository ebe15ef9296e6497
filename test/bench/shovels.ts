// Measures shovels in and between clusters of three nodes, of Warren and of RabbitMQ. A shovel empties a backlog, so that no publisher takes processor time from it.

import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { askApi, askViews, followersOnceStable } from '../../chaos/ask.ts';
import { LocalCluster } from '../../chaos/local-cluster.ts';
import { statusOf } from '../e2e/whole-nodes.ts';
import { RabbitCluster, rabbitServer } from '../interop/rabbitmq-nodes.ts';
import { Client } from './client.ts';
import { drive, prepareQueues, queueNames } from './load.ts';
import type { Options } from './options.ts';
import { usageOf } from './process-usage.ts';
import { productAt, warrenProduct } from './products.ts';
import { type Figure, median, type ProgressLine } from './report.ts';
import { calmDisk, longSecondsMax, warmUp } from './warm-up.ts';

const nodesCount = 3;
const pollMilliseconds = 20;
const waitMillisecondsMax = 300_000;
const parameter = 'parameters/shovel/%2F/bench';

interface Node {
  readonly url: string;
  readonly http: string;
}

/** A queue, with the addresses of its leader. */
interface Queue extends Node {
  readonly name: string;
}

interface Broker {
  readonly product: string;
  readonly pids: readonly number[];
  readonly queues: readonly Queue[];
  /** How a shovel can reach a queue of its own cluster. */
  readonly protocols: readonly string[];
}

interface Side {
  readonly name: string;
  /** Runs the shovel. The leader of its first queue gets the definition. */
  readonly home: Broker;
  readonly pids: readonly number[];
  readonly source: Queue;
  readonly target: Queue;
  readonly protocol: string;
}

export const measureLocalShovels = (options: Options, progress: ProgressLine): Promise<Figure[]> =>
  withBrokers(1, progress, ([warren], rabbits) => {
    const theirs = rabbits.flatMap((home) =>
      home.protocols.map((protocol) => localSide(home, protocol, home.queues[1]!, protocol)),
    );
    const [source, ...others] = warren!.queues;
    const ours = Object.entries({ 'the same': true, another: false }).map(([which, isSame]) =>
      localSide(warren!, `to ${which} shard`, others.find(({ url }) => (url === source!.url) === isSame)!, 'local'),
    );
    return compareSides(ours, theirs, options, progress);
  });

export const measureRemoteShovels = (options: Options, progress: ProgressLine): Promise<Figure[]> =>
  withBrokers(2, progress, async ([warren, ...farWarrens], [rabbit, ...farRabbits]) => {
    const figures: Figure[] = [];
    for (const direction of ['to', 'from'] as const) {
      const ours = [...farWarrens, ...farRabbits].flatMap((far) => remoteSides(warren!, direction, far));
      const theirs = farRabbits.flatMap((far) => remoteSides(rabbit!, direction, far));
      figures.push(...(await compareSides(ours, theirs, options, progress)));
    }
    return figures;
  });

function localSide(home: Broker, how: string, target: Queue, protocol: string): Side {
  return {
    name: `local shovel, ${home.product}, ${how}`,
    home,
    pids: home.pids,
    source: home.queues[0]!,
    target,
    protocol,
  };
}

function remoteSides(home: Broker, direction: 'to' | 'from', far: Broker): Side[] {
  const [from, to] = direction === 'to' ? [home, far] : [far, home];
  return home.protocols.map((protocol) => ({
    name: `shovel of ${home.product}${home.protocols.length > 1 ? ` (${protocol})` : ''} ${direction} ${far.product}`,
    home,
    pids: [...home.pids, ...far.pids],
    source: from.queues[0]!,
    target: to.queues[0]!,
    protocol,
  }));
}

/** Runs `count` clusters of each product during `measure`. */
async function withBrokers(
  count: number,
  progress: ProgressLine,
  measure: (warrens: Broker[], rabbits: Broker[]) => Promise<Figure[]>,
): Promise<Figure[]> {
  progress.show('bridges · starting the clusters for shovels');
  const settings = { shards: `${nodesCount}`, 'shards.per.node': '0', 'bridges.allow': 'loopback' };
  const warrens: LocalCluster[] = [];
  const rabbits = existsSync(rabbitServer) ? Array.from({ length: count }, () => new RabbitCluster()) : [];
  if (rabbits.length === 0) progress.warn(`there is no ${rabbitServer} to compare with; set RABBITMQ_SERVER`);
  // Ctrl-C does not reach RabbitMQ's process groups.
  const interrupt = () => void Promise.all(rabbits.map((rabbit) => rabbit.stop())).then(() => process.exit(130));
  process.once('SIGINT', interrupt);
  try {
    while (warrens.length < count) warrens.push(await LocalCluster.start({ settings }));
    for (const rabbit of rabbits) await rabbit.start(nodesCount, ['rabbitmq_shovel']);
    const theirs = await Promise.all(rabbits.map(prepareRabbit));
    return await measure(await Promise.all(warrens.map(prepareWarren)), theirs);
  } finally {
    process.off('SIGINT', interrupt);
    await Promise.all([...rabbits, ...warrens].map((cluster) => cluster.stop()));
  }
}

/** The API does not tell a queue's shard. Here each node leads one shard, so the leader tells it. */
async function prepareWarren({ nodes, pids }: LocalCluster): Promise<Broker> {
  const node = nodes[0]!;
  await followersOnceStable([], () => askViews([node.http]), waitMillisecondsMax);
  const leaders = async () => new Set((await statusOf(node)).placements.map(({ leader }) => leader));
  await until('each node leads a shard', async () => (await leaders()).size === nodesCount);
  const queues = (await declareQueues(node, 8 * nodesCount)).map(({ name, leader }) => {
    const { url, http } = nodes.find((one) => leader.endsWith(one.name))!;
    return { name, url, http };
  });
  return { product: warrenProduct, pids, queues, protocols: ['local'] };
}

/** The node that declares the queues leads them. */
async function prepareRabbit({ nodes }: RabbitCluster): Promise<Broker> {
  const node = nodes[0]!;
  const product = await productAt(node.url);
  const queues = (await declareQueues(node, 2)).map(({ name }) => ({ ...node, name }));
  const hasLocal = product.localeCompare('RabbitMQ 4.2', 'en', { numeric: true }) >= 0;
  return {
    product,
    pids: nodes.map(({ pid }) => pid),
    queues,
    protocols: hasLocal ? ['amqp091', 'local'] : ['amqp091'],
  };
}

async function declareQueues({ url, http }: Node, count: number) {
  const client = await Client.connect(url);
  await prepareQueues(client, queueNames(count), 'quorum').finally(() => client.close());
  let rows: { name: string; leader: string; members?: string[] }[] = [];
  await until('each queue has three replicas', async () => {
    rows = JSON.parse(await askApi(http, 'GET', 'queues'));
    return rows.filter(({ members }) => members?.length === nodesCount).length === count;
  });
  return rows;
}

async function compareSides(ours: Side[], theirs: Side[], options: Options, progress: ProgressLine) {
  const sides = [...ours, ...theirs].map((side) => ({ ...side, rates: [] as number[], costs: [] as number[] }));
  for (const side of sides) {
    const work = async () => (await runRound(side, options)).cost;
    await warmUp(`bridges · ${side.name}`, progress, work, options.warmUpSeconds ?? longSecondsMax);
  }
  for (let at = 1; at <= options.runs; at++)
    for (const side of sides) {
      progress.show(`bridges · ${side.name} · run ${at}/${options.runs}`);
      const { rate, cost } = await runRound(side, options);
      side.rates.push(rate);
      side.costs.push(cost);
    }
  const fastest = Math.max(0, ...sides.slice(ours.length).map(({ rates }) => median(rates)));
  return sides.flatMap(({ name, pids, rates, costs }, at): Figure[] => [
    { work: name, value: median(rates), unit: 'messages/s' },
    { work: `  processor time of ${pids.length} nodes`, value: median(costs), unit: 'us/message' },
    ...(at < ours.length && fastest > 0
      ? [{ work: "  beside RabbitMQ's faster protocol", value: median(rates) / fastest, unit: 'ratio' }]
      : []),
  ]);
}

async function runRound({ name, home, pids, source, target, protocol }: Side, options: Options) {
  const [messages, bodyBytes] = [options.messages ?? 100_000, options.size ?? 1024];
  const shape = { window: 2000, prefetch: 2000, publishers: 1, consumers: 0, queues: 1, queueType: 'quorum' };
  await drive({ ...shape, urls: [source.url], messages, bodyBytes }, [source.name]);
  await calmDisk();
  const endOf = (end: string, queue: Queue) => ({
    [`${end}-uri`]: home.queues.includes(queue) ? 'amqp://' : queue.url,
    [`${end}-protocol`]: home.queues.includes(queue) ? protocol : 'amqp091',
    [`${end}-queue`]: queue.name,
  });
  const value = {
    ...endOf('src', source),
    ...endOf('dest', target),
    'ack-mode': 'on-confirm',
  };
  const { http } = home.queues[0]!;
  const [atSource, client] = [await Client.connect(source.url), await Client.connect(target.url)];
  try {
    const { seconds, processorMilliseconds } = await usageOf(pids, async () => {
      await askApi(http, 'PUT', parameter, { value });
      await until(`${name} has moved the backlog`, async () => (await client.countReady(target.name)) >= messages);
    });
    let [arrived, settled] = [0, 0];
    client.onDelivery = () => arrived++;
    client.onTurn = () => arrived > settled && client.settleUpTo((settled = arrived));
    await client.consume(target.name, shape.prefetch);
    await until(`${name} has delivered the backlog`, async () => arrived >= messages);
    await askApi(http, 'DELETE', parameter);
    // The next backlog must not meet this shovel.
    await calmDisk();
    const left = (await atSource.countReady(source.name)) + (await client.countReady(target.name));
    if (arrived + left !== messages) throw new Error(`${name}: ${arrived} of ${messages} arrived, ${left} are left`);
    return { rate: messages / seconds, cost: (1000 * processorMilliseconds) / messages };
  } finally {
    await Promise.all([atSource.close(), client.close()]);
  }
}

async function until(what: string, isSo: () => Promise<boolean>): Promise<void> {
  for (const began = performance.now(); !(await isSo()); await sleep(pollMilliseconds))
    if (performance.now() - began > waitMillisecondsMax) throw new Error(`timeout while waiting until ${what}`);
}
