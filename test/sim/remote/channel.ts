// The other broker's side of one connection with one channel. It stores a publish only when it confirms it, late and out of order.
//
// State owned: the consumer, the deliveries without an acknowledgement, and the publishes without a confirm.

import { closing, methodFrame } from '../../../node/amqp-wire/client.ts';
import {
  basicClass,
  contentHeaderFixedBytes,
  encodeFrame,
  FrameReader,
  FrameType,
  frameOverheadBytes,
} from '../../../node/amqp-wire/frames.ts';
import { type Method, type MethodArguments, readMethod } from '../../../node/amqp-wire/methods.ts';
import { encodeHeaders } from '../../../node/bridges/shovels/headers.ts';
import { offsetArgument } from '../../../node/broker/streams/offsets.ts';
import { readU64, writeU64 } from '../../../node/message/bytes.ts';
import { withHeaders } from '../../../node/message/properties.ts';
import type { Message, Queue, RemoteBroker } from './broker.ts';

type Publish = Message & { readonly mandatory: boolean };

const frameMax = 65_536;
const payloadBytesMax = frameMax - frameOverheadBytes;
const empty = Buffer.alloc(0);

export class RemoteChannel {
  readonly frames: FrameReader;
  isOpen = false;
  readonly #broker: RemoteBroker;
  readonly #write: (bytes: Buffer) => void;
  readonly #unacknowledged = new Map<number, { readonly queue: Queue; readonly message: Message }>();
  readonly #unconfirmed = new Map<number, Publish>();
  #consumer: { readonly consumerTag: string; readonly queue: Queue; offset: number } | null = null;
  #arriving: Publish | null = null;
  #bodyBytes = 0;
  #prefetch = 0;
  #deliveries = 0;
  #publishes = 0;

  constructor(broker: RemoteBroker, write: (bytes: Buffer) => void) {
    this.#broker = broker;
    this.#write = write;
    const start = { versionMajor: 0, versionMinor: 9, serverProperties: {}, locales: empty };
    this.frames = new FrameReader(payloadBytesMax, {
      protocolHeader: () => this.send({ kind: 'connection.start', ...start, mechanisms: Buffer.from('PLAIN') }),
      frame: (type, _channel, bytes, from, to) => this.#frame(type, Buffer.from(bytes.subarray(from, to))),
      chunkDone: () => this.deliver(),
      broken: ({ message }) => this.#blame(message),
    });
  }

  send(method: Method): void {
    this.#write(methodFrame(method));
  }

  deliver(): void {
    const consumer = this.#consumer;
    while (consumer !== null && (this.#prefetch === 0 || this.#unacknowledged.size < this.#prefetch)) {
      const { queue, consumerTag, offset } = consumer;
      const message = queue.isStream ? queue.messages[offset] : queue.messages.shift();
      if (message === undefined) return;
      const { properties, body } = message;
      const deliveryTag = ++this.#deliveries;
      const headers = queue.isStream ? [encodeHeaders({ [offsetArgument]: consumer.offset++ })] : [];
      this.#unacknowledged.set(deliveryTag, { queue, message });
      this.send({ redelivered: false, ...message, kind: 'basic.deliver', consumerTag, deliveryTag });
      this.#sendContent(withHeaders(properties, [offsetArgument], headers), body);
    }
  }

  /** The deliveries return to their queue, and the publishes without a confirm are lost. */
  close(): void {
    for (const { queue, message } of [...this.#unacknowledged.values()].reverse())
      if (!queue.isStream) queue.messages.unshift({ ...message, redelivered: true });
    this.isOpen = false;
    this.#consumer = null;
    this.#deliveries = this.#publishes = 0;
    this.#unacknowledged.clear();
    this.#unconfirmed.clear();
    this.#broker.deliver();
  }

  #frame(type: number, payload: Buffer): void {
    if (type === FrameType.method) {
      const method = readMethod(payload, 0, payload.length);
      return typeof method === 'string' ? this.#blame(`a method that is ${method}`) : this.#control(method);
    }
    if (type === FrameType.heartbeat || !this.isOpen) return;
    const begun = this.#arriving!;
    if (type === FrameType.header) {
      this.#bodyBytes = readU64(payload, 4);
      this.#arriving = { ...begun, properties: payload.subarray(contentHeaderFixedBytes) };
    } else this.#arriving = { ...begun, body: Buffer.concat([begun.body, payload]) };
    if (this.#arriving.body.length === this.#bodyBytes) this.#confirmLater(this.#arriving);
  }

  #control(method: Method): void {
    if (method.kind !== 'connection.start-ok') this.#broker.trace(JSON.stringify(method));
    switch (method.kind) {
      case 'connection.start-ok':
        return this.send({ kind: 'connection.tune', channelMax: 1, frameMax, heartbeat: 0 });
      case 'connection.open':
        return this.send({ kind: 'connection.open-ok', reserved1: '' });
      case 'channel.open':
        this.isOpen = true;
        return this.send({ kind: 'channel.open-ok', reserved1: empty });
      case 'channel.close':
      case 'connection.close':
        this.close();
        return this.send({ kind: `${method.kind}-ok` });
      default:
        if (this.isOpen) this.#operate(method);
    }
  }

  #operate(method: Method): void {
    const broker = this.#broker;
    switch (method.kind) {
      case 'queue.declare': {
        const { queue, passive, exclusive } = method;
        if (exclusive && !broker.claim(queue, this)) return this.#refuse(405);
        if (!passive) broker.declare(queue);
        const messageCount = broker.queues.get(queue)?.messages.length ?? 0;
        return this.#answer(broker.queues.has(queue), {
          kind: 'queue.declare-ok',
          queue,
          messageCount,
          consumerCount: 0,
        });
      }
      case 'exchange.declare':
        if (!method.passive) broker.exchanges.add(method.exchange);
        return this.#answer(broker.exchanges.has(method.exchange), { kind: 'exchange.declare-ok' });
      case 'queue.delete':
      case 'exchange.delete':
        broker.delete('queue' in method ? method.queue : method.exchange);
        return this.send({ kind: `${method.kind}-ok`, messageCount: 0 });
      case 'queue.bind':
      case 'queue.unbind':
      case 'exchange.bind':
      case 'exchange.unbind': {
        const binding = 'queue' in method ? { ...method, source: method.exchange, destination: method.queue } : method;
        return this.#answer(broker.setBinding(binding, method.kind.endsWith('.bind')), { kind: `${method.kind}-ok` });
      }
      case 'confirm.select':
        return this.send({ kind: 'confirm.select-ok' });
      case 'basic.qos':
        this.#prefetch = method.prefetchCount;
        return this.send({ kind: 'basic.qos-ok' });
      case 'basic.consume':
        return this.#consume(method);
      case 'basic.cancel':
        this.#consumer = null;
        return this.send({ kind: 'basic.cancel-ok', consumerTag: method.consumerTag });
      case 'basic.publish':
        this.#arriving = { ...method, properties: empty, body: empty };
        return;
      case 'basic.ack':
        return this.#acknowledge(method);
      default:
        this.#blame(`an unexpected ${method.kind}`);
    }
  }

  #answer(isFound: boolean, answer: Method): void {
    if (isFound) this.send(answer);
    else this.#refuse(404);
  }

  #refuse(replyCode: number): void {
    this.close();
    this.send({ kind: 'channel.close', ...closing, replyCode });
  }

  #consume({ queue: name, consumerTag, arguments: table }: MethodArguments<'basic.consume'>): void {
    const [queue, given] = [this.#broker.queues.get(name), table[offsetArgument]];
    if (this.#consumer !== null) this.#blame('a second basic.consume');
    this.#answer(queue !== undefined, { kind: 'basic.consume-ok', consumerTag });
    if (queue === undefined) return;
    const offset = typeof given === 'number' ? given : given === 'first' ? 0 : queue.messages.length;
    this.#consumer = { consumerTag, queue, offset };
  }

  #acknowledge({ deliveryTag, multiple }: MethodArguments<'basic.ack'>): void {
    if (!this.#unacknowledged.has(deliveryTag)) return this.#blame(`the unknown delivery tag ${deliveryTag}`);
    for (const { message } of takeUpTo(this.#unacknowledged, deliveryTag, multiple))
      this.#broker.onAcknowledged(message, multiple);
  }

  #confirmLater(publish: Publish): void {
    const [broker, tag] = [this.#broker, ++this.#publishes];
    this.#unconfirmed.set(tag, publish);
    if (broker.suffers('forgets a confirm', 60)) return;
    const delay = broker.suffers('confirms late', 4) ? broker.random.integer(400) : 1;
    broker.clock.after(delay, () => this.#unconfirmed.get(tag) === publish && this.#confirm(tag));
  }

  #confirm(deliveryTag: number): void {
    const broker = this.#broker;
    const multiple = broker.random.integer(4) === 0;
    const publishes = takeUpTo(this.#unconfirmed, deliveryTag, multiple);
    if (broker.suffers('refuses a publish', 15))
      return this.send({ kind: 'basic.nack', deliveryTag, multiple, requeue: false });
    for (const publish of publishes) {
      const isRouted = !broker.suffers('finds no queue', 15) && broker.publish(publish);
      if (isRouted || !publish.mandatory) continue;
      this.send({ ...publish, kind: 'basic.return', replyCode: 312, replyText: 'NO_ROUTE' });
      this.#sendContent(publish.properties, publish.body);
    }
    this.send({ kind: 'basic.ack', deliveryTag, multiple });
  }

  #sendContent(properties: Buffer, body: Buffer): void {
    const head = Buffer.alloc(contentHeaderFixedBytes);
    head.writeUInt16BE(basicClass);
    writeU64(head, body.length, 4);
    this.#write(encodeFrame(FrameType.header, 1, Buffer.concat([head, properties])));
    for (let at = 0; at < body.length; at += payloadBytesMax)
      this.#write(encodeFrame(FrameType.body, 1, body.subarray(at, at + payloadBytesMax)));
  }

  #blame(what: string): void {
    this.#broker.problem ??= `the bridge has sent ${what}`;
  }
}

/** Removes and returns the items that an acknowledgement or a confirm covers. */
function takeUpTo<Item>(items: Map<number, Item>, last: number, isMultiple: boolean): Item[] {
  const taken = [...items].filter(([tag]) => tag === last || (isMultiple && tag < last));
  for (const [tag] of taken) items.delete(tag);
  return taken.map(([, item]) => item);
}
