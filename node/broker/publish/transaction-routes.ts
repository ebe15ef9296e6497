// Finds the routes of a transaction's messages.
//
// As in RabbitMQ, an AMQP 0-9-1 message goes to the queues that matched when it was published. If it has no such queue at the commit, it is routed
// then, like the messages of other protocols. A message never takes both routes, because a hash exchange would then store it twice.
//
// State owned: the routes of one transaction.

import type { MetadataView, Route } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import type { PublishRequest, TransactionRoutes } from '../api.ts';
import type { CommitContext } from '../context.ts';
import type { RouteTally } from '../tallies.ts';
import { isPostponed, type Targets, targetsOf } from './publishing.ts';
import { select } from './selection.ts';

/** A route without the queues that were deleted up to `topologyVersion`. All messages for the same exchange and queues share it. */
interface PublishedRoute {
  tally: RouteTally;
  topologyVersion: number;
}

/** Memory of a route, and of its description, for each character of that description. */
const bytesPerCharacter = 3;

export class TransactionRouter implements TransactionRoutes {
  bytes = 0;
  readonly #channel: CommitContext;
  readonly #atPublish = new Map<PublishRequest, PublishedRoute>();
  readonly #byDescription = new Map<string, PublishedRoute>();
  /** Saves the description for a message that takes the same route as the previous one. */
  #last: { readonly found: Route; readonly route: PublishedRoute } | null = null;
  /** The routes that selectors and headers exchanges have found in earlier attempts to commit. They stay, so that each attempt makes progress. */
  readonly #atCommit = new Map<PublishRequest, RouteTally>();

  constructor(channel: CommitContext) {
    this.#channel = channel;
  }

  /** An error is left to the commit, which routes the message again. So is a message that its exchange routes only after a delay. */
  remember(request: PublishRequest): void {
    const { session, broker } = this.#channel;
    const { metadata } = broker.cluster;
    const tally = session.gate.isShut ? 'held' : this.#route(request);
    if (tally === 'held') return session.hold({ run: () => this.remember(request), refuse: () => false });
    // The transaction keeps the publication, whose cache would hold a route for each routing key.
    request.publication.route = null;
    if (tally instanceof BrokerError) return;
    if (isPostponed(targetsOf(metadata, session.vhost, request.publication, request.traits, tally.route))) return;
    if (this.#last?.found !== tally.route) {
      const description = JSON.stringify([request.publication.exchange, tally.route.shards, tally.route.broadcasts]);
      const route = this.#byDescription.getOrInsertComputed(description, () => {
        this.bytes += bytesPerCharacter * description.length;
        return { tally, topologyVersion: metadata.topologyVersion };
      });
      this.#last = { found: tally.route, route };
    }
    this.#atPublish.set(request, this.#last.route);
  }

  /** Returns where a message goes at the commit. `held`: this turn has no time left for a route that is expensive to find. */
  find(request: PublishRequest): RouteTally | BrokerError | 'held' {
    const published = this.#atPublish.get(request);
    const earlier = published && refreshed(published, this.#channel.broker.cluster.metadata);
    const known = earlier?.route.shards.length ? earlier : this.#atCommit.get(request);
    // Each attempt checks the permissions.
    const found =
      known === undefined
        ? this.#route(request, this.#atCommit)
        : (this.#channel.checkPublication(request.publication, request.traits?.moreKeys) ?? known);
    if (found === 'held' || earlier === undefined) return found;
    // The exchange may have been deleted, and the earlier route may still lead to subscribers without a queue.
    if (found instanceof BrokerError) return found.code === 'not-found' ? earlier : found;
    return found.route.shards.length === 0 && found.route.broadcasts === undefined ? earlier : found;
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
}

/** Removes the queues that were deleted meanwhile from a route. */
function refreshed(published: PublishedRoute, metadata: MetadataView): RouteTally {
  if (published.topologyVersion === metadata.topologyVersion) return published.tally;
  const existing = (targets: Targets): Targets =>
    targets
      .map(({ shard, queues }) => ({ shard, queues: queues.filter((uid) => metadata.queueByUid(uid) !== undefined) }))
      .filter(({ queues }) => queues.length > 0);
  const { shards, broadcasts } = published.tally.route;
  const route: Route = { shards: existing(shards), ...(broadcasts && { broadcasts: existing(broadcasts) }) };
  published.topologyVersion = metadata.topologyVersion;
  return (published.tally = { ...published.tally, route, publishes: 0 });
}
