// What runners know of the links of federation. A link is a shovel from another broker, with a feed of its own.
//
// State owned: the plans of the last review, since a new one would restart its link.

import type { ParameterRecord } from '../../../cluster/index.ts';
import type { BridgeNode } from '../ports.ts';
import { ownName } from '../remote/topology.ts';
import { type Inherited, ownerOf, unseal } from '../sealed.ts';
import { remoteOf, type StoredShovel, shovelTerms } from '../shovels/definition.ts';
import { planPull } from '../shovels/plan.ts';
import type { Plan } from '../work.ts';
import { LocalBindings } from './bindings.ts';
import { linkComponent, type UpstreamDefinition } from './definition.ts';
import { ExchangeFeed } from './exchange-feed.ts';
import { type Link, linksIn } from './links.ts';
import { QueueFeed } from './queue-feed.ts';

interface Planned {
  readonly parameter: ParameterRecord;
  readonly plan: Plan | 'unreadable';
}

export class LinkPlans {
  /** The last review has left out links beyond the limit. */
  hasMore = false;
  readonly #node: BridgeNode;
  readonly #bindings = new LocalBindings();
  /** By upstream, and then by name and overrides. */
  #known = new Map<ParameterRecord, Map<string, Planned>>();

  constructor(node: BridgeNode) {
    this.#node = node;
  }

  read(): Planned[] {
    const { cluster, options } = this.#node;
    const earlier = this.#known;
    this.#known = new Map();
    const { links, hasMore } = linksIn(cluster.metadata, options.linksMax);
    this.hasMore = hasMore;
    this.#bindings.keep(links);
    return links.map((link) => {
      const { upstream, name, overrides } = link;
      const key = name + JSON.stringify(overrides);
      const planned = earlier.get(upstream)?.get(key) ?? planLink(this.#node, link, this.#bindings);
      this.#known.set(upstream, (this.#known.get(upstream) ?? new Map()).set(key, planned));
      return planned;
    });
  }
}

function planLink({ sealer, broker }: BridgeNode, link: Link, bindings: LocalBindings): Planned {
  const { vhost, name, type, local, remote, upstream } = link;
  const parameter = { vhost, component: linkComponent, name, value: null };
  const unsealed = unseal<UpstreamDefinition & Inherited>(sealer, upstream);
  if (unsealed === null) return { parameter, plan: 'unreadable' };
  const { userUid } = unsealed;
  const definition = { ...unsealed.definition, ...link.overrides };
  const common = {
    ...definition,
    serial: '',
    'max-hops': 0,
    'src-uri': definition.uri,
    'dest-uri': `amqp:///${encodeURIComponent(vhost)}`,
  };
  // As in RabbitMQ, and unlike for a shovel, a URI without a path means the virtual host of the federated queue or exchange.
  const from = { ...remoteOf(common, 'src'), defaultVhost: vhost };
  const termsOf = (fields: Partial<StoredShovel>) => shovelTerms({ ...common, ...fields }, from);
  if (type === 'queue') {
    // The upstream's own consumers come first.
    const terms = termsOf({
      'src-consumer-args': { 'x-priority': -1 },
      'dest-queue': local,
      'dest-predeclared': true,
    });
    // The link takes a whole prefetch at once, which must not destroy messages that were safe at the upstream.
    return {
      parameter,
      plan: planPull(
        parameter,
        { ...terms, avoidsDrops: true },
        userUid,
        (run) => new QueueFeed(run, link, definition),
      ),
    };
  }
  const terms = termsOf({ 'dest-exchange': local, 'dest-unroutable': 'drop' });
  const owner = ownerOf(definition, broker.clusterId);
  const remoteQueue = ownName(`federation: ${remote}`, [owner, vhost, local, upstream.name, remote]);
  const plan = planPull(
    parameter,
    terms,
    userUid,
    (run) => new ExchangeFeed(run, link, definition, remoteQueue, bindings),
  );
  return { parameter, plan: { ...plan, remoteQueue } };
}
