// Programs with clients of Kafka. Each takes the nodes' addresses and a name, and asks for `kill 1`, `start 1` while it writes, and `kill 2`, `start 2` while it reads.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { type Command, cacheFolder, isMissing, source } from './programs.ts';

export const kafkaRoundLines = ['created', 'produced', 'consumed', 'continued', 'deleted'];

export const classPathOf = (folder: string) => join(cacheFolder, folder, '*');
export const hasClass = (folder: string, name: string) => ({
  command: 'javap',
  args: ['-cp', classPathOf(folder), name],
});

/** `check` succeeds if the client is installed. `prepare` returns the command of its program. */
const client = (name: string, check: Command, prepare: () => Command) => ({
  name,
  isAbsent: isMissing(name, check),
  prepare,
});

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

const inJava = (name: string, folder: string) =>
  client(name, hasClass(folder, 'org.apache.kafka.clients.admin.Admin'), () => ({
    command: 'java',
    args: ['-cp', classPathOf(folder), source('java/KafkaRound.java')],
  }));

const packages = join(cacheFolder, 'kafka');
// @platformatic/kafka needs Node.js 22.22 or later.
const laterNode = join(
  cacheFolder,
  'node-22',
  'node_modules',
  `node-${process.platform}-${process.arch}`,
  'bin',
  'node',
);
const platformatic = join(packages, 'node_modules', '@platformatic', 'kafka', 'dist', 'index.js');

export const kafkaClients = [
  inPython('confluent-kafka, on librdkafka', 'confluent_kafka', 'confluent_round.py'),
  inPython('kafka-python', 'kafka', 'kafka_round.py'),
  client('kafkajs', { command: 'ls', args: [join(packages, 'node_modules', 'kafkajs')] }, () => ({
    command: process.execPath,
    args: [source('kafka/kafkajs-round.js'), packages],
  })),
  client(
    '@platformatic/kafka',
    { command: laterNode, args: ['-e', `import(${JSON.stringify(platformatic)})`] },
    () => ({
      command: laterNode,
      args: [source('kafka/platformatic-round.js'), packages],
    }),
  ),
  inGo('franz-go', 'kafka'),
  inGo('Sarama', 'sarama'),
  inJava('Java 3.9', 'java'),
  inJava('Java 4.4', 'kafka-jvm'),
];
