// Connections between nodes while some of them have TLS, and others do not yet.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { createPeerNet, type PeerTls } from '../../../cluster/os/index.ts';
import type { Connection } from '../../../cluster/ports.ts';
import { createAuthority, createCertificate } from '../../support/certificates.ts';

let identity: PeerTls;
beforeAll(() => {
  const folder = mkdtempSync(join(tmpdir(), 'warren-peers-'));
  createAuthority(folder, 'authority');
  createCertificate(folder, 'n1', { authority: 'authority' });
  const read = (name: string) => readFileSync(join(folder, name));
  const files = { certificate: read('n1.pem'), key: read('n1.key'), authorities: read('authority.pem') };
  rmSync(folder, { recursive: true });
  identity = { ...files, takesPlain: true, handshakeMilliseconds: 3_000 };
});

/** The other node: what it does with the first bytes of each connection. */
let firstBytes: number[] = [];
let answer: (socket: Socket) => void;
const sockets = new Set<Socket>();
const server = createServer((socket) => {
  sockets.add(socket);
  socket.on('error', () => {});
  socket.once('data', ([first = 0]: Buffer) => {
    firstBytes.push(first);
    answer(socket);
  });
});
beforeAll(() => new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve)));
afterEach(() => {
  for (const socket of sockets) socket.destroy();
  firstBytes = [];
});
afterAll(() => server.close());

/** Connects as a node whose `peer.tls.mode` is optional. */
const connect = (): Promise<Connection | null> =>
  new Promise((resolve) => {
    const { port } = server.address() as AddressInfo;
    createPeerNet(identity).connect({ host: '127.0.0.1', port }, (_, connection) => resolve(connection));
  });

const tlsByte = 0x16;

it('a node without TLS, which hangs up at the first byte, is asked again without it', async () => {
  answer = (socket) => {
    if (firstBytes.length === 1) socket.end();
  };
  const connection = await connect();
  connection!.write([Buffer.from('WRRN')]);
  await expect.poll(() => firstBytes).toEqual([tlsByte, 'W'.charCodeAt(0)]);
});

it.each([
  ['does not answer in time', () => {}],
  ['refuses the handshake', (socket: Socket) => socket.end(Buffer.from('15030300020228', 'hex'))],
  ['breaks off within the handshake', (socket: Socket) => socket.end(Buffer.from('160303', 'hex'))],
])('a node with TLS that %s gets no plain connection', async (_, next) => {
  answer = next;
  expect(await connect()).toBe(null);
  await expect.poll(() => firstBytes).toEqual([tlsByte]);
});
