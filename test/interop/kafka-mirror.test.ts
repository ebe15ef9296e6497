// Runs the manual's page about MirrorMaker 2, from a real Kafka to three nodes. Its files and commands get other addresses, and no other change.

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import kafkajs, { type Admin, type Message, type Producer } from 'kafkajs';
import { describe, expect, onTestFailed, onTestFinished, test } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import type { LocalCluster } from '../../chaos/local-cluster.ts';
import { KafkaBrokers } from '../bench/kafka-brokers.ts';
import { useCluster } from '../e2e/support.ts';
import { root } from '../support/root.ts';
import { isLong } from '../support/rounds.ts';
import { classPathOf, hasClass } from './kafka-clients.ts';
import { isMissing, manualExample } from './programs.ts';

const mirrorMaker = 'org.apache.kafka.connect.mirror.MirrorMaker';
const isAbsent =
  isMissing('MirrorMaker', hasClass('kafka-mirror', mirrorMaker)) ||
  isMissing('Kafka', hasClass('kafka-brokers', 'kafka.Kafka')) ||
  isMissing('kcat', { command: 'kcat', args: ['-V'] });

const ports = await freePorts(3);
const nodes = ports.map((port) => `127.0.0.1:${port}`);
const partitions = [0, 1, 2, 3];
const administrator = { username: 'admin', password: 'of-the-administrator' };
const patiently = { timeout: 90_000, interval: 500 };
const stockSettings = { 'cleanup.policy': 'compact', 'delete.retention.ms': '172800000' };

describe.skipIf(isAbsent || !isLong)('MirrorMaker 2', () => {
  // Without the user guest every client needs a login.
  const cluster = useCluster({
    settings: { 'default.user': administrator.username, 'default.password': administrator.password },
    settingsOf: (node) => ({ 'kafka.port': `${ports[node - 1]}` }),
  });

  test('moves topics, records and groups as the manual says, though a node and MirrorMaker are killed', async () => {
    const kafka = await startKafka();
    const page = openPage(cluster(), kafka.address);
    const [there, here] = [`-b ${kafka.address}`, '-F warren.kcat'];
    const consume = (at: string, group: string) =>
      page.shell(`kcat ${at} -X auto.offset.reset=earliest -e -G ${group} orders`).then(ordersIn);
    const compare = () => page.run('5. Stop producers, and wait for the copy');
    const catchUp = () => expect.poll(compare, patiently).toEqual(['caught up']);
    const warren = await connect(clientOf(nodes, { sasl: { mechanism: 'plain', ...administrator } }).admin());

    await page.run('1. Create a user');
    let stopMirror = page.startMirror();
    await catchUp();
    await page.run('3. Check the retention');
    for (let round = 0; round < 5; round++) await kafka.write();
    await catchUp();
    const billedThere = await consume(there, 'billing');
    expect(billedThere).toEqual(kafka.orders);
    const billingOffsets = async () => (await warren.fetchOffsets({ groupId: 'billing' }))[0]?.partitions;
    await expect.poll(billingOffsets, patiently).toHaveLength(partitions.length);
    // The manual's ten seconds. Until MirrorMaker has read these offsets back, it writes them again, also over later commits.
    await sleep(10_000);

    /** Writes to Kafka before, during and after a fault. */
    const writeAround = async (fault: () => Promise<unknown>) => {
      for (let round = 0; round < 10; round++) await kafka.write();
      await Promise.all([fault(), kafka.write()]);
      for (let round = 0; round < 5; round++) await kafka.write();
    };
    const { leader } = (await warren.fetchTopicMetadata({ topics: ['orders'] })).topics[0]!.partitions[0]!;
    await writeAround(() => cluster().nodes[leader - 1]!.kill('SIGKILL'));
    await catchUp();
    await writeAround(() => stopMirror('SIGKILL'));
    await expect(compare()).rejects.toMatchObject({ code: 1, stdout: expect.stringContaining('< orders 0') });
    stopMirror = page.startMirror();
    await catchUp();

    const billedHere = ordersIn(await page.run('4. Move consumers'));
    const repeated = billedHere.filter((order) => billedThere.includes(order));
    expect(billedHere.slice(repeated.length)).toEqual(kafka.orders.slice(billedThere.length));
    expect(repeated.length).toBeLessThan(billedThere.length);

    const open = await kafka.beginTransaction();
    const lastOrders = await kafka.write();
    await expect(compare()).rejects.toMatchObject({ code: 1, stdout: expect.stringContaining('< topic orders [0]') });
    await open.abort();
    await catchUp();
    expect(await consume(there, 'shipping')).toEqual(kafka.orders);
    await stopMirror('SIGTERM');
    for (const topic of ['orders', 'stock']) {
      const [written, copied] = await Promise.all([page.records(there, topic), page.records(here, topic)]);
      expect(written).toHaveLength(kafka.orders.length + (topic === 'stock' ? oddRecords.length : 0));
      expect(copied).toEqual(written);
    }
    await page.run('6. Move the rest');
    await page.shell(`echo order 1000000 | kcat ${here} -P -t orders`);
    const continued = await Promise.all([consume(here, 'shipping'), consume(here, 'billing')]);
    expect(continued).toEqual([[1_000_000], [...lastOrders, 1_000_000]]);

    const topics: { name: string; settings: object }[] = JSON.parse(
      (await page.shell('npx warren topics --json')).join(''),
    );
    expect(topics.filter(({ name }) => !/^heartbeats$|kafka.*\.internal$/.test(name))).toEqual([
      expect.objectContaining({ name: 'orders', settings: { 'retention.ms': `${30 * 86_400_000}` } }),
      expect.objectContaining({ name: 'stock', settings: stockSettings }),
    ]);
    expect((await kafka.admin.listTopics()).filter((name) => !name.startsWith('__')).sort()).toEqual([
      'orders',
      'stock',
    ]);
    console.log(`${kafka.orders.length} orders; the group repeated ${repeated.length} of ${billedThere.length}`);
  }, 300_000);
});

/** The numbers of the orders among these lines, ascending. */
const ordersIn = (lines: readonly string[]): number[] =>
  lines
    .flatMap((line) => /^order (\d+)$/.exec(line)?.[1] ?? [])
    .map(Number)
    .sort((one, other) => one - other);

/** Saves the page's files in the cluster's folder, where its commands run. */
function openPage(cluster: LocalCluster, kafka: string) {
  const block = (heading: string, language = 'sh') =>
    manualExample('protocols/migrate-kafka.md', language, heading)
      .replaceAll('kafka:9092', kafka)
      .replace(/n(\d):9092/g, (_, node) => nodes[node - 1]!);
  const cwd = cluster.folder;
  writeFileSync(join(cwd, 'password.txt'), 'PASSWORD');
  writeFileSync(join(cwd, 'mirror.properties'), block('2. Start the copy', 'properties'));
  writeFileSync(join(cwd, 'warren.kcat'), block('4. Move consumers', 'properties'));
  // Kafka's jars come without its scripts. Without -E, kcat exits if the killed node refuses it before librdkafka has added the other addresses.
  const bash = (script: string) => [
    '-ec',
    `connect-mirror-maker.sh() {
       exec java -Xmx400m -XX:+UseSerialGC -Dorg.slf4j.simpleLogger.defaultLogLevel=warn -cp '${classPathOf('kafka-mirror')}' ${mirrorMaker} "$@"
     }
     npx() { '${process.execPath}' '${root}node/'"$1.js" "\${@:2}"; }
     kcat() { timeout 60 kcat -E "$@"; }
     ${script}`,
  ];
  const shell = async (script: string) => {
    const env = {
      ...process.env,
      WARREN_CLI_HTTP: cluster.nodes.find((node) => node.isRunning)!.http,
      WARREN_CLI_USER: administrator.username,
      WARREN_CLI_PASSWORD: administrator.password,
    };
    const { stdout } = await promisify(execFile)('bash', bash(script), {
      cwd,
      env,
      encoding: 'latin1',
      maxBuffer: 2 ** 26,
    });
    return stdout.split('\n').slice(0, -1);
  };
  return {
    shell,
    run: (heading: string) => shell(block(heading)),
    /** All of each committed record but its offset, by partition and in its order. The lengths tell null from empty. */
    async records(at: string, topic: string) {
      const lines = await shell(`kcat ${at} -C -t ${topic} -e -f '%p %T %K %k %h %S %s\\n'`);
      return lines.sort((one, other) => Number.parseInt(one, 10) - Number.parseInt(other, 10));
    },
    /** Returns the function that stops MirrorMaker. */
    startMirror() {
      const child = spawn('bash', bash(block('2. Start the copy')), { cwd, stdio: ['ignore', 'ignore', 'pipe'] });
      const closed = once(child, 'close');
      let log = '';
      child.stderr.on('data', (chunk) => (log += chunk));
      onTestFailed(() => console.error(log.replace(/^(\tat |.*NetworkClient).*\n/gm, '').slice(-8_000)));
      const stop = async (signal: NodeJS.Signals) => {
        child.kill(signal);
        await closed;
      };
      onTestFinished(() => stop('SIGKILL'));
      return stop;
    },
  };
}

const clientOf = (brokers: string[], options: Partial<kafkajs.KafkaConfig> = {}) =>
  new kafkajs.Kafka({
    brokers,
    logLevel: kafkajs.logLevel.NOTHING,
    connectionTimeout: 10_000,
    retry: { initialRetryTime: 30, retries: 12 },
    ...options,
  });

async function connect<Client extends Admin | Producer>(client: Client): Promise<Client> {
  onTestFinished(() => client.disconnect());
  await client.connect();
  return client;
}

const oddRecords: Message[] = [
  { key: 'large', value: 'x'.repeat(1_100_000) },
  { key: '', value: '', headers: { empty: '' } },
  { key: Buffer.of(0xff, 0), value: Buffer.of(0, 0xfe), headers: { bytes: Buffer.of(0xfd) } },
];

/** Starts a broker that has the page's topics, with their first records. */
async function startKafka() {
  const brokers = await KafkaBrokers.start(1, {
    'offsets.topic.num.partitions': 1,
    'transaction.state.log.num.partitions': 1,
    'log.cleaner.enable': 'false',
    'message.max.bytes': 2_000_000,
  });
  const client = clientOf(brokers.servers);
  onTestFinished(() => brokers.stop());
  const admin = await connect(client.admin());
  const configEntries = Object.entries({ ...stockSettings, 'message.timestamp.type': 'LogAppendTime' }).map(
    ([name, value]) => ({ name, value }),
  );
  const topics = [{ topic: 'orders' }, { topic: 'stock', configEntries }];
  await admin.createTopics({
    topics: topics.map((topic) => ({ ...topic, numPartitions: partitions.length })),
    waitForLeaders: false,
  });
  const producer = await connect(client.producer({ idempotent: true, allowAutoTopicCreation: false }));
  const transactional = await connect(client.producer({ transactionalId: 'shop', allowAutoTopicCreation: false }));

  /** The numbers of the committed orders. */
  const orders: number[] = [];
  const yesterday = Date.now() - 86_400_000;
  const orderOf = (number: number): Message => ({
    partition: number % partitions.length,
    key: number % 5 === 0 ? null : `customer ${number % 7}`,
    value: `order ${number}`,
    timestamp: `${yesterday - number}`,
    headers: { 'content-type': 'text/plain', twice: ['first', `${number}`] },
  });
  const write = async (sender: Pick<Producer, 'send'> = producer) => {
    const numbers = Array.from({ length: 200 }, (_, at) => orders.length + at);
    const stock = numbers.map((number) => ({ key: `item ${number % 50}`, value: number % 9 ? `${number}` : null }));
    // The pause spreads the records over many transactions of MirrorMaker.
    await sleep(20);
    await sender.send({ topic: 'stock', messages: stock });
    await sender.send({ topic: 'orders', messages: numbers.map(orderOf), compression: kafkajs.CompressionTypes.GZIP });
    orders.push(...numbers);
    return numbers;
  };

  const beginTransaction = async () => {
    const transaction = await transactional.transaction();
    await transaction.send({
      topic: 'orders',
      messages: Array.from({ length: 800 }, (_, at) => orderOf(500_000 + at)),
    });
    return transaction;
  };
  // Aborted records put Kafka's offsets far ahead of Warren's, so a group with untranslated offsets would skip orders.
  await (await beginTransaction()).abort();
  const committed = await transactional.transaction();
  await write(committed);
  await committed.commit();
  await producer.send({ topic: 'stock', messages: oddRecords });
  return { address: brokers.servers[0]!, admin, orders, write, beginTransaction };
}
