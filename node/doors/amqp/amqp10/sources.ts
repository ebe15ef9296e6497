// Finds or makes the queue that a link's source names, and asks the broker for its consumer. Each step is one of the link's attach. PURE, without state.

import { composite, invalidField, notImplemented, released } from '../../../amqp-wire/amqp10-composites.ts';
import type { Binding, ConsumeRequest, Consuming, Reply } from '../../../broker/api.ts';
import { jmsArguments, subscribersExchange, virtualTopicOf } from '../../../broker/names.ts';
import { type Address, patternOf } from '../../../message/addresses.ts';
import { addressOfQueue, topicPrefix } from '../../../message/amqp10/addresses.ts';
import type { Fields } from '../../../message/amqp10/fields.ts';
import { sectionsOf } from '../../../message/amqp10/from-amqp091.ts';
import { array, map, numberOf, propertyNames, symbol, uint, type Value } from '../../../message/amqp10/values.ts';
import { directReplyTo } from '../../../message/properties.ts';
import { addressOf, declarationOf } from './addresses.ts';
import { type Filters, filtersOf, readFilters } from './filters.ts';
import { Attach, type Link } from './link.ts';
import { findSubscription, isNamed, type Subscription, subscribeByName, subscribePlainly } from './subscriptions.ts';

/** The places of the fields of `source`. */
const Source = { address: 0, durable: 1, expiryPolicy: 2, dynamic: 4, mode: 6, filter: 7, capabilities: 10 } as const;
const outcomes = array(['accepted', 'rejected', 'released', 'modified'].map((name) => symbol(`amqp:${name}:list`)));
/** The value of `durable` with which clients of JMS ask for a durable subscription. */
const unsettledState = uint(2);
/** Attempts at a shared subscription whose last other link takes its queue with it each time. */
const triesMax = 16;

/** What a source adds to the request for a consumer. */
export type Wanted = Pick<ConsumeRequest, 'queue' | 'isBrowser' | 'selects' | 'selector' | 'streamFeature'> &
  Partial<Pick<ConsumeRequest, 'arguments' | 'subscribesTo'>>;

export interface SourceHost {
  readonly link: Link;
  consume(wanted: Wanted, reply: Reply<Consuming>): void;
  /** The broker has made the consumer. Returns true if its queue is a stream. */
  began(consuming: Consuming, wanted: Wanted): boolean;
}

interface Answer {
  readonly address: Value;
  readonly isDurable?: boolean;
  readonly expiryPolicy: Value;
  readonly isDynamic?: boolean;
  readonly filters: Filters['known'];
  readonly capabilities: Value;
}

function accept(host: SourceHost, consuming: Consuming, wanted: Wanted, copies: boolean, answer: Answer): void {
  const { address, isDurable, expiryPolicy, isDynamic = false, filters, capabilities } = answer;
  const mode = symbol(host.began(consuming, wanted) || copies ? 'copy' : 'move');
  const last = [mode, filters.length === 0 ? null : map(filters), released, outcomes, capabilities];
  // The queue now ends with its consumer, which takes no right.
  host.link.ownQueue = null;
  host.link.accept(
    composite('source', address, isDurable ? unsettledState : null, expiryPolicy, null, isDynamic, null, ...last),
  );
}

export function attachSource(host: SourceHost, source: Fields): void {
  const capabilities = source.symbols(Source.capabilities, 'capabilities');
  const text = source.text(Source.address, 'address') ?? '';
  const address = source.flag(Source.dynamic, 'dynamic') ? null : addressOf(text, host.link.host.backend, capabilities);
  const isTopic = address !== null && address.exchange !== '';
  const isBrowser = source.text(Source.mode, 'distribution-mode') === 'copy';
  const filters = readFilters(source.map(Source.filter, 'filter'), host.link.host.connection, !isTopic && !isBrowser);
  const answer: Answer = {
    address: source.value(Source.address),
    expiryPolicy: source.value(Source.expiryPolicy),
    filters: filters.known,
    capabilities: source.value(Source.capabilities),
  };
  if (isTopic) {
    if (text.startsWith('/exchanges/')) throw invalidField(`the source '${text}' must be /queues/QUEUE`);
    // The end of a refused link's binding could delete its exchange.
    if (filters.streamFeature !== undefined)
      throw notImplemented(`'${text}' is not a stream, and only streams support ${filters.streamFeature}`);
    const subscription: Subscription = {
      ...{
        exchange: address.exchange,
        pattern: patternOf(address),
        selector: filters.selector,
        noLocal: filters.noLocal !== undefined,
      },
      isDurable: Boolean(source.number(Source.durable, 'durable')),
      isShared: capabilities.includes('shared'),
      isGlobal: capabilities.includes('shared') && capabilities.includes('global'),
    };
    return attachSubscription(host, subscription, address, answer);
  }
  host.link.keepSelector(filters.selectorWeight);
  const { selects, streamFeature, arguments: table } = filters;
  const terms = { selects, selector: filters.selector ?? undefined, streamFeature, arguments: table };
  // JMS leaves noLocal on a queue open, and ActiveMQ ignores it.
  const ofQueue = { ...answer, filters: filters.known.filter((entry) => entry !== filters.noLocal) };
  if (address === null) return attachDynamic(host, terms, capabilities, ofQueue);
  attachQueue(host, { ...terms, queue: address.key ?? '', isBrowser }, address, ofQueue);
}

function attachDynamic(
  host: SourceHost,
  terms: Omit<Wanted, 'queue'>,
  capabilities: readonly string[],
  answer: Answer,
): void {
  const { link } = host;
  const consume = (queue: string) => {
    const wanted = { ...terms, queue };
    const next = (consuming: Consuming) =>
      accept(host, consuming, wanted, false, {
        ...answer,
        address: addressOfQueue(consuming.replyTo ?? queue),
        isDynamic: true,
      });
    host.consume(wanted, link.step(next));
  };
  if (!capabilities.includes('rabbitmq:volatile-queue')) return link.declareOwnQueue({}, consume);
  if (!link.isPresettled) throw invalidField("a direct reply-to link must use the snd-settle-mode 'settled'");
  consume(directReplyTo);
}

function attachQueue(host: SourceHost, asked: Wanted, address: Address, answer: Answer): void {
  const { link } = host;
  const { backend } = link.host;
  const { queue, isBrowser = false, selects, streamFeature } = asked;
  const wanted = isBrowser && address.type !== null ? { ...asked, selects: withoutExpired(link, selects) } : asked;
  // A link that may be meant for a stream declares no queue.
  const mayDeclare =
    address.kind === 'queue' &&
    streamFeature === undefined &&
    (address.type !== null || (!isBrowser && selects === undefined));
  const declaration = mayDeclare ? declarationOf(address) : null;
  const consume = () =>
    link.withQueue<Consuming>(
      declaration,
      (reply) => host.consume(wanted, reply),
      (consuming) => accept(host, consuming, wanted, isBrowser, answer),
    );
  const routingKey = mayDeclare && !isBrowser ? virtualTopicOf(queue) : null;
  if (routingKey === null) return consume();
  const binding = {
    source: subscribersExchange,
    destination: { kind: 'queue', name: queue },
    routingKey,
    arguments: {},
  } as const;
  // Only the first consumer needs the rights to bind.
  const bindIfUnbound = (bindings: readonly Binding[]) =>
    bindings.some((one) => one.source === subscribersExchange && one.routingKey === routingKey)
      ? consume()
      : backend.bind(binding, link.step(consume));
  link.withQueue(declaration, (reply) => backend.bindingsOf(queue, 'receive messages', reply), bindIfUnbound);
}

/** A queue drops an expired message only at its front. */
const withoutExpired =
  ({ host }: Link, selects: Wanted['selects']): Wanted['selects'] =>
  (message) => {
    const { ttl, properties } = sectionsOf(message);
    const expiry = ttl < 0 ? 0 : (numberOf(properties[propertyNames.indexOf('absolute-expiry-time')]) ?? 0);
    return (expiry === 0 || expiry > host.connection.wall()) && selects?.(message) !== false;
  };

/** A subscription that has lost its binding has the exchange '', and gets no further messages. */
const wantedOf = (queue: string, { exchange: source, pattern: routingKey }: Subscription): Wanted => ({
  queue,
  subscribesTo: source === '' ? [] : [{ source, routingKey }],
});

function attachSubscription(host: SourceHost, subscription: Subscription, { type }: Address, answer: Answer): void {
  const { link } = host;
  const { isDurable } = subscription;
  const begin = (queue: string) => (consuming: Consuming) => {
    if (isDurable) link.lastingQueue = queue;
    accept(host, consuming, { queue }, true, { ...answer, isDurable });
  };
  if (!isNamed(subscription))
    return subscribePlainly(link, subscription, type === null ? {} : jmsArguments, (queue) =>
      host.consume(wantedOf(queue, subscription), link.step(begin(queue))),
    );
  const attempt = (tries: number) => {
    const step =
      <T>(next: (value: T) => void): Reply<T> =>
      (outcome) => {
        const isGone = !outcome.ok && outcome.error.code === 'not-found' && tries < triesMax;
        if (isGone) link.step(attempt)({ ok: true, value: tries + 1 });
        else link.step(next)(outcome);
      };
    subscribeByName(
      link,
      subscription,
      step((queue) => host.consume(wantedOf(queue, subscription), step(begin(queue)))),
    );
  };
  attempt(1);
}

/** A link without a source resumes the durable subscription of its name, and learns its source from the answer. */
export function attachWithoutSource(host: SourceHost, attach: Fields): void {
  const { link } = host;
  const isGlobal = attach.symbols(Attach.desiredCapabilities, 'desired-capabilities').includes('global');
  findSubscription(link, isGlobal, (queue, subscription) => {
    const { exchange, pattern, isShared } = subscription;
    const answer: Answer = {
      address: exchange === subscribersExchange ? topicPrefix + pattern : `/exchange/${exchange}/${pattern}`,
      isDurable: true,
      expiryPolicy: symbol('never'),
      filters: filtersOf(subscription),
      capabilities: array(['topic', ...(isShared ? ['shared'] : []), ...(isGlobal ? ['global'] : [])].map(symbol)),
    };
    const next = (consuming: Consuming) => {
      link.lastingQueue = queue;
      accept(host, consuming, { queue }, true, answer);
    };
    host.consume(wantedOf(queue, subscription), link.step(next));
  });
}
