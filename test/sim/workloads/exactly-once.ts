// Kafka's transactions, through its door: workers (`../transactor.ts`) write their inputs to a plain and a compacted topic, and readers follow both.
//
// Each input before its group's offset is once in the committed output, in order, for Kafka's readers and for all others. No reader ever sees an attempt
// that was not committed. Compaction keeps the last committed value of each key. At rest no transaction is open.

import { batchHeadBytes, type StreamAnswer } from '../../../cluster/index.ts';
import { listOffsets } from '../../../node/doors/kafka/schemas/records.ts';
import { createTopics } from '../../../node/doors/kafka/schemas/topics.ts';
import { listTransactions } from '../../../node/doors/kafka/schemas/transactions.ts';
import { readBatch } from '../../support/batches.ts';
import type { KafkaSpeaker } from '../../support/kafka-world.ts';
import { fetchOnce } from '../../support/transactional-client.ts';
import type { Until } from '../drain.ts';
import { ifLost, KafkaSockets } from '../kafka-sockets.ts';
import { type Ledger, parseValue, rest, stableOffset, Transactor } from '../transactor.ts';
import type { RunningWorkload, Workload, WorkloadContext } from '../workload.ts';

const names = ['a', 'b'];
const endMilliseconds = 60_000;

export const exactlyOnce: Workload = {
  name: 'exactly-once',
  needsKafka: true,
  start: (context) => new Pipeline(context),
};

class Pipeline implements RunningWorkload, Ledger {
  readonly topics = ['once-plain', 'once-compacted'] as const;
  readonly attempts: Ledger['attempts'] = [];
  readonly problems: string[] = [];
  readonly isIdle = true;
  isPaused = false;
  readonly #context: WorkloadContext;
  readonly #sockets: KafkaSockets;
  readonly #running: Promise<unknown>;
  /** What the readers have seen meanwhile, by topic. */
  readonly #followed: string[][] = [[], []];
  #awaited = 'the workers do not end';

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#sockets = new KafkaSockets(context, 'reader');
    const workers = names.flatMap((name) =>
      ([1, 2] as const).map((version) => new Transactor(context, this, name, version)),
    );
    this.#running = this.#create().then(() =>
      Promise.all([...workers.map((one) => one.run()), this.#follow(0), this.#follow(1)]),
    );
  }

  pause(): void {
    this.isPaused = true;
  }
  stop(): void {}
  queues(): readonly string[] {
    return [];
  }

  /** Tries one node after the other, until `work` has a result. */
  async #anywhere<T>(work: (speaker: KafkaSpeaker, node: number) => Promise<T | null>): Promise<T> {
    for (const context = this.#context; ; await rest(context, 500)) {
      const node = context.pick(context.world.nodesToTry());
      const speaker = this.#sockets.connect(node);
      const result = await work(speaker, node).catch(ifLost);
      speaker.end();
      if (result !== null) return result;
    }
  }

  #create(): Promise<true> {
    const topics = this.topics.map((name, at) => ({
      ...{ name, numPartitions: 1, replicationFactor: -1, assignments: [] },
      configs: [
        { name: 'cleanup.policy', value: at === 0 ? 'delete' : 'compact' },
        { name: 'retention.ms', value: '-1' },
      ],
    }));
    return this.#anywhere(async (speaker, node) => {
      if (!this.#context.world.hasNewFeatures(node)) return null;
      const answer = await speaker.ask(createTopics, 7, { topics, timeoutMs: 0, validateOnly: false });
      return answer!.topics.every(({ errorCode }) => errorCode === 0 || errorCode === 36) || null;
    });
  }

  #follow(at: number): Promise<true> {
    let fetchOffset = 0;
    return this.#anywhere(async (speaker) => {
      const { values, next } = await fetchOnce(speaker, this.topics[at]!, { fetchOffset, maxWaitMs: 500 });
      this.#followed[at]!.push(...values);
      fetchOffset = next;
      return this.isPaused || null;
    });
  }

  async verify(until: Until): Promise<string | null> {
    let problem: string | null | undefined;
    void this.#judge().then((found) => (problem = found));
    await until(() => problem !== undefined, endMilliseconds);
    problem = this.problems[0] ?? (problem === undefined ? this.#awaited : problem);
    return problem && `${this.#context.name}: ${problem}`;
  }

  async #judge(): Promise<string | null> {
    await this.#running;
    this.#awaited = 'a transaction does not end';
    while (!(await this.#isAtRest().catch(ifLost))) await rest(this.#context, 500);
    const offsets: number[] = [];
    for (const name of names) {
      this.#awaited = `the offset of ${name} stays unstable`;
      const read = (speaker: KafkaSpeaker) => stableOffset(speaker, name, this.topics[0]);
      offsets.push(
        await this.#anywhere((speaker) => read(speaker).then((one) => (one.errorCode === 0 ? one.offset : null))),
      );
    }
    for (const isKafka of [true, false]) {
      const [plain, compacted] = [
        await this.#readAll(this.topics[0], isKafka),
        await this.#readAll(this.topics[1], isKafka),
      ];
      const problem = this.#compare(plain, compacted, offsets);
      if (problem !== null) return `${problem}, for ${isKafka ? "Kafka's" : 'other'} readers`;
    }
    return null;
  }

  async #isAtRest(): Promise<boolean> {
    const request = {
      stateFilters: ['Ongoing', 'PrepareCommit', 'PrepareAbort'],
      producerIdFilters: [],
      durationFilter: -1,
    };
    this.#sockets.closeAll();
    const asked = this.#context.world
      .nodesToTry()
      .map((node) => this.#sockets.connect(node).ask(listTransactions, 1, request));
    return (await Promise.all(asked)).every((one) => one!.errorCode === 0 && one!.transactionStates.length === 0);
  }

  #readAll(name: string, isKafka: boolean): Promise<string[]> {
    return this.#anywhere(async (speaker, node) => {
      const topics = [{ name, partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: -1 }] }];
      const end = (await speaker.ask(listOffsets, 7, { replicaId: -1, isolationLevel: 0, topics }))!.topics[0]!
        .partitions[0]!.offset;
      const all: string[] = [];
      for (let fetchOffset = 0; fetchOffset !== end;) {
        this.#awaited = `readers of ${name} stay at offset ${fetchOffset} of ${end}`;
        const { values, next } = await (isKafka
          ? fetchOnce(speaker, name, { fetchOffset })
          : this.#read(node, name, fetchOffset));
        if (next === fetchOffset) return null;
        all.push(...values);
        fetchOffset = next;
      }
      return all;
    });
  }

  /** Reads as the other doors do. */
  async #read(node: number, topic: string, from: number) {
    const piece = await new Promise<StreamAnswer>((resolve) =>
      this.#context.world.inProcess(node, (cluster) => {
        const { shard, uid } = cluster.metadata.queue('/', `${topic}-0`)!;
        cluster.readStream(shard, uid, from, 1_000, () => true, resolve);
      }),
    );
    if (piece === null || piece.lostFrom !== undefined) return { values: [], next: from };
    const batches = piece.records.map(({ message }) =>
      message.payload.subarray(message.bodyStart - batchHeadBytes, message.bodyEnd),
    );
    return { values: batches.flatMap((batch) => readBatch(batch)!.map(({ value }) => `${value}`)), next: piece.next };
  }

  #compare(plain: readonly string[], compacted: readonly string[], offsets: readonly number[]): string | null {
    const rows = plain.map(parseValue);
    const uncommitted = rows.find(({ attempt }) => this.attempts[attempt] === 'open');
    if (uncommitted !== undefined) return `attempt ${uncommitted.attempt} is read, and was never committed`;
    const attempts = new Set(rows.map(({ attempt }) => attempt));
    const lost = this.attempts.findIndex((state, attempt) => state === 'committed' && !attempts.has(attempt));
    if (lost >= 0) return `attempt ${lost} was committed, and is missing`;
    for (const [at, name] of names.entries()) {
      const inputs = rows.filter((row) => row.name === name).map(({ input }) => input);
      if (inputs.length !== offsets[at] || inputs.some((input, place) => input !== place))
        return `${name} is at offset ${offsets[at]}, and its output has the inputs ${inputs}`;
    }
    const known = new Set(plain);
    const stray =
      this.#followed[0]!.find((value, at) => value !== plain[at]) ??
      [...this.#followed[1]!, ...compacted].find((value) => !known.has(value));
    if (stray !== undefined) return `${stray} was read, and is not committed there`;
    const [wanted, kept] = [plain, compacted].map(
      (values) => new Map(values.map((value) => [parseValue(value).key, value])),
    );
    for (const [key, value] of wanted!) if (kept!.get(key) !== value) return `the compacted topic lacks ${value}`;
    return null;
  }
}
