// The subscriptions of one connection, and its messages. These do not wait for the socket: they are written behind what it has not taken, within a bound.
//
// PURE. State owned: the names, messages that have come in the middle of a reply, and the count of the memory that waits.
//
// Invariant: a connection that cannot take a message ends. A client of Redis has no other way to learn that it has missed one.

import { BrokerError } from '../../base/errors.ts';
import { ChannelKind } from '../../broker/names.ts';
import type { SubscriberEvents } from '../../broker/subscriptions/api.ts';
import type { StoredMessage } from '../../message/types.ts';
import { OutputBuffer } from '../listener/output-buffer.ts';
import { isCrowded, WaitingMemory } from '../listener/waiting-memory.ts';
import type { ClientSubscriptions, RedisService } from './service.ts';
import { ReplyWriter } from './writer.ts';

export interface SubscriptionsOwner {
  readonly service: RedisService;
  readonly output: OutputBuffer;
  readonly writer: ReplyWriter;
  /** False once the client has left, or is told to. */
  readonly isListening: boolean;
  /** A reply is written in part. */
  readonly isInReply: boolean;
  fail(error: BrokerError): void;
}

export class Subscriptions implements ClientSubscriptions, SubscriberEvents {
  readonly names = {
    [ChannelKind.plain]: new Set<string>(),
    [ChannelKind.shard]: new Set<string>(),
    [ChannelKind.pattern]: new Set<string>(),
  };
  readonly #owner: SubscriptionsOwner;
  readonly #memory: WaitingMemory;
  #held: { readonly output: OutputBuffer; readonly writer: ReplyWriter } | null = null;
  /** Of the bytes that wait for the socket, at most so many are messages. */
  #messageBytes = 0;

  constructor(owner: SubscriptionsOwner) {
    this.#owner = owner;
    this.#memory = new WaitingMemory(owner.service);
  }

  get size(): number {
    return Object.values(this.names).reduce((sum, { size }) => sum + size, 0);
  }

  /** Beyond the socket's buffer. */
  get #waitingBytes(): number {
    const { bytes, room } = this.#owner.output;
    return Math.max(0, bytes - room) + (this.#held?.output.bytes ?? 0);
  }

  /** True if the socket is full of messages, not of replies: a client that lags must be able to unsubscribe. */
  get leavesRoom(): boolean {
    const { socketBufferBytesMax } = this.#owner.service.options;
    return this.#messageBytes > 0 && this.#waitingBytes - this.#messageBytes < socketBufferBytesMax;
  }

  /** The system tells of room in a socket only by the megabyte, so a slow reader can look like none for minutes. Redis has this quarter too. */
  get mayStall(): boolean {
    const { service } = this.#owner;
    const { subscriberBytesMax, subscribersBytesMax } = service.options;
    return (
      this.size > 0 && this.#waitingBytes < subscriberBytesMax / 4 && !isCrowded(service, subscribersBytesMax, true)
    );
  }

  broadcast(message: StoredMessage, keys: readonly string[]): boolean {
    const owner = this.#owner;
    for (const key of keys) {
      if (!owner.isListening || (!(owner.output.hasRoom && this.#held === null) && !this.#mayWait())) return false;
      if (owner.isInReply) this.#held ??= this.#newHeld();
      const { output, writer } = this.#held ?? owner;
      const before = output.bytes;
      writer.message(key, message);
      if (this.#held === null && output.hasRoom) continue;
      this.#messageBytes += output.bytes - before;
      this.#memory.add(output.bytes - before, message);
      this.measure();
    }
    return true;
  }

  #newHeld(): { readonly output: OutputBuffer; readonly writer: ReplyWriter } {
    const output = new OutputBuffer(() => {});
    return { output, writer: Object.assign(new ReplyWriter(output), { version: this.#owner.writer.version }) };
  }

  #mayWait(): boolean {
    const { service } = this.#owner;
    const { subscriberBytesMax, subscribersBytesMax, socketBufferBytesMax } = service.options;
    const isShort = isCrowded(service, subscribersBytesMax, false);
    if (this.#waitingBytes < (isShort ? socketBufferBytesMax : subscriberBytesMax)) return true;
    const text = `the client is reading channel messages too slowly (redis.${isShort ? 'subscribers' : 'subscriber'}.bytes.max)`;
    this.#owner.fail(new BrokerError('resource-error', text));
    return false;
  }

  release(): void {
    if (this.#held === null) return;
    const { output } = this.#owner;
    output.deliveryBytes += this.#held.output.bytes;
    for (const bytes of this.#held.output.take()) output.refer(bytes);
    this.#held = null;
  }

  /** Call it when the socket has taken bytes. */
  measure(): void {
    this.#messageBytes = Math.min(this.#messageBytes, this.#waitingBytes);
    this.#memory.keepLast(this.#messageBytes);
  }

  /** The socket has closed. Until then it keeps the bytes of a connection that has ended. */
  close(): void {
    this.#held = null;
    this.#messageBytes = 0;
    this.measure();
  }
}
