// Topics that release 41482eb has stored become records: whole ones, half-made ones, and those whose settings had drifted from the limits of their streams.

import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { readFolder } from '../golden/folders.ts';
import { createGoldenNode, type GoldenNode, madeAt } from '../golden/streams-scene.ts';
import { askNode, topicsFolder } from '../golden/topics-scene.ts';

const day = 24 * 3600 * 1000;
let golden: GoldenNode;
// biome-ignore lint/suspicious/noExplicitAny: whatever the API returns.
const get = (path: string) => askNode(golden.node, 'GET', path) as Promise<any[]>;

async function listed(): Promise<object> {
  const rows = await get('topics');
  return Object.fromEntries(
    rows.map(({ name, partitions, settings, retention }) => [name, [partitions, retention.milliseconds, settings]]),
  );
}

const week = `${7 * day}`;
const topics = {
  usual: [2, 7 * day, {}],
  changed: [2, null, { 'retention.ms': '-1' }],
  plain: [1, null, { 'retention.ms': '-1' }],
  regions: [2, 30 * day, {}],
  'shown-longer': [1, null, { 'retention.ms': '-1' }],
  'shown-shorter': [1, 7 * day, { 'retention.ms': week }],
  'shown-compact': [
    1,
    null,
    { 'cleanup.policy': 'compact', 'min.compaction.lag.ms': week, 'delete.retention.ms': week },
  ],
  'lost-settings': [1, null, { 'retention.ms': '-1' }],
  'half-deleted': [2, 7 * day, {}],
  'half-made': [1, 7 * day, {}],
  'half-made-1': [1, 7 * day, {}],
};

beforeAll(async () => {
  golden = await createGoldenNode('plain', madeAt + 3_600_000);
  for (const [name, bytes] of readFolder(topicsFolder)) {
    const path = join(golden.node.folder, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, bytes);
  }
  golden.node.start();
  await golden.cluster.waitHealthy();
});
afterAll(() => golden?.cluster.stop());

it('every topic keeps its records as long as it showed, and as long as its streams did', async () => {
  await expect.poll(listed).toEqual(topics);
  const streams = await get('queues');
  expect(streams).toHaveLength(15);
  for (const { name } of streams)
    expect(await get(`queues/%2F/${name}/messages`)).toMatchObject([{ payload: `in ${name}` }]);
});

it('findings name the gap, and the topics whose settings were reconciled', async () => {
  const found = async () => {
    const answer = (await get('findings')) as unknown as { findings: { kind: string; object: { name: string } }[] };
    return answer.findings
      .filter(({ kind }) => kind.startsWith('topic'))
      .map(({ kind, object }) => `${kind} ${object.name}`)
      .sort();
  };
  const reconciled = ['lost-settings', 'shown-compact', 'shown-longer', 'shown-shorter'].map(
    (name) => `topic-settings-reconciled ${name}-0`,
  );
  await expect.poll(found).toEqual(['topic-gap half-deleted-1', ...reconciled]);
  await askNode(golden.node, 'PUT', 'topics/%2F/shown-shorter', { settings: { 'retention.ms': week } });
  await expect.poll(found).toEqual(['topic-gap half-deleted-1', ...reconciled.slice(0, -1)]);
});

it('the topics are the same after a restart, and new ones inherit nothing', async () => {
  await golden.node.stop();
  golden.node.start();
  await golden.cluster.waitHealthy();
  await askNode(golden.node, 'DELETE', 'topics/%2F/half-deleted');
  for (const name of ['half-deleted', 'emptied', 'nobody']) await askNode(golden.node, 'PUT', `topics/%2F/${name}`, {});
  const fresh = [1, null, {}];
  expect(await listed()).toEqual({ ...topics, 'half-deleted': fresh, emptied: fresh, nobody: fresh });
  expect(await get('queues/%2F/half-deleted-0/messages')).toEqual([]);
});
