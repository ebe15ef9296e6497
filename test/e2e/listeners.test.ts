// A node reports every address where clients can connect, with and without TLS, to management tools.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster } from '../../chaos/local-cluster.ts';

const folder = mkdtempSync(join(tmpdir(), 'warren-listeners-'));
let cluster: LocalCluster;
let amqps: number;
let https: number;

beforeAll(async () => {
  const [certificate, key] = [join(folder, 'node.pem'), join(folder, 'node.key')];
  const make = ['req', '-newkey', 'rsa:2048', '-nodes', '-x509', '-days', '2', '-subj', '/CN=localhost'];
  execFileSync('openssl', [...make, '-keyout', key, '-out', certificate], { stdio: 'pipe' });
  [amqps, https] = (await freePorts(2)) as [number, number];
  const files = { 'tls.certificate.file': certificate, 'tls.key.file': key };
  const ports = { 'amqp.tls.port': `${amqps}`, 'http.tls.port': `${https}` };
  cluster = await LocalCluster.start({ nodes: 2, settingsOf: (node) => (node === 1 ? { ...files, ...ports } : {}) });
});
afterAll(async () => {
  await cluster?.stop();
  rmSync(folder, { recursive: true, force: true });
});

async function get(node: number, path: string) {
  const authorization = `Basic ${Buffer.from('guest:guest').toString('base64')}`;
  const response = await fetch(`${cluster.nodes[node - 1]!.http}/api/${path}`, { headers: { authorization } });
  return { status: response.status, body: (await response.json()) as Record<string, unknown> };
}

const portOf = (address: string) => Number(new URL(address).port);

test('every node lists the listeners of all nodes, with their protocols', async () => {
  const [first, second] = cluster.nodes as [LocalCluster['nodes'][number], LocalCluster['nodes'][number]];
  for (const node of [1, 2]) {
    const { body } = await get(node, 'overview');
    const found = (body.listeners as { node: string; protocol: string; port: number }[]).map(
      (listener) => `${listener.node} ${listener.protocol} ${listener.port}`,
    );
    expect(new Set(found)).toEqual(
      new Set([
        `n1 amqp ${first.amqpPort}`,
        `n1 amqp/ssl ${amqps}`,
        `n1 http ${portOf(first.http)}`,
        `n1 https ${https}`,
        `n2 amqp ${second.amqpPort}`,
        `n2 http ${portOf(second.http)}`,
      ]),
    );
  }
});

test('health checks find listeners with TLS on their own node only', async () => {
  for (const path of [
    `port-listener/${amqps}`,
    `port-listener/${https}`,
    'protocol-listener/amqps',
    'protocol-listener/https',
  ]) {
    expect((await get(1, `health/checks/${path}`)).status, path).toBe(200);
    expect((await get(2, `health/checks/${path}`)).status, path).toBe(503);
  }
  expect((await get(2, 'health/checks/protocol-listener/amqp091')).status).toBe(200);
});
