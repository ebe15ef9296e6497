// `--features transactions` with AMQP: workers replace messages of several queues in one transaction, so every queue keeps its number of messages.
//
//   three of the queues ──► a worker at each node: get, ack, publish a successor to each, commit ──► the same queues
//
// The queues are declared through all nodes, which places them in different shards. `commit-judge.ts` checks the result.
//
// State owned: the workers.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Channel, ChannelModel } from 'amqplib';
import { amqpConnector, Client, leaveConnection, openConnection } from './client.ts';
import { CommitJudge } from './commit-judge.ts';
import { type DrainReport, type Load, until } from './load.ts';

export interface CommitLoadOptions {
  readonly run: string;
  readonly urls: readonly string[];
  readonly declarers: readonly number[];
  readonly heartbeatSeconds: number;
}

const queuesCount = 6;
const queuesPerCommit = 3;
const messagesPerQueue = 8;
const pauseMilliseconds = 40;
/** One commit in this many has a body that is too large for one log entry. */
const largeEvery = 10;
const largeBody = Buffer.alloc(300_000, 'large');
const smallBody = Buffer.from('small');
/** The class id of AMQP's `tx` methods, shifted as in amqplib's method ids. */
const tx = 90 << 16;
const txMethods = { select: tx + 10, commit: tx + 20 } as const;

/** amqplib encodes the `tx` methods, and has no functions for them. */
function call(channel: Channel, name: keyof typeof txMethods): Promise<unknown> {
  const raw = channel as unknown as { rpc(method: number, fields: object, reply: number): Promise<unknown> };
  return raw.rpc(txMethods[name], {}, txMethods[name] + 1);
}

export class CommitLoad implements Load {
  readonly #options: CommitLoadOptions;
  readonly #queues: readonly string[];
  readonly #judge = new CommitJudge();
  readonly #workers: Client[] = [];
  #isStopping = false;

  static async start(options: CommitLoadOptions): Promise<CommitLoad> {
    const load = new CommitLoad(options);
    await load.#fill();
    for (const url of options.urls)
      load.#workers.push(
        new Client(
          amqpConnector,
          () => url,
          options.heartbeatSeconds,
          (one) => load.#work(one),
        ),
      );
    return load;
  }

  private constructor(options: CommitLoadOptions) {
    this.#options = options;
    this.#queues = Array.from({ length: queuesCount }, (_, i) => `${options.run}-commits-${i + 1}`);
  }

  get reconnects(): number {
    return this.#workers.reduce((sum, { reconnects }) => sum + reconnects, 0);
  }

  dropAll(): void {
    for (const worker of this.#workers) worker.drop();
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#workers.map((worker) => worker.stop()));
  }

  async finish(signal?: AbortSignal): Promise<DrainReport> {
    await this.stop();
    const left: string[] = [];
    await this.#through(1, async (connection) => {
      const channel = await connection.createChannel();
      const isFull = async (queue: string) => (await channel.checkQueue(queue)).messageCount >= messagesPerQueue;
      // Unacknowledged messages return meanwhile. If a queue stays short, the judge names the transaction.
      await until(async () => (await Promise.all(this.#queues.map(isFull))).every(Boolean), signal);
      for (const queue of this.#queues)
        for (let got = await channel.get(queue, { noAck: true }); got; got = await channel.get(queue, { noAck: true }))
          left.push(got.properties.messageId);
    });
    const hasCommitted = this.#judge.commits.some(({ inputs, isConfirmed }) => isConfirmed && inputs.length > 1);
    const incomplete = hasCommitted ? null : 'no transaction was confirmed';
    const violations = signal?.aborted === true ? [] : this.#judge.violations(left);
    return { unanswered: 0, leftovers: [], incomplete, violations };
  }

  remove(): Promise<void> {
    return this.#through(1, async (connection) => {
      const channel = await connection.createChannel();
      for (const queue of this.#queues) await channel.deleteQueue(queue);
    });
  }

  async #through(node: number, use: (connection: ChannelModel) => Promise<void>): Promise<void> {
    const connection = await openConnection(this.#options.urls[node - 1]!, this.#options.heartbeatSeconds);
    await use(connection).finally(() => leaveConnection(connection));
  }

  async #fill(): Promise<void> {
    const { declarers } = this.#options;
    for (const [i, queue] of this.#queues.entries())
      await this.#through(declarers[i % declarers.length]!, async (connection) => {
        const channel = await connection.createConfirmChannel();
        await channel.assertQueue(queue, { durable: true });
        const ids = Array.from({ length: messagesPerQueue }, (_, number) => `${queue}/${number}`);
        for (const messageId of ids) channel.sendToQueue(queue, smallBody, { messageId, persistent: true });
        await channel.waitForConfirms();
        this.#judge.begin(`the first messages of ${queue}`, [], ids).isConfirmed = true;
      });
  }

  async #work(connection: ChannelModel): Promise<void> {
    const channel = await connection.createChannel();
    // The pending request fails too, which ends the connection.
    channel.on('error', () => {});
    await call(channel, 'select');
    for (let turn = 0; !this.#isStopping; turn++) {
      const queues = Array.from({ length: queuesPerCommit }, (_, i) => this.#queues[(turn + i) % queuesCount]!);
      await this.#replace(channel, queues);
      await sleep(pauseMilliseconds);
    }
  }

  /** Replaces one message of each of these queues that has one. */
  async #replace(channel: Channel, queues: readonly string[]): Promise<void> {
    const judge = this.#judge;
    const inputs = new Map<string, string>();
    for (const queue of queues) {
      const got = await channel.get(queue);
      if (got === false) continue;
      judge.delivered.add(got.properties.messageId);
      inputs.set(queue, got.properties.messageId);
      channel.ack(got);
    }
    if (inputs.size === 0) return;
    const number = judge.commits.length;
    const idIn = (queue: string) => `${queue}/commit-${number}`;
    const commit = judge.begin(`commit-${number}`, [...inputs.values()], [...inputs.keys()].map(idIn));
    for (const [i, queue] of [...inputs.keys()].entries()) {
      const body = number % largeEvery === 0 && i === 1 ? largeBody : smallBody;
      channel.sendToQueue(queue, body, { messageId: idIn(queue), persistent: true });
    }
    await call(channel, 'commit');
    commit.isConfirmed = true;
  }
}
