// Real nodes open the golden clusters that real nodes of release 0.3 wrote, and clients of each protocol find their data.

import { readFileSync } from 'node:fs';
import { afterEach, expect, test, vi } from 'vitest';
import { shimEnvironment, shimFlags } from '../../chaos/shim/send-orders.ts';
import { shardVersions } from '../../cluster/machine/versions.ts';
import { expectEarlyFeatures, expectScene, goldenLargeBytes, type Site } from '../golden/backup-scene.ts';
import { goldenPath, readNode } from '../golden/folders.ts';
import {
  encryptedSettings,
  plainSettings,
  type SavedFacts,
  secretEnvironment,
  startSiteOn,
} from '../golden/real-clusters.ts';
import { askNode } from '../golden/topics-scene.ts';
import { runLine } from '../support/command-line.ts';
import { root } from '../support/root.ts';

/** Long enough for the SQS visibility timeout and the open Kafka transaction to expire. */
const openedAfterMilliseconds = 2 * 3_600_000;

let site: Site;
afterEach(async () => {
  vi.useRealTimers();
  await site?.cluster.stop();
});

const ask = (path: string) => askNode(site.cluster.nodes[0]!, 'GET', path);

/** Sets the clocks of the nodes and of this process back, because messages and offsets expire, and SQS signs the time. */
async function open(name: string, settings: Record<string, string>) {
  const facts: SavedFacts = JSON.parse(readFileSync(goldenPath(name, 'facts.json'), 'utf8'));
  const now = facts.savedAt + openedAfterMilliseconds;
  const clock = shimEnvironment({ folder: root, disk: null, clockMilliseconds: now - Date.now(), redirects: {} });
  vi.useFakeTimers({ toFake: ['Date'], now, shouldAdvanceTime: true });
  const folders = [1, 2, 3].map((node) => readNode(name, node));
  const launchOf = () => ({ flags: shimFlags(), environment: { ...clock, ...secretEnvironment } });
  site = await startSiteOn(folders, { settings, launchOf });
  // A new leader lets an expired visibility timeout run for a grace period.
  await expect.poll(() => ask('queues/%2F/jobs.fifo')).toMatchObject({ messages_ready: 3 });
  return { facts, folders };
}

async function expectUpgraded(): Promise<void> {
  await expect.poll(() => ask('upgrade')).toMatchObject({ state: 'none', machine_version: shardVersions.length });
  expect(JSON.stringify(await ask('audit'))).toContain('clerk');
  // A node that cannot read a file would copy the data from its peers, and only its log would show that.
  const lines = site.cluster.output(Number.POSITIVE_INFINITY).split('\n');
  expect(lines.filter((line) => /"level":[56]0|damage|rebuil|halt|malformed/.test(line))).toEqual([]);
}

test('an encrypted cluster has all its data', async () => {
  const { facts, folders } = await open('0.3/encrypted', encryptedSettings);
  const files = folders.flatMap((folder) => [...folder]);
  for (const kind of [/\.kept$/, /\.range$/, /^store\/snapshots\//, /^store\/streams\/snapshots\//])
    expect(
      files.some(([path]) => kind.test(path)),
      `${kind}`,
    ).toBe(true);
  expect(files.filter(([, bytes]) => bytes.includes('order 3'))).toEqual([]);
  await expectScene(site, facts, goldenLargeBytes);
  await expectUpgraded();
});

test('a cluster that release 0.2 formed has all its data', async () => {
  const { facts, folders } = await open('0.3/upgraded', plainSettings);
  expect([...folders[0]!.values()].some((bytes) => bytes.includes('order 3'))).toBe(true);
  await expectScene(site, facts, goldenLargeBytes);
  expect(await ask('topics/%2F/regions')).toMatchObject({ partitions: 2 });
  await expectUpgraded();
});

test('a held upgrade from release 0.2 stays held, and the cluster has all its data after `upgrade finish`', async () => {
  const { facts } = await open('0.3/held', plainSettings);
  await expect.poll(() => ask('upgrade')).toMatchObject({ state: 'held', machine_version: 11 });
  expect(await runLine('upgrade finish', { WARREN_CLI_HTTP: site.http })).toMatchObject({ code: 0 });
  await expectEarlyFeatures(site, facts, goldenLargeBytes);
  await expectUpgraded();
});
