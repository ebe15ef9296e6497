// Clients of Kafka stay connected while a cluster of release 0.2 is upgraded: they begin with one new node, and topics get their ids while they read.
// Transactions are refused until the upgrade is finished.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster, packageFolder } from '../../chaos/local-cluster.ts';
import { buildReleased, isReleaseMissing, releases } from '../e2e/released.ts';
import { runLine } from '../support/command-line.ts';
import { KafkaSpeaker } from '../support/kafka-world.ts';
import { isLong } from '../support/rounds.ts';
import { fetchOnce } from '../support/transactional-client.ts';
import { uniqueName } from './brokers.ts';
import { kafkaClients, kafkaRoundLines, transactionalProducers } from './kafka-clients.ts';
import type { Command } from './programs.ts';

const clients = kafkaClients.filter(({ isAbsent }) => !isAbsent);
const producers = transactionalProducers.filter(({ isAbsent }) => !isAbsent);

test.skipIf(!isLong || isReleaseMissing(releases['0.2']))(
  'clients of Kafka work through an upgrade that brings ids of topics and transactions',
  { timeout: 400_000 },
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'warren-released-'));
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
    const released = { node: process.execPath, script: buildReleased(folder, releases['0.2']) };
    const present = { node: process.execPath, script: join(packageFolder(), 'dist', 'node', 'main.js') };
    const commands = clients.map(({ prepare }) => prepare());
    const ports = await freePorts(12);
    const upgraded = new Set<number>();
    const cluster = await LocalCluster.start({
      ports: ports.slice(3),
      launchOf: ({ number }) => ({ flags: [], environment: {}, program: upgraded.has(number) ? present : released }),
      settingsOf: (node) => ({ 'kafka.port': `${ports[node - 1]}` }),
    });
    onTestFinished(() => cluster.stop());
    const warren = async (line: string) =>
      expect(await runLine(line, { WARREN_CLI_HTTP: cluster.nodes[0]!.http })).toMatchObject({ code: 0 });
    async function restartUpgraded(...numbers: number[]): Promise<void> {
      for (const node of numbers.map((number) => cluster.nodes[number - 1]!)) {
        await node.kill('SIGTERM');
        upgraded.add(node.number);
        node.start();
        await cluster.waitHealthy(cluster.nodes, 90_000);
      }
    }

    await warren('upgrade hold --hours 1');
    await restartUpgraded(1);
    const servers = ports.slice(0, 3).map((port) => `127.0.0.1:${port}`);
    const programs = commands.map((command) => start(command, [servers.join(), uniqueName('upgrade')]));
    const transact = () =>
      Promise.all(
        producers.map(({ prepare, version }) => start(prepare(), [servers.join(), `transactions${version}`]).finish()),
      );
    /** Only librdkafka shows the node's reason. */
    async function expectRefusal(reason: RegExp): Promise<void> {
      for (const [at, [line]] of (await transact()).entries()) {
        expect(line).toContain('Transactional Id authorization failed');
        if (producers[at]!.name === 'librdkafka') expect(line).toMatch(reason);
      }
    }
    const steps = {
      // A node of either release may answer.
      'kill 1': () => expectRefusal(/has no transactions|a transaction is available once/),
      'start 1': () =>
        restartUpgraded(2, 3).then(() => expectRefusal(/the upgrade is finished: run "warren upgrade finish"/)),
      // Afterwards a client has connections that were told the earlier versions, and one that was told the later ones.
      'kill 2': () => warren('upgrade finish').then(() => restartUpgraded(2)),
      'start 2': async () => {},
    };
    for (const [order, step] of Object.entries(steps)) {
      await Promise.all(programs.map((program) => program.readUntil(order)));
      await step();
      for (const program of programs) program.resume();
    }
    for (const [at, program] of programs.entries())
      expect(await program.finish(), clients[at]!.name).toEqual(kafkaRoundLines);
    expect(await transact()).toEqual(producers.map(() => ['ended']));
    for (const { name, version } of producers) {
      const read = async () => (await fetchOnce(new KafkaSpeaker(ports[0]!), `transactions${version}`)).values;
      await expect.poll(read, { message: name }).toEqual(['first', 'third']);
    }
  },
);

function start({ command, args }: Command, more: readonly string[]) {
  const child = spawn(command, [...args, ...more]);
  onTestFinished(() => void child.kill('SIGKILL'));
  const ended = once(child, 'close');
  const output = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const lines: string[] = [];
  let errors = '';
  child.stderr.on('data', (chunk) => (errors += chunk));
  const told = () => `${command} ${args.join(' ')}\n${lines.join('\n')}\n${errors.slice(-4000)}`;
  /** Without an order, reads to the end. */
  async function readUntil(order?: string): Promise<void> {
    for (let { value } = await output.next(); value !== order; { value } = await output.next())
      lines.push(value ?? expect.fail(`ended before "${order}": ${told()}`));
  }
  async function finish(): Promise<readonly string[]> {
    await readUntil();
    expect((await ended)[0], told()).toBe(0);
    return lines;
  }
  return { readUntil, resume: () => child.stdin.write('done\n'), finish };
}
