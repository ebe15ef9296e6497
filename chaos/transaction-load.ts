// `--protocol kafka --features transactions`: workers copy what the consumer group of `kafka-load.ts` reads to a second topic, exactly once.
//
//   the group ──► a worker for each partition ──► the output ──► one reader during the run, one at the end (`transaction-judge.ts`)
//
// At the end each partition of the output gets a record outside of any transaction. A reader of committed records reaches it only if none is open.
//
// State owned: the workers and the readers.

import { once } from 'node:events';
import { connect } from 'node:net';
import type { Consumer, ConsumerConfig, Kafka } from 'kafkajs';
import { until } from './load.ts';
import { TransactionJudge } from './transaction-judge.ts';
import { TransactionWorker } from './transaction-worker.ts';

const lastKey = 'last';
const answerMillisecondsMax = 5_000;

export class TransactionLoad {
  readonly judge = new TransactionJudge(['live-reader', 'late-reader']);
  readonly output: { readonly topic: string; readonly numPartitions: number };
  readonly #kafka: Kafka;
  readonly #input: string;
  readonly #session: Partial<ConsumerConfig>;
  readonly #workers: TransactionWorker[] = [];
  readonly #readers: Consumer[] = [];
  #unreadLive = new Set<number>();
  /** By reader. */
  readonly #lastErrors = new Map<string, Error>();

  constructor(kafka: Kafka, input: string, partitions: number, session: Partial<ConsumerConfig>) {
    this.#kafka = kafka;
    this.#input = input;
    this.#session = session;
    this.output = { topic: `${input}-output`, numPartitions: partitions };
  }

  get #partitions(): number[] {
    return Array.from({ length: this.output.numPartitions }, (_, partition) => partition);
  }

  /** Both topics must exist. */
  async start(): Promise<void> {
    this.#unreadLive = await this.#read('live-reader');
    const topics = { input: this.#input, output: this.output.topic };
    for (const partition of this.#partitions) {
      // Neighbours share a partition, so that their transactions overlap there.
      const share = { partition, targets: [partition, (partition + 1) % this.output.numPartitions] };
      this.#workers.push(new TransactionWorker(this.#kafka, this.judge, { ...topics, ...share }));
    }
  }

  /** The group has read this input, perhaps not for the first time. */
  take(partition: number, offset: number, id: string): void {
    this.judge.stored(id);
    this.#workers[partition]!.inputs[offset] = id;
  }

  /** Returns the partitions whose last record the reader has not reached; the set shrinks as it reads. */
  async #read(name: string, readUncommitted = false): Promise<Set<number>> {
    const { topic } = this.output;
    const unread = new Set(this.#partitions);
    const reader = this.#kafka.consumer({ ...this.#session, groupId: `${topic}-${name}`, readUncommitted });
    this.#readers.push(reader);
    reader.on(reader.events.CRASH, ({ payload }) => this.#lastErrors.set(name, payload.error));
    await reader.connect();
    await reader.subscribe({ topics: [topic], fromBeginning: true });
    await reader.run({
      autoCommit: false,
      eachMessage: async ({ partition, message: { key, value, offset } }) => {
        if (`${key}` === lastKey) unread.delete(partition);
        else if (!readUncommitted)
          this.judge.read(name, {
            input: `${key}`,
            transaction: `${value}`,
            place: `offset ${offset} of partition ${partition}`,
          });
      },
    });
    return unread;
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#workers.map((one) => one.stop()), ...this.#readers.map((one) => one.disconnect())]);
  }

  /** Call it when the group has read all input. Returns why the output could not be judged, or null. */
  async finish(brokers: readonly string[], signal?: AbortSignal): Promise<string | null> {
    const busy = () => this.#workers.find(({ isDone }) => !isDone);
    if (!(await until(() => busy() === undefined, signal)))
      return `a Kafka test client that copies records between topics in transactions did not finish in time (last client error: ${busy()?.lastError})`;
    await Promise.all(this.#workers.map((worker) => worker.stop()));
    const { topic } = this.output;
    const producer = this.#kafka.producer();
    await producer.connect();
    for (const partition of this.#partitions)
      await producer.send({ topic, messages: [{ partition, key: lastKey, value: '' }] });
    await producer.disconnect();
    // The second reader tells an open transaction from a partition that cannot be read.
    const [unread, unreadable] = await Promise.all([this.#read('late-reader'), this.#read('uncommitted-reader', true)]);
    await until(() => unread.size + unreadable.size + this.#unreadLive.size === 0, signal);
    let counts: number[] = [];
    await until(async () => {
      counts = await Promise.all(brokers.map(countUnfinished));
      return counts.every((count) => count === 0);
    }, signal);
    if (signal?.aborted) return 'interrupted';
    const stuck = (name: string) =>
      `the Kafka test consumer "${name}" did not reach the end of topic "${topic}" in time. It reported ${this.#lastErrors.get(name) ?? 'no error'}`;
    if (unreadable.size > 0) return stuck('uncommitted-reader');
    if (this.#unreadLive.size > unread.size) return stuck('live-reader');
    if (counts.some(Number.isNaN)) return 'the list of Kafka transactions could not be read from a node';
    this.judge.finish([
      ...Array.from(unread, (partition) => `${topic}-${partition}`),
      ...brokers.filter((_, at) => counts[at] !== 0),
    ]);
    return this.judge.has('committed') && this.judge.has('aborted')
      ? null
      : 'the check needs at least one committed and one aborted transaction, but the run did not produce both';
  }
}

/** Sends ListTransactions 0, which kafkajs lacks, and counts the unfinished transactions that the node coordinates. NaN: it has not listed them. */
export async function countUnfinished(broker: string): Promise<number> {
  const { hostname, port } = new URL(`kafka://${broker}`);
  const socket = connect(Number(port), hostname);
  // Length, operation, version, correlation id, no client id, no tags; two empty filters, no tags.
  socket.write(Buffer.from('0000000e 0042 0000 00000001 0000 00 01 01 00'.replaceAll(' ', ''), 'hex'));
  const signal = AbortSignal.timeout(answerMillisecondsMax);
  let answer = Buffer.alloc(0);
  socket.on('data', (chunk: Buffer) => {
    answer = Buffer.concat([answer, chunk]);
  });
  try {
    while (answer.length < 4 || answer.length < 4 + answer.readInt32BE(0)) await once(socket, 'data', { signal });
    const errorCode = answer.readInt16BE(13);
    return errorCode === 0 ? (answer.toString('latin1').match(/Ongoing|Prepare/g) ?? []).length : Number.NaN;
  } catch {
    return Number.NaN;
  } finally {
    socket.destroy();
  }
}
