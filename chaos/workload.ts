// The load of a run: publishers with confirms and consumers with acknowledgements on all nodes. They survive every fault and record everything in a
// history. At the end every queue is drained through every node.
//
// State owned: the clients. All write to one history, so that it has one order of events.

import { setTimeout as sleep } from 'node:timers/promises';
import { checkHistory, type History, type QueueTraits, type Violation } from '../test/history.ts';
import { amqp } from './amqp-dialect.ts';
import { openConnection } from './client.ts';
import { Consumer, type ConsumerOptions } from './consumer.ts';
import type { Dialect } from './dialect.ts';
import { HttpConsumer, leaseMilliseconds } from './http-consumer.ts';
import { HttpPublisher } from './http-publisher.ts';
import type { DrainReport, Load } from './load.ts';
import { Publisher } from './publisher.ts';
import { StreamLoad } from './stream-load.ts';

/**
 * Features that queues can use. `delay`: messages wait in a separate queue until they expire into the next one. `streams`: there is also a stream, which
 * readers at every node replay. `pushes` adds the load of `push-load.ts`, `shovels` that of `shovel-load.ts`, `remote` that of `remote-load.ts`,
 * `sns` that of `sns-load.ts`, `broadcasts` that of `broadcast-load.ts`, and `outages` that of `outage-load.ts`. `transactions` adds that of `commit-load.ts`, or with Kafka that of `transaction-load.ts`.
 */
export const features = [
  'dlx',
  'ttl',
  'delay',
  'priorities',
  'streams',
  'pushes',
  'shovels',
  'remote',
  'sns',
  'broadcasts',
  'outages',
  'transactions',
] as const;
export type Feature = (typeof features)[number];

export interface WorkloadOptions {
  /** What publishers and consumers speak. Default: AMQP 0-9-1, which always declares and counts the queues. */
  readonly dialect?: Dialect;
  /** AMQP addresses, one per node. */
  readonly urls: readonly string[];
  /** HTTP addresses, for publishers and consumers that use the client package. Default: none of these. */
  readonly https?: readonly string[];
  readonly queues: readonly string[];
  /** Makes ids unique among runs. */
  readonly run: string;
  readonly publishers: number;
  readonly consumers: number;
  /** Messages per second of each publisher; fewer if the broker is slower. Infinite: as fast as possible. */
  readonly rate: number;
  /** Sends refused and unanswered messages again under the same id. */
  readonly retry: boolean;
  /** One first delivery in this many is returned by basic.nack; 0: none. */
  readonly requeueEvery: number;
  /** One first delivery in this many is returned by basic.reject. */
  readonly rejectEvery?: number;
  /** One first delivery in this many is discarded: it is deleted or becomes a dead letter. */
  readonly discardEvery?: number;
  /** Nodes (from 1) that declare the queues, in turn: many brokers place a queue near the node that declares it. Default: the first declares all. */
  readonly declarers?: readonly number[];
  readonly features?: readonly Feature[];
  /** Heartbeats also detect paused peers. */
  readonly heartbeatSeconds?: number;
  /** Returns false to pause the publishers. */
  readonly mayPublish?: () => boolean;
}

interface QueuePlan {
  readonly name: string;
  readonly arguments: Readonly<Record<string, unknown>>;
  readonly traits: QueueTraits;
  /** True if the queue is consumed during the run; false: only by the drain. */
  readonly isConsumed: boolean;
}

const defaultHeartbeatSeconds = 3;
/** Records a second of each publisher to the stream. All are kept in memory for the check. */
const streamRateMax = 500;
const timeToLiveMilliseconds = 2000;
/** Unsettled messages of a consumer that has a limit. */
const prefetchMax = 100;
const delayMilliseconds = 300;
const drainMillisecondsMax = 60_000;
/** A queue counts as empty after this time without a message; the longer time applies while a confirmed message is missing. */
const quietMilliseconds = 1500;
const quietMillisecondsMissing = 10_000;

const isLoss = ({ kind }: Violation): boolean => kind === 'lost';

/** The queues in the order of their declaration, dead-letter queues first. */
function planQueues({ queues, run, features: wanted = [] }: WorkloadOptions): QueuePlan[] {
  const dead = wanted.includes('dlx') ? `${run}-dead` : null;
  const plans = queues.map((name, i) => {
    // Messages of the last queue expire: it has no consumer before the drain.
    const isTimed = wanted.includes('ttl') && i === queues.length - 1;
    return planQueue(name, dead, isTimed ? timeToLiveMilliseconds : null);
  });
  if (dead !== null) plans.unshift(planQueue(dead, null, null));
  // Messages wait here before they reach the queue: the usual way to delay them, by time to live.
  if (wanted.includes('delay'))
    plans.push(...queues.map((queue) => planQueue(delayQueueOf(queue), queue, delayMilliseconds)));
  return plans;
}
const delayQueueOf = (queue: string): string => `${queue}-later`;

/** `deadLetterTo` null: no dead letters; messages wait for consumers without a limit. */
function planQueue(name: string, deadLetterTo: string | null, timeToLive: number | null): QueuePlan {
  const isTimed = timeToLive !== null;
  const time = isTimed ? { 'x-message-ttl': timeToLive } : {};
  const deadLetters = deadLetterTo === null ? {} : deadLettersTo(deadLetterTo);
  return {
    name,
    arguments: { 'x-queue-type': 'quorum', ...deadLetters, ...time },
    traits: { lasting: true, drops: isTimed, deadLetterTo },
    isConsumed: !isTimed,
  };
}

/** Asks brokers for at-least-once dead letters where these are not the default. */
export const deadLettersTo = (queue: string) => ({
  'x-dead-letter-exchange': '',
  'x-dead-letter-routing-key': queue,
  'x-dead-letter-strategy': 'at-least-once',
  'x-overflow': 'reject-publish',
});

export class Workload implements Load {
  readonly #options: WorkloadOptions;
  readonly #dialect: Dialect;
  readonly #history: History;
  readonly #queues: readonly QueuePlan[];
  readonly #publishers: Publisher[] = [];
  #httpPublisher: HttpPublisher | null = null;
  #httpConsumers: readonly HttpConsumer[] = [];
  readonly #consumers: Consumer[] = [];
  #stream: StreamLoad | null = null;
  /** Until then a message can return whose receive or ack by HTTP was lost with a node, also one that the history has seen. */
  #leasesEndAt = 0;

  /** Declares the queues and starts all clients. */
  static async start(options: WorkloadOptions, history: History): Promise<Workload> {
    const workload = new Workload(options, history);
    await workload.#declare();
    if (options.features?.includes('streams')) await workload.#beginStream();
    workload.#begin();
    return workload;
  }

  private constructor(options: WorkloadOptions, history: History) {
    this.#options = options;
    this.#dialect = options.dialect ?? amqp;
    this.#history = history;
    this.#queues = planQueues(options);
  }

  /** Number of all clients' connections after their first. */
  get reconnects(): number {
    const clients = [...this.#publishers, ...this.#consumers];
    return clients.reduce((sum, client) => sum + client.reconnects, this.#stream?.reconnects ?? 0);
  }

  /** Breaks all connections at once. */
  dropAll(): void {
    for (const client of [...this.#publishers, ...this.#consumers]) client.drop();
    this.#stream?.drop();
  }

  /** Waits for the pending answers. Returns the number of publishes that got none although their connection stayed open. */
  async stopPublishing(): Promise<number> {
    const [unanswered] = await Promise.all([
      Promise.all(this.#publishers.map((publisher) => publisher.stop())),
      this.#httpPublisher?.stop(),
      this.#stream?.stopPublishing(),
    ]);
    return unanswered.reduce((total, count) => total + count, 0);
  }

  async stopConsuming(): Promise<void> {
    await Promise.all([...this.#consumers, ...this.#httpConsumers].map((consumer) => consumer.stop()));
    if (this.#httpConsumers.length > 0) this.#leasesEndAt ||= performance.now() + leaseMilliseconds;
  }

  async stop(): Promise<void> {
    await Promise.all([this.stopPublishing(), this.stopConsuming(), this.#stream?.stopReading()]);
  }

  /** Stops all clients and drains the queues through every node at once. Afterwards the history can be checked. */
  async finish(signal?: AbortSignal): Promise<DrainReport> {
    const unanswered = await this.stopPublishing();
    await this.stopConsuming();
    const isAwaited = () => this.#history.awaited > 0;
    const [first, stream] = await Promise.all([this.#drain('drain', isAwaited, signal), this.#stream?.finish(signal)]);
    // A message that was delivered once can be missing too, such as a dead letter. The check may take seconds, so no client is connected meanwhile.
    const isMissing = first === null && !isAwaited() && checkHistory(this.#history.events).violations.some(isLoss);
    const drained = isMissing ? await this.#drain('second-drain', () => true, signal) : first;
    const leftovers = await this.#countLeft();
    const incomplete = drained ?? stream?.incomplete ?? null;
    return { unanswered, leftovers, incomplete, violations: stream?.violations ?? [] };
  }

  /** Deletes the queues from the broker. */
  async remove(): Promise<void> {
    const connection = await openConnection(this.#options.urls[0]!, this.#heartbeatSeconds);
    const channel = await connection.createChannel();
    for (const { name } of this.#queues) await channel.deleteQueue(name);
    if (this.#stream !== null) await channel.deleteQueue(this.#streamName);
    await connection.close();
  }

  get #streamName(): string {
    return `${this.#options.run}-stream`;
  }

  /** The stream gets a part of the rate besides. */
  async #beginStream(): Promise<void> {
    const { urls, rate, mayPublish = () => true } = this.#options;
    const load = { rate: Math.min(rate, streamRateMax), mayPublish };
    const heartbeatSeconds = this.#heartbeatSeconds;
    this.#stream = await StreamLoad.start({ urls, name: this.#streamName, heartbeatSeconds, ...load });
  }

  get #heartbeatSeconds(): number {
    return this.#options.heartbeatSeconds ?? defaultHeartbeatSeconds;
  }

  async #declare(): Promise<void> {
    const { urls, run, declarers = [1] } = this.#options;
    for (const [i, node] of declarers.entries()) {
      const setup = `${run}-setup-${node}`;
      const connection = await openConnection(urls[node - 1]!, this.#heartbeatSeconds);
      this.#history.open(setup, node);
      const channel = await connection.createChannel();
      for (const [at, { name, traits, arguments: table }] of this.#queues.entries()) {
        if (at % declarers.length !== i) continue;
        const place = this.#history.invoke(setup, { kind: 'declare', queue: name, ...traits });
        await channel.assertQueue(name, { durable: true, arguments: table });
        this.#history.answer(place, 'ok');
      }
      this.#history.end(setup, true);
      await connection.close();
    }
  }

  #begin(): void {
    const { urls, https = [], queues, run, publishers, rate, retry, mayPublish = () => true } = this.#options;
    const heartbeatSeconds = this.#heartbeatSeconds;
    const dialect = this.#dialect;
    const consumed = this.#queues.filter(({ isConsumed }) => isConsumed);
    for (let i = 0; i < this.#options.consumers; i++) {
      const node = ((i + Math.floor(i / consumed.length)) % urls.length) + 1;
      const { requeueEvery, rejectEvery = 0, discardEvery = 0 } = this.#options;
      const at = i % consumed.length;
      // The order of first deliveries can be checked only without a limit. Beside HTTP consumers it cannot be checked in any case.
      const prefetch = dialect.needsPrefetch || (at === 0 && https.length > 0) ? prefetchMax : 0;
      const how = { requeueEvery, rejectEvery, discardEvery, prefetch };
      this.#consumers.push(this.#consumer(`consumer-${i}`, node, consumed[at]!.name, how));
    }
    const wanted = this.#options.features ?? [];
    const first = wanted.includes('delay') ? queues.map(delayQueueOf) : queues;
    const hasPriorities = wanted.includes('priorities');
    const options = { dialect, urls, queues: first, run, rate, retry, hasPriorities, heartbeatSeconds, mayPublish };
    for (let i = 0; i < publishers; i++) this.#publishers.push(new Publisher(i, options, this.#history));
    if (https.length === 0) return;
    this.#httpPublisher = new HttpPublisher({ https, queues: first, run, mayPublish }, this.#history);
    // One queue has both AMQP and HTTP consumers.
    this.#httpConsumers = consumed.slice(0, 1).map(({ name }) => new HttpConsumer(https, name, this.#history));
  }

  #consumer(
    name: string,
    node: number,
    queue: string,
    how: Pick<ConsumerOptions, 'requeueEvery' | 'rejectEvery' | 'discardEvery' | 'prefetch'>,
  ): Consumer {
    const url = this.#options.urls[node - 1]!;
    const heartbeatSeconds = this.#heartbeatSeconds;
    return new Consumer({ dialect: this.#dialect, name, url, node, queue, heartbeatSeconds, ...how }, this.#history);
  }

  /** Returns null, or the reason why the queues may not be empty. `prefix` names the consumers. */
  async #drain(prefix: string, isMissing: () => boolean, signal: AbortSignal | undefined): Promise<string | null> {
    const { events } = this.#history;
    const plain = { requeueEvery: 0, rejectEvery: 0, discardEvery: 0, prefetch: prefetchMax };
    const consumers = this.#options.urls.flatMap((_, i) =>
      this.#queues.map(({ name }, queue) => this.#consumer(`${prefix}-${i + 1}-${queue}`, i + 1, name, plain)),
    );
    const deadline = performance.now() + drainMillisecondsMax;
    let seen = -1;
    let quietSince = performance.now();
    let incomplete: string | null = null;
    for (;;) {
      const isOpen = consumers.every((consumer) => consumer.isOpen);
      if (events.length !== seen || !isOpen) quietSince = performance.now();
      seen = events.length;
      const quiet = performance.now() - Math.max(quietSince, this.#leasesEndAt);
      if (quiet > (isMissing() ? quietMillisecondsMissing : quietMilliseconds)) break;
      if (performance.now() > deadline)
        incomplete = isOpen
          ? "timed out while draining the queues: the test's consumers were still receiving messages"
          : 'a queue could not be consumed through at least one of the nodes';
      else if (signal?.aborted === true)
        incomplete = 'the run was interrupted before all remaining messages were consumed';
      if (incomplete !== null) break;
      await sleep(50);
    }
    await Promise.all(consumers.map((consumer) => consumer.stop()));
    return incomplete;
  }

  async #countLeft(): Promise<string[]> {
    const { urls } = this.#options;
    const leftovers: string[] = [];
    for (const [i, url] of urls.entries()) {
      for (const [queue, messages] of await this.#count(url)) {
        this.#history.left(queue, i + 1, messages);
        if (messages === null) leftovers.push(`queue "${queue}" could not be queried through node ${i + 1}`);
        else if (messages > 0)
          leftovers.push(
            `queue "${queue}" should be empty at the end of the test, but node ${i + 1} reports a message count of ${messages}`,
          );
      }
    }
    return leftovers;
  }

  /** Counts messages by their id. Null: no answer. */
  async #count(url: string): Promise<Map<string, number | null>> {
    const counts = new Map<string, number | null>(this.#queues.map(({ name }) => [name, null]));
    try {
      const connection = await openConnection(url, this.#heartbeatSeconds);
      const channel = await connection.createChannel();
      channel.on('error', () => {});
      for (const { name } of this.#queues) counts.set(name, (await channel.checkQueue(name)).messageCount);
      await connection.close();
    } catch {
      // Use the answers that have arrived.
    }
    return counts;
  }
}
