// The load of a run with `--protocol kafka`: idempotent producers and a consumer group, which survive every fault.
//
//   producers ──► partitions ──► the group, during the run (`group-judge.ts`)
//                     └─► one reader at the end, whose records go into the history as those of queues do
//
// State owned: the clients, and their sockets.

import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import kafkajs, { type Consumer, type Kafka, type Producer } from 'kafkajs';
import type { Violation } from '../test/history/violations.ts';
import type { History } from '../test/history.ts';
import { bodyOf, isBodyOf } from './bodies.ts';
import { GroupJudge } from './group-judge.ts';
import { type DrainReport, type Load, until } from './load.ts';
import { TransactionLoad } from './transaction-load.ts';

export interface KafkaLoadOptions {
  /** HOST:PORT of each node. */
  readonly brokers: readonly string[];
  readonly partitions: number;
  /** The name of the topic, and of the group. */
  readonly run: string;
  readonly publishers: number;
  /** Records per second of each producer. */
  readonly rate: number;
  /** Returns false to pause the producers. */
  readonly mayPublish: () => boolean;
  readonly hasTransactions: boolean;
}

/** kafkajs can take one node for another if it begins at an address that a node advertises (`node/docs/protocols/kafka.md`). */
const seedPrefix = 'seed.';
const tickMilliseconds = 10;
/** Records that a producer sends at once. */
const sentMax = 100;
/** A client tries again for as long as a run takes. */
const retry = { retries: 1_000, initialRetryTime: 50, maxRetryTime: 500 };
const session = {
  sessionTimeout: 6_000,
  heartbeatInterval: 500,
  rebalanceTimeout: 10_000,
  maxWaitTimeInMs: 500,
  // kafkajs repeats a commit at the same node, also after that has said that it no longer coordinates. Only its restart looks for the coordinator again.
  retry: { ...retry, retries: 3 },
};

export class KafkaLoad implements Load {
  readonly #options: KafkaLoadOptions;
  readonly #history: History;
  readonly #kafka: Kafka;
  readonly #judge: GroupJudge;
  readonly #transactions: TransactionLoad | null;
  readonly #sockets = new Set<Socket>();
  readonly #members: Consumer[] = [];
  #producing: readonly Promise<number>[] = [];
  #opened = 0;
  #isStopping = false;

  static async start(options: KafkaLoadOptions, history: History): Promise<KafkaLoad> {
    const load = new KafkaLoad(options, history);
    await load.#declare();
    await load.#transactions?.start();
    await Promise.all(options.brokers.map((_, i) => load.#join(`member-${i + 1}`)));
    load.#producing = Array.from({ length: options.publishers }, (_, i) => load.#produce(i));
    return load;
  }

  private constructor(options: KafkaLoadOptions, history: History) {
    this.#options = options;
    this.#history = history;
    this.#judge = new GroupJudge(options.run, options.partitions);
    const { Kafka: Client, logLevel } = kafkajs;
    const brokers = options.brokers.map((address) => seedPrefix + address);
    const times = { connectionTimeout: 2_000, requestTimeout: 10_000 };
    const socketFactory = ({ host, port, onConnect }: { host: string; port: number; onConnect: () => void }) =>
      this.#open(host.replace(seedPrefix, ''), port, onConnect);
    this.#kafka = new Client({
      clientId: 'chaos',
      brokers,
      ...times,
      retry,
      logLevel: logLevel.NOTHING,
      socketFactory,
    });
    this.#transactions = options.hasTransactions
      ? new TransactionLoad(this.#kafka, options.run, options.partitions, session)
      : null;
  }

  #open(host: string, port: number, onConnect: () => void): Socket {
    const socket = connect({ host, port, noDelay: true }, onConnect);
    this.#opened++;
    this.#sockets.add(socket);
    socket.on('close', () => this.#sockets.delete(socket));
    return socket;
  }

  /** Connections that replaced others, about. */
  get reconnects(): number {
    return Math.max(0, this.#opened - this.#sockets.size);
  }

  dropAll(): void {
    for (const socket of this.#sockets) socket.destroy(new Error('dropped'));
  }

  #queueOf(partition: number): string {
    return `${this.#options.run}-${partition}`;
  }
  get #partitions(): readonly number[] {
    return Array.from({ length: this.#options.partitions }, (_, partition) => partition);
  }

  get #topics() {
    const input = { topic: this.#options.run, numPartitions: this.#options.partitions };
    return this.#transactions === null ? [input] : [input, this.#transactions.output];
  }

  async #declare(): Promise<void> {
    const history = this.#history;
    history.open('setup', 0);
    const traits = { lasting: true, drops: false, deadLetterTo: null };
    const places = this.#partitions.map((partition) =>
      history.invoke('setup', { kind: 'declare', queue: this.#queueOf(partition), ...traits }),
    );
    const admin = this.#kafka.admin();
    await admin.connect();
    await admin.createTopics({ topics: this.#topics });
    await admin.disconnect();
    for (const place of places) history.answer(place, 'ok');
    history.end('setup', true);
  }

  // ---- producers ----

  /** Returns the number of records without an answer. */
  async #produce(index: number): Promise<number> {
    const { rate, mayPublish, partitions, run } = this.#options;
    const channel = `publisher-${index}.0`;
    const producer: Producer = this.#kafka.producer({ idempotent: true, maxInFlightRequests: 1, retry });
    await producer.connect();
    this.#history.open(channel, 0);
    let number = 0;
    let unanswered = 0;
    const started = performance.now();
    for (let sent = 0; !this.#isStopping; await sleep(tickMilliseconds)) {
      const due = Math.min(sentMax, Math.floor(((performance.now() - started) / 1000) * rate) - sent);
      if (due <= 0 || !mayPublish()) continue;
      const records = Array.from({ length: Number.isFinite(due) ? due : sentMax }, () => {
        const id = `${run}/p${index}/${number++}`;
        const partition = (index + number) % partitions;
        const targets = [{ queue: this.#queueOf(partition), binding: null }];
        return {
          id,
          partition,
          place: this.#history.publish({ id, channel, targets, mandatory: true, confirms: true }),
        };
      });
      // One partition for each call. When one node of a call to several fails, kafkajs repeats the records of the others under new sequence
      // numbers, and may report success for those that it never sent again.
      const sending = this.#partitions.map(async (partition) => {
        const own = records.filter((record) => record.partition === partition);
        if (own.length === 0) return;
        const messages = own.map(({ id }) => ({ partition, key: id, value: bodyOf(id) }));
        // The client repeats a request until it is answered: only then nothing can be stored twice.
        const isStored = await producer.send({ topic: run, acks: -1, messages }).then(
          () => true,
          () => false,
        );
        for (const { place } of own) this.#history.outcome(place, isStored ? 'confirmed' : 'unknown');
        if (!isStored) unanswered += own.length;
        else for (const { id } of own) this.#transactions?.judge.stored(id);
      });
      await Promise.all(sending);
      sent += due;
      // Skip records that could not be sent in time, or a flood would follow each stall.
      sent = Math.max(sent, ((performance.now() - started) / 1000) * rate - sentMax);
    }
    this.#history.end(channel, true);
    await producer.disconnect();
    return unanswered;
  }

  // ---- consumers ----

  async #join(member: string): Promise<void> {
    const { run } = this.#options;
    const consumer = this.#kafka.consumer({ groupId: run, ...session });
    this.#members.push(consumer);
    consumer.on(consumer.events.GROUP_JOIN, ({ payload }) =>
      this.#judge.given(member, payload.memberAssignment[run] ?? []),
    );
    await consumer.connect();
    await consumer.subscribe({ topics: [run], fromBeginning: true });
    await consumer.run({
      autoCommit: false,
      eachBatch: async ({ batch, resolveOffset, heartbeat, isRunning, isStale }) => {
        const { partition } = batch;
        for (const { offset, key } of batch.messages) {
          if (!isRunning() || isStale()) return;
          this.#judge.read(member, partition, Number(offset));
          this.#transactions?.take(partition, Number(offset), `${key}`);
          resolveOffset(offset);
        }
        const next = `${Number(batch.lastOffset()) + 1}`;
        await consumer.commitOffsets([{ topic: run, partition, offset: next }]);
        this.#judge.committed(partition, Number(next));
        await heartbeat();
      },
    });
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    // A consumer of kafkajs spins for ever if it is disconnected while its list of nodes changes. The producers end only when nodes answer.
    await Promise.all(this.#producing);
    await Promise.all([...this.#members.map((member) => member.disconnect()), this.#transactions?.stop()]);
  }

  /** Stops the producers, waits until the group has read everything, and reads all of it once more. */
  async finish(signal?: AbortSignal): Promise<DrainReport> {
    this.#isStopping = true;
    const unanswered = (await Promise.all(this.#producing)).reduce((sum, count) => sum + count, 0);
    const admin = this.#kafka.admin();
    await admin.connect();
    const offsets = await admin.fetchTopicOffsets(this.#options.run);
    await admin.disconnect();
    const ends = this.#partitions.map((partition) =>
      Number(offsets.find((one) => one.partition === partition)?.high ?? 0),
    );
    const isRead = await until(() => this.#judge.hasAll(ends), signal);
    await Promise.all(this.#members.map((member) => member.disconnect()));
    const isAllRead = await this.#readAll(ends, signal);
    const unjudged = isRead ? await this.#transactions?.finish(this.#options.brokers, signal) : null;
    await this.#transactions?.stop();
    const violations: readonly Violation[] = [
      ...this.#judge.violations,
      ...(this.#transactions?.judge.violations ?? []),
    ];
    const incomplete = !isRead
      ? 'the consumer group did not reach the end of the topic'
      : isAllRead
        ? (unjudged ?? null)
        : 'the topic could not be read to its end';
    return { unanswered, leftovers: [], incomplete, violations };
  }

  /** Gives the history each record of the topic, as one consumer reads them. False: it did not come to the end in time. */
  async #readAll(ends: readonly number[], signal?: AbortSignal): Promise<boolean> {
    const { run } = this.#options;
    const history = this.#history;
    const channel = 'reader.0';
    const next = this.#partitions.map(() => 0);
    history.open(channel, 0);
    for (const partition of this.#partitions) {
      const queue = this.#queueOf(partition);
      const consuming = { kind: 'consume', queue, consumer: queue, noAck: false, releases: false } as const;
      history.answer(history.invoke(channel, consuming), 'ok');
    }
    const reader = this.#kafka.consumer({ groupId: `${run}-reader`, ...session });
    await reader.connect();
    await reader.subscribe({ topics: [run], fromBeginning: true });
    await reader.run({
      autoCommit: false,
      eachMessage: async ({ partition, message }) => {
        const offset = Number(message.offset);
        // A client that has lost its connection begins again at the last commit, and there is none.
        if (offset < next[partition]!) return;
        next[partition] = offset + 1;
        const id = `${message.key}`;
        const queue = this.#queueOf(partition);
        const intact = isBodyOf(id, message.value ?? Buffer.alloc(0));
        const place = history.deliver({ id, queue, channel, consumer: queue, redelivered: false, count: 0, intact });
        history.settle(place, 'ack');
      },
    });
    const isRead = await until(() => ends.every((end, partition) => next[partition]! >= end), signal);
    history.end(channel, true);
    await reader.disconnect();
    return isRead;
  }

  async remove(): Promise<void> {
    const admin = this.#kafka.admin();
    await admin.connect();
    await admin.deleteTopics({ topics: this.#topics.map(({ topic }) => topic) });
    await admin.disconnect();
  }
}
