// The cluster that generated requests are sent to, whatever their door. Requests go to `node`, each within `judge`; `afterwards.ts` ends a test file.
//
// State owned: three nodes, and the descriptions of the last requests.

import { afterAll, beforeAll, expect, vi } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster, type LocalNode } from '../../chaos/local-cluster.ts';
import { testSeed } from '../support/seed.ts';
import { askProbe, Judge, withProbe } from './judge.ts';

export interface Login {
  readonly user: string;
  readonly password: string;
}

/** May do everything. */
export const guest: Login = { user: 'guest', password: 'guest' };
/** Can log in to the virtual host `/`, and has no tag and no right on any name. */
export const rightless: Login = { user: 'rightless', password: 'no rights at all' };

/** A queue and a stream in `/` with one message each. Generators leave them alone. */
export const witnesses = { queue: 'witness-queue', stream: 'witness-stream' } as const;

const settings = {
  shards: '1',
  'shards.per.node': '0',
  'snapshot.every.bytes': '64KiB',
  // Requests without a majority wait for this time.
  'publish.deadline.milliseconds': '2000',
  'kafka.group.delay.milliseconds': '0',
};
/** A fault in the background may show some requests later. */
const shownRequests = 3;

/** One bench for all tests of a file. Call the result after it has started. */
export function useBench(more: Readonly<Record<string, string>> = {}): () => Bench {
  let bench: Bench | null = null;
  beforeAll(async () => {
    const ports = await freePorts(12);
    const [kafkaPorts, mqttPorts, stompPorts, redisPorts] = [
      ports.slice(0, 3),
      ports.slice(3, 6),
      ports.slice(6, 9),
      ports.slice(9),
    ];
    const cluster = await LocalCluster.start({
      settings: { ...settings, ...more },
      settingsOf: (node) => ({
        'kafka.port': String(kafkaPorts[node - 1]),
        'mqtt.port': String(mqttPorts[node - 1]),
        'stomp.port': String(stompPorts[node - 1]),
        'redis.port': String(redisPorts[node - 1]),
      }),
      launchOf: () => withProbe,
    });
    bench = new Bench(cluster, kafkaPorts[0]!, mqttPorts, stompPorts, redisPorts);
    await bench.prepare();
  });
  afterAll(() => bench?.cluster.stop('SIGKILL'));
  return () => bench!;
}

export class Bench {
  readonly cluster: LocalCluster;
  /** The node that gets the requests. */
  readonly node: LocalNode;
  readonly kafkaPort: number;
  /** One for each node. */
  readonly mqttPorts: readonly number[];
  readonly stompPorts: readonly number[];
  readonly redisPorts: readonly number[];
  readonly #judge = new Judge();
  #awake: readonly LocalNode[];
  #last: (() => string)[] = [];

  constructor(
    cluster: LocalCluster,
    kafkaPort: number,
    mqttPorts: readonly number[],
    stompPorts: readonly number[],
    redisPorts: readonly number[],
  ) {
    this.cluster = cluster;
    this.node = cluster.nodes[0]!;
    this.kafkaPort = kafkaPort;
    this.mqttPorts = mqttPorts;
    this.stompPorts = stompPorts;
    this.redisPorts = redisPorts;
    this.#awake = cluster.nodes;
  }

  async prepare(): Promise<void> {
    await this.insist('PUT', `/api/users/${rightless.user}`, { password: rightless.password, tags: '' });
    await this.insist('PUT', `/api/permissions/%2F/${rightless.user}`, { configure: '^$', write: '^$', read: '^$' });
    await this.store(witnesses.queue, 'quorum', 'witness');
    await this.store(witnesses.stream, 'stream', 'witness');
    await Promise.all(this.cluster.nodes.map(askProbe));
  }

  /**
   * Runs `send`, and rejects with the seed and the request if it fails or harms a node. `bytes`: the size of the request. Calls must not overlap: to
   * send several requests at once, do so in one call.
   */
  async judge<T>(describe: () => string, bytes: number, send: () => Promise<T>): Promise<T> {
    this.#last = [describe, ...this.#last].slice(0, shownRequests);
    const [outcome] = await Promise.allSettled([send()]);
    const faults = (await Promise.all(this.#awake.map((node) => this.#judge.faultsOf(node, bytes)))).flat();
    if (outcome.status === 'rejected') faults.push(String(outcome.reason?.stack ?? outcome.reason));
    else if (faults.length === 0) return outcome.value;
    const requests = this.#last.map((text, age) => `${age === 0 ? 'request' : 'before it'}: ${text().slice(0, 2000)}`);
    throw new Error([`SEED=${testSeed}`, ...faults, ...requests].join('\n'));
  }

  /** As `judge`, for several connections at the same time. A failure of `send` names its connection. */
  judgeTogether<Talk, T>(
    talks: readonly Talk[],
    describe: (talk: Talk) => string,
    bytes: number,
    send: (talk: Talk, at: number) => Promise<T>,
  ): Promise<T[]> {
    const sendOne = (one: Talk, at: number) =>
      send(one, at).catch((error) => expect.fail(`${error}: ${describe(one)}`));
    return this.judge(
      () => talks.map(describe).join('\n'),
      bytes,
      () => Promise.all(talks.map(sendOne)),
    );
  }

  /** Runs `work` while the two other nodes stand still. Requests may wait meanwhile, so send many at once. */
  async withoutMajority(work: () => Promise<void>): Promise<void> {
    const others = this.cluster.nodes.slice(1);
    for (const node of others) node.pause();
    this.#awake = [this.node];
    try {
      await expect.poll(async () => (await this.ask('GET', '/health')).status).toBe(503);
      await work();
    } finally {
      for (const node of others) node.resume();
      this.#awake = this.cluster.nodes;
    }
    await this.judge(
      () => 'the majority returns',
      0,
      () => this.cluster.waitHealthy(),
    );
  }

  /** Stops all nodes, and starts them again. Rejects if one has counted an internal error. */
  async restart(): Promise<void> {
    await this.expectNoInternalErrors();
    await Promise.all(this.cluster.nodes.map((node) => node.kill()));
    for (const node of this.cluster.nodes) node.start();
    await this.cluster.waitHealthy();
    // The start itself is no request.
    await Promise.all(this.cluster.nodes.map(askProbe));
  }

  async expectNoInternalErrors(): Promise<void> {
    for (const node of this.cluster.nodes) {
      const count = /^warren_internal_errors_total (\d+)$/m.exec(
        (await this.ask('GET', '/metrics', undefined, node)).text,
      );
      expect(count?.[1], `SEED=${testSeed}\n${this.cluster.internalErrors().join('\n')}`).toBe('0');
    }
  }

  /** Waits until no connection holds anything. A door's `leftovers.test.ts` also reads the counters that no node shows. */
  async expectNothingLeft(): Promise<void> {
    const leftovers = async () => {
      const lines: string[] = [];
      for (const node of this.cluster.nodes) {
        const { text } = await this.ask('GET', '/metrics', undefined, node);
        const gauges = text.match(/^warren_(connections|consumers|unapplied_bytes) .*/gm)!;
        expect(gauges).toHaveLength(3);
        lines.push(...gauges.filter((line) => !line.endsWith(' 0')));
      }
      const queues: { name: string; exclusive: boolean; consumers: number }[] = JSON.parse(
        await this.insist('GET', '/api/queues'),
      );
      return [
        ...lines,
        ...queues.filter(({ exclusive, consumers }) => exclusive || consumers > 0).map(({ name }) => name),
      ];
    };
    await expect.poll(leftovers, { message: `SEED=${testSeed}` }).toEqual([]);
  }

  /** Asks by HTTP as `guest`. */
  async ask(method: string, path: string, body?: unknown, node = this.node) {
    const response = await fetch(`${node.http}${path}`, {
      method,
      headers: {
        authorization: `Basic ${btoa(`${guest.user}:${guest.password}`)}`,
        'content-type': 'application/json',
      },
      body: body === undefined ? null : JSON.stringify(body),
    });
    return { status: response.status, headers: response.headers, text: await response.text() };
  }

  /** Asks until the answer is a success: an election may be in progress. */
  async insist(method: string, path: string, body?: unknown): Promise<string> {
    const attempt = async () => {
      const { status, text } = await this.ask(method, path, body);
      if (status >= 300) throw new Error(`${method} ${path}: ${status} ${text}`);
      return text;
    };
    return vi.waitFor(attempt, { timeout: 30_000 });
  }

  /** Declares a queue or stream in `/`, and publishes one message to it. */
  async store(name: string, type: 'quorum' | 'stream', payload: string): Promise<void> {
    await this.insist('PUT', `/api/queues/%2F/${name}`, { durable: true, arguments: { 'x-queue-type': type } });
    await this.insist('POST', `/api/queues/%2F/${name}/messages`, payload);
  }
}
