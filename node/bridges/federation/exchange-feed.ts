// A federated exchange gets the messages of its upstream that its own bindings ask for. They make one hop.
//
//   upstream exchange ── the bindings ──► internal exchange A or B ──► the link's queue
//
// AMQP cannot list bindings. So each connection binds the other internal exchange, and then deletes the former one with its outdated bindings.
// A lock keeps two runners from deleting each other's.
//
// State owned: the internal exchange in use, and the bindings that it has.

import { type Arguments, canonicalArguments } from '../../../cluster/index.ts';
import type { Received } from '../../amqp-wire/client.ts';
import { encodedHeader } from '../../message/properties.ts';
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
import type { UpstreamDefinition } from './definition.ts';
import { isOfDownstream, type Link } from './links.ts';
import { type AddOrigin, originHeader, originOf } from './origin.ts';

interface Bound {
  readonly routingKey: string;
  readonly arguments: Arguments;
}

/** Marks the bindings of a link, which go no further. */
const markArgument = 'x-bound-from';
const requestsMax = 256;

export class ExchangeFeed implements Feed {
  readonly queue: string;
  readonly unbind?: (connection: Connection) => void;
  readonly #run: BareRun;
  readonly #link: Link;
  readonly #upstream: UpstreamDefinition;
  #addOrigin: AddOrigin | null = null;
  #inner = '';
  /** In the order in which they were last sent. */
  #bound = new Map<string, Bound>();
  #topologyVersion = -1;
  #isBinding = false;

  constructor(run: BareRun, link: Link, upstream: UpstreamDefinition, queue: string) {
    this.queue = queue;
    this.#run = run;
    this.#link = link;
    this.#upstream = upstream;
    if (upstream['resource-cleanup-mode'] !== 'never') this.unbind = (connection) => remove(connection, this.#inner);
  }

  prepare(connection: Connection, done: () => void): void {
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
      this.#bindAll(connection, () => remove(connection, hasA ? a : b, () => deleteQueue(connection, lockName, done)));
    };
    this.#addOrigin = originOf(connection, this.#link);
    this.#ensureExchange(connection, () =>
      ensureQueue(connection, this.queue, ownArguments(table), () =>
        lock(connection, lockName, () => findExchange(connection, a, replace)),
      ),
    );
  }

  review(connection: Connection): void {
    if (!this.#isBinding && this.#topologyVersion !== this.#run.node.cluster.metadata.topologyVersion)
      this.#bindAll(connection, () => {});
  }

  refresh(connection: Connection): void {
    if (this.#isBinding) return;
    this.#bindQueue(connection);
    for (const [id, bound] of [...this.#bound].slice(0, requestsMax))
      this.#change(connection, 'exchange.bind', id, bound);
  }

  publishOf(
    message: Received,
    properties: Buffer,
    rewrite: (properties: Buffer) => PublishRequest,
  ): PublishRequest | null {
    if (encodedHeader(properties, originHeader) !== null) return null;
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
    const wanted = this.#readBindings();
    const added = [...wanted].filter(([id]) => !this.#bound.has(id));
    const changes = [...added, ...[...this.#bound].filter(([id]) => !wanted.has(id))];
    let [sent, answered] = [0, 0];
    const goOn = () => {
      for (; sent < changes.length && sent < answered + requestsMax; sent++)
        this.#change(connection, sent < added.length ? 'exchange.bind' : 'exchange.unbind', ...changes[sent]!, () => {
          answered++;
          goOn();
        });
      this.#isBinding = answered < changes.length;
      if (this.#isBinding) return;
      done();
      this.review(connection);
    };
    goOn();
  }

  #readBindings(): Map<string, Bound> {
    const { metadata } = this.#run.node.cluster;
    const { vhost, local } = this.#link;
    const wanted = new Map<string, Bound>();
    const usesHeaders = metadata.usesHeaders(vhost, local);
    this.#topologyVersion = metadata.topologyVersion;
    for (const { routingKey, destination, arguments: given } of metadata.bindingsFrom(vhost, local)) {
      if (markArgument in given || (destination.kind === 'exchange' && isOfDownstream(destination.name))) continue;
      const table = usesHeaders ? given : {};
      wanted.set(`${routingKey.length} ${routingKey}${canonicalArguments(table)}`, { routingKey, arguments: table });
    }
    return wanted;
  }

  #change(
    connection: Connection,
    kind: 'exchange.bind' | 'exchange.unbind',
    id: string,
    bound: Bound,
    done?: () => void,
  ): void {
    const { vhost, remote: source } = this.#link;
    const mark = [{ table: { 'cluster-name': this.#run.node.broker.clusterId, vhost, hops: 1 } }];
    // With this match the mark would be one more header that a message needs.
    const table =
      bound.arguments['x-match'] === 'all-with-x' ? bound.arguments : { ...bound.arguments, [markArgument]: mark };
    this.#bound.delete(id);
    if (kind === 'exchange.bind') this.#bound.set(id, bound);
    connection.ask(
      {
        kind,
        ticket: 0,
        destination: this.#inner,
        source,
        routingKey: bound.routingKey,
        nowait: false,
        arguments: table,
      },
      done,
    );
  }
}

function remove(connection: Connection, exchange: string, done?: () => void): void {
  connection.ask({ kind: 'exchange.delete', ticket: 0, exchange, ifUnused: false, nowait: false }, done);
}
