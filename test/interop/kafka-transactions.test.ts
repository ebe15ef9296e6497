// Transactions with real clients of Kafka: a delayed EndTxn, transformers while nodes die, and Kafka's tool.
//
// A transformer takes the nodes' addresses, a topic of inputs, and a name for its group, its transactional id and its topic of outputs. For the input N
// it writes `out-N` to the partition of the same number, and commits the offset in that transaction. Some transactions write `aborted-N` and abort.
// It prints `read PARTITION VALUE` for each output that it reads with read_committed, and `error TEXT` for an error that it recovers from.

import { readFileSync } from 'node:fs';
import { connect } from 'amqplib';
import kafkajs, { type Admin } from 'kafkajs';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { listGroups } from '../../node/doors/kafka/schemas/groups.ts';
import { ownEpochSince } from '../../node/doors/kafka/schemas/transactions.ts';
import { speak } from '../generated/kafka/scene.ts';
import { KafkaSpeaker } from '../support/kafka-world.ts';
import { isLong } from '../support/rounds.ts';
import { fetchOnce, TransactionalClient } from '../support/transactional-client.ts';
import { until } from './brokers.ts';
import { classPathOf, hasClass, kafkaTransformers, transactionalProducers } from './kafka-clients.ts';
import { feedDuring } from './kafka-feed.ts';
import { delayFirstEnd } from './kafka-late-end.ts';
import { isMissing, linesAfter, type Program, source, useHarness } from './programs.ts';

const free = await freePorts(18);
const [ports, outsidePorts, proxyPorts] = [free.slice(0, 3), free.slice(3, 6), free.slice(6, 9)];
const addressOf = (port: number) => `127.0.0.1:${port}`;
const harness = useHarness({
  ports: free.slice(9),
  settingsOf: (node) => ({
    'kafka.port': `${ports[node - 1]}`,
    'kafka.outside.port': `${outsidePorts[node - 1]}`,
    'kafka.outside.address': addressOf(proxyPorts[node - 1]!),
  }),
});
const servers = ports.map(addressOf);
const partitions = [0, 1, 2];
const inputs = partitions.map((partition) => `inputs-${partition}`);
const speakTo = (node: number) => new KafkaSpeaker(ports[node - 1]!);

async function administer<T>(act: (admin: Admin) => Promise<T>): Promise<T> {
  const admin = new kafkajs.Kafka({ brokers: servers, logLevel: kafkajs.logLevel.NOTHING }).admin();
  await admin.connect();
  return act(admin).finally(() => admin.disconnect());
}

const createTopics = (...names: string[]) =>
  administer((admin) =>
    admin.createTopics({ topics: names.map((topic) => ({ topic, numPartitions: partitions.length })) }),
  );

/** Returns all that AMQP delivers of a partition. It appends a last record, which arrives only if no transaction is open before it. */
async function readByAmqp(topic: string, partition: number): Promise<string[]> {
  const connection = await connect(harness().urls[partition]!);
  const channel = await connection.createChannel();
  const [stream, values] = [`${topic}-${partition}`, [] as string[]];
  await channel.prefetch(10_000);
  await channel.consume(stream, (message) => values.push(`${message?.content}`), {
    arguments: { 'x-stream-offset': 'first' },
  });
  channel.sendToQueue(stream, Buffer.from('end'));
  await expect
    .poll(() => values, { message: stream })
    .toContain('end')
    .finally(() => connection.close());
  return values.filter((value) => value !== 'end');
}

for (const { name, version, isAbsent, prepare } of transactionalProducers)
  test.skipIf(isAbsent)(`a delayed EndTxn of ${name} does not commit the next transaction`, async () => {
    const topic = `late${version}`;
    await createTopics(topic);
    const delivered = await delayFirstEnd(proxyPorts, outsidePorts);
    const { command, args } = prepare();
    const lines = await harness()
      .start({ command, args: [...args, proxyPorts.map(addressOf).join(), topic] })
      .finished();
    expect({ lines, values: await readByAmqp(topic, 0) }).toEqual({ lines: ['ended'], values: ['first', 'third'] });
    expect(delivered.map((one) => (one < ownEpochSince.endTxn ? 1 : 2))).toEqual([version]);
  });

/** Each of the `count` inputs of each partition is once in the committed output, in order, and nothing else is. */
async function judge(topic: string, program: Program, count: number): Promise<void> {
  const expected = Array.from({ length: count }, (_, number) => `out-${number}`);
  const stored: string[] = [];
  for (const partition of partitions) {
    expect.soft(await readByAmqp(topic, partition), `${topic} by AMQP`).toEqual(expected);
    await program.wrote(`read ${partition} end`);
    expect.soft(linesAfter(program, `read ${partition} `), `${topic} by itself`).toEqual([...expected, 'end']);
    stored.push(...(await fetchOnce(speakTo(1), topic, { partition, isolationLevel: 0 })).values);
  }
  expect.soft(stored, `${topic} with read_uncommitted`).toContainEqual(expect.stringMatching(/^aborted-/));
  const fetchOffsets = async (admin: Admin) =>
    (await admin.fetchOffsets({ groupId: topic, topics: ['inputs'] }))[0]!.partitions.map(({ offset }) =>
      Number(offset),
    );
  await expect.poll(() => administer(fetchOffsets), { message: topic }).toEqual(partitions.map(() => count));
}

const transformers = kafkaTransformers.filter(({ isAbsent }) => !isAbsent);

test.skipIf(!isLong || transformers.length === 0)(
  'clients transform each input once while nodes die',
  { timeout: 400_000 },
  async () => {
    const topics = transformers.map(({ name }) => name.replaceAll(' ', ''));
    const commands = transformers.map(({ prepare }) => prepare());
    await createTopics('inputs', ...topics);
    const programs = commands.map((command, at) =>
      harness().start({ ...command, args: [...command.args, servers.join(), 'inputs', topics[at]!] }),
    );
    onTestFinished(() => {
      for (const [at, program] of programs.entries())
        for (const error of new Set(linesAfter(program, 'error ')))
          console.log(`${topics[at]} recovered from: ${error}`);
    });
    const awaitOutput = (number: number) =>
      Promise.all(
        programs.map(async (program) => {
          for (const partition of partitions) await program.wrote(`read ${partition} out-${number}`);
        }),
      );

    let count = await feedDuring(harness().urls[0]!, inputs, 0, (next) => until(() => next() > 0));
    await awaitOutput(0);
    for (const victim of [0, 1, 2, 0])
      count = await feedDuring(harness().urls[(victim + 1) % 3]!, inputs, count, async (next) => {
        await awaitOutput(next());
        await harness().kill(victim);
        await awaitOutput(next());
        await harness().repair();
      });
    await awaitOutput(count - 1);
    await Promise.all(programs.map((program, at) => judge(topics[at]!, program, count)));
    const listConsumerGroups = async () => {
      const asked = { statesFilter: [], typesFilter: ['consumer'] };
      const lists = await Promise.all(ports.map((port) => speak(port, (speaker) => speaker.ask(listGroups, 5, asked))));
      return lists.flatMap((list) => list!.groups.map(({ groupId }) => groupId)).sort();
    };
    await expect.poll(listConsumerGroups).toEqual(topics.filter((topic) => topic.endsWith('KIP-848')).sort());
  },
);

const withoutTimesAndNodes = (line: string) =>
  line
    .replace(/\s+/g, ' ')
    .replace(/^[123](?= stuck)|(?<=^stuck )[123]/, 'NODE')
    .replace(/\d{13}/, 'TIME')
    .replace(/\d+(?= held-0)/, 'DURATION')
    .trim();

test.skipIf(isMissing("Kafka's tools", hasClass('kafka-jvm', 'org.apache.kafka.tools.TransactionsCommand')))(
  'kafka-transactions.sh shows and ends an open transaction whose coordinator was killed',
  async () => {
    await createTopics('held');
    const client = new TransactionalClient(speakTo, 'stuck', 1);
    expect([
      await client.init(),
      await client.send('held', 0, 'kept'),
      await client.end(true),
      await client.send('held', 0, 'open'),
    ]).toEqual([0, 0, 0, 0]);
    await harness().kill((await client.coordinator()) - 1);
    const script = source('kafka-jvm/transactions.txt');
    const args = ['-cp', classPathOf('kafka-jvm'), source('kafka-jvm/Tools.java'), script, servers.join()];
    const printed = await harness().start({ command: 'java', args }).finished();
    // The list also has the ids of the other tests.
    const own = printed.filter((line) => !/\t\d{14,}/.test(line) || line.includes(`${client.producerId}`));
    const lines = own.map((line) => withoutTimesAndNodes(line.replace(`${client.producerId}`, 'PRODUCER')));
    expect(lines).toEqual(readFileSync(script, 'utf8').trimEnd().split('\n'));
    await harness().repair();
    expect(await readByAmqp('held', 0)).toEqual(['kept']);
    client.reconnect();
    expect(await client.end(true)).toBe(90);
  },
);
