// The demo's two clients: a producer that sends each message until it is confirmed, and a consumer. Each has one connection, and switches to the next
// node when the connection ends or makes no progress.
//
// State owned: the connection of each client, and the messages sent on it. The tally outlives all connections.

import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelModel, ConfirmChannel, ConsumeMessage } from 'amqplib';
import { amqpConnector, Client } from '../client.ts';
import type { Tally } from './tally.ts';

const heartbeatSeconds = 2;
const tickMilliseconds = 10;
const windowMax = 1000;
const prefetch = 500;
/** After this time without progress a client switches to the next node. */
const stuckMillisecondsMax = 3000;

export interface DemoTraffic {
  readonly urls: readonly string[];
  readonly queues: readonly string[];
  readonly tally: Tally;
}

/** Chooses the node for each connection: the first one, then the next at each call. */
class NodeRotation {
  readonly #urls: readonly string[];
  #turn: number;
  isConnected = false;

  constructor(urls: readonly string[], first: number) {
    this.#urls = urls;
    this.#turn = first + urls.length - 1;
  }

  get url(): string {
    return this.#urls[this.#turn % this.#urls.length]!;
  }

  next(): string {
    this.#turn++;
    return this.url;
  }
}

export class Producer {
  readonly #traffic: DemoTraffic;
  readonly #rate: number;
  readonly #rotation: NodeRotation;
  readonly #client: Client;
  #isPublishing = true;

  constructor(traffic: DemoTraffic, rate: number) {
    this.#traffic = traffic;
    this.#rate = rate;
    this.#rotation = new NodeRotation(traffic.urls, 0);
    this.#client = new Client(
      amqpConnector,
      () => this.#rotation.next(),
      heartbeatSeconds,
      (connection) => this.#session(connection),
    );
  }

  get node(): { readonly url: string; readonly isConnected: boolean } {
    return this.#rotation;
  }
  get reconnects(): number {
    return this.#client.reconnects;
  }

  /** Sends no new messages, but resends unconfirmed ones. */
  finish(): void {
    this.#isPublishing = false;
  }
  async stop(): Promise<void> {
    await this.#client.stop();
  }

  async #session(connection: ChannelModel): Promise<void> {
    const { tally } = this.#traffic;
    const channel = await connection.createConfirmChannel();
    const isOver = watch(connection, channel, this.#rotation);
    // First resend what the previous connection left unconfirmed. The broker may have stored it, and then it arrives twice.
    const toResend = tally.unconfirmed();
    const began = performance.now();
    /** Messages sent on this connection and not confirmed. */
    const open = new Set<number>();
    let due = 0;
    let last = began;
    for (; !isOver() && !this.#client.isStopping; await sleep(tickMilliseconds)) {
      while (toResend.length > 0 && open.size < windowMax) this.#publish(channel, toResend.shift()!, open, toResend);
      const now = performance.now();
      // Skip messages that could not be sent in time, or a flood would follow each stall.
      due = Math.min(windowMax, due + ((now - last) * this.#rate) / 1000);
      last = now;
      for (; due >= 1 && open.size < windowMax && this.#isPublishing && !isOver(); due--)
        this.#publish(channel, tally.send(now), open, toResend);
      if (Math.min(tally.confirmWait(now), now - began) > stuckMillisecondsMax) this.#client.drop();
    }
  }

  #publish(channel: ConfirmChannel, message: number, open: Set<number>, toResend: number[]): void {
    const { queues, tally } = this.#traffic;
    open.add(message);
    const body = Buffer.from(`message ${message}`);
    const properties = { persistent: true, messageId: String(message) };
    channel.publish('', queues[tally.queueOf(message)]!, body, properties, (error: Error | null) => {
      // Other errors mean that the channel has ended and the result is unknown.
      if (error !== null && error.message !== 'message nacked') return;
      open.delete(message);
      if (error === null) tally.confirm(message, performance.now());
      else toResend.push(message);
    });
  }
}

export class Consumer {
  readonly #traffic: DemoTraffic;
  readonly #rotation: NodeRotation;
  readonly #client: Client;

  constructor(traffic: DemoTraffic) {
    this.#traffic = traffic;
    // Start at another node than the producer, so that messages cross from node to node.
    this.#rotation = new NodeRotation(traffic.urls, traffic.urls.length - 1);
    this.#client = new Client(
      amqpConnector,
      () => this.#rotation.next(),
      heartbeatSeconds,
      (connection) => this.#session(connection),
    );
  }

  get node(): { readonly url: string; readonly isConnected: boolean } {
    return this.#rotation;
  }
  get reconnects(): number {
    return this.#client.reconnects;
  }

  async stop(): Promise<void> {
    await this.#client.stop();
  }

  async #session(connection: ChannelModel): Promise<void> {
    const { queues, tally } = this.#traffic;
    const channel = await connection.createChannel();
    const isOver = watch(connection, channel, this.#rotation);
    await channel.prefetch(prefetch);
    let isCancelled = false;
    const take = (message: ConsumeMessage | null) => {
      if (message === null) isCancelled = true;
      if (message === null || isOver()) return;
      tally.receive(Number(message.properties.messageId));
      channel.ack(message);
    };
    await Promise.all(queues.map((queue) => channel.consume(queue, take)));
    let received = tally.received;
    let lastAt = performance.now();
    while (!isOver() && !isCancelled && !this.#client.isStopping) {
      await sleep(tickMilliseconds);
      const now = performance.now();
      if (tally.received !== received) lastAt = now;
      received = tally.received;
      if (Math.min(tally.receiveWait(now), now - lastAt) > stuckMillisecondsMax) this.#client.drop();
    }
  }
}

/** Watches a new channel. The returned function reports whether the channel has ended. */
function watch(
  connection: ChannelModel,
  channel: { on(event: 'close' | 'error', listener: () => void): unknown },
  rotation: NodeRotation,
): () => boolean {
  let isOver = false;
  const end = () => {
    isOver = true;
    rotation.isConnected = false;
  };
  rotation.isConnected = true;
  connection.on('close', end);
  channel.on('close', end);
  channel.on('error', () => {});
  return () => isOver;
}
