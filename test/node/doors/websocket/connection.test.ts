// A WebSocket as a `Connection`, over real sockets.

import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import { createClock } from '../../../../cluster/os/clock.ts';
import { Assembly } from '../../../../node/doors/listener/assembly.ts';
import { Handshakes } from '../../../../node/doors/listener/handshakes.ts';
import { endOfMessage } from '../../../../node/doors/listener/protocol.ts';
import { WebSocketConnection, type WebSocketOptions } from '../../../../node/doors/websocket/connection.ts';

const KiB = 1024;

async function open(more: Partial<WebSocketOptions> = {}) {
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 });
  await once(server, 'listening');
  const client = new WebSocket(`ws://127.0.0.1:${(server.address() as AddressInfo).port}`);
  onTestFinished(() => {
    client.terminate();
    server.close();
  });
  const [[webSocket, request]] = await Promise.all([once(server, 'connection'), once(client, 'open')]);
  const connection = new WebSocketConnection(webSocket, request.socket, {
    ...{ remoteAddress: '', localAddress: '', certificate: null, frames: 'binary', loginBytesMax: 16 * KiB },
    ...{
      assembly: new Assembly(2 ** 30, 'assembly'),
      handshakes: new Handshakes(createClock()),
      warn: () => {},
      ...more,
    },
  });
  const seen = { chunks: [] as Buffer[], bytes: 0, drains: 0, closes: 0 };
  connection.onData = (chunk) => {
    seen.chunks.push(chunk);
    seen.bytes += chunk.length;
  };
  connection.onDrain = () => seen.drains++;
  connection.onClose = () => seen.closes++;
  return { client, connection, seen };
}

it('a large message arrives in pieces that obey a pause, and the end comes once, after the last', async () => {
  const { client, connection, seen } = await open();
  const take = connection.onData;
  connection.onData = (chunk) => {
    take(chunk);
    if (seen.bytes === 64 * KiB) connection.pause();
  };
  connection.loggedIn();
  const message = Buffer.alloc(1024 * KiB, 'abcdefg');
  client.send(message, () => client.terminate());
  await expect.poll(() => seen.bytes).toBe(64 * KiB);
  await sleep(50);
  expect(seen).toMatchObject({ bytes: 64 * KiB, closes: 0 });
  connection.resume();
  await expect.poll(() => seen.closes).toBe(1);
  expect(Buffer.concat(seen.chunks).equals(message)).toBe(true);
  connection.close();
  expect(connection.write([message])).toBe(false);
  await sleep(20);
  expect([seen.closes, connection.heldBytes]).toEqual([1, 0]);
});

it('a large message behind the first one waits in the socket until the login', async () => {
  const { client, connection, seen } = await open();
  client.send(Buffer.alloc(1));
  client.send(Buffer.alloc(2048 * KiB));
  await expect.poll(() => connection.heldBytes).toBeGreaterThan(16 * KiB);
  await sleep(50);
  expect(connection.heldBytes).toBeLessThan(100 * KiB);
  expect(seen.bytes).toBe(1);
  connection.loggedIn();
  await expect.poll(() => seen.bytes).toBe(1 + 2048 * KiB);
});

it('pings before the login wait among the handshakes, and the message and the end behind them keep their order', async () => {
  const turns: (() => void)[] = [];
  const handshakes = new Handshakes({ ...createClock(), nextTurn: (task) => void turns.push(task) });
  handshakes.admit(1024 * KiB);
  const { client, seen } = await open({ handshakes });
  let pongs = 0;
  client.on('pong', () => pongs++);
  // Each ping is a small chunk, as with TLS.
  for (let at = 0; at < 40; at++) {
    client.ping(Buffer.alloc(100));
    await sleep(1);
  }
  client.send(Buffer.alloc(7));
  await expect.poll(() => turns.length, { timeout: 10_000 }).toBe(1);
  client.close();
  await sleep(50);
  expect(pongs).toBeLessThan(20);
  expect([seen.bytes, seen.closes]).toEqual([0, 0]);
  await expect
    .poll(
      () => {
        turns.shift()?.();
        return [seen.bytes, seen.closes];
      },
      { timeout: 10_000 },
    )
    .toEqual([7, 1]);
});

it('beyond the memory for all connections large messages arrive one after another', async () => {
  const assembly = new Assembly(300 * KiB, 'assembly');
  const [first, second] = [await open({ assembly }), await open({ assembly })];
  for (const { connection } of [first, second]) connection.loggedIn();
  first.client.send(Buffer.alloc(512 * KiB), { fin: false });
  await expect.poll(() => first.connection.heldBytes).toBeGreaterThan(500 * KiB);
  second.client.send(Buffer.alloc(2048 * KiB));
  await expect.poll(() => second.connection.heldBytes).toBeGreaterThan(256 * KiB);
  await sleep(50);
  expect(second.seen.bytes).toBe(0);
  first.client.send(Buffer.alloc(1));
  await expect.poll(() => second.seen.bytes).toBe(2048 * KiB);
});

it('a client that reads nothing fills the buffer, and its reading shows as progress and a drain', async () => {
  const { client, connection, seen } = await open();
  client.pause();
  let isSent = false;
  expect(connection.write([Buffer.alloc(16_384 * KiB)], () => (isSent = true))).toBe(false);
  const { progress } = connection;
  expect([connection.bufferedBytes > 0, isSent]).toEqual([true, false]);
  client.resume();
  await expect.poll(() => [seen.drains, isSent, connection.bufferedBytes], { timeout: 10_000 }).toEqual([1, true, 0]);
  expect(connection.progress).toBeGreaterThan(progress);
});

it('text may be split within a character, and is sent before the close', async () => {
  const { client, connection, seen } = await open({ frames: 'text' });
  const bytes = Buffer.from('ü');
  connection.write([bytes.subarray(0, 1), bytes.subarray(1)]);
  connection.close();
  expect(seen.closes).toBe(0);
  expect(await once(client, 'message')).toEqual([bytes, false]);
  await expect.poll(() => seen.closes).toBe(1);
});

it('text is cut into messages at its marks, and a message that is not UTF-8 is binary', async () => {
  const { client, connection } = await open({ frames: 'text' });
  const got: unknown[] = [];
  client.on('message', (bytes, isBinary) => got.push([bytes.toString('hex'), isBinary]));
  connection.write(
    ['61', '', '62c3', 'bc', '', 'ff', '', '63'].map((hex) => (hex ? Buffer.from(hex, 'hex') : endOfMessage)),
  );
  await expect
    .poll(() => got)
    .toEqual([
      ['61', false],
      ['62c3bc', false],
      ['ff', true],
      ['63', false],
    ]);
});

it('text stays text wherever its pieces are cut, and a cut character at its end makes it binary', async () => {
  const { client, connection } = await open({ frames: 'text' });
  const [text, kinds] = [Buffer.from('aü€😀😀b€'), [] as boolean[]];
  client.on('message', (_, isBinary) => kinds.push(isBinary));
  const wanted: boolean[] = [];
  for (const bytes of [text, text.subarray(0, -1), text.subarray(2)])
    for (let first = 1; first < bytes.length; first++)
      for (let second = first + 1; second < bytes.length; second++) {
        connection.write([bytes.subarray(0, first), bytes.subarray(first, second), bytes.subarray(second)]);
        wanted.push(bytes !== text);
      }
  await expect.poll(() => kinds).toEqual(wanted);
});
