// Five real nodes under load get five replicas, lose two nodes, and go back to three replicas.

import { Kafka, logLevel } from 'kafkajs';
import { expect, test } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import type { LocalNode } from '../../chaos/local-cluster.ts';
import { Workload } from '../../chaos/workload.ts';
import { expectClean, expectConfirms, publishTo, useCluster } from '../e2e/support.ts';
import { checkHistory, History } from '../history.ts';
import { runLine } from '../support/command-line.ts';

const [kafkaPort] = await freePorts(1);
/** What the operator has written into the settings since the cluster was formed. */
let edited: Record<string, string> = {};
const cluster = useCluster({
  nodes: 5,
  settings: {
    'audit.bytes.max': '8MiB',
    shards: '5',
    'shards.per.node': '1',
    'balance.milliseconds': '100',
    'node.dead.milliseconds': '3000',
  },
  settingsOf: (node) => (node === 1 ? { 'kafka.port': `${kafkaPort}` } : {}),
  launchOf: () => ({ flags: [], environment: edited }),
});

const warren = (line: string) => runLine(line, { WARREN_CLI_HTTP: cluster().nodes[0]!.http.slice('http://'.length) });
async function said(line: string): Promise<string> {
  const { code, out, errors } = await warren(line);
  expect(code, `${line}: ${out}${errors}`).toBe(0);
  return out;
}
const findings = async (): Promise<string[]> =>
  JSON.parse(await said('status --json')).findings.map(({ kind }: { readonly kind: string }) => kind);

/** The replicas of each partition, and the default for new topics, as Kafka's clients see them. */
async function kafkaFactors(): Promise<number[]> {
  const admin = new Kafka({ brokers: [`127.0.0.1:${kafkaPort}`], logLevel: logLevel.NOTHING }).admin();
  await admin.connect();
  try {
    const { topics } = await admin.fetchTopicMetadata({ topics: ['events'] });
    const resources = [{ type: 4, name: '1', configNames: ['default.replication.factor'] }];
    const configs = await admin.describeConfigs({ resources, includeSynonyms: false });
    const usual = Number(configs.resources[0]!.configEntries[0]!.configValue);
    return [...new Set([...topics[0]!.partitions.map(({ replicas }) => replicas.length), usual])];
  } finally {
    await admin.disconnect();
  }
}

const partitions = [0, 1, 2, 3, 4];
const written: string[] = [];
async function write(text: string): Promise<void> {
  for (const partition of partitions) await said(`publish events ${text} --partition ${partition}`);
  written.push(text);
}
async function expectRecords(): Promise<void> {
  for (const partition of partitions) {
    const rows = (await said(`get events --partition ${partition} --offset first --count 100 --json`))
      .trim()
      .split('\n');
    expect(rows.map((row) => JSON.parse(row).payload)).toEqual(written);
  }
}

test('five nodes with the replication raised to 5 lose two, and no message; then it is lowered again', async () => {
  const { nodes, urls } = cluster();
  const history = new History(() => performance.now());
  const queues = Array.from({ length: 5 }, (_, i) => `load-${i}`);
  const load = { publishers: 3, consumers: 3, rate: 30, retry: true, requeueEvery: 101 };
  const workload = await Workload.start({ urls, queues, run: 'replication', ...load }, history);
  await said(`topics create events --partitions ${partitions.length}`);
  await write('before');
  await expect.poll(findings).toContain('could-survive-more');
  expect(await kafkaFactors()).toEqual([3]);

  expect(await said('cluster replication 5 --wait 2m')).toBe(
    'replication 5: every shard (Raft group) has 5 replicas\n',
  );
  expect(await said('cluster status')).toContain('on 5 nodes each\nreplication 5');
  expect(await kafkaFactors()).toEqual([5]);
  await expect.poll(findings).not.toContain('could-survive-more');
  await write('raised');

  // Some shards were formed on both of these.
  const lost = nodes.slice(3);
  await Promise.all(lost.map((node) => node.kill()));
  const probes = Array.from({ length: 10 }, (_, i) => `probe-${i}`);
  // A first attempt may meet the elections.
  const works = (node: LocalNode) => publishTo(node, probes).then(() => true, String);
  for (const node of nodes.slice(0, 3)) await expect.poll(() => works(node)).toBe(true);
  await expectConfirms(history, 100);
  await write('without-two');
  await expectRecords();

  // One node comes back with the setting of the formation, the other with a value that the cluster never had.
  lost[0]!.start();
  edited = { WARREN_REPLICATION: '1' };
  lost[1]!.start();
  await cluster().waitHealthy(lost);
  expect(lost[1]!.output(1_000)).toContain('the replication setting is ignored');
  expect(await said('cluster replication 3 --wait 2m')).toBe(
    'replication 3: every shard (Raft group) has 3 replicas\n',
  );
  expect(await kafkaFactors()).toEqual([3]);
  await write('lowered');
  await expectRecords();
  await expectConfirms(history, 100);
  history.calm();
  expectClean({ ...(await workload.finish()), verdict: checkHistory(history.events) }, 200);
  const changes = (await said('audit --event setReplication --json')).match(/"replication": ?\d/g);
  expect(changes?.map((text) => text.at(-1)).sort()).toEqual(['3', '5']);
});
