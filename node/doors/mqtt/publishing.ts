// The publishes of one client: passes them to the broker in their order, and acknowledges them in their order.
//
//   PUBLISH ──► with RETAIN: stored first, and all later ones wait for that ──► published ──► on a majority's disks ──► PUBACK, or PUBREC
//   PUBREL  ──► of a lasting session: its shard forgets the identifier, and the message is in all its queues ──► PUBCOMP
//
// MQTT 5 refuses a message by the reason code of its acknowledgement. Any other failure ends the connection, and the client sends the message again.
//
// PURE. State owned: publishes that wait for a retained one; those without an acknowledgement; identifiers of QoS 2 without their PUBCOMP.

import { BrokerError } from '../../base/errors.ts';
import type { PublishRequest } from '../../broker/api.ts';
import { Fields, noProperties } from './fields.ts';
import { noTraits, requestOf, Topics } from './messages.ts';
import { PacketType, PublishFlag } from './packets.ts';
import { MqttError, malformed, Reason, reasonOf } from './reasons.ts';
import { messageProperties } from './requests.ts';
import type { Client } from './service.ts';
import type { Session } from './session.ts';
import { writeAck } from './writing.ts';

/** Memory of a waiting publish beside its body and properties. */
const overheadBytes = 256;
/** Waiting publishes fill this many backlogs, so that a client can retain many messages with one commit. */
const backlogsWaiting = 16;
/** In an entry of `#answers`, above the packet's type and identifier: the publish has its outcome. Above that is its reason code. */
const confirmedBit = 1 << 20;
const reasonShift = 21;
/** A release is repeated while a full queue holds one of its messages. */
const releasedAtOnceMax = 1_024;
const publishProperties = [...messageProperties, 'topicAlias'] as const;

interface Waiting {
  readonly request: PublishRequest;
  readonly tag: number;
  state: 'retaining' | 'ready' | 'refused';
}

/** A will that this node publishes, because no shard keeps it. */
export interface OwnWill {
  readonly request: PublishRequest;
  readonly isRetained: boolean;
}

const bytesOf = ({ bodyBytes, properties }: PublishRequest): number => bodyBytes + properties.length + overheadBytes;

export class Publishing {
  readonly #client: Client;
  readonly #session: Session;
  readonly #topics: Topics;
  readonly #waiting: Waiting[] = [];
  #waitingBytes = 0;
  /** The answer to each publish from tag `#firstTag` on: `type << 16 | packet identifier`. Type 0: the will, which gets none. */
  readonly #answers: number[] = [];
  #firstTag = 1;
  /** Entries of `#answers` that were sent. */
  #answered = 0;
  /** Identifiers of this connection, of publishes of QoS 2 without their PUBREL. */
  #unreleased: Set<number> | null = null;
  /** Identifiers whose PUBREL waits for the session's shard. */
  #released: Set<number> | null = null;
  #isReleasing = false;
  #mayRepeat: boolean;
  #isAsking = false;
  /** Rises when publishes are given up. */
  #failures = 0;
  /** Set by `finish`. It is the last of the waiting publishes, if there are any. */
  #will: OwnWill | null = null;
  #done: (() => void) | null = null;

  constructor(client: Client, session: Session) {
    this.#client = client;
    this.#session = session;
    this.#topics = new Topics(client);
    this.#mayRepeat = this.#hasReceipts;
  }

  get unconfirmed(): number {
    return this.#answers.length - this.#answered;
  }

  /** Further packets must wait. */
  get isFull(): boolean {
    return this.#isAsking || this.#waitingBytes > backlogsWaiting * this.#client.service.options.backlogBytesMax;
  }

  /** Some publishes have not reached the broker yet. */
  get isWaiting(): boolean {
    return this.#isAsking || this.#waiting.length > 0;
  }

  /** The session keeps the identifiers of QoS 2 for its next connection. */
  get #hasReceipts(): boolean {
    return !this.#session.isClean && this.#client.isUpgraded;
  }

  /** Takes a PUBLISH. */
  take(first: number, bytes: Buffer, start: number, end: number): void {
    const client = this.#client;
    const qos = (first & PublishFlag.qos) >> 1;
    const topicEnd = start + 2 + ((bytes[start]! << 8) | bytes[start + 1]!);
    let bodyStart = qos === 0 ? topicEnd : topicEnd + 2;
    if (qos === 3) throw malformed('PUBLISH has an invalid QoS of 3');
    if (bodyStart > end) throw malformed('PUBLISH is truncated in its topic or packet identifier');
    const packetId = qos === 0 ? 0 : (bytes[topicEnd]! << 8) | bytes[topicEnd + 1]!;
    if (qos > 0 && packetId === 0) throw malformed('the packet identifier is 0');
    let given = noProperties;
    if (client.terms.level === 5) {
      const fields = new Fields(bytes, bodyStart, end);
      given = fields.properties(publishProperties, client.terms.propertiesBytesMax);
      bodyStart = fields.at;
      if (qos > 0) this.#checkQuota();
    }
    const publication = this.#topics.read(bytes, start + 2, topicEnd, given.topicAlias);
    const { consumer } = this.#session.deliveries;
    // A client that has left before its CONNACK must not speak for the session. It will send the message again.
    if (qos === 2 && this.#hasReceipts && consumer === 0) return;
    const tag = qos === 0 ? 0 : this.#expect(qos === 1 ? PacketType.PUBACK : PacketType.PUBREC, packetId);
    if (qos === 2 && this.#isRepeat(packetId)) return this.confirmed(tag, tag, true);
    if (publication instanceof BrokerError) return this.#refuse(tag, publication);
    const isRetained = (first & PublishFlag.retain) !== 0;
    const when = this.#session.subscriptions.hasNoLocal ? 'marked' : 'now';
    let request = requestOf(client, publication, bytes.subarray(bodyStart, end), qos, isRetained, given, when);
    if (qos === 2 && this.#hasReceipts)
      request = { ...request, traits: { ...(request.traits ?? noTraits), receipt: { consumer, number: packetId } } };
    const mayRepeat = this.#mayRepeat || ((first & PublishFlag.dup) !== 0 && this.#hasReceipts);
    if (isRetained && qos === 2 && mayRepeat) this.#beginUnlessRepeated(request, tag);
    else this.#begin(request, tag, isRetained);
  }

  /** A repeat must not replace a newer retained message. Some clients set no DUP, but send their repeats before all new messages. */
  #beginUnlessRepeated(request: PublishRequest, tag: number): void {
    const failures = this.#failures;
    this.#isAsking = true;
    this.#client.subscriber.isRepeat(request, (outcome) => {
      this.#isAsking = false;
      if (failures !== this.#failures || !this.#client.session.isOpen) return;
      if (!outcome.ok) return this.failed(outcome.error);
      this.#mayRepeat = outcome.value;
      if (outcome.value) this.confirmed(tag, tag, true);
      else this.#begin(request, tag, true);
      this.#client.proceed();
    });
  }

  #checkQuota(): void {
    const { receiveMax } = this.#client.service.options;
    const open = Math.max(this.unconfirmed, (this.#unreleased?.size ?? 0) + (this.#released?.size ?? 0));
    if (open < receiveMax) return;
    const text = `the client has more than ${receiveMax} unacknowledged publishes (mqtt.receive.max)`;
    throw new MqttError(Reason.receiveMaximumExceeded, 'resource-error', text);
  }

  #isRepeat(packetId: number): boolean {
    this.#unreleased ??= new Set();
    return this.#unreleased.size === this.#unreleased.add(packetId).size;
  }

  /** Takes a PUBREL. Call `passReleases` after the last one of a chunk. */
  release(packetId: number): void {
    const isKnown = this.#unreleased?.delete(packetId) === true;
    if (this.#hasReceipts) return void (this.#released ??= new Set()).add(packetId);
    const isMissed = !isKnown && this.#client.terms.level === 5;
    writeAck(
      this.#client.output,
      PacketType.PUBCOMP,
      packetId,
      isMissed ? Reason.packetIdentifierNotFound : Reason.success,
    );
  }

  passReleases(): void {
    const client = this.#client;
    const { consumer } = this.#session.deliveries;
    const released = this.#released;
    if (released === null || released.size === 0 || this.#isReleasing || consumer === 0 || !client.isAlive) return;
    const packetIds: number[] = [];
    for (const packetId of released) if (packetIds.push(packetId) === releasedAtOnceMax) break;
    this.#isReleasing = true;
    client.subscriber.release(consumer, packetIds, (outcome) => {
      if (!outcome.ok) return client.fail(outcome.error);
      this.#isReleasing = false;
      for (const packetId of packetIds) {
        released.delete(packetId);
        if (client.isAlive) writeAck(client.output, PacketType.PUBCOMP, packetId);
      }
      this.passReleases();
    });
  }

  /** Calls `done` once the last messages of QoS 2 are in their queues, or that cannot be known. */
  whenArrived(done: () => void): void {
    const packetIds = [...(this.#released ?? []), ...(this.#unreleased ?? [])].slice(-releasedAtOnceMax);
    if (!this.#hasReceipts || packetIds.length === 0) return done();
    this.#client.subscriber.whenArrived(this.#session.deliveries.consumer, packetIds, done);
  }

  /** Publishes the will, if there is one, after all else. `done`: every publish has its outcome. */
  finish(will: OwnWill | null, done: () => void): void {
    if (will !== null) this.#beginWill(will);
    this.#will = will;
    this.#done = done;
    this.#tellIfDone();
  }

  #beginWill({ request, isRetained }: OwnWill): void {
    this.#begin(request, this.#expect(0, 0), isRetained, true);
  }

  #expect(type: number, packetId: number): number {
    return this.#firstTag + this.#answers.push((type << 16) | packetId) - 1;
  }

  #begin(request: PublishRequest, tag: number, isRetained: boolean, isWill = false): void {
    if (!isRetained && this.#waiting.length === 0) return this.#publish(request, tag);
    const waiting: Waiting = { request, tag, state: isRetained ? 'retaining' : 'ready' };
    this.#waiting.push(waiting);
    this.#waitingBytes += bytesOf(request);
    if (!isRetained) return;
    const failures = this.#failures;
    this.#client.subscriber.retain(request, isWill, (outcome) => {
      if (failures !== this.#failures) return;
      waiting.state = outcome.ok ? 'ready' : 'refused';
      if (!outcome.ok) this.#refuse(tag, outcome.error);
      this.#publishReady();
    });
  }

  #publishReady(): void {
    const { session } = this.#client;
    const isNextReady = () => (this.#waiting[0]?.state ?? 'retaining') !== 'retaining';
    if (!isNextReady() || !session.isOpen) return;
    // These messages must reach every subscription that was made before they were retained.
    session.received();
    while (isNextReady()) {
      const { request, tag, state } = this.#waiting.shift()!;
      this.#waitingBytes -= bytesOf(request);
      if (state === 'ready') this.#publish(request, tag);
    }
    this.#tellIfDone();
    this.#client.proceed();
  }

  #publish(request: PublishRequest, tag: number): void {
    const { channel, subscriber, terms } = this.#client;
    const result = channel.publish(request, tag);
    if (result === 'routed') return;
    if (result !== 'unroutable') return this.#refuse(tag, result);
    if (tag === 0) return;
    if (terms.level === 5 && !subscriber.mayBeHeard(request.publication.routingKey))
      this.#setReason(tag, Reason.noMatchingSubscribers);
    this.confirmed(tag, tag, true);
  }

  #setReason(tag: number, reason: number): void {
    if (tag >= this.#firstTag) this.#answers[tag - this.#firstTag]! |= reason << reasonShift;
  }

  /** The message was certainly not taken, or not by all its queues. */
  #refuse(tag: number, error: BrokerError): void {
    const reason = reasonOf(error);
    const isTold =
      reason === Reason.notAuthorized || reason === Reason.topicNameInvalid || reason === Reason.quotaExceeded;
    if (tag === 0 || this.#client.terms.level < 5 || !isTold) return this.failed(error);
    this.#client.warn(error, 'a message was rejected');
    this.#setReason(tag, reason);
    this.confirmed(tag, tag, true);
  }

  /** As `ChannelEvents.full`. */
  full(tag: number): void {
    const error = new BrokerError('limit-reached', 'a queue is full and rejected a message');
    if (tag < this.#firstTag || this.#client.terms.level === 5) {
      this.#client.warn(error, 'a message was rejected');
      this.#setReason(tag, Reason.quotaExceeded);
    } else this.failed(error);
  }

  confirmed(first: number, last: number, ok: boolean): void {
    if (last < this.#firstTag) return;
    const answers = this.#answers;
    for (let tag = Math.max(first, this.#firstTag); tag <= last; tag++) {
      if (!ok && answers[tag - this.#firstTag]! >> reasonShift === 0)
        return this.failed(
          new BrokerError(
            'unavailable',
            'a message may not have been stored, because a queue or the session has no quorum',
          ),
        );
      answers[tag - this.#firstTag]! |= confirmedBit;
    }
    for (; ((answers[this.#answered] ?? 0) & confirmedBit) !== 0; this.#answered++)
      this.#answer(answers[this.#answered]!);
    if (this.#answered * 2 >= answers.length) this.#forget(this.#answered);
    this.#tellIfDone();
  }

  #answer(answer: number): void {
    const [type, packetId, reason] = [(answer >> 16) & 0xf, answer & 0xffff, answer >> reasonShift];
    if (type === PacketType.PUBREC && reason >= Reason.unspecifiedError) this.#unreleased?.delete(packetId);
    if (type > 0) writeAck(this.#client.output, type, packetId, reason);
  }

  /** Gives up all publishes that are not acknowledged. A will that has waited behind them is begun again. */
  failed(error: BrokerError): void {
    const will = this.#waiting.length > 0 ? this.#will : null;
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
