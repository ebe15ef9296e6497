// Three nodes with data of an old release are upgraded and get four processes each, under load. Then one of them dies with all its processes, and the
// folder of one is lost.

import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { openConnection } from '../../chaos/client.ts';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster, type LocalNode, packageFolder } from '../../chaos/local-cluster.ts';
import { Workload } from '../../chaos/workload.ts';
import { buildReleased, isReleaseMissing, releases } from '../e2e/released.ts';
import { expectClean, expectConfirms, publishTo } from '../e2e/support.ts';
import { killWholeNode, missingProcesses, statusOf } from '../e2e/whole-nodes.ts';
import { checkHistory, History } from '../history.ts';

const processesPerNode = 4;
const shards = 4;
/** AMQP, HTTP and peers of three nodes. */
const portsCount = 9;
/** For machines that other programs use too. */
const startMillisecondsMax = 120_000;
const spreadMillisecondsMax = 240_000;

describe.skipIf(isReleaseMissing(releases['0.1-early']))(
  'nodes with data of an old release',
  { timeout: 900_000 },
  () => {
    const folder = mkdtempSync(join(tmpdir(), 'warren-released-'));
    const data = mkdtempSync(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'warren-cores-'));
    const upgraded = new Set<LocalNode>();
    let cluster: LocalCluster;

    beforeAll(async () => {
      const released = { node: process.execPath, script: buildReleased(folder, releases['0.1-early']) };
      const present = { node: process.execPath, script: join(packageFolder(), 'dist', 'node', 'main.js') };
      const environment = {
        WARREN_NODE_PROCESSES: `${processesPerNode}`,
        WARREN_PROCESS_PORT_STEP: `${portsCount}`,
        // The cluster keeps its shards, which is one replica for each process.
        WARREN_SHARDS_PER_NODE: '0',
      };
      const launchOf = (node: LocalNode) =>
        upgraded.has(node)
          ? { flags: [], environment, program: present }
          : { flags: [], environment: {}, program: released };
      const settingsOf = () => ({ shards: `${shards}`, 'data.folder': data });
      const ports = (await freePorts(processesPerNode * portsCount)).slice(0, portsCount);
      cluster = await LocalCluster.create({ ports, launchOf, settingsOf });
      for (const node of cluster.nodes) node.start();
      await cluster.waitHealthy(cluster.nodes, startMillisecondsMax);
    }, 300_000);
    afterAll(async () => {
      await cluster?.stop();
      for (const one of [folder, data]) rmSync(one, { recursive: true, force: true });
    });

    async function upgrade(node: LocalNode): Promise<void> {
      await node.kill('SIGTERM');
      upgraded.add(node);
      node.start();
      await cluster.waitHealthy([node], startMillisecondsMax);
    }

    /** Takes all messages of a queue. */
    async function take(node: LocalNode, queue: string): Promise<string[]> {
      const connection = await openConnection(node.url, 10);
      const channel = await connection.createChannel();
      const bodies: string[] = [];
      for (;;) {
        const message = await channel.get(queue, { noAck: true });
        if (message === false) break;
        bodies.push(message.content.toString());
      }
      await connection.close();
      return bodies;
    }

    it('loses nothing while they get four processes each, and while one dies as a whole', async ({ onTestFailed }) => {
      onTestFailed(() => console.error(cluster.output(40)));
      const history = new History(() => performance.now());
      const run = `cores-${Date.now().toString(36)}`;
      const queues = Array.from({ length: 4 }, (_, i) => `${run}-${i}`);
      const load = { publishers: 2, consumers: 4, rate: 20, retry: true, requeueEvery: 101 };
      const [first, second, third] = cluster.nodes as [LocalNode, LocalNode, LocalNode];
      // These wait through everything that follows.
      const waiting = Array.from({ length: 8 }, (_, i) => `${run}-old-${i}`);
      await publishTo(first, waiting);
      const workload = await Workload.start({ urls: cluster.urls, queues, run, ...load }, history);
      await expectConfirms(history, 100);

      for (const node of cluster.nodes) await upgrade(node);
      await expectConfirms(history, 100);
      const missing = () => missingProcesses(first, processesPerNode * cluster.nodes.length);
      await expect.poll(missing, { timeout: spreadMillisecondsMax, interval: 500 }).toEqual([]);
      const status = await statusOf(first);
      expect(status.nodes.map(({ name }) => name)).toEqual(['n1', 'n2', 'n3']);
      expect(status.placements.length).toBe(shards);
      for (const { voters } of status.placements) expect(new Set(voters).size, 'nodes of a shard').toBe(3);
      await expectConfirms(history, 100);

      await killWholeNode(second);
      const probes = Array.from({ length: 12 }, (_, i) => `${run}-probe-${i}`);
      // A first attempt may meet the elections.
      const works = async () =>
        Promise.all([first, third].map((node) => publishTo(node, probes))).then(() => true, String);
      await expect.poll(works, { timeout: 60_000, interval: 500 }).toBe(true);
      await expectConfirms(history, 100);

      // One of its processes finds no data: it leaves for good, and joins again.
      rmSync(join(data, second.name, 'processes', '2'), { recursive: true });
      second.start();
      await expect.poll(missing, { timeout: spreadMillisecondsMax, interval: 500 }).toEqual([]);
      await cluster.waitHealthy(cluster.nodes, startMillisecondsMax);
      for (const queue of waiting) expect(await take(second, queue)).toEqual(['through n1']);
      await expectConfirms(history, 100);
      history.calm();
      const drained = await workload.finish();
      expectClean({ ...drained, verdict: checkHistory(history.events) }, 500);
    });
  },
);
