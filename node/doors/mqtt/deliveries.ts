// The messages for one client: writes them to its socket in order.
//
//   retained messages of new subscriptions, then ──┬─ broadcasts: they wait here, within a bound
//                                                  └─ leases of a lasting session, or of shared subscriptions: they wait in their queues
//
// PURE. State owned: waiting packets, the topic aliases that the client was given, subscriptions whose retained messages are not read yet.
//
// Invariants: no other message is sent between a SUBSCRIBE and its last retained message, which may be older. A lasting session gets QoS 2 only from
// its queue: of other messages its client would keep an identifier that the next connection gives to a new one.

import { BrokerError } from '../../base/errors.ts';
import type { StoredMessage } from '../../broker/api.ts';
import { LeaseMark, noCutoff } from '../../broker/names.ts';
import { bodyBytesOf } from '../../message/stored.ts';
import { isCrowded } from '../listener/waiting-memory.ts';
import { nothing } from './fields.ts';
import { InFlight, idOfLease } from './in-flight.ts';
import { PacketType, PublishFlag } from './packets.ts';
import { Reason } from './reasons.ts';
import { RetainedProgress } from './retained-progress.ts';
import type { Client } from './service.ts';
import { type Grant, grantFor, plainGrants, type Subscriptions } from './subscriptions.ts';
import { isHiddenFrom } from './topics.ts';
import { WaitingPackets } from './waiting-packets.ts';
import { packetBytes, publishLength, writeAck, writePublish } from './writing.ts';

/** Bytes that a topic alias adds to a packet, with those of longer lengths. */
const aliasBytes = 5;

/** Selects the retained messages for one SUBSCRIBE packet, or for one resumed subscription. */
interface RetainedRead {
  /** See `retained-progress.ts`. */
  cutoff: number;
  /** An earlier connection may have sent these messages. */
  readonly isResent: boolean;
}

export class Deliveries {
  /** The consumer of a lasting session; 0: none. */
  consumer = 0;
  readonly #client: Client;
  readonly #subscriptions: Subscriptions;
  #broadcasts: WaitingPackets | null = null;
  #retained: WaitingPackets | null = null;
  /** For each pattern with unread retained messages: where its next page begins. */
  #unread: Map<string, { from: string; readonly read: RetainedRead }> | null = null;
  /** The read of a persistent session that takes its cutoff from the next page. */
  #awaitingCutoff: RetainedRead | null = null;
  #isReading = false;
  /** Only for a persistent session, once it has needed it. */
  #progress: RetainedProgress | null = null;
  /** A CONNECT or SUBSCRIBE has no answer yet. */
  #isHeld = true;
  #isClosed = false;
  /** Called when no more retained messages can be read for now. */
  #onRead: (() => void) | null = null;
  #inFlight: InFlight | null = null;
  /** A lease that waits until the client has completed an earlier one with its identifier. */
  #blocked: { readonly packetId: number; readonly send: () => void } | null = null;
  /** By routing key. Packets that wait have no alias, since others overtake them. */
  #aliases: Map<string, number> | null = null;

  constructor(client: Client, subscriptions: Subscriptions) {
    this.#client = client;
    this.#subscriptions = subscriptions;
  }

  get inFlight(): number {
    return this.#inFlight?.size ?? 0;
  }

  /** Includes those of earlier connections that were not sent again yet. */
  get leasesWithQos2(): number[] {
    if (this.consumer === 0) return [];
    return [...(this.#inFlight?.withQos2 ?? []), ...this.#client.channel.redeliveriesOf(this.consumer)];
  }

  get #flight(): InFlight {
    return (this.#inFlight ??= new InFlight(this.#client, this.consumer));
  }

  /** True if a message of QoS 0 may be written now. */
  get #isFree(): boolean {
    const isWaiting = this.#isHeld || this.#unread !== null || this.#retained !== null || this.#broadcasts !== null;
    return !isWaiting && this.#blocked === null && this.#client.output.hasRoom && !this.#isClosed;
  }

  get #hasId(): boolean {
    return this.inFlight < this.#client.terms.inFlightMax;
  }

  /** True if any message may be written now. */
  get canDeliver(): boolean {
    return this.#isFree && this.#hasId;
  }

  hold(): void {
    this.#isHeld = true;
  }

  release(): void {
    this.#isHeld = false;
    this.resume();
  }

  // ---- one message, which `service.last` has read

  get #isOwn(): boolean {
    const { origin } = this.#client.service.last;
    return origin !== null && origin.toString() === this.#client.terms.clientId;
  }

  #flagsOf({ qos, retainAsPublished }: Grant): number {
    const { last } = this.#client.service;
    const isRetained = last.isRetained && (retainAsPublished || last.isImported);
    return (Math.min(qos, last.qos) << 1) | (isRetained ? PublishFlag.retain : 0);
  }

  /** Returns the properties for the client, or null if it cannot take a message of this size. */
  #propertiesOf(message: StoredMessage, flags: number, { identifiers }: Grant): Buffer | null {
    const { service, terms } = this.#client;
    const properties = terms.level === 5 ? service.last.properties(identifiers) : nothing;
    if (packetBytes(publishLength(flags, service.last.topic, properties, message)) <= terms.packetBytesMax)
      return properties;
    const text = `a message of ${bodyBytesOf(message)} bytes does not fit in the client's maximum packet size of ${terms.packetBytesMax} bytes`;
    this.#client.warn(
      new BrokerError('content-too-large', text),
      'a message was not delivered because it is too large',
    );
    return null;
  }

  #write(message: StoredMessage, flags: number, packetId: number, properties: Buffer, grant: Grant): void {
    const { service, terms, output } = this.#client;
    const { last } = service;
    const known = this.#aliases?.get(last.key);
    const mayHaveAlias =
      (known !== undefined || (this.#aliases?.size ?? 0) < terms.aliasesMax) &&
      packetBytes(publishLength(flags, last.topic, properties, message)) + aliasBytes <= terms.packetBytesMax;
    if (!mayHaveAlias) return writePublish(output, flags, last.topic, packetId, properties, message);
    const alias = known ?? (this.#aliases ??= new Map()).size + 1;
    this.#aliases!.set(last.key, alias);
    const topic = known === undefined ? last.topic : nothing;
    writePublish(output, flags, topic, packetId, last.properties(grant.identifiers, alias), message);
  }

  // ---- broadcasts

  /** Returns false if the message was dropped. */
  broadcast(message: StoredMessage, patterns: readonly string[]): boolean {
    const { service } = this.#client;
    const last = service.last.read(message);
    const grant = last.isImported
      ? this.#subscriptions.grantOfImported(last.key)
      : this.#subscriptions.grantOf(patterns, last.key, this.#isOwn);
    if (grant === null || this.#isClosed) return true;
    const flags = this.#flagsOf(grant);
    const properties = this.#propertiesOf(message, flags, grant);
    if (properties === null) return false;
    const needsId = (flags & PublishFlag.qos) !== 0;
    if (this.#isFree && (!needsId || this.#hasId)) {
      this.#write(message, flags, needsId ? this.#flight.add() : 0, properties, grant);
      return true;
    }
    const { subscriberBytesMax, subscribersBytesMax, socketBufferBytesMax } = service.options;
    const isShort = isCrowded(service, subscribersBytesMax, !needsId);
    if ((this.#broadcasts?.bytes ?? 0) < (isShort ? socketBufferBytesMax : subscriberBytesMax)) {
      this.#broadcasts ??= new WaitingPackets(service);
      this.#broadcasts.add(flags, last.topic, properties, message, last.expiresAt);
      return true;
    }
    if (!needsId) return false;
    // The end of its session tells the client that it has missed messages.
    const setting = isShort ? 'mqtt.subscribers.bytes.max' : 'mqtt.subscriber.bytes.max';
    const text = `the client is reading messages too slowly (${setting}): use a persistent session so that messages wait on disk`;
    this.#client.fail(new BrokerError('resource-error', text));
    return false;
  }

  // ---- leases

  /** A message from the session's queue. `mark`: an earlier connection has got its PUBREC, or has sent it with QoS 2. */
  leased(ordinal: number, message: StoredMessage, redelivered: boolean, mark: number): void {
    const { service, channel, output } = this.#client;
    const packetId = idOfLease(ordinal);
    if (this.#inFlight?.has(packetId)) {
      this.#blocked = { packetId, send: () => this.leased(ordinal, message, redelivered, mark) };
      return;
    }
    const last = service.last.read(message);
    let grant = last.isImported
      ? this.#subscriptions.grantOfImported(last.key)
      : this.#subscriptions.grantOfQueued(last.key, this.#isOwn, redelivered);
    // A lease that was pinned while it waited here has no mark.
    const isLate = redelivered && this.#subscriptions.hadQos2(last.key);
    if (isLate || mark === LeaseMark.pinned) grant = { ...(grant ?? plainGrants[2]!), qos: 2 };
    // The predecessor may never have sent the message, or the client may keep its identifier.
    if (mark === LeaseMark.answered || (redelivered && last.hasExpired && grant?.qos === 2 && last.qos === 2)) {
      this.#flight.addLease(ordinal);
      return writeAck(output, PacketType.PUBREL, packetId);
    }
    // Only a message that was published with QoS 0 must not come twice (section 3.8.4).
    if (grant === null || last.hasExpired || (redelivered && last.qos === 0))
      return channel.settle('accept', this.consumer, ordinal, 1);
    const flags = this.#flagsOf(grant);
    const properties = this.#propertiesOf(message, flags, grant);
    if (properties === null) return channel.settle('discard', this.consumer, ordinal, 1);
    const needsId = (flags & PublishFlag.qos) !== 0;
    this.#write(message, flags | (needsId && redelivered ? PublishFlag.dup : 0), packetId, properties, grant);
    if (needsId) this.#flight.addLease(ordinal, (flags & PublishFlag.qos) >> 1 === 2);
    else channel.settle('accept', this.consumer, ordinal, 1);
  }

  /** A message from the queue of a shared subscription. */
  shared(consumer: number, ordinal: number, message: StoredMessage, pattern: string, grant: Grant): void {
    const { service, channel } = this.#client;
    const last = service.last.read(message);
    if (isHiddenFrom(pattern, last.key) || last.hasExpired) return channel.settle('accept', consumer, ordinal, 1);
    const flags = this.#flagsOf(grant);
    const properties = this.#propertiesOf(message, flags, grant);
    if (properties === null) return channel.settle('discard', consumer, ordinal, 1);
    const needsId = (flags & PublishFlag.qos) !== 0;
    this.#write(message, flags, needsId ? this.#flight.add(consumer, ordinal) : 0, properties, grant);
    if (!needsId) channel.settle('accept', consumer, ordinal, 1);
  }

  /** Takes a PUBACK, PUBREC or PUBCOMP. Call `resume` after the last one of a chunk. */
  acknowledged(type: number, packetId: number, reason: number): void {
    if (type === PacketType.PUBREC && reason < Reason.unspecifiedError) return this.#flight.received(packetId);
    this.#inFlight?.complete(packetId);
    this.#progress?.acknowledged(packetId);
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
    const read = { cutoff: noCutoff, isResent: false };
    if (this.consumer > 0 && patterns.length > 0) this.#awaitingCutoff = read;
    for (const pattern of patterns) (this.#unread ??= new Map()).set(pattern, { from: '', read });
    this.#onRead = () => {
      const isUnfinished = !this.#isClosed && (this.#retained !== null || this.#unread !== null);
      const marked = isUnfinished ? this.#acknowledgedOf(patterns) : [];
      if (marked.length === 0) done();
      else this.#retainedProgress.mark(marked, read.cutoff, done);
    };
    this.#read();
  }

  /** Reads the retained messages again that an earlier connection of the session has not acknowledged. */
  resumeRetained(patterns: readonly string[], done: () => void): void {
    const candidates = this.#acknowledgedOf(patterns);
    if (candidates.length === 0) return done();
    this.#retainedProgress.findMarked(candidates, (cutoffs) => {
      if (this.#isClosed) return done();
      for (const [pattern, cutoff] of cutoffs)
        (this.#unread ??= new Map()).set(pattern, { from: '', read: { cutoff, isResent: true } });
      this.#onRead = done;
      this.#read();
    });
  }

  /** A later subscription with one of these patterns needs a new cutoff, because the queue misses the messages in between. */
  unsubscribed(patterns: Iterable<string>): void {
    this.#progress?.unmark(patterns);
  }

  /** The patterns whose retained messages a persistent session must acknowledge. */
  #acknowledgedOf(patterns: readonly string[]): string[] {
    if (this.consumer === 0 || !this.#client.isUpgraded) return [];
    return patterns.filter((pattern) => (this.#subscriptions.get(pattern)?.qos ?? 0) > 0);
  }

  get #retainedProgress(): RetainedProgress {
    return (this.#progress ??= new RetainedProgress(this.#client, this.consumer));
  }

  #read(): void {
    const { service, subscriber } = this.#client;
    if (this.#isReading || this.#isClosed) return;
    if (this.#unread?.size === 0) this.#unread = null;
    const isFull = (this.#retained?.bytes ?? 0) >= service.options.socketBufferBytesMax;
    const awaitingCutoff = this.#awaitingCutoff;
    this.#awaitingCutoff = null;
    if (this.#unread === null || (isFull && awaitingCutoff === null)) {
      const done = this.#onRead;
      this.#onRead = null;
      return done?.();
    }
    const unread = this.#unread;
    const [pattern, place] = unread.entries().next().value!;
    this.#isReading = true;
    subscriber.readRetained(pattern, place.from, place.read.cutoff, (outcome) => {
      this.#isReading = false;
      if (this.#isClosed) return;
      if (!outcome.ok) return this.#client.fail(outcome.error);
      if (awaitingCutoff !== null) awaitingCutoff.cutoff = outcome.value.position;
      // With a full buffer the page was read only for its position. The client may also have subscribed again meanwhile, or unsubscribed.
      if (!isFull && unread.get(pattern) === place) {
        const { messages, next } = outcome.value;
        const options = this.#subscriptions.get(pattern);
        const grant = options && grantFor(this.consumer > 0 ? { ...options, qos: Math.min(1, options.qos) } : options);
        if (grant !== undefined) for (const message of messages) this.#addRetained(message, pattern, grant, place.read);
        if (next === null || grant === undefined) unread.delete(pattern);
        else place.from = next;
      }
      this.resume();
    });
  }

  #addRetained(message: StoredMessage, pattern: string, grant: Grant, { isResent }: RetainedRead): void {
    const { service } = this.#client;
    const last = service.last.read(message);
    let flags = this.#flagsOf(grant) | PublishFlag.retain;
    if (isResent && (flags & PublishFlag.qos) !== 0) flags |= PublishFlag.dup;
    const properties = isHiddenFrom(pattern, last.key) ? null : this.#propertiesOf(message, flags, grant);
    if (properties === null) return;
    this.#retained ??= new WaitingPackets(service);
    this.#retained.add(flags, last.topic, properties, message, last.expiresAt);
  }

  // ---- the socket

  /** Sends what waits, as far as the socket and the client take it. */
  resume(): void {
    this.#inFlight?.store();
    if (this.#isClosed) return;
    if (!this.#isHeld) this.#retained = this.#send(this.#retained, this.#progress?.packetIds);
    this.#read();
    if (this.#isHeld || this.#unread !== null || this.#retained !== null) return;
    this.#progress?.allSent();
    this.#broadcasts = this.#send(this.#broadcasts);
    if (this.#client.hasChannel && this.canDeliver) this.#client.channel.deliveriesResumed();
  }

  /** Returns null if no packet is left. Adds the identifiers of the sent packets to `packetIds`. */
  #send(waiting: WaitingPackets | null, packetIds?: Set<number>): WaitingPackets | null {
    if (waiting === null) return null;
    const { output, service } = this.#client;
    const now = service.wall();
    while (waiting.bytes > 0) {
      const { needsId } = waiting;
      if (waiting.hasExpired(now)) waiting.send(null, 0, now);
      else if (!output.hasRoom || (needsId && !this.#hasId)) return waiting;
      else {
        const packetId = needsId ? this.#flight.add() : 0;
        if (needsId) packetIds?.add(packetId);
        waiting.send(output, packetId, now);
      }
    }
    return null;
  }

  /** Frees the waiting packets. No further message is sent, and acknowledgements still count. */
  close(): void {
    const done = this.#onRead;
    this.#isClosed = true;
    this.#broadcasts?.close();
    this.#retained?.close();
    this.#broadcasts = this.#retained = this.#blocked = this.#onRead = null;
    done?.();
  }
}
