// The messages for one client: writes them to its socket in order, and takes its acknowledgements.
//
//   retained messages of new subscriptions, then ──┬─ broadcasts: they wait here, within a bound
//                                                  └─ leases of a lasting session: they wait in its queue
//
// A lease's packet identifier follows from its ordinal, so a successor on any node sends it again with the same one. Other messages have the upper half
// of the identifiers.
//
// PURE. State owned: waiting packets, identifiers in flight, subscriptions whose retained messages are not read yet.
//
// Invariant: no other message is sent between a SUBSCRIBE and its last retained message, which may be older.

import { BrokerError } from '../../base/errors.ts';
import type { StoredMessage } from '../../broker/api.ts';
import { isTransient } from '../../message/properties.ts';
import { bodyBytesOf } from '../../message/stored.ts';
import { PublishFlag, remainingLengthMax } from './packets.ts';
import type { Client } from './service.ts';
import type { Subscriptions } from './subscriptions.ts';
import { isHiddenFrom } from './topics.ts';
import { WaitingPackets } from './waiting-packets.ts';
import { writePublish } from './writing.ts';

const leaseIdMax = 0x8000;
const idMax = 0xffff;
/** Leaves room for the longest topic, with each of its bytes replaced by three. */
const bodyBytesMax = remainingLengthMax - 1024;

export class Deliveries {
  /** The consumer of a lasting session; 0: none. */
  consumer = 0;
  readonly #client: Client;
  readonly #subscriptions: Subscriptions;
  #broadcasts: WaitingPackets | null = null;
  #retained: WaitingPackets | null = null;
  /** For each pattern with unread retained messages: where its next page begins. */
  #unread: Map<string, { from: string }> | null = null;
  #isReading = false;
  /** A CONNECT or SUBSCRIBE has no answer yet. */
  #isHeld = true;
  #isClosed = false;
  /** Called when no more retained messages can be read for now. */
  #onRead: (() => void) | null = null;
  /** Lease ordinals by packet identifier; 0 for other messages. */
  #inFlight: Map<number, number> | null = null;
  #lastId = leaseIdMax;
  /** A lease that waits until the client has acknowledged an earlier one with its identifier. */
  #blocked: { readonly packetId: number; readonly send: () => void } | null = null;

  constructor(client: Client, subscriptions: Subscriptions) {
    this.#client = client;
    this.#subscriptions = subscriptions;
  }

  get inFlight(): number {
    return this.#inFlight?.size ?? 0;
  }

  /** True if a message may be written now. */
  get canDeliver(): boolean {
    const isWaiting = this.#isHeld || this.#unread !== null || this.#retained !== null || this.#broadcasts !== null;
    return !isWaiting && this.#blocked === null && this.#client.output.hasRoom && !this.#isClosed;
  }

  hold(): void {
    this.#isHeld = true;
  }

  release(): void {
    this.#isHeld = false;
    this.resume();
  }

  // ---- broadcasts

  /** Returns false if the message was dropped. */
  broadcast(message: StoredMessage, patterns: readonly string[]): boolean {
    const { service, output } = this.#client;
    const { key, topic } = service.lastTopic.read(message);
    let qos = -1;
    for (const pattern of patterns)
      if (!isHiddenFrom(pattern, key)) qos = Math.max(qos, this.#subscriptions.get(pattern) ?? -1);
    if (qos < 0 || this.#isClosed) return true;
    if (this.#isTooLarge(message)) return false;
    if (qos > 0 && isTransient(message)) qos = 0;
    if (this.canDeliver && (qos === 0 || this.#hasId)) {
      writePublish(output, qos << 1, topic, qos === 0 ? 0 : this.#takeId(), message);
      return true;
    }
    const { subscriberBytesMax, subscribersBytesMax, socketBufferBytesMax } = service.options;
    const isShort = service.waitingBytes > subscribersBytesMax;
    if ((this.#broadcasts?.bytes ?? 0) < (isShort ? socketBufferBytesMax : subscriberBytesMax)) {
      this.#broadcasts ??= new WaitingPackets();
      service.waitingBytes += this.#broadcasts.add(qos << 1, topic, message);
      return true;
    }
    if (qos === 0) return false;
    // The end of its session tells the client that it has missed messages.
    const setting = isShort ? 'mqtt.subscribers.bytes.max' : 'mqtt.subscriber.bytes.max';
    const text = `the client takes its messages too slowly (${setting}): without a clean session they would wait on disk`;
    this.#client.fail(new BrokerError('resource-error', text));
    return false;
  }

  #isTooLarge(message: StoredMessage): boolean {
    if (message.before.length === 0 || bodyBytesOf(message) <= bodyBytesMax) return false;
    const error = new BrokerError('content-too-large', `a message has ${bodyBytesOf(message)} bytes`);
    this.#client.warn(error, 'a message is too large for MQTT, and was not delivered');
    return true;
  }

  get #nextId(): number {
    return this.#lastId === idMax ? leaseIdMax + 1 : this.#lastId + 1;
  }

  get #hasId(): boolean {
    const inFlight = this.#inFlight;
    if (inFlight === null) return true;
    return inFlight.size < this.#client.service.options.prefetch && !inFlight.has(this.#nextId);
  }

  #takeId(): number {
    this.#lastId = this.#nextId;
    (this.#inFlight ??= new Map()).set(this.#lastId, 0);
    return this.#lastId;
  }

  // ---- leases

  leased(ordinal: number, message: StoredMessage, redelivered: boolean): void {
    const { service, channel } = this.#client;
    if (this.#isTooLarge(message)) return channel.settle('discard', this.consumer, ordinal, 1);
    const { key, topic } = service.lastTopic.read(message);
    const qos = Math.min(this.#subscriptions.qosOf(key), isTransient(message) ? 0 : 1);
    if (qos === 1) return this.#sendLease(ordinal, topic, message, redelivered);
    // The predecessor may never have sent it. Only a message that was published with QoS 0 must not come twice (section 3.8.4).
    if (qos === 0 && !(redelivered && isTransient(message))) writePublish(this.#client.output, 0, topic, 0, message);
    channel.settle('accept', this.consumer, ordinal, 1);
  }

  #sendLease(ordinal: number, topic: Buffer, message: StoredMessage, redelivered: boolean): void {
    const packetId = ((ordinal - 1) % leaseIdMax) + 1;
    this.#inFlight ??= new Map();
    if (this.#inFlight.has(packetId)) {
      this.#blocked = { packetId, send: () => this.#sendLease(ordinal, topic, message, redelivered) };
      return;
    }
    this.#inFlight.set(packetId, ordinal);
    writePublish(this.#client.output, 2 | (redelivered ? PublishFlag.dup : 0), topic, packetId, message);
  }

  /** Takes a PUBACK. An unknown identifier may be that of an earlier connection. Call `resume` after the last one of a chunk. */
  acknowledged(packetId: number): void {
    const ordinal = this.#inFlight?.get(packetId);
    if (ordinal === undefined) return;
    this.#inFlight!.delete(packetId);
    if (ordinal > 0) this.#client.channel.settle('accept', this.consumer, ordinal, 1);
    if (this.#blocked?.packetId !== packetId) return;
    const { send } = this.#blocked;
    this.#blocked = null;
    send();
  }

  // ---- retained messages

  /** Reads the retained messages of new subscriptions. `done`: they are all read, or the client must take some first. */
  readRetained(patterns: readonly string[], done: () => void): void {
    if (this.#isClosed) return done();
    this.#client.subscriber.refreshRetained();
    for (const pattern of patterns) (this.#unread ??= new Map()).set(pattern, { from: '' });
    this.#onRead = done;
    this.#read();
  }

  #read(): void {
    const { service, subscriber } = this.#client;
    if (this.#isReading || this.#isClosed) return;
    if (this.#unread?.size === 0) this.#unread = null;
    if (this.#unread === null || (this.#retained?.bytes ?? 0) >= service.options.socketBufferBytesMax) {
      const done = this.#onRead;
      this.#onRead = null;
      return done?.();
    }
    const unread = this.#unread;
    const [pattern, place] = unread.entries().next().value!;
    this.#isReading = true;
    subscriber.readRetained(pattern, place.from, (outcome) => {
      this.#isReading = false;
      if (this.#isClosed) return;
      if (!outcome.ok) return this.#client.fail(outcome.error);
      // The client may have subscribed again meanwhile, or unsubscribed.
      if (unread.get(pattern) === place) {
        const { messages, next } = outcome.value;
        const qos = this.#subscriptions.get(pattern);
        if (qos !== undefined) for (const message of messages) this.#addRetained(message, pattern, qos);
        if (next === null || qos === undefined) unread.delete(pattern);
        else place.from = next;
      }
      this.resume();
    });
  }

  #addRetained(message: StoredMessage, pattern: string, qos: number): void {
    const { service } = this.#client;
    const { key, topic } = service.lastTopic.read(message);
    if (isHiddenFrom(pattern, key) || this.#isTooLarge(message)) return;
    this.#retained ??= new WaitingPackets();
    const flags = (isTransient(message) ? 0 : qos << 1) | PublishFlag.retain;
    service.waitingBytes += this.#retained.add(flags, topic, message);
  }

  // ---- the socket

  /** Sends what waits, as far as the socket and the client take it. */
  resume(): void {
    if (this.#isClosed) return;
    if (!this.#isHeld) this.#retained = this.#send(this.#retained);
    this.#read();
    if (this.#isHeld || this.#unread !== null || this.#retained !== null) return;
    this.#broadcasts = this.#send(this.#broadcasts);
    if (this.consumer > 0 && this.canDeliver) this.#client.channel.deliveriesResumed();
  }

  /** Returns null if no packet is left. */
  #send(waiting: WaitingPackets | null): WaitingPackets | null {
    const { output, service } = this.#client;
    while (waiting !== null && waiting.bytes > 0) {
      const { needsId } = waiting;
      if (!output.hasRoom || (needsId && !this.#hasId)) return waiting;
      service.waitingBytes -= waiting.send(output, needsId ? this.#takeId() : 0);
    }
    return null;
  }

  /** Frees the waiting packets. No further message is sent, and acknowledgements still count. */
  close(): void {
    const done = this.#onRead;
    this.#isClosed = true;
    this.#client.service.waitingBytes -= (this.#broadcasts?.bytes ?? 0) + (this.#retained?.bytes ?? 0);
    this.#broadcasts = this.#retained = this.#blocked = this.#onRead = null;
    done?.();
  }
}
