// Clients that use TLS: the same protocol after a handshake; client certificates; and invalid certificate files.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer as createHttpsServer } from 'node:https';
import { connect as dial } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as dialTls, type TLSSocket } from 'node:tls';
import amqplib from 'amqplib';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { Connection, OsNet } from '../../../../cluster/index.ts';
import { createClock, createNet, createRandom } from '../../../../cluster/os/index.ts';
import { BrokerError } from '../../../../node/base/errors.ts';
import { readConfig } from '../../../../node/config/sources.ts';
import type { AmqpOptions } from '../../../../node/doors/amqp/options.ts';
import { createAmqpServer } from '../../../../node/doors/amqp/server.ts';
import type { Listener } from '../../../../node/doors/listener/listener.ts';
import { readTls } from '../../../../node/server/tls.ts';
import { strictBulkhead } from '../../../support/bulkhead.ts';
import { FakeBackend } from './fake-backend.ts';
import { quietLog } from './harness.ts';

let folder: string;
const path = (name: string) => join(folder, name);
const read = (name: string) => readFileSync(path(name));

/** `name.pem` and `name.key`: signed by `authority`, or by itself. */
function certify(name: string, authority?: string): void {
  const [key, request, certificate] = [path(`${name}.key`), path(`${name}.csr`), path(`${name}.pem`)];
  const openssl = (...more: string[]) => execFileSync('openssl', more, { stdio: 'pipe' });
  const make = [
    'req',
    '-utf8',
    '-newkey',
    'ec',
    '-pkeyopt',
    'ec_paramgen_curve:P-256',
    '-nodes',
    '-keyout',
    key,
    '-subj',
  ];
  if (authority === undefined) {
    openssl(...make, `/CN=${name}`, '-x509', '-days', '2', '-out', certificate);
    return;
  }
  openssl(...make, `/CN=${name}`, '-out', request);
  writeFileSync(path('names'), 'subjectAltName=DNS:localhost,IP:127.0.0.1\n');
  const signing = ['-CA', path(`${authority}.pem`), '-CAkey', path(`${authority}.key`), '-CAcreateserial'];
  openssl('x509', '-req', '-in', request, ...signing, '-days', '2', '-extfile', path('names'), '-out', certificate);
}

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'warren-tls-'));
  certify('authority');
  certify('server', 'authority');
  certify('client', 'authority');
  certify('stranger');
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

let server: Listener | null = null;
let port = 0;
let net: OsNet;
let logins: (string | null)[][] = [];
let backend: FakeBackend;
afterEach(() => server?.close());

async function listen(
  asksClients: boolean,
  demandsCertificate = false,
  more: Partial<AmqpOptions> = {},
  handshakeMilliseconds = 10_000,
): Promise<void> {
  backend = new FakeBackend();
  backend.recordPublishes = false;
  logins = [];
  backend.login = (user, password, _address, reply) => {
    logins.push([user, password]);
    reply({ ok: true, value: { user, uid: null, tags: [] } });
    return () => {};
  };
  const tls = {
    certificate: read('server.pem'),
    key: read('server.key'),
    authority: asksClients ? read('authority.pem') : null,
    demandsCertificate,
    handshakeMilliseconds,
  };
  const ports = { clock: createClock(), random: createRandom() };
  server = createAmqpServer(
    { closeMilliseconds: 200, ...more },
    { ...ports, broker: backend, bulkhead: strictBulkhead(), log: quietLog },
  );
  net = createNet({ tls });
  port = await server.listen({ host: '127.0.0.1', port: 0 }, net, { hasTls: true });
}

/** Resolves with true if the protocol's answer arrived. */
function isWelcome(identity: string | null): Promise<boolean> {
  const own = identity === null ? {} : { cert: read(`${identity}.pem`), key: read(`${identity}.key`) };
  const socket: TLSSocket = dialTls({ host: '127.0.0.1', port, ca: read('authority.pem'), ...own });
  socket.write('AMQP\0\0\x09\x01');
  return new Promise((resolve) => {
    socket.on('data', () => {
      socket.destroy();
      resolve(true);
    });
    socket.on('error', () => resolve(false));
    socket.on('close', () => resolve(false));
  });
}

describe('a client over TLS', () => {
  it('declares, publishes and consumes, small and large', async () => {
    await listen(false);
    const options = { ca: [read('authority.pem')], servername: 'localhost' };
    const connection = await amqplib.connect(`amqps://guest:guest@127.0.0.1:${port}`, options);
    const channel = await connection.createConfirmChannel();
    await channel.assertQueue('q');
    const sent = [Buffer.from('small'), Buffer.alloc(3_000_000, 'large')];
    for (const body of sent) channel.sendToQueue('q', body);
    await channel.waitForConfirms();
    for (const body of sent) {
      const got = await channel.get('q', { noAck: true });
      expect(got !== false && got.content.equals(body)).toBe(true);
    }
    await connection.close();
  });

  it('reports progress while the client takes a large write slowly', async () => {
    const tls = { certificate: read('server.pem'), key: read('server.key'), authority: null };
    const net = createNet({ tls: { ...tls, demandsCertificate: false, handshakeMilliseconds: 10_000 } });
    let near: Connection | null = null;
    const listener = await net.listen({ host: '127.0.0.1', port: 0 }, (connection) => void (near = connection));
    const far = dialTls({ host: '127.0.0.1', port: listener.port, ca: read('authority.pem') });
    await expect.poll(() => near, { timeout: 5000 }).not.toBe(null);
    // The system's buffers take some megabytes at a time.
    const bytes = 32 * 1024 * 1024;
    near!.write([Buffer.alloc(bytes)]);
    const seen = new Set<number>();
    let received = 0;
    far.on('data', (chunk: Buffer) => {
      received += chunk.length;
      far.pause();
      setTimeout(() => far.resume(), 1);
      if (near!.bufferedBytes > 0) seen.add(near!.progress);
    });
    await expect.poll(() => received, { timeout: 20_000 }).toBe(bytes);
    expect(seen.size).toBeGreaterThan(8);
    expect(near!.bufferedBytes).toBe(0);
    far.destroy();
    near!.close();
    await listener.close();
  });

  it('needs no certificate; if it sends one, the authority must have signed it', async () => {
    await listen(true);
    expect(await Promise.all([isWelcome(null), isWelcome('client'), isWelcome('stranger')])).toEqual([
      true,
      true,
      false,
    ]);
  });

  it('needs a certificate where they are required', async () => {
    await listen(true, true);
    expect(await Promise.all([isWelcome(null), isWelcome('client'), isWelcome('stranger')])).toEqual([
      false,
      true,
      false,
    ]);
  });

  it('is not asked for a certificate without an authority, and has no advantage from one', async () => {
    await listen(false);
    expect(await isWelcome('stranger')).toBe(true);
  });

  it('may log in by a certificate that the authority has signed, and by no other', async () => {
    const offered = async (identity: string | null) => {
      const own = identity === null ? {} : { cert: read(`${identity}.pem`), key: read(`${identity}.key`) };
      const socket = dialTls({ host: '127.0.0.1', port, ca: read('authority.pem'), ...own });
      socket.write('AMQP\0\0\x09\x01');
      const [chunk] = (await once(socket, 'data')) as [Buffer];
      socket.destroy();
      return chunk.toString('latin1').includes('EXTERNAL');
    };
    await listen(true);
    expect([await offered(null), await offered('client')]).toEqual([false, true]);
    const own = { ca: [read('authority.pem')], cert: read('client.pem'), key: read('client.key') };
    const options = { ...own, credentials: amqplib.credentials.external() };
    const connection = await amqplib.connect(`amqps://127.0.0.1:${port}`, options);
    await connection.close();
    expect(logins).toEqual([['CN=client', null]]);
  });

  it('cannot log in by a password where the settings allow certificates only', async () => {
    await listen(true, false, { mechanisms: ['EXTERNAL'] });
    const own = { ca: [read('authority.pem')], cert: read('client.pem'), key: read('client.key') };
    const url = `amqps://guest:guest@127.0.0.1:${port}`;
    await expect(amqplib.connect(url, own)).rejects.toThrow('PLAIN');
    await (await amqplib.connect(url, { ...own, credentials: amqplib.credentials.external() })).close();
    expect(logins).toEqual([['CN=client', null]]);
  });

  it("is let in by the name that the first release gave to its certificate's user", async () => {
    certify('Müller', 'authority');
    await listen(true);
    backend.login = (user, password, _address, reply) => {
      logins.push([user, password]);
      const error = new BrokerError('login-refused', 'no such user');
      reply(user === 'CN=Müller' ? { ok: true, value: { user, uid: null, tags: [] } } : { ok: false, error });
      return () => {};
    };
    const own = { ca: [read('authority.pem')], cert: read('Müller.pem'), key: read('Müller.key') };
    const options = { ...own, credentials: amqplib.credentials.external() };
    await (await amqplib.connect(`amqps://127.0.0.1:${port}`, options)).close();
    expect(logins).toEqual([
      ['CN=M\\C3\\BCller', null],
      ['CN=Müller', null],
    ]);
  });

  it("sees the node's new certificate after a change, by AMQP and HTTPS, at new addresses too", async () => {
    await listen(false);
    const web = createHttpsServer();
    const webPort = await net.serve({ host: '127.0.0.1', port: 0 }, web);
    const seen = async (port: number) => {
      const socket = dialTls({ host: '127.0.0.1', port, rejectUnauthorized: false });
      await once(socket, 'secureConnect');
      const { subject } = socket.getPeerCertificate();
      socket.destroy();
      return subject.CN;
    };
    expect([await seen(port), await seen(webPort)]).toEqual(['server', 'server']);
    const other = { certificate: read('stranger.pem'), key: read('stranger.key'), authority: null };
    net.identify({ ...other, demandsCertificate: false, handshakeMilliseconds: 10_000 });
    expect([await seen(port), await seen(webPort)]).toEqual(['stranger', 'stranger']);
    expect(await seen(await server!.listen({ host: '127.0.0.1', port: 0 }, net, { hasTls: true }))).toBe('stranger');
    web.close();
  });

  it('that sends plain text or nothing is disconnected, without effect on others', async () => {
    await listen(false, false, {}, 1_500);
    const ends = ['AMQP\0\0\x09\x01', ''].map((words) => {
      const socket = dial(port, '127.0.0.1', () => void socket.write(words));
      socket.on('error', () => {});
      return new Promise<void>((resolve) => void socket.on('close', () => resolve()).resume());
    });
    await Promise.all(ends);
    expect(server!.clients.size).toBe(0);
    expect(await isWelcome(null)).toBe(true);
  });
});

describe('the settings', () => {
  const tls = (flags: Record<string, string>) => {
    const files = { 'tls.certificate.file': path('server.pem'), 'tls.key.file': path('server.key') };
    const all = Object.entries({ 'amqp.tls.port': '5671', ...files, ...flags });
    const config = readConfig({ flags: all.map(([key, value]) => `--${key}=${value}`), environment: {} });
    if (!config.ok) return config.error;
    const result = readTls(config.config.settings);
    return result.ok ? result.identity : result.error;
  };

  it('give an identity if the files are valid', () => {
    expect(tls({})).toMatchObject({ authority: null, demandsCertificate: false });
    const asking = { 'tls.ca.file': path('authority.pem'), 'tls.clients': 'required' };
    expect(tls(asking)).toMatchObject({ authority: read('authority.pem'), demandsCertificate: true });
    expect(tls({ 'amqp.tls.port': '0', 'tls.key.file': '' })).toBeNull();
  });

  it('take certificates and keys as they were saved', () => {
    const openssl = (...words: string[]) => execFileSync('openssl', words, { cwd: folder, stdio: 'pipe' });
    const [server, authority, stranger] = ['server', 'authority', 'stranger'].map((name) =>
      read(`${name}.pem`).toString(),
    );
    const given = (flags: Record<string, string>) => tls({ 'tls.ca.file': path('authority.pem'), ...flags });
    const expected = given({});
    expect(expected).toMatchObject({ certificate: read('server.pem'), authority: read('authority.pem') });
    openssl('x509', '-in', 'authority.pem', '-outform', 'der', '-out', 'authority.cer');
    expect(given({ 'tls.ca.file': path('authority.cer') })).toEqual(expected);
    // The certificates are joined without a line end, the authority first, with text and the line ends of Windows.
    writeFileSync(path('joined.pem'), `${authority!.trimEnd()}${stranger!.trimEnd()}`);
    expect(given({ 'tls.ca.file': path('joined.pem') })).toMatchObject({
      authority: Buffer.from(authority! + stranger!),
    });
    writeFileSync(path('chain.pem'), `subject=CN=authority\n${authority}\n${server}`.replaceAll('\n', '\r\n'));
    const chain = { certificate: Buffer.from(server! + authority!) };
    expect(given({ 'tls.certificate.file': path('chain.pem') })).toMatchObject(chain);
    // PKCS#8 is what `certify` makes.
    openssl('ec', '-in', 'server.key', '-out', 'sec1.pem');
    openssl('pkcs8', '-topk8', '-nocrypt', '-in', 'server.key', '-outform', 'der', '-out', 'key.der');
    openssl('pkcs8', '-topk8', '-in', 'server.key', '-out', 'locked.pem', '-passout', 'pass:open sesame');
    for (const name of ['sec1.pem', 'key.der']) expect(given({ 'tls.key.file': path(name) })).toEqual(expected);
    const locked = { 'tls.key.file': path('locked.pem') };
    expect(given({ ...locked, 'tls.key.password': 'open sesame' })).toEqual(expected);
    expect(given(locked)).toMatch(
      /^tls.key.file = .*is protected by a passphrase: .*tls.key.password.file to a file that contains the passphrase$/,
    );
    expect(given({ ...locked, 'tls.key.password': 'open' })).toMatch(/cannot be decrypted with tls.key.password/);
    openssl(
      'pkcs12',
      '-export',
      '-in',
      'server.pem',
      '-inkey',
      'server.key',
      '-out',
      'server.pfx',
      '-passout',
      'pass:x',
    );
    expect(given({ 'tls.certificate.file': path('server.pfx') })).toMatch(
      /is in PKCS#12 format\. Convert it with "openssl pkcs12 /,
    );
  });

  it('tell the problems of all files at once', () => {
    const none = { 'tls.key.file': path('none'), 'tls.ca.file': path('names') };
    expect(`${tls(none)}`.split('\n')).toHaveLength(2);
  });

  it.each<[string, () => Record<string, string>, RegExp]>([
    [
      'a file that is not there',
      () => ({ 'tls.key.file': path('none') }),
      /^tls\.key\.file = ".*none": cannot be read \(ENOENT\)$/,
    ],
    ['a folder', () => ({ 'tls.ca.file': folder }), /^tls\.ca\.file = .*: cannot be read \(EISDIR\)$/],
    [
      'no certificate',
      () => ({ 'tls.certificate.file': path('names') }),
      /^tls\.certificate\.file = .*: is not a PEM or DER certificate/,
    ],
    [
      'another key',
      () => ({ 'tls.key.file': path('client.key') }),
      /^tls\.key\.file = .*: does not match the certificate/,
    ],
    ['no authority', () => ({ 'tls.ca.file': path('names') }), /^tls\.ca\.file = .*: is not a PEM or DER certificate/],
    [
      'a port and no file',
      () => ({ 'tls.key.file': '' }),
      /^tls\.key\.file = "" .*must be set, because amqp\.tls\.port is enabled/,
    ],
    ['a port that is taken', () => ({ 'amqp.tls.port': '5672' }), /^amqp\.tls\.port = "5672" .*must be different from/],
    [
      'clients that must, and nobody to trust',
      () => ({ 'tls.clients': 'required' }),
      /^tls\.ca\.file = "" .*must be set, because tls\.clients = required/,
    ],
  ])('name the problem: %s', (_, flags, error) => {
    expect(tls(flags())).toMatch(error);
  });
});
