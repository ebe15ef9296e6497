// The nodes of a cluster go from one process to two and back, and processes and a whole node die, all under load.

import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster, type LocalNode } from '../../chaos/local-cluster.ts';
import { Workload } from '../../chaos/workload.ts';
import { expectClean, expectConfirms } from '../e2e/support.ts';
import { killWholeNode, missingProcesses, processesOf, statusOf } from '../e2e/whole-nodes.ts';
import { checkHistory, History } from '../history.ts';

const startMillisecondsMax = 180_000;
const spreadMillisecondsMax = 240_000;
/** AMQP, HTTP and peers of three nodes. */
const portsCount = 9;

let cluster: LocalCluster;
let processes = 1;

beforeAll(async () => {
  const ports = await freePorts(2 * portsCount);
  const settings = { 'kafka.port': '0', 'process.port.step': `${portsCount}` };
  const launchOf = () => ({ flags: [], environment: { WARREN_NODE_PROCESSES: `${processes}` } });
  cluster = await LocalCluster.create({ ports: ports.slice(0, portsCount), settings, launchOf });
  for (const node of cluster.nodes) node.start();
  await cluster.waitHealthy(cluster.nodes, startMillisecondsMax);
}, 200_000);
afterAll(async () => {
  await cluster?.stop();
});

async function restartWith(count: number): Promise<void> {
  processes = count;
  for (const node of cluster.nodes) {
    await node.kill('SIGTERM');
    node.start();
    await cluster.waitHealthy([node], startMillisecondsMax);
  }
}

it('loses no confirmed message while nodes get and lose processes, and processes and a node die', {
  timeout: 1_200_000,
}, async ({ onTestFailed }) => {
  onTestFailed(() => console.error(cluster.output(60)));
  const history = new History(() => performance.now());
  const run = `processes-${Date.now().toString(36)}`;
  const queues = Array.from({ length: 6 }, (_, i) => `${run}-${i}`);
  const load = { publishers: 3, consumers: 6, rate: 30, retry: true, requeueEvery: 101 };
  const workload = await Workload.start({ urls: cluster.urls, queues, run, ...load }, history);
  const waiting = { timeout: spreadMillisecondsMax, interval: 500 };
  await expectConfirms(history, 100);

  const [first, second, third] = cluster.nodes as [LocalNode, LocalNode, LocalNode];
  await restartWith(2);
  await expect.poll(() => missingProcesses(first, 2 * cluster.nodes.length), waiting).toEqual([]);
  const status = await statusOf(first);
  expect(status.nodes.map(({ name }) => name)).toEqual(['n1', 'n2', 'n3']);
  for (const { voters } of status.placements) expect(new Set(voters).size, 'nodes of a shard').toBe(3);

  // A further process, and then a first one.
  for (const name of ['n1/2', 'n2']) {
    const victim = processesOf(await statusOf(third)).find((one) => one.name === name)!;
    process.kill(victim.pid, 'SIGKILL');
    await expect.poll(() => cluster.nodes.every((node) => node.isRunning)).toBe(true);
    const isBack = async () =>
      processesOf(await statusOf(third)).some((one) => one.name === name && one.up && one.pid !== victim.pid);
    await expect.poll(isBack, waiting).toBe(true);
    await cluster.waitHealthy(cluster.nodes, startMillisecondsMax);
    await expectConfirms(history, 100);
  }

  await killWholeNode(second);
  await sleep(2_000);
  second.start();
  await cluster.waitHealthy(cluster.nodes, startMillisecondsMax);
  await expectConfirms(history, 100);

  await restartWith(1);
  await expect.poll(() => missingProcesses(first, cluster.nodes.length), waiting).toEqual([]);
  await expectConfirms(history, 100);
  history.calm();
  const drained = await workload.finish();
  expectClean({ ...drained, verdict: checkHistory(history.events) }, 500);
});
