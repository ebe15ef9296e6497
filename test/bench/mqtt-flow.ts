// One run of messages by MQTT: one publisher sends to one topic as fast as its window allows, and the subscribers count what arrives.
//
// Each body begins with the number of its message, so a repeat does not count and a gap is seen. The window also bounds how far the slowest
// subscriber may lag, because brokers drop what waits beyond their limits. So the rate is one that the broker can keep.

import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { generate } from 'mqtt-packet';
import { Histogram, type Percentiles } from './histogram.ts';
import { forEachIndex, MqttClient, type Qos, removeSession, uniqueName } from './mqtt-client.ts';
import { processorMicroseconds } from './processor-time.ts';

export interface FlowShape {
  /** With 1 the subscribers have lasting sessions; with 2 the publisher has one too. */
  readonly qos: Qos;
  readonly subscribers: number;
  readonly bodyBytes: number;
  /** Publishes that the broker has not completed. Twice as many may be on their way to a subscriber. */
  readonly window: number;
}

export interface Flow {
  /** Arrivals at all subscribers together. */
  readonly messagesPerSecond: number;
  /** Time to the PUBACK or PUBREC; null with QoS 0. */
  readonly answerMilliseconds: Percentiles | null;
  readonly missing: number;
  /** Arrivals that did not count: repeated, out of order, or of a wrong size. */
  readonly wrong: number;
  /** Processor time of the broker for each arrival; NaN: unknown. */
  readonly microsecondsPerMessage: number;
  /** The share of a core that this process took. */
  readonly ownShare: number;
}

export const numberBytes = 4;
export const packetIdMax = 0xffff;
/** Messages count as missing after this time without any arrival. */
const quietMillisecondsMax = 5_000;

/** Returns null if the broker does not grant the QoS. The publisher uses the first URL; the subscribers use the next ones in turn. */
export async function runFlow(
  { urls, pids = [] }: { readonly urls: readonly string[]; readonly pids?: readonly number[] },
  shape: FlowShape,
  seconds: number,
): Promise<Flow | null> {
  const { qos } = shape;
  const topic = uniqueName();
  const clients: MqttClient[] = [];
  const sessions: string[] = [];
  const open = async (node: number, clientId: string, isLasting: boolean) => {
    const client = await MqttClient.connect(urls[node % urls.length]!, clientId, isLasting);
    clients.push(client);
    if (isLasting) sessions.push(clientId);
    return client;
  };
  try {
    const granted = new Set<number>();
    await forEachIndex(shape.subscribers, async (i) =>
      granted.add(await (await open(i + 1, `${topic}s${i}`, qos > 0)).subscribe(topic, qos)),
    );
    if (granted.has(0x80)) throw new Error(`the broker refuses a subscription to ${topic}`);
    if (granted.size > 1 || !granted.has(qos)) return null;
    const subscribers = [...clients];
    return await new Pump(await open(0, `${topic}p`, qos === 2), subscribers, topic, shape).run(seconds, pids);
  } finally {
    await Promise.all(clients.map((client) => client.close()));
    await forEachIndex(sessions.length, (i) => removeSession(urls[0]!, sessions[i]!));
  }
}

class Pump {
  readonly #publisher: MqttClient;
  readonly #shape: FlowShape;
  readonly #packet: Buffer;
  readonly #answers = new Histogram();
  /** By packet identifier. */
  readonly #sentAt = new Float64Array(packetIdMax + 1);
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

  constructor(publisher: MqttClient, subscribers: readonly MqttClient[], topic: string, shape: FlowShape) {
    this.#publisher = publisher;
    this.#shape = shape;
    this.#awaiting = new Uint32Array(2 * shape.window);
    const flags = { qos: shape.qos, messageId: 1, dup: false, retain: false };
    this.#packet = generate({ cmd: 'publish', topic, payload: Buffer.alloc(shape.bodyBytes), ...flags });
    publisher.onTaken = (packetId) => this.#answers.record(performance.now() - this.#sentAt[packetId]!);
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

  #count(subscriber: MqttClient): void {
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
    const { qos, window, bodyBytes, subscribers } = this.#shape;
    const [awaiting, packet, now] = [this.#awaiting, this.#packet, performance.now()];
    this.#isScheduled = false;
    while (this.#passed < this.#sent && awaiting[this.#passed % awaiting.length] === 0) this.#passed++;
    const end = Math.min(this.#passed + awaiting.length, qos === 0 ? Infinity : this.#completed + window);
    if (now >= this.#endsAt || end === this.#sent) return;
    const batch = Buffer.allocUnsafe((end - this.#sent) * packet.length).fill(packet);
    for (let body = packet.length - bodyBytes; this.#sent < end; this.#sent++, body += packet.length) {
      awaiting[this.#sent % awaiting.length] = subscribers;
      batch.writeUInt32BE(this.#sent, body);
      if (qos === 0) continue;
      const packetId = (this.#sent % packetIdMax) + 1;
      batch.writeUInt16BE(packetId, body - 2);
      this.#sentAt[packetId] = now;
    }
    if (qos === 0) this.#completed = this.#sent;
    this.#publisher.write(batch);
  }
}
