// Workers whose jobs take time: ten of them share a queue, with prefetch 1. How many jobs a second they do, beside how many are possible; and whether
// a message waits for a slow worker while another one is free.

import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from './client.ts';
import { prepareQueues, queueNames, removeQueues } from './load.ts';
import type { Options } from './options.ts';
import { count, median, milliseconds, type ProgressLine, tableText } from './report.ts';
import type { Target } from './suites.ts';
import { warmUp } from './warm-up.ts';

const workersCount = 10;
const bodyBytes = 100;
const jobMilliseconds = 5;
const jobs = 4_000;
/** Number of jobs a second if a worker never waited for its next job. */
export const jobsPossible = (workersCount * 1000) / jobMilliseconds;
const slowJobMilliseconds = 200;
const otherJobMilliseconds = 1;
/** Each burst makes the workers busy; then all but the slow one are free until the next. */
const burst = { messages: 60, everyMilliseconds: 250 };
const bursts = 12;
/** After this time, jobs that are not done are an error. */
const patienceMilliseconds = 60_000;

export interface Jobs {
  readonly target: Target;
  /** Jobs a second of ten workers, in each run. */
  readonly rates: readonly number[];
  /** The longest time in milliseconds that a message waited while a worker was free, in each run. */
  readonly waits: readonly number[];
}

export async function measureJobs(
  targets: readonly Target[],
  options: Pick<Options, 'runs' | 'queueType'>,
  progress: ProgressLine,
): Promise<Jobs[]> {
  const sides = targets.map((target) => ({ target, rates: [] as number[], waits: [] as number[] }));
  for (const { target } of sides) {
    await warmUp(
      `jobs · ${target.name}`,
      progress,
      async () => 1 / (await measureRate(target.urls, options.queueType, jobs / 4)),
    );
  }
  for (let run = 1; run <= options.runs; run++)
    for (const { target, rates, waits } of sides) {
      progress.show(`jobs · ${target.name} · run ${run}/${options.runs}`);
      rates.push(await measureRate(target.urls, options.queueType, jobs));
      waits.push(await measureWait(target.urls, options.queueType));
    }
  progress.clear();
  return sides;
}

export function jobsText(sides: readonly Jobs[]): string {
  const rows = sides.map(({ target, rates, waits }) => [
    target.name,
    count(median(rates)),
    (median(rates) / jobsPossible).toFixed(2),
    milliseconds(median(waits)),
  ]);
  return [
    tableText(['ten workers, prefetch 1', 'jobs/s of 5 ms', 'of possible', 'longest wait ms'], rows),
    `longest wait: of a message while a worker was free; one worker takes ${slowJobMilliseconds} ms a job, the others ${otherJobMilliseconds} ms`,
  ].join('\n');
}

async function measureRate(urls: readonly string[], queueType: string, messages: number): Promise<number> {
  const crew = await Crew.gather(urls, queueType, () => jobMilliseconds);
  const started = performance.now();
  crew.publish(messages);
  await crew.finish();
  const seconds = (performance.now() - started) / 1000;
  await crew.leave();
  return messages / seconds;
}

async function measureWait(urls: readonly string[], queueType: string): Promise<number> {
  const durationOf = (worker: number) => (worker === 0 ? slowJobMilliseconds : otherJobMilliseconds);
  const crew = await Crew.gather(urls, queueType, durationOf);
  for (let i = 0; i < bursts; i++) {
    crew.publish(burst.messages);
    await sleep(burst.everyMilliseconds);
  }
  await crew.finish();
  await crew.leave();
  return crew.longestWait;
}

interface Worker {
  readonly client: Client;
  readonly jobMilliseconds: number;
  /** When the worker's last job ended; null: the worker is busy. */
  freeSince: number | null;
  /** By how much the worker's jobs took longer than they should, because timers are late. The next job is shorter. */
  late: number;
}

/** One publisher and ten workers on a new queue. Knows which message waits since when by a number in the routing key. */
class Crew {
  readonly #setup: Client;
  readonly #queue: string;
  readonly #publisher: Client;
  readonly #workers: Worker[] = [];
  /** When each message without a worker was published, oldest first. */
  readonly #waiting = new Map<string, number>();
  #published = 0;
  #done = 0;
  #onDone: () => void = () => {};
  #onLost: (error: Error) => void = () => {};
  longestWait = 0;

  static async gather(
    urls: readonly string[],
    queueType: string,
    durationOf: (worker: number) => number,
  ): Promise<Crew> {
    const [queue] = queueNames(1) as [string];
    const setup = await Client.connect(urls[0]!);
    await prepareQueues(setup, [queue], queueType);
    // A fanout exchange leaves the routing key to the messages.
    await setup.declareExchange(queue, 'fanout');
    await setup.bindQueue(queue, queue, '');
    const crew = new Crew(setup, queue, await Client.connect(urls[0]!));
    for (let i = 0; i < workersCount; i++)
      await crew.#hire(await Client.connect(urls[(i + 1) % urls.length]!), durationOf(i));
    return crew;
  }

  private constructor(setup: Client, queue: string, publisher: Client) {
    this.#setup = setup;
    this.#queue = queue;
    this.#publisher = publisher;
  }

  publish(messages: number): void {
    for (let i = 0; i < messages; i++) {
      const key = `${this.#published++}`;
      this.#waiting.set(key, performance.now());
      this.#publisher.write(this.#publisher.prepareFor(this.#queue, key, bodyBytes));
    }
  }

  /** Resolves when all jobs are done. */
  async finish(): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    await new Promise<void>((resolve, reject) => {
      this.#onDone = resolve;
      this.#onLost = reject;
      const missing = () => `${this.#published - this.#done} jobs are not done after ${patienceMilliseconds} ms`;
      timer = setTimeout(() => reject(new Error(missing())), patienceMilliseconds);
      if (this.#done === this.#published) resolve();
    }).finally(() => clearTimeout(timer));
  }

  async leave(): Promise<void> {
    await Promise.all([this.#publisher, ...this.#workers.map(({ client }) => client)].map((client) => client.close()));
    await this.#setup.deleteExchange(this.#queue);
    await removeQueues(this.#setup, [this.#queue]);
  }

  async #hire(client: Client, duration: number): Promise<void> {
    const worker: Worker = { client, jobMilliseconds: duration, freeSince: performance.now(), late: 0 };
    this.#workers.push(worker);
    client.readsRoutingKeys = true;
    client.onLost = (error) => this.#onLost(error);
    client.onDelivery = (deliveryTag) => this.#begin(worker, deliveryTag, client.routingKey);
    await client.consume(this.#queue, 1);
  }

  #begin(worker: Worker, deliveryTag: number, key: string): void {
    const now = performance.now();
    const publishedAt = this.#waiting.get(key);
    if (publishedAt === undefined || worker.freeSince === null)
      throw new Error(`message ${key} came twice, or to a busy worker`);
    // The worker that gets this message was free while the oldest message waited; the other free workers were free while this message waited.
    const [oldest] = this.#waiting.values();
    this.#noteWait(now, worker.freeSince, oldest!);
    for (const { freeSince } of this.#workers) if (freeSince !== null) this.#noteWait(now, freeSince, publishedAt);
    this.#waiting.delete(key);
    worker.freeSince = null;
    setTimeout(() => this.#end(worker, deliveryTag, now), Math.max(0, worker.jobMilliseconds - worker.late));
  }

  #end(worker: Worker, deliveryTag: number, begunAt: number): void {
    const now = performance.now();
    worker.late += now - begunAt - worker.jobMilliseconds;
    worker.freeSince = now;
    worker.client.settleUpTo(deliveryTag);
    if (++this.#done === this.#published) this.#onDone();
  }

  #noteWait(now: number, freeSince: number, publishedAt: number): void {
    this.longestWait = Math.max(this.longestWait, now - Math.max(freeSince, publishedAt));
  }
}
