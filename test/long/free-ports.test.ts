// `warren start --port 0 --json`, with real nodes.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import kafkajs from 'kafkajs';
import { expect, onTestFinished, test } from 'vitest';
import { WarrenClient } from 'warren-client';
import type { ClusterAddresses } from '../../node/library/index.ts';

const main = fileURLToPath(new URL('../../dist/node/main.js', import.meta.url));

/** Resolves with the first line of standard output, and rejects with standard error if there is none. */
async function start(flags: readonly string[], environment: Record<string, string> = {}) {
  const child = spawn(process.execPath, [main, 'start', '--port', '0', '--json', ...flags], {
    env: { PATH: process.env.PATH, ...environment },
  });
  const output = { lines: [] as string[], errors: '' };
  child.stderr.on('data', (chunk) => (output.errors += chunk));
  const lines = createInterface({ input: child.stdout }).on('line', (line) => output.lines.push(line));
  const ended = once(child, 'close');
  onTestFinished(async () => void (child.kill() && (await ended)));
  await Promise.race([once(lines, 'line'), ended]);
  if (output.lines.length === 0) throw new Error(output.errors);
  const cluster = JSON.parse(output.lines[0]!) as ClusterAddresses & { readonly pid: number };
  const stop = async () => {
    process.kill(cluster.pid, 'SIGTERM');
    expect(await ended).toEqual([0, null]);
  };
  return { ...cluster, output, stop };
}

/** Each node must name all nodes to Kafka's clients, and itself in the URLs of SQS, at the first attempt. */
async function expectAdvertised({ nodes, kafkaBrokers }: ClusterAddresses, queue: string): Promise<void> {
  const askKafka = async (broker: string) => {
    const admin = new kafkajs.Kafka({ brokers: [broker], logLevel: kafkajs.logLevel.NOTHING }).admin();
    await admin.connect();
    const { brokers } = await admin.describeCluster().finally(() => admin.disconnect());
    return brokers.map(({ host, port }) => `${host}:${port}`).sort();
  };
  expect(await Promise.all(kafkaBrokers.map(askKafka))).toEqual(nodes.map(() => kafkaBrokers));
  for (const { addresses } of nodes) {
    const answer = await fetch(`http://${addresses.http}/`, {
      method: 'POST',
      headers: { 'content-type': 'application/x-amz-json-1.0', 'x-amz-target': 'AmazonSQS.CreateQueue' },
      body: JSON.stringify({ QueueName: queue }),
    });
    expect(await answer.json()).toEqual({ QueueUrl: expect.stringContaining(`http://${addresses.http}/`) });
  }
}

test('a cluster advertises its ports, keeps them for a killed node, and keeps its data for the next start', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'warren-free-ports-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const first = await start(['--data', folder]);
  await expectAdvertised(first, 'before');
  await expect(start(['--data', folder])).rejects.toThrow(/in use by process \d+.*--ephemeral/);

  const victim = first.nodes[2]!;
  process.kill(Number(readFileSync(join(victim.dataFolder, 'pid'), 'utf8')), 'SIGKILL');
  await expect.poll(() => first.output.errors).toContain('n3 is back');
  const publisher = new WarrenClient({ urls: [`http://${victim.addresses.http}`] });
  await publisher.declareQueue('orders');
  await publisher.publish('orders', 'kept');
  await publisher.close();
  await first.stop();
  expect(first.output.lines).toHaveLength(1);

  // The former port of a node is in use, so the cluster must move.
  const blocker = createServer().listen(Number(new URL(first.amqpUrl).port), '127.0.0.1');
  onTestFinished(() => void blocker.close());
  await once(blocker, 'listening');
  const second = await start(['--data', folder]);
  await expectAdvertised(second, 'after');
  const consumer = new WarrenClient({ urls: [second.httpUrl] });
  expect((await consumer.consume('orders').next()).value?.text()).toBe('kept');
  await consumer.close();
});

test('the output has no password that the user has chosen', async () => {
  const { amqpUrl, output } = await start(['--ephemeral', '--nodes', '1'], { WARREN_DEFAULT_PASSWORD: 'not-for-logs' });
  expect(amqpUrl).toMatch(/^amqp:\/\/127\.0\.0\.1:\d+$/);
  expect(JSON.stringify(output)).not.toContain('not-for-logs');
});
