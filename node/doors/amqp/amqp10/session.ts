// One session of AMQP 1.0, which is one channel of the broker: passes frames to its links, and the broker's events to their consumers. PURE.
//
// State owned: the links by both handles, and the incoming window. That closes only while the broker has paused publishers who still have much credit.
// A fault of a link ends that link. Any other is thrown, and ends the connection: clients hang when a session ends by itself.

import {
  composite,
  invalidField,
  type Kind,
  notImplemented,
  ProtocolError,
  readComposite,
  rejected,
} from '../../../amqp-wire/amqp10-composites.ts';
import type { BrokerError } from '../../../base/errors.ts';
import type { BrokerChannel, BrokerSession, ChannelEvents, StoredMessage } from '../../../broker/api.ts';
import type { Fields } from '../../../message/amqp10/fields.ts';
import { uint, ushort, type Value } from '../../../message/amqp10/values.ts';
import type { ChannelFacts } from '../../listener/protocol.ts';
import { managementAddress } from './addresses.ts';
import { Consumer } from './consuming.ts';
import { Deliveries } from './deliveries.ts';
import type { LinkHost, SessionHost } from './hosts.ts';
import { Incoming, transactionIn } from './incoming.ts';
import { Attach, Link, tooManyLinks } from './link.ts';
import { Management } from './management.ts';
import { attachPublisher, messageBytes, Outcomes, Publisher, queueDeleted } from './publishing.ts';
import { attachSource, attachWithoutSource } from './sources.ts';
import { Transactions } from './transactions.ts';
import { Transfers } from './transfers.ts';

/** Both windows, in frames. Each flow frame renews them. Some clients take larger numbers for negative. */
const windowFrames = 0x3fff_ffff;

export class Session implements LinkHost, ChannelEvents {
  readonly takesForeign = true;
  readonly room = Number.POSITIVE_INFINITY;
  readonly connection: SessionHost;
  readonly backend: BrokerChannel;
  readonly transfers: Transfers;
  readonly #outcomes = new Outcomes(this);
  readonly #channel: number;
  readonly transactions: Transactions;
  readonly #deliveries: Deliveries;
  /** By this node's handle. */
  readonly #links: (Link | undefined)[] = [];
  /** By the client's handle, until its detach. */
  readonly #attached = new Map<number, Link>();
  readonly #consumers = new Map<number, Consumer>();
  /** By the name of the links. */
  #pairs: Map<string, Management> | null = null;
  #nextIncomingId: number;
  #isWindowShut = false;
  #isOpen = true;

  constructor(connection: SessionHost, broker: BrokerSession, channel: number, begin: Fields) {
    this.connection = connection;
    this.#channel = channel;
    this.#nextIncomingId = begin.required(1, 'next-outgoing-id');
    this.transfers = new Transfers(
      connection.output,
      channel,
      connection.writeBytesMax,
      begin.required(2, 'incoming-window'),
    );
    this.transactions = new Transactions(this);
    this.#deliveries = new Deliveries(this, this.transactions, (consumer, fault) => this.cancelled(consumer, fault));
    this.backend = broker.openChannel(this);
  }

  answerBegin(): void {
    const handleMax = uint(this.connection.options.linksMax - 1);
    this.send('begin', ushort(this.#channel), uint(0), uint(windowFrames), uint(windowFrames), handleMax);
  }

  facts(): ChannelFacts {
    const consumers = [...this.#consumers].map(([number, { facts }]) => ({
      ...facts!,
      ...this.backend.figuresOf(number),
    }));
    const counts = { unsettled: this.#deliveries.tags.outstanding, unconfirmed: this.#outcomes.pending };
    return {
      number: this.#channel,
      hasConfirms: true,
      prefetch: 0,
      channelPrefetch: 0,
      ...counts,
      ...this.transactions.facts(),
      consumers,
    };
  }

  // ---- from the client

  /** The payload is bytes[start, end). `frameBytes`: with the performative. */
  frame(fields: Fields, bytes: Buffer, start: number, end: number, frameBytes: number): void {
    // This node has settled whatever the client has sent and could settle.
    if (fields.kind === 'disposition') return fields.flag(0, 'role') ? this.#deliveries.disposition(fields) : undefined;
    this.flush();
    if (fields.kind === 'transfer') this.#transfer(fields, bytes, start, end);
    else if (fields.kind === 'flow') this.#flow(fields);
    else if (fields.kind === 'attach') this.#attach(fields, frameBytes);
    else if (fields.kind === 'detach') {
      const handle = fields.required(0, 'handle');
      this.#linkAt(handle).detachedByClient(fields.flag(1, 'closed'));
      this.#attached.delete(handle);
    } else
      throw new ProtocolError(
        'illegal-state',
        `the '${fields.kind}' frame is not expected on channel ${this.#channel}, which already has a session`,
      );
  }

  /** Call this after the session's frames of one chunk. */
  flush(): void {
    this.#deliveries.flush();
  }

  #linkAt(handle: number): Link {
    const link = this.#attached.get(handle);
    if (link === undefined) throw new ProtocolError('session:unattached-handle', `no link has the handle ${handle}`);
    return link;
  }

  #transfer(fields: Fields, bytes: Buffer, start: number, end: number): void {
    this.#nextIncomingId = (this.#nextIncomingId + 1) >>> 0;
    const link = this.#linkAt(fields.required(0, 'handle'));
    const { role } = link;
    if (link.stage === 'detached') {
      // The client has not seen the detach yet.
      const transaction = transactionIn(fields);
      if (transaction !== null)
        this.transactions.doom(
          'nothing was committed: a message in the transaction was sent on a link that was already detached',
          transaction,
        );
      return;
    }
    if (link.stage !== 'attached' || !(role instanceof Incoming))
      throw new ProtocolError('link:transfer-limit-exceeded', `link '${link.name}' has no credit for a transfer`);
    role.transfer(fields, bytes, start, end);
    if (
      !(role.sink instanceof Publisher) ||
      !this.connection.countPublished(end - start + messageBytes) ||
      this.#isWindowShut
    )
      return;
    this.#isWindowShut = true;
    this.sendFlow();
  }

  #flow(fields: Fields): void {
    const couldDeliver = this.canDeliver;
    this.transfers.setWindow(fields.number(0, 'next-incoming-id') ?? 0, fields.required(1, 'incoming-window'));
    const handle = fields.number(4, 'handle');
    const link = handle === undefined ? null : this.#linkAt(handle);
    if (link === null && fields.flag(9, 'echo')) this.sendFlow();
    if (link?.stage !== 'detached') link?.role?.flow(fields);
    if (!couldDeliver) this.connection.resumeAfterChunk(this);
  }

  #attach(fields: Fields, frameBytes: number): void {
    const { connection } = this;
    const { linksMax } = connection.options;
    const handle = fields.required(Attach.handle, 'handle');
    if (this.#attached.has(handle))
      throw new ProtocolError('session:handle-in-use', `the handle ${handle} is already in use by another link`);
    // A refused link counts until the client detaches it.
    if (connection.linkCount >= 2 * linksMax) throw tooManyLinks(connection.options);
    const name = fields.text(Attach.name, 'name');
    // The client may attach a link again before its detach is answered.
    for (const other of this.#links) if (other?.stage === 'leaving' && other.name === name) other.finish();
    const free = this.#links.indexOf(undefined);
    const link = new Link(this, free < 0 ? this.#links.length : free, fields, frameBytes);
    this.#links[link.handle] = link;
    this.#attached.set(handle, link);
    connection.linkCount += link.weight;
    if (connection.linkCount > linksMax) link.fail(tooManyLinks(connection.options));
    else link.attempt(() => this.#giveRole(link, fields));
  }

  #giveRole(link: Link, attach: Fields): void {
    if (attach.map(Attach.unsettled, 'unsettled').length > 0)
      throw notImplemented(
        'the unsettled field in the attach frame must be empty: deliveries cannot be resumed on a new link',
      );
    const side = link.isOutgoing ? 'source' : 'target';
    const terminus = readComposite(attach.value(Attach[side]) ?? composite(side), `the ${side} in the attach frame`);
    if (terminus.kind === 'coordinator' && !link.isOutgoing) return this.transactions.attachCoordinator(link, attach);
    if (terminus.kind !== side)
      throw invalidField(`the ${side} field of the attach frame must have the type '${side}', not '${terminus.kind}'`);
    if (terminus.text(0, 'address') === managementAddress) return this.#pairOf(link.name).attach(link, attach);
    if (!link.isOutgoing) return attachPublisher(link, attach, terminus, this.transactions, this.#outcomes);
    const consumer = new Consumer(link, attach, this.#deliveries, this.#consumers);
    link.role = consumer;
    if (attach.value(Attach.source) === null) attachWithoutSource(consumer, attach);
    else attachSource(consumer, terminus);
  }

  #pairOf(name: string): Management {
    const pairs = (this.#pairs ??= new Map());
    if (!pairs.has(name)) pairs.set(name, new Management(this, () => pairs.delete(name)));
    return pairs.get(name)!;
  }

  linkEnded(handle: number): void {
    this.connection.linkCount -= this.#links[handle]?.weight ?? 0;
    this.#links[handle] = undefined;
  }

  /** `isAlone`: the connection stays. Otherwise its end closes the broker's channel, and deletes the queues of links. `isOrderly`: the client has asked, without an error. */
  end(isAlone: boolean, isOrderly: boolean): void {
    this.#isOpen = false;
    this.#deliveries.close();
    this.transactions.close();
    // The end of the channel returns their messages as failed. A client of JMS has failed those that its program has seen: so its links return the others.
    if (!isOrderly || !this.connection.isSole) this.#consumers.clear();
    for (const link of this.#links) {
      if (link === undefined) continue;
      if (!isAlone) link.ownQueue = null;
      link.abandon();
      this.linkEnded(link.handle);
    }
    if (isAlone) this.backend.close();
  }

  // ---- to the client

  send(kind: Kind, ...fields: Value[]): void {
    if (this.#isOpen) this.connection.send(this.#channel, kind, fields);
  }

  sendFlow(...fields: Value[]): void {
    const incoming = [uint(this.#nextIncomingId), uint(this.#isWindowShut ? 0 : windowFrames)];
    this.send('flow', ...incoming, uint(this.transfers.nextId), uint(windowFrames), ...fields);
  }

  settle(first: number, last: number, outcome: Value): void {
    this.send('disposition', true, uint(first), uint(last), true, outcome);
  }

  resumeDeliveries(): void {
    if (this.#isOpen) this.transfers.resume();
    if (!this.canDeliver) return;
    for (const pair of this.#pairs?.values() ?? []) pair.resume();
    if (this.#consumers.size > 0) this.backend.deliveriesResumed();
  }

  resumePublishers(): void {
    const wasShut = this.#isWindowShut;
    this.#isWindowShut = false;
    if (wasShut) this.sendFlow();
    for (const link of this.#links) if (link?.role instanceof Incoming) link.role.resume();
  }

  // ---- from the broker

  /** A subscriber that dies with its node must not fail the sends of JMS to its topic. */
  get acceptsEnd(): boolean {
    return this.connection.isSole;
  }
  get canDeliver(): boolean {
    return this.#isOpen && this.transfers.canBegin;
  }
  deliver(consumer: number, ordinal: number, message: StoredMessage, isRedelivered: boolean, counts: number): void {
    this.#consumers.get(consumer)!.deliver(ordinal, message, isRedelivered, counts);
  }
  cancelled(number: number, reason?: BrokerError): void {
    const consumer = this.#consumers.get(number);
    if (consumer === undefined) return;
    const { queue, tag: link } = consumer.facts!;
    if (reason !== undefined) this.connection.warn({ queue, link, reason: reason.detail }, 'consumer cancelled');
    consumer.link.fail(reason ?? queueDeleted(queue));
  }
  confirmed(first: number, last: number, ok: boolean): void {
    this.#outcomes.confirmed(first, last, ok);
  }
  full(tag: number): void {
    this.#outcomes.note(tag, 'full');
  }
  returned(_message: StoredMessage, tag: number): void {
    this.#outcomes.note(tag, 'returned');
  }
  /** Without a tag the link is unknown. */
  publishFailed(error: BrokerError, tag: number): void {
    if (tag === 0) return this.connection.fail(error);
    this.#outcomes.pending--;
    this.settle(tag - 1, tag - 1, rejected(error));
  }
}
