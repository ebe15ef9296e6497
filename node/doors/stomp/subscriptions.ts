// SUBSCRIBE and UNSUBSCRIBE: finds or makes the queue of each destination, and consumes from it.
//
//   a queue                                   declared if it is missing
//   a topic, with `ack:auto`                  a broadcast, without a queue
//   other topics and exchanges, a selector    an exclusive queue, which ends with the subscription
//   with `durable`, or a subscription's name  a durable queue, which only an UNSUBSCRIBE with the same header deletes
//   a temporary queue                         an exclusive queue. A SEND that names it in `reply-to` subscribes unasked
//
// PURE. State owned: the running subscriptions by their names, and the temporary queues.

import { BrokerError } from '../../base/errors.ts';
import type { Arguments, Binding, Consuming, Peeked, QueueState } from '../../broker/api.ts';
import { subscribersExchange, virtualTopicOf } from '../../broker/names.ts';
import type { LastingSubscription } from '../../broker/subscriptions/api.ts';
import { patternOf } from '../../message/addresses.ts';
import { SelectiveArgument } from '../../message/filters/bindings.ts';
import { ackModes, type Deliveries, type Subscription } from './deliveries.ts';
import { type Destination, destinationsOf, hasSlashes, routingTypeIn } from './destinations.ts';
import { type Frame, type Headers, malformed } from './frames.ts';
import { flagIn, invalid, isShort, required, shortIn } from './headers.ts';
import {
  type ConsumerTerms,
  consumerTerms,
  declarationOf,
  declareNamed,
  durableQueueName,
  hasArguments,
  hasSubscriptionName,
  hasTerms,
  isDurable,
  namedSubscriptionQueue,
  ownQueueName,
} from './queues.ts';
import { selectorIn } from './selectors.ts';
import { type Client, inTurn } from './service.ts';

interface Running {
  readonly subscription: Subscription;
  /** The header `destination`, if that is a short one. */
  readonly text: string | null;
  /** The queue for its topics and exchanges. */
  queue: string | null;
  /** The header `x-queue-name` has named that queue. */
  isChosen: boolean;
}

const noHeaders: Headers = new Map();

/** Declarations of a queue that its last other subscriber takes with it each time. */
const triesMax = 16;

const browserWaitMilliseconds = 50;
const nameWaitMilliseconds = 250;

const again = (tries: number, declare: (tries: number) => void) =>
  tries < triesMax ? () => declare(tries + 1) : undefined;

/** Such a subscription always gets a queue. Its binding tells the address parser that the bare name is in use as a topic. */
const isBareTopic = ({ kind, prefix }: Destination): boolean => kind === 'exchange' && prefix === '';

const bindingOf = (source: string, routingKey: string, name: string, table: Arguments = {}): Binding => ({
  source,
  destination: { kind: 'queue', name },
  routingKey,
  arguments: table,
});

export class Subscriptions {
  readonly #client: Client;
  readonly #deliveries: Deliveries;
  readonly #running = new Map<string, Running>();
  /** By the name that the client uses. `isUnasked`: the subscription is the one that a SEND has made. */
  readonly #temporary = new Map<string, { readonly queue: string; readonly owner: Subscription; isUnasked: boolean }>();
  /** A SUBSCRIBE has waited for its name. So later frames may be those of a client that has left, even if its socket is not seen to be closed. */
  #hasWaited = false;

  constructor(client: Client, deliveries: Deliveries) {
    this.#client = client;
    this.#deliveries = deliveries;
  }

  subscribe(frame: Frame): void {
    const { headers } = frame;
    const text = required(frame, 'destination');
    const destinations = this.#destinationsOf(text, headers);
    const mode = headers.get('ack') ?? 'auto';
    const ack = ackModes.find((known) => known === mode);
    if (ack === undefined) throw invalid('ack', mode, `must be one of ${ackModes.join(', ')}`);
    const transformation = headers.get('transformation');
    if (transformation?.startsWith('jms-') && transformation !== 'jms-byte')
      throw invalid(
        'transformation',
        transformation,
        'Warren does not convert bodies: remove the header, and have the JMS producer send JSON or XML in a TextMessage',
      );
    const selection = selectorIn(headers, destinations, this.#client.service.options.selectorLimits);
    const terms = consumerTerms(headers, this.#client.service.options.prefetch);
    const id = shortIn(headers, 'id');
    const keepsSlashes = destinations.some(hasSlashes);
    const name = id ?? shortIn(headers, 'destination')!;
    const isUnasked = text === name && this.#temporary.get(name)?.isUnasked === true;
    if (this.#running.has(name) && !isUnasked)
      throw invalid(id === undefined ? 'destination' : 'id', name, 'another subscription already uses that value');
    const subscription = this.#deliveries.open(name, id, ack, keepsSlashes);
    if (flagIn(headers, 'browser')) return this.#browse(subscription, text, destinations);
    const running: Running = { subscription, text: isShort(text) ? text : null, queue: null, isChosen: false };
    this.#running.set(name, running);
    const ofQueues = { ...terms, ...selection };
    const attach = (destination: Destination, next: () => void) => {
      const { kind, key } = destination;
      if (kind === 'exchange') next();
      else if (kind === 'temporary') this.#attachTemporary(subscription, key, ofQueues, next);
      else if (kind === 'queue') this.#attachQueue(subscription, destination, headers, ofQueues, next);
      else this.#consume(subscription, key, ofQueues, next);
    };
    const exchanges = destinations.filter(({ kind }) => kind === 'exchange');
    inTurn(destinations, attach, () => {
      if (exchanges.length > 0) this.#attachExchanges(running, exchanges, headers, terms, selection.selector);
    });
  }

  #destinationsOf(text: string, headers: Headers): Destination[] {
    // In Artemis a bare name with the name of a durable subscription is a topic.
    const isNamedTopic = hasSubscriptionName(headers) && !text.startsWith('/') && !text.includes('://');
    const stated = routingTypeIn(headers, 'subscription-type') ?? (isNamedTopic ? 'topic' : null);
    const { service, subscriber } = this.#client;
    return destinationsOf(text, stated, service.options.destinationsMax, subscriber);
  }

  #attachQueue(
    subscription: Subscription,
    destination: Destination,
    headers: Headers,
    terms: ConsumerTerms,
    then: () => void,
  ): void {
    const client = this.#client;
    const { key: name } = destination;
    const pattern = virtualTopicOf(name);
    const bind = () =>
      pattern === null ? then() : client.channel.bind(bindingOf(subscribersExchange, pattern, name), client.ask(then));
    const declare = (tries: number) => declareNamed(client, destination, headers, () => consume(tries));
    const consume = (tries: number) => this.#consume(subscription, name, terms, bind, again(tries, declare));
    if (client.subscriber.hasQueue(name) && !hasTerms(headers)) consume(0);
    else declare(0);
  }

  /** All exchanges of a subscription share one queue, so a message that matches several comes once. */
  #attachExchanges(
    running: Running,
    all: readonly Destination[],
    headers: Headers,
    terms: ConsumerTerms,
    selector: string | undefined,
  ): void {
    const client = this.#client;
    const { subscription } = running;
    const patterns = all.filter(({ exchange }) => exchange === subscribersExchange).map(patternOf);
    // A subscription that is refused must leave no durable queue.
    for (const pattern of patterns) {
      const refused = client.subscriber.readRefusal(pattern);
      if (refused !== null) throw refused;
    }
    const areTopics = patterns.length === all.length;
    const asked = namedSubscriptionQueue(client.clientId, headers);
    const named = areTopics ? asked : null;
    const durable = named !== null || isDurable(headers);
    if (asked !== null && !durable)
      throw invalid(
        'destination',
        headers.get('destination')!,
        'a subscription name works only with a topic. For this destination, send the header durable:true instead of the subscription name',
      );
    if (durable && named === null && !headers.has('id'))
      throw malformed(`a durable subscription needs the header 'id'`);
    const keys = all.map(({ key }) => key).join();
    const own = durable ? durableQueueName(keys, subscription.name) : null;
    const given = named ?? (shortIn(headers, 'x-queue-name') || own);
    const needsQueue =
      !areTopics ||
      subscription.ack !== 'auto' ||
      given !== null ||
      selector !== undefined ||
      hasArguments(headers) ||
      all.some(isBareTopic);
    if (!needsQueue && this.#deliveries.mayBroadcast(patterns)) {
      for (const pattern of patterns)
        client.subscriber.subscribe(
          pattern,
          client.ask(() => this.#deliveries.addPattern(subscription, pattern)),
        );
      return;
    }
    const declaration = declarationOf(given ?? ownQueueName(client.service.newName()), durable, headers);
    if (!needsQueue && client.subscriber.deletionRefusal(declaration.name) !== null) {
      const text =
        "this connection has too many topic subscriptions that can match the same message (stomp.overlap.max). To allow more, give the user permission to declare queues whose names start with 'stomp-subscription-'";
      throw new BrokerError('access-refused', text);
    }
    const table = selector === undefined ? {} : { [SelectiveArgument.selector]: selector };
    const check = (one: Destination, next: () => void) => {
      if (selector !== undefined)
        client.channel.checkBinding(bindingOf(one.exchange, patternOf(one), declaration.name, table), client.ask(next));
      else if (durable && one.exchange !== subscribersExchange)
        client.channel.checkExchange(one.exchange, client.ask(next));
      else next();
    };
    const declare = (tries: number) =>
      client.channel.declareQueue(
        declaration,
        client.ask((queue) => consume(queue, tries)),
      );
    const patience = named === null ? 0 : client.service.options.lingerMilliseconds;
    const subscribesTo = all.map((one) => ({ source: one.exchange, routingKey: patternOf(one) }));
    let waited = 0;
    const consume = ({ name, consumers }: QueueState, tries: number): void => {
      // The client may be back before its dead node has been given up.
      if (consumers > 0 && waited < patience) {
        waited += nameWaitMilliseconds;
        this.#hasWaited = true;
        // A client that has left must not take the name, or declare a queue that was deleted meanwhile.
        return client.rest(() => this.#deliveries.isStopped || declare(tries), nameWaitMilliseconds);
      }
      if (name === own && areTopics) this.#requireSelector(name, patterns, selector);
      running.queue = name;
      running.isChosen = name === headers.get('x-queue-name');
      // The consumer comes before the bindings: it keeps the queue from being deleted, and its refusal changes nothing.
      const bind = () => {
        const others = named === null ? [] : this.#otherBindings(name, patterns, selector);
        // The earlier bindings stay if a new one is refused.
        let missing = all.length;
        const bound = () => {
          if (--missing === 0) for (const other of others) client.channel.unbind(other, client.ask());
        };
        for (const one of all)
          client.channel.bind(bindingOf(one.exchange, patternOf(one), name, table), client.ask(bound));
      };
      // A named subscription has one client at a time, as in ActiveMQ: a second one could change its topics.
      this.#consume(
        subscription,
        name,
        { ...terms, subscribesTo, exclusive: terms.exclusive || named !== null },
        bind,
        again(tries, declare),
      );
    };
    inTurn(all, check, () => declare(0));
  }

  #bindingsOf(name: string): readonly LastingSubscription[] {
    const { subscriber } = this.#client;
    const bound = subscriber.subscriptionsOf(name);
    subscriber.forget(name);
    if (!bound.ok) throw bound.error;
    return bound.value;
  }

  /** Clients share a subscription with `durable:true`. Two that replaced its selector at once would leave it without a binding. */
  #requireSelector(name: string, patterns: readonly string[], selector: string | undefined): void {
    const stored = this.#bindingsOf(name)
      .filter(({ pattern }) => patterns.includes(pattern))
      .map(({ arguments: given }) => given[SelectiveArgument.selector]);
    // Concurrent creation or an import can leave two selectors. The subscription then receives the matches of both.
    if (stored.length === 0 || stored.includes(selector)) return;
    const text = `the durable subscription in queue '${name}' has a different selector than this SUBSCRIBE: choose another id, or delete that queue first`;
    throw new BrokerError('resource-locked', text);
  }

  /** Returns the bindings that a named subscription loses: those with other topics, or another selector. */
  #otherBindings(name: string, wanted: readonly string[], selector: string | undefined): Binding[] {
    const others = this.#bindingsOf(name).filter(
      ({ pattern, arguments: given }) => !wanted.includes(pattern) || given[SelectiveArgument.selector] !== selector,
    );
    if (this.#hasWaited && others.length > 0) {
      // While this connection waited for any durable subscription, a newer connection of the client may have changed this one.
      const text = `the durable subscription in queue '${name}' has a different topic or selector than this SUBSCRIBE, and was not changed. To change the subscription, reconnect and subscribe again`;
      throw new BrokerError('resource-locked', text);
    }
    return others.map(({ pattern, arguments: given }) => bindingOf(subscribersExchange, pattern, name, given));
  }

  #consume(
    subscription: Subscription,
    queue: string,
    terms: ConsumerTerms,
    then: () => void,
    ifMissing?: () => void,
  ): void {
    const client = this.#client;
    const request = { ...terms, queue, tag: subscription.name, noAck: subscription.ack === 'auto' };
    const attached = ({ consumer: number, timeoutMilliseconds }: Consuming) => {
      this.#deliveries.addConsumer(subscription, { ...request, number, timeoutMilliseconds });
      then();
    };
    client.channel.consume(request, client.ask(attached, ifMissing));
  }

  #browse(subscription: Subscription, text: string, [destination, other]: readonly Destination[]): void {
    const client = this.#client;
    const { kind, key } = destination!;
    if (other !== undefined || (kind !== 'queue' && kind !== 'existing'))
      throw invalid('destination', text, 'it must be exactly one queue when browsing (browser:true)');
    const { service } = client;
    const { browsedMax, subscriberBytesMax } = service.options;
    if (this.#deliveries.isStopped || (kind === 'queue' && !client.subscriber.hasQueue(key)))
      return this.#deliveries.browse(subscription, text, []);
    if (!service.browsers.begin(subscription))
      return client.rest(() => this.#browse(subscription, text, [destination!]), browserWaitMilliseconds);
    const send = (all: readonly Peeked[]) => this.#deliveries.browse(subscription, text, all);
    const reply = client.ask(send);
    client.channel.peekQueue(key, browsedMax, subscriberBytesMax, (outcome) => {
      if (!outcome.ok || this.#deliveries.isStopped) service.browsers.end(subscription);
      reply(outcome);
    });
  }

  consumes(name: string): boolean {
    return [...this.#running.values()].some(({ subscription }) =>
      subscription.consumers.some(({ queue }) => queue === name),
    );
  }

  // ---- temporary queues

  temporaryQueue(name: string): string | undefined {
    return this.#temporary.get(name)?.queue;
  }

  /** Calls `then` with the queue's name in the broker. A new one gets a subscription whose id is the client's name for it. */
  withTemporary(name: string, then: (queue: string) => void): void {
    const known = this.temporaryQueue(name);
    if (known !== undefined) return then(known);
    if (this.#running.has(name))
      throw invalid(
        'reply-to',
        name,
        'that value is already the id of a subscription on this connection. Choose a different name for the reply queue',
      );
    const subscription = this.#deliveries.open(name, name, 'auto', false);
    this.#running.set(name, { subscription, text: name, queue: null, isChosen: false });
    this.#attachTemporary(subscription, name, consumerTerms(noHeaders, 0), () => {
      const made = this.#temporary.get(name)!;
      made.isUnasked = true;
      then(made.queue);
    });
  }

  #attachTemporary(owner: Subscription, name: string, terms: ConsumerTerms, then: () => void): void {
    const client = this.#client;
    const known = this.#temporary.get(name);
    if (known?.isUnasked === false)
      throw invalid('destination', name, 'that temporary queue already has a subscription');
    const consume = (queue: string) =>
      this.#consume(owner, queue, terms, () => {
        this.#temporary.set(name, { queue, owner, isUnasked: false });
        if (known === undefined) then();
        else this.#end(known.owner, then);
      });
    if (known !== undefined) consume(known.queue);
    else
      client.channel.declareQueue(
        declarationOf('', false, noHeaders),
        client.ask<QueueState>((made) => consume(made.name)),
      );
  }

  // ---- the end

  /** An id that is unknown is no error: clients unsubscribe from what an earlier connection had. */
  unsubscribe(frame: Frame): void {
    const client = this.#client;
    const { headers } = frame;
    const named = namedSubscriptionQueue(client.clientId, headers);
    const name = headers.get('id') ?? headers.get('destination') ?? named ?? required(frame, 'id');
    const running = this.#running.get(name) ?? (headers.has('id') ? undefined : this.#subscribedTo(name));
    if (running === undefined && named === null && isDurable(headers))
      throw invalid(
        'id',
        name,
        'this connection has no such subscription: to delete a durable subscription, SUBSCRIBE to it first',
      );
    const isKept = running?.isChosen === true && headers.get('x-queue-name') !== running.queue;
    const queue = named ?? (isDurable(headers) && !isKept ? running!.queue : null);
    const deleteQueue = () => {
      if (queue !== null) client.channel.deleteQueue(queue, named !== null, false, client.ask());
    };
    if (running === undefined) deleteQueue();
    else this.#end(running.subscription, deleteQueue);
  }

  /** STOMP 1.0 may unsubscribe by the destination, also from a subscription with an id. */
  #subscribedTo(destination: string): Running | undefined {
    return [...this.#running.values()].find(({ text }) => text === destination);
  }

  #end(subscription: Subscription, then: () => void): void {
    if (this.#running.get(subscription.name)?.subscription === subscription) this.#running.delete(subscription.name);
    for (const [name, { owner }] of this.#temporary) if (owner === subscription) this.#temporary.delete(name);
    this.#deliveries.end(subscription, then);
  }
}
