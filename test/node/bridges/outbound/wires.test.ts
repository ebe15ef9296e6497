// Wires with TLS. Every connection goes to the test's own server, whatever its URI says.

import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import { afterAll, expect, it } from 'vitest';
import { Dialer } from '../../../../node/bridges/outbound/dialer.ts';
import { TlsFiles } from '../../../../node/bridges/outbound/tls-files.ts';
import { createWires } from '../../../../node/bridges/outbound/wires.ts';
import { type Address, readAddress } from '../../../../node/bridges/remote/uris.ts';
import { createAuthority, createCertificate } from '../../../support/certificates.ts';
import { guardOf } from './world.ts';

const folder = mkdtempSync(join(tmpdir(), 'warren-test-'));
mkdirSync(join(folder, 'vhosts/shop'), { recursive: true });
createAuthority(folder, 'ca');
createCertificate(folder, 'server', { authority: 'ca', names: ['a.test'] });
createCertificate(folder, 'vhosts/shop/own', { authority: 'ca', commonName: 'shop' });
const [ca, cert, key] = ['ca.pem', 'server.pem', 'server.key'].map((name) => readFileSync(join(folder, name)));
const server = createServer({ ca, cert, key, requestCert: true, rejectUnauthorized: false }, (socket) =>
  socket
    .on('error', () => {})
    .once('data', (word) => socket.end(`${word} ${socket.getPeerCertificate().subject?.CN ?? 'stranger'}`)),
);
await once(server.listen(0, '127.0.0.1'), 'listening');
afterAll(() => {
  server.close();
  rmSync(folder, { recursive: true });
});

const guard = guardOf('loopback', { 'a.test': ['127.0.0.1'], 'b.test': ['127.0.0.1'], 'far.test': ['10.0.0.1'] });
const dialer = new Dialer(guard, () => connect((server.address() as AddressInfo).port, '127.0.0.1'), []);
const noOwnBroker = { isAt: async () => false, open: () => Promise.reject(new Error('no own broker')) };
const greet = (rest: string, vhost = 'shop', setting = folder) =>
  new Promise<string>((done) =>
    createWires(dialer, new TlsFiles(setting, []), noOwnBroker)
      .open(readAddress(`amqps://${rest}`) as Address, vhost, { data: (chunk) => done(`${chunk}`), closed: done })
      .write([Buffer.from('hello')]),
  );
const own = 'a.test?cacertfile=ca.pem&certfile=vhosts/shop/own.pem&keyfile=vhosts/shop/own.key';

it.each([
  ['a.test', 'unknown certificate authority'],
  ['a.test?verify=verify_none', 'hello stranger'],
  ['b.test?cacertfile=ca.pem', 'does not match the host name'],
  ['b.test?cacertfile=ca.pem&server_name_indication=a.test', 'hello stranger'],
  [own, 'hello shop'],
  ['a.test?certfile=server.pem&keyfile=ca.key', 'password in the URI do not match'],
  ['a.test?cacertfile=none', 'cannot be read (ENOENT)'],
  ['a.test?cacertfile=vhosts/../../none', 'must be inside the directory'],
  ['far.test', 'is not allowed by bridges.allow'],
])('%s: %s', async (rest, expected) => expect(await greet(rest)).toContain(expected));

it('files need the setting, and the right virtual host', async () => {
  expect(await greet(`a.test?cacertfile=${folder}/ca.pem`)).toBe('hello stranger');
  expect(await greet('a.test?cacertfile=package.json', 'shop', '')).toContain('must be inside the directory');
  expect(await greet(own, '/')).toMatch(/^the certfile in the URI .* reserved for another vhost: .* vhosts\/%2F\/ /);
});
