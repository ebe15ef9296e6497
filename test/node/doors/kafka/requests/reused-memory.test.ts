// Answers to Fetch lie in memory that is used again. In these tests it is overwritten when it is given back, so a client sees if that is too early.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectSecurely } from 'node:tls';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { createNet } from '../../../../../cluster/index.ts';
import { streamBounds } from '../../../../../cluster/machine/streams/bounds.ts';
import { isRecordBatch } from '../../../../../cluster/machine/streams/record-batch.ts';
import { machineVersions } from '../../../../../cluster/machine/versions.ts';
import { ErrorCode } from '../../../../../node/doors/kafka/errors.ts';
import { fetchRecords, produce } from '../../../../../node/doors/kafka/schemas/records.ts';
import { createTopics } from '../../../../../node/doors/kafka/schemas/topics.ts';
import { writeBatch } from '../../../../../node/message/kafka-batch/batch.ts';
import { readBatch } from '../../../../support/batches.ts';
import { createAuthority, createCertificate } from '../../../../support/certificates.ts';
import { KafkaSpeaker, KafkaWorld } from '../../../../support/kafka-world.ts';
import { newMessage } from '../../../../support/new-message.ts';

const valueBytes = 200_000;
/** More answers than the system's buffers of a socket take. */
const asked = 100;
const [slow, quick, growing, mixed] = [0, 1, 2, 3];
const valueIn = (partition: number) => Buffer.alloc(valueBytes, `partition ${partition} `);

let world: KafkaWorld;
let securePort: number;
const sockets: Socket[] = [];
/** Reads from segments, and those of them that were given back. */
let loans = { made: 0, ended: 0 };

async function send(partition: number, value: Buffer): Promise<void> {
  const records = writeBatch([{ time: 5, key: null, value, headers: [] }], 0);
  const topicData = [{ name: 't', partitionData: [{ index: partition, records }] }];
  await world.connect().ask(produce, 9, { transactionalId: null, acks: -1, timeoutMs: 0, topicData });
}

/** Resolves with true if the answer begins with the first record of the partition, byte for byte; null: the connection has ended. */
async function fetchFirst(client: KafkaSpeaker, partition: number, given: object = {}): Promise<boolean | null> {
  const place = { currentLeaderEpoch: -1, lastFetchedEpoch: -1, logStartOffset: -1, partitionMaxBytes: 1_000_000 };
  const topics = [{ topic: 't', partitions: [{ partition, fetchOffset: 0, ...place }] }];
  const terms = { replicaId: -1, maxWaitMs: 0, minBytes: 1, maxBytes: 1_000_000, isolationLevel: 0, rackId: '' };
  const request = { ...terms, sessionId: 0, sessionEpoch: -1, forgottenTopicsData: [], topics, ...given };
  const answer = await client.ask(fetchRecords, 12, request);
  if (answer === null) return null;
  const [batch] = answer.responses[0]!.partitions[0]!.records;
  return batch!.includes(valueIn(partition)) && (partition === mixed || readBatch(batch!) !== null);
}

async function listenSecurely(): Promise<number> {
  const folder = mkdtempSync(join(tmpdir(), 'warren-fetch-'));
  createAuthority(folder, 'authority');
  createCertificate(folder, 'n1', { authority: 'authority' });
  const [certificate, key] = [readFileSync(join(folder, 'n1.pem')), readFileSync(join(folder, 'n1.key'))];
  rmSync(folder, { recursive: true });
  const tls = { certificate, key, authority: null, demandsCertificate: false, handshakeMilliseconds: 5_000 };
  return world.listeners[0]!.listen({ host: '127.0.0.1', port: 0 }, createNet({ tls }), { hasTls: true });
}

beforeAll(async () => {
  const versions = { ...machineVersions, streams: { ...streamBounds, rangeBytesMax: valueBytes } };
  world = await KafkaWorld.start(1, 1, { sendTimeoutMilliseconds: 0 }, undefined, undefined, versions);
  securePort = await listenSecurely();
  const topics = [{ name: 't', numPartitions: 4, replicationFactor: -1, assignments: [], configs: [] }];
  const create = () => world.connect().ask(createTopics, 7, { topics, timeoutMs: 0, validateOnly: false });
  await vi.waitUntil(async () => (await create())!.topics[0]!.errorCode === ErrorCode.none, 20_000);
  const { cluster } = world.cluster.node(1);
  const read = cluster.readStream.bind(cluster);
  cluster.readStream = (group, uid, from, bytesMax, isWanted, done, borrows) => {
    const count: typeof done = (answer) => {
      if (answer === null || answer.lostFrom !== undefined || answer.giveBack === undefined) return done(answer);
      const counts = loans;
      counts.made++;
      const giveBack = () => {
        counts.ended++;
        answer.giveBack!();
      };
      // As from two log files that a segment links to.
      const records = answer.records.map((record) =>
        isRecordBatch(record.message)
          ? record
          : { ...record, message: { ...record.message, payload: Buffer.from(record.message.payload) } },
      );
      done({ ...answer, records, giveBack });
    };
    read(group, uid, from, bytesMax, isWanted, count, borrows);
  };
  const client = world.connect();
  for (const partition of [slow, quick, growing]) {
    await send(partition, valueIn(partition));
    const { made } = loans;
    // Only records from segments are lent.
    await vi.waitUntil(async () => (await fetchFirst(client, partition)) && loans.made > made, 20_000);
  }
  loans = { made: 0, ended: 0 };
}, 60_000);
afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
  loans = { made: 0, ended: 0 };
});
afterAll(() => world.close());

describe.each([
  ['without TLS', () => connect(world.ports[0]!, '127.0.0.1')],
  ['with TLS', () => connectSecurely(securePort, '127.0.0.1', { rejectUnauthorized: false })],
])('%s', (_, dial) => {
  function open() {
    const socket: Socket = dial();
    sockets.push(socket);
    return { socket, client: new KafkaSpeaker(socket) };
  }

  /** Asks without reading, until answers wait in the node, while another client gets many of its own. */
  async function stall() {
    const { socket, client } = open();
    socket.pause();
    const answers: Promise<boolean | null>[] = [];
    const other = open().client;
    for (let round = 0; round < asked; round++) {
      // One by one, so that writes wait behind each other: TLS copies the bytes of the first one at once.
      answers.push(fetchFirst(client, slow));
      expect(await fetchFirst(other, quick)).toBe(true);
    }
    return { socket, answers: Promise.all(answers), other };
  }

  it('a client that reads late gets exactly its records, and the memory returns afterwards', async () => {
    const { socket, answers } = await stall();
    const waiting = loans.made - loans.ended;
    socket.resume();
    expect(await answers).toEqual(new Array(asked).fill(true));
    expect(waiting).toBeGreaterThan(1);
    await expect.poll(() => loans).toEqual({ made: 2 * asked, ended: 2 * asked });
  }, 60_000);

  it('answers that a lost client did not get are not given back', async () => {
    const { socket, other } = await stall();
    socket.destroy();
    for (let round = 0; round < 10; round++) expect(await fetchFirst(other, quick)).toBe(true);
    expect(loans.made - loans.ended).toBeGreaterThan(1);
  }, 60_000);
});

it('a fetch that waits and reads again keeps its records, and gives back only the read in its answer', async () => {
  const answer = fetchFirst(world.connect(), growing, { minBytes: 3 * valueBytes, maxWaitMs: 2_000 });
  await vi.waitUntil(() => loans.made === 1);
  await send(growing, Buffer.from('later'));
  await vi.waitUntil(() => loans.made === 2);
  expect(await fetchFirst(world.connect(), quick)).toBe(true);
  expect(await answer).toBe(true);
  await expect.poll(() => loans).toEqual({ made: 3, ended: 2 });
});

it('a fetch that waits keeps no read of which nothing is in its answer', async () => {
  const place = { fetchOffset: 0, currentLeaderEpoch: -1, lastFetchedEpoch: -1, logStartOffset: -1 };
  const partitions = [slow, quick].map((partition) => ({ ...place, partition, partitionMaxBytes: 1_000 }));
  let isAnswered = false;
  const terms = { topics: [{ topic: 't', partitions }], minBytes: 1_000_000, maxWaitMs: 2_000 };
  const answer = fetchFirst(world.connect(), slow, terms).finally(() => {
    isAnswered = true;
  });
  await vi.waitUntil(() => loans.ended > 0, 10_000);
  expect([isAnswered, loans]).toEqual([false, { made: 2, ended: 1 }]);
  expect(await answer).toBe(true);
});

it('a batch behind a message of another protocol, and in other memory, stays until it is sent', async () => {
  const { cluster } = world.cluster.node(1);
  const { shard, uid } = cluster.metadata.queue('/', `t-${mixed}`)!;
  await new Promise<void>((resolve) => {
    const target = { confirmed: () => resolve(), unroutable() {} };
    cluster.pipe(shard).publish({}, [uid], newMessage(Buffer.from('by AMQP')), target, 1);
  });
  await send(mixed, valueIn(mixed));
  const client = world.connect();
  const answers: (boolean | null)[] = [];
  await vi.waitUntil(async () => answers.push(await fetchFirst(client, mixed)) > 0 && loans.made > 0, 20_000);
  expect(new Set(answers)).toEqual(new Set([true]));
});
