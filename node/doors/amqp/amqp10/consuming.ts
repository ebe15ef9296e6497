// A link on which a client consumes from a queue or a stream. PURE.
//
// State owned: the broker's consumer. The broker counts the same credit as the link, and is told each change by the client.

import type { ConsumeRequest, Consuming, StoredMessage } from '../../../broker/api.ts';
import { addressOfQueue } from '../../../message/amqp10/addresses.ts';
import type { Fields } from '../../../message/amqp10/fields.ts';
import { argumentsOf } from '../../../message/amqp10/tables.ts';
import { array, type Entry, entryOf, map, symbol } from '../../../message/amqp10/values.ts';
import { directReplyTo } from '../../../message/properties.ts';
import { cutText } from '../../../message/table.ts';
import type { ConsumerFacts } from '../../listener/protocol.ts';
import { readAddress } from './addresses.ts';
import { composite, invalidField, notImplemented, ProtocolError, released } from './composites.ts';
import type { Deliveries } from './deliveries.ts';
import { readFilters } from './filters.ts';
import { Attach, type Link, type Role } from './link.ts';
import { Outgoing } from './outgoing.ts';
import { payloadOf } from './payloads.ts';

/** The places of the fields of `source`. */
const Source = { address: 0, durable: 1, expiryPolicy: 2, dynamic: 4, mode: 6, filter: 7, capabilities: 10 } as const;
const outcomes = array(['accepted', 'rejected', 'released', 'modified'].map((name) => symbol(`amqp:${name}:list`)));
const argumentNames = { 'rabbitmq:priority': 'x-priority', 'rabbitmq:consumer-timeout': 'x-consumer-timeout' };

export class Consumer implements Role {
  readonly link: Link;
  /** Null while the link is attaching. */
  facts: ConsumerFacts | null = null;
  readonly #deliveries: Deliveries;
  /** The session's consumers by their numbers. */
  readonly #all: Map<number, Consumer>;
  readonly #outgoing: Outgoing;
  /** The client's max-message-size. */
  #bytesMax = Number.POSITIVE_INFINITY;
  /** The tags of its deliveries, so that the link's end need not search those of the whole session. Settled ones are dropped at `#tagsMax`. */
  #tags: number[] = [];
  #tagsMax = 0;
  #isOfStream = false;
  #isCreditTold = true;
  /** The leases from a message on that is too large for the client. */
  #unsent: number[] | null = null;

  constructor(link: Link, deliveries: Deliveries, all: Map<number, Consumer>) {
    this.link = link;
    this.#deliveries = deliveries;
    this.#all = all;
    this.#outgoing = new Outgoing(link);
  }

  attach(attach: Fields, source: Fields): void {
    const { link } = this;
    const { backend, connection } = link.host;
    const bytesMax = attach.number(Attach.bytesMax, 'max-message-size', 2 ** 64) ?? 0;
    if (bytesMax > 0 && bytesMax < 2 ** 31) this.#bytesMax = bytesMax;
    const { known, arguments: filtering, ...filters } = readFilters(source.map(Source.filter, 'filter'), connection);
    const wantsCopies = source.text(Source.mode, 'distribution-mode') === 'copy';
    const isDynamic = source.flag(Source.dynamic, 'dynamic');
    const terms = {
      tag: `${cutText(link.name, 255)}` || `link-${link.handle}`,
      // A message that is too large for the client must return.
      noAck: link.isPresettled && this.#bytesMax === Number.POSITIVE_INFINITY,
      exclusive: false,
      prefetch: connection.options.unsettledMax,
      arguments: { ...filtering, ...consumerArguments(attach.map(Attach.properties, 'properties')) },
    };
    findQueue(link, source, filters.streamFeature, (name, mayDeclare) => {
      const subscribes = link.ownQueue !== null && !isDynamic;
      const { selects, streamFeature = wantsCopies && !subscribes ? 'the distribution-mode copy' : undefined } =
        filters;
      const request: ConsumeRequest = { ...terms, queue: name, isCredited: true, selects, streamFeature };
      link.withQueue<Consuming>(
        name,
        mayDeclare && streamFeature === undefined,
        (reply) => backend.consume(request, reply),
        (consuming) => {
          const { consumer: number, timeoutMilliseconds, replyTo: queue = name } = consuming;
          this.facts = { ...terms, number, queue, timeoutMilliseconds };
          this.#isOfStream = backend.describeQueue(queue)?.type === 'stream';
          this.#all.set(number, this);
          if (!link.isPresettled) this.#deliveries.watch(consuming);
          const copies = this.#isOfStream || subscribes;
          // The queue now ends with its consumer, which takes no right.
          link.ownQueue = null;
          const address = isDynamic ? addressOfQueue(queue) : source.value(Source.address);
          const [mode, filter] = [symbol(copies ? 'copy' : 'move'), known.length === 0 ? null : map(known)];
          const last = [mode, filter, released, outcomes, source.value(Source.capabilities)];
          link.accept(
            composite('source', address, null, source.value(Source.expiryPolicy), null, isDynamic, null, ...last),
          );
        },
      );
    });
  }

  flow(fields: Fields): void {
    this.#outgoing.flow(fields);
    this.#isCreditTold = false;
    this.resume();
  }

  resume(): void {
    if (this.#isCreditTold || this.link.stage !== 'attached') return;
    this.#isCreditTold = true;
    const outgoing = this.#outgoing;
    this.link.host.backend.credit(
      this.facts!.number,
      outgoing.credit,
      outgoing.isDraining ? () => outgoing.endDrain() : undefined,
    );
    outgoing.answerEcho();
  }

  deliver(ordinal: number, message: StoredMessage, isRedelivered: boolean, counts: number): void {
    const { isPresettled, host } = this.link;
    const { number, noAck } = this.facts!;
    const payload = payloadOf(message, isRedelivered, counts, this.#isOfStream ? ordinal - 1 : -1);
    if (this.#unsent !== null || payload.bytes > this.#bytesMax) return this.#keepBack(ordinal, payload.bytes);
    const tag = this.#outgoing.send(payload, isPresettled);
    if (!isPresettled) this.#track(tag, ordinal);
    else if (!noAck) host.backend.settle('accept', number, ordinal, 1);
  }

  leave(isForced: boolean, done: () => void): void {
    const { host } = this.link;
    if (this.facts === null || !this.#all.delete(this.facts.number)) return done();
    const { number } = this.facts;
    host.backend.cancel(number, done);
    this.#deliveries.returnAll(number, this.#unsettled(), isForced);
    for (const ordinal of this.#unsent ?? []) host.backend.settle('requeue', number, ordinal, 1);
  }

  #track(tag: number, ordinal: number): void {
    this.#deliveries.tags.add(tag, this.facts!.number, ordinal, false);
    if (this.#tags.push(tag) <= this.#tagsMax) return;
    this.#tags = this.#unsettled();
    this.#tagsMax = 4 * this.#tags.length;
  }

  #unsettled(): number[] {
    return this.#tags.filter((tag) => this.#deliveries.tags.has(tag));
  }

  /** The link ends in a later turn, because the broker is in the middle of a delivery. */
  #keepBack(ordinal: number, bytes: number): void {
    if ((this.#unsent ??= []).push(ordinal) > 1) return;
    const text = `the next message has ${bytes} bytes, and the link's max-message-size is ${this.#bytesMax}`;
    this.link.host.connection.after(0, () => this.link.fail(new ProtocolError('link:message-size-exceeded', text)));
  }
}

/** Finds the queue of a source, or makes one for the link. */
function findQueue(
  link: Link,
  source: Fields,
  streamFeature: string | undefined,
  next: (name: string, mayDeclare: boolean) => void,
): void {
  const capabilities = source.symbols(Source.capabilities, 'capabilities');
  if (source.flag(Source.dynamic, 'dynamic')) {
    if (!capabilities.includes('rabbitmq:volatile-queue')) return link.declareOwnQueue((name) => next(name, false));
    if (!link.isPresettled) throw invalidField('the snd-settle-mode of a link for direct replies must be settled');
    return next(directReplyTo, false);
  }
  const text = source.text(Source.address, 'address') ?? '';
  const { exchange, routingKey: key, mayDeclare } = readAddress(text, capabilities);
  const routingKey = key ?? '';
  if (text.startsWith('/exchanges/')) throw invalidField(`the source '${text}' must be /queues/QUEUE`);
  if (exchange === '') return next(routingKey, mayDeclare);
  if (source.number(Source.durable, 'durable') || capabilities.includes('shared'))
    throw notImplemented(
      `a subscription to '${text}' cannot be durable or shared: bind a queue, and consume from that`,
    );
  // The end of a refused link's binding could delete its exchange.
  if (streamFeature !== undefined)
    throw notImplemented(`'${text}' is no stream, and only streams have ${streamFeature}`);
  link.declareOwnQueue((name) => {
    const binding = { source: exchange, destination: { kind: 'queue', name }, routingKey, arguments: {} } as const;
    link.host.backend.bind(
      binding,
      link.step(() => next(name, false)),
    );
  });
}

function consumerArguments(properties: readonly Entry[]): ConsumeRequest['arguments'] {
  const all = Object.entries(argumentNames).map(
    ([property, name]): Entry => [name, entryOf(properties, property) ?? null],
  );
  return argumentsOf(all.filter(([, value]) => value !== null));
}
