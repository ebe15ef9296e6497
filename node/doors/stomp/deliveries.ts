// The messages of one connection's subscriptions: sends them, and finds those that ACK and NACK name.
//
//   message-id = session "." number of the subscription "." tag
//
// PURE. State owned: the subscriptions by number, by consumer and by pattern; their unsettled messages; this connection's share of
// `StompService.waitingBytes`. Invariant: a subscription that has ended stays as long as its client can settle one of its messages.

import { BrokerError } from '../../base/errors.ts';
import type { HeldSettlement, Peeked, Settlement, StoredMessage } from '../../broker/api.ts';
import type { SubscriberEvents } from '../../broker/subscriptions/api.ts';
import { DeliveryTags } from '../listener/delivery-tags.ts';
import { Overdue } from '../listener/overdue.ts';
import type { ConsumerFacts } from '../listener/protocol.ts';
import { isCrowded, WaitingMemory } from '../listener/waiting-memory.ts';
import { type Frame, quoted } from './frames.ts';
import { flagIn, invalid, required } from './headers.ts';
import { type Client, inTurn } from './service.ts';
import { frameText } from './writer.ts';

/** So many bytes of headers take some milliseconds. */
const browsedBytesPerTurnMax = 64 * 1024;

/** Returns a pattern up to its first wildcard, or null. Two patterns can match one key only if one's stem begins the other's. */
const stemOf = (pattern: string): string | null => /^[^*#]*(?=[*#])/.exec(pattern)?.[0] ?? null;

export const ackModes = ['auto', 'client', 'client-individual'] as const;

export interface Subscription {
  readonly number: number;
  /** Without the header `id` its destination. */
  readonly name: string;
  readonly ack: (typeof ackModes)[number];
  readonly keepsSlashes: boolean;
  /** How each of its frames begins, up to the tag in its `message-id`. */
  readonly first: Buffer;
  readonly consumers: ConsumerFacts[];
  /** The patterns of its broadcasts. */
  readonly patterns: string[];
  /** Null with `auto`. */
  readonly unsettled: DeliveryTags | null;
  overdue: Overdue | null;
  nextTag: number;
  /** The unsettled messages that open transactions have acknowledged. They do not count for the prefetch. */
  transacted: number;
  hasEnded: boolean;
  /** The subscription has ended, and its messages have gone with its queues. */
  hasLostQueues: boolean;
}

export interface Acknowledgement {
  readonly subscription: Subscription;
  readonly tag: number;
  readonly settlement: Settlement;
}

export class Deliveries implements SubscriberEvents {
  /** The client gets no further messages. */
  isStopped = false;
  readonly #client: Client;
  readonly #byNumber = new Map<number, Subscription>();
  readonly #byConsumer = new Map<number, Subscription>();
  readonly #byPattern = new Map<string, Set<Subscription>>();
  /** The number of patterns with a wildcard, of all subscriptions, by their stem. */
  readonly #stems = new Map<string, number>();
  /** The last browser whose messages have been read. */
  #browser: Subscription | null = null;
  #lastNumber = 0;
  #waiting: WaitingMemory | null = null;

  constructor(client: Client) {
    this.#client = client;
  }

  get canDeliver(): boolean {
    return !this.isStopped && this.#client.writer.output.hasRoom;
  }

  /** For management tools. */
  get facts(): { unsettled: number; consumers: ConsumerFacts[] } {
    const all = [...this.#byNumber.values()];
    const consumers = all.flatMap(({ consumers, hasEnded }) => (hasEnded ? [] : consumers));
    return {
      unsettled: all.reduce((sum, { unsettled }) => sum + (unsettled?.outstanding ?? 0), 0),
      consumers: consumers.map((facts) => ({ ...facts, ...this.#client.channel.figuresOf(facts.number) })),
    };
  }

  // ---- subscriptions

  /** `id`: absent if the client has named none. */
  open(name: string, id: string | undefined, ack: Subscription['ack'], keepsSlashes: boolean): Subscription {
    const { service, writer, sessionId } = this.#client;
    const { subscriptionsMax } = service.options;
    if (this.#byNumber.size >= subscriptionsMax) {
      const text = `a connection cannot have more than ${subscriptionsMax} subscriptions (stomp.subscriptions.max). Temporary queues count as subscriptions. A canceled subscription also counts until its messages are acknowledged`;
      throw new BrokerError('limit-reached', text);
    }
    const number = ++this.#lastNumber;
    const line = id === undefined ? '' : writer.line('subscription', id);
    const first = Buffer.from(`MESSAGE\n${line}message-id:${sessionId}.${number}.`);
    const subscription: Subscription = {
      number,
      name,
      ack,
      keepsSlashes,
      first,
      consumers: [],
      patterns: [],
      unsettled: ack === 'auto' ? null : new DeliveryTags(),
      overdue: null,
      nextTag: 1,
      transacted: 0,
      hasEnded: false,
      hasLostQueues: false,
    };
    this.#byNumber.set(number, subscription);
    return subscription;
  }

  addConsumer(subscription: Subscription, consumer: ConsumerFacts): void {
    subscription.consumers.push(consumer);
    this.#byConsumer.set(consumer.number, subscription);
    const { unsettled, name } = subscription;
    if (unsettled === null || consumer.timeoutMilliseconds === 0) return;
    subscription.overdue ??= new Overdue(
      this.#client,
      unsettled,
      () => subscription.nextTag,
      (_consumer, _runs, milliseconds) => {
        const text = `the subscription ${quoted(name)} did not acknowledge a message within ${milliseconds} ms (the limit is set by x-consumer-timeout or consumer.timeout.milliseconds)`;
        this.#client.fail(new BrokerError('precondition-failed', text));
      },
    );
    subscription.overdue.watch(consumer.number, consumer.timeoutMilliseconds, false);
  }

  /** One message is copied to all subscriptions that it matches within one turn. So those that can match together are bounded. */
  mayBroadcast(patterns: readonly string[]): boolean {
    const { overlapMax } = this.#client.service.options;
    return patterns.every((pattern) => {
      const stem = stemOf(pattern);
      let count = stem === null ? (this.#byPattern.get(pattern)?.size ?? 0) : 0;
      if (stem !== null)
        for (const [other, subscriptions] of this.#stems)
          if (other.startsWith(stem) || stem.startsWith(other)) count += subscriptions;
      return count < overlapMax;
    });
  }

  #countStem(pattern: string, change: number): void {
    const stem = stemOf(pattern);
    if (stem === null) return;
    const count = (this.#stems.get(stem) ?? 0) + change;
    if (count === 0) this.#stems.delete(stem);
    else this.#stems.set(stem, count);
  }

  addPattern(subscription: Subscription, pattern: string): void {
    subscription.patterns.push(pattern);
    this.#countStem(pattern, 1);
    this.#byPattern.set(pattern, (this.#byPattern.get(pattern) ?? new Set()).add(subscription));
  }

  /** Ends the subscription, and calls `then` once its consumers are cancelled. */
  end(subscription: Subscription, then: () => void = () => {}): void {
    const client = this.#client;
    const { patterns, consumers } = subscription;
    subscription.hasEnded = true;
    for (const pattern of patterns) {
      this.#countStem(pattern, -1);
      const all = this.#byPattern.get(pattern);
      if (all?.delete(subscription) !== true || all.size > 0) continue;
      this.#byPattern.delete(pattern);
      client.subscriber.unsubscribe(pattern);
    }
    const cancel = ({ number }: ConsumerFacts, next: () => void) => client.channel.cancel(number, client.ask(next));
    inTurn(consumers, cancel, () => {
      then();
      const { unsettled } = subscription;
      subscription.hasLostQueues = !consumers.some(({ queue }) => client.subscriber.hasQueue(queue));
      if (unsettled?.outstanding && !subscription.hasLostQueues) return;
      // The broker keeps a consumer until all its messages are settled, also if they have gone with their queue.
      const runs: HeldSettlement[] = [];
      while (unsettled?.outstanding) this.take({ subscription, tag: unsettled.oldest, settlement: 'requeue' }, runs);
      for (const run of runs) client.channel.settle(run.settlement, run.consumer, run.first, run.count);
      this.#forget(subscription);
    });
  }

  #forget({ number, consumers, overdue }: Subscription): void {
    overdue?.close();
    this.#byNumber.delete(number);
    for (const consumer of consumers) this.#byConsumer.delete(consumer.number);
  }

  /** As `ChannelEvents.cancelled`. */
  cancelled(consumer: number, reason?: BrokerError): void {
    const subscription = this.#byConsumer.get(consumer);
    if (subscription === undefined || subscription.hasEnded || this.isStopped) return;
    const text = `the subscription ${quoted(subscription.name)} was canceled: ${reason?.detail ?? 'its queue was deleted'}`;
    this.#client.fail(new BrokerError(reason?.code ?? 'not-found', text));
  }

  close(): void {
    this.isStopped = true;
    for (const { overdue } of this.#byNumber.values()) overdue?.close();
    if (this.#browser !== null) this.#client.service.browsers.end(this.#browser);
    this.drained();
  }

  // ---- messages

  /** As `ChannelEvents.deliver`. */
  deliver(consumer: number, leaseOrdinal: number, message: StoredMessage, redelivered: boolean, counts: number): void {
    const subscription = this.#byConsumer.get(consumer)!;
    subscription.unsettled?.add(subscription.nextTag, consumer, leaseOrdinal, false);
    this.#client.writer.output.deliveryBytes += this.#write(subscription, message, redelivered, counts);
  }

  /** Broadcasts do not wait for the socket, so they are written behind what it has not taken. */
  broadcast(message: StoredMessage, patterns: readonly string[]): boolean {
    const { output } = this.#client.writer;
    const all = this.#byPattern;
    const subscriptions =
      patterns.length === 1 ? all.get(patterns[0]!) : new Set(patterns.flatMap((one) => [...(all.get(one) ?? [])]));
    for (const subscription of subscriptions ?? []) {
      if (this.isStopped || (!output.hasRoom && !this.#mayWait())) return false;
      output.deliveryBytes += this.#writeAtOnce(subscription, message, false);
    }
    return true;
  }

  /** As `#write`, for a message that cannot wait in a queue. */
  #writeAtOnce(subscription: Subscription, message: StoredMessage, redelivered: boolean): number {
    const client = this.#client;
    const { output } = client.writer;
    const bytes = this.#write(subscription, message, redelivered, 0);
    if (output.hasRoom) return bytes;
    this.#waiting ??= new WaitingMemory(client.service);
    this.#waiting.add(bytes, message);
    this.#waiting.keepLast(output.bytes - output.room);
    return bytes;
  }

  /** Ends the connection if no further message may wait, because the client must learn that it misses messages. */
  #mayWait(): boolean {
    const { service, writer } = this.#client;
    const { subscriberBytesMax, subscribersBytesMax, socketBufferBytesMax } = service.options;
    const isShort = isCrowded(service, subscribersBytesMax, false);
    if (writer.output.bytes - writer.output.room < (isShort ? socketBufferBytesMax : subscriberBytesMax)) return true;
    const text = `the client is reading topic messages too slowly (stomp.${isShort ? 'subscribers' : 'subscriber'}.bytes.max): subscribe with ack:client so that messages wait in a queue`;
    this.#client.fail(new BrokerError('resource-error', text));
    return false;
  }

  /** The socket has room again. */
  drained(): void {
    this.#waiting?.keepLast(0);
  }

  /** Sends messages that stay in their queue, and then the frame with which ActiveMQ ends them. `sentBytes`: those of earlier turns. */
  browse(subscription: Subscription, destination: string, all: readonly Peeked[], sentBytes = 0): void {
    const client = this.#client;
    const { service, writer } = client;
    const { subscriberBytesMax, subscribersBytesMax } = service.options;
    this.#browser = subscription;
    const isOver = this.isStopped || all.length === 0 || sentBytes >= subscriberBytesMax;
    if (isOver) service.browsers.end(subscription);
    if (this.isStopped) return this.end(subscription);
    if (isOver) {
      writer.text(frameText(`${subscription.first}0`, `${writer.line('destination', destination)}browser:end\n`));
      return client.rest(() => this.end(subscription));
    }
    if (service.waitingBytes > subscribersBytesMax)
      throw new BrokerError(
        'resource-error',
        'too much data is buffered for slow clients (stomp.subscribers.bytes.max): try browsing again later',
      );
    let [count, bytes] = [0, sentBytes];
    for (let work = 0; count < all.length && work < browsedBytesPerTurnMax; count++) {
      const { message, redelivered } = all[count]!;
      bytes += this.#writeAtOnce(subscription, message, redelivered);
      work += message.bodyEnd - message.keyStart;
    }
    client.rest(() => this.browse(subscription, destination, all.slice(count), bytes));
  }

  #write(subscription: Subscription, message: StoredMessage, redelivered: boolean, counts: number): number {
    const { service, writer, sessionId } = this.#client;
    const tag = subscription.nextTag++;
    const hasAck = subscription.unsettled !== null && writer.version === '1.2';
    const own = hasAck ? `${tag}\nack:${sessionId}.${subscription.number}.${tag}` : `${tag}`;
    const lines = service.last.linesOf(message, counts, writer.version, subscription.keepsSlashes);
    return writer.message(subscription.first, own, redelivered, lines, message, service.last.isText);
  }

  // ---- ACK and NACK

  /** Returns null if nothing is left of the message's subscription. */
  read(frame: Frame): Acknowledgement | null {
    const { service, writer, sessionId } = this.#client;
    const { headers, command } = frame;
    const [own, other] = writer.version === '1.2' ? ['id', 'message-id'] : ['message-id', 'id'];
    const header = headers.has(own) || !headers.has(other) ? own : other;
    const id = required(frame, header);
    const [, session, number, digits] = /^([^.]+)\.(\d+)\.(\d+)$/.exec(id) ?? [];
    if (session !== sessionId || Number(number) > this.#lastNumber)
      throw invalid(
        header,
        id,
        'no such message was delivered on this connection. If the message arrived on an earlier connection, wait for its redelivery and acknowledge it then',
      );
    const subscription = this.#byNumber.get(Number(number));
    if (subscription === undefined) return null;
    const tag = Number(digits);
    if (subscription.unsettled === null) throw invalid(header, id, "the message's subscription uses ack:auto");
    if (!subscription.unsettled.has(tag))
      throw invalid(header, id, 'that message was already acknowledged or was never delivered');
    if (command === 'ACK') return { subscription, tag, settlement: 'accept' };
    const requeues = flagIn(headers, 'requeue') ?? service.options.requeues;
    return { subscription, tag, settlement: requeues ? 'requeue' : 'discard' };
  }

  /** As in ActiveMQ, a worker can commit a batch that is larger than its prefetch. */
  adjustPrefetch({ consumers, transacted, unsettled, hasEnded }: Subscription): void {
    // A client may acknowledge one message twice.
    const further = Math.min(transacted, unsettled!.outstanding);
    for (const { number, prefetch } of consumers)
      if (prefetch > 0 && !hasEnded) this.#client.channel.setPrefetch(number, prefetch + further);
  }

  /** Adds the leases of the messages that are still unsettled to `runs`. */
  take({ subscription, tag, settlement }: Acknowledgement, runs: HeldSettlement[]): void {
    const unsettled = subscription.unsettled!;
    while (subscription.ack === 'client' && unsettled.oldest < tag) {
      unsettled.takeOldest();
      unsettled.addTaken(runs, settlement);
    }
    if (unsettled.take(tag)) unsettled.addTaken(runs, settlement);
    if (subscription.hasEnded && unsettled.outstanding === 0) this.#forget(subscription);
  }
}
