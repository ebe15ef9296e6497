// The dialer with sockets that connect nowhere, or to the test's own server.

import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer, getCACertificates, setDefaultCACertificates } from 'node:tls';
import { expect, it, onTestFinished, vi } from 'vitest';
import { type Connect, Dialer } from '../../../../node/bridges/outbound/dialer.ts';
import { readBridgeAuthorities } from '../../../../node/server/bridge-authorities.ts';
import { createAuthority, createCertificate } from '../../../support/certificates.ts';
import { guardOf } from './world.ts';

function dialNowhere(addresses: string[]) {
  const sockets = new Map<string, Socket>();
  const open: Connect = ({ host }) => sockets.set(host, new Socket()).get(host)!;
  const aborter = new AbortController();
  const dialer = new Dialer(guardOf('public', { 'a.test': addresses }), open, []);
  return { sockets, aborter, dialed: dialer.dial({ host: 'a.test', port: 80, hasTls: false }, aborter.signal) };
}

it('the dialer tries the allowed addresses in turn, the other family second', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const { sockets, dialed } = dialNowhere(['10.0.0.5', '2a00::1', '2a00::2', '11.0.0.1']);
  await vi.advanceTimersByTimeAsync(2_000);
  expect(sockets.get('2a00::1')!.destroyed).toBe(true);
  sockets.get('11.0.0.1')!.destroy(new Error('refused'));
  await vi.advanceTimersByTimeAsync(10_000);
  sockets.get('2a00::2')!.emit('connect');
  expect(await dialed).toBe(sockets.get('2a00::2'));
  expect([...sockets.keys()]).toEqual(['2a00::1', '11.0.0.1', '2a00::2']);
});

it('an abort closes the socket, and no further address is tried', async () => {
  const { sockets, aborter, dialed } = dialNowhere(['11.0.0.1', '11.0.0.2']);
  await new Promise(setImmediate);
  aborter.abort();
  await expect(dialed).rejects.toThrow('aborted');
  expect([...sockets.values()].map(({ destroyed }) => destroyed)).toEqual([true]);
});

it('TLS names the host of the URL, and checks the certificate against that host', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'warren-test-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  createAuthority(folder, 'ca');
  const identity = (isValid: boolean) => {
    createCertificate(folder, 'target', { authority: 'ca', names: ['a.test'], isValid });
    return { cert: readFileSync(join(folder, 'target.pem')), key: readFileSync(join(folder, 'target.key')) };
  };
  const server = createServer(identity(true), (socket) =>
    socket.on('error', () => {}).end(`SNI ${Object(socket).servername}`),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const guard = guardOf('loopback', { 'a.test': ['127.0.0.1'], 'b.test': ['127.0.0.1'] });
  const dial = async (host: string, file = join(folder, 'ca.pem')) => {
    const read = readBridgeAuthorities({ 'bridges.ca.file': file });
    if (!read.ok) return read.error;
    return new Dialer(guard, () => connect((server.address() as AddressInfo).port, '127.0.0.1'), read.value)
      .dial({ host, port: 443, hasTls: true }, new AbortController().signal)
      .then(
        async (socket) => (await socket.toArray()).join(''),
        ({ message }) => message,
      );
  };
  expect(await dial('a.test')).toBe('SNI a.test');
  expect(await dial('127.0.0.1')).toBe('SNI false');
  for (const host of ['b.test', '127.0.0.2'])
    expect(await dial(host)).toBe(`the certificate of ${host}:443 does not match the host name`);
  expect(await dial('a.test', '')).toContain('was issued by an unknown certificate authority');
  expect(await dial('a.test', join(folder, 'ca.key'))).toMatch(/^bridges.ca.file = .* is not a PEM or DER certificate/);
  expect(await dial('a.test', join(folder, 'none'))).toMatch(/^bridges.ca.file = .* ENOENT/);
  const usual = getCACertificates();
  onTestFinished(() => setDefaultCACertificates(usual));
  setDefaultCACertificates([readFileSync(join(folder, 'ca.pem'))]);
  createAuthority(folder, 'partner');
  expect(await dial('a.test', join(folder, 'partner.pem'))).toBe('SNI a.test');
  server.setSecureContext(identity(false));
  expect(await dial('a.test')).toBe('the certificate of a.test:443 has expired');
});
