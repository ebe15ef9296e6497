// `--features outages`: durable queues that an outage must not delete.
//
//   with a consumer   an auto-delete queue and a queue with `x-expires` for each node. Their consumer waits for that node, and never leaves by itself.
//                     It has no proxy and no heartbeats, because to a broker a failure of the client's network looks like a client that left.
//   without           queues with `x-expires` that `basic.get` keeps in use. They must last that long, not counting the time in which no node runs.
//
// State owned: the clients, and the time for which no node has run.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Channel, ChannelModel, Options } from 'amqplib';
import type { Violation } from '../test/history/violations.ts';
import { amqpConnector, Client } from './client.ts';
import { type DrainReport, type Load, until } from './load.ts';
import type { Target } from './types.ts';

const pollMilliseconds = 50;
const graceMilliseconds = 5 * 60_000;
/** Only a time that is longer than a restart, and shorter than the whole outage, can show a violation. */
const expiriesMilliseconds = [2_000, 4_000, 6_000, 9_000, 13_000];
const consumedQueues: Readonly<Record<string, Options.AssertQueue>> = {
  'auto-delete': { autoDelete: true },
  expires: { expires: 1_000 },
};

interface Watched {
  readonly name: string;
  readonly options: Options.AssertQueue;
  /** The uptime until which the queue must exist. */
  promisedUntil: number;
  /** When the queue was last found. */
  checkedAt: number;
}

export class OutageLoad implements Load {
  readonly #clients: Client[] = [];
  readonly #queues: Watched[] = [];
  readonly #violations: Violation[] = [];
  readonly #timer: NodeJS.Timeout;
  #isStopping = false;
  #downtime = 0;

  constructor(run: string, target: Pick<Target, 'nodes' | 'pids'>) {
    const urls = target.nodes.map(({ url, directUrl }) => directUrl ?? url);
    let downSince: number | null = null;
    this.#timer = setInterval(() => {
      const now = target.pids.length > 0 ? null : performance.now();
      if (now !== null && downSince !== null) this.#downtime += now - downSince;
      downSince = now;
    }, pollMilliseconds);
    for (const [i, url] of urls.entries())
      for (const [kind, options] of Object.entries(consumedQueues))
        this.#watch(`${run}-${kind}-${i + 1}`, options, [url], (channel, queue) => this.#consume(channel, queue));
    for (const expires of expiriesMilliseconds)
      this.#watch(`${run}-unused-${expires}`, { expires }, urls, (channel, queue) => this.#poll(channel, queue));
  }

  get reconnects(): number {
    return this.#clients.reduce((sum, { reconnects }) => sum + reconnects, 0);
  }

  /** A consumer that drops its connection has left, and the broker must delete its queue. */
  dropAll(): void {}

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    this.#isStopping = true;
    await Promise.all(this.#clients.map((client) => client.stop()));
  }

  async finish(signal?: AbortSignal): Promise<DrainReport> {
    const since = performance.now();
    const unchecked = () => this.#queues.find(({ checkedAt }) => checkedAt < since);
    const incomplete = (await until(() => !unchecked(), signal))
      ? null
      : `the expiry of queue ${unchecked()?.name} could not be checked`;
    await this.stop();
    return { unanswered: 0, leftovers: [], incomplete, violations: this.#violations };
  }

  /** Only the local target has this load, and its queues end with the cluster. */
  async remove(): Promise<void> {}

  get #uptime(): number {
    return performance.now() - this.#downtime;
  }

  #watch(
    name: string,
    options: Options.AssertQueue,
    urls: readonly string[],
    use: (channel: Channel, queue: Watched) => Promise<void>,
  ): void {
    const queue = { name, options: { durable: true, ...options }, promisedUntil: 0, checkedAt: 0 };
    let turn = 0;
    const session = async (connection: ChannelModel) => {
      const channel = await connection.createChannel();
      channel.on('error', () => {});
      try {
        if (queue.promisedUntil === 0) await channel.assertQueue(name, queue.options);
        await use(channel, queue);
      } catch (error) {
        if ((error as { readonly code?: unknown }).code === 404) this.#noteDeleted(queue);
      }
    };
    this.#queues.push(queue);
    this.#clients.push(new Client(amqpConnector, () => urls[turn++ % urls.length]!, 0, session));
  }

  async #consume(channel: Channel, queue: Watched): Promise<void> {
    await channel.consume(queue.name, () => {});
    await this.#repeat(queue, graceMilliseconds, () => channel.checkQueue(queue.name));
  }

  #poll(channel: Channel, queue: Watched): Promise<void> {
    return this.#repeat(queue, queue.options.expires!, () => channel.get(queue.name));
  }

  /** Each answer to `request` promises that the queue exists for `milliseconds` from the moment of the request. */
  async #repeat(queue: Watched, milliseconds: number, request: () => Promise<unknown>): Promise<void> {
    for (; !this.#isStopping; await sleep(2 * pollMilliseconds)) {
      const asked = this.#uptime;
      await request();
      queue.promisedUntil = asked + milliseconds;
      queue.checkedAt = performance.now();
    }
  }

  #noteDeleted(queue: Watched): void {
    const early = Math.round(queue.promisedUntil - this.#uptime);
    const text = `(an x-expires or auto-delete queue) was deleted at least ${early} ms too early. Cluster downtime must not count toward its expiry`;
    if (early > 0) this.#violations.push({ kind: 'existence', place: 0, subject: queue.name, text });
    queue.promisedUntil = 0;
  }
}
