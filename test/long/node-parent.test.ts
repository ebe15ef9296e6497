// A node with two processes beside one with a single process: what clients, the machine and service managers see of its parent.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import amqplib, { type ChannelModel } from 'amqplib';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { freePorts } from '../../chaos/free-ports.ts';
import { LocalCluster, type LocalNode } from '../../chaos/local-cluster.ts';

const waiting = { timeout: 150_000, interval: 200 };
const testMilliseconds = 400_000;
const portsCount = 6;
const authorization = `Basic ${Buffer.from('guest:guest').toString('base64')}`;

let folder: string;
let cluster: LocalCluster;
let node: LocalNode;
let amqpsPort: number;
let httpsPort: number;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'warren-parent-'));
  const [key, certificate] = [join(folder, 'node.key'), join(folder, 'node.pem')];
  const subject = ['-subj', '/CN=localhost', '-addext', 'subjectAltName=DNS:localhost,IP:127.0.0.1'];
  const kind = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-x509', '-days', '2'];
  execFileSync('openssl', ['req', ...kind, ...subject, '-keyout', key, '-out', certificate], { stdio: 'pipe' });
  const ports = await freePorts(2 * portsCount + 2);
  [amqpsPort, httpsPort] = ports.slice(-2) as [number, number];
  const settings = { 'kafka.port': '0', 'process.port.step': `${portsCount}` };
  const ofSecond = {
    ...{ 'node.processes': '2', 'amqp.tls.port': `${amqpsPort}`, 'http.tls.port': `${httpsPort}` },
    ...{ 'tls.certificate.file': certificate, 'tls.key.file': key },
  };
  const settingsOf = (number: number) => (number === 2 ? ofSecond : {});
  cluster = await LocalCluster.create({ ports: ports.slice(0, portsCount), settings, settingsOf });
  for (const node of cluster.nodes) node.start();
  await cluster.waitHealthy(cluster.nodes, waiting.timeout);
  node = cluster.nodes[1]!;
}, 320_000);
beforeEach(({ onTestFailed }) => {
  onTestFailed(() => console.error(cluster.output(40)));
});
afterAll(async () => {
  await cluster?.stop();
  rmSync(folder, { recursive: true, force: true });
});

/** Process ids of the node's members that are up. */
async function processes(): Promise<number[]> {
  const { nodes } = (await node.view()) as unknown as {
    readonly nodes: readonly { name: string; processes?: readonly { up: boolean; state: string; pid: number }[] }[];
  };
  const all = nodes.find(({ name }) => name === node.name)?.processes ?? [];
  return all.filter(({ up, state }) => up && state === 'member').map(({ pid }) => pid);
}

const connectionsOf = async (): Promise<string[]> => {
  const metrics = await (await fetch(`${node.http}/metrics`)).text();
  return metrics.split('\n').filter((line) => line.startsWith('rabbitmq_connections{'));
};

it('gives both processes clients, also those with TLS, and shows them as clients of one node', {
  timeout: testMilliseconds,
}, async () => {
  await expect.poll(processes, waiting).toHaveLength(2);
  // A process is a member before it takes connections.
  await expect.poll(() => node.output(Infinity).match(/the node is accepting clients/g), waiting).toHaveLength(2);
  const ca = readFileSync(join(folder, 'node.pem'));
  const connections: ChannelModel[] = [];
  for (const url of [node.url, node.url, ...Array(2).fill(`amqps://guest:guest@localhost:${amqpsPort}`)])
    connections.push(await amqplib.connect(url, { ca }));
  await expect
    .poll(connectionsOf, waiting)
    .toEqual(['rabbitmq_connections{process="1"} 2', 'rabbitmq_connections{process="2"} 2']);
  const health = () =>
    new Promise((resolve, reject) => {
      const asking = request({ host: 'localhost', port: httpsPort, path: '/health', ca, agent: false }, (response) => {
        response.resume();
        resolve(response.statusCode);
      });
      asking.on('error', reject).end();
    });
  // Replicas may still move to the new process.
  await expect.poll(health, waiting).toBe(200);
  const rows = (await (await fetch(`${node.http}/api/connections`, { headers: { authorization } })).json()) as object[];
  expect(rows.map((row) => (row as { readonly node: string }).node)).toEqual(Array(4).fill('n2'));
  for (const connection of connections) await connection.close();
});

it('starts again beside what a killed parent has left, and stops by the signal to its pid', {
  timeout: testMilliseconds,
}, async () => {
  await node.kill();
  node.start();
  await expect.poll(processes, waiting).toHaveLength(2);
  await cluster.waitHealthy(cluster.nodes, waiting.timeout);
  expect(readFileSync(join(node.folder, 'pid'), 'utf8').trim()).toBe(`${node.child!.pid}`);
  process.kill(node.child!.pid!, 'SIGTERM');
  await expect.poll(() => node.isRunning, waiting).toBe(false);
  expect(node.lastExit).toBe(0);
  expect(existsSync(join(node.folder, 'pid'))).toBe(false);
  node.start();
  await cluster.waitHealthy(cluster.nodes, waiting.timeout);
});

it('dies with all its processes if its launcher orders that', { timeout: testMilliseconds }, async () => {
  await expect.poll(processes, waiting).toHaveLength(2);
  const all = await processes();
  node.child!.send({ kill: true });
  await expect.poll(() => node.isRunning, waiting).toBe(false);
  expect(node.lastExit).toBe('SIGKILL');
  const isThere = (pid: number) => existsSync(`/proc/${pid}/exe`);
  await expect.poll(() => all.filter(isThere)).toEqual([]);
  // A clean stop would have removed these files.
  for (const folder of [node.folder, join(node.folder, 'processes', '2')])
    expect(existsSync(join(folder, 'pid')), folder).toBe(true);
  node.start();
  await expect.poll(processes, waiting).toHaveLength(2);
  await cluster.waitHealthy(cluster.nodes, waiting.timeout);
});

it('ends with the code for service managers once all its processes have left the cluster', {
  timeout: testMilliseconds,
}, async () => {
  const { nodes } = await node.view();
  const { node: number } = nodes.find(({ name }) => name === node.name)!;
  const path = `${cluster.nodes[0]!.http}/cluster/nodes/${number}/leave?force=true`;
  const leave = async () => (await fetch(path, { method: 'POST', headers: { authorization } })).status;
  await expect.poll(leave, waiting).toBe(202);
  await expect.poll(() => node.isRunning, waiting).toBe(false);
  expect(node.lastExit).toBe(69);
});
