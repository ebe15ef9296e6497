// What subscribers get: a message as it was published, or in the envelope of SNS. The envelope ends with what differs between subscriptions, so
// their copies share the rest.
//
// State owned: the copies of one message.

import { randomUUID } from 'node:crypto';
import type { Arguments, Route } from '../../../../cluster/index.ts';
import { effectiveTerms, isRaw, readTerms } from '../../../broker/notifications/subscription-terms.ts';
import type { Copy } from '../../../broker/publish/api.ts';
import { requestHeader } from '../../../broker/topology/sns-topics.ts';
import { encodeProperties } from '../../../message/fields.ts';
import { selectedBytesMax, selectRoute } from '../../../message/filters/bindings.ts';
import type { Caller } from '../context.ts';
import { sentHeader } from '../message-attributes.ts';
import { secondsOf } from '../queue-attributes.ts';
import type { SqsQueue } from '../queues.ts';
import { encodeStored, ownHeaders, senderHeader } from '../sending.ts';
import type { SnsContext } from './context.ts';
import { type Notification, textFor } from './notification.ts';
import { invalidParameter } from './protocol.ts';
import { type Signature, unsigned } from './signatures.ts';
import { arnOf, type Subscription } from './subscriptions.ts';
import type { Topic, TopicName } from './topics.ts';

const empty = Buffer.alloc(0);
/** How long an address is asked to confirm. */
const confirmationMilliseconds = 3_600_000;

const requestHeaders = (type: string, id: string, topic: TopicName, contentType = readTerms({}).contentType) => ({
  'content-type': contentType,
  'x-amz-sns-message-type': type,
  'x-amz-sns-message-id': id,
  'x-amz-sns-topic-arn': topic.arn,
});

export async function confirmationCopy(
  { signatures, wall }: SnsContext,
  caller: Caller,
  topic: Topic,
  Token: string,
): Promise<Omit<Copy, 'queues'>> {
  const [Type, MessageId] = ['SubscriptionConfirmation', randomUUID()];
  const body = {
    ...{ Type, MessageId, Token, TopicArn: topic.arn },
    Message: `You have chosen to subscribe to the topic ${topic.arn}.\nTo confirm the subscription, visit the SubscribeURL included in this message.`,
    SubscribeURL: `${caller.origin}/?Action=ConfirmSubscription&TopicArn=${topic.arn}&Token=${Token}`,
    Timestamp: new Date(wall()).toISOString(),
  };
  const signature = await signatures.sign(body, topic.notes.attributes.SignatureVersion, caller);
  const headers = { [requestHeader]: JSON.stringify(requestHeaders(Type, MessageId, topic)) };
  const properties = encodeProperties({ headers, deliveryMode: 2, expiration: `${confirmationMilliseconds}` });
  return { properties, head: Buffer.from(JSON.stringify({ ...body, ...signature })), tail: empty };
}

export class Copies {
  readonly all: Copy[] = [];
  /** What the publisher is told. */
  readonly receipt: { readonly MessageId: string; readonly SequenceNumber: string | undefined };
  readonly #topic: Topic;
  readonly #message: Notification;
  readonly #caller: Caller;
  readonly #now: number;
  /** Heads and properties, by what they depend on. */
  readonly #buffers = new Map<string, Buffer>();
  /** By the text of the message, which can differ between protocols. */
  readonly #signatures = new Map<string, Signature>();
  /** The queues of raw copies, by their properties. */
  readonly #rawQueues = new Map<Buffer, number[]>();

  constructor(topic: Topic, message: Notification, caller: Caller, now: number, sequence: string | undefined) {
    this.receipt = { MessageId: randomUUID(), SequenceNumber: sequence };
    this.#topic = topic;
    this.#message = message;
    this.#caller = caller;
    this.#now = now;
  }

  /** Call this before `add`. Returns null if the subscription needs no further signature. */
  sign({ signatures, options }: SnsContext, { protocol, attributes }: Subscription): Promise<unknown> | null {
    const text = textFor(this.#message, protocol);
    if (isRaw(attributes) || this.#signatures.has(text) || (protocol === 'sqs' && !options.signsForQueues)) return null;
    return signatures
      .sign(this.#signedPart(text), this.#topic.notes.attributes.SignatureVersion, this.#caller)
      .then((signature) => this.#signatures.set(text, signature));
  }

  add(subscription: Subscription, queue: SqsQueue): void {
    const { protocol, attributes } = subscription;
    const raw = isRaw(attributes);
    const properties = protocol === 'sqs' ? this.#forQueue(queue, raw) : this.#forAddress(subscription, raw);
    const shared = this.#rawQueues.get(properties);
    // Subscriptions can share a dead-letter queue, and a copy must not name a queue twice.
    if (shared !== undefined && !shared.includes(queue.record.uid)) return void shared.push(queue.record.uid);
    const queues = [queue.record.uid];
    if (raw) this.#rawQueues.set(properties, queues);
    const link = `${this.#caller.origin}/?Action=Unsubscribe&SubscriptionArn=${arnOf(this.#topic, subscription)}`;
    const tail = raw ? empty : Buffer.from(`,"UnsubscribeURL":${JSON.stringify(link)}}`);
    this.all.push({ queues, properties, head: this.#head(protocol, raw), tail });
  }

  /** For the queues that other protocols have bound. `served`: the queues that get a copy by their subscription instead. */
  addPlain(route: Route, served: ReadonlySet<number | undefined>): void {
    const properties = encodeProperties({ ...this.#properties(true), deliveryMode: 2 });
    const bytesMax = selectedBytesMax(route);
    if (properties.length > bytesMax)
      throw invalidParameter(
        `MessageAttributes: the attributes cannot exceed ${bytesMax} bytes. This limit applies because subscribers to this topic filter on the attributes with JMS message selectors. Move data into the message body`,
      );
    const { shards, broadcasts = [] } = selectRoute(route, properties);
    const queues = [...shards, ...broadcasts].flatMap((shard) => shard.queues).filter((uid) => !served.has(uid));
    this.all.push({ queues, properties, head: this.#head('default', true), tail: empty });
  }

  #forQueue(queue: SqsQueue, raw: boolean): Buffer {
    const delay = secondsOf(queue.notes.attributes, 'DelaySeconds');
    return this.#once(`${raw} ${delay} ${queue.expiration}`, () => encodeStored(queue, this.#properties(raw, delay)));
  }

  #forAddress(subscription: Subscription, raw: boolean): Buffer {
    const request = {
      ...requestHeaders(
        'Notification',
        this.receipt.MessageId,
        this.#topic,
        effectiveTerms(subscription.attributes, this.#topic.notes.attributes.DeliveryPolicy).contentType,
      ),
      'x-amz-sns-subscription-arn': arnOf(this.#topic, subscription),
      ...(raw && { 'x-amz-sns-rawdelivery': 'true' }),
    };
    // Only a dead letter shows the attributes.
    const hasAttributes = raw && subscription.attributes.RedrivePolicy !== undefined;
    return encodeProperties({
      ...this.#properties(hasAttributes, 0, { [requestHeader]: JSON.stringify(request) }),
      deliveryMode: 2,
    });
  }

  #properties(hasAttributes: boolean, delaySeconds = 0, more: Arguments = {}) {
    const { attributes, group, repeatId } = this.#message;
    const own = ownHeaders({
      attributes: hasAttributes ? attributes : {},
      trace: this.#caller.trace ?? null,
      delaySeconds,
      group,
      repeatId,
    });
    const headers = { ...own, ...more, [sentHeader]: this.#now, [senderHeader]: this.#caller.principal.user };
    return { messageId: this.receipt.MessageId, headers };
  }

  #head(protocol: string, raw: boolean): Buffer {
    const text = textFor(this.#message, protocol);
    const key = `${raw} ${protocol in this.#message.texts ? protocol : 'default'} ${!raw && this.#signatures.has(text)}`;
    return this.#once(key, () => Buffer.from(raw ? text : this.#envelope(text).slice(0, -1)));
  }

  #signedPart(Message: string) {
    return {
      Type: 'Notification',
      ...this.receipt,
      TopicArn: this.#topic.arn,
      Subject: this.#message.subject ?? undefined,
      Message,
      Timestamp: new Date(this.#now).toISOString(),
    };
  }

  #envelope(Message: string): string {
    const { attributes } = this.#message;
    const entries = Object.entries(attributes).map(([name, { DataType, StringValue, BinaryValue }]) => [
      name,
      { Type: DataType, Value: StringValue ?? BinaryValue },
    ]);
    return JSON.stringify({
      ...this.#signedPart(Message),
      ...(this.#signatures.get(Message) ?? unsigned),
      MessageAttributes: entries.length === 0 ? undefined : Object.fromEntries(entries),
    });
  }

  #once(key: string, make: () => Buffer): Buffer {
    if (!this.#buffers.has(key)) this.#buffers.set(key, make());
    return this.#buffers.get(key)!;
  }
}
