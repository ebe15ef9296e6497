// Real JMS clients on three nodes of two processes. One Java program runs them all.
//
//   the round   Qpid JMS uses each feature across the nodes, and prints what it sees. `jms-round.ts` has the expected lines.
//   the count   Qpid JMS alone, with a pool, Spring and Camel, and RabbitMQ's JMS client work while their node is killed: see `jms/Count.java`.
//               The URL of `qpid`, `durable`, `selecting` and `worker` names only that node, so they need the failover-server-list of `open`.
//               `selecting` loses its node and keeps its queue's leader; `selecting-elsewhere` keeps its node and loses the leader.

import { type ChildProcess, execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { askViews, followersOnceStable } from '../../chaos/ask.ts';
import { openConnection } from '../../chaos/client.ts';
import type { LocalCluster, LocalNode } from '../../chaos/local-cluster.ts';
import { killWholeNode } from '../e2e/whole-nodes.ts';
import { round } from './jms-round.ts';
import {
  cacheFolder,
  isMissing,
  linesAfter,
  manualExample,
  type Program,
  source,
  startProgram,
  untouchedNodes,
} from './programs.ts';
import { findLeader, jarsOf, printed } from './redis-clients.ts';
import { startSixProcesses } from './six-processes.ts';

const hasNoJms = isMissing('Qpid JMS', {
  command: 'javap',
  args: [...jarsOf('jms'), 'org.apache.qpid.jms.JmsConnectionFactory'],
});
const selecting = ['selecting', 'selecting-elsewhere'];
const senders = ['qpid', 'durable', ...selecting, 'pooled', 'spring', 'camel', 'rabbitmq-jms'];
const waiting = { timeout: 60_000 };

const children = new Set<ChildProcess>();
let folder: string;
let cluster: LocalCluster;
/** The node of the count's clients, which leads the worker's input. */
let victim: LocalNode;
let survivor: LocalNode;
let program: Program;
let example: Program;

const hostOf = ({ url }: LocalNode) => new URL(url).host;
const linesOf = (name: string) => linesAfter(program, `${name} `);
const lastLines = (name: string) => `${name}: ${linesOf(name).slice(-10).join('\n')}`;

function startJava(...args: string[]): Program {
  const classPath = [folder, join(cacheFolder, 'jms', '*')].join(delimiter);
  return startProgram({ command: 'java', args: ['-cp', classPath, ...args] }, untouchedNodes, children);
}

function startExample(): Program {
  const file = join(folder, 'Hello.java');
  writeFileSync(file, manualExample('protocols/jms.md', 'java').replaceAll('localhost:5672', hostOf(survivor)));
  return startJava(file);
}

/** Declares the worker's input and the queue of `selectedSingleActive`, and publishes the messages of `fromAmqplib`. */
async function prepareQueues(): Promise<void> {
  const connection = await openConnection(cluster.urls[0]!, 10);
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue('worker', { arguments: { 'x-queue-type': 'jms' } });
  await channel.assertQueue('selectedSingleActive', { arguments: { 'x-single-active-consumer': true } });
  for (const queue of ['fromAmqplib', 'toAmqplib']) await channel.assertQueue(queue);
  const properties = { correlationId: 'order-7', replyTo: 'toAmqplib', headers: { region: 'eu', amount: 7 } };
  channel.sendToQueue('fromAmqplib', Buffer.from('hello'), { contentType: 'text/plain', ...properties });
  channel.sendToQueue('fromAmqplib', Buffer.from('plain bytes'));
  await channel.waitForConfirms();
  await connection.close();
}

/** Declares queues until one has such a leader, and returns that queue's name. */
async function declareLedBy(prefix: string, isWanted: (leader: LocalNode) => boolean): Promise<string> {
  const connection = await openConnection(survivor.url, 10);
  const channel = await connection.createChannel();
  try {
    for (let attempt = 0; attempt < 100; attempt++) {
      const { queue } = await channel.assertQueue(`${prefix}.${attempt}`, { arguments: { 'x-queue-type': 'jms' } });
      if (isWanted(cluster.nodes[await findLeader(cluster, queue)]!)) return queue;
    }
    throw new Error(`none of 100 queues has the leader that ${prefix} needs`);
  } finally {
    await connection.close();
  }
}

/** Waits until each sender has got five further numbers that it sent from now on, and the worker has moved five. */
async function countOn(): Promise<void> {
  const starts = [...senders, 'worker'].map((name) => [name, linesOf(name).length] as const);
  for (const [name, start] of starts) {
    const check = () => {
      const lines = linesOf(name).slice(start);
      const arrived = printed(lines, 'confirmed').filter((number) => lines.includes(`got ${number}`));
      expect(arrived.length + printed(lines, 'moved').length, lastLines(name)).toBeGreaterThanOrEqual(5);
    };
    await vi.waitFor(check, waiting);
  }
}

/** Ready and unacknowledged messages together. */
async function countMessages(queue: string): Promise<number> {
  const headers = { authorization: `Basic ${btoa('guest:guest')}` };
  const response = await fetch(`${survivor.http}/api/queues/%2F/${queue}`, { headers });
  return ((await response.json()) as { messages: number }).messages;
}

describe.skipIf(hasNoJms)('JMS', () => {
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'warren-jms-'));
    const files = readdirSync(source('jms')).flatMap((name) => (name.endsWith('.java') ? source(`jms/${name}`) : []));
    await Promise.all([
      promisify(execFile)('javac', [...jarsOf('jms'), '-d', folder, ...files]),
      startSixProcesses({}, () => ({})).then((started) => (cluster = started)),
    ]);
    await prepareQueues();
    await followersOnceStable([], () => askViews(cluster.nodes.map(({ http }) => http)), waiting.timeout);
    victim = cluster.nodes[await findLeader(cluster, 'worker')]!;
    const others = cluster.nodes.filter((node) => node !== victim);
    survivor = others[0]!;
    const queues = [
      `-Dselecting=${await declareLedBy('selecting', (leader) => leader !== victim)}`,
      `-Dselecting-elsewhere=${await declareLedBy('selecting-elsewhere', (leader) => leader === victim)}`,
    ];
    program = startJava(...queues, 'Main', [victim, ...others].map(hostOf).join(','));
    example = startExample();
    await program.wrote('round done');
  }, 300_000);

  afterAll(async () => {
    for (const child of children) child.kill();
    await cluster?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  describe('the round', () => {
    for (const [check, [title, ...lines]] of Object.entries(round))
      test(title, () => {
        expect(linesOf(check)).toEqual(
          lines.map((line) => (line instanceof RegExp ? expect.stringMatching(line) : line)),
        );
      });

    test('every check of the program has its expected lines', () => {
      const names = program.lines.slice(0, program.lines.indexOf('round done')).map((line) => line.split(' ')[0]);
      expect(new Set(names)).toEqual(new Set(Object.keys(round)));
    });

    test('amqplib reads the messages of JMS', async () => {
      const connection = await openConnection(survivor.url, 10);
      onTestFinished(() => connection.close());
      const channel = await connection.createChannel();
      const properties = { correlationId: 'order-7', deliveryMode: 2, headers: { region: 'us', amount: 8 } };
      expect(await channel.get('toAmqplib')).toMatchObject({ content: Buffer.from('thanks'), properties });
      expect(await channel.get('toAmqplib')).toMatchObject({ content: Buffer.of(0, 255, 7) });
    });

    test("the manual's example runs", async () => {
      expect(await example.finished()).toEqual(['paid']);
    });
  });

  describe("when the clients' node is killed", () => {
    /** The lines of each client before the kill. */
    let before: Map<string, string[]>;

    beforeAll(async () => {
      await countOn();
      before = new Map(senders.map((name) => [name, linesOf(name)]));
      await killWholeNode(victim);
      await countOn();
      program.endInput();
      for (const name of senders) await program.wrote(`${name} stopped`);
    }, 300_000);

    describe.for(senders)('%s', (name) => {
      test('has got every number once and in order until then', () => {
        const lines = before.get(name)!;
        expect(printed(lines, 'failed')).toEqual([]);
        const got = printed(lines, 'got');
        expect(got).toEqual(got.map((_, at) => `${at + 1}`));
      });

      test('continues, and gets every confirmed number', async () => {
        const missing = () => {
          const got = new Set(printed(linesOf(name), 'got'));
          return printed(linesOf(name), 'confirmed').filter((number) => !got.has(number));
        };
        await expect.poll(missing, waiting).toEqual([]);
      });
    });

    test.for(selecting)('%s gets only matches, and the other messages stay in its queue', async (name) => {
      const missing = () => {
        const left = new Set(printed(linesOf(name), 'left'));
        return printed(linesOf(name), 'confirmed').filter((number) => !left.has(number));
      };
      await expect.poll(missing, waiting).toEqual([]);
      expect(linesOf(name).filter((line) => !/^((confirmed|got|left) \d+|stopped|failed .*)$/.test(line))).toEqual([]);
    });

    test('a selecting consumer whose leader dies gets each match once and in order', async () => {
      const lines = () => linesOf('selecting-elsewhere');
      await expect.poll(() => printed(lines(), 'got'), waiting).toEqual(printed(lines(), 'confirmed'));
      expect(printed(lines(), 'failed')).toEqual([]);
    });

    test('a transacted worker loses and doubles nothing', async () => {
      const length = Number(printed(linesOf('worker'), 'filled')[0]);
      const got = () => printed(linesOf('worker'), 'got').map(Number);
      await expect.poll(() => new Set(got()).size, waiting).toBe(length);
      for (const queue of ['worker', 'worker.out']) await expect.poll(() => countMessages(queue), waiting).toBe(0);
      expect(got().sort((left, right) => left - right)).toEqual(Array.from({ length }, (_, at) => at + 1));
    });
  });
});
