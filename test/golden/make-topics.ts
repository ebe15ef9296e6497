// Creates the golden data folder of `topics-scene.ts`, by a real node of release 41482eb:
//
//   npx tsc -b && node dist/test/golden/make-topics.js
//
// The folder is released data: create it again only to add something.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { createTopics, incrementalAlterConfigs } from '../../node/kafka/messages/topics.ts';
import { buildReleased, streamsCommit } from '../processes/released.ts';
import { KafkaSpeaker } from '../support/kafka-world.ts';
import { listFiles, writeFolder } from './folders.ts';
import { createGoldenNode, type GoldenNode, madeAt } from './streams-scene.ts';
import { askNode, topicsFolder } from './topics-scene.ts';

async function makeTopics({ node, kafkaPort }: GoldenNode): Promise<void> {
  const client = new KafkaSpeaker(kafkaPort);
  const ask = (method: string, path: string, body?: object) => askNode(node, method, path, body);
  const make = async (name: string, partitions: number, given: object = {}) => {
    const settings = Object.entries(given).map(([key, value]) => ({ name: key, value }));
    const topics = [{ name, partitions, replicas: -1, assignments: [], settings }];
    const { error } = (await client.ask(createTopics, 7, { topics, timeout: 0, isTrial: false }))!.topics[0]!;
    if (error !== 0) throw new Error(`topic ${name} came to error ${error}`);
  };
  const show = (name: string, value: object) => ask('PUT', `parameters/kafka/%2F/${name}`, { value });

  await make('usual', 2);
  await make('changed', 2, { 'retention.ms': '86400000' });
  await ask('PUT', 'queues/%2F/plain', { durable: true, arguments: { 'x-queue-type': 'stream', 'x-max-age': '1D' } });
  const settings = [{ name: 'retention.ms', operation: 0, value: '-1' }];
  const resources = ['changed', 'plain'].map((name) => ({ kind: 2, name, settings }));
  await client.ask(incrementalAlterConfigs, 1, { resources, isTrial: false });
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

const build = mkdtempSync(join(tmpdir(), 'warren-release-'));
try {
  const golden = await createGoldenNode('plain', madeAt, {
    node: process.execPath,
    script: buildReleased(build, streamsCommit),
  });
  const { cluster, node } = golden;
  node.start();
  await cluster.waitHealthy();
  await makeTopics(golden);
  await node.stop();
  writeFolder(
    topicsFolder,
    new Map(listFiles(node.folder).map((path) => [relative(node.folder, path), readFileSync(path)])),
  );
  await cluster.stop();
} finally {
  rmSync(build, { recursive: true, force: true });
}
