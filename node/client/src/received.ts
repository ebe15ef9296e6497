// A received message, with methods that settle it. The message is leased to this client for a time, which its consumer extends.

import type { Headers } from './types.ts';

/** A message as the server describes it. */
export interface Description {
  readonly handle: string;
  readonly id: string;
  readonly redelivered: boolean;
  readonly failures: number;
  readonly exchange: string;
  readonly routing_key: string;
  readonly payload: string;
  readonly payload_encoding: 'string' | 'base64';
  readonly properties: {
    readonly content_type?: string;
    readonly headers?: Headers;
    readonly message_id?: string;
    readonly correlation_id?: string;
    readonly reply_to?: string;
    readonly type?: string;
  };
}

export interface NackOptions {
  /** The delay before the message is delivered again. Default: no delay. */
  readonly delayMilliseconds?: number | undefined;
  /** If false, the message is dead-lettered, or discarded if its queue has no dead-letter exchange. */
  readonly requeue?: boolean | undefined;
}

export interface Settler {
  ack(handle: string): Promise<void>;
  nack(handle: string, options: NackOptions): Promise<void>;
}

export class ReceivedMessage {
  /** The message's id, unique in its queue and the same at each delivery. */
  readonly id: string;
  readonly handle: string;
  readonly body: Buffer;
  readonly contentType: string | undefined;
  readonly headers: Headers;
  readonly messageId: string | undefined;
  readonly correlationId: string | undefined;
  readonly replyTo: string | undefined;
  readonly type: string | undefined;
  /** The exchange that the message was published to. */
  readonly exchange: string;
  readonly routingKey: string;
  /** The message was delivered before, perhaps to this program. */
  readonly isRedelivered: boolean;
  /** Earlier deliveries that failed, or whose lease ended. */
  readonly failures: number;
  readonly #settler: Settler;

  constructor(description: Description, settler: Settler) {
    const { properties, payload, payload_encoding: encoding } = description;
    this.id = description.id;
    this.handle = description.handle;
    this.body = Buffer.from(payload, encoding === 'string' ? 'utf8' : 'base64');
    this.contentType = properties.content_type;
    this.headers = properties.headers ?? {};
    this.messageId = properties.message_id;
    this.correlationId = properties.correlation_id;
    this.replyTo = properties.reply_to;
    this.type = properties.type;
    this.exchange = description.exchange;
    this.routingKey = description.routing_key;
    this.isRedelivered = description.redelivered;
    this.failures = description.failures;
    this.#settler = settler;
  }

  text(): string {
    return this.body.toString('utf8');
  }

  /** Throws a `SyntaxError` if the body is not valid JSON. */
  json<T = unknown>(): T {
    return JSON.parse(this.text());
  }

  /** Deletes the message from its queue. Rejects with `lease-lost` if another consumer has it, or may get it. */
  ack(): Promise<void> {
    return this.#settler.ack(this.handle);
  }

  /** Requeues the message. This counts as a failed delivery. */
  nack(options: NackOptions = {}): Promise<void> {
    return this.#settler.nack(this.handle, options);
  }
}
