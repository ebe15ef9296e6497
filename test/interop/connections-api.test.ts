// Connections in the management API: found and closed through any node, by clients' own recovery and by operators.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { connect as connectForGood } from 'amqp-connection-manager';
import { type ConfirmChannel, connect } from 'amqplib';
import { describe, expect, test } from 'vitest';
import { useCluster } from '../e2e/support.ts';
import { isMissing, source } from './programs.ts';

const cluster = useCluster({ settings: { 'question.milliseconds': '1000' } });
const headers = { authorization: `Basic ${Buffer.from('guest:guest').toString('base64')}` };

interface Connection {
  readonly name: string;
  readonly node: string;
}

/** Asks a node for JSON. `node`: its number, from 1 on. */
const ask = (node: number, path: string, options: RequestInit = {}) =>
  fetch(`${cluster().nodes[node - 1]!.http}/api/${path}`, { ...options, headers: { ...headers, ...options.headers } });
const connections = async (node: number) => (await (await ask(node, 'connections')).json()) as Connection[];

test('a client whose connection is closed by name gets the reason, reconnects, and consumes again', async () => {
  const manager = connectForGood([cluster().urls[0]!], { reconnectTimeInSeconds: 1 });
  const reasons: string[] = [];
  manager.on('disconnect', ({ err }) => reasons.push(err?.message ?? ''));
  const received: string[] = [];
  const channel = manager.createChannel({ setup: (own: ConfirmChannel) => own.assertQueue('kept', { durable: true }) });
  await channel.consume('kept', (message) => received.push(message.content.toString()), { noAck: true });
  await channel.waitForConnect();
  const [found] = await connections(3);
  expect(found!.node).toBe('n1');
  const close = { method: 'DELETE', headers: { 'X-Reason': 'maintenance' } };
  expect((await ask(2, `connections/${encodeURIComponent(found!.name)}`, close)).status).toBe(204);
  await expect
    .poll(async () => (await connections(2)).map(({ name }) => name !== found!.name), { timeout: 10_000 })
    .toEqual([true]);
  expect(reasons).toEqual([expect.stringContaining('CONNECTION_FORCED - maintenance')]);
  await channel.sendToQueue('kept', Buffer.from('later'));
  await expect.poll(() => received, { timeout: 10_000 }).toEqual(['later']);
  await manager.close();
  await expect.poll(() => connections(3)).toEqual([]);
});

test('a paused or dead node delays no list for long, and is named', async () => {
  const clients = await Promise.all(cluster().urls.map((url) => connect(url)));
  for (const client of clients) client.on('error', () => {});
  const third = cluster().nodes[2]!;
  const listed = async () => {
    const begun = performance.now();
    const response = await ask(1, 'connections');
    const nodes = ((await response.json()) as Connection[]).map(({ node }) => node);
    return { nodes, missing: response.headers.get('x-missing-nodes'), milliseconds: performance.now() - begun };
  };
  await expect.poll(listed).toMatchObject({ nodes: ['n1', 'n2', 'n3'], missing: null });
  third.pause();
  const paused = await listed();
  third.resume();
  expect(paused).toMatchObject({ nodes: ['n1', 'n2'], missing: 'n3 (slow)' });
  expect(paused.milliseconds).toBeLessThan(3_000);
  await third.kill();
  await expect.poll(listed, { timeout: 3_000 }).toMatchObject({ nodes: ['n1', 'n2'], missing: 'n3 (unreachable)' });
  third.start();
  await cluster().waitHealthy();
  await Promise.all(clients.slice(0, 2).map((client) => client.close()));
});

describe.skipIf(isMissing('Ruby', { command: 'ruby', args: ['-e', "require 'bunny'"] }))('bunny', () => {
  test('recovers from a closed connection, as in its own tests', async () => {
    const args = [source('ruby/recovery.rb'), cluster().urls[0]!, cluster().nodes[1]!.http];
    const { stdout } = await promisify(execFile)('ruby', args, { timeout: 60_000 });
    expect(stdout.trim().split('\n')).toEqual(['open 1', 'closed 204', 'open 1', 'received again', 'open 0']);
  });
});
