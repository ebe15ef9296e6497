// Clients that read none of the bytes that wait for them are disconnected in time; clients that read slowly are not.

import { connect as dial, type Socket } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createClock, createNet, createRandom } from '../../../../cluster/os/index.ts';
import { encodeFrame, FrameType, heartbeatFrame, protocolHeader } from '../../../../node/amqp-wire/frames.ts';
import { createAmqpServer } from '../../../../node/doors/amqp/server.ts';
import type { Listener } from '../../../../node/doors/listener/listener.ts';
import { strictBulkhead } from '../../../support/bulkhead.ts';
import { FakeBackend } from './fake-backend.ts';
import {
  type Client,
  consume,
  declare,
  type Harness,
  harness,
  methodFrame,
  publishFrames,
  startOk,
} from './harness.ts';

const warnings: { readonly details: object; readonly message: string }[] = [];
const log = {
  debug() {},
  info() {},
  warn: (details: object, message: string) => void warnings.push({ details, message }),
};
beforeEach(() => void warnings.splice(0));

describe('a socket that takes no bytes', () => {
  let broker: Harness;
  let client: Client;
  const start = async (sendTimeoutMilliseconds: number) => {
    broker = await harness({ sendTimeoutMilliseconds }, log);
    client = broker.connect().handshake().channels(1);
    client.send(1, declare('q'), consume('q', 'c')).take();
    client.socket.isStuck = true;
  };

  it("is closed when bytes have waited for the timeout, and its client's messages return", async () => {
    await start(8000);
    client.publish(1, '', 'q', 'x');
    broker.clock.advance(7999);
    expect([client.socket.isClosed, warnings]).toEqual([false, []]);
    broker.clock.advance(2000);
    expect(client.socket.isClosed).toBe(true);
    const { bufferedBytes } = client.socket;
    const details = { remoteAddress: '127.0.0.1:50000', milliseconds: 8000, bufferedBytes };
    expect(warnings).toEqual([{ details, message: 'disconnected a client that stopped reading data' }]);
    expect(broker.backend.calls.at(-1)).toBe('close');
    expect(broker.clock.timerCount).toBe(0);
  });

  it('is closed although its client keeps sending', async () => {
    await start(8000);
    for (let i = 0; i < 12 && !client.socket.isClosed; i++) {
      client.bytes(heartbeatFrame).publish(1, '', 'q', 'x');
      broker.clock.advance(1000);
    }
    expect(client.socket.isClosed).toBe(true);
  });

  it('gets a new timeout whenever it takes some bytes', async () => {
    await start(8000);
    client.publish(1, '', 'q', 'x');
    for (let i = 0; i < 10; i++) {
      broker.clock.advance(7000);
      client.socket.progress++;
    }
    expect(client.socket.isClosed).toBe(false);
    broker.clock.advance(12_000);
    expect(client.socket.isClosed).toBe(true);
  });

  it('is watched only while bytes wait', async () => {
    await start(8000);
    client.publish(1, '', 'q', 'x');
    client.socket.drain();
    broker.clock.advance(100_000);
    expect([client.socket.isClosed, broker.clock.timerCount]).toEqual([false, 0]);
    client.socket.isStuck = true;
    client.publish(1, '', 'q', 'x');
    broker.clock.advance(10_000);
    expect(client.socket.isClosed).toBe(true);
  });

  it('does not count as silent while reading is paused because its client must take answers first', async () => {
    broker = await harness({ sendTimeoutMilliseconds: 0, socketBufferBytesMax: 1000 }, log);
    client = broker.connect().handshake({ heartbeat: 2 }).channels(1);
    client.send(1, declare('q')).publish(1, '', 'q', Buffer.alloc(5000)).take();
    client.socket.isStuck = true;
    client.send(1, { kind: 'basic.get', ticket: 0, queue: 'q', noAck: true });
    expect(client.socket.isPaused).toBe(true);
    for (let i = 0; i < 10; i++) {
      client.socket.progress++;
      broker.clock.advance(1000);
    }
    expect(client.socket.isClosed).toBe(false);
    broker.clock.advance(4000);
    expect(client.socket.isClosed).toBe(true);
    expect(warnings.map(({ message }) => message)).toEqual(['missed heartbeats from client']);
  });

  it('is never closed without a timeout', async () => {
    await start(0);
    client.publish(1, '', 'q', 'x');
    broker.clock.advance(10_000_000);
    expect(client.socket.isClosed).toBe(false);
  });
});

describe('a real socket', () => {
  let server: Listener;
  let port = 0;
  let socket: Socket | null = null;
  const body = Buffer.alloc(32 * 1024 * 1024, 'x');
  const milliseconds = 600;

  beforeEach(async () => {
    const ports = { clock: createClock(), random: createRandom() };
    const options = { heartbeatSeconds: 0, closeMilliseconds: 300, sendTimeoutMilliseconds: milliseconds };
    server = createAmqpServer(options, { ...ports, broker: new FakeBackend(), bulkhead: strictBulkhead(), log });
    port = await server.listen({ host: '127.0.0.1', port: 0 }, createNet());
  });
  afterEach(async () => {
    socket?.destroy();
    await server.close();
  });

  /** A client that publishes a large message to itself, and has read nothing yet. */
  async function consumer(): Promise<Socket> {
    const opened = dial({ port, host: '127.0.0.1' });
    socket = opened;
    opened.on('error', () => {});
    opened.pause();
    opened.write(
      Buffer.concat([
        protocolHeader,
        methodFrame(0, startOk('guest', 'guest', {})),
        methodFrame(0, { kind: 'connection.tune-ok', channelMax: 0, frameMax: 0, heartbeat: 0 }),
        methodFrame(0, { kind: 'connection.open', virtualHost: '/', reserved1: '', reserved2: true }),
        methodFrame(1, { kind: 'channel.open', reserved1: '' }),
        methodFrame(1, declare('q')),
        methodFrame(1, consume('q', 'c', true)),
        publishFrames(1, '', 'q', body),
        encodeFrame(FrameType.heartbeat, 0, Buffer.alloc(0)),
      ]),
    );
    await expect.poll(() => server.measures().counters.sentBytes, { timeout: 10_000 }).toBeGreaterThan(100_000);
    return opened;
  }

  it('that is not read is closed', async () => {
    await consumer();
    const began = Date.now();
    await expect.poll(() => server.clients.size, { timeout: 10_000, interval: 20 }).toBe(0);
    expect(Date.now() - began).toBeGreaterThan(milliseconds / 2);
    expect(warnings.map(({ message }) => message)).toEqual(['disconnected a client that stopped reading data']);
  });

  it('that is read slowly gets everything', async () => {
    const slow = await consumer();
    let received = 0;
    // Some 16 steps, each shorter than the timeout, all together several times as long: no single write of the server ends in time.
    while (received < body.length) {
      const goal = received + body.length / 16;
      await new Promise<void>((resolve, reject) => {
        const take = (chunk: Buffer) => {
          received += chunk.length;
          if (received < goal && received < body.length) return;
          slow.pause();
          slow.off('data', take).off('close', reject);
          setTimeout(resolve, milliseconds / 4);
        };
        slow.on('data', take).on('close', reject);
        slow.resume();
      });
    }
    expect(warnings).toEqual([]);
  });
});
