// What several processes for each node cost, with clusters of its own: processor time of a message with as much load for each process as with one, of a
// consumer at a process without a replica, of an idle process among many; and how long declarations wait after all processes of a node have died.

import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster, type LocalNode } from '../../chaos/local-cluster.ts';
import { missingProcesses, processesOf, statusOf } from '../e2e/whole-nodes.ts';
import { Client } from './client.ts';
import { queueNames, runLoad } from './load.ts';
import type { Options } from './options.ts';
import { processorMicroseconds } from './processor-time.ts';
import { median, milliseconds, type ProgressLine, tableText } from './report.ts';

const startMillisecondsMax = 300_000;
const nodesCount = 3;
const manyProcesses = 8;
const warmUps = 2;
const messagesDefault = 20_000;
const idleMilliseconds = 20_000;
const watchedMilliseconds = 4_000;
/** Publishers, consumers and queues for each process. */
const pairsPerProcess = 2;
const shape = { bodyBytes: 1024, window: 500, prefetch: 500, queueType: 'quorum' };

/** Microseconds of processor time for each message, one figure for each run. */
type Costs = readonly number[];

/** Starts a cluster, and waits until all processes have their share of it. */
async function start(processes: number, nodes = nodesCount, settings: Readonly<Record<string, string>> = {}) {
  const portsCount = 3 * nodes;
  const ports = (await freePorts(processes * portsCount)).slice(0, portsCount);
  const own = { 'node.processes': `${processes}`, 'process.port.step': `${portsCount}` };
  const cluster = await LocalCluster.create({ ports, settings: { ...own, ...settings } });
  for (const node of cluster.nodes) node.start();
  await cluster.waitHealthy(cluster.nodes, startMillisecondsMax);
  await settled(cluster.nodes[0]!, processes * nodes);
  return cluster;
}

async function settled(witness: LocalNode, processes: number): Promise<void> {
  const until = performance.now() + startMillisecondsMax;
  while ((await missingProcesses(witness, processes)).length > 0) {
    if (performance.now() > until) throw new Error(`the cluster has not become ${processes} processes in time`);
    await sleep(500);
  }
}

const pidsOf = async ({ nodes }: LocalCluster) => processesOf(await statusOf(nodes[0]!)).map(({ pid }) => pid);

/** Runs each load in turn, so that a machine whose speed drifts affects all equally. */
async function inTurn(runs: number, loads: readonly (() => Promise<number>)[]): Promise<readonly Costs[]> {
  const costs: number[][] = loads.map(() => []);
  for (let run = -warmUps; run < runs; run++)
    for (const [i, load] of loads.entries()) {
      const cost = await load();
      if (run >= 0) costs[i]!.push(cost);
    }
  return costs;
}

async function costOf(cluster: LocalCluster, urls: readonly string[], pairs: number, messages: number) {
  const pids = await pidsOf(cluster);
  const before = processorMicroseconds(pids);
  await runLoad({ ...shape, urls, messages, publishers: pairs, consumers: pairs, queues: pairs });
  return (processorMicroseconds(pids) - before) / messages;
}

/** The longest declaration at the first node after all processes of the last one were killed. */
async function declareAfterDeath(cluster: LocalCluster): Promise<number> {
  const [first, last] = [cluster.nodes[0]!, cluster.nodes.at(-1)!];
  // Nodes dial a peer that dies right after its start less often, and so notice its death later.
  await sleep(watchedMilliseconds);
  const client = await Client.connect(first.url);
  const victims = (await statusOf(first)).nodes.find(({ name }) => name === last.name)!.processes!;
  for (const { pid } of victims) process.kill(pid, 'SIGKILL');
  const killedAt = performance.now();
  let longest = 0;
  while (performance.now() - killedAt < watchedMilliseconds) {
    const begun = performance.now();
    const [name] = queueNames(1) as [string];
    await client.declareQueue(name, {});
    longest = Math.max(longest, performance.now() - begun);
    client.deleteQueue(name);
  }
  await client.close();
  await settled(first, 2 * nodesCount);
  return longest;
}

/** The parts of the suite, each with clusters of its own. */
const parts: Readonly<Record<string, (bench: Bench) => Promise<string>>> = {
  messages: async ({ begin, messages, runs }) => {
    const [one, two] = [await begin(1), await begin(2)];
    const load = (cluster: LocalCluster, processes: number) => () =>
      costOf(cluster, cluster.urls, pairsPerProcess * nodesCount * processes, messages * nodesCount * processes);
    const [oneProcess, twoProcesses] = (await inTurn(runs, [load(one, 1), load(two, 2)])) as [Costs, Costs];
    return beside(twoProcesses, oneProcess);
  },
  consumers: async ({ begin, messages, runs }) => {
    // One shard has replicas on three of four nodes.
    const four = await begin(1, nodesCount + 1, { shards: '1', 'shards.per.node': '0' });
    const { placements } = await statusOf(four.nodes[0]!);
    const [{ voters, leader }] = placements as [(typeof placements)[0]];
    const urlOf = (is: (node: number) => boolean) => four.nodes.find(({ number }) => is(number))!.url;
    const leading = urlOf((node) => node === leader);
    const consumeAt = (url: string) => () => costOf(four, [leading, url], 1, messages * nodesCount);
    const [atFollower, withoutReplica] = (await inTurn(runs, [
      consumeAt(urlOf((node) => node !== leader && voters.includes(node))),
      consumeAt(urlOf((node) => !voters.includes(node))),
    ])) as [Costs, Costs];
    return beside(withoutReplica, atFollower);
  },
  deaths: async ({ begin, runs }) => {
    const cluster = await begin(2);
    const times: number[] = [];
    for (let run = 0; run < runs; run++) times.push(await declareAfterDeath(cluster));
    return `median ${milliseconds(median(times))} ms, max ${milliseconds(Math.max(...times))}`;
  },
  idle: async ({ begin }) => {
    const pids = await pidsOf(await begin(manyProcesses));
    const before = processorMicroseconds(pids);
    await sleep(idleMilliseconds);
    const percent = (processorMicroseconds(pids) - before) / pids.length / (10 * idleMilliseconds);
    return `${percent.toFixed(1)} % of a core`;
  },
};

const titles: Readonly<Record<string, string>> = {
  messages: 'nodes with two processes beside nodes with one, each process with the same load',
  consumers: 'a consumer at a process without a replica beside one at a follower',
  deaths: 'longest declaration after the death of both processes of a node',
  idle: `one of ${manyProcesses * nodesCount} idle processes`,
};

interface Bench {
  /** For each process of a node in each run. */
  readonly messages: number;
  readonly runs: number;
  readonly begin: (...options: Parameters<typeof start>) => Promise<LocalCluster>;
}

/** Returns the results by the titles of the parts. */
export async function measureProcesses(
  { messages, runs, trials }: Pick<Options, 'messages' | 'runs' | 'trials'>,
  progress: ProgressLine,
): Promise<Readonly<Record<string, string>>> {
  const results: Record<string, string> = {};
  for (const [name, measurePart] of Object.entries(parts)) {
    if (trials.length > 0 && !trials.includes(name)) continue;
    progress.show(`processes · ${name}`);
    const clusters: LocalCluster[] = [];
    const begin: Bench['begin'] = async (...options) => {
      const cluster = await start(...options);
      clusters.push(cluster);
      return cluster;
    };
    try {
      results[titles[name]!] = await measurePart({ messages: messages ?? messagesDefault, runs, begin });
    } finally {
      for (const cluster of clusters) await cluster.stop();
    }
  }
  return results;
}

const beside = (cost: Costs, other: Costs): string =>
  `${(median(cost) / median(other)).toFixed(2)} ×: ${median(cost).toFixed(1)} µs of processor time a message, ${median(other).toFixed(1)} there`;

export const processesText = (results: Readonly<Record<string, string>>): string =>
  tableText(['several processes', ''], Object.entries(results));
