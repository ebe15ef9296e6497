// The interface by which commands publish and take messages, and its implementation over the management API.

import type { Message, Received } from '../http-answers/index.ts';
import { type Api, pathOf } from './api.ts';

export interface OutgoingMessage {
  /** The routing key; for the default exchange (''), the name of a queue. */
  readonly routingKey: string;
  readonly properties: Readonly<Record<string, unknown>>;
  readonly body: Uint8Array;
}

/** `unroutable`: no queue matched. `problem`: why the message may not have been published. */
export type Outcome = 'confirmed' | 'unroutable' | { readonly problem: string };

export interface IncomingMessage {
  readonly body: Buffer;
  readonly exchange: string;
  readonly routingKey: string;
  readonly redelivered: boolean;
  readonly properties: Readonly<Record<string, unknown>>;
  /** Place of a record in its stream; absent for messages of queues. */
  readonly offset?: number;
  /** The partition is known if the record was read by the name of its topic. */
  readonly partition?: number;
}

/** Messages that are leased to this command. */
export interface Taken {
  readonly messages: readonly IncomingMessage[];
  /** Acknowledges the first `count` messages and returns the others to their queue. Call it once. Resolves with the reason why some will come again, or null. */
  settle(count: number): Promise<string | null>;
}

export interface MessageTransport {
  /** Publishes in order. Resolves when each message is on a majority's disks, or has failed. At most `publishedMax`. */
  publish(exchange: string, messages: readonly OutgoingMessage[]): Promise<readonly Outcome[]>;
  /** Reads the first messages, which stay as they are. */
  look(queue: string, count: number): Promise<readonly IncomingMessage[]>;
  /** Reads records of a stream. `next`: where to continue. `waitSeconds`: how long to wait for the first one. */
  read(
    stream: string,
    offset: string,
    count: number,
    waitSeconds: number,
  ): Promise<{ readonly messages: readonly IncomingMessage[]; readonly next: string }>;
  /** Takes messages. `waitSeconds`: how long to wait for the first one. */
  take(queue: string, count: number, waitSeconds: number): Promise<Taken>;
}

/** The most that one request publishes, unless a single message is larger. By default a node accepts 128 KiB of JSON (`http.value.bytes.max`). */
export const publishedMax = { messages: 500, bytes: 64 * 1024 };
/** The longest `waitSeconds`. */
export const waitSecondsMax = 20;
const slackMilliseconds = 15_000;
/** Messages that are not settled within this time return to their queue. */
const leaseSeconds = 60;

export class HttpTransport implements MessageTransport {
  readonly #api: Api;
  readonly #vhost: string;

  constructor(api: Api, vhost: string) {
    this.#api = api;
    this.#vhost = vhost;
  }

  async publish(exchange: string, messages: readonly OutgoingMessage[]): Promise<readonly Outcome[]> {
    const path = `${pathOf('exchanges', this.#vhost, exchange === '' ? 'amq.default' : exchange)}/publish`;
    const [first, ...others] = messages.map(({ routingKey, properties, body }) => ({
      routing_key: routingKey,
      properties,
      payload: Buffer.from(body.buffer, body.byteOffset, body.length).toString('base64'),
      payload_encoding: 'base64',
    }));
    if (first === undefined) return [];
    if (others.length === 0) return [outcomeOf((await this.#api.ask(path, { method: 'POST', body: first })).value)];
    const { status, value } = await this.#api.answer(path, { method: 'POST', body: { messages: [first, ...others] } });
    if (status === 200) return (value as { readonly messages: readonly unknown[] }).messages.map(outcomeOf);
    // Nothing was published. The node may have a lower limit or an earlier version, so try with halves. In the end a single message shows the real
    // problem.
    const half = messages.length >> 1;
    const before = await this.publish(exchange, messages.slice(0, half));
    const after = messages.slice(half);
    return before.every((outcome) => outcome === 'confirmed')
      ? [...before, ...(await this.publish(exchange, after))]
      : [...before, ...after.map(() => ({ problem: 'the message was not sent' }))];
  }

  async look(queue: string, count: number): Promise<readonly IncomingMessage[]> {
    const path = `${pathOf('queues', this.#vhost, queue)}/messages`;
    return (await this.#api.read<Message[]>(path, { count, encoding: 'base64' })).map(messageOf);
  }

  async read(stream: string, offset: string, count: number, waitSeconds: number) {
    const { value, headers } = await this.#api.ask(`${pathOf('queues', this.#vhost, stream)}/messages`, {
      query: { offset, count, wait_seconds: waitSeconds, encoding: 'base64' },
      milliseconds: waitSeconds * 1000 + slackMilliseconds,
    });
    return { messages: (value as readonly Message[]).map(messageOf), next: `${headers['x-next-offset']}` };
  }

  async take(queue: string, count: number, waitSeconds: number): Promise<Taken> {
    const path = pathOf('queues', this.#vhost, queue);
    const { value } = await this.#api.ask(`${path}/receive`, {
      method: 'POST',
      body: { count, wait_seconds: waitSeconds, lease_seconds: leaseSeconds, encoding: 'base64' },
      milliseconds: waitSeconds * 1000 + slackMilliseconds,
    });
    const { messages } = value as Received;
    const handles = messages.map(({ handle }) => handle);
    return { messages: messages.map(messageOf), settle: (settled) => this.#settle(path, handles, settled) };
  }

  async #settle(path: string, handles: readonly string[], count: number): Promise<string | null> {
    const [printed, rest] = [handles.slice(0, count), handles.slice(count)];
    // No program has seen these messages, so do not count a failed delivery.
    if (rest.length > 0)
      await this.#api.answer(`${path}/nack`, { method: 'POST', body: { handles: rest, failed: false } });
    if (printed.length === 0) return null;
    const { status, value } = await this.#api.answer(`${path}/ack`, { method: 'POST', body: { handles: printed } });
    if (status < 300) return null;
    return (Object(value) as { readonly reason?: string }).reason ?? `status ${status}`;
  }
}

function outcomeOf(row: unknown): Outcome {
  const { routed, reason = 'the node gave no reason' } = row as {
    readonly routed?: boolean;
    readonly reason?: string;
  };
  return routed === undefined ? { problem: reason } : routed ? 'confirmed' : 'unroutable';
}

const messageOf = (row: Message): IncomingMessage => ({
  body: Buffer.from(row.payload, row.payload_encoding === 'base64' ? 'base64' : 'utf8'),
  exchange: row.exchange,
  routingKey: row.routing_key,
  redelivered: row.redelivered,
  properties: row.properties,
  ...(row.offset === undefined ? {} : { offset: row.offset }),
});
