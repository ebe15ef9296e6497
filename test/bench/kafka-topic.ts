// A topic of the load generator at any broker of Kafka's protocol: creates it, produces prebuilt batches to its leaders, fetches them, and deletes it.
// The producer is not idempotent, because sequence numbers would need a new checksum for each batch. A leader that changes ends the measurement.
//
// State owned: the topic, a connection to each leader, and the offsets of what was produced.

import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { batchHeadBytes } from '../../cluster/index.ts';
import { metadata } from '../../node/doors/kafka/schemas/connecting.ts';
import { fetchRecords, produce } from '../../node/doors/kafka/schemas/records.ts';
import { createTopics, deleteTopics } from '../../node/doors/kafka/schemas/topics.ts';
import type { ValueOf } from '../../node/doors/kafka/wire/types.ts';
import { recordsIn, writeBatch } from '../../node/message/kafka-batch/batch.ts';
import type { Histogram } from './histogram.ts';
import { KafkaConnection, prepare, type Request } from './kafka-connection.ts';
import { queueNames } from './load.ts';

/** The defaults of Java's producer and consumer. */
export const inFlightMax = 5;
const fetchLimits = { maxWaitMs: 500, minBytes: 1, maxBytes: 50 * 1024 * 1024 };
const partitionMaxBytes = 1024 * 1024;
const timeoutMs = 30_000;

const replicasMax = 3;
const readyMillisecondsMax = 60_000;
/** What a record without key and headers needs beside its value, at most. */
const recordHeadBytes = 12;
/** A batch begins with its offset and the length of the rest. */
const batchLength = { at: 8, end: 12 };

type Produced = ValueOf<typeof produce.answer>;

export interface Leader {
  readonly connection: KafkaConnection;
  readonly partitions: readonly number[];
}

/** How many records fit into a batch; one at least. */
export const recordsPerBatch = (batchBytes: number, recordBytes: number): number =>
  Math.max(1, Math.floor((batchBytes - batchHeadBytes) / (recordBytes + recordHeadBytes)));

/** The values are random, so that no broker gains by compressing them. */
export function buildBatch(records: number, recordBytes: number): Buffer {
  const time = Date.now();
  const record = () => ({ time, key: null, value: randomBytes(recordBytes), headers: [] });
  return writeBatch(Array.from({ length: records }, record), 0);
}

/** Throws unless all partitions have taken their batch. */
export function checkProduced({ responses }: Produced): void {
  for (const { index, errorCode } of responses[0]!.partitionResponses)
    if (errorCode !== 0)
      throw new Error(`partition ${index} of ${responses[0]!.name} answered with error ${errorCode}`);
}

export class KafkaTopic {
  readonly #name = queueNames(1)[0]!;
  readonly #server: string;
  #leaders: readonly Leader[] = [];
  /** For each partition the offset of the first record of `produce`. */
  readonly #firstOffsets: number[] = [];
  #recordsPerPartition = 0;

  /** Calls `use` with a new topic whose partitions all take records, and deletes the topic afterwards. `server`: HOST:PORT of any broker. */
  static async with<T>(server: string, partitions: number, use: (topic: KafkaTopic) => Promise<T>): Promise<T> {
    const topic = new KafkaTopic(server);
    await topic.#create(partitions);
    try {
      await topic.#untilReady(partitions);
      return await use(topic);
    } finally {
      await topic.#delete();
    }
  }

  private constructor(server: string) {
    this.#server = server;
  }

  get leaders(): readonly Leader[] {
    return this.#leaders;
  }

  /** A request with acks=all that gives this batch to each partition of a leader. */
  prepareProduce({ partitions }: Leader, records: Buffer): Request<Produced> {
    const topicData = [{ name: this.#name, partitionData: partitions.map((index) => ({ index, records })) }];
    return prepare(produce, { transactionalId: null, acks: -1, timeoutMs, topicData });
  }

  /** Sends `batch` to all partitions equally often, until they have `recordsMin` more together. Resolves with the number of records. */
  async produce(batch: Buffer, recordsMin: number, waits: Histogram): Promise<number> {
    const partitions = this.#firstOffsets.length;
    const requests = Math.ceil(recordsMin / partitions / recordsIn(batch));
    await this.#atEachLeader((leader, done) => {
      const request = this.prepareProduce(leader, batch);
      let sent = 0;
      const send = () => {
        const sentAt = performance.now();
        sent++;
        leader.connection.send(request, (answer) => {
          waits.record(performance.now() - sentAt);
          checkProduced(answer);
          if (sent < requests) send();
          else if (leader.connection.inFlight === 0) done();
        });
      };
      while (sent < Math.min(requests, inFlightMax)) send();
    });
    this.#recordsPerPartition += requests * recordsIn(batch);
    return requests * recordsIn(batch) * partitions;
  }

  /** Reads all that `produce` has sent, and resolves with the number of records. Rejects if one is missing, or if there are more. */
  async fetch(): Promise<number> {
    const offsets = [...this.#firstOffsets];
    const ends = offsets.map((offset) => offset + this.#recordsPerPartition);
    await this.#atEachLeader(({ connection, partitions }, done) => {
      const send = () => {
        const open = partitions.filter((partition) => offsets[partition]! < ends[partition]!);
        if (open.length === 0) return done();
        connection.send(this.#prepareFetch(open, offsets), ({ errorCode: failure, responses }) => {
          if (failure !== 0) throw new Error(`a fetch was answered with error ${failure}`);
          for (const { partitionIndex: index, errorCode, highWatermark, records } of responses[0]!.partitions) {
            if (errorCode !== 0) throw new Error(`a fetch of partition ${index} was answered with error ${errorCode}`);
            if (highWatermark !== ends[index])
              throw new Error(`partition ${index} ends at offset ${highWatermark}, not at ${ends[index]}`);
            offsets[index] = offsetAfter(records[0]!, offsets[index]!);
          }
          send();
        });
      };
      send();
    });
    return offsets.reduce((sum, offset, index) => sum + offset - this.#firstOffsets[index]!, 0);
  }

  #prepareFetch(open: readonly number[], offsets: readonly number[]) {
    const unknown = { currentLeaderEpoch: -1, lastFetchedEpoch: -1, logStartOffset: -1 };
    const partitions = open.map((partition) => ({
      ...unknown,
      partition,
      fetchOffset: offsets[partition]!,
      partitionMaxBytes,
    }));
    const noSession = { sessionId: 0, sessionEpoch: -1, forgottenTopicsData: [] };
    const topics = [{ topic: this.#name, partitions }];
    return prepare(fetchRecords, {
      ...fetchLimits,
      ...noSession,
      replicaId: -1,
      isolationLevel: 0,
      rackId: '',
      topics,
    });
  }

  async #atEachLeader(work: (leader: Leader, done: () => void) => void): Promise<void> {
    const run = (leader: Leader) =>
      new Promise<void>((resolve, reject) => {
        leader.connection.onLost = reject;
        work(leader, resolve);
      });
    await Promise.all(this.#leaders.map(run));
  }

  async #ask<A>(request: Request<A>): Promise<A> {
    const connection = new KafkaConnection(this.#server);
    return connection.call(request).finally(() => connection.close());
  }

  #describe(names: readonly string[]) {
    const unwanted = { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false };
    const topics = names.map((name) => ({ name }));
    return this.#ask(prepare(metadata, { ...unwanted, allowAutoTopicCreation: false, topics }));
  }

  async #create(numPartitions: number): Promise<void> {
    const replicationFactor = Math.min(replicasMax, (await this.#describe([])).brokers.length);
    const topics = [{ name: this.#name, numPartitions, replicationFactor, assignments: [], configs: [] }];
    const answer = await this.#ask(prepare(createTopics, { topics, timeoutMs, validateOnly: false }));
    const { errorCode, errorMessage } = answer.topics[0]!;
    if (errorCode !== 0) throw new Error(`${this.#server} made no topic: error ${errorCode}, ${errorMessage}`);
  }

  /** Brokers hear of a new topic one after the other. A first confirmed record shows that the followers have, too. */
  async #untilReady(count: number): Promise<void> {
    const deadline = performance.now() + readyMillisecondsMax;
    for (const probe = buildBatch(1, 1); ; await sleep(100)) {
      await this.#connect();
      let ready = 0;
      for (const leader of this.#leaders) {
        const { responses } = await leader.connection.call(this.prepareProduce(leader, probe));
        for (const { index, errorCode, baseOffset } of responses[0]!.partitionResponses) {
          this.#firstOffsets[index] = baseOffset + 1;
          if (errorCode === 0) ready++;
        }
      }
      if (ready === count) return;
      if (performance.now() > deadline) throw new Error(`only ${ready} of ${count} new partitions take records`);
    }
  }

  async #connect(): Promise<void> {
    this.#disconnect();
    const { brokers, topics } = await this.#describe([this.#name]);
    this.#leaders = brokers.flatMap(({ nodeId, host, port }) => {
      const led = topics[0]!.partitions.filter(({ leaderId }) => leaderId === nodeId);
      const partitions = led.map(({ partitionIndex }) => partitionIndex);
      return led.length === 0 ? [] : [{ connection: new KafkaConnection(`${host}:${port}`), partitions }];
    });
  }

  #disconnect(): void {
    for (const { connection } of this.#leaders) connection.close();
  }

  async #delete(): Promise<void> {
    this.#disconnect();
    const { responses } = await this.#ask(prepare(deleteTopics, { topics: [], topicNames: [this.#name], timeoutMs }));
    const { errorCode } = responses[0]!;
    if (errorCode !== 0) throw new Error(`${this.#server} did not delete topic ${this.#name}: error ${errorCode}`);
  }
}

/** Reads only the heads of the batches, which must follow `first` without a gap. Kafka may cut the last batch: it does not count. */
function offsetAfter(batches: Buffer, first: number): number {
  let offset = first;
  for (let at = 0; at + batchHeadBytes <= batches.length;) {
    const end = at + batchLength.end + batches.readUInt32BE(at + batchLength.at);
    if (end > batches.length) break;
    const found = Number(batches.readBigInt64BE(at));
    if (found !== offset) throw new Error(`a fetch brought offset ${found} where ${offset} was due`);
    offset += recordsIn(batches, at);
    at = end;
  }
  return offset;
}
