// One run of messages by MQTT, STOMP or AMQP: one publisher sends as fast as its window allows, and the subscribers count what arrives.
//
// Each body begins with the number of its message, so a repeat does not count and a gap is seen. The window also bounds how far the slowest
// subscriber may lag, because brokers drop what waits beyond their limits. So the rate is one that the broker can keep.

import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { Histogram, type Percentiles } from './histogram.ts';
import { processorMicroseconds } from './processor-time.ts';

export interface FlowShape {
  readonly subscribers: number;
  readonly bodyBytes: number;
  /** Publishes that the broker has not completed. Twice as many may be on their way to a subscriber. */
  readonly window: number;
}

export interface Flow {
  /** Arrivals at all subscribers together. */
  readonly messagesPerSecond: number;
  /** Time to the PUBACK, PUBREC, RECEIPT, confirm or disposition; null with QoS 0. */
  readonly answerMilliseconds: Percentiles | null;
  readonly missing: number;
  /** Arrivals that did not count: repeated, out of order, or of a wrong size. */
  readonly wrong: number;
  /** Processor time of the broker for each arrival; NaN: unknown. */
  readonly microsecondsPerMessage: number;
  /** The share of a core that this process took. */
  readonly ownShare: number;
}

export interface FlowBroker {
  /** The publisher uses the first URL; the subscribers use the next ones in turn. */
  readonly urls: readonly string[];
  readonly pids?: readonly number[];
}

export interface FlowClient {
  /** A message has arrived; its body is bytes[start, end), and is valid only during the call. */
  onMessage: (bytes: Buffer, start: number, end: number) => void;
  /** The broker has taken a message. */
  onTaken: (id: number) => void;
  /** A publish no longer counts for the window. */
  onCompleted: () => void;
  /** A whole chunk was handled. */
  onChunk: () => void;
  /** The connection has ended, and not by this side. */
  onLost: (error: Error) => void;
  write(bytes: Buffer): void;
}

/** The bytes that each publish is a copy of. */
export interface Template {
  readonly bytes: Buffer;
  readonly bodyStart: number;
  /** Writes the id for the broker's answer into the copy whose body begins at `body`. Null: publishes get no answer. */
  readonly writeId: ((batch: Buffer, body: number, id: number) => void) | null;
}

export const numberBytes = 4;
/** Ids of publishes begin with 1. */
export const idMax = 0xffff;
/** Messages count as missing after this time without any arrival. */
const quietMillisecondsMax = 5_000;

let names = 0;
/** Returns a name for topics, queues and client ids that no earlier run has used. */
export const uniqueName = (): string => `b${Date.now().toString(36)}${names++}`;

export class Pump {
  readonly #publisher: FlowClient;
  readonly #shape: FlowShape;
  readonly #template: Template;
  readonly #answers = new Histogram();
  /** By id. */
  readonly #sentAt = new Float64Array(idMax + 1);
  /** A ring, by message number: how many subscribers have not come to this message yet. */
  readonly #awaiting: Uint32Array;
  #sent = 0;
  #completed = 0;
  /** All subscribers have come to the messages before this one. */
  #passed = 0;
  #arrived = 0;
  #wrong = 0;
  #heardAt = 0;
  #endsAt = 0;
  #isScheduled = false;
  #failure: Error | null = null;

  constructor(publisher: FlowClient, subscribers: readonly FlowClient[], template: Template, shape: FlowShape) {
    this.#publisher = publisher;
    this.#shape = shape;
    this.#awaiting = new Uint32Array(2 * shape.window);
    this.#template = template;
    publisher.onTaken = (id) => this.#answers.record(performance.now() - this.#sentAt[id]!);
    publisher.onCompleted = () => this.#completed++;
    for (const subscriber of subscribers) this.#count(subscriber);
    for (const client of [publisher, ...subscribers]) {
      client.onChunk = () => this.#schedule();
      client.onLost = (error) => (this.#failure ??= error);
    }
  }

  async run(seconds: number, pids: readonly number[]): Promise<Flow> {
    const before = { broker: processorMicroseconds(pids), own: process.cpuUsage(), time: performance.now() };
    this.#endsAt = before.time + seconds * 1000;
    this.#schedule();
    const isBusy = () => this.#passed < this.#sent || this.#completed < this.#sent || performance.now() < this.#endsAt;
    while (this.#failure === null && isBusy() && performance.now() - this.#heardAt < quietMillisecondsMax)
      await sleep(20);
    this.#endsAt = 0;
    if (this.#failure !== null) throw this.#failure;
    if (this.#completed < this.#sent) throw new Error(`${this.#sent - this.#completed} publishes got no answer`);
    if (this.#arrived === 0) throw new Error(`none of ${this.#sent} messages has arrived`);
    const milliseconds = this.#heardAt - before.time;
    const { user, system } = process.cpuUsage(before.own);
    return {
      messagesPerSecond: (1000 * this.#arrived) / milliseconds,
      answerMilliseconds: this.#answers.percentiles(),
      missing: this.#sent * this.#shape.subscribers - this.#arrived,
      wrong: this.#wrong,
      microsecondsPerMessage: (processorMicroseconds(pids) - before.broker) / this.#arrived,
      ownShare: (user + system) / 1000 / milliseconds,
    };
  }

  #count(subscriber: FlowClient): void {
    const awaiting = this.#awaiting;
    let next = 0;
    subscriber.onMessage = (bytes, start, end) => {
      const number = end - start === this.#shape.bodyBytes ? bytes.readUInt32BE(start) : -1;
      if (number < next || number >= this.#sent) return void this.#wrong++;
      this.#arrived++;
      for (; next <= number; next++) awaiting[next % awaiting.length]!--;
    };
  }

  /** One write follows all chunks of a turn of the event loop. */
  #schedule(): void {
    this.#heardAt = performance.now();
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => this.#send());
  }

  #send(): void {
    const { window, subscribers } = this.#shape;
    const { bytes, bodyStart, writeId } = this.#template;
    const [awaiting, now] = [this.#awaiting, performance.now()];
    this.#isScheduled = false;
    while (this.#passed < this.#sent && awaiting[this.#passed % awaiting.length] === 0) this.#passed++;
    const end = Math.min(this.#passed + awaiting.length, writeId === null ? Infinity : this.#completed + window);
    if (now >= this.#endsAt || end === this.#sent) return;
    const batch = Buffer.allocUnsafe((end - this.#sent) * bytes.length).fill(bytes);
    for (let body = bodyStart; this.#sent < end; this.#sent++, body += bytes.length) {
      awaiting[this.#sent % awaiting.length] = subscribers;
      batch.writeUInt32BE(this.#sent, body);
      if (writeId === null) continue;
      const id = (this.#sent % idMax) + 1;
      writeId(batch, body, id);
      this.#sentAt[id] = now;
    }
    if (writeId === null) this.#completed = this.#sent;
    this.#publisher.write(batch);
  }
}
