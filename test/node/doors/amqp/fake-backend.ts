// A broker in memory with the minimum for the front-end's tests: exchanges by name, queues, leases, without disk and peers.
//
// The broker records its calls, can delay answers (`later`), and can hold confirms back (`holdConfirms`).

import { BrokerError, type ErrorCode } from '../../../../node/base/errors.ts';
import type {
  BrokerApi,
  BrokerChannel,
  BrokerSession,
  ChannelEvents,
  ConsumeRequest,
  Consuming,
  HeldSettlement,
  Move,
  MoveOutcome,
  Outcome,
  Peeked,
  Principal,
  Publication,
  PublishRequest,
  Reply,
  SessionEvents,
  SessionInfo,
  Settlement,
  StoredMessage,
} from '../../../../node/broker/api.ts';

interface Stored {
  readonly message: StoredMessage;
  count: number;
  redelivered: boolean;
}
interface FakeConsumer {
  readonly number: number;
  readonly queue: FakeQueue;
  readonly channel: FakeChannel;
  readonly prefetch: number;
  readonly noAck: boolean;
  nextOrdinal: number;
  readonly leases: Map<number, Stored>;
}
export interface FakeQueue {
  readonly name: string;
  readonly ready: Stored[];
  readonly consumers: FakeConsumer[];
}

const ok = <T>(value: T): Outcome<T> => ({ ok: true, value });
const failed = (code: ErrorCode, detail: string): Outcome<never> => ({
  ok: false,
  error: new BrokerError(code, detail),
});

export function storedMessage(publication: Publication, properties: Buffer, body: readonly Buffer[]): StoredMessage {
  const payload = Buffer.concat([publication.key, properties, ...body]);
  const propertiesStart = publication.key.length;
  const bodyStart = propertiesStart + properties.length;
  return { payload, keyStart: 0, propertiesStart, bodyStart, bodyEnd: payload.length, before: [] };
}

export class FakeBackend implements BrokerApi {
  readonly hasTopicIds = true;
  readonly hasTransactions = true;
  readonly nodeName = 'n1';
  readonly clusterId = 'fake';
  readonly changes = 0;
  readonly consumerGroups = {} as never;
  readonly hasUser = {} as never;
  readonly hasVhost = {} as never;
  readonly queueOfDatabase = {} as never;
  readonly otherNodes = {} as never;
  readonly subscribedKeys = {} as never;
  readonly scramChallenge = {} as never;
  readonly loginByProof = {} as never;
  readonly queues = new Map<string, FakeQueue>();
  /** Exchange → routing key → queues; fanout uses the key ''. */
  readonly exchanges = new Map<string, { type: string; bindings: Map<string, Set<string>> }>();
  readonly connections: FakeConnection[] = [];
  readonly calls: string[] = [];
  recordPublishes = true;
  /** Delayed answers; null: the broker answers at once. */
  later: (() => void)[] | null = null;
  /** True while the broker holds confirms back. */
  holdConfirms = false;
  nextName = 1;
  nextConsumer = 1;
  /** Arguments of every consumer and `get`. */
  timeoutMilliseconds = 0;

  constructor() {
    for (const type of ['direct', 'fanout', 'topic', 'headers'])
      this.exchanges.set(`amq.${type}`, { type, bindings: new Map() });
  }

  login(user: string, password: string, _remoteAddress: string, reply: Reply<Principal>): () => void {
    const good = user === 'guest' && password === 'guest';
    this.answer(
      reply,
      good ? ok({ user, uid: null, tags: [] }) : failed('login-refused', `user '${user}' is not known`),
    );
    return () => {};
  }

  openSession(info: SessionInfo, events: SessionEvents): Outcome<BrokerSession> {
    if (info.vhost !== '/') return failed('not-allowed', `vhost ${info.vhost} not found`);
    const connection = new FakeConnection(this, info, events);
    this.connections.push(connection);
    return ok(connection);
  }

  answer<T>(reply: Reply<T>, outcome: Outcome<T>): void {
    if (this.later === null) reply(outcome);
    else this.later.push(() => reply(outcome));
  }

  /** Gives the delayed answers, and answers at once from now on. */
  answerAll(): void {
    const answers = this.later ?? [];
    this.later = null;
    for (const answer of answers) answer();
  }

  queue(name: string): FakeQueue {
    let queue = this.queues.get(name);
    if (queue === undefined) this.queues.set(name, (queue = { name, ready: [], consumers: [] }));
    return queue;
  }

  route(exchange: string, key: string): FakeQueue[] | null {
    if (exchange === '') {
      const queue = this.queues.get(key);
      return queue === undefined ? [] : [queue];
    }
    const found = this.exchanges.get(exchange);
    if (found === undefined) return null;
    const names = found.bindings.get(found.type === 'fanout' ? '' : key) ?? [];
    return [...names].map((name) => this.queue(name));
  }

  pump(queue: FakeQueue): void {
    for (let progress = true; progress && queue.ready.length > 0;) {
      progress = false;
      for (const consumer of queue.consumers) {
        const isFull = consumer.prefetch > 0 && consumer.leases.size >= consumer.prefetch;
        const full = isFull || (!consumer.noAck && consumer.channel.events.room === 0);
        if (full || !consumer.channel.events.canDeliver || queue.ready.length === 0) continue;
        const stored = queue.ready.shift()!;
        const ordinal = consumer.nextOrdinal++;
        if (!consumer.noAck) consumer.leases.set(ordinal, stored);
        consumer.channel.events.deliver(consumer.number, ordinal, stored.message, stored.redelivered, stored.count);
        progress = true;
      }
    }
  }
}

export class FakeConnection implements BrokerSession {
  readonly backend: FakeBackend;
  readonly info: SessionInfo;
  readonly events: SessionEvents;
  readonly channels: FakeChannel[] = [];
  closed = 0;
  chunks = 0;
  isBusy = false;
  isStoppedByAlarm = false;
  readonly isOpen = true;
  readonly topics = {} as never;
  readonly transactions = {} as never;
  readonly openSubscriber = {} as never;
  readonly openLists = {} as never;
  readonly entries = {} as never;
  readonly openPubSub = {} as never;

  constructor(backend: FakeBackend, info: SessionInfo, events: SessionEvents) {
    this.backend = backend;
    this.info = info;
    this.events = events;
  }
  openChannel(events: ChannelEvents): BrokerChannel {
    const channel = new FakeChannel(this.backend, events);
    this.channels.push(channel);
    return channel;
  }
  received(): void {
    this.chunks++;
  }
  refuseRequests(): void {}
  stopCounting(): void {}
  readonly takeClientId = {} as never;
  renew(): null {
    return null;
  }
  receive(): never {
    throw new Error('the front-end leases nothing for a time');
  }
  readRecords(): never {
    return this.receive();
  }
  settleLease(): never {
    return this.receive();
  }
  renewLease(): never {
    throw new Error('not by AMQP');
  }
  extendLease(): never {
    return this.receive();
  }
  close(done: () => void = () => {}): void {
    this.closed++;
    for (const channel of this.channels) if (!channel.isClosed) channel.close();
    this.backend.answer(done, ok(undefined));
  }
}

export class FakeChannel implements BrokerChannel {
  readonly backend: FakeBackend;
  readonly events: ChannelEvents;
  readonly consumers = new Map<number, FakeConsumer>();
  readonly mayImpersonate = false;
  isClosed = false;
  resumed = 0;

  constructor(backend: FakeBackend, events: ChannelEvents) {
    this.backend = backend;
    this.events = events;
  }

  #record(...call: unknown[]): void {
    if (this.isClosed) throw new Error(`call on a closed channel: ${call.join(' ')}`);
    this.backend.calls.push(call.join(' '));
  }

  declareExchange(declaration: Parameters<BrokerChannel['declareExchange']>[0], reply: Reply<void>): void {
    this.#record('declareExchange', declaration.name, declaration.type);
    if (!this.backend.exchanges.has(declaration.name))
      this.backend.exchanges.set(declaration.name, { type: declaration.type, bindings: new Map() });
    this.backend.answer(reply, ok(undefined));
  }
  checkExchange(name: string, reply: Reply<void>): void {
    this.#record('checkExchange', name);
    const known = this.backend.exchanges.has(name);
    this.backend.answer(reply, known ? ok(undefined) : failed('not-found', `no exchange '${name}' in vhost '/'`));
  }
  deleteExchange(name: string, ifUnused: boolean, reply: Reply<void>): void {
    this.#record('deleteExchange', name, ifUnused);
    this.backend.exchanges.delete(name);
    this.backend.answer(reply, ok(undefined));
  }
  declareQueue(
    declaration: Parameters<BrokerChannel['declareQueue']>[0],
    reply: Parameters<BrokerChannel['declareQueue']>[1],
  ): void {
    this.#record('declareQueue', declaration.name, JSON.stringify(declaration.arguments));
    const name = declaration.name === '' ? `amq.gen-${this.backend.nextName++}` : declaration.name;
    const queue = this.backend.queue(name);
    this.backend.answer(reply, ok({ name, messages: queue.ready.length, consumers: queue.consumers.length }));
  }
  checkQueue(name: string, reply: Parameters<BrokerChannel['checkQueue']>[1]): void {
    this.#record('checkQueue', name);
    const queue = this.backend.queues.get(name);
    if (queue === undefined) return this.backend.answer(reply, failed('not-found', `no queue '${name}' in vhost '/'`));
    this.backend.answer(reply, ok({ name, messages: queue.ready.length, consumers: queue.consumers.length }));
  }
  deleteQueue(name: string, ifUnused: boolean, ifEmpty: boolean, reply: Reply<{ readonly messages: number }>): void {
    this.#record('deleteQueue', name, ifUnused, ifEmpty);
    const queue = this.backend.queues.get(name);
    this.backend.queues.delete(name);
    for (const consumer of [...(queue?.consumers ?? [])]) {
      consumer.channel.consumers.delete(consumer.number);
      consumer.channel.events.cancelled(consumer.number);
    }
    this.backend.answer(reply, ok({ messages: queue?.ready.length ?? 0 }));
  }
  search(): never {
    throw new Error('the front-end searches and replays nothing');
  }
  prepareMove(): never {
    return this.search();
  }
  peekQueue(name: string, _count: number, _bytesMax: number, reply: Reply<readonly Peeked[]>): void {
    this.#record('peekQueue', name);
    this.backend.answer(reply, ok([]));
  }
  purgeQueue(name: string, reply: Reply<{ readonly messages: number }>): void {
    this.#record('purgeQueue', name);
    this.backend.answer(reply, ok({ messages: this.backend.queue(name).ready.splice(0).length }));
  }
  changeTopic(): never {
    throw new Error('AMQP has no topics');
  }
  redeliveriesOf(): number[] {
    return [];
  }
  figuresOf(): null {
    return null;
  }
  redriveQueue(name: string, to: string | null, perSecond: number, reply: Reply<void>): void {
    this.#record('redriveQueue', name, to, perSecond);
    this.backend.answer(reply, ok(undefined));
  }
  cancelRedrive(name: string, reply: Reply<void>): void {
    this.#record('cancelRedrive', name);
    this.backend.answer(reply, ok(undefined));
  }
  bind(binding: Parameters<BrokerChannel['bind']>[0], reply: Reply<void>): void {
    this.#record('bind', binding.source, binding.destination.kind, binding.destination.name, binding.routingKey);
    const exchange = this.backend.exchanges.get(binding.source);
    if (exchange === undefined)
      return this.backend.answer(reply, failed('not-found', `no exchange '${binding.source}' in vhost '/'`));
    const key = exchange.type === 'fanout' ? '' : binding.routingKey;
    const queues = exchange.bindings.get(key) ?? new Set();
    exchange.bindings.set(key, queues.add(binding.destination.name));
    this.backend.answer(reply, ok(undefined));
  }
  unbind(binding: Parameters<BrokerChannel['unbind']>[0], reply: Reply<void>): void {
    this.#record('unbind', binding.source, binding.destination.kind, binding.destination.name, binding.routingKey);
    this.backend.answer(reply, ok(undefined));
  }

  publish(request: PublishRequest, confirmTag: number): 'routed' | 'unroutable' | BrokerError {
    const { publication, properties, body, bodyBytes } = request;
    if (this.backend.recordPublishes) {
      const text = Buffer.concat(body).toString('latin1');
      if (text.length !== bodyBytes) throw new Error('body pieces do not add up');
      this.#record(
        'publish',
        publication.exchange,
        publication.routingKey,
        properties.toString('hex'),
        text,
        confirmTag,
      );
    }
    const queues = this.backend.route(publication.exchange, publication.routingKey);
    if (queues === null) return new BrokerError('not-found', `no exchange '${publication.exchange}' in vhost '/'`);
    if (queues.length === 0) return 'unroutable';
    const message = storedMessage(publication, properties, body);
    for (const queue of queues) {
      queue.ready.push({ message, count: 0, redelivered: false });
      this.backend.pump(queue);
    }
    if (confirmTag > 0 && !this.backend.holdConfirms) this.events.confirmed(confirmTag, confirmTag, true);
    return 'routed';
  }

  checkPublication({ exchange }: Publication): BrokerError | null {
    if (exchange === '' || this.backend.exchanges.has(exchange)) return null;
    return new BrokerError('not-found', `no exchange '${exchange}' in vhost '/'`);
  }

  newTransactionRoutes() {
    return { bytes: 0, remember: ({ publication }: PublishRequest) => this.checkPublication(publication) };
  }

  commit(publishes: readonly PublishRequest[], settlements: readonly HeldSettlement[], reply: Reply<void>): void {
    this.#record('commit', publishes.length, settlements.length);
    for (const { settlement, consumer, first, count } of settlements) this.settle(settlement, consumer, first, count);
    for (const request of publishes) this.publish(request, 0);
    this.backend.answer(reply, ok(undefined));
  }

  route(): never {
    throw new Error('only shovels route');
  }

  forward(): never {
    throw new Error('only shovels forward');
  }
  credit = (): never => {
    throw new Error('only AMQP 1.0 has links');
  };
  describeQueue = this.credit;
  hasQueue = this.credit;
  groupsPreparation = this.credit;
  isBound = this.credit;
  setPrefetch = this.credit;
  checkBinding = this.credit;
  bindingsOf = this.credit;
  boundArguments = this.credit;
  checkTarget = this.credit;
  fanOut(): never {
    throw new Error('only shovels forward');
  }

  move(moves: readonly Move[], reply: Reply<MoveOutcome>): void {
    this.#record('move', moves.length);
    this.backend.answer(reply, ok('moved'));
  }

  consume(request: ConsumeRequest, reply: Reply<Consuming>): void {
    this.#record('consume', request.queue, request.prefetch, request.noAck);
    const queue = this.backend.queues.get(request.queue);
    if (queue === undefined)
      return this.backend.answer(reply, failed('not-found', `no queue '${request.queue}' in vhost '/'`));
    const number = this.backend.nextConsumer++;
    const { noAck, prefetch } = request;
    const { timeoutMilliseconds } = this.backend;
    const consumer = { number, queue, channel: this, prefetch, noAck, nextOrdinal: 1, leases: new Map() };
    this.backend.answer(
      (outcome: Outcome<Consuming>) => {
        reply(outcome);
        this.consumers.set(number, consumer);
        queue.consumers.push(consumer);
        this.backend.pump(queue);
      },
      ok({ consumer: number, timeoutMilliseconds }),
    );
  }
  cancel(number: number, reply: Reply<void>): void {
    this.#record('cancel', number);
    const consumer = this.consumers.get(number)!;
    consumer.queue.consumers.splice(consumer.queue.consumers.indexOf(consumer), 1);
    this.backend.answer(reply, ok(undefined));
  }
  get(name: string, noAck: boolean, reply: Parameters<BrokerChannel['get']>[2]): void {
    this.#record('get', name, noAck);
    const queue = this.backend.queues.get(name);
    if (queue === undefined) return this.backend.answer(reply, failed('not-found', `no queue '${name}' in vhost '/'`));
    const stored = queue.ready.shift();
    if (stored === undefined) return this.backend.answer(reply, ok(null));
    const number = this.backend.nextConsumer++;
    const leases = new Map(noAck ? [] : [[1, stored]]);
    this.consumers.set(number, { number, queue, channel: this, prefetch: 1, noAck, nextOrdinal: 2, leases });
    const { message, redelivered, count: deliveryCount } = stored;
    const { timeoutMilliseconds } = this.backend;
    const remaining = queue.ready.length;
    const got = {
      consumer: number,
      leaseOrdinal: 1,
      message,
      redelivered,
      deliveryCount,
      timeoutMilliseconds,
      remaining,
    };
    this.backend.answer(reply, ok(got));
  }
  settle(settlement: Settlement, number: number, first: number, count: number): void {
    if (this.backend.recordPublishes) this.#record('settle', settlement, number, first, count);
    const consumer = this.consumers.get(number);
    if (consumer === undefined) throw new Error(`consumer ${number} is not known`);
    for (let ordinal = first; ordinal < first + count; ordinal++) {
      const stored = consumer.leases.get(ordinal);
      if (stored === undefined || !consumer.leases.delete(ordinal)) throw new Error(`lease ${ordinal} settled twice`);
      if (settlement === 'requeue' || settlement === 'reject') this.#putBack(consumer, stored, settlement === 'reject');
    }
    this.backend.pump(consumer.queue);
  }
  #putBack(consumer: FakeConsumer, stored: Stored, counted: boolean): void {
    stored.redelivered = true;
    if (counted) stored.count++;
    consumer.queue.ready.unshift(stored);
  }
  limit(unsettledMax: number): void {
    this.#record('limit', unsettledMax);
  }
  deliveriesResumed(): void {
    this.resumed++;
    for (const consumer of this.consumers.values()) this.backend.pump(consumer.queue);
  }
  close(done: () => void = () => {}): void {
    this.#record('close');
    this.isClosed = true;
    for (const consumer of this.consumers.values()) {
      const at = consumer.queue.consumers.indexOf(consumer);
      if (at >= 0) consumer.queue.consumers.splice(at, 1);
      for (const stored of [...consumer.leases.values()].reverse()) this.#putBack(consumer, stored, true);
      this.backend.pump(consumer.queue);
    }
    this.backend.answer(done, ok(undefined));
  }
}
