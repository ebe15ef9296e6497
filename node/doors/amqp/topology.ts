// The channel methods that declare, bind and delete: exchange.* and queue.*.
//
// PURE. State: the queue declared last on the channel, which an empty name stands for; and pending declarations by name. A declaration may start
// before earlier ones are answered, but sees the result of those that share a name with it. Checks that need no metadata happen here (unknown type,
// default exchange, no queue declared yet); the broker does the others.

import type { Method, MethodArguments } from '../../amqp-wire/methods.ts';
import { BrokerError } from '../../base/errors.ts';
import type { Binding, BrokerChannel, QueueState, Reply } from '../../broker/api.ts';
import { isExchangeType, unknownExchangeType, withoutLineBreaks } from '../../broker/names.ts';

export type TopologyMethod = Extract<Method, { kind: `exchange.${string}` | `queue.${string}` }>;

/** What these methods need from their channel. */
export interface TopologyHost {
  /** Returns a reply that resumes the channel. `then` runs on success; a failure closes the channel or the connection. */
  ask<T>(then: (value: T) => void): Reply<T>;
  send(method: Method): void;
  fail(error: BrokerError): void;
}

export class Topology {
  lastQueue = '';
  readonly #host: TopologyHost;
  readonly #backend: BrokerChannel;
  /** Callbacks that wait for the pending declaration of a name. */
  readonly #undecided = new Map<string, (() => void)[]>();

  constructor(host: TopologyHost, backend: BrokerChannel) {
    this.#host = host;
    this.#backend = backend;
  }

  /** Returns false for a method that clients must not send. */
  handle(method: TopologyMethod): boolean {
    switch (method.kind) {
      case 'exchange.declare':
        this.#declareExchange(method);
        return true;
      case 'exchange.delete':
        this.#deleteExchange(method);
        return true;
      case 'exchange.bind':
      case 'exchange.unbind':
        this.#bindExchange(method);
        return true;
      case 'queue.declare':
        this.#declareQueue(method);
        return true;
      case 'queue.bind':
      case 'queue.unbind':
        this.#bindQueue(method);
        return true;
      case 'queue.purge':
        this.#purgeQueue(method);
        return true;
      case 'queue.delete':
        this.#deleteQueue(method);
        return true;
      default:
        return false;
    }
  }

  /** Resolves a queue name. Returns null after reporting a failure. */
  queueNamed(name: string): string | null {
    if (name !== '') return name;
    if (this.lastQueue !== '') return this.lastQueue;
    this.#host.fail(new BrokerError('not-found', 'no previously declared queue'));
    return null;
  }

  #declareExchange(method: MethodArguments<'exchange.declare'>): void {
    const name = withoutLineBreaks(method.exchange);
    const done = this.#host.ask<void>(() => {
      if (!method.nowait) this.#host.send({ kind: 'exchange.declare-ok' });
    });
    const type = isExchangeType(method.type) ? method.type : null;
    if (!method.passive && type === null)
      return done(refuse(codeOfUnknownType(method.type), unknownExchangeType(method.type)));
    if (name === '') return done(refuse('access-refused', defaultExchangeRefused));
    const { durable, autoDelete, internal, arguments: args } = method;
    this.#decide(exchangeKey(name), done, (decided) => {
      if (method.passive || type === null) return this.#backend.checkExchange(name, decided);
      this.#backend.declareExchange({ name, type, durable, autoDelete, internal, arguments: args }, decided);
    });
  }

  /** Declares one name after all earlier requests for it are decided. */
  #decide<T>(name: string, done: Reply<T>, declare: (decided: Reply<T>) => void): void {
    this.#whenDecided([name], () => {
      const waiting: (() => void)[] = [];
      this.#undecided.set(name, waiting);
      declare((outcome) => {
        this.#undecided.delete(name);
        done(outcome);
        // After a failure, which ends the channel, no further declaration runs.
        if (outcome.ok) for (const next of waiting) next();
      });
    });
  }

  #whenDecided(names: readonly string[], run: () => void): void {
    for (const name of names) {
      const waiting = this.#undecided.get(name);
      if (waiting === undefined) continue;
      waiting.push(() => this.#whenDecided(names, run));
      return;
    }
    run();
  }

  #deleteExchange(method: MethodArguments<'exchange.delete'>): void {
    const name = withoutLineBreaks(method.exchange);
    const done = this.#host.ask<void>(() => {
      if (!method.nowait) this.#host.send({ kind: 'exchange.delete-ok' });
    });
    if (name === '') return done(refuse('access-refused', defaultExchangeRefused));
    this.#backend.deleteExchange(name, method.ifUnused, done);
  }

  #bindExchange(method: Extract<Method, { kind: 'exchange.bind' | 'exchange.unbind' }>): void {
    const done = this.#host.ask<void>(() => {
      if (!method.nowait) this.#host.send({ kind: `${method.kind}-ok` });
    });
    const source = withoutLineBreaks(method.source);
    const name = withoutLineBreaks(method.destination);
    if (source === '' || name === '') return done(refuse('access-refused', defaultExchangeRefused));
    const { routingKey, arguments: args } = method;
    this.#bind(
      method.kind === 'exchange.bind',
      { source, destination: { kind: 'exchange', name }, routingKey, arguments: args },
      done,
    );
  }

  #bindQueue(method: Extract<Method, { kind: 'queue.bind' | 'queue.unbind' }>): void {
    const name = this.queueNamed(withoutLineBreaks(method.queue));
    if (name === null) return;
    // An empty routing key with an empty queue name also stands for the queue's name.
    const routingKey = method.queue === '' && method.routingKey === '' ? name : method.routingKey;
    const done = this.#host.ask<void>(() => {
      if (method.kind === 'queue.unbind') this.#host.send({ kind: 'queue.unbind-ok' });
      else if (!method.nowait) this.#host.send({ kind: 'queue.bind-ok' });
    });
    const source = withoutLineBreaks(method.exchange);
    if (source === '') return done(refuse('access-refused', defaultExchangeRefused));
    const binding: Binding = { source, destination: { kind: 'queue', name }, routingKey, arguments: method.arguments };
    this.#bind(method.kind === 'queue.bind', binding, done);
  }

  #bind(add: boolean, binding: Binding, done: Reply<void>): void {
    const { source, destination } = binding;
    const end = destination.kind === 'queue' ? queueKey(destination.name) : exchangeKey(destination.name);
    this.#whenDecided([exchangeKey(source), end], () => {
      if (add) this.#backend.bind(binding, done);
      else this.#backend.unbind(binding, done);
    });
  }

  #declareQueue(method: MethodArguments<'queue.declare'>): void {
    const name = withoutLineBreaks(method.queue);
    const done = this.#host.ask<QueueState>((state) => {
      this.lastQueue = state.name;
      if (method.nowait) return;
      const { name: queue, messages: messageCount, consumers: consumerCount } = state;
      this.#host.send({ kind: 'queue.declare-ok', queue, messageCount, consumerCount });
    });
    const { durable, exclusive, autoDelete, arguments: args } = method;
    const declare = (decided: Reply<QueueState>) => {
      if (method.passive) this.#backend.checkQueue(name, decided);
      else this.#backend.declareQueue({ name, durable, exclusive, autoDelete, arguments: args }, decided);
    };
    // An empty name gives a new queue each time.
    if (name === '') declare(done);
    else this.#decide(queueKey(name), done, declare);
  }

  #purgeQueue(method: MethodArguments<'queue.purge'>): void {
    const name = this.queueNamed(method.queue);
    if (name === null) return;
    const done = this.#host.ask<{ readonly messages: number }>(({ messages: messageCount }) => {
      if (!method.nowait) this.#host.send({ kind: 'queue.purge-ok', messageCount });
    });
    this.#backend.purgeQueue(name, done);
  }

  #deleteQueue(method: MethodArguments<'queue.delete'>): void {
    const name = this.queueNamed(withoutLineBreaks(method.queue));
    if (name === null) return;
    const done = this.#host.ask<{ readonly messages: number }>(({ messages: messageCount }) => {
      if (!method.nowait) this.#host.send({ kind: 'queue.delete-ok', messageCount });
    });
    this.#backend.deleteQueue(name, method.ifUnused, method.ifEmpty, done);
  }
}

const queueKey = (name: string) => `q${name}`;
const exchangeKey = (name: string) => `x${name}`;

/** Whether the method names everything itself. An empty name may stand for a pending declaration. */
export function namesAll(method: TopologyMethod): boolean {
  if (method.kind === 'queue.bind') return method.queue !== '';
  return method.kind !== 'queue.declare' || method.queue !== '' || !method.passive;
}

const defaultExchangeRefused = 'operation not permitted on the default exchange';

/** RabbitMQ's federation declares an exchange type of its own upstream, and falls back to `fanout` if that closes the connection. */
const codeOfUnknownType = (type: string) =>
  type === 'x-federation-upstream' ? 'command-invalid' : 'precondition-failed';

const refuse = (code: 'access-refused' | 'precondition-failed' | 'command-invalid', detail: string) =>
  ({ ok: false, error: new BrokerError(code, detail) }) as const;
