// What very many queues cost: the first pages of their list, /metrics asked for each second, and confirms of a publisher elsewhere while a first policy
// takes effect on all of them. Needs the HTTP address of a node and an empty cluster, because the first of everything is measured.

import { setTimeout as sleep } from 'node:timers/promises';
import { request } from 'undici';
import { Client } from './client.ts';
import { Histogram, type Percentiles } from './histogram.ts';
import type { Options } from './options.ts';
import { median, milliseconds, type ProgressLine, tableText } from './report.ts';

const queuesDefault = 100_000;
const declaredAtOnce = 1_000;
const watchedMilliseconds = 10_000;
const pollMilliseconds = 500;
const polledRuns = 3;
const page = '/api/queues?page=1&page_size=100&sort=messages&sort_reverse=true';
const polledPaths = { '/metrics': '/metrics', 'the overview': '/api/overview', 'a page of the list': page };

export interface QueueCosts {
  /** Milliseconds until the first page of the list comes, asked for the first time. */
  readonly firstPage: number;
  /** Milliseconds until the first page of the list comes, asked for once more. */
  readonly nextPage: number;
  /** Percent of a processor that each request takes if it comes every second; below 0 if that is less than the node's own ups and downs. */
  readonly polled: readonly { readonly title: string; readonly percent: number }[];
  readonly before: Percentiles;
  readonly during: Percentiles;
  readonly policySeconds: number;
}

export async function measureQueues(options: Options, progress: ProgressLine): Promise<QueueCosts> {
  const { http, urls } = options;
  if (http === null) throw new Error('the suite "queues" needs --http');
  const count = options.messages ?? queuesDefault;
  const names = Array.from({ length: count }, (_, i) => `bench-many-${i}`);
  const setup = await Client.connect(urls[0]!);
  for (let from = 0; from < count; from += declaredAtOnce) {
    progress.show(`queues · declaring · ${from}/${count}`);
    await Promise.all(names.slice(from, from + declaredAtOnce).map((name) => setup.declareQueue(name, {})));
  }
  // Shards hear of the last queues, and the nodes take a sample of all.
  await sleep(watchedMilliseconds);
  progress.show('queues · list');
  const firstPage = await timeOf(http, page);
  const nextPage = await timeOf(http, page);
  progress.show('queues · polling');
  const polled = await costsOf(http, polledPaths);

  progress.show('queues · policy');
  const publisher = new SteadyPublisher(await Client.connect(urls.at(-1)!));
  await publisher.start('bench-beside');
  const before = await publisher.during(() => sleep(watchedMilliseconds));
  const begun = performance.now();
  const during = await publisher.during(() => applyPolicy(http, names.at(-1)!));
  const policySeconds = (performance.now() - begun) / 1000;
  await call(http, '/api/policies/%2F/bench-many', 'DELETE');
  await publisher.stop();
  for (const name of names) setup.deleteQueue(name);
  setup.deleteQueue('bench-beside');
  await setup.close();
  return { firstPage, nextPage, polled, before, during, policySeconds };
}

/** Sends one message of 1 KiB after the other, each when the last one is confirmed. */
class SteadyPublisher {
  readonly #client: Client;
  #times = new Histogram();
  #isStopped = false;

  constructor(client: Client) {
    this.#client = client;
  }

  async start(queue: string): Promise<void> {
    await this.#client.declareQueue(queue, { 'x-max-length': 1_000 });
    await this.#client.selectConfirms();
    const message = this.#client.prepare(queue, 1024);
    let sentAt = performance.now();
    this.#client.onConfirm = () => {
      const now = performance.now();
      this.#times.record(now - sentAt);
      sentAt = now;
      if (!this.#isStopped) this.#client.write(message);
    };
    this.#client.write(message);
  }

  async during(run: () => Promise<unknown>): Promise<Percentiles> {
    this.#times = new Histogram();
    await run();
    return this.#times.percentiles()!;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#client.close();
  }
}

/** Resolves once the policy applies to the last queue. */
async function applyPolicy(http: string, last: string): Promise<void> {
  const policy = { pattern: '^bench-many-', definition: { 'max-length': 1_000_000 }, 'apply-to': 'queues' };
  await call(http, '/api/policies/%2F/bench-many', 'PUT', JSON.stringify(policy));
  for (;;) {
    const { policy: applied } = JSON.parse(await call(http, `/api/queues/%2F/${last}`)) as { policy: string | null };
    if (applied !== null) return;
    await sleep(pollMilliseconds);
  }
}

/**
 * Percent of a processor that each path takes when it is asked for every second. Measured in turn with a node that is asked nothing, because the node may
 * still be busy with the new queues at first.
 */
async function costsOf(http: string, paths: Readonly<Record<string, string>>): Promise<QueueCosts['polled']> {
  const rises = new Map<string, number[]>(Object.keys(paths).map((title) => [title, []]));
  for (let run = 0; run < polledRuns; run++) {
    const without = await processorPercent(http, null);
    for (const [title, path] of Object.entries(paths))
      rises.get(title)!.push((await processorPercent(http, path)) - without);
  }
  return [...rises].map(([title, found]) => ({ title, percent: median(found) }));
}

/** Percent of a processor that the node takes during some seconds, while `path` is asked for every second. */
async function processorPercent(http: string, path: string | null): Promise<number> {
  const seconds = async () => {
    const modes = [...(await call(http, '/metrics')).matchAll(/^warren_cpu_seconds_total\{.*\} (\S+)$/gm)];
    if (modes.length === 0) throw new Error('/metrics does not tell the processor time');
    return modes.reduce((sum, [, value]) => sum + Number(value), 0);
  };
  const [begun, before] = [performance.now(), await seconds()];
  while (performance.now() - begun < watchedMilliseconds) {
    await sleep(path === null ? watchedMilliseconds : 1_000);
    if (path !== null) await call(http, path);
  }
  return (100_000 * ((await seconds()) - before)) / (performance.now() - begun);
}

async function timeOf(http: string, path: string): Promise<number> {
  const begun = performance.now();
  await call(http, path);
  return performance.now() - begun;
}

async function call(http: string, path: string, method: 'GET' | 'PUT' | 'DELETE' = 'GET', body?: string) {
  const headers = { authorization: `Basic ${Buffer.from('guest:guest').toString('base64')}` };
  const answer = await request(new URL(path, http), { method, headers, ...(body === undefined ? {} : { body }) });
  const text = await answer.body.text();
  if (answer.statusCode >= 300) throw new Error(`${method} ${path} was answered with ${answer.statusCode}: ${text}`);
  return text;
}

export function queuesText(costs: QueueCosts): string {
  const { firstPage, nextPage, polled, before, during, policySeconds } = costs;
  const confirms = ({ p50, p99, max }: Percentiles) =>
    `p50 ${milliseconds(p50)} ms, p99 ${milliseconds(p99)}, max ${milliseconds(max)}`;
  return tableText(
    ['with many queues', ''],
    [
      ['first page of the list, first time', `${milliseconds(firstPage)} ms`],
      ['the same page again', `${milliseconds(nextPage)} ms`],
      ...polled.map(({ title, percent }) => [`${title}, each second`, `${percent.toFixed(1)} % of a core`]),
      ['confirms elsewhere before a policy', confirms(before)],
      [`while it takes effect (${policySeconds.toFixed(1)} s)`, confirms(during)],
    ],
  );
}
