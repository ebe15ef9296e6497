// A stream under the faults of a run: a publisher and a reader at every node. Each reader begins with the first record, and continues where it was
// after every fault. At the end all of them must have read the whole stream.
//
// State owned: the clients, and the place of each reader.

import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelModel, ConsumeMessage } from 'amqplib';
import type { Violation } from '../test/history/violations.ts';
import { amqpConnector, Client, leaveConnection, openConnection } from './client.ts';
import { StreamJudge } from './stream-judge.ts';

export interface StreamLoadOptions {
  /** AMQP addresses, one per node. */
  readonly urls: readonly string[];
  readonly name: string;
  /** The queue that the publishers fill, if shovels bring its messages to the stream. */
  readonly entrance?: string;
  /** The size to which spaces fill a publisher's record of this number. */
  readonly bytesOf?: (number: number) => number;
  /** Records per second of each publisher. */
  readonly rate: number;
  readonly heartbeatSeconds: number;
  /** Returns false to pause the publishers. */
  readonly mayPublish: () => boolean;
}

export interface StreamReport {
  /** Distinct records that were read. */
  readonly seen: number;
  readonly violations: readonly Violation[];
  /** Why the stream was not read to its end through every node; null: it was. */
  readonly incomplete: string | null;
}

const tickMilliseconds = 10;
const windowMax = 100;
const prefetch = 200;
const answerMillisecondsMax = 20_000;
/** A run with fewer records proves nothing. */
const recordsMin = 100;
const readMillisecondsMax = 60_000;
/** Confirmed records are awaited for this long after every reader has come to the end. */
const missingMillisecondsMax = 10_000;

interface Reader {
  readonly client: Client;
  /** The offset of the next record. */
  next: number;
}

export class StreamLoad {
  readonly #options: StreamLoadOptions;
  readonly #judge: StreamJudge;
  readonly #publishers: readonly Client[];
  readonly #readers: readonly Reader[];

  static async start(options: StreamLoadOptions): Promise<StreamLoad> {
    const connection = await openConnection(options.urls[0]!, options.heartbeatSeconds);
    const channel = await connection.createChannel();
    await channel.assertQueue(options.name, { durable: true, arguments: { 'x-queue-type': 'stream' } });
    await connection.close();
    return new StreamLoad(options);
  }

  private constructor(options: StreamLoadOptions) {
    this.#options = options;
    this.#judge = new StreamJudge(options.name);
    const { urls, heartbeatSeconds } = options;
    const client = (url: string, session: (connection: ChannelModel) => Promise<void>) =>
      new Client(amqpConnector, () => url, heartbeatSeconds, session);
    this.#publishers = urls.map((url, i) => {
      let sessions = 0;
      return client(url, (connection) => this.#publish(connection, `p${i + 1}.${sessions++}`, i));
    });
    this.#readers = urls.map((url, i) => {
      const reader: Reader = { client: client(url, (connection) => this.#read(connection, reader, i)), next: 0 };
      return reader;
    });
  }

  get reconnects(): number {
    return [...this.#publishers, ...this.#readers.map(({ client }) => client)].reduce(
      (sum, client) => sum + client.reconnects,
      0,
    );
  }

  drop(): void {
    for (const client of this.#publishers) client.drop();
    for (const { client } of this.#readers) client.drop();
  }

  async stopPublishing(): Promise<void> {
    await Promise.all(this.#publishers.map((client) => client.stop()));
  }
  async stopReading(): Promise<void> {
    await Promise.all(this.#readers.map(({ client }) => client.stop()));
  }

  /** Stops the load, and waits until every reader has come to the end. */
  async finish(signal?: AbortSignal): Promise<StreamReport> {
    await this.stopPublishing();
    const deadline = performance.now() + readMillisecondsMax;
    let incomplete: string | null = null;
    let seen = 0;
    let endedAt: number | null = null;
    for (; incomplete === null; await sleep(10 * tickMilliseconds)) {
      const ends = await Promise.all(this.#options.urls.map((url) => this.#countAt(url)));
      const areAtEnd = ends.every((end, i) => end !== null && this.#readers[i]!.next >= end);
      endedAt = areAtEnd && seen === this.#judge.seen ? (endedAt ?? performance.now()) : null;
      seen = this.#judge.seen;
      const isDue = endedAt !== null && performance.now() - endedAt > missingMillisecondsMax;
      if (areAtEnd && (this.#judge.awaited === 0 || isDue)) break;
      if (signal?.aborted === true) incomplete = 'the run was interrupted before all remaining messages were consumed';
      else if (performance.now() > deadline)
        incomplete = 'timed out while reading the stream: on at least one node, the reader did not reach the end';
    }
    await this.stopReading();
    if (incomplete === null) this.#judge.finish();
    if (seen < recordsMin) incomplete ??= `too little traffic to check: only ${seen} records of the stream were read`;
    return { seen, violations: this.#judge.violations, incomplete };
  }

  /** The number of records, as a node counts them; null: no answer. */
  async #countAt(url: string): Promise<number | null> {
    try {
      const connection = await openConnection(url, this.#options.heartbeatSeconds);
      try {
        const channel = await connection.createChannel();
        channel.on('error', () => {});
        return (await channel.checkQueue(this.#options.name)).messageCount;
      } finally {
        await leaveConnection(connection);
      }
    } catch {
      return null;
    }
  }

  async #publish(connection: ChannelModel, session: string, index: number): Promise<void> {
    const { name, entrance = name, bytesOf, rate, mayPublish } = this.#options;
    const client = this.#publishers[index]!;
    const channel = await connection.createConfirmChannel();
    let isOver = false;
    let unanswered = 0;
    const end = () => {
      isOver = true;
    };
    connection.on('close', end);
    channel.on('error', () => {});
    channel.on('close', end);
    const started = performance.now();
    let [sent, number] = [0, 0];
    for (; !isOver && !client.isStopping; await sleep(tickMilliseconds)) {
      const due = ((performance.now() - started) / 1000) * rate;
      while (sent < due && unanswered < windowMax && mayPublish() && !isOver) {
        const id = `${session}:${number++}`;
        const body = Buffer.from(id.padEnd(bytesOf?.(number) ?? 0));
        this.#judge.sent(id);
        sent++;
        unanswered++;
        channel.sendToQueue(entrance, body, { persistent: true }, (error: Error | null) => {
          unanswered--;
          if (!error) this.#judge.confirmed(id);
        });
      }
      // Skip records that could not be sent in time, or a flood would follow each stall.
      sent = Math.max(sent, due - windowMax);
    }
    const deadline = performance.now() + answerMillisecondsMax;
    while (unanswered > 0 && !isOver && performance.now() < deadline) await sleep(tickMilliseconds);
  }

  async #read(connection: ChannelModel, reader: Reader, index: number): Promise<void> {
    const channel = await connection.createChannel();
    let isOver = false;
    const end = () => {
      isOver = true;
    };
    connection.on('close', end);
    channel.on('error', () => {});
    channel.on('close', end);
    await channel.prefetch(prefetch);
    const take = (record: ConsumeMessage | null) => {
      if (record === null || isOver) return end();
      const offset = Number(record.properties.headers?.['x-stream-offset']);
      const id = record.content.toString().trimEnd();
      reader.next = this.#judge.read(`the reader at node ${index + 1}`, reader.next, offset, id);
      channel.ack(record);
    };
    await channel.consume(this.#options.name, take, { arguments: { 'x-stream-offset': reader.next } });
    while (!isOver && !reader.client.isStopping) await sleep(tickMilliseconds);
  }
}
