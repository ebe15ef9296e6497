// Links on which a client publishes, and the outcomes of its messages. PURE.
//
//   accepted: on a majority's disks, for each queue        released: no queue, and no topic of JMS        rejected: refused, or the result is unknown
//
// The confirm tag of a publish is its delivery id plus 1, so nothing is stored for a message that succeeds.

import {
  accepted,
  composite,
  type Fault,
  invalidField,
  ProtocolError,
  rejected,
  released,
} from '../../../amqp-wire/amqp10-composites.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { Publication, Reply } from '../../../broker/api.ts';
import { generatedPrefix, jmsArguments } from '../../../broker/names.ts';
import type { Address } from '../../../message/addresses.ts';
import { addressOfQueue, topicPrefix } from '../../../message/amqp10/addresses.ts';
import type { Fields } from '../../../message/amqp10/fields.ts';
import type { ReceivedMessage } from '../../../message/amqp10/received.ts';
import { storeParts } from '../../../message/amqp10/stored.ts';
import { isShort } from '../../../message/amqp10/tables.ts';
import { symbol, type Value } from '../../../message/amqp10/values.ts';
import { publicationOf } from '../../../message/outgoing.ts';
import { addressOf, declarationOf, jmsAddressIn } from './addresses.ts';
import type { LinkHost } from './hosts.ts';
import { type Arrival, Incoming, type Sink } from './incoming.ts';
import { declareIfMissing, type Link } from './link.ts';
import { traitsOf } from './traits.ts';
import { type Transactions, withinTransaction } from './transactions.ts';

/** What a waiting message takes beside its bytes. */
export const messageBytes = 256;
/** Assumed before the first message of a link. */
const firstBytes = 4 * 1024;
/** The broker keeps larger bodies without a copy. */
const copiedBytesMax = 64 * 1024;

const full = rejected(
  new ProtocolError('resource-limit-exceeded', 'a queue is full and rejected the message', {
    reason: symbol('maxlen'),
  }),
);
const unknown = rejected(
  new ProtocolError(
    'internal-error',
    'either a queue has no quorum, or the message is too large for a stream. If a queue has no quorum, Warren cannot tell whether the queue stored the message, so sending the message again can create a duplicate',
    {
      reason: symbol('unavailable'),
    },
  ),
);

/** Tells the client what the broker reports of the publishes of one session. */
export class Outcomes {
  /** Publishes that wait for their outcome. */
  pending = 0;
  readonly #host: LinkHost;
  /** By tag, until the confirm that follows. */
  readonly #failed = new Map<number, Value>();

  constructor(host: LinkHost) {
    this.#host = host;
  }

  note(tag: number, reason: 'full' | 'returned'): void {
    if (tag > 0) this.#failed.set(tag, reason === 'full' ? full : released);
  }

  confirmed(first: number, last: number, ok: boolean): void {
    const usual = ok ? accepted : unknown;
    let from = first;
    this.pending -= last - first + 1;
    for (let tag = first; tag <= last && this.#failed.size > 0; tag++) {
      const outcome = this.#failed.get(tag);
      if (outcome === undefined) continue;
      this.#failed.delete(tag);
      if (from < tag) this.#host.settle(from - 1, tag - 2, usual);
      this.#host.settle(tag - 1, tag - 1, outcome);
      from = tag + 1;
    }
    if (from <= last) this.#host.settle(from - 1, last - 1, usual);
  }
}

export function attachPublisher(
  link: Link,
  attach: Fields,
  target: Fields,
  transactions: Transactions,
  outcomes: Outcomes,
): void {
  const isDynamic = target.flag(4, 'dynamic');
  const capabilities = target.symbols(6, 'capabilities');
  const begin = (text: string | undefined) => {
    const address = text ? addressOf(text, link.host.backend, capabilities) : null;
    link.role = new Incoming(link, attach, new Publisher(link, address, transactions, outcomes));
    const accept = () =>
      link.accept(composite('target', text ?? null, null, null, null, isDynamic, null, target.value(6)));
    if (address === null) return accept();
    const { kind, exchange, key } = address;
    if (isForReplies(link, address)) return link.host.backend.checkTarget(exchange, null, link.step(accept));
    link.withQueue<void>(
      kind === 'queue' ? declarationOf(address) : null,
      (reply) => link.host.backend.checkTarget(exchange, key, reply),
      accept,
    );
  };
  if (!isDynamic) begin(target.text(0, 'address'));
  else if (capabilities.includes('temporary-topic'))
    begin(topicPrefix + generatedPrefix + link.host.connection.makeName());
  else
    link.declareOwnQueue(capabilities.includes('temporary-queue') ? jmsArguments : {}, (name) =>
      begin(addressOfQueue(name)),
    );
}

/** A client of JMS sends to a temporary queue. If that is gone the message is dropped, as in ActiveMQ: an error would make a worker repeat its request for ever. */
const isForReplies = ({ host }: Link, { exchange, key }: Address): boolean =>
  host.connection.isSole && exchange === '' && key?.startsWith(generatedPrefix) === true;

interface Destination {
  readonly to: string;
  readonly address: Address;
  publication: Publication | null;
}

export class Publisher implements Sink {
  readonly bytesMax: number;
  readonly #link: Link;
  /** Null: each message has its own. */
  readonly #address: Address | null;
  readonly #transactions: Transactions;
  readonly #outcomes: Outcomes;
  /** The size of recent messages: a larger one counts at once, smaller ones slowly. */
  #usualBytes = firstBytes;
  #last: Destination | null = null;

  constructor(link: Link, address: Address | null, transactions: Transactions, outcomes: Outcomes) {
    this.#outcomes = outcomes;
    this.bytesMax = link.host.connection.options.messageBytesMax;
    this.#link = link;
    this.#address = address;
    this.#transactions = transactions;
  }

  get credit(): number {
    return this.#link.host.connection.creditFor(this.#usualBytes + messageBytes);
  }

  /** A queue of JMS is made at its first use, also by a link without a target, and again after it was deleted. A group needs a queue with groups. */
  preparationFor(message: ReceivedMessage): ((done: (fault: Fault | null) => void) => void) | null {
    const { address } = this.#destinationOf(message);
    const { backend } = this.#link.host;
    if (address.type === null || address.kind !== 'queue' || isForReplies(this.#link, address)) return null;
    if (backend.hasQueue(address.key!)) {
      const prepare = message.text('group-id') ? backend.groupsPreparation(address.key!) : null;
      return prepare && ((done) => prepare((outcome) => done(outcome.ok ? null : outcome.error)));
    }
    const check = (reply: Reply<void>) => backend.checkTarget('', address.key, reply);
    return (done) =>
      declareIfMissing(backend, declarationOf(address), check, (outcome) => done(outcome.ok ? null : outcome.error));
  }

  take(message: ReceivedMessage, { id, isSettled, transaction, isOwned }: Arrival, bytes: number): void {
    const { host } = this.#link;
    this.#usualBytes = Math.max(bytes, this.#usualBytes - (this.#usualBytes >> 4));
    const destination = this.#destinationOf(message);
    // JMS takes any other outcome than `accepted` for a failure, and a topic needs no subscriber.
    const { address } = destination;
    const mayDrop = address.exchange === '' ? isForReplies(this.#link, address) : address.type === 'topic';
    const publication = publicationFor(destination, message, !isSettled && transaction === null && !mayDrop);
    this.#checkUser(message);
    const properties = storeParts(message);
    const { bodyBytes } = message;
    const mustCopy = !isOwned && (transaction !== null || bodyBytes > copiedBytesMax);
    const body = mustCopy ? [Buffer.concat(message.body)] : message.body;
    const heldSince = transaction === null ? null : host.connection.wall();
    const traits = traitsOf(message, properties, host.connection, heldSince);
    const request = { publication, properties, body, bodyBytes, traits };
    if (transaction !== null) {
      this.#transactions.publish(
        transaction,
        { request, heldSince: heldSince! },
        bytes + 2 * messageBytes,
        message.valueCount,
      );
      if (!isSettled) host.settle(id, id, withinTransaction(transaction, accepted));
      return;
    }
    const result = host.backend.publish(request, isSettled ? 0 : id + 1);
    if (result === 'routed') {
      if (!isSettled) this.#outcomes.pending++;
      return;
    }
    const isGone = result === 'unroutable' ? publication.exchange === '' && !mayDrop : result.code === 'not-found';
    const endsLink = isGone && this.#address?.key != null;
    if (result !== 'unroutable' && !endsLink) throw result;
    if (!isSettled) host.settle(id, id, mayDrop && !isGone ? accepted : released);
    if (endsLink) this.#link.fail(result === 'unroutable' ? queueDeleted(publication.routingKey) : result);
  }

  markUnfinished(arrival: Arrival, isUnfinished: boolean): void {
    this.#transactions.markUnfinished(arrival, isUnfinished);
  }

  refused({ transaction }: Arrival, fault: Fault): Value {
    if (transaction === null) return rejected(fault);
    this.#transactions.doom(fault.detail, transaction);
    return withinTransaction(transaction, rejected(fault));
  }

  /** Keeps the last address and publication, on which the broker keeps its route. */
  #destinationOf(message: ReceivedMessage): Destination {
    // Other clients may send a message on with the annotation of its earlier destination.
    const to =
      this.#address !== null ? '' : this.#link.host.connection.isSole ? jmsAddressIn(message) : message.text('to');
    if (to === undefined)
      throw new BrokerError(
        'precondition-failed',
        "the link has no target address, so each message needs the property 'to'",
      );
    if (this.#last?.to !== to)
      this.#last = { to, address: this.#address ?? addressOf(to, this.#link.host.backend), publication: null };
    return this.#last;
  }

  #checkUser({ properties }: ReceivedMessage): void {
    const { connection, backend } = this.#link.host;
    const named = properties.binary(1, 'user-id')?.toString();
    if (named && named !== connection.user && !backend.mayImpersonate)
      throw new BrokerError(
        'access-refused',
        `the user-id is '${named}', but the authenticated user is '${connection.user}'`,
      );
  }
}

function publicationFor(destination: Destination, message: ReceivedMessage, mandatory: boolean): Publication {
  const { address, publication } = destination;
  const routingKey = address.key ?? message.text('subject') ?? '';
  if (publication?.routingKey === routingKey && publication.mandatory === mandatory) return publication;
  if (!isShort(routingKey))
    throw invalidField('the subject is used as the routing key, so it cannot be longer than 255 bytes');
  return (destination.publication = publicationOf(address.exchange, routingKey, mandatory));
}

export const queueDeleted = (name: string): Fault =>
  new ProtocolError('resource-deleted', `queue '${name}' was deleted`);
