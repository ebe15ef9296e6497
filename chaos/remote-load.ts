// `--features remote`: bridges between the cluster and a second Warren, which dies too. Each confirmed message must arrive at least once.
//
//   publishers at the cluster ──► shovel ──────────────────────────────────────────► a reader at the second broker
//   publishers at the second broker ──► shovel, federated queue, federated exchange ──► readers at every node
//
// The routes form no chain, because a repeat on one would hide a loss on the next.
// State owned: the second broker, the publishers and the readers.

import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelModel } from 'amqplib';
import { askApi } from './ask.ts';
import { amqpConnector, Client } from './client.ts';
import { type DrainReport, type Load, until } from './load.ts';
import { LocalCluster } from './local-cluster.ts';
import { Publisher } from './publisher.ts';
import { PushJudge } from './push-judge.ts';
import { historyFor, type PushLoadOptions, takenMin } from './push-load.ts';

/** Each route ends in the queue of its name. */
const routes = ['shovel-to', 'shovel-from', 'federated-queue', 'federated-exchange'] as const;
type Route = (typeof routes)[number];
const exchange: Route = 'federated-exchange';
/** Messages a second on each route. */
const rateMax = 200;
const upMilliseconds = 4_000;
const pollMilliseconds = 50;
const prefetch = 100;

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

export class RemoteLoad implements Load {
  readonly #options: PushLoadOptions;
  readonly #second: LocalCluster;
  readonly #judges = new Map(routes.map((route) => [route, new PushJudge()]));
  readonly #publishers: Publisher[] = [];
  readonly #readers: Client[] = [];
  readonly #healed = new AbortController();
  #killing: Promise<void> = Promise.resolve();
  #kills = 0;
  #trouble: string | null = null;
  #isStopping = false;

  static async start(options: PushLoadOptions): Promise<RemoteLoad> {
    const second = await LocalCluster.start({ nodes: 1, settings: { 'bridges.allow': 'loopback' } });
    const load = new RemoteLoad(options, second);
    try {
      await load.#define();
    } catch (error) {
      await load.stop();
      throw error;
    }
    for (const route of routes) load.#startClients(route);
    load.#killing = load.#killRepeatedly().catch(load.#fail);
    return load;
  }

  private constructor(options: PushLoadOptions, second: LocalCluster) {
    this.#options = options;
    this.#second = second;
  }

  get reconnects(): number {
    return sum([...this.#publishers, ...this.#readers].map(({ reconnects }) => reconnects));
  }

  dropAll(): void {
    for (const client of [...this.#publishers, ...this.#readers]) client.drop();
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#healed.abort();
    await Promise.all([this.#killing, ...[...this.#publishers, ...this.#readers].map((client) => client.stop())]);
    await this.#second.stop('SIGKILL').catch(this.#fail);
  }

  async finish(signal?: AbortSignal): Promise<DrainReport> {
    this.#healed.abort();
    await this.#killing;
    const judges = [...this.#judges.values()];
    const hasEnough = await until(() => judges.every(({ counts }) => counts.confirmed >= takenMin), signal);
    const unanswered = sum(await Promise.all(this.#publishers.map((publisher) => publisher.stop())));
    const awaited = () => sum(judges.map((judge) => judge.awaited.length));
    // A backlog may take long: messages are lost only if none of them arrives for a whole wait.
    for (let left = Number.POSITIVE_INFINITY; awaited() < left;) {
      left = awaited();
      await until(() => awaited() === 0, signal);
    }
    await this.stop();
    let incomplete = signal?.aborted
      ? 'the run was interrupted before all remaining messages were consumed'
      : this.#trouble;
    if (incomplete === null) for (const judge of judges) judge.finish();
    if (!hasEnough)
      incomplete ??= `too little traffic to check: a shovel or federation link had fewer than ${takenMin} confirmed messages`;
    const total = (name: 'taken' | 'repeats') => sum(judges.map(({ counts }) => counts[name]));
    const remote = { arrived: total('taken'), repeats: total('repeats'), kills: this.#kills };
    return { unanswered, leftovers: [], incomplete, violations: judges.flatMap((judge) => judge.violations), remote };
  }

  /** This load runs only on a local cluster, which ends with its scenario. */
  async remove(): Promise<void> {}

  readonly #fail = (error: Error): void => {
    this.#trouble ??= `the second broker failed: ${error.message}`;
  };

  async #define(): Promise<void> {
    const { https, declarers, heartbeatSeconds } = this.#options;
    const second = this.#second.nodes[0]!;
    const put = (path: string, fields: object) => askApi(https[0]!, 'PUT', path, fields);
    // Each lost connection counts as a failed delivery.
    const queue = { durable: true, arguments: { 'x-queue-type': 'quorum', 'x-delivery-limit': -1 } };
    for (const [at, route] of routes.entries()) {
      await askApi(https[declarers[at % declarers.length]! - 1]!, 'PUT', `queues/%2F/${route}`, queue);
      if (route !== exchange) await askApi(second.http, 'PUT', `queues/%2F/${route}`, queue);
    }
    await put(`exchanges/%2F/${exchange}`, { type: 'direct', durable: true });
    await askApi(https[0]!, 'POST', `bindings/%2F/e/${exchange}/q/${exchange}`, { routing_key: exchange });
    const [uri, retry] = [`${second.url}?heartbeat=${heartbeatSeconds}`, { 'reconnect-delay': 1 }];
    for (const [route, end] of Object.entries({ 'shovel-to': 'dest-uri', 'shovel-from': 'src-uri' })) {
      const local = { 'src-uri': 'amqp://', 'src-queue': route, 'dest-uri': 'amqp://', 'dest-queue': route };
      await put(`parameters/shovel/%2F/${route}`, { value: { ...local, [end]: uri, ...retry } });
    }
    await put('parameters/federation-upstream/%2F/second', { value: { uri, ...retry } });
    const definition = { 'federation-upstream': 'second' };
    for (const kind of ['queue', 'exchange'])
      await put(`policies/%2F/${kind}`, { pattern: `^federated-${kind}$`, 'apply-to': `${kind}s`, definition });
    const bindings = async (): Promise<{ source: string }[]> =>
      JSON.parse(await askApi(second.http, 'GET', 'bindings'));
    if (!(await until(async () => (await bindings()).some(({ source }) => source === exchange))))
      throw new Error('the binding of the federated exchange did not reach the second broker');
  }

  #startClients(route: Route): void {
    const [judge, own, second] = [this.#judges.get(route)!, this.#options.urls, this.#second.urls];
    const [urls, readerUrls] = route === 'shovel-to' ? [own, second] : [second, own];
    const history = historyFor(judge);
    const rate = Math.min(this.#options.rate, rateMax) / urls.length;
    const target = { urls, queues: [route], exchange: route === exchange ? exchange : '' };
    const options = { ...this.#options, ...target, run: route, rate, retry: false, hasPriorities: false };
    this.#publishers.push(...urls.map((_, at) => new Publisher(at, options, history)));
    const read = (connection: ChannelModel) => this.#read(connection, route, judge);
    this.#readers.push(
      ...readerUrls.map((url) => new Client(amqpConnector, () => url, options.heartbeatSeconds, read)),
    );
  }

  async #read(connection: ChannelModel, route: Route, judge: PushJudge): Promise<void> {
    const channel = await connection.createChannel();
    let isOver = false;
    channel.on('error', () => {});
    channel.on('close', () => (isOver = true));
    await channel.prefetch(prefetch);
    await channel.consume(route, (message) => {
      if (message === null) isOver = true;
      if (message === null || isOver || this.#isStopping) return;
      judge.taken(message.content);
      channel.ack(message);
    });
    while (!isOver && !this.#isStopping) await sleep(pollMilliseconds);
  }

  async #killRepeatedly(): Promise<void> {
    const node = this.#second.nodes[0]!;
    while (await sleep(upMilliseconds, true, { signal: this.#healed.signal }).catch(() => false)) {
      if (!node.isRunning) throw node.ended();
      await node.kill();
      this.#kills++;
      node.start();
      await this.#second.waitHealthy();
    }
  }
}
