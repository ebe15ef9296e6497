// Revoked certificates of clients and of nodes.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { createNet, createPeerNet } from '../../../cluster/os/index.ts';
import type { Connection } from '../../../cluster/ports.ts';
import { defaultSettings } from '../../../node/config/config.ts';
import { readPeerTls } from '../../../node/server/peer-tls.ts';
import { readTls } from '../../../node/server/tls.ts';
import { createAuthority, createCertificate } from '../../support/certificates.ts';

let folder: string;
const file = (name: string) => join(folder, name);
const openssl = (...more: string[]) => execFileSync('openssl', more, { stdio: 'pipe' });

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'warren-revoked-'));
  createAuthority(folder, 'authority');
  for (const name of ['n1', 'good', 'stolen']) createCertificate(folder, name, { authority: 'authority' });
  writeFileSync(file('index.txt'), '');
  const section = `[ca]\ndefault_ca = own\n[own]\ndatabase = ${file('index.txt')}\ndefault_md = sha256\ndefault_crl_days = 1\n`;
  writeFileSync(file('ca.conf'), section);
  const authority = ['-config', file('ca.conf'), '-cert', file('authority.pem'), '-keyfile', file('authority.key')];
  openssl('ca', ...authority, '-gencrl', '-out', file('empty.pem'));
  openssl('ca', ...authority, '-revoke', file('stolen.pem'));
  openssl('ca', ...authority, '-gencrl', '-out', file('revoked.pem'));
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const identity = (name: string) => ({ cert: file(`${name}.pem`), key: file(`${name}.key`) });

function clientTls(list: string) {
  const { cert, key } = identity('n1');
  const read = readTls({
    ...defaultSettings(),
    'amqp.tls.port': 5671,
    'tls.certificate.file': cert,
    'tls.key.file': key,
    'tls.ca.file': file('authority.pem'),
    'tls.crl.file': file(list),
  });
  if (!read.ok) throw new Error(read.error);
  return read.identity!;
}

function peerTls(name: string, list: string) {
  const { cert, key } = identity(name);
  const files = {
    'peer.tls.certificate.file': cert,
    'peer.tls.key.file': key,
    'peer.tls.ca.file': file('authority.pem'),
    'peer.tls.crl.file': file(list),
  };
  const tls = readPeerTls({ ...defaultSettings(), ...files, 'peer.tls.mode': 'required' }, name);
  if (tls === null || typeof tls === 'string') throw new Error(`${tls}`);
  return tls;
}

/** Connects the clients `stolen` and `good` to an echo server whose revocation list is empty. */
async function connectClients() {
  const net = createNet({ tls: clientTls('empty.pem') });
  const server = await net.listen({ host: '127.0.0.1', port: 0 }, (connection) => {
    connection.onData = (chunk) => void connection.write([chunk]);
  });
  onTestFinished(() => server.close());
  const open = async (name: string) => {
    const files = { cert: readFileSync(identity(name).cert), key: readFileSync(identity(name).key) };
    const socket = connect({ host: '127.0.0.1', port: server.port, rejectUnauthorized: false, ...files });
    onTestFinished(() => void socket.destroy());
    const closed = new Promise((resolve) => socket.on('error', () => {}).once('close', resolve));
    const echo = async () => socket.write('ping') && `${await once(socket, 'data')}`;
    await echo();
    return { closed, echo };
  };
  return { net, stolen: await open('stolen'), good: await open('good') };
}

it('revoking a certificate closes the open connections of that client only', async () => {
  const { net, stolen, good } = await connectClients();
  net.identify(clientTls('empty.pem'));
  expect(await stolen.echo()).toBe('ping');
  net.identify(clientTls('revoked.pem'));
  await stolen.closed;
  expect(await good.echo()).toBe('ping');
});

it("a client's connection ends when its certificate expires", async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'] });
  onTestFinished(() => void vi.useRealTimers());
  const { good } = await connectClients();
  // The certificate is valid for 48 hours.
  vi.advanceTimersByTime(47 * 3_600_000);
  expect(await good.echo()).toBe('ping');
  vi.advanceTimersByTime(3_600_000);
  await good.closed;
});

it.each(['listens', 'dials'])("revoking a node's certificate closes its connection to a node that %s", async (role) => {
  const [own, stolen] = ['n1', 'stolen'].map((name) => createPeerNet(peerTls(name, 'empty.pem')));
  const [listening, dialling] = role === 'listens' ? [own!, stolen!] : [stolen!, own!];
  const open = new Set<Connection>();
  const add = (connection: Connection) => {
    open.add(connection);
    connection.onClose = () => open.delete(connection);
  };
  const server = await listening.listen({ host: '127.0.0.1', port: 0 }, add);
  onTestFinished(() => server.close());
  dialling.connect({ host: '127.0.0.1', port: server.port }, (_, connection) => add(connection!));
  await expect.poll(() => open.size, { timeout: 10_000 }).toBe(2);
  own!.identify(peerTls('n1', 'revoked.pem'));
  await expect.poll(() => open.size, { timeout: 10_000 }).toBe(0);
});

it('a client with a revoked certificate is refused, and others are let in', async () => {
  const net = createNet({ tls: clientTls('revoked.pem') });
  const seen: (string | undefined)[] = [];
  const server = await net.listen({ host: '127.0.0.1', port: 0 }, (connection) => {
    seen.push(connection.certificate?.commonName);
    connection.close();
  });
  for (const name of ['stolen', 'good']) {
    const files = {
      cert: openssl('x509', '-in', identity(name).cert),
      key: openssl('pkey', '-in', identity(name).key),
    };
    const socket = connect({ host: '127.0.0.1', port: server.port, rejectUnauthorized: false, ...files });
    socket.on('error', () => {}).resume();
    await new Promise((resolve) => socket.once('close', resolve));
  }
  await server.close();
  expect(seen).toEqual(['good']);
});

it('a node with a revoked certificate is told so', async () => {
  const netOf = (name: string) => createPeerNet(peerTls(name, 'revoked.pem'));
  const problems: unknown[] = [];
  let heard = () => {};
  const server = await netOf('n1').listen({ host: '127.0.0.1', port: 0 }, (connection) => {
    const { proof } = connection;
    problems.push(proof == null || !('problem' in proof) ? null : proof.problem);
    connection.close();
    heard();
  });
  for (const name of ['stolen', 'good']) {
    const accepted = new Promise<void>((resolve) => {
      heard = resolve;
    });
    netOf(name).connect({ host: '127.0.0.1', port: server.port }, (_, connection) => connection?.close());
    await accepted;
  }
  await server.close();
  expect(problems).toEqual(['the certificate of CN=stolen was revoked', null]);
});

it('a file without a list is refused by its name', () => {
  const { cert, key } = identity('n1');
  const files = { 'tls.certificate.file': cert, 'tls.key.file': key, 'tls.crl.file': cert };
  const read = readTls({ ...defaultSettings(), 'amqp.tls.port': 5671, ...files });
  expect(read).toMatchObject({
    ok: false,
    error: expect.stringMatching(/^tls.crl.file = .*contains no PEM certificate revocation list/),
  });
});
