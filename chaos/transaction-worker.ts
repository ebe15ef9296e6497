// Copies one partition to some partitions of another topic, in transactions that hold its offset too. It aborts some, and fences its own producer in others.
//
// kafkajs sends no member with its offsets, so the transactional id belongs to the partition. After an abort or an error the worker continues at the
// offset that the cluster has stored.
//
// State owned: the producer, and the records of the partition.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Admin, Kafka, Producer } from 'kafkajs';
import type { TransactionJudge } from './transaction-judge.ts';

export interface Assignment {
  readonly input: string;
  readonly partition: number;
  readonly output: string;
  readonly targets: readonly number[];
}

const pauseMilliseconds = 50;
const recordsMax = 500;
const abortEvery = 5;
const fenceEvery = 13;
const transactionTimeout = 10_000;
/** A new producer finds a new coordinator sooner than a retry does. */
const retry = { retries: 2, initialRetryTime: 50, maxRetryTime: 500 };

export class TransactionWorker {
  /** The ids of the input, by offset, as the consumer group has read them. */
  readonly inputs: string[] = [];
  readonly #kafka: Kafka;
  readonly #admin: Admin;
  readonly #judge: TransactionJudge;
  readonly #assignment: Assignment;
  readonly #id: string;
  readonly #running: Promise<void>;
  #producer: Producer | null = null;
  /** Null: the cluster must be asked. */
  #next: number | null = null;
  #count: number;
  #isStopping = false;
  lastError = 'none';

  constructor(kafka: Kafka, judge: TransactionJudge, assignment: Assignment) {
    this.#kafka = kafka;
    this.#admin = kafka.admin({ retry });
    this.#judge = judge;
    this.#assignment = assignment;
    this.#id = `${assignment.input}-worker-${assignment.partition}`;
    // Some workers begin with an abort or a fence, so that a short run has both.
    this.#count = fenceEvery - 1 - assignment.partition;
    this.#running = this.#run();
  }

  get isDone(): boolean {
    return this.#next !== null && this.#next >= this.inputs.length;
  }

  stop(): Promise<void> {
    this.#isStopping = true;
    return this.#running;
  }

  async #run(): Promise<void> {
    for (; !this.#isStopping; await sleep(pauseMilliseconds))
      try {
        if (this.#producer === null) await this.#replaceProducer();
        this.#next ??= await this.#storedOffset();
        if (!this.isDone) await this.#copy(this.#producer!, this.#next);
      } catch (error) {
        this.lastError = `${error}`;
        await this.#disconnect();
      }
    await this.#disconnect();
  }

  async #disconnect(): Promise<void> {
    await Promise.allSettled([this.#producer?.disconnect(), this.#admin.disconnect()]);
    this.#producer = null;
    this.#next = null;
  }

  /** Resolves when the transaction of the previous producer has ended. */
  async #replaceProducer(): Promise<void> {
    this.#producer = this.#kafka.producer({ transactionalId: this.#id, transactionTimeout, retry });
    await this.#producer.connect();
    // kafkajs asks for its epoch at the first transaction, and sends no EndTxn for an empty one.
    await (await this.#producer.transaction()).abort();
  }

  async #storedOffset(): Promise<number> {
    const { input, partition, output } = this.#assignment;
    await this.#admin.connect();
    const [stored] = await this.#admin.fetchOffsets({ groupId: output, topics: [input] });
    return Math.max(0, Number(stored!.partitions.find((one) => one.partition === partition)!.offset));
  }

  async #copy(producer: Producer, from: number): Promise<void> {
    const { input, partition, output, targets } = this.#assignment;
    const ids = this.inputs.slice(from, from + recordsMax);
    const name = `${this.#id}/${++this.#count}`;
    this.#next = null;
    this.#judge.began(name, ids);
    const transaction = await producer.transaction();
    // One partition for each call, for the reason in `kafka-load.ts`.
    for (const [at, target] of targets.entries()) {
      const messages = ids
        .filter((_, i) => i % targets.length === at)
        .map((key) => ({ partition: target, key, value: name }));
      if (messages.length > 0) await transaction.send({ topic: output, acks: -1, messages });
    }
    const partitions = [{ partition, offset: `${from + ids.length}` }];
    await transaction.sendOffsets({ consumerGroupId: output, topics: [{ topic: input, partitions }] });
    if (this.#count % abortEvery === 0) {
      this.#judge.became(name, 'aborted');
      return transaction.abort();
    }
    const commit = () => transaction.commit().then(() => this.#judge.became(name, 'committed'));
    if (this.#count % fenceEvery === 0) {
      this.#judge.became(name, 'aborted');
      return this.#replaceProducer()
        .then(() => commit().catch(() => {}))
        .finally(() => producer.disconnect());
    }
    this.#judge.became(name, 'committing');
    await commit();
    this.#next = from + ids.length;
  }
}
