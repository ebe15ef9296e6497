// Clients of Kafka in several languages, each of which writes to a topic while a node dies, and reads it in a group while another one does. And Kafka's
// own programs: its tools, Streams and Connect.

import { execFile, execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import kafkajs from 'kafkajs';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { isLong } from '../support/rounds.ts';
import { uniqueName } from './brokers.ts';
import { classPathOf, hasClass, kafkaClients, kafkaRoundLines } from './kafka-clients.ts';
import { sendAfterMixup } from './kafkajs-mixup.ts';
import { type Command, isMissing, source, useHarness } from './programs.ts';

const free = await freePorts(12);
const ports = free.slice(0, 3);
const harness = useHarness({
  ports: free.slice(3),
  settingsOf: (node) => ({ 'kafka.port': `${ports[node - 1]}` }),
});
const servers = ports.map((port) => `127.0.0.1:${port}`).join(',');

async function round(command: Command): Promise<void> {
  const program = harness().start({ ...command, args: [...command.args, servers, uniqueName('round')] });
  expect(await program.finished()).toEqual(kafkaRoundLines);
}

test.skipIf(isMissing('kcat', { command: 'kcat', args: ['-V'] }))('kcat runs the examples of the manual', () => {
  const page = readFileSync(source('../../node/docs/protocols/kafka.md'), 'utf8');
  const [, ...examples] = /```sh\n([\s\S]*?)```/.exec(page)![1]!.trim().split('\n');
  const ported = examples
    .join('\n')
    .replace(/127\.0\.0\.1:909(\d)/g, (_, digit) => `127.0.0.1:${ports[Number(digit) - 2]}`);
  const printed = execFileSync('bash', ['-ec', ported], { encoding: 'utf8', timeout: 60_000, stdio: 'pipe' });
  expect(printed).toBe('ann buys two shoes\ntwo shoes\n');
});

async function put(path: string, body: object): Promise<void> {
  const authorization = `Basic ${Buffer.from('guest:guest').toString('base64')}`;
  const request = { method: 'PUT', headers: { authorization }, body: JSON.stringify(body) };
  expect((await fetch(`${harness().http[0]}/api/${path}`, request)).ok).toBe(true);
}

test.skipIf(isMissing('kcat', { command: 'kcat', args: ['-V'] }))('users log in by PLAIN and SCRAM', async () => {
  await put('users/ann', { password: 'right', tags: '', scram: true });
  await put('users/bob', { password: 'right', tags: '' });
  for (const user of ['ann', 'bob']) await put(`permissions/%2F/${user}`, { configure: '.*', write: '.*', read: '.*' });
  const logIn = (user: string, password: string, mechanism: string) => {
    const settings = { 'security.protocol': 'SASL_PLAINTEXT', 'sasl.mechanism': mechanism };
    const login = { ...settings, 'sasl.username': user, 'sasl.password': password };
    const flags = Object.entries(login).flatMap(([key, value]) => ['-X', `${key}=${value}`]);
    const args = ['-b', `127.0.0.1:${ports[0]}`, '-L', '-m', '10', ...flags];
    return new Promise((resolve) => execFile('kcat', args, (_, stdout) => resolve(stdout.includes('3 brokers'))));
  };
  const mechanisms = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'];
  // Users have keys for SCRAM only if they were asked for. A refused kcat tries for ten seconds, so these run together.
  const refused = [logIn('bob', 'right', 'SCRAM-SHA-256'), ...mechanisms.map((one) => logIn('ann', 'wrong', one))];
  expect(await Promise.all(refused)).toEqual([false, false, false, false]);
  for (const mechanism of mechanisms) expect(await logIn('ann', 'right', mechanism), mechanism).toBe(true);
  expect(await logIn('bob', 'right', 'PLAIN')).toBe(true);
});

test('kafkajs reports no success for records that it has not sent, once it takes one node for another', async () => {
  const admin = new kafkajs.Kafka({ brokers: servers.split(','), logLevel: kafkajs.logLevel.NOTHING }).admin();
  await admin.connect();
  onTestFinished(() => admin.disconnect());
  const [topic, other, numPartitions] = [uniqueName('mixup'), uniqueName('other'), 6];
  await admin.createTopics({ topics: [{ topic, numPartitions }, { topic: other }] });
  onTestFinished(() => admin.deleteTopics({ topics: [topic, other] }));
  const outcomes: string[] = [];
  const attempt = async () => {
    const { leader } = (await admin.fetchTopicMetadata({ topics: [topic] })).topics[0]!.partitions[0]!;
    outcomes.push(...(await sendAfterMixup(servers.split(',')[leader - 1]!, topic, numPartitions, other)));
    return outcomes.some((outcome) => /unsent|not the leader/.test(outcome));
  };
  await vi.waitUntil(attempt, 90_000);
  expect(outcomes).not.toContain('unsent');
});

/** CI has another client of each of these languages. */
const longClients = ['Sarama', 'Java 3.9'];

for (const { name, isAbsent, prepare } of kafkaClients)
  test.skipIf(isAbsent || (longClients.includes(name) && !isLong))(name, () => round(prepare()));

describe.skipIf(isMissing("Kafka's programs", hasClass('kafka-jvm', 'org.apache.kafka.tools.TopicCommand')))(
  "Kafka's own programs",
  () => {
    const classPath = classPathOf('kafka-jvm');
    let folder = '';
    beforeEach(() => {
      folder = mkdtempSync(join(tmpdir(), 'warren-kafka-'));
    });
    afterEach(() => rmSync(folder, { recursive: true, force: true }));
    /** Returns the lines that a program prints. `program`: a class, or the source of one. */
    const run = (path: string, program: string, ...args: string[]) => {
      const quiet = '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn';
      const flags = ['-Xmx256m', '-XX:TieredStopAtLevel=1', quiet, '-cp', path];
      return harness()
        .start({ command: 'java', args: [...flags, program, ...args] })
        .finished();
    };

    test.runIf(isLong)('its tools print what they print of Kafka', async () => {
      const expected = readFileSync(source('kafka-jvm/tools.txt'), 'utf8').trimEnd().split('\n');
      const script = source('kafka-jvm/tools.txt');
      const printed = await run(classPath, source('kafka-jvm/Tools.java'), script, servers);
      // A list without topics is an empty line.
      expect(printed.map(withoutPlaces).join('\n').trimEnd().split('\n')).toEqual(expected);
    });

    test('Streams continues its counts from the changelog', async () => {
      const printed = await run(classPath, source('kafka-jvm/Count.java'), servers, uniqueName('count'), folder);
      expect(printed).toEqual(['counted', 'continued']);
    });

    test.runIf(isLong)('Connect continues where its connectors stopped', async () => {
      // Connect loads the connectors by their names, so they are compiled first.
      execFileSync('javac', ['-cp', classPath, '-d', folder, source('kafka-jvm/Connect.java')]);
      const printed = await run(`${classPath}:${folder}`, 'Connect', servers, uniqueName('connect'), folder);
      expect(printed).toEqual(['copied', 'continued']);
    });
  },
);

/** Which nodes have the replicas of a partition differs from run to run, and so do the ids of topics. */
const withoutPlaces = (line: string) =>
  line
    .replace(/(Leader|Replicas|Isr): [\d,]+/g, '$1: *')
    .replace(/TopicId: [\w-]{22}/, 'TopicId: *')
    .replace(/\s+/g, ' ')
    .trim();
