// Types of queues and messages, for programs.

export interface QueueOptions {
  /** The queue is replicated, and survives restarts. Default: true. */
  readonly durable?: boolean | undefined;
  /** The queue is deleted when its last consumer leaves. Default: false. */
  readonly autoDelete?: boolean | undefined;
  /** The queue's arguments, in the same form as for AMQP clients: `{ 'x-max-priority': 5 }`. */
  readonly arguments?: Readonly<Record<string, unknown>> | undefined;
}

/** Text is sent as UTF-8, bytes as they are, anything else as JSON. */
export type Body = string | Uint8Array | object | number | boolean | null;

/** Headers of a message: JSON values by name. */
export type Headers = Readonly<Record<string, unknown>>;

export interface PublishOptions {
  /** The message is stored once, however often it is sent with this key within five minutes. Default: a new key for each call. */
  readonly idempotencyKey?: string | undefined;
  /** The content type. The default depends on the type of the body. */
  readonly contentType?: string | undefined;
  readonly headers?: Headers | undefined;
  /** The priority, from 0 to 255: higher priorities are delivered first, if the queue supports priorities. */
  readonly priority?: number | undefined;
  /** Messages of one group are processed in order, if the queue has ordered groups. */
  readonly group?: string | undefined;
  /** The message is delivered after this time. */
  readonly delayMilliseconds?: number | undefined;
  /** The message expires after this time. */
  readonly expirationMilliseconds?: number | undefined;
  readonly messageId?: string | undefined;
  readonly correlationId?: string | undefined;
  readonly replyTo?: string | undefined;
  readonly type?: string | undefined;
}

/** A message on the disks of a majority. */
export interface Published {
  /** The message's id, unique in its queue; null while the cluster is being upgraded to a release that has ids. */
  readonly id: string | null;
  /** An earlier message with the same idempotency key is stored, and has this id. */
  readonly isRepeat: boolean;
}
