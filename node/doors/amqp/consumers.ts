// The consumers of one channel: consume, cancel, get and prefetch; deliveries, and those that their client keeps too long.
//
// PURE. State owned: the consumers, and the channel-wide window of unsettled deliveries.

import type { MethodArguments } from '../../amqp-wire/methods.ts';
import { BrokerError } from '../../base/errors.ts';
import type { BrokerChannel, Consuming, Got, StoredMessage } from '../../broker/api.ts';
import { directReplyTo, withDeliveryCounts } from '../../message/properties.ts';
import { encodeShortString } from '../../message/table.ts';
import { type LeaseRun, Overdue } from '../listener/overdue.ts';
import type { ChannelFacts, ConsumerFacts } from '../listener/protocol.ts';
import type { ChannelCore, ChannelHost } from './channel-host.ts';
import type { Content } from './content.ts';
import type { Settlements } from './settlements.ts';
import type { Topology } from './topology.ts';

/** The parts of the channel that its consumers use. */
export interface ConsumerParts {
  readonly content: Content;
  readonly topology: Topology;
  readonly settlements: Settlements;
}

interface Consumer extends ConsumerFacts {
  /** The consumer tag, encoded as a short string. */
  readonly tagBytes: Buffer;
}

export class Consumers {
  readonly #channel: ChannelCore;
  readonly #host: ChannelHost;
  readonly #backend: BrokerChannel;
  readonly #content: Content;
  readonly #topology: Topology;
  readonly #settlements: Settlements;
  readonly #consumersByTag = new Map<string, Consumer>();
  readonly #consumers = new Map<number, Consumer>();
  #lastConsumer: Consumer | undefined;
  /** The consumer of `directReplyTo`, or the tag of the one being created. */
  #replyConsumer: string | null = null;
  /** Consumers to cancel at the client after the pending reply: the reply to its own queue.delete comes first. */
  #cancelledTags: string[] = [];
  /** Prefetch of each later consumer; 0: no limit. */
  #prefetch = 0;
  /** Prefetch of the whole channel; 0: no limit. */
  #windowMax = 0;
  /** The window was full: the broker holds deliveries until `deliveriesResumed`. */
  #windowWasFull = false;
  /** Finds overdue messages. Created for the first consumer with a timeout. */
  #overdue: Overdue | null = null;

  constructor(
    channel: ChannelCore,
    host: ChannelHost,
    backend: BrokerChannel,
    { content, topology, settlements }: ConsumerParts,
  ) {
    this.#channel = channel;
    this.#host = host;
    this.#backend = backend;
    this.#content = content;
    this.#topology = topology;
    this.#settlements = settlements;
  }

  /** Describes the channel's limits for management tools and logs. */
  facts(): Pick<ChannelFacts, 'prefetch' | 'channelPrefetch' | 'consumers'> {
    const describe = (consumer: Consumer) => ({ ...consumer, ...this.#backend.figuresOf(consumer.number) });
    const consumers = [...this.#consumers.values()].map(describe);
    return { prefetch: this.#prefetch, channelPrefetch: this.#windowMax, consumers };
  }

  /** The channel has ended: no delivery can be late any more. */
  close(): void {
    this.#overdue?.close();
  }

  consume(method: MethodArguments<'basic.consume'>): void {
    const queue = this.#topology.queueNamed(method.queue);
    if (queue === null) return;
    if (this.#consumersByTag.has(method.consumerTag))
      return this.#channel.fail(
        new BrokerError('not-allowed', `attempt to reuse consumer tag '${method.consumerTag}'`),
      );
    if (this.#consumers.size >= this.#host.consumersPerChannelMax)
      return this.#channel.fail(
        new BrokerError(
          'not-allowed',
          `reached maximum (${this.#host.consumersPerChannelMax}) of consumers per channel`,
        ),
      );
    const tag = method.consumerTag === '' ? this.#host.makeConsumerTag() : method.consumerTag;
    const { noAck, exclusive, arguments: args } = method;
    if (queue === directReplyTo) {
      if (this.#replyConsumer !== null)
        return this.#channel.fail(new BrokerError('precondition-failed', 'reply consumer already set'));
      if (!noAck)
        return this.#channel.fail(new BrokerError('precondition-failed', 'reply consumer cannot acknowledge'));
      this.#replyConsumer = tag;
    }
    const request = { queue, tag, noAck, exclusive, prefetch: this.#prefetch, arguments: args };
    this.#backend.consume(
      request,
      this.#channel.ask<Consuming>(({ consumer: number, replyTo, timeoutMilliseconds }) => {
        if (replyTo !== undefined) this.#content.replyTo = replyTo;
        if (timeoutMilliseconds > 0 && !noAck) this.#watch(number, timeoutMilliseconds, false);
        const consumer = { ...request, timeoutMilliseconds, number, tagBytes: encodeShortString(tag) };
        this.#consumers.set(number, consumer);
        this.#consumersByTag.set(tag, consumer);
        if (!method.nowait) this.#channel.send({ kind: 'basic.consume-ok', consumerTag: tag });
      }),
    );
  }

  cancel(method: MethodArguments<'basic.cancel'>): void {
    const { consumerTag, nowait } = method;
    const consumer = this.#consumersByTag.get(consumerTag);
    const answer = () => {
      if (!nowait) this.#channel.send({ kind: 'basic.cancel-ok', consumerTag });
    };
    if (consumer === undefined) return answer();
    this.#backend.cancel(
      consumer.number,
      this.#channel.ask(() => {
        this.#forget(consumer);
        answer();
      }),
    );
  }

  get(method: MethodArguments<'basic.get'>): void {
    const queue = this.#topology.queueNamed(method.queue);
    if (queue === null) return;
    this.#backend.get(
      queue,
      method.noAck,
      this.#channel.ask((got) => {
        if (got === null) this.#channel.send({ kind: 'basic.get-empty', reserved1: '' });
        else this.#sendGot(got, method.noAck);
      }),
    );
  }

  #sendGot(got: Got, noAck: boolean): void {
    const tag = this.#settlements.nextTag++;
    if (!noAck) {
      this.#settlements.tags.add(tag, got.consumer, got.leaseOrdinal, true);
      if (got.timeoutMilliseconds > 0) this.#watch(got.consumer, got.timeoutMilliseconds, true);
    }
    const properties = got.deliveryCount > 0 ? countedProperties(got.message, got.deliveryCount) : null;
    this.#host.writer.getOk(this.#channel.number, tag, got.redelivered, got.remaining, got.message, properties);
  }

  qos(method: MethodArguments<'basic.qos'>): void {
    if (method.prefetchSize !== 0)
      return this.#channel.fail(new BrokerError('not-implemented', `prefetch_size!=0 (${method.prefetchSize})`));
    if (method.global) {
      this.#windowMax = method.prefetchCount;
      if (this.#isWindowFull) this.#windowWasFull = true;
      this.#backend.limit(method.prefetchCount);
      this.resumeWindow();
    } else {
      this.#prefetch = method.prefetchCount;
    }
    this.#channel.send({ kind: 'basic.qos-ok' });
  }

  get room(): number {
    const max = this.#windowMax;
    return max === 0 ? Number.POSITIVE_INFINITY : Math.max(0, max - this.#settlements.tags.windowed);
  }

  get #isWindowFull(): boolean {
    return this.room === 0;
  }

  deliver(
    consumer: number,
    leaseOrdinal: number,
    message: StoredMessage,
    redelivered: boolean,
    deliveryCount: number,
  ): void {
    if (!this.#channel.isOpen) return;
    let to = this.#lastConsumer;
    if (to === undefined || to.number !== consumer) {
      to = this.#consumers.get(consumer);
      if (to === undefined) {
        // The consumer was cancelled before this delivery: no client has seen the message.
        this.#backend.settle('requeue', consumer, leaseOrdinal, 1);
        return;
      }
      this.#lastConsumer = to;
    }
    const tag = this.#settlements.nextTag++;
    if (!to.noAck) {
      this.#settlements.tags.add(tag, consumer, leaseOrdinal, false);
      if (this.#isWindowFull) this.#windowWasFull = true;
    }
    this.#host.writer.deliver(
      this.#channel.number,
      to.tagBytes,
      tag,
      redelivered,
      message,
      deliveryCount > 0 ? countedProperties(message, deliveryCount) : null,
    );
  }

  /** False while the socket's buffer is full. */
  get canDeliver(): boolean {
    return this.#channel.isOpen && this.#host.writer.output.hasRoom && !this.#host.mustDeliveriesWait;
  }

  /** The socket or the window has room again. */
  deliveriesResumed(): void {
    if (this.#consumers.size > 0 && this.canDeliver) this.#backend.deliveriesResumed();
  }

  /** Resumes deliveries if settlements have made room in a full window. */
  resumeWindow(): void {
    if (!this.#windowWasFull || this.#isWindowFull) return;
    this.#windowWasFull = false;
    this.deliveriesResumed();
  }

  cancelled(consumer: number, reason?: BrokerError): void {
    const gone = this.#consumers.get(consumer);
    if (!this.#channel.isOpen || gone === undefined) return;
    if (reason !== undefined) {
      const { queue, tag: consumerTag } = gone;
      this.#host.warn(
        { channel: this.#channel.number, queue, consumerTag, reason: reason.detail },
        'consumer cancelled',
      );
      // A cancel has no text, and this client must learn which records it will not get.
      const mustKnowWhy = reason.code === 'records-lost';
      if (mustKnowWhy || !this.#host.cancelNotify) return this.#channel.failAs(0, reason);
    }
    this.#forget(gone);
    if (!this.#host.cancelNotify) return;
    this.#cancelledTags.push(gone.tag);
    if (!this.#channel.isAsking) this.tellCancelled();
  }

  /** Cancels consumers at the client whose queues were deleted. */
  tellCancelled(): void {
    if (this.#cancelledTags.length === 0) return;
    const tags = this.#cancelledTags;
    this.#cancelledTags = [];
    if (!this.#channel.isOpen) return;
    for (const consumerTag of tags) this.#channel.send({ kind: 'basic.cancel', consumerTag, nowait: true });
  }

  #forget(consumer: Consumer): void {
    this.#overdue?.leave(consumer.number);
    this.#consumers.delete(consumer.number);
    this.#consumersByTag.delete(consumer.tag);
    if (this.#replyConsumer === consumer.tag) {
      this.#replyConsumer = null;
      this.#content.replyTo = null;
    }
    if (this.#lastConsumer === consumer) this.#lastConsumer = undefined;
  }

  #watch(consumer: number, milliseconds: number, isLast: boolean): void {
    const nextTag = () => this.#settlements.nextTag;
    this.#overdue ??= new Overdue(this.#host, this.#settlements.tags, nextTag, (...late) =>
      this.#cancelTimedOut(...late),
    );
    this.#overdue.watch(consumer, milliseconds, isLast);
  }

  /**
   * Returns messages that a consumer kept too long and cancels the consumer, as RabbitMQ 4.3 does. Closes the channel if its client does not
   * understand basic.cancel.
   */
  #cancelTimedOut(number: number, runs: readonly LeaseRun[], milliseconds: number): void {
    if (!this.#channel.isOpen) return;
    const { ended } = this.#overdue!;
    if (ended.has(number)) return this.#returnLate(number, runs);
    const consumer = this.#consumers.get(number);
    const { queue, tag: consumerTag } = consumer ?? {};
    this.#host.warn(
      { channel: this.#channel.number, queue, consumerTag, milliseconds },
      'message not acknowledged in time',
    );
    if (consumer === undefined || !this.#host.cancelNotify) {
      const text =
        `delivery acknowledgement on channel ${this.#channel.number} timed out. Timeout value used: ${milliseconds} ms. ` +
        'To change it, set the x-consumer-timeout argument on the consumer or queue, or the consumer.timeout.milliseconds setting';
      return this.#channel.failAs(0, new BrokerError('precondition-failed', text));
    }
    ended.add(number);
    // Return them after the consumer has ended, or it would get the same messages again.
    this.#backend.cancel(number, () => this.#returnLate(number, runs));
    this.cancelled(number);
  }

  #returnLate(consumer: number, runs: readonly LeaseRun[]): void {
    if (!this.#channel.isOpen) return;
    this.#settlements.flush();
    for (const { first, count } of runs) {
      this.#backend.settle('requeue', consumer, first, count);
    }
    this.resumeWindow();
  }
}

const countedProperties = (message: StoredMessage, counts: number): Buffer =>
  withDeliveryCounts(message.payload.subarray(message.propertiesStart, message.bodyStart), counts);
