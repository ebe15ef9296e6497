// Creates the golden data folders of `streams-scene.ts`, by a real node of the commit that has closed their machine version:
//
//   npx tsc -b && node dist/test/golden/make-streams.js 11     (or 13)
//
// The folders are released data: create them again only to add something.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { openConnection } from '../../chaos/client.ts';
import { findCoordinator } from '../../node/doors/kafka/schemas/connecting.ts';
import { joinGroup, offsetCommit, syncGroup } from '../../node/doors/kafka/schemas/groups.ts';
import { produce } from '../../node/doors/kafka/schemas/records.ts';
import { createTopics } from '../../node/doors/kafka/schemas/topics.ts';
import { writeBatch } from '../../node/message/kafka-batch/batch.ts';
import { buildReleased, releases } from '../e2e/released.ts';
import { rawBatch, rawRecord, unusualBatches, wrongBatches } from '../support/batches.ts';
import { KafkaSpeaker, requestOf } from '../support/kafka-world.ts';
import {
  assignmentBytes,
  clientBatches,
  compactedState,
  createGoldenNode,
  fetchLines,
  folderOf,
  idempotent,
  madeAt,
  producerBatches,
  readTo,
  silentReader,
  stopAndKeep,
  thirteenthCommit,
  timedRecords,
  type Variant,
  variants,
} from './streams-scene.ts';

function check(what: string, error: number): void {
  if (error !== 0) throw new Error(`${what} came to error ${error}`);
}

/** Makes a topic that keeps its records for ever, and stores the batches. */
async function fill(client: KafkaSpeaker, name: string, batches: readonly Buffer[], given: object = {}): Promise<void> {
  const settings = Object.entries({ 'retention.ms': '-1', ...given }).map(([key, value]) => ({ name: key, value }));
  const topic = { name, numPartitions: 1, replicationFactor: -1, assignments: [], configs: settings };
  check(
    name,
    (await client.ask(createTopics, 7, { topics: [topic], timeoutMs: 0, validateOnly: false }))!.topics[0]!.errorCode,
  );
  for (const records of batches) {
    const topicData = [{ name, partitionData: [{ index: 0, records }] }];
    const answer = await client.ask(produce, 9, { transactionalId: null, acks: -1, timeoutMs: 0, topicData });
    check(`a batch of ${name}`, answer!.responses[0]!.partitionResponses[0]!.errorCode);
  }
}

const commitOf = (group: string) => ({
  ...{ groupId: group, generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null, retentionTimeMs: -1 },
  topics: [
    {
      name: 'orders',
      partitions: [
        { partitionIndex: 0, committedOffset: readTo, committedLeaderEpoch: -1, committedMetadata: 'so far' },
      ],
    },
  ],
});

async function useByAmqp(url: string): Promise<void> {
  const connection = await openConnection(url, 10);
  const channel = await connection.createConfirmChannel();
  channel.sendToQueue('orders-0', Buffer.from('by AMQP'));
  await channel.waitForConfirms();
  await channel.prefetch(200);
  let count = 0;
  const options = { 'x-stream-offset': 'first', 'x-stream-automatic-offset-tracking': true };
  await channel.consume('orders-0', (message) => ++count <= readTo && channel.ack(message!), {
    consumerTag: 'reporter',
    arguments: options,
  });
  await sleep(3_000);
  await connection.close();
}

async function storeLargeGroup(client: KafkaSpeaker): Promise<void> {
  const named = { groupId: 'large', groupInstanceId: null };
  const terms = { reason: null, sessionTimeoutMs: 1_800_000, rebalanceTimeoutMs: 60_000, protocolType: 'consumer' };
  const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }];
  const { memberId, generationId } = (await client.ask(joinGroup, 3, { ...named, ...terms, memberId: '', protocols }))!;
  const assignments = [{ memberId, assignment: Buffer.alloc(assignmentBytes) }];
  const request = { ...named, memberId, generationId, protocolType: null, protocolName: null, assignments };
  check('the large group', (await client.ask(syncGroup, 3, request))!.errorCode);
  // A name of bytes that are no UTF-8 is stored three times as long.
  const odd = requestOf(offsetCommit, 2, commitOf('?'.repeat(20_000)), 0);
  const answered = client.frame();
  client.send(odd.fill(0xff, odd.indexOf('???'), odd.indexOf('???') + 20_000));
  check('the long name', (await answered)!.readInt16BE((await answered)!.length - 2));
}

async function makeEleventh(variant: Variant, script: string): Promise<void> {
  const { cluster, node, kafkaPort, environment } = await createGoldenNode(variant, madeAt, {
    node: process.execPath,
    script,
  });
  const start = async () => {
    node.start();
    await cluster.waitHealthy();
    return new KafkaSpeaker(kafkaPort);
  };
  let client = await start();
  const compacted = { 'cleanup.policy': 'compact' };
  const keyed = (key: string, value: string, time: number | bigint = 1_000) =>
    rawBatch(rawRecord({ key, value }), 1, { time });
  // A short retention lets the group close its ranges, so that they become segments.
  await fill(client, 'brief', [], { 'retention.ms': '1000' });
  await fill(client, 'orders', [...clientBatches, idempotent]);
  await fill(client, 'state', [keyed('a', '1'), keyed('b', '1'), keyed('a', '2')], compacted);
  await useByAmqp(node.url);
  while (`${await fetchLines(client, 'state')}` !== `${compactedState}`) await sleep(200);
  await client.ask(findCoordinator, 0, { key: 'billing', keyType: 0, coordinatorKeys: [] });
  check('the commit', (await client.ask(offsetCommit, 8, commitOf('billing')))!.topics[0]!.partitions[0]!.errorCode);
  await node.stop();

  // This release ends when it compacts `times`.
  environment.WARREN_STREAMS_COMPACTION_MILLISECONDS = '86400000';
  client = await start();
  await sleep(2_000);
  await fill(
    client,
    'times',
    timedRecords.map(({ key, value, time }) => keyed(key, value, time)),
    compacted,
  );
  await fill(client, 'odd', [
    unusualBatches['zstd at level 22'],
    ...Object.values(wrongBatches),
    keyed('last', 'good'),
  ]);
  if (variant === 'plain') {
    const headers = [['trace', Buffer.alloc(200_000, 'x')]] as const;
    await fill(client, 'headers', [writeBatch([{ time: 1_000, key: null, value: Buffer.from('failed'), headers }], 0)]);
    await storeLargeGroup(client);
  }
  await sleep(4_000);
  // These stay in the log.
  await fill(client, 'recent', [keyed('in', 'the log')]);
  await stopAndKeep(node, folderOf(variant));
  await cluster.stop();
}

async function makeThirteenth(script: string): Promise<void> {
  const { cluster, node, kafkaPort } = await createGoldenNode('plain', madeAt, { node: process.execPath, script });
  node.start();
  await cluster.waitHealthy();
  const client = new KafkaSpeaker(kafkaPort);
  await fill(client, 'brief', [], { 'retention.ms': '1000' });
  await fill(client, 'busy', producerBatches);
  const connection = await openConnection(node.url, 10);
  const channel = await connection.createConfirmChannel();
  await channel.prefetch(1);
  await channel.consume('busy-0', () => {}, silentReader);
  await channel.cancel(silentReader.consumerTag);
  channel.sendToQueue('busy-0', Buffer.from('missed'));
  await channel.waitForConfirms();
  await connection.close();
  // Enough bytes for a snapshot, which then holds all of this.
  await fill(client, 'filler', [rawBatch(rawRecord({ value: 'x'.repeat(500_000) }), 1)]);
  await sleep(4_000);
  await stopAndKeep(node, folderOf('13'));
  await cluster.stop();
}

const build = mkdtempSync(join(tmpdir(), 'warren-release-'));
try {
  if (process.argv[2] === '11') {
    const script = buildReleased(build, releases['0.2']);
    for (const variant of variants) await makeEleventh(variant, script);
  } else if (process.argv[2] === '13') await makeThirteenth(buildReleased(build, thirteenthCommit));
  else throw new Error('name the machine version of the folders: 11 or 13');
} finally {
  rmSync(build, { recursive: true, force: true });
}
