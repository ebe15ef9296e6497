// Streams and consumer groups that earlier versions have stored open whole, also those that release 41482eb could not read again itself.

import type { ConsumeMessage } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { openConnection } from '../../chaos/client.ts';
import { describeGroups, listGroups, offsetFetch } from '../../node/doors/kafka/schemas/groups.ts';
import { listOffsets, produce } from '../../node/doors/kafka/schemas/records.ts';
import { type Files, readFolder } from '../golden/folders.ts';
import {
  assignmentBytes,
  clientBatches,
  compactedState,
  createGoldenNode,
  fetchBatches,
  fetchLines,
  folderOf,
  type GoldenNode,
  idempotent,
  idempotentOffset,
  madeAt,
  producerBatches,
  readTo,
  silentReader,
  startOn,
  timedRecords,
  type Variant,
  variants,
} from '../golden/streams-scene.ts';
import { threeValues } from '../support/batches.ts';
import { KafkaSpeaker } from '../support/kafka-world.ts';

let golden: GoldenNode;
let client: KafkaSpeaker;

async function start(): Promise<void> {
  golden.node.start();
  await golden.cluster.waitHealthy();
  client = new KafkaSpeaker(golden.kafkaPort);
}

/** Starts a node on a copy of these files, an hour after they were written. */
async function open(variant: Variant, files: Files): Promise<void> {
  golden = await createGoldenNode(variant, madeAt + 3_600_000);
  await startOn(golden, files);
  client = new KafkaSpeaker(golden.kafkaPort);
}

/** Reads by AMQP until a message has this body. */
async function readUntil(stream: string, body: string, options: object = {}): Promise<ConsumeMessage[]> {
  const connection = await openConnection(golden.node.url, 10);
  const channel = await connection.createChannel();
  await channel.prefetch(200);
  const found: ConsumeMessage[] = [];
  const terms = { arguments: { 'x-stream-offset': 'first' }, ...options };
  await channel.consume(stream, (message) => void found.push(message!), terms);
  await expect.poll(() => found.at(-1)?.content.toString()).toBe(body);
  await connection.close();
  return found;
}

describe.each(variants)('the %s golden folder with streams', (variant) => {
  const files = readFolder(folderOf(variant));
  beforeAll(() => open(variant, files));
  afterAll(() => golden?.cluster.stop());

  it('has segments and snapshots', () => {
    for (const kind of [/\.range$/, /streams\/.*snapshots\//])
      expect([...files.keys()].filter((name) => kind.test(name))).not.toEqual([]);
    expect([...files.values()].some((bytes) => bytes.includes('by AMQP'))).toBe(variant === 'plain');
  });

  it('gives every batch as it was sent, from segments and from the log', async () => {
    const withoutPlace = (batch: Buffer) => batch.subarray(16).toString('base64');
    const found = await fetchBatches(client, 'orders');
    expect(found.slice(0, -1).map(withoutPlace)).toEqual([...clientBatches, idempotent].map(withoutPlace));
    expect(found.at(-1)!.includes('by AMQP')).toBe(true);
    expect(await fetchLines(client, 'state')).toEqual(compactedState);
    expect(await fetchLines(client, 'recent')).toEqual(['0 in=the log at 1000']);
  });

  it('knows where groups and named readers are', async () => {
    const request = { groupId: 'billing', topics: null, groups: [], requireStable: false };
    const { topics } = (await client.ask(offsetFetch, 7, request))!;
    expect(topics).toMatchObject([{ name: 'orders', partitions: [{ committedOffset: readTo, metadata: 'so far' }] }]);
    const tracked = { consumerTag: 'reporter', arguments: { 'x-stream-automatic-offset-tracking': true } };
    const [first] = await readUntil('orders-0', 'by AMQP', tracked);
    expect(first!.properties.headers!['x-stream-offset']).toBe(readTo);
  });

  it('knows the last batch of an idempotent producer', async () => {
    const topicData = [{ name: 'orders', partitionData: [{ index: 0, records: idempotent }] }];
    const answer = await client.ask(produce, 9, { transactionalId: null, acks: -1, timeoutMs: 0, topicData });
    expect(answer!.responses[0]!.partitionResponses).toMatchObject([{ errorCode: 0, baseOffset: idempotentOffset }]);
  });

  it('compacts records with times beyond 2^53, and keeps every digit', async () => {
    const lines = timedRecords.map(({ key, value, time }, offset) => `${offset} ${key}=${value} at ${time}`);
    await expect.poll(() => fetchLines(client, 'times')).toEqual(lines.filter((line) => !line.includes('=old')));
    const topics = [{ name: 'times', partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: 0 }] }];
    const answer = await client.ask(listOffsets, 7, { replicaId: -1, isolationLevel: 0, topics });
    expect(answer!.topics[0]!.partitions).toMatchObject([{ errorCode: 0, offset: 0, timestamp: timedRecords[0].time }]);
    expect(await readUntil('times-0', 'new')).toHaveLength(3);
  });

  it('gives readers of AMQP the records of odd batches, and the bytes of damaged ones', async () => {
    const found = await readUntil('odd-0', 'good');
    const shown = found.map(({ content, properties }) =>
      properties.headers!['x-kafka-problem'] ? 'damaged' : `${content}`,
    );
    expect(shown).toEqual([...new Array(4).fill(threeValues).flat(), 'damaged', 'damaged', 'good']);
  });

  if (variant === 'plain')
    it('has its large group, its group with a long name, and its large header', async () => {
      const { groups } = (await client.ask(describeGroups, 5, {
        groups: ['large'],
        includeAuthorizedOperations: false,
      }))!;
      expect(groups[0]!.members.map(({ memberAssignment }) => memberAssignment.length)).toEqual([assignmentBytes]);
      const listed = (await client.ask(listGroups, 0, { statesFilter: [], typesFilter: [] }))!.groups.map(
        ({ groupId }) => groupId.slice(0, 7),
      );
      expect(listed).toContain('large');
      const [message] = await readUntil('headers-0', 'failed');
      expect(message!.properties.headers!['x-kafka-problem']).toContain('trace');
    });

  it('opens again afterwards', async () => {
    await golden.node.stop();
    expect(golden.node.lastExit).toBe(0);
    await start();
    expect(await fetchLines(client, 'times')).toHaveLength(3);
  });
});

describe('the golden folder with streams of machine version 13', () => {
  const files = readFolder(folderOf('13'));
  beforeAll(() => open('plain', files));
  afterAll(() => golden?.cluster.stop());

  it('has its silent reader in a snapshot', () => {
    const snapshots = [...files].filter(([name]) => /streams\/.*snapshots\//.test(name));
    expect(snapshots.some(([, bytes]) => bytes.includes(silentReader.consumerTag))).toBe(true);
  });

  it('knows the last batch of each producer, also in borrowed places', async () => {
    for (const offset of [0, 1_024, producerBatches.length - 1]) {
      const topicData = [{ name: 'busy', partitionData: [{ index: 0, records: producerBatches[offset]! }] }];
      const answer = await client.ask(produce, 9, { transactionalId: null, acks: -1, timeoutMs: 0, topicData });
      expect(answer!.responses[0]!.partitionResponses).toMatchObject([{ errorCode: 0, baseOffset: offset }]);
    }
  });

  it('knows where a named reader has begun', async () => {
    expect(await readUntil('busy-0', 'missed', silentReader)).toHaveLength(1);
  });
});
