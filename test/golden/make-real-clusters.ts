// Writes the golden clusters of `real-clusters.ts`:
//
//   held        formed by the previous release, and then run by this release during a held upgrade
//   upgraded    the same cluster after `upgrade finish`. Its logs have every entry since the cluster was formed
//   encrypted   formed by this release, with encryption at rest on every node

import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { LocalCluster, type LocalNode } from '../../chaos/local-cluster.ts';
import type { Release } from '../e2e/released.ts';
import { until } from '../interop/brokers.ts';
import { runLine } from '../support/command-line.ts';
import { fillEarlyFeatures, fillLateFeatures, fillScene, goldenLargeBytes, startSite } from './backup-scene.ts';
import { type Files, goldenPath, readDataFolder, writeNode } from './folders.ts';
import { encryptedSettings, plainSettings, secretEnvironment, startSiteOn } from './real-clusters.ts';
import { withReleaseBuild } from './release-build.ts';
import { askNode } from './topics-scene.ts';

const launchOf = () => ({ flags: [], environment: secretEnvironment });
const plain = { settings: plainSettings, launchOf };

export async function makeRealClusters(release: string, previous: Release): Promise<void> {
  const held = await startSiteOn(await withReleaseBuild(previous, formHeldCluster), plain);
  const early = await fillEarlyFeatures(held, goldenLargeBytes);
  const heldFolders = await stopAndRead(held.cluster);
  await early.end();
  save(`${release}/held`, heldFolders, early.facts);

  const upgraded = await startSiteOn(heldFolders, plain);
  await warren(upgraded.cluster, 'upgrade finish');
  const late = await fillLateFeatures(upgraded);
  save(`${release}/upgraded`, await stopAndRead(upgraded.cluster), { ...early.facts, ...late.facts });
  await late.end();

  await makeEncrypted(`${release}/encrypted`);
}

/** Forms a cluster with the release compiled in `dist`, holds its next upgrade, and returns its data folders. */
async function formHeldCluster(dist: string): Promise<Files[]> {
  const program = { node: process.execPath, script: join(dist, 'node/main.js') };
  const cluster = await LocalCluster.start({ ...plain, program, settingsOf: () => ({ 'kafka.port': '0' }) });
  await warren(cluster, 'upgrade hold --hours 48');
  // The new release must convert this topic when the upgrade becomes final.
  await askNode(cluster.nodes[0]!, 'PUT', 'stream/super-streams/%2F/regions', { 'binding-keys': 'eu,us' });
  return stopAndRead(cluster);
}

async function makeEncrypted(name: string): Promise<void> {
  const site = await startSite({ settings: encryptedSettings, launchOf });
  const [first, , third] = site.cluster.nodes as [LocalNode, LocalNode, LocalNode];
  // A short retention makes the stream groups close their ranges, which then become segments.
  await askNode(first, 'PUT', 'topics/%2F/brief', { partitions: 6, settings: { 'retention.ms': '1000' } });
  // Node 3 misses the scene, and has to install snapshots with live entries.
  await third.stop();
  const { facts, end } = await fillScene(site, goldenLargeBytes);
  const fillers = ['brief-0', 'brief-1', 'brief-2', 'filler-1', 'filler-2'];
  for (const queue of fillers.slice(3))
    await askNode(first, 'PUT', `queues/%2F/${queue}`, { durable: true, arguments: { 'x-max-length': 1 } });
  for (let round = 0; round < 120; round++)
    for (const queue of fillers) await askNode(first, 'POST', `queues/%2F/${queue}/messages`, { round });
  await sleep(5_000);
  third.start();
  await site.cluster.waitHealthy();
  const hasFile = (ending: string) =>
    readdirSync(third.folder, { recursive: true, encoding: 'utf8' }).some((path) => path.endsWith(ending));
  await until(() => hasFile('.kept') && hasFile('.range'));
  save(name, await stopAndRead(site.cluster), facts);
  await end();
}

async function warren({ nodes }: LocalCluster, line: string): Promise<void> {
  const { code, errors } = await runLine(line, { WARREN_CLI_HTTP: nodes[0]!.http });
  if (code !== 0) throw new Error(`"warren ${line}" exited with ${code}: ${errors}`);
}

/** Kills the nodes instead of stopping them, so that the data keeps the leases of connected clients. */
async function stopAndRead(cluster: LocalCluster): Promise<Files[]> {
  // Gives the followers time to store the last entries.
  await sleep(1_000);
  await Promise.all(cluster.nodes.map((node) => node.kill()));
  const folders = cluster.nodes.map((node) => readDataFolder(node.folder));
  await cluster.stop();
  return folders;
}

function save(name: string, folders: readonly Files[], facts: object): void {
  for (const [i, files] of folders.entries()) writeNode(name, i + 1, files);
  writeFileSync(goldenPath(name, 'facts.json'), `${JSON.stringify({ ...facts, savedAt: Date.now() }, null, 2)}\n`);
}
