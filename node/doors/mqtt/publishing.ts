// The publishes of one client: passes them to the broker in their order, and acknowledges them in their order.
//
//   PUBLISH ──► with RETAIN: stored first, and all later ones wait for that ──► published ──► on a majority's disks ──► PUBACK, or PUBREC
//
// MQTT 3.1.1 cannot refuse a message. So a refusal ends the connection, and the client sends the message again.
//
// PURE. State owned: publishes that wait for a retained one; those without an acknowledgement; identifiers of QoS 2 without their PUBREL.

import { BrokerError } from '../../base/errors.ts';
import type { Publication, PublishRequest } from '../../broker/api.ts';
import { subscribersExchange } from '../../broker/names.ts';
import { sameBytes } from '../../message/bytes.ts';
import { encodeProperties } from '../../message/fields.ts';
import { encodeShortString } from '../../message/table.ts';
import { malformed, PacketType, PublishFlag, readText, type Will } from './packets.ts';
import type { Client } from './service.ts';
import { checkTopic, keyOf } from './topics.ts';
import { writeAck } from './writing.ts';

const exchangeBytes = encodeShortString(subscribersExchange);
/** The delivery mode keeps the QoS, as in RabbitMQ. */
const transient = encodeProperties({ deliveryMode: 1 });
const persistent = encodeProperties({ deliveryMode: 2 });
/** Memory of a waiting publish beside its body. */
const overheadBytes = 256;
/** Waiting publishes fill this many backlogs, so that a client can retain many messages with one commit. */
const backlogsWaiting = 16;
/** In an entry of `#answers`, above the packet's type and identifier. */
const confirmedBit = 1 << 20;

interface Waiting {
  readonly request: PublishRequest;
  readonly tag: number;
  isReady: boolean;
}

export function publicationOf(topic: string): Publication {
  const routingKey = keyOf(topic);
  const key = Buffer.concat([exchangeBytes, encodeShortString(routingKey)]);
  return { exchange: subscribersExchange, routingKey, key, mandatory: false, route: null };
}

export class Publishing {
  readonly #client: Client;
  #last: { readonly topic: Buffer; readonly publication: Publication } | null = null;
  readonly #waiting: Waiting[] = [];
  #waitingBytes = 0;
  /** The answer to each publish from tag `#firstTag` on: `type << 16 | packet identifier`. Type 0: the will, which gets none. */
  readonly #answers: number[] = [];
  #firstTag = 1;
  /** Entries of `#answers` that were sent. */
  #answered = 0;
  #unreleased: Set<number> | null = null;
  /** Rises when publishes are given up. */
  #failures = 0;
  /** Set by `finish`. It is the last of the waiting publishes, if there are any. */
  #will: Will | null = null;
  #done: (() => void) | null = null;

  constructor(client: Client) {
    this.#client = client;
  }

  get unconfirmed(): number {
    return this.#answers.length - this.#answered;
  }

  /** Further packets must wait. */
  get isFull(): boolean {
    return this.#waitingBytes > backlogsWaiting * this.#client.service.options.backlogBytesMax;
  }

  /** Some publishes have not reached the broker yet. */
  get isWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /** Takes a PUBLISH. */
  take(first: number, bytes: Buffer, start: number, end: number): void {
    const qos = (first & PublishFlag.qos) >> 1;
    const topicEnd = start + 2 + ((bytes[start]! << 8) | bytes[start + 1]!);
    const bodyStart = qos === 0 ? topicEnd : topicEnd + 2;
    if (qos === 3) throw malformed('PUBLISH has the QoS 3');
    if (bodyStart > end) throw malformed('PUBLISH ends within its topic or packet identifier');
    const publication = this.#publicationOf(bytes, start + 2, topicEnd);
    let tag = 0;
    if (qos > 0) {
      const packetId = (bytes[topicEnd]! << 8) | bytes[topicEnd + 1]!;
      if (packetId === 0) throw malformed('the packet identifier is 0');
      tag = this.#expect(qos === 1 ? PacketType.PUBACK : PacketType.PUBREC, packetId);
      if (qos === 2 && this.#isRepeat(packetId)) return this.confirmed(tag, tag, true);
    }
    this.#begin(publication, bytes.subarray(bodyStart, end), tag, (first & PublishFlag.retain) !== 0, qos, qos > 0);
  }

  #publicationOf(bytes: Buffer, start: number, end: number): Publication {
    if (this.#last !== null && sameBytes(bytes, start, end, this.#last.topic)) return this.#last.publication;
    const topic = readText(bytes, start, end, 'topic');
    checkTopic(topic, this.#client.service.options.topicBytesMax);
    this.#last = { topic: Buffer.from(bytes.subarray(start, end)), publication: publicationOf(topic) };
    return this.#last.publication;
  }

  #isRepeat(packetId: number): boolean {
    this.#unreleased ??= new Set();
    return this.#unreleased.size === this.#unreleased.add(packetId).size;
  }

  /** Takes a PUBREL. */
  release(packetId: number): void {
    this.#unreleased?.delete(packetId);
    writeAck(this.#client.output, PacketType.PUBCOMP, packetId);
  }

  /** Publishes the will, if there is one, after all else. `done`: every publish has its outcome. */
  finish(will: Will | null, done: () => void): void {
    if (will !== null) this.#beginWill(will);
    this.#will = will;
    this.#done = done;
    this.#tellIfDone();
  }

  #beginWill({ topic, message, retain, qos }: Will): void {
    this.#begin(publicationOf(topic), message, this.#expect(0, 0), retain, qos, false);
  }

  #expect(type: number, packetId: number): number {
    return this.#firstTag + this.#answers.push((type << 16) | packetId) - 1;
  }

  /** `comesAgain`: the client sends the message again unless it is acknowledged. */
  #begin(
    publication: Publication,
    body: Buffer,
    tag: number,
    isRetained: boolean,
    qos: number,
    comesAgain: boolean,
  ): void {
    const properties = qos === 0 ? transient : persistent;
    const request = { publication, properties, body: [body], bodyBytes: body.length, traits: null };
    if (!isRetained && this.#waiting.length === 0) return this.#publish(request, tag);
    const waiting = { request, tag, isReady: !isRetained };
    this.#waiting.push(waiting);
    this.#waitingBytes += body.length + overheadBytes;
    if (!isRetained) return;
    const failures = this.#failures;
    this.#client.subscriber.retain(request, (outcome) => {
      if (failures !== this.#failures) return;
      if (!outcome.ok && !comesAgain && outcome.error.code === 'limit-reached')
        this.#client.warn(outcome.error, 'a message was published, but not retained');
      else if (!outcome.ok) return this.failed(outcome.error);
      waiting.isReady = true;
      this.#publishReady();
    });
  }

  #publishReady(): void {
    const { session } = this.#client;
    if (this.#waiting[0]?.isReady !== true || !session.isOpen) return;
    // These messages must reach every subscription that was made before they were retained.
    session.received();
    while (this.#waiting[0]?.isReady === true) {
      const { request, tag } = this.#waiting.shift()!;
      this.#waitingBytes -= request.bodyBytes + overheadBytes;
      this.#publish(request, tag);
    }
    this.#tellIfDone();
    this.#client.proceed();
  }

  #publish(request: PublishRequest, tag: number): void {
    const result = this.#client.channel.publish(request, tag);
    if (result === 'routed') return;
    if (result !== 'unroutable') this.failed(result);
    else if (tag > 0) this.confirmed(tag, tag, true);
  }

  confirmed(first: number, last: number, ok: boolean): void {
    if (last < this.#firstTag) return;
    if (!ok)
      return this.failed(
        new BrokerError('unavailable', 'a queue is full or has no majority, and did not take a message'),
      );
    const answers = this.#answers;
    for (let tag = Math.max(first, this.#firstTag); tag <= last; tag++) answers[tag - this.#firstTag]! |= confirmedBit;
    for (; (answers[this.#answered] ?? 0) >= confirmedBit; this.#answered++) {
      const answer = answers[this.#answered]! - confirmedBit;
      if (answer > 0) writeAck(this.#client.output, answer >> 16, answer & 0xffff);
    }
    if (this.#answered * 2 >= answers.length) this.#forget(this.#answered);
    this.#tellIfDone();
  }

  /** Gives up all publishes that are not acknowledged. A will that has waited behind them is begun again. */
  failed(error: BrokerError): void {
    const will = this.isWaiting ? this.#will : null;
    this.#will = null;
    this.#failures++;
    this.#waiting.length = this.#waitingBytes = 0;
    this.#forget(this.#answers.length);
    if (will !== null) this.#beginWill(will);
    this.#client.fail(error);
    this.#tellIfDone();
  }

  #forget(count: number): void {
    this.#answers.splice(0, count);
    this.#firstTag += count;
    this.#answered = 0;
  }

  #tellIfDone(): void {
    const done = this.#done;
    if (done === null || this.#waiting.length > 0 || this.unconfirmed > 0) return;
    this.#done = null;
    done();
  }
}
