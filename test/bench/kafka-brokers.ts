// Three real brokers of Kafka on this machine, from the jars of `kafka-brokers.xml`: the other side of `kafka.ts`.
//
// State owned: their processes and their folder. Ends only what it started.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import kafkajs from 'kafkajs';
import { freePorts } from '../../chaos/free-ports.ts';

const cache = process.env.WARREN_TEST_CACHE ?? path.join(homedir(), '.cache', 'warren-interop');
const jars = path.join(cache, 'kafka-brokers');
export const classPath = ['-cp', path.join(jars, '*')];
const clusterId = 'MkU3OEVBNTcwNTJENDM2Qk';
const startMillisecondsMax = 180_000;

/** Throws if the jars are missing. */
export function checkJars(): void {
  if (!existsSync(jars))
    throw new Error(
      `there is no Kafka in ${jars}: mvn -f test/bench/kafka-brokers.xml dependency:copy-dependencies -DoutputDirectory=${jars}`,
    );
}

export class KafkaBrokers {
  readonly #folder = mkdtempSync(path.join(tmpdir(), 'warren-kafka-'));
  readonly #processes: ChildProcess[] = [];
  readonly #ports: readonly number[];
  readonly #onExit = () => this.#killAll();

  /** Resolves when all three serve. */
  static async start(): Promise<KafkaBrokers> {
    const brokers = new KafkaBrokers(await freePorts(6));
    try {
      for (const node of [1, 2, 3]) brokers.#start(node);
      await brokers.#untilReady();
      return brokers;
    } catch (error) {
      await brokers.stop();
      throw error;
    }
  }

  private constructor(ports: readonly number[]) {
    this.#ports = ports;
    process.on('exit', this.#onExit);
  }

  get servers(): string[] {
    return this.#ports.slice(0, 3).map((port) => `127.0.0.1:${port}`);
  }
  /** By the number of the broker, from 1. */
  get pids(): number[] {
    return this.#processes.map(({ pid }) => pid!);
  }

  #start(node: number): void {
    const folder = path.join(this.#folder, `${node}`);
    mkdirSync(folder);
    const settings = path.join(folder, 'server.properties');
    const [port, quorumPort] = [this.#ports[node - 1]!, this.#ports[node + 2]!];
    const voters = [1, 2, 3].map((other) => `${other}@127.0.0.1:${this.#ports[other + 2]}`);
    const lines = {
      'process.roles': 'broker,controller',
      'node.id': node,
      'controller.quorum.voters': voters.join(','),
      'controller.listener.names': 'CONTROLLER',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
      listeners: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${quorumPort}`,
      'log.dirs': path.join(folder, 'log'),
      'default.replication.factor': 3,
      'min.insync.replicas': 2,
      'offsets.topic.replication.factor': 3,
      'group.initial.rebalance.delay.ms': 0,
    };
    writeFileSync(
      settings,
      Object.entries(lines)
        .map(([key, value]) => `${key}=${value}\n`)
        .join(''),
    );
    const format = ['kafka.tools.StorageTool', 'format', '-t', clusterId, '-c', settings];
    execFileSync('java', [...classPath, ...format], { stdio: 'ignore' });
    const child = spawn('java', ['-Xmx512m', ...classPath, 'kafka.Kafka', settings], { stdio: 'ignore' });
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
      if (found?.brokers.length === 3) return;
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
