// Three nodes of an earlier release are upgraded while the upgrade is held, taken back, and upgraded permanently. Clients use queues, a stream and topics
// all the time. One node is encrypted, and files are small, so that each release reads snapshots and segments that the other has written.

import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { Kafka, logLevel, Partitioners } from 'kafkajs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { askTrouble } from '../../chaos/ask.ts';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster, type LocalNode, packageFolder } from '../../chaos/local-cluster.ts';
import { Workload } from '../../chaos/workload.ts';
import { shardVersions } from '../../cluster/machine/versions.ts';
import type { Site } from '../golden/backup-scene.ts';
import { fetchLines } from '../golden/streams-scene.ts';
import { checkHistory, History } from '../history.ts';
import { runLine } from '../support/command-line.ts';
import { KafkaSpeaker } from '../support/kafka-world.ts';
import { isLong } from '../support/rounds.ts';
import { openSqs } from './backup-clients.ts';
import { buildReleased, isReleaseMissing, releases } from './released.ts';
import { expectClean, expectConfirms } from './support.ts';

const allReleases = [
  { release: '0.2', version: 11 },
  { release: '0.3', version: 35 },
] as const;
const earlierReleases = isLong ? allReleases : allReleases.slice(-1);
const startMillisecondsMax = 90_000;
const keys = 7;
/** Release 0.2 halts a replica with these words if a snapshot overtakes a read of its log. A restart ends that, as the changelog says. */
const overtakenRead = 'were truncated while they were read';

const topics = {
  orders: { 'retention.ms': '604800000', 'retention.bytes': '1000000000' },
  state: { 'cleanup.policy': 'compact', 'min.compaction.lag.ms': '0' },
} as const;

/** Sends numbered records to both topics, and repeats each until it is confirmed. */
class TopicLoad {
  confirmed = 0;
  readonly #running: Promise<void>;
  #isStopped = false;

  constructor(kafka: Kafka) {
    this.#running = this.#run(kafka);
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#running;
  }

  async #run(kafka: Kafka): Promise<void> {
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, retry: { retries: 0 } });
    for (; !this.#isStopped; await sleep(20)) {
      const messages = [{ key: `${this.confirmed % keys}`, value: `${this.confirmed}`.padStart(300, '0') }];
      try {
        await producer.connect();
        await producer.sendBatch({ topicMessages: Object.keys(topics).map((topic) => ({ topic, messages })) });
        this.confirmed++;
      } catch {
        await producer.disconnect();
      }
    }
    await producer.disconnect();
  }
}

const isSkipped = earlierReleases.some(({ release }) => isReleaseMissing(releases[release]));

describe.skipIf(isSkipped).each(earlierReleases)('a held upgrade from $release', { timeout: 400_000 }, (earlier) => {
  const { release, version } = earlier;
  const folder = mkdtempSync(join(tmpdir(), 'warren-released-'));
  const data = mkdtempSync(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'warren-hold-'));
  const upgraded = new Set<number>();
  let cluster: LocalCluster;
  let kafkaPorts: readonly number[];
  let kafka: Kafka;
  let topicLoad: TopicLoad | undefined;

  beforeAll(async () => {
    const released = { node: process.execPath, script: buildReleased(folder, releases[release]) };
    const present = { node: process.execPath, script: join(packageFolder(), 'dist', 'node', 'main.js') };
    const ports = await freePorts(12);
    kafkaPorts = ports.slice(9);
    cluster = await LocalCluster.start({
      ports: ports.slice(0, 9),
      launchOf: ({ number }) => ({ flags: [], environment: {}, program: upgraded.has(number) ? present : released }),
      settingsOf: (node) => ({
        ...{ 'data.folder': data, 'kafka.port': `${kafkaPorts[node - 1]}`, shards: '2', 'audit.bytes.max': '8MiB' },
        ...{ 'log.file.bytes': '1MiB', 'log.kept.bytes': '256KiB', 'snapshot.every.bytes': '64KiB' },
        ...{ 'streams.close.milliseconds': '1000', 'streams.close.bytes.min': '1KiB' },
        ...{ 'streams.compaction.milliseconds': '1000' },
        ...(node === 2 ? { 'encryption.key': '0123456789abcdef'.repeat(4) } : {}),
      }),
    });
    kafka = new Kafka({ brokers: kafkaPorts.map((port) => `127.0.0.1:${port}`), logLevel: logLevel.NOTHING });
  }, 180_000);
  afterAll(async () => {
    await topicLoad?.stop();
    await cluster?.stop();
    for (const one of [folder, data]) rmSync(one, { recursive: true, force: true });
  });

  /** Runs a command of this release, which must succeed. */
  async function warren(node: LocalNode, line: string): Promise<string> {
    const { code, out, errors } = await runLine(line, { WARREN_CLI_HTTP: node.http });
    expect({ line, code, errors }).toEqual({ line, code: 0, errors: '' });
    return out;
  }
  const stateOf = async (node: LocalNode) => JSON.parse(await warren(node, 'upgrade --json'));

  async function api(node: LocalNode, path: string, method = 'GET'): Promise<string> {
    const headers = { authorization: `Basic ${btoa('guest:guest')}` };
    return (await fetch(`${node.http}/api/${path}`, { method, headers })).text();
  }

  async function withAdmin<T>(act: (admin: ReturnType<Kafka['admin']>) => Promise<T>): Promise<T> {
    const admin = kafka.admin();
    await admin.connect();
    return act(admin).finally(() => admin.disconnect());
  }

  const createTopic = (topic: string, settings: object, numPartitions = 1) =>
    withAdmin((admin) => {
      const configEntries = Object.entries(settings).map(([name, value]) => ({ name, value }));
      return admin.createTopics({ topics: [{ topic, numPartitions, configEntries }] });
    });

  /** Returns why nodes are not healthy, and restarts those of release 0.2 that have halted by its known fault. */
  async function tendNodes(): Promise<string[]> {
    const troubles = [];
    for (const node of cluster.nodes) {
      const trouble = node.isRunning ? await askTrouble(node.http) : node.ended().message;
      if (trouble === null) continue;
      troubles.push(`${node.name}: ${trouble}`);
      if (release !== '0.2' || upgraded.has(node.number) || !trouble.includes(overtakenRead)) continue;
      await node.kill('SIGTERM');
      node.start();
    }
    return troubles;
  }

  async function replace(node: LocalNode, signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    await node.kill(signal);
    if (!upgraded.delete(node.number)) upgraded.add(node.number);
    node.start();
    await expect.poll(tendNodes, { timeout: startMillisecondsMax }).toEqual([]);
    await expect.poll(async () => (await fetch(`${node.http}/health/ready`)).json()).toMatchObject({ status: 'ok' });
    const before = topicLoad!.confirmed;
    await expect.poll(() => topicLoad!.confirmed, { timeout: 60_000 }).toBeGreaterThan(before + 20);
  }

  const filesOf = (node: LocalNode) => readdirSync(join(data, node.name), { recursive: true }) as string[];

  /** Waits until every node has written a segment, a snapshot of streams and one of queues. */
  async function waitForNewFiles(): Promise<void> {
    const kinds = [/\.range$/, /^store\/streams\/snapshots\//, /^store\/snapshots\//];
    const known = cluster.nodes.map((node) => new Set(filesOf(node)));
    const missing = () =>
      cluster.nodes.flatMap((node, at) => {
        const added = filesOf(node).filter((name) => !known[at]!.has(name));
        return kinds.filter((kind) => !added.some((name) => kind.test(name))).map((kind) => `${node.name} ${kind}`);
      });
    await expect.poll(missing, { timeout: 60_000, interval: 200 }).toEqual([]);
  }

  /** Every node gives all confirmed records, and the settings and offsets that both releases have stored. */
  async function expectTopics(): Promise<void> {
    const { confirmed } = topicLoad!;
    const numbersUpTo = (count: number) => Array.from({ length: count }, (_, number) => number);
    for (const port of kafkaPorts) {
      const client = new KafkaSpeaker(port);
      const read = async (topic: string) =>
        (await fetchLines(client, topic)).map((line) => Number(/=(\d+) at/.exec(line)![1]));
      const orders = async () => [...new Set(await read('orders'))].slice(0, confirmed);
      await expect.poll(orders).toEqual(numbersUpTo(confirmed));
      await expect.poll(async () => (await read('state')).length).toBeLessThan(confirmed);
      const latest = new Map((await read('state')).map((number) => [number % keys, number]));
      expect(latest.size).toBe(keys);
      expect(Math.min(...latest.values())).toBeGreaterThanOrEqual(confirmed - keys);
      client.end();
    }
    await withAdmin(async (admin) => {
      for (const [name, settings] of Object.entries({ ...topics, added: topics.orders })) {
        const { resources } = await admin.describeConfigs({ resources: [{ type: 2, name }], includeSynonyms: false });
        const shown = resources[0]!.configEntries.map(({ configName, configValue }) => [configName, configValue]);
        expect(Object.fromEntries(shown)).toMatchObject(settings);
      }
      expect(await admin.fetchOffsets({ groupId: 'billing', topics: ['orders'] })).toMatchObject([
        { partitions: [{ offset: '5' }] },
      ]);
    });
  }

  it('lets every node go back with all its data, and ends by `upgrade finish`', async ({ onTestFailed }) => {
    onTestFailed(() => console.error(cluster.output(60)));
    const [first, second, third] = cluster.nodes as [LocalNode, LocalNode, LocalNode];
    for (const [topic, settings] of Object.entries(topics)) await createTopic(topic, settings);
    // A short retention lets the groups close their ranges, so that these become segments.
    await createTopic('recent', { 'retention.ms': '1000' }, 12);
    const history = new History(() => performance.now());
    const load = { publishers: 3, consumers: 2, rate: 40, retry: true, requeueEvery: 101, discardEvery: 53 };
    const features = ['dlx', 'priorities', 'streams'] as const;
    const names = { urls: cluster.urls, queues: ['hold-a', 'hold-b'], run: 'hold', heartbeatSeconds: 30 };
    const workload = await Workload.start({ ...names, ...load, features }, history);
    topicLoad = new TopicLoad(kafka);

    const sqs = openSqs({ http: first.http } as Site);
    const queue = await sqs.call('CreateQueue', { QueueName: 'jobs' });
    await sqs.call('SendMessage', { ...queue, MessageBody: 'job' });
    const received = await sqs.call('ReceiveMessage', { ...queue, VisibilityTimeout: 3_600 });

    expect(await stateOf(first)).toMatchObject({ state: 'none', hold: null });
    expect(await warren(first, 'upgrade hold --hours 2')).toContain(
      'is in effect, so you can roll back after the next upgrade',
    );
    await replace(first);
    for (const node of [first, second])
      await expect.poll(() => stateOf(node)).toMatchObject({ state: 'replacing', older_nodes: ['n2', 'n3'] });
    for (const node of [second, third]) await replace(node);
    await expectConfirms(history, 100);
    const held = { state: 'held', machine_version: version, hold: { hours: 2, until: expect.any(String) } };
    for (const node of cluster.nodes) await expect.poll(() => stateOf(node)).toMatchObject(held);
    expect(await warren(first, 'status')).toContain('warning: The upgrade is on hold');
    if (release === '0.2')
      expect(await api(first, 'feature-flags/borrowed_producers/enable', 'PUT')).toContain('warren upgrade finish');
    expect(await api(first, 'global-parameters')).toContain('upgrade_hold_wait');
    expect(await api(first, 'definitions')).not.toContain('upgrade_hold');
    await createTopic('added', topics.orders);
    // The group has no coordinator while leaders move back to the restarted nodes.
    const reset = () => runLine('groups reset billing --topic orders --to 5', { WARREN_CLI_HTTP: first.http });
    await expect.poll(reset).toMatchObject({ code: 0, errors: '' });
    await waitForNewFiles();

    await replace(third, 'SIGKILL');
    for (const node of [second, first]) await replace(node);
    await expectConfirms(history, 100);
    // Release 0.2 does not report its state-machine version.
    const reported = release === '0.2' ? null : version;
    expect(await stateOf(first)).toMatchObject({ state: 'none', machine_version: reported, hold: { hours: 2 } });
    await expectTopics();

    for (const node of cluster.nodes) await replace(node);
    await expect.poll(() => stateOf(second)).toMatchObject(held);
    const finished = JSON.parse(await warren(second, 'upgrade finish --json'));
    expect(finished).toMatchObject({ state: 'none', machine_version: shardVersions.length, hold: null });
    await expect.poll(() => api(first, 'global-parameters')).not.toContain('upgrade_hold');
    await expect.poll(() => api(first, 'findings')).not.toContain('upgrade-held');
    await waitForNewFiles();
    await topicLoad.stop();
    await expectTopics();
    await sqs.call('DeleteMessage', { ...queue, ReceiptHandle: Object(received).Messages[0].ReceiptHandle });
    await expect.poll(async () => JSON.parse(await api(first, 'queues/%2F/jobs'))).toMatchObject({ messages: 0 });

    await expectConfirms(history, 100);
    history.calm();
    const drained = await workload.finish();
    expectClean({ ...drained, verdict: checkHistory(history.events) }, 300);
    expect(drained).toMatchObject({ incomplete: null, violations: [] });
    // A node that cannot read a file would get the data from the others, and only its log would tell.
    const lines = cluster.nodes.flatMap((node) => node.output(100_000).split('\n'));
    const troubles = lines.filter((line) => /"level":[56]0|damage|rebuil|halt|malformed/.test(line));
    // Release 0.2 also logs an error when its stop overtakes work on segments. The stack tells the release.
    const isKnown = (line: string) =>
      release === '0.2' &&
      line.includes(folder) &&
      ['the log is closed', overtakenRead].some((words) => line.includes(words));
    expect(troubles.filter((line) => !isKnown(line))).toEqual([]);
  });
});
