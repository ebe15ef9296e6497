// Reads the queues of another broker as an AMQP 0-9-1 client. Properties and bodies are passed on byte for byte.
//
//   open ──► count ──► get or consume a number of messages ──► take and settle, until none is left ──► count …  ──► closeChannel ──► the next queue …
//
// State owned: a socket, one channel, the deliveries that were not taken.
// Invariants: deliveries are taken in the order of the queue. The broker sends no more messages than were requested. Only an answer of the broker ends a
// request: silence is an error. Messages that are not settled when the channel ends return to their queue.

import { connect as connectPlainly, type Socket } from 'node:net';
import { addAbortSignal } from 'node:stream';
import { connect as connectSecurely } from 'node:tls';
import { closing, login, methodFrame, type Received, ServerReader } from '../amqp-wire/client.ts';
import { heartbeatFrame, protocolHeader } from '../amqp-wire/frames.ts';
import type { Method, MethodName } from '../amqp-wire/methods.ts';

export interface SourceAddress {
  readonly host: string;
  readonly port: number;
  readonly isSecure: boolean;
  /** Certificates to trust; undefined: the usual ones. */
  readonly authorities: Buffer | undefined;
  readonly user: string;
  readonly password: string;
  /** A connection fails if the broker owes an answer and sends nothing for this time. */
  readonly timeoutMilliseconds: number;
  /** The id of the cluster that gets the messages. A connection to one of its nodes fails: it would move messages in circles. */
  readonly targetId: string | undefined;
}

export interface QueueCount {
  readonly ready: number;
  readonly consumers: number;
}

export interface Delivery {
  readonly tag: number;
  /** Exchange and routing key as two short strings. */
  readonly key: Buffer;
  readonly properties: Buffer;
  readonly body: readonly Buffer[];
  readonly bodyBytes: number;
}

/** The other broker closed the channel or the connection, and said why. */
export class SourceRefusal extends Error {
  readonly replyCode: number;

  constructor(replyCode: number, text: string) {
    super(text);
    this.name = 'SourceRefusal';
    this.replyCode = replyCode;
  }
}

const frameBytesMax = 131_072;
/** Neither RabbitMQ nor Warren can be set to take more. */
const bodyBytesMax = 512 * 1024 * 1024;
/** A consumer that gets no message for this share of the timeout is cancelled: the counted messages have expired, or others took them. */
const idleShare = 1 / 6;
/** Reading from the socket pauses when this many bytes were not taken yet. */
const waitingBytesMax = 16 * 1024 * 1024;

type MethodOf<Kind extends MethodName> = Extract<Method, { readonly kind: Kind }>;

/** `signal` destroys the socket. */
export function connectTo({ host, port, isSecure, authorities }: SourceAddress, signal: AbortSignal): Socket {
  const socket = isSecure
    ? connectSecurely({ host, port, servername: host, ...(authorities === undefined ? {} : { ca: authorities }) })
    : connectPlainly({ host, port });
  return addAbortSignal(signal, socket);
}

/** Connects to the other broker. `name`: the name of this connection in its list. `signal` destroys the connection. */
export async function openSource(
  address: SourceAddress,
  vhost: string,
  name: string,
  signal: AbortSignal,
): Promise<AmqpSource> {
  const source = new AmqpSource(connectTo(address, signal), address);
  try {
    await source.open(vhost, name);
    return source;
  } catch (error) {
    source.destroy();
    throw error;
  }
}

export class AmqpSource {
  readonly #socket: Socket;
  readonly #address: SourceAddress;
  readonly #reader: ServerReader;
  readonly #deliveries: Delivery[] = [];
  readonly #heartbeat: NodeJS.Timeout;
  #waitingBytes = 0;
  #asking: { readonly kind: MethodName; answer: Method | null } | null = null;
  #error: Error | null = null;
  /** Resumes `#until` after bytes or an error have arrived. */
  #wake: () => void = () => {};
  #isChannelOpen = false;
  /** Requested messages that have not arrived. */
  #owed = 0;
  #consumer: { readonly tag: string; isCancelling: boolean } | null = null;
  #consumerCount = 0;
  /** The highest settled tag whose acknowledgement is not sent yet; 0: none. */
  #settledTag = 0;
  /** Runs while an acknowledgement is held back. */
  #holding: NodeJS.Timeout | undefined;

  constructor(socket: Socket, address: SourceAddress) {
    this.#socket = socket;
    this.#address = address;
    this.#reader = new ServerReader(frameBytesMax, {
      method: (method) => this.#method(method),
      keeps: (bodyBytes) => bodyBytes <= bodyBytesMax,
      message: (message) => this.#add(message),
      broken: (what) => this.#fail(new Error(`the source broker sent ${what}`)),
    });
    socket.setNoDelay(true);
    socket.on('data', (chunk: Buffer) => {
      this.#reader.push(chunk);
      // A heartbeat is no answer.
      if (!chunk.equals(heartbeatFrame)) this.#wake();
    });
    socket.on('error', (error) => this.#fail(error));
    socket.on('close', () => this.#fail(new Error('the AMQP connection closed unexpectedly')));
    this.#heartbeat = setInterval(() => socket.write(heartbeatFrame), address.timeoutMilliseconds / 4);
  }

  async open(vhost: string, name: string): Promise<void> {
    const { host, port, user, password, timeoutMilliseconds, targetId } = this.#address;
    this.#socket.write(protocolHeader);
    const { serverProperties } = await this.#next('connection.start');
    if (targetId !== undefined && serverProperties.cluster_id === targetId)
      throw new Error(
        `${host}:${port} is a node of the target cluster: --from-amqp must be the AMQP address of the source broker`,
      );
    const tune = await this.#ask(login(name, user, password), 'connection.tune');
    const frameMax = tune.frameMax === 0 ? frameBytesMax : Math.min(tune.frameMax, frameBytesMax);
    const heartbeat = Math.ceil(timeoutMilliseconds / 2000);
    this.#send({ kind: 'connection.tune-ok', channelMax: 1, frameMax, heartbeat });
    const opening = { kind: 'connection.open', virtualHost: vhost, reserved1: '', reserved2: false } as const;
    await this.#ask(opening, 'connection.open-ok');
  }

  /** Counts a queue. Rejects with a `SourceRefusal` if the broker does not allow it. */
  async count(queue: string): Promise<QueueCount> {
    if (!this.#isChannelOpen) await this.#ask({ kind: 'channel.open', reserved1: '' }, 'channel.open-ok');
    this.#isChannelOpen = true;
    const flags = { passive: true, durable: false, exclusive: false, autoDelete: false, nowait: false };
    const declare = { kind: 'queue.declare', ticket: 0, queue, ...flags, arguments: {} } as const;
    const { messageCount, consumerCount } = await this.#ask(declare, 'queue.declare-ok');
    return { ready: messageCount, consumers: consumerCount };
  }

  /** Requests at most `count` messages of a counted queue, without becoming its consumer. */
  get(queue: string, count: number): void {
    this.#owed = count;
    for (let sent = 0; sent < count; sent++) this.#send({ kind: 'basic.get', ticket: 0, queue, noAck: false });
  }

  /** Requests at most `count` messages of a counted queue as a consumer, which is faster. The consumer is cancelled when they have arrived. */
  async consume(queue: string, count: number): Promise<void> {
    await this.#ask({ kind: 'basic.qos', prefetchSize: 0, prefetchCount: count, global: false }, 'basic.qos-ok');
    const tag = `migration ${++this.#consumerCount}`;
    this.#owed = count;
    this.#consumer = { tag, isCancelling: false };
    const flags = { noLocal: false, noAck: false, exclusive: false, nowait: false };
    this.#send({ kind: 'basic.consume', ticket: 0, queue, consumerTag: tag, ...flags, arguments: {} });
  }

  /**
   * Takes the next requested messages: at most `count`, and at most `bytes` unless the first one is larger. Resolves with none when the broker has
   * answered the whole request. Messages that arrived before a failure are taken first, because the broker may drop them when they return.
   */
  async take(count: number, bytes: number): Promise<readonly Delivery[]> {
    const idle = setTimeout(() => this.#cancel(), this.#address.timeoutMilliseconds * idleShare);
    const isAnswered = () => this.#owed <= 0 && this.#consumer === null;
    await this.#until(() => this.#deliveries.length > 0 || isAnswered()).finally(() => clearTimeout(idle));
    const taken: Delivery[] = [];
    let total = 0;
    while (taken.length < count) {
      const [next] = this.#deliveries;
      if (next === undefined || (taken.length > 0 && total + next.bodyBytes + next.properties.length > bytes)) break;
      total += next.bodyBytes + next.properties.length;
      taken.push(this.#deliveries.shift()!);
    }
    this.#waitingBytes -= total;
    if (this.#waitingBytes < waitingBytesMax) this.#socket.resume();
    return taken;
  }

  /** Deletes the taken messages up to this tag from their queue, unless the connection has failed. */
  settle(tag: number): void {
    this.#settledTag = tag;
    // A consumer would get further messages for an acknowledgement.
    if (this.#consumer === null || this.#consumer.isCancelling) this.#acknowledge();
    // The rest of the window may never be taken, and stored messages must not return with it.
    else this.#holding ??= setTimeout(() => this.#cancel(), this.#address.timeoutMilliseconds * idleShare).unref();
  }

  /** Stops reading the queue. */
  async closeChannel(): Promise<void> {
    this.#stopReading();
    await this.#ask({ kind: 'channel.close', ...closing }, 'channel.close-ok');
  }

  /** Never rejects. */
  async close(): Promise<void> {
    this.#stopReading();
    await this.#ask({ kind: 'connection.close', ...closing }, 'connection.close-ok').catch(() => {});
    this.destroy();
  }

  destroy(): void {
    this.#fail(new Error('the connection was closed'));
  }

  #cancel(): void {
    const consumer = this.#consumer;
    if (consumer === null || consumer.isCancelling) return;
    consumer.isCancelling = true;
    this.#send({ kind: 'basic.cancel', consumerTag: consumer.tag, nowait: false });
    this.#acknowledge();
  }

  #acknowledge(): void {
    clearTimeout(this.#holding);
    this.#holding = undefined;
    if (this.#settledTag > 0) this.#send({ kind: 'basic.ack', deliveryTag: this.#settledTag, multiple: true });
    this.#settledTag = 0;
  }

  /** Discards the messages that were not taken, and those that still arrive. */
  #stopReading(): void {
    this.#cancel();
    this.#isChannelOpen = false;
    this.#deliveries.length = 0;
    this.#waitingBytes = 0;
    this.#socket.resume();
  }

  /** Waits for a state. Rejects if the connection fails, or the broker sends nothing within the timeout. */
  async #until(isReached: () => boolean): Promise<void> {
    const { host, port, timeoutMilliseconds } = this.#address;
    const silence = setTimeout(
      () => this.#fail(new Error(`no AMQP response from ${host}:${port} for ${timeoutMilliseconds / 1000} seconds`)),
      timeoutMilliseconds,
    );
    try {
      for (; !isReached(); silence.refresh()) {
        if (this.#error !== null) throw this.#error;
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    } finally {
      clearTimeout(silence);
    }
  }

  #send(method: Method): void {
    if (this.#error === null) this.#socket.write(methodFrame(method));
  }

  #ask<Kind extends MethodName>(method: Method, kind: Kind): Promise<MethodOf<Kind>> {
    this.#send(method);
    return this.#next(kind);
  }

  async #next<Kind extends MethodName>(kind: Kind): Promise<MethodOf<Kind>> {
    const asking = { kind, answer: null as Method | null };
    this.#asking = asking;
    await this.#until(() => asking.answer !== null);
    return asking.answer as MethodOf<Kind>;
  }

  #method(method: Method): void {
    if (method.kind === 'basic.get-empty') this.#owed--;
    else if (method.kind === 'basic.cancel-ok') {
      this.#consumer = null;
      this.#owed = 0;
    } else if (method.kind === 'basic.cancel')
      this.#fail(new Error("the source broker cancelled the migration's consumer, which interrupted the move"));
    else if (method.kind === 'connection.close' || method.kind === 'channel.close') {
      if (method.kind === 'connection.close') this.#send({ kind: 'connection.close-ok' });
      this.#fail(new SourceRefusal(method.replyCode, method.replyText));
    } else if (this.#asking?.kind === method.kind) this.#asking.answer = method;
  }

  #add({ tag, payload, propertiesStart, bodyStart, bodyBytes }: Received): void {
    if (!this.#isChannelOpen || this.#error !== null) return;
    if (bodyBytes > bodyBytesMax)
      return this.#fail(new Error(`the source broker sent a message that is too large (${bodyBytes} bytes)`));
    if (--this.#owed === 0) this.#cancel();
    const [key, properties] = [payload.subarray(0, propertiesStart), payload.subarray(propertiesStart, bodyStart)];
    this.#deliveries.push({ tag, key, properties, body: [payload.subarray(bodyStart)], bodyBytes });
    this.#waitingBytes += bodyBytes + properties.length;
    if (this.#waitingBytes >= waitingBytesMax) this.#socket.pause();
  }

  #fail(error: Error): void {
    if (this.#error !== null) return;
    this.#error = error;
    clearInterval(this.#heartbeat);
    this.#wake();
    this.#socket.destroy();
  }
}
