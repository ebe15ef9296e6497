// Unfinished messages of all connections together: bounded, and large ones still get through.

import { describe, expect, it } from 'vitest';
import { smallBytes } from '../../../../node/doors/listener/assembly.ts';
import { type Client, type Harness, harness, publishFrames } from './harness.ts';

const MiB = 1024 * 1024;
const bodyBytes = 8 * MiB;
const message = publishFrames(1, '', 'q', Buffer.alloc(bodyBytes, 1));
const pieceBytes = 64 * 1024;

let node: Harness;

/** A client that sends one large message, as long as the node reads its socket. */
class Publisher {
  readonly client: Client;
  #at = 0;

  constructor() {
    this.client = node.connect().handshake().channels(1);
  }
  get isDone(): boolean {
    return this.#at === message.length;
  }
  /** Sends until this many bytes are out, or the node stops reading. */
  send(bytes: number): this {
    const end = Math.min(message.length, bytes);
    while (this.#at < end && !this.client.socket.isPaused && !this.client.socket.isClosed) {
      this.client.bytes(message.subarray(this.#at, Math.min(end, this.#at + pieceBytes)));
      this.#at = Math.min(end, this.#at + pieceBytes);
    }
    return this;
  }
  get sentBytes(): number {
    return this.#at;
  }
}

const start = async () => {
  node = await harness({ messageBytesMax: 16 * MiB, assemblyTotalBytesMax: 16 * MiB });
};
const received = () => node.backend.calls.filter((call) => call.startsWith('publish')).length;

describe('unfinished messages of all connections', () => {
  it('stay near the limit, and all get through one after another', async () => {
    await start();
    const publishers = Array.from({ length: 12 }, () => new Publisher());
    for (let sent = 0; sent < message.length; sent += MiB) for (const one of publishers) one.send(sent);
    const heldBytes = publishers.filter(({ isDone }) => !isDone).reduce((sum, { sentBytes }) => sum + sentBytes, 0);
    expect(heldBytes).toBeLessThan(16 * MiB + bodyBytes + publishers.length * smallBytes);
    expect(publishers.some(({ isDone }) => !isDone)).toBe(true);
    for (let round = 0; round < 12; round++) for (const one of publishers) one.send(message.length);
    expect(publishers.map(({ isDone }) => isDone)).toEqual(publishers.map(() => true));
    expect(received()).toBe(12);
  });

  it('do not hold up small messages', async () => {
    await start();
    for (let i = 0; i < 6; i++) new Publisher().send(bodyBytes - 10);
    const client = node.connect().handshake().channels(1);
    const before = received();
    for (let i = 0; i < 10; i++) client.publish(1, '', 'q', Buffer.alloc(100_000));
    expect(client.socket.isPaused).toBe(false);
    expect(received()).toBe(before + 10);
  });

  it('that nobody completes are given up, so that others get through', async () => {
    await start();
    const stuck = Array.from({ length: 4 }, () => new Publisher().send(bodyBytes - 10));
    const waiting = new Publisher().send(message.length);
    expect(waiting.isDone).toBe(false);
    for (let i = 0; i < 5 && !waiting.isDone; i++) {
      node.clock.advance(5_000);
      waiting.send(message.length);
    }
    expect(waiting.isDone).toBe(true);
    const errors = stuck.flatMap(({ client }) => client.methods());
    expect(errors[0]).toMatchObject({ kind: 'connection.close', replyCode: 506 });
    expect(errors[0]).toMatchObject({ replyText: expect.stringContaining('amqp.assembly.total.bytes.max') });
  });
});
