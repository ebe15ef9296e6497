// Real brokers of Kafka on this machine: the other side of `kafka.ts`, and of `test/long/kafka-answers.test.ts`.
//
// State owned: their processes and their folder. Ends only what it started.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import kafkajs from 'kafkajs';
import { freePorts } from '../../chaos/free-ports.ts';
import { cacheFolder } from '../support/cache.ts';

const jars = path.join(cacheFolder, 'kafka-brokers');
export const classPath = ['-cp', path.join(jars, '*')];
const clusterId = 'MkU3OEVBNTcwNTJENDM2Qk';
const startMillisecondsMax = 180_000;

/** Throws if the jars are missing. */
export function checkJars(): void {
  if (!existsSync(jars))
    throw new Error(
      `there is no Kafka in ${jars}: mvn -f test/interop/kafka-brokers/pom.xml dependency:copy-dependencies -DoutputDirectory=${jars}`,
    );
}

/** Product and version, from the name of the broker's jar. */
export function kafkaProduct(): string {
  const [version] = readdirSync(jars).flatMap((name) => /^kafka_[\d.]+-(.+)\.jar$/.exec(name)?.[1] ?? []);
  if (version === undefined) throw new Error(`there is no jar of Kafka's broker in ${jars}`);
  return `Kafka ${version}`;
}

export class KafkaBrokers {
  readonly #folder = mkdtempSync(path.join(tmpdir(), 'warren-kafka-'));
  readonly #processes: ChildProcess[] = [];
  readonly #ports: readonly number[];
  readonly #nodes: readonly number[];
  readonly #onExit = () => this.#killAll();

  /** Resolves when all serve. `given`: further lines of their server.properties. */
  static async start(
    count = 3,
    given: Readonly<Record<string, string | number>> = {},
    flags = ['-Xmx512m'],
  ): Promise<KafkaBrokers> {
    const brokers = new KafkaBrokers(await freePorts(2 * count));
    try {
      for (const node of brokers.#nodes) brokers.#start(node, given, flags);
      await brokers.#untilReady();
      return brokers;
    } catch (error) {
      await brokers.stop();
      throw error;
    }
  }

  private constructor(ports: readonly number[]) {
    this.#ports = ports;
    this.#nodes = Array.from({ length: ports.length / 2 }, (_, at) => at + 1);
    process.on('exit', this.#onExit);
  }

  get servers(): string[] {
    return this.#ports.slice(0, this.#nodes.length).map((port) => `127.0.0.1:${port}`);
  }
  /** By the number of the broker, from 1. */
  get pids(): number[] {
    return this.#processes.map(({ pid }) => pid!);
  }

  #start(node: number, given: object, flags: readonly string[]): void {
    const count = this.#nodes.length;
    const folder = path.join(this.#folder, `${node}`);
    mkdirSync(folder);
    const settings = path.join(folder, 'server.properties');
    const [port, quorumPort] = [this.#ports[node - 1]!, this.#ports[count + node - 1]!];
    const voters = this.#nodes.map((other) => `${other}@127.0.0.1:${this.#ports[count + other - 1]}`);
    const lines = {
      'process.roles': 'broker,controller',
      'node.id': node,
      'controller.quorum.voters': voters.join(','),
      'controller.listener.names': 'CONTROLLER',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
      listeners: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${quorumPort}`,
      'log.dirs': path.join(folder, 'log'),
      'default.replication.factor': count,
      'min.insync.replicas': Math.floor(count / 2) + 1,
      'offsets.topic.replication.factor': count,
      'transaction.state.log.replication.factor': count,
      'transaction.state.log.min.isr': Math.floor(count / 2) + 1,
      'group.initial.rebalance.delay.ms': 0,
      ...given,
    };
    writeFileSync(
      settings,
      Object.entries(lines)
        .map(([key, value]) => `${key}=${value}\n`)
        .join(''),
    );
    const format = ['kafka.tools.StorageTool', 'format', '-t', clusterId, '-c', settings];
    execFileSync('java', [...classPath, ...format], { stdio: 'ignore' });
    const child = spawn('java', [...flags, ...classPath, 'kafka.Kafka', settings], { stdio: 'ignore' });
    this.#processes.push(child);
  }

  async #untilReady(): Promise<void> {
    const client = new kafkajs.Kafka({ brokers: this.servers, logLevel: kafkajs.logLevel.NOTHING });
    const deadline = performance.now() + startMillisecondsMax;
    for (;;) {
      const admin = client.admin();
      const found = await admin
        .connect()
        .then(() => admin.describeCluster())
        .catch(() => null);
      await admin.disconnect().catch(() => {});
      if (found?.brokers.length === this.#nodes.length) return;
      if (performance.now() > deadline) throw new Error('Kafka has not started');
      await sleep(500);
    }
  }

  #killAll(): void {
    for (const child of this.#processes) child.kill('SIGKILL');
  }

  async stop(): Promise<void> {
    this.#killAll();
    process.off('exit', this.#onExit);
    await sleep(200);
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
