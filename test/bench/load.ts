// One measured run: publishers with a window of unconfirmed messages, consumers that acknowledge, queues created before and deleted after. The sender
// writes many copies of one prepared message at once; the receiver counts. For each connection both keep only counters and a ring of sending times.

import { Client } from './client.ts';
import { Histogram, type Percentiles } from './histogram.ts';

export interface LoadOptions {
  /** Publisher i uses URL i; consumer i uses the URL after it. */
  readonly urls: readonly string[];
  readonly bodyBytes: number;
  readonly messages: number;
  /** Unconfirmed messages per publisher. */
  readonly window: number;
  /** Unsettled messages per consumer. */
  readonly prefetch: number;
  readonly publishers: number;
  /** Number of consumers; 0: publish only. */
  readonly consumers: number;
  /** Publisher i sends to queue i, modulo. */
  readonly queues: number;
  readonly queueType: string;
  /** Queues keep ordered groups, and each message has one of fifty groups and a deduplication id of its own. */
  readonly isGrouped?: boolean;
  /** Called periodically with the number of finished messages. */
  readonly onProgress?: (done: number) => void;
}

export interface LoadResult {
  readonly messages: number;
  readonly seconds: number;
  /** Messages a second until all were confirmed, and delivered if there are consumers. */
  readonly messagesPerSecond: number;
  readonly megabytesPerSecond: number;
  /** Messages a second until the last confirm, without regard to consumers. */
  readonly confirmedPerSecond: number;
  readonly confirmMilliseconds: Percentiles;
  readonly refused: number;
  readonly redelivered: number;
}

const blockBytes = 65_536;
/** Queues of this type cannot be purged. */
const stream = 'stream';
/** Stands in a message where its deduplication id will be. */
const noId = '############';
let runs = 0;

/** Returns names that no earlier run used. */
export function queueNames(count: number): string[] {
  runs++;
  return Array.from({ length: count }, (_, i) => `bench-${process.pid}-${runs}-${i}`);
}

export async function prepareQueues(
  client: Client,
  queues: readonly string[],
  queueType: string,
  isGrouped = false,
): Promise<void> {
  const type = queueType === '' ? {} : { 'x-queue-type': queueType };
  for (const queue of queues) {
    await client.declareQueue(queue, isGrouped ? { ...type, 'x-message-groups': true } : type);
    if (queueType !== stream) await client.purgeQueue(queue);
  }
}

export async function removeQueues(client: Client, queues: readonly string[], queueType = ''): Promise<void> {
  for (const queue of queues) {
    if (queueType !== stream) await client.purgeQueue(queue);
    client.deleteQueue(queue);
  }
  await client.close();
}

/** Runs once with new queues. */
export async function runLoad(options: LoadOptions): Promise<LoadResult> {
  const queues = queueNames(options.queues);
  const setup = await Client.connect(options.urls[0]!);
  await prepareQueues(setup, queues, options.queueType, options.isGrouped);
  try {
    return await drive(options, queues);
  } finally {
    await removeQueues(setup, queues, options.queueType);
  }
}

/** Runs once with existing, empty queues. */
export async function drive(options: LoadOptions, queues: readonly string[]): Promise<LoadResult> {
  const { urls } = options;
  const confirmTimes = new Histogram();
  const consumers: Consumer[] = [];
  const publishers: Publisher[] = [];
  for (let i = 0; i < options.consumers; i++) {
    const client = await Client.connect(urls[(i + 1) % urls.length]!);
    consumers.push(new Consumer(client));
    await client.consume(queues[i % queues.length]!, options.prefetch);
  }
  for (let i = 0; i < options.publishers; i++) {
    const client = await Client.connect(urls[i % urls.length]!);
    await client.selectConfirms();
    publishers.push(new Publisher(client, queues[i % queues.length]!, share(options, i), options, confirmTimes));
  }
  const measured: readonly { readonly done: number }[] = options.consumers > 0 ? consumers : publishers;
  const progress = setInterval(() => options.onProgress?.(sum(measured, (side) => side.done)), 200);
  try {
    const started = performance.now();
    const delivered = allDelivered(consumers, sum(countPerQueue(options).slice(0, consumers.length), Number));
    await Promise.all(publishers.map((publisher) => publisher.run()));
    const confirmedSeconds = (performance.now() - started) / 1000;
    await delivered;
    const seconds = (performance.now() - started) / 1000;
    return {
      messages: options.messages,
      seconds,
      messagesPerSecond: options.messages / seconds,
      megabytesPerSecond: (options.messages * options.bodyBytes) / seconds / 1e6,
      confirmedPerSecond: options.messages / confirmedSeconds,
      confirmMilliseconds: confirmTimes.percentiles() ?? { p50: 0, p99: 0, p999: 0, max: 0 },
      refused: sum(publishers, (publisher) => publisher.refused),
      redelivered: sum(consumers, (consumer) => consumer.redelivered),
    };
  } finally {
    clearInterval(progress);
    await Promise.all([...publishers, ...consumers].map((side) => side.client.close()));
  }
}

/** Sends `count` messages, with at most `window` of them unconfirmed. */
export class Publisher {
  readonly client: Client;
  readonly #block: Buffer;
  readonly #messageBytes: number;
  readonly #messagesPerBlock: number;
  /** Where each message of a block has its deduplication id; -1: nowhere. */
  readonly #idAt: number;
  readonly #count: number;
  readonly #window: number;
  readonly #times: Histogram;
  /** Sending time of each tag, modulo the size; NaN once confirmed. Limits how late a confirm may be. */
  readonly #sentAt: Float64Array;
  #sent = 0;
  /** The last confirmed tag: all tags before it are confirmed too. */
  #settled = 0;
  #resolve: () => void = () => {};
  done = 0;
  refused = 0;

  constructor(
    client: Client,
    queue: string,
    count: number,
    options: Pick<LoadOptions, 'bodyBytes' | 'window' | 'isGrouped'> & { readonly expiration?: string },
    times: Histogram,
  ) {
    this.client = client;
    const prepared = (i: number) => {
      const headers = { 'x-group-id': `group-${10 + (i % 50)}`, 'x-deduplication-id': noId };
      return client.prepare(queue, options.bodyBytes, options.expiration, options.isGrouped ? headers : undefined);
    };
    const message = prepared(0);
    this.#idAt = message.indexOf(noId);
    this.#messageBytes = message.length;
    this.#messagesPerBlock = Math.max(1, Math.floor(blockBytes / message.length));
    this.#block = Buffer.concat(Array.from({ length: this.#messagesPerBlock }, (_, i) => prepared(i)));
    this.#count = count;
    this.#window = options.window;
    this.#times = times;
    this.#sentAt = new Float64Array(2 ** Math.ceil(Math.log2(options.window * 4)));
  }

  run(): Promise<void> {
    this.client.onConfirm = (tag, multiple, ok) => this.#confirmed(tag, multiple, ok);
    this.client.onTurn = () => this.#pump();
    this.client.onDrain = () => this.#pump();
    return new Promise((resolve, reject) => {
      this.client.onLost = reject;
      this.#resolve = resolve;
      if (this.#count === 0) resolve();
      else this.#pump();
    });
  }

  #pump(): void {
    const ringSize = this.#sentAt.length;
    let room = Math.min(
      this.#count - this.#sent,
      this.#window - (this.#sent - this.done),
      ringSize - (this.#sent - this.#settled),
    );
    while (room > 0 && this.client.writable) {
      const messages = Math.min(room, this.#messagesPerBlock);
      const now = performance.now();
      for (let i = 0; i < messages; i++) this.#sentAt[++this.#sent & (ringSize - 1)] = now;
      this.client.write(this.#part(messages));
      room -= messages;
    }
  }

  /** The first messages of the block, each with an id of its own if they have ids. */
  #part(messages: number): Buffer {
    const part = this.#block.subarray(0, messages * this.#messageBytes);
    if (this.#idAt < 0) return part;
    const copy = Buffer.from(part);
    for (let i = 0; i < messages; i++) {
      const id = `${this.#sent - i}`.padStart(noId.length, '0');
      copy.write(id, i * this.#messageBytes + this.#idAt, 'latin1');
    }
    return copy;
  }

  #confirmed(tag: number, multiple: boolean, ok: boolean): void {
    const now = performance.now();
    const mask = this.#sentAt.length - 1;
    let first = multiple ? this.#settled + 1 : tag;
    while (first <= tag) {
      const sentAt = this.#sentAt[first & mask]!;
      let next = first;
      while (next <= tag && Object.is(this.#sentAt[next & mask], sentAt)) this.#sentAt[next++ & mask] = Number.NaN;
      const count = next - first;
      if (!Number.isNaN(sentAt)) {
        this.#times.record(now - sentAt, count);
        this.done += count;
        if (!ok) this.refused += count;
      }
      first = next;
    }
    if (multiple) this.#settled = Math.max(this.#settled, tag);
    while (this.#settled < this.#sent && Number.isNaN(this.#sentAt[(this.#settled + 1) & mask]!)) this.#settled++;
    if (this.done === this.#count) this.#resolve();
  }
}

/** Acknowledges everything received, once per turn of the event loop. */
class Consumer {
  readonly client: Client;
  #lastTag = 0;
  #settling = false;
  done = 0;
  redelivered = 0;
  onDone: () => void = () => {};

  constructor(client: Client) {
    this.client = client;
    client.onDelivery = (deliveryTag, redelivered) => {
      this.#lastTag = deliveryTag;
      this.done++;
      if (redelivered) this.redelivered++;
    };
    client.onTurn = () => {
      if (this.#settling || this.#lastTag === 0) return;
      this.#settling = true;
      setImmediate(() => this.#settle());
    };
  }

  #settle(): void {
    this.#settling = false;
    if (this.#lastTag === 0) return;
    this.client.settleUpTo(this.#lastTag);
    this.#lastTag = 0;
    this.onDone();
  }
}

function allDelivered(consumers: readonly Consumer[], wanted: number): Promise<void> {
  return new Promise((resolve, reject) => {
    if (wanted === 0) resolve();
    for (const consumer of consumers) {
      consumer.client.onLost = reject;
      consumer.onDone = () => {
        if (sum(consumers, (one) => one.done) >= wanted) resolve();
      };
    }
  });
}

/** Returns the number of messages that publisher `i` sends. */
function share(options: LoadOptions, i: number): number {
  return Math.floor(options.messages / options.publishers) + (i < options.messages % options.publishers ? 1 : 0);
}

function countPerQueue(options: LoadOptions): number[] {
  const counts = new Array<number>(options.queues).fill(0);
  for (let i = 0; i < options.publishers; i++) counts[i % options.queues]! += share(options, i);
  return counts;
}

function sum<T>(items: readonly T[], value: (item: T) => number): number {
  return items.reduce((total, item) => total + value(item), 0);
}
