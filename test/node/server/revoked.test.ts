// Revoked certificates of clients and of nodes.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { createNet, createPeerNet } from '../../../cluster/os/index.ts';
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
  openssl('ca', ...authority, '-revoke', file('stolen.pem'));
  openssl('ca', ...authority, '-gencrl', '-out', file('revoked.pem'));
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const identity = (name: string) => ({ cert: file(`${name}.pem`), key: file(`${name}.key`) });

it('a client with a revoked certificate is refused, and others are let in', async () => {
  const { cert, key } = identity('n1');
  const read = readTls({
    ...defaultSettings(),
    'amqp.tls.port': 5671,
    'tls.certificate.file': cert,
    'tls.key.file': key,
    'tls.ca.file': file('authority.pem'),
    'tls.crl.file': file('revoked.pem'),
  });
  if (!read.ok) throw new Error(read.error);
  const net = createNet({ tls: read.identity });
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
  const netOf = (name: string, node: string) => {
    const { cert, key } = identity(name);
    const files = {
      'peer.tls.certificate.file': cert,
      'peer.tls.key.file': key,
      'peer.tls.ca.file': file('authority.pem'),
    };
    const tls = readPeerTls(
      { ...defaultSettings(), ...files, 'peer.tls.mode': 'required', 'peer.tls.crl.file': file('revoked.pem') },
      node,
    );
    if (tls === null || typeof tls === 'string') throw new Error(`${tls}`);
    return createPeerNet(tls);
  };
  const problems: unknown[] = [];
  let heard = () => {};
  const server = await netOf('n1', 'n1').listen({ host: '127.0.0.1', port: 0 }, (connection) => {
    const { proof } = connection;
    problems.push(proof == null || !('problem' in proof) ? null : proof.problem);
    connection.close();
    heard();
  });
  for (const name of ['stolen', 'good']) {
    const accepted = new Promise<void>((resolve) => {
      heard = resolve;
    });
    netOf(name, name).connect({ host: '127.0.0.1', port: server.port }, (_, connection) => connection?.close());
    await accepted;
  }
  await server.close();
  expect(problems).toEqual(['the certificate of CN=stolen was revoked', null]);
});

it('a file without a list is refused by its name', () => {
  const { cert, key } = identity('n1');
  const files = { 'tls.certificate.file': cert, 'tls.key.file': key, 'tls.crl.file': cert };
  const read = readTls({ ...defaultSettings(), 'amqp.tls.port': 5671, ...files });
  expect(read).toMatchObject({ ok: false, error: expect.stringMatching(/^tls.crl.file = .*has no list of revoked/) });
});
