// A link on which a client consumes from a queue or a stream. PURE.
//
// State owned: the broker's consumer. The broker counts the same credit as the link, and is told each change by the client.

import { ProtocolError } from '../../../amqp-wire/amqp10-composites.ts';
import type { ConsumeRequest, Consuming, Reply, StoredMessage } from '../../../broker/api.ts';
import type { Fields } from '../../../message/amqp10/fields.ts';
import { argumentsOf } from '../../../message/amqp10/tables.ts';
import { type Entry, entryOf } from '../../../message/amqp10/values.ts';
import { cutText } from '../../../message/table.ts';
import type { ConsumerFacts } from '../../listener/protocol.ts';
import type { Deliveries } from './deliveries.ts';
import { Attach, type Link, type Role } from './link.ts';
import { Outgoing } from './outgoing.ts';
import { payloadOf } from './payloads.ts';
import type { SourceHost, Wanted } from './sources.ts';

const argumentNames = { 'rabbitmq:priority': 'x-priority', 'rabbitmq:consumer-timeout': 'x-consumer-timeout' };

export class Consumer implements Role, SourceHost {
  readonly link: Link;
  /** Null while the link is attaching. */
  facts: ConsumerFacts | null = null;
  readonly #deliveries: Deliveries;
  /** The session's consumers by their numbers. */
  readonly #all: Map<number, Consumer>;
  readonly #outgoing: Outgoing;
  /** The client's max-message-size. */
  readonly #bytesMax: number;
  readonly #arguments: ConsumeRequest['arguments'];
  /** The tags of its deliveries, so that the link's end need not search those of the whole session. Settled ones are dropped at `#tagsMax`. */
  #tags: number[] = [];
  #tagsMax = 0;
  #isOfStream = false;
  #isCreditTold = true;
  /** The leases from a message on that is too large for the client. */
  #unsent: number[] | null = null;

  constructor(link: Link, attach: Fields, deliveries: Deliveries, all: Map<number, Consumer>) {
    this.link = link;
    this.#deliveries = deliveries;
    this.#all = all;
    this.#outgoing = new Outgoing(link);
    const bytesMax = attach.number(Attach.bytesMax, 'max-message-size', 2 ** 64) ?? 0;
    this.#bytesMax = bytesMax > 0 && bytesMax < 2 ** 31 ? bytesMax : Number.POSITIVE_INFINITY;
    this.#arguments = consumerArguments(attach.map(Attach.properties, 'properties'));
  }

  consume(wanted: Wanted, reply: Reply<Consuming>): void {
    this.link.host.backend.consume({ ...wanted, ...this.#termsWith(wanted), isCredited: true }, reply);
  }

  began(consuming: Consuming, wanted: Wanted): boolean {
    const { consumer: number, timeoutMilliseconds, replyTo: queue = wanted.queue } = consuming;
    this.facts = { ...this.#termsWith(wanted), number, queue, timeoutMilliseconds, selector: wanted.selector };
    this.#isOfStream = this.link.host.backend.describeQueue(queue)?.type === 'stream';
    this.#all.set(number, this);
    if (!this.link.isPresettled) this.#deliveries.watch(consuming);
    return this.#isOfStream;
  }

  #termsWith(wanted: Wanted) {
    const { link } = this;
    return {
      tag: `${cutText(link.name, 255)}` || `link-${link.handle}`,
      // A message that is too large for the client must return.
      noAck: link.isPresettled && this.#bytesMax === Number.POSITIVE_INFINITY,
      exclusive: false,
      prefetch: link.host.connection.options.unsettledMax,
      arguments: { ...wanted.arguments, ...this.#arguments },
    };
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
    const text = `the next message is ${bytes} bytes, which exceeds the link's max-message-size of ${this.#bytesMax}`;
    this.link.host.connection.after(0, () => this.link.fail(new ProtocolError('link:message-size-exceeded', text)));
  }
}

function consumerArguments(properties: readonly Entry[]): ConsumeRequest['arguments'] {
  const all = Object.entries(argumentNames).map(
    ([property, name]): Entry => [name, entryOf(properties, property) ?? null],
  );
  return argumentsOf(all.filter(([, value]) => value !== null));
}
