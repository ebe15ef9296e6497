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

/** A route without the queues that were deleted up to `topologyVersion`. */
interface PublishedRoute {
  routed: RouteTally;
  topologyVersion: number;
}

/** The estimated memory of a held message covers a route with this many queues. Larger routes are shared between messages, and counted. */
const smallRouteQueuesMax = 8;
/** Memory of a large route, and of its description, for each character of that description. */
const bytesPerCharacter = 3;

export class TransactionRouter implements TransactionRoutes {
  bytes = 0;
  readonly #channel: CommitContext;
  readonly #atPublish = new Map<PublishRequest, PublishedRoute>();
  /** The large routes, by their descriptions. */
  readonly #shared = new Map<string, PublishedRoute>();
  /** Saves the description for a message that takes the same large route as the previous one. */
  #last: { readonly found: Route; readonly route: PublishedRoute } | null = null;
  /** The routes that selectors and headers exchanges have found in earlier attempts to commit. They stay, so that each attempt makes progress. */
  readonly #atCommit = new Map<PublishRequest, RouteTally>();
  /** The versions by which the first message was routed and permitted. While they stay, the commit need not check a routed message again. */
  #checked: { readonly topology: number; readonly access: number } | null = null;

  constructor(channel: CommitContext) {
    this.#channel = channel;
  }

  remember(request: PublishRequest): BrokerError | null {
    // Routing has already checked the publication.
    return this.#remember(request) ? null : this.#channel.checkPublication(request.publication);
  }

  /** False if the message has no route yet, or is left to the commit: after an error, or because its exchange routes it only after a delay. */
  #remember(request: PublishRequest): boolean {
    const { session, broker } = this.#channel;
    const { metadata } = broker.cluster;
    const { topologyVersion } = metadata;
    const { publication, traits } = request;
    const routed = session.gate.isShut ? 'held' : this.#route(request);
    if (routed === 'held') {
      session.hold({ run: () => void this.#remember(request), refuse: () => false });
      return false;
    }
    const isSmall = !(routed instanceof BrokerError) && isSmallRoute(routed.route);
    // The transaction keeps the publication, whose cache would hold a large route for each routing key.
    if (!isSmall) publication.route = null;
    if (routed instanceof BrokerError) return false;
    if (traits !== null && isPostponed(targetsOf(metadata, session.vhost, publication, traits, routed.route)))
      return false;
    this.#checked ??= { topology: topologyVersion, access: session.rights.version };
    const route = { routed, topologyVersion };
    this.#atPublish.set(request, isSmall ? route : this.#share(publication.exchange, route));
    return true;
  }

  /** Returns an equal route that the transaction already has, or else this route. */
  #share(exchange: string, given: PublishedRoute): PublishedRoute {
    const found = given.routed.route;
    if (this.#last?.found === found) return this.#last.route;
    const description = JSON.stringify([exchange, found.shards, found.broadcasts]);
    const route = this.#shared.getOrInsertComputed(description, () => {
      this.bytes += bytesPerCharacter * description.length;
      return given;
    });
    this.#last = { found, route };
    return route;
  }

  /** Returns where a message goes at the commit. `held`: this turn has no time left for a route that is expensive to find. */
  find(request: PublishRequest): RouteTally | BrokerError | 'held' {
    const { session, broker } = this.#channel;
    const { metadata } = broker.cluster;
    const published = this.#atPublish.get(request);
    const isUnchanged =
      this.#checked?.topology === metadata.topologyVersion && this.#checked.access === session.rights.version;
    if (published !== undefined && isUnchanged) return published.routed;
    const earlier = published && refreshed(published, metadata);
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
    const routed = select(session, unselected, properties);
    if (!(routed instanceof BrokerError) && (usesHeaders || routed !== unselected)) expensive?.set(request, routed);
    return routed;
  }
}

/** A route that selectors have narrowed may come from a large one. */
const isSmallRoute = ({ shards, isNarrowed }: Route): boolean =>
  !isNarrowed && shards.reduce((sum, { queues }) => sum + queues.length, 0) <= smallRouteQueuesMax;

/** Removes the queues that were deleted meanwhile from a route. */
function refreshed(published: PublishedRoute, metadata: MetadataView): RouteTally {
  if (published.topologyVersion === metadata.topologyVersion) return published.routed;
  const existing = (targets: Targets): Targets =>
    targets
      .map(({ shard, queues }) => ({ shard, queues: queues.filter((uid) => metadata.queueByUid(uid) !== undefined) }))
      .filter(({ queues }) => queues.length > 0);
  const { shards, broadcasts } = published.routed.route;
  const route: Route = { shards: existing(shards), ...(broadcasts && { broadcasts: existing(broadcasts) }) };
  published.topologyVersion = metadata.topologyVersion;
  return (published.routed = { ...published.routed, route, publishes: 0 });
}
