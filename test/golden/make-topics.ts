// Creates the golden data folders of `topics-scene.ts`, by a real node of the commit that has closed their machine version:
//
//   npx tsc -b && node dist/test/golden/make-topics.js 11     (or 14)
//
// The folders are released data: create them again only to add something.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { findCoordinator } from '../../node/doors/kafka/schemas/connecting.ts';
import { offsetCommit } from '../../node/doors/kafka/schemas/groups.ts';
import { produce } from '../../node/doors/kafka/schemas/records.ts';
import { createTopics, incrementalAlterConfigs } from '../../node/doors/kafka/schemas/topics.ts';
import { buildReleased, releases } from '../e2e/released.ts';
import { rawBatch, rawRecord } from '../support/batches.ts';
import { KafkaSpeaker } from '../support/kafka-world.ts';
import { type Files, readFolder } from './folders.ts';
import { createGoldenNode, type GoldenNode, madeAt, startOn, stopAndKeep } from './streams-scene.ts';
import { askNode, committed, convertedFolder, fourteenthCommit, recordTimes, topicsFolder } from './topics-scene.ts';

async function makeTopics({ node, kafkaPort }: GoldenNode): Promise<void> {
  const client = new KafkaSpeaker(kafkaPort);
  const ask = (method: string, path: string, body?: object) => askNode(node, method, path, body);
  const make = async (name: string, partitions: number, given: object = {}) => {
    const settings = Object.entries(given).map(([key, value]) => ({ name: key, value }));
    const topics = [{ name, numPartitions: partitions, replicationFactor: -1, assignments: [], configs: settings }];
    const { errorCode } = (await client.ask(createTopics, 7, { topics, timeoutMs: 0, validateOnly: false }))!
      .topics[0]!;
    if (errorCode !== 0) throw new Error(`topic ${name} came to error ${errorCode}`);
  };
  const show = (name: string, value: object) => ask('PUT', `parameters/kafka/%2F/${name}`, { value });

  await make('usual', 2);
  await make('changed', 2, { 'retention.ms': '86400000' });
  await ask('PUT', 'queues/%2F/plain', { durable: true, arguments: { 'x-queue-type': 'stream', 'x-max-age': '1D' } });
  const settings = [{ name: 'retention.ms', configOperation: 0, value: '-1' }];
  const resources = ['changed', 'plain'].map((name) => ({ resourceType: 2, resourceName: name, configs: settings }));
  await client.ask(incrementalAlterConfigs, 1, { resources, validateOnly: false });
  await ask('PUT', 'stream/super-streams/%2F/regions', { 'binding-keys': 'eu,us', arguments: { 'x-max-age': '30D' } });

  await make('shown-longer', 1);
  await show('shown-longer', { 'retention.ms': '-1' });
  await make('shown-shorter', 1);
  await show('shown-shorter', { 'retention.ms': '1000' });
  await make('shown-compact', 1);
  await show('shown-compact', { 'cleanup.policy': 'compact' });
  await make('lost-settings', 1, { 'cleanup.policy': 'compact' });
  await ask('DELETE', 'parameters/kafka/%2F/lost-settings');
  await show('nobody', { 'retention.ms': '1000' });

  await make('half-deleted', 3);
  await ask('DELETE', 'queues/%2F/half-deleted-0');
  await make('emptied', 1, { 'retention.ms': '1000' });
  await ask('DELETE', 'queues/%2F/emptied-0');
  await make('half-made', 2);
  const path = 'bindings/%2F/e/half-made/q/half-made-1';
  const [binding] = (await ask('GET', path)) as [{ readonly properties_key: string }];
  await ask('DELETE', `${path}/${encodeURIComponent(binding.properties_key)}`);

  for (const { name } of (await ask('GET', 'queues')) as { readonly name: string }[]) {
    const message = { routing_key: name, payload: `in ${name}`, payload_encoding: 'string', properties: {} };
    await ask('POST', 'exchanges/%2F/amq.default/publish', message);
  }
  // The ranges close meanwhile, so that retention could remove them.
  await sleep(4_000);
}

async function addToConverted({ node, kafkaPort }: GoldenNode): Promise<void> {
  const client = new KafkaSpeaker(kafkaPort);
  const ask = (method: string, path: string, body?: object) => askNode(node, method, path, body);
  const store = async (name: string, records: Buffer) => {
    const topicData = [{ name, partitionData: [{ index: 0, records }] }];
    const answer = await client.ask(produce, 9, { transactionalId: null, acks: -1, timeoutMs: 0, topicData });
    if (answer!.responses[0]!.partitionResponses[0]!.errorCode !== 0) throw new Error(`topic ${name} took no batch`);
  };
  while (((await ask('GET', 'upgrade')) as { readonly machine_version: number }).machine_version < 14) await sleep(100);
  // A short retention lets the group close its ranges, so that they become segments.
  await ask('PUT', 'topics/%2F/filler', { settings: { 'retention.ms': '1000' } });
  await ask('PUT', 'topics/%2F/timed', { settings: { 'retention.ms': '-1' } });
  await ask('PUT', 'topics/%2F/timed', { partitions: 2 });
  for (const time of recordTimes) await store('timed', rawBatch(rawRecord({ value: `${time}` }), 1, { time }));
  const group = {
    groupId: 'restarting',
    generationIdOrMemberEpoch: -1,
    memberId: '',
    groupInstanceId: null,
    retentionTimeMs: -1,
  };
  await client.ask(findCoordinator, 0, { key: group.groupId, keyType: 0, coordinatorKeys: [] });
  await client.ask(offsetCommit, 8, { ...group, topics: [{ name: 'timed', partitions: committed }] });
  await ask('PUT', 'global-parameters/upgrade_hold', { value: { hours: 48 } });
  // Enough bytes for snapshots of the streams and of the metadata, which then hold all of this.
  await store('filler', rawBatch(rawRecord({ value: 'x'.repeat(500_000) }), 1));
  for (let left = 40; left > 0; left--) await ask('PUT', 'global-parameters/filler', { value: 'x'.repeat(4_000) });
  await sleep(4_000);
  await ask('DELETE', 'topics/%2F/filler');
}

/** Runs a node of `commit` on these files, and keeps its folder. */
async function makeFolder(
  folder: string,
  commit: string,
  files: Files,
  fill: (golden: GoldenNode) => Promise<void>,
): Promise<void> {
  const script = buildReleased(build, commit);
  const golden = await createGoldenNode('plain', madeAt + (files.size > 0 ? 600_000 : 0), {
    node: process.execPath,
    script,
  });
  await startOn(golden, files);
  await fill(golden);
  await stopAndKeep(golden.node, folder);
  await golden.cluster.stop();
}

const build = mkdtempSync(join(tmpdir(), 'warren-release-'));
try {
  if (process.argv[2] === '11') await makeFolder(topicsFolder, releases['0.2'], new Map(), makeTopics);
  else if (process.argv[2] === '14')
    await makeFolder(convertedFolder, fourteenthCommit, readFolder(topicsFolder), addToConverted);
  else throw new Error('name the machine version of the folder: 11 or 14');
} finally {
  rmSync(build, { recursive: true, force: true });
}
