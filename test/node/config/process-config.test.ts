// What each process of a node is told, and what settings are refused for several.

import { expect, it } from 'vitest';
import { configOfProcess } from '../../../node/config/process-config.ts';
import { readConfig } from '../../../node/config/sources.ts';

const secret = 'x'.repeat(16);
const read = (settings: Readonly<Record<string, string>>) =>
  readConfig({
    flags: Object.entries({ 'data.folder': '/data', ...settings }).map(([key, value]) => `--${key}=${value}`),
    environment: {},
  });
function config(settings: Readonly<Record<string, string>>) {
  const result = read({ 'cluster.secret': secret, ...settings });
  if (!result.ok) throw new Error(result.error);
  return result.config;
}

it('gives further processes a name, a folder and ports of their own, and joins them by the first', () => {
  const node = config({
    'node.processes': '3',
    'cluster.nodes': '1=a@host1:25672,2=b@host2:25672',
    'node.name': 'b',
    'peer.host': '0.0.0.0',
    'kafka.port': '9092',
    'kafka.address': 'outside:19092',
  });
  expect(configOfProcess(node, 1, 3)).toMatchObject({ name: 'b', node: 2, dataFolder: '/data/b', join: null });
  expect(configOfProcess(node, 3, 3)).toMatchObject({
    name: 'b/3',
    node: 0,
    dataFolder: '/data/b/processes/3',
    join: { contacts: [{ host: '127.0.0.1', port: 25_672 }], replaces: null },
    address: { host: 'host2', port: 25_674 },
    firstProcessAddress: { host: 'host2', port: 25_672 },
    peerListen: { host: '0.0.0.0', port: 25_674 },
    settings: { 'amqp.port': 5672, 'kafka.port': 9094, 'kafka.address': 'outside:19094', 'cluster.nodes': [] },
  });
});

it('leaves the ports between for neighbours on the same machine', () => {
  const node = config({ 'node.processes': '3', 'process.port.step': '10' });
  expect(configOfProcess(node, 2, 3).peerListen.port).toBe(25_682);
  expect(configOfProcess(node, 3, 3).peerListen.port).toBe(25_692);
  const peers = node.ports.filter(({ key }) => key === 'peer.port');
  expect(peers.map(({ port }) => port)).toEqual([25_672, 25_682, 25_692]);
});

it('tells each process with how many it shares the machine, also if it is one too many', () => {
  const node = config({ 'node.processes': '4' });
  expect([1, 2].map((process) => configOfProcess(node, process, 4).processes)).toEqual([4, 4]);
  expect(configOfProcess(node, 5, 5).processes).toBe(5);
});

it.each([
  [{ 'node.processes': '0' }, 'node.processes = "0" (flag --node.processes): must be an integer from 1 to 64, or auto'],
  [{ 'node.processes': '65' }, 'must be an integer from 1 to 64, or auto'],
  [{ 'node.processes': '2', 'cluster.secret': '' }, 'cluster.secret = "" (flag --cluster.secret): must be 16 or more'],
  [
    { 'node.processes': '2', 'http.port': '25673' },
    `peer.port = "0" (default): must be different from http.port in each of this node's processes (node.processes). Each additional process adds process.port.step to peer.port, so process 2 would use port 25673`,
  ],
  [
    { 'node.processes': '3', 'peer.port': '65534' },
    'peer.port = "65534" (flag --peer.port): must be lower, because one of the node\'s processes would need port 65536',
  ],
  [{ 'node.name': 'n1/2' }, 'node.name = "n1/2" (flag --node.name): must be up to 63 letters'],
])('refuses %o', (settings, error) => {
  const result = read({ 'cluster.secret': secret, ...settings });
  expect(result.ok ? '' : result.error).toContain(error);
});

it('warns of more processes than processors', () => {
  const many = read({ 'cluster.secret': secret, 'node.processes': '64' });
  expect(many.ok && many.notes.map(({ text }) => text)).toContainEqual(
    expect.stringMatching(/^node\.processes = 64, but this node can use only [0-9]+ CPU core/),
  );
});
