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
import {
  contentHeaderFixedBytes,
  encodeFrame,
  FrameReader,
  FrameType,
  heartbeatFrame,
  protocolHeader,
} from '../amqp-wire/frames.ts';
import { encodeMethod, type Method, type MethodName, readMethod } from '../amqp-wire/methods.ts';
import { readU64 } from '../message/bytes.ts';
import { encodeShortString } from '../message/table.ts';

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
/** A consumer that gets no message for this share of the timeout is cancelled: the counted messages have expired, or others took them. */
const idleShare = 1 / 6;
/** Reading from the socket pauses when this many bytes were not taken yet. */
const waitingBytesMax = 16 * 1024 * 1024;

const closing = { replyCode: 200, replyText: '', classId: 0, methodId: 0 };

type MethodOf<Kind extends MethodName> = Extract<Method, { readonly kind: Kind }>;

/** Connects to the other broker. `name`: the name of this connection in its list. `signal` destroys the connection. */
export async function openSource(
  address: SourceAddress,
  vhost: string,
  name: string,
  signal: AbortSignal,
): Promise<AmqpSource> {
  const { host, port, isSecure, authorities } = address;
  const socket = isSecure
    ? connectSecurely({ host, port, servername: host, ...(authorities === undefined ? {} : { ca: authorities }) })
    : connectPlainly({ host, port });
  const source = new AmqpSource(addAbortSignal(signal, socket), address);
  try {
    await source.open(vhost, name);
    return source;
  } catch (error) {
    source.destroy();
    throw error;
  }
}

interface Unfinished {
  readonly tag: number;
  readonly key: Buffer;
  properties: Buffer;
  /** Bytes of the body that have not arrived; -1: the content header has not arrived either. */
  missing: number;
  bodyBytes: number;
  readonly body: Buffer[];
}

export class AmqpSource {
  readonly #socket: Socket;
  readonly #address: SourceAddress;
  readonly #reader: FrameReader;
  readonly #deliveries: Delivery[] = [];
  readonly #heartbeat: NodeJS.Timeout;
  #waitingBytes = 0;
  #unfinished: Unfinished | null = null;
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
    this.#reader = new FrameReader(frameBytesMax, {
      protocolHeader: () => {},
      frame: (type, _channel, bytes, start, end) => this.#frame(type, bytes, start, end),
      chunkDone: () => {},
      broken: (error) => this.#fail(error),
    });
    // The reader expects what clients send first; servers send no header of their own.
    this.#reader.push(protocolHeader);
    socket.setNoDelay(true);
    socket.on('data', (chunk: Buffer) => {
      this.#reader.push(chunk);
      // A heartbeat is no answer.
      if (!chunk.equals(heartbeatFrame)) this.#wake();
    });
    socket.on('error', (error) => this.#fail(error));
    socket.on('close', () => this.#fail(new Error('the connection ended')));
    this.#heartbeat = setInterval(() => socket.write(heartbeatFrame), address.timeoutMilliseconds / 4);
  }

  async open(vhost: string, name: string): Promise<void> {
    const { host, port, user, password, timeoutMilliseconds, targetId } = this.#address;
    this.#socket.write(protocolHeader);
    const { serverProperties } = await this.#next('connection.start');
    if (targetId !== undefined && serverProperties.cluster_id === targetId)
      throw new Error(
        `${host}:${port} is a node of the cluster to fill: --from-amqp must name the other broker's address for AMQP`,
      );
    const clientProperties = {
      product: 'Warren',
      connection_name: name,
      capabilities: { table: { consumer_cancel_notify: true, 'basic.nack': true, authentication_failure_close: true } },
    };
    const response = Buffer.from(`\0${user}\0${password}`);
    const login = {
      kind: 'connection.start-ok',
      clientProperties,
      mechanism: 'PLAIN',
      response,
      locale: 'en_US',
    } as const;
    const tune = await this.#ask(0, login, 'connection.tune');
    const frameMax = tune.frameMax === 0 ? frameBytesMax : Math.min(tune.frameMax, frameBytesMax);
    const heartbeat = Math.ceil(timeoutMilliseconds / 2000);
    this.#send(0, { kind: 'connection.tune-ok', channelMax: 1, frameMax, heartbeat });
    const opening = { kind: 'connection.open', virtualHost: vhost, reserved1: '', reserved2: false } as const;
    await this.#ask(0, opening, 'connection.open-ok');
  }

  /** Counts a queue. Rejects with a `SourceRefusal` if the broker does not allow it. */
  async count(queue: string): Promise<QueueCount> {
    if (!this.#isChannelOpen) await this.#ask(1, { kind: 'channel.open', reserved1: '' }, 'channel.open-ok');
    this.#isChannelOpen = true;
    const flags = { passive: true, durable: false, exclusive: false, autoDelete: false, nowait: false };
    const declare = { kind: 'queue.declare', ticket: 0, queue, ...flags, arguments: {} } as const;
    const { messageCount, consumerCount } = await this.#ask(1, declare, 'queue.declare-ok');
    return { ready: messageCount, consumers: consumerCount };
  }

  /** Requests at most `count` messages of a counted queue, without becoming its consumer. */
  get(queue: string, count: number): void {
    this.#owed = count;
    for (let sent = 0; sent < count; sent++) this.#send(1, { kind: 'basic.get', ticket: 0, queue, noAck: false });
  }

  /** Requests at most `count` messages of a counted queue as a consumer, which is faster. The consumer is cancelled when they have arrived. */
  async consume(queue: string, count: number): Promise<void> {
    await this.#ask(1, { kind: 'basic.qos', prefetchSize: 0, prefetchCount: count, global: false }, 'basic.qos-ok');
    const tag = `migration ${++this.#consumerCount}`;
    this.#owed = count;
    this.#consumer = { tag, isCancelling: false };
    const flags = { noLocal: false, noAck: false, exclusive: false, nowait: false };
    this.#send(1, { kind: 'basic.consume', ticket: 0, queue, consumerTag: tag, ...flags, arguments: {} });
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
    await this.#ask(1, { kind: 'channel.close', ...closing }, 'channel.close-ok');
  }

  /** Never rejects. */
  async close(): Promise<void> {
    this.#stopReading();
    await this.#ask(0, { kind: 'connection.close', ...closing }, 'connection.close-ok').catch(() => {});
    this.destroy();
  }

  destroy(): void {
    this.#fail(new Error('the connection was closed'));
  }

  #cancel(): void {
    const consumer = this.#consumer;
    if (consumer === null || consumer.isCancelling) return;
    consumer.isCancelling = true;
    this.#send(1, { kind: 'basic.cancel', consumerTag: consumer.tag, nowait: false });
    this.#acknowledge();
  }

  #acknowledge(): void {
    clearTimeout(this.#holding);
    this.#holding = undefined;
    if (this.#settledTag > 0) this.#send(1, { kind: 'basic.ack', deliveryTag: this.#settledTag, multiple: true });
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
      () => this.#fail(new Error(`no AMQP answer from ${host}:${port} for ${timeoutMilliseconds / 1000} seconds`)),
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

  #send(channel: number, method: Method): void {
    if (this.#error === null) this.#socket.write(encodeFrame(FrameType.method, channel, encodeMethod(method)));
  }

  #ask<Kind extends MethodName>(channel: number, method: Method, kind: Kind): Promise<MethodOf<Kind>> {
    this.#send(channel, method);
    return this.#next(kind);
  }

  async #next<Kind extends MethodName>(kind: Kind): Promise<MethodOf<Kind>> {
    const asking = { kind, answer: null as Method | null };
    this.#asking = asking;
    await this.#until(() => asking.answer !== null);
    return asking.answer as MethodOf<Kind>;
  }

  #frame(type: number, bytes: Buffer, start: number, end: number): void {
    if (type === FrameType.header) this.#header(bytes, start, end);
    else if (type === FrameType.body) this.#body(Buffer.from(bytes.subarray(start, end)));
    else if (type === FrameType.method) {
      const method = readMethod(bytes, start, end);
      if (typeof method === 'string') this.#fail(new Error(`the broker sent a method that is ${method}`));
      else this.#method(method);
    }
  }

  #method(method: Method): void {
    if (method.kind === 'basic.deliver' || method.kind === 'basic.get-ok') {
      const key = Buffer.concat([encodeShortString(method.exchange), encodeShortString(method.routingKey)]);
      this.#unfinished = { tag: method.deliveryTag, key, properties: key, missing: -1, bodyBytes: 0, body: [] };
    } else if (method.kind === 'basic.get-empty') this.#owed--;
    else if (method.kind === 'basic.cancel-ok') {
      this.#consumer = null;
      this.#owed = 0;
    } else if (method.kind === 'basic.cancel') this.#fail(new Error('the broker cancelled the consumer'));
    else if (method.kind === 'connection.close' || method.kind === 'channel.close') {
      if (method.kind === 'connection.close') this.#send(0, { kind: 'connection.close-ok' });
      this.#fail(new SourceRefusal(method.replyCode, method.replyText));
    } else if (this.#asking?.kind === method.kind) this.#asking.answer = method;
  }

  #header(bytes: Buffer, start: number, end: number): void {
    const unfinished = this.#unfinished;
    if (unfinished === null) return;
    unfinished.missing = unfinished.bodyBytes = readU64(bytes, start + 4);
    unfinished.properties = Buffer.from(bytes.subarray(start + contentHeaderFixedBytes, end));
    this.#finish(unfinished);
  }

  #body(piece: Buffer): void {
    const unfinished = this.#unfinished;
    if (unfinished === null) return;
    unfinished.body.push(piece);
    unfinished.missing -= piece.length;
    this.#finish(unfinished);
  }

  #finish(unfinished: Unfinished): void {
    if (unfinished.missing > 0) return;
    this.#unfinished = null;
    if (!this.#isChannelOpen) return;
    if (--this.#owed === 0) this.#cancel();
    this.#deliveries.push(unfinished);
    this.#waitingBytes += unfinished.bodyBytes + unfinished.properties.length;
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
