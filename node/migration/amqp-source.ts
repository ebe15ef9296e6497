// Reads the queues of another broker as an AMQP 0-9-1 client. Properties and bodies are passed on byte for byte.
//
//   open ──► consume ──► take (again and again) ──► settle ──► cancel ──► consume the next queue …
//
// State owned: a socket, one channel, the deliveries that were not taken. Invariant: deliveries are taken in the order of the queue; what is not settled
// when the connection ends returns to its place there.

import { connect as connectPlainly, type Socket } from 'node:net';
import { connect as connectSecurely } from 'node:tls';
import {
  contentHeaderFixedBytes,
  encodeFrame,
  FrameReader,
  FrameType,
  heartbeatFrame,
  protocolHeader,
} from '../amqp/frames.ts';
import { encodeMethod, type Method, type MethodName, readMethod } from '../amqp/methods.ts';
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

const openMilliseconds = 15_000;
const heartbeatSeconds = 20;
const frameBytesMax = 131_072;
/** The most unacknowledged messages that the other broker sends ahead. */
const prefetch = 2_000;
/** Reading from the socket pauses when this many bytes were not taken yet. */
const waitingBytesMax = 16 * 1024 * 1024;

/** Connects to the other broker. `name`: the name of this connection in its list. */
export async function openSource(address: SourceAddress, vhost: string, name: string): Promise<AmqpSource> {
  const { host, port, isSecure, authorities } = address;
  const socket = isSecure
    ? connectSecurely({ host, port, servername: host, ...(authorities === undefined ? {} : { ca: authorities }) })
    : connectPlainly({ host, port });
  const source = new AmqpSource(socket);
  const timer = setTimeout(
    () => socket.destroy(new Error(`${host}:${port} does not answer as an AMQP broker`)),
    openMilliseconds,
  );
  try {
    await source.open(address, vhost, name);
    return source;
  } catch (error) {
    source.destroy();
    throw error;
  } finally {
    clearTimeout(timer);
  }
}

interface Waiting {
  readonly kinds: readonly MethodName[];
  readonly resolve: (method: Method) => void;
  readonly reject: (error: Error) => void;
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
  readonly #reader: FrameReader;
  readonly #deliveries: Delivery[] = [];
  readonly #heartbeat: NodeJS.Timeout;
  #waitingBytes = 0;
  #unfinished: Unfinished | null = null;
  #asking: Waiting | null = null;
  #error: Error | null = null;
  /** Resumes a waiting `take`. */
  #arrived: () => void = () => {};
  #isChannelOpen = false;
  #isCancelled = false;

  constructor(socket: Socket) {
    this.#socket = socket;
    this.#reader = new FrameReader(frameBytesMax, {
      protocolHeader: () => {},
      frame: (type, _channel, bytes, start, end) => this.#frame(type, bytes, start, end),
      chunkDone: () => {},
      broken: (error) => this.#fail(error),
    });
    // The reader expects what clients send first; servers send no header of their own.
    this.#reader.push(protocolHeader);
    socket.setNoDelay(true);
    socket.on('data', (chunk: Buffer) => this.#reader.push(chunk));
    socket.on('error', (error) => this.#fail(error));
    socket.on('close', () => this.#fail(new Error('the connection ended')));
    socket.setTimeout(3 * heartbeatSeconds * 1000, () => socket.destroy(new Error('the broker is silent')));
    this.#heartbeat = setInterval(() => socket.write(heartbeatFrame), (heartbeatSeconds * 1000) / 2);
  }

  async open({ user, password }: SourceAddress, vhost: string, name: string): Promise<void> {
    this.#socket.write(protocolHeader);
    await this.#next('connection.start');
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
    if (tune.kind !== 'connection.tune') return;
    const frameMax = tune.frameMax === 0 ? frameBytesMax : Math.min(tune.frameMax, frameBytesMax);
    this.#send(0, { kind: 'connection.tune-ok', channelMax: 1, frameMax, heartbeat: heartbeatSeconds });
    const opening = { kind: 'connection.open', virtualHost: vhost, reserved1: '', reserved2: false } as const;
    await this.#ask(0, opening, 'connection.open-ok');
  }

  /** Starts to read a queue. Rejects with a `SourceRefusal` if the broker does not allow it; another queue may be tried then. */
  async consume(queue: string): Promise<void> {
    await this.#openChannel();
    this.#isCancelled = false;
    await this.#ask(1, { kind: 'basic.qos', prefetchSize: 0, prefetchCount: prefetch, global: false }, 'basic.qos-ok');
    await this.#ask(
      1,
      {
        kind: 'basic.consume',
        ticket: 0,
        queue,
        consumerTag: 'migration',
        noLocal: false,
        noAck: false,
        exclusive: false,
        nowait: false,
        arguments: {},
      },
      'basic.consume-ok',
    );
  }

  /** Returns the number of ready messages in a queue. */
  async count(queue: string): Promise<number> {
    await this.#openChannel();
    const flags = { passive: true, durable: false, exclusive: false, autoDelete: false, nowait: false };
    const declare = { kind: 'queue.declare', ticket: 0, queue, ...flags, arguments: {} } as const;
    const state = await this.#ask(1, declare, 'queue.declare-ok');
    return state.kind === 'queue.declare-ok' ? state.messageCount : 0;
  }

  /**
   * Takes the next messages: at most `count`, and at most `bytes` unless the first one is larger. Resolves with none if none comes within the time, or the
   * queue is gone.
   */
  async take(count: number, bytes: number, milliseconds: number): Promise<readonly Delivery[]> {
    if (this.#deliveries.length === 0 && !this.#isCancelled) await this.#arrival(milliseconds);
    if (this.#error !== null) throw this.#error;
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

  /** Deletes the taken messages up to this tag from their queue. Throws if they have returned to it. */
  settle(tag: number): void {
    if (!this.#isChannelOpen) throw new Error('the broker took its messages back');
    this.#send(1, { kind: 'basic.ack', deliveryTag: tag, multiple: true });
  }

  /** Stops reading the queue. Messages that were not settled return to their places. */
  async cancel(): Promise<void> {
    if (!this.#isChannelOpen) return;
    this.#isChannelOpen = false;
    this.#socket.resume();
    const close = { kind: 'channel.close', replyCode: 200, replyText: '', classId: 0, methodId: 0 } as const;
    await this.#ask(1, close, 'channel.close-ok');
    this.#forget();
  }

  async close(): Promise<void> {
    const close = { kind: 'connection.close', replyCode: 200, replyText: '', classId: 0, methodId: 0 } as const;
    if (this.#error === null) await this.#ask(0, close, 'connection.close-ok').catch(() => {});
    this.destroy();
  }

  destroy(): void {
    clearInterval(this.#heartbeat);
    this.#socket.destroy();
  }

  async #openChannel(): Promise<void> {
    if (this.#isChannelOpen) return;
    await this.#ask(1, { kind: 'channel.open', reserved1: '' }, 'channel.open-ok');
    this.#isChannelOpen = true;
  }

  #forget(): void {
    this.#deliveries.length = 0;
    this.#waitingBytes = 0;
    this.#unfinished = null;
  }

  #arrival(milliseconds: number): Promise<void> {
    if (this.#error !== null) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, milliseconds);
      this.#arrived = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  #send(channel: number, method: Method): void {
    this.#socket.write(encodeFrame(FrameType.method, channel, encodeMethod(method)));
  }

  #ask(channel: number, method: Method, ...kinds: MethodName[]): Promise<Method> {
    const answer = this.#next(...kinds);
    this.#send(channel, method);
    return answer;
  }

  #next(...kinds: MethodName[]): Promise<Method> {
    if (this.#error !== null) return Promise.reject(this.#error);
    return new Promise((resolve, reject) => {
      this.#asking = { kinds, resolve, reject };
    });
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
    if (method.kind === 'basic.deliver') {
      const key = Buffer.concat([encodeShortString(method.exchange), encodeShortString(method.routingKey)]);
      this.#unfinished = { tag: method.deliveryTag, key, properties: key, missing: -1, bodyBytes: 0, body: [] };
    } else if (method.kind === 'basic.cancel') {
      this.#isCancelled = true;
      this.#arrived();
    } else if (method.kind === 'connection.close') {
      this.#send(0, { kind: 'connection.close-ok' });
      this.#fail(new SourceRefusal(method.replyCode, method.replyText));
    } else if (method.kind === 'channel.close') {
      this.#send(1, { kind: 'channel.close-ok' });
      this.#isChannelOpen = false;
      this.#isCancelled = true;
      this.#forget();
      this.#answer()?.reject(new SourceRefusal(method.replyCode, method.replyText));
      this.#arrived();
    } else if (this.#asking?.kinds.includes(method.kind)) this.#answer()?.resolve(method);
  }

  #answer(): Waiting | null {
    const asking = this.#asking;
    this.#asking = null;
    return asking;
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
    this.#deliveries.push(unfinished);
    this.#waitingBytes += unfinished.bodyBytes + unfinished.properties.length;
    if (this.#waitingBytes >= waitingBytesMax) this.#socket.pause();
    this.#arrived();
  }

  #fail(error: Error): void {
    if (this.#error !== null) return;
    this.#error = error;
    clearInterval(this.#heartbeat);
    this.#answer()?.reject(error);
    this.#arrived();
    this.#socket.destroy();
  }
}
