// `--features pushes`: two queues and a stream push their messages to servers of this process, which have outages of their own.
//
//   a publisher at each node ──► queues, stream ──► pushes ──► `push-handler.ts` ──► `push-judge.ts`
//                                                      └─────► the dead-letter queue ──┘
//
// State owned: the publishers, the servers, and the reader of dead letters.

import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelModel } from 'amqplib';
import { History } from '../test/history.ts';
import { askApi } from './ask.ts';
import { amqpConnector, Client, leaveConnection, openConnection } from './client.ts';
import { freePorts } from './free-ports.ts';
import { type DrainReport, type Load, until } from './load.ts';
import { Publisher, type PublisherOptions } from './publisher.ts';
import { PushHandler } from './push-handler.ts';
import { PushJudge } from './push-judge.ts';
import { deadLettersTo } from './workload.ts';

export interface PushLoadOptions
  extends Pick<PublisherOptions, 'urls' | 'run' | 'rate' | 'heartbeatSeconds' | 'mayPublish'> {
  /** HTTP addresses of nodes on this machine. */
  readonly https: readonly string[];
  /** Nodes (from 1) that declare the queues, in turn. */
  readonly declarers: readonly number[];
}

const sources = [
  { type: 'quorum', format: 'plain' },
  { type: 'quorum', format: 'lambda' },
  { type: 'stream', format: 'lambda' },
] as const;
/** A healthy message fails once at its target, and once for each runner that dies with it. An outage that counted would use these up. */
export const deliveryLimit = 5;
export const timing = { timeout: 2, 'retry-min': 0.01, 'retry-max': 0.05 };
/** Messages a second of all publishers: a stream has one request at a time, and must catch up after its outages. */
const rateMax = 450;
/** A run with fewer messages proves nothing. */
export const takenMin = 100;
const pollMilliseconds = 50;

export class PushLoad implements Load {
  readonly #options: PushLoadOptions;
  readonly #judge = new PushJudge();
  readonly #queues: readonly string[];
  readonly #dead: string;
  readonly #handlers: readonly PushHandler[];
  #publishers: readonly Publisher[] = [];
  #reader: Client | null = null;
  #hasAllDeadLetters = false;

  static async start(options: PushLoadOptions): Promise<PushLoad> {
    const load = new PushLoad(options, await freePorts(sources.length));
    try {
      await load.#define();
    } catch (error) {
      await load.stop();
      throw error;
    }
    load.#publish();
    return load;
  }

  private constructor(options: PushLoadOptions, ports: readonly number[]) {
    this.#options = options;
    this.#queues = sources.map(({ type, format }) => `${options.run}-${type}-${format}`);
    this.#dead = `${options.run}-dead`;
    this.#handlers = ports.map((port) => new PushHandler(port, this.#judge));
  }

  get reconnects(): number {
    return this.#publishers.reduce((sum, publisher) => sum + publisher.reconnects, 0);
  }

  dropAll(): void {
    for (const publisher of this.#publishers) publisher.drop();
  }

  async stop(): Promise<void> {
    const closed = this.#handlers.map((handler) => handler.close());
    await Promise.all([...closed, ...this.#publishers.map((publisher) => publisher.stop()), this.#reader?.stop()]);
  }

  async finish(signal?: AbortSignal): Promise<DrainReport> {
    const [judge, { urls, heartbeatSeconds }] = [this.#judge, this.#options];
    await Promise.all(this.#handlers.map((handler) => handler.heal()));
    const unanswered = await Promise.all(this.#publishers.map((publisher) => publisher.stop()));
    const read = (connection: ChannelModel) => this.#readDeadLetters(connection);
    this.#reader = new Client(amqpConnector, () => urls[0]!, heartbeatSeconds, read);
    // A backlog may take long: messages are lost only if none of them arrives for a whole wait.
    for (let left = Number.POSITIVE_INFINITY; judge.awaited.length < left;) {
      left = judge.awaited.length;
      await until(() => this.#hasAllDeadLetters && judge.awaited.length === 0, signal);
    }
    let incomplete = this.#handlers.find(({ trouble }) => trouble !== null)?.trouble ?? null;
    if (signal?.aborted) incomplete ??= 'the run was interrupted before all remaining messages were consumed';
    if (!this.#hasAllDeadLetters)
      incomplete ??= 'the dead letters from failed HTTP deliveries (pushes) could not be read';
    await this.stop();
    if (incomplete === null) judge.finish();
    const { counts: pushes, violations } = judge;
    if (pushes.taken < takenMin)
      incomplete ??= `too little traffic to check: only ${pushes.taken} messages were pushed over HTTP`;
    return { unanswered: unanswered.reduce((a, b) => a + b), leftovers: [], incomplete, violations, pushes };
  }

  /** This load runs only on a local cluster, which ends with its scenario. */
  async remove(): Promise<void> {}

  async #define(): Promise<void> {
    const { urls, https, declarers, heartbeatSeconds } = this.#options;
    for (const [at, { type, format }] of sources.entries()) {
      const queue = this.#queues[at]!;
      const limit = type === 'quorum' && { ...deadLettersTo(this.#dead), 'x-delivery-limit': deliveryLimit };
      const connection = await openConnection(urls[declarers[at % declarers.length]! - 1]!, heartbeatSeconds);
      const channel = await connection.createChannel();
      await channel.assertQueue(this.#dead, { durable: true });
      await channel.assertQueue(queue, { durable: true, arguments: { 'x-queue-type': type, ...limit } });
      await leaveConnection(connection);
      const tries = type === 'stream' && { tries: 2, 'dead-letter-queue': this.#dead };
      const value = { queue, url: this.#handlers[at]!.url, format, ...timing, ...tries };
      await askApi(https[0]!, 'PUT', `parameters/push/%2F/${queue}`, { value });
    }
  }

  /** The publishers have a history of their own, because that of the run expects consumers. */
  #publish(): void {
    const history = historyFor(this.#judge);
    const { urls } = this.#options;
    const rate = Math.min(this.#options.rate, rateMax / urls.length);
    // Without retries of publishers, each repeat is one of a push.
    const options = { ...this.#options, queues: this.#queues, rate, retry: false, hasPriorities: false };
    this.#publishers = urls.map((_, at) => new Publisher(at, options, history));
  }

  /** Acknowledges nothing, so a connection that breaks loses no dead letter. */
  async #readDeadLetters(connection: ChannelModel): Promise<void> {
    const channel = await connection.createChannel();
    channel.on('error', () => {});
    try {
      while (!this.#reader!.isStopping) {
        const got = await channel.get(this.#dead);
        this.#hasAllDeadLetters = got === false;
        if (got === false) await sleep(pollMilliseconds);
        else this.#judge.died(got.content);
      }
    } finally {
      this.#hasAllDeadLetters = false;
    }
  }
}

/** Returns a history for publishers, which tells the judge their messages and confirms. */
export function historyFor(judge: PushJudge): History {
  const history: History = new History(
    () => performance.now(),
    (event) => {
      if (event.kind === 'publish') judge.sent(event.id);
      if (event.kind !== 'outcome' || event.outcome !== 'confirmed') return;
      const publish = history.events[event.publish];
      if (publish?.kind === 'publish') judge.confirmed(publish.id);
    },
  );
  return history;
}
