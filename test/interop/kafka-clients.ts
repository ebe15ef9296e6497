// Programs with clients of Kafka.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { onTestFinished } from 'vitest';
import { type Command, cacheFolder, isMissing, source } from './programs.ts';

export const kafkaRoundLines = ['created', 'produced', 'consumed', 'continued', 'deleted'];

export const classPathOf = (folder: string) => join(cacheFolder, folder, '*');
export const hasClass = (folder: string, name: string) => ({
  command: 'javap',
  args: ['-cp', classPathOf(folder), name],
});

/** The results of checks, which several programs share. */
const absences = new Map<string, boolean>();

/** `check` succeeds if the client is installed. `prepare` returns the command of its program. */
function client(name: string, check: Command, prepare: () => Command) {
  const key = JSON.stringify(check);
  if (!absences.has(key)) absences.set(key, isMissing(name, check));
  return { name, isAbsent: absences.get(key)!, prepare };
}

const python = join(cacheFolder, 'python', 'bin', 'python');
const inPython = (name: string, module: string, file: string) =>
  client(name, { command: python, args: ['-c', `import ${module}`] }, () => ({
    command: python,
    args: [source(`python/${file}`)],
  }));

const offline = { GOPROXY: 'off', GOFLAGS: '-mod=readonly' };
const inGo = (name: string, folder: string) =>
  client(name, { command: 'go', args: ['-C', source('go'), 'mod', 'download'], environment: offline }, () => {
    const program = join(cacheFolder, `go-${folder}`);
    execFileSync('go', ['-C', source('go'), 'build', '-o', program, `./${folder}`], {
      env: { ...process.env, ...offline },
    });
    return { command: program, args: [] };
  });

const inJava = (name: string, folder: string, file = 'java/KafkaRound.java') =>
  client(name, hasClass(folder, 'org.apache.kafka.clients.admin.Admin'), () => ({
    command: 'java',
    args: ['-cp', classPathOf(folder), source(file)],
  }));

/** Compiles a program once, together with KafkaOutput.java, so that its restarts during a test are fast. */
const compiled = (name: string, folder: string, file: string) =>
  client(name, hasClass(folder, 'org.apache.kafka.clients.admin.Admin'), () => {
    const classes = mkdtempSync(join(tmpdir(), 'warren-kafka-'));
    onTestFinished(() => rmSync(classes, { recursive: true, force: true, maxRetries: 3 }));
    const path = ['-cp', `${classPathOf(folder)}:${classes}`];
    execFileSync('javac', [...path, '-d', classes, source(file), source('java/KafkaOutput.java')], {
      stdio: 'pipe',
    });
    const flags = [
      '-Xmx256m',
      '-XX:+UseSerialGC',
      `-Djava.io.tmpdir=${classes}`,
      '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn',
    ];
    return { command: 'java', args: [...flags, ...path, basename(file, '.java')] };
  });

const packages = join(cacheFolder, 'kafka');
const platformatic = join(packages, 'node_modules', '@platformatic', 'kafka', 'dist', 'index.js');

const inKafkajs = (file: string) =>
  client('kafkajs', { command: 'ls', args: [join(packages, 'node_modules', 'kafkajs')] }, () => ({
    command: process.execPath,
    args: [source(`kafka/${file}`), packages],
  }));

const inPlatformatic = (file: string) =>
  client(
    '@platformatic/kafka',
    { command: process.execPath, args: ['-e', `import(${JSON.stringify(platformatic)})`] },
    () => ({
      command: process.execPath,
      args: [source(`kafka/${file}`), packages],
    }),
  );

/** Each takes the nodes' addresses and a name, and asks for `kill 1`, `start 1` while it writes, and `kill 2`, `start 2` while it reads. */
export const kafkaClients = [
  inPython('confluent-kafka, on librdkafka', 'confluent_kafka', 'confluent_round.py'),
  inPython('kafka-python', 'kafka', 'kafka_round.py'),
  inKafkajs('kafkajs-round.js'),
  inPlatformatic('platformatic-round.js'),
  inGo('franz-go', 'kafka'),
  inGo('Sarama', 'sarama'),
  inJava('Java 3.9', 'java'),
  inJava('Java 4.4', 'kafka-jvm'),
];

/** kafka-groups.test.ts describes these programs. `hasPatterns`: the client can leave a pattern to the coordinator. */
export const kafkaMembers = [
  { ...inPlatformatic('platformatic-member.js'), hasPatterns: false },
  { ...compiled('Java 3.9', 'java', 'java/KafkaMember.java'), hasPatterns: false },
  { ...compiled('Java 4.4', 'kafka-jvm', 'java/KafkaMember.java'), hasPatterns: true },
  { ...inGo('franz-go', 'kafka-member'), hasPatterns: true },
  { ...inPython('librdkafka', 'confluent_kafka', 'confluent_member.py'), hasPatterns: true },
];

const withConsumerProtocol = ({ name, isAbsent, prepare }: ReturnType<typeof client>) => ({
  name: `${name} KIP-848`,
  isAbsent,
  prepare: (): Command => ({ ...prepare(), environment: { GROUP_PROTOCOL: 'consumer' } }),
});

/** kafka-transactions.test.ts describes these programs. */
export const kafkaTransformers = [
  inPython('librdkafka', 'confluent_kafka', 'confluent_transform.py'),
  withConsumerProtocol(inPython('librdkafka', 'confluent_kafka', 'confluent_transform.py')),
  inKafkajs('kafkajs-transform.js'),
  inGo('franz-go', 'kafka-transform'),
  withConsumerProtocol(inGo('franz-go', 'kafka-transform')),
  inGo('Sarama', 'sarama-transform'),
  compiled('Java 3.9', 'java', 'java/KafkaTransform.java'),
  // Streams has this version with the classic protocol.
  withConsumerProtocol(compiled('Java 4.4', 'kafka-jvm', 'java/KafkaTransform.java')),
  compiled('Streams', 'kafka-jvm', 'kafka-jvm/StreamsTransform.java'),
  compiled('Spring', 'spring-kafka', 'spring-kafka/SpringTransform.java'),
];

/**
 * Each takes the nodes' addresses and a topic. It commits "first", aborts "second", commits "third", and prints "ended" or its error.
 * `version`: as in `transaction.version`.
 */
export const transactionalProducers = [
  { ...inPython('librdkafka', 'confluent_kafka', 'confluent_ends.py'), version: 1 },
  { ...inJava('Java 4.4', 'kafka-jvm', 'java/KafkaEnds.java'), version: 2 },
];
