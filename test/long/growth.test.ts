// A cluster with data of release 0.1 grows from three nodes to nine in three zones, under load, and then loses a zone.

import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster, type LocalNode, packageFolder } from '../../chaos/local-cluster.ts';
import { Workload } from '../../chaos/workload.ts';
import { buildReleased, isReleaseMissing, releases } from '../e2e/released.ts';
import { expectClean, expectConfirms, publishTo } from '../e2e/support.ts';
import { checkHistory, History } from '../history.ts';

const nodesMax = 9;
/** For machines that other programs use too. */
const startMillisecondsMax = 90_000;
const spreadMillisecondsMax = 150_000;

interface Status {
  readonly nodes: readonly { readonly state: string; readonly zone: string }[];
  readonly placements: readonly { readonly voters: readonly number[]; readonly target: readonly number[] | null }[];
  readonly zones: { readonly losses: readonly object[]; readonly waitsFor: string | null };
  readonly groups: readonly { readonly name: string; readonly lag: readonly { readonly learns: boolean }[] }[];
}

const zoneOf = (node: number): string => 'abc'[(node - 1) % 3]!;
const statusOf = async (node: LocalNode) => (await (await fetch(`${node.http}/cluster`)).json()) as Status;

describe.skipIf(isReleaseMissing(releases['0.1']))('a cluster of release 0.1', { timeout: 500_000 }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'warren-released-'));
  const data = mkdtempSync(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'warren-growth-'));
  const upgraded = new Set<number>();
  let cluster: LocalCluster;

  beforeAll(async () => {
    const released = { node: process.execPath, script: buildReleased(folder, releases['0.1']) };
    const present = { node: process.execPath, script: join(packageFolder(), 'dist', 'node', 'main.js') };
    const launchOf = ({ number }: LocalNode) =>
      upgraded.has(number)
        ? { flags: [], environment: { WARREN_NODE_ZONE: zoneOf(number) }, program: present }
        : { flags: [], environment: {}, program: released };
    cluster = await LocalCluster.start({ launchOf, settingsOf: () => ({ 'data.folder': data }) });
  });
  afterAll(async () => {
    await cluster?.stop('SIGKILL');
    for (const one of [folder, data]) rmSync(one, { recursive: true, force: true });
  });

  async function upgrade(node: LocalNode): Promise<void> {
    await node.kill('SIGTERM');
    upgraded.add(node.number);
    node.start();
    await cluster.waitHealthy([node], startMillisecondsMax);
  }

  async function grow(): Promise<void> {
    const contacts = cluster.nodes.map(({ peerPort }) => `127.0.0.1:${peerPort}`).join(',');
    const number = cluster.nodes.length + 1;
    const node = cluster.add(number, await freePorts(3), { 'cluster.join': contacts, 'data.folder': data });
    upgraded.add(number);
    node.start();
    await cluster.waitHealthy([node], startMillisecondsMax);
  }

  /** What is still in the way before a zone may be lost; empty: nothing. */
  async function obstacles(): Promise<readonly unknown[]> {
    const { nodes, placements, zones } = await statusOf(cluster.nodes[0]!);
    const moving = placements.filter(({ target }) => target !== null);
    const missing = placements.length < 2 * nodesMax ? [`${placements.length} shards`] : [];
    const outside = nodes.filter(({ state, zone }) => state !== 'member' || zone === '');
    return [...missing, ...moving, ...outside, ...zones.losses, ...(zones.waitsFor === null ? [] : [zones.waitsFor])];
  }

  it('grows to nine nodes in three zones, and loses one of them without losing a message', async ({ onTestFailed }) => {
    onTestFailed(() => console.error(cluster.output(40)));
    const history = new History(() => performance.now());
    const run = `growth-${Date.now().toString(36)}`;
    const queues = Array.from({ length: 6 }, (_, i) => `${run}-${i}`);
    const load = { publishers: 3, consumers: 3, rate: 30, retry: true, requeueEvery: 101 };
    const workload = await Workload.start({ urls: cluster.urls, queues, run, ...load }, history);
    await expectConfirms(history, 100);
    for (const node of [...cluster.nodes]) await upgrade(node);
    await expectConfirms(history, 100);
    while (cluster.nodes.length < nodesMax) await grow();
    await expectConfirms(history, 100);
    await expect.poll(obstacles, { timeout: spreadMillisecondsMax, interval: 500 }).toEqual([]);

    const { placements } = await statusOf(cluster.nodes[0]!);
    for (const { voters } of placements) expect(new Set(voters.map(zoneOf)).size).toBe(3);
    // Only the leader of the metadata knows its learners, and the leadership may be on its way to another node.
    const learners = async () =>
      (await Promise.all(cluster.nodes.map(statusOf)))
        .flatMap(({ groups }) => groups.filter(({ name, lag }) => name === 'meta' && lag.length > 0))
        .map(({ lag }) => lag.filter(({ learns }) => learns).length);
    await expect.poll(learners, { interval: 500 }).toEqual([2]);

    const lost = cluster.nodes.filter(({ number }) => zoneOf(number) === 'b');
    await Promise.all(lost.map((node) => node.kill()));
    const left = cluster.nodes.filter((node) => !lost.includes(node));
    const probes = Array.from({ length: 20 }, (_, i) => `${run}-probe-${i}`);
    // A first attempt may meet the elections.
    const works = async () => Promise.all(left.map((node) => publishTo(node, probes))).then(() => true, String);
    await expect.poll(works, { timeout: 60_000, interval: 500 }).toBe(true);
    await expectConfirms(history, 100);

    for (const node of lost) node.start();
    await cluster.waitHealthy(cluster.nodes, startMillisecondsMax);
    await expectConfirms(history, 100);
    history.calm();
    const drained = await workload.finish();
    expectClean({ ...drained, verdict: checkHistory(history.events) }, 500);
  });
});
