// A federated exchange gets the messages of its upstream that its own bindings ask for. With `max-hops`, it also passes on the bindings of its own downstreams.
//
//   upstream exchange ── the bindings ──► internal exchange A or B ──► the link's queue
//
// AMQP cannot list bindings. So each connection binds the other internal exchange, and then deletes the former one with its outdated bindings.
// A lock keeps two runners from deleting each other's.
//
// Subscribers without a queue, such as clean MQTT sessions, have no bindings. A link of `amq.topic` polls their processes, and binds their keys too.
//
// State owned: the internal exchange in use, and the bindings that it has; the keys of those subscribers.

import { type Arguments, broadcastExchange } from '../../../cluster/index.ts';
import type { Received } from '../../amqp-wire/client.ts';
import { isList } from '../../message/table.ts';
import type { PublishRequest } from '../../message/types.ts';
import type { Connection } from '../remote/connection.ts';
import {
  deleteQueue,
  ensureQueue,
  exchangeDeclaration,
  findExchange,
  lock,
  ownArguments,
  queueBinding,
} from '../remote/topology.ts';
import type { Feed } from '../shovels/feed.ts';
import { readHeader } from '../shovels/headers.ts';
import type { BareRun } from '../work.ts';
import { type Bound, type LocalBindings, markArgument, type Wanted, withKeys } from './bindings.ts';
import type { UpstreamDefinition } from './definition.ts';
import type { Link } from './links.ts';
import {
  type AddOrigin,
  hasPassed,
  originHeader,
  originOf,
  ownStop,
  refuseSelf,
  type Stop,
  stopsIn,
  upstreamStop,
} from './origin.ts';

type Change = readonly ['exchange.bind' | 'exchange.unbind', Bound];

const requestsMax = 256;

export class ExchangeFeed implements Feed {
  readonly queue: string;
  readonly expires: boolean;
  /** See `ownArguments`. */
  readonly deliveryLimit = -1;
  readonly unbind?: (connection: Connection) => void;
  readonly #run: BareRun;
  readonly #link: Link;
  readonly #bindings: LocalBindings;
  readonly #upstream: UpstreamDefinition;
  readonly #here: Stop;
  readonly #hopsMax: number;
  #addOrigin: AddOrigin | null = null;
  #inner = '';
  /** Null: the link is deleted. */
  #connection: Connection | null = null;
  #bound: Wanted = new Map();
  /** The bindings that this round of refreshes has not sent yet. */
  #unrefreshed = this.#round();
  /** The version that `#bound` follows; -1 if the bindings must be sent for another reason. */
  #topologyVersion = -1;
  #isBinding = false;
  /** The last connection that has sent all its initial bindings. */
  #prepared: Connection | null = null;
  /** Null until the first poll has ended. */
  #subscribed: ReadonlySet<string> | null = null;

  constructor(run: BareRun, link: Link, upstream: UpstreamDefinition, queue: string, bindings: LocalBindings) {
    this.#bindings = bindings;
    this.queue = queue;
    this.expires = upstream.expires !== undefined;
    this.#run = run;
    this.#link = link;
    this.#upstream = upstream;
    this.#here = ownStop(run, link);
    this.#hopsMax = upstream['max-hops'] ?? 1;
    if (upstream['resource-cleanup-mode'] === 'never') return;
    this.unbind = (connection) => {
      this.#connection = null;
      remove(connection, this.#inner);
    };
  }

  prepare(connection: Connection, done: () => void): void {
    if (refuseSelf(this.#run, connection, this.#link)) return;
    const { expires, 'message-ttl': ttl, 'queue-type': type = 'classic' } = this.#upstream;
    const table = {
      'x-queue-type': type,
      ...(expires && { 'x-expires': expires }),
      ...(ttl !== undefined && { 'x-message-ttl': ttl }),
    };
    const [a, b, lockName] = [`${this.queue} A`, `${this.queue} B`, `${this.queue} lock`];
    const replace = (hasA: boolean) => {
      this.#inner = hasA ? b : a;
      this.#bound = new Map();
      // The exchange ends with the queue, if that expires.
      connection.ask({ ...exchangeDeclaration(this.#inner, 'fanout', true), autoDelete: true });
      this.#bindQueue(connection);
      this.#bindAll(connection, () => {
        this.#prepared = connection;
        remove(connection, hasA ? a : b, () => deleteQueue(connection, lockName, done));
      });
    };
    const declare = () =>
      this.#ensureExchange(connection, () =>
        ensureQueue(connection, this.queue, ownArguments(table), () =>
          lock(connection, lockName, () => findExchange(connection, a, replace)),
        ),
      );
    this.#connection = connection;
    this.#addOrigin = originOf(connection, this.#link);
    // The former bindings must stay until their replacements include the keys of the subscribers.
    if (this.#link.local === broadcastExchange) this.#pollSubscribers(connection, declare);
    else declare();
  }

  /** Polls until the connection ends. Calls `done` after the first poll. */
  #pollSubscribers(connection: Connection, done?: () => void): void {
    const { node, session, compartment, after } = this.#run;
    node.broker.subscribedKeys(this.#link.vhost, ({ keys, isComplete }) =>
      compartment.run(() => {
        if (connection !== this.#connection || !connection.isOpen || !session.isOpen) return;
        // The subscribers of a process that does not answer still want their earlier keys, or any key if those are unknown.
        const earlier = this.#subscribed ?? new Set(['#']);
        this.#subscribed = new Set(isComplete ? keys : [...keys, ...earlier]);
        if (this.#subscribed.size !== earlier.size || keys.some((key) => !earlier.has(key))) this.#topologyVersion = -1;
        after(node.options.patienceMilliseconds / 4, () => this.#pollSubscribers(connection));
        if (connection === this.#prepared) this.review(connection);
        done?.();
      }),
    );
  }

  review(connection: Connection): void {
    if (!this.#isBinding && this.#topologyVersion !== this.#run.node.cluster.metadata.topologyVersion)
      this.#bindAll(connection, () => {});
  }

  refresh(connection: Connection): void {
    if (this.#isBinding) return;
    this.#inTurn(connection, () => {
      this.#bindQueue(connection);
      this.#sendSome(connection, this.#unrefreshed, (hasMore) => {
        if (!hasMore) this.#unrefreshed = this.#round();
        this.#rest(connection);
      });
    });
  }

  publishOf(
    message: Received,
    properties: Buffer,
    rewrite: (properties: Buffer) => PublishRequest,
  ): PublishRequest | null {
    const stops = stopsIn(readHeader(properties, originHeader));
    if (stops.length >= this.#hopsMax || hasPassed(stops, this.#here)) return null;
    const publish = rewrite(this.#addOrigin!(properties, message.isRedelivered));
    const keys = readHeader(properties, 'CC');
    if (!isList(keys)) return publish;
    // The message may have come for one of these keys. Routes are kept by publication.
    const traits = { ...publish.traits!, moreKeys: keys.filter((key) => typeof key === 'string') };
    return { ...publish, publication: { ...publish.publication }, traits };
  }

  #ensureExchange(connection: Connection, done: () => void): void {
    const { vhost, local, remote } = this.#link;
    findExchange(connection, remote, (exists) => {
      const own = this.#run.node.cluster.metadata.exchange(vhost, local);
      if (exists || own === undefined) return done();
      const { type, durable, autoDelete, arguments: table } = own;
      connection.ask({ ...exchangeDeclaration(remote, type, false, table), durable, autoDelete }, done);
    });
  }

  #bindQueue(connection: Connection): void {
    connection.ask({ kind: 'queue.bind', ...queueBinding(this.queue, this.#inner, '') });
  }

  /** Makes the upstream's bindings those that the exchange has now. */
  #bindAll(connection: Connection, done: () => void): void {
    this.#inTurn(connection, () => {
      const { metadata } = this.#run.node.cluster;
      const [before, wanted] = [
        this.#bound,
        withKeys(this.#bindings.of(metadata, this.#link), this.#subscribed ?? new Set()),
      ];
      this.#topologyVersion = metadata.topologyVersion;
      this.#bound = wanted;
      const changes = changesOf(before, wanted);
      const goOn = () =>
        this.#sendSome(connection, changes, (hasMore) => {
          if (hasMore) return this.#inTurn(connection, goOn);
          done();
          this.#rest(connection);
        });
      goOn();
    });
  }

  /** Many links with many bindings must not hold up the process. */
  #inTurn(connection: Connection, task: () => void): void {
    const { budget, compartment } = this.#run;
    this.#isBinding = true;
    budget.bindings.whenRoom(() => connection === this.#connection && compartment.run(task));
  }

  /** Yields the present bindings as far as they still exist at their turn. */
  *#round(): Generator<Change> {
    for (const [id, bound] of this.#bound) if (this.#bound.has(id)) yield ['exchange.bind', bound];
  }

  #rest(connection: Connection): void {
    this.#isBinding = false;
    this.review(connection);
  }

  #sendSome(connection: Connection, changes: Iterator<Change>, done: (hasMore: boolean) => void): void {
    const [source, there] = [this.#link.remote, upstreamStop(connection)];
    let [sent, answered] = [0, 0];
    while (sent < requestsMax) {
      const next = changes.next();
      if (next.done) break;
      const [kind, bound] = next.value;
      if (hasPassed(bound.stops, there)) continue;
      const [{ routingKey }, table] = [bound, this.#marked(bound)];
      sent++;
      const method = { kind, ticket: 0, destination: this.#inner, source, routingKey, nowait: false, arguments: table };
      connection.ask(method, () => ++answered === sent && done(sent === requestsMax));
    }
    if (sent === 0) done(false);
  }

  /** Returns the arguments of a binding at the upstream. */
  #marked({ arguments: given, stops, hops: left }: Bound): Arguments {
    const hops = Math.min(left, this.#hopsMax);
    const markOf = (own: Arguments) => [{ ...this.#here, ...own }, ...stops].map((table) => ({ table }));
    if (given['x-match'] !== 'all-with-x') return { ...given, [markArgument]: markOf({ hops }) };
    // With this match the mark would be one more header that a message needs. The match `all` takes more messages, which this exchange then drops.
    return hops === 1 && stops.length === 0
      ? given
      : { ...given, 'x-match': 'all', [markArgument]: markOf({ hops, match: 'all-with-x' }) };
  }
}

function* changesOf(before: Wanted, wanted: Wanted): Generator<Change> {
  if (before === wanted) return;
  for (const [id, bound] of wanted) if (!before.has(id)) yield ['exchange.bind', bound];
  for (const [id, bound] of before) if (!wanted.has(id)) yield ['exchange.unbind', bound];
}

function remove(connection: Connection, exchange: string, done?: () => void): void {
  connection.ask({ kind: 'exchange.delete', ticket: 0, exchange, ifUnused: false, nowait: false }, done);
}
