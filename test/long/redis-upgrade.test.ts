// Clients of Redis in an upgrade node by node: from the release before their door, and then as each later upgrade replaces the nodes.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { openConnection } from '../../chaos/client.ts';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster, type LocalNode, packageFolder } from '../../chaos/local-cluster.ts';
import { buildReleased, isReleaseMissing, releases } from '../e2e/released.ts';
import { connectRedis, type RedisSocket } from '../support/resp-socket.ts';

type Entries = [id: string, fields: string[]][];

/** Pushes numbers to a list and adds them to a stream of its own, and takes them again, until its first error. */
class Worker {
  readonly stored = { list: [] as string[], stream: [] as string[] };
  readonly taken = { list: [] as string[], stream: [] as string[] };
  error: unknown = null;
  readonly key: string;
  readonly #ended: Promise<void>;
  #isStopped = false;

  constructor(key: string, redis: RedisSocket) {
    this.key = key;
    this.#ended = this.#work(redis)
      .catch((error) => void (this.error = error))
      .finally(redis.close);
  }

  async #work(redis: RedisSocket): Promise<void> {
    await redis.ask(`XGROUP CREATE ${this.key}.stream g $ MKSTREAM`);
    for (let number = 0; !this.#isStopped; number++) {
      await redis.ask(`LPUSH ${this.key} ${number}`);
      this.stored.list.push(`${number}`);
      await redis.ask(`XADD ${this.key}.stream * n ${number}`);
      this.stored.stream.push(`${number}`);
      // So that some numbers always wait.
      if (number % 2 === 1) await this.take(redis, '>');
      await sleep(10);
    }
  }

  /** Takes one number from each. False: both had none. */
  async take(redis: RedisSocket, id: '>' | '0'): Promise<boolean> {
    const element = (await redis.ask(`RPOP ${this.key}`)) as string | null;
    if (element !== null) this.taken.list.push(element);
    const read = await redis.ask(`XREADGROUP GROUP g c COUNT 1 STREAMS ${this.key}.stream ${id}`);
    const [entry] = (read as [string, Entries][] | null)?.[0]?.[1] ?? [];
    if (entry === undefined) return element !== null;
    // An entry whose XACK was not sent comes again.
    if (this.taken.stream.at(-1) !== entry[1][1] || id === '>') this.taken.stream.push(entry[1][1]!);
    await redis.ask(`XACK ${this.key}.stream g ${entry[0]}`);
    return true;
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#ended;
  }
}

describe.skipIf(isReleaseMissing(releases['0.2']))('an upgrade node by node', { timeout: 300_000 }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'warren-released-'));
  const upgraded = new Set<number>();
  let ports: number[];
  let cluster: LocalCluster;

  beforeAll(async () => {
    const released = { node: process.execPath, script: buildReleased(folder, releases['0.2']) };
    const present = { node: process.execPath, script: join(packageFolder(), 'dist', 'node', 'main.js') };
    ports = await freePorts(12);
    const launchOf = ({ number }: LocalNode) =>
      upgraded.has(number)
        ? { flags: [], environment: { WARREN_REDIS_PORT: `${ports[number - 1]}` }, program: present }
        : { flags: [], environment: {}, program: released };
    cluster = await LocalCluster.start({ ports: ports.slice(3), launchOf });
  }, 240_000);
  afterAll(async () => {
    await cluster?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  async function connect(node: number): Promise<RedisSocket> {
    const redis = await connectRedis(`redis://guest:guest@127.0.0.1:${ports[node - 1]}`);
    onTestFinished(redis.close);
    return redis;
  }

  async function replace(node: LocalNode): Promise<void> {
    await node.kill('SIGTERM');
    upgraded.add(node.number);
    node.start();
    await cluster.waitHealthy(cluster.nodes, 90_000);
  }

  it('brings lists and streams with its last node, and they have the messages of the release', async () => {
    const connection = await openConnection(cluster.urls[0]!, 10);
    const channel = await connection.createConfirmChannel();
    for (const type of ['quorum', 'stream']) {
      await channel.assertQueue(type, { arguments: { 'x-queue-type': type } });
      for (const body of 'abc') channel.sendToQueue(type, Buffer.from(body), { persistent: true });
    }
    await channel.waitForConfirms();
    await connection.close();

    await replace(cluster.nodes[0]!);
    const redis = await connect(1);
    for (const command of ['LPUSH quorum x', 'XADD stream * a x'])
      await expect(redis.ask(command)).rejects.toThrow(/LOADING .*every node runs this release/);
    for (const node of cluster.nodes.slice(1)) await replace(node);
    await expect.poll(() => redis.ask('XLEN stream').catch(String)).toBe(3);
    expect(await redis.ask('LPOP quorum 9')).toEqual([...'abc']);
    const entries = (await redis.ask('XRANGE stream - +')) as Entries;
    expect(entries.map(([, fields]) => fields)).toEqual([...'abc'].map((body) => ['body', body]));
  });

  it('ends no work of the clients of other nodes, and keeps all that was answered', async () => {
    for (const node of cluster.nodes) if (!upgraded.has(node.number)) await replace(node);
    const all: Worker[] = [];
    const begin = async (node: number) => all[all.push(new Worker(`worker-${all.length}`, await connect(node))) - 1]!;
    const first = await connect(1);
    await expect.poll(() => first.ask('SET lock token NX').catch(String)).toBe('+OK');
    const workers = [await begin(1), await begin(2), await begin(3)];
    const goOn = async () => {
      for (const { taken } of workers) {
        const { length } = taken.stream;
        await expect.poll(() => taken.stream.length).toBeGreaterThan(length + 5);
      }
    };
    for (const [at, node] of cluster.nodes.entries()) {
      await goOn();
      await replace(node);
      await workers[at]!.stop();
      workers[at] = await begin(node.number);
      expect(workers.map(({ error }) => error)).toEqual([null, null, null]);
    }
    await goOn();
    await Promise.all(workers.map((worker) => worker.stop()));

    const redis = await connect(2);
    expect(await redis.ask('GET lock')).toBe('token');
    for (const worker of all) {
      await worker.take(redis, '0');
      while (await worker.take(redis, '>'));
      for (const kind of ['list', 'stream'] as const) {
        const [stored, taken] = [worker.stored[kind], worker.taken[kind]];
        // The last number of an ended connection may be stored without an answer.
        const unanswered = worker.error !== null && taken.length > stored.length ? [`${stored.length}`] : [];
        expect(taken, `${worker.key}, ${kind}`).toEqual([...stored, ...unanswered]);
      }
    }
  });
});
