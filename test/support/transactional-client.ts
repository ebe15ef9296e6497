// A transactional producer and its readers, request by request. Each step returns the error code of its answer.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Api } from '../../node/doors/kafka/schemas/api.ts';
import { findCoordinator } from '../../node/doors/kafka/schemas/connecting.ts';
import { fetchRecords, initProducerId, produce } from '../../node/doors/kafka/schemas/records.ts';
import {
  addOffsetsToTxn,
  addPartitionsToTxn,
  endTxn,
  txnOffsetCommit,
} from '../../node/doors/kafka/schemas/transactions.ts';
import { readBatch, splitBatches, transactionalBatch } from './batches.ts';
import type { KafkaSpeaker } from './kafka-world.ts';

const noMember = { generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null as string | null };

export class TransactionalClient {
  producerId = -1n;
  producerEpoch = -1;
  /** By topic and partition. */
  readonly sequences = new Map<string, number>();
  /** The node that is asked for coordinators, and gets the records. */
  home = 1;
  pause = (): Promise<void> => sleep(20);
  readonly id: string;
  readonly version: 1 | 2;
  readonly #connect: (node: number) => KafkaSpeaker;
  readonly #speakers = new Map<number, KafkaSpeaker>();

  /** `version`: of the protocol, as in `transaction.version`. */
  constructor(connect: (node: number) => KafkaSpeaker, id: string, version: 1 | 2) {
    this.#connect = connect;
    this.id = id;
    this.version = version;
  }

  get names() {
    return { transactionalId: this.id, producerId: this.producerId, producerEpoch: this.producerEpoch };
  }

  at(node: number): KafkaSpeaker {
    if (!this.#speakers.has(node)) this.#speakers.set(node, this.#connect(node));
    return this.#speakers.get(node)!;
  }

  /** Leaves its connections open, and takes new ones. */
  reconnect(): void {
    this.#speakers.clear();
  }

  async coordinator(group?: string): Promise<number> {
    const asked = { key: group ?? this.id, keyType: group === undefined ? 1 : 0, coordinatorKeys: [] };
    return Math.max(1, (await this.at(this.home).ask(findCoordinator, 3, asked))!.nodeId);
  }

  /** Asks again, as clients do, while the coordinator changes. */
  async #ask<Q, A>(
    api: Api<Q, A>,
    version: number,
    request: NoInfer<Q>,
    errorOf: (answer: A) => number,
    group?: string,
  ) {
    for (let left = 100; left > 0; left--, await this.pause()) {
      const answer = await this.at(await this.coordinator(group)).ask(api, version, request);
      if (answer === null) this.reconnect();
      else if (![14, 15, 16, 51].includes(errorOf(answer))) return errorOf(answer);
    }
    throw new Error(`no coordinator has answered operation ${api.key}`);
  }

  #adopt(answer: { errorCode: number; producerId: bigint; producerEpoch: number }): number {
    if (answer.errorCode !== 0 || answer.producerEpoch < 0) return answer.errorCode;
    [this.producerId, this.producerEpoch] = [answer.producerId, answer.producerEpoch];
    this.sequences.clear();
    return 0;
  }

  init(transactionTimeoutMs = 600_000): Promise<number> {
    return this.#ask(initProducerId, 4, { ...this.names, transactionTimeoutMs }, (answer) => this.#adopt(answer));
  }

  add(name: string, ...partitions: number[]): Promise<number> {
    const request = {
      v3AndBelowTransactionalId: this.id,
      v3AndBelowProducerId: this.producerId,
      v3AndBelowProducerEpoch: this.producerEpoch,
      v3AndBelowTopics: [{ name, partitions }],
    };
    return this.#ask(
      addPartitionsToTxn,
      3,
      request,
      (answer) => answer.resultsByTopicV3AndBelow[0]!.resultsByPartition[0]!.partitionErrorCode,
    );
  }

  /** Sends a batch, and adds no partition. A value `key=…` has that key. */
  async produce(name: string, index: number, values: readonly string[], node = this.home): Promise<number> {
    const sequence = this.sequences.get(`${name}-${index}`) ?? 0;
    this.sequences.set(`${name}-${index}`, sequence + values.length);
    const records = transactionalBatch(values, this.producerId, this.producerEpoch, sequence);
    const topicData = [{ name, partitionData: [{ index, records }] }];
    const request = { transactionalId: this.id, acks: -1, timeoutMs: 10_000, topicData };
    const answer = await this.at(node).ask(produce, this.version === 1 ? 11 : 12, request);
    return answer!.responses[0]!.partitionResponses[0]!.errorCode;
  }

  async send(name: string, index: number, ...values: string[]): Promise<number> {
    return (this.version === 1 && (await this.add(name, index))) || this.produce(name, index, values);
  }

  /** Commits an offset of partition 0. */
  async sendOffset(
    groupId: string,
    name: string,
    committedOffset: number,
    member = noMember,
    adds = this.version === 1,
  ) {
    const refused =
      adds && (await this.#ask(addOffsetsToTxn, 3, { ...this.names, groupId }, ({ errorCode }) => errorCode));
    const partitions = [{ partitionIndex: 0, committedOffset, committedLeaderEpoch: -1, committedMetadata: null }];
    const request = { ...this.names, groupId, ...member, topics: [{ name, partitions }] };
    const version = this.version === 1 ? 3 : 5;
    return (
      refused ||
      this.#ask(txnOffsetCommit, version, request, ({ topics }) => topics[0]!.partitions[0]!.errorCode, groupId)
    );
  }

  end(committed: boolean): Promise<number> {
    return this.#ask(endTxn, this.version === 1 ? 3 : 5, { ...this.names, committed }, (answer) => this.#adopt(answer));
  }
}

/** One Fetch. `values` lacks what a client drops: markers, and the batches of the aborted transactions that the answer lists. */
export async function fetchOnce(
  speaker: Pick<KafkaSpeaker, 'ask'>,
  topic: string,
  { partition = 0, fetchOffset = 0, isolationLevel = 1, maxWaitMs = 0 } = {},
) {
  const unknown = { currentLeaderEpoch: -1, lastFetchedEpoch: -1, logStartOffset: -1 };
  const answer = await speaker.ask(fetchRecords, 12, {
    ...{ replicaId: -1, maxWaitMs, minBytes: 1, maxBytes: 1_000_000, isolationLevel, sessionId: 0, sessionEpoch: -1 },
    topics: [{ topic, partitions: [{ partition, fetchOffset, partitionMaxBytes: 1_000_000, ...unknown }] }],
    forgottenTopicsData: [],
    rackId: '',
  });
  const found = answer!.responses[0]!.partitions[0]!;
  const [coming, aborted] = [[...(found.abortedTransactions ?? [])], new Set<bigint>()];
  const values = splitBatches(found.records).flatMap((batch) => {
    const [attributes, producer] = [batch.readInt16BE(21), batch.readBigInt64BE(43)];
    while (coming.length > 0 && coming[0]!.firstOffset <= batch.readBigInt64BE(0))
      aborted.add(coming.shift()!.producerId);
    const isMarker = (attributes & 32) !== 0;
    if (isMarker && readBatch(batch)![0]!.key!.readInt16BE(2) === 0) aborted.delete(producer);
    return isMarker || ((attributes & 16) !== 0 && aborted.has(producer))
      ? []
      : readBatch(batch)!.map(({ value }) => `${value}`);
  });
  const last = splitBatches(found.records).at(-1);
  return {
    ...found,
    values,
    next: last === undefined ? fetchOffset : Number(last.readBigInt64BE(0)) + last.readInt32BE(23) + 1,
  };
}
