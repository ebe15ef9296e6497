// A further protocol in the list of doors: a node checks its port, listens for it, and tells of its clients, without a change anywhere else.

import { mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { createLog } from '../../../node/base/logger.ts';
import { readConfig } from '../../../node/config/sources.ts';
import { openDataFolder } from '../../../node/server/data-folder.ts';
import { findBusyAddress } from '../../../node/server/listen-check.ts';
import { createParts } from '../../../node/server/parts.ts';
import { createNodeServer, type NodeServer } from '../../../node/server/server.ts';
import { addLineDoor } from '../../support/line-door.ts';
import { freeBasePort, freeHttpPort } from '../../support/ports.ts';

let folder: string;
let removeLineDoor: () => void;
let node: NodeServer;
/** The lowest of the node's ports, except for its HTTP port. */
let port: number;
let httpPort: number;
let socket: Socket;
let received = '';

const configWith = (flags: Readonly<Record<string, string | number>>) => {
  const all = { 'data.folder': folder, 'log.level': 'silent', ...flags };
  return readConfig({ flags: Object.entries(all).map(([key, value]) => `--${key}=${value}`), environment: {} });
};

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'warren-doors-'));
  removeLineDoor = addLineDoor();
  port = await freeBasePort();
  httpPort = await freeHttpPort();
  const read = configWith({ 'amqp.port': port, 'http.port': httpPort, 'peer.port': port + 2, 'lines.port': port + 3 });
  if (!read.ok) throw new Error(read.error);
  const opened = openDataFolder(read.config);
  if (!opened.ok) throw new Error(opened.error);
  const log = await createLog(read.config.settings, 'n1');
  const fatal = (error: unknown) => {
    throw error;
  };
  node = createNodeServer({ config: read.config, folder: opened.folder, log, fatal }, createParts);
  await node.start();
  socket = connect(port + 3, '127.0.0.1');
  socket.on('data', (chunk) => {
    received += chunk;
  });
});

afterAll(async () => {
  socket?.destroy();
  await node?.stop();
  removeLineDoor();
  rmSync(folder, { recursive: true, force: true });
});

async function say(line: string, answer: string): Promise<void> {
  received = '';
  socket.write(`${line}\n`);
  await expect.poll(() => received, { timeout: 20_000 }).toBe(`${answer}\n`);
}

async function get(path: string): Promise<unknown> {
  const authorization = `Basic ${Buffer.from('guest:guest').toString('base64')}`;
  const response = await fetch(`http://127.0.0.1:${httpPort}${path}`, { headers: { authorization } });
  return path === '/metrics' ? response.text() : response.json();
}

it('has its own port', async () => {
  const shared = configWith({ 'lines.port': 5672 });
  const error = 'lines.port = "5672" (flag --lines.port): must be different from amqp.port';
  expect(shared).toEqual({ ok: false, error });

  const read = configWith({ 'lines.port': port + 4 });
  if (!read.ok) throw new Error(read.error);
  const other = createServer();
  await new Promise<void>((resolve) => other.listen(port + 4, '127.0.0.1', resolve));
  const ports = read.config.ports.filter(({ key }) => key.startsWith('lines'));
  expect(await findBusyAddress({ ports })).toMatchObject({ key: 'lines.port', code: 'EADDRINUSE' });
  other.close();
});

it('keeps a default port closed where the plain port of AMQP is, because passwords would travel as plain text', () => {
  removeLineDoor();
  removeLineDoor = addLineDoor(1883);
  const portWith = (flags: Readonly<Record<string, number>>) => {
    const read = configWith(flags);
    return read.ok ? read.config.ports.find(({ key }) => key.startsWith('lines'))!.port : read.error;
  };
  expect([{}, { 'amqp.port': 0 }, { 'amqp.port': 0, 'lines.port': 1883 }].map(portWith)).toEqual([1883, 0, 1883]);
});

it('serves clients, and is seen by management tools, metrics and drains', async () => {
  await say('login guest guest', 'ok');
  await say('declare work', 'ok');
  await say('publish work first task', 'confirmed');

  expect(await get('/api/connections')).toMatchObject([{ protocol: 'lines', user: 'guest' }]);
  expect(await get('/api/nodes/n1/drain')).toMatchObject({ connections: 1 });
  const { listeners } = (await get('/api/overview')) as { readonly listeners: readonly object[] };
  expect(listeners).toContainEqual({ node: 'n1', protocol: 'lines', ip_address: '127.0.0.1', port: port + 3 });
  const metrics = await get('/metrics');
  expect(metrics).toContain('\nrabbitmq_connections 1\n');
  expect(metrics).toContain('\nrabbitmq_auth_attempts_succeeded_total{protocol="lines"} 1\n');
});

it('says goodbye to its clients when the node stops', async () => {
  received = '';
  const closed = new Promise((resolve) => socket.once('close', resolve));
  expect(await node.stop()).toBe(true);
  await closed;
  expect(received).toMatch(/^error .*shutdown/);
});
