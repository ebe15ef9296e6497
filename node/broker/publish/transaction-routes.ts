// Finds the routes of a transaction's messages.
//
// RabbitMQ routes an AMQP 0-9-1 message when it is published, and Warren's other protocols route at the commit. Programs rely on either rule, so a
// message that was routed when it was published goes to the queues of both routes. No change of a binding or an exchange can then lose it.
//
// State owned: the routes of one transaction.

import type { Route } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { PublishRequest, TransactionRoutes } from '../api.ts';
import type { CommitContext } from '../context.ts';
import type { RouteTally } from '../tallies.ts';
import { nowhere } from './publishing.ts';
import { select } from './selection.ts';

/** Memory that each queue takes in a route. */
const queueBytes = 8;
/** The estimated memory of a held message includes a list of this many queues. */
const smallRouteQueuesMax = 8;

export class TransactionRouter implements TransactionRoutes {
  bytes = 0;
  readonly #channel: CommitContext;
  readonly #atPublish = new Map<PublishRequest, RouteTally>();
  /** The version of the topology when the first route of `#atPublish` was found. */
  #firstVersion = -1;
  /** The routes that selectors and headers exchanges have found in earlier attempts to commit. They stay, so that each attempt makes progress. */
  readonly #atCommit = new Map<PublishRequest, RouteTally>();
  /** The last union of each route of `#atPublish`. Many messages share a route, and must also share their union. */
  readonly #unions = new Map<Route, { readonly present: Route; readonly tally: RouteTally }>();
  readonly #counted = new Set<readonly number[]>();

  constructor(channel: CommitContext) {
    this.#channel = channel;
  }

  /** An error is left to the commit, which routes the message again. */
  remember(request: PublishRequest): void {
    const { session, broker } = this.#channel;
    const tally = session.gate.isShut ? 'held' : this.#route(request);
    if (tally === 'held') return session.hold({ run: () => this.remember(request), refuse: () => false });
    if (tally instanceof BrokerError) return;
    if (this.#atPublish.size === 0) this.#firstVersion = broker.cluster.metadata.topologyVersion;
    this.#atPublish.set(request, tally);
    for (const { queues } of tally.route.shards)
      if (queues.length > smallRouteQueuesMax && !this.#counted.has(queues)) {
        this.#counted.add(queues);
        this.bytes += queueBytes * queues.length;
      }
  }

  /** Returns where a message goes at the commit. `held`: this turn has no time left for a route that is expensive to find. */
  find(request: PublishRequest): RouteTally | BrokerError | 'held' {
    const earlier = this.#atPublish.get(request);
    const isUnchanged = this.#firstVersion === this.#channel.broker.cluster.metadata.topologyVersion;
    const known = (isUnchanged ? earlier : undefined) ?? this.#atCommit.get(request);
    // Each attempt checks the permissions.
    const present =
      known === undefined
        ? this.#route(request, this.#atCommit)
        : (this.#channel.checkPublication(request.publication, request.traits?.moreKeys) ?? known);
    if (earlier === undefined || present === earlier || present === 'held') return present;
    if (!(present instanceof BrokerError)) return this.#unite(earlier, present.route);
    const isExchangeDeleted = present.code === 'not-found';
    return isExchangeDeleted ? this.#unite(earlier, nowhere) : present;
  }

  /** Finds the present route of a message. If that was expensive, stores the route in `expensive`. */
  #route(request: PublishRequest, expensive?: Map<PublishRequest, RouteTally>): RouteTally | BrokerError | 'held' {
    const { session, broker } = this.#channel;
    const { publication, properties, traits } = request;
    const usesHeaders = broker.cluster.metadata.usesHeaders(session.vhost, publication.exchange);
    if (usesHeaders && session.waitsForTurn()) return 'held';
    const unselected = this.#channel.wholeRoute(publication, properties, traits);
    if (unselected instanceof BrokerError) return unselected;
    if (!usesHeaders && unselected.route.selective !== undefined && session.waitsForTurn()) return 'held';
    const tally = select(session, unselected, properties);
    if (!(tally instanceof BrokerError) && (usesHeaders || tally !== unselected)) expensive?.set(request, tally);
    return tally;
  }

  /** Adds the queues of the earlier route that still exist to the present route. */
  #unite(earlier: RouteTally, present: Route): RouteTally {
    const { metadata } = this.#channel.broker.cluster;
    const last = this.#unions.get(earlier.route);
    if (last?.present === present) return last.tally;
    const byShard = new Map<number, Set<number>>();
    for (const { shard, queues } of [...present.shards, ...earlier.route.shards])
      for (const uid of queues)
        if (metadata.queueByUid(uid) !== undefined) byShard.getOrInsertComputed(shard, () => new Set()).add(uid);
    const shards = Array.from(byShard, ([shard, queues]) => ({ shard, queues: [...queues] }));
    const tally = { ...earlier, route: { ...present, shards }, publishes: 0 };
    this.#unions.set(earlier.route, { present, tally });
    return tally;
  }
}
