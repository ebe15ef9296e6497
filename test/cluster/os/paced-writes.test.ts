// Large writes to many sockets with TLS.

import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { crc32 } from 'node:zlib';
import { expect, it, onTestFinished } from 'vitest';
import { netDefaults, OsConnection } from '../../../cluster/os/net.ts';

const MiB = 2 ** 20;

it('one turn encrypts only a part of a large message for many clients, and all of it arrives before the close', async () => {
  const [psk, terms] = [Buffer.alloc(32, 'key'), { ciphers: 'PSK+HIGH', checkServerIdentity: () => undefined }];
  const server = createServer({ ...terms, pskCallback: () => psk }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const pairs = [];
  for (let at = 0; at < 24; at++) {
    const client = connect(port, '127.0.0.1', { ...terms, pskCallback: () => ({ psk, identity: 'client' }) });
    onTestFinished(() => void client.destroy());
    const [socket] = (await once(server, 'secureConnection')) as [TLSSocket];
    pairs.push({
      client,
      socket,
      connection: new OsConnection(socket, { ...netDefaults, lingerMilliseconds: 60_000 }),
    });
  }
  const pieces = [Buffer.from('head'), Buffer.alloc(6 * MiB, 'abcdefg'), Buffer.alloc(0), Buffer.from('tail')];
  let sent = 0;
  for (const { connection } of pairs) {
    connection.paceWrites();
    expect(connection.write(pieces, () => sent++)).toBe(false);
  }
  expect(pairs.reduce((sum, { socket }) => sum + socket.bytesWritten, 0)).toBeLessThan(24 * MiB);
  pairs.pop()!.socket.destroy();
  // Answers of HTTP may still wait in a WebSocket's stream.
  const text = 'ü'.repeat(MiB);
  const checksums = pairs.map(async ({ client, socket, connection }) => {
    socket.write(text);
    connection.close();
    let checksum = 0;
    for await (const chunk of client) checksum = crc32(chunk, checksum);
    return checksum;
  });
  expect(new Set(await Promise.all(checksums))).toEqual(
    new Set([crc32(Buffer.concat([...pieces, Buffer.from(text)]))]),
  );
  expect(sent).toBe(23);
});
