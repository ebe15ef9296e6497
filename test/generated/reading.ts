// Reads all queues, streams, topics and groups of a bench through every door. Takes nothing away. Kafka, SQS and SNS read the virtual host `/` only.

import type { Message } from 'amqplib';
import { expect } from 'vitest';
import { leaveConnection, openConnection } from '../../chaos/client.ts';
import { metadata } from '../../node/doors/kafka/schemas/connecting.ts';
import { describeGroups, listGroups, offsetFetch } from '../../node/doors/kafka/schemas/groups.ts';
import { fetchRecords, listOffsets } from '../../node/doors/kafka/schemas/records.ts';
import { describeConfigs } from '../../node/doors/kafka/schemas/topics.ts';
import { KafkaSpeaker } from '../support/kafka-world.ts';
import { signRequest } from '../support/sign-request.ts';
import { callSns } from '../support/sns-client.ts';
import { type Bench, witnesses } from './bench.ts';

interface Queue {
  readonly vhost: string;
  readonly name: string;
  readonly type: string;
}

const lists = ['definitions', 'exchanges', 'bindings', 'consumer-groups', 'dead-letters', 'overview', 'findings'];
/** The most messages that a door reads from one queue. */
const messagesMax = 100;

/** Returns the offset after the last record of each stream. */
export async function readEverything(bench: Bench): Promise<Map<string, number>> {
  const read = <T>(what: string, task: () => Promise<T>) => bench.judge(() => `reading ${what}`, 0, task);
  for (const path of [...lists.map((list) => `/api/${list}`), '/metrics/per-object'])
    await read(path, () => bench.insist('GET', path));
  const queues: Queue[] = JSON.parse(await read('/api/queues', () => bench.insist('GET', '/api/queues')));
  expect(queues.map(({ name }) => name)).toEqual(expect.arrayContaining(Object.values(witnesses)));
  const ends = new Map<string, number>();
  for (const queue of queues) {
    const name = JSON.stringify([queue.vhost, queue.name]);
    const { count, end } = await read(`${name} by HTTP`, () => readByHttp(bench, queue));
    if (queue.type === 'stream') ends.set(name, end);
    const counts = [count, await read(`${name} by AMQP`, () => readByAmqp(bench, queue, count > 0 ? end : 0))];
    if (queue.vhost === '/' && queue.type !== 'stream')
      counts.push(await read(`${name} by SQS`, () => readBySqs(bench, queue)));
    if (Object.values<string>(witnesses).includes(queue.name)) expect(counts, name).not.toContain(0);
  }
  await read('all topics and groups by Kafka', () => readByKafka(bench));
  await read('all topics and subscriptions by SNS', () => readBySns(bench));
  return ends;
}

async function readByHttp(bench: Bench, { vhost, name, type }: Queue) {
  const path = `/api/queues/${encodeURIComponent(vhost)}/${encodeURIComponent(name)}/messages?count=${messagesMax}`;
  let [count, end] = [0, 0];
  for (let offset = 'first'; ;) {
    const page = type === 'stream' ? `${path}&offset=${offset}` : path;
    const { status, headers, text } = await whenAvailable(() => bench.ask('GET', page));
    // The queue may have expired, or belong to a connection.
    const messages: unknown = status === 200 ? JSON.parse(text) : [];
    if (!Array.isArray(messages) || messages.length === 0) return { count, end };
    count += messages.length;
    if (type !== 'stream') return { count, end };
    // Markers and aborted records may follow the last record.
    end = messages.at(-1).offset + 1;
    offset = headers.get('x-next-offset')!;
  }
}

/** `end`: the offset after the last record of a stream. */
async function readByAmqp(bench: Bench, { vhost, name, type }: Queue, end: number): Promise<number> {
  if (type === 'stream' && end === 0) return 0;
  // Without a limit of frames, because properties cannot be split.
  const url = `${bench.node.url}/${encodeURIComponent(vhost)}?frameMax=0`;
  // `guest` may have no permissions in a generated virtual host.
  const connection = await openConnection(url, 0).catch((error) => (vhost === '/' ? Promise.reject(error) : null));
  if (connection === null) return 0;
  let count = 0;
  try {
    const channel = await connection.createChannel();
    channel.on('error', () => {});
    if (type !== 'stream') while (count < messagesMax && (await channel.get(name)) !== false) count++;
    else {
      let next = 0;
      const take = (message: Message | null) => {
        next = message === null ? end : Number(message.properties.headers?.['x-stream-offset']) + 1;
        if (message !== null && next < end) channel.ack(message);
        count++;
      };
      await channel.prefetch(1000);
      await channel.consume(name, take, { arguments: { 'x-stream-offset': 'first' } });
      await expect.poll(() => next, { interval: 5 }).toBeGreaterThanOrEqual(end);
    }
  } catch (error) {
    // A refusal has a code of AMQP below 500.
    if (!(Object(error).code < 500)) throw error;
  } finally {
    await leaveConnection(connection);
  }
  return count;
}

async function readBySqs({ node }: Bench, { name }: Queue): Promise<number> {
  const body = JSON.stringify({
    QueueUrl: `${node.http}/000000000000/${encodeURIComponent(name)}`,
    ...{ MaxNumberOfMessages: 10, VisibilityTimeout: 0, WaitTimeSeconds: name === witnesses.queue ? 20 : 0 },
    ...{ AttributeNames: ['All'], MessageAttributeNames: ['All'] },
  });
  const headers = {
    ...signRequest({ id: 'any', secret: 'any' }, new URL(node.http).host, body, Date.now()),
    ...{ 'content-type': 'application/x-amz-json-1.0', 'x-amz-target': 'AmazonSQS.ReceiveMessage' },
  };
  const { text } = await whenAvailable(async () => {
    const response = await fetch(node.http, { method: 'POST', headers, body });
    return { status: response.status, text: await response.text() };
  });
  return JSON.parse(text).Messages?.length ?? 0;
}

/** Reads the first page of each list. */
async function readBySns({ node }: Bench): Promise<void> {
  const ask = (operation: string, input = {}) =>
    whenAvailable(async () => ({ ...(await callSns(node.http, operation, input)), text: operation }));
  for (const kind of ['Topic', 'Subscription'])
    for (const arn of (await ask(`List${kind}s`)).all(`${kind}Arn`).filter((one) => one !== 'PendingConfirmation'))
      expect((await ask(`Get${kind}Attributes`, { [`${kind}Arn`]: arn })).code, arn).toBeNull();
}

async function readByKafka(bench: Bench): Promise<void> {
  const speaker = new KafkaSpeaker(bench.kafkaPort);
  const all = {
    topics: null,
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  };
  const { topics } = (await speaker.ask(metadata, 9, all))!;
  let witnessBytes = 0;
  for (const { name, partitions } of topics) {
    const resources = [{ resourceType: 2, resourceName: name!, configurationKeys: null }];
    expect(
      await speaker.ask(describeConfigs, 1, { resources, includeSynonyms: true, includeDocumentation: true }),
    ).toBeTruthy();
    for (const { partitionIndex } of partitions) {
      const bytes = await readPartition(speaker, name!, partitionIndex);
      if (name === witnesses.stream) witnessBytes += bytes;
    }
  }
  expect(witnessBytes).toBeGreaterThan(0);
  const groups = (await speaker.ask(listGroups, 0, { statesFilter: [], typesFilter: [] }))!.groups.map(
    ({ groupId }) => groupId,
  );
  for (const group of groups) {
    expect(await speaker.ask(describeGroups, 0, { groups: [group], includeAuthorizedOperations: false })).toBeTruthy();
    expect(
      await speaker.ask(offsetFetch, 7, { groupId: group, topics: null, groups: [], requireStable: false }),
    ).toBeTruthy();
  }
  speaker.end();
}

/** Returns the bytes of the first records. */
async function readPartition(speaker: KafkaSpeaker, name: string, partition: number): Promise<number> {
  let bytes = 0;
  const attempt = async () => {
    const find = async (time: number) => {
      const topics = [{ name, partitions: [{ partitionIndex: partition, currentLeaderEpoch: -1, timestamp: time }] }];
      return (await speaker.ask(listOffsets, 7, { replicaId: -1, isolationLevel: 0, topics }))!.topics[0]!
        .partitions[0]!;
    };
    // The latest time, any time, and the first offset.
    const found = [await find(-3), await find(1), await find(-2)];
    const place = {
      partition,
      currentLeaderEpoch: -1,
      fetchOffset: found[2]!.offset,
      lastFetchedEpoch: -1,
      logStartOffset: -1,
      partitionMaxBytes: 2 ** 30,
    };
    const answer = await speaker.ask(fetchRecords, 11, {
      ...{ replicaId: -1, maxWaitMs: name === witnesses.stream ? 10_000 : 0, minBytes: 1, maxBytes: 2 ** 30 },
      ...{ isolationLevel: 0, sessionId: 0, sessionEpoch: -1, forgottenTopicsData: [], rackId: '' },
      topics: [{ topic: name, partitions: [place] }],
    });
    const fetched = answer!.responses[0]!.partitions[0]!;
    bytes = fetched.records[0]!.length;
    // 3: the stream has expired, or was deleted under its topic.
    return [...found, fetched].map(({ errorCode }) => errorCode).filter((error) => error !== 0 && error !== 3);
  };
  await expect.poll(attempt, { message: `errors of ${name}, partition ${partition}` }).toEqual([]);
  return bytes;
}

/** Asks again while the node answers with an error of its own, as during an election. */
async function whenAvailable<A extends { status: number; text: string }>(ask: () => Promise<A>): Promise<A> {
  let answer: A | undefined;
  const attempt = async () => {
    answer = await ask();
    return answer.status < 500 ? 'answered' : `${answer.status} ${answer.text}`;
  };
  await expect.poll(attempt).toBe('answered');
  return answer!;
}
