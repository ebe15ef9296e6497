// Addresses of clients behind load balancers and proxies.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectSecurely } from 'node:tls';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createNet, type NetOptions } from '../../../cluster/os/net.ts';
import { matcherOf } from '../../../node/base/networks.ts';
import { clientAddress, noteForwarded } from '../../../node/doors/http-kit/client-address.ts';
import { ProxyFront } from '../../../node/server/proxy-front.ts';
import { readProxyHeader } from '../../../node/server/proxy-header.ts';
import { createAuthority, createCertificate } from '../../support/certificates.ts';

const signature = '0d0a0d0a000d0a515549540a';
/** 192.0.2.1:56324 to 192.0.2.9:5672. */
const binary = Buffer.from(`${signature}2111000cc0000201c0000209dc041628`, 'hex');

describe('a PROXY header', () => {
  it.each([
    ['version 1', Buffer.from('PROXY TCP4 192.0.2.1 192.0.2.9 56324 5672\r\n'), '192.0.2.1'],
    ['version 1 with IPv6', Buffer.from('PROXY TCP6 2001:db8::1 2001:db8::9 56324 5672\r\n'), '2001:db8::1'],
    ['version 2', binary, '192.0.2.1'],
    [
      'version 2 with IPv6 and an extension',
      Buffer.from(
        `${signature}21210029${'20010db8'.padEnd(31, '0')}1${'20010db8'.padEnd(31, '0')}9dc041628${'0400020000'}`,
        'hex',
      ),
      '2001:db8::1',
    ],
  ])('of %s names the client, however its bytes come', (_, bytes, host) => {
    expect(readProxyHeader(Buffer.concat([bytes, Buffer.from('AMQP')]))).toEqual({
      client: { host, port: 56324 },
      bytes: bytes.length,
    });
    for (let end = 0; end < bytes.length; end++) expect(readProxyHeader(bytes.subarray(0, end))).toBe('more');
  });

  it('without a client is one of the load balancer itself', () => {
    expect(readProxyHeader(Buffer.from('PROXY UNKNOWN\r\nAMQP'))).toEqual({ client: null, bytes: 15 });
    expect(readProxyHeader(Buffer.from(`${signature}20000000`, 'hex'))).toEqual({ client: null, bytes: 16 });
  });

  it.each([
    'AMQP\0\0\x09\x01',
    'PROXY TCP4 2001:db8::1 192.0.2.9 1 2\r\n',
    'PROXY TCP4 localhost 192.0.2.9 1 2\r\n',
    'PROXY TCP5 192.0.2.1 192.0.2.9 1 2\r\n',
    `PROXY TCP4 ${'1'.repeat(200)}`,
  ])('is none: %j', (text) => {
    expect(readProxyHeader(Buffer.from(text, 'latin1'))).toBe('invalid');
  });

  it('of version 2 with too few bytes for its addresses is invalid', () => {
    expect(readProxyHeader(Buffer.from(`${signature}21110004c0000201`, 'hex'))).toBe('invalid');
  });
});

describe('a port behind load balancers', () => {
  const warnings: object[] = [];
  const log = { warn: (details: object) => warnings.push(details) };
  let folder: string;
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'warren-proxies-'));
    createAuthority(folder, 'authority');
    createCertificate(folder, 'node', { authority: 'authority' });
  });
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  /** Returns what the server sees of a client that sends `bytes`: its address and its first data; null: the connection was closed. */
  async function visit(
    proxies: readonly string[],
    more: Partial<NetOptions>,
    speak: (port: number) => Socket,
    headerMilliseconds = 30_000,
  ): Promise<{ readonly host: string; readonly text: string } | null> {
    const net = createNet({ ...more, front: new ProxyFront(proxies, headerMilliseconds, log) });
    let socket: Socket | null = null;
    let close = async () => {};
    try {
      return await new Promise((resolve, reject) => {
        const accept = (connection: Parameters<Parameters<typeof net.listen>[1]>[0]) => {
          connection.onData = (chunk) =>
            resolve({ host: connection.remoteAddress.replace(/^(127.*):\d+$/, '$1'), text: `${chunk}` });
        };
        net.listen({ host: '127.0.0.1', port: 0 }, accept).then((listening) => {
          close = listening.close;
          socket = speak(listening.port);
          socket.on('error', () => {});
          socket.on('close', () => resolve(null));
        }, reject);
      });
    } finally {
      (socket as Socket | null)?.destroy();
      await close();
    }
  }
  const plainly =
    (...pieces: (string | Buffer)[]) =>
    (port: number) => {
      const socket = connect(port, '127.0.0.1');
      void (async () => {
        for (const piece of pieces) {
          socket.write(piece);
          await new Promise((resolve) => setTimeout(resolve, 20));
        }
      })();
      return socket;
    };

  it('takes the address of a client from a load balancer', async () => {
    expect(await visit(['127.0.0.0/8'], {}, plainly(Buffer.concat([binary, Buffer.from('hello')])))).toEqual({
      host: '192.0.2.1:56324',
      text: 'hello',
    });
    expect(await visit(['127.0.0.1'], {}, plainly('PROXY TCP6 2001:db', '8::1 ::1 9 5672\r\n', 'hello'))).toEqual({
      host: '[2001:db8::1]:9',
      text: 'hello',
    });
  });

  it.each([0, 50])('takes it before TLS, whose first bytes come %s ms later', async (milliseconds) => {
    const read = (name: string) => readFileSync(join(folder, name));
    const certificate = { certificate: read('node.pem'), key: read('node.key'), authority: null };
    const tls = { ...certificate, demandsCertificate: false, handshakeMilliseconds: 5_000 };
    const secure = (port: number) => {
      const socket = connect(port, '127.0.0.1');
      socket.write(binary);
      const greet = () =>
        connectSecurely({ socket, rejectUnauthorized: false })
          .on('error', () => {})
          .write('hello');
      if (milliseconds === 0) greet();
      else setTimeout(greet, milliseconds);
      return socket;
    };
    expect(await visit(['127.0.0.1'], { tls }, secure)).toEqual({ host: '192.0.2.1:56324', text: 'hello' });
  });

  it('believes no other client, and closes connections of load balancers without a header', async () => {
    const claimed = 'PROXY TCP4 192.0.2.1 192.0.2.9 56324 5672\r\n';
    expect(await visit(['10.0.0.0/8'], {}, plainly(claimed))).toEqual({ host: '127.0.0.1', text: claimed });
    expect(await visit(['127.0.0.1'], {}, plainly('AMQP'))).toBeNull();
    expect(await visit(['127.0.0.1'], {}, plainly('PROXY '), 300)).toBeNull();
    expect(warnings).toMatchObject([
      { proxy: '127.0.0.1', problem: 'the connection did not start with a valid PROXY header' },
      { problem: 'timed out waiting for the PROXY header' },
    ]);
  });
});

describe('X-Forwarded-For', () => {
  const isProxy = matcherOf(['10.0.0.0/8', '2001:db8::/32', '127.0.0.1']);
  const from = (remoteAddress: string, forwarded?: string) => {
    const headers = forwarded === undefined ? {} : { 'x-forwarded-for': forwarded };
    const request = { headers, socket: { remoteAddress } } as unknown as IncomingMessage;
    noteForwarded(request, isProxy);
    return clientAddress(request);
  };

  it.each([
    ['of a proxy names its client', '10.0.0.1', '192.0.2.1', '192.0.2.1'],
    ['counts from the end: a client can invent the beginning', '10.0.0.1', '127.0.0.1, 192.0.2.1', '192.0.2.1'],
    ['may pass several proxies', '::ffff:10.0.0.1', '127.0.0.1, 192.0.2.1, 10.0.0.2', '192.0.2.1'],
    ['does not make a client local whose proxy is on another machine', '10.0.0.1', '127.0.0.1', '10.0.0.1'],
    ['may have a port', '2001:db8::1', '[2001:db9::1]:4711', '2001:db9::1'],
    ['of another client does not count', '192.0.2.7', '127.0.0.1', '192.0.2.7'],
    ['with something else does not count', '10.0.0.1', 'unknown', '10.0.0.1'],
    ['without an address does not make a client local', '127.0.0.1', 'unknown', 'unknown'],
    ['may be missing', '10.0.0.1', undefined, '10.0.0.1'],
    ['is missing in requests of local programs', '127.0.0.1', undefined, '127.0.0.1'],
  ])('%s', (_, remote, header, address) => {
    expect(from(remote, header)).toBe(address);
  });
});
