// Real clients of AMQP 1.0 on three nodes of two processes, of which one is killed. One program for each language gets `host:port` and runs its clients
// side by side. A client has a queue of its name, and begins each line with that name.
//
//   the round   The client uses the features that it relies on, and prints what it sees. It releases a message that holds its name, then rejects it.
//   the count   Without end the client publishes numbers, each once, and prints `accepted N`, `got N` or `failed TEXT`. It consumes 20 numbers behind,
//               which is more than its credit: at the kill, some accepted numbers are only in the broker.

import type { ChildProcess } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { openConnection } from '../../chaos/client.ts';
import type { LocalCluster } from '../../chaos/local-cluster.ts';
import { killWholeNode } from '../e2e/whole-nodes.ts';
import { useBalancer } from './balancer.ts';
import {
  buildGo,
  go,
  isMissing,
  linesAfter,
  manualExample,
  type Program,
  python,
  source,
  startProgram,
  untouchedNodes,
} from './programs.ts';
import { findLeader, jarsOf, java, printed } from './redis-clients.ts';
import { startSixProcesses } from './six-processes.ts';

/** A queue that takes one message. Then a stream, whose message N has the subject `s${N % 2}` and the property `rest`, N % 3. Then direct reply-to. */
const rabbitRound = [
  ...['bound ACCEPTED REJECTED', 'unbound RELEASED', 'holds 1', 'purged 1', 'deleted'],
  ...['offset 3 4', 'properties 1 7', 'sql 2 8'],
  'reply PING',
];
/** 1.5 MB from an anonymous sender to a dynamic source. Then the count after `released`, and after `modified` with `delivery-failed`. */
const shortRound = ['large reply intact true', 'delivery-count 0', 'delivery-count 1'];
const generalRound = ['refused amqp:not-found', ...shortRound, 'drained last'];
/** Two transactions each accept the input and publish an output. */
const transactedRound = [...generalRound, 'abort input', 'commit input', 'output of commit'];

/** Java starts first, so that no client counts while it compiles. */
const languages = [
  {
    probe: { command: 'javap', args: [...jarsOf('amqp10-jvm'), 'io.vertx.amqp.AmqpClient'] },
    prepare: () => java('amqp10-jvm', 'Clients.java'),
    rounds: { 'rabbitmq-java': rabbitRound, protonj2: transactedRound, vertx: shortRound },
  },
  {
    probe: python('-c', 'import rabbitmq_amqp_python_client'),
    prepare: () => python(source('python/amqp10_clients.py')),
    rounds: { 'rabbitmq-python': rabbitRound, proton: transactedRound },
  },
  {
    probe: go('mod', 'download'),
    prepare: () => buildGo('amqp10'),
    rounds: { 'rabbitmq-go': rabbitRound, 'go-amqp': generalRound },
  },
].filter(({ probe, rounds }) => !isMissing(Object.keys(rounds).join(', '), probe));
const clients = languages.flatMap(({ rounds }) => Object.entries(rounds));
const names = clients.map(([name]) => name);

const children = new Set<ChildProcess>();
const programs = new Map<string, Program>();
const linesOf = (name: string) => linesAfter(programs.get(name)!, `${name} `);
const linesSoFar = () => new Map(names.map((name) => [name, linesOf(name)]));

/** Waits until each client has published five further numbers, and got them. */
async function countOn() {
  for (const [name, { length }] of linesSoFar()) {
    const check = () => {
      const lines = linesOf(name).slice(length);
      const arrived = printed(lines, 'accepted').filter((number) => lines.includes(`got ${number}`));
      expect(arrived.length, `${name}: ${lines.slice(-20)}`).toBeGreaterThanOrEqual(5);
    };
    await vi.waitFor(check, { timeout: 60_000 });
  }
  return linesSoFar();
}

describe.skipIf(names.length === 0)('when the node of all clients, which leads some of their queues, is killed', () => {
  let cluster: LocalCluster;
  let reachable: readonly string[];
  const balancer = useBalancer(() => reachable);
  /** The lines of each client before the kill, and until all had recovered from it. */
  let before: Map<string, string[]>;
  let recovered: Map<string, string[]>;

  beforeAll(async () => {
    const commands = languages.map(({ prepare }) => prepare());
    cluster = await startSixProcesses({}, () => ({}));
    const connection = await openConnection(cluster.urls[0]!, 10);
    const channel = await connection.createChannel();
    await channel.assertQueue('dead');
    for (const name of names) await channel.assertQueue(name, { deadLetterExchange: '', deadLetterRoutingKey: 'dead' });
    await connection.close();
    const victim = cluster.nodes[await findLeader(cluster, names[0]!)]!;
    reachable = [victim.url];
    for (const [at, command] of commands.entries()) {
      const program = startProgram({ ...command, args: [...command.args, balancer()] }, untouchedNodes, children);
      for (const name of Object.keys(languages[at]!.rounds)) {
        programs.set(name, program);
        await program.wrote(`${name} got `);
      }
    }
    before = await countOn();
    reachable = cluster.urls.filter((url) => url !== victim.url);
    await killWholeNode(victim);
    recovered = await countOn();
    await countOn();
  }, 240_000);

  afterAll(async () => {
    for (const child of children) child.kill();
    await cluster?.stop();
  });

  describe.for(clients)('%s', ([name, round]) => {
    test('has passed its round, and got every number once and in order until then', () => {
      const lines = before.get(name)!;
      expect(lines.filter((line) => !/^(accepted|got) /.test(line))).toEqual(round);
      const got = printed(lines, 'got');
      expect(got).toEqual(got.map((_, at) => `${at + 1}`));
    });

    test('gets every accepted number, and has no failure after its recovery', async () => {
      const lines = recovered.get(name)!;
      const missing = () => printed(lines, 'accepted').filter((number) => !linesOf(name).includes(`got ${number}`));
      await expect.poll(missing).toEqual([]);
      expect(printed(linesOf(name).slice(lines.length), 'failed')).toEqual([]);
    });
  });

  test.skipIf(!names.includes('proton'))("the manual's example runs", async () => {
    const script = manualExample('protocols/amqp10.md', 'python').replace(
      /localhost:567(\d)/g,
      (_, digit) => new URL(reachable[digit - 2]!).host,
    );
    expect(await startProgram(python('-c', script), untouchedNodes, children).finished()).toEqual(['paid']);
  });

  test('a client of AMQP 0-9-1 reads the text of each rejected message as a dead letter', async () => {
    const connection = await openConnection(reachable[0]!, 10);
    onTestFinished(() => connection.close());
    const channel = await connection.createChannel();
    const texts = new Set<string>();
    await channel.consume('dead', (message) => texts.add(`${message?.content}`), { noAck: true });
    await expect.poll(() => texts).toEqual(new Set(names));
  });
});
