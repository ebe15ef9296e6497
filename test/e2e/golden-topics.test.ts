// Topics that release 41482eb has stored become records: whole ones, half-made ones, and those whose settings had drifted from the limits of their streams.
// The records that machine version 14 has made of them open too.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { offsetFetch } from '../../node/doors/kafka/schemas/groups.ts';
import { listOffsets } from '../../node/doors/kafka/schemas/records.ts';
import { readFolder } from '../golden/folders.ts';
import { createGoldenNode, type GoldenNode, madeAt, startOn } from '../golden/streams-scene.ts';
import { askNode, committed, convertedFolder, recordTimes, topicsFolder } from '../golden/topics-scene.ts';
import { KafkaSpeaker } from '../support/kafka-world.ts';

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

describe.each([
  [11, topicsFolder, topics],
  [14, convertedFolder, { ...topics, timed: [2, null, { 'retention.ms': '-1' }] }],
])('the golden folder with topics of machine version %i', (version, folder, all) => {
  const files = readFolder(folder);
  beforeAll(async () => {
    golden = await createGoldenNode('plain', madeAt + 3_600_000);
    await startOn(golden, files);
  });
  afterAll(() => golden?.cluster.stop());

  it('every topic keeps its records as long as it showed, and as long as its streams did', async () => {
    await expect.poll(listed).toEqual(all);
    const streams = (await get('queues')).filter(({ name }) => !name.startsWith('timed'));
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
    for (const name of ['half-deleted', 'emptied', 'nobody'])
      await askNode(golden.node, 'PUT', `topics/%2F/${name}`, {});
    const fresh = [1, null, {}];
    expect(await listed()).toEqual({ ...all, 'half-deleted': fresh, emptied: fresh, nobody: fresh });
    expect(await get('queues/%2F/half-deleted-0/messages')).toEqual([]);
  });

  if (version < 14) return;

  it('has its records and its group in snapshots, and the times of a segment', () => {
    const has = (kind: RegExp, text: string) =>
      [...files].some(([name, bytes]) => kind.test(name) && bytes.includes(text));
    expect(has(/^store\/snapshots\//, '"adjusted"')).toBe(true);
    expect(has(/streams\/snapshots\//, 'restarting')).toBe(true);
    expect(has(/streams\/times\//, 'WTM1')).toBe(true);
  });

  it('knows the times of records, the offsets of its group, and the hold', async () => {
    const client = new KafkaSpeaker(golden.kafkaPort);
    const searched = [{ name: 'timed', partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: 6_000 }] }];
    const found = await client.ask(listOffsets, 7, { replicaId: -1, isolationLevel: 0, topics: searched });
    expect(found!.topics[0]!.partitions).toMatchObject([{ errorCode: 0, offset: 1, timestamp: recordTimes[1] }]);
    const request = { groupId: 'restarting', topics: null, groups: [], requireStable: false };
    const offsets = async () => (await client.ask(offsetFetch, 7, request))!.topics;
    const partitions = committed.map(({ committedMetadata, ...rest }) => ({ ...rest, metadata: committedMetadata }));
    await expect.poll(offsets).toMatchObject([{ name: 'timed', partitions }]);
    expect(await get('upgrade')).toMatchObject({ state: 'held', machine_version: 14, hold: { hours: 48 } });
  });
});
